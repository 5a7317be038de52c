//! Adds alerts to their groups: one by one as they arrive, and all at once at the start and at a reload.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use super::{
    DispatcherParts,
    flush_times::{self, FirstFlush},
    group::{Group, GroupState},
    groups::Groups,
    members::{Member, Role},
    plan::{Epoch, IntegrationInfo, RouteInfo},
    report::Reporter,
    tree::{self, RouteIndex},
};
use crate::{
    alert::{Absence, Alert, Entry, Fingerprint, Source, label_set},
    base::clock::{self, Clock, Time},
    pipeline::notify::{
        due::{self, Dedup, Fact, Told},
        mute::Stages,
    },
    state::{
        nflog::{LogEntry, Nflog},
        silence::Silences,
    },
};

/// Why an alert is being placed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trigger {
    /// It is new or changed.
    Event,
    /// The process is starting, or a resolved alert may have become due again.
    Start,
    /// The configuration is new. With `was_grouped`, the alert was in a group that the reload has removed.
    Reload { was_grouped: bool },
}

pub(super) struct Placer {
    clock: Clock,
    nflog: Arc<Nflog>,
    silences: Arc<Silences>,
    groups: Arc<Groups>,
    reporter: Arc<Reporter>,
    /// The next [`Group::number`]. Starts at the time in nanoseconds, so that a restart repeats none.
    next_number: AtomicU64,
}

impl Placer {
    pub fn new(parts: &DispatcherParts, groups: Arc<Groups>, reporter: Arc<Reporter>) -> Self {
        let next_number = AtomicU64::new(parts.clock.now().timestamp_nanos_opt().unwrap_or_default().cast_unsigned());
        Placer {
            clock: parts.clock.clone(),
            nflog: parts.nflog.clone(),
            silences: parts.silences.clone(),
            groups,
            reporter,
            next_number,
        }
    }

