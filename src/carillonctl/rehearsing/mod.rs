//! The commands that try a configuration before it is deployed, on the real pipeline (`app::rehearsal`).

pub(super) mod diff;
pub(super) mod preview;
mod rendered;
pub(super) mod test;

use std::time::Duration;

use crate::{base::clock::Time, config::Route, go::text::format_prometheus_duration, integrations::IntegrationConfig};

/// `slack[0]`.
pub(super) fn name_of(integration: &IntegrationConfig) -> String {
    format!("{}[{}]", integration.kind, integration.index)
}

/// The time from `start` to `at`, in whole seconds.
fn offset(start: Time, at: Time) -> Duration {
    Duration::from_secs((at - start).num_seconds().max(0).cast_unsigned())
}

pub(super) fn length(duration: Duration) -> String {
    format_prometheus_duration(duration)
}

/// The route and all below it, each before its children.
pub(super) fn all_routes(route: &Route) -> Vec<&Route> {
    std::iter::once(route).chain(route.routes.iter().flat_map(|child| all_routes(child))).collect()
}
