//! Renames the receivers of the old configuration to their new names, so that `replay` shows a renamed receiver in one
//! row.

use std::sync::Arc;

use super::destinations::Destinations;
use crate::config::{Loaded, Receiver, Route};

pub fn with_new_names(old: &Loaded, destinations: &Destinations<'_>) -> Loaded {
    let mut loaded = old.clone();
    let config = Arc::make_mut(&mut loaded.config);

    config.route = renamed_route(&config.route, destinations);
    for receiver in &mut config.receivers {
        *receiver = Arc::new(Receiver { name: name(&receiver.name, destinations), ..(**receiver).clone() });
    }
    loaded
}

fn renamed_route(route: &Route, destinations: &Destinations<'_>) -> Arc<Route> {
    let routes = route.routes.iter().map(|child| renamed_route(child, destinations)).collect();
    Arc::new(Route { receiver: name(&route.receiver, destinations), routes, ..route.clone() })
}

fn name(old: &str, destinations: &Destinations<'_>) -> Arc<str> {
    destinations.new_name(old).unwrap_or(old).into()
}
