//! `carillonctl` with the addresses of several nodes, of which some are down, hang or are not ready.

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    path::Path,
    process::Command,
    sync::mpsc,
    thread,
};

use serde_json::json;

use crate::support::{Server, cluster::free_ports, dir_with, hook::read_request};

const CONFIG: &str = "route: {receiver: r}\nreceivers: [{name: r}]";
const ADD_SILENCE: &str = "silence add Noisy --author=ana --comment=test";

/// Runs `line` with a flag for each of `addresses`. Returns whether it succeeded, and all that it printed.
fn ctl(home: &Path, addresses: &[&str], line: &str) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_carillonctl"));
    command.env_clear().env("HOME", home);
    command.args(addresses.iter().map(|address| format!("--alertmanager.url=http://{address}")));

    let output = command.args(line.split(' ')).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn count(server: &Server, what: &str) -> usize {
    server.get(&format!("/api/v2/{what}")).as_array().unwrap().len()
}

/// Returns an address at which nothing listens.
fn closed() -> String {
    format!("127.0.0.1:{}", free_ports(1)[0])
}

/// Returns a port that takes connections and never answers, and its address.
fn hanging() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (listener, address)
}

/// Starts a mock node that reports the cluster's `status`, and closes the connection after any other request.
fn mock_node(status: &str) -> String {
    let (listener, address) = hanging();
    let body = json!({"cluster": {"status": status}, "config": {}}).to_string();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let request = read_request(&mut BufReader::new(&stream)).ok().flatten();
            if request.is_some_and(|(path, _)| path == "/api/v2/status") {
                let _ = write!(
                    stream,
                    "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
                    body.len()
                );
            }
        }
    });
    address
}

#[test]
fn an_alert_goes_to_all_nodes_and_those_that_fail_are_named() {
    let dirs = [(); 2].map(|()| dir_with(CONFIG));
    let [a, b] = dirs.each_ref().map(|dir| Server::start(dir.path(), &[]));
    let home = dirs[0].path();
    let (_port, hangs) = hanging();
    let down = closed();

    assert_eq!(ctl(home, &[&a.address, &b.address], "alert add First"), (true, String::new()));

    let addresses: [&str; 5] = [&format!("ana:secret@{hangs}"), &down, "no:port", &a.address, &b.address];
    let (has_succeeded, text) = ctl(home, &addresses, "--timeout=1h alert add Second");
    assert!(has_succeeded && text.contains(&hangs) && text.contains(&down) && text.contains("no:port"), "{text}");
    assert!(!text.contains("secret"), "{text}");
    assert_eq!([count(&a, "alerts"), count(&b, "alerts")], [2, 2]);

    let (has_succeeded, text) = ctl(home, &[&down, &hangs], "--timeout=1s alert add Third");
    assert!(!has_succeeded && text.contains("all 2 nodes have failed") && text.contains(&hangs), "{text}");
}

#[test]
fn other_commands_use_the_first_node_that_is_ready() {
    let dirs = [(); 2].map(|()| dir_with(CONFIG));
    let [a, b] = dirs.each_ref().map(|dir| Server::start(dir.path(), &[]));
    let home = dirs[0].path();
    let (_port, hangs) = hanging();
    let down = closed();
    let settling = mock_node("settling");

    let addresses: [&str; 5] = [&down, &hangs, &settling, &a.address, &b.address];
    let (has_succeeded, text) = ctl(home, &addresses, &format!("--timeout=1h {ADD_SILENCE}"));
    assert!(has_succeeded, "{text}");
    assert_eq!([count(&a, "silences"), count(&b, "silences")], [1, 0]);

    let (has_succeeded, text) = ctl(home, &[&down, &settling], "cluster show");
    assert!(has_succeeded && text.contains("no node is ready"), "{text}");
}

