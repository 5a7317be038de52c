//! A due notification keeps being retried through a mute, and when its group begins a new `group_wait`.

use super::{
    fixtures::silence,
    world::{Setup, World},
};

/// The accepted messages of the first integration, as `firing/resolved`.
fn messages(w: &World) -> Vec<String> {
    let accepted = w.hook(0).requests().into_iter().filter(|request| request.accepted);
    accepted.map(|request| format!("{}/{}", request.firing.join(" "), request.resolved.join(" "))).collect()
}

#[derive(Clone, Copy, Debug)]
enum Mute {
    Silence,
    Inhibition,
}

/// Returns a world that flushes every 300 s from second 0, and in which the alert `source` inhibits the alert `a`.
fn setup_with_inhibition(repeat_interval: f64) -> Setup {
    let rule = serde_json::json!({"source_matchers": ["alertname=source"], "target_matchers": ["alertname=a"]});
    Setup { inhibit: vec![rule], ..Setup::new(0.0, 300.0, repeat_interval) }
}

fn world_with_inhibition(repeat_interval: f64) -> World {
    World::new(setup_with_inhibition(repeat_interval))
}

impl Mute {
    /// Mutes the alert `a` from second `from` to second `until`. No message lists the inhibiting alert.
    async fn begin(self, w: &World, from: f64, until: f64) {
        w.at(from).await;
        match self {
            Mute::Silence => silence(&w.silences, "alertname=a", w.time(until)).await,
            Mute::Inhibition => {
                silence(&w.silences, "alertname=source", w.time(5000.0)).await;
                w.put(&[w.posted(&[("alertname", "source")], Some(w.time(from)), Some(w.time(until)))]);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_firing_is_retried_through_a_later_mute_even_if_it_ends_under_it() {
    for mute in [Mute::Silence, Mute::Inhibition] {
        for (ended, until) in [(&[][..], 1000.0), (&["a"], 1000.0), (&["a"], 20.0)] {
            let w = world_with_inhibition(3600.0);
            w.hook(0).refuse_until(60.0);
            w.fire(&["a"]);
            mute.begin(&w, 10.0, until).await;
            w.at(15.0).await;
            w.resolve(ended);

            w.at(59.0).await;
            assert_eq!(w.dispatcher.failing_deliveries().len(), 1);
            w.at(95.0).await;
            assert_eq!(messages(&w)[0], "a/", "{mute:?} until {until}, {ended:?} ended");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_end_and_a_repeat_are_retried_through_a_later_mute() {
    for mute in [Mute::Silence, Mute::Inhibition] {
        for (ended, second) in [(&["a"][..], "/a"), (&[], "a/")] {
            let w = world_with_inhibition(300.0);
            w.fire(&["a"]);
            w.at(10.0).await;
            w.resolve(ended);
            w.hook(0).refuse_until(320.0);
            mute.begin(&w, 310.0, 1000.0).await;

            w.at(360.0).await;
            assert_eq!(messages(&w), ["a/", second], "{mute:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_end_that_has_passed_a_silence_is_retried_through_a_later_inhibition() {
    let w = World::new(Setup { silences_send_resolved: true, ..setup_with_inhibition(3600.0) });
    w.fire(&["a"]);
    Mute::Silence.begin(&w, 5.0, 1000.0).await;
    w.at(10.0).await;
    w.resolve(&["a"]);
    w.hook(0).refuse_until(320.0);
    Mute::Inhibition.begin(&w, 310.0, 1000.0).await;

    w.at(360.0).await;
    assert_eq!(messages(&w), ["a/", "/a"]);
}

#[tokio::test(start_paused = true)]
async fn a_mute_ends_the_retries_at_the_next_flush() {
    for mute in [Mute::Silence, Mute::Inhibition] {
        let w = world_with_inhibition(3600.0);
        w.hook(0).refuse_until(310.0);
        w.fire(&["a"]);
        mute.begin(&w, 10.0, 400.0).await;

        w.at(700.0).await;
        assert!(w.hook(0).requests().iter().all(|request| !(300.5..600.0).contains(&request.at)), "{mute:?}");
        assert_eq!(w.hook(0).accepted(), ["600.0 first notification: a"], "{mute:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_silence_after_a_failure_holds_back_nothing_although_a_reload_resets_the_backoff() {
    let mut w = world_with_inhibition(3600.0);
    w.hook(0).refuse_until(60.0);
    w.fire(&["a"]);
    w.at(10.0).await;
    w.reload(w.setup.clone());
    Mute::Silence.begin(&w, 10.2, 1000.0).await;

    w.at(95.0).await;
    assert_eq!(messages(&w), ["a/"]);
}

#[tokio::test(start_paused = true)]
async fn a_retry_respects_the_mute_of_an_alert_that_began_after_the_flush() {
    for mute in [Mute::Silence, Mute::Inhibition] {
        for has_fired_before in [false, true] {
            let w = world_with_inhibition(3600.0);
            if has_fired_before {
                w.fire(&["a"]);
                w.at(1.0).await;
                w.resolve(&["a"]);
            }
            w.hook(0).refuse_until(330.0);
            w.at(if has_fired_before { 100.0 } else { 300.0 }).await;
            w.fire(&["b"]);
            mute.begin(&w, 310.0, 1000.0).await;
            w.fire(&["a"]);

            w.at(370.0).await;
            assert_eq!(messages(&w).last().unwrap(), "b/", "{mute:?}, {has_fired_before}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_silence_holds_back_a_first_attempt_that_waits_for_a_rate_limit() {
    for (mute, sent_at) in [(Mute::Inhibition, "50.0"), (Mute::Silence, "300.0")] {
        let w = world_with_inhibition(3600.0);
        w.hook(0).admit_from(50.0);
        w.fire(&["a"]);
        mute.begin(&w, 10.0, 100.0).await;

        w.at(400.0).await;
        assert!(matches!(&w.hook(0).accepted()[..], [one] if one.starts_with(sent_at)), "{:?}", w.hook(0).accepted());
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_inhibits_a_retried_one_is_sent_with_it_when_the_receiver_is_back() {
    for ended in [&[][..], &["a"]] {
        let w = world_with_inhibition(3600.0);
        w.hook(0).refuse_until(30.0);
        w.fire(&["a"]);
        w.at(5.0).await;
        w.fire(&["source"]);
        w.at(20.0).await;
        w.resolve(ended);

        w.at(61.0).await;
        let mut firing = w.hook(0).requests().pop().unwrap().firing;
        firing.sort();
        assert_eq!((messages(&w).len(), firing.join(" ")), (1, "a source".to_owned()), "{ended:?}");
    }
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
async fn a_drills_alert_does_not_count_as_never_delivered() {
    let w = World::new(Setup::new(0.0, 60.0, 3600.0));
    w.hook(0).refuse_until(500.0);
    w.fire(&["a", "CarillonDrill"]);
    w.at(10.0).await;
    w.resolve(&["a", "CarillonDrill"]);

    w.at(400.0).await;
    assert_eq!(w.metrics.alerts_undelivered_total.get(), 1);
}
