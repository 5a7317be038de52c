//! Tests of the store on a disk that loses unsynced writes, fills up, fails and recovers.

use std::{collections::BTreeMap, io::ErrorKind, sync::Mutex};

use super::{testing::metrics, *};
use crate::base::{clock::Clock, random::Random};

fn open(disk: &MemoryDisk) -> Result<Store, OpenError> {
    Store::on(Arc::new(disk.clone()), metrics(), WriterMode::Task)
}

fn key(n: u64) -> Box<[u8]> {
    Box::from(n.to_be_bytes())
}

fn content(store: &Store, table: Table) -> BTreeMap<Vec<u8>, Vec<u8>> {
    store.load(table).unwrap().into_iter().collect()
}

fn one(n: u64, value: &[u8]) -> BTreeMap<Vec<u8>, Vec<u8>> {
    [(key(n).to_vec(), value.to_vec())].into()
}

#[tokio::test(start_paused = true)]
async fn changes_survive_a_restart() {
    let disk = MemoryDisk::new();
    let store = open(&disk).unwrap();
    store.put(Table::Log, key(1), vec![1]).await.unwrap();
    store.put(Table::Log, key(2), vec![2]).await.unwrap();
    store.delete(Table::Log, key(1)).await.unwrap();
    store.close().await.unwrap();
    drop(store);

    let store = open(&disk).unwrap();
    assert_eq!(content(&store, Table::Log), one(2, &[2]));
    assert_eq!(content(&store, Table::Silences), BTreeMap::new());
}

#[tokio::test(start_paused = true)]
async fn the_file_shrinks_when_most_records_are_gone() {
    let disk = MemoryDisk::new();
    let store = open(&disk).unwrap();
    let all = |value: Value| (0..3000).filter(|n| n % 500 != 499).map(|n| (key(n), value.clone())).collect();
    let kept = (0..3000).map(|n| (key(n), Value::Bytes(vec![1; 4000].into()))).collect();
    store.write(Table::Alerts, kept).await.unwrap();
    assert!(disk.database_size() > 12_000_000);

    store.write_unwatched(Table::Alerts, all(Value::Deleted));
    store.shrink();
    store.flush().await.unwrap();
    assert!(disk.database_size() < 2 << 20, "{}", disk.database_size());
    assert_eq!(content(&store, Table::Alerts).len(), 6);
}

/// `kill -9` ends the process but not the operating system, so written data reaches the disk even without a sync.
#[tokio::test(start_paused = true)]
async fn a_log_entry_survives_the_process_before_it_is_synced() {
    let disk = MemoryDisk::new();
    let store = open(&disk).unwrap();
    drop(store.put(Table::Log, key(1), vec![1]));
    drop(store);
    assert_eq!(content(&open(&disk).unwrap(), Table::Log), one(1, &[1]));
}

#[tokio::test(start_paused = true)]
async fn alerts_are_written_after_a_delay() {
    let disk = MemoryDisk::new();
    let store = open(&disk).unwrap();
    store.write_unwatched(Table::Alerts, vec![(key(1), Value::Bytes([1].into()))]);
    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    assert_eq!(content(&store, Table::Alerts), BTreeMap::new());

    tokio::time::sleep(std::time::Duration::from_millis(300)).await;
    assert_eq!(content(&store, Table::Alerts), one(1, &[1]));
}

/// A model of the records that the program has in memory, by table and key.
#[derive(Clone, Default)]
struct Memory(Arc<Mutex<Values>>);

type Values = BTreeMap<(Table, Vec<u8>), Vec<u8>>;

impl Memory {
    /// Loads the content of `store` as a start does, and registers itself as the source from which tables are rebuilt.
    fn of(store: &Store) -> Self {
        let memory = Memory::default();
        for table in Table::ALL {
            for (key, value) in content(store, table) {
                memory.0.lock().unwrap().insert((table, key), value);
            }
            let all = memory.clone();
            store.set_source(table, Box::new(move || all.changes(table)));
        }
        memory
    }

    fn changes(&self, table: Table) -> Changes {
        let all = self.0.lock().unwrap();
        let of_table = all.iter().filter(|((of, _), _)| *of == table);
        of_table.map(|((_, key), value)| (key.as_slice().into(), Value::Bytes(value.as_slice().into()))).collect()
    }

