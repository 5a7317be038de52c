//! Reads JSON without building a tree. Accepts what Go accepts, with Go's error texts.
//!
//! Strings without escapes are borrowed, because alerts arrive in great numbers. A value of the wrong type is not an
//! error here: the caller skips it and continues, because a syntax error further on takes precedence.

use std::borrow::Cow;

use crate::go::text::quote;

/// The maximum nesting depth. Go allows 10,000, but valid bodies of this API nest at most three deep.
const DEPTH_MAX: u32 = 500;

/// The text is not valid JSON.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SyntaxError(String);

type Read<T> = Result<T, SyntaxError>;

/// The type of a JSON value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Null,
    Bool,
    Number,
    String,
    Array,
    Object,
}

impl Kind {
    /// Returns the name of the type as it appears in Go's errors.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Null => "null",
            Kind::Bool => "bool",
            Kind::Number => "number",
            Kind::String => "string",
            Kind::Array => "array",
            Kind::Object => "object",
        }
    }
}

/// A pull parser over a JSON text. Text after the first complete value is ignored.
pub struct Reader<'a> {
    text: &'a str,
    at: usize,
    depth: u32,
}

impl<'a> Reader<'a> {
    pub fn new(text: &'a str) -> Self {
        Reader { text, at: 0, depth: 0 }
    }

    /// Whether `text` is empty or blank.
    pub fn is_blank(text: &str) -> bool {
        text.bytes().all(is_blank)
    }

    /// Returns the type of the next value without consuming it.
    pub fn kind(&mut self) -> Read<Kind> {
        match self.next_byte()? {
            b'n' => Ok(Kind::Null),
            b't' | b'f' => Ok(Kind::Bool),
            b'-' | b'0'..=b'9' => Ok(Kind::Number),
            b'"' => Ok(Kind::String),
            b'[' => Ok(Kind::Array),
            b'{' => Ok(Kind::Object),
            _ => Err(self.unexpected("looking for beginning of value")),
        }
    }

    /// Skips the next value, checking only its syntax.
    pub fn skip(&mut self) -> Read<()> {
        match self.kind()? {
            Kind::Null => self.literal("null"),
            Kind::Bool => self.bool().map(|_| ()),
            Kind::Number => self.number(),
            Kind::String => self.string().map(|_| ()),
            Kind::Array => self.array(|reader, _| reader.skip()),
            Kind::Object => self.object(|reader, _| reader.skip()),
        }
    }

    /// Reads the next value, which must be a boolean.
    pub fn bool(&mut self) -> Read<bool> {
        let value = self.next_byte()? == b't';
        self.literal(if value { "true" } else { "false" }).map(|()| value)
    }

    /// Reads the next value, which must be an array. `item` is called with the index of each element, and must consume
    /// the element.
    pub fn array(&mut self, mut item: impl FnMut(&mut Self, usize) -> Read<()>) -> Read<()> {
        self.enter()?;
        if self.next_byte()? != b']' {
            for index in 0.. {
                item(self, index)?;
                match self.next_byte()? {
                    b',' => self.at += 1,
                    b']' => break,
                    _ => return Err(self.unexpected("after array element")),
                }
            }
        }

        self.leave();
        Ok(())
    }

    /// Reads the next value, which must be an object. `field` is called with each key, and must consume the key's
    /// value.
    pub fn object(&mut self, mut field: impl FnMut(&mut Self, Cow<'a, str>) -> Read<()>) -> Read<()> {
        self.enter()?;
        if self.next_byte()? != b'}' {
            loop {
                if self.next_byte()? != b'"' {
                    return Err(self.unexpected("looking for beginning of object key string"));
                }
                let name = self.string()?;
                if self.next_byte()? != b':' {
                    return Err(self.unexpected("after object key"));
                }
                self.at += 1;

                field(self, name)?;
                match self.next_byte()? {
                    b',' => self.at += 1,
                    b'}' => break,
                    _ => return Err(self.unexpected("after object key:value pair")),
                }
            }
        }

        self.leave();
        Ok(())
    }

    /// Reads the next value, which must be a string. Lone surrogates become U+FFFD.
    pub fn string(&mut self) -> Read<Cow<'a, str>> {
        let start = self.at + 1;
        self.at = start + plain_length(self.rest_from(start));
        if self.byte() == Some(b'"') {
            let text = self.text.get(start..self.at).unwrap_or_default();
            self.at += 1;
            return Ok(Cow::Borrowed(text));
        }

        self.string_with_escapes(start)
    }

