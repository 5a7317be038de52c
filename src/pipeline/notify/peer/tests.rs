//! Tests of the claim protocol, one for each rule.

use super::{HandOver, claims::*, *};
use crate::base::clock::Clock;

const MINUTE: Duration = Duration::from_secs(60);

fn now() -> Instant {
    Clock::system().monotonic() + Duration::from_secs(100_000)
}

fn secs(seconds: f64) -> Duration {
    Duration::from_secs_f64(seconds)
}

fn key() -> LogKey {
    LogKey { group_key: "{}:{}".into(), receiver: "team".into(), integration: "webhook".into(), index: 0 }
}

fn id() -> KeyId {
    KeyId::of(&key())
}

fn roster(me: &str) -> Roster {
    let all = ["a", "b", "c"].map(Name::from).to_vec();
    Roster { me: me.into(), live: all.clone(), ready: all, step: secs(2.0), peer_timeout: secs(15.0) }
}

/// Returns a failure after which the next node may try at once.
fn failing(retry_at: Instant) -> Failing {
    Failing {
        retry_at,
        hand_over: HandOver::AtOnce,
        permanent: false,
        posted_elsewhere: false,
        given_up: false,
        limit: MINUTE,
        log_count: 0,
    }
}

/// The member list and the claims of each of the three nodes a, b and c.
struct Three(Vec<(Roster, Claims)>);

impl Three {
    fn new() -> Self {
        Three(["a", "b", "c"].iter().map(|name| (roster(name), Claims::new(0))).collect())
    }

    fn ask(&mut self, index: usize, now: Instant) -> Claim {
        self.0[index].1.ask(id(), 0, MINUTE, now)
    }

    fn answer(&mut self, index: usize, asker: &str, claim: &Claim, now: Instant) -> Reply {
        let (roster, claims) = &mut self.0[index];
        claims.answer(&asker.into(), claim, 0, roster, now)
    }

    fn begin(&mut self, index: usize, now: Instant) -> bool {
        let (roster, claims) = &mut self.0[index];
        claims.begin(id(), 0, roster, now)
    }

    fn peer_waits(&mut self, index: usize, base: Instant, now: Instant) -> PeerWaits {
        let (roster, claims) = &mut self.0[index];
        claims.peer_waits(&key(), 0, base, roster, now)
    }
}

#[test]
fn the_wait_grows_with_the_position_in_name_order() {
    let now = now();
    let mut three = Three::new();
    let turns: Vec<_> = (0..3).map(|index| three.peer_waits(index, now, now).turn - now).collect();
    assert_eq!(turns, [secs(0.0), secs(2.0), secs(4.0)]);
}

#[test]
fn of_two_nodes_that_ask_at_once_the_one_with_the_earlier_name_sends() {
    let now = now();
    let mut three = Three::new();
    let a = three.ask(0, now);
    let b = three.ask(1, now);

    assert!(!three.answer(0, "b", &b, now).yes, "a asks and comes first");
    assert!(three.answer(1, "a", &a, now).yes, "b yields");
    assert!(three.answer(2, "a", &a, now).yes && three.answer(2, "b", &b, now).yes);
    assert!(three.begin(0, now) && !three.begin(1, now));
}

#[test]
fn a_question_from_before_the_log_moved_on_has_to_be_asked_again() {
    let now = now();
    let mut three = Three::new();
    three.ask(0, now);
    let (roster, claims) = &mut three.0[0];
    assert!(!claims.begin(id(), 1, roster, now), "peers with the entry consider the question closed");

    claims.step_back(id(), now);
    claims.ask(id(), 1, MINUTE, now);
    assert!(claims.begin(id(), 1, roster, now));
}

#[test]
fn turns_after_a_failure_count_from_one_moment_however_often_it_is_announced() {
    let now = now();
    let mut three = Three::new();
    three.ask(1, now);
    let failed = three.0[1].1.fail(id(), failing(now), &roster("b"), now);
    three.0[2].1.receive(&"b".into(), &failed, Duration::ZERO, now);
    let turn = three.peer_waits(2, now, now).turn;

    for second in 1..10 {
        let at = now + secs(f64::from(second));
        let question = three.0[2].1.ask(id(), 0, MINUTE, at);
        let reply = three.answer(1, "c", &question, at);
        three.0[2].1.receive(&"b".into(), &reply.own.unwrap(), Duration::ZERO, at);
        assert_eq!(three.peer_waits(2, now, at).turn, turn, "the same moment, announced again");
    }
}

