//! Scripted lives (test cases) of the fallback.

use std::{sync::Arc, time::Duration};

use carillon::{
    base::clock::Clock,
    pipeline::notify::{Notification, Notifier, NotifyFuture},
};
use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::stories::site::{Failure, MINUTE, Site, labels, time};

const CONFIG: &str = "
route:
  receiver: on-call
  group_by: [alertname]
  group_interval: 1m
  routes: [{matchers: [alertname=NotificationUndelivered], receiver: sms, group_wait: 1m, group_by: ['...']}]
receivers:
- {name: on-call, webhook_configs: [{url: 'http://127.0.0.1/'}]}
- {name: sms, webhook_configs: [{url: 'http://127.0.0.1/'}]}
";
const ALARM: &str = "NotificationUndelivered/Disk";
const ALARM_ENDS: &str = "NotificationUndelivered/Disk resolved";

on_one_node_and_three!(
    a_failed_reminder_or_resolution_or_drill_raises_no_alarm,
    a_further_alert_of_the_group_and_a_further_firing_are_reported,
    an_alarm_outlasts_a_failing_fallback_and_raises_no_other,
    a_silence_ends_the_alarm_of_an_alert_that_is_long_over,
    a_negative_silence_of_other_alerts_does_not_mute_the_alarm,
    a_storm_costs_few_messages_and_hides_no_later_alert,
    a_new_firing_is_reported_after_its_resolution_has_failed,
    a_short_alert_after_a_short_storm_is_reported_through_a_restart,
    a_short_alert_that_fails_just_before_a_storm_ends_is_reported_through_a_restart,
);

fn failing(nodes: usize, config: &str) -> Site {
    let site = Site::new(nodes, config);
    site.fail("on-call", Failure::Status500);
    site
}

/// The labels of an alert that an alarm lists only after all critical ones.
fn warning(alert: &str) -> Value {
    let mut labels = labels(alert);
    labels["severity"] = "warning".into();
    labels
}

fn alarms(site: &mut Site) -> Vec<Value> {
    site.get(0, "/alerts?filter=alertname%3DNotificationUndelivered")
}

fn a_failed_reminder_or_resolution_or_drill_raises_no_alarm(nodes: usize) {
    let mut site = Site::new(nodes, &CONFIG.replace("  routes:", "  repeat_interval: 1m\n  routes:"));
    site.fire("Disk/a");
    site.fire("Load/a");
    site.until(MINUTE);
    site.fail("on-call", Failure::Status500);
    site.resolve("Load/a");
    site.fire("CarillonDrill/a");

    site.until(4 * MINUTE);
    site.assert_sent_to("sms", 0, &[]);
}

fn a_further_alert_of_the_group_and_a_further_firing_are_reported(nodes: usize) {
    let mut site = Site::new(nodes, CONFIG);
    site.fail("on-call", Failure::Status401);
    site.fire("Disk/a");
    site.until(80);
    site.fire("Disk/b");
    site.until(170);
    site.resolve("Disk/a");
    site.until(260);
    site.fire("Disk/a");

    site.until(6 * MINUTE);
    site.assert_sent_to("sms", 10, &[(90, ALARM), (150, ALARM), (210, ALARM_ENDS), (330, ALARM)]);
}

fn a_new_firing_is_reported_after_its_resolution_has_failed(nodes: usize) {
    for failure in [Failure::Status401, Failure::Status500] {
        let mut site = Site::new(nodes, CONFIG);
        site.fire("Disk/a");
        site.until(40);
        site.fail("on-call", failure);
        site.resolve("Disk/a");
        site.until(230);
        site.fire("Disk/a");

        site.until(6 * MINUTE);
        let sent = site.sent("sms");
        assert!(matches!(&sent[..], [one] if one.text == ALARM && one.at >= 290), "{} messages", sent.len());
    }
}

