//! Labels, fingerprints, matchers, and the alert with its merge rule. No I/O and no clock.

mod bounds;
pub mod firings;
mod heartbeat;
mod intern;
mod labels;
pub mod matcher;
mod merge;
pub mod own;
mod phase;
mod post;
mod prefetch;
pub mod severity;
pub mod timeinterval;

use std::{
    borrow::Cow,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU16, AtomicU32, Ordering},
    },
};

use parking_lot::{Mutex, MutexGuard};

use crate::base::{
    clock::{self, Time},
    durations::{CLOCK_WRONG, ONE_POST},
};

pub use bounds::Bounds;
pub use heartbeat::has_heartbeat_name;
pub use intern::Interner;
pub use labels::{Column, Fingerprint, FingerprintMap, Labels, fingerprint_of, label_set, sort_pairs, value_in};
pub use merge::{Change, change_between, merge, merge_from_peer};
pub use phase::{Absence, Answered, Phase, Source};
pub use post::{Meaning, accept};
pub use prefetch::{Lookahead, PREFETCH_BATCH, prefetch, prefetch_annotations, prefetch_labels};

/// One alert as it stands at one moment. Cheap to clone: all text is shared.
#[derive(Clone, Debug, PartialEq)]
pub struct Alert {
    /// Sorted, no empty values, at least one.
    pub labels: Labels,
    pub annotations: Labels,
    pub generator_url: Arc<str>,
    pub starts_at: Time,
    /// `None`: firing without a known end (in notifications firing alerts carry none).
    pub ends_at: Option<Time>,
    pub updated_at: Time,
    /// `ends_at` was made up from `resolve_timeout`, the sender gave none.
    pub timeout: bool,
    /// Which firing this is, from 1 upwards: raised when a firing alert follows a resolved one
    /// without overlapping it (docs/developing/notifying.md).
    pub period: u64,
    /// When some node first took this period in; merged by minimum. Anchor of the first notification.
    pub accepted_at: Time,
    /// A sender said it is over (a post whose `ends_at` was past); otherwise it can only expire.
    pub explicit: bool,
    pub zones: Zones,
    /// For joining records only; see [`Bounds`].
    pub bounds: Option<Box<Bounds>>,
}

/// The zone in which a time was given. Notifications show it in the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Zone(pub i16);

impl Zone {
    /// The sender gave no time, so it is in the zone of the machine that shows it.
    pub const LOCAL: Zone = Zone(i16::MIN);

    /// Seconds east of UTC; `None` for [`Zone::LOCAL`].
    #[must_use]
    pub fn seconds(self) -> Option<i32> {
        (self != Zone::LOCAL).then_some(i32::from(self.0) * 60)
    }
}

/// The zones of an alert's start and end, in minutes east of UTC.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Zones {
    pub start: Zone,
    pub end: Zone,
}

impl Alert {
    /// Whether its end is not after `now`.
    #[must_use]
    pub fn resolved_at(&self, now: Time) -> bool {
        self.ends_at.is_some_and(|end| end <= now)
    }

    /// Its phase on a node that has missed no post.
    #[must_use]
    pub fn plain_phase(&self, now: Time) -> Phase {
        Phase::without_hold(self, Source::Sender, None, now)
    }

    /// Whether this firing's first and last post are one: it reaches the nodes of a cluster at slightly different
    /// times.
    #[must_use]
    pub fn is_one_post(&self) -> bool {
        !clock::is_after(self.updated_at, self.accepted_at, ONE_POST)
    }

    /// Whether its sender may post it, and its end, only once. A rule repeats both, and always gives a link to itself.
    #[must_use]
    pub fn is_from_script(&self) -> bool {
        self.generator_url.is_empty()
    }

    /// Whether it was stored by a clock that was far ahead of `now`.
    #[must_use]
    pub fn is_from_the_future(&self, now: Time) -> bool {
        clock::is_after(self.updated_at.max(self.accepted_at), now, CLOCK_WRONG)
    }

    /// Over by `now` only because no post came. Unlike a sender's end, that can be wrong.
    #[must_use]
    pub fn has_expired(&self, now: Time) -> bool {
        !self.explicit && self.resolved_at(now)
    }

    /// The `alertname` label, or the empty string.
    #[must_use]
    pub fn name(&self) -> &str {
        self.labels.get("alertname").unwrap_or("")
    }

    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        self.labels.fingerprint()
    }
}

/// An alert as a sender posted it, borrowed from the request body: checked, labels sorted, times filled in.
/// A refresh of a known alert is taken from here without copying any text.
#[derive(Clone, Debug)]
pub struct Posted<'a> {
    pub fingerprint: Fingerprint,
    /// Sorted by name, unique, no empty values.
    pub labels: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    /// Sorted by name, unique.
    pub annotations: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    pub generator_url: Cow<'a, str>,
    pub starts_at: Time,
    pub ends_at: Time,
    pub timeout: bool,
    /// The sender gave `starts_at`; otherwise it was made up from the end or the moment of the post.
    pub start_given: bool,
    pub zones: Zones,
}

impl Posted<'_> {
    /// See [`Alert::is_from_script`].
    #[must_use]
    pub fn is_from_script(&self) -> bool {
        self.generator_url.is_empty()
    }

    /// The `alertname` label, or the empty string.
    #[must_use]
    pub fn name(&self) -> &str {
        let place = self.labels.binary_search_by(|(name, _)| name.as_ref().cmp("alertname"));
        place.ok().and_then(|i| self.labels.get(i)).map_or("", |(_, value)| value)
    }
}

