//! Decides when `ExpectedAlertMissing`, the *alarm*, is raised, refreshed and resolved. Reads no clock and changes
//! nothing.
//!
//! The only state is in the alerts themselves, which are already saved to disk and replicated to the peers. So a
//! node that was down from before a sender stopped until after a user resolved the alarm may raise it once more.

use std::{collections::BTreeMap, sync::Arc};

use chrono::TimeDelta;

use super::{
    alarm_post::{ALARM_LIFETIME, ALARM_REFRESH, post},
    routes::{EXPECTED_LABEL, Expectations, MISSING_ALERT},
};
use crate::{
    alert::{Alert, Entry, Labels, Posted, label_set},
    base::{clock::Time, durations::GRACE_MAX},
    config::Config,
    state::alert_store::Alerts,
};

/// A phrase in the summary of every `ExpectedAlertMissing` alert that Carillon raises. An alert of that name without
/// the phrase was posted by a user.
const NOT_RECEIVED: &str = "has not been received since";

/// The state of an alert that must keep arriving, such as `Watchdog`, from one sender. It is used for display.
#[derive(Clone, Debug, PartialEq)]
pub struct ExpectedAlert {
    pub name: String,
    /// The labels that tell senders apart: all but `alertname` and `severity`. Empty if it was never received.
    pub labels: Labels,
    pub state: ExpectedState,
}

/// Whether an expected alert is still arriving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectedState {
    /// The alert fires, and was last posted at `at`.
    Received { at: Time },
    /// The alert has not been firing since `since`.
    Missing { since: Time },
    /// This node knows no alert with the expected name, so `ExpectedAlertMissing` cannot be raised for it.
    NeverReceived,
}

/// Returns the state of all expected alerts, sorted by name and labels.
#[must_use]
pub fn expected_alerts(config: &Config, alerts: &Alerts, now: Time) -> Vec<ExpectedAlert> {
    let expectations = Expectations::of(&config.route);
    let heartbeats = Heartbeat::all(&expectations, alerts, now);
    let mut list: Vec<ExpectedAlert> = heartbeats.iter().filter_map(|heartbeat| heartbeat.shown(now)).collect();

    for name in expectations.names() {
        if !list.iter().any(|known| known.name == name) {
            list.push(ExpectedAlert {
                name: name.to_owned(),
                labels: Labels::default(),
                state: ExpectedState::NeverReceived,
            });
        }
    }

    list.sort_by(|a, b| (&a.name, &a.labels).cmp(&(&b.name, &b.labels)));
    list
}

/// An alert that must keep arriving from one sender, paired with the `ExpectedAlertMissing` alert that reports its
/// absence. The store may lack either.
pub(super) struct Heartbeat {
    /// The labels of the `ExpectedAlertMissing` alert.
    labels: Labels,
    /// The stored heartbeat alerts, such as `Watchdog`, whose absence one `ExpectedAlertMissing` alert would report.
    /// There are several if they differ only in labels that `ExpectedAlertMissing` replaces, such as `severity`.
    pub sources: Vec<SourceAlert>,
    pub alarm: Option<Alert>,
}

/// The store's entry for an alert that must keep arriving, with a copy of the alert from when it was last checked.
pub(super) struct SourceAlert {
    pub entry: Arc<Entry>,
    pub alert: Alert,
}

