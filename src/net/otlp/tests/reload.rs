//! Reloads that add, change or remove the `tracing` section.

use prometheus::Registry;

use super::{
    collector::Mock,
    export::{applied, exporting, one_span, section},
};
use crate::{
    base::clock::Clock,
    net::{
        http_client::tests::support::options,
        otlp::{TracingClient, TracingConfig},
        settings::{HeaderValueSource, TextSource, TlsConfig},
    },
};

#[tokio::test]
async fn queued_spans_go_to_the_old_collector_and_later_ones_to_the_new() {
    let old = Mock::start().await;
    let new = Mock::start().await;
    let (export, _) = applied(&section(TracingClient::Grpc, &old));

    one_span(&export, "before");
    let lasting = export.tracer.root("lasting", Clock::system().now());

    export.apply(Some(&section(TracingClient::Http, &new)), &options()).unwrap();
    one_span(&export, "after");
    drop(lasting);
    export.close().await;

    assert_eq!(old.names(), ["before"]);
    assert_eq!(new.names(), ["after", "lasting"]);
}

#[tokio::test]
async fn an_unusable_section_leaves_the_old_one_active() {
    let mock = Mock::start().await;
    let good = section(TracingClient::Grpc, &mock);
    let (export, _) = applied(&good);

    let file = HeaderValueSource::File("/f".into());
    let no_ca = TlsConfig { ca: Some(TextSource::File("/no/ca".into())), ..TlsConfig::default() };
    for (bad, why) in [
        (
            TracingConfig { headers: vec![("X-A".to_owned(), vec![file])], ..good.clone() },
            "failed to build a new tracer provider: header files are not supported for tracing configuration: header \"X-A\"",
        ),
        (
            TracingConfig { endpoint: "http://x:1".to_owned(), ..good.clone() },
            "failed to build a new tracer provider: tracing endpoint must be host:port, but got \"http://x:1\"",
        ),
        (
            TracingConfig { insecure: false, tls: no_ca, ..good.clone() },
            "failed to build a new tracer provider: unable to read CA cert: unable to read file /no/ca: open /no/ca: \
             no such file or directory",
        ),
    ] {
        for client in [TracingClient::Grpc, TracingClient::Http] {
            let error = export.apply(Some(&TracingConfig { client, ..bad.clone() }), &options()).unwrap_err();
            assert_eq!(error.to_string(), why);
        }
    }

    one_span(&export, "a");
    export.close().await;
    assert_eq!(mock.names(), ["a"]);
}

#[tokio::test]
async fn without_a_section_nothing_is_recorded_any_more() {
    let mock = Mock::start().await;
    let (export, _) = applied(&section(TracingClient::Grpc, &mock));
    assert!(export.tracer.is_on());

    export.apply(None, &options()).unwrap();
    assert!(!export.tracer.is_on());
    one_span(&export, "a");

    // Tracing can be turned on again.
    export.apply(Some(&section(TracingClient::Grpc, &mock)), &options()).unwrap();
    one_span(&export, "b");
    export.close().await;
    assert_eq!(mock.names(), ["b"]);
    one_span(&export, "c");
}

#[tokio::test]
async fn the_same_section_again_changes_nothing() {
    let mock = Mock::start().await;
    let registry = Registry::new();
    let export = exporting(&registry);
    assert!(registry.gather().is_empty(), "no metrics where there is nothing to count");

    let same = section(TracingClient::Grpc, &mock);
    export.apply(Some(&same), &options()).unwrap();
    one_span(&export, "a");
    export.apply(Some(&same), &options()).unwrap();
    one_span(&export, "b");
    export.close().await;

    assert_eq!(mock.received().len(), 1, "one exporter has both");
    assert_eq!(mock.names(), ["a", "b"]);
}
