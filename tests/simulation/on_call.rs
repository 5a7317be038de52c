//! Checks of the class `on-call`: how long acknowledgements last, the notification after a silence, and the alarm for
//! an expected alert that stops coming.

use std::{ops::Range, sync::Arc};

use carillon::{base::clock::Time, state::silence::Silence};

use crate::{
    chance::Rng,
    judge::{self, Verdict},
    knowledge::Knowledge,
    paths::{MARGIN, Process},
    process::wall,
    receiver::Request,
    scenario::{Ms, SECOND, Scenario},
    senders::{Facts, Period},
};

/// The `number` of the expected alert, and so of its alarm.
pub const WATCHDOG: usize = 1000;
pub const ROUTES: &str = "  routes:
  - matchers: [alertname=ExpectedAlertMissing, expected=Watchdog]
  - matchers: [alertname=Watchdog]
    receiver: nobody
";

const SWEEP: Ms = 16 * SECOND;
/// By how much an acknowledgement is extended.
const EXTENSION: Ms = 300 * SECOND;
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
        let (mut outages, mut at) = (Vec::new(), rng.between(20 * SECOND, 250 * SECOND));
        while at < scenario.calm_from {
            let back = at + rng.between(10 * SECOND, 300 * SECOND);
            outages.push(at..if back + scenario.patience() > scenario.end { Ms::MAX } else { back });
            at = back + rng.between(100 * SECOND, 200 * SECOND);
        }
        OnCall { outages, ..OnCall::default() }
    }
}

fn ms(at: Time) -> Ms {
    (at - wall(0)).num_milliseconds().try_into().expect("within the run")
}

/// Checks the silences that each node holds at the end, and puts their real spans into `facts`.
pub fn check_silences(scenario: &Scenario, facts: &mut Facts, held: &[Vec<Arc<Silence>>]) -> Vec<String> {
    let mut faults = Vec::new();
    facts.quiet.clear();
    for silence in &held[0] {
        let alert: usize = silence.comment.rsplit(' ').next().and_then(|text| text.parse().ok()).expect("its alert");
        let (starts, ends) = (ms(silence.starts_at), ms(silence.ends_at));
        facts.quiet.push((alert, starts, ends));
        // An extension may be on its way.
        let agrees = |other: &Arc<Silence>| ms(other.ends_at).min(scenario.end) == ends.min(scenario.end);
        if !held.iter().all(|node| node.iter().any(|other| other.id == silence.id && agrees(other))) {
            faults.push(format!("SILENCE of a{alert} from {starts} differs between nodes"));
        }
        let Some(made) = facts.silences.iter_mut().find(|made| made.id == silence.id.as_str()) else { continue };
        let periods = if silence.comment.starts_with("ACK!") { &facts.alerts[alert].periods[..] } else { &[] };
        let (mut earliest, mut latest) = end_bounds(scenario, periods, starts, made.planned);
        let mut first_end = ends;
        for (_, at, is_confirmed) in facts.on_call.expiries.iter().filter(|(id, ..)| *id == made.id) {
            (earliest, first_end) = (earliest.min(*at), first_end.min(*at));
            latest = if *is_confirmed { latest.min(*at) } else { latest };
        }
        if ends + MARGIN < earliest.min(scenario.end) || ends > latest.saturating_add(MARGIN) {
            faults.push(format!("SILENCE of a{alert} from {starts} ends at {ends}, not in {earliest}..{latest}"));
        }
        made.until = first_end;
    }
    faults
}

/// The earliest and the latest end of a silence that is extended during `periods`.
fn end_bounds(scenario: &Scenario, periods: &[Period], starts: Ms, planned: Ms) -> (Ms, Ms) {
    let (mut earliest, mut latest) = (planned, planned);
    for period in periods {
        if period.starts.max(starts) + DOWNTIME <= period.ends.min(earliest) {
            earliest = earliest.max(period.ends.saturating_add(EXTENSION - DOWNTIME));
        }
        let expires = if period.is_explicit { 0 } else { scenario.life() + START };
        let seems_to_fire = period.ends.saturating_add(expires + DOWNTIME);
        if period.starts < latest && starts < seems_to_fire {
            latest = latest.max(seems_to_fire.saturating_add(2 * EXTENSION));
        }
    }
    (earliest, latest)
}

