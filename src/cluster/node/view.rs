//! Publishes the [`View`], the snapshot of the cluster's members that the rest of the program reads, and updates the
//! gauges derived from it.

use std::{sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use chrono::TimeDelta;
use tokio::{sync::watch, time::Instant};

use super::deltas::DeltaSender;
use crate::cluster::{
    Member, MemberState, View,
    env::Env,
    peers::{Peer, Peers, Status},
    swim::Swim,
};

/// The number of probe rounds without a datagram after which UDP from a peer counts as broken.
const UDP_ROUNDS: u32 = 6;
const UDP_TIMEOUT_MIN: Duration = Duration::from_secs(5);

pub(super) struct ViewPublisher {
    env: Arc<Env>,
    has_udp: bool,
    view: Arc<ArcSwap<View>>,
    changed: watch::Sender<u64>,
}

impl ViewPublisher {
    pub fn new(env: Arc<Env>, has_udp: bool) -> Self {
        ViewPublisher { env, has_udp, view: Arc::default(), changed: watch::Sender::new(0) }
    }

    pub fn subscribe(&self) -> (Arc<ArcSwap<View>>, watch::Receiver<u64>) {
        (Arc::clone(&self.view), self.changed.subscribe())
    }

    /// Returns this node and all peers that have not left, sorted by name.
    pub fn members(
        &self,
        peers: &Peers,
        swim: &Swim,
        deltas: &DeltaSender,
        settled: bool,
        now: Instant,
    ) -> Vec<Member> {
        let live = u32::try_from(peers.live().count()).unwrap_or(u32::MAX).max(2);
        let rounds = swim.config().probe_period.saturating_mul(UDP_ROUNDS.saturating_mul(live));
        let udp_timeout = self.has_udp.then_some(rounds.max(UDP_TIMEOUT_MIN));

        let member = |peer: &Peer| {
            let state = match (peer.status(), swim.state_of(&peer.identity.name)) {
                (Status::Left(_), _) => return None,
                (Status::Down(_), _) => MemberState::Down,
                (Status::Live, Some(foca::State::Suspect)) => MemberState::Suspect,
                (Status::Live, _) => MemberState::Alive,
            };
            Some(peer.member(state, deltas.lag(peer), udp_timeout, now))
        };
        let mut members: Vec<Member> = peers.iter().filter_map(member).collect();

        let own = swim.identity();
        members.push(Member {
            generation: own.generation,
            settled,
            is_self: true,
            version: self.env.config.version.clone(),
            ..Member::new(own.name.to_string(), own.address)
        });

        members.sort_by(|a, b| a.name.cmp(&b.name));
        members
    }

    pub fn clock_correction(&self) -> TimeDelta {
        self.view.load().clock_correction()
    }

    /// Publishes `view` as the current snapshot of the cluster, updates the gauges, and notifies the watchers if it has
    /// changed. `never_reached` is the number of unreachable addresses at which no member is known. They count as
    /// failed peers.
    pub fn publish(&self, view: View, never_reached: usize) {
        let down = everyone(&view).filter(|member| !member.is_live()).count();
        self.env.metrics.failed_peers.set(number(down + never_reached));

        let old = self.view.load_full();
        if *old == view {
            return;
        }

        let changed = differs(&old, &view);
        if changed {
            self.update_member_gauges(&view);
            self.remove_series_of_former_members(&view);
        }
        self.env.metrics.clock_correction_seconds.set(view.clock_correction().as_seconds_f64());
        self.update_peer_gauges(&view);

        self.view.store(Arc::new(view));
        if changed {
            self.changed.send_modify(|version| *version += 1);
        }
    }

    fn update_member_gauges(&self, view: &View) {
        let m = &self.env.metrics;
        m.members.set(number(everyone(view).filter(|member| member.is_live()).count()));
        m.alertmanagers.set(number(view.live_alertmanagers().count()));
        m.peer_position.set(number(view.position()));
        m.settled.set(i64::from(view.settled));
    }

    /// Removes the metric series of the members that are in the published view but not in `view`. It must run before
    /// `view` is published.
    fn remove_series_of_former_members(&self, view: &View) {
        let known: Vec<&str> = everyone(view).map(|member| member.name.as_str()).collect();

        for member in everyone(&self.view.load()).filter(|member| !known.contains(&member.name.as_str())) {
            self.remove_series(&member.name);
        }
    }

    pub fn remove_series(&self, peer: &str) {
        let m = &self.env.metrics;
        let labels = [peer];

        // Fails only if the series does not exist.
        let _ = m.peer_up.remove_label_values(&labels);
        let _ = m.peer_lag.remove_label_values(&labels);
        let _ = m.pings_seconds.remove_label_values(&labels);
        let _ = m.alive_messages_total.remove_label_values(&labels);
        let _ = m.peer_clock_offset_seconds.remove_label_values(&labels);
        for protocol in ["udp", "tcp"] {
            let _ = m.peer_reachable.remove_label_values(&[peer, protocol]);
        }
    }

    fn update_peer_gauges(&self, view: &View) {
        let m = &self.env.metrics;
        for member in everyone(view).filter(|member| !member.is_self) {
            let labels = [member.name.as_str()];
            m.peer_up.with_label_values(&labels).set(i64::from(member.is_live()));
            m.peer_lag.with_label_values(&labels).set(number(member.lag));

            let offset = member.clock_offset.unwrap_or_default();
            m.peer_clock_offset_seconds.with_label_values(&labels).set(offset.as_seconds_f64());

            // A protocol that was not tried, as UDP under TLS, is not known to be blocked.
            for (protocol, ok) in [("udp", member.udp), ("tcp", member.tcp)] {
                m.peer_reachable.with_label_values(&[&member.name, protocol]).set(i64::from(ok != Some(false)));
            }
        }
    }
}

fn number(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

fn everyone(view: &View) -> impl Iterator<Item = &Member> {
    view.members.iter().chain(&view.alertmanagers)
}

/// Whether the cluster snapshot `new` differs enough from `old` to notify its watchers. Round-trip times and other
/// measured values change all the time, and do not count.
fn differs(old: &View, new: &View) -> bool {
    fn key(member: &Member) -> impl PartialEq {
        (&member.name, member.address, member.generation, member.state, member.settled, member.clock_offset.is_some())
    }
    let are_alike = |old: &[Member], new: &[Member]| old.iter().map(key).eq(new.iter().map(key));

    !are_alike(&old.members, &new.members)
        || !are_alike(&old.alertmanagers, &new.alertmanagers)
        || (old.settled, old.pause_count, &old.refused) != (new.settled, new.pause_count, &new.refused)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Only a change that notifies the watchers updates the order in which the nodes notify.
    #[test]
    fn all_that_decides_the_order_of_the_nodes_counts_as_a_change_and_measurements_do_not() {
        let member = |name: &str| Member::new(name.to_owned(), ([127, 0, 0, 1], 9094).into());
        let old = View { members: vec![member("a"), member("b")], ..View::default() };
        let counts = |change: fn(&mut View)| {
            let mut new = old.clone();
            change(&mut new);
            differs(&old, &new)
        };

        assert!(counts(|view| view.members[1].name.push('2')));
        assert!(counts(|view| view.members[1].generation += 1));
        assert!(counts(|view| view.members[1].state = MemberState::Down));
        assert!(counts(|view| view.members[1].settled = false));
        assert!(counts(|view| view.members.truncate(1)));
        assert!(counts(|view| view.alertmanagers.extend(view.members.pop())));
        assert!(counts(|view| view.settled = true));

        assert!(!counts(|view| view.members[1].round_trip = Some(Duration::from_millis(1))));
        assert!(!counts(|view| view.members[1].last_exchange = Some(Duration::from_secs(1))));
    }
}
