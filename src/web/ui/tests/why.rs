//! Tests of what Why says about routes and inhibitions, and of how the web UI names an integration.

use serde_json::Value;

use super::*;
use crate::{
    alert::Labels,
    web::{api::testing::api, ui::testing::unescaped},
};

const RECEIVERS: &str = "receivers: [{name: chat}, {name: pager}, {name: mail}]";

/// Parses the labels of an alert that is written as `Name label=value ...`.
fn pairs(alert: &str) -> Vec<(&str, &str)> {
    alert.split(' ').map(|pair| pair.split_once('=').unwrap_or(("alertname", pair))).collect()
}

fn path_of(alert: &str) -> String {
    format!("/why/{}", Labels::from_pairs(pairs(alert)).fingerprint())
}

async fn site(config: &str, alerts: &[&str]) -> Browser {
    let browser = Browser::of(api(config), &WebOptions::default(), "");
    for alert in alerts {
        browser.post_labels(&[&pairs(alert)]).await;
    }
    browser
}

/// Returns the JSON that `carillonctl why` gets for `alert`.
async fn answer(browser: &Browser, alert: &str) -> Value {
    serde_json::from_str(&browser.page(&format!("{}?format=json", path_of(alert))).await).unwrap()
}

async fn mismatches(routes: &str, alert: &str) -> Vec<String> {
    let browser = site(&format!("route: {{receiver: chat, routes: [{routes}]}}\n{RECEIVERS}"), &[alert]).await;
    let answer = answer(&browser, alert).await;

    let lines = answer["steps"][1]["texts"].as_array().unwrap().iter().filter_map(Value::as_str);
    lines.filter(|line| line.starts_with("Not to")).map(str::to_owned).collect()
}

#[tokio::test]
async fn a_forgotten_continue_is_named_and_no_label_is_blamed_for_it() {
    let routes = "{matchers: [team=db]}, {matchers: [severity=critical], receiver: pager}, \
                  {matchers: [tier=payments], receiver: pager}";

    assert_eq!(
        mismatches(routes, "A team=db severity=critical").await,
        ["Not to pager: its route matches, but team=db comes first and has no continue."]
    );
    assert_eq!(
        mismatches(routes, "A team=db severity=warning").await,
        ["Not to pager: its route needs severity=critical. Even then, team=db comes first and has no continue."]
    );
    assert_eq!(mismatches(routes, "A severity=warning").await, ["Not to pager: its route needs severity=critical."]);
}

#[tokio::test]
async fn each_earlier_route_that_takes_the_alert_is_named_at_any_depth() {
    let routes = "{matchers: [team=db]}, {matchers: [dc=x], routes: [{receiver: mail}, {receiver: pager}]}";

    assert_eq!(
        mismatches(routes, "A team=db dc=x").await,
        [
            "Not to mail: its route matches, but team=db comes first and has no continue.",
            "Not to pager: its route matches, but team=db, the route to mail without matchers come first and have no \
             continue."
        ]
    );
}

#[tokio::test]
async fn an_earlier_route_is_not_blamed_if_the_needed_label_would_not_match_it() {
    let routes = "{matchers: [team=db]}, {matchers: [team=web], receiver: mail}";

    assert_eq!(mismatches(routes, "A team=db").await, ["Not to mail: its route needs team=web."]);
}

#[tokio::test]
async fn an_inhibition_names_what_tells_its_source_from_the_alert() {
    let rule = "{source_matchers: [severity=critical], target_matchers: [severity=warning], equal: [namespace]}";
    let config = format!("route: {{receiver: chat}}\ninhibit_rules: [{rule}]\n{RECEIVERS}");
    let target = "Disk namespace=m severity=warning instance=a mountpoint=/ pod=node-exporter-1";

    for (source, name) in [
        ("Disk instance=b mountpoint=/ pod=node-exporter-2", "Disk severity=critical instance=b"),
        ("Disk instance=b mountpoint=/var pod=node-exporter-2", "Disk severity=critical mountpoint=/var instance=b"),
        ("Disk instance=a mountpoint=/ pod=node-exporter-1", "Disk severity=critical"),
        ("Crash pod=db-0 job=kube-state-metrics", "Crash pod=db-0 namespace=m"),
    ] {
        let browser = site(&config, &[&format!("{source} namespace=m severity=critical"), target]).await;

        let verdict = format!("Not notified: inhibited by {name}, rule 1.");
        assert_eq!(answer(&browser, target).await["verdict"], verdict.as_str());
        assert!(browser.page("/alerts?state=inhibited").await.contains(&format!("{name}, rule 1")), "{name}");
    }
}

