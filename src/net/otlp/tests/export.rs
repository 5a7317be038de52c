//! Export, retries and lost spans.

use std::time::Duration;

use prometheus::Registry;

use super::collector::{Mock, Reply};
use crate::{
    base::{clock::Clock, random::Random},
    net::{
        http_client::tests::support::{Authority, options, server_config},
        otlp::{Service, TraceExport, TracingClient, TracingConfig},
        settings::{HeaderValueSource, Secret, TlsConfig},
        trace::{QUEUE_MAX, Tracer},
    },
};

pub(super) fn section(client: TracingClient, mock: &Mock) -> TracingConfig {
    TracingConfig {
        client,
        endpoint: mock.address.to_string(),
        sampling_fraction: 1.0,
        insecure: true,
        tls: TlsConfig::default(),
        headers: Vec::new(),
        gzip: false,
        timeout: None,
    }
}

const BOTH: [TracingClient; 2] = [TracingClient::Grpc, TracingClient::Http];

/// Returns an exporter with `config` applied, and the registry of its metrics.
pub(super) fn applied(config: &TracingConfig) -> (TraceExport, Registry) {
    let registry = Registry::new();
    let export = exporting(&registry);
    export.apply(Some(config), &options()).unwrap();
    (export, registry)
}

/// Returns an exporter that has no configuration yet.
pub(super) fn exporting(registry: &Registry) -> TraceExport {
    let clock = Clock::system();
    let random = Random::seeded(3);
    let service = Service { version: "1.2.3", instance: "node-a" };
    TraceExport::new(&Tracer::new(&clock, &random), service, &clock, &random, registry)
}

pub(super) fn one_span(export: &TraceExport, name: &'static str) {
    drop(export.tracer.root(name, Clock::system().now()));
}

/// Returns the numbers of spans that were exported, lost in the queue, and lost at the collector.
pub(super) fn counts(registry: &Registry) -> [u64; 3] {
    let text = prometheus::TextEncoder::new().encode_to_string(&registry.gather()).unwrap();
    ["exported_total ", "lost_total{reason=\"queue\"} ", "lost_total{reason=\"collector\"} "].map(|name| {
        let line = text.lines().find_map(|line| line.strip_prefix(&format!("alertmanager_tracing_spans_{name}")));
        line.map_or(0, |count| count.parse().unwrap())
    })
}

#[tokio::test]
async fn spans_are_sent_by_grpc_and_http_with_and_without_gzip() {
    for client in BOTH {
        for gzip in [false, true] {
            let mock = Mock::start().await;
            let plain = HeaderValueSource::Plain("acme".to_owned());
            let secret = HeaderValueSource::Secret(Secret("Bearer x".into()));
            let headers = vec![("X-Tenant".to_owned(), vec![plain]), ("Authorization".to_owned(), vec![secret])];
            let (export, registry) = applied(&TracingConfig { gzip, headers, ..section(client, &mock) });

            one_span(&export, "a");
            one_span(&export, "b");
            export.close().await;

            let [received] = mock.received().try_into().unwrap();
            let path = match client {
                TracingClient::Grpc => "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
                TracingClient::Http => "/v1/traces",
            };
            assert_eq!(received.path, path);
            for (name, value) in
                [("x-tenant", "acme"), ("authorization", "Bearer x"), ("user-agent", "Alertmanager/1.2.3")]
            {
                assert_eq!(received.headers[name], value);
            }

            assert_eq!(mock.names(), ["a", "b"]);
            for (key, value) in
                [("service.name", "alertmanager"), ("service.version", "1.2.3"), ("service.instance.id", "node-a")]
            {
                assert!(received.resource.contains(&(key.to_owned(), value.to_owned())), "{:?}", received.resource);
            }
            assert_eq!(counts(&registry), [2, 0, 0]);
        }
    }
}

#[tokio::test]
async fn tls_config_provides_the_ca_and_the_client_certificate() {
    let authority = Authority::new();
    let client = authority.identity("carillon");

    for kind in BOTH {
        let identity = authority.identity("collector.example");
        let mock = Mock::with_tls(Some(server_config(&identity, Some(&authority)))).await;
        let tls = TlsConfig {
            server_name: "collector.example".to_owned(),
            cert: Some(crate::net::settings::TextSource::Inline(client.cert.clone())),
            key: Some(crate::net::settings::SecretSource::Inline(Secret(client.key.as_str().into()))),
            ..authority.tls()
        };
        let (export, _) = applied(&TracingConfig { insecure: false, tls, ..section(kind, &mock) });
        one_span(&export, "a");
        export.close().await;
        assert_eq!(mock.names(), ["a"]);

        // A collector of another authority receives no spans.
        let tls = TlsConfig { server_name: "collector.example".to_owned(), ..Authority::new().tls() };
        let (export, _) = applied(&TracingConfig { insecure: false, tls, ..section(kind, &mock) });
        one_span(&export, "b");
        export.close().await;
        assert_eq!(mock.names(), ["a"]);
    }
}

