//! Tests how the connection is closed after a cancelled and after an accepted mail.

use std::io::ErrorKind;

use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
};

use super::{deliver, local, settings};
use crate::{
    integrations::services::email::EmailConfig,
    net::http_client::tests::given_up::{narrow_listener, rest_of},
};

fn mail_to(listener: &TcpListener) -> EmailConfig {
    let port = listener.local_addr().unwrap().port();
    EmailConfig { smarthost: local(port.to_string()), text: "A line.\n".repeat(2000), ..settings() }
}

/// Accepts a connection, and plays the server until the first byte of the mail arrives.
async fn accept_mail(listener: &TcpListener) -> BufReader<TcpStream> {
    let mut stream = BufReader::new(listener.accept().await.unwrap().0);
    for reply in ["220 here\r\n", "250 hello\r\n", "250 sender\r\n", "250 recipient\r\n"] {
        stream.write_all(reply.as_bytes()).await.unwrap();
        stream.read_line(&mut String::new()).await.unwrap();
    }

    stream.write_all(b"354 go on\r\n").await.unwrap();
    stream.read_u8().await.unwrap();
    stream
}

#[tokio::test]
async fn a_mail_that_was_given_up_does_not_arrive_later() {
    let listener = narrow_listener();
    let attempt = tokio::spawn(deliver(mail_to(&listener)));
    let stream = accept_mail(&listener).await;
    attempt.abort();
    attempt.await.unwrap_err();

    let (rest, end) = rest_of(stream).await;
    assert!(!rest.ends_with(b"\r\n.\r\n"));
    assert_eq!(end, Some(ErrorKind::ConnectionReset));
}

#[tokio::test]
async fn the_connection_of_an_accepted_mail_is_not_reset() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let attempt = tokio::spawn(deliver(mail_to(&listener)));
    let mut stream = accept_mail(&listener).await;
    stream.write_all(b"250 queued\r\n221 bye\r\n").await.unwrap();

    let (rest, end) = rest_of(stream).await;
    assert!(rest.ends_with(b"\r\n.\r\nQUIT\r\n"));
    assert_eq!(end, None);
    attempt.await.unwrap().unwrap();
}
