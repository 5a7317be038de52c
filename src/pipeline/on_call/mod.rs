//! The periodic *sweep* that extends acknowledgements, continues recurring silences, and watches for missing alerts and
//! failing receivers (docs/on-call.md).
//!
//! An *expected alert*, or *heartbeat*, is one that must keep arriving, such as `Watchdog`. An *alarm* is an alert that
//! Carillon raises itself: `ExpectedAlertMissing` or `NotificationUndelivered`.
//!
//! Every node sweeps, and all come to the same result. A sweep writes ordinary silences and alerts, which expire when
//! no node renews them. The rules are in `silence::renewal` and in `expected`, and `routes` reads from the
//! configuration which alerts are expected. `undelivered` runs its own, more frequent sweeps in between.

mod alarm_post;
mod expected;
mod routes;
mod undelivered;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use self::{
    expected::{AlarmPost, Heartbeat},
    undelivered::{UndeliveredWatcher, WatchParts},
};
use crate::{
    alert::{Change, Entry, FingerprintMap, Labels, own::is_undelivered_alarm},
    base::{
        clock::{Clock, Time, delta},
        durations::GRACE_MAX,
    },
    config::Loaded,
    pipeline::{intake::Intake, notify::Peer},
};

pub use self::{
    expected::{ExpectedAlert, ExpectedState, expected_alerts},
    routes::{EXPECTED_LABEL, Expectations, MISSING_ALERT, RouteFault},
    undelivered::listed_as_undelivered,
};
pub use super::routing::watches::{WatchFault, Watched, has_fallback, is_watched};

const INTERVAL: Duration = Duration::from_secs(15);
/// How long after an expected alert was configured a warning is logged, if it has never arrived.
const NEVER_RECEIVED_AFTER: Duration = Duration::from_secs(15 * 60);
/// How long a resolved `NotificationUndelivered` is kept from garbage collection. A node that fails later to deliver
/// the same alerts must still see that they were reported.
const ALARM_KEPT: Duration = Duration::from_secs(15 * 60);

/// The dependencies and settings of a [`Sweeper`].
pub struct SweeperParts {
    pub clock: Clock,
    pub started_at: Time,
    pub config: Arc<ArcSwap<Loaded>>,
    pub intake: Intake,
    pub peer: Peer,
    pub external_url: Arc<str>,
    /// Whether the node runs with `--shadow.of`, and so only compares its decisions with an Alertmanager's. It then
    /// delivers nothing, and reports nothing as undelivered.
    pub is_shadow: bool,
    /// The value of `--data.retention`, which is also the longest time for which `ExpectedAlertMissing` fires.
    pub retention: Duration,
}

/// Periodically extends acknowledgements, continues recurring silences, and raises alerts for missing expected alerts
/// and undelivered notifications.
pub struct Sweeper {
    parts: SweeperParts,
    started: Instant,
    state: Mutex<BetweenSweeps>,
}

/// What the periodic check for missing expected alerts, such as `Watchdog`, remembers from one run to the next. None of
/// it has to survive a restart.
#[derive(Default)]
struct BetweenSweeps {
    config_hash: Option<u64>,
    expectations: Expectations,
    /// For each expected alert name, when to warn that it has never arrived. It is `None` once the alert has arrived or
    /// the warning was logged.
    warn_at: BTreeMap<String, Option<Instant>>,
    /// The resolved alerts that the check for missing expected alerts no longer needs, each with its `endsAt` at the
    /// last check. They may be garbage-collected unless their end has changed since.
    released: FingerprintMap<Option<Time>>,
    /// The `endsAt` with which each expected alert was last written to disk.
    saved: FingerprintMap<Option<Time>>,
    /// The heartbeat alerts, such as `Watchdog`, that expired while no route was configured to report their absence.
    /// Each has its `endsAt`. If such a route is added later, these old alerts must not raise `ExpectedAlertMissing`.
    retired: FingerprintMap<Option<Time>>,
}

impl Sweeper {
    #[must_use]
    pub fn new(parts: SweeperParts) -> Arc<Self> {
        Arc::new(Sweeper { started: parts.clock.monotonic(), parts, state: Mutex::default() })
    }

