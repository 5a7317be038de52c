//! Represents sets of alerts as bit sets, precisely enough for the matchers of two configurations.
//!
//! Each label gets a finite list of values: the values that matchers name, and a few that none does. An [`AlertSet`]
//! allows some values of each label, and contains every combination of them.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    ops::Range,
};

use crate::{
    alert::{Labels, matcher::Matcher, own::UNDELIVERED_ALERT},
    go::re2,
};

/// The maximum number of candidate sets of alerts that one search for an example alert examines before it gives up.
pub const STEPS_MAX: usize = 20_000;

/// A set of alerts, with one bit for each value of each label that says whether the value is allowed.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct AlertSet(Vec<u64>);

pub struct Label<'c> {
    pub name: &'c str,
    /// The values that this label can have in generated example alerts, in order of preference.
    values: Vec<String>,
    words: Range<usize>,
}

/// All example alerts that `diff` can generate. Each label gets a few candidate values, and every combination of these
/// values is one alert.
pub struct AlertSpace<'c> {
    pub labels: Vec<Label<'c>>,
    everything: AlertSet,
}

impl AlertSet {
    pub fn and(&self, other: &AlertSet) -> AlertSet {
        AlertSet(self.0.iter().zip(&other.0).map(|(own, other)| own & other).collect())
    }

    pub fn is_within(&self, other: &AlertSet) -> bool {
        self.0.iter().zip(&other.0).all(|(own, other)| own & !other == 0)
    }

    /// Returns the indexes of the values of `label` that this set allows.
    pub fn values(&self, label: &Label<'_>) -> impl Iterator<Item = usize> {
        (0..label.values.len()).filter(|value| self.allows(label, *value))
    }

    pub fn allows(&self, label: &Label<'_>, value: usize) -> bool {
        self.0[label.words.start + value / 64] >> (value % 64) & 1 == 1
    }

    /// Restricts the set to the values of `label` for whose index `wanted` is true.
    pub fn keep(mut self, label: &Label<'_>, wanted: impl Fn(usize) -> bool) -> AlertSet {
        for value in (0..label.values.len()).filter(|value| !wanted(*value)) {
            self.0[label.words.start + value / 64] &= !(1 << (value % 64));
        }
        self
    }
}

impl Label<'_> {
    /// Returns the indexes, among this label's possible values, of the values that `matcher` mentions. For a regular
    /// expression these are example matches.
    pub fn named_by(&self, matcher: &Matcher) -> Vec<usize> {
        let named = if matcher.name() == self.name { named(matcher) } else { Vec::new() };
        named.iter().filter_map(|value| self.values.iter().position(|known| known == value)).collect()
    }
}

