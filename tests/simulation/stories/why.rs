//! Why tells the past from the record, whatever the file says today.

use carillon::alert::Labels;

use super::site::{Failure, PLAIN, Site};

on_one_node_and_three!(
    an_edit_changes_nothing_that_is_said_of_an_earlier_firing,
    a_null_route_is_named_also_after_it_was_repaired,
    a_short_firing_is_blamed_on_the_timer_that_ran_with_its_value_of_then,
    no_timer_is_blamed_for_a_receiver_that_hangs,
    an_end_that_was_only_logged_is_not_called_delivered,
    a_failure_counts_only_for_the_alerts_that_the_receiver_lacks,
    the_hand_over_names_a_receiver_until_it_delivers_again,
    a_link_to_an_earlier_firing_tells_of_that_firing,
);

const GREEN: &str = "class=\"verdict\"";

fn why(site: &mut Site, nodes: usize, instance: &str) -> String {
    let labels = Labels::from_pairs([("alertname", "Disk"), ("instance", instance), ("severity", "critical")]);
    site.page(nodes - 1, &format!("/why/{}", labels.fingerprint()))
}

#[track_caller]
fn assert_says(page: &str, said: &[&str], not_said: &[&str]) {
    let story = page.split_once("id=\"story\"").map_or(page, |(_, story)| story);
    for words in said {
        assert!(story.contains(words), "no {words:?} in {story}");
    }
    for words in not_said {
        assert!(!story.contains(words), "{words:?} in {story}");
    }
}

fn null_route() -> String {
    PLAIN.replace(", webhook_configs: [{url: 'http://127.0.0.1/'}]", "")
}

fn an_edit_changes_nothing_that_is_said_of_an_earlier_firing(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.resolve("Disk/a");
    site.until(100);

    let second_integration = PLAIN.replace("[{url:", "[{url: 'http://127.0.0.1/new'}, {url:");
    for file in [PLAIN.replace("on-call", "pager"), second_integration, null_route()] {
        site.reload(&file);
        site.until(site.now() + 5);
        assert_says(
            &why(&mut site, nodes, "a"),
            &[GREEN, "Delivered to <bdi>on-call", "may not be that of this firing"],
            &["No notification", "notifies nobody"],
        );
    }
}

fn a_null_route_is_named_also_after_it_was_repaired(nodes: usize) {
    let mut site = Site::new(nodes, &null_route());
    site.fire("Disk/a");
    site.until(35);
    site.resolve("Disk/a");
    site.until(37);
    assert_says(&why(&mut site, nodes, "a"), &["notifies nobody"], &[GREEN]);

    site.reload(PLAIN);
    site.until(40);
    assert_says(&why(&mut site, nodes, "a"), &["has no integration"], &[GREEN, "group_wait", "group_interval"]);
}

fn a_short_firing_is_blamed_on_the_timer_that_ran_with_its_value_of_then(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.fire("Disk/b");
    site.until(65);
    site.resolve("Disk/b");
    site.until(100);
    assert_says(&why(&mut site, nodes, "b"), &["within group_interval (1 min)"], &[GREEN, "group_wait"]);

    site.reload(&PLAIN.replace("1m", "2m"));
    site.until(105);
    assert_says(&why(&mut site, nodes, "b"), &["within group_interval (1 min)"], &[GREEN, "group_wait"]);
}

fn no_timer_is_blamed_for_a_receiver_that_hangs(nodes: usize) {
    let mut site = Site::new(nodes, PLAIN);
    site.fail("on-call", Failure::Hang);
    site.fire("Disk/a");
    site.until(33);
    site.resolve("Disk/a");

    for second in [45, 100, 200] {
        site.until(second);
        assert_says(&why(&mut site, nodes, "a"), &["No notification"], &[GREEN, "group_wait", "first flush"]);
    }
}

fn a_link_to_an_earlier_firing_tells_of_that_firing(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.resolve("Disk/a");
    site.until(200);
    site.fire("Disk/a");
    site.until(205);
    site.resolve("Disk/a");
    site.until(300);

    let timeline = site.page(0, "/timeline");
    let (_, link) = timeline.split_once("notified</b>").unwrap().1.split_once("why/").unwrap();
    let page = site.page(0, &format!("/why/{}", link.split('"').next().unwrap()));
    assert_says(&page, &["The firing from", "was notified at", "within group_wait (30 s)"], &[]);
    assert_says(&why(&mut site, nodes, "a"), &[], &["The firing from"]);
}

