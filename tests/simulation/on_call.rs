//! Checks of the class `on-call`: how long acknowledgements last, the notification after a silence, and the alarm for
//! an expected alert that stops coming.

mod alarms;
mod silences;

use std::ops::Range;

pub use self::{
    alarms::{check_alarms, is_alarm},
    silences::{check_reminders, check_silences},
};
use crate::{
    chance::Rng,
    paths::Process,
    scenario::{Ms, SECOND, Scenario},
};

/// The `number` of the expected alert, and so of its alarm.
pub const WATCHDOG: usize = 1000;
pub const ROUTES: &str = "  routes:
  - matchers: [alertname=ExpectedAlertMissing, expected=Watchdog]
  - matchers: [alertname=Watchdog]
    receiver: nobody
";

/// A process raises no alarm for this long, and takes stored alerts as firing at most so long.
const START: Ms = 120 * SECOND;
/// The longest time for which kills keep the cluster from sweeping or notifying.
pub const DOWNTIME: Ms = 75 * SECOND;

#[derive(Debug, Default)]
pub struct OnCall {
    /// When the expected alert is not posted.
    pub outages: Vec<Range<Ms>>,
    /// Its accepted posts.
    pub posts: Vec<(Ms, Process)>,
    /// The ids of silences that somebody tried to end, with the time and whether the node confirmed it.
    pub expiries: Vec<(String, Ms, bool)>,
}

impl OnCall {
    pub fn drawn(scenario: &Scenario) -> Self {
        let rng = &mut Rng::new(scenario.seed, 6);
        let mut outages = Vec::new();

        let mut at = rng.between(20 * SECOND, 250 * SECOND);
        while at < scenario.calm_from {
            let back = at + rng.between(10 * SECOND, 300 * SECOND);
            let is_for_good = back + scenario.patience() > scenario.end;
            let end = if is_for_good { Ms::MAX } else { back };
            outages.push(at..end);
            at = back + rng.between(100 * SECOND, 200 * SECOND);
        }

        OnCall { outages, ..OnCall::default() }
    }
}
