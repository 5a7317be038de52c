//! Tracks *orphans*: requests that were in flight when their node stopped or cancelled them. The receiver may still
//! accept such a request, and its old "firing" would then undo a "resolved" that was sent meanwhile.

use std::time::Duration;

use tokio::time::Instant;

use super::claim::{Claim, ClaimPhase, KeyId, Name, millis};
use crate::base::durations::ORPHANED_REQUEST_AGE_MAX;

/// A special sequence number for a [`Claim`], the message that reports a node's attempt to send. It says that the node
/// abandoned its request in flight, so the request may still reach the receiver. Ordinary reports never use this
/// number.
const ORPHANED: u64 = 0;

/// The requests for one notification log key that their nodes abandoned in flight, and that may still reach the
/// receiver. At most one is kept for each node.
#[derive(Debug, Default)]
pub(super) struct Orphans(Vec<Orphan>);

#[derive(Debug)]
struct Orphan {
    holder: Name,
    started: Instant,
    until: Instant,
}

impl Orphans {
    /// Records that the node `holder` has abandoned a request that may still reach the receiver. The request began at
    /// `started` with the timeout `limit`.
    pub fn adopt(&mut self, holder: &Name, started: Instant, limit: Duration, now: Instant) {
        let until = started + limit.min(ORPHANED_REQUEST_AGE_MAX);
        if until > now {
            self.0.retain(|orphan| orphan.holder != *holder);
            self.0.push(Orphan { holder: holder.clone(), started, until });
        }
    }

    fn open(&self, now: Instant) -> impl Iterator<Item = &Orphan> {
        self.0.iter().filter(move |orphan| orphan.until > now)
    }

    /// Forgets the abandoned requests that did reach the receiver. `is_logged` takes a request's node name and start
    /// time, and says whether the notification log shows that request as delivered.
    pub fn release(&mut self, is_logged: impl Fn(&str, Instant) -> bool) {
        self.0.retain(|orphan| !is_logged(&orphan.holder, orphan.started));
    }

    /// Returns the latest time at which a request that its node abandoned may still reach the receiver; `None` if none
    /// may.
    pub fn until(&self, now: Instant) -> Option<Instant> {
        self.open(now).map(|orphan| orphan.until).max()
    }

    pub fn expire(&mut self, now: Instant) {
        self.0.retain(|orphan| orphan.until > now);
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the abandoned requests that may still reach the receiver, each with its node's name. They are encoded as
    /// [`Claim`] messages, for relaying to peers.
    pub fn claims(&self, key: KeyId, now: Instant) -> impl Iterator<Item = (String, Claim)> {
        self.open(now).map(move |orphan| {
            let claim = Claim {
                key,
                seq: ORPHANED,
                phase: ClaimPhase::Sending,
                log_count: 0,
                age: millis(now.saturating_duration_since(orphan.started)),
                limit: millis(orphan.until.saturating_duration_since(orphan.started)),
                retry_in: 0,
                hand_overs: 0,
                incumbent: false,
            };
            (orphan.holder.to_string(), claim)
        })
    }

    /// Whether `claim`, which a peer has relayed, reports a request that its node abandoned in flight, and not a
    /// running attempt.
    pub fn is_orphan(claim: &Claim) -> bool {
        claim.seq == ORPHANED
    }
}