#[test]
fn a_relayed_question_of_a_later_node_does_not_block() {
    let now = now();
    let mut three = Three::new();
    let a = three.ask(0, now);
    let b = three.ask(1, now);

    three.answer(2, "b", &b, now);
    three.answer(1, "a", &a, now);
    three.0[2].1.consulted(&"b".into(), id(), None, now);

    let reply = three.answer(2, "a", &a, now);
    let (holder, claim, age) = &reply.others[0];
    three.0[0].1.receive(&Name::from(&**holder), claim, Duration::from_millis(*age), now);
    assert!(reply.yes && three.begin(0, now), "c knows that b yielded");
    assert!(!three.begin(1, now));
}

#[test]
fn a_node_forwards_a_question_before_it_says_yes_to_a_second_asker() {
    let now = now();
    let mut three = Three::new();
    let rivals = |three: &mut Three, claim: &Claim, log_count| {
        let (roster, claims) = &mut three.0[2];
        claims.rivals(&"a".into(), claim, log_count, roster, now)
    };

    let b = three.ask(1, now);
    assert!(three.answer(2, "b", &b, now).yes);
    // Node b cannot reach a. It waits a second for a's answer, and then sends.
    assert!(three.begin(1, now));

    let a = three.ask(0, now);
    assert_eq!(rivals(&mut three, &a, 0), [Name::from("b")]);
    assert!(rivals(&mut three, &a, 1).is_empty(), "the log shows that b is done");
    assert!(!three.answer(2, "a", &a, now).yes, "b has not answered");

    let reply = three.answer(1, "a", &a, now);
    assert!(!reply.yes);
    three.0[2].1.consulted(&"b".into(), id(), reply.own.as_ref(), now);

    let reply = three.answer(2, "a", &a, now);
    let (holder, claim, age) = &reply.others[0];
    three.0[0].1.receive(&Name::from(&**holder), claim, Duration::from_millis(*age), now);
    assert!(!three.begin(0, now), "c has relayed that b is sending");
}

#[test]
fn a_sending_node_says_no_until_its_request_is_overdue() {
    let start = now();
    let mut three = Three::new();
    three.ask(0, start);
    assert!(three.begin(0, start));

    for (at, yes) in [(2.0, false), (69.0, false), (70.0, true)] {
        let now = start + secs(at);
        let b = three.ask(1, now);
        let reply = three.answer(0, "b", &b, now);
        assert_eq!((reply.yes, reply.own.map(|own| own.phase)), (yes, Some(ClaimPhase::Sending)), "{at}");
    }
}

#[test]
fn a_claim_expires_four_seconds_after_it_was_last_received() {
    let start = now();
    let mut three = Three::new();
    let a = three.ask(0, start);
    three.answer(1, "a", &a, start);
    assert_eq!(three.peer_waits(1, start, start).claim_until, Some(start + secs(4.0)));

    assert!(three.begin(0, start));
    let renewal = three.0[0].1.renewals(start + secs(1.0))[0];
    three.0[1].1.receive(&"a".into(), &renewal, Duration::ZERO, start + secs(1.0));
    assert_eq!(three.peer_waits(1, start, start + secs(2.0)).claim_until, Some(start + secs(5.0)));
    assert_eq!(three.peer_waits(1, start, start + secs(5.0)).claim_until, None);

    // A relayed claim keeps its age.
    three.0[2].1.receive(&"a".into(), &renewal, secs(3.5), start + secs(4.5));
    assert_eq!(three.peer_waits(2, start, start + secs(4.5)).claim_until, Some(start + secs(5.0)));
}

#[test]
fn the_log_entry_releases_the_claim() {
    let now = now();
    let mut three = Three::new();
    let a = three.ask(0, now);
    three.answer(1, "a", &a, now);

    let (roster, claims) = &mut three.0[1];
    assert!(claims.peer_waits(&key(), 0, now, roster, now).claim_until.is_some());
    assert!(claims.peer_waits(&key(), 1, now, roster, now).claim_until.is_none());
}

