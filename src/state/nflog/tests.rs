//! Tests of the pure rules of log entries, and of the log on a store.

use chrono::TimeDelta;
use proptest::prelude::*;

use super::{wire::Read, *};

const HOUR: Duration = Duration::from_secs(3600);
const RETENTION: Duration = Duration::from_secs(120 * 3600);

fn at(seconds: i64) -> Time {
    Time::UNIX_EPOCH + TimeDelta::seconds(seconds)
}

fn a_time() -> impl Strategy<Value = Time> {
    (0..8i64).prop_map(|half_seconds| Time::UNIX_EPOCH + TimeDelta::milliseconds(half_seconds * 500))
}

fn a_status() -> impl Strategy<Value = (Time, Time, u64, u64, Option<Time>)> {
    (a_time(), a_time(), 1..3u64, 0..3u64, proptest::option::of(a_time()))
}

prop_compose! {
    fn a_history()(
        fired in proptest::option::of(a_status()),
        resolved in proptest::option::of((a_status(), any::<bool>(), a_time())),
        latest_end in proptest::option::of((1..3u64, any::<bool>(), a_time())),
        missed in proptest::option::of(a_time()),
    ) -> History {
        History {
            fired: fired.map(|(requested_at, answered_at, firing_number, node_hash, saw)| {
                Fired { answered_at, firing_number, node_hash: NodeHash(node_hash), requested_at, saw }
            }),
            resolved: resolved.map(|((requested_at, answered_at, firing_number, node_hash, saw), explicit, ends_at)| {
                Resolved { answered_at, firing_number, node_hash: NodeHash(node_hash), explicit, ends_at, requested_at, saw }
            }),
            latest_end: latest_end.map(|(firing_number, explicit, ends_at)| LatestEnd { firing_number, explicit, ends_at }),
            missed,
        }
    }
}

fn some_receiver_data() -> impl Strategy<Value = ReceiverData> {
    let value = prop_oneof![
        "[a-c]?".prop_map(ReceiverValue::Text),
        (0..2i64).prop_map(ReceiverValue::Int),
        (0..2u8).prop_map(|n| ReceiverValue::Double(f64::from(n) / 2.0)),
    ];
    proptest::collection::btree_map("[ab]", value, 0..2)
}

prop_compose! {
    fn an_entry()(
        log_count in 1..4u64,
        notified_at in a_time(),
        expires_at in a_time(),
        receiver_data in (some_receiver_data(), a_time()),
        history in proptest::collection::vec((0..4u64, a_history()), 0..5),
    ) -> LogEntry {
        let history = history.into_iter().map(|(hash, history)| (AlertHash(hash), history));
        LogEntry::new(log_count, notified_at, expires_at, receiver_data, history)
    }
}

fn joined(a: &LogEntry, b: &LogEntry) -> LogEntry {
    let mut joined = a.clone();
    joined.join(b);
    joined
}

