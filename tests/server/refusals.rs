//! No post of alerts fails without a trace. `deploy/monitoring` has the rules on these counters.

use std::{fs, io::Write as _, net::TcpStream, time::Duration};

use serde_json::json;

use crate::support::{Server, dir_with, http, wait_for};

const CONFIG: &str = "{route: {receiver: r}, receivers: [{name: r}]}";
const ALERTS: &str = "/api/v2/alerts";
const VALID: &str = r#"[{"labels": {"alertname": "DiskFull"}}]"#;

fn post(server: &Server, path: &str, body: &str) -> u16 {
    http::request(&server.address, "POST", path, Some(body)).unwrap().status
}

fn failed(server: &Server, code: u16) -> Option<f64> {
    server.metric(&format!("alertmanager_alert_posts_failed_total{{code=\"{code}\"}}"))
}

fn wait_for_line(server: &Server, text: &str) {
    wait_for(text, Duration::from_secs(20), || server.log().contains(text).then_some(()));
}

#[test]
fn each_failed_post_is_counted_from_zero_and_other_requests_are_not() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &["--web.max-request-size=1MB"]);
    assert_eq!(post(&server, ALERTS, VALID), 200);
    assert_eq!(post(&server, "/api/v2/silences", "{"), 400);
    assert_eq!(http::request(&server.address, "GET", "/api/v1/alerts", None).unwrap().status, 410);

    for (path, body, code) in [
        ("//api/v2/alerts", VALID, 301),
        (ALERTS, r#"[{"labels": {}}]"#, 400),
        ("/prefix/api/v2/alerts", VALID, 404),
        ("/api/v1/alerts", VALID, 410),
        (ALERTS, "[{}]", 422),
    ] {
        assert_eq!(failed(&server, code), Some(0.0), "{code}");
        assert_eq!(post(&server, path, body), code);
        assert_eq!(failed(&server, code), Some(1.0), "{code}");
    }

    // Only the head is sent, since the server would close the connection during the body.
    let mut stream = TcpStream::connect(&server.address).unwrap();
    write!(stream, "POST {ALERTS} HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: 9000000\r\n\r\n")
        .unwrap();
    wait_for_line(&server, "413 Payload Too Large");
    assert_eq!(failed(&server, 413), Some(1.0));

    assert_eq!(server.metric("alertmanager_alert_posts_failed_total{code=\"other\"}"), Some(0.0));
    wait_for_line(&server, r#""from":"127.0.0.1","path":"/prefix/api/v2/alerts","status":"404 Not Found""#);
}

#[test]
fn a_web_file_that_vanishes_is_logged_once_and_so_is_its_return() {
    let dir = dir_with(CONFIG);
    let file = dir.path().join("web.yml");
    fs::write(&file, "").unwrap();
    let server = Server::start(dir.path(), &[&format!("--web.config.file={}", file.display())]);

    fs::remove_file(&file).unwrap();
    for _ in 0..3 {
        assert_eq!(post(&server, ALERTS, VALID), 500);
    }

    fs::write(&file, "").unwrap();
    assert_eq!(post(&server, ALERTS, VALID), 200);
    wait_for_line(&server, "The web configuration file is valid again");
    assert_eq!(server.log().matches("web.yml: No such file").count(), 1);
    assert_eq!(failed(&server, 500), Some(3.0));
}

#[test]
fn a_request_that_is_no_http_is_logged() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);

    // What a sender with `scheme: https` begins with.
    let mut stream = TcpStream::connect(&server.address).unwrap();
    stream.write_all(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03").unwrap();
    wait_for_line(&server, "Refused a request that cannot be read");
}

#[test]
fn an_eviction_at_the_memory_limit_is_logged() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &["--alerts.max-memory=1MB"]);
    let alerts = |name: &str, count: usize| {
        let alert = |number: usize| json!({"labels": {"alertname": name, "id": format!("{number:01000}")}});
        json!((0..count).map(alert).collect::<Vec<_>>()).to_string()
    };

    assert_eq!(post(&server, ALERTS, &alerts("Storm", 1500)), 429);
    assert_eq!(post(&server, ALERTS, &alerts("DiskFull", 100)), 200);
    wait_for_line(&server, "alerts were dropped to make room");
}

#[test]
fn every_limit_of_the_manual_is_counted_from_zero() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let (_, table) = include_str!("../../docs/reference/limits.md").split_once("| `limit` |").unwrap();
    let limits: Vec<&str> = table.lines().filter_map(|row| row.strip_prefix("| `")?.split('`').next()).collect();

    assert!(limits.len() > 10, "{limits:?}");
    for limit in limits {
        assert_eq!(
            server.metric(&format!("alertmanager_limit_reached_total{{limit=\"{limit}\"}}")),
            Some(0.0),
            "{limit}"
        );
    }
}

#[test]
fn the_log_names_a_senders_clock_that_is_minutes_behind() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let ago = |seconds| (chrono::Utc::now() - chrono::TimeDelta::seconds(seconds)).to_rfc3339();

    let start = ago(360);
    for seconds in [150, 140, 130, 120] {
        let labels = json!({"alertname": "Fire"});
        let url = "http://prometheus-1:9090/graph";
        server
            .post_alerts(&json!([{"labels": labels, "startsAt": start, "endsAt": ago(seconds), "generatorURL": url}]));
    }

    wait_for_line(&server, "a sender's clock seems to be behind");
    let log = server.log();
    assert_eq!(log.matches(r#""sender":"prometheus-1:9090""#).count(), 1, "{log}");
}
