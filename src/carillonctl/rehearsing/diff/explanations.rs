//! Says why a new inhibition costs a page, where the edit does not show it.

use crate::{
    alert::{Labels, label_set},
    config::{Config, InhibitRule, Route},
};

/// A line if an old rule has spared `alert` only because both alerts match both of its sides, or else nothing. That is
/// how a narrower rule can inhibit more.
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

/// A line that names the route by which the alert was paged, and the remedies if `diff` has made that alert up.
pub fn paging_route(old: &Config, route: &Route) -> String {
    let path = path_to(route, &old.route).unwrap_or_default();
    let matchers = if route.matchers.is_empty() { String::new() } else { format!(" {}", route.matchers.as_written()) };
    format!(
        "It reached a pager by route{path}{matchers}. If no such alert exists, narrow the rule's target_matchers, as \
         with severity=\"warning\", or compare your real alerts with --alerts FILE.\n"
    )
}

/// Such as `.routes[1].routes[0]`.
fn path_to(wanted: &Route, from: &Route) -> Option<String> {
    if from.id == wanted.id {
        return Some(String::new());
    }

    let mut children = from.routes.iter().enumerate();
    children.find_map(|(index, child)| Some(format!(".routes[{index}]{}", path_to(wanted, child)?)))
}
