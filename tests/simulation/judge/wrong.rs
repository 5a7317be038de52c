//! Finds what a message must not say: "resolved" for a firing alert, a silenced alert, or an outdated status.
//! Each check records a violation if the sender could know better.

use super::{Flaw, Judge, standing::Standing};
use crate::{
    paths::MARGIN,
    receiver::{End, Request, Status},
};

impl Judge<'_> {
    /// Checks for "resolved" of a firing alert.
    pub(super) fn falsehood(&mut self, id: usize) -> Option<Flaw> {
        let message = &self.requests[id];
        let fires = |status: &&Status| !status.firing && self.facts.firing_at(status.alert, message.sent).is_some();
        let firing: Vec<usize> = message.statuses.iter().filter(fires).map(|status| status.alert).collect();
        if firing.is_empty() {
            return None;
        }

        let known: Vec<usize> = firing.into_iter().filter(|alert| self.knowledge.of_firing(message, *alert)).collect();
        if known.is_empty() {
            self.verdict.untrue += 1;
            return Some(Flaw::Unavoidable);
        }

        self.verdict.falses += 1;
        let text = format!("FALSE message {id}: {known:?} resolved, and it could be known that they fire");
        self.verdict.violation(message.sent, text);
        Some(Flaw::Avoidable)
    }

    /// Checks for "firing" under a silence that a node has confirmed.
    pub(super) fn silence(&mut self, id: usize, is_news: bool) -> Option<Flaw> {
        let message = &self.requests[id];
        let firing = message.statuses.iter().filter(|status| status.firing);

        // An alert under `ACK!` is never the reason for a reminder.
        let seems_unmuted = |status: &Status| !self.knowledge.of_silences(id, status.alert, false).contains(&true);
        let has_reason = is_news || firing.clone().any(seems_unmuted);

        let mut could_know = Vec::new();
        for status in firing {
            let is_excused = has_reason && self.may_list_under_ack(message, status);
            could_know.extend(self.knowledge.of_silences(id, status.alert, is_excused));
        }

        if could_know.is_empty() {
            return None;
        }
        if !could_know.contains(&true) {
            return Some(Flaw::Unavoidable);
        }

        self.verdict.silenced += 1;
        self.verdict.violation(message.sent, format!("SILENCED message {id}: firing under an acknowledged silence"));
        Some(Flaw::Avoidable)
    }

    /// An alert under `ACK!` reaches no further receiver. It is listed to one that believes it firing, and notified to
    /// one that was sent its end meanwhile.
    fn may_list_under_ack(&self, message: &Request, status: &Status) -> bool {
        let Some(belief) = self.belief(message, status) else { return false };

        let since = self
            .facts
            .silences
            .iter()
            .filter(|silence| silence.is_ack && silence.alert == status.alert && message.sent < silence.until)
            .map(|ack| ack.acknowledged)
            .min();
        belief.status.firing || self.requests[belief.by].taken.map(|at| at + MARGIN) >= since
    }

    /// Checks for a status older than one that the receiver has.
    pub(super) fn staleness(&mut self, id: usize, standings: &[(&Status, Standing)]) -> Option<Flaw> {
        if !standings.iter().any(|(_, standing)| matches!(standing, Standing::Stale(_))) {
            return None;
        }

        let mut known = Vec::new();
        for (status, standing) in standings {
            if let Standing::Stale(by) = *standing
                && self.could_know_stale(id, status, by)
            {
                known.push(format!("{status} after message {by}"));
            }
        }
        if known.is_empty() {
            return Some(Flaw::Unavoidable);
        }

        self.verdict.stale += 1;
        self.verdict.violation(self.requests[id].sent, format!("STALE message {id}: {}", known.join(", ")));
        Some(Flaw::Avoidable)
    }

    /// Whether the nodes could have kept this status from arriving after the message `newer`.
    fn could_know_stale(&self, id: usize, status: &Status, newer: usize) -> bool {
        let message = &self.requests[id];
        if self.knowledge.is_undecidable(message, status, &self.requests[newer]) {
            return false;
        }

        // A firing that was missed is sent although it is over.
        let is_overtaken = newer > id && self.overtakes(newer, id);
        if is_overtaken && status.firing && !self.was_told_before(id, status) {
            return false;
        }

        let could_keep_order = self.knowledge.of_each_other(id, newer) && !is_overtaken;
        could_keep_order || self.knowledge.of_newer_status(message, status)
    }

    /// Whether an earlier request about this firing has succeeded at the same integration.
    fn was_told_before(&self, id: usize, status: &Status) -> bool {
        self.requests[..id]
            .iter()
            .filter(|request| request.integration == self.requests[id].integration && request.end() == Some(End::Ok))
            .flat_map(|request| &request.statuses)
            .any(|told| told.alert == status.alert && told.period == status.period)
    }
}
