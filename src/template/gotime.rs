//! Times with a zone, and durations, formatted as by Go's `time`.

use std::fmt;

use chrono::{DateTime, Datelike, FixedOffset, NaiveDate, NaiveDateTime, Offset, TimeDelta, Timelike, Utc};

use super::layout;
use crate::{
    base::{
        clock::Time,
        time_zones::{self, Tz},
    },
    go::text::format_go_duration,
};

/// A point in time and the zone it is shown in.
#[derive(Clone, Debug)]
pub struct Moment {
    pub at: Time,
    pub zone: Zone,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Zone {
    Utc,
    Named(Tz),
    /// A zone with a fixed offset in seconds east of UTC, and its abbreviation, which may be empty.
    Fixed(i32, String),
}

/// Returns Go's zero time, 0001-01-01T00:00:00Z, which stands for "not set".
pub fn zero_time() -> Time {
    NaiveDate::from_ymd_opt(1, 1, 1)
        .and_then(|date| date.and_hms_opt(0, 0, 0))
        .map_or(DateTime::<Utc>::UNIX_EPOCH, |naive| naive.and_utc())
}

impl Zone {
    /// Implements Go's `time.LoadLocation`.
    pub fn load(name: &str) -> Result<Zone, String> {
        match name {
            "" | "UTC" => Ok(Zone::Utc),
            "Local" => Ok(Zone::local()),
            name => name.parse::<Tz>().map(Zone::Named).map_err(|_| format!("unknown time zone {name}")),
        }
    }

    /// The system's zone.
    pub fn local() -> Zone {
        if Tz::local() == Tz::UTC { Zone::Utc } else { Zone::Named(Tz::local()) }
    }

    /// Returns the zone's offset in seconds east of UTC, and its abbreviation, at the time `at`.
    fn offset(&self, at: Time) -> (i32, String) {
        match self {
            Zone::Utc => (0, "UTC".to_owned()),
            Zone::Fixed(seconds, name) => (*seconds, name.clone()),
            Zone::Named(tz) => {
                let offset = tz.offset(at);
                (offset.seconds, offset.name)
            }
        }
    }

    /// Returns the moment at which the zone's clocks show `local`, as Go's `time.Date` finds it: the offset at `local`,
    /// read as UTC, gives a first guess, and the offset at that guess counts. So a time that is skipped or repeated
    /// becomes the later of its two readings east of Greenwich, and the earlier one west of it.
    fn moment_of(&self, local: NaiveDateTime) -> Option<Time> {
        let as_utc = local.and_utc();
        let by_offset_at = |at: Time| as_utc.checked_sub_signed(TimeDelta::seconds(self.offset(at).0.into()));
        by_offset_at(by_offset_at(as_utc)?)
    }

    /// Implements Go's `Location.String`.
    pub fn name(&self) -> String {
        match self {
            Zone::Utc => "UTC".to_owned(),
            Zone::Named(tz) => tz.name().to_owned(),
            Zone::Fixed(_, name) => name.clone(),
        }
    }
}

impl Moment {
    pub fn utc(at: Time) -> Self {
        Moment { at, zone: Zone::Utc }
    }

    /// Returns an alert's timestamp `at` in `zone`, the UTC offset with which the client posted it. As in Go, an offset
    /// that equals the system zone's at that time is shown as that zone, with its abbreviation.
    pub fn posted(at: Time, zone: crate::alert::Zone) -> Self {
        let zone = match zone.seconds() {
            Some(0) => Zone::Utc,
            Some(seconds) if seconds != time_zones::local_seconds(at) => Zone::Fixed(seconds, String::new()),
            None if time_zones::local_seconds(at) == 0 => Zone::Utc,
            _ => Zone::local(),
        };
        Moment { at, zone }
    }

    /// Creates a time whose zone is the fixed UTC offset of `at`. As in Go, such a zone has no abbreviation unless it
    /// is UTC.
    pub fn from_offset(at: DateTime<FixedOffset>) -> Self {
        let seconds = at.offset().local_minus_utc();
        let zone = if seconds == 0 { Zone::Utc } else { Zone::Fixed(seconds, String::new()) };
        Moment { at: at.with_timezone(&Utc), zone }
    }

    pub fn in_zone(&self, zone: Zone) -> Self {
        Moment { at: self.at, zone }
    }

    /// Returns the local date and time, the offset in seconds east of UTC, and the zone's abbreviation. The
    /// abbreviation is numeric if the zone has none.
    pub fn local(&self) -> (DateTime<FixedOffset>, i32, String) {
        let (seconds, mut name) = self.zone.offset(self.at);
        if name.is_empty() {
            name = layout::numeric_zone(seconds);
        }

        let fixed = FixedOffset::east_opt(seconds).unwrap_or_else(|| Utc.fix());
        (self.at.with_timezone(&fixed), seconds, name)
    }

    pub fn format(&self, layout: &str) -> String {
        layout::format(self, layout)
    }

    pub fn plus(&self, nanos: i64) -> Self {
        let at = self.at.checked_add_signed(TimeDelta::nanoseconds(nanos)).unwrap_or(self.at);
        Moment { at, zone: self.zone.clone() }
    }

