//! Builds a [`MergedHistory`] from the records of all nodes. The firings come first, then their outcomes, and then the
//! decisions. The nodes may take turns, but each one's records come in their order.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashSet},
    sync::Arc,
};

use chrono::TimeDelta;

use super::{
    AlertTimeline, Attempts, Fallback, Firing, Gap, MergedHistory, Mute, NeverDelivered, Notified, Target,
    failures::Deliveries,
    fallbacks::Alarm,
    firings::{self, Piece},
    footprint,
    mutes::Mutes,
    silences,
};
use crate::{
    alert::{Fingerprint, FingerprintMap, Labels},
    base::{clock::Time, durations::NETWORK_DELAY, memory_plan::MemoryPlan},
    history::decision_log::{
        Alert, Answered, Beyond, Break, BreakCause, Claim, Decision, Fact, NodeAnswer, Outcome, Query, Record,
        SharedOutcome, Stamp, Status, Why,
    },
    state::alert_store::FiringNote,
};

pub struct Collector {
    query: Query,
    now: Time,
    history: MergedHistory,
    targets: HashSet<Arc<Target>>,
    /// The nodes that have recorded firings.
    nodes: Vec<Arc<str>>,
    /// The nodes that have sent a notification of the period, that were to, or that have gone since.
    named: BTreeSet<Arc<str>>,
    /// The nodes that have not answered one of the questions.
    silent: BTreeSet<Arc<str>>,
    /// The records of firings, until they are joined.
    pieces: FingerprintMap<Vec<Piece>>,
    has_firings: bool,
    /// By alert, the firings that only flushes show, sorted by start.
    inferred: FingerprintMap<Vec<Firing>>,
    mutes: FingerprintMap<Mutes>,
    attempts: Vec<(Arc<Target>, Attempts)>,
    alarms: Vec<Alarm>,
    silences: silences::Records,
    /// The estimated size of the history in bytes. Each added record increases it, and it is counted afresh when it
    /// exceeds `bytes_max`.
    bytes: usize,
    bytes_max: usize,
}

impl Collector {
    #[must_use]
    pub fn new(query: &Query, now: Time) -> Self {
        let until = query.until.map_or(now, |until| until.min(now));
        let from = query.since.unwrap_or(Time::UNIX_EPOCH).min(until);
        let bytes_max = MemoryPlan::UNLIMITED.history();
        Collector {
            query: query.clone(),
            now,
            history: MergedHistory { from, until, now, ..MergedHistory::default() },
            targets: HashSet::new(),
            nodes: Vec::new(),
            named: BTreeSet::new(),
            silent: BTreeSet::new(),
            pieces: FingerprintMap::default(),
            has_firings: false,
            inferred: FingerprintMap::default(),
            mutes: FingerprintMap::default(),
            attempts: Vec::new(),
            alarms: Vec::new(),
            silences: silences::Records::within(bytes_max),
            bytes: 0,
            bytes_max,
        }
    }

    /// Limits the history to `bytes_max` bytes. Beyond that size, the oldest part of the period is dropped.
    pub(super) fn within(self, bytes_max: usize) -> Self {
        Collector { bytes_max, silences: silences::Records::within(bytes_max), ..self }
    }

    /// Returns the start of the history's period.
    pub(super) fn begins(&self) -> Time {
        self.history.from
    }

    pub(super) fn is_large(&self) -> bool {
        self.bytes > 1 << 20
    }

    /// Returns the start of the firing that `decision` has as `alert`.
    #[must_use]
    pub fn start_of(&self, decision: &Decision, alert: &Alert) -> Time {
        let recorded = self.history.alerts.get(&alert.fingerprint).map_or(&[][..], |timeline| &timeline.firings);
        let start = firings::covering(recorded, decision, alert).map(|index| recorded[index].start);
        start.or(alert.starts_at).unwrap_or(decision.at)
    }

