use std::sync::Arc;

use chrono::TimeDelta;

use super::{
    report::{Report, ReportOptions},
    *,
};
use crate::history::decision_log::{
    Alert, Answered, Attempt, Claim, Decision, Fact, Group, Logged, NodeAnswer, Outcome, Phase, Query, Reach,
    ReadLimiter, Record, SilenceRecord, Stamp, Status,
};
use crate::{
    base::time_zones::Tz,
    state::{
        alert_store::{FiringNote, FiringStage},
        silence::{Act, Silence, Version},
    },
};

/// The memory that a merged history may take in a container of 256 MiB.
const BYTES_MAX: usize = 24 << 20;

/// Returns the time that is `minute` minutes after midnight.
fn at(minute: i64) -> Time {
    "2026-11-22T00:00:00Z".parse::<Time>().unwrap() + TimeDelta::minutes(minute)
}

/// Returns a notification that `node` sent at `minute` about the alert `name`, which fired from `start` to `end`.
fn sent(node: &str, minute: i64, name: &str, start: i64, end: Option<i64>) -> Decision {
    let labels = Labels::from_pairs([("alertname", name)]);
    let alert = Alert {
        fingerprint: labels.fingerprint(),
        labels: Some(labels.clone()),
        status: if end.is_some() { Status::Resolved } else { Status::Firing },
        starts_at: Some(at(start)),
        ends_at: end.map(at),
        notified: true,
        muted: None,
    };
    let group = Arc::new(Group { key: name.into(), labels, route: "{}".into() });

    Decision {
        node: node.into(),
        at: at(minute),
        last: at(minute),
        integration: Some(Slot { kind: "webhook".into(), index: 0 }),
        alerts: vec![alert],
        log: Some(Logged { notifications: 1, at: at(minute) }),
        ..Decision::new(Outcome::Notified, Why::FirstNotification, "pager".into(), group)
    }
}

fn seen_by(node: &str, decision: &Decision) -> Decision {
    let claim = Some(Claim { holder: Arc::clone(&decision.node), phase: Phase::Notified });
    Decision { node: node.into(), outcome: Outcome::Deferred, why: Why::NotifiedElsewhere, claim, ..decision.clone() }
}

fn failed(node: &str, minute: i64, name: &str) -> Decision {
    let attempt = Attempt {
        number: 1,
        requested_at: at(minute),
        took: Default::default(),
        error: Some("500".into()),
        kind: None,
        handed_over: false,
    };
    Decision { outcome: Outcome::Failed, log: None, attempt: Some(attempt), ..sent(node, minute, name, 0, None) }
}

fn fact(fact: Fact) -> Record {
    Record::Fact(Stamp { node: "a".into(), id: 0, at: at(1440) }, fact)
}

fn history(decisions: &[Decision], nodes: &[NodeAnswer]) -> MergedHistory {
    let mut collector = Collector::new(&Query { since: Some(at(0)), ..Query::default() }, at(1440)).within(BYTES_MAX);
    for decision in decisions {
        collector.add(decision);
    }
    collector.finish(nodes)
}

fn report(history: &MergedHistory) -> Report {
    Report::of(history, at(0), &ReportOptions::default(), &[], at(0))
}

fn story(history: &MergedHistory, name: &str) -> Vec<String> {
    let events = history.events_of(Labels::from_pairs([("alertname", name)]).fingerprint(), &[]);
    let text = |event: &Event<'_>| match event.what {
        What::Fired(..) => "fired".to_owned(),
        What::Resolved(..) => "resolved".to_owned(),
        What::Notified(sent) => format!("{} sent {}", sent.node, if sent.is_firing { "firing" } else { "resolved" }),
        What::Failed(_, part) => format!("failed {}", part.count),
        What::NeverDelivered(_) => "never delivered".to_owned(),
        _ => "other".to_owned(),
    };

    events.iter().map(|event| format!("{} {}", (event.at - at(0)).num_minutes(), text(event))).collect()
}

