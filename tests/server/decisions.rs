//! The decision log of the real program: alerts are silenced, inhibited, muted, notified, rejected and retried, and the
//! API reports each reason, also after a restart.

use std::time::Duration;

use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::support::{Server, dir_with, hook::Hook, wait_for};

const LIMIT: Duration = Duration::from_secs(30);

fn alert(labels: &Value) -> Value {
    json!({"labels": labels, "endsAt": (Utc::now() + TimeDelta::hours(1)).to_rfc3339()})
}

/// The decisions for these parameters.
fn decisions(server: &Server, parameters: &str) -> Vec<Value> {
    let page = server.get(&format!("/api/v2/carillon/decisions?{parameters}"));
    page["decisions"].as_array().unwrap().clone()
}

/// Waits for a decision that `is_wanted`.
fn wait(server: &Server, parameters: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
    wait_for(&format!("a decision with {parameters}"), LIMIT, || {
        decisions(server, parameters).into_iter().find(|decision| is_wanted(decision))
    })
}

fn configuration(hook: &Hook) -> String {
    // One time interval that always matches, and one in a past year that never does.
    format!(
        "
route:
  receiver: hook
  group_by: [alertname]
  group_wait: 100ms
  group_interval: 300ms
  routes:
    - {{matchers: [team=night], receiver: night, mute_time_intervals: [always]}}
    - {{matchers: [team=day], receiver: day, active_time_intervals: [never]}}
time_intervals:
  - {{name: always, time_intervals: [{{times: [{{start_time: '00:00', end_time: '24:00'}}]}}]}}
  - {{name: never, time_intervals: [{{years: ['1999']}}]}}
inhibit_rules:
  - {{source_matchers: [kind=host], target_matchers: [kind=vm], equal: [rack]}}
receivers:
  - {{name: hook, webhook_configs: [{{url: '{}?token=hidden-in-the-url'}}]}}
  - {{name: night, webhook_configs: [{{url: '{}'}}]}}
  - {{name: day, webhook_configs: [{{url: '{}'}}]}}
",
        hook.url(),
        hook.url(),
        hook.url()
    )
}

#[test]
fn a_notification_after_a_silence_names_the_silence() {
    let hook = Hook::start();
    let dir = dir_with(&configuration(&hook));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([alert(&json!({"alertname": "Back"}))]));
    wait(&server, "filter=alertname%3DBack&outcome=notified", |notifications| {
        notifications.get("silenceEnded").is_none()
    });
    let silence = json!({
        "matchers": [{"name": "alertname", "value": "Back", "isRegex": false}],
        "startsAt": Utc::now().to_rfc3339(), "endsAt": (Utc::now() + TimeDelta::milliseconds(900)).to_rfc3339(),
        "createdBy": "test", "comment": "",
    });
    let (_, body) = server.post("/api/v2/silences", &silence).unwrap();
    let id = &serde_json::from_str::<Value>(&body).unwrap()["silenceID"];
    let again =
        wait(&server, "filter=alertname%3DBack&outcome=notified", |notifications| notifications["silenceEnded"] == *id);
    assert_eq!(again["why"], "repeat interval elapsed");
    let page = server.text(&format!("/why/{}", again["alerts"][0]["fingerprint"].as_str().unwrap()));
    assert!(page.contains("has ended"), "{page}");
}

