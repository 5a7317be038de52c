//! What every part may use: time, random numbers, sockets, metrics, the log and the disk.
//!
//! [`clock`] and [`random`] are the only sources of time and chance, so that a simulation replays. [`pauses`] notices
//! that the process did not run. [`storage`] keeps tables of bytes durable. `blocking` runs long calculations away from
//! the threads that serve, and [`tasks`] notices a task that has died. [`durations`] has the times that decide
//! messages. [`allocator`] returns freed memory to the system.

pub mod allocator;
pub(crate) mod blocking;
pub mod clock;
pub mod durations;
pub(crate) mod files;
pub mod host_port;
pub mod logging;
pub mod metrics;
pub mod pauses;
pub mod random;
pub(crate) mod shrink;
pub(crate) mod sockets;
pub(crate) mod spelling;
pub mod storage;
pub mod tasks;
pub mod time_zones;
