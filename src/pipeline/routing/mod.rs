//! Finds the routes of an alert. `tree` walks the routing tree, and `plan` gives each route its integrations.

pub(super) mod plan;
pub(super) mod tree;