#[test]
fn every_reason_to_notify_or_not_is_recorded() {
    let hook = Hook::start();
    let dir = dir_with(&configuration(&hook));
    let server = Server::start(dir.path(), &[]);

    // Notified.
    server.post_alerts(&json!([alert(&json!({"alertname": "Plain", "job": "j"}))]));
    let notifications = wait(&server, "filter=alertname%3DPlain&outcome=notified", |_| true);
    assert_eq!((&notifications["why"], &notifications["count"]), (&json!("first notification"), &json!(1)));
    assert_eq!(
        (&notifications["receiver"], &notifications["integration"]),
        (&json!("hook"), &json!({"name": "webhook", "index": 0}))
    );
    assert_eq!(notifications["group"]["labels"], json!({"alertname": "Plain"}));
    assert_eq!(notifications["alerts"][0]["labels"], json!({"alertname": "Plain", "job": "j"}));
    assert_eq!((&notifications["alerts"][0]["told"], &notifications["log"]["tells"]), (&json!(true), &json!(1)));
    assert_eq!((&notifications["attempt"]["number"], notifications["attempt"].get("error")), (&json!(1), None));
    let fingerprint = notifications["alerts"][0]["fingerprint"].as_str().unwrap().to_owned();
    // Flushes with nothing due are counted in one record.
    let idle = wait(&server, &format!("fingerprint={fingerprint}&outcome=not_due"), |d| d["count"].as_u64() > Some(2));
    assert_eq!(idle["why"], "nothing new");
    assert!(idle["until"].as_str() > idle["last"].as_str(), "the repeat is due later: {idle}");
    assert_eq!(decisions(&server, &format!("fingerprint={fingerprint}&outcome=not_due")).len(), 1);

    // Silenced.
    let silence = json!({
        "matchers": [{"name": "alertname", "value": "Hushed", "isRegex": false}],
        "startsAt": Utc::now().to_rfc3339(), "endsAt": (Utc::now() + TimeDelta::hours(1)).to_rfc3339(),
        "createdBy": "test", "comment": "",
    });
    let (_, body) = server.post("/api/v2/silences", &silence).unwrap();
    let id = serde_json::from_str::<Value>(&body).unwrap()["silenceID"].clone();
    server.post_alerts(&json!([alert(&json!({"alertname": "Hushed"}))]));
    let quiet = wait(&server, "filter=alertname%3DHushed", |_| true);
    assert_eq!((&quiet["result"], &quiet["why"]), (&json!("muted"), &json!("muted")));
    assert_eq!(quiet["alerts"][0]["silencedBy"], json!([id]));
    assert_eq!((quiet.get("integration"), &quiet["totals"]["muted"]), (None, &json!(1)));
    // The silence's page shows what it silenced.
    let page = format!("/silences/{}", id.as_str().unwrap());
    let fact = "ago: 1 alert of one group.";
    assert!(server.text(&page).contains(fact), "{}", server.text(&page));

    // Inhibited.
    server.post_alerts(&json!([alert(&json!({"alertname": "HostDown", "kind": "host", "rack": "r1"}))]));
    server.post_alerts(&json!([alert(&json!({"alertname": "VmDown", "kind": "vm", "rack": "r1"}))]));
    let quiet = wait(&server, "filter=alertname%3DVmDown&outcome=muted", |_| true);
    let by = &quiet["alerts"][0]["inhibitedBy"];
    assert_eq!((&by["labels"]["alertname"], &by["rule"]), (&json!("HostDown"), &json!(0)));

    // Muted by time, in both ways.
    server.post_alerts(&json!([alert(&json!({"alertname": "N", "team": "night"}))]));
    server.post_alerts(&json!([alert(&json!({"alertname": "D", "team": "day"}))]));
    let night = wait(&server, "receiver=night", |_| true);
    assert_eq!(night["alerts"][0]["mutedBy"], json!(["always"]));
    let day = wait(&server, "receiver=day", |_| true);
    assert_eq!(day["alerts"][0]["outside"], json!(["never"]));

    // Rejected, retried, notified.
    hook.answer(503);
    server.post_alerts(&json!([alert(&json!({"alertname": "Stubborn"}))]));
    let failed = wait(&server, "filter=alertname%3DStubborn&outcome=failed", |d| d["attempt"]["number"] == 2);
    assert!(failed["attempt"]["error"].as_str().unwrap().contains("503"), "{failed}");
    assert_eq!((&failed["attempt"]["kind"], &failed["alerts"][0]["told"]), (&json!("serverError"), &json!(true)));
    assert!(failed["until"].as_str() >= failed["at"].as_str());
    hook.answer(200);
    let notifications = wait(&server, "filter=alertname%3DStubborn&outcome=notified", |_| true);
    assert!(notifications["attempt"]["number"].as_u64() > Some(2), "{notifications}");

    // The full history is newest first, has no secrets, and survives `kill -9`.
    let story = decisions(&server, "filter=alertname%3DStubborn&limit=500");
    let moments: Vec<&str> = story.iter().map(|decision| decision["at"].as_str().unwrap()).collect();
    assert!(moments.is_sorted_by(|a, b| a >= b), "{moments:?}");
    assert!(!server.text("/api/v2/carillon/decisions?limit=500").contains("hidden-in-the-url"));
    let number = notifications["id"].clone();
    crate::support::pass(Duration::from_millis(1_500));
    server.kill();
    let server = Server::start(dir.path(), &[]);
    let again = wait(&server, "filter=alertname%3DStubborn&outcome=notified", |_| true);
    assert_eq!(again["id"], number);
    wait_for("the silence still knows it", LIMIT, || server.text(&page).contains(fact).then_some(()));
    server.post_alerts(&json!([alert(&json!({"alertname": "Later"}))]));
    let later = wait(&server, "filter=alertname%3DLater&outcome=notified", |_| true);
    assert!(later["id"].as_u64() > number.as_u64());
}

