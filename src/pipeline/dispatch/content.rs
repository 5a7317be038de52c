//! Builds the content of a notification: a snapshot of the group's unmuted and acknowledged alerts, and from it the
//! message for one integration and its record for the notification log.

use std::{cell::RefCell, sync::Arc, time::Duration};

use tokio::time::Instant;

use super::{
    flush_times,
    group::{Group, GroupState},
    members::Member,
    plan::{IntegrationInfo, RouteInfo},
};
use crate::{
    alert::{Alert, Fingerprint, Labels},
    base::clock::{self, Time, delta},
    pipeline::notify::{
        HandedOver, Memory, Notification, Reason,
        due::{self, Fact, Flush, Standing, Terms},
        mute::{Mute, Stages, Suppressed},
    },
    state::{
        alert_store::Doubts,
        nflog::{AlertHash, Delivered, End, LastStatus, LogEntry, Note},
        silence::{SilenceId, Silences},
    },
};

/// The result of running the mute stages over a group at a flush.
pub(super) struct Evaluation {
    pub now: Time,
    /// One for each member, in the members' order.
    pub facts: Vec<Fact>,
    pub suppressed: Suppressed,
    /// Names of the time intervals that mute the route.
    pub muted_by: Vec<Arc<str>>,
    /// When the first grace period ends that keeps an alert back: its own, or that of an expired source that inhibits it.
    pub grace_until: Option<Time>,
}

/// The alerts of a group that are not hidden, at one moment, in the order of notifications.
#[derive(Clone)]
pub(super) struct Batch {
    group: Arc<Group>,
    route: Arc<RouteInfo>,
    now: Time,
    /// The flush this belongs to.
    flush: Flush,
    alerts: Vec<Alert>,
    /// Parallel to `alerts`, as is `fingerprints`.
    facts: Vec<Fact>,
    fingerprints: Vec<Fingerprint>,
    hold: Duration,
}

/// Which expired alerts are not taken for resolved yet.
#[derive(Clone, Copy)]
pub(super) struct Holds {
    /// Because of posts that this node may have missed.
    pub own: Doubts,
    /// For this long after their end, because a peer may have later posts.
    pub for_peers: Duration,
    /// See [`crate::pipeline::notify::peer::Position::clock_lead`].
    pub clock_lead: Duration,
}

/// The state of a member at `now`, but for the mute stages.
#[inline]
pub(super) fn fact_of(member: &Member, alert: &Alert, doubts: Doubts, now: Time) -> Fact {
    let until = member.entry.unconfirmed_until();
    Fact {
        unconfirmed: until.is_some_and(|until| now < until),
        unheard: until.is_some() && doubts.hears_nobody(),
        held: doubts.hold(&member.entry, alert, now),
        ..Fact::of(alert, member.hash, now)
    }
}

/// One notification, ready to be sent.
pub(super) struct Content {
    /// `None` if nothing is due.
    pub reason: Option<Reason>,
    /// The silence whose end made it due again.
    pub silence_ended: Option<SilenceId>,
    pub notification: Notification,
    /// Only resolved alerts are due and `send_resolved` is off: the log is written, and nothing is sent.
    pub log_only: bool,
    pub seen: Option<Arc<LogEntry>>,
    /// Resolved alerts were left out because of an orphaned request, and may be sent from this instant.
    pub ends_wait_until: Option<Instant>,
    /// Expired alerts are held because peers did not answer. The first of them is notified as resolved at this
    /// time at the latest.
    pub held_until: Option<Time>,
    due: Time,
    firing: Vec<(AlertHash, u64)>,
    /// The newest start among them.
    newest_start: Time,
    resolved: Vec<End>,
    /// Ends that are logged without being notified.
    known: Vec<End>,
}

/// The settings that decide what is due for an integration.
pub(super) fn terms(route: &RouteInfo, integration: &IntegrationInfo) -> Terms {
    Terms {
        send_resolved: integration.send_resolved,
        group_interval: route.route.group_interval,
        repeat_interval: route.route.repeat_interval,
    }
}

