//! Writes the starts and ends of firings to the decision log, and the times in which this node recorded none.
//!
//! The record of an end has the start too, and a running firing is taken from the alert store at each question. So
//! whatever fired in a period is found from the period's start on, and no reader has to search further back.

use std::{sync::Arc, time::Duration};

use chrono::TimeDelta;

use super::{
    Break, BreakCause, CLEAN_UP_INTERVAL, Decision, Decisions, Fact, Inner, Query, RECENT, Routed, files::Share,
    repeats, wire::shortened,
};
use crate::{
    alert::{Entry, Fingerprint, Labels},
    base::{
        clock::{Time, delta},
        storage::WriterMode,
    },
    state::alert_store::{Alerts, FiringNote, Sequel},
};

/// A callback that returns where the configuration routes an alert.
pub type RoutesOf = Arc<dyn Fn(Fingerprint, &Labels) -> Routed + Send + Sync>;

/// The ids of the records that are made up for a question begin here, above those of all shares.
const PRESENT_IDS: u64 = 3 << 60;
/// The number of firings after which the writer is told of them, so that it keeps up with a large post.
const AT_ONCE: usize = 256;
/// The bounds of the time between two searches for expired alerts. A search knows nothing of later posts, but few
/// alerts expire within a minute of their post.
const EXPIRY_WAIT_MIN: Duration = Duration::from_secs(1);
const EXPIRY_WAIT_MAX: Duration = Duration::from_secs(60);

/// The firings that have no stored end, as records for one search, highest id first.
pub(super) struct Present {
    /// Lowest id first.
    entries: Vec<(Fingerprint, Arc<Entry>)>,
    lost: Option<Break>,
}

impl Decisions {
    /// Records the firings of `alerts` from now on, and how this node's previous run has ended.
    pub fn watch(&self, alerts: &Arc<Alerts>) {
        let Some(inner) = self.0.as_ref().filter(|inner| inner.alerts.set(Arc::clone(alerts)).is_ok()) else { return };

        let last = inner.log.lock().newest(Share::Firings);
        let stop = last.as_ref().and_then(|last| last.interruption()).filter(|it| it.cause == BreakCause::Stopped);
        let stopped_at = stop.filter(|stop| stop.from == stop.until).map(|stop| stop.from);
        alerts.note_firings(stopped_at);

        let newest = inner.queues.iter().filter_map(|queue| queue.lock().newest).max();
        let (cause, from) = match (stopped_at, last) {
            (Some(at), _) => (BreakCause::Stopped, Some(at)),
            (None, Some(_)) => (BreakCause::Killed, newest),
            (None, None) => (BreakCause::Began, None),
        };
        let until = inner.opened_at;
        // An empty block gives a new log its first file, whose name says since when the log is complete.
        inner.queue(Share::Decisions).lock().block(&inner.node);
        inner.push_break(Break { cause, from: from.unwrap_or(until), until }, None);
        inner.after_push(usize::MAX);

        match inner.mode {
            WriterMode::Task => inner.read_recent_firings(),
            WriterMode::Thread => drop(tokio::spawn(Arc::clone(inner).run_blocking(Inner::read_recent_firings))),
        }
    }

    /// Records that `peer` has gone down or left. Once it has left, nobody else remembers that it had a log.
    pub(super) fn record_departure(&self, peer: &Arc<str>) {
        let Some(inner) = self.0.as_ref().filter(|inner| !*inner.is_closed.lock()) else { return };
        let now = inner.clock.now();
        inner.push_break(Break { cause: BreakCause::Departure, from: now, until: now }, Some(peer));
        inner.after_push(0);
    }

    /// Sets the function that finds an alert's receivers for the records of its firings.
    pub fn set_routes(&self, routes: RoutesOf) {
        if let Some(inner) = &self.0 {
            *inner.routes.lock() = Some(routes);
        }
    }

    /// Records the starts and ends of firings that the alert store has noted since the last call.
    pub fn record_firings(&self) {
        if let Some(inner) = &self.0 {
            inner.record_firings();
        }
    }