proptest! {
    #[test]
    fn joining_is_commutative(a in an_entry(), b in an_entry()) {
        prop_assert_eq!(joined(&a, &b), joined(&b, &a));
    }

    #[test]
    fn joining_is_associative(a in an_entry(), b in an_entry(), c in an_entry()) {
        prop_assert_eq!(joined(&joined(&a, &b), &c), joined(&a, &joined(&b, &c)));
    }

    #[test]
    fn joining_is_idempotent(a in an_entry(), b in an_entry()) {
        prop_assert_eq!(joined(&a, &a), a.clone());
        let both = joined(&a, &b);
        prop_assert_eq!(joined(&both, &b), both);
    }

    #[test]
    fn the_joined_history_of_an_alert_does_not_depend_on_other_alerts(
        notified in proptest::collection::vec(a_history(), 1..4),
        mine in proptest::collection::vec(0..4usize, 12),
        theirs in proptest::collection::vec(0..4usize, 12),
    ) {
        // Most alerts share their history with others; some have none.
        let entry = |statuses: &[usize]| {
            let history = statuses.iter().zip(0..).filter_map(|(status, hash)| Some((AlertHash(hash), notified.get(*status)?.clone())));
            LogEntry::new(1, at(0), at(0), (ReceiverData::new(), at(0)), history)
        };
        let mine = entry(&mine);
        let theirs = entry(&theirs);

        let both = joined(&mine, &theirs);
        for hash in (0..12).map(AlertHash) {
            let mut expected = mine.history(hash).cloned().unwrap_or_default();
            expected.join(&theirs.history(hash).cloned().unwrap_or_default());
            prop_assert_eq!(both.history(hash).cloned().unwrap_or_default(), expected);
        }
    }

    #[test]
    fn an_entry_comes_back_from_its_bytes(entry in an_entry()) {
        let bytes = wire::message(&key(), &entry).encode_to_vec();
        let (read_key, read) = wire::read(MeshEntry::decode(&*bytes).unwrap()).unwrap();

        prop_assert_eq!(read_key, key());
        match read {
            Read::Ours(read) => prop_assert_eq!(read, entry),
            Read::Alertmanager(_) => prop_assert!(false, "taken for an entry of Alertmanager"),
        }
    }

    #[test]
    fn garbage_is_refused_without_a_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let _ = MeshEntry::decode(&*bytes).map(wire::read);
        let _ = snapshot::decode::<MeshEntry>(&bytes);
    }

    #[test]
    fn a_new_notification_wins_over_all_that_its_node_knew(
        prior_entry in an_entry(), hash in 0..4u64, fires in any::<bool>(), answered_at in a_time(),
    ) {
        let delivered = Delivered { prior_entry: Some(Arc::new(prior_entry.clone())), ..delivered(answered_at, hash, fires) };
        let after = LogEntry::after(Some(&prior_entry), &delivered, NodeHash(9), RETENTION);

        match after.status(AlertHash(hash)) {
            LastStatus::Fired(_) => prop_assert!(fires),
            LastStatus::Resolved(_) => prop_assert!(!fires),
            other => prop_assert!(false, "{:?}", other),
        }
        prop_assert_eq!(after.log_count, prior_entry.log_count + 1);
    }
}

fn key() -> LogKey {
    LogKey { group_key: "{}:{a=\"b\"}".into(), receiver: "team".into(), integration: "webhook".into(), index: 1 }
}

fn end(hash: u64, firing_number: u64, ends_at: Time) -> End {
    End { alert: AlertHash(hash), firing_number, explicit: true, ends_at }
}

fn delivered(answered_at: Time, hash: u64, fires: bool) -> Delivered {
    Delivered {
        prior_entry: None,
        due: answered_at,
        requested_at: answered_at,
        answered_at,
        firing: if fires { vec![(AlertHash(hash), 1)] } else { Vec::new() },
        resolved: if fires { Vec::new() } else { vec![end(hash, 1, answered_at)] },
        receiver_data: None,
        repeat_interval: HOUR,
    }
}

fn fired(requested_at: i64, answered_at: i64, node_hash: u64, saw: Option<i64>) -> Fired {
    Fired {
        answered_at: at(answered_at),
        firing_number: 1,
        node_hash: NodeHash(node_hash),
        requested_at: at(requested_at),
        saw: saw.map(at),
    }
}

fn resolved(requested_at: i64, answered_at: i64, node_hash: u64, saw: Option<i64>) -> Resolved {
    Resolved {
        answered_at: at(answered_at),
        firing_number: 1,
        node_hash: NodeHash(node_hash),
        explicit: true,
        ends_at: at(0),
        requested_at: at(requested_at),
        saw: saw.map(at),
    }
}

fn status_of(fired: Fired, resolved: Resolved) -> &'static str {
    let history = History { fired: Some(fired), resolved: Some(resolved), latest_end: None, missed: None };
    match history.last_status() {
        LastStatus::None => "none",
        LastStatus::Fired(_) => "fired",
        LastStatus::Resolved(_) => "resolved",
        LastStatus::Unsure => "unsure",
    }
}

