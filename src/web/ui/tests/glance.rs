//! Tests of what the list and the wall screen show at a glance.

use serde_json::json;

use super::{
    choices::member,
    list::{parts, texts, with_alerts},
    *,
};
use crate::web::{
    api::{ClusterStatus, testing::clustered_api},
    ui::testing::{CONFIG, post_many},
};

#[tokio::test]
async fn a_long_group_shows_its_critical_rows_and_a_few_different_others() {
    let critical: Vec<String> = (0..6).map(|n| format!("Down pod={n} severity=critical")).collect();
    let browser = with_alerts(&Vec::from_iter(critical.iter().map(String::as_str))).await;
    let path = "/alerts?view=custom&group=";

    post_many(&browser.api, "Rare", 1).await;
    post_many(&browser.api, "Crash", 4).await;
    assert!(!browser.page(path).await.contains("folded rest"), "a fold of one row saves no line");

    post_many(&browser.api, "Crash", 12).await;
    let page = browser.page(path).await;
    let (shown, rest) = page.split_once("folded rest").unwrap();
    assert_eq!([shown, rest].map(|part| part.matches("<li class=\"a\"").count()), [10, 9]);
    assert_eq!(texts(&page, "folded rest", "</summary>"), ["9 more Crash ×9"]);
    assert_eq!(texts(&page, "x", "<span class=\"gx")[0].trim_end(), "No group labels 19 alerts");
}

#[tokio::test]
async fn the_wall_is_all_clear_with_heartbeats_but_not_with_an_alert_that_one_is_missing() {
    let browser = with_alerts(&["Watchdog severity=none", "InfoInhibitor", "DeadMansSwitch severity=critical"]).await;
    let wall = browser.page("/alerts?wall=1").await;
    assert_eq!(texts(&wall, "verdict", "</h2>"), ["Nothing is firing, except heartbeats."]);
    assert!(texts(&wall, "heartbeats two", "</p>")[0].ends_with("DeadMansSwitch, InfoInhibitor, Watchdog"));
    assert!(browser.page("/ui/live?wall=1").await.contains("<h1>0 firing</h1>"));
    assert_eq!(texts(&browser.page("/alerts").await, "sum", "</div>"), ["0 firing 3 heartbeats"]);

    browser.post_labels(&[&[("alertname", "WatchdogMissing"), ("severity", "critical")]]).await;
    let wall = browser.page("/alerts?wall=1").await;
    assert!(wall.contains("<h1>1 firing</h1>") && !wall.contains("Nothing is firing"));
    assert_eq!(parts(&wall, "tile r0", "</section>").len(), 1);
}

#[tokio::test]
async fn an_empty_list_says_if_it_holds_only_for_this_node_or_filter() {
    let over = json!([{"labels": {"alertname": "A"}, "endsAt": "2020-01-01T01:00:00Z"}]).to_string();
    let alive = 1;
    let down = 5;

    for (settled, peer, class, scope) in [
        (true, alive, "verdict", ""),
        (true, down, "verdict w", " on this node"),
        (false, alive, "verdict w", " on this node"),
    ] {
        let members = vec![member(0), member(peer)];
        let cluster = ClusterStatus { name: Some("n0".into()), settled, members, ..ClusterStatus::default() };
        let browser = Browser::of(clustered_api(CONFIG, cluster), &WebOptions::default(), "");
        browser.post_alerts(&over).await;

        for path in ["/alerts", "/alerts?wall=1"] {
            assert_eq!(texts(&browser.page(path).await, class, "</h2>"), [format!("Nothing is firing{scope}.")]);
        }
        let filtered = browser.page("/alerts?wall=1&receiver=default").await;
        assert_eq!(texts(&filtered, "sum", "</div>"), [format!("0 firing{scope} with this filter")]);
        assert!(filtered.contains("receiver: default"));
    }
}
