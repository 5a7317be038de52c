//! Alerts and a configuration like those of kube-prometheus-stack: about ten labels, of which `job` and `service` name an
//! exporter.

use chrono::{TimeDelta, Utc};
use serde_json::Value;

use crate::support::hook::Hook;

/// Every receiver posts to `hook`, with its name as the query.
pub fn config(hook: &Hook) -> String {
    include_str!("kube-prometheus-stack.yml").replace("http://127.0.0.1:5001/hook", &hook.url())
}

/// They began within the last hours, the first one earliest, and outlast the test.
pub fn alerts() -> Value {
    let mut alerts: Vec<Value> = serde_json::from_str(include_str!("kube-prometheus-stack.json")).unwrap();

    let now = Utc::now();
    for (alert, age) in alerts.iter_mut().rev().zip(1..) {
        alert["startsAt"] = (now - TimeDelta::minutes(4 * age)).to_rfc3339().into();
        alert["endsAt"] = (now + TimeDelta::hours(2)).to_rfc3339().into();
    }
    alerts.into()
}
