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

/// The state of this node's own attempt to send the notification for one notification log key. This node's
/// announcements to its peers are built from it.
#[derive(Clone, Debug)]
pub struct OwnClaim {
    pub phase: ClaimPhase,
    pub started: Instant,
    pub log_count: u64,
    pub limit: Duration,
    /// Whether the peers' answers to this node's request for permission to send no longer count. That is so if a peer
    /// with an earlier position has asked meanwhile, or if this process was paused.
    pub yielded: bool,
    pub failing: Option<Failed>,
}

/// The record of this node's failed attempts to send one notification. It determines when the next attempt is made, and
/// by which node.
#[derive(Clone, Copy, Debug)]
pub struct Failed {
    pub retry_at: Instant,
    pub hand_overs: u32,
    pub incumbent: bool,
    /// Whether the last request was cancelled in flight, so that the receiver may still accept it.
    pub given_up: bool,
    /// Whether peers may try to send the notification right after this node's failure, without waiting for the backoff
    /// to end at `retry_at`.
    pub is_next_free: bool,
    /// Whether any peer may take over the failed notification, even a peer that knows the alerts only from peers. It
    /// is set if this node also knows them only from peers, or will not retry before the next flush.
    pub is_open_to_all: bool,
    /// The number of this node's consecutive failures to send the notification.
    pub refusals: u32,
    /// When the first of this node's consecutive failed attempts began.
    pub since: Instant,
}

/// What a peer has last announced about its attempt to send one notification, with the times converted to this node's
/// monotonic clock.
#[derive(Clone, Debug)]
pub struct PeerClaim {
    pub holder: Name,
    pub seq: u64,
    pub phase: ClaimPhase,
    pub log_count: u64,
    /// When the peer's announcement was last received, by this node or by the node that relayed it.
    pub at: Instant,
    pub started: Instant,
    pub limit: Duration,
    pub retry_at: Instant,
    pub hand_overs: u32,
    pub incumbent: bool,
    /// Whether this node gave the peer permission to send, and does not know yet whether the peer went on to send.
    pub agreed: bool,
    /// Whether the notification log shows that this attempt of the peer has succeeded.
    pub is_logged: bool,
    /// The log entry's count of notifications, as last seen while this peer was still sending. Other nodes'
    /// notifications may have raised it. Only a higher count shows that this peer's attempt is over.
    pub concurrent_count: u64,
}

/// What this node knows about all nodes' attempts to send the notification for one notification log key.
#[derive(Debug, Default)]
pub struct KeyState {
    pub own: Option<OwnClaim>,
    pub peer_claims: Vec<PeerClaim>,
    pub orphans: Orphans,
    /// Until when this node waits because a peer has denied it permission to send.
    pub refused_until: Option<Instant>,
    /// The log key of this node's notification, while that notification waits for the peers. It is kept so that the
    /// wait can be ended when a peer withdraws or fails.
    pub waiting: Option<LogKey>,
    /// When this node's notification stops waiting for the peers, unless it is woken earlier.
    pub waits_until: Option<Instant>,
}

/// A node's sort key in the order in which nodes may send a notification. The lowest rank goes first, and the fields
/// are compared from top to bottom ("Position" in docs/developing/notifying.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank<'a> {
    /// Whether the node has failed to send the notification and will retry it itself. Such a node goes before all
    /// others.
    incumbent: Reverse<bool>,
    /// How often the node has failed to send this notification and then let the other nodes try next.
    hand_overs: u32,
    name: &'a str,
}

impl<'a> Rank<'a> {
    pub fn new(incumbent: bool, hand_overs: u32, name: &'a str) -> Self {
        Rank { incumbent: Reverse(incumbent), hand_overs, name }
    }

    /// Returns the place in the order of sending for a node that has not failed. Such nodes are ordered by name alone.
    pub fn without_failures(name: &'a str) -> Self {
        Rank { incumbent: Reverse(false), hand_overs: 0, name }
    }
}

impl PeerClaim {
    /// Converts `claim`, a report from the peer `holder` about its attempt to send, into the form that this node
    /// stores. The report's relative times become instants on this node's clock. `age` is how old the report is at
    /// `now`.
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

