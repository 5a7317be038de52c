//! How resolutions pass silences with `--silences.send-resolved`.

use super::{
    fixtures::silence,
    world::{Received, Setup, World},
};

fn world() -> World {
    World::new(Setup { silences_send_resolved: true, ..Setup::new(0.0, 10.0, 3600.0) })
}

#[tokio::test(start_paused = true)]
async fn only_the_end_of_the_notified_firing_passes_a_silence() {
    let w = world();
    w.fire(&["a"]);
    w.at(1.0).await;
    silence(&w.silences, "alertname=~a|b", w.time(100.0)).await;
    w.fire(&["b"]);
    w.at(15.0).await;
    w.resolve(&["a", "b"]);
    w.at(25.0).await;
    w.fire(&["a"]);
    w.at(50.0).await;
    w.resolve(&["a"]);

    w.at(200.0).await;
    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: a", "20.0 all alerts resolved:  / a"]);
}

#[tokio::test(start_paused = true)]
async fn a_silenced_end_waits_for_the_last_notified_alert_or_for_the_end_of_the_silence() {
    let cases = [(&["b"][..], "30.0 all alerts resolved:  / a b"), (&[], "40.0 some alerts resolved: b / a")];
    for (ends_later, second) in cases {
        let w = world();
        w.fire(&["a", "b"]);
        w.at(1.0).await;
        silence(&w.silences, "alertname=~a|b|c", w.time(35.0)).await;
        w.resolve(&["a"]);
        w.at(25.0).await;
        w.resolve(ends_later);

        w.at(100.0).await;
        assert_eq!(w.hook(0).accepted()[1..], [second]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_unsilenced_end_closes_the_incident_so_that_the_next_alert_opens_one() {
    for next in ["a", "c"] {
        let w = world();
        w.fire(&["a", "b"]);
        w.at(1.0).await;
        silence(&w.silences, "alertname=b", w.time(1000.0)).await;
        w.resolve(&["a"]);
        w.at(25.0).await;
        w.fire(&[next]);

        w.at(50.0).await;
        let expected = ["10.0 all alerts resolved:  / a".to_owned(), format!("30.0 first notification: {next}")];
        assert_eq!(w.hook(0).accepted()[1..], expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_silenced_alert_that_was_never_notified_keeps_no_incident_open() {
    let w = world();
    w.fire(&["a"]);
    w.at(1.0).await;
    silence(&w.silences, "alertname=~a|b", w.time(100.0)).await;
    w.fire(&["b"]);
    w.resolve(&["a"]);

    w.at(50.0).await;
    assert_eq!(w.hook(0).accepted()[1..], ["10.0 all alerts resolved:  / a"]);
}

#[tokio::test(start_paused = true)]
async fn a_silenced_alert_that_the_last_message_lacked_holds_back_only_silenced_ends() {
    for (silenced_later, last) in
        [("alertname=b", "10.0 new alerts added: b"), ("x=y", "20.0 all alerts resolved:  / b")]
    {
        let w = world();
        w.fire(&["a"]);
        w.at(1.0).await;
        silence(&w.silences, "alertname=a", w.time(100.0)).await;
        w.fire(&["b"]);
        w.at(15.0).await;
        silence(&w.silences, silenced_later, w.time(100.0)).await;
        w.resolve(&["b"]);

        w.at(50.0).await;
        assert_eq!(w.hook(0).accepted().last().unwrap(), last);
    }
}

#[tokio::test(start_paused = true)]
async fn a_firing_that_a_retry_delivers_under_a_silence_gets_its_end() {
    let w = world();
    w.hook(0).refuse_until(3.0);
    w.fire(&["a"]);
    w.at(1.0).await;
    silence(&w.silences, "alertname=a", w.time(35.0)).await;
    w.resolve(&["a"]);

    w.at(100.0).await;
    assert_eq!(w.hook(0).accepted(), ["5.0 first notification: a", "10.0 all alerts resolved:  / a"]);
    assert_eq!(w.groups(), 0);
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_drills_alert_passes_no_silence() {
    let w = world();
    w.fire(&["CarillonDrill"]);
    w.at(1.0).await;
    silence(&w.silences, "alertname=CarillonDrill", w.time(100.0)).await;
    w.resolve(&["CarillonDrill"]);

    w.at(50.0).await;
    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: CarillonDrill"]);
}

/// Posts the alert `a`, which has fired since second 0, with this end.
fn post_a(w: &World, ends: f64) {
    w.put(&[w.posted(&[("alertname", "a")], Some(w.time(0.0)), Some(w.time(ends)))]);
}

#[tokio::test(start_paused = true)]
async fn an_expiry_passes_a_silence_only_after_the_hold() {
    for (silenced_until, second) in [(3000.0, "930.0"), (95.0, "100.0")] {
        let w = world();
        post_a(&w, 25.0);
        w.at(1.0).await;
        silence(&w.silences, "alertname=a", w.time(silenced_until)).await;

        w.at(1000.0).await;
        assert_eq!(w.hook(0).accepted()[1..], [format!("{second} all alerts resolved:  / a")]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_silenced_alert_that_expires_and_returns_within_the_hold_keeps_its_incident() {
    let w = world();
    post_a(&w, 25.0);
    w.at(1.0).await;
    silence(&w.silences, "alertname=a", w.time(3000.0)).await;
    w.at(900.0).await;
    post_a(&w, 3000.0);

    w.at(2000.0).await;
    assert_eq!(w.hook(0).accepted(), ["0.0 first notification: a"]);
}

#[tokio::test(start_paused = true)]
async fn a_silenced_end_beside_a_firing_alert_is_listed_by_the_next_message() {
    for (fires_later, second) in
        [(&["c"][..], "50.0 new alerts added: b c / a"), (&[], "100.0 some alerts resolved: b / a")]
    {
        let w = world();
        w.fire(&["a", "b"]);
        w.at(1.0).await;
        silence(&w.silences, "alertname=a", w.time(95.0)).await;
        w.resolve(&["a"]);
        w.at(45.0).await;
        w.fire(fires_later);

        w.at(150.0).await;
        assert_eq!(w.hook(0).accepted()[1..], [second]);
    }
}

const DAY: f64 = 86_400.0;

/// Returns a world that has notified `a` and `b`, and flushes every hour. The `silenced` alerts are so for a week.
async fn silenced_for_a_week(silenced: &str) -> World {
    let setup =
        Setup { silences_send_resolved: true, resolve_timeout: 9.0 * DAY, ..Setup::new(0.0, 3600.0, 9.0 * DAY) };
    let w = World::new(setup);
    w.fire(&["a", "b"]);
    w.at(1.0).await;
    silence(&w.silences, silenced, w.time(7.0 * DAY)).await;
    w
}

/// Returns the hour and the text of each message after the first.
fn later_messages(w: &World) -> Vec<(f64, String)> {
    let text = |one: &Received| format!("{} / {}", one.firing.join(" "), one.resolved.join(" "));
    w.hook(0).requests()[1..].iter().map(|one| ((one.at / 3600.0).floor(), text(one))).collect()
}

#[tokio::test(start_paused = true)]
async fn a_silenced_end_beside_a_firing_alert_is_due_after_a_day() {
    let w = silenced_for_a_week("alertname=a").await;
    w.resolve(&["a"]);

    w.hop(50).await;
    assert_eq!(later_messages(&w), [(25.0, "b / a".to_owned())]);
}

#[tokio::test(start_paused = true)]
async fn a_silenced_end_of_a_closed_group_is_due_after_a_day() {
    let w = silenced_for_a_week("alertname=a").await;
    w.resolve(&["b"]);
    w.hop(2).await;
    w.resolve(&["a"]);

    w.hop(50).await;
    assert_eq!(later_messages(&w), [(1.0, " / b".to_owned()), (27.0, " / a".to_owned())]);
    assert_eq!(w.groups(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_silenced_end_does_not_close_the_incident_of_a_silenced_alert_after_a_day() {
    let w = silenced_for_a_week("alertname=~a|b").await;
    w.resolve(&["a"]);

    w.hop(50).await;
    assert_eq!(later_messages(&w), []);
}
