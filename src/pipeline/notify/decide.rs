//! Decides whether this node may send a notification now. This is the section "Order" of docs/developing/notifying.md
//! as a pure function, which is called again whenever an input has changed.
//!
//! A node waits for its *turn*, which follows from its position in the cluster, and then asks its peers. If none
//! objects, the node has the *claim*: the peers leave the notification to it.

use tokio::time::Instant;

use super::{
    Notification, Reason,
    floor::Floor,
    migration::Precedence,
    peer::{Others, Outlook, Position},
};
use crate::base::{
    clock::Time,
    durations::{ROUNDS_PAUSE, SEARCH_CHECK},
};

/// The number of times that an attempt may ask the peers without getting the claim, before it pauses for
/// [`ROUNDS_PAUSE`].
const ROUNDS_MAX: u32 = 3;

/// The notification that an attempt has to send, as far as the decision depends on it.
#[derive(Clone, Copy, Debug)]
pub struct Task {
    /// Why the notification has to be sent; `None` if nothing is due.
    pub reason: Option<Reason>,
    /// When the notification became due.
    pub since: Instant,
    /// When this node's backoff ends; `None` if this node has not failed.
    pub retry_at: Option<Instant>,
    /// Whether nothing is sent and only the notification log is written, because `send_resolved` is off.
    pub log_only: bool,
    /// Whether the alerts that cause the notification were posted only to other nodes.
    pub is_takeover: bool,
    /// Whether this is the group's first message, and all of its alerts began before this node started.
    pub predates_node: bool,
}

/// The inputs of [`decide`].
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    pub now: Instant,
    pub task: Task,
    pub outlook: Outlook,
    pub others: Others,
    /// When the retries of the oldest undelivered firing end. It is set only while a peer is retrying.
    pub owed_until: Option<Instant>,
    /// Until when this node, which started without state, searches for peers; `None` if it does not search.
    pub search_until: Option<Instant>,
    /// Whether the peers were asked in this attempt, and all have answered or timed out.
    pub asked: bool,
}

/// What an attempt does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Nothing is due.
    Skip,
    Wait(Wait),
    Ask,
    Send,
}

/// The decision that a due notification may not be sent yet: until when, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    pub until: Instant,
    pub reason: WaitReason,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// A peer is asking or sending, or a request that a peer abandoned may still reach the receiver.
    Claimed,
    /// This node backs off after a failure, or waits for the rate limit of a chat service.
    BackOff,
    /// A peer's turn comes before this node's.
    Position,
    /// A peer that got the alerts from their sender has failed, and is retrying.
    PeerRetries,
    /// The alerts that the flush found due have been muted since.
    Muted,
    /// This node started without state. Peers that it has not found yet may have sent or silenced the message.
    Search,
}

impl Task {
    /// Returns the end of the backoff that applies. A notification that is only logged ignores the backoff, because its
    /// group cannot be removed until the log is written.
    fn back_off_until(&self) -> Option<Instant> {
        if self.log_only { None } else { self.retry_at }
    }
}

/// Whether `notification` is a group's first message, and all of its alerts began before `started_at`, which is the
/// start of this node.
#[must_use]
pub fn predates(notification: &Notification, started_at: Time) -> bool {
    notification.reason == Reason::FirstNotification
        && notification.alerts.iter().all(|alert| alert.starts_at < started_at)
}

/// Returns the instant from which the nodes' turns count, and the updated send deadline. If the turns begin later than
/// the flush, the deadline is postponed with them.
#[must_use]
pub fn turns_begin(
    task: &Task,
    position: &Position,
    outlook: &Outlook,
    precedence: Precedence,
    mut floor: Floor,
) -> (Instant, Floor) {
    if let Some(until) = task.back_off_until() {
        return (until, floor);
    }

    let is_page = task.reason.is_some_and(Reason::is_page);
    let peer_has_failed = outlook.failures > 0;
    let usual = if task.is_takeover {
        // The nodes that got the post go first, because their configuration may give this receiver another destination.
        task.since + position.takeover
    } else if is_page && !peer_has_failed {
        task.since.checked_sub(position.head_start).unwrap_or(task.since)
    } else {
        task.since
    };
    let begin = precedence.turns_begin(task.since, usual, position);

    if begin > task.since {
        floor.not_before(begin + position.wait);
    }
    // Example: only the last node got the post, and its request was rejected. The first node's turn has to come after
    // the last node's.
    if task.is_takeover && peer_has_failed {
        floor.not_before(task.since + position.wait + position.peer_timeout);
    }

    (begin, floor)
}

