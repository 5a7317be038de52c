//! A mail is retried for the addresses that the mail server deferred, after the other addresses have got it.

use serde_json::json;

use super::{
    fixtures::silence,
    world::{
        Answer::{self, Accept, AcceptAfter, AcceptExcept, Panic, Status},
        Setup, World,
    },
};

/// Returns a world in which the alerts `names` fire, and the mail server gives these `answers`.
fn mailed(setup: Setup, names: &[&str], answers: &[Answer]) -> World {
    let w = World::new(setup);
    w.hook(0).script(answers.to_vec());
    w.fire(names);
    w
}

/// The requests for deferred addresses, as `second addresses: firing/resolved`.
fn retries(w: &World) -> Vec<String> {
    let requests = w.hook(0).requests().into_iter().filter(|request| !request.only_to.is_empty());
    requests
        .map(|one| {
            format!("{:.0} {}: {}/{}", one.at, one.only_to.join(" "), one.firing.join(" "), one.resolved.join(" "))
        })
        .collect()
}

#[tokio::test(start_paused = true)]
async fn the_deferred_addresses_take_turns_until_each_has_the_mail() {
    let answers = [AcceptExcept(&["ann", "bob"]), Status(503), Panic, Status(503), AcceptExcept(&["ann"]), Accept];
    let w = mailed(Setup::new(0.0, 20.0, 7200.0), &["a"], &answers);

    w.at(1000.0).await;

    let expected = ["15 ann bob: a/", "45 bob ann: a/", "105 ann bob: a/", "165 bob ann: a/", "180 ann: a/"];
    assert_eq!(retries(&w), expected);
    assert_eq!(w.metric("alertmanager_notification_requests_failed_total{integration=\"webhook\""), 0);
}

#[tokio::test(start_paused = true)]
async fn a_storm_retries_one_mail_a_minute_for_an_hour() {
    let names = ["a", "b", "c", "d", "e"];
    let answers = [vec![AcceptExcept(&["ann"]); 5], vec![Status(503); 500]].concat();
    let w = mailed(
        Setup { group_by: vec!["alertname"], resolve_timeout: 9000.0, ..Setup::new(0.0, 300.0, 9000.0) },
        &names,
        &answers,
    );

    w.at(7200.0).await;

    let retries = retries(&w);
    assert_eq!(retries.len(), 61);
    assert!(
        names.iter().all(|name| retries[..5].iter().any(|line| line.ends_with(&format!(": {name}/")))),
        "{retries:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_storm_is_paced_and_lets_a_failing_notification_go_first() {
    for (refused, expected) in [(&[][..], [15.0, 18.0, 21.0]), (&["d"], [120.0, 123.0, 126.0])] {
        let setup = Setup { group_by: vec!["alertname"], ..Setup::new(0.0, 300.0, 3600.0) };
        let w = mailed(setup, &["a", "b", "c"], &vec![AcceptExcept(&["ann"]); 3]);
        w.at(1.0).await;
        w.hook(0).refuse(refused);
        w.fire(&["d"]);

        w.at(1000.0).await;

        let requests = w.hook(0).requests().into_iter().filter(|request| !request.only_to.is_empty());
        assert_eq!(requests.map(|request| request.at.round()).collect::<Vec<_>>(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_integrations_of_one_server_share_the_pace() {
    let w = World::new(Setup { hooks: vec![true; 3], ..Setup::new(0.0, 300.0, 3600.0) });
    let hooks = [0, 1, 2].map(|index| w.hook(index));
    for hook in &hooks {
        hook.script([AcceptExcept(&["ann"])]);
    }
    w.fire(&["a"]);

    w.at(100.0).await;

    let mut times = hooks.map(|hook| format!("{:.0}", hook.requests()[1].at));
    times.sort();
    assert_eq!(times, ["15", "18", "21"]);
}

#[tokio::test(start_paused = true)]
async fn a_newer_notification_ends_the_retries_and_cancels_a_slow_one() {
    for answer in [Status(503), AcceptAfter(30.0)] {
        let w = mailed(Setup::new(0.0, 20.0, 3600.0), &["a"], &[AcceptExcept(&["ann"]), answer]);
        w.at(16.0).await;
        w.fire(&["b"]);

        w.at(300.0).await;

        assert_eq!(retries(&w), ["15 ann: a/"]);
        assert_eq!(w.hook(0).accepted(), ["0.0 first notification: a", "20.0 new alerts added: a b"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_leaves_out_what_a_flush_has_found_muted_or_ended() {
    for (muted, ended, expected) in [
        ("a", &[][..], &["15 ann: b/"][..]),
        ("a|b", &[], &[]),
        ("c", &["b"], &["15 ann: a/"]),
        ("c", &["a", "b"], &[]),
    ] {
        let setup = Setup { hooks: vec![false], ..Setup::new(0.0, 10.0, 3600.0) };
        let w = mailed(setup, &["a", "b"], &[AcceptExcept(&["ann"])]);
        w.at(1.0).await;
        silence(&w.silences, &format!("alertname=~\"{muted}\""), w.time(900.0)).await;
        w.resolve(ended);

        w.at(300.0).await;

        assert_eq!(retries(&w), expected, "{muted}, {ended:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_retries_go_on_after_an_inhibition() {
    let inhibit = vec![json!({"source_matchers": ["alertname=source"], "target_matchers": ["alertname=a"]})];
    let setup = Setup { inhibit, group_by: vec!["alertname"], ..Setup::new(0.0, 10.0, 3600.0) };
    let w = mailed(setup, &["a"], &[AcceptExcept(&["ann"])]);
    w.at(1.0).await;
    w.fire(&["source"]);
    w.at(55.0).await;
    w.resolve(&["source"]);

    w.at(300.0).await;

    assert_eq!(retries(&w), ["105 ann: a/"]);
}

#[tokio::test(start_paused = true)]
async fn a_resolved_mail_is_retried_unless_its_alert_fires_again() {
    for (fires_again, expected) in [(&[][..], &["25 ann: /a"][..]), (&["a"], &[])] {
        let w = mailed(Setup::new(0.0, 10.0, 3600.0), &["a"], &[Accept, AcceptExcept(&["ann"])]);
        w.at(1.0).await;
        w.resolve(&["a"]);
        w.at(11.0).await;
        silence(&w.silences, "alertname=a", w.time(900.0)).await;
        w.fire(fires_again);

        w.at(100.0).await;

        assert_eq!(retries(&w), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_permanent_refusal_ends_the_retries() {
    let w = mailed(Setup::new(0.0, 10.0, 3600.0), &["a"], &[AcceptExcept(&["ann"]), Status(400)]);

    w.at(300.0).await;

    assert_eq!(retries(&w), ["15 ann: a/"]);
}

#[tokio::test(start_paused = true)]
async fn a_reload_ends_the_retries_only_if_it_changes_the_route_or_the_integration() {
    let setup = Setup::new(0.0, 10.0, 3600.0);
    for (reloaded, expected) in [
        (Setup { interval: 20.0, ..setup.clone() }, &["25 ann: /a"][..]),
        (Setup { hooks: vec![false], ..setup.clone() }, &[]),
        (Setup { group_by: vec!["alertname"], ..setup.clone() }, &[]),
    ] {
        let mut w = mailed(setup.clone(), &["a"], &[Accept, AcceptExcept(&["ann"])]);
        w.at(1.0).await;
        w.resolve(&["a"]);
        w.at(11.0).await;
        w.reload(reloaded);

        w.at(100.0).await;

        assert_eq!(retries(&w), expected);
    }
}
