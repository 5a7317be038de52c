//! Builds the cluster's configuration from the flags and the data directory, and its status for the API.

use std::{io, path::PathBuf, sync::Arc};

use super::Machine;
use crate::{
    base::{files::read_config_text, storage::SmallFiles},
    cluster::{ClusterConfig, ClusterTls, HasLogins, KeyError, MemberState, SecretKey, TlsFileError, View},
    config::server_flags::ClusterOptions,
    net::web_file::WebFile,
    pipeline::coordination::{Coordinator, load_addresses},
    web::api::{
        ClusterSetup, ClusterStatus, MemberStatus, PeerName, PeerStatus, ReachabilityReport, ReachabilitySource,
        SeenPeer,
    },
};

/// The file in the data directory that stores the node's name and generation.
pub(super) const FILE: &str = "carillon.node";

/// Why the cluster cannot be configured.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("cannot read {path}: {source}")]
    Read { path: String, source: io::Error },
    #[error("--cluster.secret-file {}: {source}", path.display())]
    SecretFile { path: PathBuf, source: io::Error },
    #[error("--cluster.secret-file {}: {source}", path.display())]
    Secret { path: PathBuf, source: KeyError },
    #[error(transparent)]
    Tls(#[from] TlsFileError),
}

/// This node's name in the cluster and its generation, by which peers recognise a restart. Both are stored in the data
/// directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub name: String,
    /// The highest generation number that this node has announced to the cluster, or 0 if none. Peers recognise a
    /// restart by a new generation.
    pub generation: u64,
}

impl Identity {
    /// Returns the node's identity. The name comes from `--cluster.peer-name`, or else from the data directory, or else
    /// is generated.
    ///
    /// The name is saved only when the node joins the cluster. A start that fails earlier therefore does not mark the
    /// directory as belonging to a cluster member.
    pub fn of(options: &ClusterOptions, disk: &dyn SmallFiles, machine: &Machine) -> Result<Self, SetupError> {
        let saved = Self::load(disk)?;
        let generation = saved.as_ref().map_or(0, |saved| saved.generation);
        let name = options.peer_name.clone().or_else(|| saved.as_ref().map(|saved| saved.name.clone()));
        Ok(Identity { name: name.unwrap_or_else(|| generated_name(machine)), generation })
    }

    /// Generates a new name, and saves it for the next start.
    pub fn rename(&self, disk: &dyn SmallFiles, machine: &Machine) {
        Identity { name: generated_name(machine), generation: self.generation }.save(disk);
    }

    /// Reads the identity from `disk`. Returns `None` if the file is missing or damaged.
    fn load(disk: &dyn SmallFiles) -> Result<Option<Self>, SetupError> {
        let path = || disk.path_of(FILE);
        let saved = disk.read(FILE).map_err(|source| SetupError::Read { path: path(), source })?;
        let Some(bytes) = saved else { return Ok(None) };

        let identity = Self::parse(&bytes);
        if identity.is_none() {
            tracing::error!(component = "cluster", file = path(), "a file is damaged; this node joins as a new one");
        }
        Ok(identity)
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
        let text = std::str::from_utf8(bytes).ok()?;
        let value = |key: &str| text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(' '));
        Some(Identity { name: value("name")?.to_owned(), generation: value("generation")?.parse().ok()? })
    }

    fn save(&self, disk: &dyn SmallFiles) {
        let text = format!("name {}\ngeneration {}\n", self.name, self.generation);
        let written = disk.replace(FILE, &mut |out| out.write_all(text.as_bytes()));
        if let Err(error) = written {
            tracing::error!(component = "cluster", err = %error, path = disk.path_of(FILE),
                "the node's name and generation cannot be saved; after a restart it counts as another node");
        }
    }
}

/// Generates a ULID as the node's name, as Alertmanager does. A new node thus sorts last in the cluster, so that no
/// Alertmanager waits for a node that does not have the alerts yet.
fn generated_name(machine: &Machine) -> String {
    let millis = u128::try_from(machine.clock.now().timestamp_millis()).unwrap_or(0);
    let random = u128::from(machine.random.next_u64()) << 16 | u128::from(machine.random.next_u64() >> 48);
    ulid(millis << 80 | random)
}

fn ulid(bits: u128) -> String {
    const DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
    (0..26)
        .rev()
        .filter_map(|index| DIGITS.get((bits >> (5 * index)) as usize % 32))
        .map(|&digit| char::from(digit))
        .collect()
}

/// Builds the cluster's configuration from the flags in `options`, and reads the key and TLS files that they name.
/// `web_file` is the value of `--web.config.file`.
pub(super) fn config(
    options: &ClusterOptions,
    web_file: Option<PathBuf>,
    identity: &Identity,
    disk: Arc<dyn SmallFiles>,
) -> Result<ClusterConfig, SetupError> {
    let keys = match &options.secret_file {
        Some(path) => {
            let text =
                read_config_text(path).map_err(|source| SetupError::SecretFile { path: path.clone(), source })?;
            SecretKey::parse(&text).map_err(|source| SetupError::Secret { path: path.clone(), source })?
        }
        None => Vec::new(),
    };

    let name = identity.name.clone();
    Ok(ClusterConfig {
        advertise: options.advertise_address.map(|(ip, port)| std::net::SocketAddr::new(ip, port)),
        allow_public_address: options.allow_public_address_discovery,
        peers: options.peers.clone(),
        previous_addresses: load_addresses(&*disk),
        label: options.label.clone(),
        keys,
        tls: options.tls_config.as_deref().map(ClusterTls::load).transpose()?,
        has_logins: has_logins(web_file),
        generation: identity.generation,
        save_generation: Arc::new(move |generation| Identity { name: name.clone(), generation }.save(&*disk)),
        peers_resolve_timeout: options.peers_resolve_timeout,
        gossip_interval: options.gossip_interval,
        push_pull_interval: options.push_pull_interval,
        tcp_timeout: options.tcp_timeout,
        probe_timeout: options.probe_timeout,
        probe_interval: options.probe_interval,
        settle_timeout: options.settle_timeout,
        reconnect_interval: options.reconnect_interval,
        reconnect_timeout: options.reconnect_timeout,
        ..ClusterConfig::new(identity.name.clone(), options.listen_address.clone())
    })
}

