//! Errors of the client. Their texts are close to Alertmanager's and contain no URL or secret.

use std::io;

use http::Method;

use crate::go::yaml::WrongKey;

/// Why a client cannot be built from its `http_config`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HttpConfigError {
    #[error("cannot use secret ref without manager")]
    SecretRef,
    /// A certificate, a key or the TLS versions cannot be used.
    #[error("{0}")]
    Tls(String),
    #[error("invalid proxy address: {0}")]
    Proxy(String),
    #[error("invalid header name {:?}{}", WrongKey::new(.0).to_string(), WrongKey::new(.0).advice())]
    HeaderName(String),
    #[error("the value of the header {0:?} has a line break or another control character")]
    HeaderValue(String),
    #[error("invalid address: {0}")]
    Address(String),
    #[error("{0}")]
    OAuth2(String),
}

/// The step at which a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The URL is invalid, so a retry cannot help.
    Url,
    /// A file with a secret or certificate cannot be read or used.
    Secret,
    /// An `OAuth2` token could not be obtained.
    Token,
    Resolve,
    Connect,
    Proxy,
    Tls,
    /// Too many redirects, or an invalid `Location`.
    Redirect,
    /// The request's own `timeout` has expired.
    Timeout,
    /// The connection broke, or the response was not HTTP.
    Exchange,
    /// Nothing was sent, because this is a dry run. The error's message describes the request.
    DryRun,
}

/// The error of a request that got no final response. Its text names the method, but never the URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct HttpError {
    pub kind: ErrorKind,
    pub message: String,
    /// The bare cause of the failure, for example a refused connection. Unlike the full error message, it does not
    /// begin with the request's method and redacted URL. Empty for a dry run.
    pub reason: String,
    /// Whether any part of the request may have reached a server, even one that only redirected it. If `false`, the
    /// request was certainly not received.
    pub sent: bool,
}

impl HttpError {
    pub(super) fn new(method: &Method, failure: Failure, sent: bool) -> Self {
        let Failure { kind, text } = failure;
        HttpError { kind, message: format!("{} \"<redacted>\": {text}", verb(method)), reason: text, sent }
    }
}

/// Returns `method` as Go's errors spell it, such as `Post` for `POST`.
fn verb(method: &Method) -> String {
    let name = method.as_str();
    let (first, rest) = name.split_at(name.len().min(1));
    format!("{first}{}", rest.to_ascii_lowercase())
}

/// A failure inside the HTTP client: its kind and its text. It becomes an [`HttpError`] when the client adds the
/// request's method and whether anything was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failure {
    pub kind: ErrorKind,
    pub text: String,
}

impl Failure {
    pub(super) fn new(kind: ErrorKind, text: impl Into<String>) -> Self {
        Failure { kind, text: text.into() }
    }
}

/// Returns the system's message for `error` as Go prints it, without Rust's `(os error N)`.
pub(super) fn io_text(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        return "EOF".to_owned();
    }

    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or(&text);
    let mut chars = text.chars();
    match (chars.next(), error.raw_os_error()) {
        (Some(first), Some(_)) => first.to_lowercase().chain(chars).collect(),
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_method_and_hides_the_url() {
        let error = HttpError::new(&Method::POST, Failure::new(ErrorKind::Exchange, "EOF"), true);
        assert_eq!(error.to_string(), "Post \"<redacted>\": EOF");
    }

    #[test]
    fn a_header_whose_value_has_become_a_part_of_its_name_is_named_without_it() {
        let error = HttpConfigError::HeaderName("X-Key:hush".to_owned());
        assert_eq!(error.to_string(), "invalid header name \"X-Key:...\": put a space after the colon");
    }

    #[test]
    fn system_errors_read_as_in_go() {
        assert_eq!(io_text(&io::Error::from_raw_os_error(2)), "no such file or directory");
        assert_eq!(io_text(&rustix::io::Errno::CONNREFUSED.into()), "connection refused");
    }
}
