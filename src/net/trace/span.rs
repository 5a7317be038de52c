//! Spans, and the current span of a task.
//!
//! [`Span::enter`] makes a span current for a future, and [`child`] opens a span under the current one. With tracing
//! off, spans are empty and allocate nothing.

use std::{borrow::Cow, sync::Arc};

use futures_util::future::Either;
use http::{HeaderMap, StatusCode};
use parking_lot::Mutex;
use tokio::{task::futures::TaskLocalFuture, time::Instant};

use super::{
    Inner,
    context::Context,
    wire::{self, KeyValue, Kind, Value},
};
use crate::base::{clock::Time, text::prefix};

/// The length to which error texts and attribute values are truncated.
const TEXT_BYTES_MAX: usize = 4096;
/// A bit in the `flags` of an OTLP span. If it is set, the neighbouring bit `IS_REMOTE` is valid, which says whether
/// the parent span is in another process.
const KNOWS_REMOTE: u32 = 1 << 8;
const IS_REMOTE: u32 = 1 << 9;
/// OTLP's status code for errors.
const ERROR: i32 = 2;

tokio::task_local! {
    static CURRENT: Span;
}

/// A timed unit of work. It ends when its last clone is dropped.
#[derive(Clone, Default)]
pub struct Span(State);

#[derive(Clone, Default)]
enum State {
    /// The empty span, which records nothing and passes no trace context on, as when tracing is off.
    #[default]
    None,
    /// The span is not recorded, but its context is still propagated.
    Unsampled(Context),
    Recording(Arc<Recording>),
}

struct Recording {
    tracer: Arc<Inner>,
    context: Context,
    parent: Option<Parent>,
    name: Cow<'static, str>,
    kind: Kind,
    start: Time,
    began: Instant,
    details: Mutex<Details>,
}

#[derive(Clone, Copy)]
pub(super) struct Parent {
    pub span: [u8; 8],
    pub remote: bool,
}

#[derive(Default)]
struct Details {
    attributes: Vec<KeyValue>,
    events: Vec<wire::Event>,
    failure: Option<String>,
}

/// Returns the current task's span, or an empty span if there is none.
#[must_use]
pub fn current() -> Span {
    CURRENT.try_with(Clone::clone).unwrap_or_default()
}

/// Opens a child of the current span.
#[must_use]
pub fn child(name: &'static str) -> Span {
    CURRENT.try_with(|span| span.child(name, Kind::Internal)).unwrap_or_default()
}

impl Span {
    pub(super) fn unsampled(context: Context) -> Self {
        Span(State::Unsampled(context))
    }

    pub(super) fn recording(
        tracer: &Arc<Inner>,
        context: Context,
        parent: Option<Parent>,
        name: impl Into<Cow<'static, str>>,
        kind: Kind,
        start: Time,
    ) -> Self {
        Span(State::Recording(Arc::new(Recording {
            tracer: Arc::clone(tracer),
            context,
            parent,
            name: name.into(),
            kind,
            start,
            began: tracer.clock.monotonic(),
            details: Mutex::default(),
        })))
    }

    /// Returns whether this is the empty span, which neither records anything nor propagates a context.
    #[must_use]
    pub fn is_none(&self) -> bool {
        matches!(self.0, State::None)
    }

    #[must_use]
    pub fn is_recording(&self) -> bool {
        matches!(self.0, State::Recording(_))
    }

    /// Returns the span's trace context, or `None` for the empty span.
    #[must_use]
    pub fn context(&self) -> Option<&Context> {
        match &self.0 {
            State::None => None,
            State::Unsampled(context) => Some(context),
            State::Recording(recording) => Some(&recording.context),
        }
    }

    /// Opens a child span.
    #[must_use]
    pub fn child(&self, name: impl Into<Cow<'static, str>>, kind: Kind) -> Span {
        match &self.0 {
            State::Recording(recording) => {
                let tracer = &recording.tracer;
                tracer.child_of(&recording.context, false, name, kind, tracer.clock.now())
            }
            // Unrecorded spans need no ids of their own.
            other => Span(other.clone()),
        }
    }

