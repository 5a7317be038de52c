//! Remembers which label sets, groups and lists of label names were already written to a file or to an answer for a
//! peer, so that they need not be written again.
//!
//! The tables are direct-mapped caches of fixed size, so that a lookup is cheap. An item whose slot was taken by
//! another item is written again, which only costs space.

use std::sync::Arc;

use xxhash_rust::xxh64::Xxh64;

use crate::{
    alert::{Fingerprint, Labels},
    history::decision_log::{files::Share, model::Group},
};

/// The number of slots in the cache of already written label sets. Like the other cache sizes, it is a power of two.
/// The caches are small enough for the CPU cache, and large enough that few of 10,000 alerts' label sets are written
/// twice.
const SETS: usize = 1 << 15;
const GROUPS: usize = 1 << 12;
const NAMES: usize = 1 << 9;
/// The value of an unused slot in a table of hashes. It is not 0, so that the system allocates the table's memory at
/// the start, and not page by page while notifications are sent.
const EMPTY: u64 = u64::MAX;
/// How many recently written lists of label names are cached with their hash, to save computing the hash again.
const RECENT: usize = 8;

#[derive(Debug)]
pub struct Written {
    sets: Numbers,
    groups: Groups,
    names: Numbers,
    /// A small cache that saves hashing label names again. Each entry has a recently written label set and the hash of
    /// its names, oldest first. No two entries have the same names.
    recent: Vec<(Labels, u64)>,
}

/// A set of hashes with a fixed number of slots. A new hash overwrites the one in its slot.
#[derive(Debug)]
struct Numbers {
    slots: Vec<u64>,
}

impl Numbers {
    fn new(size: usize) -> Self {
        Numbers { slots: vec![EMPTY; size] }
    }

    /// Inserts `number`, and returns whether the table did not contain it before.
    fn is_new(&mut self, number: u64) -> bool {
        let spread = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let slot = usize::try_from(spread).unwrap_or(0) & (self.slots.len() - 1);
        let Some(slot) = self.slots.get_mut(slot) else { return true };
        std::mem::replace(slot, number) != number || number == EMPTY
    }
}

/// A cache of the aggregation groups that were already written to the current file or answer. The dispatcher passes the
/// same `Arc`s each time, so comparing pointers is enough to recognize a group.
#[derive(Debug)]
struct Groups {
    slots: Vec<Option<WrittenGroup>>,
}

#[derive(Clone, Debug)]
struct WrittenGroup {
    group: Arc<Group>,
    receiver: Arc<str>,
    number: u64,
}

impl Groups {
    /// Remembers that the aggregation `group` of `receiver` is written to the current file or answer. Returns the hash
    /// by which decisions refer to the group, and `true` if the group was not in this cache yet.
    fn number(&mut self, group: &Arc<Group>, receiver: &Arc<str>) -> (u64, bool) {
        let spread = (Arc::as_ptr(group).addr() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let slot = usize::try_from(spread).unwrap_or(0) & (self.slots.len() - 1);
        let Some(slot) = self.slots.get_mut(slot) else { return (number_of(group, receiver), true) };

        if let Some(known) = slot
            && Arc::ptr_eq(&known.group, group)
            && Arc::ptr_eq(&known.receiver, receiver)
        {
            return (known.number, false);
        }

        let number = number_of(group, receiver);
        *slot = Some(WrittenGroup { group: Arc::clone(group), receiver: Arc::clone(receiver), number });
        (number, true)
    }
}

fn number_of(group: &Group, receiver: &str) -> u64 {
    let mut hash = Xxh64::new(0);
    for text in [&group.key, receiver, &group.route] {
        hash.update(text.as_bytes());
        hash.update(&[0xFF]);
    }
    hash.digest()
}

impl Default for Written {
    fn default() -> Self {
        Written::of(Share::Decisions)
    }
}

impl Written {
    /// Returns empty caches, with room for what the records of `share` have.
    pub fn of(share: Share) -> Self {
        let sets = Numbers::new(match share {
            Share::Decisions | Share::Firings => SETS,
            // Outcomes have only the labels of inhibiting alerts.
            Share::Outcomes => NAMES,
            Share::Silences => 1,
        });
        let groups = Groups { slots: vec![None; if share == Share::Decisions { GROUPS } else { 1 }] };
        Written { sets, groups, names: Numbers::new(NAMES), recent: Vec::new() }
    }

    pub fn clear(&mut self) {
        self.sets.slots.fill(EMPTY);
        self.groups.slots.fill(None);
        self.clear_names();
    }

