//! A snapshot of all alerts with their states and groups. Each request takes a new one. With many alerts, a snapshot is
//! cached for two seconds and shared between requests.

pub(super) mod failing;
mod peer_failures;
pub(super) mod restored;
mod shown;

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use arc_swap::ArcSwap;
use chrono::TimeDelta;
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    task::{JoinHandle, JoinSet},
    time::Instant,
};

pub use self::shown::{AlertState, Group, ShownAlert};
use self::{failing::FailingReceiver, peer_failures::PeerFailures, restored::Waiting};
use super::severities::Severity;
use crate::{
    alert::{Entry, Fingerprint, FingerprintMap, Labels, has_heartbeat_name},
    base::clock::{Clock, Time},
    config::Loaded,
    pipeline::{dispatch::Dispatcher, on_call::Expectations},
    state::{
        alert_store::Alerts,
        silence::{Silence, SilenceId, Silences},
    },
    web::api::Handles,
};

/// With at least this many alerts, a snapshot of them is cached and shared between requests.
const CACHE_FROM: usize = 5_000;
const CACHE_AGE_MAX: Duration = Duration::from_secs(2);
/// The maximum age of a cached snapshot of the alerts that is still used to suggest completions for a filter.
const STALE_AGE_MAX: Duration = Duration::from_secs(300);
/// The name of an alert that kube-prometheus fires only to inhibit other alerts.
const INFO_INHIBITOR: &str = "InfoInhibitor";

/// All unresolved alerts, each once, and their groups.
pub struct Snapshot {
    pub now: Time,
    /// Whether acknowledgements are enabled. See [`Silences::may_acknowledge`].
    pub may_acknowledge: bool,
    pub alerts: Vec<ShownAlert>,
    pub groups: Vec<Group>,
    /// The alerts that are still in a group, and whose `endsAt` has passed without a sender resolving them.
    pub expired: BTreeMap<Fingerprint, Arc<Entry>>,
    by_fingerprint: FingerprintMap<usize>,
    /// The silences that currently silence at least one alert, by id.
    pub silences: HashMap<SilenceId, Arc<Silence>>,
    /// The number of alerts that each of `silences` matches.
    pub silenced_counts: HashMap<SilenceId, usize>,
    pub failing: Vec<FailingReceiver>,
    pub waiting: Waiting,
    /// When any alert was last posted or refreshed.
    pub last_update: Option<Time>,
    firing: usize,
}

impl Snapshot {
    fn of(sources: &Sources) -> Self {
        let now = sources.clock.now();
        let inhibitor = sources.dispatcher.inhibitor();
        let expected = Expectations::of(&sources.config.load().config.route);
        let infos = sources.dispatcher.each_group_snapshot(now);
        let (_, groups_max) = infos.size_hint();
        let mut snapshot = Snapshot {
            now,
            may_acknowledge: sources.silences.may_acknowledge(),
            alerts: Vec::with_capacity(sources.alerts.len()),
            groups: Vec::with_capacity(groups_max.unwrap_or(0)),
            expired: BTreeMap::new(),
            by_fingerprint: FingerprintMap::with_capacity_and_hasher(sources.alerts.len(), Default::default()),
            silences: HashMap::new(),
            silenced_counts: HashMap::new(),
            failing: Vec::new(),
            waiting: Waiting::default(),
            last_update: None,
            firing: 0,
        };

        for mut info in infos {
            let entries = std::mem::take(&mut info.entries);
            let index = snapshot.groups.len();
            let unmuted = info.muted_by.is_none();
            let mut members = Vec::with_capacity(entries.len());

            for entry in entries {
                if let Some(at) = snapshot.by_fingerprint.get(&entry.fingerprint()).copied() {
                    if let Some(alert) = snapshot.alerts.get_mut(at) {
                        alert.is_unmuted |= unmuted;
                        alert.more_groups.push(index);
                    }
                    members.push(at);
                    continue;
                }

                let alert = entry.lock();
                let ends_at = alert.ends_at;
                let updated_at = alert.updated_at;
                // An alert that is posted with only `endsAt` gets that time as its start, so show when it arrived
                // instead.
                let starts_at = if alert.starts_at > updated_at { alert.accepted_at } else { alert.starts_at };
                drop(alert);

                if ends_at.is_some_and(|end| end < now) {
                    if !entry.lock().explicit {
                        snapshot.expired.insert(entry.fingerprint(), Arc::clone(&entry));
                    }
                    info.entries.push(entry);
                    continue;
                }

                snapshot.last_update = snapshot.last_update.max(Some(updated_at));
                let fingerprint = entry.fingerprint();
                members.push(snapshot.alerts.len());
                snapshot.by_fingerprint.insert(fingerprint, snapshot.alerts.len());
                snapshot.alerts.push(ShownAlert {
                    severity: Severity::of(entry.labels()),
                    is_heartbeat: is_heartbeat(entry.labels(), &expected),
                    starts_at,
                    unconfirmed_until: entry.unconfirmed_until().filter(|until| *until > now),
                    silenced_by: sources.silences.silenced_by(fingerprint, entry.labels(), now),
                    is_acknowledged: false,
                    inhibited_by: inhibitor.inhibited_by(entry.labels(), now),
                    is_unmuted: unmuted,
                    group: index,
                    more_groups: Vec::new(),
                    entry,
                });
            }

            if !members.is_empty() {
                let id = info.id();
                // Groups without labels are not merged, because only the route says what their alerts have in common.
                let merged_id = if info.labels.is_empty() { id } else { info.labels.fingerprint() };
                snapshot.groups.push(Group { id, info, members, merged_id, failure: None, failed_tries: Vec::new() });
            }
        }

        snapshot.find_silences(&sources.silences);
        snapshot.failing =
            failing::find(&sources.dispatcher, &sources.peer_failures, &mut snapshot.groups, &snapshot.alerts, now);
        snapshot.waiting = restored::find(&sources.dispatcher, &snapshot.groups, &snapshot.alerts, now);

        let is_counted =
            |alert: &&ShownAlert| alert.is_acknowledged || (alert.state() == AlertState::Active && !alert.is_heartbeat);
        snapshot.firing = snapshot.alerts.iter().filter(is_counted).count();
        snapshot
    }

