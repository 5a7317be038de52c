//! The pages in real browsers, as people use them: on a phone and on a desktop, with and without script, on one node and
//! on three, with hostile labels. All tests run in Chromium, and those of `in_each_engine!` in WebKit and Firefox too. A
//! test is skipped, with a message, where its browser is not installed. `CARILLON_SHOTS` names a folder for screenshots.

#![allow(clippy::disallowed_methods, reason = "the real program runs in real time")]

mod changing;
mod clicks;
mod cross_origin;
mod double_clicks;
mod driver;
mod editing;
mod engines;
mod focus;
mod following;
mod forms;
mod history;
mod layouts;
mod list;
mod live;
mod night;
mod pictures;
mod receivers;
mod sight;
mod silencing;
mod stale;
mod steady;
#[path = "../support/mod.rs"]
mod support;
mod tasks;
mod wall;
mod week;
mod words;

use std::time::Duration;

use chrono::{TimeDelta, Utc};
use driver::{Device, Driver, checker};
use serde_json::{Value, json};
use support::{Server, cluster::LocalCluster, dir_with, hook::Hook, pass, wait_for};
use tasks::{EVIL, User};

const PHONE: Device = Device { width: 360, script: true };
const DESKTOP: Device = Device { width: 1440, script: true };

fn config(hook: &Hook) -> String {
    format!(
        "
route:
  receiver: ops
  group_by: [alertname, dc]
  group_wait: 1s
  group_interval: 10s
  repeat_interval: 4h
  routes:
    - matchers: [team=payments]
      receiver: oncall-db
      group_by: [alertname, cluster]
    - matchers: [team=broken]
      receiver: broken
    - matchers: [env=staging]
      receiver: ops
      mute_time_intervals: [always]
    - matchers: [severity=info]
      receiver: ops
      active_time_intervals: [office-hours]
inhibit_rules:
  - name: a host that is down inhibits its machines
    source_matchers: [alertname=HostDown]
    target_matchers: [alertname=InstanceUnreachable]
    equal: [dc]
time_intervals:
  - name: always
    time_intervals: [{{times: [{{start_time: '00:00', end_time: '24:00'}}]}}]
  - name: office-hours
    time_intervals: [{{weekdays: ['monday:friday'], times: [{{start_time: '09:00', end_time: '12:30'}}, {{start_time: '13:30', end_time: '18:00'}}], location: Europe/Berlin}}]
receivers:
  - name: ops
    webhook_configs: [{{url: '{url}'}}]
  - name: oncall-db
    webhook_configs: [{{url: '{url}'}}, {{url: '{url}?second'}}]
  - name: broken
    webhook_configs: [{{url: 'http://{refusing}/nobody'}}]
",
        url = hook.url(),
        refusing = refusing_address(),
    )
}

/// A port that refuses connections. It stays bound, so that no other program can listen there.
fn refusing_address() -> std::net::SocketAddr {
    static SOCKET: std::sync::LazyLock<tokio::net::TcpSocket> = std::sync::LazyLock::new(|| {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        socket
    });
    SOCKET.local_addr().unwrap()
}

fn alert(labels: &[(&str, &str)], annotations: &[(&str, &str)], minutes: i64) -> Value {
    let map = |pairs: &[(&str, &str)]| {
        pairs.iter().map(|(n, v)| ((*n).to_owned(), Value::from(*v))).collect::<serde_json::Map<_, _>>()
    };
    json!({
        "labels": map(labels), "annotations": map(annotations), "generatorURL": "http://prometheus.example/graph?g0.expr=up",
        "startsAt": (Utc::now() - TimeDelta::minutes(minutes)).to_rfc3339(),
        "endsAt": (Utc::now() + TimeDelta::hours(2)).to_rfc3339(),
    })
}

