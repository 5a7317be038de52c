//! Carillon's deliberate differences, as switches of the model. With none the model is Alertmanager, and with all it is
//! Carillon's specification.

use std::collections::{BTreeMap, BTreeSet};

use super::Alert;
use crate::process::Wall;

/// One switch. [`ROWS`] and [`RARE_ROWS`] name the row of the manual that explains it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
pub enum Difference {
    NewFiring,
    ReminderAfterSilence,
    ResolvedAfterMute,
    EndOnce,
    RepeatOnTime,
    ReloadKeepsTimers,
    CurrentContent,
    ShortBackOff,
    Retry429,
    StartsOver,
    NewAlertWhileMuted,
    GraceInhibits,
    NoSecondPage,
    HeldEnds,
    OwnTimes,
    LostLog,
    EndsPassSilences,
    SilencedEndIsDue,
    WaitsForLackingAlert,
}

/// Each switch with the subject of its row in docs/differences.md.
pub const ROWS: [(Difference, &str); 11] = [
    (Difference::NewFiring, "alert fires again, and the receiver was not notified of its end"),
    (Difference::ReminderAfterSilence, "alert still fires when its silence ends"),
    (Difference::ResolvedAfterMute, "notified alert resolves while muted"),
    (Difference::EndsPassSilences, "notified alert resolves while silenced"),
    (Difference::EndOnce, "a resolution is posted again, or another integration of the receiver fails"),
    (Difference::RepeatOnTime, "`repeat_interval` that is a multiple of `group_interval`"),
    (Difference::ReloadKeepsTimers, "reload"),
    (Difference::CurrentContent, "retries"),
    (Difference::ShortBackOff, "wait between retries"),
    (Difference::Retry429, "status 429"),
    (Difference::StartsOver, "all alerts of a group are over, and only some integrations have delivered that"),
];

/// The same for the switches that calm random lives hardly meet. The last four are allowances of `mirror::between`.
pub const RARE_ROWS: [(Difference, &str); 8] = [
    (Difference::SilencedEndIsDue, "notified alert resolves while silenced"),
    (
        Difference::WaitsForLackingAlert,
        "a group's last alert ends just after a start, and another notified alert is missing",
    ),
    (Difference::NewAlertWhileMuted, "an alert joins a group during its retries, after a time interval has begun"),
    (Difference::GraceInhibits, "inhibition after a restart"),
    (Difference::NoSecondPage, "notified alert is posted with a new start after a restart"),
    (Difference::HeldEnds, "alert expires, and a post may have been missed"),
    (Difference::OwnTimes, "flush times after all nodes were down"),
    (Difference::LostLog, "an old end is repeated after all disks were lost"),
];

/// The switches that are on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Differences(u32);

impl Differences {
    pub const NONE: Self = Differences(0);
    /// Carillon with its default flags.
    pub const ALL: Self = Differences(u32::MAX);

    pub fn has(self, difference: Difference) -> bool {
        self.0 & (1 << difference as u32) != 0
    }

    pub const fn without(self, difference: Difference) -> Self {
        Differences(self.0 & !(1 << difference as u32))
    }
}

/// What the switches remember of one group and integration, beyond its last message. Alerts are named by their hashes.
#[derive(Default)]
pub struct Notified {
    /// The alerts that the receiver got last as firing, each with the time.
    pub open: BTreeMap<u64, Wall>,
    /// A flush has seen these alerts resolved since the receiver got them as firing, each with its time.
    pub ended: BTreeMap<u64, Wall>,
    /// The flush at which each alert last left the group.
    pub swept: BTreeMap<u64, Wall>,
    /// The alerts that the receiver got last as resolved, each with the time at which that firing came.
    pub ends: BTreeMap<u64, Wall>,
    /// The new firings that are not delivered yet, each with the time of the flush that found it.
    pub undelivered: BTreeSet<(Wall, u64)>,
}

impl Notified {
    /// Whether the receiver got the alert last as firing.
    pub fn is_open(&self, alert: &Alert) -> bool {
        self.open.contains_key(&alert.hash)
    }

    /// Whether the receiver has got the end of this firing.
    pub fn has_end_of(&self, alert: &Alert) -> bool {
        self.ends.get(&alert.hash) == Some(&alert.came_at)
    }

    /// Whether this firing came after an end that a flush has seen.
    pub fn is_after_end(&self, alert: &Alert) -> bool {
        self.ended.get(&alert.hash).is_some_and(|at| *at <= alert.came_at)
    }
}

#[test]
fn each_switch_has_its_row_in_the_manual() {
    let page = concat!(
        include_str!("../../../docs/differences.md"),
        include_str!("../../../docs/reference/small-differences.md")
    );
    for (difference, subject) in ROWS.into_iter().chain(RARE_ROWS) {
        assert!(page.contains(&format!("\n| {subject} |")), "{difference:?}");
    }
}
