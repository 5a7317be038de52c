//! Checks for lost and late notifications, and for a wrong final status.

use crate::{
    flushes::next_tick,
    judge::{self, Verdict},
    knowledge::Knowledge,
    node::PEER_TIMEOUT,
    paths::Process,
    receiver::{End, Request, Status},
    scenario::{Ms, SECOND, Scenario},
    senders::{AlertLife, Facts, Period},
};

/// How long a node needs to find its peers after a start or a pause.
const SETTLED: Ms = 10 * SECOND;
/// The delay from a flush to its request, for questions.
const QUESTIONS: Ms = 250;
/// Turns, and the time until nodes believe that one is dead.
const TURNS: Ms = 10 * SECOND;

pub fn find(scenario: &Scenario, facts: &Facts, requests: &[Request], verdict: &mut Verdict) {
    for integration in 0..scenario.integrations {
        for (alert, life) in facts.alerts.iter().enumerate() {
            let notified = notified(requests, integration, alert);
            let mut course = Course { scenario, facts, requests, integration, alert, life, notified, verdict };
            course.losses();
            course.end();
            course.delay();
        }
    }
}

/// Every status of an alert that the receiver accepted, with its time.
fn notified(requests: &[Request], integration: usize, alert: usize) -> Vec<(Ms, &Status)> {
    let of_alert = |request: &'_ Request| request.statuses.iter().position(|status| status.alert == alert);
    let taken =
        judge::taken(requests).into_iter().map(|id| &requests[id]).filter(|request| request.integration == integration);
    taken.filter_map(|request| Some((request.taken?, &request.statuses[of_alert(request)?]))).collect()
}

/// The notifications of one alert at one integration.
struct Course<'a> {
    scenario: &'a Scenario,
    facts: &'a Facts,
    requests: &'a [Request],
    integration: usize,
    alert: usize,
    life: &'a AlertLife,
    notified: Vec<(Ms, &'a Status)>,
    verdict: &'a mut Verdict,
}

