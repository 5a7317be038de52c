//! Tests of the outputs, and of the events' JSON against what Alertmanager wrote for the same events.

use std::{
    path::PathBuf,
    sync::{Arc, atomic::AtomicUsize},
    time::Duration,
};

use serde_json::{Value, json};

use super::{
    schema::{Encoding, Schema},
    *,
};
use crate::{
    alert::{
        Alert, Labels,
        matcher::{MatchOp, Matcher, Matchers, ParseMode, parse_matchers},
    },
    base::clock::Time,
    config::{
        InhibitRule,
        model::{EventBatch, EventFileOutput, EventWebhookOutput},
    },
    net::{
        http_client::tests::support::{self, Answer, Server},
        settings::Secret,
    },
    state::silence::Silence,
};

fn time(text: &str) -> Time {
    text.parse().unwrap()
}

fn alert(ends_at: Option<&str>) -> Alert {
    Alert {
        labels: [("alertname", "A"), ("team", "a")].into_iter().collect(),
        annotations: [("summary", "s <x>")].into_iter().collect(),
        generator_url: "http://p".into(),
        starts_at: time("2026-11-24T13:07:55.725248373Z"),
        ends_at: ends_at.map(time),
        updated_at: time("2026-11-24T13:07:55.725248373Z"),
        timeout: false,
        firing_number: 1,
        accepted_at: time("2026-11-24T13:07:55.725248373Z"),
        explicit: false,
        zones: Default::default(),
        bounds: None,
    }
}

fn group() -> Arc<Group> {
    Arc::new(Group {
        key: "{}/{team=\"a\"}:{alertname=\"A\"}".into(),
        labels: [("alertname", "A")].into_iter().collect(),
        receiver: "hook".into(),
    })
}

fn matchers(text: &str) -> Matchers {
    Matchers::new(parse_matchers(ParseMode::Utf8, text).unwrap())
}

fn silence() -> Silence {
    Silence::with_matchers(
        "87d70261-681f-4228-914e-8be8f3ab81f7",
        vec![Matcher::new(MatchOp::Equal, "alertname", "Q").unwrap()],
        time("2026-11-24T13:07:55.764116364Z"),
        time("2027-01-01T00:00:00Z"),
        time("2026-11-24T13:07:55.764116Z"),
    )
}

fn record(event: Event) -> Record {
    Record { event, at: time("2026-11-24T13:07:57Z"), position: 0 }
}

/// Returns the JSON of the field `data` for `event`, in the schema of Alertmanager 0.34.
fn data(event: &Event) -> String {
    let line = record(event.clone()).encode("vm", Schema::V1, Encoding::Json);
    let line = String::from_utf8(line).unwrap();
    let head = "{\"@timestamp\":\"2026-11-24T13:07:57Z\",\"instance\":\"vm\",\"data\":";
    line.strip_circumfix(head, '}').unwrap_or_else(|| panic!("{line}")).to_owned()
}

