//! The rules by which the accounts of one group become outcomes. Does no I/O, and reads no clock.

use std::{mem, sync::Arc};

use crate::{
    base::clock::Time,
    history::decision_log::{FiringName, FiringOutcome, Muted, Scope, SharedOutcome, Standing, Timer},
    pipeline::{
        grouping::{
            account::{Account, Held, Mark},
            logs::IntegrationEntry,
            members::Member,
        },
        report::decisions::slot,
        routing::plan::RouteInfo,
    },
    state::nflog::{AlertHash, Fired},
};

/// The number of firings after which a record is written, so that none outgrows a block of the log.
const FIRINGS_MAX: usize = 2048;
/// How many of the latest drafts a firing may join. Neighbours in a group mostly have the same outcomes.
const DRAFTS_COMPARED: usize = 16;

/// What a group knows about its integrations at one moment, and the outcomes that are not recorded yet.
pub(super) struct Books<'a> {
    route: &'a RouteInfo,
    logs: &'a [IntegrationEntry],
    timer: Timer,
    pub now: Time,
    drafts: Vec<(Draft, Vec<FiringName>)>,
    firing_count: usize,
}

/// An outcome, with the index of its integration.
#[derive(PartialEq)]
struct Draft {
    index: usize,
    at: Time,
    scope: Scope,
    standing: Standing,
}

impl<'a> Books<'a> {
    /// `is_waiting` says whether the group is in its `group_wait`, or has just ended it.
    pub fn new(route: &'a RouteInfo, logs: &'a [IntegrationEntry], is_waiting: bool, now: Time) -> Self {
        let timer = if is_waiting {
            Timer::GroupWait(route.route.group_wait)
        } else {
            Timer::GroupInterval(route.route.group_interval)
        };
        Books { route, logs, timer, now, drafts: Vec::new(), firing_count: 0 }
    }

    pub fn is_full(&self) -> bool {
        self.firing_count >= FIRINGS_MAX
    }

    pub fn take(&mut self) -> Vec<SharedOutcome> {
        self.firing_count = 0;
        let finish = |(Draft { index, at, scope, standing }, firings): (Draft, _)| {
            let receiver = Arc::clone(&self.route.receiver.name);
            let integration = self.logs.get(index).map(|log| slot(&log.integration));
            SharedOutcome { outcome: Arc::new(FiringOutcome { receiver, integration, standing, at, scope }), firings }
        };
        mem::take(&mut self.drafts).into_iter().map(finish).collect()
    }

    /// Gives `member` the account of its current firing, and adds what the notification log says. `fires` says that the
    /// alert is known to fire.
    pub fn catch_up(&mut self, member: &mut Member, fires: bool) {
        if member.account.is_outdated(&member.entry) {
            return self.begin_next(member);
        }

        // A peer has had posts after the end that this node went by.
        if fires && !member.account.is_open {
            member.account = Account::of_running(&member.entry, &member.entry.lock(), false, self.now);
        }
        if member.account.is_open {
            self.read_logs(member, Time::MAX_UTC);
        }
    }

    /// Notes what a flush has made of a firing: it was `muted`, or `is_due` for some integration, or neither.
    pub fn hold(&self, account: &mut Account, muted: Option<Arc<Muted>>, is_due: bool) {
        let held = match (&muted, account.held) {
            (Some(_), _) => Held::Muted,
            (None, Held::Unflushed | Held::Passed | Held::Muted) if is_due => Held::Due,
            (None, Held::Unflushed) => Held::Passed,
            (None, _) => return,
        };
        account.held = held;
        account.held_at = self.now;
        account.muted = muted;
        account.is_settled |= self.logs.is_empty();
    }

    /// Notes that a request to the integration `index` begins with the firing of `account`.
    pub fn request_begins(&self, account: &mut Account, index: usize) {
        if account.held == Held::Unflushed && account.mark(index) == Mark::None {
            if !account.is_due() {
                account.held_at = self.now;
            }
            account.set_mark(index, Mark::Requested, self.logs.len());
        }
    }

