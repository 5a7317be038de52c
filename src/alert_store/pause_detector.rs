//! Detects that the process was paused. Firing posts that waited in a socket may have expired meanwhile, and must not
//! be taken for resolutions.
//!
//! Uses the monotonic clock, because a step of the wall clock delays no posts.

use std::{
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::time::Instant;

use crate::clock::{Clock, Time, delta};

/// A longer gap between heartbeats is a pause.
const GAP: Duration = Duration::from_secs(1);
/// How long after a pause requests may still come from its backlog.
const BACKLOG: Duration = Duration::from_secs(5);

/// The last heartbeat and the last pause, in milliseconds since the first heartbeat.
#[derive(Debug, Default)]
pub(super) struct PauseDetector {
    source: OnceLock<(Clock, Instant)>,
    beat: AtomicU64,
    stopped_at: AtomicU64,
    /// 0 if there was no pause.
    woke_at: AtomicU64,
}

impl PauseDetector {
    /// Records a heartbeat.
    pub fn beat(&self, clock: &Clock) {
        let source = self.source.get_or_init(|| (clock.clone(), clock.monotonic()));
        let now = elapsed(source);
        let before = self.beat.swap(now, Ordering::Relaxed);
        if span(before, now) > GAP {
            self.stopped_at.store(before, Ordering::Relaxed);
            self.woke_at.store(now, Ordering::Relaxed);
        }
    }

    /// The time at which to evaluate a post: the start of the pause while its backlog drains, otherwise `now`.
    pub fn moment(&self, now: Time) -> Time {
        let Some(source) = self.source.get() else { return now };
        let at = elapsed(source);
        let since_beat = span(self.beat.load(Ordering::Relaxed), at);
        if since_beat > GAP {
            return now - delta(since_beat);
        }
        let woke_at = self.woke_at.load(Ordering::Relaxed);
        if woke_at != 0 && span(woke_at, at) < BACKLOG {
            return now - delta(span(self.stopped_at.load(Ordering::Relaxed), at));
        }
        now
    }

    /// See [`super::Alerts::earliest_sent`].
    pub fn earliest_sent(&self, received: Instant) -> Instant {
        let Some((_, began)) = self.source.get() else { return received };
        let (stopped_at, woke_at) = (self.stopped_at.load(Ordering::Relaxed), self.woke_at.load(Ordering::Relaxed));
        let at = since(*began, received);
        let may_have_waited = woke_at != 0 && at > stopped_at && span(woke_at, at) < BACKLOG;
        if may_have_waited { *began + Duration::from_millis(stopped_at) } else { received }
    }
}

fn since(began: Instant, at: Instant) -> u64 {
    u64::try_from(at.saturating_duration_since(began).as_millis()).unwrap_or(u64::MAX)
}

fn elapsed((clock, began): &(Clock, Instant)) -> u64 {
    since(*began, clock.monotonic())
}

fn span(from: u64, to: u64) -> Duration {
    Duration::from_millis(to.saturating_sub(from))
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;
    use crate::clock::Correction;

    fn clock() -> (Clock, Correction) {
        let correction = Correction::default();
        (Clock::simulated(Time::UNIX_EPOCH).corrected(correction.clone()), correction)
    }

    async fn pass(seconds: u64) {
        tokio::time::advance(Duration::from_secs(seconds)).await;
    }

    /// The moment by which posts are judged, in seconds.
    fn moment(pauses: &PauseDetector, clock: &Clock) -> i64 {
        (pauses.moment(clock.now()) - Time::UNIX_EPOCH).num_seconds()
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_gap_posts_are_judged_by_its_beginning_for_a_while() {
        let (pauses, (clock, _)) = (PauseDetector::default(), clock());
        pass(5).await;
        assert_eq!(moment(&pauses, &clock), 5, "nobody beats");
        pauses.beat(&clock);
        pass(1).await;
        assert_eq!(moment(&pauses, &clock), 6);
        pass(29).await;
        assert_eq!(moment(&pauses, &clock), 5, "before the gap is noticed");
        pauses.beat(&clock);
        for _ in 0..5 {
            assert_eq!(moment(&pauses, &clock), 5);
            pass(1).await;
            pauses.beat(&clock);
        }
        assert_eq!(moment(&pauses, &clock), 40);
    }

    #[tokio::test(start_paused = true)]
    async fn a_message_after_a_pause_may_date_from_its_start() {
        let (pauses, (clock, _)) = (PauseDetector::default(), clock());
        let start = clock.monotonic();
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(pauses.earliest_sent(at(3)), at(3));
        pauses.beat(&clock);
        pass(30).await;
        pauses.beat(&clock);
        assert_eq!([0, 10, 34, 35].map(|received| pauses.earliest_sent(at(received))), [at(0), at(0), at(0), at(35)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_that_is_corrected_did_not_stand_still() {
        let (pauses, (clock, correction)) = (PauseDetector::default(), clock());
        pauses.beat(&clock);
        correction.set(TimeDelta::seconds(100));
        assert_eq!(moment(&pauses, &clock), 100);
        pass(1).await;
        pauses.beat(&clock);
        assert_eq!(moment(&pauses, &clock), 101);
    }
}
