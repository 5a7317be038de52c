//! A node of an earlier release and one of this build form one cluster. `CARILLON_PREVIOUS` names the earlier program, which
//! takes too long to build in CI. `coordination::tests::upgrade` checks the same from recorded traffic.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use serde_json::json;

use crate::{
    support::{
        cluster::{LocalCluster, Node},
        hook::Hook,
        pass, wait_for,
    },
    timeline,
};

/// Longer than the second node would take to send a duplicate.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(5);

fn silence(node: &Node) -> String {
    let at = |hours| (chrono::Utc::now() + chrono::TimeDelta::hours(hours)).to_rfc3339();
    let silence = json!({
        "matchers": [{"name": "instance", "value": node.name, "isRegex": false}],
        "startsAt": at(0), "endsAt": at(1), "createdBy": "ops", "comment": "upgrade",
    });
    node.post_silence(&silence).expect("the silence is accepted")
}

/// `old` is the index, and so the position, of the node that runs the earlier release.
fn mixed_cluster(old: usize) {
    let previous = std::env::var("CARILLON_PREVIOUS").expect("CARILLON_PREVIOUS names the earlier program");
    let hook = Hook::start();
    let config = json!({
        "route": {"receiver": "team", "group_wait": "1s", "group_interval": "1s"},
        "receivers": [{"name": "team", "webhook_configs": [{"url": hook.url()}]}],
    });
    let mut cluster = LocalCluster::new(2, &config.to_string(), &[]);
    cluster.nodes[old].set_program(&previous);
    cluster.start();

    let silences: Option<BTreeSet<String>> = Some(cluster.nodes.iter().map(silence).collect());
    wait_for("both nodes have both silences", Duration::from_secs(10), || {
        cluster.nodes.iter().all(|node| node.silences() == silences).then_some(())
    });

    let alerts = json!([{"labels": {"alertname": "Upgrade"}}]);
    assert!(cluster.nodes.iter().all(|node| node.post_alerts(&alerts)));
    let notifications = || hook.wait("a notification", |all| (!all.is_empty()).then_some(all.len()));
    notifications();
    pass(DUPLICATE_WINDOW);
    assert_eq!(notifications(), 1);
    for node in &cluster.nodes {
        assert_eq!(node.metric("alertmanager_cluster_malformed_total"), Some(0.0), "{}", node.log());
    }

    // Upgraded and alone, the old node has only its own data directory to go by.
    cluster.nodes.iter().for_each(|node| assert_eq!(node.stop(), Some(0)));
    let node = &mut cluster.nodes[old];
    node.set_program(env!("CARGO_BIN_EXE_carillon"));
    node.start();
    wait_for("the upgraded node settles", Duration::from_secs(30), || node.sees(1).then_some(()));
    assert_eq!(node.silences(), silences);
    assert_eq!(node.get("/api/v2/alerts").unwrap()[0]["labels"], alerts[0]["labels"]);
    pass(DUPLICATE_WINDOW);
    assert_eq!(notifications(), 1);
}

#[test]
#[ignore = "needs an earlier release in CARILLON_PREVIOUS"]
fn the_earlier_release_notifies_and_this_build_does_not_repeat_it() {
    mixed_cluster(0);
}

#[test]
#[ignore = "needs an earlier release in CARILLON_PREVIOUS"]
fn this_build_notifies_and_the_earlier_release_does_not_repeat_it() {
    mixed_cluster(1);
}

#[test]
#[ignore = "needs an earlier release in CARILLON_PREVIOUS"]
fn the_earlier_release_shares_history_and_reads_the_log_after_a_rollback() {
    let previous = std::env::var("CARILLON_PREVIOUS").expect("CARILLON_PREVIOUS names the earlier program");
    let hook = Hook::start();
    let mut cluster = LocalCluster::new(2, &timeline::config(&hook), &[]);
    cluster.nodes[0].set_program(&previous);
    cluster.start();
    let got = timeline::play(&cluster.nodes, &hook);

    let mixed = timeline::json_of(&cluster.nodes[1]);
    assert_eq!(timeline::notifications(&mixed), got);
    assert!(
        !mixed["gaps"].to_string().contains("did not answer") && mixed.to_string().contains("\"made\""),
        "{mixed:#}"
    );

    let check = |node: &Node| {
        let report = node.get("/api/v2/carillon/report").unwrap();
        assert_eq!([&report["total"]["firing"], &report["total"]["resolved"]], [2, 1], "{report}");
        assert!(!report["gaps"].to_string().contains("did not answer"), "{report}");

        let page = node.get("/api/v2/carillon/decisions?limit=500").unwrap();
        let decisions = page["decisions"].as_array().unwrap();
        assert!(decisions.iter().any(|it| it["node"] == "n1") && decisions.iter().all(|it| it["receiver"] == "team"));
    };
    check(&cluster.nodes[0]);

    assert_eq!(cluster.nodes[1].stop(), Some(0));
    cluster.nodes[1].set_program(&previous);
    cluster.nodes[1].start();
    cluster.wait_formed();
    check(&cluster.nodes[1]);
    assert!(!cluster.nodes[1].log().contains("damaged"), "{}", cluster.nodes[1].log());
}

