//! Coordinates notifications with the Alertmanagers of a mixed cluster (docs/developing/mixed-cluster.md). An
//! Alertmanager cannot be asked whether it is sending. So this node waits until the Alertmanagers at earlier positions
//! have had time to send, and fetches their silences and notification log before it sends itself.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::timeout;

use super::{
    membership::Membership,
    message::{Asks, PeerRequest, PeerResponse},
    records::Records,
};
use crate::{
    cluster::{Program, ReadReason, View},
    pipeline::notify::{
        dedup,
        peer::claims::{KeyId, Name, Roster},
    },
    state::{
        nflog::{LogKey, Nflog, NodeHash},
        outbox::Kind,
    },
};

/// The overall timeout for fetching the Alertmanagers' state. It equals the timeout for asking the peers, which happens
/// concurrently.
const READ_LIMIT: Duration = Duration::from_secs(1);
/// The timeout for fetching the Alertmanagers' state on behalf of a peer.
const READ_FOR_PEER_LIMIT: Duration = Duration::from_millis(500);
/// How long this node waits for a Carillon peer that it has asked to fetch the Alertmanagers' silences and notification
/// log.
const READER_LIMIT: Duration = Duration::from_millis(600);
/// Limits the set of notification log keys that Alertmanagers have notified, for which this node lets them send first.
/// For a key that does not fit, they send first only if one of them sent its last notification.
const THEIR_GROUPS_MAX: usize = 200_000;

pub(super) struct Alertmanagers {
    membership: Arc<Membership>,
    nflog: Arc<Nflog>,
    /// The keys (group and integration) for which an Alertmanager has sent a notification since the group began to
    /// fire. For these keys, this node lets all Alertmanagers send first.
    their_groups: Mutex<BTreeSet<KeyId>>,
}

impl Alertmanagers {
    pub fn new(membership: Arc<Membership>, nflog: Arc<Nflog>) -> Self {
        Alertmanagers { membership, nflog, their_groups: Mutex::default() }
    }

    /// Returns how long this node has to wait for Alertmanagers before it notifies `key`. That is added to its wait for
    /// the other Carillon nodes.
    pub fn delay(&self, key: &LogKey, roster: &Roster) -> Duration {
        self.view().map_or(Duration::ZERO, |view| delay(&view, roster, self.is_their_group(key)))
    }

    /// Returns how much longer this node has to wait if every Alertmanager is to send before it. Normally it waits only
    /// for the Alertmanagers whose names sort before its own.
    pub fn delay_to_go_last(&self, roster: &Roster) -> Duration {
        let Some(view) = self.view() else { return Duration::ZERO };
        delay(&view, roster, true).saturating_sub(delay(&view, roster, false))
    }

    /// Whether this node lets all live Alertmanagers send the notification for `key` first, because one of them has
    /// been notifying that group.
    pub fn go_first(&self, key: &LogKey) -> bool {
        self.view().is_some_and(|view| view.live_alertmanagers().next().is_some()) && self.is_their_group(key)
    }

    /// Inserts the names of the live Alertmanagers into `order`, which lists the Carillon nodes in the order in which
    /// they try to send the notification for `key`. Only used for display.
    pub fn insert_into(&self, order: &mut Vec<Name>, key: &LogKey) {
        let Some(view) = self.view() else { return };
        let go_first = self.is_their_group(key);

        for (index, member) in view.live_alertmanagers().enumerate() {
            let by_name = order.iter().position(|name| **name > *member.name).unwrap_or(order.len());
            order.insert(if go_first { index } else { by_name }, member.name.as_str().into());
        }
    }

