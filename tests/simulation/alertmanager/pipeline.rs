//! Alertmanager's pipeline: copy the group, settle, drop muted alerts, wait by position, compare with the last log entry,
//! send until the flush's time is over, log.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::Arc,
};

use futures_util::future::join_all;
use tokio::{
    task::AbortHandle,
    time::{sleep, timeout},
};

use super::{
    Alert, Alertmanager,
    Difference::{
        CurrentContent, EndOnce, EndsPassSilences, NewAlertWhileMuted, NewFiring, ReminderAfterSilence, RepeatOnTime,
        ResolvedAfterMute, Retry429, ShortBackOff, StartsOver,
    },
    Luck, Message, Refusal, State,
    records::Entry,
};
use crate::{
    process::Wall,
    receiver::duration,
    routing::{Config, Route},
    scenario::{Ms, SECOND},
};

const FLUSH_TIME_MIN: Ms = 10 * SECOND;
const BACK_OFF_FIRST: Ms = 500;
const BACK_OFF_MAX: Ms = 60 * SECOND;
/// For [`RepeatOnTime`]: a message that is logged so soon after its flush counts from the flush.
const ON_TIME: Wall = 5000;
/// For [`ReminderAfterSilence`].
const REMINDS_WITHIN: Wall = 3_600_000;
/// For [`CurrentContent`]: how soon suspended retries notice that the mute has ended.
const MUTE_CHECK: Ms = 500;
const REPEAT: &str = "Alertmanager: repeat";

/// The route's place and the group key.
pub type GroupId = (Vec<usize>, Arc<str>);

/// Dropping it cancels its flush.
pub struct Group {
    alerts: BTreeMap<u64, Alert>,
    /// Those of them that only [`ResolvedAfterMute`] keeps.
    kept: BTreeSet<u64>,
    /// For [`StartsOver`]: the last flush found all alerts resolved, and none has fired since.
    is_over: bool,
    /// Some integration has finished the last flush.
    is_done_for_some: bool,
    route: Route,
    flushed_at: Option<Wall>,
    next_flush: Wall,
    task: AbortHandle,
    /// For [`StartsOver`]: the group before this one, whose retries go on until this one's first flush.
    predecessor: Option<Box<Group>>,
}

impl Drop for Group {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Flush<'a> {
    config: &'a Arc<Config>,
    route: &'a Route,
    id: &'a GroupId,
    at: Wall,
    /// When the group's timer last fired: `at`, but for the extra flush of a reload that keeps the timer.
    tick: Wall,
}

impl Flush<'_> {
    fn sends_resolved(&self, index: usize) -> bool {
        self.config.receivers[&self.route.receiver][index].send_resolved
    }
}

/// Alerts, with whether each fires.
type Batch = Vec<(Alert, bool)>;

impl Alertmanager {
    pub(super) fn route(self: &Arc<Self>, state: &mut State, alert: &Alert) {
        let config = Arc::clone(&state.config);
        for taken in config.routes_of(&alert.labels) {
            let id = (taken.place, taken.group_key);
            let fires = alert.ends_at > self.now();
            let starts_over =
                |group: &Group| self.differences.has(StartsOver) && fires && group.is_over && group.is_done_for_some;
            if state.groups.get(&id).is_none_or(|group| group.kept.len() == group.alerts.len() || starts_over(group)) {
                let is_old = alert.starts_at + taken.route.group_wait.cast_signed() < self.now();
                let (route, wait) = (taken.route.clone(), if is_old { 0 } else { taken.route.group_wait });
                let run = Arc::clone(self).run_group(id.clone(), Arc::clone(&config), route.clone(), wait, None);
                let (task, next_flush) = (tokio::spawn(run).abort_handle(), self.now() + wait.cast_signed());
                let (alerts, kept) =
                    state.groups.get(&id).map(|old| (old.alerts.clone(), old.kept.clone())).unwrap_or_default();
                let predecessor = state.groups.remove(&id).map(Box::new);
                state.groups.insert(
                    id.clone(),
                    Group {
                        alerts,
                        kept,
                        is_over: false,
                        is_done_for_some: false,
                        route,
                        flushed_at: None,
                        next_flush,
                        task,
                        predecessor: if self.differences.has(StartsOver) { predecessor } else { None },
                    },
                );
            }
            let group = state.groups.get_mut(&id).expect("it was made");
            group.is_over &= !fires;
            group.kept.remove(&alert.hash);
            group.alerts.insert(alert.hash, alert.clone());
        }
    }

