//! Checks the alarm that Carillon raises while an expected alert is not posted. Such a time is called an outage here.

use std::ops::Range;

use super::{START, WATCHDOG};
use crate::{
    judge::{self, Verdict},
    knowledge::Knowledge,
    paths::MARGIN,
    receiver::Request,
    scenario::{Ms, SECOND},
};

const SWEEP: Ms = 16 * SECOND;

pub fn is_alarm(request: &Request) -> bool {
    request.statuses.iter().any(|status| status.alert == WATCHDOG)
}

/// Checks that alarms are true, are notified once, and end.
pub fn check_alarms(knowledge: Knowledge<'_>, verdict: &mut Verdict) {
    let Knowledge { scenario, requests, .. } = knowledge;
    for integration in 0..scenario.integrations {
        let mut alarms = judge::taken(requests);
        alarms.retain(|id| is_alarm(&requests[*id]) && requests[*id].integration == integration);

        let mut previous = None;
        for &id in &alarms {
            check_alarm(knowledge, id, previous, verdict);
            previous = Some(id);
        }

        check_outages(knowledge, &alarms, verdict);
    }
}

/// Checks that the alarm fires by the end of each long outage, and is resolved after the last one.
fn check_outages(knowledge: Knowledge<'_>, alarms: &[usize], verdict: &mut Verdict) {
    let Knowledge { scenario, facts, requests } = knowledge;
    let fires_at = |at: Ms| {
        let last = alarms.iter().map(|id| &requests[*id]).rfind(|alarm| alarm.sent < at);
        last.is_some_and(|alarm| alarm.statuses[0].firing)
    };

    for outage in &facts.on_call.outages {
        let until = outage.end.min(scenario.end);
        if is_alarm_due(knowledge, outage.start..until) && !fires_at(until) {
            verdict.lost += 1;
            verdict.violation(until, format!("LOST alarm for the outage from {}", outage.start));
        }
    }

    if fires_at(scenario.end) && facts.on_call.outages.iter().all(|outage| outage.end < Ms::MAX) {
        verdict.lost += 1;
        verdict.violation(scenario.end, "WRONG END the alarm was never resolved".to_owned());
    }
}

/// Whether some process has run for long enough in the outage to notice it and to notify.
fn is_alarm_due(Knowledge { scenario, facts, .. }: Knowledge<'_>, outage: Range<Ms>) -> bool {
    let expired = outage.start + scenario.life();
    let notifying = SWEEP + scenario.group_interval + 10 * SECOND;

    let mut runs = facts.paths.processes().into_iter().flat_map(|process| facts.paths.runs(process));
    runs.any(|(from, to)| expired.max(from + START) + notifying < to.min(outage.end))
}

fn check_alarm(knowledge: Knowledge<'_>, id: usize, previous: Option<usize>, verdict: &mut Verdict) {
    let Knowledge { scenario, facts, requests } = knowledge;
    let alarm = &requests[id];
    let firing = alarm.statuses[0].firing;
    let since = previous.map_or(0, |previous| requests[previous].sent);
    let is_false = if firing { could_know_of_post(knowledge, alarm) } else { !has_returned(knowledge, alarm, since) };

    let is_repeat_due = firing && alarm.sent + 6 * SECOND >= since + scenario.repeat_interval;
    let is_new = facts.on_call.outages.iter().any(|outage| (since..alarm.sent).contains(&outage.start));
    let copied =
        previous.filter(|previous| requests[*previous].statuses == alarm.statuses && !is_repeat_due && !is_new);

    if is_false {
        verdict.falses += 1;
        verdict.violation(alarm.sent, format!("FALSE alarm message {id}"));
    } else if copied.is_some_and(|previous| knowledge.of_each_other(id, previous)) {
        verdict.duplicates += 1;
        verdict.violation(alarm.sent, format!("DUPLICATE alarm message {id}"));
    } else if copied.is_some() {
        verdict.unknown += 1;
    } else {
        verdict.needed += 1;
    }
}

/// Whether a post of the expected alert that is still valid could have reached the sender before its sweep.
fn could_know_of_post(Knowledge { scenario, facts, .. }: Knowledge<'_>, alarm: &Request) -> bool {
    let swept = alarm.sent.saturating_sub(SWEEP + MARGIN);
    let mut valid = facts.on_call.posts.iter().filter(|(at, _)| alarm.sent + MARGIN < at + scenario.life());
    valid.any(|(at, process)| facts.paths.reaches(*process, *at, alarm.process(), swept))
}

/// Whether an outage has ended before this message, and not long before the previous one, which was sent at `since`.
fn has_returned(Knowledge { scenario, facts, .. }: Knowledge<'_>, alarm: &Request, since: Ms) -> bool {
    facts.on_call.outages.iter().any(|outage| outage.end <= alarm.sent && since < outage.end + scenario.patience())
}
