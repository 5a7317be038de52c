//! The cluster as the notification pipeline sees it.

use std::{fmt, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::{
    alertmanagers::Alertmanagers, asking::Asker, claims::SharedClaims, gate::Gate, membership::Membership,
    records::Records,
};
use crate::{
    clock::Clock,
    nflog::{LogKey, Writer},
    notify::peer::{
        Answers, End, Neighbours, Others, Position, Question,
        claims::{KeyId, Name, Phase},
    },
};

pub(super) struct ClusterPeer {
    pub clock: Clock,
    pub membership: Arc<Membership>,
    pub claims: Arc<SharedClaims>,
    pub records: Arc<Records>,
    pub gate: Arc<Gate>,
    pub alertmanagers: Arc<Alertmanagers>,
    pub asker: Arc<Asker>,
}

impl fmt::Debug for ClusterPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ClusterPeer").field(&self.membership.roster()).finish()
    }
}

impl Neighbours for ClusterPeer {
    fn is_settled(&self) -> bool {
        self.gate.is_open()
    }

    fn settle(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            self.gate.opened().await;
            true
        })
    }

    fn others(&self, key: &LogKey, log_count: u64, base: Instant) -> Others {
        let roster = self.membership.roster();
        let delay = self.alertmanagers.delay(key, &roster);
        let mut claims = self.claims.lock();
        // Like an Alertmanager, a node waits for its position once, and not before each retry.
        let base = if delay.is_zero() || claims.has_failed(KeyId::of(key)) { base } else { base + delay };
        claims.others(key, log_count, base, &roster, self.clock.monotonic())
    }

    fn follows_alertmanagers(&self, key: &LogKey) -> bool {
        self.alertmanagers.go_first(key)
    }

    fn delay_to_go_last(&self) -> Duration {
        self.alertmanagers.delay_to_go_last(&self.membership.roster())
    }

    fn ask(&self, question: Question) -> BoxFuture<'_, Answers> {
        self.asker.ask(question)
    }

    fn begin(&self, key: &LogKey, log_count: u64) -> bool {
        // A claim relayed in an answer can arrive after the log entry that releases it.
        self.records.release_notified_claims(key);
        let (now, key) = (self.clock.monotonic(), KeyId::of(key));
        if let Some(woke_at) = self.records.alerts().pauses().woke_at() {
            self.claims.lock().invalidate_question(key, woke_at);
        }
        let roster = self.membership.roster();
        let begins = self.claims.lock().begin(key, log_count, &roster, now);
        tracing::trace!(
            component = "cluster", me = %roster.me, at = %self.clock.now(), ?key, log_count, begins, "checked claim"
        );
        begins
    }

    fn force(&self, key: &LogKey, log_count: u64, limit: Duration) {
        self.claims.lock().force(KeyId::of(key), log_count, limit, self.clock.monotonic());
    }

    fn in_flight_until(&self, key: &LogKey, log_count: u64) -> Option<Instant> {
        self.claims.lock().in_flight_until(KeyId::of(key), log_count, self.clock.monotonic())
    }

    fn position(&self) -> Position {
        self.membership.position()
    }

    fn limit(&self, key: &LogKey) -> Option<Duration> {
        self.claims.lock().limit(KeyId::of(key))
    }

    fn failures(&self, key: &LogKey, log_count: u64) -> u32 {
        self.claims.lock().failures(KeyId::of(key), log_count, &self.membership.roster())
    }

    fn extend(&self, key: &LogKey, limit: Duration) {
        self.claims.lock().extend(KeyId::of(key), limit);
    }

    fn end(&self, key: &LogKey, end: End) {
        let (now, id) = (self.clock.monotonic(), KeyId::of(key));
        let claim = match end {
            End::Notified => self.claims.lock().release(id, false, now),
            End::NotDue => self.claims.lock().release(id, true, now),
            End::SteppedBack => self.claims.lock().step_back(id, now),
            End::Failed(failing) => Some(self.claims.lock().fail(id, failing, &self.membership.roster(), now)),
        };
        if end == End::Notified {
            self.records.release_notified_claims(key);
        }
        if let Some(claim) = claim {
            // Peers relay the orphan to this node too. The attempt that ends here needs no waking.
            let roster = self.membership.roster();
            self.claims.lock().note_withdrawal(&roster.me, &claim, Duration::ZERO, now);
            self.claims.announce(claim);
        }
    }

    fn holder(&self, key: &LogKey, log_count: u64) -> Option<(Name, Phase)> {
        self.claims.lock().holder(KeyId::of(key), log_count, self.clock.monotonic())
    }

    fn order(&self, key: &LogKey, log_count: u64) -> Vec<Name> {
        let mut order = self.claims.lock().order(KeyId::of(key), log_count, &self.membership.roster());
        self.alertmanagers.insert_into(&mut order, key);
        order
    }

    fn name_of(&self, writer: Writer) -> Option<Name> {
        let view = self.membership.view()?;
        let found = view.members.iter().find(|member| Writer::named(&member.name) == writer);
        found.map(|member| member.name.as_str().into())
    }

    fn unreachable_peers(&self) -> Vec<Name> {
        self.membership.unreachable(self.clock.monotonic())
    }

    fn ends_wait_until(&self, key: &LogKey) -> Option<Instant> {
        self.claims.lock().orphaned_until(KeyId::of(key), self.clock.monotonic())
    }
}
