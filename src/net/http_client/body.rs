//! The body of a request. A large one can be made in pieces while it is written, so that a server which is slow or
//! hangs keeps only a few pieces in memory. The server sees no difference: the body has a `Content-Length` either way.

use std::{
    convert::Infallible,
    fmt,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;
use hyper::body::{Frame, SizeHint};

type Pieces = Box<dyn Iterator<Item = Bytes> + Send + Sync>;

/// The body of a [`Request`](super::Request). Clones are cheap.
#[derive(Clone, Default)]
pub struct Body {
    length: usize,
    whole: Bytes,
    /// Makes the pieces anew for each request that has the body, such as the one after a redirect. If it is set,
    /// `whole` is empty.
    make_pieces: Option<Arc<dyn Fn() -> Pieces + Send + Sync>>,
}

impl Body {
    /// Returns a body that is never in memory as a whole. Each call of `make` has to give the same bytes. The first
    /// call is made here, to count them.
    pub fn in_pieces<I>(make: impl Fn() -> I + Send + Sync + 'static) -> Self
    where
        I: Iterator<Item = Bytes> + Send + Sync + 'static,
    {
        let length = make().map(|piece| piece.len()).sum();
        let make_pieces = move || -> Pieces { Box::new(make()) };
        Body { length, whole: Bytes::new(), make_pieces: Some(Arc::new(make_pieces)) }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Returns the bytes of the body from its beginning, in one piece or several.
    #[must_use]
    pub fn pieces(&self) -> Outgoing {
        Outgoing { left: self.length, whole: self.whole.clone(), pieces: self.make_pieces.as_ref().map(|make| make()) }
    }
}

impl<T: Into<Bytes>> From<T> for Body {
    fn from(whole: T) -> Self {
        let whole = whole.into();
        Body { length: whole.len(), whole, make_pieces: None }
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.length)
    }
}

/// What is left to write of a [`Body`].
pub struct Outgoing {
    left: usize,
    whole: Bytes,
    pieces: Option<Pieces>,
}

impl Iterator for Outgoing {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if self.left == 0 {
            return None;
        }

        let piece = match &mut self.pieces {
            Some(pieces) => pieces.next()?,
            None => std::mem::take(&mut self.whole),
        };
        self.left = self.left.saturating_sub(piece.len());
        Some(piece)
    }
}

impl hyper::body::Body for Outgoing {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Poll::Ready(self.next().map(|piece| Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.left == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left as u64)
    }
}
