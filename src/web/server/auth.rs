//! Checks basic authentication against bcrypt hashes.
//!
//! Checking a hash takes about 0.1 s of CPU time, so results are cached (under a digest, never the password) and only
//! one check runs at a time. Good and bad results are cached separately, so that guesses cannot evict valid logins. An
//! unknown name costs as much time as a known one, so that names cannot be probed.

use std::collections::{BTreeMap, HashSet};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use http::{HeaderMap, header};
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};

/// The maximum number of cached password checks. Successful and failed logins each have a cache of this size.
const RESULTS_MAX: usize = 100;

/// The hash that is checked when the user does not exist, so that the check takes as long. It has cost 10 and no known
/// password.
const UNKNOWN_USER_HASH: &str = "$2y$10$QOauhQNbBCuQDKes6eFzPeMqBSjb7Mr5DUmpZ/VcEd00UAV/LDeSi";

#[derive(Debug, Default)]
pub(super) struct Passwords {
    good: Results,
    bad: Results,
    /// Held while a hash is checked, so that only one check runs at a time.
    checking: tokio::sync::Mutex<()>,
}

type Key = [u8; 32];

#[derive(Debug, Default)]
struct Results(Mutex<HashSet<Key>>);

impl Results {
    fn has(&self, key: &Key) -> bool {
        self.0.lock().contains(key)
    }

    fn add(&self, key: Key) {
        let mut results = self.0.lock();
        if results.len() >= RESULTS_MAX
            && let Some(any) = results.iter().next().copied()
        {
            results.remove(&any);
        }
        results.insert(key);
    }
}

impl Passwords {
    /// Whether the request has the name and password of one of `users`.
    pub async fn admit(&self, users: &BTreeMap<String, String>, headers: &HeaderMap) -> bool {
        let Some((name, password)) = credentials(headers) else { return false };
        let hash = users.get(&name).map_or(UNKNOWN_USER_HASH, String::as_str);
        let key = digest(&[&name, hash, &password]);
        if let Some(known) = self.known(&key) {
            return known;
        }

        let _guard = self.checking.lock().await;
        // Another request may have checked the same login meanwhile.
        if let Some(known) = self.known(&key) {
            return known;
        }

        let hash = hash.to_owned();
        let checked = tokio::task::spawn_blocking(move || bcrypt::verify(password, &hash).unwrap_or(false)).await;
        let good = checked.unwrap_or(false) && users.contains_key(&name);

        let results = if good { &self.good } else { &self.bad };
        results.add(key);
        good
    }

    fn known(&self, key: &Key) -> Option<bool> {
        if self.good.has(key) { Some(true) } else { self.bad.has(key).then_some(false) }
    }
}

/// Returns the user name of the request's basic authentication, without verifying it.
pub(super) fn name(headers: &HeaderMap) -> Option<String> {
    credentials(headers).map(|(name, _)| name)
}

fn credentials(headers: &HeaderMap) -> Option<(String, String)> {
    let value = headers.get(header::AUTHORIZATION)?.to_str().ok()?;
    let (scheme, encoded) = value.split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }

    let decoded = String::from_utf8(BASE64_STANDARD.decode(encoded.trim()).ok()?).ok()?;
    let (name, password) = decoded.split_once(':')?;
    Some((name.to_owned(), password.to_owned()))
}

/// Hashes `parts` into a cache key. Their lengths are included, so that different lists have different digests.
fn digest(parts: &[&str]) -> Key {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(part.len().to_le_bytes());
        hasher.update(part);
    }
    hasher.finalize().into()
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    fn headers(name: &str, password: &str) -> HeaderMap {
        let value = format!("Basic {}", BASE64_STANDARD.encode(format!("{name}:{password}")));
        HeaderMap::from_iter([(header::AUTHORIZATION, HeaderValue::from_bytes(value.as_bytes()).unwrap())])
    }

    #[tokio::test]
    async fn only_the_right_password_is_accepted_cached_or_not() {
        let users = BTreeMap::from([("ann".to_owned(), bcrypt::hash("secret", 4).unwrap())]);
        let passwords = Passwords::default();
        for _ in 0..2 {
            assert!(passwords.admit(&users, &headers("ann", "secret")).await);
            assert!(!passwords.admit(&users, &headers("ann", "wrong")).await);
            assert!(!passwords.admit(&users, &headers("bob", "secret")).await);
            assert!(!passwords.admit(&users, &HeaderMap::new()).await);
        }
        assert_eq!(passwords.good.0.lock().len(), 1);
    }

    #[tokio::test]
    async fn a_new_hash_invalidates_cached_results() {
        let passwords = Passwords::default();
        let users = |password: &str| BTreeMap::from([("ann".to_owned(), bcrypt::hash(password, 4).unwrap())]);
        assert!(passwords.admit(&users("old"), &headers("ann", "old")).await);
        assert!(!passwords.admit(&users("new"), &headers("ann", "old")).await);
    }

    #[test]
    fn the_cache_is_bounded() {
        let results = Results::default();
        for n in 0..1000 {
            results.add(digest(&[&n.to_string()]));
        }
        assert_eq!(results.0.lock().len(), RESULTS_MAX);
    }

    #[test]
    fn the_hash_for_unknown_users_is_valid() {
        assert_eq!(bcrypt::verify("x", UNKNOWN_USER_HASH).ok(), Some(false));
    }
}
