//! Encodes the label sets of groups. Each name and each value is written as a varint length, followed by its bytes.

use prost::encoding::encode_varint;

use crate::alert::Labels;

/// The maximum size in bytes of a label set in the log. An alert with larger labels is logged by its fingerprint only.
pub const LABELS_BYTES_MAX: usize = 8 << 10;

/// Appends `labels` to `out`. Returns `false`, and writes nothing, if they exceed [`LABELS_BYTES_MAX`].
pub fn write(labels: &Labels, out: &mut Vec<u8>) -> bool {
    let start = out.len();
    for (name, value) in labels.iter() {
        if out.len() - start + name.len() + value.len() > LABELS_BYTES_MAX {
            out.truncate(start);
            return false;
        }

        push(out, name);
        push(out, value);
    }
    true
}

fn push(out: &mut Vec<u8>, text: &str) {
    encode_varint(text.len() as u64, out);
    out.extend_from_slice(text.as_bytes());
}

/// An iterator over the names and values of an encoded label set. It stops at the first invalid bytes.
#[derive(Clone, Copy, Debug)]
pub struct Pairs<'a>(pub &'a [u8]);

impl<'a> Pairs<'a> {
    fn text(&mut self) -> Option<&'a str> {
        let length = prost::decode_length_delimiter(&mut self.0).ok()?;
        let (text, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        std::str::from_utf8(text).ok()
    }

    /// Decodes the whole label set. Returns `None` if the bytes are invalid.
    #[must_use]
    pub fn labels(mut self) -> Option<Labels> {
        let pairs: Vec<(&str, &str)> = self.by_ref().collect();
        self.0.is_empty().then(|| Labels::from_pairs(pairs))
    }
}

impl<'a> Iterator for Pairs<'a> {
    type Item = (&'a str, &'a str);

    fn next(&mut self) -> Option<Self::Item> {
        let mut behind = *self;
        let name = behind.text()?;
        let value = behind.text()?;

        *self = behind;
        Some((name, value))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_set_that_is_too_large_is_left_out() {
        let labels: Labels = [("a", "x".repeat(LABELS_BYTES_MAX))].into_iter().collect();
        let mut out = vec![1];
        assert!(!write(&labels, &mut out) && write(&Labels::default(), &mut out));
        assert_eq!(out, [1]);
    }

    proptest! {
        #[test]
        fn a_label_set_is_the_same_after_decoding(pairs in proptest::collection::vec((".{0,20}", ".{0,200}"), 0..8)) {
            let labels = Labels::from_pairs(pairs);
            let mut bytes = Vec::new();
            prop_assert!(write(&labels, &mut bytes));
            prop_assert_eq!(Pairs(&bytes).labels().unwrap(), labels);
        }

        #[test]
        fn any_bytes_are_read_or_refused(bytes in proptest::collection::vec(any::<u8>(), 0..100)) {
            let _ = Pairs(&bytes).labels();
        }
    }
}
