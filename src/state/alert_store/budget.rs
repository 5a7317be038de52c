//! `--alerts.max-memory`: what alerts and their groups take, and which gives way when that is too much. Pure.
//!
//! The budget is shared among destinations, which are sets of receivers, and within a destination among alert names.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fmt,
    ops::RangeInclusive,
};

use xxhash_rust::xxh64::xxh64;

use crate::{
    alert::{Alert, Entry, Fingerprint, Labels, Posted, own::UNDELIVERED_ALERT, severity::Level},
    base::shrink::shrink,
};

/// What an alert takes beside its texts, in all tables of a node.
const ALERT_BYTES: usize = 600;
/// A name with one alert gives way only if it is larger. Otherwise, in a storm of names, each would push out the one
/// before it, and none would last until its notification.
const SINGLE_BYTES_MAX: usize = 16 << 10;

/// The bytes that an alert counts for.
pub(super) fn weight(alert: &Alert) -> usize {
    ALERT_BYTES + alert.labels.size() + alert.annotations.size() + alert.generator_url.len()
}

/// An alert that is not in the store yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Newcomer {
    pub name: NameId,
    bytes: usize,
    fires: bool,
    is_serious: bool,
}

impl Newcomer {
    pub fn posted(posted: &Posted<'_>, fires: bool) -> Self {
        let texts = posted.labels.iter().chain(&posted.annotations).map(|(name, value)| name.len() + value.len() + 2);
        let bytes = ALERT_BYTES + texts.sum::<usize>() + posted.generator_url.len();
        let severity = posted.labels.iter().find(|(name, _)| name == "severity").map(|(_, value)| &**value);

        Newcomer::of(posted.name(), bytes, fires, severity)
    }

    pub fn record(alert: &Alert, fires: bool) -> Self {
        Newcomer::of(alert.name(), weight(alert), fires, alert.labels.get("severity"))
    }

    fn of(name: &str, bytes: usize, fires: bool, severity: Option<&str>) -> Self {
        let is_serious = name == UNDELIVERED_ALERT || severity.is_some_and(|value| Level::of(value).is_serious());
        Newcomer { name: NameId::new(0, name), bytes, fires, is_serious }
    }
}

/// Gives alerts with the same receivers the same number.
pub struct Routing(Box<dyn Fn(&Labels) -> u64 + Send + Sync>);

impl Routing {
    pub fn new(hash: impl Fn(&Labels) -> u64 + Send + Sync + 'static) -> Self {
        Routing(Box::new(hash))
    }

    pub(super) fn destination(&self, labels: &Labels) -> u16 {
        ((self.0)(labels) >> 48) as u16
    }
}

impl fmt::Debug for Routing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Routing")
    }
}

/// An alert name at one destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct NameId {
    pub destination: u16,
    hash: u32,
}

impl NameId {
    fn new(destination: u16, name: &str) -> Self {
        NameId { destination, hash: (xxh64(name.as_bytes(), 0) >> 32) as u32 }
    }

    /// All names of its destination.
    pub fn neighbours(self) -> RangeInclusive<NameId> {
        NameId { hash: 0, ..self }..=NameId { hash: u32::MAX, ..self }
    }

    pub fn of(entry: &Entry) -> Self {
        NameId::new(entry.destination(), entry.name())
    }
}

#[derive(Debug, Default)]
struct Destination {
    bytes: usize,
    /// Its names by whether they may give way to another of its names, and then by their bytes.
    names: BTreeSet<(bool, usize, NameId)>,
}

#[derive(Debug, Default)]
struct NameUsage {
    bytes: usize,
    /// The newest last. It goes first, since it is the least likely to have been notified.
    alerts: Vec<Fingerprint>,
}

impl NameUsage {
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
    pub limit: usize,
    used: usize,
    /// What the dispatcher's groups take.
    pub groups: usize,
    names: HashMap<NameId, NameUsage>,
    destinations: BTreeMap<u16, Destination>,
}

impl Budget {
    pub fn new(limit: usize) -> Self {
        Budget { limit, used: 0, groups: 0, names: HashMap::new(), destinations: BTreeMap::new() }
    }

    pub fn used(&self) -> usize {
        self.used + self.groups
    }

    pub fn is_nearly_full(&self) -> bool {
        self.used() > self.limit / 4 * 3
    }

