//! A node that stood still for long has missed posts, and so has one whose machine was suspended: alerts that seem to
//! have run out meanwhile get the same grace as after a start.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{AlertKeeper, alerts::with_told_end};
use crate::{
    alert::Alert,
    alert_store::Alerts,
    clock::{Clock, Time, delta},
    nflog::Nflog,
};

/// Senders wait for so long until they give a post up: what stands still for less has missed none.
const PAUSE: Duration = Duration::from_secs(10);
/// How often a node without a cluster looks at its clocks.
const BEAT: Duration = Duration::from_millis(750);

/// Hears which alerts are given a grace, as they were before it, and when it begins.
type Hearer = Box<dyn Fn(&[Alert], Time) + Send + Sync>;

/// See the module's head. Clones are the same.
#[derive(Clone)]
pub struct Pauses(Option<Arc<Inner>>);

struct Inner {
    clock: Clock,
    alerts: Arc<Alerts>,
    nflog: Arc<Nflog>,
    keeper: AlertKeeper,
    /// The last beat by both clocks; `None`: nobody beats.
    beat: Mutex<Option<(Instant, Time)>>,
    hearer: OnceLock<Hearer>,
}

impl Pauses {
    #[must_use]
    pub fn new(clock: &Clock, alerts: &Arc<Alerts>, nflog: &Arc<Nflog>, keeper: &AlertKeeper) -> Self {
        Pauses(Some(Arc::new(Inner {
            clock: clock.clone(),
            alerts: Arc::clone(alerts),
            nflog: Arc::clone(nflog),
            keeper: keeper.clone(),
            beat: Mutex::default(),
            hearer: OnceLock::new(),
        })))
    }

    /// Nobody looks for pauses.
    #[must_use]
    pub fn ignored() -> Self {
        Pauses(None)
    }

    /// Who has to know of guesses. Only the first one counts.
    pub fn tell(&self, hearer: impl Fn(&[Alert], Time) + Send + Sync + 'static) {
        if let Some(inner) = &self.0 {
            let _ = inner.hearer.set(Box::new(hearer));
        }
    }

    /// This node is alive. To be called several times within [`PAUSE`].
    pub fn beat(&self) {
        if let Some(inner) = &self.0 {
            inner.alerts.beat(&inner.clock);
            inner.look(true);
        }
    }

    /// Beats for as long as it is polled.
    pub async fn keep_beating(self) {
        loop {
            self.beat();
            tokio::time::sleep(BEAT).await;
        }
    }

    /// To be called before ends are judged. When this returns, alerts have their grace if this node stood still.
    pub fn notice(&self) {
        if let Some(inner) = &self.0 {
            inner.look(false);
        }
    }
}

impl Inner {
    /// The monotonic clock does not count the time in which the machine is suspended, and a wall clock that is set
    /// forward makes alerts run out just as well.
    fn look(&self, is_beat: bool) {
        let mut beat = self.beat.lock();
        if beat.is_none() && !is_beat {
            return;
        }
        let (monotonic, now) = (self.clock.monotonic(), self.clock.now());
        let stood_still_since = beat
            .filter(|(at, wall)| monotonic.saturating_duration_since(*at) > PAUSE || now - wall > delta(PAUSE))
            .map(|(_, wall)| wall);
        if is_beat || stood_still_since.is_some() {
            *beat = Some((monotonic, now));
        }
        if let Some(since) = stood_still_since {
            self.give_grace(since, now);
        }
    }

    fn give_grace(&self, since: Time, now: Time) {
        let run_out = self.alerts.expired_during_pause(since, now);
        let ends = if run_out.is_empty() { Default::default() } else { self.nflog.told_ends() };
        let alerts: Vec<Alert> =
            run_out.into_iter().map(|alert| with_told_end(alert, &ends, now)).filter(|alert| !alert.explicit).collect();
        let seconds = (now - since).num_seconds();
        tracing::warn!(
            alerts = alerts.len(),
            seconds,
            "this node stood still, or its clock was set forward: alerts that ran out meanwhile count as firing until \
             their senders can have repeated them"
        );
        if let Some(hearer) = self.hearer.get() {
            hearer(&alerts, now);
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
        heard: Arc<Mutex<Vec<String>>>,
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
            let heard: Arc<Mutex<Vec<String>>> = Arc::default();
            let told = Arc::clone(&heard);
            pauses.tell(move |alerts, _| told.lock().extend(alerts.iter().map(|alert| alert.name().to_owned())));
            Node { pauses, alerts, correction, heard }
        }

        fn end_of(&self, name: &str) -> i64 {
            let entry = self.alerts.get(fingerprint_of([("alertname", name)].into_iter())).unwrap();
            let end = entry.alert().ends_at.unwrap();
            (end - Time::UNIX_EPOCH).num_seconds()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_ends_that_came_unheard_during_the_pause_or_come_soon_are_put_off() {
        let node = Node::with(&[
            ("past", 5, false),
            ("missed", 30, false),
            ("told", 30, true),
            ("soon", 60, false),
            ("late", 300, false),
        ]);
        node.pauses.beat();
        tokio::time::advance(Duration::from_secs(8)).await;
        node.pauses.notice();
        node.pauses.beat();
        tokio::time::advance(Duration::from_secs(42)).await;
        node.pauses.notice();
        let ends = ["past", "missed", "told", "soon", "late"].map(|name| node.end_of(name));
        assert_eq!(ends, [5, 50 + 15, 30, 50 + 30, 300]);
        let mut heard = node.heard.lock().clone();
        heard.sort();
        assert_eq!(heard, ["missed", "soon"]);
        node.pauses.beat();
        assert_eq!(node.heard.lock().len(), 2, "once for each pause");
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
        assert_eq!(node.heard.lock().len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn where_nobody_beats_there_are_no_pauses() {
        let node = Node::with(&[("a", 30, false)]);
        node.pauses.notice();
        tokio::time::advance(Duration::from_secs(60)).await;
        node.pauses.notice();
        assert_eq!(node.end_of("a"), 30);
    }
}
