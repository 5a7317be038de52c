//! Builds a [`MergedHistory`] from the decisions of all nodes, which may arrive in any order.

use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet},
    sync::Arc,
};

use chrono::TimeDelta;

use super::{
    AlertTimeline, Failure, Firing, Gap, MergedHistory, Mute, NeverDelivered, Notified, Target, footprint, silences,
};
use crate::{
    alert::Fingerprint,
    base::{clock::Time, memory_plan::MemoryPlan},
    history::decision_log::{Alert, Decision, NodeAnswer, Outcome, Query, Status, Why},
};

/// How long after an alert's end a node that has not learned of the end may still record the alert as firing.
const STALE: TimeDelta = TimeDelta::minutes(1);
/// The history shows consecutive failed attempts to notify as one entry, unless they are further apart than this. The
/// same holds for consecutive flushes that muted an alert.
pub(super) const PAUSE: TimeDelta = TimeDelta::hours(1);

pub struct Collector {
    query: Query,
    history: MergedHistory,
    targets: HashSet<Arc<Target>>,
    /// The records of silences. They get up to a quarter of `bytes_max`.
    silences: silences::Records,
    /// The estimated size of the history in bytes. Each added decision increases it, and it is counted afresh when it
    /// exceeds `bytes_max`.
    bytes: usize,
    bytes_max: usize,
}

impl Collector {
    #[must_use]
    pub fn new(query: &Query, now: Time) -> Self {
        let until = query.until.map_or(now, |until| until.min(now));
        let history = MergedHistory {
            from: query.since.unwrap_or(Time::UNIX_EPOCH).min(until),
            until,
            ..MergedHistory::default()
        };
        Collector {
            query: query.clone(),
            history,
            targets: HashSet::new(),
            silences: silences::Records::default(),
            bytes: 0,
            bytes_max: MemoryPlan::UNLIMITED.history(),
        }
    }

    /// Limits the history to `bytes_max` bytes. Beyond that size, the oldest part of the period is dropped.
    pub(super) fn within(self, bytes_max: usize) -> Self {
        Collector { bytes_max, ..self }
    }

    /// Returns the start of the history's period. Older decisions are ignored.
    pub(super) fn begins(&self) -> Time {
        self.history.from
    }

    pub(super) fn is_large(&self) -> bool {
        self.bytes > 1 << 20
    }

    pub fn add(&mut self, decision: &Decision) {
        if let Some(encoded) = &decision.silence {
            self.add_silence(encoded, decision);
            return;
        }

        let at = decision.log.map_or(decision.at, |log| log.at);
        let is_for_it = self.query.receiver.as_ref().is_none_or(|receiver| receiver.is_match(&decision.receiver));
        if decision.last.max(at) < self.history.from || at > self.history.until || !is_for_it {
            return;
        }

        let is_wanted = |alert: &&Alert| {
            self.query.fingerprint.is_none_or(|wanted| wanted == alert.fingerprint)
                && self.query.matches(alert.labels.as_ref().unwrap_or(&decision.group.labels))
        };
        let alerts: Vec<&Alert> = decision.alerts.iter().filter(is_wanted).collect();
        let may_be_unlisted = decision.omitted() > 0 && (alerts.is_empty() || self.query.fingerprint.is_none());
        if may_be_unlisted && !self.history.gaps.contains(&Gap::Unlisted) {
            self.history.gaps.push(Gap::Unlisted);
        }

        for alert in &alerts {
            self.add_alert(decision, alert);
        }
        if decision.why == Why::NeverDelivered {
            self.add_never_delivered(decision, at, &alerts);
        }
        if matches!(decision.outcome, Outcome::Notified | Outcome::Failed) || decision.is_peer_notification() {
            self.add_attempt(decision, at, &alerts);
        }

        if self.bytes > self.bytes_max {
            self.make_room();
        }
    }

    fn add_silence(&mut self, encoded: &[u8], decision: &Decision) {
        self.bytes -= self.silences.bytes;
        self.silences.add(encoded, decision);
        if self.silences.bytes > self.bytes_max / 4 {
            self.silences.make_room(self.history.until);
        }
        self.bytes += self.silences.bytes;
    }

