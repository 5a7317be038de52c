//! The values that nodes exchange to agree on which of them sends a notification.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh64::Xxh64;

use crate::state::nflog::LogKey;

/// The name of a node.
pub type Name = Arc<str>;

/// The hash of a notification log key, which identifies one integration of one group.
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

/// What a node is doing about a notification: nothing, asking its peers for permission, sending, or waiting after a
/// failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClaimPhase {
    None,
    Asking,
    Sending,
    Failing,
}

/// A node's announcement of its attempt for one notification log key. Durations are in milliseconds, and relative to
/// the moment at which the claim was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub key: KeyId,
    /// The sequence number. It rises with each claim that the node sends, also across restarts.
    pub seq: u64,
    pub phase: ClaimPhase,
    /// The number of notifications in the log entry when the attempt began. A higher count in the log releases the
    /// claim.
    pub log_count: u64,
    /// The time since the attempt began. It is 0 after a failure, unless the request was cancelled and may still
    /// arrive.
    pub age: u64,
    /// How long the attempt may take. After a failure, 0 means that even nodes that did not get the post may take over.
    pub limit: u64,
    /// After a failure, the time until other nodes may try.
    pub retry_in: u64,
    /// How often the node has failed and left the next attempt to the other nodes.
    pub hand_overs: u32,
    /// Whether the node has failed and keeps the next attempt for itself.
    pub incumbent: bool,
}

/// This node's view of the cluster's members. The lists of names are sorted.
#[derive(Clone, Debug)]
pub struct Roster {
    pub me: Name,
    /// The reachable nodes, this one included.
    pub live: Vec<Name>,
    /// The reachable nodes whose gossip has settled, and this node. A node that is starting has no position, and delays
    /// no other.
    pub ready: Vec<Name>,
    /// The wait for each node that comes before this one.
    pub step: Duration,
    /// `--cluster.peer-timeout`: how long a node retries after error responses before it lets its peers try.
    pub peer_timeout: Duration,
}

/// A claim that is passed on for a third node: the node's name, its claim, and the milliseconds since the claim was
/// received.
pub type RelayedClaim = (String, Claim, u64);

/// The answer to a peer that has asked for permission to send a notification.
#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    pub yes: bool,
    /// The answering node's own claim for the key; `None` if it has none.
    pub own: Option<Claim>,
    pub others: Vec<RelayedClaim>,
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Converts milliseconds from a peer to a duration. It is capped at one day, since no valid duration is longer.
pub(super) fn span(millis: u64) -> Duration {
    Duration::from_millis(millis.min(86_400_000))
}
