//! Checks that silences end when they should, and that what still fires is then notified. An acknowledgement, which is
//! a silence whose comment begins with `ACK!`, is extended while its alert fires.

use std::sync::Arc;

use carillon::{base::clock::Time, state::silence::Silence};

use super::{DOWNTIME, START};
use crate::{
    judge::Verdict,
    paths::MARGIN,
    process::wall,
    receiver::Request,
    scenario::{Ms, SECOND, Scenario},
    senders::{Facts, Firing},
};

/// By how much an acknowledgement is extended.
const EXTENSION: Ms = 300 * SECOND;

/// When a silence may end.
struct EndBounds {
    earliest: Ms,
    latest: Ms,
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
        let starts = ms(silence.starts_at);
        let ends = ms(silence.ends_at);
        facts.quiet.push((alert, starts, ends));

        if !is_held_by_all(scenario, silence, held) {
            faults.push(format!("SILENCE of a{alert} from {starts} differs between nodes"));
        }

        let Some(made) = facts.silences.iter_mut().find(|made| made.id == silence.id.as_str()) else { continue };
        let firings = if silence.comment.starts_with("ACK!") { &facts.alerts[alert].firings[..] } else { &[] };
        let EndBounds { mut earliest, mut latest } = end_bounds(scenario, firings, starts, made.planned);

        // An attempt to end it may have worked. One that was confirmed must have.
        let mut first_end = ends;
        for (_, at, is_confirmed) in facts.on_call.expiries.iter().filter(|(id, ..)| *id == made.id) {
            first_end = first_end.min(*at);
            earliest = earliest.min(*at);
            if *is_confirmed {
                latest = latest.min(*at);
            }
        }
        made.until = first_end;

        if ends + MARGIN < earliest.min(scenario.end) || ends > latest.saturating_add(MARGIN) {
            faults.push(format!("SILENCE of a{alert} from {starts} ends at {ends}, not in {earliest}..{latest}"));
        }
    }
    faults
}

/// Ends beyond the run may differ, since an extension may be on its way.
fn is_held_by_all(scenario: &Scenario, silence: &Silence, held: &[Vec<Arc<Silence>>]) -> bool {
    let end = |silence: &Silence| ms(silence.ends_at).min(scenario.end);
    held.iter().all(|node| node.iter().any(|other| other.id == silence.id && end(other) == end(silence)))
}

/// The earliest and the latest end of a silence that is extended during `firings`.
fn end_bounds(scenario: &Scenario, firings: &[Firing], starts: Ms, planned: Ms) -> EndBounds {
    let mut earliest = planned;
    let mut latest = planned;

    for firing in firings {
        let must_extend = firing.starts.max(starts) + DOWNTIME <= firing.ends.min(earliest);
        if must_extend {
            earliest = earliest.max(firing.ends.saturating_add(EXTENSION - DOWNTIME));
        }

        let expires = if firing.is_explicit { 0 } else { scenario.life() + START };
        let seems_to_fire = firing.ends.saturating_add(expires + DOWNTIME);
        let may_extend = firing.starts < latest && starts < seems_to_fire;
        if may_extend {
            latest = latest.max(seems_to_fire.saturating_add(2 * EXTENSION));
        }
    }

    EndBounds { earliest, latest }
}

/// Checks that an alert that outlasts its silence is notified again.
pub fn check_reminders(scenario: &Scenario, facts: &Facts, requests: &[Request], verdict: &mut Verdict) {
    for &(alert, starts, ends) in &facts.quiet {
        let since = ends.saturating_sub(scenario.group_interval + MARGIN);
        let deadline = ends + scenario.group_interval + DOWNTIME;

        let fires = facts.firing_at(alert, ends).is_some_and(|(_, firing)| firing.ends > deadline);
        let is_muted = facts.quiet.iter().any(|(of, from, to)| *of == alert && *from < deadline && ends < *to);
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
