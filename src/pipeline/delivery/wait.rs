//! The wait stage ("Order" in docs/developing/notifying.md): settle, wait for this node's turn, ask the
//! peers, claim. The floor ends all of that when an Alertmanager would have sent. Without a cluster nothing here waits.

use std::{sync::Arc, time::Duration};

use chrono::TimeDelta;
use tokio::time::{Instant, timeout_at};

use super::attempt::{Attempt, HeldEnds, NotDue, Wait, WaitReason};
use crate::{
    alert::{Absence, Answered},
    base::clock::{Clock, Time, delta},
    net::{
        http_client::CONNECT_FIRST,
        trace::{self, Span},
    },
    pipeline::{
        grouping::{schedule, target::Target},
        notify::{
            Peer, Reason,
            decide::{Decision, Situation, decide},
            peer::{End, Failing, Outlook, Question, Step, claims::OVERDUE},
            retry::ATTEMPT_LIMIT,
        },
        parts::DispatcherParts,
        stages::{
            content::{Composer, Content},
            mute,
        },
    },
    state::{
        alert_store::Alerts,
        nflog::{LogKey, Nflog},
    },
};

/// After this many rounds of asking without getting the claim, the attempt waits for [`PAUSE`].
const ROUNDS_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_secs(1);
/// A flush that runs this much after its time still counts as on time.
const FLUSH_LATENESS: TimeDelta = TimeDelta::seconds(1);

pub(crate) struct Arbiter {
    clock: Clock,
    started_at: Time,
    peer: Peer,
    alerts: Arc<Alerts>,
    nflog: Arc<Nflog>,
    composer: Composer,
}

#[allow(clippy::large_enum_variant, reason = "never stored, and the large variant is the usual one")]
pub(crate) enum Verdict {
    /// This node holds the claim until `Deliveries::finish`. The content includes what the peers knew.
    Go(Content, Permit),
    NotDue(NotDue),
    Wait(Wait),
}

/// The right to send one request.
pub(crate) struct Permit {
    peer: Peer,
    limit: Duration,
    /// The peers were told that they may send, because the request has no connection yet.
    is_lent: bool,
}

impl Arbiter {
    pub fn new(parts: &DispatcherParts) -> Self {
        Arbiter {
            clock: parts.clock.clone(),
            started_at: parts.clock.now(),
            peer: parts.peer.clone(),
            alerts: parts.alerts.clone(),
            nflog: parts.nflog.clone(),
            composer: Composer::new(parts),
        }
    }

    /// Whether to send now, and what: by agreement with the peers, or else by the floor.
    pub async fn may_notify(&self, attempt: &mut Attempt) -> Verdict {
        if self.peer.is_alone() {
            return self.agree(attempt).await;
        }
        loop {
            self.raise_floor(attempt);
            let floor = attempt.floor.at();
            // An attempt that begins at its floor, such as one that slept until then, may still ask once.
            let agreed = timeout_at(floor.max(self.clock.monotonic() + 2 * PAUSE), self.agree(attempt)).await;
            self.raise_floor(attempt);
            let (floor, now) = (attempt.floor.at(), self.clock.monotonic());
            match agreed {
                Ok(Verdict::Wait(wait)) if now < floor => {
                    return Verdict::Wait(Wait { until: wait.until.min(floor), ..wait });
                }
                Err(_) if now < floor => self.peer.end(&attempt.target.key, End::SteppedBack),
                Ok(Verdict::Wait(_)) | Err(_) => return self.force(attempt).await,
                Ok(verdict) => return verdict,
            }
        }
    }

    fn outlook(&self, key: &LogKey) -> Outlook {
        if self.peer.is_alone() {
            return Outlook::default();
        }
        self.peer.outlook(key, self.nflog.peek(key).map_or(0, |entry| entry.log_count))
    }

    /// Tells the floor of the few things that come before it.
    fn raise_floor(&self, attempt: &mut Attempt) {
        if let Some(until) = self.outlook(&attempt.target.key).in_flight_until {
            attempt.floor.in_flight(until);
        }
        if let Some(at) = self.alerts.pauses().woke_at() {
            attempt.floor.woke(at, self.alerts.pauses().is_starved());
        }
    }

    /// Sends what is due by this node's own knowledge. No peer has confirmed an expiry, so one may be held.
    async fn force(&self, attempt: &mut Attempt) -> Verdict {
        let Some(content) = self.content_now(attempt, Answered::Few) else { return Verdict::NotDue(NotDue::default()) };
        if content.reason.is_none() {
            return self.nothing_to_send(attempt, content);
        }
        if let Err(wait) = self.admit(attempt, &content).await {
            return Verdict::Wait(wait);
        }
        let (log_count, limit) = (content.log_count(), self.believed(attempt, &content));
        self.peer.step(&attempt.target.key, Step::Force { log_count, limit });
        attempt.is_forced = true;
        Verdict::Go(content, self.permit(attempt))
    }

