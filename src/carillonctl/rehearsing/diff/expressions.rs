//! Generates label values for the example alerts of `diff`. Each value matches only some of the regular expressions on
//! its label, and so reveals how they differ.

use std::collections::{BTreeMap, BTreeSet};

use crate::{alert::matcher::Matcher, go::re2};

/// Generates, for each label with a regex other than a plain list like `a|b`, values that match different subsets of
/// the label's matchers. `sides` has the matchers of the old and the new configuration. Also returns a message for each
/// label whose expressions are too large to compare.
///
/// `compared` has the `equal` labels of inhibition rules. They get two values for each subset, so that two alerts can
/// match alike and still differ.
pub fn values<'c>(
    sides: &[Vec<&'c Matcher>; 2],
    compared: &BTreeSet<&str>,
) -> (BTreeMap<&'c str, Vec<String>>, Vec<String>) {
    let names: BTreeSet<&str> = sides.iter().flatten().filter(|it| is_pattern(it)).map(|it| it.name()).collect();

    let mut all = BTreeMap::new();
    let mut incomparable = Vec::new();
    for name in names {
        let [old, new] = sides.each_ref().map(|side| patterns(side.iter().copied().filter(|it| it.name() == name)));
        if let Some(mut values) = distinguishing(&old, &new) {
            if compared.contains(name) {
                values.extend(others_like(&values, old, new));
            }
            all.insert(name, values);
        } else {
            let changed = changed(&old, &new).join(" and ");
            incomparable.push(format!("cannot compare the expressions for the label {name}: {changed}"));
        }
    }

    (all, incomparable)
}

/// Returns example label values that tell the regular expressions in `old` and `new` apart: no two values match exactly
/// the same expressions. Returns `None` if the expressions are too large to compare.
fn distinguishing(old: &BTreeSet<String>, new: &BTreeSet<String>) -> Option<Vec<String>> {
    let all = Vec::from_iter(old.union(new).map(String::as_str));
    if let Some(values) = re2::distinguishing(&all) {
        return Some(values);
    }

    // Many expressions like `.*db.*` have too many combinations. Then only those that have changed are compared.
    let changed = changed(old, new);
    let kept = Vec::from_iter(old.intersection(new).map(|one| format!("(?:{one})"))).join("|");
    let beside_kept = re2::distinguishing(&[&changed[..], &[&*kept]].concat());
    beside_kept.or_else(|| re2::distinguishing(&changed))
}

/// Returns a second choice for each of the label `values`: a different string that matches the same regular expressions
/// in `old` and `new`, where one exists.
fn others_like(values: &[String], mut old: BTreeSet<String>, mut new: BTreeSet<String>) -> Vec<String> {
    let known = Vec::from_iter(values.iter().map(|value| regex::escape(value))).join("|");
    old.insert(known.clone());
    new.insert(known);
    distinguishing(&old, &new).unwrap_or_default()
}

fn changed<'p>(old: &'p BTreeSet<String>, new: &'p BTreeSet<String>) -> Vec<&'p str> {
    old.symmetric_difference(new).map(String::as_str).collect()
}

fn is_pattern(matcher: &Matcher) -> bool {
    matcher.op().is_regex() && matcher.literals().is_none()
}

fn patterns<'c>(matchers: impl Iterator<Item = &'c Matcher>) -> BTreeSet<String> {
    matchers.map(|it| if it.op().is_regex() { it.value().to_owned() } else { regex::escape(it.value()) }).collect()
}
