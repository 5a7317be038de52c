//! The byte stream under an SMTP connection. It keeps lettre from running the SMTP dialogue itself.
//!
//! As soon as it is created, lettre's connection reads the greeting and sends EHLO. It keeps only the extensions that
//! it knows (without CRAM-MD5 or the order of the AUTH mechanisms), and cannot send HELO. So a [`Wire`] first plays a
//! short prologue: it gives lettre a fake greeting and EHLO reply, and discards what lettre writes meanwhile. After
//! that, lettre reads the real server's replies, and sends only the commands that are passed to `command()`.
//!
//! TLS is handled here too. lettre's parameters support neither a maximum version nor the certificates and rules of the
//! `tls_config` that all integrations share. Its STARTTLS also keeps what it has read before the handshake, so a man in
//! the middle could inject replies into the encrypted session. Here a new lettre connection, with empty buffers, is
//! created after the handshake.
//!
//! Replies go through [`Replies`], which normalises their form and bounds their size.

use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};

use lettre::transport::smtp::{
    Error,
    client::{AsyncSmtpConnection, AsyncTokioStream},
    extension::ClientId,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};

use super::replies::Replies;
use crate::{
    integrations::BodySent,
    net::{
        http_client::set_reset_on_close,
        tls::{self, ServerName},
    },
};

/// The fake greeting and EHLO reply that lettre gets in place of the server's. Each read returns one entry.
const PROLOGUE: &[&str] = &["220 here\r\n", "250 here\r\n"];

/// The size of the buffer for one read from the server.
const READ_BYTES: usize = 2 * 1024;

/// A plain or TLS connection to the server. Clones share the socket, and one clone is in the [`Wire`] that lettre owns.
#[derive(Clone, Debug)]
pub(super) struct Transport {
    socket: Arc<Mutex<Socket>>,
    /// Whether the mail's content is being sent, so that the server's next reply says whether it accepts the mail.
    is_last: Arc<AtomicBool>,
    body_sent: BodySent,
}

#[derive(Debug)]
enum Socket {
    Clear(TcpStream),
    Encrypted(Box<tls::Stream<TcpStream>>),
    /// No socket is available: a TLS handshake is in progress, or has failed.
    Gone,
}

impl Transport {
    pub(super) fn new(stream: TcpStream, body_sent: &BodySent) -> Self {
        let socket = Arc::new(Mutex::new(Socket::Clear(stream)));
        Transport { socket, is_last: Arc::default(), body_sent: body_sent.clone() }
    }

    /// Notes that the mail's content is about to be written. The next read from the server then implies that all of it
    /// was written, and sets the [`BodySent`] flag.
    pub(super) fn sends_message(&self) {
        self.is_last.store(true, Ordering::Relaxed);
    }

    /// Sets whether closing the socket resets the connection, which discards unsent data. See [`set_reset_on_close`].
    pub(super) fn set_reset_on_close(&self, resets: bool) {
        match &*self.socket() {
            Socket::Clear(stream) => set_reset_on_close(stream, resets),
            Socket::Encrypted(stream) => set_reset_on_close(stream.get_ref(), resets),
            Socket::Gone => {}
        }
    }

    fn socket(&self) -> MutexGuard<'_, Socket> {
        self.socket.lock()
    }

    /// Upgrades the connection to TLS.
    pub(super) async fn encrypt(&self, client: &tls::Client, name: &ServerName) -> io::Result<()> {
        let socket = std::mem::replace(&mut *self.socket(), Socket::Gone);
        let Socket::Clear(stream) = socket else { return Err(io::ErrorKind::NotConnected.into()) };

        let stream = client.connect(name, stream).await?;
        *self.socket() = Socket::Encrypted(Box::new(stream));
        Ok(())
    }

    pub(super) fn is_encrypted(&self) -> bool {
        matches!(*self.socket(), Socket::Encrypted(_))
    }

    /// Creates a lettre connection over this transport, without sending anything to the server or reading from it.
    pub(super) async fn connection(&self) -> Result<AsyncSmtpConnection, Error> {
        let wire = Wire { transport: self.clone(), prologue: PROLOGUE, replies: Replies::default() };
        AsyncSmtpConnection::connect_with_transport(Box::new(wire), &ClientId::Domain(String::new())).await
    }
}

/// The stream that lettre reads and writes: a [`Transport`], preceded by the fake replies of [`PROLOGUE`].
#[derive(Debug)]
struct Wire {
    transport: Transport,
    /// The entries of [`PROLOGUE`] that lettre has not read yet.
    prologue: &'static [&'static str],
    replies: Replies,
}

impl AsyncRead for Wire {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if let Some((words, rest)) = self.prologue.split_first() {
            buffer.put_slice(words.as_bytes());
            self.prologue = rest;
            return Poll::Ready(Ok(()));
        }

        if self.transport.is_last.load(Ordering::Relaxed) {
            self.transport.body_sent.set();
        }

        while self.replies.is_empty() {
            let mut space = [0; READ_BYTES];
            let mut received = ReadBuf::new(&mut space);
            ready!(match &mut *self.transport.socket() {
                Socket::Clear(stream) => Pin::new(stream).poll_read(cx, &mut received),
                Socket::Encrypted(stream) => Pin::new(stream.as_mut()).poll_read(cx, &mut received),
                Socket::Gone => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
            })?;

            if received.filled().is_empty() {
                let closed = io::Error::new(io::ErrorKind::UnexpectedEof, "the server closed the connection");
                return Poll::Ready(Err(closed));
            }
            self.replies.push_received(received.filled())?;
        }

        let remaining = buffer.remaining();
        for byte in self.replies.drain(remaining) {
            buffer.put_slice(&[byte]);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Wire {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if !self.prologue.is_empty() {
            return Poll::Ready(Ok(bytes.len()));
        }

        match &mut *self.transport.socket() {
            Socket::Clear(stream) => Pin::new(stream).poll_write(cx, bytes),
            Socket::Encrypted(stream) => Pin::new(stream.as_mut()).poll_write(cx, bytes),
            Socket::Gone => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self.transport.socket() {
            Socket::Clear(stream) => Pin::new(stream).poll_flush(cx),
            Socket::Encrypted(stream) => Pin::new(stream.as_mut()).poll_flush(cx),
            Socket::Gone => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self.transport.socket() {
            Socket::Clear(stream) => Pin::new(stream).poll_shutdown(cx),
            Socket::Encrypted(stream) => Pin::new(stream.as_mut()).poll_shutdown(cx),
            Socket::Gone => Poll::Ready(Ok(())),
        }
    }
}

impl AsyncTokioStream for Wire {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        match &*self.transport.socket() {
            Socket::Clear(stream) => stream.peer_addr(),
            Socket::Encrypted(stream) => stream.get_ref().peer_addr(),
            Socket::Gone => Err(io::ErrorKind::NotConnected.into()),
        }
    }
}
