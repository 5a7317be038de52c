//! What the pages say about an alert's receivers is complete and comes true. Needs no browser.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use crate::support::{Server, dir_with, hook::Hook, wait_for};

const LIMIT: Duration = Duration::from_secs(20);

fn config(pager: &Hook, mail: &Hook) -> String {
    format!(
        "
route:
  receiver: blackhole
  group_wait: 0s
  repeat_interval: 4h
  routes:
    - {{receiver: pager, group_interval: 1h, continue: true}}
    - {{receiver: mail, group_interval: 1s, continue: true}}
    - {{receiver: blackhole}}
receivers:
  - {{name: pager, webhook_configs: [{{url: '{}'}}]}}
  - {{name: mail, webhook_configs: [{{url: '{}'}}]}}
  - {{name: blackhole}}
",
        pager.url(),
        mail.url()
    )
}

/// Posts an alert and returns its fingerprint.
fn fire(server: &Server) -> String {
    server.post_alerts(&json!([{"labels": {"alertname": "DiskFull"}}]));
    server.get("/api/v2/alerts")[0]["fingerprint"].as_str().unwrap().to_owned()
}

/// Waits until the page's text, without tags, contains `text`. Returns the HTML.
fn see(server: &Server, path: &str, text: &str) -> String {
    wait_for(&format!("{text:?} on {path}"), LIMIT, || {
        Some(server.text(path)).filter(|html| without_tags(html).contains(text))
    })
}

fn without_tags(html: &str) -> String {
    html.split('<').filter_map(|part| part.rsplit('>').next()).collect()
}

/// The verdict gives one time for both, or one for each.
fn see_both_notified(server: &Server, path: &str) {
    wait_for("both receivers in the verdict", LIMIT, || {
        let page = without_tags(&server.text(path));
        let sentence = page.split_once("Notified at ")?.1.split_once('.')?.0;
        (sentence.contains("pager") && sentence.contains("mail")).then_some(())
    });
}

/// Checks the time that follows `html`.
fn assert_in_four_hours(page: &str, html: &str) {
    let at = page.split(&format!("{html}<time datetime=\"")).nth(1).unwrap().split('"').next().unwrap();
    let minutes = (at.parse::<DateTime<Utc>>().unwrap() - Utc::now()).num_minutes();
    assert!((238..=240).contains(&minutes), "{minutes}");
}

#[test]
fn all_receivers_of_an_alert_are_named() {
    // 401 is not retried before the next flush.
    [500, 401].into_iter().for_each(names_all_receivers);
}

fn names_all_receivers(status_of_mail: u16) {
    let (pager, mail) = (Hook::start(), Hook::start());
    mail.answer(status_of_mail);
    let dir = dir_with(&config(&pager, &mail));
    let server = Server::start(dir.path(), &[]);
    let alert = fire(&server);
    see(&server, &format!("/why/{alert}"), ": pager. Not delivered to mail.");
    see(&server, &format!("/silences/new?from={alert}"), "No longer notified: pager, mail.");
    see(&server, &format!("/silences/new?from={alert}"), "but currently fails");
    see(&server, "/alerts?view=flat", "pager  notified");
    assert!(!see(&server, "/alerts?view=flat", "mail  not delivered").contains("notifies nobody"));
    server.post_alerts(&json!([{"labels": {"alertname": "DiskFull"}, "endsAt": Utc::now().to_rfc3339()}]));
    see(&server, &format!("/why/{alert}"), "mail webhook: not delivered");
    see(&server, &format!("/why/{alert}"), "pager webhook: notified");
}

#[test]
fn an_undelivered_alert_waits_after_a_restart_and_no_receiver_is_said_to_fail() {
    let (pager, mail) = (Hook::start(), Hook::start());
    mail.answer(500);
    let dir = dir_with(&config(&pager, &mail));
    let server = Server::start(dir.path(), &[]);
    // An alert without an end would wait only for seconds.
    let ends_at = (Utc::now() + TimeDelta::minutes(10)).to_rfc3339();
    server.post_alerts(&json!([{"labels": {"alertname": "DiskFull"}, "endsAt": ends_at}]));
    let why = format!("/why/{}", server.get("/api/v2/alerts")[0]["fingerprint"].as_str().unwrap());
    see(&server, &why, ": pager. Not delivered to mail.");
    server.stop();

    let server = Server::start(dir.path(), &[]);
    see(&server, "/alerts", "1 alert is waiting after a restart, and not yet sent to mail.");
    see(&server, "/alerts", "mail  waiting after a restart");
    see(&server, &why, "for it to be posted again");
    let failures = ["receiver fails", "Not delivered to 1", "Not delivered to mail.", "not delivered since"];
    for path in ["/alerts", "/cluster", "/routes", "/status", "/report", &why] {
        let page = without_tags(&server.text(path));
        assert!(failures.iter().all(|words| !page.contains(words)), "{path}: {page}");
    }

    mail.answer(200);
    fire(&server);
    see_both_notified(&server, &why);
    assert!(!server.text("/alerts").contains("after a restart"));
}