#[test]
fn each_name_of_a_severity_is_listed_before_any_is_repeated() {
    let hosts = (0..10).map(|number| labels(&format!("HostDown/{number}")));
    let others = ["Payments/a", "Queue/a", "Replica/a", "Shop/a"].map(labels);
    let all = hosts.chain(others).chain([warning("Backlog/a")]);

    let mut site = failing(1, CONFIG);
    site.post_alerts(&all.map(|labels| json!({"labels": labels, "endsAt": time(900)})).collect());
    site.until(2 * MINUTE);

    let [sent] = &site.sent("sms")[..] else { panic!("not one message") };
    let lines = sent.alerts[0].annotations.get("description").unwrap().lines();
    let names = Vec::from_iter(lines.map(|line| line.split(" {").next().unwrap()));
    assert_eq!(names[..6], ["HostDown", "Payments", "Queue", "Replica", "Shop", "HostDown"]);
    assert_eq!(names[9..], ["HostDown", "and at least 5 more"]);
}

fn an_alarm_outlasts_a_failing_fallback_and_raises_no_other(nodes: usize) {
    let mut site = failing(nodes, CONFIG);
    site.fail("sms", Failure::Status500);
    site.fire("Disk/a");
    site.until(40);
    site.resolve("Disk/a");
    site.until(400);
    assert_eq!(alarms(&mut site).len(), 1);

    site.recover("sms");
    site.until(9 * MINUTE);
    site.assert_sent_to("sms", 30, &[(400, ALARM), (450, ALARM_ENDS)]);
}

fn a_negative_silence_of_other_alerts_does_not_mute_the_alarm(nodes: usize) {
    let mut site = failing(nodes, CONFIG);
    let mut silence = site.draft("all others", 20 * MINUTE);
    silence["matchers"] = json!([{"name": "alertname", "value": "Disk", "isRegex": false, "isEqual": false}]);
    site.post_silence(&silence);

    site.fire("Disk/a");
    site.until(3 * MINUTE);
    site.assert_sent_to("sms", 30, &[(90, ALARM)]);
}

fn a_silence_ends_the_alarm_of_an_alert_that_is_long_over(nodes: usize) {
    let mut site = failing(nodes, &CONFIG.replace("group_wait: 1m", "group_wait: 5m"));
    site.fire("Disk/a");
    site.until(40);
    site.resolve("Disk/a");
    site.until(290);
    assert_eq!(alarms(&mut site).len(), 1);

    site.silence("known", 20 * MINUTE);
    site.until(7 * MINUTE);
    site.assert_sent_to("sms", 0, &[]);
}

#[test]
fn a_storm_that_is_over_is_reported_whenever_its_listed_alerts_are_silenced() {
    let listed = (0..10).map(|number| labels(&format!("Disk/{number}")));
    let unlisted = (0..5).map(|number| warning(&format!("Kind{number}/a")));
    let storm: Vec<Value> = listed.chain(unlisted).collect();
    let ending_at = |end: u64| -> Value {
        storm.iter().map(|labels| json!({"labels": labels, "startsAt": time(0), "endsAt": time(end)})).collect()
    };

    // Garbage collection removes the alerts at some time in this range.
    for silenced_at in (45..=290).step_by(7) {
        let mut site = failing(1, &CONFIG.replace("group_wait: 1m", "group_wait: 5m"));
        site.post_alerts(&ending_at(900));
        site.until(40);
        site.post_alerts(&ending_at(40));
        site.until(silenced_at);
        site.silence("known", 20 * MINUTE);

        site.until(6 * MINUTE);
        let sent: Vec<String> = site.sent("sms").into_iter().map(|sent| sent.text).collect();
        let is_replaced = sent == ["NotificationUndelivered/Kind0 and 4 more"];
        let is_kept = sent == ["NotificationUndelivered/Disk and 14 more"];
        assert!(is_replaced || is_kept, "silenced at {silenced_at}: {sent:?}");
    }
}

/// A storm whose alarm is due after 510 s. Its first alerts still fire, and the others are long collected.
fn partly_collected_storm(firing: usize, collected: usize) -> Site {
    let alert = |labels: Value, end: u64| json!({"labels": labels, "startsAt": time(0), "endsAt": time(end)});
    let others_until =
        |end: u64| (0..collected).map(|number| alert(warning(&format!("Kind{number}/a")), end)).collect();

    let mut site = failing(1, &CONFIG.replace("group_wait: 1m", "group_wait: 8m"));
    site.post_alerts(&(0..firing).map(|number| alert(labels(&format!("Disk/{number}")), 1200)).collect());
    site.post_alerts(&others_until(900));
    site.until(40);
    site.post_alerts(&others_until(40));
    site.until(290);
    site
}

