use super::{super::owed::FailureKind, *};
use crate::state::nflog::{Delivered, Fired, Known, ListedBatch, Writer};

const WAIT: Duration = Duration::from_secs(30);

fn at(seconds: i64) -> Time {
    Time::from_timestamp(1_800_000_000 + seconds, 0).unwrap()
}

/// Returns an alert in its first firing, accepted at second 0 and resolved at the second `ended`, if given.
fn fact(hash: u64, ended: Option<i64>) -> Fact {
    Fact {
        hash: AlertHash(hash),
        period: 1,
        accepted_at: at(0),
        updated_at: at(0),
        newest_start: at(0),
        ends_at: at(ended.unwrap_or(1_000_000)),
        phase: if ended.is_some() { Phase::Ended } else { Phase::Firing },
        muting: Muting::None,
        seen_over: None,
    }
}

fn dedup(entry: Option<&LogEntry>) -> Dedup<'_> {
    Dedup::new(entry, None, at(100_000))
}

fn standing_in(entry: Option<&LogEntry>, fact: &Fact) -> Standing {
    dedup(entry).standing(fact).0
}

/// Returns the log entry after a series of notifications, each given by its second and its alerts.
fn history(log_count: &[(i64, &[Fact])]) -> LogEntry {
    written_by("n", None, log_count)
}

fn written_by(node: &str, mut entry: Option<LogEntry>, log_count: &[(i64, &[Fact])]) -> LogEntry {
    for (seconds, facts) in log_count {
        entry = Some(after_request(node, entry.as_ref(), (*seconds, *seconds), facts));
    }
    entry.unwrap()
}

fn after_request(node: &str, entry: Option<&LogEntry>, (sent, done): (i64, i64), facts: &[Fact]) -> LogEntry {
    let resolved = facts.iter().filter(|fact| fact.phase.is_over()).map(Fact::end);
    let delivered = Delivered {
        seen: entry.cloned().map(std::sync::Arc::new),
        due: at(sent),
        sent: at(sent),
        done: at(done),
        firing: facts.iter().filter(|fact| !fact.phase.is_over()).map(|fact| (fact.hash, fact.period)).collect(),
        resolved: resolved.collect(),
        receiver_data: None,
        repeat_interval: WAIT,
    };
    LogEntry::after(entry, &delivered, Writer::named(node), WAIT)
}

fn terms(send_resolved: bool) -> Terms {
    Terms { send_resolved, group_interval: Duration::from_secs(1), repeat_interval: Duration::from_secs(3600) }
}

fn reason(entry: Option<&LogEntry>, facts: &[Fact], send_resolved: bool, tick: i64) -> Option<Reason> {
    dedup(entry).reason(facts, terms(send_resolved), flush(tick), None)
}

fn flush(tick: i64) -> Flush {
    Flush { tick: at(tick), since: None, shares_entry: false }
}

#[test]
fn only_an_unsilenced_end_closes_the_incident_of_a_silenced_alert_that_fires_or_is_in_its_grace_period() {
    let entry = history(&[(1, &[fact(1, None), fact(2, None)])]);
    for phase in [Phase::Firing, Phase::Unconfirmed, Phase::Awaited] {
        let silenced = Fact { phase, muting: Muting::UntilResolved, ..fact(2, None) };
        let reason_with = |muting| reason(Some(&entry), &[Fact { muting, ..fact(1, Some(5)) }, silenced], true, 10);

        assert_eq!(reason_with(Muting::UntilResolved), None, "{phase:?}");
        assert_eq!(reason_with(Muting::None), Some(Reason::AllAlertsResolved), "{phase:?}");
    }
}

