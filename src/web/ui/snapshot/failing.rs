//! Receivers to which this node or a peer cannot deliver, for the header and the first line of the Alerts page.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
};

use super::{
    peer_failures::PeerFailures,
    shown::{AlertState, Group, ShownAlert},
};
use crate::{
    base::clock::Time,
    pipeline::dispatch::{DeliveryStatus, Dispatcher},
    state::nflog::{AlertHash, LogKey},
};

/// A receiver with an integration that fails.
pub struct FailingReceiver {
    pub name: Arc<str>,
    pub since: Time,
    pub error: String,
    /// The number of active alerts in the groups whose delivery to this receiver fails.
    pub alerts: usize,
}

/// The failing receivers, oldest failure first. Also sets [`Group::failure`] and [`Group::failed_tries`].
pub(super) fn find(
    dispatcher: &Dispatcher,
    peers: &PeerFailures,
    groups: &mut [Group],
    alerts: &[ShownAlert],
) -> Vec<FailingReceiver> {
    let mut deliveries = dispatcher.failing_deliveries();
    let tried_here: HashSet<&LogKey> =
        deliveries.iter().filter(|(_, status)| status.failures > 0).map(|(key, _)| key).collect();
    let mut of_peers = peers.deliveries();
    of_peers.retain(|(key, _)| !tried_here.contains(key));

    deliveries.append(&mut of_peers);
    deliveries.extend(groups.iter().flat_map(|group| from_before_restart(dispatcher, group, alerts)));
    if deliveries.is_empty() {
        return Vec::new();
    }

    // Deliveries that have had no attempt yet come last.
    deliveries.sort_by_key(|(_, status)| (status.failures == 0, status.since));

    let mut receivers: BTreeMap<&str, (FailingReceiver, HashSet<usize>)> = BTreeMap::new();
    let mut by_group = HashMap::new();
    for (key, status) in &deliveries {
        let error = status.error.as_ref().map(|error| format!("{}: {}", key.integration, plain_error(error)));
        let (receiver, _) = receivers.entry(&key.receiver).or_insert_with(|| {
            let error = error.clone().unwrap_or_else(|| "no answer".to_owned());
            (FailingReceiver { name: key.receiver.clone(), since: status.since, error, alerts: 0 }, HashSet::new())
        });
        let error = error.or_else(|| Some(receiver.error.clone()));

        let first = (DeliveryStatus { error, ..*status }, Vec::new());
        let (_, tried) = by_group.entry((&*key.group_key, &*key.receiver)).or_insert(first);
        if status.failures > 0 {
            tried.push((key.clone(), status.clone()));
        }
    }

    for group in groups {
        let name = &*group.info.receiver.name;
        let Some((oldest, tried)) = by_group.get(&(&*group.info.key, name)).cloned() else { continue };
        group.failure = Some(Box::new(oldest));
        group.failed_tries = tried;

        if let Some((_, waiting)) = receivers.get_mut(name) {
            let is_active = |at: &usize| alerts.get(*at).is_some_and(|alert| group.state(alert) == AlertState::Active);
            waiting.extend(group.members.iter().copied().filter(is_active));
        }
    }

    let mut found: Vec<FailingReceiver> = receivers
        .into_values()
        .map(|(receiver, waiting)| FailingReceiver { alerts: waiting.len(), ..receiver })
        .collect();
    found.sort_by_key(|receiver| receiver.since.timestamp());
    found
}

/// Returns a "waiting" delivery status for each integration of `group` that has not been notified of an alert restored
/// from disk. Only active alerts count. The dispatcher has no status for such a delivery, because after a restart the
/// node waits for the alert to be posted again before it notifies.
fn from_before_restart(dispatcher: &Dispatcher, group: &Group, alerts: &[ShownAlert]) -> Vec<(LogKey, DeliveryStatus)> {
    let members = group.members.iter().filter_map(|at| alerts.get(*at));
    let (restored, deadlines): (Vec<_>, Vec<_>) = members
        .filter(|alert| group.state(alert) == AlertState::Active)
        .filter_map(|alert| {
            let until = alert.unconfirmed_until?;
            let deadline = (!alert.entry.needs_post()).then_some(until);
            Some(((AlertHash::of(alert.labels()), alert.entry.lock().accepted_at), deadline))
        })
        .unzip();
    if restored.is_empty() || !group.info.has_flushed {
        return Vec::new();
    }

    let deadline = deadlines.into_iter().flatten().min();
    let status = |since| DeliveryStatus {
        since,
        failures: 0,
        error: Some("after its restart, this node waits for the alert to be posted again".to_owned()),
        next_try: deadline.map(|at| at.max(group.info.next_flush)),
        is_running: false,
    };

    let undelivered = dispatcher.log_entries(&group.info).into_iter().filter_map(|log| {
        let is_delivered = |hash: AlertHash| log.entry.as_ref().is_some_and(|entry| entry.has_as_firing(hash));
        let since = restored.iter().filter(|(hash, _)| !is_delivered(*hash)).map(|(_, at)| *at).min()?;
        Some((log.key, status(since)))
    });
    undelivered.collect()
}

/// Rewords an integration's error for the pages. The log and the API keep Alertmanager's text.
pub fn plain_error(error: &str) -> String {
    on_one_line(error).replacen("unexpected status code ", "answered ", 1)
}

/// Collapses the whitespace of `error`. An error includes the receiver's response, whose line breaks would be shown as
/// escapes.
pub fn on_one_line(error: &str) -> String {
    Vec::from_iter(error.split_ascii_whitespace()).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_no_line_breaks() {
        assert_eq!(plain_error("unexpected status code 500: no\r\n\tdisk\n"), "answered 500: no disk");
    }
}
