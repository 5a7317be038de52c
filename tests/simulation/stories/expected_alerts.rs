//! `config/expected-alerts.yml` and `config/two-sites.yml`.

use carillon::pipeline::on_call::ExpectedState::{Missing, NeverReceived, Received};
use serde_json::{Value, json};

use super::site::{DAY, HOUR, MINUTE, Site, labels, moment, second, time};

on_one_node_and_three!(
    each_outage_of_a_sender_is_notified_once,
    a_restart_while_the_sender_lives_raises_nothing,
    a_sender_that_stopped_before_a_restart_is_notified,
    a_restart_neither_resolves_nor_repeats_the_alarm,
    garbage_collection_does_not_hide_the_end,
    a_resolution_raises_the_alarm_at_the_next_sweep,
    an_alarm_that_was_resolved_by_hand_stays_resolved,
    a_sender_that_is_back_within_group_wait_is_not_notified,
    without_the_route_nothing_is_expected,
    a_route_without_names_warns_and_expects_nothing,
    other_matchers_narrow_what_is_expected,
    reloads_start_and_stop_the_watch,
    an_end_long_before_the_watch_raises_nothing_but_the_next_one_does,
    a_restart_does_not_raise_the_alarm_for_an_end_long_before_the_watch,
    a_lost_heartbeat_outlasts_a_restart_and_raises_nothing_when_a_later_one_begins_the_watch,
    an_end_shortly_before_the_watch_is_notified,
    an_end_early_in_a_long_downtime_is_notified,
    an_alert_that_never_came_is_only_logged,
    an_alarm_that_is_posted_as_a_test_runs_out,
    the_alarm_ends_after_the_retention,
    a_node_that_is_cut_off_raises_the_alarm_until_it_is_back,
    the_last_post_of_a_daily_job_survives_the_node_that_got_it,
    a_site_notices_that_the_other_is_down,
    a_site_notices_that_the_other_has_lost_prometheus,
    the_other_site_notifies_within_five_minutes_of_the_last_post,
);

const CONFIG: &str = include_str!("../../../config/expected-alerts.yml");
const TWO_SITES: &str = include_str!("../../../config/two-sites.yml");
const LIST: &str = "expected=~\"Watchdog|NightlyBackup\"";
const MISSING: &str = "ExpectedAlertMissing/a";
const BACK: &str = "ExpectedAlertMissing/a resolved";
const NO_NAMES: &str = "lists no names: nothing is expected by it";
/// The longest wait for a sweep.
const SWEEP: u64 = 16;

/// Two Prometheus servers have posted at 0 and at 60.
fn watching(mut site: Site) -> Site {
    site.fire("Watchdog/a");
    site.fire("Watchdog/b");
    site.until(70);
    site
}

/// The same, and the first has stopped: its Watchdog runs out at 300. The time is `now`.
fn stopped(site: Site, now: u64) -> Site {
    let mut site = watching(site);
    site.stop_sending("Watchdog/a");
    site.until(now);
    site
}

fn alarm_labels() -> Value {
    json!({"alertname": "ExpectedAlertMissing", "expected": "Watchdog", "instance": "a", "severity": "critical"})
}

fn alarms(site: &mut Site) -> Vec<Value> {
    site.get(0, "/alerts?filter=alertname%3DExpectedAlertMissing")
}

#[track_caller]
fn assert_sent(site: &Site, expected: &[(u64, &str)]) {
    site.assert_sent_to("on-call", SWEEP, expected);
}

#[track_caller]
fn assert_nothing_is_expected(site: &mut Site) {
    assert_eq!(site.expected_states(), []);
    assert!(alarms(site).is_empty());
    assert_sent(site, &[]);
}

fn each_outage_of_a_sender_is_notified_once(nodes: usize) {
    let mut site = stopped(Site::calm(nodes, CONFIG), 14 * MINUTE);
    let alarm = alarms(&mut site).remove(0);
    assert_eq!((&alarm["labels"], second(&alarm["startsAt"])), (&alarm_labels(), 300));
    let notified = &site.sent("on-call")[0].alerts[0];
    assert_eq!(notified.labels.iter().collect::<Value>(), alarm_labels());
    assert_eq!(notified.annotations.get("summary"), Some("Watchdog has not been received since 2027-03-20 12:01 UTC"));
    assert_eq!(&*notified.generator_url, "http://prometheus/");
    let states = site.expected_states();
    assert!(
        matches!(states[..], [NeverReceived, Missing { since }, Received { .. }] if since == moment(300)),
        "{states:?}"
    );

    site.fire("Watchdog/a");
    site.stop_sending("Watchdog/a");
    site.until(14 * MINUTE + SWEEP);
    assert!(alarms(&mut site).is_empty());
    site.until(21 * MINUTE);
    assert_sent(&site, &[(330, MISSING), (930, BACK), (18 * MINUTE + 30, MISSING)]);
}

