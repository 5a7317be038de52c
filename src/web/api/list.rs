//! Responses that are JSON arrays. Long ones are generated chunk by chunk while they are sent.

use bytes::Bytes;
use http::StatusCode;

use super::answer::{Answer, Body, json_body};

/// The size in bytes at which a chunk of a long JSON array is sent. A shorter array is sent whole, with a
/// `Content-Length`.
const CHUNK_BYTES: usize = 64 << 10;

/// An iterator over the chunks of a JSON array. `step` writes the array's content into a buffer until it returns
/// `false`.
struct Chunks<W, S> {
    writer: W,
    step: S,
    state: State,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Start,
    Middle,
    Done,
}

impl<W, S> Iterator for Chunks<W, S>
where
    S: FnMut(&mut W, &mut Vec<u8>) -> bool,
{
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        let mut out = match self.state {
            State::Start => b"[".to_vec(),
            State::Middle => Vec::with_capacity(CHUNK_BYTES + CHUNK_BYTES / 8),
            State::Done => return None,
        };

        self.state = State::Middle;
        while out.len() < CHUNK_BYTES {
            if !(self.step)(&mut self.writer, &mut out) {
                out.extend_from_slice(b"]\n");
                self.state = State::Done;
                break;
            }
        }
        Some(Bytes::from(out))
    }
}

/// Returns a 200 response with a JSON array. `step` is called with `writer` until it returns `false`, and must write
/// the items and the commas between them.
pub(super) fn stream<W, S>(writer: W, step: S) -> Answer
where
    W: Send + Sync + 'static,
    S: FnMut(&mut W, &mut Vec<u8>) -> bool + Send + Sync + 'static,
{
    let mut chunks = Chunks { writer, step, state: State::Start };
    let first = chunks.next().unwrap_or_default();
    let body = match chunks.state {
        State::Done => Body::whole(first),
        _ => Body::chunks(std::iter::once(first).chain(chunks)),
    };
    json_body(StatusCode::OK, body)
}

/// Returns a 200 response with a JSON array of `items`. `write` writes one item, and returns `false` to leave it out.
pub(super) fn list<I, W>(items: I, mut write: W) -> Answer
where
    I: Iterator + Send + Sync + 'static,
    W: FnMut(&mut Vec<u8>, I::Item) -> bool + Send + Sync + 'static,
{
    stream((items, false), move |(items, wrote), out| {
        let Some(item) = items.next() else { return false };

        let before = out.len();
        if *wrote {
            out.push(b',');
        }
        if write(out, item) {
            *wrote = true;
        } else {
            out.truncate(before);
        }
        true
    })
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;

    use super::*;

    /// Returns the body chunks of a list of those numbers below `count` that `keep` accepts.
    async fn chunks(count: usize, keep: fn(usize) -> bool) -> Vec<Bytes> {
        let answer = list(0..count, move |out, item| {
            out.extend_from_slice(format!("\"{item:0>100}\"").as_bytes());
            keep(item)
        });

        let mut body = answer.into_body();
        let mut chunks = Vec::new();
        while let Some(Ok(frame)) = body.frame().await {
            chunks.extend(frame.into_data());
        }
        chunks
    }

    #[tokio::test]
    async fn omitted_items_leave_no_comma() {
        assert_eq!(chunks(0, |_| true).await, ["[]\n"]);
        assert_eq!(chunks(9, |_| false).await, ["[]\n"]);
        let text = chunks(9, |item| item % 3 == 1).await.concat();
        assert_eq!(serde_json::from_slice::<Vec<String>>(&text).unwrap().len(), 3);
    }

    #[tokio::test]
    async fn a_long_list_is_sent_in_chunks() {
        let chunks = chunks(2_000, |_| true).await;
        assert_eq!(chunks.len(), 4);
        assert_eq!(serde_json::from_slice::<Vec<String>>(&chunks.concat()).unwrap().len(), 2_000);
    }
}
