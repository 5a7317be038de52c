//! Lists the single events of all alerts of a history, in an order that is the same on every node.

use std::collections::HashSet;

use chrono::TimeDelta;

use super::Kind;
use crate::{
    alert::Fingerprint,
    base::clock::Time,
    history::{
        decision_log::Muted,
        merged::{
            AlertTimeline, Failure, Firing, MergedHistory, Mute, NeverDelivered, Notified, Target, collector::PAUSE,
        },
    },
    state::silence::{self, Act, Silence, Version},
};

/// A silence that starts within this time of its creation gets no event for its start.
const AT_ONCE: TimeDelta = TimeDelta::seconds(1);

pub struct Entry<'h> {
    pub at: Time,
    pub what: What<'h>,
}

pub enum What<'h> {
    AlreadyFiring(Fingerprint, &'h Firing),
    Fired(Fingerprint),
    Resolved(Fingerprint, &'h Firing),
    Notified(&'h Notified),
    Failed(&'h Failure),
    Undelivered(&'h NeverDelivered),
    Muted(Fingerprint, &'h Mute),
    Silence(Box<Step<'h>>),
}

/// Something that happened to a silence.
pub struct Step<'h> {
    /// A word such as `extended`.
    pub change: &'static str,
    pub version: &'h Version,
    /// Whether somebody did it. Otherwise the silence has reached its start or its end.
    pub is_by_hand: bool,
    /// How often it was done, and when last.
    pub repeated: Option<(u64, Time)>,
    pub ends_at: Time,
}

impl Step<'_> {
    pub fn login(&self) -> Option<&str> {
        if self.is_by_hand { self.version.login() } else { None }
    }
}

impl<'h> Entry<'h> {
    pub fn kind(&self) -> Kind {
        match self.what {
            What::AlreadyFiring(..) => Kind::Firing,
            What::Fired(_) => Kind::Fired,
            What::Resolved(..) => Kind::Resolved,
            What::Notified(_) => Kind::Notified,
            What::Failed(_) => Kind::Failed,
            What::Undelivered(_) => Kind::Undelivered,
            What::Muted(..) => Kind::Muted,
            What::Silence(_) => Kind::Silence,
        }
    }

    fn ends_a_silence(&self) -> bool {
        matches!(&self.what, What::Silence(step) if step.ends_at == self.at && step.version.silence.starts_at < self.at)
    }

    pub fn target(&self) -> Option<&'h Target> {
        match self.what {
            What::Notified(Notified { target, .. })
            | What::Failed(Failure { target, .. })
            | What::Undelivered(NeverDelivered { target, .. }) => Some(target),
            _ => None,
        }
    }

    pub fn sent(&self) -> Option<&'h Notified> {
        if let What::Notified(sent) = self.what { Some(sent) } else { None }
    }

    /// Returns the alerts that the event is about. Those that were cut from a notification are not among them.
    pub fn alerts(&self) -> Vec<Fingerprint> {
        match self.what {
            What::AlreadyFiring(alert, _) | What::Fired(alert) | What::Resolved(alert, _) | What::Muted(alert, _) => {
                vec![alert]
            }
            What::Notified(sent) => {
                sent.firing.iter().chain(&sent.resolved).copied().filter(|alert| !sent.has_cut(*alert)).collect()
            }
            What::Failed(failure) => failure.alerts.clone(),
            What::Undelivered(lost) => vec![lost.alert],
            What::Silence(_) => Vec::new(),
        }
    }
}

/// The events of a period, while they are collected.
struct Entries<'h> {
    all: Vec<Entry<'h>>,
    from: Time,
    until: Time,
}

/// Returns the events of `history` between `from` and `until`, oldest first.
pub fn all(history: &MergedHistory, from: Time, until: Time) -> Vec<Entry<'_>> {
    let mut entries = Entries { all: Vec::new(), from, until };
    let mut alerts = Vec::from_iter(&history.alerts);
    alerts.sort_unstable_by_key(|(alert, timeline)| (&timeline.labels, **alert));

    for version in concerned_silences(history) {
        entries.add_silence(history, version);
    }
    for (alert, timeline) in alerts {
        entries.add_firings(*alert, timeline, history.until);
        entries.add_mutes(*alert, timeline);
    }
    for failure in &history.failures {
        entries.add_lasting(failure.from, failure.last, What::Failed(failure));
    }
    for sent in &history.notifications {
        entries.add(sent.at, What::Notified(sent));
    }
    for lost in &history.never_delivered {
        entries.add(lost.at, What::Undelivered(lost));
    }

    // An edit of matchers ends one silence and makes another at the same instant.
    entries.all.sort_by_key(|entry| (entry.at, !entry.ends_a_silence()));
    entries.all
}

impl<'h> Entries<'h> {
    fn add(&mut self, at: Time, what: What<'h>) {
        self.add_lasting(at, at, what);
    }

