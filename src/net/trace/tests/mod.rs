//! Tests of spans, and helpers for the span tests of other modules.

mod requests;

use std::{collections::BTreeMap, sync::Arc};

use super::{
    Context, Queue, Tracer,
    wire::{self, Value},
};
use crate::base::{clock::Clock, random::Random};

/// A span as the collector would get it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RecordedSpan {
    pub name: String,
    pub trace: Vec<u8>,
    pub span: Vec<u8>,
    pub parent: Vec<u8>,
    pub kind: i32,
    /// The span's duration in seconds.
    pub took: f64,
    /// The attributes, with their values converted to text.
    pub attributes: BTreeMap<String, String>,
    pub events: Vec<String>,
    /// The message of the error status, or `None` if the span succeeded.
    pub failure: Option<String>,
    /// Whether the span's parent is in another process.
    pub is_remote: bool,
    pub state: String,
}

impl RecordedSpan {
    pub fn is_child_of(&self, other: &RecordedSpan) -> bool {
        self.trace == other.trace && self.parent == other.span
    }

    pub fn attribute(&self, key: &str) -> &str {
        self.attributes.get(key).map_or("", String::as_str)
    }
}

impl From<wire::Span> for RecordedSpan {
    fn from(span: wire::Span) -> Self {
        let text = |attribute: wire::KeyValue| {
            let value = match attribute.value.unwrap().value.unwrap() {
                Value::Text(text) => text,
                Value::Bool(is) => is.to_string(),
                Value::Int(number) => number.to_string(),
            };
            (attribute.key, value)
        };

        RecordedSpan {
            name: span.name,
            trace: span.trace_id,
            span: span.span_id,
            parent: span.parent_span_id,
            kind: span.kind,
            took: (span.end_time_unix_nano - span.start_time_unix_nano) as f64 / 1e9,
            attributes: span.attributes.into_iter().map(text).collect(),
            events: span.events.into_iter().map(|event| event.name).collect(),
            failure: span.status.map(|status| status.message),
            is_remote: span.flags & 1 << 9 != 0,
            state: span.trace_state,
        }
    }
}

/// Gives a test access to the spans that a tracer has recorded, in place of a collector.
#[derive(Clone)]
pub(crate) struct Recorder(Arc<Queue>);

impl Recorder {
    /// Removes and returns the finished spans, in the order of their ends.
    pub fn take(&self) -> Vec<RecordedSpan> {
        self.0.take(usize::MAX).into_iter().map(RecordedSpan::from).collect()
    }

    pub fn names(&self) -> Vec<String> {
        self.take().into_iter().map(|recorded| recorded.name).collect()
    }
}

/// Returns a tracer that samples `fraction` of new traces, and the `Recorder` with its spans.
pub(crate) fn recording_tracer(clock: &Clock, fraction: f64) -> (Tracer, Recorder) {
    let tracer = tracer(clock);
    let queue = Arc::new(Queue::default());
    tracer.record(Arc::clone(&queue), fraction);
    (tracer, Recorder(queue))
}

fn tracer(clock: &Clock) -> Tracer {
    Tracer::new(clock, &Random::seeded(3))
}

/// Returns the context of a span in another process.
pub(crate) fn remote_context(sampled: bool) -> Context {
    Context { trace: [7; 16], span: [8; 8], sampled, state: None }
}

#[tokio::test(start_paused = true)]
async fn spans_within_spans_make_a_tree() {
    let clock = Clock::simulated(crate::base::clock::Time::from_timestamp(1_800_000_000, 0).unwrap());
    let (tracer, recorder) = recording_tracer(&clock, 1.0);

    let root = tracer.root("root", clock.now());
    root.set("count", 3_usize);
    root.enter(async {
        let part = super::child("part");
        part.event("halfway");
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
        part.enter(async {
            let leaf = super::child("leaf");
            leaf.fail("no luck");
        })
        .await;
    })
    .await;
    drop(root);
    assert!(super::current().is_none());

    let [leaf, part, root] = recorder.take().try_into().unwrap();
    assert_eq!((leaf.name.as_str(), part.name.as_str(), root.name.as_str()), ("leaf", "part", "root"));
    assert!(leaf.is_child_of(&part) && part.is_child_of(&root) && root.parent.is_empty());
    assert_eq!((leaf.failure.as_deref(), &*leaf.events), (Some("no luck"), &["exception".to_owned()][..]));
    assert_eq!((part.took, &*part.events, root.attribute("count")), (2.0, &["halfway".to_owned()][..], "3"));
}

