//! Enforces the memory budget for alerts, `--alerts.max-memory`: counts the bytes that alerts and their groups use, and
//! picks the alerts to evict. Pure.
//!
//! The budget is shared among *destinations*, which are sets of receivers, and within a destination among alert names.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fmt,
    ops::RangeInclusive,
};

use xxhash_rust::xxh64::xxh64;

use crate::{
    alert::{Alert, Entry, Fingerprint, Labels, Posted, own::UNDELIVERED_ALERT, severity::Level},
    base::{memory_plan::MemoryPlan, shrink::shrink},
};

/// The estimated number of bytes that an alert takes in all tables of a node, apart from its texts.
const ALERT_BYTES: usize = 600;
/// An alert of at most this many bytes is protected from eviction if it is the only one with its `alertname`: it does
/// not give way to another name with the same receivers. Otherwise, in a storm of many names, each new alert would
/// evict the previous one before that was notified.
const SINGLE_BYTES_MAX: usize = 16 << 10;

/// Returns the estimated memory use of `alert` in bytes, which counts towards `--alerts.max-memory`.
pub(super) fn weight(alert: &Alert) -> usize {
    ALERT_BYTES + alert.labels.size() + alert.annotations.size() + alert.generator_url.len()
}

/// What the memory budget needs to know about an alert that is about to be added to the store.
#[derive(Clone, Copy, Debug)]
pub(super) struct IncomingAlert {
    pub name: NameId,
    bytes: usize,
    fires: bool,
    is_serious: bool,
}

impl IncomingAlert {
    pub fn posted(posted: &Posted<'_>, fires: bool) -> Self {
        let texts = posted.labels.iter().chain(&posted.annotations).map(|(name, value)| name.len() + value.len() + 2);
        let bytes = ALERT_BYTES + texts.sum::<usize>() + posted.generator_url.len();
        let severity = posted.labels.iter().find(|(name, _)| name == "severity").map(|(_, value)| &**value);

        IncomingAlert::of(posted.name(), bytes, fires, severity)
    }

    pub fn record(alert: &Alert, fires: bool) -> Self {
        IncomingAlert::of(alert.name(), weight(alert), fires, alert.labels.get("severity"))
    }

    fn of(name: &str, bytes: usize, fires: bool, severity: Option<&str>) -> Self {
        let is_serious = name == UNDELIVERED_ALERT || severity.is_some_and(|value| Level::of(value).is_serious());
        IncomingAlert { name: NameId::new(0, name), bytes, fires, is_serious }
    }
}

/// A function that routes an alert by its labels, and returns a hash of the resulting set of receivers. The memory
/// budget is shared among these sets.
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

/// Identifies the alerts that have the same `alertname` and the same destination, that is, set of receivers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct NameId {
    pub destination: u16,
    hash: u32,
}

impl NameId {
    fn new(destination: u16, name: &str) -> Self {
        NameId { destination, hash: (xxh64(name.as_bytes(), 0) >> 32) as u32 }
    }

    /// Returns a range of map keys that covers every alert name with the same set of receivers as `self`.
    pub fn neighbours(self) -> RangeInclusive<NameId> {
        NameId { hash: 0, ..self }..=NameId { hash: u32::MAX, ..self }
    }

    pub fn of(entry: &Entry) -> Self {
        NameId::new(entry.destination(), entry.name())
    }
}

/// The memory used by the alerts that are routed to one set of receivers.
#[derive(Debug, Default)]
struct Destination {
    bytes: usize,
    /// The alert names that are routed to one set of receivers, sorted to choose an alert to evict. Each element says
    /// whether the name may lose an alert to another name in this set, how many bytes its alerts use, and which name it
    /// is. The last element is the first to lose an alert.
    names: BTreeSet<(bool, usize, NameId)>,
}

#[derive(Debug, Default)]
struct NameUsage {
    bytes: usize,
    /// The alerts that share one `alertname` and one set of receivers, the newest last. The newest is evicted first,
    /// since it is the least likely to have been notified.
    alerts: Vec<Fingerprint>,
}

impl NameUsage {
    fn is_evictable(&self) -> bool {
        self.alerts.len() > 1 || self.bytes > SINGLE_BYTES_MAX
    }
}

/// Whether a new alert fits the memory budget: it is admitted, it is refused, or another alert has to be evicted first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Admission {
    Admit,
    /// There is no room for the new alert yet. The caller has to evict the alert with this fingerprint, and then ask
    /// the budget again.
    Evict(Fingerprint),
    Refuse,
}