    /// After a reload that keeps the timers: a group that is past its `group_wait` gets one extra flush. As after
    /// any reload, an alert that is older than `group_wait` ends the wait.
    pub(super) fn resume_groups(self: &Arc<Self>, state: &mut State) {
        for (id, group) in &mut state.groups {
            let tick = group.flushed_at.map(|_| group.next_flush - group.route.group_interval.cast_signed());
            let is_old = |alert: &Alert| {
                alert.ends_at > self.now() && alert.starts_at + group.route.group_wait.cast_signed() < self.now()
            };
            let wait = if tick.is_some() || group.alerts.values().any(is_old) {
                0
            } else {
                (group.next_flush - self.now()).cast_unsigned()
            };
            let run =
                Arc::clone(self).run_group(id.clone(), Arc::clone(&state.config), group.route.clone(), wait, tick);
            std::mem::replace(&mut group.task, tokio::spawn(run).abort_handle()).abort();
        }
    }

    /// The last flush, and the next one of each group, as far as they notify anybody.
    pub fn flush_times(&self) -> Vec<Wall> {
        let state = self.state.lock();
        let groups = state.groups.values().filter(|group| !state.config.receivers[&group.route.receiver].is_empty());
        groups.map(|group| group.next_flush).chain(state.flushed_at).collect()
    }

    /// [`NewFiring`] has to know a firing for as long as a group has it.
    pub(super) fn collect_alerts(&self) {
        let State { alerts, groups, .. } = &mut *self.state.lock();
        alerts.collect(self.now(), |alert| {
            self.differences.has(NewFiring) && groups.values().any(|group| group.alerts.contains_key(&alert))
        });
    }

    /// Whether a group has an alert that has expired.
    pub fn has_expired_alert(&self) -> bool {
        self.state
            .lock()
            .groups
            .values()
            .flat_map(|group| group.alerts.values())
            .any(|alert| alert.has_expired(self.now()))
    }

    async fn run_group(
        self: Arc<Self>,
        id: GroupId,
        config: Arc<Config>,
        route: Route,
        wait: Ms,
        mut tick: Option<Wall>,
    ) {
        let (lag, mut shift, interval) = match self.setup.luck {
            Luck::Usual | Luck::Drifting(_) => (0, 0, route.group_interval),
            Luck::Shifted { lag, percent } => (lag, route.group_interval * percent / 100, route.group_interval),
            Luck::EveryPhase => (0, 0, SECOND),
        };
        let drift =
            || if let Luck::Drifting(most) = self.setup.luck { self.state.lock().rng.between(0, most) } else { 0 };
        sleep(duration(wait + lag + drift())).await;
        loop {
            let at = self.now();
            let flush = Flush { config: &config, route: &route, id: &id, at, tick: tick.take().unwrap_or(at) };
            let spent = (at - flush.tick).cast_unsigned();
            let next = sleep(duration(interval.saturating_sub(spent) + std::mem::take(&mut shift) + drift()));
            let batch = self.begin(&flush);
            let limit = route.group_interval.max(FLUSH_TIME_MIN).saturating_sub(spent) + self.wait();
            if self.flush_within(limit, &flush, &batch).await && !self.sweep(&flush, &batch) {
                return;
            }
            next.await;
            if self.has_started_over(&flush) {
                return;
            }
        }
    }

    /// Returns whether all integrations have succeeded in time, and the group is still the same.
    async fn flush_within(&self, limit: Ms, flush: &Flush<'_>, batch: &Batch) -> bool {
        let mut flushing = pin!(self.flush(flush, batch));
        let outcome = timeout(duration(limit), &mut flushing).await;
        if !self.has_started_over(flush) {
            return outcome == Ok(true);
        }

        if outcome.is_err() {
            flushing.await;
        }
        false
    }

    fn has_started_over(&self, flush: &Flush<'_>) -> bool {
        self.state.lock().groups[flush.id].flushed_at.is_none()
    }

    fn batch(&self, id: &GroupId) -> Batch {
        self.state.lock().groups[id].alerts.values().map(|alert| (alert.clone(), alert.ends_at > self.now())).collect()
    }

