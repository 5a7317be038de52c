//! Label sets: sorted names with their values, stored compactly.
//!
//! A node holds hundreds of thousands of label sets. So all values of a set are in one allocation, alerts of one kind
//! share the names, and cloning a set copies no text.

use std::{
    cmp::Ordering,
    collections::HashMap,
    fmt,
    hash::{BuildHasherDefault, Hasher},
    mem, slice,
    sync::Arc,
};

use xxhash_rust::xxh64::xxh64;

/// The identity of an alert: the FNV-1a hash of its sorted labels, as Prometheus computes it. It is printed as 16
/// lower-case hex digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fingerprint(pub u64);

impl Fingerprint {
    /// The 16 hexadecimal digits that `Display` prints, without the cost of a formatter.
    #[must_use]
    #[inline]
    pub fn digits(self) -> [u8; 16] {
        std::array::from_fn(|at| b"0123456789abcdef"[(self.0 >> (60 - 4 * at)) as usize & 0xF])
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A map keyed by fingerprint.
pub type FingerprintMap<T> = HashMap<Fingerprint, T, BuildHasherDefault<FingerprintHasher>>;

/// A hasher for fingerprints. They are hashes already, so one multiplication is enough to spread them over the bits
/// that the map uses.
#[derive(Clone, Copy, Debug, Default)]
pub struct FingerprintHasher(u64);

impl Hasher for FingerprintHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(u64::from(*byte));
        }
    }

    fn write_u64(&mut self, value: u64) {
        self.0 = (self.0 ^ value).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(23);
    }
}

/// A set of labels or annotations: unique names in byte order, each with a value.
///
/// Empty values are kept. Callers drop them from posted labels, but not from annotations.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Labels {
    names: Arc<Names>,
    /// All label values in one string: a header followed by the concatenated values, or empty if there are no labels.
    /// The header has the end offset of each value, and is in the same string to save an allocation. Offsets are
    /// written in base 128, so each digit is valid UTF-8. The first byte gives the number of digits per offset.
    values: Arc<str>,
}

/// The label names of a set. They are stored separately, because thousands of alerts have the same names.
#[derive(Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Names {
    text: Box<str>,
    /// The end offset of each name in `text`.
    ends: Box<[u32]>,
}

impl Names {
    pub(super) fn of<N: AsRef<str>, V>(pairs: &[(N, V)]) -> Self {
        let mut text = String::with_capacity(pairs.iter().map(|(name, _)| name.as_ref().len()).sum());
        let mut ends = Vec::with_capacity(pairs.len());
        for (name, _) in pairs {
            text.push_str(name.as_ref());
            // Texts over 4 GiB cannot arrive: bodies are far smaller.
            ends.push(u32::try_from(text.len()).unwrap_or(u32::MAX));
        }

        Names { text: text.into(), ends: ends.into() }
    }

    pub(super) fn are_of<N: AsRef<str>, V>(&self, pairs: &[(N, V)]) -> bool {
        self.ends.len() == pairs.len()
            && pairs.iter().enumerate().all(|(index, (name, _))| self.get(index) == name.as_ref())
    }

    /// Returns a cheap hash of the label names in `pairs`, for finding an interned list of the same names. Collisions
    /// are likely, so the caller has to compare the names too.
    pub(super) fn sketch_of<N: AsRef<str>, V>(pairs: &[(N, V)]) -> u64 {
        let mix = |hash: u64, part: usize| (hash ^ part as u64).wrapping_mul(0x0000_0100_0000_01b3);
        pairs.iter().fold(pairs.len() as u64, |hash, (name, _)| {
            let name = name.as_ref();
            let first = name.bytes().next().map_or(0, usize::from);
            let last = name.bytes().next_back().map_or(0, usize::from);
            mix(mix(hash, name.len()), first << 8 | last)
        })
    }

    fn get(&self, index: usize) -> &str {
        let start = if index == 0 { 0 } else { self.ends[index - 1] as usize };
        &self.text[start..self.ends[index] as usize]
    }
}

