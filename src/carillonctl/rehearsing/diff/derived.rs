//! Makes up the alerts that show how two configurations differ.
//!
//! For each route it searches an alert that gets there, and one that gets to no route of the other file that is as
//! good. For each changed inhibition rule it draws pairs of alerts.

use std::{
    cell::Cell,
    collections::{BTreeSet, HashSet},
    rc::Rc,
    time::Duration,
};

use super::{
    expressions,
    hours::intervals_of,
    pagers::Pagers,
    space::{Label, Set, Space},
};
use crate::{
    alert::Labels,
    base::random::Random,
    carillonctl::rehearsing::effects::notifies,
    config::{Config, InhibitRule, Route},
};

/// Limit of alerts, and of pairs of them.
const ALERTS_MAX: usize = 50_000;
/// Sets that one search may look at.
const STEPS_MAX: usize = 20_000;
/// Pairs for each value that an inhibition rule names.
const DRAWS: usize = 24;

#[derive(Default)]
pub struct Derived {
    pub alerts: BTreeSet<Labels>,
    /// An alert that may be inhibited, and the one that may inhibit it.
    pub pairs: BTreeSet<(Labels, Labels)>,
    /// A limit was reached, so a difference may be missing.
    pub is_cut_short: bool,
    /// A sentence for each label whose expressions could not be compared.
    pub incomparable: Vec<String>,
}

/// The alerts that a route notifies of.
struct Way<'c> {
    route: &'c Route,
    /// The alerts that match the route and those above it.
    matching: Rc<Set>,
    /// Those that an earlier route or a child takes away.
    taken: Vec<Rc<Set>>,
}

struct Search<'c> {
    space: Space<'c>,
    gave_up: Cell<bool>,
}

impl Derived {
    pub fn of(configs: [&Config; 2], pagers: &Pagers, delay_max: Duration) -> Self {
        let rules = || configs.into_iter().flat_map(|config| &config.inhibit_rules);
        let matchers = configs.map(|config| {
            let of_routes = config.route.all_routes().into_iter().flat_map(|route| route.matchers.iter());
            let of_rules = config.inhibit_rules.iter().flat_map(|rule| rule.source.iter().chain(rule.target.iter()));
            Vec::from_iter(of_routes.chain(of_rules))
        });
        let (further, incomparable) = expressions::values(&matchers);

        let space = Space::of(&matchers.concat(), &further, rules().flat_map(|rule| &rule.equal).map(String::as_str));
        let search = Search { space, gave_up: Cell::new(false) };
        let ways = configs.map(|config| search.ways(&config.route, &Rc::new(search.space.matching(&[])), &[]));

        let mut derived = Derived { incomparable, ..Derived::default() };
        for (own, other) in [(0, 1), (1, 0)] {
            for way in &ways[own] {
                let mut found = search.examples(way);
                found.extend(search.differences(way, &ways[other], [configs[own], configs[other]], delay_max));
                let room = ALERTS_MAX.saturating_sub(derived.alerts.len());
                derived.alerts.extend(found.iter().map(|set| search.space.alert(set)).take(room));
            }
        }

        derived.alerts.extend(search.losses(&ways, |side, route| notifies(configs[side], route)));
        derived.alerts.extend(search.losses(&ways, |side, route| pagers.has(configs, side, &route.receiver)));

        let notified: Vec<&Way<'_>> = ways[0].iter().filter(|way| notifies(configs[0], way.route)).collect();
        for rule in rules().filter(|rule| !configs.iter().all(|config| has_rule(config, rule))) {
            let room = ALERTS_MAX.saturating_sub(derived.pairs.len());
            derived.pairs.extend(search.pairs(rule, &rules().collect::<Vec<_>>(), &notified).into_iter().take(room));
        }

        derived.is_cut_short = search.gave_up.get() || derived.alerts.len().max(derived.pairs.len()) >= ALERTS_MAX;
        derived
    }
}

