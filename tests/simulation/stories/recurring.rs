//! Silences whose comment begins with `EVERY!`. Summer time begins in Berlin between the first two Tuesdays.

use serde_json::Value;

use super::site::{DAY, HOUR, MINUTE, PLAIN, Site, second, time};

on_one_node_and_three!(
    a_recurring_silence_is_pending_until_the_next_window,
    a_recurring_silence_created_inside_a_window_is_active_at_once,
    nodes_create_the_same_next_silence_even_without_contact,
    expiring_the_active_silence_ends_only_this_window,
    expiring_the_pending_silence_ends_the_series,
    a_series_that_was_ended_can_be_created_again,
    importing_a_series_that_was_ended_fails,
    a_start_that_summer_time_skips_moves_to_the_end_of_the_gap,
    the_series_continues_after_a_missed_window,
    the_series_ends_with_a_warning_after_the_retention,
    alertmanager_silences_one_more_window,
    a_new_schedule_gives_new_times_under_the_same_id,
    a_window_can_be_skipped_or_moved,
    a_wrong_schedule_is_refused,
);

const COMMENT: &str = "EVERY! tuesday 02:00-04:00 Europe/Berlin patch night";
/// The starts of its windows.
const FIRST: u64 = 2 * DAY + 13 * HOUR;
const SECOND: u64 = FIRST + 7 * DAY - HOUR;
const THIRD: u64 = SECOND + 7 * DAY;

fn scheduled(nodes: usize) -> (Site, Value) {
    let mut site = Site::new(nodes, PLAIN);
    site.until(10);
    let id = site.silence(COMMENT, HOUR);
    (site, id)
}

fn times(silence: &Value) -> (u64, u64) {
    (second(&silence["startsAt"]), second(&silence["endsAt"]))
}

fn window(start: u64) -> (u64, u64) {
    (start, start + 2 * HOUR)
}

fn move_to(site: &mut Site, mut silence: Value, start: u64) {
    silence["startsAt"] = time(start).into();
    silence["endsAt"] = time(start + 2 * HOUR).into();
    assert_eq!(site.post_silence(&silence), silence["id"]);
}

fn a_recurring_silence_is_pending_until_the_next_window(nodes: usize) {
    let [pending] = scheduled(nodes).0.silences(["pending"]);
    assert_eq!(pending["startsAt"], "2027-03-23T01:00:00.000Z");
    assert_eq!(times(&pending), window(FIRST));
}

fn a_recurring_silence_created_inside_a_window_is_active_at_once(nodes: usize) {
    let mut site = Site::new(nodes, PLAIN);
    site.skip_to(FIRST + HOUR);
    let id = site.silence(COMMENT, FIRST + DAY);
    let [active, pending] = site.silences(["active", "pending"]);
    assert_eq!((&active["id"], times(&active)), (&id, (FIRST + HOUR, FIRST + 2 * HOUR)));
    assert_eq!(times(&pending), window(SECOND));
}

fn nodes_create_the_same_next_silence_even_without_contact(nodes: usize) {
    let (mut site, id) = scheduled(nodes);
    site.skip_to(FIRST - 10);
    site.isolate_first();
    site.until(FIRST + 20);
    let [active, pending] = site.silences(["active", "pending"]);
    assert_eq!((&active["id"], times(&active), times(&pending)), (&id, window(FIRST), window(SECOND)));
    assert_eq!(active["comment"], "tuesday 02:00-04:00 Europe/Berlin patch night");
    assert_eq!(pending["comment"], COMMENT);
    for field in ["matchers", "createdBy", "annotations"] {
        assert_eq!(pending[field], active[field]);
    }
}

fn expiring_the_active_silence_ends_only_this_window(nodes: usize) {
    let (mut site, id) = scheduled(nodes);
    site.skip_to(FIRST + 28 * MINUTE);
    site.fire("Disk/a");
    site.until(FIRST + 30 * MINUTE);
    site.expire(&id);
    site.until(FIRST + 32 * MINUTE);
    site.assert_sent(&[(FIRST + 30 * MINUTE + 30, "Disk/a")]);
    site.skip_to(SECOND + MINUTE);
    let [active, pending] = site.silences(["active", "pending"]);
    assert_eq!((times(&active), times(&pending)), (window(SECOND), window(THIRD)));
    site.assert_silenced_by(&active["id"]);
}

fn expiring_the_pending_silence_ends_the_series(nodes: usize) {
    let (mut site, _) = scheduled(nodes);
    site.skip_to(FIRST + MINUTE);
    let [_, pending] = site.silences(["active", "pending"]);
    site.expire(&pending["id"]);
    site.skip_to(FIRST + DAY);
    site.silences(["expired"; 2]);
    for at in [SECOND + MINUTE, FIRST + 10 * DAY] {
        site.skip_to(at);
        site.silences([]);
    }
}

