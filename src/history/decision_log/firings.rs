//! Writes the starts and ends of firings to the decision log, and the times in which this node recorded none.
//!
//! The record of an end has the start too, and a running firing is taken from the alert store at each question. So
//! whatever fired in a period is found from the period's start on, and no reader has to search further back.

use std::{
    net::SocketAddr,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use chrono::TimeDelta;

use super::{Break, BreakCause, CLEAN_UP_INTERVAL, Decisions, Fact, Inner, RECENT, files::Share, repeats};
use crate::{
    alert::{Fingerprint, Labels},
    base::{
        clock::{Time, delta},
        storage::WriterMode,
    },
    state::alert_store::{Alerts, FiringNote, Sequel},
};

/// A callback that returns the receivers to which the configuration routes an alert.
pub type RoutesOf = Arc<dyn Fn(Fingerprint, &Labels) -> Arc<[Arc<str>]> + Send + Sync>;

/// The number of notes that are queued under one lock.
const AT_ONCE: usize = 256;
/// After this many changes of alerts, the writer takes the notes without its usual delay.
const CHANGES_MAX: usize = 2048;
/// The bounds of the time between two searches for expired alerts. A search knows nothing of later posts, but few
/// alerts expire within a minute of their post.
const EXPIRY_WAIT_MIN: Duration = Duration::from_secs(1);
const EXPIRY_WAIT_MAX: Duration = Duration::from_secs(60);

impl Decisions {
    /// Records the firings of `alerts` from now on, and finds out how this node's previous run has ended.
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
        *inner.start.lock() = Some(Break { cause, from: from.unwrap_or(until), until });

        // An empty block gives a new share its first file, whose name says since when the share is complete.
        for share in [Share::Decisions, Share::Firings, Share::Outcomes] {
            inner.queue(share).lock().block(&inner.node);
        }
        inner.after_push(usize::MAX);

        match inner.mode {
            WriterMode::Task => inner.read_recent_firings(),
            WriterMode::Thread => drop(tokio::spawn(Arc::clone(inner).run_blocking(Inner::read_recent_firings))),
        }
    }

    /// Records that the node has started. A start that is refused before this call leaves the previous stop as the last
    /// record, and so does not look like a crash.
    pub fn record_start(&self) {
        if let Some(inner) = &self.0 {
            inner.push_start();
        }
    }

    /// Records that `peer` has gone down or left. Once it has left, nobody else remembers that it had a log.
    pub(super) fn record_departure(&self, peer: &Arc<str>, address: Option<SocketAddr>) {
        self.record_event(&Fact::Departure {
            peer: Arc::clone(peer),
            address: address.map(|it| it.to_string().into()),
        });
    }

    pub fn record_reload(&self) {
        self.record_event(&Fact::Reload);
    }

    fn record_event(&self, fact: &Fact) {
        // The stop has to stay the last record.
        if let Some(inner) = self.0.as_ref().filter(|inner| !inner.is_closed.load(Ordering::Relaxed)) {
            inner.push_fact(Share::Firings, inner.clock.now(), fact);
        }
    }

    /// Sets the function that finds an alert's receivers for the records of its firings.
    pub fn set_routes(&self, routes: RoutesOf) {
        if let Some(inner) = &self.0 {
            *inner.routes.lock() = Some(routes);
        }
    }

    /// Routes the notes of firings that wait for the writer. This may wait for the disk.
    pub fn route_notes(&self) {
        if let Some(inner) = &self.0 {
            inner.record_firings(|_| Vec::new());
        }
    }

    /// Tells the writer that `count` alerts have changed, so that the alert store may have notes for it. Posts call
    /// this, so it takes no lock and routes nothing.
    pub fn alerts_changed(&self, count: usize) {
        if let Some(inner) = &self.0 {
            let waiting = inner.changes.fetch_add(count, Ordering::Relaxed) + count;
            inner.after_push(if waiting > CHANGES_MAX { usize::MAX } else { 0 });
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
            let next = Arc::clone(&inner).run_blocking(move |inner| inner.record_expiries(Some(since), now)).await;
            let next = next.and_then(|end| (end - now).to_std().ok());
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

    pub(super) fn routes(&self) -> Option<RoutesOf> {
        self.routes.lock().clone()
    }

    /// Queues the notes that the alert store has, and then those about the `expired` alerts, whose starts may be among
    /// the former.
    pub(super) fn record_firings(&self, expired: impl FnOnce(&Alerts) -> Vec<FiringNote>) {
        let Some((alerts, routes)) = self.alerts.get().zip(self.routes()) else { return };
        let _in_order = self.noting.lock();
        self.changes.store(0, Ordering::Relaxed);

        let (mut notes, dropped_from) = alerts.take_firing_notes();
        notes.append(&mut expired(alerts));
        let now = self.clock.now();
        if let Some(from) = dropped_from {
            self.note_loss("decisions", from);
            self.remember_loss(from, now);
        }
        if notes.is_empty() || self.sink.get().is_some() {
            return;
        }

        notes.chunks(AT_ONCE).for_each(|some| self.push_firings(some, &routes, now));
        self.note_ended(&notes, now);
        if self.is_closed.load(Ordering::Relaxed) {
            self.push_break(Break { cause: BreakCause::Stopped, from: now, until: now });
        }
    }

    fn push_firings(&self, notes: &[FiringNote], routes: &RoutesOf, now: Time) {
        let receivers = Vec::from_iter(notes.iter().map(|note| routes(note.fingerprint, &note.labels)));

        let mut queue = self.queue(Share::Firings).lock();
        for (note, receivers) in notes.iter().zip(&receivers) {
            let Some(id) = queue.next_id(now) else {
                self.note_loss("decisions", now);
                continue;
            };
            let (block, dictionary) = queue.block(&self.node);
            dictionary.write_firing(block, id, now, note, receivers);
        }
        let bytes = queue.bytes();
        drop(queue);

        // The notes of a storm would not fit into the queue.
        if bytes > self.batch_bytes {
            self.write_queues(None);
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
            self.record_firings(|alerts| {
                let present = expired.iter().filter_map(|entry| alerts.present_firing(entry, now));
                present.filter(|note| note.stage.end().is_some()).collect()
            });
            self.after_push(0);
        }
        next
    }

    /// Records the expiries that the store has not noted yet, and that the node stops in good order.
    pub(super) fn close_firings(&self) {
        if self.alerts.get().is_none() {
            return;
        }

        self.push_start();
        self.record_firings(|_| Vec::new());
        self.record_expiries(None, self.clock.now());
        self.push_loss();

        let _in_order = self.noting.lock();
        self.is_closed.store(true, Ordering::Relaxed);
        let now = self.clock.now();
        self.push_break(Break { cause: BreakCause::Stopped, from: now, until: now });
    }

    fn push_start(&self) {
        let start = self.start.lock().take();
        if start.is_some_and(|start| self.push_break(start)) {
            self.after_push(usize::MAX);
        }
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
        self.push_break(lost).then_some(lost)
    }

    /// Queues `it` without waking the writer, which calls this too. Returns whether there was room.
    fn push_break(&self, it: Break) -> bool {
        self.queue_fact(Share::Firings, self.clock.now(), &Fact::Break(it)).is_some()
    }
}
