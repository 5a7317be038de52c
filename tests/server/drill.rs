//! `carillonctl cluster drill` against real nodes, with a relay before its webhook that disturbs known messages.

use std::{
    fs,
    io::{BufReader, Write as _},
    net::TcpListener,
    path::Path,
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::{
    Server,
    cluster::{self, LocalCluster, Node, free_ports},
    dir_with,
    hook::{Hook, read_request},
    http, pass, sample, wait_for,
};

const CARILLONCTL: &str = env!("CARGO_BIN_EXE_carillonctl");
const LIMIT: Duration = Duration::from_secs(120);
const PROBED: &str = "The probe has arrived";

fn config(pager: &Hook, webhook_port: u16) -> String {
    format!(
        "
route:
  receiver: pager
  routes:
    - {{matchers: [alertname=CarillonDrill], receiver: drill, group_by: [drill, number], group_wait: 1s, group_interval: 2s}}
receivers:
  - {{name: pager, webhook_configs: [{{url: '{}'}}]}}
  - {{name: drill, webhook_configs: [{{url: 'http://127.0.0.1:{webhook_port}/'}}]}}
",
        pager.url()
    )
}

/// The drill's process, which is killed when dropped.
struct Drill {
    child: Child,
    dir: TempDir,
}

impl Drill {
    fn start(port: u16, flags: &[&str], urls: &[String]) -> Drill {
        Drill::start_by(&mut Command::new(CARILLONCTL), port, flags, urls)
    }

    fn start_by(command: &mut Command, port: u16, flags: &[&str], urls: &[String]) -> Drill {
        let dir = tempfile::tempdir().unwrap();
        let child = command
            .args(["cluster", "drill", &format!("--listen=127.0.0.1:{port}")])
            .args(flags)
            .args(urls)
            .env_remove("XDG_CONFIG_HOME")
            .env("HOME", dir.path())
            .stdin(Stdio::null())
            .stdout(fs::File::create(dir.path().join("out")).unwrap())
            .stderr(fs::File::create(dir.path().join("errors")).unwrap())
            .spawn()
            .unwrap();
        Drill { child, dir }
    }

    fn out(&self) -> String {
        fs::read_to_string(self.dir.path().join("out")).unwrap()
    }

    fn errors(&self) -> String {
        fs::read_to_string(self.dir.path().join("errors")).unwrap()
    }

    fn report(&self) -> Value {
        serde_json::from_str(&self.out()).unwrap()
    }

    fn wait_until_it_says(&self, text: &str) {
        wait_for(text, LIMIT, || self.errors().contains(text).then_some(()));
    }

    fn signal(&self, name: &str) {
        assert!(Command::new("kill").args([name, &self.child.id().to_string()]).status().unwrap().success());
    }

    fn exit_code(&mut self) -> i32 {
        wait_for("the drill ends", LIMIT, || self.child.try_wait().unwrap()).code().unwrap()
    }
}

impl Drop for Drill {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        if thread::panicking() {
            eprintln!("{}{}", self.errors(), self.out());
        }
    }
}

/// One node with the drill's route, and the pager that gets all other alerts.
struct Site {
    server: Server,
    dir: TempDir,
    pager: Hook,
    port: u16,
}

impl Site {
    fn start(edit: impl Fn(String) -> String) -> Site {
        let pager = Hook::start();
        let port = free_ports(1)[0];
        let dir = dir_with(&edit(config(&pager, port)));
        Site { server: Server::start(dir.path(), &[]), dir, pager, port }
    }

    fn drill(&self, flags: &[&str]) -> Drill {
        Drill::start(self.port, flags, &[format!("http://{}", self.server.address)])
    }

