//! `config/escalation.yml`.

use super::site::{Failure, MINUTE, Site};

on_one_node_and_three!(
    an_acknowledged_alert_is_not_escalated,
    an_alert_that_resolves_in_time_is_not_escalated,
    each_alert_waits_its_own_15_minutes,
    the_second_receiver_is_notified_when_the_first_fails,
    a_kill_does_not_restart_the_wait,
);

const CONFIG: &str = include_str!("../../../config/escalation.yml");
const SECOND_RECEIVER: &str = "second-on-call";

fn firing(mut site: Site) -> Site {
    site.fire("Disk/a");
    site
}

fn an_acknowledged_alert_is_not_escalated(nodes: usize) {
    let mut site = firing(Site::calm(nodes, CONFIG));
    site.until(5 * MINUTE);
    site.silence("ACK!", 14 * MINUTE);
    site.until(17 * MINUTE);
    site.resolve("Disk/a");
    site.until(31 * MINUTE);
    site.assert_sent(&[(30, "Disk/a"), (20 * MINUTE + 30, "Disk/a resolved")]);
    site.assert_sent_to(SECOND_RECEIVER, 0, &[]);
}

fn an_alert_that_resolves_in_time_is_not_escalated(nodes: usize) {
    let mut site = firing(Site::calm(nodes, CONFIG));
    site.until(14 * MINUTE);
    site.resolve("Disk/a");
    site.until(16 * MINUTE);
    site.assert_sent_to(SECOND_RECEIVER, 0, &[]);
}

fn each_alert_waits_its_own_15_minutes(nodes: usize) {
    let mut site = firing(Site::calm(nodes, CONFIG));
    site.until(10 * MINUTE);
    site.fire("Disk/b");
    site.until(26 * MINUTE);
    site.assert_sent_to(SECOND_RECEIVER, 0, &[(15 * MINUTE, "Disk/a"), (25 * MINUTE, "Disk/b")]);
}

fn the_second_receiver_is_notified_when_the_first_fails(nodes: usize) {
    for failure in [Failure::Status500, Failure::Hang] {
        let mut site = firing(Site::calm(nodes, CONFIG));
        site.fail("on-call", failure);
        site.until(17 * MINUTE);
        site.resolve("Disk/a");
        site.until(21 * MINUTE);
        site.assert_sent(&[]);
        site.assert_sent_to(SECOND_RECEIVER, 0, &[(15 * MINUTE, "Disk/a"), (20 * MINUTE, "Disk/a resolved")]);
    }
}

fn a_kill_does_not_restart_the_wait(nodes: usize) {
    let mut site = firing(Site::new(nodes, CONFIG));
    site.until(10 * MINUTE);
    site.lose(0);
    site.until(21 * MINUTE);
    site.assert_sent_to(SECOND_RECEIVER, 0, &[(15 * MINUTE, "Disk/a")]);
}
