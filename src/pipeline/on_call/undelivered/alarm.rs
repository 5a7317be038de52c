//! An existing `NotificationUndelivered` alert (an *alarm*): which undelivered alerts it covers, and when it is
//! refreshed or resolved.

use chrono::TimeDelta;

use super::text;
use crate::{
    alert::{Alert, Entry, Fingerprint, Labels, Posted, Source, severity::Level},
    base::{clock::Time, durations::END_DUE_MAX},
    pipeline::{
        delivery::failed_first_attempts::FailedFirstAttempt,
        dispatch::undelivered::{UndeliveredLookup, UndeliveredStatus},
        on_call::alarm_post::{ALARM_LIFETIME, ALARM_REFRESH, post},
        routing::watches::Watched,
    },
    state::alert_store::Alerts,
};

/// How long after its expiry a `NotificationUndelivered` alert may still be made to fire again. It expires without
/// being resolved if all nodes were down.
const RESUMED_WITHIN: TimeDelta = TimeDelta::hours(1);
/// How long after a peer has resolved a `NotificationUndelivered` alert no new one is raised for the same alerts. The
/// log entry or silence that caused the resolution may arrive here that much later.
const REASON_FOLLOWS_WITHIN: TimeDelta = TimeDelta::seconds(10);
/// The maximum number of garbage-collected alerts that a node still remembers as undelivered, for each firing
/// `NotificationUndelivered`. It bounds the memory when `NotificationUndelivered` cannot be delivered either.
const COLLECTED_MAX: usize = 100;

/// A `NotificationUndelivered` alert that some node has raised, with what the current check for undelivered alerts has
/// found out about it.
pub struct Alarm {
    pub alert: Alert,
    /// Whether this `NotificationUndelivered` alert still counts as unresolved. No node may have resolved it, and if it
    /// has expired, that was less than [`RESUMED_WITHIN`] ago.
    pub is_open: bool,
    /// Whether this `NotificationUndelivered` alert has reached its own receivers. It also counts as reported if it is
    /// muted, or too old to wait for any longer.
    pub is_reported: bool,
    /// Whether this `NotificationUndelivered` alert reports more alerts than its description lists by name.
    pub has_unlisted: bool,
    /// Whether this `NotificationUndelivered` alert has to keep firing, because the current check has found that it
    /// reports a stored alert whose failed delivery still matters.
    pub is_needed: bool,
    /// How many of the alerts that this `NotificationUndelivered` reports have been garbage-collected, as counted in
    /// the current check.
    collected: usize,
    /// How many undelivered alerts the current check has found that the description does not list, but stands for.
    unlisted: usize,
    listed: Vec<Fingerprint>,
    /// The lowest severity among the undelivered alerts that the description lists, or `None` if none of them is in the
    /// store.
    lowest: Option<Level>,
    ends_at: Time,
    only_on_disk: bool,
}

impl Alarm {
    /// Parses the `NotificationUndelivered` alert in `entry`. Returns `None` if its description lists no alert, which
    /// means that Carillon did not raise it.
    pub fn read(entry: &Entry, alerts: &Alerts, lookup: &UndeliveredLookup<'_>) -> Option<Alarm> {
        let alert = entry.alert();
        let ends_at = alert.ends_at?;
        let listed: Vec<Fingerprint> = text::listed(&alert.annotations).collect();
        if listed.is_empty() {
            return None;
        }

        Some(Alarm {
            is_open: !alert.explicit && lookup.now - ends_at < RESUMED_WITHIN,
            is_reported: lookup.is_reported(&alert) || lookup.now - alert.starts_at > END_DUE_MAX,
            has_unlisted: text::has_unlisted(&alert.annotations),
            is_needed: false,
            collected: 0,
            unlisted: 0,
            only_on_disk: entry.source() == Source::Disk,
            lowest: listed.iter().filter_map(|alert| alerts.get(*alert)).map(|entry| level(&entry)).max(),
            listed,
            ends_at,
            alert,
        })
    }

    /// Whether this `NotificationUndelivered` alert already reports the failed delivery `failure`, so that no further
    /// one has to be raised. `status` says what has become of the undelivered alert since.
    pub fn covers(&self, failure: &FailedFirstAttempt, status: UndeliveredStatus, now: Time) -> bool {
        if !self.counts(failure) && !self.listed.contains(&failure.entry.fingerprint()) {
            return false;
        }

        let has_just_ended = now - self.ends_at < REASON_FOLLOWS_WITHIN;
        self.is_open || (failure.due_at <= self.ends_at && (has_just_ended || !self.is_needed_for(status)))
    }