/// The single copy of an alert, shared by store, groups, inhibitor and API. Labels never change; the rest is behind a
/// lock that is held briefly.
#[derive(Debug)]
pub struct Entry {
    fingerprint: Fingerprint,
    labels: Labels,
    alert: Mutex<Alert>,
    /// The end of the grace period in milliseconds since 1970; 0: none.
    grace: AtomicI64,
    source: AtomicU8,
    was_restored: AtomicBool,
    /// See [`Entry::weight`].
    weight: AtomicU32,
    destination: AtomicU16,
}

impl Entry {
    #[must_use]
    pub fn new(alert: Alert) -> Self {
        Entry::with_fingerprint(alert.fingerprint(), alert)
    }

    /// Like [`Entry::new`], with a precomputed fingerprint.
    #[must_use]
    pub fn with_fingerprint(fingerprint: Fingerprint, alert: Alert) -> Self {
        Entry {
            fingerprint,
            labels: alert.labels.clone(),
            alert: Mutex::new(alert),
            grace: AtomicI64::new(0),
            source: AtomicU8::new(Source::Sender as u8),
            was_restored: AtomicBool::new(false),
            weight: AtomicU32::new(0),
            destination: AtomicU16::new(0),
        }
    }

    /// An alert that is a record of a peer or of the disk.
    #[must_use]
    pub fn from_record(alert: Alert, source: Source) -> Self {
        let was_restored = AtomicBool::new(source == Source::Disk && !alert.explicit);
        Entry { source: AtomicU8::new(source as u8), was_restored, ..Entry::new(alert) }
    }

    #[must_use]
    #[inline]
    pub fn source(&self) -> Source {
        [Source::Sender, Source::Both, Source::Peer, Source::Disk][usize::from(self.source.load(Ordering::Relaxed) % 4)]
    }

    pub fn set_source(&self, source: Source) {
        self.source.store(source as u8, Ordering::Relaxed);
    }

    /// Whether this is the firing from before this node's start, or the first news of its end.
    #[must_use]
    pub fn was_restored(&self) -> bool {
        self.was_restored.load(Ordering::Relaxed)
    }

    /// The firing from before the start is over.
    pub fn note_end(&self) {
        self.was_restored.store(false, Ordering::Relaxed);
    }

    /// Gives the sender until then to post again, because this node was down or paused. `None` ends the grace period.
    pub fn set_grace(&self, until: Option<Time>) {
        self.grace.store(until.map_or(0, |until| until.timestamp_millis().max(1)), Ordering::Relaxed);
    }

    /// The end of the grace period, which may have passed; `None` if a post has come since, or there was none.
    #[must_use]
    #[inline]
    pub fn grace_until(&self) -> Option<Time> {
        let millis = self.grace.load(Ordering::Relaxed);
        if millis == 0 { None } else { Time::from_timestamp_millis(millis) }
    }

    #[must_use]
    pub fn is_in_grace(&self, now: Time) -> bool {
        phase::grace_lasts(self.grace_until(), now)
    }

    /// Until when it causes no message because only a disk knows it.
    #[must_use]
    pub fn unconfirmed_until(&self) -> Option<Time> {
        if self.source() != Source::Disk {
            return None;
        }

        let alert = self.lock();
        if alert.outlasts_restart() { self.grace_until() } else { alert.ends_at }
    }

    /// Whether only a disk knows it, and it causes no message unless it is posted again.
    #[must_use]
    pub fn needs_post(&self) -> bool {
        self.unconfirmed_until().is_some() && !self.lock().outlasts_restart()
    }

    /// Whether only a disk knows it, and it is no event that lasts.
    #[must_use]
    pub fn may_be_stale(&self, now: Time) -> bool {
        if self.source() != Source::Disk {
            return false;
        }

        let alert = self.lock();
        !alert.is_event() || alert.resolved_at(now)
    }

    /// The bytes that the store has charged to the memory budget for it.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.weight.load(Ordering::Relaxed) as usize
    }

    /// The share of the memory budget that it counts for.
    #[must_use]
    pub fn destination(&self) -> u16 {
        self.destination.load(Ordering::Relaxed)
    }

    pub fn set_destination(&self, destination: u16) {
        self.destination.store(destination, Ordering::Relaxed);
    }

    pub fn set_weight(&self, bytes: usize) {
        self.weight.store(u32::try_from(bytes).unwrap_or(u32::MAX), Ordering::Relaxed);
    }

    /// The `alertname` label, or the empty string.
    #[must_use]
    pub fn name(&self) -> &str {
        self.labels.get("alertname").unwrap_or("")
    }

    /// Whether it fires, or has expired and is in its grace period.
    #[must_use]
    pub fn may_fire(&self, now: Time) -> bool {
        let alert = self.lock();
        !alert.resolved_at(now) || (!alert.explicit && self.is_in_grace(now))
    }

    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        self.fingerprint
    }

    #[must_use]
    pub fn labels(&self) -> &Labels {
        &self.labels
    }

    /// The alert, locked. Hold it briefly and take no other lock meanwhile.
    pub fn lock(&self) -> MutexGuard<'_, Alert> {
        self.alert.lock()
    }

    /// A copy of the alert as it is now.
    #[must_use]
    pub fn alert(&self) -> Alert {
        self.lock().clone()
    }

    #[must_use]
    pub fn resolved_at(&self, now: Time) -> bool {
        self.lock().resolved_at(now)
    }
}
