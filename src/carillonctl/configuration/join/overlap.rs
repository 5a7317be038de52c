//! Searches for an alert that two routes share, or that a rule mutes inside or outside a route. All searches draw on
//! one budget, so that the time stays linear even if no index tells the teams apart.

use std::{collections::BTreeSet, rc::Rc};

use crate::{
    alert::{Labels, matcher::Matcher},
    carillonctl::configuration::{
        lint::contradiction::Contradiction,
        search::{
            expressions,
            inhibitions::{GaveUp, Rule},
            space::AlertSpace,
        },
    },
    config::InhibitRule,
};

/// The budget at the start, and what each route and rule adds to it. The unit is one comparison of plain values.
const BUDGET: usize = 2_000_000;
const BUDGET_PER_CHECK: usize = 300;
/// The cost of a search, and of one that reaches its limits.
const SEARCH_COST: usize = 100;
const FAILED_SEARCH_COST: usize = 20_000;

/// An example alert, or `None` if there is provably none.
pub type Example = Result<Option<Labels>, GaveUp>;

pub struct Search {
    budget: usize,
}

impl Search {
    pub fn new() -> Self {
        Search { budget: BUDGET }
    }

    /// Begins the check of a route or a rule, which may always make a few searches.
    pub fn begin_check(&mut self) {
        self.budget += BUDGET_PER_CHECK;
    }

    pub fn is_exhausted(&self) -> bool {
        self.budget == 0
    }

    /// Searches for an alert that matches both lists.
    pub fn shared(&mut self, one: &[Matcher], other: &[Matcher]) -> Example {
        if self.exclude_each_other(one, other) {
            return Ok(None);
        }

        let both = [one, other].concat();
        let (space, incomparable) = self.space(both.iter());
        let set = space.matching(&both);
        if space.first(&set).is_some() {
            return Ok(Some(space.alert(&set)));
        }

        // Any one label is enough to keep two routes apart.
        let comparable = Vec::from_iter(both.iter().filter(|it| !incomparable.contains(it.name())).cloned());
        if space.first(&space.matching(&comparable)).is_none() { Ok(None) } else { Err(GaveUp) }
    }

    /// Searches for an alert that `rule` can mute, and that matches `route`.
    pub fn muted_inside(&mut self, rule: &InhibitRule, route: &[Matcher]) -> Example {
        if matches!(self.shared(&targets(rule), route), Ok(None)) {
            return Ok(None);
        }
        self.muted(rule, route, None)
    }

    /// Searches for an alert that `rule` can mute, and that does not match `route`.
    pub fn muted_outside(&mut self, rule: &InhibitRule, route: &[Matcher]) -> Example {
        let targets = targets(rule);
        if route.iter().all(|condition| targets.iter().any(|given| given.implies(condition))) {
            return Ok(None);
        }
        self.muted(rule, &[], Some(route))
    }

    fn muted(&mut self, rule: &InhibitRule, inside: &[Matcher], outside: Option<&[Matcher]>) -> Example {
        let matchers = rule.source.iter().chain(rule.target.iter()).chain(inside).chain(outside.unwrap_or_default());
        let (space, incomparable) = self.space(matchers);
        let avoided = Vec::from_iter(outside.map(|matchers| Rc::new(space.matching(matchers))));

        match Rule::of(rule, &space).find(&space, &[], &space.matching(inside), &avoided)? {
            Some((target, _)) => Ok(Some(space.alert(&target))),
            None if incomparable.is_empty() => Ok(None),
            None => Err(GaveUp),
        }
    }

    fn exclude_each_other(&mut self, one: &[Matcher], other: &[Matcher]) -> bool {
        self.budget = self.budget.saturating_sub(1);
        Contradiction::among(one.iter().chain(other)).is_some()
    }

    /// Returns the alerts that tell `matchers` apart, and the labels for which some may be missing.
    fn space<'m>(&mut self, matchers: impl Iterator<Item = &'m Matcher>) -> (AlertSpace<'m>, BTreeSet<&'m str>) {
        let matchers = Vec::from_iter(matchers);
        let (values, incomparable) = expressions::all_values(&matchers);

        let cost = if incomparable.is_empty() { SEARCH_COST } else { FAILED_SEARCH_COST };
        self.budget = self.budget.saturating_sub(cost);
        (AlertSpace::of(&matchers, &values, &BTreeSet::new()), incomparable)
    }
}

/// Returns the matchers that each alert muted by `rule` satisfies: the target's, and the source's on labels in `equal`.
pub fn targets(rule: &InhibitRule) -> Vec<Matcher> {
    let passed_on = rule.source.iter().filter(|matcher| rule.equal.iter().any(|name| name == matcher.name()));
    rule.target.iter().chain(passed_on).cloned().collect()
}
