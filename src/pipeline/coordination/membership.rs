//! Holds the handle to the cluster, and derives from its member list the order of the nodes and which peers are
//! missing.

use std::{sync::Arc, time::Duration};

use arc_swap::{ArcSwap, ArcSwapOption};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{
    message::{self, PeerRequest, PeerResponse},
    restart_state::SavedPeers,
};
use crate::{
    base::durations::{POSITION_STEP_MAX, RECENTLY_LOST},
    cluster::{Cluster, Member, View},
    pipeline::notify::peer::{
        Position,
        claims::{Name, Roster},
    },
};

pub(super) struct Membership {
    /// The running cluster. It is empty before joining and after stopping.
    cluster: ArcSwapOption<Cluster>,
    peer_timeout: Duration,
    roster: ArcSwap<Roster>,
    /// The names of the live Alertmanagers.
    alertmanagers: Mutex<Vec<Name>>,
    /// The name and generation of each live member when the member list was last examined. A member whose generation
    /// number has changed since then has restarted.
    processes: Mutex<Vec<(Name, u64)>>,
    /// The members that have recently gone down, left or restarted, each with the time at which that was noticed.
    lost: Mutex<Vec<(Name, Instant)>>,
    saved: Mutex<Option<SavedPeers>>,
}

impl Membership {
    pub fn new(peer_timeout: Duration) -> Self {
        Membership {
            cluster: ArcSwapOption::empty(),
            peer_timeout,
            roster: ArcSwap::from_pointee(roster("".into(), Vec::new(), Vec::new(), peer_timeout)),
            alertmanagers: Mutex::default(),
            processes: Mutex::default(),
            lost: Mutex::default(),
            saved: Mutex::default(),
        }
    }

    pub fn set_cluster(&self, cluster: Option<Cluster>) {
        self.cluster.store(cluster.map(Arc::new));
    }

    pub fn set_saved_peers(&self, saved: SavedPeers) {
        *self.saved.lock() = Some(saved);
    }

    pub fn cluster(&self) -> Option<Arc<Cluster>> {
        self.cluster.load_full()
    }

    pub fn view(&self) -> Option<Arc<View>> {
        self.cluster.load().as_ref().map(|cluster| cluster.view())
    }

    pub fn roster(&self) -> Arc<Roster> {
        self.roster.load_full()
    }

    /// Returns this node's position among the live members, and the waits that follow from it. In a cluster with
    /// Alertmanagers it assumes the last position, because this node may have to go last
    /// (docs/developing/mixed-cluster.md).
    pub fn position(&self) -> Position {
        let roster = self.roster.load();
        let alertmanagers = self.alertmanagers.lock().len();
        let before = roster.live.iter().filter(|name| **name < roster.me).count();
        let others = roster.live.len().saturating_sub(1) + alertmanagers;

        let dead = |view: Arc<View>| view.all().iter().filter(|(one, _)| !one.is_live()).count() + view.replaced.len();
        let position = if alertmanagers > 0 { others + 1 + self.view().map_or(0, dead) } else { before };
        let between = roster.ready.iter().filter(|name| **name < roster.me).count().saturating_sub(1);

        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        Position {
            wait: self.peer_timeout.saturating_mul(count(position)),
            peer_timeout: self.peer_timeout,
            others: count(others),
            takeover: takeover(roster.step, count(roster.ready.len().saturating_sub(1))),
            head_start: if alertmanagers > 0 { Duration::ZERO } else { head_start(roster.step, count(between)) },
            ..Position::default()
        }
    }

    pub fn live_peers(&self) -> Vec<String> {
        let roster = self.roster.load();
        roster.live.iter().filter(|name| **name != roster.me).map(ToString::to_string).collect()
    }

    /// Updates from `view` the lists that decide who notifies first: the live nodes, those of them that are ready to
    /// notify, and the Alertmanagers. Returns whether any list has changed.
    pub fn update_order(&self, own_name: &str, view: &View) -> bool {
        let live: Vec<_> = view.live().map(name_of).collect();
        let ready: Vec<_> = view.ready().map(name_of).collect();

        let before = self.roster.load();
        let changed = before.live != live || before.ready != ready;
        if changed {
            self.roster.store(Arc::new(roster(own_name.into(), live, ready, self.peer_timeout)));
        }

        let alertmanagers: Vec<_> = view.live_alertmanagers().map(name_of).collect();
        let mut known = self.alertmanagers.lock();
        let changed = changed || *known != alertmanagers;
        *known = alertmanagers;
        changed
    }

