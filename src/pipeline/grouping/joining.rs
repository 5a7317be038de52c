//! Decides whether an alert joins a group, and what its [`Arrival`] means for the group's flush times. `schedule` then
//! computes those times.

use std::sync::Arc;

use super::{
    account::Account,
    group::{Group, GroupState},
    members::{Member, Role},
    schedule::{Arrival, Onset},
};
use crate::{
    alert::{Alert, Entry, Source},
    base::{clock::Time, durations::NETWORK_DELAY},
    pipeline::{
        notify::{
            dedup::{self, AlertSnapshot, Dedup, NotifiedAs},
            grid,
        },
        routing::plan::RouteInfo,
    },
    state::nflog::{LogEntry, Nflog},
};

/// The reason why an alert is being added to its groups.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trigger {
    /// The alert is new or has changed.
    Event,
    /// The alert was loaded from disk as resolved, and its sender has now repeated the resolution.
    RepeatedEnd,
    /// The process is starting, and groups the alerts that it has loaded.
    Start,
    /// The alert is resolved here, but a peer has notified it as firing.
    Reopened,
    /// The resolved (or formerly resolved) alert is still in a peer's group. This node is copying that peer's groups,
    /// as it does after a start or a pause.
    Adopted,
    /// The configuration was reloaded. `was_grouped` says whether the alert was in a group that the reload has removed.
    Reload { was_grouped: bool },
}

/// The state in which an alert joins a group.
#[derive(Clone, Copy, PartialEq, Eq)]
enum JoinedAs {
    /// A sender or a peer says that the alert fires.
    Firing,
    /// The alert fires according to the disk, and no sender or peer has confirmed that yet.
    OnlyOnDisk,
    /// The alert was restored from disk, and this update is the first from a sender or a peer since then. It may be
    /// firing or resolved.
    Confirmed,
    /// The alert is already resolved, and Alertmanager would create a new group for it. That is the case if a sender
    /// has just posted it, and the group is new here or exists only because this node restored it from disk.
    OpeningEnd,
    /// The alert is already resolved when it joins, and does not count as the start of a new group.
    End,
}

/// An alert that is about to join a group, with what is needed to decide whether it may, and how that moves the group's
/// flush times.
pub(super) struct Joining<'a> {
    pub nflog: &'a Nflog,
    pub group: &'a Group,
    pub route: &'a RouteInfo,
    pub alert: Alert,
    pub source: Source,
    pub trigger: Trigger,
    pub now: Time,
}

/// The result of [`Joining::enter`]: how the alert has joined, and what state the group was in.
pub(super) struct Joined {
    kind: JoinedAs,
    snapshot: AlertSnapshot,
    was_muted: bool,
    /// Whether the alert joins a group that Alertmanager would have deleted by now, and so may restart it. Only an
    /// alert that a sender or a peer has reported counts.
    wakes_group: bool,
    pub was_member: bool,
    /// Whether the group was empty before.
    pub opens_group: bool,
}

impl JoinedAs {
    fn is_live(self) -> bool {
        matches!(self, JoinedAs::Firing | JoinedAs::Confirmed)
    }
}

