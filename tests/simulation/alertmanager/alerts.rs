//! Alertmanager's alerts: in memory only, merged where their times overlap.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use xxhash_rust::xxh64::xxh64;

use super::{Difference, Differences};
use crate::{
    process::Wall,
    routing::{Inhibition, Labels, all_match},
    scenario::Ms,
};

/// For [`Difference::EndsPassSilences`]: how long an alert that has only expired stays behind a silence.
const EXPIRY_HELD_FOR: Wall = 15 * 60_000;
/// For [`Difference::WaitsForLackingAlert`]: within this time after a start, senders have posted all their alerts.
const ALL_POSTED_WITHIN: Wall = 2 * 60_000;

/// An alert as a sender posts it.
#[derive(Clone)]
pub struct Post {
    pub labels: Arc<Labels>,
    /// The only annotation: the sender's number of this firing.
    pub note: usize,
    pub starts_at: Option<Wall>,
    pub ends_at: Option<Wall>,
}

#[derive(Clone)]
pub struct Alert {
    pub labels: Arc<Labels>,
    pub note: usize,
    /// The name in the notification log.
    pub(super) hash: u64,
    pub(super) starts_at: Wall,
    pub(super) ends_at: Wall,
    /// When this firing was first posted.
    pub(super) came_at: Wall,
    /// Counts the posts; stands for `updatedAt`.
    pub(super) version: u64,
    /// When it was last posted.
    posted_at: Wall,
    /// The sender gave no end, so it comes from `resolve_timeout`.
    is_timeout: bool,
}

impl Alert {
    /// Whether it is over although no sender has said so.
    pub(super) fn has_expired(&self, now: Wall) -> bool {
        self.posted_at < self.ends_at && self.ends_at <= now
    }

    /// Whether it is over so surely that [`Difference::EndsPassSilences`] applies.
    pub(super) fn is_surely_over(&self, now: Wall) -> bool {
        let held_for = if self.has_expired(now) { EXPIRY_HELD_FOR } else { 0 };
        self.ends_at + held_for <= now
    }

    /// Whether it starts or ends within the older one.
    fn overlaps(&self, old: &Alert) -> bool {
        let is_within = |at: Wall| old.starts_at < at && at < old.ends_at;
        is_within(self.starts_at) || is_within(self.ends_at)
    }

    fn merge_times(&mut self, old: &Alert, now: Wall) {
        self.starts_at = self.starts_at.min(old.starts_at);

        let keeps_later_end = if self.ends_at <= now { old.ends_at <= now } else { !old.is_timeout };
        if keeps_later_end {
            self.ends_at = self.ends_at.max(old.ends_at);
        }
    }

    /// Whether it is the same firing as the older one.
    fn continues(&self, old: &Alert, is_from_before_restart: bool, now: Wall) -> bool {
        if old.ends_at > now {
            return true;
        }

        // A sender that repeats its posts may say that an expired alert has fired all along.
        let sender_repeats = is_from_before_restart || old.came_at < old.posted_at;
        old.has_expired(now) && self.starts_at < old.ends_at && sender_repeats
    }
}

fn hash_of(labels: &Labels) -> u64 {
    let pairs = labels.iter().flat_map(|(name, value)| [name.as_bytes(), b"\xff", value.as_bytes(), b"\xff"]);
    xxh64(&pairs.collect::<Vec<_>>().concat(), 0)
}

/// A source of inhibitions from before a restart.
struct Stored {
    alert: Alert,
    inhibits_until: Wall,
}

#[derive(Default)]
pub struct Alerts {
    by_hash: BTreeMap<u64, Alert>,
    posts: u64,
    /// The resolutions that were posted, each with its end.
    ends: BTreeSet<(Arc<Labels>, Wall)>,
    stored: BTreeMap<u64, Stored>,
    /// The alerts that fired before the last restart, and that no sender has resolved since.
    known: BTreeSet<Arc<Labels>>,
    started_at: Wall,
    /// All alerts from before the last restart, which Carillon has on its disk.
    on_disk: BTreeSet<u64>,
}

impl Alerts {
    pub fn new(started_at: Wall) -> Self {
        Alerts { started_at, ..Alerts::default() }
    }