/// Appends the values of `pairs` to `out`, in the format of the `values` field of [`Labels`].
fn push_values<N, V: AsRef<str>>(pairs: &[(N, V)], out: &mut String) {
    if pairs.is_empty() {
        return;
    }

    let size: usize = pairs.iter().map(|(_, value)| value.as_ref().len()).sum();
    let digits = (1..5u8).find(|digits| size >> (7 * digits) == 0).unwrap_or(5);
    out.reserve(1 + pairs.len() * usize::from(digits) + size);
    out.push(char::from(digits));

    let mut end = 0;
    for (_, value) in pairs {
        end += value.as_ref().len();
        for digit in (0..digits).rev() {
            out.push(char::from(u8::try_from((end >> (7 * digit)) & 0x7F).unwrap_or(0)));
        }
    }

    for (_, value) in pairs {
        out.push_str(value.as_ref());
    }
}

impl Labels {
    /// Builds a set from `pairs`, which must be sorted by name and have unique names. Debug builds check that.
    pub fn from_sorted<N: AsRef<str>, V: AsRef<str>>(pairs: &[(N, V)]) -> Self {
        if pairs.is_empty() {
            return Labels::default();
        }
        Self::with_names(Arc::new(Names::of(pairs)), pairs, &mut String::new())
    }

    /// Like [`Labels::from_sorted`], but reuses `names`, which must be the names of `pairs`. `scratch` is a working
    /// buffer.
    pub(super) fn with_names<N: AsRef<str>, V: AsRef<str>>(
        names: Arc<Names>,
        pairs: &[(N, V)],
        scratch: &mut String,
    ) -> Self {
        debug_assert!(pairs.windows(2).all(|w| w[0].0.as_ref() < w[1].0.as_ref()), "pairs must be sorted and unique");
        debug_assert!(names.are_of(pairs), "names must be those of the pairs");

        scratch.clear();
        push_values(pairs, scratch);
        Labels { names, values: Arc::from(&**scratch) }
    }

    /// Returns a copy of the label set that shares the allocation `names`, to save memory. `names` must equal the set's
    /// own label names.
    pub(super) fn renamed(&self, names: Arc<Names>) -> Labels {
        debug_assert_eq!(names, self.names);
        Labels { names, values: Arc::clone(&self.values) }
    }

    /// Builds a set from `pairs` in any order. If a name is repeated, its last value is kept, as in a JSON object.
    pub fn from_pairs<N: AsRef<str>, V: AsRef<str>>(pairs: impl IntoIterator<Item = (N, V)>) -> Self {
        let mut pairs: Vec<(N, V)> = pairs.into_iter().collect();
        sort_pairs(&mut pairs);
        Self::from_sorted(&pairs)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.names.ends.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn value(&self, index: usize) -> &str {
        let digits = usize::from(self.values.as_bytes()[0]);
        let end = |index: usize| number(&self.values.as_bytes()[1 + index * digits..][..digits]);
        let start = if index == 0 { 0 } else { end(index - 1) };
        &self.values[1 + self.len() * digits..][start..end(index)]
    }

    /// The value of `name`, if the set has it.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.index_of(name).map(|index| self.value(index))
    }

    fn index_of(&self, name: &str) -> Option<usize> {
        let mut low = 0;
        let mut high = self.len();
        while low < high {
            let middle = usize::midpoint(low, high);
            match self.names.get(middle).cmp(name) {
                Ordering::Less => low = middle + 1,
                Ordering::Greater => high = middle,
                Ordering::Equal => return Some(middle),
            }
        }

        None
    }

    /// Returns the value of the label at `index` in name order, or `None` if `index` is out of range.
    #[must_use]
    pub fn value_at(&self, index: usize) -> Option<&str> {
        (index < self.len()).then(|| self.value(index))
    }

    /// Iterates over the names and values, in name order.
    pub fn iter(&self) -> Iter<'_> {
        let digits = self.values.as_bytes().first().map_or(0, |digits| usize::from(*digits));
        let (ends, texts) = self.values.split_at((1 + self.len() * digits).min(self.values.len()));

