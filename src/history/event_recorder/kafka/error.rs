//! The errors of the Kafka producer, and which of them are retried.

use std::io;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Network(#[from] io::Error),
    #[error("the broker closed the connection; check that it needs no SASL and that tls_config fits its listener")]
    Closed,
    #[error("the broker did not respond in time")]
    Timeout,
    #[error("the response is not in Kafka's protocol; check the port and tls_config")]
    Malformed,
    /// The broker responded with this error code of Kafka's protocol.
    #[error("the broker returned error {0} ({meaning})", meaning = meaning(*.0))]
    Broker(i16),
    #[error("the event is too large for a request")]
    Oversized,
    #[error("cannot encode the batch: {0}")]
    Encoding(io::Error),
}

impl Error {
    pub const NO_LEADER: Error = Error::Broker(5);

    /// Returns `Ok` if `code`, the error code in a broker's response, is 0, and otherwise the broker's error.
    pub fn check(code: i16) -> Result<(), Error> {
        if code == 0 { Ok(()) } else { Err(Error::Broker(code)) }
    }

    pub fn is_too_large(&self) -> bool {
        matches!(self, Error::Broker(10 | 18) | Error::Oversized)
    }

    /// Whether the batch of events itself caused the error, so that sending it again cannot succeed. Any other error
    /// may be transient, or may be corrected at the broker.
    pub fn is_final(&self) -> bool {
        self.is_too_large() || matches!(self, Error::Broker(-1 | 2 | 32 | 42 | 43 | 76 | 87) | Error::Encoding(_))
    }

    /// Returns the error's value for the metric's label `error_type`.
    pub fn label(&self) -> &'static str {
        match self {
            Error::Network(_) | Error::Closed => "network",
            Error::Timeout => "timeout",
            Error::Broker(_) => "broker",
            Error::Malformed | Error::Oversized | Error::Encoding(_) => "unknown",
        }
    }
}

impl From<bytes::TryGetError> for Error {
    fn from(_: bytes::TryGetError) -> Self {
        Error::Malformed
    }
}

fn meaning(code: i16) -> &'static str {
    match code {
        -1 => "internal error",
        2 | 42 | 87 => "invalid request or record",
        3 => "unknown topic or partition",
        5 => "the partition has no leader",
        6 => "not the leader",
        7 => "replication timed out",
        10 | 18 => "too large",
        17 => "invalid topic",
        19 | 20 => "not enough replicas",
        29 | 31 => "not authorized",
        32 => "invalid timestamp",
        43 | 76 => "unsupported format or compression",
        _ => "see the error codes of Kafka's protocol",
    }
}
