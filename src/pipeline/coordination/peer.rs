//! Implements [`Neighbours`], the notification pipeline's interface to the cluster.

use std::{
    collections::HashMap,
    fmt,
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::{FutureExt as _, future::BoxFuture};
use tokio::time::Instant;

use super::{
    alertmanagers::Alertmanagers,
    asking::Questions,
    claims::ClaimDriver,
    expiring,
    gate::Gate,
    membership::Membership,
    message::{self, PeerRequest, PeerResponse},
    records::JoinedRecords,
};
use crate::{
    alert::Answered,
    base::{clock::Clock, durations::GROUPS_LIMIT},
    pipeline::notify::peer::{
        Neighbours, Order, PeerAttempts, PeerGroup, PeerNames, PeerWaits, Position, Question, Step, claims::KeyId,
    },
    state::{nflog::LogKey, replication::ConfigHashes},
};

pub(super) struct ClusterPeer {
    pub clock: Clock,
    pub membership: Arc<Membership>,
    pub claims: Arc<ClaimDriver>,
    pub gate: Arc<Gate>,
    pub alertmanagers: Arc<Alertmanagers>,
    pub questions: Arc<Questions>,
    pub config_hash: Arc<ConfigHashes>,
    pub records: JoinedRecords,
}

impl fmt::Debug for ClusterPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ClusterPeer").field(&self.membership.roster()).finish()
    }
}

impl Neighbours for ClusterPeer {
    fn settling(&self) -> Option<BoxFuture<'_, ()>> {
        if self.gate.is_open() { None } else { Some(self.gate.opened().boxed()) }
    }

    fn search_until(&self) -> Option<Instant> {
        self.gate.search_until()
    }

    fn position(&self) -> Position {
        let delay_to_go_last = self.alertmanagers.delay_to_go_last(&self.membership.roster());
        Position { delay_to_go_last, ..self.membership.position() }
    }

    fn peer_attempts(&self, key: &LogKey, log_count: u64) -> PeerAttempts {
        PeerAttempts {
            follows_alertmanagers: self.alertmanagers.go_first(key),
            delay: self.alertmanagers.delay(key, &self.membership.roster()),
            ..self.claims.peer_attempts(key, log_count)
        }
    }

    fn peer_waits(&self, key: &LogKey, log_count: u64, base: Instant, delay: Duration) -> PeerWaits {
        self.claims.peer_waits(key, log_count, base, delay)
    }

    fn ask(&self, question: Question) -> BoxFuture<'_, Answered> {
        self.questions.ask(question)
    }

    fn step(&self, key: &LogKey, step: Step) -> bool {
        self.claims.step(key, step)
    }

    fn failed_on_peers(&self) -> HashMap<KeyId, u64> {
        self.claims.failed_on_peers()
    }

    fn order(&self, key: &LogKey, log_count: u64) -> Order {
        let mut order = self.claims.order(key, log_count);
        self.alertmanagers.insert_into(&mut order.nodes, key);
        order
    }

    fn groups(&self) -> BoxFuture<'_, Vec<PeerGroup>> {
        Box::pin(async {
            let Some(cluster) = self.membership.cluster() else { return Vec::new() };
            let request = message::encode(&PeerRequest::Groups(self.config_hash.content()));
            let mut answers = cluster.call(self.membership.live_peers(), request, GROUPS_LIMIT);

            while let Some((peer, bytes)) = answers.next().await {
                let Some(PeerResponse::Groups(at, groups)) = message::decode(&bytes) else { continue };
                let age = Duration::from_millis(at.abs_diff(self.clock.now().timestamp_millis()));
                if age > GROUPS_LIMIT {
                    continue;
                }

                if let Some(records) = self.records.get().and_then(Weak::upgrade) {
                    expiring::fetch_undelivered_ends(&self.membership, &records, &peer, &groups).await;
                }
                return groups;
            }
            Vec::new()
        })
    }

    fn members(&self) -> PeerNames {
        let view = self.membership.view();
        PeerNames {
            known: view.iter().flat_map(|view| &view.members).map(|member| member.name.as_str().into()).collect(),
            unreachable: self.membership.unreachable(self.clock.monotonic()),
        }
    }
}