    fn find_silences(&mut self, silences: &Silences) {
        for alert in &mut self.alerts {
            for id in &alert.silenced_by {
                if !self.silences.contains_key(id)
                    && let Some((silence, _)) = silences.get(id.as_str())
                {
                    self.silences.insert(id.clone(), silence);
                }

                *self.silenced_counts.entry(id.clone()).or_default() += 1;
                alert.is_acknowledged |= self.silences.get(id).is_some_and(|s| s.acknowledgement().is_some());
            }
        }
    }

    pub fn silences_of<'s>(&'s self, alert: &'s ShownAlert) -> impl Iterator<Item = &'s Silence> {
        alert.silenced_by.iter().filter_map(|id| self.silences.get(id).map(Arc::as_ref))
    }

    /// Returns the newest acknowledgement of `alert`. There can be several, since one person can take over from
    /// another.
    pub fn acknowledgement<'s>(&'s self, alert: &'s ShownAlert) -> Option<&'s Silence> {
        self.silences_of(alert)
            .filter(|silence| silence.acknowledgement().is_some())
            .max_by_key(|silence| silence.starts_at)
    }

    pub fn find(&self, fingerprint: Fingerprint) -> Option<&ShownAlert> {
        self.by_fingerprint.get(&fingerprint).and_then(|at| self.alerts.get(*at))
    }

    /// The groups of an alert, in the order of their routes.
    pub fn groups_of(&self, alert: &ShownAlert) -> Vec<&Group> {
        let mut groups: Vec<&Group> = alert.group_indices().filter_map(|index| self.groups.get(index)).collect();
        groups.sort_by_key(|group| group.info.route_index);
        groups
    }

    pub fn group(&self, id: Fingerprint) -> Option<&Group> {
        self.groups.iter().find(|group| group.id == id)
    }

    /// The number of alerts that are active or acknowledged, without heartbeats.
    pub fn firing(&self) -> usize {
        self.firing
    }
}

/// Whether the alert is a heartbeat, which fires when all is well. Its receiver plays no part, so that a real alert
/// that is routed to the heartbeats' receiver by mistake stays visible.
fn is_heartbeat(labels: &Labels, expected: &Expectations) -> bool {
    let name = labels.get("alertname").unwrap_or_default();
    has_heartbeat_name(name) || name == INFO_INHIBITOR || expected.names().any(|other| other == name)
}

