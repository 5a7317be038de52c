//! Many bells, one coordinator: the glue between the cluster, which moves bytes, and the state and pipeline of a node, which
//! know nothing of other nodes. It knows both.
//!
//! * [`records`]: silences, log and alerts as the cluster's replicated maps, and what a peer's record does here;
//! * [`spread`]: own changes on their way to the peers, and alerts that peers have shown already held back;
//! * [`asking`] and [`answering`]: the question before a notification (docs/notifying.md), all of one
//!   moment in one message; [`message`] is what goes over the wire;
//! * [`fresh`]: before an alert runs out here, the peers are asked whether they heard of it later;
//! * [`inquiry`]: what people ask of all nodes; [`decisions`]: questions about decisions, on their way; [`reach`]: who
//!   reaches whom;
//! * [`grace_periods`]: what this node only guesses after a restart; [`kept`]: what it knows of its clock and its peers by then.
//!
//! The rules of claims are `notify::peer`'s. This file wires it, keeps the beat (gaps of the own timers, renewals of
//! claims, the clock's correction) and is the pipeline's [`Neighbours`].

mod answering;
mod ask_all;
mod asking;
mod decision_queries;
mod expiring;
mod grace_periods;
mod message;
mod publish;
mod reachability;
mod records;
mod restart_state;

#[cfg(test)]
mod tests;

