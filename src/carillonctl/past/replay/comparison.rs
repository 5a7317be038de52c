//! Compares what two configurations would have sent to each receiver in a replay, and prints the result.

use std::{collections::BTreeMap, io::Write, time::Duration};

use serde_json::{Value, json};

use super::played::{Played, Target, key};
use crate::{
    app::rehearsal::Firing,
    base::clock::Time,
    carillonctl::{
        args::Output,
        error::CtlError,
        past::report,
        rehearsing::{
            destinations::Destinations,
            effects::{Effect, Effects, Weight},
            wording::length,
        },
        table::Table,
    },
    history::merged::report::{Report, ReportOptions, Row},
};

#[derive(Default)]
pub struct Comparison {
    pub effects: Effects,
    /// Counts the past alert firings that the old configuration sends to somebody and the new one to nobody. There is
    /// one count for each combination of `--by` label values and reason, such as "silenced".
    lost: BTreeMap<(String, String), usize>,
    /// How many past firings of alerts lose at least one of their integrations with the new configuration. They may
    /// still reach others.
    partly_lost: usize,
    /// How much later the new configuration notifies than the old one, with one entry for each delayed alert firing. If
    /// a firing is delayed at several integrations, the longest delay counts.
    delays: Vec<Duration>,
    /// How many past firings of alerts are notified with the new configuration, but not with the old one.
    added: usize,
}

impl Comparison {
    pub fn of(
        [old, new]: [&Played<'_>; 2],
        destinations: &Destinations<'_>,
        firings: &[&Firing],
        options: &ReportOptions,
        delay_max: Duration,
    ) -> Self {
        let mut all = Comparison::default();
        for firing in firings {
            all.add([old, new], destinations, firing, options, delay_max);
        }
        all
    }

    fn add(
        &mut self,
        [old, new]: [&Played<'_>; 2],
        destinations: &Destinations<'_>,
        firing: &Firing,
        options: &ReportOptions,
        delay_max: Duration,
    ) {
        let before = old.notified.get(&key(firing)).map(Vec::as_slice).unwrap_or_default();
        let after = new.notified.get(&key(firing)).map(Vec::as_slice).unwrap_or_default();
        let wait = |at: Time| (at - firing.from).to_std().unwrap_or_default();
        let id_of = |side, (receiver, kind, index): &Target| destinations.of_integration(side, receiver, kind, *index);

        let mut reason_for_loss = None;
        let mut delay = Duration::ZERO;
        for (target @ (receiver, kind, index), old_at) in before {
            let Some(id) = id_of(0, target) else { continue };
            let Some((_, new_at)) = after.iter().find(|(other, _)| id_of(1, other) == Some(id)) else {
                let why = new.reason(firing, receiver, &destinations.all[id][1]);
                let name = format!("{receiver} {kind}[{index}]");
                let effect = Effect::new(Weight::Worse, "no longer sent to ", &name, format!(": {why}"));
                self.effects.add(&firing.labels, effect.apart());
                reason_for_loss = Some(why);
                continue;
            };

            delay = delay.max(wait(*new_at).saturating_sub(wait(*old_at)));
            if Weight::of_delay(wait(*old_at), wait(*new_at), delay_max) == Weight::Worse {
                let text = format!(" more than {} later", length(delay_max));
                self.effects.add(&firing.labels, Effect::new(Weight::Worse, "sent to ", receiver, text));
            }
        }

        if delay.as_secs() > 0 {
            self.delays.push(delay);
        }
        if before.is_empty() && !after.is_empty() {
            self.added += 1;
        }

        let Some(reason) = reason_for_loss else { return };
        self.partly_lost += 1;
        if after.is_empty() {
            let value = options.value(&firing.labels);
            let value = if value.is_empty() { "(none)".to_owned() } else { value };
            *self.lost.entry((value, reason)).or_default() += 1;
        }
    }

    /// Returns the longest extra delay that the new configuration causes for a notification, rounded down to whole
    /// seconds.
    fn longest_delay(&self) -> Duration {
        Duration::from_secs(self.delays.iter().max().map_or(0, Duration::as_secs))
    }

    fn json(&self, old: &Report, new: &Report) -> Value {
        let mut lost = Vec::from_iter(&self.lost);
        lost.sort_by_key(|(_, firings)| std::cmp::Reverse(**firings));
        let lost: Value = lost
            .iter()
            .map(|((value, reason), firings)| json!({ "firings": firings, "value": value, "reason": reason }))
            .collect();

        let changed = self.effects.0.iter().map(|(alert, effects)| {
            let texts: Value = effects.iter().map(Effect::text).collect();
            json!({ "labels": alert, "worse": self.effects.fails(alert), "effects": texts })
        });
        let changed: Value = changed.collect();

        let later = json!({ "firings": self.delays.len(), "secondsAtMost": self.longest_delay().as_secs() });
        json!({ "old": old, "new": new, "lost": lost, "later": later, "added": self.added, "changed": changed })
    }

    pub fn print(
        &self,
        [old, new]: [&Report; 2],
        options: &ReportOptions,
        form: Output,
        out: &mut dyn Write,
    ) -> Result<(), CtlError> {
        if form == Output::Json {
            return Ok(writeln!(out, "{}", self.json(old, new))?);
        }

        report::print_period(new, options, out)?;
        let effects = if form == Output::Extended { self.effects.listed() } else { self.effects.folded() };
        write!(out, "\n{}\n{effects}", receivers(old, new))?;

        writeln!(out, "Lost for some receiver: {} firings", self.partly_lost)?;
        writeln!(out, "No longer notified to anybody: {} firings", self.lost.values().sum::<usize>())?;

        let longest = self.longest_delay();
        let by = if longest.is_zero() { String::new() } else { format!(", by at most {}", length(longest)) };
        writeln!(out, "Notified later: {} firings{by}", self.delays.len())?;
        writeln!(out, "Notified only now: {} firings", self.added)?;
        Ok(())
    }
}

fn receivers(old: &Report, new: &Report) -> String {
    let mut rows: BTreeMap<(&str, &str), [Row; 2]> = BTreeMap::new();
    for (side, report) in [old, new].into_iter().enumerate() {
        for row in &report.receivers {
            rows.entry((&row.receiver, &row.integration)).or_default()[side] = row.clone();
        }
    }

    let mut table = Table::default();
    table.open_row(&["Receiver", "Integration", "Firing", "At night", "Repeats", "Resolved"]);
    for ((receiver, integration), [old, new]) in &rows {
        let cell = |of: fn(&Row) -> usize| {
            if of(old) == of(new) { of(new).to_string() } else { format!("{} -> {}", of(old), of(new)) }
        };
        table.open_row(&[
            receiver,
            integration,
            &cell(|row| row.firing),
            &cell(|row| row.at_night),
            &cell(|row| row.repeats),
            &cell(|row| row.resolved),
        ]);
    }

    table.text()
}
