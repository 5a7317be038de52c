//! The pipeline's interface to the cluster.
//!
//! The pipeline asks whether this node has settled, whether a peer has claimed a key, when this node's position allows
//! it to send, and, right before sending, what the peers know (docs/notifying.md). It reports how each attempt ended.
//! Without a cluster every call permits sending at once.
//!
//! The rules are in [`claims`]; the implementation of [`Neighbours`] carries the messages.

mod claim;
pub mod claims;
mod key_state;
mod orphaned_requests;

#[cfg(test)]
mod tests;

use std::{fmt, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use crate::{
    alert::Fingerprint,
    clock::Time,
    nflog::{LogEntry, LogKey, Writer},
};

/// The handle to the other nodes, if there are any.
#[derive(Clone, Debug)]
pub struct Peer(Option<Arc<dyn Neighbours>>);

/// The other nodes, as the pipeline needs them. The methods are documented on [`Peer`].
pub trait Neighbours: fmt::Debug + Send + Sync {
    fn settle(&self) -> BoxFuture<'_, bool>;
    fn is_settled(&self) -> bool;
    fn others(&self, key: &LogKey, log_count: u64, base: Instant) -> Others;
    fn ask(&self, question: Question) -> BoxFuture<'_, Answers>;
    fn begin(&self, key: &LogKey, log_count: u64) -> bool;
    fn force(&self, key: &LogKey, log_count: u64, limit: Duration);
    fn in_flight_until(&self, key: &LogKey, log_count: u64) -> Option<Instant>;
    fn position(&self) -> Position;
    fn limit(&self, key: &LogKey) -> Option<Duration>;
    fn extend(&self, key: &LogKey, limit: Duration);
    fn failures(&self, key: &LogKey, log_count: u64) -> u32;
    fn end(&self, key: &LogKey, end: End);
    fn holder(&self, key: &LogKey, log_count: u64) -> Option<(claims::Name, claims::Phase)>;
    fn order(&self, key: &LogKey, log_count: u64) -> Vec<claims::Name>;
    fn name_of(&self, writer: Writer) -> Option<claims::Name>;
    fn unreachable_peers(&self) -> Vec<claims::Name>;
    fn delay_to_go_last(&self) -> Duration;
    fn follows_alertmanagers(&self, key: &LogKey) -> bool;
    fn ends_wait_until(&self, key: &LogKey) -> Option<Instant>;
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
    /// How far this node's clock is ahead of a live peer's, if one of the two is plainly wrong.
    pub clock_lead: Duration,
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
    pub fn of(explicit: bool, ends_at: Option<Time>, now: Time) -> Self {
        match ends_at {
            Some(end) if end <= now && explicit => Life::Ended,
            Some(end) if end <= now => Life::Expired,
            _ => Life::Firing,
        }
    }
}

/// The result of asking. What the peers knew has been merged into the log, the alerts and the silences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answers {
    /// How long after its end an expired alert is held, because a peer that may have a newer post did not answer.
    pub hold: Duration,
}

