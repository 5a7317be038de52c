//! Tests of the wall screen's tiles, and of the problems that the wall and the header must not hide.

use serde_json::json;

use super::{
    list::{parts, silence, texts},
    *,
};
use crate::web::api::testing::api;

const SAMPLE: &str = include_str!("../../../../tests/samples/kube-prometheus-stack.json");

fn with_route(route: &str) -> Browser {
    let config = format!("route: {{receiver: r, {route}}}\nreceivers: [{{name: r}}]");
    Browser::of(api(&config), &WebOptions::default(), "")
}

async fn titles(browser: &Browser, query: &str) -> Vec<String> {
    let wall = browser.page(&format!("/alerts?wall=1{query}")).await;
    let plain = |html: &str| html.replace("<bdi>", "").replace("</bdi>", "").trim().to_owned();
    wall.split("<header><h2>").skip(1).map(|rest| plain(rest.split("</h2>").next().unwrap())).collect()
}

/// Posts an alert that expires almost at once, and waits until it has expired.
async fn run_out(browser: &Browser, labels: serde_json::Value) {
    let end = browser.api.clock.now() + chrono::TimeDelta::milliseconds(200);
    browser.post_alerts(&json!([{"labels": labels, "endsAt": end}]).to_string()).await;
    while browser.api.clock.now() <= end {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn tiles_follow_the_chosen_grouping_or_else_the_root_route() {
    let browser = with_route("group_by: [namespace]");
    browser.post_alerts(SAMPLE).await;

    let namespaces = ["db", "monitoring", "shop", "batch", "kube-system", "no namespace", "search"];
    assert_eq!(titles(&browser, "").await, namespaces);
    assert_eq!(titles(&browser, "&filter=namespace%3Ddb").await, ["db"]);
    assert_eq!(titles(&browser, "&view=custom&group=team").await, ["payments", "no team"]);
    assert_eq!(titles(&browser, "&view=custom&group=team,cluster").await, ["payments prod-eu", "prod-eu"]);
    assert_eq!(titles(&browser, "&view=custom&group=").await, ["all alerts"]);
}

#[tokio::test]
async fn a_root_without_grouping_labels_gives_one_tile() {
    for route in ["group_by: []", "group_by: ['...']"] {
        let browser = with_route(route);
        browser.post_alerts(SAMPLE).await;
        assert_eq!(titles(&browser, "").await, ["all alerts"], "{route}");
    }
}

#[tokio::test]
async fn a_tile_of_one_name_says_what_tells_its_alerts_apart() {
    let browser = with_route("group_by: [alertname]");
    browser.post_alerts(SAMPLE).await;

    let wall = browser.page("/alerts?wall=1&filter=alertname%3DKubePersistentVolumeFillingUp").await;
    let tile = parts(&wall, "tile r0", "</section>")[0];
    assert!(tile.contains("<bdi>data-postgres-0 · worker-1<") && tile.contains("<bdi>data-postgres-1 · "), "{tile}");

    browser.post_labels(&[&[("alertname", "Bare"), ("severity", "warning")]]).await;
    assert!(browser.page("/alerts?wall=1&filter=alertname%3DBare").await.contains("<bdi>warning</bdi> <span>"));

    for n in 0..60 {
        browser.post_labels(&[&[("alertname", "Storm"), ("severity", "critical"), ("shard", &n.to_string())]]).await;
    }
    let wall = browser.page("/alerts?wall=1&filter=alertname%3DStorm").await;
    assert!(wall.contains("data-urgent=\"1\" data-total=\"60\">") && wall.contains("and 24 more"), "{wall}");
    assert!(wall.contains("<bdi>shard="), "{wall}");
}

#[tokio::test]
async fn a_storm_of_one_name_folds_no_other_name_and_nothing_lesser_is_shown_beside_it() {
    for grouping in ["alertname, instance", "instance"] {
        let browser = with_route(&format!("group_by: [{grouping}]"));
        let post = async |name: &str, host: &str, severity: &str| {
            browser.post_labels(&[&[("alertname", name), ("instance", host), ("severity", severity)]]).await;
        };
        for n in 0..50 {
            post("HostDown", &format!("host-{n}"), "critical").await;
        }
        post("RaidDegraded", "store-1", "critical").await;
        post("HighLoad", "host-0", "warning").await;

        let wall = browser.page("/alerts?wall=1").await;
        let tiles = parts(&wall, "tiles", "</form>")[0];
        assert!(tiles.contains("RaidDegraded") && !tiles.contains("HighLoad"), "{grouping}");
    }
}

#[tokio::test]
async fn tiles_by_alertname_give_the_spare_lines_to_critical_alerts() {
    let browser = with_route("group_by: [alertname]");
    for (name, severity) in [("Down", "critical"), ("Note", "info")] {
        for n in 0..20 {
            browser.post_labels(&[&[("alertname", name), ("host", &n.to_string()), ("severity", severity)]]).await;
        }
    }

    let wall = browser.page("/alerts?wall=1").await;
    assert!(parts(&wall, "tile r0", "</section>")[0].contains("and 8 more") && wall.contains("and 19 more"), "{wall}");
}

#[tokio::test]
async fn a_filtered_wall_without_a_firing_alert_has_a_headline() {
    let browser = with_route("group_by: [team]");
    let headline = async |class: &str| texts(&browser.page("/alerts?wall=1&filter=team%3Ddb").await, class, "</h2>");
    assert_eq!(headline("verdict w").await, ["No alert matches this filter."]);

    browser.post_labels(&[&[("alertname", "A"), ("team", "web")]]).await;
    assert_eq!(headline("verdict q").await, ["No alert matches this filter."]);

    browser.post_labels(&[&[("alertname", "A"), ("team", "db")]]).await;
    silence(&browser, "team", "db", "known").await;
    assert!(headline("verdict q").await[0].starts_with("1 alert fires, silenced until"));
}

#[tokio::test]
async fn an_expired_heartbeat_replaces_the_all_clear_with_a_warning() {
    let browser = with_route("group_by: [namespace]");
    let warnings = async |path: &str| texts(&browser.page(path).await, "verdict w", "</h2>");
    let warning = ["Watchdog has run out. Alerts may be missing."];

    run_out(&browser, json!({"alertname": "InfoInhibitor"})).await;
    assert!(warnings("/alerts?wall=1").await.is_empty(), "it comes and goes with info alerts");

    run_out(&browser, json!({"alertname": "Watchdog", "cluster": "eu", "severity": "none"})).await;
    for path in ["/alerts", "/alerts?wall=1", "/alerts?wall=1&filter=team%3Ddb&filter=severity%3Dcritical"] {
        assert_eq!(warnings(path).await, warning, "{path}");
        assert!(!browser.page(path).await.contains("Nothing is firing"), "{path}");
    }
    assert!(warnings("/alerts?wall=1&filter=cluster%3Dus").await.is_empty());

    // Another cluster's heartbeat and alerts do not remove the warning.
    browser.post_labels(&[&[("alertname", "Watchdog"), ("cluster", "us")]]).await;
    assert_eq!(warnings("/alerts?wall=1").await, warning);
    assert_eq!(warnings("/alerts").await, warning);
    browser.post_labels(&[&[("alertname", "DiskFull"), ("cluster", "us")]]).await;
    assert!(browser.page("/alerts?wall=1").await.contains("<bdi>Watchdog cluster=eu</bdi> ended"));

    browser.post_labels(&[&[("alertname", "Watchdog"), ("cluster", "eu"), ("severity", "none")]]).await;
    assert!(warnings("/alerts?wall=1").await.is_empty(), "it is back");
}

#[tokio::test]
async fn a_silence_dismisses_the_warning_about_an_expired_heartbeat() {
    let browser = with_route("group_by: [namespace]");
    run_out(&browser, json!({"alertname": "Watchdog", "cluster": "old"})).await;
    silence(&browser, "cluster", "old", "taken down").await;

    assert_eq!(texts(&browser.page("/alerts?wall=1").await, "verdict", "</h2>"), ["Nothing is firing."]);
}

#[tokio::test]
async fn an_expired_expected_alert_is_reported_until_its_missing_alert_fires() {
    let browser = with_route("routes: [{matchers: [alertname=ExpectedAlertMissing, expected=Backup]}]");
    run_out(&browser, json!({"alertname": "Backup"})).await;
    assert!(browser.page("/alerts?wall=1").await.contains("Backup has run out."));

    let alarm = [("alertname", "ExpectedAlertMissing"), ("expected", "Backup"), ("severity", "critical")];
    browser.post_labels(&[&alarm]).await;
    let wall = browser.page("/alerts?wall=1").await;
    assert!(wall.contains("Backup is missing") && !wall.contains("has run out"), "{wall}");
}

#[tokio::test]
async fn a_failed_reload_is_in_the_header_of_every_view() {
    let browser = Browser::new();
    let views = [
        "/alerts",
        "/alerts?wall=1",
        "/ui/live",
        "/silences",
        "/why",
        "/report",
        "/timeline",
        "/cluster",
        "/routes",
        "/status",
    ];

    for has_failed in [true, false] {
        browser.api.metrics.config_last_reload_successful.set(i64::from(!has_failed));
        for path in views {
            let page = browser.page(path).await;
            assert_eq!(page.contains("<b>reload failed</b>"), has_failed, "{path}");

            let shows_configuration = ["/cluster", "/routes"].contains(&path);
            assert_eq!(page.contains("It still runs the configuration"), has_failed && shows_configuration, "{path}");
        }
        assert_eq!(browser.page("/cluster").await.contains("class=\"verdict w\""), has_failed);
    }
}

#[tokio::test]
async fn a_line_has_the_age_of_its_oldest_alert() {
    let browser = with_route("group_by: [team]");
    let start = browser.api.clock.now() - chrono::TimeDelta::hours(3);
    let alerts = json!([{"labels": {"alertname": "A", "pod": "1"}, "startsAt": start}, {"labels": {"alertname": "A"}}]);
    browser.post_alerts(&alerts.to_string()).await;

    let wall = browser.page("/alerts?wall=1").await;
    assert!(wall.contains("<b>×2</b> <span>3 h</span>"), "{wall}");
}

#[tokio::test]
async fn the_tiles_have_the_alerts_that_the_headline_counts() {
    let browser = with_route("group_by: [team]");
    browser.post_labels(&[&[("alertname", "A"), ("team", "db")], &[("alertname", "B"), ("team", "web")]]).await;
    silence(&browser, "team", "db", "known").await;

    assert_eq!(titles(&browser, "").await, ["web"]);
    assert_eq!(titles(&browser, "&state=silenced").await, ["db"]);
    let wall = browser.page("/alerts?wall=1&state=silenced").await;
    assert!(wall.contains("<h1>1 silenced</h1>") && wall.contains("<bdi>A</bdi> <span>silenced</span>"), "{wall}");
}
