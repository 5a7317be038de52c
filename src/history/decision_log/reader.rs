//! Reads the decision log: pages of decisions from this node, or from all nodes that answer in time.
//!
//! This module does not know how requests reach other nodes. The callback [`AskPeers`] sends them.

use std::{collections::BTreeMap, fmt, net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use super::{
    ANSWER_BYTES_MAX, Decisions, Findings,
    merge::{self, Cursor, Stream},
    model::{Decision, Outcome},
    peer_query,
    query::{LIMIT_BULK, Query},
    read_limiter::ReadLimiter,
    record::Record,
    scan::Scan,
    silence_activity::{self, SilenceActivity},
};
use crate::{
    alert::Fingerprint,
    base::{allocator, clock::Time},
};

/// How long to wait for the peers' decisions. Later answers are ignored.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for the peers to say when silences last muted alerts. It is short, because the web UI shows this
/// only as additional information.
const ACTIVITY_TIMEOUT: Duration = Duration::from_millis(500);

/// The maximum size in bytes of the decisions that [`Reader::all`] reads from this node's own log in one step.
const OWN_PAGE_BYTES: usize = 512 << 10;

/// A callback that sends each known peer its request, and returns the answers that arrive within the given time.
///
/// A peer that cannot be reached, does not understand the request or is too late is returned without an answer.
pub type AskPeers = Arc<dyn Fn(Subject, Questions, Duration) -> BoxFuture<'static, Vec<PeerAnswer>> + Send + Sync>;

/// A callback that returns the encoded request for the peer with the given name.
pub type Questions = Arc<dyn Fn(&str) -> Bytes + Send + Sync>;

/// What a request to a peer asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The request asks for a page of the peer's logged decisions.
    Decisions,
    /// The request asks when certain silences last muted alerts on the peer.
    SilenceActivity,
}

/// A peer's name and its encoded answer, which is `None` if the peer did not answer.
pub type PeerAnswer = (Arc<str>, Option<Bytes>);

/// A handle for reading the decision logs of this node and its peers.
#[derive(Clone)]
pub struct Reader {
    local: Decisions,
    /// This node's name. Unlike [`Decisions::node`], it is known even if the log is off.
    node: Arc<str>,
    peers: Option<AskPeers>,
    limiter: ReadLimiter,
}

/// A page of decisions, newest first.
#[derive(Clone, Debug, Default)]
pub struct Page {
    pub decisions: Vec<Decision>,
    /// The cursor for the next page, or `None` if this is the last page.
    pub next: Option<Cursor>,
    /// How each node answered, beginning with this node.
    pub nodes: Vec<NodeAnswer>,
}

/// Whether a node answered a query, and which period its decision log covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeAnswer {
    pub node: Arc<str>,
    pub state: Answered,
    /// The start of the period that the node's decision log covers, or `None` if that is not known.
    pub oldest: Option<Time>,
    pub newest: Option<Time>,
    pub reach: Reach,
}

/// How far back a node's records of firings, outcomes and silences reach, and what damage has taken from them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reach {
    /// `None` if the node records no firings.
    pub firings: Option<Time>,
    /// `None` if no change of a silence was dropped.
    pub silences: Option<Time>,
    /// `None` if the node records no outcomes.
    pub outcomes: Option<Time>,
    /// From when to when the files that the query has read may lack records, because they are damaged.
    pub damaged: Option<(Time, Time)>,
}

impl NodeAnswer {
    fn of(node: Arc<str>, state: Answered, found: &Findings) -> Self {
        NodeAnswer { node, state, oldest: found.oldest, newest: found.newest, reach: found.reach }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answered {
    Yes,
    /// The node was not reached, or answered too late.
    No,
    /// The node's decision log is switched off.
    Off,
}

impl Answered {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Answered::Yes => "answered",
            Answered::No => "no answer",
            Answered::Off => "off",
        }
    }
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").field("local", &self.local).finish_non_exhaustive()
    }
}

impl Reader {
    /// Returns a reader for the log `local` of the node named `node`. `peers` is `None` if there is no cluster.
    #[must_use]
    pub fn new(local: Decisions, node: &str, peers: Option<AskPeers>) -> Self {
        Reader { local, node: node.into(), peers, limiter: ReadLimiter::within(|| usize::MAX) }
    }

    #[must_use]
    pub fn with_limiter(self, limiter: ReadLimiter) -> Self {
        Reader { limiter, ..self }
    }

