//! Finds what changes for each alert and receiver: integrations, timers, grouping, hours and inhibition.
//!
//! It reads these off the routes. `tests/simulation/diff.rs` holds the result against rehearsals of the pipeline.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::Duration,
};

use super::{
    hours::{Gap, Hours, intervals_of},
    pagers::Pagers,
};
use crate::{
    alert::Labels,
    app::rehearsal,
    base::clock::Time,
    carillonctl::{
        configuration::routes::targets,
        rehearsing::{
            effects::{Effect, Effects, Weight, by_receiver, integrations, notifies, with_label},
            renames::Renames,
            wording::length,
        },
    },
    config::{Config, Route},
};

/// The old and the new routes of one alert to one receiver.
type Routes<'c> = [Vec<&'c Route>; 2];

pub struct Comparison<'c> {
    /// The old and the new one.
    pub configs: [&'c Config; 2],
    pub now: Time,
    pub delay_max: Duration,
    pub renames: &'c Renames,
    pub pagers: &'c Pagers,
}

impl<'c> Comparison<'c> {
    pub fn add_routing(&self, effects: &mut Effects, alerts: &BTreeSet<Labels>) {
        let mut hours = self.configs.map(|config| Hours::new(config, self.now));
        let mut known = HashMap::new();
        let members = self.members(alerts);

        for alert in alerts {
            let mut reached = [BTreeSet::new(), BTreeSet::new()];
            for (receiver, routes) in by_receiver(self.configs, alert) {
                let ids = routes.each_ref().map(|routes| routes.iter().map(|route| &*route.id).collect::<Vec<_>>());
                let (found, reaches) = known.entry(ids).or_insert_with(|| {
                    let found = self.effects_of_routes(receiver, &routes, &mut hours);
                    let reaches = [0, 1].map(|side| hours[side].is_ever_open(&routes[side]));
                    (found, reaches)
                });

                for side in [0, 1] {
                    if reaches[side] {
                        reached[side].insert(receiver);
                    }
                }

                let regrouped = self.grouping(receiver, &routes, alert, &members);
                let repeated = reload(receiver, &routes, alert);
                for effect in found.iter().cloned().chain(regrouped).chain(repeated) {
                    effects.add(alert, effect);
                }
            }

            effects.add_ends_and_heartbeats(self.configs, alert);
            self.add_silent_receivers(effects, alert);
            self.add_losses(effects, alert, &reached);
        }
    }

