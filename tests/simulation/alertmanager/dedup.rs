//! Whether an integration gets a message, and what is noted of one that it has accepted. Alertmanager compares the
//! alerts with the last entry of its notification log. The switches also look at [`Told`].

use std::collections::BTreeSet;

use super::{
    Alert, Alertmanager,
    Difference::{
        CurrentContent, EndOnce, EndsPassSilences, NewFiring, ReminderAfterSilence, RepeatOnTime, ResolvedAfterMute,
        SilencedEndIsDue, WaitsForLackingAlert,
    },
    Differences, State,
    alerts::Alerts,
    differences::Notified,
    flush::{Batch, Flush},
    records::{Entry, Records},
};
use crate::{process::Wall, scenario::Ms};

/// For [`RepeatOnTime`]: a message that is logged so soon after its flush counts from the flush.
const ON_TIME: Wall = 5000;
/// For [`ReminderAfterSilence`].
const REMINDS_WITHIN: Wall = 3_600_000;
/// For [`SilencedEndIsDue`].
const SILENCED_END_WAITS: Wall = 24 * 3_600_000;

/// What has to be sent, and why.
#[derive(Clone)]
pub struct Due {
    pub reason: &'static str,
    pub batch: Batch,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Attempt<'a> {
    First,
    /// No silence counts for the alerts in `unsilenced`, because the flush has found none.
    Retry {
        unsilenced: &'a BTreeSet<u64>,
    },
}

impl Alertmanager {
    /// Compares the batch with the log. `None` if there is nothing to send.
    pub(super) fn dedup(&self, flush: &Flush<'_>, index: usize, batch: Batch, attempt: Attempt<'_>) -> Option<Due> {
        let State { records, notified, groups, alerts, .. } = &mut *self.state.lock();
        let mut comparison = Comparison {
            flush,
            index,
            attempt,
            differences: self.differences,
            records,
            logged: last_entry(records, flush, index),
            notified: notified.entry(flush.destination(index)).or_default(),
            now: self.now(),
        };

        let batch = comparison.content(batch);
        if batch.is_empty() {
            return None;
        }

        if self.differences.has(EndsPassSilences) && batch.iter().all(|(_, fires)| !fires) {
            let now = self.now();
            let mut firing = groups[flush.id].alerts.values().filter(|alert| alert.ends_at > now);
            if firing.any(|alert| comparison.keeps_incident_open(alert, &batch)) {
                return None;
            }
        }

        if comparison.waits_for_lacking_alert(&batch, alerts) {
            // The group keeps the ends for a later flush, as it does under a mute.
            let awaited = batch.iter().filter(|(alert, _)| has_as_firing(comparison.logged, alert));
            comparison.notified.open.extend(awaited.map(|(alert, _)| (alert.hash, comparison.now)));
            return None;
        }

        let reason = comparison.alertmanagers_reason(&batch).or_else(|| comparison.added_reason(&batch))?;
        Some(Due { reason, batch })
    }

    pub(super) fn is_in_last_message(&self, flush: &Flush<'_>, index: usize, firing: &Alert) -> bool {
        let state = self.state.lock();
        let logged = last_entry(&state.records, flush, index);
        has_as_firing(logged, firing) && !state.notified[&flush.destination(index)].is_after_end(firing)
    }

    /// Notes that the integration has accepted the batch.
    pub(super) fn log(&self, flush: &Flush<'_>, index: usize, batch: &Batch) {
        let state = &mut *self.state.lock();
        let now = self.now();

        let notified = state.notified_mut(flush, index);
        for (alert, fires) in batch {
            if *fires {
                notified.open.insert(alert.hash, now);
                notified.ended.remove(&alert.hash);
                notified.ends.remove(&alert.hash);
                notified.undelivered.remove(&(flush.tick, alert.hash));
            } else {
                notified.open.remove(&alert.hash);
                notified.ends.insert(alert.hash, alert.came_at);
            }
        }

        // A mute may last longer than twice `repeat_interval`.
        let needed = if self.differences.has(ResolvedAfterMute) { Ms::MAX } else { 2 * flush.route.repeat_interval };
        let kept = self.setup.timers.retention.min(needed);
        let record = entry_of(flush, index, batch).logged(now, now + kept.cast_signed());
        state.merge(&record, now);
        self.wake.notify_one();
    }
}

/// All that decides on one message to one integration.
struct Comparison<'a> {
    flush: &'a Flush<'a>,
    index: usize,
    attempt: Attempt<'a>,
    differences: Differences,
    records: &'a Records,
    /// The entry of the last message.
    logged: Option<&'a Entry>,
    notified: &'a mut Notified,
    now: Wall,
}

