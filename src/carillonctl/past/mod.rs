//! The commands about past alerts and notifications: `why`, `timeline`, `report` and `replay`.

mod near_matches;
mod period;
pub(super) mod replay;
pub(super) mod report;
pub(super) mod timeline;
pub(super) mod why;
