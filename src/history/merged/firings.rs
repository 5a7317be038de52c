//! Joins what the nodes have recorded of an alert's firings, so that each firing is there once. Pure.
//!
//! A node's record proves that the alert fired from its arrival to the last post that the node knew. Records whose
//! times overlap are one firing, and the one with the latest post says how it has ended. So a node that has missed
//! posts, and took the alert for expired or for still firing, is overruled by one that has not.

use super::Firing;
use crate::{
    base::{
        clock::Time,
        durations::{NETWORK_DELAY, ONE_POST, SENDER_LEAD_MAX},
    },
    history::decision_log::{Alert, Decision, Status},
    state::alert_store::{FiringNote, FiringStage, Sequel},
};

/// One node's record of one firing.
#[derive(Clone, Copy)]
pub struct Piece {
    node: usize,
    start: Time,
    pub learned: Time,
    last_post: Time,
    stage: FiringStage,
    is_from_script: bool,
    sequel: Option<Sequel>,
    is_chosen: bool,
    /// Whether the node's record of the start was added to this record of the end.
    has_start: bool,
}

/// Adds the `note` that `node` recorded at `at`. Each node's records must come newest first.
pub fn add(pieces: &mut Vec<Piece>, node: usize, at: Time, note: &FiringNote, is_chosen: bool) {
    let FiringNote { stage, start, learned, last_post, is_from_script, sequel, .. } = *note;
    let has_start = matches!(stage, FiringStage::Began | FiringStage::Over(_)) || sequel == Some(Sequel::AfterAbsence);

    // A firing post has followed this end in the same instant.
    if matches!(stage, FiringStage::Posted(_))
        && let Some(running) = pieces.iter_mut().find(|it| it.node == node && it.stage == FiringStage::Running)
        && running.last_post == last_post
    {
        running.learned = last_post;
    }

    if stage == FiringStage::Began {
        // An expiry is recorded at a stop, and again afterwards. A kill may have lost an end and the next start.
        let later = pieces.iter_mut().rev().filter(|later| later.node == node).take_while(|later| !later.has_start);
        let mut is_added = false;
        for end in later.filter(|later| later.learned - at <= NETWORK_DELAY) {
            end.start = if sequel.is_some() { start } else { start.min(end.start) };
            end.learned = if sequel.is_some() { learned } else { learned.min(end.learned) };
            end.sequel = sequel;
            end.is_chosen |= is_chosen;
            end.has_start = true;
            is_added = true;
        }
        if is_added {
            return;
        }
    }
    pieces.push(Piece { node, start, learned, last_post, stage, is_from_script, sequel, is_chosen, has_start });
}

/// Returns the firings that `pieces` are about, oldest first.
pub fn join(pieces: &[Piece]) -> Vec<Firing> {
    let mut firings: Vec<Firing> = Vec::new();
    for piece in joined(pieces) {
        let previous_end = firings.last().map(|previous| previous.end.unwrap_or(previous.last_seen));
        let start = previous_end.filter(|end| piece.start < *end).map_or(piece.start, |end| end.max(piece.learned));
        firings.push(piece.firing(start));
    }

    let mut over = Vec::from_iter(pieces.iter().filter(|piece| piece.is_over()));
    over.sort_by_key(|piece| (piece.start, piece.stage.end(), piece.last_post));
    for late in over.into_iter().map(|piece| piece.firing(piece.start)) {
        let index = firings.partition_point(|known| Some(known.start) < late.end);
        match firings[..index].last_mut() {
            Some(known) if known.is_running => {}
            // Prometheus repeats an end for 15 minutes, also to a node that has not seen the firing.
            Some(known) if late.start < known.end.unwrap_or(known.last_seen) || late.start == known.start => {
                known.end = known.end.or(late.end);
            }
            _ => firings.insert(index, late),
        }
    }
    firings
}

