//! Generates example alerts that show how two configurations differ.
//!
//! For each route it searches for an alert that reaches the route, and for one that reaches no equally good route in
//! the other configuration. For each changed inhibition rule it searches for pairs of alerts that only this rule
//! inhibits. The alerts that a route notifies of are called its *region*.

use std::{
    cell::Cell,
    collections::{BTreeSet, HashSet},
    rc::Rc,
};

use super::{
    compare::Comparison,
    expressions,
    hours::intervals_of,
    inhibitions::{GaveUp, Pair, Rule},
    space::{AlertSet, AlertSpace, STEPS_MAX},
};
use crate::{
    alert::Labels,
    carillonctl::rehearsing::effects::notifies,
    config::{Config, InhibitRule, Route},
};

/// The maximum number of example alerts that `diff` generates. The same limit applies to the pairs of alerts that it
/// generates for inhibition rules.
const ALERTS_MAX: usize = 50_000;

#[derive(Default)]
pub struct Derived {
    pub alerts: BTreeSet<Labels>,
    /// Pairs of a target alert, and a source alert that may inhibit it.
    pub pairs: BTreeSet<(Labels, Labels)>,
    /// Whether generating example alerts hit a search or size limit, so that a difference between the configurations
    /// may have been missed.
    pub is_cut_short: bool,
    /// A message for each label whose regular expressions were too large to compare.
    pub incomparable: Vec<String>,
}

/// The set of alerts that a route sends to its own receiver: those that match it, minus those that an earlier route or
/// a child route takes.
struct Region<'c> {
    route: &'c Route,
    /// The alerts that match the route and all its ancestors.
    matching: Rc<AlertSet>,
    /// The sets of alerts that an earlier route or a child route takes instead.
    taken: Vec<Rc<AlertSet>>,
}

struct Search<'c> {
    space: AlertSpace<'c>,
    gave_up: Cell<bool>,
}

impl Derived {
    pub fn of(comparison: &Comparison<'_>) -> Self {
        let configs = comparison.configs;
        let compared = compared_labels(configs);
        let matchers = configs.map(|config| {
            let of_routes = config.route.all_routes().into_iter().flat_map(|route| route.matchers.iter());
            let of_rules = config.inhibit_rules.iter().flat_map(|rule| rule.source.iter().chain(rule.target.iter()));
            Vec::from_iter(of_routes.chain(of_rules))
        });
        let (further, incomparable) = expressions::values(&matchers, &compared);

        let space = AlertSpace::of(&matchers.concat(), &further, &compared);
        let search = Search { space, gave_up: Cell::new(false) };
        let regions = configs.map(|config| search.regions(&config.route, &Rc::new(search.space.matching(&[])), &[]));

        let mut derived = Derived { incomparable, ..Derived::default() };
        for (own, other) in [(0, 1), (1, 0)] {
            for region in &regions[own] {
                let mut found = search.examples(region);
                found.extend(search.differences(region, own, &regions[other], comparison));
                let remaining = ALERTS_MAX.saturating_sub(derived.alerts.len());
                derived.alerts.extend(found.iter().map(|set| search.space.alert(set)).take(remaining));
            }
        }

        let reaching = filter_regions(&regions, |side, route| comparison.reaches(side, route));
        let paging = filter_regions(&regions, |side, route| comparison.pages(side, route));
        let lost = [search.losses(&reaching), search.left_to_escalations(&paging, comparison)].concat();
        derived.alerts.extend(lost.iter().map(|set| search.space.alert(set)));

        let notified: Vec<&Region<'_>> =
            regions[0].iter().filter(|region| notifies(configs[0], region.route)).collect();
        for (own, other) in [(0, 1), (1, 0)] {
            let others = Vec::from_iter(configs[other].inhibit_rules.iter().map(|rule| Rule::of(rule, &search.space)));
            for rule in configs[own].inhibit_rules.iter().filter(|rule| !has_rule(configs[other], rule)) {
                let remaining = ALERTS_MAX.saturating_sub(derived.pairs.len());
                derived.pairs.extend(search.pairs(rule, &others, &notified).into_iter().take(remaining));
            }
        }

        derived.is_cut_short = search.gave_up.get() || derived.alerts.len().max(derived.pairs.len()) >= ALERTS_MAX;
        derived
    }
}

/// Returns the routes for which the predicate `count` is true, each with the set of alerts that it handles. In
/// `regions` and in the result, index 0 is the old configuration and 1 the new one. The predicate gets that index too.
fn filter_regions<'w, 'c>(
    regions: &'w [Vec<Region<'c>>; 2],
    count: impl Fn(usize, &Route) -> bool,
) -> [Vec<&'w Region<'c>>; 2] {
    [0, 1].map(|side| regions[side].iter().filter(|region| count(side, region.route)).collect())
}

