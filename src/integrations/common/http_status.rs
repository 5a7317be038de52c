//! Maps an HTTP response or transport error to the outcome of an attempt (tests/alertmanager/receivers.md).

use std::time::Duration;

use chrono::DateTime;
use http::header::RETRY_AFTER;

use crate::{
    base::clock::Time,
    integrations::{FailureReason, NotifyError, Progress},
    net::http_client::{ErrorKind, HttpError, Response},
};

/// The maximum number of bytes of a response body that an error message quotes.
const DETAIL_BYTES_MAX: usize = 8 << 10;
/// The cap on the wait that a `Retry-After` header can ask for.
const RETRY_AFTER_MAX: Duration = Duration::from_hours(24);

/// The minimum wait before a retry after status 429. It exceeds one second, because services count requests per whole
/// second, and the client does not know when such a second begins.
const RATE_LIMIT_WAIT_MIN: Duration = Duration::from_secs(2);

/// Turns the status of `response` into the result of a delivery attempt. 2xx is success. 429, 5xx and `retry_codes` are
/// retried, and any other status is not. A 429 that is not in `retry_codes` also counts as a failed notification in the
/// metrics.
///
/// # Errors
/// The status is not 2xx (`unexpected status code N: <body>`), or a redirect kept the body from being delivered.
pub fn check(response: &Response, retry_codes: &[u16], now: Time) -> Result<(), NotifyError> {
    check_with(response, retry_codes, now, |_| String::new())
}

/// Like [`check`], but the error quotes the service's own message, which `detail` extracts from the response. If that
/// message is empty, the error quotes the body.
///
/// # Errors
/// The status is not 2xx (`unexpected status code N: <detail>`), or a redirect kept the body from being delivered.
pub fn check_with(
    response: &Response,
    retry_codes: &[u16],
    now: Time,
    detail: impl FnOnce(&Response) -> String,
) -> Result<(), NotifyError> {
    let status = response.status;
    if (200..300).contains(&status) {
        let Some(host) = &response.lost_at else { return Ok(()) };
        return Err(refused(&format!(
            "the receiver redirects to {host} in a way that loses the message: set the address to where it leads"
        )));
    }

    let is_rate_limited = status == 429;
    let mut wait = retry_after(response, now);
    if is_rate_limited {
        wait = Some(wait.unwrap_or_default().max(RATE_LIMIT_WAIT_MIN));
    }

    Err(NotifyError {
        message: unexpected_status(response, &detail(response)),
        retry: (500..600).contains(&status) || is_rate_limited || retry_codes.contains(&status),
        reason: FailureReason::from_status(status),
        progress: Progress::Refused,
        retry_after: wait,
        counts_at_once: is_rate_limited && !retry_codes.contains(&status),
        may_be_content: matches!(status, 400 | 413 | 422),
        is_template_error: false,
    })
}

/// Returns the error message for an unexpected status. It quotes the vendor's `reason`, or the body if `reason` is
/// empty.
#[must_use]
pub fn unexpected_status(response: &Response, reason: &str) -> String {
    let status = response.status;
    match reason_or_body(response, reason).as_str() {
        "" => format!("unexpected status code {status}"),
        detail => format!("unexpected status code {status}: {detail}"),
    }
}

/// Returns the text to quote in an error, truncated: the service's own error message `reason`, or the response body if
/// `reason` is empty. That happens, for example, when a gateway in front of the service responds in its own format.
#[must_use]
pub fn reason_or_body(response: &Response, reason: &str) -> String {
    let body = String::from_utf8_lossy(&response.body);
    shortened(if reason.is_empty() { &body } else { reason }).to_owned()
}

/// Truncates the text that an error message quotes from an HTTP response to [`DETAIL_BYTES_MAX`] bytes.
fn shortened(detail: &str) -> &str {
    detail.get(..detail.floor_char_boundary(DETAIL_BYTES_MAX)).unwrap_or_default()
}

/// Returns the error for a response that rejects the message in its body, despite a 2xx status. It is not retried.
#[must_use]
pub fn refused(message: &str) -> NotifyError {
    NotifyError {
        message: shortened(message).to_owned(),
        retry: false,
        reason: FailureReason::ClientError,
        progress: Progress::Refused,
        retry_after: None,
        counts_at_once: false,
        may_be_content: false,
        is_template_error: false,
    }
}

