//! A node's identity: its stable name, its address and its generation. The generation rises with each start, and
//! whenever the node learns that it was declared down.
//!
//! foca tells members apart by their `Addr`, which here is the name. So a higher generation replaces a lower one even
//! at a new address.

use std::{fmt, net::SocketAddr, sync::Arc};

use serde::{Deserialize, Serialize};

/// The maximum amount by which a node that was declared down raises its generation, the number that marks its newest
/// identity. It equals about an hour, since generations start from Unix milliseconds.
const STEP_MAX: u64 = 1 << 22;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Identity {
    pub name: Arc<str>,
    pub address: SocketAddr,
    pub generation: u64,
    /// How much the node raises its generation (the version of its identity) when it is next declared down. The step
    /// doubles each time, so that the node soon overtakes a much higher generation that its peers remember.
    #[serde(skip, default = "first_step")]
    step: u64,
}

fn first_step() -> u64 {
    1
}

impl Identity {
    pub fn new(name: &str, address: SocketAddr, generation: u64) -> Self {
        Identity { name: name.into(), address, generation, step: first_step() }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}#{}", self.name, self.address, self.generation)
    }
}

impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        (self.generation, self.address) == (other.generation, other.address) && self.name == other.name
    }
}

impl Eq for Identity {}

impl foca::Identity for Identity {
    type Addr = Arc<str>;

    fn renew(&self) -> Option<Self> {
        Some(Identity {
            generation: self.generation.saturating_add(self.step),
            step: (self.step * 2).min(STEP_MAX),
            ..self.clone()
        })
    }

    fn addr(&self) -> Arc<str> {
        Arc::clone(&self.name)
    }

    fn win_addr_conflict(&self, adversary: &Self) -> bool {
        (self.generation, self.address) > (adversary.generation, adversary.address)
    }
}

#[cfg(test)]
mod tests {
    use foca::Identity as _;

    use super::*;

    #[test]
    fn a_node_whose_clock_was_an_hour_ahead_once_catches_up_in_a_few_renewals() {
        let mut identity = Identity::new("a", SocketAddr::from(([127, 0, 0, 1], 1)), 0);
        let mut renewals = 0;
        while identity.generation < 3_600_000 {
            let next = identity.renew().unwrap();
            assert!(next.win_addr_conflict(&identity));
            identity = next;
            renewals += 1;
        }

        assert!(renewals <= 22, "{renewals}");
    }
}
