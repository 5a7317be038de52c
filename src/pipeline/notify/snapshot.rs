//! The state of one alert at one flush, and how it compares with what the receiver was last sent. Pure.
//!
//! A *firing* is one span of an alert, from its start to its resolution (its *end*). Times in examples are seconds.

use crate::{
    alert::{
        Alert, Phase,
        firings::{self, Dated},
    },
    base::{
        clock::{self, Time},
        durations::{CLOCK_ERROR, HOLD, NETWORK_DELAY, SILENCED_END_WAIT},
    },
    state::nflog::{AlertHash, End, Fired, History, LastStatus, NodeHash, Resolved},
};

/// How the inhibit, time and silence stages mute an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Muting {
    None,
    /// The alert is muted only by acknowledgements, the earliest of which began at this time. An acknowledgement is a
    /// silence that mutes an alert only while it fires.
    Acknowledged(Time),
    /// The alert is silenced, but `--silences.send-resolved` lets its resolution through. That causes a message only if
    /// it closes the group, or has waited for [`SILENCED_END_WAIT`].
    UntilResolved,
    /// Only a time interval of the route mutes the alert.
    Interval,
    /// The alert is inhibited or silenced, and so is its resolution.
    Suppressed,
}

/// A copy of one alert's state at one flush, which the dedup stage compares with the notification log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AlertSnapshot {
    pub hash: AlertHash,
    pub phase: Phase,
    pub muting: Muting,
    pub firing_number: u64,
    pub accepted_at: Time,
    /// When the alert was last posted.
    pub updated_at: Time,
    /// The latest `startsAt` that a client has posted since the alert last began to fire. It is used to tell which of
    /// two firings of the alert came first. A `startsAt` in the future is useless for that, and is replaced with the
    /// time at which the alert was accepted.
    pub newest_start: Time,
    pub ends_at: Time,
    /// When a flush on this node last found that the alert had ended; `None` if none has.
    pub seen_over: Option<Time>,
}

/// What a receiver was last told about an alert. An alert can fire and resolve many times, and the variants refer to
/// the most recent time that this node saw it fire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotifiedAs {
    /// The receiver has had no notification about the alert's current firing.
    Nothing,
    /// The last message listed the alert as firing.
    Firing,
    /// The receiver may believe that the alert fires, but is not up to date. For example, a later message lacked the
    /// alert, or the alert has resolved and fired again since.
    MaybeFiring,
    /// The last message listed the alert as resolved, but the alert has fired again since.
    EarlierEnd,
    /// The receiver needs no more news of this firing of the alert. It was told that the alert has resolved, or that
    /// the alert fired again later, which this node has not seen yet.
    Over,
}

impl AlertSnapshot {
    /// Returns a snapshot of `alert` that is not muted. Whether it fires follows from its `endsAt` alone, with no
    /// allowance for updates that this node may have missed.
    #[must_use]
    pub fn of(alert: &Alert, hash: AlertHash, now: Time) -> Self {
        AlertSnapshot::in_phase(alert, hash, alert.plain_phase(now))
    }

    #[must_use]
    #[inline]
    pub fn in_phase(alert: &Alert, hash: AlertHash, phase: Phase) -> Self {
        let start = alert.newest_start();
        let starts_ahead = clock::is_after(start, alert.updated_at, NETWORK_DELAY);

        AlertSnapshot {
            hash,
            phase,
            muting: Muting::None,
            firing_number: alert.firing_number,
            accepted_at: alert.accepted_at,
            updated_at: alert.updated_at,
            newest_start: if starts_ahead { alert.accepted_at } else { start },
            ends_at: alert.ends_at.unwrap_or(Time::MAX_UTC),
            seen_over: None,
        }
    }

    #[must_use]
    pub fn is_muted(&self) -> bool {
        match self.muting {
            Muting::None => false,
            Muting::Acknowledged(_) => !self.phase.is_over(),
            Muting::UntilResolved => !self.phase.is_resolved(),
            Muting::Interval | Muting::Suppressed => true,
        }
    }

    /// Returns the time from which `--silences.send-resolved` lets the alert's resolution through a silence. An alert
    /// that has only expired waits, because its Prometheus may be restarting, and people set silences for just that.
    #[must_use]
    pub fn passes_silences_from(&self) -> Time {
        if self.phase == Phase::Expired { self.ends_at + HOLD } else { Time::MIN_UTC }
    }

    /// Returns the time from which the alert's silenced resolution causes a message although it closes no group.
    #[must_use]
    pub fn silenced_end_due_at(&self) -> Time {
        self.ends_at.max(self.updated_at).checked_add_signed(SILENCED_END_WAIT).unwrap_or(Time::MAX_UTC)
    }

