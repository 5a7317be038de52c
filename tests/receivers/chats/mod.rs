//! DingTalk, Feishu, WeCom, Matrix and Google Chat, and the manual's recipes for other chats.

mod errors;
mod manual;
mod messages;
pub mod mock;
mod pacing;
mod recipes;
mod threads;

use carillon::{alert::Labels, integrations::Notification};

use crate::fixture::firing;

/// A group of its own with one firing alert, whose summary is `NAME is down`.
fn group(name: &str) -> Notification {
    let mut notification = firing();
    notification.group_key = name.into();
    notification.group_labels = Labels::from_pairs([("alertname", name)]);
    notification.alerts[0].labels = Labels::from_pairs([("alertname", name), ("job", "api"), ("severity", "page")]);
    notification.alerts[0].annotations = Labels::from_pairs([("summary", format!("{name} is down"))]);
    notification
}
