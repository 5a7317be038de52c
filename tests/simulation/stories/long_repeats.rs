//! A `repeat_interval` holds even if it is above the retention of five days.

use super::site::{DAY, MINUTE, PLAIN, Site};

on_one_node_and_three!(a_reminder_comes_after_its_interval_and_not_after_the_retention);

fn a_reminder_comes_after_its_interval_and_not_after_the_retention(nodes: usize) {
    let mut site = Site::calm(nodes, &PLAIN.replace("48h", "12d"));
    site.post_alert("Disk/a", 0, 30 * DAY);
    site.until(MINUTE);

    for day in 1..=12 {
        site.skip_to(day * DAY - MINUTE);
    }
    site.assert_sent(&[(30, "Disk/a")]);

    site.until(12 * DAY + 2 * MINUTE);
    assert_eq!(site.sent("on-call").len(), 2);
    assert_eq!(site.warnings("repeat_interval"), 0);
}
