//! Times at the edges of the calendar keep their value, such as a silence until 9999-12-31.
//!
//! Alertmanager takes, refuses and renders the same values. Not every library for times can hold them
//! (docs/developing/dependencies.md).

use std::{fs, process::Command, time::Duration};

use serde_json::{Value, json};

use crate::support::{
    Server,
    cluster::{LocalCluster, Node},
    dir_with,
    hook::Hook,
    http, wait_for,
};

const LIMIT: Duration = Duration::from_secs(60);
const SILENT: &str = "route: {receiver: r}\nreceivers: [{name: r}]";
const PAST: &str = "2024-01-01T00:00:00Z";
const FUTURE: &str = "2099-01-01T00:00:00Z";
/// Go's zero time, which stands for a missing one.
const ZERO: &str = "0001-01-01T00:00:00Z";

/// Starts of alerts: as posted, as the API shows them, and as a webhook gets them.
const STARTS: [(&str, &str, &str); 9] = [
    ("0001-01-01T00:00:00.000000001Z", "0001-01-01T00:00:00.000Z", "0001-01-01T00:00:00.000000001Z"),
    ("0000-01-01T00:00:00Z", "0000-01-01T00:00:00.000Z", "0000-01-01T00:00:00Z"),
    ("1600-02-29T12:00:00.000001Z", "1600-02-29T12:00:00.000Z", "1600-02-29T12:00:00.000001Z"),
    ("1969-12-31T23:59:59.25Z", "1969-12-31T23:59:59.250Z", "1969-12-31T23:59:59.25Z"),
    ("1970-01-01T00:00:00Z", "1970-01-01T00:00:00.000Z", "1970-01-01T00:00:00Z"),
    ("2024-05-06T07:08:09.1239999999Z", "2024-05-06T07:08:09.123Z", "2024-05-06T07:08:09.123999999Z"),
    ("2024-05-06T07:08:09.120+05:45", "2024-05-06T01:23:09.120Z", "2024-05-06T07:08:09.12+05:45"),
    ("2024-05-06T07:08:09", "2024-05-06T07:08:09.000Z", "2024-05-06T07:08:09Z"),
    ("2024-05-06", "2024-05-06T00:00:00.000Z", "2024-05-06T00:00:00Z"),
];

/// Ends of alerts and silences: as posted, and how the API's text begins.
const ENDS: [(&str, &str); 5] = [
    ("9999-12-31T23:59:59Z", "9999-12-31T23:59:59.000Z"),
    ("9999-12-31T23:59:59+01:00", "9999-12-31T22:59:59.000Z"),
    // In UTC this is in the year 10000, which clients cannot read.
    ("9999-12-31T23:59:59-08:00", "9999-"),
    ("9999-12-30T22:00:01Z", "9999-12-30T22:00:01.000Z"),
    // The first second whose nanoseconds since 1970 do not fit into an `i64`.
    ("2262-04-11T23:47:17Z", "2262-04-11T23:47:17.000Z"),
];

