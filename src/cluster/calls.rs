//! Tracks requests between nodes (*questions*): those that this node has sent and that await answers, and those that it
//! has received, to recognize duplicates. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use bytes::Bytes;
use tokio::{sync::mpsc, time::Instant};

use crate::base::shrink::shrink;

/// The time after which a request to a peer that got no answer over UDP is retried over TCP.
pub(super) const TCP_AFTER: Duration = Duration::from_millis(300);
/// The maximum number of this node's requests to peers that may await answers at once.
const OPEN_MAX: usize = 4096;
/// How long a request or one-way message from a peer is remembered, so that its duplicates are recognized.
const DEDUP_WINDOW: Duration = Duration::from_secs(30);
const DEDUP_ENTRIES_MAX: usize = 8192;

/// The requests that this node has sent to peers and that still await answers, by the nonce that identifies each.
#[derive(Default)]
pub(super) struct Outgoing {
    open: BTreeMap<u64, Question>,
}

struct Question {
    waiting: BTreeSet<String>,
    answers: mpsc::Sender<(String, Bytes)>,
    /// The encoded request, kept for the retry over TCP.
    message: Bytes,
    until: Instant,
    /// When to retry the unanswered request over TCP, or `None` if it has already been sent over TCP.
    tcp_at: Option<Instant>,
}

impl Outgoing {
    /// Registers the request `message` as awaiting answers from `peers`, which go to the channel `answers`. `times`
    /// holds its deadline and the time of its retry over TCP. Returns false if too many requests await answers.
    pub fn open(
        &mut self,
        nonce: u64,
        peers: impl IntoIterator<Item = String>,
        answers: mpsc::Sender<(String, Bytes)>,
        message: Bytes,
        times: (Instant, Option<Instant>),
    ) -> bool {
        if self.open.len() >= OPEN_MAX {
            return false;
        }

        let (until, tcp_at) = times;
        let waiting: BTreeSet<_> = peers.into_iter().collect();
        if !waiting.is_empty() {
            self.open.insert(nonce, Question { waiting, answers, message, until, tcp_at });
        }
        true
    }

    /// Records that the peer `from` has answered the request `nonce`, and passes the answer `payload` to the task that
    /// asked. `payload` is `None` if the peer did not understand the request.
    pub fn answered(&mut self, nonce: u64, from: &str, payload: Option<Bytes>) {
        let Some(question) = self.open.get_mut(&nonce) else { return };
        if !question.waiting.remove(from) {
            return;
        }

        if let Some(payload) = payload {
            // The channel has room for every peer, so this fails only if the caller is gone.
            let _ = question.answers.try_send((from.to_owned(), payload));
        }
        if question.waiting.is_empty() {
            self.open.remove(&nonce);
        }
    }

    pub fn next(&self) -> Option<Instant> {
        self.open.values().map(|question| question.tcp_at.unwrap_or(question.until).min(question.until)).min()
    }

    /// Drops the requests whose deadline has passed. Returns the encoded requests to retry over TCP now, each with the
    /// peers that have not answered it.
    pub fn advance(&mut self, now: Instant) -> Vec<(Vec<String>, Bytes)> {
        self.open.retain(|_, question| question.until > now && !question.answers.is_closed());

        let mut again = Vec::new();
        for question in self.open.values_mut() {
            if question.tcp_at.is_some_and(|at| at <= now) {
                question.tcp_at = None;
                again.push((question.waiting.iter().cloned().collect(), question.message.clone()));
            }
        }

        again
    }
}

/// Deduplicates the requests and one-way messages from peers, which can arrive over both UDP and TCP.
pub(super) struct Incoming {
    known: BTreeMap<RequestId, Option<Option<Bytes>>>,
    order: VecDeque<(Instant, RequestId)>,
    /// The requests whose answers are kept, oldest first, each with the size of its answer.
    kept: VecDeque<(RequestId, usize)>,
    kept_bytes: usize,
    kept_bytes_max: usize,
}

/// The name of a request's sender, and the request's nonce.
type RequestId = (String, u64);

/// Whether a request from a peer is new or a duplicate.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Seen {
    /// The request has not been seen before, and must be handled.
    New,
    /// The request is a duplicate of one that is still being handled, and whose answer will be sent when it is ready.
    /// Or its answer was sent, and is no longer kept.
    Running,
    /// The request is a duplicate of one that was answered. The value is that answer, to be sent again.
    Answered(Option<Bytes>),
}

impl Incoming {
    pub fn new(kept_bytes_max: usize) -> Self {
        Incoming {
            known: BTreeMap::new(),
            order: VecDeque::new(),
            kept: VecDeque::new(),
            kept_bytes: 0,
            kept_bytes_max,
        }
    }

