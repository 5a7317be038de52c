//! Finds the receivers whose failures nobody would hear of with the new configuration. Carillon reports a failing
//! receiver by the alert `NotificationUndelivered`, so `diff` compares the routes of that alert, called fallback
//! routes.

use std::{collections::BTreeSet, mem};

use super::{derived::Derived, pagers::Pagers};
use crate::{
    alert::{
        Labels,
        own::{UNDELIVERED_ALERT, UNDELIVERED_ID},
    },
    carillonctl::rehearsing::{
        destinations::Destinations,
        effects::{Effect, Effects, Weight, with_label},
    },
    pipeline::on_call::Watched,
};

const ID: &str = "example";
/// The names of all labels that a `NotificationUndelivered` alert has.
const LABELS: [&str; 5] = ["alert", "alertname", "integration", "receiver", UNDELIVERED_ID];

pub struct Fallbacks<'c> {
    destinations: &'c Destinations<'c>,
    /// The integrations about whose failures Carillon could raise `NotificationUndelivered`, in the old and in the new
    /// configuration.
    possible: [BTreeSet<Watched>; 2],
}

impl<'c> Fallbacks<'c> {
    pub fn of(destinations: &'c Destinations<'c>) -> Self {
        let possible = [0, 1].map(|side| Watched::possible(destinations.configs[side], &destinations.routers[side]));
        Fallbacks { destinations, possible }
    }

    /// Returns the `NotificationUndelivered` alert that Carillon would raise for each integration of the new
    /// configuration, if either configuration has a route for that alert.
    pub fn alerts(&self) -> BTreeSet<Labels> {
        let has_fallback = |alarm: &Labels| (0..2).any(|side| !self.destinations.routes(side, alarm).is_empty());
        self.possible[1].iter().map(alarm_of).filter(has_fallback).collect()
    }

    /// Makes the `NotificationUndelivered` alerts among the generated examples in `derived` realistic: adds the labels
    /// that Carillon would set, and drops the alerts that it could never raise.
    pub fn correct(&self, derived: &mut Derived) {
        let as_raised = |alert: Labels| {
            if alert.get("alertname") != Some(UNDELIVERED_ALERT) {
                return Some(alert);
            }

            let receiver = alert.get("receiver").or(self.possible[1].first().map(|one| &*one.receiver))?;
            let exists = |one: &Watched| {
                *one.receiver == *receiver && alert.get("integration").is_none_or(|kind| *kind == *one.kind)
            };
            let is_possible = self.possible[1].iter().any(exists) && alert.names().all(|name| LABELS.contains(&name));
            is_possible.then(|| with_label(&with_label(&alert, "receiver", receiver), UNDELIVERED_ID, ID))
        };
        derived.alerts = mem::take(&mut derived.alerts).into_iter().filter_map(as_raised).collect();

        let pairs = mem::take(&mut derived.pairs).into_iter();
        derived.pairs = pairs.filter_map(|(target, source)| Some((as_raised(target)?, source))).collect();
    }

    /// Records in `effects` each of `alerts` whose failed delivery nobody would hear of any more. Carillon reports a
    /// failing integration by the alert `NotificationUndelivered`, but only if a route matches that alert. This finds
    /// integrations that had such a route, and were replaced by one that has none.
    pub fn add_replaced(&self, effects: &mut Effects, pagers: &Pagers<'_>, alerts: &BTreeSet<Labels>) {
        let is_watched = |side: usize, one: &Watched| !self.destinations.routes(side, &alarm_of(one)).is_empty();
        let [before, after] = &self.possible;
        let gone = receivers_of(before.difference(after).filter(|one| is_watched(0, one)));
        if gone.is_empty() {
            return;
        }

        let watched = receivers_of(after.iter().filter(|one| is_watched(1, one)));
        let mut unwatched_pagers = receivers_of(after.difference(before));
        unwatched_pagers.retain(|receiver| pagers.has(1, receiver) && !watched.contains(receiver));

        for alert in alerts {
            let [old, new] = [0, 1].map(|side| self.destinations.routes(side, alert));
            let reaches = |receivers: &BTreeSet<&str>| new.iter().any(|route| receivers.contains(&*route.receiver));
            if reaches(&watched) && !reaches(&unwatched_pagers) {
                continue;
            }

            for route in old.iter().filter(|route| gone.contains(&*route.receiver)) {
                effects.add(alert, Effect::new(Weight::Nobody, "loses the fallback of ", &route.receiver, ""));
            }
        }
    }
}

fn receivers_of<'w>(integrations: impl Iterator<Item = &'w Watched>) -> BTreeSet<&'w str> {
    integrations.map(|one| &*one.receiver).collect()
}

fn alarm_of(watched: &Watched) -> Labels {
    watched.alarm_labels(&[(UNDELIVERED_ID, ID)])
}

