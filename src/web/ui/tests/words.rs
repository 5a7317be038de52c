//! Tests that counts, links and sentences say what is true of the list or the node that they are about.

use std::{sync::Arc, time::Duration};

use chrono::TimeDelta;
use serde_json::{Value, json};

use super::{
    list::{parts, silence, texts, with_alerts},
    *,
};
use crate::{
    alert::Labels,
    web::api::testing::{api, simulated_api},
};

const HOOKED: &str = "
route:
  receiver: hook
  routes:
    - {matchers: [team=none], receiver: blackhole}
    - {matchers: [hours=office], mute_time_intervals: [always]}
time_intervals: [{name: always, time_intervals: [{times: [{start_time: '00:00', end_time: '24:00'}]}]}]
receivers: [{name: hook, webhook_configs: [{url: 'http://127.0.0.1/'}]}, {name: blackhole}]
";

fn hooked() -> Browser {
    Browser::of(api(HOOKED), &WebOptions::default(), "")
}

async fn post_numbered(browser: &Browser, count: usize, labels: &Value) {
    let alerts = (0..count).map(|n| {
        let mut labels = labels.clone();
        labels["n"] = n.to_string().into();
        json!({"labels": labels})
    });
    browser.post_alerts(&Value::from_iter(alerts).to_string()).await;
}

#[tokio::test]
async fn the_counts_beside_the_title_are_those_of_the_listed_states() {
    let browser = with_alerts(&["A severity=critical", "B severity=critical", "C severity=warning"]).await;
    silence(&browser, "alertname", "B", "ACK! mine").await;
    silence(&browser, "alertname", "C", "later").await;

    for (query, expected) in [
        ("", "2 firing 2 critical of them 1 acknowledged and 1 silenced"),
        ("state=active", "1 firing 1 critical and 1 acknowledged 1 silenced"),
        ("state=silenced", "2 silenced 1 critical 1 warning of them 1 acknowledged"),
    ] {
        let page = browser.page(&format!("/alerts?{query}")).await;
        assert_eq!(texts(&page.replace('<', " <"), "sum", "</div>"), [expected]);
    }
}

#[tokio::test]
async fn the_table_of_a_large_group_has_no_alert_of_another_group() {
    let browser = Browser::new();
    post_numbered(&browser, 60, &json!({"alertname": "A"})).await;
    post_numbered(&browser, 3, &json!({"alertname": "A", "team": "db", "dc": "x"})).await;

    for view in ["view=custom&group=team", "view=routes", ""] {
        let mut page = browser.page(&format!("/alerts?{view}")).await;
        for closed in links(&page).into_iter().filter(|link| link.contains("open=")) {
            page += &browser.page(&resolved("/alerts", &closed)).await;
        }

        let table = links(&page).into_iter().find(|link| link.contains("view=flat&filter=")).unwrap();
        assert!(browser.page(&resolved("/alerts", &table)).await.contains("<h1>60 firing</h1>"), "{table}");
    }
}

