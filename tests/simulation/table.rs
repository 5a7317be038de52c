//! Figures of a run as one line of text, and of many as a table.

use std::{collections::BTreeMap, time::Duration};

use crate::{judge::Verdict, scenario::Scenario};

/// The result that a run's process reports to its parent.
#[derive(Clone, Debug, Default)]
pub struct Line {
    pub class: String,
    pub seeds: u64,
    pub needed: u64,
    pub attempts: u64,
    pub duplicates: u64,
    pub stale: u64,
    pub falses: u64,
    pub silenced: u64,
    pub lost: u64,
    pub late: u64,
    pub unknown: u64,
    pub untrue: u64,
    pub coalesced: u64,
    pub by_alertmanager: u64,
    pub violations: u64,
    pub virtual_ms: u64,
    pub processor_ms: u64,
    pub mark: u64,
    /// From when a first notification was due to its arrival.
    pub delays: Vec<u64>,
}

impl Line {
    pub fn of(scenario: &Scenario, verdict: &Verdict, mark: u64, took: Duration) -> Self {
        Line {
            class: scenario.class.name.to_owned(),
            seeds: 1,
            needed: verdict.needed,
            attempts: verdict.attempts,
            duplicates: verdict.duplicates,
            stale: verdict.stale,
            falses: verdict.falses,
            silenced: verdict.silenced,
            lost: verdict.lost,
            late: verdict.late,
            unknown: verdict.unknown,
            untrue: verdict.untrue,
            coalesced: verdict.coalesced,
            by_alertmanager: verdict.by_alertmanager,
            violations: verdict.violations.len() as u64,
            virtual_ms: scenario.end,
            processor_ms: u64::try_from(took.as_millis()).unwrap_or(u64::MAX),
            mark,
            delays: verdict.delays.clone(),
        }
    }

    fn numbers(&mut self) -> [&mut u64; 17] {
        [
            &mut self.seeds,
            &mut self.needed,
            &mut self.attempts,
            &mut self.duplicates,
            &mut self.stale,
            &mut self.falses,
            &mut self.silenced,
            &mut self.lost,
            &mut self.late,
            &mut self.unknown,
            &mut self.untrue,
            &mut self.coalesced,
            &mut self.by_alertmanager,
            &mut self.violations,
            &mut self.virtual_ms,
            &mut self.processor_ms,
            &mut self.mark,
        ]
    }

    pub fn write(mut self) -> String {
        let numbers: Vec<String> = self.numbers().map(|number| number.to_string()).into();
        let delays: Vec<String> = self.delays.iter().map(u64::to_string).collect();
        format!("{} {} / {}", self.class, numbers.join(" "), delays.join(" "))
    }

    pub fn read(text: &str) -> Option<Self> {
        let (head, delays) = text.split_once('/')?;
        let mut statuses = head.split_whitespace();
        let mut line = Line { class: statuses.next()?.to_owned(), ..Line::default() };
        for number in line.numbers() {
            *number = statuses.next()?.parse().ok()?;
        }
        line.delays = delays.split_whitespace().filter_map(|status| status.parse().ok()).collect();
        Some(line)
    }

    fn add(&mut self, other: &Line) {
        let mut other = other.clone();
        for (mine, theirs) in self.numbers().into_iter().zip(other.numbers()) {
            *mine = mine.wrapping_add(*theirs);
        }
        self.delays.append(&mut other.delays);
    }

    fn delay(&self, percent: usize) -> String {
        let mut delays = self.delays.clone();
        delays.sort_unstable();
        let index = (delays.len() * percent / 100).min(delays.len().saturating_sub(1));
        delays.get(index).map_or_else(|| "-".to_owned(), |ms| format!("{}.{}", ms / 1000, ms % 1000 / 100))
    }
}

#[derive(Default)]
pub struct Table(BTreeMap<String, Line>);

impl Table {
    pub fn add(&mut self, line: &Line) {
        self.0.entry(line.class.clone()).or_default().add(line);
    }

    /// The classes that are over their budget of unavoidable messages.
    pub fn overruns(&self) -> Vec<String> {
        self.0.iter().filter_map(|(class, line)| crate::budgets::overrun(class, line)).collect()
    }

    pub fn sums(&self) -> Line {
        let mut sums = Line::default();
        self.0.values().for_each(|line| sums.add(line));
        sums
    }

    pub fn text(&self) -> String {
        let mut text = String::from(
            "| class | seeds | needed | attempts | dup | stale | false | silenced | lost | late | could not be known | \
             untrue ends of these | coalesced | p99, max delay s |\n|---|---|---|---|---|---|---|---|---|---|---|---|---|---|\n",
        );
        let sums = self.sums();
        for (name, line) in self.0.iter().map(|(name, line)| (name.as_str(), line)).chain([("all", &sums)]) {
            text.push_str(&format!(
                "| {name} | {} | {} | {} | {} | {} | {} | {} | {} | {} | {} | {} | {} | {}, {} |\n",
                line.seeds,
                line.needed,
                line.attempts,
                line.duplicates,
                line.stale,
                line.falses,
                line.silenced,
                line.lost,
                line.late,
                line.unknown,
                line.untrue,
                line.coalesced,
                line.delay(99),
                line.delay(100),
            ));
        }
        if sums.by_alertmanager > 0 {
            text.push_str(&format!("{} needless, wrong or missing messages of Alertmanager\n", sums.by_alertmanager));
        }
        let speed = sums.virtual_ms / sums.processor_ms.max(1);
        text.push_str(&format!("{speed} virtual seconds in a second of one processor\n"));
        text
    }
}