impl Comparison<'_> {
    /// What the switches make of the batch. Without any, it stays as it is.
    fn content(&mut self, mut batch: Batch) -> Batch {
        batch.retain(|(alert, _)| !self.passes_silence(alert) || self.notified.is_open(alert));

        if self.differences.has(CurrentContent) {
            self.keep_undelivered_firings(&mut batch);
        }
        if self.differences.has(EndOnce) {
            batch.retain(|(alert, fires)| *fires || !self.notified.has_end_of(alert));
        }
        batch
    }

    /// Whether the alert is in the batch only because ends pass silences. Such an end causes a message only if it
    /// closes the group, or for [`SilencedEndIsDue`].
    fn passes_silence(&self, alert: &Alert) -> bool {
        let is_exempt = matches!(self.attempt, Attempt::Retry { unsilenced } if unsilenced.contains(&alert.hash));
        self.differences.has(EndsPassSilences) && !is_exempt && self.records.is_silenced(&alert.labels, self.now)
    }

    /// For [`EndsPassSilences`]: whether a muted alert that fires holds back a message with only these `ends`.
    fn keeps_incident_open(&self, firing: &Alert, ends: &Batch) -> bool {
        self.notified.is_open(firing) && ends.iter().all(|(end, _)| self.passes_silence(end))
    }

    /// For [`WaitsForLackingAlert`]: whether the batch would close the incident of an alert that is still to be posted.
    fn waits_for_lacking_alert(&self, batch: &Batch, alerts: &Alerts) -> bool {
        let closes = self.flush.sends_resolved(self.index) && batch.iter().all(|(_, fires)| !fires);
        let mut notified = self.logged.into_iter().flat_map(|logged| &logged.firing);
        self.differences.has(WaitsForLackingAlert) && closes && notified.any(|hash| alerts.may_lack(*hash, self.now))
    }

    /// A new firing stays one through the retries of its flush, as it does in Alertmanager's fixed content.
    fn keep_undelivered_firings(&mut self, batch: &mut Batch) {
        for (alert, fires) in batch {
            let firing = (self.flush.tick, alert.hash);
            let is_new = !has_as_firing(self.logged, alert) || self.notified.is_after_end(alert);
            if self.attempt == Attempt::First && *fires && is_new {
                self.notified.undelivered.insert(firing);
            }

            if self.notified.undelivered.contains(&firing) && !self.passes_silence(alert) {
                *fires = true;
            }
        }
    }

    fn alertmanagers_reason(&self, batch: &Batch) -> Option<&'static str> {
        let next = entry_of(self.flush, self.index, batch);
        let Some(logged) = self.logged else {
            return (!next.firing.is_empty()).then_some("Alertmanager: no entry");
        };

        if next.firing.iter().any(|hash| !logged.firing.contains(hash)) {
            return Some("Alertmanager: new alerts");
        }
        if next.firing.is_empty() {
            return (!logged.firing.is_empty()).then_some("Alertmanager: all resolved");
        }

        let mut ends = batch.iter().filter(|(alert, fires)| !fires && !self.passes_silence(alert));
        let has_new_end = ends.any(|(alert, _)| !logged.resolved.contains(&alert.hash));
        if self.flush.sends_resolved(self.index) && has_new_end {
            return Some("Alertmanager: some resolved");
        }

        is_repeat_due(logged, self.flush, self.differences).then_some("Alertmanager: repeat")
    }

    /// Three switches send where Alertmanager does not.
    fn added_reason(&self, batch: &Batch) -> Option<&'static str> {
        let is_added = batch.iter().any(|(alert, fires)| {
            if *fires { self.is_new_firing(alert) || self.outlasts_silence(alert) } else { self.is_awaited_end(alert) }
        });
        is_added.then_some("a deliberate difference")
    }

    fn is_new_firing(&self, alert: &Alert) -> bool {
        self.differences.has(NewFiring) && self.notified.is_after_end(alert)
    }

    fn is_awaited_end(&self, alert: &Alert) -> bool {
        let is_awaited = self.flush.sends_resolved(self.index) && self.notified.is_open(alert);
        let has_waited = self.differences.has(SilencedEndIsDue) && alert.ends_at + SILENCED_END_WAITS <= self.now;
        self.differences.has(ResolvedAfterMute) && is_awaited && (has_waited || !self.passes_silence(alert))
    }

    /// Whether a silence of at least `group_interval` has ended lately, and after the alert was last notified.
    fn outlasts_silence(&self, alert: &Alert) -> bool {
        if !self.differences.has(ReminderAfterSilence) {
            return false;
        }
        let Some(&notified_at) = self.notified.open.get(&alert.hash) else {
            return false;
        };

        let since = notified_at.max(self.now - REMINDS_WITHIN);
        let shortest = self.flush.route.group_interval.cast_signed();
        let mut silences = self.records.silences_of(&alert.labels);
        silences.any(|(from, until)| since < until && until <= self.now && until - from >= shortest)
    }
}

fn is_repeat_due(logged: &Entry, flush: &Flush<'_>, differences: Differences) -> bool {
    let leeway = if differences.has(RepeatOnTime) { ON_TIME } else { 0 };
    logged.is_older_than(flush.tick - flush.route.repeat_interval.cast_signed() + leeway)
}

fn last_entry<'a>(records: &'a Records, flush: &Flush<'_>, index: usize) -> Option<&'a Entry> {
    records.entry(&entry_of(flush, index, &Batch::new()))
}

fn has_as_firing(logged: Option<&Entry>, alert: &Alert) -> bool {
    logged.is_some_and(|logged| logged.firing.contains(&alert.hash))
}

fn entry_of(flush: &Flush<'_>, index: usize, batch: &Batch) -> Entry {
    let mut entry = Entry::new(&flush.id.key, &flush.route.receiver, index);
    for (alert, fires) in batch {
        if *fires {
            entry.firing.push(alert.hash);
        } else {
            entry.resolved.push(alert.hash);
        }
    }
    entry
}
