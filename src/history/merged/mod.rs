//! Merges the decision logs of all nodes into one history, which has each firing, notification and failure once,
//! however many nodes recorded it. Only `reading` does I/O.
//!
//! A [`Collector`] builds a [`MergedHistory`], with the help of `firings`, `mutes`, `failures`, `outcomes` and `gaps`.
//! `events` lists what happened, `summary` and `untold` say what receivers got, `timeline` words all that, and `report`
//! computes statistics. `silences` has the past versions of silences.

mod collector;
mod events;
mod failures;
mod fallbacks;
mod firings;
mod footprint;
mod gaps;
mod mutes;
mod outcomes;
mod reading;
pub mod report;
mod silences;
pub mod summary;
#[cfg(test)]
mod tests;
pub mod timeline;
pub mod untold;
mod words;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use self::gaps::Coverage;
pub use self::{
    collector::Collector,
    events::{Event, Step, Turn, What},
    gaps::Gap,
    outcomes::JoinedOutcome,
    reading::Depth,
    silences::{Change, Recorded, SilenceHistory},
    words::node_text,
};
use super::decision_log::{HistoryPermit, Muted, Slot, Why};
use crate::{
    alert::{Fingerprint, FingerprintMap, Labels, has_heartbeat_name, own::is_drill_alert},
    base::clock::Time,
    config::Config,
    integrations::IntegrationConfig,
    state::silence::Silence,
};

/// An alert counts as flapping if it starts to fire at least this many times within one day.
pub const FLAPPING_FROM: usize = 3;

/// The firings, notifications and failures of one period, merged from the decision logs of all nodes.
#[derive(Debug, Default)]
pub struct MergedHistory {
    /// The start of the period that this history covers. It is later than requested if the decision logs do not reach
    /// back that far, or if the history did not fit into memory. [`MergedHistory::gaps`] then says why.
    pub from: Time,
    pub until: Time,
    /// The notifications that were sent, oldest first.
    pub notifications: Vec<Notified>,
    /// The messages in which a fallback was told of the alerts, oldest first. Empty below [`Depth::Outcomes`].
    pub fallbacks: Vec<Fallback>,
    pub failures: Vec<Failure>,
    /// The alerts that ended before their "firing" notification could be delivered, oldest first. There is one entry
    /// for each firing and each destination that missed it.
    pub never_delivered: Vec<NeverDelivered>,
    /// When which node applied its configuration again, oldest first. Empty below [`Depth::Firings`].
    pub reloads: Vec<(Time, Arc<str>)>,
    pub alerts: FingerprintMap<AlertTimeline>,
    /// The recorded versions of silences. Empty unless the query or the depth has asked for them.
    pub silences: SilenceHistory,
    pub gaps: Vec<Gap>,
    /// The semaphore permit that lets only one merged history be in memory at a time. It is released when this history
    /// is dropped. `None` if this history was not read from the decision logs.
    pub permit: Option<HistoryPermit>,
    coverage: Coverage,
    /// The addresses of the nodes that have gone, by name.
    addresses: BTreeMap<Arc<str>, Arc<str>>,
    /// When the question was asked.
    now: Time,
    is_without_heartbeats: bool,
}

/// The destination of a notification: one integration of a receiver, for one group.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Target {
    pub receiver: Arc<str>,
    pub integration: Slot,
    pub group_key: Arc<str>,
}

/// A notification that was sent successfully.
#[derive(Debug)]
pub struct Notified {
    pub at: Time,
    pub target: Arc<Target>,
    /// The name of the node that sent the notification.
    pub node: Arc<str>,
    /// Why the notification was sent. Only the sending node knows the reason, so this is [`Why::NotifiedElsewhere`] if
    /// that node's decision log is not available.
    pub why: Why,
    pub firing: Box<[Fingerprint]>,
    pub resolved: Box<[Fingerprint]>,
    /// The alerts that a limit such as `max_alerts` kept out of the message, sorted. They are also in `firing` or
    /// `resolved`. Empty if the sending node's decision log is not available.
    pub cut: Box<[Fingerprint]>,
    /// Whether the message's text was truncated in such a way that it may lack other alerts than those in `cut`.
    pub is_shortened: bool,
    /// Whether the message had a firing alert. This can be true although `firing` is empty, because the decision log
    /// does not list all alerts of a large group.
    pub is_firing: bool,
    /// How long it took to send the notification. `None` if the sending node's decision log is not available.
    pub took: Option<Duration>,
    /// What went wrong with a message that was sent nevertheless, such as a template that failed. `None` if the message
    /// was sent as configured.
    pub degradation: Option<Box<str>>,
    pub silence_ended: Option<Arc<str>>,
    /// Whether this record comes from a peer of the sending node, which only saw the entry in the notification log.
    is_recorded_by_peer: bool,
}