    fn add_alert(&mut self, decision: &Decision, alert: &Alert) {
        let timeline = self.history.alerts.entry(alert.fingerprint).or_insert_with(|| {
            let labels = alert.labels.as_ref().unwrap_or(&decision.group.labels).clone();
            self.bytes += footprint::alert(&labels);
            AlertTimeline {
                labels,
                firings: Vec::with_capacity(1),
                bare_ends: Vec::new(),
                mutes: Vec::new(),
                receivers: Vec::with_capacity(1),
            }
        });

        match timeline.receivers.iter_mut().find(|(receiver, _)| *receiver == decision.receiver) {
            Some((_, last)) => *last = decision.last.max(*last),
            None => {
                self.bytes += footprint::RECEIVER;
                timeline.receivers.push((Arc::clone(&decision.receiver), decision.last));
            }
        }

        let is_exact = alert.starts_at.is_some();
        let end = if is_exact { alert.ends_at } else { (alert.status == Status::Resolved).then_some(decision.at) };
        let firing = Firing { start: alert.starts_at.unwrap_or(decision.at), end, last_seen: decision.last, is_exact };
        let list = if firing.is_bare_end() { &mut timeline.bare_ends } else { &mut timeline.firings };
        match list.binary_search_by_key(&firing.start, |known| known.start) {
            Ok(index) => list[index].absorb(firing),
            Err(index) => {
                self.bytes += footprint::FIRING;
                list.insert(index, firing);
            }
        }

        if end.is_some() || alert.notified {
            return;
        }
        let Some(by) = &alert.muted else { return };

        let is_same = |mute: &&mut Mute| {
            mute.receiver == decision.receiver
                && mute.by == *by
                && mute.from - PAUSE <= decision.last
                && decision.at <= mute.last + PAUSE
        };
        if let Some(mute) = timeline.mutes.iter_mut().rev().find(is_same) {
            mute.from = mute.from.min(decision.at);
            mute.last = mute.last.max(decision.last);
        } else {
            self.bytes += footprint::mute(by);
            if timeline.mutes.is_empty() {
                timeline.mutes.reserve_exact(1);
            }
            timeline.mutes.push(Mute {
                from: decision.at,
                last: decision.last,
                receiver: Arc::clone(&decision.receiver),
                by: Arc::clone(by),
            });
        }
    }

    fn target(&mut self, decision: &Decision) -> Option<Arc<Target>> {
        let integration = decision.integration.clone()?;
        let target = Target {
            receiver: Arc::clone(&decision.receiver),
            integration,
            group_key: Arc::clone(&decision.group.key),
        };

        if let Some(known) = self.targets.get(&target) {
            return Some(Arc::clone(known));
        }

        self.bytes += footprint::target(&target);
        let target = Arc::new(target);
        self.targets.insert(Arc::clone(&target));
        Some(target)
    }

    fn add_never_delivered(&mut self, decision: &Decision, at: Time, alerts: &[&Alert]) {
        let Some(target) = self.target(decision) else { return };

        self.bytes += alerts.len() * footprint::NEVER_DELIVERED;
        self.history.never_delivered.extend(alerts.iter().map(|alert| NeverDelivered {
            at,
            target: Arc::clone(&target),
            alert: alert.fingerprint,
            start: alert.starts_at.unwrap_or(at),
        }));
    }

