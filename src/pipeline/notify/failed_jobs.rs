//! Remembers which notifications of each integration have failed, in order to retry them early once the receiver is
//! back, and to space out the retries of groups without unmuted firing alerts. A *job* is one group's notification to
//! one integration. Pure.

use std::{
    collections::{HashMap, HashSet},
    hash::Hash,
};

use tokio::time::Instant;

use super::limiter::IntegrationKey;
use crate::base::{durations::PROBE_GAP, shrink::shrink};

/// The jobs whose last attempt has failed. `J` is the caller's identifier of a job.
#[derive(Debug)]
pub struct FailedJobs<J>(HashMap<IntegrationKey, OfIntegration<J>>);

#[derive(Debug)]
struct OfIntegration<J> {
    /// When another notification to this integration succeeds, the jobs without the flag are retried early, and their
    /// flag is set. If one fails again then, its message is at fault and not the receiver.
    jobs: HashMap<J, bool>,
    /// The jobs that keep failing and whose groups have no unmuted firing alert. They are retried in turns, to test
    /// whether the receiver is back: see [`FailedJobs::probe_turn`].
    probing: HashSet<J>,
    /// The retry time that was last assigned to one of `probing`.
    last_probe: Option<Instant>,
}

impl<J> Default for FailedJobs<J> {
    fn default() -> Self {
        FailedJobs(HashMap::new())
    }
}

impl<J> Default for OfIntegration<J> {
    fn default() -> Self {
        OfIntegration { jobs: HashMap::new(), probing: HashSet::new(), last_probe: None }
    }
}

impl<J: Clone + Eq + Hash> FailedJobs<J> {
    /// Records that `job` has failed and will be retried.
    pub fn add(&mut self, integration_key: &IntegrationKey, job: &J) {
        self.0.entry(integration_key.clone()).or_default().jobs.entry(job.clone()).or_insert(false);
    }

    /// Returns the earliest retry time for a failed notification whose group has no unmuted firing alert, so that an
    /// integration's retries of this kind are at least [`PROBE_GAP`] apart. `None` if there is no other such retry.
    ///
    /// A receiver that is down for days thus gets few requests, however many notifications wait. After the first
    /// success, all are retried at once.
    pub fn probe_turn(&self, integration_key: &IntegrationKey) -> Option<Instant> {
        let failed = self.0.get(integration_key).filter(|failed| !failed.probing.is_empty())?;
        Some(failed.last_probe? + PROBE_GAP)
    }

    /// Records that `job` has taken a turn for its retry at `at`: see [`Self::probe_turn`].
    pub fn share_probe(&mut self, integration_key: &IntegrationKey, job: &J, at: Instant) {
        let failed = self.0.entry(integration_key.clone()).or_default();
        failed.probing.insert(job.clone());
        failed.last_probe = Some(at);
    }

    /// Stops spacing out the retries of `job`, for example because its group fires again. Returns whether
    /// [`Self::share_probe`] had been spacing them out.
    pub fn stop_sharing(&mut self, integration_key: &IntegrationKey, job: &J) -> bool {
        self.0.get_mut(integration_key).is_some_and(|failed| failed.probing.remove(job))
    }

    /// Records that `job` was delivered, which shows that the receiver works. Returns the integration's failed jobs
    /// that should therefore be retried at once.
    pub fn succeeded(&mut self, integration_key: &IntegrationKey, job: &J) -> Vec<J> {
        let Some(failed) = self.0.get_mut(integration_key) else { return Vec::new() };

        failed.jobs.remove(job);
        let is_probe = failed.probing.remove(job);

        let mut woken = Vec::new();
        for (job, was_retried) in &mut failed.jobs {
            if !*was_retried || (is_probe && failed.probing.contains(job)) {
                *was_retried = true;
                failed.probing.remove(job);
                woken.push(job.clone());
            }
        }

        if !woken.is_empty() {
            failed.last_probe = None;
        }
        woken
    }

    /// Forgets that `job` has failed, because it will not be retried.
    pub fn forget(&mut self, integration_key: &IntegrationKey, job: &J) {
        let Some(failed) = self.0.get_mut(integration_key) else { return };

        failed.jobs.remove(job);
        failed.probing.remove(job);
        if failed.jobs.is_empty() {
            self.0.remove(integration_key);
        }
    }

    /// Frees the unused capacity of the tables, which grow during an alert storm.
    pub fn shrink(&mut self) {
        for failed in self.0.values_mut() {
            shrink!(failed.jobs);
            shrink!(failed.probing);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_success_wakes_the_failed_jobs_once_and_an_integration_without_any_is_forgotten() {
        let mut failed = FailedJobs::default();
        let hook = IntegrationKey { receiver: "team".into(), kind: "webhook", index: 0 };
        failed.add(&hook, &1);
        assert_eq!((failed.succeeded(&hook, &2), failed.succeeded(&hook, &3)), (vec![1], vec![]));

        failed.forget(&hook, &1);
        assert!(failed.0.is_empty());
    }
}
