//! The pipeline's interface to the cluster.
//!
//! Before it sends a notification, the pipeline waits until gossip has settled and this node's *turn* has come, which
//! follows from its position. It then asks the peers for permission (a *question*), and reports each step of its
//! attempt (docs/developing/notifying.md). A *claim* is a node's announcement that it is asking or sending for a *key*,
//! which is one integration of one group. [`claims::Claims`] implements the protocol without I/O, and
//! `coordination::claims` drives it.

mod claim;
pub mod claims;
mod key_state;
mod orphaned_requests;

#[cfg(test)]
mod tests;

use std::{collections::HashMap, fmt, sync::Arc, time::Duration};

use chrono::serde::{ts_nanoseconds, ts_nanoseconds_option};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::{
    alert::{self, Alert, Answered, Fingerprint},
    base::clock::Time,
    state::nflog::{LogEntry, LogKey},
};

/// The pipeline's handle to the other nodes. Without a cluster, it permits every notification at once.
#[derive(Clone, Debug)]
pub struct Peer(Option<Arc<dyn Neighbours>>);

/// The operations that the pipeline needs from the cluster. In all methods, `log_count` is the number of notifications
/// that the local log entry for `key` has counted.
pub trait Neighbours: fmt::Debug + Send + Sync {
    /// Returns a future that is ready when gossip has settled, so that this node may notify. `None` if it may already.
    fn settling(&self) -> Option<BoxFuture<'_, ()>>;

    /// Returns until when this node keeps looking for peers; `None` if it is not looking. A node looks if it started
    /// with no silences and no notification log, because stale DNS answers may hide the peers that have them.
    fn search_until(&self) -> Option<Instant> {
        None
    }

    fn position(&self) -> Position;

    /// Returns what the peers have reported about their attempts to send the notification for `key`, such as requests
    /// in flight and failures.
    fn peer_attempts(&self, key: &LogKey, log_count: u64) -> PeerAttempts;

    /// Returns how long the notification for `key` has to wait for peers that are sending it or about to, and for this
    /// node's cluster position. The notification is woken early if a peer withdraws.
    ///
    /// The wait for the position starts at `base`. `delay` is an extra wait that lets Alertmanagers in the cluster send
    /// first, and applies only to the first attempt.
    fn peer_waits(&self, key: &LogKey, log_count: u64, base: Instant, delay: Duration) -> PeerWaits;

    /// Asks all peers for permission to send a notification. Completes when all have answered or timed out, and the
    /// newer state that came with their answers has been merged into this node's.
    fn ask(&self, question: Question) -> BoxFuture<'_, Answered>;

    /// Reports a step of this node's attempt to send the notification for `key`. Returns `false` only if the step is
    /// [`Step::Begin`] and this node did not get permission to send.
    fn step(&self, key: &LogKey, step: Step) -> bool;

    /// Returns the order in which the nodes may send the notification for `key`, and the peer, if any, that has
    /// announced that it is about to send or is sending.
    fn order(&self, key: &LogKey, log_count: u64) -> Order;

    /// Returns the notifications that reachable peers have failed to send. Each comes with the highest `log_count` at
    /// which that failure still holds.
    fn failed_on_peers(&self) -> HashMap<claims::KeyId, u64> {
        HashMap::new()
    }

    fn members(&self) -> PeerNames;

    /// Fetches the groups' flush schedules from a peer that has the same configuration as this node. Empty if no such
    /// peer answers.
    fn groups(&self) -> BoxFuture<'_, Vec<PeerGroup>> {
        Box::pin(async { Vec::new() })
    }
}

/// The state of one aggregation group on a peer, as far as the notification log does not show it: for example, its
/// flush schedule. A node that was down or paused copies this state to catch up.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PeerGroup {
    /// Identifies the group by its route's index in the routing tree and the fingerprint of its group labels.
    pub id: (u32, u64),
    pub times: FlushTimes,
    /// Whether the peer is still delivering a notification of the group.
    pub is_sending: bool,
    /// What the peer remembers about the group's resolved alerts. It has one item for each alert that is resolved now,
    /// or that an earlier flush found resolved.
    pub ends: Vec<PeerEnd>,
}

