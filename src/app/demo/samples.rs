//! The sample data of the demo: its configuration, its alerts and its silence.

use chrono::TimeDelta;
use serde_json::{Map, Value, json};

use crate::{alert::Labels, base::clock::Time};

pub(super) fn configuration(receiver_port: u16, drill_port: u16) -> String {
    format!(
        "route:
  receiver: team-chat
  group_by: [alertname]
  group_wait: 3s
  group_interval: 5s
  routes:
    - matchers: [alertname=CarillonDrill]
      receiver: drill
      group_by: [drill, number]
    - matchers: [severity=critical]
      receiver: pager
inhibit_rules:
  - source_matchers: [alertname=HostDown]
    target_matchers: [severity=warning]
    equal: [instance]
receivers:
  - name: team-chat
    webhook_configs:
      - url: http://127.0.0.1:{receiver_port}/
  - name: pager
    webhook_configs:
      - url: http://127.0.0.1:{receiver_port}/
  - name: drill
    webhook_configs:
      - url: http://127.0.0.1:{drill_port}/
"
    )
}

pub(super) struct Sample {
    pub name: &'static str,
    severity: &'static str,
    instance: &'static str,
    summary: &'static str,
}

pub(super) const SILENCED: Sample =
    Sample { name: "DiskFillingUp", severity: "warning", instance: "log-1", summary: "/var is 91% full." };

pub(super) const INHIBITED: Sample =
    Sample { name: "ReplicaLag", severity: "warning", instance: "db-2", summary: "The replica is 4 minutes behind." };

/// The sample alerts that are notified. Each forms a group of its own.
pub(super) const NOTIFIED: [Sample; 3] = [
    Sample { name: "HostDown", severity: "critical", instance: "db-2", summary: "The host does not answer." },
    Sample { name: "CheckoutErrors", severity: "critical", instance: "web-1", summary: "Over 2% of checkouts fail." },
    Sample { name: "CertificateExpires", severity: "warning", instance: "edge-1", summary: "It expires in 9 days." },
];

impl Sample {
    fn labels(&self) -> [(&'static str, &'static str); 3] {
        [("alertname", self.name), ("instance", self.instance), ("severity", self.severity)]
    }

    pub fn why_path(&self) -> String {
        format!("/why/{}", Labels::from_pairs(self.labels()).fingerprint())
    }

    fn to_json(&self) -> Value {
        let labels: Map<String, Value> =
            self.labels().into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        json!({"labels": labels, "annotations": {"summary": self.summary}})
    }
}

pub(super) fn alerts() -> Value {
    NOTIFIED.iter().chain([&SILENCED, &INHIBITED]).map(Sample::to_json).collect()
}

/// Returns the silence for the alert [`SILENCED`]. It outlasts the demo and is posted only once, so that the user can
/// change or expire it.
pub(super) fn silence(now: Time) -> Value {
    let matcher = |name: &str, value: &str| json!({"name": name, "value": value, "isRegex": false});

    json!({
        "matchers": [matcher("alertname", SILENCED.name), matcher("instance", SILENCED.instance)],
        "startsAt": now.to_rfc3339(),
        "endsAt": (now + TimeDelta::days(30)).to_rfc3339(),
        "createdBy": "demo",
        "comment": "This host is retired next month.",
    })
}
