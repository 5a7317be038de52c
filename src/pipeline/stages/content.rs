//! Builds the message for one integration, and its record for the notification log.

use std::{cell::RefCell, sync::Arc};

use tokio::time::Instant;

use super::mute::Evaluation;
use crate::{
    alert::{Alert, Labels, Phase, Source},
    base::{
        clock::{Time, delta},
        durations::HOLD,
    },
    history::decision_log::ALERTS_MAX,
    pipeline::{
        grouping::{group::GroupState, target::Target},
        notify::{
            HandedOver, Notification, Reason, ReceiverData,
            due::{Dedup, Fact, Standing, Terms, Told},
        },
        parts::DispatcherParts,
        routing::plan::{IntegrationInfo, RouteInfo},
    },
    state::{
        alert_store::Alerts,
        nflog::{AlertHash, Delivered, End, LogEntry},
        silence::{SilenceId, Silences},
    },
};

/// One notification, ready to be sent.
pub(crate) struct Content {
    /// `None` if nothing is due.
    pub reason: Option<Reason>,
    /// The silence whose end made it due again.
    pub silence_ended: Option<SilenceId>,
    /// In a group that is too large for the decision log, the first alerts that have caused the message.
    pub causes: Vec<AlertHash>,
    pub notification: Notification,
    /// Only resolved alerts are due and `send_resolved` is off: the log is written, and nothing is sent.
    pub log_only: bool,
    /// All alerts that make it due were posted to other nodes only.
    pub is_takeover: bool,
    /// It lists a firing that only a disk knows, and that the receiver has already.
    pub has_stored: bool,
    /// It lists an owed firing that is over.
    pub has_past_firing: bool,
    /// It lacks something that the flush has found due, because that was muted since.
    pub has_suspended: bool,
    pub seen: Option<Arc<LogEntry>>,
    /// Resolved alerts were left out because of an orphaned request, and may be sent from this instant.
    pub ends_wait_until: Option<Instant>,
    /// The first alert that is held for unreachable peers is notified as resolved at this time at the latest.
    pub held_until: Option<Time>,
    /// With those that are only logged.
    pub ends: Vec<End>,
    firing: Vec<(AlertHash, u64)>,
    due: Time,
}

pub(crate) struct Composer {
    pub silences: Arc<Silences>,
    alerts: Arc<Alerts>,
    external_url: Arc<str>,
}

/// The settings that decide what is due for an integration.
pub(crate) fn terms(route: &RouteInfo, integration: &IntegrationInfo) -> Terms {
    Terms {
        send_resolved: integration.send_resolved,
        group_interval: route.route.group_interval,
        repeat_interval: route.route.repeat_interval,
    }
}

impl Composer {
    pub fn new(parts: &DispatcherParts) -> Self {
        Composer {
            alerts: parts.alerts.clone(),
            silences: parts.silences.clone(),
            external_url: parts.external_url.clone(),
        }
    }

    /// Why a message is due, with the silence whose end is the cause.
    pub fn reason(
        &self,
        state: &GroupState,
        found: &Evaluation,
        dedup: &Dedup<'_>,
        terms: Terms,
    ) -> (Option<Reason>, Option<SilenceId>) {
        let silence = RefCell::new(None);
        let lifted = |place: usize, since: Time| {
            let labels = state.members.iter().nth(place).map(|member| member.entry.labels());
            let ended = labels.and_then(|labels| self.silences.lifted(labels, since, terms.group_interval, found.now));
            silence.replace(ended);
            silence.borrow().is_some()
        };
        let lifted: Option<&dyn Fn(usize, Time) -> bool> = self.silences.may_be_lifted(found.now).then_some(&lifted);

        let reason = dedup.reason(&found.facts, terms, state.flush(), lifted);
        (reason, silence.take())
    }

