//! The journal: a short write-ahead log. Silences, log entries and small numbers of alerts are appended to it before
//! they reach the database.
//!
//! A database commit rewrites a dozen pages, whereas a journal frame is one small write. That cuts the cost of a
//! silence to a third. The writer writes each frame at once, so that the change survives the end of the process. A
//! moment later it syncs the file, so that the change survives a loss of power, and only then acknowledges the change.
//!
//! The file has a fixed size and is reused from the front. A frame is valid if its checksum is right and its number is
//! higher than that of the previous frame. The database stores the number of the last frame that it contains, and a
//! start replays the frames after that one. Writing begins at the front again after a commit that finds the journal more
//! than half full. A full journal forces such a commit.
//!
//! Each commit takes a number too, and is followed by an empty frame with that number. A database that lacks it has lost
//! a finished commit, and gets back the frames that were not overwritten since.
//!
//! A damaged frame loses only its own changes, because reading resumes at the next valid frame. Opening the file zeroes
//! everything after the last valid frame, so that no old data can become valid again.

use std::{collections::BTreeMap, io, sync::Arc};

use redb::StorageBackend;
use xxhash_rust::xxh64::xxh64;

use super::{Changes, Disk, Table, Value, queue};

/// The fixed size of the journal file, in bytes.
pub(super) const JOURNAL_BYTES: usize = 1 << 20;
/// One page of zeros, used to fill and wipe the journal.
pub(super) static PAGE: [u8; 4096] = [0; 4096];
/// The maximum size of a frame, which is one entry of the write-ahead journal. A larger batch of changes goes directly
/// into the database.
const FRAME_BYTES_MAX: usize = JOURNAL_BYTES / 8;
/// The size of a frame's header, which has the frame's number, length and checksum.
const HEADER: usize = 20;

/// A change of one record: its table, its key and its new value.
pub(super) type Change = (Table, Box<[u8]>, Value);

/// The result of reading a journal file.
#[derive(Default)]
pub(super) struct Contents {
    /// The changes that the database lacks, in the order in which they were written.
    pub changes: Vec<Change>,
    pub position: Position,
    /// The number of journal entries (frames) whose changes are lost, because they are unreadable and had not reached
    /// the database yet.
    pub lost: u64,
    /// Whether the database lacks a commit that was finished.
    pub is_database_behind: bool,
}

/// The position in the journal at which the next frame is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Position {
    pub offset: usize,
    /// The sequence number of the last entry (frame) written to the journal, or 0 if there has been none.
    pub number: u64,
}

fn tag(table: Table) -> u8 {
    match table {
        Table::Silences => 1,
        Table::Log => 2,
        Table::Alerts => 3,
    }
}

fn append(table: Table, key: &[u8], value: &Value, out: &mut Vec<u8>) {
    out.push(tag(table));
    append_bytes(key, out);
    match value {
        Value::Deleted => out.push(0),
        Value::Bytes(bytes) => {
            out.push(1);
            append_bytes(bytes, out);
        }
        Value::Record(record) => {
            out.push(1);
            let mut bytes = Vec::new();
            record.encode(&mut bytes);
            append_bytes(&bytes, out);
        }
    }
}

fn append_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    // An oversized length never reaches the file, because `frame` rejects such a batch.
    out.extend_from_slice(&u32::try_from(bytes.len()).unwrap_or(u32::MAX).to_le_bytes());
    out.extend_from_slice(bytes);
}

/// Encodes `changes` to `table` as one journal entry (frame) with the sequence number `number`. Returns `None` if the
/// entry would be too large.
fn frame(number: u64, table: Table, changes: &Changes) -> Option<Vec<u8>> {
    let size: usize = changes.iter().map(|(key, value)| queue::size(key, value)).sum();
    let mut frame = Vec::with_capacity(HEADER + size.min(FRAME_BYTES_MAX));
    frame.resize(HEADER, 0);

    for (key, value) in changes {
        append(table, key, value, &mut frame);
        if frame.len() > FRAME_BYTES_MAX {
            return None;
        }
    }

    let length = u32::try_from(frame.len() - HEADER).ok()?;
    let checksum = xxh64(&frame[HEADER..], number ^ u64::from(length).rotate_left(32));
    frame[..8].copy_from_slice(&number.to_le_bytes());
    frame[8..12].copy_from_slice(&length.to_le_bytes());
    frame[12..HEADER].copy_from_slice(&checksum.to_le_bytes());
    Some(frame)
}