    /// Records each expiry when it happens, and never returns. Most posts are not written to disk, so after a kill
    /// nobody could tell when an alert has expired.
    pub async fn keep_recording_expiries(self) {
        let Some(inner) = self.0.filter(|inner| inner.sink.get().is_none()) else {
            return std::future::pending().await;
        };
        let mut since = inner.opened_at;
        loop {
            let now = inner.clock.now();
            let next = inner.record_expiries(Some(since), now).and_then(|end| (end - now).to_std().ok());
            since = now;
            tokio::time::sleep(next.unwrap_or(EXPIRY_WAIT_MAX).clamp(EXPIRY_WAIT_MIN, EXPIRY_WAIT_MAX)).await;
        }
    }
}

impl Break {
    /// Returns from when on records may be missing. A kill also loses the counts of the repetitions before it.
    #[must_use]
    pub fn lacks_from(&self) -> Time {
        let unwritten = repeats::WRITE_INTERVAL + delta(CLEAN_UP_INTERVAL);
        let before = if self.cause == BreakCause::Killed { unwritten } else { TimeDelta::zero() };
        self.from.checked_sub_signed(before).unwrap_or(self.from)
    }
}

impl Inner {
    /// Restores what the node had in memory about the firings of the last day.
    fn read_recent_firings(&self) {
        let Some(alerts) = self.alerts.get() else { return };
        let now = self.clock.now();
        let files = self.log.lock().files(Share::Firings);

        for file in files {
            // The log is locked for one file at a time, so that the writer is not blocked for long.
            let records = self.log.lock().read(&file).unwrap_or_default();
            for batch in records.batches.iter().rev() {
                let messages = batch.messages().unwrap_or_default();
                let notes = Vec::from_iter(messages.iter().rev().filter_map(|message| message.firing_note()));
                self.note_ended(&notes, now);
                for note in notes.iter().filter(|note| note.sequel == Some(Sequel::Anew)) {
                    alerts.resume_firing(note.fingerprint, note.start);
                }
            }
            if now - file.began() > RECENT {
                return;
            }
        }
    }

    pub(super) fn record_firings(&self) {
        let Some(alerts) = self.alerts.get() else { return };
        // The lock keeps the notes in their order.
        let routes = self.routes.lock();
        let notes = alerts.take_firing_notes();
        if let Some(routes) = routes.as_ref().filter(|_| !notes.is_empty() && self.sink.get().is_none()) {
            self.push_firings(&notes, routes);
        }
    }

    fn push_firings(&self, notes: &[FiringNote], routes: &RoutesOf) {
        let now = self.clock.now();
        for some in notes.chunks(AT_ONCE) {
            let mut queue = self.queue(Share::Firings).lock();
            for note in some {
                let Some(id) = queue.next_id(now) else {
                    self.note_loss("decisions", now);
                    continue;
                };
                let (block, dictionary) = queue.block(&self.node);
                dictionary.write_firing(block, id, now, note, &routes(note.fingerprint, &note.labels));
            }

            let bytes = queue.bytes();
            drop(queue);
            self.after_push(bytes);
        }

        self.note_ended(notes, now);
        if *self.is_closed.lock() {
            self.push_stop();
        }
    }

    /// Records the expiries after `since` of the alerts in the store. Returns when the next alert will expire.
    fn record_expiries(&self, since: Option<Time>, now: Time) -> Option<Time> {
        let alerts = self.alerts.get()?;
        // After a pause of the process, this marks the alerts whose posts it may have missed.
        let _ = alerts.post_gaps();

        let (mut expired, next) = alerts.expired(since, now);
        if !expired.is_empty() {
            expired.sort_unstable_by_key(|entry| entry.fingerprint());
            let routes = self.routes.lock();
            // The starts of these firings may still be among the store's notes.
            let mut notes = alerts.take_firing_notes();
            let present = expired.iter().filter_map(|entry| alerts.present_firing(entry, now));
            notes.extend(present.filter(|note| note.stage.end().is_some()));
            self.push_firings(&notes, routes.as_ref()?);
        }
        next
    }

