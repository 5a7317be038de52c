//! TCP between nodes. Each stream runs in a task of its own: `handshake`, then `link` or `exchange`. `frames`, `seal`
//! and `tls` wrap its bytes.

pub(super) mod exchange;
pub(super) mod frames;
pub(super) mod handshake;
pub(super) mod link;
pub(super) mod seal;
pub mod tls;