    pub fn receive(&mut self, from: &str, nonce: u64, now: Instant) -> Seen {
        let id = (from.to_owned(), nonce);
        match self.known.get(&id) {
            Some(None) => return Seen::Running,
            Some(Some(answer)) => return Seen::Answered(answer.clone()),
            None => {}
        }

        self.forget_old(now);
        self.known.insert(id.clone(), None);
        self.order.push_back((now, id));
        Seen::New
    }

    /// Forgets received requests and their stored answers, oldest first, while they are too old or too many. It must
    /// also be called while no requests arrive, or the answers from a burst would stay in memory.
    pub fn forget_old(&mut self, now: Instant) {
        let is_old = |at: Instant| now.saturating_duration_since(at) > DEDUP_WINDOW;
        while self.order.len() >= DEDUP_ENTRIES_MAX || self.order.front().is_some_and(|(at, _)| is_old(*at)) {
            let Some((_, oldest)) = self.order.pop_front() else { break };
            self.known.remove(&oldest);
        }

        shrink!(self.order);
        self.drop_answers();
    }

    pub fn answered(&mut self, from: &str, nonce: u64, answer: Option<Bytes>) {
        let id = (from.to_owned(), nonce);
        let Some(known) = self.known.get_mut(&id) else { return };

        if let Some(answer) = &answer {
            self.kept_bytes += answer.len();
            self.kept.push_back((id, answer.len()));
        }
        *known = Some(answer);
        self.drop_answers();
    }

    /// Drops the oldest answers while they take too much memory, or their requests are forgotten. An answer carries
    /// the alerts that the asker lacks, which in an alert storm are megabytes each time.
    fn drop_answers(&mut self) {
        while let Some((id, bytes)) =
            self.kept.pop_front_if(|(id, _)| self.kept_bytes > self.kept_bytes_max || !self.known.contains_key(id))
        {
            self.kept_bytes -= bytes;
            if let Some(known) = self.known.get_mut(&id) {
                *known = None;
            }
        }

        shrink!(self.kept);
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests need a moment to start from")]
mod tests {
    use super::*;

    #[test]
    fn a_question_without_an_answer_goes_over_tcp_once_and_then_ends() {
        let now = Instant::now();
        let second = Duration::from_secs(1);
        let (sender, mut receiver) = mpsc::channel(2);
        let mut outgoing = Outgoing::default();
        let peers = ["a".to_owned(), "b".to_owned()];
        assert!(outgoing.open(1, peers, sender, Bytes::new(), (now + second, Some(now + TCP_AFTER))));

        outgoing.answered(1, "a", Some(Bytes::from_static(b"yes")));
        outgoing.answered(1, "a", Some(Bytes::from_static(b"twice")));
        outgoing.answered(2, "b", None);
        assert_eq!(outgoing.advance(now + TCP_AFTER), [(vec!["b".to_owned()], Bytes::new())]);
        assert!(outgoing.advance(now + TCP_AFTER).is_empty());

        outgoing.advance(now + second);
        assert_eq!(receiver.try_recv().unwrap().0, "a");
        assert!(receiver.try_recv().is_err() && outgoing.open.is_empty());
    }

    #[test]
    fn a_duplicate_question_is_handled_once() {
        let now = Instant::now();
        let mut incoming = Incoming::new(1000);
        assert_eq!(incoming.receive("a", 1, now), Seen::New);
        assert_eq!(incoming.receive("a", 1, now), Seen::Running);

        incoming.answered("a", 1, Some(Bytes::from_static(b"yes")));
        assert_eq!(incoming.receive("a", 1, now), Seen::Answered(Some(Bytes::from_static(b"yes"))));
        assert_eq!(incoming.receive("b", 1, now), Seen::New);

        incoming.forget_old(now + 2 * DEDUP_WINDOW);
        assert!(incoming.known.is_empty() && incoming.kept_bytes == 0);
    }

    #[test]
    fn old_answers_give_way_to_new_ones_and_their_questions_are_not_handled_again() {
        let now = Instant::now();
        let answer = Bytes::from(vec![0; 400]);
        let mut incoming = Incoming::new(1000);
        for nonce in 0..100 {
            incoming.receive("a", nonce, now);
            incoming.answered("a", nonce, Some(answer.clone()));
        }

        assert_eq!(incoming.known.values().flatten().count(), 2);
        assert_eq!(incoming.receive("a", 97, now), Seen::Running);
        assert_eq!(incoming.receive("a", 98, now), Seen::Answered(Some(answer)));
    }
}
