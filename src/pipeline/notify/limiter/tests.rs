use std::time::Duration;

use super::*;
use crate::base::{clock::Clock, random::Random};

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
const PLAN: MemoryPlan = MemoryPlan { alerts: 64 * MIB };

fn integration(index: usize) -> IntegrationKey {
    IntegrationKey { receiver: "team".into(), kind: "webhook", index }
}

fn own(index: usize) -> LaneKey {
    LaneKey::Own(integration(index))
}

fn demand<'a>(integration: &'a IntegrationKey, job: &'a usize, message_bytes: usize) -> Demand<'a, usize> {
    Demand { job, integration, message_bytes, uses_tls: false, is_alarm: false, is_retry: false }
}

/// A limiter with its time. The jobs are numbered in the order in which they are offered.
struct Bench {
    limiter: AttemptLimiter<usize>,
    now: Instant,
    jobs: usize,
}

impl Bench {
    fn new(open_files_max: Option<u64>, integrations: usize) -> Self {
        Bench { limiter: AttemptLimiter::new(open_files_max, integrations), now: Clock::system().monotonic(), jobs: 0 }
    }

    fn enter(&mut self, index: usize, bytes: usize, is_alarm: bool, is_retry: bool) -> Entered {
        let integration = integration(index);
        let job = self.jobs;
        self.jobs += 1;
        self.limiter.enter(&Demand { is_alarm, is_retry, ..demand(&integration, &job, bytes) }, PLAN, self.now)
    }

    /// Offers `count` first attempts to the integration `index`, and returns the slots of those that begin at once.
    fn offer(&mut self, index: usize, count: usize, bytes: usize) -> Vec<AttemptSlot> {
        let slot = |entered| if let Entered::Running(slot) = entered { Some(slot) } else { None };
        (0..count).filter_map(|_| slot(self.enter(index, bytes, false, false))).collect()
    }

    fn start(&mut self, lane: &LaneKey) -> Vec<(usize, AttemptSlot)> {
        std::iter::from_fn(|| self.limiter.start_next(lane, PLAN, self.now)).collect()
    }

    /// Ends the attempt in `slot`, then each that follows it, and returns their jobs.
    fn one_by_one(&mut self, mut slot: AttemptSlot) -> Vec<usize> {
        let mut jobs = Vec::new();
        loop {
            self.limiter.leave(&slot);
            let Some((job, next)) = self.limiter.start_next(&slot.lane, PLAN, self.now) else { return jobs };
            jobs.push(job);
            slot = next;
        }
    }
}

#[test]
fn a_burst_runs_64_attempts_at_once_and_more_after_two_seconds() {
    let mut bench = Bench::new(None, 2);
    let running = bench.offer(0, 67, KIB);
    assert_eq!((running.len(), bench.offer(1, 1, KIB).len()), (64, 1));

    bench.limiter.leave(&running[0]);
    assert_eq!(bench.start(&own(0)).len(), 1);

    bench.now = bench.limiter.plan_look(&own(0), bench.now).unwrap();
    assert_eq!(bench.start(&own(0)).len(), 2);
    assert_eq!(bench.limiter.plan_look(&own(0), bench.now), None);
}

#[test]
fn a_waiting_lane_finds_that_its_share_has_grown() {
    let mut bench = Bench::new(None, 4);
    let others: Vec<_> = (1..4).flat_map(|index| bench.offer(index, 1, KIB)).collect();
    assert_eq!(bench.offer(0, 40, MIB).len(), 7);

    let first_look = bench.limiter.plan_look(&own(0), bench.now).unwrap();
    assert_eq!(bench.limiter.plan_look(&own(0), bench.now), None, "one timer is enough");
    bench.now = first_look;
    assert!(bench.start(&own(0)).is_empty());

    others.iter().for_each(|slot| bench.limiter.leave(slot));
    bench.now = bench.limiter.plan_look(&own(0), bench.now).unwrap();
    assert_eq!(bench.start(&own(0)).len(), 31 - 7);
}

