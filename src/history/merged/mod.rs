//! Merges the decision logs of all nodes into one history, which has each firing, notification and failure once,
//! however many nodes recorded it. Only [`MergedHistory::read`] and its variants do I/O.
//!
//! A [`Collector`] takes decisions in any order and builds a [`MergedHistory`]. `events` lists the events of one alert,
//! `timeline` those of all alerts, and `report` computes statistics. `silences` has the past versions of silences.

mod collector;
mod events;
mod footprint;
pub mod report;
mod silences;
#[cfg(test)]
mod tests;
pub mod timeline;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use chrono::TimeDelta;

pub use self::{
    collector::Collector,
    events::{Event, What},
    silences::{Change, Recorded, SilenceHistory},
};
use super::decision_log::{Answered, Decision, HistoryPermit, Muted, NodeAnswer, Query, Reader, Slot, Why};
use crate::{
    alert::{Fingerprint, FingerprintMap, Labels, has_heartbeat_name, own::is_drill_alert},
    base::{allocator, blocking, clock::Time},
    config::Config,
    integrations::IntegrationConfig,
    state::silence::{END_KEPT_FOR, Silence},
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
    pub failures: Vec<Failure>,
    /// The alerts that ended before their "firing" notification could be delivered, oldest first. There is one entry
    /// for each firing and each destination that missed it.
    pub never_delivered: Vec<NeverDelivered>,
    pub alerts: FingerprintMap<AlertTimeline>,
    /// The recorded versions of silences. Empty unless [`Query::silences`] has asked for them.
    pub silences: SilenceHistory,
    pub gaps: Vec<Gap>,
    /// The semaphore permit that lets only one merged history be in memory at a time. It is released when this history
    /// is dropped. `None` if this history was not read from the decision logs.
    pub permit: Option<HistoryPermit>,
}

/// A way in which a [`MergedHistory`] is incomplete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Gap {
    /// The history starts later than requested, because no node's decision log reaches back far enough.
    Short,
    /// The history starts later than requested, because its older part did not fit into memory.
    TooLarge,
    /// The named node's decision log is wholly or partly missing from the history: the node did not answer, has the log
    /// switched off, or began it too late. That node's notifications are known only from the other nodes.
    Node(Arc<str>, Answered),
    /// Some alerts may be missing from the history, because the decision log lists only a limited number of alerts for
    /// each flush of a group.
    Unlisted,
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

/// A series of failed attempts to notify one integration about one group. The attempts may come from several nodes.
#[derive(Debug)]
pub struct Failure {
    pub from: Time,
    pub last: Time,
    pub target: Arc<Target>,
    pub attempts: u64,
    /// The error message of the last attempt.
    pub error: Box<str>,
    pub alerts: Vec<Fingerprint>,
    /// The alerts that at least one of the failed attempts tried to report as resolved. They are also in `alerts`.
    pub resolved: Vec<Fingerprint>,
    /// The alerts that these attempts failed to send, but that an earlier notification had already delivered to the
    /// integration as firing.
    pub delivered_before: Vec<Fingerprint>,
    /// When a retry delivered the alerts, or `None` if no retry succeeded.
    pub delivered_at: Option<Time>,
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
    /// The alert's firings, oldest first. Empty if only `bare_ends` are known.
    pub firings: Vec<Firing>,
    /// The recorded ends that are no firings, oldest first. See [`Firing::is_bare_end`].
    pub bare_ends: Vec<Firing>,
    pub mutes: Vec<Mute>,
    /// The receivers that the alert was routed to, each with the time of the last flush that had the alert.
    pub receivers: Vec<(Arc<str>, Time)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Firing {
    pub start: Time,
    /// When the alert stopped firing, or `None` if no flush saw it resolved.
    pub end: Option<Time>,
    /// The time of the last flush that included the alert during this firing.
    pub last_seen: Time,
    /// Whether `start` and `end` are the alert's own `startsAt` and `endsAt`. Decisions logged by older releases lack
    /// these, so the times of flushes are used instead.
    pub is_exact: bool,
}

/// A series of flushes for one receiver at which an alert was muted for the same reason.
#[derive(Debug)]
pub struct Mute {
    pub from: Time,
    pub last: Time,
    pub receiver: Arc<str>,
    pub by: Arc<Muted>,
}

impl MergedHistory {
    /// Reads the history of the alerts, receivers and period that `query` selects, from all nodes that answer.
    pub async fn read(reader: &Reader, query: &Query, now: Time) -> Self {
        Self::read_with(reader, reader.limiter().history_permit().await, query, now, |_| {}).await
    }

