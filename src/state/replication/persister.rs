//! Writes alerts to disk, queues their changes for the peers, and loads the alerts at startup.
//!
//! An alert is written when it changes, and when the `endsAt` stored on disk could soon pass. Most repeated posts are
//! not written, so the stored `endsAt` may be too early. An alert that seems expired at startup is therefore not
//! resolved at once (see `alert::Phase`).
//!
//! The database keys are sequence numbers, so that alerts that arrive together are stored together and a transaction
//! touches few pages. With fingerprints as keys it would touch one page for each alert.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;

use super::decode_alert;
use crate::{
    alert::{Alert, Change, Entry, Fingerprint, FingerprintMap},
    base::{
        clock::{Time, delta},
        durations::END_DUE_MAX,
        shrink::shrink,
        storage::{OpenError, Record, Store, Table, Value},
    },
    state::{
        alert_store::{Alerts, copies_fire_until},
        nflog::{AlertHash, Logged, Nflog},
        outbox::Outbox,
    },
};

/// The interval at which all alerts are written to disk. It limits how outdated a stored `endsAt` can be, so that a
/// starting node can recognise an alert that really ended long ago.
pub const STORED_END_AGE_MAX: Duration = Duration::from_secs(3 * 3600);
/// An alert on disk that ended more than this long ago is surely over, so a starting node does not wait for it to be
/// posted again.
const LONG_AGO: Duration = STORED_END_AGE_MAX.saturating_mul(2);

/// The sequence numbers under which alerts are stored in the database.
#[derive(Default)]
struct Keys {
    last: u64,
    by_alert: FingerprintMap<u64>,
}

impl Keys {
    /// Returns the database key and value of `entry`. A new alert gets the next sequence number.
    fn record(&mut self, entry: &Arc<Entry>) -> (Box<[u8]>, Value) {
        let number = *self.by_alert.entry(entry.fingerprint()).or_insert_with(|| {
            self.last += 1;
            self.last
        });
        let record: Arc<dyn Record> = Arc::clone(entry) as _;
        (key(number), Value::Record(record))
    }
}

fn key(number: u64) -> Box<[u8]> {
    Box::from(number.to_be_bytes())
}

/// Writes alerts to disk, and queues their changes for the peers. Writes are queued and never block.
#[derive(Clone)]
pub struct AlertPersister {
    store: Store,
    outbox: Outbox,
    numbers: Arc<Mutex<Keys>>,
    alerts: Weak<Alerts>,
}

impl AlertPersister {
    /// Loads the alerts from disk into `alerts`. Those that no longer matter, or do not fit the memory budget, are
    /// deleted.
    ///
    /// # Errors
    /// The database cannot be read. A single record that cannot be decoded is skipped and logged.
    pub fn open(
        store: Store,
        outbox: Outbox,
        alerts: &Arc<Alerts>,
        nflog: &Nflog,
        now: Time,
    ) -> Result<Self, OpenError> {
        let persister = AlertPersister { store, outbox, numbers: Arc::default(), alerts: Arc::downgrade(alerts) };
        persister.restore(alerts, nflog, now)?;

        // Set the source only after the alerts are loaded, because a damaged database is rebuilt as soon as every table
        // has a source.
        let source = Arc::downgrade(alerts);
        let numbers = Arc::clone(&persister.numbers);
        persister.store.set_source(
            Table::Alerts,
            Box::new(move || {
                let entries = source.upgrade().map_or_else(Vec::new, |alerts| alerts.snapshot());
                let mut keys = numbers.lock();
                entries.iter().map(|entry| keys.record(entry)).collect()
            }),
        );
        Ok(persister)
    }

    pub(crate) fn outbox(&self) -> &Outbox {
        &self.outbox
    }

    /// Queues the alerts that posts changed, for the disk and for the peers.
    pub fn persist_changes(&self, changes: &[(Arc<Entry>, Change)]) {
        let changed = |counts: fn(Change) -> bool| {
            changes.iter().filter(move |(_, change)| counts(*change)).map(|(entry, _)| entry)
        };

        for (entry, _) in changes {
            self.outbox.note(entry.fingerprint());
        }
        for entry in changed(Change::is_news) {
            self.outbox.push_alert(entry);
        }
        self.write(changed(Change::needs_disk_write));
    }

