//! Detects that the process was paused or its machine suspended. It has then missed posts, so alerts that expired
//! meanwhile get the same grace period as after a start.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{AlertKeeper, keeper::with_notified_end};
use crate::{
    alert::Alert,
    alert_store::Alerts,
    clock::{Clock, Time, delta},
    nflog::Nflog,
};

/// Prometheus's default timeout for a post. A shorter pause loses no posts.
const PAUSE: Duration = Duration::from_secs(10);
/// The heartbeat interval of a node without a cluster.
const BEAT: Duration = Duration::from_millis(750);

/// Called with the alerts that get a grace period, before they are changed, and with its start.
type Listener = Box<dyn Fn(&[Alert], Time) + Send + Sync>;

/// The pause detector. Clones share their state.
#[derive(Clone)]
pub struct Pauses(Arc<Inner>);

struct Inner {
    clock: Clock,
    alerts: Arc<Alerts>,
    nflog: Arc<Nflog>,
    keeper: AlertKeeper,
    /// The last heartbeat by both clocks; `None` before the first.
    beat: Mutex<Option<(Instant, Time)>>,
    listener: OnceLock<Listener>,
}

impl Pauses {
    #[must_use]
    pub fn new(clock: &Clock, alerts: &Arc<Alerts>, nflog: &Arc<Nflog>, keeper: &AlertKeeper) -> Self {
        Pauses(Arc::new(Inner {
            clock: clock.clone(),
            alerts: Arc::clone(alerts),
            nflog: Arc::clone(nflog),
            keeper: keeper.clone(),
            beat: Mutex::default(),
            listener: OnceLock::new(),
        }))
    }

    /// Sets the listener for grace periods. Later calls are ignored.
    pub fn on_grace(&self, listener: impl Fn(&[Alert], Time) + Send + Sync + 'static) {
        let _ = self.0.listener.set(Box::new(listener));
    }

    /// The earliest time at which a post that was handled at `handled` can have been sent.
    #[must_use]
    pub fn earliest_sent(&self, handled: Time, now: (Time, Instant)) -> Time {
        let instant = now.1.checked_sub((now.0 - handled).to_std().unwrap_or_default());
        let Some(instant) = instant else { return handled };
        handled - delta(instant.saturating_duration_since(self.0.alerts.earliest_sent(instant)))
    }

    /// Records a heartbeat. Must be called several times within [`PAUSE`].
    pub fn beat(&self) {
        self.0.alerts.beat(&self.0.clock);
        self.0.check(true);
    }

    /// Beats for as long as it is polled.
    pub async fn keep_beating(self) {
        loop {
            self.beat();
            tokio::time::sleep(BEAT).await;
        }
    }

    /// Grants the grace periods if the process was paused. Call it before deciding whether alerts have expired.
    pub fn notice(&self) {
        self.0.check(false);
    }
}

impl Inner {
    /// The monotonic clock does not count the time in which the machine is suspended, and a wall clock that is set
    /// forward makes alerts run out just as well.
    fn check(&self, is_beat: bool) {
        let mut beat = self.beat.lock();
        if beat.is_none() && !is_beat {
            return;
        }
        let (monotonic, now) = (self.clock.monotonic(), self.clock.now());
        let paused_since = beat
            .filter(|(at, wall)| monotonic.saturating_duration_since(*at) > PAUSE || now - wall > delta(PAUSE))
            .map(|(_, wall)| wall);
        if is_beat || paused_since.is_some() {
            *beat = Some((monotonic, now));
        }
        if let Some(since) = paused_since {
            self.give_grace(since, now);
        }
    }

    fn give_grace(&self, since: Time, now: Time) {
        let expired = self.alerts.expired_during_pause(since, now);
        let ends = if expired.is_empty() { Default::default() } else { self.nflog.notified_ends() };
        let alerts: Vec<Alert> = expired
            .into_iter()
            .map(|alert| with_notified_end(alert, &ends, now))
            .filter(|alert| !alert.explicit)
            .collect();
        let seconds = (now - since).num_seconds();
        tracing::warn!(
            alerts = alerts.len(),
            seconds,
            "process was paused or the clock jumped forward; alerts that expired meanwhile keep firing until \
             their senders have had time to repeat them"
        );
        if let Some(listener) = self.listener.get() {
            listener(&alerts, now);
        }
        self.alerts.postpone_ends(&alerts, now);
        alerts.iter().for_each(|alert| self.keeper.outbox().note(alert.fingerprint()));
    }
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;
    use crate::{
        alert::{Labels, fingerprint_of},
        alert_store::AlertsConfig,
        clock::Correction,
        metrics::Metrics,
        nflog::{NflogConfig, Writer},
        outbox::Outbox,
        storage::{Store, testing},
    };

