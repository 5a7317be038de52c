//! Tests of the server from a client's view, first without sockets, then over real ones.

use std::{fs, net::SocketAddr, path::Path, sync::Arc, time::Duration};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use http::{HeaderValue, Method, Request, header};
use http_body_util::Full;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    sync::{mpsc, watch},
    task::JoinHandle,
};

use super::{
    ReloadFailed, ReloadRequest, Web, WebOptions,
    service::{self, Service},
};
use crate::{
    base::{clock::Clock, random::Random, storage::MemoryDisk},
    go::re2::Anchored,
    web::{
        api::{
            Answer, Api,
            testing::{api, api_on, text},
        },
        ui::{Ui, UiParts},
    },
};

const CONFIG: &str = "route: {receiver: r}\nreceivers: [{name: r}]\n";

fn service(options: &WebOptions) -> (Service, mpsc::Receiver<ReloadRequest>) {
    let (sender, receiver) = mpsc::channel(1);
    let file = service::open_file(options.config_file.as_ref()).unwrap();
    let api = api(CONFIG);
    (Service::new(options, file, Arc::clone(&api), ui(&api), sender), receiver)
}

fn ui(api: &Arc<Api>) -> Arc<Ui> {
    let external_url = "http://am.example".into();
    Ui::new(UiParts { api: Arc::clone(api), random: Random::seeded(1), external_url, flags: Vec::new() })
}

fn request(method: &str, path: &str) -> Request<Full<Bytes>> {
    Request::builder().method(method).uri(path).body(Full::default()).unwrap()
}

fn header_of(answer: &Answer, name: header::HeaderName) -> Option<&str> {
    answer.headers().get(name).and_then(|value| value.to_str().ok())
}

async fn get(service: &Service, path: &str) -> (u16, String) {
    text(service.answer(request("GET", path)).await).await
}

#[tokio::test]
async fn probes_are_answered_and_counted() {
    let (service, _reload) = service(&WebOptions::default());
    for path in ["/-/healthy", "/-/ready"] {
        assert_eq!(get(&service, path).await, (200, "OK".into()));
        assert_eq!(text(service.answer(request("HEAD", path)).await).await, (200, String::new()));
    }

    let (_, metrics) = get(&service, "/metrics").await;
    assert!(
        metrics.contains(
            "alertmanager_http_request_duration_seconds_count{code=\"200\",handler=\"/-/ready\",method=\"head\"} 1"
        ),
        "{metrics}"
    );
}

