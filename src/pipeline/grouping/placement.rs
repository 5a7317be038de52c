//! Adds alerts to their groups: one by one as they arrive, and all at once at the start and at a reload.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use super::{
    group::{Group, GroupState},
    groups::Groups,
    members::{Member, Role},
    observer::Observer,
    schedule::{Arrival, Schedule},
};
use crate::{
    alert::{Change, Entry, Fingerprint, Source, label_set},
    base::{
        clock::{Clock, Time},
        durations::SAME_FLUSH,
    },
    pipeline::{
        notify::{
            due::{self, Dedup, Fact, Told},
            grid,
        },
        parts::DispatcherParts,
        routing::{
            plan::{Epoch, IntegrationInfo, RouteInfo},
            tree::{self, RouteIndex},
        },
    },
    state::nflog::{LogEntry, Nflog},
};

/// Why an alert is being placed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trigger {
    /// It is new or changed.
    Event,
    /// Its sender has repeated the end that this node had on disk.
    RepeatedEnd,
    /// The process is starting.
    Start,
    /// It is resolved, and a peer has notified it as firing.
    Reopened,
    /// It is over, and a peer's group still has it.
    Adopted,
    /// The configuration is new. With `was_grouped`, the alert was in a group that the reload has removed.
    Reload { was_grouped: bool },
}

pub(crate) struct Placer {
    clock: Clock,
    nflog: Arc<Nflog>,
    groups: Arc<Groups>,
    observer: Arc<dyn Observer>,
    /// The next [`Group::number`]. Starts at the time in nanoseconds, so that a restart repeats none.
    next_number: AtomicU64,
}

impl Placer {
    pub fn new(parts: &DispatcherParts, groups: Arc<Groups>, observer: Arc<dyn Observer>) -> Self {
        let next_number = AtomicU64::new(parts.clock.now().timestamp_nanos_opt().unwrap_or_default().cast_unsigned());
        Placer { clock: parts.clock.clone(), nflog: parts.nflog.clone(), groups, observer, next_number }
    }

    /// Adds the alert to one group for each of its routes.
    pub fn place(&self, epoch: &Epoch, entry: &Arc<Entry>, change: Change) {
        let is_repeated_end = matches!(change, Change::Confirmed { .. }) && entry.lock().explicit;
        let trigger = if is_repeated_end { Trigger::RepeatedEnd } else { Trigger::Event };
        self.join_all(epoch, entry, trigger);
    }