fn an_end_that_was_only_logged_is_not_called_delivered(nodes: usize) {
    let mut site = Site::new(nodes, &PLAIN.replace("{url:", "{send_resolved: false, url:"));
    site.fire("Disk/a");
    site.until(40);
    site.resolve("Disk/a");
    site.fire("Disk/b");
    site.until(100);
    site.assert_sent(&[(30, "Disk/a"), (90, "Disk/b")]);
    assert_says(&why(&mut site, nodes, "a"), &[GREEN, "send_resolved is off"], &["as resolved"]);

    site.reload(&PLAIN.replace("on-call", "pager"));
    site.until(105);
    assert_says(&why(&mut site, nodes, "a"), &[], &["as resolved", "close it by hand"]);
}

fn a_failure_counts_only_for_the_alerts_that_the_receiver_lacks(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.fail("on-call", Failure::Status401);
    site.fire("Disk/b");
    site.until(140);

    assert_says(&why(&mut site, nodes, "a"), &["A later message to <bdi>on-call</bdi> fails"], &["Not delivered"]);
    assert_says(&why(&mut site, nodes, "b"), &["Not delivered to"], &["ater message"]);
    assert!(site.page(0, "/why?outcome=failed").contains("1 alert not delivered"));

    site.resolve("Disk/a");
    site.until(200);
    assert!(site.page(0, "/why?outcome=failed").contains("“resolved” not delivered"));

    site.until(230);
    site.fire("Disk/a");
    site.until(320);
    assert_says(&why(&mut site, nodes, "a"), &["Not delivered to <bdi>on-call</bdi>."], &["A later message"]);
}

fn the_hand_over_names_a_receiver_until_it_delivers_again(nodes: usize) {
    let mut site = Site::new(nodes, PLAIN);
    site.fail("on-call", Failure::Status500);
    site.fire("Disk/a");
    site.until(50);
    site.silence("ACK! on it", 600);
    site.until(150);
    site.resolve("Disk/a");
    site.until(240);

    let text = site.page(nodes - 1, "/report?format=shift");
    assert!(text.contains("Receivers that fail:\n- on-call: webhook: answered 500 (last attempt, "), "{text}");
    let filtered = "/report?format=shift&filter=alertname%3DDisk";
    assert!(site.page(nodes - 1, filtered).contains("Receivers that fail"));

    site.recover("on-call");
    site.fire("Watchdog/a");
    site.until(280);
    for uri in ["/report?format=shift", filtered] {
        assert!(!site.page(nodes - 1, uri).contains("Receivers that fail"), "{uri}");
    }
}

#[test]
fn an_end_that_is_not_sent_is_not_called_undelivered() {
    let mut site = Site::new(1, &PLAIN.replace("{url:", "{send_resolved: false, url:"));
    site.fire("Disk/a");
    site.until(40);
    site.fail("on-call", Failure::Status401);
    site.fire("Disk/b");
    site.until(100);
    site.resolve("Disk/a");

    site.until(220);
    assert!(site.page(0, "/why?outcome=failed").contains("1 alert not delivered"));
}

#[test]
fn the_page_of_an_undelivered_notification_blames_no_ordinary_route() {
    let routes = "routes: [{matchers: [alertname!=Disk], receiver: audit, continue: true}, \
                  {matchers: [alertname=NotificationUndelivered], receiver: sms}], group_by";
    let receivers = "receivers: [{name: audit}, {name: sms, webhook_configs: [{url: 'http://127.0.0.1/'}]}, ";
    let mut site = Site::new(1, &PLAIN.replace("group_by", routes).replace("receivers: [", receivers));
    site.fail("on-call", Failure::Status401);
    site.fire("Disk/a");
    site.until(70);

    let page = site.page(0, &format!("/why/{}", site.sent("sms")[0].alerts[0].fingerprint()));
    assert!(page.contains("<bdi>sms</bdi>") && !page.contains("Not to "), "{page}");
}