/// Writes block like this when a file system is frozen for a backup.
#[tokio::test]
async fn requests_are_answered_while_writes_to_disk_block() {
    let disk = MemoryDisk::new();
    let options = WebOptions::default();
    let file = service::open_file(options.config_file.as_ref()).unwrap();
    let api = api_on(disk.clone(), CONFIG);
    let service = Service::new(&options, file, Arc::clone(&api), ui(&api), mpsc::channel(1).0);

    let frozen = disk.freeze(Duration::from_secs(5));
    let post = |path: &str, body: String| {
        let request = Request::post(path).header(header::CONTENT_TYPE, "application/json");
        service.answer(request.body(Full::from(body)).unwrap())
    };

    let clock = Clock::system();
    let began = clock.monotonic();
    let matcher = r#"{"name": "a", "value": "b", "isRegex": false}"#;
    let times = r#""startsAt": "2024-01-01T00:00:00Z", "endsAt": "2099-01-01T00:00:00Z""#;
    let silence =
        post("/api/v2/silences", format!(r#"{{"matchers": [{matcher}], "createdBy": "c", "comment": "", {times}}}"#));
    let others = async {
        for n in 0..20 {
            let alert = format!(r#"[{{"labels": {{"alertname": "A{n}"}}}}]"#);
            assert_eq!(post("/api/v2/alerts", alert).await.status(), 200);
            assert_eq!(get(&service, "/-/healthy").await.0, 200);
        }
    };

    tokio::select! {
        biased;
        answer = silence => panic!("{}: it is not on disk", answer.status()),
        () = others => {}
    }
    let took = clock.monotonic() - began;
    assert!(took < Duration::from_secs(1), "{took:?}");
    drop(frozen);
}

#[tokio::test]
async fn api_v1_is_gone_and_unknown_paths_are_answered_in_plain_text() {
    let (service, _reload) = service(&WebOptions::default());
    let (status, body) = get(&service, "/api/v1/alerts").await;
    assert_eq!((status, body.contains("\"status\":\"deprecated\"")), (410, true));

    let unknown = service.answer(request("GET", "/nosuch")).await;
    assert_eq!(header_of(&unknown, header::CONTENT_TYPE), Some("text/plain; charset=utf-8"));
    assert_eq!(text(unknown).await, (404, "404 page not found\n".into()));
    assert_eq!(get(&service, "/api/v2/nosuch").await.0, 404);
    assert_eq!(service.answer(request("POST", "/metrics")).await.status(), 405);
}

#[tokio::test]
async fn the_index_says_what_this_is_and_is_not_cached() {
    let (service, _reload) = service(&WebOptions::default());
    let index = service.answer(request("GET", "/")).await;
    assert_eq!(header_of(&index, header::CACHE_CONTROL), Some("no-cache, no-store, must-revalidate"));
    assert!(text(index).await.1.contains("Carillon"));
    assert_eq!(get(&service, "/favicon.ico").await.0, 200);
}

#[tokio::test]
async fn the_root_is_redirected_to_the_prefix() {
    let (service, _reload) = service(&WebOptions { route_prefix: "/am".into(), ..WebOptions::default() });
    let root = service.answer(request("GET", "/")).await;
    assert_eq!((root.status().as_u16(), header_of(&root, header::LOCATION)), (302, Some("/am")));
    assert_eq!(get(&service, "/am/api/v2/status").await.0, 200);
    assert_eq!(get(&service, "/api/v2/status").await.0, 404);
}

#[tokio::test]
async fn health_checks_by_options_pass_with_and_without_a_prefix() {
    for (prefix, path) in [("", "/"), ("", "*"), ("/am", "/"), ("/am", "*"), ("/am", "/am/")] {
        let (service, _reload) = service(&WebOptions { route_prefix: prefix.into(), ..WebOptions::default() });
        let answer = service.answer(request("OPTIONS", path)).await;
        assert_eq!(header_of(&answer, header::ALLOW), (path != "*").then_some("GET, HEAD, OPTIONS"));
        assert_eq!(text(answer).await, (200, String::new()), "{prefix} {path}");
    }
}

#[tokio::test]
async fn no_response_to_head_has_a_body() {
    let (service, _reload) = service(&WebOptions::default());
    for path in ["/", "/metrics", "/nosuch", "/api/v2/status", "/ui", "/ui/stream"] {
        assert_eq!(text(service.answer(request("HEAD", path)).await).await.1, "", "{path}");
    }

    let running = plain().await;
    let answer = exchange(running.address, "HEAD /nosuch HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").await;
    assert!(answer.contains("Content-Length: 19\r\n") && answer.ends_with("\r\n\r\n"), "{answer}");
}

#[tokio::test]
async fn a_reload_answers_with_its_result() {
    let (service, mut reload) = service(&WebOptions::default());
    let app = async {
        reload.recv().await.unwrap().send(Ok(())).unwrap();
        reload.recv().await.unwrap().send(Err(ReloadFailed("bad file".into()))).unwrap();
        drop(reload);
    };
    let client = async {
        let ask = || async { text(service.answer(request("POST", "/-/reload")).await).await };
        (ask().await, ask().await, ask().await.0)
    };

    let ((), answers) = tokio::join!(app, client);
    assert_eq!(answers, ((200, String::new()), (500, "failed to reload config: bad file\n".into()), 503));
}

#[tokio::test]
async fn too_many_concurrent_get_requests_are_refused() {
    let (service, mut reload) = service(&WebOptions { get_concurrency: 1, ..WebOptions::default() });
    let held = service.answer(request("GET", "/metrics")).await;
    assert_eq!(held.status(), 200);
    // A response that is complete does not count any more, even if it has not been dropped.
    assert_eq!(get(&service, "/-/ready").await.0, 200);

    let alerts: Vec<_> = (0..300).map(|n| format!(r#"{{"labels":{{"n":"{n}","x":"{}"}}}}"#, "y".repeat(300))).collect();
    let body = Full::from(format!("[{}]", alerts.join(",")));
    let post = Request::post("/api/v2/alerts").header("content-type", "application/json").body(body).unwrap();
    assert_eq!(service.answer(post).await.status(), 200);

    let long = service.answer(request("GET", "/api/v2/alerts")).await;
    assert_eq!(get(&service, "/-/ready").await.0, 200, "probes need no permit");
    assert_eq!(
        get(&service, "/metrics").await,
        (503, "Limit of concurrent GET requests reached (1), try again later.\n\n".into())
    );

    drop(long);
    assert_eq!(get(&service, "/metrics").await.0, 200);
    reload.close();
}

#[tokio::test(start_paused = true)]
async fn a_request_times_out() {
    let (service, _reload) = service(&WebOptions { timeout: Some(Duration::from_secs(2)), ..WebOptions::default() });
    let answer = service.answer(request("POST", "/-/reload")).await;
    assert_eq!(text(answer).await, (503, "Exceeded configured timeout of 2s.\n".into()));
}

#[tokio::test(start_paused = true)]
async fn a_form_that_does_not_arrive_times_out() {
    let (service, _reload) = service(&WebOptions::default());
    let never = futures_util::stream::pending::<Result<hyper::body::Frame<Bytes>, std::convert::Infallible>>();
    let form = Request::post("/api/v2/silences/new").header("content-type", "application/x-www-form-urlencoded");
    let answer = service.answer(form.body(http_body_util::StreamBody::new(never)).unwrap()).await;
    assert_eq!(text(answer).await, (408, "The form did not arrive within 60 s.\n".into()));
}

fn with_file(dir: &Path, content: &str) -> WebOptions {
    let path = dir.join("web.yml");
    fs::write(&path, content).unwrap();
    WebOptions { config_file: Some(path), listen_addresses: vec!["127.0.0.1:0".into()], ..WebOptions::default() }
}

#[tokio::test]
async fn the_web_configuration_file_sets_passwords_and_headers() {
    let dir = tempfile::tempdir().unwrap();
    let hash = bcrypt::hash("secret", 4).unwrap();
    let options = with_file(
        dir.path(),
        &format!("basic_auth_users: {{ann: {hash}}}\nhttp_server_config: {{headers: {{X-Frame-Options: deny}}}}"),
    );
    let (service, _reload) = service(&options);

    let mut probe = request("GET", "/-/ready");
    probe.headers_mut().insert(header::AUTHORIZATION, HeaderValue::from_static("Basic bm9ib2R5Ong="));
    assert_eq!((get(&service, "/-/ready").await.0, service.answer(probe).await.status().as_u16()), (200, 200));

    let refused = service.answer(request("GET", "/metrics")).await;
    assert_eq!(header_of(&refused, header::WWW_AUTHENTICATE), Some("Basic"));
    assert_eq!(header_of(&refused, header::X_FRAME_OPTIONS), Some("deny"));
    assert_eq!(text(refused).await, (401, "Unauthorized\n".into()));

    let mut asked = request("GET", "/metrics");
    let credentials = format!("Basic {}", BASE64_STANDARD.encode("ann:secret"));
    asked.headers_mut().insert(header::AUTHORIZATION, HeaderValue::from_bytes(credentials.as_bytes()).unwrap());
    assert_eq!(service.answer(asked).await.status(), 200);

    fs::write(dir.path().join("web.yml"), format!("basic_auth_users: {{ann: {hash}}}\nprobes_need_login: true"))
        .unwrap();
    assert_eq!(get(&service, "/-/ready").await.0, 401);

    fs::write(dir.path().join("web.yml"), "nonsense: 1").unwrap();
    assert_eq!(get(&service, "/-/ready").await, (500, "Internal Server Error\n".into()));

    fs::write(dir.path().join("web.yml"), "").unwrap();
    assert_eq!(get(&service, "/-/ready").await.0, 200);
}

#[tokio::test]
async fn requests_above_the_rate_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (service, _reload) = service(&with_file(dir.path(), "rate_limit: {interval: 1h, burst: 2}"));
    let mut statuses = Vec::new();
    for _ in 0..3 {
        statuses.push(get(&service, "/-/ready").await.0);
    }
    assert_eq!(statuses, [200, 200, 429]);
}

/// A server that listens on a free port.
struct Running {
    address: SocketAddr,
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
    _reload: mpsc::Receiver<ReloadRequest>,
}

async fn start(options: WebOptions) -> Running {
    let (sender, reload) = mpsc::channel(1);
    let (stop, stopped) = watch::channel(false);
    let web = Web::bind(options).await.unwrap();
    let address = web.addresses()[0];

    let api = api(CONFIG);
    let task = tokio::spawn(web.serve(Arc::clone(&api), ui(&api), sender, stopped, Duration::from_secs(5)));
    Running { address, stop, task, _reload: reload }
}

async fn plain() -> Running {
    start(WebOptions { listen_addresses: vec!["127.0.0.1:0".into()], ..WebOptions::default() }).await
}

/// Sends `sent` and reads until the server closes the connection.
async fn exchange(address: SocketAddr, sent: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(sent.as_bytes()).await.unwrap();
    let mut received = Vec::new();
    stream.read_to_end(&mut received).await.unwrap();
    String::from_utf8_lossy(&received).into_owned()
}

#[tokio::test]
async fn answers_have_a_date_and_no_server_header() {
    let running = plain().await;
    let answer = exchange(running.address, "GET /-/healthy HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").await;
    assert!(answer.starts_with("HTTP/1.1 200 OK\r\n") && answer.ends_with("\r\n\r\nOK"), "{answer}");
    assert!(answer.contains("\r\nDate: ") && !answer.to_lowercase().contains("server:"), "{answer}");
    assert!(exchange(running.address, "GET /-/healthy HTTP/1.0\r\n\r\n").await.starts_with("HTTP/1.0 200 OK"));
}

#[tokio::test]
async fn a_url_may_contain_quotes_and_angle_brackets() {
    let running = plain().await;
    let sent = "GET /api/v2/alerts?filter=a=\"<b>\" HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    let answer = exchange(running.address, sent).await;
    assert!(answer.starts_with("HTTP/1.1 200 OK\r\n") && answer.ends_with("[]\n"), "{answer}");
}

#[tokio::test]
async fn a_client_may_close_its_sending_side_after_the_request() {
    let running = plain().await;
    let mut stream = TcpStream::connect(running.address).await.unwrap();
    let alert = r#"[{"labels":{"alertname":"a"}}]"#;
    let head = "POST /api/v2/alerts HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length:";
    stream.write_all(format!("{head} {}\r\n\r\n{alert}", alert.len()).as_bytes()).await.unwrap();
    stream.shutdown().await.unwrap();

    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");
    assert!(exchange(running.address, "GET /api/v2/alerts HTTP/1.0\r\n\r\n").await.contains("\"alertname\":\"a\""));
}

/// The client is still sending when the response is ready. Closing at once would reset the connection, and the response
/// would be lost.
#[tokio::test]
async fn a_client_can_read_why_its_body_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let hash = bcrypt::hash("secret", 4).unwrap();
    let running = start(with_file(dir.path(), &format!("basic_auth_users: {{ann: {hash}}}"))).await;

    let mut stream = TcpStream::connect(running.address).await.unwrap();
    let body = vec![b' '; 20 << 20];
    let head = format!("POST /api/v2/alerts HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n", body.len());
    stream.write_all(head.as_bytes()).await.unwrap();
    stream.write_all(&body).await.unwrap();

    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 401 Unauthorized\r\n"), "{answer}");
}

#[tokio::test]
async fn many_headers_are_accepted() {
    let running = plain().await;
    let headers: String = (0..500).map(|n| format!("X-{n}: {n}\r\n")).collect();
    let sent = format!("GET /-/healthy HTTP/1.1\r\nHost: x\r\n{headers}Connection: close\r\n\r\n");
    assert!(exchange(running.address, &sent).await.starts_with("HTTP/1.1 200 OK\r\n"));
}

#[tokio::test]
async fn stopping_closes_idle_connections_at_once() {
    let running = plain().await;
    let mut idle = TcpStream::connect(running.address).await.unwrap();
    idle.write_all(b"GET /-/healthy HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
    let mut first = [0; 256];
    assert!(idle.read(&mut first).await.unwrap() > 0);

    running.stop.send(true).unwrap();
    tokio::time::timeout(Duration::from_secs(2), running.task).await.unwrap().unwrap();

    let mut rest = Vec::new();
    idle.read_to_end(&mut rest).await.unwrap();
    assert!(TcpStream::connect(running.address).await.is_err());
}

struct Identity {
    cert: String,
    key: String,
}

fn identity(names: &[&str]) -> Identity {
    let names = names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let made = rcgen::generate_simple_self_signed(names).unwrap();
    Identity { cert: made.cert.pem(), key: made.signing_key.serialize_pem() }
}

fn write_identity(dir: &Path, identity: &Identity) {
    fs::write(dir.join("cert.pem"), &identity.cert).unwrap();
    fs::write(dir.join("key.pem"), &identity.key).unwrap();
}

/// Sends a request over TLS, trusting the certificate of `server` and presenting that of `client`. Returns the
/// response, `h2` if HTTP/2 was negotiated, or the error.
async fn over_tls(
    address: SocketAddr,
    server: &Identity,
    client: Option<&Identity>,
    alpn: &[&[u8]],
) -> Result<String, String> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(server.cert.as_bytes()).unwrap()).unwrap();
    #[expect(deprecated, reason = "the other end of a test needs no post-quantum algorithms")]
    let builder = rustls::ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots);
    let mut config = match client {
        Some(client) => {
            let chain = vec![CertificateDer::from_pem_slice(client.cert.as_bytes()).unwrap()];
            builder.with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(client.key.as_bytes()).unwrap()).unwrap()
        }
        None => builder.with_no_client_auth(),
    };
    config.alpn_protocols = alpn.iter().map(|name| name.to_vec()).collect();

    let stream = TcpStream::connect(address).await.map_err(|error| error.to_string())?;
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let name = ServerName::try_from("am.example").unwrap();
    let mut stream = connector.connect(name, stream).await.map_err(|error| error.to_string())?;
    if stream.get_ref().1.alpn_protocol() == Some(b"h2") {
        return Ok("h2".into());
    }

    let sent = b"GET /-/healthy HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    stream.write_all(sent).await.map_err(|error| error.to_string())?;
    let mut received = Vec::new();
    stream.read_to_end(&mut received).await.map_err(|error| error.to_string())?;
    Ok(String::from_utf8_lossy(&received).into_owned())
}

