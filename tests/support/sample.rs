//! The three installations in `tests/samples`, each with a configuration and alerts.

use chrono::{TimeDelta, Utc};
use serde_json::Value;

use super::hook::Hook;

pub struct Sample {
    pub name: &'static str,
    config: &'static str,
    alerts: &'static str,
}

/// Its alerts have about ten labels, of which `job` and `service` name an exporter.
pub const KUBERNETES: Sample = Sample {
    name: "kubernetes",
    config: include_str!("../samples/kube-prometheus-stack.yml"),
    alerts: include_str!("../samples/kube-prometheus-stack.json"),
};

/// Its summaries name the host, the thing on it, or neither.
pub const BARE_METAL: Sample = Sample {
    name: "bare-metal",
    config: include_str!("../samples/bare-metal.yml"),
    alerts: include_str!("../samples/bare-metal.json"),
};

/// Its alerts share the `instance` of an exporter, and other labels say which topic, table or port they are about.
pub const EXPORTERS: Sample = Sample {
    name: "exporters",
    config: include_str!("../samples/exporters.yml"),
    alerts: include_str!("../samples/exporters.json"),
};

pub const ALL: [Sample; 3] = [KUBERNETES, BARE_METAL, EXPORTERS];

impl Sample {
    /// Every receiver but the drill's posts to `hook`, with its name as the query.
    pub fn config(&self, hook: &Hook) -> String {
        self.config.replace("http://127.0.0.1:5001/hook", &hook.url())
    }

    /// They began within the last hours, the first one earliest, and outlast the test.
    pub fn alerts(&self) -> Value {
        let mut alerts: Vec<Value> = serde_json::from_str(self.alerts).unwrap();

        let now = Utc::now();
        for (alert, age) in alerts.iter_mut().rev().zip(1..) {
            alert["startsAt"] = (now - TimeDelta::minutes(4 * age)).to_rfc3339().into();
            alert["endsAt"] = (now + TimeDelta::hours(2)).to_rfc3339().into();
        }
        alerts.into()
    }
}
