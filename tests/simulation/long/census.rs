//! Looks into nodes that are at rest: what they hold, and what they have sent.

use std::collections::BTreeMap;

use carillon::{
    app::Node,
    base::{
        clock::Time,
        storage::{DATABASE, Table},
    },
    cluster::sim::Traffic,
    pipeline::coordination::Coordinator,
};

use super::{
    growth::{Figure, Measure},
    life::Scale,
    site::Site,
};
use crate::twin::hosts::Station;

const REPAIRED: &str = "cluster_exchanged_records_total";
/// What is read from `/metrics`.
const METRICS: [(&str, Measure, &str); 8] = [
    ("groups", Measure::Rows, "dispatcher_aggregation_groups"),
    ("indexed silences", Measure::Rows, "silences_matcher_index_size"),
    ("tasks", Measure::Rows, "runtime_tasks"),
    ("queued writes", Measure::Rows, "store_queue_length"),
    ("memory of alerts", Measure::Bytes, "alerts_memory_bytes"),
    ("exchanges", Measure::Events, "cluster_exchanges_total"),
    ("records repaired", Measure::Events, REPAIRED),
    ("state sent", Measure::Traffic, "cluster_messages_sent_size_total{msg_type=\"full_state\"}"),
];

/// The counters as they were last read.
#[derive(Default)]
pub struct Census {
    /// By the start of the process, and the metric.
    counters: BTreeMap<(Time, &'static str), u64>,
    traffic: Traffic,
}

impl Census {
    /// What each node holds now, and what has been counted since the last call.
    pub fn take(&mut self, site: &Site<'_>, scale: Scale, has_start: bool) -> Vec<(Figure, u64)> {
        let mut figures = Vec::new();
        for station in &site.stations {
            figures.extend(inside(station, tables));
            figures.extend(files(station, scale));
            figures.extend(inside(station, |node| self.metrics(node, has_start)));
        }

        let now = site.around.net.traffic();
        let before = std::mem::replace(&mut self.traffic, now);
        figures.push((Measure::Traffic.of("UDP"), now.datagram_bytes - before.datagram_bytes));
        figures.push((Measure::Traffic.of("TCP"), now.stream_bytes - before.stream_bytes));
        figures
    }

    fn metrics(&mut self, node: &Node, has_start: bool) -> Vec<(Figure, u64)> {
        let series = Series::of(node);
        let mut figures = vec![(Measure::Rows.of("series"), series.0.len() as u64)];

        for (name, measure, metric) in METRICS {
            let mut value = series.value(metric);
            if measure.is_summed() {
                value -= self.counters.insert((node.api.started_at, metric), value).unwrap_or(0);
            }

            // A starting node counts an alert once or twice, depending on whose copy comes first. That is no repair.
            if metric != REPAIRED || !has_start {
                figures.push((measure.of(name), value));
            }
        }
        figures
    }
}

/// The lines of a node's `/metrics`, without the common prefix.
pub struct Series(Vec<String>);

impl Series {
    pub fn of(node: &Node) -> Self {
        let text = String::from_utf8(node.api.metrics.scrape().expect("metrics")).expect("text");
        Series(text.lines().filter_map(|line| line.strip_prefix("alertmanager_")).map(str::to_owned).collect())
    }

    pub fn value(&self, metric: &str) -> u64 {
        let value = self.0.iter().find_map(|line| line.strip_prefix(metric)?.strip_prefix(' ')?.parse().ok());
        value.unwrap_or_else(|| panic!("there is no {metric}"))
    }
}

pub fn inside<T>(station: &Station, look: impl FnOnce(&Node) -> T) -> T {
    let process = station.process.as_ref().expect("it runs");
    let node = process.carillon().expect("it has started");
    process.inside(|| look(&node))
}

fn tables(node: &Node) -> Vec<(Figure, u64)> {
    let state = &node.opened.state;
    let view = node.opened.coordinator.as_ref().and_then(Coordinator::view).expect("clustering is on");
    let stored = |table| node.opened.store.load(table).expect("the disk works").len();

    let rows = [
        ("alerts", state.alerts.len()),
        ("tombstones", state.alerts.tombstones()),
        ("silences", state.silences.all().len()),
        ("log entries", state.nflog.len()),
        ("log histories", state.nflog.all().iter().map(|(_, entry)| entry.histories().len()).sum()),
        ("digest keys", state.replica().digest_keys()),
        ("peers", view.peer_table_len),
        ("stored alerts", stored(Table::Alerts)),
        ("stored silences", stored(Table::Silences)),
        ("stored log entries", stored(Table::Log)),
    ];
    rows.map(|(name, count)| (Measure::Rows.of(name), count as u64)).into()
}

/// A directory counts as one file.
fn files(station: &Station, scale: Scale) -> BTreeMap<Figure, u64> {
    let mut sizes = BTreeMap::new();
    for (path, bytes) in station.disk.sizes() {
        let name = path.split('/').next().unwrap_or_default();
        let measure = match name {
            DATABASE => Measure::Database,
            // By default the log keeps 15 days, and up to two more in its oldest and newest file.
            "decisions" if scale == Scale::Defaults => Measure::LateBytes,
            _ => Measure::Bytes,
        };
        *sizes.entry(measure.of(&format!("file {name}"))).or_default() += bytes as u64;
    }
    sizes
}
