//! Each recipe of the manual that lists alerts names what the alerts of the sample installations are about.

use std::collections::BTreeMap;

use carillon::{
    alert::{Alert, Labels},
    integrations::Notification,
};
use serde_json::{Value, json};

use super::{
    manual::{RECIPES, example},
    mock::Chat,
};
use crate::{
    fixture::{build, firing},
    support::sample::{self, Sample},
    vendor::{Answer, Vendor},
};

/// The least that a recipe lists.
const LISTED: usize = 10;

/// A first notification for each alert name of the sample.
fn notifications(sample: &Sample) -> Vec<Notification> {
    let labels = |map: &Value| {
        Labels::from_pairs(map.as_object().into_iter().flatten().map(|(name, value)| (name, value.as_str().unwrap())))
    };

    let mut groups: BTreeMap<String, Vec<Alert>> = BTreeMap::new();
    for posted in sample.alerts().as_array().unwrap() {
        let (labels, annotations) = (labels(&posted["labels"]), labels(&posted["annotations"]));
        let alert = Alert { labels, annotations, ..firing().alerts.remove(0) };
        groups.entry(alert.name().to_owned()).or_default().push(alert);
    }

    let notification = |(name, alerts): (String, Vec<Alert>)| Notification {
        group_labels: Labels::from_pairs([("alertname", &*name)]),
        alerts,
        ..firing()
    };
    groups.into_iter().map(notification).collect()
}

/// A Slack integration that sends the template `name` of a page or a file.
fn with_template(page: &str, name: &str, address: &str) -> String {
    let start = page.find(&format!("{{{{ define \"{name}\" }}}}")).unwrap();
    let definition = page[start..].split("\n```").next().unwrap();
    let text = json!(format!("{definition}{{{{ template `{name}` . }}}}"));
    format!("slack_configs: [{{api_url: 'http://{address}/', text: {text}}}]")
}

