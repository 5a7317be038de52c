//! A text that is too long for its service still tells the truth about the whole group.

use carillon::{alert::Labels, integrations::Notification};
use serde_json::Value;

use crate::{
    edge_cases::{Running, alert},
    fixture::firing,
    services::named,
};

/// The integrations that shorten a text, each with its key.
const TEXTS: [(&str, &str); 19] = [
    ("dingtalk", "text"),
    ("discord", "message"),
    ("feishu", "text"),
    ("googlechat", "text"),
    ("jira", "description"),
    ("matrix", "text"),
    ("mattermost", "text"),
    ("msteams", "text"),
    ("msteamsv2", "text"),
    ("opsgenie", "description"),
    ("pushover", "message"),
    ("rocketchat", "text"),
    ("slack", "text"),
    ("sns", "message"),
    ("telegram", "message"),
    ("victorops", "state_message"),
    ("webex", "message"),
    ("wechat", "message"),
    ("wecom", "text"),
];
const LIST: &str = r#"{{ range .Alerts }}{{ .Labels.instance }} {{ .Annotations.summary }}!{{ "\n" }}{{ end }}"#;
const MENTION: &str = r#"{{ range .Alerts }}{{ if eq .Labels.severity "critical" }}wake oncall{{ end }}{{ end }}"#;

/// The first hundred alerts are resolved, and only the last is critical.
fn outage(alerts: usize) -> Notification {
    let mut notification = firing();
    notification.alerts.clear();
    for number in 0..alerts {
        let severity = if number == alerts - 1 { "critical" } else { "warning" };
        let mut alert = alert(&[("instance", &format!("host{number:04}")), ("severity", severity)]);
        alert.annotations = Labels::from_pairs([("summary", "no answer ".repeat(30))]);
        alert.ends_at = (number < 100).then_some(notification.now);
        notification.alerts.push(alert);
    }
    notification
}

fn with_little_memory(notification: Notification) -> Notification {
    Notification { memory_budget: 1 << 20, ..notification }
}

async fn sent(name: &str, settings: &str, notification: &Notification) -> String {
    Running::new(named(name), settings, vec![]).await.notified(notification, settings).await
}

#[tokio::test(start_paused = true)]
async fn counts_and_mentions_before_and_after_the_list_are_those_of_all_alerts() {
    let notification = outage(1000);
    for (name, key) in TEXTS {
        let settings = format!("{key}: '{{{{ len .Alerts.Firing }}}} are down {LIST}{MENTION}'");
        let text = sent(name, &settings, &notification).await;

        for wanted in ["900 are down host0100", "wake oncall", "1000 alerts in all, 900 firing", "http://am/#/alerts"] {
            assert!(text.contains(wanted), "{name} lacks {wanted}: {text:.3000}");
        }
        assert_eq!(text.matches("host0").count(), text.matches("answer !").count(), "{name} has whole lines");
    }
    assert_eq!(notification.faults.text(), None);
}

#[tokio::test(start_paused = true)]
async fn a_text_that_the_memory_cannot_hold_keeps_its_count() {
    let notification = with_little_memory(outage(4000));
    for (name, key) in [("discord", "message"), ("matrix", "text"), ("email", "html"), ("email", "text")] {
        let text = sent(name, &format!("{key}: '{{{{ len .Alerts }}}} hosts {LIST}'"), &notification).await;
        assert!(text.contains("4000 hosts host0100") && text.contains("4000 alerts in all"), "{name}: {text:.900}");
        assert!(text.len() <= 1 << 20, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_default_texts_that_count_alerts_count_all() {
    let notification = with_little_memory(outage(1000));
    assert!(sent("wechat", "", &notification).await.starts_with("[FIRING:900]"));

    let mail = sent("email", "", &notification).await;
    assert!(mail.contains("1000 alerts for") && mail.contains("[900] Firing") && !mail.contains("host0999"));
    for tag in ["table", "tr", "td", "div", "body", "html"] {
        assert_eq!(mail.matches(&format!("<{tag}")).count(), mail.matches(&format!("</{tag}>")).count(), "{tag}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_block_of_code_is_closed_and_the_note_is_escaped() {
    let settings = format!("parse_mode: MarkdownV2, message: '```{LIST}```{{{{ \"\\n\" }}}}{MENTION}'");
    let text = sent("telegram", &settings, &outage(200)).await;
    let end =
        "!\n```\n…\nwake oncall\n… 200 alerts in all, 100 firing\\. See more: http://am/\\#/alerts?receiver\\=team";
    assert!(text.ends_with(end), "{text}");
}

async fn card(notification: &Notification) -> Vec<Value> {
    let list = r#"{{ range .Alerts }}{"text": "{{ .Labels.instance }} {{ .Annotations.summary }}"},{{ end }}"#;
    let settings = format!(r#"text: '[{{"text": "{{{{ len .Alerts }}}} hosts"}}, {list} {{"text": "{MENTION}"}}]'"#);
    let request: Value = serde_json::from_str(&sent("msteams", &settings, notification).await).unwrap();
    serde_json::from_str(request["text"].as_str().unwrap()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn json_stays_json_and_keeps_its_count_and_its_last_item() {
    let blocks = card(&outage(4000)).await;
    assert!(blocks[0]["text"].as_str().unwrap().starts_with("4000 hosts — Shortened: 4000 alerts in all"));
    assert!(blocks.len() > 40);
    assert_eq!(blocks.last().unwrap()["text"], "wake oncall");
}

#[tokio::test(start_paused = true)]
async fn json_that_the_memory_cannot_hold_says_that_it_covers_fewer_alerts() {
    let blocks = card(&with_little_memory(outage(4000))).await;
    let wanted = format!("covers only {} of 4000 alerts", blocks.len() - 2);
    assert!(blocks[0]["text"].as_str().unwrap().contains(&wanted), "{}", blocks[0]);
}
