//! What all parts of the dispatcher are built from.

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
    /// The limit of file descriptors; `None`: there is none.
    pub open_files_max: Option<u64>,
    pub decisions: Decisions,
    pub events: Events,
    pub tracer: Tracer,
    /// `--web.external-url` without a trailing slash.
    pub external_url: Arc<str>,
    /// Process start plus `--dispatch.start-delay`: no group is flushed earlier.
    pub start_at: Instant,
}
