//! A reload keeps the timers of the routes that it does not change.

use super::site::{PLAIN, Site};

#[test]
fn a_route_keeps_its_timers_when_another_is_added_above_it() {
    let file = |above: &str| PLAIN.replace("48h}", &format!("48h, routes: [{above}{{matchers: [alertname=Disk]}}]}}"));
    let mut site = Site::new(1, &file(""));
    site.fire("Disk/a");
    site.until(60);
    site.reload(&file("{matchers: [alertname=Other]}, "));
    site.until(70);
    site.resolve("Disk/a");
    site.until(140);
    site.assert_sent(&[(30, "Disk/a"), (90, "Disk/a resolved")]);
}
