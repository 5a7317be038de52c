//! Raises `NotificationUndelivered`, the *alarm*, for alerts that could not be delivered to a *watched* receiver
//! (docs/operate.md). A receiver is watched if it has a *fallback*, a route that takes its alarms. Each node
//! records the new firings of its failed requests, and compares them with the existing alarms every few seconds, in a
//! *sweep*. An alarm *covers* the alerts that it reports, and is *open* until a node resolves it.
//!
//! Any node whose request has failed raises an alarm, because a request that hangs fails on one node only. A node
//! resolves an alarm only because of state that all nodes share: the notification log, a mute, or the alert's end. If
//! seeing no failure were enough, a node that has not tried yet would resolve its peer's alarm. The alarms are the only
//! state that has to survive a node.

mod alarm;
mod raising;
mod text;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use tokio::time::{Instant, sleep_until};

use self::{alarm::Alarm, raising::AlarmRaiser, text::ALERT_LABEL};
use crate::{
    alert::{Fingerprint, Posted, own::is_undelivered_alarm},
    base::clock::{Clock, Time},
    pipeline::{
        delivery::failed_first_attempts::FailedFirstAttempt,
        dispatch::undelivered::{UndeliveredLookup, UndeliveredStatus},
        intake::Intake,
        notify::Peer,
        routing::watches::Watched,
    },
};

const INTERVAL_MS: u128 = 3000;
/// The maximum number of firing `NotificationUndelivered` alerts for each watched integration. Further undelivered
/// alerts wait until one of those is resolved, or until they are garbage-collected themselves.
const OPEN_ALARMS_MAX: usize = 100;

/// The dependencies of an [`UndeliveredWatcher`].
pub(super) struct WatchParts<'a> {
    pub clock: &'a Clock,
    pub started_at: Time,
    pub intake: &'a Intake,
    pub peer: &'a Peer,
    pub external_url: &'a Arc<str>,
}

/// Periodically raises, refreshes and resolves `NotificationUndelivered` alerts, and remembers this node's failed
/// deliveries in between.
#[derive(Default)]
pub(super) struct UndeliveredWatcher {
    failed: BTreeMap<Watched, FailedFirings>,
    alarms: Vec<Fingerprint>,
    /// The dispatcher's count of alert changes when the store was last searched for `NotificationUndelivered` alerts.
    /// The search is repeated only when that count has moved.
    searched_at: Option<u64>,
}

/// The firing alerts that this node has failed to deliver to one kind of integration in one receiver, by fingerprint.
type FailedFirings = BTreeMap<Fingerprint, FailedFiring>;

struct FailedFiring {
    failure: FailedFirstAttempt,
    /// Whether the undelivered alert has ended, and a `NotificationUndelivered` alert has reported it. The failure is
    /// still remembered, because delivery retries may go on after that report is resolved.
    is_done: bool,
    /// Whether the undelivered alert was garbage-collected while a firing `NotificationUndelivered` reported it.
    is_collected: bool,
}

impl UndeliveredWatcher {
    /// Checks for undelivered alerts every few seconds, and returns when the next check would be after `end`. Returns
    /// at once if there is no failed delivery, no `NotificationUndelivered` alert, and no route for one.
    pub async fn sweep_until(&mut self, end: Instant, parts: &WatchParts<'_>) {
        while parts.intake.dispatcher.has_watches() || !self.alarms.is_empty() || !self.failed.is_empty() {
            let turn = parts.next_turn();
            if turn > end {
                return;
            }

            sleep_until(turn).await;
            if parts.peer.settling().is_none() {
                self.sweep(parts);
            }
        }
    }

