//! The main task of a shadow node. In each round, called a *reading*, it polls Alertmanager, copies its alerts and
//! silences, notes what Alertmanager and Carillon have notified, and saves that comparison.

use std::{sync::Arc, time::Duration};

use chrono::TimeDelta;

use super::{
    copy::Copier,
    error::{RequestError, Trouble},
    notifier::Notes,
    rough::{self, Counters},
    routing::Routing,
    source::{Source, State},
    tracker::Round,
};
use crate::{
    app::Node,
    base::{
        blocking,
        clock::{Time, delta},
    },
    history::shadow::{ConfigMatch, Line, Reading, ShadowLog},
    state::nflog::Nflog,
    web::api::Api,
};

const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_AFTER_ERRORS: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(120);
/// The pause between two polls of Alertmanager, as a multiple of the time that it took to answer.
const PAUSE_FACTOR: u32 = 40;
/// If a poll of Alertmanager is late by more than the usual pause between polls plus this time, this process counts as
/// having stalled. The comparison with Alertmanager then has a gap.
const STALL_MIN: Duration = Duration::from_secs(5);
/// How often a poll of Alertmanager is saved although nothing has changed. If this process is killed, the gap in the
/// saved comparison begins at the last saved poll.
const WRITE_INTERVAL: TimeDelta = TimeDelta::seconds(10);
const FIRINGS_PER_WRITE: usize = 500;

pub struct Reader {
    api: Arc<Api>,
    nflog: Arc<Nflog>,
    log: Arc<ShadowLog>,
    notes: Arc<Notes>,
    watches_max: usize,
    copier: Copier,
    routing: Option<Arc<Routing>>,
    counters: Option<Counters>,
    pause: Duration,
    /// When the last poll of Alertmanager ended, whether it succeeded or not.
    read_at: Option<Time>,
    took: Duration,
    /// The last poll of Alertmanager that was written to the saved comparison.
    written: Option<Reading>,
    unwritten: Vec<Line>,
}

impl Reader {
    pub fn new(node: &Node, log: Arc<ShadowLog>, notes: Arc<Notes>, watches_max: usize) -> Self {
        Reader {
            api: Arc::clone(&node.api),
            nflog: Arc::clone(&node.opened.state.nflog),
            log,
            notes,
            watches_max,
            copier: Copier::default(),
            routing: None,
            counters: None,
            pause: PAUSE_MIN,
            read_at: None,
            took: Duration::ZERO,
            written: None,
            unwritten: Vec::new(),
        }
    }

    pub async fn run(mut self, mut source: Box<dyn Source>) {
        loop {
            let began = self.api.clock.monotonic();
            let read = source.read().await;
            let now = self.api.clock.now();

            let trouble = match read {
                Ok(state) => {
                    self.note_stall(now);
                    self.take(state, now).await.err()
                }
                Err(error) => {
                    self.copier.keep_alive(&self.api, now);
                    self.back_off(error.of_request(), self.api.clock.monotonic() - began);
                    Some(Trouble::Unreachable(error))
                }
            };

            self.show(trouble.as_ref());
            self.record(trouble.as_ref(), now);
            self.read_at = Some(now);
            tokio::time::sleep(self.pause).await;
        }
    }

    /// Records a gap in the comparison if the poll of Alertmanager at `now` is much too late. This uses the wall clock,
    /// because the monotonic clock stands still while a machine is suspended.
    fn note_stall(&mut self, now: Time) {
        let is_late = self.read_at.is_some_and(|last| now - last > delta(2 * self.pause + STALL_MIN));
        if is_late && !self.is_in_gap() {
            self.record(Some(&Trouble::Stall), now);
        }
    }

    fn is_in_gap(&self) -> bool {
        self.written.as_ref().is_none_or(|reading| reading.trouble.is_some())
    }

    fn back_off(&mut self, error: Option<&RequestError>, took: Duration) {
        self.pause = if matches!(error, Some(RequestError::TooLong { .. })) {
            (took * PAUSE_FACTOR).clamp(PAUSE_AFTER_ERRORS, PAUSE_MAX)
        } else {
            self.pause.max((2 * self.pause).min(PAUSE_AFTER_ERRORS))
        };
    }

