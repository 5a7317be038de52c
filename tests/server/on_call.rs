//! The examples of docs/on-call.md in real processes, with shorter times: in Carillon, and in Alertmanager if
//! `CARILLON_PEER_DIR` has it. The rules themselves are tested in `tests/simulation/stories`.

use std::{path::Path, process::Command, time::Duration};

use carillon::base::clock::Clock;
use chrono::TimeDelta;
use serde_json::{Value, json};

use crate::support::{
    Server,
    cluster::{Node, command, free_ports},
    dir_with,
    hook::Hook,
    pass, peer, wait_for,
};

const ESCALATION: &str = include_str!("../../config/escalation.yml");
const EXPECTED: &str = include_str!("../../config/expected-alerts.yml");
const TWO_SITES: &str = include_str!("../../config/two-sites.yml");
const CARILLON: &str = env!("CARGO_BIN_EXE_carillon");
const LIMIT: Duration = Duration::from_secs(30);

fn alertmanager() -> Option<String> {
    peer("alertmanager").map(|path| path.display().to_string())
}

fn programs() -> impl Iterator<Item = String> {
    [CARILLON.to_owned()].into_iter().chain(alertmanager())
}

fn start(program: &str, dir: &Path) -> Node {
    let web = format!("127.0.0.1:{}", free_ports(1)[0]);
    let mut command = command(dir, "node", &web);
    command.push("--cluster.listen-address=".to_owned());
    let mut node = Node::new("node", &web, dir, command);
    node.set_program(program);
    node.start();
    wait_for("the server starts", LIMIT, || node.get("/api/v2/status"));
    node
}

/// The example with `hook` for its receivers, and without the default `group_wait`.
fn local(example: &str, hook: &Hook) -> String {
    example.replace("127.0.0.1:5001", &hook.address).replace("\nroute:\n", "\nroute:\n  group_wait: 0s\n")
}

fn in_seconds(seconds: i64) -> String {
    (Clock::system().now() + TimeDelta::seconds(seconds)).to_rfc3339()
}

fn silence(instance: &str, comment: &str) -> Value {
    json!({
        "matchers": [{"name": "instance", "value": instance, "isRegex": false}],
        "startsAt": in_seconds(0), "endsAt": in_seconds(200), "createdBy": "minh", "comment": comment,
    })
}

#[test]
#[ignore = "long tier"]
fn only_what_is_not_acknowledged_is_escalated() {
    for program in programs() {
        let hook = Hook::start();
        let dir = dir_with(&local(ESCALATION, &hook).replace("15m", "4s"));
        let node = start(&program, dir.path());
        let alert = |name| json!({"labels": {"alertname": name, "instance": name, "severity": "critical"}});
        assert!(node.post_alerts(&json!([alert("a"), alert("b")])));
        hook.wait("the first receiver is notified", |all| (all.len() >= 2).then_some(()));
        node.post_silence(&silence("a", "ACK!")).unwrap();
        hook.wait("the second receiver is notified", |all| (all.len() >= 3).then_some(()));
        pass(Duration::from_millis(500));
        let mut all: Vec<_> =
            hook.notifications().iter().map(|n| format!("{} {}", n.path, n.alerts("instance").concat())).collect();
        all.sort();
        assert_eq!(all, ["/on-call a", "/on-call b", "/second-on-call b"], "{program}");
    }
}

#[test]
#[ignore = "long tier"]
fn a_site_notifies_when_the_forwarded_watchdog_stops() {
    let hook = Hook::start();
    let site = |other: &str| local(TWO_SITES, &hook).replace("carillon.b.example.org:9093", other);
    let dir = dir_with(&format!("{}global: {{resolve_timeout: 4s}}\n", site(&hook.address)));
    let b = Server::start(dir.path(), &[]);
    let mut names = Vec::new();
    for (program, name) in programs().zip(["a", "c"]) {
        let dir = dir_with(&site(&b.address).replace("from_site: a", &format!("from_site: {name}")));
        let other = start(&program, dir.path());
        assert!(other.post_alerts(&json!([{"labels": {"alertname": "Watchdog"}}])));
        let query = format!("/api/v2/alerts?filter=from_site%3D{name}");
        wait_for("the Watchdog is forwarded", LIMIT, || b.get(&query).get(0).cloned());
        names.push(name);
    }
    let mut all = hook.wait("site b notifies", |all| (all.len() >= names.len()).then(|| all.to_vec()));
    all.sort_by_key(|notification| notification.alerts("from_site"));
    for (notification, name) in all.iter().zip(names) {
        let labels = json!({
            "alertname": "ExpectedAlertMissing", "expected": "Watchdog", "from_site": name, "severity": "critical",
        });
        assert_eq!((&*notification.path, &notification.json["commonLabels"]), ("/on-call", &labels));
    }
}

