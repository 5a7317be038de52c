//! Reads from the routing tree which alerts are *expected*, which means that `ExpectedAlertMissing` is raised when they
//! stop arriving.

use std::collections::BTreeMap;

use crate::{
    alert::{
        Labels, has_heartbeat_name,
        matcher::{Literals, MatchOp, Matcher, Matchers},
    },
    config::Route,
};

/// The name of the alert that is raised when an expected alert stops.
pub const MISSING_ALERT: &str = "ExpectedAlertMissing";
/// The label of `ExpectedAlertMissing` that holds the name of the expected alert.
pub const EXPECTED_LABEL: &str = "expected";
const SEVERITY: &str = "critical";

/// A configuration mistake in a route for the alert `ExpectedAlertMissing`. Such a route's matchers should name alerts
/// that must keep arriving, such as `Watchdog`. The mistake keeps the route from reporting any of them as missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RouteFault {
    #[error("this route for {MISSING_ALERT} lists no names: nothing is expected by it")]
    NoNames,
    #[error("this route for {MISSING_ALERT} does not match severity=\"{SEVERITY}\": nothing is expected by it")]
    Severity,
}

impl RouteFault {
    /// Returns the mistake in the matchers of `route`, or `None` if there is none. Child routes are not checked.
    #[must_use]
    pub fn of(route: &Route) -> Option<RouteFault> {
        names(route).err()
    }

    /// How to correct the route.
    #[must_use]
    pub fn advice(self) -> &'static str {
        match self {
            RouteFault::NoNames => "write expected=\"Watchdog\", or a plain list: expected=~\"Watchdog|NightlyBackup\"",
            RouteFault::Severity => "remove the matcher for severity",
        }
    }
}

/// The names of the alerts that must keep arriving, such as `Watchdog`. Each name maps to the matchers of the
/// `ExpectedAlertMissing` routes that list it.
#[derive(Debug, Default)]
pub struct Expectations(BTreeMap<String, Vec<Matchers>>);

impl Expectations {
    pub fn of(root: &Route) -> Self {
        let mut expectations = Expectations::default();
        expectations.add(root);
        expectations
    }

    fn add(&mut self, route: &Route) {
        for name in names(route).unwrap_or_default() {
            self.0.entry(name.to_owned()).or_default().push(route.matchers.clone());
        }
        for child in &route.routes {
            self.add(child);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Whether something probably waits for the alert `name`, whose first route leads to `receiver`.
    pub fn is_heartbeat(&self, name: &str, receiver: Option<&str>) -> bool {
        has_heartbeat_name(name) || self.0.contains_key(name) || receiver.is_some_and(has_heartbeat_name)
    }

    /// Returns the labels of the `ExpectedAlertMissing` that would be raised if the alert with `labels` stopped
    /// arriving. For an `ExpectedAlertMissing` itself, returns its own labels. Returns `None` if no route expects the
    /// alert.
    pub fn alarm_labels(&self, labels: &Labels) -> Option<Labels> {
        let name = labels.get("alertname")?;
        let (routes, alarm) = if name == MISSING_ALERT {
            (self.0.get(labels.get(EXPECTED_LABEL)?)?, labels.clone())
        } else {
            let replaced = [("alertname", MISSING_ALERT), (EXPECTED_LABEL, name), ("severity", SEVERITY)];
            (self.0.get(name)?, Labels::from_pairs(labels.iter().chain(replaced)))
        };

        routes.iter().any(|matchers| matchers.matches(&alarm)).then_some(alarm)
    }
}

/// Returns the names of the alerts, such as `Watchdog`, whose absence `route` is configured to report. The list is
/// empty unless `route` is a route for `ExpectedAlertMissing`.
fn names(route: &Route) -> Result<Vec<&str>, RouteFault> {
    let on = |label: &'static str| route.matchers.iter().filter(move |matcher| matcher.name() == label);
    if !on("alertname").any(|matcher| matcher.op() == MatchOp::Equal && matcher.value() == MISSING_ALERT) {
        return Ok(Vec::new());
    }

    let accepts = |label, value: &str| on(label).all(|matcher| matcher.matches_value(value));
    if !accepts("severity", SEVERITY) {
        return Err(RouteFault::Severity);
    }

    let listed = on(EXPECTED_LABEL).find_map(Matcher::literals).into_iter().flat_map(Literals::iter);
    let names: Vec<&str> =
        listed.filter(|name| !["", MISSING_ALERT].contains(name) && accepts(EXPECTED_LABEL, name)).collect();
    if names.is_empty() { Err(RouteFault::NoNames) } else { Ok(names) }
}