        Iter {
            names: &self.names.text,
            name_ends: self.names.ends.iter(),
            name_start: 0,
            values: texts,
            value_ends: ends.as_bytes().get(1..).unwrap_or_default().chunks_exact(digits.max(1)),
            value_start: 0,
        }
    }

    /// The names, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        (0..self.len()).map(|index| self.names.get(index))
    }

    /// Whether `self` and `other` use the same allocation for their names. `false` does not mean that the names differ.
    #[must_use]
    pub fn shares_names(&self, other: &Labels) -> bool {
        Arc::ptr_eq(&self.names, &other.names)
    }

    /// The values, in order of names.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        let Iter { values, value_ends, .. } = self.iter();
        let mut start = 0;
        value_ends.map(move |end| {
            let end = number(end);
            &values[mem::replace(&mut start, end)..end]
        })
    }

    /// Returns all label values as one string, in the order of their names and without separators.
    #[must_use]
    pub fn joined_values(&self) -> &str {
        self.iter().values
    }

    /// Returns the packed form of the label values: one string with their offsets and their text. It can be stored
    /// without the names, and [`value_in`] reads a value from it.
    #[must_use]
    pub fn values_text(&self) -> &str {
        &self.values
    }

    /// Reads one byte of each cache line of the values, to prefetch them. The result has no meaning.
    #[must_use]
    pub fn touch(&self) -> u8 {
        const LINE: usize = 64;
        self.values.bytes().step_by(LINE).fold(0, |sum, byte| sum ^ byte)
    }

    /// Returns the approximate number of bytes that the names and values take in memory.
    #[must_use]
    pub fn size(&self) -> usize {
        self.names.text.len() + self.values.len()
    }

    /// The labels whose name `keep` accepts.
    #[must_use]
    pub fn restricted(&self, mut keep: impl FnMut(&str) -> bool) -> Labels {
        let pairs: Vec<(&str, &str)> = self.iter().filter(|(name, _)| keep(name)).collect();
        Labels::from_sorted(&pairs)
    }

    /// Computes the [`Fingerprint`] of the labels.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        fingerprint_of(self.iter())
    }

    /// Computes the hash by which the notification log knows the alert with these labels.
    #[must_use]
    pub fn log_hash(&self) -> u64 {
        // One buffer is faster than streaming: xxHash takes 32 bytes at a time, and most texts are shorter.
        let mut text = Vec::with_capacity(256);
        for (name, value) in self.iter() {
            text.extend_from_slice(name.as_bytes());
            text.push(0xFF);
            text.extend_from_slice(value.as_bytes());
            text.push(0xFF);
        }

        xxh64(&text, 0)
    }

    /// Whether this set consists of exactly `pairs`, which must be sorted by name.
    pub fn equals<N: AsRef<str>, V: AsRef<str>>(&self, pairs: &[(N, V)]) -> bool {
        self.len() == pairs.len()
            && self.iter().zip(pairs).all(|((n, v), (pn, pv))| n == pn.as_ref() && v == pv.as_ref())
    }
}

/// Looks up one label in many label sets. It caches the label's index, because the alerts of a group nearly always have
/// the same label names.
#[derive(Clone, Copy, Debug)]
pub struct Column<'a> {
    name: &'a str,
    last: Option<(&'a Labels, Option<usize>)>,
}

impl<'a> Column<'a> {
    #[must_use]
    pub fn new(name: &'a str) -> Self {
        Column { name, last: None }
    }

