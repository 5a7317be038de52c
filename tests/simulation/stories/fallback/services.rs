//! A pager that fails for a while, and a chat and a fallback that work. All requests are recorded.

use std::{fmt, ops::Range, sync::Arc};

use carillon::{
    alert::Alert,
    base::clock::Clock,
    pipeline::notify::{FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Receipt},
};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{node::NotifierOf, stories::site::moment};

// The kinds of the three integrations.
pub const PAGER: &str = "pagerduty";
pub const CHAT: &str = "slack";
pub const FALLBACK: &str = "webhook";

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Outage {
    Status(u16),
    StatusForFirstNode(u16),
    NoConnection,
    /// As with a missing secret file or a broken template, nothing is sent or retried.
    Unsendable,
    Hang,
}

impl Outage {
    pub const ALL: [Outage; 7] = [
        Outage::Status(503),
        Outage::Status(400),
        Outage::StatusForFirstNode(502),
        Outage::StatusForFirstNode(401),
        Outage::NoConnection,
        Outage::Unsendable,
        Outage::Hang,
    ];

    fn error(self) -> NotifyError {
        let (retry, progress) = match self {
            Outage::Status(status) | Outage::StatusForFirstNode(status) => (status >= 500, Progress::Refused),
            other => (other == Outage::NoConnection, Progress::NotSent),
        };
        NotifyError {
            message: format!("{self:?}"),
            retry,
            reason: FailureReason::Other,
            progress,
            retry_after: None,
            counts_at_once: false,
            may_be_content: false,
            is_template_error: false,
        }
    }
}

#[derive(Clone)]
pub struct Request {
    pub kind: &'static str,
    pub node: usize,
    pub group: Arc<str>,
    /// A firing one has no end.
    pub alerts: Vec<Alert>,
    pub at: f64,
    /// When it was refused or given up. `None` if it was accepted.
    pub failed_at: Option<f64>,
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1} n{} {}, failed at {:.1?}:", self.at, self.node, self.kind, self.failed_at)?;
        for alert in &self.alerts {
            let text = alert.annotations.get("description").or(alert.labels.get("instance")).unwrap_or_default();
            write!(f, " {} {text:?}", if alert.ends_at.is_none() { "firing" } else { "resolved" })?;
        }
        Ok(())
    }
}

pub struct Services {
    outage: (Outage, Range<u64>),
    requests: Mutex<Vec<Request>>,
}

impl Services {
    pub fn new(outage: (Outage, Range<u64>)) -> Self {
        Services { outage, requests: Mutex::default() }
    }

    pub fn notifiers(self: &Arc<Self>) -> NotifierOf {
        let services = self.clone();
        Box::new(move |node, kind| Arc::new(Integration { services: services.clone(), node, kind }))
    }

    pub fn requests(&self) -> Vec<Request> {
        self.requests.lock().clone()
    }
}

struct Integration {
    services: Arc<Services>,
    node: usize,
    kind: &'static str,
}

impl Notifier for Integration {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        let Integration { ref services, node, kind } = *self;
        let at = (notification.now - moment(0)).as_seconds_f64();
        let (outage, during) = &services.outage;
        let is_spared = node > 0 && matches!(outage, Outage::StatusForFirstNode(_));
        let fails = kind == PAGER && during.contains(&(at as u64)) && !is_spared;

        let Notification { group_key: group, alerts, .. } = notification.clone();
        let request = Request { kind, node, group, alerts, at, failed_at: fails.then_some(at) };
        Box::pin(async move {
            let _open = OpenRequest { services, request, began: Clock::system().monotonic() };
            match outage {
                _ if !fails => Ok(Receipt::default()),
                Outage::Hang => std::future::pending().await,
                _ => Err(outage.error()),
            }
        })
    }
}

/// It is recorded when it is answered or given up.
struct OpenRequest<'a> {
    services: &'a Services,
    request: Request,
    began: Instant,
}

impl Drop for OpenRequest<'_> {
    fn drop(&mut self) {
        let failed_at = self.request.failed_at.map(|at| at + self.began.elapsed().as_secs_f64());
        self.services.requests.lock().push(Request { failed_at, ..self.request.clone() });
    }
}
