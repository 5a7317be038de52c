//! Runs the drill's script against a model of a perfect cluster, disturbs the notifications in known ways, and checks
//! the verdict.

use std::{collections::BTreeMap, time::Duration};

use super::{run, seconds};
use crate::{
    base::random::Random,
    carillonctl::{
        drill::{
            record::{
                Alert, Change, Message, Node, Record, SILENCED, STEADY, Sender, Silence, State, Timers, VALIDITY,
            },
            report::{Outcome, Report},
            script::{Script, SilenceAction, last_number},
            show,
            verdict::{Harm, Subject, judge},
        },
        terminal::Paint,
    },
};

const TIMERS: Timers = Timers { firing: seconds(5), end: seconds(60), repeat: seconds(3600) };
const MAX_DELAY: Duration = seconds(30);
const DURATION: Duration = seconds(300);

type Found = (Harm, Subject, Option<u32>);

fn record() -> Record {
    let mut record = Record::new(TIMERS, MAX_DELAY);
    record.nodes.push(Node { url: "http://am-1:9093".to_owned(), program: "Carillon", ..Node::default() });
    record
}

fn message(at: Duration, listed: &[(u32, State)]) -> Message {
    Message { at, sender: Sender::Node(0), listed: listed.to_vec(), lists_others: false }
}

fn found(record: &Record, now: Duration) -> Vec<Found> {
    let mut found: Vec<Found> = judge(record, now).faults.iter().map(|it| (it.harm, it.subject, it.number)).collect();
    found.sort_unstable();
    found
}

/// Runs a whole drill. `relay` returns the delay of each copy of a notification that the cluster sends. `accepts` says
/// whether the cluster is up at a given time. Returns the record and the time of the drill's end.
fn play(
    relay: impl Fn(u32, State) -> Vec<Duration>,
    accepts: impl Fn(Duration) -> bool,
    stop_at: Option<Duration>,
) -> (Record, Duration) {
    let mut record = record();
    let mut script = Script::new(DURATION);
    let mut known: BTreeMap<u32, (Duration, State)> = BTreeMap::new();
    let mut notified_as: BTreeMap<u32, State> = BTreeMap::new();
    let mut in_flight: Vec<Message> = Vec::new();

    for now in (0..2000).map(seconds) {
        if script.over_at(&record).is_some_and(|over| now >= over) {
            return (record, now);
        }
        if stop_at == Some(now) {
            script.stop();
        }

        for number in script.step(&mut record, now).into_iter().filter(|_| accepts(now)) {
            let state = record.alerts[&number].state();
            record.accept(number, state, now);
            known.entry(number).or_insert((now + TIMERS.firing, state)).1 = state;
        }
        if let Some(silence_action) = script.silence_action(&record, now) {
            let until = if matches!(silence_action, SilenceAction::Expire(_)) { now } else { now + VALIDITY };
            record.silence.get_or_insert(Silence { id: "id".to_owned(), made: now, until }).until = until;
        }
        record.nodes[0].answered("process", now);

        for (&number, (flush, state)) in known.iter_mut().filter(|(_, (flush, _))| *flush == now) {
            *flush += TIMERS.end;
            let is_muted = number == SILENCED && record.silence.as_ref().is_some_and(|silence| now < silence.until);
            if !is_muted && *notified_as.get(&number).unwrap_or(&State::Resolved) != *state {
                notified_as.insert(number, *state);
                in_flight.extend(relay(number, *state).iter().map(|delay| message(now + *delay, &[(number, *state)])));
            }
        }
        for arrived in in_flight.extract_if(.., |message| message.at == now) {
            record.receive(arrived);
        }
    }
    panic!("the drill does not end");
}

fn undisturbed(_: u32, _: State) -> Vec<Duration> {
    vec![Duration::ZERO]
}

#[test]
fn an_undisturbed_drill_reports_nothing_and_leaves_nothing() {
    let (record, end) = play(undisturbed, |_| true, None);
    let verdict = judge(&record, end);

    assert_eq!(found(&record, end), []);
    assert_eq!((verdict.firing_delays.len(), verdict.end_delays.len(), verdict.not_accepted), (302, 302, 0));
    assert!(verdict.firing_delays.iter().all(|delay| *delay == TIMERS.firing));

    assert_eq!(record.alerts.keys().last(), Some(&last_number(DURATION)));
    assert!(record.alerts.values().all(|alert| alert.end.is_some_and(|end| end.accepted.is_some())));
    assert!(end <= DURATION + seconds(110), "{end:?}");

    // The silence was renewed beyond its first end, and was expired when its alert had ended.
    assert_eq!(Some(record.silence.unwrap().until), record.alerts[&SILENCED].end.map(|end| end.at));
}