    /// Periodically extends acknowledgements, continues recurring silences, and checks for missing alerts and failed
    /// deliveries. Each round first waits until the node has exchanged state with its peers. It never returns.
    pub async fn run(self: Arc<Self>) {
        let SweeperParts { clock, intake, peer, external_url, .. } = &self.parts;
        let watch_parts = WatchParts { clock, started_at: self.parts.started_at, intake, peer, external_url };
        let mut watch = UndeliveredWatcher::default();
        loop {
            if let Some(settling) = peer.settling() {
                settling.await;
            }

            // Called for its side effect: after a pause, it starts the alerts' grace periods.
            let _ = intake.alerts.post_gaps();
            let now = clock.now();
            self.watch_expected(now);
            intake.silences.renew(now, || self.firing(now));

            let next = clock.coarse(clock.monotonic() + INTERVAL);
            if self.parts.is_shadow {
                intake.dispatcher.take_failed_first_attempts();
            } else {
                watch.sweep_until(next, &watch_parts).await;
            }
            tokio::time::sleep_until(next).await;
        }
    }

    /// Whether garbage collection has to keep this resolved alert, because raising or resolving `ExpectedAlertMissing`
    /// or `NotificationUndelivered` may still depend on it.
    #[must_use]
    pub fn still_needs(&self, entry: &Entry) -> bool {
        if is_undelivered_alarm(entry.labels()) {
            return !entry.resolved_at(self.parts.clock.now() - delta(ALARM_KEPT));
        }

        let state = self.state();
        !state.expectations.is_empty()
            && state.expectations.alarm_labels(entry.labels()).is_some()
            && state.released.get(&entry.fingerprint()) != Some(&entry.lock().ends_at)
    }

    /// Marks expired heartbeat alerts, such as `Watchdog`, whose absence no route is configured to report. If such a
    /// route is added later, the marked alerts do not raise `ExpectedAlertMissing`. They are then also deleted from the
    /// disk, so that they raise nothing after a restart either.
    ///
    /// The caller passes the `heartbeats` that are kept only for display on the web UI's wall screen.
    pub fn retire(&self, heartbeats: &[Arc<Entry>], now: Time) {
        let mut state = self.state();
        state.retired.retain(|fingerprint, _| self.parts.intake.alerts.get(*fingerprint).is_some());

        for entry in heartbeats {
            let alert = entry.alert();
            if alert.has_expired(now) && !state.expects(entry) {
                state.retired.insert(entry.fingerprint(), alert.ends_at);
            }
        }
    }

    /// Filters the alerts that are about to be written to disk. It removes the long-expired heartbeat alerts that were
    /// deleted from the disk, so that they raise no `ExpectedAlertMissing` after a restart (see [`Sweeper::retire`]).
    #[must_use]
    pub fn without_retired(&self, mut entries: Vec<Arc<Entry>>) -> Vec<Arc<Entry>> {
        let state = self.state();
        entries.retain(|entry| !(state.is_retired(entry, entry.lock().ends_at) && state.expects(entry)));
        entries
    }

    /// Locks and returns the sweeper's state. If the configuration has changed, it first reads from the routes again
    /// which alerts must keep arriving.
    fn state(&self) -> MutexGuard<'_, BetweenSweeps> {
        let mut state = crate::base::blocking::lock(&self.state);
        let loaded = self.parts.config.load();
        if state.config_hash != Some(loaded.hash) {
            state.config_hash = Some(loaded.hash);
            state.expect(Expectations::of(&loaded.config.route), self.parts.clock.monotonic());
        }
        state
    }

    fn firing(&self, now: Time) -> Vec<Labels> {
        let entries = self.parts.intake.alerts.snapshot();
        entries.iter().filter(|entry| entry.may_fire(now)).map(|entry| entry.labels().clone()).collect()
    }

    fn watch_expected(&self, now: Time) {
        let SweeperParts { clock, intake, retention, .. } = &self.parts;
        let mut state = self.state();
        let heartbeats = Heartbeat::all(&state.expectations, &intake.alerts, now);
        state.warn_of_unknown(&heartbeats, clock.monotonic());
        let unsaved = state.take_unsaved(&heartbeats, now);

        state.released.clear();
        let mut posts = Vec::new();
        let mut unwatched = Vec::new();
        for heartbeat in &heartbeats {
            let is_retired =
                heartbeat.sources.iter().all(|source| state.is_retired(&source.entry, source.alert.ends_at));
            match heartbeat.action(delta(*retention), now) {
                Some(AlarmPost::Raise(_)) if is_retired => {
                    state.release(heartbeat, now);
                    unwatched.extend(heartbeat.sources.iter().map(|source| source.entry.fingerprint()));
                }
                Some(AlarmPost::Raise(_)) if self.is_too_early_for(heartbeat) => {}
                Some(AlarmPost::Raise(post) | AlarmPost::Refresh(post) | AlarmPost::Resolve(post)) => posts.push(post),
                None => state.release(heartbeat, now),
            }
        }
        drop(state);

        if !unwatched.is_empty() {
            intake.persister.remove_unless(&unwatched, |entry| !entry.lock().has_expired(now));
        }
        if !unsaved.is_empty() {
            intake.persister.persist_changes(&unsaved);
        }
        if !posts.is_empty() {
            // `accept` itself counts and logs any post that it refuses.
            intake.accept(&posts, now);
        }
    }

    /// Whether it is too soon after this node's start to report `heartbeat` as missing. A sender whose last known post
    /// is from before the start gets [`GRACE_MAX`] to post again.
    fn is_too_early_for(&self, heartbeat: &Heartbeat) -> bool {
        let SweeperParts { clock, started_at, .. } = &self.parts;
        delta(clock.monotonic() - self.started) < GRACE_MAX
            && heartbeat.sources.iter().all(|source| source.alert.updated_at < *started_at)
    }
}

