//! What the Why page knows about its alert. The modules `verdict`, `ended`, `incidents` and `steps` put it into words.

use std::sync::Arc;

use super::{
    checks::Check,
    outcomes::{Addressee, Record, WordedOutcome},
};
use crate::{
    alert::{Alert, Fingerprint, Labels},
    base::clock::Time,
    config::Route,
    history::{
        decision_log::{Page, Standing},
        merged::{Failure, Firing, MergedHistory, Notified},
    },
    pipeline::dispatch::{DeliveryStatus, Dispatcher, IntegrationStatus},
    web::ui::{
        context::Context,
        request::PageRequest,
        snapshot::{Group, ShownAlert},
    },
};

/// The maximum number of an alert's groups that are described.
pub const GROUPS_MAX: usize = 8;

/// Everything that the Why page knows about its alert.
pub struct Explanation<'s> {
    pub cx: &'s Context<'s>,
    pub request: &'s PageRequest,
    pub dispatcher: &'s Dispatcher,
    pub has_peers: bool,
    pub fingerprint: Fingerprint,
    pub labels: &'s Labels,
    /// The routes that the alert matches under the current configuration.
    pub routes: &'s [Arc<Route>],
    pub record: &'s Record<'s>,
    pub outcomes: &'s [WordedOutcome],
    /// Whether the alert is held: it has expired here, but may still fire because this node may have missed a post.
    pub is_held: bool,
    /// Sentences that warn that the store may have dropped this alert, each naming the limit that was reached. Empty if
    /// no limit applied.
    pub dropped: Vec<String>,
    pub alert: Option<Alert>,
    pub shown: Option<&'s ShownAlert>,
    /// The alert's groups, each with the status of its integrations.
    pub groups: Vec<(&'s Group, Vec<IntegrationStatus>)>,
    pub history: &'s MergedHistory,
    /// The newest entries about the alert in the decision logs of all nodes.
    pub found: &'s Page,
}

/// Whether an integration was notified of the alert's current firing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Got {
    /// The integration was notified of the alert's current firing. Holds the time of the first such notification.
    Notified(Time),
    /// The integration was notified of the group, but `max_alerts` or a size limit cut this alert from every
    /// notification.
    Cut,
    Nothing,
}

impl Explanation<'_> {
    pub fn last_firing(&self) -> Option<&Firing> {
        self.record.timeline.firings.last()
    }

    /// Whether this node has the alert as an end without an earlier start, which is no firing of its own.
    pub fn is_bare_end(&self) -> bool {
        self.alert.as_ref().is_some_and(|alert| alert.explicit && alert.ends_at <= Some(alert.shown_start()))
    }

    pub fn last_outcomes(&self) -> impl Iterator<Item = &WordedOutcome> {
        self.outcomes.iter().filter(|outcome| Some(&outcome.firing) == self.last_firing())
    }

    pub fn last_checks(&self) -> Vec<&Check> {
        self.last_firing().map(|firing| self.record.checks.of(self.record.timeline, firing)).unwrap_or_default()
    }

    pub fn last_notifications(&self) -> impl Iterator<Item = &Notified> {
        self.last_firing().into_iter().flat_map(|firing| self.record.notifications(firing))
    }

    /// Whether the current configuration was in force for the whole time that the alert last fired.
    pub fn had_this_config(&self) -> bool {
        self.last_firing().is_some_and(|firing| self.record.had_this_config(firing))
    }

    /// Returns the outcome of the alert's current firing at `integration`, if one is known.
    pub fn outcome_at(&self, group: &Group, integration: &IntegrationStatus) -> Option<&WordedOutcome> {
        let to = addressee(group, integration);
        self.last_outcomes().find(|outcome| outcome.to == to)
    }

    /// Returns whether and when `integration` was notified of the alert's current firing. Where the outcome has no
    /// time, or the decision log is off, the notification log has that of the last message.
    pub fn got(&self, group: &Group, integration: &IntegrationStatus) -> Got {
        match self.outcome_at(group, integration) {
            Some(WordedOutcome { result: Ok(first), .. }) => Got::Notified(*first),
            Some(WordedOutcome { standing: Standing::Cut, .. }) => Got::Cut,
            Some(WordedOutcome { standing, .. }) if !standing.has_it() => Got::Nothing,
            _ => integration.notified_firing().map_or(Got::Nothing, Got::Notified),
        }
    }

    /// Returns the status of the delivery of `group` to `integration`, or `None` if no attempt has failed. In a cluster
    /// it has the attempts of all nodes, if they are recorded.
    pub fn failed_delivery(&self, group: &Group, integration: &IntegrationStatus) -> Option<DeliveryStatus> {
        let own = group.failed_delivery(integration.kind, integration.index)?;
        let Some(recorded) = self.recorded_failure(group, integration) else { return Some(own.clone()) };

        Some(DeliveryStatus {
            since: recorded.from,
            failures: u32::try_from(recorded.attempts).unwrap_or(u32::MAX),
            error: Some(recorded.error.to_string()),
            ..*own
        })
    }

    /// In a cluster, returns the attempts of all nodes that have failed to send the current firing to `integration`.
    pub fn recorded_failure(&self, group: &Group, integration: &IntegrationStatus) -> Option<&Failure> {
        if !self.has_peers {
            return None;
        }

        let to = addressee(group, integration);
        let start = self.last_firing()?.start;
        let last =
            self.history.failures.iter().rfind(|it| to.is(&it.target) && it.target.group_key == group.info.key)?;
        (last.delivered_at.is_none() && last.last >= start).then_some(last)
    }

    /// Whether `integration` was notified of the alert's current firing. A notification of an earlier firing does not
    /// count, even if the receiver still has that one open because its "resolved" notification failed.
    pub fn has_firing(&self, group: &Group, integration: &IntegrationStatus) -> bool {
        let accepted_at = self.alert.as_ref().map(|alert| alert.accepted_at);
        integration.notified_firing() >= accepted_at && matches!(self.got(group, integration), Got::Notified(_))
    }
}

pub fn addressee(group: &Group, integration: &IntegrationStatus) -> Addressee {
    Addressee::new(&group.info.receiver.name, integration.kind, integration.index)
}
