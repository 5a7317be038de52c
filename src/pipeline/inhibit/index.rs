//! Finds the inhibition rules that may match a label set.

use std::collections::HashMap;

use crate::alert::{
    Labels,
    matcher::{Literals, Matcher},
};

/// Narrows down which inhibition rules can match an alert, on either their source or their target side. Each rule is
/// indexed under the label values that one of its matchers accepts. A rule with no matcher that accepts a fixed set of
/// values has to be tried for every alert.
#[derive(Debug, Default)]
pub(super) struct Index {
    by_name: Vec<(Box<str>, ByValue)>,
    /// The positions, ascending, of the inhibition rules that cannot be indexed by a label value, and so have to be
    /// tried for every alert.
    unindexed: Vec<usize>,
}

/// An index of inhibition rules for one label name. It maps a label value to the positions, ascending, of the rules
/// that may match an alert with that value.
type ByValue = HashMap<Box<str>, Vec<usize>>;

impl Index {
    pub(super) fn new<'a>(rules: impl Iterator<Item = &'a [Matcher]>) -> Self {
        let rules: Vec<&[Matcher]> = rules.collect();
        let rule_counts = count_rules(&rules);

        let mut index = Index::default();
        for (number, matchers) in rules.iter().enumerate() {
            match matchers.iter().filter(|m| requirement(m).is_some()).min_by_key(|m| cost(m, &rule_counts)) {
                Some(matcher) => index.add(matcher, number),
                None => index.unindexed.push(number),
            }
        }
        index
    }

    fn add(&mut self, matcher: &Matcher, rule: usize) {
        let position = self.by_name.iter().position(|(name, _)| **name == *matcher.name()).unwrap_or_else(|| {
            self.by_name.push((matcher.name().into(), ByValue::new()));
            self.by_name.len() - 1
        });

        let Some((_, values)) = self.by_name.get_mut(position) else { return };
        for value in requirement(matcher).into_iter().flat_map(Literals::iter) {
            values.entry(value.into()).or_default().push(rule);
        }
    }

    /// The number of rules that may match `labels`.
    pub(super) fn count(&self, labels: &Labels) -> usize {
        let lists = self.by_name.iter().filter_map(|(name, values)| values.get(labels.get(name).unwrap_or("")));
        self.unindexed.len() + lists.map(Vec::len).sum::<usize>()
    }

    /// Calls `visit` with every rule that may match `labels`, in ascending order, until it returns false.
    pub(super) fn for_each(&self, labels: &Labels, mut visit: impl FnMut(usize) -> bool) {
        let mut lists: Vec<&[usize]> = Vec::with_capacity(self.by_name.len() + 1);
        for (name, values) in &self.by_name {
            lists.extend(values.get(labels.get(name).unwrap_or("")).map(Vec::as_slice));
        }
        lists.push(&self.unindexed);

        // A rule is in only one of these lists, so merging them visits each rule once, in order.
        while let Some(list) = lists.iter_mut().filter(|list| !list.is_empty()).min_by_key(|list| list[0]) {
            let rule = list[0];
            *list = &list[1..];
            if !visit(rule) {
                return;
            }
        }
    }
}

/// Returns the values that `matcher` accepts; `None` unless they are a fixed set.
fn requirement(matcher: &Matcher) -> Option<Literals<'_>> {
    matcher.literals()
}

/// Counts how many inhibition rules accept each pair of label name and value. Only matchers that accept a fixed set of
/// values count. The result is used to index each rule by its most selective matcher.
fn count_rules<'a>(rules: &[&'a [Matcher]]) -> HashMap<(&'a str, &'a str), usize> {
    let mut rule_counts = HashMap::new();
    for matcher in rules.iter().flat_map(|matchers| matchers.iter()) {
        for value in requirement(matcher).into_iter().flat_map(Literals::iter) {
            *rule_counts.entry((matcher.name(), value)).or_default() += 1;
        }
    }
    rule_counts
}

/// Rates how badly `matcher` would serve as the index key of an inhibition rule; lower is better. The cost is the
/// number of rules that accept the matcher's most common value, according to `rule_counts`. A lookup of that value
/// might have to try them all.
fn cost(matcher: &Matcher, rule_counts: &HashMap<(&str, &str), usize>) -> usize {
    requirement(matcher)
        .into_iter()
        .flat_map(Literals::iter)
        .map(|value| rule_counts.get(&(matcher.name(), value)).copied().unwrap_or(0))
        .max()
        .unwrap_or(0)
}
