//! The page of a test notification: sends or resolves a test alert, and shows what each integration answered.
//!
//! The form redirects to the page, so a reload sends nothing. The result travels in the URL, so any node can show it.
//! It is signed, so a link cannot make up a result. As in the API, a test needs a login or
//! `--web.enable-receiver-test`.

use std::collections::VecDeque;

use askama::Template;
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use chrono::TimeDelta;
use futures_util::future::{BoxFuture, FutureExt as _, Shared};
use http::StatusCode;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::{
    base::clock::Time,
    web::{
        api::{Answer, TestError, TestOutcome, TestReceiver, TestReport, TestRequest, run_test},
        ui::{
            changes::saving::refused,
            context::Context,
            html::{self, Html, Shown, cut, html},
            layout::{Layout, Tab},
            request::PageRequest,
            response::{render, see_other},
            shared::receivers::integration_name,
            snapshot::failing::plain_error,
        },
    },
};

/// For how long after a test's start the same form gets that test's result. It is longer than a test can take.
const REMEMBERED_FOR: TimeDelta = TimeDelta::minutes(1);
const REMEMBERED_MAX: usize = 100;
/// The number of bytes that the messages of one result share. Proxies limit the headers of a response to 4 kB.
const MESSAGES_BYTES_MAX: usize = 1_200;

#[derive(Template)]
#[template(path = "send_test.html")]
struct TestPage {
    layout: Layout,
    receiver: String,
    result: Option<TestResult>,
    /// When the test was started.
    at: Html,
    may_test: bool,
    needs_resolving: bool,
}

#[derive(Serialize, Deserialize)]
struct TestResult {
    /// When the test was started, in seconds since 1970.
    at: i64,
    is_resolved: bool,
    /// The name of each integration, and the outcome and message of its last attempt.
    attempts: Vec<(String, TestOutcome, String)>,
}

/// The tests that were lately started on this node, so that a form that arrives twice sends one notification.
#[derive(Default)]
pub struct RecentTests(Mutex<VecDeque<StartedTest>>);

#[derive(Clone)]
struct StartedTest {
    form_key: String,
    at: Time,
    report: Shared<BoxFuture<'static, Result<TestReport, TestError>>>,
}

impl RecentTests {
    /// Starts the test that the form asks for, unless the same form has started it before.
    fn start(&self, request: &PageRequest, tester: &TestReceiver, receiver: &str, test: TestRequest) -> StartedTest {
        let form_key = request.form_key();
        let now = request.time.now;

        let mut recent = self.0.lock();
        recent.retain(|started| now - started.at < REMEMBERED_FOR);
        if let Some(started) = recent.iter().find(|started| started.form_key == form_key) {
            return started.clone();
        }

        // The test has a task of its own, because a second click cancels the first request.
        let task = tokio::spawn(run_test(tester, &request.user, receiver.to_owned(), test));
        let report = task.map(|ended| ended.unwrap_or_else(|error| Err(TestError::Unusable(error.to_string()))));

        let started = StartedTest { form_key, at: now, report: report.boxed().shared() };
        recent.truncate(REMEMBERED_MAX - 1);
        recent.push_front(started.clone());
        started
    }
}

impl TestResult {
    fn of(cx: &Context<'_>, report: &TestReport, at: Time, is_resolved: bool) -> Self {
        let last: Vec<_> = report.last_attempts().collect();
        let messages = last.iter().filter(|attempt| !attempt.message.is_empty()).count();
        let bytes_each = MESSAGES_BYTES_MAX / messages.max(1);

        let attempts = last.iter().map(|attempt| {
            let indexed = format!("{}[{}]", attempt.integration, attempt.index);
            let error = plain_error(&attempt.message);
            let message = cut(&error, error.char_indices().take_while(|(at, _)| *at < bytes_each).count());
            (integration_name(cx.config, &report.receiver, &indexed), attempt.outcome, message)
        });
        TestResult { at: at.timestamp(), is_resolved, attempts: attempts.collect() }
    }