/// Alerts of every state and severity.
fn sample_alerts() -> Value {
    let mut alerts = vec![
        alert(
            &[
                ("alertname", "PostgresDown"),
                ("cluster", "pay-prod"),
                ("team", "payments"),
                ("severity", "critical"),
                ("instance", "db-3.pay.example.net:9187"),
                ("job", "postgres"),
            ],
            &[
                ("summary", "Primary has not answered for 4 min; writes fail."),
                ("runbook", "https://runbooks.example.net/pg/primary-down"),
            ],
            18,
        ),
        alert(
            &[
                ("alertname", "HostDown"),
                ("dc", "fra2"),
                ("severity", "critical"),
                ("instance", "hv-1407.fra2.example.net:9100"),
                ("job", "node"),
            ],
            &[("summary", "Host has not answered for 5 min."), ("dashboard", "javascript:alert(1)")],
            17,
        ),
        alert(
            &[
                ("alertname", "HostDown"),
                ("dc", "fra2"),
                ("severity", "critical"),
                ("instance", "hv-1408.fra2.example.net:9100"),
                ("job", "node"),
            ],
            &[("summary", "Host has not answered for 5 min.")],
            17,
        ),
        alert(
            &[("alertname", "QueueNotDraining"), ("team", "broken"), ("severity", "warning"), ("queue", "thumbnails")],
            &[("summary", "38 jobs wait; none finished for 5 min.")],
            30,
        ),
        alert(
            &[("alertname", "StagingDeployFailed"), ("env", "staging"), ("severity", "warning")],
            &[("summary", "Deploy 4711 failed.")],
            200,
        ),
        alert(
            &[("alertname", EVIL), ("dc", EVIL), ("severity", EVIL), ("very_long", &"x".repeat(300))],
            &[("summary", EVIL), ("link", "data:text/html,<script>alert(1)</script>")],
            3,
        ),
    ];
    for n in 0..9 {
        alerts.push(alert(
            &[
                ("alertname", "InstanceUnreachable"),
                ("dc", "fra2"),
                ("severity", "warning"),
                ("instance", &format!("vm-{n}.fra2.example.net:9100")),
            ],
            &[("summary", "No answer for 2 min.")],
            16,
        ));
    }
    for n in 0..60 {
        let team = ["web", "mail", "search"][n % 3];
        alerts.push(alert(
            &[
                ("alertname", &format!("Alert{:02}", n / 2)),
                ("dc", "ams1"),
                ("team", team),
                ("severity", "warning"),
                ("instance", &format!("host-{n}.ams1.example.net:9100")),
            ],
            &[("summary", &format!("Value is {n}, limit 0."))],
            n as i64 * 7,
        ));
    }
    Value::from(alerts)
}

#[test]
fn a_cleaned_browser_keeps_nothing_of_the_test_before() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    let url = format!("http://{}/alerts", server.address);
    let traces = "return [window.left, localStorage.left, sessionStorage.left, document.cookie.includes('left'),
        Intl.DateTimeFormat().resolvedOptions().timeZone === 'Pacific/Chatham'].map(Boolean)";

    let window = driver.open(DESKTOP);
    window.set_zone("Pacific/Chatham");
    window.run_first("window.left = localStorage.left = sessionStorage.left = document.cookie = 'left=1'");
    window.go(&url);
    window.run("console.error('left')", &[]);
    assert_eq!(window.run(traces, &[]), json!(vec![true; 5]));

    window.clean().unwrap();
    window.go(&url);
    assert_eq!(window.run(traces, &[]), json!(vec![false; 5]));
    assert_eq!(window.console_errors(), Vec::<String>::new());
}

#[test]
fn all_tasks_work_on_a_phone() {
    all_tasks(PHONE);
}

#[test]
fn all_tasks_work_on_a_desktop() {
    all_tasks(DESKTOP);
}

fn all_tasks(device: Device) {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&sample_alerts());
    hook.wait("the sample alerts are notified", |received| {
        received
            .iter()
            .any(|t| t.path.starts_with("/hook") && t.alerts("alertname").contains(&"PostgresDown".to_owned()))
            .then_some(())
    });
    let window = driver.open(device);
    window.set_zone("Europe/Berlin");
    let user = User { window: &window, base: format!("http://{}", server.address) };
    user.reads_and_filters();
    user.follows_old_bookmarks();
    user.sees_the_comment_and_widens_a_silence();
    user.silences_what_is_chosen();
    user.silences_a_group_in_two_clicks();
    user.edits_extends_and_expires();
    user.expires_several();
    user.asks_why();
    user.looks_at_routes();
    user.looks_at_cluster_and_status();
    let new = |name: &str| alert(&[("alertname", name), ("dc", "x"), ("severity", "critical")], &[], 5);
    user.sees_a_new_alert_announced(&server, &new("BrandNew"));
    user.sees_alerts_resolved_and_silenced_in_place(&server, &new("Comes"));
    user.excludes_a_label_and_selects_over_pages();
    user.chooses_the_zone();
    if device.width > 1000 {
        user.works_with_keys_alone();
    }
    assert!(window.has_no_dialog(), "a label ran as a script");
    let console_errors: Vec<String> =
        window.console_errors().into_iter().filter(|line| !line.contains("status of 422")).collect();
    assert!(console_errors.is_empty(), "{console_errors:#?}");
}

#[test]
fn reading_silencing_and_expiring_need_no_script() {
    let Some(driver) = Driver::shared() else { return };
    for width in [360, 1440] {
        let hook = Hook::start();
        let dir = dir_with(&config(&hook));
        let server = Server::start(dir.path(), &[]);
        server.post_alerts(&sample_alerts());
        let window = driver.open(Device { width, script: false });
        let user = User { window: &window, base: format!("http://{}", server.address) };
        user.reads_silences_and_expires_without_script();
        assert!(window.has_no_dialog());
    }
}

