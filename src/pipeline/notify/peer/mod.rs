//! The pipeline's interface to the cluster.
//!
//! Before a notification the pipeline waits until this node has settled and its turn has come, asks the peers, and
//! reports each step of its attempt (docs/developing/notifying.md). The protocol behind that is [`claims::Claims`],
//! which does no I/O; `coordination::claims` drives it.

mod claim;
pub mod claims;
mod key_state;
mod orphaned_requests;

#[cfg(test)]
mod tests;

use std::{fmt, sync::Arc, time::Duration};

use chrono::serde::{ts_nanoseconds, ts_nanoseconds_option};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::{
    alert::{self, Alert, Answered, Fingerprint},
    base::clock::Time,
    state::nflog::{LogEntry, LogKey},
};

/// The handle to the other nodes, if there are any.
#[derive(Clone, Debug)]
pub struct Peer(Option<Arc<dyn Neighbours>>);

/// The other nodes, as the pipeline needs them. `log_count` is the log entry's count of notifications.
pub trait Neighbours: fmt::Debug + Send + Sync {
    /// `None` if this node may notify; else a future that is ready when it may.
    fn settling(&self) -> Option<BoxFuture<'_, ()>>;

    /// This node has started without silences and log, and until then DNS may hide the peers that have them.
    fn search_until(&self) -> Option<Instant> {
        None
    }

    fn position(&self) -> Position;

    fn outlook(&self, key: &LogKey, log_count: u64) -> Outlook;

    /// What delays a notification that has been due since `base`, and whose first attempt waits `delay` for
    /// Alertmanagers. If something does, the group is woken when that ends.
    fn others(&self, key: &LogKey, log_count: u64, base: Instant, delay: Duration) -> Others;

    /// Asks all peers before sending. Returns when all have answered or timed out, and what they knew is merged.
    fn ask(&self, question: Question) -> BoxFuture<'_, Answered>;

    /// Returns `false` if the step is [`Step::Begin`] and a peer goes first.
    fn step(&self, key: &LogKey, step: Step) -> bool;

    /// The nodes by position, and the peer with a valid claim.
    fn order(&self, key: &LogKey, log_count: u64) -> Order;

    fn members(&self) -> PeerNames;

    /// Asks for the groups of a peer that has this node's configuration. There are none if no such peer answers.
    fn groups(&self) -> BoxFuture<'_, Vec<PeerGroup>> {
        Box::pin(async { Vec::new() })
    }
}

/// What a peer's flushes have made of a group, as far as the log does not say so.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PeerGroup {
    /// The route's index and the fingerprint of the group's labels.
    pub id: (u32, u64),
    pub times: FlushTimes,
    /// A message of its last flush is still under way.
    pub is_sending: bool,
    /// Its alerts that are over, or that a flush has found so.
    pub ends: Vec<PeerEnd>,
}

/// A group's schedule, as it travels.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct FlushTimes {
    #[serde(with = "ts_nanoseconds")]
    pub next: Time,
    #[serde(with = "ts_nanoseconds")]
    pub anchor: Time,
    #[serde(with = "ts_nanoseconds_option")]
    pub since: Option<Time>,
    #[serde(with = "ts_nanoseconds_option")]
    pub flushed_at: Option<Time>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct PeerEnd {
    pub alert: u64,
    /// It does not keep its group's timer alive.
    pub is_idle: bool,
    /// When a flush last found it over.
    #[serde(with = "ts_nanoseconds_option")]
    pub seen_over: Option<Time>,
}

/// What the peers have said about one key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    /// Until when another process's word holds that its request is in flight.
    pub in_flight_until: Option<Instant>,
    /// Until when resolved alerts are held back because of an orphaned request. If the receiver accepted that request
    /// after them, it would be left with "firing".
    pub ends_wait_until: Option<Instant>,
    /// The time limit of an attempt, if a peer has announced one after a failure.
    pub limit: Option<Duration>,
    /// A lower bound of how often peers have failed to deliver this notification.
    pub failures: u32,
    /// Until when the word of a live peer holds that it got the post and will try again.
    pub retried_until: Option<Instant>,
    /// Live Alertmanagers have been notifying this open group, and so go first (docs/developing/mixed-cluster.md).
    pub follows_alertmanagers: bool,
    /// What the Alertmanagers before this node add to its wait, by the members of this moment.
    pub delay: Duration,
}

/// A step of this node's attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// After the answers: turns the asking claim into a sending one.
    Begin { log_count: u64 },
    /// Claims the key for a request that is sent without the peers' consent.
    Force { log_count: u64, limit: Duration },
    /// Raises the total time limit of the request in flight, so that the peers keep waiting.
    Extend(Duration),
    /// After [`AttemptEnd::Notified`] the log entry, which has to be there already, is what releases the claim.
    End(AttemptEnd),
}

