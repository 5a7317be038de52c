//! Decides whether a posted resolution ends an alert, or belongs to an earlier firing of it that the node could not
//! tell apart.
//!
//! Behind a load balancer a node may receive a new firing before the end of the old one, and take it for a repeated
//! post. Only the posted `startsAt` distinguishes the two, because it depends neither on a node's clock nor on the
//! order of arrival. So an alert keeps two times: the newest posted start, and the latest start to which its resolution
//! applies. If the newest start is the later of the two, the alert fires.

use chrono::TimeDelta;

use super::{Alert, Posted, firings};
use crate::base::{
    clock::Time,
    durations::{BACKDATED_MAX, SHORT_LIFETIME},
};

/// Extra timestamps of an alert, which decide whether it is firing or resolved when two nodes' copies are merged. A
/// field is `None` if it has its default value, so most alerts need no `Bounds` at all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bounds {
    /// The newest `startsAt` that was posted for the alert. `None` if it equals the alert's `starts_at`.
    pub newest_start: Option<Time>,
    /// Says which firings a posted resolution ends: those with a `startsAt` up to this time. A copy of the alert with a
    /// later start is a new firing. `None` stands for the default, which includes every start before the alert's end.
    pub ended_through: Option<Time>,
    /// For a resolved alert, the `endsAt` of its last firing post, or `Time::MAX_UTC` if that post had none. `None` if
    /// the alert was never posted as firing.
    pub fires_until: Option<Time>,
}

/// The timestamps that decide whether a merged alert is firing or resolved. They are those of [`Bounds`], with the
/// defaults filled in from the alert.
#[derive(Clone, Copy, Debug)]
pub(super) struct EffectiveBounds {
    pub newest_start: Time,
    /// The alert's posted resolution as two times, or `None` if no post resolved it. The first says what it ends: every
    /// firing that started up to then. The second is its `endsAt`.
    pub ended: Option<(Time, Time)>,
    pub fires_until: Option<Time>,
}

impl EffectiveBounds {
    pub fn of(alert: &Alert) -> Self {
        let bounds = alert.bounds.as_deref().copied().unwrap_or_default();
        let newest_start = bounds.newest_start.unwrap_or(alert.starts_at);
        let end = alert.ends_at.unwrap_or(Time::MAX_UTC);

        if alert.explicit {
            let through = bounds.ended_through.unwrap_or_else(|| least_through(end, newest_start));
            EffectiveBounds { newest_start, ended: Some((through, end)), fires_until: bounds.fires_until }
        } else {
            EffectiveBounds { newest_start, ended: None, fires_until: Some(end) }
        }
    }

    /// Merges the start and end times of two copies of an alert. A resolution is dropped if either copy has a newer
    /// start than the resolution applies to, because the alert has then fired again.
    #[must_use]
    pub fn joined(self, other: Self) -> Self {
        let newest_start = self.newest_start.max(other.newest_start);
        EffectiveBounds {
            newest_start,
            ended: self.ended.max(other.ended).filter(|(through, _)| firings::covers(*through, newest_start)),
            fires_until: self.fires_until.max(other.fires_until),
        }
    }

    /// Writes these times into `alert`, which sets its end and whether it counts as resolved by a post. They must come
    /// from a copy of the alert with the same `firing_number`.
    pub fn put_into(self, alert: &mut Alert) {
        alert.explicit = self.ended.is_some();
        let end = self.ended.map(|(_, end)| end).or(self.fires_until);
        alert.ends_at = end.filter(|end| *end != Time::MAX_UTC);

        let through = self.ended.filter(|(through, end)| *through != least_through(*end, self.newest_start));
        let bounds = Bounds {
            newest_start: (self.newest_start != alert.starts_at).then_some(self.newest_start),
            ended_through: through.map(|(through, _)| through),
            fires_until: if alert.explicit { self.fires_until } else { None },
        };
        if alert.bounds.as_deref().copied().unwrap_or_default() != bounds {
            alert.bounds = Bounds::boxed(bounds);
        }
    }
}

impl Bounds {
    /// Boxes `bounds`, or returns `None` if all fields have their default values.
    #[must_use]
    pub fn boxed(bounds: Bounds) -> Option<Box<Self>> {
        (bounds != Bounds::default()).then(|| Box::new(bounds))
    }
}

