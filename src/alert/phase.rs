//! An alert's phase: what this node believes of it, given the posts that it may have missed. Pure.
//!
//! An alert's end is always its sender's word. The phase is a judgement beside it, and does not reach the disk.
//!
//! ```text
//!             the node starts                      its end passes
//!    Firing -----------------> Unconfirmed -----------------------+
//!     |  |                                                        |
//!     |  | its end passes                                         v
//!     |  +----------------------------------------> Awaited --> Held --> Expired
//!     |                                           grace period   a post may    "resolved"
//!     | a sender resolves it                                     be missing    is sent
//!     v
//!    Ended: "resolved" is sent
//! ```
//!
//! An alert skips `Awaited` unless the node was just down or paused. It skips `Held` unless a sender or a peer may have
//! a later post. From every phase, a firing post leads to `Firing`, and a resolution to `Ended`. After a restart, a
//! rule's end from disk is `Awaited` first, because the alert may have fired again meanwhile.

use chrono::TimeDelta;

use super::Alert;
use crate::base::{
    clock::{self, Time, delta},
    durations::{CLOCK_ERROR, CLOCK_WRONG, HOLD, LONG_LIFE},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Firing,
    /// Only a disk says that it fires. It may have ended while the node was down, so it causes no page.
    Unconfirmed,
    /// It is over, but in its grace period: the node was down or paused, and the next post is about to come.
    Awaited,
    /// It has expired, but a post may have been missed. Its "resolved" waits.
    Held,
    /// Its end has passed without another post.
    Expired,
    /// A sender has resolved it.
    Ended,
}

/// From where this node has an alert's present firing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// This node got its last post.
    Sender,
    /// This node got a post, and only a peer got a later one.
    Both,
    Peer,
    /// A node has read it at its start. Nobody has posted it since, and no peer has vouched for it.
    Disk,
}

/// Which of the known members have answered this node's question.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Answered {
    #[default]
    All,
    /// With this node they are more than half.
    Most,
    Few,
}

/// Which posts this node may have missed, at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct Absence {
    /// The start of the process, during its first [`HOLD`]. Its senders may have restarted with it.
    pub started_at: Option<Time>,
    /// The last post of any alert to this node.
    pub last_post: Option<Time>,
    /// A load balancer spreads the posts of one alert over the nodes.
    pub is_balanced: bool,
    /// This node runs without clustering on the data of a cluster's node, and has had no post. The original may be
    /// running too.
    pub may_be_copy: bool,
    pub answered: Answered,
    /// How far this node's clock is ahead of a peer's, while no majority says which is right.
    pub clock_lead: TimeDelta,
}

impl Phase {
    /// `grace_until` is the end of the alert's grace period, if it got one.
    #[must_use]
    #[inline]
    pub fn of(alert: &Alert, source: Source, grace_until: Option<Time>, absence: &Absence, now: Time) -> Self {
        let is_in_grace = || grace_lasts(grace_until, now);
        let is_believed = || alert.outlasts_restart() && !is_in_grace();
        let has_passed = |end: &Time| *end <= now || (alert.explicit && !clock::is_after(*end, now, CLOCK_ERROR));

        match alert.ends_at.filter(has_passed) {
            None if source == Source::Disk && (absence.may_be_copy || !is_believed()) => Phase::Unconfirmed,
            None => Phase::Firing,
            Some(_) if source == Source::Disk && absence.may_be_copy => Phase::Held,
            // Example: this clock is two hours ahead of the peer's, and the end is 1:56 ago. The peer has it as firing.
            Some(end) if (absence.clock_lead / 2..absence.clock_lead).contains(&(now - end)) => Phase::Held,
            Some(_) if is_in_grace() && (!alert.explicit || source == Source::Disk) => Phase::Awaited,
            Some(_) if alert.explicit => Phase::Ended,
            Some(_) if source == Source::Disk && absence.started_at.is_some() => Phase::Held,
            Some(end) if now - end < delta(HOLD) && absence.hides_posts_of(alert, source, end) => Phase::Held,
            Some(_) => Phase::Expired,
        }
    }

    /// The phase on a node that has missed no post. It is never [`Phase::Held`].
    #[must_use]
    pub fn without_hold(alert: &Alert, source: Source, grace_until: Option<Time>, now: Time) -> Self {
        Phase::of(alert, source, grace_until, &Absence::default(), now)
    }

    /// The phase for an integration whose log entry has a sender's end of this firing; `None` if that is no news.
    #[must_use]
    pub fn after_logged_end(self) -> Option<Self> {
        (self != Phase::Ended).then_some(Phase::Ended)
    }

    /// Whether its end has passed, in doubt or not.
    #[must_use]
    pub fn is_over(self) -> bool {
        !matches!(self, Phase::Firing | Phase::Unconfirmed)
    }

    /// Whether it may be notified as resolved.
    #[must_use]
    pub fn is_resolved(self) -> bool {
        matches!(self, Phase::Expired | Phase::Ended)
    }
}

/// Whether a grace period with this end is running. One that ends many minutes ahead began before the clock was set
/// back.
#[inline]
pub(super) fn grace_lasts(until: Option<Time>, now: Time) -> bool {
    until.is_some_and(|until| now < until && until - now <= CLOCK_WRONG)
}

impl Absence {
    /// Whether a member that has not answered may have a later post. A node that got all posts itself would have got
    /// that one too, unless it is cut off from its senders as well as from most peers.
    fn hides_posts_of(&self, alert: &Alert, source: Source, end: Time) -> bool {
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
    /// Whether it is an event, or ends an hour or more after its last post. Its sender may not post again before that
    /// end.
    #[must_use]
    pub fn outlasts_restart(&self) -> bool {
        self.is_event() || self.ends_at.is_none_or(|end| end - self.updated_at > LONG_LIFE)
    }

    /// Whether a script has posted it once. A rule gives both a link and an end.
    #[must_use]
    pub fn is_event(&self) -> bool {
        (self.is_from_script() || self.timeout) && self.is_one_post()
    }
}
