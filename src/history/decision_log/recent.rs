//! The firings that ended during the last day, in memory, so that a list of alerts can draw them without reading files.

use chrono::TimeDelta;
use smallvec::SmallVec;

use crate::{
    alert::{Fingerprint, FingerprintMap},
    base::clock::Time,
};

pub const RECENT: TimeDelta = TimeDelta::hours(24);
const ALERTS_MAX: usize = 10_000;
/// For one alert. The newest are kept.
pub const FIRINGS_MAX: usize = 50;

/// Starts and ends, oldest first. One needs no allocation, which after a storm would pin the memory around it.
#[derive(Debug, Default)]
pub struct RecentFirings(FingerprintMap<SmallVec<[(Time, Time); 1]>>);

impl RecentFirings {
    /// Returns `false` if there is no room for another alert.
    pub fn add(&mut self, alert: Fingerprint, start: Time, end: Time) -> bool {
        if self.0.len() >= ALERTS_MAX && !self.0.contains_key(&alert) {
            return false;
        }

        let firings = self.0.entry(alert).or_default();
        match firings.binary_search_by_key(&start.timestamp(), |(start, _)| start.timestamp()) {
            Ok(index) => firings[index].1 = end.max(firings[index].1),
            Err(index) => firings.insert(index, (start, end)),
        }

        let surplus = firings.len().saturating_sub(FIRINGS_MAX);
        firings.drain(..surplus);
        true
    }

    pub fn forget_old(&mut self, now: Time) {
        self.0.retain(|_, firings| {
            firings.retain(|(_, end)| now - *end < RECENT);
            !firings.is_empty()
        });
        self.0.shrink_to_fit();
    }

    pub fn of(&self, alert: Fingerprint, now: Time) -> Vec<(Time, Time)> {
        self.0.get(&alert).into_iter().flatten().filter(|(_, end)| now - *end < RECENT).copied().collect()
    }
}
