//! A configuration in the form that the dispatcher uses: the router, and for each route its receiver's integrations,
//! its time intervals, and whatever else a flush needs. A reload replaces it as a whole.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;

use super::{
    tree::{RouteIndex, Router},
    watches::Watches,
};
use crate::{
    alert::timeinterval::TimeInterval,
    base::metrics::Metrics,
    config::model::{Config, Receiver, Route},
    history::decision_log::RoutesOf,
    net::http_client::TlsUse,
    pipeline::{
        inhibit::Inhibitor,
        notify::{
            Integration, Notifier, integration::Counters, limiter::IntegrationKey, mute::Intervals,
            retry::LatencyWindow,
        },
    },
    state::nflog::LogKey,
    template::Templates,
};

/// The dispatcher's input at a start or reload: parts of the configuration, and the inhibitor, templates and
/// integrations built from it.
pub struct Plan {
    pub route: Arc<Route>,
    /// All receivers in the order of the configuration file, including those that no route uses.
    pub receivers: Vec<Arc<Receiver>>,
    pub time_intervals: BTreeMap<String, Arc<TimeInterval>>,
    pub inhibitor: Arc<Inhibitor>,
    pub templates: Arc<Templates>,
    /// Each receiver's integrations, in the order of the configuration. A receiver without an entry sends nothing.
    pub integrations: HashMap<Arc<str>, Vec<Integration>>,
}

impl Plan {
    #[must_use]
    pub fn new(
        config: &Config,
        inhibitor: Arc<Inhibitor>,
        templates: Arc<Templates>,
        integrations: HashMap<Arc<str>, Vec<Integration>>,
    ) -> Self {
        Plan {
            route: config.route.clone(),
            receivers: config.receivers.clone(),
            time_intervals: config.time_intervals.clone(),
            inhibitor,
            templates,
            integrations,
        }
    }
}

/// The dispatcher's form of the configuration that is in force between two reloads. `number` rises with each reload.
pub(crate) struct Epoch {
    pub number: u64,
    pub router: Arc<Router>,
    /// All routes, indexed by [`RouteIndex`].
    pub routes: Vec<Arc<RouteInfo>>,
    pub inhibitor: Arc<Inhibitor>,
    pub watches: Watches,
    /// Maps each pair of route key and receiver name to the indices of its routes in `routes`, ascending.
    by_route_name: HashMap<RouteName, Vec<usize>>,
    by_receiver: HashMap<Arc<str>, Arc<[Arc<IntegrationInfo>]>>,
}

/// A route's key and its receiver's name, which identify the route across reloads. Several routes may share them.
type RouteName = (Arc<str>, Arc<str>);

fn name_of(route: &Route) -> RouteName {
    (route.key.clone(), route.receiver.clone())
}

/// One route with all that a flush of its groups needs.
pub(crate) struct RouteInfo {
    pub index: RouteIndex,
    pub route: Arc<Route>,
    pub receiver: Arc<Receiver>,
    pub integrations: Arc<[Arc<IntegrationInfo>]>,
    /// Whether another route has the same route key and receiver. The groups of both routes then share entries in the
    /// notification log.
    pub shares_name: bool,
    pub intervals: Intervals,
    pub inhibitor: Arc<Inhibitor>,
    pub templates: Arc<Templates>,
}

/// An integration with its runtime state, such as its metrics and the latencies of its recent requests.
pub(crate) struct IntegrationInfo {
    pub notifier: Arc<dyn Notifier>,
    pub send_resolved: bool,
    /// Whether a route for the alert `NotificationUndelivered` covers this integration. Its failed deliveries are then
    /// collected, so that this alert can be raised.
    pub is_watched: bool,
    /// The configured `timeout` of a request; zero if the integration has none.
    pub timeout: Duration,
    pub settings_hash: u64,
    pub latencies: Mutex<LatencyWindow>,
    pub tls_use: Arc<TlsUse>,
    pub counters: Arc<Counters>,
    pub integration_key: IntegrationKey,
    kind: Arc<str>,
}

