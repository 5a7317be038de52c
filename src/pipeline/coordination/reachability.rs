//! Collects each node's view of the others, and compares its files with this node's, for the Cluster page and
//! `cluster doctor`.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use futures_util::future::join;
use prost::Message as _;

use super::{
    membership::Membership,
    message::{PeerRequest, PeerResponse},
};
use crate::{
    cluster::{Member, MemberState, View, codec::Blob},
    state::replication::ConfigHashes,
};

/// The timeout for the peers' answers. It is short, because a user is waiting for the page.
const ANSWER_LIMIT: Duration = Duration::from_secs(1);
/// The maximum number of cluster members that are read from a peer's report of which members it can reach.
const MEMBERS_MAX: usize = 1_024;

/// One node's report of which other members it can reach, and of which configuration it runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reachability {
    pub node: String,
    /// The other members as `node` sees them. It is `None` if the node is down, did not answer in time, or does not
    /// support the request.
    pub sees: Option<Vec<SeenMember>>,
    /// The hash of the node's configuration, which equals the asking node's if both configurations have the same
    /// content. It is `None` if the node did not answer, or runs a release that sends no hash.
    pub config_hash: Option<u64>,
    /// The receivers whose destination files, such as a `url_file`, have another content on `node` than on the asking
    /// node. It is `None` if they could not be compared.
    pub other_destinations: Option<Vec<String>>,
}