/// Returns the earliest time before `since` from which on other records may correct `pieces`. A node that was away
/// learns of an end late, and then as it was last posted. It also forgets that an alert has expired since its start.
/// A pair's firing has several records, of which the first may lie before `since`. And only the record of the start has a
/// receiver that a reload has taken the firing from.
pub fn doubtful_from(pieces: &[Piece], since: Time) -> Option<Time> {
    let doubtful_from = |piece: Piece| match piece.stage {
        _ if !piece.is_chosen || piece.learned - piece.start > NETWORK_DELAY => Some(piece.start),
        FiringStage::Heard(_) | FiringStage::Expired(_) | FiringStage::Vanished => Some(piece.last_post),
        _ => None,
    };
    joined(pieces).into_iter().filter_map(doubtful_from).find(|at| *at < since)
}

fn joined(pieces: &[Piece]) -> Vec<Piece> {
    let mut sorted = Vec::from_iter(pieces.iter().filter(|piece| !piece.is_over()).copied());
    sorted.sort_by_key(|piece| (piece.learned, piece.weight()));
    sorted.dedup_by(|next, known| {
        let is_same = known.goes_on_with(next);
        if is_same {
            // A node that has seen the expiry knows better than one that was away.
            let (start, sequel) = match (known.sequel, next.sequel) {
                (Some(Sequel::AfterAbsence), Some(Sequel::Anew)) => (next.start, next.sequel),
                (Some(Sequel::Anew), _) => (known.start, known.sequel),
                _ => (known.start.min(next.start), known.sequel),
            };
            *known = Piece {
                start,
                sequel,
                learned: known.learned,
                is_chosen: known.is_chosen || next.is_chosen,
                ..if next.weight() > known.weight() { *next } else { *known }
            };
        }
        is_same
    });
    sorted
}

impl Piece {
    fn is_over(&self) -> bool {
        matches!(self.stage, FiringStage::Over(_))
    }

    /// Of the records of one firing, that with the greatest weight has its end.
    fn weight(&self) -> (Time, u8, Option<Time>) {
        let rank = match self.stage {
            // The nodes get one post at slightly different times.
            FiringStage::Began | FiringStage::Vanished | FiringStage::Over(_) => {
                return (self.last_post - ONE_POST, 0, None);
            }
            // It has begun again in the instant of an end.
            FiringStage::Running if self.learned == self.last_post => 5,
            FiringStage::Running => 1,
            FiringStage::Expired(_) => 2,
            FiringStage::Heard(_) => 3,
            FiringStage::Posted(_) => 4,
        };
        (self.last_post, rank, self.stage.end())
    }

    /// Whether `next`, which arrived no earlier, is about the same firing.
    fn goes_on_with(&self, next: &Piece) -> bool {
        match self.stage {
            _ if next.learned < self.last_post || next.learned == self.learned => true,
            FiringStage::Expired(end) => next.learned < end,
            // One Prometheus of a pair may still post a firing that the other one has ended.
            FiringStage::Heard(end) | FiringStage::Posted(end) => {
                next.learned < end || (next.start < end && !next.is_from_script)
            }
            _ => next.start - self.last_post <= ONE_POST,
        }
    }

    fn firing(&self, start: Time) -> Firing {
        let end = self.stage.end().map(|end| end.max(start));
        Firing {
            start,
            end,
            learned: if self.sequel == Some(Sequel::AfterAbsence) { start } else { self.learned.max(start) },
            last_seen: end.map_or(self.last_post, |end| end.max(self.last_post)).max(start),
            is_running: self.stage == FiringStage::Running,
            is_exact: true,
            is_recorded: true,
            is_chosen: self.is_chosen,
            has_expired: matches!(self.stage, FiringStage::Expired(_)),
        }
    }
}

/// Returns when `decision` took the state of `alert`. A message is made before its request, but the decision has the
/// alert's times from after it.
pub fn seen_at(decision: &Decision, alert: &Alert) -> Time {
    let request = decision.attempt.as_ref().map(|attempt| attempt.requested_at).or(decision.log.map(|log| log.at));
    request.filter(|_| alert.notified).unwrap_or(decision.at)
}

