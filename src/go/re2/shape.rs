//! Fast paths for simple patterns that need not be compiled: a short list of literal texts, or literal texts with `.*`
//! and `.+` between them.

use super::ast::{Class, ClassItem, GroupKind, Look, Node};

/// The maximum number of strings that a pattern such as `a|b|c` is expanded to, instead of being compiled. Handwritten
/// lists are shorter.
const TEXTS_MAX: usize = 256;
/// The maximum total size of the strings that a pattern such as `(a|b)(c|d)` is expanded to. Beyond it, compiling the
/// pattern is cheaper.
const TEXTS_BYTES_MAX: usize = 64 << 10;

/// The size in bytes of one NFA state. Size limits count states, so the memory of a pattern that needs no NFA is
/// converted with this factor.
const STATE_BYTES: usize = 24;

/// An anchored pattern that is simple enough to be matched by string comparisons.
#[derive(Debug, PartialEq)]
pub(super) enum Shape {
    /// Matches exactly these texts, which are sorted and deduplicated.
    Texts(Box<[Box<str>]>),
    /// A pattern of literals and wildcards, such as `web-.*-db.+`. `start` is the leading literal, and each of `gaps`
    /// is a wildcard (`.*` or `.+`) with the literal after it. The pattern must match the whole value.
    Gaps { start: Box<str>, gaps: Box<[Gap]> },
}

#[derive(Debug, PartialEq)]
pub(super) struct Gap {
    /// Whether the wildcard is `.+`, which needs at least one character, rather than `.*`.
    needs_one: bool,
    text: Box<str>,
}

impl Shape {
    pub(super) fn literals(&self) -> Option<&[Box<str>]> {
        match self {
            Shape::Texts(texts) => Some(texts),
            Shape::Gaps { .. } => None,
        }
    }

    pub(super) fn start(&self) -> &str {
        match self {
            Shape::Texts(_) => "",
            Shape::Gaps { start, .. } => start,
        }
    }

    /// Returns this pattern's memory use as an equivalent number of NFA states, the unit of the size limits.
    pub(super) fn states(&self) -> u64 {
        let of_text = |text: &str| 1 + (text.len() / STATE_BYTES) as u64;
        match self {
            Shape::Texts(texts) => texts.iter().map(|text| of_text(text)).sum(),
            Shape::Gaps { start, gaps } => of_text(start) + gaps.iter().map(|gap| of_text(&gap.text)).sum::<u64>(),
        }
    }

    pub(super) fn is_match(&self, text: &str) -> bool {
        match self {
            Shape::Texts(texts) => texts.binary_search_by(|known| (**known).cmp(text)).is_ok(),
            Shape::Gaps { start, gaps } => text.strip_prefix(&**start).is_some_and(|rest| matches_gaps(rest, gaps)),
        }
    }
}

/// Returns whether all of `rest` matches `gaps`, each of which is a wildcard followed by a literal. Taking the first
/// occurrence of each literal leaves the most input for the later ones, so no backtracking is needed.
fn matches_gaps(mut rest: &str, gaps: &[Gap]) -> bool {
    for (i, gap) in gaps.iter().enumerate() {
        if gap.needs_one {
            let mut chars = rest.chars();
            if chars.next().is_none() {
                return false;
            }
            rest = chars.as_str();
        }

        if i + 1 == gaps.len() {
            return rest.ends_with(&*gap.text);
        }
        match rest.find(&*gap.text) {
            Some(at) => rest = &rest[at + gap.text.len()..],
            None => return false,
        }
    }

    rest.is_empty()
}

/// Returns the anchored pattern `node` as a [`Shape`], or `None` if it is not simple enough.
pub(super) fn of(node: &Node) -> Option<Shape> {
    let inner = without_anchors(node)?;
    let Some(mut texts) = texts(inner) else { return gaps(inner) };

    texts.sort();
    texts.dedup();
    Some(Shape::Texts(texts.into_iter().map(String::into_boxed_str).collect()))
}

/// Returns the literal prefix of the anchored pattern `node`, under which a silence can be indexed. It may be empty.
pub(super) fn leading_text(node: &Node) -> String {
    let Some(Node::Concat(nodes)) = without_anchors(node) else { return String::new() };

    let mut text = String::new();
    for node in nodes {
        match node {
            Node::Literal(c) => text.push(*c),
            Node::Look(_) => {}
            _ => break,
        }
    }
    text
}