/// The state and connectivity of one member, as another node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeenMember {
    pub name: String,
    pub state: MemberState,
    /// Whether the member's UDP packets arrive. This and the following fields mean the same as in [`Member`].
    pub udp: Option<bool>,
    pub tcp: Option<bool>,
    pub udp_took: Option<Duration>,
    pub tcp_took: Option<Duration>,
    /// Whether the node is known to withhold its alerts from this member, because its `--cluster.peer` does not lead
    /// there.
    pub is_unlisted: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ReachabilityMessage {
    #[prost(message, repeated, tag = "1")]
    sees: Vec<SeenMessage>,
    #[prost(fixed64, optional, tag = "2")]
    config_hash: Option<u64>,
    /// The hash of the node's configuration by content, as opposed to `config_hash`, which hashes the file's text.
    #[prost(fixed64, optional, tag = "3")]
    content_hash: Option<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct SeenMessage {
    #[prost(string, tag = "1")]
    name: String,
    /// The member's state: 1 is alive, 2 is suspect, and 3 is down.
    #[prost(uint32, tag = "2")]
    state: u32,
    /// Whether the member's UDP packets arrive. It is absent if that is not known yet.
    #[prost(bool, optional, tag = "3")]
    udp: Option<bool>,
    #[prost(bool, optional, tag = "4")]
    tcp: Option<bool>,
    /// The latest round-trip time over UDP. It is absent if it was not measured yet.
    #[prost(uint64, optional, tag = "5")]
    udp_microseconds: Option<u64>,
    #[prost(uint64, optional, tag = "6")]
    tcp_microseconds: Option<u64>,
    #[prost(bool, tag = "7")]
    unlisted: bool,
}

/// A hash of each receiver's destination files, by the receiver's name. A receiver with an unreadable file is left out.
type Destinations = BTreeMap<String, u64>;

pub(super) async fn collect(membership: &Membership, own: &ConfigHashes) -> Vec<Reachability> {
    let Some((view, me)) = membership.cluster().map(|cluster| (cluster.view(), cluster.name().to_owned())) else {
        return Vec::new();
    };

    let own_destinations = destinations(own);
    let views = membership.ask_all(|_| PeerRequest::Reachability, ANSWER_LIMIT);
    let (others, mut peers_destinations) = join(views, ask_for_destinations(membership, &own_destinations)).await;

    let mut all: Vec<Reachability> = others
        .into_iter()
        .map(|(node, response)| {
            let answer = match response {
                Some(PeerResponse::Reachability(Blob(bytes))) => read(&bytes, &node, own),
                _ => None,
            };
            let (sees, config_hash) = answer.unzip();
            let other_destinations = differing(&own_destinations, peers_destinations.remove(&*node));
            Reachability { node: (*node).to_owned(), sees, config_hash: config_hash.flatten(), other_destinations }
        })
        .collect();

    all.push(Reachability {
        node: me,
        sees: Some(seen_members(&view)),
        config_hash: Some(own.text()),
        other_destinations: Some(Vec::new()),
    });
    all.sort_by(|a, b| a.node.cmp(&b.node));
    all
}

pub(super) fn destinations(own: &ConfigHashes) -> Destinations {
    own.secret_files.load().destinations_by_receiver()
}

/// Returns the destinations of each peer that tells them. This is a request of its own, because not every peer may get
/// its answer, and a long answer needs TCP, without which the peers' views must still arrive.
async fn ask_for_destinations(membership: &Membership, own: &Destinations) -> BTreeMap<String, Destinations> {
    if own.is_empty() {
        return BTreeMap::new();
    }

    let answers = membership.ask_all(|_| PeerRequest::Destinations, ANSWER_LIMIT).await.into_iter();
    let told = answers.filter_map(|(node, response)| match response {
        Some(PeerResponse::Destinations(hashes)) => Some((node.to_string(), hashes)),
        _ => None,
    });
    told.collect()
}

/// Returns the receivers that have a hash on both nodes, and not the same. Returns `None` if that is not known.
fn differing(own: &Destinations, theirs: Option<Destinations>) -> Option<Vec<String>> {
    if own.is_empty() {
        return Some(Vec::new());
    }

    let others = theirs?.into_iter().filter(|(receiver, hash)| own.get(receiver).is_some_and(|own| own != hash));
    Some(others.map(|(receiver, _)| receiver).collect())
}

pub(super) fn answer(view: &View, own: &ConfigHashes) -> PeerResponse {
    PeerResponse::Reachability(Blob(write(&seen_members(view), own)))
}

fn seen_members(view: &View) -> Vec<SeenMember> {
    let seen = |member: &Member| SeenMember {
        name: member.name.clone(),
        state: member.state,
        udp: member.udp,
        tcp: member.tcp,
        udp_took: member.udp_took,
        tcp_took: member.tcp_took,
        // A peer that cannot be dialed is unlisted whatever `--cluster.peer` says.
        is_unlisted: member.is_live() && member.tcp != Some(false) && view.unlisted.contains(&member.name),
    };
    view.all().into_iter().map(|(member, _)| member).filter(|member| !member.is_self).map(seen).collect()
}

fn write(seen_members: &[SeenMember], own: &ConfigHashes) -> Bytes {
    let microseconds = |took: Duration| u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
    let message = |seen: &SeenMember| SeenMessage {
        name: seen.name.clone(),
        state: match seen.state {
            MemberState::Alive => 1,
            MemberState::Suspect => 2,
            MemberState::Down => 3,
        },
        udp: seen.udp,
        tcp: seen.tcp,
        udp_microseconds: seen.udp_took.map(microseconds),
        tcp_microseconds: seen.tcp_took.map(microseconds),
        unlisted: seen.is_unlisted,
    };

    let sees = seen_members.iter().map(message).collect();
    let message = ReachabilityMessage { sees, config_hash: Some(own.text()), content_hash: Some(own.content()) };
    message.encode_to_vec().into()
}

/// Decodes the answer of `node` into the members that it sees and the hash of its configuration. Returns `None` if
/// `bytes` is malformed.
fn read(bytes: &[u8], node: &str, own: &ConfigHashes) -> Option<(Vec<SeenMember>, Option<u64>)> {
    let message = ReachabilityMessage::decode(bytes).ok()?;

    let member = |seen: SeenMessage| SeenMember {
        state: match seen.state {
            1 => MemberState::Alive,
            3 => MemberState::Down,
            // Also any state added by a later release.
            _ => MemberState::Suspect,
        },
        name: seen.name,
        udp: seen.udp,
        tcp: seen.tcp,
        udp_took: seen.udp_microseconds.map(Duration::from_micros),
        tcp_took: seen.tcp_microseconds.map(Duration::from_micros),
        is_unlisted: seen.unlisted,
    };
    let sees = message.sees.into_iter().take(MEMBERS_MAX).filter(|seen| seen.name != node).map(member).collect();

    let has_same_content = message.content_hash == Some(own.content());
    let config_hash = if has_same_content { Some(own.text()) } else { message.config_hash };
    Some((sees, config_hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hashes(text: u64, content: u64) -> ConfigHashes {
        let hashes = ConfigHashes::default();
        hashes.set(text, content);
        hashes
    }

    #[test]
    fn configurations_are_compared_by_content_and_with_an_earlier_release_by_text() {
        let is_same = |bytes: &[u8]| read(bytes, "a", &hashes(7, 70)).unwrap().1 == Some(7);
        let earlier = |text| ReachabilityMessage { sees: Vec::new(), config_hash: Some(text), content_hash: None };

        assert!(is_same(&write(&[], &hashes(8, 70))) && !is_same(&write(&[], &hashes(8, 80))));
        assert!(is_same(&earlier(7).encode_to_vec()) && !is_same(&earlier(8).encode_to_vec()));
    }

    #[test]
    fn destinations_differ_only_if_both_nodes_have_read_them() {
        let of = |hashes: &[(&str, u64)]| -> Destinations {
            hashes.iter().map(|(receiver, hash)| ((*receiver).to_owned(), *hash)).collect()
        };
        let own = of(&[("chat", 1), ("own", 2), ("pager", 3)]);
        let theirs = of(&[("chat", 1), ("pager", 4), ("theirs", 5)]);

        assert_eq!(differing(&own, Some(theirs)), Some(vec!["pager".to_owned()]));
        assert_eq!(differing(&own, None), None);
        assert_eq!(differing(&of(&[]), None), Some(Vec::new()));
    }

    #[test]
    fn a_view_round_trips_and_garbage_is_rejected() {
        let seen = |name: &str, state, udp: Option<bool>, tcp| SeenMember {
            name: name.to_owned(),
            state,
            udp,
            tcp,
            udp_took: udp.map(|_| Duration::from_micros(417)),
            tcp_took: None,
            is_unlisted: name == "b",
        };
        let seen_members = vec![
            seen("b", MemberState::Alive, Some(true), None),
            seen("c ü", MemberState::Suspect, None, Some(false)),
            seen("d", MemberState::Down, Some(false), Some(false)),
        ];

        let bytes = write(&seen_members, &hashes(7, 70));
        let own = hashes(8, 80);
        assert_eq!(read(&bytes, "a", &own), Some((seen_members.clone(), Some(7))));
        assert_eq!(read(&bytes, "b", &own), Some((seen_members[1..].to_vec(), Some(7))), "a node does not see itself");
        assert_eq!((read(b"", "a", &own), read(b"\xff\xff", "a", &own)), (Some((vec![], None)), None));
    }
}
