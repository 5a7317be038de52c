//! Finds what the texts of a pattern begin or end with, so that patterns which cannot match the same text can be told
//! apart without comparing them.

use super::{
    ast::{Class, ClassItem, Node},
    parse,
};

/// The number of affixes beyond which they are left shorter instead of being multiplied.
const PRODUCT_MAX: usize = 64;
/// The size of the largest character class that is spelled out.
const CLASS_MAX: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Side {
    Start,
    End,
}

/// The characters on one side of a text, from the outside inwards and in one case, so that `(?i)` needs no care.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Affix {
    pub text: String,
    /// Whether the text has no further characters.
    pub is_whole: bool,
}

impl Affix {
    #[must_use]
    pub fn whole(text: &str, side: Side) -> Self {
        let letters = text.chars().map(folded);
        Affix { text: if side == Side::Start { letters.collect() } else { letters.rev().collect() }, is_whole: true }
    }

    fn unknown() -> Self {
        Affix { text: String::new(), is_whole: false }
    }
}

/// Returns affixes such that each text which `pattern` matches as a whole has one of them on that `side`.
#[must_use]
pub fn affixes(pattern: &str, side: Side) -> Vec<Affix> {
    parse::parse(pattern).map_or_else(|_| vec![Affix::unknown()], |node| of(&node, side))
}

fn of(node: &Node, side: Side) -> Vec<Affix> {
    let letter = |letter: char| Affix { text: folded(letter).into(), is_whole: true };

    let mut found = match node {
        Node::Literal(one) => vec![letter(*one)],
        Node::Dot => vec![Affix::unknown()],
        Node::Look(_) | Node::Flags(_) => vec![Affix::whole("", side)],
        Node::Class(class) => {
            members(class).map_or_else(|| vec![Affix::unknown()], |all| all.into_iter().map(letter).collect())
        }
        Node::Group { node, .. } => of(node, side),
        Node::Repeat { node, min, max, .. } => {
            let mut found = of(node, side);
            for affix in &mut found {
                affix.is_whole &= *max == Some(1);
            }
            found.extend((*min == 0).then(|| Affix::whole("", side)));
            found
        }
        Node::Alternate(nodes) => nodes.iter().flat_map(|node| of(node, side)).collect(),
        Node::Concat(nodes) if side == Side::Start => of_sequence(nodes.iter(), side),
        Node::Concat(nodes) => of_sequence(nodes.iter().rev(), side),
    };

    found.sort();
    found.dedup();
    found
}

fn of_sequence<'n>(nodes: impl Iterator<Item = &'n Node>, side: Side) -> Vec<Affix> {
    let mut found = Vec::new();
    let mut growing = vec![String::new()];
    for node in nodes {
        let next = of(node, side);
        let multiplies = growing.len() > 1 && next.len() > 1;
        if growing.is_empty() || (multiplies && growing.len() * next.len() > PRODUCT_MAX) {
            found.extend(growing.into_iter().map(|text| Affix { text, is_whole: false }));
            return found;
        }

        for outer in std::mem::take(&mut growing) {
            for inner in &next {
                let text = outer.clone() + &inner.text;
                if inner.is_whole {
                    growing.push(text);
                } else {
                    found.push(Affix { text, is_whole: false });
                }
            }
        }
    }

    found.extend(growing.into_iter().map(|text| Affix { text, is_whole: true }));
    found
}

/// Returns the characters of `class`, or `None` if they are many.
fn members(class: &Class) -> Option<Vec<char>> {
    let mut all = Vec::new();
    for item in &class.items {
        let ClassItem::Range(first, last) = item else { return None };
        all.extend((*first..=*last).take(CLASS_MAX + 1));
    }
    (!class.negated && all.len() <= CLASS_MAX).then_some(all)
}

/// Returns the same character for all that `(?i)` takes as equal. It takes both steps to join `k`, `K` and the sign for
/// kelvin.
fn folded(letter: char) -> char {
    letter.to_lowercase().flat_map(char::to_uppercase).next().unwrap_or(letter)
}

#[cfg(test)]
mod tests {
    use super::{super::Anchored, *};

    #[test]
    fn usual_patterns_have_telling_affixes() {
        let shown = |pattern, side| {
            let all = affixes(pattern, side).into_iter();
            Vec::from_iter(all.map(|affix| affix.text + if affix.is_whole { "" } else { "…" })).join(" ")
        };

        assert_eq!(shown("^(?:(?i)web(-.*)?)$", Side::Start), "WEB WEB-… WEB-");
        assert_eq!(shown("(dev|prod)-[Dd]b-[0-9]+", Side::End).split(' ').count(), 10);
        assert_eq!(shown("(dev|prod)-[Dd]b-.+", Side::Start), "DEV-DB-… PROD-DB-…");
        assert_eq!(shown(".*-db", Side::End), "BD-… BD-");
    }

    proptest::proptest! {
        #[test]
        fn each_matching_text_has_one_of_the_affixes(
            pattern in r"(\(\?i\))?(([ak.]|\[ak\]|\[\^a\]|\(a\|kk\|\))(\?|\*|\+|\{2\}|\{0\})?\|?){0,4}",
        ) {
            let compiled = Anchored::without_budget(&pattern).unwrap();
            let letters = ["", "a", "k", "A", "\u{212a}"];
            let pairs = letters.map(|first| letters.map(|second| format!("{first}{second}"))).concat();
            let texts = pairs.iter().flat_map(|start| pairs.iter().map(move |end| format!("{start}{end}")));
            let sides = [Side::Start, Side::End].map(|side| (side, affixes(&pattern, side)));

            for text in texts.filter(|text| compiled.is_match(text)) {
                for (side, all) in &sides {
                    let own = Affix::whole(&text, *side);
                    let fits = |affix: &Affix| *affix == own || (!affix.is_whole && own.text.starts_with(&affix.text));
                    proptest::prop_assert!(all.iter().any(fits), "{:?} {:?}", text, all);
                }
            }
        }
    }
}
