//! The alerts of all lives, and where the configuration of a [`Life`](super::life::Life) routes them.

use std::fmt;

use carillon::alert::Labels;
use serde_json::{Value, json};

pub const PAGER: &str = "pager";
/// It has the quiet hours.
pub const CHAT: &str = "chat";
/// It has `max_alerts: 1`.
pub const TICKETS: &str = "tickets";
/// It has no integration.
pub const NOBODY: &str = "nobody";
pub const FALLBACK: &str = "sms";
pub const RECEIVERS: [&str; 5] = [PAGER, CHAT, TICKETS, NOBODY, FALLBACK];

/// The most severe first.
pub const SEVERITIES: [&str; 3] = ["critical", "warning", "info"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Alert {
    /// Alerts are grouped by it.
    pub name: &'static str,
    pub instance: &'static str,
}

impl Alert {
    pub const ALL: [Alert; 10] = [
        Alert::new("Disk", "a"),
        Alert::new("Disk", "b"),
        Alert::new("Job", "a"),
        Alert::new("Load", "a"),
        Alert::new("Load", "b"),
        Alert::new("NodeDown", "a"),
        Alert::new("Queue", "a"),
        Alert::new("Queue", "b"),
        Alert::new("Queue", "c"),
        Alert::new("Rack", "b"),
    ];

    pub const fn new(name: &'static str, instance: &'static str) -> Alert {
        Alert { name, instance }
    }

    /// `None` for the alarms of the fallback, which no sender posts.
    pub fn with_labels(labels: &Value) -> Option<Alert> {
        Alert::ALL.into_iter().find(|alert| labels["alertname"] == alert.name && labels["instance"] == alert.instance)
    }

    pub fn labels(self) -> Value {
        json!({"alertname": self.name, "instance": self.instance, "severity": self.severity()})
    }

    pub fn fingerprint(self) -> String {
        let pairs = [("alertname", self.name), ("instance", self.instance), ("severity", self.severity())];
        Labels::from_pairs(pairs).fingerprint().to_string()
    }

    pub fn severity(self) -> &'static str {
        match self.name {
            "Job" | "Load" => "warning",
            "Queue" => "info",
            _ => "critical",
        }
    }

    /// Unless a reload has moved it.
    pub fn receivers(self) -> &'static [&'static str] {
        match self.name {
            "Disk" => &[PAGER, CHAT],
            "Load" => &[CHAT],
            "Queue" => &[TICKETS],
            "Rack" => &[NOBODY],
            _ => &[PAGER],
        }
    }

    pub fn inhibits(self, target: Alert) -> bool {
        matches!((self.name, target.name), ("NodeDown" | "Rack", "Disk" | "Job" | "Load"))
            && self.instance == target.instance
    }
}

impl fmt::Debug for Alert {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.name, self.instance)
    }
}

/// The matchers of a question or a silence.
#[derive(Clone, Copy, Debug)]
pub enum Filter {
    All,
    Name(&'static str),
    Instance(&'static str),
    One(Alert),
}

impl Filter {
    pub fn matches(self, alert: Alert) -> bool {
        match self {
            Filter::All => true,
            Filter::Name(name) => name == alert.name,
            Filter::Instance(instance) => instance == alert.instance,
            Filter::One(one) => one == alert,
        }
    }

    pub fn pairs(self) -> Vec<(&'static str, &'static str)> {
        match self {
            Filter::All => Vec::new(),
            Filter::Name(name) => vec![("alertname", name)],
            Filter::Instance(instance) => vec![("instance", instance)],
            Filter::One(alert) => vec![("alertname", alert.name), ("instance", alert.instance)],
        }
    }
}
