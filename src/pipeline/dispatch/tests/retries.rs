//! A due notification keeps being retried through a short mute, and when its group begins a new `group_wait`.

use super::{
    fixtures::silence,
    world::{Answer, Setup, World},
};

/// The accepted messages of the first integration, as `firing/resolved`.
fn messages(w: &World) -> Vec<String> {
    let accepted = w.hook(0).requests().into_iter().filter(|request| request.accepted);
    accepted.map(|request| format!("{}/{}", request.firing.join(" "), request.resolved.join(" "))).collect()
}

/// Silences the alert `a` from second `from` to second `until`, and waits until then. Asserts that no request in
/// between lists the alert.
async fn mute(w: &World, from: f64, until: f64) {
    w.at(from).await;
    silence(&w.silences, "alertname=a", w.time(until)).await;
    w.at(until).await;

    for request in w.hook(0).requests().iter().filter(|request| from < request.at && request.at < until) {
        assert!(request.alerts.iter().all(|alert| alert.name() != "a"), "{request:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_short_mute_suspends_the_retries_of_a_firing() {
    for (outage_ends, paged_by) in [(120.0, 151.0), (60.0, 102.0)] {
        let w = World::new(Setup::new(30.0, 300.0, 3600.0));
        w.hook(0).refuse_until(outage_ends);
        w.fire(&["a"]);
        mute(&w, 50.0, 100.0).await;

        w.at(paged_by).await;
        assert_eq!(messages(&w), ["a/"], "{outage_ends}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_short_mute_suspends_the_retries_of_an_end_and_of_a_repeat() {
    for (ended, second) in [(&["a"][..], "/a"), (&[], "a/")] {
        let w = World::new(Setup::new(0.0, 300.0, 300.0));
        w.fire(&["a"]);
        w.at(10.0).await;
        w.resolve(ended);
        w.hook(0).refuse_until(320.0);
        mute(&w, 310.0, 360.0).await;

        w.at(362.0).await;
        assert_eq!(messages(&w), ["a/", second]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_suspended_firing_follows_the_message_that_lacked_it() {
    let w = World::new(Setup::new(0.0, 300.0, 3600.0));
    w.hook(0).refuse_until(20.0);
    w.fire(&["a", "b"]);
    mute(&w, 10.0, 100.0).await;

    w.at(102.0).await;
    assert_eq!(messages(&w), ["b/", "a b/"]);
    w.at(700.0).await;
    assert_eq!(messages(&w).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_mute_that_lasts_until_the_next_flush_ends_the_retries() {
    let w = World::new(Setup::new(0.0, 300.0, 3600.0));
    w.hook(0).refuse_until(20.0);
    w.fire(&["a"]);
    mute(&w, 10.0, 400.0).await;

    w.at(700.0).await;
    assert_eq!(w.hook(0).accepted(), ["600.0 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn a_group_that_starts_over_retries_its_end_unless_that_alert_fires_again() {
    for (next, before_first_flush) in [("b", &["a/", "/a"][..]), ("a", &["a/"])] {
        let w = World::new(Setup { hooks: vec![true, false], ..Setup::new(30.0, 60.0, 3600.0) });
        w.fire(&["a"]);
        w.at(40.0).await;
        w.resolve(&["a"]);
        w.hook(0).refuse_until(94.0);
        w.at(93.0).await;
        w.fire(&[next]);

        w.at(110.0).await;
        assert_eq!(messages(&w), before_first_flush);

        w.at(124.0).await;
        for hook in [w.hook(0), w.hook(1)] {
            let last = hook.requests().pop().unwrap();
            assert_eq!((last.at.round(), last.firing), (123.0, vec![next.to_owned()]));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_firing_that_ends_under_a_mute_is_not_sent_however_short_the_mute_is() {
    for (from, ends, until) in [(10.0, 50.0, 130.0), (10.0, 129.99, 130.0), (100.0, 100.1, 100.2)] {
        let w = World::new(Setup::new(0.0, 300.0, 3600.0));
        w.hook(0).refuse_until(120.0);
        w.fire(&["a"]);
        w.at(from).await;
        silence(&w.silences, "alertname=a", w.time(until)).await;
        w.at(ends).await;
        w.resolve(&["a"]);

        w.at(700.0).await;
        assert_eq!((messages(&w), w.groups()), (vec![], 0), "{from} to {until}");
        assert_eq!(w.metrics.alerts_undelivered_total.get(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn an_undelivered_firing_that_ends_after_its_mute_is_still_sent() {
    let w = World::new(Setup::new(0.0, 300.0, 3600.0));
    w.hook(0).refuse_until(120.0);
    w.fire(&["a"]);
    mute(&w, 10.0, 50.0).await;
    w.at(60.0).await;
    w.resolve(&["a"]);

    w.at(700.0).await;
    assert_eq!(messages(&w), ["a/", "/a"]);
}

#[tokio::test(start_paused = true)]
async fn suspended_retries_leave_other_changes_to_the_next_flush() {
    for (muted_until, ended) in [(1000.0, &[][..]), (100.0, &["a"])] {
        let w = World::new(Setup::new(0.0, 300.0, 3600.0));
        w.hook(0).refuse_until(11.0);
        w.fire(&["a"]);
        w.at(10.0).await;
        silence(&w.silences, "alertname=a", w.time(muted_until)).await;
        w.at(50.0).await;
        w.fire(&["b"]);
        w.resolve(ended);

        w.at(299.0).await;
        assert_eq!(messages(&w), [""; 0]);
        w.at(302.0).await;
        assert_eq!(messages(&w), [format!("b/{}", ended.concat())]);
    }
}

/// Returns a world in which the alert `source` inhibits the alert `target`.
fn world_with_inhibition() -> World {
    let rule = serde_json::json!({"source_matchers": ["alertname=source"], "target_matchers": ["alertname=target"]});
    World::new(Setup { inhibit: vec![rule], ..Setup::new(0.0, 300.0, 3600.0) })
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_inhibits_a_retried_one_is_sent_when_the_receiver_is_back() {
    for ended in [&[][..], &["target"]] {
        let w = world_with_inhibition();
        w.hook(0).refuse_until(30.0);
        w.fire(&["target"]);
        w.at(5.0).await;
        w.fire(&["source"]);
        w.at(20.0).await;
        w.resolve(ended);

        w.at(61.0).await;
        assert_eq!(messages(&w), ["source/"], "{ended:?}");
        w.at(700.0).await;
        assert_eq!(messages(&w).len(), 1, "{ended:?}");
    }
}

/// At 20, `target` is undelivered and inhibited by `source`, and the receiver has long been back. It answers the early
/// message about `source` with `answer`.
async fn world_after_early_message(answer: Answer) -> World {
    let w = world_with_inhibition();
    w.hook(0).refuse_until(3.0);
    w.fire(&["target"]);
    w.at(3.0).await;
    w.hook(0).script([answer]);
    w.fire(&["source"]);
    w.at(20.0).await;
    w
}

#[tokio::test(start_paused = true)]
async fn a_rejected_early_message_is_not_repeated_and_ends_no_suspended_retries() {
    let w = world_after_early_message(Answer::Status(400)).await;
    let requests = w.hook(0).requests().len();
    w.at(30.0).await;
    assert_eq!((messages(&w).len(), w.hook(0).requests().len()), (0, requests));

    w.resolve(&["source"]);
    w.at(35.0).await;
    assert!(matches!(&messages(&w)[..], [one] if one.starts_with("target/")), "{:?}", messages(&w));
}

#[tokio::test(start_paused = true)]
async fn a_suspended_alert_that_fires_again_after_an_early_message_is_sent_when_its_mute_ends() {
    let w = world_after_early_message(Answer::Accept).await;
    w.resolve(&["target"]);
    w.at(25.0).await;
    w.fire(&["target"]);
    w.at(30.0).await;
    assert_eq!(messages(&w), ["source/"]);

    w.resolve(&["source"]);
    w.at(35.0).await;
    assert!(matches!(&messages(&w)[..], [_, second] if second.contains("target")), "{:?}", messages(&w));
}

#[tokio::test(start_paused = true)]
async fn an_inhibition_that_suspends_the_retries_sends_no_end_before_its_flush() {
    let w = world_with_inhibition();
    w.fire(&["a", "source"]);
    silence(&w.silences, "alertname=source", w.time(1000.0)).await;
    w.at(10.0).await;
    w.resolve(&["source"]);
    w.fire(&["target"]);
    w.hook(0).refuse_until(310.0);
    w.at(305.0).await;
    w.fire(&["source"]);

    w.at(350.0).await;
    w.resolve(&["a"]);
    w.at(360.0).await;
    w.fire(&["a"]);

    w.at(700.0).await;
    assert!(messages(&w).iter().all(|message| message.ends_with('/')), "{:?}", messages(&w));
    assert!(w.hook(0).requests().iter().any(|request| !request.accepted && request.firing.contains(&"target".into())));
}

#[tokio::test(start_paused = true)]
async fn suspended_retries_count_as_failing_only_when_they_have_failed_again() {
    let w = World::new(Setup::new(0.0, 300.0, 3600.0));
    w.hook(0).refuse_until(200.0);
    w.fire(&["a"]);
    w.at(10.0).await;
    silence(&w.silences, "alertname=a", w.time(100.0)).await;

    for (second, failing) in [(10.0, 1), (30.0, 0), (99.0, 0), (102.0, 1)] {
        w.at(second).await;
        assert_eq!(w.dispatcher.failing_deliveries().len(), failing, "at {second}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_drills_alert_does_not_count_as_never_delivered() {
    let w = World::new(Setup::new(0.0, 60.0, 3600.0));
    w.hook(0).refuse_until(500.0);
    w.fire(&["a", "CarillonDrill"]);
    w.at(10.0).await;
    w.resolve(&["a", "CarillonDrill"]);

    w.at(400.0).await;
    assert_eq!(w.metrics.alerts_undelivered_total.get(), 1);
}
