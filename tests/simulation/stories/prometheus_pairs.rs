//! Two Prometheus servers restart, so their alert expires. Each then gives it a start of its own.

use super::site::{PLAIN, Site};

fn expired_at_a_flush() -> Site {
    let mut site = Site::new(3, PLAIN);
    site.post_alert("Disk/a", 0, 60);
    site.until_flushed_at(90);
    site
}

#[test]
fn a_post_that_overtakes_the_resolved_causes_no_page() {
    let mut site = expired_at_a_flush();
    site.post_alert("Disk/a", 90, 330);
    site.until(120);
    site.post_alert("Disk/a", 120, 360);
    site.until(220);
    site.assert_sent(&[(30, "Disk/a")]);
}

#[test]
fn a_post_after_the_resolved_pages_once() {
    let mut site = expired_at_a_flush();
    site.until(100);
    site.post_alert("Disk/a", 100, 340);
    site.until(140);
    site.post_alert("Disk/a", 140, 380);
    site.until(220);
    site.assert_sent(&[(30, "Disk/a"), (90, "Disk/a resolved"), (130, "Disk/a")]);
}
