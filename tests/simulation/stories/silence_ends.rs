//! An alert that still fires when its silence ends is notified again.

use super::site::{HOUR, PLAIN, Site};

on_one_node_and_three!(
    a_silence_that_runs_out_causes_one_notification,
    a_silence_that_is_expired_causes_one_notification,
    a_silence_that_is_undone_causes_no_extra_notification,
    an_alert_that_began_silenced_gets_its_first_notification,
    of_two_silences_the_last_end_counts,
    an_alert_that_resolved_meanwhile_is_notified_as_resolved,
    a_kill_at_the_end_leaves_one_notification,
    a_restart_before_the_end_leaves_one_notification,
);

/// Like [`Site::notified`], with a `repeat_interval` of 5 minutes.
fn repeating(nodes: usize) -> Site {
    let mut site = Site::new(nodes, &PLAIN.replace("48h", "5m"));
    site.fire("Disk/a");
    site.until(60);
    site
}

fn a_silence_that_runs_out_causes_one_notification(nodes: usize) {
    let mut site = repeating(nodes);
    site.silence("snooze", 180);
    site.until(600);
    site.assert_sent(&[(30, "Disk/a"), (210, "Disk/a"), (510, "Disk/a")]);
    assert_eq!(site.sent("on-call")[1].reason, "repeat interval elapsed");
}

fn a_silence_that_is_expired_causes_one_notification(nodes: usize) {
    let mut site = repeating(nodes);
    let id = site.silence("snooze", HOUR);
    site.until(180);
    site.expire(&id);
    site.until(600);
    site.assert_sent(&[(30, "Disk/a"), (210, "Disk/a"), (510, "Disk/a")]);
    assert_eq!(site.sent("on-call")[1].reason, "repeat interval elapsed");
}

fn a_silence_that_is_undone_causes_no_extra_notification(nodes: usize) {
    let mut site = repeating(nodes);
    let id = site.silence("mistake", HOUR);
    site.until(70);
    site.expire(&id);
    site.until(400);
    site.assert_sent(&[(30, "Disk/a"), (330, "Disk/a")]);
}

fn an_alert_that_began_silenced_gets_its_first_notification(nodes: usize) {
    let mut site = Site::new(nodes, PLAIN);
    site.silence("maintenance", 180);
    site.fire("Disk/a");
    site.until(340);
    site.assert_sent(&[(210, "Disk/a")]);
    assert_eq!(site.sent("on-call")[0].reason, "first notification");
}

fn of_two_silences_the_last_end_counts(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.silence("short", 180);
    site.silence("long", 300);
    site.until(460);
    site.assert_sent(&[(30, "Disk/a"), (330, "Disk/a")]);
}

fn an_alert_that_resolved_meanwhile_is_notified_as_resolved(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.silence("snooze", 180);
    site.until(100);
    site.resolve("Disk/a");
    site.until(340);
    site.assert_sent(&[(30, "Disk/a"), (150, "Disk/a resolved")]);
}

fn a_kill_at_the_end_leaves_one_notification(nodes: usize) {
    for victim in 0..nodes {
        let mut site = Site::notified(nodes);
        site.silence("snooze", 179);
        site.until(179);
        site.lose(victim);
        site.until(340);
        // A single node starts the group over with the first post.
        site.assert_sent(&[(30, "Disk/a"), (if nodes == 1 { 180 } else { 210 }, "Disk/a")]);
    }
}

fn a_restart_before_the_end_leaves_one_notification(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.silence("snooze", 720);
    site.until(120);
    site.kill(0);
    site.start();
    site.until(880);
    site.assert_sent(&[(30, "Disk/a"), (if nodes == 1 { 720 } else { 750 }, "Disk/a")]);
}
