//! Mail is still delivered despite failing templates, rejected recipients and size limits.

use base64::{Engine, prelude::BASE64_STANDARD};

use super::{
    deliver, email, local, notification, send,
    server::{Script, Server, say},
    settings,
};
use crate::{
    alert::Labels,
    integrations::{Notifier as _, services::email::EmailConfig},
    net::{
        http_client::tests::support::{Answer, Server as TokenServer},
        settings::{http::OAuth2, values::UrlText},
    },
};

#[tokio::test]
async fn a_part_or_header_whose_template_fails_gets_a_substitute_text() {
    let headers =
        [("X-Team", "{{ nope }}"), ("Subject", "{{ nope }}")].map(|(name, text)| (name.to_owned(), text.to_owned()));
    let config = EmailConfig {
        headers: headers.into(),
        text: "{{ nope }}".into(),
        html: "{{ (index .Alerts 1).Labels.job }}".into(),
        ..settings()
    };

    let server = Server::start(Script::default()).await;
    send(&server, config).await.unwrap();

    let mail = server.mail();
    assert!(mail.contains("Subject: [FIRING:1] High (the template of \"Subject\" header fails)\r\n"), "{mail}");
    let unfolded = mail.replace("=\r\n", "");
    assert!(
        unfolded.contains("FIRING High job=3Dapi\r\n") && unfolded.contains("The template of text fails: "),
        "{mail}"
    );
    assert!(unfolded.contains("FIRING High job=3Dapi<br>\r\n"), "{mail}");
}

#[tokio::test]
async fn of_addresses_only_names_are_encoded_and_a_subject_is_one_line() {
    let config = EmailConfig {
        from: "Überwachung Nord <am@example.org>".into(),
        to: "\"Süd, Team\" <a@example.org>, b@example.org, Plain Name <c@example.org>\n".into(),
        headers: [("Subject".to_owned(), "\n  Störung\n  im Norden\n".to_owned())].into(),
        ..settings()
    };

    let server = Server::start(Script::default()).await;
    send(&server, config).await.unwrap();

    let mail = server.mail();
    for line in [
        "From: =?utf-8?q?=C3=9Cberwachung_Nord?= <am@example.org>\r\n",
        "To: =?utf-8?q?S=C3=BCd,_Team?= <a@example.org>, b@example.org, Plain Name <c@example.org>\r\n",
        "Subject: =?utf-8?q?St=C3=B6rung_im_Norden?=\r\n",
    ] {
        assert!(mail.contains(line), "{line} {mail}");
    }
}

#[tokio::test]
async fn a_rejected_recipient_does_not_block_the_others() {
    let gone = || ("RCPT TO:<gone@", say("550 no such user"));
    let config = || EmailConfig { to: "gone@example.org, ops@example.org".into(), ..settings() };

    let server = Server::start(Script { acts: vec![gone()], ..Script::default() }).await;
    send(&server, config()).await.unwrap();
    assert!(server.mail().contains("Subject: High api"));

    let all = vec![("RCPT", say("550 no such user"))];
    let server = Server::start(Script { acts: all, ..Script::default() }).await;
    assert_eq!(send(&server, config()).await.unwrap_err().message, "send RCPT command: 550 no such user");
}

#[tokio::test]
async fn a_mail_that_is_too_large_for_the_server_names_fewer_alerts() {
    let mut many = notification("api");
    let first = many.alerts[0].clone();
    many.alerts = (0..200)
        .map(|n| {
            let mut alert = first.clone();
            alert.labels = Labels::from_pairs([("alertname", "High".to_owned()), ("job", format!("job-{n:03}"))]);
            alert
        })
        .collect();

    let server = Server::start(Script { extensions: vec!["SIZE 4000"], ..Script::default() }).await;
    let config = EmailConfig {
        smarthost: local(server.port.to_string()),
        headers: [("Subject".to_owned(), "{{ .Alerts | len }} alerts".to_owned())].into(),
        html: "<body>{{ range .Alerts }}<p>{{ .Labels.job }} is slow</p>{{ end }}</body>".into(),
        ..settings()
    };

    email(config).notify(&many).await.unwrap();
    let mail = server.mail().replace("=\r\n", "");
    assert!(server.mail().len() <= 4100 && mail.contains("Subject: 200 alerts"), "{mail}");
    assert!(
        mail.contains("job-000 is slow") && mail.contains(" more: <a href=3D\"http://am.example.org/#/alerts"),
        "{mail}"
    );
}