impl Joining<'_> {
    /// Adds the alert `new` to the group, or updates it there. Returns `None`, and adds nothing, for a resolved alert
    /// whose resolution the group does not have to notify or write to the notification log.
    pub fn enter(&self, state: &mut GroupState, new: Member) -> Option<Joined> {
        let fingerprint = new.entry.fingerprint();
        let known = state.members.get_mut(fingerprint).map(|member| &*member);
        let kind = self.kind(&new, known);
        let mut joined = Joined {
            kind,
            snapshot: AlertSnapshot::of(&self.alert, new.hash, self.now),
            was_muted: known.is_some_and(|member| member.is_muted()),
            was_member: known.is_some(),
            wakes_group: kind.is_live() && state.is_dormant(),
            opens_group: state.members.is_empty(),
        };

        if let Some(member) = state.members.get_mut(fingerprint) {
            member.entry = new.entry;
            member.routed_in_epoch = new.routed_in_epoch;
            member.only_on_disk = new.only_on_disk;
            if kind.is_live() {
                member.role = Role::Active;
            }
            joined.snapshot = member.snapshot_without_hold(self.now);
        } else {
            joined.kind = self.add(state, new, kind)?;
        }
        Some(joined)
    }

    /// Classifies what the alert's arrival means for the group's flush times.
    pub fn arrival(&self, state: &mut GroupState, joined: &Joined) -> Arrival {
        if joined.opens_group {
            return self.opening();
        }

        if self.starts_group_over(joined) {
            let keeps_wait = state.members.iter().any(|member| member.only_on_disk && !member.may_leave());
            return Arrival::StartsOver { keeps_wait };
        }

        if self.is_among_first(state, joined) { Arrival::AmongFirst } else { Arrival::Follows }
    }

    /// Returns the time of the first flush that a group would have if it began with this alert.
    pub fn tick(&self, joined: &Joined) -> Time {
        let onset = match joined.kind {
            // A restarted Alertmanager would know only the current post, so the wait counts from that.
            JoinedAs::Confirmed | JoinedAs::OpeningEnd => {
                Onset { starts_at: self.alert.newest_start(), accepted_at: self.alert.updated_at }
            }
            JoinedAs::Firing | JoinedAs::OnlyOnDisk | JoinedAs::End => self.first_onset(),
        };
        onset.first_tick(self.route.route.group_wait, self.now)
    }

    /// Returns when a restored alert was due for its first flush, counting `group_wait` from its post before this node
    /// restarted. Returns `None` unless a sender or a peer has just confirmed that the alert fires. Also returns `None`
    /// if the alert is muted or already notified.
    pub fn tick_before_restart(&self, joined: &Joined) -> Option<Time> {
        let is_confirmed_firing = joined.kind == JoinedAs::Confirmed && self.fires();
        if !is_confirmed_firing || joined.was_muted || self.is_notified_as_firing(&joined.snapshot) {
            return None;
        }

        Some(self.first_onset().first_tick(self.route.route.group_wait, self.now))
    }

    fn fires(&self) -> bool {
        !self.alert.explicit && !self.alert.resolved_at(self.now)
    }

    /// Whether a sender has just posted the alert to this node.
    fn is_posted(&self) -> bool {
        self.trigger == Trigger::Event && self.source == Source::Sender
    }

    fn first_onset(&self) -> Onset {
        Onset::of(&self.alert)
    }

    fn kind(&self, new: &Member, known: Option<&Member>) -> JoinedAs {
        let was_only_on_disk = match known {
            Some(member) => member.only_on_disk,
            // An alert from disk is in no group if it expired before any receiver was notified of it.
            None => self.fires() && self.trigger == Trigger::Event && new.entry.was_restored(),
        };

        if was_only_on_disk && !new.only_on_disk {
            JoinedAs::Confirmed
        } else if !self.fires() {
            JoinedAs::End
        } else if new.only_on_disk {
            JoinedAs::OnlyOnDisk
        } else {
            JoinedAs::Firing
        }
    }

    /// Adds the alert `new`, which the group does not have yet. Normally returns `kind`, the state in which the alert
    /// joins. Returns `OpeningEnd` instead if a resolved alert starts the group, and `None` if a resolved alert is not
    /// needed and was not added.
    fn add(&self, state: &mut GroupState, mut new: Member, mut kind: JoinedAs) -> Option<JoinedAs> {
        if kind == JoinedAs::End {
            let follows_restart = self.is_posted() && is_left_from_restart(state);
            if !self.admits_end(&mut new, follows_restart) {
                return None;
            }
            if follows_restart || (self.is_posted() && state.members.is_empty()) {
                kind = JoinedAs::OpeningEnd;
            }
        }

        if kind != JoinedAs::End {
            new.role = Role::Active;
        }
        new.account = self.account(&new.entry);
        state.members.push(new);
        Some(kind)
    }

    fn account(&self, entry: &Entry) -> Account {
        let began = Time::from_timestamp_micros(entry.firing_mark()).unwrap_or_default();
        // A peer's copy may come late, but a post is grouped before it is answered, however long that takes.
        let arrived = if self.is_posted() { self.alert.updated_at } else { self.now };
        if self.trigger == Trigger::Event && arrived - began <= NETWORK_DELAY {
            return Account::of_mark(entry);
        }

        // If the receiver had the alert before a reload, its former group has recorded that.
        Account::of_running(entry, &self.alert, matches!(self.trigger, Trigger::Reload { .. }), self.now)
    }

    fn opening(&self) -> Arrival {
        match self.trigger {
            Trigger::Event | Trigger::RepeatedEnd | Trigger::Start | Trigger::Adopted => Arrival::Opens,
            Trigger::Reload { .. } => Arrival::OpensAtReload,
            Trigger::Reopened => {
                let open = self.logs().flatten().filter(|log| dedup::says_firing(log));
                let last_tick = open.map(|log| log.due_at).max();
                last_tick.map_or(Arrival::Opens, |last_tick| Arrival::Reopens { last_tick })
            }
        }
    }

    fn starts_group_over(&self, joined: &Joined) -> bool {
        match joined.kind {
            JoinedAs::OpeningEnd => true,
            JoinedAs::Confirmed => joined.wakes_group,
            JoinedAs::Firing => {
                joined.wakes_group && (joined.was_muted || !self.is_notified_as_firing(&joined.snapshot))
            }
            JoinedAs::OnlyOnDisk | JoinedAs::End => false,
        }
    }

    fn is_among_first(&self, state: &mut GroupState, joined: &Joined) -> bool {
        let is_reload = matches!(self.trigger, Trigger::Reload { .. });
        // Of the alerts in one post, only the first sets the timer. A later post of a member does not move it either.
        let is_first_post = self.alert.accepted_at == self.alert.updated_at;
        let keeps_timer = self.is_posted() && (is_first_post || joined.was_member);
        let was_there = is_reload || (!keeps_timer && state.schedule.began_with(self.first_onset()));

        match joined.kind {
            JoinedAs::Firing => was_there,
            JoinedAs::Confirmed => is_reload && self.fires(),
            // `is_dormant` scans all members that are only on disk, so it is called only if the timer would move.
            JoinedAs::OnlyOnDisk => was_there && state.schedule.waits_beyond(self.tick(joined)) && state.is_dormant(),
            JoinedAs::OpeningEnd | JoinedAs::End => false,
        }
    }

    fn logs(&self) -> impl Iterator<Item = Option<Arc<LogEntry>>> {
        log_entries(self.nflog, self.group, self.route)
    }

    /// Whether the last notification of every integration listed the alert in `snapshot` as firing, and the alert has
    /// not ended and fired again since.
    fn is_notified_as_firing(&self, snapshot: &AlertSnapshot) -> bool {
        self.logs().all(|log| Dedup::new(log.as_deref(), None, self.now).notified_as(snapshot) == NotifiedAs::Firing)
    }

    /// Whether a resolved alert may join the group. It may if a receiver still believes that it fires, or if it ended
    /// after the last flush. `follows_restart` says that a sender has posted it to a group that was only restored from
    /// disk.
    ///
    /// Older resolutions are rejected, because senders repeat one for 15 minutes, and peers send many after a start.
    fn admits_end(&self, member: &mut Member, follows_restart: bool) -> bool {
        let snapshot = member.snapshot_without_hold(self.now);

        if let Some(log) = self.log_that_awaits(&snapshot) {
            // If this node has missed a flush since the alert ended, record the end as that flush would have.
            let tick = self.last_tick_of(&log);
            if tick > snapshot.ends_at.max(snapshot.updated_at) && !member.sender_may_have_restarted() {
                member.note_phase(&snapshot, tick);
            }
            return true;
        }

        match self.trigger {
            Trigger::Event => self.is_new_end(&snapshot, follows_restart),
            Trigger::RepeatedEnd | Trigger::Start | Trigger::Reopened => false,
            Trigger::Adopted => true,
            Trigger::Reload { was_grouped } => was_grouped && self.logs().all(|log| log.is_none()),
        }
    }

    /// Looks for an integration that has notified the alert `end` as firing, and has yet to send or log its resolution.
    /// Returns that integration's entry in the notification log. If there are several, the first in the receiver
    /// counts.
    fn log_that_awaits(&self, end: &AlertSnapshot) -> Option<Arc<LogEntry>> {
        self.logs().zip(self.route.integrations.iter()).find_map(|(log, integration)| {
            let log = log?;
            let wants_end = integration.send_resolved || log.note_of(end.end()).is_some();
            (wants_end && log.has_as_firing(end.hash)).then_some(log)
        })
    }

    /// Whether the resolved alert `end` ended so recently that no flush on any node can have seen it as resolved.
    /// `follows_restart` says that the group was only restored from disk, so that its recent flushes did not take
    /// place.
    fn is_new_end(&self, end: &AlertSnapshot, follows_restart: bool) -> bool {
        let logs: Vec<Arc<LogEntry>> = self.logs().flatten().collect();
        let is_logged =
            || logs.iter().any(|log| Dedup::new(Some(log), None, self.now).notified_as(end) == NotifiedAs::Over);

        // After a restart, no node has flushed the group on the schedule of its last notification.
        if follows_restart && !is_logged() {
            return true;
        }

        // A script posts a resolution only once and may backdate it, so the time of the post counts.
        let counts_from_post = self.alert.is_event() && !is_logged();
        let ended_at = if counts_from_post { end.ends_at.max(end.updated_at) } else { end.ends_at };
        logs.iter().all(|log| self.last_tick_of(log) < ended_at)
    }

    /// Returns when the group's most recent regular flush was due. Regular flushes come every `group_interval`,
    /// starting from the flush that sent the last notification in `log`.
    fn last_tick_of(&self, log: &LogEntry) -> Time {
        grid::last_until(log.due_at, self.now, self.route.route.group_interval)
    }
}

/// Returns the notification log's entry for each integration of `route`, or `None` for one that has no entry.
pub(super) fn log_entries(
    nflog: &Nflog,
    group: &Group,
    route: &RouteInfo,
) -> impl Iterator<Item = Option<Arc<LogEntry>>> {
    route.integrations.iter().map(|integration| nflog.peek(&integration.log_key(&group.key)))
}

/// Whether the group exists only because its alerts were restored from disk, and no sender or peer has confirmed them.
/// A restarted Alertmanager would not have the group.
fn is_left_from_restart(state: &mut GroupState) -> bool {
    state.is_dormant() && state.members.iter().any(|member| member.only_on_disk)
}
