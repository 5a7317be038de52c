use super::{super::undelivered::FailureKind, *};
use crate::state::nflog::{Delivered, Fired, LatestEnd, ListedBatch, NodeHash};

const WAIT: Duration = Duration::from_secs(30);

fn at(seconds: i64) -> Time {
    Time::from_timestamp(1_800_000_000 + seconds, 0).unwrap()
}

/// Returns an alert in its first firing, accepted at second 0 and resolved at the second `ended`, if given.
fn snapshot(hash: u64, ended: Option<i64>) -> AlertSnapshot {
    AlertSnapshot {
        hash: AlertHash(hash),
        firing_number: 1,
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

fn dedup_status_in(entry: Option<&LogEntry>, snapshot: &AlertSnapshot) -> DedupStatus {
    dedup(entry).dedup_status(snapshot).0
}

/// Returns the log entry after a series of notifications, each given by its second and its alerts.
fn history(messages: &[(i64, &[AlertSnapshot])]) -> LogEntry {
    written_by("n", None, messages)
}

fn written_by(node: &str, mut entry: Option<LogEntry>, messages: &[(i64, &[AlertSnapshot])]) -> LogEntry {
    for (seconds, snapshots) in messages {
        entry = Some(after_request(node, entry.as_ref(), (*seconds, *seconds), snapshots));
    }
    entry.unwrap()
}

fn after_request(
    node: &str,
    entry: Option<&LogEntry>,
    (requested_at, answered_at): (i64, i64),
    snapshots: &[AlertSnapshot],
) -> LogEntry {
    let resolved = snapshots.iter().filter(|snapshot| snapshot.phase.is_over()).map(AlertSnapshot::end);
    let delivered = Delivered {
        prior_entry: entry.cloned().map(std::sync::Arc::new),
        due: at(requested_at),
        requested_at: at(requested_at),
        answered_at: at(answered_at),
        firing: snapshots
            .iter()
            .filter(|snapshot| !snapshot.phase.is_over())
            .map(|snapshot| (snapshot.hash, snapshot.firing_number))
            .collect(),
        resolved: resolved.collect(),
        receiver_data: None,
        repeat_interval: WAIT,
    };
    LogEntry::after(entry, &delivered, NodeHash::named(node), WAIT)
}

fn settings(send_resolved: bool) -> DedupSettings {
    DedupSettings { send_resolved, group_interval: Duration::from_secs(1), repeat_interval: Duration::from_secs(3600) }
}

fn reason(entry: Option<&LogEntry>, snapshots: &[AlertSnapshot], send_resolved: bool, tick: i64) -> Option<Reason> {
    dedup(entry).reason(snapshots, settings(send_resolved), flush(tick), None)
}

fn flush(tick: i64) -> Flush {
    Flush { tick: at(tick), since: None, shares_entry: false }
}

#[test]
fn only_an_unsilenced_end_closes_the_incident_of_a_silenced_alert_that_fires_or_is_in_its_grace_period() {
    let entry = history(&[(1, &[snapshot(1, None), snapshot(2, None)])]);
    for phase in [Phase::Firing, Phase::Unconfirmed, Phase::InGrace] {
        let silenced = AlertSnapshot { phase, muting: Muting::UntilResolved, ..snapshot(2, None) };
        let reason_with =
            |muting| reason(Some(&entry), &[AlertSnapshot { muting, ..snapshot(1, Some(5)) }, silenced], true, 10);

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

    let second_firing = AlertSnapshot { firing_number: 2, ..snapshot(1, None) };
    let mut entry = listed(30, vec![1], vec![]);
    assert_eq!(
        dedup_status_in(Some(&entry), &AlertSnapshot { seen_over: Some(at(-1)), ..second_firing }),
        DedupStatus::Firing
    );

    let after_firing_at = |second| dedup_status_in(Some(&listed(second, vec![1], vec![])), &snapshot(1, Some(0)));
    assert_eq!([30, 600].map(after_firing_at), [DedupStatus::End, DedupStatus::LeftOut]);

    entry.join(&listed(60, vec![], vec![1]));
    for (case, snapshot, expected) in [
        ("missed the end", second_firing, DedupStatus::LeftOut),
        ("held", AlertSnapshot { phase: Phase::Held, ends_at: at(50), ..second_firing }, DedupStatus::LeftOut),
        ("waited for its turn", AlertSnapshot { firing_number: 2, ..snapshot(1, Some(50)) }, DedupStatus::LeftOut),
        ("posted since", AlertSnapshot { updated_at: at(61), ..second_firing }, DedupStatus::NewFiring),
        (
            "began in their wait",
            AlertSnapshot { newest_start: at(55), updated_at: at(55), ..second_firing },
            DedupStatus::NewFiring,
        ),
    ] {
        assert_eq!(dedup_status_in(Some(&entry), &snapshot), expected, "{case}");
    }
}

#[test]
fn reasons_are_those_of_alertmanager() {
    let a = snapshot(1, None);
    let b = snapshot(2, None);
    let a_over = snapshot(1, Some(50));
    let b_over = snapshot(2, Some(50));
    let open = history(&[(30, &[a])]);
    let both = history(&[(30, &[a, b])]);
    let closed = history(&[(30, &[a]), (60, &[a_over])]);
    let again = AlertSnapshot { firing_number: 2, accepted_at: at(70), ..a };

    type Row<'a> = (Option<&'a LogEntry>, &'a [AlertSnapshot], bool, Option<Reason>);
    let table: [Row<'_>; 12] = [
        (None, &[a], true, Some(Reason::FirstNotification)),
        (None, &[snapshot(1, Some(20))], true, None),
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

    for (entry, snapshots, send_resolved, want) in table {
        assert_eq!(reason(entry, snapshots, send_resolved, 330), want, "{snapshots:?}");
    }
}

#[test]
fn a_post_that_overtakes_the_resolved_of_a_flush_is_no_new_firing() {
    let open = history(&[(30, &[snapshot(1, None)])]);
    let posted_after = |millis| {
        let accepted_at = at(330) + Duration::from_millis(millis);
        dedup_status_in(
            Some(&open),
            &AlertSnapshot { firing_number: 2, accepted_at, seen_over: Some(at(330)), ..snapshot(1, None) },
        )
    };
    assert_eq!([5, 1000].map(posted_after), [DedupStatus::Firing, DedupStatus::NewFiring]);
}

#[test]
fn a_later_start_from_a_prometheus_pair_does_not_make_an_overtaking_post_a_new_firing() {
    let open = history(&[(30, &[snapshot(1, None)])]);
    let restarted =
        AlertSnapshot { firing_number: 2, newest_start: at(390), seen_over: Some(at(330)), ..snapshot(1, None) };
    let accepted = |accepted_at| dedup_status_in(Some(&open), &AlertSnapshot { accepted_at, ..restarted });
    let instant = Duration::from_millis(5);
    assert_eq!([at(330) - instant, at(330), at(330) + instant].map(accepted), [DedupStatus::Firing; 3]);
    assert_eq!([at(0), at(329), at(331)].map(accepted), [DedupStatus::NewFiring; 3]);
}

#[test]
fn an_end_that_was_flushed_at_its_acceptance_still_makes_the_next_start_a_new_firing() {
    let ended = AlertSnapshot { accepted_at: at(330), ..snapshot(1, Some(330)) };
    let again =
        AlertSnapshot { accepted_at: at(330), newest_start: at(390), seen_over: Some(at(330)), ..snapshot(1, None) };
    let notified = history(&[(30, &[snapshot(1, None)]), (330, &[ended])]);
    assert_eq!(dedup_status_in(Some(&notified), &again), DedupStatus::NewFiring);

    let end = LatestEnd { firing_number: 1, explicit: true, ends_at: at(330) };
    let noted = LogEntry::noted(Some(&history(&[(30, &[snapshot(1, None)])])), &[(AlertHash(1), end)], at(330), WAIT);
    assert_eq!(dedup_status_in(Some(&noted), &again), DedupStatus::NewFiring, "without `send_resolved`");
}

#[test]
fn a_repeat_is_due_at_a_flush_that_is_milliseconds_early() {
    let snapshots = [snapshot(1, None)];
    let early = Flush { tick: at(3630) - Duration::from_millis(3), since: None, shares_entry: false };
    let reason = dedup(Some(&history(&[(30, &snapshots)]))).reason(&snapshots, settings(true), early, None);
    assert_eq!(reason, Some(Reason::RepeatIntervalElapsed));
}

#[test]
fn sites_that_share_a_group_key_do_not_notify_alternately() {
    let ours = snapshot(1, None);
    let theirs = snapshot(2, None);
    let is_due = |message: AlertSnapshot, group: &[AlertSnapshot], tick| {
        let entry = written_by("other", Some(history(&[(30, &[ours])])), &[(60, &[message])]);
        reason(Some(&entry), group, true, tick).is_some()
    };

    assert!(!is_due(theirs, &[ours], 330));
    assert!(is_due(theirs, &[ours], 3630), "the repeat counts from this site's message");
    assert!(is_due(snapshot(2, Some(50)), &[ours], 330), "the incident may be closed");
    assert!(is_due(theirs, &[ours, theirs], 330), "a peer of this site lacked the alert");
}

#[test]
fn the_repeat_counts_from_the_tick_unless_the_notification_left_long_after_it() {
    let a = snapshot(1, None);
    let settings = DedupSettings { group_interval: Duration::from_secs(300), ..settings(true) };
    let due_at = |left: i64, tick: i64| {
        let mut entry = history(&[(left, &[a])]);
        entry.due_at = at(30);
        dedup(Some(&entry)).reason(&[a], settings, flush(tick), None).is_some()
    };

    assert!(due_at(34, 3630) && !due_at(34, 3629), "a question and a turn");
    assert!(!due_at(290, 3630) && due_at(290, 3930), "the receiver was out");
}

#[test]
fn the_repeat_is_due_at_the_tick_itself() {
    let a = snapshot(1, None);
    let open = history(&[(30, &[a])]);
    assert_eq!(reason(Some(&open), &[a], true, 3629), None);
    assert_eq!(reason(Some(&open), &[a], true, 3630), Some(Reason::RepeatIntervalElapsed));

    let over = history(&[(30, &[a]), (60, &[snapshot(1, Some(50))])]);
    assert_eq!(reason(Some(&over), &[snapshot(1, Some(50))], true, 99_999), None);
}

#[test]
fn muted_alerts_neither_cause_nor_repeat_anything() {
    let muted = AlertSnapshot { muting: Muting::Suppressed, ..snapshot(1, None) };
    assert_eq!(reason(None, &[muted], true, 30), None);
    assert_eq!(reason(Some(&history(&[(30, &[snapshot(1, None)])])), &[muted], true, 99_999), None);
}

#[test]
fn a_logged_end_resolves_an_earlier_firing_whatever_its_number_here() {
    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[snapshot(1, Some(50))])]);
    let waited = AlertSnapshot { firing_number: 2, accepted_at: at(45), newest_start: at(48), ..snapshot(1, None) };
    assert_eq!(dedup_status_in(Some(&closed), &waited), DedupStatus::LeftOut);

    let later = AlertSnapshot { newest_start: at(55), ..waited };
    assert_eq!(dedup_status_in(Some(&closed), &later), DedupStatus::NewFiring);
}

#[test]
fn a_logged_end_does_not_outlast_later_posts() {
    // A clock that was ahead has dated the resolution later than the start of the next firing.
    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[snapshot(1, Some(150))])]);
    let next = AlertSnapshot {
        firing_number: 2,
        accepted_at: at(70),
        newest_start: at(70),
        updated_at: at(160),
        ..snapshot(1, None)
    };
    assert_eq!(dedup_status_in(Some(&closed), &next), DedupStatus::NewFiring);

    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[snapshot(1, Some(50))])]);
    let posted_at =
        |second| dedup_status_in(Some(&closed), &AlertSnapshot { updated_at: at(second), ..snapshot(1, None) });
    assert_eq!([45, 55].map(posted_at), [DedupStatus::LeftOut, DedupStatus::NewFiring]);
}

