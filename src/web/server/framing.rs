//! Finds where requests begin and end in a client's bytes, and escapes characters that `http::Uri` rejects in request
//! lines.
//!
//! People type `curl 'http://host:9093/api/v2/alerts?filter=alertname="X"'`. Most servers accept `"`, `<` and `>`
//! there, although a URL may not contain them. `http::Uri` does not, and hyper would answer 400 before any code of ours
//! sees the request, so they are escaped before hyper reads them. HTTP/1 only, because HTTP/2 headers are compressed.

use memchr::{memchr, memchr3};

/// The number of bytes that are kept of each header line. It is enough for `Content-Length` and `Transfer-Encoding`.
const LINE_BYTES_MAX: usize = 64;

/// Parses just enough of HTTP/1 to tell request lines from the rest. Malformed input passes unchanged, and hyper
/// refuses it.
#[derive(Debug, Default)]
pub(super) struct Framing {
    at: At,
    /// The header line or chunk size read so far.
    line: Vec<u8>,
    body: Length,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum At {
    /// The parser is before a request line (`false`) or within it (`true`).
    RequestLine(bool),
    Headers,
    Body(u64),
    ChunkHead,
    Trailers,
    /// The input is malformed or not HTTP/1, so the rest passes unchanged.
    Unknown,
}

impl Default for At {
    fn default() -> Self {
        At::RequestLine(false)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Length {
    #[default]
    None,
    Known(u64),
    Chunked,
}

impl Framing {
    /// Processes the next `bytes` from the client. Returns an escaped copy if a request line needed escapes, or `None`
    /// if they can pass unchanged.
    pub fn read(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let mut changed: Option<Vec<u8>> = None;
        let mut rest = bytes;
        while !rest.is_empty() {
            let is_request_line = matches!(self.at, At::RequestLine(_));
            let length = self.step(rest);
            let (done, left) = rest.split_at(length.clamp(1, rest.len()));

            let is_odd = is_request_line && memchr3(b'"', b'<', b'>', done).is_some();
            if is_odd {
                let out = changed.get_or_insert_with(|| bytes[..bytes.len() - rest.len()].to_vec());
                for byte in done {
                    encode(*byte, out);
                }
            } else if let Some(out) = &mut changed {
                out.extend_from_slice(done);
            }
            rest = left;
        }
        changed
    }

    /// Whether a request has begun and is not complete.
    pub fn is_within_request(&self) -> bool {
        self.at != At::RequestLine(false)
    }

    /// Consumes the next line or the next part of a body from `bytes`, and returns the number of bytes consumed.
    fn step(&mut self, bytes: &[u8]) -> usize {
        let line = || memchr(b'\n', bytes).map_or((bytes.len(), false), |end| (end + 1, true));
        match self.at {
            At::Unknown => bytes.len(),
            At::Body(left) => {
                let taken = left.min(bytes.len() as u64);
                self.at = if taken == left { self.after_body() } else { At::Body(left - taken) };
                usize::try_from(taken).unwrap_or(bytes.len())
            }
            At::RequestLine(begun) => {
                let (length, is_whole) = line();
                let has_begun = begun || bytes[..length].iter().any(|byte| !matches!(byte, b'\r' | b'\n'));
                self.at = match (has_begun, is_whole) {
                    (true, true) => At::Headers,
                    (has_begun, _) => At::RequestLine(has_begun),
                };
                length
            }
            At::Headers | At::ChunkHead | At::Trailers => {
                let (length, is_whole) = line();
                let bytes_left = LINE_BYTES_MAX.saturating_sub(self.line.len());
                self.line.extend_from_slice(&bytes[..length.min(bytes_left)]);
                if is_whole {
                    self.end_of_line();
                    self.line.clear();
                }
                length
            }
        }
    }

    fn end_of_line(&mut self) {
        let line = self.line.trim_ascii();
        match self.at {
            At::ChunkHead => {
                let number = line.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii();
                let number = std::str::from_utf8(number).ok().and_then(|text| u64::from_str_radix(text, 16).ok());
                self.at = match number {
                    Some(0) => At::Trailers,
                    // Includes the line end after the chunk.
                    Some(length) => At::Body(length.saturating_add(2)),
                    None => At::Unknown,
                };
            }
            At::Trailers if line.is_empty() => self.at = self.next_request(),
            At::Headers if line.is_empty() => {
                self.at = match self.body {
                    Length::None | Length::Known(0) => self.next_request(),
                    Length::Known(length) => At::Body(length),
                    Length::Chunked => At::ChunkHead,
                };
            }
            At::Headers => self.header(),
            _ => {}
        }
    }

    fn header(&mut self) {
        let Some(colon) = memchr(b':', &self.line) else { return };
        let name = &self.line[..colon];
        let value = self.line[colon + 1..].trim_ascii();

        if name.eq_ignore_ascii_case(b"transfer-encoding") {
            self.body = Length::Chunked;
        } else if name.eq_ignore_ascii_case(b"content-length") && self.body != Length::Chunked {
            let length = std::str::from_utf8(value).ok().and_then(|text| text.parse().ok());
            match length {
                Some(length) => self.body = Length::Known(length),
                None => self.at = At::Unknown,
            }
        }
    }

    fn after_body(&mut self) -> At {
        if self.body == Length::Chunked { At::ChunkHead } else { self.next_request() }
    }

    fn next_request(&mut self) -> At {
        self.body = Length::None;
        At::RequestLine(false)
    }
}

fn encode(byte: u8, out: &mut Vec<u8>) {
    match byte {
        b'"' => out.extend_from_slice(b"%22"),
        b'<' => out.extend_from_slice(b"%3C"),
        b'>' => out.extend_from_slice(b"%3E"),
        _ => out.push(byte),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Feeds `bytes` to a `Framing` in pieces of `piece` bytes. Returns what hyper would read, and whether a request is
    /// left incomplete.
    fn forwarded(bytes: &[u8], piece: usize) -> (Vec<u8>, bool) {
        let mut framing = Framing::default();
        let out = bytes.chunks(piece).flat_map(|piece| framing.read(piece).unwrap_or_else(|| piece.to_vec())).collect();
        (out, framing.is_within_request())
    }

    const QUOTED: &str = "GET /api/v2/alerts?filter=a=\"<b>\" HTTP/1.1\r\nHost: \"h\"\r\n\r\n";
    const ENCODED: &str = "GET /api/v2/alerts?filter=a=%22%3Cb%3E%22 HTTP/1.1\r\nHost: \"h\"\r\n\r\n";

    #[test]
    fn request_lines_are_escaped_and_nothing_else_is_changed() {
        let known = "POST /a HTTP/1.1\r\ncontent-LENGTH: 14\r\n\r\nGET \"<b>\"\r\n\r\n\r";
        let chunked = "POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n5;x=\"y\"\r\n\"<b>\"\r\nA\r\nGET \"<b>\"\n\r\n0\r\nT: \"\r\n\r\n";

        for between in ["", "\r\n", known, chunked] {
            let sent = format!("{QUOTED}{between}{QUOTED}");
            let wanted = format!("{ENCODED}{between}{ENCODED}");
            for piece in 1..sent.len() {
                let (out, is_within) = forwarded(sent.as_bytes(), piece);
                assert_eq!(String::from_utf8(out).unwrap(), wanted, "{between:?} in pieces of {piece}");
                assert!(!is_within);
            }
        }
    }

    #[test]
    fn an_incomplete_request_is_recognized() {
        for (sent, is_within) in [
            ("", false),
            ("\r\n", false),
            ("G", true),
            ("GET / HTTP/1.1\r\n", true),
            ("GET / HTTP/1.1\r\n\r\n", false),
            ("POST / HTTP/1.1\r\nContent-Length: 3\r\n\r\nab", true),
            ("POST / HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc", false),
        ] {
            assert_eq!(forwarded(sent.as_bytes(), 7).1, is_within, "{sent:?}");
        }
    }

    #[test]
    fn requests_with_an_invalid_length_pass_unchanged() {
        let odd = format!("POST / HTTP/1.1\r\nContent-Length: 5, 5\r\n\r\n{QUOTED}");
        assert_eq!(forwarded(odd.as_bytes(), 9).0, odd.as_bytes());
    }

    proptest! {
        /// The result does not depend on how the bytes are split, and no byte is lost.
        #[test]
        fn the_output_does_not_depend_on_how_the_input_is_split(
            bytes in "([ -~]{0,9}|\r\n|\n|\"|GET / |Content-Length: 3\r\n|Transfer-Encoding: chunked\r\n|3\r\n|0\r\n){0,20}",
            piece in 1usize..30,
        ) {
            let whole = forwarded(bytes.as_bytes(), usize::MAX);
            prop_assert_eq!(&forwarded(bytes.as_bytes(), piece), &whole);
            let decoded = String::from_utf8(whole.0).unwrap().replace("%22", "\"").replace("%3C", "<").replace("%3E", ">");
            let plain = bytes.replace("%22", "\"").replace("%3C", "<").replace("%3E", ">");
            prop_assert_eq!(decoded, plain);
        }
    }
}