    fn put(&self, table: Table, key: &[u8], value: Option<&Vec<u8>>) {
        let mut all = self.0.lock().unwrap();
        match value {
            Some(value) => all.insert((table, key.to_vec()), value.clone()),
            None => all.remove(&(table, key.to_vec())),
        };
    }
}

/// Cuts the power at random moments of a random load. An acknowledged change must be there afterwards, and any other
/// change must be there whole or not at all. Each sector that was not synced survives by chance.
#[tokio::test(start_paused = true)]
async fn nothing_acknowledged_is_lost_when_the_power_goes_at_any_moment() {
    let seeds = crate::base::random::count_from("CARILLON_SEEDS", 10);
    for seed in 0..seeds {
        let random = Random::seeded(seed);
        let disk = MemoryDisk::new();
        let mut acknowledged: BTreeMap<(Table, Vec<u8>), Option<Vec<u8>>> = BTreeMap::new();

        for _run in 0..3 {
            let store = open(&disk).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            check(&store, &acknowledged, seed);
            assert!(!store.damage().iter().any(|(_, loss)| loss.contains("its last commit")), "seed {seed}");
            let memory = Memory::of(&store);

            // From some operation on nothing reaches the disk, as if the power were gone at that moment.
            disk.fail(Some(ErrorKind::Other), random.next_u64() % 60);
            load((&store, &memory), &random, &mut acknowledged).await;

            // In some runs, the disk recovers for a while first.
            if random.next_u64().is_multiple_of(2) {
                disk.fail(None, 0);
                tokio::time::sleep(std::time::Duration::from_secs(random.next_u64() % 8)).await;
                load((&store, &memory), &random, &mut acknowledged).await;
                disk.fail(Some(ErrorKind::Other), random.next_u64() % 60);
                load((&store, &memory), &random, &mut acknowledged).await;
            }

            disk.lose_power(|| random.next_u64().is_multiple_of(2));
            disk.fail(None, 0);
        }

        check(&open(&disk).unwrap(), &acknowledged, seed);
    }
}

async fn load(
    (store, memory): (&Store, &Memory),
    random: &Random,
    acknowledged: &mut BTreeMap<(Table, Vec<u8>), Option<Vec<u8>>>,
) {
    for _ in 0..20 {
        let mut batch = Vec::new();
        for _ in 0..=random.next_u64() % 4 {
            let table = Table::ALL[usize::try_from(random.next_u64() % 3).unwrap()];
            let key = key(random.next_u64() % 12);
            // Small values go through the journal, and many of the large ones bypass it.
            let size = if random.next_u64().is_multiple_of(8) { 200_000 } else { 3000 };
            let size = usize::try_from(random.next_u64() % size).unwrap();
            let byte = u8::try_from(random.next_u64() % 256).unwrap();
            let value = (!random.next_u64().is_multiple_of(4)).then(|| vec![byte; size]);

            memory.put(table, &key, value.as_ref());
            let change = value.clone().map_or(Value::Deleted, |value| Value::Bytes(value.into()));
            batch.push((table, key.clone(), value, store.write(table, vec![(key, change)])));
        }

        let flushed = if random.next_u64().is_multiple_of(2) { Some(store.flush()) } else { None };
        for (table, key, value, durable) in batch {
            let known = (table, key.into_vec());
            // A change that is not acknowledged may or may not be there after the crash.
            acknowledged.remove(&known);
            let is_acknowledged = (table != Table::Alerts || flushed.is_some()) && durable.await.is_ok();
            if is_acknowledged {
                acknowledged.insert(known, value);
            }
        }
    }
}

