//! The cluster's metrics, with Alertmanager's names (docs/reference/metrics.md).

use prometheus::{
    Gauge, GaugeVec, Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts,
    Registry, core::Collector,
};

/// The metrics of the cluster. They are registered only when clustering is enabled.
#[derive(Clone)]
pub struct ClusterMetrics {
    pub peer_info: IntGaugeVec,
    pub members: IntGauge,
    pub peer_position: IntGauge,
    pub health_score: IntGauge,
    pub failed_peers: IntGauge,
    pub peers_joined_total: IntCounter,
    pub peers_left_total: IntCounter,
    pub peers_update_total: IntCounter,
    pub peer_name_conflicts_total: IntCounter,
    pub reconnections_total: IntCounter,
    pub reconnections_failed_total: IntCounter,
    pub refresh_join_total: IntCounter,
    pub refresh_join_failed_total: IntCounter,
    pub alive_messages_total: IntCounterVec,
    pub pings_seconds: HistogramVec,
    pub messages_received_total: IntCounterVec,
    pub messages_received_size_total: IntCounterVec,
    pub messages_sent_total: IntCounterVec,
    pub messages_sent_size_total: IntCounterVec,
    pub messages_queued: IntGauge,
    pub messages_pruned_total: IntCounter,
    pub oversized_sent_total: IntCounterVec,
    pub oversized_failure_total: IntCounterVec,
    pub oversized_dropped_total: IntCounterVec,
    // The following metrics exist only in Carillon.
    /// Counts the packets and streams that were rejected as not from this cluster, by `reason`.
    pub strangers_total: IntCounterVec,
    /// Counts the messages and records from members that could not be decoded.
    pub malformed_total: IntCounter,
    /// Counts the messages and streams that were dropped because a limit was reached, by `limit`.
    pub limit_reached_total: IntCounterVec,
    pub packets_sent_total: IntCounter,
    pub packets_sent_bytes_total: IntCounter,
    pub packets_received_total: IntCounter,
    pub packets_received_bytes_total: IntCounter,
    pub stream_sent_bytes_total: IntCounter,
    pub stream_received_bytes_total: IntCounter,
    /// Counts the changed records that were sent again over TCP because a peer had not acknowledged them.
    pub deltas_resent_total: IntCounter,
    pub exchanges_total: IntCounter,
    pub exchange_seconds: Histogram,
    pub exchanged_records_total: IntCounter,
    pub gaps_total: IntCounter,
    pub settled: IntGauge,
    /// Whether each `peer` is live (1) or down (0).
    pub peer_up: IntGaugeVec,
    /// Whether each `peer` is reachable, for each `protocol` (`udp` or `tcp`).
    pub peer_reachable: IntGaugeVec,
    pub peer_lag: IntGaugeVec,
    pub peer_clock_offset_seconds: GaugeVec,
    pub clock_correction_seconds: Gauge,
    pub alertmanagers: IntGauge,
    /// Counts the reads of an Alertmanager's state, by `result`: `success`, `failure` or `skipped`.
    pub alertmanager_reads_total: IntCounterVec,
    pub tls: TlsMetrics,
}

/// The metrics of the TLS transport. [`ClusterMetrics::register_tls`] registers them only when TLS is used.
#[derive(Clone)]
pub struct TlsMetrics {
    pub packet_bytes_sent_total: IntCounter,
    pub packet_bytes_received_total: IntCounter,
    pub stream_connections_sent_total: IntCounter,
    pub stream_connections_received_total: IntCounter,
    pub read_errors_total: IntCounter,
    /// Counts the failed writes, by `connection_type`: `packet` or `stream`.
    pub write_errors_total: IntCounterVec,
}

impl TlsMetrics {
    fn new(m: &MetricFactory<'_>) -> Self {
        let counter = |name: &str, help: &str| m.counter(&format!("tls_transport_{name}_total"), help);
        TlsMetrics {
            packet_bytes_sent_total: counter(
                "packet_bytes_sent",
                "Bytes of messages sent over lasting TLS connections.",
            ),
            packet_bytes_received_total: counter(
                "packet_bytes_received",
                "Bytes of messages received over lasting TLS connections.",
            ),
            stream_connections_sent_total: counter("stream_connections_sent", "TLS connections made to peers."),
            stream_connections_received_total: counter("stream_connections_received", "TLS connections made by peers."),
            read_errors_total: counter("read_errors", "Errors in reading from TLS connections."),
            write_errors_total: m.counters(
                "tls_transport_write_errors_total",
                &["connection_type"],
                "Errors in writing to TLS connections.",
            ),
        }
    }
}

/// The value of the metrics' `msg_type` label for a full state exchange, as in Alertmanager. `UPDATE` is the value for
/// single changes.
pub(super) const FULL_STATE: &str = "full_state";
pub(super) const UPDATE: &str = "update";
const LIMITS: [&str; 9] = [
    "calls",
    "commands",
    "memberlist_queue",
    "memberlist_state",
    "memberlist_table",
    "questions",
    "record",
    "stream_queue",
    "streams",
];
pub(super) const REJECTION_REASONS: [&str; 5] = ["foreign", "label", "seal", "tls", "version"];

