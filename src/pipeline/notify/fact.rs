//! One alert at one flush, and what a receiver was told of it. Pure.

use crate::{
    alert::{
        Alert, Phase,
        firings::{self, Dated},
    },
    base::{
        clock::{self, Time},
        durations::{CLOCK_ERROR, NETWORK_DELAY},
    },
    state::nflog::{AlertHash, End, Fired, History, LastStatus, Resolved, Writer},
};

/// What the mute stages make of an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Muting {
    None,
    /// Only acknowledgements match it, since this time. They mute it only while it fires.
    Acknowledged(Time),
    /// Only silences match it, and `--silences.send-resolved` lets its end pass.
    UntilResolved,
    /// Only a time interval mutes it.
    Interval,
    /// It is inhibited or silenced.
    Suppressed,
}

/// The state of one alert at one flush.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fact {
    pub hash: AlertHash,
    pub phase: Phase,
    pub muting: Muting,
    pub period: u64,
    pub accepted_at: Time,
    /// The last post.
    pub updated_at: Time,
    /// The newest start that a sender gave in this period. One that lies ahead orders no firings, so the acceptance
    /// stands for it.
    pub newest_start: Time,
    pub ends_at: Time,
    /// When a flush of this node last found the alert over.
    pub seen_over: Option<Time>,
}

/// What a receiver was told of an alert, compared with this node's copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Told {
    /// Nothing about this firing.
    Nothing,
    /// The last message had it as firing.
    Firing,
    /// The receiver may believe that it fires. But a later message lacked it, or this is another firing.
    Open,
    /// The last message had the end of an earlier firing.
    EarlierEnd,
    /// The receiver has the end of this firing, or something later.
    Over,
}

impl Fact {
    /// An unmuted alert, taken at its word.
    #[must_use]
    pub fn of(alert: &Alert, hash: AlertHash, now: Time) -> Self {
        Fact::in_phase(alert, hash, alert.plain_phase(now))
    }

    #[must_use]
    #[inline]
    pub fn in_phase(alert: &Alert, hash: AlertHash, phase: Phase) -> Self {
        let start = alert.newest_start();
        let starts_ahead = clock::is_after(start, alert.updated_at, NETWORK_DELAY);

        Fact {
            hash,
            phase,
            muting: Muting::None,
            period: alert.period,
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

    /// The end to log, which is never before the start of the firing that it ended.
    #[must_use]
    pub fn end(&self) -> End {
        let explicit = self.phase == Phase::Ended;
        let ends_at = self.ends_at.max(self.newest_start);
        End { alert: self.hash, period: self.period, explicit, ends_at }
    }

    fn began_after(&self, end: Time) -> bool {
        firings::began_after(self.accepted_at, self.newest_start, end)
    }

    /// This fact with an explicit end that the log has and this copy has missed.
    ///
    /// Example: this node's last post is from 40, and a peer has notified "resolved at 50". A post after 50 would show
    /// that the alert fires again.
    #[must_use]
    #[inline]
    pub fn with_missed_end(&self, history: &History, now: Time) -> Option<Fact> {
        // An Alertmanager's entry does not say why or when an alert ended, only when it said so.
        let notified = history.resolved.as_ref().filter(|end| match end.writer {
            Writer::UNKNOWN => {
                self.updated_at <= end.sent
                    && history.fired.is_some_and(|fired| (self.newest_start..end.sent).contains(&fired.sent))
            }
            _ => end.explicit && !matches!(history.last_status(), LastStatus::Fired(_)),
        });
        let noted = history.known.filter(|end| end.explicit);
        let end = noted.map(|end| end.ends_at).max(notified.map(|end| end.ends_at))?;

        let fires_again = self.began_after(end) || clock::is_after(self.updated_at, end, NETWORK_DELAY);
        if fires_again || clock::is_after(end, now, NETWORK_DELAY) {
            return None;
        }

        Some(Fact { phase: self.phase.after_logged_end()?, ends_at: end, ..*self })
    }

    /// `is_in_last` says whether what was answered at a time belongs to the last message.
    #[inline]
    pub(super) fn told(&self, history: &History, is_in_last: impl Fn(Time) -> bool) -> Told {
        match history.last_status() {
            LastStatus::None => Told::Nothing,
            LastStatus::Unsure => Told::Open,
            LastStatus::Fired(fired) if self.phase.is_over() && self.is_older_than(fired) => Told::Over,
            LastStatus::Fired(fired) => {
                let is_another = self.is_another_firing(history, fired);
                if is_in_last(fired.done) && !is_another { Told::Firing } else { Told::Open }
            }
            LastStatus::Resolved(end) if self.is_ended_by(end) => Told::Over,
            LastStatus::Resolved(end) if is_in_last(end.done) => Told::EarlierEnd,
            LastStatus::Resolved(_) => Told::Nothing,
        }
    }

    /// Whether the alert has ended and fired again since `fired` was sent.
    #[inline]
    fn is_another_firing(&self, history: &History, fired: &Fired) -> bool {
        // Example: "firing" is sent at 30, the flush at 60 finds the alert resolved, and it fires again at 70.
        let is_between = |end: Time| fired.sent < end && self.began_after(end);

        // Had it fired again at 60.1, the message of that flush would have had it as firing, so it is the same firing.
        // That still holds when the second server of a Prometheus pair gives it a start at 120. The acceptance is the
        // earliest on any node, so it may be at 59.9 although this node read the post at 60.1.
        let overtook = |at: Time| !self.began_after(at + CLOCK_ERROR) || (self.accepted_at - at).abs() <= CLOCK_ERROR;

        self.seen_over.is_some_and(|at| is_between(at) && !overtook(at))
            || history.known.is_some_and(|end| is_between(end.ends_at))
    }

    fn is_ended_by(&self, end: &Resolved) -> bool {
        self.end().ends_at <= end.ends_at || !self.began_after(end.ends_at)
    }

    /// Whether another node has notified a later firing than this ended one.
    fn is_older_than(&self, fired: &Fired) -> bool {
        if fired.writer == Writer::UNKNOWN {
            return self.phase == Phase::Ended && firings::precedes_alertmanagers(self.updated_at, fired.sent);
        }

        let end = Dated { period: self.period, at: self.accepted_at.max(self.ends_at) };
        firings::precedes_notified(end, Dated { period: fired.period, at: fired.done })
    }
}