fn a_restart_while_the_sender_lives_raises_nothing(nodes: usize) {
    let mut site = watching(Site::new(nodes, CONFIG));
    site.kill_all();
    site.until(10 * MINUTE + 1);
    site.start();
    while site.now() < 16 * MINUTE {
        site.until(site.now() + 5);
        assert!(alarms(&mut site).is_empty());
    }
    assert_sent(&site, &[]);
}

fn a_sender_that_stopped_before_a_restart_is_notified(nodes: usize) {
    let mut site = stopped(Site::new(nodes, CONFIG), 100);
    site.kill_all();
    site.until(600);
    site.start();
    site.until(1100);
    assert_sent(&site, &[(721, MISSING)]);
}

fn a_restart_neither_resolves_nor_repeats_the_alarm(nodes: usize) {
    for at in [355, 700] {
        let mut site = stopped(Site::new(nodes, CONFIG), at);
        site.restart_all();
        site.until(at + 10 * MINUTE);
        assert_eq!(alarms(&mut site).len(), 1);
        assert_sent(&site, &[(330, MISSING)]);
    }
}

fn garbage_collection_does_not_hide_the_end(nodes: usize) {
    // The group lets go of the alert within a second, and the nodes collect garbage at 180.
    let quick = "receiver: nobody\n      group_interval: 200ms";
    let mut site = Site::new(nodes, &CONFIG.replace("receiver: nobody", quick));
    site.post_alerts(&json!([{"labels": labels("Watchdog/a"), "startsAt": time(0), "endsAt": time(179)}]));
    site.until(300);
    assert_sent(&site, &[(210, MISSING)]);
}

fn a_resolution_raises_the_alarm_at_the_next_sweep(nodes: usize) {
    let mut site = watching(Site::calm(nodes, CONFIG));
    site.resolve("Watchdog/a");
    site.until(70 + SWEEP);
    assert_eq!(second(&alarms(&mut site)[0]["startsAt"]), 70);
    site.until(180);
    assert_sent(&site, &[(100, MISSING)]);
}

fn an_alarm_that_was_resolved_by_hand_stays_resolved(nodes: usize) {
    // The second file keeps the Watchdog that has ended in its group, and so on disk.
    for config in [CONFIG, &CONFIG.replace("receiver: nobody", "receiver: nobody\n      group_interval: 1h")] {
        let mut site = stopped(Site::new(nodes, config), 370);
        site.ok(0, "POST", "/alerts", &json!([{"labels": alarm_labels(), "endsAt": time(370)}]));
        site.until(750);
        site.restart_all();
        site.until(1000);
        assert!(alarms(&mut site).is_empty());
        assert_sent(&site, &[(330, MISSING), (630, BACK)]);
    }
}

fn a_sender_that_is_back_within_group_wait_is_not_notified(nodes: usize) {
    let mut site = stopped(Site::calm(nodes, CONFIG), 300 + SWEEP);
    assert_eq!(alarms(&mut site).len(), 1);
    site.fire("Watchdog/a");
    site.until(660);
    assert_sent(&site, &[]);
}

fn without_the_route_nothing_is_expected(nodes: usize) {
    let mut site = stopped(Site::calm(nodes, &CONFIG.replace("ExpectedAlertMissing", "Other")), 400);
    assert_eq!(site.warnings(NO_NAMES), 0);
    assert_nothing_is_expected(&mut site);
}

fn a_route_without_names_warns_and_expects_nothing(nodes: usize) {
    for matcher in ["expected=~\".*\"", "expected!=Other", "instance=a"] {
        let config = CONFIG.replace(LIST, matcher);
        let mut site = stopped(Site::calm(nodes, &config), 400);
        assert_eq!(site.warnings(NO_NAMES), nodes, "{matcher}");
        assert_nothing_is_expected(&mut site);
        site.reload(CONFIG);
        assert_eq!(site.warnings(NO_NAMES), nodes, "{matcher}");
        site.reload(&config);
        assert_eq!(site.warnings(NO_NAMES), 2 * nodes, "{matcher}");
    }
}

fn other_matchers_narrow_what_is_expected(nodes: usize) {
    let mut site = stopped(Site::calm(nodes, &CONFIG.replace(LIST, "expected=Watchdog, instance=a")), 80);
    site.stop_sending("Watchdog/b");
    site.until(400);
    assert_sent(&site, &[(330, MISSING)]);
}