/// A message with `NotificationUndelivered` that a receiver has accepted.
#[derive(Clone, Debug)]
pub struct Fallback {
    pub at: Time,
    pub target: Arc<Target>,
    pub node: Arc<str>,
    /// The undelivered alerts that it lists or counts, sorted.
    pub alerts: Vec<Fingerprint>,
}

/// Failed attempts in a row, with the same alerts and the same error.
#[derive(Debug)]
pub struct Attempts {
    pub from: Time,
    pub last: Time,
    pub count: u64,
    pub error: Arc<str>,
    /// Sorted, like `resolved`, which has those of them that were resolved.
    pub alerts: Box<[Fingerprint]>,
    pub resolved: Box<[Fingerprint]>,
}

/// A series of failed attempts to notify one integration about one group. The attempts may come from several nodes.
#[derive(Debug)]
pub struct Failure {
    pub from: Time,
    pub last: Time,
    pub target: Arc<Target>,
    pub attempts: u64,
    /// The error message of the last attempt.
    pub error: Arc<str>,
    pub alerts: Vec<Fingerprint>,
    /// The alerts that at least one of the failed attempts tried to report as resolved. They are also in `alerts`.
    pub resolved: Vec<Fingerprint>,
    /// The alerts that these attempts failed to send, but that an earlier notification had already delivered to the
    /// integration as firing.
    pub delivered_before: Vec<Fingerprint>,
    /// When a retry delivered the alerts, or `None` if no retry succeeded.
    pub delivered_at: Option<Time>,
    /// The series, divided where its error or its alerts changed.
    pub parts: Vec<Attempts>,
}

/// An alert that ended before its "firing" notification could be delivered to the integration in `target`. The
/// notification is not retried any more.
#[derive(Debug)]
pub struct NeverDelivered {
    pub at: Time,
    pub target: Arc<Target>,
    pub alert: Fingerprint,
    /// When the alert whose notification was never delivered began to fire.
    pub start: Time,
}

/// The history of one alert: when it fired, when it was muted, and which receivers it was routed to.
#[derive(Debug)]
pub struct AlertTimeline {
    pub labels: Labels,
    /// The alert's firings, oldest first. Empty if only ends were posted.
    pub firings: Vec<Firing>,
    /// Sorted by firing and integration.
    outcomes: Vec<JoinedOutcome>,
    pub mutes: Vec<Mute>,
    /// The receivers that the alert was routed to, each with the time of the last record of that.
    pub receivers: Vec<(Arc<str>, Time)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Firing {
    pub start: Time,
    /// When the alert stopped firing. `None` if it still fires, or if its end is not known.
    pub end: Option<Time>,
    /// When a node first received the firing. That is later than `start` if a sender dates it back.
    pub learned: Time,
    /// The time of the last post, flush or end that is known of the firing.
    pub last_seen: Time,
    pub is_running: bool,
    /// Whether `start` and `end` are the alert's own `startsAt` and `endsAt`. Decisions logged by the first release lack
    /// these, so the times of flushes are used instead.
    pub is_exact: bool,
    /// Whether a node has recorded the firing itself. Otherwise it is inferred from flushes.
    pub is_recorded: bool,
    /// Whether it was routed to a receiver that the query selects.
    pub is_chosen: bool,
    /// Whether its `endsAt` passed, and no post ended it.
    pub has_expired: bool,
}

/// A series of flushes for one receiver at which an alert was muted for the same reason.
#[derive(Debug)]
pub struct Mute {
    pub from: Time,
    pub last: Time,
    pub receiver: Arc<str>,
    pub by: Arc<Muted>,
    /// The start of the firing.
    firing: Time,
}

impl MergedHistory {
    /// Returns a history of no time at all.
    #[must_use]
    pub fn empty(now: Time) -> Self {
        MergedHistory { from: now, until: now, ..MergedHistory::default() }
    }

    /// Like [`Self::overlaps`], but a firing whose end is not known may have lasted for any time.
    fn may_overlap(&self, firing: &Firing) -> bool {
        firing.start <= self.until && firing.end.is_none_or(|end| self.from <= end)
    }

    /// Whether `firing` lies at least partly in the history's period.
    fn overlaps(&self, firing: &Firing) -> bool {
        firing.start <= self.until && self.from <= firing.until(self.until)
    }

    fn alerts_for_people(&self) -> impl Iterator<Item = (&Fingerprint, &AlertTimeline)> {
        self.alerts.iter().filter(|(_, timeline)| !(self.is_without_heartbeats && timeline.is_heartbeat()))
    }

