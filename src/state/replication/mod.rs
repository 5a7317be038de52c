//! The state that nodes replicate: silences, notification log entries and alerts.
//!
//! Each kind of record has an encoding, and a merge whose result does not depend on the order of arrival. Local changes
//! go to the outbox, which also keeps the digests current. Records of peers go to [`Replica::merge`].
//! [`AlertPersister`] keeps alerts on disk. This module knows nothing of members, packets or timeouts.

mod persister;
mod wire;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use arc_swap::{ArcSwap, ArcSwapOption};
use bytes::Bytes;
use wire::{Origin, decode_shared, encode_shared};

use super::{
    alert_store::Alerts,
    nflog::{LogKey, Nflog},
    outbox::{Kind, shared_until},
    silence::Silences,
};
use crate::{
    alert::{Alert, Change, Entry, Fingerprint, Labels, Source},
    base::{clock::Time, durations::CLOCK_WRONG, storage::snapshot::SnapshotError},
    cluster::{Digest, Missing, Scope},
    config::secret_files::SecretFiles,
};

pub use persister::{AlertPersister, STORED_END_AGE_MAX};
pub use wire::{decode_alert, encode_alert};

/// A size limit in bytes for the annotations of one alert when it is sent to peers. If they are larger in total, the
/// long ones are left out.
const SHARED_BYTES_MAX: usize = 4 << 20;
/// When an alert's annotations together exceed `SHARED_BYTES_MAX`, each annotation longer than this many bytes is left
/// out of the copy for peers.
const SHARED_VALUE_BYTES_MAX: usize = 16 << 10;

/// The effect of merging a peer's record.
#[derive(Clone, Debug)]
pub enum Merged {
    /// Nothing changed.
    Unchanged,
    /// Nothing changed, because the store had no use for this copy of an alert.
    UnusedAlert(Alert),
    /// The peer's record added or changed a silence on this node.
    Silence,
    /// The log entry with this key changed.
    Log(LogKey),
    /// The peer's record changed an alert, which now has to be passed to the notification pipeline. The fields are the
    /// alert's entry in the store, the kind of change, and the copy that the peer sent.
    Alert(Arc<Entry>, Change, Alert),
    /// The peer's alert was ignored, because the alert or its latest firing is new to this node, and the peer has a
    /// different configuration. A receiver of the same name may stand for different people on the two nodes.
    ConfigMismatch,
    /// The peer's alert was ignored for the same reason, because a file such as a `url_file` of its receiver has another
    /// content there.
    OtherDestination,
}

/// This node's copy of the replicated state. It merges the peers' records, and supplies records and digests to them.
pub struct Replica {
    pub silences: Arc<Silences>,
    pub nflog: Arc<Nflog>,
    pub alerts: Arc<Alerts>,
    pub persister: AlertPersister,
    pub config_hash: Arc<ConfigHashes>,
}

/// A function that hashes the content of the files that say who is notified of an alert with the given labels, such as
/// its receiver's `url_file`. It returns `None` if there is no such file, or if one cannot be read.
pub type DestinationHash = Box<dyn Fn(&Labels) -> Option<u64> + Send + Sync>;

/// The hashes of the active configuration. They are 0 until one is loaded.
#[derive(Default)]
pub struct ConfigHashes {
    text: AtomicU64,
    content: AtomicU64,
    destinations: ArcSwapOption<DestinationHash>,
    /// The configuration's secret files, which have a hash of each receiver's destination files.
    pub secret_files: ArcSwap<SecretFiles>,
}

impl ConfigHashes {
    pub fn set(&self, text: u64, content: u64) {
        self.text.store(text, Ordering::Relaxed);
        self.content.store(content, Ordering::Relaxed);
    }

    /// Sets the function that hashes an alert's destination files, or `None` if the configuration has no such file.
    pub fn set_destinations(&self, hash: Option<DestinationHash>) {
        self.destinations.store(hash.map(Arc::new));
    }

