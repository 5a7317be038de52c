//! The hints of `carillonctl`, which change nothing that scripts read, and its proxy variables.

use std::{
    fs,
    os::unix::fs::symlink,
    process::{Command, Stdio},
};

use serde_json::json;

use crate::support::{Server, dir_with, hook::Hook};

const CONFIG: &str = "{route: {receiver: r}, receivers: [{name: r}]}";

/// Exit code, standard output and standard error.
fn ctl(address: &str, line: &str, variables: &[(&str, &str)]) -> (i32, String, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_carillonctl"))
        .arg(format!("--alertmanager.url=http://{address}"))
        .arg("--no-version-check")
        .args(line.split(' '))
        .env_clear()
        .envs(variables.iter().copied())
        .output()
        .unwrap();

    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap(),
        String::from_utf8(output.stderr).unwrap(),
    )
}

/// Like [`ctl`], with a terminal as standard error, which util-linux's `script` provides. `name` is the program's.
fn watched(name: &str, address: &str, line: &str) -> (i32, String, String) {
    let dir = tempfile::tempdir().unwrap();
    symlink(env!("CARGO_BIN_EXE_carillonctl"), dir.path().join(name)).unwrap();

    let words = line.replace(' ', "' '");
    let command =
        format!("stty -onlcr; ./{name} --alertmanager.url=http://{address} --no-version-check '{words}' >out");
    let output = Command::new("script")
        .args(["--quiet", "--return", "--command", &command, "/dev/null"])
        .current_dir(dir.path())
        .env_remove("XDG_CONFIG_HOME")
        .envs([("HOME", dir.path().to_str().unwrap()), ("SHELL", "/bin/sh")])
        .stdin(Stdio::null())
        .output()
        .unwrap();

    let out = fs::read_to_string(dir.path().join("out")).unwrap();
    (output.status.code().unwrap(), out, String::from_utf8(output.stdout).unwrap())
}

#[test]
fn list_stays_an_alertname_and_gets_a_hint_unless_it_finds_something() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let run = |line: &str| watched("carillonctl", &server.address, line);

    for group in ["alert", "silence"] {
        let hint = format!("Hint: \"list\" was taken as an alertname; did you mean `{group} query`?\n");
        assert_eq!(run(&format!("{group} list -o json")), (0, "[]\n".to_owned(), hint));
        assert_eq!(run(&format!("{group} DiskFull -o json")), (0, "[]\n".to_owned(), String::new()));
    }

    server.post_alerts(&json!([{"labels": {"alertname": "list"}}]));
    let (_, out, errors) = run("alert list");
    assert!(out.contains("\nlist ") && errors.is_empty(), "{out}{errors}");
}

#[test]
fn a_query_whose_alerts_are_all_muted_says_so() {
    let rules = "inhibit_rules: [{source_matchers: [alertname=Source], target_matchers: [inhibit=me]}]";
    let dir = dir_with(&format!("{{route: {{receiver: r}}, receivers: [{{name: r}}], {rules}}}"));
    let server = Server::start(dir.path(), &[]);
    let run = |line: &str| watched("carillonctl", &server.address, line);

    server.post_alerts(&json!([
        {"labels": {"alertname": "Source"}},
        {"labels": {"alertname": "Disk", "n": "1", "inhibit": "me"}},
        {"labels": {"alertname": "Disk", "n": "2", "silence": "me"}},
        {"labels": {"alertname": "Disk", "n": "3", "silence": "me", "inhibit": "me"}},
    ]));
    assert_eq!(run("silence add silence=me -c why").0, 0);

    for (matchers, hint) in [
        ("Disk n=1", "1 alert matches, but it is inhibited; `--inhibited` lists it."),
        ("Disk n=2 --inhibited", "1 alert matches, but it is silenced; `--silenced` lists it."),
        ("n=3", "1 alert matches, but it is silenced and inhibited; `--silenced --inhibited` lists it."),
        ("Disk", "3 alerts match, but they are silenced or inhibited; `--silenced --inhibited` lists them."),
    ] {
        assert_eq!(run(&format!("alert query -o json {matchers}")), (0, "[]\n".to_owned(), format!("Hint: {hint}\n")));

        let (flags, matchers) = (hint.split('`').nth(1).unwrap(), matchers.trim_end_matches(" --inhibited"));
        let (_, table, errors) = run(&format!("alert query {flags} {matchers}"));
        assert_eq!((table.matches("\nDisk ").count().to_string(), &*errors), (hint[..1].to_owned(), ""));
    }

    for line in ["alert Other", "alert Source --silenced", "alert Disk -r other", "alert alertname=~.+"] {
        assert_eq!(run(line).2, "", "{line}");
    }
}

