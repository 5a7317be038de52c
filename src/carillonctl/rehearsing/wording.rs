//! Formats the names of integrations and durations for the output of `diff`, `preview`, `test` and `replay`.

use std::time::Duration;

use crate::{base::clock::Time, go::text::format_prometheus_duration, integrations::IntegrationConfig};

/// Returns the short name of `integration`, such as `slack[0]`.
pub fn name_of(integration: &IntegrationConfig) -> String {
    format!("{}[{}]", integration.kind, integration.index)
}

/// Returns the time from `start` to `at`, rounded down to whole seconds. It is zero if `at` is earlier.
pub fn offset(start: Time, at: Time) -> Duration {
    Duration::from_secs((at - start).num_seconds().max(0).cast_unsigned())
}

pub fn length(duration: Duration) -> String {
    format_prometheus_duration(duration)
}