    fn destination(&self, labels: &Labels) -> Option<u64> {
        self.destinations.load().as_ref().and_then(|hash| hash(labels))
    }

    /// Returns the hash of the configuration file's bytes. A peer whose content differs reports this hash for the node,
    /// and takes a missing one for an equal configuration.
    pub fn text(&self) -> u64 {
        self.text.load(Ordering::Relaxed)
    }

    /// Returns the hash of the configuration's content, which ignores comments, spacing and values from the
    /// environment.
    pub fn content(&self) -> u64 {
        self.content.load(Ordering::Relaxed)
    }
}

impl Replica {
    /// Merges a silence, log entry or alert that a peer sent as `bytes`. It is not forwarded, because that peer sends
    /// it to all nodes itself. `is_in_group` says whether one of this node's groups still holds a given alert.
    ///
    /// # Errors
    /// `bytes` is not a valid record of this `kind`.
    pub fn merge(
        &self,
        kind: Kind,
        bytes: &[u8],
        now: Time,
        is_in_group: impl Fn(&Entry) -> bool,
    ) -> Result<Merged, SnapshotError> {
        let silence = |changed| if changed { Merged::Silence } else { Merged::Unchanged };
        match kind {
            Kind::Silence => self.silences.merge(bytes).map(silence),
            Kind::Log => self.nflog.merge(bytes).map(|key| key.map_or(Merged::Unchanged, Merged::Log)),
            Kind::Alert => self.merge_alert(bytes, now, is_in_group),
        }
    }

    fn merge_alert(
        &self,
        bytes: &[u8],
        now: Time,
        is_in_group: impl Fn(&Entry) -> bool,
    ) -> Result<Merged, SnapshotError> {
        let (alert, origin) = decode_shared(bytes)?;
        let own = self.alerts.get(alert.fingerprint());

        // Nodes garbage-collect resolved alerts at different times, and a peer's copy must not bring one back.
        if own.is_none() && shared_until(&alert) < now {
            return Ok(Merged::Unchanged);
        }

        let has_same_config =
            origin.text_hash == self.config_hash.text() || origin.content_hash == self.config_hash.content();
        let has_ended_before = |own: &Alert| own.explicit && !alert.explicit && own.firing_number < alert.firing_number;
        // A group that has yet to notify the end must learn of the next firing, or its "resolved" would be false.
        let is_new = || own.as_ref().is_none_or(|own| has_ended_before(&own.alert()) && !is_in_group(own));
        if !has_same_config && is_new() {
            return Ok(Merged::ConfigMismatch);
        }
        if origin.destination_hash.is_some() && is_new() && self.has_other_destination(&alert, origin) {
            return Ok(Merged::OtherDestination);
        }

        Ok(self.insert(alert, origin.only_on_disk, now))
    }

    /// Whether this node would send `alert` to somebody else than the peer that `origin` describes. If either hash is
    /// unknown, as with an unreadable file, the nodes count as equal, so that no alert is lost.
    fn has_other_destination(&self, alert: &Alert, origin: Origin) -> bool {
        let Some(theirs) = origin.destination_hash else { return false };
        self.config_hash.destination(&alert.labels).is_some_and(|own| own != theirs)
    }

    /// Merges a resolved alert from a peer, even if it ended too long ago for a normal merge. Use it only when a peer
    /// with the same configuration has yet to send the alert's "resolved" notification.
    ///
    /// # Errors
    /// `bytes` is not a valid record of an alert.
    pub fn merge_undelivered_end(&self, bytes: &[u8], now: Time) -> Result<Merged, SnapshotError> {
        let (alert, origin) = decode_shared(bytes)?;
        if self.has_other_destination(&alert, origin) {
            return Ok(Merged::OtherDestination);
        }

        Ok(self.insert(alert, origin.only_on_disk, now))
    }

