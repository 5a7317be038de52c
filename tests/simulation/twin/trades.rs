//! The only ways in which Carillon may be worse than Alertmanager. docs/developing/testing.md has the same table.

use serde::{Deserialize, Serialize};

use super::{
    account::Case,
    destinations::AlertId,
    judge::{Harm, RETRY_PHASE, SLACK},
    life::{Disk, Event, HOUR, MINUTE, NEVER, Trouble, What},
    play::Heard,
    senders::Firing,
    truth::{Truth, Way},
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
    pub fn for_late_page(
        truth: &Truth<'_>,
        (url, alert, _): &Case,
        way: &Way<'_>,
        (theirs, due): (Ms, Ms),
        ours: Ms,
    ) -> Option<Trade> {
        let hung = truth
            .faults_on(*alert, truth.ways_to(*alert, url))
            .any(|event| leaves_unanswered(event) && event.at < theirs && theirs < event.end() + FIRST_REQUEST_MAX);
        (hung && ours <= due + way.timeout.unwrap_or(0).max(FIRST_REQUEST_MAX)).then_some(Trade::SlowReceiver)
    }

    /// The end came at `ours`, which is `wait` too late.
    pub fn for_late_end(truth: &Truth<'_>, (url, alert, number): &Case, ours: Ms, wait: Ms) -> Option<Trade> {
        let firing = truth.firings(*alert)[*number];
        let left_a_request = |event: &Event| {
            let is_then = event.at < ours && ours - wait < event.end() + FIRST_REQUEST_MAX + RETRY_PHASE;
            leaves_unanswered(event) && is_then && wait <= FIRST_REQUEST_MAX
        };
        let mut faults = truth.faults_on(*alert, truth.ways_to(*alert, url));
        let is_touched =
            truth.has_wrong_address() || faults.any(|event| hides_posts(event, &firing, ours) || left_a_request(event));
        (wait <= LATER_RESOLVED_MAX && is_touched).then_some(Trade::LaterResolved)
    }

    pub fn for_untrue(truth: &Truth<'_>, harm: Harm, (url, alert, number): &Case, at: Ms) -> Option<Trade> {
        let (firing, faults) = (truth.firings(*alert)[*number], || truth.faults_on(*alert, truth.ways_to(*alert, url)));
        let missed_the_end = |event: &Event| match event.what {
            What::Restart { disk: Disk::Restored(made), .. } => made < firing.said_over + SLACK && event.at < at,
            What::Add { copy_of: Some(_), .. } => event.at < firing.said_over + SLACK,
            What::Restart { .. } | What::Reboot { .. } | What::RestartLoop { .. } => {
                event.at < firing.said_over + SLACK && firing.said_over < event.end() + SLACK
            }
            _ => false,
        };
        let last_fault = faults().filter(|event| hides_posts(event, &firing, at)).map(Event::end).max();
        let held_from = last_fault.or(truth.has_wrong_address().then_some(0)).map(|end| end.max(firing.valid_until));
        let has_expired = firing.said_over >= firing.valid_until || faults().any(missed_the_end);
        let is_retried = |event: &Event| {
            leaves_unanswered(event) && event.at < firing.said_over && at < event.end() + FIRST_REQUEST_MAX
        };
        if harm != Harm::FalseFiring {
            None
        } else if at < firing.valid_until && faults().any(missed_the_end) {
            Some(Trade::RemembersAlerts)
        } else if has_expired && held_from.is_some_and(|from| at <= from + LATER_RESOLVED_MAX) {
            Some(Trade::LaterResolved)
        } else {
            // What the receiver took without saying so is sent again.
            faults().any(is_retried).then_some(Trade::CopyAtFault)
        }
    }

    /// For each copy of one group, the trade that pays for it.
    pub fn for_copies(truth: &Truth<'_>, heard: &Heard, url: &str, copies: &[(Ms, AlertId)]) -> Vec<Option<Trade>> {
        let ways = truth.ways_to(copies[0].1, url);
        let phase = ways.iter().map(|way| way.route.group_interval).max().unwrap_or(0) + SLACK + RETRY_PHASE;
        let faults = || truth.faults_on(copies[0].1, ways);
        let is_of_group = |alert: &&AlertId| {
            truth.ways_to(**alert, url).iter().any(|one| ways.iter().any(|way| way.group_key == one.group_key))
        };
        let was_for_group = |(event, ..): &&(usize, Ms, Ms)| {
            let mut labels =
                truth.ways.keys().filter(is_of_group).map(|alert| truth.life.problems[alert.0].labels(alert.1));
            matches!(&truth.life.events[*event].what, What::Silence { matcher, .. } if labels.any(|labels| matcher.matches(&labels)))
        };
        let silences = heard
            .silences
            .iter()
            .filter(was_for_group)
            .map(|(_, _, end)| (*end, end + HOUR + phase, Trade::ReminderAfterSilence));
        let may_repeat = |event: &&Event| !matches!(event.what, What::PrometheusDown { .. } | What::Reload { .. });
        let of_faults =
            faults().filter(may_repeat).flat_map(|event| [(event.at, event.end() + phase, Trade::CopyAtFault); 2]);
        let mut allowances: Vec<(Ms, Ms, Trade)> = of_faults.chain(silences).collect();
        let pay = |(at, alert): &(Ms, AlertId)| {
            let is_cut =
                |event: &Event| matches!(event.what, What::Cut { .. }) && (event.at..event.end() + SLACK).contains(at);
            let of_alert = || {
                heard
                    .deliveries
                    .iter()
                    .filter(|delivery| delivery.url == url && delivery.alerts.iter().any(|said| said.alert == *alert))
            };
            let hosts: Vec<usize> = of_alert()
                .filter(|delivery| (at.saturating_sub(phase)..=*at).contains(&delivery.sent))
                .map(|delivery| delivery.host)
                .collect();
            if (truth.has_wrong_address() || faults().any(is_cut)) && hosts.iter().any(|host| *host != hosts[0]) {
                return Some(Trade::CopyFromEachSide);
            }
            let place = allowances.iter().position(|(from, to, _)| (from.saturating_sub(SLACK)..*to).contains(at))?;
            Some(allowances.remove(place).2)
        };
        copies.iter().map(pay).collect()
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
