//! Finds out what keeps Carillon from sending a notification that Alertmanager has just sent, and whether that is a
//! deliberate difference.

use super::{
    firing::Firing,
    routing::{Routing, is_muted},
};
use crate::{
    base::clock::Time,
    config::Route,
    history::shadow::{Cause, Deliberate},
    pipeline::on_call::MISSING_ALERT,
    web::api::Api,
};

/// A notification with which Alertmanager first reported an alert as firing to one integration, and for which Carillon
/// has no counterpart yet.
pub struct TheirNotification<'a> {
    pub firing: &'a Firing,
    pub receiver: &'a str,
    pub integration: &'a str,
    pub at: Time,
    /// Whether the notification came so soon after a reload that it may stem from the previous configuration.
    pub is_near_reload: bool,
}

impl TheirNotification<'_> {
    pub fn cause(&self, routing: &Routing, api: &Api, now: Time) -> Option<Cause> {
        let [ours, theirs] = [&routing.our_router, &routing.their_router].map(|router| {
            let all = router.targets(&self.firing.labels).into_iter();
            all.filter(|route| *route.receiver == *self.receiver).collect::<Vec<&Route>>()
        });

        if ours.is_empty() {
            let may_be_outdated = self.is_near_reload && theirs.is_empty();
            return (!may_be_outdated).then_some(Cause::NoRoute);
        }
        if !routing.our_integrations(self.receiver).iter().any(|name| name == self.integration) {
            let may_be_outdated = self.is_near_reload && !routing.they_have(self.receiver, self.integration);
            return (!may_be_outdated).then_some(Cause::NoIntegration);
        }

        let are_ours_muted = ours.iter().all(|route| is_muted(&routing.ours, route, self.at));
        let are_theirs_muted = theirs.iter().all(|route| is_muted(&routing.theirs, route, self.at));
        if are_ours_muted && !are_theirs_muted {
            return Some(Cause::TimeInterval);
        }

        let has_longer_timers = theirs.iter().any(|their| ours.iter().all(|our| is_slower(our, their)));
        self.suppression(api, now).or(has_longer_timers.then_some(Cause::LongerTimers))
    }

    /// Returns the intended difference from Alertmanager that explains why only Carillon mutes the alert, or `None` if
    /// there is none. `cause` says what mutes it, such as a silence or an inhibition.
    pub fn deliberate(&self, cause: Cause, routing: &Routing, api: &Api, now: Time) -> Option<Deliberate> {
        match cause {
            Cause::Inhibition => {
                self.is_inhibited_by_their_rule(routing, api, now).then_some(Deliberate::AllSourcesInhibit)
            }
            Cause::Silence => acknowledged_at(self.firing, api, now).map(|_| Deliberate::ExtendedAcknowledgement),
            _ => None,
        }
    }

    /// Whether Carillon inhibits the alert by a rule and a source alert that Alertmanager has too.
    fn is_inhibited_by_their_rule(&self, routing: &Routing, api: &Api, now: Time) -> bool {
        let inhibitor = api.dispatcher.inhibitor();
        let Some((source, rule)) = inhibitor.inhibited_by(&self.firing.labels, now) else { return false };

        let is_their_source = inhibitor.source(source).is_some_and(|entry| entry.name() != MISSING_ALERT);
        is_their_source && inhibitor.rule(rule).is_some_and(|rule| routing.they_share(&rule))
    }

    /// Explains why Carillon has not notified an alert that is active in Alertmanager: an inhibition or a silence mutes
    /// it here. Returns `None` if nothing mutes it here, or if it is not active in Alertmanager either.
    fn suppression(&self, api: &Api, now: Time) -> Option<Cause> {
        let Firing { labels, fingerprint, active_since, .. } = self.firing;

        if active_since.is_none() {
            None
        } else if api.dispatcher.inhibitor().inhibited_by(labels, now).is_some() {
            Some(Cause::Inhibition)
        } else if api.silences.silenced_by(*fingerprint, labels, now).is_empty() {
            None
        } else {
            Some(Cause::Silence)
        }
    }
}

/// Returns since when the alert of `firing` has been acknowledged by an `ACK!` silence. Returns `None` if it is not
/// acknowledged, or if an ordinary silence mutes it too.
pub fn acknowledged_at(firing: &Firing, api: &Api, now: Time) -> Option<Time> {
    let (_, since) = api.silences.silencing(firing.fingerprint, &firing.labels, now);
    since
}

fn is_slower(route: &Route, other: &Route) -> bool {
    route.group_wait > other.group_wait || route.group_interval > other.group_interval
}