    fn begin(&self, flush: &Flush<'_>) -> Batch {
        let (batch, state) = (self.batch(flush.id), &mut *self.state.lock());
        let group = state.groups.get_mut(flush.id).expect("its task ends with it");
        (group.flushed_at, group.next_flush) = (Some(flush.at), flush.tick + flush.route.group_interval.cast_signed());
        group.is_over = batch.iter().all(|(_, fires)| !fires);
        group.is_done_for_some = false;
        group.predecessor = None;
        state.last_flushes.extend(batch.iter().map(|(alert, _)| (Arc::clone(&alert.labels), flush.at)));
        for index in 0..flush.config.receivers[&flush.route.receiver].len() {
            state.flushed_at = Some(flush.at);
            let ended = batch.iter().filter(|(_, fires)| !fires).map(|(alert, _)| (alert.hash, flush.at));
            state.told.entry((flush.id.clone(), index)).or_default().ended.extend(ended);
        }
        batch
    }

    /// Removes the resolved alerts of a flush that has succeeded. Returns whether the group lives on.
    fn sweep(&self, flush: &Flush<'_>, batch: &Batch) -> bool {
        let State { groups, told, .. } = &mut *self.state.lock();
        let group = groups.get_mut(flush.id).expect("its task ends with it");
        for (alert, fires) in batch {
            if *fires || group.alerts[&alert.hash].version != alert.version {
                continue;
            }
            let mut webhooks = flush.config.receivers[&flush.route.receiver].iter().enumerate();
            let is_open = |index| told[&(flush.id.clone(), index)].open.contains_key(&alert.hash);
            if self.differences.has(ResolvedAfterMute)
                && webhooks.any(|(index, one)| one.send_resolved && is_open(index))
            {
                group.kept.insert(alert.hash);
            } else {
                group.kept.remove(&alert.hash);
                group.alerts.remove(&alert.hash);
                for (_, told) in told.iter_mut().filter(|((id, _), _)| id == flush.id) {
                    told.swept.insert(alert.hash, flush.at);
                }
            }
        }
        !group.alerts.is_empty() || groups.remove(flush.id).is_none()
    }

    fn unmuted(&self, flush: &Flush<'_>, mut batch: Batch) -> Batch {
        let (state, now) = (self.state.lock(), self.now());
        batch.retain(|(alert, fires)| {
            let passes_silences = self.differences.has(EndsPassSilences) && !fires;
            let is_late =
                self.differences.has(NewAlertWhileMuted) && alert.came_at > flush.at && flush.route.is_muted(now);
            !flush.route.is_muted(flush.at)
                && !is_late
                && !state.alerts.inhibit(&alert.labels, &flush.config.inhibit, now)
                && (passes_silences || !state.records.is_silenced(&alert.labels, now))
        });
        batch
    }

    /// Returns whether all integrations succeeded.
    async fn flush(&self, flush: &Flush<'_>, batch: &Batch) -> bool {
        drop(self.is_settled.subscribe().wait_for(|is_settled| *is_settled).await);
        let mut muted: BTreeSet<u64> = batch.iter().map(|(alert, _)| alert.hash).collect();
        let batch = self.unmuted(flush, batch.clone());
        batch.iter().for_each(|(alert, _)| _ = muted.remove(&alert.hash));
        let integrations = 0..flush.config.receivers[&flush.route.receiver].len();
        if batch.is_empty() || integrations.is_empty() {
            for index in integrations {
                self.state.lock().told.entry((flush.id.clone(), index)).or_default().owed.clear();
            }
            return true;
        }
        sleep(duration(self.wait())).await;
        let notify = async |index| {
            let is_done = self.notify(flush, index, batch.clone(), &muted).await;
            let state = &mut *self.state.lock();
            state.groups.get_mut(flush.id).expect("its task ends with it").is_done_for_some |= is_done;
            state.told.entry((flush.id.clone(), index)).or_default().owed.clear();
            is_done
        };
        !join_all(integrations.map(notify)).await.contains(&false)
    }

    /// Sends until the receiver has accepted all that the flush found due, or refuses for good.
    async fn notify(&self, flush: &Flush<'_>, index: usize, batch: Batch, muted: &BTreeSet<u64>) -> bool {
        let mut due = self.dedup(flush, index, batch, true);
        let Some((reason, found)) = due.clone() else { return true };
        let mut owes_repeat = reason == REPEAT;
        let mut has_sent_firing = false;
        let mut back_off = BACK_OFF_FIRST;

        loop {
            if let Some((reason, batch)) = &due {
                match self.attempt(flush, index, reason, batch, back_off).await {
                    Ok(()) => {
                        self.log(flush, index, batch);
                        owes_repeat = false;
                        has_sent_firing = batch.iter().any(|(_, fires)| *fires);
                        due = None;
                    }
                    Err(refusal) if !refusal.retry => return false,
                    Err(_) => back_off = (back_off * 3 / 2).min(BACK_OFF_MAX),
                }
            }

            if due.is_none() {
                if !self.differences.has(CurrentContent) || !self.is_suspended(flush, index, &found, owes_repeat) {
                    return true;
                }
                sleep(duration(MUTE_CHECK)).await;
            }

            if self.differences.has(CurrentContent) {
                due = self.dedup(flush, index, self.current_batch(flush, index, muted), false);
                // Once the flush has its message, later changes wait for the next one.
                due.take_if(|(_, batch)| has_sent_firing && !self.has_change_before(flush, index, batch));
            }
        }
    }

