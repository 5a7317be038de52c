//! The claims for one notification log key: this node's and the peers'. A *claim* is a node's announcement that it is
//! asking for permission to send, is sending, or has failed. Its *holder* is that node.

use std::{cmp::Reverse, time::Duration};

use tokio::time::Instant;

use super::{
    claim::{Claim, ClaimPhase, KeyId, Name, Roster, millis, span},
    orphaned_requests::Orphans,
};
use crate::{
    base::durations::{ASK_UNREACHABLE_FOR, CLAIM_AGE_MAX, CLAIM_OVERDUE, FAILURE_KEPT, RETRIES_WITHIN, SAME_ATTEMPT},
    state::nflog::LogKey,
};

/// The state of this node's own attempt for one key, from which its claims are built.
#[derive(Clone, Debug)]
pub struct OwnClaim {
    pub phase: ClaimPhase,
    pub started: Instant,
    pub log_count: u64,
    pub limit: Duration,
    /// Whether the answers to this node's question no longer count: a peer with an earlier position has asked
    /// meanwhile, or this process was paused.
    pub yielded: bool,
    pub failing: Option<Failed>,
}

/// This node's record of its failed attempts for one key.
#[derive(Clone, Copy, Debug)]
pub struct Failed {
    pub retry_at: Instant,
    pub hand_overs: u32,
    pub incumbent: bool,
    /// Whether the last request was cancelled in flight, so that the receiver may still accept it.
    pub given_up: bool,
    /// Whether peers may try at once, without waiting for `retry_at`.
    pub is_next_free: bool,
    /// Whether even peers that did not get the post may take over. They may if this node did not get the post either,
    /// or does not retry before the next flush.
    pub is_open_to_all: bool,
    /// The number of consecutive failures.
    pub refusals: u32,
    /// When the first of those failed attempts began.
    pub since: Instant,
}

/// A peer's claim, with its times converted to this node's monotonic clock.
#[derive(Clone, Debug)]
pub struct PeerClaim {
    pub holder: Name,
    pub seq: u64,
    pub phase: ClaimPhase,
    pub log_count: u64,
    /// When the claim was last received, by this node or by the node that relayed it.
    pub at: Instant,
    pub started: Instant,
    pub limit: Duration,
    pub retry_at: Instant,
    pub hand_overs: u32,
    pub incumbent: bool,
    /// Whether this node gave the peer permission to send, and does not know yet whether the peer went on to send.
    pub agreed: bool,
    /// Whether the log has the notification of this attempt.
    pub is_logged: bool,
    /// The log entry's count after other nodes' notifications that were logged during this attempt. Those do not
    /// release the claim.
    pub concurrent_count: u64,
}

/// Everything that the claim protocol knows about one key.
#[derive(Debug, Default)]
pub struct KeyState {
    pub own: Option<OwnClaim>,
    pub peer_claims: Vec<PeerClaim>,
    pub orphans: Orphans,
    /// Until when this node waits because a peer has answered its question with "no".
    pub refused_until: Option<Instant>,
    /// The key of a local delivery that waits for the peers, and has to be woken when a peer withdraws or fails.
    pub waiting: Option<LogKey>,
    /// When the wait of the `waiting` delivery ends if nothing wakes it.
    pub waits_until: Option<Instant>,
}

/// A node's sort key in the order in which nodes may send a notification. The lowest rank goes first, and the fields
/// are compared from top to bottom ("Position" in docs/developing/notifying.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank<'a> {
    /// Whether the node has failed and keeps the next attempt for itself. Such a node goes before all others.
    incumbent: Reverse<bool>,
    /// How often the node has failed and left the next attempt to the others.
    hand_overs: u32,
    name: &'a str,
}

impl<'a> Rank<'a> {
    pub fn new(incumbent: bool, hand_overs: u32, name: &'a str) -> Self {
        Rank { incumbent: Reverse(incumbent), hand_overs, name }
    }

    /// Returns the rank of a node that has not failed. Such nodes are ordered by name alone.
    pub fn without_failures(name: &'a str) -> Self {
        Rank { incumbent: Reverse(false), hand_overs: 0, name }
    }
}

