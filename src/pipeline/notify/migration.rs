//! How Alertmanagers in the cluster change this node's turn (docs/developing/mixed-cluster.md). Pure.

use std::time::Duration;

use tokio::time::Instant;

use super::{Notification, Reason, grid, peer::Position};
use crate::base::{clock::Time, durations::FLUSH_LATENESS};

/// Why the Alertmanagers go first for one notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Precedence {
    None,
    /// Its alerts began before this node did, so the Alertmanagers' turns have begun already.
    GotAlertsFirst,
    /// The Alertmanagers have been notifying the group, and their next flush comes so much after this node's.
    NextFlushIn(Duration),
}

impl Precedence {
    /// Example: the Alertmanagers flush a group at 0, 300 and 600. This node starts at 400, lacks some alerts, and
    /// flushes at 430. Its turn counts from 600, as theirs do.
    #[must_use]
    pub fn of_open_group(their_flush: Time, own_flush: Time, group_interval: Duration) -> Self {
        let after = their_flush.clamp(own_flush - FLUSH_LATENESS, own_flush);
        let next = grid::next_after(their_flush, after, group_interval);
        Precedence::NextFlushIn((next - own_flush).to_std().unwrap_or_default())
    }

    /// For a group that no Alertmanager has been notifying, on a node that began at `started_at`.
    #[must_use]
    pub fn of_other_group(notification: &Notification, started_at: Time) -> Self {
        let is_late = notification.reason == Reason::FirstNotification
            && notification.alerts.iter().any(|alert| alert.starts_at < started_at);
        if is_late { Precedence::GotAlertsFirst } else { Precedence::None }
    }

    /// When the turns begin for what has been due `since`. Without Alertmanagers that is at `usual`.
    pub(super) fn turns_begin(self, since: Instant, usual: Instant, position: &Position) -> Instant {
        match self {
            Precedence::None => usual,
            Precedence::GotAlertsFirst => usual + position.delay_to_go_last,
            Precedence::NextFlushIn(time) => since + time,
        }
    }
}

/// The wait for the Alertmanagers before this node, which does not shrink while there are any. Example: two of them
/// wait until 0 and 15, and this node until 30. The first leaves at 5. The second still sends at 15, so this node stays
/// at 30.
#[must_use]
pub fn delay(so_far: Duration, by_present_members: Duration) -> Duration {
    if by_present_members.is_zero() { Duration::ZERO } else { so_far.max(by_present_members) }
}