    /// Returns `self - other` in nanoseconds. The result saturates, as in Go.
    pub fn since(&self, other: &Moment) -> i64 {
        let difference = self.at - other.at;
        difference.num_nanoseconds().unwrap_or(if difference < TimeDelta::zero() { i64::MIN } else { i64::MAX })
    }

    pub fn is_zero(&self) -> bool {
        self.at == zero_time()
    }

    /// Implements Go's `Time.Truncate`, or `Time.Round` if `nearest` is set. `unit` is in nanoseconds.
    pub fn rounded(&self, unit: i64, nearest: bool) -> Self {
        if unit <= 0 {
            return self.clone();
        }

        let since_zero = self.at - zero_time();
        let unit_wide = i128::from(unit);
        let nanos = i128::from(since_zero.num_seconds()) * 1_000_000_000 + i128::from(since_zero.subsec_nanos());
        let rest = nanos.rem_euclid(unit_wide);
        let shift = if nearest && 2 * rest >= unit_wide { unit_wide - rest } else { -rest };
        self.plus(i64::try_from(shift).unwrap_or(0))
    }

    pub fn add_date(&self, years: i64, months: i64, days: i64) -> Self {
        let (local, _, _) = self.local();
        let month_index = i64::from(local.month0()).saturating_add(months);
        let year = i64::from(local.year()).saturating_add(years).saturating_add(month_index.div_euclid(12));
        let month = u32::try_from(month_index.rem_euclid(12) + 1).unwrap_or(1);

        let moved = i32::try_from(year)
            .ok()
            .and_then(|year| NaiveDate::from_ymd_opt(year, month, 1))
            .zip(TimeDelta::try_days(days.saturating_add(i64::from(local.day0()))))
            .and_then(|(first, days)| first.checked_add_signed(days))
            .and_then(|date| self.zone.moment_of(date.and_time(local.time())));
        Moment { at: moved.unwrap_or(self.at), zone: self.zone.clone() }
    }

    /// Implements Go's `Time.GoString`.
    pub fn go_text(&self) -> String {
        let (local, _, _) = self.local();
        let zone = match &self.zone {
            Zone::Utc => "time.UTC".to_owned(),
            Zone::Named(zone) if zone.name() == time_zones::LOCAL => "time.Local".to_owned(),
            zone => format!("time.Location({})", super::engine::ast::quoted(&zone.name())),
        };

        format!(
            "time.Date({}, time.{}, {}, {}, {}, {}, {}, {zone})",
            local.year(),
            layout::month_name(i64::from(local.month())),
            local.day(),
            local.hour(),
            local.minute(),
            local.second(),
            local.nanosecond()
        )
    }

    /// Formats the time for JSON, in RFC 3339 with nanoseconds. Fails for years outside 0 to 9999.
    pub fn json_text(&self) -> Result<String, String> {
        let (local, _, _) = self.local();
        if !(0..=9999).contains(&local.year()) {
            return Err("Time.MarshalJSON: year outside of range [0,9999]".to_owned());
        }

        Ok(self.format("2006-01-02T15:04:05.999999999Z07:00"))
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.format("2006-01-02 15:04:05.999999999 -0700 MST"))
    }
}

/// Formats `nanos` as Go prints a duration, such as `1h0m0s`.
pub fn duration_text(nanos: i64) -> String {
    format_go_duration(TimeDelta::nanoseconds(nanos))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The results are those of Alertmanager 0.33.1.
    #[test]
    fn add_date_keeps_the_time_of_day_across_a_change_of_the_clocks() {
        for (zone, start, [years, months, days], wanted) in [
            ("Europe/Berlin", "2026-03-28T08:00:00Z", [0, 0, 1], "2026-03-29 09:00:00 +0200 CEST"),
            ("Europe/Berlin", "2026-01-31T22:30:00Z", [1, 5, 0], "2027-07-01 23:30:00 +0200 CEST"),
            ("America/New_York", "2026-03-28T08:00:00Z", [0, -1, 0], "2026-02-28 04:00:00 -0500 EST"),
            // Skipped times.
            ("Europe/Berlin", "2026-03-28T01:30:00Z", [0, 0, 1], "2026-03-29 03:30:00 +0200 CEST"),
            ("America/New_York", "2026-03-07T07:30:00Z", [0, 0, 1], "2026-03-08 01:30:00 -0500 EST"),
            ("Europe/London", "2026-03-28T01:30:00Z", [0, 0, 1], "2026-03-29 02:30:00 +0100 BST"),
            ("Australia/Lord_Howe", "2026-10-02T15:45:00Z", [0, 0, 1], "2026-10-04 02:45:00 +1100 +11"),
            // Repeated times.
            ("Europe/Berlin", "2026-10-24T00:30:00Z", [0, 0, 1], "2026-10-25 02:30:00 +0100 CET"),
            ("Europe/Berlin", "2026-10-25T00:30:00Z", [0, 0, 0], "2026-10-25 02:30:00 +0100 CET"),
            ("America/New_York", "2026-11-02T06:30:00Z", [0, 0, -1], "2026-11-01 01:30:00 -0400 EDT"),
        ] {
            let moment = Moment { at: start.parse().unwrap(), zone: Zone::load(zone).unwrap() };
            assert_eq!(moment.add_date(years, months, days).to_string(), wanted, "{zone} {start}");
        }
    }
}