#[test]
fn entries_of_alertmanager_are_compared_by_time() {
    let listed = |second, firing, resolved| {
        let batch = ListedBatch {
            timestamp: at(second),
            expires_at: at(9000),
            firing,
            resolved,
            receiver_data: Default::default(),
        };
        LogEntry::from_alertmanager(&batch, None)
    };

    let second_firing = Fact { period: 2, ..fact(1, None) };
    let mut entry = listed(30, vec![1], vec![]);
    assert_eq!(standing_in(Some(&entry), &Fact { seen_over: Some(at(-1)), ..second_firing }), Standing::Firing);

    let after_firing_at = |second| standing_in(Some(&listed(second, vec![1], vec![])), &fact(1, Some(0)));
    assert_eq!([30, 600].map(after_firing_at), [Standing::End, Standing::LeftOut]);

    entry.join(&listed(60, vec![], vec![1]));
    for (case, fact, expected) in [
        ("missed the end", second_firing, Standing::LeftOut),
        ("held", Fact { phase: Phase::Held, ends_at: at(50), ..second_firing }, Standing::LeftOut),
        ("waited for its turn", Fact { period: 2, ..fact(1, Some(50)) }, Standing::LeftOut),
        ("posted since", Fact { updated_at: at(61), ..second_firing }, Standing::NewFiring),
        (
            "began in their wait",
            Fact { newest_start: at(55), updated_at: at(55), ..second_firing },
            Standing::NewFiring,
        ),
    ] {
        assert_eq!(standing_in(Some(&entry), &fact), expected, "{case}");
    }
}

#[test]
fn reasons_are_those_of_alertmanager() {
    let a = fact(1, None);
    let b = fact(2, None);
    let a_over = fact(1, Some(50));
    let b_over = fact(2, Some(50));
    let open = history(&[(30, &[a])]);
    let both = history(&[(30, &[a, b])]);
    let closed = history(&[(30, &[a]), (60, &[a_over])]);
    let again = Fact { period: 2, accepted_at: at(70), ..a };

    type Row<'a> = (Option<&'a LogEntry>, &'a [Fact], bool, Option<Reason>);
    let table: [Row<'_>; 12] = [
        (None, &[a], true, Some(Reason::FirstNotification)),
        (None, &[fact(1, Some(20))], true, None),
        (Some(&closed), &[again], true, Some(Reason::FirstNotification)),
        (Some(&open), &[a, b], true, Some(Reason::NewAlertsAdded)),
        (Some(&both), &[a_over, b_over], true, Some(Reason::AllAlertsResolved)),
        (Some(&both), &[a_over, b_over], false, Some(Reason::AllAlertsResolved)),
        (Some(&closed), &[a_over], true, None),
        (Some(&both), &[a_over, b], true, Some(Reason::SomeAlertsResolved)),
        (Some(&both), &[a_over, b], false, None),
        (Some(&both), &[a, b], true, None),
        (Some(&both), &[a], true, None),
        (Some(&both), &[], true, None),
    ];

    for (entry, facts, send_resolved, want) in table {
        assert_eq!(reason(entry, facts, send_resolved, 330), want, "{facts:?}");
    }
}

#[test]
fn a_post_that_overtakes_the_resolved_of_a_flush_is_no_new_firing() {
    let open = history(&[(30, &[fact(1, None)])]);
    let posted_after = |millis| {
        let accepted_at = at(330) + Duration::from_millis(millis);
        standing_in(Some(&open), &Fact { period: 2, accepted_at, seen_over: Some(at(330)), ..fact(1, None) })
    };
    assert_eq!([5, 1000].map(posted_after), [Standing::Firing, Standing::NewFiring]);
}

#[test]
fn a_later_start_from_a_prometheus_pair_does_not_make_an_overtaking_post_a_new_firing() {
    let open = history(&[(30, &[fact(1, None)])]);
    let restarted = Fact { period: 2, newest_start: at(390), seen_over: Some(at(330)), ..fact(1, None) };
    let accepted = |accepted_at| standing_in(Some(&open), &Fact { accepted_at, ..restarted });
    let instant = Duration::from_millis(5);
    assert_eq!([at(330) - instant, at(330), at(330) + instant].map(accepted), [Standing::Firing; 3]);
    assert_eq!([at(0), at(329), at(331)].map(accepted), [Standing::NewFiring; 3]);
}