    /// The limit with the reserve for critical and high alerts.
    fn hard_limit(&self) -> usize {
        self.limit.saturating_add(self.limit / 8)
    }

    pub fn has_room(&self, new: Newcomer) -> bool {
        self.used().saturating_add(new.bytes) <= self.limit
    }

    /// Whether any alert may have to give way to it.
    pub fn may_displace(&self, new: Newcomer) -> bool {
        new.fires && new.bytes <= self.limit / 4
    }

    pub fn admission(&self, new: Newcomer) -> Admission {
        if self.has_room(new) {
            return Admission::Admit;
        }
        if !self.may_displace(new) {
            return Admission::Refuse;
        }

        let own = self.names.get(&new.name);
        if let Some(alert) = self.victim_for(new, own) {
            return Admission::Evict(alert);
        }

        let may_use_reserve = new.is_serious && own.is_none();
        let needed = self.used().saturating_add(new.bytes);
        if may_use_reserve && needed <= self.hard_limit() { Admission::Admit } else { Admission::Refuse }
    }

    /// The alert that gives way to a newcomer whose name takes `own` already.
    ///
    /// The largest destination gives way to one that is less than half its size, so that two never take turns.
    /// Otherwise the same holds for the names of the newcomer's own destination.
    fn victim_for(&self, new: Newcomer, own: Option<&NameUsage>) -> Option<Fingerprint> {
        let home = self.destinations.get(&new.name.destination);
        let home_bytes = home.map_or(0, |home| home.bytes);
        if let Some(largest) = self.largest()
            && largest.bytes >= 2 * (home_bytes + new.bytes)
            && let Some(&(.., name)) = largest.names.last()
        {
            return self.newest_of(name);
        }

        let &(may_give_way, bytes, name) = home?.names.last()?;
        let gives_way = may_give_way && own.is_none_or(|own| bytes >= 2 * (own.bytes + new.bytes));
        if gives_way { self.newest_of(name) } else { None }
    }

    /// The alert to remove if known alerts have grown, or have made groups, beyond the reserve.
    pub fn excess(&self) -> Option<Fingerprint> {
        if self.used() <= self.hard_limit() {
            return None;
        }

        let &(.., name) = self.largest()?.names.last()?;
        self.newest_of(name)
    }

    /// An alert of the name that takes the most room, unless all are small.
    pub fn of_largest(&self) -> Option<Fingerprint> {
        let &(may_give_way, _, name) = self.largest()?.names.last()?;
        if may_give_way { self.newest_of(name) } else { None }
    }

    fn largest(&self) -> Option<&Destination> {
        self.destinations.values().max_by_key(|destination| destination.bytes)
    }

    /// Removes all alerts and returns them, the newest of each name last.
    pub fn take_all(&mut self) -> Vec<Fingerprint> {
        let old = std::mem::replace(self, Budget { groups: self.groups, ..Budget::new(self.limit) });
        old.names.into_values().flat_map(|name| name.alerts).collect()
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

    /// Whether the name takes less than an eighth of the budget, so that it is not what has filled it.
    pub fn is_small(&self, name: NameId) -> bool {
        self.names.get(&name).is_none_or(|name| name.bytes < self.limit / 8)
    }

    pub fn remove(&mut self, name: NameId, alert: Fingerprint, bytes: usize) {
        // Its group leaves later. Until it is counted again, the alert takes its share of all groups with it.
        self.groups -= self.groups / (self.used / bytes.max(1)).max(1);

        self.change(name, |name| {
            name.bytes = name.bytes.saturating_sub(bytes);
            if let Some(place) = name.alerts.iter().rposition(|other| *other == alert) {
                name.alerts.remove(place);
            }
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

    fn change(&mut self, id: NameId, change: impl FnOnce(&mut NameUsage)) {
        let name = self.names.entry(id).or_default();
        let destination = self.destinations.entry(id.destination).or_default();

        destination.names.remove(&(name.may_give_way(), name.bytes, id));
        destination.bytes -= name.bytes;
        self.used -= name.bytes;

        change(name);
        if name.alerts.is_empty() {
            self.names.remove(&id);
            return;
        }

        self.used += name.bytes;
        destination.bytes += name.bytes;
        destination.names.insert((name.may_give_way(), name.bytes, id));
    }
}
