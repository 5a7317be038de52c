//! Answers the peers' requests, and receives their claims (statements that they are about to notify or are notifying).

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use super::{
    alertmanagers::Alertmanagers,
    claims::ClaimDriver,
    decision_queries, expiring,
    membership::Membership,
    message::{self, Answer, Answers, Ask, Asks, PeerRequest, PeerResponse},
    ration::Ration,
    reachability,
    records::{ByteBudget, Records},
};
use crate::{
    base::{clock::Clock, durations::FORWARD_LIMIT},
    cluster::{Handler, ReadReason, Sharing, codec::Blob},
    history::decision_log::{Reader, Subject},
    pipeline::notify::peer::claims::{KeyId, Name, Roster},
    state::nflog::LogKey,
};

#[derive(Clone)]
pub(super) struct Answerer {
    pub clock: Clock,
    pub decisions: Reader,
    pub membership: Arc<Membership>,
    pub claims: Arc<ClaimDriver>,
    pub records: Arc<Records>,
    pub alertmanagers: Arc<Alertmanagers>,
    pub ration: Arc<Mutex<Ration>>,
}

/// The bytes that are left for encoded log entries and for alerts in one response to a peer. They are counted
/// separately, so that alerts cannot crowd out a log entry.
struct ByteBudgets {
    log: ByteBudget,
    /// `None` if the peer must get no alerts.
    alerts: Option<ByteBudget>,
}

fn key_of(ask: &Ask) -> LogKey {
    LogKey {
        group_key: ask.group_key.as_str().into(),
        receiver: ask.receiver.as_str().into(),
        integration: ask.integration.as_str().into(),
        index: ask.index,
    }
}

impl Handler for Answerer {
    fn call(&self, from: String, sharing: Sharing, payload: Bytes) -> BoxFuture<'static, Option<Bytes>> {
        let response = match message::decode::<PeerRequest>(&payload) {
            Some(request) if request.is_private() && sharing == Sharing::Public => None,
            Some(PeerRequest::Asks(asks)) => {
                let from = from.into();
                let rivals = self.rivals(&from, &asks);
                if !rivals.is_empty() {
                    return Box::pin(self.clone().answer_after(rivals, from, sharing, asks));
                }
                Some(PeerResponse::Answers(self.answer_all(&from, sharing, &asks)))
            }
            Some(PeerRequest::Forwarded(asker, asks)) => {
                Some(PeerResponse::Answers(self.answer_all(&asker.into(), sharing, &asks)))
            }
            Some(PeerRequest::Decisions(Blob(question))) => {
                return decision_queries::answer(self.decisions.clone(), Subject::Decisions, question);
            }
            Some(PeerRequest::SilenceActivity(Blob(question))) => {
                return decision_queries::answer(self.decisions.clone(), Subject::SilenceActivity, question);
            }
            Some(PeerRequest::Reachability) => {
                self.membership.view().map(|view| reachability::answer(&view, &self.records.replica.config_hash))
            }
            Some(PeerRequest::Destinations) => {
                Some(PeerResponse::Destinations(reachability::destinations(&self.records.replica.config_hash)))
            }
            Some(PeerRequest::Expiring(list)) => {
                Some(PeerResponse::Expiring(expiring::answer(&self.records, &list, self.clock.now())))
            }
            Some(PeerRequest::ReadAlertmanagers(reason, asks)) => {
                return Box::pin(self.clone().read_for_peer(reason, asks));
            }
            Some(PeerRequest::Groups(hash)) if hash == self.records.replica.config_hash.content() => {
                let groups = self.records.intake.dispatcher.shared_groups();
                groups.map(|groups| PeerResponse::Groups(self.clock.now().timestamp_millis(), groups))
            }
            Some(PeerRequest::Groups(_)) | None => None,
        };

        Box::pin(std::future::ready(response.map(|response| message::encode(&response))))
    }

    fn notice(&self, from: &str, payload: Bytes) {
        let Some(updates) = message::decode(&payload) else { return };
        for key in self.claims.on_updates(from, updates) {
            self.records.wake_group(&key);
        }
    }
}

impl Answerer {
    /// Finds conflicts among the requests for permission to notify (`asks`) that the peer `from` has sent. Returns each
    /// other node that already has permission for one of these notifications although it comes after `from` in the
    /// order of sending, with the indices of those requests.
    fn rivals(&self, from: &Name, asks: &Asks) -> BTreeMap<Name, Vec<usize>> {
        let roster = self.membership.roster();
        let mut rivals: BTreeMap<Name, Vec<usize>> = BTreeMap::new();
        for (index, ask) in asks.asks.iter().enumerate() {
            let log_count = self.records.log_entry(&key_of(ask)).map_or(0, |entry| entry.log_count);
            for rival in self.claims.rivals(from, &ask.claim, log_count, &roster) {
                rivals.entry(rival).or_default().push(index);
            }
        }
        rivals
    }

