use carillon::integrations::{FailureReason, Progress};
use serde_json::json;

use crate::{
    conduct::{Conduct, OTHER_SECRET, SECRET, STANDARD, is_unsendable, own_secret_wins},
    fixture::{build, firing, resolved, try_build, update},
    vendor::{Answer, Vendor},
};

fn config(address: &str) -> String {
    format!(
        "rocketchat_configs: [{{api_url: 'http://{address}/rc/', token: {SECRET}, token_id: {OTHER_SECRET}, \
         channel: '#ops'}}]"
    )
}

fn success() -> Answer {
    Answer::status(200).json(json!({"success": true}))
}

#[tokio::test(start_paused = true)]
async fn each_notification_is_a_message_of_its_own() {
    let vendor = Vendor::start(|_| success()).await;
    let notifier = build(&config(&vendor.address.to_string()));
    for (notification, color, title) in [
        (firing(), "red", "[FIRING:1] High (a api)"),
        (update(), "red", "[FIRING:2] High (api)"),
        (resolved(), "green", "[RESOLVED] High (api)"),
    ] {
        notifier.notify(&notification).await.unwrap();
        let seen = vendor.last();
        assert_eq!(seen.line(), "POST /rc/api/v1/chat.postMessage");
        assert_eq!((seen.header("x-auth-token"), seen.header("x-user-id")), (SECRET, OTHER_SECRET));
        assert_eq!(seen.json()["channel"], "#ops");
        assert_eq!(seen.json()["attachments"][0]["color"], color);
        assert_eq!(seen.json()["attachments"][0]["title"], title);
    }
}

#[tokio::test(start_paused = true)]
async fn a_good_status_needs_success_in_the_answer() {
    let vendor = Vendor::start(|_| Answer::status(200).json(json!({"success": false, "error": "no channel"}))).await;
    let notifier = build(&config(&vendor.address.to_string()));
    let error = notifier.notify(&firing()).await.unwrap_err();
    assert_eq!((error.retry, error.reason, error.progress), (false, FailureReason::ClientError, Progress::Refused));
    assert!(error.message.contains("no channel"), "{error}");

    vendor.answer_with(|_| Answer::status(200).body("<html>"));
    let error = notifier.notify(&firing()).await.unwrap_err();
    assert_eq!((error.retry, error.reason, error.progress), (true, FailureReason::ClientError, Progress::Ambiguous));
}

#[tokio::test]
async fn a_missing_token_file_fails_the_build_of_the_notifier() {
    let list = "rocketchat_configs: [{api_url: 'http://h/', token: t, token_id_file: /no/id}]";
    let error = try_build(list).err().unwrap().to_string();
    assert!(error.contains("token_id_file") && error.contains("open /no/id: no such file"), "{error}");
}

#[tokio::test]
async fn without_a_channel_nothing_is_sent() {
    let list = "rocketchat_configs: [{api_url: 'http://127.0.0.1:1/', token: t, token_id: i, channel: '{{ .Nope }}'}]";
    is_unsendable(&*build(list), &firing(), "failed to template rocketchat channel").await;
}

#[tokio::test(start_paused = true)]
async fn vendor_failures_are_handled() {
    Conduct { config, success, ..STANDARD }.check().await;
}

#[tokio::test(start_paused = true)]
async fn an_own_secret_excludes_the_global_one() {
    own_secret_wins("rocketchat", "token", "token_id: i", success).await;
    own_secret_wins("rocketchat", "token_id", "token: t", success).await;
}

#[tokio::test(start_paused = true)]
async fn message_text_is_sent_beside_the_attachment() {
    let vendor = Vendor::start(|_| success()).await;
    let more = ", message_text: '{{ .Status }} {{ len .Alerts }}'}]";
    let notifier = build(&config(&vendor.address.to_string()).replace("}]", more));
    for (notification, text) in [(firing(), "firing 1"), (update(), "firing 2"), (resolved(), "resolved 2")] {
        notifier.notify(&notification).await.unwrap();
        assert_eq!(vendor.last().json()["text"], text);
        assert!(vendor.last().json()["attachments"][0].is_object());
    }
}
