//! Keeps the messages to one chat webhook or account below the service's rate limit, and merges notifications into
//! shared messages.
//!
//! Requests are evenly spaced, and each node of a cluster uses an equal share of the rate. So the limit holds without
//! coordination, also during a partition, and a restart adds at most one message. Two nodes can still send in the
//! same second, which Google Chat refuses. That message is retried.
//!
//! Notifications do not queue here. Before each request there is a short *round*, which admits as many notifications as
//! one message can carry. The others sleep in the dispatcher until the next round. They are not rendered yet, and the
//! peers have not been told that this node sends them. So a peer can take them over, and a new silence still applies.
//! An admitted notification first coordinates with the peers, and then [submits](Pacer::submit) its rendered text,
//! which becomes one part of the message.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::{
    FutureExt as _,
    future::{BoxFuture, Shared, WeakShared},
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

use super::{
    compose::Part,
    service::{Destination, Service},
};
use crate::{
    base::clock::Clock,
    integrations::{FailureReason, NotifyError, common::http_status},
};

/// The period over which one minute's quota of messages is spread. It is longer than a minute, because a request that
/// is delayed in transit could otherwise fall into the service's next minute and exceed the limit there.
const WINDOW: Duration = Duration::from_secs(63);
/// The length of an admission round: the short window in which notifications are accepted for the next chat message.
const ROUND: Duration = Duration::from_millis(250);
/// How long a new chat message waits for more notifications to join it before it is sent. The time covers the window in
/// which notifications are admitted ([`ROUND`]) and their coordination with the peers.
const GATHER: Duration = Duration::from_millis(500);
/// The longest that notifications, once accepted for a chat message, should wait for the rate limit. If a backlog of
/// requests would make them wait longer, accepting further notifications is postponed.
const LAG_MAX: Duration = Duration::from_secs(1);
/// The longest that a delivery attempt waits for the rate limit to allow its request. If the wait would be longer, the
/// attempt fails. This also bounds the number of unsent messages.
const WAIT_MAX: Duration = WINDOW;
/// The longest pause in sending that is honoured after a rate-limit error. DingTalk blocks a robot for this long.
const PAUSE_MAX: Duration = Duration::from_secs(600);
/// The longest interval between requests that is adopted from a server's rate-limit errors. If an error implies a
/// longer interval, sending pauses once, but does not slow down.
const LEARNED_MAX: Duration = Duration::from_secs(30);
/// How long sending stays slowed down to the rate that a server's last rate-limit error implied.
const LEARNED_FOR: Duration = Duration::from_mins(30);
/// The maximum number of notifications that are merged into one chat message. It is less than the number of attempts
/// that one integration may run at once.
const PARTS_MAX: usize = 50;
/// The maximum size of [`State::halves`]. When a chat refuses a merged message, it is retried as two halves, and that
/// map remembers which alert group belongs to which half.
const HALVES_MAX: usize = 1024;

/// The result of sending a message. On success it has the id of the message's thread, if there is one.
pub(super) type SendResult = Result<Option<String>, NotifyError>;
type SendFuture = BoxFuture<'static, SendResult>;

/// The rate limiters of all chat webhooks and accounts. There is one instance per process, so that they survive
/// reloads. Clones share the state.
#[derive(Clone, Default)]
pub struct Pacers(Arc<Mutex<HashMap<String, Arc<Pacer>>>>);

/// The rate limiter for one chat webhook or account. It spaces the requests evenly, and merges notifications that are
/// ready at the same time into one message.
pub(super) struct Pacer {
    clock: Clock,
    messages_per_minute: u32,
    has_server_specific_limit: bool,
    state: Mutex<State>,
}

struct State {
    /// The minimum time between two requests of this node.
    interval: Duration,
    /// The interval between requests that the server's last rate-limit error implied, and the time until which it
    /// applies.
    learned: Option<(Duration, Instant)>,
    accepted_at: Option<Instant>,
    next_request_at: Instant,
    next_round_at: Instant,
    /// The end of the pause that began when the service reported that its rate limit was exceeded.
    paused_until: Instant,
    round: Option<Round>,
    open: Vec<OpenMessage>,
    /// A merged message that the service refuses is split into two halves, which are retried separately
    /// ([`Pacer::split`]). This maps each affected alert group, by its [`Part::origin`], to the id of its half.
    halves: HashMap<u64, u64>,
    splits: u64,
}