#[test]
fn the_end_of_the_last_watchdog_is_forwarded() {
    let hook = Hook::start();
    let site = |other: &str| local(TWO_SITES, &hook).replace("carillon.b.example.org:9093", other).replace("30s", "1s");
    for program in programs() {
        let dir = dir_with(&site(&hook.address));
        let b = Server::start(dir.path(), &[]);
        let dir = dir_with(&site(&b.address));
        let a = start(&program, dir.path());
        let post = |replica: &str, life| {
            let labels = json!({"alertname": "Watchdog", "replica": replica});
            assert!(a.post_alerts(&json!([{"labels": labels, "endsAt": in_seconds(life)}])));
        };
        let forwarded = || b.get("/api/v2/alerts?filter=alertname%3DWatchdog").get(0).cloned();
        let refreshed = |old: &Value| forwarded().filter(|new| new["updatedAt"] != old["updatedAt"]);
        post("1", 240);
        let one = wait_for("the Watchdog is forwarded", LIMIT, forwarded);
        post("2", 240);
        let both = wait_for("the second one is forwarded", LIMIT, || refreshed(&one));
        post("1", 0);
        wait_for("one Watchdog keeps it firing", LIMIT, || refreshed(&both));
        post("2", 0);
        wait_for("it ends long before resolve_timeout", LIMIT, || forwarded().is_none().then_some(()));
    }
}

#[test]
fn a_route_that_expects_nothing_loads_with_a_warning() {
    let dir = dir_with(&EXPECTED.replacen("Watchdog|NightlyBackup", ".*", 1));
    let server = Server::start(dir.path(), &[]);
    assert!(server.log().lines().any(|line| line.contains("WARN") && line.contains("lists no names")));
}

#[test]
fn carillonctl_prints_the_times_of_a_new_schedule() {
    let dir = dir_with(EXPECTED);
    let node = start(CARILLON, dir.path());
    let id = node.post_silence(&silence("a", "once")).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_carillonctl"))
        .arg(format!("--alertmanager.url=http://{}", node.web))
        .args(["silence", "update", &id, "-o", "json", "-c", "EVERY! day 02:00-04:00 UTC"])
        .output()
        .unwrap();
    let printed: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(printed[0]["endsAt"].as_str().unwrap().ends_with("T04:00:00.000Z"), "{printed}");
}

#[test]
fn alertmanager_takes_over_a_series_as_ordinary_silences() {
    let Some(alertmanager) = alertmanager() else { return };
    let dir = dir_with(EXPECTED);
    let node = start(CARILLON, dir.path());
    let [from, to] = [-1, 1].map(|hours| (Clock::system().now() + TimeDelta::hours(hours)).format("%H:%M"));
    node.post_silence(&silence("a", &format!("EVERY! day {from}-{to} UTC"))).unwrap();
    let before = node.get("/api/v2/silences").unwrap();
    assert_eq!(node.stop(), Some(0));

    let node = start(&alertmanager, dir.path());
    assert_eq!(node.silences().unwrap().len(), 2);
    for (silence, state) in before.as_array().unwrap().iter().zip(["active", "pending"]) {
        let after = node.get(&format!("/api/v2/silence/{}", silence["id"].as_str().unwrap())).unwrap();
        assert_eq!(after["status"]["state"], state);
        for field in ["startsAt", "endsAt", "matchers", "comment"] {
            assert_eq!(after[field], silence[field]);
        }
    }
}
