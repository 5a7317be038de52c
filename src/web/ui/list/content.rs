//! What a group contained when it was rendered. The page keeps that, and sends it back when it asks for a live update.
//! So any node can tell which alerts have come and gone since.

use std::fmt;

use super::grouping::Member;
use crate::alert::Fingerprint;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// One alert, whose row is the group's head.
    One,
    /// Alerts that all have a row.
    Rows,
    /// Alerts of which some have no row, because the group is closed or long.
    Counted(Census),
}

/// Describes any number of alerts in a few bytes. Their ids would not fit into the page or a URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Census {
    size: usize,
    /// The latest start among the alerts, in milliseconds since 1970.
    latest_start: i64,
    /// A hash of the alerts' ids that does not depend on their order.
    hash: u32,
}

/// The alerts that have joined and left a group.
pub struct Turnover {
    pub added: usize,
    pub left: usize,
    /// The added alert that began last.
    pub newest: Option<Fingerprint>,
}

impl Census {
    pub fn of(members: &[Member<'_>]) -> Self {
        let sum = members.iter().fold(0, |sum: u64, member| sum.wrapping_add(member.id().0));
        let latest_start = members.iter().map(Member::since).max().unwrap_or_default();
        Census { size: members.len(), latest_start, hash: (sum ^ (sum >> 32)) as u32 }
    }

    /// Returns how many of a group's present `members` are new at least. `without_row` are those of them that have no
    /// row, and `rows_gone` counts the rows whose alerts have left.
    fn added(self, members: &[Member<'_>], without_row: &[Member<'_>], rows_gone: usize) -> usize {
        let now = Census::of(members);
        if (now.size, now.hash) == (self.size, self.hash) {
            return 0;
        }

        let begun_since = without_row.iter().filter(|member| member.since() > self.latest_start).count();
        let by_size = (now.size + rows_gone).saturating_sub(self.size);
        // Other alerts of the same number include a new one, even if its start is old.
        begun_since.max(by_size).max(usize::from(now.size == self.size))
    }
}

impl Content {
    pub fn parse(text: &str) -> Option<Self> {
        match *Vec::from_iter(text.split('_')) {
            ["one"] => Some(Content::One),
            ["rows"] => Some(Content::Rows),
            [size, start, hash] => Some(Content::Counted(Census {
                size: size.parse::<u32>().ok()? as usize,
                latest_start: start.parse().ok()?,
                hash: u32::from_str_radix(hash, 16).ok()?,
            })),
            _ => None,
        }
    }

    /// Compares a group's present `members` with this content. The group was rendered with `rows` rows, and the members
    /// `without_row` have none.
    pub fn turnover(self, members: &[Member<'_>], without_row: &[Member<'_>], rows: usize) -> Turnover {
        let rows_gone = (rows + without_row.len()).saturating_sub(members.len());
        let (size, added) = match self {
            Content::One | Content::Rows => (rows, without_row.len()),
            Content::Counted(census) => (census.size, census.added(members, without_row, rows_gone)),
        };

        let newest = if added > 0 { without_row.iter().max_by_key(|member| member.since()) } else { None };
        Turnover { added, left: (size + added).saturating_sub(members.len()), newest: newest.map(Member::id) }
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Content::One => f.write_str("one"),
            Content::Rows => f.write_str("rows"),
            Content::Counted(Census { size, latest_start, hash }) => write!(f, "{size}_{latest_start}_{hash:x}"),
        }
    }
}