/// A group's flush schedule, in the form in which it is sent to peers.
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

/// What a peer's aggregation group remembers about one alert that is resolved, or was resolved earlier. It is sent to a
/// node that catches up after it was down or paused.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct PeerEnd {
    pub alert: u64,
    /// Whether Alertmanager would have dropped this resolved alert from the group by now. It stays only because the
    /// notification of its resolution is muted or delayed, for example.
    pub is_idle: bool,
    /// When a flush last found that the alert had ended; `None` if none has.
    #[serde(with = "ts_nanoseconds_option")]
    pub seen_over: Option<Time>,
}

/// What the peers have announced about their attempts to send one notification.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerAttempts {
    /// Until when this node assumes that another process is sending this notification, based on that process's last
    /// report. `None` if no other process is sending it.
    pub in_flight_until: Option<Instant>,
    /// Until when resolved alerts must not be sent, because a request that some node abandoned may still reach the
    /// receiver. If it arrived after the resolution, the receiver would be left with "firing". `None` if there is no
    /// such request.
    pub ends_wait_until: Option<Instant>,
    /// The longest request timeout that a failed peer has announced for its retry; `None` if no peer has failed.
    pub limit: Option<Duration>,
    /// A lower bound of how often peers have failed to deliver this notification.
    pub failures: u32,
    /// Whether an attempt of any peer has failed since the last notification, even if that peer is gone.
    pub has_failed: bool,
    /// Until when a reachable peer can be expected to retry the notification; `None` if none is retrying. Only peers to
    /// which Prometheus posted the alerts count.
    pub retried_until: Option<Instant>,
    /// Whether live Alertmanagers have been notifying this group, and so send first (docs/developing/mixed-cluster.md).
    pub follows_alertmanagers: bool,
    /// How much longer this node waits before it sends, because Alertmanagers currently come before it in the order of
    /// sending.
    pub delay: Duration,
}

/// A step of this node's attempt to send a notification. Each step changes what this node announces to its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// The peers have answered this node's request for permission, and it now wants to start sending. This step can be
    /// denied.
    Begin { log_count: u64 },
    /// This node sends without the peers' permission. The peers should not send the same notification while its request
    /// runs. `limit` is how long they are asked to wait for it.
    Force { log_count: u64, limit: Duration },
    /// The request in flight may take this long in total, so the peers have to keep waiting.
    Extend(Duration),
    /// The attempt has ended. For [`AttemptEnd::Notified`] the notification log must have been written already, because
    /// the peers learn of the success only from the log entry.
    End(AttemptEnd),
}

/// The order in which the nodes may send one notification, and the peer, if any, that has announced that it is about to
/// send or is sending. Empty without a cluster.
#[derive(Clone, Debug, Default)]
pub struct Order {
    pub nodes: Vec<claims::Name>,
    pub holder: Option<(claims::Name, claims::ClaimPhase)>,
}

#[derive(Clone, Debug, Default)]
pub struct PeerNames {
    pub known: Vec<claims::Name>,
    /// The peers that are down or missing. Prometheus may still be posting alerts to them that have expired on this
    /// node.
    pub unreachable: Vec<claims::Name>,
}

/// How long this node has to wait for its peers before it may ask to send a notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerWaits {
    /// Until when this node has to wait for a peer that has announced that it wants to send or is sending. The peer may
    /// renew its announcement. `None` if no peer is in the way.
    pub claim_until: Option<Instant>,
    /// The earliest instant at which this node's position in the cluster allows it to ask the peers for permission to
    /// send.
    pub turn: Instant,
}