#[test]
fn an_old_claim_does_not_overtake_a_newer_one() {
    let now = now();
    let mut three = Three::new();
    let asking = three.ask(0, now);
    let dropped = three.0[0].1.step_back(id(), now).unwrap();

    three.0[1].1.receive(&"a".into(), &dropped, Duration::ZERO, now);
    three.0[1].1.receive(&"a".into(), &asking, Duration::ZERO, now);
    assert_eq!(three.peer_waits(1, now, now).claim_until, None);
}

#[test]
fn an_incumbent_retries_and_others_wait_for_its_retry() {
    let now = now();
    let mut three = Three::new();
    three.ask(1, now);

    let failing = Failing { hand_over: HandOver::AfterRetries, ..failing(now + secs(5.0)) };
    let claim = three.0[1].1.fail(id(), failing, &roster("b"), now);
    three.0[0].1.receive(&"b".into(), &claim, Duration::ZERO, now);
    assert_eq!(three.peer_waits(0, now, now).turn, now + secs(7.0));
    assert_eq!(three.peer_waits(1, now + secs(5.0), now).turn, now + secs(5.0));

    // While b is unreachable, it delays no other node.
    three.0[0].0.live.retain(|name| &**name != "b");
    three.0[0].0.ready.retain(|name| &**name != "b");
    assert_eq!(three.peer_waits(0, now, now).turn, now);
}

#[test]
fn a_node_that_is_starting_has_no_turn() {
    let now = now();
    let mut three = Three::new();
    assert_eq!(three.peer_waits(2, now, now).turn, now + secs(4.0));
    three.0[2].0.ready.remove(0);
    assert_eq!(three.peer_waits(2, now, now).turn, now + secs(2.0));
}

#[test]
fn after_a_hand_over_the_next_node_tries_at_once_with_the_longer_timeout() {
    let now = now();
    let mut three = Three::new();
    three.peer_waits(1, now, now);
    let asking = three.ask(0, now);
    assert_eq!(three.0[1].1.receive(&"a".into(), &asking, Duration::ZERO, now), None);
    assert!(three.peer_waits(1, now, now).claim_until.is_some());

    let failing = Failing { limit: 2 * MINUTE, ..failing(now + secs(9.0)) };
    let claim = three.0[0].1.fail(id(), failing, &roster("a"), now);
    assert_eq!(three.0[1].1.receive(&"a".into(), &claim, Duration::ZERO, now), Some(key()), "it waited and is woken");
    assert_eq!(three.peer_waits(1, now, now), PeerWaits { claim_until: None, turn: now });
    assert_eq!(three.0[1].1.limit(id()), Some(2 * MINUTE));
    assert!(three.peer_waits(0, now, now).turn >= failing.retry_at, "the node that failed waits for its back-off");
}

#[test]
fn an_unreachable_holder_is_asked_for_a_minute() {
    let now = now();
    let mut three = Three::new();
    let a = three.ask(0, now);
    three.answer(1, "a", &a, now);

    let (roster, claims) = &mut three.0[1];
    roster.live.remove(0);
    let unseen = |after: f64| claims.unreachable_holders(id(), 0, roster, now + secs(after)).len();
    assert_eq!((unseen(0.0), unseen(59.0), unseen(60.0)), (1, 1, 0));
    assert!(claims.unreachable_holders(id(), 1, roster, now).is_empty(), "notified meanwhile");
}

#[test]
fn a_dead_nodes_request_counts_as_orphaned_for_a_minute() {
    let now = now();
    let mut three = Three::new();
    let a = three.ask(0, now);
    three.0[1].1.receive(&"a".into(), &Claim { phase: ClaimPhase::Sending, ..a }, Duration::ZERO, now);

    let at = now + secs(3.0);
    let until = |claims: &Claims| claims.orphaned_until(id(), at);
    let (roster, claims) = &mut three.0[1];
    assert_eq!(until(claims), None, "it lives");

    claims.peer_lost(&"a".into(), at);
    assert_eq!(until(claims), Some(now + MINUTE));

    // A node that started later learns of the orphaned request by asking, even the node that had sent it.
    for asker in ["a", "c"] {
        let mut started = Claims::new(100);
        let reply = claims.answer(&asker.into(), &started.ask(id(), 0, MINUTE, at), 0, roster, at);
        for (holder, claim, age) in reply.others {
            started.receive_relayed(&holder.into(), &asker.into(), &claim, Duration::from_millis(age), at);
        }
        assert_eq!(until(&started), Some(now + MINUTE), "{asker}");
    }

    // The request was delivered after all. Its log entry only arrived after the node was found dead.
    claims.note_logged(id(), 1, |holder, began| holder == "a" && began == now);
    assert_eq!(until(claims), None);
}