#[tokio::test]
async fn nothing_is_recorded_by_default() {
    let clock = Clock::system();
    for tracer in [Tracer::off(), tracer(&clock)] {
        assert!(!tracer.is_on());
        assert!(tracer.root("root", clock.now()).is_none());
        assert!(tracer.child_of(None, "part").is_none());
        assert!(tracer.call("call").is_none());
        let request = http::Request::builder().header("traceparent", injected(&remote_context(true))).body(()).unwrap();
        assert!(tracer.incoming(&request, || None).is_none());
        assert!(tracer.root("root", clock.now()).enter(async { super::child("child").is_none() }).await);
    }
}

#[tokio::test]
async fn fraction_zero_records_only_traces_that_the_caller_sampled() {
    let clock = Clock::system();
    let (tracer, recorder) = recording_tracer(&clock, 0.0);
    assert!(tracer.root("root", clock.now()).is_none());

    let request = |parent: Option<Context>| {
        let mut request = http::Request::new(());
        if let Some(parent) = parent {
            parent.inject(request.headers_mut());
        }
        request
    };
    assert!(tracer.incoming(&request(None), || None).is_none());
    let unsampled = tracer.incoming(&request(Some(remote_context(false))), || None);
    assert!(!unsampled.is_none() && !unsampled.is_recording());

    drop(tracer.incoming(&request(Some(remote_context(true))), || Some("/api/v2/alerts")));
    let [recorded] = recorder.take().try_into().unwrap();
    assert_eq!((recorded.name.as_str(), recorded.kind), ("GET /api/v2/alerts", 2));
    assert_eq!(
        (recorded.trace.as_slice(), recorded.parent.as_slice(), recorded.is_remote),
        (&[7; 16][..], &[8; 8][..], true)
    );

    // The callee gets an unsampled context.
    let call = tracer.call("call");
    assert!(!call.context().unwrap().sampled);
    drop(call);
    assert_eq!(recorder.names(), Vec::<String>::new());
}

#[tokio::test]
async fn sampled_traces_are_recorded_completely() {
    let clock = Clock::system();
    let (tracer, recorder) = recording_tracer(&clock, 0.25);
    for _ in 0..400 {
        let root = tracer.root("root", clock.now());
        drop(root.child("part", super::Kind::Internal));
    }

    let recorded = recorder.take();
    let roots = recorded.iter().filter(|recorded| recorded.name == "root").count();
    assert!((60..140).contains(&roots), "{roots}");
    assert_eq!(recorded.len(), 2 * roots);
}

#[tokio::test]
async fn long_texts_are_cut() {
    let clock = Clock::system();
    let (tracer, recorder) = recording_tracer(&clock, 1.0);

    let root = tracer.root("root", clock.now());
    root.set("text", "ä".repeat(5000));
    root.fail(&"x".repeat(5000));
    drop(root);

    let [recorded] = recorder.take().try_into().unwrap();
    assert_eq!((recorded.attribute("text").len(), recorded.failure.unwrap().len()), (4096, 4096));
}

#[tokio::test]
async fn outgoing_requests_propagate_the_context_and_record_no_path() {
    let clock = Clock::system();
    let (tracer, recorder) = recording_tracer(&clock, 1.0);
    let mut headers = http::HeaderMap::new();
    drop(super::outgoing(&http::Method::POST, "http://h/", &mut headers));
    assert!(headers.is_empty(), "nothing is shown where nothing is traced");

    let root = tracer.root("root", clock.now());
    root.enter(async {
        let span = super::outgoing(&http::Method::POST, "https://hooks.example/secret", &mut headers);
        span.answered(http::StatusCode::BAD_REQUEST);
    })
    .await;
    drop(root);

    let [call, root] = recorder.take().try_into().unwrap();
    assert_eq!((call.name.as_str(), call.kind, call.failure.as_deref()), ("HTTP POST", 3, Some("")));
    assert!(call.is_child_of(&root));

    let context = Context::of(&headers).unwrap();
    assert_eq!((context.span.as_slice(), context.sampled), (call.span.as_slice(), true));
    assert!(!format!("{call:?}").contains("secret"), "{call:?}");
    assert_eq!((call.attribute("server.address"), call.attribute("server.port")), ("hooks.example", "443"));
}

fn injected(context: &Context) -> http::HeaderValue {
    let mut headers = http::HeaderMap::new();
    context.inject(&mut headers);
    headers["traceparent"].clone()
}
