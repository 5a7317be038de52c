//! Tests that the editor says what a silence covers: the labels that a scope drops, and heartbeats.

use super::*;
use crate::{
    alert::{Labels, matcher::MatchOp},
    state::silence::{Draft, MatcherText, User},
    web::{api::testing::api, ui::testing::post_many},
};

fn not_ready(node: &str) -> [(&str, &str); 6] {
    [
        ("alertname", "KubeNodeNotReady"),
        ("node", node),
        ("instance", "10.42.1.17:8080"),
        ("job", "kube-state-metrics"),
        ("service", "kube-state-metrics"),
        ("severity", "warning"),
    ]
}

fn id(labels: &[(&str, &str)]) -> String {
    Labels::from_pairs(labels.iter().copied()).fingerprint().to_string()
}

/// The texts of the editor's scopes.
fn scopes(page: &str) -> Vec<&str> {
    let buttons = page.split_once("acts scopes").unwrap().1.split("</p>").next().unwrap();
    buttons.split("</a>").filter_map(|link| link.rsplit_once('>')?.1.split_once(" (")).map(|(text, _)| text).collect()
}

#[tokio::test]
async fn a_scope_is_named_by_the_labels_that_it_drops() {
    for (labels, wider) in [
        (&not_ready("worker-1")[..], &["This alert on any instance or node", "Everything named KubeNodeNotReady"][..]),
        (&[("alertname", "A"), ("job", "j"), ("node", "n")], &["This alert on any node", "Everything named A"]),
        (&[("job", "j"), ("pod", "p"), ("uid", "u"), ("node", "n")], &["This alert on any node, pod or uid"]),
        (&[("alertname", "A"), ("service", "s")], &["Everything named A"]),
        (&[("alertname", "A"), ("node", "n")], &["Everything named A"]),
        (&[("node", "n")], &[]),
    ] {
        let browser = Browser::new();
        browser.post_labels(&[labels]).await;
        let page = browser.page(&format!("/silences/new?from={}", id(labels))).await;

        let name = crate::web::ui::shared::naming::alert_summary(&Labels::from_pairs(labels.iter().copied()));
        assert_eq!(scopes(&page), [&[&*format!("Only this alert: {name}")], wider].concat());
    }
}

#[tokio::test]
async fn later_alerts_are_named_by_the_dropped_labels_too() {
    let browser = Browser::new();
    browser.post_labels(&[&not_ready("worker-1"), &not_ready("worker-2")]).await;

    let list = browser.page("/alerts").await;
    let group = links(&list).into_iter().find(|link| link.contains("silences/new") && link.contains("from=g-"));
    let editor = browser.page(&resolved("/alerts", &group.unwrap())).await;
    assert_eq!(scopes(&editor)[1], "Also later ones like them, on any node");

    let confirmation = browser.page(&format!("/silences/acknowledge?from={}", id(&not_ready("worker-1")))).await;
    assert!(confirmation.contains("later ones like them, on any instance or node</label>"), "{confirmation}");
}

#[tokio::test]
async fn a_scope_names_every_dropped_label_in_full() {
    let browser = Browser::new();
    let names = Vec::from_iter((10..25).map(|n| format!("label_app_kubernetes_io_with_a_very_long_name_{n}")));
    let mut labels = Vec::from_iter(names.iter().map(|name| (name.as_str(), "x")));
    labels.push(("alertname", "A"));
    browser.post_labels(&[&labels, &[("alertname", "A")]]).await;
    // The first alert of the group decides which labels get a line.
    browser.post_labels(&[&[("alertname", "A"), ("severity", "critical")]]).await;

    let list = browser.page("/alerts?view=custom").await;
    let group = links(&list).into_iter().find(|link| link.contains("silences/new") && link.contains("from=g-"));
    let editor = browser.page(&resolved("/alerts", &group.unwrap())).await;
    let expected = format!("Also later ones like them, on any {} or {}", names[..14].join(", "), names[14]);
    assert_eq!(scopes(&editor)[1], expected);
}

