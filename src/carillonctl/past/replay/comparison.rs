//! Compares what two files would have sent, for each receiver, and prints the result.

use std::{collections::BTreeMap, io::Write, time::Duration};

use serde_json::{Value, json};

use super::{Played, key};
use crate::{
    app::rehearsal::Firing,
    base::clock::Time,
    carillonctl::{
        args::Output,
        error::CtlError,
        past::report,
        rehearsing::{
            effects::{Effect, Effects, Weight},
            length,
        },
        table::Table,
    },
    history::account::report::{Report, Row, Terms},
};

#[derive(Default)]
pub struct Comparison {
    pub effects: Effects,
    /// The firings that nobody is notified of any more, by value of `--by` and reason.
    lost: BTreeMap<(String, String), usize>,
    /// The firings that some integration loses.
    partly_lost: usize,
    /// For each firing that some integration gets later, the longest delay.
    delays: Vec<Duration>,
    /// The firings that nobody was notified of before.
    added: usize,
}

impl Comparison {
    pub fn of([old, new]: [&Played<'_>; 2], firings: &[&Firing], terms: &Terms, delay_max: Duration) -> Self {
        let mut all = Comparison::default();
        for firing in firings {
            let [before, after] = [old, new].map(|side| side.notified.get(&key(firing)).map_or(&[][..], Vec::as_slice));
            let wait = |at: Time| (at - firing.from).to_std().unwrap_or_default();
            let mut reason = None;
            let mut delay = Duration::ZERO;
            for (target @ (receiver, kind, index), old_at) in before {
                let Some((_, new_at)) = after.iter().find(|(other, _)| other == target) else {
                    let why = reason.insert(new.reason(firing, target));
                    let name = format!("{receiver} {kind}[{index}]");
                    all.effects.add(
                        &firing.labels,
                        Effect::new(Weight::Worse, "no longer sent to ", &name, format!(": {why}")).apart(),
                    );
                    continue;
                };
                delay = delay.max(wait(*new_at).saturating_sub(wait(*old_at)));
                if Weight::of_delay(wait(*old_at), wait(*new_at), delay_max) == Weight::Worse {
                    let text = format!(" more than {} later", length(delay_max));
                    all.effects.add(&firing.labels, Effect::new(Weight::Worse, "sent to ", receiver, text));
                }
            }
            all.partly_lost += usize::from(reason.is_some());
            all.delays.extend(Some(delay).filter(|delay| delay.as_secs() > 0));
            all.added += usize::from(before.is_empty() && !after.is_empty());
            if let Some(reason) = reason.filter(|_| after.is_empty()) {
                let value = Some(terms.value(&firing.labels)).filter(|value| !value.is_empty());
                *all.lost.entry((value.unwrap_or_else(|| "(none)".to_owned()), reason)).or_default() += 1;
            }
        }
        all
    }

    pub fn print(
        &self,
        [old, new]: [&Report; 2],
        terms: &Terms,
        form: Output,
        out: &mut dyn Write,
    ) -> Result<(), CtlError> {
        let longest = Duration::from_secs(self.delays.iter().max().map_or(0, Duration::as_secs));
        if form == Output::Json {
            let mut lost = Vec::from_iter(&self.lost);
            lost.sort_by_key(|(_, firings)| std::cmp::Reverse(**firings));
            let lost: Value = lost
                .iter()
                .map(|((value, reason), firings)| json!({ "firings": firings, "value": value, "reason": reason }))
                .collect();
            let later = json!({ "firings": self.delays.len(), "secondsAtMost": longest.as_secs() });
            let changed = self.effects.0.iter().map(|(alert, effects)| {
                json!({ "labels": alert, "worse": self.effects.fails(alert), "effects": effects.iter().map(Effect::text).collect::<Value>() })
            });
            let changed: Value = changed.collect();
            let all = json!({ "old": old, "new": new, "lost": lost, "later": later, "added": self.added, "changed": changed });
            return Ok(writeln!(out, "{all}")?);
        }
        report::print_period(new, terms, out)?;
        let effects = if form == Output::Extended { self.effects.listed() } else { self.effects.folded() };
        write!(out, "\n{}\n{effects}", receivers(old, new))?;
        writeln!(out, "Lost for some receiver: {} firings", self.partly_lost)?;
        writeln!(out, "No longer notified to anybody: {} firings", self.lost.values().sum::<usize>())?;
        let by = if longest.is_zero() { String::new() } else { format!(", by at most {}", length(longest)) };
        Ok(writeln!(
            out,
            "Notified later: {} firings{by}\nNotified only now: {} firings",
            self.delays.len(),
            self.added
        )?)
    }
}

fn receivers(old: &Report, new: &Report) -> String {
    let mut rows: BTreeMap<(&str, &str), [Row; 2]> = BTreeMap::new();
    for (side, report) in [old, new].into_iter().enumerate() {
        report
            .receivers
            .iter()
            .for_each(|row| rows.entry((&row.receiver, &row.integration)).or_default()[side] = row.clone());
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