/// Decides which notifications may be merged into one chat message: only those with equal keys.
#[derive(PartialEq)]
struct MergeKey {
    destination: Destination,
    half: Option<u64>,
}

/// A short time window in which notifications are collected for the next chat message. A notification can join only if
/// it may share a message with the others, that is, if its [`MergeKey`] equals `key`.
struct Round {
    until: Instant,
    key: MergeKey,
    /// The notifications accepted so far for the next chat message, rendered only to measure the message's size. Each
    /// is rendered again for sending, after the node has coordinated with its peers.
    parts: Vec<Arc<Part>>,
}

/// A chat message that is not sent yet, so that more notifications can still be merged into it. It refers to its
/// notifications and its request only weakly, because the waiting delivery attempts own them. Cancelling an attempt
/// thus removes its notification, and cancelling all attempts cancels the request.
struct OpenMessage {
    at: Instant,
    key: MergeKey,
    parts: Vec<Weak<Part>>,
    outcome: Option<WeakShared<SendFuture>>,
}

impl Pacers {
    pub(super) fn get(&self, service: &dyn Service, destination: &Destination, clock: &Clock) -> Arc<Pacer> {
        let address = format!("{} {}", service.name(), service.address(destination));
        let mut pacers = self.0.lock();
        if let Some(pacer) = pacers.get(&address) {
            return Arc::clone(pacer);
        }

        let now = clock.monotonic();
        pacers.retain(|_, pacer| Arc::strong_count(pacer) > 1 || pacer.state.lock().next_request_at > now);

        let pacer = Arc::new(Pacer::new(service, clock));
        pacers.insert(address, Arc::clone(&pacer));
        pacer
    }
}

impl Pacer {
    fn new(service: &dyn Service, clock: &Clock) -> Self {
        let now = clock.monotonic();
        let messages_per_minute = service.messages_per_minute();
        let state = State {
            interval: interval(messages_per_minute, 1),
            learned: None,
            accepted_at: None,
            next_request_at: now,
            next_round_at: now,
            paused_until: now,
            round: None,
            open: Vec::new(),
            halves: HashMap::new(),
            splits: 0,
        };

        Pacer {
            clock: clock.clone(),
            messages_per_minute,
            has_server_specific_limit: service.has_server_specific_limit(),
            state: Mutex::new(state),
        }
    }

    /// Checks whether the rate limit allows a notification to be accepted for a chat message now. If not, fails with
    /// the time at which to check again. A retry waits slightly longer than a first attempt, so that failing alert
    /// groups cannot crowd out the others.
    pub fn check_open(&self, is_retry: bool) -> Result<(), Instant> {
        let mut state = self.state.lock();
        let now = self.clock.monotonic();
        let from = state.next_round_at + if is_retry { ROUND / 2 } else { Duration::ZERO };

        match state.current_round(now) {
            Ok(Some(_)) => Ok(()),
            _ if now < from => Err(from),
            _ => Ok(()),
        }
    }

    /// Admits a notification to the next chat message, or fails with the time at which to ask again. `part` renders the
    /// notification, to measure whether it fits. `origin` identifies its alert group, and `nodes` is the number of
    /// nodes that share the rate limit.
    pub fn admit(
        &self,
        service: &dyn Service,
        destination: Destination,
        origin: u64,
        nodes: usize,
        part: impl FnOnce() -> Arc<Part>,
    ) -> Result<(), Instant> {
        let mut state = self.state.lock();
        state.learned.take_if(|(_, until)| *until <= self.clock.monotonic());
        let learned = state.learned.map_or(Duration::ZERO, |(interval, _)| interval);
        state.interval = interval(self.messages_per_minute, nodes).max(learned);

        let key = state.merge_key(destination, origin);
        if state.current_round(self.clock.monotonic())?.is_some_and(|round| round.key != key) {
            return Err(state.next_round_at);
        }

        // Templates may take long, so they are rendered without the lock.
        drop(state);
        let part = part();

        let mut state = self.state.lock();
        let now = self.clock.monotonic();
        match state.current_round(now)? {
            None => {
                state.round = Some(Round { until: now + ROUND, key, parts: vec![part] });
                state.next_round_at = now + state.interval;
                return Ok(());
            }
            Some(round) if round.key == key => {
                round.parts.push(part);
                if fits(service, &round.parts) {
                    return Ok(());
                }
                state.round = None;
            }
            Some(_) => {}
        }

        Err(state.next_round_at)
    }

