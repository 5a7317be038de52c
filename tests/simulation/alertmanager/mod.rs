//! A model of Alertmanager, as tests/alertmanager describes it. The twin (a comparative test) runs it beside Carillon,
//! and it plays the old nodes of a migration. With the switches of `differences` on, it is the specification that the
//! mirror (a differential test) holds Carillon to.
//!
//! A post is stored in `alerts` and joins its `groups`. At each `flush` of a group, `dedup` decides what is due, and
//! `retries` sends it. The notification log and the silences are `records`, which `member` shares with the cluster.
//!
//! The model takes only the memberlist codec and the table of live members from the product. `recorded` compares it
//! with the real program.

mod alerts;
mod dedup;
mod differences;
mod flush;
mod groups;
mod listing;
mod member;
mod recorded;
mod records;
mod retries;

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use carillon::{
    base::{clock::Clock, storage::MemoryDisk},
    cluster::{Network, memberlist::MemberTable},
};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    time::sleep,
};

use self::differences::Notified;
pub use self::{
    alerts::{Alert, Post},
    differences::{Difference, Differences, ROWS},
};
use crate::{
    chance::Rng,
    process::{Wall, address_of, wall_of},
    receiver::duration,
    routing::{Config, Labels, Matcher},
    scenario::{Ms, SECOND},
};

/// What a process starts with.
pub struct Setup {
    pub config: Arc<Config>,
    pub cluster: Option<Cluster>,
    pub timers: Timers,
    pub luck: Luck,
    pub rng: Rng,
    pub clock: Clock,
    pub disk: MemoryDisk,
    /// Makes one request. Dropping the future cancels it.
    pub send: Arc<dyn Fn(Message) -> BoxFuture<'static, Result<(), Refusal>> + Send + Sync>,
}

pub struct Cluster {
    pub name: String,
    pub address: SocketAddr,
    pub advertised: SocketAddr,
    pub peers: Vec<SocketAddr>,
    pub peer_timeout: Ms,
    pub network: Arc<dyn Network>,
}

/// `--alerts.gc-interval`, `--data.retention` and `--data.maintenance-interval`.
#[derive(Clone, Copy, serde::Deserialize)]
pub struct Timers {
    pub gc_interval: Ms,
    pub retention: Ms,
    pub maintenance_interval: Ms,
}

impl Default for Timers {
    fn default() -> Self {
        Timers { gc_interval: 1800 * SECOND, retention: 120 * 3600 * SECOND, maintenance_interval: 900 * SECOND }
    }
}

/// When groups are flushed. The twin varies it to tell a fault from the phase of a flush.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Luck {
    Usual,
    /// A group's first flush is later by `lag`, and its second one by this share of `group_interval`.
    Shifted {
        lag: Ms,
        percent: u64,
    },
    /// A flush every second: whatever some phase would have said is said.
    EveryPhase,
    /// Each flush is late by up to so many milliseconds, as on a real machine.
    Drifting(Ms),
}

/// One request to a webhook.
pub struct Message {
    pub config: Arc<Config>,
    pub receiver: String,
    pub index: usize,
    pub group_key: Arc<str>,
    pub reason: &'static str,
    /// With whether each fires.
    pub alerts: Vec<(Alert, bool)>,
    pub flushed_at: Wall,
    pub retries_429: bool,
}

pub struct Refusal {
    pub retry: bool,
}

/// One process.
pub struct Alertmanager {
    setup: Setup,
    differences: Differences,
    /// Wakes the task that sends packets.
    wake: Notify,
    is_settled: watch::Sender<bool>,
    state: Mutex<State>,
}

struct State {
    config: Arc<Config>,
    alerts: alerts::Alerts,
    groups: BTreeMap<groups::GroupId, groups::Group>,
    notified: BTreeMap<flush::Destination, Notified>,
    /// The last flush of a group that has an integration.
    flushed_at: Option<Wall>,
    /// The last flush of each alert.
    last_flushes: BTreeMap<Arc<Labels>, Wall>,
    members: MemberTable,
    records: records::Records,
    gossip: Vec<member::Broadcast>,
    is_leaving: bool,
    rng: Rng,
}

impl Alertmanager {
    /// Reads the snapshot files, and starts on the current runtime.
    pub fn start(setup: Setup) -> Arc<Self> {
        Self::start_with(setup, Differences::NONE)
    }

    pub fn start_with(setup: Setup, differences: Differences) -> Arc<Self> {
        let name = setup.cluster.as_ref().map_or("", |cluster| &cluster.name);
        let address = setup.cluster.as_ref().map_or(address_of(0), |cluster| cluster.advertised);
        let state = State {
            config: Arc::clone(&setup.config),
            alerts: alerts::Alerts::new(wall_of(setup.clock.now())),
            groups: BTreeMap::new(),
            notified: BTreeMap::new(),
            flushed_at: None,
            last_flushes: BTreeMap::new(),
            members: MemberTable::new(name, address, 1, b"", setup.clock.monotonic()),
            records: records::Records::load(&setup.disk),
            gossip: Vec::new(),
            is_leaving: false,
            rng: setup.rng.clone(),
        };

        let is_settled = watch::channel(setup.cluster.is_none()).0;
        let this =
            Arc::new(Alertmanager { setup, differences, wake: Notify::new(), is_settled, state: Mutex::new(state) });

        if this.setup.cluster.is_some() {
            tokio::spawn(Arc::clone(&this).run_member());
        }

        let timers = this.setup.timers;
        this.every(timers.gc_interval, Self::collect_alerts);
        this.every(timers.maintenance_interval, Self::write_snapshots);
        this
    }