impl Course<'_> {
    /// What is due before this time must be notified before the run ends.
    fn deadline(&self) -> Ms {
        self.scenario.end.saturating_sub(self.scenario.patience())
    }

    fn was_quiet(&self, from: Ms, to: Ms) -> bool {
        self.facts.quiet.iter().any(|(alert, a, b)| *alert == self.alert && *a < to && from < *b)
    }

    fn violation(&mut self, text: String) {
        self.verdict.lost += 1;
        self.verdict.violation(self.scenario.end, format!("{text} (hook {})", self.integration));
    }

    fn losses(&mut self) {
        for (number, period) in self.life.periods.iter().enumerate() {
            let newest = self
                .notified
                .iter()
                .map(|(_, status)| status.period as usize)
                .filter(|notified| *notified >= number)
                .max();
            if self.notified.iter().any(|(_, status)| status.period as usize == number) || !self.was_due(period) {
                continue;
            }
            if newest.is_some() || self.was_given_up(number, period) {
                self.verdict.coalesced += 1;
            } else {
                self.violation(format!("LOST a{}.{number} was never told", self.alert));
            }
        }
    }

    /// Whether Alertmanager gives the firing up too: the request of its last flush was refused for good, or the retries of that
    /// flush have failed until the next one, which comes after the firing's end.
    fn was_given_up(&self, number: usize, period: &Period) -> bool {
        let is_it = |status: &Status| status.firing && (status.alert, status.period as usize) == (self.alert, number);
        let failed = || {
            self.requests
                .iter()
                .filter(|request| request.integration == self.integration && request.statuses.iter().any(is_it))
        };
        let (Some(first), interval) = (failed().next(), self.scenario.group_interval) else { return false };
        // The first request may have waited for its turn.
        let next_flush = period.ends.max((first.sent + interval).saturating_sub(TURNS));
        failed().any(|request| match request.end() {
            Some(End::Denied) => request.sent + interval >= period.ends,
            _ => request.until() >= next_flush,
        })
    }

    /// Whether a flush must have seen this firing, on a node that runs, and found that the receiver does not know.
    fn was_due(&self, period: &Period) -> bool {
        if self.was_quiet(period.starts, period.ends) {
            return false;
        }
        let flush = self.scenario.group_wait.max(self.scenario.group_interval) + TURNS;
        let waits = self.scenario.nodes as u64 * self.scenario.peer_timeout();
        let flush = flush + if self.scenario.class.migration { waits } else { 0 };
        let until = period.ends.min(self.deadline());
        let mut processes: Vec<Process> = period.accepted.iter().map(|post| post.process()).collect();
        processes.sort_unstable();
        processes.dedup();
        processes.retain(|process| !self.facts.paths.is_alertmanager(*process));
        processes.into_iter().any(|process| {
            let Some(first) = period.accepted.iter().find(|post| post.process() == process) else { return false };
            let runs = self.facts.paths.runs(process);
            let runs = runs.into_iter().map(|(from, to)| ((from + SETTLED).max(first.at), to.min(until)));
            runs.into_iter().any(|(from, to)| self.unaware(from, to) >= flush)
        })
    }

    /// The longest time within this span in which the receiver did not believe that the alert fires.
    fn unaware(&self, from: Ms, to: Ms) -> Ms {
        let (mut longest, mut since, mut believes) = (0, from, false);
        for (at, status) in self.notified.iter().filter(|(at, _)| *at < to) {
            if status.firing && !believes {
                longest = longest.max(at.saturating_sub(since));
            } else if !status.firing && believes {
                since = from.max(*at);
            }
            believes = status.firing;
        }
        if believes { longest } else { longest.max(to.saturating_sub(since)) }
    }

    /// Checks the final status at the receiver.
    fn end(&mut self) {
        let (Some(last), Some((_, status))) = (self.life.periods.last(), self.notified.last()) else { return };
        let Some(accepted) = last.accepted.first() else { return };
        let is_wrong = if last.ends == Ms::MAX {
            accepted.at < self.deadline() && !status.firing
        } else {
            last.is_explicit && !last.ended.is_empty() && last.ends < self.deadline() && status.firing
        };
        if is_wrong && self.was_lost_by_alertmanager(last) {
            self.verdict.by_alertmanager += 1;
        } else if is_wrong && self.was_overtaken() {
            self.verdict.unknown += 1;
        } else if is_wrong && !self.was_quiet(self.scenario.calm_from, self.scenario.end) {
            let text = format!("WRONG END the receiver was left at {status}");
            self.violation(text);
        }
    }

    /// Whether no Carillon node that runs at the end could know both the alert's state and its last notification.
    fn was_lost_by_alertmanager(&self, period: &Period) -> bool {
        let (paths, end) = (&self.facts.paths, self.scenario.end);
        let knowledge = Knowledge { facts: self.facts, requests: self.requests, scenario: self.scenario };
        let has_alert = |request: &&Request| {
            request.integration == self.integration && request.statuses.iter().any(|status| status.alert == self.alert)
        };
        let Some(last) = self.requests.iter().filter(has_alert).max_by_key(|request| request.taken) else {
            return false;
        };
        let posts = if period.ends == Ms::MAX { &period.accepted } else { &period.ended };
        let could_correct = |process: Process| {
            let correction = Request { node: process.0, life: process.1, sent: end, ..last.clone() };
            !paths.is_alertmanager(process)
                && paths.runs(process).last().is_some_and(|(_, until)| *until > end)
                && knowledge.of_posts(&correction, posts.iter())
                && knowledge.of_request(&correction, last)
        };
        self.scenario.class.migration && !paths.processes().into_iter().any(could_correct)
    }

    /// Whether the final status came from an unanswered request that the receiver accepted after a later, conflicting
    /// one.
    fn was_overtaken(&self) -> bool {
        let status = |request: &Request| {
            request.statuses.iter().find(|status| status.alert == self.alert).map(|status| status.firing)
        };
        let taken = judge::taken(self.requests).into_iter().map(|id| &self.requests[id]);
        let of_alert = |request: &&Request| request.integration == self.integration && status(request).is_some();
        let taken: Vec<&Request> = taken.filter(of_alert).collect();
        let Some((last, before)) = taken.split_last() else { return false };
        last.end() != Some(End::Ok)
            && before.iter().any(|request| request.sent > last.sent && status(request) != status(last))
    }

    /// How long the first notification took from when it was due.
    fn delay(&mut self) {
        let Some(period) = self.life.periods.first() else { return };
        let Some(due) = period.accepted.first().map(|post| self.due(post.at + QUESTIONS)) else { return };
        let Some((at, _)) = self.notified.first().copied().filter(|(_, status)| status.period == 0) else { return };
        if period.ends <= due || self.was_quiet(0, at) {
            return;
        }
        let delay = at.saturating_sub(due);
        self.verdict.delays.push(delay);
        let limit = u64::try_from(PEER_TIMEOUT.as_millis()).unwrap_or(Ms::MAX) + 5 * SECOND;
        if self.scenario.class.must_notify_in_time() && delay > limit {
            self.verdict.late += 1;
            let text = format!("LATE a{}: its first notification was due at {due}, {delay} ms before", self.alert);
            self.verdict.violation(at, text);
        }
    }

    /// When the first attempt of this notification was sent.
    fn first_try(&self, request: &Request) -> Ms {
        let group = |other: &Request| other.statuses.first().map(|status| self.facts.alerts[status.alert].group);
        let is_alike = |other: &&Request| other.integration == request.integration && group(other) == group(request);
        let before = || self.requests.iter().filter(is_alike).filter(|other| other.sent <= request.sent);
        let notified =
            before().filter(|other| other.taken.is_some() && other.sent < request.sent).map(|other| other.sent).max();
        before()
            .map(|other| other.sent)
            .filter(|sent| notified.is_none_or(|notified| *sent > notified))
            .min()
            .unwrap_or(request.sent)
    }

    /// The group's first flush after `accepted`: on its schedule if it is open, else `group_wait` after the first
    /// alert.
    fn due(&self, accepted: Ms) -> Ms {
        let alerts = || self.facts.alerts.iter().enumerate().filter(|(_, alert)| alert.group == self.life.group);
        let believes = |alert: usize| {
            let notified = notified(self.requests, self.integration, alert);
            notified.iter().take_while(|(at, _)| *at < accepted).last().is_some_and(|(_, status)| status.firing)
        };
        let is_open = alerts().any(|(alert, _)| believes(alert));
        let of_group = |request: &&Request| {
            request.integration == self.integration
                && request.taken.is_some_and(|at| at < accepted)
                && request
                    .statuses
                    .first()
                    .is_some_and(|status| self.facts.alerts[status.alert].group == self.life.group)
        };
        // A request may leave long after its tick, where others failed before it.
        let last = self.requests.iter().filter(of_group).map(|request| self.first_try(request)).max();
        if let Some(last) = last.filter(|_| is_open) {
            return next_tick(last, accepted, self.scenario.group_interval);
        }
        let firsts = alerts().flat_map(|(_, alert)| &alert.periods).filter(|period| period.ends > accepted);
        let firsts = firsts.filter_map(|period| Some(period.accepted.first()?.at));
        let first = firsts.filter(|at| *at <= accepted).min().unwrap_or(accepted) + self.scenario.group_wait;
        if accepted <= first { first } else { next_tick(first, accepted, self.scenario.group_interval) }
    }
}
