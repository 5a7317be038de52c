//! What the Why page knows of its alert. `verdict`, `ended`, `incidents` and `steps` put it into words.

use std::sync::Arc;

use super::{
    checks::Check,
    fates::{Addressee, Fate, Record},
};
use crate::{
    alert::{Alert, Fingerprint, Labels},
    base::clock::Time,
    config::Route,
    history::{
        account::{Account, Firing, Notified},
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
    pub record: &'s Record<'s>,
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

/// What an integration has got of the present firing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Got {
    /// First at this time.
    Page(Time),
    /// Only messages that a limit has cut it from.
    Cut,
    Nothing,
}

impl Explanation<'_> {
    pub fn last_firing(&self) -> Option<&Firing> {
        self.record.past.firings.last()
    }

    pub fn last_fates(&self) -> impl Iterator<Item = &Fate> {
        self.fates.iter().filter(|fate| Some(&fate.firing) == self.last_firing())
    }

    pub fn last_checks(&self) -> Vec<&Check> {
        self.last_firing().map(|firing| self.record.checks.of(self.record.past, firing)).unwrap_or_default()
    }

    pub fn last_pages(&self) -> impl Iterator<Item = &Notified> {
        self.last_firing().into_iter().flat_map(|firing| self.record.pages(firing))
    }

    /// Whether the present configuration is that of the last firing.
    pub fn had_this_config(&self) -> bool {
        self.last_firing().is_some_and(|firing| self.record.had_this_config(firing))
    }

    /// The notification log says whether it counts as notified, and the record whether a message really had it.
    pub fn got(&self, group: &Group, integration: &IntegrationStatus) -> Got {
        let Some(last) = integration.notified_firing() else { return Got::Nothing };

        let to = addressee(group, integration);
        match self.last_fates().find(|fate| fate.to == to).map(|fate| &fate.outcome) {
            Some(Ok(first)) => Got::Page(*first),
            Some(Err(_)) => Got::Cut,
            None => Got::Page(last),
        }
    }

    /// Whether the integration has got the present firing, and not only an earlier one whose "resolved" has failed.
    pub fn has_firing(&self, group: &Group, integration: &IntegrationStatus) -> bool {
        let accepted_at = self.alert.as_ref().map(|alert| alert.accepted_at);
        integration.notified_firing() >= accepted_at && matches!(self.got(group, integration), Got::Page(_))
    }
}

pub fn addressee(group: &Group, integration: &IntegrationStatus) -> Addressee {
    Addressee::new(&group.info.receiver.name, integration.kind, integration.index)
}
