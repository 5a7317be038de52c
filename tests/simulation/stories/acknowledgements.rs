//! Silences whose comment begins with `ACK!`.

use serde_json::Value;

use super::site::{DAY, HOUR, MINUTE, PLAIN, Site, second};

on_one_node_and_three!(
    an_acknowledgement_lasts_while_the_alert_fires,
    an_acknowledgement_expires_after_the_alert_resolves,
    a_receiver_that_was_sent_the_end_is_sent_the_next_firing,
    an_acknowledgement_ends_after_24_hours,
    an_end_beyond_24_hours_is_not_moved,
    an_acknowledgement_outlasts_an_inhibition,
    expiring_an_acknowledgement_wins_over_later_extensions,
    after_a_partition_the_later_end_holds,
    an_acknowledgement_expires_while_all_nodes_are_down,
    other_comments_make_ordinary_silences,
    an_alert_that_does_not_match_does_not_extend_it,
);

/// `Disk/a` was notified at 30, and is acknowledged from 60 until `end`.
fn acknowledged(mut site: Site, end: u64) -> (Site, Value) {
    site.fire("Disk/a");
    site.until(MINUTE);
    let id = site.silence("ACK! new disk ordered", end);
    (site, id)
}

fn an_acknowledgement_lasts_while_the_alert_fires(nodes: usize) {
    let (mut site, id) = acknowledged(Site::calm(nodes, PLAIN), 16 * MINUTE);
    while site.now() < HOUR + 2 * MINUTE {
        site.until(site.now() + 10);
        site.assert_silenced_by(&id);
    }
    let [ack] = site.silences(["active"]);
    assert_eq!((&ack["id"], second(&ack["endsAt"])), (&id, 71 * MINUTE));
    site.assert_sent(&[(30, "Disk/a")]);
}

fn an_acknowledgement_expires_after_the_alert_resolves(nodes: usize) {
    let (mut site, _) = acknowledged(Site::calm(nodes, PLAIN), 16 * MINUTE);
    site.until(13 * MINUTE);
    site.resolve("Disk/a");
    site.until(24 * MINUTE);
    assert_eq!(second(&site.silences(["expired"])[0]["endsAt"]), 21 * MINUTE);
    site.assert_sent(&[(30, "Disk/a"), (13 * MINUTE + 30, "Disk/a resolved")]);
}

fn a_receiver_that_was_sent_the_end_is_sent_the_next_firing(nodes: usize) {
    let (mut site, _) = acknowledged(Site::calm(nodes, PLAIN), 6 * MINUTE);
    for _ in 0..2 {
        site.resolve("Disk/a");
        site.until(site.now() + 3 * MINUTE);
        site.fire("Disk/a");
        site.until(site.now() + 3 * MINUTE);
    }
    site.silences(["active"]);
    site.assert_sent(&[
        (30, "Disk/a"),
        (90, "Disk/a resolved"),
        (270, "Disk/a"),
        (450, "Disk/a resolved"),
        (630, "Disk/a"),
    ]);
}

fn an_acknowledgement_ends_after_24_hours(nodes: usize) {
    let (mut site, _) = acknowledged(Site::new(nodes, PLAIN), 16 * MINUTE);
    site.hop_to(DAY - 8 * MINUTE);
    site.until(DAY + 4 * MINUTE);
    assert_eq!(second(&site.silences(["expired"])[0]["endsAt"]), DAY + MINUTE);
    // The flush times have moved with the last suspension, which ended a second before a full minute.
    site.assert_sent(&[(30, "Disk/a"), (DAY + 119, "Disk/a")]);
}

fn an_end_beyond_24_hours_is_not_moved(nodes: usize) {
    let (mut site, _) = acknowledged(Site::new(nodes, PLAIN), 30 * HOUR);
    site.skip_to(30 * HOUR);
    assert_eq!(second(&site.silences(["expired"])[0]["endsAt"]), 30 * HOUR);
}

fn an_acknowledgement_outlasts_an_inhibition(nodes: usize) {
    let (mut site, id) = acknowledged(Site::calm(nodes, PLAIN), 7 * MINUTE);
    site.fire("Outage/a");
    site.until(13 * MINUTE);
    assert_eq!(site.get(0, "/alerts?inhibited=false").len(), 1);
    site.resolve("Outage/a");
    site.until(16 * MINUTE);
    site.silences(["active"]);
    site.assert_silenced_by(&id);
    site.assert_sent(&[(30, "Disk/a"), (90, "Outage/a"), (13 * MINUTE + 30, "Outage/a resolved")]);
}

fn expiring_an_acknowledgement_wins_over_later_extensions(nodes: usize) {
    let (mut site, id) = acknowledged(Site::new(nodes, PLAIN), 8 * MINUTE);
    site.until(170);
    site.isolate_first();
    site.expire(&id);
    site.until(4 * MINUTE);
    for peer in 1..nodes {
        assert_eq!(second(&site.get(peer, "/silences")[0]["endsAt"]), 13 * MINUTE);
    }
    site.heal();
    site.until(7 * MINUTE);
    assert_eq!(second(&site.silences(["expired"])[0]["endsAt"]), 170);
    site.assert_sent(&[(30, "Disk/a"), (210, "Disk/a")]);
}

fn after_a_partition_the_later_end_holds(nodes: usize) {
    let (mut site, _) = acknowledged(Site::new(nodes, PLAIN), 11 * MINUTE);
    site.until(70);
    site.isolate_first();
    site.targets = vec![0];
    site.until(8 * MINUTE);
    for peer in 1..nodes {
        assert_eq!(second(&site.get(peer, "/silences")[0]["endsAt"]), 11 * MINUTE);
    }
    site.heal();
    site.until(10 * MINUTE);
    assert_eq!(second(&site.silences(["active"])[0]["endsAt"]), 16 * MINUTE);
    // Two peers that got each post themselves take the alert for expired, as Alertmanagers do.
    let sent = [(30, "Disk/a"), (330, "Disk/a resolved"), (480, "Disk/a")];
    site.assert_sent(if nodes == 1 { &sent[..1] } else { &sent });
}

fn an_acknowledgement_expires_while_all_nodes_are_down(nodes: usize) {
    let (mut site, _) = acknowledged(Site::new(nodes, PLAIN), 16 * MINUTE);
    site.until(110);
    site.kill_all();
    site.until(110 + 20 * MINUTE);
    site.start();
    site.until(25 * MINUTE);
    site.silences(["expired"]);
    site.assert_sent_to("on-call", 30, &[(30, "Disk/a"), (22 * MINUTE, "Disk/a")]);
}

fn other_comments_make_ordinary_silences(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.silence("ack! mine", 180);
    site.silence("see ACK!", 180);
    site.until(240);
    site.silences(["expired"; 2]);
    site.assert_sent(&[(30, "Disk/a"), (210, "Disk/a")]);
}

fn an_alert_that_does_not_match_does_not_extend_it(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.resolve("Disk/a");
    site.fire("Load/a");
    site.silence("ACK!", 120);
    site.until(130);
    site.silences(["expired"]);
}