/// Returns the routes of the other configuration that could replace `route`, as lists of indexes into `others`.
///
/// Each address that `route` sends to gives two lists: the routes to that address, and those of them that also send
/// "resolved". If `route` pages somebody, a further list has all routes that page.
fn counterparts(
    route: &Route,
    side: usize,
    others: &[Region<'_>],
    comparison: &Comparison<'_>,
) -> BTreeSet<Vec<usize>> {
    let destinations = comparison.destinations;
    let indexes =
        |fits: &dyn Fn(&Route) -> bool| Vec::from_iter((0..others.len()).filter(|at| fits(others[*at].route)));

    let mut lists = BTreeSet::new();
    for id in destinations.of_receiver(side, &route.receiver) {
        let sends_end = |other: &Route| {
            destinations.outlet(*id, 1 - side, &other.receiver).map(|outlet| outlet.integration.send_resolved)
        };
        lists.insert(indexes(&|other| sends_end(other).is_some()));
        lists.insert(indexes(&|other| sends_end(other) == Some(true)));
    }

    // A receiver without integrations can only be recognised by its name.
    if lists.is_empty() {
        lists.insert(indexes(&|other| other.receiver == route.receiver));
    }
    if comparison.pages(side, route) {
        lists.insert(indexes(&|other| comparison.pages(1 - side, other)));
    }
    lists
}

/// Returns the labels in the `equal` lists of the inhibition rules of both `configs`. Returns nothing if the rules are
/// unchanged.
fn compared_labels(configs: [&Config; 2]) -> BTreeSet<&str> {
    let rules = || configs.into_iter().flat_map(|config| &config.inhibit_rules);
    if rules().all(|rule| configs.iter().all(|config| has_rule(config, rule))) {
        return BTreeSet::new();
    }

    rules().flat_map(|rule| &rule.equal).map(String::as_str).collect()
}

fn has_rule(config: &Config, rule: &InhibitRule) -> bool {
    let is_same = |other: &InhibitRule| {
        (&*other.source, &*other.target, &other.equal) == (&*rule.source, &*rule.target, &rule.equal)
    };
    config.inhibit_rules.iter().any(is_same)
}

impl Region<'_> {
    fn has(&self, alert: &AlertSet) -> bool {
        alert.is_within(&self.matching) && !self.taken.iter().any(|taken| alert.is_within(taken))
    }
}

