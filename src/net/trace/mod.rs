//! Distributed tracing: records spans of what the program does.
//!
//! Modules open a [`Span`] where work begins and drop it where it ends; the [`Tracer`] decides which traces are
//! recorded. Finished spans go into a bounded [`Queue`], which the exporter (`otlp`) empties in the background. While
//! tracing is off, opening a span costs one atomic read.
//!
//! This module knows nothing of alerts or routes. Its callers supply the names and attributes of spans.

mod context;
mod http;
mod queue;
mod span;
pub(crate) mod wire;

#[cfg(test)]
pub(crate) mod tests;

use std::{
    borrow::Cow,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
};

use arc_swap::{ArcSwap, ArcSwapOption};

#[cfg(test)]
pub(crate) use self::queue::QUEUE_MAX;
pub(crate) use self::queue::{BATCH_MAX, Queue};
pub use self::{
    context::Context,
    http::outgoing,
    span::{Span, child, current},
    wire::{Kind, Value},
};
use self::{context::Sampler, span::Parent};
use crate::base::{
    clock::{Clock, Time},
    random::Random,
};

/// Which traces are recorded. Stored in an atomic, so that checking it is cheap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
enum Level {
    Nothing = 0,
    /// Records only the traces that a remote caller has marked as sampled. No trace starts in this process.
    Parents = 1,
    /// Records the traces that a remote caller has marked as sampled, and also a fraction of the traces that start in
    /// this process.
    Roots = 2,
}

/// Opens spans and decides which traces are recorded. Clones share their state.
#[derive(Clone)]
pub struct Tracer(Option<Arc<Inner>>);

struct Inner {
    clock: Clock,
    random: Random,
    level: AtomicU8,
    sampler: ArcSwap<Sampler>,
    queue: ArcSwapOption<Queue>,
}

impl fmt::Debug for Tracer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tracer").field(&self.level()).finish()
    }
}

impl Tracer {
    /// Returns a tracer that never records anything.
    #[must_use]
    pub fn off() -> Self {
        Tracer(None)
    }

    /// Creates a tracer that records nothing until [`Tracer::record`] gives it a queue.
    #[must_use]
    pub fn new(clock: &Clock, random: &Random) -> Self {
        Tracer(Some(Arc::new(Inner {
            clock: clock.clone(),
            random: random.clone(),
            level: AtomicU8::new(Level::Nothing as u8),
            sampler: ArcSwap::from_pointee(Sampler::of(0.0)),
            queue: ArcSwapOption::empty(),
        })))
    }

    /// Starts recording finished spans into `queue`. It records the traces that a remote caller has sampled, and
    /// `fraction` of the traces that start in this process.
    pub(crate) fn record(&self, queue: Arc<Queue>, fraction: f64) {
        let Some(inner) = &self.0 else { return };
        inner.queue.store(Some(queue));

        let sampler = Sampler::of(fraction);
        inner.sampler.store(Arc::new(sampler));
        let level = if sampler.is_none() { Level::Parents } else { Level::Roots };
        inner.level.store(level as u8, Ordering::Release);
    }

    /// Stops recording. No further spans are opened, and open spans are discarded when they end.
    pub(crate) fn stop(&self) {
        let Some(inner) = &self.0 else { return };
        inner.level.store(Level::Nothing as u8, Ordering::Release);
        inner.queue.store(None);
    }

    /// Returns whether tracing is enabled.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.level() != Level::Nothing as u8
    }

    /// Returns the tracer's state, or `None` while tracing is off.
    fn active(&self) -> Option<&Arc<Inner>> {
        if self.is_on() { self.0.as_ref() } else { None }
    }

    fn level(&self) -> u8 {
        self.0.as_ref().map_or(Level::Nothing as u8, |inner| inner.level.load(Ordering::Relaxed))
    }

    /// Opens the root span of a new trace at `start`. The sampler decides whether it is recorded.
    #[must_use]
    pub fn root(&self, name: &'static str, start: Time) -> Span {
        match &self.0 {
            Some(inner) if self.level() >= Level::Roots as u8 => inner.root(name, Kind::Internal, start),
            _ => Span::default(),
        }
    }

    /// Opens a span under the span that the trace context `parent` identifies. Without a `parent`, nothing is traced.
    #[must_use]
    pub fn child_of(&self, parent: Option<&Context>, name: &'static str) -> Span {
        match (&self.0, parent) {
            (Some(inner), Some(parent)) => inner.child_of(parent, false, name, Kind::Internal, inner.clock.now()),
            _ => Span::default(),
        }
    }

    /// Opens the span for a call to another service, as a child of the current span. If there is no current span, the
    /// new one is marked as not sampled, so that the other service records nothing either.
    #[must_use]
    pub fn call(&self, name: &'static str) -> Span {
        let Some(inner) = self.active() else { return Span::default() };

        let parent = current();
        if parent.is_none() {
            return Span::unsampled(Context { sampled: false, ..inner.new_trace() });
        }
        parent.child(name, Kind::Client)
    }
}

impl Inner {
    /// Returns the context of a new trace, with random ids and the sampler's decision.
    fn new_trace(&self) -> Context {
        let mut trace = [0; 16];
        trace[..8].copy_from_slice(&self.random.next_u64().to_be_bytes());
        trace[8..].copy_from_slice(&self.random.next_u64().to_be_bytes());

        Context { trace, span: self.span_id(), sampled: self.sampler.load().samples(trace), state: None }
    }

    fn span_id(&self) -> [u8; 8] {
        // 0 is not a valid id.
        self.random.next_u64().max(1).to_be_bytes()
    }

    fn root(self: &Arc<Self>, name: impl Into<Cow<'static, str>>, kind: Kind, start: Time) -> Span {
        let context = self.new_trace();
        if !context.sampled {
            return Span::unsampled(context);
        }
        Span::recording(self, context, None, name, kind, start)
    }

    fn child_of(
        self: &Arc<Self>,
        parent: &Context,
        remote: bool,
        name: impl Into<Cow<'static, str>>,
        kind: Kind,
        start: Time,
    ) -> Span {
        if !parent.sampled {
            return Span::unsampled(parent.clone());
        }

        let context = Context { span: self.span_id(), ..parent.clone() };
        Span::recording(self, context, Some(Parent { span: parent.span, remote }), name, kind, start)
    }

    /// Puts a finished span into the queue from which it is exported.
    fn finish(&self, span: wire::Span) {
        if let Some(queue) = self.queue.load().as_deref() {
            queue.push(span);
        }
    }
}