#[test]
fn a_firing_that_one_sender_ended_and_another_still_sees_is_notified_once() {
    let notified_firing = history(&[(30, &[snapshot(1, None)])]);
    let goes_on = AlertSnapshot { firing_number: 2, accepted_at: at(90), newest_start: at(10), ..snapshot(1, None) };
    assert_eq!(dedup_status_in(Some(&notified_firing), &goes_on), DedupStatus::Firing);

    let over = AlertSnapshot { ends_at: at(100), phase: Phase::Ended, ..goes_on };
    assert_eq!(dedup_status_in(Some(&notified_firing), &over), DedupStatus::End);

    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[snapshot(1, Some(50))])]);
    assert_eq!(dedup_status_in(Some(&closed), &goes_on), DedupStatus::NewFiring, "its end was told, and is not true");
}

#[test]
fn a_firing_that_began_after_the_notified_end_is_new_even_with_the_same_number() {
    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[snapshot(1, Some(50))])]);
    let again = AlertSnapshot { newest_start: at(55), ..snapshot(1, None) };
    assert_eq!(dedup_status_in(Some(&closed), &again), DedupStatus::NewFiring);

    let over = AlertSnapshot { newest_start: at(55), ..snapshot(1, Some(100)) };
    assert_eq!(dedup_status_in(Some(&closed), &over), DedupStatus::QuietEnd, "nobody heard that it fired again");

    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[snapshot(1, Some(50))]), (90, &[again]), (120, &[over])]);
    assert_eq!(dedup_status_in(Some(&closed), &again), DedupStatus::LeftOut);
    assert_eq!(dedup_status_in(Some(&closed), &over), DedupStatus::LeftOut);
}

