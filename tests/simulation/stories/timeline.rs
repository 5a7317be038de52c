//! The timeline, and Why, tell what happened to alerts and to their silences, from every node alike.

use carillon::alert::Labels;
use serde_json::{Value, json};

use super::site::{DAY, Failure, HOUR, MINUTE, PLAIN, Site, second, time};

on_one_node_and_three!(
    an_incident_is_told_in_order_with_the_silences_that_concerned_it,
    a_silence_is_told_as_it_was_after_an_edit_and_after_its_retention,
    repeated_extensions_are_one_line_and_renewals_are_none,
    a_period_begins_with_what_was_going_on,
);

/// The timeline up to now, which has to be the same on all `nodes`.
fn timeline(site: &mut Site, nodes: impl IntoIterator<Item = usize>, parameters: &str) -> Value {
    let uri = format!("/carillon/timeline?until={}&{parameters}", time(site.now()));
    let mut all = Vec::from_iter(nodes.into_iter().map(|node| site.ok(node, "GET", &uri, &Value::Null)));
    all.dedup();
    assert_eq!(all.len(), 1, "the nodes differ: {all:#?}");
    all.remove(0)
}

fn events(timeline: &Value) -> &[Value] {
    timeline["events"].as_array().unwrap()
}

/// The kind of each event, or what was done to the silence.
fn kinds(timeline: &Value) -> Vec<&str> {
    events(timeline).iter().map(|it| it["silence"]["change"].as_str().or(it["kind"].as_str()).unwrap()).collect()
}

fn text_of<'t>(timeline: &'t Value, kind: &str) -> &'t str {
    let index = kinds(timeline).iter().position(|it| *it == kind).unwrap_or_else(|| panic!("no {kind}: {timeline:#}"));
    events(timeline)[index]["text"].as_str().unwrap()
}

fn edit(site: &mut Site, id: &Value, field: &str, value: &str) {
    let mut silence = site.ok(0, "GET", &format!("/silence/{}", id.as_str().unwrap()), &Value::Null);
    silence[field] = json!(value);
    assert_eq!(site.post_silence(&silence), *id);
}

fn why(site: &mut Site, node: usize) -> String {
    let labels = Labels::from_pairs([("alertname", "Disk"), ("instance", "a"), ("severity", "critical")]);
    site.page(node, &format!("/why/{}", labels.fingerprint()))
}

