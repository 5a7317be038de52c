//! Warns of routes for `NotificationUndelivered` that wake nobody.

use std::{collections::HashMap, sync::Arc};

use super::findings::Lint;
use crate::{carillonctl::configuration::note::Kind, config::Route, pipeline::on_call::WatchFault};

impl Lint<'_> {
    pub fn fallback_routes(&mut self) {
        let config = self.config;
        let faults: HashMap<_, _> = WatchFault::all(config).into_iter().collect();
        if !faults.is_empty() {
            self.watch_faults(&config.route, "route", &faults);
        }
    }

    fn watch_faults(&mut self, route: &Route, path: &str, faults: &HashMap<Arc<str>, WatchFault>) {
        if let Some(fault) = faults.get(&route.id) {
            self.add(Kind::Fallback, path, fault.to_string(), fault.advice());
        }
        for (index, child) in route.routes.iter().enumerate() {
            self.watch_faults(child, &format!("{path}.routes[{index}]"), faults);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::tests::notes, *};

    /// `ALARM` stands for the matcher of the name.
    fn warnings(routes: &str) -> Vec<String> {
        let routes = routes.replace("ALARM", "alertname=NotificationUndelivered");
        let hook = "webhook_configs: [{url: 'http://127.0.0.1/'}]";
        let file = format!(
            "route: {{receiver: pager, routes: [{routes}]}}\n\
             receivers: [{{name: pager, {hook}}}, {{name: sms, {hook}}}, {{name: nobody}}]"
        );
        notes(&file).into_iter().filter(|note| note.kind == Some(Kind::Fallback)).map(|note| note.what).collect()
    }

    #[test]
    fn working_routes_get_no_warning() {
        for routes in [
            "{matchers: [ALARM, receiver=pager], receiver: sms}",
            "{matchers: [severity=critical]}, {matchers: [ALARM], receiver: sms}",
            "{matchers: [ALARM], routes: [{matchers: [receiver=pager, integration=webhook], receiver: sms}]}",
            "{matchers: [ALARM, receiver=sms], receiver: nobody}, {matchers: [ALARM], receiver: sms}",
        ] {
            assert_eq!(warnings(routes), [""; 0], "{routes}");
        }
    }

    #[test]
    fn a_route_that_wakes_nobody_is_reported() {
        for (routes, fault) in [
            ("{matchers: [ALARM, receiver=pagr], receiver: sms}", WatchFault::NoReceiver),
            ("{matchers: [ALARM, receiver=nobody], receiver: sms}", WatchFault::NoReceiver),
            ("{matchers: [ALARM, severity=critical], receiver: sms}", WatchFault::NoReceiver),
            ("{matchers: [severity!=info]}, {matchers: [ALARM], receiver: sms}", WatchFault::NotReached),
            ("{matchers: [team=db], routes: [{matchers: [ALARM], receiver: sms}]}", WatchFault::NotReached),
            ("{matchers: [ALARM, receiver=pager]}", WatchFault::SameReceiver("pager".into())),
        ] {
            assert_eq!(warnings(routes), [fault.to_string()], "{routes}");
        }
    }
}
