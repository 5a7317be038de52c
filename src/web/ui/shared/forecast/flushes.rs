//! Simulates the coming flushes of one group for one integration, by the rules of `notify::dedup`. It has no side
//! effects.

use chrono::{Datelike as _, TimeDelta};

use crate::{
    base::clock::Time,
    state::silence::{END_KEPT_FOR, Window},
};

/// The maximum number of notifications that the forecast simulates one by one, before it skips ahead to the time that
/// it was asked about. It also limits the steps of the search for each notification.
const STEPS_MAX: usize = 200;

/// An alert of the group whose flushes are simulated. It either fires and is not inhibited, or it has resolved and the
/// receiver has not been told yet.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    /// Whether the forecast was requested for this alert. The group's other alerts are simulated only because they
    /// affect when the group's notifications are sent.
    pub is_wanted: bool,
    pub is_resolved: bool,
    /// From when a notification lists this resolved alert although it is silenced; `None` if none does.
    pub passes_silences_from: Option<Time>,
    /// From when this resolved alert causes a notification although it is silenced; `None` if it never does. Earlier it
    /// causes one only to close the group, and that moves no firing alert's notification.
    pub due_despite_silences_from: Option<Time>,
    pub silences: Vec<Window>,
    /// When the alert was last notified, or `None` if the last notification did not include it.
    pub notified: Option<Time>,
    pub unconfirmed_until: Option<Time>,
}

/// A predicted notification.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Notification {
    pub at: Time,
    /// Whether only `repeat_interval` causes the notification.
    pub is_repeat: bool,
    /// Whether this is the first flush after a time interval has muted the route.
    pub follows_mute: bool,
}

pub struct Flushes<'a> {
    pub next: Time,
    pub group_interval: TimeDelta,
    pub repeat_interval: TimeDelta,
    pub repeat_at: Time,
    /// Returns the first time at or after its argument at which the route is not muted. `None` ends the search.
    pub unmuted_from: &'a dyn Fn(Time) -> Option<Time>,
}

impl Flushes<'_> {
    /// Returns the first notification at or after `from` that includes a member with `is_wanted`. Returns `None` if the
    /// simulation finds none within its limits.
    pub fn first_notification(mut self, mut members: Vec<Member>, from: Time) -> Option<Notification> {
        members.sort_unstable();
        members.dedup();

        for step in 0..2 * STEPS_MAX {
            if step == STEPS_MAX {
                members.retain(|member| member.is_wanted);
                self.next = self.first_flush(from)?;
            }

            let next = members.iter().filter_map(|member| self.caused_by(member)).min()?;
            for member in &mut members {
                let is_sent = member.is_sent_at(next.at);
                if is_sent && member.is_wanted && next.at >= from {
                    return Some(next);
                }
                member.notified = is_sent.then_some(next.at);
            }

            members.retain(|member| !member.is_resolved || member.notified.is_none());
            self.next = next.at.checked_add_signed(self.group_interval)?;
            self.repeat_at = next.at.checked_add_signed(self.repeat_interval)?;
        }
        None
    }

    fn caused_by(&self, member: &Member) -> Option<Notification> {
        // The dispatcher adds a flush at the time when an unconfirmed alert may notify.
        let mut at = member.unconfirmed_until.map_or(self.next, |until| until.max(self.next));
        let mut follows_mute = false;
        for _ in 0..STEPS_MAX {
            let unmuted = (self.unmuted_from)(at)?;
            let is_due = member.is_due_at(at, self.group_interval);
            let until = match member.held_until(at) {
                _ if unmuted > at => unmuted,
                Some(end) => end,
                None if is_due || self.repeat_at <= at => {
                    return Some(Notification { at, is_repeat: !is_due, follows_mute });
                }
                None => member.ends().filter(|end| *end > at).fold(self.repeat_at, Time::min),
            };

            follows_mute = unmuted > at;
            at = self.first_flush(until)?;
        }
        None
    }

    /// Returns the time of the first coming flush at or after `from`.
    fn first_flush(&self, from: Time) -> Option<Time> {
        let step = self.group_interval.num_milliseconds().max(1);
        let offset = (from - self.next).num_milliseconds().max(0) / step * step;
        let before = self.next.checked_add_signed(TimeDelta::try_milliseconds(offset)?)?;
        let at = if before < from { before.checked_add_signed(self.group_interval)? } else { before };

        // Later times overflow when they are converted to a zone.
        (at.year() <= 9999).then_some(at)
    }
}

impl Member {
    fn ends(&self) -> impl Iterator<Item = Time> {
        self.silences.iter().map(|silence| silence.ends_at)
    }