    /// Drops the cached aggregation groups that nothing else refers to any more. After an alert storm, they would keep
    /// the allocator from releasing the memory around them.
    pub fn forget_ended_groups(&mut self) {
        for slot in &mut self.groups.slots {
            slot.take_if(|known| Arc::strong_count(&known.group) == 1);
        }
    }

    /// Forgets which lists of label names were written. It is called at the start of each block, the checksummed unit
    /// of a log file, so that each block has its own copy of the names. Otherwise one damaged block would make most
    /// label sets of the file unreadable.
    pub fn clear_names(&mut self) {
        self.names.slots.fill(EMPTY);
        self.recent.clear();
    }

    pub fn is_new_set(&mut self, fingerprint: Fingerprint) -> bool {
        self.sets.is_new(fingerprint.0)
    }

    /// Returns the hash that identifies `group` with `receiver`, and whether the group still has to be written.
    pub fn group(&mut self, group: &Arc<Group>, receiver: &Arc<str>) -> (u64, bool) {
        self.groups.number(group, receiver)
    }

    /// Returns the hash that identifies the names of `labels`, and whether these names still have to be written.
    pub fn names(&mut self, labels: &Labels) -> (u64, bool) {
        if let Some((_, number)) = self.recent.iter().rev().find(|(known, _)| known.shares_names(labels)) {
            return (*number, false);
        }

        let mut hash = Xxh64::new(0);
        for name in labels.names() {
            hash.update(name.as_bytes());
            hash.update(&[0xFF]);
        }
        let number = hash.digest();

        if self.recent.len() == RECENT {
            self.recent.remove(0);
        }
        self.recent.push((labels.clone(), number));
        (number, self.names.is_new(number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets_and_groups_are_remembered_until_cleared() {
        let mut written = Written::default();
        let sets = [0, 1].map(Fingerprint);
        assert_eq!(sets.map(|set| written.is_new_set(set)), [true; 2]);
        assert_eq!(sets.map(|set| written.is_new_set(set)), [false; 2]);

        let group = group("key", "route");
        let receiver = Arc::from("receiver");
        let (number, is_new) = written.group(&group, &receiver);
        assert!(is_new && written.group(&group, &receiver) == (number, false));

        written.clear();
        assert!(written.is_new_set(sets[0]) && written.group(&group, &receiver) == (number, true));
    }

    #[test]
    fn only_groups_that_have_ended_are_forgotten() {
        let mut written = Written::default();
        let receiver = Arc::from("receiver");
        let ended = group("ended", "route");
        let open = group("open", "route");
        let was_ended = Arc::downgrade(&ended);
        written.group(&ended, &receiver);
        written.group(&open, &receiver);

        drop(ended);
        written.forget_ended_groups();
        assert!(was_ended.upgrade().is_none() && !written.group(&open, &receiver).1);
    }

    fn group(key: &str, route: &str) -> Arc<Group> {
        Arc::new(Group { key: key.into(), labels: Labels::default(), route: route.into() })
    }

    #[test]
    fn groups_are_recognized_by_pointer_and_numbered_by_text() {
        let mut written = Written::default();
        let receiver: Arc<str> = "r".into();
        let (number, _) = written.group(&group("k", "{}"), &receiver);

        // After a reload, the same texts are in another allocation. The group is written again with the same number.
        let again = group("k", "{}");
        assert_eq!(written.group(&again, &receiver), (number, true));
        assert_eq!(written.group(&again, &receiver), (number, false));

        // A difference in any text makes another group.
        let others =
            [(group("other", "{}"), "r"), (group("k", "other"), "r"), (again, "other"), (group("kr", "{}"), "")];
        for (other, receiver) in others {
            let (found, is_new) = written.group(&other, &receiver.into());
            assert!(found != number && is_new, "{other:?} {receiver}");
        }
    }

    #[test]
    fn the_number_of_an_empty_slot_is_always_new() {
        let mut written = Written::default();
        let set = Fingerprint(EMPTY);
        assert!(written.is_new_set(set) && written.is_new_set(set));
    }

    #[test]
    fn names_are_recognized_by_text() {
        let mut written = Written::default();
        let set = |names: &[&str]| Labels::from_pairs(names.iter().map(|name| (*name, "x")));
        let (number, is_new) = written.names(&set(&["a", "bc"]));
        assert!(is_new);
        assert_eq!(written.names(&set(&["a", "bc"])), (number, false));
        assert!(written.names(&set(&["ab", "c"])).1 && written.names(&set(&["a"])).1 && written.names(&set(&[])).1);

        for other in 0..2 * RECENT {
            written.names(&set(&[&*format!("n{other}")]));
        }
        assert_eq!(written.names(&set(&["a", "bc"])), (number, false));

        written.clear_names();
        assert_eq!(written.names(&set(&["a", "bc"])), (number, true));
    }
}