    pub fn save_peers(&self, view: &View) {
        if let Some(saved) = &mut *self.saved.lock() {
            saved.on_view(view);
        }
    }

    /// The members that went down, left or restarted since the last call.
    pub fn take_lost(&self, view: &View, now: Instant) -> Vec<Name> {
        let is_live =
            |(name, generation): &(Name, u64)| view.live().any(|m| *m.name == **name && m.generation == *generation);
        let mut known = self.processes.lock();
        let gone: Vec<_> = known.iter().filter(|process| !is_live(process)).map(|(name, _)| name.clone()).collect();
        if !gone.is_empty() || known.len() != view.live().count() {
            *known = view.live().map(|member| (name_of(member), member.generation)).collect();
        }
        drop(known);

        let mut lost = self.lost.lock();
        lost.retain(|(_, since)| now < *since + RECENTLY_LOST);
        lost.extend(gone.iter().map(|name| (name.clone(), now)));
        gone
    }

    /// Returns the peers that were declared down within [`RECENTLY_LOST`]. This node still asks them for permission to
    /// notify. When a partition heals, every node is briefly declared down, and each would otherwise act as if alone.
    pub fn recently_lost(&self, now: Instant) -> Vec<String> {
        let down = self.down();
        let lost = self.lost.lock();
        let recent = lost.iter().filter(|(name, since)| now < *since + RECENTLY_LOST && down.contains(name));
        recent.map(|(name, _)| name.to_string()).collect()
    }

    /// Whether this node had peers before it restarted and has reached none since.
    pub fn is_isolated(&self, now: Instant) -> bool {
        self.saved.lock().as_ref().is_some_and(|saved| saved.are_missing(now))
    }

    /// Peers that are down or were not seen since the restart, sorted.
    pub fn unreachable(&self, now: Instant) -> Vec<Name> {
        if self.cluster.load().is_none() {
            return Vec::new();
        }

        let mut names = self.down();
        names.extend(self.saved.lock().iter().flat_map(|saved| saved.missing(now)));
        names.sort_unstable();
        names.dedup();
        names
    }

    fn down(&self) -> Vec<Name> {
        self.view().iter().flat_map(|view| &view.members).filter(|member| !member.is_live()).map(name_of).collect()
    }

    /// Sends each peer the request that `request` builds for its name, and returns all responses. The response is
    /// `None` for a peer that is down, does not answer within `limit`, or runs a release that does not know the
    /// request.
    pub async fn ask_all(
        &self,
        request: impl Fn(&str) -> PeerRequest,
        limit: Duration,
    ) -> Vec<(Name, Option<PeerResponse>)> {
        let Some(view) = self.view() else { return Vec::new() };
        let asked = view.members.iter().filter(|member| !member.is_self).map(|member| {
            let request = member.is_live().then(|| request(&member.name));
            async move {
                let response = match request {
                    Some(request) => self.ask(&member.name, &request, limit).await,
                    None => None,
                };
                (name_of(member), response)
            }
        });
        join_all(asked).await
    }

    /// Sends `request` to `peer`, unless it is private and the peer must not see it. A query of the history can name an
    /// alert's labels.
    pub async fn ask(&self, peer: &str, request: &PeerRequest, limit: Duration) -> Option<PeerResponse> {
        if request.is_private() && self.view()?.unlisted.iter().any(|name| name == peer) {
            return None;
        }

        let mut answers = self.cluster()?.call([peer.to_owned()], message::encode(request), limit);
        let (_, bytes) = answers.next().await?;
        message::decode(&bytes)
    }
}

/// Returns the extra wait before a node notifies an alert that it learned of only from peers. The wait lets a node that
/// got the alert from Prometheus send first. It is one `step` (the wait per peer position) for each of the
/// `ready_peers`, plus a quarter so that the last of them can announce that it is sending.
fn takeover(step: Duration, ready_peers: u32) -> Duration {
    step * ready_peers * 5 / 4
}

/// Returns by how much this node shortens its peer-position wait for a new alert that was posted to it. `nodes_between`
/// counts the nodes between the first node and this one. For each of them it waits only a sixteenth of the usual
/// `step`, so the nodes follow each other closely and keep their order.
fn head_start(step: Duration, nodes_between: u32) -> Duration {
    step * nodes_between * 15 / 16
}

fn name_of(member: &Member) -> Name {
    member.name.as_str().into()
}

fn roster(me: Name, live: Vec<Name>, ready: Vec<Name>, peer_timeout: Duration) -> Roster {
    Roster { me, live, ready, step: peer_timeout.min(POSITION_STEP_MAX), peer_timeout }
}
