//! A node that has just started waits for the notified alerts that it lacks, and for no others.

use super::world::{Setup, World};

#[tokio::test(start_paused = true)]
async fn incidents_close_after_a_restart_although_their_other_alerts_have_moved_to_another_route() {
    const GROUPS: usize = 1000;
    let names: Vec<String> = (0..GROUPS).map(|group| format!("g{group}")).collect();
    let post = |w: &World, to: &str, ends: f64| {
        let posted = |name| w.posted(&[("alertname", name), ("to", to)], Some(w.start), Some(w.time(ends)));
        w.put(&names.iter().map(|name| posted(name.as_str())).collect::<Vec<_>>());
    };

    let mut w = World::new(Setup { group_by: vec!["alertname"], ..Setup::new(1.0, 10.0, 3600.0) });
    post(&w, "stays", 3600.0);
    post(&w, "other", 3600.0);
    w.at(5.0).await;

    w.setup.others = vec!["other"];
    let w = w.restarted().await;
    w.at(6.0).await;
    post(&w, "stays", 6.0);

    w.at(30.0).await;
    let requests = w.hook(0).requests();
    assert_eq!(requests.iter().filter(|one| one.reason == "all alerts resolved").count(), GROUPS);
}

#[tokio::test(start_paused = true)]
async fn a_moved_alert_that_has_ended_does_not_keep_its_former_incident_open() {
    let post = |w: &World, to: &str, ends: f64| {
        w.put(&[w.posted(&[("alertname", "g"), ("to", to)], Some(w.start), Some(w.time(ends)))]);
    };

    let mut w = World::new(Setup { group_by: vec!["alertname"], ..Setup::new(1.0, 10.0, 3600.0) });
    post(&w, "stays", 3600.0);
    post(&w, "other", 3600.0);
    w.at(5.0).await;

    w.setup.others = vec!["other"];
    let w = w.restarted().await;
    w.at(6.0).await;
    post(&w, "other", 6.0);
    post(&w, "stays", 6.0);

    w.at(30.0).await;
    assert_eq!(w.hook(0).requests().iter().filter(|one| one.reason == "all alerts resolved").count(), 1);
}