    fn sweep(&mut self, parts: &WatchParts<'_>) {
        let now = parts.clock.now();
        let lookup = parts.intake.dispatcher.undelivered_lookup(now);
        self.take_failures(parts, &lookup);

        let mut alarms = self.read_alarms(parts.intake, &lookup);
        for watched in self.failed.keys() {
            alarms.entry(watched.clone()).or_default();
        }

        let mut posts = Vec::new();
        for (watched, mut alarms) in alarms {
            let failed = self.failed.entry(watched.clone()).or_default();
            posts.extend(parts.posts(&watched, failed, &mut alarms, &lookup));
        }
        self.failed.retain(|_, failed| !failed.is_empty());
        drop(lookup);

        if !posts.is_empty() {
            // `accept` itself counts and logs any post that it refuses.
            parts.intake.accept(&posts, now);
        }
    }

    fn take_failures(&mut self, parts: &WatchParts<'_>, lookup: &UndeliveredLookup<'_>) {
        let is_over =
            |alert: &Fingerprint| parts.intake.alerts.get(*alert).is_some_and(|one| !one.may_fire(lookup.now));
        let fires = |alert: &Fingerprint| parts.intake.alerts.get(*alert).is_some_and(|one| one.may_fire(lookup.now));
        for failed in self.failed.values_mut() {
            failed.retain(|alert, firing| !firing.is_done || is_over(alert));
            // A garbage-collected alert that fires again needs an alarm of its own.
            failed.retain(|alert, firing| !firing.is_collected || !fires(alert));
        }

        for (watched, new) in parts.intake.dispatcher.take_failed_first_attempts() {
            let failed = self.failed.entry(watched).or_default();
            for (alert, mut failure) in new {
                // This node does not know when an alert from before its start was first due.
                let accepted_at = failure.entry.lock().accepted_at;
                if accepted_at < parts.started_at {
                    failure.due_at = accepted_at;
                }
                failed.entry(alert).or_insert(FailedFiring { failure, is_done: false, is_collected: false });
            }
        }
    }

    /// Reads the `NotificationUndelivered` alerts from the store, grouped by the integration that they report on. The
    /// oldest come first in each list.
    fn read_alarms(&mut self, intake: &Intake, lookup: &UndeliveredLookup<'_>) -> BTreeMap<Watched, Vec<Alarm>> {
        let changes = intake.dispatcher.change_count();
        if self.searched_at.replace(changes) != Some(changes) {
            let mut found = intake.alerts.snapshot();
            found.retain(|entry| is_undelivered_alarm(entry.labels()));
            found.sort_by_cached_key(|entry| (entry.lock().accepted_at, entry.fingerprint()));
            self.alarms = found.iter().map(|entry| entry.fingerprint()).collect();
        }

        let mut alarms: BTreeMap<Watched, Vec<Alarm>> = BTreeMap::new();
        for entry in self.alarms.iter().filter_map(|alarm| intake.alerts.get(*alarm)) {
            if let Some((watched, alarm)) =
                Watched::of_alarm(entry.labels()).zip(Alarm::read(&entry, &intake.alerts, lookup))
            {
                alarms.entry(watched).or_default().push(alarm);
            }
        }
        alarms
    }
}

/// Returns the alerts that firing `NotificationUndelivered` alerts list in their descriptions. Garbage collection has
/// to keep them, because their labels are needed to tell whether they are delivered or muted later.
///
/// An incomplete list, which ends with a count of further alerts, is skipped. Otherwise a silence for the listed alerts
/// would resolve `NotificationUndelivered` for the unlisted ones too.
#[must_use]
pub fn listed_as_undelivered(intake: &Intake, now: Time) -> BTreeSet<Fingerprint> {
    let mut listed = BTreeSet::new();
    if !intake.dispatcher.has_watches() {
        return listed;
    }

    for entry in intake.alerts.snapshot() {
        if !is_undelivered_alarm(entry.labels()) || !entry.may_fire(now) {
            continue;
        }

        let alarm = entry.lock();
        if !text::has_unlisted(&alarm.annotations) {
            listed.extend(text::listed(&alarm.annotations));
        }
    }
    listed
}

