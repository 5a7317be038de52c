//! Whether this node may notify a key now: "Order" of docs/developing/notifying.md as a pure function, called again
//! whenever an input has changed.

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

/// After this many rounds of asking without getting the claim, the attempt waits for [`ROUNDS_PAUSE`].
const ROUNDS_MAX: u32 = 3;

/// What an attempt has to send. All times are monotonic.
#[derive(Clone, Copy, Debug)]
pub struct Task {
    /// `None` if nothing is due.
    pub reason: Option<Reason>,
    /// When it became due.
    pub since: Instant,
    /// The end of this node's back-off.
    pub retry_at: Option<Instant>,
    /// It is only written to the log.
    pub log_only: bool,
    /// Only other nodes got the posts that make it due.
    pub is_takeover: bool,
    /// See [`predates`].
    pub predates_node: bool,
}

/// The inputs of [`decide`].
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    pub now: Instant,
    pub task: Task,
    pub outlook: Outlook,
    pub others: Others,
    /// When the retries of the oldest owed firing end. It matters only while a peer retries.
    pub owed_until: Option<Instant>,
    /// See [`super::peer::Neighbours::search_until`].
    pub search_until: Option<Instant>,
    /// The peers were asked in this attempt, and all have answered or timed out.
    pub asked: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Nothing is due.
    Skip,
    Wait(Wait),
    Ask,
    Send,
}

/// Something is due, but this node may not send it yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    pub until: Instant,
    pub reason: WaitReason,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// A peer is asking or sending, or has left a request in flight.
    Claimed,
    /// After a failure, or for the rate limit of a chat.
    BackOff,
    /// A peer has an earlier position.
    Position,
    /// A peer that got the post has failed, and retries.
    PeerRetries,
    /// What the flush has found due was muted since.
    Muted,
    /// This node is empty, and peers that it has yet to find may have sent or silenced the message.
    Search,
}

impl Task {
    /// What is only logged waits for no back-off, because its group cannot close before it.
    fn back_off_until(&self) -> Option<Instant> {
        if self.log_only { None } else { self.retry_at }
    }
}

/// Whether this is a group's first message, and all of its alerts began before the node did.
#[must_use]
pub fn predates(notification: &Notification, started_at: Time) -> bool {
    notification.reason == Reason::FirstNotification
        && notification.alerts.iter().all(|alert| alert.starts_at < started_at)
}

/// Returns the instant from which the nodes' turns count, and the new floor. If that instant is later than the flush,
/// the floor moves with it.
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
        // The nodes that got the post go first. Their configuration may send this receiver's messages elsewhere.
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
    // Example: only the last node got the post, and was refused. The first node's turn has to come after that one's.
    if task.is_takeover && peer_has_failed {
        floor.not_before(task.since + position.wait + position.peer_timeout);
    }

    (begin, floor)
}

/// Returns what to do, and the new floor. The first rule that applies wins. Only an empty node's search and the retries
/// of a peer that got the post move the floor.
#[must_use]
pub fn decide(situation: &Situation, mut floor: Floor) -> (Decision, Floor) {
    let Situation { now, task, outlook, others, owed_until, search_until, asked } = *situation;
    let wait = |until, reason| Decision::Wait(Wait { until, reason });

    if task.reason.is_none() {
        return (Decision::Skip, floor);
    }

    // Senders repeat old alerts to a new pod, which knows neither their silences nor that they were notified.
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

    // After a peer has failed, this node's turn includes the peer's back-off. What is only logged does not wait for it.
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

/// A peer has got the claim, after this node has asked so many times. `None` means that this node decides again at
/// once.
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

    /// The floor is too far away to matter.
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
        /// Whatever the barriers are, following the decisions leads to Send in a few steps, right after the last
        /// barrier.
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