    /// Adds a resolved alert to those of its groups in which its end is due.
    pub fn place_if_due(&self, epoch: &Epoch, entry: &Arc<Entry>) {
        self.join_all(epoch, entry, Trigger::Reopened);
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
            self.observer.alert_reposted(&group, route, entry);
        }
    }

    fn join_all(&self, epoch: &Epoch, entry: &Arc<Entry>, trigger: Trigger) {
        let paths = epoch.router.paths_of(entry.fingerprint(), entry.labels());
        for route in paths.routes.iter().filter_map(|index| epoch.route(*index)) {
            self.join_route(epoch, route, entry, trigger);
        }
    }

    /// Adds an alert that a peer's group of this route has.
    pub fn place_as_peer(&self, epoch: &Epoch, route: &Arc<RouteInfo>, entry: &Arc<Entry>) {
        if epoch.router.paths_of(entry.fingerprint(), entry.labels()).routes.contains(&route.index) {
            self.join_route(epoch, route, entry, Trigger::Adopted);
        }
    }

    /// Removes the ends that came from peers, unless the peer's group still has them or a receiver awaits them.
    /// Example: an alert ends at 40, before any message, and leaves its group. A new node gets its record at 70, and no
    /// log entry says that it is past. So do the ends from before the peer's last flush, which a paused node finds in
    /// its socket.
    pub fn drop_past_ends(
        &self,
        group: &Arc<Group>,
        state: &mut GroupState,
        peer_flushed_at: Option<Time>,
        peer_has: impl Fn(Fingerprint) -> bool,
    ) {
        let logs: Vec<Arc<LogEntry>> = self.logs(group, &state.route).flatten().collect();
        let flushed_at = peer_flushed_at.filter(|_| state.pending.is_empty());
        state.members.retain(|Member { entry, hash, role, .. }| {
            let end = Some(entry.lock()).filter(|alert| alert.explicit).and_then(|alert| alert.ends_at);
            let is_end = end.is_some() && (end < flushed_at || (*role == Role::Idle && entry.source() == Source::Peer));
            let is_past = is_end && !peer_has(entry.fingerprint()) && !logs.iter().any(|log| log.has_as_firing(*hash));
            if is_past {
                self.groups.finished.insert(*hash, entry.fingerprint());
            }
            !is_past
        });
        if state.members.is_empty() {
            self.groups.remove(group, state);
        }
    }

    /// A peer keeps an end that its flush has found, and sends nothing, only after a refusal. The log tells for which
    /// integrations the group is over, so that it starts over here as it does there.
    pub fn note_refused_ends(&self, group: &Group, state: &mut GroupState) {
        let has_unsent_end = state.members.iter().any(|member| member.role == Role::Over);
        if !has_unsent_end || !state.members.iter().all(Member::may_leave) {
            return;
        }

        let route = state.route.clone();
        for integration in route.integrations.iter() {
            let key = integration.log_key(&group.key);
            let awaits_end = integration.send_resolved && self.nflog.peek(&key).is_some_and(|log| log.is_open());
            state.pending_mut(&key).outlives_group = !awaits_end;
        }
    }

    fn join_route(&self, epoch: &Epoch, route: &Arc<RouteInfo>, entry: &Arc<Entry>, trigger: Trigger) {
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

    fn new_group(&self, route: &Arc<RouteInfo>, entry: &Entry) -> Arc<Group> {
        let labels = tree::group_labels(&route.route, entry.labels());
        let key: Arc<str> = format!("{}:{}", route.route.key, label_set(&labels)).into();
        let state = GroupState::new(route.clone(), self.clock.now(), self.clock.monotonic());
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        Arc::new(Group::new(tree::group_fingerprint(&route.route, entry.labels()), labels, key, number, state))
    }

    /// Adds the alert to the group or updates it there, and sets the timer if the group begins with it.
    fn join(&self, group: &Arc<Group>, state: &mut GroupState, mut new: Member, trigger: Trigger) {
        let entry = new.entry.clone();
        let is_stored = new.is_stored;
        let now = self.clock.now();
        let alert = entry.alert();
        let route = state.route.clone();
        let is_empty = state.members.is_empty();
        let fires = !alert.explicit && !alert.resolved_at(now);
        let known = state.members.get_mut(entry.fingerprint()).map(|member| (member.is_stored, member.muted));
        // A stored alert that has expired before any receiver had it is in no group.
        let (was_stored, was_muted) =
            known.unwrap_or((fires && trigger == Trigger::Event && entry.was_restored(), false));
        let is_confirmed = was_stored && !is_stored;
        let is_live = is_confirmed || (fires && !is_stored);
        let is_dormant = is_live && state.is_dormant();
        let is_posted = trigger == Trigger::Event && entry.source() == Source::Sender;
        let mut end_opens = false;
        let mut fact = Fact::of(&alert, new.hash, now);
        if let Some(member) = state.members.get_mut(entry.fingerprint()) {
            (member.entry, member.routed, member.is_stored) = (new.entry, new.routed, is_stored);
            member.role = if is_live { Role::Active } else { member.role };
            fact = member.fact_without_hold(now);
        } else {
            let is_restarted =
                is_posted && !fires && state.is_dormant() && state.members.iter().any(|member| member.is_stored);
            if fires {
                new.role = Role::Active;
            } else if !self.admits_end(group, &route, &mut new, trigger, is_restarted, now) {
                return self.groups.finished.insert(new.hash, entry.fingerprint());
            } else if is_restarted || (is_posted && is_empty) {
                // An Alertmanager has no such group, or has lost it in a restart, and begins it with this end.
                (new.role, end_opens) = (Role::Active, true);
            }
            state.members.push(new);
            if trigger == Trigger::Event {
                self.observer.alert_grouped(group, &route, &entry);
            }
        }
        let first = Arrival { starts_at: alert.starts_at, accepted_at: alert.accepted_at };
        // An Alertmanager that has restarted knows only the post that has come now.
        let arrival = if is_confirmed || end_opens {
            Arrival { starts_at: alert.newest_start(), accepted_at: alert.updated_at }
        } else {
            first
        };
        let tick = arrival.first_tick(route.route.group_wait, now);
        let next = state.schedule.next();
        // Of the alerts in one post, the first sets the timer.
        let came_here_first = is_posted && alert.accepted_at == alert.updated_at;
        let is_among_first = matches!(trigger, Trigger::Reload { .. })
            || (!is_confirmed && !came_here_first && state.schedule.began_with(arrival));
        let is_news = || !self.is_told(group, &route, &fact, now);
        if is_empty {
            state.schedule = self.first_schedule(group, &route, trigger, tick, now);
        } else if end_opens || (is_dormant && (is_confirmed || was_muted || is_news())) {
            state.pending.iter_mut().for_each(|pending| pending.outlives_group = false);
            let keeps_wait = state.members.iter().any(|member| member.is_stored && !member.may_leave());
            state.schedule.start_over(tick, keeps_wait, now);
            // A page for stored alerts that is under way does not wait for the new `group_wait`.
            if (keeps_wait || is_confirmed) && state.pending.iter().any(|pending| pending.owed.is_under_way()) {
                state.schedule.add_flush(now + SAME_FLUSH);
            }
        } else if fires && is_among_first && state.schedule.waits_beyond(tick) && (is_live || state.is_dormant()) {
            // Example: a peer got alert a at 0, and this node gets b at 1 and a at 2. On both, `group_wait` counts from
            // 0.
            state.schedule.move_to(tick);
        }
        // A stored alert does not wait a second time, for its `group_wait` or for a flush that fell into the restart.
        // The rest of its post gets a moment to follow.
        if is_confirmed && fires && !was_muted && is_news() {
            state.schedule.add_flush(first.first_tick(route.route.group_wait, now).max(now + SAME_FLUSH));
        }
        if is_empty || state.schedule.next() != next {
            self.groups.set_timer(group, state);
        }
    }

    /// The schedule of a new group, whose alert asks for a flush at `tick`.
    fn first_schedule(&self, group: &Group, route: &RouteInfo, trigger: Trigger, tick: Time, now: Time) -> Schedule {
        match trigger {
            Trigger::Event | Trigger::RepeatedEnd | Trigger::Start | Trigger::Adopted => Schedule::new(tick, now),
            Trigger::Reload { .. } => Schedule::anew(tick, now),
            Trigger::Reopened => {
                let open = self.logs(group, route).flatten().filter(|log| due::says_firing(log));
                let continuing = |tick| Schedule::continuing(tick, route.route.group_interval, now);
                open.map(|log| log.due_at).max().map_or(Schedule::new(tick, now), continuing)
            }
        }
    }

    /// The log entry of each integration.
    fn logs(&self, group: &Group, route: &RouteInfo) -> impl Iterator<Item = Option<Arc<LogEntry>>> {
        route.integrations.iter().map(|integration| self.nflog.peek(&integration.log_key(&group.key)))
    }

    /// Whether the last message of each integration had this firing.
    fn is_told(&self, group: &Group, route: &RouteInfo, fact: &Fact, now: Time) -> bool {
        self.logs(group, route).all(|log| Dedup::new(log.as_deref(), None, now).told(fact) == Told::Firing)
    }

    /// Whether an alert that is over joins the group: if a receiver has it as firing, or if its end is news since the
    /// last message. Senders repeat an end for 15 minutes, and peers send many old ones after a start.
    fn admits_end(
        &self,
        group: &Group,
        route: &RouteInfo,
        member: &mut Member,
        trigger: Trigger,
        is_restarted: bool,
        now: Time,
    ) -> bool {
        let logs: Vec<Arc<LogEntry>> = self.logs(group, route).flatten().collect();
        let fact = member.fact_without_hold(now);
        let awaiting = self.logs(group, route).zip(route.integrations.iter()).find_map(|(log, integration)| {
            let is_noted = log.as_ref()?.note_of(fact.end()).is_none();
            log.filter(|log| log.has_as_firing(fact.hash) && (integration.send_resolved || !is_noted))
        });
        if let Some(log) = awaiting {
            // A flush that this node has missed would have seen the end.
            let tick = grid::last_until(log.due_at, now, route.route.group_interval);
            if tick > fact.ends_at.max(fact.updated_at) && !member.sender_may_have_restarted() {
                member.note_phase(&fact, tick);
            }
            return true;
        }
        // A script posts its end once, and may date it back. An end that a log has is a repetition.
        let is_logged = || logs.iter().any(|log| Dedup::new(Some(log), None, now).told(&fact) == Told::Over);
        let is_event = member.entry.lock().is_event();
        let ended_at = if is_event && !is_logged() { fact.ends_at.max(fact.updated_at) } else { fact.ends_at };
        let is_recent = |log: &Arc<LogEntry>| grid::last_until(log.due_at, now, route.route.group_interval) < ended_at;
        match trigger {
            // Nobody has flushed a restarted group at the times of its last message.
            Trigger::Event => logs.iter().all(is_recent) || (is_restarted && !is_logged()),
            Trigger::RepeatedEnd | Trigger::Start | Trigger::Reopened => false,
            Trigger::Adopted => true,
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
            state.schedule.reloaded(route.route.group_interval != state.route.route.group_interval, now);
            self.groups.set_timer(group, state);
            state.route = route;
            true
        })
    }
}