    fn silenced_until(&self, at: Time) -> Option<Time> {
        let active = self.silences.iter().filter(|silence| (silence.starts_at..silence.ends_at).contains(&at));
        active.map(|silence| silence.ends_at).max()
    }

    /// Returns until when silences keep this alert from causing a notification; `None` if they do not at `at`.
    fn held_until(&self, at: Time) -> Option<Time> {
        let until = self.silenced_until(at)?.min(self.due_despite_silences_from.unwrap_or(Time::MAX_UTC));
        (at < until).then_some(until)
    }

    fn is_sent_at(&self, at: Time) -> bool {
        let passes = self.passes_silences_from.is_some_and(|from| from <= at) || self.silenced_until(at).is_none();
        passes && (self.notified.is_some() || self.unconfirmed_until <= Some(at))
    }

    /// Whether this alert is due for a notification at `at` without waiting for `repeat_interval`. It is if the last
    /// notification did not include it. It also is if a long silence on it has ended since that notification; `least`
    /// is the minimum length of such a silence.
    fn is_due_at(&self, at: Time, least: TimeDelta) -> bool {
        let Some(notified) = self.notified else { return true };
        self.silences.iter().any(|&Window { starts_at, ends_at }| {
            let was_long = starts_at < ends_at && ends_at - starts_at >= least;
            was_long && notified < ends_at && ends_at <= at && at - ends_at <= END_KEPT_FOR
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minute: i64) -> Time {
        Time::UNIX_EPOCH + TimeDelta::minutes(minute)
    }

    /// Returns a member that was notified at minute 20, and is silenced between the minutes `from` and `until`.
    fn silenced(from: i64, until: i64) -> Member {
        let silences = vec![Window { starts_at: at(from), ends_at: at(until) }];
        Member {
            is_wanted: true,
            is_resolved: false,
            passes_silences_from: None,
            due_despite_silences_from: None,
            silences,
            notified: Some(at(20)),
            unconfirmed_until: None,
        }
    }

    fn first(members: Vec<Member>) -> Option<Time> {
        let flushes = Flushes {
            next: at(25),
            group_interval: TimeDelta::minutes(5),
            repeat_interval: TimeDelta::minutes(100),
            repeat_at: at(120),
            unmuted_from: &Some::<Time>,
        };
        flushes.first_notification(members, at(25)).map(|next| next.at)
    }

    #[test]
    fn a_silence_counts_with_its_whole_length_if_it_ends_after_the_notification() {
        assert_eq!(first(vec![silenced(16, 21)]), Some(at(25)));
        assert_eq!(first(vec![silenced(17, 21)]), Some(at(120)));
        assert_eq!(first(vec![silenced(0, 20)]), Some(at(120)));
    }

    #[test]
    fn a_silenced_resolution_waits_for_another_notification_or_the_end_of_its_silence() {
        let end = |passes_from, until| Member {
            is_resolved: true,
            passes_silences_from: Some(at(passes_from)),
            notified: None,
            ..silenced(0, until)
        };
        let other = |member| Member { is_wanted: false, ..member };

        assert_eq!(first(vec![other(end(0, 0)), silenced(0, 0)]), Some(at(25)));
        assert_eq!(first(vec![other(end(0, 40)), silenced(0, 0)]), Some(at(40)));
        assert_eq!(first(vec![other(end(0, 500)), silenced(0, 0)]), Some(at(120)));
        assert_eq!(first(vec![end(0, 90), other(silenced(24, 60))]), Some(at(60)));
        assert_eq!(first(vec![end(70, 90), other(silenced(24, 60))]), Some(at(90)));
    }

    #[test]
    fn a_silenced_resolution_that_has_waited_long_enough_causes_a_notification() {
        let end = |due_from| Member {
            is_wanted: false,
            is_resolved: true,
            passes_silences_from: Some(at(0)),
            due_despite_silences_from: Some(at(due_from)),
            notified: None,
            ..silenced(0, 90)
        };

        assert_eq!(first(vec![end(0), silenced(0, 0)]), Some(at(25)));
        assert_eq!(first(vec![end(52), silenced(0, 0)]), Some(at(55)));
        assert_eq!(first(vec![end(100), silenced(0, 0)]), Some(at(90)));
    }

    #[test]
    fn an_alert_that_a_notification_lacked_is_due_again() {
        let new = Member { is_wanted: false, silences: Vec::new(), notified: None, ..silenced(0, 0) };
        assert_eq!(first(vec![silenced(24, 26)]), Some(at(120)));
        assert_eq!(first(vec![silenced(24, 26), new]), Some(at(30)));
    }
}
