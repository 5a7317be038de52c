//! The payloads of the requests, responses and notices between nodes (docs/developing/cluster-protocol.md). They are
//! encoded with bincode, so the order of fields and variants is part of the protocol.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    cluster::{
        self, Digest, ReadReason,
        codec::{self, Blob},
    },
    pipeline::notify::peer::{
        AlertSummary, PeerGroup, SummaryStatus,
        claims::{Claim, RelayedClaim},
    },
    state::outbox::Kind,
};

/// The version byte at the start of every payload. Raise it when an old node could misunderstand a new one.
const VERSION: u8 = 1;
/// The maximum number of alerts that a request for permission to notify lists one by one. For a larger group, the
/// request carries a digest of the alerts instead.
const LISTED_MAX: usize = 16;

/// A request from one node to another.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum PeerRequest {
    Asks(Asks),
    /// Asks for newer copies of alerts that are about to expire. Each is given as (fingerprint, count of firings,
    /// `endsAt` in Unix milliseconds).
    Expiring(Vec<(u64, u64, i64)>),
    /// Requests for permission to notify that the named node sent to a third node. The third node forwards them here,
    /// because it has already given the recipient permission for the same notifications.
    Forwarded(String, Asks),
    /// An encoded query of the recipient's decision log, which records why notifications were or were not sent.
    Decisions(Blob),
    /// Asks which peers the recipient reaches.
    Reachability,
    /// An encoded query of the decision log for when each silence last suppressed a notification.
    SilenceActivity(Blob),
    /// Asks the recipient to fetch the Alertmanagers' silences and notification log on the sender's behalf. [`Asks`]
    /// only names the notifications of interest here, and requests no permission to send them.
    ReadAlertmanagers(ReadReason, Asks),
    /// Asks for the flush times of the recipient's groups. The number is the hash of the content of the sender's
    /// configuration, and the recipient answers only if its own configuration has the same hash.
    Groups(u64),
    /// Asks for the hashes of the files that say who is notified, such as a `url_file`.
    Destinations,
}

impl PeerRequest {
    /// Whether the request or its answer is about alerts, history or secrets, which not every peer may see. The other
    /// requests reveal no more than the notification log does, apart from [`Answer::alerts`].
    pub fn is_private(&self) -> bool {
        match self {
            Self::Expiring(_)
            | Self::Decisions(_)
            | Self::SilenceActivity(_)
            | Self::Groups(_)
            | Self::Destinations => true,
            Self::Asks(_) | Self::Forwarded(..) | Self::Reachability | Self::ReadAlertmanagers(..) => false,
        }
    }
}

/// A batch of requests to a peer for permission to notify. They also ask for any silences, log entries and alerts that
/// the asking node lacks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Asks {
    /// A hash of all silences of the asking node.
    pub silences: u64,
    pub asks: Vec<Ask>,
}

/// The request for permission to notify one integration of one group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Ask {
    pub claim: Claim,
    pub group_key: String,
    pub receiver: String,
    pub integration: String,
    pub index: u32,
    /// The index of the group's route. With `group`, the fingerprint of the group labels, it finds the group on a peer
    /// that has the same configuration.
    pub route: u64,
    pub group: u64,
    /// A hash of the asking node's notification log entry for this group and integration, or 0 if it has none.
    pub log: u64,
    pub alerts: AlertSummaries,
}

