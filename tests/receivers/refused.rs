//! Content that a service refuses, for each kind of integration.

use std::time::Duration;

use carillon::{
    alert::Labels,
    base::clock::Clock,
    integrations::{Degradation, Notification},
};
use serde_json::json;

use crate::{
    chats::mock::{CHATS, Chat, Mock},
    edge_cases::Running,
    fixture::{build, firing},
    services::named,
    vendor::{Answer, Vendor},
};

const LISTS: [(&str, &str); 12] = [
    ("discord_configs: [{webhook_url: 'URL', message: 'TEXT'}]", "{}"),
    ("mattermost_configs: [{webhook_url: 'URL', text: 'TEXT'}]", "{}"),
    ("msteams_configs: [{webhook_url: 'URL', text: 'TEXT'}]", "1"),
    ("msteamsv2_configs: [{webhook_url: 'URL', text: 'TEXT'}]", "{}"),
    ("opsgenie_configs: [{api_url: 'URL', api_key: key, description: 'TEXT'}]", "{}"),
    ("pagerduty_configs: [{url: 'URL', routing_key: key, description: 'TEXT'}]", "{}"),
    ("rocketchat_configs: [{api_url: 'URL', token: t, token_id: i, text: 'TEXT'}]", r#"{"success":true}"#),
    ("slack_configs: [{api_url: 'URL', text: 'TEXT'}]", "ok"),
    (
        "sns_configs: [{api_url: 'URL', topic_arn: t, sigv4: {region: r, access_key: a, secret_key: s}, message: 'TEXT'}]",
        "ok",
    ),
    ("telegram_configs: [{api_url: 'URL', bot_token: '1:t', chat_id: 1, message: 'TEXT'}]", r#"{"ok":true}"#),
    ("victorops_configs: [{api_url: 'URL', api_key: key, routing_key: r, state_message: 'TEXT'}]", "{}"),
    (
        "webex_configs: [{api_url: 'URL', room_id: r, http_config: {authorization: {credentials: c}}, message: 'TEXT'}]",
        "{}",
    ),
];
/// Differs in each notification.
const TEXT: &str = "forbidden {{ .GroupLabels.alertname }} {{ now }}";

fn group(name: &str, summary: &str) -> Notification {
    let mut notification = firing();
    notification.group_key = name.into();
    notification.group_labels = Labels::from_pairs([("alertname", name)]);
    notification.alerts[0].labels = notification.group_labels.clone();
    notification.alerts[0].annotations = Labels::from_pairs([("summary", summary)]);
    notification
}

#[tokio::test(start_paused = true)]
async fn every_group_gets_through_in_its_first_attempt() {
    for (list, success) in LISTS {
        let vendor = Vendor::start(move |seen| match seen.body.contains("forbidden") {
            true => Answer::status(400).json(json!({"ok": false, "error_code": 400})),
            false => Answer::status(200).body(success),
        })
        .await;
        let notifier = build(&list.replace("URL", &format!("http://{}/", vendor.address)).replace("TEXT", TEXT));
        for name in ["First", "Second"] {
            let notification = group(name, "s");
            notifier.notify(&notification).await.unwrap_or_else(|error| panic!("{list}: {error}"));
            assert!(vendor.last().body.contains(name), "{list}");
            assert!(notification.degradations.text().unwrap().contains("refuses the text"), "{list}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_chat_gets_the_alerts_without_the_text_or_else_their_name() {
    for chat in CHATS {
        let mock = Mock::start(chat).await;
        let code = if matches!(chat, Chat::Matrix | Chat::Google) { 400 } else { 11_246 };
        mock.vendor.answer_with(
            move |seen| if seen.body.contains("forbidden") { chat.code(code, "no") } else { chat.success() },
        );
        let notifier = mock.notifier(&format!("text: '{TEXT}'"));
        notifier.notify(&group("Disk", "is full")).await.unwrap();
        assert!(mock.vendor.last().body.contains("FIRING Disk: is full"), "{chat:?}");
        notifier.notify(&group("Disk", "is forbidden")).await.unwrap();
        assert!(mock.vendor.last().body.contains("FIRING:1"), "{chat:?}");
        assert_eq!(mock.vendor.seen().len(), 5, "{chat:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn labels_mention_nobody_in_a_plain_text_retry() {
    let vendor =
        Vendor::start(|seen| Answer::status(if seen.body.contains("forbidden") { 400 } else { 200 }).body("ok")).await;
    let notifier = build(&format!("slack_configs: [{{api_url: 'http://{}', text: forbidden}}]", vendor.address));
    notifier.notify(&group("Disk", "<!channel>")).await.unwrap();
    assert!(vendor.last().json()["attachments"][0]["text"].as_str().unwrap().contains("<\u{200b}!channel>"));
}

#[tokio::test(start_paused = true)]
async fn a_refusal_that_the_text_did_not_cause_fails_with_the_first_answer() {
    for (list, status, requests) in [
        ("slack_configs: [{api_url: 'URL'}]", 400, 6),
        ("slack_configs: [{api_url: 'URL'}]", 404, 2),
        ("webhook_configs: [{url: 'URL'}]", 400, 2),
    ] {
        let vendor = Vendor::start(move |seen| {
            Answer::status(status).body(if seen.body.contains("usual") { "other" } else { "why" })
        })
        .await;
        let notifier = build(&list.replace("URL", &format!("http://{}/", vendor.address)));
        for _ in 0..2 {
            assert!(notifier.notify(&firing()).await.unwrap_err().message.ends_with("why"));
        }
        assert_eq!(vendor.seen().len(), requests, "{list} {status}");
    }
}

/// The mail that is accepted after so many refusals.
async fn mail_after(refusals: usize, notification: &Notification) -> String {
    let settings = "headers: {Subject: 'OPEN {{ .CommonLabels.job }}'}, html: runbook";
    let running = Running::new(named("email"), settings, vec![Answer::status(400); refusals]).await;
    running.notified(notification, settings).await;
    running.vendor.last().body
}

#[tokio::test(start_paused = true)]
async fn a_refused_mail_is_sent_again_as_configured_after_a_wait() {
    let clock = Clock::system();
    for (refusals, seconds) in [(1, 1), (2, 3)] {
        let notification = firing();
        let began = clock.monotonic();
        let mail = mail_after(refusals, &notification).await;

        assert!(mail.contains("Subject: OPEN api") && mail.contains("runbook"), "{mail}");
        assert!(clock.monotonic() - began >= Duration::from_secs(seconds));
        assert_eq!(notification.degradations.text(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_last_form_of_a_mail_replaces_its_subject() {
    for (refusals, subject) in [(3, "Subject: OPEN api"), (4, "Subject: [FIRING:1] High")] {
        let notification = firing();
        let mail = mail_after(refusals, &notification).await;

        assert!(mail.contains(subject) && !mail.contains("runbook"), "{mail}");
        assert!(notification.degradations.has(Degradation::Plainer));
    }
}

#[tokio::test(start_paused = true)]
async fn a_mail_that_was_refused_in_all_forms_is_offered_once_in_each_retry() {
    let running = Running::new(named("email"), "html: runbook", vec![Answer::status(400); 6]).await;
    let retry = Notification { has_tried_forms: true, ..firing() };

    for (notification, mails) in [(firing(), 5), (retry, 6)] {
        assert!(running.notifier.notify(&notification).await.unwrap_err().retry);
        assert_eq!(running.vendor.seen().len(), mails);
    }
}

#[tokio::test(start_paused = true)]
async fn a_later_attempt_tries_plain_text_again_if_it_is_refused_with_another_error() {
    // They are answered from the last to the first.
    let statuses = [413, 400, 400, 400].map(Answer::status);
    let running = Running::new(named("discord"), "message: runbook", statuses.to_vec()).await;
    running.notifier.notify(&firing()).await.unwrap_err();

    let retry = Notification { has_tried_forms: true, ..firing() };
    running.notifier.notify(&retry).await.unwrap();
    assert!(retry.degradations.has(Degradation::Plainer));
}