#[test]
fn each_notification_counts_once_in_any_order_with_or_without_the_sending_nodes_record() {
    let repeat = Decision { why: Why::RepeatIntervalElapsed, ..sent("a", 480, "A", 0, None) };
    let own = [sent("a", 1, "A", 0, None), repeat, sent("a", 490, "A", 0, Some(488))];
    let seen: Vec<_> = own.iter().flat_map(|decision| ["b", "c"].map(|node| seen_by(node, decision))).collect();
    let all = [&own[..], &seen].concat();

    // Only the node that sent a notification knows that it was a repeat.
    for (decisions, repeats) in [(all.clone(), 1), (all.into_iter().rev().collect(), 1), (seen, 0), (own.to_vec(), 1)] {
        let history = history(&decisions, &[]);
        assert_eq!(
            story(&history, "A"),
            ["0 fired", "1 a sent firing", "480 a sent firing", "488 resolved", "490 a sent resolved"]
        );
        let total = report(&history).total;
        assert_eq!((total.firing, total.at_night, total.repeats, total.resolved, total.firings), (2, 1, repeats, 1, 1));
    }
}

#[test]
fn a_sending_node_that_has_left_the_cluster_leaves_a_gap_and_no_reason() {
    let joined = Decision { why: Why::NewAlertsAdded, ..sent("a", 2, "A", 0, None) };
    let seen = [sent("a", 1, "A", 0, None), joined].map(|decision| seen_by("b", &decision));
    let nodes = [NodeAnswer {
        node: "b".into(),
        state: Answered::Yes,
        oldest: Some(at(-5)),
        newest: None,
        reach: Reach::default(),
    }];

    let without_sending_node = history(&seen, &nodes);
    let reasons: Vec<Why> = without_sending_node.notifications.iter().map(|sent| sent.why).collect();
    assert_eq!(reasons, [Why::NotifiedElsewhere; 2]);
    assert_eq!(without_sending_node.gaps, [Gap::Node("a".into(), Answered::No)]);

    assert_eq!(history(&[sent("b", 1, "A", 0, None)], &nodes).gaps, []);
}

#[test]
fn a_notification_that_two_nodes_sent_counts_twice() {
    assert_eq!(report(&history(&[sent("a", 1, "A", 0, None), sent("b", 1, "A", 0, None)], &[])).total.firing, 2);
}

#[test]
fn a_retry_that_succeeded_is_no_failure() {
    let decisions = [
        failed("a", 1, "A"),
        failed("b", 2, "A"),
        sent("c", 3, "A", 0, None),
        failed("a", 9, "A"),
        failed("a", 10, "A"),
    ];
    let history = history(&decisions, &[]);

    assert_eq!(story(&history, "A"), ["0 fired", "1 failed 2", "3 c sent firing", "9 failed 2"]);
    let total = report(&history).total;
    assert_eq!((total.failed_attempts, total.undelivered), (4, 1));
}

#[test]
fn flapping_shows_with_and_without_the_times_of_alerts() {
    let flaps = (0..4)
        .flat_map(|n| [sent("a", n * 20 + 1, "A", n * 20, None), sent("a", n * 20 + 6, "A", n * 20, Some(n * 20 + 4))]);
    let mut decisions: Vec<_> = flaps.collect();

    for _ in 0..2 {
        let row = report(&history(&decisions, &[])).subjects.remove(0);
        assert_eq!((row.firings, row.short_firings, row.flapping, row.most_firings), (4, 4, 1, 4));

        for decision in &mut decisions {
            decision.alerts[0].starts_at = None;
            decision.alerts[0].ends_at = None;
        }
    }
}

#[test]
fn a_report_has_gaps_if_the_answering_logs_cover_only_part_of_the_period() {
    let node = |name: &str, state, oldest: Option<i64>| NodeAnswer {
        node: name.into(),
        state,
        oldest: oldest.map(at),
        newest: None,
        reach: Reach::default(),
    };

    let whole = report(&history(&[], &[node("a", Answered::Yes, Some(600)), node("b", Answered::Yes, Some(-5))]));
    assert_eq!((whole.from, whole.gaps.len()), (at(0), 0));

    let part = report(&history(&[], &[node("a", Answered::Yes, Some(600)), node("b", Answered::No, None)]));
    assert_eq!((part.from, &*part.gaps[0]), (at(600), "The record begins only at Sun 22 Nov 10:00."));
    assert!(part.gaps[1].starts_with("b did not answer"));
}

#[test]
fn a_history_over_its_memory_limit_drops_the_oldest_events_and_reports_a_gap() {
    let decisions: Vec<_> = (0..1200).map(|n| sent("a", n, &format!("{n}{}", "x".repeat(30_000)), n, None)).collect();
    let history = history(&decisions, &[]);

    assert_eq!(history.gaps, [Gap::TooLarge]);
    let later = decisions.iter().filter(|decision| decision.at >= history.from).count();
    assert_eq!((history.notifications.len(), later > 300), (later, true));
}

