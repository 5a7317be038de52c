//! The cluster around the second of two nodes, with the faults that a test chooses.

use std::{sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt as _, pending, ready};
use tokio::time::Instant;

use crate::{
    clock::Clock,
    nflog::{LogKey, Writer},
    notify::{
        Peer,
        peer::{Answers, End, Neighbours, Others, Position, Question, claims},
    },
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
    fn settle(&self) -> BoxFuture<'_, bool> {
        if self.never_settles { pending().boxed() } else { ready(false).boxed() }
    }

    fn is_settled(&self) -> bool {
        !self.never_settles
    }

    fn others(&self, _: &LogKey, _: u64, base: Instant) -> Others {
        Others { claim_until: self.always_claims.then(|| now() + Duration::from_secs(3600)), turn: base + self.turn }
    }

    fn ask(&self, _: Question) -> BoxFuture<'_, Answers> {
        if self.never_answers { pending().boxed() } else { ready(Answers { hold: Duration::ZERO }).boxed() }
    }

    fn begin(&self, _: &LogKey, _: u64) -> bool {
        !self.never_consents
    }

    fn force(&self, _: &LogKey, _: u64, _: Duration) {}

    fn in_flight_until(&self, _: &LogKey, _: u64) -> Option<Instant> {
        self.in_flight_until.filter(|until| now() < *until)
    }

    fn position(&self) -> Position {
        Position {
            wait: Duration::from_secs(15),
            peer_timeout: Duration::from_secs(15),
            others: 1,
            ..Position::default()
        }
    }

    fn limit(&self, _: &LogKey) -> Option<Duration> {
        None
    }

    fn extend(&self, _: &LogKey, _: Duration) {}

    fn failures(&self, _: &LogKey, _: u64) -> u32 {
        0
    }

    fn unreachable_peers(&self) -> Vec<claims::Name> {
        Vec::new()
    }

    fn delay_to_go_last(&self) -> Duration {
        Duration::ZERO
    }

    fn follows_alertmanagers(&self, _: &LogKey) -> bool {
        false
    }

    fn end(&self, _: &LogKey, _: End) {}

    fn holder(&self, _: &LogKey, _: u64) -> Option<(claims::Name, claims::Phase)> {
        None
    }

    fn order(&self, _: &LogKey, _: u64) -> Vec<claims::Name> {
        Vec::new()
    }

    fn name_of(&self, _: Writer) -> Option<claims::Name> {
        None
    }

    fn ends_wait_until(&self, _: &LogKey) -> Option<Instant> {
        self.orphan_until.filter(|until| now() < *until)
    }
}