#[test]
fn an_end_that_was_flushed_at_its_acceptance_still_makes_the_next_start_a_new_firing() {
    let ended = Fact { accepted_at: at(330), ..fact(1, Some(330)) };
    let again = Fact { accepted_at: at(330), newest_start: at(390), seen_over: Some(at(330)), ..fact(1, None) };
    let notified = history(&[(30, &[fact(1, None)]), (330, &[ended])]);
    assert_eq!(standing_in(Some(&notified), &again), Standing::NewFiring);

    let end = Known { period: 1, explicit: true, ends_at: at(330) };
    let noted = LogEntry::noted(Some(&history(&[(30, &[fact(1, None)])])), &[(AlertHash(1), end)], at(330), WAIT);
    assert_eq!(standing_in(Some(&noted), &again), Standing::NewFiring, "without `send_resolved`");
}

#[test]
fn a_repeat_is_due_at_a_flush_that_is_milliseconds_early() {
    let facts = [fact(1, None)];
    let early = Flush { tick: at(3630) - Duration::from_millis(3), since: None, shares_entry: false };
    let reason = dedup(Some(&history(&[(30, &facts)]))).reason(&facts, terms(true), early, None);
    assert_eq!(reason, Some(Reason::RepeatIntervalElapsed));
}

#[test]
fn sites_that_share_a_group_key_do_not_page_in_turns() {
    let ours = fact(1, None);
    let theirs = fact(2, None);
    let is_due = |message: Fact, group: &[Fact], tick| {
        let entry = written_by("other", Some(history(&[(30, &[ours])])), &[(60, &[message])]);
        reason(Some(&entry), group, true, tick).is_some()
    };

    assert!(!is_due(theirs, &[ours], 330));
    assert!(is_due(theirs, &[ours], 3630), "the repeat counts from this site's message");
    assert!(is_due(fact(2, Some(50)), &[ours], 330), "the incident may be closed");
    assert!(is_due(theirs, &[ours, theirs], 330), "a peer of this site lacked the alert");
}

#[test]
fn the_repeat_counts_from_the_tick_unless_the_notification_left_long_after_it() {
    let a = fact(1, None);
    let terms = Terms { group_interval: Duration::from_secs(300), ..terms(true) };
    let due_at = |left: i64, tick: i64| {
        let mut entry = history(&[(left, &[a])]);
        entry.due_at = at(30);
        dedup(Some(&entry)).reason(&[a], terms, flush(tick), None).is_some()
    };

    assert!(due_at(34, 3630) && !due_at(34, 3629), "a question and a turn");
    assert!(!due_at(290, 3630) && due_at(290, 3930), "the receiver was out");
}

#[test]
fn the_repeat_is_due_at_the_tick_itself() {
    let a = fact(1, None);
    let open = history(&[(30, &[a])]);
    assert_eq!(reason(Some(&open), &[a], true, 3629), None);
    assert_eq!(reason(Some(&open), &[a], true, 3630), Some(Reason::RepeatIntervalElapsed));

    let over = history(&[(30, &[a]), (60, &[fact(1, Some(50))])]);
    assert_eq!(reason(Some(&over), &[fact(1, Some(50))], true, 99_999), None);
}

#[test]
fn muted_alerts_neither_cause_nor_repeat_anything() {
    let muted = Fact { muting: Muting::Suppressed, ..fact(1, None) };
    assert_eq!(reason(None, &[muted], true, 30), None);
    assert_eq!(reason(Some(&history(&[(30, &[fact(1, None)])])), &[muted], true, 99_999), None);
}

#[test]
fn an_end_that_others_know_ends_a_firing_of_before_it_however_it_is_numbered_here() {
    let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
    let waited = Fact { period: 2, accepted_at: at(45), newest_start: at(48), ..fact(1, None) };
    assert_eq!(standing_in(Some(&closed), &waited), Standing::LeftOut);

    let later = Fact { newest_start: at(55), ..waited };
    assert_eq!(standing_in(Some(&closed), &later), Standing::NewFiring);
}

