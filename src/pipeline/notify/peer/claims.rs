//! The protocol by which the nodes agree on which of them sends a notification (docs/developing/notifying.md). It does
//! no I/O: the time, the members and the peers' messages go in, and the claims to broadcast and the deliveries to wake
//! come out.
//!
//! Before it sends, a node asks all peers for permission, which is called a *question*. A *claim* is a node's
//! announcement that it is asking, is sending, or has failed, and that node is the claim's *holder*. Claims are made
//! for a *key* of the notification log, which is identified by its hash. `log_count` is always the number of
//! notifications that the key's local log entry has counted.
//!
//! A peer's claim is stored with the *local* time at which it was received, so no rule depends on another node's clock.

use std::{collections::HashMap, time::Duration};

use tokio::time::Instant;

use super::{
    AttemptEnd, Failing, HandOver, PeerAttempts, PeerWaits, Step,
    claim::{millis, span},
    key_state::{Failed, KeyState, OwnClaim, PeerClaim, Rank, turn_of},
    orphaned_requests::Orphans,
};
use crate::{
    base::{
        durations::{ASK_UNREACHABLE_FOR, ATTEMPT_LIMIT, CLAIM_AGE_MAX, CLAIM_OVERDUE, FAILURE_KEPT, WAIT_AFTER_NO},
        shrink::shrink,
    },
    state::nflog::LogKey,
};

pub use super::claim::{Claim, ClaimPhase, KeyId, Name, RelayedClaim, Reply, Roster};

/// The number of consecutive failures after which a node lets a peer try, in case only its own path to the receiver is
/// broken.
const REFUSALS_MAX: u32 = 3;
/// How long the log key of a notification that waited for the peers is kept after the wait has ended. The key is kept
/// to wake the notification. If no new attempt comes in this time, the notification is assumed to be gone.
const WAITING_KEPT: Duration = Duration::from_secs(120);
/// The maximum number of notifications (notification log keys) for which this node tracks who is sending. Beyond it,
/// peers' reports about further notifications are ignored.
pub(super) const KEYS_MAX: usize = 200_000;

/// Tracks which node is sending which notification, so that only one does. For each key of the notification log it
/// stores the nodes' *claims*: their announcements that they want to send, are sending, or have failed.
#[derive(Debug, Default)]
pub struct Claims {
    keys: HashMap<KeyId, KeyState>,
    seq: u64,
    /// The number of notifications that this node is sending right now ([`ClaimPhase::Sending`]).
    sending: usize,
    /// How often a notification log key was not tracked because `KEYS_MAX` was reached, since the last
    /// [`Claims::take_ignored`].
    ignored: u64,
}

impl Claims {
    /// Creates an empty record of which node is sending what. `first_seq` is where the sequence numbers of this node's
    /// messages to its peers start. It must be above every number used before, also before a restart.
    #[must_use]
    pub fn new(first_seq: u64) -> Self {
        Claims { keys: HashMap::new(), seq: first_seq, sending: 0, ignored: 0 }
    }

    /// Returns how long the notification for `key` has to wait for peers that are sending it or about to, and for this
    /// node's cluster position. The wait for the position starts at `base`. If there is a wait, `key` is remembered so
    /// that the notification can be woken early.
    pub fn peer_waits(
        &mut self,
        key: &LogKey,
        log_count: u64,
        base: Instant,
        roster: &Roster,
        now: Instant,
    ) -> PeerWaits {
        let id = KeyId::of(key);
        if !self.keys.contains_key(&id) {
            let turn = base + turn_of(roster, Rank::without_failures);
            if turn > now && !self.is_full_for(id) {
                let state = KeyState { waiting: Some(key.clone()), waits_until: Some(turn), ..KeyState::default() };
                self.keys.insert(id, state);
            }
            return PeerWaits { claim_until: None, turn };
        }

        let state = self.keys.entry(id).or_default();
        let claim_until = state.valid_until(log_count, roster, now);
        let base = state.base(log_count, base, roster);
        let rank = |name| state.rank_of(name, log_count, roster);
        let turn = base + turn_of(roster, rank);

        let other_wait = state.orphans.until(now).max(state.retried_until(log_count, roster, now));
        if claim_until.is_some() || turn > now || other_wait.is_some() {
            state.waiting = Some(key.clone());
            state.waits_until = claim_until.max(Some(turn)).max(other_wait);
        }
        PeerWaits { claim_until, turn }
    }

