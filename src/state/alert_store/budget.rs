//! `--alerts.max-memory`: what alerts and their groups take, and which alert name gives way when that is too much. Pure.

use std::collections::{BTreeSet, HashMap};

use xxhash_rust::xxh64::xxh64;

use crate::{
    alert::{Alert, Fingerprint, Posted},
    base::shrink::shrink,
};

/// What an alert takes beside its texts, in all tables of a node.
const ALERT_BYTES: usize = 600;
/// A name with one alert gives way only if it is larger. Otherwise, in a storm of names, each would push out the one
/// before it, and none would last until its notification.
const SINGLE_BYTES_MAX: usize = 16 << 10;
/// The values of `severity` for which the first alert of a name may use the reserve.
const CRITICAL: [&str; 4] = ["critical", "page", "error", "fatal"];

/// The bytes that an alert counts for.
pub(super) fn weight(alert: &Alert) -> usize {
    ALERT_BYTES + alert.labels.size() + alert.annotations.size() + alert.generator_url.len()
}

/// An alert that is not in the store yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Newcomer {
    name: NameId,
    bytes: usize,
    fires: bool,
    is_critical: bool,
}

impl Newcomer {
    pub fn posted(posted: &Posted<'_>, fires: bool) -> Self {
        let texts = posted.labels.iter().chain(&posted.annotations).map(|(name, value)| name.len() + value.len() + 2);
        let severity = posted.labels.iter().find(|(name, _)| name == "severity").map(|(_, value)| &**value);
        Newcomer::of(posted.name(), ALERT_BYTES + texts.sum::<usize>() + posted.generator_url.len(), fires, severity)
    }

    pub fn record(alert: &Alert, fires: bool) -> Self {
        Newcomer::of(alert.name(), weight(alert), fires, alert.labels.get("severity"))
    }

    fn of(name: &str, bytes: usize, fires: bool, severity: Option<&str>) -> Self {
        let is_critical = severity.is_some_and(|value| CRITICAL.iter().any(|known| value.eq_ignore_ascii_case(known)));
        Newcomer { name: NameId::of(name), bytes, fires, is_critical }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct NameId(u64);

impl NameId {
    pub fn of(name: &str) -> Self {
        NameId(xxh64(name.as_bytes(), 0))
    }
}

#[derive(Debug, Default)]
struct Name {
    bytes: usize,
    /// The newest last. It goes first, since it is the least likely to have been notified.
    alerts: Vec<Fingerprint>,
}

impl Name {
    fn may_give_way(&self) -> bool {
        self.alerts.len() > 1 || self.bytes > SINGLE_BYTES_MAX
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Admission {
    Admit,
    /// Remove this alert, and ask again.
    Evict(Fingerprint),
    Refuse,
}

#[derive(Debug)]
pub(super) struct Budget {
    limit: usize,
    used: usize,
    /// What the dispatcher's groups take.
    pub groups: usize,
    names: HashMap<NameId, Name>,
    /// The names that may give way, by their bytes.
    by_size: BTreeSet<(usize, NameId)>,
}

impl Budget {
    pub fn new(limit: usize) -> Self {
        Budget { limit, used: 0, groups: 0, names: HashMap::new(), by_size: BTreeSet::new() }
    }

    pub fn used(&self) -> usize {
        self.used + self.groups
    }

    pub fn is_nearly_full(&self) -> bool {
        self.used() > self.limit / 4 * 3
    }

    /// The limit with the reserve for critical alerts.
    fn hard_limit(&self) -> usize {
        self.limit.saturating_add(self.limit / 8)
    }

    /// The largest name gives way to one that is less than half its size, so that two names never take turns.
    pub fn admission(&self, new: Newcomer) -> Admission {
        let needed = self.used().saturating_add(new.bytes);
        if needed <= self.limit {
            return Admission::Admit;
        }
        if !new.fires || new.bytes > self.limit / 4 {
            return Admission::Refuse;
        }
        let own = self.names.get(&new.name);
        let gives_way = |(bytes, _): &&(usize, NameId)| own.is_none_or(|own| *bytes >= 2 * (own.bytes + new.bytes));
        match self.by_size.last().filter(gives_way).and_then(|(_, name)| self.newest_of(*name)) {
            Some(alert) => Admission::Evict(alert),
            None if new.is_critical && own.is_none() && needed <= self.hard_limit() => Admission::Admit,
            None => Admission::Refuse,
        }
    }

    /// The alert to remove if known alerts have grown, or have made groups, beyond the reserve.
    pub fn excess(&self) -> Option<Fingerprint> {
        if self.used() <= self.hard_limit() {
            return None;
        }
        let name = self.by_size.last().map(|(_, name)| name).or_else(|| self.names.keys().next())?;
        self.newest_of(*name)
    }

    /// An alert of the name that takes the most room, unless all are small.
    pub fn of_largest(&self) -> Option<Fingerprint> {
        self.newest_of(self.by_size.last()?.1)
    }

    fn newest_of(&self, name: NameId) -> Option<Fingerprint> {
        self.names.get(&name)?.alerts.last().copied()
    }

    pub fn add(&mut self, name: NameId, alert: Fingerprint, bytes: usize) {
        self.change(name, |name| {
            name.bytes += bytes;
            if name.alerts.is_empty() {
                name.alerts.reserve_exact(1);
            }
            name.alerts.push(alert);
        });
    }

    pub fn resize(&mut self, name: NameId, from: usize, to: usize) {
        self.change(name, |name| name.bytes = (name.bytes + to).saturating_sub(from));
    }

    /// Removes the newest alert of the name.
    pub fn pop(&mut self, name: NameId, bytes: usize) {
        // Its group leaves later. Until it is counted again, the alert takes its share of all groups with it.
        self.groups -= self.groups / (self.used / bytes.max(1)).max(1);
        self.change(name, |name| {
            name.bytes = name.bytes.saturating_sub(bytes);
            name.alerts.pop();
        });
    }

    /// Removes the alerts of the name that `stays` rejects, which have `bytes` together.
    pub fn retain(&mut self, name: NameId, bytes: usize, stays: impl Fn(&Fingerprint) -> bool) {
        self.change(name, |name| {
            name.bytes = name.bytes.saturating_sub(bytes);
            name.alerts.retain(stays);
            name.alerts.shrink_to(2 * name.alerts.len());
        });
        shrink!(self.names);
    }

    fn change(&mut self, id: NameId, change: impl FnOnce(&mut Name)) {
        let name = self.names.entry(id).or_default();
        self.by_size.remove(&(name.bytes, id));
        self.used -= name.bytes;
        change(name);
        if name.alerts.is_empty() {
            self.names.remove(&id);
            return;
        }
        self.used += name.bytes;
        if name.may_give_way() {
            self.by_size.insert((name.bytes, id));
        }
    }
}
