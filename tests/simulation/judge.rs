//! Checks the requests that the receiver got against the true state of the alerts.
//!
//! The judge reads the messages in the order in which the receiver took them, and keeps what the receiver believes.
//! A message is needed if it has news ([`standing`]) or if a repeat is due ([`repeats`]). Otherwise it is [`needless`].
//! Either way it may be [`wrong`]. A needless or wrong message is a violation only if its node could have avoided it,
//! which [`Knowledge`] decides. What an [`alertmanager`] sends in a mixed cluster has rules of its own.
//!
//! Messages that never came are found by [`losses`].

mod alertmanager;
mod needless;
mod repeats;
mod standing;
mod wrong;

use std::collections::{BTreeMap, BTreeSet};

use self::standing::Standing;
use crate::{
    flushes::Flushes,
    knowledge::Knowledge,
    losses, on_call, pager,
    receiver::{Request, Status},
    scenario::{Ms, SECOND, Scenario},
    senders::Facts,
};

#[derive(Clone, Debug, Default)]
pub struct Verdict {
    pub needed: u64,
    pub duplicates: u64,
    pub stale: u64,
    pub falses: u64,
    pub silenced: u64,
    /// Messages that were needless or wrong, and no node could know it in time.
    pub unknown: u64,
    /// Of these, "resolved" for a firing alert.
    pub untrue: u64,
    /// Never notified, or the receiver ends up with the wrong status.
    pub lost: u64,
    pub coalesced: u64,
    /// Needless or wrong messages that an Alertmanager sent through no fault of a Carillon node.
    pub by_alertmanager: u64,
    /// Repeats and first notifications that came too late although nothing, or little, was wrong.
    pub late: u64,
    pub attempts: u64,
    /// From when a first notification was due to its arrival.
    pub delays: Vec<Ms>,
    pub violations: Vec<(Ms, String)>,
}

impl Verdict {
    pub fn violation(&mut self, at: Ms, text: String) {
        self.violations.push((at, text));
    }
}

/// What the receiver believes of one alert.
struct Belief<'a> {
    status: &'a Status,
    /// The message that said so last.
    by: usize,
}

/// One alert at one integration.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct AlertKey {
    integration: usize,
    alert: usize,
}

/// One group at one integration.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct GroupKey {
    integration: usize,
    group: usize,
}

/// Something that is needless or wrong in a message, by whether its sender could know that.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Flaw {
    Avoidable,
    Unavoidable,
}

/// The id of a message is its index in `requests`.
struct Judge<'a> {
    scenario: &'a Scenario,
    facts: &'a Facts,
    requests: &'a [Request],
    knowledge: Knowledge<'a>,
    flushes: Flushes<'a>,
    beliefs: BTreeMap<AlertKey, Belief<'a>>,
    /// Send times of the accepted messages.
    notified: BTreeMap<GroupKey, Vec<Ms>>,
    /// The groups whose incident the last accepted message has closed.
    closed: BTreeSet<GroupKey>,
    /// Pairs of concurrent requests after which the status was already sent once more.
    settled: BTreeSet<(usize, usize)>,
    verdict: Verdict,
}

pub fn judge(scenario: &Scenario, facts: &Facts, all: &[Request]) -> Verdict {
    // Alarms have checks of their own.
    let mut requests = all.to_vec();
    for alarm in requests.iter_mut().filter(|request| on_call::is_alarm(request)) {
        alarm.statuses.clear();
    }
    let requests = &requests[..];

    let mut judge = Judge {
        scenario,
        facts,
        requests,
        knowledge: Knowledge { facts, requests, scenario },
        flushes: Flushes { scenario, facts, requests },
        beliefs: BTreeMap::new(),
        notified: BTreeMap::new(),
        closed: BTreeSet::new(),
        settled: BTreeSet::new(),
        verdict: Verdict { attempts: requests.len() as u64, ..Verdict::default() },
    };
    for id in taken(requests) {
        judge.message(id);
    }

    losses::find(scenario, facts, requests, &mut judge.verdict);
    pager::check(judge.knowledge, &mut judge.verdict);
    if scenario.class.on_call {
        on_call::check_reminders(scenario, facts, requests, &mut judge.verdict);
        on_call::check_alarms(Knowledge { facts, requests: all, scenario }, &mut judge.verdict);
    }

    judge.verdict
}