#[test]
fn a_notification_that_knew_of_the_other_is_the_later_one() {
    // The notification is the earlier one by the clock, but its node knew of the other.
    assert_eq!(status_of(fired(10, 11, 1, Some(20)), resolved(19, 20, 2, None)), "fired");
    assert_eq!(status_of(fired(19, 20, 1, None), resolved(10, 11, 2, Some(20))), "resolved");
    assert_eq!(status_of(fired(19, 20, 1, Some(5)), resolved(10, 11, 2, None)), "fired");
}

#[test]
fn concurrent_notifications_of_two_nodes_are_unsure() {
    assert_eq!(status_of(fired(10, 50, 1, None), resolved(20, 21, 2, None)), "unsure");
    assert_eq!(status_of(fired(10, 20, 1, None), resolved(21, 22, 2, None)), "unsure");
    assert_eq!(status_of(fired(10, 20, 1, None), resolved(22, 23, 2, None)), "resolved");
    assert_eq!(status_of(fired(10, 20, 1, None), resolved(20, 21, 1, None)), "resolved");
}

#[test]
fn a_late_answer_does_not_hide_newer_notifications() {
    let says = |fired: Option<Fired>, resolved: Option<Resolved>| {
        LogEntry::new(
            1,
            at(0),
            at(0),
            (ReceiverData::new(), at(0)),
            vec![(AlertHash(1), History { fired, resolved, latest_end: None, missed: None })],
        )
    };

    // Node 1 was paused from 11 to 60. Node 2 notified the end and the next firing.
    let late = says(Some(fired(10, 60, 1, None)), None);
    let again = Fired { firing_number: 2, ..fired(40, 41, 2, Some(21)) };
    let meanwhile = joined(&says(None, Some(resolved(20, 21, 2, None))), &says(Some(again), None));
    assert!(
        matches!(joined(&late, &meanwhile).status(AlertHash(1)), LastStatus::Fired(status) if status.firing_number == 2)
    );
}

#[test]
fn an_alert_hash_is_that_of_the_reference() {
    assert_eq!(AlertHash::of(&[("alertname", "zero")].into_iter().collect()), AlertHash(2_841_707_647_648_535_273));
}

#[test]
fn a_notification_fills_the_lists_that_alertmanager_reads() {
    let first = LogEntry::after(None, &delivered(at(10), 7, true), NodeHash(1), RETENTION);
    assert_eq!(first.listed(), (vec![7], vec![]));

    let prior_entry = Some(Arc::new(first.clone()));
    let second = LogEntry::after(
        Some(&first),
        &Delivered { prior_entry, ..delivered(at(20), 7, false) },
        NodeHash(1),
        RETENTION,
    );
    assert_eq!((second.listed(), second.notified_at, second.log_count), ((vec![], vec![7]), at(20), 2));
}

#[test]
fn an_entry_lives_twice_the_repeat_interval_and_with_a_notified_end_as_long_as_the_retention() {
    let firing = LogEntry::after(None, &delivered(at(0), 1, true), NodeHash(1), RETENTION);
    assert_eq!(firing.expires_at, at(2 * 3600));

    let over = LogEntry::after(Some(&firing), &delivered(at(10), 1, false), NodeHash(1), RETENTION);
    assert_eq!(over.expires_at, at(10 + 120 * 3600));
}

#[test]
fn an_expired_entry_is_kept_while_its_firing_alert_exists() {
    let firing = LogEntry::after(None, &delivered(at(0), 1, true), NodeHash(1), RETENTION);
    let late = at(400 * 3600);
    assert_eq!(firing.kept(late, RETENTION, &|_| true), Some(firing.clone()));
    assert_eq!(firing.kept(late, RETENTION, &|_| false), None);
}

#[test]
fn resolutions_are_dropped_after_the_retention_and_firings_are_not() {
    let firing = LogEntry::after(None, &delivered(at(0), 1, true), NodeHash(1), RETENTION);
    let both = LogEntry::after(Some(&firing), &delivered(at(0), 2, false), NodeHash(1), RETENTION);
    let kept = both.kept(at(121 * 3600), RETENTION, &|_| true).unwrap();
    assert_eq!(kept.histories().map(|(hash, _)| hash.0).collect::<Vec<_>>(), [1]);
}

