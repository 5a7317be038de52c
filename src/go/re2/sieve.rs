//! Rules out most texts that a pattern does not match, without its program.
//!
//! A text can match an alternative only if it has every three characters that stand in a row there. The sieve may let
//! too much pass, but never too little.

use super::ast::Node;

/// A longer text has so many triples that it would mostly pass.
const TEXT_BYTES_MAX: usize = 256;

/// The triples that each alternative of a pattern requires.
#[derive(Debug)]
pub(super) struct Sieve(Box<[Triples]>);

impl Sieve {
    pub fn of(node: &Node) -> Self {
        Sieve(alternatives(node).into())
    }

    /// The work for one text.
    pub fn steps(&self) -> u64 {
        self.0.len() as u64
    }

    pub fn may_match(&self, text: &str) -> bool {
        if text.len() > TEXT_BYTES_MAX {
            return true;
        }

        let present = Triples::of(text.chars().map(folded));
        self.0.iter().any(|required| present.with(*required) == present)
    }
}

/// A set with one bit for each hash of three characters.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Triples([u64; 4]);

impl Triples {
    const NONE: Self = Triples([0; 4]);

    /// No triple reaches across a `None`.
    fn of(characters: impl Iterator<Item = Option<u8>>) -> Self {
        let mut triples = Self::NONE;
        let mut last = [None; 3];
        for character in characters {
            last = [last[1], last[2], character];
            if let [Some(a), Some(b), Some(c)] = last {
                // The top byte of a product with the golden ratio depends on all three.
                let [hash, ..] = u32::from_be_bytes([0, a, b, c]).wrapping_mul(0x9e37_79b1).to_be_bytes();
                triples.0[usize::from(hash / 64)] |= 1 << (hash % 64);
            }
        }
        triples
    }

    fn with(self, other: Self) -> Self {
        Triples(std::array::from_fn(|word| self.0[word] | other.0[word]))
    }
}

/// Case is always ignored, so flags do not matter. Only the Kelvin sign and the long s fold into ASCII.
fn folded(c: char) -> Option<u8> {
    match c {
        '\u{212a}' => Some(b'k'),
        'ſ' => Some(b's'),
        _ => u8::try_from(c.to_ascii_lowercase()).ok().filter(u8::is_ascii),
    }
}

/// A text that matches has all triples of at least one of these.
fn alternatives(node: &Node) -> Vec<Triples> {
    match node {
        Node::Group { node, .. } | Node::Repeat { node, min: 1.., .. } => alternatives(node),
        Node::Concat(nodes) => alternatives_of_sequence(nodes),
        Node::Alternate(nodes) => {
            let all: Vec<_> = nodes.iter().flat_map(alternatives).collect();
            if all.contains(&Triples::NONE) { vec![Triples::NONE] } else { all }
        }
        _ => vec![Triples::NONE],
    }
}

/// Of several lists only the longest is kept, because their combinations would be too many.
fn alternatives_of_sequence(nodes: &[Node]) -> Vec<Triples> {
    let literals = nodes.iter().map(|node| if let Node::Literal(c) = node { folded(*c) } else { None });
    let mut common = Triples::of(literals);

    let mut longest = vec![Triples::NONE];
    for list in nodes.iter().filter(|node| !matches!(node, Node::Literal(_))).map(alternatives) {
        if let [only] = list[..] {
            common = common.with(only);
        } else if list.len() > longest.len() {
            longest = list;
        }
    }

    longest.into_iter().map(|own| own.with(common)).collect()
}