/// Reads the valid frames in `bytes`, the content of the journal. Frames up to the number `applied` are already in the
/// database, so their changes are left out.
pub(super) fn read(bytes: &[u8], applied: u64) -> Contents {
    let mut contents = Contents { position: Position { offset: 0, number: applied }, ..Contents::default() };
    let used = bytes.chunks(PAGE.len()).rposition(|page| page != PAGE).map_or(0, |last| (last + 1) * PAGE.len());

    // The number of the frame at the front, and the frames of earlier passes that the database lacks.
    let mut first = None;
    let mut earlier = BTreeMap::new();

    let mut at = 0;
    while at < used
        && let Some(rest) = bytes.get(at..)
    {
        let Position { offset, number: last } = contents.position;
        // The number of frames that fit in the skipped bytes limits how high the next valid frame's number can be.
        let highest = if at == 0 { u64::MAX } else { last.saturating_add(((at - offset) / HEADER) as u64 + 1) };
        let Some((number, payload)) = read_frame(rest, highest) else {
            at += 1;
            continue;
        };

        if at == 0 {
            first = Some(number);
        }

        let end = at + HEADER + payload.len();
        if number > last
            && let Some(changes) = read_changes(payload)
        {
            contents.is_database_behind |= changes.is_empty() || (at == 0 && number - last > 1);
            contents.changes.extend(changes);
            contents.lost += if at == 0 { 0 } else { number - last - 1 };
            contents.position = Position { offset: end, number };
        } else if number > applied {
            earlier.insert(number, payload);
        } else if at == offset && contents.changes.is_empty() {
            contents.position.offset = end;
        }
        at = end;
    }

    if let Some(first) = first {
        contents.changes.splice(..0, changes_before(first, &earlier));
    }

    let Position { offset, number } = contents.position;
    contents.lost += u64::from(was_frame(bytes.get(offset..).unwrap_or_default(), number.wrapping_add(1)));
    if contents.changes.is_empty() {
        contents.position.offset = 0; // All of it is in the database.
    }
    contents
}

/// Returns the changes of the `frames` whose numbers lead up to `next` without a gap. A frame before a gap may be of any
/// age, and could bring back a silence that a lost frame has expired.
fn changes_before(next: u64, frames: &BTreeMap<u64, &[u8]>) -> Vec<Change> {
    let newest_first: Vec<_> = (0..next).rev().map_while(|number| read_changes(frames.get(&number)?)).collect();
    newest_first.into_iter().rev().flatten().collect()
}

/// Whether `bytes` start with a damaged journal frame that had the sequence number `number`. It is recognized if either
/// the stored number is right, or the rest of the frame passes its checksum.
fn was_frame(bytes: &[u8], number: u64) -> bool {
    bytes
        .split_first_chunk::<8>()
        .is_some_and(|(first, rest)| *first == number.to_le_bytes() || read_payload(rest, number).is_some())
}

fn read_frame(bytes: &[u8], highest: u64) -> Option<(u64, &[u8])> {
    let (number, rest) = bytes.split_first_chunk::<8>()?;
    let number = u64::from_le_bytes(*number);
    if !(1..=highest).contains(&number) {
        return None;
    }

    Some((number, read_payload(rest, number)?))
}

/// Returns the payload of the journal entry (frame) with the sequence number `number`, or `None` if the entry is
/// damaged. `bytes` must start right after the entry's stored sequence number.
fn read_payload(bytes: &[u8], number: u64) -> Option<&[u8]> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let (checksum, rest) = rest.split_first_chunk::<8>()?;
    let length = u32::from_le_bytes(*length);
    let size = usize::try_from(length).ok()?;
    if size > FRAME_BYTES_MAX {
        return None;
    }

    let payload = rest.get(..size)?;
    let is_intact = xxh64(payload, number ^ u64::from(length).rotate_left(32)) == u64::from_le_bytes(*checksum);
    is_intact.then_some(payload)
}

