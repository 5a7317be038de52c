//! `carillonctl timeline` with real servers and a real receiver.

use std::{process::Command, time::Duration};

use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::support::{
    Server,
    cluster::{LocalCluster, Node},
    dir_with,
    hook::Hook,
    wait_for,
};

const LIMIT: Duration = Duration::from_secs(60);

/// Exit code, standard output and standard error.
fn timeline(address: &str, arguments: &[&str]) -> (Option<i32>, String, String) {
    let url = format!("--alertmanager.url=http://{address}");
    let mut command = Command::new(env!("CARGO_BIN_EXE_carillonctl"));
    let output = command.env_clear().arg(url).arg("timeline").args(arguments).output().unwrap();

    (output.status.code(), String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

pub fn config(hook: &Hook) -> String {
    let config = json!({
        "route": {"receiver": "team", "group_by": ["alertname"], "group_wait": "1s", "group_interval": "1s"},
        "receivers": [{"name": "team", "webhook_configs": [{"url": hook.url()}]}],
    });
    config.to_string()
}

fn silence(comment: &str) -> Value {
    json!({
        "matchers": [{"name": "alertname", "value": "Hushed", "isRegex": false}],
        "startsAt": Utc::now(), "endsAt": Utc::now() + TimeDelta::hours(1), "createdBy": "root", "comment": comment,
    })
}

#[test]
fn the_text_has_a_line_for_each_event_with_the_login_and_outlives_a_restart() {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let web = dir.path().join("web.yml");
    std::fs::write(&web, format!("basic_auth_users: {{ana: '{}'}}", bcrypt::hash("secret", 4).unwrap())).unwrap();
    let flag = format!("--web.config.file={}", web.display());
    let server = Server::start(dir.path(), &[&flag]);

    let address = format!("ana:secret@{}", server.address);
    for line in [
        &["silence", "add", "Hushed", "-a", "root", "-c", "two\nlines"][..],
        &["alert", "add", "Hushed", "dc=fra"],
        &["alert", "add", "Loud", "dc=fra"],
        &["alert", "add", "Elsewhere", "dc=muc"],
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_carillonctl"));
        let output =
            command.env_clear().arg(format!("--alertmanager.url=http://{address}")).args(line).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    let events = |address: &str| {
        let text = timeline(address, &["dc=fra", "--since=1h", "--time-zone=Asia/Kolkata"]).1;
        let (head, events) = text.split_once("\n\n")?;
        assert!(head.contains("(Asia/Kolkata)"), "{text}");
        // Each further flush extends the mute.
        let lines = Vec::from_iter(events.lines().filter_map(|line| line.split("; up to ").next()));
        (lines.len() == 5).then(|| lines.join("\n") + "\n")
    };
    let text = wait_for("five events", LIMIT, || events(&address));
    for words in [
        r#" made by ana: {alertname="Hushed"} until "#,
        "  fired     Loud dc=fra\n",
        "  notified  team (webhook): firing Loud dc=fra\n",
        "  muted     Hushed dc=fra; for team, silenced by ",
        r#"(author root, "two\nlines")"#,
    ] {
        assert!(text.contains(words), "no {words:?} in {text}");
    }

    let braced = timeline(&address, &[r#"{alertname="Loud", dc="fra"}"#]).1;
    assert!(braced.contains("  fired     Loud") && !braced.contains("Hushed"), "{braced}");

    assert_eq!(server.stop(), Some(0));
    let server = Server::start(dir.path(), &[]);
    assert_eq!(events(&server.address), Some(text));

    let decisions = server.get("/api/v2/carillon/decisions");
    assert!(decisions["decisions"].as_array().unwrap().iter().all(|it| it["receiver"] == "team"), "{decisions}");
}

#[test]
fn a_refused_start_is_no_crash_and_a_damaged_file_is_a_gap() {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let text_of_a_run = || {
        let server = Server::start(dir.path(), &[]);
        let text = server.text("/api/v2/carillon/timeline?format=text");
        server.stop();
        text
    };
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([{"labels": {"alertname": "Down"}}]));
    hook.wait("the page", |all| (!all.is_empty()).then_some(()));
    server.stop();

    let file = dir.path().join("alertmanager.yml");
    std::fs::write(&file, "route: {").unwrap();
    assert!(Server::try_start(dir.path(), &[]).is_err());
    std::fs::write(&file, config(&hook)).unwrap();
    let text = text_of_a_run();
    assert!(!text.contains("killed") && !text.contains("damaged"), "{text}");

    let files = std::fs::read_dir(dir.path().join("data/decisions")).unwrap().map(|file| file.unwrap().path());
    for file in files.filter(|file| file.to_string_lossy().contains("outcomes.")) {
        std::fs::write(file, "no records").unwrap();
    }
    let text = text_of_a_run();
    assert!(text.contains("a file is damaged"), "{text}");
}

#[test]
fn a_wrong_flag_is_named() {
    let dir = dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    let server = Server::start(dir.path(), &[]);

    for (arguments, words) in [
        (&["--since=yesterday"][..], "--since: "),
        (&["--time-zone=Mars"], "--time-zone: "),
        (&["--since=1h", "--until=2h"], "the period is empty"),
    ] {
        let (code, _, error) = timeline(&server.address, arguments);
        assert!(code == Some(1) && error.contains(words), "{arguments:?}: {error}");
    }
    assert!(timeline(&server.address, &[]).1.ends_with("\nNothing is recorded.\n"));
}

#[test]
fn a_time_without_an_offset_is_read_in_the_time_zone() {
    let dir = dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    let server = Server::start(dir.path(), &[]);

    for (until, shown) in [("2020-01-05T21:00:00", "21:00:00"), ("2020-01-05T21:00:00Z", "22:00:00")] {
        let (_, text, error) = timeline(&server.address, &["--time-zone=Europe/Berlin", "--until", until]);
        assert!(text.contains(&format!(" to 2020-01-05 {shown} (Europe/Berlin)")), "{text}{error}");
    }
}

pub fn json_of(node: &Node) -> Value {
    serde_json::from_str(&timeline(&node.web, &["-o", "json"]).1).unwrap()
}

/// The notifications of a timeline, each as status and `alertname`, sorted.
pub fn notifications(timeline: &Value) -> Vec<String> {
    let notified = timeline["events"].as_array().unwrap().iter().filter(|event| event["kind"] == "notified");
    let words = |event: &Value| event["text"].as_str().unwrap().trim_start_matches("team (webhook): ").to_owned();
    let mut all = Vec::from_iter(notified.map(words));
    all.sort();
    all
}

/// Lets two alerts fire and one of them end, and silences a third one. Returns what the receiver got, like
/// [`notifications`].
pub fn play(nodes: &[Node], hook: &Hook) -> Vec<String> {
    let start = Utc::now();
    let post = |name: &str, seconds| {
        let end = Utc::now() + TimeDelta::seconds(seconds);
        let alerts = json!([{"labels": {"alertname": name}, "startsAt": start, "endsAt": end}]);
        assert!(nodes.iter().all(|node| node.post_alerts(&alerts)));
    };
    let has_decided = |query: &str| {
        let path = format!("/api/v2/carillon/decisions?local=true&{query}");
        nodes.iter().all(|node| node.get(&path).is_some_and(|page| page["decisions"] != json!([]))).then_some(())
    };

    nodes[0].post_silence(&silence("OPS-1")).unwrap();
    wait_for("the silence spreads", LIMIT, || nodes.iter().all(|it| it.silences().unwrap().len() == 1).then_some(()));
    for name in ["Short", "Long", "Hushed"] {
        post(name, 3600);
    }
    for name in ["Short", "Long"] {
        wait_for("a flush after the notification", LIMIT, || {
            has_decided(&format!("outcome=not_due&filter=alertname%3D{name}"))
        });
    }
    post("Short", 0);

    let mut got = hook.wait("three notifications", |all| {
        (all.len() >= 3)
            .then(|| Vec::from_iter(all.iter().map(|it| format!("{} {}", it.status(), it.alerts("alertname")[0]))))
    });
    wait_for("all nodes have recorded the end", LIMIT, || {
        let page = |node: &Node| node.get("/api/v2/carillon/decisions?local=true&filter=alertname%3DShort").unwrap();
        let has_end = |it: &Value| it["alerts"][0]["status"] == "resolved" && !it["log"].is_null();
        nodes.iter().all(|node| page(node)["decisions"].as_array().unwrap().iter().any(has_end)).then_some(())
    });
    got.sort();
    got
}

#[test]
#[ignore = "long tier"]
fn three_nodes_give_one_timeline_with_what_the_receiver_got_also_without_the_sender() {
    let hook = Hook::start();
    let cluster = LocalCluster::new(3, &config(&hook), &[]);
    cluster.start();
    let got = play(&cluster.nodes, &hook);

    let all = Vec::from_iter(cluster.nodes.iter().map(json_of));
    assert!(all.iter().all(|one| one["events"] == all[0]["events"]), "{all:#?}");
    assert_eq!(notifications(&all[0]), got);

    cluster.nodes[0].kill();
    for node in &cluster.nodes[1..] {
        let rest = json_of(node);
        assert_eq!(notifications(&rest), got);
        assert!(
            rest["gaps"].to_string().contains("n0 did not answer") && rest.to_string().contains("\"made\""),
            "{rest:#}"
        );
    }
}

#[test]
fn neither_firings_nor_silences_push_a_notification_out_of_the_log() {
    let hook = Hook::start();
    let config = json!({
        "route": {"receiver": "nobody", "group_wait": "0s", "routes": [{"matchers": ["page=yes"], "receiver": "team"}]},
        "receivers": [{"name": "nobody"}, {"name": "team", "webhook_configs": [{"url": hook.url()}]}],
    });
    let dir = dir_with(&config.to_string());
    let server = Server::start(dir.path(), &["--decisions.max-size=1MB"]);
    server
        .post_alerts(&json!([{"labels": {"alertname": "Down", "page": "yes", "trace": "at line 1\n".repeat(1_000)}}]));
    hook.wait("the page", |all| (!all.is_empty()).then_some(()));

    let over = (Utc::now() - TimeDelta::seconds(2), Utc::now() - TimeDelta::seconds(1));
    for round in 0..400 {
        let labels = |n: usize| json!({"alertname": "Storm", "pod": format!("{round}-{n}-{}", "x".repeat(200))});
        server.post_alerts(
            &(0..20).map(|n| json!({"labels": labels(n), "startsAt": over.0, "endsAt": over.1})).collect(),
        );
        server.post("/api/v2/silences", &silence(&format!("{round} {}", "y".repeat(250)))).unwrap();
    }
    assert_eq!(server.stop(), Some(0));

    let files = std::fs::read_dir(dir.path().join("data/decisions")).unwrap();
    assert!(files.map(|file| file.unwrap().metadata().unwrap().len()).sum::<u64>() <= 1 << 20);
    let server = Server::start(dir.path(), &["--decisions.max-size=1MB"]);
    let text = timeline(&server.address, &["Down"]).1;
    assert!(text.contains("  notified  team (webhook): firing Down"), "{text}");
    assert!(text.contains("firings are only inferred") && text.contains("are no longer kept"), "{text}");
}
