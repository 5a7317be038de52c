//! Judges whether Carillon notified an alert as Alertmanager did: at about the same time, late, early or not at all.
//! Each verdict is about one firing of the alert and one integration. Does no I/O.
//!
//! A notification counts as missed or late only if it was due by Alertmanager's own timers, or if the cause is known.
//! Any other difference may come from when the flushes happened to fall, as it would between two Alertmanagers.

use chrono::TimeDelta;

use super::{
    coverage::Gap,
    record::{Cause, Deliberate, Notices, SeenFiring, TIMER_MARGIN, Timing},
};
use crate::base::clock::Time;

/// The tolerance for comparing the times of Alertmanager's and Carillon's notifications when this node could not follow
/// Alertmanager for a time ([`Gap`]). Notifications this close together count as simultaneous. It is the usual delay of
/// polling, because the measured delay may be far longer after failed polls.
const APART_IN_GAP_MAX: TimeDelta = TimeDelta::seconds(4);

/// How Carillon's notification of a firing compares with Alertmanager's. The variants are ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Missed,
    Late,
    Early,
    OnlyCarillon,
    Uncompared(Inconclusive),
    Same,
}

/// Why it cannot be decided whether Carillon notified an alert as Alertmanager did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Inconclusive {
    Gap,
    Old,
    Unseen,
    Recent,
    ShortFiring,
    ShortPause,
}

impl Inconclusive {
    pub fn text(self) -> &'static str {
        match self {
            Inconclusive::Gap => "it fell into a gap",
            Inconclusive::Old => "it began before the shadow started",
            Inconclusive::Unseen => "the shadow did not follow this firing",
            Inconclusive::Recent => "the other program's flush is still to come",
            Inconclusive::ShortFiring => "it ended or was muted before a flush had to come",
            Inconclusive::ShortPause => "it fired again so soon that a flush need not have seen its end",
        }
    }
}

/// The facts needed to judge whether Carillon notified one integration of one alert firing as Alertmanager did. In the
/// methods' names, "theirs" and "they" mean Alertmanager, and "ours" and "we" mean Carillon.
pub(super) struct Case<'a> {
    pub firing: &'a SeenFiring,
    pub notices: &'a Notices,
    pub integration: &'a str,
    pub gaps: &'a [Gap],
    pub now: Time,
}

/// Returns `at` plus `seconds`, or the maximum time on overflow. `seconds` is read from a file, and may have any value.
fn after(at: Time, seconds: i64) -> Time {
    TimeDelta::try_seconds(seconds).and_then(|span| at.checked_add_signed(span)).unwrap_or(Time::MAX_UTC)
}

fn with_margin(at: Time) -> Time {
    after(at, TIMER_MARGIN.num_seconds())
}

