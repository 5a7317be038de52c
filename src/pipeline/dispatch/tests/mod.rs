//! Behaviour of dispatch and delivery in virtual time.

mod convergence;
mod delivery;
mod fallback;
mod fixtures;
mod isolation;
mod lifecycle;
mod memory;
mod moved_alerts;
mod new_alerts;
mod orphaned;
mod pacing;
mod past;
mod retries;
mod scripted_peers;
mod send_deadline;
mod silenced_ends;
mod timelines;
mod traces;
mod world;