#[test]
fn alerts_and_silences_are_written_as_by_alertmanager() {
    let details = r#"{"fingerprint":"11583389509607969619","name":"A","labels":{"labels":[{"key":"alertname","value":"A"},{"key":"team","value":"a"}]},"annotations":{"labels":[{"key":"summary","value":"s <x>"}]},"startsAt":"2026-11-24T13:07:55.725248373Z","endsAt":"2026-11-24T13:12:55.725248373Z"}"#;
    let info = r#""groupKey":"{}/{team=\"a\"}:{alertname=\"A\"}","groupLabels":{"labels":[{"key":"alertname","value":"A"}]},"groupId":"7ea14f7fb13028817050f14fe2ba1ef6a1b13b55ec4c4db17cafa62cf4525425","receiverName":"hook""#;
    let firing = alert(Some("2026-11-24T13:12:55.725248373Z"));
    let grouped =
        format!(r#"{{"alert":{{"hash":"17903433668815329364","details":{details}}},"groupInfo":{{{info}}}}}"#);

    assert_eq!(data(&Event::AlertCreated(firing.clone())), format!(r#"{{"alertCreated":{{"alert":{details}}}}}"#));
    let event = Event::AlertGrouped { alert: firing, group: group() };
    assert_eq!(data(&event), format!(r#"{{"alertGrouped":{grouped}}}"#));

    let over = alert(Some("2026-11-24T13:07:56Z"));
    let event = Event::AlertResolved { alert: over, group: group() };
    let resolved = grouped
        .replace(r#""endsAt":"2026-11-24T13:12:55.725248373Z""#, r#""endsAt":"2026-11-24T13:07:56Z","resolved":true"#);
    assert_eq!(data(&event), format!(r#"{{"alertResolved":{resolved}}}"#));

    let silence_json = r#"{"id":"87d70261-681f-4228-914e-8be8f3ab81f7","matchers":[{"type":"TYPE_EQUAL","name":"alertname","pattern":"Q","rendered":"alertname=\"Q\""}],"startsAt":"2026-11-24T13:07:55.764116364Z","endsAt":"2027-01-01T00:00:00Z","updatedAt":"2026-11-24T13:07:55.764116Z","createdBy":"me","comment":"c","matcherSets":[{"matchers":[{"type":"TYPE_EQUAL","name":"alertname","pattern":"Q","rendered":"alertname=\"Q\""}]}]}"#;
    assert_eq!(
        data(&Event::SilenceCreated(silence())),
        format!(r#"{{"silenceCreated":{{"silence":{silence_json}}}}}"#)
    );
    assert_eq!(
        data(&Event::SilenceUpdated(silence())),
        format!(r#"{{"silenceUpdated":{{"silence":{silence_json}}}}}"#)
    );

    let labels: Labels = [("alertname", "Q")].into_iter().collect();
    let event = Event::SilenceMutedAlert { silence: Arc::new(silence()), alert: labels.fingerprint(), labels };
    let muted =
        r#""mutedAlert":{"labels":{"labels":[{"key":"alertname","value":"Q"}]},"fingerprint":"15172890767718971831"}"#;
    assert_eq!(data(&event), format!(r#"{{"silenceMutedAlert":{{"silence":{silence_json},{muted}}}}}"#));
}

#[test]
fn inhibitions_notifications_startup_and_shutdown_are_written_as_by_alertmanager() {
    let rule = InhibitRule {
        name: String::new(),
        source: matchers("kind=host"),
        target: matchers("kind=~\"vm|x\""),
        equal: vec!["rack".to_owned()],
    };
    let labels: Labels = [("alertname", "Vm"), ("kind", "vm"), ("rack", "1")].into_iter().collect();
    let source = [("alertname", "Host"), ("kind", "host"), ("rack", "1")].into_iter().collect::<Labels>().fingerprint();
    let event = Event::InhibitionMutedAlert { rule: Arc::new(rule), alert: labels.fingerprint(), labels, source };
    assert_eq!(
        data(&event),
        r#"{"inhibitionMutedAlert":{"inhibitRules":[{"sourceMatchers":[{"type":"TYPE_EQUAL","name":"kind","pattern":"host","rendered":"kind=\"host\""}],"targetMatchers":[{"type":"TYPE_REGEXP","name":"kind","pattern":"vm|x","rendered":"kind=~\"vm|x\""}],"equalLabels":["rack"]}],"mutedAlert":{"labels":{"labels":[{"key":"alertname","value":"Vm"},{"key":"kind","value":"vm"},{"key":"rack","value":"1"}]},"fingerprint":"9821379043757126760"},"inhibitingFingerprints":["5288437431493462260"]}}"#
    );

    let sent = alert(None);
    let hash = crate::state::nflog::AlertHash::of(&sent.labels);
    let notification = Notification {
        group: group(),
        matchers: matchers("team=a").iter().cloned().collect(),
        group_uuid: "eeb39805-b6ed-4746-82ff-8e7fffb5a499".to_owned(),
        alerts: vec![sent],
        firing: vec![hash],
        resolved: vec![],
        muted: vec![],
        repeat_interval: Duration::from_secs(14_400),
        reason: Reason::FirstNotification,
        flush: 1,
        integration: ("webhook", 0),
    };
    assert_eq!(
        data(&Event::Notification(Box::new(notification))),
        r#"{"notification":{"alerts":[{"hash":"17903433668815329364","details":{"fingerprint":"11583389509607969619","name":"A","labels":{"labels":[{"key":"alertname","value":"A"},{"key":"team","value":"a"}]},"annotations":{"labels":[{"key":"summary","value":"s <x>"}]},"startsAt":"2026-11-24T13:07:55.725248373Z","endsAt":"0001-01-01T00:00:00Z"}}],"firingAlerts":[{"hash":"17903433668815329364"}],"groupInfo":{"groupKey":"{}/{team=\"a\"}:{alertname=\"A\"}","groupLabels":{"labels":[{"key":"alertname","value":"A"}]},"groupId":"7ea14f7fb13028817050f14fe2ba1ef6a1b13b55ec4c4db17cafa62cf4525425","receiverName":"hook","matchers":[{"type":"TYPE_EQUAL","name":"team","pattern":"a","rendered":"team=\"a\""}],"groupUuid":"eeb39805-b6ed-4746-82ff-8e7fffb5a499"},"repeatInterval":"14400s","reason":"NOTIFY_REASON_FIRST_NOTIFICATION","flushId":"1","integration":{"name":"webhook"}}}"#
    );

    let startup = Event::Startup { version: "0.34.0", build_context: "(x)".to_owned() };
    assert_eq!(data(&startup), r#"{"alertmanagerStartupEvent":{"version":"0.34.0","buildContext":"(x)"}}"#);
    assert_eq!(data(&Event::Shutdown), r#"{"alertmanagerShutdownEvent":{}}"#);

    let line = Record { event: Event::Shutdown, at: time("2026-11-24T13:07:57.5Z"), position: 2 }.encode(
        "",
        Schema::V1,
        Encoding::Json,
    );
    assert_eq!(
        String::from_utf8(line).unwrap(),
        r#"{"@timestamp":"2026-11-24T13:07:57.500Z","data":{"alertmanagerShutdownEvent":{}},"clusterPosition":2}"#
    );
}

fn data_v2(event: Event) -> Value {
    serde_json::from_slice::<Value>(&record(event).encode("vm", Schema::V2, Encoding::Json)).unwrap()["data"].take()
}

#[test]
fn the_new_schema_has_maps_fingerprints_and_the_details_of_muted_alerts() {
    let sent = alert(None);
    let muted =
        Alert { labels: Labels::from_pairs([("alertname", "Q")]), annotations: Labels::default(), ..alert(None) };
    let data = data_v2(Event::Notification(Box::new(Notification {
        group: group(),
        matchers: vec![],
        group_uuid: String::new(),
        firing: vec![crate::state::nflog::AlertHash::of(&sent.labels)],
        alerts: vec![sent],
        resolved: vec![],
        muted: vec![muted],
        repeat_interval: Duration::from_secs(60),
        reason: Reason::Repeat,
        flush: 2,
        integration: ("slack", 1),
    })));

    let data = &data["notification"];
    let sent = "11583389509607969619";
    let muted = "15172890767718971831";
    assert_eq!(data["alerts"][0]["details"]["annotations"], json!({"summary": "s <x>"}));
    let details = json!({
        "fingerprint": muted, "name": "Q", "labels": {"alertname": "Q"},
        "startsAt": "2026-11-24T13:07:55.725248373Z", "endsAt": "0001-01-01T00:00:00Z",
    });
    assert_eq!(data["alerts"][1], json!({"fingerprint": muted, "details": details}));
    assert_eq!(data["firingAlerts"], json!([{"fingerprint": sent}]));
    assert_eq!(data["mutedAlerts"], json!([{"fingerprint": muted}]));
    assert_eq!(data["groupInfo"]["groupLabels"], json!({"alertname": "A"}));

    let annotations =
        |silence| data_v2(Event::SilenceCreated(silence))["silenceCreated"]["silence"]["annotations"].take();
    let mut annotated = silence();
    annotated.annotations.insert("ticket".into(), "7".into());
    assert_eq!((annotations(silence()), annotations(annotated)), (Value::Null, json!({"ticket": "7"})));
}

#[test]
fn protobuf_has_the_field_numbers_of_each_schema() {
    let nested = |number: u8, body: &[u8]| [&[(number << 3) | 2, body.len() as u8], body].concat();
    let rule =
        InhibitRule { name: "r".into(), source: matchers("{}"), target: matchers("{}"), equal: vec!["e".into()] };
    let alert = crate::alert::Fingerprint(5);
    let source = crate::alert::Fingerprint(6);
    let labels = Labels::from_pairs([("k", "v")]);
    let event = Event::InhibitionMutedAlert { rule: Arc::new(rule), alert, labels, source };
    let record = Record { event, at: time("1970-01-01T00:00:09.000000003Z"), position: 2 };

    let pair = [nested(1, b"k"), nested(2, b"v")].concat();
    for (schema, labels) in [(Schema::V1, nested(1, &nested(1, &pair))), (Schema::V2, nested(1, &pair))] {
        let rule = nested(1, &[nested(3, b"e"), nested(4, b"r")].concat());
        let event = [rule, nested(2, &[labels, vec![0x10, 5]].concat()), nested(3, &[6])].concat();
        let expected =
            [nested(1, &[0x08, 9, 0x10, 3]), nested(2, b"vm"), nested(3, &nested(10, &event)), vec![0x20, 2]];
        assert_eq!(record.encode("vm", schema, Encoding::Protobuf), expected.concat());
    }
}

fn load(section: &str, directory: &std::path::Path) -> Result<crate::config::Loaded, String> {
    let text = format!("route: {{receiver: r}}\nreceivers: [{{name: r}}]\nevent_recorder: {{{section}}}");
    let options = crate::config::LoadOptions::default();
    crate::config::parse(&text, directory, &options).map_err(|error| error.to_string())
}

#[test]
fn names_are_optional_may_be_any_text_and_are_unique_within_their_kind() {
    let load = |section: &str| load(section, ".".as_ref()).map(drop);
    assert_eq!(load("stdout_outputs: [{}, null, {name: a-1_.B}], file_outputs: [{name: a-1_.B, path: p}]"), Ok(()));
    assert!(load("stdout_outputs: [{name: a}, {name: a}]").unwrap_err().contains("is not unique"));

    for section in [
        "webhook_outputs: [{name: 'audit log', url: 'http://h'}]",
        "kafka_outputs: [{name: 'a:\"é\"/b', brokers: [b], topic: t}]",
        &format!("file_outputs: [{{name: {}, path: p}}]", "a".repeat(300)),
    ] {
        assert_eq!(load(section), Ok(()), "{section}");
    }
}

#[tokio::test]
async fn the_name_of_an_output_selects_its_schema_and_its_label() {
    let directory = tempfile::tempdir().unwrap();
    let loaded = load("file_outputs: [{path: old}, {name: audit, path: new}]", directory.path()).unwrap();
    let (events, metrics) = recorder();

    events.begin(loaded.config.event_recorder.as_ref(), &support::options()).await;
    events.record(|| Event::AlertCreated(alert(None)));
    events.close(Duration::from_secs(5)).await;

    let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap();
    assert!(read("old").contains(r#""labels":{"labels":[{"key":"alertname","value":"A"},"#));
    assert!(read("new").contains(r#""labels":{"alertname":"A","team":"a"}"#));
    assert_eq!(metrics.recorded.with_label_values(&["alert_created", "file:audit", "success"]).get(), 1);
}

fn recorder() -> (Events, EventMetrics) {
    let metrics = EventMetrics::new(&Registry::new());
    (Events::start("vm", &Clock::system(), metrics.clone()), metrics)
}

fn files(paths: &[PathBuf]) -> EventRecorderConfig {
    let files = paths.iter().map(|path| EventFileOutput { name: String::new(), path: path.clone() }).collect();
    EventRecorderConfig { files, ..EventRecorderConfig::default() }
}

#[tokio::test]
async fn a_reload_replaces_outputs_and_without_any_no_event_is_created() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let read = |name: &str| std::fs::read_to_string(path(name)).unwrap().lines().count();
    let (events, metrics) = recorder();
    let options = support::options();

    events.record(|| unreachable!("there are no outputs"));
    assert!(!events.is_recording());

    events.begin(Some(&files(&[path("a"), "/nowhere/b".into()])), &options).await;
    events.record(|| Event::Shutdown);
    events.record(|| Event::Shutdown);

    events.apply(Some(&files(&[path("c")])), &options).await.unwrap();
    events.record(|| Event::Shutdown);

    let refused = events.apply(Some(&files(&[path("d"), "/nowhere/b".into()])), &options).await.unwrap_err();
    assert!(refused.to_string().starts_with("file /nowhere/b: "), "{refused}");
    events.record(|| Event::Shutdown);

    events.close(Duration::from_secs(5)).await;
    assert_eq!((read("a"), read("c")), (2, 2));
    let name = format!("file:{}", path("c").display());
    let labels = ["alertmanager_shutdown_event", &name, "success"];
    assert_eq!(metrics.recorded.with_label_values(&labels).get(), 2);
    assert!(!events.is_recording());
}

fn webhook(url: &str, batch: Option<EventBatch>) -> EventRecorderConfig {
    let webhook = EventWebhookOutput {
        name: String::new(),
        url: Secret(url.into()),
        http: support::plain(),
        timeout: Duration::from_secs(5),
        workers: 1,
        max_retries: 3,
        retry_backoff: Duration::from_millis(10),
        batch,
    };
    EventRecorderConfig { webhooks: vec![webhook], ..EventRecorderConfig::default() }
}

#[tokio::test]
async fn a_webhook_is_retried_and_gets_single_events_or_an_array() {
    let asked = AtomicUsize::new(0);
    let server = Server::start(move |_| match asked.fetch_add(1, Ordering::Relaxed) {
        0 => Answer::status(503),
        _ => Answer::ok(),
    });
    let server = server.await;

    let (events, _) = recorder();
    events.begin(Some(&webhook(&server.url("/?token=hidden"), None)), &support::options()).await;
    events.record(|| Event::Shutdown);
    events.record(|| Event::Shutdown);
    events.close(Duration::from_secs(5)).await;

    let bodies: Vec<serde_json::Value> =
        server.seen().iter().map(|request| serde_json::from_str(&request.body).unwrap()).collect();
    assert_eq!(bodies.len(), 3, "one of them was refused");
    assert_eq!(bodies[0], bodies[1]);
    assert!(bodies.iter().all(|body| body["data"]["alertmanagerShutdownEvent"].is_object()));

    let server = Server::start(|_| Answer::ok()).await;
    let (events, _) = recorder();
    let batch = EventBatch { max_events: 100, max_bytes: 1 << 20, flush_interval: Duration::from_secs(60) };
    events.begin(Some(&webhook(&server.url("/"), Some(batch))), &support::options()).await;
    events.record(|| Event::Shutdown);
    events.record(|| Event::Shutdown);
    events.close(Duration::from_secs(5)).await;

    let requests = server.seen();
    let body: serde_json::Value = serde_json::from_str(&requests[0].body).unwrap();
    assert_eq!((requests.len(), body.as_array().map(Vec::len)), (1, Some(2)));
}
