//! The only ways in which Carillon may be worse than Alertmanager. docs/testing.md has the same table.

use serde::{Deserialize, Serialize};

use super::{
    account::Case,
    destinations::AlertId,
    judge::{Harm, RETRY_PHASE, SLACK},
    life::{Event, MINUTE, What},
    play::Heard,
    truth::Truth,
};
use crate::scenario::Ms;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Trade {
    LaterResolved,
    RemembersAlerts,
    ReminderAfterSilence,
    CopyAtFault,
}

const LATER_RESOLVED_MAX: Ms = 17 * MINUTE;

impl Trade {
    /// What is worse, its bound, and what it buys.
    pub fn row(self) -> [&'static str; 3] {
        match self {
            Trade::LaterResolved => [
                "a later \"resolved\" after a fault of a node or of the network",
                "17 minutes",
                "no \"resolved\" for what fires on behind a partition, or while its sender restarts",
            ],
            Trade::RemembersAlerts => [
                "a reminder of an alert whose end a node has missed",
                "until its last post runs out",
                "a restart loses no alert",
            ],
            Trade::ReminderAfterSilence => [
                "a reminder when a silence ends",
                "one for each silence and group",
                "what outlasts a silence is not forgotten",
            ],
            Trade::CopyAtFault => [
                "a copy during a fault of a node, of the network or of a request",
                "two for each fault and group",
                "another node sends within seconds, and the receiver ends with the true state",
            ],
        }
    }

    pub fn for_late_end(truth: &Truth<'_>, wait: Ms) -> Option<Trade> {
        (wait <= LATER_RESOLVED_MAX && truth.faults().next().is_some()).then_some(Trade::LaterResolved)
    }

    pub fn for_untrue(truth: &Truth<'_>, harm: Harm, (_, alert, number): &Case, at: Ms) -> Option<Trade> {
        let firing = truth.firings(*alert)[*number];
        let is_down =
            |event: &Event| matches!(event.what, What::Restart { .. } | What::Reboot { .. } | What::RestartLoop { .. });
        let was_down = truth.faults().any(|event| {
            is_down(event) && event.at < firing.said_over + SLACK && firing.said_over < event.end() + SLACK
        });
        (harm == Harm::FalseFiring && was_down && at < firing.valid_until).then_some(Trade::RemembersAlerts)
    }

    /// For each copy of one group, the trade that pays for it.
    pub fn for_copies(truth: &Truth<'_>, heard: &Heard, url: &str, copies: &[(Ms, AlertId)]) -> Vec<Option<Trade>> {
        let ways = truth.ways_to(copies[0].1, url);
        let phase = ways.iter().map(|way| way.route.group_interval).max().unwrap_or(0) + SLACK + RETRY_PHASE;
        let silences = heard.silences.iter().map(|(_, _, end)| (*end, Ms::MAX, Trade::ReminderAfterSilence));
        let may_repeat = |event: &&Event| !matches!(event.what, What::PrometheusDown { .. } | What::Reload { .. });
        let faults = truth
            .faults()
            .filter(may_repeat)
            .flat_map(|event| [(event.at, event.end() + phase, Trade::CopyAtFault); 2]);
        let mut allowances: Vec<(Ms, Ms, Trade)> = faults.chain(silences).collect();
        let pay = |(at, _): &(Ms, AlertId)| {
            let place = allowances.iter().position(|(from, to, _)| (from.saturating_sub(SLACK)..*to).contains(at))?;
            Some(allowances.remove(place).2)
        };
        copies.iter().map(pay).collect()
    }
}
