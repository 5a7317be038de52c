//! Turns the moments at which a series of `ALERTS` appears and vanishes into firings.
//!
//! A query sees a sample only for Prometheus's lookback time, so the alert of a slower rule vanishes between
//! evaluations. An alert cannot really end, or begin again, sooner than one interval of its rule.

use chrono::TimeDelta;

use crate::base::clock::Time;

pub struct Episodes {
    /// The interval of the rule; zero if it is not known.
    interval: TimeDelta,
    /// How exact the moments are.
    step: TimeDelta,
    appeared: Time,
    vanished: Time,
    /// Starts and ends.
    pub firings: Vec<(Time, Option<Time>)>,
}

impl Episodes {
    pub fn new(interval: TimeDelta, step: TimeDelta) -> Self {
        Episodes { interval, step, appeared: Time::default(), vanished: Time::default(), firings: Vec::new() }
    }

    /// Moments must come in order.
    pub fn add(&mut self, at: Time, appears: bool) {
        let is_too_soon = |since: Time| at - since + self.step < self.interval;
        match self.firings.last_mut() {
            Some((_, end @ None)) if !appears => {
                *end = Some(if is_too_soon(self.appeared) { self.appeared + self.interval } else { at });
            }
            Some((_, end)) if appears && (end.is_none_or(|end| at <= end) || is_too_soon(self.vanished)) => *end = None,
            _ if appears => self.firings.push((at, None)),
            _ => {}
        }
        *(if appears { &mut self.appeared } else { &mut self.vanished }) = at;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The series appears at the first of these seconds, vanishes at the second, and so on.
    fn firings(interval: i64, moments: &[i64]) -> Vec<(i64, Option<i64>)> {
        let mut episodes = Episodes::new(TimeDelta::seconds(interval), TimeDelta::seconds(15));
        moments
            .iter()
            .enumerate()
            .for_each(|(index, at)| episodes.add(Time::from_timestamp(*at, 0).unwrap(), index % 2 == 0));
        episodes.firings.iter().map(|(start, end)| (start.timestamp(), end.map(|end| end.timestamp()))).collect()
    }

    #[test]
    fn a_slow_rule_fires_until_an_evaluation_is_missing() {
        assert_eq!(firings(900, &[0, 300, 915, 1215, 2700]), [(0, Some(1815)), (2700, None)]);
    }

    #[test]
    fn a_quick_rule_may_flap_at_each_evaluation() {
        assert_eq!(firings(60, &[0, 60, 105, 165]), [(0, Some(60)), (105, Some(165))]);
    }
}
