//! Behaviour of dispatch and delivery in virtual time.

mod convergence;
mod delivery;
mod fixtures;
mod floor;
mod lifecycle;
mod orphaned;
mod pacing;
mod past;
mod scripted_peers;
mod timelines;
mod traces;
mod world;
