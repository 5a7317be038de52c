//! Pairs the integrations of an old and a new configuration that send to the same address, even if they were moved or
//! their receiver was renamed. `diff` and `replay` compare what each of these *destinations* gets.
//!
//! An *outlet* is one integration of one configuration. Pairs are arrays of two, and their index is called the *side*:
//! 0 for the old configuration, 1 for the new one.

use std::{
    collections::{BTreeMap, HashMap},
    path::PathBuf,
};

use super::{
    settings::{self, Keys, Values},
    wording::name_of,
};
use crate::{
    alert::{Labels, own::is_undelivered_alarm},
    config::{Config, Loaded, Route},
    integrations::IntegrationConfig,
    pipeline::Router,
};

/// The keys of an integration that affect what is sent or how, but not where it goes.
const CONTENT: [&str; 14] = [
    "send_resolved",
    "timeout",
    "max_alerts",
    "title",
    "title_link",
    "text",
    "html",
    "message",
    "summary",
    "description",
    "color",
    "headers.Subject",
    "headers.From",
    "headers.To",
];

/// The routes by which one alert reaches one address, such as a Slack channel: first in the old configuration, then in
/// the new one.
pub type Routes<'c> = [Vec<&'c Route>; 2];

/// One integration of the old or the new configuration, with its receiver and its settings.
pub struct Outlet<'c> {
    pub receiver: &'c str,
    pub integration: &'c IntegrationConfig,
    pub keys: Keys,
    /// The integration's settings that determine where it sends. Those that only shape the message, listed in
    /// `CONTENT`, are left out.
    address: Keys,
    /// Whether the address to which the integration sends has a value from an environment variable. In CI, such a value
    /// is usually a dummy.
    has_variable: bool,
}

impl Outlet<'_> {
    /// Returns the names of the receiver and the integration, such as `team slack[0]`.
    pub fn name(&self) -> String {
        format!("{} {}", self.receiver, name_of(self.integration))
    }

    fn is_in_same_list(&self, other: &Self) -> bool {
        self.receiver == other.receiver && self.integration.kind == other.integration.kind
    }

    fn is_twin_of(&self, other: &Self) -> bool {
        self.is_in_same_list(other) && self.has_same_address(other)
    }

    fn has_same_address(&self, other: &Self) -> bool {
        if self.integration.kind != other.integration.kind || self.address != other.address {
            return false;
        }

        let depends_on_name = self.address.values().any(|value| value.contains(".Receiver"));
        self.receiver == other.receiver || !depends_on_name
    }
}

/// The integrations that send to one address: first those of the old configuration, then those of the new one. Each
/// list has at most one integration per receiver.
pub type Destination<'c> = [Vec<Outlet<'c>>; 2];