/// What the receiver took, in its order.
pub fn taken(requests: &[Request]) -> Vec<usize> {
    let mut taken: Vec<usize> = (0..requests.len()).filter(|id| requests[*id].taken.is_some()).collect();
    taken.sort_by_key(|id| (requests[*id].taken, *id));
    taken
}

impl Judge<'_> {
    fn message(&mut self, id: usize) {
        let message = &self.requests[id];
        let Some(first) = message.statuses.first() else { return };
        let group = self.group_key(message, first);
        let standings: Vec<(&Status, Standing)> =
            message.statuses.iter().map(|status| (status, self.standing(message, status))).collect();

        let is_news = standings.iter().any(|(_, standing)| *standing == Standing::News);
        let repeat_due = self.repeat_due(message, group);
        if !is_news && let Some(due) = repeat_due {
            self.lateness(id, due);
        }

        let is_needed = is_news || repeat_due.is_some_and(|due| message.sent + on_time(self.scenario) >= due);
        self.verdict.needed += u64::from(is_needed);

        if self.knowledge.is_alertmanager(message) {
            self.alertmanager_message(id, &standings, is_needed);
        } else {
            self.carillon_message(id, &standings, is_news, is_needed);
        }

        self.believe(id, group);
    }

    fn carillon_message(&mut self, id: usize, standings: &[(&Status, Standing)], is_news: bool, is_needed: bool) {
        let mut flaws = Vec::new();
        flaws.extend(self.falsehood(id));
        flaws.extend(self.silence(id, is_news));
        flaws.extend(self.staleness(id, standings));
        if !is_needed {
            flaws.extend(self.needlessness(id, standings));
        }

        if flaws.contains(&Flaw::Unavoidable) && !flaws.contains(&Flaw::Avoidable) {
            self.verdict.unknown += 1;
        }
    }

    /// The receiver believes the last message, even a wrong one.
    fn believe(&mut self, id: usize, group: GroupKey) {
        let message = &self.requests[id];
        for status in &message.statuses {
            let key = AlertKey { integration: message.integration, alert: status.alert };
            self.beliefs.insert(key, Belief { status, by: id });
        }

        self.notified.entry(group).or_default().push(message.sent);
        if message.closes_incident() {
            self.closed.insert(group);
        } else {
            self.closed.remove(&group);
        }
    }

    /// What the receiver of this message believes of the alert so far.
    fn belief(&self, message: &Request, status: &Status) -> Option<&Belief<'_>> {
        self.beliefs.get(&AlertKey { integration: message.integration, alert: status.alert })
    }

    fn group_key(&self, message: &Request, status: &Status) -> GroupKey {
        GroupKey { integration: message.integration, group: self.facts.alerts[status.alert].group }
    }

    /// Whether a request has a new firing while an earlier one is unanswered for `group_interval`. New firings wait no
    /// longer.
    fn overtakes(&self, id: usize, earlier: usize) -> bool {
        let message = &self.requests[id];
        let waits_until = self.requests[earlier].sent + self.scenario.group_interval;
        if message.sent + on_time(self.scenario) < waits_until {
            return false;
        }

        message.statuses.iter().any(|status| status.firing && !self.was_sent_before(id, status))
    }

    /// Whether an earlier request to the same integration had this status, whatever came of it.
    fn was_sent_before(&self, id: usize, status: &Status) -> bool {
        self.requests[..id]
            .iter()
            .filter(|request| request.integration == self.requests[id].integration)
            .flat_map(|request| &request.statuses)
            .any(|sent| sent.alert == status.alert && sent.rank() == status.rank())
    }
}

/// Tolerance for repeats: the previous notification may have been delayed by questions and positions.
fn on_time(scenario: &Scenario) -> Ms {
    (scenario.group_interval / 2).min(5 * SECOND) + SECOND
}

/// The life of a request, for the trace.
pub fn lines(id: usize, request: &Request) -> Vec<(Ms, String)> {
    let statuses: Vec<String> = request.statuses.iter().map(Status::to_string).collect();
    let head = format!("message {id} n{} hook {}", request.node, request.integration);

    let mut lines = vec![(request.sent, format!("{head} > {} ({})", statuses.join(", "), request.reason))];
    lines.extend(request.taken.map(|at| (at, format!("{head} * taken"))));
    lines.extend(request.ended.map(|(at, end)| (at, format!("{head} | {end:?}"))));
    lines
}