#[derive(Debug)]
pub(super) struct Budget {
    pub limit: usize,
    used: usize,
    /// The memory in bytes that the dispatcher's alert groups use. It counts towards the same limit as the alerts.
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

    /// Returns the memory limit in bytes plus the share for serious alerts. When memory is full, that still lets in
    /// the first alert of a name if it is more severe than "warning", or reports an undelivered notification.
    fn hard_limit(&self) -> usize {
        self.limit.saturating_add(MemoryPlan { alerts: self.limit }.serious_alerts())
    }

    pub fn has_room(&self, new: IncomingAlert) -> bool {
        self.used().saturating_add(new.bytes) <= self.limit
    }

    /// Whether other alerts may be evicted to make room for `new`. That requires `new` to be firing, and to take at
    /// most a quarter of the memory budget.
    pub fn may_displace(&self, new: IncomingAlert) -> bool {
        new.fires && new.bytes <= self.limit / 4
    }

    pub fn admission(&self, new: IncomingAlert) -> Admission {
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

    /// Picks the alert to evict to make room for `new`, or returns `None` if no alert should give way. `own` is the
    /// memory already used by alerts with the name and the receivers of `new`.
    ///
    /// Alerts are accounted by their set of receivers. The largest set loses an alert if it uses at least twice the
    /// memory of the set of `new`. The margin keeps two sets from evicting each other in turn. Otherwise the same rule
    /// is applied to the alert names within the set of `new`.
    fn victim_for(&self, new: IncomingAlert, own: Option<&NameUsage>) -> Option<Fingerprint> {
        let home = self.destinations.get(&new.name.destination);
        let home_bytes = home.map_or(0, |home| home.bytes);
        if let Some(largest) = self.largest()
            && largest.bytes >= 2 * (home_bytes + new.bytes)
            && let Some(&(.., name)) = largest.names.last()
        {
            return self.newest_of(name);
        }

        let &(is_evictable, bytes, name) = home?.names.last()?;
        let should_evict = is_evictable && own.is_none_or(|own| bytes >= 2 * (own.bytes + new.bytes));
        if should_evict { self.newest_of(name) } else { None }
    }

    /// Returns the next alert to evict if memory use exceeds the limit by more than an eighth, and `None` otherwise.
    /// Such an excess arises when stored alerts grow or form new groups.
    pub fn excess(&self) -> Option<Fingerprint> {
        if self.used() <= self.hard_limit() {
            return None;
        }

        let &(.., name) = self.largest()?.names.last()?;
        self.newest_of(name)
    }

    /// Returns a sample alert of the `alertname` that is filling the memory budget. It first picks the set of receivers
    /// with the highest memory use, and then the largest name routed to that set. `None` if each name there has only
    /// one small alert.
    pub fn of_largest(&self) -> Option<Fingerprint> {
        let &(is_evictable, _, name) = self.largest()?.names.last()?;
        if is_evictable { self.newest_of(name) } else { None }
    }

    fn largest(&self) -> Option<&Destination> {
        self.destinations.values().max_by_key(|destination| destination.bytes)
    }

    /// Removes all alerts from the memory accounting, and returns their fingerprints. Among alerts with the same name,
    /// the newest comes last.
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

    /// Whether the alerts of `name` take less than an eighth of the budget, and so are not what has filled it.
    pub fn is_small(&self, name: NameId) -> bool {
        self.names.get(&name).is_none_or(|name| name.bytes < self.limit / 8)
    }

    pub fn remove(&mut self, name: NameId, alert: Fingerprint, bytes: usize) {
        // The alert's group is removed later. Until the groups are measured again, subtract the alert's share of their
        // size.
        self.groups -= self.groups / (self.used / bytes.max(1)).max(1);

        self.change(name, |name| {
            name.bytes = name.bytes.saturating_sub(bytes);
            if let Some(index) = name.alerts.iter().rposition(|other| *other == alert) {
                name.alerts.remove(index);
            }
        });
    }

    /// Removes from the memory accounting those alerts of `name` for which `stays` returns `false`. `bytes` is the
    /// total size of the removed alerts.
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

        destination.names.remove(&(name.is_evictable(), name.bytes, id));
        destination.bytes -= name.bytes;
        self.used -= name.bytes;

        change(name);
        if name.alerts.is_empty() {
            self.names.remove(&id);
            return;
        }

        self.used += name.bytes;
        destination.bytes += name.bytes;
        destination.names.insert((name.is_evictable(), name.bytes, id));
    }
}
