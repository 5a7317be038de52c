//! The five promises of the fallback: its message comes in time, says what was missed, comes once, resolves, and is not
//! needless. docs/known-limits.md and docs/developing/rare-cases.md state their limits.

use std::collections::{BTreeMap, BTreeSet};

use carillon::alert::Alert;

use super::{
    Fault, Firing, Life,
    services::{CHAT, FALLBACK, Outage, PAGER, Request},
};

pub const NEVER: f64 = f64::INFINITY;
/// The fallback hears of an alert within `group_wait` and so many seconds.
const IN_TIME: f64 = 30.0;
const GROUP_INTERVAL: f64 = 60.0;
/// Within so many seconds, a node raises an alarm that need not wait, or learns that it is needless.
const SWEEP: f64 = 5.0;
/// Among three nodes, a message may follow its flush by so many seconds.
const FAILOVER: f64 = 10.0;

/// What the receivers saw of one alert.
pub struct Course<'a> {
    life: &'a Life,
    alert: &'a Firing,
    requests: &'a [Request],
    /// The failed requests before it was settled, each with its node.
    failures: Vec<(f64, usize)>,
    /// When the pager got it, or it was muted.
    settled_at: f64,
    /// The alarms that listed it, each with the time of its message.
    reports: Vec<(f64, &'a Alert)>,
}

pub fn harms(life: &Life, requests: &[Request]) -> Vec<String> {
    let mut harms = Vec::from_iter(repeated_message(requests));
    for alert in &life.alerts {
        let course = Course::of(life, alert, requests);
        let found = [course.late(NEVER), course.vague(), course.twice(), course.wrongly_resolved(), course.needless()];
        harms.extend(found.into_iter().flatten().map(|harm| format!("{harm}: {}", alert.instance)));
    }
    harms
}

pub fn fires(alert: &Alert) -> bool {
    alert.ends_at.is_none()
}

pub fn annotation<'a>(alarm: &'a Alert, name: &str) -> &'a str {
    alarm.annotations.get(name).unwrap_or_default()
}

impl<'a> Course<'a> {
    pub fn of(life: &'a Life, alert: &'a Firing, requests: &'a [Request]) -> Self {
        let is_it = |one: &Alert| fires(one) && one.labels.get("instance") == Some(&alert.instance);
        let pages = || requests.iter().filter(|one| one.kind == PAGER && one.alerts.iter().any(is_it));
        let delivered_at = pages().find(|one| one.failed_at.is_none()).map_or(NEVER, |one| one.at);
        let muted_at = if alert.name == "Disk" { life.muted_at() } else { None };
        let settled_at = delivered_at.min(muted_at.map_or(NEVER, |at| at as f64));
        let failures = pages().filter_map(|one| Some((one.failed_at?, one.node))).filter(|(at, _)| *at < settled_at);

        let mut reports = Vec::new();
        for request in requests.iter().filter(|one| one.kind == FALLBACK) {
            let lists_it = |alarm: &&Alert| fires(alarm) && annotation(alarm, "description").contains(&alert.instance);
            reports.extend(request.alerts.iter().filter(lists_it).map(|alarm| (request.at, alarm)));
        }
        Course { life, alert, requests, failures: failures.collect(), settled_at, reports }
    }

    fn reported_at(&self) -> f64 {
        self.reports.first().map_or(NEVER, |(at, _)| *at)
    }

    /// Whether the node was killed before it had to raise an alarm for this failure.
    fn died_with(&self, at: f64, node: usize) -> bool {
        let Some(Fault::Down(nodes, during)) = &self.life.fault else { return false };
        let waits = self.life.group_wait < 20 || self.life.shares_group || self.life.is_storm();
        let raised_within = SWEEP + if waits { self.life.group_wait.max(20) as f64 } else { 0.0 };
        nodes.contains(&node) && (-1.0..raised_within).contains(&(during.start as f64 - at))
    }

    /// A time limit does not end while all nodes are down or start.
    fn when_up(&self, deadline: f64) -> f64 {
        match &self.life.fault {
            Some(Fault::Down(nodes, during)) if nodes.len() == self.life.nodes && deadline > during.start as f64 => {
                deadline.max(during.end as f64 + IN_TIME)
            }
            _ => deadline,
        }
    }

    /// Whether the fallback's group may have been running when the alarm joined it.
    fn may_join(&self) -> bool {
        let is_other = |alarm: &Alert| !annotation(alarm, "description").contains(&self.alert.instance);
        self.life.shares_group
            && self.requests.iter().any(|one| one.kind == FALLBACK && one.alerts.iter().any(is_other))
    }