#[test]
fn a_logged_end_does_not_outlast_later_posts() {
    // A clock that was ahead has dated the resolution later than the start of the next firing.
    let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(150))])]);
    let next = Fact { period: 2, accepted_at: at(70), newest_start: at(70), updated_at: at(160), ..fact(1, None) };
    assert_eq!(standing_in(Some(&closed), &next), Standing::NewFiring);

    let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
    let posted_at = |second| standing_in(Some(&closed), &Fact { updated_at: at(second), ..fact(1, None) });
    assert_eq!([45, 55].map(posted_at), [Standing::LeftOut, Standing::NewFiring]);
}

#[test]
fn a_firing_that_one_sender_ended_and_another_still_sees_is_notified_once() {
    let notified_firing = history(&[(30, &[fact(1, None)])]);
    let goes_on = Fact { period: 2, accepted_at: at(90), newest_start: at(10), ..fact(1, None) };
    assert_eq!(standing_in(Some(&notified_firing), &goes_on), Standing::Firing);

    let over = Fact { ends_at: at(100), phase: Phase::Ended, ..goes_on };
    assert_eq!(standing_in(Some(&notified_firing), &over), Standing::End);

    let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
    assert_eq!(standing_in(Some(&closed), &goes_on), Standing::NewFiring, "its end was told, and is not true");
}

#[test]
fn a_firing_that_began_after_the_notified_end_counts_as_new_though_its_period_is_the_same() {
    let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
    let again = Fact { newest_start: at(55), ..fact(1, None) };
    assert_eq!(standing_in(Some(&closed), &again), Standing::NewFiring);

    let over = Fact { newest_start: at(55), ..fact(1, Some(100)) };
    assert_eq!(standing_in(Some(&closed), &over), Standing::QuietEnd, "nobody heard that it fired again");

    let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))]), (90, &[again]), (120, &[over])]);
    assert_eq!(standing_in(Some(&closed), &again), Standing::LeftOut);
    assert_eq!(standing_in(Some(&closed), &over), Standing::LeftOut);
}

#[test]
fn an_end_that_its_sender_dates_before_the_start_is_known_as_the_end_of_that_firing() {
    let odd = Fact { newest_start: at(55), ..fact(1, Some(50)) };
    assert_eq!((odd.end().ends_at, fact(1, Some(50)).end().ends_at), (at(55), at(50)));
    let closed = history(&[(30, &[fact(1, None)]), (60, &[odd])]);
    assert_eq!(standing_in(Some(&closed), &odd), Standing::LeftOut);
}

#[test]
fn a_copy_older_than_the_notified_end_is_left_out() {
    let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
    assert_eq!(standing_in(Some(&closed), &fact(1, None)), Standing::LeftOut);

    let first = Fact { period: 1, ..fact(1, None) };
    let second = history(&[(30, &[Fact { period: 2, ..first }])]);
    assert_eq!(standing_in(Some(&second), &fact(1, Some(20))), Standing::LeftOut);
}

#[test]
fn an_alert_whose_numbering_was_forgotten_counts_as_new_by_its_acceptance() {
    let fifth = Fact { period: 5, ..fact(1, Some(50)) };
    let closed = history(&[(30, &[Fact { period: 5, ..fact(1, None) }]), (60, &[fifth])]);
    let reborn = Fact { period: 1, accepted_at: at(100), ..fact(1, None) };
    assert_eq!(standing_in(Some(&closed), &reborn), Standing::NewFiring);
}

#[test]
fn an_alert_whose_numbering_was_forgotten_is_notified_to_its_end() {
    let earlier = Fact { period: 3, ..fact(1, None) };
    let earlier_over = Fact { period: 3, ..fact(1, Some(50)) };
    let reborn = Fact { accepted_at: at(100), newest_start: at(100), ..fact(1, None) };
    let over = Fact { accepted_at: at(100), newest_start: at(100), ..fact(1, Some(150)) };

    let open = history(&[(30, &[earlier]), (60, &[earlier_over]), (130, &[reborn])]);
    assert_eq!(standing_in(Some(&open), &reborn), Standing::Firing);
    assert_eq!(standing_in(Some(&open), &over), Standing::End);

    let closed = history(&[(30, &[earlier]), (60, &[earlier_over]), (130, &[reborn]), (160, &[over])]);
    assert_eq!(standing_in(Some(&closed), &over), Standing::LeftOut);
    assert_eq!(standing_in(Some(&closed), &reborn), Standing::LeftOut, "an old copy");
}

