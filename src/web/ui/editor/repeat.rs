//! The editor's Repeat choice. It turns the form's start and end into a schedule, which is stored in the comment.

use chrono::{Datelike as _, NaiveDateTime, TimeDelta, Timelike as _};

use crate::{
    base::clock::Time,
    state::silence::{Days, Schedule, ScheduleError, Window},
    web::ui::{
        html::{Html, Shown, html},
        times::LocalTime,
    },
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repeat {
    Never,
    Daily,
    Weekdays,
    Weekly,
    /// Keeps the schedule that the edited silence already has.
    Unchanged,
}

/// The choices, each with its value in the field `repeat` and its label.
const CHOICES: [(Repeat, &str, &str); 4] = [
    (Repeat::Never, "never", "never"),
    (Repeat::Daily, "daily", "every day"),
    (Repeat::Weekdays, "weekdays", "Monday to Friday"),
    (Repeat::Weekly, "weekly", "every week"),
];
const UNCHANGED: &str = "unchanged";

impl Repeat {
    pub fn parse(field: &str) -> Self {
        match CHOICES.iter().find(|(_, value, _)| *value == field) {
            Some((repeat, ..)) => *repeat,
            None if field == UNCHANGED => Repeat::Unchanged,
            None => Repeat::Never,
        }
    }

    /// Returns the radio buttons, each as value, label and whether it is selected. `old` is the edited silence's
    /// schedule.
    pub fn choices(self, old: Option<Schedule>) -> Vec<(&'static str, String, bool)> {
        let unchanged = old.map(|old| (UNCHANGED, old.describe(), self == Repeat::Unchanged));
        let others = CHOICES.map(|(repeat, value, text)| (value, text.to_owned(), repeat == self));
        unchanged.into_iter().chain(others).collect()
    }

    /// Returns the schedule that repeats the time from `start` to `end` in the user's zone, or `None` for no
    /// repetition. The error is a message for the user.
    pub fn schedule(
        self,
        time: &LocalTime,
        (start, end): (NaiveDateTime, NaiveDateTime),
        old: Option<Schedule>,
    ) -> Result<Option<Schedule>, Html> {
        let from = whole_minute(start);
        let to = whole_minute(end);
        let days = match self {
            Repeat::Never => return Ok(None),
            Repeat::Unchanged => return Ok(old),
            Repeat::Daily => Days::ALL,
            Repeat::Weekdays => Days::MONDAY_TO_FRIDAY,
            Repeat::Weekly => Days::only(from.weekday()),
        };

        if to <= from || to - from > TimeDelta::days(1) {
            return Err(html!("<b>A repeated silence lasts between 1 min and 24 h.</b> Change the end."));
        }
        Schedule::new(days, from.time(), to.time(), time.zone).map(Some).map_err(|error| invalid(&error))
    }

    /// Returns the choice that makes `schedule` from its `window`, or else [`Repeat::Unchanged`].
    pub fn giving(schedule: Schedule, time: &LocalTime, window: Window) -> Self {
        let times = (time.local(window.starts_at), time.local(window.ends_at));
        let gives_it = |repeat: &Repeat| repeat.schedule(time, times, None) == Ok(Some(schedule));
        CHOICES.into_iter().map(|(repeat, ..)| repeat).find(gives_it).unwrap_or(Repeat::Unchanged)
    }

    /// Whether the schedule is made from the form's start and end.
    pub fn uses_times(self) -> bool {
        !matches!(self, Repeat::Never | Repeat::Unchanged)
    }
}

/// Returns `schedule` if it has a window from `start` to `end`, and else a message for the user. Without a `start`, that
/// has to be the running or next window.
pub fn with_window(schedule: Schedule, time: &LocalTime, start: Option<Time>, end: Time) -> Result<Schedule, Html> {
    let is_same = |typed, planned| time.field(typed) == time.field(planned);
    let fits = |window: Window| start.is_none_or(|at| is_same(at, window.starts_at)) && is_same(end, window.ends_at);
    if schedule.window_at(start.unwrap_or(time.now)).is_some_and(fits) {
        return Ok(schedule);
    }
    Err(html!("<b>These times do not fit “{}”.</b> To use them, choose another Repeat.", Shown(&schedule.describe())))
}

/// The message for a schedule that cannot be used.
pub fn invalid(error: &ScheduleError) -> Html {
    html!("<b>It cannot repeat:</b> {}", Shown(&error.to_string()))
}

fn whole_minute(at: NaiveDateTime) -> NaiveDateTime {
    at.date().and_hms_opt(at.hour(), at.minute(), 0).unwrap_or(at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_and_end_become_a_schedule_in_the_users_zone() {
        // Sunday in UTC, Monday 06:00 in Vietnam.
        let time = LocalTime::new("2026-11-22T23:00:30Z".parse().unwrap(), Some("Asia/Ho_Chi_Minh"));
        let at = |hours| time.local(time.now + TimeDelta::hours(hours));

        for (repeat, start, end, expected) in [
            (Repeat::Weekly, 0, 2, "monday 06:00-08:00 Asia/Ho_Chi_Minh"),
            (Repeat::Weekly, 44, 46, "wednesday 02:00-04:00"),
            (Repeat::Weekdays, 16, 24, "monday:friday 22:00-06:00"),
            (Repeat::Weekly, 0, 25, "between 1 min and 24 h"),
            (Repeat::Daily, 0, 24, "It cannot repeat"),
            (Repeat::Daily, 44, 46, "day 02:00-04:00"),
        ] {
            let schedule = repeat.schedule(&time, (at(start), at(end)), None);
            let text = schedule.map_or_else(|error| error.to_string(), |schedule| schedule.unwrap().to_string());
            assert!(text.contains(expected), "{text}");
        }
    }
}
