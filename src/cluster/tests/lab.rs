//! The test harness: cluster nodes with versioned records and a handler that echoes questions.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use bytes::Bytes;
use chrono::{TimeDelta, TimeZone, Utc};
use futures_util::future::BoxFuture;
use prometheus::Registry;
use tokio::time::{Instant, sleep};

use super::super::{
    Cluster, ClusterConfig, ClusterError, ClusterMetrics, ClusterParts, Digest, Handler, Kind, Member, MemberState,
    Merge, Network, Scope, Sharing, State, Urgency, sim::SimNet,
};
use crate::base::{clock::Clock, random::Random};

pub const PORT: u16 = 9094;
pub const KIND: Kind = 1;
pub const PRIVATE: Kind = 77;

/// A replicated state of keys with versions. When two records are merged, the higher version wins.
pub struct Records {
    kinds: Vec<Kind>,
    held: Mutex<Held>,
}

/// Maps a record's kind and key to its version and its encoded form.
type Held = BTreeMap<(Kind, String), (u64, Bytes)>;

impl Records {
    fn new(kinds: Vec<Kind>) -> Self {
        Records { kinds, held: Mutex::default() }
    }

    fn held(&self) -> MutexGuard<'_, Held> {
        self.held.lock().unwrap()
    }

    pub fn encode(key: &str, version: u64, value: &[u8]) -> Bytes {
        [&version.to_le_bytes()[..], &[u8::try_from(key.len()).unwrap()], key.as_bytes(), value].concat().into()
    }

    pub fn put(&self, key: &str, version: u64, value: &[u8]) -> Bytes {
        self.put_of(KIND, key, version, value)
    }

    pub fn put_of(&self, kind: Kind, key: &str, version: u64, value: &[u8]) -> Bytes {
        let record = Self::encode(key, version, value);
        self.held().insert((kind, key.to_owned()), (version, record.clone()));
        record
    }

    pub fn len(&self) -> usize {
        self.held().len()
    }

    pub fn version(&self, key: &str) -> Option<u64> {
        self.version_of(KIND, key)
    }

    pub fn version_of(&self, kind: Kind, key: &str) -> Option<u64> {
        self.held().get(&(kind, key.to_owned())).map(|(version, _)| *version)
    }
}

impl State for Records {
    fn kinds(&self) -> Vec<Kind> {
        self.kinds.clone()
    }

    fn name(&self, kind: Kind) -> &'static str {
        if kind == KIND { "sil" } else { "test" }
    }

    fn is_private(&self, kind: Kind) -> bool {
        kind == PRIVATE
    }

    fn digest(&self, kind: Kind, _: Scope) -> Digest {
        let held = self.held();
        let records = held.iter().filter(|((of, _), _)| *of == kind);
        Digest::of(records.map(|((_, key), (_, record))| (key.as_bytes(), &record[..])))
    }

    fn missing(&self, kind: Kind, scope: Scope, theirs: &Digest) -> crate::cluster::Missing<'_> {
        let differs = self.digest(kind, scope).differs_from(theirs);
        let held = self.held();
        let lacking = held.iter().filter(|((of, key), _)| *of == kind && differs(Digest::hash(key.as_bytes())));
        Box::new(lacking.map(|(_, (_, record))| record.clone()).collect::<Vec<_>>().into_iter())
    }

    fn merge(&self, kind: Kind, record: &[u8], _: &str) -> Merge {
        let read = || {
            let (version, rest) = record.split_first_chunk::<8>()?;
            let (length, rest) = rest.split_first()?;
            let key = std::str::from_utf8(rest.get(..usize::from(*length))?).ok()?;
            Some((u64::from_le_bytes(*version), key.to_owned()))
        };
        let Some((version, key)) = read() else { return Merge::Unreadable };
        if !self.kinds.contains(&kind) {
            return Merge::Unreadable;
        }

        let mut held = self.held();
        if held.get(&(kind, key.clone())).is_some_and(|(known, _)| *known >= version) {
            return Merge::Known;
        }

        held.insert((kind, key), (version, Bytes::copy_from_slice(record)));
        Merge::Changed
    }
}