#[tokio::test]
async fn with_oauth2_a_token_takes_the_place_of_the_password() {
    let tokens = TokenServer::start(|_| Answer::ok().body(r#"{"access_token":"T0","expires_in":3600}"#)).await;
    let oauth2 = OAuth2 {
        client_id: "id".into(),
        client_secret: "s".into(),
        token_url: UrlText(tokens.url("/token")),
        scopes: vec!["https://outlook.office365.com/.default".into()],
        ..OAuth2::default()
    };
    let config = |port: u16| EmailConfig {
        auth_username: "am@example.org".into(),
        auth_oauth2: Some(Box::new(oauth2.clone())),
        smarthost: local(port.to_string()),
        ..settings()
    };

    let server = Server::start(Script { extensions: vec!["AUTH LOGIN XOAUTH2"], ..Script::default() }).await;
    deliver(config(server.port)).await.unwrap();
    let expected = BASE64_STANDARD.encode("user=am@example.org\x01auth=Bearer T0\x01\x01");
    assert!(server.received().contains(&format!("AUTH XOAUTH2 {expected}")), "{:?}", server.received());

    let refusing = Script {
        extensions: vec!["AUTH XOAUTH2"],
        acts: vec![("AUTH", say("535 5.7.3 Authentication unsuccessful"))],
        ..Script::default()
    };
    let server = Server::start(refusing).await;
    let error = deliver(config(server.port)).await.unwrap_err();
    assert_eq!(error.message, "XOAUTH2 auth: 535 5.7.3 Authentication unsuccessful");
    assert!(error.retry, "a new token may do");

    let server = Server::start(Script { extensions: vec!["AUTH LOGIN PLAIN"], ..Script::default() }).await;
    let error = deliver(config(server.port)).await.unwrap_err();
    assert!(error.message.ends_with("auth_oauth2 needs XOAUTH2, the server has: LOGIN PLAIN"), "{error}");
}

#[tokio::test]
async fn a_552_is_reported_as_it_came_and_shortens_the_mail_only_if_it_may_be_about_size() {
    let mut many = notification("api");
    many.alerts = vec![many.alerts[0].clone(); 200];

    for (reply, is_shortened) in
        [("552 5.2.2 Mailbox full", false), ("552 5.3.4 too big", true), ("554 5.3.4 too big", true), ("552 no", true)]
    {
        let server = Server::start(Script { acts: vec![("EOM", say(reply))], ..Script::default() }).await;
        let html = "{{ range .Alerts }}<p>{{ .Labels.job }} is slow</p>{{ end }}".into();
        let config = EmailConfig { smarthost: local(server.port.to_string()), html, ..settings() };

        assert_eq!(email(config).notify(&many).await.unwrap_err().message, format!("delivery failure: {reply}"));
        assert_eq!(server.received().iter().filter(|line| *line == "DATA").count() > 1, is_shortened, "{reply}");
    }
}

#[tokio::test]
async fn a_mail_in_the_plain_form_has_no_html() {
    let server = Server::start(Script::default()).await;
    let plain = crate::integrations::Notification { form: crate::integrations::Form::Plain, ..notification("api") };
    email(EmailConfig { smarthost: local(server.port.to_string()), ..settings() }).notify(&plain).await.unwrap();
    assert!(server.mail().contains("FIRING High job=3Dapi") && !server.mail().contains("html"), "{}", server.mail());
}

#[test]
fn the_global_token_goes_only_to_the_global_server_and_yields_to_a_password() {
    let login = |global: &str, own: &str| {
        let text = format!(
            "global: {{smtp_from: a@b, smtp_auth_username: global, {global}
               smtp_auth_oauth2: {{client_id: c, client_secret: s, token_url: 'http://t/'}}}}\n\
             route: {{receiver: r}}\nreceivers: [{{name: r, email_configs: [{{to: a@b, {own}}}]}}]"
        );
        let config = crate::config::parse(&text, "/".as_ref(), &Default::default()).unwrap().config;
        let settings: &dyn std::any::Any = &*config.receivers[0].integrations[0].settings;
        let email = settings.downcast_ref::<EmailConfig>().unwrap();
        format!("{} {}", email.auth_username, email.auth_oauth2.is_some())
    };

    let global = "smtp_smarthost: 'mx:587',";
    assert_eq!(login(global, ""), "global true");
    assert_eq!(login(global, "smarthost: 'MX:587', auth_username: own"), "own true");
    assert_eq!(login(global, "auth_password: pw"), "global false");
    assert_eq!(login(global, "smarthost: 'other:587'"), " false");
    assert_eq!(login(global, "smarthost: 'mx:25', auth_username: own"), "own false");
    assert_eq!(login("", "smarthost: 'mx:587'"), "global true");
}
