//! Extra explanations that `diff` prints when a changed inhibition rule newly inhibits an alert, and the edit does not
//! make the reason obvious.

use crate::{
    alert::{Labels, label_set},
    config::{Config, InhibitRule, Route},
};

/// Explains a surprising new inhibition of `alert` by `source`. Two alerts that both match a rule's source and target
/// matchers do not inhibit each other, so narrowing the rule can make it inhibit more. Returns an empty string if no
/// rule of the `old` configuration exempted the two alerts in this way.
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

/// Returns a line for the output of `diff` that names the `route` through which a newly inhibited alert used to page
/// somebody. The alert may be a generated example, so the line also advises what to do if no such alert exists.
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
