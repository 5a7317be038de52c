//! Notifications for alerts that fire, resolve, are garbage-collected and fire again. The real program runs with a very
//! short GC interval.

use std::{collections::BTreeMap, time::Duration};

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use crate::support::{Server, dir_with, hook::Hook, number_from, pass, wait_for};

const FORGETS_AT_ONCE: &[&str] = &["--alerts.gc-interval=50ms"];
const LIMIT: Duration = Duration::from_secs(40);
/// Time for resolved alerts to be collected, which cannot be observed from outside. On a slow machine the tests may
/// cover less.
const FORGOTTEN: Duration = Duration::from_millis(300);

fn configuration(hook: &Hook) -> String {
    format!(
        "
route: {{receiver: hook, group_by: [alertname], group_wait: 50ms, group_interval: 100ms}}
receivers: [{{name: hook, webhook_configs: [{{url: '{}'}}]}}]
",
        hook.url()
    )
}

fn fires(since: DateTime<Utc>) -> Value {
    json!([{"labels": {"alertname": "A"}, "startsAt": since, "endsAt": Utc::now() + TimeDelta::hours(1)}])
}

fn is_over(since: DateTime<Utc>, end: DateTime<Utc>) -> Value {
    json!([{"labels": {"alertname": "A"}, "startsAt": since, "endsAt": end}])
}

/// Fires and resolves the alert, waits for both notifications, and lets it be collected.
fn live_once(server: &Server, hook: &Hook) {
    let (since, notifications) = (Utc::now(), hook.notifications().len());
    server.post_alerts(&fires(since));
    hook.wait("it fires", |all| (all.len() == notifications + 1).then_some(()));
    server.post_alerts(&is_over(since, Utc::now()));
    hook.wait("it is over", |all| (all.len() == notifications + 2).then_some(()));
    pass(FORGOTTEN);
}

fn statuses(hook: &Hook) -> Vec<String> {
    hook.notifications().iter().map(|notifications| notifications.status().to_owned()).collect()
}

#[test]
fn an_alert_that_fires_again_after_a_restart_is_notified_and_resolved() {
    let hook = Hook::start();
    let dir = dir_with(&configuration(&hook));
    let server = Server::start(dir.path(), FORGETS_AT_ONCE);
    live_once(&server, &hook);
    live_once(&server, &hook);
    assert_eq!(server.stop(), Some(0));
    let server = Server::start(dir.path(), FORGETS_AT_ONCE);
    live_once(&server, &hook);
    assert_eq!(statuses(&hook), ["firing", "resolved"].repeat(3));
}

#[test]
fn a_repeated_resolution_of_a_silenced_and_collected_alert_is_not_notified() {
    let hook = Hook::start();
    let dir = dir_with(&configuration(&hook));
    let server = Server::start(dir.path(), FORGETS_AT_ONCE);
    live_once(&server, &hook);
    let silence = json!({
        "matchers": [{"name": "alertname", "value": "A", "isRegex": false}],
        "startsAt": Utc::now(), "endsAt": Utc::now() + TimeDelta::hours(1), "createdBy": "test", "comment": "",
    });
    let (_, body) = server.post("/api/v2/silences", &silence).unwrap();
    let id = serde_json::from_str::<Value>(&body).unwrap()["silenceID"].as_str().unwrap().to_owned();
    let since = Utc::now();
    server.post_alerts(&fires(since));
    pass(Duration::from_millis(300));
    let end = Utc::now();
    server.post_alerts(&is_over(since, end));
    pass(FORGOTTEN);
    crate::support::http::request(&server.address, "DELETE", &format!("/api/v2/silence/{id}"), None).unwrap();
    server.post_alerts(&is_over(since, end));
    pass(Duration::from_millis(400));
    assert_eq!(statuses(&hook), ["firing", "resolved"]);
}

/// One alert as its sender knows it.
#[derive(Clone, Default)]
struct Life {
    since: Option<DateTime<Utc>>,
    end: Option<DateTime<Utc>>,
    /// How often the resolution was posted.
    end_said: u32,
}

impl Life {
    fn turn(&mut self) {
        let now = Some(Utc::now());
        *self = if self.fires() { Life { end: now, ..*self } } else { Life { since: now, ..Life::default() } };
    }

    fn fires(&self) -> bool {
        self.since.is_some() && self.end.is_none()
    }
}

/// The body of the next post. A resolution is posted only a few times, so that the alert is collected.
fn said(lives: &mut [Life]) -> Value {
    let known = |(_, life): &(usize, &mut Life)| life.since.is_some() && life.end_said < 3;
    let post = |(number, life): (usize, &mut Life)| {
        life.end_said += u32::from(life.end.is_some());
        let end = life.end.unwrap_or_else(|| Utc::now() + TimeDelta::hours(1));
        let labels = json!({"alertname": format!("Group{}", number % 2), "number": number.to_string()});
        json!({"labels": labels, "startsAt": life.since, "endsAt": end})
    };
    lives.iter_mut().enumerate().filter(known).map(post).collect()
}

/// The last status that the receiver got for each alert.
fn believed(hook: &Hook) -> BTreeMap<String, String> {
    let mut last = BTreeMap::new();
    for notifications in hook.notifications() {
        for alert in notifications.json["alerts"].as_array().into_iter().flatten() {
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            last.insert(text(&alert["labels"]["number"]), text(&alert["status"]));
        }
    }
    last
}

#[test]
fn the_receiver_ends_with_the_true_state_after_random_alerts_and_restarts() {
    let seed = number_from("CARILLON_SEED").unwrap_or(20_261_217);
    println!("seed {seed} (CARILLON_SEED)");
    let mut state: u64 = seed;
    let mut chance = |percent: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % 100 < percent
    };
    let hook = Hook::start();
    let dir = dir_with(&configuration(&hook));
    let mut server = Server::start(dir.path(), FORGETS_AT_ONCE);
    let mut lives = vec![Life::default(); 5];
    for _ in 0..80 {
        lives.iter_mut().for_each(|life| {
            if chance(20) {
                life.turn()
            }
        });
        if chance(10) {
            assert_eq!(server.stop(), Some(0));
            server = Server::start(dir.path(), FORGETS_AT_ONCE);
        }
        server.post_alerts(&said(&mut lives));
        pass(Duration::from_millis(70));
    }
    wait_for("the receiver knows the truth", LIMIT, || {
        server.post_alerts(&said(&mut lives));
        let believed = believed(&hook);
        let is_known = |(number, life): (usize, &Life)| {
            let word = believed.get(&number.to_string()).map_or("resolved", String::as_str);
            word == if life.fires() { "firing" } else { "resolved" }
        };
        lives.iter().enumerate().all(is_known).then_some(())
    });
}

#[test]
fn the_wall_remembers_a_heartbeat_that_has_run_out_until_it_is_resolved() {
    let hook = Hook::start();
    let dir = dir_with(&configuration(&hook));
    let server = Server::start(dir.path(), FORGETS_AT_ONCE);
    let since = Utc::now();
    let ends = |end| json!([{"labels": {"alertname": "Watchdog"}, "startsAt": since, "endsAt": end}]);
    let is_warning = || server.text("/alerts?wall=1").contains("Watchdog has run out");

    server.post_alerts(&ends(since + TimeDelta::seconds(1)));
    wait_for("it runs out", LIMIT, || is_warning().then_some(()));
    pass(3 * FORGOTTEN);
    assert!(is_warning());

    server.post_alerts(&ends(Utc::now()));
    assert!(!is_warning());
}
