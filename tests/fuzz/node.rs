//! A node in memory, as targets need it.

use std::sync::Arc;

use carillon::{
    app::{Machine, Node, Opened, StartError},
    base::{clock::Clock, storage::MemoryDisk},
    config::server_flags::Options,
    state::replication::Replica,
    web::api::Api,
};

/// What nodes are built from.
pub struct Ground {
    pub clock: Clock,
    options: Options,
}

impl Ground {
    pub fn new() -> Self {
        Ground::with(Clock::system())
    }

    pub fn with(clock: Clock) -> Self {
        Ground { clock, options: Options::of_line("--decisions.max-age=0").expect("valid flags") }
    }

    /// A member of a cluster that has read this disk. It joins nobody.
    pub fn open(&self, disk: MemoryDisk) -> Result<Opened, StartError> {
        Opened::new(self.options.clone(), Machine::in_memory(self.clock.clone(), 1, disk, String::new))
    }

    /// The empty replicated state of a cluster node.
    pub fn replica(&self) -> Replica {
        self.open(MemoryDisk::new()).expect("an empty disk is fine").state.replica()
    }

    /// An API over this configuration; its groups do not run.
    pub fn api(&self, config: &'static str) -> Arc<Api> {
        let machine = Machine::in_memory(self.clock.clone(), 1, MemoryDisk::new(), || config.to_owned());
        Node::open(self.options.clone(), machine, "http://am.example").expect("a configuration").api
    }
}

/// A runtime of the current thread.
pub fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime")
}