#[test]
fn collected_alerts_are_reported_after_the_listed_ones_are_silenced() {
    let mut site = partly_collected_storm(10, 5);
    site.silence("known", 20 * MINUTE);

    site.until(9 * MINUTE);
    site.assert_sent_to("sms", 10, &[(510, "NotificationUndelivered/Kind0 and 4 more")]);
}

#[test]
fn collected_alerts_are_reported_after_the_listed_ones_are_delivered() {
    let mut site = partly_collected_storm(10, 5);
    site.recover("on-call");

    site.until(9 * MINUTE);
    site.assert_sent_to("sms", 10, &[(510, "NotificationUndelivered/Kind0 and 4 more")]);
}

#[test]
fn a_collected_alert_is_reported_although_its_end_is_posted_again() {
    let mut site = partly_collected_storm(10, 1);
    site.post_alerts(&json!([{"labels": warning("Kind0/a"), "startsAt": time(0), "endsAt": time(40)}]));
    site.until(300);
    site.silence("known", 20 * MINUTE);

    site.until(9 * MINUTE);
    site.assert_sent_to("sms", 10, &[(510, "NotificationUndelivered/Kind0")]);
}

#[test]
fn only_a_hundred_collected_alerts_are_kept_for_an_alarm() {
    let mut site = partly_collected_storm(10, 130);
    site.silence("known", 20 * MINUTE);

    site.until(9 * MINUTE);
    let sent: Vec<String> = site.sent("sms").into_iter().map(|sent| sent.text).collect();
    assert!(matches!(&sent[..], [title] if title.ends_with(" and 99 more")), "{sent:?}");
}

#[test]
fn collected_alerts_do_not_replace_the_alarm_that_lists_them() {
    let mut site = partly_collected_storm(1, 130);
    site.silence("known", 20 * MINUTE);

    site.until(9 * MINUTE);
    site.assert_sent_to("sms", 10, &[(510, "NotificationUndelivered/Disk and 130 more")]);
}

#[test]
fn a_collected_alert_that_fires_again_gets_its_own_alarm() {
    let mut site = partly_collected_storm(10, 5);
    site.post_alerts(&json!([{"labels": warning("Kind0/a"), "startsAt": time(290), "endsAt": time(1200)}]));

    site.until(14 * MINUTE);
    let expected = [(510, "NotificationUndelivered/Disk and 14 more"), (800, "NotificationUndelivered/Kind0")];
    site.assert_sent_to("sms", 10, &expected);
}

fn a_storm_costs_few_messages_and_hides_no_later_alert(nodes: usize) {
    let mut site = failing(nodes, CONFIG);
    let alert = |number: usize| json!({"labels": labels(&format!("Kind{}/{number}", number % 6)), "endsAt": time(900)});
    site.post_alerts(&(0..120).map(alert).collect());
    site.until(100);
    site.restart_all();
    site.until(120);
    site.fire("Disk/a");
    site.until(230);

    let storm = "NotificationUndelivered/Kind0 and 119 more";
    site.assert_sent_to("sms", 10, &[(90, storm), (210, ALARM)]);

    site.recover("on-call");
    site.until(280);
    assert_eq!(alarms(&mut site).len(), 0);
}

fn a_short_alert_after_a_short_storm_is_reported_through_a_restart(nodes: usize) {
    let mut site = failing(nodes, CONFIG);
    for alert in ["A/a", "B/a", "C/a", "D/a"] {
        site.fire(alert);
    }
    site.until(36);
    assert_eq!(alarms(&mut site).len(), 4);
    site.recover("on-call");
    site.until(50);
    assert_eq!(alarms(&mut site).len(), 0);

    site.fail("on-call", Failure::Status500);
    site.fire("Disk/a");
    site.until(90);
    site.resolve("Disk/a");
    site.until(100);
    site.restart_all();

    site.until(3 * MINUTE);
    site.assert_sent_to("sms", 10, &[(140, ALARM), (160, ALARM_ENDS)]);
}

