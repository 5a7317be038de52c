//! `POST /alerts`, and how posted alerts reach the other modules.

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use http::{HeaderValue, StatusCode, header};
use prometheus::IntCounter;

use super::{
    Handles, alerts_body,
    answer::{self, Answer, Fault, refused},
    body::ReadBody,
    body_text,
};
use crate::{
    alert::{Change, Posted, matcher::ParseMode, text::quote},
    alert_store::{Alerts, Usage},
    clock::{Clock, Time},
    event_recorder::{Event, Events},
    intake::{Intake, Origin},
    metrics::Metrics,
};

/// At level `debug`, in Alertmanager's form: `alert=Hello[d2c6efc][active]`.
fn log_received(batch: &[Posted<'_>], now: Time) {
    if !tracing::enabled!(tracing::Level::DEBUG) {
        return;
    }
    for posted in batch {
        let state = if posted.ends_at > now { "active" } else { "resolved" };
        let alert = format!("{}[{:.7}][{state}]", posted.name(), posted.fingerprint.to_string());
        tracing::debug!(component = "dispatcher", alert, "Received alert");
    }
}

/// Counters for each request, looked up once.
struct Counters {
    firing: IntCounter,
    resolved: IntCounter,
    invalid: IntCounter,
    to_inhibitor: IntCounter,
    /// When alerts were last posted, in milliseconds since 1970; 0: never.
    last_received_ms: AtomicI64,
    /// The minute (since 1970) in which a warning was last logged.
    last_warning_minute: AtomicI64,
    last_refusal_minute: AtomicI64,
}

fn is_new_minute(last: &AtomicI64, now: Time) -> bool {
    let minute = now.timestamp() / 60;
    last.swap(minute, Ordering::Relaxed) != minute
}

fn log_invalid(why: &str) {
    tracing::error!(component = "api", version = "v2", err = why, "Failed to validate alerts");
}

impl Counters {
    /// Logs at most once a minute, because senders repeat their mistakes.
    fn warn(&self, warning: &str, now: Time) {
        if is_new_minute(&self.last_warning_minute, now) {
            tracing::warn!(component = "api", "{warning}");
        }
    }

    fn new(metrics: &Metrics) -> Self {
        let received = |status| metrics.alerts_received_total.with_label_values(&[status, "v2"]);
        Counters {
            firing: received("firing"),
            resolved: received("resolved"),
            invalid: metrics.alerts_invalid_total.with_label_values(&["v2"]),
            to_inhibitor: metrics.alerts_subscriber_channel_writes_total.with_label_values(&["inhibitor"]),
            last_received_ms: AtomicI64::new(0),
            last_warning_minute: AtomicI64::new(0),
            last_refusal_minute: AtomicI64::new(0),
        }
    }
}

/// The invalid alerts of one request that its answer names.
const ERRORS_MAX: usize = 1000;

const NOT_STORED: HeaderValue =
    HeaderValue::from_static("199 - \"alerts are held in memory only: the disk cannot be written\"");

/// Validates posted alerts and passes them to the store and the intake.
pub(super) struct Ingest {
    clock: Clock,
    mode: ParseMode,
    metrics: Arc<Metrics>,
    alerts: Arc<Alerts>,
    intake: Intake,
    events: Events,
    counters: Counters,
}

impl Ingest {
    pub fn new(handles: &Handles) -> Self {
        Ingest {
            clock: handles.clock.clone(),
            mode: handles.mode,
            metrics: Arc::clone(&handles.metrics),
            alerts: Arc::clone(&handles.alerts),
            intake: handles.intake.clone(),
            events: handles.events.clone(),
            counters: Counters::new(&handles.metrics),
        }
    }

    pub fn post(&self, body: &ReadBody, resolve_timeout: Duration) -> Result<Answer, Fault> {
        let text = body_text(body);
        let now = self.clock.now();
        let (mut warning, mut errors, mut no_room) = (None, Vec::new(), 0);
        let read = alerts_body::read(&text, &mut |drafts| {
            warning = warning.take().or_else(|| drafts.iter().find_map(|draft| draft.warning(now)));
            self.counters.last_received_ms.store(now.timestamp_millis(), Ordering::Relaxed);
            self.alerts.note_post();
            no_room += self.accept(&self.validate(drafts, now, resolve_timeout, &mut errors), now);
        });
        let bad_link = read.inspect_err(|fault| log_invalid(&fault.message))?;
        if no_room > 0 {
            return Ok(refused(StatusCode::TOO_MANY_REQUESTS, &self.refusal(no_room)));
        }
        if let Some(fault) = bad_link {
            // The alerts were accepted without the invalid links.
            log_invalid(&fault.message);
            return Err(fault);
        }
        if !errors.is_empty() {
            let errors = errors.join("\n");
            log_invalid(&errors);
            return Ok(refused(StatusCode::BAD_REQUEST, &errors));
        }
        let mut answer = answer::ok();
        if let Some(warning) = warning {
            self.counters.warn(&warning, now);
            let text = warning.replace(|c: char| c == '"' || c == '\\' || c.is_control(), "'");
            if let Ok(value) = HeaderValue::from_bytes(format!("199 - \"{text}\"").as_bytes()) {
                answer.headers_mut().append(header::WARNING, value);
            }
        }
        if self.metrics.store_degraded.get() != 0 {
            answer.headers_mut().append(header::WARNING, NOT_STORED);
        }
        Ok(answer)
    }

    /// When alerts were last posted to this node since its start.
    pub fn last_received_at(&self) -> Option<Time> {
        let at = self.counters.last_received_ms.load(Ordering::Relaxed);
        (at != 0).then(|| Time::from_timestamp_millis(at)).flatten()
    }

    /// Returns the valid alerts, adds the errors of the others to `errors`, and counts both.
    fn validate<'a>(
        &self,
        drafts: Vec<alerts_body::Draft<'a>>,
        now: Time,
        resolve_timeout: Duration,
        errors: &mut Vec<String>,
    ) -> Vec<Posted<'a>> {
        let mut batch = Vec::with_capacity(drafts.len());
        let (mut firing, mut resolved) = (0, 0);
        // A sender's start must not lie after the default end because this node follows a peer's slow clock.
        let resolve_timeout = resolve_timeout.saturating_add((-self.clock.correction()).to_std().unwrap_or_default());
        for draft in drafts {
            let posted = draft.complete(now, resolve_timeout);
            *(if posted.ends_at > now { &mut firing } else { &mut resolved }) += 1;
            match alerts_body::check(&posted, self.mode) {
                Ok(()) => batch.push(posted),
                Err(error) if errors.len() < ERRORS_MAX => errors.push(error),
                Err(_) => {}
            }
        }
        self.counters.firing.inc_by(firing);
        self.counters.resolved.inc_by(resolved);
        self.counters.invalid.inc_by(firing + resolved - batch.len() as u64);
        batch
    }

    /// Accepts posted alerts, and returns for how many there was no room. Refreshes change only the times in the shared
    /// entry; other changes pass the intake.
    pub fn accept(&self, batch: &[Posted<'_>], now: Time) -> usize {
        log_received(batch, now);
        let outcome = self.alerts.put(batch, now);
        self.report_limited(&outcome.limited);
        for (entry, _) in outcome.changes.iter().filter(|(_, change)| *change == Change::New) {
            self.events.record(|| Event::AlertCreated(entry.alert()));
        }
        if self.events.takes_reposts() {
            for entry in batch.iter().filter_map(|posted| self.alerts.get(posted.fingerprint)) {
                self.intake.dispatcher.report_repost(&entry);
            }
        }
        if !outcome.changes.is_empty() {
            self.intake.changed(&outcome.changes, Origin::Sender, now);
            self.counters.to_inhibitor.inc_by(outcome.changes.len() as u64);
        }
        if outcome.refused > 0 {
            self.metrics.alerts_refused_total.inc_by(outcome.refused as u64);
            if is_new_minute(&self.counters.last_refusal_minute, now) {
                tracing::error!(component = "provider", "{}", self.refusal(outcome.refused));
            }
        }
        outcome.refused
    }

    fn refusal(&self, count: usize) -> String {
        let Usage { limit, largest, .. } = self.alerts.usage();
        let shown = |name: String| quote(&name.chars().take(200).collect::<String>());
        let cause =
            largest.map(|name| format!(", and alertname {} takes the most of it", shown(name))).unwrap_or_default();
        let mebibytes = limit >> 20;
        format!(
            "new alerts were refused ({count}), all others accepted: the memory for alerts is full (--alerts.max-memory={mebibytes}MB){cause}"
        )
    }

    fn report_limited(&self, names: &[Box<str>]) {
        for name in names {
            let labels: &[&str] = if self.metrics.options().alert_name { &[name] } else { &[] };
            self.metrics.alerts_limited_total.with_label_values(labels).inc();
        }
        if let Some(name) = names.first() {
            tracing::warn!(component = "provider", alertname = %name, dropped = names.len(), "Alerts dropped: limit per alertname reached");
        }
    }
}
