//! The list of per-alert notification histories inside a log entry. Alerts are mostly notified together, so equal
//! histories share one allocation.

use std::sync::Arc;

use super::{history::History, key::AlertHash};

/// How many recently allocated notification histories are remembered, so that an equal one can share the allocation.
const RECENT: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Histories {
    /// The history of each alert, sorted by the alert's hash, without duplicates.
    list: Vec<(AlertHash, Arc<History>)>,
    /// Whether the group's last notification had no firing alert, so that the receiver may have closed the incident.
    /// The value is cached, because computing it scans all alerts of the log entry, and it is needed once per alert.
    may_be_closed: bool,
}

impl Histories {
    fn of(list: Vec<(AlertHash, Arc<History>)>) -> Self {
        Histories { may_be_closed: may_be_closed(&list), list }
    }

    pub fn may_be_closed(&self) -> bool {
        self.may_be_closed
    }

    pub fn get(&self, hash: AlertHash) -> Option<&History> {
        let at = self.list.binary_search_by_key(&hash, |(hash, _)| *hash).ok()?;
        self.list.get(at).map(|(_, history)| &**history)
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = (AlertHash, &History)> + Clone {
        self.list.iter().map(|(hash, history)| (*hash, &**history))
    }

    pub fn len(&self) -> usize {
        self.list.len()
    }

    pub fn chunks(&self, count: usize) -> impl Iterator<Item = Histories> {
        self.list.chunks(count).map(|part| Histories::of(part.to_vec()))
    }

    /// Keeps only the histories that `keep` accepts. Returns whether any was removed.
    pub fn retain(&mut self, keep: impl Fn(AlertHash, &History) -> bool) -> bool {
        let before = self.list.len();
        self.list.retain(|(hash, history)| keep(*hash, history));
        self.list.shrink_to_fit();
        self.may_be_closed = may_be_closed(&self.list);
        self.list.len() < before
    }

    /// Merges the alerts' notification histories in `other` into this list. Two histories of the same alert become one.
    pub fn join(&mut self, other: &Histories) {
        let mut joiner = Joiner::default();
        let same_alerts =
            self.list.len() == other.list.len() && self.list.iter().zip(&other.list).all(|(m, t)| m.0 == t.0);
        if same_alerts {
            for ((_, mine), (_, theirs)) in self.list.iter_mut().zip(&other.list) {
                joiner.join(mine, theirs);
            }
            self.may_be_closed = may_be_closed(&self.list);
            return;
        }

        let mut all = Vec::with_capacity(self.list.len() + other.list.len());
        all.append(&mut self.list);
        all.extend(other.list.iter().cloned());
        *self = Histories::of(joiner.unique(all));
    }
}

/// Whether a group's last notification had no firing alert, so that the receiver may have closed the incident. `list`
/// has the notification history of each alert.
///
/// All alerts of one notification get the same times. So it is enough to find a "resolved" that was started or answered
/// later than every "firing".
fn may_be_closed(list: &[(AlertHash, Arc<History>)]) -> bool {
    let firings = || list.iter().filter_map(|(_, history)| history.fired.as_ref());
    let ends = || list.iter().filter_map(|(_, history)| history.resolved.as_ref());

    let began_last = ends().map(|end| end.requested_at).max() > firings().map(|fired| fired.requested_at).max();
    let was_answered_last = ends().map(|end| end.answered_at).max() > firings().map(|fired| fired.answered_at).max();
    began_last || was_answered_last
}

/// Collects histories in any order, and merges those of the same alert.
impl FromIterator<(AlertHash, History)> for Histories {
    fn from_iter<I: IntoIterator<Item = (AlertHash, History)>>(all: I) -> Self {
        let mut joiner = Joiner::default();
        let all = all.into_iter().map(|(hash, history)| (hash, joiner.share(history))).collect();
        Histories::of(joiner.unique(all))
    }
}

/// Merges the notification histories of alerts, and lets equal results share one allocation to save memory.
#[derive(Default)]
struct Joiner {
    recent: Vec<Arc<History>>,
    /// A cache of the previous merge of two notification histories: both inputs, then the result. The alerts of a group
    /// often have equal histories, so the next merge can often reuse the result.
    last: Option<[Arc<History>; 3]>,
}

impl Joiner {
    /// Puts `history` into an `Arc`, reusing a recent one if its content is equal.
    fn share(&mut self, history: History) -> Arc<History> {
        if let Some(same) = self.recent.iter().find(|recent| ***recent == history) {
            return Arc::clone(same);
        }

        let history = Arc::new(history);
        self.recent.truncate(RECENT - 1);
        self.recent.insert(0, Arc::clone(&history));
        history
    }

    fn join(&mut self, mine: &mut Arc<History>, theirs: &Arc<History>) {
        if Arc::ptr_eq(mine, theirs) {
            return;
        }
        if let Some([one, other, joined]) = &self.last
            && Arc::ptr_eq(one, mine)
            && Arc::ptr_eq(other, theirs)
        {
            *mine = Arc::clone(joined);
            return;
        }

        let mut joined = History::clone(mine);
        joined.join(theirs);
        let joined = match joined {
            joined if joined == **mine => Arc::clone(mine),
            joined if joined == **theirs => Arc::clone(theirs),
            joined => self.share(joined),
        };

        let before = std::mem::replace(mine, Arc::clone(&joined));
        self.last = Some([before, Arc::clone(theirs), joined]);
    }

    /// Sorts `all` by alert, and merges the histories of the same alert.
    fn unique(mut self, mut all: Vec<(AlertHash, Arc<History>)>) -> Vec<(AlertHash, Arc<History>)> {
        // The list mostly consists of one or two sorted runs, which the stable sort makes use of.
        all.sort_by_key(|(hash, _)| *hash);
        all.dedup_by(|(hash, later), (kept_hash, kept)| {
            let same = hash == kept_hash;
            if same {
                self.join(kept, later);
            }
            same
        });

        all.shrink_to_fit();
        all
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::HashSet, time::Duration};

    use super::*;
    use crate::{
        base::clock::Time,
        state::nflog::{Delivered, End, LogEntry, NodeHash},
    };

    #[test]
    fn alerts_notified_together_share_their_history() {
        let at = |seconds| Time::from_timestamp_nanos(seconds * 1_000_000_000);
        let delivered = |now: i64, firing: Vec<_>, resolved: Vec<_>| Delivered {
            prior_entry: None,
            due: at(now),
            requested_at: at(now),
            answered_at: at(now),
            firing,
            resolved,
            receiver_data: None,
            repeat_interval: Duration::from_secs(3600),
        };
        let after = |before: Option<&LogEntry>, delivered| {
            LogEntry::after(before, &delivered, NodeHash(1), Duration::from_secs(1))
        };
        let copies = |entry: &LogEntry| {
            entry.histories().map(|(_, history)| std::ptr::from_ref(history)).collect::<HashSet<*const History>>().len()
        };
        let firing = |alerts: std::ops::Range<u64>| alerts.map(|alert| (AlertHash(alert), 1)).collect();
        let end = |alert| End { alert: AlertHash(alert), firing_number: 1, explicit: true, ends_at: at(15) };

        let first = after(None, delivered(10, firing(0..100), Vec::new()));
        assert_eq!(copies(&first), 1);

        let second = after(Some(&first), delivered(20, firing(50..100), (0..50).map(end).collect()));
        assert_eq!((copies(&second), second.histories().len()), (2, 100));

        let third = after(Some(&second), delivered(30, firing(50..110), Vec::new()));
        assert_eq!((copies(&third), third.histories().len()), (2, 110));
    }
}