#[test]
fn a_dead_nodes_logged_request_is_not_orphaned() {
    let now = now();
    let mut three = Three::new();
    let a = three.ask(0, now);
    three.answer(1, "a", &a, now);

    let claims = &mut three.0[1].1;
    claims.note_logged(id(), 1, |holder, _| holder == "a");
    claims.peer_lost(&"a".into(), now);
    assert_eq!(claims.orphaned_until(id(), now), None);
}

#[test]
fn a_claim_is_soon_forgotten_only_if_its_notification_is_in_the_log() {
    for is_logged in [true, false] {
        let now = now();
        let mut three = Three::new();
        let question = three.ask(0, now);
        three.answer(1, "a", &question, now);

        let claims = &mut three.0[1].1;
        claims.note_logged(id(), 1, |_, _| is_logged);
        claims.sweep(now + secs(10.0));
        assert_eq!(claims.is_empty(), is_logged);
    }
}

/// Two nodes have both begun to send during a partition.
#[test]
fn a_claim_outlasts_a_concurrent_senders_log_entry() {
    let now = now();
    let mut three = Three::new();
    let b = three.ask(1, now);
    assert!(three.begin(1, now));
    three.answer(0, "b", &b, now);

    let at = now + secs(1.0);
    let sends = three.0[1].1.renewals(now + secs(1.0));
    let (roster, a) = &mut three.0[0];
    a.receive(&"b".into(), &sends[0], Duration::ZERO, at);
    a.note_logged(id(), 1, |holder, _| holder == "c");
    assert!(a.peer_waits(&key(), 1, at, roster, at).claim_until.is_some());

    // The claim is also valid on a node that receives it only now.
    three.0[1].1.note_logged(id(), 1, |holder, _| holder == "c");
    let sends = three.0[1].1.renewals(at);
    let (roster, c) = &mut three.0[2];
    c.receive(&"b".into(), &sends[0], Duration::ZERO, at);
    assert!(c.peer_waits(&key(), 1, at, roster, at).claim_until.is_some());

    // Only the log entry of b's own notification releases b's claim.
    c.note_logged(id(), 2, |holder, _| holder == "b");
    assert!(c.peer_waits(&key(), 2, at, roster, at).claim_until.is_none());
}

/// A third node relays the claim of a request that began before the log's newest entry, and is still in flight.
#[test]
fn a_relayed_claim_outlasts_a_concurrent_senders_log_entry() {
    let now = now();
    let mut three = Three::new();
    three.ask(1, now);
    assert!(three.begin(1, now));
    let sends = three.0[1].1.renewals(now);

    let (roster, c) = &mut three.0[2];
    let at = now + secs(1.0);
    c.note_logged(id(), 1, |holder, _| holder == "a");
    c.receive_relayed(&"b".into(), &"c".into(), &sends[0], secs(1.0), at);
    c.note_logged(id(), 1, |holder, _| holder == "a");
    assert!(c.peer_waits(&key(), 1, at, roster, at).claim_until.is_some());

    // The relayed claim has the newer `log_count`, so the same log entry does not release it.
    let asks = three.0[0].1.ask(id(), 1, MINUTE, at);
    let relayed = three.0[2].1.answer(&"a".into(), &asks, 1, &self::roster("c"), at).others;
    assert_eq!(
        relayed.iter().map(|(holder, claim, _)| (holder.as_str(), claim.log_count)).collect::<Vec<_>>(),
        [("b", 1)]
    );
}

#[test]
fn a_cancelled_request_is_orphaned_and_a_failed_one_is_not() {
    for given_up in [true, false] {
        let now = now();
        let mut three = Three::new();
        three.ask(0, now);
        assert!(three.begin(0, now));

        let at = now + secs(20.0);
        let failing = Failing { given_up, ..failing(at) };
        three.0[0].1.fail(id(), failing, &roster("a"), at);

        // The failure is announced again a while later, in an answer.
        let later = at + secs(5.0);
        let question = three.ask(1, later);
        let own = three.answer(0, "b", &question, later).own.unwrap();
        let claims = &mut three.0[1].1;
        claims.receive(&"a".into(), &own, Duration::ZERO, later);
        assert_eq!(claims.orphaned_until(id(), later), given_up.then_some(now + MINUTE));

        // A later question that is withdrawn leaves no orphaned request.
        let much_later = now + secs(70.0);
        three.ask(0, much_later);
        let claim = three.0[0].1.step_back(id(), much_later + secs(0.5)).unwrap();
        three.0[1].1.receive(&"a".into(), &claim, Duration::ZERO, much_later + secs(0.5));
        assert_eq!(three.0[1].1.orphaned_until(id(), much_later + secs(0.5)), None);
    }
}