#[test]
fn an_end_that_its_sender_dates_before_the_start_is_known_as_the_end_of_that_firing() {
    let odd = AlertSnapshot { newest_start: at(55), ..snapshot(1, Some(50)) };
    assert_eq!((odd.end().ends_at, snapshot(1, Some(50)).end().ends_at), (at(55), at(50)));
    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[odd])]);
    assert_eq!(dedup_status_in(Some(&closed), &odd), DedupStatus::LeftOut);
}

#[test]
fn a_copy_older_than_the_notified_end_is_left_out() {
    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[snapshot(1, Some(50))])]);
    assert_eq!(dedup_status_in(Some(&closed), &snapshot(1, None)), DedupStatus::LeftOut);

    let first = AlertSnapshot { firing_number: 1, ..snapshot(1, None) };
    let second = history(&[(30, &[AlertSnapshot { firing_number: 2, ..first }])]);
    assert_eq!(dedup_status_in(Some(&second), &snapshot(1, Some(20))), DedupStatus::LeftOut);
}

#[test]
fn an_alert_whose_numbering_was_forgotten_counts_as_new_by_its_acceptance() {
    let fifth = AlertSnapshot { firing_number: 5, ..snapshot(1, Some(50)) };
    let closed = history(&[(30, &[AlertSnapshot { firing_number: 5, ..snapshot(1, None) }]), (60, &[fifth])]);
    let reborn = AlertSnapshot { firing_number: 1, accepted_at: at(100), ..snapshot(1, None) };
    assert_eq!(dedup_status_in(Some(&closed), &reborn), DedupStatus::NewFiring);
}