    async fn take(&mut self, state: State, now: Time) -> Result<(), Trouble> {
        let api = Arc::clone(&self.api);
        let nflog = Arc::clone(&self.nflog);
        let routing = self.routing(&state, now);
        // An alert may have begun a whole pause before it is seen, and Alertmanager's log is read with the same delay.
        let lag = delta(2 * self.pause);
        let follows_gap = self.is_in_gap() || self.read_at.is_some_and(|last| now - last > lag);
        let round =
            Round { api: &api, nflog: &nflog, routing: &routing, now, lag, follows_gap, watches_max: self.watches_max };

        // Use the faster of the last two readings, so that one slow answer does not pause the shadow for minutes.
        self.pause = (state.took.min(self.took) * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
        self.took = state.took;

        self.notes.tracker.lock().note_listed(&state, &round);
        let copied = self.copier.copy(&state, &api, now).await;
        self.count(state.counters, now);

        let mut tracker = self.notes.tracker.lock();
        tracker.note_vanished(&round);
        tracker.note_acknowledged(&round);
        let unseen = state.log.map(|log| tracker.note_log(log, &round));
        tracker.forget(&round);

        self.unwritten.extend(unseen.map_err(Trouble::NoLog)?);
        if tracker.is_full { Err(Trouble::Storm) } else { copied }
    }

    /// Returns the routing trees of Alertmanager's and Carillon's current configurations. If either has changed,
    /// rebuilds them and routes the tracked alerts again.
    fn routing(&mut self, state: &State, now: Time) -> Arc<Routing> {
        let ours = Arc::clone(&self.api.config.load().config);
        if let Some(known) = &self.routing
            && known.is_of(&ours, &state.config)
        {
            return Arc::clone(known);
        }

        let routing = Arc::new(blocking::run(|| Routing::new(ours, Arc::clone(&state.config), self.api.mode)));
        if let ConfigMatch::Different(parts) = &routing.config_match {
            tracing::warn!(component = "shadow", "the two configurations differ in their {parts}");
        }
        if self.routing.replace(Arc::clone(&routing)).is_some() {
            self.notes.tracker.lock().reroute(&routing, now);
        }
        routing
    }

    fn count(&mut self, counters: Option<Counters>, now: Time) {
        let ours = std::mem::take(&mut *self.notes.sent.lock());
        if let Some(counters) = &counters {
            self.unwritten.extend(rough::counts(self.counters.as_ref(), counters, ours, now).map(Line::Counts));
        }
        self.counters = counters;
    }

    /// Shows in the web UI why notifications cannot be compared at present (`trouble`), or clears that message. Counts
    /// it in the metrics if a limit caused it.
    fn show(&self, trouble: Option<&Trouble>) {
        if trouble.is_some_and(Trouble::is_limit) {
            self.api.metrics.limit_reached_total.with_label_values(&["shadow"]).inc();
        }

        let mut status = self.log.status.lock();
        status.trouble = trouble.map(Trouble::to_string);
        status.is_out_of_date = matches!(trouble, Some(Trouble::Unreachable(_)));
    }

    /// Appends this poll of Alertmanager and all new findings to the saved comparison. `trouble` says why nothing could
    /// be compared, if so. Without any change, it writes only once every [`WRITE_INTERVAL`].
    fn record(&mut self, trouble: Option<&Trouble>, now: Time) {
        let begins_gap = trouble.is_some() && !self.is_in_gap();
        let reading = Reading {
            at: if begins_gap { self.read_at.unwrap_or(now) } else { now },
            is_first: self.written.is_none(),
            trouble: trouble.map(Trouble::to_string),
            configurations: self.routing.as_ref().map(|routing| routing.config_match.clone()).unwrap_or_default(),
        };

        let last = self.written.as_ref().filter(|last| last.trouble == reading.trouble);
        if last.is_none() {
            log_change(trouble);
        }
        let is_known =
            last.is_some_and(|last| last.configurations == reading.configurations && now - last.at < WRITE_INTERVAL);

        let mut lines = std::mem::take(&mut self.unwritten);
        lines.extend(std::mem::take(&mut *self.notes.fallbacks.lock()).into_values().map(Line::Fallback));
        lines.extend(self.changed_firings());
        if is_known && lines.is_empty() {
            return;
        }

        lines.insert(0, Line::Reading(reading.clone()));
        self.written = Some(reading);
        self.write(lines, now);
    }

    fn write(&mut self, mut lines: Vec<Line>, now: Time) {
        while !lines.is_empty() {
            if let Err(error) = blocking::run(|| self.log.write(&lines, now))
                && self.written.take().is_some()
            {
                tracing::error!(component = "shadow", err = %error, "the record of firings cannot be written");
            }
            lines = self.changed_firings();
        }
    }

    fn changed_firings(&self) -> Vec<Line> {
        self.notes.tracker.lock().take_changes(FIRINGS_PER_WRITE).into_iter().map(Line::Firing).collect()
    }
}

fn log_change(trouble: Option<&Trouble>) {
    match trouble {
        Some(trouble) => tracing::warn!(component = "shadow", "notifications are not being compared: {trouble}"),
        None => tracing::info!(component = "shadow", "reading Alertmanager's alerts, silences and notification log"),
    }
}
