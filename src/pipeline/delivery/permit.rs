//! The right to send one request, from the peers' consent until the receiver's answer.
//!
//! A request that still connects has sent nothing, so it need not keep the peers away. It lends its turn, and asks
//! again before it writes. Of several nodes that connect slowly, the first that has a connection sends.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, timeout_at};

use super::attempt::{CutOff, Failure};
use crate::{
    base::{
        clock::{Clock, Time},
        durations::{ATTEMPT_LIMIT_MAX, FLOOR_SLACK, SLOW_REQUEST},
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

pub(crate) struct Permit {
    pub clock: Clock,
    pub peer: Peer,
    pub nflog: Arc<Nflog>,
    /// How long the request may take in all.
    pub limit: Duration,
    /// The limit of its claim.
    pub believed: Duration,
}

/// A turn that is lent to the peers.
struct Loan {
    _hold: Hold,
    /// From then on the request writes without the peers' consent.
    floor: Instant,
}

impl Permit {
    /// A paced chat's request may carry other groups' messages too, and their turns are not lent with this one.
    pub fn connecting(&self, target: &Target) -> Connecting {
        Connecting::new(self.has_peers() && !target.integration.notifier.is_paced())
    }

    /// Runs beside the request, and keeps its claim true. Returns when the request has to be cut off.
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

            if content.notification.handed_over.is_set() {
                self.limit = self.limit.max(ATTEMPT_LIMIT_MAX);
                self.peer.step(&target.key, Step::Extend(ATTEMPT_LIMIT_MAX));
            }
            if now >= began + self.limit {
                return Failure::new(retry::cut_off(self.limit), Some(CutOff::AtLimit));
            }

            let Some(Loan { floor, .. }) = &mut loan else {
                loan = self.lend(target, content, connecting, began);
                continue;
            };
            if self.log_count(target) > content.log_count() {
                return Failure::new(retry::overtaken(now - began), None);
            }

            let peer_sends = self.peer.outlook(&target.key, content.log_count()).in_flight_until.is_some();
            if connecting.is_waiting() || peer_sends {
                *floor = now + FLOOR_SLACK;
            } else if self.take_back(target, content, *floor).await {
                loan = None;
            }
        }
    }

    /// If the request still connects, lets the next node try one peer timeout after it began.
    fn lend(&self, target: &Target, content: &Content, connecting: &Connecting, began: Instant) -> Option<Loan> {
        if self.peer.is_alone() {
            return None;
        }
        let hold = connecting.hold()?;

        let failing = Failing {
            retry_at: began + self.peer.position().peer_timeout,
            hand_over: HandOver::InTurn,
            permanent: false,
            is_takeover: content.is_takeover,
            given_up: false,
            limit: self.limit,
            log_count: content.log_count(),
        };
        self.peer.end(&target.key, AttemptEnd::Failed(failing));
        Some(Loan { _hold: hold, floor: self.clock.monotonic() + FLOOR_SLACK })
    }

    /// Asks the peers again. Returns whether this node has the claim, and may write.
    async fn take_back(&self, target: &Target, content: &Content, floor: Instant) -> bool {
        self.peer.ask(question(target, content, self.believed, self.clock.now())).await;

        let log_count = self.log_count(target);
        let is_overdue = self.clock.monotonic() >= floor
            && log_count <= content.log_count()
            && self.peer.outlook(&target.key, log_count).in_flight_until.is_none();
        let step = if is_overdue { Step::Force { log_count, limit: self.believed } } else { Step::Begin { log_count } };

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

/// Asks for a claim with this limit.
pub(super) fn question(target: &Target, content: &Content, limit: Duration, now: Time) -> Question {
    Question {
        key: target.key.clone(),
        route: target.route.index.0 as usize,
        group: target.group.fingerprint,
        seen: content.seen.clone(),
        alerts: target.group.lock().marks(content.seen.as_deref(), now),
        limit,
    }
}
