//! What a group contained when it was rendered. The page keeps that, and sends it back when it asks for a live update.
//! So any node can tell which alerts have come and gone since.

use std::fmt;

use super::grouping::Member;
use crate::alert::Fingerprint;

/// Describes any number of alerts in a few bytes. Their ids would not fit into the page or a URL.
#[derive(Clone, Copy, Debug)]
pub struct Content {
    /// Whether the group's head is the row of its only alert.
    pub is_one: bool,
    pub size: usize,
    /// The latest start among the alerts, in milliseconds since 1970.
    latest_start: i64,
    /// A hash of the alerts' ids that does not depend on their order.
    hash: u32,
}

/// The alerts that have joined and left a group.
pub struct Turnover {
    /// A lower bound, if the group had alerts without a row.
    pub added: usize,
    pub left: usize,
    /// The added alert that began last.
    pub newest: Option<Fingerprint>,
}

impl Content {
    pub fn of(members: &[Member<'_>], is_one: bool) -> Self {
        let sum = members.iter().fold(0, |sum: u64, member| sum.wrapping_add(member.id().0));
        let latest_start = members.iter().map(Member::since).max().unwrap_or_default();
        Content { is_one, size: members.len(), latest_start, hash: (sum ^ (sum >> 32)) as u32 }
    }

    pub fn parse(text: &str) -> Option<Self> {
        let [is_one, size, start, hash] = *Vec::from_iter(text.split('_')) else { return None };
        let (size, hash) = (size.parse::<u32>().ok()? as usize, u32::from_str_radix(hash, 16).ok()?);
        Some(Content { is_one: is_one == "1", size, latest_start: start.parse().ok()?, hash })
    }

    /// Compares a group's present `members` with this content. The group was rendered with `rows` rows, and the members
    /// `without_row` have none.
    pub fn turnover(self, members: &[Member<'_>], without_row: &[Member<'_>], rows: usize) -> Turnover {
        let begun_since = without_row.iter().filter(|member| member.since() > self.latest_start).count();
        let by_size = (rows + without_row.len()).saturating_sub(self.size);
        let is_same = Content::of(members, self.is_one).hash == self.hash;
        // Other alerts of the same number include a new one, even if its start is old.
        let added = if is_same { 0 } else { begun_since.max(by_size).max(usize::from(members.len() == self.size)) };

        let newest = without_row.iter().max_by_key(|member| member.since()).filter(|_| added > 0);
        Turnover { added, left: (self.size + added).saturating_sub(members.len()), newest: newest.map(Member::id) }
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}_{}_{:x}", u8::from(self.is_one), self.size, self.latest_start, self.hash)
    }
}
