//! One account of the past, from the decisions of all nodes: each firing, notification and failure once, whichever
//! nodes saw it. Pure, but for [`Account::read`].
//!
//! A [`Collector`] takes decisions in any order and makes an [`Account`]. `events` tells it for one alert, and `report`
//! sums it up.

mod collector;
mod events;
mod footprint;
pub mod report;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use chrono::TimeDelta;

pub use self::{
    collector::Collector,
    events::{Event, What},
};
use super::decision_log::{Answered, Decision, Muted, NodeAnswer, Query, Reader, Slot, Turn, Why};
use crate::{
    alert::{Fingerprint, FingerprintMap, Labels, has_heartbeat_name, own::is_drill_alert},
    base::{allocator, blocking, clock::Time},
    config::Config,
    integrations::IntegrationConfig,
};

/// From this many firings of one alert in a day on, it flaps.
pub const FLAPPING_FROM: usize = 3;

#[derive(Debug, Default)]
pub struct Account {
    /// Later than was asked for if the record is shorter or too large. [`Account::gaps`] says so.
    pub from: Time,
    pub until: Time,
    /// Oldest first.
    pub notifications: Vec<Notified>,
    pub failures: Vec<Failure>,
    /// Oldest first, and once for each firing and target.
    pub never_delivered: Vec<NeverDelivered>,
    pub alerts: FingerprintMap<Past>,
    pub gaps: Vec<Gap>,
    /// If it was read from the logs: no other is read until this one is dropped.
    pub turn: Option<Turn>,
}

/// What the account lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Gap {
    /// No record reaches back further than [`Account::from`].
    Short,
    /// Only the time from [`Account::from`] on fits into memory.
    TooLarge,
    /// This node did not answer, or its record is off or younger. What it sent is known from the others.
    Node(Arc<str>, Answered),
    /// Some groups had more alerts than a decision lists.
    Unlisted,
}

/// One integration of one group.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Target {
    pub receiver: Arc<str>,
    pub integration: Slot,
    pub group_key: Arc<str>,
}

#[derive(Debug)]
pub struct Notified {
    pub at: Time,
    pub target: Arc<Target>,
    /// The node that sent it.
    pub node: Arc<str>,
    /// [`Why::NotifiedElsewhere`] if only other nodes have a record: they do not know the sender's reason.
    pub why: Why,
    pub firing: Box<[Fingerprint]>,
    pub resolved: Box<[Fingerprint]>,
    /// Those of them that a limit has kept out of the message, if its sender has a record. Sorted.
    pub cut: Box<[Fingerprint]>,
    /// Its text was cut, and may lack other alerts than those in `cut`.
    pub is_shortened: bool,
    /// The message had a firing alert, if only one that is not listed.
    pub is_firing: bool,
    /// The request, if its sender has a record.
    pub took: Option<Duration>,
    /// Why it was not sent as configured.
    pub fault: Option<Box<str>>,
    pub silence_ended: Option<Arc<str>>,
    /// A node has only seen it in the notification log.
    is_witnessed: bool,
}

/// Attempts in a row that failed, on any nodes.
#[derive(Debug)]
pub struct Failure {
    pub from: Time,
    pub last: Time,
    pub target: Arc<Target>,
    pub attempts: u64,
    /// The last one.
    pub error: Box<str>,
    pub alerts: Vec<Fingerprint>,
    /// Those of `alerts` that an attempt had as resolved.
    pub resolved: Vec<Fingerprint>,
    /// Those of `alerts` whose firing an earlier message had delivered to this target.
    pub delivered_before: Vec<Fingerprint>,
    /// When a retry delivered these alerts.
    pub delivered_at: Option<Time>,
}

/// A firing that was given up.
#[derive(Debug)]
pub struct NeverDelivered {
    pub at: Time,
    pub target: Arc<Target>,
    pub alert: Fingerprint,
    /// The start of the firing.
    pub start: Time,
}

/// What is known of one alert.
#[derive(Debug)]
pub struct Past {
    pub labels: Labels,
    /// Oldest first.
    pub firings: Vec<Firing>,
    pub mutes: Vec<Mute>,
    /// Each with its last flush.
    pub receivers: Vec<(Arc<str>, Time)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Firing {
    pub start: Time,
    /// `None`: no end was seen.
    pub end: Option<Time>,
    /// Its last flush.
    pub seen: Time,
    /// Older records have no times of alerts. Start and end are those of flushes then.
    pub is_exact: bool,
}

/// Flushes in a row that left an alert out.
#[derive(Debug)]
pub struct Mute {
    pub from: Time,
    pub last: Time,
    pub receiver: Arc<str>,
    pub by: Arc<Muted>,
}

impl Account {
    /// The account of the alerts, receivers and period of `query`, from all nodes that answer.
    pub async fn read(reader: &Reader, query: &Query, now: Time) -> Self {
        Self::read_with(reader, reader.room().turn().await, query, now, |_| {}).await
    }