impl<'c> AlertSpace<'c> {
    /// Chooses the labels and label values that example alerts can have, starting with those that `matchers` mention.
    ///
    /// `further` has extra candidate values for each label. A candidate is skipped if a chosen value already satisfies
    /// the same matchers. The labels in `compared`, the `equal` labels of inhibition rules, may have two such values.
    pub fn of(matchers: &[&'c Matcher], further: &BTreeMap<&str, Vec<String>>, compared: &BTreeSet<&'c str>) -> Self {
        let mut by_name: BTreeMap<&str, Vec<String>> =
            compared.iter().copied().chain(["alertname"]).map(|name| (name, Vec::new())).collect();
        for matcher in matchers {
            by_name.entry(matcher.name()).or_default().extend(named(matcher));
        }

        let mut labels = Vec::new();
        let mut words = Vec::new();
        for (name, named) in by_name {
            let further = further.get(name).map(Vec::as_slice).unwrap_or_default();
            let alike_max = if compared.contains(name) { 2 } else { 1 };
            let values = values_of(name, named, further, alike_max, matchers);

            let start = words.len();
            words.extend(values.chunks(64).map(|some| u64::MAX >> (64 - some.len())));
            labels.push(Label { name, values, words: start..words.len() });
        }

        AlertSpace { labels, everything: AlertSet(words) }
    }

    pub fn matching(&self, matchers: &[Matcher]) -> AlertSet {
        let mut set = self.everything.clone();
        for label in &self.labels {
            for matcher in matchers.iter().filter(|matcher| matcher.name() == label.name) {
                set = set.keep(label, |value| matcher.matches_value(&label.values[value]));
            }
        }
        set
    }

    /// Returns one alert of `set`, as a set with only the first allowed value of each label. `None` if `set` is empty.
    pub fn first(&self, set: &AlertSet) -> Option<AlertSet> {
        let mut one = vec![0; set.0.len()];
        for label in &self.labels {
            let at = label.words.clone().find(|at| set.0[*at] != 0)?;
            one[at] = 1 << set.0[at].trailing_zeros();
        }
        Some(AlertSet(one))
    }

    /// Returns the difference of `set` and `other`, as a list of disjoint sets.
    pub fn without(&self, set: &AlertSet, other: &AlertSet) -> Vec<AlertSet> {
        let mut parts = Vec::new();
        let mut rest = set.clone();

        for label in &self.labels {
            let has_values_outside = label.words.clone().any(|at| set.0[at] & !other.0[at] != 0);
            if !has_values_outside {
                continue;
            }

            let mut part = rest.clone();
            for at in label.words.clone() {
                part.0[at] &= !other.0[at];
                rest.0[at] &= other.0[at];
            }
            parts.push(part);
        }

        parts
    }

    /// Returns the labels of one example alert from `set`. An alert must have a label, so if it would have none, it
    /// gets one that no matcher mentions.
    pub fn alert(&self, set: &AlertSet) -> Labels {
        let pairs =
            self.labels.iter().filter_map(|label| Some((label.name, &*label.values[set.values(label).next()?])));
        let labels: Labels = pairs.filter(|(_, value)| !value.is_empty()).collect();
        if !labels.is_empty() {
            return labels;
        }

        let mut unnamed = "example".to_owned();
        while self.labels.iter().any(|label| label.name == unnamed) {
            unnamed.push('_');
        }
        [(&*unnamed, "other")].into_iter().collect()
    }
}

/// Returns the values that the label `name` can have in example alerts: a default, the values `named` by matchers, some
/// of `further`, and a few that no matcher mentions. A value of `further` is skipped if `alike_max` values already
/// satisfy the same matchers.
fn values_of(
    name: &str,
    named: Vec<String>,
    further: &[String],
    alike_max: usize,
    matchers: &[&Matcher],
) -> Vec<String> {
    let example = if name == "alertname" { "Example" } else { "" };
    let unnamed = ["other", "another", ""].map(str::to_owned);

    let mut values = vec![example.to_owned()];
    values.extend(named);
    if !further.is_empty() {
        let own = || matchers.iter().filter(|matcher| matcher.name() == name);
        let met = |value: &String| Vec::from_iter(own().map(|matcher| matcher.matches_value(value)));

        let mut known: HashMap<Vec<bool>, HashSet<String>> = HashMap::new();
        for value in values.iter().chain(&unnamed) {
            known.entry(met(value)).or_default().insert(value.clone());
        }

        for value in further {
            let alike = known.entry(met(value)).or_default();
            if alike.len() < alike_max && alike.insert(value.clone()) {
                values.push(value.clone());
            }
        }
    }
    values.extend(unnamed);
    // Carillon's own alert has only a few labels, so it cannot stand for the other alerts of a matcher.
    values.sort_by_key(|value| value == UNDELIVERED_ALERT);

    let mut seen = HashSet::new();
    values.retain(|value| seen.insert(value.clone()));
    values
}

fn named(matcher: &Matcher) -> Vec<String> {
    match matcher.literals() {
        Some(literals) => literals.iter().map(str::to_owned).collect(),
        None if matcher.op().is_regex() => re2::examples(matcher.value()),
        None => vec![matcher.value().to_owned()],
    }
}
