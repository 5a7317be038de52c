//! The encoded records of one share that wait to be written. Records are encoded as soon as they are queued, because
//! keeping their labels alive would cost more.

use super::{files::Share, frame, log::Log, wire::Dictionary};
use crate::base::clock::Time;

/// The writer waits for no further records once a queue has this many bytes. A small log has a lower limit.
pub const BATCH_BYTES: usize = 256 << 10;
/// The size in bytes of unwritten records that indicates a burst. At this size, the queue's buffer grows to
/// [`SPARE_MAX`] bytes in one step.
const BURST_BYTES: usize = 16 << 10;
/// The size in bytes of the buffer that is reserved for a burst of records, and kept for reuse.
const SPARE_MAX: usize = 1 << 20;
/// The size in bytes above which a new block is begun. A block is the checksummed unit of a log file, so damage loses
/// whole blocks.
const BLOCK_BYTES: usize = 128 << 10;

#[derive(Debug)]
pub struct Queue {
    share: Share,
    blocks: Vec<u8>,
    /// An empty, already allocated buffer. It takes the next records when the writer takes the filled buffer away.
    spare: Vec<u8>,
    /// The offset in the queue's buffer of the block that records are still being appended to. `None` if all blocks are
    /// complete.
    open: Option<usize>,
    dictionary: Dictionary,
    /// Whether the queued records must start a new log file, rather than be appended to the current one.
    begins_file: bool,
    /// The time of the oldest queued record, which becomes the start time of a new file. For the first file of a share,
    /// it is the time at which the log was opened, since the share is complete from then on.
    began: Option<Time>,
    /// The id of the newest record.
    id: u64,
    pub newest: Option<Time>,
}

/// The blocks that were taken out of a queue to be written.
pub struct Taken {
    pub blocks: Vec<u8>,
    pub began: Time,
    pub begins_file: bool,
}

impl Queue {
    /// Returns the queue that continues the files of `share` in `log`.
    pub fn open(share: Share, log: &mut Log, now: Time) -> Self {
        let newest = log.newest(share);
        let began = log.oldest(share).is_none().then_some(now);
        Queue {
            share,
            blocks: Vec::new(),
            spare: Vec::new(),
            open: None,
            dictionary: Dictionary::of(share),
            // The gap that a damaged file leaves ends with that file.
            begins_file: began.is_some() || log.is_newest_damaged(share),
            began,
            id: newest.as_ref().map_or(0, |last| last.id).max(share.first_id()),
            newest: newest.map(|last| last.at()),
        }
    }

    pub fn bytes(&self) -> usize {
        self.blocks.len()
    }

    /// Returns the id for a record that is made at `now`, or `None` if the queue is full.
    pub fn next_id(&mut self, now: Time) -> Option<u64> {
        let bytes_max = match self.share {
            Share::Decisions => 8 << 20,
            Share::Silences | Share::Firings => 4 << 20,
            Share::Outcomes => 2 << 20,
        };
        if self.blocks.len() > bytes_max {
            return None;
        }

        self.newest = Some(now);
        self.began.get_or_insert(now);
        self.id = self.id.saturating_add(1);
        Some(self.id)
    }

    /// Returns the buffer to which the next record is appended, and the dictionary that encodes it. First begins a new
    /// block if the current one is full or there is none.
    pub fn block(&mut self, node: &str) -> (&mut Vec<u8>, &mut Dictionary) {
        if self.open.is_some_and(|head| self.blocks.len() - head > BLOCK_BYTES) {
            self.close_block();
        }
        if self.open.is_none() {
            self.open = Some(frame::begin(&mut self.blocks));
            self.dictionary.begin(&mut self.blocks, node);
        }

        if self.blocks.len() > BURST_BYTES {
            // Reserve once for the whole burst, since each reallocation copies the buffer.
            self.blocks.reserve_exact(SPARE_MAX.saturating_sub(self.blocks.len()));
        }
        (&mut self.blocks, &mut self.dictionary)
    }

    fn close_block(&mut self) {
        if let Some(head) = self.open.take() {
            frame::end(&mut self.blocks, head);
        }
    }

    /// Takes the encoded records out of the queue, for writing to `log`. Returns `None` if there are none.
    pub fn take(&mut self, log: &Log, now: Time) -> Option<Taken> {
        self.close_block();
        let blocks = std::mem::replace(&mut self.blocks, std::mem::take(&mut self.spare));
        if blocks.is_empty() {
            return None;
        }

        self.forget_ended_groups();
        let begins_file = std::mem::take(&mut self.begins_file);
        if !begins_file && log.is_full_with(self.share, blocks.len(), now) {
            self.begin_file();
        }
        Some(Taken { blocks, began: self.began.take().unwrap_or(now), begins_file })
    }

    pub fn forget_ended_groups(&mut self) {
        self.dictionary.forget_ended_groups();
    }

    /// Makes the next records go into a new file, which needs all labels again.
    pub fn begin_file(&mut self) {
        self.dictionary.clear();
        self.begins_file = true;
    }

    /// Keeps the written buffer `blocks` for reuse if it held many records, since more are likely to follow.
    pub fn reuse(&mut self, mut blocks: Vec<u8>) {
        if blocks.len() > BATCH_BYTES / 8 {
            blocks.clear();
            blocks.shrink_to(SPARE_MAX);
            self.spare = blocks;
        }
    }
}
