//! Labels, fingerprints, matchers, and the alert with its merge rule. No I/O and no clock.

mod bounds;
mod intern;
mod labels;
pub mod matcher;
mod merge;
mod prefetch;
pub mod re2;
pub mod text;

use std::{
    borrow::Cow,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use parking_lot::{Mutex, MutexGuard};

pub use bounds::Bounds;
pub use intern::Interner;
pub use labels::{Column, Fingerprint, FingerprintMap, Labels, fingerprint_of, sort_pairs, value_in};
pub use merge::{Change, absorb, accept, change_between, effective_time, merge, merge_across_periods};
pub use prefetch::{Lookahead, PREFETCH_BATCH, prefetch, prefetch_annotations, prefetch_labels};

use crate::clock::Time;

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
    /// without overlapping it (docs/notifying.md).
    pub period: u64,
    /// When some node first took this period in; merged by minimum. Anchor of the first notification.
    pub accepted_at: Time,
    /// A sender said it is over (a post whose `ends_at` was past); otherwise it can only expire.
    pub explicit: bool,
    /// For joining records only; see [`Bounds`].
    pub bounds: Option<Box<Bounds>>,
}

impl Alert {
    /// Over by `now`: `ends_at` is not after it, or a sender has ended it and this clock has not come that far.
    #[must_use]
    pub fn resolved_at(&self, now: Time) -> bool {
        self.ends_at.is_some_and(|end| self.explicit || end <= now)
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
}

impl Posted<'_> {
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
    /// In milliseconds since 1970; 0: it is confirmed.
    unconfirmed_until: AtomicI64,
}

impl Entry {
    #[must_use]
    pub fn new(alert: Alert) -> Self {
        Entry::with_fingerprint(alert.fingerprint(), alert)
    }

    /// Like [`Entry::new`], with a precomputed fingerprint.
    #[must_use]
    pub fn with_fingerprint(fingerprint: Fingerprint, alert: Alert) -> Self {
        let unconfirmed_until = AtomicI64::new(0);
        Entry { fingerprint, labels: alert.labels.clone(), alert: Mutex::new(alert), unconfirmed_until }
    }

    /// Marks an alert that is known only from disk or from before a pause. It causes no new notification until a sender
    /// confirms it, or until `until`.
    pub fn mark_unconfirmed(&self, until: Time) {
        self.unconfirmed_until.store(until.timestamp_millis().max(1), Ordering::Relaxed);
    }

    /// Until when the alert waits for confirmation; `None` if it is confirmed.
    #[must_use]
    pub fn unconfirmed_until(&self) -> Option<Time> {
        match self.unconfirmed_until.load(Ordering::Relaxed) {
            0 => None,
            until => Time::from_timestamp_millis(until),
        }
    }

    /// Records that the alert still fires. Returns whether it was unconfirmed.
    pub fn confirm(&self) -> bool {
        self.unconfirmed_until.load(Ordering::Relaxed) != 0 && self.unconfirmed_until.swap(0, Ordering::Relaxed) != 0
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