#[test]
fn a_storm_of_running_firings_is_cut_to_the_memory_limit_and_reports_both_gaps() {
    let name = |n: i64| format!("{n}{}", "x".repeat(1_000));
    let reach = Reach { firings: Some(at(0)), ..Reach::default() };
    let nodes = [NodeAnswer { node: "a".into(), state: Answered::Yes, oldest: Some(at(0)), newest: None, reach }];

    // A script has posted each alert once, or Prometheus has repeated them all in the last minute.
    for last_post in [at, |n| at(1439) + TimeDelta::milliseconds(50 * n)] as [fn(i64) -> Time; 2] {
        let query = Query { since: Some(at(0)), ..Query::default() };
        let mut collector = Collector::new(&query, at(1440)).within(1 << 20);
        for n in (0..1200).rev() {
            let labels = Labels::from_pairs([("alertname", name(n).as_str())]);
            let note = FiringNote {
                fingerprint: labels.fingerprint(),
                labels,
                stage: FiringStage::Running,
                start: at(n),
                learned: at(n),
                last_post: last_post(n),
                is_from_script: false,
                sequel: None,
            };
            collector.add_record(&fact(Fact::Firing(note, ["pager".into()].into())));
        }
        collector.join_firings(&nodes);
        for n in (0..1200).rev() {
            collector.add(&sent("a", 1200 + n / 10, &name(n), n, None));
        }

        let history = collector.finish(&nodes);
        let [Gap::TooLarge, Gap::ManyFirings(dropped_until)] = history.gaps[..] else { panic!("{:?}", history.gaps) };
        let firings = history.alerts.values().flat_map(|timeline| &timeline.firings);
        let later = firings.filter(|firing| firing.is_running && firing.start > dropped_until).count();
        assert_eq!(later, (0..1200).filter(|n| at(*n) > dropped_until).count());
        assert!(history.alerts.len() > 100 && footprint::history(&history) <= 1 << 20, "{}", history.alerts.len());
        assert_eq!(untold::Untold::of(&history, at(0), |_| String::new()).untold_count, 0);
    }
}

#[test]
fn a_history_that_is_cut_never_begins_after_its_end() {
    let query = Query { since: Some(at(0)), until: Some(at(60)), ..Query::default() };
    let mut collector = Collector::new(&query, at(1440)).within(1 << 20);
    for n in 0..100 {
        let first = failed("a", 1, &format!("{n}{}", "x".repeat(30_000)));
        collector.add(&Decision { last: at(100 + n), count: 2, ..first });
    }

    let history = collector.finish(&[]);
    assert_eq!((history.from, history.until, history.gaps), (at(60), at(60), vec![Gap::TooLarge]));
}

#[test]
fn a_firing_without_outcomes_has_only_what_a_recorded_message_says() {
    let old = sent("a", 1, "Old", -5, None);
    let ended = |name, start| Decision { outcome: Outcome::NotDue, ..sent("a", 9, name, start, Some(8)) };
    let decisions =
        [sent("a", 1, "Sent", 0, None), ended("Sent", 0), failed("a", 1, "Failed"), ended("Failed", 0), old];
    let timeline = timeline_of(&decisions, 10);

    let untold = timeline.untold.untold.iter().map(|it| (&*it.labels["alertname"], &*it.cause));
    assert_eq!(Vec::from_iter(untold), [("Failed", "not known")]);
    let first = Vec::from_iter(timeline.summary_rows().into_iter().map(|row| format!("{} {}", row[0], row[4])));
    assert_eq!(first, ["Old not known", "Failed not known", "Sent 00:01:00 to pager"]);
}

#[test]
fn a_node_that_has_left_is_named_by_its_recorded_address() {
    let name = "01ARZ3NDEKTSV4RRFFQ69G5FAV";
    let mut collector = Collector::new(&Query::default(), at(1440));
    collector.add_record(&fact(Fact::Departure { peer: name.into(), address: Some("10.0.0.2:9094".into()) }));
    let own =
        NodeAnswer { node: "a".into(), state: Answered::Yes, oldest: None, newest: None, reach: Reach::default() };

    let mut history = collector.finish(&[own]);
    history.name_nodes(&BTreeMap::new());
    assert!(history.gaps.contains(&Gap::Node("10.0.0.2:9094 (…Q69G5FAV)".into(), Answered::No)), "{:?}", history.gaps);
}