#[test]
#[ignore = "needs an earlier release in CARILLON_PREVIOUS"]
fn a_rolling_upgrade_and_the_way_back_under_load_lose_and_repeat_nothing() {
    let previous = std::env::var("CARILLON_PREVIOUS").expect("CARILLON_PREVIOUS names the earlier program");
    let hook = Hook::start();
    let config = json!({
        "route": {"receiver": "team", "group_by": ["alertname"], "group_wait": "1s", "group_interval": "1s"},
        "receivers": [{"name": "team", "webhook_configs": [{"url": hook.url()}]}],
    });
    let mut cluster = LocalCluster::new(3, &config.to_string(), &[]);
    cluster.nodes.iter_mut().for_each(|node| node.set_program(&previous));
    cluster.start();
    let addresses: Vec<String> = cluster.nodes.iter().map(|node| node.web.to_string()).collect();
    let (is_over, mut silences) = (AtomicBool::new(false), BTreeSet::new());
    let count = thread::scope(|scope| {
        let sender = scope.spawn(|| send_until(&is_over, &addresses));
        for program in [env!("CARGO_BIN_EXE_carillon"), &previous] {
            for index in 0..3 {
                pass(Duration::from_secs(4));
                silences.insert(silence(&cluster.nodes[index]));
                assert_eq!(cluster.nodes[index].stop(), Some(0));
                cluster.nodes[index].set_program(program);
                cluster.nodes[index].start();
                cluster.wait_formed();
            }
        }
        is_over.store(true, Ordering::Relaxed);
        sender.join().unwrap()
    });
    pass(DUPLICATE_WINDOW * 2);

    let mut got = BTreeMap::<String, Vec<String>>::new();
    for notification in hook.notifications() {
        got.entry(notification.alerts("alertname").concat()).or_default().push(notification.status().to_owned());
    }
    assert_eq!(got.len(), count);
    got.retain(|_, statuses| statuses != &["firing", "resolved"]);
    assert_eq!(got, BTreeMap::new(), "of {count} alerts");
    assert!(cluster.nodes.iter().all(|node| node.silences().as_ref() == Some(&silences)));
    println!("{count} alerts were notified and resolved once");
}

/// Posts to all nodes as Prometheus does, ten times a second: a new alert, those that fire, and the latest resolutions.
/// Returns their number.
fn send_until(is_over: &AtomicBool, addresses: &[String]) -> usize {
    const FIRING_STEPS: usize = 80;
    let (mut starts, mut ends) = (Vec::new(), Vec::new());
    // The limit ends it if the test has failed.
    for step in 0..2_000 {
        let now = chrono::Utc::now();
        starts.extend((!is_over.load(Ordering::Relaxed)).then_some(now));
        if step >= FIRING_STEPS {
            ends.push(now);
        }
        let alert = |index: usize| {
            let end = ends.get(index).copied().unwrap_or(now + chrono::TimeDelta::minutes(4));
            json!({"labels": {"alertname": format!("Load{index}")}, "startsAt": starts[index], "endsAt": end})
        };
        let alerts: serde_json::Value = (ends.len().saturating_sub(FIRING_STEPS)..starts.len()).map(alert).collect();
        for address in addresses {
            // One node may be down.
            let _ = crate::support::http::request(address, "POST", "/api/v2/alerts", Some(&alerts.to_string()));
        }
        if ends.len() == starts.len() {
            break;
        }
        pass(Duration::from_millis(100));
    }
    starts.len()
}
