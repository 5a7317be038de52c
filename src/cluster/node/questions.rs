//! Questions (requests to peers), their answers, and notices (one-way messages). This module sends those of this node,
//! and passes each one from a peer to the handler exactly once.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{sync::mpsc, time::Instant};

use super::transport::{Traffic, Transport};
use crate::cluster::{
    Notice,
    calls::{Incoming, Outgoing, Seen, TCP_AFTER},
    codec::Blob,
    env::{Env, Event, Handled, ReplyTo},
    peers::{Peer, Peers},
    wire::{self, Answer, Call, Message},
};

/// A request to send to `peers`. The answers that arrive within `limit` go to the channel `answers`.
#[derive(Debug)]
pub(in crate::cluster) struct Question {
    pub peers: BTreeSet<String>,
    pub payload: Bytes,
    pub limit: Duration,
    pub answers: mpsc::Sender<(String, Bytes)>,
}

pub(super) struct Questions {
    env: Arc<Env>,
    outgoing: Outgoing,
    incoming: Incoming,
}

impl Questions {
    pub fn new(env: Arc<Env>) -> Self {
        let incoming = Incoming::new(env.config.memory.peer_answers());
        Questions { env, outgoing: Outgoing::default(), incoming }
    }

    pub fn ask(&mut self, question: Question, peers: &Peers, transport: &mut Transport, now: Instant) {
        let nonce = self.env.random.next_u64();
        let call = Call { from: self.env.config.name.clone(), nonce, payload: Blob(question.payload) };
        let message = Bytes::from(Message::Call(call).encode());

        let known = question.peers.iter().filter_map(|name| peers.get(name));
        let names = known.clone().map(|peer| peer.identity.name.to_string());
        let goes_over_tcp = transport.channels(Traffic::Question, &message).tcp;
        let retry_at = if goes_over_tcp { None } else { Some(now + TCP_AFTER) };
        let deadline = now + question.limit;

        if self.outgoing.open(nonce, names, question.answers, message.clone(), (deadline, retry_at)) {
            transport.send(known, Traffic::Question, &message, now);
        } else {
            self.env.limit_reached("questions");
        }
    }

    pub fn announce(&self, payload: Bytes, notice: Notice, peers: &Peers, transport: &mut Transport, now: Instant) {
        let message = Message::Notice(wire::Notice {
            from: self.env.config.name.clone(),
            nonce: self.env.random.next_u64(),
            payload: Blob(payload),
        });
        transport.send(peers.live(), Traffic::Notice(notice), &message.encode().into(), now);
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.outgoing.next()
    }

    /// Retries over TCP the requests that peers have not answered, and drops those whose deadline has passed.
    pub fn advance(&mut self, peers: &Peers, transport: &mut Transport, now: Instant) {
        self.incoming.forget_old(now);
        for (names, message) in self.outgoing.advance(now) {
            transport.send(names.iter().filter_map(|name| peers.get(name)), Traffic::QuestionRetry, &message, now);
        }
    }

    /// Cancels all requests that await answers from peers. It is called after the process was paused, because answers
    /// that queued up during the pause are out of date.
    pub fn cancel_all(&mut self) {
        self.outgoing = Outgoing::default();
    }

    pub fn on_answer(&mut self, answer: Answer) {
        self.outgoing.answered(answer.nonce, &answer.from, answer.payload.map(|Blob(payload)| payload));
    }

    /// Whether `from` is this node's own name. A peer's address may lead back to this node, which must not mistake its
    /// own messages for a peer's.
    fn is_own(&self, from: &str) -> bool {
        from == self.env.config.name
    }

    pub fn on_notice(&mut self, notice: wire::Notice, now: Instant) {
        let wire::Notice { from, nonce, payload: Blob(payload) } = notice;
        if !self.is_own(&from) && self.incoming.receive(&from, nonce, now) == Seen::New {
            self.incoming.answered(&from, nonce, None);
            self.env.handler.notice(&from, payload);
        }
    }

    pub fn on_call(&mut self, call: Call, reply_to: ReplyTo, peers: &Peers, transport: &mut Transport, now: Instant) {
        let Call { from, nonce, payload: Blob(payload) } = call;
        if self.is_own(&from) {
            return;
        }

        match self.incoming.receive(&from, nonce, now) {
            Seen::New => {}
            Seen::Running => return,
            Seen::Answered(answer) => return self.answer(Handled { from, nonce, answer, reply_to }, peers, transport),
        }

        let Ok(permit) = Arc::clone(&self.env.handlers).try_acquire_owned() else {
            return self.env.limit_reached("calls");
        };
        let sharing = self.env.guard.sharing(peers.get(&from).and_then(Peer::instance));
        let env = Arc::clone(&self.env);
        tokio::spawn(async move {
            let answer = env.handler.call(from.clone(), sharing, payload).await;
            drop(permit);
            env.report(Event::Handled(Handled { from, nonce, answer, reply_to })).await;
        });
    }

    /// Sends the answer to a peer's request, and keeps it in case the peer repeats the request.
    pub fn answer(&mut self, handled: Handled, peers: &Peers, transport: &mut Transport) {
        let Handled { from, nonce, answer, reply_to } = handled;
        self.incoming.answered(&from, nonce, answer.clone());

        let answer = Answer { from: self.env.config.name.clone(), nonce, payload: answer.map(Blob) };
        transport.reply(&reply_to, peers.get(&from), Message::Answer(answer).encode().into());
    }
}