#[test]
fn an_alert_whose_numbering_was_forgotten_is_notified_to_its_end() {
    let earlier = AlertSnapshot { firing_number: 3, ..snapshot(1, None) };
    let earlier_over = AlertSnapshot { firing_number: 3, ..snapshot(1, Some(50)) };
    let reborn = AlertSnapshot { accepted_at: at(100), newest_start: at(100), ..snapshot(1, None) };
    let over = AlertSnapshot { accepted_at: at(100), newest_start: at(100), ..snapshot(1, Some(150)) };

    let open = history(&[(30, &[earlier]), (60, &[earlier_over]), (130, &[reborn])]);
    assert_eq!(dedup_status_in(Some(&open), &reborn), DedupStatus::Firing);
    assert_eq!(dedup_status_in(Some(&open), &over), DedupStatus::End);

    let closed = history(&[(30, &[earlier]), (60, &[earlier_over]), (130, &[reborn]), (160, &[over])]);
    assert_eq!(dedup_status_in(Some(&closed), &over), DedupStatus::LeftOut);
    assert_eq!(dedup_status_in(Some(&closed), &reborn), DedupStatus::LeftOut, "an old copy");
}

#[test]
fn an_alert_that_fires_after_its_expiry_was_notified_is_a_new_firing() {
    let expired = AlertSnapshot { phase: Phase::Expired, ..snapshot(1, Some(50)) };
    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[expired])]);
    assert_eq!(dedup_status_in(Some(&closed), &snapshot(1, None)), DedupStatus::NewFiring);
    assert_eq!(dedup_status_in(Some(&closed), &expired), DedupStatus::LeftOut);
}

#[test]
fn a_held_alert_is_left_out_even_if_it_expired_later_than_the_notified_end() {
    let expired = AlertSnapshot { phase: Phase::Expired, ..snapshot(1, Some(50)) };
    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[expired])]);
    let held = AlertSnapshot { ends_at: at(51), phase: Phase::Held, ..expired };
    assert_eq!(dedup_status_in(Some(&closed), &held), DedupStatus::LeftOut);

    let open = history(&[(30, &[snapshot(1, None)])]);
    assert_eq!(dedup_status_in(Some(&open), &held), DedupStatus::LeftOut, "and nothing is concluded from it");
}

