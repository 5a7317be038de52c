//! Collects what the decision logs say about one alert. A *check* is what one recorded flush or attempt found.
//!
//! The checks say what became of an end. The logs of its peers are the only evidence of a request whose node died
//! before recording it.

use std::{collections::BTreeMap, sync::Arc};

use crate::{
    base::{
        clock::{Time, delta},
        durations::{CLAIM_AGE_MAX, CLOCK_ERROR, NETWORK_DELAY, QUESTION_LIMIT},
    },
    history::{
        decision_log::{Alert, Decision, Outcome, Phase, Slot, Status, Why},
        merged::{AlertTimeline, Firing, Target},
    },
};

/// The maximum number of firings for which one alert's recorded flushes and attempts are kept; the oldest are dropped.
const STARTS_MAX: usize = 2_000;
/// The maximum number of log records about requests to receivers that are kept for one alert; the oldest are dropped.
const REQUESTS_MAX: usize = 2_000;

/// A flush or an attempt that found the alert resolved.
#[derive(PartialEq)]
pub struct Check {
    pub receiver: Arc<str>,
    /// The integration that the recorded flush or attempt was for. `None` if it concerned the whole receiver.
    pub integration: Option<Slot>,
    pub group_key: Arc<str>,
    /// Whether the resolution was only written to the notification log, because `send_resolved` was off.
    pub is_only_noted: bool,
}

/// What one entry of a decision log says about a request to a receiver. The entry may come from the sending node, or
/// from a peer that observed it.
pub struct Request {
    /// The node that made the request to the receiver, or announced to its peers that it would.
    pub node: Arc<str>,
    pub target: Target,
    /// A time at which the request to the receiver was in flight, or had been announced to the peers.
    pub at: Time,
    /// The alert's status in the request.
    pub status: Status,
    pub progress: Progress,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// The node has told its peers that it intends to send the notification. Peers log only the first such message that
    /// they see, so their logs often say nothing about how the sending went on.
    Claimed,
    Sending,
    Ended(Time),
}

#[derive(Default)]
pub struct Checks {
    /// What the recorded flushes and attempts found about the alert, keyed by the alert's start time. Equal findings
    /// for the same integration are kept only once.
    by_start: BTreeMap<Time, Vec<Check>>,
    /// What the decision logs say about requests to receivers, keyed by the time, node and id of each log entry.
    requests: BTreeMap<(Time, Arc<str>, u64), Request>,
    /// When the alert's notification was last delayed by a node that was still looking for its peers, and that node's
    /// name. A node waits like this after it has started without saved state.
    pub search: Option<(Time, Arc<str>)>,
}

impl Checks {
    /// Records what `decision` says about `alert`, which is one of its alerts and began to fire at `start`. Decisions
    /// may be added in any order.
    pub fn add(&mut self, decision: &Decision, alert: &Alert, start: Time) {
        let check = Check {
            receiver: Arc::clone(&decision.receiver),
            integration: decision.integration.clone(),
            group_key: Arc::clone(&decision.group.key),
            is_only_noted: decision.outcome == Outcome::LoggedOnly,
        };

        let known = self.by_start.entry(start).or_default();
        if alert.status == Status::Resolved && decision.why != Why::NeverDelivered && !known.contains(&check) {
            known.push(check);
        }

        if self.by_start.len() > STARTS_MAX {
            self.by_start.pop_first();
        }

        if decision.why == Why::PeersUnreachable && decision.until.is_none() {
            self.search = self.search.take().max(Some((decision.at, Arc::clone(&decision.node))));
        }

        if let Some(request) = Request::of(decision, alert) {
            self.requests.insert((decision.last, Arc::clone(&decision.node), decision.id), request);
        }
        if self.requests.len() > REQUESTS_MAX {
            self.requests.pop_first();
        }
    }

    /// Returns the requests to receivers from `since` on whose outcome no node has recorded, oldest first. The same
    /// request may appear once for each node that saw it.
    pub fn unanswered(&self, since: Time) -> Vec<&Request> {
        let mut open: Vec<&Request> = self.requests.values().filter(|request| request.at >= since).collect();
        open.retain(|seen| !matches!(seen.progress, Progress::Ended(_)));
        open.retain(|seen| !self.requests.values().any(|other| other.explains(seen)));
        open.sort_by_key(|request| request.at);
        open
    }

    /// Returns what the recorded flushes and attempts found about one `firing` of the alert.
    pub fn of(&self, timeline: &AlertTimeline, firing: &Firing) -> Vec<&Check> {
        let starts =
            self.by_start.range(firing.start..).take_while(|(start, _)| timeline.firing_at(**start) == Some(firing));
        starts.flat_map(|(_, checks)| checks).collect()
    }
}

impl Check {
    pub fn concerns(&self, receiver: &str, integration: Option<&Slot>) -> bool {
        *self.receiver == *receiver && (self.integration.is_none() || self.integration.as_ref() == integration)
    }
}