/// Returns the index of the one among the recorded `firings` that `decision` has as `alert`.
pub fn covering(firings: &[Firing], decision: &Decision, alert: &Alert) -> Option<usize> {
    let at = seen_at(decision, alert);
    // A decision has whole seconds.
    let starts_by = |time: Time| alert.starts_at.is_some_and(|start| start.timestamp() >= time.timestamp());

    let index = firings.partition_point(|firing| firing.learned <= at);
    let current = index.checked_sub(1).filter(|index| {
        let firing = &firings[*index];
        let is_next = firing.end.is_some_and(starts_by) && !is_bare_end(alert) && alert.starts_at > Some(firing.start);
        let is_stale = !alert.notified && alert.ends_at.is_none() && at - firing.last_seen > NETWORK_DELAY;
        // A retry has a firing that was not delivered, whatever was posted since.
        let is_retry = alert.notified && alert.status == Status::Firing && alert.ends_at.is_some();
        if firing.end.is_none() {
            return firing.is_running || alert.starts_at <= Some(firing.last_seen + SENDER_LEAD_MAX);
        }
        at <= firing.last_seen || is_retry || !(is_next || is_stale)
    });

    // The clock of the deciding node may be behind. And the first part of a pair's firing may lie before the period.
    let is_early = |next: &&Firing| next.start - at <= NETWORK_DELAY && starts_by(next.start);
    current.or(firings.get(index).filter(is_early).map(|_| index))
}

/// A post without `startsAt` leaves such an end if the alert does not fire.
fn is_bare_end(alert: &Alert) -> bool {
    alert.ends_at.is_some() && alert.ends_at <= alert.starts_at
}

/// Returns the firing that `decision` has as `alert`, for a time without records of firings.
pub fn inferred(decision: &Decision, alert: &Alert) -> Option<Firing> {
    let is_exact = alert.starts_at.is_some();
    let start = alert.starts_at.unwrap_or(decision.at);
    let end = if is_exact { alert.ends_at } else { (alert.status == Status::Resolved).then_some(decision.at) };

    (!is_bare_end(alert)).then_some(Firing {
        start,
        end,
        learned: start,
        last_seen: decision.last,
        is_running: false,
        is_exact,
        is_recorded: false,
        is_chosen: true,
        has_expired: false,
    })
}

impl Firing {
    /// Adds what another flush saw of this inferred firing. The later flush says whether it has ended.
    pub(super) fn absorb(&mut self, other: &Firing) {
        if (other.last_seen, other.end) > (self.last_seen, self.end) {
            (self.last_seen, self.end) = (other.last_seen, other.end);
        }
    }
}

/// Adds the `inferred` firings, which are sorted by start, to the recorded `firings`. Two Prometheus replicas report
/// different starts of one firing, and the first release logged none.
pub fn add_inferred(firings: &mut Vec<Firing>, inferred: &[Firing]) {
    let mut all: Vec<Firing> = Vec::with_capacity(inferred.len());
    for firing in inferred {
        let goes_on = |last: &&mut Firing| {
            if firing.is_exact {
                firing.start < last.end.unwrap_or(last.last_seen)
            } else {
                last.end.is_none() || firing.end.is_some()
            }
        };
        match all.last_mut().filter(goes_on) {
            Some(last) if firing.is_exact || last.end.is_none() => last.absorb(firing),
            Some(_) => {}
            None => all.push(*firing),
        }
    }

    let lasts_until = |firing: &Firing| firing.end.unwrap_or(firing.last_seen);
    all.retain(|firing| {
        let earlier = firings.partition_point(|known| known.start < lasts_until(firing));
        firings[..earlier].last().is_none_or(|known| lasts_until(known) <= firing.start)
    });
    firings.append(&mut all);
    firings.sort_by_key(|firing| firing.start);
}
