//! Which alerts of a notification are new to its integration.

use super::{
    fixtures::silence,
    world::{Received, Setup, World},
};

/// Returns the names of the newly firing alerts in each accepted notification.
fn new_alert_names(w: &World, hook: usize) -> Vec<String> {
    let names = |request: &Received| {
        assert_eq!(request.alerts.len(), request.known.len());
        let alerts = request.alerts.iter().zip(&request.known);
        let new = alerts.filter(|(alert, is_known)| alert.ends_at.is_none() && !**is_known);
        new.map(|(alert, _)| alert.name()).collect()
    };
    w.hook(hook).requests().iter().filter(|request| request.accepted).map(names).collect()
}

#[tokio::test(start_paused = true)]
async fn an_alert_is_new_to_each_integration_until_that_has_accepted_it() {
    let w = World::new(Setup { hooks: vec![true, false], ..Setup::new(10.0, 60.0, 300.0) });
    w.fire(&["a", "b"]);
    w.at(20.0).await;
    w.resolve(&["a"]);
    w.fire(&["c"]);
    w.hook(1).refuse_until(80.0);

    w.at(500.0).await;
    assert_eq!(new_alert_names(&w, 0), ["ab", "c", ""]);
    assert_eq!(new_alert_names(&w, 1), ["ab", "c", ""]);
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_comes_out_of_a_silence_is_new() {
    let w = World::new(Setup::new(10.0, 60.0, 3600.0));
    silence(&w.silences, "alertname=a", w.time(100.0)).await;
    w.fire(&["a", "b"]);

    w.at(200.0).await;
    assert_eq!(new_alert_names(&w, 0), ["b", "a"]);
}

#[tokio::test(start_paused = true)]
async fn a_restart_makes_no_alert_new() {
    let w = World::new(Setup::new(10.0, 60.0, 3600.0));
    w.fire(&["a", "b"]);
    w.at(20.0).await;
    let w = w.restarted().await;
    w.fire(&["b", "c"]);

    w.at(200.0).await;
    assert_eq!(new_alert_names(&w, 0).last().unwrap(), "c");
}
