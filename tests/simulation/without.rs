//! Nodes with one rule of docs/developing/notifying.md removed, to show that the rule is needed and that the checks notice.

use std::{fmt, time::Duration};

use carillon::{
    alert::Answered,
    pipeline::{
        coordination::Coordinator,
        notify::{
            Peer,
            peer::{AttemptEnd, Neighbours, Order, PeerAttempts, PeerNames, PeerWaits, Position, Question, Step},
        },
    },
    state::nflog::LogKey,
};
use futures_util::future::BoxFuture;
use tokio::time::Instant;

/// What is taken away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Without {
    /// Everything that Alertmanager has not: no question, no claim. A node waits `--cluster.peer-timeout` for each
    /// one that comes before it, looks into the log, and sends.
    Questions,
    /// Nobody asks and nobody claims; turns are two seconds apart.
    Asking,
    /// What others are sending does not stand in the way.
    Claims,
    /// Nobody stands back while another node retries.
    Failures,
    /// Expired alerts are resolved even if peers have not answered.
    Doubt,
    /// Deadlines are judged by the own clock.
    Correction,
}

impl Without {
    pub const ALL: [Without; 6] =
        [Without::Questions, Without::Asking, Without::Claims, Without::Failures, Without::Doubt, Without::Correction];

    pub fn name(self) -> String {
        format!("{self:?}")
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|without| without.name() == name)
    }

    fn asks(self) -> bool {
        !matches!(self, Without::Questions | Without::Asking)
    }
}

/// A `Peer` that lacks one rule.
pub struct Lacking {
    coordinator: Coordinator,
    whole: Peer,
    without: Without,
    peer_timeout: Duration,
}

impl Lacking {
    pub fn new(coordinator: &Coordinator, without: Without, peer_timeout: Duration) -> Self {
        Lacking { coordinator: coordinator.clone(), whole: coordinator.peer(), without, peer_timeout }
    }

    /// Place in the order of names.
    fn place(&self) -> u32 {
        self.coordinator.view().map_or(0, |view| u32::try_from(view.position()).unwrap_or(u32::MAX))
    }
}

impl fmt::Debug for Lacking {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "without {:?}", self.without)
    }
}

impl Neighbours for Lacking {
    fn settling(&self) -> Option<BoxFuture<'_, ()>> {
        self.whole.settling()
    }

    fn peer_waits(&self, key: &LogKey, log_count: u64, base: Instant, delay: Duration) -> PeerWaits {
        let others = self.whole.peer_waits(key, log_count, base, delay);
        match self.without {
            Without::Questions => PeerWaits { claim_until: None, turn: base + self.peer_timeout * self.place() },
            Without::Claims => PeerWaits { claim_until: None, ..others },
            _ => others,
        }
    }

    fn ask(&self, question: Question) -> BoxFuture<'_, Answered> {
        if !self.without.asks() {
            return Box::pin(std::future::ready(Answered::All));
        }
        let answers = self.whole.ask(question);
        Box::pin(async move {
            let answers = answers.await;
            if self.without == Without::Doubt { Answered::All } else { answers }
        })
    }

    fn step(&self, key: &LogKey, step: Step) -> bool {
        let is_silent = matches!(self.without, Without::Questions | Without::Failures);
        match step {
            Step::Begin { .. } => !self.without.asks() || self.whole.step(key, step) || self.without == Without::Claims,
            Step::End(AttemptEnd::Failed(_)) if is_silent => self.whole.step(key, Step::End(AttemptEnd::SteppedBack)),
            step => self.whole.step(key, step),
        }
    }

    fn peer_attempts(&self, key: &LogKey, log_count: u64) -> PeerAttempts {
        let peer_attempts = self.whole.peer_attempts(key, log_count);
        PeerAttempts {
            ends_wait_until: peer_attempts.ends_wait_until.filter(|_| self.without != Without::Questions),
            ..peer_attempts
        }
    }

    fn position(&self) -> Position {
        self.whole.position()
    }

    fn order(&self, key: &LogKey, log_count: u64) -> Order {
        self.whole.order(key, log_count)
    }

    fn members(&self) -> PeerNames {
        let members = self.whole.members();
        if self.without == Without::Doubt { PeerNames { unreachable: Vec::new(), ..members } } else { members }
    }
}
