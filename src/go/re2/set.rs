//! Sets of characters for an automaton. Those that need the tables of Unicode ask the `regex` crate.

use std::sync::{Arc, LazyLock};

use regex::Regex;

use super::{
    ast::{self, Class, ClassItem, Flags, GroupKind, Node},
    build,
    shared::Shared,
};

const UPPER_CASE: u128 = ((1 << 26) - 1) << b'A';
const CASE_DISTANCE: u8 = b'a' - b'A';

static TABLES: LazyLock<Shared<Table>> = LazyLock::new(Shared::new);

#[derive(Debug, PartialEq)]
pub(super) struct Set {
    /// A bit for each character of ASCII.
    ascii: u128,
    others: Others,
}

#[derive(Debug, PartialEq)]
enum Others {
    /// All or none of them, except for those that fold to a letter of ASCII.
    Alike {
        are_in: bool,
        ignores_case: bool,
    },
    Listed(Arc<Table>),
}

#[derive(Debug)]
struct Table {
    ascii: u128,
    regex: Regex,
}

impl PartialEq for Table {
    fn eq(&self, other: &Self) -> bool {
        self.regex.as_str() == other.regex.as_str()
    }
}

impl Set {
    pub fn of(class: &Class, ignores_case: bool) -> Option<Self> {
        Self::without_tables(class, ignores_case).or_else(|| Self::with_tables(class, ignores_case))
    }

    fn without_tables(class: &Class, ignores_case: bool) -> Option<Self> {
        let mut ascii = 0;
        let mut has_others = false;
        for item in &class.items {
            let (bits, negated) = match item {
                ClassItem::Range(low, high) if high.is_ascii() => (bits_of(&[(*low, *high)]), false),
                ClassItem::Ascii { ranges, negated } => (bits_of(ranges), *negated),
                _ => return None,
            };

            let bits = if ignores_case { in_both_cases(bits) } else { bits };
            ascii |= if negated { !bits } else { bits };
            has_others |= negated;
        }

        Some(Set {
            ascii: if class.negated { !ascii } else { ascii },
            others: Others::Alike { are_in: has_others != class.negated, ignores_case },
        })
    }

    fn with_tables(class: &Class, ignores_case: bool) -> Option<Self> {
        let on = if ignores_case { "i" } else { "" };
        let kind = GroupKind::Plain(Flags { on: on.to_owned(), off: String::new() });
        let node = Node::Group { kind, node: Box::new(Node::Class(class.clone())) };

        let table = TABLES.get_or_make(&ast::print(&node), |source| {
            let regex = build(source, &node, ast::print, true)?;
            let members = (0..128u8).filter(|byte| finds(&regex, char::from(*byte)));
            Ok(Table { ascii: members.fold(0, |bits, byte| bits | 1 << byte), regex })
        });
        table.ok().map(|table| Set { ascii: table.ascii, others: Others::Listed(table) })
    }

    #[inline]
    pub fn contains(&self, c: char) -> bool {
        let has_bit = |c: char| self.ascii >> u32::from(c) & 1 == 1;
        if c.is_ascii() {
            return has_bit(c);
        }

        match &self.others {
            Others::Alike { ignores_case: true, .. } if folded(c).is_ascii() => has_bit(folded(c)),
            Others::Alike { are_in, .. } => *are_in,
            Others::Listed(table) => finds(&table.regex, c),
        }
    }
}

/// The small letter of ASCII that `c` equals if case is ignored, or else `c`.
pub(super) fn folded(c: char) -> char {
    const KELVIN: char = '\u{212a}';

    match c {
        KELVIN => 'k',
        'ſ' => 's',
        c => c.to_ascii_lowercase(),
    }
}

fn finds(regex: &Regex, c: char) -> bool {
    regex.is_match(c.encode_utf8(&mut [0; 4]))
}

/// The ranges are within ASCII.
fn bits_of(ranges: &[(char, char)]) -> u128 {
    let from = |low: char| u128::MAX << u32::from(low);
    let up_to = |high: char| u128::MAX >> (127 - u32::from(high));
    ranges.iter().fold(0, |bits, (low, high)| bits | (from(*low) & up_to(*high)))
}

fn in_both_cases(bits: u128) -> u128 {
    let letters = (bits | bits >> CASE_DISTANCE) & UPPER_CASE;
    bits | letters | letters << CASE_DISTANCE
}
