//! The encodings of mail: header values as encoded-words (RFC 2047), bodies as quoted-printable (RFC 2045),
//! and the folding of lines that are too long for SMTP.
//!
//! The output is printable ASCII for any input, and a line break in the input never becomes one in a header. So a
//! template's output can neither add a header nor end one.

use std::{borrow::Cow, fmt::Write};

/// The maximum length of an encoded-word, including its `=?utf-8?q?` and `?=`.
const WORD_MAX: usize = 75;
const WORD_OPEN: &str = "=?utf-8?q?";
const WORD_CLOSE: &str = "?=";

/// The maximum length of a line in a quoted-printable body, including the `=` of a soft line break.
const BODY_LINE_MAX: usize = 76;

/// The maximum length of a line that every server must accept (RFC 5322 2.1.1), without its line break.
const HEADER_LINE_MAX: usize = 998;

/// Appends a header whose value is free text. A value that cannot be folded to the line limit is written as
/// encoded-words, which can be folded anywhere.
pub(super) fn push_text_header(out: &mut String, name: &str, text: &str) {
    let start = out.len();
    push_header(out, name, &header_value(text));

    if out[start..].lines().any(|line| line.len() > HEADER_LINE_MAX) {
        out.truncate(start);
        push_header(out, name, &encoded_words(text));
    }
}

/// Returns `text` unchanged if it is printable ASCII, and otherwise entirely as encoded-words.
fn header_value(text: &str) -> Cow<'_, str> {
    if is_printable(text) { Cow::Borrowed(text) } else { Cow::Owned(encoded_words(text)) }
}

fn is_printable(text: &str) -> bool {
    text.bytes().all(|b| matches!(b, b' '..=b'~' | b'\t'))
}

/// Encodes the value of a header that holds addresses. Only display names and comments may be encoded (RFC 2047 5).
pub(super) fn address_value(text: &str) -> Cow<'_, str> {
    // A long list is rewritten with spaces after the commas, so that it can be folded.
    let is_long = text.len() + "Reply-To: ".len() > HEADER_LINE_MAX && is_printable(text);
    if text.is_ascii() && !is_long {
        return header_value(text);
    }

    let mut out = String::with_capacity(text.len() * 2);
    // Addresses are not encoded, so a line break in one would begin a new header.
    let one_line = text.replace(char::is_control, " ");
    let mut rest = one_line.as_str();
    while !rest.is_empty() {
        let end = mailbox_end(rest);
        let (mailbox, after) = rest.split_at(end);
        push_mailbox(&mut out, mailbox);

        rest = after.strip_prefix(',').map_or("", str::trim_start);
        if !rest.is_empty() {
            out.push_str(", ");
        }
    }
    Cow::Owned(out)
}

fn push_mailbox(out: &mut String, mailbox: &str) {
    let Some((name, address)) = mailbox.rsplit_once('<') else {
        // A bare address is not encoded. If it is not ASCII, only a server with SMTPUTF8 accepts it, and does so as it
        // is.
        return out.push_str(mailbox.trim());
    };

    let name = name.trim();
    if name.is_ascii() {
        out.push_str(name);
    } else {
        let bare = name.strip_circumfix('"', '"').unwrap_or(name);
        out.push_str(&encoded_words(bare));
    }
    out.extend([if name.is_empty() { "<" } else { " <" }, address.trim_end()]);
}

/// Returns the offset of the comma that ends the first mailbox in `list`, or the length of `list` if there is none.
fn mailbox_end(list: &str) -> usize {
    let mut is_quoted = false;
    let mut is_escaped = false;
    for (at, c) in list.char_indices() {
        match c {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => is_quoted = !is_quoted,
            _ => {}
        }
        if c == ',' && !is_quoted {
            return at;
        }
    }

    list.len()
}

fn encoded_words(text: &str) -> String {
    let budget = WORD_MAX - WORD_OPEN.len() - WORD_CLOSE.len();
    let mut out = String::with_capacity(text.len() * 3 / 2 + WORD_MAX);
    out.push_str(WORD_OPEN);

    let mut used = 0;
    for c in text.chars() {
        let plain = matches!(c, ' '..='~') && !matches!(c, '=' | '?' | '_');
        let width = if plain { 1 } else { 3 * c.len_utf8() };

        // A character is never split over two words.
        if used + width > budget {
            out.push_str(WORD_CLOSE);
            out.push(' ');
            out.push_str(WORD_OPEN);
            used = 0;
        }

        used += width;
        match c {
            ' ' => out.push('_'),
            c if plain => out.push(c),
            c => {
                for byte in c.encode_utf8(&mut [0; 4]).bytes() {
                    push_escaped(&mut out, byte);
                }
            }
        }
    }

    out.push_str(WORD_CLOSE);
    out
}