    /// Adds `decision` to the history as a sent notification or as a failed attempt. `alerts` are those of its alerts
    /// that match the query. Nothing is added if none of them was in the message.
    fn add_attempt(&mut self, decision: &Decision, at: Time, alerts: &[&Alert]) {
        let sent_as = |status| -> Box<[Fingerprint]> {
            let sent = alerts.iter().filter(|alert| alert.notified && alert.status == status);
            sent.map(|alert| alert.fingerprint).collect()
        };
        let firing = sent_as(Status::Firing);
        let resolved = sent_as(Status::Resolved);
        if firing.is_empty() && resolved.is_empty() {
            return;
        }

        let Some(target) = self.target(decision) else { return };
        let error = decision.attempt.as_ref().and_then(|attempt| attempt.error.as_deref()).map(Box::<str>::from);

        if decision.outcome == Outcome::Failed {
            let failure = Failure {
                from: at,
                last: decision.last,
                target,
                attempts: decision.count,
                error: error.unwrap_or_else(|| "no answer".into()),
                alerts: [&*firing, &*resolved].concat(),
                resolved: resolved.into(),
                delivered_before: Vec::new(),
                delivered_at: None,
            };
            self.bytes += footprint::failure(&failure);
            self.history.failures.push(failure);
            return;
        }

        let sending_node =
            if decision.is_peer_notification() { decision.claim.as_ref().map(|claim| &claim.holder) } else { None };
        let is_unfiltered =
            self.query.fingerprint.is_none() && self.query.matchers.is_empty() && self.query.words.is_empty();
        let unlisted_may_fire = is_unfiltered && decision.omitted() > 0 && decision.totals.firing > 0;
        let mut cut: Box<[Fingerprint]> =
            alerts.iter().map(|alert| alert.fingerprint).filter(|alert| decision.cut.contains(alert)).collect();
        cut.sort_unstable();

        let notified = Notified {
            at,
            target,
            node: Arc::clone(sending_node.unwrap_or(&decision.node)),
            why: decision.why,
            is_firing: firing.iter().any(|alert| cut.binary_search(alert).is_err()) || unlisted_may_fire,
            firing,
            resolved,
            cut,
            is_shortened: decision.attempt.as_ref().is_some_and(|attempt| attempt.is_shortened()),
            took: decision.attempt.as_ref().map(|attempt| attempt.took),
            degradation: error,
            silence_ended: decision.silence_ended.clone(),
            is_recorded_by_peer: sending_node.is_some(),
        };

        self.bytes += footprint::notification(&notified);
        self.history.notifications.push(notified);
    }

    /// Sorts the notifications and removes duplicates, which arise because several nodes log the same notification. The
    /// sending node's entry is kept if there is one. Otherwise the entry with the most alerts is kept, since a peer
    /// logs only the alerts that it still had.
    fn dedup_notifications(&mut self) {
        let all = &mut self.history.notifications;
        all.sort_unstable_by(|a, b| a.at.cmp(&b.at).then_with(|| a.order().cmp(&b.order())));
        all.dedup_by(|other, kept| other.is_recorded_by_peer && other.at == kept.at && other.target == kept.target);
    }

    /// Shrinks the history until at least an eighth of its memory limit is free. It first removes duplicate
    /// notifications, and then the oldest events.
    fn make_room(&mut self) {
        self.dedup_notifications();
        self.count_bytes();

        while self.bytes > self.bytes_max / 8 * 7
            && let Some(last) = self.end_of_oldest_events()
        {
            self.cut(last + TimeDelta::microseconds(1));
            self.count_bytes();
        }
    }

    fn count_bytes(&mut self) {
        let targets: usize = self.targets.iter().map(|target| footprint::target(target)).sum();
        self.bytes = footprint::history(&self.history) + targets + self.silences.bytes;
    }

    /// Returns the cut-off time for dropping the oldest sixteenth of the history's firings, notifications and failures.
    /// `None` if the history has none.
    fn end_of_oldest_events(&self) -> Option<Time> {
        let MergedHistory { alerts, notifications, failures, .. } = &self.history;
        let firings = alerts.values().flat_map(|timeline| timeline.firings.iter().chain(&timeline.bare_ends));
        let mut times: Vec<Time> = firings.map(|firing| firing.last_seen).collect();
        times.extend(notifications.iter().map(|notified| notified.at));
        times.extend(failures.iter().map(|failure| failure.last));

        times.sort_unstable();
        times.get(times.len() / 16).copied()
    }

    /// Drops the events that ended before `from`, and notes that the history was too large.
    fn cut(&mut self, from: Time) {
        let history = &mut self.history;
        history.notifications.retain(|notified| notified.at >= from);
        history.failures.retain(|failure| failure.last >= from);
        history.never_delivered.retain(|lost| lost.at >= from);
        history.alerts.retain(|_, timeline| {
            timeline.firings.retain(|firing| firing.last_seen >= from);
            timeline.bare_ends.retain(|end| end.last_seen >= from);
            timeline.mutes.retain(|mute| mute.last >= from);
            timeline.receivers.retain(|(_, last)| *last >= from);
            !timeline.firings.is_empty() || !timeline.bare_ends.is_empty()
        });
        self.targets.retain(|target| Arc::strong_count(target) > 1);

        history.from = from.max(history.from);
        if !history.gaps.contains(&Gap::TooLarge) {
            history.gaps.push(Gap::TooLarge);
        }
    }

