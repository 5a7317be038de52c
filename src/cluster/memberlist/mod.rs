//! Alertmanager's cluster protocol (HashiCorp's memberlist), so that a cluster can be replaced node by node.
//! docs/developing/mixed-cluster.md has the rules.
//!
//! A Carillon node does only what Alertmanager requires of a member: it answers pings, refutes reports of its death and
//! exchanges state. It has no gossip queue and never starts a suspicion.
//!
//! [`wire`] has the format and [`MemberTable`] the members, both without I/O. `streams` and `tls` carry the messages,
//! and `node::alertmanagers` drives them from the node's task.

mod member_table;
mod msgpack;
pub(super) mod records;
pub(super) mod streams;
pub(super) mod tls;
pub mod wire;

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests need a moment to start from")]
mod tests;

pub use self::member_table::{META, MemberTable, Output, Remote};
