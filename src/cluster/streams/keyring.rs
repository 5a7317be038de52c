//! Authenticated encryption with a shared secret (`--cluster.secret-file`). Traffic that is encrypted in this way is
//! called *sealed*.
//!
//! The cipher is XChaCha20-Poly1305 with random nonces, and the header is associated data. The first key encrypts and
//! any key decrypts. That allows rotating a secret, and also adding or removing one. [`ReplayFilter`] drops replayed
//! packets. A frame cannot be replayed, because it is bound to its stream, direction and index.

use std::{collections::BTreeMap, fmt};

use chacha20poly1305::{
    KeyInit, XChaCha20Poly1305, XNonce,
    aead::{Aead, Payload},
};
use sha2::{Digest as _, Sha256};

use crate::base::random::Random;

const NONCE_BYTES: usize = 24;

/// A key derived from one line of the secret file. The line `none` gives a key that stands for no encryption.
#[derive(Clone)]
pub struct SecretKey(Option<XChaCha20Poly1305>);

/// Why a secret file is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    #[error("a line has fewer than 16 bytes, and is not the word \"none\"")]
    TooShort,
    #[error("there is no secret in the file")]
    None,
    #[error("there are more than two secrets in the file: the first seals, the second is only accepted")]
    TooMany,
    #[error("a line ends in a carriage return alone: save the file with Unix or Windows line ends")]
    CarriageReturn,
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretKey(…)")
    }
}

impl SecretKey {
    /// Derives a key from `secret`.
    ///
    /// # Errors
    /// Fails if `secret` has fewer than 16 bytes.
    pub fn new(secret: &[u8]) -> Result<Self, KeyError> {
        if secret.len() < 16 {
            return Err(KeyError::TooShort);
        }

        let key = Sha256::digest([b"carillon cluster key ", secret].concat());
        Ok(SecretKey(Some(XChaCha20Poly1305::new(&key))))
    }

    /// Parses the text of a secret file, which has one or two secrets, one per line. Empty lines and `#` comments are
    /// skipped.
    ///
    /// # Errors
    /// Fails if there is no secret, if there are more than two, if one is too short, or if the lines are unclear.
    pub fn parse(text: &str) -> Result<Vec<Self>, KeyError> {
        // Such a file would count as one line, and so give another key than its copy with other line ends.
        if text.lines().any(|line| line.trim().contains('\r')) {
            return Err(KeyError::CarriageReturn);
        }

        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        let key = |line: &str| {
            if line.eq_ignore_ascii_case("none") { Ok(SecretKey(None)) } else { Self::new(line.as_bytes()) }
        };
        let keys = lines.map(key).collect::<Result<Vec<_>, _>>()?;

        match keys.len() {
            0 => Err(KeyError::None),
            1 | 2 => Ok(keys),
            _ => Err(KeyError::TooMany),
        }
    }
}

/// The encryption keys of a node. Without any key, traffic is not encrypted.
#[derive(Clone, Debug)]
pub struct Keyring {
    keys: Vec<SecretKey>,
    random: Random,
}

impl Keyring {
    pub fn new(keys: Vec<SecretKey>, random: Random) -> Self {
        Keyring { keys, random }
    }

    /// Whether this node encrypts the traffic that it sends.
    pub fn encrypts(&self) -> bool {
        matches!(self.keys.first(), Some(SecretKey(Some(_))))
    }

    /// Whether this node accepts encrypted traffic (if `is_sealed`) or plain traffic (otherwise).
    pub fn accepts(&self, is_sealed: bool) -> bool {
        is_sealed == self.encrypts() || self.keys.iter().any(|SecretKey(key)| key.is_some() == is_sealed)
    }

    /// Encrypts `body` with the first key, and authenticates `head` with it. Returns `body` unchanged if encryption is
    /// off.
    pub fn seal(&self, head: &[u8], body: Vec<u8>) -> Vec<u8> {
        let Some(SecretKey(Some(key))) = self.keys.first() else { return body };

        let mut nonce = [0u8; NONCE_BYTES];
        for part in nonce.chunks_mut(8) {
            part.copy_from_slice(&self.random.next_u64().to_le_bytes());
        }

        // Fails only at 256 GiB, and the reader rejects an empty result.
        let sealed = key.encrypt(&XNonce::from(nonce), Payload { msg: &body, aad: head }).unwrap_or_default();

        let mut out = Vec::with_capacity(NONCE_BYTES + sealed.len());
        out.extend_from_slice(&nonce);
        out.extend_from_slice(&sealed);
        out
    }

    /// Decrypts `sealed`. Returns `None` unless one of the keys encrypted it with `head` as the associated data.
    pub fn open(&self, head: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, body) = sealed.split_first_chunk::<NONCE_BYTES>()?;
        let payload = || Payload { msg: body, aad: head };
        self.keys.iter().find_map(|SecretKey(key)| key.as_ref()?.decrypt(&XNonce::from(*nonce), payload()).ok())
    }
}