/// This node's position in the cluster, and the waits that follow from it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// How long an Alertmanager in this position would wait: one `peer_timeout` for each member before it.
    pub wait: Duration,
    pub peer_timeout: Duration,
    /// The number of live members besides this node.
    pub others: u32,
    /// The extra wait before sending if this node knows the alerts only from peers. It lets the nodes to which
    /// Prometheus posted the alerts try first.
    pub takeover: Duration,
    /// How much earlier than its cluster position allows this node may send, if Prometheus posted a new firing alert
    /// directly to it. It then sends shortly after the second node would. The reason is that behind a load balancer,
    /// the nodes before it may not have received the alert.
    pub head_start: Duration,
    /// The extra wait that lets every live Alertmanager send before this node.
    pub delay_to_go_last: Duration,
}

/// A request to the peers for permission to notify, and for any state of the group that this node lacks.
#[derive(Clone, Debug)]
pub struct Question {
    pub key: LogKey,
    /// The index of the group's route in the routing tree. Together with `group`, the fingerprint of the group's
    /// labels, it lets a peer with the same configuration find the group.
    pub route: usize,
    pub group: Fingerprint,
    pub prior_entry: Option<Arc<LogEntry>>,
    pub alerts: Vec<AlertSummary>,
    /// How long the peers should assume that this node's request to the receiver is in flight, once it has permission
    /// to send.
    pub limit: Duration,
}

/// A summary of one alert's state on this node, by which a peer finds out whether it has a newer state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AlertSummary {
    pub alert: Fingerprint,
    pub firing_number: u64,
    pub state: SummaryStatus,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SummaryStatus {
    Firing,
    /// The alert's `endsAt` passed without a new post.
    Expired,
    /// A sender, such as Prometheus, resolved the alert.
    Ended,
}

impl SummaryStatus {
    #[must_use]
    pub fn of(alert: &Alert, now: Time) -> Self {
        match alert.plain_phase(now) {
            alert::Phase::Ended => SummaryStatus::Ended,
            alert::Phase::Expired => SummaryStatus::Expired,
            _ => SummaryStatus::Firing,
        }
    }
}

/// How this node's attempt to send a notification ended, as it is reported to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptEnd {
    /// The notification was sent, and is in the log.
    Notified,
    /// Nothing has to be sent any more.
    NotDue,
    /// This node withdraws for now, because a peer goes first or it is too early to send.
    SteppedBack,
    Failed(Failing),
}

/// What the peers need to know of a failed attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Failing {
    pub retry_at: Instant,
    pub hand_over: HandOver,
    /// Whether the failure is permanent, so that this node does not try again before the next flush.
    pub permanent: bool,
    /// Whether this node knows the alerts only from peers, because Prometheus posted them to other nodes.
    pub posted_elsewhere: bool,
    /// Whether the request was cancelled in flight, so that the receiver may still accept it.
    pub given_up: bool,
    /// The timeout of the next attempt.
    pub limit: Duration,
    pub log_count: u64,
}

/// When another node may try, after this node's attempt has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandOver {
    /// Peers may try only after this node has retried a few times. This is for a receiver that answered with a
    /// temporary error.
    AfterRetries,
    /// A peer may try at once. This is for a request that was not sent or got no answer.
    AtOnce,
    /// A peer may try at the time in [`Failing::retry_at`], much as the next Alertmanager in a cluster would. This is
    /// for a permanent failure, a refused mail login, and a request that is still connecting.
    InTurn,
}

impl Peer {
    /// Returns the handle for a node without a cluster.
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

    /// Reports that this node's attempt for `key` has ended. Short for [`Step::End`].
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

/// The stand-in for the cluster on a node that runs alone. It permits every notification at once.
#[derive(Debug)]
struct Alone;

impl Neighbours for Alone {
    fn settling(&self) -> Option<BoxFuture<'_, ()>> {
        None
    }

    fn position(&self) -> Position {
        Position::default()
    }

    fn peer_attempts(&self, _: &LogKey, _: u64) -> PeerAttempts {
        PeerAttempts::default()
    }

    fn peer_waits(&self, _: &LogKey, _: u64, base: Instant, _: Duration) -> PeerWaits {
        PeerWaits { claim_until: None, turn: base }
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