/// Expressions and their results, for an alert that began 750 ms before 1970 and still fires.
const EXPRESSIONS: [(&str, &str); 17] = [
    (".StartsAt", "1969-12-31 23:59:59.25 +0000 UTC"),
    (".StartsAt.Unix", "-1"),
    (".StartsAt.UnixMilli", "-750"),
    (".StartsAt.Nanosecond", "250000000"),
    (".StartsAt.Truncate 1000000000", "1969-12-31 23:59:59 +0000 UTC"),
    (".StartsAt.AddDate 8030 0 0", "9999-12-31 23:59:59.25 +0000 UTC"),
    (".StartsAt.AddDate 9000 0 0", "10969-12-31 23:59:59.25 +0000 UTC"),
    (".StartsAt.AddDate 0 2 0", "1970-03-03 23:59:59.25 +0000 UTC"),
    (r#"tz "Europe/Berlin" (.StartsAt.AddDate 8030 0 0)"#, "10000-01-01 00:59:59.25 +0100 CET"),
    (".EndsAt", "0001-01-01 00:00:00 +0000 UTC"),
    (".EndsAt.IsZero", "true"),
    (".EndsAt.Unix", "-62135596800"),
    (".EndsAt.UnixNano", "-6795364578871345152"),
    (".EndsAt.Sub .StartsAt", "-2562047h47m16.854775808s"),
    ("since .EndsAt", "2562047h47m16.854775807s"),
    (r#"tz "Europe/Berlin" .EndsAt"#, "0001-01-01 00:53:28 +0053 LMT"),
    (r#"tz "America/New_York" .EndsAt"#, "0000-12-31 19:03:58 -0456 LMT"),
];

fn alert(name: &str, start: &str, end: &str) -> Value {
    json!({"labels": {"alertname": name}, "startsAt": start, "endsAt": end})
}

/// An alert for each of `STARTS` and `ENDS`, which has that time as its name.
fn alerts() -> Value {
    let starts = STARTS.map(|(start, ..)| alert(start, start, FUTURE));
    let ends = ENDS.map(|(end, _)| alert(end, PAST, end));
    starts.into_iter().chain(ends).collect()
}

/// A silence until `end`, for the alert of that name. Its comment is `end` too.
fn silence(end: &str) -> Value {
    json!({
        "matchers": [{"name": "alertname", "value": end, "isRegex": false}],
        "startsAt": PAST, "endsAt": end, "createdBy": "ana", "comment": end,
    })
}

/// The item of `list` that has `text` at `pointer`.
fn find<'a>(list: &'a Value, pointer: &str, text: &str) -> Option<&'a Value> {
    list.as_array()?.iter().find(|item| item.pointer(pointer).and_then(Value::as_str) == Some(text))
}

fn assert_end(item: &Value, shown: &str) {
    assert!(item["endsAt"].as_str().unwrap().starts_with(shown), "{shown}: {item}");
}

/// Waits until `node` has all alerts and silences, and checks their times.
fn assert_times(node: &Node) {
    let list = |path: &str, length: usize| {
        wait_for(path, LIMIT, || node.get(path).filter(|items| items.as_array().unwrap().len() == length))
    };
    let silences = list("/api/v2/silences", ENDS.len());
    let alerts = list("/api/v2/alerts", STARTS.len() + ENDS.len());
    let muted = list("/api/v2/alerts?active=false", ENDS.len());

    for (posted, shown, _) in STARTS {
        assert_eq!(find(&alerts, "/labels/alertname", posted).unwrap()["startsAt"], shown);
    }
    for (posted, shown) in ENDS {
        assert_end(find(&muted, "/labels/alertname", posted).unwrap(), shown);
        assert_end(find(&silences, "/comment", posted).unwrap(), shown);
    }
}

fn webhook_config(hook: &Hook) -> String {
    let config = json!({
        "route": {"receiver": "r", "group_by": ["alertname"], "group_wait": "100ms", "group_interval": "1s"},
        "receivers": [{"name": "r", "webhook_configs": [{"url": hook.url()}]}],
    });
    config.to_string()
}

/// Waits for a notification with `status` of the alert `name`, and returns that alert.
fn notified(hook: &Hook, name: &str, status: &str) -> Value {
    hook.wait(&format!("{name} is notified as {status}"), |all| {
        let mut with_status = all.iter().filter(|notification| notification.status() == status);
        with_status.find_map(|notification| find(&notification.json["alerts"], "/labels/alertname", name)).cloned()
    })
}

#[test]
#[ignore = "long tier"]
fn the_times_reach_a_peer_and_survive_a_restart() {
    let cluster = LocalCluster::new(2, SILENT, &[]);
    cluster.start();
    let (first, second) = (&cluster.nodes[0], &cluster.nodes[1]);

    for (end, _) in ENDS {
        assert!(first.post_silence(&silence(end)).is_some(), "{end}");
    }
    assert!(first.post_alerts(&alerts()));
    assert_times(first);
    assert_times(second);

    assert_eq!((second.stop(), first.stop()), (Some(0), Some(0)));
    first.start();
    assert_times(first);

    fs::remove_dir_all(second.dir.join("data")).unwrap();
    second.start();
    assert_times(second);
}

#[test]
fn a_webhook_gets_each_start_as_posted_and_each_alert_can_be_resolved() {
    let hook = Hook::start();
    let dir = dir_with(&webhook_config(&hook));
    let server = Server::start(dir.path(), &[]);

    let mut posted = alerts();
    server.post_alerts(&posted);
    for (start, _, sent) in STARTS {
        assert_eq!(notified(&hook, start, "firing")["startsAt"], sent);
    }
    for (end, _) in ENDS {
        assert_eq!(notified(&hook, end, "firing")["endsAt"], ZERO);
    }

    for item in posted.as_array_mut().unwrap() {
        item["endsAt"] = json!("2025-01-01T00:00:00Z");
    }
    server.post_alerts(&posted);
    for (start, _, sent) in STARTS {
        assert_eq!(notified(&hook, start, "resolved")["startsAt"], sent);
    }
    for (end, _) in ENDS {
        assert_eq!(notified(&hook, end, "resolved")["startsAt"], PAST);
    }
}

/// Such an alert starts at its end, so `group_wait` is added to the largest times.
#[test]
fn an_alert_with_only_a_far_end_is_notified() {
    let hook = Hook::start();
    let dir = dir_with(&webhook_config(&hook));
    let server = Server::start(dir.path(), &[]);

    for (end, _) in ENDS {
        server.post_alerts(&json!([{"labels": {"alertname": end}, "endsAt": end}]));
        assert_eq!(notified(&hook, end, "firing")["endsAt"], ZERO);
    }
}

#[test]
fn times_that_go_refuses_are_refused() {
    let dir = dir_with(SILENT);
    let server = Server::start(dir.path(), &[]);

    for start in [
        "2016-12-31T23:59:60Z",
        "2024-05-06t07:08:09z",
        "20240506T070809Z",
        "2024-05-06T07:08:09+02",
        "2024-05-06T07:08:09+25:00",
        "2024-05-06T07:08:09Z[UTC]",
        "2023-02-29T00:00:00Z",
    ] {
        let (status, _) = server.post("/api/v2/alerts", &json!([alert("Bad", start, FUTURE)])).unwrap();
        assert_eq!(status, 400, "{start}");
    }
}

#[test]
fn the_pages_and_carillonctl_handle_silences_with_far_ends() {
    let dir = dir_with(SILENT);
    let server = Server::start(dir.path(), &[]);
    let status = |method: &str, path: &str| http::request(&server.address, method, path, None).unwrap().status;
    let ctl = |line: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_carillonctl"));
        command.env_clear().env("HOME", dir.path()).arg(format!("--alertmanager.url=http://{}", server.address));
        let output = command.args(line.split(' ')).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };

    for (end, _) in ENDS {
        assert_eq!(server.post("/api/v2/silences", &silence(end)).unwrap().0, 200, "{end}");
    }
    server.post_alerts(&alerts());
    for page in ["/alerts", "/alerts?silenced=true", "/silences"] {
        assert_eq!(status("GET", page), 200, "{page}");
    }

    let table = ctl("alert query");
    for (start, ..) in STARTS {
        assert!(table.contains(start), "{start}: {table}");
    }

    let silences: Value = serde_json::from_str(&ctl("silence query -o json")).unwrap();
    for (posted, shown) in ENDS {
        let listed = find(&silences, "/comment", posted).unwrap();
        assert_end(listed, shown);

        let id = listed["id"].as_str().unwrap();
        for page in ["", "/edit", "/edit?extend=2d"] {
            assert_eq!(status("GET", &format!("/silences/{id}{page}")), 200, "{posted}: {page}");
        }
        ctl(&format!("silence expire {id}"));
    }
    wait_for("no alert is silenced", LIMIT, || (server.get("/api/v2/alerts?active=false") == json!([])).then_some(()));
}

#[test]
fn templates_compute_as_go_does() {
    let hook = Hook::start();
    let fields = EXPRESSIONS.map(|(expression, _)| {
        let template = ["{{ range .Alerts }}{{ ", expression, " }}{{ end }}"].concat();
        json!({"title": expression, "value": template})
    });
    let slack = json!({"api_url": format!("http://{}/slack", hook.address), "channel": "times", "fields": fields});
    let config = json!({
        "route": {"receiver": "r", "group_wait": "0s"},
        "receivers": [{"name": "r", "slack_configs": [slack]}],
    });
    let dir = dir_with(&config.to_string());
    let server = Server::try_start_with_env(dir.path(), &[], &[("TZ", "UTC")]).unwrap();

    server.post_alerts(&json!([alert("Early", "1969-12-31T23:59:59.25Z", FUTURE)]));
    let message = hook.wait("the message arrives", |all| all.first().cloned());
    for (expression, result) in EXPRESSIONS {
        let field = find(&message.json["attachments"][0]["fields"], "/title", expression).unwrap();
        assert_eq!(field["value"], result, "{expression}");
    }
}