#[tokio::test]
async fn custom_keeps_its_labels_through_another_view() {
    let browser = with_alerts(&["A team=db"]).await;
    let follow = async |page: &str, view: &str| {
        let link = links(page).into_iter().find(|link| link.ends_with(view)).unwrap();
        browser.page(&resolved("/alerts", &link)).await
    };

    let flat = follow(&browser.page("/alerts?view=custom&group=team").await, "view=flat").await;
    assert!(fields(&flat, "list-bar").1.contains(&("group".to_owned(), "team".to_owned())));
    assert!(follow(&flat, "view=custom").await.contains(r#"name="group" value="team""#));
}

#[tokio::test]
async fn an_id_from_grafana_is_no_summary() {
    let browser = Browser::new();
    let alert = json!([{"labels": {"alertname": "A"}, "annotations": {"__orgId__": "4711", "note": "disk is full"}}]);
    browser.post_alerts(&alert.to_string()).await;

    let why =
        browser.page(&format!("/why/{}?format=json", Labels::from_pairs([("alertname", "A")]).fingerprint())).await;
    let why: Value = serde_json::from_str(&why).unwrap();
    assert!(why["state"].as_str().unwrap().ends_with(". disk is full"), "{why}");
}

#[tokio::test]
async fn routes_do_not_say_that_a_receiver_without_integrations_is_notified() {
    let browser = hooked();

    let page = browser.page("/routes?labels=team%3Dnone").await;
    assert!(page.contains("Nobody is notified") && !page.to_lowercase().contains("notifies"), "{page}");
    let page = browser.page("/routes?labels=team%3Ddb").await;
    assert!(page.contains("Notifies <bdi>hook") && !page.to_lowercase().contains("nobody"), "{page}");
}

#[tokio::test]
async fn the_hand_over_has_an_alert_that_is_muted_by_time() {
    let browser = hooked();
    browser.post_labels(&[&[("alertname", "Backup"), ("hours", "office"), ("severity", "warning")]]).await;

    let text = browser.page("/report?format=shift").await;
    assert!(text.contains("nobody is on it: none\n\nMuted by time:\n- Backup"), "{text}");
}

#[tokio::test]
async fn the_preview_has_a_typed_duration_as_it_was_typed() {
    let page = Browser::new().page("/silences/new?filter=a%3Db&for=1h30m").await;
    assert!(page.contains("1 h 30 min, until") && page.contains("in 1 h 30 min."), "{page}");
}

#[tokio::test]
async fn each_alert_of_the_preview_can_be_seen() {
    let browser = Browser::new();
    post_numbered(&browser, 20, &json!({"alertname": "Few"})).await;
    post_numbered(&browser, 201, &json!({"alertname": "Many"})).await;

    let page = browser.page("/silences/new?filter=alertname%3DFew").await;
    assert_eq!(parts(&page, "card prev", "</section>")[0].matches("<bdi>Few</bdi>").count(), 20, "{page}");

    let page = browser.page("/silences/new?filter=alertname%3DMany").await;
    let list = links(parts(&page, "card prev", "</section>")[0]).remove(0);
    assert!(browser.page(&resolved("/silences/new", &list)).await.contains("<h1>201 firing</h1>"), "{list}");
}

#[tokio::test]
async fn status_says_why_a_reload_failed() {
    let browser = Browser::new();
    browser.api.metrics.config_last_reload_successful.set(0);
    browser.api.reload_error.store(Some(Arc::new("undefined receiver <b>".to_owned())));

    assert!(texts(&browser.page("/status").await, "kv", "</dl>")[0].contains("undefined receiver &lt;b&gt;"));
}

#[tokio::test(start_paused = true)]
async fn an_end_that_is_posted_again_is_no_new_firing() {
    let browser = Browser::of(simulated_api(HOOKED), &WebOptions::default(), "");
    let end = async |name: &str, start: Option<TimeDelta>| {
        tokio::time::sleep(Duration::from_secs(2)).await;
        let now = browser.api.clock.now();
        let alert = json!({"labels": {"alertname": name}, "startsAt": start.map(|before| now - before), "endsAt": now});
        browser.post_alerts(&json!([alert]).to_string()).await;
    };
    let why = async |name: &str| {
        // An alert is listed up to and including the moment of its end.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let path = format!("/why/{}?format=json", Labels::from_pairs([("alertname", name)]).fingerprint());
        serde_json::from_str::<Value>(&browser.page(&path).await).unwrap()
    };

    browser.post_labels(&[&[("alertname", "Fired")]]).await;
    end("Fired", None).await;
    end("Fired", None).await;
    let firings = why("Fired").await["firings"].clone();
    assert_eq!(firings.as_array().unwrap().len(), 1);
    assert_eq!(firings[0]["startsAt"], "2030-01-01T00:00:00.000Z");

    end("Good", None).await;
    let good = why("Good").await;
    assert_eq!((&good["firings"], &good["texts"][0]), (&json!([]), &json!("No firing is recorded, only its end.")));

    end("Brief", Some(TimeDelta::milliseconds(1))).await;
    assert_eq!(why("Brief").await["firings"].as_array().unwrap().len(), 1);
}
