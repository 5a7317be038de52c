//! Each firing has an outcome: the timeline's summary, Report and the shift's text say what each receiver got, and why not.

use chrono::TimeDelta;
use serde_json::{Value, json};

use super::site::{Failure, HOUR, PLAIN, Site, labels, moment, second, time};

on_one_node_and_three!(
    each_untold_firing_is_named_with_its_cause,
    a_period_has_the_attempts_and_the_error_of_that_period,
    an_end_that_ends_nothing_is_no_firing,
    a_chat_that_accepts_hides_no_lost_page_of_a_large_group,
    a_request_that_hangs_is_the_cause_also_for_an_alert_behind_it,
    a_flap_inside_an_open_incident_is_no_loss,
    a_reload_is_an_event_and_moves_the_cause,
    a_page_does_not_count_for_the_firing_that_follows_an_expiry_with_the_same_start,
);

const ROUTES: &str = "
route:
  {receiver: on-call, group_by: [alertname], group_wait: 30s, group_interval: 1m, repeat_interval: 48h, routes: [
    {matchers: [alertname=Noise], receiver: nobody},
    {matchers: [alertname=Night], mute_time_intervals: [always]},
    {matchers: [alertname=Refused], receiver: broken},
    {matchers: [alertname=Never], receiver: spare}]}
time_intervals: [{name: always, time_intervals: [{times: [{start_time: '00:00', end_time: '24:00'}]}]}]
inhibit_rules: [{source_matchers: [alertname=Outage], target_matchers: [alertname=Slow]}]
receivers:
  - {name: on-call, webhook_configs: [{url: 'http://127.0.0.1/'}]}
  - {name: broken, webhook_configs: [{url: 'http://127.0.0.1/'}]}
  - {name: spare, webhook_configs: [{url: 'http://127.0.0.1/'}]}
  - {name: nobody}
";

fn ask(site: &mut Site, what: &str, from: u64, until: u64) -> Value {
    let uri = format!("/carillon/{what}?since={}&until={}", time(from), time(until));
    site.ok(*site.running().last().unwrap(), "GET", &uri, &Value::Null)
}

fn of_kind<'t>(timeline: &'t Value, kind: &str) -> Vec<&'t Value> {
    timeline["events"].as_array().unwrap().iter().filter(|event| event["kind"] == kind).collect()
}

fn each_untold_firing_is_named_with_its_cause(nodes: usize) {
    let mut site = Site::new(nodes, ROUTES);
    site.fail("broken", Failure::Status401);
    site.silence("OPS-1", HOUR);
    let lasting = ["Disk/a", "Night/a", "Noise/a", "Outage/a", "Refused/a", "Slow/a"];
    site.until(5);
    for alert in lasting.into_iter().chain(["Blip/a"]) {
        site.fire(alert);
    }
    site.until(10);
    site.resolve("Blip/a");
    site.until(110);
    for alert in lasting {
        site.resolve(alert);
    }
    site.until(300);

    let timeline = ask(&mut site, "timeline", 0, 300);
    let untold = timeline["untold"].as_array().unwrap();
    let causes = Vec::from_iter(untold.iter().map(|it| json!([it["labels"]["alertname"], it["cause"], it["author"]])));
    let expected = json!([
        ["Refused", "failing receiver", null],
        ["Blip", "ended before flush", null],
        ["Noise", "no integration", null],
        ["Disk", "silence", "minh"],
        ["Night", "time interval", null],
        ["Slow", "inhibition", null],
    ]);
    assert_eq!(json!(causes), expected, "{timeline:#}");

    let summary = timeline["summary"].as_array().unwrap();
    let told = Vec::from_iter(summary.iter().filter(|name| name["receiver"] == "on-call"));
    assert_eq!((summary.len(), told.len(), &told[0]["alertname"]), (7, 1, &json!("Outage")));
    assert_eq!((second(&told[0]["firstFiredAt"]), second(&told[0]["notifiedAt"])), (5, site.sent("on-call")[0].at));

    let report = ask(&mut site, "report", 0, 300);
    assert_eq!((&report["untold"], &report["idleReceivers"]), (&timeline["untold"], &json!(["broken", "spare"])));
    for uri in ["/timeline", "/report", "/report?format=shift"] {
        let page = site.page(0, uri);
        assert!(
            ["Not delivered (1)", "Held back (5)", "within group_wait (30s)"].iter().all(|it| page.contains(it)),
            "{page}"
        );
    }
}

fn causes(timeline: &Value) -> Value {
    timeline["untold"].as_array().unwrap().iter().map(|it| json!([it["receiver"], it["cause"]])).collect()
}

