//! Adds alerts to their groups: one by one as they arrive, and all at once at the start and at a reload.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use chrono::TimeDelta;

use super::{
    DispatcherParts, content,
    flush_times::{self, FirstFlush},
    group::{AnchorSource, Group, GroupState},
    groups::{GroupId, Groups},
    log_notes,
    members::Member,
    plan::{Epoch, RouteInfo},
    report::Reporter,
    tree::{self, RouteIndex},
};
use crate::{
    alert::{Alert, Change, Entry, label_set},
    base::clock::{Clock, Time},
    pipeline::notify::{
        due::{self, Fact, Standing},
        lanes::Lane,
    },
    state::nflog::{AlertHash, History, LastStatus, LogEntry, Nflog, Note},
};

/// Resolved alerts that are still due for an integration, and that a reload has taken out of their group, each with
/// the note that makes it due in another.
type PendingEnds = HashMap<(Lane, AlertHash), Note>;

/// Why an alert is being placed.
#[derive(Clone, Copy)]
enum Trigger<'a> {
    /// It is new or changed.
    Event(Change),
    /// The process is starting, or a resolved alert may have become due again.
    Start,
    /// The configuration is new.
    Reload(&'a PendingEnds),
}

pub(super) struct Placer {
    clock: Clock,
    nflog: Arc<Nflog>,
    groups: Arc<Groups>,
    reporter: Arc<Reporter>,
    /// The next [`Group::number`]. Starts at the time in nanoseconds, so that a restart repeats none.
    next_number: AtomicU64,
}

impl Placer {
    pub fn new(parts: &DispatcherParts, groups: Arc<Groups>, reporter: Arc<Reporter>) -> Self {
        let next_number = AtomicU64::new(parts.clock.now().timestamp_nanos_opt().unwrap_or_default().cast_unsigned());
        Placer { clock: parts.clock.clone(), nflog: parts.nflog.clone(), groups, reporter, next_number }
    }

    /// Adds the alert to one group for each of its routes.
    pub fn place(&self, epoch: &Epoch, entry: &Arc<Entry>, change: Change) {
        if change == Change::Recurred {
            self.note_end_before(epoch, entry);
        }
        self.join_all(epoch, entry, Trigger::Event(change));
    }

    /// Adds a resolved alert to those of its groups in which its end is due.
    pub fn place_if_due(&self, epoch: &Epoch, entry: &Arc<Entry>) {
        self.join_all(epoch, entry, Trigger::Start);
    }

