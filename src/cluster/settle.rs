//! Decides when a node has *settled*, that is, caught up with its peers' state after a start or a pause of the process.
//! It also decides how long after the start stale DNS answers may still hide peers. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

use tokio::time::Instant;

use crate::base::durations::SEARCH_MAX;

/// How long a node that is catching up with its peers' state waits for unreachable peers, which may be starting too.
const GRACE: Duration = Duration::from_secs(5);
/// The number of failed attempts after which a peer counts as unreachable.
const ATTEMPTS: u32 = 2;

/// Decides when a node has caught up with its peers' state (*settled*) and may notify, by tracking its state exchanges.
#[derive(Debug)]
pub(super) struct Settle {
    since: Instant,
    /// When the node began to wait for its peers' state. A pause of the process during the wait does not reset it, so
    /// that a node that is paused repeatedly still stops waiting.
    waits_since: Instant,
    /// The maximum time to wait for the peers' state, from `--cluster.settle-timeout`.
    limit: Duration,
    /// The maximum time to wait for the peers' host names to resolve.
    resolve_limit: Duration,
    settled: bool,
    exchanged: BTreeSet<SocketAddr>,
    failures: BTreeMap<SocketAddr, u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Settled {
    /// State was exchanged with all peers. The value is their number.
    With(usize),
    /// The node stopped waiting for its peers' state without having reached the peers at these addresses.
    Without(Vec<SocketAddr>),
}

impl Settle {
    pub fn new(now: Instant, limit: Duration, resolve_limit: Duration) -> Self {
        Settle {
            since: now,
            waits_since: now,
            limit,
            resolve_limit: resolve_limit.min(limit),
            settled: false,
            exchanged: BTreeSet::new(),
            failures: BTreeMap::new(),
        }
    }

    pub fn is_settled(&self) -> bool {
        self.settled
    }

    /// Returns when the node last began to catch up with its peers' state: at its start, or for example after a pause.
    pub fn since(&self) -> Instant {
        self.since
    }

    /// Makes the node catch up with its peers' state again, and forgets which peers it has exchanged state with.
    pub fn start_over(&mut self, now: Instant) {
        if self.settled {
            self.waits_since = now;
        }

        self.since = now;
        self.settled = false;
        self.exchanged.clear();
        self.failures.clear();
    }

    pub fn exchanged(&mut self, address: SocketAddr) {
        if !self.settled {
            self.exchanged.insert(address);
        }
    }

    pub fn failed(&mut self, address: SocketAddr) {
        if !self.settled {
            *self.failures.entry(address).or_default() += 1;
        }
    }

    /// Whether a state exchange with each address in `wanted` has been tried, successfully or not.
    pub fn has_tried(&self, wanted: &BTreeSet<SocketAddr>) -> bool {
        wanted.iter().all(|address| self.exchanged.contains(address) || self.failures.contains_key(address))
    }

    /// Ends the wait for the peers' state (*settles* the node) once it has caught up or waited long enough. Returns the
    /// outcome on that one call, and `None` on all others.
    ///
    /// `wanted` holds the addresses to exchange state with. `resolved` says whether all host names have resolved, and
    /// `has_peers` whether any peer is configured.
    pub fn check(
        &mut self,
        now: Instant,
        wanted: &BTreeSet<SocketAddr>,
        resolved: bool,
        has_peers: bool,
    ) -> Option<Settled> {
        if self.settled {
            return None;
        }

        let waited = now.saturating_duration_since(self.waits_since);
        let missing: Vec<SocketAddr> = wanted.iter().filter(|a| !self.exchanged.contains(a)).copied().collect();
        let out_of_reach = |address: &SocketAddr| self.failures.get(address).is_some_and(|count| *count >= ATTEMPTS);
        let known = resolved || waited >= self.resolve_limit;

        let done = if wanted.is_empty() {
            !has_peers || (known && waited >= GRACE)
        } else if missing.is_empty() {
            known
        } else {
            known && waited >= GRACE && missing.iter().all(out_of_reach)
        };
        if !done && waited < self.limit {
            return None;
        }

        self.settled = true;
        Some(if missing.is_empty() { Settled::With(wanted.len()) } else { Settled::Without(missing) })
    }
}

/// Tracks how long after its start a node must expect peers that it has not found yet. A DNS cache may still return the
/// addresses of deleted pods, and so hide the real peers. This search can outlast the wait for the peers' state.
#[derive(Debug)]
pub(super) struct Search {
    /// When the search for peers after the node's start ends at the latest, or `None` once it is over.
    until: Option<Instant>,
    reached: BTreeSet<SocketAddr>,
}

impl Search {
    /// Starts the search for peers that stale DNS answers may hide. `limit` is `--cluster.settle-timeout`, which caps
    /// its length.
    pub fn new(now: Instant, limit: Duration) -> Self {
        Search { until: Some(now + limit.min(SEARCH_MAX)), reached: BTreeSet::new() }
    }

