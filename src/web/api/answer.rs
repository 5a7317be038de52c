//! HTTP responses: their bodies, and the three forms of errors that the API has (tests/alertmanager/api.md).

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use http::{HeaderValue, Response, StatusCode, header};
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use tokio::sync::mpsc;

use super::json;

/// The HTTP response that every handler of the server returns.
pub type Answer = Response<Body>;

/// The body of a response: complete, generated while it is sent, or a stream of events.
pub struct Body {
    content: Content,
    /// Guards that are dropped after the last byte has been sent, such as the concurrency permit of a GET request.
    held: Vec<Box<dyn Send + Sync>>,
}

enum Content {
    Whole(Bytes),
    Chunks(Box<dyn Iterator<Item = Bytes> + Send + Sync>),
    Events(mpsc::Receiver<Bytes>),
}

impl Body {
    #[must_use]
    pub fn empty() -> Self {
        Body::whole(Bytes::new())
    }

    pub fn whole(bytes: impl Into<Bytes>) -> Self {
        Body { content: Content::Whole(bytes.into()), held: Vec::new() }
    }

    /// Creates a body of unknown length from `chunks`. The next chunk is generated only when the previous one has been
    /// sent, so a slow client costs no memory beyond one chunk and the iterator.
    pub fn chunks(chunks: impl Iterator<Item = Bytes> + Send + Sync + 'static) -> Self {
        Body { content: Content::Chunks(Box::new(chunks)), held: Vec::new() }
    }

    /// Creates a body that streams `events` until the client disconnects or the channel is closed.
    pub fn events(events: mpsc::Receiver<Bytes>) -> Self {
        Body { content: Content::Events(events), held: Vec::new() }
    }

    /// Keeps `guard` until the body has been sent or is dropped.
    pub fn hold(&mut self, guard: impl Send + Sync + 'static) {
        self.held.push(Box::new(guard));
    }

    /// Returns the length in bytes, or `None` if the body is streamed.
    #[must_use]
    pub fn known_len(&self) -> Option<usize> {
        match &self.content {
            Content::Whole(bytes) => Some(bytes.len()),
            Content::Chunks(_) | Content::Events(_) => None,
        }
    }

    /// Whether the body is generated in chunks while it is sent, like a long list. The time to send such a body counts
    /// towards the request's duration, which is not so for a stream of events.
    #[must_use]
    pub fn is_generated(&self) -> bool {
        matches!(self.content, Content::Chunks(_))
    }
}

impl HttpBody for Body {
    type Data = Bytes;
    type Error = std::convert::Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let next = match &mut self.content {
            Content::Whole(bytes) if bytes.is_empty() => None,
            Content::Whole(bytes) => Some(std::mem::take(bytes)),
            Content::Chunks(chunks) => chunks.next(),
            Content::Events(events) => ready!(events.poll_recv(cx)),
        };

        if next.is_none() {
            self.held.clear();
        }
        Poll::Ready(next.map(|bytes| Ok(Frame::data(bytes))))
    }

    fn is_end_stream(&self) -> bool {
        matches!(&self.content, Content::Whole(bytes) if bytes.is_empty())
    }

    fn size_hint(&self) -> SizeHint {
        self.known_len().map_or_else(SizeHint::new, |n| SizeHint::with_exact(n as u64))
    }
}

const JSON: HeaderValue = HeaderValue::from_static("application/json");

/// Returns a 200 response without a body.
pub(super) fn ok() -> Answer {
    Response::new(Body::empty())
}

/// Returns a response with `status` and no body.
pub(super) fn empty(status: StatusCode) -> Answer {
    let mut answer = ok();
    *answer.status_mut() = status;
    answer
}

/// Returns a response with `status`, `body` and the content type JSON.
pub(super) fn json_body(status: StatusCode, body: Body) -> Answer {
    let mut answer = Response::new(body);
    *answer.status_mut() = status;
    answer.headers_mut().insert(header::CONTENT_TYPE, JSON);
    answer
}

/// Returns an error response in the form of Alertmanager's handlers: `message` as a JSON string, and a newline.
pub(super) fn refused(status: StatusCode, message: &str) -> Answer {
    let mut text = Vec::with_capacity(message.len() + 3);
    json::push_string(&mut text, message);
    text.push(b'\n');
    json_body(status, Body::whole(text))
}

/// An error in the form of go-openapi, the framework that Alertmanager uses: `{"code":…,"message":…}`. The HTTP status
/// equals `code`, except that codes from 600 on (schema validation) have status 422.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub code: u16,
    pub message: String,
}

impl Fault {
    pub fn new(code: u16, message: impl Into<String>) -> Self {
        Fault { code, message: message.into() }
    }

    /// Returns error 602, which says that the required key `what` is missing from `location`.
    pub fn required(what: &str, location: &str) -> Self {
        Fault::new(602, format!("{what} in {location} is required"))
    }

    pub fn answer(&self) -> Answer {
        let mut text = Vec::with_capacity(self.message.len() + 32);
        text.extend_from_slice(b"{\"code\":");
        text.extend_from_slice(self.code.to_string().as_bytes());
        text.extend_from_slice(b",\"message\":");
        json::push_html_safe(&mut text, &self.message);
        text.push(b'}');

        let status = match StatusCode::from_u16(self.code) {
            Ok(status) if self.code < 600 => status,
            _ => StatusCode::UNPROCESSABLE_ENTITY,
        };
        json_body(status, Body::whole(text))
    }
}
