//! Receivers to which this node or a peer cannot deliver. All pages take them from here.
//!
//! A delivery fails if an attempt has failed, or if it has waited so long that `NotificationUndelivered` fires.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use super::{
    peer_failures::PeerFailures,
    shown::{AlertState, Group, ShownAlert},
};
use crate::{
    alert::own::UNDELIVERED_ALERT,
    base::{clock::Time, durations::ON_TIME},
    pipeline::dispatch::{DeliveryStatus, Dispatcher},
    state::nflog::LogKey,
};

/// A receiver with an integration that fails.
pub struct FailingReceiver {
    pub name: Arc<str>,
    pub since: Time,
    pub error: String,
    /// The kind and index of each integration that fails.
    pub integrations: BTreeSet<(Arc<str>, u32)>,
    /// The number of active alerts in the groups whose delivery to this receiver fails.
    pub alerts: usize,
}

/// The failing receivers, oldest failure first. Also sets [`Group::failure`] and [`Group::failed_tries`].
pub(super) fn find(
    dispatcher: &Dispatcher,
    peers: &PeerFailures,
    groups: &mut [Group],
    alerts: &[ShownAlert],
    now: Time,
) -> Vec<FailingReceiver> {
    let mut deliveries = dispatcher.failing_deliveries();
    let tried_here: HashSet<&LogKey> =
        deliveries.iter().filter(|(_, status)| status.failures > 0).map(|(key, _)| key).collect();
    let mut of_peers = peers.deliveries();
    of_peers.retain(|(key, _)| !tried_here.contains(key));

    deliveries.append(&mut of_peers);
    let known: HashSet<&LogKey> = deliveries.iter().map(|(key, _)| key).collect();
    let mut overdue = reported_waits(dispatcher, groups, alerts, now);
    overdue.retain(|(key, _)| !known.contains(key));

    deliveries.append(&mut overdue);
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
            let name = key.receiver.clone();
            let receiver =
                FailingReceiver { name, since: status.since, error, integrations: BTreeSet::new(), alerts: 0 };
            (receiver, HashSet::new())
        });
        receiver.integrations.insert((key.integration.clone(), key.index));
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

/// Returns the deliveries that were due when a `NotificationUndelivered` among `alerts` was raised for their
/// integration, and still are. A request that hangs has no failed attempt, but all nodes have that alert.
fn reported_waits(
    dispatcher: &Dispatcher,
    groups: &[Group],
    alerts: &[ShownAlert],
    now: Time,
) -> Vec<(LogKey, DeliveryStatus)> {
    let mut reported = HashMap::new();
    for alarm in alerts.iter().filter(|alert| alert.name() == UNDELIVERED_ALERT) {
        let label = |name| alarm.labels().get(name).unwrap_or_default();
        let of_receiver: &mut HashMap<_, _> = reported.entry(label("receiver")).or_default();
        let newest = of_receiver.entry(label("integration")).or_insert(alarm);
        if alarm.starts_at > newest.starts_at {
            *newest = alarm;
        }
    }

    let mut waits = Vec::new();
    for group in groups {
        let info = &group.info;
        let Some(alarms) = reported.get(&*info.receiver.name) else { continue };
        for (log, status) in dispatcher.log_entries(info).into_iter().zip(dispatcher.integration_statuses(info)) {
            let Some(alarm) = alarms.get(status.kind).filter(|alarm| may_mean(alarm, &log.key)) else { continue };

            // After a restart there is no delivery until the alerts are posted again.
            let members = || group.members.iter().filter_map(|at| alerts.get(*at));
            let is_lacking = |alert: &ShownAlert| {
                group.state(alert) == AlertState::Active
                    && alert.unconfirmed_until.is_some()
                    && alert.notified_at(log.entry.as_deref(), now).is_none()
            };
            let since = alarm.starts_at;
            let restored = DeliveryStatus { since, failures: 0, error: None, next_try: None, is_running: false };

            let Some(delivery) = status.delivery.or_else(|| members().any(is_lacking).then_some(restored)) else {
                continue;
            };
            if delivery.since <= alarm.starts_at + ON_TIME {
                waits.push((log.key, DeliveryStatus { error: cause_of(alarm), ..delivery }));
            }
        }
    }
    waits
}

/// Whether `alarm` can be about the integration of `key`. Its labels name only the kind, and its cause also the index.
fn may_mean(alarm: &ShownAlert, key: &LogKey) -> bool {
    let alert = alarm.entry.lock();
    let named = alert.annotations.get("cause").and_then(|cause| cause.split_once("]: "));
    named.is_none_or(|(name, _)| name.ends_with(&format!("[{}", key.index)))
}

/// Returns the error that the `NotificationUndelivered` alert `alarm` reports, without the integration's name in front.
fn cause_of(alarm: &ShownAlert) -> Option<String> {
    Some(alarm.entry.lock().annotations.get("cause")?.split_once("]: ")?.1.to_owned())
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
