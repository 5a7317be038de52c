//! Makes up records for what no file has yet: the firings without a stored end, and their outcomes so far.

use std::sync::Arc;

use super::{Break, Fact, Inner, Query, Record, Selected, Stamp, wire::shortened};
use crate::{
    alert::{Entry, Fingerprint},
    base::clock::Time,
    state::alert_store::FiringNote,
};

/// The ids of these records begin here, above those of all shares.
const FIRST_ID: u64 = 4 << 60;

/// The records of one search, highest id first.
pub(super) struct Present {
    /// Lowest id first.
    entries: Vec<(Fingerprint, Arc<Entry>)>,
    lost: Option<Break>,
}

impl Present {
    /// Takes the alerts whose records have an id less than `below`. This runs for each page that a peer asks for, so
    /// it does not look into them.
    pub fn of(inner: &Inner, query: &Query, below: u64) -> Option<Self> {
        let alerts = inner.alerts.get().filter(|_| query.records != Selected::Decisions && below > FIRST_ID)?;
        let mut entries = match query.fingerprint {
            Some(one) => Vec::from_iter(alerts.get(one).map(|entry| (one, entry))),
            None => alerts.fingerprinted(),
        };
        entries.retain(|(alert, _)| id_of(*alert) < below);
        entries.sort_unstable_by_key(|(alert, _)| *alert);

        let lost = if query.records == Selected::Firings { *inner.lost.lock() } else { None };
        Some(Present { entries, lost })
    }

    pub fn next(&mut self, inner: &Inner, query: &Query) -> Option<Record> {
        let now = inner.clock.now();
        let record = |id, fact| Record::Fact(Stamp { node: Arc::clone(&inner.node), id, at: now }, fact);

        while let Some((alert, entry)) = self.entries.pop() {
            let fact = match query.records {
                _ if !query.matches(entry.labels()) => None,
                Selected::Outcomes => outcomes(inner, query, &entry),
                _ => firing(inner, query, &entry, now),
            };
            if let Some(fact) = fact {
                return Some(record(id_of(alert), fact));
            }
        }
        self.lost.take().map(|lost| record(FIRST_ID, Fact::Break(lost)))
    }
}

fn firing(inner: &Inner, query: &Query, entry: &Entry, now: Time) -> Option<Fact> {
    let note = inner.alerts.get()?.present_firing(entry, now)?;
    let last = note.stage.end().unwrap_or(now);
    let is_in_period = query.since <= Some(last) && query.until.is_none_or(|until| note.start <= until);
    let is_beyond = || query.beyond.as_ref().is_some_and(|beyond| beyond.since <= last && beyond.has(note.fingerprint));
    if !is_in_period && !is_beyond() {
        return None;
    }

    let receivers = inner.routes()?(note.fingerprint, &note.labels);
    Some(Fact::Firing(FiringNote { labels: shortened(&note.labels).into_owned(), ..note }, receivers))
}

fn outcomes(inner: &Inner, query: &Query, entry: &Entry) -> Option<Fact> {
    if !query.beyond.as_ref()?.has(entry.fingerprint()) {
        return None;
    }

    let all = inner.present_outcomes.get()?(entry);
    (!all.is_empty()).then_some(Fact::Outcomes(all))
}

/// The id follows from the alert, so that it is the same for each page that a peer asks for.
fn id_of(alert: Fingerprint) -> u64 {
    FIRST_ID + 1 + (alert.0 >> 2)
}
