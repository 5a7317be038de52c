//! Finds how a new configuration changes the notifications of each alert: integrations, timers, grouping, time
//! intervals and inhibition.
//!
//! The effects are worked out from the routes, without running the pipeline. `tests/simulation/diff` checks them
//! against runs of the pipeline. A `side` is 0 for the old configuration, and 1 for the new one.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::Duration,
};

use super::{
    explanations,
    hours::{Gap, Hours, intervals_of},
    pagers::Pagers,
};
use crate::{
    alert::{Labels, own::is_undelivered_alarm},
    app::rehearsal,
    base::clock::Time,
    carillonctl::rehearsing::{
        destinations::{Destinations, Outlet, Routes},
        effects::{Effect, Effects, Weight, notifies, with_label},
        wording::length,
    },
    config::{Config, Route},
    pipeline::Router,
};

/// The words that `diff` prints in place of a receiver's name when it reports that an alert's first page comes later or
/// is muted. They mean whichever receiver pages first for that alert.
const QUICKEST_PAGER: &str = "its quickest pager";
const LOSES_PAGER: &str = "loses its pager: ";

pub struct Comparison<'c> {
    /// The old and the new configuration.
    pub configs: [&'c Config; 2],
    pub destinations: &'c Destinations<'c>,
    pub pagers: &'c Pagers<'c>,
    pub delay_max: Duration,
    hours: [Hours<'c>; 2],
    now: Time,
}

impl<'c> Comparison<'c> {
    pub fn new(destinations: &'c Destinations<'c>, pagers: &'c Pagers<'c>, delay_max: Duration, now: Time) -> Self {
        let configs = destinations.configs;
        let hours = configs.map(|config| Hours::new(config, now));
        Comparison { configs, destinations, pagers, delay_max, hours, now }
    }

    /// Whether `route` can notify anybody: its receiver has an integration, and its time intervals do not always mute
    /// it. `side` is 0 for the old configuration, 1 for the new one.
    pub fn reaches(&self, side: usize, route: &Route) -> bool {
        notifies(self.configs[side], route) && self.hours[side].is_ever_open(route)
    }

    /// Whether `route` can page somebody: its receiver has a paging integration, and its time intervals do not always
    /// mute it. `side` is 0 for the old configuration, 1 for the new one.
    pub fn pages(&self, side: usize, route: &Route) -> bool {
        self.pagers.has(side, &route.receiver) && self.hours[side].is_ever_open(route)
    }

    /// Returns the routes that `alert` matches in the old and in the new configuration, filtered by `count`. That
    /// predicate gets 0 with an old route, and 1 with a new one.
    fn routes(&self, alert: &Labels, count: impl Fn(usize, &Route) -> bool) -> Routes<'c> {
        [0, 1]
            .map(|side| self.destinations.routes(side, alert).into_iter().filter(|route| count(side, route)).collect())
    }

    pub fn add_routing(&self, effects: &mut Effects, alerts: &BTreeSet<Labels>) {
        let mut known = HashMap::new();
        let members = members(alerts, |alert| self.destinations.reached_by(alert).into_values().collect());

        for alert in alerts {
            for (id, routes) in self.destinations.reached_by(alert) {
                let mut found = self.outlets(id, &routes, alert);
                if let (Some(_), Some(new)) = (routes[0].first(), routes[1].first()) {
                    let receiver = &new.receiver;
                    found.extend_from_slice(known.entry(ids(&routes)).or_insert_with(|| self.times(receiver, &routes)));
                    found.extend(self.grouping(receiver, &routes, alert, &members));
                    found.extend(reload(receiver, &routes, alert));
                }

                for effect in found {
                    effects.add(alert, effect);
                }
            }

            effects.add_ends_and_heartbeats(self.destinations, alert);
            self.add_silent_receivers(effects, alert);
            self.add_total_loss(effects, alert);
        }
    }

    /// Records in `effects` each of `alerts` for which the new configuration makes paging worse. For example, the
    /// integration that paged first no longer gets the alert, or the first page comes more than `--max-delay` later.
    pub fn add_paging(&self, effects: &mut Effects, alerts: &BTreeSet<Labels>) {
        let routes_of = |alert: &Labels| self.routes(alert, |side, route| self.pages(side, route));
        let mut known = HashMap::new();
        let members = members(alerts, |alert| vec![routes_of(alert)]);

        for alert in alerts {
            let routes = routes_of(alert);
            let mut found = known.entry(ids(&routes)).or_insert_with(|| self.worse_pages(&routes)).clone();
            if found.is_empty() {
                found.extend(self.grouping(QUICKEST_PAGER, &routes, alert, &members));
            }

            for mut effect in found {
                effect.weight = Weight::Pager;
                effects.add(alert, effect);
            }
        }
    }

    /// Returns how the new configuration makes paging worse for an alert: a paging integration is lost, or else paging
    /// is delayed or muted. `routes` are the alert's old and new routes to paging integrations.
    fn worse_pages(&self, routes: &Routes<'c>) -> Vec<Effect> {
        let lost = routes[0].iter().filter(|route| self.is_lost_pager(route, routes));
        let mut lost: Vec<_> = lost.map(|route| Effect::new(Weight::Pager, LOSES_PAGER, &route.receiver, "")).collect();
        lost.extend(routes[0].iter().flat_map(|route| self.lost_integrations(route, routes)));
        if routes[0].is_empty() || !lost.is_empty() {
            return lost;
        }

        self.times(QUICKEST_PAGER, routes).into_iter().filter(|effect| effect.weight == Weight::Worse).collect()
    }

    /// Whether the new configuration drops the paging integration that the old `route` sent an alert to, and nothing
    /// replaces it. `old` and `new` are all of the alert's routes that page, in each configuration.
    ///
    /// An existing escalation route with a longer `group_wait` is no replacement. Hours in which another old route
    /// paged sooner are ignored.
    fn is_lost_pager(&self, route: &Route, [old, new]: &Routes<'c>) -> bool {
        let pagers = |side, route: &Route| self.pagers.of_receiver(side, &route.receiver);
        let is_same_pager = |before: &Route, after: &Route| !pagers(0, before).is_disjoint(&pagers(1, after));
        if new.iter().any(|after| is_same_pager(route, after)) {
            return false;
        }

        let is_escalation = |after: &Route| {
            let waited = old.iter().filter(|before| is_same_pager(before, after)).map(|before| before.group_wait).min();
            waited.is_some_and(|waited| waited.min(after.group_wait) > route.group_wait)
        };
        let stand_ins: Vec<_> = new.iter().copied().filter(|after| !is_escalation(after)).collect();
        let quicker: Vec<_> = old.iter().copied().filter(|other| other.group_wait < route.group_wait).collect();

        let [before, after] = &self.hours;
        let covered = before.open(&quicker).zip(after.open(&stand_ins)).map(|(one, other)| [one, other].concat());
        before.gap(before.open(&[route]).as_deref(), covered.as_deref()).is_some()
    }

    /// Reports the paging integrations that were removed from the receiver of the old `route`, if that receiver still
    /// has another one and got no new one. For example, one of two webhooks was removed. That counts as a loss, because
    /// it is unknown which of the two pages somebody.
    fn lost_integrations(&self, route: &Route, routes: &Routes<'c>) -> Vec<Effect> {
        let pagers = |side, route: &Route| self.pagers.of_receiver(side, &route.receiver);
        let own = pagers(0, route);
        let [before, after] =
            [0, 1].map(|side| BTreeSet::from_iter(routes[side].iter().flat_map(|route| pagers(side, route))));

        let successors = routes[1].iter().map(|route| pagers(1, route)).filter(|ids| !ids.is_disjoint(&own));
        let successors: BTreeSet<usize> = successors.flatten().collect();
        let has_gained = successors.difference(&before).any(|id| self.destinations.repeated_by(*id).is_none());
        if successors.is_empty() || has_gained {
            return Vec::new();
        }

        let gone = own.difference(&after).filter_map(|id| self.destinations.outlet(*id, 0, &route.receiver));
        gone.map(|outlet| Effect::new(Weight::Pager, LOSES_PAGER, &outlet.name(), "")).collect()
    }

    /// Returns how changed timers and time intervals affect the notifications to `receiver`. The result is the same for
    /// all alerts with these old and new `routes`.
    fn times(&self, receiver: &str, routes: &Routes<'c>) -> Vec<Effect> {
        [self.timers(receiver, routes), self.hours(receiver, routes)].concat()
    }

    fn add_total_loss(&self, effects: &mut Effects, alert: &Labels) {
        let [old, new] = self.routes(alert, |side, route| self.reaches(side, route));
        if new.is_empty() {
            for route in old {
                effects.add(alert, Effect::new(Weight::Nobody, "reaches nobody; it went to ", &route.receiver, ""));
            }
        }
    }

    fn add_silent_receivers(&self, effects: &mut Effects, alert: &Labels) {
        let routes = self.routes(alert, |_, _| true);

        for (side, words) in ["no longer routed to ", "now routed to "].into_iter().enumerate() {
            let other_config = self.configs[1 - side];
            for route in routes[side].iter().filter(|route| !notifies(self.configs[side], route)) {
                // A receiver without integrations that the other file lacks may only have another name there.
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

    /// Reports if the destination (address) `id` no longer gets `alert` with the new configuration, newly gets it, or
    /// gets it through another receiver or integration index.
    fn outlets(&self, id: usize, routes: &Routes<'c>, alert: &Labels) -> Vec<Effect> {
        let [old, new] = self.destinations.outlets(id, routes);
        let Some(former) = old.first() else {
            return new.iter().map(|outlet| self.gained(id, outlet, alert)).collect();
        };
        if new.is_empty() {
            let names = old.iter().map(|outlet| outlet.name());
            return names.map(|name| Effect::new(Weight::Worse, "no longer sent to ", &name, "").apart()).collect();
        }

        let moved = new.iter().filter(|outlet| old.iter().all(|other| other.name() != outlet.name()));
        moved.map(|outlet| self.moved(former, outlet)).collect()
    }

    /// Reports that the integration `outlet` gets `alert` only with the new configuration. This is rated harmless if
    /// the alert went to that receiver before, or if the receiver had no integration.
    fn gained(&self, id: usize, outlet: &Outlet<'_>, alert: &Labels) -> Effect {
        let old = self.configs[0];
        let was_routed = self.destinations.routes(0, alert).iter().any(|route| *route.receiver == *outlet.receiver);
        let was_silent = old.receiver(outlet.receiver).is_some_and(|known| known.integrations.is_empty());

        let weight = if was_routed || was_silent { Weight::Harmless } else { Weight::Rerouted };
        let twin = self.destinations.repeated_by(id).map(|twin| format!(", at the same address as {}", twin.name()));
        Effect::new(weight, "now sent to ", &outlet.name(), twin.unwrap_or_default()).apart()
    }

    /// Reports that the integration `new` sends to the same address as `old` did, but has another receiver or index.
    /// The notification log is keyed by receiver and index, so the reload may repeat notifications.
    fn moved(&self, old: &Outlet<'_>, new: &Outlet<'_>) -> Effect {
        if self.destinations.new_name(old.receiver) == Some(new.receiver) {
            let text = format!(" is the new name of {}; the reload notifies it again", old.receiver);
            return Effect::new(Weight::Harmless, "", new.receiver, text);
        }

        let text = format!(" sends where {} did; the reload may notify it again", old.name());
        Effect::new(Weight::Harmless, "", &new.name(), text)
    }

    fn timers(&self, receiver: &str, routes: &Routes<'c>) -> Vec<Effect> {
        let changed = |timer: fn(&Route) -> Duration, before, after| {
            let [old, new] =
                routes.each_ref().map(|side| side.iter().map(|route| timer(route)).min().unwrap_or_default());
            if old == new {
                return None;
            }

            let text = format!("{after} {}, not {}", length(new), length(old));
            Some(Effect::new(Weight::of_delay(old, new, self.delay_max), before, receiver, text).timing())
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

    /// Reports if the new configuration's grouping can delay `alert` by more than `--max-delay`.
    ///
    /// An alert that opens a group waits for `group_wait`, and one that joins a group for up to `group_interval`. So an
    /// alert may come later because it now shares a group with another alert, or no longer does.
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
            let [old, new] =
                [0, 1].map(|side| wait_beside(&self.destinations.routers[side], &routes[side], alert, &other));
            if is_later(old, new) {
                let text = format!(" within {}, not {}", length(new), length(old));
                return Some(
                    Effect::new(Weight::Worse, "in another group it reaches ", receiver, text).timing().beside(&other),
                );
            }
        }
        None
    }

    fn hours(&self, receiver: &str, routes: &Routes<'c>) -> Vec<Effect> {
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
        let [old, new] = &self.hours;
        let before = old.open(&routes[0]);
        let after = new.open(&routes[1]);
        let opened =
            old.gap(after.as_deref(), before.as_deref()).map(|gap| effect(Weight::Harmless, "no longer muted", gap));
        let muted = old.gap(before.as_deref(), after.as_deref()).map(|gap| effect(Weight::Worse, "muted", gap));

        // A slow route does not make up for the hours that a quick one has lost.
        let slowed = |timer: fn(&Route) -> Duration| {
            routes[0].iter().find_map(|route| {
                let mut quick = routes[1].clone();
                quick.retain(|other| Weight::of_delay(timer(route), timer(other), self.delay_max) != Weight::Worse);
                let before = old.open(&[route]);
                let after = new.open(&quick).filter(|open| !open.is_empty());
                old.gap(before.as_deref(), after.as_deref())
                    .map(|gap| effect(Weight::Worse, "left to a slower route", gap).timing())
            })
        };

        let worse = muted.or_else(|| slowed(|route| route.group_wait)).or_else(|| slowed(|route| route.group_interval));
        worse.into_iter().chain(opened).collect()
    }

    /// Records in `effects` which of `targets` are inhibited in only one of the two configurations, assuming that all
    /// `targets` and `sources` fire together.
    pub fn add_inhibition(&self, effects: &mut Effects, targets: &[Labels], sources: &[Labels]) {
        let [old, new] =
            self.configs.map(|config| rehearsal::inhibitor(config, targets.iter().chain(sources), self.now));

        for alert in targets {
            match (old.inhibited_by(alert, self.now), new.inhibited_by(alert, self.now)) {
                (None, Some((source, rule))) => {
                    let was_notified = self.destinations.reached_by(alert).values().any(|[old, _]| !old.is_empty());
                    let weight = match (was_notified, is_undelivered_alarm(alert)) {
                        (true, true) => Weight::Nobody,
                        (true, false) => Weight::Worse,
                        (false, _) => Weight::Harmless,
                    };
                    let source = new.source(source).map(|entry| entry.labels().clone()).unwrap_or_default();
                    let cause = format!("inhibited by inhibit_rules[{rule}]");
                    let exemption = explanations::lost_exemption(self.configs[0], alert, &source);
                    let [paging, _] = self.routes(alert, |side, route| self.pages(side, route));

                    let unless_paged = if paging.is_empty() { exemption.clone() } else { String::new() };
                    effects.add(alert, Effect::new(weight, "", "", &cause).beside(&source).explained(unless_paged));

                    for route in paging {
                        let explanation = exemption.clone() + &explanations::paging_route(self.configs[0], route);
                        let effect = Effect::new(Weight::Pager, LOSES_PAGER, &route.receiver, format!(" ({cause})"));
                        effects.add(alert, effect.beside(&source).explained(explanation));
                    }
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

/// Example alerts for each route, used to find alerts that may share a group. The outer key is the configuration (0 is
/// old, 1 is new) and the route's id. The inner map keeps one alert for each way in which the other configuration
/// routes these alerts to the same address (or to pagers), given as a list of route ids.
type Members<'c, 'a> = HashMap<(usize, &'c str), BTreeMap<Vec<&'c str>, &'a Labels>>;

fn members<'c, 'a>(alerts: &'a BTreeSet<Labels>, routes_of: impl Fn(&Labels) -> Vec<Routes<'c>>) -> Members<'c, 'a> {
    let mut members = Members::new();
    for alert in alerts {
        for routes in routes_of(alert) {
            for (side, route) in with_sides(&routes) {
                let others = routes[1 - side].iter().map(|other| &*other.id).collect();
                members.entry((side, &route.id)).or_default().entry(others).or_insert(alert);
            }
        }
    }
    members
}

fn ids<'c>(routes: &Routes<'c>) -> [Vec<&'c str>; 2] {
    routes.each_ref().map(|routes| routes.iter().map(|route| &*route.id).collect())
}

/// Flattens the old and the new `routes` into one sequence, each route tagged with 0 if it is old and 1 if it is new.
fn with_sides<'c>(routes: &Routes<'c>) -> impl Iterator<Item = (usize, &'c Route)> {
    routes.iter().enumerate().flat_map(|(side, routes)| routes.iter().map(move |route| (side, *route)))
}

/// Returns other alerts that may share a group with `alert` in only one of the two configurations.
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

/// Returns how long `alert` may wait for its first notification on the quickest of its `routes`, if `other` is firing
/// already. A route waits for up to `group_interval` if both alerts share a group, and else for `group_wait`.
fn wait_beside(router: &Router, routes: &[&Route], alert: &Labels, other: &Labels) -> Duration {
    let routes_of_other = router.targets(other);
    let shares_group = |route: &Route| {
        routes_of_other.iter().any(|its| its.id == route.id) && group(route, alert) == group(route, other)
    };

    let waits = routes.iter().map(|route| if shares_group(route) { route.group_interval } else { route.group_wait });
    waits.min().unwrap_or_default()
}

/// Reports if the new configuration gives `alert` another group key, which consists of the route's matchers and the
/// group labels. The notification log does not know the new key, so the reload notifies `receiver` again.
fn reload(receiver: &str, [old, new]: &Routes<'_>, alert: &Labels) -> Option<Effect> {
    let is_known =
        |route: &&Route| old.iter().any(|old| old.key == route.key && group(old, alert) == group(route, alert));
    if new.iter().all(is_known) {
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