    /// Answers the peer `from`, which asks for permission to notify. `rivals` are nodes that come after `from` in the
    /// order of sending, but already have this node's permission for the same notifications. The requests are first
    /// forwarded to them, because `from` may be unable to reach them.
    async fn answer_after(
        self,
        rivals: BTreeMap<Name, Vec<usize>>,
        from: Name,
        sharing: Sharing,
        asks: Asks,
    ) -> Option<Bytes> {
        let forward = rivals.into_iter().map(|(rival, indexes)| self.forward(rival, indexes, &from, &asks));
        futures_util::future::join_all(forward).await;
        Some(message::encode(&PeerResponse::Answers(self.answer_all(&from, sharing, &asks))))
    }

    async fn forward(&self, rival: Name, indexes: Vec<usize>, from: &Name, asks: &Asks) {
        let forwarded: Vec<Ask> = indexes.iter().filter_map(|index| asks.asks.get(*index)).cloned().collect();
        let keys: Vec<KeyId> = forwarded.iter().map(|ask| ask.claim.key).collect();
        let request = PeerRequest::Forwarded(from.to_string(), Asks { silences: asks.silences, asks: forwarded });

        if let Some(PeerResponse::Answers(answers)) = self.membership.ask(&rival, &request, FORWARD_LIMIT).await {
            for (key, answer) in keys.iter().zip(answers.answers) {
                self.records.apply_answer(&answer);
                self.claims.on_forwarded_answer(&rival, *key, &answer);
            }
        }
    }

    async fn read_for_peer(self, reason: ReadReason, asks: Asks) -> Option<Bytes> {
        if !self.alertmanagers.read_for_peer(reason).await {
            return None;
        }

        let silences = self.silences_for(&asks);
        let mut budget = ByteBudget::new();
        let mut log = Vec::new();
        for ask in &asks.asks {
            let key = key_of(ask);
            if let Some(entry) = self.records.log_entry(&key)
                && entry.content_hash() != ask.log
            {
                log.extend(Records::share_entry(&key, &entry, &mut budget));
            }
        }

        Some(message::encode(&PeerResponse::Read { silences, log }))
    }

    fn silences_for(&self, asks: &Asks) -> Vec<Blob> {
        if asks.silences == self.records.silences_sum() {
            return Vec::new();
        }

        let mut budget = ByteBudget::new();
        self.records.recent_silences().into_iter().filter_map(|silence| budget.fit(Blob(silence))).collect()
    }

    fn answer_all(&self, from: &Name, sharing: Sharing, asks: &Asks) -> Answers {
        let roster = self.membership.roster();
        let mut budgets =
            ByteBudgets { log: ByteBudget::new(), alerts: (sharing == Sharing::All).then(ByteBudget::new) };
        Answers {
            silences: self.silences_for(asks),
            answers: asks.asks.iter().map(|ask| self.answer(from, ask, &roster, &mut budgets)).collect(),
        }
    }

    fn answer(&self, from: &Name, ask: &Ask, roster: &Arc<Roster>, budgets: &mut ByteBudgets) -> Answer {
        let key = key_of(ask);
        let entry = self.records.log_entry(&key);
        let log_count = entry.as_ref().map_or(0, |entry| entry.log_count);
        let reply = self.claims.answer(from, &ask.claim, log_count, roster);

        let entry = entry.filter(|entry| entry.content_hash() != ask.log);
        Answer {
            yes: reply.yes,
            own: reply.own,
            others: reply.others,
            log: entry.and_then(|entry| Records::share_entry(&key, &entry, &mut budgets.log)),
            alerts: budgets.alerts.as_mut().map_or_else(Vec::new, |budget| self.alerts_for(ask, &key, budget)),
        }
    }

    /// Returns the encoded alerts to attach to the answer to `ask`, as far as they fit into `budget`.
    fn alerts_for(&self, ask: &Ask, key: &LogKey, budget: &mut ByteBudget) -> Vec<Blob> {
        let lacking = self.records.alerts_lacking(ask, key);
        let alerts = self.records.alerts();
        if alerts.is_crowded(self.clock.now()) {
            let bytes = lacking.iter().map(|entry| entry.weight()).sum();
            if !self.ration.lock().allows(bytes, alerts.memory_plan(), self.clock.monotonic()) {
                return Vec::new();
            }
        }

        lacking.iter().map_while(|entry| budget.fit(self.records.share(entry))).collect()
    }
}
