//! Builds a TLS client from `tls_config`, and rebuilds it when a certificate file changes
//! (tests/alertmanager/http-client.md).
//!
//! A configured CA replaces the system's roots. All clients with default settings share one configuration, so that the
//! system's roots are loaded once, and only when TLS is used. Other clients share one if their settings and the
//! contents of their files are equal, because parsing a key takes a millisecond.

use std::{
    collections::VecDeque,
    fmt,
    path::Path,
    sync::{Arc, OnceLock},
};

use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use tokio::task::JoinError;

use super::{
    ClientOptions,
    error::{ErrorKind, Failure, HttpConfigError},
    secret::{in_turn, read_key, read_pem},
};
use crate::net::{
    settings::{SecretSource, TextSource, TlsConfig, TlsVersion},
    tls::{self, Identity, Roots, ServerName, Trust, Versions},
};

/// The maximum number of TLS configurations in the cache.
const CACHED_MAX: usize = 64;

static CONFIG_CACHE: ConfigCache = ConfigCache(Mutex::new(VecDeque::new()));

/// The cache key of a TLS configuration: everything that it is built from.
#[derive(PartialEq)]
struct CacheKey {
    digest: [u8; 32],
    skips_verification: bool,
    versions: [Option<TlsVersion>; 2],
    alpn: &'static [u8],
}

/// An LRU cache of built TLS configurations, the most recently used first.
#[derive(Default)]
struct ConfigCache(Mutex<VecDeque<(CacheKey, Arc<tls::Client>)>>);

impl ConfigCache {
    /// Returns the TLS client for `settings` and the certificates and key in `material`, from the cache if possible.
    /// `digest` is the hash of `material`, and is part of the cache key.
    fn configure(
        &self,
        material: &Material,
        digest: [u8; 32],
        settings: &TlsConfig,
        alpn: &'static [u8],
    ) -> Result<Arc<tls::Client>, HttpConfigError> {
        let versions = [settings.min_version, settings.max_version];
        let key = CacheKey { digest, skips_verification: settings.insecure_skip_verify, versions, alpn };

        let known = self.0.lock().iter().find(|(known, _)| *known == key).map(|(_, config)| Arc::clone(config));
        let config = known.map_or_else(|| material.configure(settings, alpn), Ok)?;

        let mut cache = self.0.lock();
        cache.retain(|(known, _)| *known != key);
        cache.push_front((key, Arc::clone(&config)));
        cache.truncate(CACHED_MAX);
        Ok(config)
    }
}

/// A TLS client configuration with its version number (generation), which rises when a certificate file changes. A
/// pooled connection is reused only if it was opened with the same version.
#[derive(Clone, Debug)]
pub(super) struct CurrentTls {
    pub config: Arc<tls::Client>,
    pub generation: u64,
}

/// The TLS settings of one HTTP client, and the configuration that was last built from them.
pub(super) struct TlsSetup {
    settings: TlsConfig,
    http2: bool,
    server_name: Option<ServerName>,
    /// The TLS configuration that was built last, with a hash of the certificates and key in it. The hash reveals when
    /// their files have changed.
    built: Mutex<Option<([u8; 32], CurrentTls)>>,
}

impl fmt::Debug for TlsSetup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsSetup").field("server_name", &self.server_name).finish_non_exhaustive()
    }
}

