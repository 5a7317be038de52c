//! Asks the peers for a later `endsAt` when half of an alert's lifetime, from its last post to its end, is over. Behind
//! a load balancer, each refresh reaches only one node. Asking keeps the alert firing on the other nodes, even if that
//! node dies.
//!
//! A node that catches up after a start uses the same request to fetch old resolved alerts that a peer has yet to
//! notify.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use super::{
    membership::Membership,
    message::{self, PeerRequest, PeerResponse},
    records::{ByteBudget, Records, summary_of},
};
use crate::{
    alert::{Entry, Fingerprint, Source},
    base::{
        clock::{Clock, Time, delta},
        durations::{FETCH_BEFORE_END, ONE_POST, SHORT_LIFETIME},
    },
    cluster::codec::Blob,
    pipeline::notify::peer::{PeerGroup, SummaryStatus},
    state::outbox::Kind,
};

/// The shortest time between two scans for alerts that are about to expire. `SCAN_MAX` is the longest.
const SCAN_MIN: Duration = Duration::from_secs(1);
const SCAN_MAX: Duration = Duration::from_secs(10);
const ASK_LIMIT: Duration = Duration::from_secs(1);
/// The maximum number of alerts in one request to a peer for newer copies of them.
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

/// Finds the firing alerts that will expire soon, so that the peers can be asked for a later `endsAt`. Returns them as
/// (fingerprint, count of firings, `endsAt` in Unix milliseconds), and the time until the next scan. An alert that gets
/// no later end is returned again by the next scan.
fn ending(records: &Records, now: Time) -> (Vec<(u64, u64, i64)>, Duration) {
    let margin = now + delta(FETCH_BEFORE_END);
    let mut next = SCAN_MAX;
    let mut ending = Vec::new();

    for entry in records.alerts().snapshot() {
        let alert = entry.lock();
        let Some(end) = alert.ends_at.filter(|end| *end > now && !alert.explicit) else { continue };
        next = next.min((end - margin).to_std().unwrap_or_default());

        // No need to ask early if the lifetime is long, or if a script has posted the alert once: the node that gets
        // the next post sends it to its peers anyway.
        let lifetime = end - alert.updated_at;
        let mut is_stale = false;
        if lifetime <= SHORT_LIFETIME && !alert.is_event() {
            next = next.min((lifetime / 8).to_std().unwrap_or_default());
            // A copy from a peer is asked for one scan earlier, so that it always has half of its lifetime left.
            let eighths = if entry.source() == Source::Sender { 4 } else { 5 };
            is_stale = end - now < lifetime / 8 * eighths;
        }

        if is_stale || end <= margin {
            ending.push((entry.fingerprint().0, alert.firing_number, end.timestamp_millis()));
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

/// Fetches from `peer` the ended alerts that are still in its `groups` but unknown to this node. An example is an alert
/// whose "resolved" is delayed by a silence. The regular exchange of state carries only recently ended alerts.
pub(super) async fn fetch_undelivered_ends(
    membership: &Membership,
    records: &Records,
    peer: &str,
    groups: &[PeerGroup],
) {
    let ends: BTreeSet<u64> = groups.iter().flat_map(|group| &group.ends).map(|end| end.alert).collect();
    let lacking = ends.into_iter().filter(|alert| records.alerts().get(Fingerprint(*alert)).is_none());
    // Every copy is newer than firing number 0, so the peer sends whichever it has.
    let lacking: Vec<_> = lacking.map(|alert| (alert, 0, 0)).collect();

    let requests: Vec<_> = lacking.chunks(ASKED_MAX).map(|part| PeerRequest::Expiring(part.to_vec())).collect();
    let answers = requests.iter().map(|request| membership.ask(peer, request, ASK_LIMIT));
    for answer in futures_util::future::join_all(answers).await {
        let Some(PeerResponse::Expiring(alerts)) = answer else { continue };
        for alert in alerts {
            records.apply_undelivered_end(&alert.0);
        }
    }
}

/// Answers a peer whose alerts in `list` are about to expire: returns this node's newer copies, encoded. Each item is
/// (fingerprint, count of firings, `endsAt` in Unix milliseconds).
pub(super) fn answer(records: &Records, list: &[(u64, u64, i64)], now: Time) -> Vec<Blob> {
    let mut budget = ByteBudget::new();
    let mut newer = Vec::new();
    for &(alert, firing_number, end) in list.iter().take(ASKED_MAX) {
        let Some(entry) = records.alerts().get(Fingerprint(alert)) else { continue };
        if is_newer(&entry, firing_number, end, now) {
            let Some(record) = budget.fit(records.share(&entry)) else { break };
            newer.push(record);
        }
    }
    newer
}

/// Whether this node's `entry` is newer than a peer's firing copy of the same alert. In that copy, the alert has fired
/// `firing_number` times, and ends at `end` (in Unix milliseconds).
fn is_newer(entry: &Entry, firing_number: u64, end: i64, now: Time) -> bool {
    let summary = summary_of(entry, now);
    if summary.firing_number != firing_number {
        return summary.firing_number > firing_number;
    }

    match summary.state {
        SummaryStatus::Ended => true,
        SummaryStatus::Expired => false,
        SummaryStatus::Firing => {
            let same_post_until = end.saturating_add(ONE_POST.num_milliseconds());
            entry.lock().ends_at.is_none_or(|mine| mine.timestamp_millis() > same_post_until)
        }
    }
}