#[tokio::test]
async fn a_new_certificate_is_used_for_the_next_connection() {
    let dir = tempfile::tempdir().unwrap();
    let first = identity(&["am.example"]);
    let second = identity(&["am.example"]);
    write_identity(dir.path(), &first);
    let running = start(with_file(dir.path(), "tls_server_config: {cert_file: cert.pem, key_file: key.pem}")).await;

    assert!(over_tls(running.address, &first, None, &[]).await.unwrap().ends_with("OK"));
    assert_eq!(over_tls(running.address, &first, None, &[b"h2"]).await.unwrap(), "h2");

    write_identity(dir.path(), &second);
    assert!(over_tls(running.address, &first, None, &[]).await.is_err());
    assert!(over_tls(running.address, &second, None, &[]).await.is_ok());
}

#[tokio::test]
async fn http2_can_be_switched_off_in_the_file() {
    let dir = tempfile::tempdir().unwrap();
    let server = identity(&["am.example"]);
    write_identity(dir.path(), &server);
    let file = "tls_server_config: {cert_file: cert.pem, key_file: key.pem}\nhttp_server_config: {http2: false}";
    let running = start(with_file(dir.path(), file)).await;
    assert!(over_tls(running.address, &server, None, &[b"h2", b"http/1.1"]).await.unwrap().ends_with("OK"));
}

