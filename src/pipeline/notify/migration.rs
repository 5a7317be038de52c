//! Computes how much longer this node waits before it sends, when its cluster also contains Prometheus Alertmanagers,
//! as during a migration (docs/developing/mixed-cluster.md). Pure.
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
    /// Some of the alerts began before this node started. The cluster's Alertmanagers therefore got them first, and are
    /// further along in their wait to send.
    GotAlertsFirst,
    /// The Alertmanagers in the cluster have already sent notifications for this group. The value is how long after
    /// this node's flush they flush the group next.
    NextFlushIn(Duration),
}

impl Precedence {
    /// Computes when the cluster's Alertmanagers next flush a group for which they have been sending notifications. The
    /// result counts from `own_flush`, this node's flush. `their_flush` is the flush of their last notification.
    ///
    /// Example: the Alertmanagers flush at 0, 300 and 600 s. This node starts at 400, lacks some alerts, and flushes at
    /// 430 s. The result is 170 s, so this node's wait for its position begins at 600, as theirs do.
    #[must_use]
    pub fn of_open_group(their_flush: Time, own_flush: Time, group_interval: Duration) -> Self {
        let after = their_flush.clamp(own_flush - FLUSH_LATENESS, own_flush);
        let next = grid::next_after(their_flush, after, group_interval);
        Precedence::NextFlushIn((next - own_flush).to_std().unwrap_or_default())
    }

    /// Returns whether all of the cluster's Alertmanagers send first, for a group that none of them has been notifying.
    /// They do if this is the group's first notification and one of its alerts began before `started_at`, this node's
    /// start.
    #[must_use]
    pub fn of_other_group(notification: &Notification, started_at: Time) -> Self {
        let is_late = notification.reason == Reason::FirstNotification
            && notification.alerts.iter().any(|alert| alert.starts_at < started_at);
        if is_late { Precedence::GotAlertsFirst } else { Precedence::None }
    }

    /// Returns when this node's wait for its cluster position begins, allowing for Alertmanagers that may send first.
    /// `since` is when the flush found something to send. `usual` is when the wait would begin without Alertmanagers.
    pub(super) fn turns_begin(self, since: Instant, usual: Instant, position: &Position) -> Instant {
        match self {
            Precedence::None => usual,
            Precedence::GotAlertsFirst => usual + position.delay_to_go_last,
            Precedence::NextFlushIn(time) => since + time,
        }
    }
}

/// Returns how long this node waits so that the Alertmanagers before it in the order of sending can send first. This is
/// the longer of `so_far`, the previous result, and `by_present_members`, the wait for the current members. It is zero
/// once no such Alertmanager is left.
///
/// Example: two Alertmanagers wait 0 and 15 s, and this node 30 s. The first leaves after 5 s. The second still sends
/// at 15 s, so this node stays at 30 s.
#[must_use]
pub fn delay(so_far: Duration, by_present_members: Duration) -> Duration {
    if by_present_members.is_zero() { Duration::ZERO } else { so_far.max(by_present_members) }
}
