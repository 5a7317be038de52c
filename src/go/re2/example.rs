//! Generates example texts that a pattern matches.

use super::{
    Anchored,
    ast::{Class, ClassItem, Node},
    parse,
};

const EXAMPLES_MAX: usize = 64;
const BYTES_MAX: usize = 1024;

/// Returns some short sample texts that `pattern` matches as a whole. They cover its alternatives, with as few
/// repetitions as possible, and with and without the optional parts. The list may be empty for an invalid or unusual
/// pattern.
#[must_use]
pub fn examples(pattern: &str) -> Vec<String> {
    let Ok(node) = parse::parse(pattern) else { return Vec::new() };
    let Ok(test) = Anchored::without_budget(pattern) else { return Vec::new() };

    let mut found: Vec<String> = Vec::new();
    for text in [1, 0].into_iter().flat_map(|more| texts(&node, more)) {
        if test.is_match(&text) && !found.contains(&text) {
            found.push(text);
        }
    }
    found
}

fn texts(node: &Node, more: u32) -> Vec<String> {
    let mut found = match node {
        Node::Literal(letter) => vec![letter.to_string()],
        Node::Dot => vec!["x".to_owned()],
        Node::Look(_) | Node::Flags(_) => vec![String::new()],
        Node::Class(class) => member(class).iter().map(char::to_string).collect(),
        Node::Group { node, .. } => texts(node, more),
        Node::Repeat { node, min, max, .. } => {
            let times = (*min).max(more).min(max.unwrap_or(u32::MAX)) as usize;
            if times == 0 {
                return vec![String::new()];
            }

            let fits = |text: &&String| text.len().saturating_mul(times) <= BYTES_MAX;
            texts(node, more).iter().filter(fits).map(|text| text.repeat(times)).collect()
        }
        Node::Alternate(nodes) => nodes.iter().flat_map(|node| texts(node, more)).take(EXAMPLES_MAX).collect(),
        Node::Concat(nodes) => nodes.iter().fold(vec![String::new()], |starts, node| {
            let ends = texts(node, more);
            // It is enough that each start and each end occurs once. All pairs would be too many.
            let count = if ends.is_empty() { 0 } else { starts.len().max(ends.len()) };
            starts.iter().cycle().zip(ends.iter().cycle()).take(count).map(|(a, b)| format!("{a}{b}")).collect()
        }),
    };

    found.retain(|text| text.len() <= BYTES_MAX);
    found
}

fn member(class: &Class) -> Option<char> {
    let has = |letter: char| {
        class.items.iter().any(|item| match item {
            ClassItem::Range(first, last) => (*first..=*last).contains(&letter),
            ClassItem::Ascii { ranges, negated } => {
                ranges.iter().any(|(first, last)| (*first..=*last).contains(&letter)) != *negated
            }
            ClassItem::Property { negated, .. } => letter.is_alphabetic() != *negated,
            ClassItem::Nothing { negated } => *negated,
        })
    };

    let firsts = class.items.iter().filter_map(|item| if let ClassItem::Range(c, _) = item { Some(*c) } else { None });
    "x1X-".chars().chain(firsts).chain(' '..='~').find(|letter| has(*letter) != class.negated)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_alternative_has_an_example() {
        assert_eq!(examples("^(web|db)-[0-9]+$"), ["web-1", "db-1"]);
        assert_eq!(examples("kube.*"), ["kubex", "kube"]);
        assert_eq!(examples(r"[^x]\.(a|b)(c|d|e)"), ["1.ac", "1.bd", "1.ae"]);
        assert_eq!(examples("a^b"), [""; 0]);
        assert_eq!(examples("("), [""; 0]);
    }
}
