//! Normalises server replies to what lettre parses: ASCII lines with CRLF, a known code and a text. Servers omit the
//! text (RFC 5321 4.2) or the CR, use codes such as 571, and break the lines of a banner.

use std::io;

/// The maximum length of a received line. It exceeds any real server's lines, even one that echoes a token.
const LINE_BYTES_MAX: usize = 32 * 1024;
/// The length to which a line is truncated, because lettre refuses lines over 1,000 bytes.
const KEPT_BYTES_MAX: usize = 900;

/// A control character that marks the server's real SMTP code inside a reply's text. The SMTP library lettre cannot
/// parse some codes, so they are swapped for known ones. The real code is saved after this character, to be restored
/// later.
const REAL_CODE: char = '\x1a';

/// A buffer that normalises the server's reply lines before lettre reads them.
#[derive(Debug, Default)]
pub(super) struct Replies {
    /// The bytes received since the last line break.
    line: Vec<u8>,
    /// The complete, normalised lines that lettre has not read yet.
    ready: Vec<u8>,
    /// The code of the multi-line reply whose last line has not arrived yet, if there is one.
    open_code: Option<[u8; 3]>,
}

impl Replies {
    /// Adds bytes that were `received` from the server.
    ///
    /// # Errors
    /// A line is longer than [`LINE_BYTES_MAX`].
    pub(super) fn push_received(&mut self, received: &[u8]) -> io::Result<()> {
        for byte in received {
            match byte {
                b'\n' => {
                    let line = std::mem::take(&mut self.line);
                    self.add_line(line.trim_suffix(b"\r"));
                }
                byte => self.line.push(if byte.is_ascii() { *byte } else { b'?' }),
            }

            if self.line.len() > LINE_BYTES_MAX {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "the server sent a line without an end"));
            }
        }
        Ok(())
    }

    /// Normalises and queues one `line`. As in Go, a line inside a multi-line reply that lacks the reply's code counts
    /// as more of its text.
    fn add_line(&mut self, line: &[u8]) {
        if let Some(code) = self.open_code
            && !matches!(line.strip_prefix(&code), Some([] | [b' ' | b'-', ..]))
        {
            self.ready.extend(readable(&[&code[..], b"-", line].concat()));
            return;
        }

        self.open_code = match line {
            [first, second, third, b'-', ..] => Some([*first, *second, *third]),
            _ => None,
        };
        self.ready.extend(readable(line));
    }

    /// Removes and returns up to `most` bytes of the normalised lines.
    pub(super) fn drain(&mut self, most: usize) -> impl Iterator<Item = u8> {
        self.ready.drain(..most.min(self.ready.len()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ready.is_empty()
    }
}

fn readable(line: &[u8]) -> Vec<u8> {
    let mut shown = match line {
        // A code without a text gets a space. The next arm takes the codes whose middle digit lettre does not know.
        [first, second @ b'0'..=b'5', third] => vec![*first, *second, *third, b' '],
        [first, second @ b'6'..=b'9', third, rest @ ..] if first.is_ascii_digit() && third.is_ascii_digit() => {
            let separator = rest.first().copied().unwrap_or(b' ');
            let mut shown = vec![*first, b'5', *third, separator, REAL_CODE as u8, *first, *second, *third];
            shown.extend_from_slice(rest.get(1..).unwrap_or_default());
            shown
        }
        line => line.to_vec(),
    };

    shown.truncate(KEPT_BYTES_MAX);
    shown.extend_from_slice(b"\r\n");
    shown
}

/// Returns the code and text of a reply as the server sent them. This undoes the replacement of a code that lettre, the
/// SMTP library, cannot parse.
pub(super) fn as_sent(code: u16, text: &str) -> (u16, String) {
    let mut lines = text.split(REAL_CODE);
    let mut shown = lines.next().unwrap_or_default().to_owned();
    let mut real = None;
    for line in lines {
        let (code, rest) = line.split_at_checked(3).unwrap_or(("", line));
        real = real.or(code.parse().ok());
        shown.push_str(rest);
    }

    (real.unwrap_or(code), shown)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn given(received: &[&str]) -> String {
        let mut replies = Replies::default();
        for part in received {
            replies.push_received(part.as_bytes()).unwrap();
        }
        String::from_utf8(replies.drain(usize::MAX).collect()).unwrap()
    }

    #[test]
    fn lines_get_the_form_that_lettre_reads() {
        assert_eq!(given(&["250-a\r\n250 b\r\n"]), "250-a\r\n250 b\r\n");
        assert_eq!(given(&["250-a\n25", "0\n"]), "250-a\r\n250 \r\n");
        assert_eq!(given(&["250 ré\r\nhalf a line"]), "250 r??\r\n");
    }

    #[test]
    fn a_line_without_the_code_of_its_reply_is_text() {
        for text in [" no spam", "", "100 mails a day", "2200"] {
            let lines = given(&["220-a\r\n", text, "\r\n220 b\r\n250 c\r\n"]);
            assert_eq!(lines, format!("220-a\r\n220-{text}\r\n220 b\r\n250 c\r\n"));
        }
        assert_eq!(given(&["SSH-2.0\r\n"]), "SSH-2.0\r\n", "another protocol is still refused");
    }

    #[test]
    fn a_code_unknown_to_lettre_is_reported_unchanged() {
        for (sent, code, text) in [("571 5.7.1 no", 571, "5.7.1 no"), ("571", 571, ""), ("550 no", 550, "no")] {
            let line = given(&[sent, "\r\n"]);
            let (shown, rest) = line.trim_end_matches("\r\n").split_at(3);
            assert!(shown.starts_with("55"), "{line}");
            assert_eq!(as_sent(shown.parse().unwrap(), &rest[1..]), (code, text.to_owned()));
        }
    }

    #[test]
    fn a_line_without_an_end_is_an_error() {
        assert!(Replies::default().push_received(&[b'x'; LINE_BYTES_MAX]).is_ok());
        assert!(Replies::default().push_received(&[b'x'; LINE_BYTES_MAX + 1]).is_err());
    }

    #[test]
    fn a_partial_read_leaves_the_rest_of_the_reply_buffered() {
        let mut replies = Replies::default();
        replies.push_received(b"250 ok\r\n").unwrap();

        assert_eq!(replies.drain(4).collect::<Vec<_>>(), b"250 ");
        assert!(!replies.is_empty());
        assert_eq!(replies.drain(9).collect::<Vec<_>>(), b"ok\r\n");
        assert!(replies.is_empty());
    }
}