fn read_changes(mut payload: &[u8]) -> Option<Vec<Change>> {
    let mut changes = Vec::new();
    while let Some((first, rest)) = payload.split_first() {
        let table = Table::ALL.into_iter().find(|table| tag(*table) == *first)?;
        let (key, rest) = read_bytes(rest)?;
        let (is_put, rest) = rest.split_first()?;
        let (value, rest) = if *is_put == 0 {
            (Value::Deleted, rest)
        } else {
            let (bytes, rest) = read_bytes(rest)?;
            (Value::Bytes(bytes.into()), rest)
        };

        changes.push((table, key.into(), value));
        payload = rest;
    }
    Some(changes)
}

fn read_bytes(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    rest.split_at_checked(usize::try_from(u32::from_le_bytes(*length)).ok()?)
}

/// Zeroes the journal from `offset`, the end of the last valid frame, so that no old data can become valid again.
fn wipe_after(file: &dyn StorageBackend, offset: usize) -> io::Result<()> {
    let zeros = &PAGE;
    let mut found = PAGE;
    let mut is_changed = false;

    for at in (offset..JOURNAL_BYTES).step_by(zeros.len()) {
        let length = zeros.len().min(JOURNAL_BYTES - at);
        let zeros = &zeros[..length];
        let found = &mut found[..length];

        file.read(at as u64, found)?;
        if found != zeros {
            file.write(at as u64, zeros)?;
            is_changed = true;
        }
    }

    if is_changed {
        file.sync_data()?;
    }
    Ok(())
}

/// The result of writing a batch of changes to the journal. It says whether all changes that were passed to the journal
/// were written, in which case syncing the journal makes them durable. It also has the sequence number of the last
/// journal entry.
#[derive(Default)]
pub(super) struct Journaled {
    /// The journal file, whose sync makes the batch durable. `None` if a change could not be written to the journal, so
    /// that a database commit is needed.
    pub file: Option<Arc<dyn StorageBackend>>,
    /// The sequence number of the last entry (frame) written to the journal. Once this batch of changes is committed,
    /// the database contains all entries up to that number.
    pub number: u64,
}

/// The queued changes to silences and log entries that have not been written to the journal yet.
#[derive(Default)]
pub(super) struct Unwritten {
    changes: Vec<(Table, Changes)>,
    bytes: usize,
    /// Whether the changes were too large for the journal. They are then written only to the database.
    has_overflowed: bool,
}

impl Unwritten {
    pub fn add(&mut self, table: Table, changes: &Changes) {
        if self.has_overflowed || changes.is_empty() {
            return;
        }

        let size_of = |value: &Value| match value {
            Value::Record(record) => record.bytes_min(),
            other => queue::value_size(other),
        };
        let bytes = changes.iter().map(|(key, value)| key.len() + size_of(value)).sum::<usize>();
        self.bytes += bytes;
        if bytes > FRAME_BYTES_MAX || self.bytes > JOURNAL_BYTES {
            *self = Unwritten { has_overflowed: true, ..Unwritten::default() };
        } else {
            self.changes.push((table, changes.clone()));
        }
    }

    /// Returns how many journal entries these pending changes will take. The changes of each write to the store become
    /// one entry.
    pub fn len(&self) -> usize {
        self.changes.len()
    }
}

/// Appends frames to the journal file. After a failure, it stays closed until the database contains every change.
#[derive(Default)]
pub(super) struct Journal {
    file: Option<Arc<dyn StorageBackend>>,
    position: Position,
    /// Whether a queued change could not be written to the journal, so that syncing the journal does not make it
    /// durable.
    has_gap: bool,
}

impl Journal {
    /// Returns a closed journal that continues at `position` once it is opened.
    pub fn at(position: Position) -> Self {
        Journal { position, ..Journal::default() }
    }

    /// Opens the journal file for writing. A failure is ignored, because without a journal every change goes into the
    /// database, only at a higher cost.
    pub fn open(&mut self, disk: &dyn Disk) {
        let file = disk.open_journal().and_then(|file| wipe_after(&*file, self.position.offset).map(|()| file));
        self.file = file.ok().map(Arc::from);
    }

    /// Appends the changes in `unwritten` if there is room for them. They then survive the end of the process, but not
    /// yet a loss of power.
    pub fn write(&mut self, unwritten: Unwritten) {
        self.has_gap |= unwritten.has_overflowed;
        for (table, changes) in unwritten.changes {
            if !self.has_gap && !self.try_append(table, &changes) {
                self.has_gap = true;
            }
        }
    }

    fn try_append(&mut self, table: Table, changes: &Changes) -> bool {
        self.try_write(self.position.number + 1, table, changes)
    }

