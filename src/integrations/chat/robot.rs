//! The code that the group robots of DingTalk, Feishu and WeCom share. They all have a secret URL, and report errors as
//! codes in the body of an HTTP 200.

use std::time::Duration;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

use super::service::{Refusal, Remedy, json_of, unconfirmed};
use crate::{
    go::yaml::decode::Stop,
    integrations::{
        FailureReason, NotifyError,
        common::{http_status, sender::Sender},
        registry::default_template,
    },
    net::{
        http_client::{Request, Response},
        settings::required,
    },
};

/// The names of the JSON fields that hold the error code and the error text in a robot's response. The pairs are for
/// DingTalk and WeCom, for Feishu, and for Feishu's older API.
const CODE_FIELDS: [(&str, &str); 3] = [("errcode", "errmsg"), ("code", "msg"), ("StatusCode", "StatusMessage")];
/// The header that Feishu sends in place of `Retry-After`.
const RESET_HEADER: &str = "x-ogw-ratelimit-reset";
/// Phrases in an error message that indicate a rate limit. They are used if the error code is unknown.
const RATE_LIMIT_WORDS: [&str; 7] =
    ["too many request", "too fast", "rate limit", "frequen", "per minute", "频率", "限流"];
pub(super) const MINUTE: Duration = Duration::from_secs(60);

pub(super) const WRONG_URL: Cause = Cause::Denied("check webhook_url, and that the robot is still in the group");
pub(super) const WRONG_SIGNATURE: Cause = Cause::Denied("check secret, and this machine's clock");
pub(super) const NO_KEYWORD: Cause = Cause::Denied("put one of the robot's keywords into title");
pub(super) const WRONG_IP: Cause = Cause::Denied("add this machine's public IP address to the robot's list");

/// What an error code from a DingTalk, Feishu or WeCom chat bot means, such as a rate limit or denied access.
pub(super) enum Cause {
    Busy,
    /// The rate limit was exceeded. The value is the time for which the robot accepts no message.
    RateLimited(Duration),
    /// The robot denies access. The value is advice for the operator.
    Denied(&'static str),
    MaybeMentions,
    /// An error code that is not recognised. The message's text may be the cause, since these chat services have dozens
    /// of codes for bad content.
    Other,
}

/// Checks that the configured `message_type` is one of `allowed`. `name` is the integration, such as `dingtalk`. If the
/// type is plain `text` and the template `text` is the default one, replaces it with a default without markup.
pub(super) fn check_type(name: &str, message_type: &str, allowed: &[&str], text: &mut String) -> Result<(), Stop> {
    if message_type == "text" && *text == format!("{{{{ template \"{name}.default.text\" . }}}}") {
        *text = default_template!("chat.default.text");
    }

    let reason = format!("unknown message_type {message_type:?} on {name}_config, must be {}", allowed.join(" or "));
    required(allowed.contains(&message_type), &reason).map_err(|stop| stop.at_key("message_type"))
}

/// Returns the HMAC-SHA256 of `message` with `key`, in base64.
pub(super) fn sign(key: &str, message: &str) -> String {
    #[allow(clippy::expect_used, reason = "HMAC takes keys of any length")]
    let mac = Hmac::<Sha256>::new_from_slice(key.as_bytes()).expect("any length is fine");
    BASE64_STANDARD.encode(mac.chain_update(message).finalize().into_bytes())
}

/// Sends `request` to a chat robot, and checks the result code in the response. The callback `cause` says what an error
/// means for this service, given its code and its text in lower case.
pub(super) async fn send(
    sender: &Sender,
    request: Request,
    cause: fn(i64, &str) -> Cause,
) -> Result<Option<String>, Refusal> {
    let response = sender.exchange(request).await?;
    let status = http_status::check(&response, &[429], sender.now());

    let body = json_of(&response);
    let found = CODE_FIELDS.iter().find_map(|(code, message)| Some((body[code].as_i64()?, body[message].as_str())));
    let (code, message) = match found {
        Some((0, _)) => return status.map(|()| None).map_err(Refusal::from),
        Some((code, message)) => (code, message.unwrap_or_default()),
        None => return Err(status.err().unwrap_or_else(|| unconfirmed(&response, "result code")).into()),
    };

    let words = message.to_lowercase();
    let cause = match cause(code, &words) {
        Cause::Other if RATE_LIMIT_WORDS.iter().any(|word| words.contains(word)) => Cause::RateLimited(MINUTE),
        known => known,
    };
    let error = http_status::refused(&format!("error code {code}: {message}"));
    Err(refusal(cause, error, &response, status.err()))
}

/// Builds the error for a message that a chat bot has refused. It adds to `error` the failure reason, retry timing and
/// operator advice that suit `cause`. If the bot's error code is unknown and the HTTP status is a failure too,
/// `status_error`, the error for that status, is used instead.
fn refusal(cause: Cause, error: NotifyError, response: &Response, status_error: Option<NotifyError>) -> Refusal {
    let error = match cause {
        Cause::Busy => NotifyError { retry: true, reason: FailureReason::ServerError, ..error },
        Cause::RateLimited(usual) => {
            let reset = response.headers.get(RESET_HEADER).and_then(|value| value.to_str().ok()?.parse().ok());
            let pause = reset.map_or(usual, Duration::from_secs);
            // No attempt is made during the pause, so a long pause has to count as a failure in the metrics now.
            let counts_at_once = pause > MINUTE;
            NotifyError {
                retry: true,
                reason: FailureReason::RateLimited,
                retry_after: Some(pause),
                counts_at_once,
                ..error
            }
        }
        Cause::Denied(advice) => {
            NotifyError { message: format!("{error} ({advice})"), reason: FailureReason::AuthError, ..error }
        }
        Cause::MaybeMentions => {
            return Refusal { error: NotifyError { may_be_content: true, ..error }, remedy: Some(Remedy::NoMentions) };
        }
        Cause::Other => status_error.unwrap_or(NotifyError { may_be_content: true, ..error }),
    };
    error.into()
}