/// A handler that answers each question with "name: question", and records the notices that it gets.
#[derive(Default)]
pub struct Echo {
    pub name: String,
    pub asked: Mutex<u64>,
    /// What each peer was allowed to get at its last question.
    pub sharing: Mutex<BTreeMap<String, Sharing>>,
    pub notices: Mutex<Vec<(String, Bytes, Instant)>>,
}

impl Handler for Echo {
    fn call(&self, from: String, sharing: Sharing, payload: Bytes) -> BoxFuture<'static, Option<Bytes>> {
        self.sharing.lock().unwrap().insert(from, sharing);
        *self.asked.lock().unwrap() += 1;
        let answer = [self.name.as_bytes(), b": ", &payload].concat();
        Box::pin(async move { Some(answer.into()) })
    }

    fn notice(&self, from: &str, payload: Bytes) {
        self.notices.lock().unwrap().push((from.to_owned(), payload, Instant::now()));
    }
}

/// A simulated network, and the state that survives restarts.
pub struct Lab {
    pub net: SimNet,
    pub seed: u64,
    /// The record kinds of the nodes started next.
    pub kinds: Vec<Kind>,
    nodes: u64,
    /// The moment from which the wall clocks of all nodes count. It is set when the first node starts.
    origin: Option<Instant>,
    generations: Arc<Mutex<BTreeMap<String, u64>>>,
}

pub struct TestNode {
    pub name: String,
    pub ip: IpAddr,
    pub cluster: Cluster,
    pub state: Arc<Records>,
    pub echo: Arc<Echo>,
    pub metrics: ClusterMetrics,
    /// When each peer was first seen down.
    pub downs: Arc<Mutex<BTreeMap<String, Instant>>>,
}

pub fn ip(host: u8) -> IpAddr {
    IpAddr::from([10, 0, 0, host])
}

pub fn config(name: &str, ip: IpAddr, peers: &[&str]) -> ClusterConfig {
    let listen = SocketAddr::new(ip, PORT).to_string().parse().unwrap();
    let peers = peers.iter().map(|peer| (*peer).to_owned()).collect();
    ClusterConfig { peers, ..ClusterConfig::new(name, listen) }
}

impl Lab {
    pub fn new(seed: u64) -> Self {
        Lab { net: SimNet::new(seed), seed, kinds: vec![KIND], nodes: 0, origin: None, generations: Arc::default() }
    }

    pub async fn try_start(
        &mut self,
        mut config: ClusterConfig,
        skew: TimeDelta,
        network: Option<Arc<dyn Network>>,
    ) -> Result<TestNode, ClusterError> {
        self.nodes += 1;
        let ip = config.listen.ip().unwrap();
        let network = network.unwrap_or_else(|| self.net.host(ip));

        let name = config.name.clone();
        config.generation = self.generations.lock().unwrap().get(&name).copied().unwrap_or(0);
        let generations = Arc::clone(&self.generations);
        let saved = name.clone();
        config.save_generation = Arc::new(move |generation| {
            generations.lock().unwrap().insert(saved.clone(), generation);
        });

        let state = Arc::new(Records::new(self.kinds.clone()));
        let echo = Arc::new(Echo { name: name.clone(), ..Echo::default() });
        let metrics = ClusterMetrics::new(&Registry::new());

        let origin = *self.origin.get_or_insert_with(Instant::now);
        let elapsed = TimeDelta::from_std(origin.elapsed()).unwrap();
        let start = Utc.with_ymd_and_hms(2026, 1, 1, 0, 0, 0).unwrap() + skew;
        let random = Random::seeded(self.seed * 1000 + self.nodes);
        let parts =
            ClusterParts { network, clock: Clock::simulated(start + elapsed), random, metrics: metrics.clone() };
        let cluster = Cluster::start(config, parts, state.clone(), echo.clone()).await?;

        let downs = Arc::new(Mutex::new(BTreeMap::new()));
        tokio::spawn(watch_downs(cluster.watch(), watched(&cluster), Arc::clone(&downs)));
        Ok(TestNode { name, ip, cluster, state, echo, metrics, downs })
    }

    pub async fn start(&mut self, name: &str, host: u8, peers: &[&str]) -> TestNode {
        self.try_start(config(name, ip(host), peers), TimeDelta::zero(), None).await.unwrap()
    }

