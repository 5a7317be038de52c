//! A node takes over only the firings of nodes with the same configuration.

use super::site::{PLAIN, Site};

#[test]
fn the_next_firing_of_a_known_alert_is_taken_only_with_the_same_file() {
    for (interval, taken) in [("group_interval: 1m", 1), ("group_interval: 2m", 0)] {
        let mut site = Site::notified(3);
        site.targets = vec![0];
        site.resolve("Disk/a");
        site.until(70);
        site.reload_first(1, &PLAIN.replace("group_interval: 1m", interval));
        site.until(75);
        site.fire("Disk/a");
        site.until(80);
        assert_eq!([0, 1].map(|node| site.get(node, "/alerts").len()), [1, taken], "{interval}");
    }
}