    /// Drops this history and reads another one for `query`. It keeps the permit that allows one history in memory, so
    /// no other request can get in between.
    pub async fn replace(mut self, reader: &Reader, query: &Query, now: Time) -> Self {
        let permit = self.permit.take();
        drop(self);

        match permit {
            Some(permit) => Self::read_with(reader, permit, query, now, |_| {}).await,
            None => Self::read(reader, query, now).await,
        }
    }

    /// Reads the history that `query` selects from all nodes, like [`Self::read`]. The caller already has the `permit`
    /// to hold a history in memory. Each decision that is read is also passed to the callback `also`.
    pub async fn read_with(
        reader: &Reader,
        permit: HistoryPermit,
        query: &Query,
        now: Time,
        mut also: impl FnMut(&Decision),
    ) -> Self {
        let mut collector = Collector::new(query, now).within(permit.bytes_max);
        // Read beyond the period, because a node may record a peer's notification only at its own next flush.
        let wider = Query { until: query.until.map(|until| until + TimeDelta::minutes(15)), ..query.clone() };
        let add = |decision: Decision| {
            also(&decision);
            collector.add(&decision);
            collector.begins()
        };
        let nodes = reader.all(&wider, add).await;

        let history = if collector.is_large() {
            blocking::run(|| {
                // Release the memory of the files that were read, which the allocator would not reuse for what follows.
                allocator::purge();
                collector.finish(&nodes)
            })
        } else {
            collector.finish(&nodes)
        };
        MergedHistory { permit: Some(permit), ..history }
    }

    /// Adds those of this node's `stored` silences that may have concerned the history's alerts. They have the
    /// automatic renewals, which are not recorded, and may be older than the records.
    pub fn add_stored_silences(&mut self, stored: Vec<Arc<Silence>>) {
        let starts = self.alerts.values().filter_map(|timeline| Some(timeline.firings.first()?.start));
        let from = starts.fold(self.from, Time::min);

        for silence in stored {
            if silence.is_usable() && from - silence.ends_at <= END_KEPT_FOR {
                self.silences.add_stored(silence);
            }
        }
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
        let labels = |alert: &Fingerprint| self.alerts.get(alert).map(|timeline| &timeline.labels);
        let is_drill = |alert: &Fingerprint| labels(alert).is_some_and(is_drill_alert);
        self.failures.retain(|failure| failure.alerts.is_empty() || !failure.alerts.iter().all(is_drill));
        self.never_delivered.retain(|firing| !is_drill(&firing.alert));

        let is_named = |alert: &Fingerprint| {
            is_drill(alert) || labels(alert).and_then(|labels| labels.get("alertname")).is_some_and(has_heartbeat_name)
        };
        let is_heartbeat = |sent: &mut Notified| {
            has_heartbeat_name(&sent.target.receiver) || sent.firing.iter().chain(&sent.resolved).all(is_named)
        };

        self.notifications.extract_if(.., is_heartbeat).filter(|sent| sent.is_firing).count()
    }

    /// Whether somebody else's newer acknowledgement covered an alert of the acknowledgement `old` when that ended.
    #[must_use]
    pub fn was_taken_over(&self, old: &Silence) -> bool {
        let is_newer = |other: &&Silence| {
            (old.starts_at..=old.ends_at).contains(&other.starts_at)
                && old.ends_at < other.ends_at
                && other.created_by != old.created_by
                && other.acknowledgement().is_some()
        };
        let newer = Vec::from_iter(self.silences.latest().map(|version| &*version.silence).filter(is_newer));

        let is_shared =
            |labels: &Labels| old.matches_once(labels) && newer.iter().any(|other| other.matches_once(labels));
        !newer.is_empty() && self.alerts.values().any(|timeline| is_shared(&timeline.labels))
    }

