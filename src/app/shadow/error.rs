//! Why a shadow cannot read its Alertmanager.

use std::{error::Error, io, net::SocketAddr, sync::Arc};

/// Why Alertmanager's API cannot be read. No text has the password of `--shadow.of`.
#[derive(Debug, thiserror::Error)]
pub enum ShadowError {
    #[error("--shadow.http.config.file: {0}")]
    HttpConfig(Box<dyn Error + Send + Sync>),
    #[error(transparent)]
    Metrics(#[from] prometheus::Error),
    #[error("{shown_url}/api/v2/{resource}: {source}")]
    Request { shown_url: String, resource: &'static str, source: RequestError },
}

/// How one request to the API failed.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    #[error("{reason}")]
    NoAnswer { reason: String },
    #[error("the answer broke off, or is longer than --web.max-request-size")]
    Incomplete,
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
    #[error("its clustering is off, so it has no cluster port")]
    NoClusterPort,
    #[error("its cluster port {peer}: {source}")]
    Pull { peer: SocketAddr, source: Arc<io::Error> },
}