/// How an attempt ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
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
    /// The next node may try at once: the request was not sent, was cut off, or was refused permanently.
    pub hand_over: bool,
    /// This node does not try again before the next flush.
    pub permanent: bool,
    /// The request was cancelled in flight, so the receiver may still accept it.
    pub given_up: bool,
    /// How long the next attempt may take.
    pub limit: Duration,
    pub log_count: u64,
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

    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.0.as_ref().is_none_or(|neighbours| neighbours.is_settled())
    }

    /// Returns when this node has settled, and whether it had to wait for that.
    pub async fn settle(&self) -> bool {
        match &self.0 {
            Some(neighbours) if !neighbours.is_settled() => neighbours.settle().await,
            Some(_) | None => false,
        }
    }

    /// What delays a notification that has been due since `base`, given the log entry's count of notifications.
    #[must_use]
    pub fn others(&self, key: &LogKey, log_count: u64, base: Instant) -> Others {
        match &self.0 {
            Some(neighbours) => neighbours.others(key, log_count, base),
            None => Others { claim_until: None, turn: base },
        }
    }

    /// Whether live Alertmanagers have been notifying this open group, and so go first (docs/mixed-cluster.md).
    #[must_use]
    pub fn follows_alertmanagers(&self, key: &LogKey) -> bool {
        self.0.as_ref().is_some_and(|neighbours| neighbours.follows_alertmanagers(key))
    }

    /// What to add to this node's wait so that every live Alertmanager goes first.
    #[must_use]
    pub fn delay_to_go_last(&self) -> Duration {
        self.0.as_ref().map_or(Duration::ZERO, |neighbours| neighbours.delay_to_go_last())
    }

    /// Asks all peers before sending. Returns when all have answered or timed out.
    pub async fn ask(&self, question: impl FnOnce() -> Question) -> Answers {
        match &self.0 {
            Some(neighbours) => neighbours.ask(question()).await,
            None => Answers { hold: Duration::ZERO },
        }
    }

    /// Turns the asking claim into a sending one. Returns `false` if a peer goes first.
    #[must_use]
    pub fn begin(&self, key: &LogKey, log_count: u64) -> bool {
        self.0.as_ref().is_none_or(|neighbours| neighbours.begin(key, log_count))
    }

    /// Claims the key for a request that is sent without the peers' consent.
    pub fn force(&self, key: &LogKey, log_count: u64, limit: Duration) {
        if let Some(neighbours) = &self.0 {
            neighbours.force(key, log_count, limit);
        }
    }

    /// Until when another process's word holds that its request is in flight.
    #[must_use]
    pub fn in_flight_until(&self, key: &LogKey, log_count: u64) -> Option<Instant> {
        self.0.as_ref().and_then(|neighbours| neighbours.in_flight_until(key, log_count))
    }

    #[must_use]
    pub fn position(&self) -> Position {
        self.0.as_ref().map(|neighbours| neighbours.position()).unwrap_or_default()
    }

    /// Until when resolved alerts are held back because of an orphaned request. If the receiver accepted that request
    /// after them, it would be left with "firing".
    #[must_use]
    pub fn ends_wait_until(&self, key: &LogKey) -> Option<Instant> {
        self.0.as_ref().and_then(|neighbours| neighbours.ends_wait_until(key))
    }

    /// The time limit of an attempt, if a peer has announced one after a failure.
    #[must_use]
    pub fn limit(&self, key: &LogKey) -> Option<Duration> {
        self.0.as_ref().and_then(|neighbours| neighbours.limit(key))
    }

    /// Raises the total time limit of the request in flight, so that the peers keep waiting.
    pub fn extend(&self, key: &LogKey, limit: Duration) {
        if let Some(neighbours) = &self.0 {
            neighbours.extend(key, limit);
        }
    }

    /// A lower bound of how often peers have failed to deliver this notification.
    #[must_use]
    pub fn failures(&self, key: &LogKey, log_count: u64) -> u32 {
        self.0.as_ref().map_or(0, |neighbours| neighbours.failures(key, log_count))
    }

    /// For display: the peer with a valid claim, and its phase.
    #[must_use]
    pub fn holder(&self, key: &LogKey, log_count: u64) -> Option<(claims::Name, claims::Phase)> {
        self.0.as_ref().and_then(|neighbours| neighbours.holder(key, log_count))
    }

    /// For display: the nodes by position; empty without a cluster.
    #[must_use]
    pub fn order(&self, key: &LogKey, log_count: u64) -> Vec<claims::Name> {
        self.0.as_ref().map_or_else(Vec::new, |neighbours| neighbours.order(key, log_count))
    }

    /// Known peers that cannot be asked. They may still receive alerts that have expired here.
    #[must_use]
    pub fn unreachable_peers(&self) -> Vec<claims::Name> {
        self.0.as_ref().map_or_else(Vec::new, |neighbours| neighbours.unreachable_peers())
    }

    /// For display: the name of the node that wrote to the log.
    #[must_use]
    pub fn name_of(&self, writer: Writer) -> Option<claims::Name> {
        self.0.as_ref().and_then(|neighbours| neighbours.name_of(writer))
    }

    /// The attempt is over. After [`End::Notified`] the log entry, which has to be there already, is what releases
    /// the claim.
    pub fn end(&self, key: &LogKey, end: End) {
        if let Some(neighbours) = &self.0 {
            neighbours.end(key, end);
        }
    }
}
