//! Exposes the replicated state to the cluster. It computes digests, finds the *records* (encoded silences, log entries
//! and alerts) that a peer lacks, and merges the peers' records into this node's state and pipeline.

use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;

use super::{
    claims::ClaimDriver,
    message::{self, Answer, Ask, kind, kind_number},
    mismatched_peers::MismatchedPeers,
    publish::Publisher,
};
use crate::{
    alert::{Entry, Fingerprint},
    base::{
        clock::{Clock, Time, delta},
        durations::RECENT_SILENCE,
    },
    cluster::{self, Digest, Merge, Missing, Scope, codec::Blob},
    pipeline::{
        intake::{Intake, Origin},
        notify::peer::{AlertSummary, SummaryStatus},
    },
    state::{
        alert_store::Alerts,
        nflog::{LogEntry, LogKey, Nflog},
        outbox::Kind,
        replication::{Merged, Replica},
        silence::Silences,
    },
};

/// The maximum number of recently updated silences that are sent in one answer to a peer whose silences differ.
const SILENCES_MAX: usize = 256;

/// The bytes that are left for encoded silences, log entries or alerts in one answer to a peer, which has to fit into a
/// message. What does not fit reaches the peer later, as a change or with the next exchange of state.
pub(super) struct ByteBudget(usize);

impl ByteBudget {
    pub fn new() -> Self {
        ByteBudget(cluster::RECORD_BYTES_MAX / 2)
    }

    /// Deducts the size of `record` from the budget and returns the record, or returns `None` if it does not fit.
    pub fn fit(&mut self, record: Blob) -> Option<Blob> {
        self.0 = self.0.checked_sub(record.0.len())?;
        Some(record)
    }
}

/// The pipeline's reference to the replicated state ([`Records`]), which is set when the node joins its cluster. It is
/// weak to avoid a cycle, because `Records` owns the pipeline.
pub(super) type JoinedRecords = Arc<OnceLock<Weak<Records>>>;

pub(super) struct Records {
    pub clock: Clock,
    pub replica: Arc<Replica>,
    pub mismatched: Arc<MismatchedPeers>,
    pub claims: Arc<ClaimDriver>,
    pub publisher: Arc<Publisher>,
    pub intake: Intake,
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

    fn is_private(&self, number: cluster::Kind) -> bool {
        kind(number) == Some(Kind::Alert)
    }

    fn digest(&self, number: cluster::Kind, scope: Scope) -> Digest {
        kind(number).map_or_else(Digest::default, |kind| self.digest_of(kind, scope))
    }