    /// Asks the peers, merges what they know, and claims the key if a notification is still due.
    async fn agree(&self, attempt: &mut Attempt) -> Verdict {
        let (prepared, settling) = (attempt.prepared.take(), self.peer.settling());
        let has_waited = settling.is_some();
        if let Some(settling) = settling {
            // A starved node never settles for long, and can still ask.
            attempt.is_forced |= timeout_at(attempt.floor.asks_at().unwrap_or(attempt.since), settling).await.is_err();
        }
        let Attempt { since, retry_at, .. } = *attempt;
        let prepared = prepared.filter(|_| !has_waited);
        let Some(mut content) = prepared.or_else(|| self.content_now(attempt, Answered::All)) else {
            return Verdict::NotDue(NotDue::default());
        };
        let (mut asked, mut rounds) = (false, 0);
        let wait = loop {
            // What is only logged waits for the back-off of no node: its group cannot close before it.
            let retry_at = retry_at.filter(|_| !content.log_only);
            let outlook = self.outlook(&attempt.target.key);
            let base = retry_at.unwrap_or_else(|| self.first_base(&attempt.target, &content, outlook, since));
            if base > since && retry_at.is_none() {
                attempt.floor.not_before(base + self.peer.position().wait);
            }
            // An Alertmanager that has begun to wait does not move up when a member leaves. This node would move into its turn.
            attempt.delay = if outlook.delay.is_zero() { Duration::ZERO } else { attempt.delay.max(outlook.delay) };
            let key = &attempt.target.key;
            let mut others = self.peer.others(key, content.log_count(), base, attempt.delay);
            let skips_back_off = content.log_only && outlook.failures > 0;
            others.turn = others.turn.min(if skips_back_off { since } else { attempt.floor.moment() });
            let now = self.clock.monotonic();
            let wait = |until, reason| Wait { until, reason };
            // The receiver of this name may be somebody else here, so the peer keeps the message for as long as it retries.
            if let Some(until) = outlook.retried_until.filter(|_| content.is_takeover && !content.log_only) {
                attempt.floor.not_before(until);
                let owed = attempt
                    .target
                    .group
                    .lock()
                    .pending(key)
                    .and_then(|pending| pending.owed.first_deadline(content.seen.as_deref()));
                break wait(owed.map_or(until, |deadline| deadline.min(until)), WaitReason::PeerRetries);
            }
            match decide(&Situation { now, is_due: content.reason.is_some(), tick: since, retry_at, others, asked }) {
                Decision::Skip => return self.nothing_to_send(attempt, content),
                Decision::Wait(until) if others.claim_until == Some(until) => break wait(until, WaitReason::Claimed),
                Decision::Wait(until) if retry_at == Some(until) => break wait(until, WaitReason::BackOff),
                Decision::Wait(until) => break wait(until, WaitReason::Position),
                Decision::Send if self.peer.step(key, Step::Begin { log_count: content.log_count() }) => {
                    return Verdict::Go(content, self.permit(attempt));
                }
                // A peer got there first. The next pass finds its claim, or asks again.
                Decision::Send if rounds < ROUNDS_MAX => {
                    self.peer.end(key, End::SteppedBack);
                    asked = false;
                }
                Decision::Send => break wait(now + PAUSE, WaitReason::Claimed),
                Decision::Ask => {
                    if rounds == 0
                        && let Err(wait) = self.admit(attempt, &content).await
                    {
                        break wait;
                    }
                    (asked, rounds) = (true, rounds + 1);
                    if self.peer.is_alone() {
                        continue;
                    }
                    let answers = asking_span().enter(self.peer.ask(self.question(attempt, &content))).await;
                    match self.content_now(attempt, answers) {
                        Some(merged) => content = merged,
                        None => return Verdict::NotDue(NotDue::default()),
                    }
                }
            }
        };
        Verdict::Wait(wait)
    }

    /// Asks a paced integration for room in its next message.
    async fn admit(&self, attempt: &mut Attempt, content: &Content) -> Result<(), Wait> {
        let Target { integration, key, .. } = &attempt.target;
        if !integration.notifier.is_paced() || content.log_only {
            return Ok(());
        }
        // Unreachable peers keep their share of the rate: they may be sending behind a partition.
        let nodes =
            self.peer.order(key, content.log_count()).nodes.len().max(1) + self.peer.members().unreachable.len();
        let Err(until) = integration.notifier.admit(&content.notification, nodes, attempt.failures > 0).await else {
            return Ok(());
        };
        attempt.floor.not_before(until);
        Err(Wait { until, reason: WaitReason::BackOff })
    }

