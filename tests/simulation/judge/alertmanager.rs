//! Judges what an Alertmanager sends in a mixed cluster. Carillon is blamed for such a message if it could have
//! prevented it, by delivering its log entry or its silence.

use super::{Judge, standing::Standing};
use crate::{
    paths::MARGIN,
    receiver::{Request, Status},
};

impl Judge<'_> {
    pub(super) fn alertmanager_message(&mut self, id: usize, standings: &[(&Status, Standing)], is_needed: bool) {
        let message = &self.requests[id];
        let is_wrong = |(status, standing): &(&Status, Standing)| {
            matches!(standing, Standing::Stale(_)) || self.is_false_end(message, status)
        };

        if !is_needed && let Some(copied) = self.lacked_entry(id, standings) {
            self.verdict.duplicates += 1;
            self.verdict.violation(message.sent, format!("DUPLICATE message {id}: Alertmanager lacks entry {copied}"));
        } else if self.lacks_silence(message) {
            self.verdict.silenced += 1;
            self.verdict.violation(message.sent, format!("SILENCED message {id}: Alertmanager lacks the silence"));
        } else if !is_needed || standings.iter().any(is_wrong) {
            self.verdict.by_alertmanager += 1;
        }
    }

    /// Carillon's message that this one repeats, although its log entry could have arrived.
    fn lacked_entry(&self, id: usize, standings: &[(&Status, Standing)]) -> Option<usize> {
        let last = self.last_entry(id)?;
        let earlier = &self.requests[last];
        if self.knowledge.is_alertmanager(earlier) {
            return None;
        }

        let is_copy = earlier.statuses.len() == standings.len()
            && standings.iter().all(|(_, standing)| *standing == Standing::Repeated(last));
        (is_copy && self.knowledge.of_each_other(id, last)).then_some(last)
    }

    /// The last request of the group before this one. `None` if two were concurrent, since Alertmanager keeps either.
    fn last_entry(&self, id: usize) -> Option<usize> {
        let learned = |other: usize| self.knowledge.learned(&self.requests[other]);
        let mut before = (0..id).filter(|other| self.knowledge.share_entry(&self.requests[id], &self.requests[*other]));
        let last = before.clone().max_by_key(|other| learned(*other))?;

        let sent = self.requests[last].sent;
        let has_concurrent = before.any(|other| other != last && learned(other).saturating_add(MARGIN) >= sent);
        if has_concurrent { None } else { Some(last) }
    }

    /// Whether the message has an alert whose silence, made at a Carillon node, could have arrived.
    fn lacks_silence(&self, message: &Request) -> bool {
        let paths = &self.facts.paths;

        // Alertmanager applies silences before it waits for its position.
        let longest_wait = self.scenario.nodes as u64 * self.scenario.peer_timeout();
        let muted = message.sent.saturating_sub(longest_wait);
        let ran_since = paths.runs(message.process()).iter().any(|(from, to)| *from < muted && message.sent <= *to);
        if !ran_since {
            return false;
        }

        self.facts
            .silences
            .iter()
            .filter(|silence| message.statuses.iter().any(|status| status.alert == silence.alert))
            .filter(|silence| message.sent < silence.until && !paths.is_alertmanager(silence.process))
            .any(|silence| paths.reaches(silence.process, silence.acknowledged, message.process(), muted))
    }
}