    /// Returns the record of the alert's resolution for the notification log. The recorded end is never before the
    /// alert began to fire.
    #[must_use]
    pub fn end(&self) -> End {
        let explicit = self.phase == Phase::Ended;
        let ends_at = self.ends_at.max(self.newest_start);
        End { alert: self.hash, firing_number: self.firing_number, explicit, ends_at }
    }

    fn began_after(&self, end: Time) -> bool {
        firings::began_after(self.accepted_at, self.newest_start, end)
    }

    /// Returns this snapshot changed to resolved, if the notification log's `history` shows that a sender resolved the
    /// alert and this node missed that. Otherwise returns `None`.
    ///
    /// Example: the alert was last posted to this node at 40 s, and a peer has notified "resolved at 50 s". Only a post
    /// after 50 s would show that the alert fires again.
    #[must_use]
    #[inline]
    pub fn with_missed_end(&self, history: &History, now: Time) -> Option<AlertSnapshot> {
        // An Alertmanager's entry does not say why or when an alert ended, only when the resolution was notified.
        let notified = history.resolved.as_ref().filter(|end| match end.node_hash {
            NodeHash::UNKNOWN => {
                self.updated_at <= end.requested_at
                    && history
                        .fired
                        .is_some_and(|fired| (self.newest_start..end.requested_at).contains(&fired.requested_at))
            }
            _ => end.explicit && !matches!(history.last_status(), LastStatus::Fired(_)),
        });
        let noted = history.latest_end.filter(|end| end.explicit);
        let end = noted.map(|end| end.ends_at).max(notified.map(|end| end.ends_at))?;

        let fires_again = self.began_after(end) || clock::is_after(self.updated_at, end, NETWORK_DELAY);
        if fires_again || clock::is_after(end, now, NETWORK_DELAY) {
            return None;
        }

        Some(AlertSnapshot { phase: self.phase.after_logged_end()?, ends_at: end, ..*self })
    }

    /// Returns what the receiver was last told about the alert, according to its `history` in the notification log.
    /// `is_in_last` says whether a request that was answered at the given time belongs to the group's last message.
    #[inline]
    pub(super) fn notified_as(&self, history: &History, is_in_last: impl Fn(Time) -> bool) -> NotifiedAs {
        match history.last_status() {
            LastStatus::None => NotifiedAs::Nothing,
            LastStatus::Unsure => NotifiedAs::MaybeFiring,
            LastStatus::Fired(fired) if self.phase.is_over() && self.is_older_than(fired) => NotifiedAs::Over,
            LastStatus::Fired(fired) => {
                let is_another = self.is_another_firing(history, fired);
                if is_in_last(fired.answered_at) && !is_another { NotifiedAs::Firing } else { NotifiedAs::MaybeFiring }
            }
            LastStatus::Resolved(end) if self.is_ended_by(end) => NotifiedAs::Over,
            LastStatus::Resolved(end) if is_in_last(end.answered_at) => NotifiedAs::EarlierEnd,
            LastStatus::Resolved(_) => NotifiedAs::Nothing,
        }
    }

    /// Whether the alert has resolved and fired again since `fired`, the logged notification that listed it as firing.
    #[inline]
    fn is_another_firing(&self, history: &History, fired: &Fired) -> bool {
        // Example: "firing" is sent at 30, the flush at 60 finds the alert resolved, and it fires again at 70.
        let is_between = |end: Time| fired.requested_at < end && self.began_after(end);

        // If the alert had fired again at 60.1, the message of that flush would have listed it as firing, so it counts
        // as the same firing. That still holds when the second server of a Prometheus pair gives it a start at 120.
        // `accepted_at` is the earliest on any node, so it may be 59.9 although this node read the post at 60.1.
        let overtook = |at: Time| !self.began_after(at + CLOCK_ERROR) || (self.accepted_at - at).abs() <= CLOCK_ERROR;

        self.seen_over.is_some_and(|at| is_between(at) && !overtook(at))
            || history.latest_end.is_some_and(|end| is_between(end.ends_at))
    }

    fn is_ended_by(&self, end: &Resolved) -> bool {
        self.end().ends_at <= end.ends_at || !self.began_after(end.ends_at)
    }

    /// Whether this snapshot of a resolved alert is out of date, because the alert has fired again since. The evidence
    /// is `fired`, another node's "firing" notification in the notification log.
    fn is_older_than(&self, fired: &Fired) -> bool {
        if fired.node_hash == NodeHash::UNKNOWN {
            return self.phase == Phase::Ended && firings::precedes_alertmanagers(self.updated_at, fired.requested_at);
        }

        let end = Dated { firing_number: self.firing_number, at: self.accepted_at.max(self.ends_at) };
        firings::precedes_notified(end, Dated { firing_number: fired.firing_number, at: fired.answered_at })
    }
}