impl WatchParts<'_> {
    /// Returns when this node next checks for undelivered alerts. The time is staggered by the node's position.
    ///
    /// Each node thus knows the `NotificationUndelivered` alerts that the previous one has raised. Two nodes that
    /// checked at once might divide the undelivered alerts differently, and report them twice.
    fn next_turn(&self) -> Instant {
        let position = self.peer.position();
        let index = position.wait.as_millis().checked_div(position.peer_timeout.as_millis()).unwrap_or(0);
        let offset = INTERVAL_MS * index / (u128::from(position.others) + 1);

        let now = u128::try_from(self.clock.now().timestamp_millis()).unwrap_or(0);
        let left = INTERVAL_MS - now.saturating_sub(offset) % INTERVAL_MS;
        self.clock.monotonic() + Duration::from_millis(left as u64)
    }

    /// Returns the `NotificationUndelivered` alerts to post for the integration `watched`: updates of the existing ones
    /// (`alarms`), and new ones for the undelivered alerts in `failed` that are not reported yet.
    fn posts(
        &self,
        watched: &Watched,
        failed: &mut FailedFirings,
        alarms: &mut [Alarm],
        lookup: &UndeliveredLookup<'_>,
    ) -> Vec<Posted<'static>> {
        let alerts = &self.intake.alerts;
        let is_full = alarms.iter().filter(|alarm| alarm.is_open).count() >= OPEN_ALARMS_MAX;
        let uncovered = self.find_uncovered(watched, failed, alarms, lookup);

        let mut posts: Vec<_> = alarms.iter().filter_map(|alarm| alarm.next_post(watched, alerts, lookup)).collect();
        if uncovered.is_empty() {
            return posts;
        }

        if is_full {
            self.intake.metrics.limit_reached_total.with_label_values(&["undelivered_alarms"]).inc();
            failed.retain(|alert, _| alerts.get(*alert).is_some());
        } else {
            let has_peers = self.peer.position().others > 0;
            let raiser = AlarmRaiser { watched, alarms, lookup, has_peers, external_url: self.external_url };
            let firings = uncovered.iter().filter_map(|alert| failed.get(alert));
            posts.extend(raiser.posts(firings.map(|firing| &firing.failure).collect()));
        }
        posts
    }

    /// Returns the undelivered alerts in `failed` that no existing `NotificationUndelivered` alert (`alarms`) reports
    /// yet. Also drops from `failed` those that need no report any more, and marks the `alarms` that must keep firing.
    fn find_uncovered(
        &self,
        watched: &Watched,
        failed: &mut FailedFirings,
        alarms: &mut [Alarm],
        lookup: &UndeliveredLookup<'_>,
    ) -> Vec<Fingerprint> {
        let mut uncovered = Vec::new();
        failed.retain(|alert, FailedFiring { failure, is_done, is_collected }| {
            if *is_done {
                return true;
            }

            let in_store = self.intake.alerts.get(*alert);
            let status = lookup.status_of(in_store.as_ref().unwrap_or(&failure.entry), watched, failure.failed_at);
            if status == UndeliveredStatus::Cleared {
                return false;
            }

            if let Some(alarm) = alarms.iter_mut().find(|alarm| alarm.covers(failure, status, lookup.now)) {
                alarm.note_covered(*alert);
                *is_done = !alarm.is_needed_for(status);
                if alarm.is_open && (*is_collected || in_store.is_none()) {
                    // Only some garbage-collected alerts are remembered, so they must not cause the replacement of an
                    // alarm that stands for all of them.
                    *is_collected = true;
                    return alarm.try_keep_collected();
                }

                alarm.is_needed |= !*is_done;
                return true;
            }

            let has_fallback = lookup.timers(&watched.alarm_labels(&[(ALERT_LABEL, failure.entry.name())])).is_some();
            if has_fallback {
                uncovered.push(*alert);
            }
            has_fallback
        });
        uncovered
    }
}
