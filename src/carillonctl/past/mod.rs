//! The commands about what has happened: `why`, `report` and `replay`.

mod near_matches;
mod period;
pub(super) mod replay;
pub(super) mod report;
pub(super) mod why;