fn a_short_alert_that_fails_just_before_a_storm_ends_is_reported_through_a_restart(nodes: usize) {
    let mut site = failing(nodes, CONFIG);
    for alert in ["A/a", "B/a", "C/a", "D/a"] {
        site.fire(alert);
    }
    site.until(10);
    site.fire("Load/a");
    site.until(43);
    assert_eq!(alarms(&mut site).len(), 4);

    let mut silence = site.draft("known", 900);
    silence["matchers"] = json!([{"name": "alertname", "value": "A|B|C|D", "isRegex": true}]);
    site.post_silence(&silence);
    site.until(55);
    site.resolve("Load/a");
    site.until(60);
    site.restart_all();

    site.until(115);
    site.assert_sent_to("sms", 15, &[(100, "NotificationUndelivered/Load")]);
}

#[test]
fn a_short_alert_whose_request_hangs_beyond_a_storm_is_reported_through_a_restart() {
    let mut site = Site::new(3, CONFIG);
    site.fail("on-call", Failure::Hang);
    for alert in ["A/a", "B/a", "C/a", "D/a"] {
        site.fire(alert);
    }
    site.until(10);
    site.fire("Load/a");
    site.until(95);
    assert_eq!(alarms(&mut site).len(), 4);

    let mut silence = site.draft("known", 900);
    silence["matchers"] = json!([{"name": "alertname", "value": "A|B|C|D", "isRegex": true}]);
    site.post_silence(&silence);
    site.until(110);
    site.resolve("Load/a");
    site.until(115);
    site.restart_all();

    site.until(175);
    site.assert_sent_to("sms", 15, &[(160, "NotificationUndelivered/Load")]);
}

#[test]
fn nothing_is_raised_without_a_route_that_the_alarm_reaches() {
    for (from, to) in [("Undelivered]", "Other]"), ("Undelivered]", "Undelivered, receiver=sms]")] {
        let mut site = failing(1, &CONFIG.replace(from, to));
        site.fire("Disk/a");
        site.until(2 * MINUTE);
        assert_eq!(alarms(&mut site).len(), 0, "{to}");
    }
}

#[test]
fn an_earlier_route_and_a_wide_silence_do_not_turn_the_fallback_off() {
    let mut site = failing(1, &CONFIG.replace("routes: [", "routes: [{}, "));
    let mut silence = site.draft("all but critical alerts", 900);
    silence["matchers"] = json!([
        {"name": "alertname", "value": ".+", "isRegex": true},
        {"name": "severity", "value": "critical", "isRegex": false, "isEqual": false},
    ]);
    site.post_silence(&silence);
    site.fire("Disk/a");

    site.until(2 * MINUTE);
    site.assert_sent_to("sms", 5, &[(90, ALARM)]);
}

#[test]
fn a_reload_turns_the_watch_on_and_off() {
    let without = CONFIG.replace("Undelivered", "Other");
    let mut site = failing(1, &without);
    site.fire("Disk/a");
    site.until(100);
    site.reload(CONFIG);
    site.until(200);
    site.assert_sent_to("sms", 20, &[(160, ALARM)]);

    site.reload(&without);
    site.until(205);
    assert_eq!(alarms(&mut site).len(), 0);
}

#[test]
fn an_alarm_that_somebody_posts_to_try_the_route_is_an_ordinary_alert() {
    let mut site = Site::new(1, CONFIG);
    let labels = json!({"alertname": "NotificationUndelivered", "receiver": "on-call", "integration": "webhook", "alert": "Disk"});
    site.post_alerts(&json!([{"labels": labels, "startsAt": time(0), "endsAt": time(100)}]));

    site.until(3 * MINUTE);
    site.assert_sent_to("sms", 0, &[(60, ALARM), (120, ALARM_ENDS)]);
}

