//! The reasons why `carillon demo`, which runs a local three-node cluster, has to give up.

use std::io;

/// Why the demonstration cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    #[error("{what}: {source}")]
    Io { what: String, source: io::Error },
    #[error("cannot write: {0}")]
    Output(io::Error),
    #[error("the nodes have not become one cluster; their logs are in {0}")]
    NotFormed(String),
    #[error("no notification came; the logs of the nodes are in {0}")]
    NoNotification(String),
}

pub(super) fn failed(what: impl Into<String>) -> impl FnOnce(io::Error) -> DemoError {
    let what = what.into();
    move |source| DemoError::Io { what, source }
}
