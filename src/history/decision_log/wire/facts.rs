//! The encoding of the records of firings and breaks, and of what a fallback's message reports.

use std::sync::Arc;

use super::{micros, time};
use crate::{
    alert::{Fingerprint, Labels},
    base::clock::Time,
    history::decision_log::model::{Break, BreakCause, Counted, Fact, Reported, Routed},
    state::alert_store::{FiringNote, FiringStage, Sequel},
};

/// Times are in microseconds before the time of the record.
#[derive(Clone, PartialEq, prost::Message)]
pub struct FiringMessage {
    #[prost(fixed64, tag = "1")]
    pub fingerprint: u64,
    /// An index in [`stages`].
    #[prost(uint32, tag = "2")]
    stage: u32,
    #[prost(sint64, tag = "3")]
    start: i64,
    #[prost(sint64, tag = "4")]
    learned: i64,
    #[prost(sint64, tag = "5")]
    last_post: i64,
    #[prost(sint64, tag = "6")]
    end: i64,
    #[prost(uint32, tag = "7")]
    flags: u32,
    #[prost(string, repeated, tag = "8")]
    pub receivers: Vec<String>,
}

const FROM_SCRIPT: u32 = 1;
const ANEW: u32 = 2;
const REACHES_NOBODY: u32 = 4;
const AFTER_ABSENCE: u32 = 8;

/// The order is stored on disk and sent to peers, so add new stages at the end.
fn stages(end: Time) -> [FiringStage; 7] {
    use FiringStage::{Began, Expired, Heard, Over, Posted, Running, Vanished};
    [Began, Running, Vanished, Expired(end), Heard(end), Posted(end), Over(end)]
}

impl FiringMessage {
    /// Copies a firing into this message, which is reused to save allocations.
    pub fn fill(&mut self, note: &FiringNote, routed: &Routed, at: Time) {
        let before = |time: Time| micros(at).saturating_sub(micros(time));
        let flag = |is_set: bool, bit: u32| if is_set { bit } else { 0 };
        let end = note.stage.end().unwrap_or(at);

        self.fingerprint = note.fingerprint.0;
        self.stage = super::index_of(&stages(end), &note.stage);
        self.start = before(note.start);
        self.learned = before(note.learned);
        self.last_post = before(note.last_post);
        self.end = before(end);
        self.flags = flag(note.is_from_script, FROM_SCRIPT)
            | flag(note.sequel == Some(Sequel::Anew), ANEW)
            | flag(note.sequel == Some(Sequel::AfterAbsence), AFTER_ABSENCE)
            | flag(routed.reaches_nobody, REACHES_NOBODY);

        if !self.receivers.iter().map(String::as_str).eq(routed.receivers.iter().map(|name| &**name)) {
            self.receivers = routed.receivers.iter().map(ToString::to_string).collect();
        }
    }

    /// Whether a question about the time up to `until` needs this record, which was made at `at`. The start of a
    /// resumed firing shows that its end, which may have an earlier start after a restart, is not about that time.
    pub fn concerns(&self, at: i64, until: Time) -> bool {
        self.flags & ANEW != 0 || time(at.saturating_sub(self.start)) <= until
    }

    pub fn read(&self, at: i64, labels: Labels, receivers: Arc<[Arc<str>]>) -> Option<Fact> {
        let before = |offset: i64| time(at.saturating_sub(offset));
        let note = FiringNote {
            fingerprint: Fingerprint(self.fingerprint),
            labels,
            stage: *stages(before(self.end)).get(self.stage as usize)?,
            start: before(self.start),
            learned: before(self.learned),
            last_post: before(self.last_post),
            is_from_script: self.flags & FROM_SCRIPT != 0,
            sequel: [(ANEW, Sequel::Anew), (AFTER_ABSENCE, Sequel::AfterAbsence)]
                .into_iter()
                .find_map(|(bit, sequel)| (self.flags & bit != 0).then_some(sequel)),
        };
        Some(Fact::Firing(note, Routed { receivers, reaches_nobody: self.flags & REACHES_NOBODY != 0 }))
    }
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct BreakMessage {
    /// An index in [`BreakCause::ALL`].
    #[prost(uint32, tag = "1")]
    cause: u32,
    #[prost(sint64, tag = "2")]
    from: i64,
    #[prost(sint64, tag = "3")]
    until: i64,
}

impl BreakMessage {
    pub fn of(it: &Break) -> Self {
        BreakMessage {
            cause: super::index_of(&BreakCause::ALL, &it.cause),
            from: micros(it.from),
            until: micros(it.until),
        }
    }

    pub fn read(self) -> Option<Break> {
        Some(Break {
            cause: *BreakCause::ALL.get(self.cause as usize)?,
            from: time(self.from),
            until: time(self.until),
        })
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct ReportedMessage {
    #[prost(fixed64, tag = "1")]
    alarm: u64,
    #[prost(fixed64, repeated, tag = "2")]
    listed: Vec<u64>,
    /// An index in [`Counted::ALL`].
    #[prost(uint32, tag = "3")]
    counted: u32,
}

impl ReportedMessage {
    pub fn of(reported: &Reported) -> Self {
        ReportedMessage {
            alarm: reported.alarm.0,
            listed: reported.listed.iter().map(|alert| alert.0).collect(),
            counted: super::index_of(&Counted::ALL, &reported.counted),
        }
    }

    pub fn read(&self) -> Reported {
        Reported {
            alarm: Fingerprint(self.alarm),
            listed: self.listed.iter().copied().map(Fingerprint).collect(),
            counted: Counted::ALL.get(self.counted as usize).copied().unwrap_or(Counted::None),
        }
    }
}
