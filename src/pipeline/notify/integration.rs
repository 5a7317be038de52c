//! Defines [`Integration`], through which the pipeline sends to one webhook, mailbox or other destination of a
//! receiver, and the counters of its notifications.

use std::{sync::Arc, time::Duration};

use prometheus::{Histogram, IntCounter};

use super::{FailureReason, Notifier};
use crate::{
    base::metrics::Metrics,
    integrations::{Degradation, Degradations},
};

/// One integration of a receiver: its notifier, and the settings that the pipeline needs.
#[derive(Clone)]
pub struct Integration {
    /// The kind of integration as the configuration names it, such as `webhook` or `email`.
    pub kind: &'static str,
    /// The position among the receiver's integrations of this kind, from 0.
    pub index: usize,
    pub send_resolved: bool,
    /// The configured `timeout` of a request; `None` if the integration has none.
    pub timeout: Option<Duration>,
    /// A hash of the integration's settings, which shows whether a reload has changed them.
    pub settings_hash: u64,
    pub notifier: Arc<dyn Notifier>,
}

/// The metric series of one integration, cached to avoid a lookup by labels for each notification.
pub(crate) struct Counters {
    pub notifications: IntCounter,
    pub requests: IntCounter,
    pub requests_failed: IntCounter,
    pub latency: Histogram,
    /// The failed notifications for each reason, in the order of [`FailureReason::ALL`].
    failed: Vec<IntCounter>,
    degraded: [(Degradation, IntCounter); Degradation::ALL.len()],
}

impl Counters {
    pub fn new(metrics: &Metrics, kind: &str, receiver: &str) -> Self {
        let labels = metrics.integration_labels(kind, receiver);
        let failed = |reason: FailureReason| {
            let mut labels = labels.clone();
            labels.push(reason.as_str());
            metrics.notifications_failed_total.with_label_values(&labels)
        };
        let degraded = |kind: Degradation| {
            (kind, metrics.notifications_degraded_total.with_label_values(&[&labels[..], &[kind.as_str()]].concat()))
        };

        Counters {
            degraded: Degradation::ALL.map(degraded),
            notifications: metrics.notifications_total.with_label_values(&labels),
            requests: metrics.notification_requests_total.with_label_values(&labels),
            requests_failed: metrics.notification_requests_failed_total.with_label_values(&labels),
            latency: metrics.notification_latency_seconds.with_label_values(&labels),
            failed: FailureReason::ALL.into_iter().map(failed).collect(),
        }
    }

    /// Counts a notification that the receiver accepted only in a degraded form, and not as configured. Increments one
    /// metric counter for each kind of change in `degradations`.
    pub fn count_degradations(&self, degradations: &Degradations) {
        for (kind, counter) in &self.degraded {
            if degradations.has(*kind) {
                counter.inc();
            }
        }
    }

    /// Counts one notification that failed for `reason`.
    pub fn count_failure(&self, reason: FailureReason) {
        let index = FailureReason::ALL.iter().position(|known| known.as_str() == reason.as_str());
        if let Some(counter) = index.and_then(|index| self.failed.get(index)) {
            counter.inc();
        }
    }
}
