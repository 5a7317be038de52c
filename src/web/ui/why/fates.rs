//! What became of each firing of an alert, for each integration: when it was delivered, or why it was not.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use chrono::TimeDelta;

use super::decision_text::muted_by;
use crate::{
    alert::Alert,
    base::clock::{Time, delta},
    config::Route,
    history::{
        account::{Account, Firing, Gap, Notified, Past, Target},
        decision_log::{Slot, Why},
    },
    web::ui::{
        context::Context,
        html::{Html, Shown, cut, html},
        snapshot::failing::plain_error,
        times::length,
    },
};

/// The newest firings that are explained.
const FIRINGS_MAX: usize = 200;

pub struct Fate {
    pub firing: Firing,
    pub receiver: Arc<str>,
    pub integration: Slot,
    /// The first delivery, or the reason for none.
    pub outcome: Result<Time, Html>,
}

/// Adds the alert's present firing, or its end, if no flush has recorded that yet.
pub fn add_present(account: &mut Account, alert: &Alert, is_over: bool) {
    let past = account.alerts.entry(alert.fingerprint()).or_insert_with(|| Past {
        labels: alert.labels.clone(),
        firings: Vec::new(),
        mutes: Vec::new(),
        receivers: Vec::new(),
        unsent: Vec::new(),
    });

    let start = if alert.starts_at > alert.updated_at { alert.accepted_at } else { alert.starts_at };
    let end = if is_over { alert.ends_at } else { None };
    match past.firings.last_mut() {
        Some(last) if start.timestamp() == last.start.timestamp() || start < last.end.unwrap_or(last.seen) => {
            last.end = end
        }
        _ => past.firings.push(Firing { start, end, seen: start, is_exact: true }),
    }
}

/// The record of one alert.
pub struct Record<'a> {
    pub cx: &'a Context<'a>,
    pub account: &'a Account,
    pub past: &'a Past,
    /// The routes at which the alert ends now.
    pub routes: &'a [Arc<Route>],
}

impl Record<'_> {
    /// Oldest first. A firing that lasts has a fate only where it was delivered.
    pub fn fates(&self) -> Vec<Fate> {
        let mut sent: BTreeMap<(Arc<str>, Slot), Vec<&Notified>> = BTreeMap::new();
        for one in &self.account.notifications {
            sent.entry((one.target.receiver.clone(), one.target.integration.clone())).or_default().push(one);
        }

        let mut present = BTreeSet::new();
        for receiver in self.routes.iter().filter_map(|route| self.cx.config.receiver(&route.receiver)) {
            for integration in &receiver.integrations {
                let key = (
                    receiver.name.clone(),
                    Slot { kind: integration.kind.into(), index: u32::try_from(integration.index).unwrap_or(u32::MAX) },
                );
                sent.entry(key.clone()).or_default();
                present.insert(key);
            }
        }

        let firings = &self.past.firings;
        let mut fates = Vec::new();
        for (index, firing) in firings.iter().enumerate().skip(firings.len().saturating_sub(FIRINGS_MAX)) {
            let end = firing.end.or(firings.get(index + 1).map(|next| next.start));
            for (key @ (receiver, integration), sent) in &sent {
                let first = sent.iter().find(|one| !one.firing.is_empty() && self.is_in(firing, one.at));
                let outcome = match (first, end) {
                    (Some(first), _) => Ok(first.at),
                    (None, Some(end)) if present.contains(key) => Err(self.reason(firing, end, key, sent)),
                    (None, _) => continue,
                };

                fates.push(Fate {
                    firing: *firing,
                    receiver: receiver.clone(),
                    integration: integration.clone(),
                    outcome,
                });
            }
        }
        fates
    }

    fn is_in(&self, firing: &Firing, at: Time) -> bool {
        self.past.firing_at(at) == Some(firing)
    }

    fn reason(
        &self,
        firing: &Firing,
        end: Time,
        (receiver, integration): &(Arc<str>, Slot),
        sent: &[&Notified],
    ) -> Html {
        let is_its = |target: &Target| target.receiver == *receiver && target.integration == *integration;
        let overlaps = |from: Time, last: Time| from <= end && firing.start <= last;

        if let Some(run) = self.account.failures.iter().rfind(|run| is_its(&run.target) && overlaps(run.from, run.last))
        {
            return html!("the delivery failed: {}", Shown(&cut(&plain_error(&run.error), 200)));
        }
        if let Some(mute) =
            self.past.mutes.iter().rfind(|mute| mute.receiver == *receiver && overlaps(mute.from, mute.last))
        {
            return html!("it was suppressed{}", muted_by(self.cx, &mute.by).1);
        }

        let unsent = self.past.unsent.iter().filter(|one| one.receiver == *receiver && self.is_in(firing, one.at));
        let earlier = sent.iter().rfind(|one| one.at < firing.start).filter(|one| !one.firing.is_empty());
        match (unsent.max_by_key(|one| one.at).map(|one| one.why), earlier) {
            (Some(Why::BackOff), _) => html!("it ended during the receiver’s back-off or rate limit"),
            (Some(Why::EarlierPosition | Why::Claimed | Why::NotifiedElsewhere), _) => {
                html!("it was left to another node, whose record has no delivery")
            }
            (Some(_), Some(earlier)) => html!(
                "the receiver still had it as firing, from the message at {}",
                self.cx.request.time.clock(earlier.at)
            ),
            (Some(_), None) => html!(
                "no message was due, either because it was not posted again after a restart, or because it was \
                 sent before the record begins"
            ),
            (None, _) => self.unchecked(receiver, end - firing.start),
        }
    }

    /// No recorded flush has seen it firing.
    fn unchecked(&self, receiver: &str, lasted: TimeDelta) -> Html {
        let route = self.routes.iter().find(|route| *route.receiver == *receiver);
        let timers = route.into_iter().flat_map(|route| {
            [("group_wait", delta(route.group_wait)), ("group_interval", delta(route.group_interval))]
        });

        // The record has whole seconds.
        match timers.into_iter().find(|(_, timer)| lasted <= *timer + TimeDelta::seconds(1)) {
            _ if !self.cx.decisions().is_on() => html!("this node keeps no record"),
            _ if self.account.gaps.iter().any(|gap| matches!(gap, Gap::Unlisted | Gap::TooLarge)) => {
                html!("the record is incomplete")
            }
            Some((name, timer)) => html!("it ended within {} ({}), before its group was checked", name, length(timer)),
            None => html!("its group was not checked between its arrival and its end"),
        }
    }
}
