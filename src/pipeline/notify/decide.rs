//! Whether this node may notify a key now: "Order" of docs/developing/notifying.md as a pure function, called again whenever an
//! input has changed.

use tokio::time::Instant;

use super::peer::Others;

/// The inputs of the decision. All times are monotonic.
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    pub now: Instant,
    pub is_due: bool,
    /// When the notification became due.
    pub tick: Instant,
    /// The end of this node's back-off.
    pub retry_at: Option<Instant>,
    pub others: Others,
    /// The peers were asked in this attempt, and all have answered or timed out.
    pub asked: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Nothing is due.
    Skip,
    /// Decide again at this instant.
    Wait(Instant),
    Ask,
    Send,
}

/// The first rule that applies wins.
#[must_use]
pub fn decide(s: &Situation) -> Decision {
    if !s.is_due {
        return Decision::Skip;
    }
    let barriers = [Some(s.tick), s.retry_at, s.others.claim_until, Some(s.others.turn)];
    match barriers.into_iter().flatten().find(|until| *until > s.now) {
        Some(until) => Decision::Wait(until),
        None if s.asked => Decision::Send,
        None => Decision::Ask,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;

    fn base() -> Instant {
        Instant::from_std(std::time::Instant::from(crate::base::clock::Clock::system().monotonic()))
    }

    fn moment(base: Instant, offset_ms: u64) -> Instant {
        base + Duration::from_millis(offset_ms)
    }

    proptest! {
        /// Whatever the barriers are, following the decisions leads to Send in a few steps, right after the last
        /// barrier.
        #[test]
        fn a_delivery_is_sent_once_every_barrier_has_passed(
            now in 0u64..100_000,
            tick in 0u64..100_000,
            retry in proptest::option::of(0u64..100_000),
            claim in proptest::option::of(0u64..100_000),
            turn in 0u64..100_000,
        ) {
            let base = base();
            let mut s = Situation {
                now: moment(base, now),
                is_due: true,
                tick: moment(base, tick),
                retry_at: retry.map(|ms| moment(base, ms)),
                others: Others { claim_until: claim.map(|ms| moment(base, ms)), turn: moment(base, turn) },
                asked: false,
            };
            let last = [tick, retry.unwrap_or(0), claim.unwrap_or(0), turn, now].into_iter().max().unwrap_or(0);
            let mut steps = 0;
            loop {
                steps += 1;
                prop_assert!(steps <= 6, "starved: {s:?}");
                match decide(&s) {
                    Decision::Wait(until) => {
                        prop_assert!(until > s.now && until <= moment(base, last));
                        s.now = until;
                    }
                    Decision::Ask => s.asked = true,
                    Decision::Send => break,
                    Decision::Skip => prop_assert!(false, "skipped a due notification"),
                }
            }
            prop_assert_eq!(s.now, moment(base, last));
        }
    }

    #[test]
    fn what_is_not_due_is_skipped_whatever_else_holds() {
        let now = base();
        let later = now + Duration::from_secs(1);
        let others = Others { claim_until: Some(later), turn: later };
        let s = Situation { now, is_due: false, tick: later, retry_at: Some(later), others, asked: false };
        assert_eq!(decide(&s), Decision::Skip);
    }

    #[test]
    fn nothing_is_sent_without_asking_first() {
        let now = base();
        let others = Others { claim_until: None, turn: now };
        let s = Situation { now, is_due: true, tick: now, retry_at: None, others, asked: false };
        assert_eq!(decide(&s), Decision::Ask);
        assert_eq!(decide(&Situation { asked: true, ..s }), Decision::Send);
    }
}