fn reloads_start_and_stop_the_watch(nodes: usize) {
    let without = CONFIG.replace(LIST, "expected=Other");
    let mut site = stopped(Site::calm(nodes, &without), 100);
    site.reload(CONFIG);
    site.until(400);
    assert_sent(&site, &[(330, MISSING)]);
    site.reload(&without);
    site.until(700);
    assert!(alarms(&mut site).is_empty());
}

/// The watch has just begun, at 30 minutes. The first Watchdog ran out at 300.
fn watched_late(nodes: usize) -> Site {
    let mut site = stopped(Site::new(nodes, &CONFIG.replace(LIST, "expected=Other")), 30 * MINUTE);
    site.reload(CONFIG);
    site
}

fn an_end_long_before_the_watch_raises_nothing_but_the_next_one_does(nodes: usize) {
    let mut site = watched_late(nodes);
    site.until(33 * MINUTE);
    assert_sent(&site, &[]);
    assert!(site.page(0, "/alerts?wall=1").contains("has run out"));

    site.fire("Watchdog/a");
    site.stop_sending("Watchdog/a");
    site.until(38 * MINUTE);
    assert_sent(&site, &[(37 * MINUTE + 30, MISSING)]);
}

fn a_restart_does_not_raise_the_alarm_for_an_end_long_before_the_watch(nodes: usize) {
    let mut site = watched_late(nodes);
    // All alerts are written again after three hours.
    site.skip_to(3 * HOUR + 5 * MINUTE);
    site.kill(0);
    site.start();
    site.until(3 * HOUR + 10 * MINUTE);
    assert_sent(&site, &[]);
}

fn a_lost_heartbeat_outlasts_a_restart_and_raises_nothing_when_a_later_one_begins_the_watch(nodes: usize) {
    let mut site = stopped(Site::new(nodes, &CONFIG.replace(LIST, "expected=Other")), 6 * MINUTE);
    site.skip_to(HOUR);
    site.until(HOUR + 2 * MINUTE);
    site.restart_all();
    site.skip_to(2 * HOUR);
    assert!(site.page(0, "/alerts?wall=1").contains("has run out"));

    site.kill_all();
    site.skip_to(7 * HOUR);
    site.reload(CONFIG);
    site.start();
    site.until(7 * HOUR + 4 * MINUTE);
    assert_sent(&site, &[]);
}

fn an_end_shortly_before_the_watch_is_notified(nodes: usize) {
    let mut site = stopped(Site::calm(nodes, &CONFIG.replace(LIST, "expected=Other")), 325);
    site.reload(CONFIG);
    site.until(400);
    site.assert_sent_to("on-call", SWEEP + 30, &[(330, MISSING)]);
}

fn an_end_early_in_a_long_downtime_is_notified(nodes: usize) {
    let mut site = stopped(Site::new(nodes, CONFIG), 100);
    site.kill_all();
    site.until(2 * HOUR);
    site.start();
    site.until(2 * HOUR + 5 * MINUTE);
    assert_sent(&site, &[(2 * HOUR + 121, MISSING)]);
}

fn an_alert_that_never_came_is_only_logged(nodes: usize) {
    let mut site = watching(Site::calm(nodes, CONFIG));
    site.until(14 * MINUTE);
    assert_eq!(site.warnings("never been received"), 0);
    site.until(17 * MINUTE);
    assert_eq!((site.warnings("never been received"), site.warnings("NightlyBackup")), (nodes, nodes));
    assert_sent(&site, &[]);
}

fn an_alarm_that_is_posted_as_a_test_runs_out(nodes: usize) {
    let mut site = Site::calm(nodes, CONFIG);
    site.post_alerts(&json!([{"labels": alarm_labels()}]));
    site.until(400);
    assert_sent(&site, &[(30, MISSING), (330, BACK)]);
}

fn the_alarm_ends_after_the_retention(nodes: usize) {
    let mut site = stopped(Site::new(nodes, CONFIG), 400);
    site.skip_to(5 * DAY + 4 * MINUTE);
    assert_eq!(alarms(&mut site).len(), 1);
    site.until(5 * DAY + 6 * MINUTE);
    assert!(alarms(&mut site).is_empty());
}

fn a_node_that_is_cut_off_raises_the_alarm_until_it_is_back(nodes: usize) {
    let mut site = watching(Site::new(nodes, &CONFIG.replace(LIST, "expected=Watchdog, instance=a")));
    site.isolate_first();
    site.targets.remove(0);
    site.until(400);
    site.heal();
    site.targets.push(0);
    site.until(1000);
    assert_sent(&site, &[(330, MISSING), (630, BACK)]);
}

