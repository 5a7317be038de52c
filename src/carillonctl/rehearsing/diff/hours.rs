//! Works out when time intervals let a route notify. Time is sampled at each minute of the coming week, and at each
//! quarter hour of the year after it.

use std::{cell::RefCell, collections::HashMap, rc::Rc};

use chrono::{DurationRound as _, TimeDelta};

use crate::{
    alert::timeinterval::TimeInterval,
    base::clock::Time,
    config::{Config, Route},
    pipeline::notify::mute::Intervals,
};

const WEEK: usize = 7 * 24 * 60;
const MOMENTS: usize = WEEK + 366 * 24 * 4;

/// For each sampled moment of the coming year, whether a route's time intervals let it notify.
type Open = Rc<[bool]>;

pub struct Hours<'c> {
    config: &'c Config,
    start: Time,
    /// A cache of the times at which routes may notify, keyed by the names of a route's mute and active time intervals.
    known: RefCell<HashMap<[Vec<String>; 2], Open>>,
}

/// A summary of the times at which one configuration notifies and the other does not.
pub struct Gap {
    pub first: Time,
    pub minutes_in_week: usize,
    pub is_total: bool,
}

impl<'c> Hours<'c> {
    pub fn new(config: &'c Config, now: Time) -> Self {
        Hours { config, start: now.duration_trunc(TimeDelta::hours(1)).unwrap_or(now), known: RefCell::default() }
    }

    /// Returns when each of `routes` may notify, or `None` if one of them has no time intervals and so may always
    /// notify.
    pub fn open(&self, routes: &[&Route]) -> Option<Vec<Open>> {
        routes.iter().map(|route| self.of_route(route)).collect()
    }

    /// Whether the time intervals of `route` ever let it notify.
    pub fn is_ever_open(&self, route: &Route) -> bool {
        self.of_route(route).is_none_or(|open| open.contains(&true))
    }

    fn of_route(&self, route: &Route) -> Option<Open> {
        if route.mute_time_intervals.is_empty() && route.active_time_intervals.is_empty() {
            return None;
        }

        let names = [route.mute_time_intervals.clone(), route.active_time_intervals.clone()];
        let intervals = Intervals::of(route, &self.config.time_intervals);
        let start = self.start;
        let all = || (0..MOMENTS).map(|index| intervals.muting(moment(start, index)).is_none()).collect();
        Some(Rc::clone(self.known.borrow_mut().entry(names).or_insert_with(all)))
    }

    /// Summarises the times at which one of the routes `before` may notify, but none of the routes `after`. Returns
    /// `None` if there are no such times. Both arguments say when each route may notify, and `None` there means always.
    pub fn gap(&self, before: Option<&[Open]>, after: Option<&[Open]>) -> Option<Gap> {
        // If a route in `after` may always notify, there is no gap.
        let after = after?;

        let is_open = |routes: &[Open], at: usize| routes.iter().any(|open| open[at]);
        let was_open = |at: usize| before.is_none_or(|routes| is_open(routes, at));
        let lost = || (0..MOMENTS).filter(|at| was_open(*at) && !is_open(after, *at));

        Some(Gap {
            first: moment(self.start, lost().next()?),
            minutes_in_week: lost().take_while(|at| *at < WEEK).count(),
            is_total: (0..MOMENTS).all(|at| !is_open(after, at)),
        })
    }
}

fn moment(start: Time, index: usize) -> Time {
    let minutes = index.min(WEEK) + index.saturating_sub(WEEK) * 15;
    start + TimeDelta::minutes(i64::try_from(minutes).unwrap_or_default())
}

/// Returns the mute time intervals and the active time intervals of `route`.
pub fn intervals_of<'c>(config: &'c Config, route: &Route) -> [Vec<&'c TimeInterval>; 2] {
    let named =
        |names: &Vec<String>| names.iter().filter_map(|name| Some(&**config.time_intervals.get(name)?)).collect();
    [&route.mute_time_intervals, &route.active_time_intervals].map(named)
}
