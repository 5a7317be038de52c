//! Tests every route against every role, and checks which user names are stored with a silence.

use std::collections::BTreeSet;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use http::Request;
use http_body_util::Full;
use serde_json::{Value, json};

use super::{routes::PAGES, testing::TestServer, *};
use crate::{
    config::server_flags::{Command, parse},
    web::api::testing::{api, text},
};

const PROXY: &str = "192.0.2.1";

/// A client's IP address and request headers. The pseudo-header `login` stands for basic authentication as that user.
type Caller = (&'static str, &'static [(&'static str, &'static str)]);
const SRE: Caller = (PROXY, &[("login", "proxy"), ("x-user", "s"), ("x-groups", "all, sre")]);
const DB: Caller = (PROXY, &[("login", "proxy"), ("x-user", "d"), ("x-groups", "all"), ("x-groups", "db")]);
const GUEST: Caller = (PROXY, &[("login", "proxy"), ("x-user", "g")]);
const LOGIN: Caller = ("192.0.2.2", &[("login", "robot")]);
const PRETENDER: Caller = ("192.0.2.2", &[("login", "proxy"), ("x-user", "s"), ("x-groups", "sre")]);
const READER: Caller = (PROXY, &[("login", "reader"), ("x-user", "s"), ("x-groups", "sre")]);
const SENDER: Caller = ("192.0.2.2", &[("login", "sender")]);
const CALLERS: [Caller; 7] = [SRE, DB, GUEST, LOGIN, PRETENDER, READER, SENDER];

/// Who may read: one character for each of [`CALLERS`], `+` if allowed and `-` if forbidden. The next three constants
/// have the same form.
const READ: &str = "++++++-";
const SILENCE: &str = "++-+---";
const POST: &str = "+--++-+";
const OPERATE: &str = "+--++--";

/// The expected access for the metrics and for each route that changes something, by method and metric label. All other
/// routes are expected to have `READ`.
const VERDICTS: [(&str, &str); 14] = [
    ("GET /metrics", "+++++++"),
    ("POST /api/v2/alerts", POST),
    ("POST /api/v2/silences", SILENCE),
    ("DELETE /api/v2/silence/{silenceID}", SILENCE),
    ("POST /api/v2/carillon/receivers/{name}/test", OPERATE),
    ("POST /-/reload", OPERATE),
    ("POST /status/test", OPERATE),
    ("POST /silences/new", SILENCE),
    ("POST /silences/expire", SILENCE),
    ("POST /silences/restore", SILENCE),
    ("POST /silences/acknowledge", SILENCE),
    ("POST /silences/:id/edit POST /silences/:id/expire", SILENCE),
    ("POST /silences/:id/extend POST /silences/:id/skip", SILENCE),
    ("POST /api/v1/alerts POST /api/v1/silences DELETE /api/v1/silence/*", POST),
];

fn server() -> (TestServer, tempfile::NamedTempFile) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let hash = bcrypt::hash("secret", 4).unwrap();
    let users = json!({"proxy": hash, "robot": hash, "reader": hash, "sender": hash});
    let settings = json!({"basic_auth_users": users, "read_only_users": ["reader"], "send_only_users": ["sender"], "probes_need_login": true});
    std::fs::write(&file, settings.to_string()).unwrap();

    let flags = "trusted-proxy=192.0.2.1 user-header=X-User groups-header=X-Groups may-silence=sre{} \
                 may-silence=db{team=\"db\"} may-silence=robot{team=\"db\"}";
    let Ok(Command::Run(options)) = parse(flags.split_whitespace().map(|flag| format!("--web.{flag}")), "") else {
        panic!()
    };

    let options =
        WebOptions { config_file: Some(file.path().into()), access: options.web.access, ..Default::default() };
    (TestServer::new(&api("route: {receiver: r}\nreceivers: [{name: r}]"), &options), file)
}

async fn ask(server: &TestServer, (from, headers): Caller, method: &str, path: &str, body: &Value) -> (u16, String) {
    // A reload comes from another origin, so that it is refused (with a different message) instead of waiting for a
    // result.
    let mut request = Request::builder().method(method).uri(path).header("content-type", "application/json");
    if path == "/-/reload" {
        request = request.header("origin", "http://other.example");
    }
    for (name, value) in headers {
        request = match *name {
            "login" => {
                request.header("authorization", format!("Basic {}", BASE64_STANDARD.encode(format!("{value}:secret"))))
            }
            _ => request.header(*name, *value),
        };
    }

    let answer = server.answer_from(from, request.body(Full::from(body.to_string())).unwrap()).await;
    if path == "/ui/stream" && answer.status() == 200 { (200, String::new()) } else { text(answer).await }
}

