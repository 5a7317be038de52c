//! Explains why a changed inhibition rule keeps an alert from its pager, in the cases where the edit does not make it
//! obvious.

use crate::{
    alert::{Labels, label_set},
    config::{Config, InhibitRule, Route},
};

/// Returns a line of explanation if a rule of `old` spared `alert` only because `alert` and `source` both matched its
/// source and its target. That is how a narrower rule can inhibit more. Otherwise returns an empty string.
pub fn lost_exemption(old: &Config, alert: &Labels, source: &Labels) -> String {
    let has_spared = |rule: &InhibitRule| {
        let match_both_sides = [alert, source].iter().all(|it| rule.source.matches(it) && rule.target.matches(it));
        match_both_sides && rule.equal.iter().all(|name| alert.get(name) == source.get(name))
    };

    let Some(index) = old.inhibit_rules.iter().position(has_spared) else { return String::new() };
    format!(
        "{} now inhibits it. The old inhibit_rules[{index}] spared it, because both alerts matched both its source \
         and its target.\n",
        label_set(source)
    )
}

/// Returns a line that names the `route` by which an alert reached a pager, with advice for the case that the alert is
/// a generated one that never occurs.
pub fn paging_route(old: &Config, route: &Route) -> String {
    let path = path_to(route, &old.route).unwrap_or_default();
    let matchers = if route.matchers.is_empty() { String::new() } else { format!(" {}", route.matchers.as_written()) };
    format!(
        "It reached a pager by route{path}{matchers}. If no such alert exists, narrow the rule's target_matchers, as \
         with severity=\"warning\", or compare your real alerts with --alerts FILE.\n"
    )
}

/// Returns the path from the route `from` down to `wanted`, such as `.routes[1].routes[0]`, or `None` if `wanted` is
/// not below it.
fn path_to(wanted: &Route, from: &Route) -> Option<String> {
    if from.id == wanted.id {
        return Some(String::new());
    }

    let mut children = from.routes.iter().enumerate();
    children.find_map(|(index, child)| Some(format!(".routes[{index}]{}", path_to(wanted, child)?)))
}