#[test]
fn each_dropped_delayed_doubled_and_overtaken_message_is_reported() {
    use {Harm::*, State::*};

    for seed in 0..20 {
        let random = Random::seeded(seed);
        let mut copies: BTreeMap<(u32, bool), Vec<Duration>> = BTreeMap::new();
        let mut expected: Vec<Found> = Vec::new();

        for number in (3..150).filter(|_| random.next_u64().is_multiple_of(5)) {
            let (state, delays, harms): (State, &[u64], &[Harm]) = match random.next_u64() % 8 {
                0 => (Firing, &[], &[Lost]),
                1 => (Resolved, &[], &[Lost]),
                2 => (Firing, &[31], &[Late]),
                3 => (Resolved, &[91], &[Late]),
                4 => (Firing, &[0, 1], &[Duplicate]),
                5 => (Resolved, &[0, 1], &[Duplicate]),
                6 => (Firing, &[130], &[Late, False]),
                _ => (Firing, &[30], &[]),
            };
            copies.insert((number, state == Firing), delays.iter().copied().map(seconds).collect());
            expected.extend(harms.iter().map(|harm| (*harm, state.into(), Some(number))));
        }

        let relay = |number, state| copies.get(&(number, state == Firing)).cloned().unwrap_or(vec![Duration::ZERO]);
        let (record, end) = play(relay, |_| true, None);

        expected.sort_unstable();
        assert_eq!(found(&record, end), expected, "seed {seed}");
    }
}

#[test]
fn posts_that_no_node_accepted_are_counted_apart() {
    let (record, end) = play(undisturbed, |now| !(100..160).contains(&now.as_secs()), None);

    let changes = record.alerts.values().flat_map(|alert| [alert.firing, alert.end.unwrap()]);
    let in_the_outage = changes.filter(|change| (100..160).contains(&change.at.as_secs())).count();
    assert!(in_the_outage >= 60);
    assert_eq!(judge(&record, end).not_accepted, in_the_outage);
    assert_eq!(found(&record, end), []);
}

#[test]
fn a_cluster_that_never_comes_back_ends_the_drill_and_does_not_pass() {
    let (record, end) = play(undisturbed, |now| now < seconds(100), None);

    assert!(judge(&record, end).not_accepted > 400);
    assert_eq!(found(&record, end), []);
    assert_eq!(Report::new(&run(), &record, end, None, false).verdict, Outcome::Unknown);
}

#[test]
fn alerts_that_an_interruption_cuts_short_are_not_lost() {
    let (record, end) = play(undisturbed, |_| true, Some(seconds(40)));

    assert!(record.alerts.values().all(|alert| alert.end.is_some_and(|end| end.at <= seconds(40))));
    assert!(record.alerts.values().filter(|alert| alert.firing.arrived.is_none()).count() > 1);
    assert_eq!(found(&record, end), []);
    assert!(end <= seconds(101), "{end:?}");
}

/// Returns a record in which the alerts with these `numbers` fire from the start, and the silence lasts until second
/// 200.
fn firing(numbers: &[u32]) -> Record {
    let mut record = record();
    for &number in numbers {
        record.alerts.insert(number, Alert { firing: Change::new(Duration::ZERO), end: None });
        record.accept(number, State::Firing, Duration::ZERO);
    }
    record.silence = Some(Silence { id: "id".to_owned(), made: Duration::ZERO, until: seconds(200) });
    record
}

#[test]
fn a_repeat_is_a_duplicate_unless_repeat_interval_has_passed() {
    let mut record = firing(&[STEADY]);
    for at in [5, 3600, 3700] {
        record.receive(message(seconds(at), &[(STEADY, State::Firing)]));
    }

    let faults = judge(&record, seconds(4000)).faults;
    assert_eq!(Vec::from_iter(faults.iter().map(|fault| (fault.harm, fault.at))), [(Harm::Duplicate, seconds(3700))]);
}