    fn received_alerts(&self) -> f64 {
        self.server.metric(r#"alertmanager_alerts_received_total{status="firing""#).unwrap_or(0.0)
    }

    fn failed_requests(&self) -> f64 {
        let metrics = self.server.text("/metrics");
        let series = metrics.lines().filter(|line| line.starts_with("alertmanager_notification_requests_failed_total"));
        series.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
    }

    fn assert_only_the_silence_of_its_alerts_is_left(&self, drill: &Drill) {
        assert_eq!(self.server.get("/api/v2/alerts"), json!([]));

        let mut silences = self.server.get("/api/v2/silences").as_array().unwrap().clone();
        silences.retain(|silence| silence["status"]["state"] != "expired");
        let [silence] = &*silences else { panic!("{silences:?}") };
        let run = silence["matchers"][1]["value"].as_str().unwrap();
        assert!(drill.errors().starts_with(&format!("Drill {run}:")));
        assert!(drill.errors().contains(silence["id"].as_str().unwrap()));
    }

    fn assert_nothing_is_left(&self) {
        assert_eq!(self.server.get("/api/v2/alerts"), json!([]));

        let silences = self.server.get("/api/v2/silences");
        assert!(silences.as_array().unwrap().iter().all(|it| it["status"]["state"] == "expired"), "{silences}");
    }
}

fn urls(nodes: &[Node]) -> Vec<String> {
    nodes.iter().map(|node| format!("http://{}", node.web)).collect()
}

/// The kind, subject and alert of each fault, sorted.
fn faults(report: &Value) -> Vec<String> {
    let text = |fault: &Value| format!("{} {} {}", fault["kind"], fault["of"], fault["number"]).replace('"', "");
    let mut faults: Vec<String> = report["faults"].as_array().unwrap().iter().map(text).collect();
    faults.sort_unstable();
    faults
}

#[test]
fn nothing_is_posted_where_the_alerts_would_reach_people() {
    let site = Site::start(|config| config.replace("CarillonDrill", "Other"));
    let mut drill = site.drill(&[]);

    assert_eq!(drill.exit_code(), 2);
    assert!(drill.errors().contains(r#"would reach the receiver "pager""#));
    assert!(drill.errors().contains(&format!("- url: http://127.0.0.1:{}/", site.port)));
    assert_eq!(site.received_alerts(), 0.0);
    assert_eq!(site.server.get("/api/v2/silences"), json!([]));
}

#[test]
fn invalid_flags_or_an_unreachable_node_give_exit_code_2() {
    let ports = free_ports(2);
    let url = [format!("http://127.0.0.1:{}", ports[1])];

    for (flag, text) in [
        ("--duration=soon", "soon"),
        ("--duration=1s", "--duration must be between 5s and 12h"),
        ("--fail-on=late", "must be one of duplicate"),
        ("--durration=1m", "unknown long flag"),
        ("--max-delay=1m", "a node cannot be checked"),
    ] {
        let mut drill = Drill::start(ports[0], &[flag], &url);
        assert_eq!(drill.exit_code(), 2, "{flag}");
        assert!(drill.errors().contains(text), "{flag}");
    }
}

#[test]
fn the_settings_name_the_nodes_unless_the_command_line_does() {
    let site = Site::start(|config| config);
    let up = format!("http://{}", site.server.address);
    let down = format!("http://127.0.0.1:{}", free_ports(1)[0]);
    let folder = site.dir.path().join(".config/amtool");
    fs::create_dir_all(&folder).unwrap();
    let start = |settings: &str, arguments: &[String]| {
        fs::write(folder.join("config.yml"), format!("alertmanager.urls: [{settings}]")).unwrap();
        let mut command = Command::new("env");
        command.arg(format!("HOME={}", site.dir.path().display())).arg(CARILLONCTL);
        Drill::start_by(&mut command, site.port, &[], arguments)
    };

    let mut without_nodes = start("", &[]);
    assert_eq!(without_nodes.exit_code(), 2);
    assert!(without_nodes.errors().contains("--alertmanager.url not provided"));

    let both = format!("'{up}', '{down}'");
    let mut with_both = start(&both, &[]);
    assert_eq!(with_both.exit_code(), 2);
    assert!(with_both.errors().contains("a node cannot be checked") && with_both.errors().contains(&down));

    start(&both, &[up]).wait_until_it_says(PROBED);
}

#[test]
fn only_the_probe_is_posted_if_the_webhook_leads_elsewhere() {
    let site = Site::start(|config| config);
    let mut drill = Drill::start(free_ports(1)[0], &["--max-delay=1s"], &[format!("http://{}", site.server.address)]);

    assert_eq!(drill.exit_code(), 2);
    assert!(drill.errors().contains("the probe has not arrived within 2s"));
    assert_eq!(site.received_alerts(), 1.0);
    site.assert_only_the_silence_of_its_alerts_is_left(&drill);
}

#[test]
fn ctrl_c_ends_the_alerts_and_the_silence() {
    let site = Site::start(|config| config);
    let mut drill = site.drill(&[]);

    wait_for("the silenced alert fires", LIMIT, || {
        site.server.get("/api/v2/alerts?active=false").as_array().unwrap().first().map(drop)
    });
    drill.signal("-INT");

    assert_eq!(drill.exit_code(), 0);
    assert!(drill.out().contains("No node went away"));
    assert_eq!(site.server.get("/api/v2/silences").as_array().unwrap().len(), 1);
    site.assert_nothing_is_left();
    assert!(site.pager.notifications().is_empty());
    assert!(drill.errors().contains("is sending, and no other node could take over"));

    let report = site.server.get("/api/v2/carillon/report?heartbeats=false");
    assert_eq!((&report["subjects"], &report["total"]["firing"]), (&json!([]), &json!(0)));
    assert!(report["heartbeatsLeftOut"].as_u64() > Some(0));
    assert!(!site.server.text("/report?format=shift").contains("CarillonDrill"));
}

#[test]
#[ignore = "long tier"]
fn after_a_second_ctrl_c_no_notification_fails() {
    let site = Site::start(|config| config.replace("group_interval: 2s", "group_interval: 6s"));
    let mut drill = site.drill(&[]);
    drill.wait_until_it_says(PROBED);

    drill.signal("-INT");
    wait_for("the alerts end", LIMIT, || (site.server.get("/api/v2/alerts") == json!([])).then_some(()));
    drill.signal("-INT");
    assert_eq!(drill.exit_code(), 2);
    assert!(drill.errors().contains("now mutes the alerts of this drill"));

    pass(Duration::from_secs(7));
    assert_eq!(site.failed_requests(), 0.0);
}

#[test]
#[ignore = "long tier"]
#[cfg(target_os = "linux")]
fn a_closed_terminal_ends_the_drill_in_order_except_under_nohup() {
    for (launcher, stops) in [(&["--default-signal=HUP"], true), (&["nohup"], false)] {
        let site = Site::start(|config| config);
        let url = [format!("http://{}", site.server.address)];
        let mut command = Command::new("env");
        let mut drill = Drill::start_by(command.args(launcher).arg(CARILLONCTL), site.port, &[], &url);
        drill.wait_until_it_says(PROBED);

        for _ in 0..2 {
            drill.signal("-HUP");
            pass(Duration::from_millis(500));
        }
        assert_eq!(drill.errors().contains("The alerts and the silence end now"), stops);

        if stops {
            assert_eq!(drill.exit_code(), 0);
            assert_eq!(site.failed_requests(), 0.0);
            site.assert_nothing_is_left();
        }
    }
}

#[test]
#[ignore = "long tier"]
fn the_sample_installations_pass_the_drill_and_the_checks() {
    for sample in sample::ALL {
        let people = Hook::start();
        let port = free_ports(1)[0];
        let dir = dir_with(&sample.config(&people).replace(":9099/", &format!(":{port}/")));
        let server = Server::start(dir.path(), &[]);
        server.post_alerts(&sample.alerts());
        let url = format!("http://{}", server.address);

        for args in [["check-config", "--strict", "alertmanager.yml"], ["cluster", "doctor", &url]] {
            let output = Command::new(CARILLONCTL)
                .args(args)
                .current_dir(&dir)
                .env_remove("XDG_CONFIG_HOME")
                .env("HOME", dir.path())
                .output()
                .unwrap();
            assert!(output.status.success(), "{}: {output:?}", sample.name);
        }

        let mut drill = Drill::start(port, &[], &[url]);
        drill.wait_until_it_says(PROBED);
        drill.signal("-INT");
        assert_eq!(drill.exit_code(), 0, "{}", sample.name);

        let told = format!("{:?}", people.notifications());
        assert!(told.contains("Watchdog") && !told.contains("CarillonDrill"), "{}", sample.name);
    }
}

#[test]
#[ignore = "long tier"]
fn a_reload_that_removes_the_route_stops_the_drill() {
    let site = Site::start(|config| config);
    let mut drill = site.drill(&["--max-delay=3s"]);
    drill.wait_until_it_says(PROBED);

    let without_route = config(&site.pager, site.port).replace("CarillonDrill", "Other");
    fs::write(site.dir.path().join("alertmanager.yml"), without_route).unwrap();
    assert_eq!(site.server.post("/-/reload", &json!({})).unwrap().0, 200);

    drill.wait_until_it_says("The drill stops");
    let received = site.received_alerts();

    assert_eq!(drill.exit_code(), 2);
    assert!(drill.errors().contains(r#"would reach the receiver "pager""#));
    assert!(drill.errors().contains("may have sent them already"));
    assert_eq!(site.received_alerts(), received);
    site.assert_only_the_silence_of_its_alerts_is_left(&drill);
}

#[test]
#[ignore = "long tier"]
fn alerts_that_somebody_else_silences_are_not_called_lost() {
    let site = Site::start(|config| config);
    let mut drill = site.drill(&["-o", "json", "--max-delay=5s"]);
    drill.wait_until_it_says(PROBED);

    let matcher = json!({"name": "alertname", "value": ".+", "isRegex": true});
    let times = ("2024-01-01T00:00:00Z", "2099-01-01T00:00:00Z");
    let silence =
        json!({"matchers": [matcher], "startsAt": times.0, "endsAt": times.1, "createdBy": "a", "comment": "b"});
    assert_eq!(site.server.post("/api/v2/silences", &silence).unwrap().0, 200);

    assert_eq!(drill.exit_code(), 2);
    assert_eq!(drill.report()["verdict"], "unknown");
    assert!(drill.report()["reason"].as_str().unwrap().contains("another silence"));
}

/// Answers each request at once, and then leaves it to [`disturb`].
fn relay(listener: &TcpListener, drill_port: u16) {
    let held: Arc<Mutex<String>> = Arc::default();

    for mut stream in listener.incoming().map_while(Result::ok) {
        let held = Arc::clone(&held);
        thread::spawn(move || {
            let mut reader = BufReader::new(stream.try_clone().unwrap());
            while let Ok(Some((_, body))) = read_request(&mut reader) {
                stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").unwrap();
                let held = Arc::clone(&held);
                thread::spawn(move || disturb(String::from_utf8(body).unwrap(), &held, drill_port));
            }
        });
    }
}

fn disturb(body: String, held: &Mutex<String>, drill_port: u16) {
    let pass_on = |body: &str| drop(http::request(&format!("127.0.0.1:{drill_port}"), "POST", "/", Some(body)));
    let message: Value = serde_json::from_str(&body).unwrap();

    match (message["groupLabels"]["number"].as_str().unwrap(), message["status"].as_str().unwrap()) {
        ("3", "firing") | ("4", "resolved") => {}
        ("5", "firing") | ("6", "resolved") => {
            pass(Duration::from_secs(8));
            pass_on(&body);
        }
        ("7", "firing") | ("8", "resolved") => {
            pass_on(&body);
            pass_on(&body);
        }
        ("9", "firing") => *held.lock().unwrap() = body,
        ("9", "resolved") => {
            pass_on(&body);
            pass_on(&held.lock().unwrap());
        }
        _ => pass_on(&body),
    }
}

#[test]
#[ignore = "long tier"]
fn what_a_relay_drops_delays_doubles_and_reorders_is_reported() {
    let site = Site::start(|config| config);
    let listener = TcpListener::bind(("127.0.0.1", site.port)).unwrap();
    let drill_port = free_ports(1)[0];
    thread::spawn(move || relay(&listener, drill_port));

    let flags = ["--duration=12s", "--max-delay=5s", "-o", "json"];
    let mut drill = Drill::start(drill_port, &flags, &[format!("http://{}", site.server.address)]);

    assert_eq!(drill.exit_code(), 1);
    assert_eq!(
        faults(&drill.report()),
        [
            "duplicate firing 7",
            "duplicate resolved 8",
            "false firing 9",
            "late firing 5",
            "late firing 9",
            "late resolved 6",
            "lost firing 3",
            "lost resolved 4",
        ]
    );
}

#[test]
#[ignore = "long tier"]
fn three_nodes_pass_while_the_one_that_is_named_is_killed() {
    let pager = Hook::start();
    let port = free_ports(1)[0];
    let cluster = LocalCluster::new(3, &config(&pager, port), &[]);
    cluster.start();
    let urls = urls(&cluster.nodes);

    let mut partial = Drill::start(port, &[], &urls[..2]);
    assert_eq!(partial.exit_code(), 2);
    assert!(partial.errors().contains("no URL leads to these members of the cluster, so they cannot be checked: n2"));

    let mut drill = Drill::start(port, &["--duration=12s", "--max-delay=15s", "-o", "json"], &urls);
    drill.wait_until_it_says("is sending");
    let is_named = |node: &&Node| drill.errors().contains(&format!("{} ({}) is sending", node.name, node.web));
    let sender = cluster.nodes.iter().find(is_named).unwrap();
    assert_eq!(sender.metric("alertmanager_peer_position"), Some(0.0));

    sender.kill();
    drill.wait_until_it_says("does not answer");
    pass(Duration::from_secs(4));
    sender.start();

    assert_eq!(drill.exit_code(), 0);
    let report = drill.report();
    let restarted = report["nodes"].as_array().unwrap().iter().find(|node| node["name"] == *sender.name).unwrap();
    assert_eq!(restarted["answered"].as_array().unwrap().iter().filter(|span| span["isRestart"] == true).count(), 1);
    assert_eq!(report["nodeWentAway"], true);
    assert_eq!(report["firing"]["arrived"], report["resolved"]["arrived"]);
    assert!(pager.notifications().is_empty());
}

#[test]
#[ignore = "long tier"]
fn an_alertmanager_passes_with_all_alerts_in_one_group() {
    let Some(alertmanager) = crate::support::peer("alertmanager") else { return };
    let pager = Hook::start();
    let ports = free_ports(2);
    let web = format!("127.0.0.1:{}", ports[1]);

    let dir = dir_with(&config(&pager, ports[0]).replace("[drill, number]", "[alertname]"));
    let mut command = cluster::command(dir.path(), "am", &web);
    command[0] = alertmanager.display().to_string();
    command.retain(|flag| !flag.starts_with("--cluster"));
    command.push("--cluster.listen-address=".to_owned());
    let nodes = [Node::new("am", &web, dir.path(), command)];
    nodes[0].start();
    wait_for("Alertmanager serves", LIMIT, || nodes[0].get("/api/v2/status"));

    let mut drill = Drill::start(ports[0], &["--duration=6s", "--max-delay=5s"], &urls(&nodes));
    assert_eq!(drill.exit_code(), 0);
    assert!(drill.out().contains(" of Alertmanager, "));
    assert!(pager.notifications().is_empty());
}

/// Writes a web file with TLS for `localhost` and a login, and the file with which a client gets in.
fn protect(dir: &Path) {
    let certified = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    fs::write(dir.join("cert.pem"), certified.cert.pem()).unwrap();
    fs::write(dir.join("key.pem"), certified.signing_key.serialize_pem()).unwrap();

    let hash = bcrypt::hash("secret", 4).unwrap();
    let web =
        format!("tls_server_config: {{cert_file: cert.pem, key_file: key.pem}}\nbasic_auth_users: {{ana: '{hash}'}}");
    fs::write(dir.join("web.yml"), web).unwrap();

    let client = "tls_config: {ca_file: cert.pem}\nbasic_auth: {username: ana, password: secret}";
    fs::write(dir.join("client.yml"), client).unwrap();
}

#[test]
#[ignore = "long tier"]
fn a_followed_name_is_reached_with_tls_and_a_login() {
    let pager = Hook::start();
    let port = free_ports(1)[0];
    let dir = dir_with(&config(&pager, port));
    protect(dir.path());

    let server = Server::start(dir.path(), &[&format!("--web.config.file={}", dir.path().join("web.yml").display())]);
    let url = format!("dns+https://{}", server.address.replace("127.0.0.1", "localhost"));
    let login = format!("--http.config.file={}", dir.path().join("client.yml").display());
    let mut drill = Drill::start(port, &[&login, "--duration=5s", "--max-delay=5s", "-o", "json"], &[url]);

    assert_eq!(drill.exit_code(), 0);
    assert_eq!(drill.report()["nodes"][0]["url"], format!("https://{}", server.address));
    assert_eq!(drill.report()["faults"], json!([]));
}