    /// The groups that have the alert, each with its route.
    pub fn groups_of<'e>(&self, epoch: &'e Epoch, entry: &Entry) -> Vec<(Arc<Group>, &'e RouteInfo)> {
        let holding = |index: &RouteIndex| {
            let route: &RouteInfo = epoch.route(*index)?;
            let group = self.groups.get((route.index, tree::group_fingerprint(&route.route, entry.labels())))?;
            let is_member = group.lock().members.contains(entry.fingerprint());
            is_member.then_some((group, route))
        };
        epoch.router.paths_of(entry.fingerprint(), entry.labels()).routes.iter().filter_map(holding).collect()
    }

    /// Removes these very entries. One that was posted again meanwhile is another, and stays.
    pub fn evict(&self, epoch: &Epoch, entries: &[Arc<Entry>]) {
        let gone: HashSet<*const Entry> = entries.iter().map(Arc::as_ptr).collect();
        let groups = entries.iter().flat_map(|entry| self.groups_of(epoch, entry));
        let groups: BTreeMap<u64, Arc<Group>> = groups.map(|(group, _)| (group.number, group)).collect();
        for group in groups.values() {
            let mut state = group.lock();
            state.members.retain(|member| !gone.contains(&Arc::as_ptr(&member.entry)));
            if state.members.is_empty() {
                self.groups.remove(group, &mut state);
            }
        }
    }

    pub fn report_repost(&self, epoch: &Epoch, entry: &Entry) {
        for (group, route) in self.groups_of(epoch, entry) {
            self.reporter.alert_reposted(&group, route, entry);
        }
    }

    fn join_all(&self, epoch: &Epoch, entry: &Arc<Entry>, trigger: Trigger<'_>) {
        for index in &epoch.router.paths_of(entry.fingerprint(), entry.labels()).routes {
            self.join(epoch, *index, entry, trigger);
        }
    }

    fn join(&self, epoch: &Epoch, index: RouteIndex, entry: &Arc<Entry>, trigger: Trigger) {
        let Some(route) = epoch.route(index) else { return };
        let id = (index, tree::group_fingerprint(&route.route, entry.labels()));
        loop {
            let Some(group) = self.groups.get(id) else {
                if self.create_group(epoch, route, id, entry, trigger) {
                    return;
                }
                continue;
            };
            let mut state = group.lock();
            if state.removed {
                // Removed between the look-up and the lock.
                continue;
            }
            let (alert, now) = (entry.alert(), self.clock.now());
            let is_member = state.members.contains(entry.fingerprint());
            let is_unconfirmed = entry.unconfirmed_until().is_some();
            if !is_member && !self.belongs(&group, route, entry, &alert, now, trigger) {
                return;
            }
            let resets = match trigger {
                Trigger::Event(_) if alert.resolved_at(now) => false,
                Trigger::Event(Change::Confirmed { .. }) => {
                    !state.was_reset && self.is_unnotified(&group, route, entry)
                }
                Trigger::Start if is_unconfirmed || alert.resolved_at(now) => false,
                Trigger::Event(_) | Trigger::Start => {
                    state.is_over_for(entry.fingerprint(), now, |other| self.is_unnotified(&group, route, other))
                }
                Trigger::Reload(_) => false,
            };
            state.add(entry, epoch.number, now);
            if resets {
                self.reset(&group, &mut state, &alert, now);
            } else if matches!(trigger, Trigger::Reload(_))
                || !is_member && !is_unconfirmed && !self.is_finished(&group, route, entry, &alert, now)
            {
                self.advance_first_flush(&group, &mut state, &alert, now);
            }
            if !is_member && matches!(trigger, Trigger::Event(_)) {
                self.reporter.alert_grouped(&group, route, entry);
            }
            return;
        }
    }

    /// Whether the alert is resolved and due for no integration. Peers send many such alerts after a start.
    fn is_finished(&self, group: &Group, route: &RouteInfo, entry: &Entry, alert: &Alert, now: Time) -> bool {
        alert.resolved_at(now) && !self.is_end_due(group, route, entry, alert, now)
    }

    /// The first flush of a new group is the earliest that any of its alerts asks for.
    fn advance_first_flush(&self, group: &Arc<Group>, state: &mut GroupState, alert: &Alert, now: Time) {
        let tick = first_flush(&state.route, alert, now, None);
        let is_new = state.anchor_source != AnchorSource::LastNotification && !state.has_flushed;
        if is_new && tick < state.tick {
            self.schedule_first_flush(group, state, tick);
        }
    }

    /// Schedules the group as if this alert had created it.
    fn reset(&self, group: &Arc<Group>, state: &mut GroupState, alert: &Alert, now: Time) {
        (state.anchor_source, state.reset_at, state.was_reset) = (AnchorSource::FirstAlert, Some(now), true);
        let tick = first_flush(&state.route, alert, now, None);
        self.schedule_first_flush(group, state, tick);
    }

    /// Whether some integration was not notified of the alert's present firing.
    fn is_unnotified(&self, group: &Group, route: &RouteInfo, entry: &Entry) -> bool {
        let fact = Fact::of(&entry.lock(), AlertHash::of(entry.labels()), self.clock.now());
        let knows = |log: Arc<LogEntry>| {
            let is_another = || !fact.resolved && due::standing_in(Some(&log), &fact) == Standing::Due;
            matches!(log.status(fact.hash), LastStatus::Fired(_)) && !is_another()
        };
        !route
            .integrations
            .iter()
            .all(|integration| self.nflog.peek(&integration.log_key(&group.key)).is_some_and(knows))
    }

    /// If the start delay postpones the flush, the grid moves with it, unless it comes from the log.
    fn schedule_first_flush(&self, group: &Arc<Group>, state: &mut GroupState, tick: Time) {
        self.groups.schedule(group, state, tick);
        state.anchor = if state.anchor_source == AnchorSource::LastNotification { tick } else { state.tick };
    }

    /// Whether the alert should join the group. At a start or a reload, a resolved alert joins only if it is still due.
    fn belongs(
        &self,
        group: &Group,
        route: &RouteInfo,
        entry: &Entry,
        alert: &Alert,
        now: Time,
        trigger: Trigger,
    ) -> bool {
        let belongs = !alert.resolved_at(now)
            || match trigger {
                Trigger::Event(_) => true,
                Trigger::Start => self.is_end_due(group, route, entry, alert, now),
                Trigger::Reload(pending) => {
                    self.take_over(group, route, entry, pending);
                    self.is_end_due(group, route, entry, alert, now)
                }
            };
        if !belongs {
            self.groups.finished.insert(AlertHash::of(entry.labels()), entry.fingerprint());
        }
        belongs
    }

    /// Makes an end that was due in the alert's old group due in this one, unless the log has a record of the alert.
    fn take_over(&self, group: &Group, route: &RouteInfo, entry: &Entry, pending: &PendingEnds) {
        if pending.is_empty() {
            return;
        }
        let hash = AlertHash::of(entry.labels());
        for integration in route.integrations.iter() {
            let Some(note) = pending.get(&(integration.lane.clone(), hash)) else { continue };
            let key = integration.log_key(&group.key);
            if self.nflog.peek(&key).is_none_or(|log| log.history(hash).is_none()) {
                self.nflog.note(&key, &[(hash, *note)]);
            }
        }
    }

    /// Creates the group with this alert in it, if the alert belongs there. Returns `false` if another thread was
    /// first.
    fn create_group(
        &self,
        epoch: &Epoch,
        route: &Arc<RouteInfo>,
        id: GroupId,
        entry: &Arc<Entry>,
        trigger: Trigger,
    ) -> bool {
        let labels = tree::group_labels(&route.route, entry.labels());
        let key: Arc<str> = format!("{}:{}", route.route.key, label_set(&labels)).into();
        let (alert, now) = (entry.alert(), self.clock.now());
        let mut state = GroupState::new(route.clone(), now, self.clock.monotonic());
        state.reset_at = matches!(trigger, Trigger::Reload(_)).then_some(now);
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let group = Arc::new(Group::new(id.1, labels, key, number, state));
        if !self.belongs(&group, route, entry, &alert, now, trigger) {
            return true;
        }
        let mut state = group.lock();
        state.add(entry, epoch.number, now);
        if !self.groups.insert(id, &group) {
            return false;
        }
        // For a posted alert the first flush reads the log. After a reload, new groups do not wait for the old
        // schedule.
        let notified_at = if matches!(trigger, Trigger::Start) { self.notified_at(&group, route) } else { None };
        state.anchor_source = match (trigger, notified_at) {
            (Trigger::Event(_), _) if !self.is_finished(&group, route, entry, &alert, now) => AnchorSource::Unknown,
            (_, None) => AnchorSource::FirstAlert,
            (_, Some(_)) => AnchorSource::LastNotification,
        };
        self.schedule_first_flush(&group, &mut state, first_flush(route, &alert, now, notified_at));
        if matches!(trigger, Trigger::Event(_)) {
            self.reporter.alert_grouped(&group, route, entry);
        }
        true
    }

    /// The tick of the group's last notification, if that left an alert firing.
    fn notified_at(&self, group: &Group, route: &RouteInfo) -> Option<Time> {
        let entries =
            route.integrations.iter().filter_map(|integration| self.nflog.peek(&integration.log_key(&group.key)));
        entries.filter(|entry| due::says_firing(entry)).map(|entry| entry.due_at).max()
    }

    /// Whether this resolved alert is still due for some integration.
    fn is_end_due(&self, group: &Group, route: &RouteInfo, entry: &Entry, alert: &Alert, now: Time) -> bool {
        let fact = Fact::of(alert, AlertHash::of(entry.labels()), now);
        route.integrations.iter().any(|integration| {
            let logged = self.nflog.peek(&integration.log_key(&group.key));
            due::keeps(logged.as_deref(), &fact, content::terms(route, integration), false)
        })
    }

    /// Routes all alerts under a new configuration. Groups whose route is unchanged keep their schedule. The others are
    /// removed, and what was due in them becomes due in the groups that replace them.
    pub fn load(&self, epoch: &Epoch, alerts: &[Arc<Entry>], is_start: bool) {
        let (now, mut pending) = (self.clock.now(), PendingEnds::new());
        let kept = self.carry_over(epoch, &mut pending);
        let trigger = if is_start { Trigger::Start } else { Trigger::Reload(&pending) };
        // The inhibitor must know all sources before any group can be flushed.
        for entry in alerts {
            epoch.inhibitor.observe(entry);
        }
        for entry in alerts {
            self.join_all(epoch, entry, trigger);
            if is_start {
                self.note_unseen_end(epoch, entry, now);
            }
        }
        let (mut pending, mut left) = (PendingEnds::new(), Vec::new());
        for group in kept {
            let mut state = group.lock();
            let leaves = |member: &Member| member.routed != epoch.number;
            self.collect_pending_ends(&group, &state, now, leaves, &mut pending);
            left.extend(state.members.iter().filter(|member| leaves(member)).map(|member| member.entry.clone()));
            state.members.retain(|member| !leaves(member));
            if state.members.is_empty() {
                self.groups.remove(&group, &mut state);
            }
        }
        if !pending.is_empty() {
            for entry in &left {
                self.join_all(epoch, entry, Trigger::Reload(&pending));
            }
        }
    }

    /// Notes a sender's end that a flush would have seen while this node was down. A peer may have notified it and died with the
    /// log entry, and the next firing would be taken for the one that the receiver has.
    fn note_unseen_end(&self, epoch: &Epoch, entry: &Entry, now: Time) {
        if !entry.lock().explicit {
            return;
        }
        let fact = Fact::of(&entry.lock(), AlertHash::of(entry.labels()), now);
        self.note_end(epoch, entry, fact, |route, log| {
            flush_times::last_until(log.due_at, now, route.route.group_interval) > fact.updated_at
        });
    }

    /// Notes that the notified firing had ended before this one. The disk may be a backup from before its "resolved".
    fn note_end_before(&self, epoch: &Epoch, entry: &Entry) {
        let fact = Fact::of(&entry.lock(), AlertHash::of(entry.labels()), self.clock.now());
        let ended = fact.newest_start.min(fact.accepted_at) - TimeDelta::nanoseconds(1);
        let period = fact.period.saturating_sub(1);
        let end = Fact { period, newest_start: ended, ends_at: Some(ended), resolved: true, ..fact };
        let was_before = |log: &LogEntry| matches!(log.status(fact.hash), LastStatus::Fired(last) if last.sent < ended);
        self.note_end(epoch, entry, end, |_, log| was_before(log));
    }

    /// Notes the end in those log entries of the alert's groups for which it `counts`.
    fn note_end(&self, epoch: &Epoch, entry: &Entry, end: Fact, counts: impl Fn(&RouteInfo, &LogEntry) -> bool) {
        for (group, route) in self.groups_of(epoch, entry) {
            for integration in route.integrations.iter() {
                let key = integration.log_key(&group.key);
                let log = self.nflog.peek(&key).filter(|log| counts(route, log));
                log_notes::ends(&self.nflog, &key, log.as_deref(), &[end]);
            }
        }
    }

    /// Moves groups with an unchanged route to the new configuration and returns them; removes the others. Those that
    /// are past their `group_wait` are flushed at once.
    fn carry_over(&self, epoch: &Epoch, pending: &mut PendingEnds) -> Vec<Arc<Group>> {
        let mut successors: HashMap<RouteIndex, Option<Arc<RouteInfo>>> = HashMap::new();
        let now = self.clock.now();
        self.groups.reroute(|group, state| {
            let successor =
                successors.entry(state.route.index).or_insert_with(|| epoch.successor(&state.route).cloned()).clone();
            let Some(route) = successor else {
                self.collect_pending_ends(group, state, now, |_| true, pending);
                return false;
            };
            state.route = route;
            // The indices of its integrations may have changed.
            state.runs.clear();
            state.was_reset = false;
            if state.has_flushed || state.anchor_source == AnchorSource::LastNotification {
                state.reset_at = Some(now);
                self.groups.schedule(group, state, now);
            }
            true
        })
    }

    /// Adds to `pending` the resolved alerts that leave the group while they are still due.
    fn collect_pending_ends(
        &self,
        group: &Group,
        state: &GroupState,
        now: Time,
        leaves: impl Fn(&Member) -> bool,
        pending: &mut PendingEnds,
    ) {
        if !state.members.iter().any(&leaves) {
            return;
        }
        for integration in state.route.integrations.iter() {
            let Some(log) = self.nflog.peek(&integration.log_key(&group.key)) else { continue };
            let terms = content::terms(&state.route, integration);
            let leaving = state.members.iter().filter(|member| leaves(member));
            let facts = leaving.map(|member| Fact::of(&member.entry.lock(), member.hash, now));
            let ends = facts.filter(|fact| fact.resolved && due::keeps(Some(&log), fact, terms, false));
            let note = |history: &History| match history.last_status() {
                LastStatus::Fired(_) | LastStatus::Unsure => history.fired.map(Note::Moved),
                LastStatus::None | LastStatus::Resolved(_) => Some(Note::Missed(now)),
            };
            pending.extend(
                ends.filter_map(|fact| Some(((integration.lane.clone(), fact.hash), note(log.history(fact.hash)?)?))),
            );
        }
    }
}

/// The first tick of a group that begins with this alert.
fn first_flush(route: &RouteInfo, alert: &Alert, now: Time, notified_at: Option<Time>) -> Time {
    flush_times::first_tick(&FirstFlush {
        now,
        notified_at,
        starts_at: alert.starts_at,
        accepted_at: alert.accepted_at,
        group_wait: route.route.group_wait,
        group_interval: route.route.group_interval,
    })
}
