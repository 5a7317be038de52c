//! The values that every step of a node's start needs: the flags, the injected dependencies such as disk and network
//! ([`Machine`]), the clock and the metrics.

use std::sync::Arc;

use tokio::time::Instant;

use super::{BUILD, Machine, memory::Memory};
use crate::{
    base::{
        clock::{Clock, Correction, Time},
        metrics::{Metrics, MetricsOptions},
    },
    config::server_flags::Options,
    integrations::{self, KeptMails, Pacers},
};

pub(super) struct Env {
    pub options: Options,
    pub machine: Machine,
    /// The node's clock. In a cluster, it is corrected to the time that most nodes' clocks show.
    pub clock: Clock,
    pub correction: Correction,
    pub memory: Memory,
    pub pacers: Pacers,
    pub kept_mails: KeptMails,
    pub metrics: Arc<Metrics>,
    pub started: Instant,
    pub started_at: Time,
}

impl Env {
    pub fn new(options: Options, machine: Machine) -> Self {
        let correction = Correction::default();
        let clock = match options.cluster {
            Some(_) if machine.corrects_clock => machine.clock.clone().corrected(correction.clone()),
            _ => machine.clock.clone(),
        };
        let started = clock.monotonic();
        let started_at = clock.now();

        let metrics = Metrics::new(metrics_options(&options), BUILD, &clock);
        metrics.start_integrations(integrations::NAMES);
        metrics.alerts_per_alert_limit.set(i64::try_from(options.per_alertname_limit).unwrap_or(i64::MAX));

        let memory = Memory::of(&options, machine.memory);
        metrics.alerts_memory_limit_bytes.set(i64::try_from(memory.plan.alerts).unwrap_or(0));

        let pacers = Pacers::default();
        let kept_mails = KeptMails::new(Arc::clone(&metrics));
        Env { options, machine, clock, correction, memory, pacers, kept_mails, metrics, started, started_at }
    }
}

fn metrics_options(options: &Options) -> MetricsOptions {
    MetricsOptions {
        receiver_name: options.features.receiver_name_in_metrics,
        group_key: options.features.group_key_in_metrics,
        alert_name: options.features.alert_names_in_metrics,
        cluster: options.cluster.is_some(),
    }
}
