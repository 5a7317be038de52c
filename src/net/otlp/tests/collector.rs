//! A collector on the loopback interface that records requests and sends scripted replies.

use std::{
    collections::VecDeque,
    convert::Infallible,
    io::Read as _,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderMap, Response};
use http_body_util::{BodyExt as _, Full, combinators::BoxBody};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message as _;
use rustls::ServerConfig;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpListener,
};
use tokio_rustls::TlsAcceptor;

use crate::net::trace::{
    tests::RecordedSpan,
    wire::{ExportRequest, ExportResponse, PartialSuccess},
};

/// The reply to the next request. Without one, the collector accepts all spans.
#[derive(Clone, Debug)]
pub(crate) enum Reply {
    Grpc(u8, &'static str),
    /// A gRPC response without a body, which has this status in its headers.
    GrpcAtOnce(u8),
    Http(u16),
    HttpLater(&'static str),
    Partly(i64),
    Nothing,
}

/// A received request.
#[derive(Clone, Debug)]
pub(crate) struct Received {
    pub path: String,
    pub headers: HeaderMap,
    pub resource: Vec<(String, String)>,
    pub spans: Vec<RecordedSpan>,
}

#[derive(Default)]
struct State {
    received: Vec<Received>,
    replies: VecDeque<Reply>,
}

pub(crate) struct Mock {
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl Mock {
    pub async fn start() -> Self {
        Self::with_tls(None).await
    }

    pub async fn with_tls(tls: Option<Arc<ServerConfig>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mock = Mock { address: listener.local_addr().unwrap(), state: Arc::default() };

        let state = Arc::clone(&mock.state);
        tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let state = Arc::clone(&state);
                let tls = tls.clone();
                tokio::spawn(async move {
                    match tls {
                        None => serve(stream, state).await,
                        Some(tls) => {
                            if let Ok(stream) = TlsAcceptor::from(tls).accept(stream).await {
                                serve(stream, state).await;
                            }
                        }
                    }
                });
            }
        });

        mock
    }

    pub fn replies(&self, replies: impl IntoIterator<Item = Reply>) {
        self.state.lock().unwrap().replies = replies.into_iter().collect();
    }

    pub fn received(&self) -> Vec<Received> {
        self.state.lock().unwrap().received.clone()
    }

    /// Returns the names of all spans that were received.
    pub fn names(&self) -> Vec<String> {
        self.received().into_iter().flat_map(|received| received.spans).map(|span| span.name).collect()
    }
}

async fn serve<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(stream: S, state: Arc<Mutex<State>>) {
    let service = service_fn(move |request: http::Request<Incoming>| {
        let state = Arc::clone(&state);
        async move {
            let (parts, body) = request.into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            let is_grpc = parts.headers["content-type"] == "application/grpc";
            let message = if is_grpc { unframed(&parts.headers, &body) } else { decompressed(&parts.headers, &body) };

            let reply = {
                let mut state = state.lock().unwrap();
                state.received.push(Received {
                    path: parts.uri.path().to_owned(),
                    headers: parts.headers,
                    ..read(&message)
                });
                state.replies.pop_front()
            };
            Ok::<_, Infallible>(answer(is_grpc, reply).await)
        }
    });

    let builder = hyper_util::server::conn::auto::Builder::new(TokioExecutor::new());
    let _ = builder.serve_connection(TokioIo::new(stream), service).await;
}

fn unframed(headers: &HeaderMap, body: &[u8]) -> Vec<u8> {
    let (head, message) = body.split_at(5);
    assert_eq!(u32::from_be_bytes(head[1..].try_into().unwrap()) as usize, message.len());
    assert_eq!(headers["te"], "trailers");

    let is_packed = headers.get("grpc-encoding").is_some_and(|encoding| encoding == "gzip");
    assert_eq!(head[0], u8::from(is_packed));
    if is_packed { gunzip(message) } else { message.to_vec() }
}

fn decompressed(headers: &HeaderMap, body: &[u8]) -> Vec<u8> {
    assert_eq!(headers["content-type"], "application/x-protobuf");
    let is_packed = headers.get("content-encoding").is_some_and(|encoding| encoding == "gzip");
    if is_packed { gunzip(body) } else { body.to_vec() }
}

fn gunzip(packed: &[u8]) -> Vec<u8> {
    let mut message = Vec::new();
    flate2::read::GzDecoder::new(packed).read_to_end(&mut message).unwrap();
    message
}

fn read(message: &[u8]) -> Received {
    let request = ExportRequest::decode(message).unwrap();
    let [one] = <[_; 1]>::try_from(request.resource_spans).unwrap();
    let text = |attribute: crate::net::trace::wire::KeyValue| match attribute.value.unwrap().value.unwrap() {
        crate::net::trace::wire::Value::Text(text) => (attribute.key, text),
        other => panic!("{other:?}"),
    };

    Received {
        path: String::new(),
        headers: HeaderMap::new(),
        resource: one.resource.unwrap().attributes.into_iter().map(text).collect(),
        spans: one.scope_spans.into_iter().flat_map(|scope| scope.spans).map(RecordedSpan::from).collect(),
    }
}

type Body = BoxBody<Bytes, Infallible>;

async fn answer(is_grpc: bool, reply: Option<Reply>) -> Response<Body> {
    match reply {
        None if is_grpc => grpc(0, "", Vec::new()),
        None => Response::new(Full::default().boxed()),
        Some(Reply::Grpc(code, message)) => grpc(code, message, Vec::new()),
        Some(Reply::GrpcAtOnce(code)) => {
            let mut answer = Response::new(Full::default().boxed());
            answer.headers_mut().insert("grpc-status", code.to_string().parse().unwrap());
            answer
        }
        Some(Reply::Http(status)) => Response::builder().status(status).body(Full::default().boxed()).unwrap(),
        Some(Reply::HttpLater(seconds)) => {
            let answer = Response::builder().status(503).header("retry-after", seconds);
            answer.body(Full::default().boxed()).unwrap()
        }
        Some(Reply::Partly(rejected_spans)) => {
            let partial = PartialSuccess { rejected_spans, error_message: "too long".to_owned() };
            let message = ExportResponse { partial_success: Some(partial) }.encode_to_vec();
            if is_grpc { grpc(0, "", message) } else { Response::new(Full::new(message.into()).boxed()) }
        }
        Some(Reply::Nothing) => {
            tokio::time::sleep(Duration::from_secs(3600)).await;
            Response::new(Full::default().boxed())
        }
    }
}

/// Builds a gRPC response with `message`, which may be empty, and with the status `code` and its text `reply` in the
/// trailers.
fn grpc(code: u8, reply: &str, message: Vec<u8>) -> Response<Body> {
    let mut frame = vec![0];
    frame.extend_from_slice(&u32::try_from(message.len()).unwrap().to_be_bytes());
    frame.extend_from_slice(&message);

    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", code.to_string().parse().unwrap());
    trailers.insert("grpc-message", reply.parse().unwrap());

    let body = Full::new(Bytes::from(frame)).with_trailers(async move { Some(Ok(trailers)) });
    Response::builder().header("content-type", "application/grpc").body(body.boxed()).unwrap()
}
