//! Tests of redirects.

use http::HeaderValue;

use super::support::{Answer, Authority, REDIRECTS_END, Server, client, plain, post, secret, server_config};
use crate::net::{
    http_client::{ErrorKind, Request},
    settings::{BasicAuth, HeaderValueSource, HttpConfig, SecretSource},
};

async fn redirecting(status: u16) -> Server {
    Server::start(move |seen| match seen.uri.as_str() {
        "/hook" => Answer::status(status).header("location", "/moved?x=1"),
        _ => Answer::ok(),
    })
    .await
}

#[tokio::test]
async fn found_and_see_other_become_a_get_without_a_body() {
    for status in [302, 303] {
        let server = redirecting(status).await;
        assert_eq!(client(&plain()).send(post(server.url("/hook"))).await.unwrap().status, 200);
        let last = server.last();
        assert_eq!((last.method.as_str(), last.uri.as_str(), last.body.as_str()), ("GET", "/moved?x=1", ""));
        assert_eq!(last.header("content-type"), None);
        assert_eq!(last.header("user-agent"), Some("Alertmanager/1.2.3"));
    }
}

#[tokio::test]
async fn temporary_and_permanent_redirects_repeat_the_request() {
    for status in [301, 307, 308] {
        let server = redirecting(status).await;
        client(&plain()).send(post(server.url("/hook"))).await.unwrap();
        let last = server.last();
        assert_eq!((last.method.as_str(), last.body.as_str()), ("POST", "{\"a\":1}"));
        assert_eq!(last.header("content-type"), Some("application/json"));
    }
}

#[tokio::test]
async fn a_message_that_a_redirect_loses_is_not_taken_for_delivered() {
    let target = Server::start(|_| Answer::ok()).await;
    let there = target.url("/new");
    let front = Server::start(move |seen| match seen.uri.as_str() {
        "/login" => Answer::ok().body("<form><input type=\"password\"></form>"),
        "/hook" => Answer::status(302).header("location", "/login"),
        "/new" => Answer::status(302).header("location", there.clone()),
        _ => Answer::status(303).header("location", there.clone()),
    })
    .await;
    let client = client(&plain());

    assert_eq!(client.send(post(front.url("/hook"))).await.unwrap().lost_at.as_deref(), Some("127.0.0.1"));
    assert_eq!(client.send(post(front.url("/other"))).await.unwrap().lost_at.as_deref(), Some("127.0.0.1"));

    // This redirect changes only the server and keeps the path, so the body is sent again.
    assert_eq!(client.send(post(front.url("/new"))).await.unwrap().lost_at, None);
    assert_eq!((target.last().method.as_str(), target.last().body.as_str()), ("POST", "{\"a\":1}"));
}

#[tokio::test]
async fn a_message_is_lost_rather_than_moved_from_https_to_another_host_over_http() {
    let authority = Authority::new();
    let stranger = Server::start(|seen| match seen.uri.strip_prefix("/?back=") {
        Some(host) => Answer::status(302).header("location", format!("https://{host}/done")),
        None => Answer::ok(),
    })
    .await;
    let there = stranger.url("/").replace("127.0.0.1", "localhost");
    let front = Server::with_tls(Some(server_config(&authority.identity("127.0.0.1"), None)), move |seen| {
        match seen.uri.rsplit_once('/').unwrap().1 {
            "away" => Answer::status(301).header("location", there.clone()),
            "done" => Answer::ok(),
            own => Answer::status(301).header("location", format!("{there}?back={own}")),
        }
    })
    .await;
    let client = client(&HttpConfig { tls: authority.tls(), ..plain() });

    let own = front.https_url("").replace("https://", "");
    for (path, end) in [("away", "localhost"), (&own, "127.0.0.1")] {
        let response = client.send(post(front.https_url(&format!("/{path}")))).await.unwrap();
        assert_eq!((response.lost_at.as_deref(), stranger.last().body.as_str()), (Some(end), ""));
    }
}

