//! The reasons why a shadow cannot read its Alertmanager, or cannot compare. Each message names the remedy, if there is
//! one.

use std::{error::Error, io, net::SocketAddr, sync::Arc};

/// Why a shadow cannot start, or cannot read Alertmanager's API. No message contains the password from `--shadow.of`.
#[derive(Debug, thiserror::Error)]
pub enum ShadowError {
    #[error("--shadow.http.config.file: {0}")]
    HttpConfig(Box<dyn Error + Send + Sync>),
    #[error(
        "the shadow would show a protected Alertmanager's alerts on {address} without a login; give it users in \
         --web.config.file, or a --web.listen-address on 127.0.0.1"
    )]
    NoLogin { address: SocketAddr },
    #[error(transparent)]
    Metrics(#[from] prometheus::Error),
    #[error("{shown_url}/{path}: {source}")]
    Request { shown_url: String, path: &'static str, source: RequestError },
}

impl ShadowError {
    pub(super) fn of_request(&self) -> Option<&RequestError> {
        if let ShadowError::Request { source, .. } = self { Some(source) } else { None }
    }
}

/// Why one request to Alertmanager's API failed.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    #[error("{reason}")]
    NoAnswer { reason: String },
    #[error("the answer broke off")]
    BrokeOff,
    #[error(
        "the answer is longer than {bytes_max} bytes; give the shadow more memory (--alerts.max-memory, --web.max-request-size)"
    )]
    TooLong { bytes_max: usize },
    #[error("this is no answer of an Alertmanager ({reason})")]
    OtherProgram { reason: String },
    #[error("answered {status}; check the user and the password in the URL or in --shadow.http.config.file")]
    Denied { status: u16 },
    #[error("answered 404; check the URL and its path")]
    NotFound,
    #[error("answered {status}")]
    OtherStatus { status: u16 },
}

/// Why Alertmanager's notification log cannot be read.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LogError {
    #[error(
        "its clustering is off, so it has no cluster port; start it with a --cluster.listen-address that the shadow can \
         reach (under the operator, set forceEnableClusterMode)"
    )]
    NoClusterPort,
    #[error("its cluster port does not answer at {tried} ({source}); open, publish or forward that TCP port")]
    Closed { tried: String, source: Arc<io::Error> },
    #[error(
        "its cluster port {address} sends no state; give the shadow Alertmanager's --cluster.label (a port with TLS \
         cannot be read)"
    )]
    Refused { address: String },
    #[error("another cluster answers at {address}; run the shadow where it reaches Alertmanager's own cluster port")]
    OtherCluster { address: String },
    #[error("it is too long; give the shadow more memory (--alerts.max-memory)")]
    TooLong,
}

/// Why a shadow node cannot compare its notifications with Alertmanager's at present. Reports show such a period as a
/// gap.
#[derive(Debug, thiserror::Error)]
pub enum Trouble {
    #[error("Alertmanager could not be read: {0}")]
    Unreachable(ShadowError),
    #[error("Alertmanager's notification log could not be read: {0}")]
    NoLog(LogError),
    #[error("there was no reading, because the shadow or Alertmanager stood still")]
    Stall,
    #[error("Alertmanager had restarted, and the shadow's copy of its alerts and silences may have been stale")]
    StaleCopy,
    #[error("there were more alerts than the shadow can follow; give it more memory (--alerts.max-memory)")]
    Storm,
}

impl Trouble {
    pub fn is_limit(&self) -> bool {
        match self {
            Trouble::Unreachable(error) => matches!(error.of_request(), Some(RequestError::TooLong { .. })),
            Trouble::NoLog(error) => matches!(error, LogError::TooLong),
            Trouble::Storm => true,
            Trouble::Stall | Trouble::StaleCopy => false,
        }
    }
}
