//! Lists what happened in a history as events, in an order that is the same on every node. Timeline and Why put the
//! same events into words.

use std::collections::HashSet;

use chrono::TimeDelta;

use super::{
    AlertTimeline, Attempts, Failure, Fallback, Firing, MergedHistory, Mute, NeverDelivered, Notified, Target,
};
use crate::{
    alert::Fingerprint,
    base::clock::Time,
    history::decision_log::Muted,
    state::silence::{Act, Version},
};

/// A silence that starts within this time of its creation gets no event for its start.
const AT_ONCE: TimeDelta = TimeDelta::seconds(1);

pub struct Event<'h> {
    pub at: Time,
    /// Until when the event lasted or was repeated.
    pub last: Time,
    pub what: What<'h>,
}

pub enum What<'h> {
    Fired(Fingerprint, &'h Firing),
    /// The firing began before the period.
    AlreadyFiring(Fingerprint, &'h Firing),
    Resolved(Fingerprint, &'h Firing),
    Muted(Fingerprint, &'h Mute),
    Notified(&'h Notified),
    /// A fallback was told of alerts, in a message that the history does not have as a notification.
    Fallback(&'h Fallback),
    /// One part of a series of failed attempts.
    Failed(&'h Failure, &'h Attempts),
    NeverDelivered(&'h NeverDelivered),
    Silence(Box<Step<'h>>),
    /// This node has applied its configuration again.
    Reloaded(&'h str),
}

/// Something that happened to a silence.
pub struct Step<'h> {
    pub turn: Turn,
    pub version: &'h Version,
    /// The version before an edit, or the silence that this one replaces.
    pub before: Option<&'h Version>,
    /// How often it was done in a row.
    pub count: u64,
    pub ends_at: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    Made,
    Acknowledged,
    /// The silence has reached its start. In the events of one alert, it began to cover a firing.
    Began,
    Edited,
    Extended,
    Ended,
    TakenOver,
    HandedBack,
    RanOut,
}

impl Turn {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Turn::Made => "made",
            Turn::Acknowledged => "acknowledged",
            Turn::Began => "began",
            Turn::Edited => "edited",
            Turn::Extended => "extended",
            Turn::Ended => "ended",
            Turn::TakenOver => "taken over",
            Turn::HandedBack => "handed back",
            Turn::RanOut => "ran out",
        }
    }

    #[must_use]
    pub fn is_by_hand(self) -> bool {
        !matches!(self, Turn::Began | Turn::RanOut)
    }

    #[must_use]
    pub fn is_start(self) -> bool {
        matches!(self, Turn::Made | Turn::Acknowledged | Turn::Began)
    }

    #[must_use]
    pub fn is_end(self) -> bool {
        matches!(self, Turn::Ended | Turn::TakenOver | Turn::HandedBack | Turn::RanOut)
    }
}

impl<'h> Step<'h> {
    fn of(turn: Turn, version: &'h Version) -> Self {
        Step { turn, version, before: None, count: 1, ends_at: version.silence.ends_at }
    }

    #[must_use]
    pub fn login(&self) -> Option<&str> {
        self.version.login().filter(|_| self.turn.is_by_hand())
    }

    fn at(self, at: Time) -> Event<'h> {
        Event::at(at, What::Silence(Box::new(self)))
    }
}

impl<'h> Event<'h> {
    fn at(at: Time, what: What<'h>) -> Self {
        Event { at, last: at, what }
    }

    #[must_use]
    pub fn target(&self) -> Option<&'h Target> {
        match self.what {
            What::Notified(Notified { target, .. })
            | What::Fallback(Fallback { target, .. })
            | What::Failed(Failure { target, .. }, _)
            | What::NeverDelivered(NeverDelivered { target, .. }) => Some(target),
            _ => None,
        }
    }

    #[must_use]
    pub fn receiver(&self) -> Option<&'h str> {
        if let What::Muted(_, mute) = self.what { Some(&mute.receiver) } else { Some(&self.target()?.receiver) }
    }

    /// Returns the alerts that the event is about. Those that were cut from a notification are not among them.
    #[must_use]
    pub fn alerts(&self) -> Vec<Fingerprint> {
        match self.what {
            What::Fired(alert, _)
            | What::AlreadyFiring(alert, _)
            | What::Resolved(alert, _)
            | What::Muted(alert, _) => {
                vec![alert]
            }
            What::Notified(sent) => {
                sent.firing.iter().chain(&sent.resolved).copied().filter(|alert| !sent.has_cut(*alert)).collect()
            }
            What::Fallback(fallback) => fallback.alerts.clone(),
            What::Failed(_, attempts) => attempts.alerts.to_vec(),
            What::NeverDelivered(lost) => vec![lost.alert],
            What::Silence(_) | What::Reloaded(_) => Vec::new(),
        }
    }
}

impl MergedHistory {
    /// Returns the events of all alerts and of their silences, and the reloads, from `from` on, oldest first. One that
    /// began earlier is listed at `from`.
    #[must_use]
    pub fn events(&self, from: Time) -> Vec<Event<'_>> {
        let mut alerts = Vec::from_iter(&self.alerts);
        alerts.sort_unstable_by_key(|(alert, timeline)| (&timeline.labels, **alert));

        let concerned = self.concerned_silences();
        let taken_over = self.taken_over(&concerned);
        let mut events = Vec::from_iter(concerned.iter().flat_map(|latest| self.steps(latest, &taken_over)));
        events.extend(self.reloads.iter().map(|(at, node)| Event::at(*at, What::Reloaded(node))));
        for (alert, timeline) in alerts {
            events.extend(self.states(*alert, timeline, from));
        }
        events.extend(self.deliveries(|_| true));

        events.retain(|event| from <= event.last && event.at <= self.until);
        for event in &mut events {
            event.at = event.at.max(from);
        }
        sorted(events)
    }

    /// Returns the events of `alert`, oldest first. `silences` are the last versions of the silences that match it.
    /// They are listed as far as they covered a firing, in place of their mutes.
    #[must_use]
    pub fn events_of<'h>(&'h self, alert: Fingerprint, silences: &[&'h Version]) -> Vec<Event<'h>> {
        let Some(timeline) = self.alerts.get(&alert) else { return Vec::new() };
        let mut events = Vec::from_iter(self.states(alert, timeline, Time::MIN_UTC));

        let is_listed = |id: &std::sync::Arc<str>| silences.iter().any(|version| version.silence.id.as_str() == &**id);
        events.retain(|event| match event.what {
            What::Muted(_, mute) => !matches!(&*mute.by, Muted::Silences(ids) if ids.iter().any(is_listed)),
            _ => true,
        });
        let taken_over = self.taken_over(silences);
        for latest in silences {
            events.extend(self.steps_during(timeline, latest, &taken_over));
        }
        events.extend(self.deliveries(|alerts| alerts.contains(&alert)));
        sorted(events)
    }

    /// Returns the starts, mutes and ends of one alert, for a period that begins at `from`.
    fn states<'h>(
        &self,
        alert: Fingerprint,
        timeline: &'h AlertTimeline,
        from: Time,
    ) -> impl Iterator<Item = Event<'h>> {
        let until = self.until;
        let firings = timeline.firings.iter().flat_map(move |firing| {
            let start = if firing.start < from {
                Event { at: firing.start, last: firing.until(until), what: What::AlreadyFiring(alert, firing) }
            } else {
                Event::at(firing.start, What::Fired(alert, firing))
            };
            [Some(start), firing.end.map(|end| Event::at(end, What::Resolved(alert, firing)))].into_iter().flatten()
        });

        let mutes = timeline.mutes.iter();
        firings.chain(mutes.map(move |mute| Event {
            at: mute.from,
            last: mute.last.min(until),
            what: What::Muted(alert, mute),
        }))
    }

    /// Returns the messages and failures about alerts of which `is_wanted` accepts one.
    fn deliveries(&self, is_wanted: impl Fn(&[Fingerprint]) -> bool) -> Vec<Event<'_>> {
        let mut events = Vec::new();
        for failure in &self.failures {
            for part in failure.parts.iter().filter(|part| is_wanted(&part.alerts)) {
                events.push(Event { at: part.from, last: part.last, what: What::Failed(failure, part) });
            }
        }

        let sent = self.notifications.iter().filter(|sent| is_wanted(&sent.firing) || is_wanted(&sent.resolved));
        let sent = Vec::from_iter(sent);
        for fallback in self.fallbacks.iter().filter(|fallback| is_wanted(&fallback.alerts)) {
            let later = sent[sent.partition_point(|sent| sent.at < fallback.at)..].iter();
            if !later.take_while(|sent| sent.at == fallback.at).any(|sent| sent.target == fallback.target) {
                events.push(Event::at(fallback.at, What::Fallback(fallback)));
            }
        }
        events.extend(sent.into_iter().map(|sent| Event::at(sent.at, What::Notified(sent))));

        let lost = self.never_delivered.iter().filter(|lost| is_wanted(&[lost.alert]));
        events.extend(lost.map(|lost| Event::at(lost.at, What::NeverDelivered(lost))));
        events
    }

    /// Returns what happened to the silence whose last version is `latest`.
    fn steps<'h>(&'h self, latest: &'h Version, taken_over: &HashSet<&str>) -> Vec<Event<'h>> {
        let silence = &latest.silence;
        let changes = self.silences.changes(silence.id.as_str());

        let mut events = Vec::new();
        for change in &changes {
            let version = &change.recorded.version;
            let (turn, before) = match change.act {
                Act::Created if version.silence.acknowledgement().is_some() => (Turn::Acknowledged, None),
                Act::Created => (Turn::Made, self.silences.replaced_by(version)),
                Act::Extended => (Turn::Extended, None),
                Act::Edited => (Turn::Edited, change.before),
                Act::Ended => continue,
            };
            let step = Step { turn, version, before, count: change.recorded.count, ends_at: change.ends_at };
            events.push(Event { last: change.recorded.last, ..step.at(change.recorded.at()) });
        }

        let made = changes.first().filter(|change| change.act == Act::Created);
        if made.is_none_or(|made| silence.starts_at - made.recorded.at() > AT_ONCE) {
            events.push(self.began(latest, silence.starts_at));
        }

        let end = match silence.acknowledgement() {
            _ if !silence.was_ended() => Turn::RanOut,
            Some(_) if taken_over.contains(silence.id.as_str()) => Turn::TakenOver,
            Some(_) => Turn::HandedBack,
            None => Turn::Ended,
        };
        events.push(Step::of(end, latest).at(silence.ends_at));
        events
    }

    fn began<'h>(&'h self, latest: &'h Version, at: Time) -> Event<'h> {
        Step::of(Turn::Began, self.silences.at(latest.silence.id.as_str(), at).unwrap_or(latest)).at(at)
    }

    /// Returns when the silence `latest` began to cover each firing in `timeline`, and what happened to it meanwhile.
    fn steps_during<'h>(
        &'h self,
        timeline: &AlertTimeline,
        latest: &'h Version,
        taken_over: &HashSet<&str>,
    ) -> Vec<Event<'h>> {
        let silence = &latest.silence;
        let covered = Vec::from_iter(timeline.firings.iter().filter(|firing| firing.meets(silence, self.until)));
        if covered.is_empty() {
            return Vec::new();
        }

        let mut events = self.steps(latest, taken_over);
        events.retain(|event| {
            let is_during = |firing: &&Firing| firing.start < event.at && event.at <= firing.until(self.until);
            matches!(&event.what, What::Silence(step) if !step.turn.is_start())
                && silence.starts_at < event.at
                && covered.iter().any(is_during)
        });
        events.extend(covered.iter().map(|firing| self.began(latest, silence.starts_at.max(firing.start))));
        events
    }
}

fn sorted(mut events: Vec<Event<'_>>) -> Vec<Event<'_>> {
    // An edit of matchers ends one silence and makes another at the same instant.
    let ends_a_silence = |event: &Event<'_>| matches!(&event.what, What::Silence(step) if step.turn.is_end() && step.version.silence.starts_at < event.at);
    events.sort_by_key(|event| (event.at, !ends_a_silence(event)));
    events
}
