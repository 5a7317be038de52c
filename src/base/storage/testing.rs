//! Helpers for tests of modules that use the store.

use std::sync::Arc;

use crate::base::{
    clock::Clock,
    metrics::{BuildInfo, Metrics, MetricsOptions},
};

/// Returns a new set of metrics with default options.
pub(crate) fn metrics() -> Arc<Metrics> {
    let build = BuildInfo {
        version: "",
        revision: "",
        branch: "",
        build_user: "",
        build_date: "",
        go_version: "",
        goos: "",
        goarch: "",
        tags: "",
    };
    Metrics::new(MetricsOptions::default(), build, &Clock::system())
}
