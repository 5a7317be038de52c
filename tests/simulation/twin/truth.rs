//! What was true in a life (generated test case): which alerts fired, who was meant to hear of them, and when they were
//! muted.

use std::collections::BTreeMap;

use super::{
    destinations::AlertId,
    life::{Advertised, Event, Life, NEVER, Problem, Sender, What},
    senders::{Firing, Reports},
};
use crate::{
    routing::{Config, Labels, Route, Taken},
    scenario::Ms,
};

pub type Span = (Ms, Ms);

/// One firing of an alert at one destination.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Case {
    pub url: String,
    pub alert: AlertId,
    /// Its index among the alert's firings.
    pub firing: usize,
}

impl Case {
    pub fn with_firing(&self, firing: usize) -> Case {
        Case { firing, ..self.clone() }
    }

    pub fn shares_alert_and_url(&self, other: &Case) -> bool {
        self.url == other.url && self.alert == other.alert
    }
}

/// One way in which an alert is meant to reach a destination.
pub struct Way<'a> {
    pub file: &'a Config,
    pub route: &'a Route,
    pub group_key: std::sync::Arc<str>,
    pub send_resolved: bool,
    pub timeout: Option<Ms>,
}

impl Way<'_> {
    /// The longest time for which a new alert waits for a flush.
    pub fn longest_wait(&self) -> Ms {
        self.route.group_interval.max(self.route.group_wait)
    }
}

type WaysByUrl<'a> = BTreeMap<String, Vec<Way<'a>>>;

pub struct Truth<'a> {
    pub life: &'a Life,
    reports: &'a [Reports],
    pub ways: BTreeMap<AlertId, WaysByUrl<'a>>,
}

/// When an alert is muted on one way.
#[derive(Default)]
pub struct Mutes {
    /// Beyond doubt.
    pub surely: Vec<Span>,
    /// Also while a source of inhibition is over, and its sender has not said so yet.
    pub perhaps: Vec<Span>,
}

impl<'a> Truth<'a> {
    pub fn new(life: &'a Life, reports: &'a [Reports]) -> Self {
        let mut ways = BTreeMap::new();
        for (index, problem) in life.problems.iter().enumerate() {
            for instance in 0..problem.instances {
                for file in life.files_of(problem.site) {
                    let of_alert = ways.entry((index, instance)).or_default();
                    add_ways(of_alert, file, problem, instance);
                }
            }
        }

        Truth { life, reports, ways }
    }