    /// Records that this node begins to ask its peers for permission to send the notification for `key`. Returns the
    /// announcement to send to them. `limit` is how long the peers should wait for this node's request to the receiver.
    pub fn ask(&mut self, key: KeyId, log_count: u64, limit: Duration, now: Instant) -> Claim {
        let state = self.keys.entry(key).or_default();
        // An earlier cancelled request is not part of this attempt.
        let failing = state.own.as_ref().and_then(|own| own.failing).map(|failed| Failed { given_up: false, ..failed });
        let own = OwnClaim { phase: ClaimPhase::Asking, started: now, log_count, limit, yielded: false, failing };

        state.waiting = None;
        state.own = Some(own.clone());
        self.next_claim(key, &own, now)
    }

    /// Records progress of this node's attempt to send the notification for `key`, such as its start or its end.
    /// Returns whether `step` is allowed, and the message that tells the peers about it, if one is needed.
    pub fn step(&mut self, key: KeyId, step: Step, roster: &Roster, now: Instant) -> (bool, Option<Claim>) {
        let claim = match step {
            Step::Begin { log_count } => return (self.begin(key, log_count, roster, now), None),
            Step::Force { log_count, limit } => {
                self.force(key, log_count, limit, now);
                None
            }
            Step::Extend(limit) => {
                self.extend(key, limit);
                None
            }
            Step::End(AttemptEnd::Notified) => self.release(key, false, now),
            Step::End(AttemptEnd::NotDue) => self.release(key, true, now),
            Step::End(AttemptEnd::SteppedBack) => self.step_back(key, now),
            Step::End(AttemptEnd::Failed(failing)) => Some(self.fail(key, failing, roster, now)),
        };
        (true, claim)
    }

    /// Returns what the peers have reported about their attempts to send the notification for `key`. Alertmanagers in
    /// the cluster report nothing, so `follows_alertmanagers` and `delay` in the result keep their defaults.
    #[must_use]
    pub fn peer_attempts(&self, key: KeyId, log_count: u64, roster: &Roster, now: Instant) -> PeerAttempts {
        PeerAttempts {
            in_flight_until: self.in_flight_until(key, log_count, now),
            ends_wait_until: self.orphaned_until(key, now),
            limit: self.limit(key),
            failures: self.failures(key, log_count, roster),
            has_failed: self.keys.get(&key).is_some_and(|state| state.has_peer_failed(log_count)),
            retried_until: self.keys.get(&key).and_then(|state| state.retried_until(log_count, roster, now)),
            ..PeerAttempts::default()
        }
    }

    /// Returns whether this node may send the notification for `key`, now that the peers have answered its request for
    /// permission. If so, records that it is sending.
    ///
    /// It may not if `log_count` shows that a notification was logged since it asked. Peers with the newer log entry
    /// consider the request obsolete, and may have given permission to another node.
    pub(super) fn begin(&mut self, key: KeyId, log_count: u64, roster: &Roster, now: Instant) -> bool {
        let Some(state) = self.keys.get_mut(&key) else { return false };
        let is_claimed = state.valid_until(log_count, roster, now).is_some();
        let Some(own) = state.own.as_mut().filter(|own| own.phase == ClaimPhase::Asking) else { return false };

        if own.yielded || is_claimed || log_count > own.log_count {
            return false;
        }

        own.phase = ClaimPhase::Sending;
        own.log_count = log_count;
        own.started = now;
        self.sending += 1;
        true
    }

    /// Records that this node sends the notification for `key` without the peers' permission. They learn of it from the
    /// next periodic broadcast of this node's requests in flight.
    pub(super) fn force(&mut self, key: KeyId, log_count: u64, limit: Duration, now: Instant) {
        let failing = self.take_own(key).and_then(|own| own.failing).map(|failed| Failed { given_up: false, ..failed });
        let own = OwnClaim { phase: ClaimPhase::Sending, started: now, log_count, limit, yielded: false, failing };

        self.keys.entry(key).or_default().own = Some(own);
        self.sending += 1;
    }

