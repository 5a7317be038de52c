//! Resolutions do not wait for a node that stopped between asking and sending.

use super::site::{PLAIN, Site};

/// The first node is paused while it asks at second 30. The second node notifies, and the alert resolves at 45.
fn paused_while_asking() -> Site {
    let mut site = Site::new(3, &PLAIN.replace("group_interval: 1m", "group_interval: 20s"));
    site.fire("Disk/a");
    site.until_asking_after(30);
    site.pause(0);
    site.until(45);
    site.resolve("Disk/a");
    site
}

#[test]
fn a_resolution_is_on_time_if_the_node_stays_away() {
    let mut site = paused_while_asking();
    site.until(120);
    site.assert_sent(&[(34, "Disk/a"), (50, "Disk/a resolved")]);
}

#[test]
fn a_resolution_is_on_time_if_the_node_returns_before_the_flush() {
    let mut site = paused_while_asking();
    site.resume(0);
    site.until(120);
    site.assert_sent(&[(34, "Disk/a"), (50, "Disk/a resolved")]);
}
