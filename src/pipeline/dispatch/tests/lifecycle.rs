//! How groups and deliveries behave across reloads, restarts and shutdowns.

use std::time::Duration;

use super::{
    fixtures,
    world::{Answer, Setup, World},
};
use crate::state::nflog::Delivered;

#[tokio::test(start_paused = true)]
async fn a_restart_does_not_notify_again_and_the_next_alert_starts_the_group_over() {
    let w = World::new(Setup::new(1.0, 10.0, 3600.0));
    w.fire(&["a"]);
    w.at(24.0).await;

    let w = w.restarted().await;
    w.at(25.0).await;
    w.fire(&["b"]);
    w.at(40.0).await;
    assert_eq!(w.hook(0).accepted(), ["1.0 first notification: a", "26.0 new alerts added: b a"]);
}

#[tokio::test(start_paused = true)]
async fn an_end_that_was_notified_makes_no_group_after_a_restart() {
    let w = World::new(Setup::new(1.0, 10.0, 3600.0));
    w.fire(&["a"]);
    w.at(2.0).await;
    w.resolve(&["a"]);
    w.at(15.0).await;

    let w = w.restarted().await;
    assert_eq!(w.groups(), 0);
    w.at(40.0).await;
    assert_eq!(w.hook(0).requests().len(), 2);
}

/// An alert that the disk has as firing, but that was notified as resolved, does not shorten a new alert's
/// `group_wait`.
#[tokio::test(start_paused = true)]
async fn an_alert_posted_soon_after_a_restart_waits_for_its_whole_group_wait() {
    for is_before_groups in [false, true] {
        let w = World::new(Setup { start_delay: 2.0, ..Setup::new(4.0, 10.0, 3600.0) });
        w.put(&[w.posted(&[("alertname", "a")], Some(w.time(0.0)), Some(w.time(15.0)))]);
        w.at(25.0).await;

        let b = w.posted(&[("alertname", "b")], Some(w.time(25.0)), None);
        let w = if is_before_groups {
            w.restarted_and_posted(&[b]).await
        } else {
            let w = w.restarted().await;
            w.put(&[b]);
            w
        };

        w.at(40.0).await;
        let expected = ["4.0 first notification: a", "24.0 all alerts resolved:  / a", "29.0 first notification: b"];
        assert_eq!(w.hook(0).accepted(), expected, "before groups: {is_before_groups}");
    }
}

