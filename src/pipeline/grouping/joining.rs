//! One alert joins one group: whether it may, and which kind of arrival that is. `schedule` then chooses the timer.

use std::sync::Arc;

use super::{
    group::{Group, GroupState},
    members::{Member, Role},
    schedule::{Arrival, Onset},
};
use crate::{
    alert::{Alert, Source},
    base::clock::Time,
    pipeline::{
        notify::{
            due::{self, Dedup, Fact, Told},
            grid,
        },
        routing::plan::RouteInfo,
    },
    state::nflog::{LogEntry, Nflog},
};

/// Why an alert is being placed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trigger {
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

/// What an alert is to the group that it joins.
#[derive(Clone, Copy, PartialEq, Eq)]
enum JoinedAs {
    /// A sender or a peer says that it fires.
    Firing,
    /// Only a disk says that it fires.
    Stored,
    /// Only a disk knew it until this post. It may fire or be over.
    Confirmed,
    /// An Alertmanager has no such group, or has lost it in a restart, and begins it with this end.
    OpeningEnd,
    End,
}

/// An alert on its way into a group.
pub(super) struct Joining<'a> {
    pub nflog: &'a Nflog,
    pub group: &'a Group,
    pub route: &'a RouteInfo,
    pub alert: Alert,
    pub source: Source,
    pub trigger: Trigger,
    pub now: Time,
}

/// An alert that is in its group now, with what it found there.
pub(super) struct Joined {
    kind: JoinedAs,
    fact: Fact,
    was_muted: bool,
    /// The group was dormant, and this alert is live.
    wakes_group: bool,
    pub was_member: bool,
    pub opens_group: bool,
}

impl JoinedAs {
    fn is_live(self) -> bool {
        matches!(self, JoinedAs::Firing | JoinedAs::Confirmed)
    }
}

