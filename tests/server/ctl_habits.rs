//! The hints of `carillonctl`, which change nothing that scripts read, and its proxy variables.

use std::process::Command;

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

#[test]
fn list_stays_an_alertname_and_gets_a_hint_unless_it_finds_something() {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let run = |line: &str| ctl(&server.address, line, &[]);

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
    let run = |line: &str| ctl(&server.address, line, &[]);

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
        let (code, id, errors) = ctl(&server.address, &format!("silence add -c why {matchers}"), &[]);
        assert_eq!(code, 0, "{errors}");
        assert_eq!(server.get(&format!("/api/v2/silence/{}", id.trim()))["comment"], "why");
        errors
    };

    for matchers in ["DiskFull", "instance=~db-[0-9]+ team!=web", "DiskFull team=\"\""] {
        assert_eq!(hint(matchers), "", "{matchers}");
    }
    for (matchers, question) in [
        ("DiskFul", " Did you mean alertname=\"DiskFull\"?"),
        ("DiskFull instanse=db-1", " Did you mean instance=\"db-1\"?"),
        ("DiskFull instance=db-2", ""),
        ("instance=~db", ""),
        ("NodeDown", ""),
    ] {
        assert_eq!(
            hint(matchers),
            format!("Hint: the silence was created, but matches no alert at present.{question}\n")
        );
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