#[cfg(test)]
mod tests {
    use crate::carillonctl::testing::ctl;

    const ROUTE: &str = "{matchers: [alertname=NotificationUndelivered, receiver=on-call], receiver: sms}, ";
    const FILE: &str = "
route: {receiver: on-call, routes: [ROUTE {matchers: [severity=info], receiver: team}]}
receivers:
- {name: on-call, pagerduty_configs: [{routing_key: k}]}
- {name: team, webhook_configs: [{url: 'http://x/team'}]}
- {name: sms, webhook_configs: [{url: 'http://x/sms'}]}
";

    fn gate(old: &str, new: &str) -> (String, bool) {
        ctl("diff --fail-on=nobody,pager DIR/old DIR/new", &[("old", old), ("new", new)])
    }

    #[test]
    fn a_commit_that_loses_the_fallback_fails() {
        let old = FILE.replace("ROUTE", ROUTE);
        for new in [
            FILE.replace("ROUTE", ""),
            FILE.replace("ROUTE", "").replace("on-call", "pager"),
            old.replace("receiver=on-call", "receiver=team"),
            old.replace(": on-call", ": pager"),
            old.replace("routes: [", "routes: [{matchers: [alertname=~N.+]}, "),
            old.replace(", webhook_configs: [{url: 'http://x/sms'}]", ""),
            old.replace("receiver: sms", "receiver: on-call"),
        ] {
            let (text, passes) = gate(&old, &new);
            assert!(!passes && text.contains("! reaches nobody; it went to sms"), "{new}\n{text}");
            assert!(!text.contains("now sent to on-call"), "{new}\n{text}");
        }
    }

    #[test]
    fn a_new_pager_in_place_of_a_watched_one_needs_a_fallback() {
        let old = FILE.replace("ROUTE", ROUTE).replace("=on-call", "=on-call, integration=pagerduty");
        let renamed = |file: &str| file.replace(": on-call", ": pager").replace("key: k", "key: new");
        let opsgenie = old.replace("pagerduty_configs: [{routing_key", "opsgenie_configs: [{api_key");

        for new in [renamed(&FILE.replace("ROUTE", "")), renamed(&old), opsgenie.clone()] {
            let (text, passes) = gate(&old, &new);
            assert!(!passes && text.contains("! loses the fallback of on-call"), "{new}\n{text}");
        }
        let watched = opsgenie.replace("=pagerduty", "=opsgenie");
        let with_new_chat = watched.replace(
            "{matchers: [sev",
            "{receiver: chat, continue: true}, {matchers: [severity!=info]}, {matchers: [sev",
        ) + "- {name: chat, slack_configs: [{api_url: 'http://x/chat'}]}";
        for new in [renamed(&old).replace("=on-call", "=pager"), watched, with_new_chat] {
            let (text, passes) = gate(&old, &new);
            assert!(passes, "{new}\n{text}");
        }
    }

    #[test]
    fn a_watched_chat_does_not_stand_in_for_a_new_pager() {
        let routes =
            ROUTE.replace("=on-call", "=~on-call|team") + "{receiver: on-call, continue: true}, {receiver: team},";
        let old = FILE.replace("ROUTE", &routes);

        let (text, passes) = gate(&old, &old.replace(": on-call", ": pager").replace("key: k", "key: new"));
        assert!(!passes && text.contains("! loses the fallback of on-call"), "{text}");
    }

    #[test]
    fn the_fallback_is_guarded_beside_given_alerts() {
        let [old, new] = [ROUTE, ""].map(|route| FILE.replace("ROUTE", route));
        let files = [("old", &*old), ("new", &*new), ("alerts", r#"[{"alertname": "A"}]"#)];

        let (text, passes) = ctl("diff --fail-on=nobody --alerts=DIR/alerts DIR/old DIR/new", &files);
        assert!(!passes && text.contains("! reaches nobody; it went to sms"), "{text}");
    }

    #[test]
    fn a_commit_that_adds_or_keeps_the_fallback_passes() {
        let with = FILE.replace("ROUTE", ROUTE);
        let for_all = with.replace(", receiver=on-call", "");
        let rule = "inhibit_rules: [{source_matchers: [a=b], target_matchers: [receiver=on-call, severity=info]}]";

        for (old, new) in [
            (&FILE.replace("ROUTE", ""), &with),
            (&with, &with.replace("on-call", "pager")),
            (&with, &for_all),
            (&with, &with.replace("routes: [", "routes: [{matchers: [team=db], group_wait: 10s}, ")),
            (&for_all, &with.replace("receiver=on-call", "receiver=~on-call|team")),
            (&with, &format!("{with}{rule}")),
        ] {
            let (text, passes) = gate(old, new);
            assert!(passes, "{new}\n{text}");
        }
    }
}