fn push_escaped(out: &mut String, byte: u8) {
    // Writing to a String does not fail.
    let _ = write!(out, "={byte:02X}");
}

/// Appends `name: value` and a line break. A line over the limit of RFC 5322 is folded at its spaces, if it has any,
/// because some servers refuse the whole mail for one long line.
pub(super) fn push_header(out: &mut String, name: &str, value: &str) {
    let line = format!("{name}: {value}");
    let mut rest = line.as_str();

    // Never fold right after the colon: some clients mishandle an empty first line.
    let mut from = name.len() + 2;
    while rest.len() > HEADER_LINE_MAX {
        let Some((first, after)) = fold_position(rest, from).and_then(|at| rest.split_at_checked(at)) else { break };
        out.push_str(first);
        out.push_str("\r\n");
        rest = after;
        from = 1;
    }

    out.push_str(rest);
    out.push_str("\r\n");
}

/// Returns the offset of the space at which to fold an overlong mail header `line`. It picks the last space within the
/// length limit that leaves neither half blank. Text before the offset `from` does not count as content.
fn fold_position(line: &str, from: usize) -> Option<usize> {
    let bytes = line.as_bytes();
    let visible = |at: usize| bytes.get(at).is_some_and(|b| !matches!(b, b' ' | b'\t'));
    let first_visible = (from..line.len()).find(|at| visible(*at))?;
    (first_visible + 1..=HEADER_LINE_MAX).rev().find(|at| bytes.get(*at) == Some(&b' ') && visible(at + 1))
}

/// Appends `body` in quoted-printable encoding. Lines have at most 76 characters and end with `\r\n`, and a space at
/// the end of a line is escaped.
pub(super) fn push_quoted_printable(out: &mut String, body: &str) {
    let mut column = 0;
    let mut bytes = body.bytes().peekable();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\r' | b'\n' => {
                if byte == b'\r' {
                    bytes.next_if_eq(&b'\n');
                }
                out.push_str("\r\n");
                column = 0;
            }
            b' ' | b'\t' if matches!(bytes.peek(), None | Some(b'\r' | b'\n')) => {
                soft_break(out, &mut column, 3);
                push_escaped(out, byte);
            }
            b' '..=b'<' | b'>'..=b'~' | b'\t' => {
                soft_break(out, &mut column, 1);
                out.push(char::from(byte));
            }
            _ => {
                soft_break(out, &mut column, 3);
                push_escaped(out, byte);
            }
        }
    }
}

/// Inserts a soft line break unless `width` more characters and a `=` fit in the line. Then adds `width` to `column`.
fn soft_break(out: &mut String, column: &mut usize, width: usize) {
    if *column + width >= BODY_LINE_MAX {
        out.push_str("=\r\n");
        *column = 0;
    }
    *column += width;
}