#[tokio::test(start_paused = true)]
async fn old_resolved_alerts_from_peers_do_not_cut_short_the_wait_of_others() {
    // A resolved alert that a sender posts first creates the group, as in Alertmanager.
    for (order, is_from_peer, at) in
        [(["old", "b"], true, 10), (["b", "old"], true, 10), (["b", "old"], false, 10), (["old", "b"], false, 8)]
    {
        let w = World::new(Setup { start_delay: 8.0, ..Setup::new(4.0, 10.0, 3600.0) });
        w.at(6.0).await;

        for name in order {
            let starts = if name == "old" { 0.0 } else { 6.0 };
            let ends = if name == "old" { Some(w.time(0.5)) } else { None };
            let post = [w.posted(&[("alertname", name)], Some(w.time(starts)), ends)];
            let now = w.clock.now();
            if is_from_peer && name == "old" {
                let peer = World::new(Setup::new(4.0, 10.0, 3600.0));
                let _ = peer.alerts.put(&post, now);
                let record = peer.alerts.snapshot()[0].lock().clone();
                w.put_from_peer(&record);
            } else {
                w.put(&post);
            }
        }

        w.at(15.0).await;
        assert_eq!(w.hook(0).accepted().len(), 1);
        assert!(
            w.hook(0).accepted()[0].starts_with(&format!("{at}.0 first notification: b")),
            "{:?}",
            w.hook(0).accepted()
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_end_that_comes_after_a_restart_is_notified() {
    let w = World::new(Setup::new(0.0, 1.0, 3600.0));
    w.fire(&["a"]);
    w.at(1.5).await;

    let w = w.restarted().await;
    w.resolve(&["a"]);
    w.at(4.0).await;
    assert_eq!(w.hook(0).accepted()[1], "1.5 all alerts resolved:  / a");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_forgot_its_alerts_takes_no_schedule_from_the_log() {
    let w = World::new(Setup::new(1.0, 10.0, 3600.0));
    w.fire(&["a"]);
    w.at(24.0).await;

    let w = w.restarted_without_alerts().await;
    w.at(25.0).await;
    w.fire(&["a", "b"]);
    w.at(40.0).await;
    assert_eq!(w.hook(0).accepted(), ["1.0 first notification: a", "26.0 new alerts added: a b"]);

    w.resolve(&["a", "b"]);
    w.at(50.0).await;
    assert_eq!(w.hook(0).accepted()[2], "46.0 all alerts resolved:  / a b");
}

#[tokio::test(start_paused = true)]
async fn an_open_group_moves_to_the_ticks_at_which_another_node_notified_it() {
    let w = World::new(Setup::new(1.0, 10.0, 100.0));
    w.fire(&["a"]);
    w.at(24.2).await;

    let (key, prior_entry) = w.nflog.all().remove(0);
    let delivered = Delivered {
        firing: prior_entry.histories().map(|(alert, _)| (alert, 1)).collect(),
        prior_entry: Some(prior_entry),
        due: w.time(24.0),
        requested_at: w.time(24.0),
        answered_at: w.time(24.1),
        resolved: vec![],
        receiver_data: None,
        repeat_interval: Duration::from_secs(100),
    };
    let _ = w.nflog.record(&key, &delivered);

    w.at(26.0).await;
    w.fire(&["b"]);
    w.at(140.0).await;

    // Not at 31, because the other node's flush at 24 has moved the schedule.
    let expected = ["1.0 first notification: a", "34.0 new alerts added: a b", "134.0 repeat interval elapsed: a b"];
    assert_eq!(w.hook(0).accepted(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_reload_does_not_touch_a_request_in_flight() {
    let setup = Setup::new(0.0, 1.0, 3600.0);
    let mut w = World::new(setup.clone());
    w.hook(0).script([Answer::AcceptAfter(5.0)]);
    w.fire(&["a"]);
    w.at(1.0).await;

    w.reload(setup);
    w.at(20.0).await;
    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: a"]);
    assert_eq!(w.hook(0).requests().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_group_whose_route_changed_does_not_repeat_the_request_in_flight() {
    let setup = Setup::new(0.0, 1.0, 3600.0);
    let mut w = World::new(setup.clone());
    w.hook(0).script([Answer::AcceptAfter(5.0)]);
    w.fire(&["a"]);
    w.at(1.0).await;

    // A different `group_by` creates a new group. Its key is the same, because the alert lacks the label.
    w.reload(Setup { group_by: vec!["zone"], ..setup });
    w.at(20.5).await;
    assert_eq!(w.hook(0).requests().len(), 1);

    w.fire(&["b"]);
    w.at(25.0).await;
    assert_eq!(w.hook(0).accepted()[1], "21.0 new alerts added: a b");
}

#[tokio::test(start_paused = true)]
async fn a_delivery_survives_a_reload_that_rebuilds_its_group() {
    let setup = Setup::new(0.0, 1.0, 3600.0);
    let mut w = World::new(setup.clone());
    w.hook(0).script([Answer::RetryAfter(10)]);
    w.fire(&["a"]);
    w.at(1.5).await;

    w.reload(Setup { group_by: vec!["zone"], ..setup });
    w.at(20.0).await;
    assert_eq!(w.hook(0).accepted(), ["1.5 first notification: a"]);
    assert_eq!(w.hook(0).requests().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_reload_retries_a_failed_delivery_at_once() {
    let setup = Setup::new(0.0, 300.0, 3600.0);
    let mut w = World::new(setup.clone());
    w.hook(0).script([Answer::RetryAfter(100)]);
    w.fire(&["a"]);
    w.at(1.5).await;

    w.reload(setup);
    w.at(200.0).await;
    assert_eq!(w.hook(0).accepted(), ["1.5 first notification: a"]);
    assert_eq!(w.hook(0).requests().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn alerts_that_another_route_takes_after_a_reload_leave_their_group() {
    let mut w = World::new(Setup::new(0.0, 5.0, 3600.0));
    w.put(&[w.posted(&[("alertname", "a"), ("to", "db")], None, None), w.posted(&[("alertname", "b")], None, None)]);
    w.at(1.0).await;

    w.reload(Setup { others: vec!["db"], ..Setup::new(0.0, 5.0, 3600.0) });
    w.at(2.0).await;
    let groups = w.shown();
    let shape: Vec<(&str, usize)> = groups.iter().map(|g| (&*g.receiver.name, g.alerts.len())).collect();
    assert_eq!(shape, [("db", 1), ("team", 1)]);
    assert_eq!(w.hook_of("db", 0).accepted(), ["1.0 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn a_reload_that_takes_a_receiver_away_drops_its_deliveries() {
    let setup = Setup { others: vec!["db"], ..Setup::new(0.0, 5.0, 3600.0) };
    let mut w = World::new(setup.clone());
    w.hook_of("db", 0).script(std::iter::repeat_n(Answer::Status(500), 100));
    w.put(&[w.posted(&[("alertname", "a"), ("to", "db")], None, None)]);
    w.at(1.0).await;

    w.reload(Setup { others: vec![], ..setup });
    let tried = w.hook_of("db", 0).requests().len();
    w.at(30.0).await;
    assert_eq!(w.hook_of("db", 0).requests().len(), tried);
    assert_eq!(w.hook(0).accepted(), ["1.0 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn a_due_notification_is_sent_at_once_after_a_reload() {
    let setup = Setup::new(0.0, 300.0, 36000.0);
    let mut w = World::new(setup);
    w.fire(&["a"]);
    w.at(10.0).await;
    w.fire(&["b"]);

    w.reload(Setup::new(0.0, 20.0, 36000.0));
    w.at(12.0).await;
    w.fire(&["c"]);
    w.at(31.0).await;
    assert_eq!(w.hook(0).accepted()[1..], ["10.0 new alerts added: a b", "30.0 new alerts added: a b c"]);
}

#[tokio::test(start_paused = true)]
async fn the_shutdown_waits_for_what_is_in_flight() {
    let w = World::new(Setup::new(0.0, 1.0, 3600.0));
    w.hook(0).script([Answer::AcceptAfter(3.0)]);
    w.fire(&["a"]);
    w.at(1.0).await;

    w.dispatcher.shutdown(Duration::from_secs(5)).await;
    assert_eq!(w.clock.now(), w.time(3.0));
    assert_eq!(w.hook(0).accepted().len(), 1);

    let w = w.restarted().await;
    w.at(10.0).await;
    assert_eq!(w.hook(0).requests().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_shutdown_abandons_what_takes_longer_than_its_grace() {
    let w = World::new(Setup::new(0.0, 1.0, 3600.0));
    w.hook(0).script([Answer::Hang]);
    w.fire(&["a"]);
    w.at(1.0).await;

    w.dispatcher.shutdown(Duration::from_secs(5)).await;
    assert_eq!(w.clock.now(), w.time(6.0));

    let w = w.restarted().await;
    w.at(8.0).await;
    assert!(w.hook(0).accepted().is_empty(), "no sender has confirmed yet that it still fires");

    w.fire(&["a"]);
    w.at(10.0).await;
    assert_eq!(w.hook(0).accepted().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_store_keeps_a_resolved_alert_until_its_end_was_notified() {
    let w = World::new(Setup::new(0.0, 5.0, 3600.0));
    w.fire(&["a"]);
    w.at(1.0).await;
    w.resolve(&["a"]);

    let gc = |w: &World| w.alerts.gc(w.clock.now(), &|entry| w.dispatcher.has_in_group(entry));
    w.at(2.0).await;
    assert!(gc(&w).is_empty());

    w.at(6.0).await;
    let gone = gc(&w);
    assert_eq!(gone.len(), 1);

    w.dispatcher.forget(&gone, |_| None);
    w.fire(&["a"]);
    w.at(7.0).await;
    assert_eq!(w.hook(0).accepted()[2], "6.0 first notification: a", "another period of an alert that was forgotten");
}

#[tokio::test(start_paused = true)]
async fn a_silence_that_ends_while_the_node_is_down_does_not_bring_up_old_ends() {
    let w = World::new(Setup::new(1.0, 10.0, 3600.0));
    fixtures::silence(&w.silences, "alertname=a", w.time(5.0)).await;
    w.fire(&["a"]);
    w.at(3.0).await;
    w.resolve(&["a"]);
    w.at(30.0).await;
    assert_eq!((w.hook(0).requests().len(), w.groups()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_a_sender_confirms_after_a_restart_does_not_wait_for_the_next_flush() {
    let w = World::new(Setup::new(0.4, 60.0, 36000.0));
    fixtures::silence(&w.silences, "alertname=b", w.time(20.0)).await;
    w.fire(&["b"]);
    w.at(50.0).await;

    let w = w.restarted().await;
    w.at(50.2).await;
    w.fire(&["b"]);
    w.at(51.0).await;
    assert_eq!(w.hook(0).accepted(), ["50.2 first notification: b"]);
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_expired_on_disk_is_notified_at_once_when_its_sender_confirms_it() {
    let w = World::new(Setup::new(0.4, 60.0, 36000.0));
    let post = |w: &World, name: &str, starts: f64, ends: f64| {
        w.put(&[w.posted(&[("alertname", name)], Some(w.time(starts)), Some(w.time(ends)))]);
    };

    post(&w, "old", 1.0, 9.0);
    w.at(8.0).await;
    fixtures::silence(&w.silences, "alertname=~.+", w.time(130.0)).await;
    w.at(10.0).await;
    post(&w, "old", 1.0, 9.0);

    w.at(130.9).await;
    post_rule(&w, "b", 130.8, 132.9);
    w.at(131.0).await;

    let w = w.restarted().await;
    w.at(133.5).await;
    post_rule(&w, "b", 132.0, 135.5);
    w.at(135.0).await;
    assert_eq!(w.hook(0).accepted().last().map(String::as_str), Some("133.5 first notification: b"));
}

#[tokio::test(start_paused = true)]
async fn an_old_resolution_posted_first_after_a_restart_delays_no_other_alert() {
    // `until` is the alert's end on disk, and `since` is the start that its sender gives after the restart.
    for (until, since) in [(60.0, 0.5), (60.0, 1.0), (51.0, 52.0)] {
        let w = World::new(Setup::new(0.4, 60.0, 36000.0));
        let post = |w: &World, name: &str, starts: f64, ends: f64| {
            w.put(&[w.posted(&[("alertname", name)], Some(w.time(starts)), Some(w.time(ends)))]);
        };

        fixtures::silence(&w.silences, "alertname=~.+", w.time(49.0)).await;
        post_rule(&w, "b", 1.0, until);
        w.at(50.0).await;

        let w = w.restarted().await;
        w.at(52.0).await;
        post(&w, "old", 1.0, 9.0);
        post_rule(&w, "b", since, 70.0);
        w.at(54.0).await;
        assert_eq!(w.hook(0).accepted(), ["52.0 first notification: b / old"], "since {since}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reload_soon_after_a_restart_does_not_hold_up_an_alert_that_its_sender_confirms() {
    let w = World::new(Setup::new(0.4, 60.0, 36000.0));
    fixtures::silence(&w.silences, "alertname=b", w.time(20.0)).await;
    w.fire(&["b"]);
    w.at(50.0).await;

    let mut w = w.restarted().await;
    w.at(50.2).await;
    w.reload(Setup::new(0.4, 60.0, 36000.0));
    w.at(50.3).await;

    w.fire(&["b"]);
    w.at(51.0).await;
    assert_eq!(w.hook(0).accepted(), ["50.3 first notification: b"]);
}

#[tokio::test(start_paused = true)]
async fn a_reload_soon_after_a_restart_notifies_at_once_what_is_due() {
    let w = World::new(Setup::new(0.4, 60.0, 36000.0));
    w.fire(&["a"]);
    w.at(10.0).await;

    let mut w = w.restarted().await;
    w.fire(&["a"]);
    w.at(12.0).await;
    w.fire(&["b"]);
    w.at(13.0).await;

    w.reload(Setup::new(0.4, 60.0, 36000.0));
    w.at(14.0).await;
    assert_eq!(w.hook(0).accepted(), ["0.4 first notification: a", "13.0 new alerts added: a b"]);
}

#[tokio::test(start_paused = true)]
async fn an_unnotified_alert_that_ends_and_fires_again_after_a_restart_waits_only_group_wait() {
    let w = World::new(Setup::new(0.4, 60.0, 36000.0));
    w.at(50.0).await;
    w.fire(&["a"]);
    w.at(50.1).await;

    let w = w.restarted().await;
    w.at(51.0).await;
    w.resolve(&["a"]);
    w.at(51.5).await;
    w.fire(&["a"]);
    w.at(53.0).await;
    assert_eq!(w.hook(0).accepted(), ["51.9 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_has_moved_to_another_route_holds_up_nothing_in_its_old_group() {
    let mut w = World::new(Setup::new(1.0, 60.0, 36000.0));
    w.put(&[w.posted(&[("alertname", "a"), ("to", "db")], None, None)]);
    w.at(2.0).await;

    w.reload(Setup { others: vec!["db"], ..Setup::new(1.0, 60.0, 36000.0) });
    for (at, name) in [(10.0, "b"), (12.0, "c")] {
        w.at(at).await;
        w.fire(&[name]);
    }

    w.at(100.0).await;
    assert_eq!(
        w.hook(0).accepted(),
        ["1.0 first notification: a", "11.0 new alerts added: b", "71.0 new alerts added: b c"]
    );
}

#[tokio::test(start_paused = true)]
async fn what_a_shutdown_has_cut_off_is_sent_again_and_its_end_follows() {
    let w = World::new(Setup::new(0.0, 1.0, 3600.0));
    w.hook(0).script([Answer::Hang]);
    w.fire(&["a"]);
    w.at(1.0).await;

    w.dispatcher.shutdown(Duration::from_secs(5)).await;
    let w = w.restarted().await;
    w.at(130.0).await;
    w.resolve(&["a"]);
    w.at(135.0).await;

    let said: Vec<String> =
        w.hook(0).accepted().iter().map(|line| line.split_once(' ').unwrap().1.to_owned()).collect();
    assert_eq!(said, ["first notification: a", "all alerts resolved:  / a"]);
}

#[tokio::test(start_paused = true)]
async fn a_resolution_due_in_a_removed_group_is_notified_by_the_replacing_group() {
    let mut w = World::new(Setup { group_by: vec!["alertname"], ..Setup::new(0.0, 10.0, 3600.0) });
    w.fire(&["a", "b", "c"]);
    w.at(1.0).await;
    w.resolve(&["c"]);
    w.at(12.0).await;
    w.resolve(&["a"]);
    w.at(13.0).await;

    w.reload(Setup::new(0.0, 10.0, 3600.0));
    w.at(50.0).await;
    assert_eq!(w.hook(0).accepted()[3..], ["10.0 all alerts resolved:  / c", "13.0 first notification: b / a"]);
}

/// The jump of the virtual clock by 45 s stands for a process that was stopped for that long.
#[tokio::test(start_paused = true)]
async fn what_expired_during_a_pause_is_held_until_its_sender_can_have_repeated_it() {
    let w = World::new(Setup { resolve_timeout: 20.0, ..Setup::new(1.0, 10.0, 3600.0) });
    w.fire(&["a", "b"]);
    w.at(5.0).await;
    w.fire(&["a", "b"]);

    tokio::time::advance(Duration::from_secs(45)).await;
    w.at(52.0).await;
    w.put(&[w.posted(&[("alertname", "a")], Some(w.time(0.0)), None)]);
    w.at(59.9).await;
    assert_eq!(w.hook(0).accepted(), ["1.0 first notification: a b"]);

    w.at(64.0).await;
    w.fire(&["a"]);
    w.at(75.0).await;
    assert_eq!(w.hook(0).accepted()[1..], ["60.0 some alerts resolved: a / b"]);
}

#[tokio::test(start_paused = true)]
async fn the_next_event_is_notified_just_after_a_restart_unless_it_has_the_old_start() {
    for (start, interval, notified) in
        [(Some(31.0), 27.0, 2), (Some(31.0), 60.0, 2), (Some(0.0), 27.0, 1), (None, 60.0, 2)]
    {
        let w = World::new(Setup::new(1.0, interval, 3600.0));
        w.put(&[w.posted(&[("alertname", "a")], Some(w.time(0.0)), Some(w.time(25.0)))]);
        w.at(20.0).await;

        w.dispatcher.shutdown(Duration::ZERO).await;
        w.at(30.0).await;
        let w = w.restarted().await;
        w.at(31.0).await;

        let starts = start.map(|start| w.time(start));
        let ends = start.map(|_| w.time(200.0));
        w.put(&[w.posted(&[("alertname", "a")], starts, ends)]);
        w.at(100.0).await;
        assert_eq!(w.hook(0).accepted().len(), notified, "start {start:?}: {:?}", w.hook(0).accepted());
    }
}

#[tokio::test(start_paused = true)]
async fn a_rules_end_from_disk_waits_for_the_post_that_may_say_that_it_fires_again() {
    for (next_post, expected) in [
        (Some((35.0, 120.0)), "new alerts added: a"),
        (Some((0.0, 10.0)), "49.8 all alerts resolved:  / a"),
        (None, "70.0 all alerts resolved:  / a"),
    ] {
        let post = |w: &World, start, end| {
            let mut posted = w.posted(&[("alertname", "a")], Some(w.time(start)), Some(w.time(end)));
            posted.generator_url = "http://prometheus/".into();
            w.put(&[posted]);
        };

        let w = World::new(Setup::new(1.0, 20.0, 3600.0));
        post(&w, 0.0, 70.0);
        w.at(10.0).await;
        post(&w, 0.0, 10.0);

        w.dispatcher.shutdown(Duration::ZERO).await;
        w.at(40.0).await;
        let w = w.restarted().await;

        w.at(49.75).await;
        if let Some((start, end)) = next_post {
            post(&w, start, end);
        }

        w.at(100.0).await;
        let sent = w.hook(0).accepted();
        assert!(sent.len() == 2 && sent[1].ends_with(expected), "{sent:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_scripts_end_of_an_unknown_alert_is_listed_although_it_is_dated_before_the_last_flush() {
    let w = World::new(Setup::new(1.0, 10.0, 3600.0));
    w.fire(&["a"]);
    w.at(25.0).await;
    w.put(&[w.posted(&[("alertname", "b")], Some(w.time(0.0)), Some(w.time(5.0)))]);
    w.at(60.0).await;
    assert_eq!(w.hook(0).accepted()[1..], ["31.0 some alerts resolved: a / b"]);
}

#[tokio::test(start_paused = true)]
async fn an_event_from_disk_is_sent_and_repeated() {
    let w = World::new(Setup { resolve_timeout: 600.0, ..Setup::new(5.0, 10.0, 30.0) });
    w.fire(&["a"]);
    w.at(1.0).await;

    let w = w.restarted().await;
    w.at(60.0).await;
    assert_eq!(w.hook(0).accepted(), ["11.0 first notification: a", "45.0 repeat interval elapsed: a"]);
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_a_clusters_data_notifies_nothing_before_its_first_post() {
    let w = World::new(Setup { resolve_timeout: 2000.0, ..Setup::new(1.0, 10.0, 60.0) });
    w.put(&[w.posted(&[("alertname", "lasting")], Some(w.time(0.0)), Some(w.time(90_000.0)))]);
    w.fire(&["ended"]);
    w.at(2.0).await;
    w.resolve(&["ended"]);
    w.fire(&["undelivered"]);

    let w = w.restarted_outside_its_cluster().await;
    w.at(305.0).await;
    assert_eq!(w.hook(0).accepted(), ["1.0 first notification: ended lasting"]);

    w.fire(&["posted"]);
    w.at(320.0).await;
    assert_eq!(w.hook(0).accepted()[1..], ["306.0 new alerts added: posted undelivered lasting / ended"]);
}

#[tokio::test(start_paused = true)]
async fn a_logged_end_that_a_script_repeats_after_its_collection_joins_no_group() {
    let w = World::new(Setup::new(1.0, 10.0, 3600.0));
    let end = [w.posted(&[("alertname", "a")], Some(w.time(0.0)), Some(w.time(5.0)))];
    w.fire(&["a"]);
    w.at(5.0).await;
    w.put(&end);
    w.at(25.0).await;
    assert_eq!(w.alerts.gc(w.time(25.0), &|_| false).len(), 1);

    w.put(&end);
    assert_eq!((w.hook(0).accepted().len(), w.groups()), (2, 0));
}

/// Posts an alert with a `generatorURL`, as a Prometheus rule does. Without one it would count as a script's single
/// post.
fn post_rule(w: &World, name: &str, starts: f64, ends: f64) {
    let mut posted = w.posted(&[("alertname", name)], Some(w.time(starts)), Some(w.time(ends)));
    posted.generator_url = "http://prometheus/".into();
    w.put(&[posted]);
}

#[tokio::test(start_paused = true)]
async fn a_long_group_wait_goes_on_through_a_restart_if_the_alert_is_posted_again() {
    for (start, expected) in [
        (Some(0.0), &["200.0 first notification: a"][..]),
        (Some(110.0), &["200.0 first notification: a"]),
        (None, &[]),
    ] {
        let w = World::new(Setup::new(200.0, 300.0, 3600.0));
        post_rule(&w, "a", 0.0, 240.0);
        w.at(100.0).await;

        let w = w.restarted().await;
        w.at(110.0).await;
        if let Some(start) = start {
            post_rule(&w, "a", start, 350.0);
        }
        w.at(340.0).await;
        assert_eq!(w.hook(0).accepted(), expected, "{start:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_waited_for_a_lost_flush_pages_although_another_is_posted_first() {
    let w = World::new(Setup::new(1.0, 60.0, 3600.0));
    post_rule(&w, "a", 0.0, 240.0);
    w.at(10.0).await;
    post_rule(&w, "b", 10.0, 250.0);

    w.dispatcher.shutdown(Duration::ZERO).await;
    w.at(70.0).await;
    let w = w.restarted().await;

    post_rule(&w, "a", 0.0, 310.0);
    w.at(80.0).await;
    post_rule(&w, "b", 10.0, 320.0);
    w.at(200.0).await;
    assert_eq!(w.hook(0).accepted()[1..], ["81.0 new alerts added: a b"]);
}
