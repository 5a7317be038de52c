//! `POST /carillon/receivers/{name}/test`: sends a test notification, marked as such, through a receiver of the running
//! configuration. Alertmanager does not have this.
//!
//! A caller can make this server send notifications, so the request needs a user with a name, unless
//! the server was started with `--web.enable-receiver-test`. Requests from browsers (with an `Origin`) are always
//! refused, because a page of another site might have caused them.

use std::{
    collections::{BTreeMap, VecDeque},
    future::Future,
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use http::{StatusCode, header::ORIGIN, request::Parts};
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};

use super::{
    ReadBody,
    answer::{Answer, Body, Fault, json_body, refused},
};
use crate::{
    base::clock::{Clock, Time},
    state::silence::User,
};

const DISABLED: &str = "receiver tests are allowed only to users of basic_auth_users in --web.config.file, to \
                        those of a --web.trusted-proxy, or to everybody with the flag --web.enable-receiver-test";

/// The request body of a receiver test. All keys are optional.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct TestRequest {
    /// Labels of the test alert, in addition to `alertname`.
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    /// Whether to send the test alert as resolved rather than firing.
    pub resolved: bool,
    /// Whether to send nothing, and only report what would be sent, with secrets masked.
    pub dry_run: bool,
}

/// The response body of a receiver test: each attempt that was made.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TestReport {
    pub receiver: String,
    pub attempts: Vec<TestAttempt>,
}

impl TestReport {
    /// Returns the last attempt of each integration.
    pub fn last_attempts(&self) -> impl Iterator<Item = &TestAttempt> {
        self.attempts.chunk_by(|a, b| (a.integration, a.index) == (b.integration, b.index)).filter_map(<[_]>::last)
    }
}

/// One attempt of one integration to send the test notification.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TestAttempt {
    pub integration: &'static str,
    pub index: usize,
    /// The number of this attempt for its integration, from 1.
    pub attempt: usize,
    pub outcome: TestOutcome,
    /// Details on how the test attempt went: the error, the reason for skipping it, a flaw in the sent message such as
    /// a failed template, or the request that a dry run would have sent.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    pub seconds: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TestOutcome {
    Sent,
    Failed,
    /// The test was a dry run. The attempt's message is the request that would have been sent.
    Rehearsed,
    /// Nothing was sent, because the test alert is resolved and the integration does not send resolved alerts.
    Skipped,
}

/// Why a receiver test could not be run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TestError {
    #[error("there is no receiver {0:?} in the running configuration")]
    NoSuchReceiver(String),
    #[error("{0}")]
    Unusable(String),
}

pub type TestFuture = Pin<Box<dyn Future<Output = Result<TestReport, TestError>> + Send>>;

/// A function that sends a test notification through the receiver with the given name.
pub type TestReceiver = Arc<dyn Fn(String, TestRequest) -> TestFuture + Send + Sync>;

/// The function that sends a test notification through a receiver, and whether anonymous clients may use it.
pub struct ReceiverTests {
    /// Whether anonymous clients may run tests too (`--web.enable-receiver-test`).
    pub open: bool,
    pub run: TestReceiver,
}

/// The number of [`TestedIntegration`]s that a node remembers.
const REMEMBERED_MAX: usize = 1_000;

/// How a test notification ended for one integration.
#[derive(Clone)]
pub struct TestedIntegration {
    pub at: Time,
    pub receiver: Arc<str>,
    pub last_attempt: TestAttempt,
}

/// The results of the tests that this node has sent since its start, oldest first.
#[derive(Clone, Default)]
pub struct TestLog(Arc<Mutex<VecDeque<TestedIntegration>>>);

impl TestLog {
    /// Returns a function that calls `run`, and adds its results to this log.
    pub(super) fn recording(&self, run: TestReceiver, clock: Clock) -> TestReceiver {
        let log = self.clone();
        Arc::new(move |receiver, request| {
            let (log, clock) = (log.clone(), clock.clone());
            let is_real = !request.dry_run;
            let test = run(receiver, request);
            Box::pin(async move {
                let report = test.await?;
                if is_real {
                    log.add(&report, clock.now());
                }
                Ok(report)
            })
        })
    }

    fn add(&self, report: &TestReport, at: Time) {
        let tried = report.last_attempts().filter(|attempt| attempt.outcome != TestOutcome::Skipped).cloned();
        let receiver: Arc<str> = report.receiver.as_str().into();

        let mut log = self.0.lock();
        log.extend(tried.map(|last_attempt| TestedIntegration { at, receiver: receiver.clone(), last_attempt }));
        let excess = log.len().saturating_sub(REMEMBERED_MAX);
        log.drain(..excess);
    }

    #[must_use]
    pub fn since(&self, from: Time) -> Vec<TestedIntegration> {
        self.0.lock().iter().filter(|test| test.at >= from).cloned().collect()
    }
}

/// The time limit for all attempts of a test together. It is short because a person waits for the response.
pub const TEST_TIME_MAX: Duration = Duration::from_secs(25);

