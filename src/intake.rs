//! The one door for changed alerts. Whatever a post, a peer or the collection does in the store passes here, and reaches the
//! disk, the peers, the inhibition rules, the groups and the silences.

use std::sync::Arc;

use crate::{
    alert::{Change, Entry, Fingerprint},
    alert_store::Alerts,
    clock::Time,
    dispatch::Dispatcher,
    metrics::Metrics,
    replication::AlertKeeper,
    silence::Silences,
};

/// Who has changed alerts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The peers are told.
    Sender,
    /// It tells the other peers itself.
    Peer,
}

#[derive(Clone)]
pub struct Intake {
    pub alerts: Arc<Alerts>,
    pub keeper: AlertKeeper,
    pub silences: Arc<Silences>,
    pub dispatcher: Dispatcher,
    pub metrics: Arc<Metrics>,
}

impl Intake {
    /// The store has taken these changes.
    pub fn changed(&self, changes: &[(Arc<Entry>, Change)], origin: Origin, now: Time) {
        match origin {
            Origin::Sender => self.keeper.persist_changes(changes),
            Origin::Peer => changes.iter().for_each(|(entry, change)| self.keeper.persist_merged(entry, *change)),
        }
        self.dispatcher.observe(changes);
        // An alert may have given way before it got here, and would stay in its groups for ever.
        let is_gone =
            |entry: &&Arc<Entry>| self.alerts.get(entry.fingerprint()).is_none_or(|held| !Arc::ptr_eq(&held, entry));
        if self.alerts.is_crowded(now) {
            let gone: Vec<_> = changes.iter().map(|(entry, _)| entry).filter(is_gone).cloned().collect();
            self.remove_evicted(&gone);
        }
        self.keep_budget(now);
    }

    /// Counts the groups, and removes the alerts that have given way.
    pub fn keep_budget(&self, now: Time) {
        loop {
            let evicted = self.alerts.take_evicted(self.dispatcher.groups_bytes(), now);
            if evicted.is_empty() {
                return;
            }
            self.metrics.alerts_evicted_total.inc_by(evicted.len() as u64);
            self.remove_evicted(&evicted);
        }
    }

    /// The store has dropped these alerts, and no group holds them.
    pub fn removed(&self, gone: &[Fingerprint]) {
        self.keeper.remove(gone);
        self.dispatcher.forget(gone, |fingerprint| self.alerts.get(fingerprint));
        gone.iter().for_each(|fingerprint| self.silences.forget(*fingerprint));
    }

    fn remove_evicted(&self, evicted: &[Arc<Entry>]) {
        if !evicted.is_empty() {
            self.dispatcher.evict(evicted);
            self.removed(&evicted.iter().map(|entry| entry.fingerprint()).collect::<Vec<_>>());
        }
    }
}