    /// The instant from which positions count. A node that has just started lacks some alerts, so it may start a group
    /// over that the Alertmanagers continue. Their positions count from their next flush.
    fn first_base(&self, target: &Target, content: &Content, outlook: Outlook, since: Instant) -> Instant {
        let Some(entry) = content.seen.as_ref().filter(|_| outlook.follows_alertmanagers) else {
            // The Alertmanagers got these alerts first, so their turns have begun already.
            let is_late = content.reason == Some(Reason::FirstNotification)
                && content.notification.alerts.iter().any(|alert| alert.starts_at < self.started_at);
            // The nodes that got the post go first. Their receiver of this name may be somebody else.
            let position = self.peer.position();
            let base = if content.is_takeover {
                since + position.takeover
            } else if content.is_page() && outlook.failures == 0 {
                since.checked_sub(position.head_start).unwrap_or(since)
            } else {
                since
            };
            return base + if is_late { position.delay_to_go_last } else { Duration::ZERO };
        };
        let due_at = self.clock.now() - delta(self.clock.monotonic().saturating_duration_since(since));
        let after = entry.due_at.clamp(due_at - FLUSH_LATENESS, due_at);
        let flush = schedule::next_after(entry.due_at, after, target.route.route.group_interval);
        since + (flush - due_at).to_std().unwrap_or_default()
    }

    fn nothing_to_send(&self, attempt: &mut Attempt, content: Content) -> Verdict {
        if let Some(until) = content.ends_wait_until {
            attempt.floor.in_flight(until);
            return Verdict::Wait(Wait { until, reason: WaitReason::Claimed });
        }
        let held = content.held_until.map(|until| HeldEnds { until, peers: self.peer.members().unreachable });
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
            limit: self.believed(attempt, content),
        }
    }

    /// After how long this node cuts its request off. The limit doubles with each such attempt, for a receiver that is merely
    /// slow; one that is known to be faster gets no longer than Alertmanager would give it.
    fn permit(&self, attempt: &Attempt) -> Permit {
        let Target { integration, route, key, .. } = &attempt.target;
        let doubled = attempt.limit.max(self.outlook(key).limit.unwrap_or_default());
        let plausible = integration.pace.lock().plausible();
        let limit =
            plausible.map_or(doubled, |time| doubled.min(time.max(ATTEMPT_LIMIT).max(route.route.group_interval)));
        Permit { peer: self.peer.clone(), limit: limit.max(integration.timeout + PAUSE), is_lent: false }
    }

    /// The limit of the claim, which peers believe for [`OVERDUE`] longer. They take a new firing over when the receiver has
    /// had the time that it may plausibly need, and at least the peer timeout; nothing else is worth a duplicate.
    fn believed(&self, attempt: &Attempt, content: &Content) -> Duration {
        let (integration, limit) = (&attempt.target.integration, self.permit(attempt).limit);
        let plausible =
            integration.pace.lock().plausible().filter(|_| content.is_page() && !integration.notifier.is_paced());
        let least = self.peer.position().peer_timeout.max(integration.timeout);
        plausible.map_or(limit, |time| time.max(least).saturating_sub(OVERDUE).min(limit))
    }

    /// The content of this moment; `None` if the group was removed.
    fn content_now(&self, attempt: &mut Attempt, answered: Answered) -> Option<Content> {
        let (target, absence) = (&attempt.target, Absence { answered, ..self.alerts.absence() });
        let ends_wait_until = self.outlook(&target.key).ends_wait_until;
        let state = &mut *target.group.lock();
        attempt.flush = Some(state.flushes);
        // A group that has started over sends nothing before its first flush.
        state.schedule.flushed_at().filter(|_| !state.removed)?;
        let found = mute::evaluate(state, &self.composer.silences, &absence, self.clock.now());
        Some(self.composer.content(target, state, &found, self.nflog.peek(&target.key), ends_wait_until))
    }
}

impl Permit {
    /// How long the request may take in all.
    pub fn limit(&self) -> Duration {
        self.limit
    }

    /// The request has sent nothing since `began`. It goes on trying, but after a few seconds the peers may try too.
    pub fn still_connecting(&mut self, target: &Target, content: &Content, began: Instant, now: Instant) {
        if now - began >= CONNECT_FIRST.min(self.peer.position().peer_timeout)
            && !std::mem::replace(&mut self.is_lent, true)
        {
            let (is_takeover, limit, log_count) = (content.is_takeover, self.limit, content.log_count());
            let failing = Failing {
                retry_at: now,
                hand_over: true,
                permanent: false,
                is_takeover,
                given_up: false,
                limit,
                log_count,
            };
            self.peer.end(&target.key, End::Failed(failing));
        }
    }

    /// The request is in flight, so the peers have to wait for it.
    pub fn connected(&mut self, target: &Target, content: &Content) {
        if std::mem::take(&mut self.is_lent) {
            self.peer.step(&target.key, Step::Force { log_count: content.log_count(), limit: self.limit });
        }
    }

    /// The receiver has the whole message: raises the limit, so that the peers wait longer too.
    pub fn extend(&mut self, target: &Target, limit: Duration) {
        self.limit = self.limit.max(limit);
        self.peer.step(&target.key, Step::Extend(limit));
    }
}

/// One round of asking the peers.
fn asking_span() -> Span {
    trace::child("notify.WaitStage.Exec")
}
