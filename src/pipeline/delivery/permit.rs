//! Supervises a request to a receiver while it runs: enforces its timeout, and keeps the peers informed of whether this
//! node is sending.
//!
//! A request that is still connecting has sent nothing, so it need not block the peers. This node then lets them try
//! (it *lends* them its turn), and asks for their permission again before it writes the message. Of several nodes that
//! connect slowly, the first with a connection sends.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, timeout_at};

use super::attempt::{CutOff, Failure};
use crate::{
    base::{
        clock::{Clock, Time},
        durations::{ATTEMPT_LIMIT_MAX, SEND_DEADLINE_SLACK, SLOW_REQUEST},
    },
    net::http_client::{Connecting, Hold},
    pipeline::{
        grouping::target::Target,
        notify::{
            Peer,
            peer::{AttemptEnd, Failing, HandOver, Question, Step},
            retry,
        },
        stages::content::Content,
    },
    state::nflog::Nflog,
};

/// This node's permission to send one request, from the end of the wait stage until the receiver's answer.
pub(crate) struct Permit {
    pub clock: Clock,
    pub peer: Peer,
    pub nflog: Arc<Nflog>,
    /// The total timeout of the request.
    pub limit: Duration,
    /// How long the peers are asked to wait for this request before they send the notification themselves.
    pub claim_lease: Duration,
}

/// Exists while a request is slow to connect and this node lets its peers try to send meanwhile. The request cannot
/// write its message until this value is dropped.
struct Loan {
    _hold: Hold,
    /// The time from which the request may write its message without the peers' consent.
    send_deadline: Instant,
}

impl Permit {
    /// Creates the handle that tracks whether the request is still connecting to the receiver. A slow connection gets
    /// more time if peers can try to send meanwhile. A rate-limited chat integration gets no extra time, because its
    /// request may also carry other groups' messages, which the peers are not invited to send.
    pub fn connecting(&self, target: &Target) -> Connecting {
        let integration = &target.integration;
        Connecting::new(self.has_peers() && !integration.notifier.is_paced(), Arc::clone(&integration.tls_use))
    }

    /// Runs beside a request to a receiver, and returns only when that request has to be cancelled: at its timeout, or
    /// because a peer has delivered the notification. While the request is slow to connect, it lets the peers try, and
    /// afterwards asks for their permission again.
    pub async fn supervise(
        mut self,
        target: &Target,
        content: &Content,
        connecting: &Connecting,
        began: Instant,
    ) -> Failure {
        let mut loan = None;
        loop {
            let next_look = (self.clock.monotonic() + SLOW_REQUEST).min(began + self.limit);
            let _ = timeout_at(next_look, connecting.ready()).await;
            let now = self.clock.monotonic();

            if content.notification.body_sent.is_set() {
                self.limit = self.limit.max(ATTEMPT_LIMIT_MAX);
                self.peer.step(&target.key, Step::Extend(ATTEMPT_LIMIT_MAX));
            }
            if now >= began + self.limit {
                return Failure::new(retry::cut_off(self.limit), Some(CutOff::AtLimit));
            }

            let Some(Loan { send_deadline, .. }) = &mut loan else {
                loan = self.lend(target, content, connecting, began);
                continue;
            };
            if self.log_count(target) > content.log_count() {
                return Failure::new(retry::overtaken(now - began), None);
            }

            let peer_sends = self.peer.peer_attempts(&target.key, content.log_count()).in_flight_until.is_some();
            if connecting.is_waiting() || peer_sends {
                *send_deadline = now + SEND_DEADLINE_SLACK;
            } else if self.take_back(target, content, *send_deadline).await {
                loan = None;
            }
        }
    }

    /// Lets the peers try to send the notification, because this node's request is slow to connect. They may start one
    /// peer timeout after `began`, the request's start. Returns a guard that keeps the request from writing its
    /// message; `None` if it is no longer connecting, or there is no cluster.
    fn lend(&self, target: &Target, content: &Content, connecting: &Connecting, began: Instant) -> Option<Loan> {
        if self.peer.is_alone() {
            return None;
        }
        let hold = connecting.hold()?;

        let failing = Failing {
            retry_at: began + self.peer.position().peer_timeout,
            hand_over: HandOver::InTurn,
            permanent: false,
            posted_elsewhere: content.posted_elsewhere,
            given_up: false,
            limit: self.limit,
            log_count: content.log_count(),
        };
        self.peer.end(&target.key, AttemptEnd::Failed(failing));
        Some(Loan { _hold: hold, send_deadline: self.clock.monotonic() + SEND_DEADLINE_SLACK })
    }

    /// Asks the peers for permission to send again, after they were allowed to try while the request was connecting.
    /// Returns whether this node may now write its message. After `send_deadline` it needs no permission, unless a peer
    /// is sending or has delivered.
    async fn take_back(&self, target: &Target, content: &Content, send_deadline: Instant) -> bool {
        self.peer.ask(question(target, content, self.claim_lease, self.clock.now())).await;

        let log_count = self.log_count(target);
        let is_overdue = self.clock.monotonic() >= send_deadline
            && log_count <= content.log_count()
            && self.peer.peer_attempts(&target.key, log_count).in_flight_until.is_none();
        let step =
            if is_overdue { Step::Force { log_count, limit: self.claim_lease } } else { Step::Begin { log_count } };

        let has_claim = self.peer.step(&target.key, step);
        if !has_claim {
            self.peer.end(&target.key, AttemptEnd::SteppedBack);
        }
        has_claim
    }

    fn has_peers(&self) -> bool {
        self.peer.position().others > 0
    }

    fn log_count(&self, target: &Target) -> u64 {
        self.nflog.peek(&target.key).map_or(0, |entry| entry.log_count)
    }
}

/// Builds the request to the peers for permission to send `content`. `limit` is how long they should then wait for this
/// node to deliver it.
pub(super) fn question(target: &Target, content: &Content, limit: Duration, now: Time) -> Question {
    Question {
        key: target.key.clone(),
        route: target.route.index.0 as usize,
        group: target.group.fingerprint,
        prior_entry: content.prior_entry.clone(),
        alerts: target.group.lock().alert_summaries(content.prior_entry.as_deref(), now),
        limit,
    }
}
