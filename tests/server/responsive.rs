//! `/-/healthy` answers within 100 ms while the log or a name look-up is stuck, and while templates, regular
//! expressions or a large configuration keep a processor busy. A stuck disk is tested in `src/web/server/tests.rs`.

use std::{
    io::{BufRead, BufReader, Read},
    path::Path,
    process::{Command, Stdio},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use crate::support::{Server, dir_with, hook::Hook, http, pass};

const NO_INTEGRATION: &str = "{route: {receiver: r, group_wait: 1h}, receivers: [{name: r}]}";

fn config(hook: &Hook) -> String {
    format!(
        "
route: {{receiver: hook, group_by: [alertname], group_wait: 50ms, group_interval: 1s}}
receivers: [{{name: hook, webhook_configs: [{{url: '{}'}}]}}]
",
        hook.url()
    )
}

/// How long the server takes to say that it is healthy.
fn probe(address: &str) -> Duration {
    let began = Instant::now();
    assert_eq!(http::request(address, "GET", "/-/healthy", None).unwrap().status, 200);
    began.elapsed()
}

/// With one worker, anything that blocks it shows on a machine of any size.
const ONE_WORKER: (&str, &str) = ("TOKIO_WORKER_THREADS", "1");

fn start(dir: &Path) -> Server {
    Server::try_start_with_env(dir, &[], &[ONE_WORKER]).unwrap()
}

/// Probes until `is_done`. On a busy machine some answers are late, but not for a quarter of the time.
fn assert_healthy_until(server: &Server, is_done: impl Fn() -> bool) {
    let (began, mut held_up) = (Instant::now(), Duration::ZERO);
    while !is_done() {
        let took = probe(&server.address);
        if took > Duration::from_millis(100) {
            held_up += took;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "the work takes too long");
        pass(Duration::from_millis(5));
    }
    let took = began.elapsed();
    println!("held up for {held_up:?} of {took:?}");
    assert!(held_up < took / 4, "no answer within 100 ms for {held_up:?} of {took:?}");
}

/// Probes while `work` runs, and while another client repeats `beside`, which needs the same locks.
fn assert_healthy_during(server: &Server, work: impl FnOnce() + Send, beside: impl Fn() + Sync) {
    thread::scope(|scope| {
        let work = Arc::new(scope.spawn(work));
        let (watched, beside) = (Arc::clone(&work), &beside);
        scope.spawn(move || {
            while !watched.is_finished() {
                beside();
                pass(Duration::from_millis(20));
            }
        });
        assert_healthy_until(server, || work.is_finished());
    });
}

/// Each group's message takes the template millions of steps.
#[test]
#[ignore = "long tier"]
fn slow_templates_do_not_block_requests() {
    const GROUPS: usize = 8;
    let hook = Hook::start();
    let loops = "{{ range .Alerts }}{{ range $.Alerts }}{{ range $.Alerts }}{{ end }}{{ end }}{{ end }}";
    let dir = dir_with(&format!(
        "
route: {{receiver: slack, group_by: [alertname], group_wait: 50ms}}
receivers: [{{name: slack, slack_configs: [{{api_url: '{}', channel: c, text: '{loops}'}}]}}]
",
        hook.url()
    ));
    let server = start(dir.path());
    let alert = |n: usize| json!({"labels": {"alertname": format!("A{}", n % GROUPS), "n": n.to_string()}});
    server.post_alerts(&(0..GROUPS * 120).map(alert).collect());
    assert_healthy_until(&server, || hook.notifications().len() == GROUPS);
}

/// A full disk of the log driver, or Ctrl-S in a terminal.
#[test]
fn an_unread_log_does_not_block_the_server() {
    const ALERTS: usize = 600;
    /// What a pipe holds at least before it is full: 64 KiB, but only whole lines.
    const PIPE_BYTES: usize = 56 << 10;
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let mut server = Command::new(env!("CARGO_BIN_EXE_carillon"))
        .arg(format!("--config.file={}", dir.path().join("alertmanager.yml").display()))
        .arg(format!("--storage.path={}", dir.path().join("data").display()))
        .args(["--web.listen-address=127.0.0.1:0", "--cluster.listen-address=", "--log.level=debug"])
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut pipe = BufReader::new(server.stderr.take().unwrap());
    let listening = |line: String| Some(line.split_once("msg=\"Listening on\" address=")?.1.to_owned());
    let address = (&mut pipe).lines().map(Result::unwrap).find_map(listening).unwrap();
    let alerts: Vec<Value> = (0..ALERTS).map(|n| json!({"labels": {"alertname": format!("A{n}")}})).collect();
    let posted = http::request(&address, "POST", "/api/v2/alerts", Some(&json!(alerts).to_string())).unwrap();
    assert_eq!(posted.status, 200);
    hook.wait("all are notified", |all| (all.len() == ALERTS).then_some(()));
    // The machine may be busy: one that is not held up is enough.
    let quickest = (0..20).map(|_| probe(&address)).min().unwrap();
    server.kill().unwrap();
    let mut log = Vec::new();
    pipe.read_to_end(&mut log).unwrap();
    server.wait().unwrap();
    assert!(log.len() >= PIPE_BYTES, "the pipe was not full: {} bytes", log.len());
    assert!(quickest < Duration::from_millis(100), "{quickest:?}");
}

#[test]
#[ignore = "long tier"]
fn expensive_expressions_do_not_block_requests() {
    const EXPRESSION: &str = "((a{1,10}){1,10}){1,10}";
    const ALERTS: usize = 60;
    let dir = dir_with(NO_INTEGRATION);
    let server = start(dir.path());
    server.post_alerts(&(0..ALERTS).map(|n| json!({"labels": {"pod": "a".repeat(900 + n)}})).collect());
    let count = |path: &str| server.get(path).as_array().unwrap().len();

    let filtered = || assert_eq!(count(&format!("/api/v2/alerts?filter=pod=~\"{EXPRESSION}\"")), ALERTS);
    assert_healthy_during(&server, filtered, || ());

    let silence = json!({
        "matchers": [{"name": "pod", "value": EXPRESSION, "isRegex": true}],
        "startsAt": "2024-01-01T00:00:00Z", "endsAt": "2099-01-01T00:00:00Z", "createdBy": "test", "comment": "",
    });
    assert_eq!(server.post("/api/v2/silences", &silence).unwrap().0, 200);
    let silenced = || assert_eq!(count("/api/v2/alerts?silenced=false"), 0);
    assert_healthy_during(&server, silenced, || assert_eq!(count("/api/v2/silences"), 1));
}

#[test]
#[ignore = "long tier"]
fn reloading_a_large_configuration_does_not_block_requests() {
    let dir = dir_with(NO_INTEGRATION);
    let server = start(dir.path());
    server.post_alerts(&(0..2_000).map(|n| json!({"labels": {"team": format!("other-{n}")}})).collect());
    let routes: Vec<Value> = (0..2_000).map(|n| json!({"matchers": [format!("team=~\".*team-{n}\"")]})).collect();
    let large = json!({"route": {"receiver": "r", "routes": routes}, "receivers": [{"name": "r"}]});
    std::fs::write(dir.path().join("alertmanager.yml"), large.to_string()).unwrap();
    let reload = || assert_eq!(server.post("/-/reload", &json!({})).unwrap().0, 200);
    let post_new = || server.post_alerts(&json!([{"labels": {"at": format!("{:?}", Instant::now())}}]));
    assert_healthy_during(&server, reload, post_new);
}

/// The C library's resolver is replaced by one that never returns.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[test]
fn a_stuck_name_look_up_blocks_neither_requests_nor_the_shutdown() {
    use crate::support::wait_for;

    const RESOLVER: &str = r#"
        #include <unistd.h>
        int getaddrinfo() { write(2, "stuck\n", 6); for (;;) pause(); }
    "#;
    let hook = Hook::start();
    let dir = dir_with(&config(&hook).replace("127.0.0.1", "localhost"));
    std::fs::write(dir.path().join("stuck.c"), RESOLVER).unwrap();
    let compiled =
        Command::new("cc").args(["-shared", "-fPIC", "-o", "stuck.so", "stuck.c"]).current_dir(&dir).status();
    assert!(compiled.unwrap().success());
    let library = dir.path().join("stuck.so");
    let env = [ONE_WORKER, ("LD_PRELOAD", library.to_str().unwrap())];
    let server = Server::try_start_with_env(dir.path(), &[], &env).unwrap();
    server.post_alerts(&(0..20).map(|n| json!({"labels": {"alertname": format!("A{n}")}})).collect());
    wait_for("the look-up hangs", Duration::from_secs(30), || server.log().contains("stuck").then_some(()));
    assert_healthy_during(&server, || pass(Duration::from_secs(2)), || ());
    assert_eq!(server.stop(), Some(0));
}