    /// Removes duplicates, joins the log entries about the same firing or series of failures, and returns the history.
    ///
    /// `nodes` says which nodes answered and how far back their logs reach, so that the history can state what it
    /// lacks. If `nodes` is empty, no node counts as missing.
    #[must_use]
    pub fn finish(mut self, nodes: &[NodeAnswer]) -> MergedHistory {
        self.dedup_notifications();
        let mut history = self.history;
        history.silences = self.silences.finish();
        history.note_gaps(nodes);
        history.notifications.retain(|notified| notified.at >= history.from);

        for timeline in history.alerts.values_mut() {
            timeline.firings = joined(&timeline.firings);
            end_open_firings(timeline);
        }

        let mut by_target: HashMap<*const Target, Vec<usize>> = HashMap::new();
        for (index, notified) in history.notifications.iter().enumerate() {
            by_target.entry(Arc::as_ptr(&notified.target)).or_default().push(index);
        }

        let mut failures = joined_failures(std::mem::take(&mut history.failures), &history.notifications, &by_target);
        for failure in &mut failures {
            failure.delivered_before = delivered_before(failure, &history, &by_target);
        }
        history.failures = failures;
        history.never_delivered =
            dedup_never_delivered(std::mem::take(&mut history.never_delivered), &history, &by_target);
        history
    }
}

impl Target {
    fn order(&self) -> impl Ord {
        (&self.receiver, &self.integration, &self.group_key)
    }
}

impl Notified {
    /// Returns the key for sorting notifications with the same time. Among duplicates, the sending node's entry sorts
    /// first, followed by the entries with the most alerts.
    fn order(&self) -> impl Ord {
        let size = (self.firing.len(), self.resolved.len());
        (self.target.order(), self.is_recorded_by_peer, Reverse(size), &self.node, &self.firing, &self.resolved)
    }
}

impl Firing {
    /// Merges `other` into `self`, where both describe the same period in which an alert fired. The more recent
    /// observation decides the end time. One exception: "still firing" replaces a known end only if it was observed
    /// more than [`STALE`] later, since a node may learn of the end late.
    fn absorb(&mut self, other: Firing) {
        let weight = |firing: &Firing| firing.last_seen + if firing.end.is_some() { STALE } else { TimeDelta::zero() };
        let end = if weight(&other) > weight(self) { other.end } else { self.end };
        *self = Firing { end, last_seen: self.last_seen.max(other.last_seen), ..*self };
    }
}

/// Merges entries that describe the same firing of an alert although their start times differ. This happens because two
/// Prometheus replicas report different starts, and older releases logged none. `sorted` is ordered by start.
fn joined(sorted: &[Firing]) -> Vec<Firing> {
    let mut all: Vec<Firing> = Vec::with_capacity(sorted.len());
    for firing in sorted {
        match all.last_mut() {
            Some(last) if firing.is_exact && firing.start < last.end.unwrap_or(last.last_seen) => last.absorb(*firing),
            Some(last) if !firing.is_exact && (last.end.is_none() || firing.end.is_some()) => {
                last.end = last.end.or(firing.end);
                last.last_seen = firing.last_seen;
            }
            _ => all.push(*firing),
        }
    }

    all
}

/// Ends each firing that has no end on record with the first bare end after it. A second post of an end replaces the
/// alert's start, so a flush that comes after both records only that post.
fn end_open_firings(timeline: &mut AlertTimeline) {
    for end in &timeline.bare_ends {
        // The log has whole seconds, so a firing with the same start may have come before this end or after it.
        let earlier = timeline.firings.partition_point(|firing| firing.start < end.start);
        let mut candidates = timeline.firings.iter_mut().skip(earlier.saturating_sub(1)).take(2);

        if let Some(open) = candidates.find(|firing| firing.end.is_none() && firing.start <= end.start) {
            open.absorb(*end);
        }
    }
}