#[test]
fn an_end_that_was_only_concluded_is_taken_back_by_a_later_sign_of_life() {
    let expired = Fact { phase: Phase::Expired, ..fact(1, Some(50)) };
    let closed = history(&[(30, &[fact(1, None)]), (60, &[expired])]);
    assert_eq!(standing_in(Some(&closed), &fact(1, None)), Standing::NewFiring);
    assert_eq!(standing_in(Some(&closed), &expired), Standing::LeftOut);
}

#[test]
fn a_somewhat_later_end_that_has_passed_too_is_no_sign_of_life_though_somebody_did_not_answer() {
    let expired = Fact { phase: Phase::Expired, ..fact(1, Some(50)) };
    let closed = history(&[(30, &[fact(1, None)]), (60, &[expired])]);
    let held = Fact { ends_at: at(51), phase: Phase::Held, ..expired };
    assert_eq!(standing_in(Some(&closed), &held), Standing::LeftOut);

    let open = history(&[(30, &[fact(1, None)])]);
    assert_eq!(standing_in(Some(&open), &held), Standing::LeftOut, "and nothing is concluded from it");
}

#[test]
fn an_expired_alert_that_may_have_been_notified_as_resolved_does_not_fire_while_a_peer_is_missing() {
    let expired = Fact { phase: Phase::Expired, ..fact(1, Some(50)) };
    let mut concurrent = history(&[(60, &[expired])]).history(expired.hash).unwrap().clone();
    let writer = Writer::named("other");
    concurrent.fired = Some(Fired { done: at(60), writer, sent: at(60), period: 1, saw: None });
    assert_eq!(concurrent.last_status(), LastStatus::Unsure);

    let held = Fact { phase: Phase::Held, ..expired };
    let entry = LogEntry::new(2, at(60), at(9000), Default::default(), [(expired.hash, concurrent)]);
    let found = [held, expired, fact(1, None)].map(|fact| standing_in(Some(&entry), &fact));
    assert_eq!(found, [Standing::LeftOut, Standing::End, Standing::NewFiring]);
}

#[test]
fn a_group_of_which_only_departed_alerts_were_notified_firing_is_closed() {
    let a = fact(1, None);
    let b = fact(2, None);
    let entry = history(&[(30, &[a, b]), (60, &[b]), (90, &[fact(2, Some(80))])]);
    assert!(!says_firing(&entry), "a was told firing at 30 and has left");
    assert!(says_firing(&history(&[(30, &[a, b]), (60, &[b])])));
}

#[test]
fn repeated_ends_are_no_news() {
    let closed = history(&[(30, &[fact(1, None)]), (60, &[fact(1, Some(50))])]);
    for (end, start) in [(50, 0), (120, 0), (120, 120)] {
        let repeated = Fact { newest_start: at(start), ..fact(1, Some(end)) };
        assert_eq!(reason(Some(&closed), &[repeated], true, 300), None, "{end} {start}");
    }
}

#[test]
fn firing_again_is_news_only_if_a_flush_has_seen_the_end() {
    let open = history(&[(30, &[fact(1, None)])]);
    let again = Fact { period: 2, accepted_at: at(90), newest_start: at(89), ..fact(1, None) };
    assert_eq!(standing_in(Some(&open), &again), Standing::Firing, "it flaps");
    assert_eq!(standing_in(Some(&open), &Fact { seen_over: Some(at(60)), ..again }), Standing::NewFiring);

    let end = Known { period: 1, explicit: true, ends_at: at(50) };
    let seen = LogEntry::noted(Some(&open), &[(AlertHash(1), end)], at(60), WAIT);
    assert_eq!(standing_in(Some(&seen), &again), Standing::NewFiring);
    assert!(says_firing(&seen) && seen.due_at == open.due_at, "nobody was notified");

    let delivered = Delivered {
        seen: None,
        due: at(90),
        sent: at(91),
        done: at(91),
        firing: vec![(AlertHash(1), 2)],
        resolved: vec![],
        receiver_data: None,
        repeat_interval: WAIT,
    };
    let notified = LogEntry::after(Some(&seen), &delivered, Writer::named("n"), WAIT);
    assert_eq!(standing_in(Some(&notified), &again), Standing::Firing);
}

