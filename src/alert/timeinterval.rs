//! Time intervals: recurring windows of wall-clock time that mute a route or make it active.
//!
//! This module parses the fields of `time_intervals`, and checks whether a time lies inside an interval
//! (tests/alertmanager/matchers-and-time.md). Applying intervals to routes is left to its callers.

use std::fmt;

use chrono::{Datelike as _, NaiveDateTime, Timelike as _};

use crate::{
    base::{clock::Time, time_zones::Tz},
    go::text::quote,
};

/// Why a field of a time interval is invalid. The texts are Alertmanager's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimeIntervalError {
    #[error("couldn't parse timestamp {0}, invalid format")]
    Timestamp(String),
    #[error("start time cannot be equal or greater than end time")]
    TimesReversed,
    #[error("both start and end times must be provided")]
    TimesIncomplete,
    #[error("couldn't parse range {0}, invalid format")]
    Range(String),
    #[error("{0} is not a valid weekday")]
    Weekday(String),
    #[error("strconv.Atoi: parsing {}: {reason}", quote(.text))]
    Number { text: String, reason: &'static str },
    #[error("{0} is not a valid day of the month: out of range")]
    DayOfMonth(i64),
    #[error("end day must be negative if start day is negative")]
    DayEndPositive,
    #[error("end day {end} is always before start day {begin}")]
    DaysReversed { begin: i64, end: i64 },
    #[error("{0} is not a valid month")]
    Month(String),
    #[error("end month {end} is before start month {begin}")]
    MonthsReversed { begin: &'static str, end: &'static str },
    #[error("end year {end} is before start year {begin}")]
    YearsReversed { begin: i64, end: i64 },
    #[error("unknown time zone {0}")]
    Zone(String),
    #[error("time: invalid location name")]
    ZoneName,
}

/// One named entry of `time_intervals`. It contains a time if any of its `specs` does.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TimeInterval {
    pub specs: Vec<Spec>,
}

impl TimeInterval {
    #[must_use]
    pub fn contains(&self, time: Time) -> bool {
        self.specs.iter().any(|spec| spec.contains(time))
    }

    /// Returns for how many minutes the interval is sure to neither begin nor end after `time`, from 1 to 60. A search
    /// for its next start or end can skip that far ahead. `time` must be a whole minute.
    #[must_use]
    pub fn steady_minutes(&self, time: Time) -> i64 {
        let of_spec = |spec: &Spec| {
            let local = spec.location.unwrap_or_default().local(time);
            let minute = i64::from(local.hour() * 60 + local.minute());

            // Dates and daylight saving time change only on the hour.
            let next_hour = minute - minute % 60 + 60;
            let edges = spec.times.iter().flatten().flat_map(|range| [range.start, range.end]);
            edges.filter(|edge| *edge > minute).fold(next_hour, i64::min) - minute
        };
        self.specs.iter().map(of_spec).fold(60, i64::min)
    }
}

/// One element of a time interval: a combination of times of day, weekdays, days of the month, months and years. A time
/// is inside if it satisfies every field that is set. An empty list is never satisfied.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Spec {
    pub times: Option<Vec<TimeRange>>,
    pub weekdays: Option<Vec<Range>>,
    pub days_of_month: Option<Vec<Range>>,
    pub months: Option<Vec<Range>>,
    pub years: Option<Vec<Range>>,
    /// The time zone in which the interval's times, days, months and years are meant. `None` means UTC.
    pub location: Option<Location>,
}

impl Spec {
    #[must_use]
    pub fn contains(&self, time: Time) -> bool {
        let local = self.location.unwrap_or_default().local(time);
        let minute = i64::from(local.hour() * 60 + local.minute());
        let within = |ranges: &Option<Vec<Range>>, value: i64| {
            ranges.as_ref().is_none_or(|ranges| ranges.iter().any(|range| range.contains(value)))
        };

        self.times.as_ref().is_none_or(|times| times.iter().any(|t| t.start <= minute && minute < t.end))
            && within(&self.weekdays, i64::from(local.weekday().num_days_from_sunday()))
            && within(&self.months, i64::from(local.month()))
            && within(&self.years, i64::from(local.year()))
            && self.days_of_month.as_ref().is_none_or(|days| days.iter().any(|range| day_within(*range, local)))
    }
}

