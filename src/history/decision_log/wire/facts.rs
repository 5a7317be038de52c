//! The encoding of the records of firings, outcomes and breaks, and of what a fallback's message reports.

use std::{sync::Arc, time::Duration};

use super::{micros, time};
use crate::{
    alert::{Fingerprint, Labels},
    base::{clock::Time, text::cut_bytes},
    history::decision_log::{
        Break, BreakCause, Counted, FiringName, FiringOutcome, Muted, Reported, Scope, SharedOutcome, Slot, Standing,
        Timer,
    },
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
// The bit 4 is taken: it is in files of 0.11.0.
const AFTER_ABSENCE: u32 = 8;

/// The order is stored on disk and sent to peers, so add new stages at the end.
fn stages(end: Time) -> [FiringStage; 7] {
    use FiringStage::{Began, Expired, Heard, Over, Posted, Running, Vanished};
    [Began, Running, Vanished, Expired(end), Heard(end), Posted(end), Over(end)]
}

impl FiringMessage {
    /// Copies a firing into this message, which is reused to save allocations.
    pub fn fill(&mut self, note: &FiringNote, receivers: &[Arc<str>], at: Time) {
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
            | flag(note.sequel == Some(Sequel::AfterAbsence), AFTER_ABSENCE);

        if !self.receivers.iter().map(String::as_str).eq(receivers.iter().map(|name| &**name)) {
            self.receivers = receivers.iter().map(ToString::to_string).collect();
        }
    }

    /// Whether a question about the time up to `until` needs this record, which was made at `at`. The start of a
    /// resumed firing shows that its end, which may have an earlier start after a restart, is not about that time.
    pub fn concerns(&self, at: i64, until: Time) -> bool {
        self.flags & ANEW != 0 || time(at.saturating_sub(self.start)) <= until
    }

    pub fn read(&self, at: i64, labels: Labels) -> Option<FiringNote> {
        let before = |offset: i64| time(at.saturating_sub(offset));
        Some(FiringNote {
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
        })
    }
}

/// Times are in microseconds before the time of the record.
#[derive(Clone, PartialEq, prost::Message)]
pub struct OutcomeMessage {
    #[prost(string, tag = "1")]
    receiver: String,
    #[prost(string, tag = "2")]
    kind: String,
    #[prost(uint32, tag = "3")]
    index: u32,
    /// [`OutcomeMessage::of`] has the numbers, as it has those of `scope`.
    #[prost(uint32, tag = "4")]
    standing: u32,
    #[prost(sint64, tag = "5")]
    at: i64,
    #[prost(uint32, tag = "6")]
    scope: u32,
    #[prost(sint64, tag = "7")]
    until: i64,
    /// As in an alert of a decision.
    #[prost(uint32, tag = "8")]
    muted_by: u32,
    #[prost(string, tag = "9")]
    error: String,
    #[prost(uint64, tag = "10")]
    timer_millis: u64,
    #[prost(fixed64, repeated, tag = "11")]
    pub alerts: Vec<u64>,
    /// For each of `alerts`, the moment that names its firing.
    #[prost(sint64, repeated, tag = "12")]
    firings: Vec<i64>,
}

const ERROR_BYTES_MAX: usize = 256;

impl OutcomeMessage {
    /// `index_of_mute` adds a cause to the record's list, and returns its number there.
    pub fn of(shared: &SharedOutcome, at: Time, index_of_mute: impl FnOnce(&Muted) -> u32) -> Self {
        let before = |time: Time| micros(at).saturating_sub(micros(time));
        let outcome = &*shared.outcome;
        let (kind, index) = outcome.integration.as_ref().map(|it| (it.kind.to_string(), it.index)).unwrap_or_default();

        let (scope, until) = match outcome.scope {
            Scope::Message { is_first: true } => (0, at),
            Scope::Message { is_first: false } => (1, at),
            Scope::Until(until) => (2, until),
            Scope::SoFar => (3, at),
            Scope::Skipped(until) => (4, until),
        };
        let standing = match outcome.standing {
            Standing::Unknown => 0,
            Standing::Unflushed(Timer::GroupWait(_)) => 1,
            Standing::Unflushed(Timer::GroupInterval(_)) => 2,
            Standing::NoIntegration => 3,
            Standing::Muted(_) => 4,
            Standing::Due => 5,
            Standing::Open => 6,
            Standing::Failed(_) => 7,
            Standing::Logged => 8,
            Standing::Cut => 9,
            Standing::Sent => 10,
        };

        let mut message = OutcomeMessage {
            receiver: outcome.receiver.to_string(),
            kind,
            index,
            standing,
            at: before(outcome.at),
            scope,
            until: before(until),
            alerts: shared.firings.iter().map(|firing| firing.alert.0).collect(),
            firings: shared.firings.iter().map(|firing| before(firing.at)).collect(),
            ..OutcomeMessage::default()
        };
        match &outcome.standing {
            Standing::Unflushed(timer) => {
                message.timer_millis = timer.setting().1.as_millis().try_into().unwrap_or(u64::MAX);
            }
            Standing::Muted(by) => message.muted_by = index_of_mute(by),
            Standing::Failed(error) => message.error = cut_bytes(error, ERROR_BYTES_MAX),
            _ => {}
        }
        message
    }

    /// Returns `None` if this release does not know the standing or the scope.
    pub fn read(
        &self,
        at: i64,
        mutes: &[Option<Arc<Muted>>],
        shared: impl Fn(&str) -> Arc<str>,
    ) -> Option<SharedOutcome> {
        let before = |offset: i64| time(at.saturating_sub(offset));
        let length = Duration::from_millis(self.timer_millis);

        let scope = match self.scope {
            0 | 1 => Scope::Message { is_first: self.scope == 0 },
            2 => Scope::Until(before(self.until)),
            3 => Scope::SoFar,
            4 => Scope::Skipped(before(self.until)),
            _ => return None,
        };
        let standing = match self.standing {
            0 => Standing::Unknown,
            1 => Standing::Unflushed(Timer::GroupWait(length)),
            2 => Standing::Unflushed(Timer::GroupInterval(length)),
            3 => Standing::NoIntegration,
            4 => Standing::Muted(mutes.get((self.muted_by as usize).checked_sub(1)?)?.clone()?),
            5 => Standing::Due,
            6 => Standing::Open,
            7 => Standing::Failed(shared(&self.error)),
            8 => Standing::Logged,
            9 => Standing::Cut,
            10 => Standing::Sent,
            _ => return None,
        };

        let integration = (!self.kind.is_empty()).then(|| Slot { kind: shared(&self.kind), index: self.index });
        let outcome =
            FiringOutcome { receiver: shared(&self.receiver), integration, standing, at: before(self.at), scope };
        let name = |(alert, offset): (&u64, &i64)| FiringName { alert: Fingerprint(*alert), at: before(*offset) };
        Some(SharedOutcome {
            outcome: Arc::new(outcome),
            firings: self.alerts.iter().zip(&self.firings).map(name).collect(),
        })
    }
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct BreakMessage {
    /// An index in [`CAUSES`], or [`DEPARTURE`].
    #[prost(uint32, tag = "1")]
    cause: u32,
    #[prost(sint64, tag = "2")]
    from: i64,
    #[prost(sint64, tag = "3")]
    until: i64,
}

const CAUSES: [BreakCause; 4] = [BreakCause::Began, BreakCause::Stopped, BreakCause::Killed, BreakCause::Lost];
/// The record's fields `order` and `address` then say which peer has gone.
const DEPARTURE: u32 = 4;

impl BreakMessage {
    pub fn of(it: &Break) -> Self {
        BreakMessage { cause: super::index_of(&CAUSES, &it.cause), from: micros(it.from), until: micros(it.until) }
    }

    pub fn departure(at: Time) -> Self {
        BreakMessage { cause: DEPARTURE, from: micros(at), until: micros(at) }
    }

    pub fn is_departure(self) -> bool {
        self.cause == DEPARTURE
    }

    pub fn read(self) -> Option<Break> {
        Some(Break { cause: *CAUSES.get(self.cause as usize)?, from: time(self.from), until: time(self.until) })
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