    pub fn add_record(&mut self, record: &Record) {
        let (stamp, fact) = match record {
            Record::Decision(decision) => return self.add(decision),
            Record::Fact(stamp, fact) => (stamp, fact),
        };

        match fact {
            Fact::Firing(note, receivers) => self.add_firing(stamp, note, receivers),
            Fact::Outcomes(all) => all.iter().for_each(|shared| self.add_outcome(shared)),
            Fact::Break(it) => self.history.coverage.breaks.push((Arc::clone(&stamp.node), *it)),
            Fact::Departure { peer, address } => {
                // The decisions about one alert name the nodes that had to do with it.
                self.named.extend(self.query.fingerprint.is_none().then(|| Arc::clone(peer)));
                self.history.addresses.extend(address.clone().map(|address| (Arc::clone(peer), address)));
            }
            Fact::Reload => self.history.reloads.push((stamp.at, Arc::clone(&stamp.node))),
            Fact::Silence(silence) => {
                self.bytes -= self.silences.bytes;
                self.silences.add(silence, self.history.until, None);
                self.bytes += self.silences.bytes;
            }
        }
    }

    fn add_firing(&mut self, record: &Stamp, note: &FiringNote, receivers: &[Arc<str>]) {
        if Some(note.learned) <= self.history.coverage.dropped_until {
            return;
        }

        // By a peer's clock, a post that came just before the question may come after it.
        let latest = note.stage.end().unwrap_or(note.start);
        if self.query.until.is_none() && latest - self.now <= NETWORK_DELAY {
            self.history.until = self.history.until.max(latest);
        }

        let node = self.nodes.iter().position(|known| *known == record.node).unwrap_or_else(|| {
            self.nodes.push(Arc::clone(&record.node));
            self.nodes.len() - 1
        });
        let pieces = self.pieces.entry(note.fingerprint).or_insert_with(|| Vec::with_capacity(1));
        let before = pieces.len();
        let is_chosen = receivers.iter().any(|receiver| self.query.wants_receiver(receiver));
        firings::add(pieces, node, record.at, note, is_chosen);
        self.bytes += (pieces.len() - before) * footprint::PIECE;

        for receiver in receivers {
            if self.query.wants_receiver(receiver) {
                self.add_receiver(note.fingerprint, &note.labels, receiver, note.stage.end().unwrap_or(note.last_post));
            }
        }

        // The rest is left to the notifications.
        while self.bytes > self.bytes_max / 8 * 5 && !self.pieces.is_empty() {
            self.drop_oldest_firings();
        }
    }

    fn drop_oldest_firings(&mut self) {
        let mut times = Vec::from_iter(self.pieces.values().flatten().map(|piece| piece.learned));
        times.sort_unstable();
        let until = times.get(times.len() / 8).copied();

        self.pieces.retain(|_, pieces| {
            pieces.retain(|piece| Some(piece.learned) > until);
            !pieces.is_empty()
        });
        self.history.alerts.retain(|alert, _| self.pieces.contains_key(alert));
        self.history.coverage.dropped_until = until;
        self.count_bytes();
    }

    /// Selects the records from before the period that may correct a firing in it.
    pub(super) fn doubtful_firings(&self) -> Option<Beyond> {
        let from = |pieces: &[Piece]| firings::doubtful_from(pieces, self.history.from);
        Beyond::of(self.pieces.iter().filter_map(|(alert, pieces)| Some((*alert, from(pieces)?))))
    }

    /// Joins the records of firings, once `nodes` have given them all.
    pub(super) fn join_firings(&mut self, nodes: &[NodeAnswer]) {
        let recording = nodes.iter().filter_map(|node| Some((Arc::clone(&node.node), node.reach.firings?)));
        self.history.coverage.nodes = recording.collect();
        self.history.coverage.outcomes_from =
            nodes.iter().filter_map(|node| Some(node.reach.firings?.max(node.reach.outcomes?))).min();
        self.note_answers(nodes);
        self.has_firings = true;

        for (alert, pieces) in std::mem::take(&mut self.pieces) {
            let mut joined = firings::join(&pieces);
            joined.retain(|firing| firing.is_chosen && self.history.may_overlap(firing));
            joined.shrink_to_fit();

            match self.history.alerts.get_mut(&alert) {
                Some(timeline) if !joined.is_empty() => timeline.firings = joined,
                _ => drop(self.history.alerts.remove(&alert)),
            }
        }
        self.count_bytes();
    }

    /// Notes which of `nodes` have not answered one of the questions, or have found a damaged file for it.
    pub(super) fn note_answers(&mut self, nodes: &[NodeAnswer]) {
        for NodeAnswer { node, state, reach, .. } in nodes {
            self.silent.extend((*state == Answered::No).then(|| Arc::clone(node)));
            if let Some((from, until)) = reach.damaged {
                self.history.coverage.breaks.push((Arc::clone(node), Break { cause: BreakCause::Lost, from, until }));
            }
        }
    }