fn check(store: &Store, acknowledged: &BTreeMap<(Table, Vec<u8>), Option<Vec<u8>>>, seed: u64) {
    for table in Table::ALL {
        let content = content(store, table);
        for ((_, key), value) in acknowledged.iter().filter(|((of, _), _)| *of == table) {
            assert_eq!(content.get(key), value.as_ref(), "seed {seed}: {table:?} {key:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_is_reported_at_once_and_the_change_is_written_when_there_is_room() {
    for failure in [ErrorKind::StorageFull, ErrorKind::ReadOnlyFilesystem, ErrorKind::Other] {
        let disk = MemoryDisk::new();
        let store = open(&disk).unwrap();
        store.put(Table::Log, key(1), vec![1]).await.unwrap();

        disk.fail(Some(failure), 0);
        let refused = store.put(Table::Log, key(1), vec![2]).await;
        assert!(matches!(refused, Err(WriteError::Disk(_))), "{refused:?}");
        assert!(store.is_degraded());

        // Callers do not wait for a disk that fails.
        assert!(store.put(Table::Silences, key(3), vec![3]).await.is_err());
        store.write_unwatched(Table::Alerts, vec![(key(4), Value::Bytes([4].into()))]);
        tokio::time::sleep(std::time::Duration::from_secs(30)).await;
        assert!(store.is_degraded());

        disk.fail(None, 0);
        tokio::time::sleep(std::time::Duration::from_secs(6)).await;
        assert!(!store.is_degraded());
        assert_eq!(content(&store, Table::Log), one(1, &[2]));
        assert_eq!(content(&store, Table::Silences), one(3, &[3]));
        assert_eq!(content(&store, Table::Alerts), one(4, &[4]));
        store.put(Table::Log, key(1), vec![5]).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_file_damaged_while_the_server_runs_is_renamed_and_rebuilt_from_memory() {
    let disk = MemoryDisk::new();
    let store = open(&disk).unwrap();
    store.put(Table::Log, key(1), vec![1]).await.unwrap();
    let memory = Memory::of(&store);
    memory.put(Table::Log, &key(1), Some(&vec![7]));
    memory.put(Table::Silences, &key(3), Some(&vec![3]));

    disk.fail(Some(ErrorKind::Other), 0);
    assert!(store.put(Table::Silences, key(3), vec![3]).await.is_err());

    disk.fail(None, 0);
    disk.set_database(vec![0xAA; 20_000]);
    tokio::time::sleep(std::time::Duration::from_secs(10)).await;
    assert!(!store.is_degraded());

    assert_eq!(content(&store, Table::Log), one(1, &[7]));
    assert_eq!(content(&store, Table::Silences), one(3, &[3]));
    assert!(disk.read("carillon.redb.damaged").unwrap().is_some());
}

/// Returns the bytes of a database that was written in several transactions and closed.
async fn database() -> Vec<u8> {
    let disk = MemoryDisk::new();
    let store = open(&disk).unwrap();
    for round in 0..12 {
        for n in 0..10 {
            drop(store.put(Table::Alerts, key((round * 7 + n) % 40), vec![1; 90]));
        }
        store.flush().await.unwrap();
    }

    store.close().await.unwrap();
    disk.database_bytes().unwrap()
}

/// Corrupts one byte at a time, in a part of the file where some bytes break writing but not reading.
#[tokio::test(start_paused = true)]
async fn a_file_that_can_be_read_but_not_changed_is_rebuilt() {
    let whole = database().await;
    let mut rebuilt = 0;
    for at in 4096..4160 {
        let disk = MemoryDisk::new();
        disk.set_database(whole.clone());
        let store = open(&disk).unwrap();
        let mut expected = content(&store, Table::Alerts);
        expected.extend((0..30).map(|n| (key(n).to_vec(), vec![2; 90])));
        let in_memory = expected.clone();

        store.set_source(
            Table::Alerts,
            Box::new(move || {
                let value = |bytes: &Vec<u8>| Value::Bytes(bytes.as_slice().into());
                in_memory.iter().map(|(key, bytes)| (key.as_slice().into(), value(bytes))).collect()
            }),
        );
        store.set_source(Table::Silences, Box::new(Vec::new));
        store.set_source(Table::Log, Box::new(Vec::new));

        disk.fail(Some(ErrorKind::Other), 0);
        for n in 0..30 {
            drop(store.put(Table::Alerts, key(n), vec![2; 90]));
        }
        assert!(store.flush().await.is_err());

        let mut bytes = whole.clone();
        bytes[at] ^= 0xFF;
        disk.set_database(bytes);
        disk.fail(None, 0);
        tokio::time::sleep(std::time::Duration::from_secs(20)).await;

        assert!(!store.is_degraded(), "byte {at}");
        assert_eq!(content(&store, Table::Alerts), expected, "byte {at}");
        rebuilt += usize::from(disk.read("carillon.redb.damaged").unwrap().is_some());
    }
    assert!(rebuilt > 0, "another version of redb has other bytes there");
}

/// Corrupts one byte at a time, across the whole file.
#[tokio::test(start_paused = true)]
async fn a_corrupt_file_is_noticed_at_the_start_and_rebuilt() {
    let whole = database().await;
    let mut sound = None;
    let mut rebuilt = 0;
    for at in (0..whole.len()).step_by(397) {
        let mut bytes = whole.clone();
        // The first round leaves the file intact, for comparison.
        bytes[at] ^= if at == 0 { 0 } else { 0x10 };
        let disk = MemoryDisk::new();
        disk.set_database(bytes);

        let store = open(&disk).unwrap();
        let records = store.load(Table::Alerts).unwrap();
        assert_eq!(store.damage().is_empty(), !store.is_degraded(), "byte {at}");
        if !store.is_degraded() {
            assert_eq!(sound.get_or_insert_with(|| records.clone()), &records, "byte {at}");
            continue;
        }

        let in_memory = records.clone();
        let value = |bytes: &Vec<u8>| Value::Bytes(bytes.as_slice().into());
        let source = move || in_memory.iter().map(|(key, bytes)| (key.as_slice().into(), value(bytes))).collect();
        store.set_source(Table::Alerts, Box::new(source));
        tokio::time::sleep(std::time::Duration::from_secs(10)).await;
        assert!(disk.read("carillon.redb.damaged").unwrap().is_none(), "not before everything is in memory");

        store.set_source(Table::Silences, Box::new(Vec::new));
        store.set_source(Table::Log, Box::new(Vec::new));
        tokio::time::sleep(std::time::Duration::from_secs(10)).await;
        assert!(!store.is_degraded(), "byte {at}");
        assert_eq!(store.load(Table::Alerts).unwrap(), records, "byte {at}");
        assert!(disk.read("carillon.redb.damaged").unwrap().is_some());
        rebuilt += 1;
    }
    assert!(sound.is_some() && rebuilt > 0);
}

/// Garbles each page of the database of a killed server in turn.
#[tokio::test(start_paused = true)]
async fn a_damaged_page_loses_nothing_of_the_journal_and_any_other_loss_is_reported() {
    for has_later_write in [false, true] {
        let disk = MemoryDisk::new();
        let store = open(&disk).unwrap();
        for n in 0..5 {
            store.put(Table::Silences, key(n), vec![1; 200]).await.unwrap();
        }
        // The journal has no room for this silence, so it is committed.
        store.put(Table::Silences, key(5), vec![1; 140_000]).await.unwrap();
        if has_later_write {
            store.put(Table::Silences, key(6), vec![1; 200]).await.unwrap();
        }
        let acknowledged = content(&store, Table::Silences).len();
        let killed = disk.copy();
        assert_eq!(open(&killed.copy()).unwrap().damage(), []);

        let whole = killed.database_bytes().unwrap();
        let mut fallbacks = 0;
        for (number, page) in whole.chunks(4096).enumerate().filter(|(_, page)| page.iter().any(|byte| *byte > 1)) {
            let mut bytes = whole.clone();
            bytes[number * 4096..][..page.len()].fill(0xAA);
            let copy = killed.copy();
            copy.set_database(bytes);

            let store = open(&copy).unwrap();
            let memory = Memory::of(&store);
            let kept = memory.changes(Table::Silences).len();
            assert!(kept == acknowledged || (kept == acknowledged - 1 && !store.damage().is_empty()), "page {number}");
            fallbacks += store.damage().iter().filter(|(_, loss)| loss.contains("its last commit")).count();

            store.flush().await.unwrap();
            let again = open(&copy.copy()).unwrap();
            assert_eq!((content(&again, Table::Silences).len(), again.damage()), (kept, Vec::new()), "page {number}");
        }
        assert!(fallbacks > 0);
    }
}

#[tokio::test]
async fn closing_writes_a_deleted_database_anew_but_spares_a_backup_in_its_place() {
    for has_backup in [false, true] {
        let temp_dir = tempfile::tempdir().unwrap();
        let [path, backup] = ["data", "backup"].map(|name| temp_dir.path().join(name));
        let other = Store::open(&backup, metrics()).unwrap();
        other.put(Table::Silences, key(2), vec![2]).await.unwrap();
        other.close().await.unwrap();
        drop(other);

        let store = Store::open(&path, metrics()).unwrap();
        Memory::of(&store).put(Table::Silences, &key(1), Some(&vec![1]));
        store.put(Table::Silences, key(1), vec![1]).await.unwrap();

        std::fs::remove_dir_all(&path).unwrap();
        if has_backup {
            std::fs::rename(&backup, &path).unwrap();
        }
        assert_eq!(store.close().await.is_err(), has_backup);
        drop(store);

        let expected = if has_backup { one(2, &[2]) } else { one(1, &[1]) };
        assert_eq!(content(&Store::open(&path, metrics()).unwrap(), Table::Silences), expected);
    }
}

#[tokio::test]
async fn a_deleted_or_replaced_file_fails_the_next_write_and_everything_is_written_anew() {
    let accidents: [fn(&Path) -> io::Result<()>; 4] = [
        |path| std::fs::remove_dir_all(path),
        |path| std::fs::remove_file(path.join(DATABASE)),
        |path| std::fs::remove_file(path.join(JOURNAL)),
        |path| {
            std::fs::copy(path.join(DATABASE), path.join("copy"))?;
            std::fs::rename(path.join("copy"), path.join(DATABASE))
        },
    ];

    for accident in accidents {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("data");
        let store = Store::open(&path, metrics()).unwrap();
        let memory = Memory::of(&store);
        let put = |n| {
            memory.put(Table::Silences, &key(n), Some(&vec![1]));
            store.put(Table::Silences, key(n), vec![1])
        };
        put(1).await.unwrap();

        accident(&path).unwrap();
        let error = put(2).await.unwrap_err().to_string();
        assert!(error.ends_with("was deleted or replaced"), "{error}");

        put(3).await.unwrap();
        put(4).await.unwrap();
        assert!(matches!(Store::open_within(&path, &metrics(), Duration::ZERO), Err(OpenError::Locked { .. })));
        let after_kill = Store::on(Arc::new(DryRunDisk::new(&path).unwrap()), metrics(), WriterMode::Task).unwrap();
        assert_eq!((content(&after_kill, Table::Silences).len(), after_kill.damage()), (4, Vec::new()));
    }
}

#[tokio::test(start_paused = true)]
async fn each_unreadable_database_is_renamed_and_the_journal_is_still_replayed() {
    let disk = MemoryDisk::new();
    for (bytes, aside) in
        [(vec![0xAA; 20_000], "carillon.redb.damaged"), (b"short".to_vec(), "carillon.redb.damaged.2")]
    {
        open(&disk).unwrap().put(Table::Log, key(1), vec![1]).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
        disk.set_database(bytes.clone());

        let store = open(&disk).unwrap();
        assert_eq!(content(&store, Table::Log), one(1, &[1]));
        assert!(store.damage()[0].1.starts_with("all of its"), "{:?}", store.damage());

        for table in Table::ALL {
            store.set_source(table, Box::new(Vec::new));
        }
        store.close().await.unwrap();
        assert_eq!(disk.read(aside).unwrap(), Some(bytes));
    }
}

#[tokio::test(start_paused = true)]
async fn a_disk_that_cannot_be_written_at_start_is_read_and_written_later() {
    let disk = MemoryDisk::new();
    let store = open(&disk).unwrap();
    store.put(Table::Log, key(1), vec![1]).await.unwrap();

    // The store is not closed, so the next start has to repair the file, which needs a write.
    drop(store);
    disk.lose_power(|| true);
    disk.fail(Some(ErrorKind::StorageFull), 0);

    let store = open(&disk).unwrap();
    assert!(store.is_degraded());
    assert_eq!(content(&store, Table::Log), one(1, &[1]));
    assert!(store.put(Table::Log, key(2), vec![2]).await.is_err());

    disk.fail(None, 0);
    tokio::time::sleep(std::time::Duration::from_secs(6)).await;
    assert_eq!(content(&store, Table::Log).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_first_start_works_without_a_disk_and_writes_later() {
    let disk = MemoryDisk::new();
    disk.fail(Some(ErrorKind::ReadOnlyFilesystem), 0);
    let store = open(&disk).unwrap();
    assert!(store.is_degraded());
    assert!(store.put(Table::Silences, key(1), vec![1]).await.is_err());

    disk.fail(None, 0);
    // Writing a silence makes the writer retry at once.
    store.put(Table::Silences, key(2), vec![2]).await.unwrap();
    assert!(!store.is_degraded());

    drop(store);
    assert_eq!(content(&open(&disk).unwrap(), Table::Silences).len(), 2);
}

/// After a failed sync the system may mark the pages as clean. They can be read, but are gone after the next boot.
#[tokio::test(start_paused = true)]
async fn changes_that_a_failed_sync_lost_are_written_again() {
    for moment in 0..40 {
        let disk = MemoryDisk::new();
        let store = open(&disk).unwrap();
        let memory = Memory::of(&store);
        for n in 0..20 {
            memory.put(Table::Alerts, &key(n), Some(&vec![1; 900]));
            drop(store.put(Table::Alerts, key(n), vec![1; 900]));
        }

        disk.fail(Some(ErrorKind::Other), moment);
        let _ = store.flush().await;
        disk.fail(None, 0);

        memory.put(Table::Silences, &key(7), Some(&vec![7]));
        store.put(Table::Silences, key(7), vec![7]).await.unwrap();
        store.flush().await.unwrap();

        drop(store);
        disk.lose_power(|| false);
        let store = open(&disk).unwrap();
        assert!(!store.is_degraded(), "moment {moment}");
        assert_eq!(content(&store, Table::Silences), one(7, &[7]), "moment {moment}");
        assert_eq!(content(&store, Table::Alerts).len(), 20, "moment {moment}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_first_start_that_is_interrupted_at_any_moment_can_be_repeated() {
    for moment in 0..12 {
        for seed in 0..3 {
            let random = Random::seeded(seed);
            let disk = MemoryDisk::new();
            disk.fail(Some(ErrorKind::StorageFull), moment);
            drop(open(&disk));
            disk.lose_power(|| random.next_u64().is_multiple_of(2));
            disk.fail(None, 0);

            let store = open(&disk).unwrap_or_else(|error| panic!("moment {moment}, seed {seed}: {error}"));
            store.put(Table::Log, key(1), vec![1]).await.unwrap();
        }
    }
}

#[tokio::test]
async fn on_a_real_directory_only_one_server_starts_and_files_are_replaced_whole() {
    let temp_dir = tempfile::tempdir().unwrap();
    let path = temp_dir.path().join("deep").join("er");
    let store = Store::open(&path, metrics()).unwrap();
    store.put(Table::Silences, key(1), vec![1]).await.unwrap();
    let error = Store::open_within(&path, &metrics(), Duration::from_millis(200)).err().unwrap().to_string();
    assert!(error.contains("in use by another process"), "{error}");

    store.disk().replace("silences", &mut |out| out.write_all(b"old")).unwrap();
    store.disk().replace("silences", &mut |out| out.write_all(b"new!")).unwrap();
    let failed = store.disk().replace("silences", &mut |_| Err(ErrorKind::StorageFull.into()));
    assert_eq!(failed.map_err(|error| error.kind()), Err(ErrorKind::StorageFull));
    assert_eq!(store.disk().read("silences").unwrap().as_deref(), Some(&b"new!"[..]));

    store.close().await.unwrap();
    drop(store);
    let mut names: Vec<_> = std::fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, [JOURNAL, DATABASE, "silences"]);
    assert_eq!(content(&Store::open(&path, metrics()).unwrap(), Table::Silences), one(1, &[1]));
}

#[tokio::test]
async fn a_directory_stays_locked_while_its_database_is_closed() {
    let temp_dir = tempfile::tempdir().unwrap();
    let directory = Directory::create(temp_dir.path()).unwrap();
    drop(directory.open_database(&redb::Builder::new()).unwrap());
    assert!(matches!(Store::open_within(temp_dir.path(), &metrics(), Duration::ZERO), Err(OpenError::Locked { .. })));
    drop(directory);
    assert!(Store::open(temp_dir.path(), metrics()).is_ok());
}

#[tokio::test]
async fn a_volume_with_locks_gets_no_lease_but_the_lock_that_earlier_releases_look_for() {
    let temp_dir = tempfile::tempdir().unwrap();
    let earlier = std::fs::File::open(temp_dir.path()).unwrap();
    earlier.try_lock().unwrap();
    assert!(matches!(Store::open_within(temp_dir.path(), &metrics(), Duration::ZERO), Err(OpenError::Locked { .. })));
    earlier.unlock().unwrap();

    let store = Store::open(temp_dir.path(), metrics()).unwrap();
    store.put(Table::Silences, key(1), vec![1]).await.unwrap();
    assert!(earlier.try_lock().is_err());

    let mut files: Vec<_> = store.disk().list("").unwrap().into_iter().map(|(name, _)| name).collect();
    files.sort();
    assert_eq!(files, [JOURNAL, DATABASE]);
}

#[tokio::test]
async fn the_lease_of_a_machine_without_locks_keeps_out_one_that_has_them() {
    let temp_dir = tempfile::tempdir().unwrap();
    let lease = lease::Lease::take(temp_dir.path().join("carillon.lease")).unwrap();
    assert!(matches!(Store::open_within(temp_dir.path(), &metrics(), Duration::ZERO), Err(OpenError::Locked { .. })));

    drop(lease);
    assert!(Store::open_within(temp_dir.path(), &metrics(), Duration::ZERO).is_ok());
}

#[tokio::test]
async fn a_start_waits_for_a_process_that_is_ending() {
    let temp_dir = tempfile::tempdir().unwrap();
    let directory = Directory::create(temp_dir.path()).unwrap();
    let database = directory.open_database(&redb::Builder::new()).unwrap();
    let ending = std::thread::spawn(move || {
        std::thread::sleep(3 * LOCK_POLL);
        drop((database, directory));
    });

    let store = Store::open(temp_dir.path(), metrics()).unwrap();
    store.put(Table::Silences, key(1), vec![1]).await.unwrap();
    ending.join().unwrap();
}

/// Simulates a file system that is frozen for a backup.
#[tokio::test]
async fn callers_do_not_wait_for_a_disk_that_hangs() {
    let disk = MemoryDisk::new();
    let store = Store::on(Arc::new(disk.clone()), metrics(), WriterMode::Thread).unwrap();
    store.put(Table::Silences, key(1), vec![1]).await.unwrap();

    let frozen = disk.freeze(Duration::from_secs(5));
    let clock = Clock::system();
    let began = clock.monotonic();
    for n in 0..100 {
        drop(store.put(Table::Log, key(n), vec![1]));
        store.write_unwatched(Table::Alerts, vec![(key(n), Value::Bytes([4].into()))]);
    }

    let waits = store.put(Table::Silences, key(2), vec![2]);
    let limit = Duration::from_millis(50);
    assert!(matches!(waits.within(limit).await, Err(WriteError::Slow(_))));
    let waited = clock.monotonic() - began;
    assert!(waited < Duration::from_millis(500), "{waited:?}");

    drop(frozen);
    store.flush().await.unwrap();
    assert_eq!(content(&store, Table::Log).len(), 100);
    assert_eq!(content(&store, Table::Silences).len(), 2);
}

#[tokio::test]
async fn a_file_in_place_of_the_directory_stops_the_start() {
    let temp_dir = tempfile::tempdir().unwrap();
    let file = temp_dir.path().join("file");
    std::fs::write(&file, b"").unwrap();
    assert!(matches!(Store::open(&file.join("data"), metrics()), Err(OpenError::Create { .. })));
}

#[tokio::test(start_paused = true)]
async fn alerts_in_the_journal_are_loaded_in_the_order_of_their_keys() {
    let store = Store::in_memory(metrics()).unwrap();
    let many = (0..100u8).map(|key| (Box::from([key]), Value::Bytes(Box::from([0]))));
    store.write(Table::Alerts, many.collect()).await.unwrap();
    store.put(Table::Alerts, [1], vec![7]).await.unwrap();
    store.delete(Table::Alerts, [2]).await.unwrap();

    let mut loaded = Vec::new();
    let mut take = |key: &[u8], value: &[u8]| {
        loaded.push((key[0], value[0]));
        Ok(())
    };
    store.load_each(Table::Alerts, &mut take).unwrap();
    assert_eq!((&loaded[..3], loaded.len()), (&[(0, 0), (1, 7), (3, 0)][..], 99));
}
