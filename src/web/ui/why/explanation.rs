//! What the Why page knows of its alert. `verdict`, `incidents` and `steps` put it into words.

use std::sync::Arc;

use super::fates::Fate;
use crate::{
    alert::{Alert, Fingerprint, Labels},
    config::Route,
    history::{
        account::{Account, Firing},
        decision_log::Page,
    },
    pipeline::dispatch::{Dispatcher, IntegrationStatus},
    web::ui::{
        context::Context,
        request::PageRequest,
        snapshot::{Group, ShownAlert},
    },
};

/// Groups of one alert that are described.
pub const GROUPS_MAX: usize = 8;

/// Everything that is known about the alert.
pub struct Explanation<'s> {
    pub cx: &'s Context<'s>,
    pub request: &'s PageRequest,
    pub dispatcher: &'s Dispatcher,
    pub has_peers: bool,
    pub fingerprint: Fingerprint,
    pub labels: &'s Labels,
    /// The routes at which it ends.
    pub routes: &'s [Arc<Route>],
    pub fates: &'s [Fate],
    /// It has expired, and may still fire.
    pub is_held: bool,
    /// The limit that may have taken it from the store.
    pub dropped: Vec<String>,
    pub alert: Option<Alert>,
    pub shown: Option<&'s ShownAlert>,
    /// Its groups, with the state of each integration.
    pub groups: Vec<(&'s Group, Vec<IntegrationStatus>)>,
    pub account: &'s Account,
    /// The newest decisions of all nodes.
    pub found: &'s Page,
}

impl Explanation<'_> {
    pub fn last_firing(&self) -> Option<&Firing> {
        self.account.alerts.get(&self.fingerprint)?.firings.last()
    }
}
