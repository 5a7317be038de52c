//! Requests that were in flight when their node stopped or cancelled them. The receiver may still accept them, and an
//! old "firing" would then undo a "resolved" that was sent meanwhile.

use std::time::Duration;

use tokio::time::Instant;

use super::claim::{Claim, KeyId, Name, Phase, SAME_ATTEMPT, millis, span};

/// A request is assumed not to be accepted later than this after it began.
const LIFE_MAX: Duration = Duration::from_secs(60);
/// The sequence number that marks an orphan between nodes. No real claim has it.
const ORPHANED: u64 = 0;
/// A question that lasted less has no orphan: peers take longer to find that its node is paused.
const PAUSED_QUESTION: Duration = Duration::from_secs(2);

/// The orphaned requests of one key, at most one of each kind for each node.
#[derive(Debug, Default)]
pub(super) struct Orphans(Vec<Orphan>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Request,
    /// A question that got a "yes". A request may have followed it.
    Question,
    /// A question that its node ended without a request. Kept, because peers that have not heard so relay the orphan.
    Withdrawn,
}

#[derive(Debug)]
struct Orphan {
    holder: Name,
    kind: Kind,
    started: Instant,
    until: Instant,
}

impl Orphan {
    fn is(&self, holder: &Name, kind: Kind, started: Instant) -> bool {
        let apart = self.started.max(started) - self.started.min(started);
        self.holder == *holder && self.kind == kind && apart < SAME_ATTEMPT
    }
}

impl Orphans {
    /// Records the attempt that `holder` began at `started`, and that was last known to be in `phase`.
    pub fn adopt(&mut self, holder: &Name, phase: Phase, started: Instant, limit: Duration, now: Instant) {
        if phase != Phase::Asking {
            self.insert(holder, Kind::Request, started, limit, now);
        } else if !self.0.iter().any(|orphan| orphan.is(holder, Kind::Withdrawn, started)) {
            self.insert(holder, Kind::Question, started, limit, now);
        }
    }

    fn insert(&mut self, holder: &Name, kind: Kind, started: Instant, limit: Duration, now: Instant) {
        let until = started + limit.min(LIFE_MAX);
        if until > now {
            self.0.retain(|orphan| orphan.holder != *holder || orphan.kind != kind);
            self.0.push(Orphan { holder: holder.clone(), kind, started, until });
        }
    }

    /// Whether the claim ends a question that was open during a pause of its node.
    pub fn is_withdrawal(claim: &Claim) -> bool {
        claim.phase == Phase::None && span(claim.age) >= PAUSED_QUESTION
    }

    /// No request followed the question that `holder` began at `started`. Returns whether it was an orphan.
    pub fn withdraw(&mut self, holder: &Name, started: Instant, now: Instant) -> bool {
        self.insert(holder, Kind::Withdrawn, started, LIFE_MAX, now);
        self.0.extract_if(.., |orphan| orphan.is(holder, Kind::Question, started)).count() > 0
    }

    fn open(&self, now: Instant) -> impl Iterator<Item = &Orphan> {
        self.0.iter().filter(move |orphan| orphan.kind != Kind::Withdrawn && orphan.until > now)
    }

    /// Drops the requests whose notifications are in the log, by node and start time.
    pub fn release(&mut self, is_logged: impl Fn(&str, Instant) -> bool) {
        self.0.retain(|orphan| !is_logged(&orphan.holder, orphan.started));
    }

    /// When the last of them expires; `None` if there is none.
    pub fn until(&self, now: Instant) -> Option<Instant> {
        self.open(now).map(|orphan| orphan.until).max()
    }

    pub fn expire(&mut self, now: Instant) {
        self.0.retain(|orphan| orphan.until > now);
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The orphans in the form in which they are relayed to peers.
    pub fn claims(&self, key: KeyId, now: Instant) -> impl Iterator<Item = (String, Claim)> {
        self.open(now).map(move |orphan| {
            let claim = Claim {
                key,
                seq: ORPHANED,
                phase: if orphan.kind == Kind::Question { Phase::Asking } else { Phase::Sending },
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

    /// Whether a relayed claim stands for an orphan.
    pub fn is_orphan(claim: &Claim) -> bool {
        claim.seq == ORPHANED
    }
}