impl Epoch {
    /// Returns the integrations in use. An integration occurs once for each route of its receiver.
    pub fn integrations(&self) -> impl Iterator<Item = &Arc<IntegrationInfo>> {
        self.routes.iter().flat_map(|route| route.integrations.iter())
    }

    /// Keeps the measured request latencies across a reload: each unchanged integration takes them over from `old`, the
    /// previous configuration.
    pub fn inherit_latencies(&self, old: &Epoch) {
        let mut old: HashMap<_, _> =
            old.integrations().map(|one| ((&one.integration_key, one.settings_hash), one)).collect();
        for new in self.integrations() {
            if let Some(old) = old.remove(&(&new.integration_key, new.settings_hash)) {
                *new.latencies.lock() = std::mem::take(&mut *old.latencies.lock());
            }
        }
    }

    /// Whether the integration named by the notification log's `key` has `send_resolved` on. Returns `true` if that
    /// integration is not configured.
    pub fn sends_resolved(&self, key: &LogKey) -> bool {
        let Some(integrations) = self.by_receiver.get(&key.receiver) else { return true };
        let found = integrations.iter().find(|each| each.log_key(&key.group_key) == *key);
        found.is_none_or(|integration| integration.send_resolved)
    }

    /// Builds the dispatcher's routing tree and per-route data from the configuration in `plan`. `number` has to rise
    /// with each reload. Also sets the gauges that count the receivers and integrations in use.
    pub fn new(plan: &Plan, number: u64, metrics: &Metrics) -> Self {
        let router = Arc::new(Router::new(&plan.route));
        let used = used_receivers(plan);
        count(plan, &used, metrics);

        let watches = Watches::new(&plan.route, &router, &used);
        let by_receiver = integrations_by_receiver(plan, &used, &watches, metrics);
        let by_name: HashMap<&str, &Arc<Receiver>> = used.iter().map(|r| (&*r.name, r)).collect();
        let mut by_route_name: HashMap<RouteName, Vec<usize>> = HashMap::with_capacity(router.routes().len());
        for (index, route) in router.routes().iter().enumerate() {
            by_route_name.entry(name_of(route)).or_default().push(index);
        }

        let info = |(index, route): (usize, &Arc<Route>)| {
            // The configuration was checked: every route has a receiver that exists.
            let receiver =
                by_name.get(&*route.receiver).map_or_else(|| empty_receiver(&route.receiver), |r| (*r).clone());
            Arc::new(RouteInfo {
                index: RouteIndex(u32::try_from(index).unwrap_or(u32::MAX)),
                route: route.clone(),
                integrations: by_receiver.get(&route.receiver).cloned().unwrap_or_else(|| Arc::from([])),
                receiver,
                shares_name: by_route_name.get(&name_of(route)).is_some_and(|routes| routes.len() > 1),
                intervals: Intervals::of(route, &plan.time_intervals),
                inhibitor: plan.inhibitor.clone(),
                templates: plan.templates.clone(),
            })
        };

        let routes = router.routes().iter().enumerate().map(info).collect();
        Epoch { number, router, routes, inhibitor: plan.inhibitor.clone(), watches, by_route_name, by_receiver }
    }

    /// Returns the function that tells the decision log where an alert is routed.
    pub fn routes_of(&self) -> RoutesOf {
        let router = Arc::clone(&self.router);
        Arc::new(move |alert, labels| router.receivers_of(alert, labels))
    }

    pub fn route(&self, index: RouteIndex) -> Option<&Arc<RouteInfo>> {
        self.routes.get(index.0 as usize)
    }