#[test]
fn first_attempts_go_before_retries_and_an_idle_lane_is_forgotten() {
    let mut bench = Bench::new(Some(0), 1);
    let running = bench.offer(0, 1, KIB).remove(0);
    for is_retry in [true, false, true, false] {
        bench.enter(0, KIB, false, is_retry);
    }

    assert_eq!(bench.one_by_one(running), [2, 4, 1, 3]);
    assert!(bench.limiter.busy.is_empty());
}

#[test]
fn retries_that_hang_leave_room_for_a_first_attempt() {
    let mut bench = Bench::new(Some(1024), 1);
    for _ in 0..1000 {
        bench.enter(0, KIB, false, true);
    }
    bench.now += SLOT_WAIT_MAX;
    bench.start(&own(0));

    bench.enter(0, KIB, false, false);
    assert_eq!(Vec::from_iter(bench.start(&own(0)).into_iter().map(|(job, _)| job)), [1000]);
}

#[test]
fn many_busy_integrations_do_not_narrow_the_lane_of_oversize_messages() {
    let mut bench = Bench::new(Some(4096), 200);
    for index in 0..200 {
        bench.offer(index, 1, KIB);
    }
    assert_eq!((0..20).flat_map(|index| bench.offer(index, 1, 200 * KIB)).count(), 20);
}

#[test]
fn oversize_messages_take_turns_and_delay_no_other_message() {
    let mut bench = Bench::new(None, 3);
    let huge = bench.offer(0, 3, 60 * MIB).remove(0);
    assert!(bench.offer(1, 2, 60 * MIB).is_empty());
    assert_eq!((bench.offer(0, 2, MIB).len(), bench.offer(2, 2, MIB).len()), (2, 2));

    let pager = IntegrationKey { kind: "pagerduty", ..integration(0) };
    assert!(matches!(bench.limiter.enter(&demand(&pager, &99, 60 * MIB), PLAN, bench.now), Entered::Running(_)));
    assert_eq!(bench.one_by_one(huge), [1, 3, 2, 4]);
}

#[test]
fn alarms_do_not_wait_behind_a_storm_and_have_a_share_too() {
    let mut bench = Bench::new(Some(1024), 1);
    bench.offer(0, 1000, MIB);

    let begun = (0..1000).filter(|_| matches!(bench.enter(0, KIB, true, false), Entered::Running(_)));
    assert_eq!(begun.count(), 64);
}

#[test]
fn a_group_that_has_grown_in_the_queue_keeps_its_turn_and_counts_with_its_new_size() {
    let mut bench = Bench::new(None, 1);
    let key = integration(0);
    let running = bench.offer(0, 5, 10 * MIB);
    bench.limiter.leave(&running[0]);

    let (job, slot) = bench.start(&own(0)).remove(0);
    assert!(matches!(bench.limiter.confirm(slot, &demand(&key, &job, 15 * MIB), PLAN, bench.now), Entered::Queued(_)));
    assert!(bench.start(&own(0)).is_empty());

    bench.limiter.leave(&running[1]);
    let (again, slot) = bench.start(&own(0)).remove(0);
    assert_eq!((again, slot.bytes), (job, 15 * MIB + REQUEST_BYTES));

    let entered = bench.limiter.confirm(slot, &demand(&key, &job, 50 * MIB), PLAN, bench.now);
    assert!(matches!(entered, Entered::Running(AttemptSlot { lane: LaneKey::Oversize(_), .. })));
}

#[test]
fn a_request_counts_more_while_it_is_expected_to_use_tls() {
    let mut bench = Bench::new(None, 1);
    let key = integration(0);
    for job in 0..2000 {
        bench.limiter.enter(&Demand { uses_tls: true, ..demand(&key, &job, 0) }, PLAN, bench.now);
    }

    bench.now += SLOT_WAIT_MAX;
    let begun = bench.start(&own(0));
    assert_eq!(bench.limiter.running(), 372);

    for (job, slot) in begun {
        bench.limiter.confirm(slot, &demand(&key, &job, 0), PLAN, bench.now);
    }
    assert_eq!(bench.start(&own(0)).len(), 196);
}