impl Joining<'_> {
    /// Adds the alert to the members, or updates it there. Returns `None` for an end that the group has no use for.
    pub fn enter(&self, state: &mut GroupState, new: Member) -> Option<Joined> {
        let fingerprint = new.entry.fingerprint();
        let known = state.members.get_mut(fingerprint).map(|member| &*member);
        let kind = self.kind(&new, known);
        let mut joined = Joined {
            kind,
            fact: Fact::of(&self.alert, new.hash, self.now),
            was_muted: known.is_some_and(|member| member.muted),
            was_member: known.is_some(),
            wakes_group: kind.is_live() && state.is_dormant(),
            opens_group: state.members.is_empty(),
        };

        if let Some(member) = state.members.get_mut(fingerprint) {
            member.entry = new.entry;
            member.routed = new.routed;
            member.is_stored = new.is_stored;
            if kind.is_live() {
                member.role = Role::Active;
            }
            joined.fact = member.fact_without_hold(self.now);
        } else {
            joined.kind = self.add(state, new, kind)?;
        }
        Some(joined)
    }

    /// What the alert means for the times of its group.
    pub fn arrival(&self, state: &mut GroupState, joined: &Joined) -> Arrival {
        if joined.opens_group {
            return self.opening();
        }

        if self.starts_group_over(joined) {
            let keeps_wait = state.members.iter().any(|member| member.is_stored && !member.may_leave());
            return Arrival::StartsOver { keeps_wait };
        }

        if self.is_among_first(state, joined) { Arrival::AmongFirst } else { Arrival::Follows }
    }

    /// The first flush that the alert asks for.
    pub fn tick(&self, joined: &Joined) -> Time {
        let onset = match joined.kind {
            // An Alertmanager that has restarted knows only the post that has come now.
            JoinedAs::Confirmed | JoinedAs::OpeningEnd => {
                Onset { starts_at: self.alert.newest_start(), accepted_at: self.alert.updated_at }
            }
            JoinedAs::Firing | JoinedAs::Stored | JoinedAs::End => self.first_onset(),
        };
        onset.first_tick(self.route.route.group_wait, self.now)
    }

    /// For a stored alert that is confirmed and still lacks its page: the flush that its first post asked for.
    pub fn tick_before_restart(&self, joined: &Joined) -> Option<Time> {
        let is_confirmed_firing = joined.kind == JoinedAs::Confirmed && self.fires();
        if !is_confirmed_firing || joined.was_muted || self.is_told(&joined.fact) {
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
        Onset { starts_at: self.alert.starts_at, accepted_at: self.alert.accepted_at }
    }

    fn kind(&self, new: &Member, known: Option<&Member>) -> JoinedAs {
        let was_stored = match known {
            Some(member) => member.is_stored,
            // A stored alert that has expired before any receiver had it is in no group.
            None => self.fires() && self.trigger == Trigger::Event && new.entry.was_restored(),
        };

        if was_stored && !new.is_stored {
            JoinedAs::Confirmed
        } else if !self.fires() {
            JoinedAs::End
        } else if new.is_stored {
            JoinedAs::Stored
        } else {
            JoinedAs::Firing
        }
    }

    /// Adds an alert that the group lacks. An end may be refused, or turn out to open the group.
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
        state.members.push(new);
        Some(kind)
    }

    fn opening(&self) -> Arrival {
        match self.trigger {
            Trigger::Event | Trigger::RepeatedEnd | Trigger::Start | Trigger::Adopted => Arrival::Opens,
            Trigger::Reload { .. } => Arrival::OpensAtReload,
            Trigger::Reopened => {
                let open = self.logs().flatten().filter(|log| due::says_firing(log));
                let last_tick = open.map(|log| log.due_at).max();
                last_tick.map_or(Arrival::Opens, |last_tick| Arrival::Reopens { last_tick })
            }
        }
    }

    fn starts_group_over(&self, joined: &Joined) -> bool {
        match joined.kind {
            JoinedAs::OpeningEnd => true,
            JoinedAs::Confirmed => joined.wakes_group,
            JoinedAs::Firing => joined.wakes_group && (joined.was_muted || !self.is_told(&joined.fact)),
            JoinedAs::Stored | JoinedAs::End => false,
        }
    }

    fn is_among_first(&self, state: &mut GroupState, joined: &Joined) -> bool {
        let is_reload = matches!(self.trigger, Trigger::Reload { .. });
        // Of the alerts in one post, only the first sets the timer. Nor does a later post of a member move it.
        let is_first_post = self.alert.accepted_at == self.alert.updated_at;
        let keeps_timer = self.is_posted() && (is_first_post || joined.was_member);
        let was_there = is_reload || (!keeps_timer && state.schedule.began_with(self.first_onset()));

        match joined.kind {
            JoinedAs::Firing => was_there,
            JoinedAs::Confirmed => is_reload && self.fires(),
            // `is_dormant` walks all stored members, so it is asked only if the timer would move.
            JoinedAs::Stored => was_there && state.schedule.waits_beyond(self.tick(joined)) && state.is_dormant(),
            JoinedAs::OpeningEnd | JoinedAs::End => false,
        }
    }

    fn logs(&self) -> impl Iterator<Item = Option<Arc<LogEntry>>> {
        log_entries(self.nflog, self.group, self.route)
    }

    /// Whether the last message of each integration had this firing.
    fn is_told(&self, fact: &Fact) -> bool {
        self.logs().all(|log| Dedup::new(log.as_deref(), None, self.now).told(fact) == Told::Firing)
    }

    /// Whether an alert that is over joins the group: if a receiver has it as firing, or if its end is news since the
    /// last message. Senders repeat an end for 15 minutes, and peers send many old ones after a start.
    fn admits_end(&self, member: &mut Member, follows_restart: bool) -> bool {
        let fact = member.fact_without_hold(self.now);

        if let Some(log) = self.log_that_awaits(&fact) {
            // A flush that this node has missed would have seen the end.
            let tick = self.last_tick_of(&log);
            if tick > fact.ends_at.max(fact.updated_at) && !member.sender_may_have_restarted() {
                member.note_phase(&fact, tick);
            }
            return true;
        }

        match self.trigger {
            Trigger::Event => self.is_new_end(&fact, follows_restart),
            Trigger::RepeatedEnd | Trigger::Start | Trigger::Reopened => false,
            Trigger::Adopted => true,
            Trigger::Reload { was_grouped } => was_grouped && self.logs().all(|log| log.is_none()),
        }
    }

    /// The entry of the first integration that has the alert as firing, and has to get or to note its end.
    fn log_that_awaits(&self, end: &Fact) -> Option<Arc<LogEntry>> {
        self.logs().zip(self.route.integrations.iter()).find_map(|(log, integration)| {
            let log = log?;
            let wants_end = integration.send_resolved || log.note_of(end.end()).is_some();
            (wants_end && log.has_as_firing(end.hash)).then_some(log)
        })
    }

    /// Whether no flush can have seen this end.
    fn is_new_end(&self, end: &Fact, follows_restart: bool) -> bool {
        let logs: Vec<Arc<LogEntry>> = self.logs().flatten().collect();
        let is_logged = || logs.iter().any(|log| Dedup::new(Some(log), None, self.now).told(end) == Told::Over);

        // Nobody has flushed a restarted group at the times of its last message.
        if follows_restart && !is_logged() {
            return true;
        }

        // A script posts its end once, and may date it back.
        let counts_from_post = self.alert.is_event() && !is_logged();
        let ended_at = if counts_from_post { end.ends_at.max(end.updated_at) } else { end.ends_at };
        logs.iter().all(|log| self.last_tick_of(log) < ended_at)
    }

    /// The latest flush time so far, on the grid of this entry's message.
    fn last_tick_of(&self, log: &LogEntry) -> Time {
        grid::last_until(log.due_at, self.now, self.route.route.group_interval)
    }
}

/// The log entry of each integration.
pub(super) fn log_entries(
    nflog: &Nflog,
    group: &Group,
    route: &RouteInfo,
) -> impl Iterator<Item = Option<Arc<LogEntry>>> {
    route.integrations.iter().map(|integration| nflog.peek(&integration.log_key(&group.key)))
}

/// Whether the group has stored alerts, and no live one.
fn is_left_from_restart(state: &mut GroupState) -> bool {
    state.is_dormant() && state.members.iter().any(|member| member.is_stored)
}
