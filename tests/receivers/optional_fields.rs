//! No optional field costs the page.

use carillon::integrations::{Degradation, FailureReason};
use serde_json::json;

use crate::{
    conduct::is_unsendable_as,
    edge_cases::Running,
    fixture::{build, update},
    services::named,
    vendor::{Answer, Vendor},
};

/// The last request of a delivery that counts as degraded. The service gives the `refusals` first.
async fn degraded(name: &str, settings: &str, refusals: Vec<Answer>) -> String {
    let running = Running::new(named(name), settings, refusals).await;
    let notification = update();
    running.notified(&notification, settings).await;
    assert!(notification.degradations.text().is_some(), "{name}: {settings}");

    let request = running.vendor.last();
    request.uri + &request.body
}

#[tokio::test(start_paused = true)]
async fn an_invalid_value_becomes_the_most_urgent_that_it_holds_or_the_default() {
    for (name, settings, wanted) in [
        ("opsgenie", "priority: P3P2", r#""priority":"P2""#),
        ("opsgenie", "responders: [{name: a, type: '{{ range .Alerts }}team{{ end }}'}]", r#""type":"team""#),
        ("pushover", "priority: '-21'", "&priority=1&"),
        ("pagerduty", "severity: warningcritical", r#""severity":"critical""#),
        ("pagerduty", "severity: '{{ .CommonLabels.severity }}'", r#""severity":"error""#),
        ("mattermost", "priority: {priority: 'important urgent'}", r#""priority":"urgent""#),
    ] {
        let request = degraded(name, settings, vec![]).await;
        assert!(request.contains(wanted), "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_blank_value_or_another_spelling_is_no_degradation() {
    for (priority, wanted) in [("", json!(null)), (" p1 ", json!("P1"))] {
        let running = Running::new(named("opsgenie"), &format!("priority: '{priority}'"), vec![]).await;
        let notification = update();
        running.notified(&notification, priority).await;
        assert_eq!(running.vendor.last().json()["priority"], wanted);
        assert_eq!(notification.degradations.text(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_field_that_is_invalid_or_whose_template_fails_is_left_out() {
    for (name, settings, absent) in [
        ("opsgenie", "priority: high", "priority"),
        ("opsgenie", "responders: [{name: '{{ .CommonLabels.team }}', type: team}]", "responders"),
        ("opsgenie", "responders: [{name: a, type: '{{ .Status }}'}]", "responders"),
        ("pushover", "priority: high", "priority"),
        ("mattermost", "channel: '{{ .Nope }}'", "channel"),
        ("mattermost", "type: '{{ .Nope }}'", "type"),
        ("wechat", "to_user: a, to_tag: '{{ .Nope }}'", "totag"),
        ("incidentio", "metadata: {a: '{{ .Nope }}'}", "metadata"),
        ("jira", "fields: {customfield_1: {value: '{{ .Nope }}'}}", "customfield_1"),
        ("email", "headers: {Reply-To: '{{ .Nope }}', From: '{{ .Nope }}'}", "Reply-To"),
    ] {
        let request = degraded(name, settings, vec![]).await;
        assert!(!request.contains(absent), "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn after_two_refusals_the_message_has_no_optional_fields() {
    for (name, settings) in [
        ("slack", "image_url: odd, color: odd, actions: [{type: odd, text: a, url: b}]"),
        ("mattermost", "type: odd, icon_url: odd, fields: [{title: a, value: odd}]"),
        ("rocketchat", "emoji: odd, actions: [{text: a, url: odd}]"),
        ("discord", "username: odd, avatar_url: odd"),
        ("pagerduty", "client_url: odd, images: [{src: odd}], links: [{href: odd}]"),
        ("pushover", "sound: odd, device: odd, url: odd"),
        ("opsgenie", "actions: odd, note: odd"),
        ("jira", "priority: odd"),
    ] {
        let request = degraded(name, settings, vec![Answer::status(400), Answer::status(400)]).await;
        assert!(!request.contains("odd"), "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn jira_gets_the_issue_without_the_fields_that_it_names() {
    let refusal = Answer::status(400).json(json!({"errors": {"priority": "no", "a": "no", "labels": "no"}}));
    let request = degraded("jira", "priority: odd, fields: {a: odd, b: fine}, description: whole", vec![refusal]).await;
    assert!(
        !request.contains("odd") && ["fine", "whole", "ALERT{"].iter().all(|kept| request.contains(kept)),
        "{request}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_webhook_posts_to_its_own_channel_if_the_template_gives_none_that_exists() {
    let vendor = Vendor::start(|seen| match seen.json().get("channel") {
        Some(_) => Answer::status(404).body("channel_not_found"),
        None => Answer::status(200).body("ok"),
    })
    .await;

    for start in ["slack_configs: [{api_url", "mattermost_configs: [{webhook_url"] {
        let with = |channel: &str| build(&format!("{start}: 'http://{}', channel: '{channel}'}}]", vendor.address));
        for channel in ["{{ .Nope }}", "team-{{ .CommonLabels.team }}"] {
            let notification = update();
            with(channel).notify(&notification).await.unwrap();
            assert!(notification.degradations.has(Degradation::Template), "{start} {channel}");
        }
        assert!(with("private").notify(&update()).await.is_err(), "{start}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_field_that_alone_says_where_to_send_is_required() {
    for (list, reason) in [
        (
            "slack_configs: [{api_url: 'http://127.0.0.1:1/api/chat.postMessage', channel: '{{ .Nope }}'}]",
            FailureReason::Other,
        ),
        (
            "wechat_configs: [{api_url: 'http://127.0.0.1:1/', api_secret: s, corp_id: c, to_user: '{{ .Nope }}'}]",
            FailureReason::TemplateError,
        ),
    ] {
        is_unsendable_as(reason, &*build(list), &update(), "failed to template").await;
    }
}
