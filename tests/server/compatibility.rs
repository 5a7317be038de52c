//! The flags, commands, API fields and metrics of the releases since 0.9.0 still exist (docs/upgrade.md).
//!
//! `tests/stored/interfaces` has a file for each release, with one item a line. A release's file never changes.

use std::{collections::BTreeSet, fs, path::Path, process::Command, time::Duration};

use serde_json::{Value, json};

use crate::support::{cluster::LocalCluster, hook::Hook, wait_for};

const RECORDINGS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stored/interfaces");

type Interface = BTreeSet<String>;

fn stdout(program: &Path, args: &[&str]) -> String {
    let output = Command::new(program).args(args).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Adds the server's flags with their defaults.
fn add_flags(server: &Path, interface: &mut Interface) {
    let help = stdout(server, &["--help"]);
    let flags = help.lines().filter_map(|line| line.strip_prefix("      --")?.split(' ').next());
    interface.extend(flags.map(|flag| format!("carillon --{flag}")));
}

/// Adds the flags and subcommands of `command`, recursively.
fn add_commands(tool: &Path, command: &[&str], interface: &mut Interface) {
    let completions = |word: &str| stdout(tool, &[&["--completion-bash"], command, &[word]].concat());
    for word in (completions("--") + &completions("")).lines().filter(|word| *word != "help") {
        let line = [command, &[word]].concat();
        if !word.starts_with('-') {
            add_commands(tool, &line, interface);
        } else if interface.contains(&format!("carillonctl {word}")) {
            // A global flag is listed once.
            continue;
        }
        interface.insert(format!("carillonctl {}", line.join(" ")));
    }
}

/// Adds the path and type of each value in a response.
fn add_fields(path: &str, value: &Value, interface: &mut Interface) {
    let kind = match value {
        Value::Null => return,
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(items) => {
            items.iter().for_each(|item| add_fields(&format!("{path}[]"), item, interface));
            "array"
        }
        Value::Object(fields) => {
            fields.iter().for_each(|(name, field)| add_fields(&format!("{path}.{name}"), field, interface));
            "object"
        }
    };
    interface.insert(format!("{path} {kind}"));
}

/// Adds the responses and metrics of a node that has a silence and has sent a notification.
fn add_http(server: &Path, interface: &mut Interface) {
    let hook = Hook::start();
    let config = json!({
        "route": {"receiver": "team", "group_wait": "0s"},
        "receivers": [{"name": "team", "webhook_configs": [{"url": hook.url()}]}],
    });
    let mut cluster = LocalCluster::new(1, &config.to_string(), &[]);
    cluster.nodes[0].set_program(server.to_str().unwrap());
    cluster.start();
    cluster.wait_formed();
    let node = &cluster.nodes[0];
    let silence = json!({
        "matchers": [{"name": "alertname", "value": "Other", "isRegex": false}],
        "startsAt": "2024-01-01T00:00:00Z", "endsAt": "2099-01-01T00:00:00Z", "createdBy": "ops", "comment": "test",
    });
    let id = node.post_silence(&silence).unwrap();
    assert!(node.post_alerts(&json!([{"labels": {"alertname": "Test"}}])));
    add_fields("webhook $", &hook.wait("a notification", |all| Some(all.first()?.json.clone())), interface);
    let decisions = "carillon/decisions?outcome=told";
    wait_for("the decision is recorded", Duration::from_secs(30), || {
        node.get(&format!("/api/v2/{decisions}")).filter(|body| body.to_string().contains("\"notified\""))
    });

    for route in ["alerts", "alerts/groups", "receivers", "silences", "silence/ID", "status", decisions] {
        let body = node.get(&format!("/api/v2/{}", route.replace("ID", &id))).expect(route);
        add_fields(&format!("GET /api/v2/{route} $"), &body, interface);
    }
    let metrics = node.metrics().unwrap();
    interface.extend(metrics.lines().filter_map(|line| Some(format!("metric {}", line.strip_prefix("# TYPE ")?))));
    for (method, path) in [
        ("GET", "/-/healthy"),
        ("GET", "/-/ready"),
        ("GET", "/api/v2/carillon/reachability"),
        ("POST", "/api/v2/carillon/receivers/team/test"),
        ("POST", "/-/reload"),
        ("DELETE", "/api/v2/silence/ID"),
    ] {
        let status = node.request(method, &path.replace("ID", &id), None).unwrap().status;
        if status != 404 {
            interface.insert(format!("{method} {path} {status}"));
        }
    }
}

/// The interface of a server and of the `carillonctl` beside it.
fn interface_of(server: &str) -> Interface {
    let (server, mut interface) = (Path::new(server), Interface::new());
    add_flags(server, &mut interface);
    add_commands(&server.with_file_name("carillonctl"), &[], &mut interface);
    add_http(server, &mut interface);
    interface
}

#[test]
fn nothing_that_was_released_is_gone() {
    let current = interface_of(env!("CARGO_BIN_EXE_carillon"));
    let mut checked = 0;
    for file in fs::read_dir(RECORDINGS).unwrap() {
        let path = file.unwrap().path();
        let released = fs::read_to_string(&path).unwrap();
        let gone: Vec<&str> = released.lines().filter(|item| !current.contains(*item)).collect();
        assert!(gone.is_empty(), "removed or changed since {}:\n{}", path.display(), gone.join("\n"));
        checked += released.lines().count();
    }
    assert!(checked > 300, "only {checked} items are recorded");
}

#[test]
#[ignore = "a step of docs/developing/releasing.md"]
fn record_the_interface_of_this_version() {
    let path = Path::new(RECORDINGS).join(concat!(env!("CARGO_PKG_VERSION"), ".txt"));
    assert!(!path.exists(), "this version is recorded already: set the new one in Cargo.toml");

    let interface = interface_of(env!("CARGO_BIN_EXE_carillon"));
    fs::write(path, Vec::from_iter(interface).join("\n") + "\n").unwrap();
}
