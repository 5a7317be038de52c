//! TLS between nodes (`--cluster.tls-config`, tests/alertmanager/cluster.md).
//!
//! The server section is that of the web configuration file. Certificates are reread for each connection, so they can
//! be renewed in place.

use std::{
    fmt, io,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
};

use serde::Deserialize;

use crate::{
    base::{encoding, files},
    cluster::network::Stream,
    net::{
        tls::{self, Identity, RefusalLog, Roots, ServerName, Trust, Versions, alpn},
        web_file::{ServerSection, ServerTls},
    },
};

/// The certificates and settings with which a node accepts and opens TLS connections to its peers.
#[derive(Clone)]
pub struct ClusterTls(Arc<Setup>);

struct Setup {
    server: ServerTls,
    client: Client,
    versions: Versions,
    directory: PathBuf,
    /// The name to check a peer's certificate against. With `None`, the dialed IP address is used.
    server_name: Option<ServerName>,
    refusals: RefusalLog,
}

/// An error in the TLS configuration file, or in a file that it refers to.
#[derive(Debug, thiserror::Error)]
#[error("--cluster.tls-config: {0}")]
pub struct TlsFileError(String);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TlsFile {
    tls_server_config: Option<ServerSection>,
    tls_client_config: Option<Client>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Client {
    ca_file: Option<PathBuf>,
    cert_file: Option<PathBuf>,
    key_file: Option<PathBuf>,
    ca: Option<String>,
    cert: Option<String>,
    key: Option<String>,
    /// The name of a CA certificate in a secret manager. Alertmanager has no secret manager and accepts this setting
    /// only if it is empty, and so does Carillon. The same goes for `cert_ref` and `key_ref`.
    ca_ref: String,
    cert_ref: String,
    key_ref: String,
    server_name: Option<String>,
    insecure_skip_verify: Option<bool>,
    min_version: Option<String>,
    max_version: Option<String>,
}

impl fmt::Debug for ClusterTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterTls")
    }
}

impl ClusterTls {
    /// Loads the TLS configuration at `path`. It also reads every file that the configuration refers to, so that a
    /// mistake is found at the start.
    ///
    /// # Errors
    /// Fails if a file cannot be read or is invalid. The message names the file or the section.
    pub fn load(path: &Path) -> Result<Self, TlsFileError> {
        let bytes = files::read_config(path).map_err(|error| TlsFileError(format!("{}: {error}", path.display())))?;

        // An invalid byte is harmless in a comment, but in a path it is the cause of "No such file".
        Self::from_text(&encoding::any_text(&bytes), path).map_err(|error| match encoding::text_of(&bytes) {
            Ok(_) => error,
            Err(cause) => TlsFileError(format!("{}; {} is {cause}", error.0, path.display())),
        })
    }

    fn from_text(text: &str, path: &Path) -> Result<Self, TlsFileError> {
        let file: TlsFile =
            crate::go::yaml::from_str(text).map_err(|error| TlsFileError(format!("{}: {error}", path.display())))?;

        let missing = |section: &str| TlsFileError(format!("missing '{section}' entry in the TLS configuration"));
        let server = file.tls_server_config.ok_or_else(|| missing("tls_server_config"))?;
        let client = file.tls_client_config.ok_or_else(|| missing("tls_client_config"))?;

        let of_client = |why: String| TlsFileError(format!("tls_client_config: {why}"));
        if [&client.ca_ref, &client.cert_ref, &client.key_ref].iter().any(|name| !name.is_empty()) {
            return Err(of_client("ca_ref, cert_ref and key_ref need a secret manager; use files".to_owned()));
        }

        let server_name = client.server_name.as_deref().map(str::trim).filter(|name| !name.is_empty());
        let server_name =
            server_name.map(|name| ServerName::new(name).ok_or_else(|| format!("invalid server_name {name:?}")));
        let tls = ClusterTls(Arc::new(Setup {
            server: server.check(path).map_err(|error| TlsFileError(format!("tls_server_config: {error}")))?,
            versions: Versions::parse(client.min_version.as_deref(), client.max_version.as_deref())
                .map_err(of_client)?,
            server_name: server_name.transpose().map_err(of_client)?,
            client,
            directory: path.parent().map(Path::to_path_buf).unwrap_or_default(),
            refusals: RefusalLog::default(),
        }));

        tls.0.server()?;
        tls.0.client()?;
        Ok(tls)
    }

    pub async fn connect(&self, stream: Box<dyn Stream>, to: SocketAddr) -> io::Result<Box<dyn Stream>> {
        let client = self.0.client().map_err(io::Error::other)?;
        let name = self.0.server_name.clone().unwrap_or_else(|| to.ip().into());
        let stream = client.connect(&name, stream).await;
        Ok(Box::new(stream.inspect_err(|error| self.0.refusals.log("cluster", to.ip(), error))?))
    }

    pub async fn accept(&self, stream: Box<dyn Stream>, from: SocketAddr) -> io::Result<Box<dyn Stream>> {
        let server = self.0.server().map_err(io::Error::other)?;
        let stream = server.accept(stream).await;
        Ok(Box::new(stream.inspect_err(|error| self.0.refusals.log("cluster", from.ip(), error))?))
    }
}

impl Setup {
    fn server(&self) -> Result<tls::Server, TlsFileError> {
        self.server.build().map_err(|error| TlsFileError(format!("tls_server_config: {error}")))
    }

    fn client(&self) -> Result<tls::Client, TlsFileError> {
        Ok(tls::Client {
            trust: self.client_trust()?,
            identity: self.client_identity()?,
            versions: self.versions,
            alpn: alpn::NONE,
        })
    }

    fn client_trust(&self) -> Result<Trust, TlsFileError> {
        let client = &self.client;
        if client.insecure_skip_verify == Some(true) {
            return Ok(Trust::Anyone);
        }

        let roots = match self.either("ca", client.ca.as_ref(), client.ca_file.as_ref())? {
            Some(ca) => Roots::from_pem(&ca).ok_or_else(|| TlsFileError("ca_file: no certificate in it".to_owned()))?,
            None => Roots::system(),
        };
        Ok(Trust::Roots(roots))
    }

    fn client_identity(&self) -> Result<Option<Identity>, TlsFileError> {
        let client = &self.client;
        let chain = self.either("cert", client.cert.as_ref(), client.cert_file.as_ref())?;
        let key = self.either("key", client.key.as_ref(), client.key_file.as_ref())?;

        match (chain, key) {
            (Some(chain), Some(key)) => Identity::from_pem(&chain, &key)
                .map(Some)
                .map_err(|why| TlsFileError(format!("client cert_file and key_file: {why}"))),
            (None, None) => Ok(None),
            _ => Err(TlsFileError("tls_client_config needs both of cert_file and key_file, or neither".to_owned())),
        }
    }

    /// Returns the PEM data of the setting `key`: the text `inline`, or else the content of the file at `path`. Returns
    /// `None` if both are unset or empty.
    fn either(
        &self,
        key: &str,
        inline: Option<&String>,
        path: Option<&PathBuf>,
    ) -> Result<Option<Vec<u8>>, TlsFileError> {
        if let Some(text) = inline.filter(|text| !text.is_empty()) {
            return Ok(Some(text.clone().into_bytes()));
        }
        let Some(path) = path.filter(|path| !path.as_os_str().is_empty()) else { return Ok(None) };

        let path = self.directory.join(path);
        let failed = |error| TlsFileError(format!("tls_client_config: {key}_file: {}: {error}", path.display()));
        files::read_config(&path).map(Some).map_err(failed)
    }
}
