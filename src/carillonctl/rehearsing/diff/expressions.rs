//! The label values that only some of the regular expressions on a label match.

use std::collections::{BTreeMap, BTreeSet};

use crate::{alert::matcher::Matcher, go::re2};

/// For each label, values that tell its matchers apart. The second part names the changed expressions that are too
/// large.
pub fn values<'c>(sides: &[Vec<&'c Matcher>; 2]) -> (BTreeMap<&'c str, Vec<String>>, Vec<String>) {
    let names: BTreeSet<&str> = sides.iter().flatten().filter(|it| is_pattern(it)).map(|it| it.name()).collect();
    let mut all = BTreeMap::new();
    let mut incomparable = Vec::new();
    for name in names {
        let [old, new] = sides.each_ref().map(|side| patterns(side.iter().copied().filter(|it| it.name() == name)));
        let together = re2::distinguishing(&Vec::from_iter(old.union(&new).map(String::as_str)));
        // Many expressions like `.*db.*` have too many combinations. Then only those that have changed are compared.
        let changed = Vec::from_iter(old.symmetric_difference(&new).map(String::as_str));
        let alone = || -> Option<Vec<String>> {
            let kept = Vec::from_iter(old.intersection(&new).map(|one| format!("(?:{one})"))).join("|");
            let beside_kept = re2::distinguishing(&[&changed[..], &[&*kept]].concat());
            beside_kept.or_else(|| re2::distinguishing(&changed))
        };
        match together.or_else(alone) {
            Some(values) => _ = all.insert(name, values),
            None => incomparable
                .push(format!("cannot compare the expressions for the label {name}: {}", changed.join(" and "))),
        }
    }
    (all, incomparable)
}

fn is_pattern(matcher: &Matcher) -> bool {
    matcher.op().is_regex() && matcher.literals().is_none()
}

fn patterns<'c>(matchers: impl Iterator<Item = &'c Matcher>) -> BTreeSet<String> {
    matchers.map(|it| if it.op().is_regex() { it.value().to_owned() } else { regex::escape(it.value()) }).collect()
}
