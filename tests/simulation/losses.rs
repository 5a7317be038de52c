//! Checks for lost and late notifications, and for a wrong final status.
//!
//! Each alert is followed at each integration. A firing that a flush must have seen has to be notified, and the
//! receiver has to end with the true status. The first notification must also come without much [`delay`].

mod delay;

use crate::{
    judge::{self, Verdict},
    knowledge::Knowledge,
    paths::Process,
    receiver::{End, Request, Status},
    scenario::{Ms, SECOND, Scenario},
    senders::{AlertLife, Facts, Firing},
};

/// How long a node needs to find its peers after a start or a pause.
const SETTLED: Ms = 10 * SECOND;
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

/// A status that the receiver accepted.
struct Told<'a> {
    at: Ms,
    status: &'a Status,
}

/// Every status of an alert that the receiver accepted, in its order.
fn notified(requests: &[Request], integration: usize, alert: usize) -> Vec<Told<'_>> {
    judge::taken(requests)
        .into_iter()
        .map(|id| &requests[id])
        .filter(|request| request.integration == integration)
        .filter_map(|request| Some(Told { at: request.taken?, status: status_of(request, alert)? }))
        .collect()
}

fn status_of(request: &Request, alert: usize) -> Option<&Status> {
    request.statuses.iter().find(|status| status.alert == alert)
}

/// The notifications of one alert at one integration.
struct Course<'a> {
    scenario: &'a Scenario,
    facts: &'a Facts,
    requests: &'a [Request],
    integration: usize,
    alert: usize,
    life: &'a AlertLife,
    notified: Vec<Told<'a>>,
    verdict: &'a mut Verdict,
}

