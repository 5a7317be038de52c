//! Puts the events of one line of a timeline into words.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{Kind, Line, Listed, MutedBy, SilenceStep, silence_wording};
use crate::{
    alert::{Fingerprint, Labels},
    base::{text::cut, time_zones::Tz},
    go::text::{format_prometheus_duration, quote},
    history::{
        decision_log::Muted,
        merged::{
            Attempts, Event, MergedHistory, Notified, Step, What,
            words::{NAMED_MAX, Words, alertname, destination, short_id, some_of, time, word},
        },
    },
};

/// The maximum number of alerts whose labels a line has.
const LISTED_MAX: usize = 10;
const ERROR_CHARS_MAX: usize = 200;

pub struct Wording<'h> {
    words: Words<'h>,
    zone: Tz,
}

impl<'h> Wording<'h> {
    pub fn new(history: &'h MergedHistory, zone: Tz) -> Self {
        Wording { words: Words::of(history), zone }
    }

    /// Returns what makes events of one kind alike: their topic and, for messages, the names of the alerts, which of
    /// them fire, and the error.
    pub fn likeness(&self, event: &Event<'_>) -> String {
        let names = |alerts: &[Fingerprint]| {
            BTreeSet::from_iter(alerts.iter().filter_map(|alert| self.labels(*alert)?.get("alertname")))
        };
        let topic = self.topic(event);

        match &event.what {
            What::Notified(sent) => format!("{topic} {:?} {:?}", names(&sent.firing), names(&sent.resolved)),
            What::Failed(_, attempts) => format!("{topic} {:?} {}", names(&attempts.alerts), attempts.error),
            What::Fallback(_) | What::NeverDelivered(_) => format!("{topic} {:?}", names(&event.alerts())),
            What::Muted(_, mute) => format!("{} {topic}", mute.receiver),
            _ => topic,
        }
    }

    /// Returns the `alertname`, the destination, the cause of a mute, or what was done to a silence.
    fn topic(&self, event: &Event<'_>) -> String {
        match &event.what {
            What::AlreadyFiring(alert, _) | What::Fired(alert, _) | What::Resolved(alert, _) => {
                self.labels(*alert).map(alertname).unwrap_or_default()
            }
            What::Notified(_) | What::Fallback(_) | What::Failed(..) | What::NeverDelivered(_) => {
                event.target().map(destination).unwrap_or_default()
            }
            What::Muted(_, mute) => self.words.muted_by(&mute.by, event.at),
            What::Silence(step) => silence_wording::topic(step),
        }
    }

    /// Builds the line of `events`, which are of one kind. Returns `None` if there are none.
    pub fn line(&self, events: &[&Event<'_>]) -> Option<Line> {
        let first = events.first()?;
        let kind = Kind::of(first);
        let alerts = self.sorted(events.iter().flat_map(|event| event.alerts()));
        let listed = alerts.iter().take(LISTED_MAX);

        let mut text = self.text(first, events, &self.alerts(&alerts));
        let [began, latest] = [first.at, events.iter().map(|event| event.at).max()?].map(|at| self.zone.wall_clock(at));
        if latest.and_utc().timestamp() > began.and_utc().timestamp() {
            let format = if latest.date() == began.date() { "%H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" };
            text += &format!("; up to {}", latest.format(format));
        }

        let receivers = BTreeSet::from_iter(events.iter().filter_map(|event| event.receiver()));
        let node = |event: &Event<'_>| match event.what {
            What::Notified(sent) => Some(sent.node.to_string()),
            What::Fallback(fallback) => Some(fallback.node.to_string()),
            _ => None,
        };
        Some(Line {
            at: first.at,
            kind,
            count: events.len(),
            text,
            alerts: listed
                .map(|(labels, id)| Listed { fingerprint: id.to_string(), labels: Labels::clone(labels) })
                .collect(),
            alert_count: alerts.len(),
            receiver: common(events, |event| event.receiver().map(str::to_owned)),
            integration: common(events, |event| Some(event.target()?.integration.to_string())),
            node: common(events, node),
            silence: match &first.what {
                What::Silence(step) if events.len() == 1 => Some(silence_step(step)),
                _ => None,
            },
            last: events.iter().map(|event| event.last).max().filter(|_| matches!(kind, Kind::Failed | Kind::Muted)),
            attempts: events.iter().map(|event| Some(attempts(event)?.count)).sum(),
            error: common(events, |event| Some(attempts(event)?.error.to_string())),
            muted_by: common(events, muted_by),
            receivers: if kind == Kind::Muted && receivers.len() > 1 {
                receivers.into_iter().map(str::to_owned).collect()
            } else {
                Vec::new()
            },
        })
    }