    /// Drops this account, and reads another in the same turn.
    pub async fn replace(mut self, reader: &Reader, query: &Query, now: Time) -> Self {
        let turn = self.turn.take();
        drop(self);

        match turn {
            Some(turn) => Self::read_with(reader, turn, query, now, |_| {}).await,
            None => Self::read(reader, query, now).await,
        }
    }

    /// As [`Self::read`], and shows each decision to `also`.
    pub async fn read_with(
        reader: &Reader,
        turn: Turn,
        query: &Query,
        now: Time,
        mut also: impl FnMut(&Decision),
    ) -> Self {
        let mut collector = Collector::new(query, now).within(turn.bytes_max);
        // A node may record a peer's notification only at its own next flush.
        let wider = Query { until: query.until.map(|until| until + TimeDelta::minutes(15)), ..query.clone() };
        let add = |decision: Decision| {
            also(&decision);
            collector.add(&decision);
            collector.begins()
        };
        let nodes = reader.all(&wider, add).await;

        let account = if collector.is_large() {
            blocking::run(|| {
                // The files' memory, which the allocator would not use for what follows.
                allocator::purge();
                collector.finish(&nodes)
            })
        } else {
            collector.finish(&nodes)
        };
        Account { turn: Some(turn), ..account }
    }

    /// The last failure of each integration of each receiver, unless a delivery has followed it.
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

    /// Removes the notifications of heartbeats and drills, and returns how many had a firing alert. The failures of
    /// heartbeats stay.
    pub fn leave_out_heartbeats(&mut self) -> usize {
        let labels = |alert: &Fingerprint| self.alerts.get(alert).map(|past| &past.labels);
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

    fn note_gaps(&mut self, nodes: &[NodeAnswer]) {
        let answered = nodes.iter().filter(|node| node.state == Answered::Yes);
        let oldest = answered.filter_map(|node| node.oldest).min().unwrap_or(self.until).min(self.until);
        // An older release dates its first file a moment after its first decision.
        let oldest =
            self.notifications.iter().filter(|sent| !sent.is_witnessed).map(|sent| sent.at).fold(oldest, Time::min);
        if oldest > self.from && !nodes.is_empty() {
            self.from = oldest;
            self.gaps.retain(|gap| *gap != Gap::TooLarge);
            self.gaps.push(Gap::Short);
        }

        let witnessed = self.notifications.iter().filter(|sent| sent.is_witnessed).map(|sent| sent.at);
        if let Some(first) = witnessed.filter(|at| *at >= self.from).min() {
            let younger =
                nodes.iter().filter(|node| node.state == Answered::Yes && node.oldest.is_none_or(|at| at > first));
            self.gaps.extend(younger.map(|node| Gap::Node(Arc::clone(&node.node), node.state)));
        }

        let missing = nodes.iter().filter(|node| node.state != Answered::Yes);
        self.gaps.extend(missing.map(|node| Gap::Node(Arc::clone(&node.node), node.state)));

        // A node that has left the cluster is not asked, and its record is missing all the same.
        let witnessed = self.notifications.iter().filter(|sent| sent.is_witnessed && sent.at >= self.from);
        let mut gone: BTreeSet<&Arc<str>> = witnessed.map(|sent| &sent.node).collect();
        gone.retain(|sender| !nodes.is_empty() && nodes.iter().all(|node| node.node != **sender));
        self.gaps.extend(gone.into_iter().map(|sender| Gap::Node(Arc::clone(sender), Answered::No)));
    }
}

impl Target {
    /// The integration that has this target's receiver, kind and index in `config`.
    #[must_use]
    pub fn integration_in<'c>(&self, config: &'c Config) -> Option<&'c IntegrationConfig> {
        let Slot { kind, index } = &self.integration;
        let mut integrations = config.receiver(&self.receiver)?.integrations.iter();
        integrations.find(|one| *one.kind == **kind && one.index == *index as usize)
    }
}

impl Notified {
    /// Whether a limit has kept this alert out of the message.
    #[must_use]
    pub fn has_cut(&self, alert: Fingerprint) -> bool {
        self.cut.binary_search(&alert).is_ok()
    }
}

impl Gap {
    /// `from` is [`Account::from`] as the reader sees times.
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

impl Past {
    /// The firing that a notification at this moment is about.
    #[must_use]
    pub fn firing_at(&self, at: Time) -> Option<&Firing> {
        self.firings.get(self.firings.partition_point(|firing| firing.start <= at).saturating_sub(1))
    }
}