    /// Compares the group with the log entry `seen`, and builds the message. Until `ends_wait_until`, it has no
    /// resolved alerts.
    pub fn content(
        &self,
        target: &Target,
        state: &GroupState,
        found: &Evaluation,
        seen: Option<Arc<LogEntry>>,
        ends_wait_until: Option<Instant>,
    ) -> Content {
        let pending = state.pending(&target.key);
        let terms = terms(&state.route, &target.integration);
        let dedup = Dedup::new(seen.as_deref(), pending.map(|pending| &pending.owed), found.now);
        let (due, silence_ended) = self.reason(state, found, &dedup, terms);

        let is_shortened = pending.is_some_and(|pending| pending.is_shortened);
        let omits_ends = ends_wait_until.is_some() || is_shortened;
        let reason = match due {
            Some(Reason::SomeAlertsResolved | Reason::AllAlertsResolved) if omits_ends => None,
            _ => due,
        };

        let mut content = Content {
            reason,
            silence_ended,
            causes: Vec::new(),
            notification: self.notification(target, reason, seen.as_deref(), found.now),
            log_only: false,
            has_stored: false,
            has_past_firing: false,
            has_suspended: false,
            is_takeover: reason.is_some(),
            ends_wait_until: if due.is_some() { ends_wait_until } else { None },
            held_until: held_until(found, &dedup),
            seen: seen.clone(),
            ends: Vec::new(),
            firing: Vec::new(),
            due: state.flush().tick,
        };

        if reason.is_some() {
            content.notification.has_tried_forms = pending.is_some_and(|pending| pending.has_tried_forms);
            content.notification.is_new_incident =
                reason == Some(Reason::NewAlertsAdded) && !dedup.last_still_fires(&found.facts);
            content.fill(state, found, &dedup, omits_ends, is_shortened && content.is_page());
            content.finish(&state.route, terms);
        }
        content
    }

    fn notification(
        &self,
        target: &Target,
        reason: Option<Reason>,
        seen: Option<&LogEntry>,
        now: Time,
    ) -> Notification {
        let receiver_data = match reason {
            None | Some(Reason::FirstNotification) => ReceiverData::new(),
            Some(_) => seen.map(|entry| entry.receiver_data.clone()).unwrap_or_default(),
        };

        Notification {
            group_key: target.group.key.clone(),
            receiver: target.integration.lane.receiver.clone(),
            group_labels: target.group.labels.clone(),
            route_labels: Labels::default(),
            alerts: Vec::new(),
            fingerprints: Vec::new(),
            known: Vec::new(),
            has_unlisted_firing: false,
            reason: reason.unwrap_or(Reason::None),
            now,
            external_url: self.external_url.clone(),
            receiver_data,
            log_count: seen.map_or(0, |entry| entry.log_count),
            logged_at: seen.filter(|entry| entry.log_count > 0).map(|entry| entry.notified_at),
            form: Default::default(),
            has_tried_forms: false,
            is_new_incident: false,
            was_deferred: false,
            cannot_wait: false,
            handed_over: HandedOver::default(),
            memory_budget: self.alerts.memory_max(),
            faults: Default::default(),
        }
    }
}

impl Content {
    /// Adds the alerts that the message lists.
    fn fill(
        &mut self,
        state: &GroupState,
        found: &Evaluation,
        dedup: &Dedup<'_>,
        omits_ends: bool,
        omits_stored: bool,
    ) {
        self.notification.alerts.reserve(found.facts.len());
        self.notification.known.reserve(found.facts.len());

        // Stored alerts, and owed firings that are over, come last. A limit such as `max_alerts` cuts them off before a
        // live one.
        let mut last = Vec::new();
        for (member, fact) in state.members.iter().zip(&found.facts) {
            let (standing, fact @ Fact { hash, phase, .. }) = dedup.standing(fact);
            tracing::trace!(at = %found.now, reason = ?self.reason, labels = ?member.entry.labels(), ?standing, ?fact, "due");

            let is_known = member.is_stored && standing != Standing::NewFiring;
            // The status is fixed here: the alert must not turn resolved while the message is rendered and sent.
            let ends_at = if standing.is_firing() && !(is_known && omits_stored) {
                self.has_stored |= is_known;
                self.has_past_firing |= phase.is_over();
                self.firing.push((hash, fact.period));
                None
            } else if standing.is_end() && !omits_ends {
                self.ends.push(fact.end());
                Some(fact.ends_at.min(found.now))
            } else {
                continue;
            };

            let is_cause = self.is_caused_by(standing);
            if is_cause && found.facts.len() > ALERTS_MAX && self.causes.len() < ALERTS_MAX {
                self.causes.push(hash);
            }
            if is_cause && member.entry.source() != Source::Peer {
                self.is_takeover = false;
            }

            let was_in_last = match standing {
                Standing::QuietFiring => dedup.told(&fact) == Told::Firing,
                _ => standing == Standing::Firing,
            };
            let alert = Alert { ends_at, explicit: ends_at.is_some() && phase == Phase::Ended, ..member.entry.alert() };
            if member.is_stored || (ends_at.is_none() && phase.is_over()) {
                last.push((!is_cause, was_in_last, alert));
            } else {
                self.notification.alerts.push(alert);
                self.notification.fingerprints.push(member.entry.fingerprint());
                self.notification.known.push(was_in_last);
            }
        }

        last.sort_by_key(|(is_no_cause, ..)| *is_no_cause);
        for (_, was_in_last, alert) in last {
            self.notification.fingerprints.push(alert.fingerprint());
            self.notification.known.push(was_in_last);
            self.notification.alerts.push(alert);
        }
    }