#[tokio::test]
async fn clients_need_the_certificate_that_the_file_demands() {
    let dir = tempfile::tempdir().unwrap();
    let server = identity(&["am.example"]);
    let known = identity(&["client.example", "10.0.0.1"]);
    let stranger = identity(&["other.example"]);
    write_identity(dir.path(), &server);
    fs::write(dir.path().join("ca.pem"), &known.cert).unwrap();

    let file = |rest: &str| format!("tls_server_config: {{cert_file: cert.pem, key_file: key.pem, {rest}}}");
    for (rest, nobody, anybody, right) in [
        ("client_auth_type: RequestClientCert", true, true, true),
        ("client_auth_type: RequireAnyClientCert", false, true, true),
        ("client_auth_type: VerifyClientCertIfGiven, client_ca_file: ca.pem", true, false, true),
        ("client_auth_type: RequireAndVerifyClientCert, client_ca_file: ca.pem", false, false, true),
        ("client_auth_type: RequireAnyClientCert, client_allowed_sans: [client.example]", false, false, true),
        ("client_auth_type: RequireAnyClientCert, client_allowed_sans: [10.0.0.1]", false, false, true),
        ("client_auth_type: RequireAnyClientCert, client_allowed_sans: [nobody]", false, false, false),
    ] {
        let running = start(with_file(dir.path(), &file(rest))).await;
        for (client, admitted) in [(None, nobody), (Some(&stranger), anybody), (Some(&known), right)] {
            let answered = over_tls(running.address, &server, client, &[]).await;
            assert_eq!(answered.is_ok_and(|text| text.ends_with("OK")), admitted, "{rest}, {}", client.is_some());
        }
    }
}