fn day_within(range: Range, local: NaiveDateTime) -> bool {
    let days = i64::from(local.num_days_in_month());
    let counted = |day: i64| if day < 0 { days + day + 1 } else { day };
    let day = i64::from(local.day());
    range.begin <= days && counted(range.begin) <= day && day <= counted(range.end)
}

/// A range of the day in minutes after midnight. The end is exclusive, and 24:00 is 1440.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimeRange {
    pub start: i64,
    pub end: i64,
}

impl TimeRange {
    /// Parses a range from two times of the form `HH:MM`.
    pub fn parse(start: &str, end: &str) -> Result<Self, TimeIntervalError> {
        if start.is_empty() || end.is_empty() {
            return Err(TimeIntervalError::TimesIncomplete);
        }

        let range = TimeRange { start: minute_of_day(start)?, end: minute_of_day(end)? };
        if range.start >= range.end {
            return Err(TimeIntervalError::TimesReversed);
        }
        Ok(range)
    }

    /// `start` as `HH:MM`, for the configuration as the API shows it.
    #[must_use]
    pub fn start_text(&self) -> String {
        clock_text(self.start)
    }

    /// `end` as `HH:MM`, for the configuration as the API shows it.
    #[must_use]
    pub fn end_text(&self) -> String {
        clock_text(self.end)
    }
}

fn clock_text(minutes: i64) -> String {
    format!("{:02}:{:02}", minutes / 60, minutes % 60)
}

fn minute_of_day(text: &str) -> Result<i64, TimeIntervalError> {
    let invalid = || TimeIntervalError::Timestamp(text.to_owned());
    let [h1, h2, b':', m1, m2] = *text.as_bytes() else { return Err(invalid()) };
    if ![h1, h2, m1, m2].iter().all(u8::is_ascii_digit) {
        return Err(invalid());
    }

    let two = |tens: u8, ones: u8| i64::from(tens - b'0') * 10 + i64::from(ones - b'0');
    match (two(h1, h2), two(m1, m2)) {
        (24, 0) => Ok(1440),
        (hour, minute) if hour < 24 && minute < 60 => Ok(hour * 60 + minute),
        _ => Err(invalid()),
    }
}

/// An inclusive range of weekdays, days of the month, months or years (see [`Field`]).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Range {
    pub begin: i64,
    pub end: i64,
}

impl Range {
    /// Whether `value` is in the range. A range that ends before it begins wraps around, which is only valid for
    /// weekdays.
    #[must_use]
    pub fn contains(self, value: i64) -> bool {
        let Range { begin, end } = self;
        if begin <= end { (begin..=end).contains(&value) } else { begin <= value || value <= end }
    }
}

/// Names a field of a time interval ([`Spec`]) that holds ranges: weekdays, days of the month, months or years. It
/// decides how a [`Range`] is parsed and shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    /// The `weekdays` field of a time interval, with Sunday as 0. A range may wrap around the week, as in
    /// `friday:monday`.
    Weekdays,
    /// The `days_of_month` field of a time interval. Negative days count from the end of the month, so -1 is its last
    /// day.
    DaysOfMonth,
    /// The `months` field of a time interval, with January as 1. Numbers outside 1 to 12 are accepted with a
    /// [warning](Field::warning), and never match.
    Months,
    Years,
}

const WEEKDAYS: [&str; 7] = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