impl Course<'_> {
    /// What is due before this time must be notified before the run ends.
    fn deadline(&self) -> Ms {
        self.scenario.end.saturating_sub(self.scenario.patience())
    }

    /// Whether the alert may have been silenced at some time in this span.
    fn was_quiet(&self, from: Ms, to: Ms) -> bool {
        self.facts.quiet.iter().any(|(alert, starts, ends)| *alert == self.alert && *starts < to && from < *ends)
    }

    /// Whether the request has this alert and goes to this integration.
    fn includes(&self, request: &Request) -> bool {
        request.integration == self.integration && status_of(request, self.alert).is_some()
    }

    fn violation(&mut self, text: String) {
        self.verdict.lost += 1;
        self.verdict.violation(self.scenario.end, format!("{text} (hook {})", self.integration));
    }

    /// Checks that each firing that was due is notified, or a later one in its place.
    fn losses(&mut self) {
        for (number, firing) in self.life.firings.iter().enumerate() {
            let was_told = self.notified.iter().any(|told| told.status.period as usize == number);
            if was_told || !self.was_due(firing) {
                continue;
            }

            let was_later_told = self.notified.iter().any(|told| told.status.period as usize > number);
            if was_later_told || self.was_given_up(number, firing) {
                self.verdict.coalesced += 1;
            } else {
                self.violation(format!("LOST a{}.{number} was never told", self.alert));
            }
        }
    }

    /// Whether Alertmanager gives the firing up too: the request of its last flush was refused for good, or the retries
    /// of that flush have failed until the next one, which comes after the firing's end.
    fn was_given_up(&self, number: usize, firing: &Firing) -> bool {
        let is_it = |status: &Status| status.firing && (status.alert, status.period as usize) == (self.alert, number);
        let of_integration = self.requests.iter().filter(|request| request.integration == self.integration);
        let failed: Vec<&Request> = of_integration.filter(|request| request.statuses.iter().any(is_it)).collect();
        let Some(first) = failed.first() else { return false };

        let interval = self.scenario.group_interval;
        // The first request may have waited for its turn.
        let next_flush = firing.ends.max((first.sent + interval).saturating_sub(TURNS));

        failed.iter().any(|request| match request.end() {
            Some(End::Denied) => request.sent + interval >= firing.ends,
            _ => request.until() >= next_flush,
        })
    }

    /// Whether a flush must have seen this firing, on a node that runs, and found that the receiver does not know.
    fn was_due(&self, firing: &Firing) -> bool {
        if self.was_quiet(firing.starts, firing.ends) {
            return false;
        }

        let mut processes: Vec<Process> = firing.accepted.iter().map(|post| post.process()).collect();
        processes.sort_unstable();
        processes.dedup();
        processes.retain(|process| !self.facts.paths.is_alertmanager(*process));

        processes.into_iter().any(|process| self.was_due_on(process, firing))
    }

    fn was_due_on(&self, process: Process, firing: &Firing) -> bool {
        let Some(first) = firing.accepted.iter().find(|post| post.process() == process) else { return false };
        let until = firing.ends.min(self.deadline());

        self.facts.paths.runs(process).into_iter().any(|(from, to)| {
            let ready = (from + SETTLED).max(first.at);
            self.unaware(ready, to.min(until)) >= self.time_to_notify()
        })
    }

    /// The longest time from a post to its request. Beside Alertmanagers, each position adds a wait.
    fn time_to_notify(&self) -> Ms {
        let flush = self.scenario.group_wait.max(self.scenario.group_interval) + TURNS;
        let waits = self.scenario.nodes as u64 * self.scenario.peer_timeout();
        if self.scenario.class.migration { flush + waits } else { flush }
    }

    /// The longest time within this span in which the receiver did not believe that the alert fires.
    fn unaware(&self, from: Ms, to: Ms) -> Ms {
        let mut longest = 0;
        let mut since = from;
        let mut believes = false;

        for Told { at, status } in self.notified.iter().filter(|told| told.at < to) {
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
        let Some(last) = self.life.firings.last() else { return };
        let Some(Told { status, .. }) = self.notified.last() else { return };
        let Some(accepted) = last.accepted.first() else { return };

        let is_wrong = if last.ends == Ms::MAX {
            accepted.at < self.deadline() && !status.firing
        } else {
            last.is_explicit && !last.ended.is_empty() && last.ends < self.deadline() && status.firing
        };
        if !is_wrong {
            return;
        }

        if self.was_lost_by_alertmanager(last) {
            self.verdict.by_alertmanager += 1;
        } else if self.was_overtaken() {
            self.verdict.unknown += 1;
        } else if !self.was_quiet(self.scenario.calm_from, self.scenario.end) {
            let text = format!("WRONG END the receiver was left at {status}");
            self.violation(text);
        }
    }

    /// Whether no Carillon node that runs at the end could know both the alert's state and its last notification.
    fn was_lost_by_alertmanager(&self, firing: &Firing) -> bool {
        if !self.scenario.class.migration {
            return false;
        }

        let of_alert = self.requests.iter().filter(|request| self.includes(request));
        let Some(last) = of_alert.max_by_key(|request| request.taken) else { return false };
        !self.facts.paths.processes().into_iter().any(|process| self.could_correct(process, firing, last))
    }

    fn could_correct(&self, process: Process, firing: &Firing, last: &Request) -> bool {
        let paths = &self.facts.paths;
        let runs_at_end = paths.runs(process).last().is_some_and(|(_, until)| *until > self.scenario.end);
        if paths.is_alertmanager(process) || !runs_at_end {
            return false;
        }

        let (node, life) = process;
        let correction = Request { node, life, sent: self.scenario.end, ..last.clone() };
        let posts = if firing.ends == Ms::MAX { &firing.accepted } else { &firing.ended };

        let knowledge = Knowledge { facts: self.facts, requests: self.requests, scenario: self.scenario };
        knowledge.of_posts(&correction, posts.iter()) && knowledge.of_request(&correction, last)
    }

    /// Whether the final status came from an unanswered request that the receiver accepted after a later, conflicting
    /// one.
    fn was_overtaken(&self) -> bool {
        let taken = judge::taken(self.requests).into_iter().map(|id| &self.requests[id]);
        let taken: Vec<&Request> = taken.filter(|request| self.includes(request)).collect();
        let Some((last, before)) = taken.split_last() else { return false };

        let fires = |request: &Request| status_of(request, self.alert).map(|status| status.firing);
        let overtook = |request: &&Request| request.sent > last.sent && fires(request) != fires(last);
        last.end() != Some(End::Ok) && before.iter().any(overtook)
    }
}