#[test]
fn a_no_without_a_valid_claim_still_blocks_sending_for_a_second() {
    let now = now();
    let mut three = Three::new();
    three.ask(1, now);
    three.0[1].1.refused(id(), now);
    assert!(!three.begin(1, now));
    assert_eq!(three.peer_waits(1, now, now).claim_until, Some(now + secs(1.0)));
}

#[test]
fn a_node_that_was_paused_while_asking_does_not_send() {
    let now = now();
    let mut three = Three::new();
    three.ask(0, now);
    three.0[0].1.invalidate_question(id(), now + secs(0.001));
    assert!(!three.begin(0, now));
}

#[test]
fn a_sweep_drops_released_and_expired_claims() {
    let now = now();
    let mut three = Three::new();
    let a = three.ask(0, now);
    three.answer(1, "a", &a, now);
    three.0[0].1.release(id(), false, now);

    for (_, claims) in &mut three.0 {
        claims.sweep(now + secs(120.0));
        assert!(claims.is_empty());
    }
}

#[test]
fn a_node_that_waits_for_its_turn_is_woken_when_the_one_before_fails() {
    let now = now();
    let mut three = Three::new();
    assert!(three.peer_waits(1, now, now).turn > now, "before any claim for the key was received");
    three.0[1].1.step_back(id(), now);
    three.0[1].1.sweep(now + secs(1.0));

    three.ask(0, now);
    let claim = three.0[0].1.fail(id(), failing(now + secs(9.0)), &roster("a"), now);
    assert_eq!(three.0[1].1.receive(&"a".into(), &claim, Duration::ZERO, now), Some(key()));
}

/// Lets node `index` fail with an error response at `now`, with a retry 5 s later. The other nodes receive its claim.
fn refuse(three: &mut Three, index: usize, permanent: bool, now: Instant) -> Claim {
    let hand_over = if permanent { HandOver::InTurn } else { HandOver::AfterRetries };
    let failing = Failing { hand_over, permanent, ..failing(now + secs(5.0)) };

    three.ask(index, now);
    let (roster, claims) = &mut three.0[index];
    let name = roster.me.clone();
    let claim = claims.fail(id(), failing, roster, now);

    for other in (0..3).filter(|other| *other != index) {
        three.0[other].1.receive(&name, &claim, Duration::ZERO, now);
    }
    claim
}

#[test]
fn the_duration_of_a_refused_nodes_first_request_counts_towards_the_peer_timeout() {
    for (took, hands_over) in [(14.0, false), (15.0, true)] {
        let now = now();
        let mut three = Three::new();
        let failed_at = now + secs(took);
        let failing = Failing { hand_over: HandOver::AfterRetries, ..failing(now + secs(took + 1.0)) };

        three.ask(0, now);
        assert!(three.begin(0, now));
        let (roster, claims) = &mut three.0[0];
        assert_eq!(claims.fail(id(), failing, roster, failed_at).incumbent, !hands_over, "after {took} s");
    }
}

#[test]
fn a_node_that_is_refused_three_times_lets_the_others_try() {
    let now = now();
    let mut three = Three::new();
    assert!(refuse(&mut three, 0, false, now).incumbent);
    assert!(refuse(&mut three, 0, false, now).incumbent);
    assert_eq!(three.peer_waits(1, now, now).turn, now + secs(7.0), "they stand back at first");

    assert!(!refuse(&mut three, 0, false, now).incumbent);
    assert_eq!(three.peer_waits(1, now, now).turn, now);

    let later = now + secs(0.1);
    refuse(&mut three, 1, false, later);
    assert_eq!(three.peer_waits(2, now, later).turn, later, "one attempt each");

    refuse(&mut three, 2, false, later);
    // All have failed, so the receiver itself is down. The nodes take turns, with one attempt after each backoff.
    assert_eq!(three.peer_waits(0, now, later).turn, later + secs(5.0));
    assert_eq!(three.peer_waits(1, now, later).turn, later + secs(7.0));

    let round = later + secs(5.0);
    refuse(&mut three, 0, false, round);
    assert_eq!(three.peer_waits(1, now, round).turn, round + secs(5.0));
    assert_eq!(three.peer_waits(0, now, round).turn, round + secs(9.0));
}

