//! Decides which file the decision log is written to, and which files are removed. Does no I/O.
//!
//! A file's name has its share, a sequence number and the time of its first record, so that its age is known without
//! reading it. A release ignores the files of the shares that it does not know.

use std::collections::VecDeque;

use chrono::TimeDelta;

use crate::base::clock::Time;

/// The directory in the storage path that holds the files of the decision log.
pub const DIRECTORY: &str = "decisions";
/// The number of files that a share is divided into. Each file gets an equal part of the size and age limits.
const FILES: u64 = 16;
const FILE_BYTES_MIN: u64 = 64 << 10;
const FILE_BYTES_MAX: u64 = 4 << 20;

/// A part of the log that has its own files, so that its records cannot push the notifications out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    Decisions,
    Silences,
    /// Also has the node's breaks and reloads, and the departures of its peers.
    Firings,
    Outcomes,
}

impl Share {
    pub const ALL: [Share; 4] = [Share::Decisions, Share::Silences, Share::Firings, Share::Outcomes];

    /// Each share has its own range of ids, so that one number says where a search through several shares continues.
    #[must_use]
    pub fn first_id(self) -> u64 {
        (self as u64) << 60
    }

    #[must_use]
    pub fn of_id(id: u64) -> Self {
        Share::ALL.into_iter().rfind(|share| share.first_id() <= id).unwrap_or(Share::Decisions)
    }

    /// Returns the bounds of this share in a log with the bounds `whole`. Decisions get what the others leave.
    #[must_use]
    pub fn bounds(self, whole: Bounds) -> Bounds {
        let parts = match self {
            Share::Decisions => 1,
            Share::Silences | Share::Outcomes => 8,
            Share::Firings => 4,
        };
        Bounds { bytes: whole.bytes / parts, ..whole }
    }

    fn prefix(self) -> &'static str {
        match self {
            Share::Decisions => "",
            Share::Silences => "silences.",
            Share::Firings => "firings.",
            Share::Outcomes => "outcomes.",
        }
    }
}

/// The maximum total size and the maximum age of the decision log, or of a share.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    pub bytes: u64,
    pub age: TimeDelta,
}

impl Bounds {
    fn file_bytes(&self) -> u64 {
        (self.bytes / FILES).clamp(FILE_BYTES_MIN, FILE_BYTES_MAX)
    }

    fn file_age(&self) -> TimeDelta {
        self.age / i32::try_from(FILES).unwrap_or(1)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    pub share: Share,
    number: u64,
    /// The start of the period that the file covers, in milliseconds since 1970.
    began: i64,
    pub bytes: u64,
}

impl File {
    #[must_use]
    pub fn name(&self) -> String {
        format!("{DIRECTORY}/{}{:010}-{}", self.share.prefix(), self.number, self.began)
    }

    /// Parses a file's `name`, given without the directory. Returns `None` if the file does not belong to `share`.
    fn parse(share: Share, name: &str, bytes: u64) -> Option<Self> {
        let (number, began) = name.strip_prefix(share.prefix())?.split_once('-')?;
        Some(File { share, number: number.parse().ok()?, began: began.parse().ok()?, bytes })
    }

    /// Whether this is the first file that its share has ever had.
    #[must_use]
    pub fn is_first(&self) -> bool {
        self.number == 1
    }

    #[must_use]
    pub fn began(&self) -> Time {
        Time::from_timestamp_millis(self.began).unwrap_or(Time::UNIX_EPOCH)
    }
}

/// The files of one share, oldest first.
#[derive(Debug)]
pub struct Files {
    share: Share,
    bounds: Bounds,
    list: VecDeque<File>,
    bytes: u64,
}

impl Files {
    /// Builds the list from the names and sizes in a directory `listing`. Unrelated files are ignored.
    #[must_use]
    pub fn of(share: Share, listing: &[(String, u64)], whole: Bounds) -> Self {
        let mut list = Vec::from_iter(listing.iter().filter_map(|(name, bytes)| File::parse(share, name, *bytes)));
        list.sort_by_key(|file| file.number);
        let bytes = list.iter().map(|file| file.bytes).sum();
        Files { share, bounds: share.bounds(whole), list: list.into(), bytes }
    }

    #[must_use]
    pub fn bytes_max(&self) -> u64 {
        self.bounds.bytes
    }

    /// Whether it is time for a new log file: the newest one is too old, or will be full once `bytes` more are written.
    #[must_use]
    pub fn is_full_with(&self, bytes: u64, now: Time) -> bool {
        self.list.back().is_some_and(|last| {
            last.bytes + bytes >= self.bounds.file_bytes() || now - last.began() > self.bounds.file_age()
        })
    }

