//! The values that nodes exchange to agree on which of them sends a notification.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh64::Xxh64;

use crate::state::nflog::LogKey;

/// The name that identifies a node among the cluster's members.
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

/// A message in which a node tells its peers that it wants to send a notification, is sending it, has failed, or
/// withdraws. It concerns one integration of one group. Durations are in milliseconds, relative to when the message was
/// sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub key: KeyId,
    /// The sequence number, by which peers discard announcements that arrive out of order. It rises with each
    /// announcement that the node sends, also across restarts.
    pub seq: u64,
    pub phase: ClaimPhase,
    /// How many notifications the notification log had recorded for this group and integration when the node's attempt
    /// began. A higher count in the log means that the notification was sent, so other nodes stop waiting for this
    /// attempt.
    pub log_count: u64,
    /// The milliseconds since the node's attempt to send began. It is 0 after a failure, unless the request was
    /// cancelled and may still arrive.
    pub age: u64,
    /// How many milliseconds the node's attempt to send may take. In the report of a failure, 0 means instead that any
    /// peer may take over the notification, even a peer that knows the alerts only from peers.
    pub limit: u64,
    /// The milliseconds until other nodes may try to send the notification, after this node's attempt has failed.
    pub retry_in: u64,
    /// How often the node has failed to send this notification and then let the other nodes try next.
    pub hand_overs: u32,
    /// Whether the node has failed to send the notification and will retry it itself, before any other node may try.
    pub incumbent: bool,
}

/// This node's view of the cluster's members. The lists of names are sorted.
#[derive(Clone, Debug)]
pub struct Roster {
    pub me: Name,
    /// The reachable nodes, this one included.
    pub live: Vec<Name>,
    /// The nodes that have a position in the order of sending: this node, and the reachable peers whose gossip has
    /// settled. A peer that is still starting is left out, so that it delays nobody.
    pub ready: Vec<Name>,
    /// The wait per cluster position. A node with two nodes before it waits twice this long before it sends.
    pub step: Duration,
    /// `--cluster.peer-timeout`: how long a node retries after error responses before it lets its peers try.
    pub peer_timeout: Duration,
}

/// A node's report of its attempt to send a notification, forwarded by another node. The fields are the name of the
/// node that made the attempt, the report, and the milliseconds since the forwarding node received it.
pub type RelayedClaim = (String, Claim, u64);

/// The answer to a peer that has asked for permission to send a notification.
#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    pub yes: bool,
    /// The answering node's announcement of its own attempt to send the same notification; `None` if it has no such
    /// attempt.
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
