//! Decides whether this node sends a notification now, and with which content ("Order" in docs/notifying.md).
//!
//! Settling, claims, positions and the rounds of asking the peers are all behind [`Arbiter::may_notify`]. Without a cluster
//! it returns at once.

use std::{sync::Arc, time::Duration};

use chrono::TimeDelta;
use tokio::time::Instant;

use super::{
    DispatcherParts,
    attempt::{Attempt, NotDue, Target, Wait, WaitReason},
    content::{Batch, Content},
    delivery::Deliveries,
    flush_times, log_notes, report,
    views::HeldEnds,
};
use crate::{
    clock::{Clock, Time, delta},
    nflog::Nflog,
    notify::{
        Peer, Reason,
        decide::{Decision, Situation, decide},
        peer::{End, Question},
    },
    replication::Pauses,
    silence::Silences,
};

/// After this many rounds of asking without getting the claim, the attempt waits for [`PAUSE`].
const ROUNDS_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_secs(1);
/// A flush that runs this much after its time still counts as on time.
const FLUSH_LATENESS: TimeDelta = TimeDelta::seconds(1);

pub(super) struct Arbiter {
    clock: Clock,
    started_at: Time,
    peer: Peer,
    pauses: Pauses,
    nflog: Arc<Nflog>,
    silences: Arc<Silences>,
    external_url: Arc<str>,
    deliveries: Arc<Deliveries>,
}

#[allow(clippy::large_enum_variant, reason = "never stored, and the large variant is the usual one")]
pub(super) enum Verdict {
    /// This node holds the claim until [`Deliveries::finish`]. The content includes what the peers knew.
    Go(Content, Permit),
    NotDue(NotDue),
    Wait(Wait),
}

/// The right to send one request, for a time that the peers know.
pub(super) struct Permit {
    peer: Peer,
    limit: Duration,
}

