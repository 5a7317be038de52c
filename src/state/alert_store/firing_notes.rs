//! Notes when a firing of an alert begins and ends on this node, for the history. Nothing that is sent depends on it.
//!
//! An expiry changes nothing in the store. So it is noted when the alert is next changed or removed, with its own time.
//! The decision log also looks for expiries, since a kill may come first.

use chrono::TimeDelta;

use super::tombstones::Tombstones;
use crate::{
    alert::{Alert, Entry, Fingerprint, FingerprintMap, Labels, Posted, Source},
    base::{clock::Time, shrink::shrink},
};

/// The most memory that notes may hold while they wait for the decision log's writer, which a disk can hold up.
const PENDING_BYTES_MAX: usize = 16 << 20;

/// What one node knows about one firing of an alert.
#[derive(Clone, Debug, PartialEq)]
pub struct FiringNote {
    pub fingerprint: Fingerprint,
    pub labels: Labels,
    pub stage: FiringStage,
    /// The start that the sender gave, or `learned` if that is earlier.
    pub start: Time,
    /// When a node first received the firing.
    pub learned: Time,
    /// The time of the last post that this note rests on.
    pub last_post: Time,
    pub is_from_script: bool,
    pub sequel: Option<Sequel>,
}

/// How a firing follows an earlier one that its sender's start overlaps. The note's `learned` is then the time of the
/// post with which it went on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sequel {
    /// The earlier firing was over, so this one starts at `learned`.
    Anew,
    /// The alert expired while the node was away. It has fired all along, unless another node has seen it expire.
    AfterAbsence,
}

#[derive(Clone, Copy, Debug)]
struct Resumed {
    sequel: Sequel,
    start: Time,
    learned: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FiringStage {
    Began,
    /// The alert fires at the time of the question. Such a note is not stored.
    Running,
    /// The end is not known: the node has dropped the firing, or was away when it may have ended.
    Vanished,
    Expired(Time),
    /// A peer has reported the end.
    Heard(Time),
    /// A post to this node has ended the firing.
    Posted(Time),
    /// The firing was over when this node first learned of it.
    Over(Time),
}

impl FiringStage {
    #[must_use]
    pub fn end(self) -> Option<Time> {
        match self {
            FiringStage::Began | FiringStage::Running | FiringStage::Vanished => None,
            FiringStage::Expired(end) | FiringStage::Heard(end) | FiringStage::Posted(end) | FiringStage::Over(end) => {
                Some(end)
            }
        }
    }
}

/// The times of an alert before or after a change.
#[derive(Clone, Copy)]
pub(super) struct Times {
    start: Time,
    accepted_at: Time,
    updated_at: Time,
    end: Option<Time>,
    firing_number: u64,
    is_explicit: bool,
    has_fired: bool,
    is_from_script: bool,
    /// Whether the alert came from the disk, and its sender may have moved its end since that was written.
    may_be_stale: bool,
}

impl Times {
    pub fn of(alert: &Alert, source: Source) -> Self {
        Times {
            start: alert.shown_start().min(alert.accepted_at),
            accepted_at: alert.accepted_at,
            updated_at: alert.updated_at,
            end: alert.ends_at,
            firing_number: alert.firing_number,
            is_explicit: alert.explicit,
            has_fired: alert.has_fired(),
            is_from_script: alert.is_from_script(),
            may_be_stale: source == Source::Disk && (alert.timeout || !alert.is_event()),
        }
    }

    fn resolved_at(&self, now: Time) -> bool {
        self.is_explicit || self.passed_end(now).is_some()
    }

    fn passed_end(&self, now: Time) -> Option<Time> {
        self.end.filter(|end| *end <= now)
    }
}

/// What the store had of an alert before a change.
#[derive(Clone, Copy)]
pub(super) enum Before {
    Stored {
        times: Times,
        /// Whether the node still waited for a post of the alert, because it was down or paused.
        is_in_grace: bool,
    },
    Absent(Option<PastEnd>),
}

/// The end of an alert's previous firing.
#[derive(Clone, Copy)]
pub(super) struct PastEnd {
    pub at: Time,
    pub is_explicit: bool,
}

#[derive(Debug, Default)]
pub(super) struct FiringNotes {
    is_on: bool,
    /// Whether no pair posts to this node, so that each end is final.
    pub has_one_sender: bool,
    /// When the node was last stopped in good order. It has seen the expiries up to then.
    stopped_at: Option<Time>,
    pending: Vec<FiringNote>,
    pending_bytes: usize,
    /// When the first note was dropped for lack of room, since the notes were last taken.
    dropped_from: Option<Time>,
    /// The stored alerts whose last firing is a [`Sequel`].
    resumed: FingerprintMap<Resumed>,
}

impl FiringNotes {
    pub fn switch_on(&mut self, stopped_at: Option<Time>) {
        self.is_on = true;
        self.stopped_at = stopped_at;
    }