#[test]
fn a_report_says_that_it_was_cut_even_if_it_keeps_its_period() {
    let history = MergedHistory { from: at(0), until: at(60), gaps: vec![Gap::TooLarge], ..MergedHistory::default() };
    assert!(report(&history).gaps[0].starts_with("There is too much for one answer"));
}

#[test]
fn a_label_value_that_looks_like_a_formula_is_escaped_in_csv() {
    let csv = report(&history(&[sent("a", 1, "=cmd|\"x\",\n", 0, None)], &[])).csv();
    assert!(csv.contains("\"alertname\",\"'=cmd|\"\"x\"\",\n\",\"pager\",\"\",1,1,0,0,"), "{csv}");

    // The reader fails if a row has another number of cells than the head.
    let rows: Vec<_> = csv::Reader::from_reader(csv.as_bytes()).into_records().map(Result::unwrap).collect();
    assert_eq!(&rows[1][1], "'=cmd|\"x\",\n");
}

fn given_up(node: &str, minute: i64, start: i64, end: i64) -> Decision {
    let mut decision = sent(node, minute, "A", start, Some(end));
    decision.alerts[0].notified = false;
    Decision { outcome: Outcome::NotDue, why: Why::NeverDelivered, log: None, ..decision }
}

#[test]
fn a_firing_that_was_never_delivered_counts_once_for_all_nodes_and_integrations() {
    let mut decisions = vec![given_up("b", 7, 1, 4), given_up("a", 6, 0, 4), given_up("a", 26, 20, 24)];
    assert_eq!(
        story(&history(&decisions, &[]), "A"),
        ["0 fired", "4 resolved", "6 never delivered", "20 fired", "24 resolved", "26 never delivered"]
    );

    let integration = Some(Slot { kind: "webhook".into(), index: 1 });
    decisions.push(Decision { integration, ..given_up("a", 6, 0, 4) });
    let report = report(&history(&decisions, &[]));

    let rows = [&report.total].into_iter().chain(&report.receivers).chain(&report.subjects);
    assert_eq!(rows.map(|row| row.never_delivered).collect::<Vec<_>>(), [2, 2, 1, 2]);
    assert_eq!(serde_json::json!(report)["total"]["neverDelivered"], 2);
    assert!(report.csv().ends_with(",2\r\n"));
}

#[test]
fn a_given_up_firing_counts_as_never_delivered_unless_a_peer_delivered_the_same_firing() {
    for (delivered, expected) in [(sent("b", 1, "A", 0, None), 0), (sent("b", 6, "A", 5, None), 1)] {
        assert_eq!(history(&[given_up("a", 6, 0, 4), delivered], &[]).never_delivered.len(), expected);
    }
}

#[test]
fn an_end_whose_start_is_not_before_it_is_no_firing() {
    let bare_end = |minute, end| Decision { why: Why::NothingNew, ..given_up("a", minute, end, end) };
    let ended = [sent("a", 1, "A", 0, None), sent("a", 5, "A", 0, Some(3)), bare_end(10, 9)];

    assert_eq!(story(&history(&[bare_end(5, 4), bare_end(10, 9)], &[]), "A"), [""; 0]);
    assert_eq!(story(&history(&ended, &[]), "A"), ["0 fired", "1 a sent firing", "3 resolved", "5 a sent resolved"]);
}

#[test]
fn a_firing_that_is_given_up_under_several_ends_counts_once() {
    let lost = |decisions: &[Decision]| report(&history(decisions, &[])).total.never_delivered;

    assert_eq!(lost(&[failed("a", 1, "A"), given_up("a", 6, 0, 4), given_up("b", 6, 5, 5)]), 1);
    assert_eq!(lost(&[sent("b", 1, "A", 0, None), given_up("a", 6, 5, 5)]), 0);
}

#[test]
#[ignore = "long tier"]
fn a_busy_week_of_a_small_cluster_is_not_cut() {
    let mut collector = Collector::new(&Query::default(), at(10_080)).within(BYTES_MAX);
    for n in 0..25_000 {
        let name = format!("{:0200}", n % 2000);
        let start = n * 2 / 5;
        for decision in [sent("a", start, &name, start, None), sent("a", start + 5, &name, start, Some(start + 4))] {
            collector.add(&seen_by("b", &decision));
            collector.add(&decision);
        }
    }

    let history = collector.finish(&[]);
    assert_eq!((history.notifications.len(), history.gaps), (50_000, Vec::new()));
}

