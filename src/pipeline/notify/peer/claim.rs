//! The values that nodes exchange about which of them is notifying.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh64::Xxh64;

use crate::state::nflog::LogKey;

/// The name of a node.
pub type Name = Arc<str>;

/// The hash of a log key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeyId(u64);

impl KeyId {
    #[must_use]
    pub fn of(key: &LogKey) -> Self {
        let mut hash = Xxh64::new(0);
        for part in [&key.group_key, &key.receiver, &key.integration] {
            hash.update(part.as_bytes());
            hash.update(&[0xFF]);
        }
        hash.update(&key.index.to_be_bytes());
        KeyId(hash.digest())
    }
}

/// What a node is doing with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClaimPhase {
    None,
    Asking,
    Sending,
    Failing,
}

/// A node's state for one key. Times are in milliseconds, relative to when the claim was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub key: KeyId,
    /// Rises with each claim of the node, over restarts as well.
    pub seq: u64,
    pub phase: ClaimPhase,
    /// The log entry's count of notifications when sending began.
    pub log_count: u64,
    /// Since the attempt began; 0 if it failed.
    pub age: u64,
    /// How long the attempt may take. After a failure, 0 lets nodes take over that did not get the post.
    pub limit: u64,
    /// Until others may try, when failing.
    pub retry_in: u64,
    pub hand_overs: u32,
    pub incumbent: bool,
}

/// This node's view of the cluster. Names are sorted.
#[derive(Clone, Debug)]
pub struct Roster {
    pub me: Name,
    /// The reachable nodes, this one included.
    pub live: Vec<Name>,
    /// Those of them that have settled, and this node. A starting node has no position and delays no other.
    pub ready: Vec<Name>,
    /// The delay for each position.
    pub step: Duration,
    /// How long a refused node retries before it hands over (`--cluster.peer-timeout`).
    pub patience: Duration,
}

/// A third node's name and claim, and the milliseconds since the claim was received.
pub type RelayedClaim = (String, Claim, u64);

/// The answer to a question about one key.
#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    pub yes: bool,
    /// Of the answering node, if it has one.
    pub own: Option<Claim>,
    pub others: Vec<RelayedClaim>,
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// A duration from a peer, capped at one day: no valid one is longer.
pub(super) fn span(millis: u64) -> Duration {
    Duration::from_millis(millis.min(86_400_000))
}
