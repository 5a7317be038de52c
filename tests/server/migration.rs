//! Migration from Alertmanager to Carillon and back, with the same data directory and flags: silences are kept and no
//! notification is repeated. Also replaces a cluster of three node by node. Skipped unless `CARILLON_PEER_DIR` names a
//! folder with `alertmanager`.

use std::{collections::BTreeMap, path::Path, time::Duration};

use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::support::{
    cluster::{self, Node},
    hook::{Hook, Notification},
    pass, peer, wait_for,
};

const OURS: &str = env!("CARGO_BIN_EXE_carillon");

/// Groups flush every second, so anything due is notified within this time.
const SOME_FLUSHES: Duration = Duration::from_millis(3500);

fn config(hook: &Hook) -> String {
    format!(
        "
route: {{receiver: hook, group_by: [alertname], group_wait: 200ms, group_interval: 1s, repeat_interval: 1h}}
receivers: [{{name: hook, webhook_configs: [{{url: '{}'}}]}}]
",
        hook.url()
    )
}

fn alert(name: &str) -> Value {
    json!({
        "labels": {"alertname": name, "severity": "page"}, "annotations": {"summary": "it burns"},
        "endsAt": (Utc::now() + TimeDelta::hours(1)).to_rfc3339(),
    })
}

fn over(name: &str) -> Value {
    json!({"labels": {"alertname": name, "severity": "page"}, "endsAt": Utc::now().to_rfc3339()})
}

fn silence(name: &str) -> Value {
    json!({
        "matchers": [{"name": "alertname", "value": name, "isRegex": false, "isEqual": true}],
        "startsAt": Utc::now().to_rfc3339(), "endsAt": (Utc::now() + TimeDelta::hours(1)).to_rfc3339(),
        "createdBy": "ops", "comment": "planned work: Überprüfung",
    })
}

/// Waits until the server answers, whichever of the two it is.
fn started(program: &str, command: &[String], web: &str, home: &Path) -> Node {
    let mut command = command.to_vec();
    program.clone_into(&mut command[0]);
    let node = Node::new(program, web, home, command);
    node.start();
    wait_for("the server answers", Duration::from_secs(30), || node.get("/api/v2/status"));
    node
}

/// Silences by id, as the API shows them.
fn silences(node: &Node) -> BTreeMap<String, Value> {
    let list = node.get("/api/v2/silences").unwrap();
    list.as_array().unwrap().iter().map(|s| (s["id"].as_str().unwrap().to_owned(), s.clone())).collect()
}

fn count(notifications: &[Notification], name: &str, status: &str) -> usize {
    notifications.iter().filter(|t| t.status() == status && t.alerts("alertname").iter().any(|n| n == name)).count()
}

fn wait_notified(hook: &Hook, name: &str, status: &str) {
    hook.wait(&format!("{name} is told as {status}"), |notifications| {
        (count(notifications, name, status) > 0).then_some(())
    });
}

#[test]
#[ignore = "long tier"]
fn migrating_both_ways_keeps_silences_and_repeats_no_notification() {
    let Some(theirs) = peer("alertmanager") else { return };
    let theirs = theirs.to_str().unwrap().to_owned();
    let hook = Hook::start();
    let dir = tempfile::tempdir().unwrap();
    cluster::prepare(dir.path(), &config(&hook));
    let web = format!("127.0.0.1:{}", cluster::free_ports(1)[0]);
    let mut flags = cluster::command(dir.path(), "n", &web);
    flags.push("--cluster.listen-address=".to_owned());
    let senders_repeat = |node: &Node, names: &[&str]| {
        assert!(node.post_alerts(&names.iter().map(|name| alert(name)).collect()));
        pass(SOME_FLUSHES);
    };

    // Alertmanager: two alerts are notified, one is silenced, and one silence has expired.
    let node = started(&theirs, &flags, &web, dir.path());
    let quiet = node.post_silence(&silence("Quiet")).unwrap();
    let lifted = node.post_silence(&silence("Lifted")).unwrap();
    assert_eq!(node.request("DELETE", &format!("/api/v2/silence/{lifted}"), None).unwrap().status, 200);
    senders_repeat(&node, &["Disk", "Network", "Quiet"]);
    wait_notified(&hook, "Disk", "firing");
    wait_notified(&hook, "Network", "firing");
    let before = silences(&node);
    assert_eq!(node.stop(), Some(0));

    // Carillon on the same directory, with the same flags.
    let node = started(OURS, &flags, &web, dir.path());
    assert_eq!(silences(&node), before);
    senders_repeat(&node, &["Disk", "Network", "Quiet"]);
    assert_eq!(hook.notifications().len(), 2, "nothing is told again: {:?}", hook.notifications());
    senders_repeat(&node, &["New"]);
    wait_notified(&hook, "New", "firing");
    assert!(node.post_alerts(&json!([over("Disk")])));
    wait_notified(&hook, "Disk", "resolved");
    let later = node.post_silence(&silence("Later")).unwrap();
    let before = silences(&node);
    assert_eq!(node.stop(), Some(0));

    // And back.
    let node = started(&theirs, &flags, &web, dir.path());
    let found = silences(&node);
    assert_eq!(found, before);
    assert!([&quiet, &lifted, &later].iter().all(|id| found.contains_key(*id)));
    senders_repeat(&node, &["Network", "New", "Quiet", "Later"]);
    assert_eq!(hook.notifications().len(), 4, "nothing is told again: {:?}", hook.notifications());
    assert_eq!(node.stop(), Some(0));

    // Carillon again.
    let node = started(OURS, &flags, &web, dir.path());
    assert_eq!(silences(&node), found);
    let listed = |node: &Node| node.get("/api/v2/alerts").unwrap().as_array().unwrap().len();
    assert_eq!(listed(&node), 0, "Alertmanager may have got the end of any stored alert");
    senders_repeat(&node, &["Network", "New", "Quiet", "Later"]);
    let notifications = hook.notifications();
    assert_eq!(notifications.len(), 4, "nothing is told again: {notifications:?}");
    assert_eq!(count(&notifications, "Quiet", "firing") + count(&notifications, "Later", "firing"), 0);
    node.kill();
    assert_eq!(listed(&started(OURS, &flags, &web, dir.path())), 4, "only the first start drops them");
}