    /// Whether the undelivered alert in `failure` falls under the count of further alerts at the end of this
    /// `NotificationUndelivered` alert's description. That is assumed if it would have been counted, had its failure
    /// been known when the description was written.
    ///
    /// This has to be inferred, because a complete list of a storm's alerts would be unbounded.
    fn counts(&self, failure: &FailedFirstAttempt) -> bool {
        self.has_unlisted
            && failure.due_at <= self.alert.accepted_at
            && Some(level(&failure.entry)) >= self.lowest
            && (text::is_mixed(self.title(), &self.alert.annotations) || self.title() == text::title(&[failure]))
    }

    fn title(&self) -> &str {
        self.alert.labels.get(text::ALERT_LABEL).unwrap_or_default()
    }

    pub fn is_needed_for(&self, status: UndeliveredStatus) -> bool {
        match status {
            UndeliveredStatus::Waiting => true,
            // The alarm fires until the log shows that it was notified. Otherwise it would end within its own
            // `group_wait`.
            UndeliveredStatus::Over => !self.is_reported,
            UndeliveredStatus::Cleared => false,
        }
    }

    /// Notes that this `NotificationUndelivered` alert covers the undelivered `alert`.
    pub fn note_covered(&mut self, alert: Fingerprint) {
        self.unlisted += usize::from(!self.listed.contains(&alert));
    }

    /// Counts an undelivered alert that was garbage-collected, and returns whether there is room to remember it
    /// ([`COLLECTED_MAX`]). A remembered alert can be reported again if this `NotificationUndelivered` ends without
    /// having been sent.
    pub fn try_keep_collected(&mut self) -> bool {
        self.collected += 1;
        self.collected <= COLLECTED_MAX
    }

    /// Returns the post that updates this `NotificationUndelivered` alert, or `None` if none is needed now. The post
    /// resolves it if nothing is left to report. Otherwise the post refreshes it, and drops the alerts that were
    /// delivered or muted from its description.
    pub fn next_post(
        &self,
        watched: &Watched,
        alerts: &Alerts,
        lookup: &UndeliveredLookup<'_>,
    ) -> Option<Posted<'static>> {
        let Alert { labels, annotations, generator_url, starts_at, .. } = &self.alert;
        let post = |annotations: &Labels, ends_at| post(labels, annotations, generator_url, *starts_at, ends_at);
        if !self.is_open {
            // A resolution from disk is notified only once its sender repeats it, and here the sender is this node.
            return (self.only_on_disk && self.alert.explicit).then(|| post(annotations, self.ends_at));
        }

        let mut is_needed = self.is_needed;
        let mut cleared = Vec::new();
        for alert in &self.listed {
            let status = alerts
                .get(*alert)
                .map_or(UndeliveredStatus::Over, |entry| lookup.status_of(&entry, watched, *starts_at));
            is_needed |= self.is_needed_for(status);
            if status == UndeliveredStatus::Cleared {
                cleared.push(*alert);
            }
        }

        // An alarm whose listed alerts are all cleared would mislead. A node that knows of unlisted ones resolves it,
        // and raises a new one.
        let lists_none = cleared.len() == self.listed.len();
        let is_replaced = lists_none && self.is_needed && !self.is_reported;

        if !is_needed || is_replaced || lookup.timers(labels).is_none() {
            return Some(post(annotations, lookup.now.max(*starts_at)));
        }
        if !cleared.is_empty() && !lists_none {
            return Some(post(&text::without(annotations, &cleared), lookup.now + ALARM_LIFETIME));
        }
        // Example: one group's request hangs while the others are refused, so it fails after the alarm was raised.
        if !self.is_reported
            && let Some(recounted) = text::with_higher_count(annotations, self.unlisted)
        {
            return Some(post(&recounted, lookup.now + ALARM_LIFETIME));
        }

        let is_due = self.only_on_disk || self.ends_at - lookup.now <= ALARM_LIFETIME - ALARM_REFRESH;
        is_due.then(|| post(annotations, lookup.now + ALARM_LIFETIME))
    }
}

pub fn level(entry: &Entry) -> Level {
    Level::of(entry.labels().get("severity").unwrap_or_default())
}
