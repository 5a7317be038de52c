//! Sorts the events of a timeline into the rows of its picture, one for each alert name.

use std::collections::{BTreeSet, HashMap};

use crate::{
    base::clock::Time,
    history::merged::{Event, MergedHistory, What, summary::NameSummary},
};

/// The maximum number of rows.
const ROWS_MAX: usize = 15;

/// The events of one alert name, each from its start to its end.
#[derive(Debug, Default)]
pub struct NameRow {
    pub fired: Vec<(Time, Time)>,
    pub muted: Vec<(Time, Time)>,
    pub sent: Vec<Time>,
    pub failed: Vec<(Time, Time)>,
}

/// Returns the rows of the first names in `summary`, in its order.
pub fn of(history: &MergedHistory, events: &[Event<'_>], summary: &[NameSummary]) -> Vec<NameRow> {
    let names = summary.iter().take(ROWS_MAX).map(|name| name.alertname.as_str());
    let indices: HashMap<&str, usize> = names.zip(0..).collect();
    let mut rows = Vec::from_iter(indices.iter().map(|_| NameRow::default()));

    for event in events {
        let name = |alert| Some(history.alerts.get(&alert)?.labels.get("alertname").unwrap_or_default());
        let concerned = event.alerts().into_iter().filter_map(|alert| indices.get(name(alert)?).copied());
        for index in BTreeSet::from_iter(concerned) {
            let row = &mut rows[index];
            match event.what {
                What::Fired(_, firing) | What::AlreadyFiring(_, firing) => {
                    row.fired.push((event.at, firing.until(history.until)));
                }
                What::Muted(..) => row.muted.push((event.at, event.last)),
                What::Notified(_) | What::Fallback(_) => row.sent.push(event.at),
                What::Failed(..) | What::NeverDelivered(_) => row.failed.push((event.at, event.last)),
                What::Resolved(..) | What::Silence(_) | What::Reloaded(_) => {}
            }
        }
    }
    rows
}
