//! Judges a message that has no news and is too early for a repeat. It is a duplicate, unless its sender had a reason
//! to doubt what the receiver believes.

use std::collections::BTreeSet;

use super::{Flaw, Judge, standing::Standing};
use crate::{
    paths::MARGIN,
    receiver::{End, Request, Status},
};

impl Judge<'_> {
    /// Checks for a duplicate. A message with a stale status is left to [`Judge::staleness`].
    pub(super) fn needlessness(&mut self, id: usize, standings: &[(&Status, Standing)]) -> Option<Flaw> {
        let mut earlier = Vec::new();
        for (_, standing) in standings {
            match standing {
                Standing::Repeated(by) => earlier.push(*by),
                Standing::Unheard => {}
                Standing::News | Standing::Stale(_) => return None,
            }
        }

        let could_know = earlier.iter().all(|by| self.knowledge.of_each_other(id, *by));
        if !could_know || self.seems_to_fire_anew(id, standings) || self.settles(id, &earlier) {
            return Some(Flaw::Unavoidable);
        }

        self.verdict.duplicates += 1;
        let text = if earlier.is_empty() { "tells ends of what was not told".into() } else { list(&earlier) };
        self.verdict.violation(self.requests[id].sent, format!("DUPLICATE message {id}: {text}"));
        Some(Flaw::Avoidable)
    }

    /// Whether a repeated alert has run out at the sender since it was notified, and was posted again.
    fn seems_to_fire_anew(&self, id: usize, standings: &[(&Status, Standing)]) -> bool {
        standings.iter().any(|(status, standing)| match standing {
            Standing::Repeated(by) => self.knowledge.has_run_out(&self.requests[id], status, self.requests[*by].sent),
            _ => false,
        })
    }

    /// Whether the message repeats the status after two conflicting requests of unknown order. Each such pair excuses
    /// one message, and is used up here.
    fn settles(&mut self, id: usize, earlier: &[usize]) -> bool {
        let alerts: BTreeSet<usize> = self.requests[id].statuses.iter().map(|status| status.alert).collect();

        for &by in earlier {
            for other in (0..self.requests.len()).filter(|other| *other != id) {
                let pair = (by.min(other), by.max(other));
                if self.leave_doubt(by, other, &alerts) && self.settled.insert(pair) {
                    return true;
                }
            }
        }
        false
    }

    /// Whether the nodes cannot tell if the receiver believes `by`, which it took, or `other`.
    fn leave_doubt(&self, by: usize, other: usize, alerts: &BTreeSet<usize>) -> bool {
        let taken = &self.requests[by];
        let rival = &self.requests[other];
        let may_have_both = taken.integration == rival.integration && rival.end().is_none_or(|end| end.may_be_taken());

        may_have_both
            && self.overlap(taken, rival)
            && self.conflict(taken, rival, alerts)
            && self.are_unordered(by, other)
    }

    /// Whether both were under way at once, within the error of the clocks.
    fn overlap(&self, one: &Request, two: &Request) -> bool {
        let margin = MARGIN + self.knowledge.disagreement(one, two);
        let end = |request: &Request| self.knowledge.learned(request).saturating_add(margin);
        one.sent <= end(two) && two.sent <= end(one)
    }

    /// Whether they differ on one of `alerts`, or `two` has closed the incident that `one` leaves open.
    fn conflict(&self, one: &Request, two: &Request, alerts: &BTreeSet<usize>) -> bool {
        let differ = |a: &Status, b: &Status| a.alert == b.alert && a.rank() != b.rank() && alerts.contains(&a.alert);
        let conflict_on_alert = one.statuses.iter().any(|a| two.statuses.iter().any(|b| differ(a, b)));

        let conflict_on_incident = self.knowledge.share_entry(one, two)
            && !one.closes_incident()
            && two.closes_incident()
            && two.end() == Some(End::Ok);

        conflict_on_alert || conflict_on_incident
    }

    /// Whether the later sender could not know of the earlier request, or could not wait for it. An Alertmanager does
    /// not log what it knew.
    fn are_unordered(&self, one: usize, other: usize) -> bool {
        let earlier = one.min(other);
        let later = one.max(other);

        !self.knowledge.of_each_other(one, other)
            || self.knowledge.is_alertmanager(&self.requests[later])
            || self.overtakes(later, earlier)
    }
}

fn list(ids: &[usize]) -> String {
    let ids: Vec<String> = ids.iter().map(usize::to_string).collect();
    format!("repeats {}", ids.join(", "))
}
