//! Turns the bytes of a file into text. Every text file that a user writes is read through here.

/// A file has bytes that are no text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not valid UTF-8 in line {line}")]
pub struct NotText {
    line: usize,
}

/// Returns the text of a file that must have no invalid bytes.
///
/// # Errors
/// A byte is invalid.
pub fn text_of(bytes: &[u8]) -> Result<String, NotText> {
    let (text, has_invalid) = decode(bytes);
    if !has_invalid {
        return Ok(text);
    }

    let valid = text.chars().take_while(|c| *c != char::REPLACEMENT_CHARACTER);
    Err(NotText { line: 1 + valid.filter(|c| *c == '\n').count() })
}

/// Returns the text of a file in which invalid bytes are harmless. They become U+FFFD, as in Go.
#[must_use]
pub fn any_text(bytes: &[u8]) -> String {
    decode(bytes).0
}

/// Decodes UTF-8, or UTF-16 after its byte order mark, and removes the mark. Also says whether a byte was invalid.
fn decode(bytes: &[u8]) -> (String, bool) {
    let (text, _, has_invalid) = encoding_rs::UTF_8.decode(bytes);
    (text.into_owned(), has_invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_order_mark_selects_the_encoding_and_is_no_part_of_the_text() {
        let text = "route: {receiver: 'größe 🔔'}\r\n";
        let marked = format!("\u{feff}{text}");
        let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();

        for bytes in [text.as_bytes(), marked.as_bytes(), &little, &big] {
            assert_eq!(text_of(bytes).as_deref(), Ok(text));
        }
    }

    #[test]
    fn an_invalid_byte_is_refused_with_its_line_or_replaced() {
        assert_eq!(text_of(b"a\nB\xfcro\n"), Err(NotText { line: 2 }));
        assert_eq!(text_of(b"\xff\xfea\0\0\xd8b\0"), Err(NotText { line: 1 }), "half a character");
        assert_eq!(any_text(b"B\xfcro"), "B\u{fffd}ro");
    }
}
