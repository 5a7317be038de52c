//! Formats and parses times in the user's time zone, and formats durations.
//!
//! A time of today is written as `03:44:26`. A time within six days gets the name of the day, and any other the date.

use std::{
    fmt::{self, Display},
    str::FromStr as _,
};

use askama::filters::HtmlSafe;
use chrono::{Datelike as _, Days, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta};

use crate::base::{clock::Time, time_zones::Tz};

const DAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// The time at which a page is rendered, and the user's time zone.
#[derive(Clone, Copy, Debug)]
pub struct LocalTime {
    pub now: Time,
    pub zone: Tz,
}

impl LocalTime {
    /// Creates a `LocalTime` for the IANA name `zone`. A missing or unknown zone means UTC.
    #[must_use]
    pub fn new(now: Time, zone: Option<&str>) -> Self {
        LocalTime { now, zone: zone.and_then(|name| Tz::from_str(name).ok()).unwrap_or(Tz::UTC) }
    }

    /// Whether `zone` is the name of a known time zone.
    #[must_use]
    pub fn knows(zone: &str) -> bool {
        Tz::from_str(zone).is_ok()
    }

    #[must_use]
    pub fn local(&self, at: Time) -> NaiveDateTime {
        self.zone.wall_clock(at)
    }

    /// Converts a wall-clock time to UTC. An ambiguous time gives the earlier instant, and a skipped time moves
    /// forward.
    #[must_use]
    pub fn moment_of(&self, local: NaiveDateTime) -> Time {
        self.zone.moments(local).map_or(local.and_utc(), |(first, _)| first)
    }

    /// Returns the zone's name with its current offset, such as `Europe/Berlin (UTC+1)`.
    #[must_use]
    pub fn zone_text(&self) -> String {
        let seconds = self.zone.seconds(self.now);
        if self.zone == Tz::UTC {
            return "UTC".to_owned();
        }

        let sign = if seconds < 0 { '−' } else { '+' };
        let minutes = seconds.abs() / 60;
        let rest = if minutes % 60 == 0 { String::new() } else { format!(":{:02}", minutes % 60) };
        format!("{} (UTC{sign}{}{rest})", self.zone.name(), minutes / 60)
    }

    /// Formats `at` to the second if it is today, and otherwise to the minute with its day.
    #[must_use]
    pub fn clock(&self, at: Time) -> Moment {
        self.moment(at, "%H:%M:%S")
    }

    /// Formats `at` to the minute, with its day unless that is today.
    #[must_use]
    pub fn short(&self, at: Time) -> Moment {
        self.moment(at, "%H:%M")
    }

    fn moment(&self, at: Time, form: &str) -> Moment {
        let local = self.local(at);
        let today = self.local(self.now).date();
        let days = (local.date() - today).num_days();

        let text = match days {
            0 => local.format(form).to_string(),
            -6..=6 => format!("{} {}", day_name(local.date()), local.format("%H:%M")),
            _ => format!("{} {}", date_text(local.date(), today), local.format("%H:%M")),
        };
        Moment { at, text }
    }

    /// Formats the time that has passed since `at`, such as `18 min`.
    #[must_use]
    pub fn ago(&self, at: Time) -> String {
        span(self.now - at)
    }

    /// Formats the time that remains until `at`, such as `18 min`.
    #[must_use]
    pub fn until(&self, at: Time) -> String {
        span(at - self.now)
    }

    /// Formats `at` as the value of an input of type `datetime-local`.
    #[must_use]
    pub fn field(&self, at: Time) -> String {
        self.local(at).format("%Y-%m-%dT%H:%M").to_string()
    }

    /// Parses the value of an input of type `datetime-local`. Also accepts seconds, and a space for the `T`.
    #[must_use]
    pub fn read_field(&self, text: &str) -> Option<Time> {
        wall_clock_of(text).map(|local| self.moment_of(local))
    }

    /// Whether the field's `text` names a time that the change to summer time skips.
    #[must_use]
    pub fn is_skipped(&self, text: &str) -> bool {
        wall_clock_of(text).is_some_and(|local| self.local(self.moment_of(local)) != local)
    }

    /// Returns the next time at which it is `hour` o'clock locally, on `weekday` if one is given.
    #[must_use]
    pub fn next(&self, hour: u32, weekday: Option<chrono::Weekday>) -> Time {
        let here = self.local(self.now);
        let at = NaiveTime::from_hms_opt(hour, 0, 0).unwrap_or_default();

        let days = (0..=7).filter_map(|days| here.date().checked_add_days(Days::new(days)));
        let matches = |date: &NaiveDate| weekday.is_none_or(|day| date.weekday() == day) && date.and_time(at) > here;
        days.into_iter().find(matches).map_or(self.now, |date| self.moment_of(date.and_time(at)))
    }
}

fn wall_clock_of(text: &str) -> Option<NaiveDateTime> {
    let forms = ["%Y-%m-%dT%H:%M", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M", "%Y-%m-%d %H:%M:%S"];
    let local = forms.iter().find_map(|form| NaiveDateTime::parse_from_str(text.trim(), form).ok())?;
    (1970..=9999).contains(&local.year()).then_some(local)
}

fn day_name(date: NaiveDate) -> &'static str {
    DAYS.get(date.weekday().num_days_from_monday() as usize).copied().unwrap_or_default()
}

fn date_text(date: NaiveDate, today: NaiveDate) -> String {
    let month = MONTHS.get(date.month0() as usize).copied().unwrap_or_default();
    if date.year() == today.year() {
        format!("{} {month}", date.day())
    } else {
        format!("{} {month} {}", date.day(), date.year())
    }
}

