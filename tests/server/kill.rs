//! After `kill -9` at any moment, no acknowledged silence is lost and no notification is repeated. A killed demo leaves
//! no processes or files behind.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{BufRead, BufReader},
    net::TcpStream,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::support::{Server, dir_with, hook::Hook, number_from, pass, wait_for};

/// How often the server is killed.
const KILLS: u32 = 50;

/// A notification may be repeated if the kill came between the receiver's response and the write of its log entry.
const GRACE: Duration = Duration::from_millis(300);

/// A small generator, so that a run can be repeated by its seed.
struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}

fn alert(name: &str) -> Value {
    json!({"labels": {"alertname": name}, "endsAt": (Utc::now() + TimeDelta::hours(1)).to_rfc3339()})
}

fn silence(name: &str) -> Value {
    json!({
        "matchers": [{"name": "alertname", "value": name, "isRegex": false}],
        "startsAt": Utc::now().to_rfc3339(), "endsAt": (Utc::now() + TimeDelta::hours(1)).to_rfc3339(),
        "createdBy": "test", "comment": "",
    })
}

#[test]
#[ignore = "long tier"]
fn kills_lose_no_silence_and_repeat_no_notification() {
    let seed = number_from("CARILLON_SEED").unwrap_or(20_261_124);
    println!("seed {seed} (CARILLON_SEED)");
    let mut dice = Dice(seed);
    let hook = Hook::start();
    let dir = dir_with(&format!(
        "
route: {{receiver: hook, group_by: [alertname], group_wait: 50ms, group_interval: 200ms}}
receivers: [{{name: hook, webhook_configs: [{{url: '{}'}}]}}]
",
        hook.url()
    ));
    let mut acknowledged: BTreeSet<String> = BTreeSet::new();
    let mut kills: Vec<Instant> = Vec::new();
    let mut posted = 0u32;
    for _ in 0..KILLS {
        let server = Server::start(dir.path(), &[]);
        let found: BTreeSet<String> = ids(&server.get("/api/v2/silences"));
        assert!(acknowledged.is_subset(&found), "lost: {:?}", acknowledged.difference(&found).collect::<Vec<_>>());
        let until = Instant::now() + Duration::from_millis(100 + dice.below(400));
        while Instant::now() < until {
            if dice.below(3) == 0 {
                let (status, body) =
                    server.post("/api/v2/silences", &silence(&format!("quiet{}", dice.below(1000)))).unwrap();
                assert_eq!(status, 200, "{body}");
                let id: Value = serde_json::from_str(&body).unwrap();
                acknowledged.insert(id["silenceID"].as_str().unwrap().to_owned());
            } else {
                // Known alerts are refreshed, as senders do, and a new one comes.
                posted += 1;
                let alerts: Vec<Value> = (posted.saturating_sub(5)..=posted).map(|n| alert(&format!("a{n}"))).collect();
                server.post_alerts(&Value::from(alerts));
            }
            pass(Duration::from_millis(dice.below(30)));
        }
        kills.push(Instant::now());
        server.kill();
    }

    // Alerts are written after the response, so they are posted again, as Prometheus would. That must not repeat a
    // notification.
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&(1..=posted).map(|n| alert(&format!("a{n}"))).collect());
    hook.wait("every alert is told", |notifications| {
        let names: BTreeSet<String> = notifications.iter().flat_map(|t| t.alerts("alertname")).collect();
        (1..=posted).all(|n| names.contains(&format!("a{n}"))).then_some(())
    });
    pass(Duration::from_millis(600));
    drop(server);
    let mut notifications: BTreeMap<String, Vec<Instant>> = BTreeMap::new();
    for notification in hook.notifications() {
        assert_eq!(notification.status(), "firing", "nothing was resolved: {}", notification.json);
        notifications.entry(notification.json["groupKey"].to_string()).or_default().push(notification.arrived);
    }
    let mut excused: Vec<Duration> = Vec::new();
    for (group, times) in &notifications {
        for pair in times.windows(2) {
            // A request may also be read from the socket of a sender that is dead already.
            let apart = |kill: &Instant| (*kill).max(pair[0]).duration_since((*kill).min(pair[0]));
            let killed_at_once = kills.iter().find(|kill| apart(kill) < GRACE);
            let kill =
                killed_at_once.unwrap_or_else(|| panic!("{group} was told twice, {:?} apart", pair[1] - pair[0]));
            excused.push(kill.saturating_duration_since(pair[0]));
        }
    }
    println!(
        "{KILLS} kills, {posted} alerts, {} silences: none lost; {} groups told, {} of them twice, since the kill came before \
         the answer or at most {:?} after it",
        acknowledged.len(),
        notifications.len(),
        excused.len(),
        excused.iter().max().unwrap_or(&Duration::ZERO),
    );
}

fn ids(silences: &Value) -> BTreeSet<String> {
    silences.as_array().unwrap().iter().map(|s| s["id"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_killed_demo_leaves_no_nodes_or_files() {
    let temporary = tempfile::tempdir().unwrap();
    let mut demo = Command::new(env!("CARGO_BIN_EXE_carillon"))
        .arg("demo")
        .env("TMPDIR", temporary.path())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(demo.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
    // "  node-0  http://127.0.0.1:40123"
    let address = |line: String| Some(line.strip_prefix("  node-")?.split_once("http://")?.1.to_owned());
    let nodes: Vec<String> = lines.filter_map(address).take(3).collect();
    assert!(nodes.iter().all(|node| TcpStream::connect(node).is_ok()), "{nodes:?}");
    demo.kill().unwrap();
    demo.wait().unwrap();
    wait_for("the nodes end", Duration::from_secs(60), || {
        nodes.iter().all(|node| TcpStream::connect(node).is_err()).then_some(())
    });
    wait_for("the folder is gone", Duration::from_secs(60), || {
        std::fs::read_dir(temporary.path()).unwrap().next().is_none().then_some(())
    });
}