    /// Returns why this node fetches the Alertmanagers' state before it notifies `keys`: `Takeover` if an Alertmanager
    /// should have sent first, and otherwise `Routine`. Returns `None` if no Alertmanager is alive.
    pub fn read_reason<'a>(&self, mut keys: impl Iterator<Item = &'a LogKey>, roster: &Roster) -> Option<ReadReason> {
        let is_behind = *self.view()?.live_alertmanagers().next()?.name < *roster.me;
        let takes_over = is_behind || keys.any(|key| self.is_their_group(key));
        Some(if takes_over { ReadReason::Takeover } else { ReadReason::Routine })
    }

    /// Fetches the Alertmanagers' silences and log entries for the notifications in `asks`, and merges them.
    ///
    /// The first Carillon node fetches on behalf of all, so that the load on the Alertmanagers does not grow with the
    /// number of Carillon nodes. If that node fails to, this node fetches the state itself.
    pub async fn read(&self, reason: ReadReason, asks: Asks, roster: &Roster, records: &Records) {
        let read = async {
            if let Some(reader) = roster.ready.first().filter(|reader| **reader != roster.me) {
                let request = PeerRequest::ReadAlertmanagers(reason, asks);
                if let Some(PeerResponse::Read { silences, log }) =
                    self.membership.ask(reader, &request, READER_LIMIT).await
                {
                    for silence in &silences {
                        records.apply(Kind::Silence, &silence.0);
                    }
                    for entry in &log {
                        records.apply(Kind::Log, &entry.0);
                    }
                    return;
                }
            }

            if let Some(cluster) = self.membership.cluster() {
                cluster.read_alertmanagers(reason).await;
            }
        };

        let limit = match reason {
            // The notification has to be done before the next Alertmanager's turn.
            ReadReason::Routine => READ_LIMIT.min(roster.peer_timeout / 4),
            ReadReason::Takeover => READ_LIMIT,
        };
        let _ = timeout(limit, read).await;
    }

    /// Fetches the Alertmanagers' state on behalf of a peer. Returns `false` if this node does not reach every
    /// Alertmanager in time.
    pub async fn read_for_peer(&self, reason: ReadReason) -> bool {
        let Some(view) = self.view() else { return false };
        let Some(cluster) = self.membership.cluster() else { return false };

        let reaches_all = view.live_alertmanagers().count() == view.alertmanagers.len();
        reaches_all && timeout(READ_FOR_PEER_LIMIT, cluster.read_alertmanagers(reason)).await.is_ok()
    }

    /// Returns the cluster's current member list if it includes Alertmanagers. Otherwise returns `None`, and forgets
    /// which groups Alertmanagers have notified.
    fn view(&self) -> Option<Arc<View>> {
        let view = self.membership.view().filter(|view| !view.alertmanagers.is_empty());
        if view.is_none() {
            self.their_groups.lock().clear();
        }
        view
    }

    /// Whether an Alertmanager has notified `key` since its group began to fire. This node then lets all Alertmanagers
    /// send before it, whatever their names.
    ///
    /// Such a group's flush times count from the Alertmanager's log entry, which is the very moment at which they send.
    /// A node that sent first would race them.
    fn is_their_group(&self, key: &LogKey) -> bool {
        let open = self.nflog.peek(key).filter(|entry| dedup::says_firing(entry));
        let id = KeyId::of(key);
        let mut groups = self.their_groups.lock();
        let Some(entry) = open else {
            groups.remove(&id);
            return false;
        };

        let is_last = entry.has_notification_by(NodeHash::UNKNOWN, entry.due_at);
        if is_last && groups.len() < THEIR_GROUPS_MAX {
            groups.insert(id);
        }
        is_last || groups.contains(&id)
    }
}

/// Computes how long this node waits before a notification, so that the Alertmanagers whose names sort before its own
/// can send first. With `goes_last` it waits for all Alertmanagers.
///
/// An Alertmanager waits one peer timeout for each member before it, whether that is an Alertmanager or a Carillon
/// node. This node may send one peer timeout after the last Alertmanager that it waits for.
fn delay(view: &View, roster: &Roster, goes_last: bool) -> Duration {
    let is_before = |name: &str| goes_last || *name < *roster.me;
    let Some(last) = view.live_alertmanagers().filter(|member| is_before(&member.name)).last() else {
        return Duration::ZERO;
    };

    // The Alertmanagers may still count a member that this node has found dead. Counting it here too does no harm if no
    // Alertmanager comes after this node.
    let none_follows = view.live_alertmanagers().all(|member| is_before(&member.name));
    let replaced = view.replaced.iter().filter(|name| none_follows && **name < last.name);
    let mut wait = replaced.fold(Duration::ZERO, |wait, _| wait.saturating_add(roster.peer_timeout));

    // The wait among the Carillon nodes already has a step for each one before this node, which must not count twice.
    let mut counted = Duration::ZERO;
    for (member, program) in view.all().into_iter().filter(|(member, _)| member.name <= last.name) {
        if member.is_live() || none_follows {
            wait = wait.saturating_add(roster.peer_timeout);
        }
        if !goes_last && program == Program::Carillon && member.is_live() && member.settled {
            counted += roster.step;
        }
    }

    wait.saturating_sub(counted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Member, MemberState};

    /// Returns this node's whole wait in seconds. `members` has a letter for each member, in name order: `A` is an
    /// Alertmanager, `a` one that is down, `r` one that was replaced, `C` a Carillon node, `c` one that is still
    /// settling, and `*` this node.
    fn turn(members: &str, goes_last: bool) -> u64 {
        let mut view = View::default();
        for (index, kind) in members.char_indices() {
            if kind == 'r' {
                view.replaced.push(index.to_string());
                continue;
            }
            let member = Member {
                state: if kind == 'a' { MemberState::Down } else { MemberState::Alive },
                settled: kind != 'c',
                is_self: kind == '*',
                ..Member::new(index.to_string(), ([127, 0, 0, 1], 9094).into())
            };
            let list = if "Aa".contains(kind) { &mut view.alertmanagers } else { &mut view.members };
            list.push(member);
        }

        let me = members.find('*').unwrap().to_string().into();
        let step = Duration::from_secs(2);
        let roster = Roster { me, live: vec![], ready: vec![], step, peer_timeout: Duration::from_secs(15) };
        delay(&view, &roster, goes_last).as_secs() + 2 * view.ready().position(|member| member.is_self).unwrap() as u64
    }

    #[test]
    fn a_turn_never_coincides_with_that_of_an_alertmanager() {
        let cases = ["*AA", "A*A", "AA*", "C*A", "CA*", "cA*", "AC*", "a*A", "aA*"];
        assert_eq!(cases.map(|members| turn(members, false)), [0, 15, 30, 2, 30, 30, 17, 0, 30]);
        assert_eq!(["*AA", "C*A", "A*C", "*a"].map(|members| turn(members, true)), [45, 47, 15, 0]);
        assert_eq!(["rA*", "Ar*", "r*A", "rA*C"].map(|members| turn(members, false)), [30, 15, 0, 30]);
    }
}
