//! Error codes, refused content, and invalid settings.

use std::path::Path;

use carillon::{
    config::{self, LoadOptions},
    integrations::Progress,
};
use serde_json::json;

use super::mock::{
    CHATS,
    Chat::{DingTalk, Feishu, Google, Matrix, WeCom},
    Mock, query,
};
use crate::{
    conduct::{Conduct, Logs, OTHER_SECRET, SECRET, STANDARD, shows_no_secret},
    fixture::{build, firing},
    vendor::Answer,
};

#[tokio::test(start_paused = true)]
async fn vendor_failures_are_handled() {
    for conduct in [
        Conduct { config: |at| DingTalk.config(at, ""), success: || DingTalk.success(), ..STANDARD },
        Conduct { config: |at| Feishu.config(at, ""), success: || Feishu.success(), ..STANDARD },
        Conduct { config: |at| WeCom.config(at, ""), success: || WeCom.success(), ..STANDARD },
        Conduct { config: |at| Matrix.config(at, ""), success: || Matrix.success(), ..STANDARD },
        Conduct { config: |at| Google.config(at, ""), success: || Google.success(), ..STANDARD },
    ] {
        conduct.check().await;
        conduct.check_rate_limit().await;
    }
}

#[tokio::test(start_paused = true)]
async fn codes_decide_on_retry_and_advice() {
    // The seconds before a retry; `None` if there is none.
    for (chat, codes, message, retry, advice) in [
        (DingTalk, &[-1][..], "busy", Some(0), ""),
        (DingTalk, &[130_101, 410_100], "too fast", Some(600), ""),
        (DingTalk, &[660_026], "x", Some(60), ""),
        (DingTalk, &[999_999], "sending too many messages per minute", Some(60), ""),
        (DingTalk, &[310_000], "keywords not in content", None, "into title"),
        (DingTalk, &[310_000], "ip not in whitelist", None, "IP address"),
        (DingTalk, &[310_000], "invalid timestamp", None, "clock"),
        (DingTalk, &[300_005, 400_101, 400_102, 400_106, 400_013], "gone", None, "webhook_url"),
        (DingTalk, &[430_101, 430_104, 460_101, 101_002, 40_035, 43_004, 400_105], "bad", None, ""),
        (Feishu, &[11_232, 11_233, 11_247, 99_991_400, 9_499], "Too many requests", Some(5), ""),
        (Feishu, &[9_499, 19_036, 11_246], "Bad Request", None, ""),
        (Feishu, &[19_022], "not allowed", None, "IP address"),
        (Feishu, &[19_024], "not found", None, "into title"),
        (WeCom, &[-1], "busy", Some(0), ""),
        (WeCom, &[45_009], "limit", Some(60), ""),
        (WeCom, &[45_033], "limit", Some(2), ""),
        (WeCom, &[40_008, 44_004, 40_058], "bad", None, ""),
        (Matrix, &[403], "M_FORBIDDEN", None, "invite"),
        (Matrix, &[413], "M_TOO_LARGE", None, ""),
    ] {
        let mock = Mock::start(chat).await;
        for &code in codes {
            mock.vendor.answer_with(move |_| chat.code(code, message));
            let error = mock.notifier("").notify(&firing()).await.unwrap_err();
            let wait = error.retry.then(|| error.retry_after.unwrap_or_default().as_secs());
            assert_eq!((wait, error.progress), (retry, Progress::Refused), "{error}");
            assert!(
                [code.to_string().as_str(), message, advice].iter().all(|part| error.message.contains(part)),
                "{error}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn waits_are_read_where_the_vendors_put_them() {
    for (chat, answer) in [
        (Feishu, Answer::status(400).json(json!({"code": 99_991_400})).header("x-ogw-ratelimit-reset", "9")),
        (Matrix, Answer::status(429).json(json!({"retry_after_ms": 9000}))),
    ] {
        let mock = Mock::start(chat).await;
        mock.vendor.answer_with(move |_| answer.clone());
        let error = mock.notifier("").notify(&firing()).await.unwrap_err();
        assert_eq!((error.retry, error.retry_after.unwrap().as_secs()), (true, 9));
    }
}

#[tokio::test(start_paused = true)]
async fn wrong_credentials_are_refused_and_not_shown() {
    let tokens = CHATS.map(|chat| (chat, SECRET, "unknown token <redacted>"));
    for (chat, right, says) in
        tokens.into_iter().chain([DingTalk, Feishu].map(|chat| (chat, OTHER_SECRET, "check secret")))
    {
        let mock = Mock::start(chat).await;
        let error = build(&mock.config("").replace(right, "sh0rt")).notify(&firing()).await.unwrap_err();
        assert!(!error.retry && error.message.contains(says), "{chat:?}: {error}");
    }
    let mock = Mock::start(DingTalk).await;
    mock.vendor.answer_with(|seen| DingTalk.code(1, &query(seen)["sign"]));
    assert_eq!(mock.notifier("").notify(&firing()).await.unwrap_err().message, "error code 1: <redacted>");
}

#[tokio::test(start_paused = true)]
async fn a_200_without_the_confirmation_is_not_a_delivery() {
    for chat in CHATS {
        let mock = Mock::start(chat).await;
        mock.vendor.answer_with(|_| Answer::status(200).body("<html>Please log in"));
        assert!(mock.notifier("").notify(&firing()).await.unwrap_err().retry);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_text_or_mention_is_left_out() {
    let logs = Logs::default();
    let _guard = logs.capture();
    for (chat, code, refused, kept) in
        [(DingTalk, 430_101, "http://prom", "ou_1"), (Feishu, 11_246, "ou_1", "p99"), (Feishu, 11_235, "ou_1", "p99")]
    {
        let mock = Mock::start(chat).await;
        mock.vendor.answer_with(
            move |seen| if seen.body.contains(refused) { chat.code(code, &seen.uri) } else { chat.success() },
        );
        mock.notifier("mention_users: [ou_1]").notify(&firing()).await.unwrap();
        let body = mock.vendor.last().body;
        assert!(body.contains("[FIRING:1] High") && body.contains(kept) && mock.vendor.seen().len() == 2, "{body}");
    }
    shows_no_secret(&logs.text());
}

#[test]
fn invalid_settings_are_named() {
    for (list, says) in [
        ("dingtalk_configs: [{}]".to_owned(), "one of webhook_url or webhook_url_file"),
        (DingTalk.config("h", "secret_file: f"), "secret & secret_file"),
        (DingTalk.config("h", "thread: true"), "thread"),
        (Feishu.config("h", "message_type: markdown"), "must be card or text"),
        (WeCom.config("h", "mention_mobiles: ['1']"), "needs message_type text"),
        (WeCom.config("h", "mention_users: [all]"), "needs message_type text"),
        (WeCom.config("h", "mention_users: [a], message_type: markdown_v2"), "markdown or text"),
        (Matrix.config("h", "").replace("!r:hs", "ops"), "room_id"),
    ] {
        let text = format!("route: {{receiver: r}}\nreceivers: [{{name: r, {list}}}]");
        let error = config::parse(&text, Path::new("/"), &LoadOptions::default()).unwrap_err().to_string();
        assert!(error.contains(says), "{error}");
        shows_no_secret(&error);
    }
}