    /// Returns the label's value in `labels`, or `None` if the label is missing.
    pub fn get(&mut self, labels: &'a Labels) -> Option<&'a str> {
        let index = match self.last {
            Some((last, index)) if last.shares_names(labels) => index,
            _ => {
                let index = labels.index_of(self.name);
                self.last = Some((labels, index));
                index
            }
        };

        index.map(|index| labels.value(index))
    }
}

/// Returns the label value at `index` from `text`, the packed values that [`Labels::values_text`] returned. `labels` is
/// the number of labels in that set. `None` if `index` is out of range or `text` is malformed.
#[must_use]
pub fn value_in(text: &str, labels: usize, index: usize) -> Option<&str> {
    if index >= labels {
        return None;
    }

    let digits = usize::from(*text.as_bytes().first()?);
    let (head, values) = text.split_at_checked(labels.checked_mul(digits)?.checked_add(1)?)?;

    let end = |index: usize| head.as_bytes().get(1 + index * digits..)?.get(..digits).map(number);
    let start = if index == 0 { 0 } else { end(index - 1)? };
    values.get(start..end(index)?)
}

/// Decodes base-128 `digits`, the most significant first.
#[inline]
fn number(digits: &[u8]) -> usize {
    digits.iter().fold(0, |number, digit| number << 7 | usize::from(*digit))
}

/// An iterator over the names and values of a [`Labels`].
#[derive(Clone, Debug)]
pub struct Iter<'a> {
    names: &'a str,
    name_ends: slice::Iter<'a, u32>,
    name_start: usize,
    values: &'a str,
    value_ends: slice::ChunksExact<'a, u8>,
    value_start: usize,
}

impl<'a> Iterator for Iter<'a> {
    type Item = (&'a str, &'a str);

    fn next(&mut self) -> Option<Self::Item> {
        let name_end = *self.name_ends.next()? as usize;
        let value_end = number(self.value_ends.next()?);

        let name_start = mem::replace(&mut self.name_start, name_end);
        let value_start = mem::replace(&mut self.value_start, value_end);
        Some((&self.names[name_start..name_end], &self.values[value_start..value_end]))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.name_ends.size_hint()
    }
}

impl ExactSizeIterator for Iter<'_> {}

/// Orders label sets as the API does (tests/alertmanager/api.md). The set with fewer labels comes first. Otherwise the
/// first differing label decides: the set that lacks its name comes first, or else the set with the smaller value.
impl Ord for Labels {
    fn cmp(&self, other: &Self) -> Ordering {
        self.len().cmp(&other.len()).then_with(|| {
            for ((name, value), (other_name, other_value)) in self.iter().zip(other.iter()) {
                // If the names differ, the smaller name is missing from the other set, which then comes first.
                let order = other_name.cmp(name).then_with(|| value.cmp(other_value));
                if order != Ordering::Equal {
                    return order;
                }
            }
            Ordering::Equal
        })
    }
}

