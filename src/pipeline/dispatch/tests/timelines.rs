//! The single-node timelines of tests/alertmanager/pipeline.md, and further behaviour of groups over time.

use super::{
    fixtures,
    world::{Answer, Setup, World},
};

const MS: f64 = 0.001;

#[tokio::test(start_paused = true)]
async fn repeats_come_at_every_tick_until_the_end_is_notified_once() {
    let w = World::new(Setup::new(1.0, 1.0, MS));
    w.at(1.0).await;
    w.fire(&["a"]);
    w.at(3.5).await;
    w.resolve(&["a"]);
    w.at(9.0).await;

    assert_eq!(
        w.hook(0).accepted(),
        ["2.0 first notification: a", "3.0 repeat interval elapsed: a", "4.0 all alerts resolved:  / a"]
    );
    assert_eq!(w.groups(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_repeat_waits_for_the_grid_of_group_interval() {
    let w = World::new(Setup::new(1.0, 2.0, 3.0));
    w.at(1.0).await;
    w.fire(&["a"]);
    w.at(7.0).await;
    assert_eq!(w.hook(0).accepted(), ["2.0 first notification: a", "6.0 repeat interval elapsed: a"]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_receiver_does_not_shift_the_repeats() {
    let w = World::new(Setup::new(1.0, 2.0, 4.0));
    w.hook(0).script([Answer::AcceptAfter(0.5), Answer::AcceptAfter(0.5), Answer::AcceptAfter(0.5)]);
    w.fire(&["a"]);
    w.at(12.0).await;

    let starts: Vec<f64> = w.hook(0).requests().iter().map(|received| (received.at * 10.0).round() / 10.0).collect();
    assert_eq!(starts, [1.0, 5.0, 9.0]);
}

#[tokio::test(start_paused = true)]
async fn a_new_alert_in_a_notified_group_is_sent_with_the_others() {
    let w = World::new(Setup::new(1.0, 1.0, 4.9));
    w.at(1.0).await;
    w.fire(&["a"]);
    w.at(1.7).await;
    w.fire(&["b"]);
    w.at(3.3).await;
    w.fire(&["c", "d", "e"]);
    w.at(9.5).await;

    assert_eq!(
        w.hook(0).accepted(),
        ["2.0 first notification: a b", "4.0 new alerts added: a b c d e", "9.0 repeat interval elapsed: a b c d e"]
    );
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_nobody_posts_again_resolves_by_itself() {
    let w = World::new(Setup { resolve_timeout: 10.0, ..Setup::new(1.0, 5.0, 3600.0) });
    w.at(1.0).await;
    w.fire(&["a", "b", "c"]);
    w.at(20.0).await;

    let accepted = w.hook(0).accepted();
    assert_eq!(accepted, ["2.0 first notification: a b c", "12.0 all alerts resolved:  / a b c"]);
    assert_eq!(w.hook(0).requests()[1].alerts[0].ends_at, Some(w.time(11.0)));
}

#[tokio::test(start_paused = true)]
async fn of_two_integrations_only_the_one_with_send_resolved_gets_resolutions() {
    let w = World::new(Setup { hooks: vec![true, false], resolve_timeout: 10.0, ..Setup::new(1.0, 5.0, 3600.0) });
    w.at(1.0).await;
    w.fire(&["v1", "v2"]);
    w.at(3.0).await;
    w.resolve(&["v1"]);
    w.fire(&["v3"]);
    w.at(8.0).await;
    w.fire(&["v3"]);
    w.at(15.0).await;

    assert_eq!(
        w.hook(0).accepted(),
        ["2.0 first notification: v1 v2", "7.0 new alerts added: v2 v3 / v1", "12.0 some alerts resolved: v3 / v2"]
    );
    assert_eq!(w.hook(1).accepted(), ["2.0 first notification: v1 v2", "7.0 new alerts added: v2 v3"]);
}

#[tokio::test(start_paused = true)]
async fn without_send_resolved_an_end_is_only_logged_and_counted() {
    let w = World::new(Setup { hooks: vec![false], ..Setup::new(0.0, 1.0, 3600.0) });
    w.fire(&["a"]);
    w.at(0.5).await;
    w.resolve(&["a"]);
    w.at(3.0).await;
    assert_eq!(w.hook(0).requests().len(), 1);
    assert_eq!(w.counts("other"), [2, 1, 0, 0]);

    w.fire(&["a"]);
    w.at(4.0).await;
    assert_eq!(w.hook(0).accepted()[1], "3.0 first notification: a");
}

fn rule(source: &str, target: &str) -> serde_json::Value {
    serde_json::json!({"source_matchers": [source], "target_matchers": [target], "equal": ["job", "zone"]})
}

#[tokio::test(start_paused = true)]
async fn an_inhibited_alert_is_left_out_while_its_source_fires() {
    let inhibit = vec![rule("alertname=\"JobDown\"", "alertname=\"InstanceDown\"")];
    let w = World::new(Setup { inhibit, ..Setup::new(1.0, 1.0, 1.0) });
    let job = [("job", "j"), ("zone", "z")];
    let labels = |name: &'static str| [("alertname", name), job[0], job[1]];

    w.at(1.0).await;
    w.put(&[w.posted(&labels("InstanceDown"), None, None)]);
    w.at(2.2).await;
    w.put(&[w.posted(&labels("JobDown"), None, None)]);
    w.at(3.6).await;
    w.put(&[w.posted(&labels("JobDown"), Some(w.time(2.2)), Some(w.time(3.6)))]);
    w.at(4.5).await;

    assert_eq!(
        w.hook(0).accepted(),
        [
            "2.0 first notification: InstanceDown",
            "3.0 new alerts added: JobDown",
            "4.0 new alerts added: InstanceDown / JobDown"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_target_that_was_always_inhibited_is_in_the_batch_that_notifies_the_end_of_its_source() {
    let inhibit = vec![rule("alertname=\"source\"", "alertname=\"target\"")];
    let w = World::new(Setup { inhibit, ..Setup::new(1.0, 1.0, 1.0) });
    w.at(1.0).await;
    w.fire(&["source", "target"]);
    w.at(2.6).await;
    w.resolve(&["source", "target"]);
    w.at(6.0).await;

    let accepted = w.hook(0).accepted();
    assert_eq!(accepted, ["2.0 first notification: source", "3.0 all alerts resolved:  / source target"]);
    assert_eq!(w.groups(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_silence_takes_one_of_two_alerts_out_as_long_as_it_lasts() {
    let w = World::new(Setup::new(1.0, 1.0, MS));
    w.at(1.0).await;
    w.fire(&["a", "b"]);
    w.at(2.5).await;
    fixtures::silence(&w.silences, "alertname=a", w.time(4.5)).await;
    w.at(5.5).await;

    assert_eq!(
        w.hook(0).accepted(),
        [
            "2.0 first notification: a b",
            "3.0 repeat interval elapsed: b",
            "4.0 repeat interval elapsed: b",
            "5.0 new alerts added: a b"
        ]
    );
    assert_eq!(w.metric("notifications_suppressed_total{reason=\"silence\"}"), 2);
}

#[tokio::test(start_paused = true)]
async fn when_a_silence_is_taken_away_its_alerts_are_notified_at_the_next_tick() {
    let w = World::new(Setup::new(1.0, 1.0, MS));
    w.at(1.0).await;
    w.fire(&["a", "b"]);
    w.at(1.5).await;
    fixtures::silence(&w.silences, "alertname=~.+", w.time(1000.0)).await;
    w.at(3.5).await;
    assert!(w.hook(0).requests().is_empty());

    fixtures::expire_all(&w.silences).await;
    w.at(4.5).await;
    assert_eq!(w.hook(0).accepted(), ["4.0 first notification: a b"]);
}

#[tokio::test(start_paused = true)]
async fn the_start_delay_holds_groups_back_and_the_grid_begins_with_it() {
    let setup = Setup { start_delay: 5.0, ..Setup::new(1.0, 6.0, 600.0) };
    let mut w = World::new(setup.clone());
    w.at(1.0).await;
    w.put(&[w.posted(&[("alertname", "old")], Some(w.time(-100.0 + 100.0)), None)]);
    w.at(2.0).await;
    w.fire(&["new"]);

    w.at(4.9).await;
    w.dispatcher.count_alerts();
    assert_eq!(w.metric("alerts{state=\"unprocessed\"}"), 0, "no series before groups run");

    w.at(5.0).await;
    w.reload(setup);
    w.at(6.0).await;
    w.fire(&["third"]);
    w.at(7.0).await;
    w.fire(&["z"]);
    w.at(12.0).await;

    assert_eq!(w.hook(0).accepted(), ["5.0 first notification: new old", "11.0 new alerts added: new old third z"]);
}

#[tokio::test(start_paused = true)]
async fn a_long_start_delay_lets_a_late_source_inhibit_its_target() {
    let rule = serde_json::json!({"source_matchers": ["alertname=source"], "target_matchers": ["alertname=target"]});

    for (start_delay, is_target_notified) in [(0.0, true), (120.0, false)] {
        let w = World::new(Setup { start_delay, inhibit: vec![rule.clone()], ..Setup::new(30.0, 300.0, 3600.0) });
        w.at(1.0).await;
        w.fire(&["target"]);
        w.at(119.0).await;
        w.fire(&["source"]);
        w.at(400.0).await;

        let sent = w.hook(0).accepted().concat();
        assert_eq!((sent.contains("source"), sent.contains("target")), (true, is_target_notified), "{sent}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reload_leaves_an_unchanged_group_its_schedule() {
    let setup = Setup::new(1.0, 6.0, 600.0);
    let mut w = World::new(setup.clone());
    w.at(1.0).await;
    w.fire(&["a"]);

    w.at(3.0).await;
    w.reload(setup);
    w.at(4.0).await;
    w.fire(&["b"]);
    w.at(12.0).await;

    assert_eq!(w.hook(0).accepted(), ["2.0 first notification: a", "8.0 new alerts added: a b"]);
}

#[tokio::test(start_paused = true)]
async fn only_a_reload_soon_after_another_lets_new_alerts_wait_for_group_wait() {
    let setup = Setup::new(30.0, 300.0, 3600.0);
    let mut w = World::new(setup.clone());
    w.fire(&["a"]);
    for (second, name) in [(40.0, "b"), (45.0, "c"), (50.0, "d"), (60.0, "e"), (120.0, "f")] {
        w.at(second).await;
        w.fire(&[name]);
        w.at(second + 1.0).await;
        w.reload(setup.clone());
    }

    w.at(400.0).await;
    let expected =
        ["41.0 new alerts added: a b", "75.0 new alerts added: a b c d e", "121.0 new alerts added: a b c d e f"];
    assert_eq!(w.hook(0).accepted()[1..], expected);
}

#[tokio::test(start_paused = true)]
async fn at_a_reload_an_alert_that_fires_longer_than_group_wait_waits_no_longer() {
    let setup = Setup::new(60.0, 300.0, 3600.0);
    let mut w = World::new(setup.clone());
    w.at(100.0).await;
    w.put(&[w.posted(&[("alertname", "a")], Some(w.time(70.0)), None)]);

    w.at(120.0).await;
    w.reload(setup.clone());
    w.at(135.0).await;
    assert!(w.hook(0).requests().is_empty(), "it burns for less");

    w.reload(setup);
    w.at(140.0).await;
    assert_eq!(w.hook(0).accepted(), ["135.0 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_fires_longer_than_group_wait_is_sent_at_once() {
    let w = World::new(Setup::new(60.0, 300.0, 3600.0));
    w.at(200.0).await;
    w.put(&[w.posted(&[("alertname", "a")], Some(w.time(80.0)), None)]);
    w.at(201.0).await;
    assert_eq!(w.hook(0).accepted(), ["200.0 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_ends_before_group_wait_is_over_is_never_notified() {
    let w = World::new(Setup::new(1.0, 0.5, 3600.0));
    w.put(&[w.posted(&[("alertname", "a")], Some(w.time(0.0)), Some(w.time(0.3)))]);
    w.at(5.0).await;
    assert!(w.hook(0).requests().is_empty());
    assert_eq!((w.groups(), w.counts("other")), (0, [0, 0, 0, 0]));
}

#[tokio::test(start_paused = true)]
async fn the_end_of_an_unnotified_alert_is_not_notified_alone() {
    let w = World::new(Setup::new(0.0, 1.0, 3600.0));
    w.at(10.0).await;
    w.put(&[w.posted(&[("alertname", "a")], Some(w.time(1.0)), Some(w.time(9.0)))]);
    w.at(15.0).await;
    assert!(w.hook(0).requests().is_empty());
    assert_eq!(w.groups(), 0);
}

#[tokio::test(start_paused = true)]
async fn firing_again_after_its_end_was_notified_is_a_first_notification_after_group_wait() {
    let w = World::new(Setup::new(1.0, 5.0, 3600.0));
    w.fire(&["a"]);
    w.at(2.0).await;
    w.resolve(&["a"]);
    w.at(6.5).await;
    assert_eq!(w.groups(), 0);

    w.fire(&["a"]);
    w.at(8.0).await;
    assert_eq!(
        w.hook(0).accepted(),
        ["1.0 first notification: a", "6.0 all alerts resolved:  / a", "7.5 first notification: a"]
    );
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_fired_and_ended_between_two_flushes_is_notified_as_resolved() {
    let w = World::new(Setup::new(10.0, 300.0, 36000.0));
    w.fire(&["a"]);
    w.at(20.0).await;
    w.fire(&["long", "short"]);
    w.at(25.0).await;
    w.resolve(&["short"]);
    w.at(40.0).await;
    w.resolve(&["long"]);
    w.at(320.0).await;

    assert_eq!(w.hook(0).accepted(), ["10.0 first notification: a", "310.0 some alerts resolved: a / long short"]);
}

#[tokio::test(start_paused = true)]
async fn what_fired_and_ended_inside_a_mute_interval_is_never_notified() {
    let setup = Setup { has_interval: true, mute: Some(("00:00", "24:00")), ..Setup::new(1.0, 1.0, 3600.0) };
    let mut w = World::new(setup.clone());
    w.fire(&["a", "b"]);
    w.at(10.0).await;
    assert_eq!(w.shown()[0].muted_by, ["mute".into()] as [std::sync::Arc<str>; 1]);

    w.resolve(&["a"]);
    w.at(12.5).await;
    w.reload(Setup { mute: None, ..setup });
    w.at(15.0).await;

    assert_eq!(w.hook(0).accepted(), ["12.5 first notification: b"]);
    assert!(w.metric("notifications_suppressed_total{reason=\"mute_time_interval\"}") >= 20);
}

/// The mute interval begins at second 60, between the flushes at 50 and 110.
#[tokio::test(start_paused = true)]
async fn a_mute_interval_that_begins_during_retries_counts_from_the_next_flush() {
    for (back_at, expected) in [(65.0, &["first notification: due"][..]), (115.0, &[])] {
        let w =
            World::new(Setup { has_interval: true, mute: Some(("08:01", "09:00")), ..Setup::new(50.0, 60.0, 3600.0) });
        w.hook(0).refuse_until(back_at);
        w.fire(&["due"]);
        w.at(61.0).await;
        w.fire(&["later"]);
        w.at(200.0).await;

        let accepted = w.hook(0).accepted();
        assert_eq!(accepted.iter().map(|text| text.split_once(' ').unwrap().1).collect::<Vec<_>>(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_notified_alert_is_notified_when_nothing_mutes_it_any_more() {
    let w = World::new(Setup::new(0.0, 5.0, 3600.0));
    w.fire(&["a"]);
    w.at(1.0).await;
    fixtures::silence(&w.silences, "alertname=a", w.time(29.5)).await;
    w.at(10.0).await;
    w.resolve(&["a"]);
    w.at(29.0).await;
    assert_eq!(w.hook(0).requests().len(), 1);

    w.at(31.0).await;
    assert_eq!(w.hook(0).accepted()[1], "30.0 all alerts resolved:  / a");
    assert_eq!(w.groups(), 0);
}

#[tokio::test(start_paused = true)]
async fn alerts_are_counted_by_what_the_last_flush_found() {
    let w = World::new(Setup { group_by: vec!["alertname"], ..Setup::new(1.0, 10.0, 3600.0) });
    fixtures::silence(&w.silences, "alertname=s", w.time(1000.0)).await;
    w.fire(&["a", "b", "s"]);
    w.at(2.0).await;
    w.fire(&["new"]);

    w.dispatcher.count_alerts();
    let state = |state: &str| w.metric(&format!("alerts{{state=\"{state}\"}}"));
    assert_eq!((state("active"), state("suppressed"), state("unprocessed")), (2, 1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_flapping_alert_is_notified_once() {
    let w = World::new(Setup::new(0.0, 10.0, 3600.0));
    w.fire(&["steady"]);

    for flap in 0..6 {
        let begin = 10.0 * f64::from(flap);
        w.at(begin + 8.0).await;
        w.fire(&["flaps"]);
        w.at(begin + 12.0).await;
        w.resolve(&["flaps"]);
        w.at(begin + 13.0).await;
        w.fire(&["flaps"]);
    }

    w.at(90.0).await;
    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: steady", "10.0 new alerts added: flaps steady"]);
}

#[tokio::test(start_paused = true)]
async fn without_send_resolved_a_firing_after_an_end_that_a_flush_has_seen_is_notified() {
    let w = World::new(Setup { hooks: vec![false], ..Setup::new(0.0, 10.0, 3600.0) });
    w.fire(&["a", "steady"]);
    w.at(5.0).await;
    w.resolve(&["a"]);
    w.at(12.0).await;
    w.fire(&["a"]);
    w.at(60.0).await;

    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: a steady", "20.0 new alerts added: a steady"]);
}

#[tokio::test(start_paused = true)]
async fn an_end_that_is_posted_again_and_again_is_notified_once() {
    let w = World::new(Setup::new(0.0, 5.0, 3600.0));
    w.fire(&["a"]);
    w.at(1.0).await;
    for second in 1..40 {
        w.at(f64::from(second)).await;
        let now = w.clock.now();
        w.put(&[w.posted(&[("alertname", "a")], Some(now), Some(now))]);
    }

    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: a", "5.0 all alerts resolved:  / a"]);
}

#[tokio::test(start_paused = true)]
async fn a_muted_end_does_not_hold_up_a_new_alert_of_its_group() {
    let w = World::new(Setup::new(1.0, 60.0, 3600.0));
    w.fire(&["old"]);
    w.at(2.0).await;

    fixtures::silence(&w.silences, "alertname=old", w.time(1000.0)).await;
    w.resolve(&["old"]);
    w.at(70.0).await;

    w.fire(&["new"]);
    w.at(70.5).await;
    w.fire(&["newer"]);
    w.at(100.0).await;
    assert_eq!(w.hook(0).accepted(), ["1.0 first notification: old", "71.0 new alerts added: new newer"]);

    let w = w.restarted().await;
    w.resolve(&["new", "newer"]);
    w.at(200.0).await;
    w.fire(&["third"]);
    w.at(202.0).await;
    assert_eq!(w.hook(0).accepted()[3], "201.0 first notification: third");
}

/// Goes through the ways in which a silence can end, with a `group_interval` of 10 s.
#[tokio::test(start_paused = true)]
async fn what_still_fires_when_its_silence_ends_is_notified_again_once() {
    let w = World::new(Setup::new(0.0, 10.0, 3600.0));
    w.fire(&["a"]);
    w.at(1.0).await;
    fixtures::silence(&w.silences, "alertname=a", w.time(25.0)).await;
    w.at(2.0).await;
    fixtures::silence(&w.silences, "alertname=~a", w.time(45.0)).await;
    w.at(200.0).await;

    let expected = ["0.0 first notification: a", "50.0 repeat interval elapsed: a"];
    assert_eq!(w.hook(0).accepted(), expected, "when the longer of two has run out");

    fixtures::silence(&w.silences, "alertname=a", w.time(9999.0)).await;
    w.at(204.0).await;
    fixtures::expire_all(&w.silences).await;
    w.at(300.0).await;
    assert_eq!(w.hook(0).accepted().len(), 2, "it was undone at once");

    fixtures::silence(&w.silences, "alertname=a", w.time(9999.0)).await;
    w.at(333.0).await;
    fixtures::expire_all(&w.silences).await;
    w.at(500.0).await;
    assert_eq!(w.hook(0).accepted()[2..], ["340.0 repeat interval elapsed: a"], "by hand");

    fixtures::silence(&w.silences, "alertname=a", w.time(9999.0)).await;
    w.at(505.0).await;
    w.resolve(&["a"]);
    w.at(533.0).await;
    fixtures::expire_all(&w.silences).await;
    w.at(700.0).await;
    assert_eq!(w.hook(0).accepted()[3..], ["540.0 all alerts resolved:  / a"], "it ended under the silence");
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_was_silenced_before_it_fired_is_notified_once_when_the_silence_ends() {
    let w = World::new(Setup::new(0.0, 10.0, 3600.0));
    fixtures::silence(&w.silences, "alertname=a", w.time(35.0)).await;
    w.fire(&["a"]);
    w.at(200.0).await;
    assert_eq!(w.hook(0).accepted(), ["40.0 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn a_restart_does_not_forget_that_a_silence_is_about_to_end() {
    let w = World::new(Setup::new(0.0, 10.0, 3600.0));
    w.fire(&["a"]);
    w.at(1.0).await;
    fixtures::silence(&w.silences, "alertname=a", w.time(45.0)).await;
    w.at(42.0).await;

    let w = w.restarted().await;
    w.fire(&["a"]);
    w.at(200.0).await;
    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: a", "52.0 repeat interval elapsed: a"]);
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_flapping_alert_that_was_silenced_is_notified_when_the_silence_is_over() {
    let w = World::new(Setup { hooks: vec![true, false], ..Setup::new(0.4, 5.0, 3600.0) });
    w.fire(&["a"]);

    for (ends, fires) in [(1.5, 3.0), (4.5, 5.4), (6.4, 7.4), (9.4, 11.0), (12.0, 13.0)] {
        w.at(ends).await;
        w.resolve(&["a"]);
        if ends > 5.0 && ends < 7.0 {
            fixtures::silence(&w.silences, "alertname=a", w.time(40.0)).await;
        }
        w.at(fires).await;
        w.fire(&["a"]);
    }

    w.at(15.0).await;
    w.resolve(&["a"]);
    w.at(60.0).await;
    assert_eq!(w.hook(0).accepted().last().map(String::as_str), Some("41.4 all alerts resolved:  / a"));
}

#[tokio::test(start_paused = true)]
async fn muted_by_follows_the_clock_between_flushes() {
    // The test starts at 08:00 UTC. The only flush is at 08:01:30, inside the interval.
    let w =
        World::new(Setup { has_interval: true, mute: Some(("08:01", "08:02")), ..Setup::new(90.0, 3600.0, 36000.0) });
    w.fire(&["a"]);

    for (second, expected) in [(59.0, ""), (60.0, "mute"), (119.0, "mute"), (120.0, "")] {
        w.at(second).await;
        assert_eq!(w.shown()[0].muted_by.join(","), expected, "at {second} s");
    }
}

#[tokio::test(start_paused = true)]
async fn moving_to_the_schedule_of_another_node_drops_no_resolved_alert() {
    flush_after_another_node_has_notified(1.0, 1.5).await;
}

#[tokio::test(start_paused = true)]
async fn moving_to_a_schedule_that_is_less_than_a_millisecond_later_skips_no_flush() {
    flush_after_another_node_has_notified(1.0002, 1.0005).await;
}

async fn flush_after_another_node_has_notified(own_flush: f64, their_flush: f64) {
    use crate::state::nflog::{ListedBatch, LogEntry, Nflog};

    let w = World::new(Setup::new(own_flush, 10.0, 1e6));
    w.fire(&["a"]);
    w.at(2.0).await;

    let (key, entry) = w.nflog.all().remove(0);
    let (firing, resolved) = entry.listed();
    let batch = ListedBatch {
        timestamp: w.time(their_flush),
        expires_at: entry.expires_at,
        firing,
        resolved,
        receiver_data: entry.receiver_data.clone(),
    };
    w.nflog.merge(&Nflog::encode(&key, &LogEntry::from_alertmanager(&batch, None))).unwrap();

    w.fire(&["b"]);
    w.at(5.0).await;
    w.resolve(&["a", "b"]);
    w.at(12.0).await;

    let last = w.hook(0).requests().remove(1);
    assert_eq!((last.at > their_flush + 9.9, last.resolved.len(), w.groups()), (true, 2, 0));
}

#[tokio::test(start_paused = true)]
async fn an_incident_is_new_when_no_alert_of_the_last_message_still_fires() {
    for (is_silenced, ended, is_new) in
        [(true, &["a", "b"][..], true), (false, &["a", "b"], true), (true, &["a"], false), (false, &["a"], false)]
    {
        let w = World::new(Setup { hooks: vec![true, false], ..Setup::new(1.0, 10.0, 3600.0) });
        w.fire(&["a", "b"]);
        w.at(2.0).await;
        w.resolve(ended);
        if is_silenced {
            fixtures::silence(&w.silences, "alertname=~a|b", w.time(1000.0)).await;
            w.at(35.0).await;
        }
        w.fire(&["c"]);
        w.at(55.0).await;
        w.fire(&["d"]);
        w.at(70.0).await;

        for hook in [0, 1] {
            let found: Vec<bool> = w.hook(hook).requests().iter().map(|request| request.is_new_incident).collect();
            assert_eq!(found, [false, is_new, false], "{:?}", w.hook(hook).accepted());
        }
    }
}
