//! Remembers the resolved alerts that have left their groups. A peer that missed a resolution may still notify the
//! alert as firing. The alert then has to rejoin its group here, or the receiver's incident would stay open.

use std::collections::{HashMap, HashSet};

use parking_lot::Mutex;

use crate::{
    alert::Fingerprint,
    state::nflog::{AlertHash, LastStatus, LogEntry},
};

/// The resolved alerts that have left their groups and are still in the alert store. Maps each alert's hash in the
/// notification log to its fingerprint in the store.
#[derive(Default)]
pub(crate) struct Finished(Mutex<HashMap<AlertHash, Fingerprint>>);

impl Finished {
    pub fn insert(&self, hash: AlertHash, fingerprint: Fingerprint) {
        self.0.lock().insert(hash, fingerprint);
    }

    /// Finds the resolved alerts that have left their groups, although the receiver may still believe that they fire.
    /// The notification log's `entry` shows what the receiver was told. Each fingerprint comes with `true` if `entry`
    /// already records that a sender resolved the alert afterwards.
    pub fn open_in(&self, entry: &LogEntry) -> Vec<(Fingerprint, bool)> {
        let finished = self.0.lock();
        entry
            .histories()
            .filter(|(_, history)| matches!(history.last_status(), LastStatus::Fired(_) | LastStatus::Unsure))
            .filter_map(|(hash, history)| Some((*finished.get(&hash)?, history.has_ended_since())))
            .collect()
    }

    pub fn forget(&self, fingerprints: &[Fingerprint]) {
        let mut finished = self.0.lock();
        if !finished.is_empty() {
            let gone: HashSet<&Fingerprint> = fingerprints.iter().collect();
            finished.retain(|_, fingerprint| !gone.contains(fingerprint));
            finished.shrink_to_fit();
        }
    }
}