/// Takes snapshots, and caches large ones.
#[derive(Clone)]
pub struct SnapshotCache {
    sources: Arc<Sources>,
    state: Arc<Mutex<CacheState>>,
    /// Held while a request takes a large snapshot, so that concurrent requests wait for it and share it.
    refresh_lock: Arc<tokio::sync::Mutex<()>>,
}

/// The parts of the node that a snapshot reads.
struct Sources {
    clock: Clock,
    config: Arc<ArcSwap<Loaded>>,
    alerts: Arc<Alerts>,
    silences: Arc<Silences>,
    dispatcher: Dispatcher,
    peer_failures: PeerFailures,
}

#[derive(Default)]
struct CacheState {
    cached: Option<Cached>,
    /// A counter that is incremented when the cache is invalidated. A snapshot begun at an earlier value is not cached.
    generation: u64,
    /// Whether a background refresh is running.
    is_refreshing: bool,
}

struct Cached {
    made_at: Instant,
    snapshot: Arc<Snapshot>,
    /// The task that empties the cache after [`STALE_AGE_MAX`], or after [`CACHE_AGE_MAX`] when memory is short,
    /// because a snapshot keeps its alerts in memory. It is aborted when dropped.
    _expiry: JoinSet<()>,
}

impl SnapshotCache {
    pub fn new(handles: &Handles) -> Self {
        let sources = Sources {
            clock: handles.clock.clone(),
            config: Arc::clone(&handles.config),
            alerts: Arc::clone(&handles.alerts),
            silences: Arc::clone(&handles.silences),
            dispatcher: handles.dispatcher.clone(),
            peer_failures: PeerFailures::new(
                handles.clock.clone(),
                handles.dispatcher.clone(),
                handles.decisions.clone(),
            ),
        };
        SnapshotCache { sources: Arc::new(sources), state: Arc::default(), refresh_lock: Arc::default() }
    }

    /// Whether there are enough alerts for snapshots to be cached.
    pub fn is_large(&self) -> bool {
        self.sources.alerts.len() >= CACHE_FROM
    }

    /// A snapshot that is at most [`CACHE_AGE_MAX`] old.
    pub async fn snapshot(&self) -> Arc<Snapshot> {
        self.sources.peer_failures.update().await;
        if !self.is_large() {
            return Arc::new(Snapshot::of(&self.sources));
        }

        let _guard = self.refresh_lock.lock().await;
        if let Some((snapshot, _)) = self.cached(CACHE_AGE_MAX) {
            return snapshot;
        }

        // The old one goes first, so that there is no need for the memory of both.
        self.lock().cached = None;
        self.refresh(self.generation()).await
    }

    /// Takes a new snapshot. It replaces the cached one, and supersedes any that is being taken.
    pub async fn fresh_snapshot(&self) -> Arc<Snapshot> {
        self.sources.peer_failures.update().await;
        if !self.is_large() {
            return Arc::new(Snapshot::of(&self.sources));
        }

        self.clear();
        self.refresh(self.generation()).await
    }

    /// Returns a snapshot for suggestions, which must be fast. The snapshot may be minutes old. In that case a
    /// background task refreshes the cache, and its handle is returned if this call started it.
    pub async fn stale_snapshot(&self) -> (Arc<Snapshot>, Option<JoinHandle<()>>) {
        if !self.is_large() {
            return (Arc::new(Snapshot::of(&self.sources)), None);
        }

        match self.cached(STALE_AGE_MAX) {
            Some((snapshot, age)) if age <= CACHE_AGE_MAX => (snapshot, None),
            Some((snapshot, _)) => (snapshot, self.refresh_in_background()),
            None => (self.snapshot().await, None),
        }
    }

    fn refresh_in_background(&self) -> Option<JoinHandle<()>> {
        if std::mem::replace(&mut self.lock().is_refreshing, true) {
            return None;
        }

        let cache = self.clone();
        let generation = self.generation();
        Some(tokio::spawn(async move {
            cache.refresh(generation).await;
            cache.lock().is_refreshing = false;
        }))
    }