/// Formats a duration rounded to one unit: `45 s`, `18 min`, `5 h`, `3 d`. A negative duration gives `0 s`.
#[must_use]
pub fn span(span: TimeDelta) -> String {
    let seconds = span.num_seconds().max(0);
    match seconds {
        0..=89 => format!("{seconds} s"),
        90..5_400 => format!("{} min", (seconds + 30) / 60),
        5_400..172_800 => format!("{} h", (seconds + 1_800) / 3_600),
        _ => format!("{} d", (seconds + 43_200) / 86_400),
    }
}

/// Formats how long an operation took: `12 ms`, `0.8 s`, `45 s`.
#[must_use]
pub fn took(time: std::time::Duration) -> String {
    match time.as_millis() {
        ms @ 0..100 => format!("{ms} ms"),
        100..10_000 => format!("{:.1} s", time.as_secs_f64()),
        _ => format!("{} s", time.as_secs()),
    }
}

/// Formats a duration exactly, to the second: `2 h`, `1 h 30 min`.
#[must_use]
pub fn length(span: TimeDelta) -> String {
    let mut seconds = span.num_seconds().max(0);
    let mut parts = Vec::new();
    for (unit, size) in [("d", 86_400), ("h", 3_600), ("min", 60), ("s", 1)] {
        if seconds >= size {
            parts.push(format!("{} {unit}", seconds / size));
            seconds %= size;
        }
    }

    if parts.is_empty() { "0 s".to_owned() } else { parts.join(" ") }
}

/// Formats a duration to the nearest minute, or to the second if it is shorter than 90 s: `45 s`, `1 h 30 min`.
#[must_use]
pub fn minutes(span: TimeDelta) -> String {
    let seconds = span.num_seconds();
    length(if seconds < 90 { span } else { TimeDelta::minutes((seconds + 30) / 60) })
}

/// A formatted time. It is displayed as a `<time>` element, from which the script can read the exact time.
#[derive(Clone, Debug)]
pub struct Moment {
    at: Time,
    text: String,
}

impl HtmlSafe for Moment {}

impl Moment {
    #[must_use]
    pub fn at(&self) -> Time {
        self.at
    }

    /// Returns the formatted time without the `<time>` element.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }
}

impl Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "<time datetime=\"{}\">{}</time>", self.at.format("%Y-%m-%dT%H:%M:%SZ"), self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::go::text::parse_time;

    fn berlin(now: &str) -> LocalTime {
        LocalTime::new(parse_time(now).unwrap(), Some("Europe/Berlin"))
    }

    #[test]
    fn today_has_no_date_and_other_days_have_names() {
        let time = berlin("2026-11-22T02:58:40Z");
        let text = |at: &str| time.clock(parse_time(at).unwrap()).text;
        assert_eq!(text("2026-11-22T02:44:26Z"), "03:44:26");
        assert_eq!(text("2026-11-20T21:10:00Z"), "Fri 22:10");
        assert_eq!(text("2026-11-23T11:00:00Z"), "Mon 12:00");
        assert_eq!(text("2026-11-12T08:00:00Z"), "12 Nov 09:00");
        assert_eq!(text("2025-11-12T08:00:00Z"), "12 Nov 2025 09:00");

        assert_eq!(time.zone_text(), "Europe/Berlin (UTC+1)");
        assert_eq!(LocalTime::new(time.now, Some("<script>")).zone_text(), "UTC");
        assert_eq!(LocalTime::new(time.now, Some("Asia/Kolkata")).zone_text(), "Asia/Kolkata (UTC+5:30)");
    }

    #[test]
    fn relative_times_have_one_unit() {
        for (seconds, text) in
            [(-5, "0 s"), (89, "89 s"), (90, "2 min"), (1_080, "18 min"), (5_400, "2 h"), (200_000, "2 d")]
        {
            assert_eq!(span(TimeDelta::seconds(seconds)), text);
        }
        assert_eq!(length(TimeDelta::seconds(5_400)), "1 h 30 min");
        assert_eq!(length(TimeDelta::zero()), "0 s");
        assert_eq!([12, 840, 45_200].map(|ms| took(std::time::Duration::from_millis(ms))), ["12 ms", "0.8 s", "45 s"]);
    }

    #[test]
    fn fields_are_read_as_they_are_written_also_where_the_clock_jumps() {
        let time = berlin("2026-11-22T02:58:40Z");
        let at = parse_time("2026-11-22T04:58:00Z").unwrap();
        assert_eq!(time.field(at), "2026-11-22T05:58");
        assert_eq!(time.read_field(&time.field(at)), Some(at));
        assert_eq!(time.read_field("2027-03-28T02:30"), parse_time("2027-03-28T01:00:00Z").ok(), "skipped in spring");
        assert_eq!(time.read_field("2026-10-25T02:30"), parse_time("2026-10-25T00:30:00Z").ok(), "twice in autumn");
        assert_eq!([time.read_field(""), time.read_field("x"), time.read_field("0001-01-01T00:00")], [None; 3]);
    }

    #[test]
    fn next_returns_the_first_future_time_with_that_hour_and_weekday() {
        let time = berlin("2026-11-22T02:58:40Z");
        assert_eq!(time.next(8, None), parse_time("2026-11-22T07:00:00Z").unwrap());
        assert_eq!(time.next(3, None), parse_time("2026-11-23T02:00:00Z").unwrap());
        assert_eq!(time.next(8, Some(chrono::Weekday::Mon)), parse_time("2026-11-23T07:00:00Z").unwrap());
        assert_eq!(time.next(3, Some(chrono::Weekday::Sun)), parse_time("2026-11-29T02:00:00Z").unwrap());
    }
}
