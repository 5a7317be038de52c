//! Tests of whole clusters in virtual time over the simulated network. Each test runs with several seeds, and a failure
//! names the seed.

mod alertmanagers;
mod delivery;
mod departures;
mod discovery;
mod figures;
mod guard;
mod heal;
mod hostile;
mod identity;
mod lab;
mod membership;
pub mod mock_alertmanager;
mod real;
pub mod recorded;
mod replacements;
mod stars;
mod transports;
mod versions;