use std::{
    fmt,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use arc_swap::{ArcSwap, ArcSwapOption};
use chrono::TimeDelta;
use futures_util::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use tokio::{sync::Notify, task::JoinHandle, time::Instant};

use self::{asking::Asking, message::News, publish::Spread, restart_state::Acquaintances};
pub use self::{
    grace_periods::GracePeriods,
    reachability::{Outlook, Sight},
    restart_state::recall_correction,
};
use crate::{
    clock::{Clock, Correction},
    cluster::{Cluster, ClusterConfig, ClusterError, ClusterMetrics, ClusterParts, Member, State, Via, View},
    decision_log::Reader,
    dispatch::Dispatcher,
    metrics::Metrics,
    nflog::{LogKey, Writer},
    notify::{
        Peer,
        peer::{
            Answers, End, Neighbours, Others, Question,
            claims::{Circle, Claim, Claims, KeyId, Name, Phase},
        },
    },
    outbox::Outbox,
    replication::{Pauses, Replica},
    storage::SmallFiles,
};

/// A node that went out of sight is asked for so long.
const MISSED_ASKED: Duration = Duration::from_secs(2);
/// How often at least this node looks whether it stood still, and says what it claims; usually with the beat of
/// [`Cluster::beat`], which is quicker.
const BEAT: Duration = Duration::from_millis(750);
/// A notification that comes between two looks at a state would be missed.
const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// Timers that are later than this: the node stood still.
const GAP: Duration = Duration::from_secs(1);
/// After a gap the cluster finds out for itself that it has to settle again.
const AFTER_GAP: Duration = Duration::from_millis(500);
/// Renewal of the claims on what is being sent.
const RENEWAL: Duration = Duration::from_secs(1);
/// Renewals that fit in one packet.
const RENEWALS_PER_PACKET: usize = 16;
/// The step between turns at most: the question does the rest.
const STEP_MAX: Duration = Duration::from_secs(2);
/// News of one moment go together.
const NEWS_WINDOW: Duration = Duration::from_millis(2);
/// Clocks that differ by less are left alone.
const CLOCK_NOISE: TimeDelta = TimeDelta::milliseconds(250);
/// A node that was given no peers lets those that know of it call first: so many gossip intervals, and no longer
/// than the time to settle.
const UNCALLED_INTERVALS: u32 = 10;
const UNCALLED_MAX: Duration = Duration::from_secs(3);

/// What a coordinator is made of.
pub struct CoordinatorParts {
    /// The corrected clock that everything else of this node uses.
    pub clock: Clock,
    pub correction: Correction,
    pub metrics: Arc<Metrics>,
    pub replica: Replica,
    /// Into which the replica's parts put their changes.
    pub outbox: Outbox,
    pub grace_periods: GracePeriods,
    pub pauses: Pauses,
    /// What peers that ask about decisions are shown.
    pub decisions: Reader,
    /// `--cluster.peer-timeout`.
    pub peer_timeout: Duration,
}

/// This node's place in the coordinator. Clones are the same.
#[derive(Clone)]
pub struct Coordinator(Arc<Inner>);

struct Inner {
    me: Weak<Inner>,
    clock: Clock,
    correction: Correction,
    metrics: Arc<Metrics>,
    replica: Replica,
    outbox: Outbox,
    grace_periods: Mutex<GracePeriods>,
    pauses: Pauses,
    decisions: Reader,
    spread: Spread,
    asking: Asking,
    claims: Mutex<Claims>,
    /// `--cluster.peer-timeout`.
    patience: Duration,
    circle: ArcSwap<Circle>,
    /// The processes in sight, by name and generation.
    processes: Mutex<Vec<(Name, u64)>>,
    /// Nodes that have gone out of sight, and when.
    missed: Mutex<Vec<(Name, Instant)>>,
    cluster: ArcSwapOption<Cluster>,
    acquaintances: Mutex<Option<Acquaintances>>,
    dispatcher: OnceLock<Dispatcher>,
    pace: Mutex<Pace>,
    settled: Notify,
    /// Claims to be told.
    news: Mutex<Vec<Claim>>,
    news_came: Notify,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

#[derive(Debug)]
struct Pace {
    beat: Instant,
    /// Nothing is sent before.
    hold_until: Instant,
}

impl Coordinator {
    #[must_use]
    pub fn new(parts: CoordinatorParts) -> Self {
        let now = parts.clock.monotonic();
        let seq = parts.clock.now().timestamp_nanos_opt().unwrap_or_default().max(0).cast_unsigned();
        let patience = parts.peer_timeout;
        let coordinator = Coordinator(Arc::new_cyclic(|me| Inner {
            me: me.clone(),
            clock: parts.clock,
            correction: parts.correction,
            metrics: parts.metrics,
            replica: parts.replica,
            outbox: parts.outbox,
            grace_periods: Mutex::new(parts.grace_periods),
            pauses: parts.pauses,
            decisions: parts.decisions,
            spread: Spread::default(),
            asking: Asking::default(),
            claims: Mutex::new(Claims::new(seq)),
            patience,
            circle: ArcSwap::from_pointee(circle("".into(), Vec::new(), Vec::new(), patience)),
            processes: Mutex::default(),
            missed: Mutex::default(),
            cluster: ArcSwapOption::empty(),
            acquaintances: Mutex::default(),
            dispatcher: OnceLock::new(),
            pace: Mutex::new(Pace { beat: now, hold_until: now }),
            settled: Notify::new(),
            news: Mutex::default(),
            news_came: Notify::new(),
            tasks: Mutex::default(),
        }));
        let me = Arc::downgrade(&coordinator.0);
        coordinator.0.pauses.tell(move |alerts, now| {
            if let Some(inner) = me.upgrade() {
                inner.grace_periods().add(alerts, now);
            }
        });
        coordinator
    }

    /// Recalls who was known before the start, and keeps it from now on. To be called before [`Coordinator::join`].
    pub fn remember_peers(&self, disk: Arc<dyn SmallFiles>) {
        *self.0.acquaintances.lock() = Some(Acquaintances::recall(disk, self.0.clock.monotonic()));
    }

    /// For the pipeline.
    #[must_use]
    pub fn peer(&self) -> Peer {
        Peer::among(self.neighbours())
    }

    /// The rules that are behind [`Coordinator::peer`]; a simulation takes one or the other away.
    #[must_use]
    pub fn neighbours(&self) -> Arc<dyn Neighbours> {
        self.0.clone()
    }

    /// Joins the cluster. What peers know reaches the dispatcher from now on; it may be started afterwards.
    ///
    /// # Errors
    /// Why this node cannot be part of the cluster.
    pub async fn join(
        &self,
        config: ClusterConfig,
        parts: ClusterParts,
        dispatcher: &Dispatcher,
    ) -> Result<(), ClusterError> {
        let _ = self.0.dispatcher.set(dispatcher.clone());
        if config.peers.is_empty() {
            let wait = (config.gossip_interval * UNCALLED_INTERVALS).min(UNCALLED_MAX).min(config.settle_timeout);
            self.0.pace().hold_until = self.0.clock.monotonic() + wait;
        }
        show_series(&parts.metrics, &config.name, &*self.0);
        let (state, handler) = (self.0.clone(), self.0.clone());
        let cluster = Cluster::start(config, parts, state, handler).await?;
        self.0.cluster.store(Some(Arc::new(cluster)));
        self.0.on_view();
        let tasks = vec![
            tokio::spawn(watch_members(self.0.clone())),
            tokio::spawn(keep_beat(self.0.clone())),
            tokio::spawn(tell_news(self.0.clone())),
            tokio::spawn(asking::run(self.0.clone())),
            tokio::spawn(publish::run(self.0.clone())),
            tokio::spawn(expiring::run(self.0.clone())),
        ];
        *self.0.tasks() = tasks;
        Ok(())
    }

    /// The cluster as seen from here; `None` before [`Coordinator::join`].
    #[must_use]
    pub fn view(&self) -> Option<Arc<View>> {
        self.0.cluster.load().as_ref().map(|cluster| cluster.view())
    }

    /// Name and address of this node; `None` before [`Coordinator::join`].
    #[must_use]
    pub fn own(&self) -> Option<(String, std::net::SocketAddr)> {
        self.0.cluster.load().as_ref().map(|cluster| (cluster.name().to_owned(), cluster.address()))
    }

    /// What came from no member, by reason.
    #[must_use]
    pub fn strangers(&self) -> Vec<(&'static str, u64)> {
        self.0.cluster.load().as_ref().map_or_else(Vec::new, |cluster| cluster.strangers().into())
    }

    /// Whether this node may speak.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        Neighbours::is_settled(&*self.0)
    }

    /// Tells the peers what they do not know yet, and goes. To be called when nothing is sent any more.
    pub async fn leave(&self) {
        self.0.spread_now(true);
        self.0.tell_waiting_news();
        let cluster = self.0.cluster.load_full();
        if let Some(cluster) = cluster {
            cluster.leave().await;
        }
        self.stop();
    }

    /// Ends without a word.
    pub fn stop(&self) {
        self.0.tasks().drain(..).for_each(|task| task.abort());
        self.0.cluster.store(None);
    }

    /// Stands still, as a process that is stopped does. For simulations.
    #[doc(hidden)]
    pub fn stall(&self, time: Duration) {
        if let Some(cluster) = &*self.0.cluster.load() {
            cluster.stall(time);
        }
    }
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Coordinator").field("circle", &self.circle.load()).finish_non_exhaustive()
    }
}