#[tokio::test]
async fn temporary_failures_are_retried_and_permanent_ones_lose_the_batch() {
    for (client, passing, lasting) in [
        (TracingClient::Grpc, Reply::Grpc(14, "away"), Reply::Grpc(3, "no%20good")),
        (TracingClient::Grpc, Reply::GrpcAtOnce(14), Reply::GrpcAtOnce(16)),
        (TracingClient::Grpc, Reply::Http(503), Reply::Http(404)),
        (TracingClient::Http, Reply::Http(503), Reply::Http(400)),
        (TracingClient::Http, Reply::HttpLater("1"), Reply::Http(401)),
    ] {
        let mock = Mock::start().await;
        let (export, registry) = applied(&section(client, &mock));
        mock.replies([passing.clone()]);
        one_span(&export, "a");
        export.close().await;
        assert_eq!(mock.names(), ["a", "a"], "{passing:?}");
        assert_eq!(counts(&registry), [1, 0, 0]);

        mock.replies([lasting.clone()]);
        let (export, registry) = applied(&section(client, &mock));
        one_span(&export, "b");
        export.close().await;
        assert_eq!(mock.names(), ["a", "a", "b"], "{lasting:?}");
        assert_eq!(counts(&registry), [0, 0, 1]);
    }
}

#[tokio::test]
async fn a_partial_success_counts_the_rejected_spans() {
    for client in BOTH {
        let mock = Mock::start().await;
        mock.replies([Reply::Partly(1)]);
        let (export, registry) = applied(&section(client, &mock));

        one_span(&export, "a");
        one_span(&export, "b");
        export.close().await;
        assert_eq!(counts(&registry), [1, 0, 1]);
    }
}

#[tokio::test]
async fn a_timeout_is_retried() {
    for client in BOTH {
        let mock = Mock::start().await;
        mock.replies([Reply::Nothing]);
        let timeout = Some(Duration::from_millis(50));
        let (export, registry) = applied(&TracingConfig { timeout, ..section(client, &mock) });

        one_span(&export, "a");
        export.close().await;
        assert_eq!((mock.names().len(), counts(&registry)), (2, [1, 0, 0]));
    }
}

#[tokio::test]
async fn a_hanging_collector_does_not_block_shutdown() {
    let mock = Mock::start().await;
    mock.replies([Reply::Nothing, Reply::Nothing]);
    let (export, _) = applied(&section(TracingClient::Grpc, &mock));
    one_span(&export, "a");

    let began = Clock::system().monotonic();
    export.close().await;
    let took = began.elapsed();
    assert!((Duration::from_secs(5)..Duration::from_secs(8)).contains(&took), "{took:?}");
}

#[tokio::test]
async fn many_spans_go_in_batches_on_one_connection_without_waiting() {
    let mock = Mock::start().await;
    let (export, registry) = applied(&section(TracingClient::Grpc, &mock));
    for _ in 0..1100 {
        one_span(&export, "a");
    }

    let began = Clock::system().monotonic();
    while mock.names().len() < 1024 {
        tokio::time::sleep(Duration::from_millis(10)).await;
        assert!(began.elapsed() < Duration::from_secs(4), "whole batches do not wait");
    }
    assert_eq!(mock.received().iter().map(|received| received.spans.len()).collect::<Vec<_>>(), [512, 512]);

    export.close().await;
    assert_eq!((mock.names().len(), counts(&registry)), (1100, [1100, 0, 0]));
}

#[tokio::test]
async fn when_too_many_wait_the_oldest_are_dropped_and_counted() {
    let mock = Mock::start().await;
    let (export, registry) = applied(&section(TracingClient::Http, &mock));

    one_span(&export, "old");
    // No task runs meanwhile: the test's runtime has one thread.
    for _ in 0..QUEUE_MAX {
        one_span(&export, "new");
    }
    export.close().await;

    assert!(!mock.names().contains(&"old".to_owned()));
    assert_eq!(counts(&registry), [QUEUE_MAX as u64, 1, 0]);
}