pub struct Destinations<'c> {
    /// The old and the new configuration. An index into a pair like this is called a side: 0 is old, 1 is new.
    pub configs: [&'c Config; 2],
    pub routers: [Router; 2],
    /// The addresses that either configuration sends to, each with its old and new integrations. An address may be
    /// listed several times, and one that was replaced shares an entry with its replacement. An index into this list is
    /// called a destination's id.
    pub all: Vec<Destination<'c>>,
    by_receiver: [HashMap<&'c str, Vec<usize>>; 2],
    /// The old name of each renamed receiver, by its new name.
    old_names: HashMap<&'c str, &'c str>,
    /// Whether the old configuration comes from a server, which masks its secrets, so that different addresses may look
    /// equal.
    is_masked: bool,
}

impl<'c> Destinations<'c> {
    pub fn of_files(files: [&'c Loaded; 2], paths: &[PathBuf]) -> Self {
        let mut pairing = Pairing::of(files, files.map(|file| settings::of_file(file, paths)));

        pairing.pair(|old, new| old.is_in_same_list(new) && old.keys == new.keys);
        pairing.pair(Outlet::is_twin_of);
        pairing.pair(|old, new| old.has_same_address(new) && old.keys == new.keys);
        pairing.pair(Outlet::has_same_address);
        pairing.pair_new_addresses();
        pairing.join_copies();

        pairing.finish(files)
    }

    /// Matches up the integrations of a server's running configuration with those of a new file. The server masks
    /// secrets, so different addresses may look equal. Integrations are therefore matched only within the same
    /// receiver.
    pub fn as_shown(files: [&'c Loaded; 2]) -> Self {
        let mut pairing = Pairing::of(files, files.map(settings::as_shown));

        pairing.pair(Outlet::is_twin_of);
        pairing.pair(Outlet::is_in_same_list);

        Destinations { is_masked: true, ..pairing.finish(files) }
    }

    /// Returns the ids of the destinations (addresses) to which `receiver` sends in the old (`side` 0) or the new
    /// (`side` 1) configuration.
    pub fn of_receiver(&self, side: usize, receiver: &str) -> &[usize] {
        self.by_receiver[side].get(receiver).map(Vec::as_slice).unwrap_or_default()
    }

    /// Returns the id of the destination (address) to which the integration `kind[index]` of `receiver` sends in the
    /// old (`side` 0) or the new (`side` 1) configuration.
    pub fn of_integration(&self, side: usize, receiver: &str, kind: &str, index: usize) -> Option<usize> {
        let is_wanted = |outlet: &Outlet<'_>| outlet.integration.kind == kind && outlet.integration.index == index;
        let mut ids = self.of_receiver(side, receiver).iter().copied();
        ids.find(|id| self.outlet(*id, side, receiver).is_some_and(is_wanted))
    }

    pub fn outlet(&self, id: usize, side: usize, receiver: &str) -> Option<&Outlet<'c>> {
        self.all[id][side].iter().find(|outlet| outlet.receiver == receiver)
    }

    /// Returns the integrations through which an alert's `routes` reach the destination (address) `id`: first in the
    /// old configuration, then in the new one.
    pub fn outlets(&self, id: usize, routes: &Routes<'_>) -> [Vec<&Outlet<'c>>; 2] {
        [0, 1].map(|side| routes[side].iter().filter_map(|route| self.outlet(id, side, &route.receiver)).collect())
    }

    /// Returns the routes that `alert` matches in the old (`side` 0) or the new (`side` 1) configuration.
    ///
    /// For `NotificationUndelivered`, only routes meant for that alert count, since Carillon does not raise it without
    /// one. Its label `receiver` must name the failing receiver as the new configuration calls it.
    pub fn routes(&self, side: usize, alert: &Labels) -> Vec<&Route> {
        let router = &self.routers[side];
        if !is_undelivered_alarm(alert) {
            return router.targets(alert);
        }

        let named = alert.get("receiver").unwrap_or_default();
        let watched = if side == 0 { self.old_names.get(named).copied().unwrap_or(named) } else { named };
        let mut routes = router.fallbacks_of(&Labels::from_pairs(alert.iter().chain([("receiver", watched)])));

        // A failing receiver cannot be its own fallback.
        routes.retain(|route| *route.receiver != *watched);
        routes
    }

    /// Returns the routes that `alert` matches in the old and the new configuration, grouped by the id of the
    /// destination (address) that they send to.
    pub fn reached_by(&self, alert: &Labels) -> BTreeMap<usize, Routes<'_>> {
        let mut found: BTreeMap<usize, Routes<'_>> = BTreeMap::new();
        for side in [0, 1] {
            for route in self.routes(side, alert) {
                for id in self.of_receiver(side, &route.receiver) {
                    found.entry(*id).or_default()[side].push(route);
                }
            }
        }
        found
    }

    /// Detects a newly added integration that sends to the same address as an earlier one in its receiver, and returns
    /// the earlier one. `id` is the added integration's index in `Destinations::all`. Always returns `None` if the
    /// integration is not new, or if masked secrets hide the addresses.
    pub fn repeated_by(&self, id: usize) -> Option<&Outlet<'c>> {
        let [old, new] = &self.all[id];
        if self.is_masked || !old.is_empty() {
            return None;
        }

        let added = new.first()?;
        let earlier = self.of_receiver(1, added.receiver).iter().filter(|other| **other < id);
        earlier.filter_map(|other| self.outlet(*other, 1, added.receiver)).find(|other| other.is_twin_of(added))
    }

    /// Returns the new name of the receiver `old` if it was renamed: the new configuration lacks `old`, and has a new
    /// receiver that sends to exactly the same addresses.
    pub fn new_name(&self, old: &str) -> Option<&'c str> {
        if self.configs[1].receiver(old).is_some() {
            return None;
        }

        let ids = self.of_receiver(0, old);
        let [before, after] = &self.all[*ids.first()?];
        let ([_], [new]) = (before.as_slice(), after.as_slice()) else { return None };

        let is_new = self.configs[0].receiver(new.receiver).is_none();
        (is_new && self.of_receiver(1, new.receiver) == ids).then_some(new.receiver)
    }
}

struct Pairing<'c> {
    paired: Vec<Destination<'c>>,
    /// The integrations of the old and of the new configuration for which no counterpart in the other one has been
    /// found yet.
    left: [Vec<Outlet<'c>>; 2],
}

