//! A vendor's API on loopback, in the test's own runtime, so that it lives in the test's virtual time.
//! It is also the proxy through which vendors with fixed addresses are reached.

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::net::TcpListener;

use crate::{smtp, tunnel};

/// One request as it came.
#[derive(Clone, Debug)]
pub struct Seen {
    pub method: String,
    /// Path and query.
    pub uri: String,
    pub headers: HeaderMap,
    pub body: String,
}

impl Seen {
    /// `POST /path?query`.
    pub fn line(&self) -> String {
        format!("{} {}", self.method, self.uri)
    }

    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.body))
    }
}

/// What the vendor says.
#[derive(Clone, Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: Vec<(&'static str, String)>,
    pub body: String,
    /// Before the answer.
    pub delay: Duration,
    /// Instead of an answer, the connection is closed.
    pub hang_up: bool,
}

impl Answer {
    pub fn status(status: u16) -> Self {
        Answer { status, headers: Vec::new(), body: String::new(), delay: Duration::ZERO, hang_up: false }
    }

    pub fn body(self, body: impl Into<String>) -> Self {
        Answer { body: body.into(), ..self }
    }

    pub fn json(self, body: Value) -> Self {
        self.header("content-type", "application/json").body(body.to_string())
    }

    pub fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub fn late(self, delay: Duration) -> Self {
        Answer { delay, ..self }
    }

    pub fn none() -> Self {
        Answer { hang_up: true, ..Answer::status(200) }
    }
}

type Handler = Box<dyn Fn(&Seen) -> Answer + Send + Sync>;

/// A running mock.
#[derive(Clone)]
pub struct Vendor {
    pub address: SocketAddr,
    seen: Arc<Mutex<Vec<Seen>>>,
    handler: Arc<Mutex<Arc<Handler>>>,
}

impl Vendor {
    pub async fn start(handler: impl Fn(&Seen) -> Answer + Send + Sync + 'static) -> Self {
        let (vendor, listener) = Self::new(handler).await;
        let serving = vendor.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let serving = serving.clone();
                let service = service_fn(move |request| serving.clone().answer(request));
                tokio::spawn(async move {
                    let Ok(stream) = tunnel::accept(stream).await else { return };
                    // A connection that ends early is part of some tests.
                    let _ = hyper::server::conn::http1::Builder::new()
                        .serve_connection(TokioIo::new(stream), service)
                        .await;
                });
            }
        });
        vendor
    }

    /// A mail server; each mail is a request without path and headers.
    pub async fn start_mail(handler: impl Fn(&Seen) -> Answer + Send + Sync + 'static) -> Self {
        let (vendor, listener) = Self::new(handler).await;
        let serving = vendor.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let serving = serving.clone();
                let judge = async move |mail| {
                    let (method, uri, headers) = ("MAIL".to_owned(), String::new(), HeaderMap::new());
                    Ok(serving.judge(Seen { method, uri, headers, body: mail }).await?.status)
                };
                tokio::spawn(smtp::serve(stream, judge));
            }
        });
        vendor
    }

    async fn new(handler: impl Fn(&Seen) -> Answer + Send + Sync + 'static) -> (Self, TcpListener) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let vendor = Vendor {
            address: listener.local_addr().unwrap(),
            seen: Arc::default(),
            handler: Arc::new(Mutex::new(Arc::new(Box::new(handler)))),
        };
        (vendor, listener)
    }

    /// Answers like this from now on.
    pub fn answer_with(&self, handler: impl Fn(&Seen) -> Answer + Send + Sync + 'static) {
        *self.handler.lock().unwrap() = Arc::new(Box::new(handler));
    }

    pub fn seen(&self) -> Vec<Seen> {
        self.seen.lock().unwrap().clone()
    }

    pub fn last(&self) -> Seen {
        self.seen().pop().expect("a request")
    }

    /// Method and path of each request.
    pub fn lines(&self) -> Vec<String> {
        self.seen().iter().map(Seen::line).collect()
    }

    pub fn forget(&self) {
        self.seen.lock().unwrap().clear();
    }

    async fn answer(self, request: http::Request<Incoming>) -> Result<http::Response<Full<Bytes>>, std::io::Error> {
        let (parts, body) = request.into_parts();
        let body = body.collect().await.map_err(std::io::Error::other)?.to_bytes();
        let seen = Seen {
            method: parts.method.to_string(),
            uri: parts.uri.to_string(),
            headers: parts.headers,
            body: String::from_utf8(body.to_vec()).unwrap(),
        };
        Ok(self.judge(seen).await?.into_response())
    }

    async fn judge(&self, seen: Seen) -> Result<Answer, std::io::Error> {
        let handler = Arc::clone(&self.handler.lock().unwrap());
        let answer = handler(&seen);
        self.seen.lock().unwrap().push(seen);
        tokio::time::sleep(answer.delay).await;
        if answer.hang_up {
            return Err(std::io::Error::other("no answer"));
        }
        Ok(answer)
    }
}

impl Answer {
    fn into_response(self) -> http::Response<Full<Bytes>> {
        let mut response = http::Response::new(Full::new(Bytes::from(self.body)));
        *response.status_mut() = StatusCode::from_u16(self.status).unwrap();
        for (name, value) in self.headers {
            response
                .headers_mut()
                .insert(HeaderName::from_static(name), HeaderValue::from_bytes(value.as_bytes()).unwrap());
        }
        response
    }
}