    /// Records the expiries that the store has not noted yet, and that the node stops in good order.
    pub(super) fn close_firings(&self) {
        if self.alerts.get().is_none() {
            return;
        }

        self.record_firings();
        self.record_expiries(None, self.clock.now());
        self.push_loss();
        *self.is_closed.lock() = true;
        self.push_stop();
    }

    fn push_stop(&self) {
        let now = self.clock.now();
        self.push_break(Break { cause: BreakCause::Stopped, from: now, until: now }, None);
        self.after_push(usize::MAX);
    }

    /// Counts that the limit `name` has dropped a record at `now`.
    pub(super) fn note_loss(&self, name: &str, now: Time) {
        self.metrics.limit_reached_total.with_label_values(&[name]).inc();
        self.remember_loss(now, now);
    }

    pub(super) fn remember_loss(&self, from: Time, until: Time) {
        let mut lost = self.lost.lock();
        *lost = Some(Break { cause: BreakCause::Lost, from: lost.map_or(from, |lost| lost.from.min(from)), until });
    }

    /// Queues the record of the time in which records were lost, if there is one, and returns it. It stays in memory,
    /// because it may be lost too.
    pub(super) fn push_loss(&self) -> Option<Break> {
        let lost = (*self.lost.lock()).filter(|_| self.alerts.get().is_some())?;
        self.push_break(lost, None).then_some(lost)
    }

    fn push_break(&self, it: Break, peer: Option<&Arc<str>>) -> bool {
        let now = self.clock.now();
        let mut queue = self.queue(Share::Firings).lock();
        let Some(id) = queue.next_id(now) else { return false };

        let (block, dictionary) = queue.block(&self.node);
        let record = Decision::of_fact(Fact::Break(it), &self.node, id, now);
        dictionary.write_decision(block, &Decision { order: Vec::from_iter(peer.cloned()), ..record });
        true
    }
}

impl Present {
    /// Takes the alerts whose records have an id less than `below`. This runs for each page that a peer asks for, so
    /// it does not look into them.
    pub fn of(inner: &Inner, query: &Query, below: u64) -> Option<Self> {
        let alerts = inner.alerts.get().filter(|_| query.firings && below > PRESENT_IDS)?;
        let mut entries = match query.fingerprint {
            Some(one) => Vec::from_iter(alerts.get(one).map(|entry| (one, entry))),
            None => alerts.fingerprinted(),
        };
        entries.retain(|(alert, _)| id_of(*alert) < below);
        entries.sort_unstable_by_key(|(alert, _)| *alert);

        Some(Present { entries, lost: *inner.lost.lock() })
    }

    pub fn next(&mut self, inner: &Inner, query: &Query) -> Option<Decision> {
        let (alerts, routes, now) = (inner.alerts.get()?, inner.routes.lock().clone()?, inner.clock.now());
        while let Some((alert, entry)) = self.entries.pop() {
            if !query.matches(entry.labels()) {
                continue;
            }

            let Some(note) = alerts.present_firing(&entry, now) else { continue };
            let last = note.stage.end().unwrap_or(now);
            let is_in_period = (query.since <= Some(last) && query.until.is_none_or(|until| note.start <= until))
                || query.beyond.as_ref().is_some_and(|beyond| beyond.since <= last && beyond.has(note.fingerprint));

            if let Some(routed) = is_in_period.then(|| routes(note.fingerprint, &note.labels))
                && query.wants_receivers(routed.receivers.iter().map(|name| &**name))
            {
                let note = FiringNote { labels: shortened(&note.labels).into_owned(), ..note };
                return Some(Decision::of_fact(Fact::Firing(note, routed), &inner.node, id_of(alert), now));
            }
        }

        let lost = self.lost.take()?;
        Some(Decision::of_fact(Fact::Break(lost), &inner.node, PRESENT_IDS, now))
    }
}

/// The id follows from the alert, so that it is the same for each page that a peer asks for.
fn id_of(alert: Fingerprint) -> u64 {
    PRESENT_IDS + 1 + (alert.0 >> 2)
}