impl TlsSetup {
    /// Prepares TLS for one HTTP client. It reads and checks the certificates and key that `settings` names, so that a
    /// bad one is reported at once. An offline dry run checks only the inline ones.
    pub(super) fn of_client(
        settings: &TlsConfig,
        http2: bool,
        options: &ClientOptions,
    ) -> Result<Arc<Self>, HttpConfigError> {
        let Some(dry_run) = options.dry_run.as_ref().filter(|dry_run| dry_run.is_offline()) else {
            return Self::new(settings, http2);
        };

        let is_known = |source: &TextSource| matches!(source, TextSource::Inline(text) if !dry_run.is_dummy(text));
        let mut inline = settings.clone();
        inline.ca.take_if(|ca| !is_known(ca));
        inline.cert.take_if(|cert| !is_known(cert));
        inline.key.take_if(|key| !matches!(key, SecretSource::Inline(key) if !dry_run.is_dummy(&key.0)));
        if dry_run.is_dummy(&inline.server_name) {
            inline.server_name.clear();
        }

        let half_of_pair = match (&inline.cert, &inline.key) {
            (Some(TextSource::Inline(cert)), None) => Identity::check_chain(cert.as_bytes()),
            (None, Some(SecretSource::Inline(key))) => Identity::check_private_key(key.0.as_bytes()),
            _ => Ok(()),
        };
        half_of_pair.map_err(|why| tls_error(format!("unable to use specified client cert & key: tls: {why}")))?;
        Self::new(&inline, http2)
    }

    fn new(settings: &TlsConfig, http2: bool) -> Result<Arc<Self>, HttpConfigError> {
        let server_name = match settings.server_name.as_str() {
            "" => None,
            name => Some(ServerName::new(name).ok_or_else(|| tls_error(format!("invalid server_name {name:?}")))?),
        };

        let setup = TlsSetup { settings: settings.clone(), http2, server_name, built: Mutex::new(None) };
        if !setup.is_default() {
            setup.refresh()?;
        }
        Ok(Arc::new(setup))
    }

    /// Returns the name to send by SNI and to verify: `server_name` if it is configured, otherwise `host`.
    pub(super) fn name_for(&self, host: &str) -> Result<ServerName, Failure> {
        let fail = || Failure::new(ErrorKind::Tls, "tls: the host is no valid server name");
        self.server_name.clone().or_else(|| ServerName::new(host)).ok_or_else(fail)
    }

    /// Returns the TLS configuration for the current contents of the certificate files.
    pub(super) async fn current(self: &Arc<Self>) -> Result<CurrentTls, Failure> {
        if let Some(ready) = self.ready_without_reading() {
            return Ok(ready);
        }

        let setup = Arc::clone(self);
        let refreshed = in_turn(own_file(&self.settings), move || setup.refresh()).await;
        match refreshed {
            Ok(result) => result.map_err(|error| Failure::new(ErrorKind::Secret, error.to_string())),
            Err(_) => Err(Failure::new(ErrorKind::Secret, "interrupted while certificates were read")),
        }
    }

    fn ready_without_reading(&self) -> Option<CurrentTls> {
        if self.is_default() {
            return shared(self.http2).get().cloned();
        }
        if own_file(&self.settings).is_some() {
            return None;
        }
        self.lock().as_ref().map(|(_, now)| now.clone())
    }

