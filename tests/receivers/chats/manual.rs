//! The examples of docs/chats.md and its recipes in `config`, as they are written there, and the way back to
//! Alertmanager.

use std::process::Command;

use carillon::{alert::Labels, integrations::Notification};
use serde_json::{Value, json};

use super::mock::Chat::{DingTalk, Feishu, Google, Matrix, WeCom};
use crate::{
    fixture::{build, firing, resolved, update},
    support::peer,
    tunnel::through,
    vendor::{Answer, Seen, Vendor},
};

const PAGE: &str = include_str!("../../../docs/chats.md");
pub const RECIPES: &str =
    concat!(include_str!("../../../config/recipes.yml"), include_str!("../../../config/recipes-for-alertmanager.yml"));
/// YAML would read this as a map, and drop the comment.
const SUMMARY: &str = "disk: \"full\" #1";

/// The integrations of the example or recipe `name`, with `address` as the host of all URLs.
pub fn example(name: &str, address: &str) -> String {
    let head = format!("\n- name: {name}\n");
    let (_, rest) = PAGE.split_once(&head).or_else(|| RECIPES.split_once(&head)).unwrap();
    let list =
        rest.lines().take_while(|line| line.is_empty() || line.starts_with(' ')).collect::<Vec<_>>().join("\n  ");
    regex::Regex::new(r"https?://[^/\s]+")
        .unwrap()
        .replace_all(list.trim_start(), format!("http://{address}"))
        .into_owned()
}

/// Host a has recovered, and b still fires.
fn partly_resolved() -> Notification {
    let mut notification = update();
    notification.alerts[0] = resolved().alerts.remove(0);
    notification.alerts.iter_mut().for_each(|alert| alert.annotations = Labels::from_pairs([("summary", SUMMARY)]));
    notification
}

async fn request(name: &str, answer: Answer) -> Seen {
    let vendor = Vendor::start(move |_| answer.clone()).await;
    let notification = partly_resolved();
    build(&example(name, &vendor.address.to_string())).notify(&notification).await.unwrap();
    assert_eq!(notification.degradations.text(), None);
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

            let marks = match *name {
                "own-text" => ["- 恢复 disk", "- 告警 disk"],
                _ if name.ends_with("-webhook") => ["resolved a api: ", "firing b api: "],
                _ => ["✅", "🔥"],
            };
            assert!(marks.iter().all(|mark| text.contains(mark)), "{name}: {text}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn recipes_render_what_their_services_expect() {
    let request = async |name: &str| request(name, Answer::status(200)).await;
    let lines = format!("resolved a api: {SUMMARY}\nfiring b api: {SUMMARY}\n");
    assert_eq!(request("gotify").await.json(), json!({"title": "[FIRING] High", "message": lines, "priority": 8}));
    assert_eq!(
        request("signal").await.json(),
        json!({"number": "+49123", "recipients": ["+49456"], "message": format!("[FIRING] High\n{lines}")})
    );
    assert_eq!(
        request("ntfy").await.json(),
        json!({
            "topic": "TOPIC",
            "title": "[FIRING] 1 firing, 1 resolved: High",
            "message": format!("firing High b api: {SUMMARY}\nresolved High a api: {SUMMARY}\n"),
        })
    );
    let seen = request("zulip").await;
    assert!(seen.uri.ends_with("&desc=summary") && seen.json()["alerts"][1]["annotations"]["summary"] == SUMMARY);
    assert_eq!(seen.json()["alerts"][0]["status"], "resolved");

    let message = request("slack-blocks").await.json();
    assert_eq!(message["blocks"][1]["text"]["text"], format!("firing High b api: {SUMMARY}"));
    assert_eq!(message["blocks"][2]["text"]["text"], format!("resolved High a api: {SUMMARY}"));
}

#[tokio::test(start_paused = true)]
async fn long_labels_push_no_alert_out_of_a_recipe() {
    let mut notification = update();
    let alert = notification.alerts[0].clone();
    notification.alerts = vec![alert; 10];
    for (number, alert) in notification.alerts.iter_mut().enumerate() {
        let host = format!("host-{number:02}");
        alert.labels = Labels::from_pairs([("id", "x".repeat(3000)), ("instance", host), ("pod", "exporter".into())]);
    }

    for name in ["ntfy", "googlechat-webhook", "dingtalk-webhook", "feishu-webhook", "wecom-webhook"] {
        let vendor = Vendor::start(|_| Answer::status(200)).await;
        build(&example(name, &vendor.address.to_string())).notify(&notification).await.unwrap();

        let body = vendor.last().json().to_string();
        assert_eq!(body.matches("firing host-").count(), 10, "{name}: {body}");
    }
    assert_eq!(slack_message(&notification).await.to_string().matches("firing host-").count(), 10);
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
            assert_eq!(text.contains("For a rollback, first remove"), is_refused && args[0] == "migrate", "{text}");
        }
        if let Some(amtool) = peer("amtool") {
            let output = Command::new(amtool).args(["check-config", "am.yml"]).current_dir(&dir).output().unwrap();
            assert_eq!(output.status.success(), !is_refused);
        }
    }
}