    fn missing(&self, number: cluster::Kind, scope: Scope, theirs: &Digest) -> Missing<'_> {
        let Some(kind) = kind(number) else { return Box::new(std::iter::empty()) };
        self.replica.missing(kind, scope, theirs, self.clock.now())
    }

    fn merge(&self, number: cluster::Kind, record: &[u8], from: &str) -> Merge {
        let Some(kind) = kind(number) else { return Merge::Unreadable };
        match self.apply(kind, record) {
            Some(Merged::Unchanged | Merged::UnusedAlert(_)) => Merge::Known,
            Some(Merged::ConfigMismatch) => {
                self.mismatched.note(from);
                Merge::Known
            }
            Some(Merged::OtherDestination) => {
                self.mismatched.note_destination(from);
                Merge::Known
            }
            Some(_) => Merge::Changed,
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
    /// Wakes the delivery for `key` if it is waiting for peers, so that it decides again whether to send.
    pub fn wake_group(&self, key: &LogKey) {
        self.intake.dispatcher.reconsider(key);
    }

    pub fn alerts(&self) -> &Alerts {
        &self.replica.alerts
    }

    pub fn log_entry(&self, key: &LogKey) -> Option<Arc<LogEntry>> {
        self.replica.nflog.peek(key)
    }

    /// Encodes an alert for sending to a peer.
    pub fn share(&self, entry: &Entry) -> Blob {
        Blob(self.replica.share(entry).into())
    }

    /// Encodes a notification log entry for an answer to a peer, and deducts its size from `budget`. Returns `None` if
    /// it exceeds `budget`, or is so large that it has to be sent in several parts.
    pub fn share_entry(key: &LogKey, entry: &LogEntry, budget: &mut ByteBudget) -> Option<Blob> {
        if !Nflog::is_one_record(entry) {
            return None;
        }
        budget.fit(Blob(Nflog::encode(key, entry).into()))
    }

    /// Merges the log entry and the alerts that a peer has attached to its `answer` to a request for permission to
    /// notify.
    pub fn apply_answer(&self, answer: &Answer) {
        if let Some(entry) = &answer.log {
            self.apply(Kind::Log, &entry.0);
        }
        for alert in &answer.alerts {
            self.apply(Kind::Alert, &alert.0);
        }
    }

    /// Merges a peer's encoded silence, log entry or alert (`record`) into the local state, and tells the pipeline what
    /// has changed. Returns `None` if it is malformed.
    pub fn apply(&self, kind: Kind, record: &[u8]) -> Option<Merged> {
        let merged = self
            .replica
            .merge(kind, record, self.clock.now(), |entry| self.intake.dispatcher.has_in_group(entry))
            .ok()?;
        self.on_merged(&merged);
        Some(merged)
    }

    /// Merges an encoded resolved alert that this node has fetched from a peer, because the peer's group has yet to
    /// notify it.
    pub fn apply_undelivered_end(&self, record: &[u8]) {
        if let Ok(merged) = self.replica.merge_undelivered_end(record, self.clock.now()) {
            self.on_merged(&merged);
        }
    }

    fn on_merged(&self, merged: &Merged) {
        match merged {
            Merged::Unchanged | Merged::Silence | Merged::ConfigMismatch | Merged::OtherDestination => {}
            Merged::Log(key) => self.on_log_entry(key),
            Merged::UnusedAlert(record) => self.publisher.on_unused(record),
            Merged::Alert(entry, change, record) => {
                self.publisher.on_received(entry.fingerprint(), record);
                self.intake.changed(&[(Arc::clone(entry), *change)], Origin::Peer, self.clock.now());
            }
        }
    }

    fn on_log_entry(&self, key: &LogKey) {
        self.claims.on_log_entry(key);
        if let Some(entry) = self.replica.nflog.peek(key) {
            self.intake.dispatcher.reopen(key, &entry, |alert| self.replica.alerts.get(alert));
        }
        self.wake_group(key);
    }

    fn digest_of(&self, kind: Kind, scope: Scope) -> Digest {
        self.replica.digest(kind, scope, self.clock.now())
    }

    /// Returns a hash of all silences, which nodes compare before a notification.
    pub fn silences_sum(&self) -> u64 {
        self.digest_of(Kind::Silence, Scope::Core).number()
    }

    /// Returns the recently updated silences, encoded and newest first. They are sent to a peer whose hash of all
    /// silences differs.
    pub fn recent_silences(&self) -> Vec<Bytes> {
        let horizon = self.clock.now() - delta(RECENT_SILENCE);
        let mut recent = self.replica.silences.all();
        recent.retain(|silence| silence.updated_at > horizon);

        recent.sort_unstable_by_key(|silence| std::cmp::Reverse(silence.updated_at));
        recent.iter().take(SILENCES_MAX).map(|silence| Silences::encode(silence).into()).collect()
    }

    /// Returns the alerts of the group that a peer asks permission to notify (`ask`), as far as the peer lacks them or may
    /// have them in an older state.
    pub fn alerts_lacking(&self, ask: &Ask, key: &LogKey) -> Vec<Arc<Entry>> {
        let now = self.clock.now();
        let entries = self.entries_for(ask, key);
        let summaries: Vec<AlertSummary> = entries.iter().map(|entry| summary_of(entry, now)).collect();

        let lacking = ask.alerts.lacking(&summaries);
        let sent = summaries
            .iter()
            .zip(entries)
            .filter(|(summary, _)| summary.state != SummaryStatus::Expired && lacking(summary));
        sent.map(|(_, entry)| entry).collect()
    }

    /// Returns this node's copies of the alerts in the group that a peer asks permission to notify (`ask`). Also
    /// returns any alerts that the request lists, but that are not in that group here.
    fn entries_for(&self, ask: &Ask, key: &LogKey) -> Vec<Arc<Entry>> {
        let group = Fingerprint(ask.group);
        let route = usize::try_from(ask.route).unwrap_or(usize::MAX);
        let members = self.intake.dispatcher.members_of(route, group, key);
        let mut entries = members.unwrap_or_default();

        if let message::AlertSummaries::Listed(list) = &ask.alerts {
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

pub(super) fn summary_of(entry: &Entry, now: Time) -> AlertSummary {
    let alert = entry.lock();
    AlertSummary {
        alert: entry.fingerprint(),
        firing_number: alert.firing_number,
        state: SummaryStatus::of(&alert, now),
    }
}