    /// Adds the alert to one group for each of its routes.
    pub fn place(&self, epoch: &Epoch, entry: &Arc<Entry>) {
        self.join_all(epoch, entry, Trigger::Event);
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

    fn join_all(&self, epoch: &Epoch, entry: &Arc<Entry>, trigger: Trigger) {
        let paths = epoch.router.paths_of(entry.fingerprint(), entry.labels());
        for route in paths.routes.iter().filter_map(|index| epoch.route(*index)) {
            let id = (route.index, tree::group_fingerprint(&route.route, entry.labels()));
            loop {
                let known = self.groups.get(id);
                let group = known.clone().unwrap_or_else(|| self.new_group(route, entry));
                let state = &mut *group.lock();
                // Another thread may have removed or created the group since the look-up.
                if state.removed || (known.is_none() && !self.groups.insert(id, &group)) {
                    continue;
                }
                self.join(&group, state, Member::new(entry.clone(), epoch.number), trigger);
                if state.members.is_empty() {
                    self.groups.remove(&group, state);
                }
                break;
            }
        }
    }

    fn new_group(&self, route: &Arc<RouteInfo>, entry: &Entry) -> Arc<Group> {
        let labels = tree::group_labels(&route.route, entry.labels());
        let key: Arc<str> = format!("{}:{}", route.route.key, label_set(&labels)).into();
        let state = GroupState::new(route.clone(), self.clock.now(), self.clock.monotonic());
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        Arc::new(Group::new(tree::group_fingerprint(&route.route, entry.labels()), labels, key, number, state))
    }

    /// Adds the alert to the group or updates it there, and sets the timer if the group begins with it.
    fn join(&self, group: &Arc<Group>, state: &mut GroupState, mut new: Member, trigger: Trigger) {
        let (entry, now) = (new.entry.clone(), self.clock.now());
        let (alert, route, is_empty) = (entry.alert(), state.route.clone(), state.members.is_empty());
        let is_live = !alert.explicit && !alert.resolved_at(now) && entry.source() != Source::Disk;
        let is_dormant = is_live && state.is_dormant();
        let mut fact = Fact::of(&alert, new.hash, now);
        let mut ends_hold = false;
        if let Some(member) = state.members.get_mut(entry.fingerprint()) {
            ends_hold = alert.explicit
                && entry.was_restored()
                && entry.source() == Source::Sender
                && member.role == Role::Idle
                && !member.muted;
            (member.entry, member.routed) = (new.entry, new.routed);
            member.role = if is_live { Role::Active } else { member.role };
            fact = member.fact(&Absence::default(), now);
        } else {
            if is_live {
                new.role = Role::Active;
            } else if !alert.explicit && !alert.resolved_at(now) {
                new.role = self.role_of_memory(group, &route, &entry, &fact, now);
            } else if !self.admits_end(group, &route, &mut new, trigger, now) {
                return self.groups.finished.insert(new.hash, entry.fingerprint());
            }
            state.members.push(new);
            if trigger == Trigger::Event {
                self.reporter.alert_grouped(group, &route, &entry);
            }
        }
        let is_reload = matches!(trigger, Trigger::Reload { .. });
        if is_empty {
            // For a posted alert the first flush reads the log. After a reload, a new group does not wait for the old times.
            let open = self.logs(group, &route).flatten().filter(|log| due::says_firing(log));
            let notified_at = if trigger == Trigger::Start { open.map(|log| log.due_at).max() } else { None };
            self.begin(group, state, first_flush(&route, &alert, now, notified_at), is_reload.then_some(now));
            if let Some(at) = notified_at {
                (state.anchor, state.flushed_at) = (at, Some(at));
            }
        } else if is_dormant && !self.is_told(group, &route, &fact, now) {
            state.began_at = now;
            state.pending.iter_mut().for_each(|pending| pending.outlives_group = false);
            self.begin(group, state, first_flush(&route, &alert, now, None), Some(now));
        } else if is_live && state.flushed_at.is_none() && (alert.accepted_at <= state.began_at || is_reload) {
            // Alerts reach the nodes in any order, so the earliest flush that one of the first asks for counts.
            let tick = first_flush(&route, &alert, now, None);
            if tick < state.tick {
                let since = state.since;
                self.begin(group, state, tick, since);
            }
        } else if ends_hold
            && state.pending.is_empty()
            && state.flushed_at > alert.ends_at
            && now + clock::TOLERANCE < state.tick
        {
            // A flush has held this end for the post that has come now. The rest of that post gets a moment to follow.
            self.groups.schedule(group, state, now + clock::TOLERANCE);
        }
    }

    /// Sets the group's first flush. If the start delay postpones it, the later flushes move with it.
    fn begin(&self, group: &Arc<Group>, state: &mut GroupState, tick: Time, since: Option<Time>) {
        self.groups.schedule(group, state, tick);
        (state.anchor, state.since, state.flushed_at) = (state.tick, since, None);
    }

    /// The log entry of each integration.
    fn logs(&self, group: &Group, route: &RouteInfo) -> impl Iterator<Item = Option<Arc<LogEntry>>> {
        route.integrations.iter().map(|integration| self.nflog.peek(&integration.log_key(&group.key)))
    }

    /// Whether the last message of each integration had this firing.
    fn is_told(&self, group: &Group, route: &RouteInfo, fact: &Fact, now: Time) -> bool {
        self.logs(group, route).all(|log| Dedup::new(log.as_deref(), None, now).told(fact) == Told::Firing)
    }

    /// An alert from disk that no receiver has was either muted, or accepted just before the node went down. In the second case
    /// its sender may never post it again. It gets time to be resolved, and is then sent while its end is still ahead.
    fn role_of_memory(&self, group: &Group, route: &RouteInfo, entry: &Entry, fact: &Fact, now: Time) -> Role {
        let is_open = |log: Option<Arc<LogEntry>>| log.is_some_and(|log| log.has_as_firing(fact.hash));
        if self.logs(group, route).all(is_open) {
            return Role::Active;
        }
        let interval = route.intervals.muting(fact.updated_at).map(|(stage, _)| stage);
        let stages = Stages { inhibitor: &route.inhibitor, silences: &self.silences, interval, now };
        let was_muted = stages.mute(entry.fingerprint(), entry.labels()).is_some()
            || self.silences.lifted(entry.labels(), fact.updated_at, Duration::ZERO, now).is_some();
        // A peer's memory has no grace period here. That peer sends it.
        let until = entry.grace_until().filter(|_| !was_muted);
        until.map_or(Role::Idle, |until| Role::Undelivered(until.min(now + (fact.ends_at - now) / 2)))
    }

    /// Whether an alert that is over joins the group: if a receiver has it as firing, or if its end is news since the last
    /// message. Senders repeat an end for 15 minutes, and peers send many old ones after a start.
    fn admits_end(&self, group: &Group, route: &RouteInfo, member: &mut Member, trigger: Trigger, now: Time) -> bool {
        let logs: Vec<Arc<LogEntry>> = self.logs(group, route).flatten().collect();
        let fact = member.fact(&Absence { started_at: Some(now), ..Absence::default() }, now);
        let awaiting = self.logs(group, route).zip(route.integrations.iter()).find_map(|(log, integration)| {
            let is_noted = log.as_ref()?.note_of(fact.end()).is_none();
            log.filter(|log| log.has_as_firing(fact.hash) && (integration.send_resolved || !is_noted))
        });
        if let Some(log) = awaiting {
            // A flush that this node has missed would have seen the end.
            let tick = flush_times::last_until(log.due_at, now, route.route.group_interval);
            if tick > fact.ends_at.max(fact.updated_at) {
                member.note_phase(&fact, tick);
            }
            return true;
        }
        // A script posts its end once, and may date it back. An end that a log has is a repetition.
        let is_logged = || logs.iter().any(|log| Dedup::new(Some(log), None, now).told(&fact) == Told::Over);
        let is_event = member.entry.lock().is_event();
        let ended_at = if is_event && !is_logged() { fact.ends_at.max(fact.updated_at) } else { fact.ends_at };
        let is_recent =
            |log: &Arc<LogEntry>| flush_times::last_until(log.due_at, now, route.route.group_interval) < ended_at;
        match trigger {
            Trigger::Event => logs.iter().all(is_recent),
            Trigger::Start => false,
            Trigger::Reload { was_grouped } => was_grouped && logs.is_empty(),
        }
    }

    /// Routes all alerts under a new configuration. Groups whose route is unchanged keep their schedule, and the others
    /// are made anew.
    pub fn load(&self, epoch: &Epoch, alerts: &[Arc<Entry>], is_start: bool) {
        let mut homeless = HashSet::new();
        let kept = self.carry_over(epoch, &mut homeless);
        // The inhibitor must know all sources before any group can be flushed.
        alerts.iter().for_each(|entry| epoch.inhibitor.observe(entry));
        for entry in alerts {
            let reload = Trigger::Reload { was_grouped: homeless.contains(&entry.fingerprint()) };
            self.join_all(epoch, entry, if is_start { Trigger::Start } else { reload });
        }
        for group in kept {
            let mut state = group.lock();
            state.members.retain(|member| member.routed == epoch.number);
            if state.members.is_empty() {
                self.groups.remove(&group, &mut state);
            }
        }
    }

    /// Moves groups with an unchanged route to the new configuration and returns them; removes the others. Those that
    /// are past their `group_wait` get an extra flush, as in Alertmanager.
    fn carry_over(&self, epoch: &Epoch, homeless: &mut HashSet<Fingerprint>) -> Vec<Arc<Group>> {
        let mut successors: HashMap<RouteIndex, Option<Arc<RouteInfo>>> = HashMap::new();
        let now = self.clock.now();
        self.groups.reroute(|group, state| {
            let successor =
                successors.entry(state.route.index).or_insert_with(|| epoch.successor(&state.route).cloned());
            let Some(route) = successor.clone() else {
                homeless.extend(state.members.iter().map(|member| member.entry.fingerprint()));
                return false;
            };
            // The integrations may have changed.
            let key = |integration: &Arc<IntegrationInfo>| integration.log_key(&group.key);
            state
                .pending
                .retain(|pending| route.integrations.iter().any(|integration| key(integration) == pending.key));
            state.runs.clear();
            if state.flushed_at.is_some() {
                if route.route.group_interval != state.route.route.group_interval {
                    state.anchor = now;
                }
                state.since = Some(now);
                self.groups.schedule(group, state, now);
            }
            state.route = route;
            true
        })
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
