//! The button *Send a test*: notifies a receiver of a test alert, and shows what each integration answered.
//!
//! As in the API, this needs a login or `--web.enable-receiver-test`.

use askama::Template;
use http::StatusCode;

use crate::web::{
    api::{Answer, TestAttempt, TestError, TestOutcome, TestReceiver, TestRequest},
    ui::{
        changes::saving::refused,
        context::Context,
        html::{self, Shown, html},
        layout::{Layout, Tab},
        response::render,
        shared::receivers::integration_name,
        snapshot::failing::plain_error,
    },
};

#[derive(Template)]
#[template(path = "send_test.html")]
struct ResultPage {
    layout: Layout,
    receiver: String,
    /// The name and the last attempt of each integration.
    attempts: Vec<(String, TestAttempt)>,
    is_resolved: bool,
    any_sent: bool,
    is_partial: bool,
}

/// Sends the test notification, and renders the result. `tester` is `None` if this user may not send tests.
pub async fn submit(cx: &Context<'_>, tester: Option<&TestReceiver>) -> Answer {
    let Some(tester) = tester else {
        let text = html!("Sending a test needs a login, or the flag <code>--web.enable-receiver-test</code>.");
        return refused(cx, (StatusCode::FORBIDDEN, text));
    };

    let receiver = cx.request.form.text("receiver").unwrap_or_default().to_owned();
    let is_resolved = cx.request.query.has("resolved");
    let test = TestRequest { resolved: is_resolved, ..TestRequest::default() };
    let report = match crate::web::api::run_test(tester, &cx.request.user, receiver, test).await {
        Ok(report) => report,
        Err(error) => {
            let status = match error {
                TestError::NoSuchReceiver(_) => StatusCode::NOT_FOUND,
                TestError::Unusable(_) => StatusCode::INTERNAL_SERVER_ERROR,
            };
            return refused(cx, (status, html!("<b>No test was sent:</b> {}", Shown(&error.to_string()))));
        }
    };

    let by_integration = report.attempts.chunk_by(|a, b| (a.integration, a.index) == (b.integration, b.index));
    let attempts: Vec<TestAttempt> = by_integration.filter_map(|attempts| attempts.last().cloned()).collect();
    let any = |outcome| attempts.iter().any(|attempt| attempt.outcome == outcome);
    let is_degraded =
        attempts.iter().any(|attempt| attempt.outcome == TestOutcome::Sent && !attempt.message.is_empty());

    let named = |attempt: &TestAttempt| {
        let indexed = format!("{}[{}]", attempt.integration, attempt.index);
        (integration_name(cx.config, &report.receiver, &indexed), attempt.clone())
    };
    let page = ResultPage {
        layout: cx.layout(Tab::Status, "Test notification"),
        receiver: report.receiver.clone(),
        is_resolved,
        any_sent: any(TestOutcome::Sent),
        is_partial: any(TestOutcome::Failed) || is_degraded,
        attempts: attempts.iter().map(named).collect(),
    };
    render(StatusCode::OK, &page)
}
