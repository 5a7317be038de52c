//! The foundations that every other module may use: time, random numbers, sockets, metrics, logging and storage.
//!
//! [`clock`] and [`random`] are the only sources of time and randomness, so that a simulation can be replayed.
//! [`pauses`] detects that the process did not run for a while. [`storage`] persists tables of bytes. [`blocking`] keeps
//! long computations from stalling the runtime's other tasks, and [`tasks`] detects that an essential task has died.
//! [`durations`] has the time constants that decide which notifications are sent. [`memory_plan`] divides the
//! memory, and [`allocator`] returns what is free to the system.

pub mod allocator;
pub mod blocking;
pub mod clock;
pub mod durations;
pub(crate) mod encoding;
pub(crate) mod files;
pub mod host_port;
pub mod logging;
pub mod memory_plan;
pub mod metrics;
pub mod pauses;
pub mod random;
pub(crate) mod shrink;
pub(crate) mod sockets;
pub(crate) mod spelling;
pub mod storage;
pub mod tasks;
pub mod text;
pub mod time_zones;