    #[cold]
    fn string_with_escapes(&mut self, start: usize) -> Read<Cow<'a, str>> {
        let mut text = String::new();
        let mut copied = start;
        loop {
            text.push_str(self.text.get(copied..self.at).unwrap_or_default());
            match self.byte() {
                Some(b'"') => {
                    self.at += 1;
                    return Ok(Cow::Owned(text));
                }
                Some(b'\\') => self.escape(&mut text)?,
                Some(_) => return Err(self.unexpected("in string")),
                None => return Err(end()),
            }

            copied = self.at;
            self.at += plain_length(self.rest_from(self.at));
        }
    }

    fn escape(&mut self, text: &mut String) -> Read<()> {
        let start = self.at;
        self.at += 1;
        let plain = match self.byte().ok_or_else(end)? {
            byte @ (b'"' | b'\\' | b'/') => char::from(byte),
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => {
                let unit = self.hex_unit(start)?;
                text.push(self.character(unit));
                return Ok(());
            }
            _ => return Err(self.bad_escape(start)),
        };

        self.at += 1;
        text.push(plain);
        Ok(())
    }

    /// Decodes the UTF-16 code unit `unit`. If it starts a surrogate pair, the following `\u` escape is consumed too. A
    /// lone surrogate becomes U+FFFD.
    fn character(&mut self, unit: u16) -> char {
        if let Some(character) = char::from_u32(u32::from(unit)) {
            return character;
        }

        let start = self.at;
        if self.rest_from(start).starts_with(b"\\u") {
            self.at += 1;
            let pair = self.hex_unit(start).ok().and_then(|low| char::decode_utf16([unit, low]).next()?.ok());
            if let Some(character) = pair {
                return character;
            }
        }

        self.at = start;
        char::REPLACEMENT_CHARACTER
    }

    /// Reads the four hexadecimal digits of a `\u` escape, with the reader at the `u`. `escape` is the offset of the
    /// escape, for error messages.
    fn hex_unit(&mut self, escape: usize) -> Read<u16> {
        let mut unit = 0;
        for _ in 0..4 {
            self.at += 1;
            let byte = self.byte().ok_or_else(end)?;
            let digit = match byte {
                b'0'..=b'9' => byte - b'0',
                b'a'..=b'f' => byte - b'a' + 10,
                b'A'..=b'F' => byte - b'A' + 10,
                _ => return Err(self.bad_escape(escape)),
            };
            unit = unit << 4 | u16::from(digit);
        }

        self.at += 1;
        Ok(unit)
    }

    fn bad_escape(&self, start: usize) -> SyntaxError {
        let tail = self.text.get(self.at..).and_then(|rest| rest.chars().next());
        let sequence = self.text.get(start..self.at).unwrap_or_default();
        SyntaxError(format!("invalid escape sequence `{sequence}{}` in string", tail.unwrap_or_default()))
    }

    fn number(&mut self) -> Read<()> {
        if self.byte() == Some(b'-') {
            self.at += 1;
        }
        if self.byte() == Some(b'0') {
            self.at += 1;
        } else {
            self.digits()?;
        }

        if self.byte() == Some(b'.') {
            self.at += 1;
            self.digits()?;
        }

        if matches!(self.byte(), Some(b'e' | b'E')) {
            self.at += 1;
            if matches!(self.byte(), Some(b'+' | b'-')) {
                self.at += 1;
            }
            self.digits()?;
        }
        Ok(())
    }

    /// Consumes one or more digits.
    fn digits(&mut self) -> Read<()> {
        match self.byte() {
            Some(b'0'..=b'9') => {}
            Some(_) => return Err(self.unexpected("in numeric literal")),
            None => return Err(end()),
        }

        while matches!(self.byte(), Some(b'0'..=b'9')) {
            self.at += 1;
        }
        Ok(())
    }

    fn literal(&mut self, word: &str) -> Read<()> {
        for wanted in word.chars() {
            if self.byte().ok_or_else(end)? != wanted as u8 {
                return Err(self.unexpected(&format!("in literal {word} (expecting '{wanted}')")));
            }
            self.at += 1;
        }
        Ok(())
    }

    fn enter(&mut self) -> Read<()> {
        self.at += 1;
        self.depth += 1;
        if self.depth > DEPTH_MAX { Err(SyntaxError("exceeded max depth".into())) } else { Ok(()) }
    }

    fn leave(&mut self) {
        self.at += 1;
        self.depth -= 1;
    }

    fn byte(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    /// Skips white space, and returns the next byte without consuming it.
    fn next_byte(&mut self) -> Read<u8> {
        while let Some(byte) = self.byte() {
            if !is_blank(byte) {
                return Ok(byte);
            }
            self.at += 1;
        }
        Err(end())
    }

    fn rest_from(&self, at: usize) -> &'a [u8] {
        self.text.as_bytes().get(at..).unwrap_or_default()
    }

    /// Returns the error for an unexpected character at the current position. `context` ends the message, and says what
    /// the parser was reading.
    #[cold]
    fn unexpected(&self, context: &str) -> SyntaxError {
        let character = self.text.get(self.at..).and_then(|rest| rest.chars().next()).unwrap_or_default();
        let shown = match character {
            '\'' => "\\'".to_owned(),
            '"' => "\"".to_owned(),
            _ => quote(character.encode_utf8(&mut [0; 4])).trim_matches('"').to_owned(),
        };
        SyntaxError(format!("invalid character '{shown}' {context}"))
    }
}

