//! Failing, slow and hanging receivers.

use super::world::{Answer, Setup, World};

/// Returns the second at which each request began. Panics unless there were exactly `N` requests.
fn starts<const N: usize>(w: &World) -> [f64; N] {
    w.hook(0).requests().iter().map(|received| received.at).collect::<Vec<_>>().try_into().unwrap()
}

#[track_caller]
fn assert_back_off(waited: f64, nominal: f64) {
    assert!((0.5 * nominal..1.5 * nominal + 0.01).contains(&waited), "{waited} s is not {nominal} s ± 50 %");
}

#[tokio::test(start_paused = true)]
async fn the_whole_back_off_is_waited_after_a_slow_failure() {
    let w = World::new(Setup::new(0.0, 300.0, 3600.0));
    w.hook(0).script(std::iter::repeat_n(Answer::FailAfter(5.0), 3));
    w.fire(&["a"]);
    w.at(30.0).await;

    for (pair, nominal) in starts::<4>(&w).windows(2).zip([0.5, 0.75, 1.125]) {
        assert_back_off(pair[1] - pair[0] - 5.0, nominal);
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_error_is_retried_until_it_succeeds_as_one_notification() {
    let w = World::new(Setup::new(0.0, 5.0, 3600.0));
    w.hook(0).script([Answer::Status(500), Answer::Status(503)]);
    w.fire(&["a"]);
    w.at(4.0).await;

    let received = w.hook(0).requests();
    assert_eq!(received.len(), 3);
    assert!((0.25..0.76).contains(&received[1].at), "{received:?}");
    assert!((0.375..1.13).contains(&(received[2].at - received[1].at)), "{received:?}");
    assert_eq!(received[2].reason, "first notification");
    assert_eq!(w.counts("serverError"), [1, 3, 2, 0]);
}

#[tokio::test(start_paused = true)]
async fn an_outage_ends_an_episode_after_ten_seconds_and_goes_on_with_the_next() {
    let w = World::new(Setup::new(0.0, 1.0, 3600.0));
    w.hook(0).script(std::iter::repeat_n(Answer::Status(503), 10));
    w.fire(&["a"]);
    w.at(300.0).await;

    let received = w.hook(0).requests();
    assert_eq!(received.len(), 11);
    let [total, requests, failed_requests, failed] = w.counts("serverError");
    assert_eq!((requests, failed_requests), (11, 10));
    assert!(failed >= 2 && total == failed + 1, "{total} {failed}");

    let waits: Vec<f64> = received.windows(2).map(|pair| pair[1].at - pair[0].at).collect();
    let are_longest = waits[7..].iter().all(|wait| (4.0..=8.0).contains(wait));
    assert!(waits[9] > waits[0] && are_longest, "the back-off is counted over episodes: {waits:?}");
}

#[tokio::test(start_paused = true)]
async fn a_client_error_waits_for_the_next_tick() {
    let w = World::new(Setup::new(0.0, 3.0, 3600.0));
    w.hook(0).script([Answer::Status(400), Answer::Status(400)]);
    w.fire(&["a"]);
    w.at(5.9).await;
    assert_eq!(w.hook(0).requests().len(), 2);
    assert_eq!(w.counts("clientError"), [2, 2, 2, 2]);

    w.at(7.0).await;
    assert_eq!(w.hook(0).accepted(), ["6.0 first notification: a"]);
    assert_eq!(w.counts("clientError"), [3, 3, 2, 2]);
}

#[tokio::test(start_paused = true)]
async fn an_end_that_cannot_be_notified_is_tried_at_every_tick() {
    let w = World::new(Setup::new(0.0, 0.5, 3600.0));
    w.fire(&["a"]);
    w.at(0.2).await;

    w.hook(0).script(std::iter::repeat_n(Answer::Status(400), 4));
    w.resolve(&["a"]);
    w.at(6.0).await;

    assert_eq!(w.hook(0).requests().len(), 6);
    assert_eq!(w.hook(0).accepted()[1], "2.5 all alerts resolved:  / a");
    assert_eq!(w.groups(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_slow_answer_causes_no_second_request() {
    let w = World::new(Setup::new(0.0, 0.5, 3600.0));
    w.hook(0).script([Answer::AcceptAfter(20.0)]);
    w.fire(&["a"]);
    w.at(40.0).await;
    assert_eq!(w.hook(0).requests().len(), 1);
    assert_eq!(w.counts("contextDeadlineExceeded"), [1, 1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn an_attempt_that_hangs_is_cut_off_after_a_minute_then_after_two() {
    let w = World::new(Setup::new(0.0, 10.0, 36000.0));
    w.hook(0).script([Answer::Hang, Answer::Hang]);
    w.fire(&["a"]);
    w.at(200.0).await;

    let [first, second, third] = starts(&w);
    assert!(first < 0.01);
    assert_back_off(second - first - 60.0, 0.5);
    assert_back_off(third - second - 120.0, 0.75);
    assert_eq!(w.counts("contextDeadlineExceeded"), [3, 3, 2, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_receiver_that_has_the_message_gets_ten_minutes_to_confirm_it() {
    let w = World::new(Setup::new(0.0, 3600.0, 36000.0));
    w.hook(0).script([Answer::ConfirmAfter(590.0), Answer::ConfirmAfter(700.0)]);
    w.fire(&["a"]);
    w.at(3500.0).await;
    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: a"]);
    assert_eq!(w.counts("contextDeadlineExceeded"), [1, 1, 0, 0]);

    w.fire(&["b"]);
    w.at(4300.0).await;
    let [first, second, third] = starts(&w);
    assert_eq!([first.round(), second.round()], [0.0, 3600.0]);
    assert_back_off(third - second - 600.0, 0.5);
}

#[tokio::test(start_paused = true)]
async fn the_retry_after_of_a_maintenance_page_is_honoured_briefly() {
    let w = World::new(Setup::new(0.0, 1.0, 3600.0));
    w.hook(0).script([Answer::RetryAfter(30)]);
    w.fire(&["a"]);
    w.at(40.0).await;
    assert_eq!(w.hook(0).accepted(), ["8.0 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn a_retry_lists_the_current_alerts_and_a_later_silence_removes_only_a_new_one() {
    let w = World::new(Setup::new(0.0, 10.0, 3600.0));
    w.hook(0).script([Answer::RetryAfter(5)]);
    w.fire(&["a", "c"]);
    w.at(1.0).await;
    w.fire(&["b", "d"]);

    w.at(2.0).await;
    super::fixtures::silence(&w.silences, "alertname=~a|d", w.time(100.0)).await;
    w.at(9.0).await;
    assert_eq!(w.hook(0).accepted(), ["5.0 first notification: a b c"]);
}

#[tokio::test(start_paused = true)]
async fn what_fired_and_ended_while_the_receiver_was_down_is_notified_as_firing_and_then_as_resolved() {
    let w = World::new(Setup { hooks: vec![true, false], ..Setup::new(0.0, 10.0, 3600.0) });
    for hook in [0, 1] {
        w.hook(hook).script(std::iter::repeat_n(Answer::RetryAfter(8), 3));
    }

    w.fire(&["a"]);
    w.at(14.0).await;
    w.resolve(&["a"]);
    w.at(60.0).await;

    let said = |hook| -> Vec<String> { w.hook(hook).accepted().iter().map(|line| line[5..].to_owned()).collect() };
    assert_eq!(said(0), ["first notification: a", "all alerts resolved:  / a"]);
    assert_eq!(said(1), ["first notification: a"]);
    assert_eq!(w.groups(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_second_firing_within_an_outage_is_notified_if_ends_are_not_and_a_refused_reminder_is_not() {
    for fires_again in [true, false] {
        let w = World::new(Setup { hooks: vec![true, false], ..Setup::new(0.0, 10.0, 20.0) });
        w.fire(&["a", "b"]);
        w.at(5.0).await;

        for hook in [0, 1] {
            w.hook(hook).refuse_until(49.0);
        }
        if fires_again {
            w.resolve(&["a"]);
            w.at(25.0).await;
            w.fire(&["a"]);
        }

        w.at(45.0).await;
        w.resolve(&["a", "b"]);
        w.at(120.0).await;

        for hook in [0, 1] {
            let later = w.hook(hook).requests().into_iter().filter(|request| request.accepted && request.at > 5.0);
            let firing: Vec<String> = later.flat_map(|request| request.firing).collect();
            let expected = if fires_again { vec!["a"] } else { vec![] };
            assert_eq!(firing, expected, "{:?}", w.hook(hook).accepted());
        }
        assert_eq!(w.groups(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failing_integration_does_not_delay_another_of_the_same_receiver() {
    let w = World::new(Setup { hooks: vec![true, true], ..Setup::new(0.0, 1.0, 3600.0) });
    w.hook(1).script(std::iter::repeat_n(Answer::Status(500), 6));
    w.fire(&["a"]);
    w.at(3.5).await;
    w.resolve(&["a"]);
    w.at(120.0).await;

    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: a", "4.0 all alerts resolved:  / a"]);
    assert_eq!(w.hook(1).requests().len(), 8);
    assert!(w.hook(1).accepted()[0].ends_with("first notification: a"));
    assert!(w.hook(1).accepted()[1].ends_with("all alerts resolved:  / a"));
    assert_eq!(w.groups(), 0);
}

#[tokio::test(start_paused = true)]
async fn an_end_that_one_integration_has_received_is_not_repeated_to_it_while_the_other_fails() {
    let w = World::new(Setup { hooks: vec![true, true], ..Setup::new(0.0, 1.0, 3600.0) });
    w.fire(&["a", "b"]);
    w.at(0.5).await;

    w.hook(1).script(std::iter::repeat_n(Answer::Status(500), 20));
    w.resolve(&["a"]);
    w.at(5.5).await;

    w.fire(&["c"]);
    w.at(7.0).await;
    assert_eq!(w.hook(0).accepted()[2], "6.0 new alerts added: b c");
}

#[tokio::test(start_paused = true)]
async fn hanging_receivers_do_not_starve_another() {
    let others = vec!["h0", "h1", "h2", "h3", "h4", "h5", "good"];
    let w = World::new(Setup { group_by: vec!["alertname"], others, ..Setup::new(0.0, 60.0, 36000.0) });
    for name in ["h0", "h1", "h2", "h3", "h4", "h5"] {
        w.hook_of(name, 0).script(std::iter::repeat_n(Answer::Hang, 500));
    }

    let names: Vec<String> = (0..200).map(|n| format!("n{n}")).collect();
    let labels: Vec<[(&str, &str); 2]> =
        names.iter().map(|name| [("alertname", name.as_str()), ("to", "h0,h1,h2,h3,h4,h5,good")]).collect();
    w.put(&labels.iter().map(|labels| w.posted(labels, None, None)).collect::<Vec<_>>());
    w.at(1.0).await;

    assert_eq!(w.hook_of("good", 0).accepted().len(), 200);
    assert!(w.hook_of("h0", 0).most_at_once() <= 64);
    assert_eq!(w.metric("notifications_in_flight"), 6 * 64);
    assert!(w.metric("notifications_in_flight_limit_reached_total") > 0);
}

#[tokio::test(start_paused = true)]
async fn many_groups_at_once_are_sent_within_the_limit() {
    let w = World::new(Setup { group_by: vec!["alertname"], ..Setup::new(0.0, 60.0, 36000.0) });
    w.hook(0).script(std::iter::repeat_n(Answer::AcceptAfter(0.01), 2000));
    let names: Vec<String> = (0..2000).map(|n| format!("n{n}")).collect();
    w.fire(&names.iter().map(String::as_str).collect::<Vec<_>>());
    w.at(5.0).await;

    assert_eq!(w.hook(0).accepted().len(), 2000);
    assert_eq!(w.hook(0).most_at_once(), 64);
    assert_eq!(w.metric("notifications_in_flight"), 0);
}

#[tokio::test(start_paused = true)]
async fn an_integration_that_panics_fails_once_and_is_tried_at_the_next_tick() {
    let w = World::new(Setup::new(0.0, 2.0, 3600.0));
    w.hook(0).script([Answer::Panic]);
    w.fire(&["a"]);
    w.at(3.0).await;
    assert_eq!(w.hook(0).accepted(), ["2.0 first notification: a"]);
    assert_eq!(w.metric("notifications_in_flight"), 0);
}

#[tokio::test(start_paused = true)]
async fn one_flush_is_one_query_of_the_log() {
    let w = World::new(Setup::new(0.0, 60.0, 3600.0));
    let before = w.metric("nflog_queries_total");
    w.fire(&["a"]);
    w.at(1.0).await;
    assert_eq!(w.metric("nflog_queries_total") - before, 1);

    w.fire(&["b"]);
    w.at(61.0).await;
    assert_eq!(w.hook(0).accepted()[1], "60.0 new alerts added: a b");
    assert_eq!(w.metric("nflog_queries_total") - before, 2);
}

#[tokio::test(start_paused = true)]
async fn an_end_that_a_receiver_never_takes_is_given_up_after_five_days() {
    const HOUR: f64 = 3600.0;
    let w = World::new(Setup::new(0.0, HOUR, 1e9));
    w.fire(&["a"]);
    w.at(10.0).await;

    w.hook(0).script(std::iter::repeat_n(Answer::Status(404), 1000));
    w.resolve(&["a"]);
    w.hop(119).await;
    assert_eq!(w.groups(), 1);

    w.hop(11).await;
    assert_eq!(w.groups(), 0);
    assert_eq!(w.metric("limit_reached_total{limit=\"untold_resolution_age\"}"), 1);
}

#[tokio::test(start_paused = true)]
async fn when_a_receiver_recovers_all_waiting_groups_are_sent_at_once() {
    let w = World::new(Setup { group_by: vec!["alertname"], ..Setup::new(0.0, 300.0, 36000.0) });
    w.hook(0).refuse_until(60.0);
    let names: Vec<String> = (0..20).map(|n| format!("n{n}")).collect();
    w.fire(&names.iter().map(String::as_str).collect::<Vec<_>>());
    w.at(59.0).await;

    let tried = w.hook(0).requests().len();
    assert!((20 * 5..20 * 15).contains(&tried), "each backs off: {tried} attempts");

    w.at(91.0).await;
    let accepted: Vec<f64> =
        w.hook(0).requests().iter().filter(|received| received.accepted).map(|received| received.at).collect();
    assert_eq!(accepted.len(), 20);
    assert!(accepted[19] - accepted[0] < 0.2, "{accepted:?}");
}

#[tokio::test(start_paused = true)]
async fn a_new_group_does_not_wait_for_those_that_are_refused() {
    let w = World::new(Setup { group_by: vec!["alertname"], ..Setup::new(0.0, 300.0, 36000.0) });
    w.hook(0).refuse(&["bad1", "bad2"]);
    w.fire(&["bad1", "bad2"]);
    w.at(100.0).await;

    w.fire(&["good"]);
    w.at(102.0).await;
    assert_eq!(w.hook(0).accepted().len(), 1);

    w.at(103.0).await;
    let before = w.hook(0).requests().len();
    for second in 0..100 {
        w.fire(&[&format!("good{second}")]);
        w.at(103.0 + f64::from(second)).await;
    }

    let tries = w.hook(0).requests().len() - before - 100;
    assert!(tries < 14, "what is refused is not tried with each success of others: {tries}");
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_never_answered_is_cut_off_for_a_new_alert() {
    let w = World::new(Setup::new(0.0, 10.0, 3600.0));
    w.hook(0).script([Answer::Hang]);
    w.fire(&["a"]);
    w.at(1.0).await;
    w.fire(&["b"]);
    w.at(15.0).await;

    assert_eq!(w.hook(0).accepted().len(), 1, "{:?}", w.hook(0).requests());
    assert_eq!(w.hook(0).accepted(), ["10.1 first notification: a b"], "without a back-off");
}

#[tokio::test(start_paused = true)]
async fn a_slow_receiver_gets_through_in_spite_of_new_alerts() {
    let w = World::new(Setup::new(0.0, 10.0, 36000.0));
    w.hook(0).script(std::iter::repeat_n(Answer::AcceptAfter(25.0), 100));
    for number in 0..12 {
        w.fire(&[&format!("a{number}")]);
        w.at(10.0 * f64::from(number + 1) - 1.0).await;
    }

    assert!(!w.hook(0).accepted().is_empty());
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn groups_that_are_over_share_probes_until_one_succeeds_or_fires_again() {
    let w = World::new(Setup { group_by: vec!["alertname"], ..Setup::new(0.0, 10.0, 36000.0) });
    let names: Vec<String> = (0..400).map(|n| format!("n{n}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();

    w.fire(&names);
    w.at(1.0).await;

    w.hook(0).refuse_until(100.0);
    w.resolve(&names);
    w.at(60.0).await;

    w.fire(&["n7"]);
    w.at(99.0).await;

    let requests = w.hook(0).requests();
    let tries = |from: f64, to: f64| requests.iter().filter(move |request| (from..to).contains(&request.at));
    assert!((55..=61).contains(&tries(30.0, 60.0).count()), "{}", tries(30.0, 60.0).count());
    assert!(tries(60.0, 99.0).filter(|request| request.firing == ["n7"]).count() >= 3);

    w.at(101.0).await;
    assert_eq!(w.hook(0).accepted().iter().filter(|line| line.contains("all alerts resolved")).count(), 399);
}

#[tokio::test(start_paused = true)]
async fn a_firing_is_given_up_and_counted_when_the_retries_of_its_flush_have_failed() {
    for (back_at, messages) in [(59.0, 2), (61.0, 0)] {
        let w = World::new(Setup::new(0.0, 60.0, 3600.0));
        w.hook(0).refuse_until(back_at);
        w.fire(&["a"]);
        w.at(5.0).await;
        w.resolve(&["a"]);
        w.at(200.0).await;

        assert_eq!((w.hook(0).accepted().len(), w.groups()), (messages, 0), "back at {back_at}");
        assert_eq!(w.metric("alerts_undelivered_total") == 1, messages == 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeat_counts_from_a_message_that_was_over_half_an_interval_late() {
    let w = World::new(Setup::new(0.0, 3.8, 7.6));
    w.hook(0).script([Answer::RetryAfter(2)]);
    w.fire(&["a"]);
    w.at(12.0).await;
    assert_eq!(w.hook(0).accepted(), ["2.0 first notification: a", "11.4 repeat interval elapsed: a"]);
}

#[tokio::test(start_paused = true)]
async fn an_end_that_a_flush_finds_during_a_slow_request_follows_that_request() {
    for (ends_at, expected) in [(5.0, "13.0 all alerts resolved:  / a"), (11.0, "20.0 all alerts resolved:  / a")] {
        let w = World::new(Setup::new(0.0, 10.0, 3600.0));
        w.hook(0).script([Answer::AcceptAfter(13.0)]);
        w.fire(&["a"]);
        w.at(ends_at).await;
        w.resolve(&["a"]);
        w.at(60.0).await;

        assert_eq!(w.hook(0).accepted()[1..], [expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn retries_of_a_firing_that_is_over_do_not_delay_the_next_alert_at_another_integration() {
    let w = World::new(Setup { hooks: vec![true, false], ..Setup::new(1.0, 5.0, 3600.0) });
    w.hook(1).script([Answer::RetryAfter(7)]);
    w.fire(&["a"]);
    w.at(2.0).await;
    w.resolve(&["a"]);
    w.at(7.5).await;

    w.fire(&["b"]);
    w.at(30.0).await;

    assert_eq!(w.hook(0).accepted()[1..], ["6.0 all alerts resolved:  / a", "8.5 first notification: b"]);
    assert_eq!(w.hook(1).accepted(), ["8.0 first notification: a", "8.5 new alerts added: b"]);
}
