//! Resolved alerts that have left their groups. A node that missed the end may still notify one as firing; then it has
//! to rejoin its group, or the receiver's incident stays open.

use std::collections::{HashMap, HashSet};

use parking_lot::Mutex;

use crate::{
    alert::Fingerprint,
    state::nflog::{AlertHash, LastStatus, LogEntry},
};

/// Maps an alert's name in the log to its name in the store, for as long as the store has it.
#[derive(Default)]
pub(crate) struct Finished(Mutex<HashMap<AlertHash, Fingerprint>>);

impl Finished {
    pub fn insert(&self, hash: AlertHash, fingerprint: Fingerprint) {
        self.0.lock().insert(hash, fingerprint);
    }

    /// Those that the receiver of this entry may believe to be firing, each with whether the entry has its end.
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