#[test]
fn a_route_that_copies_all_alerts_gets_no_alarm() {
    let config = CONFIG
        .replace("}]\nreceivers:", "}, {}]\nreceivers:")
        .replace("routes: [", "routes: [{receiver: sms, continue: true}, ");
    let mut site = failing(1, &config);
    site.fire("Disk/a");

    site.until(2 * MINUTE);
    site.assert_sent_to("sms", 5, &[(30, "Disk/a"), (90, ALARM)]);
}

#[test]
fn an_inhibition_after_the_end_does_not_cancel_the_report() {
    let rule = "inhibit_rules: [{source_matchers: [alertname=Outage], target_matchers: [alertname=Disk]}]";
    let mut site = failing(1, &format!("{CONFIG}{rule}"));
    site.fire("Disk/a");
    site.until(40);
    site.resolve("Disk/a");
    site.until(50);
    site.fire("Outage/a");

    site.until(2 * MINUTE);
    site.assert_sent_to("sms", 5, &[(90, ALARM)]);
}

#[test]
fn a_storm_keeps_its_alarm_and_lists_no_alert_that_was_muted_meanwhile() {
    let mut site = failing(1, CONFIG);
    for alert in ["Disk/a", "E/a", "F/a", "G/a", "H/a", "I/a"] {
        site.fire(alert);
    }
    site.until(50);
    site.silence("known", 900);

    site.until(2 * MINUTE);
    site.assert_sent_to("sms", 5, &[(90, "NotificationUndelivered/Disk and 5 more")]);
    assert!(site.sent("sms")[0].alerts[0].annotations.get("description").unwrap().starts_with("E {"));
}

#[test]
fn a_storm_does_not_count_a_more_severe_alert_that_fails_later() {
    let mut site = Site::new(1, CONFIG);
    site.fail("on-call", Failure::Hang);
    site.fire("Disk/a");
    site.until(31);
    site.fail("on-call", Failure::Status500);
    let noise = |number: usize| json!({"labels": {"alertname": format!("N{number}")}, "endsAt": time(900)});
    site.post_alerts(&(0..11).map(noise).collect());

    site.until(3 * MINUTE);
    site.assert_sent_to("sms", 5, &[(121, "NotificationUndelivered/N0 and 10 more"), (150, ALARM)]);
}

#[test]
fn two_short_outages_do_not_add_up_in_a_shared_group() {
    let mut site = failing(1, &CONFIG.replace("group_by: ['...']", "group_interval: 5m"));
    site.fire("Disk/a");
    site.until(37);
    site.recover("on-call");
    site.until(55);
    site.fail("on-call", Failure::Status500);
    site.fire("Load/a");
    site.until(96);
    site.recover("on-call");

    site.until(4 * MINUTE);
    site.assert_sent_to("sms", 0, &[]);
}

#[test]
fn a_delivery_by_one_route_does_not_hide_the_failure_of_another() {
    let second = "}, {continue: true}, {group_by: [instance], group_wait: 50s}]\nreceivers:";
    let mut site = Site::new(1, &CONFIG.replace("}]\nreceivers:", second));
    site.fire("Disk/a");
    site.until(40);
    site.fail("on-call", Failure::Status500);

    site.until(2 * MINUTE);
    site.assert_sent_to("sms", 5, &[(110, ALARM)]);
}

/// A chat that has blocked its sender for ten minutes.
struct Blocked;

impl Notifier for Blocked {
    fn notify<'a>(&'a self, _: &'a Notification) -> NotifyFuture<'a> {
        unreachable!("nothing is admitted")
    }

    fn is_paced(&self) -> bool {
        true
    }

    fn admit<'a>(&'a self, _: &'a Notification, _: usize, _: bool) -> BoxFuture<'a, Result<(), Instant>> {
        Box::pin(async { Err(Clock::system().monotonic() + Duration::from_mins(10)) })
    }
}

#[test]
fn an_alert_that_waits_for_a_blocked_chat_is_reported() {
    let mut site = Site::with_notifier(1, CONFIG, 1, Box::new(|_, _| Arc::new(Blocked)));
    site.fire("Disk/a");
    site.until(40);
    assert_eq!(alarms(&mut site)[0]["annotations"]["cause"], "webhook[0]: it waits for the service's rate limit");
}
