//! Drives routing, grouping, the stages and delivery, and tells `report` what they did. Nothing here knows HTTP, disks
//! or gossip.
//!
//! [`Dispatcher`] is the interface, and `runner` has the tasks. `flush` takes a group through one flush, and `attempt`
//! takes what is due to its receiver. `catch_up` gets the flush times from a peer after a start or a pause. `fates`
//! answers the questions of the fallback.
//!
//! A refresh of an alert passes none of them: groups share the alert's [`Entry`] with the store and read it when they
//! flush.
//!
//! Lock order: the configuration (`epoch`), a group, the deliveries; all other locks are taken last. The configuration
//! is read-locked while alerts are placed or groups are read, and write-locked while a reload routes all alerts again.
//! docs/developing/concurrency.md has the whole order.

mod attempt;
mod catch_up;
pub(super) mod fates;
mod flush;
mod runner;

use std::{
    cell::LazyCell,
    collections::HashSet,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::RwLock;

use self::{catch_up::CatchUp, fates::Fates, runner::Runner};
use crate::{
    alert::{Change, Entry, Fingerprint, Labels},
    base::{
        blocking,
        clock::{Clock, Time},
        metrics::Metrics,
        tasks::lasting,
    },
    config::Receiver,
    net::trace,
    pipeline::{
        delivery::{missed::MissedByIntegration, queue::Deliveries},
        grouping::{groups::Groups, placement::Placer, timers::Timers},
        inhibit::Inhibitor,
        notify::{Peer, peer::PeerGroup},
        report::Reporter,
        routing::{plan::Epoch, tree},
        views::Inspector,
    },
    state::{
        alert_store::Alerts,
        nflog::{LogEntry, LogKey, Nflog},
        silence::Silences,
    },
};

pub use super::{
    delivery::{attempt::HeldEnds, state::DeliveryStatus},
    grouping::members::AlertState,
    parts::DispatcherParts,
    routing::{misses::Miss, plan::Plan},
    views::{GroupSnapshot, GroupView, IntegrationLog, IntegrationStatus, Selection},
};

/// Groups alerts and notifies their receivers. Cheap to clone; all clones are one dispatcher.
#[derive(Clone)]
pub struct Dispatcher(Arc<Inner>);

struct Inner {
    clock: Clock,
    metrics: Arc<Metrics>,
    peer: Peer,
    alerts: Arc<Alerts>,
    nflog: Arc<Nflog>,
    silences: Arc<Silences>,
    epoch: Arc<RwLock<Epoch>>,
    placer: Arc<Placer>,
    catch_up: Arc<CatchUp>,
    groups: Arc<Groups>,
    deliveries: Arc<Deliveries>,
    reporter: Arc<Reporter>,
    inspector: Inspector,
    external_url: Arc<str>,
    runner: Arc<Runner>,
    started: AtomicBool,
    change_count: AtomicU64,
}

impl Dispatcher {
    /// Nothing is dispatched before [`Dispatcher::start`], but the configuration's series and gauges exist.
    #[must_use]
    pub fn new(parts: DispatcherParts, plan: &Plan) -> Self {
        let epoch = Arc::new(RwLock::new(Epoch::new(plan, 1, &parts.metrics)));
        parts.alerts.set_routing(epoch.read().router.destinations());

        let timers = Arc::new(Timers::default());
        let groups = Arc::new(Groups::new(&parts, timers.clone()));
        let deliveries = Arc::new(Deliveries::new(&parts, timers.clone()));
        let reporter = Arc::new(Reporter::new(&parts));
        let placer = Arc::new(Placer::new(&parts, groups.clone(), reporter.clone()));

        Dispatcher(Arc::new(Inner {
            catch_up: Arc::new(CatchUp::new(&parts, placer.clone(), groups.clone(), deliveries.clone())),
            placer,
            inspector: Inspector::new(&parts, deliveries.clone()),
            runner: Arc::new(Runner::new(&parts, timers, groups.clone(), deliveries.clone(), reporter.clone())),
            external_url: parts.external_url,
            clock: parts.clock,
            metrics: parts.metrics,
            peer: parts.peer,
            alerts: parts.alerts,
            nflog: parts.nflog,
            silences: parts.silences,
            epoch,
            groups,
            deliveries,
            reporter,
            started: AtomicBool::new(false),
            change_count: AtomicU64::new(0),
        }))
    }

    /// Passes the alerts restored from disk to the inhibitor, routes them, and starts flushing groups on the current
    /// tokio runtime.
    pub fn start(&self, alerts: &dyn Fn() -> Vec<Arc<Entry>>) {
        let epoch = self.0.epoch.write();
        self.0.placer.load(&epoch, &alerts(), true);
        drop(epoch);

        if !self.0.started.swap(true, Ordering::Relaxed) {
            let flushes = self.0.runner.clone().run(self.0.epoch.clone(), self.0.catch_up.clone());
            tokio::spawn(lasting("flushes", flushes));
        }
    }

    /// Checks for ever that flushes move. They are stalled when not one has finished within `limit`. A backlog is no
    /// stall.
    pub fn watch(&self, limit: Duration) -> impl Future<Output = ()> + use<> {
        self.0.runner.clone().watch(limit)
    }

    /// What [`Dispatcher::watch`] has found. It takes no lock.
    #[must_use]
    pub fn is_stalled(&self) -> bool {
        self.0.runner.is_stalled()
    }

    /// Handles alerts that a post or a peer has changed in the store: passes them to the inhibitor, then adds them to
    /// their groups. Refreshes change no group.
    pub fn observe(&self, changes: &[(Arc<Entry>, Change)]) {
        let began = self.0.clock.monotonic();
        let epoch = blocking::read(&self.0.epoch);
        for (entry, _) in changes {
            epoch.inhibitor.observe(entry);
        }

        let mut placed = 0u64;
        let mut span = trace::Span::default();
        for (entry, change) in changes {
            if matches!(change, Change::Refreshed | Change::Extended) {
                continue;
            }
            if placed == 0 {
                span = trace::child("dispatch.Dispatcher.routeAlert");
            }
            self.0.placer.place(&epoch, entry, *change);
            placed += 1;
        }

        if placed > 0 {
            self.0.change_count.fetch_add(placed, Ordering::Relaxed);
            span.set("alerting.alerts.count", usize::try_from(placed).unwrap_or(usize::MAX));
            let took = self.0.clock.monotonic().saturating_duration_since(began);
            self.0.metrics.dispatcher_alert_processing_duration_seconds.observe_many(placed, took);
        }
    }

    /// Applies a new configuration. `alerts` lists the store; it is called under the configuration's lock, so that no
    /// alert is missed. Groups whose route did not change keep their schedule and their deliveries.
    pub fn reload(&self, plan: &Plan, alerts: &dyn Fn() -> Vec<Arc<Entry>>) {
        let mut epoch = self.0.epoch.write();
        let new = Epoch::new(plan, epoch.number + 1, &self.0.metrics);
        new.inherit_paces(&epoch);
        self.0.alerts.set_routing(new.router.destinations());
        *epoch = new;

        self.0.placer.load(&epoch, &alerts(), false);
        self.0.deliveries.move_to_successors(&self.0.groups);
        self.0.deliveries.reloaded(&epoch);
    }

    /// These alerts were dropped from the store. `current` looks one up there: an alert that was posted again meanwhile
    /// has a new entry, which is not forgotten.
    pub fn forget(&self, fingerprints: &[Fingerprint], current: impl Fn(Fingerprint) -> Option<Arc<Entry>>) {
        let epoch = blocking::read(&self.0.epoch);
        epoch.router.forget(fingerprints);
        self.0.groups.finished.forget(fingerprints);

        for fingerprint in fingerprints {
            epoch.inhibitor.forget(*fingerprint);
            if let Some(entry) = current(*fingerprint) {
                epoch.inhibitor.observe(&entry);
            }
        }
    }

    /// Takes alerts out of their groups that gave way in the store, whatever is due for them.
    pub fn evict(&self, entries: &[Arc<Entry>]) {
        self.0.placer.evict(&blocking::read(&self.0.epoch), entries);
        self.0.change_count.fetch_add(1, Ordering::Relaxed);
    }

    /// What the groups take of the memory budget.
    #[must_use]
    pub fn groups_bytes(&self) -> usize {
        self.0.groups.bytes()
    }

    /// The inhibition rules in force, with the alerts that they know. Waits while a configuration is loaded.
    #[must_use]
    pub fn inhibitor(&self) -> Arc<Inhibitor> {
        Arc::clone(&blocking::read(&self.0.epoch).inhibitor)
    }

    /// Whether a group still holds the alert. A group holds a resolved alert until it has been notified.
    #[must_use]
    pub fn holds(&self, entry: &Entry) -> bool {
        !self.0.placer.groups_of(&blocking::read(&self.0.epoch), entry).is_empty()
    }

    /// Those of the log's keys that belong to no group. Before the start that is not known of any.
    #[must_use]
    pub fn unused_keys(&self, mut keys: HashSet<LogKey>) -> HashSet<LogKey> {
        if !self.0.started.load(Ordering::Relaxed) {
            return HashSet::new();
        }

        let _no_reload = blocking::read(&self.0.epoch);
        for group in self.0.groups.all() {
            for integration in group.lock().route.integrations.iter() {
                keys.remove(&integration.log_key(&group.key));
            }
        }
        keys
    }

    /// Records an event for each group that has this posted alert already. To be called before [`Self::observe`].
    pub fn report_repost(&self, entry: &Entry) {
        self.0.placer.report_repost(&blocking::read(&self.0.epoch), entry);
    }

    /// The alerts of the group that a peer asks about. `None` if there is no such group, or it has another key here.
    #[must_use]
    pub fn members_of(&self, route: usize, group: Fingerprint, key: &LogKey) -> Option<Vec<Arc<Entry>>> {
        let index = tree::RouteIndex(u32::try_from(route).ok()?);
        let group = self.0.groups.get((index, group))?;
        if group.key != key.group_key {
            return None;
        }

        let state = group.lock();
        Some(state.members.iter().map(|member| member.entry.clone()).collect())
    }

    /// The groups for a peer that was away; `None` while this node has to catch up itself.
    #[must_use]
    pub fn shared_groups(&self) -> Option<Vec<PeerGroup>> {
        let _no_reload = blocking::read(&self.0.epoch);
        self.0.catch_up.shared()
    }

    /// Puts alerts back into their groups that a sender has resolved, and that a peer's log entry has as firing.
    /// `current` looks one up in the store.
    pub fn reopen(&self, key: &LogKey, logged: &LogEntry, current: impl Fn(Fingerprint) -> Option<Arc<Entry>>) {
        // For an integration that takes no resolutions, a noted end is all that there is to do.
        let takes_ends = LazyCell::new(|| blocking::read(&self.0.epoch).sends_resolved(key));

        for (alert, has_end) in self.0.groups.finished.open_in(logged) {
            if has_end && !*takes_ends {
                continue;
            }
            let Some(entry) = current(alert) else { continue };

            let is_explicit = entry.lock().explicit;
            if is_explicit {
                self.0.placer.place_if_due(&blocking::read(&self.0.epoch), &entry);
            }
        }
    }

    /// Makes a delivery that waits for peers decide again.
    pub fn reconsider(&self, key: &LogKey) {
        self.0.deliveries.wake(key);
    }

    /// Loads the routes of these alerts into the CPU cache, for calls of [`Dispatcher::receivers_of`] that follow.
    pub fn prefetch(&self, alerts: impl Iterator<Item = Fingerprint>) {
        blocking::read(&self.0.epoch).router.prefetch(alerts);
    }

    /// The receivers of the alert's routes in tree order, repetitions included.
    #[must_use]
    pub fn receivers_of(&self, fingerprint: Fingerprint, labels: &Labels) -> Arc<[Arc<str>]> {
        blocking::read(&self.0.epoch).router.paths_of(fingerprint, labels).receivers.clone()
    }

    /// Groups with their alerts, sorted by labels, then by receiver. `select` is asked once for each group, by its
    /// labels and its receiver. Groups without any alert that is wanted are left out. Waits while a configuration is
    /// loaded.
    #[must_use]
    pub fn groups<W: Fn(&Labels) -> bool>(
        &self,
        select: impl Fn(&Labels, &Receiver) -> Selection<W>,
    ) -> Vec<GroupView> {
        let _no_reload = blocking::read(&self.0.epoch);
        let now = self.0.clock.now();
        GroupView::sorted(self.0.groups.all(), |group| GroupView::of(group, now, &self.0.external_url, &select))
    }

    /// Ends that are held back at the moment.
    #[must_use]
    pub fn held_ends(&self, now: Time) -> Option<HeldEnds> {
        let mut held = self.0.reporter.held_ends().filter(|held| held.until > now)?;
        let unreachable = self.0.peer.members().unreachable;
        held.peers.retain(|peer| unreachable.contains(peer));
        (!held.peers.is_empty()).then_some(held)
    }

    /// All groups, in no order. Waits while a configuration is loaded.
    #[must_use]
    pub fn group_snapshots(&self, now: Time) -> Vec<GroupSnapshot> {
        let epoch = blocking::read(&self.0.epoch);
        let groups = self.0.groups.all();
        drop(epoch);
        groups.into_iter().filter_map(|group| GroupSnapshot::of(group, now)).collect()
    }

    /// Grows when an alert is added, changed or resolved by a post or a peer. A refresh does not count.
    #[must_use]
    pub fn change_count(&self) -> u64 {
        self.0.change_count.load(Ordering::Relaxed)
    }

    /// Notifications whose last attempt on this node failed, and those that are queued behind them.
    #[must_use]
    pub fn failing_deliveries(&self) -> Vec<(LogKey, DeliveryStatus)> {
        self.0.deliveries.failing()
    }

    /// Whether any receiver has a fallback.
    pub(crate) fn has_watches(&self) -> bool {
        !blocking::read(&self.0.epoch).watches.is_empty()
    }

    /// The firings that this node has failed to deliver to such receivers since the last call.
    pub(crate) fn take_missed(&self) -> MissedByIntegration {
        self.0.deliveries.missed.take()
    }

    pub(crate) fn fates(&self, now: Time) -> Fates<'_> {
        let Inner { epoch, groups, nflog, silences, .. } = &*self.0;
        Fates { epoch: blocking::read(epoch), groups, nflog, silences, now }
    }

    /// The log entry of each integration of the group's receiver.
    #[must_use]
    pub fn log_entries(&self, group: &GroupSnapshot) -> Vec<IntegrationLog> {
        self.0.inspector.log_entries(group)
    }

    /// The status of each integration of the group's receiver, in the order of the configuration.
    #[must_use]
    pub fn integration_statuses(&self, group: &GroupSnapshot) -> Vec<IntegrationStatus> {
        self.integration_statuses_for(group, None)
    }

    /// The same, including when `alert` was last notified.
    #[must_use]
    pub fn integration_statuses_for(&self, group: &GroupSnapshot, alert: Option<&Labels>) -> Vec<IntegrationStatus> {
        self.0.inspector.statuses(group, alert)
    }

    /// The routes that match these labels, as indices in the depth-first order of the tree.
    #[must_use]
    pub fn routes_of(&self, labels: &Labels) -> Vec<usize> {
        blocking::read(&self.0.epoch).router.walk(labels).into_iter().map(|index| index.0 as usize).collect()
    }

    /// What keeps these labels from up to `limit` further receivers, the nearest first.
    #[must_use]
    pub fn misses_of(&self, labels: &Labels, limit: usize) -> Vec<Miss> {
        let router = Arc::clone(&blocking::read(&self.0.epoch).router);
        router.misses(labels, limit)
    }

    /// Frees unused capacity; call it every `--dispatch.maintenance-interval`. Empty groups are removed without it.
    pub fn maintain(&self) {
        blocking::read(&self.0.epoch).router.shrink();
        self.0.groups.shrink();
        self.0.deliveries.shrink();
        self.0.reporter.sweep();
    }

    /// Sets `alertmanager_alerts`, once groups run: to be called before a scrape.
    pub fn count_alerts(&self) {
        if self.0.started.load(Ordering::Relaxed) {
            self.0.groups.count_alerts();
        }
    }

    /// To be called before a scrape, which does not wait for a reload.
    pub fn measure_failures(&self) {
        if let Some(epoch) = self.0.epoch.try_read() {
            self.0.reporter.failing(&epoch, &self.0.deliveries.failing());
        }
    }

    /// Stops flushes and new attempts. Returns when the running attempts have ended; those still running after `grace`
    /// are abandoned and logged.
    pub async fn shutdown(&self, grace: Duration) {
        self.0.runner.shutdown(grace).await;
    }
}

#[cfg(test)]
mod tests;
