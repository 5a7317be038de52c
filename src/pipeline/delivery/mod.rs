//! Takes a notification from due to logged. "Retries" in docs/developing/notifying.md has the rules for failures.
//!
//! | file | job |
//! |---|---|
//! | `attempt`, `state` | one attempt as data, and one delivery as a machine |
//! | `episodes`, `refusals` | what the metrics and the pages need to know of failures |
//! | `missed` | what a fallback needs to know of them |
//! | `queue` | says when a delivery gets its next attempt |
//! | `pending` | notes in the group what is owed, when a delivery begins and when an attempt ends |
//! | `wait` | the wait stage: asks the peers whether this node may send |
//! | `permit` | keeps the claim true while the request runs, and lends the turn of one that still connects |
//! | `send` | the send stage: calls the integration |

pub(super) mod attempt;
mod episodes;
pub(super) mod missed;
pub(super) mod pending;
pub(super) mod permit;
pub(super) mod queue;
pub(super) mod refusals;
pub(super) mod send;
pub(super) mod state;
pub(super) mod wait;
