//! Finds the keys that block a rollback to Alertmanager, because only Carillon knows them.

use std::collections::BTreeSet;

use super::schema::top::File;
use crate::integrations;

/// Returns a message that names the keys in `file` that Alertmanager would refuse, or `None` if there are none.
#[must_use]
pub fn refused_by_alertmanager(file: &File) -> Option<String> {
    let kinds =
        file.receivers.iter().flat_map(|receiver| receiver.integrations.configs()).map(|integration| integration.kind);
    let unknown: BTreeSet<&str> = kinds.filter(|kind| !integrations::NAMES.contains(kind)).collect();
    if unknown.is_empty() {
        return None;
    }

    let keys: Vec<String> = unknown.iter().map(|kind| format!("{kind}_configs")).collect();
    Some(format!("Alertmanager will not load this file: it does not know {}", keys.join(", ")))
}