#[test]
fn of_equally_busy_integrations_the_first_stands_for_the_receiver() {
    let repeat = |index| Decision {
        integration: Some(Slot { kind: "webhook".into(), index }),
        why: Why::RepeatIntervalElapsed,
        ..sent("a", 1, "A", 0, None)
    };
    let mut decisions: Vec<_> = (1..50).map(repeat).chain([sent("a", 2, "A", 0, None)]).collect();
    assert_eq!(report(&history(&decisions, &[])).subjects[0].repeats, 0);

    decisions.push(repeat(7));
    assert_eq!(report(&history(&decisions, &[])).subjects[0].repeats, 2);
}

#[tokio::test]
async fn a_report_with_too_many_rows_keeps_the_busiest_and_complete_totals() {
    let decisions: Vec<_> = (0..5000).chain([4321]).map(|n| sent("a", 1, &format!("{n:04}"), 0, None)).collect();
    let mut history = history(&decisions, &[]);
    let whole = report(&history);
    assert_eq!((whole.subjects.len(), whole.subjects[0].value.as_deref(), whole.gaps.len()), (5000, Some("4321"), 0));

    history.permit = Some(ReadLimiter::within(|| 0).history_permit().await);
    let cut = report(&history);
    assert_eq!(cut.gaps, ["Only the 3460 busiest of 5000 rows fit into one answer. The totals count all."]);
    assert!(cut.subjects == whole.subjects[..3460] && cut.total == whole.total);
}

#[test]
fn a_report_does_not_count_what_was_cut_from_a_message() {
    let mut decision = sent("a", 10, "Kept", 0, None);
    decision.alerts.extend(sent("a", 10, "Cut", 0, None).alerts);
    decision.alerts.extend(sent("a", 10, "CutEnd", 0, Some(5)).alerts);
    decision.cut = decision.alerts[1..].iter().map(|alert| alert.fingerprint).collect();

    let whole = report(&history(std::slice::from_ref(&decision), &[]));
    assert_eq!((whole.total.firing, whole.total.firings, whole.total.resolved), (1, 1, 0));
    assert_eq!(Vec::from_iter(whole.subjects.iter().map(|row| row.value.as_deref())), [Some("Kept")]);

    for &alert in &decision.cut {
        let query = Query { since: Some(at(0)), fingerprint: Some(alert), ..Query::default() };
        let mut collector = Collector::new(&query, at(1440));
        collector.add(&decision);

        let filtered = report(&collector.finish(&[]));
        assert_eq!((filtered.total.firing, filtered.total.resolved, filtered.receivers.len()), (0, 0, 0));
    }
}

fn timeline_of(decisions: &[Decision], lines_max: usize) -> timeline::Timeline {
    let options =
        timeline::TimelineOptions { zone: Tz::UTC, has_heartbeats: false, lines_max, is_shadow: false, is_page: false };
    timeline::Timeline::of(history(decisions, &[]), at(0), &options)
}

/// Returns the first notification about the alert `name` of the host `number`, which began to fire a minute before.
fn of_host(minute: i64, name: &str, number: usize) -> Decision {
    let labels = Labels::from_pairs([("alertname", name), ("host", &format!("h{number}"))]);
    let mut decision = sent("a", minute, &format!("{name}{number}"), minute - 1, None);
    decision.alerts[0].fingerprint = labels.fingerprint();
    decision.alerts[0].labels = Some(labels);
    decision
}

#[test]
fn a_storm_folds_into_counted_lines_and_its_cause_keeps_its_own() {
    let hosts = (0..500).map(|number| of_host(2, "HostDown", number));
    let names = (0..300).map(|number| of_host(4, &format!("Check{number:03}"), 0));
    let timeline = timeline_of(&Vec::from_iter(hosts.chain(names).chain([of_host(2, "SwitchDown", 0)])), 100);

    let lines = Vec::from_iter(timeline.events.iter().map(|line| (line.kind.as_str(), line.count, line.text.as_str())));
    let checks = "300 alerts (1 Check000, 1 Check001, 1 Check002 and 297 others)";
    assert_eq!(
        lines,
        [
            ("fired", 500, "500 alerts (500 HostDown)"),
            ("fired", 1, "SwitchDown host=h0"),
            ("notified", 500, "500 notifications to pager (webhook): firing 500 alerts (500 HostDown)"),
            ("notified", 1, "pager (webhook): firing SwitchDown host=h0"),
            ("fired", 300, checks),
            ("notified", 300, format!("300 notifications to pager (webhook): firing {checks}").as_str()),
        ]
    );
    assert!(timeline.gaps.is_empty() && timeline.events.iter().all(|line| line.alerts.len() <= 10));
}

