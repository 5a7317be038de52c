//! Reports flushes and delivery attempts to the log, the metrics, the traces, the event recorder and the decision log.
//!
//! The dispatcher says what happened, and does not know where it is written. Nothing here affects what is sent.
//!
//! An attempt is reported when it has ended, from its [`Record`]. Only its request is observed while it runs, because a
//! request that hangs has to show in the metrics, and because its span is passed on to the receiver.

mod decisions;
mod events;
mod log;
mod outcomes;
mod spans;
mod throttle;

use std::{collections::BTreeMap, sync::Arc};

use self::{decisions::DecisionWriter, events::EventWriter, log::LogWriter, outcomes::OutcomeWriter};
use crate::{
    alert::{Alert, Entry, own::is_drill_alert},
    base::{
        clock::{Clock, Time},
        metrics::Metrics,
    },
    net::trace::{Span, Tracer},
    pipeline::{
        delivery::{
            attempt::{Attempt, HeldEnds, Record, Request, Response},
            state::DeliveryStatus,
        },
        grouping::{
            group::{Group, GroupState},
            members::Member,
            observer::Observer,
            target::Target,
        },
        parts::DispatcherParts,
        routing::plan::{Epoch, IntegrationInfo, RouteInfo},
        stages::{content::Content, mute::Evaluation},
    },
    state::nflog::{AlertHash, LogEntry, LogKey},
};

pub(crate) use self::spans::log_write_span;

pub(crate) struct Reporter {
    clock: Clock,
    metrics: Arc<Metrics>,
    tracer: Tracer,
    log: LogWriter,
    events: EventWriter,
    decisions: DecisionWriter,
    pub outcomes: OutcomeWriter,
}

impl Reporter {
    pub fn new(parts: &DispatcherParts) -> Self {
        Reporter {
            clock: parts.clock.clone(),
            metrics: parts.metrics.clone(),
            tracer: parts.tracer.clone(),
            log: LogWriter::new(parts.clock.clone()),
            events: EventWriter::new(parts),
            decisions: DecisionWriter::new(parts),
            outcomes: OutcomeWriter::new(parts),
        }
    }

    /// Counts and logs a notification that has waited too long for the peers, and is now sent regardless of them.
    pub fn forced(&self, target: &Target) {
        self.metrics.notifications_forced_total.inc();
        self.log.forced(target);
    }

    /// Counts the alerts that a flush has found muted, and records an event for each silence or inhibition that mutes
    /// one.
    pub fn evaluated(&self, state: &GroupState, found: &Evaluation) {
        found.suppressed.count(&self.metrics);
        self.events.record_mutes(state, found.now);
    }

