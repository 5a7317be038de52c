//! Asks the peers for a later end when half of an alert's life is over. Behind a load balancer, where each refresh
//! reaches only one node, this keeps the alert firing on the others, also if that node dies.
//!
//! With the same request, a node that catches up fetches the old ends that a peer has yet to notify.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use super::{
    membership::Membership,
    message::{self, PeerRequest, PeerResponse},
    records::{Records, Room, mark_of},
};
use crate::{
    alert::{Entry, Fingerprint, Source},
    base::{
        clock::{Clock, Time, delta},
        durations::{FETCH_BEFORE_END, ONE_POST, SHORT_LIFE},
    },
    cluster::codec::Blob,
    pipeline::notify::peer::{Life, PeerGroup},
    state::outbox::Kind,
};

/// Time between scans of all alerts.
const SCAN_MIN: Duration = Duration::from_secs(1);
const SCAN_MAX: Duration = Duration::from_secs(10);
const ASK_LIMIT: Duration = Duration::from_secs(1);
/// Alerts per request.
const ASKED_MAX: usize = 4096;

pub(super) async fn run(clock: Clock, membership: Arc<Membership>, records: Arc<Records>) {
    let mut wait = SCAN_MIN;
    loop {
        tokio::time::sleep(wait).await;
        let (ending, next) = ending(&records, clock.now());
        wait = next.clamp(SCAN_MIN, SCAN_MAX);

        let requests = ending.chunks(ASKED_MAX).map(|part| ask(&membership, &records, part.to_vec()));
        futures_util::future::join_all(requests).await;
    }
}

/// The firing alerts to ask for, and the time until the next scan. Those that get no later end are asked for again.
fn ending(records: &Records, now: Time) -> (Vec<(u64, u64, i64)>, Duration) {
    let margin = now + delta(FETCH_BEFORE_END);
    let mut next = SCAN_MAX;
    let mut ending = Vec::new();

    for entry in records.alerts().snapshot() {
        let alert = entry.lock();
        let Some(end) = alert.ends_at.filter(|end| *end > now && !alert.explicit) else { continue };
        next = next.min((end - margin).to_std().unwrap_or_default());

        // The node that gets a post shares it unasked if the life is long, or if it is a script's second one.
        let life = end - alert.updated_at;
        let mut is_stale = false;
        if life <= SHORT_LIFE && !alert.is_event() {
            next = next.min((life / 8).to_std().unwrap_or_default());
            // A copy from a peer is asked for one scan earlier, so that it always has half a life left.
            let eighths = if entry.source() == Source::Sender { 4 } else { 5 };
            is_stale = end - now < life / 8 * eighths;
        }

        if is_stale || end <= margin {
            ending.push((entry.fingerprint().0, alert.period, end.timestamp_millis()));
        }
    }

    (ending, next)
}

async fn ask(membership: &Membership, records: &Records, ending: Vec<(u64, u64, i64)>) {
    let Some(cluster) = membership.cluster() else { return };
    let peers = membership.live_peers();
    if peers.is_empty() {
        return;
    }

    let payload = message::encode(&PeerRequest::Expiring(ending));
    let mut answers = cluster.call(peers, payload, ASK_LIMIT);
    while let Some((_, bytes)) = answers.next().await {
        if let Some(PeerResponse::Expiring(alerts)) = message::decode(&bytes) {
            for alert in alerts {
                records.apply(Kind::Alert, &alert.0);
            }
        }
    }
}

/// Gets the ended alerts that this node lacks and the peer's groups still have, such as one whose "resolved" waits
/// under a silence. Exchanges carry only recent ends.
pub(super) async fn fetch_owed_ends(membership: &Membership, records: &Records, peer: &str, groups: &[PeerGroup]) {
    let ends: BTreeSet<u64> = groups.iter().flat_map(|group| &group.ends).map(|end| end.alert).collect();
    let lacking = ends.into_iter().filter(|alert| records.alerts().get(Fingerprint(*alert)).is_none());
    // Every copy is newer than period 0.
    let lacking: Vec<_> = lacking.map(|alert| (alert, 0, 0)).collect();

    let requests: Vec<_> = lacking.chunks(ASKED_MAX).map(|part| PeerRequest::Expiring(part.to_vec())).collect();
    let answers = requests.iter().map(|request| membership.ask(peer, request, ASK_LIMIT));
    for answer in futures_util::future::join_all(answers).await {
        let Some(PeerResponse::Expiring(alerts)) = answer else { continue };
        for alert in alerts {
            records.apply_owed_end(&alert.0);
        }
    }
}

/// The records of the listed alerts for which this node has newer information.
pub(super) fn answer(records: &Records, list: &[(u64, u64, i64)], now: Time) -> Vec<Blob> {
    let mut room = Room::new();
    let mut newer = Vec::new();
    for &(alert, period, end) in list.iter().take(ASKED_MAX) {
        let Some(entry) = records.alerts().get(Fingerprint(alert)) else { continue };
        if is_newer(&entry, period, end, now) {
            let Some(record) = room.fit(records.share(&entry)) else { break };
            newer.push(record);
        }
    }
    newer
}

/// Whether this copy is newer than a peer's firing one, which has this period and this end in Unix milliseconds.
fn is_newer(entry: &Entry, period: u64, end: i64, now: Time) -> bool {
    let mark = mark_of(entry, now);
    if mark.period != period {
        return mark.period > period;
    }

    match mark.state {
        Life::Ended => true,
        Life::Expired => false,
        Life::Firing => {
            let same_post_until = end.saturating_add(ONE_POST.num_milliseconds());
            entry.lock().ends_at.is_none_or(|mine| mine.timestamp_millis() > same_post_until)
        }
    }
}
