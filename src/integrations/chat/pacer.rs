//! Keeps the messages to one chat address below the service's rate limit, and merges notifications into shared
//! messages.
//!
//! Requests are evenly spaced, and each node of a cluster uses an equal share of the rate. So the limit holds without
//! coordination, also during a partition, and a restart adds at most one message.
//!
//! Notifications do not queue here. Before each request there is a short *round*, which admits as many notifications as
//! one message can carry. The others sleep in the dispatcher until the next round. They have not claimed the sending
//! from their peers and hold no rendered content, so a peer can take them over, and a new silence still applies. An
//! admitted notification first coordinates with the peers, and then [submits](Pacer::submit) its rendered *part*.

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

/// The interval over which a minute's messages are spread: a minute, plus a margin for requests that are delayed in
/// transit. Without the margin, each node could get one more message into the service's minute.
const WINDOW: Duration = Duration::from_secs(63);
/// The length of a round, which is the time during which notifications are admitted to the next message.
const ROUND: Duration = Duration::from_millis(250);
/// The time that a message waits for more parts. It covers a round, and the time to coordinate with the peers.
const GATHER: Duration = Duration::from_millis(500);
/// The maximum time by which the next free request may lag behind the next round. Beyond it, the round is postponed.
const LAG_MAX: Duration = Duration::from_secs(1);
/// The maximum time that an attempt waits for its request before it fails. This also bounds the number of open
/// messages.
const WAIT_MAX: Duration = WINDOW;
/// The longest pause that a service can ask for. It is the length of DingTalk's block.
const PAUSE_MAX: Duration = Duration::from_secs(600);
/// The longest request interval that is learned from the waits that a server demands.
const LEARNED_MAX: Duration = Duration::from_secs(30);
/// The time for which a learned interval applies after the server's last demand.
const LEARNED_FOR: Duration = Duration::from_mins(30);
/// The maximum number of parts in one message. It is less than the number of concurrent attempts per integration.
const PARTS_MAX: usize = 50;
/// The maximum number of entries in [`State::halves`].
const HALVES_MAX: usize = 1024;

/// The result of sending a message. On success it has the id of the message's thread, if there is one.
pub(super) type SendResult = Result<Option<String>, NotifyError>;
type SendFuture = BoxFuture<'static, SendResult>;

/// The rate limiters of all chat addresses. There is one instance per process, so that they survive reloads. Clones
/// share the state.
#[derive(Clone, Default)]
pub struct Pacers(Arc<Mutex<HashMap<String, Arc<Pacer>>>>);

/// The rate limiter for one chat address.
pub(super) struct Pacer {
    clock: Clock,
    messages_per_minute: u32,
    has_server_specific_limit: bool,
    state: Mutex<State>,
}

struct State {
    /// The minimum time between two requests of this node.
    interval: Duration,
    /// The request interval that was learned from the server's waits, and the time at which it expires.
    learned: Option<(Duration, Instant)>,
    accepted_at: Option<Instant>,
    next_request_at: Instant,
    next_round_at: Instant,
    /// The end of the pause that began when the service reported that its rate limit was exceeded.
    paused_until: Instant,
    round: Option<Round>,
    open: Vec<OpenMessage>,
    /// For each group of a refused message, by [`Part::origin`], the id of the half that it was put in. See
    /// [`Pacer::split`].
    halves: HashMap<u64, u64>,
    splits: u64,
}

/// Parts with equal keys can share a message.
#[derive(PartialEq)]
struct MergeKey {
    destination: Destination,
    half: Option<u64>,
}

/// A short window before a request, in which notifications with the same `key` are admitted to one message.
struct Round {
    until: Instant,
    key: MergeKey,
    /// The admitted parts, which serve only to measure the message's size. Each attempt renders its part again after it
    /// has coordinated with the peers.
    parts: Vec<Arc<Part>>,
}

/// A message that is not sent yet and still accepts parts. It holds only weak references, and the attempts own the
/// parts and the request. So a cancelled attempt withdraws its part, and the last one to go cancels the request.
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

    /// Checks that a round of admissions is open or can start. Otherwise fails with the time at which to ask again. A
    /// retry may start a round a little later than a first attempt, so that groups that keep failing do not use up the
    /// rate.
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

    /// Admits a notification to the next message, or fails with the start time of the next round. `part` renders the
    /// notification, to measure whether it fits.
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

    /// Adds `part` to an open message, or opens a new message that `send` will send. Waits for that message's result.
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

    /// Waits until one more request may be sent.
    pub async fn next_request(&self) -> Result<(), NotifyError> {
        let at = self.state.lock().book_request(self.clock.monotonic())?;
        sleep_until(at).await;
        self.check_not_paused()
    }

    /// Splits the `parts` of a refused message into two halves, whose retries never share a message. Repeated splits
    /// isolate the part that causes the refusal.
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

    /// Updates the state after a request. Success clears the splits of `parts`. A rate-limit error pauses the address
    /// for as long as the service demands.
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
    /// Returns the open round, or `None` if a new one can start now. Otherwise fails with the start time of the next
    /// round.
    fn current_round(&mut self, now: Instant) -> Result<Option<&mut Round>, Instant> {
        self.round.take_if(|round| round.until <= now);
        if self.round.is_none() && now < self.next_round_at { Err(self.next_round_at) } else { Ok(self.round.as_mut()) }
    }

    fn merge_key(&self, destination: Destination, origin: u64) -> MergeKey {
        MergeKey { destination, half: self.halves.get(&origin).copied() }
    }

    /// Reserves the first free time slot for a request, at `earliest` or later. Fails if the wait would exceed
    /// [`WAIT_MAX`].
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

    /// Adds `part` to this message, and returns the future of the message's result. Returns `None` if the part does not
    /// fit, or if the message was cancelled.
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
