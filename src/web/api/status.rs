//! `GET /status`, and the state of the cluster as the API and the web interface show it.

use std::{sync::Arc, time::Duration};

use chrono::TimeDelta;
use http::StatusCode;
use parking_lot::Mutex;

use super::{
    Handles,
    answer::{Answer, Body, json_body},
    json::{push_array, push_pairs, push_string, push_time},
};
use crate::{
    base::{clock::Time, metrics::BuildInfo},
    cluster::{MemberlessAddress, Program},
    config::Loaded,
    pipeline::dispatch::HeldEnds,
};

/// This node's view of the cluster and its members, as `GET /status` and the web UI show it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterStatus {
    /// This node's name; `None` without a cluster.
    pub name: Option<String>,
    pub settled: bool,
    /// The members that are alive or suspect, including this node, sorted by name.
    pub peers: Vec<PeerStatus>,
    /// The details of all known members. They appear under the JSON key `members`, which Alertmanager does not have.
    pub members: Vec<MemberStatus>,
    /// The `--cluster.peer` addresses at which there is no member.
    pub memberless: Vec<MemberlessAddress>,
    /// Set while "resolved" notifications for expired alerts are held back, because unreachable peers may still receive
    /// those alerts. It appears under the JSON key `heldEnds`.
    pub held_ends: Option<HeldEnds>,
    /// The names of peers with a different configuration, whose alerts this node does not accept. Only the web UI shows
    /// them.
    pub mismatched_peers: Vec<String>,
    pub setup: ClusterSetup,
}

/// This node's cluster settings, with the results of looking up peers' names and the counts of rejected traffic. The
/// API only says whether the traffic is encrypted, and which names have no address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterSetup {
    /// The value of `--cluster.label`. Nodes with another label are rejected.
    pub label: String,
    /// Whether `--cluster.secret-file` is set, and has no `none`.
    pub has_secret: bool,
    /// Whether `--cluster.tls-config` is set.
    pub has_tls: bool,
    /// The number of `--cluster.peer` flags.
    pub peers: usize,
    /// The `--cluster.peer` values that are host names, with the results of their lookups.
    pub names: Vec<PeerName>,
    /// The time after which the node starts to notify even if it has not exchanged state with its peers.
    pub settle_timeout: Duration,
    /// The number of packets and streams rejected since the start, for each `reason` label of
    /// `alertmanager_cluster_strangers_total`.
    pub rejected_traffic: Vec<(&'static str, u64)>,
}

/// A host name in `--cluster.peer`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerName {
    pub host: String,
    pub addresses: usize,
    /// Whether the last lookup failed.
    pub is_failing: bool,
}

/// A member as seen by this node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts to show")]
pub struct MemberStatus {
    pub name: String,
    pub address: String,
    pub program: Program,
    /// The member's program version. Empty while it is not known.
    pub version: String,
    pub state: &'static str,
    pub is_self: bool,
    /// The member's position among the live members, from 0.
    pub position: Option<u64>,
    /// The time since this node last exchanged state with the member.
    pub last_exchange: Option<Duration>,
    pub round_trip: Option<Duration>,
    /// The member's clock minus this node's.
    pub clock_offset: Option<TimeDelta>,
    /// The number of state changes sent to the member that it has not acknowledged.
    pub unacknowledged: u64,
    /// Whether the member answers over UDP; `tcp` says the same for TCP. `None` while it is not known.
    pub udp: Option<bool>,
    pub tcp: Option<bool>,
}