#[tokio::test]
async fn every_route_has_a_verdict_for_every_role() {
    let (server, _file) = server();
    let sources = [include_str!("../api/mod.rs"), include_str!("../ui/paths.rs")];
    let labels =
        sources.iter().flat_map(|source| source.split("=> \"").skip(1)).filter_map(|rest| rest.split('"').next());
    let labels: BTreeSet<&str> =
        labels.filter(|label| label.starts_with('/')).chain(PAGES.map(|page| page.0)).collect();
    assert!(labels.len() > 40, "{labels:?}");

    for (label, method) in
        labels.iter().flat_map(|label| ["GET", "POST", "PUT", "PATCH", "DELETE"].map(|method| (label, method)))
    {
        let segment =
            |part| if str::starts_with(part, [':', '{', '*']) { "00000000-0000-4000-8000-000000000000" } else { part };
        let path = label.split('/').map(segment).collect::<Vec<_>>().join("/");
        let path = match crate::web::ui::Endpoint::of(&path).and_then(|page| page.form_path()) {
            Some(form) if method == "POST" => format!("/api/v2{form}"),
            _ => path,
        };
        if ask(&server, SRE, method, &path, &Value::Null).await.0 == 405 {
            continue;
        }

        let route = format!("{method} {label} ");
        let listed =
            VERDICTS.iter().find(|(routes, _)| format!("{routes} ").contains(&route)).map(|(_, verdict)| *verdict);
        let expected = listed.or((method == "GET").then_some(READ)).unwrap_or_else(|| panic!("{route}has no verdict"));

        let mut found = String::new();
        for caller in CALLERS {
            let (status, text) = ask(&server, caller, method, &path, &Value::Null).await;
            let is_refused = ["may only", "may read only", "may not post"].iter().any(|words| text.contains(words));
            found.push(if status == 403 && is_refused { '-' } else { '+' });
        }
        assert_eq!(found, expected, "{route}");
    }
}

#[tokio::test]
async fn a_silence_keeps_its_author_names_who_changed_it_and_is_changed_only_within_the_rules() {
    let (server, _file) = server();
    let silence = |team: &str, year: u32| {
        json!({"matchers": [{"name": "team", "value": team, "isRegex": false}], "createdBy": "given", "comment": "c",
            "startsAt": "2090-01-01T00:00:00Z", "endsAt": format!("{year}-01-01T00:00:00Z")})
    };
    let post = async |caller, mut body: Value, id: &str| {
        body["id"] = id.into();
        let (status, text) = ask(&server, caller, "POST", "/api/v2/silences", &body).await;
        let answer: Value = serde_json::from_str(&text).unwrap();
        (status, answer["silenceID"].as_str().or(answer.as_str()).unwrap().to_owned())
    };
    let call = async |caller, method, id: &str| {
        ask(&server, caller, method, &format!("/api/v2/silence/{id}"), &Value::Null).await
    };
    let names = async |id: &str| {
        let stored: Value = serde_json::from_str(&call(GUEST, "GET", id).await.1).unwrap();
        ["createdBy", "update", "updatedBy"].map(|field| stored[field].as_str().unwrap()).join(" ")
    };

    let refusal = "d may silence only alerts with team=\"db\". Add that matcher.";
    assert_eq!(post(DB, silence("web", 2091), "").await, (403, refusal.to_owned()));

    let own = post(DB, silence("db", 2091), "").await.1;
    let of_other_team = post(SRE, silence("web", 2091), "").await.1;
    assert_eq!(post(DB, silence("web", 2091), &own).await.0, 403);
    assert_eq!(post(DB, silence("db", 2091), &of_other_team).await.0, 403);
    assert_eq!(call(DB, "DELETE", &of_other_team).await.0, 403);
    assert_eq!([names(&own).await, names(&of_other_team).await], ["d created d", "s created s"]);

    post(SRE, silence("db", 2092), &own).await;
    assert_eq!(names(&own).await, "d extended s");

    let moved = post(SRE, silence("other", 2092), &own).await.1;
    assert_eq!([names(&own).await, names(&moved).await], ["d ended s", "d edited s"]);

    let by_login = post(LOGIN, silence("db", 2091), "").await.1;
    assert_eq!(names(&by_login).await, "given created robot");

    call(DB, "DELETE", &by_login).await;
    let page = ask(&server, GUEST, "GET", &format!("/silences/{by_login}"), &Value::Null).await.1;
    assert!(page.contains("<bdi>given</bdi>, ended by <bdi>d</bdi> at"), "{page}");
}

#[tokio::test]
async fn only_one_header_of_exactly_that_name_names_the_user() {
    let (server, _file) = server();
    let repeated: Caller = (PROXY, &[("login", "proxy"), ("x-user", "s"), ("x-user", "g")]);
    assert_eq!(ask(&server, repeated, "GET", "/", &Value::Null).await.0, 400);

    let underscore: Caller = (PROXY, &[("login", "proxy"), ("x_user", "sre"), ("x-groups", "sre")]);
    assert_eq!(ask(&server, underscore, "POST", "/api/v2/silences", &Value::Null).await.0, 403);
}
