//! Behaviour of dispatch and delivery in virtual time.

mod convergence;
mod delivery;
mod fixtures;
mod floor;
mod lifecycle;
mod new_alerts;
mod orphaned;
mod pacing;
mod past;
mod retries;
mod scripted_peers;
mod silenced_ends;
mod timelines;
mod traces;
mod world;
