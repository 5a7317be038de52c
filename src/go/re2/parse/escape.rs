//! Parses backslash escapes.

use super::Parser;
use crate::go::re2::{RegexError, ast::ClassItem};

const DIGIT: &[(char, char)] = &[('0', '9')];
const SPACE: &[(char, char)] = &[('\t', '\n'), ('\x0c', '\r'), (' ', ' ')];
const WORD: &[(char, char)] = &[('0', '9'), ('A', 'Z'), ('_', '_'), ('a', 'z')];

impl Parser<'_> {
    /// Parses an escape that stands for a class, such as `\d`, `\pL` or `\p{Greek}`. For anything else it returns
    /// `None` and consumes nothing.
    pub(super) fn class_escape(&mut self) -> Result<Option<ClassItem>, RegexError> {
        let (ranges, negated) = match self.rest.as_bytes() {
            [b'\\', b'd', ..] => (DIGIT, false),
            [b'\\', b'D', ..] => (DIGIT, true),
            [b'\\', b's', ..] => (SPACE, false),
            [b'\\', b'S', ..] => (SPACE, true),
            [b'\\', b'w', ..] => (WORD, false),
            [b'\\', b'W', ..] => (WORD, true),
            [b'\\', b'p', ..] => return self.property(false).map(Some),
            [b'\\', b'P', ..] => return self.property(true).map(Some),
            _ => return Ok(None),
        };

        self.skip(2);
        Ok(Some(ClassItem::Ascii { ranges, negated }))
    }

    fn property(&mut self, negated: bool) -> Result<ClassItem, RegexError> {
        let before = self.rest;
        self.skip(2);

        let name = if self.rest.starts_with('{') {
            let Some((name, rest)) = self.rest[1..].split_once('}') else {
                return Err(RegexError::new("invalid character class range", before));
            };
            self.rest = rest;
            name
        } else {
            let length = self.rest.chars().next().map_or(0, char::len_utf8);
            let name = &self.rest[..length];
            self.skip(name.len());
            name
        };

        let (name, negated) = match name.strip_prefix('^') {
            Some(name) => (name, !negated),
            None => (name, negated),
        };
        property_item(name, negated)
            .ok_or_else(|| RegexError::new("invalid character class range", self.read_since(before)))
    }

    /// Parses an escape that stands for one character.
    pub(super) fn char_escape(&mut self) -> Result<char, RegexError> {
        let before = self.rest;
        self.skip(1);
        let Some(c) = self.rest.chars().next() else {
            return Err(RegexError::new("trailing backslash at end of expression", ""));
        };
        self.skip(c.len_utf8());

        let value = match c {
            '1'..='7' if !self.rest.starts_with(|c: char| c.is_digit(8)) => None,
            '0'..='7' => self.octal(c),
            'x' => self.hex(),
            'a' => Some('\x07'),
            'f' => Some('\x0c'),
            'n' => Some('\n'),
            'r' => Some('\r'),
            't' => Some('\t'),
            'v' => Some('\x0b'),
            c if c.is_ascii() && !c.is_ascii_alphanumeric() => Some(c),
            _ => None,
        };
        value.ok_or_else(|| RegexError::new("invalid escape sequence", self.read_since(before)))
    }

    /// Parses an octal escape, which has the digit `first` and up to two more.
    fn octal(&mut self, first: char) -> Option<char> {
        let mut value = first.to_digit(8)?;
        for _ in 0..2 {
            let Some(digit) = self.rest.chars().next().and_then(|c| c.to_digit(8)) else { break };
            value = value * 8 + digit;
            self.skip(1);
        }
        char::from_u32(value)
    }

    /// Parses what follows `\x`: two hexadecimal digits, or any number of them in braces.
    fn hex(&mut self) -> Option<char> {
        if self.rest.starts_with('{') {
            self.skip(1);
            return self.hex_in_braces();
        }

        let high = self.next_char();
        let low = self.next_char();
        char::from_u32(high?.to_digit(16)? * 16 + low?.to_digit(16)?)
    }

    fn hex_in_braces(&mut self) -> Option<char> {
        let mut value = 0;
        let mut digits = 0;
        loop {
            let c = self.next_char()?;
            if c == '}' {
                return (digits > 0).then(|| char::from_u32(value).unwrap_or(char::REPLACEMENT_CHARACTER));
            }

            value = value * 16 + c.to_digit(16)?;
            digits += 1;
            if value > u32::from(char::MAX) {
                return None;
            }
        }
    }

    fn next_char(&mut self) -> Option<char> {
        let c = self.rest.chars().next()?;
        self.skip(c.len_utf8());
        Some(c)
    }
}

/// The scripts whose full name has four letters. Any other name of that length is an ISO script code, which Go does not
/// accept.
const SHORT_SCRIPTS: [&str; 9] = ["ahom", "cham", "kawi", "lisu", "miao", "modi", "newa", "thai", "toto"];

/// Translates the Unicode category or script `name` for the `regex` crate. Returns `None` if Go would reject the name.
/// The crate accepts more than Go does: other properties, aliases, and the prefix `is`.
fn property_item(name: &str, negated: bool) -> Option<ClassItem> {
    if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | ' ' | '-')) {
        return None;
    }

    let loose: String = name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect();
    if matches!(loose.as_str(), "cs" | "surrogate") {
        return Some(ClassItem::Nothing { negated });
    }
    if loose.starts_with("is") {
        return None;
    }

    let known = |kind: &str| {
        let property = format!("{kind}={loose}");
        regex_automata::util::syntax::parse(&format!("\\p{{{property}}}")).is_ok().then_some(property)
    };
    let is_code = loose.len() == 4 && !SHORT_SCRIPTS.contains(&loose.as_str());
    let property = match known("gc") {
        Some(category) => category,
        None if is_code => return None,
        None => known("sc")?,
    };
    Some(ClassItem::Property { name: property, negated })
}