    /// `counted_at` is when the fallback first got an alarm that may count this alert without listing it.
    pub fn late(&self, counted_at: f64) -> Option<String> {
        let (failed_at, _) = self.failures.iter().find(|(at, node)| !self.died_with(*at, *node))?;
        let next_flush = if self.may_join() { GROUP_INTERVAL } else { 0.0 };
        let deadline = self.when_up(failed_at + self.life.group_wait as f64 + IN_TIME) + next_flush;

        let is_late = self.settled_at.min(self.reported_at()).min(counted_at) > deadline;
        is_late.then(|| format!("LATE, failed at {failed_at:.0} and reported at {:.0}", self.reported_at()))
    }

    fn vague(&self) -> Option<String> {
        let (_, alarm) = self.reports.first()?;
        let outage = self.life.outage.0;
        let error = if outage == Outage::Hang { "no answer".to_owned() } else { format!("{outage:?}") };

        let says_all = alarm.labels.get("alert") == Some(self.alert.name)
            && alarm.labels.get("receiver") == Some("pager")
            && annotation(alarm, "description").contains(&self.alert.summary())
            && annotation(alarm, "description").contains(&format!("instance={:?}", self.alert.instance))
            && annotation(alarm, "cause").contains(&error)
            && alarm.generator_url.starts_with("http://am/why/");
        (!says_all).then(|| format!("VAGUE, {alarm:?}"))
    }

    fn twice(&self) -> Option<String> {
        let alarms: BTreeSet<_> = self.reports.iter().map(|(_, alarm)| alarm.fingerprint()).collect();
        (alarms.len() > 1).then(|| "TWICE, in two alarms".to_owned())
    }

    /// When the alert stops needing its alarm.
    fn done_at(&self) -> f64 {
        self.settled_at.min(self.reported_at().max(self.alert.during.end as f64))
    }

    fn wrongly_resolved(&self) -> Option<String> {
        let (reported_at, alarm) = self.reports.last()?;
        let is_its_end = |one: &Alert| !fires(one) && one.labels == alarm.labels;
        let end = self.requests.iter().find(|one| one.alerts.iter().any(is_its_end));
        let resolved_at = end.map_or(NEVER, |one| one.at);

        let listed = self.life.alerts.iter().filter(|one| annotation(alarm, "description").contains(&one.instance));
        let done_at =
            listed.map(|one| Course::of(self.life, one, self.requests).done_at()).fold(*reported_at, f64::max);
        // An end that the nodes have missed is posted again within a minute.
        let deadline = self.when_up(done_at + IN_TIME + GROUP_INTERVAL) + 60.0 + self.life.group_wait as f64;

        let is_right = (done_at..=deadline).contains(&resolved_at);
        (!is_right).then(|| format!("RESOLVED at {resolved_at:.0}, and needed until {done_at:.0}"))
    }

    fn needless(&self) -> Option<String> {
        let (reported_at, _) = *self.reports.first()?;

        // Alerts of one name may share an alarm, and all may share a group. The first failure then sets the flush.
        let namesakes = self.life.alerts.iter().filter(|one| self.life.shares_group || one.name == self.alert.name);
        let failures = namesakes.flat_map(|one| Course::of(self.life, one, self.requests).failures);
        let due_at = failures.map(|(at, _)| at).fold(NEVER, f64::min) + self.life.group_wait as f64;

        let leeway = if due_at <= self.settled_at { FAILOVER } else { SWEEP };
        if self.failures.is_empty() || self.settled_at + leeway < reported_at {
            return Some(format!("NEEDLESS at {reported_at:.0}, and settled at {:.0}", self.settled_at));
        }
        if reported_at + 1.0 < due_at {
            return Some(format!("EARLY at {reported_at:.0}"));
        }

        let Life { nodes, outage, fault, .. } = self.life;
        let is_taken_over = *nodes > 1 && matches!(outage.0, Outage::StatusForFirstNode(_)) && fault.is_none();
        is_taken_over.then(|| "NEEDLESS, since a peer took over".to_owned())
    }
}

/// The accepted messages of one integration by their group, each as its alerts with whether they fire.
fn messages<'a>(requests: &'a [Request], kind: &str) -> BTreeMap<&'a str, Vec<Vec<(u64, bool)>>> {
    let mut by_group: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for request in requests.iter().filter(|one| one.kind == kind && one.failed_at.is_none()) {
        let alerts = request.alerts.iter().map(|alert| (alert.fingerprint().0, fires(alert)));
        by_group.entry(&*request.group).or_default().push(alerts.collect());
    }
    by_group
}

pub fn repeated_message(requests: &[Request]) -> Option<String> {
    let mut groups = messages(requests, FALLBACK).into_iter();
    let (group, _) = groups.find(|(_, messages)| messages.windows(2).any(|pair| pair[0] == pair[1]))?;
    Some(format!("TWICE, the same message of {group}"))
}

pub fn changed_messages(with_route: &[Request], without: &[Request]) -> Option<String> {
    let kind = [PAGER, CHAT].into_iter().find(|kind| messages(with_route, kind) != messages(without, kind))?;
    Some(format!(
        "HARM to {kind}: {:?}, and without the route {:?}",
        messages(with_route, kind),
        messages(without, kind)
    ))
}