    /// Selects all records about the alerts with a firing that began before `time`.
    pub(super) fn firings_before(&self, time: Time) -> Option<Beyond> {
        let starts = self.history.alerts.iter().filter_map(|(alert, it)| Some((*alert, it.firings.first()?.start)));
        Beyond::of(starts.filter(|(_, start)| *start < time))
    }

    fn add_outcome(&mut self, shared: &SharedOutcome) {
        if !self.query.wants_receiver(&shared.outcome.receiver) {
            return;
        }

        for firing in &shared.firings {
            let Some(timeline) = self.history.alerts.get_mut(&firing.alert) else { continue };
            let before = timeline.outcomes.len();
            timeline.add_outcome(firing.at, &shared.outcome, self.history.coverage.outcomes_from);
            self.bytes += (timeline.outcomes.len() - before) * footprint::OUTCOME;
        }
        if self.bytes > self.bytes_max {
            self.make_room();
        }
    }

    pub fn add(&mut self, decision: &Decision) {
        if !self.query.wants_receiver(&decision.receiver) {
            return;
        }

        let at = decision.log.map_or(decision.at, |log| log.at);
        let is_in_period = self.history.from <= decision.last.max(at) && at <= self.history.until;
        let is_wanted = |alert: &&Alert| {
            self.query.fingerprint.is_none_or(|wanted| wanted == alert.fingerprint)
                && self.query.matches(alert.labels.as_ref().unwrap_or(&decision.group.labels))
        };
        let alerts: Vec<&Alert> = decision.alerts.iter().filter(is_wanted).collect();
        let lacks_some = decision.omitted() > 0 && (alerts.is_empty() || self.query.fingerprint.is_none());
        if lacks_some && is_in_period && !self.history.gaps.contains(&Gap::Unlisted) {
            self.history.gaps.push(Gap::Unlisted);
        }

        for alert in &alerts {
            self.add_alert(decision, alert, is_in_period);
        }
        self.add_alarms(decision, at);

        if is_in_period {
            let holder = decision.claim.iter().map(|claim| &claim.holder);
            self.named.extend(holder.chain(&decision.order).filter(|_| at >= self.history.from).cloned());
            if decision.why == Why::NeverDelivered {
                self.add_never_delivered(decision, at, &alerts);
            }
            if matches!(decision.outcome, Outcome::Notified | Outcome::Failed) || decision.is_peer_notification() {
                self.add_attempt(decision, at, &alerts);
            }
        }

        if self.bytes > self.bytes_max {
            self.make_room();
        }
    }

    fn add_receiver(&mut self, alert: Fingerprint, labels: &Labels, receiver: &Arc<str>, at: Time) {
        let timeline = self.history.alerts.entry(alert).or_insert_with(|| {
            self.bytes += footprint::alert(labels);
            AlertTimeline::of(labels.clone())
        });

        match timeline.receivers.iter_mut().find(|(known, _)| known == receiver) {
            Some((_, last)) => *last = at.max(*last),
            None => {
                self.bytes += footprint::RECEIVER;
                timeline.receivers.reserve_exact(1);
                timeline.receivers.push((Arc::clone(receiver), at));
            }
        }
    }