    fn every(self: &Arc<Self>, interval: Ms, work: fn(&Self)) {
        let this = Arc::clone(self);
        tokio::spawn(async move {
            loop {
                sleep(duration(interval)).await;
                work(&this);
            }
        });
    }

    fn write_snapshots(&self) {
        let records = &mut self.state.lock().records;
        records.collect(self.now());
        records.save(&self.setup.disk);
    }

    /// A clean stop. Requests in flight are cancelled.
    pub async fn finish(self: Arc<Self>) {
        self.state.lock().is_leaving = true;
        self.state.lock().groups.clear();
        self.write_snapshots();
        if self.setup.cluster.is_some() {
            self.wake.notify_one();
            sleep(3 * member::GOSSIP_INTERVAL).await;
        }
    }

    /// The process ends. As at a clean stop, it loses no silence and no log entry.
    pub fn go_down(&self) {
        let state = &mut *self.state.lock();
        state.alerts.note_firing(self.now());

        // An end that a flush has seen is logged only when its alert leaves the group.
        for notified in state.notified.values_mut() {
            notified.ended.retain(|alert, at| notified.swept.get(alert) >= Some(at));
        }
        state.groups.clear();
    }

    /// The next process starts on the same disk.
    pub fn come_up(&self, are_from_scripts: bool, at: Wall) {
        self.state.lock().alerts.restart(self.differences, are_from_scripts, at);
    }

    /// Whether the alert fires, if it is known; whether a silence or an inhibition mutes it; and its last flush.
    pub fn view_of(&self, labels: &Labels) -> (Option<bool>, bool, Option<Wall>) {
        let state = self.state.lock();
        let now = self.now();
        let alert = state.alerts.all().into_iter().find(|alert| *alert.labels == *labels);
        let fires = alert.as_ref().map(|alert| alert.ends_at > now);

        let passes_silences =
            self.differences.has(Difference::EndsPassSilences) && alert.is_none_or(|alert| alert.is_surely_over(now));
        let is_silenced = !passes_silences && state.records.is_silenced(labels, now);
        let is_muted = is_silenced || state.alerts.inhibit(labels, &state.config.inhibit, now);

        (fires, is_muted, state.last_flushes.get(labels).copied())
    }

    /// Cancels all flushes, and routes the stored alerts anew.
    pub fn reload(self: &Arc<Self>, config: Arc<Config>) {
        let state = &mut *self.state.lock();
        let has_same_routes = state.config.route == config.route;
        state.config = config;
        if self.differences.has(Difference::ReloadKeepsTimers) && has_same_routes {
            return self.resume_groups(state);
        }

        state.groups.clear();
        let mut alerts = state.alerts.all();
        while !alerts.is_empty() {
            // In the order of a Go map. The first alert of a group decides whether that waits.
            let alert = alerts.swap_remove(state.rng.below(alerts.len()));
            self.route(state, &alert);
        }
    }

    pub fn post(self: &Arc<Self>, post: &Post) {
        let state = &mut *self.state.lock();
        if self.differences.has(Difference::EndOnce) && state.alerts.repeats_end(post, self.now()) {
            return;
        }

        if let Some(alert) = state.alerts.put(post, self.now(), state.config.resolve_timeout) {
            self.route(state, &alert);
        }
    }

    /// Creates or replaces a silence, and returns its id.
    pub fn silence(&self, id: Option<&str>, matchers: &[Matcher], (from, until): (Wall, Wall)) -> String {
        let mut state = self.state.lock();
        let new = uuid::Uuid::from_u64_pair(state.rng.next(), state.rng.next()).to_string();
        let id = id.map_or(new, str::to_owned);

        let now = self.now();
        let expires = until + self.setup.timers.retention.cast_signed();
        state.merge(&records::silence(&id, matchers, (from, until), now, expires), now);
        self.wake.notify_one();
        id
    }

    /// Ends a silence now.
    pub fn expire(&self, id: &str) {
        let (matchers, from) = self.state.lock().records.terms_of(id);
        self.silence(Some(id), &matchers, (from.min(self.now()), self.now()));
    }

    pub fn has_silence(&self, id: &str) -> bool {
        self.state.lock().records.has_silence(id)
    }

    pub fn is_silenced(&self, labels: &Labels) -> bool {
        self.state.lock().records.is_silenced(labels, self.now())
    }

    pub fn now(&self) -> Wall {
        wall_of(self.setup.clock.now())
    }
}
