//! The only source of random numbers: seeded by the operating system in production, with a fixed seed in tests.

use std::sync::Arc;

use parking_lot::Mutex;
use rand::{Rng, RngExt, SeedableRng, rngs::StdRng};

/// A random number generator that clones share. It is cryptographically strong, since silence ids must not be
/// guessable.
#[derive(Clone, Debug)]
pub struct Random(Arc<Mutex<StdRng>>);

impl Random {
    /// Returns a generator that is seeded by the operating system.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "the random module is where randomness comes from")]
    pub fn system() -> Self {
        let seed = rand::rng().random();
        Random(Arc::new(Mutex::new(StdRng::from_seed(seed))))
    }

    /// Returns a reproducible generator, for tests and the simulation.
    #[must_use]
    pub fn seeded(seed: u64) -> Self {
        Random(Arc::new(Mutex::new(StdRng::seed_from_u64(seed))))
    }

    #[must_use]
    pub fn next_u64(&self) -> u64 {
        self.0.lock().next_u64()
    }

    /// Returns a uniformly distributed number in [0, 1).
    #[must_use]
    pub fn unit_f64(&self) -> f64 {
        self.0.lock().random()
    }

    /// Returns a random (version 4) UUID in its usual text form.
    #[must_use]
    pub fn uuid_v4(&self) -> String {
        let mut bytes = [0u8; 16];
        self.0.lock().fill_bytes(&mut bytes);
        uuid::Builder::from_random_bytes(bytes).into_uuid().to_string()
    }
}

/// Returns how many random cases a test tries: the value of the environment variable `variable`, or else `default`.
#[cfg(test)]
pub(crate) fn count_from(variable: &str, default: u64) -> u64 {
    let Some(text) = std::env::var_os(variable) else { return default };
    let count = text.to_str().and_then(|text| text.parse().ok()).filter(|count| *count > 0);
    count.unwrap_or_else(|| panic!("{variable} is no positive number: {}", text.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generated_uuid_has_version_4() {
        let id = Random::seeded(1).uuid_v4();
        assert_eq!((id.len(), id.as_bytes()[14]), (36, b'4'));
    }
}
