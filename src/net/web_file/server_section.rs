//! The section `tls_server_config` for other files that have one (`--cluster.tls-config`). It is read, checked and
//! built as in the web configuration file.

use std::path::Path;

use serde::Deserialize;

use super::{
    WebFileError,
    settings::{TlsSection, TlsSettings},
};
use crate::net::tls::{Server, alpn};

/// The section as read from the file, not checked yet.
#[derive(Deserialize)]
#[serde(transparent)]
pub(crate) struct ServerSection(TlsSection);

/// The checked section.
#[derive(Debug)]
pub(crate) struct ServerTls(TlsSettings);

impl ServerSection {
    /// Checks the section. Relative paths are resolved against the folder of the file at `base`.
    ///
    /// # Errors
    /// A setting is missing or invalid.
    pub(crate) fn check(self, base: &Path) -> Result<ServerTls, WebFileError> {
        let settings = self.0.check(base)?;
        settings.map(ServerTls).ok_or_else(|| WebFileError::setting("missing one of cert or cert_file"))
    }
}

impl ServerTls {
    /// Reads the files that the section names. The result offers no ALPN protocol.
    ///
    /// # Errors
    /// A file cannot be read, or a setting is not supported.
    pub(crate) fn build(&self) -> Result<Server, WebFileError> {
        self.0.build(alpn::NONE)
    }
}
