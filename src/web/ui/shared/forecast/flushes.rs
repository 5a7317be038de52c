//! Plays the coming flushes of one group for one integration, by the rules of `notify::due`. Pure.

use chrono::{Datelike as _, TimeDelta};

use crate::{
    base::clock::Time,
    state::silence::{END_KEPT_FOR, Window},
};

/// Notifications that are played before skipping to the time of interest, and jumps in the search for one.
const STEPS_MAX: usize = 200;

/// A firing alert that is not inhibited, or a resolution that is due.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    /// The forecast is about this alert. Others only move the group's repeats.
    pub is_wanted: bool,
    pub is_resolved: bool,
    /// It is a resolution that `--silences.send-resolved` sends during a silence.
    pub passes_silences: bool,
    pub silences: Vec<Window>,
    /// `None` if the last notification lacked it.
    pub notified: Option<Time>,
    pub unconfirmed_until: Option<Time>,
}

/// A flush that notifies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Notification {
    pub at: Time,
    /// Only `repeat_interval` causes it.
    pub is_repeat: bool,
    /// It is the first flush after the route was muted.
    pub follows_mute: bool,
}

pub struct Flushes<'a> {
    pub next: Time,
    pub group_interval: TimeDelta,
    pub repeat_interval: TimeDelta,
    pub repeat_at: Time,
    /// The first moment from the given one at which the route is not muted. `None` ends a search.
    pub unmuted_from: &'a dyn Fn(Time) -> Option<Time>,
}

impl Flushes<'_> {
    /// The first notification at or after `from` that has a wanted member; `None` if none is in sight.
    pub fn first_notification(mut self, mut members: Vec<Member>, from: Time) -> Option<Notification> {
        members.sort_unstable();
        members.dedup();

        for step in 0..2 * STEPS_MAX {
            if step == STEPS_MAX {
                members.retain(|member| member.is_wanted);
                self.next = self.first_flush(from)?;
            }

            let next = members.iter().filter_map(|member| self.caused_by(member)).min()?;
            if let Some(until) = ends_wait_until(&members, next.at) {
                self.next = self.first_flush(until)?;
                continue;
            }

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
        // A flush is added for the end of the wait.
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

    /// The first coming flush at or after `from`.
    fn first_flush(&self, from: Time) -> Option<Time> {
        let step = self.group_interval.num_milliseconds().max(1);
        let offset = (from - self.next).num_milliseconds().max(0) / step * step;
        let before = self.next.checked_add_signed(TimeDelta::try_milliseconds(offset)?)?;
        let at = if before < from { before.checked_add_signed(self.group_interval)? } else { before };

        // Later times overflow when they are converted to a zone.
        (at.year() <= 9999).then_some(at)
    }
}

/// Silenced resolutions alone do not close the incident of an alert that still fires. If a message at `at` would do
/// that, returns when the first of the group's silences ends.
fn ends_wait_until(members: &[Member], at: Time) -> Option<Time> {
    let is_open = members.iter().any(|member| !member.is_resolved && member.notified.is_some());
    let are_all_silenced = members.iter().all(|member| !member.is_sent_at(at) || member.silenced_until(at).is_some());
    if !is_open || !are_all_silenced {
        return None;
    }

    members.iter().filter_map(|member| member.silenced_until(at)).min()
}

impl Member {
    fn ends(&self) -> impl Iterator<Item = Time> {
        self.silences.iter().map(|silence| silence.ends_at)
    }

    fn silenced_until(&self, at: Time) -> Option<Time> {
        let active = self.silences.iter().filter(|silence| (silence.starts_at..silence.ends_at).contains(&at));
        active.map(|silence| silence.ends_at).max()
    }

    /// The end of the silences that keep this member out of a message at `at`.
    fn held_until(&self, at: Time) -> Option<Time> {
        if self.passes_silences { None } else { self.silenced_until(at) }
    }

    fn is_sent_at(&self, at: Time) -> bool {
        self.held_until(at).is_none() && (self.notified.is_some() || self.unconfirmed_until <= Some(at))
    }

    /// Whether the last notification lacked it, or a silence that lasted for `least` has ended since then.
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

    /// Notified at minute 20.
    fn silenced(from: i64, until: i64) -> Member {
        let silences = vec![Window { starts_at: at(from), ends_at: at(until) }];
        Member {
            is_wanted: true,
            is_resolved: false,
            passes_silences: false,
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
    fn only_an_unsilenced_resolution_closes_the_incident_of_a_silenced_alert() {
        let end = |until| Member { is_resolved: true, passes_silences: true, notified: None, ..silenced(0, until) };
        let firing = || Member { is_wanted: false, ..silenced(24, 60) };

        assert_eq!(first(vec![end(0), firing()]), Some(at(25)));
        assert_eq!(first(vec![end(40), firing()]), Some(at(40)));
        assert_eq!(first(vec![end(90), firing()]), Some(at(60)));
        assert_eq!(first(vec![end(90)]), Some(at(25)));
    }

    #[test]
    fn an_alert_that_a_notification_lacked_is_due_again() {
        let new = Member { is_wanted: false, silences: Vec::new(), notified: None, ..silenced(0, 0) };
        assert_eq!(first(vec![silenced(24, 26)]), Some(at(120)));
        assert_eq!(first(vec![silenced(24, 26), new]), Some(at(30)));
    }
}
