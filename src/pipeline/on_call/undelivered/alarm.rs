//! An alarm that some node has raised: which alerts it covers, and when it is refreshed or resolved.

use chrono::TimeDelta;

use super::text;
use crate::{
    alert::{Alert, Entry, Fingerprint, Labels, Posted, Source, severity::Level},
    base::{clock::Time, durations::END_DUE_MAX},
    pipeline::{
        delivery::missed::Missed,
        dispatch::fates::{Fate, Fates},
        on_call::alarm_post::{ALARM_LIFE, ALARM_REFRESH, post},
        routing::watches::Watched,
    },
    state::alert_store::Alerts,
};

/// An alarm that has run out while all nodes were down goes on, unless that is longer ago.
const RESUMED_WITHIN: TimeDelta = TimeDelta::hours(1);
/// The log entry or the silence for which a peer has resolved an alarm may arrive so much later than that end.
const REASON_FOLLOWS_WITHIN: TimeDelta = TimeDelta::seconds(10);
/// A node remembers so many collected alerts for each open alarm. That bounds its memory while the fallback fails too.
const COLLECTED_MAX: usize = 100;

pub struct Alarm {
    pub alert: Alert,
    /// No node has resolved it.
    pub is_open: bool,
    pub is_reported: bool,
    pub has_unlisted: bool,
    /// This node knows of a stored alert that it covers, and that still needs it.
    pub is_needed: bool,
    /// How many collected alerts this sweep has found for it.
    collected: usize,
    listed: Vec<Fingerprint>,
    /// The lowest severity among those.
    lowest: Option<Level>,
    ends_at: Time,
    is_stored: bool,
}

impl Alarm {
    /// `None` if it lists no alert, so that somebody else must have posted it.
    pub fn read(entry: &Entry, alerts: &Alerts, fates: &Fates<'_>) -> Option<Alarm> {
        let alert = entry.alert();
        let ends_at = alert.ends_at?;
        let listed: Vec<Fingerprint> = text::listed(&alert.annotations).collect();
        if listed.is_empty() {
            return None;
        }

        Some(Alarm {
            is_open: !alert.explicit && fates.now - ends_at < RESUMED_WITHIN,
            is_reported: fates.is_reported(&alert) || fates.now - alert.starts_at > END_DUE_MAX,
            has_unlisted: text::has_unlisted(&alert.annotations),
            is_needed: false,
            collected: 0,
            is_stored: entry.source() == Source::Disk,
            lowest: listed.iter().filter_map(|alert| alerts.get(*alert)).map(|entry| level(&entry)).max(),
            listed,
            ends_at,
            alert,
        })
    }

    /// Whether the firing needs no further alarm.
    pub fn covers(&self, missed: &Missed, fate: Fate, now: Time) -> bool {
        if !self.counts(missed) && !self.listed.contains(&missed.entry.fingerprint()) {
            return false;
        }

        let has_just_ended = now - self.ends_at < REASON_FOLLOWS_WITHIN;
        self.is_open || (missed.due_at <= self.ends_at && (has_just_ended || !self.is_needed_for(fate)))
    }

    /// Whether the firing would have been among the unlisted ones, had its failure been known when the alarm was raised.
    /// Only such a test can tell, because a list of a storm's alerts would have no bound.
    fn counts(&self, missed: &Missed) -> bool {
        self.has_unlisted
            && missed.due_at <= self.alert.accepted_at
            && Some(level(&missed.entry)) >= self.lowest
            && (text::is_mixed(self.title(), &self.alert.annotations) || self.title() == text::title(&[missed]))
    }

    fn title(&self) -> &str {
        self.alert.labels.get(text::ALERT_LABEL).unwrap_or_default()
    }

    pub fn is_needed_for(&self, fate: Fate) -> bool {
        match fate {
            Fate::Waiting => true,
            // The alarm fires until the log has its message. Otherwise it would end within its own `group_wait`.
            Fate::Over => !self.is_reported,
            Fate::Settled => false,
        }
    }

    /// Counts a covered alert that garbage collection has removed, and says whether there is room to remember it.
    /// Such an alert needs a new alarm if this one ends before it is reported.
    pub fn try_keep_collected(&mut self) -> bool {
        self.collected += 1;
        self.collected <= COLLECTED_MAX
    }

    /// Resolves an open alarm that no alert needs. Otherwise it takes the settled alerts out, and keeps it firing.
    pub fn next_post(&self, watched: &Watched, alerts: &Alerts, fates: &Fates<'_>) -> Option<Posted<'static>> {
        let Alert { labels, annotations, generator_url, starts_at, .. } = &self.alert;
        let post = |annotations: &Labels, ends_at| post(labels, annotations, generator_url, *starts_at, ends_at);
        if !self.is_open {
            // The "resolved" of an end from disk waits until its sender repeats it.
            return (self.is_stored && self.alert.explicit).then(|| post(annotations, self.ends_at));
        }

        let mut is_needed = self.is_needed;
        let mut settled = Vec::new();
        for alert in &self.listed {
            let fate = alerts.get(*alert).map_or(Fate::Over, |entry| fates.of(&entry, watched, *starts_at));
            is_needed |= self.is_needed_for(fate);
            if fate == Fate::Settled {
                settled.push(*alert);
            }
        }

        // An alarm that lists no stuck alert any more would mislead. A node that knows the others raises a new one.
        let lists_none = settled.len() == self.listed.len();
        let is_replaced = lists_none && self.is_needed && !self.is_reported;

        if !is_needed || is_replaced || fates.timers(labels).is_none() {
            return Some(post(annotations, fates.now.max(*starts_at)));
        }
        if !settled.is_empty() && !lists_none {
            return Some(post(&text::without(annotations, &settled), fates.now + ALARM_LIFE));
        }

        let is_due = self.is_stored || self.ends_at - fates.now <= ALARM_LIFE - ALARM_REFRESH;
        is_due.then(|| post(annotations, fates.now + ALARM_LIFE))
    }
}

pub fn level(entry: &Entry) -> Level {
    Level::of(entry.labels().get("severity").unwrap_or_default())
}
