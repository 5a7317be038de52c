//! A mock cluster in which this node is the second of two, with the faults that a test chooses.

use std::{sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt as _, pending, ready};
use tokio::time::Instant;

use crate::{
    alert::Answered,
    base::clock::Clock,
    pipeline::notify::{
        Peer,
        peer::{Neighbours, Order, PeerAttempts, PeerNames, PeerWaits, Position, Question, Step},
    },
    state::nflog::LogKey,
};

#[derive(Clone, Copy, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent faults")]
pub struct Scripted {
    pub never_settles: bool,
    pub never_answers: bool,
    pub never_consents: bool,
    pub always_claims: bool,
    /// How long after a flush this node's turn comes.
    pub turn: Duration,
    pub in_flight_until: Option<Instant>,
    /// Until when the receiver may accept the request of a node that has died.
    pub orphan_until: Option<Instant>,
    /// When each of the Alertmanagers that go before this node leaves the cluster. Until then, each adds 5 s to this
    /// node's wait.
    pub alertmanagers_until: [Option<Instant>; 2],
}

pub fn now() -> Instant {
    Clock::system().monotonic()
}

impl Scripted {
    pub fn peer(self) -> Peer {
        Peer::among(Arc::new(self))
    }
}

impl Neighbours for Scripted {
    fn settling(&self) -> Option<BoxFuture<'_, ()>> {
        self.never_settles.then(|| pending().boxed())
    }

    fn peer_waits(&self, _: &LogKey, _: u64, base: Instant, delay: Duration) -> PeerWaits {
        let claim_until = self.always_claims.then(|| now() + Duration::from_secs(3600));
        PeerWaits { claim_until, turn: base + delay + self.turn }
    }

    fn ask(&self, _: Question) -> BoxFuture<'_, Answered> {
        if self.never_answers { pending().boxed() } else { ready(Answered::All).boxed() }
    }

    fn step(&self, _: &LogKey, step: Step) -> bool {
        !(self.never_consents && matches!(step, Step::Begin { .. }))
    }

    fn peer_attempts(&self, _: &LogKey, _: u64) -> PeerAttempts {
        let ahead = |until: Option<Instant>| until.filter(|until| now() < *until);
        PeerAttempts {
            in_flight_until: ahead(self.in_flight_until),
            ends_wait_until: ahead(self.orphan_until),
            delay: self.alertmanagers_until.into_iter().filter_map(ahead).map(|_| Duration::from_secs(5)).sum(),
            ..PeerAttempts::default()
        }
    }

    fn position(&self) -> Position {
        Position {
            wait: Duration::from_secs(15),
            peer_timeout: Duration::from_secs(15),
            others: 1,
            ..Position::default()
        }
    }

    fn order(&self, _: &LogKey, _: u64) -> Order {
        Order::default()
    }

    fn members(&self) -> PeerNames {
        PeerNames::default()
    }
}
