//! The alerts and groups of a snapshot, and their states.

use std::sync::Arc;

use crate::{
    alert::{Entry, Fingerprint, Labels},
    base::clock::Time,
    pipeline::{
        dispatch::{DeliveryStatus, GroupSnapshot},
        notify::due::{Dedup, Fact, Standing},
    },
    state::{
        nflog::{AlertHash, LastStatus, LogEntry, LogKey},
        silence::SilenceId,
    },
    web::ui::severities::Severity,
};

/// An alert with its silences and inhibition.
#[derive(Clone)]
pub struct ShownAlert {
    pub entry: Arc<Entry>,
    pub severity: Severity,
    /// It is meant to fire, so it is not counted as firing while it is active.
    pub is_heartbeat: bool,
    pub starts_at: Time,
    /// After a restart or a pause, it causes no notification before this time unless it is posted again.
    pub unconfirmed_until: Option<Time>,
    pub silenced_by: Vec<SilenceId>,
    /// One of its silences is an acknowledgement.
    pub is_acknowledged: bool,
    /// The source, and the index of the rule.
    pub inhibited_by: Option<(Fingerprint, usize)>,
    /// It is in a group that is not muted by time.
    pub is_unmuted: bool,
    /// Its first group; every alert has one.
    pub group: usize,
    /// Its other groups, from routes with `continue`.
    pub more_groups: Vec<usize>,
}

/// A group and its alerts.
pub struct Group {
    /// Its `entries` are only the resolved alerts.
    pub info: GroupSnapshot,
    pub id: Fingerprint,
    /// Indices of [`Snapshot::alerts`], in no order.
    pub members: Vec<usize>,
    /// The id of the group in the default view, which merges routing groups with the same labels.
    pub merged_id: Fingerprint,
    /// Its oldest notification that cannot be delivered.
    pub failure: Option<Box<DeliveryStatus>>,
    /// Those of each integration that was tried, also if a final refusal has ended its delivery.
    pub failed_tries: Vec<(LogKey, DeliveryStatus)>,
}

/// Whether an alert is suppressed, and by what.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlertState {
    Active,
    /// A kind of `Silenced` that only lists tell apart: see `Member::state` in `list::grouping`.
    Acknowledged,
    Silenced,
    Inhibited,
    Muted,
}

impl AlertState {
    pub const SUPPRESSED: [Self; 4] = [Self::Acknowledged, Self::Silenced, Self::Inhibited, Self::Muted];

    /// The icon's name and the value in URLs.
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
    /// Indices of [`Snapshot::groups`].
    pub fn group_indices(&self) -> impl Iterator<Item = usize> {
        std::iter::once(self.group).chain(self.more_groups.iter().copied())
    }

    pub fn labels(&self) -> &Labels {
        self.entry.labels()
    }

    pub fn name(&self) -> &str {
        self.labels().get("alertname").unwrap_or("")
    }

    /// When the integration of this log entry last got the alert; `None` if this firing is still due.
    pub fn notified_at(&self, entry: Option<&LogEntry>, now: Time) -> Option<Time> {
        let hash = AlertHash::of(self.labels());
        let LastStatus::Fired(fired) = entry?.status(hash) else { return None };

        let fact = Fact::of(&self.entry.lock(), hash, now);
        (Dedup::new(entry, None, now).standing(&fact).0 != Standing::NewFiring).then_some(fired.sent)
    }

    /// The state in a group that is `muted` or not. A silence takes precedence, then an inhibition.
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

    /// The state over all groups: muted only if all of them are.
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

    /// Whether it is muted by time.
    pub fn is_muted(&self) -> bool {
        self.info.muted_by.is_some()
    }

    /// The `alertname`, if the group has that label.
    pub fn name(&self) -> Option<&str> {
        self.info.labels.get("alertname")
    }
}
