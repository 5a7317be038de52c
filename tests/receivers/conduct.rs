//! Checks that apply to every integration: handling of vendor failures, and redaction of secrets.

use std::{
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use carillon::{
    base::clock::Clock,
    integrations::{FailureReason, Notification, Notifier, NotifyError, Progress},
};
use tokio::time::timeout;
use tracing_subscriber::fmt::MakeWriter;

use crate::{
    fixture::{build, firing},
    vendor::{Answer, Vendor},
};

/// Marked secrets, put into configurations.
pub const SECRET: &str = "s3cret-0123456789-mark";
pub const OTHER_SECRET: &str = "oth3r-9876543210-mark";

/// How one integration differs from the others.
pub struct Conduct {
    /// The receiver's list of integrations, for a vendor at this `host:port`.
    pub config: fn(&str) -> String,
    /// The vendor's response to an accepted message.
    pub success: fn() -> Answer,
    /// Other than 5xx.
    pub retried: &'static [u16],
    /// Everything is tried again, with the reason `other`.
    pub always_retried: bool,
    /// How far an attempt has got if its first request has no answer.
    pub progress_without_response: Progress,
    pub reason_without_response: FailureReason,
}

/// The usual: only 429 and 5xx are tried again, the status is enough, no answer is worth another attempt.
pub const STANDARD: Conduct = Conduct {
    config: |_| String::new(),
    success: || Answer::status(200),
    retried: &[429],
    always_retried: false,
    progress_without_response: Progress::Ambiguous,
    reason_without_response: FailureReason::Other,
};

impl Conduct {
    /// All of it.
    pub async fn check(&self) {
        self.statuses_decide().await;
        self.a_reason_of_any_form_is_quoted().await;
        self.a_server_error_is_followed_by_success().await;
        self.no_answer_is_no_verdict().await;
        self.secrets_never_show().await;
    }

    /// A 429 is retried after its `Retry-After`, and does not count as a failed notification.
    pub async fn check_rate_limit(&self) {
        let (_vendor, notifier) = self.vendor(Answer::status(429).header("retry-after", "17")).await;
        let error = notifier.notify(&firing()).await.unwrap_err();
        assert_eq!(
            (error.retry, error.counts_at_once, error.retry_after),
            (true, false, Some(Duration::from_secs(17)))
        );
    }

    async fn vendor(&self, answer: Answer) -> (Vendor, Box<dyn Notifier>) {
        let vendor = Vendor::start(move |_| answer.clone()).await;
        let notifier = build(&(self.config)(&vendor.address.to_string()));
        (vendor, notifier)
    }

    async fn statuses_decide(&self) {
        for (status, reason) in [
            (400, FailureReason::ClientError),
            (401, FailureReason::AuthError),
            (404, FailureReason::ClientError),
            (429, FailureReason::RateLimited),
            (500, FailureReason::ServerError),
            (503, FailureReason::ServerError),
        ] {
            let answer = Answer::status(status).body("the vendor's words").header("retry-after", "17");
            let (_vendor, notifier) = self.vendor(answer).await;
            let error = notifier.notify(&firing()).await.unwrap_err();
            let again = self.always_retried || status >= 500 || self.retried.contains(&status);
            let reason = if self.always_retried { FailureReason::Other } else { reason };
            assert_eq!((error.retry, error.reason, error.progress), (again, reason, Progress::Refused), "{status}");
            assert!(error.message.contains(&format!("unexpected status code {status}")), "{error}");
            assert_eq!(error.retry_after, Some(Duration::from_secs(17)));
        }
    }

    async fn a_reason_of_any_form_is_quoted(&self) {
        for status in [400, 403, 503] {
            let plain = Answer::status(status).body("Invalid key");
            let of_gateway = Answer::status(status).json(serde_json::json!({"fault": "Invalid key"}));

            for answer in [plain, of_gateway] {
                let (_vendor, notifier) = self.vendor(answer).await;
                let error = notifier.notify(&firing()).await.unwrap_err();
                assert!(error.message.contains("Invalid key"), "{status}: {error}");
            }
        }
    }

    async fn a_server_error_is_followed_by_success(&self) {
        let (vendor, notifier) = self.vendor(Answer::status(503)).await;
        assert!(notifier.notify(&firing()).await.unwrap_err().retry);
        let success = self.success;
        vendor.answer_with(move |_| success());
        notifier.notify(&firing()).await.unwrap();
    }

    async fn no_answer_is_no_verdict(&self) {
        let (vendor, notifier) = self.vendor(Answer::none()).await;
        let error = notifier.notify(&firing()).await.unwrap_err();
        assert_eq!((error.retry, error.reason), (true, self.reason_without_response), "{error}");
        assert_eq!(error.progress, self.progress_without_response);
        assert!(error.message.contains("<redacted>") && !error.message.contains("127.0.0.1"), "{error}");

        // The pipeline bounds an attempt; an answer that comes later changes nothing.
        vendor.answer_with(|_| Answer::status(200).late(Duration::from_secs(3600)));
        let clock = Clock::system();
        let began = clock.monotonic();
        let limit = Duration::from_secs(60);
        assert!(timeout(limit, notifier.notify(&firing())).await.is_err());
        assert_eq!((clock.monotonic() - began).as_secs(), 60);
        let success = self.success;
        vendor.answer_with(move |_| success());
        notifier.notify(&firing()).await.unwrap();

        let nobody = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
        let unreachable = build(&(self.config)(&nobody.to_string()));
        let error = unreachable.notify(&firing()).await.unwrap_err();
        assert_eq!((error.retry, error.progress), (true, Progress::NotSent), "{error}");
    }

    /// The vendor echoes the request in every kind of error response.
    async fn secrets_never_show(&self) {
        let logs = Logs::default();
        let _guard = logs.capture();
        let echo = |status: u16| {
            move |seen: &crate::vendor::Seen| {
                let decoded = percent_encoding::percent_decode_str(&seen.uri).decode_utf8_lossy().into_owned();
                let said = format!("{} {decoded} {:?} {}", seen.line(), Raw(&seen.headers), seen.body);
                Answer::status(status).body(said)
            }
        };
        let second = if (self.config)("").contains(OTHER_SECRET) { OTHER_SECRET } else { SECRET };
        let mut errors = Vec::new();
        for status in [200, 302, 400, 500] {
            let (vendor, notifier) = self.vendor(Answer::status(200)).await;
            vendor.answer_with(echo(status));
            errors.extend(notifier.notify(&firing()).await.err());
            let said = serde_json::json!({"ok": false, "success": false, "message": SECRET, "error": SECRET,
                "errors": [SECRET, second], "description": SECRET, "errcode": 1, "errmsg": second});
            vendor.answer_with(move |_| Answer::status(status).json(said.clone()));
            errors.extend(notifier.notify(&firing()).await.err());
        }
        let (_vendor, notifier) = self.vendor(Answer::none()).await;
        errors.extend(notifier.notify(&firing()).await.err());
        assert!(errors.len() >= 5, "{errors:?}");
        for error in &errors {
            tracing::warn!(err = %error, "an attempt failed");
        }
        shows_no_secret(&format!("{errors:?}"));
        shows_no_secret(&logs.text());
    }
}

/// The receiver's secret `key` is sent, not the one of `global`, whichever of the two is in a file.
/// `more` holds the other keys that the integration `name` needs.
pub async fn own_secret_wins(name: &str, key: &str, more: &str, success: fn() -> Answer) {
    let vendor = Vendor::start(move |_| success()).await;
    let dir = tempfile::tempdir().unwrap();
    let forms = |secret: &str| {
        let path = dir.path().join(secret);
        std::fs::write(&path, secret).unwrap();
        [format!("{key}: {secret}"), format!("{key}_file: '{}'", path.display())]
    };
    for own in forms(SECRET) {
        for global in forms(OTHER_SECRET) {
            let list = format!("{name}_configs: [{{api_url: 'http://{}/', {own}, {more}}}]", vendor.address);
            build(&format!("{list}\nglobal: {{{name}_{global}}}")).notify(&firing()).await.unwrap();
            let sent = format!("{} {:?}", vendor.last().uri, Raw(&vendor.last().headers));
            assert!(sent.contains(SECRET) && !sent.contains(OTHER_SECRET), "{own}, {global}: {sent}");
        }
    }
}

/// Header values as they came, whatever they are marked as.
struct Raw<'a>(&'a http::HeaderMap);

