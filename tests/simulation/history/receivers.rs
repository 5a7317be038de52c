//! The receivers, which fail for a while and note each request.

use std::sync::Arc;

use carillon::{
    integrations::{Reason, common::message},
    pipeline::notify::{FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Receipt},
};
use parking_lot::Mutex;

use super::{
    alerts::{Alert, FALLBACK, RECEIVERS, TICKETS},
    span::{self, Ms, Span},
};

/// The status of an outage in which the receiver does not answer.
pub const HANGS: u16 = 0;

#[derive(Clone, Debug)]
pub struct Outage {
    pub receiver: &'static str,
    pub during: Span,
    pub status: u16,
}

#[derive(Clone, Debug)]
pub struct Request {
    pub at: Ms,
    pub receiver: &'static str,
    /// `None` if it was accepted.
    pub refusal: Option<u16>,
    /// Its `notification_reason` is that of a repeat, as it also is when a silence has ended.
    pub says_repeat: bool,
    /// For the fallback, the alerts that its alarm lists, with the alarm's start.
    pub mentions: Vec<Mention>,
}

#[derive(Clone, Copy, Debug)]
pub struct Mention {
    pub alert: Alert,
    pub fires: bool,
    pub starts_at: Ms,
    /// `max_alerts` kept it out of the message.
    pub is_cut: bool,
}

impl Request {
    pub fn mention(&self, alert: Alert) -> Option<&Mention> {
        self.mentions.iter().find(|mention| mention.alert == alert)
    }

    /// Whether it went to this receiver for the group of `alert`.
    pub fn is_for(&self, receiver: &str, alert: Alert) -> bool {
        self.receiver == receiver && self.mentions.iter().any(|mention| mention.alert.name == alert.name)
    }

    pub fn is_accepted(&self) -> bool {
        self.refusal.is_none()
    }

    pub fn hangs(&self) -> bool {
        self.refusal == Some(HANGS)
    }
}

pub struct Receivers {
    outages: Vec<Outage>,
    pub requests: Mutex<Vec<Request>>,
}

impl Receivers {
    pub fn new(outages: Vec<Outage>) -> Arc<Self> {
        Arc::new(Receivers { outages, requests: Mutex::default() })
    }
}

impl Notifier for Receivers {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        let at = span::of_time(notification.now);
        let receiver = RECEIVERS.into_iter().find(|name| **name == *notification.receiver).unwrap();
        let outage = self.outages.iter().find(|outage| outage.receiver == receiver && outage.during.has(at));
        let refusal = outage.map(|outage| outage.status);

        let says_repeat = notification.reason == Reason::RepeatIntervalElapsed;
        let mentions = mentions(notification, receiver);
        self.requests.lock().push(Request { at, receiver, refusal, says_repeat, mentions });
        if refusal == Some(HANGS) {
            return Box::pin(std::future::pending());
        }
        Box::pin(std::future::ready(refusal.map_or_else(|| Ok(Receipt::default()), |status| Err(error(status)))))
    }
}

fn mentions(notification: &Notification, receiver: &str) -> Vec<Mention> {
    // This takes the place of the webhook, which would apply the limit.
    let max_alerts = u64::from(receiver == TICKETS);
    let ordered = message::ordered(notification, max_alerts);
    let kept = message::truncated(&ordered, max_alerts).alerts.len();

    let mut all = Vec::new();
    for (index, sent) in ordered.alerts.iter().enumerate() {
        let is_meant = |alert: &Alert| match receiver {
            FALLBACK => sent.annotations.get("description").unwrap_or_default().contains(&alert.fingerprint()),
            _ => sent.name() == alert.name && sent.labels.get("instance") == Some(alert.instance),
        };
        all.extend(Alert::ALL.into_iter().filter(is_meant).map(|alert| Mention {
            alert,
            fires: !sent.resolved_at(notification.now),
            starts_at: span::of_time(sent.starts_at),
            is_cut: index >= kept,
        }));
    }
    all
}

pub fn error_text(status: u16) -> String {
    format!("unexpected status code {status}")
}

fn error(status: u16) -> NotifyError {
    NotifyError {
        message: error_text(status),
        retry: status >= 500,
        reason: FailureReason::from_status(status),
        progress: Progress::Refused,
        retry_after: None,
        counts_at_once: false,
        may_be_content: false,
        is_template_error: false,
    }
}