    /// Makes one request. If it may be repeated, the back-off is waited too, which counts from the request's start.
    async fn attempt(
        &self,
        flush: &Flush<'_>,
        index: usize,
        reason: &'static str,
        batch: &Batch,
        back_off: Ms,
    ) -> Result<(), Refusal> {
        let message = Message {
            config: Arc::clone(flush.config),
            receiver: flush.route.receiver.clone(),
            index,
            group_key: Arc::clone(&flush.id.1),
            reason,
            alerts: batch.iter().filter(|(_, fires)| *fires || flush.sends_resolved(index)).cloned().collect(),
            flushed_at: flush.at,
            retries_429: self.differences.has(Retry429),
        };
        if message.alerts.is_empty() {
            return Ok(());
        }

        let longest = if self.differences.has(ShortBackOff) { BACK_OFF_MAX / 2 } else { Ms::MAX };
        let wait = self.state.lock().rng.between(back_off / 2, back_off * 3 / 2).min(longest);
        let next = sleep(duration(wait));

        let answer = (self.setup.send)(message).await;
        if answer.as_ref().is_err_and(|refusal| refusal.retry) {
            next.await;
        }
        answer
    }

    /// The alerts of a retry. Those that the flush found muted, or with which the group has started over, wait for
    /// the next flush.
    fn current_batch(&self, flush: &Flush<'_>, index: usize, muted: &BTreeSet<u64>) -> Batch {
        let has_started_over = self.has_started_over(flush);
        if has_started_over && flush.route.is_muted(self.now()) {
            return Batch::new();
        }

        let mut current = self.unmuted(flush, self.batch(flush.id));
        current.retain(|(alert, fires)| {
            let is_in_group_wait = has_started_over && (*fires || alert.came_at > flush.at);
            let waits = is_in_group_wait || muted.contains(&alert.hash);
            !waits || self.is_in_last_message(flush, index, alert)
        });
        current
    }

    /// Whether a firing, an end or a repeat that the flush has `found` is undelivered, and was muted since.
    fn is_suspended(&self, flush: &Flush<'_>, index: usize, found: &Batch, owes_repeat: bool) -> bool {
        let state = self.state.lock();
        let now = self.now();
        let told = &state.told[&(flush.id.clone(), index)];

        found.iter().any(|(alert, fired)| {
            let fires = state.groups[flush.id].alerts[&alert.hash].ends_at > now;
            let is_owed_firing = told.owed.contains(&(flush.tick, alert.hash));
            let is_owed_end = !fired && !fires && flush.sends_resolved(index) && told.open.contains_key(&alert.hash);
            let is_muted = state.alerts.inhibit(&alert.labels, &flush.config.inhibit, now)
                || state.records.is_silenced(&alert.labels, now);
            is_muted && (is_owed_firing || is_owed_end || (owes_repeat && fires))
        })
    }

    /// Whether the receiver lacks a firing or an end of the batch that is older than the flush.
    fn has_change_before(&self, flush: &Flush<'_>, index: usize, batch: &Batch) -> bool {
        batch.iter().any(|(alert, fires)| {
            if *fires {
                alert.came_at <= flush.at && !self.is_in_last_message(flush, index, alert)
            } else {
                alert.ends_at <= flush.at && flush.sends_resolved(index)
            }
        })
    }

    fn is_in_last_message(&self, flush: &Flush<'_>, index: usize, firing: &Alert) -> bool {
        let state = self.state.lock();
        let logged = state.records.entry(&entry_of(flush, index, &Batch::new()));
        logged.is_some_and(|logged| logged.firing.contains(&firing.hash))
            && !state.told[&(flush.id.clone(), index)].is_after_end(firing)
    }

