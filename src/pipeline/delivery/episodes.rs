//! Groups a notification's requests into *episodes* for the metrics. An episode is a first request and its retries up
//! to a deadline, which Alertmanager's metrics count as one notification. No decision depends on episodes.

use std::time::Duration;

use tokio::time::Instant;

use super::attempt::{EpisodeChange, FollowUp, Outcome};
use crate::pipeline::notify::retry::Episode;

#[derive(Default)]
pub(crate) struct Episodes {
    current: Option<Episode>,
}

impl Episodes {
    pub fn begin_request(&mut self, group_interval: Duration, now: Instant) -> EpisodeChange {
        let previous = self.current.take_if(|episode| episode.is_over(now));
        let previous_failed = previous.filter(|episode| !episode.is_counted).map(|episode| episode.failure());

        let begins = self.current.is_none();
        self.current.get_or_insert_with(|| Episode::begin(now, group_interval)).attempts += 1;
        EpisodeChange { begins, previous_failed }
    }

    /// Records the `outcome` of an attempt to send, for the metrics, which count a request and its retries as one
    /// notification. Returns the details with which the attempt is logged and counted. `earlier_failures` is the number
    /// of attempts that failed before it.
    pub fn end_attempt(&mut self, outcome: &Outcome, earlier_failures: u32) -> FollowUp {
        let mut episode_failed = None;
        if let Outcome::Failed(failure) = outcome {
            let error = &failure.error;
            let is_counted = self.current.as_ref().is_some_and(|episode| episode.is_counted);
            let counts_now = !failure.is_retried() || error.counts_at_once;
            if counts_now && !is_counted {
                episode_failed = Some(error.reason);
            }

            if let Some(episode) = &mut self.current {
                episode.is_counted |= error.counts_at_once;
                episode.last_reason = Some(error.reason);
            }
        }

        let requests = self.current.as_ref().map_or(1, |episode| episode.attempts);
        FollowUp { earlier_failures, requests, failing: None, episode_failed }
    }
}