/// Returns the number of bytes that [`push_quoted_printable`] writes for `body`.
pub(super) fn quoted_printable_length(body: &str) -> usize {
    let mut encoded = String::new();
    let mut length = 0;
    for line in body.split_inclusive('\n') {
        encoded.clear();
        push_quoted_printable(&mut encoded, line);
        length += encoded.len();
    }
    length
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn quoted(body: &str) -> String {
        let mut out = String::new();
        push_quoted_printable(&mut out, body);
        out
    }

    /// Decodes quoted-printable, as a mail client does.
    fn unquoted(text: &str) -> Vec<u8> {
        let joined = text.replace("=\r\n", "");
        let mut out = Vec::new();
        let mut bytes = joined.bytes();
        while let Some(b) = bytes.next() {
            if b != b'=' {
                out.push(b);
                continue;
            }

            let hex: String = bytes.by_ref().take(2).map(char::from).collect();
            out.push(u8::from_str_radix(&hex, 16).unwrap());
        }
        out
    }

    /// Decodes a header value that consists of encoded-words, as a mail client does.
    fn decoded(value: &str) -> String {
        let words: String = value.split(' ').map(|w| w.strip_circumfix(WORD_OPEN, WORD_CLOSE).unwrap()).collect();
        String::from_utf8(unquoted(&words.replace('_', " "))).unwrap()
    }

    #[test]
    fn header_values_are_encoded_as_a_whole_or_not_at_all() {
        let cases = [
            ("[FIRING:1] High (eu-1)", "[FIRING:1] High (eu-1)"),
            ("tab\tstays", "tab\tstays"),
            ("a=b?c_d", "a=b?c_d"),
            ("", ""),
            ("Störung: a=b?c_d", "=?utf-8?q?St=C3=B6rung:_a=3Db=3Fc=5Fd?="),
            ("🔥", "=?utf-8?q?=F0=9F=94=A5?="),
            ("x\r\nBcc: evil@example.org", "=?utf-8?q?x=0D=0ABcc:_evil@example.org?="),
            ("del\x7f", "=?utf-8?q?del=7F?="),
            ("ä\tb", "=?utf-8?q?=C3=A4=09b?="),
        ];

        for (text, expected) in cases {
            assert_eq!(header_value(text), expected);
        }
    }

    #[test]
    fn long_values_become_several_words_between_characters() {
        let value = header_value("Žluťoučký Žluťoučký Žluťoučký").into_owned();
        assert_eq!(
            value,
            "=?utf-8?q?=C5=BDlu=C5=A5ou=C4=8Dk=C3=BD_=C5=BDlu=C5=A5ou=C4=8Dk=C3=BD_?= =?utf-8?q?=C5=BDlu=C5=A5ou=C4=8Dk=C3=BD?="
        );
    }

    #[test]
    fn a_header_line_over_998_bytes_is_folded_and_a_shorter_one_is_not() {
        let mut out = String::new();
        push_header(&mut out, "Subject", &"a".repeat(900));
        assert_eq!(out.lines().count(), 1);

        out.clear();
        let words = ["word"; 600].join(" ");
        push_header(&mut out, "Subject", &words);
        assert!(out.split("\r\n").all(|line| line.len() <= 998));
        assert_eq!(out.replace("\r\n ", " "), format!("Subject: {words}\r\n"));
    }

    #[test]
    fn a_long_header_without_a_space_to_fold_at_is_still_folded() {
        for text in ["w".repeat(1500) + " rest", format!("a{}b", " ".repeat(1500)), "w".repeat(990)] {
            let mut out = String::new();
            push_text_header(&mut out, "Subject", &text);
            assert!(out.split("\r\n").all(|line| line.len() <= 998));
            assert_eq!(decoded(&out["Subject: ".len()..].replace("\r\n", "")), text);
        }

        let mut out = String::new();
        let list = ["someone@example.org"; 100];
        push_header(&mut out, "To", &address_value(&list.join(",")));
        assert!(out.split("\r\n").all(|line| line.len() <= 998));
        assert_eq!(out.replace("\r\n", ""), format!("To: {}", list.join(", ")));
    }

    #[test]
    fn bodies_are_quoted_printable() {
        let long = "x".repeat(80);
        let cases = [
            ("plain", "plain".to_owned()),
            ("a=b", "a=3Db".to_owned()),
            ("é", "=C3=A9".to_owned()),
            ("end \nnext\t", "end=20\r\nnext=09".to_owned()),
            ("a\r\nb\nc\rd", "a\r\nb\r\nc\r\nd".to_owned()),
            ("\n\n", "\r\n\r\n".to_owned()),
            (".dot", ".dot".to_owned()),
            (long.as_str(), format!("{}=\r\n{}", "x".repeat(75), "x".repeat(5))),
        ];

        for (body, expected) in cases {
            assert_eq!(quoted(body), expected);
        }
    }

    proptest! {
        #[test]
        fn any_header_value_is_encoded_as_one_line_and_decodes_unchanged(text in "(?s).{0,300}") {
            let value = header_value(&text);
            prop_assert!(value.bytes().all(|b| matches!(b, b' '..=b'~' | b'\t')));
            if let Cow::Owned(words) = &value {
                prop_assert!(words.split(' ').all(|word| word.len() <= WORD_MAX));
                prop_assert_eq!(decoded(words), text);
            }
        }

        #[test]
        fn any_list_of_addresses_is_one_line(text in "[aä@<>\",: \r\n\0]{0,40}") {
            prop_assert!(!address_value(&text).contains(char::is_control));
        }

        #[test]
        fn a_folded_header_has_no_line_without_text(words in proptest::collection::vec("[a-z]{0,40}|\t", 0..120)) {
            let value = words.join(" ");
            let mut out = String::new();
            push_header(&mut out, "To", &value);
            prop_assert_eq!(out.replace("\r\n ", " "), format!("To: {value}\r\n"));

            let lines: Vec<&str> = out.trim_end_matches("\r\n").split("\r\n").collect();
            if lines.len() > 1 {
                prop_assert!(lines.iter().all(|line| line.len() <= 998 && !line.trim().is_empty()));
            }
        }

        #[test]
        fn any_body_is_encoded_as_short_ascii_lines_and_decodes_unchanged(body in "(?s)(.|[ =\n\r\t]){0,300}") {
            let text = quoted(&body);
            prop_assert!(text.split("\r\n").all(|line| line.len() <= BODY_LINE_MAX && !line.ends_with([' ', '\t'])));
            prop_assert!(text.bytes().all(|b| matches!(b, b' '..=b'~' | b'\t' | b'\r' | b'\n')));
            let normal = body.replace("\r\n", "\n").replace('\r', "\n").replace('\n', "\r\n");
            prop_assert_eq!(unquoted(&text), normal.as_bytes());
        }
    }
}
