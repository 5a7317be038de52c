//! Times, in milliseconds since second 0 of a [`Site`](crate::stories::site::Site), and stretches of them.

use std::fmt;

use carillon::{
    base::clock::Time,
    go::text::{format_api_time, parse_time},
};
use chrono::TimeDelta;
use serde_json::Value;

use crate::stories::site::moment;

pub type Ms = i64;
pub const SECOND: Ms = 1000;
pub const MINUTE: Ms = 60 * SECOND;

pub fn of_time(time: Time) -> Ms {
    (time - moment(0)).num_milliseconds()
}

pub fn written(at: Ms) -> String {
    format_api_time(moment(0) + TimeDelta::milliseconds(at))
}

pub fn read(time: &Value) -> Option<Ms> {
    parse_time(time.as_str()?).ok().map(of_time)
}

/// It includes both ends, and is empty if they are in the wrong order.
#[derive(Clone, Copy)]
pub struct Span {
    pub from: Ms,
    pub until: Ms,
}

impl Span {
    pub const EMPTY: Span = Span::new(0, -1000 * MINUTE);

    pub const ALL: Span = Span::new(-1000 * MINUTE, 1000 * MINUTE);

    pub const fn new(from: Ms, until: Ms) -> Span {
        Span { from, until }
    }

    pub fn at(at: Ms) -> Span {
        Span::new(at, at)
    }

    pub fn length(self) -> Ms {
        self.until - self.from
    }

    pub fn widened(self, by: Ms) -> Span {
        Span::new(self.from - by, self.until + by)
    }

    pub fn within(self, other: Span) -> Span {
        Span::new(self.from.max(other.from), self.until.min(other.until))
    }

    pub fn has(self, at: Ms) -> bool {
        self.from <= at && at <= self.until
    }

    pub fn has_all_of(self, other: Span) -> bool {
        self.has(other.from) && self.has(other.until)
    }

    pub fn meets(self, other: Span) -> bool {
        self.within(other).length() >= 0
    }

    /// The length of the longest part that none of `others` covers.
    pub fn longest_hole(self, others: impl Iterator<Item = Span>) -> Ms {
        let mut others = Vec::from_iter(others.filter(|other| other.meets(self)));
        others.sort_by_key(|other| other.from);

        let (mut longest, mut reached) = (0, self.from);
        for other in others {
            longest = longest.max(other.from - reached);
            reached = reached.max(other.until);
        }
        longest.max(self.until - reached)
    }
}

impl fmt::Debug for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..{}", self.from, self.until)
    }
}