    /// Returns until when this node assumes that a peer is sending the notification for `key`; `None` if no peer is
    /// sending. The peer can extend that time by reporting that it is still sending.
    #[must_use]
    pub(super) fn in_flight_until(&self, key: KeyId, log_count: u64, now: Instant) -> Option<Instant> {
        let sending = self.keys.get(&key)?.peer_claims.iter().filter(|remote| remote.phase == ClaimPhase::Sending);
        sending.filter_map(|remote| remote.valid_until(log_count, now)).max()
    }

    /// Returns a lower bound of how often reachable peers have failed to deliver the notification for `key`.
    pub(super) fn failures(&self, key: KeyId, log_count: u64, roster: &Roster) -> u32 {
        self.keys.get(&key).map_or(0, |state| state.hand_overs(log_count, roster))
    }

    /// Whether this node has failed to deliver the notification that is still outstanding for `key`.
    #[must_use]
    pub fn has_failed(&self, key: KeyId) -> bool {
        self.keys.get(&key).and_then(|state| state.own.as_ref()).is_some_and(|own| own.failing.is_some())
    }

    /// Returns the longest request timeout that a peer has announced for its retry of the notification for `key`;
    /// `None` if no peer has failed.
    pub(super) fn limit(&self, key: KeyId) -> Option<Duration> {
        let failing = self.keys.get(&key)?.peer_claims.iter().filter(|remote| remote.phase == ClaimPhase::Failing);
        failing.map(|remote| remote.limit).max()
    }

    /// Raises the total timeout of this node's running attempt for `key` to `limit`. The peers learn of it from the
    /// next periodic broadcast of this node's requests in flight.
    pub(super) fn extend(&mut self, key: KeyId, limit: Duration) {
        if let Some(own) = self.keys.get_mut(&key).and_then(|state| state.own.as_mut()) {
            own.limit = own.limit.max(limit);
        }
    }

    /// Forgets this node's attempt to send the notification for `key`, because it was sent or is no longer needed. If
    /// peers were waiting for the attempt and `announce` is set, returns a message that tells them to stop waiting.
    pub(super) fn release(&mut self, key: KeyId, announce: bool, now: Instant) -> Option<Claim> {
        if let Some(state) = self.keys.get_mut(&key) {
            state.waiting = None;
        }

        let own = self.take_own(key)?;
        if !announce || !own_is_announced(own.phase) {
            return None;
        }

        let released = OwnClaim { phase: ClaimPhase::None, failing: None, started: now, ..own };
        Some(self.next_claim(key, &released, now))
    }

    /// Withdraws this node's attempt to send the notification for `key` for now, so that a peer may send. The attempt's
    /// earlier failures are kept, and the notification can still be woken. If peers were waiting for the attempt,
    /// returns a message that tells them to stop waiting.
    pub(super) fn step_back(&mut self, key: KeyId, now: Instant) -> Option<Claim> {
        let mut own = self.take_own(key)?;
        let was_announced = own_is_announced(own.phase);

        if own.failing.is_some() {
            own.phase = ClaimPhase::Failing;
            self.keys.entry(key).or_default().own = Some(own.clone());
        } else {
            own.phase = ClaimPhase::None;
        }

        if was_announced { Some(self.next_claim(key, &own, now)) } else { None }
    }

