//! Interns the strings that many alerts have in common, so that each is in memory only once.

use std::{collections::HashMap, hash::BuildHasherDefault, sync::Arc};

use xxhash_rust::xxh64::xxh64;

use super::labels::{FingerprintHasher, Labels, Names};

/// The maximum number of entries in each of the interner's tables. A larger table would cost more than sharing saves.
const TEXTS_MAX: usize = 10_000;

/// The maximum capacity in bytes that the scratch buffer keeps between calls.
const SCRATCH_KEPT: usize = 64 << 10;

type ByHash<T> = HashMap<u64, Arc<T>, BuildHasherDefault<FingerprintHasher>>;

/// Deduplicates equal strings. The thousands of alerts of one rule have the same generator URL and label names.
#[derive(Debug, Default)]
pub struct Interner {
    /// The interned strings by their hash. On a collision the newer string replaces the older.
    texts: ByHash<str>,
    /// The interned lists of label names, keyed by a cheap hash ([`Names::sketch_of`]). On a collision the newer list
    /// replaces the older.
    names: ByHash<Names>,
    scratch: String,
}

impl Interner {
    /// The shared copy of `text`.
    pub fn share(&mut self, text: &str) -> Arc<str> {
        let hash = xxh64(text.as_bytes(), 0);
        if let Some(known) = self.texts.get(&hash).filter(|known| ***known == *text) {
            return Arc::clone(known);
        }

        if self.texts.len() >= TEXTS_MAX {
            self.texts.clear();
        }

        let fresh: Arc<str> = Arc::from(text);
        self.texts.insert(hash, Arc::clone(&fresh));
        fresh
    }

    /// Builds a label set with interned names. `pairs` must be sorted by name, and the names unique.
    pub fn labels<N: AsRef<str>, V: AsRef<str>>(&mut self, pairs: &[(N, V)]) -> Labels {
        let names = self.names_of(pairs);
        let labels = Labels::with_names(names, pairs, &mut self.scratch);
        if self.scratch.capacity() > SCRATCH_KEPT {
            self.scratch = String::new();
        }
        labels
    }

    /// Returns a copy of `labels` with interned names.
    pub fn share_names(&mut self, labels: &Labels) -> Labels {
        let pairs: Vec<_> = labels.iter().collect();
        labels.renamed(self.names_of(&pairs))
    }

    fn names_of<N: AsRef<str>, V>(&mut self, pairs: &[(N, V)]) -> Arc<Names> {
        let sketch = Names::sketch_of(pairs);
        if let Some(known) = self.names.get(&sketch).filter(|names| names.are_of(pairs)) {
            return Arc::clone(known);
        }

        if self.names.len() >= TEXTS_MAX {
            self.names.clear();
        }

        let fresh = Arc::new(Names::of(pairs));
        self.names.insert(sketch, Arc::clone(&fresh));
        fresh
    }

    /// Drops the interned strings and names that nothing uses any more.
    pub fn sweep(&mut self) {
        self.texts.retain(|_, text| Arc::strong_count(text) > 1);
        self.names.retain(|_, names| Arc::strong_count(names) > 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_texts_share_one_copy_while_someone_uses_it() {
        let mut texts = Interner::default();
        let a = texts.share("http://p/");
        let b = texts.share("http://p/");
        assert!(Arc::ptr_eq(&a, &b));

        drop((a, b));
        texts.sweep();
        assert!(texts.texts.is_empty());
    }

    #[test]
    fn the_tables_stay_within_their_limit_for_many_distinct_texts() {
        let mut texts = Interner::default();
        for i in 0..TEXTS_MAX + 10 {
            texts.share(&i.to_string());
        }
        assert!(texts.texts.len() <= TEXTS_MAX);

        for i in 0..TEXTS_MAX + 10 {
            texts.labels(&[(i.to_string(), "")]);
        }
        assert!(texts.names.len() <= TEXTS_MAX);
    }

    #[test]
    fn sets_with_the_same_names_share_them_whatever_else_they_hold() {
        let mut texts = Interner::default();
        // The names `axb` and `ayb` have the same sketch, so they collide.
        let sets = [vec![("axb", "1")], vec![("axb", "2")], vec![("ayb", "3")], vec![("axb", "4")], vec![]];
        let made: Vec<Labels> = sets.iter().map(|pairs| texts.labels(pairs)).collect();

        for (pairs, made) in sets.iter().zip(&made) {
            assert_eq!(*made, Labels::from_sorted(pairs));
            assert_eq!(texts.share_names(made), *made);
        }
        assert_eq!(texts.names.len(), 2);
    }
}
