//! Checks that a node's configuration is safe for a drill: the test alerts must neither notify people nor inhibit other
//! alerts. Also reads the timers of their route. Does no I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{
    record::Timers,
    run::{ALERT_NAME, NUMBER_LABEL, RUN_LABEL, Run},
};
use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, Matcher},
    },
    config::{Config, InhibitRule, Route},
    pipeline::Router,
};

const RECEIVER: &str = "drill";
/// The name of a kube-prometheus alert that exists only to inhibit others. Inhibiting it is harmless, because an
/// inhibited alert still inhibits.
const INFO_INHIBITOR: &str = "InfoInhibitor";

/// Why it is not safe to post the drill's alerts to a node. Each message is printed after the node's name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the configuration cannot be read, so it is not known whom the drill's alerts would reach: {0}")]
    Unreadable(String),
    #[error("the drill's alerts would reach {0}, and they must reach only the receiver \"drill\"")]
    Receivers(String),
    #[error("the drill's alerts would reach the receiver \"drill\" by several routes, and so would come twice")]
    SeveralRoutes,
    #[error("the value of the matcher {0} is hidden, so it is not known whom the drill's alerts would reach")]
    HiddenMatcher(String),
    #[error("the receiver \"drill\" has {0}, and it must have one webhook and nothing else")]
    Integrations(String),
    #[error("the webhook of the receiver \"drill\" has send_resolved: false, so the ends of alerts would not come")]
    NoEnds,
    #[error("the drill's route has time intervals, which could mute its alerts")]
    TimeIntervals,
    #[error("the drill's alerts could inhibit other alerts by inhibit_rules[{0}]")]
    Inhibits(usize),
}

impl Refusal {
    /// Returns advice on what to change in the configuration. `webhook` is the URL at which the drill listens.
    pub fn advice(&self, webhook: &str) -> Option<String> {
        match self {
            Refusal::Unreadable(_) => None,
            Refusal::Inhibits(_) => Some(format!("Add 'alertname!=\"{ALERT_NAME}\"' to that rule's source_matchers.")),
            _ => Some(format!(
                "Give each node this route, as the first one, and this receiver. Then reload the nodes.

route:
  routes:
    - matchers: ['alertname=\"{ALERT_NAME}\"']
      receiver: {RECEIVER}
      group_by: [{RUN_LABEL}, {NUMBER_LABEL}]
      group_wait: 5s
      group_interval: 1m
      repeat_interval: 4h
receivers:
  - name: {RECEIVER}
    webhook_configs:
      - url: {webhook}"
            )),
        }
    }
}

/// Checks that `config` lets the test alerts neither notify people nor inhibit other alerts, and returns the timers of
/// their route. Every alert that `run` may post is checked, since a matcher could test the `number` label.
pub fn check(config: &Config, run: &Run) -> Result<Timers, Refusal> {
    let alerts: Vec<Labels> = (0..=run.last_number).map(|number| run.labels(number)).collect();
    let router = Router::new(&config.route);
    let routes_by_alert: Vec<Vec<&Route>> =
        alerts.iter().map(|labels| notifying(config, router.targets(labels))).collect();

    let by_id: BTreeMap<&str, &Route> = routes_by_alert.iter().flatten().map(|route| (&*route.id, *route)).collect();
    let routes: Vec<&Route> = by_id.into_values().collect();

    check_receivers(&routes)?;
    if routes_by_alert.iter().any(|matched| matched.len() > 1) {
        return Err(Refusal::SeveralRoutes);
    }
    check_hidden_matchers(&config.route, &routes)?;
    for route in &routes {
        check_webhook(config, &route.receiver)?;
    }

    if routes.iter().any(|route| !route.mute_time_intervals.is_empty() || !route.active_time_intervals.is_empty()) {
        return Err(Refusal::TimeIntervals);
    }
    if let Some(index) = config.inhibit_rules.iter().position(|rule| could_inhibit_others(rule, &alerts)) {
        return Err(Refusal::Inhibits(index));
    }

    let timers = routes.iter().map(|route| timers_of(route)).reduce(Timers::widest);
    timers.ok_or_else(|| Refusal::Receivers("no receiver".to_owned()))
}

/// Whether `receiver` is the drill's receiver. The Prometheus operator may have put `NAMESPACE/OBJECT/` before its
/// name.
fn is_ours(receiver: &str) -> bool {
    receiver.rsplit('/').next() == Some(RECEIVER)
}