    fn add_alert(&mut self, decision: &Decision, alert: &Alert, is_in_period: bool) {
        if is_in_period {
            let labels = alert.labels.as_ref().unwrap_or(&decision.group.labels);
            self.add_receiver(alert.fingerprint, labels, &decision.receiver, decision.last);
        } else if !self.query.fallbacks {
            return;
        }

        let Some(timeline) = self.history.alerts.get_mut(&alert.fingerprint) else { return };

        let mut spans = Vec::new();
        let is_repeated_in =
            |it: &Firing| decision.count > 1 && decision.at < it.learned && it.learned <= decision.last;
        let first = firings::covering(&timeline.firings, decision, alert);
        if let Some(first) = first.or_else(|| timeline.firings.iter().position(is_repeated_in)) {
            // An alert that expires and goes on between two flushes looks the same at both.
            let repeated =
                timeline.firings[first + 1..].iter().take_while(|it| decision.count > 1 && it.learned <= decision.last);
            let last = first + repeated.count();
            for firing in &mut timeline.firings[first..=last] {
                // After a restart, a flush has only what the disk had.
                let is_live = || !self.history.coverage.has_start_between(firing.last_seen, decision.at);
                if !firing.is_running && firing.end.is_none() && is_live() {
                    firing.end = alert.ends_at.filter(|end| *end >= firing.start);
                    firing.last_seen = firing.last_seen.max(firing.end.unwrap_or(decision.last));
                }

                let from = if is_repeated_in(firing) { firing.learned } else { decision.at };
                let last = firing.end.map_or(decision.last, |end| last_made_by(decision, end).max(from).min(end));
                spans.push((firing.start, from, last));
            }
        } else if is_in_period && let Some(start) = self.infer(decision, alert) {
            spans.push((start, decision.at, decision.last));
        }

        if alert.status == Status::Resolved || alert.ends_at.is_some() {
            return;
        }
        let Some(by) = alert.muted.as_ref().filter(|_| !alert.notified) else {
            if let Some(mutes) = self.mutes.get_mut(&alert.fingerprint) {
                mutes.add_clear(decision);
            }
            return;
        };
        for (firing, from, last) in spans.into_iter().filter(|(_, from, last)| from <= last) {
            let mute = Mute { from, last, receiver: Arc::clone(&decision.receiver), by: Arc::clone(by), firing };
            if self.mutes.entry(alert.fingerprint).or_default().add(mute, &decision.node) {
                self.bytes += footprint::mute(by);
            }
        }
    }