fn an_incident_is_told_in_order_with_the_silences_that_concerned_it(nodes: usize) {
    let mut site = Site::new(nodes, PLAIN);
    site.fail("on-call", Failure::Status500);
    site.fire("Disk/a");
    site.until(40);
    site.recover("on-call");
    site.until(100);

    let mut unrelated = site.draft("another team", 600);
    unrelated["matchers"][0]["value"] = json!("Other");
    site.post_silence(&unrelated);
    let id = site.silence("OPS-1", 600);
    site.until(160);
    edit(&mut site, &id, "comment", "OPS-2");
    site.until(170);
    edit(&mut site, &id, "endsAt", &time(900));
    site.until(180);
    site.resolve("Disk/a");
    site.until(220);
    site.expire(&id);
    site.until(300);

    let all = timeline(&mut site, 0..nodes, "");
    let expected =
        ["fired", "failed", "notified", "made", "muted", "edited", "extended", "resolved", "notified", "ended"];
    assert_eq!(kinds(&all), expected, "{all:#}");
    assert!(
        text_of(&all, "made").ends_with(r#"made: {alertname="Disk"} until 2027-03-20 12:10:00; author minh, "OPS-1""#)
    );
    assert!(text_of(&all, "muted").contains("OPS-1") && text_of(&all, "extended").contains("12:15:00"), "{all:#}");
    assert_eq!(text_of(&all, "resolved"), "Disk instance=a, after 3m");

    let notified = Vec::from_iter(events(&all).iter().filter(|event| event["kind"] == "notified"));
    let sent = site.sent("on-call");
    assert_eq!(notified.len(), sent.len());
    assert!(notified.iter().zip(sent).all(|(event, sent)| second(&event["at"]).abs_diff(sent.at) <= 1), "{all:#}");

    assert!(kinds(&timeline(&mut site, 0..nodes, "filter=alertname%3DOther")).is_empty());
    let page = site.page(nodes - 1, "/timeline?filter=alertname%3DDisk&since=1h");
    assert!(page.contains("OPS-2") && page.contains("report?filter=alertname%3D") && !page.contains("another team"));
}

fn a_silence_is_told_as_it_was_after_an_edit_and_after_its_retention(nodes: usize) {
    let mut site = Site::calm(nodes, PLAIN);
    let id = site.silence("OPS-1", HOUR);
    site.until(10);
    site.fire("Disk/a");
    site.until(60);
    site.resolve("Disk/a");
    site.until(200);
    edit(&mut site, &id, "comment", "OPS-2");
    site.until(205);

    let check = |site: &mut Site| {
        let page = why(site, nodes - 1);
        assert!(
            page.contains("“OPS-1” (minh)") && !page.contains("OPS-2") && !page.contains("deleted since"),
            "{page}"
        );

        // The silence was made before this period.
        let all = timeline(site, 0..nodes, &format!("since={}", time(5)));
        assert!(text_of(&all, "muted").ends_with(r#"(author minh, "OPS-1")"#), "{all:#}");
        all
    };
    check(&mut site);

    site.skip_to(6 * DAY);
    site.until(6 * DAY + 16 * MINUTE);
    site.silences([]);
    assert_eq!(kinds(&check(&mut site)), ["fired", "muted", "resolved", "edited", "ran out"]);
}

fn repeated_extensions_are_one_line_and_renewals_are_none(nodes: usize) {
    let mut site = Site::notified(nodes);
    let id = site.silence("by a robot", 200);
    for step in 1..=20 {
        site.until(60 + 5 * step);
        edit(&mut site, &id, "endsAt", &time(200 + 10 * step));
    }
    site.until(165);
    let acknowledgement = site.silence("ACK! mine", 765);
    site.until(900);
    site.expire(&acknowledgement);
    site.until(905);

    let all = timeline(&mut site, 0..nodes, "");
    let changes = Vec::from_iter(events(&all).iter().filter_map(|event| event["silence"]["change"].as_str()));
    assert_eq!(changes, ["made", "extended", "acknowledged", "ran out", "handed back"], "{all:#}");
    let extended = text_of(&all, "extended");
    assert!(extended.contains("20 times up to 2027-03-20 12:02:40") && extended.contains("until 2027-03-20 12:06:40"));
    assert!(why(&mut site, nodes - 1).contains("<b>Silence extended</b>"));
}

fn a_period_begins_with_what_was_going_on(nodes: usize) {
    let mut site = Site::notified(nodes);
    site.fire("Outage/x");
    site.until(400);

    let all = timeline(&mut site, 0..nodes, &format!("since={}&filter=alertname%3DDisk", time(300)));
    assert_eq!(kinds(&all), ["firing", "muted"], "{all:#}");
    assert_eq!(text_of(&all, "firing"), "Disk instance=a, since 2027-03-20 12:00:00");
    assert_eq!(text_of(&all, "muted"), "Disk instance=a; for on-call, inhibited by Outage instance=x; up to 12:06:30");
    assert!(events(&all).iter().all(|event| second(&event["at"]) == 300));
}

#[test]
fn without_the_node_that_sent_and_silenced_nothing_is_missing_and_the_gap_is_named() {
    let mut site = Site::notified(3);
    site.silence("OPS-1", 100);
    site.until(120);
    site.resolve("Disk/a");
    site.until(300);
    let whole = timeline(&mut site, 0..3, &format!("since={}", time(0)));
    assert_eq!(whole["gaps"], json!([]));

    site.kill(0);
    site.until(330);
    let rest = timeline(&mut site, 1..3, &format!("since={}", time(0)));
    assert_eq!(kinds(&rest), kinds(&whole), "{rest:#}");

    let sender = events(&whole).iter().find_map(|event| event["node"].as_str()).unwrap();
    assert!(rest["gaps"][0].as_str().unwrap().starts_with(&format!("{sender} did not answer")), "{rest:#}");
}

#[test]
fn a_node_that_was_down_tells_what_it_has_missed() {
    let mut site = Site::notified(3);
    site.kill(2);
    let id = site.silence("OPS-1", 600);
    site.until(100);
    edit(&mut site, &id, "comment", "OPS-2");
    site.until(110);
    site.expire(&id);
    site.until(120);
    site.start();
    site.until(140);

    assert_eq!(kinds(&timeline(&mut site, 0..3, "")), ["fired", "notified", "made", "muted", "edited", "ended"]);
}

fn changes(site: &mut Site) -> Vec<String> {
    let all = timeline(site, 0..1, "");
    events(&all).iter().filter_map(|event| Some(event["silence"]["change"].as_str()?.to_owned())).collect()
}

#[test]
fn an_edit_of_matchers_ends_one_silence_and_then_makes_the_next() {
    let mut site = Site::notified(1);
    let mut id = site.silence("OPS-1", HOUR);
    for step in 1..=8 {
        site.until(60 + 30 * step);
        let mut edited = site.draft("OPS-1", HOUR);
        edited["id"] = id;
        edited["matchers"] = json!([{"name": "alertname", "value": format!("Disk|Other{step}"), "isRegex": true}]);
        id = site.post_silence(&edited);
    }
    site.until(400);

    assert_eq!(changes(&mut site).join(" "), format!("made{}", " ended made".repeat(8)));
}

#[test]
fn a_take_over_is_not_told_as_handing_back() {
    let mut site = Site::notified(1);
    let first = site.silence("ACK! mine", 600);
    site.until(100);
    let mut draft = site.draft("ACK! mine now", 700);
    draft["createdBy"] = json!("kofi");
    let next = site.post_silence(&draft);
    site.until(101);
    site.expire(&first);
    site.until(150);
    site.expire(&next);
    site.until(200);

    assert_eq!(changes(&mut site), ["acknowledged", "acknowledged", "taken over", "handed back"]);
    assert!(why(&mut site, 0).contains("<b>Taken over</b>"));
}