    /// Whether an alert of this standing is one of those that have made the message due.
    fn is_caused_by(&self, standing: Standing) -> bool {
        match self.reason {
            Some(Reason::FirstNotification | Reason::NewAlertsAdded) => standing == Standing::NewFiring,
            Some(Reason::RepeatIntervalElapsed) => standing == Standing::Firing,
            _ => standing.is_end(),
        }
    }

    /// Renders the route's labels over all alerts, and then removes those that the integration does not take.
    fn finish(&mut self, route: &RouteInfo, terms: Terms) {
        if !route.route.labels.is_empty() {
            self.notification.route_labels = route_labels(route, &self.notification);
        }

        let Notification { alerts, fingerprints, known, .. } = &mut self.notification;
        if !terms.send_resolved {
            let mut fires = alerts.iter().map(|alert| alert.ends_at.is_none());
            fingerprints.retain(|_| fires.next() == Some(true));
            let mut fires = alerts.iter().map(|alert| alert.ends_at.is_none());
            known.retain(|_| fires.next() == Some(true));
            alerts.retain(|alert| alert.ends_at.is_none());
        }
        self.log_only = alerts.is_empty();
    }

    /// Whether it has a firing that the receiver lacks.
    pub fn is_page(&self) -> bool {
        self.reason.is_some_and(Reason::is_page)
    }

    pub fn firing(&self) -> impl Iterator<Item = AlertHash> {
        self.firing.iter().map(|(hash, _)| *hash)
    }

    /// The resolved alerts, including those that are only logged.
    pub fn resolved(&self) -> impl Iterator<Item = AlertHash> {
        self.ends.iter().map(|end| end.alert)
    }

    /// The log entry's count of notifications.
    pub fn log_count(&self) -> u64 {
        self.seen.as_deref().map_or(0, |entry| entry.log_count)
    }

    /// The record to write to the log after the delivery.
    pub fn into_log_record(
        self,
        (sent, done): (Time, Time),
        receiver_data: Option<ReceiverData>,
        route: &RouteInfo,
    ) -> Delivered {
        let Content { seen, due, firing, ends: resolved, .. } = self;
        Delivered {
            seen,
            due,
            sent,
            done,
            firing,
            resolved,
            receiver_data,
            repeat_interval: route.route.repeat_interval,
        }
    }
}

/// See [`Content::held_until`].
fn held_until(found: &Evaluation, dedup: &Dedup<'_>) -> Option<Time> {
    found
        .facts
        .iter()
        .filter(|fact| fact.phase == Phase::Held && matches!(dedup.told(fact), Told::Firing | Told::Open))
        .filter_map(|fact| fact.ends_at.checked_add_signed(delta(HOLD)))
        .filter(|until| *until > found.now)
        .min()
}

/// Renders the route's labels, and logs those that fail.
fn route_labels(route: &RouteInfo, notification: &Notification) -> Labels {
    let whole = Notification { reason: Reason::Unknown, ..notification.clone() };
    let configured = route.route.label_templates();

    let (labels, errors) = route.templates.route_labels(&configured, &whole.template_data());
    for (name, error) in errors {
        tracing::error!(component = "dispatcher", route = %route.route.id, label = name, err = %error,
            "route label cannot be rendered");
    }
    labels
}