    /// The effects that are the same for all alerts with these routes.
    fn effects_of_routes(&self, receiver: &str, routes: &Routes<'c>, hours: &mut [Hours<'c>; 2]) -> Vec<Effect> {
        let mut found = self.integrations(receiver, routes);
        if routes.iter().any(Vec::is_empty) {
            return found;
        }

        found.extend(self.timers(receiver, routes));
        for (old, new) in &self.renames.0 {
            if **new == *receiver {
                let text = format!(" is the new name of {old}; the reload notifies it again");
                found.push(Effect::new(Weight::Harmless, "", receiver, text));
            }
        }
        found.extend(self.hours(receiver, routes, hours));
        found
    }

    /// `reached` has the old and the new receivers that get the alert at some hour.
    fn add_losses(&self, effects: &mut Effects, alert: &Labels, reached: &[BTreeSet<&str>; 2]) {
        if reached[1].is_empty() {
            for receiver in &reached[0] {
                effects.add(alert, Effect::new(Weight::Nobody, "reaches nobody; it went to ", receiver, ""));
            }
        }

        let pagers = |side: usize| reached[side].iter().filter(move |name| self.pagers.has(self.configs, side, name));
        if pagers(1).next().is_none() {
            for pager in pagers(0) {
                effects.add(alert, Effect::new(Weight::Pager, "loses its pager: ", pager, ""));
            }
        }
    }

    fn add_silent_receivers(&self, effects: &mut Effects, alert: &Labels) {
        let routes = self.configs.map(|config| targets(&config.route, alert));

        for (side, words) in ["no longer routed to ", "now routed to "].into_iter().enumerate() {
            let other_config = self.configs[1 - side];
            for route in routes[side].iter().filter(|route| !notifies(self.configs[side], route)) {
                // A silent receiver that the other file lacks may only have another name there.
                let may_be_renamed = other_config.receiver(&route.receiver).is_none();
                let has_counterpart = routes[1 - side].iter().any(|other| {
                    other.receiver == route.receiver || (may_be_renamed && !notifies(other_config, other))
                });

                if !has_counterpart {
                    effects.add(alert, Effect::new(Weight::Rerouted, words, &route.receiver, " (no integration)"));
                }
            }
        }
    }

    fn integrations(&self, receiver: &str, routes: &Routes<'c>) -> Vec<Effect> {
        let [old, new] = [0, 1].map(|side| {
            if routes[side].is_empty() {
                return BTreeSet::new();
            }
            integrations(self.configs[side], receiver).into_keys().collect()
        });

        let effect =
            |weight, words, name: &String| Effect::new(weight, words, &format!("{receiver} {name}"), "").apart();
        let was_silent = self.configs[0].receiver(receiver).is_some_and(|known| known.integrations.is_empty());
        let weight = if old.is_empty() && !was_silent { Weight::Rerouted } else { Weight::Harmless };

        let lost = old.difference(&new).map(|name| effect(Weight::Worse, "no longer sent to ", name));
        lost.chain(new.difference(&old).map(|name| effect(weight, "now sent to ", name))).collect()
    }

    fn timers(&self, receiver: &str, routes: &Routes<'c>) -> Vec<Effect> {
        let changed = |timer: fn(&Route) -> Duration, before, after| {
            let [old, new] =
                routes.each_ref().map(|side| side.iter().map(|route| timer(route)).min().unwrap_or_default());
            if old == new {
                return None;
            }

            let text = format!("{after} {}, not {}", length(new), length(old));
            Some(Effect::new(Weight::of_delay(old, new, self.delay_max), before, receiver, text))
        };

        let mut found = Vec::from_iter(changed(|route| route.group_wait, "", " is notified after"));
        found.extend(changed(|route| route.group_interval, "later alerts of a group reach ", " within"));

        let [old, new] =
            routes.each_ref().map(|side| side.iter().map(|route| group_by(route)).collect::<BTreeSet<_>>());
        if old != new {
            let [old, new] = [old, new].map(|lists| Vec::from_iter(lists).join("] and ["));
            found.push(Effect::new(
                Weight::Harmless,
                "alerts for ",
                receiver,
                format!(" are grouped by [{new}], not [{old}]"),
            ));
        }

        found
    }

    /// For each route of each file, an alert for each list of routes to the same receiver that its alerts have in the
    /// other file.
    fn members<'a>(&self, alerts: &'a BTreeSet<Labels>) -> Members<'c, 'a> {
        let mut members = Members::new();
        for alert in alerts {
            for routes in by_receiver(self.configs, alert).values() {
                for (side, route) in with_sides(routes) {
                    let others = routes[1 - side].iter().map(|other| &*other.id).collect();
                    members.entry((side, &route.id)).or_default().entry(others).or_insert(alert);
                }
            }
        }
        members
    }

    /// An alert that opens a group waits for `group_wait`, and one that joins a group for up to `group_interval`. So an
    /// alert may come later because it now shares a group with another one, or no longer does.
    fn grouping(
        &self,
        receiver: &str,
        routes: &Routes<'c>,
        alert: &Labels,
        members: &Members<'c, '_>,
    ) -> Option<Effect> {
        let timers = |side: usize| routes[side].iter().flat_map(|route| [route.group_wait, route.group_interval]);
        let is_later = |old, new| Weight::of_delay(old, new, self.delay_max) == Weight::Worse;
        let may_be_later = is_later(timers(0).min()?, timers(1).max()?);
        if !may_be_later {
            return None;
        }

        let is_reported = self.timers(receiver, routes).iter().any(|effect| effect.weight == Weight::Worse);
        if is_reported {
            return None;
        }

        for other in neighbours(routes, alert, members) {
            let [old, new] = [0, 1].map(|side| wait_beside(self.configs[side], &routes[side], alert, &other));
            if is_later(old, new) {
                let text = format!(" within {}, not {}", length(new), length(old));
                return Some(Effect::new(Weight::Worse, "in another group it reaches ", receiver, text).beside(&other));
            }
        }
        None
    }

    fn hours(&self, receiver: &str, routes: &Routes<'c>, [old, new]: &mut [Hours<'c>; 2]) -> Vec<Effect> {
        let [before, after] = [0, 1].map(|side| {
            let timers = |route: &Route| (routes[side].len() > 1).then_some((route.group_wait, route.group_interval));
            routes[side]
                .iter()
                .map(|route| (intervals_of(self.configs[side], route), timers(route)))
                .collect::<Vec<_>>()
        });
        if before == after {
            return Vec::new();
        }

        let effect =
            |weight, words: &str, gap: Gap| Effect::new(weight, "", receiver, format!(" is {words} {}", when(&gap)));
        let before = old.open(&routes[0]);
        let after = new.open(&routes[1]);
        let opened =
            old.gap(after.as_deref(), before.as_deref()).map(|gap| effect(Weight::Harmless, "no longer muted", gap));
        let muted = old.gap(before.as_deref(), after.as_deref()).map(|gap| effect(Weight::Worse, "muted", gap));

        // A slow route does not make up for the hours that a quick one has lost.
        let mut slowed = |timer: fn(&Route) -> Duration| {
            routes[0].iter().find_map(|route| {
                let mut quick = routes[1].clone();
                quick.retain(|other| Weight::of_delay(timer(route), timer(other), self.delay_max) != Weight::Worse);
                let before = old.open(&[route]);
                let after = new.open(&quick).filter(|open| !open.is_empty());
                old.gap(before.as_deref(), after.as_deref())
                    .map(|gap| effect(Weight::Worse, "left to a slower route", gap))
            })
        };

        let worse = muted.or_else(|| slowed(|route| route.group_wait)).or_else(|| slowed(|route| route.group_interval));
        worse.into_iter().chain(opened).collect()
    }

    /// Adds what changes for `targets` while they fire together with `sources`.
    pub fn add_inhibition(&self, effects: &mut Effects, targets: &[Labels], sources: &[Labels]) {
        let [old, new] =
            self.configs.map(|config| rehearsal::inhibitor(config, targets.iter().chain(sources), self.now));

        for alert in targets {
            match (old.inhibited_by(alert, self.now), new.inhibited_by(alert, self.now)) {
                (None, Some((source, rule))) => {
                    let was_notified = by_receiver(self.configs, alert).values().any(|[old, _]| !old.is_empty());
                    let weight = if was_notified { Weight::Worse } else { Weight::Harmless };
                    let source = new.source(source).map(|entry| entry.labels().clone()).unwrap_or_default();
                    let effect = Effect::new(weight, "", "", format!("inhibited by inhibit_rules[{rule}]"));
                    effects.add(alert, effect.beside(&source));
                }
                (Some((_, rule)), None) => {
                    let text = format!("no longer inhibited by the old inhibit_rules[{rule}]");
                    effects.add(alert, Effect::new(Weight::Harmless, "", "", text));
                }
                _ => {}
            }
        }
    }
}