/// Series that exist from the start, as dashboards expect.
fn show_series(metrics: &ClusterMetrics, name: &str, state: &dyn State) {
    metrics.alive_messages_total.with_label_values(&[name]);
    let kinds = state.kinds();
    for kind in kinds.iter().map(|kind| state.name(*kind)) {
        metrics.oversized_sent_total.with_label_values(&[kind]);
        metrics.oversized_failure_total.with_label_values(&[kind]);
        metrics.oversized_dropped_total.with_label_values(&[kind]);
    }
}

fn circle(me: Name, live: Vec<Name>, ready: Vec<Name>, patience: Duration) -> Circle {
    Circle { me, live, ready, step: patience.min(STEP_MAX), patience }
}

impl Inner {
    fn claims(&self) -> MutexGuard<'_, Claims> {
        self.claims.lock()
    }

    fn grace_periods(&self) -> MutexGuard<'_, GracePeriods> {
        self.grace_periods.lock()
    }

    fn pace(&self) -> MutexGuard<'_, Pace> {
        self.pace.lock()
    }

    fn tasks(&self) -> MutexGuard<'_, Vec<JoinHandle<()>>> {
        self.tasks.lock()
    }

    fn look_again(&self, key: &LogKey) {
        if let Some(dispatcher) = self.dispatcher.get() {
            dispatcher.look_again(key);
        }
    }

    /// The timers of this node are late by so much that it must have stood still.
    fn stands_still(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.pace().beat) > GAP
    }

    fn on_view(&self) {
        let Some(cluster) = self.cluster.load_full() else { return };
        let view = cluster.view();
        let name = |member: &Member| Arc::from(member.name.as_str());
        let (live, ready): (Vec<Arc<str>>, Vec<_>) =
            (view.live().map(name).collect(), view.ready().map(name).collect());
        self.miss_processes(&view);
        let before = self.circle.load();
        let changed = before.live != live || before.ready != ready;
        if changed {
            self.circle.store(Arc::new(circle(cluster.name().into(), live, ready, self.patience)));
            let waiting = self.claims().waiting();
            waiting.iter().for_each(|key| self.look_again(key));
        }
        self.correct_clock(&view);
        if let Some(acquaintances) = &mut *self.acquaintances.lock() {
            acquaintances.on_view(&view);
        }
        if Neighbours::is_settled(self) {
            self.settled.notify_waiters();
        }
    }

    /// What those had under way that are gone may still arrive.
    fn miss_processes(&self, view: &View) {
        let is_there =
            |(name, generation): &(Name, u64)| view.live().any(|m| *m.name == **name && m.generation == *generation);
        let mut known = self.processes.lock();
        let gone: Vec<_> = known.iter().filter(|process| !is_there(process)).map(|(name, _)| name.clone()).collect();
        if !gone.is_empty() || known.len() != view.live().count() {
            *known = view.live().map(|member| (member.name.as_str().into(), member.generation)).collect();
        }
        drop(known);
        let now = self.clock.monotonic();
        let mut missed = self.missed.lock();
        missed.retain(|(_, since)| now < *since + MISSED_ASKED);
        for name in gone {
            self.claims().lose(&name, now);
            missed.push((name, now));
        }
    }

    /// Those that went out of sight a moment ago and have not left. When a split heals every node is declared down for an
    /// instant, and each would take itself for the only one.
    fn just_missed(&self, now: Instant) -> Vec<String> {
        let mut missed = self.missed.lock();
        missed.retain(|(_, since)| now < *since + MISSED_ASKED);
        if missed.is_empty() {
            return Vec::new();
        }
        let Some(cluster) = self.cluster.load_full() else { return Vec::new() };
        let view = cluster.view();
        let is_missed = |member: &&Member| missed.iter().any(|(name, _)| **name == *member.name);
        let down = view.members.iter().filter(|member| !member.is_self && !member.is_live());
        down.filter(is_missed).map(|member| member.name.clone()).collect()
    }

    /// Deadlines are judged by what most clocks show; of differences that clocks have anyway nothing is made.
    fn correct_clock(&self, view: &View) {
        if !view.members.iter().any(|member| member.clock_offset.is_some()) {
            // Whatever was known before the start is more than nothing.
            return;
        }
        let (wanted, is) = (view.clock_correction(), self.correction.get());
        let wanted = if wanted.abs() < CLOCK_NOISE { TimeDelta::zero() } else { wanted };
        if (wanted - is).abs() < CLOCK_NOISE && !wanted.is_zero() {
            return;
        }
        if wanted != is {
            tracing::warn!(
                component = "cluster",
                correction_ms = wanted.num_milliseconds(),
                "this node's clock differs from those of most members; deadlines are judged by theirs"
            );
            self.correction.set(wanted);
        }
    }

    fn say(&self, claim: Option<Claim>) {
        if let Some(claim) = claim {
            self.news.lock().push(claim);
            self.news_came.notify_one();
        }
    }

    fn tell_waiting_news(&self) {
        let claims = std::mem::take(&mut *self.news.lock());
        if claims.is_empty() {
            return;
        }
        // A failure is told once, and others depend on it.
        self.tell(claims, Via::UdpAndTcp);
    }

    fn tell(&self, claims: Vec<Claim>, via: Via) {
        let claims = claims.into_iter().map(|claim| (None, claim)).collect();
        if let Some(cluster) = &*self.cluster.load() {
            cluster.tell(message::encode(&News { claims }), via);
        }
    }

    fn renew_claims(&self, now: Instant) {
        let claims = self.claims().renewals(now);
        for part in claims.chunks(RENEWALS_PER_PACKET) {
            self.tell(part.to_vec(), Via::Udp);
        }
    }
}

