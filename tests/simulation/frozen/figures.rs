//! What the receiver got, counted without asking what a node could know.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::life::{GROUP_WAIT, Life};
use crate::{receiver::Request, scenario::Ms};

/// The figures of one life, or of several.
#[derive(Default, Serialize, Deserialize)]
pub struct Figures {
    pub lives: u64,
    /// The messages beyond the first "firing" and the first "resolved" of each alert.
    pub duplicates: u64,
    /// For each page, the time from the end of `group_wait` to its arrival.
    pub delays: Vec<Ms>,
}

impl Figures {
    pub fn of(life: &Life, taken: &[Request]) -> Self {
        let mut figures = Figures { lives: 1, ..Figures::default() };
        for (alert, span) in life.alerts.iter().enumerate() {
            let (firing, resolved): (Vec<_>, Vec<_>) = messages(taken, alert).partition(|one| !one.closes_incident());
            figures.duplicates += (firing.len().saturating_sub(1) + resolved.len().saturating_sub(1)) as u64;

            let paged_at = firing.first().and_then(|page| page.taken);
            figures.delays.extend(paged_at.map(|at| at.saturating_sub(span.start + GROUP_WAIT)));
        }
        figures
    }

    pub fn add(&mut self, other: Figures) {
        self.lives += other.lives;
        self.duplicates += other.duplicates;
        self.delays.extend(other.delays);
    }

    /// The delay that so many percent of the pages stay within.
    pub fn delay(&self, percent: usize) -> Ms {
        let mut delays = self.delays.clone();
        delays.sort_unstable();
        let rank = (delays.len() * percent).div_ceil(100);
        delays.get(rank.saturating_sub(1)).copied().unwrap_or_default()
    }
}

fn messages(taken: &[Request], alert: usize) -> impl Iterator<Item = &Request> {
    taken.iter().filter(move |message| message.statuses.iter().any(|status| status.alert == alert))
}

/// A violation for each alert that was never paged, or not resolved in the end. The judge demands a page only of a
/// node that has run for a whole flush, which these nodes may never do.
pub fn losses(life: &Life, taken: &[Request]) -> Vec<(Ms, String)> {
    let mut losses = Vec::new();
    for (alert, span) in life.alerts.iter().enumerate() {
        if messages(taken, alert).all(Request::closes_incident) {
            losses.push((span.start, format!("LOST a{alert} was never paged")));
        } else if !messages(taken, alert).last().is_some_and(Request::closes_incident) {
            losses.push((span.end, format!("LOST the end of a{alert}")));
        }
    }
    losses
}

/// The table has a row for each number of frozen nodes.
pub fn table(rows: &BTreeMap<usize, Figures>) -> String {
    let mut text = String::from(
        "| frozen nodes | lives | pages | duplicates | median delay, s | 95th percentile, s | worst, s |\n\
         |---|---|---|---|---|---|---|\n",
    );
    for (frozen, figures) in rows {
        let Figures { lives, duplicates, delays } = figures;
        let pages = delays.len();
        let [median, p95, worst] = [50, 95, 100].map(|percent| figures.delay(percent) as f64 / 1000.0);
        text += &format!("| {frozen} | {lives} | {pages} | {duplicates} | {median:.1} | {p95:.1} | {worst:.1} |\n");
    }
    text
}
