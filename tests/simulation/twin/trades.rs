//! The only ways in which Carillon may be worse than Alertmanager. [`Trade::row`] has each one's bound, and what it
//! buys. A trade is accepted only for the alerts and the time that its own fault has touched.

mod copies;

use serde::{Deserialize, Serialize};

use super::{
    judge::{Harm, RETRY_PHASE, SLACK},
    life::{Disk, Event, MINUTE, NEVER, Trouble, What},
    senders::Firing,
    truth::{Case, Truth},
};
use crate::scenario::{Ms, SECOND};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Trade {
    SlowReceiver,
    LaterResolved,
    RemembersAlerts,
    ReminderAfterSilence,
    CopyAtFault,
    CopyFromEachSide,
}

const LATER_RESOLVED_MAX: Ms = 17 * MINUTE;
const FIRST_REQUEST_MAX: Ms = 70 * SECOND;

impl Trade {
    /// What is worse, its bound, and what it buys.
    pub fn row(self) -> [&'static str; 3] {
        match self {
            Trade::SlowReceiver => [
                "a later page behind a request that gets no answer",
                "70 s, or the integration's timeout",
                "a slow receiver gets one copy",
            ],
            Trade::CopyFromEachSide => [
                "a copy from each node that cannot ask the others, for a partition or a wrong address",
                "one for each node and message",
                "alerts are shared, so none dies with its node",
            ],
            Trade::LaterResolved => [
                "after a fault, an expired alert is listed as firing for longer, and \"resolved\" comes later",
                "17 minutes",
                "no \"resolved\" for what fires on behind a partition, or while its sender restarts",
            ],
            Trade::RemembersAlerts => [
                "a reminder of an alert whose end a node, or a copy of its disk, has missed",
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

    /// `theirs` is when the other program's page came, and `due` when this one's had to.
    pub fn for_late_page(truth: &Truth<'_>, case: &Case, theirs: Ms, due: Ms, ours: Ms) -> Option<Trade> {
        let mut unanswered = truth.faults_of(case).filter(|event| leaves_unanswered(event));
        let hung = unanswered.any(|event| event.at < theirs && theirs < event.end() + FIRST_REQUEST_MAX);

        let timeout = truth.ways_of(case)[0].timeout.unwrap_or(0);
        (hung && ours <= due + timeout.max(FIRST_REQUEST_MAX)).then_some(Trade::SlowReceiver)
    }

    /// The end came at `ours`, which is `wait` too late.
    pub fn for_late_end(truth: &Truth<'_>, case: &Case, ours: Ms, wait: Ms) -> Option<Trade> {
        let firing = truth.firing_of(case);
        let left_a_request = |event: &Event| {
            let is_then = event.at < ours && ours - wait < event.end() + FIRST_REQUEST_MAX + RETRY_PHASE;
            leaves_unanswered(event) && is_then && wait <= FIRST_REQUEST_MAX
        };

        let mut faults = truth.faults_of(case);
        let is_touched =
            truth.has_wrong_address() || faults.any(|event| hides_posts(event, &firing, ours) || left_a_request(event));
        (wait <= LATER_RESOLVED_MAX && is_touched).then_some(Trade::LaterResolved)
    }

    /// Of all untrue messages, only "firing" for what is over can be a trade.
    pub fn for_untrue(truth: &Truth<'_>, harm: Harm, case: &Case, at: Ms) -> Option<Trade> {
        if harm != Harm::FalseFiring {
            return None;
        }

        let firing = truth.firing_of(case);
        let missed_the_end = truth.faults_of(case).any(|event| hides_end(event, &firing, at));
        if at < firing.valid_until && missed_the_end {
            return Some(Trade::RemembersAlerts);
        }

        let has_expired = firing.said_over >= firing.valid_until || missed_the_end;
        if has_expired && held_from(truth, case, at).is_some_and(|from| at <= from + LATER_RESOLVED_MAX) {
            return Some(Trade::LaterResolved);
        }

        // What the receiver took without saying so is sent again.
        let is_retried = |event: &Event| {
            leaves_unanswered(event) && event.at < firing.said_over && at < event.end() + FIRST_REQUEST_MAX
        };
        truth.faults_of(case).any(is_retried).then_some(Trade::CopyAtFault)
    }
}

/// From when the bound on holding an expired alert counts. `None` if nothing can have hidden its posts before `at`.
fn held_from(truth: &Truth<'_>, case: &Case, at: Ms) -> Option<Ms> {
    let firing = truth.firing_of(case);
    let last_fault = truth.faults_of(case).filter(|event| hides_posts(event, &firing, at)).map(Event::end).max();

    match last_fault {
        Some(end) => Some(end.max(firing.valid_until)),
        None => truth.has_wrong_address().then_some(firing.valid_until),
    }
}

/// Whether the fault may have left a node, at `at`, with this firing and without its end.
fn hides_end(event: &Event, firing: &Firing, at: Ms) -> bool {
    match event.what {
        What::Restart { disk: Disk::Restored(made), .. } => made < firing.said_over + SLACK && event.at < at,
        What::Add { copy_of: Some(_), .. } => event.at < firing.said_over + SLACK,
        What::Restart { .. } | What::Reboot { .. } | What::RestartLoop { .. } => {
            event.at < firing.said_over + SLACK && firing.said_over < event.end() + SLACK
        }
        _ => false,
    }
}

/// Whether the fault may have kept a node from a later post of this firing, before `at`.
fn hides_posts(event: &Event, firing: &Firing, at: Ms) -> bool {
    let end = match event.what {
        What::Outage { .. } | What::Reload { .. } | What::PrometheusDown { .. } => return false,
        What::Remove { .. } => NEVER,
        _ => event.end() + RETRY_PHASE,
    };
    event.at < at && firing.last_post < end
}

fn leaves_unanswered(event: &Event) -> bool {
    matches!(event.what, What::Outage { how: Trouble::Slow(_) | Trouble::Hangs | Trouble::Swallows, .. })
}
