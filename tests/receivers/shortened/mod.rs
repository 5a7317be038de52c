//! A text that is too long for its service still tells the truth about the whole group.

mod generated;
mod new_first;

use carillon::{alert::Labels, integrations::Notification};
use serde_json::Value;

use crate::{
    edge_cases::{Running, alert},
    fixture::{build, firing},
    services::named,
    vendor::{Seen, Vendor},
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
    assert_eq!(notification.degradations.text(), None);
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

fn resolved_first(heading: &str) -> String {
    let resolved = LIST.replace(".Alerts", ".Alerts.Resolved");
    let firing = LIST.replace(".Alerts", ".Alerts.Firing");
    format!(r#"{heading}{{{{ "\n" }}}}{resolved}Down{{{{ "\n" }}}}{firing}{MENTION}"#)
}

#[tokio::test(start_paused = true)]
async fn resolved_alerts_make_room_for_the_firing_ones() {
    for (name, key) in TEXTS {
        let text = sent(name, &format!("{key}: '{}'", resolved_first("Up")), &outage(102)).await;
        for wanted in ["host0100 no answer", "host0101 no answer", "wake oncall"] {
            assert!(text.contains(wanted), "{name} lacks {wanted}: {text:.3000}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_note_names_the_firing_alerts_if_the_resolved_ones_are_counted() {
    let settings = format!("message: '{}'", resolved_first("{{ len .Alerts.Resolved }} are up"));
    let text = sent("discord", &settings, &outage(102)).await;
    for wanted in ["100 are up", "wake oncall", "2 firing. Firing: host0100, host0101. See more"] {
        assert!(text.contains(wanted), "{wanted}: {text}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_last_line_that_names_a_cut_alert_keeps_only_its_mention() {
    let call = MENTION.replace("wake oncall", "@oncall, look at {{ .Labels.instance }}");
    let text = sent("telegram", &format!("message: '{LIST}{call}'"), &outage(200)).await;
    assert!(text.contains("\n@oncall\n") && !text.contains("host0199"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn links_that_telegram_would_refuse_leave_their_words() {
    let link = format!(r#"<a href="http://graph/{}">{{{{ .Labels.instance }}}}</a>"#, "q".repeat(200));
    let mention = r#"<a href="tg://user?id=1">Ann</a>"#;
    let settings = format!("message: '{{{{ range .Alerts }}}}{link} {{{{ end }}}}{mention}'");

    let telegram = named("telegram");
    let vendor = Vendor::start(move |_: &Seen| (telegram.success)()).await;
    let notifier = build(&(telegram.config)(&vendor.address.to_string(), &settings));
    notifier.notify(&outage(60)).await.unwrap();

    let request = vendor.last().json();
    let text = request["text"].as_str().unwrap();
    assert_eq!(text.matches("http://graph/").count(), 37);
    assert!(text.ends_with(&format!("host0058 host0059 {mention}")), "{text}");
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
