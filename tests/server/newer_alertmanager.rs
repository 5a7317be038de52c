//! What the server does like Alertmanager 0.35.1, where the 0.33.1 that the other suites run cannot be the reference.

use std::time::Duration;

use serde_json::{Value, json};

use crate::support::{Server, dir_with, wait_for};

#[test]
fn a_flag_of_the_connect_api_starts_the_server_and_is_logged_as_without_effect() {
    let dir = dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    let server = Server::start(dir.path(), &["--api.connect.unary-timeout=10s"]);

    let log = server.log();
    assert!(log.contains("--api.connect.unary-timeout is without effect"), "{log}");
    assert_eq!(log.matches("--api.connect.").count(), 1, "{log}");
}

#[test]
fn muted_by_names_the_missed_active_intervals_and_then_the_current_mute_intervals() {
    let dir = dir_with(
        "route:
  receiver: r
  routes: [{active_time_intervals: [office], mute_time_intervals: [past, holidays]}]
receivers: [{name: r}]
time_intervals:
- {name: office, time_intervals: [{years: ['2001']}]}
- {name: past, time_intervals: [{years: ['2001']}]}
- {name: holidays, time_intervals: [{years: ['2002:2200']}]}",
    );
    let server = Server::start(dir.path(), &[]);
    server.post("/api/v2/alerts", &json!([{"labels": {"alertname": "A"}}])).unwrap();

    let names = wait_for("the group", Duration::from_secs(30), || {
        let groups: Value = serde_json::from_str(&server.text("/api/v2/alerts/groups")).unwrap();
        groups.pointer("/0/alerts/0/status/mutedBy").cloned()
    });
    assert_eq!(names, json!(["office", "holidays"]));
}
