//! What a cluster has to do, whatever its flags. The judge knows only the setup, and none of the nodes' rules.
//!
//! | harm | meaning |
//! |---|---|
//! | `SPLIT` | two nodes can reach each other, and are not one cluster within [`JOINED`] |
//! | `RESTLESS` | nothing has changed for a while, and a node still exchanges state |
//! | `MERGED` | a node of another installation has become a member |
//! | `SILENCED`, `DUPLICATE`, `LOST` | the alerts of a [`Probe`] were notified wrongly |
//!
//! A star has two exceptions. While its first node is away, another node is found only if a running node remembers its
//! name and address. And a foreign single node that takes the first node's address while DNS still lists it cannot be
//! told from a new first node.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use carillon::cluster::View;

use super::{
    life::{JOINED, Peers, Probe, Setup, Stranger},
    site::Host,
};
use crate::scenario::{Ms, SECOND};

/// From this long after the last change, no node has a reason to exchange state.
const AT_REST: Ms = 20 * SECOND;
/// The exchanges are counted so often.
const COUNT_INTERVAL: Ms = 10 * SECOND;

pub struct Judge {
    setup: Setup,
    pub harms: BTreeSet<String>,
    pub apart_max: Ms,
    /// Since when the first node of each pair should have counted the second as a member, and has not.
    apart_since: BTreeMap<(usize, usize), Ms>,
    /// The nodes that only a star's first node can bring into the cluster.
    unknown: BTreeSet<usize>,
    /// Each node's exchanges at the last count since the last change.
    exchanges: Option<Vec<Option<u64>>>,
    count_at: Ms,
    may_merge: bool,
    probes: Vec<Probe>,
}

pub fn silenced_alert(probe: Probe) -> String {
    format!("Silenced{}", probe.id)
}

pub fn loud_alert(probe: Probe) -> String {
    format!("Loud{}", probe.id)
}

/// Whether the node with `view` counts the node with the view `other` as a live member.
fn counts(view: &View, other: &View) -> bool {
    let own = other.members.iter().find(|member| member.is_self).expect("a node is its own member");
    view.live().any(|member| member.name == own.name && member.address == own.address)
}

impl Judge {
    pub fn new(setup: Setup) -> Self {
        Judge {
            setup,
            harms: BTreeSet::new(),
            apart_max: 0,
            apart_since: BTreeMap::new(),
            unknown: BTreeSet::new(),
            exchanges: None,
            count_at: AT_REST,
            may_merge: false,
            probes: Vec::new(),
        }
    }

    fn harm(&mut self, kind: &str, details: &str, now: Ms) {
        if self.harms.insert(kind.to_owned()) {
            println!("{:8}.{:03} {kind}: {details}", now / 1000, now % 1000);
        }
    }

    pub fn on_change(&mut self, now: Ms) {
        self.exchanges = None;
        self.count_at = now + AT_REST;
    }

    /// `away_since` is when the node ended, or `None` if it is new, has lost its disk, or has moved.
    pub fn on_start(&mut self, node: usize, away_since: Option<Ms>, now: Ms) {
        let is_forgotten = away_since.is_none_or(|since| now + JOINED >= since + self.setup.reconnect_timeout);
        if is_forgotten && node != 0 && self.setup.is_star() {
            self.unknown.insert(node);
        }
    }

    pub fn on_stranger(&mut self, node: usize, kind: Stranger, is_in_dns: bool) {
        // Each node of a pair that names only the other is a star's first node to that one.
        let is_only_peer =
            (self.setup.is_star() && node == 0) || (self.setup.peers == Peers::Others && self.setup.nodes == 2);
        self.may_merge = kind == Stranger::WithoutPeers && is_only_peer && is_in_dns;
    }

    pub fn on_probe(&mut self, probe: Probe) {
        self.probes.push(probe);
    }

    pub fn may_stay_apart(&self, a: usize, b: usize) -> bool {
        a != 0 && b != 0 && (self.unknown.contains(&a) || self.unknown.contains(&b))
    }

    /// Judges the nodes' views. The nodes below `border` cannot reach the others.
    pub fn look(&mut self, hosts: &[Host], border: usize, stranger: Option<&Host>, now: Ms) {
        let views: Vec<_> = hosts.iter().map(Host::view).collect();
        self.follow_unknown(hosts, views[0].is_some(), border);
        self.check_members(&views, border, now);

        if stranger.and_then(Host::view).is_some_and(|view| view.live().count() > 1) && !self.may_merge {
            self.harm("MERGED", "the stranger has a peer", now);
        }
        if self.count_at <= now {
            self.check_exchanges(hosts, now);
        }
    }

    fn follow_unknown(&mut self, hosts: &[Host], first_runs: bool, border: usize) {
        if self.setup.is_star() && hosts.iter().all(|host| host.view().is_none()) {
            self.unknown.extend(1..hosts.len());
        }
        if first_runs {
            self.unknown.retain(|node| (border > 0 && *node >= border) || hosts[*node].process.is_none());
        }
    }

    fn check_members(&mut self, views: &[Option<Arc<View>>], border: usize, now: Ms) {
        for (a, b) in (0..views.len()).flat_map(|a| (0..views.len()).map(move |b| (a, b))) {
            let is_owed = (a < border) == (b < border) && !self.may_stay_apart(a, b);
            let is_apart = views[a].as_ref().zip(views[b].as_ref()).is_some_and(|(view, other)| !counts(view, other));
            if !is_owed || !is_apart {
                self.apart_since.remove(&(a, b));
                continue;
            }

            let apart = now - *self.apart_since.entry((a, b)).or_insert(now);
            self.apart_max = self.apart_max.max(apart);
            if apart > JOINED {
                self.harm("SPLIT", &format!("node {a} does not count node {b}"), now);
            }
        }
    }

    fn check_exchanges(&mut self, hosts: &[Host], now: Ms) {
        self.count_at = now + COUNT_INTERVAL;
        let counted: Vec<_> = hosts.iter().map(Host::exchanges).collect();
        if let Some(before) = self.exchanges.replace(counted.clone()).filter(|before| *before != counted) {
            self.harm("RESTLESS", &format!("the exchanges went from {before:?} to {counted:?}"), now);
        }
    }

    /// `told` has the name of the alert in each message of the life.
    pub fn check_messages(&mut self, told: &[String], now: Ms) {
        let times = |name: &str| told.iter().filter(|told| *told == name).count();
        for probe in std::mem::take(&mut self.probes) {
            let details = format!("{probe:?}");
            if times(&silenced_alert(probe)) > 0 {
                self.harm("SILENCED", &details, now);
            }
            match times(&loud_alert(probe)) {
                0 => self.harm("LOST", &details, now),
                1 => {}
                _ => self.harm("DUPLICATE", &details, now),
            }
        }
    }
}