impl Search<'_> {
    /// Computes, for `route` and each route below it, the set of alerts that it sends to its own receiver. `matching`
    /// has the alerts that match `route`, and `before` the sets of alerts that earlier routes take.
    fn regions<'c>(&self, route: &'c Route, matching: &Rc<AlertSet>, before: &[Rc<AlertSet>]) -> Vec<Region<'c>> {
        let mut before: Vec<_> =
            before.iter().filter(|set| self.space.first(&set.and(matching)).is_some()).cloned().collect();

        let mut all = Vec::new();
        let mut taken = before.clone();
        for child in &route.routes {
            let own = Rc::new(self.space.matching(&child.matchers).and(matching));
            all.extend(self.regions(child, &own, &before));
            if !child.continue_ {
                before.push(Rc::clone(&own));
            }
            taken.push(own);
        }

        all.push(Region { route, matching: Rc::clone(matching), taken });
        all
    }

    /// Searches the set `within` for an alert that takes one route (`region`) but none of certain other routes
    /// (`avoided`). Returns `None` if there is no such alert. If the search hits its step limit, it sets `gave_up` and
    /// returns `None` too.
    fn find(&self, region: &Region<'_>, within: &AlertSet, avoided: &[&Region<'_>]) -> Option<AlertSet> {
        let mut open = vec![within.and(&region.matching)];
        for _ in 0..STEPS_MAX {
            let set = open.pop()?;
            let Some(alert) = self.space.first(&set) else { continue };

            let outside =
                region.taken.iter().filter(|taken| alert.is_within(taken)).map(|taken| self.space.without(&set, taken));
            let around = avoided.iter().filter(|other| other.has(&alert)).map(|other| {
                let known: HashSet<&Rc<AlertSet>> = region.taken.iter().collect();
                let taken = other.taken.iter().filter(|taken| !known.contains(taken)).map(|taken| set.and(taken));
                taken.chain(self.space.without(&set, &other.matching)).collect()
            });

            // Splitting by the conflict that leaves the fewest subsets ends a hopeless search soonest.
            match outside.chain(around).min_by_key(Vec::len) {
                Some(smaller) => open.extend(smaller),
                None => return Some(alert),
            }
        }

        self.gave_up.set(true);
        None
    }

    /// Returns an example alert that takes the route of `region`, and one more for each label value that the route's
    /// matchers name.
    fn examples(&self, region: &Region<'_>) -> Vec<AlertSet> {
        let mut sets = vec![(*region.matching).clone()];
        for label in &self.space.labels {
            let named = region.route.matchers.iter().flat_map(|matcher| label.named_by(matcher));
            sets.extend(named.map(|value| (*region.matching).clone().keep(label, |each| each == value)));
        }

        sets.iter().filter_map(|set| self.find(region, set, &[])).collect()
    }

    /// Searches for example alerts of one route (`region`) that the other configuration treats differently: they do not
    /// reach the same address there, or only with longer timers, other time intervals, other grouping or the like.
    /// `others` are the routes of that configuration. Each of these aspects gets its own search.
    fn differences(
        &self,
        region: &Region<'_>,
        side: usize,
        others: &[Region<'_>],
        comparison: &Comparison<'_>,
    ) -> Vec<AlertSet> {
        let configs = [side, 1 - side].map(|side| comparison.configs[side]);
        let delay_max = comparison.delay_max;

        let own = region.route;
        let hours = intervals_of(configs[0], region.route);
        let waits = |other: &Route| other.group_wait <= own.group_wait.saturating_add(delay_max);
        let flushes = |other: &Route| other.group_interval <= own.group_interval.saturating_add(delay_max);
        let is_open = |other: &Route| [&hours, &[Vec::new(), Vec::new()]].contains(&&intervals_of(configs[1], other));
        let groups = |other: &Route| other.group_by_all == own.group_by_all && other.group_by == own.group_by;

        let respects: [&dyn Fn(&Route) -> bool; 9] = [
            &|_| true,
            &waits,
            &flushes,
            &is_open,
            &|other| waits(other) && flushes(other) && is_open(other),
            &groups,
            &|other| other.repeat_interval <= own.repeat_interval,
            &|other| other.key == own.key,
            &|other| other.labels == own.labels,
        ];

        let mut tried = HashSet::new();
        let mut found = Vec::new();
        for indexes in counterparts(own, side, others, comparison) {
            for is_equal in respects {
                let indexes: Vec<usize> = indexes.iter().copied().filter(|at| is_equal(others[*at].route)).collect();
                let equal: Vec<_> = indexes.iter().map(|at| &others[*at]).collect();
                if tried.insert(indexes) {
                    found.extend(self.find(region, &region.matching, &equal));
                }
            }
        }
        found
    }

    /// For each route in `old`, searches for an alert that takes this route but none of the routes in `new`. Returns
    /// the alerts found.
    fn losses(&self, [old, new]: &[Vec<&Region<'_>>; 2]) -> Vec<AlertSet> {
        old.iter().filter_map(|region| self.find(region, &region.matching, new)).collect()
    }

    /// Searches for alerts that lose their first page with the new configuration, so that at most a later escalation is
    /// left. `old` and `new` are each configuration's routes that page, with the sets of alerts that they handle.
    fn left_to_escalations(&self, [old, new]: &[Vec<&Region<'_>>; 2], comparison: &Comparison<'_>) -> Vec<AlertSet> {
        let pagers = |side, region: &Region<'_>| comparison.pagers.of_receiver(side, &region.route.receiver);

        let mut found = Vec::new();
        for region in old {
            let wait = region.route.group_wait;
            let own = pagers(0, region);
            let quicker = old.iter().filter(|other| other.route.group_wait < wait);
            let as_good =
                new.iter().filter(|other| other.route.group_wait <= wait || !own.is_disjoint(&pagers(1, other)));
            let avoided: Vec<_> = quicker.chain(as_good).copied().collect();

            let Some(alert) = self.find(region, &region.matching, &avoided) else { continue };
            found.push(alert);

            // That alert may have got a new pager, so each escalation is tried too.
            let slower = old.iter().filter(|other| other.route.group_wait > wait);
            found.extend(slower.filter_map(|other| self.find(region, &other.matching, &avoided)));
        }
        found
    }

    /// Searches for example pairs of a target and a source alert in which `rule` inhibits the target, and no inhibition
    /// rule in `others` does. For each route in `regions`, it looks for one pair whose target takes that route.
    fn pairs(&self, rule: &InhibitRule, others: &[Rule], regions: &[&Region<'_>]) -> Vec<(Labels, Labels)> {
        let space = &self.space;
        let rule = Rule::of(rule, space);

        // For a rule that is only reworded or narrowed, one search over all alerts is enough.
        if matches!(rule.find(space, others, &space.matching(&[]), &[]), Ok(None)) {
            return Vec::new();
        }

        let of_region = |region: &Region<'_>| -> Option<Pair> {
            rule.find(space, others, &region.matching, &region.taken).unwrap_or_else(|GaveUp| {
                self.gave_up.set(true);
                None
            })
        };
        let pairs = regions.iter().copied().filter_map(of_region);
        pairs.map(|(target, source)| (space.alert(&target), space.alert(&source))).collect()
    }
}