    /// Returns the firings in `timeline` that overlap the period from `from` on.
    pub fn firings_from<'h>(&'h self, timeline: &'h AlertTimeline, from: Time) -> impl Iterator<Item = &'h Firing> {
        let from = if self.gaps.contains(&Gap::TooLarge) { from.max(self.from) } else { from };
        timeline.firings.iter().filter(move |it| it.start <= self.until && from <= it.until(self.until))
    }

    /// Returns the latest series of failed attempts of each integration that has not sent successfully since.
    #[must_use]
    pub fn last_failures(&self) -> Vec<&Failure> {
        let mut last = BTreeMap::new();
        for failure in &self.failures {
            let known = last.entry((&failure.target.receiver, &failure.target.integration)).or_insert(failure);
            if failure.last > known.last {
                *known = failure;
            }
        }

        for sent in &self.notifications {
            let key = (&sent.target.receiver, &sent.target.integration);
            if last.get(&key).is_some_and(|failure| failure.last <= sent.at) {
                last.remove(&key);
            }
        }
        last.into_values().collect()
    }

    /// Removes notifications that would distort statistics, and returns how many "firing" notifications it removed.
    /// They are those about heartbeat alerts, which always fire, and about the test alerts of
    /// `carillonctl cluster drill`. For the test alerts, failed attempts are removed too.
    pub fn leave_out_heartbeats(&mut self) -> usize {
        self.is_without_heartbeats = true;
        let labels = |alert: &Fingerprint| self.alerts.get(alert).map(|timeline| &timeline.labels);
        let is_drill = |alert: &Fingerprint| labels(alert).is_some_and(is_drill_alert);
        self.failures.retain(|failure| failure.alerts.is_empty() || !failure.alerts.iter().all(is_drill));
        self.never_delivered.retain(|firing| !is_drill(&firing.alert));

        let is_named = |alert: &Fingerprint| labels(alert).is_some_and(is_heartbeat_or_drill);
        let is_heartbeat = |sent: &mut Notified| {
            has_heartbeat_name(&sent.target.receiver) || sent.firing.iter().chain(&sent.resolved).all(is_named)
        };

        self.notifications.extract_if(.., is_heartbeat).filter(|sent| sent.is_firing).count()
    }
}

fn is_heartbeat_or_drill(labels: &Labels) -> bool {
    is_drill_alert(labels) || labels.get("alertname").is_some_and(has_heartbeat_name)
}

impl Target {
    fn order(&self) -> impl Ord {
        (&self.receiver, &self.integration, &self.group_key)
    }

    /// Looks up this target's integration in `config` by receiver, type and index.
    #[must_use]
    pub fn integration_in<'c>(&self, config: &'c Config) -> Option<&'c IntegrationConfig> {
        let Slot { kind, index } = &self.integration;
        let mut integrations = config.receiver(&self.receiver)?.integrations.iter();
        integrations.find(|one| *one.kind == **kind && one.index == *index as usize)
    }
}

impl Notified {
    /// Whether a limit such as `max_alerts` kept `alert` out of the message.
    #[must_use]
    pub fn has_cut(&self, alert: Fingerprint) -> bool {
        self.cut.binary_search(&alert).is_ok()
    }

    /// Whether only `repeat_interval` caused the notification. The reminder after a silence is sent with that reason too.
    #[must_use]
    pub fn is_repeat(&self) -> bool {
        self.why == Why::RepeatIntervalElapsed && self.silence_ended.is_none()
    }
}

impl Firing {
    /// Returns until when the firing lasted, as far as is known. One that still runs lasts until `now`.
    #[must_use]
    pub fn until(&self, now: Time) -> Time {
        self.end.unwrap_or(if self.is_running { now } else { self.last_seen })
    }

    /// Whether `silence` was active at some time of this firing.
    fn meets(&self, silence: &Silence, now: Time) -> bool {
        silence.starts_at < silence.ends_at && self.start < silence.ends_at && silence.starts_at <= self.until(now)
    }
}

impl AlertTimeline {
    #[must_use]
    pub fn of(labels: Labels) -> Self {
        AlertTimeline { labels, firings: Vec::new(), outcomes: Vec::new(), mutes: Vec::new(), receivers: Vec::new() }
    }

    fn is_heartbeat(&self) -> bool {
        let is_for_watcher = |(receiver, _): &(Arc<str>, Time)| has_heartbeat_name(receiver);
        is_heartbeat_or_drill(&self.labels) || (!self.receivers.is_empty() && self.receivers.iter().all(is_for_watcher))
    }

    /// Returns the period of firing that a notification sent at the time `at` refers to. This is the alert's latest
    /// period that had started by then, or its first period if none had.
    #[must_use]
    pub fn firing_at(&self, at: Time) -> Option<&Firing> {
        self.firings.get(self.firings.partition_point(|firing| firing.start <= at).saturating_sub(1))
    }
}
