//! What the decisions say about one firing: who first accepted it, or what kept it from being sent. Pure.

use std::{cmp::Reverse, collections::HashMap, sync::Arc};

use super::{AlertTimeline, Fallback, MergedHistory, Target};
use crate::{
    alert::{Fingerprint, Labels, alarm_text::ALERT_LABEL},
    base::clock::Time,
    history::decision_log::{Alert, Counted, Decision, Muted, Outcome, Reported, Status, Why},
};

#[derive(Clone, Debug, Default)]
pub struct Fate {
    /// When a receiver first accepted a message that had the firing, and which.
    sent: Option<(Time, Arc<Target>)>,
    /// The same, as a peer of the sending node saw it. A peer does not know what was cut from the message.
    seen: Option<(Time, Arc<Target>)>,
    was_cut: bool,
    /// The weightiest thing that kept the firing from a receiver, and when it first did.
    pub hindrance: Option<(Time, Hindrance)>,
    /// Whether a flush found no message due, because the receiver had the alert as firing already.
    pub was_open: bool,
}

#[derive(Clone, Debug)]
pub enum Hindrance {
    /// The node stopped before it had the receiver's answer.
    Interrupted,
    /// The receiver's back-off or rate limit delayed the message.
    BackOff(Arc<Target>),
    Muted(Arc<Muted>),
    Cut(Arc<Target>),
    Failed(Arc<Target>),
}

impl Hindrance {
    /// Returns the rank of this hindrance, and what breaks a tie in the same way on every node.
    fn weight(&self, at: Time) -> impl Ord {
        let (rank, target) = match self {
            Hindrance::Interrupted => (0, None),
            Hindrance::BackOff(target) => (1, Some(target)),
            Hindrance::Muted(_) => (2, None),
            Hindrance::Cut(target) => (3, Some(target)),
            Hindrance::Failed(target) => (4, Some(target)),
        };
        (rank, Reverse((at, target.map(|target| target.order()))))
    }
}

impl Fate {
    /// Returns what `decision` says about its `alert`, if anything. `target` returns the decision's destination.
    pub(super) fn of(decision: &Decision, alert: &Alert, target: impl FnOnce() -> Option<Arc<Target>>) -> Option<Self> {
        let fires = alert.status == Status::Firing;
        let hindrance = match decision.outcome {
            Outcome::Failed if alert.notified && fires => Hindrance::Failed(target()?),
            // The alert has ended while the request was under way.
            Outcome::Failed if alert.notified && alert.ends_at > Some(decision.attempt.as_ref()?.requested_at) => {
                Hindrance::Failed(target()?)
            }
            _ if !fires => return None,
            Outcome::Stopped if alert.notified => Hindrance::Interrupted,
            _ if alert.notified && decision.cut.contains(&alert.fingerprint) => Hindrance::Cut(target()?),
            Outcome::Notified if alert.notified => return Some(Fate::sent(decision.log?.at, target()?)),
            _ if alert.notified && decision.is_peer_notification() => {
                return Some(Fate { seen: Some((decision.log?.at, target()?)), ..Fate::default() });
            }
            _ => match (&alert.muted, decision.why) {
                (Some(by), _) => Hindrance::Muted(Arc::clone(by)),
                (None, Why::BackOff) => Hindrance::BackOff(target()?),
                (None, Why::NothingNew) if decision.outcome == Outcome::NotDue => {
                    if !decision.cut.contains(&alert.fingerprint) {
                        return Some(Fate {
                            was_open: !decision.unsent.contains(&alert.fingerprint),
                            ..Fate::default()
                        });
                    }
                    Hindrance::Cut(target()?)
                }
                _ => return None,
            },
        };
        let was_cut = matches!(hindrance, Hindrance::Cut(_));
        Some(Fate { hindrance: Some((decision.at, hindrance)), was_cut, ..Fate::default() })
    }

    fn sent(at: Time, target: Arc<Target>) -> Self {
        Fate { sent: Some((at, target)), ..Fate::default() }
    }

    /// Returns when a receiver first accepted a message that had the firing, and which.
    pub fn told(&self) -> Option<&(Time, Arc<Target>)> {
        self.sent.iter().chain(self.seen.iter().filter(|_| !self.was_cut)).min_by_key(|(at, _)| *at)
    }