/// A post that raises, refreshes or resolves an `ExpectedAlertMissing` alert.
pub(super) enum AlarmPost {
    Raise(Posted<'static>),
    Refresh(Posted<'static>),
    Resolve(Posted<'static>),
}

impl Heartbeat {
    /// Pairs each stored alert that must keep arriving with the `ExpectedAlertMissing` alert that reports its absence.
    /// Either may be missing from a pair. The result is sorted by labels.
    pub fn all(expectations: &Expectations, alerts: &Alerts, now: Time) -> Vec<Heartbeat> {
        if expectations.is_empty() {
            return Vec::new();
        }

        let mut all = BTreeMap::new();
        for entry in alerts.snapshot() {
            let Some(labels) = expectations.alarm_labels(entry.labels()) else { continue };
            let heartbeat = all.entry(labels.clone()).or_insert(Heartbeat { labels, sources: Vec::new(), alarm: None });

            let alert = entry.alert();
            if alert.name() != MISSING_ALERT {
                heartbeat.sources.push(SourceAlert { entry, alert });
            } else if alert.resolved_at(now) || is_raised_by_sweep(&alert) {
                // An alarm in its grace period may have expired only because no sweep could refresh it.
                let is_in_doubt = !alert.explicit && entry.is_in_grace(now);
                let ends_at = if is_in_doubt { alert.ends_at.max(entry.grace_until()) } else { alert.ends_at };
                heartbeat.alarm = Some(Alert { ends_at, ..alert });
            }
        }

        all.into_values().collect()
    }

    /// Returns the `alertname` of the alert that must keep arriving.
    pub fn name(&self) -> &str {
        self.labels.get(EXPECTED_LABEL).unwrap_or_default()
    }

    /// Returns the post that raises, refreshes or resolves the `ExpectedAlertMissing` for this expected alert, or
    /// `None` if none is needed now. `ExpectedAlertMissing` fires for at most `retention`.
    pub fn action(&self, retention: TimeDelta, now: Time) -> Option<AlarmPost> {
        match self.firing_alarm(now) {
            Some(alarm) => self.refresh_or_resolve(alarm, retention, now),
            None => self.raise(retention, now),
        }
    }

    fn refresh_or_resolve(&self, alarm: &Alert, retention: TimeDelta, now: Time) -> Option<AlarmPost> {
        let post = |ends_at| post(&self.labels, &alarm.annotations, &alarm.generator_url, alarm.starts_at, ends_at);
        if self.is_back(alarm, now) || now - alarm.starts_at >= retention {
            return Some(AlarmPost::Resolve(post(now.max(alarm.starts_at))));
        }

        let is_due = end(alarm) - now <= ALARM_LIFETIME - ALARM_REFRESH;
        is_due.then(|| AlarmPost::Refresh(post(now + ALARM_LIFETIME)))
    }

    fn raise(&self, retention: TimeDelta, now: Time) -> Option<AlarmPost> {
        let source = self.latest()?;
        if self.sources.iter().any(|source| source.entry.may_fire(now)) {
            return None;
        }

        let resolved = self.alarm.as_ref().filter(|alarm| alarm.explicit);
        let was_raised_already = resolved.is_some_and(|alarm| !source.has_fired_since(alarm));
        if was_raised_already || now - end(&source.alert) >= retention {
            return None;
        }

        // With a start before the end of the previous alarm, the post would be taken for a late post of that alarm.
        let starts_at = end(&source.alert).max(resolved.map_or(Time::MIN_UTC, end)).min(now);
        let post =
            post(&self.labels, &source.annotations(), &source.alert.generator_url, starts_at, now + ALARM_LIFETIME);
        Some(AlarmPost::Raise(post))
    }

    fn firing_alarm(&self, now: Time) -> Option<&Alert> {
        self.alarm.as_ref().filter(|alarm| !alarm.resolved_at(now))
    }

    fn latest(&self) -> Option<&SourceAlert> {
        self.sources.iter().max_by_key(|source| (end(&source.alert), source.entry.fingerprint()))
    }

    /// Whether the expected alert has been arriving again since `alarm`, its `ExpectedAlertMissing`, was raised. A
    /// firing copy alone does not show that, because it may have been restored from before that time.
    fn is_back(&self, alarm: &Alert, now: Time) -> bool {
        self.sources.iter().any(|source| {
            source.outlasts_grace(now) || (!source.alert.resolved_at(now) && source.last_post() >= alarm.starts_at)
        })
    }

    fn shown(&self, now: Time) -> Option<ExpectedAlert> {
        let state = match (self.firing_alarm(now), self.latest()) {
            (Some(alarm), _) if !self.is_back(alarm, now) => ExpectedState::Missing { since: alarm.starts_at },
            (_, Some(SourceAlert { alert, entry })) if !entry.may_fire(now) => {
                ExpectedState::Missing { since: end(alert) }
            }
            (_, source) => ExpectedState::Received { at: source?.last_post() },
        };

        let labels = self.labels.restricted(|name| !["alertname", EXPECTED_LABEL, "severity"].contains(&name));
        Some(ExpectedAlert { name: self.name().to_owned(), labels, state })
    }
}

impl SourceAlert {
    /// Whether the alert's `endsAt` is more than [`GRACE_MAX`] in the future. `GRACE_MAX` is the longest time that
    /// senders get to post again after this node was down. Returns `false` if a sender has resolved the alert.
    pub fn outlasts_grace(&self, now: Time) -> bool {
        !self.alert.explicit && end(&self.alert) - now > GRACE_MAX
    }

    /// Returns the time of the alert's last post, but no later than its end. Prometheus keeps repeating a resolution
    /// for 15 minutes.
    fn last_post(&self) -> Time {
        self.alert.updated_at.min(end(&self.alert))
    }

    /// Whether the expected alert has fired again since it was last reported as missing. `alarm` is that report, an
    /// `ExpectedAlertMissing` alert that is now resolved. If so, a new absence needs a new report.
    fn has_fired_since(&self, alarm: &Alert) -> bool {
        self.last_post() > alarm.newest_start() || end(&self.alert) > end(alarm)
    }

    fn annotations(&self) -> Labels {
        let since = self.last_post().format("%Y-%m-%d %H:%M UTC");
        let how = if self.alert.explicit { "was resolved" } else { "is no longer sent" };
        let description = format!(
            "The expected alert {} {how}. If its sender is down or cut off, its other alerts do not arrive either.",
            label_set(&self.alert.labels)
        );

        let summary = format!("{} {NOT_RECEIVED} {since}", self.alert.name());
        Labels::from_sorted(&[("description", description), ("summary", summary)])
    }
}

/// Whether Carillon itself has raised the `ExpectedAlertMissing` alert `alarm`. One that a user posts to test the route
/// is not refreshed, and expires like any other alert.
fn is_raised_by_sweep(alarm: &Alert) -> bool {
    alarm.annotations.get("summary").is_some_and(|summary| summary.contains(NOT_RECEIVED))
}

fn end(alert: &Alert) -> Time {
    alert.ends_at.unwrap_or(Time::MAX_UTC)
}
