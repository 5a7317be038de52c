//! The plain texts that every match of a pattern has. Looking for them rules out most values without running it.

use std::{cmp::Reverse, ops::Range};

use super::ast::{GroupKind, Node};

/// Further conditions would seldom rule out more.
const CONDITIONS_MAX: usize = 4;
const CASE_BIT: u8 = b'a' ^ b'A';

/// Conditions that all hold for a match. Each is a row of clues, of which it has at least one.
#[derive(Debug, Default)]
pub(super) struct Clues {
    /// Those of all clues, in one allocation, since an alert may be tried on thousands of patterns.
    texts: Box<str>,
    clues: Box<[Clue]>,
    /// No shorter value matches.
    bytes_min: usize,
    /// In some part of the pattern.
    ignores_case: bool,
}

#[derive(Debug)]
struct Clue {
    text: Range<usize>,
    place: Place,
    ends_condition: bool,
}

/// The ends of the value that a part of the pattern touches.
#[derive(Clone, Copy, Debug)]
struct Place {
    is_first: bool,
    is_last: bool,
}

type Condition = Vec<(String, Place)>;

impl Clues {
    /// `node` has to match the whole value.
    pub fn of(node: &Node) -> Self {
        let ignores_case = ignores_case(node);
        let mut conditions = conditions(node, Place { is_first: true, is_last: true });
        if ignores_case {
            conditions.retain(|condition| condition.iter().all(|(text, _)| text.is_ascii()));
        }
        conditions.sort_by_key(|condition| (needs_search(condition), condition.len(), Reverse(shortest(condition))));

        let mut texts = String::new();
        let mut clues = Vec::new();
        for condition in conditions.iter().take(CONDITIONS_MAX) {
            for (index, (text, place)) in condition.iter().enumerate() {
                let from = texts.len();
                texts.push_str(text);
                clues.push(Clue {
                    text: from..texts.len(),
                    place: *place,
                    ends_condition: index + 1 == condition.len(),
                });
            }
        }

        Clues { texts: texts.into(), clues: clues.into(), bytes_min: characters_min(node), ignores_case }
    }

    pub fn may_match(&self, value: &str) -> bool {
        if value.len() < self.bytes_min {
            return false;
        }
        if self.ignores_case && !value.is_ascii() {
            return true;
        }

        let mut conditions = self.clues.split_inclusive(|clue| clue.ends_condition);
        conditions.all(|clues| clues.iter().any(|clue| self.is_in(clue, value.as_bytes())))
    }

    fn is_in(&self, clue: &Clue, value: &[u8]) -> bool {
        let text = &self.texts.as_bytes()[clue.text.clone()];
        let Some(last) = value.len().checked_sub(text.len()) else { return false };
        let is_at = |at: usize| {
            let part = &value[at..at + text.len()];
            if self.ignores_case { part.eq_ignore_ascii_case(text) } else { part == text }
        };

        if clue.place.is_first {
            is_at(0)
        } else if clue.place.is_last {
            is_at(last)
        } else {
            let first = text[0] | CASE_BIT;
            value[..=last].iter().enumerate().any(|(at, byte)| byte | CASE_BIT == first && is_at(at))
        }
    }

    /// The prefix of all matches; empty if unknown.
    pub fn start(&self) -> &str {
        let prefix = self.clues.split_inclusive(|clue| clue.ends_condition).find_map(|clues| match clues {
            [only] if only.place.is_first && !self.ignores_case => Some(&self.texts[only.text.clone()]),
            _ => None,
        });
        prefix.unwrap_or_default()
    }
}

fn ignores_case(node: &Node) -> bool {
    match node {
        Node::Flags(flags) | Node::Group { kind: GroupKind::Plain(flags), .. } if flags.on.contains('i') => true,
        Node::Group { node, .. } | Node::Repeat { node, .. } => ignores_case(node),
        Node::Concat(nodes) | Node::Alternate(nodes) => nodes.iter().any(ignores_case),
        _ => false,
    }
}

fn characters_min(node: &Node) -> usize {
    match node {
        Node::Literal(_) | Node::Dot | Node::Class(_) => 1,
        Node::Look(_) | Node::Flags(_) => 0,
        Node::Group { node, .. } => characters_min(node),
        Node::Repeat { node, min, .. } => characters_min(node).saturating_mul(*min as usize),
        Node::Concat(nodes) => nodes.iter().map(characters_min).sum(),
        Node::Alternate(nodes) => nodes.iter().map(characters_min).min().unwrap_or(0),
    }
}

/// No text is empty.
fn conditions(node: &Node, place: Place) -> Vec<Condition> {
    match node {
        Node::Literal(c) => vec![vec![(c.to_string(), place)]],
        // The first repetition has what must come first, and the last one what must come last.
        Node::Group { node, .. } | Node::Repeat { node, min: 1.., .. } => conditions(node, place),
        Node::Concat(nodes) => conditions_in_a_row(nodes, place),
        Node::Alternate(nodes) => {
            let best = |node| conditions(node, place).into_iter().max_by_key(shortest);
            let each: Option<Vec<Condition>> = nodes.iter().map(best).collect();
            each.map_or_else(Vec::new, |each| vec![each.concat()])
        }
        _ => Vec::new(),
    }
}

fn conditions_in_a_row(nodes: &[Node], place: Place) -> Vec<Condition> {
    let literal = |node: &&Node| if let Node::Literal(c) = node { Some(*c) } else { None };
    let wide: Vec<&Node> = nodes.iter().filter(|node| !matches!(node, Node::Look(_) | Node::Flags(_))).collect();
    let parts: Vec<&[&Node]> = wide.chunk_by(|a, b| literal(a).is_some() && literal(b).is_some()).collect();

    let mut found = Vec::new();
    for (index, part) in parts.iter().enumerate() {
        let place =
            Place { is_first: place.is_first && index == 0, is_last: place.is_last && index + 1 == parts.len() };
        match part {
            [node] => found.extend(conditions(node, place)),
            text => found.push(vec![(text.iter().filter_map(literal).collect(), place)]),
        }
    }
    found
}

fn needs_search(condition: &Condition) -> bool {
    condition.iter().any(|(_, place)| !place.is_first && !place.is_last)
}

fn shortest(condition: &Condition) -> usize {
    condition.iter().map(|(text, _)| text.len()).min().unwrap_or(0)
}