/// Members come and go, the node settles.
async fn watch_members(inner: Arc<Inner>) {
    let Some(mut changed) = inner.cluster.load().as_ref().map(|cluster| cluster.watch()) else { return };
    inner.on_view();
    while changed.changed().await.is_ok() {
        inner.on_view();
    }
}

/// What has to happen regularly.
async fn keep_beat(inner: Arc<Inner>) {
    let mut renewed = inner.clock.monotonic();
    loop {
        let cluster = inner.cluster.load_full();
        match cluster {
            // Late or not, the beat goes on.
            Some(cluster) => drop(tokio::time::timeout(BEAT, cluster.beat()).await),
            None => tokio::time::sleep(LOOK_AGAIN).await,
        }
        let now = inner.clock.monotonic();
        inner.pauses.beat();
        {
            let mut pace = inner.pace();
            let late = now.saturating_duration_since(pace.beat);
            pace.beat = now;
            if late > GAP {
                pace.hold_until = pace.hold_until.max(now + AFTER_GAP);
                drop(pace);
                inner.claims().distrust_all();
            }
        }
        if now.saturating_duration_since(renewed) >= RENEWAL {
            renewed = now;
            inner.renew_claims(now);
            inner.claims().sweep(now);
            inner.grace_periods().expire(inner.clock.now());
        }
        inner.on_view();
    }
}