    /// Compares the batch with the log. Returns why it is sent, and what.
    fn dedup(
        &self,
        flush: &Flush<'_>,
        index: usize,
        mut batch: Batch,
        is_first: bool,
    ) -> Option<(&'static str, Batch)> {
        let (State { records, told, .. }, now) = (&mut *self.state.lock(), self.now());
        let (told, has) = (told.entry((flush.id.clone(), index)).or_default(), |switch| self.differences.has(switch));
        let send_resolved = flush.sends_resolved(index);
        let logged = records.entry(&entry_of(flush, index, &batch));
        let passes_silence = |alert: &Alert| has(EndsPassSilences) && records.is_silenced(&alert.labels, now);
        batch.retain(|(alert, _)| !passes_silence(alert) || told.open.contains_key(&alert.hash));
        if has(CurrentContent) {
            // A new firing stays one through the retries of its flush, as it does in Alertmanager's fixed content.
            for (alert, fires) in &mut batch {
                let hash = &alert.hash;
                let is_new = logged.is_none_or(|logged| !logged.firing.contains(hash)) || told.is_after_end(alert);
                told.owed.extend((is_first && *fires && is_new).then_some((flush.tick, *hash)));
                *fires |= told.owed.contains(&(flush.tick, *hash)) && !passes_silence(alert);
            }
        }
        if has(EndOnce) {
            batch.retain(|(alert, fires)| *fires || told.ends.get(&alert.hash) != Some(&alert.came_at));
        }
        let is_new_firing = |(alert, fires): &(Alert, bool)| *fires && told.is_after_end(alert);
        let is_open_end = |(alert, fires): &(Alert, bool)| !fires && told.open.contains_key(&alert.hash);
        let outlasts_silence = |(alert, fires): &(Alert, bool)| {
            let since = told.open.get(&alert.hash).map_or(now, |at| *at.max(&(now - REMINDS_WITHIN)));
            let least = flush.route.group_interval.cast_signed();
            *fires && records.silences_of(&alert.labels).any(|(from, to)| since < to && to <= now && to - from >= least)
        };
        let is_added = (has(NewFiring) && batch.iter().any(is_new_firing))
            || (has(ResolvedAfterMute) && send_resolved && batch.iter().any(is_open_end))
            || (has(ReminderAfterSilence) && batch.iter().any(outlasts_silence));
        let repeat_before =
            flush.tick - flush.route.repeat_interval.cast_signed() + if has(RepeatOnTime) { ON_TIME } else { 0 };
        let reason = reason(logged, &entry_of(flush, index, &batch), send_resolved, repeat_before);
        Some((reason.or(is_added.then_some("a deliberate difference")).filter(|_| !batch.is_empty())?, batch))
    }

    fn log(&self, flush: &Flush<'_>, index: usize, batch: &Batch) {
        let (state, now) = (&mut *self.state.lock(), self.now());
        let told = state.told.entry((flush.id.clone(), index)).or_default();
        for (alert, fires) in batch {
            if *fires {
                told.open.insert(alert.hash, now);
                told.ended.remove(&alert.hash);
                told.ends.remove(&alert.hash);
                told.owed.remove(&(flush.tick, alert.hash));
            } else {
                told.open.remove(&alert.hash);
                told.ends.insert(alert.hash, alert.came_at);
            }
        }
        // A mute may last longer than twice `repeat_interval`.
        let needed = if self.differences.has(ResolvedAfterMute) { Ms::MAX } else { 2 * flush.route.repeat_interval };
        let kept = self.setup.timers.retention.min(needed);
        state.merge(&entry_of(flush, index, batch).logged(now, now + kept.cast_signed()), now);
        self.wake.notify_one();
    }
}

fn entry_of(flush: &Flush<'_>, index: usize, batch: &Batch) -> Entry {
    let mut entry = Entry::new(&flush.id.1, &flush.route.receiver, index);
    for (alert, fires) in batch {
        (if *fires { &mut entry.firing } else { &mut entry.resolved }).push(alert.hash);
    }
    entry
}

fn reason(logged: Option<&Entry>, batch: &Entry, send_resolved: bool, repeat_before: Wall) -> Option<&'static str> {
    let Some(logged) = logged else { return (!batch.firing.is_empty()).then_some("Alertmanager: no entry") };
    if batch.firing.iter().any(|hash| !logged.firing.contains(hash)) {
        Some("Alertmanager: new alerts")
    } else if batch.firing.is_empty() {
        (!logged.firing.is_empty()).then_some("Alertmanager: all resolved")
    } else if send_resolved && batch.resolved.iter().any(|hash| !logged.resolved.contains(hash)) {
        Some("Alertmanager: some resolved")
    } else {
        logged.is_older_than(repeat_before).then_some(REPEAT)
    }
}
