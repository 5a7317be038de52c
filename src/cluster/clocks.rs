//! Decides whether this node corrects its wall clock to match its peers' clocks, and by how much ("Clocks" in
//! docs/developing/cluster-protocol.md).

use std::time::Duration;

use chrono::TimeDelta;

use super::{Member, View};
use crate::base::{clock::delta, durations::CLOCK_ERROR};

/// The maximum difference between two clocks that count as agreeing. It allows for the error of the measurement.
const AGREEMENT: TimeDelta = TimeDelta::seconds(1);

impl View {
    /// Returns the offset to add to this node's wall clock.
    ///
    /// A correction begins only if a majority of the members agree on another time, which takes at least three nodes.
    /// Without a majority, a correction continues while any peer's clock confirms it, as in a rolling restart.
    #[must_use]
    pub fn clock_correction(&self) -> TimeDelta {
        self.clock_correction_after(self.last_correction)
    }

    /// Returns the offset to add to this node's wall clock, like [`View::clock_correction`]. `last` is the offset that
    /// has applied so far, in place of the one stored in this view.
    #[must_use]
    pub fn clock_correction_after(&self, last: TimeDelta) -> TimeDelta {
        let kept = || self.members.iter().filter_map(offset_of).find(|offset| confirms(*offset, last));
        self.majority_offset().or_else(kept).unwrap_or_default()
    }

    /// Returns a live peer whose clock disagrees with this node's, both with and without this node's clock
    /// `correction`. Returns `None` if there is no such peer, or if a majority of the members decides which clock is
    /// right.
    #[must_use]
    pub fn disputed_clock(&self, correction: TimeDelta) -> Option<&Member> {
        let differs = |offset: TimeDelta| offset.abs().min((offset - correction).abs()) > AGREEMENT;
        let member = self.live().find(|member| member.clock_offset.is_some_and(differs))?;
        if self.majority_offset().is_some() { None } else { Some(member) }
    }

    /// Returns the offset from this node's clock to the time on which a majority of all members agree, or `None`
    /// without a majority. A member that is down has no vote: its replacement may run on the same wrong clock, which
    /// would then count twice.
    fn majority_offset(&self) -> Option<TimeDelta> {
        let mut offsets: Vec<TimeDelta> = self.live().filter_map(offset_of).collect();
        offsets.sort_unstable();
        let median = *offsets.get(offsets.len().saturating_sub(1) / 2)?;

        let is_majority = |votes: usize| 2 * votes > self.members.len();
        let votes_for_median = offsets.iter().filter(|offset| confirms(**offset, median)).count();
        if is_majority(votes_for_median) {
            return Some(median);
        }

        let votes_for_own_clock = offsets.iter().filter(|offset| offset.abs() <= AGREEMENT).count();
        is_majority(votes_for_own_clock).then(TimeDelta::zero)
    }
}

/// Returns a peer's clock offset, updated from `known` with the new measurement `measured`.
///
/// A measurement may be wrong by half of `round_trip`. If that error is large, `known` is moved only as far as needed
/// to fit the measurement.
pub(super) fn offset_after(known: Option<TimeDelta>, measured: TimeDelta, round_trip: Duration) -> TimeDelta {
    let error = delta(round_trip / 2);
    if error < CLOCK_ERROR { measured } else { known.unwrap_or_default().clamp(measured - error, measured + error) }
}

fn offset_of(member: &Member) -> Option<TimeDelta> {
    if member.is_self { Some(TimeDelta::zero()) } else { member.clock_offset }
}

/// Whether a peer's clock supports adding `correction` to this node's clock. `offset` is the peer's clock minus this
/// node's. The peer must agree with the corrected time, and be closer to it than to the uncorrected time.
fn confirms(offset: TimeDelta, correction: TimeDelta) -> bool {
    correction.abs() >= CLOCK_ERROR && (offset - correction).abs() < AGREEMENT.min(offset.abs())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::MemberState;

    /// Builds a view from the last correction and the peers' clock offsets, all in milliseconds.
    fn view(last: i64, peers: &[i64]) -> View {
        let member = || Member::new(String::new(), ([127, 0, 0, 1], 9094).into());
        let mut members = vec![Member { is_self: true, ..member() }];
        members.extend(peers.iter().map(|ms| Member { clock_offset: Some(TimeDelta::milliseconds(*ms)), ..member() }));
        View { members, last_correction: TimeDelta::milliseconds(last), ..View::default() }
    }

    /// Returns the correction in milliseconds, and whether the node warns of a disputed clock.
    fn outcome(view: &View) -> (i64, bool) {
        let correction = view.clock_correction();
        (correction.num_milliseconds(), view.disputed_clock(correction).is_some())
    }

    #[test]
    fn a_slow_measurement_moves_the_offset_only_into_its_error_range() {
        let after = |known: Option<i64>, measured, took| {
            offset_after(known.map(TimeDelta::seconds), TimeDelta::seconds(measured), Duration::from_secs(took))
                .num_seconds()
        };

        assert_eq!(
            [after(None, 2, 4), after(Some(120), 122, 4), after(None, 120, 4), after(None, 2, 0)],
            [0, 120, 118, 2]
        );
    }

    #[test]
    fn only_a_majority_that_agrees_begins_a_correction() {
        assert_eq!(outcome(&view(0, &[])), (0, false));
        assert_eq!(outcome(&view(0, &[-45_000])), (0, true));
        assert_eq!(outcome(&view(0, &[-600])), (0, false));
        assert_eq!(outcome(&view(0, &[-45_000, 3])), (0, false));
        assert_eq!(outcome(&view(0, &[-45_000, -90_000])), (0, true));
        assert_eq!(outcome(&view(0, &[-45_000, -45_000, 3])), (0, true));
        assert_eq!(outcome(&view(0, &[-45_000, -45_300])), (-45_000, false));
        assert_eq!(outcome(&view(0, &[600, 610])), (600, false));
    }

    #[test]
    fn a_member_that_is_down_begins_no_correction() {
        let mut view = view(0, &[-45_000, -45_000]);
        view.members[1].state = MemberState::Down;
        assert_eq!(outcome(&view), (0, true));
    }

    #[test]
    fn a_correction_lasts_while_a_peer_confirms_it_and_no_majority_objects() {
        assert_eq!(outcome(&view(-45_000, &[-45_010])), (-45_010, false));
        assert_eq!(outcome(&view(-45_000, &[-90_000])), (0, true));
        assert_eq!(outcome(&view(-45_000, &[-45_000, 3])), (0, false));
        assert_eq!(outcome(&view(-45_000, &[])), (0, false));
    }
}
