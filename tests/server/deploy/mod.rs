//! Checks the files under `deploy/`: they parse, their references resolve, their flags and configurations are accepted,
//! and their metrics exist. systemd-analyze, kubectl and promtool are run too if they are installed.

mod build_script;
mod deployers;
mod docker;
mod kubernetes;
mod monitoring;
mod notify;
mod operator;
mod packages;
mod systemd;

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use carillon::config::{LoadOptions, load, server_flags};
use serde_json::Value;

use crate::support;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn deploy(path: &str) -> PathBuf {
    root().join("deploy").join(path)
}

fn read(path: &str) -> String {
    let path = deploy(path);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn yaml(path: &str) -> Value {
    carillon::go::yaml::from_str(&read(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The configuration loads, without a warning.
fn loads(path: &Path) {
    let loaded = load(path, &LoadOptions::default()).unwrap_or_else(|e| panic!("{path:?}: {e}"));
    assert_eq!(loaded.warnings, Vec::<String>::new(), "{path:?}");
}

/// Parses server arguments, which must be valid.
fn options(args: &[String]) -> server_flags::Options {
    match server_flags::parse(args.iter().cloned(), "v") {
        Ok(server_flags::Command::Run(options)) => *options,
        other => panic!("{args:?}: {other:?}"),
    }
}

fn texts(value: &Value) -> Vec<String> {
    let array = value.as_array().unwrap_or_else(|| panic!("no list: {value}"));
    array.iter().map(|item| item.as_str().unwrap_or_else(|| panic!("no text: {item}")).to_owned()).collect()
}

/// The program if it is installed. Otherwise prints that the check is skipped.
fn tool(name: &str) -> Option<Command> {
    let found =
        Command::new(name).arg("--help").stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
    if found.is_err() {
        crate::support::skip(&format!("`{name}` is not installed"));
        return None;
    }
    Some(Command::new(name))
}

/// What the command prints; it must succeed.
fn output(mut command: Command) -> String {
    let output = command.stdin(Stdio::null()).output().unwrap();
    let text = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{command:?}: {text}");
    text
}

fn files_under(folder: &Path, found: &mut BTreeSet<PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files_under(&path, found);
        } else {
            found.insert(path);
        }
    }
}

#[test]
fn no_file_is_left_unchecked() {
    let mut found = BTreeSet::new();
    files_under(&deploy(""), &mut found);
    found.retain(|path| path.extension().is_none_or(|extension| extension != "md"));
    let lists = [systemd::FILES, kubernetes::FILES, docker::FILES, monitoring::FILES, operator::FILES, packages::FILES];
    let checked: BTreeSet<PathBuf> = lists.iter().flat_map(|list| list.iter()).map(|file| deploy(file)).collect();
    assert_eq!(found, checked);
}

#[test]
fn files_that_texts_name_exist() {
    let mut texts = BTreeSet::new();
    files_under(&deploy(""), &mut texts);
    let mut named = 0;
    for path in texts {
        let text = std::fs::read_to_string(&path).unwrap();
        let is_of_a_path = |c: char| c.is_ascii_alphanumeric() || "/-_.".contains(c);
        for word in text.split(|c| !is_of_a_path(c)).map(|word| word.trim_end_matches(['.', '/'])) {
            if word.starts_with("deploy/") || word.starts_with("config/") {
                assert!(root().join(word).exists(), "{} names {word}", path.display());
                named += 1;
            }
        }
    }
    assert!(named > 10, "{named}");
}
