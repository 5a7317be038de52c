//! Repairs response heads that Go accepts and hyper rejects.
//!
//! Some gateways send `Content-Length:` without a value. Go ignores the header. hyper fails, so the notification would
//! be retried although it was delivered. The header is renamed before hyper sees it.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

const START: &[u8] = b"HTTP/1.";
const LENGTH: &[u8] = b"content-length";
/// The name to which an empty `Content-Length` header is renamed, so that hyper ignores it. Both names have the same
/// length, so the bytes can be overwritten in place.
const UNKNOWN: &[u8] = b"x-empty-length";

/// Wraps a connection, and renames an empty `Content-Length` header in each response, because hyper would reject it.
/// Requests are not pipelined, so a response always begins at the start of a read.
pub(super) struct LenientHeads<T>(pub T);

impl<T: AsyncRead + Unpin> AsyncRead for LenientHeads<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.0).poll_read(context, buffer))?;

        if let Some(read) = buffer.filled_mut().get_mut(before..)
            && read.starts_with(START)
        {
            rename_empty_lengths(read);
        }
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for LenientHeads<T> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

fn rename_empty_lengths(head: &mut [u8]) {
    for line in head.split_mut(|&byte| byte == b'\n') {
        if line.trim_ascii().is_empty() {
            return;
        }

        if let Some((name, rest)) = line.split_at_mut_checked(LENGTH.len())
            && name.eq_ignore_ascii_case(LENGTH)
            && rest.trim_ascii() == b":"
        {
            name.copy_from_slice(UNKNOWN);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn renamed(head: &str) -> String {
        let mut bytes = head.as_bytes().to_vec();
        rename_empty_lengths(&mut bytes);
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn only_a_length_without_a_number_is_renamed_and_only_in_the_head() {
        assert_eq!(
            renamed("HTTP/1.1 200 OK\r\nServer: x\r\nContent-length: \r\n\r\nContent-Length:\r\n"),
            "HTTP/1.1 200 OK\r\nServer: x\r\nx-empty-length: \r\n\r\nContent-Length:\r\n",
        );
        for whole in
            ["HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Lengths:\r\n\r\n", "HTTP/1."]
        {
            assert_eq!(renamed(whole), whole);
        }
    }
}
