//! Finds out in which ways a history is incomplete, and puts that into words. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{Firing, MergedHistory, node_text};
use crate::{
    base::clock::Time,
    history::decision_log::{Answered, Break, BreakCause, NodeAnswer, Query},
};

/// A way in which a [`MergedHistory`] is incomplete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Gap {
    /// The history starts later than requested, because no node's decision log reaches back far enough.
    Short,
    /// The history starts later than requested, because its older part did not fit into memory.
    TooLarge,
    /// The named node's decision log is wholly or partly missing from the history: the node did not answer, has the log
    /// switched off, or began it too late. That node's notifications are known only from the other nodes.
    Node(Arc<str>, Answered),
    /// The named node was killed, or has lost records.
    Break(Arc<str>, Break),
    /// Some alerts may be missing from the messages and mutes, because the decision log lists only a limited number of
    /// alerts for each flush of a group.
    Unlisted,
    /// Firings are inferred from flushes: those before the given time, or else some others.
    Inferred(Option<Time>),
    /// The firings that arrived up to this time did not fit into memory.
    ManyFirings(Time),
    /// No node knows whether or when this many firings have ended.
    OpenEnds(usize),
    /// The log has dropped the changes of silences before this time.
    SilencesDropped(Time),
    ManySilences,
}

impl Gap {
    /// Returns a sentence that tells users what is missing from the history, which begins at `from`. `time` formats a
    /// time in the user's time zone.
    pub fn text(&self, from: Time, time: impl Fn(Time) -> String) -> String {
        const INFERRED: &str = "inferred from flushes, so short ones and ends may be missing";
        match self {
            Gap::Short => format!("The record begins only at {}.", time(from)),
            Gap::TooLarge => format!(
                "There is too much for one answer, so it begins at {}. Narrow it with a filter, or choose an earlier end.",
                time(from)
            ),
            Gap::Node(node, state) => {
                let state = match state {
                    Answered::Yes => "has no record of the first part of this period",
                    Answered::No => "did not answer",
                    Answered::Off => "keeps no record",
                };
                format!(
                    "{node} {state}: what it sent is counted as the other nodes saw it, and its reasons and failed attempts are missing."
                )
            }
            Gap::Break(node, Break { cause: BreakCause::Killed, from, until }) => format!(
                "{node} was killed or crashed between {} and {}, so its last records may be missing.",
                time(*from),
                time(*until)
            ),
            Gap::Break(node, Break { from, until, .. }) => {
                let [from, until] = [from, until].map(|at| time(*at));
                format!(
                    "{node} lacks records between {from} and {until}: it could not write them, or a file is damaged."
                )
            }
            Gap::Unlisted => "Of a large group only 256 alerts are recorded and counted with each flush, first those \
                              that caused a message."
                .to_owned(),
            Gap::Inferred(Some(before)) => format!("Before {}, firings are only {INFERRED}.", time(*before)),
            Gap::Inferred(None) => format!("Some firings are only {INFERRED}."),
            Gap::ManyFirings(until) => format!(
                "There are too many firings for one answer. Those that began up to {} are only {INFERRED}. Narrow it \
                 with a filter.",
                time(*until)
            ),
            Gap::OpenEnds(1) => "The end of one firing is not known.".to_owned(),
            Gap::OpenEnds(count) => format!("The ends of {count} firings are not known."),
            Gap::SilencesDropped(before) => format!("Changes of silences before {} are no longer kept.", time(*before)),
            Gap::ManySilences => {
                "There are too many changes of silences for one answer, so some are missing.".to_owned()
            }
        }
    }

    #[must_use]
    pub fn is_of_silences(&self) -> bool {
        matches!(self, Gap::SilencesDropped(_) | Gap::ManySilences)
    }
}

/// When the nodes have recorded firings.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    /// Each node that records firings, and from when on it has them.
    pub nodes: Vec<(Arc<str>, Time)>,
    /// From when on some node has both firings and outcomes.
    pub outcomes_from: Option<Time>,
    pub breaks: Vec<(Arc<str>, Break)>,
    /// The firings that arrived up to this time did not fit into memory.
    pub dropped_until: Option<Time>,
}

impl Coverage {
    pub fn is_recorded(&self, at: Time) -> bool {
        self.nodes.iter().any(|(node, from)| {
            *from <= at && !self.breaks.iter().any(|(its, it)| its == node && it.from < at && at < it.until)
        })
    }

    /// Whether some node was started after `from`, and by `until`.
    pub fn has_start_between(&self, from: Time, until: Time) -> bool {
        // A break without a length only marks a stop.
        let is_start =
            |it: &Break| it.cause != BreakCause::Lost && (it.cause != BreakCause::Stopped || it.from < it.until);
        self.breaks.iter().any(|(_, it)| is_start(it) && from < it.until && it.until <= until)
    }
}

impl MergedHistory {
    /// Whether `firing` began when a node was recording outcomes. Otherwise its first messages may be unknown.
    pub(super) fn has_start_of(&self, firing: &Firing) -> bool {
        self.coverage.outcomes_from.is_some_and(|from| from <= firing.start)
    }

