//! Finds the routes of an alert. `tree` walks the routing tree, `misses` says why that walk did not reach a receiver,
//! and `plan` gives each route its integrations.

pub(super) mod misses;
pub(super) mod plan;
pub(super) mod tree;
