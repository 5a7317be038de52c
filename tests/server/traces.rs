//! Tracing in the real program: the traces of a post and of a flush, an unreachable collector, reload and shutdown.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt as _, Full, combinators::BoxBody};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message as _;
use serde_json::json;

use crate::support::{Server, cluster::LocalCluster, dir_with, wait_for};

const LIMIT: Duration = Duration::from_secs(30);
const LOGIN: &str = "Bearer sesame";
const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
const PARENT: &str = "b7ad6b7169203331";

/// The parts of OTLP's messages that these tests read.
#[derive(Clone, PartialEq, prost::Message)]
struct Export {
    #[prost(message, repeated, tag = "1")]
    resources: Vec<Resources>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Resources {
    #[prost(message, repeated, tag = "2")]
    scopes: Vec<Scopes>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Scopes {
    #[prost(message, repeated, tag = "2")]
    spans: Vec<Span>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Span {
    #[prost(bytes = "vec", tag = "1")]
    trace: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    span: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    parent: Vec<u8>,
    #[prost(string, tag = "5")]
    name: String,
}

/// A collector by gRPC and by HTTP, and a webhook, on one port.
struct Outside {
    address: SocketAddr,
    spans: Arc<Mutex<BTreeMap<String, Vec<Span>>>>,
    hooked: Arc<Mutex<Vec<HeaderMap>>>,
    _runtime: tokio::runtime::Runtime,
}

impl Outside {
    fn start() -> Self {
        Self::with(false)
    }

    fn with(needs_login: bool) -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let (spans, hooked) = (Arc::<Mutex<_>>::default(), Arc::<Mutex<_>>::default());
        let state = (Arc::clone(&spans), Arc::clone(&hooked));
        runtime.spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let (spans, hooked) = state.clone();
                let service =
                    service_fn(move |request| take(request, Arc::clone(&spans), Arc::clone(&hooked), needs_login));
                tokio::spawn(async move {
                    let builder = hyper_util::server::conn::auto::Builder::new(TokioExecutor::new());
                    let _ = builder.serve_connection(TokioIo::new(stream), service).await;
                });
            }
        });
        Outside { address, spans, hooked, _runtime: runtime }
    }

    fn config(&self, tracing: &str) -> String {
        format!(
            "route: {{receiver: hook, group_wait: 100ms, group_interval: 1m}}\n\
             receivers: [{{name: hook, webhook_configs: [{{url: 'http://{}/hook'}}]}}]\n{tracing}\n",
            self.address
        )
    }

    /// Waits for a span of this name, over gRPC or HTTP.
    fn wait(&self, name: &str) -> Span {
        wait_for(&format!("the span {name}"), LIMIT, || self.spans.lock().unwrap().get(name)?.last().cloned())
    }

    fn count(&self, name: &str) -> usize {
        self.spans.lock().unwrap().get(name).map_or(0, Vec::len)
    }
}

async fn take(
    request: Request<Incoming>,
    spans: Arc<Mutex<BTreeMap<String, Vec<Span>>>>,
    hooked: Arc<Mutex<Vec<HeaderMap>>>,
    needs_login: bool,
) -> Result<Response<BoxBody<Bytes, Infallible>>, Infallible> {
    let (parts, body) = request.into_parts();
    let body = body.collect().await.unwrap().to_bytes();
    let (message, answer) = match parts.uri.path() {
        "/hook" => {
            hooked.lock().unwrap().push(parts.headers);
            return Ok(Response::new(Full::default().boxed()));
        }
        _ if needs_login && parts.headers.get("authorization").is_none_or(|login| login != LOGIN) => {
            return Ok(Response::builder().status(401).body(Full::default().boxed()).unwrap());
        }
        "/v1/traces" => (body.to_vec(), Full::default().boxed()),
        path => {
            assert_eq!(path, "/opentelemetry.proto.collector.trace.v1.TraceService/Export");
            let mut trailers = HeaderMap::new();
            trailers.insert("grpc-status", "0".parse().unwrap());
            let frame = Full::new(Bytes::from_static(&[0; 5]));
            (body[5..].to_vec(), frame.with_trailers(async move { Some(Ok(trailers)) }).boxed())
        }
    };
    let all = Export::decode(message.as_slice()).unwrap().resources.into_iter().flat_map(|one| one.scopes);
    for span in all.flat_map(|scope| scope.spans) {
        spans.lock().unwrap().entry(span.name.clone()).or_default().push(span);
    }
    Ok(Response::new(answer))
}