    /// Handles a change that a peer made to the alert `entry`: marks the alert to be hashed again for comparison with
    /// peers, and writes it to disk if `change` requires that.
    pub fn persist_merged(&self, entry: &Arc<Entry>, change: Change) {
        self.outbox.note(entry.fingerprint());
        if change.needs_disk_write() {
            self.write(std::iter::once(entry));
        }
    }

    /// Writes all the given alerts to disk, changed or not, so that the next start loads their current `endsAt`.
    pub fn persist_all(&self, entries: &[Arc<Entry>]) {
        self.write(entries.iter());
    }

    fn write<'a>(&self, entries: impl Iterator<Item = &'a Arc<Entry>>) {
        let mut keys = self.numbers.lock();
        let records: Vec<_> = entries.map(|entry| keys.record(entry)).collect();

        // Queued under the lock, so that a removal that comes after is written after.
        if !records.is_empty() {
            self.store.write_unwatched(Table::Alerts, records);
        }
    }

    /// Deletes garbage-collected alerts, except those that were posted again meanwhile.
    pub fn remove(&self, fingerprints: &[Fingerprint]) {
        self.remove_unless(fingerprints, |_| true);
    }

    /// Deletes the alerts with `fingerprints` from the disk. An alert is spared if it is still in the alert store and
    /// `stays` returns `true` for it.
    pub fn remove_unless(&self, fingerprints: &[Fingerprint], stays: impl Fn(&Entry) -> bool) {
        let alerts = self.alerts.upgrade();
        let in_memory = |fingerprint: Fingerprint| alerts.as_ref()?.get(fingerprint);
        let is_back = |fingerprint: Fingerprint| in_memory(fingerprint).is_some_and(|entry| stays(&entry));

        let mut keys = self.numbers.lock();
        for fingerprint in fingerprints {
            self.outbox.note(*fingerprint);
        }

        let gone = fingerprints.iter().filter(|fingerprint| !is_back(**fingerprint));
        let numbers = gone.filter_map(|fingerprint| keys.by_alert.remove(fingerprint));
        let changes: Vec<_> = numbers.map(|number| (key(number), Value::Deleted)).collect();
        if !changes.is_empty() {
            self.store.write_unwatched(Table::Alerts, changes);
        }
    }

    /// Compacts the database file if most of it is free.
    pub fn shrink(&self) {
        shrink!(self.numbers.lock().by_alert);
        self.store.shrink();
    }

    fn restore(&self, alerts: &Alerts, nflog: &Nflog, now: Time) -> Result<(), OpenError> {
        let log = nflog.by_alert();
        let mut keys = Keys::default();
        let mut dropped = Vec::new();
        let mut left_out = 0;
        // If Alertmanager has run on the directory since, it may have received the resolution of any of these alerts.
        let is_outdated = nflog.replaced_snapshots().is_some();

        self.store.load_each(Table::Alerts, &mut |stored_key, bytes| {
            let number = stored_key.try_into().map_or(0, u64::from_be_bytes);
            // A damaged key may equal another alert's, so it is not used. The damaged database is rebuilt, and an alert
            // without a key gets a new one then.
            let is_own = number > keys.last;
            keys.last = keys.last.max(number);

            let alert = match decode_alert(bytes) {
                Ok(alert) => alert,
                Err(error) => {
                    tracing::error!(%error, "skipping an unreadable alert on disk");
                    return Ok(());
                }
            };

            let logged = if alert.resolved_at(now) { log.get(&AlertHash::of(&alert.labels)) } else { None };
            let is_notified = || logged.and_then(|logged| logged.end.as_ref()).is_some_and(|end| end.is_end_of(&alert));
            let is_in_doubt = || !is_notified() && !has_ended_before(&alert, now - delta(LONG_AGO));

            if is_outdated || is_long_over(&alert, logged, now) {
                dropped.push(number);
            } else if alerts.restore(&alert, now, is_in_doubt) {
                if is_own {
                    keys.by_alert.insert(alert.fingerprint(), number);
                }
            } else {
                dropped.push(number);
                left_out += 1;
            }

            // Free the evicted alerts at once, to stay within the budget while loading.
            for entry in alerts.take_evicted(0, now) {
                dropped.extend(keys.by_alert.remove(&entry.fingerprint()));
                left_out += 1;
            }
            Ok(())
        })?;
        *self.numbers.lock() = keys;

        if left_out > 0 {
            tracing::warn!(
                alerts = left_out,
                "alerts on disk are left out, because --alerts.max-memory has no room for them"
            );
        }

        if !dropped.is_empty() {
            let deletions = dropped.into_iter().map(|number| (key(number), Value::Deleted)).collect();
            self.store.write_unwatched(Table::Alerts, deletions);
            self.store.shrink();
        }
        Ok(())
    }
}

