//! What the pages say about notifications agrees with what the receivers get.

use serde_json::{Value, json};

use super::site::{Failure, MINUTE, PLAIN, Site, labels, second, time};
use crate::chance::Rng;

on_one_node_and_three!(
    the_forecasts_of_random_cases_match_the_notifications_sent,
    an_alert_that_joins_a_group_is_not_shown_as_notified,
    a_second_firing_is_not_shown_as_notified,
    why_names_receivers_that_are_muted_or_do_not_answer,
    an_alert_is_silenced_until_its_last_silence_ends,
    the_forecast_for_an_end_leaves_out_alerts_that_stay_silenced,
);

/// [`PLAIN`] with short repeats, and a route that is muted between these minutes.
fn muted_between(start: u64, end: u64) -> String {
    let interval = format!("{{times: [{{start_time: '12:{start:02}', end_time: '12:{end:02}'}}]}}");
    PLAIN.replace("48h", "270s, routes: [{mute_time_intervals: [quiet]}]")
        + &format!("time_intervals: [{{name: quiet, time_intervals: [{interval}]}}]")
}

fn silence(site: &mut Site, instances: &str, start: u64, end: u64) -> Value {
    let mut draft = site.draft("x", end);
    draft["matchers"] = json!([{"name": "instance", "value": instances, "isRegex": true}]);
    draft["startsAt"] = time(start).into();
    site.post_silence(&draft)
}

fn why(site: &mut Site, node: usize) -> String {
    let alert = site.get(node, "/alerts?filter=instance%3Da").remove(0);
    site.page(node, &format!("/why/{}", alert["fingerprint"].as_str().unwrap()))
}

/// The first time after `text`.
fn time_after(page: &str, text: &str) -> u64 {
    let (_, rest) = page.split_once(text).unwrap_or_else(|| panic!("no {text:?} in {page}"));
    second(&rest.split_once("datetime=\"").unwrap().1.split('"').next().into())
}

fn the_forecasts_of_random_cases_match_the_notifications_sent(nodes: usize) {
    for seed in 0..crate::number("CARILLON_SEEDS").unwrap_or(48 / nodes as u64) {
        check_forecast(nodes, seed);
    }
}

/// Two alerts of one group, with random silences and a mute. No silence starts or ends at the second of a flush.
fn check_forecast(nodes: usize, seed: u64) {
    let mut rng = Rng::new(seed, 1);
    let mute = rng.between(0, 12);
    let mut site = Site::new(nodes, &muted_between(mute, mute + rng.between(1, 5)));
    site.fire("Disk/a");
    for _ in 0..rng.between(0, 5) {
        let start = 20 * rng.between(0, 24);
        silence(&mut site, rng.pick(&["a", "b", "a|b"]), start, start + 20 * rng.between(1, 12) + 5);
    }
    let (now, node) = (20 * rng.between(2, 18), rng.below(nodes));
    site.until(20 * rng.between(0, now / 20 - 1));
    site.fire("Disk/b");
    let end = now + 20 * rng.between(1, 9) + 5;
    let start = site.now() + 3;
    let id = (seed % 4 >= 2).then(|| silence(&mut site, "a", start, end));
    site.until(now - 2);
    if rng.chance(30) {
        site.resolve("Disk/b");
    }
    site.until(now);
    let (page, from) = match (seed % 2, id) {
        (0, None) => (why(&mut site, node), now),
        (_, None) => {
            // The editor's field has whole minutes.
            let end = end.next_multiple_of(MINUTE);
            let page = site.page(node, &format!("/silences/new?filter=instance%3Da&for={}s", end - now));
            silence(&mut site, "a", now, end);
            (page, end)
        }
        (0, Some(id)) => (site.page(node, &format!("/silences/{}", id.as_str().unwrap())), end),
        (_, Some(id)) => {
            let page = site.page(node, &format!("/silences/{}/expire", id.as_str().unwrap()));
            site.expire(&id);
            (page, now)
        }
    };
    let promised = time_after(&page, "If nothing else changes");
    site.until(promised + 5);
    let sent = site.sent("on-call").into_iter().find(|sent| sent.at >= from && sent.text.contains("Disk/a"));
    let at = sent.map(|sent| sent.at);
    assert!(at.is_some_and(|at| at.abs_diff(promised) <= 1), "seed {seed}: promised {promised}, sent {at:?}");
}

fn an_alert_that_joins_a_group_is_not_shown_as_notified(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.fire("Disk/b");
    for (at, is_waiting) in [(70, true), (100, false)] {
        site.until(at);
        assert_eq!(site.page(nodes - 1, "/alerts").contains("(1 more due)"), is_waiting);
        assert_eq!(site.page(nodes - 1, "/alerts?view=flat").matches(">due<").count(), usize::from(is_waiting));
    }
}

fn a_second_firing_is_not_shown_as_notified(nodes: usize) {
    let mut site = Site::new(nodes, &PLAIN.replace("{url:", "{send_resolved: false, url:"));
    site.fire("Disk/a");
    site.fire("Disk/b");
    site.until(40);
    site.resolve("Disk/a");
    site.until(100);
    site.fire("Disk/a");
    assert_eq!(time_after(&why(&mut site, 0), "Not notified yet"), 150);
}

#[test]
fn a_forecast_that_is_too_much_work_says_so() {
    let mut site = Site::new(1, &PLAIN.replace("[alertname], group_wait", "[instance], group_wait"));
    site.post_alerts(&(0..100).map(|n| json!({"labels": labels(&format!("Disk/{n}"))})).collect());
    for _ in 0..60 {
        site.silence("x", 600);
    }
    let page = site.page(0, "/silences");
    assert!(page.contains("If nothing else changes") && page.contains("was not checked: there are too many alerts"));
    assert!(!page.contains("is not notified"));
}

fn why_names_receivers_that_are_muted_or_do_not_answer(nodes: usize) {
    let config = muted_between(0, 10)
        .replace("[quiet]}", "[quiet], continue: true}, {receiver: team}")
        .replace("receivers: [", "receivers: [{name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}, ");
    let mut site = Site::new(nodes, &config);
    site.fail("team", Failure::Hang);
    site.fire("Disk/a");
    site.until(35);
    for node in 0..nodes {
        let page = why(&mut site, node);
        for text in ["Being sent to <bdi>team</bdi>. Not notified yet: <bdi>on-call</bdi>.", "Partly muted"] {
            assert!(page.contains(text), "{page}");
        }
        assert_eq!(time_after(&page, "on-call</bdi></b> is notified"), 630);
    }
}

fn an_alert_is_silenced_until_its_last_silence_ends(nodes: usize) {
    let mut site = Site::notified(nodes);
    for end in (600..1200).step_by(100) {
        site.silence("x", end);
        assert_eq!(time_after(&why(&mut site, 0), ", until"), end);
    }
}

fn the_forecast_for_an_end_leaves_out_alerts_that_stay_silenced(nodes: usize) {
    let mut site = Site::new(nodes, &PLAIN.replace("[alertname], group_wait", "[instance], group_wait"));
    let id = silence(&mut site, "a|b", 0, 3600);
    silence(&mut site, "b", 0, 7200);
    site.fire("Disk/a");
    site.fire("Disk/b");
    site.until(40);
    let page = site.page(0, &format!("/silences/{}/expire", id.as_str().unwrap()));
    assert!(page.contains("1 alert stays suppressed") && !page.contains("is notified between"), "{page}");
    assert_eq!(time_after(&page, "is notified at"), 90);
}