    /// Notes that a request from `requested_at`, which had `member` as firing, has ended with `standing`.
    pub fn request_ended(
        &mut self,
        member: &mut Member,
        index: usize,
        standing: &Standing,
        requested_at: Time,
        at: Time,
    ) {
        let mark = match standing {
            Standing::Sent => Mark::Sent,
            Standing::Cut => Mark::Cut,
            _ => Mark::Failed,
        };
        let before = member.account.mark(index);
        let is_only_a_repeat = || mark == Mark::Failed && self.still_open(index, member.hash).is_some();
        // A firing that began during the request was not in it.
        if requested_at.timestamp_micros() < member.account.firing {
            if !is_only_a_repeat() {
                let name = FiringName { alert: member.entry.fingerprint(), at: requested_at };
                self.add(name, index, standing.clone(), at, Scope::Message { is_first: true });
            }
        } else if mark > before && !is_only_a_repeat() {
            member.account.set_mark(index, mark, self.logs.len());
            self.add(name_of(member), index, standing.clone(), at, Scope::Message { is_first: before != Mark::Logged });
        }
    }

    /// Closes the account of `member`. `scope` says for each integration how much of the firing it has covered, and
    /// `goes_on` whether the alert still fires.
    pub fn close(&mut self, member: &mut Member, scope: impl Fn(usize) -> Scope, goes_on: bool) {
        if !mem::take(&mut member.account.is_open) {
            return;
        }

        for index in self.indices() {
            if matches!(member.account.mark(index), Mark::None | Mark::Requested | Mark::Failed) {
                let (standing, at) = self.lack(&member.account, index, goes_on);
                self.add(name_of(member), index, standing, at, scope(index));
            }
        }
    }

    /// Adds all that the open account of `member` knows. It repeats the marks, whose records may be gone by now.
    pub fn tell(&mut self, member: &Member) {
        for index in self.indices().filter(|_| member.account.is_open) {
            let (standing, at) = match member.account.mark(index) {
                Mark::None | Mark::Requested | Mark::Failed => self.lack(&member.account, index, false),
                Mark::Open => (Standing::Open, self.now),
                Mark::Logged => (Standing::Logged, self.now),
                Mark::Cut => (Standing::Cut, self.now),
                Mark::Sent => (Standing::Sent, self.now),
            };
            self.add(name_of(member), index, standing, at, Scope::SoFar);
        }
    }

    /// A receiver without integrations gets one outcome too.
    fn indices(&self) -> std::ops::Range<usize> {
        0..self.logs.len().max(1)
    }

    /// Returns why the integration `index` lacks the firing of `account`, with the time of that.
    fn lack(&self, account: &Account, index: usize, goes_on: bool) -> (Standing, Time) {
        match (account.held, &account.muted) {
            _ if self.logs.is_empty() => (Standing::NoIntegration, self.now),
            (Held::Muted, Some(by)) => (Standing::Muted(Arc::clone(by)), account.held_at),
            (Held::Due, _) => (Standing::Due, account.held_at),
            (Held::Unflushed, _) if account.mark(index) == Mark::Requested => (Standing::Due, account.held_at),
            (Held::Unflushed, _) if account.is_from_start && !goes_on => (Standing::Unflushed(self.timer), self.now),
            _ => (Standing::Unknown, self.now),
        }
    }