    /// Returns a future that runs `work` with this span as the current span.
    pub fn enter<F: Future>(&self, work: F) -> Either<F, TaskLocalFuture<Span, F>> {
        match self.0 {
            State::None => Either::Left(work),
            _ => Either::Right(CURRENT.scope(self.clone(), work)),
        }
    }

    /// Adds the attribute `key` with `value` to this span, if the span is being recorded.
    pub fn set<V: Into<Value>>(&self, key: &str, value: V) {
        self.update(|_, details| details.attributes.push(attribute(key, value.into())));
    }

    /// Adds an event called `name` to this span, stamped with the current time.
    pub fn event(&self, name: &str) {
        self.update(|recording, details| {
            let time_unix_nano = recording.now();
            details.events.push(wire::Event { time_unix_nano, name: name.to_owned(), attributes: Vec::new() });
        });
    }

    /// Marks this span as failed with the message `why`, replacing an earlier one, and adds an `exception` event.
    pub fn fail(&self, why: &str) {
        self.update(|recording, details| {
            let attributes = vec![attribute("exception.message", why.into())];
            let time_unix_nano = recording.now();
            details.events.push(wire::Event { time_unix_nano, name: "exception".to_owned(), attributes });
            details.failure = Some(prefix(why, TEXT_BYTES_MAX).to_owned());
        });
    }

    /// Marks this span as failed without adding an `exception` event. Use it for a failure that a child span has
    /// already recorded.
    pub fn set_error(&self, why: &str) {
        self.update(|_, details| details.failure = Some(why.to_owned()));
    }

    /// Records the HTTP response `status` on this span. A 5xx marks the span as failed, and so does a 4xx for an
    /// outgoing request.
    pub fn answered(&self, status: StatusCode) {
        self.update(|recording, details| {
            details.attributes.push(attribute("http.response.status_code", status.as_u16().into()));
            let first_error = if recording.kind == Kind::Server { 500 } else { 400 };
            if status.as_u16() >= first_error {
                details.failure.get_or_insert_default();
            }
        });
    }

    /// Adds this span's context to the headers of an outgoing request.
    pub fn inject(&self, headers: &mut HeaderMap) {
        if let Some(context) = self.context() {
            context.inject(headers);
        }
    }

    fn update(&self, update: impl FnOnce(&Recording, &mut Details)) {
        if let State::Recording(recording) = &self.0 {
            update(recording, &mut recording.details.lock());
        }
    }
}

fn attribute(key: &str, value: Value) -> KeyValue {
    let value = match value {
        Value::Text(text) if text.len() > TEXT_BYTES_MAX => Value::Text(prefix(&text, TEXT_BYTES_MAX).to_owned()),
        other => other,
    };
    KeyValue::new(key, value)
}

fn nanos(time: Time) -> u64 {
    time.timestamp_nanos_opt().and_then(|nanos| u64::try_from(nanos).ok()).unwrap_or_default()
}

impl Recording {
    /// Returns the current Unix time in nanoseconds. It is measured from the span's start by the monotonic clock, so
    /// that no span ends before it starts.
    fn now(&self) -> u64 {
        let took = self.tracer.clock.monotonic().saturating_duration_since(self.began);
        nanos(self.start).saturating_add(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX))
    }
}

impl Drop for Recording {
    fn drop(&mut self) {
        let details = std::mem::take(self.details.get_mut());
        let is_remote = self.parent.is_some_and(|parent| parent.remote);

        self.tracer.finish(wire::Span {
            trace_id: self.context.trace.to_vec(),
            span_id: self.context.span.to_vec(),
            trace_state: self.context.state.as_deref().unwrap_or_default().to_owned(),
            parent_span_id: self.parent.map(|parent| parent.span.to_vec()).unwrap_or_default(),
            name: std::mem::take(&mut self.name).into_owned(),
            kind: self.kind.into(),
            start_time_unix_nano: nanos(self.start),
            end_time_unix_nano: self.now(),
            attributes: details.attributes,
            events: details.events,
            status: details.failure.map(|message| wire::Status { message, code: ERROR }),
            flags: 1 | KNOWS_REMOTE | if is_remote { IS_REMOTE } else { 0 },
        });
    }
}
