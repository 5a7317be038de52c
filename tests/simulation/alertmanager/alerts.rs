//! Alertmanager's alerts: in memory only, merged where their times overlap.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use xxhash_rust::xxh64::xxh64;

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
    is_timeout: bool,
}

#[derive(Default)]
pub struct Alerts {
    by_hash: BTreeMap<u64, Alert>,
    posts: u64,
    ends: BTreeSet<(Arc<Labels>, Wall)>,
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
        new.came_at = self.by_hash.get(&new.hash).filter(|old| old.ends_at > now).map_or(now, |old| old.came_at);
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

    pub fn collect(&mut self, now: Wall) {
        self.by_hash.retain(|_, alert| alert.ends_at > now);
    }

    pub fn inhibit(&self, target: &Labels, rules: &[Inhibition], now: Wall) -> bool {
        let firing = || self.by_hash.values().filter(|source| source.ends_at > now);
        let mut rules = rules.iter().filter(|rule| all_match(&rule.target, target));
        rules.any(|rule| firing().any(|source| rule.applies(&source.labels, target)))
    }
}