/// Like [`refused`], but marks the message's content as a possible cause, so that the message is resent as plain text.
#[must_use]
pub fn refused_content(message: &str) -> NotifyError {
    NotifyError { may_be_content: true, ..refused(message) }
}

/// Returns the error for a 2xx response whose body cannot be parsed. It is retried.
#[must_use]
pub fn unreadable(message: &str) -> NotifyError {
    NotifyError {
        message: shortened(message).to_owned(),
        retry: true,
        reason: FailureReason::Other,
        progress: Progress::Ambiguous,
        retry_after: None,
        counts_at_once: false,
        may_be_content: false,
        is_template_error: false,
    }
}

/// Like [`unreadable`], with the reason that Alertmanager gives to every bad 2xx response of Slack and Rocket.Chat.
#[must_use]
pub fn unreadable_as_client_error(message: &str) -> NotifyError {
    unreadable(message).with_reason(FailureReason::ClientError)
}

/// Returns the wait that the `Retry-After` header asks for, in seconds or as a date. `None` if the header is missing,
/// invalid or in the past.
#[must_use]
pub fn retry_after(response: &Response, now: Time) -> Option<Duration> {
    let text = response.headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    let wait = match text.parse::<u64>() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => (DateTime::parse_from_rfc2822(text).ok()?.to_utc() - now).to_std().ok()?,
    };
    Some(wait.min(RETRY_AFTER_MAX))
}

/// Converts the HTTP client's `error` for a request without a response into the error of a delivery attempt. The
/// attempt is retried unless the URL is invalid.
#[must_use]
pub fn no_answer(error: HttpError) -> NotifyError {
    NotifyError {
        retry: error.kind != ErrorKind::Url,
        reason: FailureReason::Other,
        progress: if error.sent { Progress::Ambiguous } else { Progress::NotSent },
        retry_after: None,
        message: error.message,
        counts_at_once: false,
        may_be_content: false,
        is_template_error: false,
    }
}

/// Returns a permanent error for a failure before anything was sent, such as a failing template or a missing URL.
#[must_use]
pub fn unsendable(message: impl Into<String>) -> NotifyError {
    NotifyError {
        message: message.into(),
        retry: false,
        reason: FailureReason::Other,
        progress: Progress::NotSent,
        retry_after: None,
        counts_at_once: false,
        may_be_content: false,
        is_template_error: false,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use http::{HeaderMap, HeaderValue};

    use super::*;

    fn answer(status: u16, body: &'static str) -> Response {
        Response {
            status,
            headers: HeaderMap::new(),
            body: Bytes::from_static(body.as_bytes()),
            body_complete: true,
            sent_secrets: Vec::new(),
            lost_at: None,
        }
    }

    fn now() -> Time {
        "2015-10-21T07:27:00Z".parse().unwrap()
    }

    #[test]
    fn success_needs_a_2xx_status() {
        assert!(check(&answer(204, ""), &[], now()).is_ok());
        let error = check(&answer(302, ""), &[], now()).unwrap_err();
        assert_eq!(
            (error.message.as_str(), error.retry, error.reason),
            ("unexpected status code 302", false, FailureReason::Other)
        );
    }

    #[test]
    fn server_errors_and_listed_codes_are_retried() {
        let retry = |status, codes: &[u16]| check(&answer(status, "no"), codes, now()).unwrap_err().retry;
        assert!(retry(503, &[]) && retry(429, &[429]));
        assert!(retry(429, &[]) && !retry(400, &[429]));

        let limited = check(&answer(429, ""), &[], now()).unwrap_err();
        assert!(limited.counts_at_once && limited.retry_after == Some(RATE_LIMIT_WAIT_MIN));
        assert!(!check(&answer(429, ""), &[429], now()).unwrap_err().counts_at_once);
        assert_eq!(check(&answer(500, "no"), &[], now()).unwrap_err().message, "unexpected status code 500: no");
    }

    #[test]
    fn retry_after_is_read_as_seconds_or_as_a_date() {
        let with = |value: &'static str| {
            let mut response = answer(429, "");
            response.headers.insert(RETRY_AFTER, HeaderValue::from_static(value));
            retry_after(&response, now())
        };

        assert_eq!(with("120"), Some(Duration::from_secs(120)));
        assert_eq!(with("Wed, 21 Oct 2015 07:28:00 GMT"), Some(Duration::from_secs(60)));
        assert_eq!(with("Wed, 21 Oct 2015 07:26:00 GMT"), None);
        assert_eq!(with("soon"), None);
    }
}