/// Decides which firings of an alert a resolution ends by default, and returns the latest `startsAt` among them. A
/// resolution with the `endsAt` `end` ends every firing that started before `end`. It also ends the one with
/// `newest_start`, the newest `startsAt` that this node has seen.
fn least_through(end: Time, newest_start: Time) -> Time {
    let before = end.checked_sub_signed(TimeDelta::nanoseconds(1)).unwrap_or(end);
    before.max(newest_start)
}

impl Alert {
    /// Makes the extra timestamps (`bounds`) of a decoded alert consistent with its other fields, so that merging the
    /// alert with itself changes nothing.
    pub fn normalize_bounds(&mut self) {
        if self.bounds.is_some() || self.ends_at == Some(Time::MAX_UTC) {
            let bounds = EffectiveBounds::of(self);
            bounds.joined(bounds).put_into(self);
        }
    }

    /// Marks the alert as resolved at `end`, as if by a post. This corrects a firing copy from a peer that has missed
    /// the resolution.
    pub fn end_at(&mut self, end: Time) {
        let bounds = EffectiveBounds::of(self);
        EffectiveBounds { ended: Some((least_through(end, bounds.newest_start), end)), ..bounds }.put_into(self);
    }

    /// Whether the alert's current occurrence was ever posted as firing. It is `false` if only its resolution was
    /// posted.
    #[must_use]
    pub fn has_fired(&self) -> bool {
        !self.explicit || self.bounds.as_deref().is_some_and(|bounds| bounds.fires_until.is_some())
    }

    /// Returns the `endsAt` of the last post in which the alert was firing, even if it was resolved since. `None` if
    /// the alert's current occurrence was only ever posted as resolved.
    #[must_use]
    pub fn fires_until(&self) -> Option<Time> {
        EffectiveBounds::of(self).fires_until
    }

    /// Returns the newest `startsAt` that was posted for the alert's current firing. It can be later than `starts_at`,
    /// which keeps the earliest.
    #[must_use]
    pub fn newest_start(&self) -> Time {
        self.bounds.as_deref().and_then(|bounds| bounds.newest_start).unwrap_or(self.starts_at)
    }
}

impl Posted<'_> {
    /// Returns the `startsAt` of the posted alert. If the client gave none, the default is used, but no later than
    /// `now`.
    fn own_start(&self, now: Time) -> Time {
        if self.start_given { self.starts_at } else { self.starts_at.min(now) }
    }

    /// Returns the start and end times to store for an alert whose current firing begins with this post. Nodes use
    /// these times to decide whether the alert fires when they merge their copies.
    pub(super) fn initial_bounds(&self, now: Time) -> EffectiveBounds {
        let newest_start = self.own_start(now);
        let is_over = self.ends_at <= now;
        let through = least_through(self.ends_at, newest_start).max(self.starts_at);

        EffectiveBounds {
            newest_start,
            ended: is_over.then_some((through, self.ends_at)),
            fires_until: (!is_over).then_some(self.ends_at),
        }
    }

    /// Returns the start and end times to store for `alert` after this post, which keeps it firing until `end`. Nodes
    /// use these times to decide whether the alert fires when they merge their copies.
    pub(super) fn bounds_after_firing(&self, alert: &Alert, end: Time) -> EffectiveBounds {
        let newest_start =
            if self.start_given { alert.newest_start().max(self.starts_at) } else { alert.newest_start() };
        EffectiveBounds { newest_start, ended: None, fires_until: Some(end) }
    }

    /// Returns the start and end times to store for `alert` after this post, which resolves it at `end`. Nodes use
    /// these times to decide whether the alert fires when they merge their copies.
    ///
    /// As on a single Alertmanager, a resolution ends whatever was posted before it, to any node. That matters because
    /// a script may give the time of each post as the start, and backdate its end. Repeating a resolution does not make
    /// it end later posts too.
    pub(super) fn bounds_after_end(&self, alert: &Alert, end: Time, now: Time) -> EffectiveBounds {
        let known = EffectiveBounds::of(alert);
        let newest_start = self.bounds_after_firing(alert, end).newest_start;

        let is_last_word = alert.starts_at < newest_start
            || now - end < BACKDATED_MAX
            || known.fires_until > now.checked_add_signed(SHORT_LIFETIME / 2);
        let covered = known.ended.map_or(if is_last_word { now } else { newest_start }, |(through, _)| through);
        let through = least_through(end, newest_start).max(covered).max(self.starts_at);

        EffectiveBounds { newest_start, ended: Some((through, end)), fires_until: known.fires_until }
    }
}
