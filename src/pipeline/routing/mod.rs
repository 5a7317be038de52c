//! Finds the routes of an alert. `tree` walks the routing tree, and `mismatches` explains why an alert did not reach a
//! receiver. `watches` finds the receivers that have a fallback route, and `plan` gives each route its integrations.

pub(super) mod mismatches;
pub(super) mod plan;
pub(super) mod tree;
pub(super) mod watches;
