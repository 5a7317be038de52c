//! Digests: hashes of this node's silences, log entries and alerts, which two nodes compare to find what the other
//! lacks. They are updated incrementally, so that a comparison costs the same however many records there are.
//!
//! Silences and log entries are hashed again at every change. Alerts are not hashed again for a repeated post that only
//! moves their end, because that is frequent and leaves the hash as it is. Instead an alert is rechecked when it would
//! expire.

use parking_lot::{Mutex, MutexGuard};

use super::{Kind, shared_until};
use crate::{
    alert::{Alert, Entry, Fingerprint, Source},
    base::clock::Time,
    cluster::{Digest, Tally},
    state::alert_store::Alerts,
};

/// Bounds the queue of changed alerts whose hashes, which nodes compare, have to be recomputed. The queue may be this
/// many items longer than the number of alerts. Beyond that it is dropped, and all alerts are hashed afresh.
const NOTED_MAX: usize = 4096;

// The states of an alert in its digest. All releases have to use the same numbers.
const EXPIRED: u64 = 0;
const FIRING: u64 = 1;
const ENDED: u64 = 2;
const ONLY_ON_DISK: u64 = 3;
const STATE_COUNT: u64 = 4;

/// The digests of this node's silences, log entries and alerts, which nodes compare to find differences.
#[derive(Debug, Default)]
pub(crate) struct Digests(Mutex<Tallies>);

#[derive(Debug, Default)]
struct Tallies {
    silences: Tally,
    log: Tally,
    /// The hash of each alert, from which the digest for comparison with peers is computed. `None` until that digest is
    /// first needed, and whenever all alerts have to be hashed afresh.
    alerts: Option<Tally>,
    /// The fingerprints of the alerts that have changed since they were last hashed. They are hashed again before the
    /// next comparison with a peer.
    noted: Vec<u64>,
}

impl Digests {
    fn tallies(&self) -> MutexGuard<'_, Tallies> {
        self.0.lock()
    }

    /// Adds a silence or log entry to the hashes that this node compares with its peers, or updates it there. `key`
    /// identifies the item, and `content` is the hash of its content. The item is no longer compared after `until`.
    pub fn set(&self, kind: Kind, key: &[u8], content: u64, until: Time) {
        let mut tallies = self.tallies();
        let Some(tally) = tallies.of(kind) else { return };
        tally.put(Digest::hash(key), Some(content), until.timestamp_millis());
    }

    pub fn remove(&self, kind: Kind, key: &[u8]) {
        if let Some(tally) = self.tallies().of(kind) {
            tally.remove(Digest::hash(key));
        }
    }

    /// Removes expired silences and log entries from the hashes that this node compares with its peers.
    pub fn expire(&self, now: Time) {
        let tallies = &mut *self.tallies();
        for tally in [&mut tallies.silences, &mut tallies.log] {
            for over in tally.take_due(now.timestamp_millis()) {
                tally.remove(over);
            }
        }
    }

    /// Notes that `alert` has changed or was removed, so that its hash is updated before this node next compares its
    /// alerts with a peer's.
    pub fn note(&self, alert: Fingerprint) {
        let mut tallies = self.tallies();
        let Some(known) = tallies.alerts.as_ref().map(Tally::len) else { return };

        tallies.noted.push(alert.0);
        if tallies.noted.len() > known + NOTED_MAX {
            tallies.alerts = None;
            tallies.noted = Vec::new();
        }
    }

    /// Returns a summary of the hashes of all silences or all log entries, according to `kind`. A peer compares it with
    /// its own to find differences. For alerts, use [`Digests::alerts_digest`].
    pub fn digest(&self, kind: Kind, now: Time) -> Digest {
        self.expire(now);
        self.tallies().of(kind).map(|tally| tally.digest()).unwrap_or_default()
    }

    /// Returns how many silences, log entries and alerts have a hash stored for comparison with peers, expired ones
    /// included.
    pub fn keys(&self) -> usize {
        let Tallies { silences, log, alerts, noted } = &*self.tallies();
        silences.len() + log.len() + alerts.as_ref().map_or(0, Tally::len) + noted.len()
    }

    /// Returns the digest of the alerts that are replicated: a summary of hashes that a peer compares with its own.
    pub fn alerts_digest(&self, alerts: &Alerts, now: Time) -> Digest {
        self.tallies().alerts_at(alerts, now).digest()
    }

    /// Returns the fingerprints of this node's alerts that a peer may lack. `theirs` is the summary of hashes that the
    /// peer sent for its own alerts.
    pub fn alerts_lacking(&self, alerts: &Alerts, now: Time, theirs: &Digest) -> Vec<u64> {
        let mut tallies = self.tallies();
        let tally = tallies.alerts_at(alerts, now);
        let differs = tally.digest().differs_from(theirs);
        tally.keys().filter(|key| differs(*key)).collect()
    }
}

impl Tallies {
    /// Returns the table of hashes for silences or for log entries, according to `kind`. `None` for alerts, whose table
    /// is brought up to date only when it is read.
    fn of(&mut self, kind: Kind) -> Option<&mut Tally> {
        match kind {
            Kind::Silence => Some(&mut self.silences),
            Kind::Log => Some(&mut self.log),
            Kind::Alert => None,
        }
    }