#[test]
fn a_change_that_was_not_answered_goes_to_no_other_node() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let dies = mock_node("ready");

    let (has_succeeded, text) = ctl(dir.path(), &[&dies, &server.address], ADD_SILENCE);
    assert!(!has_succeeded && text.contains(&format!("{dies}/api/v2/silences")), "{text}");
    assert_eq!(count(&server, "silences"), 0);
}

#[test]
fn the_settings_name_all_nodes_for_any_command_and_doctor_asks_each() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let down = closed();
    let folder = dir.path().join(".config/amtool");
    fs::create_dir_all(&folder).unwrap();
    let settings =
        format!("alertmanager.url: http://{down}\nalertmanager.urls: http://{down} http://{}", server.address);
    fs::write(folder.join("config.yml"), settings).unwrap();

    assert!(ctl(dir.path(), &[], ADD_SILENCE).0);
    assert!(!ctl(dir.path(), &[&down], ADD_SILENCE).0);

    let (_, text) = ctl(dir.path(), &[], "cluster doctor");
    assert!(text.contains(&format!("{down} does not answer")) && text.contains(&server.address), "{text}");
}

#[test]
fn a_node_that_hangs_does_not_cost_the_doctor_its_timeout() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let (_port, hangs) = hanging();

    let (has_succeeded, text) = ctl(dir.path(), &[&hangs, &server.address], "--timeout=1h cluster doctor");
    assert!(!has_succeeded && text.contains(&format!("{hangs} does not answer")), "{text}");
    assert!(!text.contains(&format!("{} does not answer", server.address)), "{text}");
}

#[test]
fn the_doctor_gives_up_a_hanging_node_even_if_no_other_answers() {
    let home = tempfile::tempdir().unwrap();
    let (_port, hangs) = hanging();

    let (has_succeeded, text) = ctl(home.path(), &[&closed(), &hangs], "--timeout=1m cluster doctor");
    assert!(!has_succeeded && text.contains("it was given up after 3s"), "{text}");
}

/// Starts a mock that answers each request with `body`. Returns its address, and the logins that it has got.
fn mock_with_logins(body: &'static str) -> (String, mpsc::Receiver<String>) {
    let (listener, address) = hanging();
    let (sender, logins) = mpsc::channel();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head = BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let logins: String = head.filter_map(|line| Some(line.split_once("Bearer ")?.1.to_owned())).collect();
            let _ = sender.send(logins);
            let _ =
                write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        }
    });
    (address, logins)
}

#[test]
fn replay_gives_each_server_only_its_own_login() {
    let (prometheus, at_prometheus) = mock_with_logins(r#"{"data": {"yaml": "{}", "groups": [], "result": []}}"#);
    let (node, at_node) = mock_with_logins("[]");
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path().display();
    fs::write(dir.path().join("config"), CONFIG).unwrap();
    for name in ["node", "prometheus"] {
        fs::write(dir.path().join(name), format!("authorization: {{credentials: {name}}}")).unwrap();
    }

    let logins = |flags: &str| {
        let line = format!("replay --prometheus.url=http://{prometheus} --since=1h {home}/config{flags}");
        let (has_succeeded, text) = ctl(dir.path(), &[&node], &line);
        assert!(has_succeeded, "{text}");
        [&at_node, &at_prometheus].map(|logins| Vec::from_iter(BTreeSet::from_iter(logins.try_iter())).join(","))
    };
    let of_node = format!(" --http.config.file={home}/node");
    let of_prometheus = format!(" --prometheus.http.config.file={home}/prometheus");

    assert_eq!(logins(&format!("{of_node}{of_prometheus}")), ["node", "prometheus"]);
    assert_eq!(logins(&of_node), ["node", ""]);
    assert_eq!(logins(&of_prometheus), ["", "prometheus"]);

    let folder = dir.path().join(".config/amtool");
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("config.yml"), format!("http.config.file: {home}/node")).unwrap();
    assert_eq!(logins(""), ["node", ""]);
}
