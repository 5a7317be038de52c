//! Each test belongs to a tier: plain `cargo test` runs the quick one, and `tests/all` the long one too.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use regex::Regex;
use serde_json::Value;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const LONG_TIER: &str = r#" = "long tier""#;

/// The words of an array in `tests/all`.
fn listed(array: &str) -> BTreeSet<&'static str> {
    let (_, rest) = include_str!("all").split_once(&format!("\n{array}=(")).unwrap();
    let (words, _) = rest.split_once(')').unwrap();
    words.split_whitespace().collect()
}

#[test]
fn each_target_that_cargo_test_leaves_out_is_in_the_long_tier() {
    let arguments = ["metadata", "--no-deps", "--offline", "--format-version=1"];
    let output = Command::new(env!("CARGO")).args(arguments).current_dir(ROOT).output().unwrap();
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();

    let targets = metadata["packages"][0]["targets"].as_array().unwrap();
    let left_out = targets.iter().filter(|target| target["kind"][0] == "test" && target["test"] == false);
    let names: BTreeSet<&str> = left_out.map(|target| target["name"].as_str().unwrap()).collect();

    assert_eq!(names, listed("long_targets"), "Cargo.toml and tests/all differ");
}

#[test]
fn an_ignored_test_is_in_the_long_tier_or_is_listed_as_apart() {
    let ignored = Regex::new(r"(?ms)^ *#\[ignore([^\n]*)\]$.*?fn (\w+)").unwrap();
    let root = glob::Pattern::escape(ROOT);
    let files = ["src", "tests"].into_iter().flat_map(|top| glob::glob(&format!("{root}/{top}/**/*.rs")).unwrap());

    let mut long_tests = 0;
    for file in files.map(Result::unwrap) {
        let text = fs::read_to_string(&file).unwrap();
        let is_in_long_target =
            listed("long_targets").iter().any(|target| file.starts_with(Path::new(ROOT).join("tests").join(target)));

        for (_, [reason, name]) in ignored.captures_iter(&text).map(|found| found.extract()) {
            let is_apart = is_in_long_target || listed("apart").iter().any(|part| name.contains(part));
            if reason == LONG_TIER {
                assert!(!is_apart, "tests/all does not run {name}");
                long_tests += 1;
            } else {
                assert!(is_apart, "{name} needs the reason \"long tier\", or a place in the list `apart` of tests/all");
            }
        }
    }

    assert!(long_tests > 0, "no ignored test was found");
}
