//! Which peers get a node's alerts.

use std::{fs, process::Command, time::Duration};

use serde_json::json;

use crate::support::{Server, cluster::free_ports, dir_with, hook::Hook, pass, wait_for};

const LIMIT: Duration = Duration::from_secs(60);

fn alert_names(server: &Server) -> Vec<String> {
    let alerts = server.get("/api/v2/alerts");
    alerts.as_array().unwrap().iter().map(|alert| alert["labels"]["alertname"].as_str().unwrap().to_owned()).collect()
}

fn listen_flag(port: u16) -> String {
    format!("--cluster.listen-address=127.0.0.1:{port}")
}

fn peer_flag(port: u16) -> String {
    format!("--cluster.peer=127.0.0.1:{port}")
}

fn wait_until_ready(server: &Server) {
    let is_ready = || server.get("/api/v2/status")["cluster"]["status"] == "ready";
    wait_for("the node is ready", LIMIT, || is_ready().then_some(()));
}

#[test]
#[ignore = "long tier"]
fn a_node_with_logins_shares_alerts_and_history_only_with_the_peers_that_it_names() {
    let hook = Hook::start();
    let config = format!(
        "route: {{receiver: r, group_by: [alertname], group_wait: 100ms}}
receivers: [{{name: r, webhook_configs: [{{url: '{}'}}]}}]",
        hook.url()
    );
    let dirs = [(); 3].map(|()| dir_with(&config));
    let ports = free_ports(3);

    let web = dirs[0].path().join("web.yml");
    fs::write(&web, format!("basic_auth_users: {{ana: '{}'}}", bcrypt::hash("secret", 4).unwrap())).unwrap();
    let web = format!("--web.config.file={}", web.display());
    let start = |node: usize, peer: usize, flags: &[&str]| {
        let cluster = [listen_flag(ports[node]), peer_flag(ports[peer])];
        Server::start(dirs[node].path(), &[&[&*cluster[0], &*cluster[1]][..], flags].concat())
    };
    let guarded = start(0, 1, &[&web]);
    let named = start(1, 0, &[]);

    let run = |args: &[&str]| {
        let url = format!("--alertmanager.url=http://ana:secret@{}", guarded.address);
        let output = Command::new(env!("CARGO_BIN_EXE_carillonctl")).env_clear().arg(url).args(args).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    let notify = |name: &str, count: usize| {
        run(&["alert", "add", &format!("alertname={name}"), "customer=acme"]);
        hook.wait("the alert is notified", |all| (all.len() == count).then_some(()));
    };
    notify("Before", 1);
    wait_for("the named peer has the alert", LIMIT, || (alert_names(&named) == ["Before"]).then_some(()));

    // That peer has no logins, so it would pass its alerts on.
    named.stop();
    let other = start(2, 0, &[]);
    wait_until_ready(&other);
    notify("After", 2);

    // Its question before this notification is about the same group as the first node's alert.
    other.post_alerts(&json!([{"labels": {"alertname": "After", "customer": "own"}}]));
    run(&["silence", "add", "alertname=Unrelated", "--author=ana", "--comment=test"]);
    wait_for("the silence is shared", LIMIT, || (other.get("/api/v2/silences") != json!([])).then_some(()));
    hook.wait("the other node's alert is notified", |all| (all.len() >= 3).then_some(()));
    pass(Duration::from_secs(2));

    for path in
        ["/api/v2/alerts", "/api/v2/carillon/decisions?since=1h", "/api/v2/carillon/report?since=1h&by=customer"]
    {
        let text = other.text(path);
        assert!(text.contains("own") && !text.contains("acme"), "{path}: {text}");
    }
    assert!(guarded.log().contains("seal the cluster port with --cluster.secret-file"), "{}", guarded.log());
}

#[test]
#[ignore = "long tier"]
fn nodes_take_over_no_alert_whose_destination_file_differs_until_it_is_the_same() {
    let config = "
route:
  receiver: common
  group_wait: 1h
  routes: [{matchers: [alertname=Site], receiver: site}, {matchers: [alertname=Absent], receiver: absent}]
receivers:
- {name: common, webhook_configs: [{url_file: '$(DIR)/common'}]}
- {name: site, webhook_configs: [{url_file: '$(DIR)/site'}]}
- {name: absent, webhook_configs: [{url_file: '$(DIR)/absent'}]}";
    let dirs = [(); 2].map(|()| dir_with(config));
    let ports = free_ports(2);

    let write = |node: usize, name: &str, path: &str| {
        fs::write(dirs[node].path().join(name), format!("http://127.0.0.1:1/{path}")).unwrap();
    };
    for (node, name, path) in
        [(0, "common", "c"), (1, "common", "c"), (0, "site", "a"), (1, "site", "b"), (0, "absent", "x")]
    {
        write(node, name, path);
    }

    let [first, second] = [0, 1].map(|node| {
        let cluster = [listen_flag(ports[node]), peer_flag(ports[1 - node])];
        let flags = [&*cluster[0], &*cluster[1], "--config.expand-env"];
        Server::try_start_with_env(dirs[node].path(), &flags, &[("DIR", dirs[node].path().to_str().unwrap())]).unwrap()
    });
    wait_until_ready(&second);

    for name in ["Site", "Common", "Absent"] {
        first.post_alerts(&json!([{"labels": {"alertname": name}}]));
    }
    wait_for("two alerts are shared", LIMIT, || (alert_names(&second).len() >= 2).then_some(()));
    wait_for("one is ignored", LIMIT, || second.log().contains("another URL or key").then_some(()));
    assert!(!alert_names(&second).contains(&"Site".to_owned()));

    write(1, "site", "a");
    wait_for("all are shared", LIMIT, || (alert_names(&second).len() == 3).then_some(()));
}
