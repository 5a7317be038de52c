//! An alert's phase: whether this node treats it as firing or resolved, given the posts that it may have missed. Pure.
//!
//! A node never changes the end that was posted. The phase is derived from that end, and is not stored.
//!
//! ```text
//!             the node starts                      its end passes
//!    Firing -----------------> Unconfirmed -----------------------+
//!     |  |                                                        |
//!     |  | its end passes                                         v
//!     |  +----------------------------------------> InGrace --> Held --> Expired
//!     |                                           grace period   a post may    "resolved"
//!     | a sender resolves it                                     be missing    is sent
//!     v
//!    Ended: "resolved" is sent
//! ```
//!
//! An alert skips `InGrace` unless the node was just down or paused. It skips `Held` unless a sender or a peer may have
//! a later post. From every phase, a firing post leads to `Firing`, and a resolution to `Ended`. After a restart, an
//! alert from disk that Prometheus had resolved is `InGrace` first, because it may have fired again meanwhile.

use chrono::TimeDelta;

use super::Alert;
use crate::base::{
    clock::{self, Time, delta},
    durations::{CLOCK_ERROR, CLOCK_WRONG, GRACE_MAX, HOLD, LONG_LIFETIME},
};

/// Whether this node treats an alert as firing or resolved, or is in doubt because it may have missed a post.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Firing,
    /// The alert was loaded from disk as firing, and no post or peer has confirmed it since. It may have ended while
    /// the node was down, so it causes no notification.
    Unconfirmed,
    /// The alert's end has passed, but the node was down or paused. Prometheus gets a grace period to post the alert
    /// again.
    InGrace,
    /// The alert has expired, but this node may have missed a post. The "resolved" notification is held back.
    Held,
    /// The alert's end has passed without another post.
    Expired,
    /// The alert was resolved explicitly, by a post.
    Ended,
}

/// Where this node got an alert's current firing from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The alert's latest post came directly to this node, from Prometheus or another client.
    Sender,
    /// The alert was posted directly to this node, but a later post of it went only to a peer.
    Both,
    /// This node learned of the alert's current firing from a peer, and has not received a post of it.
    Peer,
    /// This node or a peer loaded the alert from disk at its start. No post and no peer has confirmed it since.
    Disk,
}

/// How many of the other cluster nodes answered when this node asked for their state before sending a notification. A
/// node that did not answer may have newer posts of an alert.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Answered {
    #[default]
    All,
    /// Some peers did not answer this node's request for their state, but this node and those that answered are a
    /// majority of the cluster.
    Most,
    /// So few peers answered this node's request for their state that, even with this node, they are not a majority of
    /// the cluster.
    Few,
}

/// The facts that tell whether this node may have missed posts of alerts, such as a recent restart or unreachable
/// peers. If it may have, "resolved" notifications for expired alerts are delayed.
#[derive(Clone, Copy, Debug, Default)]
pub struct PostGaps {
    /// When the process started, if that was recently (within [`HOLD`]), and `None` otherwise. Prometheus may have
    /// restarted at the same time, and not have posted its alerts again yet.
    pub started_at: Option<Time>,
    /// When this node last received a post of any alert. `None` if it has received none.
    pub last_post: Option<Time>,
    /// Whether a load balancer was recently seen to spread the posts of one alert over the nodes.
    pub is_balanced: bool,
    /// Whether this node may have been started on a copy of another node's data directory. The other node may then
    /// still be running, and receive the posts. This is assumed if the data comes from a cluster, but this node runs
    /// without clustering and has received no alerts.
    pub may_be_copy: bool,
    pub answered: Answered,
    /// How far this node's clock is ahead of a peer's, which would make alerts expire too early here. It is set only
    /// while it is unknown which clock is right, because no majority of nodes agrees with either.
    pub clock_lead: TimeDelta,
}

impl PostGaps {
    /// Returns until when this node may lack firing alerts, because their senders have not posted them since its start.
    /// Returns `None` if that time has passed at `now`.
    #[must_use]
    pub fn may_lack_alerts_until(&self, now: Time) -> Option<Time> {
        self.started_at.map(|started_at| started_at + GRACE_MAX).filter(|until| now < *until)
    }
}

