//! Plays a long life (soak test case). Each kind of step has its moment in a round, apart from the flushes as in the
//! mirror (the differential test): alerts change at its start, so that all groups are flushed `group_wait` later.

use std::collections::BTreeMap;

use super::{
    census::Census,
    growth::Growth,
    life::{Life, QUARTERS, Round},
    rest::Rests,
    site::{Cast, Site},
};
use crate::{
    scenario::{Ms, SECOND},
    twin::{destinations::Delivery, life::MINUTE, senders::Posting},
};

const SILENCES_BEGIN: Ms = 10 * SECOND;
/// Later than they begin: a silence of exactly `group_interval` is on the edge of getting a reminder.
const SILENCES_END: Ms = 15 * SECOND;
const RELOAD: Ms = 50 * SECOND;
const NODE_STOPS: Ms = 70 * SECOND;
const NODE_STARTS: Ms = 80 * SECOND;
/// The nodes are at rest from then on, unless one has just started.
const REST: Ms = 95 * SECOND;
/// All these moments are multiples of it. The nodes are looked into at the last beat of a round.
const BEAT: Ms = 5 * SECOND;

/// Prometheus posts each minute, gives an alert so long to live, and repeats its end for so long.
const ALERT_LIFE: Ms = 4 * MINUTE;
const END_REPEATED: Ms = 15 * MINUTE;

#[derive(Default)]
pub struct Course {
    pub deliveries: Vec<Delivery>,
    pub growth: Growth,
    pub rests: Rests,
}

pub fn play(life: &Life, cast: Cast) -> Course {
    let mut site = Site::started(life, cast);
    let mut census = Census::default();
    let mut course = Course::default();

    for round in 0..life.end {
        play_round(life, cast, &mut site, &mut course.rests, round);

        let quarter = round / life.scale.quarter();
        if cast != Cast::Specification && quarter < QUARTERS {
            for (figure, value) in census.take(&site, life.scale, life.restarts.contains_key(&round)) {
                course.growth.note(quarter as usize, figure, value);
            }
        }
        // Asking for a digest tidies its table, which nobody does for a node without peers.
        if cast == Cast::Three {
            course.rests.end(&site, round);
        }
    }

    course.deliveries = std::mem::take(&mut *site.around.destinations.deliveries.lock());
    course
}

fn play_round(life: &Life, cast: Cast, site: &mut Site<'_>, rests: &mut Rests, round: Round) {
    let start = life.scale.start_of(round);
    let restart = if cast == Cast::Three { life.restarts.get(&round) } else { None };

    for moment in (0..life.scale.group_interval()).step_by(BEAT as usize) {
        site.run_until(start + moment);

        match (moment, restart) {
            (SILENCES_BEGIN, _) => {
                for silence in life.silences.iter().filter(|silence| silence.rounds.start == round) {
                    site.silence(silence.problem, life.scale.start_of(silence.rounds.end) + SILENCES_END);
                }
            }
            (RELOAD, _) if life.reloads.contains(&round) => site.reload(),
            (NODE_STOPS, Some(restart)) => site.take_down(*restart),
            (NODE_STARTS, Some(restart)) => site.bring_up(*restart),
            (REST, None) if cast == Cast::Three => rests.begin(site),
            _ if moment.is_multiple_of(MINUTE) => site.post(&posts(life, site.now)),
            _ => {}
        }
    }
}

/// What Prometheus says now: the latest firing of each problem.
fn posts(life: &Life, now: Ms) -> Vec<(usize, Posting)> {
    let mut latest = BTreeMap::new();

    for (firing, span) in life.firings.iter().enumerate() {
        let start = life.scale.start_of(span.rounds.start);
        let end = life.scale.start_of(span.rounds.end);
        if !(start..end + END_REPEATED).contains(&now) {
            continue;
        }

        // A sender's clock has moved on when its post arrives.
        let ends_at = if now < end { now + ALERT_LIFE } else { end - 200 };
        let posting =
            Posting { at: now, firing, starts_at: Some(start.cast_signed()), ends_at: Some(ends_at.cast_signed()) };
        latest.insert(span.problem, posting);
    }

    latest.into_iter().collect()
}
