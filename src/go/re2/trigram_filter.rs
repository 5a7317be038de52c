//! A prefilter that rules out most texts that a pattern does not match, without compiling the pattern.
//!
//! A trigram is three consecutive characters. A text can match an alternative of the pattern only if it contains all
//! trigrams of that alternative's literals. The filter has false positives, but no false negatives.

use super::ast::Node;

/// The maximum length of a text that the prefilter checks; longer ones always pass. They have so many trigrams that
/// they would mostly pass anyway.
const TEXT_BYTES_MAX: usize = 256;

/// A prefilter for one pattern. It holds the trigrams that each alternative of the pattern requires.
#[derive(Debug)]
pub(super) struct TrigramFilter(Box<[Trigrams]>);

impl TrigramFilter {
    pub fn of(node: &Node) -> Self {
        TrigramFilter(alternatives(node).into())
    }

    /// Returns the work of checking one text against this prefilter, as the number of the pattern's alternatives.
    pub fn cost(&self) -> u64 {
        self.0.len() as u64
    }

    pub fn may_match(&self, text: &str) -> bool {
        if text.len() > TEXT_BYTES_MAX {
            return true;
        }

        let present = Trigrams::of(text.chars().map(folded));
        self.0.iter().any(|required| present.with(*required) == present)
    }
}

/// A set of trigrams, stored as one bit for each of 256 hash values.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Trigrams([u64; 4]);

impl Trigrams {
    const NONE: Self = Trigrams([0; 4]);

    /// Returns the trigrams in `characters`. A `None` breaks the sequence, so no trigram spans it.
    fn of(characters: impl Iterator<Item = Option<u8>>) -> Self {
        let mut trigrams = Self::NONE;
        let mut last = [None; 3];
        for character in characters {
            last = [last[1], last[2], character];
            if let [Some(a), Some(b), Some(c)] = last {
                // Fibonacci hashing: the top byte of the product depends on all three characters.
                let [hash, ..] = u32::from_be_bytes([0, a, b, c]).wrapping_mul(0x9e37_79b1).to_be_bytes();
                trigrams.0[usize::from(hash / 64)] |= 1 << (hash % 64);
            }
        }
        trigrams
    }

    fn with(self, other: Self) -> Self {
        Trigrams(std::array::from_fn(|word| self.0[word] | other.0[word]))
    }
}

/// Returns `c` as lower-case ASCII, or `None` if it has no such form. The Kelvin sign and the long s become `k` and
/// `s`, as under `(?i)`. The prefilter always ignores case, so it need not track that flag.
fn folded(c: char) -> Option<u8> {
    match c {
        '\u{212a}' => Some(b'k'),
        'ſ' => Some(b's'),
        _ => u8::try_from(c.to_ascii_lowercase()).ok().filter(u8::is_ascii),
    }
}

/// Returns a set of trigrams for each alternative of `node`. A text that matches contains all trigrams of at least one
/// set.
fn alternatives(node: &Node) -> Vec<Trigrams> {
    match node {
        Node::Group { node, .. } | Node::Repeat { node, min: 1.., .. } => alternatives(node),
        Node::Concat(nodes) => alternatives_of_sequence(nodes),
        Node::Alternate(nodes) => {
            let all: Vec<_> = nodes.iter().flat_map(alternatives).collect();
            if all.contains(&Trigrams::NONE) { vec![Trigrams::NONE] } else { all }
        }
        _ => vec![Trigrams::NONE],
    }
}

/// Returns the trigrams that each alternative of the concatenation `nodes` requires. If several nodes are alternations,
/// only the one with the most alternatives is used, because all combinations would be too many.
fn alternatives_of_sequence(nodes: &[Node]) -> Vec<Trigrams> {
    let literals = nodes.iter().map(|node| if let Node::Literal(c) = node { folded(*c) } else { None });
    let mut common = Trigrams::of(literals);

    let mut longest = vec![Trigrams::NONE];
    for list in nodes.iter().filter(|node| !matches!(node, Node::Literal(_))).map(alternatives) {
        if let [only] = list[..] {
            common = common.with(only);
        } else if list.len() > longest.len() {
            longest = list;
        }
    }

    longest.into_iter().map(|own| own.with(common)).collect()
}
