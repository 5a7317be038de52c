//! Warns of fallback routes that would notify nobody. A fallback route is a route for `NotificationUndelivered`, the
//! alert that Carillon raises when a receiver keeps failing.

use std::{collections::HashMap, sync::Arc};

use super::findings::Lint;
use crate::{
    alert::own::UNDELIVERED_ALERT,
    carillonctl::configuration::note::Kind,
    config::{Config, Route},
    pipeline::{
        Router,
        on_call::{WatchFault, Watched},
    },
};

const EMPTY_ADVICE: &str = "give it an integration that wakes somebody";
const CHAIN_ADVICE: &str = "for a second fallback, give it the matchers of the first one and a longer group_wait, \
                            and set continue: true in the first";

/// A warning about one route, with advice.
struct Remark {
    kind: Kind,
    what: String,
    advice: &'static str,
}

/// The warnings about routes for `NotificationUndelivered`, by route id.
type Remarks = HashMap<Arc<str>, Remark>;

impl Lint<'_> {
    pub fn fallback_routes(&mut self) {
        let config = self.config;
        let mut remarks = silent_fallbacks(config);
        for (route, fault) in WatchFault::all(config) {
            remarks.insert(route, Remark { kind: Kind::Fallback, what: fault.to_string(), advice: fault.advice() });
        }

        if !remarks.is_empty() {
            self.add_remarks(&config.route, "route", &mut remarks);
        }
    }

    fn add_remarks(&mut self, route: &Route, path: &str, remarks: &mut Remarks) {
        if let Some(Remark { kind, what, advice }) = remarks.remove(&route.id) {
            self.add(kind, path, what, advice);
        }
        for (index, child) in route.routes.iter().enumerate() {
            self.add_remarks(child, &format!("{path}.routes[{index}]"), remarks);
        }
    }
}

/// Warns of routes that would notify nobody of `NotificationUndelivered`, the alert that Carillon raises when a
/// receiver keeps failing. Either the route's receiver has no integration, or the route matches only failures to
/// deliver `NotificationUndelivered` itself, for which no further alert is raised.
fn silent_fallbacks(config: &Config) -> Remarks {
    let router = Router::new(&config.route);
    let possible = Watched::possible(config, &router);

    // For each fallback route, one integration that it watches, preferably one that gets ordinary alerts.
    let mut watching: HashMap<&str, (&Route, Watched)> = HashMap::new();
    for watched in Watched::candidates(&config.route, &config.receivers) {
        for route in router.fallbacks_of(&watched.alarm_labels(&[])) {
            if possible.contains(&watched) || !watching.contains_key(&*route.id) {
                watching.insert(&route.id, (route, watched.clone()));
            }
        }
    }

    let mut remarks = Remarks::new();
    for (route, watched) in watching.into_values() {
        let own = &*route.receiver;
        let (what, advice) = if config.receiver(own).is_some_and(|receiver| receiver.integrations.is_empty()) {
            (format!("the fallback {own:?} has no integration, so it tells nobody"), EMPTY_ADVICE)
        } else if !possible.contains(&watched) && *watched.receiver != *own {
            let first = &*watched.receiver;
            (
                format!("{own:?} is not told when the fallback {first:?} cannot deliver {UNDELIVERED_ALERT}"),
                CHAIN_ADVICE,
            )
        } else {
            continue;
        };
        remarks.insert(route.id.clone(), Remark { kind: Kind::SilentFallback, what, advice });
    }
    remarks
}

#[cfg(test)]
mod tests {
    use super::{super::tests::notes, *};

    /// Returns the messages of this `kind` for `routes`, in which `ALARM` stands for
    /// `alertname=NotificationUndelivered`.
    fn remarks(kind: Kind, routes: &str) -> Vec<String> {
        let routes = routes.replace("ALARM", "alertname=NotificationUndelivered");
        let hook = "webhook_configs: [{url: 'http://127.0.0.1/'}]";
        let file = format!(
            "route: {{receiver: pager, routes: [{routes}]}}\n\
             receivers: [{{name: pager, {hook}}}, {{name: sms, {hook}}}, {{name: phone, {hook}}}, {{name: nobody}}]"
        );
        notes(&file).into_iter().filter(|note| note.kind == Some(kind)).map(|note| note.what).collect()
    }

    fn warnings(routes: &str) -> Vec<String> {
        remarks(Kind::Fallback, routes)
    }

    #[test]
    fn a_chain_and_a_fallback_without_an_integration_get_a_note() {
        let first = "matchers: [ALARM, receiver=pager], receiver: sms";
        let chain = format!("{{{first}}}, {{matchers: [ALARM, receiver=sms], receiver: phone}}");
        let empty = "{matchers: [ALARM], receiver: nobody}";

        for (routes, note) in [
            (&*chain, r#""phone" is not told when the fallback "sms" cannot deliver NotificationUndelivered"#),
            (empty, r#"the fallback "nobody" has no integration, so it tells nobody"#),
        ] {
            assert_eq!(remarks(Kind::SilentFallback, routes), [note]);
            assert_eq!(warnings(routes), [""; 0]);
        }
        assert!(Kind::SilentFallback.is_only_note());
    }

    #[test]
    fn two_fallbacks_that_work_get_no_note() {
        for routes in [
            "{matchers: [ALARM], receiver: sms}",
            "{matchers: [ALARM], receiver: sms, continue: true}, {matchers: [ALARM], receiver: phone}",
            "{matchers: [ALARM, receiver=pager], receiver: sms}, {matchers: [ALARM, receiver=sms], receiver: pager}, {receiver: sms}",
            "{matchers: [ALARM, receiver=pager], receiver: sms}, {matchers: [ALARM], receiver: phone}, {receiver: sms}",
        ] {
            assert_eq!(remarks(Kind::SilentFallback, routes), [""; 0], "{routes}");
        }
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
