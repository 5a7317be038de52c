//! Decides whether an explicit resolution ends an alert, when several firings have the same firing number.
//!
//! Behind a load balancer a node may receive a new firing before the end of the old one, and take it for a refresh.
//! Only the posted `startsAt` distinguishes the two, because it depends neither on a node's clock nor on the order of
//! arrival. So an alert keeps the newest posted start, and the latest start that its resolution *covers*, that is,
//! applies to. If the newest start is the later of the two, the alert fires.

use chrono::TimeDelta;

use super::{Alert, Posted, firings};
use crate::base::{
    clock::Time,
    durations::{BACKDATED_MAX, SHORT_LIFETIME},
};

/// Extra times that are needed to merge two copies of an alert with the same firing number. A field is `None` if it has
/// its default value, so most alerts need no `Bounds` at all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bounds {
    /// The newest `startsAt` that was posted. The default is the alert's start.
    pub newest_start: Option<Time>,
    /// The latest `startsAt` to which the explicit resolution applies. By default it applies to every start before the
    /// end.
    pub ended_through: Option<Time>,
    /// For a resolved alert, the `endsAt` of its last firing post, or `Time::MAX_UTC` if that post had none. `None` if
    /// the alert was never posted as firing.
    pub fires_until: Option<Time>,
}

/// [`Bounds`] with the defaults filled in.
#[derive(Clone, Copy, Debug)]
pub(super) struct EffectiveBounds {
    pub newest_start: Time,
    /// The latest `startsAt` to which the explicit resolution applies, and the end that it gave. `None` if the alert
    /// was not resolved explicitly.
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

    /// Merges the bounds of two copies of an alert. An explicit resolution is kept only if it applies to the newest
    /// start.
    #[must_use]
    pub fn joined(self, other: Self) -> Self {
        let newest_start = self.newest_start.max(other.newest_start);
        EffectiveBounds {
            newest_start,
            ended: self.ended.max(other.ended).filter(|(through, _)| firings::covers(*through, newest_start)),
            fires_until: self.fires_until.max(other.fires_until),
        }
    }

    /// Sets the end and the bounds of `alert`. These bounds must belong to the same firing number as `alert`.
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

/// Returns the default for the latest start to which a resolution at `end` applies. A resolution ends every firing that
/// started before `end`, and the firing with `newest_start`, which the receiving node knew.
fn least_through(end: Time, newest_start: Time) -> Time {
    let before = end.checked_sub_signed(TimeDelta::nanoseconds(1)).unwrap_or(end);
    before.max(newest_start)
}

impl Alert {
    /// Makes decoded bounds consistent with the alert, so that merging it with itself changes nothing.
    pub fn normalize_bounds(&mut self) {
        if self.bounds.is_some() || self.ends_at == Some(Time::MAX_UTC) {
            let bounds = EffectiveBounds::of(self);
            bounds.joined(bounds).put_into(self);
        }
    }

    /// Resolves the alert explicitly at `end`. This is for a copy from a peer that has missed the resolution.
    pub fn end_at(&mut self, end: Time) {
        let bounds = EffectiveBounds::of(self);
        EffectiveBounds { ended: Some((least_through(end, bounds.newest_start), end)), ..bounds }.put_into(self);
    }

    /// Whether the alert was ever posted as firing under its current firing number.
    #[must_use]
    pub fn has_fired(&self) -> bool {
        !self.explicit || self.bounds.as_deref().is_some_and(|bounds| bounds.fires_until.is_some())
    }

    /// Returns the end that the last firing post gave, even if the alert was resolved since. `None` if the alert was
    /// never posted as firing under its current firing number.
    #[must_use]
    pub fn fires_until(&self) -> Option<Time> {
        EffectiveBounds::of(self).fires_until
    }

    /// Returns the newest `startsAt` that was posted under the current firing number.
    #[must_use]
    pub fn newest_start(&self) -> Time {
        self.bounds.as_deref().and_then(|bounds| bounds.newest_start).unwrap_or(self.starts_at)
    }
}

impl Posted<'_> {
    /// Returns the post's start. A start that was filled in by default is capped at `now`.
    fn own_start(&self, now: Time) -> Time {
        if self.start_given { self.starts_at } else { self.starts_at.min(now) }
    }

    /// Returns the bounds of a new firing that begins with this post.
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

    /// Returns the bounds of `alert` after this firing post, which keeps the firing number and moves the end to `end`.
    pub(super) fn bounds_after_firing(&self, alert: &Alert, end: Time) -> EffectiveBounds {
        let newest_start =
            if self.start_given { alert.newest_start().max(self.starts_at) } else { alert.newest_start() };
        EffectiveBounds { newest_start, ended: None, fires_until: Some(end) }
    }

    /// Returns the bounds of `alert` after this post has resolved it at `end`.
    ///
    /// As on a single Alertmanager, a resolution ends whatever was posted before it, to any node. That matters because
    /// a script may give the time of each post as the start, and backdate its end. A repeated resolution does not apply
    /// to any further starts.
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
