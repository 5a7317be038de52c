//! Quotes a wrong key for an error, without the value that a typing error may have made a part of it.
//!
//! In `{password:VALUE}`, the key is `password:VALUE`, and it has no value. Errors go to the log, and to anybody who
//! asks for a reload.

use std::fmt;

pub(super) const MISSING_SPACE: &str = "put a space after the colon";
const MISSING_COLON: &str = "put a colon and a space after the key";

/// The part of a wrong key that is safe to show. It is displayed with `...` in place of the rest.
#[derive(Clone, Copy, Debug)]
pub struct WrongKey<'k> {
    pub name: &'k str,
    /// The character at which the key was cut, if it was.
    cut_at: Option<char>,
}

impl<'k> WrongKey<'k> {
    /// Cuts a `key` that has a value of its own at its first colon.
    #[must_use]
    pub fn with_value(key: &'k str) -> Self {
        Self::cut(key, |c| c == ':')
    }

    /// Cuts a `key` that may lack a value at the first character that names do not have, as in `password=VALUE`.
    #[must_use]
    pub fn new(key: &'k str) -> Self {
        Self::cut(key, |c| !c.is_alphanumeric() && !"_-.@".contains(c))
    }

    fn cut(key: &'k str, is_end: fn(char) -> bool) -> Self {
        let (name, rest) = key.split_at(key.find(is_end).unwrap_or(key.len()));
        WrongKey { name, cut_at: rest.chars().next() }
    }

    #[must_use]
    pub fn is_cut(self) -> bool {
        self.cut_at.is_some()
    }

    /// Returns the advice with which the error ends, from its colon on. It is empty if nothing was cut.
    #[must_use]
    pub fn advice(self) -> String {
        match self.cut_at {
            None => String::new(),
            Some(':') => format!(": {MISSING_SPACE}"),
            Some(_) => format!(": {MISSING_COLON}"),
        }
    }
}

impl fmt::Display for WrongKey<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)?;
        self.cut_at.map_or(Ok(()), |end| write!(f, "{end}..."))
    }
}

/// Whether `line` begins with a key whose value follows the colon at once. The scheme of a URL is no key.
pub(super) fn lacks_space(line: &str) -> bool {
    let entry = line.trim_start_matches([' ', '-']);
    let name = WrongKey::new(entry).name;
    let value = entry[name.len()..].strip_prefix(':').unwrap_or_default();
    !name.is_empty() && !value.is_empty() && !value.starts_with([' ', '\t']) && !value.starts_with("//")
}
