//! The examples of docs/chats.md, as they are written there, and the way back to Alertmanager.

use std::process::Command;

use carillon::alert::Labels;
use serde_json::json;

use super::mock::Chat::{DingTalk, Feishu, Google, Matrix, WeCom};
use crate::{
    fixture::{build, update},
    support::peer,
    vendor::{Answer, Seen, Vendor},
};

const PAGE: &str = include_str!("../../../docs/chats.md");
/// YAML would read this as a map, and drop the comment.
const SUMMARY: &str = "disk: \"full\" #1";

/// The integrations of the page's receiver `name`, with `address` as the host of all URLs.
fn example(name: &str, address: &str) -> String {
    let (_, rest) = PAGE.split_once(&format!("\n- name: {name}\n")).unwrap();
    let list = rest.lines().take_while(|line| line.starts_with(' ')).collect::<Vec<_>>().join("\n  ");
    regex::Regex::new(r"https?://[^/\s]+")
        .unwrap()
        .replace_all(list.trim_start(), format!("http://{address}"))
        .into_owned()
}

async fn request(name: &str, answer: Answer) -> Seen {
    let vendor = Vendor::start(move |_| answer.clone()).await;
    let mut notification = update();
    notification.alerts.iter_mut().for_each(|alert| alert.annotations = Labels::from_pairs([("summary", SUMMARY)]));
    build(&example(name, &vendor.address.to_string())).notify(&notification).await.unwrap();
    assert_eq!(notification.faults.text(), None);
    vendor.last()
}

#[tokio::test(start_paused = true)]
async fn the_chats_accept_the_examples() {
    for (chat, names) in [
        (DingTalk, &["dingtalk", "dingtalk-webhook", "own-text"][..]),
        (Feishu, &["feishu", "feishu-webhook"]),
        (WeCom, &["wecom", "wecom-webhook"]),
        (Google, &["googlechat", "googlechat-webhook"]),
        (Matrix, &["matrix"]),
    ] {
        for name in names {
            let text = chat.read(&request(name, chat.success()).await).unwrap();
            assert!(text.replace("&#34;", "\"").contains(SUMMARY), "{name}: {text}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn recipes_render_what_their_services_expect() {
    let request = async |name: &str| request(name, Answer::status(200)).await;
    let lines = format!("a: {SUMMARY}\nb: {SUMMARY}\n");
    assert_eq!(request("gotify").await.json(), json!({"title": "[FIRING] High", "message": lines, "priority": 8}));
    assert_eq!(
        request("signal").await.json(),
        json!({"number": "+49123", "recipients": ["+49456"], "message": format!("[FIRING] High\n{lines}")})
    );
    assert_eq!(request("ntfy").await.json(), json!({"topic": "TOPIC", "title": "[FIRING] High", "message": lines}));
    let seen = request("zulip").await;
    assert!(seen.uri.ends_with("&desc=summary") && seen.json()["alerts"][1]["annotations"]["summary"] == SUMMARY);
}

#[test]
fn check_config_and_migrate_say_when_alertmanager_will_not_load_a_file() {
    let dir = tempfile::tempdir().unwrap();
    for (name, is_refused) in [("dingtalk", true), ("dingtalk-webhook", false)] {
        let config = format!("route: {{receiver: r}}\nreceivers:\n  - name: r\n    {}\n", example(name, "127.0.0.1:1"));
        std::fs::write(dir.path().join("am.yml"), config).unwrap();
        for args in [&["check-config", "--strict", "am.yml"][..], &["migrate", "--config.file=am.yml"]] {
            let output = Command::new(env!("CARGO_BIN_EXE_carillonctl")).args(args).current_dir(&dir).output().unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            let says_so = text.contains("Alertmanager will not load this file: it does not know dingtalk_configs\n");
            assert!(output.status.success() && says_so == is_refused, "{text}");
            assert!(!is_refused || !text.contains("The way back is the same"), "{text}");
        }
        if let Some(amtool) = peer("amtool") {
            let output = Command::new(amtool).args(["check-config", "am.yml"]).current_dir(&dir).output().unwrap();
            assert_eq!(output.status.success(), !is_refused);
        }
    }
}