struct MetricFactory<'a>(&'a Registry);

#[allow(clippy::expect_used, reason = "names and labels are constants of this file, checked by the test below")]
impl MetricFactory<'_> {
    fn add<C: Collector + Clone + 'static>(&self, collector: Result<C, prometheus::Error>) -> C {
        let collector = collector.expect("a valid metric");
        // If two nodes share a registry, only the first node's metric is registered.
        let _ = self.0.register(Box::new(collector.clone()));
        collector
    }

    fn counter(&self, name: &str, help: &str) -> IntCounter {
        self.add(IntCounter::new(format!("alertmanager_{name}"), help))
    }

    fn counters(&self, name: &str, labels: &[&str], help: &str) -> IntCounterVec {
        self.add(IntCounterVec::new(Opts::new(format!("alertmanager_{name}"), help), labels))
    }

    fn gauge(&self, name: &str, help: &str) -> IntGauge {
        self.add(IntGauge::new(format!("alertmanager_{name}"), help))
    }

    fn gauges(&self, name: &str, labels: &[&str], help: &str) -> IntGaugeVec {
        self.add(IntGaugeVec::new(Opts::new(format!("alertmanager_{name}"), help), labels))
    }
}

impl ClusterMetrics {
    /// Creates the labelled series that dashboards expect from the start, for this node's `name` and for each kind of
    /// record in `state`.
    pub(super) fn create_series(&self, name: &str, state: &dyn super::State) {
        self.peer_info.with_label_values(&[name]).set(1);
        self.alive_messages_total.with_label_values(&[name]);

        for kind in state.kinds() {
            for counters in [&self.oversized_sent_total, &self.oversized_failure_total, &self.oversized_dropped_total] {
                counters.with_label_values(&[state.name(kind)]);
            }
        }
    }

    /// Registers the metrics of the TLS transport.
    pub fn register_tls(&self, registry: &Registry) {
        let TlsMetrics {
            packet_bytes_sent_total,
            packet_bytes_received_total,
            stream_connections_sent_total,
            stream_connections_received_total,
            read_errors_total,
            write_errors_total,
        } = self.tls.clone();
        let counters = [
            packet_bytes_sent_total,
            packet_bytes_received_total,
            stream_connections_sent_total,
            stream_connections_received_total,
            read_errors_total,
        ];

        for counter in counters {
            let _ = registry.register(Box::new(counter));
        }
        let _ = registry.register(Box::new(write_errors_total));
    }