    /// Replaces the names of nodes in gaps and reloads with what people know them by. `addresses` has those of the
    /// cluster's members by name.
    pub fn name_nodes(&mut self, addresses: &BTreeMap<String, String>) {
        let in_gaps = self.gaps.iter_mut().filter_map(|gap| match gap {
            Gap::Node(name, _) | Gap::Break(name, _) => Some(name),
            _ => None,
        });
        for name in in_gaps.chain(self.reloads.iter_mut().map(|(_, name)| name)) {
            let recorded = || self.addresses.get(name).map(|address| &**address);
            *name = node_text(name, addresses.get(&**name).map(String::as_str).or_else(recorded)).into();
        }
    }

    /// Notes which logs are missing or too short. `named` are the nodes that the records of the period speak of, and
    /// `silent` those that have not answered an earlier question.
    pub(super) fn note_missing_logs(
        &mut self,
        nodes: &[NodeAnswer],
        named: BTreeSet<Arc<str>>,
        silent: &BTreeSet<Arc<str>>,
    ) {
        let answered = nodes.iter().filter(|node| node.state == Answered::Yes);
        let oldest = answered.filter_map(|node| node.oldest).min().unwrap_or(self.until).min(self.until);
        // Older releases date their first file slightly later than its first decision.
        let own = self.notifications.iter().filter(|sent| !sent.is_recorded_by_peer);
        let oldest = own.map(|sent| sent.at).fold(oldest, Time::min);
        if nodes.is_empty() {
            return;
        }

        if oldest > self.from {
            self.from = oldest;
            self.gaps.retain(|gap| *gap != Gap::TooLarge);
            self.gaps.push(Gap::Short);
        }

        let recorded_by_peers = self.notifications.iter().filter(|sent| sent.is_recorded_by_peer).map(|sent| sent.at);
        if let Some(first) = recorded_by_peers.filter(|at| *at >= self.from).min() {
            let younger =
                nodes.iter().filter(|node| node.state == Answered::Yes && node.oldest.is_none_or(|at| at > first));
            self.gaps.extend(younger.map(|node| Gap::Node(Arc::clone(&node.node), node.state)));
        }

        let missing = nodes.iter().filter(|node| node.state != Answered::Yes);
        self.gaps.extend(missing.map(|node| Gap::Node(Arc::clone(&node.node), node.state)));

        // A node that has left the cluster is not asked, but its log is missing just the same.
        let gone = named.iter().filter(|name| nodes.iter().all(|node| node.node != **name));
        for name in gone.chain(silent) {
            let gap = Gap::Node(Arc::clone(name), Answered::No);
            if !self.gaps.contains(&gap) {
                self.gaps.push(gap);
            }
        }
    }

    /// Notes what the records of firings and silences lack. A question about one alert is told only of the times in
    /// which that alert fired.
    pub(super) fn note_missing_records(&mut self, nodes: &[NodeAnswer], query: &Query) {
        let answered = || nodes.iter().filter(|node| node.state == Answered::Yes);
        let firings = || self.alerts.values().flat_map(|timeline| &timeline.firings).filter(|it| self.overlaps(it));
        let matters = |from: Time, until: Time| {
            let fired_then = || firings().any(|firing| firing.start <= until && from <= firing.until(self.until));
            from <= self.until && self.from < until && (query.fingerprint.is_none() || fired_then())
        };
        if answered().next().is_none() {
            return;
        }

        let mut gaps = Vec::new();
        let mut breaks = Vec::from_iter(self.coverage.breaks.iter().cloned());
        breaks.retain(|(_, it)| matches!(it.cause, BreakCause::Killed | BreakCause::Lost));
        breaks.retain(|(_, it)| matters(it.lacks_from(), it.until));
        breaks.sort_by_key(|(node, it)| (Arc::clone(node), it.cause as u8, it.from));
        for same in breaks.chunk_by(|(a, one), (b, other)| a == b && one.cause == other.cause) {
            let until = same.iter().map(|(_, it)| it.until).max().unwrap_or_default();
            gaps.push(Gap::Break(Arc::clone(&same[0].0), Break { until, ..same[0].1 }));
        }

        let recorded_from = self.coverage.nodes.iter().map(|(_, from)| *from).min();
        if let Some(until) = self.coverage.dropped_until {
            gaps.push(Gap::ManyFirings(until));
        } else if recorded_from.is_some_and(|before| matters(self.from, before)) {
            gaps.push(Gap::Inferred(recorded_from));
        } else if firings().any(|firing| !firing.is_recorded) {
            gaps.push(Gap::Inferred(None));
        }

        let all = self.alerts.values().flat_map(|timeline| &timeline.firings);
        let open = all.filter(|firing| firing.is_recorded && firing.end.is_none() && !firing.is_running).count();
        gaps.extend((open > 0).then_some(Gap::OpenEnds(open)));

        let silences_from = answered().map(|node| node.reach.silences).min().flatten();
        gaps.extend(
            silences_from.filter(|before| query.silences && matters(self.from, *before)).map(Gap::SilencesDropped),
        );
        self.gaps.append(&mut gaps);
    }
}
