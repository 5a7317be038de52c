//! Saves the peers' names and addresses on disk, for the time between a restart and the first contact with a peer.
//!
//! The names tell a node that starts behind a partition that peers are missing. It must not resolve alerts just because
//! it receives no refreshes (docs/developing/notifying.md).
//!
//! The addresses let a node find its peers while DNS is down, and notice that its flags no longer lead to a dead peer.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use tokio::time::Instant;

use crate::{
    base::storage::SmallFiles,
    cluster::{ResolvedAddress, View},
};

/// The file with the peers' names, one on each line.
const PEERS_FILE: &str = "carillon.peers";
/// The file with the peers' addresses. Each line has a host, an address and a node name, which may be empty.
const ADDRESSES_FILE: &str = "carillon.addresses";
/// The maximum number of names or addresses that are read from a file.
const PEERS_MAX: usize = 1000;
/// How long after the start the saved peers count as missing if none is reached. It equals the default of
/// `--cluster.reconnect-timeout`.
const GONE_AFTER: Duration = Duration::from_secs(6 * 3600);

fn write(disk: &dyn SmallFiles, file: &str, text: &str) {
    if let Err(error) = disk.replace(file, &mut |out| out.write_all(text.as_bytes())) {
        tracing::warn!(component = "cluster", err = %error, path = disk.path_of(file),
            "cannot save cluster state for the next start");
    }
}

/// Loads the peers' addresses that were saved before the restart. Lines that cannot be parsed are skipped.
pub fn load_addresses(disk: &dyn SmallFiles) -> Vec<ResolvedAddress> {
    let resolved = |line: &str| {
        let (host, rest) = line.split_once(' ')?;
        let (address, name) = rest.split_once(' ')?;
        Some(ResolvedAddress { host: host.to_owned(), address: address.parse().ok()?, name: name.to_owned() })
    };

    let bytes = disk.read(ADDRESSES_FILE).ok().flatten().unwrap_or_default();
    String::from_utf8_lossy(&bytes).lines().filter_map(resolved).take(PEERS_MAX).collect()
}

/// The peers' names and addresses on disk.
pub(super) struct SavedPeers {
    disk: Arc<dyn SmallFiles>,
    saved: BTreeSet<String>,
    addresses: Vec<ResolvedAddress>,
    missing: BTreeSet<String>,
    since: Instant,
}

impl SavedPeers {
    pub fn load(disk: Arc<dyn SmallFiles>, now: Instant) -> Self {
        let bytes = disk.read(PEERS_FILE).ok().flatten().unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let saved: BTreeSet<String> =
            text.lines().filter(|name| !name.is_empty()).take(PEERS_MAX).map(str::to_owned).collect();

        SavedPeers { addresses: load_addresses(&*disk), disk, missing: saved.clone(), saved, since: now }
    }

    /// Saves the peers' names and addresses from `view`, if they have changed.
    ///
    /// The names from before the restart are kept until a live peer supplies the full member table, or until
    /// `--cluster.peer` turns out to lead only to this node and to Alertmanagers.
    pub fn on_view(&mut self, view: &View) {
        // Before the first DNS lookup the view has no addresses, and the saved ones may still be needed.
        let is_complete = !view.resolved_addresses.is_empty() || (view.host_lookups.is_empty() && !view.expects_peers);
        if is_complete && view.resolved_addresses != self.addresses {
            let whole = view.resolved_addresses.iter().filter(|resolved| !resolved.name.contains('\n'));
            let line = |ResolvedAddress { host, address, name }: &ResolvedAddress| format!("{host} {address} {name}\n");
            write(&*self.disk, ADDRESSES_FILE, &whole.map(line).collect::<String>());
            self.addresses.clone_from(&view.resolved_addresses);
        }

        let is_meant_to_be_alone = view.settled && !view.expects_peers;
        if is_meant_to_be_alone || view.live().any(|member| !member.is_self) {
            self.missing.clear();
        } else if !self.missing.is_empty() {
            return;
        }

        let others = view.members.iter().filter(|member| !member.is_self && !member.name.contains('\n'));
        let names = others.map(|member| &member.name);
        if names.clone().ne(&self.saved) {
            self.saved = names.cloned().collect();
            let text: String = self.saved.iter().flat_map(|name| [name, "\n"]).collect();
            write(&*self.disk, PEERS_FILE, &text);
        }
    }

    /// Returns the names of the peers that this node had before its restart. The list is empty once any of them has
    /// been reached, or [`GONE_AFTER`] has passed.
    pub fn missing(&self, now: Instant) -> Vec<Arc<str>> {
        if self.are_missing(now) { self.missing.iter().map(|name| name.as_str().into()).collect() } else { Vec::new() }
    }

