//! A model of Alertmanager (docs/alertmanager), for clusters that are replaced node by node. It shares only the
//! memberlist codec and the member table with the product. tests/mixed runs the real program.

mod member;
mod pipeline;
mod records;

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use carillon::{
    clock::Clock,
    cluster::{Network, memberlist::Guest},
    storage::MemoryDisk,
};
use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};

use crate::{
    chance::Rng,
    node::{Surrounding, address_of},
    paths::Process,
    scenario::Ms,
};

/// One process.
pub struct Alertmanager {
    around: Arc<Surrounding>,
    process: Process,
    clock: Clock,
    /// The start, by the monotonic and by the true clock.
    started: (Instant, Ms),
    disk: MemoryDisk,
    network: Arc<dyn Network>,
    /// Wakes the task that sends packets.
    wake: Notify,
    state: Mutex<State>,
}

struct State {
    members: Guest,
    records: records::Records,
    gossip: Vec<member::Broadcast>,
    groups: BTreeMap<usize, pipeline::Group>,
    is_leaving: bool,
    rng: Rng,
}

impl Alertmanager {
    /// Reads the snapshot files, and starts on the current runtime.
    pub fn start(
        around: &Arc<Surrounding>,
        name: &str,
        process: Process,
        disk: MemoryDisk,
        clock: Clock,
        now: Ms,
    ) -> Arc<Self> {
        let address: SocketAddr = address_of(process.0);
        let state = State {
            members: Guest::new(name, address, 1, b"", clock.monotonic()),
            records: records::Records::load(&disk),
            gossip: Vec::new(),
            groups: BTreeMap::new(),
            is_leaving: false,
            rng: Rng::new(around.scenario.seed, 100 + 8 * process.1 + process.0 as u64),
        };
        let this = Arc::new(Alertmanager {
            around: Arc::clone(around),
            process,
            started: (clock.monotonic(), now),
            clock,
            disk,
            network: around.net.host(address.ip()),
            wake: Notify::new(),
            state: Mutex::new(state),
        });
        tokio::spawn(Arc::clone(&this).run_member());
        this
    }

    /// A clean stop. Only this writes the snapshot files, since a run is shorter than the maintenance interval.
    pub async fn finish(self: Arc<Self>) {
        self.state.lock().is_leaving = true;
        tokio::time::sleep(3 * member::GOSSIP_INTERVAL).await;
        self.state.lock().records.save(&self.disk);
    }

    /// Creates a silence for one alert, and returns its id.
    pub fn silence(&self, alert: usize, until: Ms) -> String {
        let mut state = self.state.lock();
        let id = uuid::Uuid::from_u64_pair(state.rng.next(), state.rng.next()).to_string();
        state.merge(&records::silence(&id, alert, self.now(), until), self.now());
        id
    }

    pub fn has_silence(&self, id: &str) -> bool {
        self.state.lock().records.has_silence(id)
    }

    /// Whether alerts with this label are silenced now. Silences of the model have one matcher.
    pub fn is_silenced(&self, name: &str, value: &str) -> bool {
        self.state.lock().records.is_silenced(name, value, self.clock.now())
    }

    fn now(&self) -> Ms {
        let age = self.clock.monotonic().saturating_duration_since(self.started.0);
        self.started.1 + u64::try_from(age.as_millis()).expect("a short run")
    }
}