/// Builds a renewed entry: alert 1 was notified and then muted, 100 others came and went, and alert 2 is in the last
/// notification.
fn aged() -> LogEntry {
    let mut entry = LogEntry::after(None, &delivered(at(0), 1, true), NodeHash(1), RETENTION);
    for hour in 1..=100 {
        let end = delivered(at(hour * 3600), 100 + hour.cast_unsigned(), false);
        entry = LogEntry::after(Some(&entry), &end, NodeHash(1), RETENTION);
    }

    let entry = LogEntry::after(Some(&entry), &delivered(at(101 * 3600), 2, true), NodeHash(1), RETENTION);
    LogEntry::noted(Some(&entry), &[], at(200 * 3600), RETENTION)
}

#[test]
fn dropping_old_histories_changes_no_compared_hash() {
    let whole = aged();
    for now in (102..320).map(|hour| at(hour * 3600)) {
        let kept = whole.kept(now, RETENTION, &|alert| alert.0 <= 2).unwrap();
        assert_ne!(kept, whole);
        assert_eq!(kept.exchange_hash(now, RETENTION), whole.exchange_hash(now, RETENTION), "{now}");

        let without_alerts = whole.kept(now, RETENTION, &|_| false).unwrap();
        assert_eq!(without_alerts.core_hash(), whole.core_hash(), "{now}");
        assert_eq!(without_alerts.compared_until(), whole.expires_at);
    }
}

#[test]
fn an_exchange_carries_the_earlier_message_of_the_other_side_of_a_partition() {
    let later = LogEntry::after(None, &delivered(at(60), 2, false), NodeHash(2), RETENTION);
    for fires in [true, false] {
        let both = joined(&later, &LogEntry::after(None, &delivered(at(0), 1, fires), NodeHash(1), RETENTION));
        assert_ne!(both.exchange_hash(at(9000), RETENTION), later.exchange_hash(at(9000), RETENTION));
    }
}

#[test]
fn old_firings_are_taken_from_a_peer_only_while_a_group_renews_them() {
    let own = LogEntry::after(None, &delivered(at(0), 3, true), NodeHash(2), RETENTION);
    let taken = |hour: i64, mine| {
        let mut theirs = aged();
        theirs.drop_old_from_peer(at(hour * 3600), RETENTION, mine);
        theirs.histories().map(|(alert, _)| alert.0).collect::<Vec<_>>()
    };

    assert_eq!(taken(300, None), [1, 2]);
    assert_eq!(taken(300, Some(&own)), [1, 2]);
    assert!(taken(400, Some(&own)).is_empty());
}

fn batch(timestamp: i64, firing: &[u64], resolved: &[u64]) -> ListedBatch {
    ListedBatch {
        timestamp: at(timestamp),
        expires_at: at(timestamp + 100),
        firing: firing.to_vec(),
        resolved: resolved.to_vec(),
        receiver_data: ReceiverData::new(),
    }
}

#[test]
fn an_entry_of_alertmanager_says_what_it_lists() {
    let entry = LogEntry::from_alertmanager(&batch(50, &[1], &[2]), None);
    assert!(
        matches!(entry.status(AlertHash(1)), LastStatus::Fired(status) if status.firing_number == LOWEST_FIRING_NUMBER && status.answered_at == at(50))
    );
    assert!(
        matches!(entry.status(AlertHash(2)), LastStatus::Resolved(status) if status.firing_number == LOWEST_FIRING_NUMBER)
    );
    assert_eq!((entry.listed(), entry.notified_at), ((vec![1], vec![2]), at(50)));
}

