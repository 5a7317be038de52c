//! Keeps a cluster port without a secret or TLS from giving out what the web port's logins hide.
//!
//! Anybody can join over such a port. So a node with logins shares private state, which is its alerts and history, only
//! with *listed* peers. A peer's process is listed once it has answered a connection that this node opened to an address
//! of its own `--cluster.peer`. The address that a peer advertises does not count, because any node can claim it.
//!
//! The guard stops ordinary nodes. It does not stop a program that forges a listed peer's messages.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use tokio::{sync::watch, time::timeout};

/// How long a state exchange waits for its peer to become listed. A peer that has just started dials this node first,
/// and must get the alerts before it notifies. Meanwhile this node looks up its host names again, and dials back.
const LISTING_WAIT: Duration = Duration::from_secs(2);

/// A callback that says whether the web port asks for a login. That can change while the node runs.
pub type HasLogins = Arc<dyn Fn() -> bool + Send + Sync>;

/// How much of this node's state a peer may get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sharing {
    All,
    /// Only what an Alertmanager shares: silences and the notification log.
    Public,
}

/// The random ids of the listed peers' processes, or `None` while the guard is off and every peer gets everything.
type ListedProcesses = Option<BTreeSet<u64>>;

pub(super) struct PortGuard(watch::Sender<ListedProcesses>);

impl PortGuard {
    pub fn off() -> Self {
        PortGuard(watch::Sender::new(None))
    }

    pub fn set(&self, listed: ListedProcesses) {
        self.0.send_replace(listed);
    }

    pub fn is_on(&self) -> bool {
        self.0.borrow().is_some()
    }

    /// Returns what the process with the id `instance` may get. `None` stands for a process that is not known yet.
    pub fn sharing(&self, instance: Option<u64>) -> Sharing {
        if gets_all(self.0.borrow().as_ref(), instance) { Sharing::All } else { Sharing::Public }
    }

    /// Waits until the process with the id `instance` may get everything, but at most for [`LISTING_WAIT`].
    pub async fn await_listing(&self, instance: u64) {
        if self.sharing(Some(instance)) == Sharing::Public {
            let mut changes = self.0.subscribe();
            let _ = timeout(LISTING_WAIT, changes.wait_for(|listed| gets_all(listed.as_ref(), Some(instance)))).await;
        }
    }
}

fn gets_all(listed: Option<&BTreeSet<u64>>, instance: Option<u64>) -> bool {
    listed.is_none_or(|listed| instance.is_some_and(|instance| listed.contains(&instance)))
}