    /// Returns the route that replaces `old` after a reload: the one with the same matchers, receiver and grouping. If
    /// several routes have the same key and receiver, the route's id, which includes its position, must match too.
    pub fn successor(&self, old: &RouteInfo) -> Option<&Arc<RouteInfo>> {
        let namesakes = self.by_route_name.get(&name_of(&old.route))?;
        namesakes.iter().filter_map(|index| self.routes.get(*index)).find(|new| {
            let goes_by_id = new.shares_name || old.shares_name;
            let new = &new.route;
            let old = &old.route;

            let is_same_route = !goes_by_id || new.id == old.id;
            is_same_route && new.group_by_all == old.group_by_all && new.group_by == old.group_by
        })
    }
}

fn used_receivers(plan: &Plan) -> Vec<Arc<Receiver>> {
    let used = plan.route.used_receivers();
    plan.receivers.iter().filter(|receiver| used.contains(&*receiver.name)).cloned().collect()
}

fn integrations_by_receiver(
    plan: &Plan,
    used: &[Arc<Receiver>],
    watches: &Watches,
    metrics: &Metrics,
) -> HashMap<Arc<str>, Arc<[Arc<IntegrationInfo>]>> {
    // Unless the metrics have a label for the receiver's name, all integrations of one kind share their series.
    let mut series = HashMap::new();
    let mut by_receiver = HashMap::with_capacity(used.len());

    for receiver in used {
        let integrations = plan.integrations.get(&receiver.name).map_or(&[][..], Vec::as_slice);
        let made = integrations.iter().map(|integration| {
            let counters = series
                .entry(metrics.integration_labels(integration.kind, &receiver.name))
                .or_insert_with(|| Arc::new(Counters::new(metrics, integration.kind, &receiver.name)));
            Arc::new(IntegrationInfo::new(integration, receiver, watches, Arc::clone(counters)))
        });
        by_receiver.insert(receiver.name.clone(), made.collect());
    }
    by_receiver
}

fn count(plan: &Plan, used: &[Arc<Receiver>], metrics: &Metrics) {
    let of = |receiver: &Arc<Receiver>| plan.integrations.get(&receiver.name).map_or(&[][..], Vec::as_slice);
    let integrations: usize = used.iter().map(|receiver| of(receiver).len()).sum();

    metrics.receivers.set(i64::try_from(used.len()).unwrap_or(i64::MAX));
    metrics.integrations.set(i64::try_from(integrations).unwrap_or(i64::MAX));
    metrics.reset_notifications(used.iter().flat_map(|r| of(r).iter().map(|i| (i.kind, &*r.name))));
}

fn empty_receiver(name: &Arc<str>) -> Arc<Receiver> {
    let labels = [("name", &**name)].into_iter().collect();
    Arc::new(Receiver { name: name.clone(), labels, integrations: Vec::new() })
}

impl IntegrationInfo {
    fn new(integration: &Integration, receiver: &Receiver, watches: &Watches, counters: Arc<Counters>) -> Self {
        let Integration { kind, index, .. } = *integration;
        IntegrationInfo {
            counters,
            tls_use: Arc::default(),
            integration_key: IntegrationKey { receiver: receiver.name.clone(), kind, index },
            kind: Arc::from(kind),
            notifier: integration.notifier.clone(),
            send_resolved: integration.send_resolved,
            is_watched: watches.has(&receiver.name, kind),
            timeout: integration.timeout.unwrap_or_default(),
            settings_hash: integration.settings_hash,
            latencies: Mutex::default(),
        }
    }

    /// The key of the notification log for a group and this integration.
    pub fn log_key(&self, group_key: &Arc<str>) -> LogKey {
        LogKey {
            group_key: group_key.clone(),
            receiver: self.integration_key.receiver.clone(),
            integration: self.kind.clone(),
            index: u32::try_from(self.integration_key.index).unwrap_or(u32::MAX),
        }
    }

    /// Returns the kind of integration, such as `webhook`.
    pub fn kind(&self) -> &Arc<str> {
        &self.kind
    }

    /// Returns the integration's name within its receiver as log lines show it, such as `webhook[0]`.
    pub fn name(&self) -> String {
        format!("{}[{}]", self.integration_key.kind, self.integration_key.index)
    }
}
