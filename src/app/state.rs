//! Opens the state that survives reloads and restarts: alerts, silences and the notification log.

use std::sync::Arc;

use super::{Env, StartError};
use crate::{
    base::storage::Store,
    state::{
        alert_store::{Alerts, AlertsConfig},
        nflog::{Nflog, NflogConfig, NodeHash},
        outbox::Outbox,
        replication::{AlertPersister, ConfigHashes, Replica},
        silence::{Dependencies, Silences, SilencesConfig},
    },
};

pub struct State {
    pub alerts: Arc<Alerts>,
    pub silences: Arc<Silences>,
    pub nflog: Arc<Nflog>,
    pub persister: AlertPersister,
    /// The hashes of the running configuration, by which peers see whether theirs is the same.
    pub config_hash: Arc<ConfigHashes>,
}

impl State {
    /// Loads the silences, the notification log and the alerts from `store`.
    pub(super) fn open(env: &Env, node: &str, outbox: &Outbox, store: &Store) -> Result<Self, StartError> {
        let Env { options, clock, machine, metrics, .. } = env;
        let silences = Silences::open(
            SilencesConfig {
                retention: options.retention,
                count_max: options.max_silences,
                size_bytes_max: options.max_silence_size_bytes,
                acknowledgements: options.acknowledgements,
                send_resolved: options.silences_send_resolved,
                log_changes: options.log_silences,
                mode: options.features.parse_mode(),
            },
            Dependencies {
                store: store.clone(),
                outbox: outbox.clone(),
                clock: clock.clone(),
                random: machine.random.clone(),
                metrics: Arc::clone(metrics),
            },
        )?;

        let nflog = Nflog::open(
            NflogConfig { retention: options.retention, node_hash: NodeHash::named(node) },
            store.clone(),
            outbox.clone(),
            clock.clone(),
            Arc::clone(metrics),
        )?;

        let alerts = Arc::new(Alerts::new(
            AlertsConfig {
                per_alertname_limit: options.per_alertname_limit,
                memory_max: env.memory.plan.alerts,
                retention: options.retention,
            },
            clock,
        ));
        let persister = AlertPersister::open(store.clone(), outbox.clone(), &alerts, &nflog, clock.now())?;

        if let Some(written_at) = nflog.replaced_snapshots() {
            let gone = silences.follow_snapshot(written_at);
            tracing::warn!(
                silences = gone.len(),
                "another program has written the snapshot files since the last run; the stored alerts are dropped, and so \
                 are the silences that it has removed"
            );
            nflog.forget_marker();
        }

        Ok(State { alerts, silences, nflog, persister, config_hash: Arc::default() })
    }

    /// Returns handles to the same state, for replication to and from the peers.
    #[must_use]
    pub fn replica(&self) -> Replica {
        Replica {
            silences: Arc::clone(&self.silences),
            nflog: Arc::clone(&self.nflog),
            alerts: Arc::clone(&self.alerts),
            persister: self.persister.clone(),
            config_hash: Arc::clone(&self.config_hash),
        }
    }
}