#[test]
fn a_newer_entry_of_alertmanager_continues_our_firing_numbers() {
    let mut ours = LogEntry::after(
        None,
        &Delivered { firing: vec![(AlertHash(1), 4)], ..delivered(at(10), 1, true) },
        NodeHash(1),
        RETENTION,
    );
    ours.join(&LogEntry::after(
        None,
        &Delivered { resolved: vec![end(2, 3, at(9))], ..delivered(at(10), 2, false) },
        NodeHash(1),
        RETENTION,
    ));

    let theirs = LogEntry::from_alertmanager(&batch(50, &[2], &[1]), Some(&ours));
    let joined = joined(&ours, &theirs);
    // Alert 1 had firing number 4, and has ended. Alert 2 had ended with number 3, so its new firing gets 4.
    assert!(matches!(joined.status(AlertHash(1)), LastStatus::Resolved(status) if status.firing_number == 4));
    assert!(matches!(joined.status(AlertHash(2)), LastStatus::Fired(status) if status.firing_number == 4));

    // The same file read again changes nothing.
    let again = LogEntry::from_alertmanager(&batch(50, &[2], &[1]), Some(&joined));
    assert_eq!(self::joined(&joined, &again), joined);
}

#[test]
fn an_alert_missing_from_a_newer_entry_of_alertmanager_has_ended() {
    let first = LogEntry::after(None, &delivered(at(10), 1, true), NodeHash(1), RETENTION);
    let ours = LogEntry::after(Some(&first), &delivered(at(10), 2, true), NodeHash(1), RETENTION);
    let theirs = LogEntry::from_alertmanager(&batch(50, &[2], &[]), Some(&ours));
    assert_eq!(joined(&ours, &theirs).listed(), (vec![2], vec![1]));

    // Our own entry, written back by Alertmanager without our fields, changes nothing.
    let same = LogEntry::from_alertmanager(&batch(10, &[2], &[]), Some(&ours));
    assert_eq!(joined(&ours, &same).listed(), (vec![1, 2], vec![]));
}

#[test]
fn after_a_notification_without_firing_alerts_none_is_listed_for_alertmanager() {
    let muted_later = LogEntry::after(None, &delivered(at(10), 1, true), NodeHash(1), RETENTION);
    let entry = LogEntry::after(Some(&muted_later), &delivered(at(20), 2, false), NodeHash(1), RETENTION);
    assert!(entry.is_open());
    assert_eq!(entry.listed(), (vec![], vec![2]));
}

#[test]
fn an_old_file_of_alertmanager_changes_no_status() {
    let ours = LogEntry::after(None, &delivered(at(100), 1, false), NodeHash(1), RETENTION);
    let theirs = LogEntry::from_alertmanager(&batch(50, &[1], &[]), Some(&ours));
    assert!(matches!(joined(&ours, &theirs).status(AlertHash(1)), LastStatus::Resolved(_)));
}

mod on_a_store {
    use std::collections::HashSet;

    use super::*;
    use crate::base::storage::{MemoryDisk, WriterMode};

    fn metrics() -> Arc<Metrics> {
        crate::base::storage::testing::metrics()
    }

    fn open(disk: &MemoryDisk) -> Result<Arc<Nflog>, LoadError> {
        let store = Store::on(Arc::new(disk.clone()), metrics(), WriterMode::Task)?;
        let config = NflogConfig { retention: RETENTION, node_hash: NodeHash(1) };
        Nflog::open(config, store, Outbox::none(), Clock::simulated(at(1000)), metrics())
    }

    /// Builds one notification at `answered_at` with an alert for each number in `hashes`.
    fn of_many(answered_at: i64, hashes: std::ops::Range<u64>, fires: bool) -> Delivered {
        let each = hashes.map(|hash| delivered(at(answered_at), hash.wrapping_mul(0x9E37_79B9_7F4A_7C15), fires));
        let (firing, resolved): (Vec<_>, Vec<_>) = each.map(|one| (one.firing, one.resolved)).unzip();
        Delivered { firing: firing.concat(), resolved: resolved.concat(), ..delivered(at(answered_at), 0, fires) }
    }