    #[must_use]
    pub fn limiter(&self) -> &ReadLimiter {
        &self.limiter
    }

    /// Whether this node keeps a decision log.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.local.is_on()
    }

    /// Notes that `peer` has gone down or left, so that later answers can say that they lack its log.
    pub fn note_departure(&self, peer: &Arc<str>, address: Option<SocketAddr>) {
        self.local.record_departure(peer, address);
    }

    /// Returns a page of this node's decisions that match `query`.
    pub async fn local(&self, query: &Query) -> Page {
        page(query, vec![self.own(query).await])
    }

    /// Returns a page of the decisions that match `query`, from all nodes that answer in time.
    pub async fn everywhere(&self, query: &Query) -> Page {
        let Some(peers) = &self.peers else { return self.local(query).await };

        let asked = query.clone();
        let question = Arc::new(move |name: &str| Bytes::from(peer_query::write_query(&asked, name)));
        let (own, others) = tokio::join!(self.own(query), peers(Subject::Decisions, question, ANSWER_TIMEOUT));

        let share = 2 * ANSWER_BYTES_MAX / others.len().max(1);
        let mut answers = vec![own];
        for (node, bytes) in others {
            let (state, mut found) = read(bytes);
            found.shorten(share);
            answers.push((node, state, found));
        }
        page(query, answers)
    }

    /// Reads the records that match `query` from all nodes, and passes each to the callback `each`, in no particular
    /// order. The callback returns the oldest time that it still wants, so that older decisions can be skipped. Returns
    /// whether each node answered. `query` must not filter by outcome.
    ///
    /// Peers are normally asked only for their attempts to send. They are also asked for all other decisions if one of
    /// them did not answer, or if the nodes' logs cover different periods.
    pub async fn all(&self, query: &Query, each: impl FnMut(Record) -> Time) -> Vec<NodeAnswer> {
        const ATTEMPTS: [Outcome; 2] = [Outcome::Notified, Outcome::Failed];

        let query = Query { limit: LIMIT_BULK, ..query.clone() };
        let each = Mutex::new(each);
        let each = |record| each.lock()(record);

        let outcomes = if query.is_exhaustive { Vec::new() } else { ATTEMPTS.into() };
        let first = Query { outcomes, ..query.clone() };
        let (own, mut others) = tokio::join!(self.all_own(&query, &each), self.all_of_peers(first, &each));

        let begins = |node: &NodeAnswer| node.oldest.map_or(Time::MAX_UTC, |at| at.max(query.since.unwrap_or(at)));
        // With the peers' other decisions, every node reads the same input, and so reports the same figures.
        let differs = |peer: &NodeAnswer| peer.state != Answered::Yes || begins(peer) != begins(&own);
        if !query.is_exhaustive && others.iter().any(differs) {
            let outcomes = Outcome::ALL.into_iter().filter(|outcome| !ATTEMPTS.contains(outcome)).collect();
            let again = self.all_of_peers(Query { outcomes, silences: false, ..query }, &each).await;
            for peer in &mut others {
                if again.iter().any(|it| it.node == peer.node && it.state == Answered::No) {
                    peer.state = Answered::No;
                }
            }
        }

        std::iter::once(own).chain(others).collect()
    }

    async fn all_own(&self, query: &Query, each: &impl Fn(Record) -> Time) -> NodeAnswer {
        let node = Arc::clone(&self.node);
        let Some(mut scan) = Scan::begin(&self.local, query.clone(), None).await else {
            return NodeAnswer::of(node, Answered::Off, &Findings::default());
        };

        while let Some((mut found, rest)) = scan.next_page(OWN_PAGE_BYTES).await {
            scan = rest;
            for record in std::mem::take(&mut found.records) {
                scan.narrow(each(record));
            }
            if !found.more {
                return NodeAnswer::of(node, Answered::Yes, &found);
            }
        }

        NodeAnswer::of(node, Answered::No, &Findings::default())
    }

    async fn all_of_peers(&self, mut query: Query, each: &impl Fn(Record) -> Time) -> Vec<NodeAnswer> {
        let Some(peers) = &self.peers else { return Vec::new() };
        let mut nodes = BTreeMap::new();
        let mut unfinished = BTreeMap::<Arc<str>, u64>::new();

        loop {
            let asked = query.clone();
            let is_first = query.cursor.is_none();
            let question = Arc::new(move |name: &str| Bytes::from(peer_query::write_query(&asked, name)));

            let before = std::mem::take(&mut unfinished);
            for node in before.keys() {
                nodes.entry(Arc::clone(node)).and_modify(|known: &mut NodeAnswer| known.state = Answered::No);
            }

            for (node, bytes) in peers(Subject::Decisions, question, ANSWER_TIMEOUT).await {
                let below = match before.get(&node) {
                    Some(below) => *below,
                    None if is_first => u64::MAX,
                    None => continue,
                };

                let (state, found) = read(bytes);
                nodes.insert(Arc::clone(&node), NodeAnswer::of(Arc::clone(&node), state, &found));
                let Findings { records, more, .. } = found;
                if more
                    && let Some(last) = records.last()
                    && last.id() < below
                {
                    unfinished.insert(Arc::clone(&node), last.id());
                }
                for record in records {
                    query.since = query.since.max(Some(each(record)));
                }
                if more {
                    allocator::purge();
                }
            }

            if unfinished.is_empty() {
                return nodes.into_values().collect();
            }
            let below = nodes.keys().map(|node| (Arc::clone(node), unfinished.get(node).copied().unwrap_or(0)));
            query.cursor = Some(Cursor::below(below.collect()));
        }
    }

    /// Returns the start and end of each firing of `alert` that this node saw end during the last day, oldest first.
    #[must_use]
    pub fn recent_firings(&self, alert: Fingerprint) -> Vec<(Time, Time)> {
        self.local.recent_firings(alert)
    }

    async fn own(&self, query: &Query) -> (Arc<str>, Answered, Findings) {
        let node = Arc::clone(&self.node);
        let (below, until) = query.cursor.as_ref().map_or((None, None), |cursor| cursor.of(&node));
        let until = [until, query.until].into_iter().flatten().min();

        match self.local.search(Query { until, ..query.clone() }, below).await {
            Some(found) => (node, Answered::Yes, found),
            None => (node, Answered::Off, Findings::default()),
        }
    }

    /// Answers a peer's encoded request, `question`, from this node's decision log. `subject` says what kind of request
    /// it is. Returns the encoded answer, or `None` if the request cannot be decoded.
    pub async fn answer(&self, subject: Subject, question: Bytes) -> Option<Bytes> {
        match subject {
            Subject::Decisions => {
                let (query, below) = peer_query::read_query(&question)?;
                let found = self.local.search(query, below).await;
                Some(peer_query::write_answer(found.as_ref()).into())
            }
            Subject::SilenceActivity => {
                let ids = silence_activity::read_question(&question)?;
                Some(silence_activity::write_answer(self.local.silence_activity(&ids).as_ref()).into())
            }
        }
    }

    /// Returns when each of the silences `ids` last muted alerts, according to all nodes that answer in time.
    pub async fn silence_activity(&self, ids: &[Arc<str>]) -> SilenceActivity {
        let mut found = SilenceActivity::of(self.local.silence_activity(ids), ids);
        let Some(peers) = &self.peers else { return found };

        for part in ids.chunks(silence_activity::IDS_MAX) {
            let question = Bytes::from(silence_activity::write_question(part));
            let answers = peers(Subject::SilenceActivity, Arc::new(move |_| question.clone()), ACTIVITY_TIMEOUT).await;
            for (node, bytes) in answers {
                found.add(&node, bytes.and_then(|bytes| silence_activity::read_answer(&bytes, part)), part);
            }
        }
        found
    }
}

fn read(answer: Option<Bytes>) -> (Answered, Findings) {
    match answer.and_then(|bytes| peer_query::read_answer(&bytes).ok()) {
        None => (Answered::No, Findings::default()),
        Some(None) => (Answered::Off, Findings::default()),
        Some(Some(found)) => (Answered::Yes, found),
    }
}

fn page(query: &Query, answers: Vec<(Arc<str>, Answered, Findings)>) -> Page {
    let mut streams = Vec::new();
    let mut nodes = Vec::new();
    for (node, state, found) in answers {
        nodes.push(NodeAnswer::of(Arc::clone(&node), state, &found));
        if state == Answered::Yes {
            let decisions = found.records.into_iter().filter_map(Record::into_decision).collect();
            streams.push(Stream { node, decisions, more: found.more });
        }
    }

    let (decisions, next) = merge::merge(streams, query.cursor.as_ref(), query.page_size());
    Page { decisions, next, nodes }
}
