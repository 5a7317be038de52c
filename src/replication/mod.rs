//! The state that nodes replicate: silences, notification log entries and alerts.
//!
//! Each kind of record has an encoding, and a merge whose result does not depend on the order of arrival. Local changes
//! go to the outbox, which also keeps the digests current; records of peers go to [`Replica::merge`]. [`AlertKeeper`]
//! keeps alerts on disk. [`Pauses`] extends alerts that expired while the process was paused. This module knows nothing
//! of members, packets or timeouts.

mod keeper;
mod pauses;
mod wire;

use std::sync::Arc;

use bytes::Bytes;

pub use keeper::AlertKeeper;
pub use pauses::Pauses;
pub use wire::{decode_alert, encode_alert};

use crate::{
    alert::{Alert, Change, Entry, Fingerprint},
    alert_store::Alerts,
    clock::{Time, delta},
    cluster::Digest,
    nflog::{LogKey, Nflog},
    outbox::{IsGuess, Kind, OVER_SHARED},
    silence::Silences,
    storage::snapshot::SnapshotError,
};

/// The effect of merging a peer's record.
#[derive(Clone, Debug)]
pub enum Merged {
    /// Nothing changed.
    Known,
    /// A silence changed.
    Silence,
    /// The log entry with this key changed.
    Log(LogKey),
    /// An alert changed: inhibitor and dispatcher have to observe it.
    Alert(Arc<Entry>, Change),
}

/// The state of this node as peers see it.
pub struct Replica {
    pub silences: Arc<Silences>,
    pub nflog: Arc<Nflog>,
    pub alerts: Arc<Alerts>,
    pub keeper: AlertKeeper,
}

impl Replica {
    /// Merges a peer's record and persists any change. The record is not forwarded: its sender delivers it to all
    /// peers.
    ///
    /// # Errors
    /// The bytes are not a record of this kind.
    pub fn merge(&self, kind: Kind, bytes: &[u8], now: Time) -> Result<Merged, SnapshotError> {
        let silence = |changed| if changed { Merged::Silence } else { Merged::Known };
        match kind {
            Kind::Silence => self.silences.merge(bytes).map(silence),
            Kind::Log => self.nflog.merge(bytes).map(|key| key.map_or(Merged::Known, Merged::Log)),
            Kind::Alert => {
                let alert = decode_alert(bytes)?;
                if self.was_collected(&alert, now) {
                    return Ok(Merged::Known);
                }
                let Some((entry, change)) = self.alerts.insert(&alert, now) else { return Ok(Merged::Known) };
                self.keeper.persist_merged(&entry, change);
                Ok(Merged::Alert(entry, change))
            }
        }
    }

    /// Nodes collect resolved alerts at different times, and a peer's copy must not bring a collected one back.
    fn was_collected(&self, alert: &Alert, now: Time) -> bool {
        alert.ends_at.is_some_and(|end| end < now - delta(OVER_SHARED))
            && self.alerts.get(alert.fingerprint()).is_none()
    }

    /// The digest of unexpired silences, of unexpired log entries, or of firing and recently resolved alerts. Alerts
    /// that fire only because of a local grace period are left out.
    #[must_use]
    pub fn digest(&self, kind: Kind, now: Time, is_guess: IsGuess<'_>) -> Digest {
        let Some(held) = self.keeper.outbox().held() else { return Digest::default() };
        match kind {
            Kind::Silence | Kind::Log => held.digest(kind, now),
            Kind::Alert => held.alerts_digest(&self.alerts, now, is_guess),
        }
    }

    /// The records of a kind that the holder of `theirs` lacks, or may lack.
    #[must_use]
    pub fn missing(&self, kind: Kind, theirs: &Digest, now: Time, is_guess: IsGuess<'_>) -> Vec<Bytes> {
        match kind {
            Kind::Silence => {
                let differs = self.digest(kind, now, is_guess).differs_from(theirs);
                let silences = self.silences.all().into_iter().filter(|silence| silence.expires_at > now);
                let differing = silences.filter(|silence| differs(Digest::hash(silence.id.as_str().as_bytes())));
                differing.map(|silence| Silences::encode(&silence).into()).collect()
            }
            Kind::Log => {
                let differs = self.digest(kind, now, is_guess).differs_from(theirs);
                let entries = self.nflog.all().into_iter().filter(|(_, entry)| entry.expires_at > now);
                let differing = entries.filter(|(key, _)| differs(Digest::hash(&Nflog::record_key(key))));
                differing.map(|(key, entry)| Nflog::encode(&key, &entry).into()).collect()
            }
            Kind::Alert => {
                let Some(held) = self.keeper.outbox().held() else { return Vec::new() };
                let lacking = held.alerts_lacking(&self.alerts, now, is_guess, theirs);
                let entries = lacking.into_iter().filter_map(|key| self.alerts.get(Fingerprint(key)));
                entries.map(|entry| encode_alert(&entry.alert()).into()).collect()
            }
        }
    }
}
