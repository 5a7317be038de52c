//! A wrapper around a client's connection, between the socket and hyper.
//!
//! It escapes invalid characters in request lines, using [`Framing`]. It also does a lingering close: if the response
//! is complete before the whole request was read, the rest is read and discarded for a while. Closing a socket with
//! unread data would reset the connection, and the client would never see the response.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::Sleep,
};

use super::framing::Framing;

/// How long the rest of a request is read and discarded.
const LINGER_MAX: Duration = Duration::from_secs(5);

pub(super) struct ClientStream<S> {
    inner: S,
    framing: Framing,
    /// Escaped bytes that did not fit into the reader's buffer, because escaping made them longer.
    pending: Vec<u8>,
    /// The deadline for discarding the rest of a request. `None` until the sending side is shut down.
    linger: Option<Pin<Box<Sleep>>>,
}

impl<S> ClientStream<S> {
    pub fn new(inner: S) -> Self {
        ClientStream { inner, framing: Framing::default(), pending: Vec::new(), linger: None }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ClientStream<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.pending.is_empty() {
            let before = buffer.filled().len();
            ready!(Pin::new(&mut this.inner).poll_read(context, buffer))?;
            let Some(changed) = this.framing.read(&buffer.filled()[before..]) else { return Poll::Ready(Ok(())) };
            buffer.set_filled(before);
            this.pending = changed;
        }

        let fits = this.pending.len().min(buffer.remaining());
        buffer.put_slice(&this.pending[..fits]);
        this.pending.drain(..fits);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for ClientStream<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().inner).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().inner).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().inner).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.linger.is_none() {
            ready!(Pin::new(&mut this.inner).poll_shutdown(context))?;
            if !this.framing.is_within_request() {
                return Poll::Ready(Ok(()));
            }
        }

        let time = this.linger.get_or_insert_with(|| Box::pin(tokio::time::sleep(LINGER_MAX)));
        let mut discarded = [0; 16 << 10];
        while time.as_mut().poll(context).is_pending() {
            let mut buffer = ReadBuf::new(&mut discarded);
            let at_end = match ready!(Pin::new(&mut this.inner).poll_read(context, &mut buffer)) {
                Ok(()) => buffer.filled().is_empty(),
                Err(_) => true,
            };
            if at_end {
                break;
            }
        }
        Poll::Ready(Ok(()))
    }
}