    pub fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    pub fn take(&mut self) -> (Vec<FiringNote>, Option<Time>) {
        self.pending_bytes = 0;
        (std::mem::take(&mut self.pending), self.dropped_from.take())
    }

    fn push(&mut self, note: FiringNote, now: Time) {
        if self.pending_bytes > PENDING_BYTES_MAX {
            self.dropped_from.get_or_insert(now);
            return;
        }

        // A note shares the labels of its alert, unless the store has dropped that.
        let labels = if note.stage == FiringStage::Vanished { note.labels.size() } else { 0 };
        self.pending_bytes += size_of::<FiringNote>() + labels;
        self.pending.push(note);
    }

    /// Returns what is remembered of an alert that is about to be added to the store.
    pub fn absent(&self, alert: Fingerprint, tombstones: &Tombstones) -> Before {
        Before::Absent(if self.is_on { tombstones.past_end(alert) } else { None })
    }

    /// Notes the ends and starts that lie between `before` and `after`. `post` is `None` if a peer sent the change.
    pub fn changed(&mut self, entry: &Entry, before: Before, after: Times, post: Option<&Posted<'_>>, now: Time) {
        if !self.is_on {
            return;
        }

        let (past_end, last_post) = match before {
            Before::Absent(past_end) => (past_end, None),
            Before::Stored { times, .. } if times.is_explicit => {
                (times.end.map(|at| PastEnd { at, is_explicit: true }), Some(times.updated_at))
            }
            Before::Stored { times, is_in_grace } => {
                let is_in_doubt = is_in_grace && times.passed_end(now).is_some() && self.may_have_missed_posts(&times);
                // A post without a start makes a new firing in the store, though its group has not seen an end.
                let may_go_on = post.is_some_and(|post| !post.start_given) || after.start <= times.updated_at;
                if is_in_doubt && may_go_on && !after.resolved_at(now) {
                    let start = self.note(entry, &times, FiringStage::Running).start;
                    let resumed = Resumed { sequel: Sequel::AfterAbsence, start, learned: after.updated_at };
                    self.resumed.insert(entry.fingerprint(), resumed);
                    mark(entry, after.updated_at, Some(times.updated_at));
                    return;
                }

                // An end with the firing's own start says that the alert has fired up to it.
                let is_vouched =
                    is_in_doubt && post.is_some_and(|post| post.start_given && post.starts_at <= times.updated_at);
                let expiry = self.expiry(&times, now).filter(|_| !is_vouched);
                let Some(stage) = end_between(&times, &after, post, expiry, now) else { return };

                self.end(entry, times, &after, stage, now);
                if matches!(stage, FiringStage::Posted(_) | FiringStage::Heard(_)) {
                    return;
                }
                // After a kill, the stored end may be too early. But once the grace is over, the alert has expired.
                let end = stage.end().or(times.passed_end(now).filter(|_| !is_in_doubt));
                (end.map(|at| PastEnd { at, is_explicit: false }), Some(times.updated_at))
            }
        };

        if !after.is_explicit {
            let note = self.begin(entry, &after, past_end);
            mark(entry, note.learned, last_post);
            return self.push(note, now);
        }

        // Prometheus repeats an end, and a script may post one without a start. Merging can join two of the latter to
        // what looks like a firing, so a peer's copy counts only if it was once posted as firing.
        let is_new = match post {
            Some(post) => post.start_given && past_end.is_none_or(|past| past.at <= post.starts_at),
            None => after.has_fired && last_post < Some(after.accepted_at),
        };
        let (start, end) = post.map_or((after.start, after.end), |post| (post.starts_at, Some(post.ends_at)));
        if let Some(end) = end.filter(|end| is_new && start < *end) {
            self.resumed.remove(&entry.fingerprint());
            let note = self.note(entry, &after, FiringStage::Over(end));
            mark(entry, after.updated_at, last_post);
            self.push(FiringNote { start, learned: end, ..note }, now);
        }
    }

    /// Notes the end of `alert`, which leaves the store.
    pub fn removed(&mut self, entry: &Entry, alert: &Alert, now: Time) {
        if self.is_on && !alert.explicit {
            let times = Times::of(alert, entry.source());
            self.end(entry, times, &times, self.expiry(&times, now).unwrap_or(FiringStage::Vanished), now);
        }
        if self.resumed.remove(&entry.fingerprint()).is_some() {
            shrink!(self.resumed);
        }
    }

