//! How the log names entries, alerts and nodes.

use std::{fmt, sync::Arc};

use xxhash_rust::xxh64::xxh64;

use crate::alert::Labels;

/// The identity of an entry: one integration of one receiver, for one group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogKey {
    pub group_key: Arc<str>,
    pub receiver: Arc<str>,
    /// Lower-case name of the kind: `webhook`, `email` …
    pub integration: Arc<str>,
    /// Among the integrations of this kind in the receiver, from 0.
    pub index: u32,
}

/// `<group key>:<receiver>/<integration>/<index>`, as Alertmanager writes it.
impl fmt::Display for LogKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}/{}/{}", self.group_key, self.receiver, self.integration, self.index)
    }
}

/// xxHash64 of an alert's labels: the name of an alert inside an entry (tests/alertmanager/pipeline.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AlertHash(pub u64);

impl AlertHash {
    #[must_use]
    pub fn of(labels: &Labels) -> Self {
        // One buffer is faster than streaming: xxHash takes 32 bytes at a time, and most texts are shorter.
        let mut text = Vec::with_capacity(256);
        for (name, value) in labels.iter() {
            text.extend_from_slice(name.as_bytes());
            text.push(0xFF);
            text.extend_from_slice(value.as_bytes());
            text.push(0xFF);
        }

        AlertHash(xxh64(&text, 0))
    }
}

/// The node that sent a notification; 0 for Alertmanager, which does not record it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Writer(pub u64);

impl Writer {
    pub const UNKNOWN: Writer = Writer(0);

    /// The id of the node with this name.
    #[must_use]
    pub fn named(node: &str) -> Self {
        // 0 is `UNKNOWN`.
        Writer(xxh64(node.as_bytes(), 0).max(1))
    }
}
