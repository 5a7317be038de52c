//! The limits for the patterns of one silence or filter, which bound the memory that a request can take.
//!
//! They do not apply to the configuration, or to silences that a node has already accepted.

use super::{Anchored, RegexError};

/// The maximum total length of the patterns. Parsing and compiling take some hundred bytes of memory for each byte of a
/// pattern.
const BYTES_MAX: usize = 256 << 10;
/// The maximum total number of NFA states. It is enough for a list of host names that is [`BYTES_MAX`] long.
const STATES_MAX: u64 = 600_000;
/// The minimum number of NFA states that a pattern is charged, because even the smallest takes about that much memory.
const STATES_MIN: u64 = 50;

/// Sums up the sizes of the regular expressions in one silence or filter, and fails when they exceed the limits.
#[derive(Debug, Default)]
pub struct PatternBudget {
    bytes: usize,
    states: u64,
}

impl PatternBudget {
    /// Charges the length of `pattern` to the budget, which can be done before it is parsed. Fails if the total is too
    /// large.
    pub fn take_text(&mut self, pattern: &str) -> Result<(), RegexError> {
        self.bytes = self.bytes.saturating_add(pattern.len());
        RegexError::check_size(self.bytes as u64, BYTES_MAX as u64, "bytes")
    }

    /// Charges the NFA states that `pattern` will have once it is compiled. Fails if the total is too large.
    pub fn take_program(&mut self, pattern: &Anchored) -> Result<(), RegexError> {
        self.states = self.states.saturating_add(pattern.states().max(STATES_MIN));
        RegexError::check_size(self.states, STATES_MAX, "states")
    }
}
