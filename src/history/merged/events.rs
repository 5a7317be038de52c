//! Lists the history of one alert as events in the order of time.

use std::sync::Arc;

use super::{AlertTimeline, Change, Failure, Firing, MergedHistory, Mute, NeverDelivered, Notified};
use crate::{
    alert::Fingerprint,
    base::clock::Time,
    history::decision_log::{Muted, Status},
    state::silence::{Act, Silence},
};

pub struct Event<'a> {
    pub at: Time,
    pub what: What<'a>,
}

pub enum What<'a> {
    Fired(&'a Firing),
    /// A silence began to cover the alert. It may be an acknowledgement, a silence whose comment starts with `ACK!`.
    Silenced(&'a Silence),
    /// Somebody edited or extended a silence while it covered the alert.
    SilenceChanged(Change<'a>),
    Muted(&'a Mute),
    /// A notification reported the alert as firing or resolved, as the `Status` says. The `Failure` holds the failed
    /// attempts before it, if it was a retry.
    Notified(&'a Notified, Status, Option<&'a Failure>),
    /// Attempts to notify the alert failed, and no retry succeeded.
    Failed(&'a Failure),
    NeverDelivered(&'a NeverDelivered),
    /// A silence ended while the alert was still firing.
    SilenceEnded(&'a Silence),
    Resolved(&'a Firing),
}

impl MergedHistory {
    /// Returns the events of `alert`, oldest first. `silences` are the silences that match the alert.
    #[must_use]
    pub fn events<'a>(&'a self, alert: Fingerprint, silences: &'a [Arc<Silence>]) -> Vec<Event<'a>> {
        let Some(timeline) = self.alerts.get(&alert) else { return Vec::new() };
        let mut events = Vec::new();
        let mut add = |at: Time, what| events.push(Event { at, what });

        for firing in &timeline.firings {
            add(firing.start, What::Fired(firing));
            if let Some(end) = firing.end {
                add(end, What::Resolved(firing));
            }
        }
        self.muting_events(timeline, silences, &mut add);
        self.delivery_events(alert, &mut add);

        // An edit of matchers ends one silence and starts another at the same instant.
        events.sort_by_key(|event| (event.at, !matches!(event.what, What::SilenceEnded(_))));
        events
    }

    /// Calls `add` with the events that tell when one alert was muted. Each of `silences` that covered the firing alert
    /// gives a start event, and an end event if it ended while the alert fired. Other muting, such as an inhibition,
    /// gives only a start event.
    fn muting_events<'a>(
        &'a self,
        timeline: &'a AlertTimeline,
        silences: &'a [Arc<Silence>],
        mut add: impl FnMut(Time, What<'a>),
    ) {
        let end = |firing: &Firing| timeline.end_of(firing, self.until);

        for silence in silences.iter().filter(|silence| silence.starts_at < silence.ends_at) {
            // The log has the end of a firing in whole seconds. For a silence that starts within that last second, only
            // a flush that it muted shows that it came before the end.
            let is_this = |id: &Arc<str>| silence.id.as_str() == &**id;
            let has_muted =
                timeline.mutes.iter().any(|mute| matches!(&*mute.by, Muted::Silences(ids) if ids.iter().any(is_this)));
            let from =
                if has_muted { chrono::SubsecRound::trunc_subsecs(silence.starts_at, 0) } else { silence.starts_at };
            let covered = |firing: &&Firing| firing.start < silence.ends_at && from <= end(firing);
            let Some(first) = timeline.firings.iter().find(covered) else { continue };

            add(silence.starts_at.min(end(first)).max(first.start), What::Silenced(silence));
            for change in self.silences.changes(silence.id.as_str()) {
                let at = change.recorded.at();
                let is_firing = timeline.firing_at(at).is_some_and(|firing| firing.start < at && at <= end(firing));
                if is_firing && silence.starts_at < at && matches!(change.act, Act::Edited | Act::Extended) {
                    add(at, What::SilenceChanged(change));
                }
            }
            if timeline.firings.iter().filter(covered).any(|firing| silence.ends_at <= end(firing)) {
                add(silence.ends_at, What::SilenceEnded(silence));
            }
        }

        let is_listed = |id: &Arc<str>| silences.iter().any(|silence| silence.id.as_str() == &**id);
        for mute in &timeline.mutes {
            if !matches!(&*mute.by, Muted::Silences(ids) if ids.iter().any(is_listed)) {
                add(mute.from, What::Muted(mute));
            }
        }
    }

    fn delivery_events<'a>(&'a self, alert: Fingerprint, mut add: impl FnMut(Time, What<'a>)) {
        let failures: Vec<&Failure> = self.failures.iter().filter(|failure| failure.alerts.contains(&alert)).collect();
        for failure in failures.iter().filter(|failure| failure.delivered_at.is_none()) {
            add(failure.from, What::Failed(failure));
        }

        for notified in &self.notifications {
            let lists = [(&notified.firing, Status::Firing), (&notified.resolved, Status::Resolved)];
            let Some((_, status)) = lists.into_iter().find(|(list, _)| list.contains(&alert)) else { continue };
            let retried = failures
                .iter()
                .find(|failure| failure.delivered_at == Some(notified.at) && failure.target == notified.target);
            add(notified.at, What::Notified(notified, status, retried.copied()));
        }

        for lost in self.never_delivered.iter().filter(|lost| lost.alert == alert) {
            add(lost.at, What::NeverDelivered(lost));
        }
    }
}