/// Runs the mute stages over the group, and stores the result in each member.
pub(super) fn evaluate(state: &mut GroupState, silences: &Silences, doubts: Doubts, now: Time) -> Evaluation {
    let (mut suppressed, mut grace_until) = (Suppressed::default(), None::<Time>);
    let route = state.route.clone();
    let muting = route.intervals.muting(now);
    let interval = muting.as_ref().map(|(stage, _)| *stage);
    let muted_by = muting.map(|(_, names)| names).unwrap_or_default();
    let stages = Stages { inhibitor: &route.inhibitor, silences, interval, now };
    let mut facts = Vec::with_capacity(state.members.len());
    // A pass of its own, so that the cache misses overlap.
    let fingerprints: Vec<Fingerprint> = state.members.iter().map(|member| member.entry.fingerprint()).collect();
    for (member, fingerprint) in state.members.iter_mut().zip(fingerprints) {
        let mute = stages.mute(fingerprint, member.entry.labels());
        let fact = fact_of(member, &member.entry.lock(), doubts, now);
        let fact = match mute.as_ref().map(Mute::acknowledged_at) {
            Some(None) => Fact { muted: true, ..fact },
            since => fact.acknowledged(since.flatten()),
        };
        let mute = mute.filter(|_| fact.muted);
        let waits_for = match &mute {
            Some(Mute::Inhibited { source, .. }) => {
                route.inhibitor.source(*source).and_then(|source| source.grace_until())
            }
            _ => member.entry.grace_until(),
        };
        grace_until = grace_until.into_iter().chain(waits_for.filter(|until| now < *until)).min();
        member.note(&fact, mute.as_ref().map(Mute::stage));
        if let Some(mute) = &mute {
            suppressed.add(mute);
        }
        facts.push(fact);
    }
    Evaluation { now, facts, suppressed, muted_by, grace_until }
}

impl Batch {
    /// The current alerts, muted as [`evaluate`] has just found.
    pub fn as_evaluated(group: &Arc<Group>, state: &GroupState, found: &Evaluation, flush: Flush, own: Doubts) -> Self {
        let holds = Holds { own, for_peers: Duration::ZERO, clock_lead: Duration::ZERO };
        let members = state.members.iter().zip(&found.facts).filter(|(_, fact)| !fact.is_hidden());
        let members = members.map(|(member, fact)| (member, fact.acknowledged_at)).collect();
        Self::collect(group, state, found.now, flush, holds, members)
    }

    /// The current alerts, with the mute stages run again; `None` if the group was removed. A time interval that
    /// has begun since `due_at`, or since the last flush time, mutes only the alerts that came after that.
    pub fn fresh(group: &Arc<Group>, silences: &Silences, (due_at, now): (Time, Time), holds: Holds) -> Option<Self> {
        let mut state = group.lock();
        if state.removed {
            return None;
        }
        state.members.sort();
        let route = state.route.clone();
        let tick = flush_times::last_until(state.anchor, now, route.route.group_interval);
        let muting = route.intervals.muting(now).map(|(stage, _)| stage);
        let open_at = [due_at, tick].into_iter().filter(|at| route.intervals.muting(*at).is_none()).max();
        let unhidden = |member: &Member| {
            let interval = muting.filter(|_| open_at.is_none_or(|at| at < member.entry.lock().accepted_at));
            let stages = Stages { inhibitor: &route.inhibitor, silences, interval, now };
            match stages.mute(member.entry.fingerprint(), member.entry.labels()) {
                Some(mute) => mute.acknowledged_at().map(Some),
                None => Some(None),
            }
        };
        let members = state.members.iter().filter_map(|member| Some((member, unhidden(member)?))).collect();
        Some(Self::collect(group, &state, now, state.flush(tick), holds, members))
    }

    /// `members` has each with the start of its acknowledgement.
    fn collect(
        group: &Arc<Group>,
        state: &GroupState,
        now: Time,
        flush: Flush,
        holds: Holds,
        members: Vec<(&Member, Option<Time>)>,
    ) -> Self {
        let fingerprints = members.iter().map(|(member, _)| member.entry.fingerprint()).collect();
        let mut alerts = Vec::with_capacity(members.len());
        let mut facts = Vec::with_capacity(members.len());
        for (member, acknowledged_at) in members {
            let alert = member.entry.alert();
            let mut fact = fact_of(member, &alert, holds.own, now).acknowledged(acknowledged_at);
            fact.held |= alert.has_expired(now) && !alert.resolved_at(now - delta(holds.for_peers));
            // An end that a peer's clock has not reached, and that is nearer to that clock than to this one.
            let (lead, age) = (holds.clock_lead, || alert.ends_at.and_then(|end| (now - end).to_std().ok()));
            fact.held |= !lead.is_zero() && age().is_some_and(|age| lead / 2 < age && age < lead);
            alerts.push(alert);
            facts.push(fact);
        }
        Batch {
            group: group.clone(),
            route: state.route.clone(),
            now,
            flush,
            alerts,
            facts,
            fingerprints,
            hold: holds.for_peers,
        }
    }

