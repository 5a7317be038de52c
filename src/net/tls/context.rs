//! The OpenSSL setup that TLS clients and servers share. It selects the same protocol versions, cipher suites, curves
//! and signature algorithms as Go.

use openssl::{
    error::ErrorStack,
    ssl::{SslContextBuilder, SslMethod, SslMode, SslOptions, SslSessionCacheMode, SslVersion},
};

use crate::net::settings::TlsVersion;

/// The cipher suites for TLS 1.2 and earlier, in Go's order of preference. Each has Go's name and OpenSSL's.
pub(super) const SUITES: [(&str, &str); 10] = [
    ("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"),
    ("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA-AES128-GCM-SHA256"),
    ("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA-AES256-GCM-SHA384"),
    ("TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA-AES256-GCM-SHA384"),
    ("TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-ECDSA-CHACHA20-POLY1305"),
    ("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-RSA-CHACHA20-POLY1305"),
    ("TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", "ECDHE-ECDSA-AES128-SHA"),
    ("TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA", "ECDHE-RSA-AES128-SHA"),
    ("TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA", "ECDHE-ECDSA-AES256-SHA"),
    ("TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA", "ECDHE-RSA-AES256-SHA"),
];

pub(super) const SUITES_OF_TLS13: [&str; 3] =
    ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];

/// The key exchange groups, in order of preference. Those with ML-KEM need OpenSSL 3.5.
const CURVES: &str = "X25519MLKEM768:X25519:P-256:P-384:P-521:SecP256r1MLKEM768:SecP384r1MLKEM1024";

/// The signature algorithms that are allowed in the handshake.
const SIGNATURES: &str = "rsa_pss_rsae_sha256:ECDSA+SHA256:ed25519:rsa_pss_rsae_sha384:rsa_pss_rsae_sha512:\
                          RSA+SHA256:RSA+SHA384:RSA+SHA512:ECDSA+SHA384:ECDSA+SHA512";

/// OpenSSL's `SSL_OP_LEGACY_SERVER_CONNECT`, which allows servers that lack RFC 5746. That is safe, because the RFC
/// only concerns renegotiation, which is off.
const LEGACY_SERVER_CONNECT: SslOptions = SslOptions::from_bits_retain(0x4);

/// The range of TLS versions that a client or server allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    pub(super) min: TlsVersion,
    pub(super) max: TlsVersion,
}

impl Versions {
    /// Creates the range from `min` to `max`, which default to TLS 1.2 and TLS 1.3.
    ///
    /// # Errors
    /// The maximum is below the minimum.
    pub fn new(min: Option<TlsVersion>, max: Option<TlsVersion>) -> Result<Self, String> {
        let versions = Versions { min: min.unwrap_or(TlsVersion::Tls12), max: max.unwrap_or(TlsVersion::Tls13) };
        match min {
            _ if versions.min <= versions.max => Ok(versions),
            Some(_) => Err("max_version is below min_version".to_owned()),
            None => Err("max_version is below TLS12, the default of min_version: set min_version too".to_owned()),
        }
    }

    /// Parses the range from version names such as `TLS12`. A missing or empty name means the default.
    ///
    /// # Errors
    /// A name is unknown, or the maximum is below the minimum.
    pub fn parse(min: Option<&str>, max: Option<&str>) -> Result<Self, String> {
        let version = |name: Option<&str>| match name.unwrap_or_default() {
            "" => Ok(None),
            "TLS10" => Ok(Some(TlsVersion::Tls10)),
            "TLS11" => Ok(Some(TlsVersion::Tls11)),
            "TLS12" => Ok(Some(TlsVersion::Tls12)),
            "TLS13" => Ok(Some(TlsVersion::Tls13)),
            other => Err(format!("unknown TLS version: {other}")),
        };

        Versions::new(version(min)?, version(max)?)
    }
}

pub(super) fn protocol(version: TlsVersion) -> Option<SslVersion> {
    Some(match version {
        TlsVersion::Tls10 => SslVersion::TLS1,
        TlsVersion::Tls11 => SslVersion::TLS1_1,
        TlsVersion::Tls12 => SslVersion::TLS1_2,
        TlsVersion::Tls13 => SslVersion::TLS1_3,
    })
}

/// Returns an OpenSSL context builder with Go's defaults. It has no root certificates, because the module `verify`
/// checks certificates itself.
pub(super) fn builder(method: SslMethod) -> Result<SslContextBuilder, ErrorStack> {
    let mut builder = SslContextBuilder::new(method)?;

    // Level 1 would forbid TLS 1.0 even where it is configured, and judge certificates under `insecure_skip_verify`.
    // The lists below and `verify` set the limits instead.
    builder.set_security_level(0);
    builder.set_cipher_list(&SUITES.map(|(_, name)| name).join(":"))?;
    builder.set_ciphersuites(&SUITES_OF_TLS13.join(":"))?;

    // OpenSSL refuses a whole list for one entry that it lacks, as it lacks X25519 in FIPS mode.
    let curves = CURVES.split(':').filter(|name| builder.set_groups_list(name).is_ok()).collect::<Vec<_>>().join(":");
    // Since OpenSSL 3.5, a `*` before a group sends a key share for it, which saves a round trip.
    builder
        .set_groups_list(&format!("*{}", curves.replacen(':', ":*", 1)))
        .or_else(|_| builder.set_groups_list(&curves))?;

    let signatures: Vec<&str> = SIGNATURES.split(':').filter(|name| builder.set_sigalgs_list(name).is_ok()).collect();
    builder.set_sigalgs_list(&signatures.join(":"))?;

    builder
        .clear_options(SslOptions::NO_TLSV1 | SslOptions::NO_TLSV1_1 | SslOptions::NO_TLSV1_2 | SslOptions::NO_TLSV1_3);
    builder.set_options(
        SslOptions::NO_COMPRESSION
            | SslOptions::NO_RENEGOTIATION
            | SslOptions::IGNORE_UNEXPECTED_EOF
            | LEGACY_SERVER_CONNECT,
    );

    // `AsyncWrite` needs the first two modes: a write may be partial, and may be retried with another buffer.
    builder.set_mode(SslMode::ENABLE_PARTIAL_WRITE | SslMode::ACCEPT_MOVING_WRITE_BUFFER | SslMode::RELEASE_BUFFERS);
    // Sends the chain as configured, without trying to complete it in each handshake.
    builder.set_mode(SslMode::NO_AUTO_CHAIN);
    builder.set_read_ahead(true);
    builder.set_session_cache_mode(SslSessionCacheMode::OFF);

    Ok(builder)
}