fn crowd(numbers: std::ops::Range<usize>, end: u64) -> Value {
    let alert = |n| json!({"labels": labels(&format!("Disk/{n}")), "startsAt": time(0), "endsAt": time(end)});
    numbers.map(alert).collect()
}

fn a_chat_that_accepts_hides_no_lost_page_of_a_large_group(nodes: usize) {
    let both = "routes: [{matchers: [alertname=Disk], receiver: broken, continue: true}, {matchers: [alertname=Disk]},";
    let mut site = Site::new(nodes, &ROUTES.replace("routes: [", both));
    site.fail("broken", Failure::Status401);
    site.post_alerts(&crowd(0..270, 50));
    site.post_alerts(&crowd(270..300, 1000));
    site.until(130);
    site.recover("broken");
    site.until(220);

    let timeline = ask(&mut site, "timeline", 0, 220);
    assert_eq!(causes(&timeline), json!(vec![["broken", "failing receiver"]; 270]));
    let line = timeline["untoldLines"][0].as_str().unwrap();
    let said = r#"the delivery to broken (webhook) failed with "unexpected status code 401"; from 2027-03-20 12:00:30"#;
    assert_eq!(line, format!("{said} to 12:00:50: 270 firings (270 Disk)"));

    let page = site.page(0, "/timeline");
    assert!(page.contains("and 220 more") && page.contains("Disk instance=0 <span"), "{page}");
    assert!(site.page(0, "/why?outcome=failed").contains("270 alerts not delivered"));
}

fn a_request_that_hangs_is_the_cause_also_for_an_alert_behind_it(nodes: usize) {
    let mut site = Site::new(nodes, &PLAIN.replace("group_interval: 1m", "group_interval: 2s"));
    site.fail("on-call", Failure::Hang);
    site.fire("Disk/a");
    site.until(31);
    site.fire("Disk/b");
    site.until(37);
    site.resolve("Disk/b");
    site.until(50);

    assert_eq!(causes(&ask(&mut site, "timeline", 0, 50)), json!(vec![["on-call", "failing receiver"]; 2]));
}

fn a_page_does_not_count_for_the_firing_that_follows_an_expiry_with_the_same_start(nodes: usize) {
    let mut site = Site::new(nodes, PLAIN);
    site.post_alert("Disk/a", 0, 60);
    site.until(400);
    site.fail("on-call", Failure::Status401);
    site.post_alert("Disk/a", 0, 1000);
    site.until(500);

    assert_eq!(causes(&ask(&mut site, "timeline", 0, 500)), json!([["on-call", "failing receiver"]]));
}

fn a_flap_inside_an_open_incident_is_no_loss(nodes: usize) {
    let mut site = Site::notified(nodes);
    for second in [62, 68, 74] {
        site.until(second);
        site.resolve("Disk/a");
        site.until(second + 3);
        site.fire("Disk/a");
    }

    for second in [80, 200] {
        site.until(second);
        let timeline = ask(&mut site, "timeline", 0, second);
        let name = &timeline["summary"][0];
        assert_eq!((causes(&timeline), &name["firings"], &name["stillFiring"]), (json!([]), &json!(4), &json!(1)));
    }
}

fn a_reload_is_an_event_and_moves_the_cause(nodes: usize) {
    let mut site = Site::new(nodes, ROUTES);
    site.fire("Disk/a");
    site.until(10);
    site.reload(&ROUTES.replace("alertname=Noise", "alertname=Disk"));
    site.until(100);
    assert_eq!(causes(&ask(&mut site, "timeline", 0, 100)), json!([["nobody", "no integration"]]));

    site.stop_sending("Disk/a");
    site.until(400);
    let timeline = ask(&mut site, "timeline", 0, 400);
    assert_eq!(causes(&timeline), json!([["nobody", "no integration"]]));
    let reloads = Vec::from_iter(of_kind(&timeline, "reloaded").iter().map(|it| (second(&it["at"]), &it["count"])));
    assert_eq!(reloads, [(10, &json!(nodes))]);
    assert_eq!(
        (&of_kind(&timeline, "resolved")[0]["expired"], second(&timeline["summary"][0]["lastEndedAt"])),
        (&json!(true), 300)
    );
}

#[test]
fn the_shift_lists_a_critical_alert_that_paged_and_fires_under_a_silence() {
    let mut site = Site::notified(1);
    site.silence("OPS-1", 20 * HOUR);
    site.until(200);

    let shift = site.page(0, "/report?format=shift");
    assert!(shift.contains("Firing under a silence:\n- Disk instance=a (critical), since "), "{shift}");
}