/// Claims that changed, all of one moment together.
async fn tell_news(inner: Arc<Inner>) {
    loop {
        inner.news_came.notified().await;
        tokio::time::sleep(NEWS_WINDOW).await;
        inner.tell_waiting_news();
    }
}

impl Neighbours for Inner {
    fn is_settled(&self) -> bool {
        let now = self.clock.monotonic();
        let is_settled = self.cluster.load().as_ref().is_some_and(|cluster| cluster.is_settled());
        is_settled && now >= self.pace().hold_until && !self.stands_still(now)
    }

    fn settle(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            while !Neighbours::is_settled(self) {
                // Looked at again: a notification between the two lines would be missed.
                let _ = tokio::time::timeout(LOOK_AGAIN, self.settled.notified()).await;
            }
            true
        })
    }

    fn others(&self, key: &LogKey, tells: u64, base: Instant) -> Others {
        let circle = self.circle.load();
        self.claims().others(key, tells, base, &circle, self.clock.monotonic())
    }

    fn ask(&self, question: Question) -> BoxFuture<'_, Answers> {
        self.enqueue(question)
    }

    fn begin(&self, key: &LogKey, tells: u64) -> bool {
        // Of some claims this node has heard only after the entry, by the answers of others.
        if let Some(entry) = self.replica.nflog.peek(key) {
            self.note_told(key, &entry);
        }
        let (now, key) = (self.clock.monotonic(), KeyId::of(key));
        if self.stands_still(now) {
            self.claims().distrust(key);
        }
        let circle = self.circle.load();
        let begins = self.claims().begin(key, tells, &circle, now);
        tracing::trace!(
            component = "cluster", me = %circle.me, at = %self.clock.now(), ?key, tells, begins, "may it begin"
        );
        begins
    }

    fn limit(&self, key: &LogKey) -> Option<Duration> {
        self.claims().limit(KeyId::of(key))
    }

    fn failures(&self, key: &LogKey, tells: u64) -> u32 {
        self.claims().failures(KeyId::of(key), tells, &self.circle.load())
    }

    fn extend(&self, key: &LogKey, limit: Duration) {
        self.claims().extend(KeyId::of(key), limit);
    }

    fn end(&self, key: &LogKey, end: End) {
        let (now, id) = (self.clock.monotonic(), KeyId::of(key));
        let claim = match end {
            End::Told => self.claims().release(id, false, now),
            End::NotOwed => self.claims().release(id, true, now),
            End::SteppedBack => self.claims().step_back(id, now),
            End::Failed(failing) => Some(self.claims().fail(id, failing, &self.circle.load(), now)),
        };
        if end == End::Told
            && let Some(entry) = self.replica.nflog.peek(key)
        {
            self.note_told(key, &entry);
        }
        self.say(claim);
    }

    fn holder(&self, key: &LogKey, tells: u64) -> Option<(Name, Phase)> {
        self.claims().holder(KeyId::of(key), tells, self.clock.monotonic())
    }

    fn order(&self, key: &LogKey, tells: u64) -> Vec<Name> {
        self.claims().order(KeyId::of(key), tells, &self.circle.load())
    }

    fn name_of(&self, writer: Writer) -> Option<Name> {
        let cluster = self.cluster.load_full()?;
        let view = cluster.view();
        let found = view.members.iter().find(|member| Writer::named(&member.name) == writer);
        found.map(|member| member.name.as_str().into())
    }

    fn out_of_sight(&self) -> Vec<Name> {
        let Some(cluster) = self.cluster.load_full() else { return Vec::new() };
        let missed = self.acquaintances.lock().as_ref().map(|known| known.missed(self.clock.monotonic()));
        let view = cluster.view();
        let gone = view.members.iter().filter(|member| !member.is_self && !member.is_live());
        let mut names: Vec<Name> = gone.map(|member| member.name.as_str().into()).collect();
        names.extend(missed.unwrap_or_default());
        names.sort_unstable();
        names.dedup();
        names
    }

    fn ends_wait_until(&self, key: &LogKey) -> Option<Instant> {
        self.claims().orphaned_until(KeyId::of(key), self.clock.monotonic())
    }
}
