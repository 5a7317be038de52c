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

    /// Replaces each `NotificationUndelivered` among the generated examples in `derived` by those that Carillon could
    /// raise.
    pub fn correct(&self, derived: &mut Derived) {
        derived.alerts = mem::take(&mut derived.alerts).into_iter().flat_map(|alert| self.as_raised(alert)).collect();

        for (example, source) in mem::take(&mut derived.pairs) {
            for target in self.as_raised(example.clone()) {
                let source = self.kept_equal(&source, &example, &target);
                derived.pairs.insert((target, source));
            }
        }
    }

    /// Returns `source` with the values of `target` for the labels in an `equal` list that it shared with `example`.
    fn kept_equal(&self, source: &Labels, example: &Labels, target: &Labels) -> Labels {
        let rules = self.destinations.configs.iter().flat_map(|config| &config.inhibit_rules);

        let mut kept = source.clone();
        for name in rules.flat_map(|rule| &rule.equal) {
            if let Some(value) = target.get(name)
                && source.get(name) == example.get(name)
                && source.get(name) != Some(value)
            {
                kept = with_label(&kept, name, value);
            }
        }
        kept
    }

    /// Returns an ordinary `example` as it is. For `NotificationUndelivered`, returns one alert for each integration that
    /// could fail, with the example's label `alert`. If the example names an existing receiver, only its integrations
    /// count.
    fn as_raised(&self, example: Labels) -> Vec<Labels> {
        if example.get("alertname") != Some(UNDELIVERED_ALERT) {
            return vec![example];
        }

        let is_named = |one: &Watched| example.get("receiver") == Some(&*one.receiver);
        let names_none = !self.possible[1].iter().any(is_named);
        let failing = self.possible[1].iter().filter(|one| names_none || is_named(one));

        let mut more = vec![(UNDELIVERED_ID, ID)];
        more.extend(example.get("alert").map(|title| ("alert", title)));
        failing.map(|one| one.alarm_labels(&more)).collect()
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
            old.replace("routes: [", "routes: [{matchers: [alertname=NotificationUndelivered, receiver=on-call]}, "),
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
    fn a_rule_that_inhibits_the_fallback_or_an_alert_beside_it_fails() {
        let old = FILE.replace("ROUTE", &ROUTE.replace(", receiver=on-call", ""));
        for target in [
            "alertname=NotificationUndelivered",
            "alertname=NotificationUndelivered, integration=webhook",
            "alertname=NotificationUndelivered, receiver=~te.*",
            "alertname=~NotificationUndelivered|PodDown, severity=critical",
        ] {
            let new = format!("{old}inhibit_rules: [{{source_matchers: [a=b], target_matchers: [{target}]}}]");
            let (text, passes) = gate(&old, &new);
            assert!(!passes && text.contains("inhibited by inhibit_rules[0]"), "{new}\n{text}");
        }
    }

    #[test]
    fn a_rule_that_compares_the_alarms_labels_fails_and_one_that_compares_others_passes() {
        let old = FILE.replace("ROUTE", &ROUTE.replace(", receiver=on-call", ""));
        for (equal, is_harmless) in [("integration", false), ("receiver, integration", false), ("cluster", true)] {
            let rule = format!(
                "source_matchers: [cluster=b], target_matchers: [alertname=NotificationUndelivered], equal: [{equal}]"
            );
            let (text, passes) = gate(&old, &format!("{old}inhibit_rules: [{{{rule}}}]"));
            assert_eq!(passes, is_harmless, "{equal}\n{text}");
        }
    }

    #[test]
    fn a_child_of_a_fallback_route_is_guarded() {
        for (parent, child) in [
            ("alertname=NotificationUndelivered, receiver=~on-.*", "alert=DiskFull"),
            ("alertname=~NotificationUndelivered|PrometheusDown", "team=db"),
        ] {
            let route =
                format!("{{matchers: [{parent}], receiver: sms, routes: [{{matchers: [{child}], receiver: db}}]}},");
            let without = FILE.replace("ROUTE", &route) + "- {name: db";

            let (text, passes) =
                gate(&format!("{without}, pagerduty_configs: [{{routing_key: d}}]}}"), &(without + "}"));
            assert!(!passes && text.contains("reaches nobody"), "{route}\n{text}");
        }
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