    /// Whether the alert is in no group and not on disk, but may still be posted after the start.
    pub fn may_lack(&self, hash: u64, now: Wall) -> bool {
        now < self.started_at + ALL_POSTED_WITHIN && !self.by_hash.contains_key(&hash) && !self.on_disk.contains(&hash)
    }

    /// The alert after the post; `None` if that is invalid.
    pub fn put(&mut self, post: &Post, now: Wall, resolve_timeout: Ms) -> Option<Alert> {
        self.posts += 1;
        let mut new = Alert {
            labels: Arc::clone(&post.labels),
            note: post.note,
            hash: hash_of(&post.labels),
            starts_at: post.starts_at.or(post.ends_at).unwrap_or(now),
            ends_at: post.ends_at.unwrap_or(now + resolve_timeout.cast_signed()),
            came_at: now,
            posted_at: now,
            version: self.posts,
            is_timeout: post.ends_at.is_none(),
        };
        if new.ends_at < new.starts_at {
            return None;
        }

        if let Some(old) = self.by_hash.get(&new.hash)
            && new.overlaps(old)
        {
            new.merge_times(old, now);
        }

        let stored = self.stored.remove(&new.hash).map(|stored| stored.alert);
        if let Some(old) = self.by_hash.get(&new.hash).or(stored.as_ref())
            && new.continues(old, stored.is_some(), now)
        {
            new.came_at = old.came_at;
        }

        if new.ends_at <= now {
            self.known.remove(&new.labels);
        }
        self.by_hash.insert(new.hash, new.clone());
        Some(new)
    }

    /// Notes a resolution. Returns whether the post is one that has come before.
    pub fn repeats_end(&mut self, post: &Post, now: Wall) -> bool {
        let Some(end) = post.ends_at.filter(|end| *end <= now) else {
            return false;
        };

        let is_new = self.ends.insert((Arc::clone(&post.labels), end));
        !is_new
    }

    pub fn all(&self) -> Vec<Alert> {
        self.by_hash.values().cloned().collect()
    }

    /// Remembers which alerts fire when the process ends.
    pub fn note_firing(&mut self, now: Wall) {
        let firing = self.by_hash.values().filter(|alert| alert.ends_at > now);
        self.known.extend(firing.map(|alert| Arc::clone(&alert.labels)));
    }

    /// Forgets all alerts, but for what the switches keep of them as sources of inhibitions.
    pub fn restart(&mut self, differences: Differences, are_from_scripts: bool, now: Wall) {
        self.started_at = now;
        self.on_disk.extend(self.by_hash.keys());

        let stored = std::mem::take(&mut self.stored).into_values().map(|stored| stored.alert);
        let all = stored.chain(std::mem::take(&mut self.by_hash).into_values());
        let unresolved = all.filter(|alert| alert.posted_at < alert.ends_at);

        for alert in unresolved {
            let is_posted_once_by_script = are_from_scripts && alert.came_at == alert.posted_at;
            let is_event = is_posted_once_by_script && now < alert.ends_at;

            let grace = if is_event {
                ((alert.ends_at - now) / 2).min(10_000)
            } else {
                ((alert.ends_at - alert.posted_at) / 2).clamp(10_000, 120_000)
            };
            let inhibits_until = if differences.has(Difference::GraceInhibits) { now + grace } else { now };
            self.stored.insert(alert.hash, Stored { alert, inhibits_until });
        }
    }

    pub fn collect(&mut self, now: Wall, keeps: impl Fn(u64) -> bool) {
        self.by_hash.retain(|hash, alert| alert.ends_at > now || keeps(*hash));
    }

    /// Whether some alert inhibits the target.
    pub fn inhibit(&self, target: &Labels, rules: &[Inhibition], now: Wall) -> bool {
        let mut rules = rules.iter().filter(|rule| all_match(&rule.target, target));
        rules.any(|rule| self.sources_for(target, now).any(|source| rule.applies(&source.labels, target)))
    }

    /// The alerts that fire, and those from before a restart that still count for this target.
    fn sources_for(&self, target: &Labels, now: Wall) -> impl Iterator<Item = &Alert> {
        let firing = self.by_hash.values().filter(move |source| source.ends_at > now);
        let stored =
            self.stored.values().filter(move |source| now < source.inhibits_until && self.known.contains(target));
        firing.chain(stored.map(|source| &source.alert))
    }
}