#[test]
fn a_message_of_a_shared_group_is_a_duplicate_only_without_any_news() {
    let mut record = firing(&[3, 4]);
    record.receive(message(seconds(5), &[(3, State::Firing)]));
    record.receive(message(seconds(10), &[(3, State::Firing), (4, State::Firing)]));
    record.receive(Message { lists_others: true, ..message(seconds(15), &[(3, State::Firing)]) });
    assert_eq!(found(&record, seconds(100)), []);

    record.receive(message(seconds(20), &[(3, State::Firing), (4, State::Firing)]));
    assert_eq!(found(&record, seconds(100)), [(Harm::Duplicate, Subject::Firing, Some(3))]);
}

#[test]
fn an_early_end_is_false_and_its_correction_is_no_duplicate() {
    let mut record = firing(&[STEADY]);
    for (at, state) in [(5, State::Firing), (65, State::Resolved), (70, State::Firing)] {
        record.receive(message(seconds(at), &[(STEADY, state)]));
    }

    assert_eq!(found(&record, seconds(100)), [(Harm::False, Subject::Resolved, Some(STEADY))]);
}

#[test]
fn the_silenced_alert_is_false_only_while_the_silence_lasts() {
    let sent_at = |at: u64| {
        let mut record = firing(&[SILENCED]);
        record.receive(message(seconds(at), &[(SILENCED, State::Firing)]));
        found(&record, seconds(300))
    };

    assert_eq!(sent_at(199), [(Harm::False, Subject::Silence, Some(SILENCED))]);
    assert_eq!(sent_at(201), []);
}

#[test]
fn a_node_may_lack_the_silence_for_max_delay_after_each_start() {
    let judged = |has_it: &dyn Fn(u64) -> bool, process: &dyn Fn(u64) -> u64| {
        let mut record = firing(&[]);
        for second in 0..100 {
            record.nodes[0].answered(&process(second).to_string(), seconds(second));
            record.nodes[0].showed_silence(has_it(second), seconds(second));
        }
        found(&record, seconds(100))
    };

    assert_eq!(judged(&|second| second > 30, &|_| 1), []);
    assert_eq!(judged(&|second| second > 50, &|second| second / 25), []);
    assert_eq!(judged(&|second| second > 50, &|_| 1), [(Harm::Late, Subject::Silence, None)]);
    assert_eq!(judged(&|second| second < 50, &|_| 1), [(Harm::Lost, Subject::Silence, None)]);
}

fn text(report: &Report) -> String {
    let mut out = Vec::new();
    show::text(report, false, Paint::PLAIN, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}

#[test]
fn duplicates_fail_only_on_request_and_a_quiet_run_says_that_no_node_went_away() {
    let doubled = |number: u32, _: State| vec![Duration::ZERO; if number == 9 { 2 } else { 1 }];
    let (record, end) = play(doubled, |_| true, None);
    let report = |fails_on_duplicate| Report::new(&run(), &record, end, None, fails_on_duplicate);

    assert_eq!((report(false).verdict, report(true).verdict), (Outcome::Passed, Outcome::Failed));
    assert_eq!(Report::new(&run(), &record, end, Some("why".to_owned()), true).verdict, Outcome::Unknown);

    let text = text(&report(false));
    assert!(text.contains("No node went away"), "{text}");
    assert!(text.ends_with("Passed: nothing was lost, late or false, with 2 duplicates.\n"), "{text}");
}

#[test]
fn the_timeline_shows_a_restart_and_the_fault_beside_it() {
    let mut record = firing(&[3, 4]);
    for (process, at) in [("first", 0), ("first", 4), ("second", 9), ("second", 50)] {
        record.nodes[0].answered(process, seconds(at));
    }
    record.receive(message(seconds(20), &[(3, State::Firing)]));

    let text = text(&Report::new(&run(), &record, seconds(50), None, false));
    for line in [
        "----xxxxxx----------#-----------------------------  am-1:9093",
        "     L                                              faults",
        "0:04 am-1:9093 was away until 0:09, and has restarted",
        "0:05 lost: \"firing\" for alert 4 never came",
        "Failed: 1 lost, 0 late, 0 false, and no duplicate.",
    ] {
        assert!(text.lines().any(|shown| shown == line), "{line}\n{text}");
    }
}
