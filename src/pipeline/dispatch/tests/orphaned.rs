//! Another node died with a request in flight, which the receiver may still accept.

use std::time::Duration;

use super::{
    scripted_peers::{Scripted, now},
    world::{Setup, World},
};

#[tokio::test(start_paused = true)]
async fn resolutions_wait_for_an_orphaned_request_and_firings_do_not() {
    let peer = Scripted { orphan_until: Some(now() + Duration::from_secs(45)), ..Scripted::default() }.peer();
    let w = World::new(Setup { peer, ..Setup::new(1.0, 10.0, 3600.0) });
    w.fire(&["a", "b"]);
    w.at(5.0).await;

    // Alert `a` is resolved explicitly, and `b` expires.
    w.resolve(&["a"]);
    w.put(&[w.posted(&[("alertname", "b")], Some(w.time(0.0)), Some(w.time(9.0)))]);
    w.at(12.0).await;

    w.fire(&["c"]);
    w.at(22.0).await;
    w.fire(&["a", "b"]);
    w.at(35.0).await;
    w.resolve(&["c"]);
    w.at(60.0).await;

    let expected = [
        "1.0 first notification: a b",
        "21.0 new alerts added: c",
        "31.0 new alerts added: a b c",
        "45.0 some alerts resolved: a b / c",
    ];
    assert_eq!(w.hook(0).accepted(), expected);
}

#[tokio::test(start_paused = true)]
async fn an_end_that_a_page_left_out_is_sent_although_no_log_has_its_firing() {
    let peer = Scripted { orphan_until: Some(now() + Duration::from_secs(45)), ..Scripted::default() }.peer();
    let w = World::new(Setup { peer, ..Setup::new(2.0, 10.0, 3600.0) });
    w.fire(&["a", "b"]);
    w.at(1.0).await;
    w.resolve(&["a"]);
    w.at(60.0).await;

    assert_eq!(w.hook(0).accepted(), ["2.0 first notification: b", "45.0 some alerts resolved: b / a"]);
}
