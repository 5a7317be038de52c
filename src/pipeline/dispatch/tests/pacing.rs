//! Integrations that limit their own rate.

use super::world::{Setup, World};

/// Returns a world at second 30, in which `a` has been due since second 1, and the integration's rate limit allows
/// nothing before second 100.
async fn waiting() -> World {
    let world = World::new(Setup::new(1.0, 10.0, 3600.0));
    world.hook(0).admit_from(100.0);
    world.fire(&["a"]);
    world.at(30.0).await;
    world
}

#[tokio::test(start_paused = true)]
async fn waiting_for_the_rate_limit_is_no_failure_and_ends_with_the_latest_content() {
    let mut world = waiting().await;
    world.fire(&["b"]);
    world.reload(world.setup.clone());
    world.at(150.0).await;
    assert_eq!(world.hook(0).accepted(), ["100.0 first notification: a b"]);
    assert_eq!(world.counts("rateLimited"), [1, 1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_resolves_while_it_waits_is_notified() {
    let world = waiting().await;
    world.resolve(&["a"]);
    world.at(150.0).await;
    assert_eq!(world.hook(0).accepted(), ["100.0 first notification: a", "100.0 all alerts resolved:  / a"]);
}
