//! Translates OpenSSL's errors into plain messages. They use Go's wording where Go has one, and name a remedy where
//! there is one.

use std::io;

use openssl::{error::ErrorStack, ssl};

const REMOTE: &str = "remote error: tls: ";
/// OpenSSL's reason code for a received TLS alert is this offset plus the alert's number.
const ALERT_OFFSET: i32 = 1000;

const NOTHING_IN_COMMON: &str = "the peer must allow ECDHE on X25519, P-256, P-384 or P-521, with AES or ChaCha20, and \
                                 signatures with SHA-256 or stronger";
const VERSIONS: &str = "compare min_version, by default TLS12, and max_version with the peer's versions";

/// The numbers and names of the TLS alerts with which a peer rejects a handshake.
const REFUSALS: [(i32, &str); 11] = [
    (40, "handshake failure"),
    (42, "bad certificate"),
    (43, "unsupported certificate"),
    (44, "revoked certificate"),
    (45, "expired certificate"),
    (46, "unknown certificate"),
    (48, "unknown certificate authority"),
    (49, "access denied"),
    (70, "protocol version not supported"),
    (71, "insufficient security level"),
    (116, "certificate required"),
];

/// Returns whether `error` is a TLS alert with which the server rejected our certificate or TLS versions. The server
/// has then read no request. That holds even with TLS 1.3, where the alert arrives after the client has finished its
/// handshake.
#[must_use]
pub fn is_handshake_refusal(error: &io::Error) -> bool {
    alert(error).is_some_and(|alert| REFUSALS.iter().any(|(_, name)| alert.starts_with(name)))
}

/// Returns the description of the peer's TLS alert in `error`, or `None` for another error. It is parsed from the text,
/// because the HTTP/2 layer drops the error's type.
#[must_use]
pub fn alert(error: &io::Error) -> Option<String> {
    error.to_string().strip_prefix(REMOTE).map(str::to_owned)
}

pub(super) fn refused(text: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, text)
}

pub(super) fn of_handshake(error: ssl::Error) -> io::Error {
    error.into_io_error().unwrap_or_else(|error| match error.ssl_error() {
        Some(stack) => refused(library_text(stack)),
        None => io::Error::new(io::ErrorKind::UnexpectedEof, "the peer closed the connection in the TLS handshake"),
    })
}

pub(super) fn of_stream(error: io::Error) -> io::Error {
    match error.downcast::<ssl::Error>() {
        Ok(error) => match error.ssl_error() {
            Some(stack) => refused(library_text(stack)),
            None => io::ErrorKind::BrokenPipe.into(),
        },
        Err(other) => other,
    }
}

pub(super) fn library_text(stack: &ErrorStack) -> String {
    let errors = stack.errors();
    let of_protocol = errors.iter().find(|error| error.library() == Some("SSL routines"));
    let Some(error) = of_protocol.or(errors.first()) else { return "tls: internal error".to_owned() };

    let reason = error.reason().unwrap_or("internal error");
    if of_protocol.is_some() && (ALERT_OFFSET..ALERT_OFFSET + 256).contains(&error.reason_code()) {
        return alert_text(error.reason_code() - ALERT_OFFSET, reason);
    }

    match reason {
        "wrong version number" | "packet length too long" => {
            "tls: first record does not look like a TLS handshake".to_owned()
        }
        "http request" | "https proxy request" => "client sent an HTTP request to an HTTPS server".to_owned(),
        "peer did not return a certificate" => "tls: client didn't provide a certificate".to_owned(),
        "bad signature" => "tls: the peer's signature was not made with the key of its certificate".to_owned(),
        "unsupported protocol" | "version too low" => format!("tls: no protocol version in common ({VERSIONS})"),
        "ecc cert not for signing" => {
            "tls: the peer's ECDSA certificate lacks the key usage digitalSignature: reissue it, or use TLS 1.3"
                .to_owned()
        }
        "wrong curve" => {
            "tls: the peer's key is on a curve that is not allowed: use P-256, P-384 or P-521, and list it \
                          in curve_preferences if that is set"
                .to_owned()
        }
        "no shared cipher"
        | "no suitable key share"
        | "no shared signature algorithms"
        | "no suitable signature algorithm"
        | "wrong signature type" => format!("tls: {reason} ({NOTHING_IN_COMMON})"),
        _ => format!("tls: {reason}"),
    }
}

fn alert_text(number: i32, reason: &str) -> String {
    let known = REFUSALS.iter().find(|(known, _)| *known == number);
    let name = known.map_or_else(|| reason.rsplit("alert ").next().unwrap_or(reason), |(_, name)| name);

    match number {
        40 | 71 => format!("{REMOTE}{name} (a client certificate is missing or refused, or else {NOTHING_IN_COMMON})"),
        70 => format!("{REMOTE}{name} ({VERSIONS})"),
        _ => format!("{REMOTE}{name}"),
    }
}
