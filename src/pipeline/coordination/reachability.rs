//! Collects each node's view of the others, for the cluster page.

use std::time::Duration;

use bytes::Bytes;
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
}

pub(super) async fn collect(membership: &Membership, own: &ConfigHashes) -> Vec<Reachability> {
    let Some((view, me)) = membership.cluster().map(|cluster| (cluster.view(), cluster.name().to_owned())) else {
        return Vec::new();
    };

    let others = membership.ask_all(|_| PeerRequest::Reachability, ANSWER_LIMIT).await;
    let mut all: Vec<Reachability> = others
        .into_iter()
        .map(|(node, response)| {
            let answer = match response {
                Some(PeerResponse::Reachability(Blob(bytes))) => read(&bytes, &node, own),
                _ => None,
            };
            let (sees, config_hash) = answer.unzip();
            Reachability { node: (*node).to_owned(), sees, config_hash: config_hash.flatten() }
        })
        .collect();

    all.push(Reachability { node: me, sees: Some(seen_members(&view)), config_hash: Some(own.text()) });
    all.sort_by(|a, b| a.node.cmp(&b.node));
    all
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
    fn a_view_round_trips_and_garbage_is_rejected() {
        let seen = |name: &str, state, udp: Option<bool>, tcp| SeenMember {
            name: name.to_owned(),
            state,
            udp,
            tcp,
            udp_took: udp.map(|_| Duration::from_micros(417)),
            tcp_took: None,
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
