//! The file I/O of the decision log: appends blocks to the newest file, removes the oldest files, and reads files.
//!
//! Nothing is synced to the disk, so a power failure may lose the last seconds. A disk failure is logged once, and
//! loses only decisions.

use std::{collections::HashMap, sync::Arc};

use bytes::Bytes;

use super::{
    files::{Bounds, DIRECTORY, File, Files, Share},
    frame,
    queue::Taken,
    repeats::Repeat,
    wire::{DecisionMessage, Records},
};
use crate::base::{clock::Time, metrics::Metrics, storage::Disk};

pub struct Log {
    disk: Arc<dyn Disk>,
    metrics: Arc<Metrics>,
    /// The files of each share, in the order of [`Share::ALL`].
    files: [Files; 4],
    /// Lets a search for old decisions skip newer files without reading them again. By file name, it caches the file's
    /// lowest decision id and its counts of repeated decisions from older files. The newest file is not cached, nor is
    /// a file with more than [`SUMMARY_REPEATS_MAX`] such counts.
    summaries: HashMap<String, Summary>,
    /// Whether the last write failed.
    failing: bool,
    /// The files that were found damaged, by name, each with the time of the last record before the damage.
    damaged: HashMap<String, Time>,
}

struct Summary {
    /// The lowest decision id in the file.
    first: u64,
    /// The entries in this file that say how often a decision from an older file was repeated. A search that skips this
    /// file still needs them.
    repeats: Vec<Repeat>,
}

/// The maximum number of "decision X was repeated N times" entries that the in-memory [`Summary`] of a log file may
/// hold. A file with more gets no summary, so searches read it from the disk each time.
const SUMMARY_REPEATS_MAX: usize = 4096;

impl Log {
    /// Opens the log by listing its files on `disk`. Other files in the directory are not touched.
    pub fn open(disk: Arc<dyn Disk>, metrics: Arc<Metrics>, bounds: Bounds) -> Self {
        let listing = disk.list(DIRECTORY).unwrap_or_else(|error| {
            tracing::warn!(component = "decisions", err = %error, "cannot list the files of the decision log");
            Vec::new()
        });

        let log = Log {
            disk,
            metrics,
            files: Share::ALL.map(|share| Files::of(share, &listing, bounds)),
            summaries: HashMap::new(),
            failing: false,
            damaged: HashMap::new(),
        };
        log.show_size();
        log
    }

    /// Returns the newest record in the files of `share`.
    pub fn newest(&mut self, share: Share) -> Option<DecisionMessage> {
        self.files(share).iter().find_map(|file| self.read(file)?.messages().next_back())
    }

    pub fn oldest(&self, share: Share) -> Option<&File> {
        self.files[share as usize].oldest()
    }

    /// Returns the files of `share`, newest first.
    pub fn files(&self, share: Share) -> Vec<File> {
        self.files[share as usize].newest_first().cloned().collect()
    }

    /// Reads the intact blocks of `file`. Returns `None` if the file was removed or cannot be read.
    pub fn read(&mut self, file: &File) -> Option<Records> {
        let bytes = Bytes::from(self.disk.read(&file.name()).ok().flatten()?);
        let found = frame::find(&bytes);

        let mut records = Records::default();
        let mut intact_until = None;
        let last_time = |records: &Records| records.messages().next_back().map_or(file.began(), |last| last.at());
        for (index, content) in found.contents.iter().enumerate() {
            if found.first_damage == Some(index) {
                intact_until.get_or_insert_with(|| last_time(&records));
            }
            if records.read(bytes.slice_ref(content)).is_err() {
                intact_until.get_or_insert_with(|| last_time(&records));
            }
        }
        // A file is made by its first block, so an empty one has lost that.
        if found.damaged > 0 || bytes.is_empty() {
            intact_until.get_or_insert_with(|| last_time(&records));
        }

        if let Some(at) = intact_until
            && self.damaged.insert(file.name(), at).is_none()
        {
            tracing::warn!(
                component = "decisions",
                file = self.disk.path_of(&file.name()),
                damaged_bytes = found.damaged,
                "skipping a damaged part of the decision log"
            );
        }
        Some(records)
    }