impl Case<'_> {
    pub fn theirs(&self) -> Option<Time> {
        self.notices.alertmanager.get(self.integration).copied()
    }

    pub fn ours(&self) -> Option<Time> {
        self.notices.carillon.get(self.integration).copied()
    }

    pub fn cause(&self) -> Option<Cause> {
        self.notices.causes.get(self.integration).copied()
    }

    /// Returns the intended difference from Alertmanager that explains why Carillon's notification was missing, late,
    /// early or extra, as `verdict` says. `None` if no such explanation was recorded.
    pub fn deliberate(&self, verdict: Verdict) -> Option<Deliberate> {
        let noted = self.notices.deliberate.get(self.integration).copied();
        match verdict {
            Verdict::Missed | Verdict::Late => noted.filter(|it| it.holds_back()),
            Verdict::Early | Verdict::OnlyCarillon => noted.filter(|it| !it.holds_back()),
            Verdict::Uncompared(_) | Verdict::Same => None,
        }
    }

    /// Compares Carillon's first notification of the alert with Alertmanager's. Returns `None` if neither has notified,
    /// or if only Carillon has and that may be a mere repeat of an earlier notification.
    pub fn verdict(&self) -> Option<Verdict> {
        let is_reminder = self.firing.is_old || (self.we_continue() && self.they_continue());

        Some(match (self.theirs(), self.ours()) {
            (None, None) => return None,
            (None, Some(_)) if is_reminder => return None,
            _ if self.firing.is_old => Verdict::Uncompared(Inconclusive::Old),
            (Some(theirs), None) => self.carillon_behind(theirs, Verdict::Missed),
            (None, Some(ours)) => self.alertmanager_behind(ours, Verdict::OnlyCarillon),
            (Some(theirs), Some(ours)) if ours > self.in_time_until(theirs) => {
                self.carillon_behind(theirs, Verdict::Late)
            }
            (Some(theirs), Some(ours)) if theirs > self.flush_after(ours) => {
                self.alertmanager_behind(ours, Verdict::Early)
            }
            (Some(theirs), Some(ours)) if self.are_apart_in_gap(theirs, ours) => Verdict::Uncompared(Inconclusive::Gap),
            (Some(_), Some(_)) => Verdict::Same,
        })
    }

    /// Whether Alertmanager and Carillon notified at different times, and this node cannot tell if one of them was
    /// late. `theirs` is the time of Alertmanager's notification, and `ours` that of Carillon's.
    ///
    /// Returns `true` if the times are more than [`APART_IN_GAP_MAX`] apart, and this node lost track of Alertmanager
    /// at some point between the alert's start and the later time. It then cannot know when the notification was due,
    /// or whether its copy of the alert still fired.
    fn are_apart_in_gap(&self, theirs: Time, ours: Time) -> bool {
        (ours - theirs).abs() > APART_IN_GAP_MAX && self.has_gap_until(ours.max(theirs))
    }

    /// Returns the latest time at which Carillon's notification is not late, given that Alertmanager's came at
    /// `theirs`.
    fn in_time_until(&self, theirs: Time) -> Time {
        let timing = self.timing();
        let noticed = after(theirs, timing.lag_seconds);
        let is_held_back = self.cause().is_some_and(|cause| cause != Cause::StillLogged);
        if is_held_back {
            return noticed;
        }

        let next_flush = self.flush_after(theirs);

        // Carillon has to meet only those deadlines that Alertmanager met too.
        let mut deadlines = [timing.first_flush, timing.due].into_iter().flatten().map(with_margin);
        let due_at = deadlines.find(|deadline| theirs <= *deadline).unwrap_or(next_flush);
        due_at.min(next_flush).max(noticed)
    }

    /// Judges the case that Alertmanager notified at the time `theirs`, and Carillon late or never. The caller proposes
    /// the verdict "late" or "missed" in `blame`. That verdict is returned unless there is too little evidence for it.
    fn carillon_behind(&self, theirs: Time, blame: Verdict) -> Verdict {
        let timing = self.timing();
        let noticed = after(theirs, timing.lag_seconds);
        if self.now <= noticed {
            return Verdict::Uncompared(Inconclusive::Recent);
        }
        if self.cause().is_some_and(Cause::is_certain) {
            return blame;
        }

        let due = timing.due.map(with_margin);
        let decided = [due, self.firing.until, self.ours()].into_iter().flatten().min().unwrap_or(self.now);
        let was_due = due.is_some_and(|due| due < self.ours().unwrap_or(self.now));
        let may_be_phase = self.cause().is_none_or(|cause| cause == Cause::LongerTimers);

        if self.has_gap_until(decided.max(noticed)) {
            Verdict::Uncompared(Inconclusive::Gap)
        } else if self.now <= decided {
            Verdict::Uncompared(Inconclusive::Recent)
        } else if self.we_continue() && may_be_phase {
            Verdict::Uncompared(Inconclusive::ShortPause)
        } else if was_due || self.cause().is_some() {
            blame
        } else {
            Verdict::Uncompared(Inconclusive::ShortFiring)
        }
    }

    /// Judges the case that Carillon notified at the time `ours`, and Alertmanager late or never. The caller proposes
    /// the verdict "early" or "only Carillon" in `blame`. That verdict is returned unless there is too little evidence
    /// for it.
    fn alertmanager_behind(&self, ours: Time, blame: Verdict) -> Verdict {
        let timing = self.timing();
        let decided = self.flush_after(ours);
        let was_due = timing.due.is_some() && self.has_outlasted_flush();

        if self.has_gap_until(decided) {
            Verdict::Uncompared(Inconclusive::Gap)
        } else if self.now <= decided {
            Verdict::Uncompared(Inconclusive::Recent)
        } else if self.they_continue() {
            Verdict::Uncompared(Inconclusive::ShortPause)
        } else if was_due || !timing.was_unmuted || self.cause() == Some(Cause::StillLogged) {
            blame
        } else {
            Verdict::Uncompared(Inconclusive::ShortFiring)
        }
    }

    /// Returns the stored deadlines for the alert's first notification. Data from release 0.4.0 has none, so they are
    /// then derived from the longest possible wait for a flush.
    fn timing(&self) -> Timing {
        self.notices.timing.unwrap_or_else(|| Timing {
            lag_seconds: self.notices.flush_seconds,
            first_flush: None,
            due: self.has_outlasted_flush().then(|| self.flush_after(self.firing.from)),
            was_unmuted: self.firing.active_since.is_some() || self.firing.active_seconds > 0,
        })
    }

    fn has_outlasted_flush(&self) -> bool {
        // A restarted shadow does not continue to follow the firings of its previous run.
        let stop = self.gaps.iter().find(|gap| gap.trouble.is_none() && gap.until > self.firing.from);
        let watched_until = stop.map_or(self.now, |gap| gap.from);

        let last = self.firing.active_since.map_or(0, |since| (watched_until - since).num_seconds());
        last.max(self.firing.active_seconds) > self.notices.flush_seconds
    }

    fn flush_after(&self, at: Time) -> Time {
        after(at, self.notices.flush_seconds)
    }

    fn has_gap_until(&self, until: Time) -> bool {
        self.gaps.iter().any(|gap| gap.touches(self.firing.from, until.max(self.firing.from)))
    }

    fn we_continue(&self) -> bool {
        self.notices.continued_by_carillon.contains(self.integration)
    }

    fn they_continue(&self) -> bool {
        self.notices.continued_by_alertmanager.contains(self.integration)
    }
}

