//! The send deadline: each reason to wait is made to last for ever, and the notification must still be sent.

use std::time::Duration;

use super::{
    scripted_peers::{Scripted, now},
    world::{Answer, Setup, World},
};
use crate::state::nflog::LogKey;

const FORCED: &str = "notifications_forced_total";

/// Fires one alert among `peers`, and runs for `seconds`. Returns the accepted notifications, and how many of them the
/// send deadline has forced.
///
/// The alert is due at second 30. An Alertmanager in the second position would send at 45.
async fn page(peers: Scripted, seconds: f64) -> (Vec<String>, u64) {
    let w = World::new(Setup { peer: peers.peer(), ..Setup::new(30.0, 300.0, 3600.0) });
    w.fire(&["a"]);
    w.at(seconds).await;
    (w.hook(0).accepted(), w.metric(FORCED))
}

fn at(second: &str, forced: u64) -> (Vec<String>, u64) {
    (vec![format!("{second} first notification: a")], forced)
}

#[tokio::test(start_paused = true)]
async fn any_endless_wait_ends_at_most_six_seconds_after_alertmanager_would_send() {
    let healthy = Scripted::default();
    assert_eq!(page(healthy, 100.0).await, at("30.0", 0));
    assert_eq!(page(Scripted { never_settles: true, ..healthy }, 100.0).await, at("47.0", 1));

    for broken in [
        Scripted { never_answers: true, ..healthy },
        Scripted { never_consents: true, ..healthy },
        Scripted { always_claims: true, ..healthy },
    ] {
        assert_eq!(page(broken, 100.0).await, at("51.0", 1), "{broken:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_late_turn_is_capped_at_the_time_when_alertmanager_would_send() {
    assert_eq!(page(Scripted { turn: Duration::from_secs(900), ..Scripted::default() }, 100.0).await, at("45.0", 0));
}

#[tokio::test(start_paused = true)]
async fn a_peers_request_in_flight_postpones_the_send_deadline_up_to_a_limit() {
    let in_flight = |seconds| {
        let in_flight_until = Some(now() + Duration::from_secs(seconds));
        Scripted { always_claims: true, in_flight_until, ..Scripted::default() }
    };

    assert_eq!(page(in_flight(70), 100.0).await, at("76.0", 1));
    assert_eq!(page(in_flight(9000), 700.0).await, at("651.0", 1));
}

#[tokio::test(start_paused = true)]
async fn an_idle_integration_sends_at_once_however_small_its_share_is() {
    let w = World::new(Setup { open_files_max: Some(0), ..Setup::new(30.0, 300.0, 3600.0) });
    w.fire(&["a"]);
    w.at(100.0).await;
    assert_eq!((w.hook(0).accepted(), w.metric(FORCED)), at("30.0", 0));
}

#[tokio::test(start_paused = true)]
async fn a_slow_or_failing_receiver_does_not_trigger_the_send_deadline() {
    let w = World::new(Setup { peer: Scripted::default().peer(), ..Setup::new(1.0, 300.0, 3600.0) });
    w.hook(0).script([Answer::FailAfter(40.0), Answer::Status(503), Answer::RetryAfter(30), Answer::AcceptAfter(40.0)]);
    w.fire(&["a"]);
    w.at(200.0).await;
    assert_eq!((w.hook(0).requests().len(), w.hook(0).accepted().len(), w.metric(FORCED)), (4, 1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_alertmanagers_ends_early_only_when_the_last_one_is_gone() {
    let leaving = |seconds: [u64; 2]| Scripted {
        alertmanagers_until: seconds.map(|seconds| Some(now() + Duration::from_secs(seconds))),
        ..Scripted::default()
    };

    for (seconds, sent) in [([29, 900], "35.0"), ([32, 900], "40.0"), ([32, 33], "36.0")] {
        let w = World::new(Setup { peer: leaving(seconds).peer(), ..Setup::new(30.0, 300.0, 3600.0) });
        w.fire(&["a"]);
        w.at(36.0).await;

        let key =
            LogKey { group_key: "{}:{}".into(), receiver: "team".into(), integration: "webhook".into(), index: 0 };
        w.dispatcher.reconsider(&key);
        w.at(100.0).await;
        assert_eq!((w.hook(0).accepted(), w.metric(FORCED)), at(sent, 0), "they leave at {seconds:?}");
    }
}
