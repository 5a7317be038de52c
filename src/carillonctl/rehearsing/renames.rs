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

/// The integrations with their settings. `None` if the name decides where they send.
fn destination<'v>(values: &'v Values, receiver: &str) -> Option<Vec<(&'v str, &'v str, &'v str)>> {
    let own = values.iter().filter(|((name, _), _)| name == receiver);
    let all =
        own.flat_map(|((_, integration), keys)| keys.iter().map(|(key, value)| (&**integration, &**key, &**value)));
    all.filter(|(_, key, _)| !CONTENT.contains(key)).map(|one| (!one.2.contains(".Receiver")).then_some(one)).collect()
}

impl Renames {
    /// Pairs each receiver that is gone with a new one that sends to the same places. Two receivers that both files
    /// have stay apart, since dummy values and a server's masks make all secrets look equal.
    pub fn of(files: [&Loaded; 2], values: &[Values; 2]) -> Self {
        let [gone, mut new] = [0, 1].map(|side| {
            let names = files[side].config.receivers.iter().map(|receiver| &receiver.name);
            let only_here = names.filter(|name| files[1 - side].config.receiver(name).is_none());
            Vec::from_iter(only_here.filter_map(|name| Some((name.clone(), destination(&values[side], name)?))))
        });
        let pairs = gone
            .into_iter()
            .filter_map(|(old, places)| Some((old, new.remove(new.iter().position(|(_, other)| *other == places)?).0)));
        Renames(pairs.collect())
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
