//! Labels, fingerprints, matchers, and the alert with its merge rules. No I/O and no clock.
//!
//! A *sender* is a program that posts alerts, such as Prometheus or a script. A *firing* lasts from an alert's start to
//! its end. An end is *explicit* if a sender resolved the alert. Otherwise the alert *expires* when its `endsAt`
//! passes. A *record* is a copy of an alert that comes from a peer or from the disk.

pub mod alarm_text;
mod bounds;
pub mod distinct;
pub mod firings;
pub mod heartbeat;
mod intern;
mod labels;
pub mod matcher;
mod merge;
pub mod naming;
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
pub use phase::{Answered, Phase, PostGaps, Source};
pub use post::{PostEffect, accept};
pub use prefetch::{Lookahead, PREFETCH_BATCH, prefetch, prefetch_annotations, prefetch_labels};

/// The state of one alert at one moment. Cheap to clone, because all text is shared.
#[derive(Clone, Debug, PartialEq)]
pub struct Alert {
    /// The labels, sorted by name. There is at least one, and no value is empty.
    pub labels: Labels,
    pub annotations: Labels,
    pub generator_url: Arc<str>,
    pub starts_at: Time,
    /// When the alert ends. `None` if it fires without a known end, as firing alerts do in notifications.
    pub ends_at: Option<Time>,
    pub updated_at: Time,
    /// Whether the post had no `endsAt`, so that `ends_at` was computed from `resolve_timeout`.
    pub timeout: bool,
    /// Counts how often the alert has fired, from 1, so that a merge can tell a new firing from an old one. It rises
    /// when the alert fires again after an end, and when a post moves the end of a firing alert to an earlier time
    /// (docs/developing/notifying.md).
    pub firing_number: u64,
    /// When the alert's current firing was first received by any node. A merge keeps the earlier time. A new group's
    /// `group_wait` counts from here.
    pub accepted_at: Time,
    /// Whether a client resolved the alert, by posting it with an `endsAt` that had passed. It is `false` for an alert
    /// that fires or has merely expired.
    pub explicit: bool,
    pub zones: Zones,
    /// Extra times that are needed only to merge copies of the alert. `None` if all have their default values.
    pub bounds: Option<Box<Bounds>>,
}

/// The time zone in which a time was posted, in minutes east of UTC. Notifications show the time in the same zone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Zone(pub i16);

impl Zone {
    /// A special value that means the local time zone of this machine, rather than a fixed offset. It is used when a
    /// posted alert leaves out its start or end.
    pub const LOCAL: Zone = Zone(i16::MIN);

    /// Returns the offset in seconds east of UTC, or `None` for [`Zone::LOCAL`].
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
    /// Returns the start that the history shows. That is `startsAt`, unless it is later than the alert's last post, as
    /// happens when a sender gives only `endsAt`. Then it is the time at which the alert was accepted.
    #[must_use]
    pub fn shown_start(&self) -> Time {
        if self.starts_at > self.updated_at { self.accepted_at } else { self.starts_at }
    }

    /// Whether the alert's end is at or before `now`.
    #[must_use]
    pub fn resolved_at(&self, now: Time) -> bool {
        self.ends_at.is_some_and(|end| end <= now)
    }

    /// Returns whether the alert is firing, expired or resolved at `now`, going by its own times. It does not allow for
    /// posts that this node may have missed.
    #[must_use]
    pub fn plain_phase(&self, now: Time) -> Phase {
        Phase::without_hold(self, Source::Sender, None, now)
    }

    /// Whether the alert has been posted only once since it began to fire. Posts within the short time `ONE_POST` count
    /// as one, because a post reaches the nodes of a cluster at slightly different times.
    #[must_use]
    pub fn is_one_post(&self) -> bool {
        !clock::is_after(self.updated_at, self.accepted_at, ONE_POST)
    }

    /// Whether the alert seems to come from a script, because it has no generator URL. A script may post a firing and
    /// its resolution only once, whereas Prometheus repeats both and always gives a URL.
    #[must_use]
    pub fn is_from_script(&self) -> bool {
        self.generator_url.is_empty()
    }

    /// Whether the alert was accepted or updated far later than `now`, which means that a wrong clock dated it.
    #[must_use]
    pub fn is_from_the_future(&self, now: Time) -> bool {
        clock::is_after(self.updated_at.max(self.accepted_at), now, CLOCK_WRONG)
    }

    /// Whether the alert's end has passed without an explicit resolution. Such an alert may still be firing, if this
    /// node has missed a post.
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

/// An alert as it was posted to the API: validated, with sorted labels, and with defaults for missing times. The texts
/// borrow from the request body, so that refreshing a known alert copies no text.
#[derive(Clone, Debug)]
pub struct Posted<'a> {
    pub fingerprint: Fingerprint,
    /// The labels, sorted by name. Names are unique, and no value is empty.
    pub labels: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    /// The annotations, sorted by name. Names are unique.
    pub annotations: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    pub generator_url: Cow<'a, str>,
    pub starts_at: Time,
    pub ends_at: Time,
    pub timeout: bool,
    /// Whether the post gave `starts_at`. Otherwise it was derived from the end or from the time of the post.
    pub start_given: bool,
    pub zones: Zones,
}

