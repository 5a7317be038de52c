use proptest::prelude::*;

use super::file::ParsedFile;
use crate::{
    alert::matcher::ParseMode,
    carillonctl::testing::{ctl, example},
};

const EXAMPLES: [&str; 5] = ["routing", "escalation", "fallback", "expected-alerts", "two-sites"];

fn with_config(name: &str, config: &str) -> (String, bool) {
    let tests = example(&format!("{name}.test.yml"));
    ctl("test DIR/t.yml", &[("t.yml", &tests), (&format!("{name}.yml"), config)])
}

fn run(flags: &str, tests: &str) -> (String, bool) {
    let file = format!("config_file: c.yml\ntests:\n{tests}");
    ctl(&format!("test {flags}DIR/t.yml"), &[("t.yml", &file), ("c.yml", &example("routing.yml"))])
}

#[test]
fn the_examples_pass_their_tests() {
    for name in EXAMPLES {
        let (text, passes) = with_config(name, &example(&format!("{name}.yml")));
        assert!(passes, "{name}:\n{text}");
    }
}

#[test]
#[ignore = "long tier"]
fn a_changed_matcher_interval_or_continue_fails_the_tests_of_an_example() {
    let edit_points =
        regex::Regex::new(r#"(?m)^[^#\n]*?(?:matchers: \[\w+=~?"|group_wait: |_interval: |continue: |_time: "\d)()"#)
            .unwrap();

    let mut count = 0;
    for name in EXAMPLES {
        let config = example(&format!("{name}.yml"));
        for at in edit_points.captures_iter(&config).map(|found| found.get(1).unwrap().start()) {
            let (before, after) = config.split_at(at);
            let changed = match after.strip_prefix("true") {
                Some(after) => format!("{before}false{after}"),
                None if before.ends_with(' ') || before.ends_with('"') => format!("{before}1{after}"),
                None => format!("{before}1{}", &after[1..]),
            };

            let (text, passes) = with_config(name, &changed);
            assert!(!passes && text.contains("FAIL"), "{name}: {:?}\n{text}", before.lines().last());
            count += 1;
        }
    }

    assert!(count > 25, "{count}");
}

#[test]
fn the_end_of_a_drills_alert_does_not_outlast_a_long_silence() {
    for (name, is_end_sent) in [("A", true), ("CarillonDrill", false)] {
        let test = format!(
            "
- duration: 4h
  alerts: [{{labels: {{alertname: {name}, severity: critical}}, until: 2m}}]
  silences: [{{matchers: [severity=critical], from: 2m, until: 3h}}]
  expected_notifications: [{{at: 10s, receiver: on-call, firing: 1}}]"
        );
        let (text, passes) = run("", &test);
        assert_eq!(passes, !is_end_sent, "{text}");
    }
}

#[test]
fn resolutions_pass_silences_unless_the_test_forbids_it() {
    let test = |key: &str| {
        format!(
            "
- {key}
  alerts: [{{labels: {{alertname: A, severity: critical}}, until: 2m}}]
  silences: [{{matchers: [alertname=A], from: 1m}}]
  expected_notifications:
  - {{at: 10s, receiver: on-call, firing: 1}}
  - {{at: 5m10s, receiver: on-call, resolved: 1}}"
        )
    };

    for (key, is_on) in
        [("name: a", true), ("silences_send_resolved: true", true), ("silences_send_resolved: false", false)]
    {
        let (text, passes) = run("", &test(key));
        assert_eq!(passes, is_on, "{text}");
    }
}

#[test]
fn a_failure_shows_the_timeline_with_reasons() {
    let tests = "
- name: both
  duration: 6m
  alerts:
  - {labels: {alertname: A, severity: critical}, until: 1m}
  - labels: {alertname: A, severity: warning}
  expected_notifications:
  - {at: 0s..1m, receiver: on-call, firing: 1}
  - {at: 30s, receiver: operators, firing: 1}
  - {at: 5m10s, receiver: on-call, resolved: [{severity: critical}]}";
    let expected = r#"FAIL both (t.yml:4)
    10s    on-call    firing 1    first notification
  - 30s    operators  firing 1    expected, not sent
    30s    operators  muted 1     {alertname="A", severity="warning"} inhibited by {alertname="A",
                                  severity="critical"} (inhibit_rules[0])
    5m10s  on-call    resolved 1  all alerts resolved
  + 5m30s  operators  firing 1    sent, not expected: first notification, {alertname="A",
                                  severity="warning"}
1 of 1 tests failed.
"#;

    assert_eq!(run("", tests), (expected.to_owned(), false));
}

#[test]
fn a_test_passes_with_the_expectations_that_print_writes() {
    let test = "  - alerts: [{labels: {alertname: A, severity: critical, team: database}, until: 7m}]\n";
    let (printed, passes) = run("--print ", test);
    assert!(passes && printed.contains("- {at: 10m10s, receiver: on-call, resolved: 1}"), "{printed}");

    assert!(run("", &format!("{test}{printed}")).1);
    assert!(run("", test).0.contains("t.yml:3: tests[0]: the test expects nothing"));
}

#[test]
fn at_the_moment_of_a_flush_silences_and_alerts_come_first() {
    let alert = |more: &str| format!("{{labels: {{alertname: A, team: database, n: '{}'}}, {more}}}", more.len());
    let tests = format!(
        "- {{alerts: [{}, {}], expected_notifications: [{{at: 30s, receiver: database, firing: 2}}]}}\n\
         - {{alerts: [{}], silences: [{{matchers: [alertname=A], from: 30s}}], expected_notifications: []}}\n\
         - {{alerts: [{}], expected_notifications: []}}\n",
        alert(""),
        alert("from: 30s"),
        alert(""),
        alert("until: 30s"),
    );

    let (text, passes) = run("", &tests);
    assert!(passes, "{text}");
}

#[test]
fn contains_finds_a_text_in_an_encoded_mail() {
    let with = |text: &str| {
        let expected =
            format!("{{at: 30s, receiver: database, integration: 'email[0]', firing: 1, contains: '{text}'}}");
        run(
            "",
            &format!(
                "- {{alerts: [{{labels: {{alertname: Büro, team: database}}}}], expected_notifications: [{expected}]}}"
            ),
        )
    };

    assert!(with("[FIRING:1] Büro").1);
    assert!(with("RESOLVED").0.contains("expected, but its text lacks \"RESOLVED\""));
}

#[test]
fn mistakes_have_their_line_and_key() {
    for (tests, said) in [
        ("- alert: []", "t.yml:3: tests[0].alert: field alert not found"),
        ("- alerts:\n  - labels: {a: b}\n    until: 5", "t.yml:5: tests[0].alerts[0].until: "),
        ("- alerts: [{labels: {a: b}}]\n  duration: 1y", "t.yml:4: tests[0].duration: a test lasts at most 31d"),
        (
            "- alerts: [{labels: {a: b}}]\n  expected_notifications:\n  - {at: 1s, receiver: x, firing: 1}",
            "t.yml:5: tests[0].expected_notifications[0].receiver: there is no receiver \"x\"",
        ),
        (
            "- alerts: [{labels: {a: b}}]\n  expected_notifications: []\n  silences: [{matchers: [a=~.*]}]",
            "t.yml:5: tests[0].silences[0]: ",
        ),
    ] {
        let (text, passes) = run("", tests);
        assert!(!passes && text.contains(said), "{text}");
    }
}

#[test]
fn a_preview_needs_no_secret_file() {
    let config = "route: {receiver: r, group_by: [alertname]}\nreceivers:\n- name: r\n  \
                  slack_configs: [{api_url_file: /absent, channel: c, send_resolved: true}]";
    let (text, passes) = ctl("preview --config.file=DIR/c Disk a=b", &[("c", config)]);
    assert!(passes && text.contains("== r, slack[0], firing") && text.contains("title: [RESOLVED] Disk (b)"), "{text}");
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_damaged_file_panics(at in 0..2000usize, length in 0..30usize, text in "[ -~\n]{0,6}") {
        let mut file = example("routing.test.yml").into_bytes();
        let at = at.min(file.len());
        file.splice(at..(at + length).min(file.len()), text.bytes());
        if let Err(notes) = ParsedFile::of(&String::from_utf8_lossy(&file), ParseMode::Fallback) {
            prop_assert!(!notes.is_empty());
        }
    }
}

#[test]
fn all_documents_run_and_json_has_their_lines() {
    let test = "- alerts: [{labels: {team: database}, expected_receivers: [database]}]\n";
    let (text, passes) =
        run("-o json ", &format!("{test}...\n# None\n---\n---\ntests:\n{}", test.replace("[database]", "[]")));

    let tests = &serde_json::from_str::<serde_json::Value>(&text).unwrap()["files"][0]["tests"];
    assert!(
        !passes && tests[0]["result"] == "passed" && tests[1]["result"] == "failed" && tests[1]["line"] == 9,
        "{text}"
    );
}

#[test]
fn a_test_of_receivers_alone_fails_for_a_broken_template() {
    let test = "config_file: c.yml\ntests: [{alerts: [{labels: {alertname: A}, expected_receivers: [r]}]}]";
    for (name, wanted) in [("slack.default.title", true), ("gone", false)] {
        let slack = format!("api_url: 'http://x/', text: '{{{{ template \"{name}\" . }}}}'");
        let config = format!("route: {{receiver: r}}\nreceivers: [{{name: r, slack_configs: [{{{slack}}}]}}]");

        let (text, passes) = ctl("test DIR/t.yml", &[("t.yml", test), ("c.yml", &config)]);
        assert_eq!(passes, wanted, "{text}");
    }
}