/// Removes duplicates from `all`, the alerts that ended before they could be delivered, so that one entry remains for
/// each firing and destination. Also removes the alerts that some node did deliver.
///
/// This is needed because every node logs the alerts that it gives up on, even a node that was partitioned while
/// another one delivered them.
fn dedup_never_delivered(
    mut all: Vec<NeverDelivered>,
    history: &MergedHistory,
    by_target: &HashMap<*const Target, Vec<usize>>,
) -> Vec<NeverDelivered> {
    all.sort_by(|a, b| (a.at, a.target.order()).cmp(&(b.at, b.target.order())));

    let mut seen = HashSet::new();
    all.retain_mut(|lost| {
        let Some(timeline) = history.alerts.get(&lost.alert) else { return false };
        // The alert did fire, even if the period has only its end.
        let Some(firing) = timeline.firing_at(lost.start).or(timeline.bare_ends.first()) else { return false };
        lost.start = firing.start;

        let indices = by_target.get(&Arc::as_ptr(&lost.target)).map(Vec::as_slice).unwrap_or_default();
        let first = indices.partition_point(|index| history.notifications[*index].at < firing.start);
        let later = indices[first..].iter().map(|index| &history.notifications[*index]);
        let mut during =
            later.take_while(|sent| sent.at <= lost.at + STALE && timeline.firing_at(sent.at) == Some(firing));

        let is_first = seen.insert((Arc::as_ptr(&lost.target), lost.alert, lost.start));
        is_first && !during.any(|sent| sent.firing.contains(&lost.alert))
    });
    all
}

/// Merges consecutive `failures` for the same integration and group into one series, unless a successful notification
/// or a long pause lies between them. Sets a series' `delivered_at` if a retry succeeded.
fn joined_failures(
    mut failures: Vec<Failure>,
    notifications: &[Notified],
    by_target: &HashMap<*const Target, Vec<usize>>,
) -> Vec<Failure> {
    failures.sort_by(|a, b| (a.from, a.target.order()).cmp(&(b.from, b.target.order())));
    let next = |failure: &Failure| {
        let indices = by_target.get(&Arc::as_ptr(&failure.target))?;
        let first = indices.partition_point(|index| notifications[*index].at < failure.from);
        indices.get(first).map(|index| &notifications[*index])
    };

    let mut all = Vec::<Failure>::new();
    let mut open = HashMap::new();
    for failure in failures {
        let before = open.get(&Arc::as_ptr(&failure.target)).and_then(|index: &usize| all.get_mut(*index));
        if let Some(run) = before
            && failure.from - run.last < PAUSE
            && next(run).is_none_or(|next| next.at >= failure.from)
        {
            run.last = run.last.max(failure.last);
            run.attempts = run.attempts.saturating_add(failure.attempts);
            run.error = failure.error;
            for (all, more) in [(&mut run.alerts, failure.alerts), (&mut run.resolved, failure.resolved)] {
                all.extend(more);
                all.sort_unstable();
                all.dedup();
            }
        } else {
            open.insert(Arc::as_ptr(&failure.target), all.len());
            all.push(failure);
        }
    }

    for run in &mut all {
        let has_them =
            |next: &&Notified| next.firing.iter().chain(&next.resolved).any(|alert| run.alerts.contains(alert));
        run.delivered_at = next(run).filter(has_them).map(|next| next.at).filter(|at| *at - run.last < PAUSE);
    }
    all
}

/// Returns which alerts in `failure`, a series of failed attempts to notify, had already reached the integration as
/// firing in an earlier notification.
fn delivered_before(
    failure: &Failure,
    history: &MergedHistory,
    by_target: &HashMap<*const Target, Vec<usize>>,
) -> Vec<Fingerprint> {
    let all = &history.notifications;
    let indices = by_target.get(&Arc::as_ptr(&failure.target)).map(Vec::as_slice).unwrap_or_default();
    let earlier = &indices[..indices.partition_point(|index| all[*index].at <= failure.from)];

    let was_delivered = |alert: &Fingerprint| {
        let Some(firing) = history.alerts.get(alert).and_then(|timeline| timeline.firing_at(failure.last)) else {
            return false;
        };
        let mut of_firing = earlier.iter().rev().map(|index| &all[*index]).take_while(|sent| sent.at >= firing.start);
        of_firing.any(|sent| sent.firing.contains(alert) && !sent.has_cut(*alert))
    };
    failure.alerts.iter().copied().filter(was_delivered).collect()
}