impl Posted<'_> {
    /// Whether the post seems to come from a script, because it has no generator URL. See [`Alert::is_from_script`].
    #[must_use]
    pub fn is_from_script(&self) -> bool {
        self.generator_url.is_empty()
    }

    /// The `alertname` label, or the empty string.
    #[must_use]
    pub fn name(&self) -> &str {
        let index = self.labels.binary_search_by(|(name, _)| name.as_ref().cmp("alertname"));
        index.ok().and_then(|i| self.labels.get(i)).map_or("", |(_, value)| value)
    }
}

/// The single in-memory copy of an alert, which the store, the groups, the inhibitor and the API share. The labels
/// never change. The rest of the alert is behind a lock that is held briefly.
#[derive(Debug)]
pub struct Entry {
    fingerprint: Fingerprint,
    labels: Labels,
    alert: Mutex<Alert>,
    /// Until when the node waits for the alert to be posted again after a restart or a pause, as Unix time in
    /// milliseconds. The value is 0 if no such wait is set. Read it through [`Entry::grace_until`].
    grace: AtomicI64,
    /// See [`Entry::firing_mark`].
    firing_mark: AtomicI64,
    source: AtomicU8,
    was_restored: AtomicBool,
    /// The number of bytes that the store has charged to the memory budget for this alert.
    weight: AtomicU32,
    destination: AtomicU16,
}

impl Entry {
    #[must_use]
    pub fn new(alert: Alert) -> Self {
        Entry::with_fingerprint(alert.fingerprint(), alert)
    }

    /// Creates the store's entry for `alert`, like [`Entry::new`]. It takes the `fingerprint` of the labels instead of
    /// computing it again.
    #[must_use]
    pub fn with_fingerprint(fingerprint: Fingerprint, alert: Alert) -> Self {
        Entry {
            fingerprint,
            labels: alert.labels.clone(),
            alert: Mutex::new(alert),
            grace: AtomicI64::new(0),
            firing_mark: AtomicI64::new(0),
            source: AtomicU8::new(Source::Sender as u8),
            was_restored: AtomicBool::new(false),
            weight: AtomicU32::new(0),
            destination: AtomicU16::new(0),
        }
    }

    /// Creates the entry of an alert that came from a peer or from the disk, and not from a post to this node.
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

    /// Whether the alert has been firing since before this node restarted, and was loaded from disk. It stays `true`
    /// after the post that resolves the alert, and is cleared by a later update.
    #[must_use]
    pub fn was_restored(&self) -> bool {
        self.was_restored.load(Ordering::Relaxed)
    }

    /// Records that the alert has ended since it was loaded from disk, so that [`Entry::was_restored`] is `false` for
    /// its next firing.
    pub fn note_end(&self) {
        self.was_restored.store(false, Ordering::Relaxed);
    }

    /// Returns when the last firing that this node has noted for the history began, in microseconds since 1970, or 0 if
    /// it has noted none. The value rises with each such firing, so groups count firings as the history does.
    #[must_use]
    #[inline]
    pub fn firing_mark(&self) -> i64 {
        self.firing_mark.load(Ordering::Relaxed)
    }

    /// Notes that a firing began `at` this time. Only the alert store calls this, under its lock.
    pub fn mark_firing(&self, at: Time) {
        self.firing_mark.store(at.timestamp_micros().max(self.firing_mark() + 1), Ordering::Relaxed);
    }

    /// Sets the end of the grace period, in which Prometheus can post the alert again after this node was down or
    /// paused. `None` ends the grace period.
    pub fn set_grace(&self, until: Option<Time>) {
        self.grace.store(until.map_or(0, |until| until.timestamp_millis().max(1)), Ordering::Relaxed);
    }

    /// Returns the end of the grace period, in which the node waits for the alert to be posted again after a restart or
    /// a pause. The time may have passed. `None` if there was no such period, or if a post or a peer has ended it.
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

    /// Returns until when an alert that was loaded from disk causes no notification, because it may be outdated. That
    /// is normally the alert's end. For an alert that may never be posted again ([`Alert::outlasts_restart`]), it is
    /// the end of a grace period after the restart. `None` if the alert is not from disk, or a post or a peer has
    /// confirmed it.
    #[must_use]
    pub fn unconfirmed_until(&self) -> Option<Time> {
        if self.source() != Source::Disk {
            return None;
        }

        let alert = self.lock();
        if alert.outlasts_restart() { self.grace_until() } else { alert.ends_at }
    }

    /// Whether the alert was loaded from disk, and will cause no notification until a new post or a peer confirms it.
    #[must_use]
    pub fn needs_post(&self) -> bool {
        self.unconfirmed_until().is_some() && !self.lock().outlasts_restart()
    }

    /// Whether the alert was loaded from disk, has not been confirmed since, and may have been resolved while the node
    /// was down, so that it is evicted first. A one-time event (see [`Alert::is_event`]) is kept until its end.
    #[must_use]
    pub fn may_be_stale(&self, now: Time) -> bool {
        if self.source() != Source::Disk {
            return false;
        }

        let alert = self.lock();
        !alert.is_event() || alert.resolved_at(now)
    }

    /// Returns the number of bytes that the store has charged to the memory budget for this alert.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.weight.load(Ordering::Relaxed) as usize
    }

    /// Returns a hash of the set of receivers to which the alert is routed. The store adds up memory use per set, to
    /// share the memory budget fairly among the sets.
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

    /// Whether the alert may be firing: its end has not passed, or it has expired but the node is still waiting for a
    /// new post after a restart or a pause.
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

    /// Locks the alert. Hold the guard briefly, and take no other lock meanwhile.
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
