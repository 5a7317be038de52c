//! Says why a receiver still has an alert as firing, and which node has sent a message a second time.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::{decision_text, explanation::Explanation, story};
use crate::{
    alert::label_set,
    base::clock::delta,
    config::Route,
    history::{
        account::{Notified, Target},
        decision_log::Why,
    },
    web::ui::{
        html::{Html, Shown, bdi, html},
        shared::naming::alert_summary,
    },
};

/// The newest duplicates that are named.
const DUPLICATES_MAX: usize = 3;

impl Explanation<'_> {
    /// The messages of the last firing, for each integration and group.
    fn messages(&self) -> impl Iterator<Item = Vec<&Notified>> {
        let start = self.last_firing().map(|firing| firing.start);
        let mut all: BTreeMap<_, Vec<&Notified>> = BTreeMap::new();
        for sent in self.account.notifications.iter().filter(|sent| Some(sent.at) >= start) {
            all.entry((&sent.target.receiver, &sent.target.integration, &sent.target.group_key))
                .or_default()
                .push(sent);
        }
        all.into_values()
    }

    /// The messages that no "resolved" has followed.
    fn open(&self) -> impl Iterator<Item = &Notified> {
        self.messages().filter_map(|mut sent| sent.pop()).filter(|last| !last.firing.is_empty())
    }

    fn group_key(&self, route: &Route) -> String {
        let labels = self.labels.restricted(|name| route.group_by_all || route.group_by.iter().any(|by| by == name));
        format!("{}:{}", route.key, label_set(&labels))
    }

    fn route_of(&self, target: &Target) -> Option<&Route> {
        self.routes
            .iter()
            .map(|route| &**route)
            .find(|route| route.receiver == target.receiver && self.group_key(route) == *target.group_key)
    }

    /// A sentence for each group that an edit has taken the alert from.
    pub(super) fn left_by_edits(&self) -> Vec<Html> {
        let text = |last: &Notified| {
            let target = story::target(&last.target);
            let at = self.request.time.clock(last.at);
            let change = match self.routes.iter().find(|route| route.receiver == last.target.receiver) {
                Some(route) => {
                    html!("moved it to the group <code>{}</code>, which notifies anew", Shown(&self.group_key(route)))
                }
                None => html!("routed it to another receiver"),
            };

            html!(
                "{} got it at {} in the group <code>{}</code>. A change of the configuration has since {}. The \
                 old group sends no “resolved” for it: if that incident stays open, close it by hand.",
                target,
                at,
                Shown(&last.target.group_key),
                change
            )
        };

        self.open().filter(|last| self.route_of(&last.target).is_none()).map(text).collect()
    }

    /// For an alert that is over: a sentence for each integration that was not told so, and whether it is still to be
    /// told.
    pub(super) fn unsent_ends(&self) -> Vec<(Html, bool)> {
        let text = |last: &Notified| {
            let Target { receiver, integration, .. } = &*last.target;
            self.route_of(&last.target)?;
            let mut all = self.cx.config.receiver(receiver)?.integrations.iter();
            let is_due = all
                .find(|one| one.kind == &*integration.kind && one.index == integration.index as usize)?
                .send_resolved;

            let reason = if is_due {
                self.end_waits_for(&last.target)?
            } else {
                html!("is not sent, because send_resolved is off")
            };
            Some((html!("The “resolved” for {} {}.", story::target(&last.target), reason), is_due))
        };

        self.open().filter_map(text).collect()
    }

    /// `None` if its group no longer has the alert.
    fn end_waits_for(&self, target: &Target) -> Option<Html> {
        let time = &self.request.time;
        let dispatcher = self.dispatcher;
        let group = dispatcher
            .group_snapshots(time.now)
            .into_iter()
            .find(|group| group.key == target.group_key && group.receiver.name == target.receiver)?;
        if !group.entries.iter().any(|entry| entry.fingerprint() == self.fingerprint) {
            return None;
        }

        let silences = self
            .cx
            .matching_silences(self.labels)
            .into_iter()
            .filter(|one| one.silences_at(time.now) && one.acknowledgement().is_none());
        Some(if let Some(silence) = silences.max_by_key(|one| one.ends_at) {
            html!(
                "waits for the silence {}, which ends at {}",
                decision_text::silence(self.cx, silence.id.as_str()),
                time.short(silence.ends_at)
            )
        } else if let Some((source, _)) = dispatcher.inhibitor().inhibited_by(self.labels, time.now) {
            let name =
                self.cx.snapshot.find(source).map_or("another alert".to_owned(), |alert| alert_summary(alert.labels()));
            html!("waits while the alert is inhibited by {}", Shown(&name))
        } else if let Some((_, intervals)) = &group.muted_by {
            html!("waits while its route is muted by time ({})", Shown(&intervals.join(", ")))
        } else {
            html!("is due by the next check, at {}", time.clock(group.next_flush))
        })
    }

    /// Two nodes have sent the same for the same reason, and no timer explains the second message.
    pub(super) fn duplicates(&self) -> Vec<Html> {
        let time = &self.request.time;
        let mut texts = Vec::new();
        for sent in self.messages() {
            for (first, second) in sent.iter().zip(sent.iter().skip(1)).rev() {
                let flush = self.route_of(&first.target).map_or(TimeDelta::zero(), |route| delta(route.group_interval));
                let is_again = second.why == Why::FirstNotification
                    || (second.why == first.why && second.at - first.at < flush / 2);
                let is_duplicate = first.node != second.node && first.firing == second.firing && is_again;

                if is_duplicate && texts.len() < DUPLICATES_MAX {
                    texts.push(html!(
                        "{} got a duplicate from {} at {}. That node did not know of the message from {} at {}.",
                        story::target(&first.target),
                        bdi(&second.node),
                        time.clock(second.at),
                        bdi(&first.node),
                        time.clock(first.at)
                    ));
                }
            }
        }
        texts
    }
}
