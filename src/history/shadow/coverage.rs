//! Finds the gaps in the comparison of Carillon with Alertmanager: the times at which this node was not running, or
//! could not follow Alertmanager's state. Also finds out whether their configurations differed. Does no I/O.

use super::record::{ConfigMatch, Reading};
use crate::{base::clock::Time, history::merged::report::ReportOptions};

const GAPS_MAX: usize = 10;
/// The report's explanation for a time in which the shadow, the node that compares itself with Alertmanager, was not
/// running. After a start, the shadow does not count notifications that were sent before it.
const DID_NOT_RUN: &str =
    "the shadow did not run. Firings that began or were first notified then are not compared, and may be in no column";

/// A period in which Carillon's notifications could not be compared with Alertmanager's, because this node was not
/// running or could not follow Alertmanager's state.
pub(super) struct Gap {
    pub from: Time,
    pub until: Time,
    /// The problem that prevented the comparison with Alertmanager during this gap, as a text for users. `None` if the
    /// reason is that this node was not running.
    pub trouble: Option<String>,
}

/// Says for which parts of a report's period, from `since` to `until`, Carillon's notifications could be compared with
/// Alertmanager's, and whether their configurations were the same.
pub(super) struct Coverage {
    pub since: Time,
    pub until: Time,
    /// The periods in which no comparison with Alertmanager was possible, oldest first. Some may lie outside the
    /// report's period.
    pub gaps: Vec<Gap>,
    began: Time,
    /// Whether the comparison with Alertmanager worked during at least a part of the report's period.
    pub has_compared: bool,
    /// Whether Carillon's configuration matched Alertmanager's at the last check within the report's period.
    configurations: ConfigMatch,
    /// The most recent mismatch between Carillon's and Alertmanager's configurations: the names of the parts that
    /// differed, and the time until which they did. `None` if no mismatch was seen in the report's period.
    differed: Option<(String, Time)>,
}

impl Coverage {
    pub fn new(readings: impl Iterator<Item = Reading>, since: Time, until: Time, now: Time) -> Self {
        let mut readings = readings.peekable();
        let mut coverage = Coverage {
            since,
            until,
            gaps: Vec::new(),
            began: readings.peek().map_or(now, |first| first.at),
            has_compared: false,
            configurations: ConfigMatch::NotRead,
            differed: None,
        };

        while let Some(reading) = readings.next() {
            let end = readings.peek().map_or(now, |next| next.at);
            let was_down = readings.peek().is_some_and(|next| next.is_first);
            let is_gap = was_down || reading.trouble.is_some();

            if since <= end && reading.at <= until {
                coverage.has_compared |= !is_gap;
                coverage.note_configurations(reading.configurations, end);
            }
            if is_gap {
                let trouble = if was_down { None } else { reading.trouble };
                coverage.add_gap(Gap { from: reading.at, until: end, trouble });
            }
        }
        coverage
    }

    fn note_configurations(&mut self, config_match: ConfigMatch, until: Time) {
        if let ConfigMatch::Different(parts) = &config_match {
            self.differed = Some((parts.clone(), until));
        }
        if config_match != ConfigMatch::NotRead {
            self.configurations = config_match;
        }
    }

    fn add_gap(&mut self, gap: Gap) {
        match self.gaps.last_mut() {
            Some(last) if last.until == gap.from && last.trouble == gap.trouble => last.until = gap.until,
            _ => self.gaps.push(gap),
        }
    }

    pub fn contains(&self, at: Time) -> bool {
        (self.since..=self.until).contains(&at)
    }

    /// Returns a warning for the report's headline if Carillon's configuration differed from Alertmanager's, or if that
    /// could not be checked.
    pub fn configurations_text(&self, options: &ReportOptions) -> Option<String> {
        match (&self.configurations, &self.differed) {
            (ConfigMatch::Different(parts), _) => Some(format!("The two configurations differ in their {parts}.")),
            (_, Some((parts, until))) => {
                Some(format!("The two configurations differed in their {parts} until {}.", options.time(*until)))
            }
            (ConfigMatch::Unreadable, None) => Some("Whether the two configurations differ is not known.".to_owned()),
            (ConfigMatch::Same | ConfigMatch::NotRead, None) => None,
        }
    }

    pub fn gap_texts(&self, options: &ReportOptions) -> Vec<String> {
        let mut texts = Vec::new();
        if self.began > self.since {
            texts.push(format!("Firings that began before {} are not compared.", options.time(self.began)));
        }

        let gaps: Vec<&Gap> = self.gaps.iter().filter(|gap| gap.touches(self.since, self.until)).collect();
        let older = gaps.len().saturating_sub(GAPS_MAX);
        if older > 0 {
            texts.push(format!("Earlier gaps are not listed: {older}."));
        }

        for gap in gaps.iter().skip(older) {
            let trouble = gap.trouble.as_deref().unwrap_or(DID_NOT_RUN);
            texts.push(format!("From {} to {}, {trouble}.", options.time(gap.from), options.time(gap.until)));
        }
        texts
    }
}

impl Gap {
    pub fn touches(&self, from: Time, until: Time) -> bool {
        from <= self.until && self.from <= until
    }
}