/// Returns a callback that says whether the web configuration file at `path` asks for a login. An invalid file counts
/// as asking for one, because the web port then refuses everybody.
fn has_logins(path: Option<PathBuf>) -> HasLogins {
    let Some(file) = path.map(WebFile::new) else { return Arc::new(|| false) };
    Arc::new(move || file.current().ok().is_none_or(|settings| settings.asks_for_login()))
}

/// Returns a callback that builds the cluster's section of `/api/v2/status`.
pub(super) fn status(
    coordinator: Option<&Coordinator>,
    options: Option<&ClusterOptions>,
) -> Arc<dyn Fn() -> ClusterStatus + Send + Sync> {
    let Some(coordinator) = coordinator.cloned() else { return Arc::new(ClusterStatus::default) };
    let Some(options) = options.cloned() else { return Arc::new(ClusterStatus::default) };

    Arc::new(move || {
        let Some(view) = coordinator.view() else { return ClusterStatus::default() };
        let Some((name, _)) = coordinator.own() else { return ClusterStatus::default() };

        let all = view.all();
        let peers = all
            .iter()
            .filter(|(member, _)| member.is_live())
            .map(|(member, _)| PeerStatus { name: member.name.clone(), address: member.address.to_string() });

        let mut position = 0;
        let members = all.iter().map(|(member, program)| {
            let live_position = member.is_live().then_some(position);
            position += u64::from(member.is_live());
            MemberStatus {
                name: member.name.clone(),
                address: member.address.to_string(),
                program: *program,
                version: member.version.clone(),
                state: state_name(member.state),
                is_self: member.is_self,
                position: live_position,
                last_exchange: member.last_exchange,
                round_trip: member.round_trip,
                clock_offset: member.clock_offset,
                unacknowledged: member.lag as u64,
                udp: member.udp,
                tcp: member.tcp,
            }
        });

        ClusterStatus {
            name: Some(name),
            settled: coordinator.is_settled(),
            peers: peers.collect(),
            members: members.collect(),
            memberless: view.memberless.clone(),
            held_ends: None,
            mismatched_peers: coordinator.mismatched_peers(),
            setup: setup(&options, &view, &coordinator),
        }
    })
}

fn setup(options: &ClusterOptions, view: &View, coordinator: &Coordinator) -> ClusterSetup {
    let names = view.host_lookups.iter().map(|name| PeerName {
        host: name.host.clone(),
        addresses: name.addresses,
        is_failing: name.is_failing,
    });
    ClusterSetup {
        label: options.label.clone(),
        has_secret: view.is_sealed,
        has_tls: options.tls_config.is_some(),
        peers: options.peers.len(),
        names: names.collect(),
        settle_timeout: options.settle_timeout,
        rejected_traffic: coordinator.rejected_traffic(),
    }
}

/// Returns a callback that collects the data for `/api/v2/carillon/reachability`.
pub(super) fn reachability_source(coordinator: &Coordinator) -> ReachabilitySource {
    let coordinator = coordinator.clone();
    Arc::new(move || {
        let coordinator = coordinator.clone();
        Box::pin(async move {
            let seen = |seen: crate::pipeline::coordination::SeenMember| SeenPeer {
                name: seen.name,
                state: state_name(seen.state),
                udp: seen.udp,
                tcp: seen.tcp,
                udp_took: seen.udp_took,
                tcp_took: seen.tcp_took,
                is_unlisted: seen.is_unlisted,
            };

            let all = coordinator.reachability().await.into_iter();
            all.map(|report| ReachabilityReport {
                node: report.node,
                config_hash: report.config_hash,
                other_destinations: report.other_destinations,
                sees: report.sees.map(|sees| sees.into_iter().map(seen).collect()),
            })
            .collect()
        })
    })
}

fn state_name(state: MemberState) -> &'static str {
    match state {
        MemberState::Alive => "alive",
        MemberState::Suspect => "suspect",
        MemberState::Down => "down",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generated_name_starts_with_its_time_as_the_ulid_specification_has_it() {
        assert_eq!(ulid(1_469_918_176_385 << 80 | 33), "01ARYZ6S410000000000000011");
        assert_eq!(ulid(u128::MAX), "7ZZZZZZZZZZZZZZZZZZZZZZZZZ");
    }

    #[test]
    fn an_identity_is_read_back_as_it_was_written() {
        let identity = Identity { name: "a b".to_owned(), generation: 17 };
        assert_eq!(Identity::parse(b"name a b\ngeneration 17\n"), Some(identity));
        for damaged in ["", "name a", "generation 1\n", "name a\ngeneration x\n"] {
            assert_eq!(Identity::parse(damaged.as_bytes()), None, "{damaged}");
        }
    }
}
