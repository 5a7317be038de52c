//! Decides whether an alert's status in a message is news to the receiver.

use super::{GroupKey, Judge};
use crate::{
    flushes::TURNS,
    paths::MARGIN,
    receiver::{Request, Status},
    scenario::Ms,
    senders::Firing,
};

/// What an alert's status in a message means to the receiver.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    News,
    /// This earlier message had the same status.
    Repeated(usize),
    /// This earlier message had a newer status.
    Stale(usize),
    /// The end of a firing that was never notified and never due.
    Unheard,
}

impl Judge<'_> {
    pub(super) fn standing(&self, message: &Request, status: &Status) -> Standing {
        // Alertmanager compares with the last message. It sends a firing alert that this lacked, and any new end in an
        // open group.
        let group = self.group_key(message, status);
        let last = self.last_statuses(group);
        let is_open = last.iter().any(|told| told.firing);
        let was_in_last = last.iter().any(|told| told.alert == status.alert);

        let Some(belief) = self.belief(message, status) else {
            let is_news = status.firing || self.was_due(status) || is_open;
            return if is_news { Standing::News } else { Standing::Unheard };
        };

        let known = belief.status;
        if status.rank() < known.rank() {
            // A false "resolved" is judged by itself. The "firing" that corrects it is news.
            let is_correction = self.is_false_end(&self.requests[belief.by], known);
            return if is_correction { Standing::News } else { Standing::Stale(belief.by) };
        }

        let is_news = match (known.firing, status.firing) {
            (true, true) => {
                !was_in_last
                    || self.closed.contains(&group)
                    || self.was_seen_to_end(status.alert, known.period, status.period)
                    || self.was_silenced(status.alert, self.requests[belief.by].sent, message.sent)
            }
            (false, false) => status.period > known.period && (self.was_due(status) || is_open),
            (true, false) | (false, true) => true,
        };
        if is_news { Standing::News } else { Standing::Repeated(belief.by) }
    }

    /// The statuses of the group's newest message that the receiver still believes.
    fn last_statuses(&self, GroupKey { integration, group }: GroupKey) -> &[Status] {
        let last = self
            .beliefs
            .iter()
            .filter(|(key, _)| key.integration == integration && self.facts.alerts[key.alert].group == group)
            .map(|(_, belief)| belief.by)
            .max();
        last.map_or(&[], |id| &self.requests[id].statuses)
    }

    /// Whether the message says "resolved" before the firing has ended or expired.
    pub(super) fn is_false_end(&self, message: &Request, status: &Status) -> bool {
        let firing = &self.facts.alerts[status.alert].firings[status.period as usize];
        !status.firing && message.sent < expiry(firing).unwrap_or(firing.ends)
    }

    /// Whether a flush can have fallen into this firing, which is over.
    fn was_due(&self, status: &Status) -> bool {
        let life = &self.facts.alerts[status.alert];
        let Some(firing) = life.firings.get(status.period as usize) else { return false };

        let accepted = firing.accepted.first().map_or(firing.starts, |post| post.at);
        // For the nodes it fires until one of them receives the end.
        let ended = firing.ended.first().map_or(firing.ends, |post| post.at.max(firing.ends));
        if self.flushes.may_begin(life.group, accepted, ended) {
            return true;
        }

        // If its sender just stops, the last post may expire between a flush and its request.
        expiry(firing).is_some_and(|at| self.flushes.may_begin(life.group, at.saturating_sub(TURNS), at))
    }

    /// Whether a flush can have fallen between the end of one of these firings and the next one.
    fn was_seen_to_end(&self, alert: usize, from: u32, to: u32) -> bool {
        let life = &self.facts.alerts[alert];
        let mut gaps = life.firings.windows(2).skip(from as usize).take(to.saturating_sub(from) as usize);
        gaps.any(|pair| self.flushes.may_fall(life.group, pair[0].ends, pair[1].starts))
    }

    /// Whether a silence has ended between these notifications that kept the alert quiet for a flush interval. What
    /// still fires is then notified again.
    fn was_silenced(&self, alert: usize, notified: Ms, now: Ms) -> bool {
        let least = self.scenario.group_interval.saturating_sub(MARGIN);
        let ended = |from: Ms, until: Ms| until <= now + MARGIN && until > notified && until >= from + least;

        let mut silences = self.facts.silences.iter().filter(|silence| silence.alert == alert);
        if silences.any(|silence| ended(silence.acknowledged, silence.until)) {
            return true;
        }

        // A silence that was ended early runs out as planned on the nodes that did not hear of that.
        self.facts.quiet.iter().any(|(of, from, until)| *of == alert && ended(*from, *until))
    }
}

/// When the last post of a firing runs out, if its sender posts no end.
fn expiry(firing: &Firing) -> Option<Ms> {
    if firing.is_explicit {
        return None;
    }

    firing.accepted.iter().map(|post| post.ends_at).max()
}