impl Field {
    /// Parses one element of this field's list: a value, or two values joined by a colon. Names are case-insensitive.
    pub fn parse(self, text: &str) -> Result<Range, TimeIntervalError> {
        let text = text.to_lowercase();
        let (begin_text, end_text) = match *text.split(':').collect::<Vec<_>>() {
            [one] => (one, one),
            [begin, end] => (begin, end),
            _ => return Err(TimeIntervalError::Range(text.clone())),
        };

        let range = Range { begin: self.value(begin_text)?, end: self.value(end_text)? };
        self.check(range)?;
        Ok(range)
    }

    fn value(self, text: &str) -> Result<i64, TimeIntervalError> {
        let index_in = |names: &[&str]| names.iter().position(|name| *name == text).and_then(|i| i64::try_from(i).ok());
        match self {
            Field::Weekdays => index_in(&WEEKDAYS).ok_or_else(|| TimeIntervalError::Weekday(text.to_owned())),
            Field::Months => match index_in(&MONTHS) {
                Some(index) => Ok(index + 1),
                None => integer(text).map_err(|_| TimeIntervalError::Month(text.to_owned())),
            },
            Field::DaysOfMonth | Field::Years => integer(text),
        }
    }

    fn check(self, range: Range) -> Result<(), TimeIntervalError> {
        let Range { begin, end } = range;
        match self {
            Field::Months if begin > end => {
                Err(TimeIntervalError::MonthsReversed { begin: month_name(begin), end: month_name(end) })
            }
            Field::Years if begin > end => Err(TimeIntervalError::YearsReversed { begin, end }),
            Field::DaysOfMonth => check_days(range),
            _ => Ok(()),
        }
    }

    /// Returns a warning if `range` has months outside 1 to 12. Alertmanager 0.35 rejects them. Here they are no error,
    /// because older releases of Alertmanager and Carillon accept them, and an upgrade must not keep the server from
    /// starting.
    #[must_use]
    pub fn warning(self, range: Range) -> Option<String> {
        let has_unknown_month = self == Field::Months && (range.begin < 1 || range.end > 12);
        if !has_unknown_month {
            return None;
        }

        let range = self.show(range);
        Some(format!("months: {range}: numbers outside 1 to 12 never match; Alertmanager 0.35 rejects them"))
    }

    /// Formats `range` for the configuration that the API shows: names for weekdays, and numbers for the other fields.
    #[must_use]
    pub fn show(self, range: Range) -> String {
        let one = |value: i64| match (self, usize::try_from(value).ok().and_then(|i| WEEKDAYS.get(i))) {
            (Field::Weekdays, Some(name)) => (*name).to_owned(),
            _ => value.to_string(),
        };
        if range.begin == range.end { one(range.begin) } else { format!("{}:{}", one(range.begin), one(range.end)) }
    }
}

/// Returns the name of `month`, or the empty string if it is outside 1 to 12, which parsing allows.
fn month_name(month: i64) -> &'static str {
    usize::try_from(month.saturating_sub(1)).ok().and_then(|index| MONTHS.get(index)).copied().unwrap_or("")
}

/// Rejects a `days_of_month` range that no month can contain. To compare its start with its end, a negative day -n is
/// taken as 28 - n, as in Alertmanager.
fn check_days(range: Range) -> Result<(), TimeIntervalError> {
    let Range { begin, end } = range;
    for day in [begin, end] {
        if day == 0 || !(-31..=31).contains(&day) {
            return Err(TimeIntervalError::DayOfMonth(day));
        }
    }

    if begin < 0 && end > 0 {
        return Err(TimeIntervalError::DayEndPositive);
    }

    let counted = |day: i64| if day < 0 { 28 + day } else { day };
    if counted(begin) > counted(end) {
        return Err(TimeIntervalError::DaysReversed { begin, end });
    }
    Ok(())
}