fn end() -> SyntaxError {
    SyntaxError("unexpected EOF".into())
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\n' | b'\r' | b'\t')
}

/// Returns the number of bytes before the next quote, backslash or control character. Examines eight bytes at a time.
fn plain_length(bytes: &[u8]) -> usize {
    const ONES: u64 = 0x0101_0101_0101_0101;
    const HIGHS: u64 = 0x8080_8080_8080_8080;
    let zero_bytes = |word: u64| word.wrapping_sub(ONES) & !word & HIGHS;

    let (words, tail) = bytes.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let quotes = zero_bytes(word ^ (ONES * u64::from(b'"')));
        let escapes = zero_bytes(word ^ (ONES * u64::from(b'\\')));
        let controls = word.wrapping_sub(ONES * 0x20) & !word & HIGHS;
        let found = quotes | escapes | controls;
        if found != 0 {
            // The lowest set bit is exact. Borrows in the subtractions can only set false bits above it.
            return 8 * index + found.trailing_zeros() as usize / 8;
        }
    }

    let plain = |byte: &&u8| !matches!(**byte, b'"' | b'\\' | 0..0x20);
    bytes.len() - tail.len() + tail.iter().take_while(plain).count()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn refused(text: &str) -> String {
        Reader::new(text).skip().unwrap_err().to_string()
    }

    #[test]
    fn malformed_text_has_the_errors_of_go() {
        for (text, error) in [
            ("[", "unexpected EOF"),
            ("x", "invalid character 'x' looking for beginning of value"),
            ("[1,]", "invalid character ']' looking for beginning of value"),
            ("[1 2]", "invalid character '2' after array element"),
            ("{\"a\"}", "invalid character '}' after object key"),
            ("{\"a\":1 2}", "invalid character '2' after object key:value pair"),
            ("{\"a\":1,}", "invalid character '}' looking for beginning of object key string"),
            ("{'a':1}", "invalid character '\\'' looking for beginning of object key string"),
            ("\u{feff}[]", "invalid character '\\ufeff' looking for beginning of value"),
            ("[1.]", "invalid character ']' in numeric literal"),
            ("[-]", "invalid character ']' in numeric literal"),
            ("[nul]", "invalid character ']' in literal null (expecting 'l')"),
            ("\"\\x\"", "invalid escape sequence `\\x` in string"),
            ("\"\u{1}\"", "invalid character '\\x01' in string"),
            ("\"abc", "unexpected EOF"),
        ] {
            assert_eq!(refused(text), error, "{text}");
        }
    }

    #[test]
    fn strings_are_borrowed_unless_they_contain_an_escape() {
        assert!(matches!(Reader::new("\"a longer text, ü\"").string(), Ok(Cow::Borrowed("a longer text, ü"))));
        let text = Reader::new(r#""a\n\u00fc\ud83d\ude00\ud800x\ud800\u0041""#).string().unwrap();
        assert_eq!(text, "a\nü😀\u{fffd}x\u{fffd}A");
    }

    #[test]
    fn deep_nesting_is_refused() {
        assert_eq!(refused(&"[".repeat(100_000)), "exceeded max depth");
    }

    #[test]
    fn text_after_the_first_value_is_ignored() {
        assert_eq!(Reader::new("[] x").skip(), Ok(()));
    }

    proptest! {
        #[test]
        fn no_text_panics(text in any::<String>(), near in "[\\[\\]{}\":,\\\\ul0-9e.\\- \\n]{0,40}") {
            let _ = Reader::new(&text).skip();
            let _ = Reader::new(&near).skip();
        }

        #[test]
        fn strings_are_read_as_by_serde(text in "\"([^\"\\\\\\x00-\\x1f]|\\\\[\"\\\\/bfnrt]|\\\\u[0-9a-c][0-9a-f]{3}){0,30}\"") {
            prop_assert_eq!(Reader::new(&text).string().unwrap(), serde_json::from_str::<String>(&text).unwrap());
        }

        #[test]
        fn plain_runs_end_at_the_first_special_byte(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
            let expected = bytes.iter().position(|b| matches!(b, b'"' | b'\\' | 0..0x20)).unwrap_or(bytes.len());
            prop_assert_eq!(plain_length(&bytes), expected);
        }
    }
}
