//! The stages inhibit, mute and silence, for a whole group.

use std::sync::Arc;

use crate::{
    alert::{Absence, Fingerprint},
    base::clock::Time,
    pipeline::{
        grouping::group::GroupState,
        notify::{
            due::{Fact, Muting},
            mute::{self, Mute, Suppressed},
        },
    },
    state::silence::Silences,
};

/// A group at one moment, after the stages inhibit, mute and silence.
pub(crate) struct Evaluation {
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
pub(crate) fn evaluate(state: &mut GroupState, silences: &Silences, absence: &Absence, now: Time) -> Evaluation {
    state.members.sort();
    let route = &state.route;
    let members = &state.members;

    let flushed_at = state.schedule.flushed_at().unwrap_or(now);
    let (interval, muted_by) = route.intervals.muting(flushed_at).unzip();
    let interval_now = match interval {
        None if flushed_at < now => route.intervals.muting(now).map(|(stage, _)| stage),
        _ => interval,
    };

    let mut found = Evaluation {
        now,
        facts: Vec::with_capacity(members.len()),
        suppressed: Suppressed::default(),
        muted_by: muted_by.unwrap_or_default(),
        grace_until: None,
    };

    // The fingerprints are read in a pass of their own, so that the cache misses overlap.
    let fingerprints: Vec<Fingerprint> = members.iter().map(|member| member.entry.fingerprint()).collect();
    for (member, fingerprint) in members.iter().zip(fingerprints) {
        let mut fact = member.fact(absence, now);
        let labels = member.entry.labels();
        let interval = if fact.accepted_at > flushed_at { interval_now } else { interval };
        let stages = mute::MuteStages { inhibitor: &route.inhibitor, silences, interval, now };
        let mute = stages.mute(fingerprint, labels);

        let mut waits_until = member.waits_until(fact.phase);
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
            Some(Mute::Silenced(_, Some(acknowledged_at))) => Muting::Acknowledged(*acknowledged_at),
            Some(Mute::Silenced(..)) if silences.lets_ends_pass() => Muting::UntilResolved,
            Some(Mute::Silenced(..)) => Muting::Suppressed,
        };

        if let Some(mute) = mute
            && fact.is_muted()
        {
            found.suppressed.add(&mute);
        }
        if let Some(until) = waits_until
            && now < until
        {
            found.grace_until = Some(found.grace_until.map_or(until, |first| first.min(until)));
        }
        found.facts.push(fact);
    }

    found
}