    /// Whether this node had peers before the restart and has reached none since. It is `false` again once
    /// [`GONE_AFTER`] has passed.
    pub fn are_missing(&self, now: Instant) -> bool {
        !self.missing.is_empty() && now.saturating_duration_since(self.since) < GONE_AFTER
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        base::{
            clock::{Clock, Time},
            storage::MemoryDisk,
        },
        cluster::{Member, MemberState},
    };

    fn view(others: &[(&str, MemberState)]) -> View {
        let member = |name: &str, state, is_self| Member {
            generation: 1,
            state,
            is_self,
            ..Member::new(name.to_owned(), ([127, 0, 0, 1], 9094).into())
        };
        let mut members = vec![member("me", MemberState::Alive, true)];
        members.extend(others.iter().map(|(name, state)| member(name, *state, false)));
        View { members, expects_peers: true, ..View::default() }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_restarts_alone_reports_its_saved_peers_missing() {
        let disk: Arc<dyn SmallFiles> = Arc::new(MemoryDisk::new());
        let now = Clock::simulated(Time::UNIX_EPOCH).monotonic();
        let load = || SavedPeers::load(Arc::clone(&disk), now);

        let mut first = load();
        assert!(!first.are_missing(now), "a new node knows nobody");
        first.on_view(&view(&[("a", MemberState::Alive), ("b", MemberState::Down)]));
        assert!(!first.are_missing(now));

        let mut again = load();
        again.on_view(&view(&[]));
        assert!(again.are_missing(now));
        assert!(load().are_missing(now), "a second start forgets nothing");

        again.on_view(&view(&[("a", MemberState::Alive)]));
        assert!(!again.are_missing(now), "the view has taken over");
        again.on_view(&view(&[]));
        assert!(!load().are_missing(now), "all have left");
    }

    #[tokio::test(start_paused = true)]
    async fn saved_peers_stop_counting_as_missing_after_six_hours() {
        let disk: Arc<dyn SmallFiles> = Arc::new(MemoryDisk::new());
        let now = Clock::simulated(Time::UNIX_EPOCH).monotonic();
        SavedPeers::load(Arc::clone(&disk), now).on_view(&view(&[("a", MemberState::Alive)]));

        let again = SavedPeers::load(disk, now);
        assert!(again.are_missing(now) && !again.are_missing(now + GONE_AFTER));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_whose_flags_name_no_peer_misses_none() {
        let disk: Arc<dyn SmallFiles> = Arc::new(MemoryDisk::new());
        let now = Clock::simulated(Time::UNIX_EPOCH).monotonic();
        SavedPeers::load(Arc::clone(&disk), now).on_view(&view(&[("a", MemberState::Alive)]));

        let mut again = SavedPeers::load(disk, now);
        again.on_view(&View { settled: true, ..view(&[]) });
        assert!(again.are_missing(now));

        again.on_view(&View { settled: true, expects_peers: false, ..view(&[]) });
        assert!(!again.are_missing(now));
    }

    #[tokio::test(start_paused = true)]
    async fn addresses_are_read_back_and_outlast_a_start_without_any() {
        let disk: Arc<dyn SmallFiles> = Arc::new(MemoryDisk::new());
        let now = Clock::simulated(Time::UNIX_EPOCH).monotonic();
        let resolved = vec![ResolvedAddress {
            host: "am.svc".into(),
            address: "[fd00::1]:9094".parse().unwrap(),
            name: "a b".into(),
        }];

        SavedPeers::load(Arc::clone(&disk), now).on_view(&View { resolved_addresses: resolved.clone(), ..view(&[]) });
        SavedPeers::load(Arc::clone(&disk), now).on_view(&view(&[]));
        assert_eq!(load_addresses(&*disk), resolved);

        write(&*disk, ADDRESSES_FILE, "am.svc 10.0.0\nam.svc nowhere a\n\nam.svc [fd00::1]:9094 a b\r\n");
        assert_eq!(load_addresses(&*disk), resolved);
    }

    #[tokio::test(start_paused = true)]
    async fn fixed_addresses_are_kept_until_a_start_without_peers() {
        let disk: Arc<dyn SmallFiles> = Arc::new(MemoryDisk::new());
        let now = Clock::simulated(Time::UNIX_EPOCH).monotonic();
        let resolved = vec![ResolvedAddress {
            host: "fd00::1".into(),
            address: "[fd00::1]:9094".parse().unwrap(),
            name: String::new(),
        }];

        SavedPeers::load(Arc::clone(&disk), now).on_view(&View { resolved_addresses: resolved.clone(), ..view(&[]) });
        assert_eq!(load_addresses(&*disk), resolved);

        SavedPeers::load(Arc::clone(&disk), now).on_view(&View { expects_peers: false, ..view(&[]) });
        assert_eq!(load_addresses(&*disk), []);
    }
}