    /// Merges this newly received announcement of a peer with `before`, the previous one of the same peer. It keeps
    /// what only this node knows, such as whether it gave the peer permission to send.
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

    /// Whether the peer's announcement is obsolete, because a newer notification has been logged. `log_count` is the
    /// number of notifications that the local log entry has counted.
    pub fn is_released(&self, log_count: u64) -> bool {
        log_count > self.log_count.max(self.concurrent_count)
    }

    /// Whether an attempt of the peer has failed. That is also known while the peer asks or sends again.
    pub fn has_failed(&self) -> bool {
        self.phase == ClaimPhase::Failing || self.incumbent || self.hand_overs > 0
    }

    /// Whether the peer may have sent a notification that is not in the log yet.
    pub fn is_open(&self) -> bool {
        !self.is_logged && (self.phase == ClaimPhase::Sending || (self.phase == ClaimPhase::Asking && self.agreed))
    }

    pub fn overdue_at(&self) -> Instant {
        self.started + self.limit + CLAIM_OVERDUE
    }

    /// Returns until when the peer's announcement keeps other nodes from sending, unless it is renewed; `None` if it
    /// does not do so at `now`.
    pub fn valid_until(&self, log_count: u64, now: Instant) -> Option<Instant> {
        let expires = (self.at + CLAIM_AGE_MAX).min(self.overdue_at());
        let is_valid = self.is_active() && !self.is_released(log_count) && now < expires;
        is_valid.then_some(expires)
    }

    /// Converts the stored report of a peer's attempt back to its wire format, to forward it to other nodes.
    ///
    /// The result's `log_count` includes notifications that other nodes logged during the attempt. Otherwise a node
    /// that has seen those notifications would think that the attempt is over.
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

    /// Returns the announcements of the reachable peers that have failed to send the notification. Failures from before
    /// the last logged notification are left out.
    pub fn failing(&self, log_count: u64, roster: &Roster) -> impl Iterator<Item = &PeerClaim> {
        self.peer_claims.iter().filter(move |remote| {
            remote.phase == ClaimPhase::Failing
                && !remote.is_released(log_count)
                && roster.live.contains(&remote.holder)
        })
    }

    /// Returns until when a reachable peer can be expected to retry the notification; `None` if none is retrying. Only
    /// peers to which Prometheus posted the alerts count.
    pub fn retried_until(&self, log_count: u64, roster: &Roster, now: Instant) -> Option<Instant> {
        let retrying = self.failing(log_count, roster).filter(|remote| !remote.limit.is_zero());
        retrying.map(|remote| remote.retry_at + RETRIES_WITHIN).max().filter(|until| now < *until)
    }

    pub fn hand_overs(&self, log_count: u64, roster: &Roster) -> u32 {
        self.failing(log_count, roster).map(|remote| remote.hand_overs).sum()
    }

    /// Whether an attempt of any peer has failed since the last logged notification. While that peer retries, only its
    /// rank shows the failure.
    pub fn has_peer_failed(&self, log_count: u64) -> bool {
        self.peer_claims.iter().any(|remote| !remote.is_released(log_count) && remote.has_failed())
    }

    /// Whether some peer still has to try to send this notification. A peer has tried once it has reported a failure
    /// and let the others go next. Peers whose gossip has not settled do not count.
    pub fn has_untried(&self, log_count: u64, roster: &Roster) -> bool {
        let has_tried =
            |name: &Name| self.failing(log_count, roster).any(|remote| remote.holder == *name && remote.hand_overs > 0);
        roster.ready.iter().any(|name| *name != roster.me && !has_tried(name))
    }

    /// Returns when the waits for cluster position begin for this notification. That is normally `base`. If reachable
    /// nodes have failed to send it, the waits do not begin before the latest retry time that those nodes have set.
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

/// Returns how long this node waits before it may send: one `roster.step` for each node that comes before it. `rank`
/// maps a node's name to its place in the order. Only nodes whose gossip has settled count.
pub fn turn_of<'a>(roster: &'a Roster, rank: impl Fn(&'a str) -> Rank<'a>) -> Duration {
    let mine = rank(&roster.me);
    let before = roster.ready.iter().filter(|name| ***name != *roster.me && rank(name) < mine).count();
    roster.step * u32::try_from(before).unwrap_or(u32::MAX)
}