#[test]
fn a_request_that_hangs_is_a_failure_once_it_is_reported_as_undelivered() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let dir = dir_with(&format!(
        "
route: {{receiver: nobody, group_wait: 0s, routes: [{{matchers: [alertname=DiskFull], receiver: pager}}]}}
receivers: [{{name: nobody}}, {{name: pager, webhook_configs: [{{url: 'http://{}/'}}]}}]",
        silent.local_addr().unwrap()
    ));
    let server = Server::start(dir.path(), &[]);
    fire(&server);
    assert!(!see(&server, "/alerts", "sending now").contains("receiver fails"));

    // The node itself would raise it only after a minute.
    let labels = json!({"alertname": "NotificationUndelivered", "receiver": "pager", "integration": "webhook"});
    server.post_alerts(&json!([{"labels": labels, "annotations": {"cause": "webhook[0]: no answer in 1m"}}]));
    see(&server, "/alerts", "Not delivered to 1 receiver");
    see(&server, "/alerts", "webhook: no answer in 1m");
    see(&server, "/cluster", "Notifications to 1 receiver fail");
    assert!(server.text("/status").contains(">failing<"));
}

#[test]
fn a_slow_integration_is_not_blamed_for_the_failure_of_another_of_its_kind() {
    let (silent, hook) = (std::net::TcpListener::bind("127.0.0.1:0").unwrap(), Hook::start());
    let dir = dir_with(&format!(
        "
route: {{receiver: nobody, group_wait: 0s, routes: [{{matchers: [alertname=DiskFull], receiver: pager}}]}}
receivers: [{{name: nobody}}, {{name: pager, webhook_configs: [{{url: 'http://{}/'}}, {{url: '{}'}}]}}]",
        silent.local_addr().unwrap(),
        hook.url()
    ));
    let server = Server::start(dir.path(), &[]);
    fire(&server);
    hook.wait("the message", |received| (received.len() == 1).then_some(()));

    let labels = json!({"alertname": "NotificationUndelivered", "receiver": "pager", "integration": "webhook"});
    server.post_alerts(&json!([{"labels": labels, "annotations": {"cause": "webhook[1]: answered 500"}}]));
    let page = see(&server, "/alerts", "NotificationUndelivered");
    assert!(!page.contains("Not delivered to 1 receiver"), "{page}");
}

#[test]
fn an_alert_that_fires_again_is_not_shown_as_notified() {
    let (pager, mail) = (Hook::start(), Hook::start());
    let dir = dir_with(&config(&pager, &mail));
    let server = Server::start(dir.path(), &[]);
    let why = format!("/why/{}", fire(&server));
    see_both_notified(&server, &why);
    server.post_alerts(&json!([{"labels": {"alertname": "DiskFull"}, "endsAt": Utc::now().to_rfc3339()}]));
    mail.wait("the resolution", |received| (received.len() == 2).then_some(()));
    mail.answer(500);
    fire(&server);
    see(&server, &why, ": pager. Not delivered to mail.");
}

#[test]
fn an_alert_whose_group_still_waits_has_fired_once() {
    let dir = dir_with("{route: {receiver: r, group_wait: 1h}, receivers: [{name: r}]}");
    let server = Server::start(dir.path(), &[]);
    see(&server, &format!("/why/{}", fire(&server)), "Fired once since");
}

#[test]
fn the_end_of_a_silence_notifies_as_predicted() {
    let (pager, mail) = (Hook::start(), Hook::start());
    let dir = dir_with(&config(&pager, &mail));
    let server = Server::start(dir.path(), &[]);
    let alert = fire(&server);
    see_both_notified(&server, &format!("/why/{alert}"));
    let page = see(&server, &format!("/why/{alert}"), "pager (already notified)");
    assert_in_four_hours(&page, "gets a repeat at ");
    // Only a silence of at least `group_interval` causes a notification at its end.
    let repeat = "pager (already notified) gets a repeat at";
    see(&server, &format!("/silences/new?from={alert}&for=30m"), repeat);
    see(&server, &format!("/silences/new?from={alert}&for=2h"), "pager is notified at");

    let silence = json!({"matchers": [{"name": "alertname", "value": "DiskFull", "isRegex": false}],
        "createdBy": "mira", "comment": "x", "startsAt": Utc::now().to_rfc3339(),
        "endsAt": (Utc::now() + TimeDelta::seconds(5)).to_rfc3339()});
    let created: Value = serde_json::from_str(&server.post("/api/v2/silences", &silence).unwrap().1).unwrap();
    let id = created["silenceID"].as_str().unwrap();
    let path = format!("/silences/{id}");
    see(&server, &format!("/why/{alert}"), repeat);
    let page = see(&server, &format!("{path}/expire"), "mail is notified at");
    assert_in_four_hours(&page, "gets a repeat at ");
    assert_in_four_hours(&see(&server, "/silences", "mail is notified at"), "gets a repeat at ");

    mail.wait("mail is notified again", |received| (received.len() == 2).then_some(()));
    see(&server, &format!("{path}?done=expired&id={id}"), repeat);
    assert_eq!(pager.wait("the pager's notifications", |received| Some(received.len())), 1);
}

#[test]
fn a_failure_that_was_reported_as_undelivered_outlasts_a_restart() {
    let (pager, mail) = (Hook::start(), Hook::start());
    mail.answer(500);
    let dir = dir_with(&config(&pager, &mail));
    let server = Server::start(dir.path(), &[]);

    let ends_at = (Utc::now() + TimeDelta::minutes(10)).to_rfc3339();
    let alarm = json!({"alertname": "NotificationUndelivered", "receiver": "mail", "integration": "webhook"});
    server.post_alerts(&json!([
        {"labels": {"alertname": "DiskFull"}, "endsAt": ends_at},
        {"labels": alarm, "annotations": {"cause": "webhook[0]: answered 500"}, "endsAt": ends_at},
    ]));
    see(&server, "/alerts", "Not delivered to 1 receiver");
    server.stop();

    see(&Server::start(dir.path(), &[]), "/alerts", "Not delivered to 1 receiver");
}
