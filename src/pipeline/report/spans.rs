//! The trace spans of a flush and its attempts, with the names that Alertmanager uses.
//!
//! The span of a flush stays open until the attempts that the flush started have ended. Later attempts are its children
//! too, although it is closed by then. No span is open while a delivery waits for its next attempt.

use std::time::Duration;

use crate::{
    net::trace::{self, Span, Tracer},
    pipeline::{
        delivery::attempt::{Attempt, Outcome, Record, Response},
        grouping::{group::Group, target::Target},
        notify::{NotifyError, retry},
        stages::{content::Content, mute::Evaluation},
    },
};

/// Starts the span for writing a notification to the notification log.
pub fn log_write_span() -> Span {
    trace::child("notify.SetNotifiesStage.Exec")
}

pub(super) fn flush(tracer: &Tracer, group: &Group, found: &Evaluation) -> Span {
    let span = tracer.root("dispatch.AggregationGroup.flush", found.now);
    if span.is_recording() {
        span.set("alerting.aggregation_group.key", &*group.key);
        span.set("alerting.alerts.count", found.snapshots.len());
    }
    span
}

pub(super) fn attempt(tracer: &Tracer, attempt: &Attempt) -> Span {
    if !tracer.is_on() {
        return Span::default();
    }

    let span = tracer.child_of(attempt.trace.as_ref(), "notify.RetryStage.Exec");
    if span.is_recording() {
        let integration_key = &attempt.target.integration.integration_key;
        span.set("alerting.group.name", &*integration_key.receiver);
        span.set("alerting.group.key", &*attempt.target.key.group_key);
        span.set("alerting.integration.name", integration_key.kind);
        span.set("alerting.integration.index", integration_key.index);
        span.set("alerting.notify.failures.count", attempt.failures as usize);
    }
    span
}

pub(super) fn attempt_ended(span: &Span, record: &Record<'_>) {
    match &record.outcome {
        Outcome::Notified { .. } => {}
        Outcome::NotDue(_) => span.event("nothing is due"),
        Outcome::Wait(_) => span.event("waiting for peers"),
        Outcome::Failed(failure) => {
            span.fail(&failure.error.message);
            record.attempt.flush_span.set_error("notification failed");
        }
        Outcome::Abandoned => span.fail("abandoned at shutdown"),
    }
}

pub(super) fn request(tracer: &Tracer, target: &Target, content: &Content) -> Span {
    let span = tracer.call("notify.Integration.Notify");
    if span.is_recording() {
        span.set("alerting.notify.receiver.name", &*target.integration.integration_key.receiver);
        span.set("alerting.notify.integration.name", target.integration.integration_key.kind);
        span.set("alerting.notify.reason", content.notification.reason.as_str());
        span.set("alerting.alerts.count", content.notification.alerts.len());
    }
    span
}

pub(super) fn request_ended(span: &Span, response: &Response, took: Duration) {
    if !span.is_recording() {
        return;
    }

    let fail = |error: &NotifyError| {
        span.set("alerting.notify.error.recoverable", error.retry);
        span.set("alerting.notify.error.reason", error.reason.as_str());
        span.fail(&error.message);
    };
    match response {
        Response::Accepted(_) => {}
        Response::Failed(failure) => fail(&failure.error),
        Response::Abandoned => fail(&retry::cut_off(took)),
    }
}
