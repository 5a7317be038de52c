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
    is_timeout: bool,
}

impl Alert {
    /// Whether it is over although no sender has said so.
    pub(super) fn has_expired(&self, now: Wall) -> bool {
        self.posted_at < self.ends_at && self.ends_at <= now
    }
}

/// A source of inhibitions from before a restart.
struct Stored {
    alert: Alert,
    is_event: bool,
    inhibits_until: Wall,
}

#[derive(Default)]
pub struct Alerts {
    by_hash: BTreeMap<u64, Alert>,
    posts: u64,
    ends: BTreeSet<(Arc<Labels>, Wall)>,
    stored: BTreeMap<u64, Stored>,
    /// The alerts that fired before the last restart, and that no sender has resolved since.
    known: BTreeSet<Arc<Labels>>,
}

impl Alerts {
    /// The alert after the post; `None` if that is invalid.
    pub fn put(&mut self, post: &Post, now: Wall, resolve_timeout: Ms) -> Option<Alert> {
        let pairs = post.labels.iter().flat_map(|(name, value)| [name.as_bytes(), b"\xff", value.as_bytes(), b"\xff"]);
        self.posts += 1;
        let mut new = Alert {
            labels: Arc::clone(&post.labels),
            note: post.note,
            hash: xxh64(&pairs.collect::<Vec<_>>().concat(), 0),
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
        let overlaps =
            |old: &&Alert| [new.starts_at, new.ends_at].iter().any(|at| old.starts_at < *at && *at < old.ends_at);
        if let Some(old) = self.by_hash.get(&new.hash).filter(overlaps) {
            new.starts_at = new.starts_at.min(old.starts_at);
            let keeps_later_end = if new.ends_at <= now { old.ends_at <= now } else { !old.is_timeout };
            if keeps_later_end {
                new.ends_at = new.ends_at.max(old.ends_at);
            }
        }
        let stored = self.stored.remove(&new.hash).map(|stored| stored.alert);
        // A sender that repeats its posts may say that an expired alert has fired all along.
        let repeats = |old: &Alert| stored.is_some() || old.came_at < old.posted_at;
        let goes_on =
            |old: &&Alert| old.ends_at > now || (old.has_expired(now) && new.starts_at < old.ends_at && repeats(old));
        new.came_at = self.by_hash.get(&new.hash).or(stored.as_ref()).filter(goes_on).map_or(now, |old| old.came_at);
        if new.ends_at <= now {
            self.known.remove(&new.labels);
        }
        self.by_hash.insert(new.hash, new.clone());
        Some(new)
    }

    /// Whether the post is a resolution that has come before.
    pub fn repeats_end(&mut self, post: &Post, now: Wall) -> bool {
        post.ends_at.is_some_and(|end| end <= now && !self.ends.insert((Arc::clone(&post.labels), end)))
    }

    pub fn all(&self) -> Vec<Alert> {
        self.by_hash.values().cloned().collect()
    }

    /// The process ends.
    pub fn note_firing(&mut self, now: Wall) {
        self.known
            .extend(self.by_hash.values().filter(|alert| alert.ends_at > now).map(|alert| Arc::clone(&alert.labels)));
    }

    /// Forgets all alerts, but for what the switches keep of them as sources of inhibitions.
    pub fn restart(&mut self, differences: Differences, are_from_scripts: bool, now: Wall) {
        let stored = std::mem::take(&mut self.stored).into_values().map(|stored| stored.alert);
        let all = stored.chain(std::mem::take(&mut self.by_hash).into_values());
        for alert in all.filter(|alert| alert.posted_at < alert.ends_at) {
            let is_event = differences.has(Difference::EventsLast)
                && are_from_scripts
                && alert.came_at == alert.posted_at
                && now < alert.ends_at;
            let grace = ((alert.ends_at - alert.posted_at) / 2).clamp(10_000, 120_000);
            let inhibits_until = if is_event {
                alert.ends_at
            } else if differences.has(Difference::GraceInhibits) {
                now + grace
            } else {
                now
            };
            self.stored.insert(alert.hash, Stored { alert, is_event, inhibits_until });
        }
    }

    pub fn collect(&mut self, now: Wall, keeps: impl Fn(u64) -> bool) {
        self.by_hash.retain(|hash, alert| alert.ends_at > now || keeps(*hash));
    }

    pub fn inhibit(&self, target: &Labels, rules: &[Inhibition], now: Wall) -> bool {
        let reaches =
            |source: &&Stored| now < source.inhibits_until && (source.is_event || self.known.contains(target));
        let stored = || self.stored.values().filter(reaches).map(|source| &source.alert);
        let firing = || self.by_hash.values().filter(|source| source.ends_at > now).chain(stored());
        let mut rules = rules.iter().filter(|rule| all_match(&rule.target, target));
        rules.any(|rule| firing().any(|source| rule.applies(&source.labels, target)))
    }
}
