//! Asks the peers for their consent before a notification is sent, and for any state that this node lacks. Such a
//! request is a *question*. Questions within a few milliseconds share one message, and the answers are merged before
//! the pipeline decides whether to send.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, OptionFuture, join};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, oneshot},
    time::Instant,
};

use super::{
    alertmanagers::Alertmanagers,
    claims::ClaimDriver,
    membership::Membership,
    message::{self, AlertSummaries, Answer, Ask, Asks, PeerRequest, PeerResponse},
    records::Records,
};
use crate::{
    alert::Answered,
    base::{clock::Clock, durations::QUESTION_LIMIT},
    cluster::{self, Member, View},
    pipeline::notify::peer::{
        Question,
        claims::{KeyId, Name, Roster},
    },
    state::outbox::Kind,
};

/// How long a request for the peers' permission to notify is delayed, so that more can share the same message.
const WINDOW: Duration = Duration::from_millis(2);
/// The maximum number of requests for permission to notify in one message to the peers.
const BATCH_MAX: usize = 512;

/// The queue of requests for permission to notify that have yet to be sent to the peers.
#[derive(Default)]
pub(super) struct Questions {
    waiting: Mutex<Vec<WaitingQuestion>>,
    queued: Notify,
}

pub(super) struct Asker {
    pub clock: Clock,
    pub membership: Arc<Membership>,
    pub claims: Arc<ClaimDriver>,
    pub records: Arc<Records>,
    pub alertmanagers: Arc<Alertmanagers>,
    pub questions: Arc<Questions>,
}

#[derive(Debug)]
struct WaitingQuestion {
    question: Question,
    answers: oneshot::Sender<Answered>,
}

/// A request for permission to notify that was sent to the peers, with the channel on which the delivery attempt awaits
/// the result.
struct Asked {
    key: KeyId,
    log_count: u64,
    answers: oneshot::Sender<Answered>,
}

impl Questions {
    pub fn ask(&self, question: Question) -> BoxFuture<'_, Answered> {
        let (answers, answered) = oneshot::channel();
        self.waiting.lock().push(WaitingQuestion { question, answers });
        self.queued.notify_one();

        // The channel is closed without an answer only at shutdown.
        Box::pin(async move { answered.await.unwrap_or(Answered::Few) })
    }
}

impl Asker {
    pub async fn run(self: Arc<Self>) {
        loop {
            self.questions.queued.notified().await;
            tokio::time::sleep(WINDOW).await;

            let mut waiting = std::mem::take(&mut *self.questions.waiting.lock());
            while !waiting.is_empty() {
                let rest = waiting.split_off(waiting.len().min(BATCH_MAX));
                tokio::spawn(self.clone().ask_batch(waiting));
                waiting = rest;
            }
        }
    }

    /// Sends a `batch` of requests for permission to notify to the peers in one message, and merges the state in their
    /// answers. Then tells each waiting delivery attempt what share of the members has answered.
    async fn ask_batch(self: Arc<Self>, batch: Vec<WaitingQuestion>) {
        let roster = self.membership.roster();
        let began = self.clock.monotonic();
        let reason = self.alertmanagers.read_reason(batch.iter().map(|one| &one.question.key), &roster);
        let (asked, asks, peers) = self.prepare(batch, &roster, began);

        let Some(cluster) = self.membership.cluster() else { return };
        let read = reason.map(|reason| self.alertmanagers.read(reason, asks.clone(), &roster, &self.records));
        let answers = cluster.call(peers, message::encode(&PeerRequest::Asks(asks)), QUESTION_LIMIT);
        let (answered, _) = join(self.collect(answers, &asked, &roster), OptionFuture::from(read)).await;

        let now = self.clock.monotonic();
        let answered =
            if self.membership.is_isolated(now) { Answered::Few } else { answered_share(&cluster.view(), &answered) };
        for one in asked {
            // The attempt may have been cancelled.
            let _ = one.answers.send(answered);
        }
    }

    /// Builds the message that asks the peers for permission to send the notifications in `batch`, and records that
    /// this node intends to send them. Returns the requests that now await an answer, the message, and the peers to
    /// ask.
    fn prepare(
        &self,
        batch: Vec<WaitingQuestion>,
        roster: &Roster,
        now: Instant,
    ) -> (Vec<Asked>, Asks, BTreeSet<String>) {
        let mut peers = BTreeSet::from_iter(self.membership.live_peers());
        peers.extend(self.membership.recently_lost(now));

        let mut asked = Vec::with_capacity(batch.len());
        let mut asks = Vec::with_capacity(batch.len());
        for WaitingQuestion { question, answers } in batch {
            let key = KeyId::of(&question.key);
            let prior_entry = question.prior_entry.as_deref();
            let log_count = prior_entry.map_or(0, |entry| entry.log_count);
            let (claim, holders) = self.claims.ask(key, log_count, question.limit, roster, now);
            peers.extend(holders.iter().map(ToString::to_string));
            tracing::trace!(component = "cluster", me = %roster.me, at = %self.clock.now(), ?claim, ?peers, "asking");

            asks.push(Ask {
                claim,
                group_key: question.key.group_key.to_string(),
                receiver: question.key.receiver.to_string(),
                integration: question.key.integration.to_string(),
                index: question.key.index,
                route: question.route as u64,
                group: question.group.0,
                log: prior_entry.map_or(0, crate::state::nflog::LogEntry::content_hash),
                alerts: AlertSummaries::of(&question.alerts),
            });
            asked.push(Asked { key, log_count, answers });
        }

        (asked, Asks { silences: self.records.silences_sum(), asks }, peers)
    }

    /// Awaits the peers' `answers` to the requests for permission to notify in `asked`, and merges each into this
    /// node's state as it arrives. Returns the names of the peers that have answered.
    async fn collect(&self, mut answers: cluster::Answers, asked: &[Asked], roster: &Roster) -> BTreeSet<String> {
        let mut answered = BTreeSet::new();
        while let Some((from, bytes)) = answers.next().await {
            if let Some(PeerResponse::Answers(answers)) = message::decode::<PeerResponse>(&bytes) {
                self.apply_answers(&from, answers, asked, roster);
                answered.insert(from);
            }
        }
        answered
    }

    fn apply_answers(&self, from: &str, answers: message::Answers, asked: &[Asked], roster: &Roster) {
        for silence in &answers.silences {
            self.records.apply(Kind::Silence, &silence.0);
        }

        let from = Name::from(from);
        for (one, answer) in asked.iter().zip(answers.answers) {
            self.apply_answer(&from, answer, one, roster);
        }
    }

    fn apply_answer(&self, from: &Name, answer: Answer, one: &Asked, roster: &Roster) {
        self.records.apply_answer(&answer);

        tracing::trace!(
            component = "cluster", me = %roster.me, at = %self.clock.now(), key = ?one.key, %from, yes = answer.yes,
            own = ?answer.own, others = ?answer.others, "got answer"
        );
        if !answer.yes {
            tracing::debug!(component = "cluster", %from, log_count = one.log_count, "another node goes first");
        }

        self.claims.on_answer(from, one.key, answer, roster);
    }
}

fn answered_share(view: &View, answered: &BTreeSet<String>) -> Answered {
    let is_silent = |member: &&Member| !member.is_self && !answered.contains(&member.name);
    match view.members.iter().filter(is_silent).count() {
        0 => Answered::All,
        silent if 2 * silent < view.members.len() => Answered::Most,
        _ => Answered::Few,
    }
}
