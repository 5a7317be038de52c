//! Puts the events of one line of a timeline into words.

use std::{collections::BTreeSet, sync::Arc};

use super::{Kind, Line, Listed, MutedBy, SilenceStep, TimelineOptions, silence_wording};
use crate::{
    alert::{Fingerprint, Labels},
    base::time_zones::Tz,
    go::text::format_prometheus_duration,
    history::{
        decision_log::Muted,
        merged::{
            Attempts, Event, MergedHistory, Notified, Step, What,
            words::{Words, alertname, error, short_id, some_of, time, word},
        },
    },
};

/// The maximum number of alerts that a line lists, in JSON and on the page.
const LISTED_MAX: usize = 10;
const OPENED_MAX: usize = 50;

pub struct Wording<'h> {
    words: Words<'h>,
    zone: Tz,
    is_page: bool,
}

impl<'h> Wording<'h> {
    pub fn new(history: &'h MergedHistory, options: &TimelineOptions) -> Self {
        Wording { words: Words::of(history), zone: options.zone, is_page: options.is_page }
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
            What::Failed(_, it) => format!("{topic} {:?} {:?} {}", names(&it.alerts), names(&it.resolved), it.error),
            What::Resolved(_, firing) if firing.has_expired => topic + " expired",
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
                event.target().map(|to| self.words.destination(&to.receiver, &to.integration)).unwrap_or_default()
            }
            What::Muted(_, mute) => self.words.muted_by(&mute.by, event.at),
            What::Silence(step) => silence_wording::topic(step),
            What::Reloaded(_) => String::new(),
        }
    }

    /// Builds the line of `events`, which are of one kind. Returns `None` if there are none.
    pub fn line(&self, events: &[&Event<'_>]) -> Option<Line> {
        let first = events.first()?;
        let kind = Kind::of(first);
        let alerts = self.sorted(events.iter().flat_map(|event| event.alerts()));
        let listed =
            alerts.iter().take(if self.is_page { OPENED_MAX } else { LISTED_MAX }).map(|(labels, id)| Listed {
                fingerprint: id.to_string(),
                labels: Labels::clone(labels),
                name: if self.is_page && alerts.len() > 1 { self.words.name(labels) } else { String::new() },
            });

        let mut text = self.text(first, events, &self.alerts(&alerts));
        let until = events.iter().map(|event| if kind == Kind::Muted { event.last } else { event.at }).max()?;
        let [began, latest] = [first.at, until.min(self.words.history.until)].map(|at| self.zone.wall_clock(at));
        if latest.and_utc().timestamp() > began.and_utc().timestamp() {
            let format = if latest.date() == began.date() { "%H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" };
            text += &format!("; up to {}", latest.format(format));
        }

        let receivers = BTreeSet::from_iter(events.iter().filter_map(|event| event.receiver()));
        let node = |event: &Event<'_>| match event.what {
            What::Notified(sent) => Some(sent.node.to_string()),
            What::Fallback(fallback) => Some(fallback.node.to_string()),
            What::Reloaded(node) => Some(node.to_owned()),
            _ => None,
        };
        Some(Line {
            at: first.at,
            kind,
            count: events.len(),
            expired: events.iter().all(|event| has_expired(event)),
            text,
            alerts: listed.collect(),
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
                let length = format_prometheus_duration(std::time::Duration::from_secs(length));
                format!("{alerts}, after {length}{}", if firing.has_expired { "; its endsAt passed" } else { "" })
            }
            What::Resolved(..) => match events.iter().filter(|event| has_expired(event)).count() {
                0 => alerts.to_owned(),
                expired if expired == count => format!("{alerts}; their endsAt passed"),
                expired => format!("{alerts}; {expired} of these ends are expiries"),
            },
            What::AlreadyFiring(..) | What::Fired(..) => alerts.to_owned(),
            What::Notified(sent) if count == 1 => format!("{}: {}", topic(), self.notification(sent)),
            What::Fallback(_) if count == 1 => format!("{}: as the fallback for {alerts}", topic()),
            What::Notified(_) | What::Fallback(_) => {
                format!("{count} notifications to {}: {}", topic(), self.contents(events).join("; "))
            }
            What::Failed(_, part) => {
                let (contents, error) = (self.contents(events).join("; "), error(&part.error));
                match (count, part.count) {
                    (1, 1) => format!("{}: {contents}; {error}", topic()),
                    (1, attempts) => {
                        let last = time(self.zone, part.last);
                        format!("{}: {contents}; {attempts} attempts up to {last}: {error}", topic())
                    }
                    _ => format!("{count} notifications to {}: {contents}; the first with {error}", topic()),
                }
            }
            What::NeverDelivered(_) => format!("{}: {alerts}; it ended before the receiver accepted it", topic()),
            What::Muted(..) => {
                let receivers = some_of(events.iter().filter_map(|event| event.receiver().map(word)), ", ");
                format!("{alerts}; for {receivers}, {}", topic())
            }
            What::Silence(step) if count == 1 => silence_wording::line(step, first.last, self.zone),
            What::Silence(_) => format!("{count} changes: {}", topic()),
            What::Reloaded(_) => {
                let nodes = events.iter().filter_map(|event| match event.what {
                    What::Reloaded(node) => Some(node.escape_debug().to_string()),
                    _ => None,
                });
                format!("the configuration, on {}", some_of(nodes, ", "))
            }
        }
    }

    /// Names the firing and the resolved alerts of the messages in `events`, and those that a fallback was told of.
    fn contents(&self, events: &[&Event<'_>]) -> Vec<String> {
        let [mut firing, mut resolved, mut reported] = [(); 3].map(|()| Vec::<Fingerprint>::new());
        for event in events {
            match event.what {
                What::Notified(sent) => {
                    firing.extend(sent.firing.iter().filter(|alert| !sent.has_cut(**alert)));
                    resolved.extend(sent.resolved.iter().filter(|alert| !sent.has_cut(**alert)));
                    reported.extend(self.reported_in(sent));
                }
                What::Failed(_, part) => {
                    firing.extend(part.alerts.iter().filter(|alert| part.resolved.binary_search(alert).is_err()));
                    resolved.extend(&part.resolved);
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
        let mut distinct = Vec::from_iter(alerts);
        distinct.sort_unstable();
        distinct.dedup();
        let mut all = Vec::from_iter(distinct.into_iter().filter_map(|alert| Some((self.labels(alert)?, alert))));
        all.sort_unstable();
        all
    }

    fn alerts(&self, alerts: &[(&Labels, Fingerprint)]) -> String {
        self.words.counted(&Vec::from_iter(alerts.iter().map(|(labels, _)| *labels)), "alerts")
    }
}

fn has_expired(event: &Event<'_>) -> bool {
    matches!(event.what, What::Resolved(_, firing) if firing.has_expired)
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