#[tokio::test]
async fn the_editor_names_a_heartbeat_that_its_preview_only_counts() {
    let browser = Browser::new();
    let watchdog = [("alertname", "Watchdog"), ("cluster", "staging"), ("severity", "none")];
    let other = [("alertname", "PodDown"), ("cluster", "prod"), ("severity", "warning")];
    browser.post_labels(&[&watchdog, &other]).await;
    for pod in 0..10 {
        let pod = pod.to_string();
        let labels = [("alertname", "PodDown"), ("cluster", "staging"), ("severity", "warning"), ("pod", &pod)];
        browser.post_labels(&[&labels]).await;
    }

    for (path, is_covered) in [
        ("/silences/new?filter=cluster%3Dstaging".to_owned(), true),
        ("/ui/preview?n=cluster&o=%3D&v=staging&on=0".to_owned(), true),
        ("/ui/preview?n=cluster&o=%3D&v=staging&on=0&sa=2090-01-01T00:00".to_owned(), true),
        (format!("/silences/new?pick={}&pick={}", id(&watchdog), id(&other)), true),
        ("/silences/new?filter=cluster%3Dprod".to_owned(), false),
        ("/silences/new?filter=cluster%3Dstaging&filter=alertname!%3DWatchdog".to_owned(), false),
    ] {
        let page = browser.page(&path).await;

        assert_eq!(page.contains("Watchdog</bdi> is a heartbeat"), is_covered, "{path}");
        assert_eq!(page.contains("Covers a heartbeat"), is_covered, "{path}");
    }
}

#[tokio::test]
async fn expected_alerts_and_those_for_a_dead_mans_switch_are_heartbeats() {
    let config = "
route:
  receiver: a
  routes:
    - {matchers: [alertname=ExpectedAlertMissing, expected=Alive], receiver: a}
    - {matchers: [alertname=Ping], receiver: dead-mans-switch}
receivers: [{name: a}, {name: dead-mans-switch}]";
    let browser = Browser::of(crate::web::api::testing::api(config), &WebOptions::default(), "");
    for name in ["Alive", "Ping", "Slow"] {
        browser.post_labels(&[&[("alertname", name), ("dc", "x")]]).await;
    }

    let page = browser.page("/silences/new?filter=dc%3Dx").await;
    assert!(page.contains("<b><bdi>Alive</bdi>, <bdi>Ping</bdi> are heartbeats"), "{page}");
}

#[tokio::test]
async fn the_editor_shows_its_forecast_once() {
    let browser = Browser::new();
    browser.post_labels(&[&not_ready("worker-1")]).await;
    let page = browser.page("/silences/new?filter=node%3Dworker-1").await;

    let shown = page.split("<p ").filter(|text| text.contains(">Ends <b>") && !text.starts_with("hidden"));
    assert_eq!(shown.count(), 1);
}

#[tokio::test]
async fn the_editor_says_that_it_made_no_forecast_if_each_alert_meets_many_expressions() {
    for (pattern, is_checked) in [(".*jobN-.*", false), ("jobN-.*", true)] {
        let config = "{route: {receiver: r}, receivers: [{name: r, webhook_configs: [{url: 'http://127.0.0.1:1/'}]}]}";
        let browser = Browser::of(api(config), &WebOptions::default(), "");
        let now = browser.api.clock.now();
        for job in 0..1000 {
            let value = pattern.replace('N', &job.to_string());
            let matchers = vec![MatcherText { op: MatchOp::Regex, name: "n".to_owned(), value }];
            let draft = Draft::acknowledgement(matchers, "a".to_owned(), "", now);
            let id = browser.api.silences.set(draft, &User::default()).await.unwrap();
            browser.api.silences.expire(id.as_str(), &User::default()).await.unwrap();
        }
        post_many(&browser.api, "Storm", 1001).await;

        let page = browser.page("/silences/new?filter=alertname%3DStorm").await;
        assert!(page.contains("Silences 1,001 alerts now"), "{page}");
        assert_eq!(
            (page.contains("If nothing else changes"), page.contains("was not checked")),
            (is_checked, !is_checked)
        );
    }
}
