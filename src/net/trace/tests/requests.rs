//! Tests of the spans of incoming and outgoing HTTP requests.

use http::{Method, Request};
use http_body_util::Full;

use super::{RecordedSpan, Recorder, recording_tracer, remote_context};
use crate::{
    base::clock::Clock,
    net::{
        http_client::tests::support::{Answer, Server, client, plain, post},
        trace::{Context, Tracer},
    },
    web::{
        api::testing::traced_api,
        server::{WebOptions, testing::TestServer},
    },
};

const CONFIG: &str = "route: {receiver: r}\nreceivers: [{name: r}]\n";

fn server(fraction: f64) -> (TestServer, Recorder) {
    let (tracer, recorder) = recording_tracer(&Clock::system(), fraction);
    (TestServer::new(&traced_api(CONFIG, &tracer), &WebOptions::default()), recorder)
}

fn request(method: Method, path: &str, parent: Option<&Context>, body: &'static str) -> Request<Full<bytes::Bytes>> {
    let mut request = Request::new(Full::from(body));
    *request.method_mut() = method;
    *request.uri_mut() = path.parse().unwrap();

    let headers = request.headers_mut();
    headers.insert("content-type", "application/json".parse().unwrap());
    headers.insert("host", "am.example:9093".parse().unwrap());
    headers.insert("user-agent", "Prometheus/3".parse().unwrap());
    if let Some(parent) = parent {
        parent.inject(headers);
    }
    request
}

#[tokio::test]
async fn a_request_continues_the_callers_trace_with_child_spans() {
    let (server, recorder) = server(0.0);
    let alerts = r#"[{"labels":{"alertname":"a"}},{"labels":{"alertname":"b"}}]"#;
    let parent = Context { state: Some("vendor=1".into()), ..remote_context(true) };
    let answer = server.answer(request(Method::POST, "/api/v2/alerts", Some(&parent), alerts)).await;
    assert_eq!(answer.status(), 200);

    let [routed, handler, request] = recorder.take().try_into().unwrap();
    assert_eq!((request.name.as_str(), request.kind, request.is_remote), ("POST /api/v2/alerts", 2, true));
    assert_eq!((request.trace.as_slice(), request.parent.as_slice()), (&[7; 16][..], &[8; 8][..]));
    assert_eq!(request.state, "vendor=1");
    for (key, value) in [
        ("http.request.method", "POST"),
        ("http.route", "/api/v2/alerts"),
        ("url.path", "/api/v2/alerts"),
        ("server.address", "am.example"),
        ("server.port", "9093"),
        ("user_agent.original", "Prometheus/3"),
        ("http.response.status_code", "200"),
    ] {
        assert_eq!(request.attribute(key), value);
    }

    assert_eq!(
        (handler.name.as_str(), routed.name.as_str()),
        ("api.postAlertsHandler", "dispatch.Dispatcher.routeAlert")
    );
    assert!(handler.is_child_of(&request) && routed.is_child_of(&handler));
    assert_eq!((routed.attribute("alerting.alerts.count"), handler.is_remote), ("2", false));
}

#[tokio::test]
async fn a_request_with_an_unsampled_parent_is_not_recorded() {
    let (server, recorder) = server(1.0);
    server.answer(request(Method::GET, "/-/healthy", Some(&remote_context(false)), "")).await;
    assert!(recorder.take().is_empty());

    server.answer(request(Method::GET, "/-/healthy", None, "")).await;
    assert_eq!(recorder.names(), ["GET /-/healthy"]);
}

#[tokio::test]
async fn a_refused_request_records_its_error_and_an_unknown_path_is_not_a_span_name() {
    let (server, recorder) = server(1.0);
    server.answer(request(Method::POST, "/api/v2/alerts", None, "no json")).await;
    let [handler, refused] = recorder.take().try_into().unwrap();
    assert!(handler.failure.is_some_and(|why| !why.is_empty()));
    assert_eq!((refused.attribute("http.response.status_code"), refused.failure.as_deref()), ("400", None));

    server.answer(request(Method::GET, "/no/such/place", None, "")).await;
    let id = "/api/v2/silence/00000000-0000-0000-0000-000000000000?x=secret";
    server.answer(request(Method::GET, id, None, "")).await;

    let recorded = recorder.take();
    let names: Vec<&str> = recorded.iter().map(|recorded| recorded.name.as_str()).collect();
    assert_eq!(names, ["GET", "api.getSilenceHandler", "GET /api/v2/silence/{silenceID}"]);
    assert_eq!(recorded[2].attribute("url.path"), "/api/v2/silence/00000000-0000-0000-0000-000000000000");
}

/// Sends one traced request to a server that responds with `answer`. Returns the trace context that the server got, and
/// the recorded spans.
async fn call(tracer: &Tracer, recorder: &Recorder, answer: Answer) -> (Option<Context>, Vec<RecordedSpan>) {
    let server = Server::start(move |_| answer.clone()).await;
    let root = tracer.root("root", Clock::system().now());
    let url = server.url("/token");

    root.enter(async {
        let span = tracer.call("notify.Integration.Notify");
        let _ = span.enter(client(&plain()).send(post(url))).await;
    })
    .await;
    drop(root);

    (Context::of(&server.last().headers), recorder.take())
}

#[tokio::test]
async fn a_receiver_gets_the_context_of_its_request() {
    let (tracer, recorder) = recording_tracer(&Clock::system(), 1.0);
    let (injected, recorded) = call(&tracer, &recorder, Answer::ok()).await;
    let [http, notify, root] = recorded.try_into().unwrap();
    assert_eq!((http.name.as_str(), http.kind, http.attribute("http.response.status_code")), ("HTTP POST", 3, "200"));
    assert!(http.is_child_of(&notify) && notify.is_child_of(&root));

    let injected = injected.unwrap();
    assert_eq!(
        (injected.trace.to_vec(), injected.span.to_vec(), injected.sampled),
        (http.trace.clone(), http.span.clone(), true)
    );
    assert!(!format!("{http:?}").contains("token"));

    let (_, recorded) = call(&tracer, &recorder, Answer::status(503)).await;
    assert_eq!(recorded[0].failure.as_deref(), Some(""));
}

#[tokio::test]
async fn an_unsampled_context_is_propagated_only_with_tracing_on() {
    let (tracer, recorder) = recording_tracer(&Clock::system(), 0.0);
    let (injected, recorded) = call(&tracer, &recorder, Answer::ok()).await;
    assert!(!injected.unwrap().sampled && recorded.is_empty());

    let (injected, _) = call(&Tracer::off(), &recorder, Answer::ok()).await;
    assert_eq!(injected, None);
}
