//! Searches two alerts of which the second inhibits the first by a given rule, and by no rule of the other file.

use std::{collections::BTreeSet, rc::Rc};

use super::space::{STEPS_MAX, Set, Space};
use crate::config::InhibitRule;

/// An alert that may be inhibited, and the one that may inhibit it.
pub type Pair = (Set, Set);

/// The search has reached its limit, so there may be a pair.
pub struct GaveUp;

/// An inhibition rule in the terms of a [`Space`].
pub struct Rule {
    target: Set,
    source: Set,
    /// Indexes of labels.
    equal: BTreeSet<usize>,
}

/// Each target with each source, as far as they have the `same` and `different` values for these labels.
#[derive(Clone)]
struct Pairs {
    targets: Set,
    sources: Set,
    same: BTreeSet<usize>,
    different: BTreeSet<usize>,
}

impl Rule {
    pub fn of(rule: &InhibitRule, space: &Space<'_>) -> Self {
        let is_equal = |at: &usize| rule.equal.iter().any(|name| name == space.labels[*at].name);
        Rule {
            target: space.matching(&rule.target),
            source: space.matching(&rule.source),
            equal: (0..space.labels.len()).filter(is_equal).collect(),
        }
    }

    /// A pair that this rule inhibits and none of `others` does. Its target is `within` that set, and in none of
    /// `taken`.
    pub fn find(
        &self,
        space: &Space<'_>,
        others: &[Rule],
        within: &Set,
        taken: &[Rc<Set>],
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

            // The obstacle with the fewest ways around it ends a hopeless search soonest.
            match around_routes.chain(around_rules).min_by_key(Vec::len) {
                Some(smaller) => open.extend(smaller.into_iter().rev()),
                None => return Ok(Some(pair)),
            }
        }

        Err(GaveUp)
    }

    fn inhibits(&self, space: &Space<'_>, (target, source): &Pair) -> bool {
        let is_equal = |at: &usize| target.values(&space.labels[*at]).eq(source.values(&space.labels[*at]));
        let matches = target.is_within(&self.target) && source.is_within(&self.source);
        let both_match_both_sides = target.is_within(&self.source) && source.is_within(&self.target);

        matches && !both_match_both_sides && self.equal.iter().all(is_equal)
    }

    /// The pairs that this rule inhibits. Two alerts that both match both sides do not inhibit each other.
    fn inhibited(&self, space: &Space<'_>, within: &Set) -> Vec<Pairs> {
        let matching = Pairs {
            targets: self.target.and(within),
            sources: self.source.clone(),
            same: self.equal.clone(),
            different: BTreeSet::new(),
        };
        matching.outside(space, &self.source, &self.target)
    }

    /// The parts of `pairs` that this rule does not inhibit: disjoint, and none of them empty.
    fn spared(&self, space: &Space<'_>, pairs: &Pairs) -> Vec<Pairs> {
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
    /// `None` if there is no pair.
    fn first(&self, space: &Space<'_>) -> Option<Pair> {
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

    /// Those whose target is among `targets`, and whose source is among `sources`.
    fn inside(&self, targets: &Set, sources: &Set) -> Pairs {
        Pairs { targets: self.targets.and(targets), sources: self.sources.and(sources), ..self.clone() }
    }

    /// All others, in parts that are disjoint and not empty.
    fn outside(&self, space: &Space<'_>, targets: &Set, sources: &Set) -> Vec<Pairs> {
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