    pub fn until(&self) -> Option<Instant> {
        self.until
    }

    /// Records a state exchange with `address`, and lets the search for further peers end within `GRACE`. The search
    /// does not end at once, because the first peer found may have started without state too.
    pub fn exchanged(&mut self, address: SocketAddr, now: Instant) {
        if let Some(until) = &mut self.until {
            *until = (now + GRACE).min(*until);
            self.reached.insert(address);
        }
    }

    /// Ends the search for peers if its time is up, or if no configured peer is a host name (`has_names` is false). It
    /// also ends once all host names have `resolved` and all addresses in `wanted` were reached.
    pub fn check(&mut self, now: Instant, wanted: &BTreeSet<SocketAddr>, resolved: bool, has_names: bool) {
        let has_found_all = resolved && wanted.is_subset(&self.reached);
        self.until.take_if(|until| !has_names || has_found_all || *until <= now);
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests need a moment to start from")]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn addresses(count: u16) -> BTreeSet<SocketAddr> {
        (1..=count).map(|port| SocketAddr::from(([10, 0, 0, 1], port))).collect()
    }

    #[test]
    fn a_node_without_peers_is_settled_at_once() {
        let now = Instant::now();
        let mut settle = Settle::new(now, MINUTE, MINUTE);
        assert_eq!(settle.check(now, &BTreeSet::new(), true, false), Some(Settled::With(0)));
    }

    #[test]
    fn a_node_settles_when_it_has_exchanged_state_with_all_peers() {
        let now = Instant::now();
        let mut settle = Settle::new(now, MINUTE, MINUTE);
        let wanted = addresses(2);

        for address in &wanted {
            assert_eq!(settle.check(now, &wanted, true, true), None);
            settle.exchanged(*address);
        }
        assert_eq!(settle.check(now, &wanted, true, true), Some(Settled::With(2)));
    }

    #[test]
    fn a_node_that_is_paused_repeatedly_does_not_wait_for_ever() {
        let now = Instant::now();
        let mut settle = Settle::new(now, MINUTE, MINUTE);
        let nobody = BTreeSet::new();
        assert!(settle.check(now + GRACE, &nobody, true, true).is_some());

        for seconds in [10, 12, 14] {
            settle.start_over(now + Duration::from_secs(seconds));
            assert_eq!(settle.check(now + Duration::from_secs(seconds), &nobody, true, true), None);
        }
        assert!(settle.check(now + Duration::from_secs(15), &nobody, true, true).is_some());
    }

    #[test]
    fn unreachable_peers_are_waited_for_and_then_named() {
        let now = Instant::now();
        let mut settle = Settle::new(now, MINUTE, MINUTE);
        let wanted = addresses(1);
        let only = *wanted.first().unwrap();

        settle.failed(only);
        settle.failed(only);
        assert_eq!(settle.check(now, &wanted, true, true), None);
        assert_eq!(settle.check(now + GRACE, &wanted, true, true), Some(Settled::Without(vec![only])));

        settle.start_over(now + GRACE);
        assert_eq!(settle.check(now + GRACE + MINUTE, &wanted, true, true), Some(Settled::Without(vec![only])));
    }

    #[test]
    fn peers_are_searched_for_only_if_a_host_name_may_lead_to_another_node() {
        let now = Instant::now();
        let searches = |others, resolved, has_names| {
            let mut search = Search::new(now, MINUTE);
            search.check(now, &addresses(others), resolved, has_names);
            search.until().is_some()
        };

        assert!(searches(2, true, true), "the addresses may be old");
        assert!(searches(0, false, true), "a cache also keeps the answer that there is no such name");
        assert!(!searches(0, true, true), "an answer with only this node's address is up to date");
        assert!(!searches(2, true, false));
    }

    #[test]
    fn the_search_ends_with_the_last_peer_or_soon_after_the_first() {
        let now = Instant::now();
        let mut search = Search::new(now, MINUTE);
        let wanted = addresses(2);
        assert_eq!(search.until(), Some(now + SEARCH_MAX));

        for (address, until) in wanted.iter().zip([Some(now + GRACE), None]) {
            search.exchanged(*address, now);
            search.check(now, &wanted, true, true);
            assert_eq!(search.until(), until);
        }
    }
}
