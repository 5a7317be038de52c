//! Limits the total size of the regular expressions in one silence or API filter, to bound the memory that a request
//! can take.
//!
//! The limits do not apply to the configuration, or to silences that a node has already accepted.

use super::{Anchored, RegexError};

/// The maximum total length of the regular expressions in one silence or API filter. Parsing and compiling take a few
/// hundred bytes of memory for each byte of a pattern.
const BYTES_MAX: usize = 256 << 10;
/// The maximum total number of NFA states of the regular expressions in one silence or API filter. It is enough for an
/// alternation of host names that is [`BYTES_MAX`] bytes long.
const STATES_MAX: u64 = 600_000;
/// Every pattern counts as at least this many NFA states towards the size limit, because even the smallest takes about
/// that much memory.
const STATES_MIN: u64 = 50;

/// Sums up the sizes of the regular expressions in one silence or filter, and fails when they exceed the limits.
#[derive(Debug, Default)]
pub struct PatternBudget {
    bytes: usize,
    states: u64,
}

impl PatternBudget {
    /// Adds the length of `pattern` to the total for its silence or filter, and fails if that exceeds the limit. This
    /// check can run before the pattern is parsed.
    pub fn take_text(&mut self, pattern: &str) -> Result<(), RegexError> {
        self.bytes = self.bytes.saturating_add(pattern.len());
        RegexError::check_size(self.bytes as u64, BYTES_MAX as u64, "bytes")
    }

    /// Adds the estimated NFA states of `pattern` to the total for its silence or filter, and fails if that exceeds the
    /// limit.
    pub fn take_program(&mut self, pattern: &Anchored) -> Result<(), RegexError> {
        self.states = self.states.saturating_add(pattern.states().max(STATES_MIN));
        RegexError::check_size(self.states, STATES_MAX, "states")
    }
}