    /// Adds the rendered notification `part` to a message that is waiting to be sent, and waits for that message's
    /// result. If no message can take it, starts a new one, and calls `send` for it when the rate limit allows.
    pub async fn submit(
        self: &Arc<Self>,
        service: &dyn Service,
        destination: Destination,
        part: Arc<Part>,
        send: impl FnOnce(Vec<Arc<Part>>) -> SendFuture + Send + 'static,
    ) -> SendResult {
        let outcome = {
            let mut state = self.state.lock();
            let now = self.clock.monotonic();
            let key = state.merge_key(destination, part.origin);
            state.open.retain(|message| message.parts.iter().any(|part| part.strong_count() > 0));

            let mut same_key = state.open.iter_mut().filter(|message| message.key == key);
            if let Some(outcome) = same_key.find_map(|message| message.join(service, &part)) {
                outcome
            } else {
                let at = state.book_request(now + GATHER)?;
                let outcome = Arc::clone(self).send_at(at, send).boxed().shared();
                state.open.push(OpenMessage {
                    at,
                    key,
                    parts: vec![Arc::downgrade(&part)],
                    outcome: outcome.downgrade(),
                });
                outcome
            }
        };

        outcome.await
    }

    /// Waits until the rate limit allows one more request, and reserves that request for the caller.
    pub async fn next_request(&self) -> Result<(), NotifyError> {
        let at = self.state.lock().book_request(self.clock.monotonic())?;
        sleep_until(at).await;
        self.check_not_paused()
    }

    /// Splits `parts`, the notifications of a refused message, into two halves that are retried in separate messages.
    /// Repeated splits isolate the notification that causes the refusal.
    pub fn split(&self, parts: &[Arc<Part>]) {
        let mut state = self.state.lock();
        if state.halves.len() >= HALVES_MAX {
            state.halves.clear();
        }

        state.splits += 1;
        for (index, part) in parts.iter().enumerate() {
            let half = 2 * state.splits + u64::from(index < parts.len() / 2);
            state.halves.insert(part.origin, half);
        }
    }

    async fn send_at(self: Arc<Self>, at: Instant, send: impl FnOnce(Vec<Arc<Part>>) -> SendFuture) -> SendResult {
        sleep_until(at).await;

        let message = self.state.lock().open.extract_if(.., |message| message.at == at).next();
        let mut parts = message.map(|message| message.live_parts()).unwrap_or_default();
        parts.sort_by(|a, b| (!a.is_firing, &a.title, &a.id).cmp(&(!b.is_firing, &b.title, &b.id)));

        self.check_not_paused()?;
        let outcome = send(parts.clone()).await;
        self.record_outcome(&outcome, &parts);
        outcome
    }

    /// Updates the rate limiter with the `outcome` of sending a message that held the notifications `parts`. A
    /// rate-limit error pauses sending for as long as the service demands. A success lets alert groups that were kept
    /// apart after a refusal ([`Pacer::split`]) share messages with any group again.
    fn record_outcome(&self, outcome: &SendResult, parts: &[Arc<Part>]) {
        let mut state = self.state.lock();
        let now = self.clock.monotonic();

        match outcome {
            Ok(_) => {
                state.accepted_at = Some(now);
                for part in parts {
                    state.halves.remove(&part.origin);
                }
            }
            Err(NotifyError { reason: FailureReason::RateLimited, retry_after: Some(pause), .. }) => {
                let until = now + PAUSE_MAX.min(*pause);
                state.pause(until);

                // The interval that the server demands runs from the last accepted message to the end of the pause.
                let demanded = state.accepted_at.map(|accepted| until.saturating_duration_since(accepted));
                if self.has_server_specific_limit
                    && let Some(interval) = demanded
                    && interval <= LEARNED_MAX
                {
                    state.learned = Some((interval, now + LEARNED_FOR));
                }
            }
            Err(_) => {}
        }
    }