/// As behind a buffering proxy, or at the limit of listeners.
#[test]
fn a_page_without_events_polls() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&sample_alerts());
    let window = driver.open(DESKTOP);
    window.run_first("window.EventSource = class { close() {} }");
    let user = User { window: &window, base: format!("http://{}", server.address) };
    user.sees_a_new_alert_announced(&server, &alert(&[("alertname", "BrandNew")], &[], 0));
}

#[test]
fn one_of_very_many_receivers_is_found_by_typing() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let teams: String = (0..60).map(|n| format!("  - name: 'team {n} (on call)'\n")).collect();
    let dir = dir_with(&(config(&hook) + &teams));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&sample_alerts());
    for device in [PHONE, DESKTOP] {
        let window = driver.open(device);
        User { window: &window, base: format!("http://{}", server.address) }.finds_a_receiver(checker());
    }
}

#[test]
fn every_page_is_accessible_and_fits_on_a_phone() {
    check_every_page(PHONE, 320, 390);
}

#[test]
fn every_page_is_accessible_and_fits_on_a_desktop() {
    check_every_page(DESKTOP, 768, 1280);
}

/// No page has an accessibility violation in either colour scheme, or overflows on `device` or at the width `narrow`.
/// At the width `usual`, none breaks a short word.
fn check_every_page(device: Device, narrow: u32, usual: u32) {
    let Some(driver) = Driver::shared() else { return };
    let checker = checker();
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&sample_alerts());
    hook.wait("the sample alerts are notified", |received| (received.len() > 5).then_some(()));
    let pages = [tasks::pages(&server), list::pages(&server)].concat();
    let mut found = Vec::new();
    let window = driver.open(device);
    let empty_dir = dir_with(&config(&hook));
    let empty = Server::start(empty_dir.path(), &[]);
    let urls = pages.iter().map(|(name, path)| (*name, format!("http://{}{path}", server.address)));
    for (name, url) in urls.chain([("alerts-empty", format!("http://{}/", empty.address))]) {
        window.go(&url);
        window.see("main");
        window.run("document.querySelector('.a summary')?.click()", &[]);
        let mut check = |variant: &str, violations: Option<Vec<String>>| {
            window.screenshot(&format!("page-{name}-{variant}"));
            let overflow = window.overflow();
            if overflow > 0 {
                found.push(format!("{name}, {variant}: {overflow} px wider than the window"));
            }
            found.extend(violations.iter().flatten().map(|line| format!("{name}, {variant}: {line}")));
        };
        check("light", checker.map(|checker| window.violations(checker)));
        // The dark scheme changes only colours, so the other rules would repeat their results.
        window.set_colour_scheme("dark");
        check("dark", checker.map(|_| window.colour_violations()));
        window.set_colour_scheme("light");
        window.set_width(narrow);
        check("narrow", None);
        window.set_width(usual);
        check("usual", Some(window.broken_words()));
        window.set_width(device.width);
    }
    found.extend(window.console_errors().into_iter().filter(|line| !line.contains("/silences/none")));
    found.sort();
    found.dedup();
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn pages_show_a_cluster_of_three_nodes() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let cluster = LocalCluster::new(3, &config(&hook), &[]);
    cluster.start();
    let all = sample_alerts();
    for node in &cluster.nodes {
        assert!(node.post_alerts(&all));
    }
    hook.wait("the sample alerts are notified", |received| {
        received.iter().any(|t| t.alerts("alertname").contains(&"PostgresDown".to_owned())).then_some(())
    });
    let windows = [DESKTOP, PHONE].map(|device| driver.open(device));
    for window in &windows {
        let device = window.device;
        let user = User { window, base: format!("http://{}", cluster.nodes[0].web) };
        user.sees_all_nodes(3);
        user.asks_why_on_three_nodes();
        // A silence created on one node appears on another.
        user.silences_by_filter("alertname=\"Alert07\"", &format!("planned, {}", device.width));
        let other = User { window, base: format!("http://{}", cluster.nodes[1].web) };
        wait_for("the other node knows the silence", Duration::from_secs(10), || {
            window.go(&format!("{}/silences?filter={}", other.base, device.width));
            window.source().contains("planned, ").then_some(())
        });
    }
    cluster.nodes[2].kill();
    wait_for("the others miss it", Duration::from_secs(30), || {
        cluster.nodes[0]
            .get("/api/v2/status")
            .filter(|s| s["cluster"]["peers"].as_array().is_some_and(|p| p.len() == 2))
            .map(|_| ())
    });
    pass(Duration::from_millis(300));
    for window in &windows {
        User { window, base: format!("http://{}", cluster.nodes[0].web) }.sees_one_missing();
        assert!(window.has_no_dialog());
    }
}
