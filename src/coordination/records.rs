//! The replicated state as peers see it: digests, the records that they lack, and the effects of merging theirs.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;

use super::{
    GracePeriods,
    claims::SharedClaims,
    message::{self, Answer, Ask, kind, kind_number},
    publish::Publisher,
};
use crate::{
    alert::{Entry, Fingerprint},
    alert_store::Alerts,
    clock::{Clock, Time, delta},
    cluster::{self, Digest, Merge, codec::Blob},
    dispatch::Dispatcher,
    nflog::{LogEntry, LogKey, Nflog, Writer},
    notify::peer::{Life, Mark, claims::KeyId},
    outbox::Kind,
    replication::{Merged, Pauses, Replica, decode_alert, encode_alert},
    silence::Silences,
};

/// Silences changed within this time may not have reached all peers.
const RECENT_SILENCE: Duration = Duration::from_secs(60);
/// Allows for uncorrected clock skew and network delay.
const CLOCKS_DIFFER: Duration = Duration::from_secs(1);
/// The most silences in one answer.
const SILENCES_MAX: usize = 256;

pub(super) struct Records {
    clock: Clock,
    replica: Replica,
    grace_periods: Mutex<GracePeriods>,
    claims: Arc<SharedClaims>,
    publisher: Arc<Publisher>,
    /// Set late, because the dispatcher is built from the coordinator's `Peer`.
    dispatcher: OnceLock<Dispatcher>,
}

impl cluster::State for Records {
    fn kinds(&self) -> Vec<cluster::Kind> {
        [Kind::Silence, Kind::Log, Kind::Alert].map(kind_number).to_vec()
    }

    fn name(&self, number: cluster::Kind) -> &'static str {
        match kind(number) {
            Some(Kind::Silence) => "sil",
            Some(Kind::Log) => "nfl",
            Some(Kind::Alert) => "alr",
            None => "unknown",
        }
    }

    fn digest(&self, number: cluster::Kind) -> Digest {
        kind(number).map_or_else(Digest::default, |kind| self.digest_of(kind))
    }

    fn missing(&self, number: cluster::Kind, theirs: &Digest) -> Vec<Bytes> {
        let Some(kind) = kind(number) else { return Vec::new() };
        self.replica
            .missing(kind, theirs, self.clock.now(), &|alert, ends_at| self.grace_periods.lock().holds(alert, ends_at))
    }

    fn merge(&self, number: cluster::Kind, record: &[u8], from: &str) -> Merge {
        let Some(kind) = kind(number) else { return Merge::Unreadable };
        match self.apply(kind, record) {
            Some(true) => Merge::Changed,
            Some(false) => Merge::Known,
            None => {
                tracing::warn!(component = "cluster", from, ?kind, "cannot decode a peer's record");
                Merge::Unreadable
            }
        }
    }

    fn for_alertmanager(&self, number: cluster::Kind, record: Bytes) -> Bytes {
        match kind(number) {
            Some(Kind::Log) => Nflog::without_old_resolutions(&record).map_or(record, Bytes::from),
            _ => record,
        }
    }
}

impl Records {
    pub fn new(
        clock: Clock,
        replica: Replica,
        grace_periods: GracePeriods,
        claims: Arc<SharedClaims>,
        publisher: Arc<Publisher>,
    ) -> Self {
        Records {
            clock,
            replica,
            grace_periods: Mutex::new(grace_periods),
            claims,
            publisher,
            dispatcher: OnceLock::new(),
        }
    }

    pub fn set_dispatcher(&self, dispatcher: Dispatcher) {
        let _ = self.dispatcher.set(dispatcher);
    }

    /// Makes the group of this key decide again.
    pub fn wake_group(&self, key: &LogKey) {
        if let Some(dispatcher) = self.dispatcher.get() {
            dispatcher.reconsider(key);
        }
    }

    pub fn alerts(&self) -> &Alerts {
        &self.replica.alerts
    }

    pub fn log_entry(&self, key: &LogKey) -> Option<Arc<LogEntry>> {
        self.replica.nflog.peek(key)
    }

    /// Tracks the grace periods of alerts that expire while the process is paused.
    pub fn extend_alerts_after(self: &Arc<Self>, pauses: &Pauses) {
        let records = Arc::downgrade(self);
        pauses.on_grace(move |alerts, now| {
            if let Some(records) = records.upgrade() {
                records.grace_periods.lock().add(alerts, now);
            }
        });
    }

    pub fn is_in_grace_period(&self, entry: &Entry) -> bool {
        let grace_periods = self.grace_periods.lock();
        !grace_periods.is_empty() && grace_periods.holds(entry.fingerprint(), entry.lock().ends_at)
    }

    pub fn expire_grace_periods(&self) {
        self.grace_periods.lock().expire(self.clock.now());
    }

    /// Merges the records that came with an answer.
    pub fn apply_answer(&self, answer: &Answer) {
        if let Some(entry) = &answer.log {
            self.apply(Kind::Log, &entry.0);
        }
        for alert in &answer.alerts {
            self.apply(Kind::Alert, &alert.0);
        }
    }