#[test]
fn a_node_that_is_refused_for_longer_than_the_peer_timeout_lets_the_others_try() {
    let now = now();
    let mut three = Three::new();
    assert!(refuse(&mut three, 0, false, now).incumbent);
    assert!(!refuse(&mut three, 0, false, now + secs(15.0)).incumbent);
}

#[test]
fn what_is_refused_permanently_is_tried_by_each_node_in_turn() {
    let first = now();
    let mut three = Three::new();

    for flush in [first, first + secs(20.0)] {
        for index in 0..3 {
            let turn = flush + secs(5.0 * index as f64);
            assert_eq!(three.peer_waits(index, flush, turn).turn, turn, "node {index}");
            refuse(&mut three, index, true, turn);
        }
        assert!(three.peer_waits(0, flush, flush).turn > flush);
    }
}

#[test]
fn the_answer_of_a_failed_node_includes_its_failure() {
    let now = now();
    let mut three = Three::new();
    let log_count = 7;
    let failing = Failing { log_count, ..failing(now) };
    three.0[0].1.fail(id(), failing, &roster("a"), now);

    let question = three.0[1].1.ask(id(), log_count, MINUTE, now);
    let own = three.0[0].1.answer(&"b".into(), &question, log_count, &roster("a"), now).own.unwrap();
    three.0[1].1.receive(&"a".into(), &own, Duration::ZERO, now);
    assert_eq!(three.0[1].1.failures(id(), log_count, &roster("b")), 1);
}

#[test]
fn a_permanent_refusal_is_forgotten_although_nothing_releases_it() {
    let now = now();
    let mut three = Three::new();
    refuse(&mut three, 0, true, now);

    for (_, claims) in &mut three.0 {
        claims.sweep(now + secs(119.0));
        assert_eq!(claims.len(), 1);
        claims.sweep(now + secs(125.0));
        assert!(claims.is_empty());
    }
}

#[test]
fn a_wait_whose_delivery_is_gone_is_forgotten() {
    let now = now();
    let mut three = Three::new();
    let turn = three.peer_waits(1, now + secs(600.0), now).turn;
    let claims = &mut three.0[1].1;
    claims.sweep(turn);
    assert_eq!(claims.len(), 1, "however long the wait is");

    claims.sweep(turn + secs(120.0));
    assert!(claims.is_empty());
}

#[test]
fn claims_beyond_the_limit_are_ignored_and_counted() {
    let now = now();
    let mut claims = Claims::new(0);
    let holder = Name::from("a");
    let claim = Claims::new(0).ask(id(), 0, MINUTE, now);

    for index in (0..).take(KEYS_MAX + 3) {
        let key = KeyId::of(&LogKey { index, ..key() });
        claims.receive(&holder, &Claim { key, ..claim }, Duration::ZERO, now);
    }
    claims.receive(&holder, &claim, Duration::ZERO, now);
    assert_eq!((claims.len(), claims.take_ignored(), claims.take_ignored()), (KEYS_MAX, 3, 0));
}

#[test]
fn peers_wait_only_for_a_live_node_that_got_the_post_and_retries() {
    for (permanent, posted_elsewhere, keeps) in [(false, false, true), (true, false, false), (false, true, false)] {
        let now = now();
        let mut three = Three::new();
        let failing = Failing { permanent, posted_elsewhere, ..failing(now) };
        let claim = three.0[0].1.fail(id(), failing, &roster("a"), now);

        let (roster, claims) = &mut three.0[1];
        claims.receive(&"a".into(), &claim, Duration::ZERO, now);
        assert_eq!(claims.peer_attempts(id(), 0, roster, now + MINUTE).retried_until.is_some(), keeps);
        assert_eq!(
            claims.peer_attempts(id(), 0, roster, now + 2 * MINUTE).retried_until,
            None,
            "it has stopped retrying"
        );

        roster.live.remove(0);
        assert_eq!(claims.peer_attempts(id(), 0, roster, now).retried_until, None, "it is dead");
    }
}