impl Request {
    fn of(decision: &Decision, alert: &Alert) -> Option<Self> {
        let (node, at, progress) = match (&decision.attempt, &decision.claim) {
            (Some(attempt), _) if decision.outcome != Outcome::Stopped => {
                (&decision.node, attempt.requested_at, Progress::Ended(decision.last))
            }
            (Some(attempt), _) if alert.notified => (&decision.node, attempt.requested_at, Progress::Sending),
            // The merged history has only the notifications that included the alert, so record the end of the others
            // here.
            (None, Some(claim)) if decision.is_peer_notification() && !alert.notified => {
                (&claim.holder, decision.tick?, Progress::Ended(decision.log?.at))
            }
            (None, Some(claim)) if alert.muted.is_none() => match claim.phase {
                Phase::Asking => (&claim.holder, decision.at, Progress::Claimed),
                Phase::Sending => (&claim.holder, decision.at, Progress::Sending),
                Phase::Failing | Phase::Notified => return None,
            },
            _ => return None,
        };

        let target = Target {
            receiver: Arc::clone(&decision.receiver),
            integration: decision.integration.clone()?,
            group_key: Arc::clone(&decision.group.key),
        };
        Some(Request { node: Arc::clone(node), target, at, status: alert.status, progress })
    }

    /// Whether this finished request to a receiver tells how `seen` ended: it is the same request, or the one to which
    /// the node of `seen` gave way. `seen` was logged while only planned or in flight, possibly by another node with a
    /// different clock.
    fn explains(&self, seen: &Request) -> bool {
        let Progress::Ended(end) = self.progress else { return false };
        let begins_within = match (seen.progress, self.node == seen.node) {
            (Progress::Claimed, true) => delta(CLAIM_AGE_MAX),
            // If two nodes claim at the same time, one of them yields to the other.
            (Progress::Claimed, false) => delta(QUESTION_LIMIT) + CLOCK_ERROR,
            (_, true) => NETWORK_DELAY,
            (_, false) => return false,
        };

        self.at - seen.at <= begins_within && seen.at - end <= NETWORK_DELAY && self.target == seen.target
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use chrono::TimeDelta;

    use super::*;
    use crate::{
        alert::{Fingerprint, Labels},
        history::decision_log::{Attempt, Claim, Group},
    };

    fn decision(node: &str, ms: i64, outcome: Outcome, why: Why) -> Decision {
        let at = Time::UNIX_EPOCH + TimeDelta::milliseconds(ms);
        let group = Arc::new(Group { key: "{}".into(), labels: Labels::default(), route: "{}".into() });
        let integration = Some(Slot { kind: "webhook".into(), index: 0 });
        Decision { node: node.into(), at, last: at, integration, ..Decision::new(outcome, why, "pager".into(), group) }
    }

    /// Whether a request counts as unanswered if node c has waited for a claim of node a in `phase` at second 0, and
    /// `sender` has begun a request of 2 s at `began_ms`.
    fn is_unanswered(phase: Phase, sender: &str, began_ms: i64) -> bool {
        let mut waited = decision("c", 0, Outcome::Deferred, Why::Claimed);
        waited.claim = Some(Claim { holder: "a".into(), phase });

        let mut sent = decision(sender, began_ms + 2000, Outcome::Notified, Why::FirstNotification);
        sent.attempt = Some(Attempt {
            number: 1,
            requested_at: Time::UNIX_EPOCH + TimeDelta::milliseconds(began_ms),
            took: Duration::from_secs(2),
            error: None,
            kind: None,
            handed_over: false,
        });

        let alert = Alert {
            fingerprint: Fingerprint(1),
            labels: None,
            status: Status::Firing,
            starts_at: Some(Time::UNIX_EPOCH),
            ends_at: None,
            notified: false,
            muted: None,
        };
        let mut checks = Checks::default();
        checks.add(&waited, &alert, Time::UNIX_EPOCH);
        checks.add(&sent, &alert, Time::UNIX_EPOCH);
        !checks.unanswered(Time::UNIX_EPOCH).is_empty()
    }

    #[test]
    fn a_claim_is_unanswered_unless_its_node_has_sent_or_has_stepped_back_for_another() {
        assert!(is_unanswered(Phase::Asking, "b", 4000), "b has taken over");
        assert!(!is_unanswered(Phase::Asking, "b", 10), "both have asked at once");
        assert!(!is_unanswered(Phase::Asking, "a", 1100), "a has waited for a dead peer's answer");
        assert!(!is_unanswered(Phase::Failing, "b", 4000));
    }

    #[test]
    fn only_its_own_node_can_say_how_a_request_has_ended() {
        assert!(!is_unanswered(Phase::Sending, "a", -1500));
        assert!(is_unanswered(Phase::Sending, "b", 10));
        assert!(is_unanswered(Phase::Sending, "a", 3000), "a has restarted, and sent again");
    }
}