#[tokio::test]
async fn an_inhibiting_alert_that_only_lacks_a_label_is_named_by_the_missing_label() {
    let rule = r#"{source_matchers: ['zone=""'], target_matchers: ['zone!=""']}"#;
    let config = format!("route: {{receiver: chat}}\ninhibit_rules: [{rule}]\n{RECEIVERS}");
    let browser = site(&config, &["Down dc=x", "Down dc=x zone=1"]).await;

    let answer = answer(&browser, "Down dc=x zone=1").await;
    assert_eq!(answer["verdict"], "Not notified: inhibited by Down without zone, rule 1.");
}

#[tokio::test]
async fn an_integration_has_an_index_only_beside_another_of_its_kind() {
    let config = "
route: {receiver: chat}
receivers:
  - name: chat
    slack_configs: [{api_url: 'http://127.0.0.1/'}]
    webhook_configs: [{url: 'http://127.0.0.1/a'}, {url: 'http://127.0.0.1/b'}]
";
    let browser = site(config, &["A"]).await;

    for path in [path_of("A").as_str(), "/status", "/routes?labels=alertname%3DA"] {
        let page = browser.page(path).await;
        assert!(page.contains("webhook[0]") && page.contains("webhook[1]"), "{path}: {page}");
        assert!(page.contains("slack") && !page.contains("slack[0]"), "{path}: {page}");
    }
}

#[tokio::test]
async fn routes_show_the_labels_that_they_have_read_and_a_route_that_is_muted_now() {
    let browser = Browser::new();
    let headline = async |labels: &str| {
        let page = browser.page(&format!("/routes?labels={}", escaped(labels))).await;
        Vec::from_iter(list::texts(&page.replace("<br>", " "), "note", "</p>").iter().map(|text| unescaped(text)))
    };

    assert_eq!(
        headline("Down{team='web'}").await,
        [r#"Goes to team-web (nobody is notified). Read as alertname="Down" team="web""#]
    );
    assert_eq!(
        headline("team=night").await,
        [r#"Goes to default (muted by time now) (nobody is notified). Read as team="night""#]
    );
    assert!(headline("team==web").await[0].ends_with(r#"Read as team="=web""#));
    assert!(headline(r#"path="C:\\new \"x\"""#).await[0].ends_with(r#"Read as path="C:\\new \"x\"""#));
    assert_eq!(headline("team=~web").await, [""; 0]);
}

#[tokio::test]
async fn the_link_to_the_tree_keeps_any_labels() {
    let labels = [("alertname", "A"), ("team", "web"), ("a b", "“x”\t'y' {z}, c=\"\\\n")];
    let browser = Browser::new();
    browser.post_labels(&[&labels]).await;

    let why = browser.page(&format!("/why/{}", Labels::from_pairs(labels).fingerprint())).await;
    let tree = links(&why).into_iter().find(|link| link.contains("routes?labels=")).unwrap();
    assert!(browser.page(&resolved("/why/x", &tree)).await.contains("Goes to <b><bdi>team-web"));
}

#[tokio::test]
async fn the_hand_over_names_an_alert_of_an_unknown_severity_beside_many_warnings() {
    let config = "{route: {receiver: r}, receivers: [{name: r, webhook_configs: [{url: 'http://127.0.0.1/'}]}]}";
    let mut alerts: Vec<String> = (0..20).map(|n| format!("Warning{n} severity=warning")).collect();
    alerts.push("ShopErrors severity=pageteam".to_owned());
    let browser = site(config, &Vec::from_iter(alerts.iter().map(String::as_str))).await;

    assert!(browser.page("/report").await.contains("- ShopErrors (pageteam), since"));
}

#[tokio::test]
async fn a_child_route_that_drops_is_named_only_for_the_alerts_that_it_takes() {
    let config = "
route: {receiver: chat, routes: [{matchers: ['team=~web'], receiver: web, routes: [{matchers: [env!=prod], receiver: drop}]}]}
receivers:
  - {name: chat, webhook_configs: [{url: 'http://127.0.0.1/'}]}
  - {name: web, webhook_configs: [{url: 'http://127.0.0.1/'}]}
  - {name: drop}";
    let alerts = ["A env=production team=web", "B team=db"];
    let browser = site(config, &alerts).await;

    let [dropped, other] =
        [answer(&browser, alerts[0]).await.to_string(), answer(&browser, alerts[1]).await.to_string()];
    assert!(dropped.contains("Not to web: its child route env!=prod takes the alert."), "{dropped}");
    assert!(!other.contains("Not to drop"), "{other}");
}