#[test]
fn a_hint_follows_the_error() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);

    for (line, hint) in [
        ("alerts", "Hint: did you mean `alert`?"),
        ("silence delete some-id", "Hint: did you mean `silence expire`?"),
        ("silence add DiskFull", "Hint: give the reason with `-c TEXT`."),
    ] {
        let (code, out, errors) = ctl(&server.address, line, &[]);
        assert_eq!((code, &*out, errors.lines().last()), (1, "", Some(hint)));
        assert!(errors.starts_with("carillonctl: error: "), "{errors}");
    }
}

#[test]
fn a_silence_that_matches_nothing_is_created_with_a_hint() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([{"labels": {"alertname": "DiskFull", "instance": "db-1"}}]));

    let hint = |matchers: &str| {
        let (code, id, errors) = watched("carillonctl", &server.address, &format!("silence add -c why {matchers}"));
        assert_eq!(code, 0, "{errors}");
        assert_eq!(server.get(&format!("/api/v2/silence/{}", id.trim()))["comment"], "why");
        errors
    };

    for matchers in ["DiskFull", "instance=~db-[0-9]+ team!=web", "DiskFull team=\"\""] {
        assert_eq!(hint(matchers), "Hint: the silence matches 1 alert at present.\n", "{matchers}");
    }
    for (matchers, question) in [
        ("DiskFul", " Did you mean alertname=\"DiskFull\"?"),
        ("DiskFull instanse=db-1", " Did you mean instance=\"db-1\"?"),
        ("DiskFull instance=db-2", ""),
        ("instance=~db", ""),
        ("NodeDown", ""),
    ] {
        assert_eq!(hint(matchers), format!("Hint: the silence matches no alert at present.{question}\n"));
    }
}

#[test]
fn a_new_silence_is_told_with_its_number_of_alerts_its_heartbeats_and_its_slips() {
    let routes = "[{matchers: [alertname=Ping], receiver: dead-mans-snitch}, \
                  {matchers: [alertname=ExpectedAlertMissing, expected=Backup]}]";
    let receivers = "[{name: r}, {name: dead-mans-snitch}]";
    let dir = dir_with(&format!("{{route: {{receiver: r, routes: {routes}}}, receivers: {receivers}}}"));
    let server = Server::start(dir.path(), &[]);
    let hints = |matchers: &str| watched("carillonctl", &server.address, &format!("silence add -c why {matchers}")).2;

    // Together these alerts are larger than the answers that other hints read.
    let large = |n: u32| {
        let labels = json!({"alertname": "Down", "rack": "r2", "n": n.to_string()});
        json!({"labels": labels, "annotations": {"text": "x".repeat(8000)}})
    };
    server.post_alerts(&(0..300).map(large).collect());
    server.post_alerts(
        &["Watchdog", "Ping", "Backup"].iter().map(|name| json!({"labels": {"alertname": name}})).collect(),
    );

    assert_eq!(hints("rack=r2"), "Hint: the silence matches 300 alerts at present.\n");
    assert_eq!(
        hints("rack!=r1"),
        "Hint: the silence matches 303 alerts at present.\n\
         Hint: it mutes the heartbeats Backup, Ping, Watchdog, so a dead man's switch that waits for them will raise the alarm.\n"
    );
    assert!(hints("rack=r1 rack=r2").contains("\nHint: a label cannot match rack=\"r1\" and rack=\"r2\" at once; "));
}

