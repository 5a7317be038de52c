//! The commands that try a configuration before it is deployed, on the real pipeline (`app::rehearsal`).

pub(super) mod diff;
pub(super) mod effects;
pub(super) mod preview;
pub(super) mod renames;
mod rendered;
pub(super) mod settings;
pub(super) mod test;
pub(super) mod unsendable;

use std::time::Duration;

use crate::{
    alert::Labels, base::clock::Time, config::Route, go::text::format_prometheus_duration,
    integrations::IntegrationConfig,
};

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

/// The labels with another value for `name`. An empty value removes the label.
fn with_label(labels: &Labels, name: &str, value: &str) -> Labels {
    let others = labels.iter().filter(|(other, _)| *other != name);
    others.chain([(name, value)]).filter(|(_, value)| !value.is_empty()).collect()
}
