//! Collects the firings that this node has failed to deliver to a watched receiver, until `on_call::undelivered` takes
//! them. No delivery depends on them.

use std::{collections::BTreeMap, mem, sync::Arc};

use parking_lot::Mutex;

use super::attempt::{Attempt, Failure};
use crate::{
    alert::{
        Entry, Fingerprint,
        own::{DRILL_ALERT, UNDELIVERED_ALERT},
    },
    base::clock::{Clock, Time, delta},
    pipeline::{
        grouping::group::GroupState,
        notify::due::{Dedup, Standing},
        routing::watches::Watched,
    },
    state::nflog::LogEntry,
};

/// A firing whose first attempt has failed.
pub(crate) struct Missed {
    pub entry: Arc<Entry>,
    /// When it became due. The nodes agree on that, although they fail one after the other.
    pub due_at: Time,
    pub failed_at: Time,
    pub error: Arc<str>,
}

pub(crate) type MissedByIntegration = BTreeMap<Watched, BTreeMap<Fingerprint, Missed>>;

#[derive(Default)]
pub(crate) struct MissedFirings(Mutex<MissedByIntegration>);

impl MissedFirings {
    /// Notes the firings of a failed request that the receiver still lacks, going by its log `entry`.
    pub fn note(
        &self,
        attempt: &Attempt,
        failure: &Failure,
        state: &GroupState,
        entry: Option<&LogEntry>,
        clock: &Clock,
    ) {
        let Some(request) = &attempt.request else { return };
        let key = &attempt.target.key;
        let now = clock.now();
        let since = now - delta(clock.monotonic().saturating_duration_since(attempt.since));
        let error: Arc<str> = format!("{}[{}]: {}", key.integration, key.index, failure.error).into();
        let dedup = Dedup::new(entry, state.pending(key).map(|pending| &pending.owed), now);

        let mut all = self.0.lock();
        let known = all.entry(Watched { receiver: key.receiver.clone(), kind: key.integration.clone() }).or_default();
        for member in state.members.iter().filter(|member| request.alerts.binary_search(&member.hash).is_ok()) {
            let (standing, fact) = dedup.standing(&member.fact_without_hold(now));
            if standing != Standing::NewFiring || [UNDELIVERED_ALERT, DRILL_ALERT].contains(&member.entry.name()) {
                continue;
            }

            known.entry(member.entry.fingerprint()).or_insert_with(|| Missed {
                entry: member.entry.clone(),
                due_at: since.max(fact.accepted_at),
                failed_at: now,
                error: error.clone(),
            });
        }
    }

    pub fn take(&self) -> MissedByIntegration {
        mem::take(&mut self.0.lock())
    }
}
