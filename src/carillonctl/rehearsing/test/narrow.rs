//! Cuts a configuration down to the routes that the alerts of one test take. Each test starts a node, which would
//! otherwise build every route and receiver of the file again.
//!
//! The result routes these alerts as the whole tree does: every route that one of them matched on its way is kept, in
//! the same order and with the same id.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use crate::{
    alert::{Labels, own::UNDELIVERED_ALERT},
    config::{Config, Loaded, Route},
    pipeline::{Router, on_call::Expectations},
};

/// A configuration, prepared to be cut down many times. A route is known by its index in the [`Router`].
pub struct Narrower {
    whole: Loaded,
    router: Router,
    expectations: Expectations,
    /// Each route without its children, and the index of its parent.
    nodes: Vec<(Route, Option<usize>)>,
    /// The routes by key and receiver. Those with both in common share their entries in the notification log, and the
    /// dispatcher treats a route differently if it has such a twin.
    twins: HashMap<(Arc<str>, Arc<str>), Vec<usize>>,
}

impl Narrower {
    pub fn new(whole: Loaded) -> Self {
        let root = &whole.config.route;
        let mut nodes = Vec::new();
        flatten(root, None, &mut nodes);

        let mut twins: HashMap<_, Vec<usize>> = HashMap::new();
        for (index, (route, _)) in nodes.iter().enumerate() {
            twins.entry(name_of(route)).or_default().push(index);
        }

        Narrower { router: Router::new(root), expectations: Expectations::of(root), nodes, twins, whole }
    }

    /// Returns a configuration that treats `alerts` as the whole one does. [`Config::receiver`] still finds every
    /// receiver in it.
    pub fn for_alerts(&self, alerts: &[Labels]) -> Loaded {
        let Some(route) = self.routes_of(alerts).and_then(|kept| self.tree_of(&kept)) else {
            return self.whole.clone();
        };

        let whole = &self.whole.config;
        let names = BTreeSet::from_iter(route.used_receivers());
        let receivers = names.into_iter().filter_map(|name| whole.receiver(name).cloned()).collect();

        let routes = route.all_routes();
        let names = routes.iter().flat_map(|one| one.mute_time_intervals.iter().chain(&one.active_time_intervals));
        let intervals = names.filter_map(|name| Some((name.clone(), Arc::clone(whole.time_intervals.get(name)?))));
        let time_intervals = intervals.collect();

        let config = Config {
            global: whole.global.clone(),
            route,
            inhibit_rules: whole.inhibit_rules.clone(),
            receivers,
            receivers_by_name: Arc::clone(&whole.receivers_by_name),
            templates: whole.templates.clone(),
            time_intervals,
            tracing: None,
            event_recorder: None,
        };
        Loaded { config: Arc::new(config), ..self.whole.clone() }
    }

    /// Returns the routes that `alerts` take, with their twins and the routes above them. Returns `None` if an alert
    /// needs the whole tree, because it can raise a further alert, or is routed by rules of its own.
    fn routes_of(&self, alerts: &[Labels]) -> Option<BTreeSet<usize>> {
        let mut taken = BTreeSet::new();
        for labels in alerts {
            if self.expectations.alarm_labels(labels).is_some() || labels.get("alertname") == Some(UNDELIVERED_ALERT) {
                return None;
            }
            taken.extend(self.router.walk(labels).into_iter().map(|index| index.0 as usize));
        }

        let mut kept = BTreeSet::new();
        for index in taken {
            for twin in &self.twins[&name_of(&self.nodes[index].0)] {
                kept.extend(std::iter::successors(Some(*twin), |index| self.nodes[*index].1));
            }
        }
        Some(kept)
    }

    /// Builds the tree of the routes `kept`. Returns `None` if there are none.
    fn tree_of(&self, kept: &BTreeSet<usize>) -> Option<Arc<Route>> {
        // Going backwards, a route's children are complete before it is reached.
        let mut children: HashMap<Option<usize>, Vec<Arc<Route>>> = HashMap::new();
        for index in kept.iter().rev() {
            let (route, parent) = &self.nodes[*index];
            let mut routes = children.remove(&Some(*index)).unwrap_or_default();
            routes.reverse();
            children.entry(*parent).or_default().push(Arc::new(Route { routes, ..route.clone() }));
        }
        children.remove(&None)?.pop()
    }
}

/// Appends `route` and all below it to `nodes`, in the depth-first order by which the [`Router`] numbers them.
fn flatten(route: &Route, parent: Option<usize>, nodes: &mut Vec<(Route, Option<usize>)>) {
    let index = nodes.len();
    nodes.push((Route { routes: Vec::new(), ..route.clone() }, parent));
    for child in &route.routes {
        flatten(child, Some(index), nodes);
    }
}

fn name_of(route: &Route) -> (Arc<str>, Arc<str>) {
    (Arc::clone(&route.key), Arc::clone(&route.receiver))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;
    use crate::config::{self, LoadOptions};

    fn narrower(routes: &[Value], receivers: usize) -> Narrower {
        let receivers: Vec<Value> = (0..receivers).map(|number| json!({"name": format!("r{number}")})).collect();
        let file = json!({"route": {"receiver": "r0", "routes": routes}, "receivers": receivers});
        Narrower::new(config::parse(&file.to_string(), Path::new(""), &LoadOptions::default()).unwrap())
    }

    fn ids(routes: Vec<&Route>) -> Vec<Arc<str>> {
        routes.into_iter().map(|route| Arc::clone(&route.id)).collect()
    }

    #[test]
    fn only_the_routes_taken_and_their_twins_are_left_unless_an_alert_is_expected() {
        let team = |number| json!({"matchers": [format!("team={number}")], "receiver": format!("r{number}")});
        let mut routes: Vec<Value> = (0..100).chain([7]).map(team).collect();
        routes.push(json!({"matchers": ["alertname=ExpectedAlertMissing", "expected=Watchdog"]}));
        let narrower = narrower(&routes, 100);

        for (label, sizes) in
            [(("team", "3"), (2, 2)), (("team", "7"), (3, 2)), (("alertname", "Watchdog"), (103, 100))]
        {
            let config = narrower.for_alerts(&[Labels::from_pairs([label])]).config;
            assert_eq!((config.route.all_routes().len(), config.receivers.len()), sizes, "{label:?}");
        }
    }

    fn routes() -> impl Strategy<Value = Vec<Value>> {
        Just(Vec::new()).prop_recursive(3, 30, 4, |children| {
            let route = ("[abc](=|!=)[xy]", any::<bool>(), 0..3, children).prop_map(|(matcher, goes_on, to, routes)| {
                json!({"matchers": [matcher], "continue": goes_on, "receiver": format!("r{to}"), "routes": routes})
            });
            prop::collection::vec(route, 0..5)
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn each_alert_takes_the_same_routes_as_in_the_whole_tree(
            routes in routes(),
            alerts in prop::collection::vec(prop::collection::btree_map("[abc]", "[xy]", 0..3), 1..4),
        ) {
            let narrower = narrower(&routes, 3);
            let alerts: Vec<Labels> = alerts.iter().map(Labels::from_pairs).collect();
            let narrow = Router::new(&narrower.for_alerts(&alerts).config.route);
            for labels in &alerts {
                prop_assert_eq!(ids(narrow.targets(labels)), ids(narrower.router.targets(labels)));
            }
        }
    }
}