#[cfg(test)]
mod tests {
    use super::{Verdict::*, *};

    fn at(second: i64) -> Time {
        Time::from_timestamp(second, 0).unwrap()
    }

    /// A test case, with times in seconds. The firing begins at 100, flushes are 60 s apart, and now is 1000.
    #[derive(Clone, Copy, Debug)]
    struct Story {
        until: i64,
        theirs: Option<i64>,
        ours: Option<i64>,
        timing: Option<(Option<i64>, Option<i64>)>,
        cause: Option<Cause>,
        gap: Option<(i64, i64)>,
    }

    const OF_0_4_0: Story = Story { until: 900, theirs: Some(110), ours: None, timing: None, cause: None, gap: None };
    const OPENS: Story = Story { timing: Some((Some(110), Some(114))), ..OF_0_4_0 };
    const JOINS: Story = Story { timing: Some((None, Some(160))), ..OF_0_4_0 };
    const BRIEF: Story = Story { until: 130, timing: Some((None, None)), ..OF_0_4_0 };

    fn verdict(story: Story) -> Option<Verdict> {
        let side = |second: Option<i64>| second.map(|second| (String::new(), at(second))).into_iter().collect();
        let notices = Notices {
            flush_seconds: 60,
            alertmanager: side(story.theirs),
            carillon: side(story.ours),
            timing: story.timing.map(|(first_flush, due)| Timing {
                lag_seconds: 4,
                first_flush: first_flush.map(at),
                due: due.map(at),
                was_unmuted: true,
            }),
            causes: story.cause.map(|cause| (String::new(), cause)).into_iter().collect(),
            ..Notices::default()
        };
        let firing = SeenFiring {
            from: at(100),
            until: Some(at(story.until)),
            active_seconds: story.until - 100,
            ..SeenFiring::default()
        };

        let gap = story.gap.map(|(from, until)| Gap { from: at(from), until: at(until), trouble: Some(String::new()) });
        Case { firing: &firing, notices: &notices, integration: "", gaps: gap.as_slice(), now: at(1000) }.verdict()
    }

    #[test]
    fn a_program_is_blamed_only_if_the_notification_was_due_or_the_cause_is_known() {
        for (story, wanted) in [
            (Story { ours: Some(114), ..OPENS }, Same),
            (Story { ours: Some(120), ..OPENS }, Late),
            (Story { until: 130, ..OPENS }, Missed),
            (Story { ours: Some(160), ..JOINS }, Same),
            (Story { ours: Some(165), ..JOINS }, Late),
            (Story { theirs: Some(300), ours: Some(110), ..JOINS }, Early),
            (Story { theirs: None, ours: Some(110), ..JOINS }, OnlyCarillon),
            (Story { theirs: Some(998), ..JOINS }, Uncompared(Inconclusive::Recent)),
            (Story { gap: Some((500, 600)), ..JOINS }, Missed),
            (Story { gap: Some((50, 100)), ..JOINS }, Uncompared(Inconclusive::Gap)),
            (Story { gap: Some((50, 100)), ours: Some(111), ..JOINS }, Same),
            (Story { gap: Some((50, 100)), cause: Some(Cause::Inhibition), ..JOINS }, Uncompared(Inconclusive::Gap)),
            (Story { gap: Some((50, 100)), cause: Some(Cause::NoRoute), ..JOINS }, Missed),
            (Story { gap: Some((50, 100)), ours: Some(128), ..JOINS }, Uncompared(Inconclusive::Gap)),
            (
                Story { gap: Some((50, 100)), theirs: Some(128), ours: Some(110), ..JOINS },
                Uncompared(Inconclusive::Gap),
            ),
            (Story { gap: Some((115, 120)), ours: Some(128), ..JOINS }, Uncompared(Inconclusive::Gap)),
            (Story { gap: Some((500, 600)), ours: Some(128), ..JOINS }, Same),
            (Story { cause: Some(Cause::TimeInterval), ours: Some(128), ..JOINS }, Late),
            (Story { cause: Some(Cause::TimeInterval), ours: Some(114), ..JOINS }, Same),
            (Story { cause: Some(Cause::StillLogged), ours: Some(128), ..JOINS }, Same),
            (BRIEF, Uncompared(Inconclusive::ShortFiring)),
            (Story { ours: Some(111), ..BRIEF }, Same),
            (Story { theirs: None, ours: Some(110), ..BRIEF }, Uncompared(Inconclusive::ShortFiring)),
            (Story { cause: Some(Cause::LongerTimers), ..BRIEF }, Missed),
            (OF_0_4_0, Missed),
            (Story { ours: Some(170), ..OF_0_4_0 }, Same),
            (Story { ours: Some(171), ..OF_0_4_0 }, Late),
            (Story { until: 160, ..OF_0_4_0 }, Uncompared(Inconclusive::ShortFiring)),
        ] {
            assert_eq!(verdict(story), Some(wanted), "{story:?}");
        }
    }
}
