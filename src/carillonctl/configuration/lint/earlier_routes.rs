//! Finds routes that are unreachable because an earlier sibling takes all their alerts.

use std::collections::HashMap;

use super::matchers::is_trivial;
use crate::{alert::matcher::Matcher, config::Route};

/// An index of the sibling routes without `continue` seen so far. An alert that matches one of them reaches no later
/// sibling.
#[derive(Default)]
pub struct EarlierRoutes<'r> {
    all: Vec<EarlierRoute<'r>>,
    /// The earlier sibling routes, as ascending indexes into `all`, looked up by their matchers' label names and
    /// values. This avoids comparing each route with all earlier ones. A route is listed only for its rarest matcher.
    by_key: HashMap<IndexKey<'r>, Vec<usize>>,
}

/// A lookup key for finding the earlier sibling routes that might take all alerts of a later route. Keys are made from
/// matchers, and only routes that share a key are compared in full.
#[derive(PartialEq, Eq, Hash)]
enum IndexKey<'r> {
    Nothing,
    /// A key for looking up earlier routes by a matcher's label name and value. A regex of plain alternatives, such as
    /// `x=~"a|b"`, has one such key for each alternative.
    Text(&'r str, &'r str),
    /// The key, by label name, for earlier routes whose matcher has no fixed list of values, such as `x=~"a.*"`. A
    /// later route looks it up if its own matcher has such a list, as `x="a"` and `x=~"a|b"` do.
    Literals(&'r str),
}

/// Returns the hash map keys under which to store a route that has the matcher `condition`. A later route with an equal
/// or stricter matcher will look up at least one of these keys, and so find the stored route.
fn index_keys(condition: &Matcher) -> Vec<IndexKey<'_>> {
    let name = condition.name();
    match condition.literals() {
        Some(values) => values.iter().map(|value| IndexKey::Text(name, value)).collect(),
        None => vec![IndexKey::Text(name, condition.value()), IndexKey::Literals(name)],
    }
}

struct EarlierRoute<'r> {
    index: usize,
    conditions: Vec<&'r Matcher>,
}

impl<'r> EarlierRoutes<'r> {
    pub fn add(&mut self, index: usize, route: &'r Route) {
        let conditions: Vec<&Matcher> = route.matchers.iter().filter(|matcher| !is_trivial(matcher)).collect();

        let rarest = conditions
            .iter()
            .copied()
            .map(index_keys)
            .min_by_key(|index_keys| index_keys.first().and_then(|key| self.by_key.get(key)).map_or(0, Vec::len));
        for key in rarest.unwrap_or_else(|| vec![IndexKey::Nothing]) {
            self.by_key.entry(key).or_default().push(self.all.len());
        }
        self.all.push(EarlierRoute { index, conditions });
    }

    /// Returns the index of the first earlier route that takes all alerts of `later`. That is the case if each of the
    /// earlier route's matchers is implied by a matcher of `later`.
    pub fn first_for(&self, later: &'r Route) -> Option<usize> {
        let covers = |candidate: &&EarlierRoute| {
            let is_implied = |condition: &&Matcher| later.matchers.iter().any(|given| given.implies(condition));
            candidate.conditions.iter().all(is_implied)
        };

        let mut index_keys = vec![IndexKey::Nothing];
        for given in later.matchers.iter() {
            let name = given.name();
            if let Some(values) = given.literals() {
                index_keys.push(IndexKey::Literals(name));
                index_keys.extend(values.iter().map(|value| IndexKey::Text(name, value)));
            } else {
                index_keys.push(IndexKey::Text(name, given.value()));
            }
        }

        let filed = index_keys.iter().filter_map(|key| self.by_key.get(key));
        let firsts = filed.filter_map(|routes| routes.iter().filter_map(|at| self.all.get(*at)).find(covers));
        firsts.map(|candidate| candidate.index).min()
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::tests::{END, load},
        *,
    };

    proptest::proptest! {
        #[test]
        fn the_index_finds_the_same_route_as_a_linear_search(
            lists in proptest::collection::vec(r"('[ab](=|!=|=~|!~)(1|2|1\|2|1\.\*)',){0,3}", 1..12),
        ) {
            let routes: Vec<String> = lists.iter().map(|list| format!("{{matchers: [{list}]}}")).collect();
            let text = format!("route: {{receiver: r, routes: [{}]}}\n{END}", routes.join(", "));
            let loaded = load(&text);

            let mut earlier = EarlierRoutes::default();
            for (index, route) in loaded.config.route.routes.iter().enumerate() {
                let is_implied = |condition: &&Matcher| {
                    route.matchers.iter().any(|given| given.implies(condition))
                };
                let expected = earlier.all.iter().position(|each| each.conditions.iter().all(is_implied));
                proptest::prop_assert_eq!(earlier.first_for(route), expected);
                earlier.add(index, route);
            }
        }
    }
}