#[test]
fn what_only_the_disk_knows_is_news_when_a_sender_confirms_it() {
    let doubtful = Fact { phase: Phase::Unconfirmed, ..fact(1, None) };
    assert_eq!(standing_in(None, &doubtful), Standing::LeftOut);

    let open = history(&[(30, &[fact(1, None)])]);
    assert_eq!(standing_in(Some(&open), &doubtful), Standing::QuietFiring, "the receiver knows of it");
    assert_eq!(reason(Some(&open), &[doubtful], true, 99_999), None, "and is not told again");
}

#[test]
fn what_still_fires_when_its_silence_ends_is_notified_again() {
    let a = fact(1, None);
    let b = fact(2, None);
    let open = history(&[(30, &[a, b])]);
    let reason = |facts: &[Fact]| {
        dedup(Some(&open)).reason(facts, terms(true), flush(330), Some(&|place, since| place == 1 && since == at(30)))
    };

    assert_eq!(reason(&[a, b]), Some(Reason::RepeatIntervalElapsed));
    assert_eq!(reason(&[a, Fact { muting: Muting::Suppressed, ..b }]), None);
    assert_eq!(reason(&[a, fact(2, Some(50))]), Some(Reason::SomeAlertsResolved));
}

#[test]
fn a_flush_that_a_peer_has_made_sends_only_what_that_peer_lacked() {
    let a = fact(1, None);
    let terms = Terms { group_interval: Duration::from_secs(300), ..terms(true) };
    let open = history(&[(30, &[a])]);
    let is_due = |accepted, since| {
        let b = Fact { accepted_at: at(accepted), ..fact(2, None) };
        dedup(Some(&open)).reason(&[a, b], terms, Flush { tick: at(40), since, shares_entry: false }, None).is_some()
    };

    assert!(is_due(20, None) && !is_due(32, None));
    assert!(is_due(32, Some(at(40))), "the group has begun anew");
}

#[test]
fn a_flush_that_is_an_instant_before_the_next_one_of_a_peer_is_that_next_one() {
    let a = fact(1, None);
    let terms = Terms { group_interval: Duration::from_secs(300), ..terms(true) };
    let open = history(&[(30, &[a])]);
    let b = Fact { accepted_at: at(100), ..fact(2, None) };

    for facts in [&[a, b][..], &[fact(1, Some(100))]] {
        let is_due = |early| {
            let flush = Flush { tick: at(330) - TimeDelta::milliseconds(early), ..flush(330) };
            dedup(Some(&open)).reason(facts, terms, flush, None).is_some()
        };
        assert_eq!([0, 1, 250, 1000].map(is_due), [true, true, true, false]);
    }
}

#[test]
fn a_firing_that_the_last_message_lacked_is_due() {
    let a = fact(1, None);
    let b = fact(2, None);
    let closed = history(&[(30, &[a, b]), (60, &[fact(2, Some(50))])]);
    assert_eq!(reason(Some(&closed), &[a], true, 90), Some(Reason::FirstNotification));
}

/// Returns the log entry after two overlapping requests. Alert 1 was notified at 30. One node then sends
/// `firing_message` from 60 to 63, and another node, unaware of that, sends `message` during `span`.
fn overlapping(page: &[Fact], message: &[Fact], span: (i64, i64)) -> LogEntry {
    let open = history(&[(30, &[fact(1, None)])]);
    let mut entry = after_request("n", Some(&open), (60, 63), page);
    entry.join(&after_request("other", Some(&open), span, message));
    entry
}

