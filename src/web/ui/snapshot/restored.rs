//! Finds the alerts that wait after a restart: those from disk that a receiver still lacks. They may have resolved
//! meanwhile, so the node waits for them to be posted again. That is no failure.

use std::{
    collections::{BTreeSet, HashSet},
    sync::Arc,
};

use super::shown::{AlertState, Group, ShownAlert};
use crate::{base::clock::Time, pipeline::dispatch::Dispatcher};

/// The alerts that wait after a restart, and the receivers that lack them.
#[derive(Default)]
pub struct Waiting {
    /// Indices of the snapshot's alerts.
    pub alerts: HashSet<usize>,
    pub receivers: BTreeSet<Arc<str>>,
}

pub(super) fn find(dispatcher: &Dispatcher, groups: &[Group], alerts: &[ShownAlert], now: Time) -> Waiting {
    let mut waiting = Waiting::default();
    for group in groups {
        let members = group.members.iter().filter_map(|at| Some((*at, alerts.get(*at)?)));
        let mut restored = members
            .filter(|(_, alert)| alert.unconfirmed_until.is_some() && group.state(alert) == AlertState::Active)
            .peekable();
        if restored.peek().is_none() {
            continue;
        }

        let logs = dispatcher.log_entries(&group.info);
        for (at, alert) in restored {
            if logs.iter().any(|log| alert.notified_at(log.entry.as_deref(), now).is_none()) {
                waiting.alerts.insert(at);
                waiting.receivers.insert(group.info.receiver.name.clone());
            }
        }
    }
    waiting
}
