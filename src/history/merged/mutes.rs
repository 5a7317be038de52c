//! Joins the flushes at which an alert was muted to spans. Pure.
//!
//! A span ends with its firing, and at a flush for its receiver that did not mute the alert.

use std::sync::Arc;

use super::{AlertTimeline, Mute};
use crate::{base::clock::Time, history::decision_log::Decision};

/// The mutes of one alert, while they are collected. Each node's decisions must come in order, be it oldest or newest
/// first. So only the unmuted flushes next to a mute have to be kept.
#[derive(Default)]
pub struct Mutes {
    /// Each mute, with its node as long as that node's next decision may extend it.
    spans: Vec<(Mute, Option<Arc<str>>)>,
    /// The receiver and the time of unmuted flushes.
    clear: Vec<(Arc<str>, Time)>,
}

impl Mutes {
    /// Adds a `mute` that `node` has recorded. Returns whether it needs memory of its own.
    pub fn add(&mut self, mute: Mute, node: &Arc<str>) -> bool {
        if let Some((open, open_on)) = self.open(node, &mute.receiver) {
            if open.firing == mute.firing && open.by == mute.by {
                open.from = open.from.min(mute.from);
                open.last = open.last.max(mute.last);
                return false;
            }
            *open_on = None;
        }

        if self.spans.is_empty() {
            self.spans.reserve_exact(1);
        }
        self.spans.push((mute, Some(Arc::clone(node))));
        true
    }

    /// Notes that `decision` did not mute the alert.
    pub fn add_clear(&mut self, decision: &Decision) {
        if let Some((_, open_on)) = self.open(&decision.node, &decision.receiver) {
            *open_on = None;
            self.clear.push((Arc::clone(&decision.receiver), decision.at));
        }
    }

    fn open(&mut self, node: &Arc<str>, receiver: &str) -> Option<&mut (Mute, Option<Arc<str>>)> {
        self.spans.iter_mut().rfind(|(mute, open_on)| open_on.as_ref() == Some(node) && *mute.receiver == *receiver)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Mute> {
        self.spans.iter().map(|(mute, _)| mute)
    }

    pub fn drop_before(&mut self, from: Time) {
        self.spans.retain(|(mute, _)| mute.last >= from);
        self.clear.retain(|(_, at)| *at >= from);
    }

    /// Joins the spans of all nodes, and returns them oldest first. `timeline` has the alert's firings.
    pub fn finish(mut self, timeline: &AlertTimeline) -> Vec<Mute> {
        self.spans.retain_mut(|(mute, _)| {
            // An inferred firing may have been seen with several starts. A node may learn of an end late.
            if let Some(firing) = timeline.firing_at(mute.firing) {
                mute.firing = firing.start;
                mute.last = if firing.is_recorded { mute.last.min(firing.until(mute.last)) } else { mute.last };
            }
            mute.from <= mute.last
        });
        self.spans.sort_by(|(a, _), (b, _)| (&a.receiver, a.from, a.last).cmp(&(&b.receiver, b.from, b.last)));
        self.clear.sort_unstable();

        let mut all: Vec<Mute> = Vec::with_capacity(self.spans.len());
        for (mute, _) in self.spans {
            let is_alike = |known: &Mute| known.receiver == mute.receiver && known.firing == mute.firing;
            let newest = all.len().saturating_sub(1);
            let same =
                all.iter_mut().enumerate().rev().take_while(|(_, it)| is_alike(it)).find(|(_, it)| it.by == mute.by);
            let same = same.filter(|(index, known)| {
                let after =
                    self.clear.partition_point(|(receiver, at)| (receiver, *at) <= (&mute.receiver, known.last));
                let is_cleared = self.clear.get(after).is_some_and(|(to, at)| *to == mute.receiver && *at <= mute.from);
                mute.from <= known.last || (*index == newest && !is_cleared)
            });

            match same {
                Some((_, known)) => known.last = known.last.max(mute.last),
                None => all.push(mute),
            }
        }

        all.sort_by_key(|mute| mute.from);
        all
    }
}