    /// Reads the certificate files, and rebuilds the configuration if they have changed. This call blocks.
    fn refresh(&self) -> Result<CurrentTls, HttpConfigError> {
        if self.is_default() {
            if let Some(now) = shared(self.http2).get() {
                return Ok(now.clone());
            }
            let config = Material::default().configure(&self.settings, alpn(self.http2))?;
            return Ok(shared(self.http2).get_or_init(|| CurrentTls { config, generation: 0 }).clone());
        }

        let material = Material::read(&self.settings)?;
        let digest = material.digest();
        let previous = match self.lock().as_ref() {
            Some((known, now)) if *known == digest => return Ok(now.clone()),
            other => other.map_or(0, |(_, now)| now.generation),
        };

        let config = CONFIG_CACHE.configure(&material, digest, &self.settings, alpn(self.http2))?;
        let now = CurrentTls { config, generation: previous + 1 };
        *self.lock() = Some((digest, now.clone()));
        Ok(now)
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, Option<([u8; 32], CurrentTls)>> {
        self.built.lock()
    }

    fn is_default(&self) -> bool {
        self.settings == TlsConfig { server_name: self.settings.server_name.clone(), ..TlsConfig::default() }
    }
}

/// Returns the file of `settings` that other receivers are least likely to share, if it names any.
fn own_file(settings: &TlsConfig) -> Option<&Path> {
    match (&settings.key, &settings.cert, &settings.ca) {
        (Some(SecretSource::File(path)), ..)
        | (_, Some(TextSource::File(path)), _)
        | (.., Some(TextSource::File(path))) => Some(path),
        _ => None,
    }
}

/// Calls [`client_config`] on the blocking pool.
///
/// # Errors
/// The runtime stops.
pub async fn read_client_config(settings: &TlsConfig) -> Result<Result<Arc<tls::Client>, HttpConfigError>, JoinError> {
    let owned = settings.clone();
    in_turn(own_file(settings), move || client_config(&owned)).await
}

/// Builds a TLS client from `settings` and the current contents of its files, for protocols other than HTTP. The caller
/// applies `server_name`. This call blocks while it reads the files.
///
/// # Errors
/// A certificate, a key or the TLS versions cannot be used.
pub fn client_config(settings: &TlsConfig) -> Result<Arc<tls::Client>, HttpConfigError> {
    let material = Material::read(settings)?;
    CONFIG_CACHE.configure(&material, material.digest(), settings, tls::alpn::NONE)
}

fn shared(http2: bool) -> &'static OnceLock<CurrentTls> {
    static WITH_HTTP2: OnceLock<CurrentTls> = OnceLock::new();
    static WITHOUT: OnceLock<CurrentTls> = OnceLock::new();
    if http2 { &WITH_HTTP2 } else { &WITHOUT }
}

fn alpn(http2: bool) -> &'static [u8] {
    if http2 { tls::alpn::HTTP2_AND_1 } else { tls::alpn::NONE }
}

fn tls_error(text: impl Into<String>) -> HttpConfigError {
    HttpConfigError::Tls(text.into())
}

/// The PEM texts of the CA, the client certificate and the key. They are dropped right after use.
#[derive(Default)]
struct Material {
    /// The CA certificate's PEM text, and where it came from (`inline` or `file PATH`) for error messages.
    ca: Option<(String, String)>,
    cert: Option<(String, String)>,
    key: Option<(String, String)>,
}

impl Material {
    fn read(settings: &TlsConfig) -> Result<Self, HttpConfigError> {
        let named = |(text, from): (Result<String, super::SecretError>, String), what: &str| {
            let text = text.map_err(|error| tls_error(format!("unable to read {what}: {error}")))?;
            Ok((text, from))
        };

        Ok(Material {
            ca: settings.ca.as_ref().map(|ca| named(read_pem(ca), "CA cert")).transpose()?,
            cert: settings.cert.as_ref().map(|cert| named(read_pem(cert), "specified client cert")).transpose()?,
            key: settings.key.as_ref().map(|key| named(read_key(key), "specified client key")).transpose()?,
        })
    }

    fn digest(&self) -> [u8; 32] {
        let mut hash = Sha256::new();
        for part in [&self.ca, &self.cert, &self.key] {
            let text = part.as_ref().map_or("", |(text, _)| text.as_str());
            hash.update([u8::from(part.is_some())]);
            hash.update((text.len() as u64).to_be_bytes());
            hash.update(text);
        }
        hash.finalize().into()
    }

    fn trust(&self, settings: &TlsConfig) -> Result<Trust, HttpConfigError> {
        let read = |(pem, from): &(String, String)| {
            Roots::from_pem(pem.as_bytes()).ok_or_else(|| tls_error(format!("unable to use specified CA cert {from}")))
        };
        let roots = self.ca.as_ref().map(read).transpose()?;

        Ok(if settings.insecure_skip_verify {
            Trust::Anyone
        } else {
            Trust::Roots(roots.unwrap_or_else(Roots::system))
        })
    }

