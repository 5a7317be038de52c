//! Shortens large label sets, and encodes those of groups. Each name and each value is written as a varint length, followed by its bytes.

use std::borrow::Cow;

use prost::encoding::encode_varint;

use crate::{alert::Labels, base::text::cut_bytes};

/// The maximum size in bytes of a label set in the log.
const LABELS_BYTES_MAX: usize = 8 << 10;

/// Returns `labels` with long values cut if they exceed [`LABELS_BYTES_MAX`]. If that is not enough, the largest labels
/// are left out.
#[must_use]
pub fn shortened(labels: &Labels) -> Cow<'_, Labels> {
    const VALUE_BYTES_MAX: usize = 512;
    if labels.size() <= LABELS_BYTES_MAX {
        return Cow::Borrowed(labels);
    }

    let mut pairs = Vec::from_iter(labels.iter().map(|(name, value)| (name, cut_bytes(value, VALUE_BYTES_MAX))));
    pairs.sort_by_key(|(name, value)| (*name != "alertname", name.len() + value.len()));
    let mut bytes = 0;
    let fitting = pairs.into_iter().take_while(|(name, value)| {
        bytes += name.len() + value.len();
        bytes <= LABELS_BYTES_MAX
    });
    Cow::Owned(Labels::from_pairs(fitting))
}

pub fn write(labels: &Labels, out: &mut Vec<u8>) {
    for (name, value) in shortened(labels).iter() {
        push(out, name);
        push(out, value);
    }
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
    fn a_large_set_keeps_its_name_and_its_short_labels() {
        let long = "x".repeat(LABELS_BYTES_MAX);
        let one = shortened(&Labels::from_pairs([("alertname", "A"), ("team", "db"), ("trace", &long)])).into_owned();
        assert_eq!((one.get("team"), one.get("trace").map(str::len)), (Some("db"), Some(515)));

        let names = Vec::from_iter((0..100).map(|number| format!("a{number}")));
        let pairs = names.iter().map(|name| (name.as_str(), long.as_str())).chain([("alertname", "A"), ("team", "db")]);
        let many = shortened(&Labels::from_pairs(pairs)).into_owned();
        assert_eq!((many.get("alertname"), many.get("team"), many.len()), (Some("A"), Some("db"), 17));
    }

    proptest! {
        #[test]
        fn a_label_set_is_the_same_after_decoding(pairs in proptest::collection::vec((".{0,20}", ".{0,200}"), 0..8)) {
            let labels = Labels::from_pairs(pairs);
            let mut bytes = Vec::new();
            write(&labels, &mut bytes);
            prop_assert_eq!(Pairs(&bytes).labels().unwrap(), labels);
        }

        #[test]
        fn any_bytes_are_read_or_refused(bytes in proptest::collection::vec(any::<u8>(), 0..100)) {
            let _ = Pairs(&bytes).labels();
        }
    }
}
