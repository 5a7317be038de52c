//! promtool evaluates the rules of `deploy/monitoring` on series that nodes have produced.

use std::{collections::BTreeMap, fs, process::Command};

use serde_json::json;

use super::site::{Failure, MINUTE, PLAIN, Site};

on_one_node_and_three!(a_revoked_key_raises_a_rule, a_receiver_that_hangs_raises_a_rule);

fn a_revoked_key_raises_a_rule(nodes: usize) {
    outage(nodes, "10m", Failure::Status401, 25, &[(20, true), (30, true), (34, false)]);
}

fn a_receiver_that_hangs_raises_a_rule(nodes: usize) {
    outage(nodes, "5m", Failure::Hang, 22, &[(20, true), (22, true), (36, false)]);
}

#[test]
fn attempts_that_are_an_hour_apart_raise_a_rule() {
    outage(1, "1h", Failure::Status401, 50, &[(20, true), (60, true), (64, false)]);
}

#[test]
fn a_short_outage_raises_no_rule() {
    for failure in [Failure::Status401, Failure::Status500, Failure::Hang] {
        outage(1, "5m", failure, 4, &(1..25).map(|minute| (minute, false)).collect::<Vec<_>>());
    }
}

/// The receiver fails for `minutes`. `expected` says at which minutes the rule fires.
fn outage(nodes: usize, group_interval: &str, failure: Failure, minutes: u64, expected: &[(u64, bool)]) {
    let Some(promtool) = crate::skip::peer("promtool") else { return };

    let mut site = Site::new(nodes, &PLAIN.replace("group_interval: 1m", &format!("group_interval: {group_interval}")));
    site.fail("on-call", failure);
    site.fire("Disk/a");
    let mut series = BTreeMap::<String, Vec<String>>::new();
    for minute in 0..=expected.last().unwrap().0 {
        site.until(minute * MINUTE);
        if minute == minutes {
            site.recover("on-call");
        }
        for node in 0..nodes {
            for line in site.scrape(node).lines().filter(|line| line.contains("{integration=\"webhook\"}")) {
                let (name, value) = line.rsplit_once(' ').unwrap();
                series.entry(name.replace('}', &format!(",instance=\"{node}\"}}"))).or_default().push(value.to_owned());
            }
        }
    }
    let input: Vec<_> =
        series.iter().map(|(name, values)| json!({"series": name, "values": values.join(" ")})).collect();
    let query = "count(ALERTS{alertname='CarillonNothingDelivered', alertstate='firing'}) or vector(0)";
    let check = |(minute, fires): &(u64, bool)| json!({"eval_time": format!("{minute}m"), "expr": query, "exp_samples": [{"labels": "{}", "value": u8::from(*fires)}]});
    let test = json!({"interval": "1m", "input_series": input, "promql_expr_test": Vec::from_iter(expected.iter().map(check))});
    let (file, rules) =
        (tempfile::NamedTempFile::new().unwrap(), concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/monitoring/alerts.yml"));
    fs::write(&file, json!({"rule_files": [rules], "tests": [test]}).to_string()).unwrap();
    let run = Command::new(promtool).args(["test", "rules"]).arg(file.path()).output().unwrap();
    assert!(run.status.success(), "{}\n{series:?}", String::from_utf8_lossy(&[run.stdout, run.stderr].concat()));
}
