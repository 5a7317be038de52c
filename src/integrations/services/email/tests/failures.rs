//! Tests how each kind of failure is classified: whether it is retried, and whether the mail may have been delivered.

use super::{
    deliver, email, local, notification, send,
    server::{Act, Script, Server, say},
    settings,
};
use crate::{
    integrations::{FailureReason, Notifier as _, NotifyError, Progress, services::email::EmailConfig},
    net::{
        http_client::tests::silent::{Blackhole, silent_server},
        settings::http::Tls,
    },
};

async fn failure(script: Script, config: EmailConfig) -> NotifyError {
    let server = Server::start(script).await;
    let error = send(&server, config).await.unwrap_err();
    assert_eq!((error.reason, error.retry_after), (FailureReason::Other, None));
    error
}

fn acting(stage: &'static str, act: Act) -> Script {
    Script { acts: vec![(stage, act)], ..Script::default() }
}

#[tokio::test]
async fn every_error_reply_is_a_refusal_and_is_retried() {
    let cases = [
        ("CONNECT", "554 go away", "create SMTP client: 554 go away"),
        ("MAIL", "550 5.1.0 no", "send MAIL command: 550 5.1.0 no"),
        ("RCPT", "450 later", "send RCPT command: 450 later"),
        ("DATA", "451 not now", "send DATA command: 451 not now"),
        ("DATA", "250 what?", "send DATA command: 250 what?"),
        ("EOM", "452 full", "delivery failure: 452 full"),
        ("EOM", "554-two\r\n554 lines", "delivery failure: 554 two lines"),
    ];

    for (stage, reply, message) in cases {
        let error = failure(acting(stage, say(reply)), settings()).await;
        assert_eq!((error.message.as_str(), error.retry), (message, true));
        assert_eq!(error.progress, Progress::Refused, "{message}");
    }

    let both = Script { acts: vec![("EHLO", say("502 no")), ("HELO", say("502 no"))], ..Script::default() };
    assert_eq!(failure(both, settings()).await.message, "send EHLO command: 502 no");
}

#[tokio::test]
async fn quit_is_sent_after_a_refusal() {
    let server = Server::start(acting("MAIL", say("550 no"))).await;
    send(&server, settings()).await.unwrap_err();
    assert_eq!(server.received_until_quit().await, ["EHLO mon.example.org", "MAIL FROM:<am@example.org>", "QUIT"]);
}

#[tokio::test]
async fn a_connection_that_breaks_is_ambiguous_only_after_the_message() {
    for stage in ["CONNECT", "EHLO", "MAIL", "RCPT", "DATA", "EOM"] {
        let error = failure(acting(stage, Act::Close), settings()).await;
        let expected = if stage == "EOM" { Progress::Ambiguous } else { Progress::NotSent };
        assert_eq!((error.progress, error.retry), (expected, true), "{stage}");

        let hint = " (if it expects TLS from the first byte, set force_implicit_tls)";
        let end = format!("the server closed the connection{}", if stage == "CONNECT" { hint } else { "" });
        assert!(error.message.ends_with(&end), "{error:?}");
    }
}

#[tokio::test]
async fn body_sent_is_set_when_only_the_last_reply_is_missing() {
    for (stage, is_body_sent) in [("RCPT", false), ("DATA", false), ("EOM", true)] {
        let server = Server::start(acting(stage, Act::Close)).await;
        let notification = notification("api");
        email(EmailConfig { smarthost: local(server.port.to_string()), ..settings() })
            .notify(&notification)
            .await
            .unwrap_err();
        assert_eq!(notification.body_sent.is_set(), is_body_sent, "{stage}");
    }
}

#[tokio::test]
async fn a_server_that_is_silent_at_first_is_given_up_after_five_minutes() {
    let error = failure(acting("CONNECT", Act::Hang), settings()).await;
    assert_eq!(error.message, "create SMTP client: no answer within 300 s");
    assert_eq!((error.progress, error.retry), (Progress::NotSent, true));
}

#[tokio::test]
async fn a_server_that_is_silent_about_a_recipient_is_given_up_after_five_minutes() {
    let error = failure(acting("RCPT", Act::Hang), settings()).await;
    assert_eq!(error.message, "send RCPT command: no answer within 300 s");
    assert_eq!(error.progress, Progress::NotSent);
}

#[tokio::test]
async fn a_server_that_is_silent_about_the_message_gets_ten_minutes() {
    let error = failure(acting("EOM", Act::Hang), settings()).await;
    assert_eq!(error.message, "delivery failure: no answer within 600 s");
    assert_eq!((error.progress, error.retry), (Progress::Ambiguous, true));
}