#[test]
fn an_expired_alert_that_may_have_been_notified_as_resolved_does_not_fire_while_a_peer_is_missing() {
    let expired = AlertSnapshot { phase: Phase::Expired, ..snapshot(1, Some(50)) };
    let mut concurrent = history(&[(60, &[expired])]).history(expired.hash).unwrap().clone();
    let node_hash = NodeHash::named("other");
    concurrent.fired =
        Some(Fired { answered_at: at(60), node_hash, requested_at: at(60), firing_number: 1, saw: None });
    assert_eq!(concurrent.last_status(), LastStatus::Unsure);

    let held = AlertSnapshot { phase: Phase::Held, ..expired };
    let entry = LogEntry::new(2, at(60), at(9000), Default::default(), [(expired.hash, concurrent)]);
    let found = [held, expired, snapshot(1, None)].map(|snapshot| dedup_status_in(Some(&entry), &snapshot));
    assert_eq!(found, [DedupStatus::LeftOut, DedupStatus::End, DedupStatus::NewFiring]);
}

#[test]
fn a_group_of_which_only_departed_alerts_were_notified_firing_is_closed() {
    let a = snapshot(1, None);
    let b = snapshot(2, None);
    let entry = history(&[(30, &[a, b]), (60, &[b]), (90, &[snapshot(2, Some(80))])]);
    assert!(!says_firing(&entry), "a was told firing at 30 and has left");
    assert!(says_firing(&history(&[(30, &[a, b]), (60, &[b])])));
}

#[test]
fn repeated_resolutions_make_nothing_due() {
    let closed = history(&[(30, &[snapshot(1, None)]), (60, &[snapshot(1, Some(50))])]);
    for (end, start) in [(50, 0), (120, 0), (120, 120)] {
        let repeated = AlertSnapshot { newest_start: at(start), ..snapshot(1, Some(end)) };
        assert_eq!(reason(Some(&closed), &[repeated], true, 300), None, "{end} {start}");
    }
}

#[test]
fn firing_again_is_notified_only_if_a_flush_has_seen_the_end() {
    let open = history(&[(30, &[snapshot(1, None)])]);
    let again = AlertSnapshot { firing_number: 2, accepted_at: at(90), newest_start: at(89), ..snapshot(1, None) };
    assert_eq!(dedup_status_in(Some(&open), &again), DedupStatus::Firing, "it flaps");
    assert_eq!(
        dedup_status_in(Some(&open), &AlertSnapshot { seen_over: Some(at(60)), ..again }),
        DedupStatus::NewFiring
    );

    let end = LatestEnd { firing_number: 1, explicit: true, ends_at: at(50) };
    let noted = LogEntry::noted(Some(&open), &[(AlertHash(1), end)], at(60), WAIT);
    assert_eq!(dedup_status_in(Some(&noted), &again), DedupStatus::NewFiring);
    assert!(says_firing(&noted) && noted.due_at == open.due_at, "nobody was notified");

    let delivered = Delivered {
        prior_entry: None,
        due: at(90),
        requested_at: at(91),
        answered_at: at(91),
        firing: vec![(AlertHash(1), 2)],
        resolved: vec![],
        receiver_data: None,
        repeat_interval: WAIT,
    };
    let notified = LogEntry::after(Some(&noted), &delivered, NodeHash::named("n"), WAIT);
    assert_eq!(dedup_status_in(Some(&notified), &again), DedupStatus::Firing);
}

#[test]
fn an_alert_known_only_from_disk_causes_no_notification() {
    let doubtful = AlertSnapshot { phase: Phase::Unconfirmed, ..snapshot(1, None) };
    assert_eq!(dedup_status_in(None, &doubtful), DedupStatus::LeftOut);

    let open = history(&[(30, &[snapshot(1, None)])]);
    assert_eq!(dedup_status_in(Some(&open), &doubtful), DedupStatus::QuietFiring, "the receiver knows of it");
    assert_eq!(reason(Some(&open), &[doubtful], true, 99_999), None, "and is not told again");
}

