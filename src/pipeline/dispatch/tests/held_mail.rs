//! A mail that waits longer than its first minute for a deferred address, although another address is accepted.

use std::time::Duration;

use serde_json::json;

use super::{
    fixtures::{expire_all, silence},
    world::{
        Answer::{self, FaultOfAll, FaultOfOne, GreylistOne},
        Setup, World,
    },
};

/// Returns a world in which the alert `a` fires, and the mail server always gives `answer`.
fn deferred(setup: Setup, answer: Answer) -> World {
    let w = World::new(setup);
    w.hook(0).script(vec![answer; 1000]);
    w.fire(&["a"]);
    w
}

/// The accepted mails, without their times.
fn mails(w: &World) -> Vec<String> {
    w.hook(0).accepted().iter().map(|line| line.split_once(' ').unwrap().1.to_owned()).collect()
}

fn last_mail_at(w: &World) -> f64 {
    w.hook(0).requests().iter().rfind(|request| request.accepted).unwrap().at
}

#[tokio::test(start_paused = true)]
async fn a_silence_ends_the_wait_at_the_next_flush() {
    for (interval, flush) in [(5.0, 105.0), (60.0, 120.0), (300.0, 300.0)] {
        for ended in [&[][..], &["a"]] {
            let w = deferred(Setup::new(0.0, interval, 3600.0), FaultOfOne);
            w.at(101.0).await;
            silence(&w.silences, "alertname=a", w.time(900.0)).await;
            w.resolve(ended);

            w.at(800.0).await;

            let case = format!("group_interval {interval}, ended {ended:?}: {:?}", w.hook(0).accepted());
            assert_eq!(mails(&w), ["first notification: a"], "{case}");
            assert!(last_mail_at(&w) <= flush + 10.0, "{case}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_whole_mail_is_sent_during_a_silence_if_the_deferral_passes_before_the_flush() {
    let w = deferred(Setup::new(0.0, 300.0, 3600.0), FaultOfOne);
    w.at(101.0).await;
    silence(&w.silences, "alertname=a", w.time(900.0)).await;
    w.at(170.0).await;
    assert!(mails(&w).is_empty());

    w.hook(0).script([]);
    w.at(221.0).await;

    assert_eq!(mails(&w), ["first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn an_inhibition_or_a_time_interval_does_not_stop_the_mail() {
    let inhibit = vec![json!({"source_matchers": ["alertname=source"], "target_matchers": ["alertname=a"]})];
    let setup = Setup::new(0.0, 50.0, 3600.0);
    for setup in
        [Setup { inhibit, ..setup.clone() }, Setup { has_interval: true, mute: Some(("08:02", "09:00")), ..setup }]
    {
        let w = deferred(setup, FaultOfOne);
        w.at(149.0).await;
        w.fire(&["source"]);

        w.at(151.0).await;

        assert_eq!(mails(&w), ["first notification: a"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_held_resolution_or_repeat_passes_a_silence() {
    for (ended, expected) in [(&["a"][..], "all alerts resolved:  / a"), (&[], "repeat interval elapsed: a")] {
        let w = World::new(Setup::new(0.0, 20.0, 20.0));
        w.fire(&["a"]);
        w.at(1.0).await;
        w.hook(0).script(vec![FaultOfOne; 1000]);
        w.resolve(ended);
        w.at(119.0).await;
        silence(&w.silences, "alertname=a", w.time(900.0)).await;

        w.at(800.0).await;

        assert_eq!(mails(&w), ["first notification: a", expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_silenced_alert_that_fires_after_its_held_resolution_is_not_sent() {
    let w = World::new(Setup::new(0.0, 20.0, 3600.0));
    w.fire(&["a"]);
    w.at(1.0).await;
    w.hook(0).script(vec![FaultOfOne; 1000]);
    w.resolve(&["a"]);
    w.at(119.0).await;
    silence(&w.silences, "alertname=a", w.time(900.0)).await;
    w.fire(&["a"]);

    w.at(800.0).await;

    assert_eq!(mails(&w), ["first notification: a", "all alerts resolved:  / a"]);
}

#[tokio::test(start_paused = true)]
async fn a_silence_pauses_a_mail_in_its_first_wait_and_one_that_no_address_accepts() {
    for (answer, silenced_at) in [(FaultOfOne, 50.0), (GreylistOne, 550.0), (FaultOfAll, 200.0)] {
        let w = deferred(Setup::new(0.0, 60.0, 3600.0), answer.clone());
        w.at(silenced_at).await;
        silence(&w.silences, "alertname=a", w.time(2000.0)).await;
        w.hook(0).script([]);
        w.at(1000.0).await;
        assert!(mails(&w).is_empty(), "{answer:?}");

        expire_all(&w.silences).await;
        w.at(1100.0).await;

        assert_eq!(mails(&w), ["first notification: a"], "{answer:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_during_a_silence_is_retried_until_the_flush_after_the_one_that_ends_the_wait() {
    for (back_at, expected) in
        [(200.0, &["first notification: a"][..]), (280.0, &["first notification: a"]), (400.0, &[])]
    {
        let w = deferred(Setup::new(0.0, 120.0, 3600.0), FaultOfOne);
        w.at(121.0).await;
        silence(&w.silences, "alertname=a", w.time(900.0)).await;
        w.hook(0).refuse_until(back_at);

        w.at(800.0).await;

        assert_eq!(mails(&w), expected, "back at {back_at}");
        assert!(
            w.hook(0)
                .requests()
                .iter()
                .all(|request| request.at <= 360.0 && (request.at >= 240.0 || !request.accepted))
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_held_resolution_is_not_sent_once_its_alert_fires_again() {
    let w = World::new(Setup::new(0.0, 60.0, 3600.0));
    w.fire(&["a"]);
    w.at(1.0).await;
    w.hook(0).script(vec![FaultOfOne; 1000]);
    w.resolve(&["a"]);
    w.at(160.0).await;
    w.fire(&["a"]);

    w.at(1000.0).await;

    let requests = w.hook(0).requests();
    let accepted: Vec<_> = requests.iter().filter(|request| request.accepted).map(|one| one.firing.join(" ")).collect();
    assert_eq!(accepted, ["a", "a"]);
}

#[tokio::test(start_paused = true)]
async fn a_later_alert_or_resolution_ends_the_wait_and_gets_a_wait_of_its_own() {
    for (interval, changed_at, flush) in [(60.0, 105.0, 120.0), (300.0, 105.0, 300.0), (60.0, 570.0, 600.0)] {
        for (fired, ended, second) in
            [(&["b"][..], &[][..], "new alerts added: a b"), (&[], &["a"], "all alerts resolved:  / a")]
        {
            let w = deferred(Setup::new(0.0, interval, 3600.0), FaultOfOne);
            w.at(changed_at).await;
            w.fire(fired);
            w.resolve(ended);

            w.at(flush + 590.0).await;
            assert_eq!(mails(&w), ["first notification: a"], "{interval}, {changed_at}, {second}");
            assert!(last_mail_at(&w) <= flush + 1.0);

            w.hook(0).script([]);
            w.at(flush + 650.0).await;
            assert_eq!(mails(&w), ["first notification: a", second], "{interval}, {changed_at}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_fires_and_is_silenced_between_two_flushes_is_not_sent() {
    let w = deferred(Setup::new(0.0, 300.0, 3600.0), FaultOfOne);
    w.at(100.0).await;
    w.fire(&["b"]);
    w.at(200.0).await;
    silence(&w.silences, "alertname=b", w.time(2000.0)).await;

    w.at(1500.0).await;

    assert_eq!(mails(&w), ["first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_sends_the_mail_to_the_accepted_addresses() {
    let w = deferred(Setup::new(0.0, 300.0, 3600.0), FaultOfOne);
    w.at(135.0).await;

    w.dispatcher.shutdown(Duration::from_secs(5)).await;

    assert_eq!(w.hook(0).accepted(), ["135.0 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn the_backoff_begins_again_at_each_flush_and_the_wait_ends_after_ten_minutes() {
    let w = deferred(Setup::new(0.0, 400.0, 3600.0), FaultOfOne);

    w.at(800.0).await;

    let times: Vec<f64> = w.hook(0).requests().iter().map(|request| request.at).collect();
    let count = |from: f64, to: f64| times.iter().filter(|at| (from..to).contains(*at)).count();
    assert!((0.8..2.6).contains(&times[1]), "{times:?}");
    assert_eq!(count(150.0, 400.0), 5, "{times:?}");
    assert!(count(400.0, 420.0) >= 6, "{times:?}");
    assert!((600.0..=650.0).contains(&last_mail_at(&w)), "{times:?}");
}
