//! The keys and hashes by which the notification log identifies entries, alerts and nodes.

use std::{fmt, sync::Arc};

use xxhash_rust::xxh64::xxh64;

use crate::alert::Labels;

/// The identity of an entry: one integration of one receiver, for one group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogKey {
    pub group_key: Arc<str>,
    pub receiver: Arc<str>,
    /// The kind of integration in lower case, such as `webhook` or `email`.
    pub integration: Arc<str>,
    /// The integration's index among those of the same kind in the receiver, from 0.
    pub index: u32,
}

/// Writes the key as Alertmanager does: `<group key>:<receiver>/<integration>/<index>`.
impl fmt::Display for LogKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}/{}/{}", self.group_key, self.receiver, self.integration, self.index)
    }
}

/// The xxHash64 of an alert's labels, which identifies the alert within a log entry (tests/alertmanager/pipeline.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AlertHash(pub u64);

impl AlertHash {
    #[must_use]
    pub fn of(labels: &Labels) -> Self {
        AlertHash(labels.log_hash())
    }
}

/// The hash of the name of the node that sent a notification. It is 0 for Alertmanager, which does not record the node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeHash(pub u64);

impl NodeHash {
    pub const UNKNOWN: NodeHash = NodeHash(0);

    /// Returns the hash of the name `node`.
    #[must_use]
    pub fn named(node: &str) -> Self {
        // 0 is `UNKNOWN`.
        NodeHash(xxh64(node.as_bytes(), 0).max(1))
    }
}