#[test]
#[ignore = "long tier"]
fn a_cluster_is_replaced_node_by_node_and_everything_is_notified_once() {
    replace_node_by_node([0, 1, 2], "127.0.0.1", &[]);
}

#[test]
#[ignore = "long tier"]
fn a_cluster_on_ipv6_is_replaced_node_by_node() {
    if std::net::UdpSocket::bind("[::1]:0").is_err() {
        return crate::support::skip("this machine has no IPv6");
    }
    replace_node_by_node([1, 2, 0], "[::1]", &[]);
}

#[test]
#[ignore = "long tier"]
fn a_cluster_with_mutual_tls_and_a_label_is_replaced_node_by_node() {
    let dir = tempfile::tempdir().unwrap();
    let node = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let config = "
tls_server_config: {cert_file: pem, key_file: key, client_ca_file: pem, client_auth_type: RequireAndVerifyClientCert}
tls_client_config: {cert_file: pem, key_file: key, ca_file: pem}
";
    for (name, text) in
        [("pem", node.cert.pem()), ("key", node.signing_key.serialize_pem()), ("tls.yml", config.into())]
    {
        std::fs::write(dir.path().join(name), text).unwrap();
    }
    let tls = format!("--cluster.tls-config={}", dir.path().join("tls.yml").display());
    replace_node_by_node([2, 1, 0], "127.0.0.1", &[&tls, "--cluster.label=blue"]);
}

/// One alert is notified and expires, and the other still waits for its group, when their only Alertmanager ends.
#[test]
#[ignore = "long tier"]
fn alerts_that_only_the_last_alertmanager_had_survive_its_replacement() {
    let Some(theirs) = peer("alertmanager") else { return };
    let (hook, dir, ports) = (Hook::start(), tempfile::tempdir().unwrap(), cluster::free_ports(2));
    let config = config(&hook).replace("1h}", "1h, routes: [{matchers: [alertname=Waiting], group_wait: 6s}]}");
    let start = |program: &str, host: &str| {
        let (home, web) = (dir.path().join(host), format!("{host}:{}", ports[0]));
        cluster::prepare(&home, &config);
        let mut flags = cluster::command(&home, host, &web);
        flags.push(format!("--cluster.listen-address={host}:{}", ports[1]));
        flags.extend([format!("--cluster.peer=127.0.0.1:{}", ports[1]), "--cluster.settle-timeout=1s".to_owned()]);
        started(program, &flags, &web, &home)
    };
    let ending = |name: &str, seconds: i64| {
        let time = |seconds| (Utc::now() + TimeDelta::seconds(seconds)).to_rfc3339();
        json!([{"labels": {"alertname": name}, "startsAt": time(0), "endsAt": time(seconds)}])
    };
    let old = start(theirs.to_str().unwrap(), "127.0.0.1");
    assert!(old.post_alerts(&ending("Expiring", 10)));
    wait_notified(&hook, "Expiring", "firing");
    assert!(old.post_alerts(&ending("Waiting", 3600)));
    let new = start(OURS, "127.0.0.2");
    wait_for("they are one cluster", Duration::from_secs(20), || new.sees(2).then_some(()));
    pass(Duration::from_secs(1));
    assert_eq!(new.get("/api/v2/alerts"), Some(json!([])), "an Alertmanager's alerts are its own while it runs");

    assert_eq!(old.stop(), Some(0));
    wait_notified(&hook, "Waiting", "firing");
    wait_notified(&hook, "Expiring", "resolved");
    assert_eq!(hook.notifications().len(), 3, "{:?}", hook.notifications());
}

