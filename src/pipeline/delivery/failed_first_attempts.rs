//! Collects the firing alerts that this node has failed to deliver to a receiver that has a fallback route.
//! `on_call::undelivered` takes them from here to raise `NotificationUndelivered`. No delivery depends on them.

use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};

use parking_lot::Mutex;

use super::attempt::{Attempt, Outcome};
use crate::{
    alert::{
        Entry, Fingerprint,
        own::{DRILL_ALERT, UNDELIVERED_ALERT},
    },
    base::clock::{Clock, Time, delta},
    pipeline::{
        grouping::group::GroupState,
        notify::{
            decide::{Wait, WaitReason},
            dedup::{Dedup, DedupStatus},
        },
        routing::watches::Watched,
    },
    state::nflog::LogEntry,
};

/// How long a notification may wait for a chat service's rate limit before it counts as a failed delivery. Without this
/// limit, a service that blocks this client would go unnoticed: no request is made, so none fails.
const PACED_WAIT_MAX: Duration = Duration::from_secs(30);

/// A firing alert whose first delivery attempt has failed.
pub(crate) struct FailedFirstAttempt {
    pub entry: Arc<Entry>,
    /// When a flush found that the alert has to be sent, or when the alert arrived, if that was later. This time is
    /// about the same on all nodes, whereas their attempts fail one after the other.
    pub due_at: Time,
    pub failed_at: Time,
    pub error: Arc<str>,
}

pub(crate) type FailedByIntegration = BTreeMap<Watched, BTreeMap<Fingerprint, FailedFirstAttempt>>;

#[derive(Default)]
pub(crate) struct FailedFirstAttempts(Mutex<FailedByIntegration>);

impl FailedFirstAttempts {
    /// If `attempt` has failed, records its firing alerts that the receiver still lacks according to the log `entry`.
    pub fn note(
        &self,
        attempt: &Attempt,
        outcome: &Outcome,
        state: &GroupState,
        entry: Option<&LogEntry>,
        clock: &Clock,
    ) {
        let Some(error) = error_of(attempt, outcome) else { return };
        let key = &attempt.target.key;
        let now = clock.now();
        let since = now - delta(clock.monotonic().saturating_duration_since(attempt.since));
        let error: Arc<str> = format!("{}[{}]: {error}", key.integration, key.index).into();

        let undelivered = state.pending(key).map(|pending| &pending.undelivered);
        let dedup = Dedup::new(entry, undelivered, now);
        let was_tried = |alert| match &attempt.request {
            Some(request) => request.alerts.binary_search(&alert).is_ok(),
            None => undelivered.is_some_and(|undelivered| undelivered.has(alert, entry)),
        };

        let mut all = self.0.lock();
        let known = all.entry(Watched { receiver: key.receiver.clone(), kind: key.integration.clone() }).or_default();
        for member in state.members.iter().filter(|member| was_tried(member.hash)) {
            let (dedup_status, snapshot) = dedup.dedup_status(&member.snapshot_without_hold(now));
            if dedup_status != DedupStatus::NewFiring || [UNDELIVERED_ALERT, DRILL_ALERT].contains(&member.entry.name())
            {
                continue;
            }

            known.entry(member.entry.fingerprint()).or_insert_with(|| FailedFirstAttempt {
                entry: member.entry.clone(),
                due_at: since.max(snapshot.accepted_at),
                failed_at: now,
                error: error.clone(),
            });
        }
    }

    pub fn take(&self) -> FailedByIntegration {
        mem::take(&mut self.0.lock())
    }
}

fn error_of<'a>(attempt: &Attempt, outcome: &'a Outcome) -> Option<&'a str> {
    match outcome {
        Outcome::Failed(failure) => Some(&failure.error.message),
        Outcome::Wait(Wait { until, reason: WaitReason::BackOff }) => {
            let is_held = attempt.target.integration.notifier.is_paced() && attempt.failures == 0;
            (is_held && *until > attempt.since + PACED_WAIT_MAX).then_some("it waits for the service's rate limit")
        }
        _ => None,
    }
}