    fn check_not_paused(&self) -> Result<(), NotifyError> {
        let left = self.state.lock().paused_until.saturating_duration_since(self.clock.monotonic());
        if left.is_zero() { Ok(()) } else { Err(rate_limited(left)) }
    }
}

impl State {
    /// Returns the current round, the short window in which notifications are admitted to the next message. Returns
    /// `None` if no round is open but one may start now. Fails with the next round's start time if it is too early.
    fn current_round(&mut self, now: Instant) -> Result<Option<&mut Round>, Instant> {
        self.round.take_if(|round| round.until <= now);
        if self.round.is_none() && now < self.next_round_at { Err(self.next_round_at) } else { Ok(self.round.as_mut()) }
    }

    fn merge_key(&self, destination: Destination, origin: u64) -> MergeKey {
        MergeKey { destination, half: self.halves.get(&origin).copied() }
    }

    /// Reserves and returns the first time, at `earliest` or later, at which the rate limit allows a request. Fails if
    /// the wait would exceed [`WAIT_MAX`].
    fn book_request(&mut self, earliest: Instant) -> Result<Instant, NotifyError> {
        let at = self.next_request_at.max(earliest);
        if at > earliest + WAIT_MAX {
            return Err(rate_limited(at - earliest));
        }

        self.next_request_at = at + self.interval;
        if self.next_request_at > self.next_round_at + LAG_MAX {
            self.next_round_at = self.next_request_at - GATHER;
        }
        Ok(at)
    }

    fn pause(&mut self, until: Instant) {
        self.round = None;
        for at in [&mut self.paused_until, &mut self.next_request_at, &mut self.next_round_at] {
            *at = until.max(*at);
        }
    }
}

impl OpenMessage {
    fn live_parts(&self) -> Vec<Arc<Part>> {
        self.parts.iter().filter_map(Weak::upgrade).collect()
    }

    /// Adds the rendered notification `part` to this unsent message, and returns a future for the result of sending it.
    /// Returns `None` if `part` does not fit, or if the message was cancelled.
    fn join(&mut self, service: &dyn Service, part: &Arc<Part>) -> Option<Shared<SendFuture>> {
        let outcome = self.outcome.as_ref()?;
        let mut parts = self.live_parts();
        parts.push(Arc::clone(part));
        if !fits(service, &parts) {
            return None;
        }

        let outcome = outcome.upgrade()?;
        self.parts.push(Arc::downgrade(part));
        Some(outcome)
    }
}

fn fits(service: &dyn Service, parts: &[Arc<Part>]) -> bool {
    parts.len() <= PARTS_MAX && service.fits(parts)
}

/// Returns the time between two requests of one node when `nodes` nodes share the rate. Each node gets a whole number
/// of messages a minute, because fractions would add up to more than the limit in some minutes.
fn interval(messages_per_minute: u32, nodes: usize) -> Duration {
    let nodes = u32::try_from(nodes).unwrap_or(u32::MAX).max(1);
    WINDOW / (messages_per_minute / nodes).max(1)
}

fn rate_limited(wait: Duration) -> NotifyError {
    let message = format!("the chat's rate limit allows no message for {} s", wait.as_secs());
    NotifyError {
        retry: true,
        reason: FailureReason::RateLimited,
        retry_after: Some(wait),
        ..http_status::refused(&message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shares_of_all_nodes_stay_within_the_rate_with_two_seconds_of_delay() {
        assert_eq!(interval(18, 3), Duration::from_millis(10_500));
        for nodes in 1..=18 {
            let each = 62_000_u128.div_ceil(interval(18, nodes).as_millis());
            assert!(each * nodes as u128 <= 18, "{nodes}");
        }
    }
}
