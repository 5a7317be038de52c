//! The framing of blocks in a file of the decision log. Each block has a header with a magic number and a checksum, so
//! that damage loses only the blocks that it hits.
//!
//! The layout is `[0xCA 'D' 'L' 1] [length u32] [xxHash64 u64] [content]`, with little-endian numbers.

use xxhash_rust::xxh64::xxh64;

const MAGIC: [u8; 4] = [0xCA, b'D', b'L', 1];
const HEAD_BYTES: usize = 16;
/// The maximum size of a block's content in bytes. A header with a larger length counts as damaged.
pub const CONTENT_BYTES_MAX: usize = 4 << 20;
/// The maximum number of invalid block headers that are examined when a damaged log file is read. This limits the time
/// that a crafted file costs.
const FALSE_HEADS_MAX: usize = 256;

/// Appends space for a block's header to `out`, and returns its offset for [`end`]. The caller appends the content.
pub fn begin(out: &mut Vec<u8>) -> usize {
    out.extend_from_slice(&[0; HEAD_BYTES]);
    out.len() - HEAD_BYTES
}

/// Fills in the header at the offset `head`. Everything in `out` after that header is the block's content.
pub fn end(out: &mut [u8], head: usize) {
    let Some((head, content)) = out.get_mut(head..).and_then(|block| block.split_at_mut_checked(HEAD_BYTES)) else {
        return;
    };

    let length = u32::try_from(content.len()).unwrap_or(u32::MAX);
    let sum = xxh64(content, u64::from(length));
    head.copy_from_slice(&[&MAGIC[..], &length.to_le_bytes(), &sum.to_le_bytes()].concat());
}

/// The result of scanning a log file: the blocks with a valid checksum, and how many bytes were damaged.
#[derive(Debug, Default, PartialEq)]
pub struct IntactBlocks<'a> {
    pub contents: Vec<&'a [u8]>,
    /// The number of bytes that belong to no intact block.
    pub damaged: usize,
    /// How many intact blocks come before the first damaged byte.
    pub first_damage: Option<usize>,
}

/// Finds every intact block, and skips damaged parts.
#[must_use]
pub fn find(bytes: &[u8]) -> IntactBlocks<'_> {
    let mut found = IntactBlocks::default();
    let mut rest = bytes;
    let mut false_heads = 0;

    while !rest.is_empty() {
        match content_of(rest) {
            Some(content) => {
                rest = rest.get(HEAD_BYTES + content.len()..).unwrap_or_default();
                found.contents.push(content);
            }
            None => {
                false_heads += usize::from(rest.starts_with(&MAGIC));
                let next = if false_heads < FALSE_HEADS_MAX { next_head(rest) } else { None };
                let skipped = next.unwrap_or(rest.len());
                found.damaged += skipped;
                found.first_damage.get_or_insert(found.contents.len());
                rest = rest.get(skipped..).unwrap_or_default();
            }
        }
    }

    found
}

fn content_of(bytes: &[u8]) -> Option<&[u8]> {
    let (head, rest) = bytes.split_at_checked(HEAD_BYTES)?;
    let length = u32::from_le_bytes(*head.get(4..)?.first_chunk::<4>()?);
    let sum = u64::from_le_bytes(*head.get(8..)?.first_chunk::<8>()?);
    let content = rest.get(..usize::try_from(length).ok()?)?;

    let is_whole =
        head.starts_with(&MAGIC) && content.len() <= CONTENT_BYTES_MAX && xxh64(content, u64::from(length)) == sum;
    is_whole.then_some(content)
}

/// Returns the offset of the next magic number in `bytes`, ignoring one at offset 0.
fn next_head(bytes: &[u8]) -> Option<usize> {
    bytes.windows(MAGIC.len()).skip(1).position(|window| window == MAGIC).map(|index| index + 1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn push(out: &mut Vec<u8>, content: &[u8]) {
        let head = begin(out);
        out.extend_from_slice(content);
        end(out, head);
    }

    fn file(contents: &[&[u8]]) -> Vec<u8> {
        let mut out = Vec::new();
        for content in contents {
            push(&mut out, content);
        }
        out
    }

    #[test]
    fn intact_blocks_are_found_in_order() {
        let bytes = file(&[b"one", b"", b"three"]);
        let contents: Vec<&[u8]> = vec![b"one", b"", b"three"];
        assert_eq!(find(&bytes), IntactBlocks { contents, damaged: 0, first_damage: None });
        assert_eq!(find(b""), IntactBlocks::default());
    }

    #[test]
    fn a_truncated_file_loses_only_its_last_block() {
        let bytes = file(&[b"one", b"two"]);
        for kept in file(&[b"one"]).len()..bytes.len() {
            assert_eq!(find(&bytes[..kept]).contents, [b"one"], "{kept}");
        }
    }

    #[test]
    fn one_bad_byte_loses_one_block() {
        let bytes = file(&[b"one", b"two", b"three"]);
        for index in 0..bytes.len() {
            let mut bad = bytes.clone();
            bad[index] ^= 0x40;
            assert_eq!(find(&bad).contents.len(), 2, "{index}");
            assert!(find(&bad).damaged >= HEAD_BYTES + 3);
        }
    }

    #[test]
    fn too_many_false_headers_end_the_search() {
        let mut bytes = MAGIC.repeat(10 * FALSE_HEADS_MAX);
        push(&mut bytes, b"behind");
        assert_eq!(find(&bytes), IntactBlocks { contents: vec![], damaged: bytes.len(), first_damage: Some(0) });
    }

    proptest! {
        #[test]
        fn any_bytes_are_searched_and_accounted_for(
            before in proptest::collection::vec(any::<u8>(), 0..64),
            content in proptest::collection::vec(any::<u8>(), 0..64),
            after in proptest::collection::vec(any::<u8>(), 0..64),
        ) {
            let mut bytes = before;
            push(&mut bytes, &content);
            bytes.extend_from_slice(&after);

            let found = find(&bytes);
            prop_assert!(found.contents.iter().any(|c| *c == content));
            let whole: usize = found.contents.iter().map(|c| c.len() + HEAD_BYTES).sum();
            prop_assert_eq!(whole + found.damaged, bytes.len());
        }
    }
}