fn has_rule(config: &Config, rule: &InhibitRule) -> bool {
    let is_same = |other: &InhibitRule| {
        (&*other.source, &*other.target, &other.equal) == (&*rule.source, &*rule.target, &rule.equal)
    };
    config.inhibit_rules.iter().any(is_same)
}

impl Way<'_> {
    fn has(&self, alert: &Set) -> bool {
        alert.is_within(&self.matching) && !self.taken.iter().any(|taken| alert.is_within(taken))
    }
}

impl Search<'_> {
    /// The ways of a route and of all below it. `before` is what earlier routes take.
    fn ways<'c>(&self, route: &'c Route, matching: &Rc<Set>, before: &[Rc<Set>]) -> Vec<Way<'c>> {
        let mut before: Vec<_> =
            before.iter().filter(|set| self.space.first(&set.and(matching)).is_some()).cloned().collect();

        let mut all = Vec::new();
        let mut taken = before.clone();
        for child in &route.routes {
            let own = Rc::new(self.space.matching(&child.matchers).and(matching));
            all.extend(self.ways(child, &own, &before));
            if !child.continue_ {
                before.push(Rc::clone(&own));
            }
            taken.push(own);
        }

        all.push(Way { route, matching: Rc::clone(matching), taken });
        all
    }

    /// An alert of `within` that takes this way and none of `avoided`.
    fn find(&self, way: &Way<'_>, within: &Set, avoided: &[&Way<'_>]) -> Option<Set> {
        let mut open = vec![within.and(&way.matching)];
        for _ in 0..STEPS_MAX {
            let set = open.pop()?;
            let Some(alert) = self.space.first(&set) else { continue };

            let outside =
                way.taken.iter().filter(|taken| alert.is_within(taken)).map(|taken| self.space.without(&set, taken));
            let around = avoided.iter().filter(|other| other.has(&alert)).map(|other| {
                let known: HashSet<&Rc<Set>> = way.taken.iter().collect();
                let taken = other.taken.iter().filter(|taken| !known.contains(taken)).map(|taken| set.and(taken));
                taken.chain(self.space.without(&set, &other.matching)).collect()
            });

            // The obstacle with the fewest ways around it ends a hopeless search soonest.
            match outside.chain(around).min_by_key(Vec::len) {
                Some(smaller) => open.extend(smaller),
                None => return Some(alert),
            }
        }

        self.gave_up.set(true);
        None
    }

    /// An alert that takes the way, and one for each value that its route names.
    fn examples(&self, way: &Way<'_>) -> Vec<Set> {
        let mut sets = vec![(*way.matching).clone()];
        for label in &self.space.labels {
            let named = way.route.matchers.iter().flat_map(|matcher| label.named_by(matcher));
            sets.extend(named.map(|value| (*way.matching).clone().keep(label, |each| each == value)));
        }

        sets.iter().filter_map(|set| self.find(way, set, &[])).collect()
    }

    /// For each respect, an alert of the way for which `others` have no equal way to the same receiver.
    fn differences(&self, way: &Way<'_>, others: &[Way<'_>], configs: [&Config; 2], delay_max: Duration) -> Vec<Set> {
        let own = way.route;
        let hours = intervals_of(configs[0], way.route);
        let waits = |other: &Route| other.group_wait <= own.group_wait.saturating_add(delay_max);
        let flushes = |other: &Route| other.group_interval <= own.group_interval.saturating_add(delay_max);
        let is_open = |other: &Route| [&hours, &[Vec::new(), Vec::new()]].contains(&&intervals_of(configs[1], other));
        let groups = |other: &Route| other.group_by_all == own.group_by_all && other.group_by == own.group_by;

        let respects: [&dyn Fn(&Route) -> bool; 8] = [
            &|_| true,
            &waits,
            &flushes,
            &is_open,
            &|other| waits(other) && flushes(other) && is_open(other),
            &groups,
            &|other| other.repeat_interval <= own.repeat_interval,
            &|other| other.key == own.key,
        ];

        let others = || others.iter().enumerate().filter(|(_, other)| other.route.receiver == own.receiver);
        let mut tried = HashSet::new();
        let mut found = Vec::new();
        for is_equal in respects {
            let (indexes, equal): (Vec<_>, Vec<_>) = others().filter(|(_, other)| is_equal(other.route)).unzip();
            if tried.insert(indexes) {
                found.extend(self.find(way, &way.matching, &equal));
            }
        }
        found
    }

    /// For each old way that `counts`, an alert that takes no such way in the new file.
    fn losses(&self, ways: &[Vec<Way<'_>>; 2], counts: impl Fn(usize, &Route) -> bool) -> Vec<Labels> {
        let [old, new] = [0, 1].map(|side| Vec::from_iter(ways[side].iter().filter(|way| counts(side, way.route))));
        let lost = old.iter().filter_map(|way| self.find(way, &way.matching, &new));
        lost.map(|set| self.space.alert(&set)).collect()
    }

    /// The values of labels that may decide whether one of the rules applies.
    fn choices(&self, rules: &[&InhibitRule]) -> Vec<(&Label<'_>, usize)> {
        let space = &self.space;

        let mut choices = Vec::new();
        for label in &space.labels {
            let matchers = rules.iter().flat_map(|rule| rule.source.iter().chain(rule.target.iter()));
            let mut values: BTreeSet<usize> = matchers.flat_map(|matcher| label.named_by(matcher)).collect();

            let must_be_equal = rules.iter().any(|rule| rule.equal.iter().any(|name| name == label.name));
            if !values.is_empty() || must_be_equal {
                values.extend(&label.further);
                // The last values are those that no matcher names.
                values.extend(space.matching(&[]).values(label).collect::<Vec<_>>().into_iter().rev().take(2));
            }

            choices.extend(values.into_iter().map(|value| (label, value)));
        }
        choices
    }

    /// Targets of the rule that somebody is notified of, each with a source. Both vary in all that any of `rules` looks
    /// at.
    fn pairs(&self, rule: &InhibitRule, rules: &[&InhibitRule], ways: &[&Way<'_>]) -> Vec<(Labels, Labels)> {
        let space = &self.space;
        let random = Random::seeded(0);
        let draw = |count: usize| usize::try_from(random.next_u64() % count.max(1) as u64).unwrap_or_default();

        let equal = || space.labels.iter().filter(|label| rule.equal.iter().any(|name| name == label.name));
        let sources = space.matching(&rule.source);
        let targets = equal()
            .fold(space.matching(&rule.target), |set, label| set.keep(label, |value| sources.allows(label, value)));
        let ways: Vec<_> = ways.iter().filter(|way| self.find(way, &targets, &[]).is_some()).collect();
        let choices = self.choices(rules);

        // The set narrowed to the choice `first` and to `more` others, as far as it allows them.
        let narrowed = |mut set: Set, first: Option<usize>, more: usize| {
            let drawn =
                first.into_iter().chain((0..more).map(|_| draw(choices.len()))).filter_map(|at| choices.get(at));
            for &(label, value) in drawn {
                if set.allows(label, value) {
                    set = set.keep(label, |each| each == value);
                }
            }
            set
        };

        let pair = |round: usize| {
            // Each choice has its rounds, and goes to the target and to the source in turn.
            let choice = round / DRAWS;
            let turn = round % DRAWS;
            let is_for_target = turn.is_multiple_of(2);

            let way = ways.get(draw(ways.len()))?;
            let target = narrowed(targets.and(&way.matching), is_for_target.then_some(choice), turn / 4);
            let target = self.find(way, &target, &[])?;

            let source =
                equal().fold(sources.clone(), |set, label| set.keep(label, |value| target.allows(label, value)));
            let source = narrowed(source, (!is_for_target).then_some(choice), turn / 4);
            let source = space.first(&source)?;
            Some((space.alert(&target), space.alert(&source)))
        };

        (0..(choices.len() + 1) * DRAWS).filter_map(pair).collect()
    }
}