#[tokio::test]
async fn a_server_that_does_not_speak_smtp_is_an_error() {
    for words in ["HTTP/1.1 400 Bad Request", "220", "abc", "220 a\r\n\r\n"] {
        let script = Script { acts: vec![("CONNECT", say(words)), ("EHLO", Act::Close)], ..Script::default() };
        let error = failure(script, settings()).await;
        assert_eq!((error.progress, error.retry), (Progress::NotSent, true), "{words}");
    }

    let error = failure(acting("EHLO", Act::Say(vec![b'2'; 100_000])), settings()).await;
    assert!(error.message.contains("a line without an end"), "{error:?}");
}

#[tokio::test]
async fn a_failed_connect_is_reported_as_not_sent() {
    let server = Server::start(Script::default()).await;
    let config = EmailConfig { smarthost: local("1".into()), ..settings() };
    let error = send(&server, config).await.unwrap_err();
    assert_eq!(error.message, "establish connection to server: dial tcp 127.0.0.1:1: connect: connection refused");
    assert_eq!((error.progress, error.retry), (Progress::NotSent, true));

    let error = send(&server, EmailConfig { smarthost: local("mail".into()), ..settings() }).await.unwrap_err();
    assert_eq!(error.message, "establish connection to server: unknown port \"mail\"");
}

#[tokio::test]
async fn a_server_that_cannot_be_reached_is_given_up_after_five_seconds() {
    let server = Blackhole::new().await;
    tokio::time::pause();

    let to = server.address;
    let error = deliver(EmailConfig { smarthost: local(to.port().to_string()), ..settings() }).await.unwrap_err();
    let text = format!("establish connection to server: not connected to {to} within 5 s: no answer from 127.0.0.1");
    assert_eq!((error.message, error.progress, error.retry), (text, Progress::NotSent, true));
}

#[tokio::test]
async fn a_server_that_is_silent_in_implicit_tls_is_given_up_after_five_seconds() {
    let to = silent_server().await;
    let config = EmailConfig { smarthost: local(to.port().to_string()), force_implicit_tls: Some(true), ..settings() };
    let error = deliver(config).await.unwrap_err();

    let text = format!("not connected to {to} within 5 s: no answer to the TLS handshake");
    assert_eq!(error.message, format!("establish TLS connection to server: {text}"));
    assert_eq!((error.progress, error.retry), (Progress::NotSent, true));
}

#[tokio::test]
async fn a_server_without_starttls_is_refused_where_tls_is_required() {
    let error = failure(Script::default(), EmailConfig { require_tls: Some(true), ..settings() }).await;
    assert!(
        error.message.starts_with("send STARTTLS command: 'require_tls' is true (default) but \"127.0.0.1:"),
        "{error:?}"
    );
    assert!(error.message.ends_with("does not advertise the STARTTLS extension"), "{error:?}");
    assert_eq!((error.progress, error.retry), (Progress::NotSent, true));
}

#[tokio::test]
async fn a_refused_starttls_or_failed_handshake_is_retried() {
    let config = EmailConfig { require_tls: Some(true), ..settings() };
    let script = |act| Script { extensions: vec!["STARTTLS"], ..acting("STARTTLS", act) };

    let error = failure(script(say("454 not now")), config.clone()).await;
    assert_eq!((error.message.as_str(), error.retry), ("send STARTTLS command: 454 not now", true));
    assert_eq!(error.progress, Progress::Refused);

    // Accepts STARTTLS but does no handshake.
    let error = failure(script(say("220 go ahead\r\n550 go away")), config).await;
    assert!(error.message.starts_with("send STARTTLS command: "), "{error:?}");
    assert_eq!((error.progress, error.retry), (Progress::NotSent, true));
}

#[tokio::test]
async fn a_tls_config_that_cannot_be_used_is_permanent() {
    let tls = Tls { ca_file: "/no/such/ca".into(), ..Tls::default() };
    for implicit in [true, false] {
        let config = EmailConfig {
            require_tls: Some(true),
            force_implicit_tls: Some(implicit),
            tls_config: Some(Box::new(tls.clone())),
            ..settings()
        };

        let error = failure(Script { extensions: vec!["STARTTLS"], ..Script::default() }, config).await;
        assert!(error.message.starts_with("parse TLS configuration: "), "{error:?}");
        assert_eq!((error.progress, error.retry), (Progress::NotSent, false));
    }
}

