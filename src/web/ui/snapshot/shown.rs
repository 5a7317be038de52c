//! The alerts and groups of a snapshot, and their states.

use std::sync::Arc;

use crate::{
    alert::{Entry, Fingerprint, Labels},
    base::clock::Time,
    pipeline::{
        dispatch::{DeliveryStatus, GroupSnapshot},
        notify::dedup::{AlertSnapshot, Dedup, DedupStatus},
    },
    state::{
        nflog::{AlertHash, LastStatus, LogEntry, LogKey},
        silence::SilenceId,
    },
    web::ui::severities::Severity,
};

/// An unresolved alert in a snapshot, with what suppresses it and the groups that it is in.
#[derive(Clone)]
pub struct ShownAlert {
    pub entry: Arc<Entry>,
    pub severity: Severity,
    /// Whether the alert is a heartbeat, which is meant to fire. An active heartbeat is not counted as firing.
    pub is_heartbeat: bool,
    pub starts_at: Time,
    /// Set after a restart or a pause of the node: the alert causes no notification before this time unless it is
    /// posted again.
    pub unconfirmed_until: Option<Time>,
    pub silenced_by: Vec<SilenceId>,
    /// Whether one of the alert's silences is an acknowledgement.
    pub is_acknowledged: bool,
    /// The fingerprint of the inhibiting alert, and the index of the inhibit rule.
    pub inhibited_by: Option<(Fingerprint, usize)>,
    /// Whether at least one of the alert's groups is not muted by a time interval.
    pub is_unmuted: bool,
    /// The index of the alert's first group in the snapshot. Every alert has a group.
    pub group: usize,
    /// The indices of the alert's other groups, which come from routes with `continue`.
    pub more_groups: Vec<usize>,
}

/// An aggregation group and its alerts.
pub struct Group {
    /// The dispatcher's snapshot of the group. Only the resolved alerts are left in its `entries`.
    pub info: GroupSnapshot,
    pub id: Fingerprint,
    /// The group's unresolved alerts, as indices of [`Snapshot::alerts`], in no order.
    pub members: Vec<usize>,
    /// The id under which the default view lists this group. That view merges aggregation groups with the same labels.
    pub merged_id: Fingerprint,
    /// The status of the group's oldest failing delivery, or `None` if none fails.
    pub failure: Option<Box<DeliveryStatus>>,
    /// The status of each integration whose attempts to notify this group have failed, including those that gave up
    /// after a permanent error.
    pub failed_tries: Vec<(LogKey, DeliveryStatus)>,
}

/// Whether an alert is suppressed, and by what.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlertState {
    Active,
    /// Silenced by an acknowledgement, a silence with which somebody says that they work on the alert. Only lists of
    /// alerts distinguish this from `Silenced`: see `Member::state` in `list::grouping`.
    Acknowledged,
    Silenced,
    Inhibited,
    Muted,
}

impl AlertState {
    pub const SUPPRESSED: [Self; 4] = [Self::Acknowledged, Self::Silenced, Self::Inhibited, Self::Muted];

    /// Returns the state's value in URLs, which is also the name of its icon.
    pub fn id(self) -> &'static str {
        match self {
            AlertState::Active => "active",
            AlertState::Acknowledged => "acknowledged",
            AlertState::Silenced => "silenced",
            AlertState::Inhibited => "inhibited",
            AlertState::Muted => "muted",
        }
    }

    pub fn word(self) -> &'static str {
        match self {
            AlertState::Active => "firing",
            AlertState::Acknowledged => "acknowledged",
            AlertState::Silenced => "silenced",
            AlertState::Inhibited => "inhibited",
            AlertState::Muted => "muted by time",
        }
    }
}

impl ShownAlert {
    /// Returns the alert's groups, as indices of [`Snapshot::groups`].
    pub fn group_indices(&self) -> impl Iterator<Item = usize> {
        std::iter::once(self.group).chain(self.more_groups.iter().copied())
    }

    pub fn labels(&self) -> &Labels {
        self.entry.labels()
    }

    pub fn name(&self) -> &str {
        self.labels().get("alertname").unwrap_or("")
    }

    /// Returns when the alert was last notified as firing, according to the notification log's `entry`. Returns `None`
    /// if its current firing has not been notified.
    pub fn notified_at(&self, entry: Option<&LogEntry>, now: Time) -> Option<Time> {
        let hash = AlertHash::of(self.labels());
        let LastStatus::Fired(fired) = entry?.status(hash) else { return None };

        let snapshot = AlertSnapshot::of(&self.entry.lock(), hash, now);
        (Dedup::new(entry, None, now).dedup_status(&snapshot).0 != DedupStatus::NewFiring).then_some(fired.requested_at)
    }

    /// Returns the alert's state in a group that is `muted` or not. A silence takes precedence, then an inhibition.
    pub fn state_in(&self, muted: bool) -> AlertState {
        if !self.silenced_by.is_empty() {
            AlertState::Silenced
        } else if self.inhibited_by.is_some() {
            AlertState::Inhibited
        } else if muted {
            AlertState::Muted
        } else {
            AlertState::Active
        }
    }

    /// Returns the alert's state across all its groups. It is muted only if all of them are muted.
    pub fn state(&self) -> AlertState {
        self.state_in(!self.is_unmuted)
    }
}

impl Group {
    pub fn failed_delivery(&self, kind: &str, index: usize) -> Option<&DeliveryStatus> {
        let is_wanted = |key: &LogKey| &*key.integration == kind && key.index as usize == index;
        self.failed_tries.iter().find(|(key, _)| is_wanted(key)).map(|(_, status)| status)
    }

    pub fn has_integrations(&self) -> bool {
        !self.info.receiver.integrations.is_empty()
    }

    /// The alert's state in this group.
    pub fn state(&self, alert: &ShownAlert) -> AlertState {
        alert.state_in(self.is_muted())
    }

    /// Whether the group is muted by a time interval.
    pub fn is_muted(&self) -> bool {
        self.info.muted_by.is_some()
    }

    /// The `alertname`, if the group has that label.
    pub fn name(&self) -> Option<&str> {
        self.info.labels.get("alertname")
    }
}
