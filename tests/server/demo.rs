//! What `carillon demo` leaves for its user to look at, and how it ends.

use std::{
    io::{self, BufRead, BufReader},
    process::{Child, Command, Stdio},
    time::Duration,
};

use serde_json::Value;

use crate::support::{http, wait_for};

/// Ends the demo as Ctrl-C does.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        Command::new("kill").args(["-INT", &self.0.id().to_string()]).status().unwrap();
        self.0.wait().unwrap();
    }
}

fn get(url: &str) -> String {
    let rest = url.strip_prefix("http://").unwrap();
    let (address, path) = rest.split_at(rest.find('/').unwrap());

    let answer = http::request(address, "GET", path, None).unwrap();
    assert_eq!(answer.status, 200, "{url}");
    answer.text()
}

fn alerts(node: &str, query: &str) -> Vec<Value> {
    serde_json::from_str(&get(&format!("{node}/api/v2/alerts?{query}"))).unwrap()
}

fn names(node: &str, query: &str) -> Vec<String> {
    let name = |alert: &Value| alert["labels"]["alertname"].as_str().unwrap().to_owned();
    let mut names: Vec<String> = alerts(node, query).iter().map(name).collect();
    names.sort_unstable();
    names
}

/// The word at `index` from the end, of each line in the paragraph under `heading`.
fn column<'a>(output: &'a [String], heading: &str, index: usize) -> Vec<&'a str> {
    let below = output.iter().skip_while(|line| !line.starts_with(heading)).skip(1);
    below.take_while(|line| !line.is_empty()).map(|line| line.rsplit(' ').nth(index).unwrap()).collect()
}

#[test]
#[ignore = "long tier"]
fn the_demo_keeps_samples_firing_and_names_pages_that_show_them() {
    let temporary = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_carillon"));
    command.arg("demo").env("TMPDIR", temporary.path()).stdout(Stdio::piped());
    let mut demo = Running(command.spawn().unwrap());

    let lines = BufReader::new(demo.0.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
    let output: Vec<String> = lines.take_while(|line| !line.contains("Ctrl-C")).collect();
    println!("{}", output.join("\n"));

    let mut notified = column(&output, "Now sample alerts", 2);
    notified.sort_unstable();
    assert_eq!(notified, ["CertificateExpires", "CheckoutErrors", "HostDown"]);

    let nodes = column(&output, "Three nodes", 0);
    assert_eq!(nodes.len(), 3);
    for node in &nodes {
        assert_eq!(names(node, "silenced=false&inhibited=false"), notified);
        assert_eq!(names(node, "active=false&inhibited=false"), ["DiskFillingUp"]);
        assert_eq!(names(node, "active=false&silenced=false"), ["ReplicaLag"]);
    }

    let pages = column(&output, "Open the web UI", 0);
    assert_eq!(pages.len(), 4);
    for (page, text) in pages.into_iter().zip(["CheckoutErrors", "HostDown", "retired next month", "node-2"]) {
        assert!(get(page).contains(text), "{page} lacks {text}");
    }

    let drill = output.iter().position(|line| line.contains("cluster drill")).unwrap();
    let flags = output[drill].split(' ').filter(|word| word.starts_with("--listen") || word.starts_with("--max"));
    let drilled = Command::new(env!("CARGO_BIN_EXE_carillonctl"))
        .args(["cluster", "drill", "--duration=5s"])
        .args(flags)
        .args(output[drill + 1].split_whitespace())
        .output()
        .unwrap();
    assert!(drilled.status.success(), "{drilled:?}");

    let processes = column(&output, "It names the node", 0);
    assert_eq!(processes, ["node-0", "node-1", "node-2"]);

    let before = alerts(nodes[0], "");
    wait_for("all samples are posted again", Duration::from_secs(30), || {
        let now = alerts(nodes[0], "");
        let is_extended = |(new, old): &(&Value, &Value)| new["endsAt"].as_str() > old["endsAt"].as_str();
        (now.iter().zip(&before).filter(is_extended).count() == 5).then_some(())
    });

    drop(demo);
    assert_eq!(std::fs::read_dir(temporary.path()).unwrap().count(), 0);
}

#[test]
fn the_demo_ends_quietly_when_nobody_reads_it() {
    let temporary = tempfile::tempdir().unwrap();
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    let mut command = Command::new(env!("CARGO_BIN_EXE_carillon"));
    let ended = command.arg("demo").env("TMPDIR", temporary.path()).stdout(writer).output().unwrap();

    assert!(ended.status.success() && ended.stderr.is_empty(), "{ended:?}");
    assert_eq!(std::fs::read_dir(temporary.path()).unwrap().count(), 0);
}
