//! How Alertmanagers in the same cluster delay this node's turn to send (docs/developing/mixed-cluster.md). Pure.
//!
//! Times in examples are seconds.

use std::time::Duration;

use tokio::time::Instant;

use super::{Notification, Reason, grid, peer::Position};
use crate::base::{clock::Time, durations::FLUSH_LATENESS};

/// Why the cluster's Alertmanagers may send a notification before this node does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Precedence {
    None,
    /// Some of the alerts began before this node started, so the Alertmanagers' waits have begun already.
    GotAlertsFirst,
    /// The Alertmanagers have been notifying the group. The value is the time from this node's flush to their next one.
    NextFlushIn(Duration),
}

impl Precedence {
    /// Returns the precedence for a group that the Alertmanagers have been notifying, last at `their_flush`.
    ///
    /// Example: the Alertmanagers flush a group at 0, 300 and 600. This node starts at 400, lacks some alerts, and
    /// flushes at 430. Its wait counts from 600, as theirs do.
    #[must_use]
    pub fn of_open_group(their_flush: Time, own_flush: Time, group_interval: Duration) -> Self {
        let after = their_flush.clamp(own_flush - FLUSH_LATENESS, own_flush);
        let next = grid::next_after(their_flush, after, group_interval);
        Precedence::NextFlushIn((next - own_flush).to_std().unwrap_or_default())
    }

    /// Returns the precedence for a group that no Alertmanager has been notifying. `started_at` is this node's start.
    #[must_use]
    pub fn of_other_group(notification: &Notification, started_at: Time) -> Self {
        let is_late = notification.reason == Reason::FirstNotification
            && notification.alerts.iter().any(|alert| alert.starts_at < started_at);
        if is_late { Precedence::GotAlertsFirst } else { Precedence::None }
    }

    /// Returns the instant from which the nodes' waits count, for a notification that became due at `since`. `usual` is
    /// that instant in a cluster without Alertmanagers.
    pub(super) fn turns_begin(self, since: Instant, usual: Instant, position: &Position) -> Instant {
        match self {
            Precedence::None => usual,
            Precedence::GotAlertsFirst => usual + position.delay_to_go_last,
            Precedence::NextFlushIn(time) => since + time,
        }
    }
}

/// Returns how long this node waits for the Alertmanagers that come before it. `so_far` is the previous result, and
/// `by_present_members` is the wait that the current members require. The wait does not shrink while any of those
/// Alertmanagers is left.
///
/// Example: two Alertmanagers wait until 0 and 15, and this node until 30. The first leaves at 5. The second still
/// sends at 15, so this node stays at 30.
#[must_use]
pub fn delay(so_far: Duration, by_present_members: Duration) -> Duration {
    if by_present_members.is_zero() { Duration::ZERO } else { so_far.max(by_present_members) }
}