#[test]
fn check_config_and_migrate_name_the_functions_that_alertmanager_lacks() {
    let dir = tempfile::tempdir().unwrap();
    let config = "route: {receiver: r}\ntemplates: ['*.tmpl']\nreceivers:\n- name: r\n  \
                  webhook_configs: [{url: 'http://127.0.0.1:1/', payload: '{{ .Status | trunc 4 }}'}]\n";
    std::fs::write(dir.path().join("am.yml"), config).unwrap();
    std::fs::write(dir.path().join("own.tmpl"), "{{ define `unused` }}{{ default 1 . | add 1 }}{{ end }}").unwrap();
    std::fs::write(dir.path().join("new.tmpl"), "{{ len .Alerts.New }}").unwrap();
    std::fs::write(dir.path().join("plain.tmpl"), "default {{ toUpper .Status }}").unwrap();

    for args in [&["check-config", "--strict", "am.yml"][..], &["migrate", "--config.file=am.yml"]] {
        let output = Command::new(env!("CARGO_BIN_EXE_carillonctl")).args(args).current_dir(&dir).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();

        assert!(output.status.success(), "{text}");
        assert!(text.contains("own.tmpl: it does not know the functions add, default\n"), "{text}");
        assert!(text.contains("new.tmpl: it does not know .Alerts.New\n"), "{text}");
        let inline = "[0].payload: Alertmanager cannot render this template: it does not know the function trunc\n";
        assert!(text.contains(inline), "{text}");
        assert!(!text.contains("plain.tmpl"), "{text}");
        assert_eq!(text.contains("For a rollback, first remove"), args[0] == "migrate", "{text}");
    }
}

/// The message of the recipe for Slack's blocks, after a check against Slack's limits.
async fn slack_message(notification: &Notification) -> Value {
    let vendor = Vendor::start(|_| Answer::status(200)).await;
    build(&example("slack-blocks", &vendor.address.to_string())).notify(notification).await.unwrap();
    assert_eq!(notification.degradations.text(), None);

    let message = vendor.last().json();
    let blocks = message["blocks"].as_array().unwrap_or_else(|| panic!("no blocks in {message}"));
    assert!(blocks.len() <= 50);
    for block in blocks {
        let length = block["text"]["text"].as_str().unwrap().chars().count();
        let length_max = if block["type"] == "header" { 150 } else { 3000 };
        assert!((1..=length_max).contains(&length), "{block}");
    }
    // Slack does not document this limit, which slackapi/bolt-js #2509 found at about 13,000 characters.
    assert!(message.to_string().len() < 12_000);

    message
}