    /// Removes the resolved alerts whose end would be notified, and returns their facts.
    pub fn leave_out_ends(&mut self, seen: Option<&LogEntry>) -> Vec<Fact> {
        let is_end =
            |fact: &Fact| fact.resolved && !matches!(due::standing_in(seen, fact), Standing::Missed | Standing::Held);
        let stays: Vec<bool> = self.facts.iter().map(|fact| !is_end(fact)).collect();
        let ends = self.facts.iter().zip(&stays).filter(|(_, stays)| !**stays).map(|(fact, _)| *fact).collect();
        keep(&mut self.alerts, &stays);
        keep(&mut self.fingerprints, &stays);
        keep(&mut self.facts, &stays);
        ends
    }

    /// The expiries that are held only for the peers' sake. This node has seen them, so what follows is another firing.
    pub fn ends_held_for_peers(&self, own: Doubts) -> Vec<Fact> {
        let is_seen =
            |fact: &&Fact| fact.held && !fact.explicit && own.since().is_none_or(|start| fact.updated_at >= start);
        if self.hold.is_zero() {
            Vec::new()
        } else {
            self.facts.iter().filter(is_seen).map(|fact| Fact { held: false, ..*fact }).collect()
        }
    }

    pub fn facts_mut(&mut self) -> &mut [Fact] {
        &mut self.facts
    }

    /// Compares the batch with the log entry `seen`, and builds the integration's notification.
    pub fn content(
        self,
        integration: &IntegrationInfo,
        seen: Option<Arc<LogEntry>>,
        silences: &Silences,
        external_url: &Arc<str>,
    ) -> Content {
        let terms = terms(&self.route, integration);
        let silence_ended = RefCell::default();
        let lifted = |place: usize, since: Time| {
            let lifted = |alert: &Alert| silences.lifted(&alert.labels, since, terms.group_interval, self.now);
            let found = self.alerts.get(place).and_then(lifted);
            let is_lifted = found.is_some();
            silence_ended.replace(found);
            is_lifted
        };
        let reason = due::due(seen.as_deref(), &self.facts, terms, self.flush, Some(&lifted));
        let mut content = Content {
            reason,
            silence_ended: silence_ended.into_inner(),
            notification: self.notification(integration, reason, seen.as_deref(), external_url),
            log_only: false,
            due: self.flush.tick,
            firing: Vec::new(),
            newest_start: Time::MIN_UTC,
            resolved: Vec::new(),
            known: Vec::new(),
            held_until: self.held_until(seen.as_deref()),
            seen,
            ends_wait_until: None,
        };
        self.trace(&content, integration);
        if reason.is_some() {
            self.fill(&mut content, terms);
        }
        content
    }

    fn held_until(&self, seen: Option<&LogEntry>) -> Option<Time> {
        let entry = seen.filter(|_| !self.hold.is_zero())?;
        let held =
            self.facts.iter().filter(|fact| fact.held && matches!(entry.status(fact.hash), LastStatus::Fired(_)));
        held.filter_map(|fact| fact.ends_at?.checked_add_signed(delta(self.hold)))
            .filter(|until| *until > self.now)
            .min()
    }

    /// Logs the inputs of the decision for each alert, for debugging.
    fn trace(&self, content: &Content, integration: &IntegrationInfo) {
        if !tracing::enabled!(tracing::Level::TRACE) {
            return;
        }
        for (fact, alert) in self.facts.iter().zip(&self.alerts) {
            let logged = content.seen.as_deref().and_then(|entry| entry.history(fact.hash));
            tracing::trace!(at = %self.now, integration = ?integration.lane, reason = ?content.reason, labels = ?alert.labels, ?fact, ?logged, "due");
        }
    }

    fn notification(
        &self,
        integration: &IntegrationInfo,
        reason: Option<Reason>,
        seen: Option<&LogEntry>,
        external_url: &Arc<str>,
    ) -> Notification {
        let memory = match reason {
            None | Some(Reason::FirstNotification) => Memory::new(),
            Some(_) => seen.map(|entry| entry.memory.clone()).unwrap_or_default(),
        };
        Notification {
            group_key: self.group.key.clone(),
            receiver: integration.lane.receiver.clone(),
            group_labels: self.group.labels.clone(),
            route_labels: Labels::default(),
            alerts: Vec::new(),
            fingerprints: Vec::new(),
            reason: reason.unwrap_or(Reason::None),
            now: self.now,
            external_url: external_url.clone(),
            memory,
            log_count: seen.map_or(0, |entry| entry.log_count),
            logged_at: seen.filter(|entry| entry.log_count > 0).map(|entry| entry.notified_at),
            form: Default::default(),
            handed_over: HandedOver::default(),
            faults: Default::default(),
        }
    }

