//! A node takes over only the firings of nodes with the same configuration.

use super::site::{PLAIN, Site};

#[test]
fn the_next_firing_of_a_known_alert_is_taken_only_with_the_same_file() {
    for (interval, taken) in [("group_interval: 1m", 1), ("group_interval: 2m", 0)] {
        let mut site = Site::notified(3);
        site.targets = vec![0];
        site.resolve("Disk/a");
        site.until(100);
        site.reload_first(1, &PLAIN.replace("group_interval: 1m", interval));
        site.until(105);
        site.fire("Disk/a");
        site.until(110);
        assert_eq!([0, 1].map(|node| site.get(node, "/alerts").len()), [1, taken], "{interval}");
    }
}

#[test]
fn a_node_with_another_file_does_not_resolve_an_alert_that_fires_again() {
    let mut site = Site::notified(3);
    site.targets = vec![0];
    site.reload_first(1, &PLAIN.replace("group_by: [alertname]", "group_by: [alertname, instance]"));
    site.until(70);
    site.resolve("Disk/a");
    site.until(75);
    site.fire("Disk/a");
    site.until(200);
    let texts: Vec<String> = site.sent("on-call").into_iter().map(|sent| sent.text).collect();
    assert!(texts.iter().all(|text| text == "Disk/a"), "{texts:?}");
    assert_eq!(site.get(1, "/alerts").len(), 1);
}
