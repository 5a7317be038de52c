//! `carillonctl config join` on random configurations. Each is written twice: as one file, and split among teams.

use std::{
    fs,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::Path,
    process::{Command, Stdio},
};

use carillon::go::yaml;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};

use crate::support::{number_from, peer};

/// Texts that a careless writer of YAML would change. Their further lines are indented for a key in column 4.
const TEXTS: [&str; 18] = [
    "0123456",
    "1e3",
    "0x1F",
    "1_000",
    "no",
    "08:00",
    "2024-01-01",
    "'null'",
    "!!str 1.50",
    "${PASSWORD}",
    "$(PASSWORD)",
    "'it''s # C:\\new'",
    "\"tab\\t 🔥 \\u2028 \\\"\"",
    "'{{ .Status }}'",
    "two\n      lines",
    "|+\n      a\n\n       b\n",
    "|2-\n        indented\n      # no comment",
    ">\n      folded\n      text\n\n      more",
];

/// The items that one file adds to each list, without indentation. `§` follows the name of each anchor.
#[derive(Default)]
struct Part {
    receivers: String,
    route: String,
    others: [String; 3],
}

const OTHERS: [&str; 3] = ["inhibit_rules", "time_intervals", "templates"];

fn part(team: &str, rng: &mut StdRng) -> Part {
    let mut text = || *TEXTS.choose(rng).unwrap();
    let receivers = format!(
        "- name: &name§ {team}\n  email_configs:\n  - &mail§\n    to: {team}@example.org\n    auth_password: {}\n    text: {}\n\
         - name: {team}-pager\n  email_configs:\n  - <<: *mail§\n    to: pager@example.org\n    html: {}\n  - *mail§\n",
        text(),
        text(),
        text(),
    );

    let mut part = Part { receivers, ..Part::default() };
    part.route = format!(
        "receiver: *name§\nmatchers: [team=\"{team}\"]\ncontinue: {}\ngroup_wait: &wait§ {}s\nroutes:\n\
         - {{matchers: ['severity=~\"critical|high\"'], receiver: {team}-pager, group_wait: *wait§}}\n",
        ["yes", "false"].choose(rng).unwrap(),
        rng.random_range(1..60),
    );

    if rng.random() {
        part.others[0] =
            format!("- {{source_matchers: [alertname=Down], target_matchers: [team={team}], equal: [dc]}}\n");
    }
    if rng.random() {
        part.others[1] =
            format!("- name: {team}\n  time_intervals: [{{times: [{{start_time: 08:00, end_time: '17:00'}}]}}]\n");
        part.route += &format!("active_time_intervals: [{team}]\n");
    }
    if rng.random() {
        part.others[2] = format!("- ../{team}/*.tmpl\n");
    }
    part
}

fn indented(text: &str, spaces: usize) -> String {
    text.lines().map(|line| format!("{:spaces$}{line}\n", "")).collect()
}

/// Writes the lists of `parts` as one file, with `route` after the receivers, whose anchors it uses.
fn file(parts: &[Part], route: &str, spaces: usize) -> String {
    let list = |key: &str, items: String| {
        if items.is_empty() { items } else { format!("{key}:\n{}", indented(&items, spaces)) }
    };

    let mut text = list("receivers", parts.iter().map(|part| &*part.receivers).collect()) + route;
    for (index, key) in OTHERS.into_iter().enumerate() {
        text += &list(key, parts.iter().map(|part| &*part.others[index]).collect());
    }
    text
}

/// Writes the main file with the routes and lists of `parts`.
fn main_file(parts: &[Part]) -> String {
    let routes: String = parts.iter().map(|part| format!("  -\n{}", indented(&part.route, 4))).collect();
    let route = format!("route:\n  receiver: main\n  group_by: [...]\n  routes:\n{routes}");
    "global: {smtp_smarthost: 'localhost:25', smtp_from: am@example.org}\n".to_owned() + &file(parts, &route, 0)
}

/// Returns `part` with `suffix` after the name of each anchor.
fn with_anchors(part: &Part, suffix: &str) -> Part {
    Part {
        receivers: part.receivers.replace('§', suffix),
        route: part.route.replace('§', suffix),
        others: part.others.clone(),
    }
}

/// Returns `text` as one of several editors would save it.
fn saved(text: &str, rng: &mut StdRng) -> Vec<u8> {
    match rng.random_range(0..5) {
        0 => text.replace('\n', "\r\n").into_bytes(),
        1 => format!("\u{feff}---\n{text}").into_bytes(),
        2 => format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        _ => text.into(),
    }
}

fn output_of(program: &Path, dir: &Path, arguments: &[&str], seed: u64) -> String {
    let output = Command::new(program).args(arguments).current_dir(dir).stdin(Stdio::null()).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "seed {seed}, {arguments:?}: {text}{}", String::from_utf8_lossy(&output.stderr));
    text
}