    fn text(&self, first: &Event<'_>, events: &[&Event<'_>], alerts: &str) -> String {
        let topic = || some_of(events.iter().map(|event| self.topic(event)), "; ");
        let count = events.len();

        match &first.what {
            What::AlreadyFiring(_, firing) if count == 1 => {
                format!("{alerts}, since {}", time(self.zone, firing.start))
            }
            What::Resolved(_, firing) if count == 1 => {
                let length = (first.at - firing.start).num_seconds().max(0).unsigned_abs();
                format!("{alerts}, after {}", format_prometheus_duration(std::time::Duration::from_secs(length)))
            }
            What::AlreadyFiring(..) | What::Fired(..) | What::Resolved(..) => alerts.to_owned(),
            What::Notified(sent) if count == 1 => format!("{}: {}", topic(), self.notification(sent)),
            What::Fallback(_) if count == 1 => format!("{}: as the fallback for {alerts}", topic()),
            What::Notified(_) | What::Fallback(_) => {
                format!("{count} notifications to {}: {}", topic(), self.contents(events).join("; "))
            }
            What::Failed(_, part) if count == 1 && part.count > 1 => {
                let last = time(self.zone, part.last);
                format!("{}: {alerts}; {} attempts up to {last}: {}", topic(), part.count, error(&part.error))
            }
            What::Failed(_, part) if count == 1 => format!("{}: {alerts}; {}", topic(), error(&part.error)),
            What::Failed(_, part) => {
                format!("{count} notifications to {}: {alerts}; the first with {}", topic(), error(&part.error))
            }
            What::NeverDelivered(_) => format!("{}: {alerts}; it ended before the receiver accepted it", topic()),
            What::Muted(..) => {
                let receivers = some_of(events.iter().filter_map(|event| event.receiver().map(word)), ", ");
                format!("{alerts}; for {receivers}, {}", topic())
            }
            What::Silence(step) if count == 1 => silence_wording::line(step, first.last, self.zone),
            What::Silence(_) => format!("{count} changes: {}", topic()),
        }
    }

    /// Names the firing and the resolved alerts of the messages in `events`, and those that a fallback was told of.
    fn contents(&self, events: &[&Event<'_>]) -> Vec<String> {
        let (mut firing, mut resolved, mut reported) = (Vec::new(), Vec::new(), Vec::new());
        for event in events {
            match event.what {
                What::Notified(sent) => {
                    firing.extend(sent.firing.iter().filter(|alert| !sent.has_cut(**alert)));
                    resolved.extend(sent.resolved.iter().filter(|alert| !sent.has_cut(**alert)));
                    reported.extend(self.reported_in(sent));
                }
                _ => reported.extend(event.alerts()),
            }
        }

        let parts = [("firing", firing), ("resolved", resolved), ("as the fallback for", reported)];
        let parts = parts.into_iter().map(|(status, alerts)| (status, self.sorted(alerts.into_iter())));
        parts
            .filter(|(_, all)| !all.is_empty())
            .map(|(status, all)| format!("{status} {}", self.alerts(&all)))
            .collect()
    }

    fn reported_in(&self, sent: &Notified) -> &'h [Fingerprint] {
        let all = &self.words.history.fallbacks;
        let mut of_then = all[all.partition_point(|it| it.at < sent.at)..].iter().take_while(|it| it.at == sent.at);
        of_then.find(|it| it.target == sent.target).map_or(&[], |it| &it.alerts)
    }

    fn notification(&self, sent: &Notified) -> String {
        let mut parts = self.contents(&[&Event { at: sent.at, last: sent.at, what: What::Notified(sent) }]);
        if !sent.cut.is_empty() {
            parts.push(format!("cut from the message: {}", self.alerts(&self.sorted(sent.cut.iter().copied()))));
        }
        parts.extend(sent.silence_ended.as_ref().map(|id| format!("because the silence {} has ended", short_id(id))));
        parts.extend(sent.is_repeat().then(|| "a repeat".to_owned()));
        parts.extend(sent.degradation.as_deref().map(|fault| format!("not sent as configured: {}", error(fault))));
        parts.join("; ")
    }

    fn labels(&self, alert: Fingerprint) -> Option<&'h Labels> {
        self.words.history.alerts.get(&alert).map(|timeline| &timeline.labels)
    }

    /// Returns each of `alerts` once, in the order of their labels.
    fn sorted(&self, alerts: impl Iterator<Item = Fingerprint>) -> Vec<(&'h Labels, Fingerprint)> {
        let distinct: BTreeSet<Fingerprint> = alerts.collect();
        let mut all = Vec::from_iter(distinct.into_iter().filter_map(|alert| Some((self.labels(alert)?, alert))));
        all.sort_unstable();
        all
    }

    /// Names a few `alerts`, and counts many by their `alertname`.
    fn alerts(&self, alerts: &[(&Labels, Fingerprint)]) -> String {
        if alerts.len() <= NAMED_MAX {
            return Vec::from_iter(alerts.iter().map(|(labels, _)| self.words.name(labels))).join(", ");
        }

        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for (labels, _) in alerts {
            *counts.entry(alertname(labels)).or_default() += 1;
        }
        let mut counts = Vec::from_iter(counts);
        counts.sort_by_key(|(_, count)| Reverse(*count));

        let names = counts.iter().map(|(name, count)| format!("{count} {name}"));
        format!("{} alerts ({})", alerts.len(), some_of(names, ", "))
    }
}

