//! The limits for the patterns of one silence or filter, which bound the memory that a request can take.
//!
//! They do not apply to the configuration, or to silences that a node has already accepted.

use super::{Anchored, RegexError};

/// Reading and compiling take some hundred bytes of memory for each byte of a pattern.
const BYTES_MAX: usize = 256 << 10;
/// Enough for a list of host names of that length.
const STATES_MAX: u64 = 600_000;
/// Even the smallest pattern takes about as much memory as this many states.
const STATES_MIN: u64 = 50;

/// How much of the limits some patterns have used.
#[derive(Debug, Default)]
pub struct Allowance {
    bytes: usize,
    states: u64,
}

impl Allowance {
    /// Counts a pattern's text, which need not have been read yet.
    pub fn take_text(&mut self, pattern: &str) -> Result<(), RegexError> {
        self.bytes = self.bytes.saturating_add(pattern.len());
        RegexError::check_size(self.bytes as u64, BYTES_MAX as u64, "bytes")
    }

    /// Counts what a pattern will take once it is compiled.
    pub fn take_program(&mut self, pattern: &Anchored) -> Result<(), RegexError> {
        self.states = self.states.saturating_add(pattern.states().max(STATES_MIN));
        RegexError::check_size(self.states, STATES_MAX, "states")
    }
}
