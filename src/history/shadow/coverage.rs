//! Works out from a shadow's readings of Alertmanager in which parts of a period it could not compare, and whether the
//! two configurations were the same. Does no I/O.

use super::record::{ConfigMatch, Reading};
use crate::{base::clock::Time, history::merged::report::ReportOptions};

const GAPS_MAX: usize = 10;
/// The text for a gap in which the shadow was not running. After each start, the shadow only notes which alerts are
/// already firing, and counts no notification from before.
const DID_NOT_RUN: &str =
    "the shadow did not run. Firings that began or were first notified then are not compared, and may be in no column";

/// A period in which the shadow could not follow Alertmanager reliably.
pub(super) struct Gap {
    pub from: Time,
    pub until: Time,
    /// Why the shadow could not compare, or `None` if it was not running.
    pub trouble: Option<String>,
}

/// How well the shadow's readings cover the period from `since` to `until`.
pub(super) struct Coverage {
    pub since: Time,
    pub until: Time,
    /// All gaps in the readings, including those outside the period.
    pub gaps: Vec<Gap>,
    began: Time,
    /// Whether some part of the period lies outside all gaps.
    pub has_compared: bool,
    /// The last known result of comparing the two configurations within the period.
    configurations: ConfigMatch,
    /// The names of the parts in which the configurations last differed, and the time until which they differed.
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

    /// Returns a sentence for the report's headline if the configurations differed, or could not be compared.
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