/// Empty without a cluster.
#[derive(Clone, Debug, Default)]
pub struct Order {
    pub nodes: Vec<claims::Name>,
    pub holder: Option<(claims::Name, claims::ClaimPhase)>,
}

#[derive(Clone, Debug, Default)]
pub struct PeerNames {
    pub known: Vec<claims::Name>,
    /// Peers that cannot be asked. They may still receive alerts that have expired here.
    pub unreachable: Vec<claims::Name>,
}

/// What the peers' claims and this node's position allow for one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Others {
    /// A peer is asking or sending. Its claim expires at this instant unless it is renewed.
    pub claim_until: Option<Instant>,
    /// The earliest instant that this node's position allows.
    pub turn: Instant,
}

/// Where an Alertmanager would be in this node's place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// How long it would wait for the members before it.
    pub wait: Duration,
    pub peer_timeout: Duration,
    /// The live members besides this node.
    pub others: u32,
    /// What to add to the wait of a node that did not get the post, so that each node that did has had its turn.
    pub takeover: Duration,
    /// What to take from the wait of a node that got the post of a new firing, so that it closely follows the second
    /// node. Behind a load balancer, no node before it may have got that post.
    pub head_start: Duration,
    /// What to add to this node's wait so that every live Alertmanager goes first.
    pub delay_to_go_last: Duration,
}

/// Asks a peer for permission to notify, and for any state of the group that this node lacks.
#[derive(Clone, Debug)]
pub struct Question {
    pub key: LogKey,
    /// The route's index and the fingerprint of the group's labels, by which peers with the same configuration find the
    /// group.
    pub route: usize,
    pub group: Fingerprint,
    pub seen: Option<Arc<LogEntry>>,
    pub alerts: Vec<Mark>,
    /// How long the peers are to believe that the request is in flight.
    pub limit: Duration,
}

/// A summary of one alert's state on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    pub alert: Fingerprint,
    pub period: u64,
    pub state: Life,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    Firing,
    /// Its `endsAt` passed without a new post.
    Expired,
    /// A sender resolved it.
    Ended,
}

impl Life {
    #[must_use]
    pub fn of(alert: &Alert, now: Time) -> Self {
        match alert.plain_phase(now) {
            alert::Phase::Ended => Life::Ended,
            alert::Phase::Expired => Life::Expired,
            _ => Life::Firing,
        }
    }
}

/// How an attempt ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptEnd {
    /// The notification is in the log.
    Notified,
    /// Nothing is due any more.
    NotDue,
    /// A peer goes first, or it is too early.
    SteppedBack,
    Failed(Failing),
}

/// What the peers need to know of a failed attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Failing {
    pub retry_at: Instant,
    pub hand_over: HandOver,
    /// This node does not try again before the next flush.
    pub permanent: bool,
    /// This node did not get the post.
    pub is_takeover: bool,
    /// The request was cancelled in flight, so the receiver may still accept it.
    pub given_up: bool,
    /// How long the next attempt may take.
    pub limit: Duration,
    pub log_count: u64,
}

/// When the next node may try.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandOver {
    /// This node retries a few times first: the receiver has answered with an error that may pass.
    AfterRetries,
    /// The request was not sent, or was cut off.
    AtOnce,
    /// At [`Failing::retry_at`], as the next Alertmanager would: the request is not retried, or still connects.
    InTurn,
}

impl Peer {
    /// A node without a cluster.
    #[must_use]
    pub fn alone() -> Self {
        Peer(None)
    }

    #[must_use]
    pub fn among(neighbours: Arc<dyn Neighbours>) -> Self {
        Peer(Some(neighbours))
    }

    #[must_use]
    pub fn is_alone(&self) -> bool {
        self.0.is_none()
    }

    /// Short for [`Step::End`].
    pub fn end(&self, key: &LogKey, end: AttemptEnd) {
        self.step(key, Step::End(end));
    }
}

impl std::ops::Deref for Peer {
    type Target = dyn Neighbours;

    fn deref(&self) -> &Self::Target {
        self.0.as_deref().unwrap_or(&Alone)
    }
}

/// Permits everything at once.
#[derive(Debug)]
struct Alone;

impl Neighbours for Alone {
    fn settling(&self) -> Option<BoxFuture<'_, ()>> {
        None
    }

    fn position(&self) -> Position {
        Position::default()
    }

    fn outlook(&self, _: &LogKey, _: u64) -> Outlook {
        Outlook::default()
    }

    fn others(&self, _: &LogKey, _: u64, base: Instant, _: Duration) -> Others {
        Others { claim_until: None, turn: base }
    }

    fn ask(&self, _: Question) -> BoxFuture<'_, Answered> {
        Box::pin(async { Answered::All })
    }

    fn step(&self, _: &LogKey, _: Step) -> bool {
        true
    }

    fn order(&self, _: &LogKey, _: u64) -> Order {
        Order::default()
    }

    fn members(&self) -> PeerNames {
        PeerNames::default()
    }
}