    fn identity(&self) -> Result<Option<Identity>, HttpConfigError> {
        let Some((cert, cert_from)) = &self.cert else { return Ok(None) };
        let Some((key, key_from)) = &self.key else { return Ok(None) };

        Identity::from_pem(cert.as_bytes(), key.as_bytes()).map(Some).map_err(|why| {
            tls_error(format!("unable to use specified client cert ({cert_from}) & key ({key_from}): tls: {why}"))
        })
    }

    fn configure(&self, settings: &TlsConfig, alpn: &'static [u8]) -> Result<Arc<tls::Client>, HttpConfigError> {
        let trust = self.trust(settings)?;
        let versions = versions(settings)?;
        Ok(Arc::new(tls::Client { trust, identity: self.identity()?, versions, alpn }))
    }
}

fn versions(settings: &TlsConfig) -> Result<Versions, HttpConfigError> {
    Versions::new(settings.min_version, settings.max_version).map_err(|why| match settings.min_version {
        Some(_) => tls_error(
            "tls_config.max_version must be greater than or equal to tls_config.min_version if both are specified",
        ),
        None => tls_error(format!("tls_config.{why}")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::http_client::tests::support::{Authority, secret};

    #[test]
    fn bounds_that_leave_no_version_are_refused() {
        let error = |min_version, max| {
            let settings = TlsConfig { min_version, max_version: Some(max), ..TlsConfig::default() };
            versions(&settings).unwrap_err().to_string()
        };
        assert!(error(Some(TlsVersion::Tls13), TlsVersion::Tls12).contains("greater than"));
        assert!(error(None, TlsVersion::Tls11).contains("set min_version too"));
    }

    #[test]
    fn a_bad_inline_ca_is_refused_with_the_message_of_alertmanager() {
        let settings = TlsConfig { ca: Some(TextSource::Inline("no pem".to_owned())), ..TlsConfig::default() };
        let error = TlsSetup::new(&settings, true).unwrap_err();
        assert_eq!(error.to_string(), "unable to use specified CA cert inline");
    }

    #[test]
    fn a_missing_ca_file_is_refused_at_build() {
        let settings = TlsConfig { ca: Some(TextSource::File("/no/ca".into())), ..TlsConfig::default() };
        assert_eq!(
            TlsSetup::new(&settings, true).unwrap_err().to_string(),
            "unable to read CA cert: unable to read file /no/ca: open /no/ca: no such file or directory"
        );
    }

    #[test]
    fn only_equal_settings_and_contents_share_a_configuration() {
        let authority = Authority::new();
        let identity = authority.identity("client");
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, authority.pem()).unwrap();
        let settings = || TlsConfig {
            ca: Some(TextSource::File(file.path().to_owned())),
            cert: Some(TextSource::Inline(identity.cert.clone())),
            key: Some(SecretSource::Inline(secret(&identity.key))),
            ..TlsConfig::default()
        };

        let cache = ConfigCache::default();
        let configure = |settings: TlsConfig, http2| {
            let material = Material::read(&settings).unwrap();
            cache.configure(&material, material.digest(), &settings, alpn(http2)).unwrap()
        };
        let first = configure(settings(), true);
        let is_shared = |settings, http2| Arc::ptr_eq(&first, &configure(settings, http2));

        assert!(!is_shared(settings(), false));
        assert!(!is_shared(TlsConfig { insecure_skip_verify: true, ..settings() }, true));
        assert!(!is_shared(TlsConfig { min_version: Some(TlsVersion::Tls13), ..settings() }, true));
        assert!(!is_shared(TlsConfig { max_version: Some(TlsVersion::Tls12), ..settings() }, true));
        assert!(!is_shared(TlsConfig { cert: None, key: None, ..settings() }, true));
        assert!(is_shared(TlsConfig { server_name: "other".to_owned(), ..settings() }, true));

        for _ in 0..CACHED_MAX {
            std::fs::write(&file, Authority::new().pem()).unwrap();
            assert!(!is_shared(settings(), true));
        }
        assert_eq!(cache.0.lock().len(), CACHED_MAX);
    }
}