/// Drops from `matched`, the routes that an alert matches, those whose receiver has no integration. If that would drop
/// all routes, returns them unchanged.
fn notifying<'r>(config: &Config, mut matched: Vec<&'r Route>) -> Vec<&'r Route> {
    let notifies = |route: &&Route| config.receiver(&route.receiver).is_none_or(|it| !it.integrations.is_empty());
    if matched.iter().any(notifies) {
        matched.retain(notifies);
    }
    matched
}

fn check_receivers(routes: &[&Route]) -> Result<(), Refusal> {
    let receivers: BTreeSet<&str> = routes.iter().map(|route| &*route.receiver).collect();
    if receivers.iter().all(|name| is_ours(name)) {
        return Ok(());
    }

    let noun = if receivers.len() == 1 { "receiver" } else { "receivers" };
    let names: Vec<String> = receivers.iter().map(|name| format!("{name:?}")).collect();
    Err(Refusal::Receivers(format!("the {noun} {}", names.join(", "))))
}

/// Fails if it cannot be known where the drill's test alerts go, because the server shows a matcher's value only as
/// `$(NAME)`. `reached` are the routes that the alerts seem to take. If that is a single top-level route without
/// `continue`, the routes after it are not checked.
fn check_hidden_matchers(root: &Route, reached: &[&Route]) -> Result<(), Refusal> {
    let is_final = |child: &Arc<Route>| !child.continue_ && reached.iter().all(|route| route.id == child.id);
    let count = root.routes.iter().position(is_final).map_or(root.routes.len(), |last| last + 1);
    let consulted = root.routes.iter().take(count).flat_map(|child| child.all_routes());

    match consulted.flat_map(|route| route.matchers.iter()).find(|matcher| is_undecided(matcher)) {
        Some(matcher) => Err(Refusal::HiddenMatcher(matcher.to_string())),
        None => Ok(()),
    }
}

/// Whether it is unknown if `matcher` matches the drill's test alerts, because the server hides its value as `$(NAME)`.
/// An equality matcher on a label that the alerts lack is assumed not to match.
fn is_undecided(matcher: &Matcher) -> bool {
    let is_about_our_label = ["alertname", RUN_LABEL, NUMBER_LABEL].contains(&matcher.name());
    matcher.value().contains("$(") && (is_about_our_label || matcher.op() != MatchOp::Equal)
}

fn check_webhook(config: &Config, receiver: &str) -> Result<(), Refusal> {
    let integrations = config.receiver(receiver).map_or(&[][..], |receiver| &receiver.integrations);

    match integrations {
        [only] if only.kind == "webhook" && only.send_resolved => Ok(()),
        [only] if only.kind == "webhook" => Err(Refusal::NoEnds),
        [] => Err(Refusal::Integrations("no integration".to_owned())),
        _ => {
            let names: Vec<String> = integrations.iter().map(|each| format!("{}[{}]", each.kind, each.index)).collect();
            Err(Refusal::Integrations(names.join(", ")))
        }
    }
}

fn could_inhibit_others(rule: &InhibitRule, alerts: &[Labels]) -> bool {
    let stays_within_the_drill = rule.equal.iter().any(|label| label == "alertname" || label == RUN_LABEL);
    let is_source =
        |labels: &Labels| rule.source.iter().all(|matcher| is_undecided(matcher) || matcher.matches(labels));

    let is_harmless_target = |matcher: &Matcher| {
        let is_only_inhibitor = matcher.literals().is_some_and(|names| names.iter().all(|name| name == INFO_INHIBITOR));
        matcher.name() == "alertname" && is_only_inhibitor
    };

    !stays_within_the_drill && !rule.target.iter().any(is_harmless_target) && alerts.iter().any(is_source)
}

fn timers_of(route: &Route) -> Timers {
    let groups_by = |label: &str| route.group_by_all || route.group_by.iter().any(|by| by == label);
    let next_flush = route.group_wait.max(route.group_interval);

    // An alert that joins a group waits for that group's next flush.
    let has_own_group = groups_by(RUN_LABEL) && groups_by(NUMBER_LABEL);
    let firing = if has_own_group { route.group_wait } else { next_flush };
    Timers { firing, end: next_flush, repeat: route.repeat_interval }
}