    fn insert(&self, alert: Alert, only_on_disk: bool, now: Time) -> Merged {
        // A node whose clock is far ahead takes every post for a resolution.
        if alert.updated_at - now > CLOCK_WRONG {
            return Merged::Unchanged;
        }

        let merged =
            if only_on_disk { self.alerts.insert_only_on_disk(&alert, now) } else { self.alerts.insert(&alert, now) };
        match merged {
            Some((entry, change)) => Merged::Alert(entry, change, alert),
            None => Merged::UnusedAlert(alert),
        }
    }

    /// Encodes an alert for the peers. If its annotations are too large, the long ones are left out.
    #[must_use]
    pub fn share(&self, entry: &Entry) -> Vec<u8> {
        let mut alert = entry.alert();
        if alert.annotations.size() > SHARED_BYTES_MAX {
            alert.annotations =
                alert.annotations.iter().filter(|(_, value)| value.len() <= SHARED_VALUE_BYTES_MAX).collect();
        }

        let origin = Origin {
            text_hash: self.config_hash.text(),
            content_hash: self.config_hash.content(),
            only_on_disk: entry.source() == Source::Disk,
            destination_hash: self.config_hash.destination(&alert.labels),
        };
        encode_shared(&alert, origin)
    }

    /// Returns the digest of one `kind` of state: a summary of hashes that a peer compares with its own. It covers the
    /// unexpired silences, the unexpired log entries, or the firing and recently resolved alerts. `scope` selects how
    /// much of each log entry is hashed.
    #[must_use]
    pub fn digest(&self, kind: Kind, scope: Scope, now: Time) -> Digest {
        let Some(digests) = self.persister.outbox().digests() else { return Digest::default() };
        match (kind, scope) {
            (Kind::Silence, _) | (Kind::Log, Scope::Core) => digests.digest(kind, now),
            (Kind::Log, Scope::Kept) => {
                let entries = self.nflog.shared(now);
                Digest::of_hashes(
                    entries.iter().map(|(key, entry)| (key_hash(key), self.nflog.exchange_hash(entry, now))),
                )
            }
            (Kind::Alert, _) => digests.alerts_digest(&self.alerts, now),
        }
    }

    /// Returns how many silences, log entries and alerts are tracked for comparison with peers, expired ones included.
    #[must_use]
    pub fn digest_keys(&self) -> usize {
        self.persister.outbox().digests().map_or(0, |digests| digests.keys())
    }

    /// Returns the encoded silences, log entries or alerts that a peer may lack, according to `kind`. `theirs` is the
    /// summary of hashes that the peer sent for its own state. The iterator encodes each item only when it is reached.
    pub fn missing(&self, kind: Kind, scope: Scope, theirs: &Digest, now: Time) -> Missing<'_> {
        match kind {
            Kind::Silence => {
                let differs = self.digest(kind, scope, now).differs_from(theirs);
                let mut silences = self.silences.all();
                silences.retain(|silence| {
                    silence.expires_at > now && differs(Digest::hash(silence.id.as_str().as_bytes()))
                });
                Box::new(silences.into_iter().map(|silence| Silences::encode(&silence).into()))
            }
            Kind::Log => {
                let mut entries = self.nflog.shared(now);
                if !theirs.is_empty() {
                    let differs = self.digest(kind, scope, now).differs_from(theirs);
                    entries.retain(|(key, _)| differs(key_hash(key)));
                }

                let records = entries.into_iter().flat_map(|(key, entry)| Nflog::encode_in_parts(&key, &entry));
                Box::new(records.map(Bytes::from))
            }
            Kind::Alert => {
                let digests = self.persister.outbox().digests();
                let lacking =
                    digests.map(|digests| digests.alerts_lacking(&self.alerts, now, theirs)).unwrap_or_default();
                let entries = lacking.into_iter().filter_map(|key| self.alerts.get(Fingerprint(key)));
                Box::new(entries.map(|entry| self.share(&entry).into()))
            }
        }
    }
}

fn key_hash(key: &LogKey) -> u64 {
    Digest::hash(&Nflog::record_key(key))
}