    fn note_gaps(&mut self, nodes: &[NodeAnswer]) {
        let answered = nodes.iter().filter(|node| node.state == Answered::Yes);
        let oldest = answered.filter_map(|node| node.oldest).min().unwrap_or(self.until).min(self.until);
        // Older releases date their first file slightly later than its first decision.
        let oldest = self
            .notifications
            .iter()
            .filter(|sent| !sent.is_recorded_by_peer)
            .map(|sent| sent.at)
            .fold(oldest, Time::min);
        if oldest > self.from && !nodes.is_empty() {
            self.from = oldest;
            self.gaps.retain(|gap| *gap != Gap::TooLarge);
            self.gaps.push(Gap::Short);
        }

        let recorded_by_peers = self.notifications.iter().filter(|sent| sent.is_recorded_by_peer).map(|sent| sent.at);
        if let Some(first) = recorded_by_peers.filter(|at| *at >= self.from).min() {
            let younger =
                nodes.iter().filter(|node| node.state == Answered::Yes && node.oldest.is_none_or(|at| at > first));
            self.gaps.extend(younger.map(|node| Gap::Node(Arc::clone(&node.node), node.state)));
        }

        let missing = nodes.iter().filter(|node| node.state != Answered::Yes);
        self.gaps.extend(missing.map(|node| Gap::Node(Arc::clone(&node.node), node.state)));

        // A node that has left the cluster is not asked, but its log is missing just the same.
        let recorded_by_peers =
            self.notifications.iter().filter(|sent| sent.is_recorded_by_peer && sent.at >= self.from);
        let mut gone: BTreeSet<&Arc<str>> = recorded_by_peers.map(|sent| &sent.node).collect();
        gone.retain(|sending_node| !nodes.is_empty() && nodes.iter().all(|node| node.node != **sending_node));
        self.gaps.extend(gone.into_iter().map(|sending_node| Gap::Node(Arc::clone(sending_node), Answered::No)));
    }
}

impl Target {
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
}

impl Gap {
    /// Returns a sentence that tells users what is missing from the history. `from` is the start of the history,
    /// formatted in the user's time zone.
    #[must_use]
    pub fn text(&self, from: &str) -> String {
        match self {
            Gap::Short => format!("The record begins only at {from}."),
            Gap::TooLarge => {
                format!(
                    "There is too much for one answer, so it begins at {from}. Narrow it with a filter, or choose an earlier end."
                )
            }
            Gap::Node(node, state) => {
                let state = match state {
                    Answered::Yes => "has no record of the first part of this period",
                    Answered::No => "did not answer",
                    Answered::Off => "keeps no record",
                };
                format!(
                    "{node} {state}: what it sent is counted as the other nodes saw it, and its reasons and failed attempts are missing."
                )
            }
            Gap::Unlisted => {
                "Of a large group only 256 alerts are recorded and counted, first those that caused a message."
                    .to_owned()
            }
        }
    }
}

impl Firing {
    /// Whether this is only an end, whose start is not before it. A post without `startsAt` leaves that if the alert
    /// does not fire, as when a script resolves it on each node, or after each good run of a job.
    #[must_use]
    pub fn is_bare_end(&self) -> bool {
        self.is_exact && self.end.is_some_and(|end| end <= self.start)
    }
}

impl AlertTimeline {
    /// Returns until when `firing` lasted, as far as is known. `until` is the end of the history.
    fn end_of(&self, firing: &Firing, until: Time) -> Time {
        firing.end.unwrap_or(if self.firings.last() == Some(firing) { until } else { firing.last_seen })
    }

    /// Returns the period of firing that a notification sent at the time `at` refers to. This is the alert's latest
    /// period that had started by then, or its first period if none had.
    #[must_use]
    pub fn firing_at(&self, at: Time) -> Option<&Firing> {
        self.firings.get(self.firings.partition_point(|firing| firing.start <= at).saturating_sub(1))
    }
}