impl std::fmt::Debug for Raw<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_map().entries(self.0.iter().map(|(name, value)| (name, value.to_str().unwrap_or("")))).finish()
    }
}

pub fn shows_no_secret(text: &str) {
    for secret in [SECRET, OTHER_SECRET] {
        assert!(!text.contains(secret), "{text}");
    }
}

/// Fails for good before anything is sent.
pub async fn is_unsendable(notifier: &dyn Notifier, notification: &Notification, says: &str) -> NotifyError {
    is_unsendable_as(FailureReason::Other, notifier, notification, says).await
}

pub async fn is_unsendable_as(
    reason: FailureReason,
    notifier: &dyn Notifier,
    notification: &Notification,
    says: &str,
) -> NotifyError {
    let error = notifier.notify(notification).await.unwrap_err();
    assert!(error.message.contains(says), "{error}");
    assert_eq!((error.retry, error.reason, error.progress), (false, reason, Progress::NotSent));
    error
}

/// What is logged while a test captures it.
#[derive(Clone, Default)]
pub struct Logs(Arc<Mutex<Vec<u8>>>);

impl Logs {
    pub fn capture(&self) -> tracing::subscriber::DefaultGuard {
        let subscriber = tracing_subscriber::fmt().with_max_level(tracing::Level::TRACE).with_writer(self.clone());
        tracing::subscriber::set_default(subscriber.finish())
    }

    pub fn text(&self) -> String {
        String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
    }
}

impl io::Write for Logs {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Logs {
    type Writer = Logs;

    fn make_writer(&'a self) -> Logs {
        self.clone()
    }
}
