//! How the results of a rehearsal name integrations and times.

use std::time::Duration;

use crate::{base::clock::Time, go::text::format_prometheus_duration, integrations::IntegrationConfig};

/// `slack[0]`.
pub fn name_of(integration: &IntegrationConfig) -> String {
    format!("{}[{}]", integration.kind, integration.index)
}

/// The time from `start` to `at`, in whole seconds.
pub fn offset(start: Time, at: Time) -> Duration {
    Duration::from_secs((at - start).num_seconds().max(0).cast_unsigned())
}

pub fn length(duration: Duration) -> String {
    format_prometheus_duration(duration)
}