impl PeerClaim {
    /// Converts `claim`, which `holder` sent `age` before `now`, to local time.
    pub fn received(holder: &Name, claim: &Claim, age: Duration, now: Instant) -> Self {
        let at = now.checked_sub(age).unwrap_or(now);
        PeerClaim {
            holder: holder.clone(),
            seq: claim.seq,
            phase: claim.phase,
            log_count: claim.log_count,
            at,
            started: now.checked_sub(span(claim.age) + age).unwrap_or(at),
            limit: span(claim.limit),
            retry_at: at + span(claim.retry_in),
            hand_overs: claim.hand_overs,
            incumbent: claim.incumbent,
            agreed: false,
            is_logged: false,
            concurrent_count: 0,
        }
    }

    /// Returns this newly received claim, with the local knowledge that carries over from `before`, the previous claim
    /// of the same peer.
    pub fn succeeding(self, before: &PeerClaim) -> Self {
        // A retry time in the past is sent as 0. Receiving it again must not move it, or the delays that count from it
        // would never end.
        let has_passed = self.retry_at == self.at;
        let is_same_failure = before.hand_overs == self.hand_overs && before.incumbent == self.incumbent;
        let retry_at = if has_passed && is_same_failure { before.retry_at.min(self.retry_at) } else { self.retry_at };

        let is_same_attempt = self.started < before.started + SAME_ATTEMPT;
        PeerClaim {
            agreed: before.agreed && self.phase == ClaimPhase::Asking,
            is_logged: before.is_logged && is_same_attempt,
            concurrent_count: if is_same_attempt { before.concurrent_count } else { 0 },
            retry_at,
            ..self
        }
    }

    pub fn rank(&self) -> Rank<'_> {
        Rank::new(self.incumbent, self.hand_overs, &self.holder)
    }

    pub fn is_active(&self) -> bool {
        matches!(self.phase, ClaimPhase::Asking | ClaimPhase::Sending)
    }

    /// Whether the claim is obsolete, because the log entry with `log_count` has a newer notification.
    pub fn is_released(&self, log_count: u64) -> bool {
        log_count > self.log_count.max(self.concurrent_count)
    }

    /// Whether the peer may have sent a notification that is not in the log yet.
    pub fn is_open(&self) -> bool {
        !self.is_logged && (self.phase == ClaimPhase::Sending || (self.phase == ClaimPhase::Asking && self.agreed))
    }

    pub fn overdue_at(&self) -> Instant {
        self.started + self.limit + CLAIM_OVERDUE
    }

    /// Returns when the claim expires unless it is renewed; `None` if it does not block other nodes at `now`.
    pub fn valid_until(&self, log_count: u64, now: Instant) -> Option<Instant> {
        let expires = (self.at + CLAIM_AGE_MAX).min(self.overdue_at());
        let is_valid = self.is_active() && !self.is_released(log_count) && now < expires;
        is_valid.then_some(expires)
    }

    /// Returns the claim in the form in which it is relayed to other nodes. Its `log_count` includes concurrent
    /// notifications, or a node that has those in its log would consider the claim released.
    pub fn claim(&self, key: KeyId) -> Claim {
        Claim {
            key,
            seq: self.seq,
            phase: self.phase,
            log_count: self.log_count.max(self.concurrent_count),
            age: millis(self.at.saturating_duration_since(self.started)),
            limit: millis(self.limit),
            retry_in: millis(self.retry_at.saturating_duration_since(self.at)),
            hand_overs: self.hand_overs,
            incumbent: self.incumbent,
        }
    }

    pub fn is_needed(&self, now: Instant) -> bool {
        match self.phase {
            ClaimPhase::None => now < self.at + CLAIM_AGE_MAX,
            // A logged claim is kept a little longer, so that a reordered packet is not taken for a new claim.
            ClaimPhase::Asking | ClaimPhase::Sending if self.is_logged => now < self.at + 2 * CLAIM_AGE_MAX,
            ClaimPhase::Asking | ClaimPhase::Sending => now < self.at + ASK_UNREACHABLE_FOR,
            ClaimPhase::Failing => now < self.retry_at + FAILURE_KEPT,
        }
    }
}