#[tokio::test]
async fn an_invalid_file_is_an_error_at_start() {
    let dir = tempfile::tempdir().unwrap();
    for (content, part) in [
        ("nonsense: 1", "nonsense"),
        ("tls_server_config: {cert_file: none.pem, key_file: none.pem}", "none.pem"),
        ("basic_auth_users: {u: plain}", "bcrypt"),
    ] {
        let error = Web::bind(with_file(dir.path(), content)).await.err().unwrap().to_string();
        assert!(error.contains(part), "{content}: {error}");
    }

    let missing = WebOptions { config_file: Some(dir.path().join("none.yml")), ..WebOptions::default() };
    assert!(Web::bind(missing).await.is_err());
}

#[test]
fn unknown_methods_share_a_label() {
    assert_eq!(service::method_label(&Method::from_bytes(b"FOO").unwrap()), "unknown");
}

fn from_origin(method: &str, path: &str, origin: &str) -> Request<Full<Bytes>> {
    let request = Request::builder().method(method).uri(path).header("host", "am.example").header("origin", origin);
    request.header("access-control-request-method", "POST").body(Full::default()).unwrap()
}

#[tokio::test]
async fn only_matching_origins_may_use_the_api_and_only_literal_ones_get_credentials() {
    let literal = Some(r"https://(karma|grafana)\.example");
    for (pattern, path, origin, allowed, credentials) in [
        (None, "/am/api/v2/alerts", "https://karma.example", false, false),
        (literal, "/am/api/v2/alerts", "https://karma.example", true, true),
        (literal, "/am/api/v2/carillon/decisions", "https://grafana.example", true, true),
        (literal, "/am/api/v2/alerts", "https://karma.example.other.example", false, false),
        (literal, "/am/api/v2/alerts", "http://karma.example", false, false),
        (literal, "/am/metrics", "https://karma.example", false, false),
        (literal, "/am/-/reload", "https://karma.example", false, false),
        (Some(".*"), "/am/api/v2/alerts", "https://karma.example", true, false),
        (Some("null"), "/am/api/v2/alerts", "null", true, false),
    ] {
        let cors_origin = pattern.map(|pattern| Anchored::new(pattern).unwrap());
        let (service, _reload) =
            service(&WebOptions { cors_origin, route_prefix: "/am".into(), ..WebOptions::default() });

        for method in ["GET", "OPTIONS"] {
            let answer = service.answer(from_origin(method, path, origin)).await;
            let got = [header::ACCESS_CONTROL_ALLOW_ORIGIN, header::ACCESS_CONTROL_ALLOW_CREDENTIALS]
                .map(|name| header_of(&answer, name));
            assert_eq!(got, [allowed.then_some(origin), credentials.then_some("true")], "{method} {path} {origin}");
        }
    }
}

