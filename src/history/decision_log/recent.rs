//! Keeps in memory the firings that ended during the last day, so that the web UI's list of alerts can draw them
//! without reading files.

use chrono::TimeDelta;
use smallvec::SmallVec;

use crate::{
    alert::{Fingerprint, FingerprintMap},
    base::clock::Time,
};

pub const RECENT: TimeDelta = TimeDelta::hours(24);
const ALERTS_MAX: usize = 10_000;
/// The maximum number of past firings (start and end times) that are remembered for one alert. The oldest are dropped
/// first.
pub const FIRINGS_MAX: usize = 50;

/// The start and end of each recent firing, by alert, oldest first.
///
/// A single firing is stored inline. After an alert storm, many small allocations would keep the allocator from
/// releasing the memory around them.
#[derive(Debug, Default)]
pub struct RecentFirings(FingerprintMap<SmallVec<(Time, Time), 1>>);

impl RecentFirings {
    /// Adds a firing of `alert`. Returns `false` if the alert is new and [`ALERTS_MAX`] alerts are already kept.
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