    /// Records that this node's attempt to send for `key` has failed or was cancelled, and decides which node tries
    /// next. Returns the announcement to broadcast.
    ///
    /// A node that got an error response retries by itself at first. Then each peer tries once, since only this node's
    /// network path may be broken. When all have failed, they take turns with one shared backoff.
    pub(super) fn fail(&mut self, key: KeyId, failing: Failing, roster: &Roster, now: Instant) -> Claim {
        let own = self.take_own(key);
        let began = own.as_ref().map_or(now, |own| own.started);
        let before = own.and_then(|own| own.failing);
        let refusals = before.map_or(1, |failed| failed.refusals.saturating_add(1));
        let since = before.map_or(began, |failed| failed.since);

        let state = self.keys.entry(key).or_default();
        let has_tried_enough = refusals >= REFUSALS_MAX || now >= since + roster.peer_timeout;
        let hands_over = failing.hand_over != HandOver::AfterRetries
            || has_tried_enough
            || state.hand_overs(failing.log_count, roster) > 0;
        let is_next_free =
            hands_over && failing.hand_over != HandOver::InTurn && state.has_untried(failing.log_count, roster);
        let hand_overs = before.map_or(0, |failed| failed.hand_overs);

        let failed = Failed {
            retry_at: failing.retry_at,
            hand_overs: if hands_over { hand_overs.saturating_add(1) } else { hand_overs },
            incumbent: !hands_over,
            given_up: failing.given_up,
            is_next_free,
            is_open_to_all: failing.permanent || failing.posted_elsewhere,
            refusals,
            since,
        };

        let own = OwnClaim {
            phase: ClaimPhase::Failing,
            started: if failing.given_up { began } else { now },
            log_count: failing.log_count,
            limit: failing.limit,
            yielded: false,
            failing: Some(failed),
        };
        state.own = Some(own.clone());
        self.next_claim(key, &own, now)
    }

    fn take_own(&mut self, key: KeyId) -> Option<OwnClaim> {
        let own = self.keys.get_mut(&key)?.own.take()?;
        if own.phase == ClaimPhase::Sending {
            self.sending = self.sending.saturating_sub(1);
        }
        Some(own)
    }

    fn next_claim(&mut self, key: KeyId, own: &OwnClaim, now: Instant) -> Claim {
        self.seq += 1;

        let failed = own.failing;
        // A failed request is no longer in flight, but a cancelled one may be.
        let is_over = own.phase == ClaimPhase::Failing && failed.is_none_or(|failed| !failed.given_up);
        let began = if is_over { now } else { own.started };
        let is_open_to_all = is_over && failed.is_some_and(|failed| failed.is_open_to_all);
        let retry_in = match failed {
            Some(failed) if !failed.is_next_free => failed.retry_at.saturating_duration_since(now),
            _ => Duration::ZERO,
        };

        Claim {
            key,
            seq: self.seq,
            phase: own.phase,
            log_count: own.log_count,
            age: millis(now.saturating_duration_since(began)),
            limit: if is_open_to_all { 0 } else { millis(own.limit) },
            retry_in: millis(retry_in),
            hand_overs: failed.map_or(0, |failed| failed.hand_overs),
            incumbent: failed.is_some_and(|failed| failed.incumbent),
        }
    }

    /// Answers the peer `asker`, which asks for permission to send the notification that `claim` identifies. The reply
    /// says yes or no, and lists the attempts that this node knows of for that notification.
    pub fn answer(&mut self, asker: &Name, claim: &Claim, log_count: u64, roster: &Roster, now: Instant) -> Reply {
        let has_rivals = !self.rivals(asker, claim, log_count, roster, now).is_empty();
        let Some(state) = self.keys.get_mut(&claim.key) else {
            return Reply { yes: true, own: None, others: Vec::new() };
        };

        let theirs = Rank::new(claim.incumbent, claim.hand_overs, asker);
        let yes = match &mut state.own {
            Some(own) if own.phase == ClaimPhase::Sending => now >= own.started + own.limit + CLAIM_OVERDUE,
            Some(own) if own.phase == ClaimPhase::Asking && !own.yielded => {
                own.yielded = own.rank(&roster.me) > theirs;
                own.yielded
            }
            _ => !has_rivals,
        };

        // Orphaned requests are included because a recently started node does not know them, not even its own.
        let orphans = state.orphans.claims(claim.key, now);
        let mut others: Vec<_> = orphans.map(|(holder, claim)| (holder, claim, millis(CLAIM_AGE_MAX))).collect();
        for remote in &mut state.peer_claims {
            if remote.holder == *asker {
                remote.agreed = yes;
                continue;
            }
            let age = now.saturating_duration_since(remote.at);
            if remote.is_active() && age < ASK_UNREACHABLE_FOR {
                others.push((remote.holder.to_string(), remote.claim(claim.key), millis(age)));
            }
        }

        let own = state.own.clone().filter(|own| own.phase != ClaimPhase::None);
        let own = own.map(|own| self.next_claim(claim.key, &own, now));
        Reply { yes, own, others }
    }

