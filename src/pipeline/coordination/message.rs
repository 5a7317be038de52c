//! The payloads of questions, answers and notices (docs/developing/cluster-protocol.md). They are bincode, so the order
//! of fields and variants is part of the protocol.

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

/// Raised when an old node could misunderstand a new one.
const VERSION: u8 = 1;
/// Groups up to this size list their alerts one by one.
const LISTED_MAX: usize = 16;

/// A question.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum PeerRequest {
    Asks(Asks),
    /// Alerts that are about to expire: fingerprint, period, end in Unix milliseconds.
    Expiring(Vec<(u64, u64, i64)>),
    /// Questions of the named node, forwarded because they conflict with the receiver's claim.
    Forwarded(String, Asks),
    /// For the decision log.
    Decisions(Blob),
    /// Which peers the receiver reaches.
    Reachability,
    /// For the decision log: when each silence last suppressed a notification.
    SilenceActivity(Blob),
    /// Asks the receiver to read the Alertmanagers' state. The claims in the questions are ignored.
    ReadAlertmanagers(ReadReason, Asks),
    /// Asks for the receiver's groups, if the content of its configuration has this hash.
    Groups(u64),
}

/// Asks for permission to notify, and for records that the asker lacks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Asks {
    /// A hash of all silences.
    pub silences: u64,
    pub asks: Vec<Ask>,
}

/// The question for one group and integration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Ask {
    pub claim: Claim,
    pub group_key: String,
    pub receiver: String,
    pub integration: String,
    pub index: u32,
    /// Where the group is, if the configurations are the same.
    pub route: u64,
    pub group: u64,
    /// A hash of the log entry; 0 if there is none.
    pub log: u64,
    pub alerts: Marks,
}

/// The asker's state of the group's alerts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Marks {
    /// Fingerprint and number of the mark.
    Listed(Vec<(u64, u64)>),
    Digest(Digest),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum PeerResponse {
    Answers(Answers),
    Expiring(Vec<Blob>),
    Decisions(Blob),
    Reachability(Blob),
    SilenceActivity(Blob),
    /// The records that the asker may lack after the Alertmanagers were read.
    Read {
        silences: Vec<Blob>,
        log: Vec<Blob>,
    },
    /// The answerer's time in Unix milliseconds, and its groups.
    Groups(i64, Vec<PeerGroup>),
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Answers {
    /// Records of silences that the asker may lack.
    pub silences: Vec<Blob>,
    /// In the order of the questions.
    pub answers: Vec<Answer>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Answer {
    pub yes: bool,
    /// Of the answering node.
    pub own: Option<Claim>,
    /// Of third nodes.
    pub others: Vec<RelayedClaim>,
    pub log: Option<Blob>,
    pub alerts: Vec<Blob>,
}

/// Claims with their holders; `None` is the sender.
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

/// `None` if malformed or of another version.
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

    /// Selects the local alerts that the asker lacks or has in an older state.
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

/// Combines period and state so that a greater number is newer.
pub(super) fn number(mark: &Mark) -> u64 {
    let state = match mark.state {
        Life::Expired => 0,
        Life::Firing => 1,
        Life::Ended => 2,
    };
    mark.period.saturating_mul(4).saturating_add(state)
}

/// A firing alert is also sent against a resolved one of the same period: only the full records show which is later.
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
