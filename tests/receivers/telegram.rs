use std::time::Duration;

use carillon::integrations::{FailureReason, Progress};
use serde_json::json;

use crate::{
    conduct::{Conduct, SECRET, STANDARD},
    fixture::{build, firing, resolved, update, with_long},
    vendor::{Answer, Vendor},
};

fn config_with(address: &str, more: &str) -> String {
    format!(
        "telegram_configs: [{{api_url: 'http://{address}', bot_token: '110201543:{SECRET}', chat_id: -1001234{more}}}]"
    )
}

fn config(address: &str) -> String {
    config_with(address, "")
}

fn success() -> Answer {
    Answer::status(200).json(json!({"ok": true, "result": {"message_id": 7}}))
}

#[tokio::test(start_paused = true)]
async fn each_notification_is_a_message_to_the_chat() {
    let vendor = Vendor::start(|_| success()).await;
    let message = ", message: '<b>{{ .Status }}</b> {{ len .Alerts }} {{ .CommonAnnotations.summary }}'";
    let notifier = build(&config_with(&vendor.address.to_string(), message));
    for (notification, text) in [
        (firing(), "<b>firing</b> 1 p99 &lt; 2s &amp; more"),
        (update(), "<b>firing</b> 2 p99 &lt; 2s &amp; more"),
        (resolved(), "<b>resolved</b> 2 p99 &lt; 2s &amp; more"),
    ] {
        notifier.notify(&notification).await.unwrap();
        assert_eq!(
            vendor.last().json(),
            json!({"chat_id": "-1001234", "disable_web_page_preview": "true", "parse_mode": "HTML", "text": text})
        );
    }
    assert_eq!(vendor.last().line(), format!("POST /bot110201543:{SECRET}/sendMessage"));
}

#[tokio::test(start_paused = true)]
async fn a_text_that_is_too_long_is_cut() {
    let vendor = Vendor::start(|_| success()).await;
    let long = ", message: '{{ .CommonAnnotations.long }}'";
    let notification = with_long(&"ж".repeat(5000));
    build(&config_with(&vendor.address.to_string(), long)).notify(&notification).await.unwrap();
    assert_eq!(vendor.last().json()["text"], json!("ж".repeat(4095) + "…"));

    let plain = format!("{long}, parse_mode: ''");
    build(&config_with(&vendor.address.to_string(), &plain)).notify(&notification).await.unwrap();
    let body = vendor.last().json();
    assert_eq!((body["text"].as_str().unwrap().chars().count(), &body["parse_mode"]), (4096, &json!(null)));
}

#[tokio::test(start_paused = true)]
async fn markup_that_telegram_cannot_read_and_a_group_that_moved_cost_no_message() {
    let vendor = Vendor::start(|seen| {
        let message = seen.json();
        let refusal = |description: &str, parameters| {
            Answer::status(400)
                .json(json!({"ok": false, "error_code": 400, "description": description, "parameters": parameters}))
        };
        match (message["chat_id"].as_str().unwrap(), message["parse_mode"].as_str()) {
            ("-1001234", _) => refusal("Bad Request: group chat was upgraded", json!({"migrate_to_chat_id": -1009})),
            (_, Some(_)) => refusal("Bad Request: can't parse entities: Can't find end of italic", json!(null)),
            _ => success(),
        }
    })
    .await;
    let message = ", message: '<b>{{ .Status }}</b> a_b &amp; c'";
    let notifier = build(&config_with(&vendor.address.to_string(), message));
    notifier.notify(&firing()).await.unwrap();
    let last = vendor.last().json();
    assert_eq!((&last["chat_id"], &last["text"]), (&json!("-1009"), &json!("firing a_b & c")));
}

#[tokio::test(start_paused = true)]
async fn the_answer_decides_whatever_its_status_and_every_refusal_is_retried() {
    let refusal = json!({"ok": false, "error_code": 429, "description": "Too Many Requests",
        "parameters": {"retry_after": 14}});
    let vendor = Vendor::start(move |_| Answer::status(429).json(refusal.clone())).await;
    let notifier = build(&config(&vendor.address.to_string()));
    let error = notifier.notify(&firing()).await.unwrap_err();
    assert_eq!((error.retry, error.reason, error.progress), (true, FailureReason::RateLimited, Progress::Refused));
    assert_eq!(
        (error.message.as_str(), error.retry_after),
        ("telegram: Too Many Requests (429)", Some(Duration::from_secs(14)))
    );
    vendor.answer_with(|_| Answer { status: 400, ..success() });
    notifier.notify(&firing()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn files_are_read_for_each_notification() {
    let vendor = Vendor::start(|_| success()).await;
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let notifier = build(&format!(
        "telegram_configs: [{{api_url: 'http://{}/', bot_token_file: '{}', chat_id_file: '{}'}}]",
        vendor.address,
        path("token"),
        path("chat")
    ));
    let error = notifier.notify(&firing()).await.unwrap_err();
    assert!(error.retry && error.message.contains("bot_token_file"), "{error}");
    std::fs::write(path("token"), "1:x\n").unwrap();
    std::fs::write(path("chat"), "@name\n").unwrap();
    let error = notifier.notify(&firing()).await.unwrap_err();
    assert!(error.retry && error.message.contains("chat_id_file"), "{error}");
    std::fs::write(path("chat"), "-17\n").unwrap();
    notifier.notify(&firing()).await.unwrap();
    assert_eq!((vendor.last().uri.as_str(), &vendor.last().json()["chat_id"]), ("/bot1:x/sendMessage", &json!("-17")));
}

#[tokio::test(start_paused = true)]
async fn vendor_failures_are_handled() {
    Conduct { config, success, always_retried: true, ..STANDARD }.check().await;
}

#[tokio::test(start_paused = true)]
async fn exceeding_the_configured_timeout_is_a_retryable_error() {
    let vendor = Vendor::start(|_| success().late(Duration::from_secs(100))).await;
    let notifier = build(&config_with(&vendor.address.to_string(), ", timeout: 30s"));
    let error = notifier.notify(&firing()).await.unwrap_err();
    assert!(error.retry && error.message.ends_with("configured telegram timeout reached (30s)"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_reason_follows_the_error_code() {
    for (code, reason) in
        [(400, FailureReason::ClientError), (401, FailureReason::AuthError), (502, FailureReason::ServerError)]
    {
        let vendor = Vendor::start(move |_| Answer::status(200).json(json!({"ok": false, "error_code": code}))).await;
        assert_eq!(build(&config(&vendor.address.to_string())).notify(&firing()).await.unwrap_err().reason, reason);
    }
}

#[tokio::test(start_paused = true)]
async fn link_targets_count_only_towards_the_limits_in_bytes() {
    let vendor = Vendor::start(|_| success()).await;
    let message = ", message: '{{ .CommonAnnotations.long | safeHtml }}'";
    let notifier = build(&config_with(&vendor.address.to_string(), message));
    let link = format!("<a href=\"http://x/{}\">link</a>", "p".repeat(1000));
    notifier.notify(&with_long(&link.repeat(30))).await.unwrap();
    assert_eq!(vendor.last().json()["text"], link.repeat(8) + &"link".repeat(22));

    notifier.notify(&with_long(&link.repeat(40))).await.unwrap();
    assert_eq!(vendor.last().json()["text"], link.repeat(8) + &"link".repeat(22) + "lin…");
}