#[tokio::test]
async fn a_script_that_leads_back_to_itself_gets_the_message_once() {
    for (status, location) in [(301, "/hook?a=1"), (302, "/hook?a=1"), (302, "#done"), (302, "?a=1"), (301, "/back")] {
        let server = Server::start(move |seen| match (seen.method.as_str(), seen.uri.as_str()) {
            (_, "/back") => Answer::status(301).header("location", "/hook?a=1"),
            ("POST", _) => Answer::status(status).header("location", location),
            _ => Answer::ok(),
        })
        .await;
        let response = client(&plain()).send(post(server.url("/hook?a=1"))).await.unwrap();

        let copies = server.seen().iter().filter(|seen| seen.uri != "/back" && !seen.body.is_empty()).count();
        assert_eq!((response.status, response.lost_at, copies), (200, None, 1), "{status} {location}");
    }
}

#[tokio::test]
async fn an_empty_post_has_a_length_and_the_get_after_it_has_none() {
    let server = redirecting(303).await;
    client(&plain()).send(Request::post_json(server.url("/hook"), "")).await.unwrap();
    assert_eq!(server.seen()[0].header("content-length"), Some("0"));
    assert_eq!(server.last().header("content-length"), None);
}

#[tokio::test]
async fn without_follow_redirects_the_redirect_is_the_answer() {
    let server = redirecting(302).await;
    let mut config = plain();
    config.follow_redirects = false;
    assert_eq!(client(&config).send(post(server.url("/hook"))).await.unwrap().status, 302);
}

#[tokio::test]
async fn a_redirect_without_a_location_is_the_answer() {
    let server = Server::start(|_| Answer::status(302)).await;
    assert_eq!(client(&plain()).send(post(server.url("/"))).await.unwrap().status, 302);
}

#[tokio::test]
async fn a_loop_ends_after_ten_requests() {
    let server = Server::start(|_| Answer::status(307).header("location", "/again")).await;
    let error = client(&plain()).send(post(server.url("/"))).await.unwrap_err();
    assert_eq!((error.kind, error.sent), (ErrorKind::Redirect, true));
    assert_eq!(error.to_string(), "Post \"<redacted>\": stopped after 10 redirects");
    assert_eq!(server.seen().len(), REDIRECTS_END);
}

#[tokio::test]
async fn a_failure_after_a_redirect_is_reported_as_possibly_sent() {
    let server = Server::start(|_| Answer::status(307).header("location", "ftp://elsewhere/")).await;
    let error = client(&plain()).send(post(server.url("/"))).await.unwrap_err();
    assert!(error.sent);
}

/// Starts a server that redirects between its two names, `127.0.0.1` and `localhost`.
async fn cross_host_server() -> Server {
    Server::start(|seen| {
        let port = seen.header("host").unwrap().rsplit(':').next().unwrap().to_owned();
        match seen.uri.as_str() {
            "/away" => Answer::status(307).header("location", format!("http://localhost:{port}/there")),
            "/here" => Answer::status(307).header("location", "/there"),
            "/away-and-back" => Answer::status(307).header("location", format!("http://localhost:{port}/back")),
            "/back" => Answer::status(307).header("location", format!("http://127.0.0.1:{port}/there")),
            _ => Answer::ok(),
        }
    })
    .await
}

#[tokio::test]
async fn credentials_do_not_leave_the_host() {
    let server = cross_host_server().await;
    let mut config = plain();
    config.basic_auth = Some(BasicAuth {
        username: "u".to_owned(),
        password: Some(SecretSource::Inline(secret("p"))),
        ..BasicAuth::default()
    });
    config.headers = vec![
        ("Cookie".to_owned(), vec![HeaderValueSource::Plain("c=1".to_owned())]),
        ("X-Env".to_owned(), vec![HeaderValueSource::Plain("prod".to_owned())]),
    ];
    let client = client(&config);

    for (path, kept) in [("/here", true), ("/away", false), ("/away-and-back", false)] {
        client.send(post(server.url(path))).await.unwrap();
        let last = server.last();
        assert_eq!(last.uri, "/there");
        assert_eq!(last.header("authorization").is_some(), kept, "{path}");
        assert_eq!(last.header("cookie").is_some(), kept, "{path}");
        assert_eq!(last.header("x-env"), Some("prod"), "{path}");
    }
}

#[tokio::test]
async fn an_integrations_own_authorization_does_not_leave_the_host_either() {
    let server = cross_host_server().await;
    let mut request = Request::post_json(server.url("/away"), "{}");
    request.headers.insert("authorization", HeaderValue::from_static("GenieKey k"));
    client(&plain()).send(request).await.unwrap();
    assert_eq!(server.seen()[0].header("authorization"), Some("GenieKey k"));
    assert_eq!(server.last().header("authorization"), None);
}
