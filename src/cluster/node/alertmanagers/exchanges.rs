//! Schedules the push-pulls with Alertmanagers: one at a time for each address, with a pause between them. No I/O.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use tokio::time::Instant;

use super::link::PAUSE_FACTOR;

const ADDRESSES_MAX: usize = 512;
/// The maximum number of concurrent push-pulls. Each holds a copy of the state in memory.
const RUNNING_MAX: usize = 8;
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct Exchanges(BTreeMap<SocketAddr, Exchange>);

struct Exchange {
    is_wanted: bool,
    /// The earliest time at which the next push-pull may start, or `None` while one is running.
    next_at: Option<Instant>,
}

impl Exchanges {
    /// Requests a push-pull with `to`. If one is already running, another follows it.
    pub fn request(&mut self, to: SocketAddr, now: Instant) {
        if self.0.len() < ADDRESSES_MAX || self.0.contains_key(&to) {
            let exchange = self.0.entry(to).or_insert(Exchange { is_wanted: true, next_at: Some(now) });
            exchange.is_wanted = true;
        }
    }

    /// Returns the addresses whose push-pull is due, and marks those push-pulls as running.
    pub fn take_due(&mut self, now: Instant) -> Vec<SocketAddr> {
        let may_start = |exchange: &Exchange| exchange.next_at.is_some_and(|at| at <= now);
        self.0.retain(|_, exchange| exchange.is_wanted || !may_start(exchange));

        let running = self.0.values().filter(|exchange| exchange.next_at.is_none()).count();
        let free = RUNNING_MAX.saturating_sub(running);

        let mut due = Vec::new();
        for (to, exchange) in self.0.iter_mut().filter(|(_, exchange)| may_start(exchange)).take(free) {
            *exchange = Exchange { is_wanted: false, next_at: None };
            due.push(*to);
        }
        due
    }

    pub fn on_ended(&mut self, to: SocketAddr, started: Instant, now: Instant) {
        if let Some(exchange) = self.0.get_mut(&to) {
            let pause = now.saturating_duration_since(started) * PAUSE_FACTOR;
            exchange.next_at = Some(now + pause.clamp(PAUSE_MIN, PAUSE_MAX));
        }
    }
}
