//! The fallback comparison for when Alertmanager's notification log cannot be read. It only counts how many
//! notifications Alertmanager and Carillon send in the same period.

use std::collections::BTreeMap;

use crate::{
    base::clock::Time,
    history::shadow::{Counts, Sent},
};

/// The maximum number of integration types that are read from the metrics. Alertmanager has fewer.
const KINDS_MAX: usize = 64;

/// The values of `alertmanager_notifications_total` in an Alertmanager's metrics, by type of integration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// The value of `process_start_time_seconds`, which distinguishes one Alertmanager process from another.
    process: String,
    by_kind: BTreeMap<String, u64>,
}

impl Counters {
    /// Parses the text of Alertmanager's `/metrics`. Returns `None` if it has no counter of notifications.
    #[must_use]
    pub fn parse(metrics: &str) -> Option<Self> {
        let mut counters = Counters::default();
        for line in metrics.lines() {
            if let Some(start) = line.strip_prefix("process_start_time_seconds ") {
                counters.process = start.to_owned();
            } else if let Some((kind, count)) = series(line)
                && counters.by_kind.len() < KINDS_MAX
            {
                let sum = counters.by_kind.entry(kind.to_owned()).or_default();
                *sum = sum.saturating_add(count);
            }
        }

        if counters.by_kind.is_empty() { None } else { Some(counters) }
    }
}

fn series(line: &str) -> Option<(&str, u64)> {
    let (kind, rest) = line.strip_prefix("alertmanager_notifications_total{integration=\"")?.split_once('"')?;
    let count: f64 = rest.rsplit_once("} ")?.1.parse().ok()?;
    Some((kind, count as u64))
}

/// Returns how many notifications Alertmanager and Carillon have each sent between two polls. `before` and `now` are
/// Alertmanager's counters, and `ours` has Carillon's numbers. Without `before`, the result is empty and only marks the
/// start of the counting.
///
/// Returns `None` if neither has notified, or if the counters come from different Alertmanager processes, and so cannot
/// be compared.
pub fn counts(before: Option<&Counters>, now: &Counters, ours: BTreeMap<&str, u64>, at: Time) -> Option<Counts> {
    let mut by_kind = BTreeMap::<String, Sent>::new();
    let Some(before) = before else { return Some(Counts { at, by_kind }) };
    if before.process != now.process {
        return None;
    }

    for (kind, &count) in &now.by_kind {
        // A reload may reset the counters.
        let added = count.checked_sub(before.by_kind.get(kind).copied().unwrap_or(0)).unwrap_or(count);
        if added > 0 {
            by_kind.entry(kind.clone()).or_default().alertmanager = added;
        }
    }
    for (kind, count) in ours {
        by_kind.entry(kind.to_owned()).or_default().carillon = count;
    }

    if by_kind.is_empty() { None } else { Some(Counts { at, by_kind }) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::random::Random;

    fn line(receiver: &str, count: u64) -> String {
        format!("alertmanager_notifications_total{{integration=\"slack\",receiver_name={receiver:?}}} {count:e}\n")
    }

    #[test]
    fn the_series_of_a_kind_add_up_whatever_their_receivers_are_called() {
        let random = Random::seeded(1);
        let piece = || ["} ", "\"", "7", "é", "\n", "{integration=\""][random.next_u64() as usize % 6];

        for _ in 0..2000 {
            let numbers = [(); 3].map(|()| random.next_u64() % 5_000_000);
            let text = numbers.map(|count| line(&[piece(), piece(), piece()].concat(), count)).concat();
            assert_eq!(Counters::parse(&text).unwrap().by_kind["slack"], numbers.iter().sum::<u64>(), "{text}");
            assert_eq!(Counters::parse(&text.replace("_total", "_failed_total")), None);
        }
    }

    #[test]
    fn only_what_one_process_has_added_is_counted() {
        let read = |process: u8, count: u64| {
            Counters::parse(&format!("process_start_time_seconds {process}\n{}", line("a", count))).unwrap()
        };
        let sent = |now: Counters| {
            counts(Some(&read(1, 10)), &now, [("slack", 2)].into(), Time::default()).map(|it| it.by_kind["slack"])
        };

        assert_eq!(sent(read(1, 13)), Some(Sent { alertmanager: 3, carillon: 2 }));
        assert_eq!(sent(read(1, 1)), Some(Sent { alertmanager: 1, carillon: 2 }));
        assert_eq!(sent(read(2, 500)), None);
    }
}