    /// Returns the URL of the page that shows this result for `receiver`.
    fn url(&self, request: &PageRequest, receiver: &str) -> String {
        let result = BASE64_URL_SAFE_NO_PAD.encode(serde_json::to_vec(self).unwrap_or_default());
        let to = request.to("status/test").with("receiver", receiver).with("result", &result);
        to.with("signature", &signature(request, receiver, &result)).build()
    }

    /// Reads the result in the request's URL. Returns `None` if there is none, or it was not given to this browser.
    fn read(request: &PageRequest, receiver: &str) -> Option<Self> {
        let result = request.query.text("result")?;
        if request.query.text("signature")? != signature(request, receiver, result) {
            return None;
        }
        serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(result).ok()?).ok()
    }

    fn headline(&self) -> String {
        let any = |wanted| self.attempts.iter().any(|(_, outcome, _)| *outcome == wanted);
        let is_degraded =
            self.attempts.iter().any(|(_, outcome, message)| *outcome == TestOutcome::Sent && !message.is_empty());

        let test = if self.is_resolved { "Resolved test" } else { "Test" };
        if !any(TestOutcome::Sent) {
            format!("{test} not delivered")
        } else if any(TestOutcome::Failed) || is_degraded {
            format!("{test} partly delivered")
        } else {
            format!("{test} delivered")
        }
    }

    /// Whether an incident may be open. Even an attempt that has failed may have arrived.
    fn needs_resolving(&self) -> bool {
        !self.is_resolved || self.attempts.iter().any(|(_, outcome, _)| *outcome == TestOutcome::Failed)
    }
}

fn signature(request: &PageRequest, receiver: &str, result: &str) -> String {
    request.secret.sign(&format!("{receiver} {result}"))
}

/// Renders the page of the receiver in the URL, with the result of its test if the URL has one. It sends nothing.
pub fn page(cx: &Context<'_>, may_test: bool) -> Answer {
    let request = cx.request;
    let receiver = request.query.text("receiver").unwrap_or_default();
    let result = TestResult::read(request, receiver);
    if result.is_none() && cx.config.receiver(receiver).is_none() {
        return cx.not_found("There is no receiver of this name. Choose one on the Status page.");
    }

    let at = result.as_ref().and_then(|result| Time::from_timestamp(result.at, 0));
    let page = TestPage {
        layout: cx.layout(Tab::Status, "Test notification"),
        receiver: receiver.to_owned(),
        needs_resolving: result.as_ref().is_some_and(TestResult::needs_resolving),
        result,
        at: Html::of(at.map(|at| request.time.clock(at))),
        may_test,
    };
    render(StatusCode::OK, &page)
}

/// Sends the test notification, and redirects to its result. `tester` is `None` if this user may not send tests.
pub async fn submit(cx: &Context<'_>, recent: &RecentTests, tester: Option<&TestReceiver>) -> Answer {
    let request = cx.request;
    let Some(tester) = tester else {
        let text = html!("Sending a test needs a login, or the flag <code>--web.enable-receiver-test</code>.");
        return refused(cx, (StatusCode::FORBIDDEN, text));
    };

    let receiver = request.form.text("receiver").unwrap_or_default();
    let is_resolved = request.query.has("resolved");
    let started =
        recent.start(request, tester, receiver, TestRequest { resolved: is_resolved, ..TestRequest::default() });

    match started.report.await {
        Ok(report) => see_other(&TestResult::of(cx, &report, started.at, is_resolved).url(request, receiver)),
        Err(error) => {
            let status = match error {
                TestError::NoSuchReceiver(_) => StatusCode::NOT_FOUND,
                TestError::Unusable(_) => StatusCode::INTERNAL_SERVER_ERROR,
            };
            refused(cx, (status, html!("<b>No test was sent:</b> {}", Shown(&error.to_string()))))
        }
    }
}