impl OwnClaim {
    pub fn rank<'a>(&self, me: &'a str) -> Rank<'a> {
        rank_of(self.failing, me)
    }
}

impl KeyState {
    pub fn valid_until(&self, log_count: u64, roster: &Roster, now: Instant) -> Option<Instant> {
        let asking = self.own.as_ref().filter(|own| own.phase == ClaimPhase::Asking && !own.yielded);
        let mine = asking.map(|own| own.rank(&roster.me));
        let comes_later =
            |remote: &PeerClaim| remote.phase == ClaimPhase::Asking && mine.is_some_and(|mine| remote.rank() > mine);

        let valid = self.peer_claims.iter().filter(|remote| !comes_later(remote));
        let claim = valid.filter_map(|remote| remote.valid_until(log_count, now)).max();
        claim.max(self.refused_until.filter(|until| *until > now))
    }

    /// Returns the claims of the reachable peers that have failed to deliver the notification that is still due.
    pub fn failing(&self, log_count: u64, roster: &Roster) -> impl Iterator<Item = &PeerClaim> {
        self.peer_claims.iter().filter(move |remote| {
            remote.phase == ClaimPhase::Failing
                && !remote.is_released(log_count)
                && roster.live.contains(&remote.holder)
        })
    }

    /// Returns until when a live peer that got the post can be expected to retry; `None` if no such peer is retrying.
    pub fn retried_until(&self, log_count: u64, roster: &Roster, now: Instant) -> Option<Instant> {
        let retrying = self.failing(log_count, roster).filter(|remote| !remote.limit.is_zero());
        retrying.map(|remote| remote.retry_at + RETRIES_WITHIN).max().filter(|until| now < *until)
    }

    pub fn hand_overs(&self, log_count: u64, roster: &Roster) -> u32 {
        self.failing(log_count, roster).map(|remote| remote.hand_overs).sum()
    }

    /// Whether some settled peer has not yet failed and handed the notification over.
    pub fn has_untried(&self, log_count: u64, roster: &Roster) -> bool {
        let has_tried =
            |name: &Name| self.failing(log_count, roster).any(|remote| remote.holder == *name && remote.hand_overs > 0);
        roster.ready.iter().any(|name| *name != roster.me && !has_tried(name))
    }

    /// Returns the instant from which the nodes' turns count. That is `base`, or the latest retry time of any reachable
    /// node that has failed, if that is later.
    pub fn base(&self, log_count: u64, base: Instant, roster: &Roster) -> Instant {
        let own = self.own.as_ref().and_then(|own| own.failing).map(|failed| failed.retry_at);
        self.failing(log_count, roster).map(|remote| remote.retry_at).chain(own).fold(base, Instant::max)
    }

    pub fn rank_of<'a>(&self, name: &'a str, log_count: u64, roster: &Roster) -> Rank<'a> {
        if name == &*roster.me {
            return rank_of(self.own.as_ref().and_then(|own| own.failing), name);
        }

        let remote = self.peer_claims.iter().find(|remote| &*remote.holder == name && !remote.is_released(log_count));
        remote.map_or(Rank::without_failures(name), |remote| Rank::new(remote.incumbent, remote.hand_overs, name))
    }
}

pub fn rank_of(failing: Option<Failed>, me: &str) -> Rank<'_> {
    match failing {
        Some(failed) => Rank::new(failed.incumbent, failed.hand_overs, me),
        None => Rank::without_failures(me),
    }
}

/// Returns how long this node waits for its turn: one `roster.step` for each settled node with a lower `rank`.
pub fn turn_of<'a>(roster: &'a Roster, rank: impl Fn(&'a str) -> Rank<'a>) -> Duration {
    let mine = rank(&roster.me);
    let before = roster.ready.iter().filter(|name| ***name != *roster.me && rank(name) < mine).count();
    roster.step * u32::try_from(before).unwrap_or(u32::MAX)
}
