//! Handles `POST /alerts`: validates the posted alerts, counts them, and passes the valid ones to the pipeline.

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
    Handles,
    answer::{self, Answer, Fault, refused},
    body::{ReadBody, alerts_body},
    body_text,
    slow_clocks::SlowClocks,
};
use crate::{
    alert::{Posted, matcher::ParseMode},
    base::{
        clock::{Clock, Time},
        metrics::Metrics,
    },
    pipeline::intake::{Intake, is_new_minute},
    state::alert_store::Alerts,
};

/// The counters and timestamps that each `POST /alerts` updates. The metric series are looked up once, at start.
struct Counters {
    firing: IntCounter,
    resolved: IntCounter,
    invalid: IntCounter,
    /// When alerts were last posted, as Unix time in milliseconds. 0 if none were.
    last_received_ms: AtomicI64,
    /// The minute in which a warning was last logged, counted from the Unix epoch.
    last_warning_minute: AtomicI64,
}

fn log_invalid(why: &str) {
    tracing::error!(component = "api", version = "v2", err = why, "Failed to validate alerts");
}

impl Counters {
    /// Logs `warning`, but at most once a minute, because senders repeat their mistakes.
    fn warn(&self, warning: &str, now: Time) {
        if is_new_minute(&self.last_warning_minute, now) {
            tracing::warn!(component = "api", "{warning}");
        }
    }

    fn new(metrics: &Metrics) -> Self {
        let received = |status| metrics.alerts_received_total.with_label_values(&[status, "v2"]);
        // Creates the series, so that it is exported from the start.
        metrics.alerts_subscriber_channel_writes_total.with_label_values(&["inhibitor"]);

        Counters {
            firing: received("firing"),
            resolved: received("resolved"),
            invalid: metrics.alerts_invalid_total.with_label_values(&["v2"]),
            last_received_ms: AtomicI64::new(0),
            last_warning_minute: AtomicI64::new(0),
        }
    }
}

/// The maximum number of invalid alerts that one response reports.
const ERRORS_MAX: usize = 1000;

const NOT_STORED: HeaderValue =
    HeaderValue::from_static("199 - \"alerts are held in memory only: the disk cannot be written\"");

/// The handler of `POST /alerts`. It validates the alerts and passes them to the pipeline's [`Intake`].
pub(super) struct Ingest {
    clock: Clock,
    mode: ParseMode,
    metrics: Arc<Metrics>,
    alerts: Arc<Alerts>,
    intake: Intake,
    counters: Counters,
    slow_clocks: SlowClocks,
}

impl Ingest {
    pub fn new(handles: &Handles) -> Self {
        Ingest {
            clock: handles.clock.clone(),
            mode: handles.mode,
            metrics: Arc::clone(&handles.metrics),
            alerts: Arc::clone(&handles.alerts),
            intake: handles.intake.clone(),
            counters: Counters::new(&handles.metrics),
            slow_clocks: SlowClocks::default(),
        }
    }

    pub fn post(&self, body: &ReadBody, resolve_timeout: Duration) -> Result<Answer, Fault> {
        let text = body_text(body);
        let now = self.clock.now();

        let mut warning = None;
        let mut errors = Vec::new();
        let mut refused_count = 0;
        let read = alerts_body::read(&text, &mut |drafts| {
            if warning.is_none() {
                warning = drafts.iter().find_map(|draft| draft.warning(now));
            }
            self.counters.last_received_ms.store(now.timestamp_millis(), Ordering::Relaxed);
            self.alerts.note_post();

            let valid = self.validate(drafts, now, resolve_timeout, &mut errors);
            self.slow_clocks.warn_of(&valid, now);
            refused_count += self.intake.accept(&valid, now);
        });

        let bad_link = read.inspect_err(|fault| log_invalid(&fault.message))?;
        if refused_count > 0 {
            return Ok(refused(StatusCode::TOO_MANY_REQUESTS, &self.intake.refusal(refused_count)));
        }
        if let Some(fault) = bad_link {
            // The alerts were accepted, but without their invalid `generatorURL`.
            log_invalid(&fault.message);
            return Err(fault);
        }
        if !errors.is_empty() {
            let errors = errors.join("\n");
            log_invalid(&errors);
            return Ok(refused(StatusCode::BAD_REQUEST, &errors));
        }

        Ok(self.accepted(warning, now))
    }

    /// Returns the 200 response for accepted alerts. It has a `Warning` header with the text `warning`, if given, and
    /// another one if alerts cannot be written to the disk at present.
    fn accepted(&self, warning: Option<String>, now: Time) -> Answer {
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
        answer
    }

    /// Imports from `list`, another server's response to `GET /alerts`, the alerts that this node does not have. They
    /// count as posted at `read_at`. Returns the number of imported alerts.
    pub fn take_unknown(&self, list: &str, read_at: Time) -> usize {
        let mut count = 0;
        let is_new = |posted: &Posted<'_>| {
            alerts_body::check(posted, self.mode).is_ok() && self.alerts.get(posted.fingerprint).is_none()
        };

        let read = alerts_body::read(list, &mut |drafts| {
            // Each listed alert has an end, so none needs `resolve_timeout`.
            let listed = drafts.into_iter().map(|draft| draft.complete(read_at, Duration::ZERO));
            let batch: Vec<_> = listed.filter(is_new).collect();
            count += batch.len() - self.intake.accept(&batch, read_at);
        });

        if let Err(fault) = read {
            log_invalid(&fault.message);
        }
        count
    }

    /// Returns when alerts were last posted to this node, or `None` if none were since its start.
    pub fn last_received_at(&self) -> Option<Time> {
        let at = self.counters.last_received_ms.load(Ordering::Relaxed);
        if at == 0 { None } else { Time::from_timestamp_millis(at) }
    }

    /// Fills in defaults for the parsed alerts in `drafts`, and returns the valid ones. Adds the errors of the others
    /// to `errors`, and updates the metrics for received and invalid alerts.
    fn validate<'a>(
        &self,
        drafts: Vec<alerts_body::Draft<'a>>,
        now: Time,
        resolve_timeout: Duration,
        errors: &mut Vec<String>,
    ) -> Vec<Posted<'a>> {
        let mut batch = Vec::with_capacity(drafts.len());
        let mut firing = 0;
        let mut resolved = 0;
        for draft in drafts {
            let posted = draft.complete(now, resolve_timeout);
            if posted.ends_at > now {
                firing += 1;
            } else {
                resolved += 1;
            }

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
}
