//! The trusted root certificates, from a CA file or from the system.

use std::{
    collections::BTreeSet,
    env, fmt, fs,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use openssl::x509::X509;
use rustls_pki_types::{CertificateDer, pem::PemObject};

use super::fields::Fields;
use crate::base::{encoding, files::read_config};

/// The paths at which distributions keep their CA bundle.
const SYSTEM_FILES: [&str; 6] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/pki/tls/cacert.pem",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/cert.pem",
];
const SYSTEM_FOLDERS: &str = "/etc/ssl/certs:/etc/pki/tls/certs";

/// A set of trusted certificates. Each may be a root CA, an intermediate CA or a peer's own certificate. OpenSSL parses
/// one only when a chain names it as an issuer.
pub struct Roots {
    /// The subject and the whole encoding of each certificate, both as DER.
    certificates: BTreeSet<(Vec<u8>, Vec<u8>)>,
    is_system: bool,
}

impl fmt::Debug for Roots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Roots({})", self.certificates.len())
    }
}

impl Roots {
    /// Reads all certificates in `pem`. Returns `None` if it has none.
    #[must_use]
    pub fn from_pem(pem: &[u8]) -> Option<Arc<Self>> {
        let certificates: BTreeSet<_> = with_subjects(pem).collect();
        (!certificates.is_empty()).then(|| Arc::new(Roots { certificates, is_system: false }))
    }

    /// Returns the system's root certificates, which are read at the first call.
    pub fn system() -> Arc<Self> {
        static SYSTEM: OnceLock<Arc<Roots>> = OnceLock::new();

        let load = || {
            let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
            let roots = Roots::read(variable("SSL_CERT_FILE").as_deref(), variable("SSL_CERT_DIR").as_deref());
            if roots.certificates.is_empty() {
                tracing::warn!("the system has no root certificates: only peers with a configured CA can be verified");
            }
            Arc::new(roots)
        };

        Arc::clone(SYSTEM.get_or_init(load))
    }

    /// Loads root certificates from the CA bundle `file` and from all files in the colon-separated `folders`. For
    /// either argument, `None` selects the system's default. As in Go, setting one does not turn off the other.
    pub(super) fn read(file: Option<&str>, folders: Option<&str>) -> Self {
        let files = file.map_or(SYSTEM_FILES.to_vec(), |file| vec![file]);
        let bundle = files.iter().find_map(|file| read_config(file).ok());

        let entries = folders.unwrap_or(SYSTEM_FOLDERS).split(':').flat_map(fs::read_dir).flatten().flatten();
        let paths: BTreeSet<PathBuf> = entries.flat_map(|entry| entry.path().canonicalize()).collect();

        let mut certificates = BTreeSet::new();
        for pem in bundle.into_iter().chain(paths.iter().filter(|path| path.is_file()).flat_map(read_config)) {
            certificates.extend(with_subjects(&pem));
        }
        Roots { certificates, is_system: true }
    }

    /// Returns the DER encodings of the certificates with the DER-encoded `subject`.
    pub(super) fn named<'a>(&'a self, subject: &'a [u8]) -> impl Iterator<Item = &'a [u8]> {
        let from = self.certificates.range((subject.to_vec(), Vec::new())..);
        from.take_while(move |(own, _)| own == subject).map(|(_, der)| der.as_slice())
    }

    /// Returns the certificates that a server lists as acceptable CAs when it asks for a client certificate. The
    /// system's roots are not listed, because they are too many.
    pub(super) fn to_announce(&self) -> impl Iterator<Item = X509> {
        let announced = if self.is_system { None } else { Some(&self.certificates) };
        announced.into_iter().flatten().flat_map(|(_, der)| X509::from_der(der))
    }
}

/// Returns every PEM block of the kind `T` in `pem`. As in Go, other text and broken blocks are skipped, and white
/// space may end a line.
pub(super) fn blocks<T: PemObject>(pem: &[u8]) -> impl Iterator<Item = T> {
    let text = encoding::any_text(pem);
    let lines: Vec<&str> = text.split(['\r', '\n']).map(str::trim_end).collect();
    let blocks = lines.chunk_by(|_, next| !next.starts_with("-----BEGIN "));
    blocks.flat_map(|block| T::from_pem_slice(block.join("\n").as_bytes())).collect::<Vec<_>>().into_iter()
}

fn with_subjects(pem: &[u8]) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
    blocks::<CertificateDer<'_>>(pem).filter_map(|der| Some((Fields::read(&der)?.subject.to_vec(), der.to_vec())))
}
