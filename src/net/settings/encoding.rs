//! Decodes text files: UTF-8, or UTF-16 with a byte order mark.

/// Decodes the `bytes` of a file as UTF-8, or as UTF-16 if they start with its byte order mark.
///
/// # Errors
/// The bytes are not valid in that encoding. The error is the offset of the first invalid byte.
pub fn text_of(bytes: Vec<u8>) -> Result<String, usize> {
    match bytes.first_chunk() {
        Some([0xff, 0xfe]) => utf16(&bytes, u16::from_le_bytes),
        Some([0xfe, 0xff]) => utf16(&bytes, u16::from_be_bytes),
        _ => String::from_utf8(bytes).map_err(|error| error.utf8_error().valid_up_to()),
    }
}

/// Decodes `bytes` like [`text_of`], but never fails: bytes that are not UTF-8 are read as Windows-1252. A byte order
/// mark is removed.
#[must_use]
pub fn any_text(bytes: &[u8]) -> String {
    /// The Windows-1252 characters for the bytes 0x80 to 0x9f. The other bytes are the same as in Latin-1.
    const WINDOWS: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

    let letter = |byte: &u8| WINDOWS.chars().nth(usize::from(byte.wrapping_sub(0x80))).unwrap_or(char::from(*byte));
    let chunks = bytes.utf8_chunks().flat_map(|chunk| chunk.valid().chars().chain(chunk.invalid().iter().map(letter)));
    let text = text_of(bytes.to_vec()).unwrap_or_else(|_| chunks.collect());
    text.trim_start_matches('\u{feff}').to_owned()
}

/// Decodes UTF-16 `bytes` after their byte order mark, reading each code unit with `unit`. The error is the offset of
/// the first invalid byte.
fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, usize> {
    let (units, rest) = bytes.as_chunks();
    if !rest.is_empty() {
        return Err(bytes.len() - 1);
    }

    let mut text = String::with_capacity(units.len());
    let mut at = 2;
    for found in char::decode_utf16(units.iter().skip(1).map(|pair| unit(*pair))) {
        let found = found.map_err(|_| at)?;
        text.push(found);
        at += 2 * found.len_utf16();
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf16_with_a_byte_order_mark_is_decoded_like_utf8() {
        let text = "route: {receiver: 'größe 🔔'}\r\n";
        let units = || std::iter::once(0xfeff).chain(text.encode_utf16());
        assert_eq!(text_of(units().flat_map(u16::to_le_bytes).collect()).as_deref(), Ok(text));
        assert_eq!(text_of(units().flat_map(u16::to_be_bytes).collect()).as_deref(), Ok(text));
        assert_eq!(text_of(text.as_bytes().to_vec()).as_deref(), Ok(text));
    }

    #[test]
    fn invalid_bytes_are_refused_with_their_offset() {
        assert_eq!(text_of(b"ab\xff".to_vec()), Err(2));
        assert_eq!(text_of(b"\xff\xfea\0b".to_vec()), Err(4));
        assert_eq!(text_of(b"\xff\xfea\0\0\xd8b\0".to_vec()), Err(4), "half a character");
        assert_eq!(text_of(b"\xff\xfe".to_vec()).as_deref(), Ok(""));
    }
}