#[test]
fn receivers_that_hang_one_after_the_other_leave_most_descriptors_free() {
    for open_files_max in [1024, 4096] {
        for integrations in [1, 12, 200] {
            let mut bench = Bench::new(Some(open_files_max as u64), integrations);
            for index in 0..integrations {
                bench.offer(index, 1100 / (index + 1), KIB);
                bench.now += SLOT_WAIT_MAX;
                bench.start(&own(index));
            }

            let running = bench.limiter.running();
            assert!(running <= open_files_max / 4 + integrations, "{running} for {integrations} of {open_files_max}");
        }
    }
}

/// Integrations whose attempts end at once, now and then, or never get messages of all sizes.
#[test]
fn at_every_step_a_job_waits_only_for_its_own_lane_and_the_kth_lane_holds_at_most_a_kth() {
    for seed in 0..40 {
        let random = Random::seeded(seed);
        let below = |count: usize| (random.next_u64() % count as u64) as usize;
        let ends_in_hundred: Vec<usize> = (0..2 + below(30)).map(|_| [100, 10, 0][below(3)]).collect();

        let mut bench = Bench::new([None, Some(1024), Some(4096)][below(3)], ends_in_hundred.len());
        let mut integration_of = Vec::new();
        let mut running: Vec<(usize, AttemptSlot)> = Vec::new();
        let mut oldest_first: Vec<LaneKey> = Vec::new();

        for _ in 0..60 {
            let index = below(ends_in_hundred.len());
            let bytes = [KIB, 60 * KIB, MIB, 9 * MIB, 70 * MIB][below(5)];
            for _ in 0..=below(100) {
                integration_of.push(index);
                let lane = match bench.enter(index, bytes, false, below(4) == 0) {
                    Entered::Running(slot) => running.push_mut((bench.jobs - 1, slot)).1.lane.clone(),
                    Entered::Queued(lane) => lane,
                };
                if !oldest_first.contains(&lane) {
                    oldest_first.push(lane);
                }
            }

            let has_ended = |(job, _): &mut (usize, AttemptSlot)| below(100) < ends_in_hundred[integration_of[*job]];
            running.extract_if(.., has_ended).for_each(|(_, slot)| bench.limiter.leave(&slot));
            oldest_first.retain(|lane| bench.limiter.busy.contains_key(lane));

            bench.now += SLOT_WAIT_MAX + Duration::from_millis(1);
            for (older, key) in oldest_first.iter().enumerate() {
                running.extend(bench.start(key));
                check_lane(&bench.limiter, key, older + 1, seed);
            }
        }
    }
}

/// Checks the lane `key`, which is the `rank`-th oldest busy one, after it has begun all that it may.
fn check_lane(limiter: &AttemptLimiter<usize>, key: &LaneKey, rank: usize, seed: u64) {
    let lane = &limiter.busy[key];
    // All integrations are of one kind, so there is one oversize lane.
    let share = |parts: usize| {
        let (bytes_parts, attempts_parts) = if key.is_oversize() { (1, OVERSIZE_PARTS) } else { (parts, parts) };
        (PLAN.messages() / bytes_parts, limiter.running_alone / attempts_parts)
    };

    let is_within_bound = lane.bytes <= share(rank).0 && lane.running <= share(rank).1;
    assert!(lane.running == 1 || is_within_bound, "seed {seed}: {key:?} holds too much");

    if let Some((bytes, is_retry)) = lane.next() {
        let (most_bytes, most_attempts) = share(limiter.busy.len() * if is_retry { 2 } else { 1 });
        let is_full = lane.bytes + bytes > most_bytes || lane.running >= most_attempts;
        assert!(lane.running > 0 && is_full, "seed {seed}: {key:?} waits although it has room");
    }
}