fn the_last_post_of_a_daily_job_survives_the_node_that_got_it(nodes: usize) {
    let mut site = Site::new(nodes, CONFIG);
    let run = |at| json!([{"labels": labels("NightlyBackup/a"), "endsAt": time(at + 25 * HOUR)}]);
    site.ok(0, "POST", "/alerts", &run(0));
    site.skip_to(DAY);
    site.ok(0, "POST", "/alerts", &run(DAY));
    site.until(DAY + 30);
    site.lose(0);
    site.skip_to(26 * HOUR);
    site.until(26 * HOUR + 2 * MINUTE);
    site.skip_to(49 * HOUR - MINUTE);
    site.until(49 * HOUR + 2 * MINUTE);
    assert_sent(&site, &[(49 * HOUR + 30, MISSING)]);
}

#[test]
fn a_node_that_missed_the_end_of_the_alarm_does_not_bring_it_back() {
    for by_hand in [false, true] {
        let mut site = stopped(Site::new(3, CONFIG), 400);
        site.kill(0);
        if by_hand {
            site.post_alerts(&json!([{"labels": alarm_labels(), "endsAt": time(400)}]));
        } else {
            site.fire("Watchdog/a");
        }
        site.until(700);
        site.skip_to(HOUR + 10);
        site.start();
        site.until(HOUR + 7 * MINUTE);
        assert_sent(&site, &[(330, MISSING), (630, BACK)]);
        assert!(alarms(&mut site).is_empty(), "by hand: {by_hand}");
    }
}

#[test]
fn a_node_that_missed_the_start_of_the_alarm_does_not_resolve_it() {
    let mut site = stopped(Site::new(3, CONFIG), 100);
    site.kill(0);
    site.until(600);
    site.start();
    site.until(1000);
    assert_sent(&site, &[(330, MISSING)]);
}

/// Runs both sites, and posts each one's webhook payload to the other. `tests/server/on_call.rs` checks the real request.
fn run_both(sites: &mut [Site; 2], until: u64) {
    // A site also sends while it handles the other's post.
    let mut forwarded = sites.each_ref().map(|site| site.sent("other-site").len());
    for now in sites[0].now() + 1..=until {
        for (from, name) in ["a", "b"].into_iter().enumerate() {
            sites[from].until(now);
            if let Some(sent) = sites[from].sent("other-site").get(forwarded[from]) {
                forwarded[from] += 1;
                let end = sent.alerts[0].ends_at.map_or("0001-01-01T00:00:00Z".to_owned(), |end| end.to_rfc3339());
                let labels = json!({"alertname": "Watchdog", "from_site": name});
                sites[1 - from].post_alerts(&json!([{"labels": labels, "endsAt": end}]));
            }
        }
    }
}

/// Both sites have been up for longer than `resolve_timeout`, and have last forwarded at 360.
fn beside_another(first: Site, nodes: usize) -> [Site; 2] {
    let mut sites = [first, Site::calm(nodes, TWO_SITES)];
    sites.iter_mut().for_each(|site| site.fire("Watchdog/own"));
    run_both(&mut sites, 390);
    sites.iter().for_each(|site| assert_sent(site, &[]));
    sites
}

fn a_site_notices_that_the_other_is_down(nodes: usize) {
    let mut sites = beside_another(Site::new(nodes, TWO_SITES), nodes);
    sites[0].kill_all();
    run_both(&mut sites, 800);
    sites[0].start();
    run_both(&mut sites, 1050);
    assert_sent(&sites[0], &[]);
    assert_sent(&sites[1], &[(690, MISSING), (990, BACK)]);
}

fn a_site_notices_that_the_other_has_lost_prometheus(nodes: usize) {
    let mut sites = beside_another(Site::calm(nodes, TWO_SITES), nodes);
    sites[0].stop_sending("Watchdog/own");
    run_both(&mut sites, 1000);
    sites[0].fire("Watchdog/own");
    run_both(&mut sites, 1300);
    assert_sent(&sites[0], &[(630, "ExpectedAlertMissing/own"), (1230, "ExpectedAlertMissing/own resolved")]);
    assert_sent(&sites[1], &[(630, MISSING), (1230, BACK)]);
}

fn the_other_site_notifies_within_five_minutes_of_the_last_post(nodes: usize) {
    // Just after a flush, and between two.
    for last_post in [391, 406] {
        let mut sites = beside_another(Site::calm(nodes, TWO_SITES), nodes);
        run_both(&mut sites, last_post);
        sites[0].fire("Watchdog/own");
        sites[0].stop_sending("Watchdog/own");
        run_both(&mut sites, last_post + 5 * MINUTE + 1);
        sites[1].assert_sent_to("on-call", MINUTE, &[(last_post + 4 * MINUTE, MISSING)]);
    }
}