    #[tokio::test(start_paused = true)]
    async fn a_large_entry_waits_for_the_disk_without_a_copy_and_is_read_back_whole() {
        // The first fits into the journal, and the second does not.
        for alerts in [100, 12_000] {
            let disk = MemoryDisk::new();
            let log = open(&disk).unwrap();
            let (entry, durable) = log.record(&key(), &of_many(900, 0..alerts, true));
            let (_, Value::Record(record)) = change(&key(), &entry) else { panic!("it is encoded") };
            assert!(record.bytes_min() <= Nflog::encode(&key(), &entry).len());

            durable.await.unwrap();
            log.store.close().await.unwrap();
            assert!(open(&disk).unwrap().peek(&key()) == Some(entry));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn past_alerts_are_forgotten_and_a_peer_does_not_bring_them_back() {
        let log = open(&MemoryDisk::new()).unwrap();
        drop(log.record(&key(), &of_many(0, 0..2000, false)));
        let (whole, _) = log.record(&key(), &of_many(60, 2000..2100, true));

        let size_at = |now| log.forget_past(&key(), at(now), |_| false).unwrap().histories().len();
        assert_eq!((size_at(70), size_at(1000)), (100 + 512, 100 + PAST_KEPT), "what fired last stays");
        assert_eq!(log.merge(&Nflog::encode(&key(), &whole)).unwrap(), None);
    }

    #[tokio::test(start_paused = true)]
    #[ignore = "long tier"]
    async fn an_entry_of_any_size_reaches_peers_and_lets_alertmanager_start() {
        let disk = MemoryDisk::new();
        let peer = open(&MemoryDisk::new()).unwrap();
        let log = open(&disk).unwrap();
        let (entry, _) = log.record(&key(), &of_many(900, 0..80_000, true));

        let parts = Nflog::encode_in_parts(&key(), &entry);
        assert!(parts.len() == 4 && parts.iter().all(|part| part.len() < snapshot::RECORD_BYTES_MAX));
        for part in &parts {
            peer.merge(part).unwrap();
        }
        assert!(peer.peek(&key()) == Some(entry));

        log.maintain(at(1000), &|_| true).unwrap();
        let file = crate::base::storage::SmallFiles::read(&disk, SNAPSHOT).unwrap().unwrap();
        assert!(file.len() < snapshot::RECORD_BYTES_MAX);
        let message = snapshot::decode::<MeshEntry>(&file).unwrap().remove(0).unmarked();
        assert!(matches!(wire::read(message).unwrap().1, Read::Alertmanager(batch) if batch.firing.len() == 80_000));
    }

    #[tokio::test(start_paused = true)]
    async fn the_longest_pasts_give_way_when_all_entries_together_remember_too_much() {
        let log = open(&MemoryDisk::new()).unwrap();
        let key_of = |index| LogKey { index, ..key() };
        for (index, ended) in [(0, 100u32), (1, 60), (2, 10)] {
            for number in 0..ended {
                drop(log.record(&key_of(index), &delivered(at(number.into()), u64::from(number), false)));
            }
            drop(log.record(&key_of(index), &delivered(at(900), 1000, true)));
        }
        let alerts = |index| Vec::from_iter(log.peek(&key_of(index)).unwrap().histories().map(|(alert, _)| alert.0));
        let sizes = || [0, 1, 2].map(|index| alerts(index).len());

        log.limit_past(170 * removal::PAST_BYTES, || unreachable!("all of it fits"));
        assert_eq!(sizes(), [101, 61, 11]);

        // Alert 0 is still stored, and 1000 fires.
        log.limit_past(100 * removal::PAST_BYTES, || HashSet::from([AlertHash(0)]));
        assert_eq!(sizes(), [22, 22, 11]);
        assert_eq!(alerts(0), Vec::from_iter([0].into_iter().chain(80..100).chain([1000])));

        log.limit_past(0, HashSet::new);
        assert_eq!(alerts(2), [6, 7, 8, 9, 1000]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_oldest_entries_without_alerts_are_evicted() {
        let log = open(&MemoryDisk::new()).unwrap();
        let key_of = |index| LogKey { index, ..key() };
        let record = |index: u32| log.record(&key_of(index), &delivered(at(index.into()), index.into(), false)).0;
        let entries: Vec<_> = (0..10).map(record).collect();

        log.evict(log.bytes() * 3 / 10, &|alert| alert == AlertHash(0));
        assert_eq!(log.merge(&Nflog::encode(&key_of(5), &entries[5])).unwrap(), None);
        assert_eq!((0..10).filter(|index| log.peek(&key_of(*index)).is_some()).collect::<Vec<_>>(), [0, 7, 8, 9]);

        let older_incident = LogEntry::after(None, &delivered(at(1), 20, true), NodeHash(2), RETENTION);
        let record = Nflog::encode(&key_of(20), &older_incident);
        assert!(log.merge(&record).unwrap().is_some());
        log.evict(log.bytes() / 5, &|_| false);
        assert_eq!(log.all(), [(key_of(20), Arc::new(older_incident))], "an open entry goes last");

        log.evict(0, &|_| false);
        assert_eq!(log.merge(&record).unwrap(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn any_number_of_muted_firings_reach_a_node_that_has_the_entry_already() {
        let log = open(&MemoryDisk::new()).unwrap();
        drop(log.record(&key(), &of_many(0, 0..100, true)));
        let (whole, _) = log.record(&key(), &of_many(60, 100..101, true));

        let peer = open(&MemoryDisk::new()).unwrap();
        drop(peer.record(&key(), &of_many(60, 100..101, true)));
        peer.merge(&Nflog::encode(&key(), &whole)).unwrap();
        assert_eq!(peer.peek(&key()).unwrap().histories().len(), 101);
    }

    #[tokio::test(start_paused = true)]
    async fn a_logged_notification_survives_a_loss_of_power() {
        let disk = MemoryDisk::new();
        let log = open(&disk).unwrap();
        let (entry, durable) = log.record(&key(), &delivered(at(1000), 1, true));
        durable.await.unwrap();

        disk.lose_power(|| false);
        drop(log);
        assert_eq!(open(&disk).unwrap().all(), [(key(), entry)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_of_alertmanager_is_joined_at_start_and_kept() {
        let disk = MemoryDisk::new();
        let mut file = Vec::new();
        let entry = LogEntry::after(None, &delivered(at(900), 1, true), NodeHash(2), RETENTION);
        snapshot::encode(&wire::message(&key(), &entry), &mut Vec::new(), &mut file).unwrap();
        disk.set_file(SNAPSHOT, file);

        let log = open(&disk).unwrap();
        assert!(matches!(log.entry(&key()).unwrap().status(AlertHash(1)), LastStatus::Fired(_)));

        log.store.flush().await.unwrap();
        disk.set_file(SNAPSHOT, Vec::new());
        drop(log);
        assert_eq!(open(&disk).unwrap().len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_running_alertmanager_ends_no_unlisted_alert_and_raises_no_firing_number() {
        let log = open(&MemoryDisk::new()).unwrap();
        drop(log.record(&key(), &delivered(at(900), 1, true)));
        drop(log.record(&key(), &delivered(at(910), 2, false)));

        let theirs = LogEntry::from_alertmanager(&batch(950, &[2], &[]), None);
        let record = wire::message(&key(), &theirs).unmarked().encode_to_vec();
        assert_eq!((log.merge(&record).unwrap(), log.merge(&record).unwrap()), (Some(key()), None));

        let entry = log.peek(&key()).unwrap();
        assert!(matches!(entry.status(AlertHash(1)), LastStatus::Fired(_)));
        assert!(
            matches!(entry.status(AlertHash(2)), LastStatus::Fired(status) if status.firing_number == LOWEST_FIRING_NUMBER)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_damaged_snapshot_is_reported() {
        let disk = MemoryDisk::new();
        disk.set_file(SNAPSHOT, b"not protobuf".to_vec());
        assert_eq!(open(&disk).unwrap().store.damage()[0].0, SNAPSHOT);
    }

    #[tokio::test(start_paused = true)]
    async fn a_damaged_record_is_reported() {
        let disk = MemoryDisk::new();
        let store = Store::on(Arc::new(disk.clone()), metrics(), WriterMode::Task).unwrap();
        store.put(Table::Log, *b"x", b"not protobuf".to_vec()).await.unwrap();
        store.close().await.unwrap();
        drop(store);

        assert!(open(&disk).unwrap().store.damage()[0].1.starts_with("a log entry"));
    }

    #[tokio::test(start_paused = true)]
    async fn maintenance_forgets_and_writes_a_snapshot_that_is_read_again() {
        let disk = MemoryDisk::new();
        let log = open(&disk).unwrap();
        let other = LogKey { index: 2, ..key() };
        log.record(&key(), &delivered(at(1000), 1, true)).1.await.unwrap();
        log.record(&other, &delivered(at(1000), 2, true)).1.await.unwrap();

        log.maintain(at(1000 + 3 * 3600), &|hash| hash == AlertHash(1)).unwrap();
        assert_eq!(log.all().iter().map(|(key, _)| key.index).collect::<Vec<_>>(), [1]);

        let kept = log.all();
        let store = log.store.clone();
        store.close().await.unwrap();
        drop((log, store));
        disk.set_database(Vec::new());
        assert_eq!(open(&disk).unwrap().all(), kept);
    }
}

#[test]
fn a_seen_end_is_noted_once_and_lies_after_the_firing_that_was_notified() {
    let alert = AlertHash(1);
    let history =
        |latest_end| History { fired: Some(fired(10, 20, 1, None)), resolved: None, latest_end, missed: None };
    let entry =
        |latest_end| LogEntry::new(1, at(20), at(1000), (ReceiverData::new(), at(0)), [(alert, history(latest_end))]);
    let end = |ends_at| End { alert, firing_number: 1, explicit: true, ends_at: at(ends_at) };
    let noted = |latest_end, ends_at| match entry(latest_end).note_of(end(ends_at)) {
        Some((_, latest_end)) => Some(latest_end.ends_at),
        _ => None,
    };

    assert_eq!(noted(None, 30), Some(at(30)));
    assert_eq!(noted(None, 5), Some(at(10) + TimeDelta::nanoseconds(1)), "the message was slow");
    assert_eq!(noted(Some(LatestEnd { firing_number: 1, explicit: true, ends_at: at(15) }), 30), None);
}

#[test]
fn an_end_that_is_older_than_the_firing_that_was_notified_is_not_taken_for_its_end() {
    let second = Fired { firing_number: 2, ..fired(10, 20, 1, None) };
    let history = History { fired: Some(second), ..History::default() };
    let entry = LogEntry::new(1, at(20), at(1000), (ReceiverData::new(), at(0)), [(AlertHash(1), history)]);
    let note =
        |ends_at| entry.note_of(End { alert: AlertHash(1), firing_number: 1, explicit: true, ends_at: at(ends_at) });

    assert_eq!(note(5), None);
    let later = LatestEnd { firing_number: 1, explicit: true, ends_at: at(30) };
    assert_eq!(note(30), Some((AlertHash(1), later)), "nodes may number firings differently");
}

#[test]
fn alertmanager_gets_complete_lists_but_no_history_of_old_resolutions() {
    let ended = |second| History { resolved: Some(resolved(second, second, 1, None)), ..History::default() };
    let open = History { fired: Some(fired(10, 20, 1, None)), ..History::default() };
    let histories = [ended(699), ended(700), open, History { missed: Some(at(30)), ..ended(20) }];
    let whole = LogEntry::new(1, at(1000), at(2000), (ReceiverData::new(), at(0)), (0..).map(AlertHash).zip(histories));

    let record = Nflog::without_old_resolutions(&Nflog::encode(&key(), &whole)).unwrap();
    let message = MeshEntry::decode(&*record).unwrap();
    let (_, Read::Alertmanager(batch)) = wire::read(message.clone().unmarked()).unwrap() else { panic!("marked") };
    assert_eq!((batch.firing, batch.resolved), whole.listed());

    let short = to_entry(wire::read(message).unwrap().1, None);
    assert_eq!(short.histories().map(|(alert, _)| alert.0).collect::<Vec<_>>(), [1, 2, 3]);
    assert_eq!(joined(&whole, &short), whole);
    assert_eq!(Nflog::without_old_resolutions(&record), None);
}
