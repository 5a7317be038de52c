//! Finds the receivers that have only got a new name, so that `diff` and `replay` compare destinations.

use std::{collections::BTreeMap, sync::Arc};

use super::settings::Values;
use crate::config::{Loaded, Receiver, Route};

/// These keys say what is sent, not where.
const CONTENT: [&str; 10] = [
    "send_resolved",
    "title",
    "title_link",
    "text",
    "html",
    "message",
    "summary",
    "description",
    "color",
    "headers.Subject",
];

/// The new name for each old one.
pub struct Renames(pub BTreeMap<Arc<str>, Arc<str>>);

/// Where a receiver sends: the integration, the key and the value of each setting that says so.
type Destination<'v> = Vec<(&'v str, &'v str, &'v str)>;

/// `None` if the receiver's name decides where it sends.
fn destination<'v>(values: &'v Values, receiver: &str) -> Option<Destination<'v>> {
    let own = values.iter().filter(|((name, _), _)| name == receiver);

    let mut settings = Vec::new();
    for ((_, integration), keys) in own {
        for (key, value) in keys {
            if CONTENT.contains(&key.as_str()) {
                continue;
            }
            if value.contains(".Receiver") {
                return None;
            }
            settings.push((integration.as_str(), key.as_str(), value.as_str()));
        }
    }

    Some(settings)
}

/// The receivers that `file` has and `other` lacks, as far as their destination is known.
fn only_in<'v>(file: &Loaded, other: &Loaded, values: &'v Values) -> Vec<(Arc<str>, Destination<'v>)> {
    let names = file.config.receivers.iter().map(|receiver| &receiver.name);
    let only_here = names.filter(|name| other.config.receiver(name).is_none());
    only_here.filter_map(|name| Some((name.clone(), destination(values, name)?))).collect()
}

impl Renames {
    /// Pairs each receiver that is gone with a new one that sends to the same places. Two receivers that both files
    /// have stay apart, since dummy values and a server's masks make all secrets look equal.
    pub fn of([old, new]: [&Loaded; 2], [old_values, new_values]: &[Values; 2]) -> Self {
        let gone = only_in(old, new, old_values);
        let mut added = only_in(new, old, new_values);

        let mut renames = BTreeMap::new();
        for (old_name, destination) in gone {
            if let Some(index) = added.iter().position(|(_, other)| *other == destination) {
                let (new_name, _) = added.remove(index);
                renames.insert(old_name, new_name);
            }
        }

        Renames(renames)
    }

    fn name(&self, old: &str) -> Arc<str> {
        self.0.get(old).cloned().unwrap_or_else(|| old.into())
    }

    /// The old file with the new names.
    pub fn apply(&self, old: &Loaded) -> Loaded {
        let mut loaded = old.clone();
        let config = Arc::make_mut(&mut loaded.config);

        config.route = self.route(&config.route);
        for receiver in &mut config.receivers {
            *receiver = Arc::new(Receiver { name: self.name(&receiver.name), ..(**receiver).clone() });
        }
        loaded
    }

    pub fn apply_to_values(&self, old: Values) -> Values {
        old.into_iter()
            .map(|((receiver, integration), keys)| ((self.name(&receiver).to_string(), integration), keys))
            .collect()
    }

    fn route(&self, route: &Route) -> Arc<Route> {
        let routes = route.routes.iter().map(|child| self.route(child)).collect();
        Arc::new(Route { receiver: self.name(&route.receiver), routes, ..route.clone() })
    }
}
