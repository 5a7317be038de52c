//! The async byte stream of a TLS connection, which wraps OpenSSL's stream for both clients and servers.

use std::{
    future::poll_fn,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use openssl::{error::ErrorStack, ssl::Ssl};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_openssl::SslStream;

use super::{
    error::{self, library_text, refused},
    verify::Verifier,
};

/// A TLS connection over `S`, after the handshake. As in Go, the peer may end it without `close_notify`.
#[derive(Debug)]
pub struct Stream<S> {
    inner: SslStream<S>,
    /// Whether the stream has been shut down. A second shutdown is skipped, because it would wait for the peer's
    /// `close_notify`.
    is_shut_down: bool,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Stream<S> {
    pub(super) async fn handshake(ssl: Ssl, io: S, verifier: Option<Verifier>) -> io::Result<Self> {
        let inner = SslStream::new(ssl, io).map_err(|error| io::Error::other(library_text(&error)))?;
        let mut stream = Stream { inner, is_shut_down: false };
        let done = poll_fn(|context| stream.after_clearing_errors().poll_do_handshake(context)).await;

        let refusal = match verifier {
            Some(verifier) if done.is_ok() => verifier.conclude(stream.inner.ssl()).err(),
            Some(verifier) => verifier.refusal(),
            None => None,
        };
        match refusal {
            Some(refusal) => Err(refused(refusal.to_string())),
            None => done.map(|()| stream).map_err(error::of_handshake),
        }
    }

    /// Whether ALPN chose HTTP/2.
    pub fn is_http2(&self) -> bool {
        self.inner.ssl().selected_alpn_protocol() == Some(b"h2")
    }

    pub fn get_ref(&self) -> &S {
        self.inner.get_ref()
    }

    /// Clears OpenSSL's error queue for this thread, and returns the inner stream. Otherwise OpenSSL would report an
    /// error that another connection left there.
    fn after_clearing_errors(&mut self) -> Pin<&mut SslStream<S>> {
        drop(ErrorStack::get());
        Pin::new(&mut self.inner)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Stream<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.get_mut().after_clearing_errors().poll_read(context, buffer).map_err(error::of_stream)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Stream<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().after_clearing_errors().poll_write(context, bytes).map_err(error::of_stream)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().inner).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.is_shut_down {
            return Poll::Ready(Ok(()));
        }

        let done = ready!(this.after_clearing_errors().poll_shutdown(context));
        this.is_shut_down = true;
        Poll::Ready(done.map_err(error::of_stream))
    }
}