    /// Takes `alert` for a firing, unless a node would have recorded one. Returns its start.
    fn infer(&mut self, decision: &Decision, alert: &Alert) -> Option<Time> {
        let coverage = &self.history.coverage;
        let firing = firings::inferred(decision, alert)?;
        if coverage.is_recorded(firing.end.unwrap_or(decision.at)) && Some(firing.start) > coverage.dropped_until {
            return None;
        }

        let known = self.inferred.entry(alert.fingerprint).or_insert_with(|| Vec::with_capacity(1));
        match known.binary_search_by_key(&firing.start, |known| known.start) {
            Ok(index) => known[index].absorb(&firing),
            Err(index) => {
                self.bytes += footprint::FIRING;
                known.insert(index, firing);
            }
        }
        Some(firing.start)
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

    fn add_alarms(&mut self, decision: &Decision, at: Time) {
        for reported in decision.reported.iter().filter(|reported| !decision.cut.contains(&reported.alarm)) {
            let alarm = decision.alerts.iter().find(|alert| alert.fingerprint == reported.alarm);
            let Some((alarm, target)) = alarm.zip(self.target(decision)) else { continue };

            let labels = alarm.labels.clone().unwrap_or_default();
            let message = Fallback { at, target, node: Arc::clone(sender(decision)), alerts: Vec::new() };
            self.bytes += footprint::alarm(&labels);
            self.alarms.push(Alarm {
                message,
                reported: reported.clone(),
                labels,
                start: alarm.starts_at.unwrap_or(at),
            });
        }
    }

    fn add_never_delivered(&mut self, decision: &Decision, at: Time, alerts: &[&Alert]) {
        let Some(target) = self.target(decision) else { return };

        self.bytes += alerts.len() * footprint::NEVER_DELIVERED;
        for alert in alerts {
            let start = self.start_of(decision, alert);
            let lost = NeverDelivered { at, target: Arc::clone(&target), alert: alert.fingerprint, start };
            self.history.never_delivered.push(lost);
        }
    }

    /// Adds `decision` to the history as a sent notification or as failed attempts. `alerts` are those of its alerts
    /// that match the query. Nothing is added if none of them was in the message.
    fn add_attempt(&mut self, decision: &Decision, at: Time, alerts: &[&Alert]) {
        let sent_as = |status| -> Box<[Fingerprint]> {
            let sent = alerts.iter().filter(|alert| alert.notified && alert.status == status);
            sent.map(|alert| alert.fingerprint).collect()
        };
        let firing = sent_as(Status::Firing);
        let mut resolved = sent_as(Status::Resolved);
        if firing.is_empty() && resolved.is_empty() {
            return;
        }

        let Some(target) = self.target(decision) else { return };
        let error = decision.attempt.as_ref().and_then(|attempt| attempt.error.as_deref());

        if decision.outcome == Outcome::Failed {
            let Some((from, last, count)) = decision.made_between(self.history.from, self.history.until) else {
                return;
            };
            let mut alerts = [&*firing, &*resolved].concat().into_boxed_slice();
            alerts.sort_unstable();
            resolved.sort_unstable();

            let attempts = Attempts { from, last, count, error: error.unwrap_or("no answer").into(), alerts, resolved };
            self.bytes += footprint::attempts(&attempts);
            self.attempts.push((target, attempts));
            return;
        }

        let is_unfiltered =
            self.query.fingerprint.is_none() && self.query.matchers.is_empty() && self.query.words.is_empty();
        let unlisted_may_fire = is_unfiltered && decision.omitted() > 0 && decision.totals.firing > 0;
        let mut cut: Box<[Fingerprint]> =
            alerts.iter().map(|alert| alert.fingerprint).filter(|alert| decision.cut.contains(alert)).collect();
        cut.sort_unstable();

        let notified = Notified {
            at,
            target,
            node: Arc::clone(sender(decision)),
            why: decision.why,
            is_firing: firing.iter().any(|alert| cut.binary_search(alert).is_err()) || unlisted_may_fire,
            firing,
            resolved,
            cut,
            is_shortened: decision.attempt.as_ref().is_some_and(|attempt| attempt.is_shortened()),
            took: decision.attempt.as_ref().map(|attempt| attempt.took),
            degradation: error.map(Box::from),
            silence_ended: decision.silence_ended.clone(),
            is_recorded_by_peer: decision.is_peer_notification() && decision.claim.is_some(),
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
            self.drop_before(last + TimeDelta::microseconds(1));
            self.count_bytes();
        }
    }

    fn count_bytes(&mut self) {
        self.bytes = footprint::history(&self.history)
            + self.targets.iter().map(|target| footprint::target(target)).sum::<usize>()
            + self.pieces.values().map(Vec::len).sum::<usize>() * footprint::PIECE
            + self.inferred.values().map(Vec::len).sum::<usize>() * footprint::FIRING
            + self.mutes.values().flat_map(Mutes::iter).map(|mute| footprint::mute(&mute.by)).sum::<usize>()
            + self.attempts.iter().map(|(_, attempts)| footprint::attempts(attempts)).sum::<usize>()
            + self.alarms.iter().map(|alarm| footprint::alarm(&alarm.labels)).sum::<usize>()
            + self.silences.bytes;
    }

    /// Returns the cut-off time for dropping the oldest sixteenth of the history's alerts, firings, notifications and
    /// failures. `None` if the history has none. [`Self::drop_before`] must drop each of them at its time here, or the
    /// search for room never ends.
    fn end_of_oldest_events(&self) -> Option<Time> {
        let MergedHistory { alerts, notifications, .. } = &self.history;
        let inferred = self.inferred.values().flatten();
        let firings = alerts.values().flat_map(|timeline| &timeline.firings).chain(inferred);

        let mut times: Vec<Time> = firings.filter(|it| !it.is_running).map(|firing| firing.last_seen).collect();
        times.extend(alerts.values().flat_map(|timeline| &timeline.receivers).map(|(_, last)| *last));
        times.extend(notifications.iter().map(|notified| notified.at));
        times.extend(self.attempts.iter().map(|(_, attempts)| attempts.last));
        times.extend(self.alarms.iter().map(|alarm| alarm.message.at));

        times.sort_unstable();
        times.get(times.len() / 16).copied()
    }

    /// Drops all that was last seen before `from`, and notes that the history was too large.
    fn drop_before(&mut self, from: Time) {
        let history = &mut self.history;
        history.notifications.retain(|notified| notified.at >= from);
        history.never_delivered.retain(|lost| lost.at >= from);
        self.attempts.retain(|(_, attempts)| attempts.last >= from);
        self.alarms.retain(|alarm| alarm.message.at >= from);

        history.alerts.retain(|_, timeline| {
            timeline.receivers.retain(|(_, last)| *last >= from);
            // A storm has more running firings than fit, so each goes with the last post or flush of its alert.
            let is_seen = !timeline.receivers.is_empty();
            let dropped = timeline.firings.iter().filter(|firing| firing.is_running && !is_seen);
            history.coverage.dropped_until = dropped.map(|it| it.learned).chain(history.coverage.dropped_until).max();
            timeline.retain_firings(|firing| if firing.is_running { is_seen } else { firing.last_seen >= from });
            !timeline.firings.is_empty() || !timeline.receivers.is_empty()
        });
        self.inferred.retain(|_, inferred| {
            inferred.retain(|firing| firing.last_seen >= from);
            !inferred.is_empty()
        });
        self.mutes.retain(|alert, mutes| {
            mutes.drop_before(from);
            history.alerts.contains_key(alert)
        });
        self.targets.retain(|target| Arc::strong_count(target) > 1);

        history.from = from.max(history.from).min(history.until);
        if !history.gaps.contains(&Gap::TooLarge) {
            history.gaps.push(Gap::TooLarge);
        }
    }

    /// Removes duplicates, joins the records about the same firing, mute or series of failures, and returns the history.
    ///
    /// `nodes` says which nodes answered and how far back their logs reach, so that the history can state what it
    /// lacks. If `nodes` is empty, no node counts as missing.
    #[must_use]
    pub fn finish(mut self, nodes: &[NodeAnswer]) -> MergedHistory {
        self.dedup_notifications();
        self.note_answers(nodes);
        let mut history = self.history;
        history.reloads.sort_unstable();
        history.gaps.extend(self.silences.is_cut.then_some(Gap::ManySilences));
        history.silences = self.silences.finish();
        // A peer's copy of a notification is left only if the sender's own record is missing.
        if history.notifications.iter().all(|notified| &*notified.node != Claim::UNKNOWN_HOLDER) {
            self.named.remove(Claim::UNKNOWN_HOLDER);
        }
        history.note_missing_logs(nodes, self.named, &self.silent);
        history.notifications.retain(|notified| notified.at >= history.from);

        // The records would have a firing that still runs.
        let may_run = !history.coverage.is_recorded(self.now) || history.coverage.dropped_until.is_some();
        for (alert, timeline) in &mut history.alerts {
            if let Some(inferred) = self.inferred.remove(alert) {
                timeline.add_inferred(&inferred, may_run);
            }
            timeline.mutes = self.mutes.remove(alert).map(|mutes| mutes.finish(timeline)).unwrap_or_default();
        }

        let never_delivered = std::mem::take(&mut history.never_delivered);
        let deliveries = Deliveries::of(&history);
        (history.failures, history.never_delivered) =
            (deliveries.series(self.attempts), deliveries.never_delivered(never_delivered));

        history.add_fallbacks(self.alarms);
        if self.has_firings {
            history.note_missing_records(nodes, &self.query);
        }
        for timeline in history.alerts.values_mut() {
            // Without its notifications, a firing would look like a lost page.
            timeline.retain_firings(|firing| firing.is_running || firing.last_seen >= history.from);
        }
        history.add_outcomes_of_messages();
        history
    }
}

/// Returns when `decision` was last made up to `end`. Attempts have their times, and flushes come at equal intervals.
fn last_made_by(decision: &Decision, end: Time) -> Time {
    if decision.attempt.is_some() {
        return decision.made_between(decision.at, end).map_or(decision.at, |(_, last, _)| last);
    }

    let intervals = i32::try_from(decision.count.saturating_sub(1)).unwrap_or(i32::MAX).max(1);
    let interval = (decision.last - decision.at) / intervals;
    if interval.num_milliseconds() <= 0 || !(decision.at..decision.last).contains(&end) {
        return decision.last;
    }
    end - TimeDelta::milliseconds((end - decision.at).num_milliseconds() % interval.num_milliseconds())
}

fn sender(decision: &Decision) -> &Arc<str> {
    decision.claim.as_ref().filter(|_| decision.is_peer_notification()).map_or(&decision.node, |claim| &claim.holder)
}

impl AlertTimeline {
    fn retain_firings(&mut self, is_kept: impl Fn(&Firing) -> bool) {
        self.firings.retain(is_kept);
        self.outcomes.retain(|it| self.firings.binary_search_by_key(&it.firing, |firing| firing.start).is_ok());
    }

    fn add_inferred(&mut self, inferred: &[Firing], may_run: bool) {
        firings::add_inferred(&mut self.firings, inferred);
        if let Some(last) = self.firings.last_mut().filter(|last| !last.is_recorded) {
            last.is_running = may_run && last.end.is_none();
        }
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