    /// Merges a peer's record and informs the parts concerned. Returns whether it changed anything; `None` if
    /// malformed.
    pub fn apply(&self, kind: Kind, record: &[u8]) -> Option<bool> {
        if kind == Kind::Alert {
            self.end_grace_period(record);
        }
        match self.replica.merge(kind, record, self.clock.now()).ok()? {
            Merged::Known => Some(false),
            Merged::Silence => Some(true),
            Merged::Log(key) => {
                self.on_log_entry(&key);
                Some(true)
            }
            Merged::Alert(entry, change) => {
                self.publisher.on_received(&entry);
                if let Some(dispatcher) = self.dispatcher.get() {
                    dispatcher.observe(&[(entry, change)]);
                }
                Some(true)
            }
        }
    }

    fn end_grace_period(&self, record: &[u8]) {
        let mut grace_periods = self.grace_periods.lock();
        if !grace_periods.is_empty()
            && let Ok(alert) = decode_alert(record)
        {
            grace_periods.end_for_record(&alert, &self.replica.alerts);
        }
    }

    fn on_log_entry(&self, key: &LogKey) {
        // Do not hold this lock while reading the log.
        let has_grace_periods = !self.grace_periods.lock().is_empty();
        if let Some(entry) = self.replica.nflog.peek(key) {
            self.release_claims(key, &entry);
            if let Some(dispatcher) = self.dispatcher.get() {
                dispatcher.reopen(&entry, |alert| self.replica.alerts.get(alert));
            }
            if has_grace_periods {
                self.grace_periods.lock().end_for_resolved(&entry, &self.replica.alerts);
            }
        }
        self.wake_group(key);
    }

    /// Releases the claims whose notification the log already records.
    pub fn release_notified_claims(&self, key: &LogKey) {
        if let Some(entry) = self.log_entry(key) {
            self.release_claims(key, &entry);
        }
    }

    fn release_claims(&self, key: &LogKey, entry: &LogEntry) {
        let (now, monotonic) = (self.clock.now(), self.clock.monotonic());
        self.claims.lock().note_logged(KeyId::of(key), entry.log_count, |holder, began| {
            let began = self.replica.alerts.earliest_sent(began);
            let began = now - delta(monotonic.saturating_duration_since(began) + CLOCKS_DIFFER);
            entry.has_notification_by(Writer::named(holder), began)
        });
    }

    fn digest_of(&self, kind: Kind) -> Digest {
        self.replica.digest(kind, self.clock.now(), &|alert, ends_at| self.grace_periods.lock().holds(alert, ends_at))
    }

    /// A hash of all silences.
    pub fn silences_sum(&self) -> u64 {
        self.digest_of(Kind::Silence).number()
    }

    /// The silences to send to a peer whose hash differs.
    pub fn recent_silences(&self) -> Vec<Bytes> {
        let horizon = self.clock.now() - delta(RECENT_SILENCE);
        let recent = self.replica.silences.all().into_iter().filter(|silence| silence.updated_at > horizon);
        recent.take(SILENCES_MAX).map(|silence| Silences::encode(&silence).into()).collect()
    }

    /// The alerts of the group that the asker lacks, or has wrong.
    pub fn alerts_for(&self, ask: &Ask, key: &LogKey) -> Vec<Blob> {
        let now = self.clock.now();
        let entries = self.entries_for(ask, key);
        let mut marks: Vec<Mark> = entries.iter().map(|entry| mark_of(entry, now)).collect();
        {
            // Grace periods are not replicated.
            let grace_periods = self.grace_periods.lock();
            if !grace_periods.is_empty() {
                for (mark, entry) in marks.iter_mut().zip(&entries) {
                    if grace_periods.holds(mark.alert, entry.lock().ends_at) {
                        mark.state = Life::Expired;
                    }
                }
            }
        }
        let lacking = ask.alerts.lacking(&marks);
        let sent = marks.iter().zip(&entries).filter(|(mark, _)| mark.state != Life::Expired && lacking(mark));
        sent.map(|(_, entry)| Blob(encode_alert(&entry.alert()).into())).collect()
    }

    /// The group's local alerts, and those that the asker lists.
    fn entries_for(&self, ask: &Ask, key: &LogKey) -> Vec<Arc<Entry>> {
        let group = Fingerprint(ask.group);
        let route = usize::try_from(ask.route).unwrap_or(usize::MAX);
        let members = self.dispatcher.get().and_then(|dispatcher| dispatcher.members_of(route, group, key));
        let mut entries = members.unwrap_or_default();
        if let message::Alerts::Listed(list) = &ask.alerts {
            let known = entries.len();
            for (alert, _) in list {
                let is_member = entries.iter().take(known).any(|entry| entry.fingerprint().0 == *alert);
                if !is_member {
                    entries.extend(self.replica.alerts.get(Fingerprint(*alert)));
                }
            }
        }
        entries
    }
}

pub(super) fn mark_of(entry: &Entry, now: Time) -> Mark {
    let alert = entry.lock();
    Mark { alert: entry.fingerprint(), period: alert.period, state: Life::of(alert.explicit, alert.ends_at, now) }
}