#[test]
fn what_still_fires_when_its_silence_ends_is_notified_again() {
    let a = snapshot(1, None);
    let b = snapshot(2, None);
    let open = history(&[(30, &[a, b])]);
    let reason = |snapshots: &[AlertSnapshot]| {
        dedup(Some(&open)).reason(
            snapshots,
            settings(true),
            flush(330),
            Some(&|index, since| index == 1 && since == at(30)),
        )
    };

    assert_eq!(reason(&[a, b]), Some(Reason::RepeatIntervalElapsed));
    assert_eq!(reason(&[a, AlertSnapshot { muting: Muting::Suppressed, ..b }]), None);
    assert_eq!(reason(&[a, snapshot(2, Some(50))]), Some(Reason::SomeAlertsResolved));
}

#[test]
fn after_a_peer_has_sent_for_a_flush_only_older_alerts_that_it_lacked_are_due() {
    let a = snapshot(1, None);
    let settings = DedupSettings { group_interval: Duration::from_secs(300), ..settings(true) };
    let open = history(&[(30, &[a])]);
    let is_due = |accepted, since| {
        let b = AlertSnapshot { accepted_at: at(accepted), ..snapshot(2, None) };
        dedup(Some(&open)).reason(&[a, b], settings, Flush { tick: at(40), since, shares_entry: false }, None).is_some()
    };

    assert!(is_due(20, None) && !is_due(32, None));
    assert!(is_due(32, Some(at(40))), "the group has begun anew");
}

#[test]
fn an_alert_that_began_after_a_peers_flush_waits_although_it_is_undelivered() {
    let known = snapshot(1, None);
    let later = AlertSnapshot { accepted_at: at(32), ..snapshot(2, None) };
    let settings = DedupSettings { group_interval: Duration::from_secs(300), ..settings(true) };
    let open = history(&[(30, &[known])]);
    let reason = |undelivered: &UndeliveredFirings| {
        Dedup::new(Some(&open), Some(undelivered), at(50)).reason(&[known, later], settings, flush(40), None)
    };

    // This node flushed at 40, while the peer's request was still in flight.
    let mut undelivered = UndeliveredFirings::default();
    let flushed = crate::base::clock::Clock::system().monotonic();
    undelivered.add([later.hash].into_iter(), None, flushed + WAIT);
    assert_eq!(reason(&undelivered), None);
}

#[test]
fn a_flush_just_before_a_peers_next_flush_counts_as_the_next_flush() {
    let a = snapshot(1, None);
    let settings = DedupSettings { group_interval: Duration::from_secs(300), ..settings(true) };
    let open = history(&[(30, &[a])]);
    let b = AlertSnapshot { accepted_at: at(100), ..snapshot(2, None) };

    for snapshots in [&[a, b][..], &[snapshot(1, Some(100))]] {
        let is_due = |early| {
            let flush = Flush { tick: at(330) - TimeDelta::milliseconds(early), ..flush(330) };
            dedup(Some(&open)).reason(snapshots, settings, flush, None).is_some()
        };
        assert_eq!([0, 1, 250, 1000].map(is_due), [true, true, true, false]);
    }
}

#[test]
fn a_firing_that_the_last_message_lacked_is_due() {
    let a = snapshot(1, None);
    let b = snapshot(2, None);
    let closed = history(&[(30, &[a, b]), (60, &[snapshot(2, Some(50))])]);
    assert_eq!(reason(Some(&closed), &[a], true, 90), Some(Reason::FirstNotification));
}

/// Returns the log entry after two overlapping requests. Alert 1 was notified at 30. One node then sends
/// `firing_message` from 60 to 63, and another node, unaware of that, sends `message` during `span`.
fn overlapping(firing_message: &[AlertSnapshot], message: &[AlertSnapshot], span: (i64, i64)) -> LogEntry {
    let open = history(&[(30, &[snapshot(1, None)])]);
    let mut entry = after_request("n", Some(&open), (60, 63), firing_message);
    entry.join(&after_request("other", Some(&open), span, message));
    entry
}

#[test]
fn a_firing_is_due_again_if_an_all_resolved_began_or_was_answered_after_its_notification() {
    let over = snapshot(1, Some(50));
    let live = snapshot(2, None);

    for firing_message in [&[over, live][..], &[live]] {
        for span in [(55, 70), (60, 70), (61, 62), (61, 70)] {
            let closed = overlapping(firing_message, &[over], span);
            assert_eq!(reason(Some(&closed), &[live], true, 90), Some(Reason::FirstNotification), "{span:?}");

            let reopened = written_by("n", Some(closed), &[(90, &[live])]);
            assert_eq!(reason(Some(&reopened), &[live], true, 120), None, "{span:?}");
        }
    }
}