impl<'c> Pairing<'c> {
    fn of([old, new]: [&'c Loaded; 2], [old_values, new_values]: [Values; 2]) -> Self {
        Pairing { paired: Vec::new(), left: [outlets_of(old, old_values), outlets_of(new, new_values)] }
    }

    /// Pairs each unpaired old integration with the first unpaired new one for which `fits` is true.
    fn pair(&mut self, fits: impl Fn(&Outlet<'c>, &Outlet<'c>) -> bool) {
        for old in std::mem::take(&mut self.left[0]) {
            match self.left[1].iter().position(|new| fits(&old, new)) {
                Some(at) => self.paired.push([vec![old], vec![self.left[1].remove(at)]]),
                None => self.left[0].push(old),
            }
        }
    }

    /// Recognises integrations whose address has changed, as when an API key is replaced. It pairs an old and a new
    /// integration if both still lack a counterpart and have the same receiver and kind. If two old addresses have
    /// become one, one old integration stays unpaired and counts as lost.
    fn pair_new_addresses(&mut self) {
        for old in std::mem::take(&mut self.left[0]) {
            let is_merged = |new: &Outlet<'c>| {
                let mut twins = self.paired.iter().filter(|[_, after]| after.iter().any(|it| it.is_twin_of(new)));
                twins.any(|[before, _]| !before.iter().any(|it| it.is_twin_of(&old)))
            };

            match self.left[1].iter().position(|new| old.is_in_same_list(new) && !is_merged(new)) {
                Some(at) => self.paired.push([vec![old], vec![self.left[1].remove(at)]]),
                None => self.left[0].push(old),
            }
        }
    }

    /// Recognises receivers that the new configuration has copied, or merged into one. An integration that still lacks
    /// a counterpart in the other configuration joins an already matched old and new integration with the same address.
    fn join_copies(&mut self) {
        for side in [0, 1] {
            for outlet in std::mem::take(&mut self.left[side]) {
                match self.original_of(&outlet, side) {
                    Some(id) => self.paired[id][side].push(outlet),
                    None => self.left[side].push(outlet),
                }
            }
        }
    }

    /// Finds the integration of the other configuration that sends to the same address as `copy`, and returns its index
    /// in `self.paired`. `side` is 0 if `copy` is in the old configuration, 1 if in the new one.
    ///
    /// Returns `None` if several entries have that address, or if the entry already has an integration of the same
    /// receiver. Also if the address comes from an environment variable, since it may then be a dummy.
    fn original_of(&self, copy: &Outlet<'c>, side: usize) -> Option<usize> {
        let has_address = |id: &usize| self.paired[*id][1 - side].iter().any(|other| other.has_same_address(copy));
        let mut ids = (0..self.paired.len()).filter(has_address);
        let id = ids.next()?;
        if copy.has_variable || ids.next().is_some() {
            return None;
        }

        let is_second_message = self.paired[id][side].iter().any(|other| other.receiver == copy.receiver);
        (!is_second_message).then_some(id)
    }

    fn finish(self, files: [&'c Loaded; 2]) -> Destinations<'c> {
        let [gone, added] = self.left;
        let mut all = self.paired;
        all.extend(gone.into_iter().map(|old| [vec![old], Vec::new()]));
        all.extend(added.into_iter().map(|new| [Vec::new(), vec![new]]));

        let by_receiver = [0, 1].map(|side| {
            let mut ids: HashMap<&str, Vec<usize>> = HashMap::new();
            for (id, destination) in all.iter().enumerate() {
                for outlet in &destination[side] {
                    ids.entry(outlet.receiver).or_default().push(id);
                }
            }
            ids
        });

        let routers = files.map(|file| Router::new(&file.config.route));
        let configs = files.map(|file| &*file.config);
        let found = Destinations { configs, routers, all, by_receiver, old_names: HashMap::new(), is_masked: false };

        let names = configs[0].receivers.iter().map(|receiver| &*receiver.name);
        let old_names = names.filter_map(|old| Some((found.new_name(old)?, old))).collect();
        Destinations { old_names, ..found }
    }
}

fn outlets_of(file: &Loaded, mut values: Values) -> Vec<Outlet<'_>> {
    let mut outlets = Vec::new();
    for receiver in &file.config.receivers {
        for integration in &receiver.integrations {
            let keys = values.remove(&(receiver.name.to_string(), settings::path_of(integration))).unwrap_or_default();

            let mut address = keys.clone();
            address.retain(|key, _| !CONTENT.contains(&key.as_str()));
            let has_variable = file.expansion.values().any(|value| address.values().any(|own| own == value));

            outlets.push(Outlet { receiver: &receiver.name, integration, keys, address, has_variable });
        }
    }
    outlets
}