/// Parses an optional sign and decimal digits, with the errors of Go's `strconv.Atoi`.
fn integer(text: &str) -> Result<i64, TimeIntervalError> {
    text.parse::<i64>().map_err(|e| {
        let out_of_range =
            matches!(e.kind(), std::num::IntErrorKind::PosOverflow | std::num::IntErrorKind::NegOverflow);
        let reason = if out_of_range { "value out of range" } else { "invalid syntax" };
        TimeIntervalError::Number { text: text.to_owned(), reason }
    })
}

/// A time zone of the IANA data, the machine's own, or UTC.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Location {
    #[default]
    Utc,
    Local,
    Zone(Tz),
}

impl Location {
    /// Parses a case-sensitive zone name such as `Europe/Berlin`, `UTC` or `Local`. The empty string means UTC.
    pub fn parse(name: &str) -> Result<Self, TimeIntervalError> {
        match name {
            "" | "UTC" => Ok(Location::Utc),
            "Local" => Ok(Location::Local),
            // Names are paths inside the zone data and must not lead out of it.
            _ if name.contains("..") || name.starts_with('/') || name.contains('\\') => {
                Err(TimeIntervalError::ZoneName)
            }
            _ => name
                .trim_start_matches("posix/")
                .parse()
                .map(Location::Zone)
                .map_err(|_| TimeIntervalError::Zone(name.to_owned())),
        }
    }