    /// Closes the outdated account of `member`, speaks for the firings that no flush or request has seen since, and
    /// opens the account of the current one.
    fn begin_next(&mut self, member: &mut Member) {
        let next = Account::of_mark(&member.entry);
        let began = time(next.firing);
        if member.account.is_open {
            self.read_logs(member, began);
            self.close(member, |_| Scope::Until(began), false);
        }

        // The log counts a cut alert as sent, so the firings after it may cause no message.
        let was_cut = |account: &Account, index| account.mark(index) == Mark::Cut;
        for index in self.indices() {
            let standing = match self.still_open(index, member.hash) {
                _ if self.logs.is_empty() => Standing::NoIntegration,
                Some(fired) if fired.requested_at < began && was_cut(&member.account, index) => Standing::Cut,
                Some(fired) if fired.requested_at < began => Standing::Open,
                _ => Standing::Unflushed(self.timer),
            };
            self.add(name_of(member), index, standing, self.now, Scope::Skipped(began));
        }

        let former = mem::replace(&mut member.account, next);
        self.read_logs(member, Time::MAX_UTC);
        for index in self.indices().filter(|index| was_cut(&former, *index)) {
            if member.account.mark(index) == Mark::Open {
                member.account.set_mark(index, Mark::Cut, self.logs.len());
                self.add(name_of(member), index, Standing::Cut, self.now, Scope::Message { is_first: false });
            }
        }
    }

    /// Takes from the notification log which integrations have the firing of `member`, by requests before `until`.
    fn read_logs(&mut self, member: &mut Member, until: Time) {
        let named = time(member.account.firing);
        for index in 0..self.logs.len() {
            let before = member.account.mark(index);
            let fired = if before < Mark::Logged { self.fired(index, member.hash) } else { None };
            let Some(fired) = fired.filter(|fired| fired.requested_at < until) else { continue };

            let began = || member.entry.lock().accepted_at.max(time(member.entry.firing_mark()));
            let mark = match self.still_open(index, member.hash) {
                _ if named <= fired.requested_at => Mark::Logged,
                Some(_) if began() <= fired.requested_at => Mark::Logged,
                Some(_) if before < Mark::Open => Mark::Open,
                _ => continue,
            };
            member.account.set_mark(index, mark, self.logs.len());

            if mark == Mark::Open {
                self.add(name_of(member), index, Standing::Open, fired.answered_at, Scope::Message { is_first: false });
            }
            // The request names its firing, since this node may be behind, or the request may have outlasted it. The
            // log has only the last message, so that is the first only if the account would have seen an earlier one.
            if mark == Mark::Logged || named <= fired.answered_at {
                let name = FiringName { alert: member.entry.fingerprint(), at: fired.requested_at };
                let is_first = member.account.is_from_start && named <= fired.requested_at;
                self.add(name, index, Standing::Logged, fired.answered_at, Scope::Message { is_first });
            }
        }
    }

    fn fired(&self, index: usize, alert: AlertHash) -> Option<Fired> {
        self.logs.get(index)?.entry.as_deref()?.history(alert)?.fired
    }

    /// Returns the last "firing" message about `alert` to an integration, if that still has the alert as firing.
    fn still_open(&self, index: usize, alert: AlertHash) -> Option<Fired> {
        let IntegrationEntry { integration, entry, .. } = self.logs.get(index)?;
        let log = entry.as_deref()?;
        let history = log.history(alert)?;
        let fired = history.fired?;

        // Without `send_resolved`, a logged end is all that closes an alert.
        let is_closed =
            !integration.send_resolved && history.latest_end.is_some_and(|end| fired.requested_at < end.ends_at);
        (log.has_as_firing(alert) && !log.may_be_closed() && !is_closed).then_some(fired)
    }

    fn add(&mut self, firing: FiringName, index: usize, standing: Standing, at: Time, scope: Scope) {
        let draft = Draft { index, at, scope, standing };
        self.firing_count += 1;
        match self.drafts.iter_mut().rev().take(DRAFTS_COMPARED).find(|(known, _)| *known == draft) {
            Some((_, firings)) => firings.push(firing),
            None => self.drafts.push((draft, vec![firing])),
        }
    }
}

fn name_of(member: &Member) -> FiringName {
    FiringName { alert: member.entry.fingerprint(), at: time(member.account.firing) }
}

fn time(micros: i64) -> Time {
    Time::from_timestamp_micros(micros).unwrap_or_default()
}
