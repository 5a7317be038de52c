//! An interning table: equal patterns share one compiled value, for as long as any of them is in use.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;

use super::RegexError;

const SWEEP_AT_LEAST: usize = 64;

pub(super) struct Shared<T>(Mutex<Table<T>>);

struct Table<T> {
    by_source: HashMap<Arc<str>, Weak<T>>,
    /// The table size at which the entries of patterns that are no longer in use are next removed.
    sweep_at: usize,
}

impl<T> Shared<T> {
    pub fn new() -> Self {
        Shared(Mutex::new(Table { by_source: HashMap::new(), sweep_at: SWEEP_AT_LEAST }))
    }

    /// Returns the value that all users of the pattern `source` share, or creates it with `make`. `make` runs without
    /// the table's lock, and may keep the copy of `source` that it is given.
    pub fn get_or_make(
        &self,
        source: &str,
        make: impl FnOnce(Arc<str>) -> Result<T, RegexError>,
    ) -> Result<Arc<T>, RegexError> {
        if let Some(known) = self.0.lock().by_source.get(source).and_then(Weak::upgrade) {
            return Ok(known);
        }

        let source = Arc::from(source);
        let made = Arc::new(make(Arc::clone(&source))?);

        let mut table = self.0.lock();
        if table.by_source.len() >= table.sweep_at {
            table.by_source.retain(|_, known| known.strong_count() > 0);
            table.sweep_at = SWEEP_AT_LEAST.max(2 * table.by_source.len());
        }

        table.by_source.insert(source, Arc::downgrade(&made));
        Ok(made)
    }
}
