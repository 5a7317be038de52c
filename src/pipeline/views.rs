//! Read-only snapshots of groups and deliveries, for the API and the web pages.

use std::sync::{Arc, atomic::Ordering};

use crate::{
    alert::{Alert, Entry, Fingerprint, Labels, Lookahead, prefetch, prefetch_labels},
    base::clock::Time,
    config::model::{Receiver, Route},
    pipeline::{
        delivery::{queue::Deliveries, state::DeliveryStatus},
        grouping::{
            group::{Group, GroupState},
            groups::Groups,
        },
        notify::{Peer, Reason, mute::Suppression, peer::claims},
        parts::DispatcherParts,
        routing::plan::{IntegrationInfo, RouteInfo},
    },
    state::nflog::{AlertHash, LogEntry, LogKey, Nflog, NodeHash},
    template::{Data, DataSource},
};

/// A group as the web pages show it. Its alerts are in no particular order.
#[derive(Clone)]
pub struct GroupSnapshot {
    pub key: Arc<str>,
    /// The index of the route in the depth-first order of the routing tree.
    pub route_index: usize,
    pub route: Arc<Route>,
    pub receiver: Arc<Receiver>,
    pub labels: Labels,
    /// The group's alerts, including resolved ones whose resolution has yet to be notified.
    pub entries: Vec<Arc<Entry>>,
    pub next_flush: Time,
    /// Whether the group has been flushed at least once.
    pub has_flushed: bool,
    /// Why the route is muted at the time of the snapshot: the kind of time interval (active or mute), and the names of
    /// the intervals. `None` if no time interval mutes it.
    pub muted_by: Option<(Suppression, Vec<Arc<str>>)>,
    group: Arc<Group>,
}

/// The state of one group's notifications to one integration, for display: the last one sent, any in progress, and
/// which node sends next.
#[derive(Clone, Debug, PartialEq)]
pub struct IntegrationStatus {
    /// The kind of integration, such as `webhook`. `index` is its position among the receiver's integrations of that
    /// kind.
    pub kind: &'static str,
    pub index: usize,
    /// When the last notification was accepted, and which node sent it.
    pub last_notified: Option<(Time, NodeHash)>,
    /// Whether the receiver may believe that some alert of the group still fires.
    pub is_open: bool,
    pub delivery: Option<DeliveryStatus>,
    /// The names of the nodes, in the order in which they may send. Empty without a cluster.
    pub order: Vec<Arc<str>>,
    /// The peer that is handling the notification, and whether it is asking for permission to send or is sending;
    /// `None` if no peer is doing either.
    pub holder: Option<(Arc<str>, claims::ClaimPhase)>,
    /// When the alert that was passed to `Inspector::statuses` was last notified to this integration as firing. `None`
    /// if it never was, or if no alert was passed. `resolved` is the same for its resolution.
    pub fired: Option<Time>,
    pub resolved: Option<Time>,
}

impl IntegrationStatus {
    /// Returns when the alert was last notified as firing; `None` if it never was, or was notified as resolved since.
    #[must_use]
    pub fn notified_firing(&self) -> Option<Time> {
        self.fired.filter(|fired| self.resolved < Some(*fired))
    }
}

/// The notification log's key and entry for one integration of one group.
pub struct IntegrationLog {
    pub key: LogKey,
    pub entry: Option<Arc<LogEntry>>,
    pub send_resolved: bool,
}

/// Which alerts of a group a listing includes.
#[derive(Clone, Copy, Debug)]
pub enum Selection<W> {
    None,
    All,
    /// The alerts whose labels the predicate accepts.
    By(W),
}

/// A group as the API shows it.
#[derive(Clone)]
pub struct GroupView {
    pub key: Arc<str>,
    pub labels: Labels,
    pub receiver: Arc<Receiver>,
    /// The inputs for rendering the route's `labels`; `None` if the route has no labels.
    label_source: Option<Box<LabelSource>>,
    /// Names of the time intervals that mute the group at the time of the request.
    pub muted_by: Vec<Arc<str>>,
    /// The selected alerts, sorted as in notifications: by job, then instance, then all labels. Includes resolved
    /// alerts whose resolution has yet to be notified.
    pub alerts: Vec<(Fingerprint, Arc<Entry>)>,
}

/// The inputs for rendering the `labels` of a group's route.
#[derive(Clone)]
struct LabelSource {
    route: Arc<RouteInfo>,
    external_url: Arc<str>,
    /// All alerts of the group, not only the selected ones. Empty if no label is a template.
    entries: Vec<Arc<Entry>>,
}

