//! Reconstructs when an alert fired from the times at which its series in Prometheus's `ALERTS` appears and vanishes.
//!
//! A query sees a sample only for Prometheus's lookback time, so the series of a rule with a longer interval vanishes
//! between evaluations. Such gaps are closed, since an alert cannot end or begin again sooner than one interval of its
//! rule.

use chrono::TimeDelta;

use crate::base::clock::Time;

pub struct Episodes {
    /// The evaluation interval of the alert's rule. Zero if it is not known.
    interval: TimeDelta,
    /// The step of the range queries to Prometheus, which limits how precisely the alert's starts and ends are known.
    step: TimeDelta,
    appeared: Time,
    vanished: Time,
    /// The start and the end of each firing so far. The end is `None` while the alert still fires.
    pub firings: Vec<(Time, Option<Time>)>,
}

impl Episodes {
    pub fn new(interval: TimeDelta, step: TimeDelta) -> Self {
        Episodes { interval, step, appeared: Time::default(), vanished: Time::default(), firings: Vec::new() }
    }

    /// Updates the alert's firing periods, given that its `ALERTS` series appears or vanishes at `at`. Calls must be in
    /// order of time.
    pub fn add(&mut self, at: Time, appears: bool) {
        if appears { self.appear(at) } else { self.vanish(at) }
    }

    fn appear(&mut self, at: Time) {
        let is_too_soon = self.is_within_interval(self.vanished, at);
        self.appeared = at;

        match self.firings.last_mut() {
            Some((_, end)) if is_too_soon || end.is_none_or(|end| at <= end) => *end = None,
            _ => self.firings.push((at, None)),
        }
    }

    fn vanish(&mut self, at: Time) {
        let is_too_soon = self.is_within_interval(self.appeared, at);
        self.vanished = at;

        if let Some((_, end @ None)) = self.firings.last_mut() {
            *end = Some(if is_too_soon { self.appeared + self.interval } else { at });
        }
    }

    fn is_within_interval(&self, since: Time, at: Time) -> bool {
        at - since + self.step < self.interval
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the firings of a series that appears at the first of `moments`, vanishes at the second, and so on.
    fn firings(interval: i64, moments: &[i64]) -> Vec<(i64, Option<i64>)> {
        let mut episodes = Episodes::new(TimeDelta::seconds(interval), TimeDelta::seconds(15));
        for (index, at) in moments.iter().enumerate() {
            episodes.add(Time::from_timestamp(*at, 0).unwrap(), index % 2 == 0);
        }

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