#[test]
fn a_cut_timeline_keeps_the_newest_lines_and_counts_the_rest() {
    let decisions = Vec::from_iter((1..=100).map(|number| of_host(2 * number, &format!("A{number}"), 0)));
    let timeline = timeline_of(&decisions, 10);

    assert_eq!((timeline.events.len(), timeline.events[0].at), (10, at(191)));
    assert_eq!(
        timeline.gaps,
        ["The events up to 2026-11-22 03:10:59 are left out (95 fired, 95 notified). \
          Narrow the filter, or choose the end 2026-11-22T03:10:59.999Z."]
    );
}

#[test]
fn too_many_changes_of_silences_push_no_notification_out_of_the_history() {
    let made = |number: i64| {
        let start = at(0) + TimeDelta::seconds(number);
        let silence = Silence::with_matchers(&number.to_string(), Vec::new(), start, at(2000), start);
        let version = Version::encode(&silence, Some(Act::Created));
        fact(Fact::Silence(SilenceRecord { version: version.into(), count: 1, last: start }))
    };
    let mut collector = Collector::new(&Query { since: Some(at(0)), ..Query::default() }, at(1440)).within(BYTES_MAX);
    collector.add(&sent("a", 1, "A", 0, None));
    (0..50_000).for_each(|number| collector.add_record(&made(number)));
    let history = collector.finish(&[]);

    assert_eq!((history.notifications.len(), &*history.gaps), (1, &[Gap::ManySilences][..]));
    assert!(history.silences.latest().count() < 12_000 && history.silences.at("49999", at(1440)).is_some());
}

#[test]
fn a_silence_ends_before_its_replacement_starts() {
    let silence = |id: &str, from, to| Arc::new(Silence::with_matchers(id, Vec::new(), at(from), at(to), at(from)));
    let history = history(&[sent("a", 1, "A", 0, None), sent("a", 61, "A", 0, Some(60))], &[]);
    let [new, old] = [silence("new", 10, 90), silence("old", 5, 10)].map(Version::of);

    let events = history.events_of(Labels::from_pairs([("alertname", "A")]).fingerprint(), &[&new, &old]);
    let tied = Vec::from_iter(events.iter().filter(|event| event.at == at(10)).map(|event| &event.what));
    assert!(
        matches!(tied[..], [What::Silence(end), What::Silence(start)] if end.turn.is_end() && start.turn.is_start())
    );
}

#[test]
fn a_folded_line_says_when_it_ends_and_hides_no_other_status() {
    let host = |number: usize| {
        let time = at(2) + TimeDelta::seconds(5 * i64::try_from(number).unwrap());
        let log = Some(Logged { notifications: 1, at: time });
        Decision { at: time, last: time, log, ..of_host(2, "HostDown", number) }
    };
    let mut decisions = Vec::from_iter((0..7).map(host));
    decisions[6].alerts[0].status = Status::Resolved;
    decisions[6].alerts[0].ends_at = Some(at(2));

    let timeline = timeline_of(&decisions, 100);
    let notified = timeline.events.iter().filter(|line| line.kind == timeline::Kind::Notified);
    assert_eq!(
        Vec::from_iter(notified.map(|line| line.text.as_str())),
        [
            "6 notifications to pager (webhook): firing 6 alerts (6 HostDown); up to 00:02:25",
            "pager (webhook): resolved HostDown host=h6"
        ]
    );
}

#[test]
fn a_timeline_from_before_the_record_names_no_time_for_its_beginning() {
    let options = timeline::TimelineOptions {
        zone: Tz::UTC,
        has_heartbeats: false,
        lines_max: 10,
        is_shadow: false,
        is_page: false,
    };
    let nodes = [NodeAnswer {
        node: "a".into(),
        state: Answered::Yes,
        oldest: Some(at(2000)),
        newest: None,
        reach: Reach::default(),
    }];

    let timeline = timeline::Timeline::of(history(&[], &nodes), at(0), &options);
    assert_eq!(timeline.gaps, ["The record begins only after this period."]);
}