/// Whether an alert from disk ended so long ago that it can be deleted. It is kept for longer if a receiver has yet to
/// be notified of the end, or a peer may have a stale copy that fires.
fn is_long_over(alert: &Alert, logged: Option<&Logged>, now: Time) -> bool {
    let kept_for = if logged.is_some_and(|logged| logged.is_open) { END_DUE_MAX } else { delta(LONG_AGO) };
    has_ended_before(alert, now - kept_for) && copies_fire_until(alert) <= Some(now)
}

fn has_ended_before(alert: &Alert, at: Time) -> bool {
    alert.ends_at.is_some_and(|end| end.max(alert.updated_at) < at)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{
        base::{
            clock::Clock,
            metrics::Metrics,
            storage::{MemoryDisk, WriterMode, testing},
        },
        state::{
            alert_store::AlertsConfig,
            nflog::{Delivered, End, LogKey, NflogConfig, NodeHash},
            replication::wire::tests::{alert, at},
        },
    };

    const RETENTION: Duration = Duration::from_secs(3600);

    struct Node {
        store: Store,
        nflog: Arc<Nflog>,
        alerts: Arc<Alerts>,
        persister: AlertPersister,
    }

    fn start(disk: &MemoryDisk, now: i64) -> Node {
        start_within(usize::MAX, disk, now)
    }

    fn start_within(memory_max: usize, disk: &MemoryDisk, now: i64) -> Node {
        let metrics: Arc<Metrics> = testing::metrics();
        let store = Store::on(Arc::new(disk.clone()), Arc::clone(&metrics), WriterMode::Task).unwrap();
        let config = NflogConfig { retention: RETENTION, node_hash: NodeHash(1) };
        let nflog = Nflog::open(config, store.clone(), Outbox::none(), Clock::simulated(at(now)), metrics).unwrap();

        let alerts = Arc::new(Alerts::new(
            AlertsConfig { per_alertname_limit: 0, memory_max, retention: RETENTION },
            &Clock::simulated(at(now)),
        ));
        let persister = AlertPersister::open(store.clone(), Outbox::none(), &alerts, &nflog, at(now)).unwrap();
        Node { store, nflog, alerts, persister }
    }

    impl Node {
        fn insert(&self, alert: &Alert) -> Arc<Entry> {
            let (entry, change) = self.alerts.insert(alert, at(0)).unwrap();
            self.persister.persist_changes(&[(Arc::clone(&entry), change)]);
            entry
        }

        /// Returns the name of each alert, and whether it is over at `now`.
        fn states(&self, now: i64) -> Vec<(String, bool)> {
            let entries = self.alerts.snapshot();
            let mut states: Vec<_> =
                entries.iter().map(|entry| (entry.alert().name().to_owned(), !entry.may_fire(at(now)))).collect();
            states.sort();
            states
        }
    }

    #[tokio::test(start_paused = true)]
    async fn alerts_come_back_after_a_loss_of_power_and_removed_ones_do_not() {
        let disk = MemoryDisk::new();
        let node = start(&disk, 10);
        node.insert(&alert("kept", 1000));
        let gone = node.insert(&alert("gone", 1000));
        node.store.flush().await.unwrap();

        // The alert is still in the alert store, so it stays on disk.
        node.persister.remove(&[gone.fingerprint()]);
        assert_eq!(start(&disk, 10).states(10).len(), 2);

        node.alerts.gc(at(5000), &|entry| entry.fingerprint() != gone.fingerprint());
        node.persister.remove(&[gone.fingerprint()]);
        node.store.flush().await.unwrap();

        disk.lose_power(|| false);
        let node = start(&disk, 20);
        assert_eq!(node.states(20), [("kept".to_owned(), false)]);

        // The sequence continues, so a new alert does not overwrite an old one.
        node.insert(&alert("new", 1000));
        node.store.flush().await.unwrap();
        drop(node);
        assert_eq!(start(&disk, 30).states(30).len(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_start_drops_alerts_that_expired_long_ago_or_exceed_the_budget() {
        let disk = MemoryDisk::new();
        let day = 86_400;
        let node = start(&disk, 10);
        node.insert(&alert("expired", 1000));
        for instance in 0..100 {
            let labels = [("alertname", "storm".to_owned()), ("instance", instance.to_string())].into_iter().collect();
            node.insert(&Alert { labels, ..alert("", 2 * day) });
        }
        node.insert(&alert("last", 2 * day));
        node.store.flush().await.unwrap();

        let node = start_within(10_000, &disk, day);
        let states = node.states(day);
        assert!(states[0].0 == "last" && (10..20).contains(&states.len()), "{states:?}");

        node.store.flush().await.unwrap();
        assert_eq!(node.store.load(Table::Alerts).unwrap().len(), states.len());
    }

    /// Logs a notification at time 60 that the alert's first firing expired at 50.
    async fn notify_end(node: &Node, alert: &Entry) {
        let end = End { alert: AlertHash::of(alert.labels()), firing_number: 1, explicit: false, ends_at: at(50) };
        let notification = Delivered {
            prior_entry: None,
            due: at(60),
            requested_at: at(60),
            answered_at: at(60),
            firing: Vec::new(),
            resolved: vec![end],
            receiver_data: None,
            repeat_interval: RETENTION,
        };

        let key = LogKey { group_key: "g".into(), receiver: "r".into(), integration: "webhook".into(), index: 0 };
        node.nflog.record(&key, &notification).1.await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn an_alert_that_expired_during_a_restart_gets_a_grace_period_unless_its_end_was_notified() {
        let disk = MemoryDisk::new();
        let node = start(&disk, 10);
        node.insert(&alert("silent", 50));
        let notified = node.insert(&alert("sent", 50));
        notify_end(&node, &notified).await;

        node.store.flush().await.unwrap();
        drop(node);
        let node = start(&disk, 100);
        assert_eq!(node.states(101), [("sent".to_owned(), true), ("silent".to_owned(), false)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_notified_end_does_not_end_a_later_firing_with_the_same_number() {
        let disk = MemoryDisk::new();
        let node = start(&disk, 70);
        let again = node.insert(&alert("again", 110));
        notify_end(&node, &again).await;

        again.lock().accepted_at = at(70);
        node.persister.persist_all(&node.alerts.snapshot());
        node.store.flush().await.unwrap();
        drop(node);
        assert_eq!(start(&disk, 120).states(121), [("again".to_owned(), false)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_clean_stop_keeps_the_true_ends() {
        let disk = MemoryDisk::new();
        let node = start(&disk, 10);
        let entry = node.insert(&alert("a", 50));
        entry.lock().ends_at = Some(at(5000));

        node.persister.persist_all(&node.alerts.snapshot());
        node.store.close().await.unwrap();
        drop(node);
        assert_eq!(start(&disk, 100).alerts.snapshot()[0].alert().ends_at, Some(at(5000)));
    }
}