    /// Returns the log file to append to: the newest one, or a new one if `begins` gives a start time for it. If the
    /// newest file is empty, it is reused in either case. Otherwise a failing disk would gain a file at each attempt.
    pub fn last_or_new(&mut self, begins: Option<Time>, now: Time) -> File {
        if let Some(last) = self.list.back().filter(|last| begins.is_none() || last.bytes == 0) {
            return last.clone();
        }

        let number = self.list.back().map_or(1, |last| last.number + 1);
        let file = File { share: self.share, number, began: begins.unwrap_or(now).timestamp_millis(), bytes: 0 };
        self.list.push_back(file.clone());
        file
    }

    /// Notes that `bytes` bytes were appended to the newest file of the log.
    pub fn grown(&mut self, bytes: u64) {
        if let Some(last) = self.list.back_mut() {
            last.bytes += bytes;
            self.bytes += bytes;
        }
    }

    /// Removes log files from this list if they are too old, or to make room for `extra_bytes` more bytes. Returns
    /// them, oldest first, for the caller to delete. The newest file always stays.
    pub fn expire(&mut self, extra_bytes: u64, now: Time) -> Vec<File> {
        let mut gone = Vec::new();
        while let Some(second) = self.list.get(1) {
            let too_much = self.bytes + extra_bytes > self.bounds.bytes;
            // All decisions in the first file are older than the start of the second file.
            let too_old = now - second.began() > self.bounds.age;
            if !too_much && !too_old {
                break;
            }

            if let Some(first) = self.list.pop_front() {
                self.bytes -= first.bytes;
                gone.push(first);
            }
        }

        gone
    }

    pub fn newest_first(&self) -> impl Iterator<Item = &File> {
        self.list.iter().rev()
    }

    #[must_use]
    pub fn oldest(&self) -> Option<&File> {
        self.list.front()
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUNDS: Bounds = Bounds { bytes: 16 * FILE_BYTES_MIN, age: TimeDelta::hours(16) };

    fn at(minutes: i64) -> Time {
        Time::from_timestamp(1_800_000_000 + 60 * minutes, 0).unwrap()
    }

    /// Simulates a write of `bytes`. Returns how many files were removed, and the number of the file written to.
    fn write(files: &mut Files, bytes: u64, now: Time) -> (usize, u64) {
        let begins = files.is_full_with(0, now).then_some(now);
        let gone = files.expire(bytes, now).len();
        let file = files.last_or_new(begins, now);
        files.grown(bytes);
        (gone, file.number)
    }

    #[test]
    fn names_are_parsed_and_other_files_ignored() {
        let file = File { share: Share::Decisions, number: 7, began: 1_800_000_000_000, bytes: 5 };
        let name = file.name();
        let listing = vec![
            (name.strip_prefix("decisions/").unwrap().to_owned(), 5),
            ("0000000003-12".to_owned(), 1),
            ("readme".to_owned(), 9),
            ("x-y".to_owned(), 9),
            ("firings.0000000004-12".to_owned(), 2),
        ];

        assert_eq!(Files::of(Share::Firings, &listing, BOUNDS).bytes(), 2);
        let files = Files::of(Share::Decisions, &listing, BOUNDS);
        assert_eq!(files.newest_first().map(|file| file.number).collect::<Vec<_>>(), [7, 3]);
        assert_eq!((files.bytes(), files.oldest().map(|file| file.number)), (6, Some(3)));
    }

    #[test]
    fn a_full_or_old_file_is_followed_by_another() {
        let mut files = Files::of(Share::Decisions, &[], BOUNDS);
        assert_eq!(write(&mut files, 100, at(0)), (0, 1));
        assert_eq!(write(&mut files, 100, at(60)), (0, 1));
        assert_eq!(write(&mut files, FILE_BYTES_MIN, at(61)), (0, 2), "old");
        assert_eq!(write(&mut files, 1, at(61)), (0, 3), "full");
        assert_eq!(write(&mut files, 1, at(61)), (0, 3));
        assert!(files.is_full_with(FILE_BYTES_MIN, at(61)));

        let begun = |files: &mut Files| files.last_or_new(Some(at(62)), at(62)).number;
        assert_eq!((begun(&mut files), begun(&mut files)), (4, 4), "nothing came into it");
    }

    #[test]
    fn the_oldest_file_is_removed_when_the_log_is_too_large() {
        let mut files = Files::of(Share::Decisions, &[], BOUNDS);
        let mut gone = 0;
        for _ in 0..100 {
            gone += write(&mut files, FILE_BYTES_MIN, at(0)).0;
            assert!(files.bytes() <= BOUNDS.bytes);
        }
        assert_eq!((gone, files.newest_first().count()), (84, 16));
    }

    #[test]
    fn the_oldest_file_is_removed_when_all_in_it_is_too_old() {
        let mut files = Files::of(Share::Decisions, &[], BOUNDS);
        for hour in 0..3 {
            write(&mut files, 1, at(90 * hour));
        }
        assert_eq!(files.expire(0, at(90 + 16 * 60)).len(), 0);
        assert_eq!(files.expire(0, at(91 + 16 * 60)).len(), 1);
        assert_eq!(files.expire(0, at(100_000)).len(), 1, "the last file stays");
    }
}
