//! Starts and stops the event recorder and the export of traces. The configuration file defines their outputs.

use std::{sync::Arc, time::Duration};

use super::{BUILD, Opened, hostname};
use crate::{
    history::event_recorder::{Event, EventMetrics, Events},
    net::otlp::{self, TraceExport},
    pipeline::coordination::Coordinator,
    state::silence::SilenceChange,
};

/// How long shutdown waits for the event recorder's outputs.
const EVENTS_GRACE: Duration = Duration::from_secs(5);

pub(super) struct Telemetry {
    pub events: Events,
    pub traces: Arc<TraceExport>,
    /// Keeps alive the coordinator from which the event recorder gets the cluster position. The recorder has only a
    /// weak reference, to avoid a cycle: the coordinator holds the silences, which hold the recorder.
    _coordinator: Option<Arc<Coordinator>>,
}

impl Telemetry {
    pub fn start(opened: &Opened) -> Self {
        let env = &opened.env;
        let machine = &opened.env.machine;
        let service = otlp::Service { version: BUILD.version, instance: &opened.name };
        let traces = TraceExport::new(&machine.tracer, service, &env.clock, &machine.random, env.metrics.registry());

        let coordinator = opened.coordinator.clone().map(Arc::new);
        let events = recorder(opened, coordinator.as_ref());
        Telemetry { events, traces: Arc::new(traces), _coordinator: coordinator }
    }

    pub fn record_startup(&self) {
        self.events.record(|| Event::Startup { version: BUILD.version, build_context: build_context() });
    }

    pub async fn close(&self) {
        self.events.record(|| Event::Shutdown);
        self.events.close(EVENTS_GRACE).await;
        self.traces.close().await;
    }
}

/// Starts the event recorder, if its feature is on, and subscribes it to changes of silences.
fn recorder(opened: &Opened, coordinator: Option<&Arc<Coordinator>>) -> Events {
    let Opened { env, state, .. } = opened;
    if !env.options.features.event_recorder {
        return Events::off();
    }

    let events = Events::start(&hostname(), &env.clock, EventMetrics::new(env.metrics.registry()));
    if let Some(coordinator) = coordinator.map(Arc::downgrade) {
        events.set_position(Arc::new(move || {
            let view = coordinator.upgrade().and_then(|coordinator| coordinator.view());
            view.map_or(0, |view| u32::try_from(view.position()).unwrap_or(u32::MAX))
        }));
    }

    let recorder = events.clone();
    state.silences.set_watcher(Box::new(move |change, silence| {
        recorder.record(|| match change {
            SilenceChange::Created => Event::SilenceCreated(silence.clone()),
            SilenceChange::Updated => Event::SilenceUpdated(silence.clone()),
        });
    }));
    events
}

fn build_context() -> String {
    format!(
        "(go={}, platform={}/{}, user={}, date={}, tags={})",
        BUILD.go_version, BUILD.goos, BUILD.goarch, BUILD.build_user, BUILD.build_date, BUILD.tags
    )
}