    /// Converts `time` to the date and time in this zone.
    fn local(self, time: Time) -> NaiveDateTime {
        match self {
            Location::Utc => time.naive_utc(),
            Location::Local => Tz::local().wall_clock(time),
            Location::Zone(zone) => zone.wall_clock(time),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Location::Utc => f.write_str("UTC"),
            Location::Local => f.write_str("Local"),
            Location::Zone(zone) => f.write_str(zone.name()),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::go::text::parse_time;

    fn time(text: &str) -> Time {
        parse_time(text).unwrap()
    }

    /// Parses `texts` as the ranges of `field`.
    fn ranges(field: Field, texts: &[&str]) -> Option<Vec<Range>> {
        Some(texts.iter().map(|text| field.parse(text).unwrap()).collect())
    }

    fn error(field: Field, text: &str) -> String {
        field.parse(text).unwrap_err().to_string()
    }

    #[test]
    fn elements_are_read_and_shown() {
        for (field, text, begin, end, shown) in [
            (Field::Weekdays, "Monday:friday", 1, 5, "monday:friday"),
            (Field::Weekdays, "friday:monday", 5, 1, "friday:monday"),
            (Field::Weekdays, "SUNDAY", 0, 0, "sunday"),
            (Field::DaysOfMonth, "1:-1", 1, -1, "1:-1"),
            (Field::DaysOfMonth, "+5", 5, 5, "5"),
            (Field::DaysOfMonth, "27:-1", 27, -1, "27:-1"),
            (Field::DaysOfMonth, "-31:-1", -31, -1, "-31:-1"),
            (Field::Months, "january", 1, 1, "1"),
            (Field::Months, "5:August", 5, 8, "5:8"),
            (Field::Months, "0:13", 0, 13, "0:13"),
            (Field::Years, "2024:2030", 2024, 2030, "2024:2030"),
            (Field::Years, "-5", -5, -5, "-5"),
        ] {
            let range = field.parse(text).unwrap();
            assert_eq!((range.begin, range.end, field.show(range).as_str()), (begin, end, shown), "{text}");
        }
    }

    #[test]
    fn invalid_elements_are_rejected_with_alertmanagers_text() {
        for (field, text, message) in [
            (Field::Weekdays, "mon", "mon is not a valid weekday"),
            (Field::Weekdays, "1", "1 is not a valid weekday"),
            (Field::Weekdays, "monday : friday", "monday  is not a valid weekday"),
            (Field::Weekdays, "monday:tuesday:friday", "couldn't parse range monday:tuesday:friday, invalid format"),
            (Field::DaysOfMonth, "0", "0 is not a valid day of the month: out of range"),
            (Field::DaysOfMonth, "-32", "-32 is not a valid day of the month: out of range"),
            (Field::DaysOfMonth, "-5:5", "end day must be negative if start day is negative"),
            (Field::DaysOfMonth, "28:-1", "end day -1 is always before start day 28"),
            (Field::DaysOfMonth, "first", "strconv.Atoi: parsing \"first\": invalid syntax"),
            (Field::Years, "MMXX", "strconv.Atoi: parsing \"mmxx\": invalid syntax"),
            (
                Field::Years,
                "99999999999999999999",
                "strconv.Atoi: parsing \"99999999999999999999\": value out of range",
            ),
            (Field::Years, "2030:2020", "end year 2020 is before start year 2030"),
            (Field::Months, "jan", "jan is not a valid month"),
            (Field::Months, "5:january", "end month january is before start month may"),
        ] {
            assert_eq!(error(field, text), message);
        }
    }

    #[test]
    fn weekday_ranges_may_wrap() {
        // 2024-04-01 is a Monday.
        for (text, days) in [
            ("friday:monday", &[1, 5, 6, 7][..]),
            ("saturday:sunday", &[6, 7]),
            ("monday:sunday", &[1, 2, 3, 4, 5, 6, 7]),
            ("tuesday:wednesday", &[2, 3]),
        ] {
            let spec = Spec { weekdays: ranges(Field::Weekdays, &[text]), ..Spec::default() };
            let inside: Vec<_> = (1..=7).filter(|day| spec.contains(time(&format!("2024-04-0{day}")))).collect();
            assert_eq!(inside, days, "{text}");
        }
    }

    #[test]
    fn months_that_do_not_exist_get_a_warning() {
        for (text, warns) in [("0", true), ("11:13", true), ("1:12", false)] {
            assert_eq!(Field::Months.warning(Field::Months.parse(text).unwrap()).is_some(), warns, "{text}");
        }
    }

    #[test]
    fn times_have_two_digits_and_do_not_wrap() {
        let read = |start, end| TimeRange::parse(start, end).map_err(|e| e.to_string());
        assert_eq!(read("00:00", "24:00"), Ok(TimeRange { start: 0, end: 1440 }));
        assert_eq!(
            read("09:05", "23:59").map(|t| (t.start_text(), t.end_text())),
            Ok(("09:05".into(), "23:59".into()))
        );

        for (start, end, message) in [
            ("9:00", "17:00", "couldn't parse timestamp 9:00, invalid format"),
            ("08:60", "17:00", "couldn't parse timestamp 08:60, invalid format"),
            ("24:01", "17:00", "couldn't parse timestamp 24:01, invalid format"),
            ("17:00", "17:00", "start time cannot be equal or greater than end time"),
            ("17:00", "", "both start and end times must be provided"),
        ] {
            assert_eq!(read(start, end), Err(message.to_owned()));
        }
    }

    #[test]
    fn zones_are_looked_up_by_exact_name() {
        assert_eq!(Location::parse("").unwrap().to_string(), "UTC");
        assert_eq!(Location::parse("Local").unwrap(), Location::Local);
        assert_eq!(Location::parse("Europe/Berlin").unwrap().to_string(), "Europe/Berlin");
        assert_eq!(Location::parse("Foo/Bar").unwrap_err().to_string(), "unknown time zone Foo/Bar");
        assert!(Location::parse("europe/berlin").is_err());
    }

    #[test]
    fn the_end_time_is_exclusive() {
        let spec = |start, end| Spec { times: Some(vec![TimeRange::parse(start, end).unwrap()]), ..Spec::default() };
        assert!(spec("09:00", "17:00").contains(time("2024-05-06T09:00:00Z")));
        assert!(spec("09:00", "17:00").contains(time("2024-05-06T16:59:59Z")));
        assert!(!spec("09:00", "17:00").contains(time("2024-05-06T17:00:00Z")));
        assert!(spec("00:00", "24:00").contains(time("2024-05-06T23:59:59Z")));
        assert!(!spec("00:00", "23:59").contains(time("2024-05-06T23:59:30Z")));
    }

    #[test]
    fn days_count_from_either_end_of_the_month() {
        let within = |text: &str, at: &str| {
            Spec { days_of_month: ranges(Field::DaysOfMonth, &[text]), ..Spec::default() }.contains(time(at))
        };

        assert!(within("-1", "2024-02-29") && !within("-1", "2024-02-28") && within("-1", "2023-02-28"));
        assert!(within("1:-1", "2024-04-01") && within("1:-1", "2024-04-30"));
        assert!(within("-31:-30", "2024-04-01") && !within("-31:-30", "2024-04-02"));
        assert!(within("-31:-1", "2024-02-01"));
        assert!(!within("31", "2024-04-30") && within("31", "2024-05-31"));
        assert!(within("30:31", "2024-04-30"));
    }

    #[test]
    fn all_given_fields_must_hold_and_an_empty_list_never_does() {
        assert!(Spec::default().contains(time("2024-05-06")));

        let monday_in_may = Spec {
            weekdays: ranges(Field::Weekdays, &["monday"]),
            months: ranges(Field::Months, &["april", "5"]),
            years: ranges(Field::Years, &["2024:2025"]),
            ..Spec::default()
        };
        assert!(monday_in_may.contains(time("2024-05-06")));
        assert!(!monday_in_may.contains(time("2024-05-07")));
        assert!(!monday_in_may.contains(time("2026-05-04")));

        assert!(!Spec { times: Some(vec![]), ..Spec::default() }.contains(time("2024-05-06")));
        assert!(!Spec { years: Some(vec![]), ..Spec::default() }.contains(time("2024-05-06")));
        assert!(!TimeInterval::default().contains(time("2024-05-06")));
        assert!(
            TimeInterval { specs: vec![Spec { years: Some(vec![]), ..Spec::default() }, monday_in_may] }
                .contains(time("2024-05-06"))
        );
    }

    #[test]
    fn local_time_of_the_zone_decides() {
        let location = Some(Location::parse("Europe/Berlin").unwrap());
        let morning =
            Spec { times: Some(vec![TimeRange::parse("02:00", "03:00").unwrap()]), location, ..Spec::default() };

        // That hour is skipped in spring, and occurs twice in autumn.
        assert!(!morning.contains(time("2024-03-31T01:30:00Z")) && !morning.contains(time("2024-03-31T00:30:00Z")));
        assert!(morning.contains(time("2024-10-27T00:30:00Z")) && morning.contains(time("2024-10-27T01:30:00Z")));

        // The last day of the month is right although the clocks change on it.
        let last = Spec { days_of_month: ranges(Field::DaysOfMonth, &["-1"]), location, ..Spec::default() };
        assert!(last.contains(time("2024-03-31T12:00:00Z")) && !last.contains(time("2024-03-30T12:00:00Z")));
        assert!(last.contains(time("2024-03-30T23:30:00Z")));
    }

    proptest! {
        #[test]
        fn parsing_and_matching_never_panic(text in any::<String>(), near in "-?[0-9]{1,20}(:-?[a-z0-9]{1,9}){0,2}", seconds in any::<i64>()) {
            for text in [&text, &near] {
                for field in [Field::Weekdays, Field::DaysOfMonth, Field::Months, Field::Years] {
                    let range = field.parse(text).unwrap_or_default();
                    let _ = field.show(range);
                    let spec = Spec { days_of_month: Some(vec![range]), location: Some(Location::Zone("Europe/Berlin".parse().unwrap())), ..Spec::default() };
                    if let Some(time) = chrono::DateTime::from_timestamp(seconds % 8_200_000_000_000, 0) {
                        let _ = spec.contains(time);
                    }
                }
                let _ = TimeRange::parse(text, text);
            }
        }
    }
}
