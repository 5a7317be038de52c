//! The stages between a group and its receiver, in their order:
//!
//! | stage | question | rules |
//! |---|---|---|
//! | inhibit | does another alert keep this one back? | `pipeline::inhibit` |
//! | mute | does a time interval mute the route? | `notify::mute` |
//! | silence | does a silence match? | `state::silence` |
//! | wait | is it this node's turn, and do the peers agree? | `arbiter` |
//! | dedup | does the last message lack something? | `notify::due` |
//! | send | does the receiver take it? | `send`, and `delivery` for retries |
//! | gossip | | `state::nflog`, which passes the entry to the disk and the peers |
//!
//! A flush runs [`evaluate`] and the dedup stage, so that a group with nothing due costs no task. [`Stages::run`] does
//! the rest, and runs the first stages again after each wait.

use std::{panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt as _;

use super::{
    DispatcherParts,
    arbiter::{Arbiter, Verdict},
    attempt::{Attempt, Outcome},
    delivery::Deliveries,
    group::GroupState,
    report::{self, Reporter},
    send::{self, Sender},
};
use crate::{
    alert::{Absence, Fingerprint},
    base::clock::Time,
    pipeline::notify::{
        due::{Fact, Muting},
        mute::{self, Mute, Suppressed},
    },
    state::{nflog::Nflog, silence::Silences},
};

/// A group at one moment, after the stages inhibit, mute and silence.
pub(super) struct Evaluation {
    pub now: Time,
    /// One for each member, in the members' order.
    pub facts: Vec<Fact>,
    pub suppressed: Suppressed,
    /// Names of the time intervals that mute the route.
    pub muted_by: Vec<Arc<str>>,
    /// When the first grace period ends that keeps an alert back: its own, or that of a source that inhibits it.
    pub grace_until: Option<Time>,
}

/// Inhibit, mute, silence. As in Alertmanager, time intervals count as they were at the flush. One that has begun since
/// mutes only the alerts that came since.
pub(super) fn evaluate(state: &mut GroupState, silences: &Silences, absence: &Absence, now: Time) -> Evaluation {
    state.members.sort();
    let (route, members) = (&state.route, &state.members);
    let flushed_at = state.schedule.flushed_at().unwrap_or(now);
    let (interval, muted_by) = route.intervals.muting(flushed_at).unzip();
    let begun = interval.or_else(|| (flushed_at < now).then(|| route.intervals.muting(now))?.map(|(stage, _)| stage));
    let stages = mute::Stages { inhibitor: &route.inhibitor, silences, interval, now };
    let (facts, muted_by) = (Vec::with_capacity(members.len()), muted_by.unwrap_or_default());
    let mut found = Evaluation { now, facts, suppressed: Suppressed::default(), muted_by, grace_until: None };
    // A pass of its own, so that the cache misses overlap.
    let fingerprints: Vec<Fingerprint> = members.iter().map(|member| member.entry.fingerprint()).collect();
    for (member, fingerprint) in members.iter().zip(fingerprints) {
        let (mut fact, labels) = (member.fact(absence, now), member.entry.labels());
        let stages = mute::Stages { interval: if fact.accepted_at > flushed_at { begun } else { interval }, ..stages };
        let (mute, mut waits_until) = (stages.mute(fingerprint, labels), member.waits_until(fact.phase));
        // An owed firing outlasts the start of a time interval, but not that of a silence.
        let is_owed_and_silenced =
            || !state.pending.is_empty() && !silences.silencing(fingerprint, labels, now).0.is_empty();
        fact.muting = match &mute {
            None => Muting::None,
            Some(Mute::Inhibited { source, .. }) => {
                waits_until = route.inhibitor.source(*source).and_then(|source| source.grace_until());
                Muting::Suppressed
            }
            Some(Mute::Interval(_)) if is_owed_and_silenced() => Muting::Suppressed,
            Some(Mute::Interval(_)) => Muting::Interval,
            Some(Mute::Silenced(_, acknowledged)) => acknowledged.map_or(Muting::Suppressed, Muting::Acknowledged),
        };
        if let Some(mute) = mute.filter(|_| fact.is_muted()) {
            found.suppressed.add(&mute);
        }
        if let Some(until) = waits_until.filter(|until| now < *until) {
            found.grace_until = Some(found.grace_until.map_or(until, |first| first.min(until)));
        }
        found.facts.push(fact);
    }
    found
}

/// The stages that an attempt runs.
pub(super) struct Stages {
    arbiter: Arbiter,
    pub sender: Sender,
    nflog: Arc<Nflog>,
}

impl Stages {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>, reporter: Arc<Reporter>) -> Self {
        Stages {
            arbiter: Arbiter::new(parts),
            sender: Sender::new(parts, deliveries, reporter),
            nflog: parts.nflog.clone(),
        }
    }

    /// A panic of the integration is returned as a failure.
    pub async fn run(&self, attempt: &mut Attempt) -> Outcome {
        tokio::select! {
            // A response that has arrived wins over the shutdown.
            biased;
            outcome = AssertUnwindSafe(self.notify(attempt)).catch_unwind() => {
                outcome.unwrap_or_else(|_| send::panicked())
            }
            () = self.sender.abandoned() => Outcome::Abandoned,
        }
    }

    async fn notify(&self, attempt: &mut Attempt) -> Outcome {
        let _room = self.sender.room_for(attempt).await;
        // Wait, and dedup with what the peers knew.
        let (content, permit) = match self.arbiter.may_notify(attempt).await {
            Verdict::Go(content, permit) => (content, permit),
            Verdict::NotDue(not_due) => return Outcome::NotDue(not_due),
            Verdict::Wait(wait) => return Outcome::Wait(wait),
        };
        // Send.
        let (times, receipt) = match self.sender.send(attempt, &content, permit).await {
            Ok(accepted) => accepted,
            Err(outcome) => return outcome,
        };
        // Gossip. It does not wait for the disk: a crash before the write causes a duplicate either way.
        let (faults, _span) = (content.notification.faults.text(), report::log_write_span());
        let record = content.into_log_record(times, receipt.memory, &attempt.target.route);
        Outcome::Notified { entry: self.nflog.record(&attempt.target.key, &record).0, faults }
    }
}
