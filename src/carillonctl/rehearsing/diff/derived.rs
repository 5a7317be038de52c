//! Makes up alerts from the matchers of two configurations, so that every route and inhibition rule is met by some.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::{
    alert::{Labels, matcher::Matcher},
    config::{Config, InhibitRule, Route},
    go::re2,
};

/// Limit of alerts, and of pairs of them.
pub const ALERTS_MAX: usize = 50_000;

/// The matchers of a route and of those above it.
struct Path<'c> {
    matchers: Vec<&'c Matcher>,
    route: &'c Route,
    /// The key of the route before it.
    after: &'c str,
}

pub struct Derived {
    pub alerts: BTreeSet<Labels>,
    /// An alert that may be inhibited, and the one that may inhibit it.
    pub pairs: BTreeSet<(Labels, Labels)>,
}

impl Derived {
    pub fn of(old: &Config, new: &Config) -> Self {
        let both = [old, new].map(|config| {
            let mut all = Vec::new();
            walk(&config.route, &[], "", &mut all);
            all
        });
        let all = || both.iter().flatten();
        let mut derived = Derived { alerts: BTreeSet::new(), pairs: BTreeSet::new() };
        for path in all() {
            derived.add_around(&path.matchers, &path.route.matchers);
        }
        // Order and `continue` show only with an alert that two routes match.
        let places = both.each_ref().map(|paths| paths.iter().map(Path::place).collect::<HashSet<_>>());
        for moved in all().filter(|path| places.iter().any(|places| !places.contains(&path.place()))) {
            let room = ALERTS_MAX.saturating_sub(derived.alerts.len());
            derived.alerts.extend(all().filter_map(|other| solve(&[&moved.matchers, &other.matchers])).take(room));
        }
        let is_in = |config: &Config, rule: &InhibitRule| {
            let same = |other: &InhibitRule| {
                (&*other.source, &*other.target, &other.equal) == (&*rule.source, &*rule.target, &rule.equal)
            };
            config.inhibit_rules.iter().any(same)
        };
        for rule in
            old.inhibit_rules.iter().chain(&new.inhibit_rules).filter(|rule| !is_in(old, rule) || !is_in(new, rule))
        {
            all().for_each(|path| derived.add_pairs(rule, &path.matchers));
        }
        derived
    }

    pub fn is_cut_short(&self) -> bool {
        self.alerts.len().max(self.pairs.len()) >= ALERTS_MAX
    }

    /// An alert that all `matchers` match, and one for each other value that `own` tell apart.
    fn add_around(&mut self, matchers: &[&Matcher], own: &[Matcher]) {
        let Some(base) = solve(&[matchers]) else { return };
        let room = ALERTS_MAX.saturating_sub(self.alerts.len());
        self.alerts.extend(variants(base, own).take(room));
    }

    fn add_pairs(&mut self, rule: &InhibitRule, path: &[&Matcher]) {
        let (target, source): (Vec<_>, Vec<_>) = (rule.target.iter().collect(), rule.source.iter().collect());
        let shared: Vec<_> =
            source.iter().copied().filter(|each| rule.equal.iter().any(|name| name == each.name())).collect();
        let (Some(target), Some(source)) = (solve(&[path, &target, &shared]), solve(&[&source])) else { return };
        for target in variants(target, &rule.target) {
            let equal = |source: Labels, name: &String| with(&source, name, target.get(name).unwrap_or(""));
            for source in variants(rule.equal.iter().fold(source.clone(), equal), &rule.source) {
                // With a label that differs, a name that was removed from `equal` shows.
                let unequal = rule.equal.iter().map(|name| with(&source, name, "other"));
                let room = ALERTS_MAX.saturating_sub(self.pairs.len());
                self.pairs.extend(unequal.chain([source.clone()]).map(|source| (target.clone(), source)).take(room));
            }
        }
    }
}

impl Path<'_> {
    fn place(&self) -> (&str, &str, bool) {
        (&self.route.key, self.after, self.route.continue_)
    }
}

fn walk<'c>(route: &'c Route, above: &[&'c Matcher], after: &'c str, all: &mut Vec<Path<'c>>) {
    let matchers: Vec<&Matcher> = above.iter().copied().chain(route.matchers.iter()).collect();
    all.push(Path { matchers: matchers.clone(), route, after });
    let mut after = "";
    for child in &route.routes {
        walk(child, &matchers, after, all);
        after = &child.key;
    }
}

/// The values that a matcher names.
fn values(matcher: &Matcher) -> Vec<String> {
    match matcher.literals() {
        Some(literals) => literals.iter().map(str::to_owned).collect(),
        None if matcher.op().is_regex() => re2::examples(matcher.value()),
        None => vec![matcher.value().to_owned()],
    }
}

/// Labels that all matchers match, if such are found.
fn solve(lists: &[&[&Matcher]]) -> Option<Labels> {
    let mut by_name: BTreeMap<&str, Vec<&Matcher>> = BTreeMap::from([("alertname", Vec::new())]);
    lists.iter().copied().flatten().for_each(|matcher| by_name.entry(matcher.name()).or_default().push(matcher));
    let mut labels = Vec::new();
    for (name, matchers) in by_name {
        let named = matchers.iter().filter(|matcher| matcher.op().is_equal()).flat_map(|matcher| values(matcher));
        let others = [if name == "alertname" { "Example" } else { "" }, "", "other"].map(str::to_owned);
        let value = named.chain(others).find(|value| matchers.iter().all(|matcher| matcher.matches_value(value)))?;
        labels.extend(Some((name, value)).filter(|(_, value)| !value.is_empty()));
    }
    Some(Labels::from_pairs(labels)).filter(|labels| !labels.is_empty())
}

fn variants(base: Labels, matchers: &[Matcher]) -> impl Iterator<Item = Labels> {
    let mut all = Vec::new();
    for matcher in matchers {
        all.extend(values(matcher).iter().map(|value| with(&base, matcher.name(), value)));
    }
    std::iter::once(base).chain(all).filter(|labels| !labels.is_empty())
}

fn with(labels: &Labels, name: &str, value: &str) -> Labels {
    labels
        .iter()
        .filter(|(other, _)| *other != name)
        .chain([(name, value)])
        .filter(|(_, value)| !value.is_empty())
        .collect()
}