    /// Records that the peer `asker` asks for permission to send, with the message `claim`. Returns the nodes that this
    /// node has already given permission, although they come after `asker` in the order of sending.
    ///
    /// This node has to forward the request to those nodes before it answers, because `asker` may be unable to reach
    /// them. Each of them is either sending by now or has to give way.
    pub fn rivals(&mut self, asker: &Name, claim: &Claim, log_count: u64, roster: &Roster, now: Instant) -> Vec<Name> {
        self.receive(asker, claim, Duration::ZERO, now);
        let theirs = Rank::new(claim.incumbent, claim.hand_overs, asker);
        let Some(state) = self.keys.get(&claim.key) else { return Vec::new() };

        let is_rival = |remote: &&PeerClaim| {
            remote.phase == ClaimPhase::Asking
                && remote.agreed
                && remote.holder != *asker
                && remote.rank() > theirs
                && remote.valid_until(log_count, now).is_some()
                && roster.live.contains(&remote.holder)
        };
        state.peer_claims.iter().filter(is_rival).map(|remote| remote.holder.clone()).collect()
    }

    /// Records the reply of the peer `holder` after this node forwarded it a third node's request for permission to
    /// send. `own` is the state of that peer's own attempt to send the notification for `key`, if it has one.
    pub fn consulted(&mut self, holder: &Name, key: KeyId, own: Option<&Claim>, now: Instant) {
        if let Some(claim) = own.filter(|claim| claim.key == key) {
            self.receive(holder, claim, Duration::ZERO, now);
        }

        let remote =
            self.keys.get_mut(&key).and_then(|state| state.peer_claims.iter_mut().find(|h| h.holder == *holder));
        if let Some(remote) = remote {
            remote.agreed = false;
        }
    }

    /// Records that a peer has denied this node permission to send the notification for `key`. This node then waits
    /// briefly before it asks again.
    pub fn refused(&mut self, key: KeyId, now: Instant) {
        if let Some(state) = self.keys.get_mut(&key) {
            state.refused_until = Some(now + WAIT_AFTER_NO);
        }
    }

    /// Discards the peers' answers to this node's request for permission to send, if it asked before `woke_at`. That is
    /// when this process resumed after a pause, so the answers are stale.
    pub fn invalidate_question(&mut self, key: KeyId, woke_at: Instant) {
        if let Some(own) = self.keys.get_mut(&key).and_then(|state| state.own.as_mut()) {
            own.yielded |= own.started < woke_at;
        }
    }

    /// Stores `claim`, a report from the peer `holder` about its attempt to send a notification. `age` is how old the
    /// report is. If the peer has withdrawn or failed, returns the key of the local notification to wake, if one was
    /// waiting for the peers.
    pub fn receive(&mut self, holder: &Name, claim: &Claim, age: Duration, now: Instant) -> Option<LogKey> {
        if self.is_full_for(claim.key) {
            return None;
        }

        let state = self.keys.entry(claim.key).or_default();
        let remote = PeerClaim::received(holder, claim, age, now);

        if remote.phase == ClaimPhase::Failing && remote.started < remote.at {
            state.orphans.adopt(holder, remote.started, remote.limit, now);
        }

        match state.peer_claims.iter_mut().find(|other| other.holder == *holder) {
            Some(before) if before.seq > remote.seq => return None,
            Some(before) if before.seq == remote.seq => {
                before.at = before.at.max(remote.at);
                return None;
            }
            Some(before) => *before = remote.succeeding(before),
            None => {
                // Most keys have one claim, and a push would make room for four.
                state.peer_claims.reserve_exact(1);
                state.peer_claims.push(remote);
            }
        }

        match claim.phase {
            ClaimPhase::None | ClaimPhase::Failing => state.waiting.take(),
            ClaimPhase::Asking | ClaimPhase::Sending => None,
        }
    }