#[tokio::test]
async fn only_the_preflight_of_an_allowed_origin_needs_no_login() {
    let dir = tempfile::tempdir().unwrap();
    let users = format!("basic_auth_users: {{u: '{}'}}", bcrypt::hash("p", 4).unwrap());
    let cors_origin = Anchored::new("http://karma").ok();
    let (service, _reload) = service(&WebOptions { cors_origin, ..with_file(dir.path(), &users) });

    for (method, origin, status) in
        [("OPTIONS", "http://karma", 204), ("GET", "http://karma", 401), ("OPTIONS", "http://other", 401)]
    {
        assert_eq!(service.answer(from_origin(method, "/api/v2/alerts", origin)).await.status(), status);
    }
}

#[tokio::test]
async fn a_page_of_another_origin_cannot_reload() {
    let (service, mut reload) = service(&WebOptions::default());
    for origin in ["http://other.example", "http://am.example:81", "null"] {
        assert_eq!(service.answer(from_origin("POST", "/-/reload", origin)).await.status(), 403);
    }
    assert!(reload.try_recv().is_err());

    tokio::spawn(async move { reload.recv().await.unwrap().send(Ok(())) });
    assert_eq!(service.answer(from_origin("POST", "/-/reload", "http://am.example")).await.status(), 200);
}

#[tokio::test]
async fn the_web_file_decides_whether_pages_may_be_framed() {
    for (header, options, frames) in [
        ("X-Frame-Options: sameorigin", "sameorigin", ""),
        ("Content-Security-Policy: frame-ancestors portal.example", "", "portal.example"),
        ("Content-Security-Policy: img-src *", "DENY", "'none', img-src *"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let (service, _reload) =
            service(&with_file(dir.path(), &format!("http_server_config:\n  headers:\n    {header}")));
        let answer = service.answer(Request::get("/").body(http_body_util::Empty::<Bytes>::new()).unwrap()).await;

        let all = |name| {
            Vec::from_iter(answer.headers().get_all(name).iter().map(|value| value.to_str().unwrap())).join(", ")
        };
        let policy = all("content-security-policy");
        assert!(policy.starts_with("default-src 'none'"), "{policy}");
        assert_eq!(policy.split_once("frame-ancestors ").unwrap_or_default().1, frames);
        assert_eq!(all("x-frame-options"), options);
    }
}