    /// Takes a snapshot of the alerts on a blocking thread, and caches it unless the cache has been invalidated
    /// meanwhile. `generation` is the value that the cache's invalidation counter had when the snapshot was requested.
    async fn refresh(&self, generation: u64) -> Arc<Snapshot> {
        let worker = Arc::clone(&self.sources);
        let made = tokio::task::spawn_blocking(move || Arc::new(Snapshot::of(&worker))).await;
        let snapshot = made.unwrap_or_else(|_| Arc::new(Snapshot::of(&self.sources)));

        let mut state = self.lock();
        if state.generation == generation {
            let made_at = self.sources.clock.monotonic();
            let cache = Arc::downgrade(&self.state);
            let is_crowded = self.sources.alerts.is_crowded(snapshot.now);
            let expire = async move {
                tokio::time::sleep(if is_crowded { CACHE_AGE_MAX } else { STALE_AGE_MAX }).await;
                if let Some(cache) = cache.upgrade() {
                    cache.lock().cached.take_if(|cached| cached.made_at == made_at);
                }
            };

            state.cached =
                Some(Cached { made_at, snapshot: Arc::clone(&snapshot), _expiry: JoinSet::from_iter([expire]) });
        }
        snapshot
    }

    /// Empties the cache. Called after a change, so that the next page shows the change.
    pub fn clear(&self) {
        let mut state = self.lock();
        state.cached = None;
        state.generation += 1;
    }

    /// The cached snapshot and its age, unless it is older than `age_max`.
    fn cached(&self, age_max: Duration) -> Option<(Arc<Snapshot>, Duration)> {
        let state = self.lock();
        let cached = state.cached.as_ref()?;
        let age = self.sources.clock.monotonic().saturating_duration_since(cached.made_at);
        (age <= age_max).then(|| (Arc::clone(&cached.snapshot), age))
    }

    fn generation(&self) -> u64 {
        self.lock().generation
    }

    fn lock(&self) -> MutexGuard<'_, CacheState> {
        self.state.lock()
    }
}

/// The state of a group's notifications.
pub struct Delivery {
    pub kind: DeliveryState,
    pub receiver: String,
    pub next_flush: Time,
}

/// How far the notification of a group has got.
pub enum DeliveryState {
    /// The group's last notification was sent. `at` is its time, and `by` the sending node if known. `unsent` is the
    /// number of listed alerts that have joined the group since.
    Notified { at: Time, by: Option<String>, unsent: usize },
    /// Attempts are failing. Has the start of the failure, the last error, the number of attempts, and the time of the
    /// next one.
    Failing { since: Time, error: String, tries: u32, next: Option<Time> },
    /// An attempt is in flight.
    Sending,
    /// The first flush has not happened yet.
    Waiting,
    /// The alerts are from disk, and the node waits for them to be posted again.
    Restored,
    /// The group was flushed without a notification: all alerts were suppressed, or another node sends.
    NotSent,
    /// The group is muted by a time interval.
    Muted,
    /// The group's receiver has no integration.
    NoIntegration,
}