    fn alerts_at(&mut self, alerts: &Alerts, now: Time) -> &Tally {
        let mut tally = self.alerts.take().unwrap_or_else(|| {
            self.noted.clear();
            let mut tally = Tally::default();
            for entry in alerts.snapshot() {
                recount(&mut tally, &entry, now);
            }
            tally
        });

        let due = tally.take_due(now.timestamp_millis());
        for key in self.noted.drain(..).chain(due) {
            match alerts.get(Fingerprint(key)) {
                Some(entry) => recount(&mut tally, &entry, now),
                None => tally.remove(key),
            }
        }

        self.noted.shrink_to(NOTED_MAX);
        self.alerts.insert(tally)
    }
}

fn recount(tally: &mut Tally, entry: &Entry, now: Time) {
    let key = entry.fingerprint().0;
    let alert = entry.lock();
    let Alert { ends_at, firing_number, explicit, .. } = *alert;
    let shared_until = shared_until(&alert);
    drop(alert);

    let millis = |at: Time| at.timestamp_millis();
    let (state, recheck_at) = match ends_at {
        None => (FIRING, i64::MAX),
        Some(end) if end > now => (FIRING, millis(end)),
        Some(_) if shared_until < now => return tally.remove(key),
        Some(_) => (if explicit { ENDED } else { EXPIRED }, millis(shared_until).saturating_add(1)),
    };

    // An alert that is only known from disk hashes differently, so that a peer with a confirmed copy sends that copy.
    let state = if entry.source() == Source::Disk && !explicit { ONLY_ON_DISK } else { state };
    tally.put(key, Some(firing_number.saturating_mul(STATE_COUNT).saturating_add(state)), recheck_at);
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chrono::TimeDelta;

    use super::*;
    use crate::{alert::Labels, base::random::Random, state::alert_store::AlertsConfig};

    fn at(seconds: i64) -> Time {
        Time::UNIX_EPOCH + TimeDelta::seconds(seconds)
    }

    fn alert(name: u64, now: i64, ends_in: i64, firing_number: u64, random: &Random) -> Alert {
        let ends_at = (ends_in < 900).then(|| at(now + ends_in));
        Alert {
            labels: [("alertname", name.to_string().as_str())].into_iter().collect(),
            annotations: Labels::default(),
            generator_url: "".into(),
            starts_at: at(0),
            ends_at,
            updated_at: at(now),
            timeout: ends_at.is_some() && random.next_u64().is_multiple_of(4),
            firing_number,
            accepted_at: at(0),
            explicit: ends_in <= 0,
            zones: Default::default(),
            bounds: None,
        }
    }

    fn alerts() -> Alerts {
        Alerts::new(
            AlertsConfig {
                per_alertname_limit: 0,
                memory_max: usize::MAX,
                retention: std::time::Duration::from_secs(3600),
            },
            &crate::base::clock::Clock::system(),
        )
    }

    #[test]
    fn the_incremental_digest_of_alerts_equals_a_rebuilt_one() {
        for seed in 0..20 {
            let random = Random::seeded(seed);
            let alerts = alerts();
            let digests = Digests::default();
            let any = |below: u64| random.next_u64() % below;
            let mut firing_number = 1;

            for step in 0..400 {
                let now = step * 7;
                let length = i64::try_from(any(1000)).unwrap() - 100;
                firing_number += u64::from(any(50) == 0);
                if let Some((entry, _)) = alerts.insert(&alert(any(60), now, length, firing_number, &random), at(now)) {
                    digests.note(entry.fingerprint());
                }

                // A refresh moves the end without reporting a change.
                if let Some(entry) = alerts.get(alert(any(60), now, 1, 1, &random).fingerprint()) {
                    let mut alert = entry.lock();
                    if alert.ends_at.is_some_and(|end| end > at(now)) {
                        alert.ends_at = alert.ends_at.map(|end| end + TimeDelta::seconds(60));
                    }
                }

                if step % 90 == 0 {
                    for gone in alerts.gc(at(now), &|_| false) {
                        digests.note(gone);
                    }
                }
                if step % 3 == 0 {
                    let followed = digests.alerts_digest(&alerts, at(now));
                    assert_eq!(followed, Digests::default().alerts_digest(&alerts, at(now)), "seed {seed}, {now}");
                }
            }
        }
    }

    #[test]
    fn a_record_counts_until_its_time_is_up() {
        let digests = Digests::default();
        digests.set(Kind::Silence, b"a", 1, at(100));
        digests.set(Kind::Silence, b"b", 1, at(50));
        digests.set(Kind::Silence, b"a", 2, at(200));

        let alone = Digest::of_hashes([(Digest::hash(b"a"), 2)]);
        assert_ne!(digests.digest(Kind::Silence, at(49)), alone);
        assert_eq!(digests.digest(Kind::Silence, at(150)), alone);
        assert!(digests.digest(Kind::Silence, at(200)).is_empty() && digests.digest(Kind::Log, at(0)).is_empty());
    }

    #[test]
    fn too_many_changes_rebuild_the_digest() {
        let alerts = alerts();
        let digests = Digests::default();
        let random = Random::seeded(1);
        digests.alerts_digest(&alerts, at(0));

        let entries: Vec<Arc<Entry>> = (0..5000)
            .filter_map(|name| alerts.insert(&alert(name, 0, 500, 1, &random), at(0)).map(|(entry, _)| entry))
            .collect();
        for entry in &entries {
            digests.note(entry.fingerprint());
        }

        assert!(digests.tallies().alerts.is_none());
        assert_eq!(digests.alerts_lacking(&alerts, at(1), &Digest::default()).len(), 5000);
    }
}
