mod safety;
mod senders;
mod verdicts;

use std::time::Duration;

use super::run::Run;
use crate::base::{clock::Clock, random::Random};

fn run() -> Run {
    Run::new(300, &Clock::system(), &Random::seeded(1))
}

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}