    pub fn firings(&self, alert: AlertId) -> &'a [Firing] {
        &self.reports[alert.0].firings
    }

    pub fn firing_of(&self, case: &Case) -> Firing {
        self.firings(case.alert)[case.firing]
    }

    /// Whether the alert's last firing was said to be over before `now`.
    pub fn is_over(&self, alert: AlertId, now: Ms) -> bool {
        self.firings(alert).iter().all(|firing| firing.said_over < now)
    }

    pub fn ways_to(&self, alert: AlertId, url: &str) -> &[Way<'a>] {
        self.ways.get(&alert).and_then(|ways| ways.get(url)).map_or(&[], Vec::as_slice)
    }

    pub fn ways_of(&self, case: &Case) -> &[Way<'a>] {
        self.ways_to(case.alert, &case.url)
    }

    /// `silences` are those that the program has confirmed.
    pub fn mutes(&self, alert: AlertId, way: &Way<'_>, silences: &[(usize, Ms, Ms)]) -> Mutes {
        let problem = &self.life.problems[alert.0];
        let labels: Labels = problem.labels(alert.1);
        let mut mutes = Mutes::default();

        for &(event, from, to) in silences {
            if let What::Silence { matcher, host, .. } = &self.life.events[event].what
                && matcher.matches(&labels)
            {
                // Whether it reaches another site is open.
                let is_own = self.life.hosts[*host].serves == Some(problem.site);
                let spans = if is_own { &mut mutes.surely } else { &mut mutes.perhaps };
                spans.push((from, to));
            }
        }

        mutes.surely.extend(muted_by_time(way.route));

        for (index, source) in self.life.problems.iter().enumerate().filter(|(_, source)| source.site == problem.site) {
            if way.file.inhibit.iter().any(|rule| rule.applies(&source.labels(0), &labels)) {
                for firing in self.firings((index, 0)) {
                    mutes.surely.push((firing.from, firing.to));
                    mutes.perhaps.push((firing.from, firing.said_over));
                }
            }
        }

        mutes.perhaps.extend(&mutes.surely);
        mutes
    }

    /// Whether nothing fired in the alert's group before `at`, so that its first flush comes after `group_wait`.
    pub fn is_first_of_group(&self, way: &Way<'_>, url: &str, at: Ms) -> bool {
        let has_fired =
            |problem: usize| self.firings((problem, 0)).iter().any(|firing| firing.from < at.min(firing.to));
        let is_in_group =
            |alert: AlertId| self.ways_to(alert, url).iter().any(|other| other.group_key == way.group_key);

        !(0..self.life.problems.len()).any(|problem| has_fired(problem) && is_in_group((problem, 0)))
    }

    /// Whether some node cannot be reached at the address that it gives its peers.
    pub fn has_wrong_address(&self) -> bool {
        self.life.hosts.len() > 1 && self.life.hosts.iter().any(|host| host.advertises != Advertised::Own)
    }

    /// The events that can touch a notification of this alert on these ways.
    pub fn faults_on(&self, alert: AlertId, ways: &[Way<'_>]) -> impl Iterator<Item = &'a Event> {
        let problem = &self.life.problems[alert.0];
        self.life.events.iter().filter(move |event| match &event.what {
            What::Silence { .. } => false,
            What::Outage { receiver, team, .. } => {
                team.as_ref().is_none_or(|team| *team == problem.team)
                    && ways.iter().any(|way| way.route.receiver == *receiver)
            }
            What::PrometheusDown { .. } => matches!(problem.sender, Sender::Prometheus { .. }),
            _ => true,
        })
    }

    pub fn faults_of(&self, case: &Case) -> impl Iterator<Item = &'a Event> {
        self.faults_on(case.alert, self.ways_of(case))
    }
}

/// Adds a way for each webhook to which the file routes this instance of the problem.
fn add_ways<'a>(of_alert: &mut WaysByUrl<'a>, file: &'a Config, problem: &Problem, instance: usize) {
    for Taken { route, group_key, .. } in file.routes_of(&problem.labels(instance)) {
        for (position, webhook) in file.receivers[&route.receiver].iter().enumerate() {
            let way = Way {
                file,
                route,
                group_key: group_key.clone(),
                send_resolved: webhook.send_resolved,
                timeout: webhook.timeout,
            };
            of_alert.entry(file.url(&route.receiver, position, &problem.team)).or_default().push(way);
        }
    }
}

/// The route's mute intervals, and all time outside its active intervals.
fn muted_by_time(route: &Route) -> Vec<Span> {
    let unsigned = |&(from, to): &(i64, i64)| (from.cast_unsigned(), to.cast_unsigned());
    let mut muted: Vec<Span> = route.mute.iter().map(unsigned).collect();

    if let Some(active) = &route.active {
        let active: Vec<Span> = active.iter().map(unsigned).collect();
        muted.extend(without((0, NEVER), &active));
    }
    muted
}

/// What is left of `whole` without `holes`, in order.
pub fn without(whole: Span, holes: &[Span]) -> Vec<Span> {
    let mut left = vec![whole];
    for &(from, to) in holes.iter().filter(|(from, to)| from < to) {
        left = left.into_iter().flat_map(|(start, end)| [(start, end.min(from)), (start.max(to), end)]).collect();
        left.retain(|(start, end)| start < end);
    }
    left.retain(|(start, end)| start < end);
    left
}
