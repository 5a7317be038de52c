//! The `process_*` metrics, read from `/proc` at each scrape. Values that cannot be read are left out.

use std::{collections::HashMap, fs};

use prometheus::{
    core::{Collector, Desc},
    proto::{self, MetricType},
};

use crate::base::{clock::Time, files::read_kernel_file};

/// The number of clock ticks per second, in which `/proc` gives CPU times. It is the same on every architecture.
const TICKS_PER_SECOND: f64 = 100.0;

#[derive(Clone, Debug)]
pub(super) struct ProcessMetrics {
    descs: Vec<Desc>,
    started: f64,
}

/// The name, type and help text of each process metric.
const FAMILIES: [(&str, MetricType, &str); 9] = [
    ("process_cpu_seconds_total", MetricType::COUNTER, "User and system CPU time spent, in seconds."),
    ("process_max_fds", MetricType::GAUGE, "Limit of open file descriptors."),
    ("process_network_receive_bytes_total", MetricType::COUNTER, "Bytes received over the network, all interfaces."),
    ("process_network_transmit_bytes_total", MetricType::COUNTER, "Bytes sent over the network, all interfaces."),
    ("process_open_fds", MetricType::GAUGE, "Open file descriptors."),
    ("process_resident_memory_bytes", MetricType::GAUGE, "Resident memory."),
    ("process_start_time_seconds", MetricType::GAUGE, "Start of the process, Unix time."),
    ("process_virtual_memory_bytes", MetricType::GAUGE, "Virtual memory."),
    ("process_virtual_memory_max_bytes", MetricType::GAUGE, "Limit of virtual memory."),
];

impl ProcessMetrics {
    pub(super) fn new(started: Time) -> Self {
        let descs = FAMILIES
            .iter()
            .filter_map(|(name, _, help)| {
                Desc::new((*name).to_owned(), (*help).to_owned(), Vec::new(), HashMap::new()).ok()
            })
            .collect();

        #[allow(clippy::cast_precision_loss, reason = "milliseconds fit")]
        let started = started.timestamp_millis() as f64 / 1e3;
        ProcessMetrics { descs, started }
    }

    /// Returns the current value of each of the [`FAMILIES`], in their order.
    fn values(&self) -> [Option<f64>; FAMILIES.len()] {
        let stat = read_kernel_file("/proc/self/stat").unwrap_or_default();
        let status = read_kernel_file("/proc/self/status").unwrap_or_default();
        let limits = read_kernel_file("/proc/self/limits").unwrap_or_default();
        let dev = read_kernel_file("/proc/self/net/dev");

        [
            cpu_seconds(&stat),
            limit(&limits, "Max open files"),
            dev.as_deref().map(|dev| network(dev, 0)),
            dev.as_deref().map(|dev| network(dev, 8)),
            open_files(),
            kib(&status, "VmRSS:"),
            Some(self.started),
            kib(&status, "VmSize:"),
            limit(&limits, "Max address space"),
        ]
    }
}

impl Collector for ProcessMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.descs.iter().collect()
    }

    fn collect(&self) -> Vec<proto::MetricFamily> {
        let measured = FAMILIES.iter().zip(self.values());
        measured.filter_map(|((name, kind, help), value)| Some(family(name, *kind, help, value?))).collect()
    }
}

fn family(name: &str, kind: MetricType, help: &str, value: f64) -> proto::MetricFamily {
    let mut metric = proto::Metric::default();
    if kind == MetricType::COUNTER {
        let mut counter = proto::Counter::default();
        counter.set_value(value);
        metric.set_counter(counter);
    } else {
        let mut gauge = proto::Gauge::default();
        gauge.set_value(value);
        metric.set_gauge(gauge);
    }

    let mut family = proto::MetricFamily::default();
    family.set_name(name.to_owned());
    family.set_help(help.to_owned());
    family.set_field_type(kind);
    family.set_metric(vec![metric]);
    family
}

/// Returns the user plus system CPU time from `stat`, the text of `/proc/PID/stat` (fields 14 and 15). Fields are
/// counted from the last `)`, because the command in field 2 may contain spaces and brackets.
fn cpu_seconds(stat: &str) -> Option<f64> {
    let mut fields = stat.rsplit_once(')')?.1.split_ascii_whitespace().skip(11);
    let user: f64 = fields.next()?.parse().ok()?;
    let system: f64 = fields.next()?.parse().ok()?;
    Some((user + system) / TICKS_PER_SECOND)
}

/// Returns the soft limit `name` from `limits`, the text of `/proc/PID/limits`. "unlimited" becomes the largest `u64`,
/// as in Alertmanager.
fn limit(limits: &str, name: &str) -> Option<f64> {
    let soft = limits.lines().find_map(|line| line.strip_prefix(name))?.split_ascii_whitespace().next()?;
    #[allow(clippy::cast_precision_loss, reason = "the largest value stands for unlimited")]
    if soft == "unlimited" { Some(u64::MAX as f64) } else { soft.parse().ok() }
}

fn open_files() -> Option<f64> {
    u32::try_from(fs::read_dir("/proc/self/fd").ok()?.count()).ok().map(f64::from)
}

fn kib(status: &str, name: &str) -> Option<f64> {
    let value = status.lines().find_map(|line| line.strip_prefix(name))?.split_ascii_whitespace().next()?;
    value.parse::<f64>().ok().map(|kib| kib * 1024.0)
}

/// Returns the sum of one `column` over all interfaces in `dev`, the text of `/proc/PID/net/dev`.
fn network(dev: &str, column: usize) -> f64 {
    let columns = dev
        .lines()
        .filter_map(|line| line.split_once(':')?.1.split_ascii_whitespace().nth(column)?.parse::<f64>().ok());
    columns.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn each_value_stands_under_its_own_name() {
        let families = ProcessMetrics::new(Time::UNIX_EPOCH + chrono::TimeDelta::seconds(7)).collect();
        let gauge = |name: &str| {
            let family = families.iter().find(|family| family.name() == format!("process_{name}")).unwrap();
            family.get_metric()[0].get_gauge().get_value()
        };

        assert_eq!(families.len(), FAMILIES.len());
        assert!((gauge("start_time_seconds") - 7.0).abs() < f64::EPSILON);
        assert!([3.0, gauge("open_fds"), gauge("max_fds")].is_sorted());
        let memory = ["resident_memory_bytes", "virtual_memory_bytes", "virtual_memory_max_bytes"].map(gauge);
        assert!(memory[0] > 1e6 && memory.is_sorted(), "{memory:?}");
    }

    #[test]
    fn cpu_time_is_found_behind_a_command_with_brackets() {
        let stat = "7 (a) b) S 1 2 3 4 5 6 7 8 9 10 150 50 0 0";
        assert_eq!(cpu_seconds(stat), Some(2.0));
    }

    #[test]
    fn an_unlimited_resource_limit_is_reported_as_a_huge_number() {
        let limits = "Limit  Soft Hard Units\nMax open files            1024                 4096                 files\nMax address space         unlimited            unlimited            bytes\n";
        assert_eq!(limit(limits, "Max open files"), Some(1024.0));
        assert!(limit(limits, "Max address space").is_some_and(|v| v > 1e19));
    }
}