    /// Adds an event that lasted from `first` to `last`. One that began before the period is listed at its start.
    fn add_lasting(&mut self, first: Time, last: Time, what: What<'h>) {
        if self.from <= last && first <= self.until {
            self.all.push(Entry { at: first.max(self.from), what });
        }
    }

    fn add_firings(&mut self, alert: Fingerprint, timeline: &'h AlertTimeline, recorded_until: Time) {
        // The log has these times in whole seconds, so one may seem to precede a period that begins in its second.
        let last_moment = |second: Time| second + TimeDelta::milliseconds(999);

        for firing in &timeline.firings {
            if last_moment(firing.start) < self.from {
                let end = timeline.end_of(firing, recorded_until);
                self.add_lasting(firing.start, last_moment(end), What::AlreadyFiring(alert, firing));
            } else {
                self.add_lasting(firing.start, last_moment(firing.start), What::Fired(alert));
            }
            if let Some(end) = firing.end {
                self.add_lasting(end, last_moment(end), What::Resolved(alert, firing));
            }
        }
    }

    fn add_mutes(&mut self, alert: Fingerprint, timeline: &'h AlertTimeline) {
        let mut mutes = Vec::from_iter(&timeline.mutes);
        mutes.sort_by_key(|mute| (mute.from, &mute.receiver));

        // How far the collector could join mutes depends on the order in which the nodes' decisions arrived.
        let mut joined: Vec<(&Mute, Time)> = Vec::new();
        for mute in mutes {
            let same =
                joined.iter_mut().rev().find(|(first, _)| first.receiver == mute.receiver && first.by == mute.by);
            match same {
                Some((_, last)) if mute.from <= *last + PAUSE => *last = mute.last.max(*last),
                _ => joined.push((mute, mute.last)),
            }
        }

        for (mute, last) in joined {
            self.add_lasting(mute.from, last, What::Muted(alert, mute));
        }
    }

    fn add_silence(&mut self, history: &'h MergedHistory, latest: &'h Version) {
        let silence = &latest.silence;
        let changes = history.silences.changes(silence.id.as_str());
        let step = |change, version: &'h Version, is_by_hand| Step {
            change,
            version,
            is_by_hand,
            repeated: None,
            ends_at: version.silence.ends_at,
        };

        for change in &changes {
            let recorded = change.recorded;
            let word = match change.act {
                Act::Created if recorded.version.silence.acknowledgement().is_some() => "acknowledged",
                Act::Created => "made",
                Act::Extended | Act::Edited => change.act.as_str(),
                Act::Ended => continue,
            };
            let repeated = (recorded.count > 1).then_some((recorded.count, recorded.last));
            let step = Step { repeated, ends_at: change.ends_at, ..step(word, &recorded.version, true) };
            self.add_lasting(recorded.at(), recorded.last, What::Silence(Box::new(step)));
        }

        let made = changes.first().filter(|change| change.act == Act::Created);
        if made.is_none_or(|made| silence.starts_at - made.recorded.at() > AT_ONCE) {
            let version = history.silences.at(silence.id.as_str(), silence.starts_at).unwrap_or(latest);
            self.add(silence.starts_at, What::Silence(Box::new(step("began", version, false))));
        }

        let end = match silence.acknowledgement() {
            _ if !silence.was_ended() => step("ran out", latest, false),
            Some(_) if history.was_taken_over(silence) => step("taken over", latest, true),
            Some(_) => step("handed back", latest, true),
            None => step("ended", latest, true),
        };
        self.add(silence.ends_at, What::Silence(Box::new(end)));
    }
}

/// Returns the last version of each silence that muted an alert of `history`, or that matched one while it fired.
fn concerned_silences(history: &MergedHistory) -> Vec<&Version> {
    let mut named: HashSet<&str> =
        history.notifications.iter().filter_map(|sent| sent.silence_ended.as_deref()).collect();
    for mute in history.alerts.values().flat_map(|timeline| &timeline.mutes) {
        if let Muted::Silences(ids) = &*mute.by {
            named.extend(ids.iter().map(|id| &**id));
        }
    }

    let is_named = |version: &&Version| named.contains(version.silence.id.as_str());
    let (mut concerned, others): (Vec<_>, Vec<_>) = history.silences.latest().partition(is_named);

    let alerts = history
        .alerts
        .values()
        .map(|timeline| (&timeline.labels, move |silence: &Silence| fired_during(timeline, silence, history.until)));
    let matched = silence::matching(&Vec::from_iter(others.iter().map(|version| &*version.silence)), alerts);
    concerned.extend(others.into_iter().zip(matched).filter_map(|(version, matched)| matched.then_some(version)));

    concerned.sort_unstable_by_key(|version| &version.silence.id);
    concerned
}

fn fired_during(timeline: &AlertTimeline, silence: &Silence, recorded_until: Time) -> bool {
    let overlaps = |firing: &Firing| {
        firing.start < silence.ends_at && silence.starts_at <= timeline.end_of(firing, recorded_until)
    };
    silence.starts_at < silence.ends_at && timeline.firing_at(silence.ends_at).is_some_and(overlaps)
}