/// Replay protection: a sliding window of packet numbers for each sending process.
#[derive(Debug, Default)]
pub struct ReplayFilter {
    senders: BTreeMap<u64, Window>,
    uses: u64,
}

#[derive(Debug, Default)]
struct Window {
    newest: u64,
    /// A bitmap of the recent packet numbers. Bit `i` is set if the packet `newest - i` was seen.
    seen: u128,
    used: u64,
}

impl ReplayFilter {
    const SENDERS_MAX: usize = 1024;

    /// Marks the packet `number` of the process `sender` as seen. Returns whether it is new.
    pub fn is_new(&mut self, sender: u64, number: u64) -> bool {
        self.uses += 1;
        if !self.senders.contains_key(&sender) && self.senders.len() >= Self::SENDERS_MAX {
            let oldest = self.senders.iter().min_by_key(|(_, window)| window.used).map(|(sender, _)| *sender);
            if let Some(oldest) = oldest {
                self.senders.remove(&oldest);
            }
        }

        let window = self.senders.entry(sender).or_default();
        window.used = self.uses;
        window.insert(number)
    }
}

impl Window {
    /// Marks `number` as seen. Returns false if it was seen before, or is too old to tell.
    fn insert(&mut self, number: u64) -> bool {
        if number > self.newest {
            let shift = number - self.newest;
            self.seen = if shift >= 128 { 0 } else { self.seen << shift };
            self.seen |= 1;
            self.newest = number;
            return true;
        }

        let back = self.newest - number;
        if back >= 128 || self.seen & (1 << back) != 0 {
            return false;
        }

        self.seen |= 1 << back;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keyring(secrets: &[&str]) -> Keyring {
        let keys = secrets.iter().map(|secret| SecretKey::new(secret.as_bytes()).unwrap()).collect();
        Keyring::new(keys, Random::seeded(1))
    }

    #[test]
    fn decryption_needs_the_same_key_and_the_same_header() {
        let ours = keyring(&["0123456789abcdef"]);
        let other = keyring(&["fedcba9876543210"]);
        let sealed = ours.seal(b"head", b"body".to_vec());

        assert_eq!(ours.open(b"head", &sealed).as_deref(), Some(&b"body"[..]));
        assert_eq!(ours.open(b"heap", &sealed), None);
        assert_eq!(other.open(b"head", &sealed), None);
        assert_eq!(ours.open(b"head", &sealed[..20]), None);
    }

    #[test]
    fn a_keyring_with_the_old_and_the_new_key_talks_to_both() {
        let old = keyring(&["0123456789abcdef"]);
        let both = keyring(&["fedcba9876543210", "0123456789abcdef"]);
        let new = keyring(&["fedcba9876543210"]);

        assert!(both.open(b"", &old.seal(b"", vec![1])).is_some());
        assert!(new.open(b"", &both.seal(b"", vec![1])).is_some());
    }

    #[test]
    fn a_repeated_or_very_old_packet_number_is_rejected() {
        let mut replay_filter = ReplayFilter::default();
        let order = [5, 3, 4, 5, 3, 200, 4, 199, 199];
        let new: Vec<_> = order.iter().map(|number| replay_filter.is_new(7, *number)).collect();
        assert_eq!(new, [true, true, true, false, false, true, false, true, false]);
    }

    #[test]
    fn a_secret_file_has_one_or_two_lines() {
        assert_eq!(SecretKey::parse("# new\n0123456789abcdef\n\nfedcba9876543210\n").unwrap().len(), 2);
        assert_eq!(SecretKey::parse("short").unwrap_err(), KeyError::TooShort);
        assert_eq!(SecretKey::parse("\n").unwrap_err(), KeyError::None);
        assert_eq!(SecretKey::parse("0123456789abcdef\r").unwrap().len(), 1);
        assert_eq!(SecretKey::parse("0123456789abcdef\rnone\r").unwrap_err(), KeyError::CarriageReturn);
    }

    #[test]
    fn only_a_file_with_the_word_none_accepts_plain_traffic() {
        let modes = |text: &str| {
            let keyring = Keyring::new(SecretKey::parse(text).unwrap(), Random::seeded(1));
            (keyring.encrypts(), keyring.accepts(false), keyring.accepts(true))
        };

        assert_eq!(modes("none"), (false, true, false));
        assert_eq!(modes("None\r\n0123456789abcdef\r\n"), (false, true, true));
        assert_eq!(modes("0123456789abcdef\nnone"), (true, true, true));
        assert_eq!(modes("0123456789abcdef\n# none"), (true, false, true));
    }
}
