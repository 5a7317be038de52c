//! Reads the decision log: pages of decisions from this node, or from all nodes that answer in time.
//!
//! How requests reach other nodes is not known here; [`AskPeers`] sends them.

use std::{fmt, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::BoxFuture;

use super::{
    Decisions, Findings,
    merge::{self, Cursor, Stream},
    model::Decision,
    peer_query,
    query::Query,
    silence_activity::{self, SilenceActivity},
};
use crate::base::clock::Time;

/// Peers that answer later are ignored.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// The same for when silences last muted alerts, which is only additional information on a page.
const ACTIVITY_TIMEOUT: Duration = Duration::from_millis(500);

/// Sends each known peer the question that is made for its name. A peer that cannot be reached, does not know the
/// question or does not answer in time is returned without an answer.
pub type AskPeers = Arc<dyn Fn(Subject, Questions, Duration) -> BoxFuture<'static, Vec<PeerAnswer>> + Send + Sync>;

/// Makes the question for the node of this name.
pub type Questions = Arc<dyn Fn(&str) -> Bytes + Send + Sync>;

/// What a question is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// A page of decisions.
    Decisions,
    /// When silences last muted alerts.
    SilenceActivity,
}

/// A peer's name and answer.
pub type PeerAnswer = (Arc<str>, Option<Bytes>);

/// A handle to read the log of this node and its peers.
#[derive(Clone)]
pub struct Reader {
    local: Decisions,
    /// This node's name, also if its log is off.
    node: Arc<str>,
    peers: Option<AskPeers>,
}

/// A page of decisions, newest first.
#[derive(Clone, Debug, Default)]
pub struct Page {
    pub decisions: Vec<Decision>,
    /// `None` if this is the last page.
    pub next: Option<Cursor>,
    /// This node first, then the others.
    pub nodes: Vec<NodeAnswer>,
}

/// Whether a page contains the decisions of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeAnswer {
    pub node: Arc<str>,
    pub state: Answered,
    /// Time of the oldest and of the newest decision in its log.
    pub oldest: Option<Time>,
    pub newest: Option<Time>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answered {
    Yes,
    /// Not reached, or too late.
    No,
    /// Its log is off.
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
    /// `peers` is `None` without a cluster.
    #[must_use]
    pub fn new(local: Decisions, node: &str, peers: Option<AskPeers>) -> Self {
        Reader { local, node: node.into(), peers }
    }

    /// Whether this node keeps a decision log.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.local.is_on()
    }

    /// Decisions of this node only.
    pub async fn local(&self, query: &Query) -> Page {
        page(query, vec![self.own(query).await])
    }

    /// Decisions of all nodes that answer in time.
    pub async fn everywhere(&self, query: &Query) -> Page {
        let Some(peers) = &self.peers else { return self.local(query).await };
        let asked = query.clone();
        let question = Arc::new(move |name: &str| Bytes::from(peer_query::write_query(&asked, name)));
        let (own, others) = tokio::join!(self.own(query), peers(Subject::Decisions, question, ANSWER_TIMEOUT));
        let mut answers = vec![own];
        answers.extend(others.into_iter().map(|(node, bytes)| {
            let read = bytes.and_then(|bytes| peer_query::read_answer(&bytes).ok());
            let state = match &read {
                None => Answered::No,
                Some(None) => Answered::Off,
                Some(Some(_)) => Answered::Yes,
            };
            (node, state, read.flatten().unwrap_or_default())
        }));
        page(query, answers)
    }

    /// Up to `pages_max` pages of [`Self::everywhere`] as one.
    pub async fn pages(&self, query: &Query, pages_max: usize) -> Page {
        let mut decisions = Vec::new();
        let last = self.for_each(query, pages_max, |decision| decisions.push(decision)).await;
        Page { decisions, ..last }
    }

    /// Passes on the decisions of up to `pages_max` pages. Returns the last page without its decisions.
    pub async fn for_each(&self, query: &Query, pages_max: usize, mut each: impl FnMut(Decision)) -> Page {
        let (mut query, mut page) = (query.clone(), Page::default());
        for _ in 0..pages_max {
            page = self.everywhere(&query).await;
            page.decisions.drain(..).for_each(&mut each);
            if page.next.is_none() {
                break;
            }
            query.cursor.clone_from(&page.next);
        }
        page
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

    /// Answers a peer's question; `None` if it cannot be decoded.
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

    /// When these silences last muted alerts, according to all nodes that answer in time.
    pub async fn silence_activity(&self, ids: &[Arc<str>]) -> SilenceActivity {
        let mut found = SilenceActivity::of(self.local.silence_activity(ids), ids);
        let Some(peers) = self.peers.as_ref().filter(|_| !ids.is_empty()) else { return found };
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

fn page(query: &Query, answers: Vec<(Arc<str>, Answered, Findings)>) -> Page {
    let (mut streams, mut nodes) = (Vec::new(), Vec::new());
    for (node, state, found) in answers {
        let Findings { decisions, more, oldest, newest } = found;
        nodes.push(NodeAnswer { node: Arc::clone(&node), state, oldest, newest });
        if state == Answered::Yes {
            streams.push(Stream { node, decisions, more });
        }
    }
    let (decisions, next) = merge::merge(streams, query.cursor.as_ref(), query.page_size());
    Page { decisions, next, nodes }
}