impl PartialOrd for Labels {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for Labels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<N: AsRef<str>, V: AsRef<str>> FromIterator<(N, V)> for Labels {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Self {
        Labels::from_pairs(pairs)
    }
}

/// Serializes the labels as an object, in name order.
impl serde::Serialize for Labels {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

/// Sorts by name and keeps the last value of a repeated name.
pub fn sort_pairs<N: AsRef<str>, V>(pairs: &mut Vec<(N, V)>) {
    if pairs.windows(2).all(|w| w[0].0.as_ref() < w[1].0.as_ref()) {
        return;
    }

    pairs.sort_by(|a, b| a.0.as_ref().cmp(b.0.as_ref()));
    pairs.reverse(); // so that `dedup` keeps the last of equals
    pairs.dedup_by(|a, b| a.0.as_ref() == b.0.as_ref());
    pairs.reverse();
}

/// Computes the fingerprint of `pairs`, which are sorted by name: 64-bit FNV-1a over name, 0xFF, value, 0xFF for each
/// label.
pub fn fingerprint_of<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> Fingerprint {
    const OFFSET: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 0x0000_0100_0000_01b3;

    let mut hash = OFFSET;
    let mut eat = |bytes: &[u8]| {
        for byte in bytes {
            hash = (hash ^ u64::from(*byte)).wrapping_mul(PRIME);
        }
    };

    for (name, value) in pairs {
        eat(name.as_bytes());
        eat(&[0xFF]);
        eat(value.as_bytes());
        eat(&[0xFF]);
    }

    Fingerprint(hash)
}

/// Formats `labels` as in a group key: `{a="b", c="d"}`, with quoted values and unquoted names.
#[must_use]
pub fn label_set(labels: &Labels) -> String {
    let mut out = String::from("{");
    for (i, (name, value)) in labels.iter().enumerate() {
        if i > 0 {
            out.push_str(", ");
        }
        out.push_str(name);
        out.push('=');
        crate::go::text::push_quoted(&mut out, value);
    }

    out.push('}');
    out
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn labels(pairs: &[(&str, &str)]) -> Labels {
        Labels::from_pairs(pairs.iter().copied())
    }

    #[test]
    fn a_repeated_name_keeps_its_last_value() {
        assert_eq!(labels(&[("b", "1"), ("a", "2"), ("b", "3")]).iter().collect::<Vec<_>>(), [("a", "2"), ("b", "3")]);
    }

    #[test]
    fn a_value_is_found_by_name() {
        let set = labels(&[("alertname", "x"), ("job", ""), ("zone", "ü")]);
        assert_eq!((set.get("zone"), set.get("job"), set.get("none")), (Some("ü"), Some(""), None));
    }

    #[test]
    fn a_column_returns_the_same_value_as_get_for_each_set() {
        let first = labels(&[("a", "1"), ("b", "2")]);
        let other = labels(&[("b", "3"), ("c", "4")]);
        let sets = [first.clone(), first, Labels::default(), other.clone(), labels(&[("c", "5")]), other];
        for name in ["a", "b", "c", "d"] {
            let mut column = Column::new(name);
            assert!(sets.iter().all(|set| column.get(set) == set.get(name)), "{name}");
        }
    }

    #[test]
    fn a_set_of_any_size_gives_back_what_was_put_in() {
        for size in [0, 1, 127, 128, 200, 16_383, 16_384, 3_000_000] {
            let long = "ü".repeat(size / 2) + &"x".repeat(size % 2);
            let pairs = [("a", "1"), ("b", &*long), ("c", ""), ("d", "2")];
            let set = Labels::from_sorted(&pairs);
            assert!(set.equals(&pairs) && set.iter().eq(pairs), "{size}");
            assert_eq!(set.get("b"), Some(&*long));
        }

        assert!(Labels::default().is_empty() && Labels::default() == labels(&[]));
    }

    #[test]
    fn the_empty_set_has_the_offset_basis_as_fingerprint() {
        assert_eq!(Labels::default().fingerprint().to_string(), "cbf29ce484222325");
    }

    #[test]
    fn fewer_labels_come_first_then_the_set_that_lacks_a_name_then_values() {
        assert!(labels(&[("z", "9")]) < labels(&[("a", "1"), ("b", "1")]));
        assert!(labels(&[("b", "1")]) < labels(&[("a", "1")]));
        assert!(labels(&[("a", "1")]) < labels(&[("a", "2")]));
    }

    proptest! {
        #[test]
        fn values_are_read_back_from_their_text(pairs in proptest::collection::vec((".{0,9}", ".{0,200}"), 0..9)) {
            let set = Labels::from_pairs(pairs);
            let text = set.values_text();
            for (index, (name, value)) in set.iter().enumerate() {
                prop_assert_eq!(value_in(text, set.len(), index), Some(value));
                prop_assert_eq!(set.names().nth(index), Some(name));
            }
            prop_assert_eq!(value_in(text, set.len(), set.len()), None);
        }

        #[test]
        fn any_text_of_values_is_read_or_refused(text in "\\PC{0,40}|[\0-\x09]{0,40}", labels: usize, index: usize) {
            for (labels, index) in [(labels, index), (labels % 9, index % 9), (labels % 9, index)] {
                let _ = value_in(&text, labels, index);
            }
        }
    }

    #[test]
    fn a_label_set_separates_with_comma_and_blank() {
        let labels = Labels::from_pairs([("team", "t&m/1"), ("alertname", "A \"q\" <x>")]);
        assert_eq!(label_set(&labels), r#"{alertname="A \"q\" <x>", team="t&m/1"}"#);
        assert_eq!(label_set(&Labels::default()), "{}");
    }
}
