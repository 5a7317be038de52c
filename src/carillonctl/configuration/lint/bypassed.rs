//! Finds receivers that get no alert because a child route takes all alerts of their route. A child without matchers
//! that copies alerts to a second tool does that, even with `continue: true`.

use std::collections::HashSet;

use super::{findings::Lint, matchers::is_trivial};
use crate::{carillonctl::configuration::note::Kind, config::Route};

impl Lint<'_> {
    pub fn bypassed_receivers(&mut self) {
        let root = &self.config.route;
        let notifying = root.all_routes().into_iter().filter(|route| child_for_all(route).is_none());
        let mut skipped = notifying.map(|route| &*route.receiver).collect();
        self.bypassed_below(root, "route", &mut skipped);
    }

    /// Checks `route` and all routes below it. `skipped` has the receivers that get alerts, or have their note already.
    fn bypassed_below<'r>(&mut self, route: &'r Route, path: &str, skipped: &mut HashSet<&'r str>) {
        let name = &*route.receiver;
        if let Some((index, child)) = child_for_all(route)
            && self.config.receiver(name).is_some_and(|receiver| !receiver.integrations.is_empty())
            && skipped.insert(name)
        {
            let what = format!("the receiver {name:?} gets no alert: {path}.routes[{index}] matches all of them");
            let first = if child.continue_ { "" } else { "set continue: true there, and " };
            let advice = format!(
                "a route's receiver gets only what no child matches: \
                 {first}add a last child with this receiver and no matchers"
            );
            self.add(Kind::BypassedReceiver, &self.at(path, "receiver"), what, &advice);
        }

        for (index, child) in route.routes.iter().enumerate() {
            self.bypassed_below(child, &format!("{path}.routes[{index}]"), skipped);
        }
    }
}

/// Returns the first child of `route` that matches every alert, with its index.
fn child_for_all(route: &Route) -> Option<(usize, &Route)> {
    route.routes.iter().map(|child| &**child).enumerate().find(|(_, child)| child.matchers.iter().all(is_trivial))
}

#[cfg(test)]
mod tests {
    use super::{super::tests::notes, *};

    fn found(routes: &str) -> Vec<String> {
        let receivers = "[{name: chat, webhook_configs: &hooks [{url: 'http://h'}]}, {name: db, webhook_configs: *hooks}, \
                         {name: copy, webhook_configs: *hooks}, {name: none}]";
        let notes = notes(&format!("route: {{receiver: chat, routes: [{routes}]}}\nreceivers: {receivers}"));
        let bypassed = notes.iter().filter(|note| note.kind == Some(Kind::BypassedReceiver));
        bypassed.map(|note| format!("{}: {}", note.path, note.what)).collect()
    }

    #[test]
    fn a_receiver_behind_a_child_that_matches_every_alert_gets_a_note() {
        for routes in ["{receiver: copy, continue: true}", "{receiver: copy}", "{receiver: copy, match_re: {a: .*}}"] {
            let note = r#"route.receiver: the receiver "chat" gets no alert: route.routes[0] matches all of them"#;
            assert_eq!(found(routes), [note], "{routes}");
        }

        let team = "{receiver: db, matchers: [a=b], routes: [{receiver: none, matchers: [c=d]}, {receiver: copy}]}";
        assert_eq!(
            found(&format!("{team}, {}", team.replace("a=b", "a=c"))),
            [
                r#"route.routes[0].receiver: the receiver "db" gets no alert: route.routes[0].routes[1] matches all of them"#
            ]
        );
        assert!(Kind::BypassedReceiver.is_only_note());
    }

    #[test]
    fn a_receiver_that_gets_alerts_or_has_no_integration_gets_none() {
        for routes in [
            "{receiver: copy, continue: true}, {receiver: chat}",
            "{receiver: copy, continue: true}, {matchers: [a=b]}",
            "{receiver: copy, continue: true, matchers: [a=~.+]}",
            "{receiver: none, matchers: [a=b], routes: [{receiver: copy}]}",
        ] {
            assert_eq!(found(routes), [""; 0], "{routes}");
        }
    }
}