#[test]
fn pages_follow_their_cursor_and_bad_parameters_are_refused() {
    let hook = Hook::start();
    let dir = dir_with(&configuration(&hook));
    let server = Server::start(dir.path(), &[]);
    let alerts: Vec<Value> = (0..7).map(|n| alert(&json!({"alertname": format!("A{n}")}))).collect();
    server.post_alerts(&Value::from(alerts));
    wait_for("all are told", LIMIT, || (decisions(&server, "outcome=notified").len() == 7).then_some(()));
    let (mut seen, mut cursor) = (Vec::new(), String::new());
    loop {
        let page =
            server.get(&format!("/api/v2/carillon/decisions?outcome=notified&limit=3&local=true&cursor={cursor}"));
        let ids = page["decisions"].as_array().unwrap().iter().map(|decision| decision["id"].as_u64().unwrap());
        seen.extend(ids);
        assert_eq!(page["nodes"][0]["state"], "answered");
        match page["next"].as_str() {
            Some(next) => cursor = next.to_owned(),
            None => break,
        }
    }
    assert!(seen.len() == 7 && seen.is_sorted_by(|a, b| a > b), "{seen:?}");
    for (parameters, text) in [
        ("filter=%7B", "unexpected open or close brace"),
        ("receiver=(", "bad parameter receiver"),
        ("fingerprint=12", "bad parameter fingerprint: not 16 hexadecimal digits"),
        ("outcome=lost", "bad parameter outcome"),
        ("since=yesterday", "bad parameter since"),
        ("limit=0", "bad parameter limit: not a number from 1 to 500"),
        ("cursor=!", "bad parameter cursor"),
    ] {
        let path = format!("/api/v2/carillon/decisions?{parameters}");
        let answer = crate::support::http::request(&server.address, "GET", &path, None).unwrap();
        assert_eq!(answer.status, 400, "{parameters}");
        let message: String = serde_json::from_slice(&answer.body).unwrap();
        assert!(message.contains(text), "{parameters}: {message}");
    }
}

#[test]
fn a_disabled_log_writes_nothing_and_the_api_reports_it() {
    let hook = Hook::start();
    let dir = dir_with(&configuration(&hook));
    let server = Server::start(dir.path(), &["--decisions.max-size=0"]);
    server.post_alerts(&json!([alert(&json!({"alertname": "Plain"}))]));
    hook.wait("it is told", |notifications| (!notifications.is_empty()).then_some(()));
    let page = server.get("/api/v2/carillon/decisions");
    assert_eq!((&page["decisions"], &page["nodes"][0]["state"]), (&json!([]), &json!("off")));
    assert!(!dir.path().join("data/decisions").exists());
}