/// The state of a group's alerts on the asking node, from which a peer can tell which alerts to send back.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum AlertSummaries {
    /// Each alert's fingerprint, with a version of its state that is greater for a newer state (see [`number`]).
    Listed(Vec<(u64, u64)>),
    /// A digest of the alerts' fingerprints and states, for a group with more than [`LISTED_MAX`] alerts.
    Digest(Digest),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum PeerResponse {
    Answers(Answers),
    Expiring(Vec<Blob>),
    Decisions(Blob),
    Reachability(Blob),
    SilenceActivity(Blob),
    /// The answer to [`PeerRequest::ReadAlertmanagers`]: the silences and log entries that the asking node may lack.
    Read {
        silences: Vec<Blob>,
        log: Vec<Blob>,
    },
    /// The answering node's current time in Unix milliseconds, and its groups.
    Groups(i64, Vec<PeerGroup>),
    /// A hash of each receiver's destination files, by the receiver's name.
    Destinations(BTreeMap<String, u64>),
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Answers {
    /// The encoded silences that the asking node may lack.
    pub silences: Vec<Blob>,
    /// One answer for each request for permission to notify ([`Ask`]), in the order of the requests.
    pub answers: Vec<Answer>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Answer {
    pub yes: bool,
    /// The answering node's claim, if it is itself about to send this notification, is sending it, or has failed to.
    pub own: Option<Claim>,
    /// What the answering node has heard from third nodes: their claims (announcements) that they are about to send
    /// this notification, or are sending it.
    pub others: Vec<RelayedClaim>,
    pub log: Option<Blob>,
    pub alerts: Vec<Blob>,
}

/// A message with new or renewed claims, by which nodes announce that they are notifying, have failed or have stopped.
/// Each comes with the name of the claiming node, where `None` means the sender of this message.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ClaimUpdates {
    pub claims: Vec<(Option<String>, Claim)>,
}

pub(super) fn kind_number(kind: Kind) -> cluster::Kind {
    match kind {
        Kind::Silence => 1,
        Kind::Log => 2,
        Kind::Alert => 3,
    }
}

pub(super) fn kind(number: cluster::Kind) -> Option<Kind> {
    [Kind::Silence, Kind::Log, Kind::Alert].into_iter().find(|kind| kind_number(*kind) == number)
}

pub(super) fn encode<T: Serialize>(message: &T) -> bytes::Bytes {
    codec::encode(&(VERSION, message)).into()
}

/// Decodes a payload. Returns `None` if it is malformed or has another version.
pub(super) fn decode<T: for<'de> Deserialize<'de>>(bytes: &[u8]) -> Option<T> {
    let (first, _) = bytes.split_first()?;
    if *first != VERSION {
        return None;
    }
    codec::decode::<(u8, T)>(bytes).ok().map(|(_, message)| message)
}

impl AlertSummaries {
    pub fn of(summaries: &[AlertSummary]) -> Self {
        if summaries.len() <= LISTED_MAX {
            AlertSummaries::Listed(summaries.iter().map(|summary| (summary.alert.0, number(summary))).collect())
        } else {
            AlertSummaries::Digest(digest(summaries))
        }
    }

    /// Returns a predicate that selects the alerts to send to a peer: those that the peer lacks, or may have in an
    /// older state. `self` summarises the peer's alerts in one group, and `mine` summarises this node's.
    pub fn lacking<'a>(&'a self, mine: &'a [AlertSummary]) -> Box<dyn Fn(&AlertSummary) -> bool + 'a> {
        match self {
            AlertSummaries::Listed(list) => {
                Box::new(move |summary| match list.iter().find(|(alert, _)| *alert == summary.alert.0) {
                    Some((_, theirs)) => should_send(number(summary), *theirs),
                    None => summary.state != SummaryStatus::Expired,
                })
            }
            AlertSummaries::Digest(theirs) => {
                let differs = digest(mine).differs_from(theirs);
                Box::new(move |summary| summary.state != SummaryStatus::Expired && differs(summary.alert.0))
            }
        }
    }
}

fn digest(summaries: &[AlertSummary]) -> Digest {
    Digest::of_hashes(summaries.iter().map(|summary| (summary.alert.0, number(summary))))
}

/// Returns a version number for an alert's state, by which nodes compare their copies. It combines how often the alert
/// has fired with its status, and is greater for a newer state.
pub(super) fn number(summary: &AlertSummary) -> u64 {
    let state = match summary.state {
        SummaryStatus::Expired => 0,
        SummaryStatus::Firing => 1,
        SummaryStatus::Ended => 2,
    };
    summary.firing_number.saturating_mul(4).saturating_add(state)
}

/// Whether this node's copy of an alert should be sent to a peer, given the version ([`number`]) of each copy. A newer
/// copy is sent. So is a firing copy if the peer's is resolved and has fired equally often, because only the full
/// alerts show which is later.
fn should_send(mine: u64, theirs: u64) -> bool {
    let is_rival = mine % 4 == 1 && theirs == mine.saturating_add(1);
    mine > theirs || is_rival
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alert::Fingerprint;

    fn summary(alert: u64, firing_number: u64, state: SummaryStatus) -> AlertSummary {
        AlertSummary { alert: Fingerprint(alert), firing_number, state }
    }

    #[test]
    fn only_alerts_that_the_asker_lacks_or_may_have_outdated_are_sent() {
        let theirs = [
            (1, SummaryStatus::Firing),
            (2, SummaryStatus::Expired),
            (3, SummaryStatus::Firing),
            (4, SummaryStatus::Ended),
        ];
        let mine = [
            (1, SummaryStatus::Firing),
            (2, SummaryStatus::Firing),
            (3, SummaryStatus::Ended),
            (4, SummaryStatus::Firing),
            (5, SummaryStatus::Firing),
        ];
        let alerts = AlertSummaries::of(&theirs.map(|(alert, state)| summary(alert, 1, state)));
        let mine = mine.map(|(alert, state)| summary(alert, 1, state));

        let lacking = alerts.lacking(&mine);
        let sent: Vec<u64> = mine.iter().filter(|summary| lacking(summary)).map(|summary| summary.alert.0).collect();
        assert_eq!(sent, [2, 3, 4, 5]);
        assert!(lacking(&summary(4, 2, SummaryStatus::Firing)), "a later period");
    }

    #[test]
    fn large_groups_are_compared_by_digest() {
        let theirs: Vec<AlertSummary> = (0..1000).map(|alert| summary(alert, 1, SummaryStatus::Firing)).collect();
        let mut mine = theirs.clone();
        mine[500].state = SummaryStatus::Ended;
        let alerts = AlertSummaries::of(&theirs);
        assert!(matches!(alerts, AlertSummaries::Digest(_)));

        let lacking = alerts.lacking(&mine);
        assert!(lacking(&mine[500]) && mine.iter().filter(|summary| lacking(summary)).count() < 50);
    }

    #[test]
    fn messages_of_another_version_are_ignored() {
        let updates = ClaimUpdates { claims: Vec::new() };
        let mut bytes = encode(&updates).to_vec();
        assert!(decode::<ClaimUpdates>(&bytes).is_some());

        bytes[0] += 1;
        assert!(decode::<ClaimUpdates>(&bytes).is_none() && decode::<ClaimUpdates>(b"").is_none());
    }
}