impl Delivery {
    /// Returns the state of the notifications of `group`. `nodes` has the node names among which the sender of the last
    /// notification is looked up, since the log has only a hash of its name.
    pub fn of(dispatcher: &Dispatcher, group: &Group, now: Time, nodes: &[String]) -> Self {
        let info = &group.info;
        let integrations = dispatcher.integration_statuses(info);

        let failing = group.failure.as_ref().map(|failure| DeliveryState::Failing {
            since: failure.since,
            error: failure.error.clone().unwrap_or_default(),
            tries: failure.failures,
            next: failure.next_try,
        });
        let muted = group.is_muted().then_some(DeliveryState::Muted);

        let notified = integrations
            .iter()
            .filter(|integration| integration.is_open)
            .filter_map(|integration| integration.last_notified)
            .max_by_key(|(at, _)| *at);
        let notified = notified.map(|(at, node_hash)| DeliveryState::Notified {
            at,
            by: nodes.iter().find(|name| crate::state::nflog::NodeHash::named(name) == node_hash).cloned(),
            unsent: 0,
        });

        let is_sending = integrations
            .iter()
            .any(|integration| integration.delivery.as_ref().is_some_and(|delivery| delivery.is_running));
        let unsent = if integrations.is_empty() {
            DeliveryState::NoIntegration
        } else if is_sending {
            DeliveryState::Sending
        } else if !info.has_flushed && info.next_flush > now - TimeDelta::seconds(5) {
            DeliveryState::Waiting
        } else {
            DeliveryState::NotSent
        };

        let kind = muted.or(failing).or(notified).unwrap_or(unsent);
        Delivery { kind, receiver: (*info.receiver.name).to_owned(), next_flush: info.next_flush }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::web::{api::testing::api, ui::testing::post_many};

    const CONFIG: &str = "{route: {receiver: x, group_by: [alertname]}, receivers: [{name: x}]}";

    #[tokio::test(start_paused = true)]
    async fn suggestions_use_a_stale_snapshot_while_it_is_refreshed() {
        let api = api(CONFIG);
        let cache = SnapshotCache::new(&api);
        post_many(&api, "a", CACHE_FROM).await;
        let count = |snapshot: &Snapshot| snapshot.alerts.len() - CACHE_FROM;

        let (first, refresh) = cache.stale_snapshot().await;
        assert!(count(&first) == 0 && refresh.is_none(), "there is none to show");
        post_many(&api, "b", 7).await;
        assert_eq!(count(&cache.stale_snapshot().await.0), 0, "of a moment ago");

        tokio::time::advance(CACHE_AGE_MAX + Duration::from_millis(1)).await;
        let (old, refresh) = cache.stale_snapshot().await;
        assert!(count(&old) == 0 && cache.stale_snapshot().await.1.is_none(), "one is made, not two");
        refresh.unwrap().await.unwrap();
        assert_eq!(count(&cache.stale_snapshot().await.0), 7);

        // Pages never get a stale snapshot.
        post_many(&api, "c", 2).await;
        tokio::time::advance(CACHE_AGE_MAX + Duration::from_millis(1)).await;
        assert_eq!(count(&*cache.snapshot().await), 9);

        // A snapshot that is too old is not used for suggestions either.
        post_many(&api, "d", 1).await;
        tokio::time::advance(STALE_AGE_MAX + Duration::from_millis(1)).await;
        let (snapshot, refresh) = cache.stale_snapshot().await;
        assert!(count(&snapshot) == 10 && refresh.is_none());
    }

    /// The memory plan counts on this.
    #[tokio::test(start_paused = true)]
    async fn a_snapshot_takes_less_than_a_third_of_what_its_alerts_are_charged() {
        for group_by in ["alertname", "'...'"] {
            let api = api(&CONFIG.replace("alertname", group_by));
            post_many(&api, "a", 1100).await;
            let snapshot = SnapshotCache::new(&api).snapshot().await;

            let members: usize = snapshot.groups.iter().map(|group| group.members.capacity()).sum();
            let bytes = snapshot.alerts.capacity() * size_of::<ShownAlert>()
                + snapshot.by_fingerprint.capacity() * size_of::<(Fingerprint, usize)>()
                + snapshot.groups.capacity() * size_of::<Group>()
                + members * size_of::<usize>();
            assert_eq!(snapshot.groups.capacity(), snapshot.groups.len());
            assert!(bytes < api.alerts.memory_used() / 3, "{bytes} of {} bytes", api.alerts.memory_used());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_begun_before_a_change_is_not_cached() {
        let api = api(CONFIG);
        let cache = SnapshotCache::new(&api);
        post_many(&api, "a", CACHE_FROM).await;
        cache.stale_snapshot().await;

        tokio::time::advance(CACHE_AGE_MAX + Duration::from_millis(1)).await;
        let (_, refresh) = cache.stale_snapshot().await;
        cache.clear();
        refresh.unwrap().await.unwrap();

        assert!(cache.cached(STALE_AGE_MAX).is_none());
        assert!(!cache.lock().is_refreshing);
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_requests_share_a_snapshot_that_is_freed_when_it_is_too_old() {
        let api = api(CONFIG);
        let cache = SnapshotCache::new(&api);
        post_many(&api, "a", CACHE_FROM).await;

        let (first, second) = tokio::join!(cache.snapshot(), cache.snapshot());
        assert!(Arc::ptr_eq(&first, &second));
        drop(second);
        assert_eq!(Arc::strong_count(&first), 2);

        tokio::time::sleep(STALE_AGE_MAX + Duration::from_secs(1)).await;
        assert_eq!(Arc::strong_count(&first), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn no_snapshot_is_kept_for_suggestions_when_memory_is_short() {
        let api = api(CONFIG);
        let cache = SnapshotCache::new(&api);
        post_many(&api, "a", CACHE_FROM).await;
        api.alerts.set_memory_max(api.alerts.memory_used() / 10 * 11);
        post_many(&api, "b", 1).await;

        let snapshot = cache.snapshot().await;
        assert_eq!(Arc::strong_count(&snapshot), 2);
        tokio::time::sleep(CACHE_AGE_MAX + Duration::from_secs(1)).await;
        assert_eq!(Arc::strong_count(&snapshot), 1);
    }
}