#[tokio::test(start_paused = true)]
async fn slacks_blocks_show_the_text_of_alerts_as_text() {
    for text in [
        SUMMARY,
        "",
        "<!channel> *a* :x: &",
        "\"}]\\\n- {{ .Status }}",
        "🔥\t\u{1b}\u{2028}",
        "a\u{7f}\u{85}\u{9b}\u{ffff}b",
    ] {
        let mut notification = update();
        notification.group_labels = Labels::from_pairs([("alertname", "<!here> &")]);
        notification.alerts[0].annotations = Labels::from_pairs([("summary", text)]);

        let message = slack_message(&notification).await;

        let plain = |text: &str| json!({"type": "plain_text", "text": text, "emoji": false});
        assert_eq!(message["text"], "[FIRING] &lt;!here&gt; &amp;");
        assert_eq!(message["blocks"][0], json!({"type": "header", "text": plain("[FIRING] <!here> &")}));
        assert_eq!(
            message["blocks"][1],
            json!({"type": "section", "text": plain(&format!("firing High a api: {text}"))})
        );
    }
}

#[tokio::test(start_paused = true)]
async fn slacks_blocks_list_firing_alerts_first_and_count_the_whole_of_a_large_group() {
    let long = "é🔥x".repeat(2000);
    let mut notification = update();
    let mut firing = notification.alerts[0].clone();
    firing.annotations = Labels::from_pairs([("summary", long.as_str())]);
    notification.group_labels = Labels::from_pairs([("alertname", long.as_str())]);
    notification.alerts = [resolved().alerts, vec![firing; 5000]].concat();

    let message = slack_message(&notification).await;

    let text = |block: usize| message["blocks"][block]["text"]["text"].as_str().unwrap();
    assert!((1..=10).all(|block| text(block).starts_with("firing High a api: é🔥x")));
    assert!(text(11).ends_with("|5000 firing, 2 resolved>, 4992 not shown"), "{}", text(11));
}

#[tokio::test(start_paused = true)]
async fn slacks_blocks_say_when_all_is_resolved() {
    let message = slack_message(&resolved()).await;

    assert_eq!(message["text"], "[RESOLVED] High");
    assert!(message["blocks"][3]["text"]["text"].as_str().unwrap().ends_with("|0 firing, 2 resolved>"));
}

#[tokio::test(start_paused = true)]
async fn the_template_of_the_routing_page_tells_resolved_alerts_from_firing_ones() {
    let (_, rest) = include_str!("../../../docs/routing.md").split_once("{{/* chat.tmpl */}}\n").unwrap();
    let (definition, _) = rest.split_once("\n```").unwrap();
    let text = json!(definition.to_owned() + "{{ template `lines` . }}");
    let vendor = Vendor::start(|_| Answer::status(200).json(json!({"ok": true}))).await;

    let notifier = build(&format!("slack_configs: [{{api_url: 'http://{}/', text: {text}}}]", vendor.address));
    notifier.notify(&partly_resolved()).await.unwrap();

    assert_eq!(
        vendor.last().json()["attachments"][0]["text"],
        format!("resolved a api: {SUMMARY}\nfiring b api: {SUMMARY}\n")
    );
}

#[tokio::test(start_paused = true)]
async fn slacks_threads_have_one_message_for_each_incident() {
    let vendor = Vendor::start(|seen| {
        let ts = seen.json()["attachments"][0]["text"].clone();
        Answer::status(200).json(json!({"ok": true, "channel": "C1", "ts": ts}))
    })
    .await;
    let address = vendor.address.to_string();
    let notifier = build(&format!("{}\n      http_config: {}", example("slack-threads", &address), through(&address)));

    let mut receiver_data = Default::default();
    for next in [firing(), Notification { is_new_incident: true, ..update() }, partly_resolved()] {
        receiver_data = notifier.notify(&Notification { receiver_data, ..next }).await.unwrap().receiver_data.unwrap();
    }

    let post = "POST /api/chat.postMessage";
    assert_eq!(vendor.lines(), [post, post, "POST /api/chat.update", post]);
    assert_eq!(vendor.seen()[1].json()["thread_ts"], json!(null));

    // The mock names each message by its text.
    let reply = vendor.last().json();
    assert_eq!(reply["thread_ts"], "2 firing, 0 resolved");
    assert_eq!(reply["attachments"][0]["text"], "1 firing, 1 resolved");
}