    pub(super) fn add(&mut self, other: Fate) {
        for (own, other) in [(&mut self.sent, other.sent), (&mut self.seen, other.seen)] {
            if let Some((at, to)) = other
                && own.as_ref().is_none_or(|(first, known)| (at, to.order()) < (*first, known.order()))
            {
                *own = Some((at, to));
            }
        }
        if let Some((at, new)) = other.hindrance
            && self.hindrance.as_ref().is_none_or(|(first, known)| new.weight(at) > known.weight(*first))
        {
            self.hindrance = Some((at, new));
        }
        self.was_open |= other.was_open;
        self.was_cut |= other.was_cut;
    }

    fn failure(&self) -> Option<(Time, &Target)> {
        if let Some((at, Hindrance::Failed(target))) = &self.hindrance { Some((*at, target)) } else { None }
    }
}

/// A `NotificationUndelivered` alert in a message that a fallback has accepted.
pub(super) struct Alarm {
    pub message: Fallback,
    pub reported: Reported,
    pub labels: Labels,
    /// When the first of the reported alerts failed.
    pub start: Time,
}

impl Alarm {
    /// Returns the index of the firing in `timeline` that this alarm lists or counts.
    fn firing_in(&self, alert: Fingerprint, timeline: &AlertTimeline) -> Option<usize> {
        if timeline.fired_again.is_some_and(|at| at.timestamp() <= self.start.timestamp()) {
            return None;
        }
        let earlier = timeline.firings.partition_point(|firing| firing.learned <= self.message.at);
        let failure = |index: &usize| timeline.fates.get(*index)?.failure().filter(|(at, _)| *at <= self.message.at);
        let failed = (0..earlier).rev().find(|index| failure(index).is_some());

        if self.reported.listed.contains(&alert) {
            // A request that still hangs has no record.
            let at_start =
                timeline.firings.iter().rposition(|firing| firing.start.timestamp() <= self.start.timestamp());
            return failed.max(at_start.filter(|index| timeline.firings[*index].until(Time::MAX_UTC) >= self.start));
        }

        // A list of all alerts of a storm would be unbounded, so the alarm has only their number.
        let (failed_at, to) = failure(&failed?)?;
        let is_of_name = self.labels.get(ALERT_LABEL) == timeline.labels.get("alertname");
        let is_counted = (self.reported.counted == Counted::OfAnyName || is_of_name)
            && self.labels.get("receiver") == Some(&to.receiver)
            && self.labels.get("integration") == Some(&to.integration.kind)
            && failed_at >= self.start;
        failed.filter(|_| is_counted)
    }
}

impl MergedHistory {
    /// Counts each of the `alarms` as a message about the firings that it reports.
    pub(super) fn add_fallbacks(&mut self, mut alarms: Vec<Alarm>) {
        fn message(alarm: &Alarm) -> impl Ord {
            (alarm.message.at, alarm.message.target.order())
        }
        alarms.sort_by(|a, b| (message(a), a.reported.alarm).cmp(&(message(b), b.reported.alarm)));

        let mut failed_by_receiver: HashMap<Arc<str>, Vec<Fingerprint>> = HashMap::new();
        for (alert, timeline) in self.alerts.iter().filter(|_| !alarms.is_empty()) {
            for (_, to) in timeline.fates.iter().filter_map(Fate::failure) {
                let failed = failed_by_receiver.entry(Arc::clone(&to.receiver)).or_default();
                if failed.last() != Some(alert) {
                    failed.push(*alert);
                }
            }
        }

        for of_message in alarms.chunk_by(|a, b| message(a) == message(b)) {
            let mut fallback = of_message[0].message.clone();
            for alarm in of_message {
                let receiver = alarm.labels.get("receiver").filter(|_| alarm.reported.counted != Counted::None);
                let counted = receiver.and_then(|name| failed_by_receiver.get(name)).into_iter().flatten();
                for &alert in alarm.reported.listed.iter().chain(counted) {
                    let Some(timeline) = self.alerts.get_mut(&alert) else { continue };
                    let firing = alarm.firing_in(alert, timeline);
                    if let Some(fate) = firing.and_then(|index| timeline.fates.get_mut(index)) {
                        fate.add(Fate::sent(fallback.at, Arc::clone(&fallback.target)));
                    }
                    if firing.is_some() || alarm.reported.listed.contains(&alert) {
                        fallback.alerts.push(alert);
                    }
                }
            }

            fallback.alerts.sort_unstable();
            fallback.alerts.dedup();
            if !fallback.alerts.is_empty() && (self.from..=self.until).contains(&fallback.at) {
                self.fallbacks.push(fallback);
            }
        }
    }
}
