//! Warns of fallback routes that would notify nobody, and of pagers that they leave out. A fallback route is a route
//! for `NotificationUndelivered`, the alert that Carillon raises when a receiver keeps failing.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use super::findings::Lint;
use crate::{
    alert::own::{UNDELIVERED_ALERT, name_undelivered_alarm},
    carillonctl::configuration::{
        note::Kind,
        pagers::{is_outranked, looks_like_pager},
    },
    config::{Config, Route},
    pipeline::{
        Router,
        on_call::{WatchFault, Watched},
    },
};

const EMPTY_ADVICE: &str = "give it an integration that wakes somebody";
const CHAIN_ADVICE: &str = "for a second fallback, give it the matchers of the first one and a longer group_wait, \
                            and set continue: true in the first";
const UNWATCHED_ADVICE: &str = "let the route of a fallback match it too, as in receiver=~\"pager|db-pager\"";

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
        if !config.route.all_routes().iter().any(|route| name_undelivered_alarm(&route.matchers)) {
            return;
        }

        let router = Router::new(&config.route);
        let possible = Watched::possible(config, &router);
        let mut remarks = silent_fallbacks(config, &router, &possible);
        for (route, fault) in WatchFault::all(config) {
            remarks.insert(route, Remark { kind: Kind::Fallback, what: fault.to_string(), advice: fault.advice() });
        }

        if !remarks.is_empty() {
            self.add_remarks(&config.route, "route", &mut remarks);
        }
        self.unwatched_pagers(&router, &possible);
    }

    /// Adds a note for each pager among `possible` of whose failures no other receiver would hear.
    fn unwatched_pagers(&mut self, router: &Router, possible: &BTreeSet<Watched>) {
        let config = self.config;
        let places: HashMap<&str, usize> = config.receivers.iter().map(|one| &*one.name).zip(0..).collect();

        for watched @ Watched { receiver, kind } in possible {
            let is_pager = looks_like_pager(config, receiver, kind) && !is_outranked(config, receiver, kind);
            let tells_another = |route: &&Route| route.receiver != *receiver && !is_empty(config, &route.receiver);
            if is_pager
                && !router.fallbacks_of(&watched.alarm_labels(&[])).iter().any(tells_another)
                && let Some(index) = places.get(&**receiver)
            {
                let what = format!("no fallback watches the pager {receiver:?} ({kind})");
                self.add(Kind::UnwatchedPager, &format!("receivers[{index}].name"), what, UNWATCHED_ADVICE);
            }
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
fn silent_fallbacks(config: &Config, router: &Router, possible: &BTreeSet<Watched>) -> Remarks {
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
        let (what, advice) = if is_empty(config, own) {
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

fn is_empty(config: &Config, receiver: &str) -> bool {
    config.receiver(receiver).is_some_and(|receiver| receiver.integrations.is_empty())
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
    fn a_route_for_all_alerts_does_not_make_a_later_fallback_unreachable() {
        assert_eq!(remarks(Kind::UnreachableRoute, "{}, {matchers: [ALARM], receiver: sms}"), [""; 0]);
    }

    #[test]
    fn each_pager_that_a_files_fallback_leaves_out_gets_a_note() {
        for (routes, pagers) in [
            ("{receiver: sms}", &[][..]),
            ("{matchers: [ALARM, receiver=pager], receiver: sms}, {receiver: phone}", &[]),
            ("{matchers: [ALARM, receiver=~pager|sms], receiver: phone}, {receiver: sms}", &[]),
            ("{matchers: [ALARM, receiver=pager], receiver: phone}, {receiver: sms}", &["sms"]),
            ("{matchers: [ALARM], receiver: sms}, {receiver: sms}", &["sms"]),
            ("{matchers: [ALARM], receiver: nobody}, {receiver: sms}", &["pager", "sms"]),
            ("{matchers: [ALARM, integration=email], receiver: sms}", &["pager"]),
        ] {
            let notes = pagers.iter().map(|name| format!("no fallback watches the pager {name:?} (webhook)"));
            assert_eq!(remarks(Kind::UnwatchedPager, routes), notes.collect::<Vec<_>>(), "{routes}");
        }
        assert!(Kind::UnwatchedPager.is_only_note());
    }

    #[test]
    fn working_routes_get_no_warning() {
        for routes in [
            "{matchers: [ALARM, receiver=pager], receiver: sms}",
            "{matchers: [severity!=critical]}, {matchers: [ALARM], receiver: sms}",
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
            ("{matchers: [ALARM], receiver: sms}, {matchers: [ALARM], receiver: phone}", WatchFault::NotReached),
            ("{matchers: [team=db], routes: [{matchers: [ALARM], receiver: sms}]}", WatchFault::NotReached),
            ("{matchers: [ALARM, receiver=pager]}", WatchFault::SameReceiver("pager".into())),
        ] {
            assert_eq!(warnings(routes), [fault.to_string()], "{routes}");
        }
    }
}