/// See [`Comparison::members`].
type Members<'c, 'a> = HashMap<(usize, &'c str), BTreeMap<Vec<&'c str>, &'a Labels>>;

/// Each route, with 0 if it is of the old file and 1 if it is of the new one.
fn with_sides<'c>(routes: &Routes<'c>) -> impl Iterator<Item = (usize, &'c Route)> {
    routes.iter().enumerate().flat_map(|(side, routes)| routes.iter().map(move |route| (side, *route)))
}

/// Other alerts that may share a group with this one in only one of the files.
fn neighbours<'c>(routes: &Routes<'c>, alert: &Labels, members: &Members<'c, '_>) -> BTreeSet<Labels> {
    let grouped = routes.iter().flatten().flat_map(|route| &route.group_by).map(String::as_str);
    let mut others: BTreeSet<Labels> =
        grouped.chain(["instance", "other"]).map(|name| with_label(alert, name, "neighbour")).collect();

    for (side, route) in with_sides(routes) {
        for &member in members.get(&(side, &*route.id)).into_iter().flat_map(BTreeMap::values) {
            let joining = |other: Labels, name: &String| with_label(&other, name, alert.get(name).unwrap_or_default());
            others.extend([member.clone(), route.group_by.iter().fold(member.clone(), joining)]);
        }
    }

    others.remove(alert);
    others
}

/// How long the alert may wait on the quickest of its routes, if `other` fires already.
fn wait_beside(config: &Config, routes: &[&Route], alert: &Labels, other: &Labels) -> Duration {
    let routes_of_other = targets(&config.route, other);
    let shares_group = |route: &Route| {
        routes_of_other.iter().any(|its| its.id == route.id) && group(route, alert) == group(route, other)
    };

    let waits = routes.iter().map(|route| if shares_group(route) { route.group_interval } else { route.group_wait });
    waits.min().unwrap_or_default()
}

/// The notification log knows a group by its route's matchers and its labels.
fn reload(receiver: &str, [old, new]: &Routes<'_>, alert: &Labels) -> Option<Effect> {
    let is_known =
        |route: &&Route| old.iter().any(|old| old.key == route.key && group(old, alert) == group(route, alert));
    if old.is_empty() || new.iter().all(is_known) {
        return None;
    }

    let text = " again in a new group, and leaves the old incident open";
    Some(Effect::new(Weight::Harmless, "the reload notifies ", receiver, text))
}

fn group<'a>(route: &Route, alert: &'a Labels) -> Vec<(&'a str, &'a str)> {
    alert.iter().filter(|(name, _)| route.group_by_all || route.group_by.iter().any(|by| by == name)).collect()
}

pub fn group_by(route: &Route) -> String {
    let mut names = route.group_by.clone();
    names.sort();
    if route.group_by_all { "...".to_owned() } else { names.join(",") }
}

fn when(gap: &Gap) -> String {
    match gap.minutes_in_week {
        _ if gap.is_total => "all the time".to_owned(),
        0 => format!("at times from {}", gap.first.format("%Y-%m-%d %H:%M UTC")),
        minutes if minutes % 60 == 0 => format!("for another {}h of the coming week", minutes / 60),
        minutes => format!("for another {minutes}m of the coming week"),
    }
}