impl Phase {
    /// Decides whether this node treats `alert` as firing, as resolved or as in doubt at `now`. `grace_until` is the
    /// end of the wait for a new post after a restart or a pause, if there is such a wait.
    #[must_use]
    #[inline]
    pub fn of(alert: &Alert, source: Source, grace_until: Option<Time>, post_gaps: &PostGaps, now: Time) -> Self {
        let is_in_grace = || grace_lasts(grace_until, now);
        let is_trusted = || alert.outlasts_restart() && !is_in_grace();
        let has_passed = |end: &Time| *end <= now || (alert.explicit && !clock::is_after(*end, now, CLOCK_ERROR));

        match alert.ends_at.filter(has_passed) {
            None if source == Source::Disk && (post_gaps.may_be_copy || !is_trusted()) => Phase::Unconfirmed,
            None => Phase::Firing,
            Some(_) if source == Source::Disk && post_gaps.may_be_copy => Phase::Held,
            // Example: this clock is two hours ahead of the peer's, and the end was 1 h 56 min ago. For the peer the
            // alert still fires.
            Some(end) if (post_gaps.clock_lead / 2..post_gaps.clock_lead).contains(&(now - end)) => Phase::Held,
            Some(_) if is_in_grace() && (!alert.explicit || source == Source::Disk) => Phase::InGrace,
            Some(_) if alert.explicit => Phase::Ended,
            Some(_) if source == Source::Disk && post_gaps.started_at.is_some() => Phase::Held,
            Some(end) if now - end < delta(HOLD) && post_gaps.peer_may_have_later_post(alert, source, end) => {
                Phase::Held
            }
            Some(_) => Phase::Expired,
        }
    }

    /// Like [`Phase::of`], but assumes that this node has missed no post of `alert`. So it never returns
    /// [`Phase::Held`], which delays the "resolved" notification of an expired alert.
    #[must_use]
    pub fn without_hold(alert: &Alert, source: Source, grace_until: Option<Time>, now: Time) -> Self {
        Phase::of(alert, source, grace_until, &PostGaps::default(), now)
    }

    /// Returns the phase to which an alert moves when the notification log shows that a client has resolved it. The
    /// result is [`Phase::Ended`], or `None` if the alert is already in that phase.
    #[must_use]
    pub fn after_logged_end(self) -> Option<Self> {
        (self != Phase::Ended).then_some(Phase::Ended)
    }

    /// Whether the alert's end has passed, even if its "resolved" notification is still held back.
    #[must_use]
    pub fn is_over(self) -> bool {
        !matches!(self, Phase::Firing | Phase::Unconfirmed)
    }

    /// Whether the alert may be notified as resolved.
    #[must_use]
    pub fn is_resolved(self) -> bool {
        matches!(self, Phase::Expired | Phase::Ended)
    }
}

/// Whether the node is still waiting at `now` for an alert to be posted again after a restart or a pause. `until` is
/// the end of that wait. An end that is many minutes ahead does not count, because it dates from before the clock was
/// set back.
#[inline]
pub(super) fn grace_lasts(until: Option<Time>, now: Time) -> bool {
    until.is_some_and(|until| now < until && until - now <= CLOCK_WRONG)
}

impl PostGaps {
    /// Whether `alert` may still be firing although it expired here at `end`, because a later post may have gone to a
    /// peer that is now unreachable. A node that normally receives every post itself answers no, unless it is cut off
    /// from both Prometheus and most peers.
    fn peer_may_have_later_post(&self, alert: &Alert, source: Source, end: Time) -> bool {
        let got_all = source == Source::Sender && !self.is_balanced;
        let hears_senders = || self.last_post > Some(end - (end - alert.updated_at) / 2);

        match self.answered {
            Answered::All => false,
            Answered::Most => !got_all,
            Answered::Few => !got_all || !(hears_senders() || alert.is_event()),
        }
    }
}

impl Alert {
    /// Whether an alert loaded from disk may be notified after a restart without being posted again. This applies to
    /// alerts that may get no further post before they end: one-time events ([`Alert::is_event`]), and alerts that end
    /// an hour or more after their last post.
    #[must_use]
    pub fn outlasts_restart(&self) -> bool {
        self.is_event() || self.ends_at.is_none_or(|end| end - self.updated_at > LONG_LIFETIME)
    }

    /// Whether the alert is a one-time event: it was posted only once, and without a generator URL or without `endsAt`.
    /// Prometheus always gives both.
    #[must_use]
    pub fn is_event(&self) -> bool {
        (self.is_from_script() || self.timeout) && self.is_one_post()
    }
}