fn attempts<'h>(event: &Event<'h>) -> Option<&'h Attempts> {
    if let What::Failed(_, attempts) = event.what { Some(attempts) } else { None }
}

fn muted_by(event: &Event<'_>) -> Option<MutedBy> {
    let What::Muted(_, mute) = event.what else { return None };
    let texts = |names: &[Arc<str>]| names.iter().map(ToString::to_string).collect();

    Some(match &*mute.by {
        Muted::Silences(ids) => MutedBy { kind: "silence", names: texts(ids) },
        Muted::Inhibited { source, .. } => MutedBy { kind: "inhibition", names: vec![source.to_string()] },
        Muted::MuteIntervals(names) | Muted::OutsideActiveIntervals(names) => {
            MutedBy { kind: "time interval", names: texts(names) }
        }
    })
}

fn silence_step(step: &Step<'_>) -> SilenceStep {
    let version = step.version;
    SilenceStep {
        id: version.silence.id.to_string(),
        change: step.turn.as_str(),
        matchers: version.matchers(),
        starts_at: version.silence.starts_at,
        ends_at: step.ends_at,
        created_by: version.author(),
        comment: version.comment(),
        login: step.login().map(str::to_owned),
    }
}

/// Returns what `of` gives for `events`, if that is the same for all of them.
fn common<T: PartialEq>(events: &[&Event<'_>], of: impl Fn(&Event<'_>) -> Option<T>) -> Option<T> {
    let first = of(events.first()?)?;
    events.iter().all(|event| of(event).as_ref() == Some(&first)).then_some(first)
}

fn error(text: &str) -> String {
    quote(&cut(text.trim(), ERROR_CHARS_MAX))
}