#[test]
fn the_picture_has_the_events_of_the_most_severe_names_and_says_so() {
    let mut site = Site::notified(1);
    site.fail("on-call", Failure::Status401);
    site.silence("OPS-1", HOUR);
    let others = (0..16).map(|n| json!({"labels": {"alertname": format!("Low{n}"), "instance": "a"}}));
    site.post_alerts(&others.collect());
    site.until(200);

    let page = site.page(0, "/timeline");
    let rows = Vec::from_iter(page.split("class=\"track\"").skip(1).map(|row| row.split("</svg>").next().unwrap()));
    let shapes = |row: &str| ["fired", "muted", "sent", "failed"].map(|class| row.contains(&format!("\"{class}\"")));
    assert_eq!(
        (rows.len(), shapes(rows[0]), shapes(rows[1])),
        (15, [true, true, true, false], [true, false, false, true])
    );
    assert!(page.contains("the 15 most severe of 17 alert names") && page.contains("timeline?filter=alertname%3D"));
}

fn a_period_has_the_attempts_and_the_error_of_that_period(nodes: usize) {
    let mut site = Site::new(nodes, PLAIN);
    site.fail("on-call", Failure::Status401);
    site.fire("Disk/a");
    site.until(80);
    site.fail("on-call", Failure::Status500);
    site.until(400);

    for (from, until, error) in [(0, 79, "401"), (85, 200, "500"), (200, 400, "500")] {
        let timeline = ask(&mut site, "timeline", from, until);
        let failed = of_kind(&timeline, "failed");
        assert!(failed.iter().all(|line| line["error"].as_str().unwrap().contains(error)), "{timeline:#}");

        let attempts: u64 = failed.iter().map(|line| line["attempts"].as_u64().unwrap()).sum();
        assert!(attempts > 0);
        assert_eq!(ask(&mut site, "report", from, until)["total"]["failedAttempts"], attempts, "{timeline:#}");
    }
}

fn an_end_that_ends_nothing_is_no_firing(nodes: usize) {
    let mut site = Site::new(nodes, PLAIN);
    site.post_alerts(&json!([{"labels": labels("Job/a")}]));
    for at in [50, 200, 350] {
        site.until(at);
        site.post_alerts(&json!([{"labels": labels("Job/a"), "endsAt": time(at)}]));
    }
    site.until(351);

    let timeline = ask(&mut site, "timeline", 0, 351);
    let times = |kind| Vec::from_iter(of_kind(&timeline, kind).iter().map(|line| second(&line["at"])));
    assert_eq!((times("fired"), times("resolved")), (vec![0], vec![50]), "{timeline:#}");
}

