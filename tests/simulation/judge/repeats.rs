//! Decides when a group's notification has to be repeated, and whether a repeat came too late.

use super::{GroupKey, Judge, on_time};
use crate::{
    paths::MARGIN,
    receiver::Request,
    scenario::{Ms, SECOND},
};

/// How long resolutions wait for a request whose sender has died.
const ENDS_WAIT: Ms = 60 * SECOND;

impl Judge<'_> {
    /// When a repeat of the message's group is due, if anything in it fires.
    pub(super) fn repeat_due(&self, message: &Request, group: GroupKey) -> Option<Ms> {
        let notified = self.notified.get(&group)?;
        if !message.statuses.iter().any(|status| status.firing) {
            return None;
        }

        // Messages that were sent later but accepted earlier do not count.
        let last = notified.iter().filter(|notified| **notified <= message.sent).max()?;
        Some(last + self.scenario.repeat_interval)
    }

    /// Checks that a repeat is on time, unless something may have disturbed it or the notification before it.
    pub(super) fn lateness(&mut self, id: usize, due: Ms) {
        let message = &self.requests[id];
        let was_notified_in_calm = due > self.punctual_from() + self.scenario.repeat_interval;
        if !was_notified_in_calm {
            return;
        }

        let tolerance = self.repeat_tolerance();
        let is_muted = |alert: usize| self.facts.quiet.iter().any(|(of, _, to)| *of == alert && *to > due - tolerance);
        let is_excused = message.statuses.iter().any(|status| is_muted(status.alert))
            || self.had_own_rhythm(message, due - self.scenario.repeat_interval)
            || !self.scenario.class.is_receiver_well();

        if !is_excused && message.sent > due + tolerance {
            self.verdict.late += 1;
            let text = format!("LATE message {id}: a repeat that was due {} ms ago", message.sent - due);
            self.verdict.violation(message.sent, text);
        }
    }

    /// From when notifications are on time: no node is paused, and no end waits for an orphaned request.
    fn punctual_from(&self) -> Ms {
        let has_orphan = self.requests.iter().any(|request| self.is_orphaned(request));
        let ends_wait = if has_orphan { ENDS_WAIT } else { 0 };
        self.scenario.calm_from + on_time(self.scenario) + ends_wait
    }

    /// Whether the sender died before it could publish the result.
    fn is_orphaned(&self, request: &Request) -> bool {
        let runs = self.facts.paths.runs(request.process());
        runs.last().is_some_and(|(_, died)| *died <= request.until().saturating_add(MARGIN))
    }

    fn repeat_tolerance(&self) -> Ms {
        if !self.scenario.class.migration {
            return on_time(self.scenario);
        }

        // Alertmanager repeats at the first flush after the interval, and then waits for its position.
        let turns = self.scenario.group_interval + self.scenario.nodes as u64 * self.scenario.peer_timeout();
        on_time(self.scenario) + turns
    }

    /// Whether the notification sent at `notified` came from a node that had started or resumed since the previous one.
    /// Such a node has its own flush times and may send late.
    fn had_own_rhythm(&self, message: &Request, notified: Ms) -> bool {
        let of_group = self.requests.iter().filter(|request| self.knowledge.share_entry(request, message));
        let earlier = of_group.filter(|request| request.sent <= notified);
        let Some(last) = earlier.clone().max_by_key(|request| request.sent) else { return false };
        let before = earlier.map(|request| request.sent).filter(|sent| *sent < last.sent).max().unwrap_or(0);

        let runs = self.facts.paths.runs(last.process());
        runs.into_iter().any(|(from, _)| from > before && from <= last.sent)
    }
}