#[tokio::test]
async fn a_refused_password_is_reported_as_login_refused_and_is_not_printed() {
    for mechanism in ["AUTH PLAIN", "AUTH LOGIN", "AUTH CRAM-MD5"] {
        let script = Script {
            extensions: vec![mechanism],
            acts: vec![("AUTH", say("535 bad credentials"))],
            ..Script::default()
        };
        let config = EmailConfig {
            auth_username: "us".into(),
            auth_password: "hunter2".into(),
            auth_secret: "hunter2".into(),
            ..settings()
        };

        let error = failure(script, config).await;
        assert_eq!(error.message, format!("{} auth: 535 bad credentials", &mechanism[5..]));
        assert_eq!((error.progress, error.retry), (Progress::LoginRefused, false));
    }
}

#[tokio::test]
async fn a_server_that_repeats_the_command_does_not_put_the_password_into_the_log() {
    let config = EmailConfig { auth_username: "us".into(), auth_password: "hunter2".into(), ..settings() };
    // `AHVzAGh1bnRlcjI=` is the base64 of `\0us\0hunter2`.
    for (reply, expected) in [
        (r#"500 what? "AUTH PLAIN AHVzAGh1bnRlcjI=""#, r#"500 what? "AUTH PLAIN <secret>""#),
        ("571 AUTH PLAIN AHVzAGh1bn", "571 AUTH PLAIN <secret>"),
        ("535 no user us/hunter2.", "535 no user us/<secret>."),
    ] {
        let script = Script { extensions: vec!["AUTH PLAIN"], acts: vec![("AUTH", say(reply))], ..Script::default() };
        assert_eq!(failure(script, config.clone()).await.message, format!("PLAIN auth: {expected}"));
    }
}

#[tokio::test]
async fn without_a_usable_mechanism_the_error_gives_the_reason() {
    let script = Script { extensions: vec!["AUTH CRAM-MD5 XOAUTH2"], ..Script::default() };
    let error = failure(script, EmailConfig { auth_username: "us".into(), ..settings() }).await;
    assert_eq!(error.message, "find auth mechanism: missing secret for CRAM-MD5 auth mechanism");
    assert_eq!((error.progress, error.retry), (Progress::NotSent, true));
}

#[tokio::test]
async fn an_unexpected_prompt_ends_the_exchange_without_the_password() {
    let script =
        Script { extensions: vec!["AUTH LOGIN"], acts: vec![("PROMPT", say("334 U2VjcmV0Pw=="))], ..Script::default() };
    let server = Server::start(script).await;
    let config = EmailConfig { auth_username: "us".into(), auth_password: "pw".into(), ..settings() };

    let error = send(&server, config).await.unwrap_err();
    assert_eq!(error.message, "LOGIN auth: unexpected server challenge");
    assert_eq!(server.received_until_quit().await[1..], ["AUTH LOGIN", "*", "QUIT"]);
}

#[tokio::test]
async fn bad_templates_and_addresses_fail_permanently_and_no_mail_is_begun() {
    let config = settings();
    let cases = [
        (EmailConfig { from: "{{ nope }}".into(), ..config.clone() }, "execute 'from' template: "),
        (EmailConfig { to: "{{ nope }}".into(), ..config.clone() }, "execute 'to' template: "),
        (
            EmailConfig { from: "a@x.org, b@x.org".into(), ..config.clone() },
            "must be exactly one 'from' address (got: 2)",
        ),
        (EmailConfig { from: "nobody".into(), ..config.clone() }, "parse 'from' addresses: mail: missing '@'"),
        (
            EmailConfig { to: r#"a@x.org, {{ "ops.x.org" }}"#.into(), ..config.clone() },
            r#"parse 'to' addresses: mail: missing '@' or angle-addr, in "a@x.org, ops.x.org""#,
        ),
        (EmailConfig { to: "{{ .CommonLabels.team }}".into(), ..config }, "parse 'to' addresses: mail: no address"),
    ];

    for (config, message) in cases {
        let server = Server::start(Script::default()).await;
        let error = send(&server, config).await.unwrap_err();
        assert!(error.message.starts_with(message), "{error:?}");
        assert_eq!((error.progress, error.retry), (Progress::NotSent, false));
        assert_eq!(server.received_until_quit().await, ["EHLO mon.example.org", "QUIT"]);
    }
}

#[tokio::test]
async fn no_mail_is_composed_for_a_server_that_does_not_greet() {
    let script = Script { acts: vec![("CONNECT", Act::Close)], ..Script::default() };
    let error = failure(script, EmailConfig { to: "{{ nope }}".into(), ..settings() }).await;
    assert!(error.retry && error.message.starts_with("create SMTP client: "), "{error:?}");
}

#[tokio::test]
async fn a_hello_that_would_be_two_lines_is_permanent() {
    let error = failure(Script::default(), EmailConfig { hello: "a\r\nDATA".into(), ..settings() }).await;
    assert!(!error.retry && error.message.starts_with("send EHLO command: "), "{error:?}");
}