    /// Returns the periods that the files of `share` which were found damaged may lack. Each lasts to the end of its
    /// file, because later records refer to the labels in earlier ones.
    pub fn damage(&self, share: Share, now: Time) -> Vec<(Time, Time)> {
        if self.damaged.is_empty() {
            return Vec::new();
        }

        let files = self.files(share);
        let ends = std::iter::once(now).chain(files.iter().map(File::began));
        files.iter().zip(ends).filter_map(|(file, end)| Some((*self.damaged.get(&file.name())?, end))).collect()
    }

    pub fn is_newest_damaged(&self, share: Share) -> bool {
        self.files[share as usize].newest_first().next().is_some_and(|file| self.damaged.contains_key(&file.name()))
    }

    /// Reads `file` for a search that wants only decision ids less than `below`. If the file is known to have no such
    /// ids, only its cached counts of repeated decisions are returned. Each page of a long search would otherwise
    /// decode all newer files again.
    pub fn read_below(&mut self, file: &File, below: u64) -> Option<Records> {
        if let Some(summary) = self.summaries.get(&file.name()).filter(|summary| summary.first >= below) {
            let mut records = Records::default();
            records.repeats.clone_from(&summary.repeats);
            return Some(records);
        }

        let records = self.read(file)?;
        let first = records.first();
        let repeats: Vec<Repeat> = records.repeats.iter().filter(|repeat| repeat.id < first).cloned().collect();

        let is_finished =
            self.files[file.share as usize].newest_first().skip(1).any(|other| other.name() == file.name());
        if is_finished && repeats.len() <= SUMMARY_REPEATS_MAX {
            self.summaries.insert(file.name(), Summary { first, repeats });
        }
        Some(records)
    }

    /// Whether a new file must be begun after `bytes` more are written to the last file of `share`.
    pub fn is_full_with(&self, share: Share, bytes: usize, now: Time) -> bool {
        self.files[share as usize].is_full_with(bytes as u64, now)
    }

    /// Appends `taken` to the last file of `share`, or to a new one.
    ///
    /// Returns `false` if the blocks could not be written. The file may then end with an incomplete block.
    pub fn append(&mut self, share: Share, taken: &Taken, now: Time) -> bool {
        let bytes = taken.blocks.len() as u64;
        let others = if share == Share::Decisions { self.bytes_beside_decisions() } else { 0 };
        let files = &mut self.files[share as usize];
        let file = files.last_or_new(taken.begins_file.then_some(taken.began), now);
        if file.bytes + bytes + others > files.bytes_max() {
            self.metrics.limit_reached_total.with_label_values(&["decision_size"]).inc();
            return false;
        }

        self.make_room(share, bytes, now);
        let written = self.disk.append(&file.name(), &taken.blocks);
        match &written {
            Ok(()) => {
                self.files[share as usize].grown(bytes);
                self.failing = false;
            }
            Err(error) => {
                self.metrics.decisions_write_errors_total.inc();
                if !self.failing {
                    tracing::warn!(component = "decisions", err = %error,
                        "cannot write the decision log; decisions are missing in it until the disk works again");
                }
                self.failing = true;
            }
        }

        self.show_size();
        written.is_ok()
    }

    /// Removes files that are too old.
    pub fn expire(&mut self, now: Time) {
        for share in [Share::Silences, Share::Firings, Share::Outcomes] {
            self.make_room(share, 0, now);
        }
        self.show_size();
    }

    fn bytes_beside_decisions(&self) -> u64 {
        self.files.iter().map(Files::bytes).sum::<u64>() - self.files[Share::Decisions as usize].bytes()
    }

    /// Makes room for `bytes` more in `share`, and in the whole log.
    fn make_room(&mut self, share: Share, bytes: u64, now: Time) {
        let mut gone =
            if share == Share::Decisions { Vec::new() } else { self.files[share as usize].expire(bytes, now) };
        let others = self.bytes_beside_decisions();
        gone.extend(self.files[Share::Decisions as usize].expire(bytes + others, now));

        for file in gone {
            self.summaries.remove(&file.name());
            self.damaged.remove(&file.name());
            if let Err(error) = self.disk.remove(&file.name()) {
                tracing::warn!(component = "decisions", file = self.disk.path_of(&file.name()), err = %error,
                    "cannot remove an old file of the decision log");
            }
        }
    }

    fn show_size(&self) {
        self.metrics
            .decisions_size_bytes
            .set(i64::try_from(self.files.iter().map(Files::bytes).sum::<u64>()).unwrap_or(i64::MAX));
    }
}
