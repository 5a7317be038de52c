use std::time::Duration;

use serde_json::{Value, json};

use crate::{
    conduct::{Conduct, SECRET, STANDARD},
    fixture::{build, firing, resolved, try_build, update, with_long},
    vendor::{Answer, Vendor},
};

fn config(address: &str) -> String {
    format!("incidentio_configs: [{{url: 'http://{address}/v2/alerts/1', alert_source_token: {SECRET}}}]")
}

async fn vendor() -> Vendor {
    Vendor::start(|_| Answer::status(202).json(json!({"status": "success"}))).await
}

#[tokio::test(start_paused = true)]
async fn each_notification_is_one_message_with_the_token() {
    let vendor = vendor().await;
    let notifier = build(&config(&vendor.address.to_string()));
    for notification in [firing(), update(), resolved()] {
        notifier.notify(&notification).await.unwrap();
    }
    let notified: Vec<(Value, usize)> = vendor
        .seen()
        .iter()
        .map(|seen| (seen.json()["status"].clone(), seen.json()["alerts"].as_array().unwrap().len()))
        .collect();
    assert_eq!(notified, [(json!("firing"), 1), (json!("firing"), 2), (json!("resolved"), 2)]);
    let seen = vendor.last();
    assert_eq!(seen.line(), "POST /v2/alerts/1");
    assert_eq!(seen.header("authorization"), format!("Bearer {SECRET}"));
    assert_eq!(seen.header("user-agent"), "Alertmanager/1.2.3");
    assert_eq!(seen.json()["version"], "1");
}

#[tokio::test(start_paused = true)]
async fn too_long_a_message_keeps_its_first_alert_and_all_its_totals() {
    let vendor = vendor().await;
    let notifier = build(&config(&vendor.address.to_string()));
    let mut notification = update();
    let long = with_long(&"x".repeat(300_000)).alerts[0].annotations.clone();
    notification.alerts.iter_mut().for_each(|alert| alert.annotations = long.clone());
    notifier.notify(&notification).await.unwrap();
    let body = vendor.last().json();
    assert_eq!(body["alerts"].as_array().unwrap().len(), 1);
    assert_eq!(body["commonLabels"], json!({"alertname": "High", "job": "api"}));
    assert_eq!(body["truncatedAlerts"], 0);
}

#[tokio::test(start_paused = true)]
async fn the_configured_timeout_ends_an_attempt_with_a_retryable_error() {
    let vendor = Vendor::start(|_| Answer::status(202).late(Duration::from_secs(60))).await;
    let list = config(&vendor.address.to_string()).replace("}]", ", timeout: 7s}]");
    let error = build(&list).notify(&firing()).await.unwrap_err();
    assert!(error.retry);
    assert!(
        error.message.ends_with("context deadline exceeded: configured incidentio timeout reached (7s)"),
        "{error}"
    );
}

#[tokio::test]
async fn a_missing_token_file_fails_the_build_of_the_notifier() {
    let list = "incidentio_configs: [{url: 'http://h/', alert_source_token_file: /no/token}]";
    let error = try_build(list).err().unwrap().to_string();
    assert!(error.contains("alert_source_token_file") && error.contains("open /no/token: no such file"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn vendor_failures_are_handled() {
    Conduct { config, retried: &[429], ..STANDARD }.check().await;
}

#[tokio::test(start_paused = true)]
async fn metadata_is_rendered_and_an_entry_that_fails_is_left_out() {
    let vendor = vendor().await;
    let with = |map: &str| build(&config(&vendor.address.to_string()).replace("}]", &format!(", metadata: {map}}}]")));
    let notifier = with("{state: '{{ .Status }} {{ len .Alerts }}', tier: 1}");
    for (notification, text) in [(firing(), "firing 1"), (update(), "firing 2"), (resolved(), "resolved 2")] {
        notifier.notify(&notification).await.unwrap();
        assert_eq!(vendor.last().json()["metadata"], json!({"state": text, "tier": "1"}));
    }
    with("{}").notify(&firing()).await.unwrap();
    assert_eq!(vendor.last().json().get("metadata"), None);
    with("{a: '{{ fail }}', b: c}").notify(&firing()).await.unwrap();
    assert_eq!(vendor.last().json()["metadata"], json!({"b": "c"}));
}

#[tokio::test(start_paused = true)]
async fn max_alerts_does_not_resolve_a_group_that_fires() {
    let vendor = vendor().await;
    let notifier = build(&config(&vendor.address.to_string()).replace("}]", ", max_alerts: 1}]"));
    let mut partly = resolved();
    partly.alerts[1].ends_at = None;

    for (notification, status) in [(partly, "firing"), (resolved(), "resolved")] {
        notifier.notify(&notification).await.unwrap();
        let body = vendor.last().json();
        assert_eq!(body["status"], status);
        assert_eq!(body["alerts"][0]["status"], status);
    }
}