#[test]
fn a_configuration_that_is_split_and_joined_again_has_not_changed() {
    let ctl = Path::new(env!("CARGO_BIN_EXE_carillonctl"));
    let amtool = peer("amtool");

    for seed in 0..number_from("CARILLON_SEEDS").unwrap_or(10) {
        let rng = &mut StdRng::seed_from_u64(seed);
        let names = &["main", "db", "web", "shop"][..rng.random_range(2..=4)];
        let parts: Vec<Part> = names.iter().map(|name| part(name, rng)).collect();

        let home = tempfile::tempdir().unwrap();
        let dir = home.path();
        let whole = main_file(&Vec::from_iter(parts.iter().zip(names).map(|(part, name)| with_anchors(part, name))));
        fs::write(dir.join("whole.yml"), &whole).unwrap();

        // All parts use the same names for their anchors.
        for (part, name) in parts.iter().zip(names) {
            let own = [with_anchors(part, "")];
            let route = format!("route:\n{}", indented(&own[0].route, rng.random_range(1..5)));
            let text = if *name == "main" { main_file(&own) } else { file(&own, &route, rng.random_range(0..5)) };
            fs::write(dir.join(name), saved(&text, rng)).unwrap();
        }

        let joined = output_of(ctl, dir, &[&["config", "join"], names].concat(), seed);
        fs::write(dir.join("joined.yml"), &joined).unwrap();

        // `diff` does not print secrets, so the values are compared too.
        assert_eq!(yaml::document(&joined).unwrap(), yaml::document(&whole).unwrap(), "seed {seed}");
        let diff = output_of(ctl, dir, &["diff", "--exit-code", "whole.yml", "joined.yml"], seed);
        assert!(diff.contains("\n0 of ") && diff.contains(", 0 to the same receivers"), "seed {seed}: {diff}");

        if let Some(amtool) = &amtool {
            let summary = |file| output_of(amtool, dir, &["check-config", file], seed).replace(file, "");
            assert_eq!(summary("joined.yml"), summary("whole.yml"), "seed {seed}");
        }
    }
}

/// Runs `join --write` in `dir` after the shell's commands `before`, and returns its errors if it fails.
fn write(dir: &Path, before: &str, arguments: &str) -> Result<(), String> {
    let script = format!("{before} exec \"$0\" config join --write={arguments}");
    let mut shell = Command::new("sh");
    let output = shell.args(["-c", &script, env!("CARGO_BIN_EXE_carillonctl")]).current_dir(dir).output().unwrap();

    assert_eq!(output.stdout, b"");
    if output.status.success() { Ok(()) } else { Err(String::from_utf8(output.stderr).unwrap()) }
}

/// Returns a directory with a `main` file, a `good` team's file of over 4 KiB, and a `bad` one.
fn parts() -> tempfile::TempDir {
    let home = tempfile::tempdir().unwrap();
    let good = format!("route: {{matchers: [team=db], labels: {{text: {}}}}}", "x".repeat(5000));
    for (name, text) in
        [("main", "route: {receiver: a}\nreceivers: [{name: a}]"), ("good", &good), ("bad", "route: {}")]
    {
        fs::write(home.path().join(name), text).unwrap();
    }
    home
}

#[test]
fn a_written_file_keeps_its_inode_and_mode() {
    let home = parts();
    let (dir, target) = (home.path(), home.path().join("out"));
    write(dir, "", "out main").unwrap();
    fs::set_permissions(&target, fs::Permissions::from_mode(0o640)).unwrap();
    let before = fs::metadata(&target).unwrap();

    for files in [&["main", "good"][..], &["main"]] {
        write(dir, "umask 077;", &format!("out {}", files.join(" "))).unwrap();

        let after = fs::metadata(&target).unwrap();
        assert_eq!((after.ino(), after.mode()), (before.ino(), before.mode()));
        let ctl = Path::new(env!("CARGO_BIN_EXE_carillonctl"));
        assert_eq!(
            fs::read_to_string(&target).unwrap(),
            output_of(ctl, dir, &[&["config", "join"], files].concat(), 0)
        );
    }
}

#[test]
fn a_refusal_or_a_failed_write_leaves_the_file_as_it_was() {
    let home = parts();
    let dir = home.path();
    let content = |name: &str| fs::read_to_string(dir.join(name)).ok();

    for old in [None, Some("short".to_owned()), Some("long\n".repeat(2000))] {
        if let Some(old) = &old {
            fs::write(dir.join("out"), old).unwrap();
        }

        assert!(write(dir, "", "out main good bad").unwrap_err().contains("does not require team"));
        assert_eq!(content("out"), old);
        let error = write(dir, "ulimit -f 2;", "out main good").unwrap_err();
        assert!(error.contains("cannot write out: ") && error.contains("Nothing has changed"), "{error}");
        assert_eq!(content("out"), old);
    }

    let main = content("main");
    assert!(write(dir, "", "./main main good").unwrap_err().contains("one of the files that are joined"));
    assert!(write(dir, "", ". main good").unwrap_err().contains("not a regular file"));
    assert!(write(dir, "", "main good").unwrap_err().contains("name the main file first"));
    assert_eq!(content("main"), main);

    fs::write(dir.join("out"), "route:\n  routes:\n  - include: good\n").unwrap();
    assert!(write(dir, "", "out main").unwrap_err().contains("it is a main file"));
}