    fn is_full_for(&mut self, key: KeyId) -> bool {
        let is_full = self.keys.len() >= KEYS_MAX && !self.keys.contains_key(&key);
        if is_full {
            self.ignored += 1;
        }
        is_full
    }

    /// Returns how often a notification log key was not tracked because `KEYS_MAX` was reached, and resets that count.
    pub fn take_ignored(&mut self) -> u64 {
        std::mem::take(&mut self.ignored)
    }

    /// Records that the peer `holder` has stopped or is unreachable. Its unanswered requests to receivers are
    /// remembered, because they may still arrive there.
    pub fn peer_lost(&mut self, holder: &Name, now: Instant) {
        for state in self.keys.values_mut() {
            let open = state.peer_claims.iter().find(|remote| remote.holder == *holder && remote.is_open());
            if let Some(remote) = open.filter(|remote| remote.phase == ClaimPhase::Sending) {
                state.orphans.adopt(holder, remote.started, remote.limit, now);
            }
        }
    }

    /// Stores `claim`, a report about an attempt of the node `holder` to send a notification, which another node has
    /// forwarded. `me` is this node's name. It equals `holder` if this node made the attempt before it restarted.
    pub fn receive_relayed(&mut self, holder: &Name, me: &Name, claim: &Claim, age: Duration, now: Instant) {
        if Orphans::is_orphan(claim) {
            if self.is_full_for(claim.key) {
                return;
            }
            let started = now.checked_sub(span(claim.age)).unwrap_or(now);
            self.keys.entry(claim.key).or_default().orphans.adopt(holder, started, span(claim.limit), now);
        } else if holder != me {
            self.receive(holder, claim, age, now);
        }
    }

    /// Handles a change of the notification log's entry for `key`, by marking the peers' attempts that it shows as
    /// successful. `wrote` takes a node's name and the start of its attempt, and says whether the entry has that
    /// attempt.
    ///
    /// Any other node that is sending still counts as sending, because two nodes may both have begun during a network
    /// partition.
    pub fn note_logged(&mut self, key: KeyId, log_count: u64, wrote: impl Fn(&str, Instant) -> bool) {
        let Some(state) = self.keys.get_mut(&key) else { return };

        for remote in state.peer_claims.iter_mut().filter(|remote| remote.is_open()) {
            remote.is_logged |= wrote(&remote.holder, remote.started);
            if remote.phase == ClaimPhase::Sending && !remote.is_logged {
                remote.concurrent_count = log_count;
            }
        }

        if let Some(own) = state.own.as_mut().filter(|own| own.phase == ClaimPhase::Sending) {
            own.log_count = own.log_count.max(log_count);
        }
        state.orphans.release(wrote);
    }

    /// Returns until when an abandoned or overdue request for the notification `key` may still reach the receiver. Only
    /// requests of other processes count. `None` if there is no such request.
    #[must_use]
    pub(super) fn orphaned_until(&self, key: KeyId, now: Instant) -> Option<Instant> {
        let state = self.keys.get(&key)?;
        let is_overdue = |remote: &&PeerClaim| {
            remote.phase == ClaimPhase::Sending && !remote.is_logged && remote.overdue_at() <= now
        };

        let overdue = state.peer_claims.iter().filter(is_overdue);
        let renewed = overdue.map(|remote| (remote.at + CLAIM_AGE_MAX).min(remote.started + ATTEMPT_LIMIT));
        renewed.filter(|until| now < *until).chain(state.orphans.until(now)).max()
    }

    /// Removes and returns the keys of all local notifications that wait for the peers. The caller wakes them after the
    /// cluster's membership has changed.
    pub fn waiting(&mut self) -> Vec<LogKey> {
        self.keys.values_mut().filter_map(|state| state.waiting.take()).collect()
    }

    /// Returns the unreachable peers that may still be sending for `key`.
    pub fn unreachable_holders(&self, key: KeyId, log_count: u64, roster: &Roster, now: Instant) -> Vec<Name> {
        let Some(state) = self.keys.get(&key) else { return Vec::new() };
        let may_send = |remote: &&PeerClaim| {
            remote.is_active()
                && !remote.is_released(log_count)
                && now < remote.at + ASK_UNREACHABLE_FOR
                && !roster.live.contains(&remote.holder)
        };
        state.peer_claims.iter().filter(may_send).map(|remote| remote.holder.clone()).collect()
    }

