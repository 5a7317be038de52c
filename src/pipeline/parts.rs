//! Defines [`DispatcherParts`], the bundle of stores, clock and settings from which each component of the dispatcher is
//! constructed.

use std::sync::Arc;

use tokio::time::Instant;

use crate::{
    base::{clock::Clock, metrics::Metrics, random::Random},
    history::{decision_log::Decisions, event_recorder::Events},
    net::trace::Tracer,
    pipeline::notify::Peer,
    state::{alert_store::Alerts, nflog::Nflog, silence::Silences},
};

/// The dispatcher's dependencies that a reload does not change.
pub struct DispatcherParts {
    pub clock: Clock,
    pub random: Random,
    pub metrics: Arc<Metrics>,
    pub nflog: Arc<Nflog>,
    pub silences: Arc<Silences>,
    pub peer: Peer,
    pub alerts: Arc<Alerts>,
    /// The process's limit on open file descriptors; `None` if there is no limit.
    pub open_files_max: Option<u64>,
    pub decisions: Decisions,
    pub events: Events,
    pub tracer: Tracer,
    /// `--web.external-url` without a trailing slash.
    pub external_url: Arc<str>,
    /// The earliest time of any flush: the start of the process plus `--dispatch.start-delay`.
    pub start_at: Instant,
}