impl BetweenSweeps {
    fn expect(&mut self, expectations: Expectations, now: Instant) {
        let warn_at = |name: &str| self.warn_at.get(name).copied().unwrap_or(Some(now + NEVER_RECEIVED_AFTER));
        self.warn_at = expectations.names().map(|name| (name.to_owned(), warn_at(name))).collect();
        self.expectations = expectations;
    }

    fn expects(&self, entry: &Entry) -> bool {
        self.expectations.alarm_labels(entry.labels()).is_some()
    }

    fn is_retired(&self, entry: &Entry, end: Option<Time>) -> bool {
        self.retired.get(&entry.fingerprint()) == Some(&end)
    }

    fn warn_of_unknown(&mut self, heartbeats: &[Heartbeat], now: Instant) {
        for heartbeat in heartbeats.iter().filter(|known| !known.sources.is_empty() || known.alarm.is_some()) {
            if let Some(at) = self.warn_at.get_mut(heartbeat.name()) {
                *at = None;
            }
        }

        for (name, at) in &mut self.warn_at {
            if at.is_some_and(|at| at <= now) {
                *at = None;
                tracing::warn!(
                    alertname = %name,
                    "an expected alert has never been received; it is watched only after its first arrival"
                );
            }
        }
    }

    /// Returns the expected alerts whose `endsAt` has moved since they were last written to disk, and marks them as
    /// written.
    ///
    /// A refresh normally stays in the memory of one node. But a daily job does not post again after that node's crash,
    /// and the old end would then raise a false alarm.
    fn take_unsaved(&mut self, heartbeats: &[Heartbeat], now: Time) -> Vec<(Arc<Entry>, Change)> {
        let before = std::mem::take(&mut self.saved);
        let sources = heartbeats.iter().flat_map(|heartbeat| &heartbeat.sources);

        let mut unsaved = Vec::new();
        for source in sources.filter(|source| source.outlasts_grace(now)) {
            let fingerprint = source.entry.fingerprint();
            let end = source.alert.ends_at;
            self.saved.insert(fingerprint, end);
            if before.get(&fingerprint) != Some(&end) {
                unsaved.push((Arc::clone(&source.entry), Change::Changed));
            }
        }
        unsaved
    }

    /// Allows garbage collection of the resolved alerts in `heartbeat`. That is a pair of an alert that must keep
    /// arriving, such as `Watchdog`, and its `ExpectedAlertMissing`. The `ExpectedAlertMissing` is kept longer, because
    /// a resolved `Watchdog` on its own would raise it again.
    fn release(&mut self, heartbeat: &Heartbeat, now: Time) {
        let sources = || heartbeat.sources.iter().map(|source| &source.alert);
        let alarm = heartbeat.alarm.iter().filter(|alarm| {
            sources().all(|source| !source.resolved_at(now) && source.updated_at > alarm.newest_start())
        });

        let over = heartbeat.sources.iter().filter(|source| !source.entry.may_fire(now)).map(|source| &source.alert);
        let resolved = over.chain(alarm).filter(|alert| alert.resolved_at(now));
        self.released.extend(resolved.map(|alert| (alert.fingerprint(), alert.ends_at)));
    }
}
