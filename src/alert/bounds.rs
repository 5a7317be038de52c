//! Decides which firings within one period an explicit end applies to.
//!
//! Behind a load balancer a node may receive a new firing before the end of the old one, and take it for a refresh.
//! Only the sender's `startsAt` distinguishes the two, because it depends neither on a node's clock nor on the order of
//! arrival. So a record keeps the newest such start and the latest start that its end covers. The later of them wins.

use chrono::TimeDelta;

use super::{Alert, Posted, firings};
use crate::base::{
    clock::Time,
    durations::{DATED_BACK_MAX, SHORT_LIFE},
};

/// Extra times needed to merge records of one period. Each is stored only if it differs from its default, so most
/// alerts have none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bounds {
    /// The newest start that a sender gave. Default: the alert's start.
    pub newest_start: Option<Time>,
    /// The latest start that the explicit end covers. Default: every start before the end.
    pub ended_through: Option<Time>,
    /// For an ended alert, the `endsAt` of its last firing post; `Time::MAX_UTC` if it had none.
    pub fires_until: Option<Time>,
}

/// [`Bounds`] with the defaults filled in.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reach {
    pub newest_start: Time,
    /// The latest start that the explicit end covers, and the end itself.
    pub ended: Option<(Time, Time)>,
    pub fires_until: Option<Time>,
}

impl Reach {
    pub fn of(alert: &Alert) -> Self {
        let bounds = alert.bounds.as_deref().copied().unwrap_or_default();
        let newest_start = bounds.newest_start.unwrap_or(alert.starts_at);
        let end = alert.ends_at.unwrap_or(Time::MAX_UTC);

        if alert.explicit {
            let through = bounds.ended_through.unwrap_or_else(|| least_through(end, newest_start));
            Reach { newest_start, ended: Some((through, end)), fires_until: bounds.fires_until }
        } else {
            Reach { newest_start, ended: None, fires_until: Some(end) }
        }
    }

    /// Merges two bounds. The end survives only if it covers the newest start.
    #[must_use]
    pub fn joined(self, other: Self) -> Self {
        let newest_start = self.newest_start.max(other.newest_start);
        Reach {
            newest_start,
            ended: self.ended.max(other.ended).filter(|(through, _)| firings::covers(*through, newest_start)),
            fires_until: self.fires_until.max(other.fires_until),
        }
    }

    /// Sets the alert's end and bounds. They must belong to its period.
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
    #[must_use]
    pub fn boxed(bounds: Bounds) -> Option<Box<Self>> {
        (bounds != Bounds::default()).then(|| Box::new(bounds))
    }
}

/// An end covers every firing that started before it, and the newest one known to the node that received it.
fn least_through(end: Time, newest_start: Time) -> Time {
    let before = end.checked_sub_signed(TimeDelta::nanoseconds(1)).unwrap_or(end);
    before.max(newest_start)
}

impl Alert {
    /// Makes decoded bounds consistent with the alert, so that merging it with itself changes nothing.
    pub fn normalize_bounds(&mut self) {
        if self.bounds.is_some() || self.ends_at == Some(Time::MAX_UTC) {
            let reach = Reach::of(self);
            reach.joined(reach).put_into(self);
        }
    }

    /// Applies an explicit end that the source of this record did not know.
    pub fn end_at(&mut self, end: Time) {
        let reach = Reach::of(self);
        Reach { ended: Some((least_through(end, reach.newest_start), end)), ..reach }.put_into(self);
    }

    /// Whether this period was ever posted as firing.
    #[must_use]
    pub fn has_fired(&self) -> bool {
        !self.explicit || self.bounds.as_deref().is_some_and(|bounds| bounds.fires_until.is_some())
    }

    /// Until when this period would fire by its last firing post; `None` if it never fired.
    #[must_use]
    pub fn fires_until(&self) -> Option<Time> {
        Reach::of(self).fires_until
    }

    /// The newest start that a sender gave in this period.
    #[must_use]
    pub fn newest_start(&self) -> Time {
        self.bounds.as_deref().and_then(|bounds| bounds.newest_start).unwrap_or(self.starts_at)
    }
}

impl Posted<'_> {
    /// The sender's start. A defaulted start is capped at `now`.
    fn own_start(&self, now: Time) -> Time {
        if self.start_given { self.starts_at } else { self.starts_at.min(now) }
    }

    /// The bounds of a period that begins with this post.
    pub(super) fn reach(&self, now: Time) -> Reach {
        let newest_start = self.own_start(now);
        let is_over = self.ends_at <= now;
        let through = least_through(self.ends_at, newest_start).max(self.starts_at);

        Reach {
            newest_start,
            ended: is_over.then_some((through, self.ends_at)),
            fires_until: (!is_over).then_some(self.ends_at),
        }
    }

    /// The bounds of the alert after this firing post, which belongs to its period and leaves it with this end.
    pub(super) fn reach_of_firing(&self, alert: &Alert, end: Time) -> Reach {
        let newest_start =
            if self.start_given { alert.newest_start().max(self.starts_at) } else { alert.newest_start() };
        Reach { newest_start, ended: None, fires_until: Some(end) }
    }

    /// The same for a resolution. As on one Alertmanager, it ends whatever was posted before it, to any node: a sender
    /// may give the time of each post as the start, and date its end back. Its repetitions cover nothing more.
    pub(super) fn reach_of_end(&self, alert: &Alert, end: Time, now: Time) -> Reach {
        let known = Reach::of(alert);
        let newest_start = self.reach_of_firing(alert, end).newest_start;

        let is_last_word = alert.starts_at < newest_start
            || now - end < DATED_BACK_MAX
            || known.fires_until > now.checked_add_signed(SHORT_LIFE / 2);
        let covered = known.ended.map_or(if is_last_word { now } else { newest_start }, |(through, _)| through);
        let through = least_through(end, newest_start).max(covered).max(self.starts_at);

        Reach { newest_start, ended: Some((through, end)), fires_until: known.fires_until }
    }
}