/// Logs that `user` asked for a test notification through `receiver`, and calls `tester` to send it.
pub fn run_test(tester: &TestReceiver, user: &User, receiver: String, request: TestRequest) -> TestFuture {
    tracing::info!(user = user.name, receiver, dry_run = request.dry_run, "Receiver test requested");
    tester(receiver, request)
}

pub(super) async fn post(
    tests: Option<&ReceiverTests>,
    name: &str,
    parts: &Parts,
    user: &User,
    body: &ReadBody,
) -> Result<Answer, Fault> {
    if parts.headers.contains_key(ORIGIN) {
        return Ok(refused(StatusCode::FORBIDDEN, "receiver tests are not for browsers"));
    }
    let tests = tests.filter(|tests| tests.open || user.name.is_some());
    let Some(tests) = tests else { return Ok(refused(StatusCode::FORBIDDEN, DISABLED)) };

    let request = if body.bytes.is_empty() { Ok(TestRequest::default()) } else { serde_json::from_slice(&body.bytes) };
    let request = match request {
        Ok(request) => request,
        Err(error) => return Ok(refused(StatusCode::BAD_REQUEST, &error.to_string())),
    };

    let name = percent_decode_str(name).decode_utf8_lossy().into_owned();
    Ok(match run_test(&tests.run, user, name, request).await {
        Ok(report) => {
            let text = serde_json::to_vec(&report).map_err(|error| Fault::new(500, error.to_string()))?;
            json_body(StatusCode::OK, Body::whole(text))
        }
        Err(error @ TestError::NoSuchReceiver(_)) => refused(StatusCode::NOT_FOUND, &error.to_string()),
        Err(error @ TestError::Unusable(_)) => refused(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
    })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use http::Request;
    use http_body_util::Full;

    use super::*;
    use crate::web::api::{Api, testing};

    const CONFIG: &str = "route: {receiver: r}\nreceivers: [{name: r}]\n";

    async fn post(api: &Arc<Api>, path: &str, login: bool, body: &'static str) -> (u16, String) {
        let mut request = Request::post(format!("http://h/api/v2{path}"))
            .header("content-type", "application/json")
            .body(Full::new(Bytes::from_static(body.as_bytes())))
            .unwrap();
        if login {
            let user = User { name: Some("login".to_owned()), ..User::default() };
            request.extensions_mut().insert(crate::web::access::Visitor { user, ..Default::default() });
        }

        testing::text(api.handle(path, path, request).await).await
    }

    fn enable(api: &Api, open: bool) {
        let run: TestReceiver = Arc::new(|receiver, request| {
            Box::pin(async move {
                if receiver != "a/b" {
                    return Err(TestError::NoSuchReceiver(receiver));
                }

                let outcome = if request.dry_run { TestOutcome::Rehearsed } else { TestOutcome::Sent };
                let attempt = TestAttempt {
                    integration: "webhook",
                    index: 0,
                    attempt: 1,
                    outcome,
                    message: String::new(),
                    seconds: 0.5,
                };
                Ok(TestReport { receiver, attempts: vec![attempt] })
            })
        });
        api.enable_receiver_tests(ReceiverTests { open, run });
    }

    #[tokio::test]
    async fn a_test_needs_a_login_or_the_flag() {
        let api = testing::api(CONFIG);
        assert_eq!(post(&api, "/carillon/receivers/a%2Fb/test", true, "{}").await.0, 403);

        enable(&api, false);
        let (status, text) = post(&api, "/carillon/receivers/a%2Fb/test", false, "{}").await;
        assert_eq!(status, 403);
        assert!(text.contains("--web.enable-receiver-test"), "{text}");
        assert_eq!(post(&api, "/carillon/receivers/a%2Fb/test", true, "{}").await.0, 200);

        let api = testing::api(CONFIG);
        enable(&api, true);
        assert_eq!(post(&api, "/carillon/receivers/a%2Fb/test", false, "").await.0, 200);
    }

    #[tokio::test]
    async fn requests_from_pages_of_other_sites_are_refused() {
        let api = testing::api(CONFIG);
        enable(&api, true);
        let request = Request::post("http://h/x").header("origin", "http://evil.example").body(Full::new(Bytes::new()));
        let answer = api.handle("/carillon/receivers/a%2Fb/test", "/x", request.unwrap()).await;
        assert_eq!(answer.status(), StatusCode::FORBIDDEN);
    }

    #[tokio::test]
    async fn the_report_lists_each_attempt() {
        let api = testing::api(CONFIG);
        enable(&api, true);

        assert_eq!(
            post(&api, "/carillon/receivers/a%2Fb/test", false, "{\"dryRun\":true}").await.1,
            r#"{"receiver":"a/b","attempts":[{"integration":"webhook","index":0,"attempt":1,"outcome":"rehearsed","seconds":0.5}]}"#
        );
        assert_eq!(post(&api, "/carillon/receivers/x/test", false, "{}").await.0, 404);
        assert_eq!(post(&api, "/carillon/receivers/x/test", false, "{\"nothing\":1}").await.0, 400);
    }
}