    /// Restores that the firing of `alert` was resumed at `start`, unless a later one has begun.
    pub fn resume(&mut self, alert: &Alert, start: Time) {
        if alert.shown_start() < start {
            self.resumed.entry(alert.fingerprint()).or_insert(Resumed { sequel: Sequel::Anew, start, learned: start });
        }
    }

    /// Returns the note about a stored alert that no post has ended.
    pub fn present(&self, entry: &Entry, alert: &Alert, now: Time) -> FiringNote {
        let times = Times::of(alert, entry.source());
        let is_in_doubt = entry.is_in_grace(now) && self.may_have_missed_posts(&times);
        let expiry = self.expiry(&times, now).map(|expiry| if is_in_doubt { FiringStage::Vanished } else { expiry });
        self.note(entry, &times, expiry.unwrap_or(FiringStage::Running))
    }

    /// Returns how the firing has ended if its end has passed. Only a stop in good order writes the last ends to disk.
    fn expiry(&self, times: &Times, now: Time) -> Option<FiringStage> {
        let end = times.passed_end(now)?;
        Some(if times.may_be_stale && self.stopped_at.is_none() {
            FiringStage::Vanished
        } else {
            FiringStage::Expired(end)
        })
    }

    /// Whether a post that would have moved the end may have come while the node was away.
    fn may_have_missed_posts(&self, times: &Times) -> bool {
        let is_event = times.is_from_script && !times.may_be_stale;
        !is_event && times.end > self.stopped_at
    }

    fn begin(&mut self, entry: &Entry, times: &Times, past_end: Option<PastEnd>) -> FiringNote {
        let overlapped = past_end.filter(|past| times.start < past.at);
        // One Prometheus of a pair may still post a firing that the other one has ended. That is the same firing.
        if overlapped.is_none_or(|past| !past.is_explicit || times.is_from_script || self.has_one_sender) {
            let posts = [times.accepted_at, times.updated_at];
            match overlapped.and_then(|past| posts.into_iter().find(|at| *at >= past.at)) {
                Some(start) => {
                    self.resumed.insert(entry.fingerprint(), Resumed { sequel: Sequel::Anew, start, learned: start })
                }
                None => self.resumed.remove(&entry.fingerprint()),
            };
        }

        self.note(entry, times, FiringStage::Began)
    }

    fn end(&mut self, entry: &Entry, mut times: Times, after: &Times, stage: FiringStage, now: Time) {
        // The start of an end that is dated back says nothing about this firing.
        if let FiringStage::Posted(end) | FiringStage::Heard(end) = stage
            && after.end.min(Some(end)) > Some(times.start)
        {
            times.start = times.start.min(after.start);
        }
        if matches!(stage, FiringStage::Posted(_)) {
            times.updated_at = now;
        }

        self.push(self.note(entry, &times, stage), now);
    }

    fn note(&self, entry: &Entry, times: &Times, stage: FiringStage) -> FiringNote {
        let resumed = self.resumed.get(&entry.fingerprint()).copied();
        FiringNote {
            fingerprint: entry.fingerprint(),
            labels: entry.labels().clone(),
            stage,
            start: resumed.map_or(times.start, |it| it.start),
            learned: resumed.map_or(times.accepted_at, |it| it.learned),
            last_post: times.updated_at,
            is_from_script: times.is_from_script,
            sequel: resumed.map(|it| it.sequel),
        }
    }
}

/// Marks `entry` with a firing that the node has `learned` of. Groups name the firing before by a post up to its
/// `last_post`, so the mark has to be later than that.
fn mark(entry: &Entry, learned: Time, last_post: Option<Time>) {
    let after_last = last_post.and_then(|at| at.checked_add_signed(TimeDelta::microseconds(1)));
    entry.mark_firing(after_last.map_or(learned, |at| at.max(learned)));
}

/// Returns how the firing `before` has ended, or `None` if it goes on in `after`. `expiry` is its end if that has passed.
fn end_between(
    before: &Times,
    after: &Times,
    post: Option<&Posted<'_>>,
    expiry: Option<FiringStage>,
    now: Time,
) -> Option<FiringStage> {
    if after.firing_number > before.firing_number && after.accepted_at > before.updated_at {
        return Some(expiry.unwrap_or(FiringStage::Vanished));
    }

    let end = post.map(|post| post.ends_at).or(after.end);
    let comes_later = (after.is_explicit || Some(after.updated_at) > before.end) && (end.is_none() || end > before.end);
    if expiry.is_some() && comes_later {
        return expiry;
    }

    // A sender's clock may be ahead, and a script may date its end back to before the start.
    let end = end.filter(|_| after.is_explicit)?;
    let end = if end > before.start { end.min(now) } else { after.updated_at.max(before.start) };
    Some(if post.is_some() { FiringStage::Posted(end) } else { FiringStage::Heard(end) })
}