    fn try_write(&mut self, number: u64, table: Table, changes: &Changes) -> bool {
        let Some(file) = &self.file else { return false };
        let Some(frame) = frame(number, table, changes) else { return false };
        if self.position.offset + frame.len() > JOURNAL_BYTES {
            return false;
        }

        // A frame that failed may still be on disk, so its number is not used again.
        self.position.number = number;
        if file.write(self.position.offset as u64, &frame).is_err() {
            self.close();
            return false;
        }

        self.position.offset += frame.len();
        true
    }

    /// Ends the current batch of changes. Returns whether all changes that were passed to the journal were written, and
    /// the sequence number of the last journal entry. Call it after taking all changes to silences and log entries from
    /// the write queue.
    pub fn take(&mut self) -> Journaled {
        let has_gap = std::mem::take(&mut self.has_gap);
        let file = if has_gap { None } else { self.file.clone() };
        Journaled { file, number: self.position.number }
    }

    /// Closes the journal. It is reopened when the database contains every change.
    pub fn close(&mut self) {
        self.file = None;
    }

    /// Returns the number of a commit that is about to begin.
    pub fn number_commit(&mut self) -> u64 {
        self.position.number += 1;
        self.position.number
    }

    /// Records that the commit `number` is finished, so that the database contains all frames before it. Does nothing if
    /// there is a later frame.
    pub fn note_applied(&mut self, disk: &dyn Disk, number: u64) {
        if number != self.position.number {
            return;
        }

        // The frames of this commit are kept while there is room, in case one of its pages gets damaged.
        if self.file.is_none() || self.position.offset > JOURNAL_BYTES / 2 {
            self.position.offset = 0;
        }
        if self.file.is_none() {
            self.open(disk);
        }
        self.try_write(number, Table::Log, &Changes::new());
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{super::MemoryDisk, *};

    fn changes(seed: u8) -> Changes {
        vec![
            (Box::from([seed]), Value::Bytes(vec![seed; usize::from(seed)].into())),
            (Box::from([seed, 1]), Value::Deleted),
        ]
    }

    impl Journal {
        fn append(&mut self, table: Table, changes: &Changes) {
            let mut unwritten = Unwritten::default();
            unwritten.add(table, changes);
            self.write(unwritten);
        }
    }

    fn keys(contents: &Contents) -> Vec<u8> {
        contents.changes.iter().filter(|(_, key, _)| key.len() == 1).map(|(_, key, _)| key[0]).collect()
    }

    fn file(frames: &[(u64, u8)]) -> Vec<u8> {
        frames.iter().flat_map(|(number, seed)| frame(*number, Table::Log, &changes(*seed)).unwrap()).collect()
    }

    #[test]
    fn frames_after_the_applied_one_are_read_in_order() {
        let bytes = file(&[(5, 1), (6, 2), (7, 3)]);
        let contents = read(&bytes, 5);
        assert_eq!((keys(&contents), contents.position), (vec![2, 3], Position { offset: bytes.len(), number: 7 }));
    }

    #[test]
    fn frames_of_an_earlier_pass_are_not_read() {
        let mut bytes = file(&[(5, 10), (6, 10), (7, 10)]);
        let new = file(&[(8, 10)]);
        bytes[..new.len()].copy_from_slice(&new);

        assert_eq!((keys(&read(&bytes, 7)), read(&bytes, 7).lost), (vec![10], 0));
        let all_applied = read(&bytes, 8);
        assert_eq!((all_applied.changes.len(), all_applied.position), (0, Position { offset: 0, number: 8 }));
    }

    #[test]
    fn a_database_that_is_behind_gets_the_earlier_frames_back_to_the_first_gap() {
        let bytes = file(&[(9, 9), (10, 10), (7, 7), (8, 8), (3, 3)]);
        for (applied, expected, is_behind) in
            [(8, &[9, 10][..], false), (7, &[8, 9, 10], true), (0, &[7, 8, 9, 10], true)]
        {
            let contents = read(&bytes, applied);
            assert_eq!((&*keys(&contents), contents.is_database_behind, contents.lost), (expected, is_behind, 0));
        }
    }

    #[test]
    fn a_journal_newer_than_its_database_is_read_whole() {
        assert_eq!(keys(&read(&file(&[(50, 1), (51, 2)]), 3)), [1, 2]);
    }

    #[test]
    fn a_batch_that_is_too_large_gets_no_frame() {
        let big = vec![(Box::from([1u8]) as Box<[u8]>, Value::Bytes(vec![0; FRAME_BYTES_MAX].into()))];
        assert!(frame(1, Table::Log, &big).is_none());
    }

    #[test]
    fn the_front_is_written_again_only_when_the_database_has_every_frame_and_half_is_used() {
        let disk = MemoryDisk::new();
        let mut journal = Journal::default();
        journal.open(&disk);
        let commit = |journal: &mut Journal| {
            let number = journal.number_commit();
            journal.note_applied(&disk, number);
            number
        };
        let read_after = |applied| read(&disk.journal_bytes().unwrap().unwrap(), applied);

        journal.append(Table::Log, &changes(1));
        let first = commit(&mut journal);
        journal.append(Table::Log, &changes(2));
        assert_eq!((keys(&read_after(first)), read_after(first).is_database_behind), (vec![2], false));
        assert_eq!((keys(&read_after(0)), read_after(0).is_database_behind), (vec![1, 2], true));

        while journal.position.offset <= JOURNAL_BYTES / 2 {
            journal.append(Table::Log, &changes(255));
        }
        journal.note_applied(&disk, first);
        assert!(journal.position.offset > JOURNAL_BYTES / 2);

        let second = commit(&mut journal);
        assert_eq!(journal.position.offset, HEADER);
        journal.append(Table::Log, &changes(4));
        assert_eq!((keys(&read_after(second)), read_after(second).is_database_behind), (vec![4], false));
    }

    #[test]
    fn a_sync_does_not_make_a_batch_durable_that_did_not_fit() {
        let disk = MemoryDisk::new();
        let mut journal = Journal::default();
        journal.open(&disk);

        let big = vec![(Box::from([1u8]) as Box<[u8]>, Value::Bytes(vec![0; FRAME_BYTES_MAX].into()))];
        journal.append(Table::Log, &big);
        journal.append(Table::Log, &changes(1));
        assert!(journal.take().file.is_none());

        journal.append(Table::Log, &changes(2));
        assert!(journal.take().file.is_some());
    }

    #[test]
    fn more_than_the_journal_holds_is_left_to_the_database() {
        let disk = MemoryDisk::new();
        let mut journal = Journal::default();
        journal.open(&disk);

        let big = vec![(Box::from([1u8]) as Box<[u8]>, Value::Bytes(vec![0; FRAME_BYTES_MAX / 2].into()))];
        let mut unwritten = Unwritten::default();
        for _ in 0..20 {
            unwritten.add(Table::Log, &big);
        }
        assert_eq!((unwritten.len(), unwritten.bytes), (0, 0));

        journal.write(unwritten);
        assert!(journal.take().file.is_none());
    }

    #[test]
    fn a_frame_behind_a_lost_one_is_kept_and_comes_before_later_ones() {
        let disk = MemoryDisk::new();
        let file = disk.open_journal().unwrap();

        // Frame 2 was lost.
        let first = frame(1, Table::Log, &changes(1)).unwrap();
        let third = frame(3, Table::Log, &changes(3)).unwrap();
        let second = frame(2, Table::Log, &changes(2)).unwrap().len();
        file.write(0, &first).unwrap();
        file.write((first.len() + second) as u64, &third).unwrap();

        let read_now = || read(&disk.journal_bytes().unwrap().unwrap(), 0);
        let mut journal = Journal::at(read_now().position);
        journal.open(&disk);
        journal.append(Table::Log, &changes(2));
        assert_eq!(keys(&read_now()), [1, 3, 2]);
    }

    proptest! {
        #[test]
        fn a_damaged_frame_is_reported_and_the_other_frames_are_read(at in 0..200usize, with in 1..=255u8) {
            let first = frame(1, Table::Log, &changes(7)).unwrap().len();
            let mut bytes = file(&[(1, 7), (2, 9)]);
            let at = at % bytes.len();
            bytes[at] ^= with;
            let read = read(&bytes, 0);
            prop_assert_eq!((keys(&read), read.lost), (vec![if at < first { 9 } else { 7 }], 1));
        }

        #[test]
        fn garbage_is_read_without_a_panic(bytes in proptest::collection::vec(any::<u8>(), 0..100)) {
            read(&bytes, 0);
            read_changes(&bytes);
        }
    }
}
