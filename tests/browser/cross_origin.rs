//! Pages of another origin: dashboards work with `--web.cors.origin`, and nothing can be read or changed without it.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    thread,
};

use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use super::{
    DESKTOP,
    driver::{Driver, Window},
    support::{Server, dir_with},
};

const CONFIG: &str = "route: {receiver: r}\nreceivers: [{name: r}]\n";

/// Serves an empty page and returns its origin.
fn serve_page() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let origin = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            thread::spawn(move || {
                BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty)?;
                stream.write_all(b"HTTP/1.0 200 OK\r\nContent-Type: text/html\r\n\r\n<title>dashboard</title>").ok()
            });
        }
    });
    origin
}

/// The status as the page sees it: `None` if the browser blocks the request, 0 if it only hides the response.
fn fetch(window: &Window<'_>, server: &Server, path: &str, options: &Value) -> Option<u64> {
    let script = "return fetch(arguments[0], arguments[1]).then(response => response.status, () => null)";
    window.run(script, &[json!(format!("http://{}{path}", server.address)), options.clone()]).as_u64()
}

fn silence() -> Value {
    json!({
        "matchers": [{"name": "alertname", "value": "A", "isRegex": false, "isEqual": true}],
        "startsAt": Utc::now().to_rfc3339(), "endsAt": (Utc::now() + TimeDelta::hours(1)).to_rfc3339(),
        "createdBy": "me", "comment": "c",
    })
}

/// The states of all silences, sorted.
fn states(server: &Server) -> Vec<String> {
    let silences = server.get("/api/v2/silences");
    let state = |silence: &Value| silence["status"]["state"].as_str().unwrap().to_owned();
    let mut states: Vec<_> = silences.as_array().unwrap().iter().map(state).collect();
    states.sort();
    states
}

/// Sends what karma and Grafana send from the browser. `credentials` is karma's setting, by default `include`.
fn dashboard_requests(window: &Window<'_>, server: &Server, credentials: &str) -> [Option<u64>; 5] {
    let (_, created) = server.post("/api/v2/silences", &silence()).unwrap();
    let created: Value = serde_json::from_str(&created).unwrap();
    let existing = format!("/api/v2/silence/{}", created["silenceID"].as_str().unwrap());
    let karma_create = json!({
        "method": "POST", "mode": "cors", "credentials": credentials,
        "headers": {"Content-Type": "application/json"}, "body": silence().to_string(),
    });
    let karma_expire = json!({"method": "DELETE", "mode": "cors", "credentials": credentials});
    let accept = "application/json, text/plain, */*";
    let grafana = json!({"headers": {"Accept": accept}});
    let grafana_with_login = json!({"headers": {"Accept": accept, "Authorization": "Basic dTpw"}});
    [
        fetch(window, server, "/api/v2/silences", &karma_create),
        fetch(window, server, &existing, &karma_expire),
        fetch(window, server, "/api/v2/status", &grafana),
        fetch(window, server, "/api/v2/status", &grafana_with_login),
        fetch(window, server, "/api/v2/carillon/decisions", &json!({})),
    ]
}

#[test]
fn dashboards_work_only_from_an_allowed_origin() {
    let Some(driver) = Driver::shared() else { return };
    let (window, origin) = (driver.open(DESKTOP), serve_page());
    window.go(&origin);
    let exact = format!("--web.cors.origin={}", origin.replace('.', r"\."));
    let ok = Some(200);
    for (flags, credentials, statuses, silences) in [
        (&[][..], "include", [None; 5], &["active"][..]),
        (&[], "omit", [None; 5], &["active"]),
        (&[r"--web.cors.origin=http://127\.0\.0\.1"], "omit", [None; 5], &["active"]),
        (&[exact.as_str()], "include", [ok; 5], &["active", "expired"]),
        (&["--web.cors.origin=.*"], "omit", [ok; 5], &["active", "expired"]),
        (&["--web.cors.origin=.*"], "include", [None, None, ok, ok, ok], &["active"]),
    ] {
        let dir = dir_with(CONFIG);
        let server = Server::start(dir.path(), flags);
        assert_eq!(dashboard_requests(&window, &server, credentials), statuses, "{flags:?} {credentials}");
        assert_eq!(states(&server), silences, "{flags:?} {credentials}");
        assert_eq!(fetch(&window, &server, "/metrics", &json!({})), None);
    }
}

#[test]
fn requests_without_a_preflight_change_nothing() {
    let Some(driver) = Driver::shared() else { return };
    let window = driver.open(DESKTOP);
    window.go(&serve_page());
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    std::fs::write(dir.path().join("alertmanager.yml"), "route: {receiver: new}\nreceivers: [{name: new}]\n").unwrap();
    let alerts = json!([{"labels": {"alertname": "A"}}]);
    for (path, body) in [("/api/v2/silences", silence()), ("/api/v2/alerts", alerts), ("/-/reload", json!({}))] {
        for media in [
            "application/json",
            "text/plain",
            "text/plain; application/json",
            "application/x-www-form-urlencoded",
            "multipart/form-data",
        ] {
            let options = json!({
                "method": "POST", "mode": "no-cors", "headers": {"Content-Type": media}, "body": body.to_string(),
            });
            assert_eq!(fetch(&window, &server, path, &options), Some(0), "{path} {media}");
        }
    }
    assert_eq!((server.get("/api/v2/silences"), server.get("/api/v2/alerts")), (json!([]), json!([])));
    assert_eq!(server.get("/api/v2/receivers")[0]["name"], "r");
}