#[tokio::test(start_paused = true)]
async fn each_recipe_has_the_labels_of_the_sample_alerts() {
    for (name, chat) in [
        ("own-text", Some(Chat::DingTalk)),
        ("dingtalk-webhook", Some(Chat::DingTalk)),
        ("feishu-webhook", Some(Chat::Feishu)),
        ("wecom-webhook", Some(Chat::WeCom)),
        ("googlechat-webhook", Some(Chat::Google)),
        ("ntfy", None),
        ("gotify", None),
        ("signal", None),
        ("slack-blocks", None),
        ("changes", None),
        ("lines", None),
    ] {
        let answer = chat.map_or_else(|| Answer::status(200).json(json!({"ok": true})), Chat::success);
        let vendor = Vendor::start(move |_| answer.clone()).await;
        let address = vendor.address.to_string();
        let integration = match name {
            "changes" => with_template(include_str!("../../../config/changes.tmpl"), name, &address),
            "lines" => with_template(include_str!("../../../docs/routing.md"), name, &address),
            _ => example(name, &address),
        };

        for notification in sample::ALL.iter().flat_map(notifications) {
            build(&integration).notify(&notification).await.unwrap();
            assert_eq!(notification.degradations.text(), None, "{name}");

            // A chat's mock refuses what the chat would refuse. Slack's title is left out, since it has labels too.
            let seen = vendor.last();
            let text = match (chat, name) {
                (Some(chat), _) => chat.read(&seen).unwrap().replace('\\', ""),
                (None, "changes" | "lines") => seen.json()["attachments"][0]["text"].to_string(),
                (None, _) => seen.json().to_string(),
            };

            let labels = notification.alerts.iter().take(LISTED).flat_map(|alert| alert.labels.iter());
            for (label, value) in labels.filter(|(label, _)| *label != "alertname") {
                assert!(text.contains(value), "{name} lacks {label}={value}: {text}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_recipe_for_ntfy_begins_with_the_alert_that_caused_the_message() {
    let alert = |number| Alert {
        labels: Labels::from_pairs([("instance", &*format!("web-{number}.example.org:9100"))]),
        annotations: Labels::from_pairs([("summary", "磁盘 has less than 5% space left.")]),
        ..firing().alerts.remove(0)
    };
    let known = (0..200).map(|number| number != 177).collect();
    let notification = Notification { alerts: (0..200).map(alert).collect(), known, ..firing() };

    let vendor = Vendor::start(|_| Answer::status(200)).await;
    build(&example("ntfy", &vendor.address.to_string())).notify(&notification).await.unwrap();

    let sent = vendor.last().json();
    let text = sent["message"].as_str().unwrap();
    assert!(text.starts_with("firing web-177.") && text.matches("web-177.").count() == 1, "{text}");
    assert!(text.len() <= 4096 && sent["title"].as_str().unwrap().contains("200 firing"), "{sent}");
}

#[tokio::test(start_paused = true)]
async fn long_labels_exceed_no_limit_and_push_out_no_summary() {
    let alert = |number| Alert {
        labels: Labels::from_pairs([("id", &*"/kubepods".repeat(60)), ("pod", &*format!("cart-{number}"))]),
        annotations: Labels::from_pairs([("summary", "Memory is short")]),
        ..firing().alerts.remove(0)
    };
    let notification = Notification { alerts: (0..60).map(alert).collect(), ..firing() };

    for (name, bytes_max) in [
        ("wecom-webhook", 4096),
        ("ntfy", 4096 + 200),
        ("slack-blocks", 12_000),
        ("dingtalk-webhook", 20_000),
        ("feishu-webhook", 20_000),
        ("googlechat-webhook", 32_000),
    ] {
        let vendor = Vendor::start(|_| Answer::status(200)).await;
        build(&example(name, &vendor.address.to_string())).notify(&notification).await.unwrap();

        let body = vendor.last().json().to_string();
        assert!(body.len() <= bytes_max && body.contains("cart-0: Memory is short"), "{name}: {} bytes", body.len());
    }
}

#[tokio::test(start_paused = true)]
async fn a_recipe_that_omits_alerts_gives_the_total() {
    let alert = |number| Alert {
        labels: Labels::from_pairs([("instance", &*format!("web-{number}"))]),
        ..firing().alerts.remove(0)
    };
    let notification = Notification { alerts: (0..2000).map(alert).collect(), ..firing() };

    for (name, listed) in
        [("wecom-webhook", 10), ("dingtalk-webhook", 50), ("feishu-webhook", 50), ("googlechat-webhook", 50)]
    {
        let vendor = Vendor::start(|_| Answer::status(200)).await;
        build(&example(name, &vendor.address.to_string())).notify(&notification).await.unwrap();

        let body = vendor.last().json().to_string();
        assert!(body.contains(" 2000 firing, 0 resolved"), "{name}: {body}");
        assert_eq!(body.matches("firing web-").count(), listed, "{name}: {body}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_recipe_omits_alerts_without_saying_so() {
    let alert = |number| Alert {
        labels: Labels::from_pairs([("instance", &*format!("host-{number}"))]),
        annotations: Labels::from_pairs([("summary", "The disk will be full within four hours")]),
        ..firing().alerts.remove(0)
    };
    let notification = Notification { alerts: (100..180).map(alert).collect(), ..firing() };

    let names: Vec<&str> = RECIPES.lines().filter_map(|line| line.strip_prefix("- name: ")).collect();
    assert!(names.len() >= 9, "{names:?}");
    for name in names {
        let vendor = Vendor::start(|_| Answer::status(200)).await;
        build(&example(name, &vendor.address.to_string())).notify(&notification).await.unwrap();

        let body = vendor.last().json().to_string();
        let names_all = (100..180).all(|number| body.contains(&format!("host-{number}")));
        assert!(names_all || body.contains("80 firing"), "{name}: {body}");
    }
}