#[test]
fn one_silence_that_mutes_many_alerts_is_one_line_and_its_edit_says_what_changed() {
    let mut site = Site::new(1, PLAIN);
    let id = site.silence("OPS-1", HOUR);
    for (index, alert) in ["Disk/a", "Disk/b", "Disk/c"].into_iter().enumerate() {
        site.until(100 * index as u64);
        site.fire(alert);
    }
    site.until(300);
    let mut silence = site.ok(0, "GET", &format!("/silence/{}", id.as_str().unwrap()), &Value::Null);
    silence["comment"] = json!("OPS-2\n\u{202e}");
    site.post_silence(&silence);
    site.until(310);

    let timeline = ask(&mut site, "timeline", 0, 310);
    assert_eq!(Vec::from_iter(of_kind(&timeline, "muted").iter().map(|line| &line["alertCount"])), [3]);
    let edit = of_kind(&timeline, "silence")[1]["text"].as_str().unwrap();
    assert!(edit.contains("edited (by whom is not known)") && !edit.contains("minh"), "{edit}");
    assert!(edit.ends_with(r#"comment changed from "OPS-1" to "OPS-2\n\u202e""#), "{edit}");
}

#[test]
fn what_the_record_lacks_is_not_called_untold() {
    let mut site = Site::new(1, PLAIN);
    site.post_alerts(&crowd(0..300, 60));
    let before_the_record = (moment(0) - TimeDelta::hours(1), moment(0) - TimeDelta::minutes(5));
    site.post_alerts(
        &json!([{"labels": labels("Old/a"), "startsAt": before_the_record.0, "endsAt": before_the_record.1}]),
    );
    site.until(200);

    let page = site.page(0, "/timeline");
    assert!(page.contains("Outcome not recorded (1)") && !page.contains("Held back"), "{page}");
    assert_eq!(site.ok(0, "GET", "/carillon/report?since=3h&until=2h", &Value::Null)["idleReceivers"], json!([]));
}

#[test]
fn without_send_resolved_a_failed_attempt_has_no_resolved_alert() {
    let mut site = Site::new(1, &PLAIN.replace("1/'}", "1/', send_resolved: false}"));
    site.fire("Disk/a");
    site.until(40);
    site.fail("on-call", Failure::Status500);
    site.resolve("Disk/a");
    site.fire("Disk/b");
    site.until(120);

    let timeline = ask(&mut site, "timeline", 0, 120);
    let failed = of_kind(&timeline, "failed");
    assert_eq!((failed.len(), &failed[0]["alertCount"]), (1, &json!(1)), "{timeline:#}");
    assert_eq!(failed[0]["alerts"][0]["labels"], labels("Disk/b"));
}

fn firings_in(site: &mut Site, from: u64, until: u64) -> Vec<(String, u64)> {
    let timeline = ask(site, "timeline", from, until);
    let events = timeline["events"].as_array().unwrap().iter();
    let events = events.map(|event| (event["kind"].as_str().unwrap().to_owned(), second(&event["at"])));
    events.filter(|(kind, _)| ["fired", "firing", "resolved"].contains(&&**kind)).collect()
}

fn events<const N: usize>(events: [(&str, u64); N]) -> [(String, u64); N] {
    events.map(|(kind, at)| (kind.to_owned(), at))
}

#[test]
fn a_kill_loses_no_expiry_that_came_before_it() {
    for goes_on_at in [420, 800] {
        expires_before_a_kill(goes_on_at);
    }
}

fn expires_before_a_kill(goes_on_at: u64) {
    let mut site = Site::new(1, &PLAIN.replace("group_interval: 1m", "group_interval: 20m"));
    for at in [0, 60, 120] {
        site.until(at);
        site.post_alert("Disk/a", 0, at + 240);
    }
    site.until(365);
    site.kill_all();
    site.start();
    site.until(goes_on_at);
    site.post_alert("Disk/a", 0, goes_on_at + 240);
    site.until(goes_on_at + 10);

    let found = firings_in(&mut site, 0, goes_on_at + 10);
    assert_eq!(found, events([("fired", 0), ("resolved", 360), ("fired", goes_on_at)]));
}

#[test]
fn flushes_after_a_kill_do_not_carry_a_firing_into_a_later_period() {
    let mut site = Site::new(1, PLAIN);
    site.silence("OPS-1", HOUR);
    site.post_alert("Disk/a", 0, 240);
    site.until(100);
    site.kill_all();
    site.start();
    site.until(700);

    assert_eq!(firings_in(&mut site, 400, 700), []);
}

#[test]
fn a_pairs_firing_that_is_first_posted_as_over_is_not_part_of_the_one_before() {
    let mut site = Site::new(1, PLAIN);
    for (at, start, end) in [(0, 0, 50), (70, 0, 120), (200, 180, 200), (201, 175, 440), (210, 175, 210)] {
        site.until(at);
        site.post_alert("Disk/a", start, end);
    }
    site.until(220);

    let found = firings_in(&mut site, 0, 220);
    assert_eq!(found[2..], events([("fired", 70), ("resolved", 120), ("fired", 175), ("resolved", 210)]));
}

#[test]
fn an_end_that_is_dated_back_does_not_move_the_start() {
    let mut site = Site::new(1, PLAIN);
    site.until(100);
    site.post_alerts(&json!([{"labels": labels("Job/a")}]));
    site.until(105);
    site.post_alerts(&json!([{"labels": labels("Job/a"), "endsAt": time(40)}]));
    site.until(110);

    assert_eq!(firings_in(&mut site, 0, 110), events([("fired", 100), ("resolved", 105)]));
}

#[test]
fn an_alarm_that_the_fallbacks_wait_absorbs_is_not_called_untold() {
    let mut site = Site::new(
        1,
        "
route:
  {receiver: on-call, group_by: [alertname], group_wait: 30s, group_interval: 1m, routes: [
    {matchers: [alertname=NotificationUndelivered], receiver: spare, group_wait: 5m}]}
receivers:
  - {name: on-call, webhook_configs: [{url: 'http://127.0.0.1/'}]}
  - {name: spare, webhook_configs: [{url: 'http://127.0.0.1/', send_resolved: false}]}
",
    );
    site.fail("on-call", Failure::Status500);
    site.fire("Disk/a");
    site.until(70);
    site.recover("on-call");
    site.until(400);

    let timeline = ask(&mut site, "timeline", 0, 400);
    assert_eq!((of_kind(&timeline, "fired").len(), site.sent("spare").len()), (2, 0), "{timeline:#}");
    assert_eq!(timeline["untold"], json!([]));
}
