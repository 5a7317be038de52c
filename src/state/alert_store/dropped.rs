//! Remembers the names of firing alerts that were dropped because of a limit. Their other labels are not kept, since
//! memory may be short.

use std::collections::BTreeMap;

use crate::base::clock::Time;

const NAMES_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropCause {
    NameLimit,
    MemoryLimit,
}

/// For each `alertname`, when and why an alert was last dropped.
#[derive(Clone, Debug, Default)]
pub struct DroppedNames(pub BTreeMap<Box<str>, (Time, DropCause)>);

impl DroppedNames {
    pub(super) fn note(&mut self, name: &str, cause: DropCause, now: Time) {
        if let Some(last) = self.0.get_mut(name) {
            *last = (now, cause);
            return;
        }
        if name.len() > NAME_BYTES_MAX {
            return;
        }

        if self.0.len() == NAMES_MAX
            && let Some(oldest) = self.0.iter().min_by_key(|(_, (at, _))| *at).map(|(name, _)| name.clone())
        {
            self.0.remove(&oldest);
        }
        self.0.insert(name.into(), (now, cause));
    }
}