fn post(server: &Server, name: &str) {
    let body = json!([{"labels": {"alertname": name}}]).to_string();
    let mut stream = TcpStream::connect(&server.address).unwrap();
    write!(
        stream,
        "POST /api/v2/alerts HTTP/1.1\r\nHost: am\r\nConnection: close\r\nContent-Type: application/json\r\n\
         traceparent: 00-{TRACE}-{PARENT}-01\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
    .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}

#[test]
fn a_post_and_a_notification_are_traces_and_a_reload_changes_the_collector() {
    let outside = Outside::start();
    let dir = dir_with("");
    let write = |tracing: &str| {
        std::fs::write(dir.path().join("alertmanager.yml"), outside.config(tracing)).unwrap();
    };
    let section = |more: &str| {
        format!("tracing: {{endpoint: '{}', insecure: true, sampling_fraction: 1, {more}}}", outside.address)
    };
    write(&section("client_type: grpc"));
    let server = Server::start(dir.path(), &[]);
    post(&server, "A");
    let request = outside.wait("POST /api/v2/alerts");
    assert_eq!((hex::encode(&request.trace), hex::encode(&request.parent)), (TRACE.to_owned(), PARENT.to_owned()));
    let flush = outside.wait("dispatch.AggregationGroup.flush");
    let (attempt, call) = (outside.wait("notify.RetryStage.Exec"), outside.wait("notify.Integration.Notify"));
    let sent = outside.wait("HTTP POST");
    for (part, whole) in [(&attempt, &flush), (&call, &attempt), (&sent, &call)] {
        assert_eq!((&part.trace, &part.parent), (&whole.trace, &whole.span));
    }
    let shown = outside.hooked.lock().unwrap()[0]["traceparent"].to_str().unwrap().to_owned();
    assert_eq!(shown, format!("00-{}-{}-01", hex::encode(&sent.trace), hex::encode(&sent.span)));
    // The server counts them when it has read the answer that this collector gave just now.
    wait_for("the count of spans", LIMIT, || {
        server.metric("alertmanager_tracing_spans_exported_total").filter(|exported| *exported >= 5.0)
    });
    assert!(!server.log().contains("\"level\":\"ERROR\""), "{}", server.log());

    // A section that cannot work leaves the old one in force.
    write(&section("headers: {X-A: {files: [/f]}}"));
    let (status, text) = server.post("/-/reload", &json!({})).unwrap();
    let why = "failed to reload config: failed to build a new tracer provider: \
               header files are not supported for tracing configuration: header \"X-A\"";
    assert_eq!((status, text.trim()), (500, why));
    assert_eq!(server.metric("alertmanager_config_last_reload_successful"), Some(0.0));

    write(&section("client_type: http"));
    assert_eq!(server.post("/-/reload", &json!({})).unwrap().0, 200);
    post(&server, "B");
    // Queued spans are exported at shutdown.
    let before = outside.count("POST /api/v2/alerts");
    assert_eq!(server.stop(), Some(0));
    assert!(outside.count("POST /api/v2/alerts") >= 2, "{before}");
    assert!(outside.count("POST /-/reload") >= 1);
}

#[test]
fn an_unreachable_collector_delays_nothing_and_unsampled_traces_are_marked() {
    let outside = Outside::start();
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let dir = dir_with(&outside.config(&format!("tracing: {{endpoint: '{closed}', insecure: true}}")));
    let server = Server::start(dir.path(), &[]);
    post(&server, "A");
    let shown = wait_for("the notification", LIMIT, || outside.hooked.lock().unwrap().first().cloned());
    let shown = shown["traceparent"].to_str().unwrap().to_owned();
    assert!(shown.ends_with("-00"), "{shown}");
    assert_eq!(server.stop(), Some(0));
}

#[test]
fn asking_the_peers_is_a_span_of_the_attempt() {
    let outside = Outside::start();
    let section = format!("tracing: {{endpoint: '{}', insecure: true, sampling_fraction: 1}}", outside.address);
    let cluster = LocalCluster::new(2, &outside.config(&section), &[]);
    cluster.start();
    assert!(cluster.nodes[0].post_alerts(&json!([{"labels": {"alertname": "A"}}])));
    let asked = outside.wait("notify.WaitStage.Exec");
    let attempts = || outside.spans.lock().unwrap().get("notify.RetryStage.Exec").cloned().unwrap_or_default();
    wait_for("the attempt that asked", LIMIT, || {
        attempts().into_iter().find(|attempt| (&attempt.trace, &attempt.span) == (&asked.trace, &asked.parent))
    });
}

#[test]
fn an_invalid_tracing_section_prevents_the_start() {
    let dir = dir_with("route: {receiver: r}\nreceivers: [{name: r}]\ntracing: {endpoint: 'http://x:4318'}\n");
    let log = Server::try_start(dir.path(), &[]).err().unwrap();
    assert!(log.contains("failed to build a new tracer provider: tracing endpoint must be host:port"), "{log}");
}

#[test]
fn a_collector_gets_the_configured_authorization_header() {
    for client in ["grpc", "http"] {
        let outside = Outside::with(true);
        let dir = dir_with(&outside.config(&format!(
            "tracing: {{client_type: {client}, endpoint: '{}', insecure: true, sampling_fraction: 1, \
             headers: {{Authorization: {{secrets: [{LOGIN}]}}}}}}",
            outside.address
        )));
        let server = Server::start(dir.path(), &[]);
        post(&server, "A");
        assert!(!server.text("/api/v2/status").contains("sesame"));

        // Queued spans are exported at shutdown.
        assert_eq!(server.stop(), Some(0));
        assert_eq!(outside.count("POST /api/v2/alerts"), 1, "{client}");
    }
}