impl MemberStatus {
    fn push(&self, out: &mut Vec<u8>) {
        let mut text = |key: &str, value: &str| {
            out.extend_from_slice(key.as_bytes());
            push_string(out, value);
        };
        text("{\"name\":", &self.name);
        text(",\"address\":", &self.address);
        text(",\"state\":", self.state);

        let program = match self.program {
            Program::Carillon => "carillon",
            Program::Alertmanager => "alertmanager",
        };
        text(",\"program\":", program);
        if !self.version.is_empty() {
            text(",\"version\":", &self.version);
        }

        let seconds = |duration: Duration| format!("{:.3}", duration.as_secs_f64());
        let offset = self.clock_offset.map(|offset| format!("{}", offset.num_milliseconds()));
        let of_peer = |works: Option<bool>| if self.is_self { None } else { works.map(|works| works.to_string()) };
        let numbers = [
            ("self", Some(self.is_self.to_string())),
            ("position", self.position.map(|position| position.to_string())),
            ("lastExchangeSeconds", self.last_exchange.map(seconds)),
            ("roundTripSeconds", self.round_trip.map(|time| format!("{:.6}", time.as_secs_f64()))),
            ("clockOffsetMilliseconds", offset),
            ("unacknowledgedDeltas", (!self.is_self).then(|| self.unacknowledged.to_string())),
            ("udp", of_peer(self.udp)),
            ("tcp", of_peer(self.tcp)),
        ];

        for (key, value) in numbers {
            if let Some(value) = value {
                out.extend_from_slice(format!(",\"{key}\":{value}").as_bytes());
            }
        }
        out.push(b'}');
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerStatus {
    pub name: String,
    /// The peer's cluster address, as `ip:port`.
    pub address: String,
}

impl ClusterStatus {
    /// Returns what `--cluster.peer` names in vain: addresses without a member, and host names without an address.
    fn unreached_peers(&self) -> Vec<String> {
        let addresses = self.memberless.iter().map(|peer| peer.address.to_string());
        let names = self.setup.names.iter().filter(|name| name.addresses == 0);
        addresses.chain(names.map(|name| name.host.clone())).collect()
    }

    /// Returns the address of each known member by its name.
    #[must_use]
    pub fn addresses(&self) -> std::collections::BTreeMap<String, String> {
        self.members.iter().map(|member| (member.name.clone(), member.address.clone())).collect()
    }

    fn push(&self, out: &mut Vec<u8>) {
        out.push(b'{');
        if let Some(name) = &self.name {
            out.extend_from_slice(b"\"name\":");
            push_string(out, name);
            out.push(b',');
        }

        out.extend_from_slice(b"\"peers\":");
        push_array(out, &self.peers, |out, peer| {
            out.extend_from_slice(b"{\"address\":");
            push_string(out, &peer.address);
            out.extend_from_slice(b",\"name\":");
            push_string(out, &peer.name);
            out.push(b'}');
        });

        let status = match (&self.name, self.settled) {
            (None, _) => "disabled",
            (Some(_), false) => "settling",
            (Some(_), true) => "ready",
        };
        out.extend_from_slice(b",\"status\":");
        push_string(out, status);

        if !self.members.is_empty() {
            out.extend_from_slice(b",\"members\":");
            push_array(out, &self.members, |out, member| member.push(out));
            let is_encrypted = self.setup.has_secret || self.setup.has_tls;
            out.extend_from_slice(format!(",\"encrypted\":{is_encrypted}").as_bytes());
        }

        let unreached = self.unreached_peers();
        if !unreached.is_empty() {
            out.extend_from_slice(b",\"unreachedPeers\":");
            push_array(out, &unreached, |out, peer| push_string(out, peer));
        }
        if let Some(held) = &self.held_ends {
            out.extend_from_slice(b",\"heldEnds\":{\"until\":");
            push_time(out, held.until);
            out.extend_from_slice(b",\"peersOutOfSight\":");
            push_array(out, &held.peers, |out, peer| push_string(out, peer));
            out.push(b'}');
        }
        out.push(b'}');
    }
}

/// Caches the part of the `GET /status` response that changes only with the configuration.
#[derive(Default)]
pub(super) struct StatusText(Mutex<Option<Cached>>);

/// A cache entry for `GET /status`: the configuration's text as the key, and the JSON that was built from it.
type Cached = (Arc<str>, Arc<[u8]>);

impl StatusText {
    fn get(&self, original: &Arc<str>, make: impl FnOnce() -> Vec<u8>) -> Arc<[u8]> {
        let mut cached = self.0.lock();
        if let Some((of, text)) = &*cached
            && Arc::ptr_eq(of, original)
        {
            return Arc::clone(text);
        }

        let text: Arc<[u8]> = make().into();
        *cached = Some((Arc::clone(original), Arc::clone(&text)));
        text
    }
}

fn rest(loaded: &Loaded, started_at: Time, build: BuildInfo) -> Vec<u8> {
    let original = &*loaded.original;
    let mut out = Vec::with_capacity(original.len() + original.len() / 8 + 256);
    out.extend_from_slice(b"\"original\":");
    push_string(&mut out, original);

    let routes = loaded.config.route.ungrouped_ids();
    if !routes.is_empty() {
        out.extend_from_slice(b",\"ungroupedRoutes\":");
        push_array(&mut out, &routes, |out, id| push_string(out, id));
    }
    if !loaded.ignored_parts.is_empty() {
        out.extend_from_slice(b",\"ignoredParts\":");
        push_array(&mut out, &loaded.ignored_parts, |out, part| push_string(out, part));
    }

    out.extend_from_slice(b"},\"uptime\":");
    push_time(&mut out, started_at);

    let version_info = [
        ("branch", build.branch),
        ("buildDate", build.build_date),
        ("buildUser", build.build_user),
        ("goVersion", build.go_version),
        ("revision", build.revision),
        ("version", build.version),
    ];
    out.extend_from_slice(b",\"versionInfo\":");
    push_pairs(&mut out, version_info.into_iter(), push_string);
    out.extend_from_slice(b"}\n");
    out
}

pub(super) fn get(handles: &Handles, cache: &StatusText) -> Answer {
    let loaded = handles.config.load();
    let rest = cache.get(&loaded.original, || rest(&loaded, handles.started_at, handles.build));

    let mut out = Vec::with_capacity(rest.len() + 128);
    out.extend_from_slice(b"{\"cluster\":");
    let held_ends = handles.dispatcher.held_ends(handles.clock.now());
    ClusterStatus { held_ends, ..(handles.cluster)() }.push(&mut out);

    // The unusable files change without a reload, so they are not part of the cached text.
    out.extend_from_slice(b",\"config\":{");
    let unusable_files = loaded.secret_files.unusable();
    if !unusable_files.is_empty() {
        out.extend_from_slice(b"\"unusableFiles\":");
        push_array(&mut out, unusable_files.iter(), |out, file| push_string(out, file));
        out.push(b',');
    }

    out.extend_from_slice(&rest);
    json_body(StatusCode::OK, Body::whole(out))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(cluster: &ClusterStatus) -> String {
        let mut out = Vec::new();
        cluster.push(&mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn without_a_cluster_there_is_no_name() {
        assert_eq!(text(&ClusterStatus::default()), r#"{"peers":[],"status":"disabled"}"#);
    }

    #[test]
    fn addresses_without_a_member_and_names_without_an_address_are_unreached_peers() {
        let name = |host: &str, addresses| PeerName { host: host.into(), addresses, is_failing: false };
        let cluster = ClusterStatus {
            memberless: vec![MemberlessAddress { address: ([127, 0, 0, 2], 9094).into(), left: None }],
            setup: ClusterSetup { names: vec![name("known", 1), name("misspelt", 0)], ..ClusterSetup::default() },
            ..ClusterStatus::default()
        };
        assert!(text(&cluster).ends_with(r#","unreachedPeers":["127.0.0.2:9094","misspelt"]}"#));
    }

    #[test]
    fn a_cluster_shows_its_members() {
        let peers = vec![PeerStatus { name: "a".into(), address: "127.0.0.1:9094".into() }];
        let cluster = ClusterStatus { name: Some("a".into()), settled: true, peers, ..ClusterStatus::default() };
        assert_eq!(
            text(&cluster),
            r#"{"name":"a","peers":[{"address":"127.0.0.1:9094","name":"a"}],"status":"ready"}"#
        );
    }
}
