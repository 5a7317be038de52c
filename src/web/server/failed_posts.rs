//! Counts and logs the posts of alerts that fail, whichever part of the server refuses them. Otherwise only their
//! sender would know.

use std::{net::IpAddr, sync::atomic::AtomicI64};

use http::{Method, StatusCode};
use prometheus::{IntCounter, IntGauge};

use crate::{
    base::{clock::Clock, metrics::Metrics},
    pipeline::intake::is_new_minute,
};

/// The HTTP statuses that the metric of failed alert posts distinguishes in its label `code`. Any other status counts
/// as `other`. The series are created at start-up, so that an alerting rule sees the first failure.
const CODES: [&str; 13] = ["301", "400", "401", "403", "404", "408", "410", "413", "415", "422", "429", "500", "503"];
/// The maximum number of bytes of a path that are logged.
const PATH_BYTES_MAX: usize = 200;

pub(super) struct FailedPosts {
    clock: Clock,
    known: [Failures; CODES.len()],
    other: Failures,
    unauthorized_at: IntGauge,
    unreadable_minute: AtomicI64,
}

/// The counter of the failed posts with one HTTP status, and the minute in which one was last logged.
struct Failures {
    code: &'static str,
    count: IntCounter,
    logged_minute: AtomicI64,
}

/// Whether a request looks like an attempt to post alerts, even if the route prefix or the API version in its path is
/// wrong.
pub(super) fn is_post_of_alerts(method: &Method, path: &str) -> bool {
    let mut parts = path.rsplit('/').filter(|part| !part.is_empty());
    method == Method::POST && parts.next() == Some("alerts") && parts.any(|part| part == "api")
}

impl FailedPosts {
    pub fn new(metrics: &Metrics, clock: Clock) -> Self {
        let failures = |code: &'static str| Failures {
            code,
            count: metrics.alert_posts_failed_total.with_label_values(&[code]),
            logged_minute: AtomicI64::default(),
        };
        FailedPosts {
            clock,
            known: CODES.map(failures),
            other: failures("other"),
            unauthorized_at: metrics.alert_posts_unauthorized_timestamp_seconds.clone(),
            unreadable_minute: AtomicI64::default(),
        }
    }

    /// Counts and logs a post of alerts if its response `status` means that the alerts were lost.
    pub fn note_answer(&self, from: IpAddr, path: &str, status: StatusCode) {
        // Clients post again after 307. After 301 they send a GET, which succeeds without the alerts.
        if status.is_success() || status == StatusCode::TEMPORARY_REDIRECT {
            return;
        }

        let failures = self.known.iter().find(|failures| failures.code == status.as_str()).unwrap_or(&self.other);
        failures.count.inc();
        if status == StatusCode::UNAUTHORIZED {
            self.unauthorized_at.set(self.clock.now().timestamp());
        }

        // API v1 logs a line of its own.
        if status != StatusCode::GONE && is_new_minute(&failures.logged_minute, self.clock.now()) {
            let path = &path[..path.floor_char_boundary(PATH_BYTES_MAX)];
            tracing::warn!(%from, path, %status, "A post of alerts failed");
        }
    }

    /// Logs, at most once a minute, a request that is not valid HTTP or whose head is too large. It is not counted,
    /// because nobody can tell whether it contained alerts.
    pub fn note_unreadable(&self, from: IpAddr, error: &hyper::Error) {
        if is_new_minute(&self.unreadable_minute, self.clock.now()) {
            tracing::warn!(%from, err = %error, "Refused a request that cannot be read");
        }
    }
}