/// Returns the part of `node` between `^` and `$`, without redundant groups and anchors. `None` unless it is anchored
/// at both ends.
fn without_anchors(node: &Node) -> Option<&Node> {
    let Node::Concat(nodes) = node else { return None };
    let [Node::Look(Look::Begin | Look::TextBegin), inner, Node::Look(Look::End | Look::TextEnd)] = nodes.as_slice()
    else {
        return None;
    };

    let inner = ungrouped(inner)?;
    Some(without_anchors(inner).unwrap_or(inner))
}

/// Returns `node` without the groups around it, or `None` if one of those groups sets flags.
fn ungrouped(mut node: &Node) -> Option<&Node> {
    while let Node::Group { kind, node: inner } = node {
        if let GroupKind::Plain(flags) = kind
            && !flags.is_empty()
        {
            return None;
        }
        node = inner;
    }
    Some(node)
}

/// Returns all texts that `node` matches, or `None` if they are too many or cannot be listed.
fn texts(node: &Node) -> Option<Vec<String>> {
    let found = match node {
        Node::Literal(c) => vec![c.to_string()],
        Node::Class(class) => class_texts(class)?,
        Node::Group { .. } => texts(ungrouped(node)?)?,
        Node::Repeat { node, min: 0, max: Some(1), .. } => {
            let mut found = texts(node)?;
            found.push(String::new());
            found
        }
        Node::Concat(nodes) => {
            let mut found = vec![String::new()];
            for node in nodes {
                match node {
                    Node::Literal(c) => {
                        for text in &mut found {
                            text.push(*c);
                        }
                    }
                    node => append(&mut found, &texts(node)?)?,
                }

                if found.len() > 1 && bytes_of(&found) > TEXTS_BYTES_MAX {
                    return None;
                }
            }
            found
        }
        Node::Alternate(nodes) => {
            let mut found = Vec::with_capacity(nodes.len());
            for node in nodes {
                found.append(&mut texts(node)?);
                if found.len() > TEXTS_MAX {
                    return None;
                }
            }
            found
        }
        Node::Dot | Node::Look(_) | Node::Flags(_) | Node::Repeat { .. } => return None,
    };

    (found.len() <= TEXTS_MAX).then_some(found)
}

fn bytes_of(texts: &[String]) -> usize {
    texts.iter().map(String::len).sum()
}

/// Replaces `heads` with every string that consists of one of `heads` followed by one of `tails`. Returns `None` if the
/// strings would be too many or too long.
fn append(heads: &mut Vec<String>, tails: &[String]) -> Option<()> {
    let count = heads.len() * tails.len();
    let bytes = bytes_of(heads) * tails.len() + bytes_of(tails) * heads.len();
    if count > TEXTS_MAX || (count > 1 && bytes > TEXTS_BYTES_MAX) {
        return None;
    }

    match tails {
        [tail] => {
            for head in heads {
                head.push_str(tail);
            }
        }
        tails => *heads = heads.iter().flat_map(|head| tails.iter().map(move |tail| format!("{head}{tail}"))).collect(),
    }
    Some(())
}

/// Returns the characters of a small class such as `[123]` or `[a-c]`. `None` if the class is large, negated or
/// predefined.
fn class_texts(class: &Class) -> Option<Vec<String>> {
    let mut found = Vec::new();
    for item in &class.items {
        let ClassItem::Range(low, high) = item else { return None };
        let is_too_large = u32::from(*high) - u32::from(*low) > 16 || found.len() > 64;
        if class.negated || is_too_large {
            return None;
        }
        found.extend((*low..=*high).map(String::from));
    }
    Some(found)
}

fn gaps(node: &Node) -> Option<Shape> {
    let single = std::slice::from_ref(node);
    let nodes = if let Node::Concat(nodes) = node { nodes.as_slice() } else { single };

    let mut start = String::new();
    let mut gaps: Vec<(bool, String)> = Vec::new();
    for node in nodes {
        match node {
            Node::Literal(c) => gaps.last_mut().map_or(&mut start, |(_, text)| text).push(*c),
            Node::Repeat { node, min: min @ (0 | 1), max: None, .. } if **node == Node::Dot => match gaps.last_mut() {
                // Adjacent wildcards merge into one gap, which can require at most one character.
                Some((needs_one, text)) if text.is_empty() => {
                    if *needs_one && *min == 1 {
                        return None;
                    }
                    *needs_one = *needs_one || *min == 1;
                }
                _ => gaps.push((*min == 1, String::new())),
            },
            _ => return None,
        }
    }

    let gaps = gaps.into_iter().map(|(needs_one, text)| Gap { needs_one, text: text.into() }).collect();
    Some(Shape::Gaps { start: start.into(), gaps })
}
