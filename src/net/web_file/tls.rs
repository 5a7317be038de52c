//! Builds the web server's TLS configuration, and rebuilds it when the web configuration file or a certificate or key
//! file changes.

use std::{path::Path, sync::Arc};

use parking_lot::Mutex;

use super::{
    Settings, Stamp, TlsSettings, WebFile, WebFileError,
    settings::{ClientAuth, Pem},
};
use crate::{
    base::files,
    net::tls::{ClientCheck, Identity, RefusalLog, Roots, Server, ServerOptions, alpn},
};

/// Provides each new connection with the current TLS configuration.
#[derive(Debug)]
pub(crate) struct Acceptor {
    file: Arc<WebFile>,
    /// Whether the server offers HTTP/2. This setting is read from the web configuration file only at startup.
    http2: bool,
    built: Mutex<Option<Built>>,
    pub refusals: RefusalLog,
}

#[derive(Debug)]
struct Built {
    settings: Arc<Settings>,
    stamps: Vec<Stamp>,
    config: Arc<Server>,
}

impl Acceptor {
    pub fn new(file: Arc<WebFile>, http2: bool) -> Self {
        Acceptor { file, http2, built: Mutex::new(None), refusals: RefusalLog::default() }
    }

    /// Returns the TLS server for a new connection. It is rebuilt if the web configuration file or a certificate file
    /// has changed.
    pub fn current(&self) -> Result<Arc<Server>, WebFileError> {
        let settings = self.file.current()?;
        let tls = settings.tls.as_ref();
        let tls = tls.ok_or_else(|| {
            WebFileError::setting("TLS was removed from the web configuration file; restart to serve plain HTTP")
        })?;
        let stamps = tls.files().map(Stamp::of).collect::<Result<Vec<_>, _>>()?;

        let mut built = self.built.lock();
        if let Some(known) = &*built
            && Arc::ptr_eq(&known.settings, &settings)
            && known.stamps == stamps
        {
            return Ok(Arc::clone(&known.config));
        }

        let config = Arc::new(tls.build(if self.http2 { alpn::HTTP2_AND_1 } else { alpn::HTTP1 })?);
        *built = Some(Built { settings: Arc::clone(&settings), stamps, config: Arc::clone(&config) });
        Ok(config)
    }
}

impl Pem {
    /// Returns the PEM text of a certificate or key, and reads it from its file unless it is inline. `key` is the name
    /// of the YAML setting, for error messages.
    fn read(&self, key: &str) -> Result<Vec<u8>, WebFileError> {
        match self {
            Pem::Inline(text) => Ok(text.clone().into_bytes()),
            Pem::File(path) => files::read_config(path)
                .map_err(|error| WebFileError::setting(format!("failed to read {key} ({}): {error}", path.display()))),
        }
    }
}

impl TlsSettings {
    /// Whether only clients with a certificate of the configured CA get in.
    pub fn demands_certificate(&self) -> bool {
        self.client_ca.is_some() && self.client_auth == ClientAuth::RequireAndVerifyClientCert
    }

    fn files(&self) -> impl Iterator<Item = &Path> {
        [Some(&self.cert), Some(&self.key), self.client_ca.as_ref()].into_iter().flatten().filter_map(|pem| match pem {
            Pem::File(path) => Some(path.as_path()),
            Pem::Inline(_) => None,
        })
    }

    pub(super) fn build(&self, alpn: &'static [u8]) -> Result<Server, WebFileError> {
        let identity = Identity::from_pem(&self.cert.read("cert_file")?, &self.key.read("key_file")?)
            .map_err(|why| WebFileError::setting(format!("cert_file and key_file: {why}")))?;

        let options = ServerOptions {
            versions: self.versions,
            cipher_suites: &self.cipher_suites,
            curves: &self.curves,
            prefer_server_order: self.prefer_server_order,
            alpn,
            clients: self.client_check()?,
        };
        Server::new(identity, options).map_err(WebFileError::setting)
    }

    fn client_check(&self) -> Result<Option<ClientCheck>, WebFileError> {
        let (is_required, roots) = match self.client_auth {
            ClientAuth::NoClientCert => return Ok(None),
            ClientAuth::RequestClientCert => (false, None),
            ClientAuth::RequireAnyClientCert => (true, None),
            ClientAuth::VerifyClientCertIfGiven => (false, Some(self.roots()?)),
            ClientAuth::RequireAndVerifyClientCert => (true, Some(self.roots()?)),
        };

        Ok(Some(ClientCheck { is_required, roots, allowed_names: self.allowed_sans.clone() }))
    }

    /// Returns the CAs that client certificates are verified against: the configured ones, or else the system's.
    fn roots(&self) -> Result<Arc<Roots>, WebFileError> {
        let Some(pem) = &self.client_ca else { return Ok(Roots::system()) };
        Roots::from_pem(&pem.read("client_ca_file")?)
            .ok_or_else(|| WebFileError::setting("client_ca_file: no certificate in it"))
    }
}
