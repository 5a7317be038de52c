//! The commands of successful sessions.

use std::time::Duration;

use base64::{Engine, prelude::BASE64_STANDARD};
use rustls::version::{TLS12, TLS13};

use super::{
    send,
    server::{Script, Server, certificates, say},
    settings,
};
use crate::{
    base::clock::Clock,
    integrations::services::email::EmailConfig,
    net::settings::http::{Tls, TlsVersion},
};

/// Waits for QUIT, and returns the commands that `server` has received, without the mail.
async fn commands(server: &Server) -> Vec<String> {
    server.received_until_quit().await.into_iter().filter(|line| !line.starts_with("mail: ")).collect()
}

fn trusting(ca: &str) -> Tls {
    Tls { ca: ca.to_owned(), ..Tls::default() }
}

#[tokio::test]
async fn a_mail_takes_the_usual_commands_in_order() {
    let server = Server::start(Script::default()).await;
    send(&server, settings()).await.unwrap();

    let expected = ["EHLO mon.example.org", "MAIL FROM:<am@example.org>", "RCPT TO:<ops@example.org>", "DATA", "QUIT"];
    assert_eq!(commands(&server).await, expected);
    assert!(server.mail().contains("\r\nSubject: High api\r\n") || server.mail().starts_with("Subject: High api\r\n"));
    assert!(server.mail().ends_with("--\r\n") && !server.mail().ends_with("\r\n\r\n"));
}

#[tokio::test]
async fn every_recipient_is_named_to_the_server() {
    let server = Server::start(Script::default()).await;
    let to = "\"Ops, Team\" <ops@example.org>, {{ .CommonLabels.job }}@example.org";
    send(&server, EmailConfig { to: to.into(), ..settings() }).await.unwrap();

    let received = commands(&server).await;
    assert_eq!(received[2..4], ["RCPT TO:<ops@example.org>", "RCPT TO:<api@example.org>"]);
}

#[tokio::test]
async fn helo_is_sent_if_ehlo_is_refused() {
    let server = Server::start(Script { acts: vec![("EHLO", say("502 what?"))], ..Script::default() }).await;
    send(&server, settings()).await.unwrap();
    assert_eq!(commands(&server).await[..2], ["EHLO mon.example.org", "HELO mon.example.org"]);
}

#[tokio::test]
async fn an_empty_hello_is_localhost() {
    let server = Server::start(Script::default()).await;
    send(&server, EmailConfig { hello: String::new(), ..settings() }).await.unwrap();
    assert_eq!(commands(&server).await[0], "EHLO localhost");
}

#[tokio::test]
async fn mail_from_uses_the_server_extensions() {
    let server = Server::start(Script { extensions: vec!["8BITMIME", "SMTPUTF8"], ..Script::default() }).await;
    send(&server, EmailConfig { to: "jürgen@bücher.example".into(), ..settings() }).await.unwrap();

    let received = commands(&server).await;
    assert_eq!(received[1], "MAIL FROM:<am@example.org> BODY=8BITMIME SMTPUTF8");
    assert_eq!(received[2], "RCPT TO:<jürgen@bücher.example>");
}

#[tokio::test]
async fn lines_that_begin_with_a_dot_arrive_whole() {
    let server = Server::start(Script::default()).await;
    let text = ".first\n..second\n.\nlast".to_owned();
    send(&server, EmailConfig { text, html: String::new(), ..settings() }).await.unwrap();
    server.received_until_quit().await;
    assert!(server.mail().contains("\r\n.first\r\n..second\r\n.\r\nlast\r\n"));
}

#[tokio::test]
async fn required_starttls_comes_directly_after_the_first_ehlo() {
    let tls = certificates("mail.example.org", &[&TLS12, &TLS13]);
    let script = Script { extensions: vec!["STARTTLS"], tls: Some(tls.server), ..Script::default() };
    let server = Server::start(script).await;

    let tls = Tls { server_name: "mail.example.org".into(), ..trusting(&tls.ca) };
    send(&server, EmailConfig { require_tls: Some(true), tls_config: Some(Box::new(tls)), ..settings() })
        .await
        .unwrap();

    let received = commands(&server).await;
    assert_eq!(received[..3], ["EHLO mon.example.org", "STARTTLS", "EHLO mon.example.org"]);
    assert_eq!(received.len(), 7);
}

#[tokio::test]
async fn starttls_is_not_used_unless_required() {
    let tls = certificates("mail.example.org", &[&TLS13]);
    let script = Script { extensions: vec!["STARTTLS"], tls: Some(tls.server), ..Script::default() };
    let server = Server::start(script).await;
    send(&server, settings()).await.unwrap();
    assert!(!commands(&server).await.contains(&"STARTTLS".to_owned()));
}

#[tokio::test]
async fn plaintext_after_starttls_is_discarded() {
    let tls = certificates("127.0.0.1", &[&TLS13]);
    let script = Script {
        extensions: vec!["STARTTLS"],
        tls: Some(tls.server),
        injected: "250-evil\r\n250 AUTH LOGIN\r\n",
        ..Script::default()
    };
    let server = Server::start(script).await;

    let config = EmailConfig {
        require_tls: Some(true),
        tls_config: Some(Box::new(trusting(&tls.ca))),
        auth_username: "us".into(),
        auth_password: "pw".into(),
        ..settings()
    };

    // Whether the handshake survives depends on how the bytes were cut into packets.
    let _ = send(&server, config).await;
    assert!(!server.received().iter().any(|line| line.starts_with("AUTH")));
}

