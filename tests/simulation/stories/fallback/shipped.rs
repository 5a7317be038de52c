//! The fallbacks of the files that the manual gives, and of the sample installations.

use std::ops::RangeInclusive;

use serde_json::json;

use crate::stories::site::{Failure, MINUTE, Site, time};

const SAMPLE: &str = include_str!("../../../../config/fallback.yml");
/// The sample's `group_wait` for the pager.
const FIRST_ATTEMPT: u64 = 30;

on_one_node_and_three!(
    a_pager_that_refuses_or_hangs_is_reported_within_two_minutes,
    an_alert_that_joins_a_hanging_group_is_reported_within_two_minutes,
    a_hang_that_begins_on_a_resolution_does_not_delay_the_report,
    no_end_is_sent_to_the_fallback,
);

fn failing(nodes: usize, config: &str, failure: Failure) -> Site {
    let mut site = Site::new(nodes, config);
    site.fail("pager", failure);
    site.fire("Disk/a");
    site
}

/// Asserts when the receiver first heard of the alert with this instance, in seconds after the first attempt.
#[track_caller]
fn assert_heard(site: &Site, receiver: &str, instance: &str, expected: RangeInclusive<u64>) {
    let label = format!("instance={instance:?}");
    let mut sent = site.sent(receiver).into_iter();
    let first = sent.find(|sent| sent.alerts[0].annotations.get("description").unwrap().contains(&label));

    let after = first.map(|sent| sent.at - FIRST_ATTEMPT);
    assert!(after.is_some_and(|after| expected.contains(&after)), "after {after:?} s, not {expected:?}");
}

fn a_pager_that_refuses_or_hangs_is_reported_within_two_minutes(nodes: usize) {
    for (failure, expected) in
        [(Failure::Status401, 45..=55), (Failure::Status500, 45..=55), (Failure::Hang, 105..=115)]
    {
        let mut site = failing(nodes, SAMPLE, failure);
        site.until(FIRST_ATTEMPT + 2 * MINUTE);
        assert_heard(&site, "fallback", "a", expected);
    }
}

/// The group is flushed every five minutes, and the alert comes 70 s before a flush.
fn an_alert_that_joins_a_hanging_group_is_reported_within_two_minutes(nodes: usize) {
    for flush in [5 * MINUTE, 20 * MINUTE] {
        let mut site = failing(nodes, SAMPLE, Failure::Hang);
        site.until(FIRST_ATTEMPT + flush - 70);
        site.fire("Disk/b");

        site.until(FIRST_ATTEMPT + flush + 2 * MINUTE);
        assert_heard(&site, "fallback", "b", flush - 10..=flush + MINUTE);
    }
}

fn a_hang_that_begins_on_a_resolution_does_not_delay_the_report(nodes: usize) {
    let mut site = Site::new(nodes, SAMPLE);
    site.fire("Disk/a");
    site.until(MINUTE);
    site.fail("pager", Failure::Hang);
    site.resolve("Disk/a");

    let flush = 15 * MINUTE;
    site.until(FIRST_ATTEMPT + flush - 10);
    site.fire("Disk/b");

    site.until(FIRST_ATTEMPT + flush + 2 * MINUTE);
    assert_heard(&site, "fallback", "b", flush + 45..=flush + 2 * MINUTE);
    assert_eq!(site.sent("fallback").len(), 1);
}

fn no_end_is_sent_to_the_fallback(nodes: usize) {
    let mut site = failing(nodes, SAMPLE, Failure::Status401);
    site.until(2 * MINUTE);
    site.recover("pager");

    site.until(12 * MINUTE);
    site.assert_sent_to("fallback", 5, &[(75, "NotificationUndelivered/Disk")]);
    assert_eq!(site.get(0, "/alerts").len(), 1);
}

#[test]
fn the_second_fallback_of_the_manual_is_notified_when_the_first_fails_too() {
    let manual = include_str!("../../../../docs/operate.md");
    let routes = manual.split("```").find(|block| block.contains("second-fallback")).unwrap();
    let routes = routes.strip_prefix("yaml\n").unwrap().replace('\n', "\n  ");
    let receivers = ["pager", "fallback", "second-fallback"]
        .map(|name| json!({"name": name, "webhook_configs": [{"url": "http://127.0.0.1/"}]}));
    let config = format!("receivers: {}\nroute:\n  receiver: pager\n  {routes}", json!(receivers));

    let mut site = failing(3, &config, Failure::Status500);
    site.fail("fallback", Failure::Status500);
    site.until(6 * MINUTE);
    assert_heard(&site, "second-fallback", "a", 300..=310);
}

#[test]
fn the_sample_installations_report_their_pagers() {
    let kubernetes = include_str!("../../../samples/kube-prometheus-stack.yml");
    let bare_metal = include_str!("../../../samples/bare-metal.yml");

    for (config, receiver) in [(kubernetes, "pager"), (kubernetes, "billing/alerts/team"), (bare_metal, "pager")] {
        let mut site = Site::new(1, config);
        site.fail(receiver, Failure::Status401);
        let labels = json!({"alertname": "Disk", "instance": "a", "namespace": "billing", "severity": "critical"});
        site.post_alerts(&json!([{"labels": labels, "endsAt": time(900)}]));

        site.until(MINUTE);
        site.assert_sent_to("fallback", 5, &[(46, "NotificationUndelivered/Disk")]);
        assert!(site.sent("chat").iter().all(|sent| sent.text == "Disk/a"));
    }
}