fn replace_node_by_node(order: [usize; 3], host: &str, more_flags: &[&str]) {
    let Some(theirs) = peer("alertmanager") else { return };
    let theirs = theirs.to_str().unwrap().to_owned();
    let hook = Hook::start();
    let dir = tempfile::tempdir().unwrap();
    let ports = cluster::free_ports(6);
    let (web, mesh) = ports.split_at(3);
    let place = |i: usize| (dir.path().join(format!("n{i}")), format!("127.0.0.1:{}", web[i]));
    let flags = |i: usize| {
        let (home, web) = place(i);
        let mut flags = cluster::command(&home, &format!("n{i}"), &web);
        flags.push(format!("--cluster.listen-address={host}:{}", mesh[i]));
        flags.extend(["--cluster.peer-timeout=1s", "--cluster.settle-timeout=2s"].map(str::to_owned));
        flags.extend(mesh.iter().map(|port| format!("--cluster.peer={host}:{port}")));
        flags.extend(more_flags.iter().map(|flag| (*flag).to_owned()));
        flags
    };
    let start = |program: &str, i: usize| {
        let (home, web) = place(i);
        started(program, &flags(i), &web, &home)
    };
    (0..3).for_each(|i| cluster::prepare(&place(i).0, &config(&hook)));
    let post = |nodes: &[Node], name: &str| {
        assert!(nodes.iter().filter(|node| node.post_alerts(&json!([alert(name)]))).count() >= 2);
    };

    let mut nodes: Vec<Node> = (0..3).map(|i| start(&theirs, i)).collect();
    cluster::wait_formed(&nodes);
    let id = nodes[0].post_silence(&silence("Quiet")).unwrap();
    wait_for("the silence is everywhere", Duration::from_secs(20), || {
        nodes.iter().all(|node| node.silences().is_some_and(|s| s.contains(&id))).then_some(())
    });
    post(&nodes, "Before");
    post(&nodes, "Quiet");
    wait_notified(&hook, "Before", "firing");
    pass(SOME_FLUSHES);

    for (step, i) in order.into_iter().enumerate() {
        assert_eq!(nodes[i].stop(), Some(0));
        nodes[i] = start(OURS, i);
        assert!(nodes[i].silences().unwrap().contains(&id));
        cluster::wait_formed(&nodes);
        let status = nodes[i].get("/api/v2/status").unwrap();
        let members = status["cluster"]["members"].as_array().unwrap();
        assert_eq!(
            members.iter().filter(|member| member["program"] == "alertmanager").count(),
            2 - step,
            "{members:?}"
        );
        let created = nodes.iter().map(|node| node.post_silence(&silence("Unused")).unwrap()).collect();
        wait_for("each node's silence is on all", Duration::from_secs(70), || {
            nodes.iter().all(|node| node.silences().is_some_and(|known| known.is_superset(&created))).then_some(())
        });
        for (position, node) in (0..).zip(&nodes) {
            assert_eq!(node.metric("alertmanager_peer_position"), Some(f64::from(position)));
        }
        let name = format!("During{i}");
        post(&nodes, &name);
        wait_notified(&hook, &name, "firing");
        post(&nodes, "Before");
        post(&nodes, "Quiet");
        pass(SOME_FLUSHES);
    }
    cluster::wait_formed(&nodes);
    for name in ["Before", "Quiet", "During0", "During1", "During2"] {
        post(&nodes, name);
    }
    post(&nodes, "After");
    wait_notified(&hook, "After", "firing");
    pass(SOME_FLUSHES);

    let notifications = hook.notifications();
    let times = |name: &str| count(&notifications, name, "firing");
    assert_eq!(["Before", "During0", "During1", "During2", "After", "Quiet"].map(times), [1, 1, 1, 1, 1, 0]);
    let log = nodes[order[0]].log();
    assert_eq!(
        ["found an Alertmanager", "the last Alertmanager is gone"].map(|line| log.matches(line).count()),
        [1, 1],
        "{log}"
    );
}
