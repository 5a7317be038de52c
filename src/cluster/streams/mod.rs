//! TCP between nodes. Each stream runs in a task of its own: it starts with a `handshake`, and then carries either
//! messages (`link`) or one state `exchange`. `frames`, `keyring` and `tls` frame and encrypt its bytes, and
//! `queue` holds the messages that wait for it.

pub(super) mod exchange;
pub(super) mod frames;
pub(super) mod handshake;
pub(super) mod keyring;
pub(super) mod link;
pub(super) mod queue;
pub mod tls;