#[test]
fn an_alertmanager_reads_no_firing_after_a_late_resolved() {
    let closed = overlapping(&[snapshot(2, None)], &[snapshot(1, Some(50))], (60, 70));
    assert_eq!(closed.listed(), (vec![], vec![1]));
}

#[test]
fn overlapping_messages_that_leave_the_incident_open_make_nothing_due() {
    let over = snapshot(1, Some(50));
    let live = snapshot(2, None);

    for (message, span) in [(&[over, live][..], (61, 70)), (&[over, snapshot(3, None)], (61, 70)), (&[over], (55, 59))]
    {
        let entry = overlapping(&[over, live], message, span);
        assert_eq!(reason(Some(&entry), &[live], true, 90), None, "{message:?}");
    }
}

#[test]
fn only_a_grace_period_keeps_another_alerts_end_from_closing_the_incident() {
    let open = history(&[(30, &[snapshot(1, None), snapshot(2, None)])]);
    let beside = |phase| {
        reason(Some(&open), &[AlertSnapshot { phase, ..snapshot(1, Some(50)) }, snapshot(2, Some(50))], true, 90)
    };
    assert_eq!([Phase::InGrace, Phase::Held].map(beside), [None, Some(Reason::AllAlertsResolved)]);
}

#[tokio::test(start_paused = true)]
async fn an_undelivered_firing_stays_due_until_it_is_delivered_or_fails_after_its_deadline() {
    let over = snapshot(1, Some(40));
    let began = crate::base::clock::Clock::system().monotonic();
    let mut undelivered = UndeliveredFirings::default();
    let dedup_status = |undelivered: &UndeliveredFirings, entry: Option<&LogEntry>, snapshot: AlertSnapshot| {
        Dedup::new(entry, Some(undelivered), at(50)).dedup_status(&snapshot).0
    };

    assert!(undelivered.add([over.hash].into_iter(), None, began + WAIT));
    undelivered.failed(&[over.hash], began, FailureKind::Error);
    assert_eq!(dedup_status(&undelivered, None, over), DedupStatus::NewFiring);
    assert_eq!(
        dedup_status(&undelivered, None, AlertSnapshot { muting: Muting::Suppressed, ..over }),
        DedupStatus::LeftOut
    );
    assert_eq!(dedup_status(&undelivered, Some(&history(&[(35, &[snapshot(1, None)])])), over), DedupStatus::End);

    undelivered.failed(&[over.hash], began + WAIT, FailureKind::Error);
    assert_eq!(dedup_status(&undelivered, None, over), DedupStatus::UnknownEnd);
    assert_eq!(undelivered.take_given_up(None, began + WAIT), [over.hash]);
}

#[test]
fn a_time_interval_ends_the_retries_of_a_failed_firing_but_not_its_wait() {
    let muted = AlertSnapshot { muting: Muting::Interval, ..snapshot(1, None) };
    let mut undelivered = UndeliveredFirings::default();
    let began = crate::base::clock::Clock::system().monotonic();
    undelivered.add([muted.hash].into_iter(), None, began + WAIT);

    for (answer, expected) in [(FailureKind::None, DedupStatus::NewFiring), (FailureKind::Error, DedupStatus::LeftOut)]
    {
        undelivered.failed(&[muted.hash], began, answer);
        assert_eq!(Dedup::new(None, Some(&undelivered), at(50)).dedup_status(&muted).0, expected);
    }
}

#[test]
fn a_refusal_ends_the_retries_of_the_firings_in_its_request() {
    let alerts = [1, 2].map(AlertHash);
    let flushed = crate::base::clock::Clock::system().monotonic();
    let mut undelivered = UndeliveredFirings::default();
    undelivered.add(alerts.into_iter(), None, flushed + WAIT);

    undelivered.failed(&alerts[..1], flushed, FailureKind::Refusal { peers_try_until: flushed + WAIT });
    assert!(!undelivered.has(alerts[0], None) && undelivered.has(alerts[1], None));
    assert_eq!(undelivered.take_given_up(None, flushed), [], "a peer may still deliver it");
    assert_eq!(undelivered.take_given_up(None, flushed + WAIT), alerts[..1]);
}
