//! Parses the duration of a silence as people type it: `4h`, `1d 12h`, `1.5h`, `30 min`, `2 weeks`.

use std::time::Duration;

const DAY: Duration = Duration::from_secs(86_400);
const UNITS: [(&[&str], Duration); 7] = [
    (&["ms"], Duration::from_millis(1)),
    (&["s", "sec", "secs", "second", "seconds"], Duration::from_secs(1)),
    (&["m", "min", "mins", "minute", "minutes"], Duration::from_secs(60)),
    (&["h", "hr", "hrs", "hour", "hours"], Duration::from_secs(3_600)),
    (&["d", "day", "days"], DAY),
    (&["w", "week", "weeks"], DAY.saturating_mul(7)),
    (&["y", "year", "years"], DAY.saturating_mul(365)),
];

/// Parses a duration. Returns `None` if a number lacks a known unit, or if the total is zero.
pub fn parse(text: &str) -> Option<Duration> {
    let mut total = Duration::ZERO;
    let mut rest = text.trim();

    while !rest.is_empty() {
        let (number, after) = take(rest, |c| c.is_ascii_digit() || c == '.');
        let (name, after) = take(after, char::is_alphabetic);

        let seconds = number.parse::<f64>().ok()? * unit(name)?.as_secs_f64();
        total = total.checked_add(Duration::try_from_secs_f64(seconds).ok()?)?;
        rest = after;
    }
    (!total.is_zero()).then_some(total)
}

fn take(text: &str, belongs: fn(char) -> bool) -> (&str, &str) {
    let (taken, rest) = text.split_at(text.find(|c| !belongs(c)).unwrap_or(text.len()));
    (taken, rest.trim_start())
}

fn unit(name: &str) -> Option<Duration> {
    // `M` is ambiguous, because in Grafana it means a month.
    if name == "M" {
        return None;
    }

    let name = name.to_ascii_lowercase();
    UNITS.iter().find(|(names, _)| names.contains(&name.as_str())).map(|(_, length)| *length)
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;
    use crate::go::text::format_prometheus_duration;

    #[test]
    fn a_duration_is_rejected_unless_each_number_has_an_unambiguous_unit() {
        for (text, minutes) in [("4H", 240), (" 1d 12h ", 2_160), ("1.5h", 90), ("30 min", 30), ("2 weeks", 20_160)] {
            assert_eq!(parse(text), Some(Duration::from_secs(60 * minutes)), "{text}");
        }
        for text in ["", "4", "h", "1h30", "-1h", "0m", "1M", "1 month", "1,5h", "1..h", "1e3s", "99999999999999999y"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn durations_in_the_format_of_prometheus_are_parsed(seconds in 1..400_000_000_u64) {
            let length = Duration::from_secs(seconds);
            prop_assert_eq!(parse(&format_prometheus_duration(length)), Some(length));
        }

        #[test]
        fn a_text_that_ends_in_a_number_is_rejected(text in "([0-9.]{0,24} ?[smhdwyü-]{0,2}){0,4}[0-9]") {
            prop_assert_eq!(parse(&text), None);
        }
    }
}
