//! Lets other files, such as that of `--cluster.tls-config`, have a `tls_server_config` section. It is parsed,
//! validated and turned into a TLS server just as in the web configuration file.

use std::path::Path;

use serde::Deserialize;

use super::{
    WebFileError,
    settings::{TlsSection, TlsSettings},
};
use crate::net::tls::{Server, alpn};

/// A `tls_server_config` section as it was parsed, before validation.
#[derive(Deserialize)]
#[serde(transparent)]
pub(crate) struct ServerSection(TlsSection);

/// A validated `tls_server_config` section.
#[derive(Debug)]
pub(crate) struct ServerTls(TlsSettings);

impl ServerSection {
    /// Validates the `tls_server_config` section. Relative paths are resolved against the folder of `base`, the file
    /// that contains the section.
    ///
    /// # Errors
    /// A setting is missing or invalid.
    pub(crate) fn check(self, base: &Path) -> Result<ServerTls, WebFileError> {
        let settings = self.0.check(base)?;
        settings.map(ServerTls).ok_or_else(|| WebFileError::setting("missing one of cert or cert_file"))
    }
}

impl ServerTls {
    /// Builds a TLS server from the section, reading the files that it names. The server offers no ALPN protocol.
    ///
    /// # Errors
    /// A file cannot be read, or a setting is not supported.
    pub(crate) fn build(&self) -> Result<Server, WebFileError> {
        self.0.build(alpn::NONE)
    }
}