    const RETENTION: Duration = Duration::from_secs(3600);

    fn at(seconds: i64) -> Time {
        Time::UNIX_EPOCH + TimeDelta::seconds(seconds)
    }

    struct Node {
        pauses: Pauses,
        alerts: Arc<Alerts>,
        correction: Correction,
        extended: Arc<Mutex<Vec<String>>>,
    }

    impl Node {
        /// Updated at 0; their ends in seconds.
        fn with(ends: &[(&str, i64, bool)]) -> Self {
            let correction = Correction::default();
            let clock = Clock::simulated(at(0)).corrected(correction.clone());
            let metrics = testing::metrics();
            let store = Store::in_memory(Arc::<Metrics>::clone(&metrics)).unwrap();
            let config = NflogConfig { retention: RETENTION, writer: Writer(1) };
            let nflog = Nflog::open(config, store.clone(), Outbox::none(), clock.clone(), metrics).unwrap();
            let alerts = Arc::new(Alerts::new(AlertsConfig { per_alertname_limit: 0, retention: RETENTION }));
            for (name, end, explicit) in ends {
                let alert = Alert {
                    labels: [("alertname", *name)].into_iter().collect(),
                    annotations: Labels::default(),
                    generator_url: "".into(),
                    starts_at: at(0),
                    ends_at: Some(at(*end)),
                    updated_at: at(0),
                    timeout: false,
                    period: 1,
                    accepted_at: at(0),
                    explicit: *explicit,
                    bounds: None,
                };
                alerts.insert(&alert, at(0));
            }
            let pauses = Pauses::new(&clock, &alerts, &nflog, &AlertKeeper::new(store, Outbox::none(), &alerts));
            let extended: Arc<Mutex<Vec<String>>> = Arc::default();
            let sink = Arc::clone(&extended);
            pauses.on_grace(move |alerts, _| sink.lock().extend(alerts.iter().map(|alert| alert.name().to_owned())));
            Node { pauses, alerts, correction, extended }
        }

        fn end_of(&self, name: &str) -> i64 {
            let entry = self.alerts.get(fingerprint_of([("alertname", name)].into_iter())).unwrap();
            let end = entry.alert().ends_at.unwrap();
            (end - Time::UNIX_EPOCH).num_seconds()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_implicit_ends_during_or_soon_after_the_pause_are_postponed() {
        let node = Node::with(&[
            ("past", 5, false),
            ("missed", 30, false),
            ("explicit", 30, true),
            ("soon", 60, false),
            ("late", 300, false),
        ]);
        node.pauses.beat();
        tokio::time::advance(Duration::from_secs(8)).await;
        node.pauses.notice();
        node.pauses.beat();
        tokio::time::advance(Duration::from_secs(42)).await;
        node.pauses.notice();
        let ends = ["past", "missed", "explicit", "soon", "late"].map(|name| node.end_of(name));
        assert_eq!(ends, [5, 50 + 15, 30, 50 + 30, 300]);
        let mut extended = node.extended.lock().clone();
        extended.sort();
        assert_eq!(extended, ["missed", "soon"]);
        node.pauses.beat();
        assert_eq!(node.extended.lock().len(), 2, "once for each pause");
    }

    #[tokio::test(start_paused = true)]
    async fn a_wall_clock_that_jumps_ahead_is_a_pause_too_and_one_that_is_set_back_is_none() {
        let node = Node::with(&[("a", 240, false)]);
        node.pauses.beat();
        node.correction.set(TimeDelta::seconds(600));
        node.pauses.notice();
        assert_eq!(node.end_of("a"), 600 + 120);
        node.correction.set(TimeDelta::seconds(0));
        node.pauses.beat();
        assert_eq!(node.extended.lock().len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn no_pause_is_detected_without_heartbeats() {
        let node = Node::with(&[("a", 30, false)]);
        node.pauses.notice();
        tokio::time::advance(Duration::from_secs(60)).await;
        node.pauses.notice();
        assert_eq!(node.end_of("a"), 30);
    }
}
