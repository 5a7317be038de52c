//! Takes a notification from due to logged.
//!
//! | file | job |
//! |---|---|
//! | `attempt`, `state`, `refusals` | one attempt, one delivery, and the deliveries that were refused for good |
//! | `queue` | says when a delivery gets its next attempt |
//! | `pending` | notes in the group what is owed, when a delivery begins and when an attempt ends |
//! | `wait` | the wait stage: asks the peers whether this node may send |
//! | `send` | the send stage: calls the integration |

pub(super) mod attempt;
pub(super) mod pending;
pub(super) mod queue;
pub(super) mod refusals;
pub(super) mod send;
pub(super) mod state;
pub(super) mod wait;