impl Arbiter {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>) -> Self {
        Arbiter {
            clock: parts.clock.clone(),
            started_at: parts.clock.now(),
            peer: parts.peer.clone(),
            pauses: parts.pauses.clone(),
            nflog: parts.nflog.clone(),
            silences: parts.silences.clone(),
            external_url: parts.external_url.clone(),
            deliveries,
        }
    }

    /// Asks the peers, merges what they know, and claims the key if a notification is still due.
    pub async fn may_notify(&self, attempt: &mut Attempt) -> Verdict {
        let has_waited = self.peer.settle().await;
        let prepared = attempt.prepared.take().filter(|_| !has_waited);
        let Attempt { ref target, since, retry_at, .. } = *attempt;
        let Some(mut content) = prepared.or_else(|| self.content_now(target, Duration::ZERO)) else {
            return Verdict::NotDue(NotDue::default());
        };
        let (mut asked, mut rounds) = (false, 0);
        let (until, reason) = loop {
            let base = retry_at.unwrap_or_else(|| self.first_base(target, &content, since));
            let others = self.peer.others(&target.key, content.log_count(), base);
            let now = self.clock.monotonic();
            match decide(&Situation { now, is_due: content.reason.is_some(), tick: since, retry_at, others, asked }) {
                Decision::Skip => return self.nothing_to_send(content),
                Decision::Wait(until) if others.claim_until == Some(until) => break (until, WaitReason::Claimed),
                Decision::Wait(until) if retry_at == Some(until) => break (until, WaitReason::BackOff),
                Decision::Wait(until) => break (until, WaitReason::Position),
                Decision::Send if self.peer.begin(&target.key, content.log_count()) => {
                    return Verdict::Go(content, Permit { peer: self.peer.clone(), limit: self.limit(attempt) });
                }
                // A peer got there first. The next pass finds its claim, or asks again.
                Decision::Send if rounds < ROUNDS_MAX => {
                    self.peer.end(&target.key, End::SteppedBack);
                    asked = false;
                }
                Decision::Send => break (now + PAUSE, WaitReason::Claimed),
                Decision::Ask => {
                    if rounds == 0
                        && let Err(until) = self.admit(target, &content).await
                    {
                        break (until, WaitReason::BackOff);
                    }
                    (asked, rounds) = (true, rounds + 1);
                    if self.peer.is_alone() {
                        continue;
                    }
                    let answers = report::asking_span().enter(self.peer.ask(|| self.question(attempt, &content))).await;
                    match self.content_now(target, answers.hold) {
                        Some(merged) => content = merged,
                        None => return Verdict::NotDue(NotDue::default()),
                    }
                }
            }
        };
        self.deliveries.postpone(&target.key, &content);
        Verdict::Wait(Wait { until, reason })
    }

    /// Asks a paced integration for room in its next message. Fails with the instant at which to ask again.
    async fn admit(&self, target: &Target, content: &Content) -> Result<(), Instant> {
        let notifier = &target.integration.notifier;
        if !notifier.is_paced() || content.log_only {
            return Ok(());
        }
        // Unreachable peers keep their share of the rate: they may be sending behind a partition.
        let nodes =
            self.peer.order(&target.key, content.log_count()).len().max(1) + self.peer.unreachable_peers().len();
        let admitted = notifier.admit(&content.notification, nodes).await;
        // The wait may take minutes. Alerts that resolve meanwhile have to stay due, also after a restart.
        admitted.inspect_err(|_| log_notes::missed(&self.nflog, &target.key, content.firing(), self.clock.now()))
    }

    /// The instant from which positions count. A node that has just started lacks some alerts, so it may start a group
    /// over that the Alertmanagers continue. Their positions count from their next flush.
    fn first_base(&self, target: &Target, content: &Content, since: Instant) -> Instant {
        let Some(entry) = content.seen.as_ref().filter(|_| self.peer.follows_alertmanagers(&target.key)) else {
            // The Alertmanagers got these alerts first, so their turns have begun already.
            let is_late = content.reason == Some(Reason::FirstNotification)
                && content.notification.alerts.iter().any(|alert| alert.starts_at < self.started_at);
            return if is_late { since + self.peer.delay_to_go_last() } else { since };
        };
        let due_at = self.clock.now() - delta(self.clock.monotonic().saturating_duration_since(since));
        let after = entry.due_at.clamp(due_at - FLUSH_LATENESS, due_at);
        let flush = flush_times::next_after(entry.due_at, after, target.route.route.group_interval);
        since + (flush - due_at).to_std().unwrap_or_default()
    }

    fn nothing_to_send(&self, content: Content) -> Verdict {
        if let Some(until) = content.ends_wait_until {
            return Verdict::Wait(Wait { until, reason: WaitReason::Claimed });
        }
        let held = content.held_until.map(|until| HeldEnds { until, peers: self.peer.unreachable_peers() });
        Verdict::NotDue(NotDue { entry: content.seen, held_ends: held.filter(|held| !held.peers.is_empty()) })
    }

    fn question(&self, attempt: &Attempt, content: &Content) -> Question {
        let Target { group, route, key, .. } = &attempt.target;
        Question {
            key: key.clone(),
            route: route.index.0 as usize,
            group: group.fingerprint,
            seen: content.seen.clone(),
            alerts: group.lock().marks(content.seen.as_deref(), self.clock.now()),
            limit: self.limit(attempt),
        }
    }

    fn limit(&self, attempt: &Attempt) -> Duration {
        attempt.limit.max(self.peer.limit(&attempt.target.key).unwrap_or_default())
    }

    /// `None` if the group was removed. An expired alert counts as firing for `hold` after its end.
    fn content_now(&self, target: &Target, hold: Duration) -> Option<Content> {
        let (key, now) = (&target.key, self.clock.now());
        let mut batch = Batch::fresh(&target.group, &self.silences, now, hold)?;
        let instant = self.clock.monotonic();
        for fact in batch.facts_mut().iter_mut().filter(|fact| !fact.resolved) {
            fact.updated_at = self.pauses.earliest_sent(fact.updated_at, (now, instant));
        }
        let seen = self.nflog.peek(key);
        self.deliveries.apply_backlog(key, batch.facts_mut(), seen.as_deref().map_or(0, |entry| entry.log_count));
        let wait = self.peer.ends_wait_until(key);
        let left_out = if wait.is_some() { batch.leave_out_ends() } else { Vec::new() };
        let wait = wait.filter(|_| !left_out.is_empty());
        self.deliveries.set_holds_ends(key, wait.is_some());
        // They may wait for a minute, and must survive a restart.
        log_notes::ends(&self.nflog, key, seen.as_deref(), &left_out);
        log_notes::missed(&self.nflog, key, left_out.iter().filter(|fact| fact.was_due).map(|fact| fact.hash), now);
        let mut content = batch.content(&target.integration, seen, &self.silences, &self.external_url);
        content.ends_wait_until = wait;
        Some(content)
    }
}

impl Permit {
    /// How long the request may take in all.
    pub fn limit(&self) -> Duration {
        self.limit
    }

    /// Raises the limit, so that the peers wait longer too.
    pub fn extend(&mut self, target: &Target, limit: Duration) {
        self.limit = limit;
        self.peer.extend(&target.key, limit);
    }
}