    /// Returns, for display, the peer that is handling the notification for `key`, and whether it is asking for
    /// permission or already sending. If several peers are, returns the one whose report stays valid longest.
    #[must_use]
    pub fn holder(&self, key: KeyId, log_count: u64, now: Instant) -> Option<(Name, ClaimPhase)> {
        let valid = |remote: &PeerClaim| {
            remote.valid_until(log_count, now).map(|until| (until, remote.holder.clone(), remote.phase))
        };
        let (_, holder, phase) =
            self.keys.get(&key)?.peer_claims.iter().filter_map(valid).max_by_key(|(until, ..)| *until)?;
        Some((holder, phase))
    }

    /// Returns, for display, the notifications that reachable peers have failed to send. Each comes with the highest
    /// `log_count` at which that failure still holds.
    #[must_use]
    pub fn failed_on_peers(&self, roster: &Roster) -> HashMap<KeyId, u64> {
        let of_key = |(key, state): (&KeyId, &KeyState)| {
            let failed =
                state.peer_claims.iter().filter(|remote| remote.has_failed() && roster.live.contains(&remote.holder));
            Some((*key, failed.map(|remote| remote.log_count.max(remote.concurrent_count)).max()?))
        };
        self.keys.iter().filter_map(of_key).collect()
    }

    /// Returns the nodes whose gossip has settled, in the order in which they may send the notification for `key`. It
    /// is only for display.
    #[must_use]
    pub fn order(&self, key: KeyId, log_count: u64, roster: &Roster) -> Vec<Name> {
        let mut names = roster.ready.clone();
        if let Some(state) = self.keys.get(&key) {
            names.sort_by(|a, b| state.rank_of(a, log_count, roster).cmp(&state.rank_of(b, log_count, roster)));
        }
        names
    }

    #[must_use]
    pub fn is_sending(&self) -> bool {
        self.sending > 0
    }

    /// Returns a "still sending" message for each notification that this node is sending right now. The caller has to
    /// broadcast them regularly, because the peers stop waiting once the previous message has expired.
    pub fn renewals(&mut self, now: Instant) -> Vec<Claim> {
        if self.sending == 0 {
            return Vec::new();
        }

        let sending = |(key, state): (&KeyId, &KeyState)| {
            state.own.clone().filter(|own| own.phase == ClaimPhase::Sending).map(|own| (*key, own))
        };
        let own: Vec<_> = self.keys.iter().filter_map(sending).collect();
        own.into_iter().map(|(key, own)| self.next_claim(key, &own, now)).collect()
    }

    /// Frees memory by dropping expired reports of attempts to send, and then the entries of notifications that have no
    /// state left.
    pub fn sweep(&mut self, now: Instant) {
        self.keys.retain(|_, state| {
            state.peer_claims.retain(|remote| remote.is_needed(now));
            // After a permanent failure, no delivery is left that would release this node's claim.
            state.own.take_if(|own| {
                own.phase == ClaimPhase::Failing
                    && own.failing.is_some_and(|failed| failed.retry_at + FAILURE_KEPT <= now)
            });
            state.refused_until = state.refused_until.filter(|until| *until > now);
            state.orphans.expire(now);
            if state.waits_until.is_none_or(|until| until + WAITING_KEPT <= now) {
                state.waiting = None;
            }

            let is_idle = state.own.is_none() && state.refused_until.is_none() && state.waiting.is_none();
            !is_idle || !state.peer_claims.is_empty() || !state.orphans.is_empty()
        });
        shrink!(self.keys);
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }
}

/// Whether this node's attempt keeps the peers from sending while it is in `phase`. If so, they have to be told when
/// the attempt is withdrawn.
fn own_is_announced(phase: ClaimPhase) -> bool {
    matches!(phase, ClaimPhase::Asking | ClaimPhase::Sending)
}
