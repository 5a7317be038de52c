//! Nodes with one rule of docs/notifying.md removed, to show that the rule is needed and that the checks notice.

use std::{fmt, sync::Arc, time::Duration};

use carillon::{
    coordination::Coordinator,
    nflog::{LogKey, Writer},
    notify::peer::{
        Answers, End, Neighbours, Others, Position, Question,
        claims::{Name, Phase},
    },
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
    whole: Arc<dyn Neighbours>,
    without: Without,
    peer_timeout: Duration,
}

impl Lacking {
    pub fn new(coordinator: &Coordinator, without: Without, peer_timeout: Duration) -> Self {
        Lacking { coordinator: coordinator.clone(), whole: coordinator.neighbours(), without, peer_timeout }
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
    fn settle(&self) -> BoxFuture<'_, bool> {
        self.whole.settle()
    }

    fn is_settled(&self) -> bool {
        self.whole.is_settled()
    }

    fn others(&self, key: &LogKey, log_count: u64, base: Instant) -> Others {
        let others = self.whole.others(key, log_count, base);
        match self.without {
            Without::Questions => Others { claim_until: None, turn: base + self.peer_timeout * self.place() },
            Without::Claims => Others { claim_until: None, ..others },
            _ => others,
        }
    }

    fn ask(&self, question: Question) -> BoxFuture<'_, Answers> {
        if !self.without.asks() {
            return Box::pin(std::future::ready(Answers { hold: Duration::ZERO }));
        }
        let answers = self.whole.ask(question);
        Box::pin(async move {
            let answers = answers.await;
            if self.without == Without::Doubt { Answers { hold: Duration::ZERO } } else { answers }
        })
    }

    fn begin(&self, key: &LogKey, log_count: u64) -> bool {
        !self.without.asks() || self.whole.begin(key, log_count) || self.without == Without::Claims
    }

    fn limit(&self, key: &LogKey) -> Option<Duration> {
        self.whole.limit(key)
    }

    fn force(&self, key: &LogKey, log_count: u64, limit: Duration) {
        self.whole.force(key, log_count, limit);
    }

    fn in_flight_until(&self, key: &LogKey, log_count: u64) -> Option<Instant> {
        self.whole.in_flight_until(key, log_count)
    }

    fn position(&self) -> Position {
        self.whole.position()
    }

    fn extend(&self, key: &LogKey, limit: Duration) {
        self.whole.extend(key, limit);
    }

    fn delay_to_go_last(&self) -> Duration {
        self.whole.delay_to_go_last()
    }

    fn follows_alertmanagers(&self, key: &LogKey) -> bool {
        self.whole.follows_alertmanagers(key)
    }

    fn ends_wait_until(&self, key: &LogKey) -> Option<Instant> {
        self.whole.ends_wait_until(key).filter(|_| self.without != Without::Questions)
    }

    fn end(&self, key: &LogKey, end: End) {
        let is_silent = matches!(self.without, Without::Questions | Without::Failures);
        match end {
            End::Failed(_) if is_silent => self.whole.end(key, End::SteppedBack),
            end => self.whole.end(key, end),
        }
    }

    fn holder(&self, key: &LogKey, log_count: u64) -> Option<(Name, Phase)> {
        self.whole.holder(key, log_count)
    }

    fn order(&self, key: &LogKey, log_count: u64) -> Vec<Name> {
        self.whole.order(key, log_count)
    }

    fn failures(&self, key: &LogKey, log_count: u64) -> u32 {
        self.whole.failures(key, log_count)
    }

    fn unreachable_peers(&self) -> Vec<Name> {
        if self.without == Without::Doubt { Vec::new() } else { self.whole.unreachable_peers() }
    }

    fn name_of(&self, writer: Writer) -> Option<Name> {
        self.whole.name_of(writer)
    }
}