/// Checks that an alert that outlasts its silence is notified again.
pub fn check_reminders(scenario: &Scenario, facts: &Facts, requests: &[Request], verdict: &mut Verdict) {
    for &(alert, starts, ends) in &facts.quiet {
        let deadline = ends + scenario.group_interval + DOWNTIME;
        let fires = facts.firing_at(alert, ends).is_some_and(|(_, period)| period.ends > deadline);
        let is_muted = facts.quiet.iter().any(|(of, from, to)| *of == alert && *from < deadline && ends < *to);
        let since = ends.saturating_sub(scenario.group_interval + MARGIN);
        if !fires || is_muted || since < starts || deadline > scenario.end {
            continue;
        }
        for integration in 0..scenario.integrations {
            let is_reminder = |request: &Request| {
                request.integration == integration
                    && request.taken.is_some_and(|at| (since..deadline).contains(&at))
                    && request.statuses.iter().any(|status| status.alert == alert && status.firing)
            };
            if !requests.iter().any(is_reminder) {
                verdict.lost += 1;
                verdict.violation(deadline, format!("LOST a{alert} fires after its silence ended at {ends}"));
            }
        }
    }
}

pub fn is_alarm(request: &Request) -> bool {
    request.statuses.iter().any(|status| status.alert == WATCHDOG)
}

/// Checks that alarms are true, are notified once, and end.
pub fn check_alarms(knowledge: Knowledge<'_>, verdict: &mut Verdict) {
    let Knowledge { scenario, facts, requests } = knowledge;
    for integration in 0..scenario.integrations {
        let mut alarms = judge::taken(requests);
        alarms.retain(|id| is_alarm(&requests[*id]) && requests[*id].integration == integration);
        for (index, id) in alarms.iter().enumerate() {
            check_alarm(knowledge, *id, index.checked_sub(1).map(|before| alarms[before]), verdict);
        }
        let fires_at = |at: Ms| {
            alarms.iter().map(|id| &requests[*id]).rfind(|alarm| alarm.sent < at).is_some_and(|a| a.statuses[0].firing)
        };
        for outage in &facts.on_call.outages {
            let until = outage.end.min(scenario.end);
            let notifying = SWEEP + scenario.group_interval + 10 * SECOND;
            let mut runs = facts.paths.processes().into_iter().flat_map(|process| facts.paths.runs(process));
            let expired = outage.start + scenario.life();
            let is_due = runs.any(|(from, to)| expired.max(from + START) + notifying < to.min(until));
            if is_due && !fires_at(until) {
                verdict.lost += 1;
                verdict.violation(until, format!("LOST alarm for the outage from {}", outage.start));
            }
        }
        if fires_at(scenario.end) && facts.on_call.outages.iter().all(|outage| outage.end < Ms::MAX) {
            verdict.lost += 1;
            verdict.violation(scenario.end, "WRONG END the alarm was never resolved".to_owned());
        }
    }
}

fn check_alarm(knowledge: Knowledge<'_>, id: usize, previous: Option<usize>, verdict: &mut Verdict) {
    let Knowledge { scenario, facts, requests } = knowledge;
    let (alarm, on_call) = (&requests[id], &facts.on_call);
    let firing = alarm.statuses[0].firing;
    let since = previous.map_or(0, |previous| requests[previous].sent);
    let is_false = if firing {
        let swept = alarm.sent.saturating_sub(SWEEP + MARGIN);
        on_call.posts.iter().any(|(at, process)| {
            alarm.sent + MARGIN < at + scenario.life() && facts.paths.reaches(*process, *at, alarm.process(), swept)
        })
    } else {
        let has_returned = |outage: &Range<Ms>| outage.end <= alarm.sent && since < outage.end + scenario.patience();
        !on_call.outages.iter().any(has_returned)
    };
    let is_repeat_due = firing && alarm.sent + 6 * SECOND >= since + scenario.repeat_interval;
    let is_new = on_call.outages.iter().any(|outage| (since..alarm.sent).contains(&outage.start));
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