/// Returns what the attempt does next, and the updated send deadline. The first rule that applies wins. Only two rules
/// postpone the deadline: a new node's search for peers, and the retries of a peer that got the post.
#[must_use]
pub fn decide(situation: &Situation, mut floor: Floor) -> (Decision, Floor) {
    let Situation { now, task, outlook, others, owed_until, search_until, asked } = *situation;
    let wait = |until, reason| Decision::Wait(Wait { until, reason });

    if task.reason.is_none() {
        return (Decision::Skip, floor);
    }

    // Senders repeat old alerts to a new node, which knows neither their silences nor that they were notified.
    if task.predates_node
        && let Some(end) = search_until
        && now < end
    {
        let until = end.min(now + SEARCH_CHECK);
        floor.not_before(until);
        return (wait(until, WaitReason::Search), floor);
    }

    // If the configurations differ, this node's receiver of the same name may page other people than the sender meant.
    // So a node that did not get the post leaves the message to a peer that did, for as long as that peer retries.
    if task.is_takeover
        && !task.log_only
        && let Some(retried_until) = outlook.retried_until
    {
        floor.not_before(retried_until);
        let until = owed_until.map_or(retried_until, |deadline| deadline.min(retried_until));
        return (wait(until, WaitReason::PeerRetries), floor);
    }

    // After a peer has failed, this node's turn includes the peer's backoff. A notification that is only logged does
    // not wait for that backoff.
    let latest_turn = if task.log_only && outlook.failures > 0 { task.since } else { floor.moment() };
    let turn = others.turn.min(latest_turn);

    let barriers = [Some(task.since), task.back_off_until(), others.claim_until, Some(turn)];
    let decision = match barriers.into_iter().flatten().find(|until| *until > now) {
        Some(until) if others.claim_until == Some(until) => wait(until, WaitReason::Claimed),
        Some(until) if task.back_off_until() == Some(until) => wait(until, WaitReason::BackOff),
        Some(until) => wait(until, WaitReason::Position),
        None if asked => Decision::Send,
        None => Decision::Ask,
    };
    (decision, floor)
}