#[tokio::test]
async fn implicit_tls_encrypts_from_the_first_byte_whatever_else_is_required() {
    for require_tls in [true, false] {
        let tls = certificates("127.0.0.1", &[&TLS12]);
        let server = Server::start(Script { tls: Some(tls.server), implicit: true, ..Script::default() }).await;
        let config = EmailConfig {
            force_implicit_tls: Some(true),
            require_tls: Some(require_tls),
            tls_config: Some(Box::new(trusting(&tls.ca))),
            ..settings()
        };

        send(&server, config).await.unwrap();
        assert_eq!(commands(&server).await.len(), 5);
    }
}

#[tokio::test]
async fn a_certificate_of_an_unknown_authority_or_a_too_old_protocol_is_refused() {
    let tls = certificates("127.0.0.1", &[&TLS12]);
    let other_authority = certificates("127.0.0.1", &[&TLS12]);
    let cases = [
        trusting(&other_authority.ca),
        Tls { min_version: TlsVersion("TLS13".into()), ..trusting(&tls.ca) },
        Tls { server_name: "other.example.org".into(), ..trusting(&tls.ca) },
    ];

    for case in cases {
        let server = Server::start(Script { tls: Some(tls.server.clone()), implicit: true, ..Script::default() }).await;
        let config =
            EmailConfig { force_implicit_tls: Some(true), tls_config: Some(Box::new(case.clone())), ..settings() };
        let error = send(&server, config).await.unwrap_err();
        assert!(error.retry && error.message.starts_with("establish TLS connection to server: "), "{error:?}");
        assert!(server.received().is_empty());

        let blind = Tls { insecure_skip_verify: true, min_version: TlsVersion::default(), ..case };
        send(&server, EmailConfig { force_implicit_tls: Some(true), tls_config: Some(Box::new(blind)), ..settings() })
            .await
            .unwrap();
    }
}

async fn authenticated(extensions: &'static str, config: EmailConfig) -> Vec<String> {
    let server = Server::start(Script { extensions: vec![extensions], ..Script::default() }).await;
    let config = EmailConfig { auth_username: "tim".into(), ..config };
    send(&server, config).await.unwrap();

    let received = commands(&server).await;
    let mail = received.iter().position(|line| line.starts_with("MAIL")).unwrap();
    received[1..mail].to_vec()
}

#[tokio::test]
async fn plain_authentication_takes_one_command() {
    let config = EmailConfig { auth_identity: "id".into(), auth_password: "pä ss".into(), ..settings() };
    let expected = format!("AUTH PLAIN {}", BASE64_STANDARD.encode("id\0tim\0pä ss"));
    assert_eq!(authenticated("AUTH PLAIN LOGIN", config).await, [expected]);
}

#[tokio::test]
async fn login_answers_two_prompts() {
    let config = EmailConfig { auth_password: "pw".into(), ..settings() };
    let expected = ["AUTH LOGIN".to_owned(), BASE64_STANDARD.encode("tim"), BASE64_STANDARD.encode("pw")];
    assert_eq!(authenticated("AUTH LOGIN PLAIN", config).await, expected);
}

#[tokio::test]
async fn cram_md5_answers_the_challenge() {
    let config = EmailConfig { auth_secret: "tanstaaftanstaaf".into(), auth_password: "pw".into(), ..settings() };
    let expected = ["AUTH CRAM-MD5", "dGltIGI5MTNhNjAyYzdlZGE3YTQ5NWI0ZTZlNzMzNGQzODkw"];
    assert_eq!(authenticated("AUTH CRAM-MD5 PLAIN", config).await, expected);
}

#[tokio::test]
async fn a_server_without_auth_gets_no_password() {
    let config = EmailConfig { auth_password: "pw".into(), ..settings() };
    assert!(authenticated("8BITMIME", config).await.is_empty());
}

#[tokio::test]
async fn without_a_username_auth_is_not_sent() {
    let server = Server::start(Script { extensions: vec!["AUTH PLAIN"], ..Script::default() }).await;
    send(&server, EmailConfig { auth_password: "pw".into(), ..settings() }).await.unwrap();
    assert!(!commands(&server).await.iter().any(|line| line.starts_with("AUTH")));
}

#[tokio::test]
async fn a_reply_may_lack_text_or_carriage_return() {
    for reply in ["250\r\n", "250\n", "250 taken\n"] {
        let acts = vec![("EOM", super::server::Act::Say(reply.into()))];
        let server = Server::start(Script { acts, ..Script::default() }).await;
        send(&server, settings()).await.unwrap();
    }
}

#[tokio::test]
async fn smtputf8_is_asked_for_only_by_addresses_that_need_it() {
    let server = Server::start(Script { extensions: vec!["SMTPUTF8"], ..Script::default() }).await;
    send(&server, settings()).await.unwrap();
    assert_eq!(commands(&server).await[1], "MAIL FROM:<am@example.org>");
}

#[tokio::test]
async fn a_positive_reply_may_hold_unusual_bytes() {
    let reply = super::server::Act::Say(b"250 re\xe7u\r\n".to_vec());
    let server = Server::start(Script { acts: vec![("EOM", reply)], ..Script::default() }).await;
    send(&server, settings()).await.unwrap();
}

#[tokio::test]
async fn a_slow_quit_does_not_delay_the_outcome() {
    let server = Server::start(Script { acts: vec![("QUIT", super::server::Act::Hang)], ..Script::default() }).await;
    let clock = Clock::system();

    // The server switches to virtual time at QUIT, so a wait for its reply would show here with its whole 10 s.
    let began = clock.monotonic();
    send(&server, settings()).await.unwrap();
    let took = clock.monotonic() - began;

    assert!(took < Duration::from_secs(5), "{took:?}");
    assert_eq!(server.received_until_quit().await.last().unwrap(), "QUIT");
}