    /// Starts `count` nodes named a, b, c, … at 10.0.0.1, 10.0.0.2, …, each with all of them as peers.
    pub async fn cluster(&mut self, count: u8) -> Vec<TestNode> {
        self.cluster_with(count, |config| config).await
    }

    pub async fn cluster_with(&mut self, count: u8, tweak: impl Fn(ClusterConfig) -> ClusterConfig) -> Vec<TestNode> {
        let peers: Vec<String> = (1..=count).map(|host| SocketAddr::new(ip(host), PORT).to_string()).collect();
        let peers: Vec<&str> = peers.iter().map(String::as_str).collect();

        let mut nodes = Vec::new();
        for host in 1..=count {
            let name = if count > 26 { format!("n{host:02}") } else { char::from(b'a' + host - 1).to_string() };
            let config = tweak(config(&name, ip(host), &peers));
            nodes.push(self.try_start(config, TimeDelta::zero(), None).await.unwrap());
        }

        nodes
    }

    /// Forgets the saved generations, as if the nodes that are started next had empty disks.
    pub fn forget_generations(&self) {
        self.generations.lock().unwrap().clear();
    }

    /// Kills `node` without letting it leave, as SIGKILL does.
    pub fn kill(&self, node: TestNode) {
        self.net.kill(node.ip);
        drop(node);
    }
}

/// Returns a function that reads the current members. It holds no handle, because that would keep the node running.
fn watched(cluster: &Cluster) -> impl Fn() -> Vec<Member> + Send + use<> {
    let view = cluster.view_source();
    move || view.load().members.clone()
}

async fn watch_downs(
    mut changed: tokio::sync::watch::Receiver<u64>,
    view: impl Fn() -> Vec<Member> + Send,
    downs: Arc<Mutex<BTreeMap<String, Instant>>>,
) {
    while changed.changed().await.is_ok() {
        for member in view().into_iter().filter(|member| member.state == MemberState::Down) {
            downs.lock().unwrap().entry(member.name).or_insert_with(Instant::now);
        }
    }
}

impl TestNode {
    pub fn live(&self) -> BTreeSet<String> {
        self.cluster.view().live().map(|member| member.name.clone()).collect()
    }

    pub fn member(&self, name: &str) -> Option<Member> {
        self.cluster.members().into_iter().find(|member| member.name == name)
    }

    pub fn put(&self, key: &str, version: u64, size: usize) {
        self.put_with(key, version, size, Urgency::Normal);
    }

    /// Stores and broadcasts a small record of `kind`, which not every node needs to support.
    pub fn put_of(&self, kind: Kind, key: &str) {
        let record = self.state.put_of(kind, key, 1, &[7; 100]);
        self.cluster.broadcast(kind, key.as_bytes(), 1, record, Urgency::Normal);
    }

    pub fn put_with(&self, key: &str, version: u64, size: usize, urgency: Urgency) {
        let record = self.state.put(key, version, &vec![7; size]);
        self.cluster.broadcast(KIND, key.as_bytes(), version, record, urgency);
    }
}

/// Waits for the condition and returns how long that took.
pub async fn until(what: &str, limit: Duration, mut holds: impl FnMut() -> bool) -> Duration {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < limit, "{what}: not within {limit:?}");
        sleep(Duration::from_millis(5)).await;
    }
    start.elapsed()
}

pub fn all_see(nodes: &[&TestNode]) -> bool {
    let names: BTreeSet<String> = nodes.iter().map(|node| node.name.clone()).collect();
    nodes.iter().all(|node| node.live() == names)
}

/// Runs `test` in virtual time once for each of `seeds`. `CARILLON_SEEDS=20` runs twenty times as many seeds.
pub fn with_seeds<F: Future<Output = ()>>(seeds: std::ops::Range<u64>, test: impl Fn(Lab) -> F) {
    let times: u64 = crate::base::random::count_from("CARILLON_SEEDS", 1);
    for seed in seeds.start..seeds.end * times {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| runtime.block_on(test(Lab::new(seed)))));
        if let Err(panic) = result {
            eprintln!("failed with seed {seed}");
            std::panic::resume_unwind(panic);
        }
    }
}
