//! Behaviour of dispatch and delivery in virtual time.

mod convergence;
mod delivery;
mod fixtures;
mod lifecycle;
mod orphaned;
mod pacing;
mod timelines;
mod traces;
mod world;
