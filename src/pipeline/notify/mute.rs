//! The stages that mute alerts, in their order: inhibition, active time, mute time, silence. They depend only on labels
//! and time, so they treat resolved alerts like firing ones. An acknowledgement mutes an alert only while it fires.

use std::{collections::BTreeMap, hash::Hasher as _, sync::Arc};

use crate::{
    alert::{Fingerprint, Labels, timeinterval::TimeInterval},
    base::{clock::Time, metrics::Metrics},
    config::model::Route,
    pipeline::inhibit::Inhibitor,
    state::silence::{SilenceId, Silences},
};

/// The stage that muted an alert; label `reason` of `alertmanager_notifications_suppressed_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suppression {
    Inhibition,
    ActiveTimeInterval,
    MuteTimeInterval,
    Silence,
}

impl Suppression {
    const ALL: [Suppression; 4] =
        [Suppression::Inhibition, Suppression::ActiveTimeInterval, Suppression::MuteTimeInterval, Suppression::Silence];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Suppression::Inhibition => "inhibition",
            Suppression::ActiveTimeInterval => "active_time_interval",
            Suppression::MuteTimeInterval => "mute_time_interval",
            Suppression::Silence => "silence",
        }
    }
}

/// What mutes an alert.
#[derive(Clone, Debug, PartialEq)]
pub enum Mute {
    Inhibited {
        source: Fingerprint,
        /// Index in the list of rules.
        rule: usize,
    },
    /// Its route is muted, by this stage.
    Interval(Suppression),
    /// By id. With their start, if all are acknowledgements.
    Silenced(Vec<SilenceId>, Option<Time>),
}

impl Mute {
    #[must_use]
    pub fn stage(&self) -> Suppression {
        match self {
            Mute::Inhibited { .. } => Suppression::Inhibition,
            Mute::Interval(stage) => *stage,
            Mute::Silenced(..) => Suppression::Silence,
        }
    }

    /// A hash of the cause.
    fn mark(&self) -> u64 {
        match self {
            Mute::Inhibited { source, rule } => source.0.wrapping_add(*rule as u64),
            Mute::Interval(stage) => *stage as u64,
            Mute::Silenced(ids, _) => {
                let mut hash = xxhash_rust::xxh64::Xxh64::new(0);
                for id in ids {
                    hash.write(id.as_str().as_bytes());
                }
                hash.finish()
            }
        }
    }
}

/// The time intervals of one route, by name. They are not inherited.
#[derive(Clone, Debug, Default)]
pub struct Intervals {
    active: Vec<(Arc<str>, Arc<TimeInterval>)>,
    mute: Vec<(Arc<str>, Arc<TimeInterval>)>,
}

impl Intervals {
    #[must_use]
    pub fn of(route: &Route, known: &BTreeMap<String, Arc<TimeInterval>>) -> Self {
        // Every name was checked when the configuration was loaded.
        let found = |names: &[String]| {
            names
                .iter()
                .filter_map(|name| known.get(name).map(|interval| (Arc::from(name.as_str()), interval.clone())))
                .collect()
        };
        Intervals { active: found(&route.active_time_intervals), mute: found(&route.mute_time_intervals) }
    }

    /// What mutes the route at this moment: the stage, and the names of the intervals to blame. Outside all of
    /// its active intervals a route is muted by all of them.
    #[must_use]
    pub fn muting(&self, at: Time) -> Option<(Suppression, Vec<Arc<str>>)> {
        let names = |intervals: &[(Arc<str>, Arc<TimeInterval>)], wanted: &dyn Fn(&TimeInterval) -> bool| {
            intervals.iter().filter(|(_, i)| wanted(i)).map(|(name, _)| name.clone()).collect::<Vec<_>>()
        };

        let is_active = self.active.is_empty() || self.active.iter().any(|(_, interval)| interval.contains(at));
        if !is_active {
            return Some((Suppression::ActiveTimeInterval, names(&self.active, &|_| true)));
        }

        let muting = names(&self.mute, &|interval| interval.contains(at));
        if muting.is_empty() { None } else { Some((Suppression::MuteTimeInterval, muting)) }
    }
}

/// The stages at one moment, for the alerts of one group.
pub struct MuteStages<'a> {
    pub inhibitor: &'a Inhibitor,
    pub silences: &'a Silences,
    /// What mutes the route, from [`Intervals::muting`].
    pub interval: Option<Suppression>,
    pub now: Time,
}

impl MuteStages<'_> {
    /// The first stage that mutes the alert.
    #[must_use]
    pub fn mute(&self, fingerprint: Fingerprint, labels: &Labels) -> Option<Mute> {
        if let Some((source, rule)) = self.inhibitor.inhibited_by(labels, self.now) {
            return Some(Mute::Inhibited { source, rule });
        }
        if let Some(stage) = self.interval {
            return Some(Mute::Interval(stage));
        }

        let (silences, acknowledged_at) = self.silences.silencing(fingerprint, labels, self.now);
        (!silences.is_empty()).then_some(Mute::Silenced(silences, acknowledged_at))
    }
}

/// The alerts muted in one flush.
#[derive(Clone, Copy, Debug, Default)]
pub struct Suppressed {
    /// By stage.
    counts: [u64; 4],
    marks: u64,
}

impl Suppressed {
    pub fn add(&mut self, by: &Mute) {
        self.counts[by.stage() as usize] += 1;
        self.marks = self.marks.rotate_left(5) ^ by.mark();
    }

    /// Whether `stage` has muted an alert.
    #[must_use]
    pub fn has(&self, stage: Suppression) -> bool {
        self.counts[stage as usize] > 0
    }

    /// A hash of the causes, in order.
    #[must_use]
    pub fn marks(&self) -> u64 {
        self.marks
    }

    /// Adds them to the counter; a series appears on its first use.
    pub fn count(&self, metrics: &Metrics) {
        for (stage, count) in Suppression::ALL.into_iter().zip(self.counts) {
            if count > 0 {
                metrics.notifications_suppressed_total.with_label_values(&[stage.as_str()]).inc_by(count);
            }
        }
    }
}