#[test]
fn a_dry_run_prints_the_matching_alerts_and_creates_nothing() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let run = |line: &str| ctl(&server.address, line, &[]);
    let alert = |name: &str, rack: &str| json!({"labels": {"alertname": name, "rack": rack}});
    server.post_alerts(&json!([alert("Disk", "r1"), alert("Load", "r1"), alert("Other", "r2")]));
    assert_eq!(run("silence add Load -c why").0, 0);

    for form in ["simple", "json"] {
        let (code, out, errors) = run(&format!("silence add rack=r1 --dry-run -o {form}"));
        assert_eq!((code, &*errors), (0, ""));
        assert!(out.contains("Disk") && out.contains("Load") && !out.contains("Other"), "{out}");
    }

    let (_, _, hints) = watched("carillonctl", &server.address, "silence add rack=r1 --dry-run -c why");
    assert_eq!(hints, "Hint: the silence matches 2 alerts at present.\n");
    assert_eq!(run("silence add rack=r1 --dry-run -d 2").0, 1);
    assert_eq!(server.get("/api/v2/silences").as_array().unwrap().len(), 1);
}

#[test]
fn an_empty_query_of_silences_by_pattern_says_why_it_is_empty() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let run = |line: &str| watched("carillonctl", &server.address, line);
    for matcher in ["instance=r7-h1", "instance=~r8-.*"] {
        assert_eq!(run(&format!("silence add {matcher} -c why")).0, 0);
    }

    let (code, out, hint) = run("silence query -q instance=~r7-.*");
    assert_eq!((code, &*out), (0, ""));
    assert!(hint.starts_with("Hint: instance=~\"r7-.*\" finds only silences that have this very matcher"), "{hint}");

    for matcher in ["instance=~r8-.*", "instance=r7-h2"] {
        assert_eq!(run(&format!("silence query {matcher}")).2, "", "{matcher}");
    }
}

#[test]
fn a_command_that_succeeds_gives_no_hint_in_a_pipe_or_under_the_name_amtool() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([{"labels": {"alertname": "Watchdog"}}]));

    for line in [
        "silence add Watchdog -c why",
        "silence add host=a host=b -c why",
        "silence query host=~a.*",
        "silence list",
        "alert query Watchdog",
        "alert list",
    ] {
        assert!(watched("carillonctl", &server.address, line).2.starts_with("Hint: "), "{line}");
        for (code, _, errors) in [ctl(&server.address, line, &[]), watched("amtool", &server.address, line)] {
            assert_eq!((code, &*errors), (0, ""), "{line}");
        }
    }
}

#[test]
fn an_unreadable_answer_is_reported_with_the_method_of_its_request() {
    let other = Hook::start();
    let address = other.url().replace("http://", "").replace("/hook", "");

    for (line, method) in [("silence add a=b -a me -c why", "POST"), ("silence query", "GET")] {
        let (code, _, errors) = ctl(&address, line, &[]);
        assert!(code == 1 && errors.contains(&format!("{method} http://{address}/api/v2/silences")), "{errors}");
    }
}

#[test]
fn the_proxy_variables_count_except_for_loopback() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);

    for name in ["HTTP_PROXY", "http_proxy"] {
        let proxy = Hook::start();
        let url = proxy.url().replace("/hook", "");
        for address in ["alertmanager.test:9093", server.address.as_str()] {
            let (code, _, errors) = ctl(address, "alert add DiskFull", &[(name, &url)]);
            assert_eq!(code, 0, "{errors}");
        }

        let asked: Vec<String> = proxy.notifications().into_iter().map(|request| request.path).collect();
        assert_eq!(asked, ["http://alertmanager.test:9093/api/v2/alerts"]);
    }
}