fn a_series_that_was_ended_can_be_created_again(nodes: usize) {
    for again in [FIRST + HOUR, FIRST + DAY] {
        let (mut site, _) = scheduled(nodes);
        site.skip_to(FIRST + MINUTE);
        let [_, pending] = site.silences(["active", "pending"]);
        site.expire(&pending["id"]);
        site.skip_to(again);
        site.silence(COMMENT, again + HOUR);
        site.skip_to(SECOND + MINUTE);
        let [active, _] = site.silences(["active", "pending"]);
        assert_eq!(times(&active), window(SECOND));
        site.fire("Disk/a");
        site.until(SECOND + 2 * MINUTE);
        site.assert_silenced_by(&active["id"]);
        site.assert_sent(&[]);
    }
}

fn importing_a_series_that_was_ended_fails(nodes: usize) {
    let (mut site, id) = scheduled(nodes);
    site.expire(&id);
    let [exported] = site.silences(["expired"]);
    assert_eq!(site.request(0, "POST", "/silences", &exported).0, 400);
}

fn a_start_that_summer_time_skips_moves_to_the_end_of_the_gap(nodes: usize) {
    let (mut site, change) = (Site::new(nodes, PLAIN), FIRST + 5 * DAY);
    site.skip_to(change - HOUR);
    site.silence("EVERY! day 02:30-03:30 Europe/Berlin", change);
    site.skip_to(change + MINUTE);
    let [active, pending] = site.silences(["active", "pending"]);
    assert_eq!(times(&active), (change, change + 30 * MINUTE));
    assert_eq!(pending["startsAt"], "2027-03-29T00:30:00.000Z");
    site.skip_to(change + 31 * MINUTE);
    site.silences(["pending", "expired"]);
    let next = second(&pending["startsAt"]);
    site.skip_to(next + MINUTE);
    let [active, ..] = site.silences(["active", "pending", "expired"]);
    assert_eq!(times(&active), (next, next + HOUR));
}

/// All nodes were down from Monday until `back`.
fn after_downtime(nodes: usize, back: u64) -> Site {
    let (mut site, _) = scheduled(nodes);
    site.skip_to(FIRST - DAY);
    site.kill_all();
    site.skip_to(back);
    site.start();
    site.until(back + MINUTE);
    site
}

fn the_series_continues_after_a_missed_window(nodes: usize) {
    let [pending, _] = after_downtime(nodes, FIRST + DAY).silences(["pending", "expired"]);
    assert_eq!(times(&pending), window(SECOND));
}

fn the_series_ends_with_a_warning_after_the_retention(nodes: usize) {
    let mut site = after_downtime(nodes, FIRST + 6 * DAY);
    site.silences(["expired"]);
    assert!((1..=nodes).contains(&site.warnings("a recurring silence is not continued")));
}

fn alertmanager_silences_one_more_window(nodes: usize) {
    // A person created the silence for the first window, and the sweep that for the second.
    for last in [FIRST, SECOND] {
        let (mut site, _) = scheduled(nodes);
        site.skip_to(FIRST.min(last - 2 * DAY) + MINUTE);
        site.skip_to(last - DAY);
        site.hand_over_to_alertmanager();
        for start in [FIRST, SECOND, THIRD].into_iter().filter(|start| *start >= last) {
            let (start, end) = window(start);
            let silencing = [start, end].map(|edge| {
                site.skip_to(edge - 1);
                let before = site.silencing_alertmanagers();
                site.until(edge + 1);
                (before, site.silencing_alertmanagers())
            });
            let inside = if start == last { nodes } else { 0 };
            assert_eq!(silencing, [(0, inside), (inside, 0)], "window at {start}");
        }
    }
}

fn a_new_schedule_gives_new_times_under_the_same_id(nodes: usize) {
    let (mut site, id) = scheduled(nodes);
    let [mut pending] = site.silences(["pending"]);
    pending["comment"] = COMMENT.replace("tuesday", "thursday").into();
    assert_eq!(site.post_silence(&pending), id);
    assert_eq!(times(&site.silences(["pending"])[0]), window(FIRST + 2 * DAY));
}

fn a_window_can_be_skipped_or_moved(nodes: usize) {
    let (mut site, _) = scheduled(nodes);
    let [pending] = site.silences(["pending"]);
    move_to(&mut site, pending, SECOND);
    site.skip_to(SECOND + MINUTE);
    let [_, pending] = site.silences(["active", "pending"]);
    move_to(&mut site, pending, THIRD - DAY);
    site.skip_to(THIRD - DAY + MINUTE);
    let [active, pending] = site.silences(["active", "pending"]);
    assert_eq!((times(&active), times(&pending)), (window(THIRD - DAY), window(THIRD)));
}

fn a_wrong_schedule_is_refused(nodes: usize) {
    let mut site = Site::new(nodes, PLAIN);
    let draft = site.draft("EVERY! tues 02:00-04:00 UTC", HOUR);
    let error =
        "invalid silence: comment: \"tues\" is not a day; write it like: EVERY! tuesday 02:00-04:00 Europe/Berlin";
    assert_eq!(site.request(0, "POST", "/silences", &draft), (400, error.into()));
    site.silences([]);
}