impl LabelSource {
    fn of(state: &GroupState, external_url: &Arc<str>) -> Option<Box<Self>> {
        let labels = &state.route.route.labels;
        if labels.is_empty() {
            return None;
        }

        let mut entries = Vec::new();
        if labels.values().any(|text| text.contains("{{")) {
            entries.extend(state.members.iter().map(|member| member.entry.clone()));
        }
        Some(Box::new(LabelSource { route: state.route.clone(), external_url: external_url.clone(), entries }))
    }
}

impl GroupView {
    /// Renders the route's label templates over the firing alerts, muted or not. A label whose template fails is left
    /// out. The error is logged only when a notification is built, not here.
    #[must_use]
    pub fn route_labels(&self, now: Time) -> Labels {
        let Some(source) = &self.label_source else { return Labels::default() };

        let firing = source.entries.iter().map(|entry| entry.alert()).filter(|alert| !alert.resolved_at(now));
        let alerts: Vec<Alert> = firing.map(|alert| Alert { ends_at: None, ..alert }).collect();
        let data = Data::new(&DataSource {
            receiver: &self.receiver.name,
            status: "firing",
            reason: Reason::Unknown.as_str(),
            group_labels: &self.labels,
            route_labels: &Labels::default(),
            alerts: &alerts,
            known: &[],
            external_url: &source.external_url,
            now,
        });

        let (labels, _) = source.route.templates.route_labels(&source.route.route.label_templates(), &data);
        labels
    }

    /// Applies `view` to each group, and returns the views sorted by labels, receiver and group key. A group for which
    /// `view` returns `None` is left out.
    pub(crate) fn sorted(mut groups: Vec<Arc<Group>>, view: impl Fn(&Group) -> Option<Self>) -> Vec<Self> {
        // Starting from the order of the previous listing makes the second sort nearly linear.
        groups.sort_by_cached_key(|group| group.sort_index.load(Ordering::Relaxed));
        let mut views: Vec<_> = groups.iter().filter_map(|group| Some((view(group)?, group))).collect();
        views.sort_by(|(a, _), (b, _)| {
            (&a.labels, &a.receiver.name, &a.key).cmp(&(&b.labels, &b.receiver.name, &b.key))
        });

        if views.len() == groups.len() {
            for (index, (_, group)) in views.iter().enumerate() {
                group.sort_index.store(index, Ordering::Relaxed);
            }
        }
        views.into_iter().map(|(view, _)| view).collect()
    }

    /// Builds the view of `group` with the alerts that `select` chooses. Returns `None` if the group was removed or no
    /// alert is chosen.
    pub(crate) fn of<W: Fn(&Labels) -> bool>(
        group: &Group,
        now: Time,
        external_url: &Arc<str>,
        select: impl Fn(&Labels, &Receiver) -> Selection<W>,
    ) -> Option<Self> {
        let mut state = group.lock();
        if state.removed {
            return None;
        }

        state.members.sort();
        let accepts = match select(&group.labels, &state.route.receiver) {
            Selection::None => return None,
            Selection::All => None,
            Selection::By(accepts) => Some(accepts),
        };

        let members: Vec<&Arc<Entry>> = state.members.iter().map(|member| &member.entry).collect();
        let members = Lookahead::new(members).prefetching(|few| {
            let few = few.iter().map(|entry| &***entry);
            prefetch(few.clone());
            if accepts.is_some() {
                prefetch_labels(few);
            }
        });
        let mut alerts: Vec<_> = members.map(|entry| (entry.fingerprint(), Arc::clone(entry))).collect();

        let view = GroupView {
            key: group.key.clone(),
            labels: group.labels.clone(),
            receiver: state.route.receiver.clone(),
            label_source: LabelSource::of(&state, external_url),
            muted_by: state.route.intervals.all_muting(now),
            alerts: Vec::new(),
        };
        drop(state);

        // Regular expressions may be slow, so they do not run under the lock.
        if let Some(accepts) = accepts {
            alerts.retain(|(_, alert)| accepts(alert.labels()));
        }
        (!alerts.is_empty()).then_some(GroupView { alerts, ..view })
    }
}

impl GroupSnapshot {
    /// Returns the group's stable id, which is the hash of its key and its receiver's name.
    #[must_use]
    pub fn id(&self) -> Fingerprint {
        crate::alert::fingerprint_of([(&*self.key, &*self.receiver.name)].into_iter())
    }