#[test]
fn a_firing_is_due_once_more_if_a_message_without_any_began_or_was_answered_after_its_page() {
    let over = fact(1, Some(50));
    let live = fact(2, None);

    for page in [&[over, live][..], &[live]] {
        for span in [(55, 70), (60, 70), (61, 62), (61, 70)] {
            let closed = overlapping(page, &[over], span);
            assert_eq!(reason(Some(&closed), &[live], true, 90), Some(Reason::FirstNotification), "{span:?}");

            let reopened = written_by("n", Some(closed), &[(90, &[live])]);
            assert_eq!(reason(Some(&reopened), &[live], true, 120), None, "{span:?}");
        }
    }
}

#[test]
fn an_alertmanager_reads_no_firing_after_a_late_resolved() {
    let closed = overlapping(&[fact(2, None)], &[fact(1, Some(50))], (60, 70));
    assert_eq!(closed.listed(), (vec![], vec![1]));
}

#[test]
fn overlapping_messages_that_leave_the_incident_open_make_nothing_due() {
    let over = fact(1, Some(50));
    let live = fact(2, None);

    for (message, span) in [(&[over, live][..], (61, 70)), (&[over, fact(3, None)], (61, 70)), (&[over], (55, 59))] {
        let entry = overlapping(&[over, live], message, span);
        assert_eq!(reason(Some(&entry), &[live], true, 90), None, "{message:?}");
    }
}

#[test]
fn only_a_grace_period_keeps_another_alerts_end_from_closing_the_incident() {
    let open = history(&[(30, &[fact(1, None), fact(2, None)])]);
    let beside = |phase| reason(Some(&open), &[Fact { phase, ..fact(1, Some(50)) }, fact(2, Some(50))], true, 90);
    assert_eq!([Phase::Awaited, Phase::Held].map(beside), [None, Some(Reason::AllAlertsResolved)]);
}

#[tokio::test(start_paused = true)]
async fn an_owed_firing_lasts_until_it_is_delivered_or_fails_at_the_end_of_its_flush() {
    let over = fact(1, Some(40));
    let began = crate::base::clock::Clock::system().monotonic();
    let mut owed = Owed::default();
    let standing =
        |owed: &Owed, entry: Option<&LogEntry>, fact: Fact| Dedup::new(entry, Some(owed), at(50)).standing(&fact).0;

    assert!(owed.add([over.hash].into_iter(), None, began + WAIT));
    owed.failed(&[over.hash], began, FailureKind::Error);
    assert_eq!(standing(&owed, None, over), Standing::NewFiring);
    assert_eq!(standing(&owed, None, Fact { muting: Muting::Suppressed, ..over }), Standing::LeftOut);
    assert_eq!(standing(&owed, Some(&history(&[(35, &[fact(1, None)])])), over), Standing::End);

    owed.failed(&[over.hash], began + WAIT, FailureKind::Error);
    assert_eq!(standing(&owed, None, over), Standing::UnknownEnd);
    assert_eq!(owed.take_given_up(None, began + WAIT), [over.hash]);
}

#[test]
fn a_time_interval_ends_the_retries_of_a_failed_firing_but_not_its_wait() {
    let muted = Fact { muting: Muting::Interval, ..fact(1, None) };
    let mut owed = Owed::default();
    let began = crate::base::clock::Clock::system().monotonic();
    owed.add([muted.hash].into_iter(), None, began + WAIT);

    for (answer, expected) in [(FailureKind::None, Standing::NewFiring), (FailureKind::Error, Standing::LeftOut)] {
        owed.failed(&[muted.hash], began, answer);
        assert_eq!(Dedup::new(None, Some(&owed), at(50)).standing(&muted).0, expected);
    }
}

#[test]
fn a_refusal_ends_the_retries_of_the_firings_in_its_request() {
    let alerts = [1, 2].map(AlertHash);
    let flushed = crate::base::clock::Clock::system().monotonic();
    let mut owed = Owed::default();
    owed.add(alerts.into_iter(), None, flushed + WAIT);

    owed.failed(&alerts[..1], flushed, FailureKind::Refusal { peers_try_until: flushed + WAIT });
    assert!(!owed.has(alerts[0], None) && owed.has(alerts[1], None));
    assert_eq!(owed.take_given_up(None, flushed), [], "a peer may still deliver it");
    assert_eq!(owed.take_given_up(None, flushed + WAIT), alerts[..1]);
}