    fn fill(mut self, content: &mut Content, terms: Terms) {
        for (fact, alert) in self.facts.iter().zip(&mut self.alerts) {
            let is_sent_as_firing =
                || matches!(due::standing_in(content.seen.as_deref(), fact), Standing::Missed | Standing::Held);
            if !fact.resolved || is_sent_as_firing() {
                // It must not turn resolved while the message is rendered and sent.
                (alert.ends_at, alert.explicit) = (None, false);
            }
        }
        if !self.route.route.labels.is_empty() {
            content.notification.route_labels = self.route_labels(&content.notification);
        }
        content.firing.reserve(self.alerts.len());
        let is_included = |(fact, alert)| content.add(fact, alert, terms);
        let included: Vec<bool> = self.facts.iter().zip(&mut self.alerts).map(is_included).collect();
        // Filtered in place: usually all are included.
        keep(&mut self.alerts, &included);
        keep(&mut self.fingerprints, &included);
        content.log_only = self.alerts.is_empty();
        content.notification.alerts = self.alerts;
        content.notification.fingerprints = self.fingerprints;
    }

    /// The route's labels, rendered over the whole batch.
    fn route_labels(&self, notification: &Notification) -> Labels {
        let whole = Notification {
            alerts: self.alerts.clone(),
            fingerprints: self.fingerprints.clone(),
            reason: Reason::Unknown,
            ..notification.clone()
        };
        let configured: Vec<(&str, &str)> =
            self.route.route.labels.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
        let (labels, errors) = self.route.templates.route_labels(&configured, &whole.template_data());
        for (name, error) in errors {
            tracing::error!(component = "dispatcher", route = %self.route.route.id, label = name, err = %error,
                "route label cannot be rendered");
        }
        labels
    }
}

/// Retains the items whose flag in `kept` is set.
fn keep<T>(items: &mut Vec<T>, kept: &[bool]) {
    let mut kept = kept.iter();
    items.retain(|_| kept.next().is_some_and(|kept| *kept));
}

impl Content {
    /// Adds an alert to the log record. Returns whether the message includes it.
    fn add(&mut self, fact: &Fact, alert: &mut Alert, terms: Terms) -> bool {
        let seen = self.seen.as_deref();
        let fact = due::with_known_end(seen, fact);
        let standing = due::standing_in(seen, &fact);
        if standing == Standing::LeftOut {
            if let (true, true, Some(ends_at)) = (fact.resolved, fact.explicit, fact.end_for_log()) {
                self.known.push(End { alert: fact.hash, period: fact.period, explicit: true, ends_at });
            }
            return false;
        }
        if !fact.resolved || matches!(standing, Standing::Missed | Standing::Held) {
            self.firing.push((fact.hash, fact.period));
            self.newest_start = self.newest_start.max(fact.newest_start);
            return true;
        }
        if let Some(ends_at) = fact.end_for_log() {
            self.resolved.push(End { alert: fact.hash, period: fact.period, explicit: fact.explicit, ends_at });
        }
        // The log may know an end that this copy of the alert lacks.
        alert.ends_at = fact.ends_at;
        terms.send_resolved
    }

    /// Alerts that fire.
    pub fn firing(&self) -> impl Iterator<Item = AlertHash> {
        self.firing.iter().map(|(hash, _)| *hash)
    }

    /// The alerts that a sender has resolved.
    pub fn explicit_ends(&self) -> impl Iterator<Item = AlertHash> {
        self.resolved.iter().filter(|end| end.explicit).map(|end| end.alert)
    }

    /// Log notes for the resolved alerts.
    pub fn ends(&self) -> Vec<(AlertHash, Note)> {
        let Some(seen) = self.seen.as_deref() else { return Vec::new() };
        self.resolved.iter().filter_map(|end| seen.note_of(*end)).collect()
    }

    /// The log entry's count of notifications.
    pub fn log_count(&self) -> u64 {
        self.seen.as_deref().map_or(0, |entry| entry.log_count)
    }

    /// The resolved alerts, including those that are only logged.
    pub fn resolved(&self) -> impl Iterator<Item = AlertHash> {
        self.resolved.iter().map(|end| end.alert)
    }

    /// The record to write to the log after the delivery.
    pub fn into_log_record(self, sent: Time, done: Time, memory: Option<Memory>, route: &RouteInfo) -> Delivered {
        // A clock that is behind the log would date this before what others have notified since, and a "resolved" of theirs
        // would count as the last word. No firing is sent before its start.
        let is_behind =
            self.seen.as_ref().is_some_and(|seen| clock::is_after(seen.notified_at, done, clock::TOLERANCE * 4));
        let earliest = if is_behind { self.newest_start.min(done + clock::WRONG) } else { sent };
        Delivered {
            seen: self.seen,
            due: self.due,
            sent: sent.max(earliest),
            done: done.max(earliest),
            firing: self.firing,
            resolved: self.resolved,
            known: self.known,
            memory,
            repeat_interval: route.route.repeat_interval,
        }
    }
}
