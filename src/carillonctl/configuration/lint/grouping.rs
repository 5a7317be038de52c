//! Finds routes to a paging service that have no `group_by`, so that all their alerts share one incident.

use super::findings::Lint;
use crate::{carillonctl::configuration::note::Kind, config::Route};

/// The kinds of integration whose service keeps one incident for each group key.
const WITH_INCIDENTS: [&str; 4] = ["pagerduty", "opsgenie", "victorops", "incidentio"];

impl Lint<'_> {
    /// Adds a note for `route` and each route below it that leads to a paging service without setting or inheriting
    /// `group_by`. An explicit `group_by: []` counts as set.
    pub fn ungrouped_pagers(&mut self, route: &Route, parent: Option<&Route>, path: &str) {
        let is_set = self.lines.contains_key(&*format!("{path}.group_by"));
        if is_set || route.group_by_all || !route.group_by.is_empty() {
            return;
        }

        let mut integrations = self.config.receiver(&route.receiver).into_iter().flat_map(|one| &one.integrations);
        let is_pager = integrations.any(|integration| WITH_INCIDENTS.contains(&integration.kind));
        let is_noted_above = parent.is_some_and(|parent| parent.receiver == route.receiver && keeps_alerts(parent));
        if is_pager && keeps_alerts(route) && !is_noted_above {
            let what = format!(
                "without group_by, all alerts of this route share one incident of {:?}, so a later one may call nobody",
                &*route.receiver
            );
            let advice = "set group_by, for example to [alertname], or to [] if one incident is what you want";
            self.add(Kind::UngroupedPager, path, what, advice);
        }

        for (index, child) in route.routes.iter().enumerate() {
            self.ungrouped_pagers(child, Some(route), &format!("{path}.routes[{index}]"));
        }
    }
}

/// Whether an alert can end at `route`, which is the case unless a child without matchers takes all alerts.
fn keeps_alerts(route: &Route) -> bool {
    route.routes.iter().all(|child| !child.matchers.is_empty())
}

#[cfg(test)]
mod tests {
    use super::{super::tests::notes, *};

    fn noted_routes(route: &str) -> Vec<String> {
        let receivers = "[{name: pager, pagerduty_configs: [{routing_key: k}]}, {name: hook, webhook_configs: [{url: 'http://x/'}]}]";
        let notes = notes(&format!("route: {{{route}}}\nreceivers: {receivers}"));
        notes.into_iter().filter(|note| note.kind == Some(Kind::UngroupedPager)).map(|note| note.path).collect()
    }

    #[test]
    fn a_route_to_a_pager_gets_one_note_unless_it_has_or_inherits_a_group_by() {
        for (route, noted) in [
            ("receiver: pager, routes: [{matchers: [a=b]}]", &["route"][..]),
            ("receiver: hook, routes: [{receiver: pager, group_by: [a]}, {receiver: pager}]", &["route.routes[1]"]),
            ("receiver: hook", &[]),
            ("receiver: pager, routes: [{group_by: [a]}]", &[]),
            ("receiver: pager, group_by: []", &[]),
            ("receiver: hook, group_by: ['...'], routes: [{receiver: pager}]", &[]),
        ] {
            assert_eq!(noted_routes(route), noted, "{route}");
        }
        assert!(Kind::UngroupedPager.is_only_note());
    }
}