    /// Reports a flush of `group`, and returns the flush's span. `not_due` lists the integrations that have nothing to
    /// send, each with its entry in the notification log.
    pub fn flush<'a>(
        &self,
        group: &Group,
        state: &mut GroupState,
        found: &Evaluation,
        tick: Time,
        not_due: impl Iterator<Item = (&'a Arc<IntegrationInfo>, Option<&'a LogEntry>)>,
    ) -> Span {
        self.decisions.flush(group, state, found, tick, not_due);
        log::flush(group, found);
        spans::flush(&self.tracer, group, found)
    }

    /// Starts the span in which `attempt` runs.
    pub fn attempt_span(&self, attempt: &Attempt) -> Span {
        spans::attempt(&self.tracer, attempt)
    }

    /// Runs `call`, which sends `content` to the integration, and reports the request to the metrics, the trace and the
    /// event recorder.
    pub async fn request<F: Future<Output = Response>>(
        &self,
        target: &Target,
        request: &Request,
        content: &Content,
        call: impl FnOnce() -> F,
    ) -> Response {
        let counters = &target.integration.counters;
        count_episode(target, request);
        counters.requests.inc();
        self.outcomes.request(target, request);

        // The event is built now, because the group may change while the request is in flight.
        let event = self.events.notification_event(target, content);
        let span = spans::request(&self.tracer, target, content);

        let response = span.enter(call()).await;

        let took = self.clock.monotonic().saturating_duration_since(request.began);
        spans::request_ended(&span, &response, took);
        counters.latency.observe(took.as_secs_f64());
        match &response {
            Response::Accepted(_) => {
                counters.count_degradations(&content.notification.degradations);
                if let Some(event) = event {
                    self.events.record(event);
                }
            }
            Response::Failed(_) => counters.requests_failed.inc(),
            Response::Abandoned => {}
        }
        response
    }

    /// Counts a notification that is only written to the notification log, and needs no request.
    pub fn request_skipped(target: &Target, request: &Request) {
        count_episode(target, request);
    }

    /// Reports a finished attempt. `span` is the span that it ran in.
    pub fn attempt(&self, record: &Record<'_>, span: &Span) {
        if let Some(reason) = record.follow_up.episode_failed {
            record.attempt.target.integration.counters.count_failure(reason);
        }
        spans::attempt_ended(span, record);
        self.log.attempt(record);
        self.decisions.attempt(record);
        self.outcomes.attempt(record);
    }

    /// Sets `alertmanager_notification_failing_seconds` to the age of the oldest of the `failing` deliveries in each
    /// series. Unlike a rate of failures, this gauge does not depend on how often attempts are made.
    pub fn failing(&self, epoch: &Epoch, failing: &[(LogKey, DeliveryStatus)]) {
        let metrics = &self.metrics;
        let now = self.clock.now();

        let configured = epoch
            .integrations()
            .map(|one| (metrics.integration_labels(one.integration_key.kind, &one.integration_key.receiver), 0));
        let mut ages: BTreeMap<Vec<&str>, i64> = configured.collect();
        for (key, status) in failing {
            if let Some(age) = ages.get_mut(&metrics.integration_labels(&key.integration, &key.receiver)) {
                *age = (now - status.since).num_seconds().max(*age);
            }
        }

        metrics.notification_failing_seconds.reset();
        for (labels, age) in &ages {
            metrics.notification_failing_seconds.with_label_values(labels).set(*age);
        }
    }

    /// Returns the latest report of resolutions that were postponed because peers are unreachable, or `None` if there
    /// has been none.
    pub fn held_ends(&self) -> Option<HeldEnds> {
        self.log.held_ends()
    }

    /// Drops the log throttling state of integrations that have not failed for a long time.
    pub fn sweep(&self) {
        self.log.sweep();
    }
}

impl Observer for Reporter {
    fn alert_grouped(&self, group: &Group, route: &RouteInfo, entry: &Entry) {
        self.events.record_grouped(group, route, entry);
    }

    fn alert_reposted(&self, group: &Group, route: &RouteInfo, entry: &Entry) {
        self.events.record_reposted(group, route, entry);
    }

    fn alert_resolved(&self, group: &Group, route: &RouteInfo, entry: &Entry) {
        self.events.record_resolved(group, route, entry);
    }

    fn alerts_leave(
        &self,
        group: &Group,
        state: &mut GroupState,
        leaves: &dyn Fn(&Member) -> bool,
        reloaded: Option<&Epoch>,
    ) {
        self.outcomes.close(group, state, leaves, reloaded);
    }

    fn end_given_up(&self) {
        self.metrics.limit_reached_total.with_label_values(&["untold_resolution_age"]).inc();
    }

    fn never_delivered(
        &self,
        group: &Group,
        state: &mut GroupState,
        integration: &Arc<IntegrationInfo>,
        failed: &[AlertHash],
    ) {
        if failed.is_empty() {
            return;
        }

        let now = self.clock.now();
        let members = state.members.iter().filter(|member| failed.binary_search(&member.hash).is_ok());
        let lost: Vec<Alert> =
            members.map(|member| member.entry.alert()).filter(|alert| alert.resolved_at(now)).collect();

        if let Some(first) = lost.first() {
            // A drill (`carillonctl drill`) reports its own undelivered alerts, and this counter would raise an alert
            // for them.
            let real = lost.iter().filter(|alert| !is_drill_alert(&alert.labels)).count();
            self.metrics.alerts_undelivered_total.inc_by(real as u64);
            self.log.never_delivered(group, integration, first, lost.len());
            self.decisions.never_delivered(group, state, integration, &lost);
        }
    }
}

fn count_episode(target: &Target, request: &Request) {
    let counters = &target.integration.counters;
    if let Some(reason) = request.episode.previous_failed {
        counters.count_failure(reason);
    }
    if request.episode.begins {
        counters.notifications.inc();
    }
}
