//! The payloads of the requests, responses and notices between nodes (docs/developing/cluster-protocol.md). They are
//! encoded with bincode, so the order of fields and variants is part of the protocol.

use serde::{Deserialize, Serialize};

use crate::{
    cluster::{
        self, Digest, ReadReason,
        codec::{self, Blob},
    },
    pipeline::notify::peer::{
        Life, Mark, PeerGroup,
        claims::{Claim, RelayedClaim},
    },
    state::outbox::Kind,
};

/// The version byte at the start of every payload. Raise it when an old node could misunderstand a new one.
const VERSION: u8 = 1;
/// The maximum number of alerts that a question lists one by one. A larger group is sent as a digest.
const LISTED_MAX: usize = 16;

/// A request from one node to another.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum PeerRequest {
    Asks(Asks),
    /// Asks for newer copies of alerts that are about to expire. Each is given as its fingerprint, its firing number
    /// and its end in Unix milliseconds.
    Expiring(Vec<(u64, u64, i64)>),
    /// The named node's requests for permission to notify, which a third node forwards because they conflict with the
    /// recipient's claim.
    Forwarded(String, Asks),
    /// An encoded query of the recipient's decision log.
    Decisions(Blob),
    /// Asks which peers the recipient reaches.
    Reachability,
    /// An encoded query of the decision log for when each silence last suppressed a notification.
    SilenceActivity(Blob),
    /// Asks the recipient to fetch the Alertmanagers' state on the sender's behalf. The claims in the [`Asks`] are
    /// ignored.
    ReadAlertmanagers(ReadReason, Asks),
    /// Asks for the flush times of the recipient's groups. It answers only if the content of its configuration has this
    /// hash.
    Groups(u64),
}

/// A batch of requests for permission to notify, which also ask for any records that the asking node lacks.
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
    /// A hash of the asking node's log entry, or 0 if it has none.
    pub log: u64,
    pub alerts: Marks,
}

/// The state of a group's alerts on the asking node, from which a peer can tell which alerts to send back.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Marks {
    /// Each alert's fingerprint, with its firing number and status as [`number`] combines them.
    Listed(Vec<(u64, u64)>),
    /// A digest of the same pairs, for a group with more than [`LISTED_MAX`] alerts.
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
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Answers {
    /// The encoded silences that the asking node may lack.
    pub silences: Vec<Blob>,
    /// One answer for each [`Ask`], in the same order.
    pub answers: Vec<Answer>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Answer {
    pub yes: bool,
    /// The answering node's own claim on this notification, if it has one.
    pub own: Option<Claim>,
    /// The claims of third nodes that the answering node knows of.
    pub others: Vec<RelayedClaim>,
    pub log: Option<Blob>,
    pub alerts: Vec<Blob>,
}

/// A notice with new or renewed claims. Each comes with the name of the node that holds it, where `None` means the node
/// that sent the notice.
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

impl Marks {
    pub fn of(marks: &[Mark]) -> Self {
        if marks.len() <= LISTED_MAX {
            Marks::Listed(marks.iter().map(|mark| (mark.alert.0, number(mark))).collect())
        } else {
            Marks::Digest(digest(marks))
        }
    }

    /// Returns a predicate that selects the alerts which the asking node lacks, or may have in an older state. `mine`
    /// has the summaries of this node's alerts in the group.
    pub fn lacking<'a>(&'a self, mine: &'a [Mark]) -> Box<dyn Fn(&Mark) -> bool + 'a> {
        match self {
            Marks::Listed(list) => Box::new(move |mark| match list.iter().find(|(alert, _)| *alert == mark.alert.0) {
                Some((_, theirs)) => is_better(number(mark), *theirs),
                None => mark.state != Life::Expired,
            }),
            Marks::Digest(theirs) => {
                let differs = digest(mine).differs_from(theirs);
                Box::new(move |mark| mark.state != Life::Expired && differs(mark.alert.0))
            }
        }
    }
}

fn digest(marks: &[Mark]) -> Digest {
    Digest::of_hashes(marks.iter().map(|mark| (mark.alert.0, number(mark))))
}

/// Combines an alert's firing number and status into one number, which is greater for a newer state.
pub(super) fn number(mark: &Mark) -> u64 {
    let state = match mark.state {
        Life::Expired => 0,
        Life::Firing => 1,
        Life::Ended => 2,
    };
    mark.period.saturating_mul(4).saturating_add(state)
}

/// Whether this node's copy of an alert should be sent to a peer, given the [`number`] of each copy. A newer copy is
/// sent. So is a firing copy if the peer has the same firing as resolved, because only the full records show which is
/// later.
fn is_better(mine: u64, theirs: u64) -> bool {
    let is_rival = mine % 4 == 1 && theirs == mine.saturating_add(1);
    mine > theirs || is_rival
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alert::Fingerprint;

    fn mark(alert: u64, period: u64, state: Life) -> Mark {
        Mark { alert: Fingerprint(alert), period, state }
    }

    #[test]
    fn only_what_the_asker_lacks_or_has_wrong_is_sent() {
        let theirs = [(1, Life::Firing), (2, Life::Expired), (3, Life::Firing), (4, Life::Ended)];
        let mine = [(1, Life::Firing), (2, Life::Firing), (3, Life::Ended), (4, Life::Firing), (5, Life::Firing)];
        let alerts = Marks::of(&theirs.map(|(alert, state)| mark(alert, 1, state)));
        let mine = mine.map(|(alert, state)| mark(alert, 1, state));

        let lacking = alerts.lacking(&mine);
        let sent: Vec<u64> = mine.iter().filter(|mark| lacking(mark)).map(|mark| mark.alert.0).collect();
        assert_eq!(sent, [2, 3, 4, 5]);
        assert!(lacking(&mark(4, 2, Life::Firing)), "a later period");
    }

    #[test]
    fn large_groups_are_compared_by_digest() {
        let theirs: Vec<Mark> = (0..1000).map(|alert| mark(alert, 1, Life::Firing)).collect();
        let mut mine = theirs.clone();
        mine[500].state = Life::Ended;
        let alerts = Marks::of(&theirs);
        assert!(matches!(alerts, Marks::Digest(_)));

        let lacking = alerts.lacking(&mine);
        assert!(lacking(&mine[500]) && mine.iter().filter(|mark| lacking(mark)).count() < 50);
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
