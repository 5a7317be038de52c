//! The certificate and private key that this side presents in a handshake.

use std::fmt;

use openssl::{
    error::ErrorStack,
    nid::Nid,
    pkey::{HasPublic, Id, PKey, PKeyRef, Private},
    ssl::SslRef,
    x509::X509,
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use super::roots::blocks;

/// The smallest RSA key size, in bits, that Go accepts.
pub const RSA_BITS_MIN: u32 = 1024;

/// A certificate, the intermediate certificates that are sent with it, and its private key.
#[derive(Clone)]
pub struct Identity {
    certificate: X509,
    chain: Vec<X509>,
    key: PKey<Private>,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Identity")
    }
}

impl Identity {
    /// Reads a certificate chain and its private key from PEM texts. Each text may contain other blocks too.
    ///
    /// # Errors
    /// A block is missing or unusable, or the key does not match the certificate. The message contains nothing of the
    /// key.
    pub fn from_pem(certificate: &[u8], key: &[u8]) -> Result<Self, String> {
        let (certificate, chain) = certificate_and_chain(certificate)?;
        let key = supported_key(key)?;
        if !certificate.public_key().is_ok_and(|public| public.public_eq(&key)) {
            return Err("private key does not match public key".to_owned());
        }

        Ok(Identity { certificate, chain, key })
    }

    /// Checks the certificates of [`Identity::from_pem`] without their key.
    ///
    /// # Errors
    /// A certificate is missing or unusable.
    pub fn check_chain(pem: &[u8]) -> Result<(), String> {
        certificate_and_chain(pem).map(drop)
    }

    /// Checks the key of [`Identity::from_pem`] without its certificate.
    ///
    /// # Errors
    /// The key is missing or unusable.
    pub fn check_private_key(pem: &[u8]) -> Result<(), String> {
        supported_key(pem).map(drop)
    }

    pub(super) fn present(&self, ssl: &mut SslRef) -> Result<(), ErrorStack> {
        ssl.set_certificate(&self.certificate)?;
        ssl.set_private_key(&self.key)?;
        for certificate in &self.chain {
            ssl.add_chain_cert(certificate.clone())?;
        }
        Ok(())
    }
}

fn certificate_and_chain(pem: &[u8]) -> Result<(X509, Vec<X509>), String> {
    let all: Result<Vec<X509>, _> = blocks::<CertificateDer<'_>>(pem).map(|der| X509::from_der(&der)).collect();
    let mut all = all.map_err(|_| "malformed certificate")?.into_iter();
    let certificate = all.next().ok_or("failed to find any PEM data in certificate input")?;
    Ok((certificate, all.collect()))
}

fn supported_key(pem: &[u8]) -> Result<PKey<Private>, String> {
    let key = private_key(pem)?;
    check_key(&key).map_err(|why| format!("the private key {why}"))?;
    Ok(key)
}

/// Reads the first private key in `pem`. OpenSSL's own PEM reader is avoided, because it would ask the terminal for the
/// password of an encrypted key.
fn private_key(pem: &[u8]) -> Result<PKey<Private>, &'static str> {
    match blocks::<PrivateKeyDer<'_>>(pem).next() {
        Some(der) => PKey::private_key_from_der(der.secret_der()).map_err(|_| "failed to parse private key"),
        None if memchr::memmem::find(pem, b"ENCRYPTED").is_some() => {
            Err("the private key has a password: remove it with `openssl pkey -in OLD -out NEW`")
        }
        None => Err("failed to find any PEM data in key input"),
    }
}

/// Checks that Go supports the type and size of `key`. The error is the end of a sentence that begins with "the key".
pub(super) fn check_key(key: &PKeyRef<impl HasPublic>) -> Result<(), String> {
    const CURVES: [Nid; 4] = [Nid::SECP224R1, Nid::X9_62_PRIME256V1, Nid::SECP384R1, Nid::SECP521R1];

    let curve = || key.ec_key().ok()?.group().curve_name();
    match key.id() {
        Id::RSA if key.bits() < RSA_BITS_MIN => Err(format!("has only {} bits: use RSA with 2048 or more", key.bits())),
        Id::RSA | Id::ED25519 => Ok(()),
        Id::EC if curve().is_some_and(|curve| CURVES.contains(&curve)) => Ok(()),
        _ => Err("is of an unsupported kind: use RSA, Ed25519, or ECDSA on P-256, P-384 or P-521".to_owned()),
    }
}