    #[must_use]
    pub fn new(registry: &Registry) -> Self {
        let m = MetricFactory(registry);
        let types = |name: &str, help: &str| {
            let counters = m.counters(name, &["msg_type"], help);
            for kind in [FULL_STATE, UPDATE] {
                counters.with_label_values(&[kind]);
            }
            counters
        };
        let pings = HistogramOpts::new("alertmanager_cluster_pings_seconds", "Round trips of probes.")
            .buckets(vec![0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5]);

        let rejected_traffic = m.counters(
            "cluster_strangers_total",
            &["reason"],
            "Packets and streams rejected as not from this cluster.",
        );
        for reason in REJECTION_REASONS {
            rejected_traffic.with_label_values(&[reason]);
        }

        let limits = m.counters("cluster_limit_reached_total", &["limit"], "Messages and streams dropped at a limit.");
        for limit in LIMITS {
            limits.with_label_values(&[limit]);
        }

        let reads = m.counters(
            "cluster_alertmanager_reads_total",
            &["result"],
            "Reads of an Alertmanager's state before a notification.",
        );
        for result in ["success", "failure", "skipped"] {
            reads.with_label_values(&[result]);
        }

        ClusterMetrics {
            peer_info: m.gauges("cluster_peer_info", &["peer"], "1 for the name of this node."),
            members: m.gauge("cluster_members", "Live members, this node included."),
            peer_position: m.gauge("peer_position", "Position of this node among the live members, by name."),
            health_score: m.gauge(
                "cluster_health_score",
                "0 if this node's timers run on time, higher if they were recently late.",
            ),
            failed_peers: m.gauge("cluster_failed_peers", "Known or configured peers that are unreachable."),
            peers_joined_total: m.counter("cluster_peers_joined_total", "Members that joined."),
            peers_left_total: m.counter("cluster_peers_left_total", "Members that left or failed."),
            peers_update_total: m.counter("cluster_peers_update_total", "Members that changed address or generation."),
            peer_name_conflicts_total: m
                .counter("cluster_peer_name_conflicts_total", "Nodes refused since a live one has their name."),
            reconnections_total: m.counter("cluster_reconnections_total", "Lost members that were reached again."),
            reconnections_failed_total: m
                .counter("cluster_reconnections_failed_total", "Failed attempts to reach a lost member."),
            refresh_join_total: m.counter("cluster_refresh_join_total", "Configured peers that were joined."),
            refresh_join_failed_total: m
                .counter("cluster_refresh_join_failed_total", "Failed attempts to join a configured peer."),
            alive_messages_total: m.counters("cluster_alive_messages_total", &["peer"], "Handshakes with each peer."),
            pings_seconds: m.add(HistogramVec::new(pings, &["peer"])),
            messages_received_total: types("cluster_messages_received_total", "Messages of state received."),
            messages_received_size_total: types("cluster_messages_received_size_total", "Bytes of state received."),
            messages_sent_total: types("cluster_messages_sent_total", "Messages of state sent."),
            messages_sent_size_total: types("cluster_messages_sent_size_total", "Bytes of state sent."),
            messages_queued: m.gauge("cluster_messages_queued", "Deltas in the gossip queue."),
            messages_pruned_total: m.counter(
                "cluster_messages_pruned_total",
                "Deltas dropped from a full queue; a state exchange follows.",
            ),
            oversized_sent_total: m.counters("oversized_gossip_message_sent_total", &["key"], "Batches sent over TCP."),
            oversized_failure_total: m.counters(
                "oversized_gossip_message_failure_total",
                &["key"],
                "Streams to peers that failed.",
            ),
            oversized_dropped_total: m.counters(
                "oversized_gossip_message_dropped_total",
                &["key"],
                "Batches dropped at a full queue; they are sent again.",
            ),
            strangers_total: rejected_traffic,
            malformed_total: m.counter("cluster_malformed_total", "Messages of members that could not be read."),
            limit_reached_total: limits,
            packets_sent_total: m.counter("cluster_packets_sent_total", "Datagrams sent."),
            packets_sent_bytes_total: m.counter("cluster_packets_sent_bytes_total", "Bytes of datagrams sent."),
            packets_received_total: m.counter("cluster_packets_received_total", "Datagrams received."),
            packets_received_bytes_total: m
                .counter("cluster_packets_received_bytes_total", "Bytes of datagrams received."),
            stream_sent_bytes_total: m.counter("cluster_stream_sent_bytes_total", "Bytes of streams sent."),
            stream_received_bytes_total: m.counter("cluster_stream_received_bytes_total", "Bytes of streams received."),
            deltas_resent_total: m.counter("cluster_deltas_resent_total", "Deltas sent again over TCP."),
            exchanges_total: m.counter("cluster_exchanges_total", "Exchanges of state."),
            exchange_seconds: m.add(Histogram::with_opts(HistogramOpts::new(
                "alertmanager_cluster_exchange_seconds",
                "Time of one exchange of state.",
            ))),
            exchanged_records_total: m
                .counter("cluster_exchanged_records_total", "Records changed by state exchanges."),
            gaps_total: m.counter("cluster_gaps_total", "How often this node was paused for over a second."),
            settled: m.gauge("cluster_settled", "1 when state has been exchanged with the peers."),
            peer_up: m.gauges("cluster_peer_up", &["peer"], "1 for each live peer, 0 for one that is down."),
            peer_reachable: m.gauges(
                "cluster_peer_reachable",
                &["peer", "protocol"],
                "0 if the peer is known to be unreachable by this protocol.",
            ),
            peer_lag: m.gauges(
                "cluster_peer_unacknowledged_deltas",
                &["peer"],
                "Deltas that a peer has not acknowledged.",
            ),
            peer_clock_offset_seconds: m.add(GaugeVec::new(
                Opts::new("alertmanager_cluster_peer_clock_offset_seconds", "A peer's clock minus this node's."),
                &["peer"],
            )),
            clock_correction_seconds: m.add(Gauge::new(
                "alertmanager_cluster_clock_correction_seconds",
                "Offset from this node's clock to that of the majority.",
            )),
            alertmanagers: m.gauge("cluster_alertmanagers", "Live members that run Alertmanager."),
            alertmanager_reads_total: reads,
            tls: TlsMetrics::new(&MetricFactory(&Registry::new())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_metrics_exist_only_with_tls() {
        let registry = Registry::new();
        let metrics = ClusterMetrics::new(&registry);
        let count = || registry.gather().iter().filter(|family| family.name().contains("_tls_transport_")).count();
        assert_eq!(count(), 0);

        metrics.register_tls(&registry);
        metrics.tls.write_errors_total.with_label_values(&["packet"]).inc();
        assert_eq!(count(), 6);
    }

    #[test]
    fn new_metrics_are_registered_under_alertmanagers_names() {
        let registry = Registry::new();
        let metrics = ClusterMetrics::new(&registry);
        metrics.peer_info.with_label_values(&["a"]).set(1);

        let names: Vec<_> = registry.gather().iter().map(|family| family.name().to_owned()).collect();
        assert!(names.contains(&"alertmanager_cluster_members".to_owned()));
        assert!(names.contains(&"alertmanager_cluster_peer_info".to_owned()));
    }
}