/// Returns the pause after a peer won the claim, when this node has asked `rounds` times. Returns `None` while `rounds`
/// is below `ROUNDS_MAX`, and the node then decides again at once.
#[must_use]
pub fn after_lost_claim(rounds: u32, now: Instant) -> Option<Wait> {
    (rounds >= ROUNDS_MAX).then_some(Wait { until: now + ROUNDS_PAUSE, reason: WaitReason::Claimed })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;

    fn base() -> Instant {
        Instant::from_std(std::time::Instant::from(crate::base::clock::Clock::system().monotonic()))
    }

    fn moment(base: Instant, offset_ms: u64) -> Instant {
        base + Duration::from_millis(offset_ms)
    }

    fn due(now: Instant, since: Instant, retry_at: Option<Instant>, others: Others) -> Situation {
        let task = Task {
            reason: Some(Reason::FirstNotification),
            since,
            retry_at,
            log_only: false,
            is_takeover: false,
            predates_node: false,
        };
        Situation { now, task, outlook: Outlook::default(), others, owed_until: None, search_until: None, asked: false }
    }

    /// Calls the real `decide` with a send deadline that is too far away to matter.
    fn decide(s: &Situation) -> Decision {
        let (decision, _) = super::decide(s, Floor::new(moment(s.now, 1_000_000), Duration::ZERO));
        decision
    }

    #[test]
    fn the_floor_moves_to_the_end_of_a_peers_retries_only_for_a_takeover() {
        let now = base();
        let until = moment(now, 60_000);
        let floor = Floor::new(now, Duration::ZERO);
        let mut s = due(now, now, None, Others { claim_until: None, turn: now });
        s.outlook.retried_until = Some(until);
        assert_eq!(super::decide(&s, floor), (Decision::Ask, floor));

        s.task.is_takeover = true;
        let (_, moved) = super::decide(&s, floor);
        assert_eq!(moved.moment(), until);
    }

    #[test]
    fn a_takeover_waits_for_a_peer_that_retries_and_no_other_task_does() {
        let now = base();
        let until = moment(base(), 60_000);
        let mut s = due(now, now, None, Others { claim_until: None, turn: now });
        s.outlook.retried_until = Some(until);
        assert_eq!(decide(&s), Decision::Ask);

        s.task.is_takeover = true;
        assert_eq!(decide(&s), Decision::Wait(Wait { until, reason: WaitReason::PeerRetries }));

        s.task.log_only = true;
        assert_eq!(decide(&s), Decision::Ask);
    }

    #[test]
    fn only_what_predates_the_node_waits_for_the_search_and_no_longer_than_that_lasts() {
        let now = base();
        let end = moment(now, 1500);
        let mut s =
            Situation { search_until: Some(end), ..due(now, now, None, Others { claim_until: None, turn: now }) };
        assert_eq!(decide(&s), Decision::Ask);

        s.task.predates_node = true;
        for until in [moment(now, 1000), end] {
            let (decision, floor) = super::decide(&s, Floor::new(now, Duration::ZERO));
            assert_eq!(decision, Decision::Wait(Wait { until, reason: WaitReason::Search }));
            assert_eq!(floor.moment(), until);
            s.now = until;
        }
        assert_eq!(decide(&s), Decision::Ask);
    }

    proptest! {
        /// Whatever the waits are, following the decisions leads to `Send` in a few steps, as soon as the last wait
        /// ends.
        #[test]
        fn a_delivery_is_sent_once_every_barrier_has_passed(
            now in 0u64..100_000,
            tick in 0u64..100_000,
            retry in proptest::option::of(0u64..100_000),
            claim in proptest::option::of(0u64..100_000),
            turn in 0u64..100_000,
        ) {
            let base = base();
            let others = Others { claim_until: claim.map(|ms| moment(base, ms)), turn: moment(base, turn) };
            let mut s = due(moment(base, now), moment(base, tick), retry.map(|ms| moment(base, ms)), others);
            let last = [tick, retry.unwrap_or(0), claim.unwrap_or(0), turn, now].into_iter().max().unwrap_or(0);

            let mut steps = 0;
            loop {
                steps += 1;
                prop_assert!(steps <= 6, "starved: {s:?}");
                match decide(&s) {
                    Decision::Wait(Wait { until, .. }) => {
                        prop_assert!(until > s.now && until <= moment(base, last));
                        s.now = until;
                    }
                    Decision::Ask => s.asked = true,
                    Decision::Send => break,
                    Decision::Skip => prop_assert!(false, "skipped a due notification"),
                }
            }

            prop_assert_eq!(s.now, moment(base, last));
        }
    }

    #[test]
    fn what_is_not_due_is_skipped_whatever_else_holds() {
        let now = base();
        let later = now + Duration::from_secs(1);
        let others = Others { claim_until: Some(later), turn: later };
        let mut s = due(now, later, Some(later), others);
        s.task.reason = None;

        assert_eq!(decide(&s), Decision::Skip);
    }

    #[test]
    fn nothing_is_sent_without_asking_first() {
        let now = base();
        let others = Others { claim_until: None, turn: now };
        let s = due(now, now, None, others);

        assert_eq!(decide(&s), Decision::Ask);
        assert_eq!(decide(&Situation { asked: true, ..s }), Decision::Send);
    }
}
