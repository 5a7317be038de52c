//! Searches for a pair of alerts that shows the effect of a changed inhibition rule: the rule lets one alert inhibit
//! the other, and no rule of the other configuration does.

use std::{collections::BTreeSet, rc::Rc};

use super::space::{AlertSet, AlertSpace, STEPS_MAX};
use crate::config::InhibitRule;

/// A target alert, and a source alert that may inhibit it.
pub type Pair = (AlertSet, AlertSet);

/// The error of a search for an inhibiting pair of alerts that reached its step limit. Such a pair may exist although
/// none was found.
pub struct GaveUp;

/// An inhibition rule whose source and target matchers are converted to the sets of alerts that they match.
pub struct Rule {
    target: AlertSet,
    source: AlertSet,
    /// The labels of the rule's `equal` list, as indexes into `AlertSpace::labels`.
    equal: BTreeSet<usize>,
}

/// A set of (target, source) pairs of alerts. It combines each of `targets` with each of `sources`, provided that the
/// two alerts agree in the labels `same` and differ in the labels `different`.
#[derive(Clone)]
struct Pairs {
    targets: AlertSet,
    sources: AlertSet,
    same: BTreeSet<usize>,
    different: BTreeSet<usize>,
}

impl Rule {
    pub fn of(rule: &InhibitRule, space: &AlertSpace<'_>) -> Self {
        let is_equal = |at: &usize| rule.equal.iter().any(|name| name == space.labels[*at].name);
        Rule {
            target: space.matching(&rule.target),
            source: space.matching(&rule.source),
            equal: (0..space.labels.len()).filter(is_equal).collect(),
        }
    }

    /// Searches for a target and a source alert such that this rule inhibits the target and none of the rules `others`
    /// does. The target must be in the set `within`, and in none of the sets `taken`.
    pub fn find(
        &self,
        space: &AlertSpace<'_>,
        others: &[Rule],
        within: &AlertSet,
        taken: &[Rc<AlertSet>],
    ) -> Result<Option<Pair>, GaveUp> {
        let mut open = self.inhibited(space, within);
        open.reverse();

        for _ in 0..STEPS_MAX {
            let Some(pairs) = open.pop() else { return Ok(None) };
            let Some(pair) = pairs.first(space) else { continue };

            let routes = taken.iter().filter(|taken| pair.0.is_within(taken));
            let around_routes = routes.map(|taken| pairs.outside(space, taken, &pairs.sources));
            let rules = others.iter().filter(|other| other.inhibits(space, &pair));
            let around_rules = rules.map(|other| other.spared(space, &pairs));

            // Splitting by the conflict that leaves the fewest subsets ends a hopeless search soonest.
            match around_routes.chain(around_rules).min_by_key(Vec::len) {
                Some(smaller) => open.extend(smaller.into_iter().rev()),
                None => return Ok(Some(pair)),
            }
        }

        Err(GaveUp)
    }

    fn inhibits(&self, space: &AlertSpace<'_>, (target, source): &Pair) -> bool {
        let is_equal = |at: &usize| target.values(&space.labels[*at]).eq(source.values(&space.labels[*at]));
        let matches = target.is_within(&self.target) && source.is_within(&self.source);
        let both_match_both_sides = target.is_within(&self.source) && source.is_within(&self.target);

        matches && !both_match_both_sides && self.equal.iter().all(is_equal)
    }

    /// Returns the (target, source) pairs of alerts in which this rule inhibits the target, for targets in `within`.
    /// Two alerts that both match the rule's source and target do not inhibit each other.
    fn inhibited(&self, space: &AlertSpace<'_>, within: &AlertSet) -> Vec<Pairs> {
        let matching = Pairs {
            targets: self.target.and(within),
            sources: self.source.clone(),
            same: self.equal.clone(),
            different: BTreeSet::new(),
        };
        matching.outside(space, &self.source, &self.target)
    }

    /// Returns those of the (target, source) `pairs` of alerts in which this rule does not inhibit the target, as
    /// disjoint, non-empty subsets.
    fn spared(&self, space: &AlertSpace<'_>, pairs: &Pairs) -> Vec<Pairs> {
        let mut parts = pairs.outside(space, &self.target, &self.source);

        let mut rest = pairs.inside(&self.target, &self.source);
        for label in &self.equal {
            let mut part = rest.clone();
            part.different.insert(*label);
            parts.push(part);
            rest.same.insert(*label);
        }
        parts.push(rest.inside(&self.source, &self.target));

        parts.retain(|part| part.first(space).is_some());
        parts
    }
}

impl Pairs {
    /// Returns one example of a target and a source alert from this set of pairs, or `None` if the set is empty.
    fn first(&self, space: &AlertSpace<'_>) -> Option<Pair> {
        if !self.same.is_disjoint(&self.different) {
            return None;
        }

        let mut targets = self.targets.clone();
        let mut sources = self.sources.clone();
        for label in self.same.iter().map(|at| &space.labels[*at]) {
            targets = targets.keep(label, |value| self.sources.allows(label, value));
            sources = sources.keep(label, |value| self.targets.allows(label, value));
        }

        for label in self.different.iter().map(|at| &space.labels[*at]) {
            let with_other = |own: usize| Some((own, self.sources.values(label).find(|other| *other != own)?));
            let (own, other) = self.targets.values(label).find_map(with_other)?;
            targets = targets.keep(label, |value| value == own);
            sources = sources.keep(label, |value| value == other);
        }

        Some((space.first(&targets)?, space.first(&sources)?))
    }

    /// Returns the subset of pairs whose target is in `targets` and whose source is in `sources`.
    fn inside(&self, targets: &AlertSet, sources: &AlertSet) -> Pairs {
        Pairs { targets: self.targets.and(targets), sources: self.sources.and(sources), ..self.clone() }
    }

    /// Returns the pairs whose target is not in `targets` or whose source is not in `sources`, as disjoint, non-empty
    /// subsets.
    fn outside(&self, space: &AlertSpace<'_>, targets: &AlertSet, sources: &AlertSet) -> Vec<Pairs> {
        let mut parts = Vec::new();
        for others in space.without(&self.targets, targets) {
            parts.push(self.inside(&others, &self.sources));
        }
        for others in space.without(&self.sources, sources) {
            parts.push(self.inside(targets, &others));
        }

        parts.retain(|part| part.first(space).is_some());
        parts
    }
}