    pub(crate) fn of(group: Arc<Group>, now: Time) -> Option<Self> {
        let state = group.lock();
        if state.removed {
            return None;
        }

        let snapshot = GroupSnapshot {
            key: group.key.clone(),
            route_index: state.route.index.0 as usize,
            route: state.route.route.clone(),
            receiver: state.route.receiver.clone(),
            labels: group.labels.clone(),
            entries: state.members.iter().map(|member| member.entry.clone()).collect(),
            next_flush: state.schedule.next(),
            has_flushed: state.schedule.flushed_at().is_some(),
            muted_by: state.route.intervals.muting(now),
            group: group.clone(),
        };
        drop(state);
        Some(snapshot)
    }
}

/// Builds the status of a group's integrations for display, from the notification log, the queue of unsent
/// notifications and the peers' announcements.
pub(crate) struct Inspector {
    nflog: Arc<Nflog>,
    peer: Peer,
    deliveries: Arc<Deliveries>,
}

impl Inspector {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>) -> Self {
        Inspector { nflog: parts.nflog.clone(), peer: parts.peer.clone(), deliveries }
    }

    pub fn statuses(&self, snapshot: &GroupSnapshot, alert: Option<&Labels>) -> Vec<IntegrationStatus> {
        let integrations = snapshot.group.lock().route.integrations.clone();
        let hash = alert.map(AlertHash::of);
        integrations.iter().map(|integration| self.status(snapshot, integration, hash)).collect()
    }

    pub fn log_entries(&self, snapshot: &GroupSnapshot) -> Vec<IntegrationLog> {
        let integrations = snapshot.group.lock().route.integrations.clone();
        let log = |integration: &Arc<IntegrationInfo>| {
            let key = integration.log_key(&snapshot.key);
            IntegrationLog { entry: self.nflog.peek(&key), key, send_resolved: integration.send_resolved }
        };
        integrations.iter().map(log).collect()
    }

    /// Returns the notifications of `groups` that are still due here, and that a peer has failed to send.
    pub fn failing_on_peers(&self, groups: &Groups) -> Vec<(LogKey, DeliveryStatus)> {
        let failed = self.peer.failed_on_peers();
        if failed.is_empty() {
            return Vec::new();
        }

        let is_failing = |key: &LogKey| {
            let log_count = || self.nflog.peek(key).map_or(0, |entry| entry.log_count);
            failed.get(&claims::KeyId::of(key)).is_some_and(|highest| log_count() <= *highest)
        };
        let mut failing = Vec::new();
        for group in groups.all() {
            let integrations = group.lock().route.integrations.clone();
            let keys = integrations.iter().map(|integration| integration.log_key(&group.key)).filter(is_failing);
            failing.extend(keys.filter_map(|key| self.deliveries.status(&key).map(|status| (key, status))));
        }
        failing
    }

    fn status(
        &self,
        snapshot: &GroupSnapshot,
        integration: &IntegrationInfo,
        alert: Option<AlertHash>,
    ) -> IntegrationStatus {
        let key = integration.log_key(&snapshot.key);
        let entry = self.nflog.peek(&key);
        let order = self.peer.order(&key, entry.as_deref().map_or(0, |entry| entry.log_count));
        let record = entry.as_deref().zip(alert).and_then(|(entry, alert)| entry.history(alert));

        IntegrationStatus {
            kind: integration.integration_key.kind,
            index: integration.integration_key.index,
            last_notified: entry
                .as_deref()
                .filter(|entry| entry.notified_at > Time::UNIX_EPOCH)
                .map(|entry| (entry.notified_at, last_sending_node(entry))),
            is_open: entry.as_deref().is_some_and(LogEntry::is_open),
            delivery: self.deliveries.status(&key),
            order: order.nodes,
            holder: order.holder,
            fired: record.and_then(|record| record.fired).map(|request| request.answered_at),
            resolved: record.and_then(|record| record.resolved).map(|request| request.answered_at),
        }
    }
}

/// Returns the hash of the name of the node that sent the last notification in `entry`.
pub(crate) fn last_sending_node(entry: &LogEntry) -> NodeHash {
    let sends = entry.histories().flat_map(|(_, record)| {
        let fired = record.fired.as_ref().map(|request| (request.answered_at, request.node_hash));
        let resolved = record.resolved.as_ref().map(|request| (request.answered_at, request.node_hash));
        [fired, resolved]
    });
    sends.flatten().max_by_key(|(answered_at, _)| *answered_at).map_or(NodeHash::UNKNOWN, |(_, node_hash)| node_hash)
}
