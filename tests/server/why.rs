//! `carillonctl why` with a real server and real integrations.

use std::{process::Command, time::Duration};

use serde_json::{Value, json};

use crate::support::{Server, dir_with, hook::Hook, wait_for};

const LIMIT: Duration = Duration::from_secs(30);

/// Exit code, standard output and standard error.
fn why(server: &Server, arguments: &[&str]) -> (Option<i32>, String, String) {
    let url = format!("--alertmanager.url=http://{}", server.address);
    let mut command = Command::new(env!("CARGO_BIN_EXE_carillonctl"));
    let output = command.env_clear().arg(url).arg("why").args(arguments).output().unwrap();

    (output.status.code(), String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

fn wait_for_answer(server: &Server, matcher: &str, words: &str) -> String {
    wait_for(words, LIMIT, || {
        let text = why(server, &[matcher]).1.split_whitespace().collect::<Vec<_>>().join(" ");
        text.contains(words).then_some(text)
    })
}

fn config(hook: &Hook, max_alerts: usize) -> String {
    format!(
        "route: {{receiver: team, group_wait: 1s}}
receivers: [{{name: team, webhook_configs: [{{url: '{}', max_alerts: {max_alerts}}}]}}]",
        hook.url()
    )
}

fn alerts(count: usize) -> Value {
    let alert = |n: usize| {
        let labels = json!({"alertname": "DiskFull", "instance": format!("db-{n}"), "uid": format!("{n:0200}")});
        json!({"labels": labels})
    };
    (0..count).map(alert).collect()
}

#[test]
fn an_alert_that_max_alerts_has_cut_is_not_called_notified_even_when_the_limit_is_gone() {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook, 1));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&alerts(2));

    let check = |server: &Server| {
        let sent = wait_for_answer(server, "instance=db-0", "Delivered to team");
        assert!(sent.contains("Notified at") && !sent.contains("max_alerts"), "{sent}");

        let cut = wait_for_answer(server, "instance=db-1", "Cut from the message to team, by max_alerts");
        assert!(["otified at", "Delivered", "already notified"].iter().all(|words| !cut.contains(words)), "{cut}");
        assert!(server.text("/why").contains(">1 alert notified<"));
    };
    check(&server);
    server.stop();

    std::fs::write(dir.path().join("alertmanager.yml"), config(&hook, 0)).unwrap();
    let server = Server::start(dir.path(), &[]);
    assert!(server.text("/api/v2/status").contains("max_alerts: 0"));
    check(&server);
}

#[test]
fn no_match_gets_a_hint_and_many_get_an_overview_beside_what_scripts_read() {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook, 0));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&alerts(5));
    wait_for_answer(&server, "instance=db-0", "Notified at");

    let (code, output, errors) = why(&server, &["disk"]);
    assert_eq!((code, output.as_str()), (Some(1), ""));
    assert!(errors.starts_with("carillonctl: error: no alert matches, now or in the decision log\n"), "{errors}");
    assert!(errors.contains("alertname=\"DiskFull\""), "{errors}");

    let (code, output, errors) = why(&server, &["DiskFull"]);
    assert_eq!((code, output.lines().count()), (Some(1), 5));
    assert!(output.lines().all(|line| line[16..].starts_with("  {alertname=") && line.contains("uid=")), "{output}");
    assert!(errors.contains("instance=\"db-4\"") && errors.contains("Notified at"), "{errors}");
    assert!(errors.lines().all(|line| line.len() <= 100), "{errors}");
}

#[test]
fn a_resolution_is_said_to_wait_for_a_silence_only_if_it_does() {
    // An end that is posted before its time is an expiry.
    for (flags, count, silenced, ends_in, words) in [
        (&["--no-silences.send-resolved"][..], 1, "DiskFull", 0, "waits for the silence"),
        (&[], 1, "DiskFull", 0, "is due by the next flush"),
        (&[], 1, "DiskFull", 5, "is silenced and has only expired"),
        (&[], 2, "DiskFull", 0, "a muted alert of its incident still fires"),
        (&[], 2, "instance=db-0", 0, "it does not close its group. It is due at"),
    ] {
        let hook = Hook::start();
        let dir = dir_with(&config(&hook, 0));
        let server = Server::start(dir.path(), flags);
        let mut alerts = alerts(count);
        server.post_alerts(&alerts);
        wait_for_answer(&server, "instance=db-0", "Notified at");

        let silenced = Command::new(env!("CARGO_BIN_EXE_carillonctl"))
            .env_clear()
            .arg(format!("--alertmanager.url=http://{}", server.address))
            .args(["silence", "add", silenced, "--author=on-call", "--comment=backup"])
            .output()
            .unwrap();
        assert!(silenced.status.success(), "{silenced:?}");

        alerts[0]["endsAt"] = json!(chrono::Utc::now() + chrono::TimeDelta::seconds(ends_in));
        server.post_alerts(&alerts);
        wait_for_answer(&server, "instance=db-0", words);
    }
}

#[test]
fn the_headline_names_integrations_only_of_a_receiver_that_was_notified_in_part() {
    let (good, bad) = (Hook::start(), Hook::start());
    bad.answer(500);
    let dir = dir_with(&format!(
        "route: {{receiver: team, group_wait: 1s, routes: [{{continue: true}}, {{receiver: pager}}]}}
receivers:
- {{name: team, webhook_configs: [{{url: '{0}'}}]}}
- {{name: pager, webhook_configs: [{{url: '{0}'}}, {{url: '{1}'}}]}}",
        good.url(),
        bad.url()
    ));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&alerts(1));
    for words in
        ["Delivered to team (webhook)", "Delivered to pager (webhook[0])", "Not delivered to pager (webhook[1])."]
    {
        wait_for_answer(&server, "DiskFull", words);
    }

    let answers: Value = serde_json::from_str(&why(&server, &["-o", "json", "DiskFull"]).1).unwrap();
    let verdict = answers[0]["verdict"].as_str().unwrap();
    assert!(verdict.contains("team") && !verdict.contains("team ("), "{verdict}");
    assert!(verdict.contains("pager (webhook[0])"), "{verdict}");

    let firings = answers[0]["firings"].as_array().unwrap();
    assert!(firings.iter().any(|it| it["receiver"] == "team" && it["integration"] == "webhook[0]"), "{firings:?}");
    assert!(server.text("/report").contains(">webhook<"));
}

#[test]
fn the_answer_names_each_integration_that_fails() {
    let [good, down, revoked] = [200, 503, 401].map(|status| {
        let hook = Hook::start();
        hook.answer(status);
        hook
    });
    let dir = dir_with(&format!(
        "route: {{receiver: pager, group_wait: 0s}}
receivers:
- name: pager
  webhook_configs: [{{url: '{}'}}, {{url: '{}'}}]
  pagerduty_configs: [{{url: '{}', routing_key: k}}]",
        good.url(),
        down.url(),
        revoked.url()
    ));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&alerts(1));

    wait_for_answer(&server, "DiskFull", "Last error: pagerduty: answered 401");
    let text = wait_for_answer(&server, "DiskFull", "Last error: webhook[1]: answered 503");
    assert_eq!(text.matches("Last error").count(), 2, "{text}");
    assert!(text.contains("pager pagerduty: 1 try failed, answered 401"), "{text}");
}

#[test]
fn a_default_text_tells_which_alerts_it_has_cut_and_a_users_text_that_it_was_shortened() {
    let hook = Hook::start();
    let url = hook.url();
    let list = "{{ range .Alerts.New }}{{ .Labels }} {{ end }}";
    let dir = dir_with(&format!(
        "route: {{receiver: team, group_wait: 1s, routes: [{{receiver: own, continue: true}}, {{receiver: team}}]}}
receivers:
- {{name: team, discord_configs: [{{webhook_url: '{url}'}}]}}
- {{name: own, discord_configs: [{{webhook_url: '{url}', message: '{list}'}}]}}"
    ));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&alerts(30));

    wait_for_answer(&server, "instance=db-0", "Delivered to team");
    wait_for_answer(&server, "instance=db-9", "Cut from the message to team");
    let answer = wait_for_answer(&server, "instance=db-9", "was shortened, so it may not name this alert");
    assert!(answer.contains("The text for own") && !answer.contains("The text for team"), "{answer}");
    assert!(!answer.contains("as configured"), "{answer}");
}

#[test]
fn an_alert_that_a_script_resolves_twice_has_fired_once() {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook, 0).replace("group_wait: 1s", "group_wait: 0s, group_interval: 1s"));
    let server = Server::start(dir.path(), &[]);
    let mut alerts = alerts(1);
    server.post_alerts(&alerts);
    wait_for_answer(&server, "DiskFull", "Notified at");

    for _ in 0..2 {
        alerts[0]["endsAt"] = json!(chrono::Utc::now());
        server.post_alerts(&alerts);
    }
    wait_for("the end is recorded", LIMIT, || server.text("/status").contains("and 1 resolved").then_some(()));
    assert!(server.text("/status").contains(">1 <span class=\"dim s\">and 1 resolved"));

    let text = wait_for_answer(&server, "DiskFull", "Resolved since");
    assert!(!text.contains("before its group was flushed"), "{text}");
    let answer: Value = serde_json::from_str(&why(&server, &["DiskFull", "-o", "json"]).1).unwrap();
    assert_eq!(answer.to_string().matches("\"notifiedAt\"").count(), 1, "{answer}");
}

#[test]
fn the_report_has_the_busiest_receiver_first_and_a_teams_hand_over_has_only_its_failures() {
    let (good, bad) = (Hook::start(), Hook::start());
    bad.answer(500);
    let dir = dir_with(&format!(
        "route: {{receiver: db, group_by: ['...'], group_wait: 0s, routes: [{{matchers: [team=web], receiver: chat}}]}}
receivers: [{{name: db, webhook_configs: [{{url: '{}'}}]}}, {{name: chat, webhook_configs: [{{url: '{}'}}]}}]",
        good.url(),
        bad.url()
    ));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!(["db", "web"].map(|team| json!({"labels": {"alertname": "Down", "team": team}}))));
    wait_for_answer(&server, "team=db", "Notified at");

    let hand_over = |team: &str| server.text(&format!("/report?format=shift&filter=team%3D{team}"));
    wait_for("chat fails", LIMIT, || hand_over("web").contains("Receivers that fail:\n- chat").then_some(()));
    assert!(!hand_over("db").contains("chat"), "{}", hand_over("db"));

    let positions = wait_for("both are in the report", LIMIT, || {
        let report = server.text("/report");
        let (_, table) = report.split_once("Who was notified")?;
        table.find("<bdi>db").zip(table.find("<bdi>chat"))
    });
    assert!(positions.0 < positions.1);
}

#[test]
fn status_has_the_error_of_a_failed_reload_until_one_succeeds() {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook, 0));
    let server = Server::start(dir.path(), &[]);

    for (receiver, has_failed) in [("receiver: taem", true), ("receiver: team", false)] {
        std::fs::write(dir.path().join("alertmanager.yml"), config(&hook, 0).replace("receiver: team", receiver))
            .unwrap();
        server.post("/-/reload", &json!({})).unwrap();
        assert_eq!(server.text("/status").contains("undefined receiver"), has_failed);
    }
}

#[test]
fn status_locates_the_error_of_a_failed_reload_and_quotes_nothing_from_the_files() {
    const MAIN: &str = "alertmanager.yml";
    const GOOD: &str = "route: {receiver: r}\nreceivers:\n- name: unused\n- name: r\n";
    let hook = |keys: &str| format!("{GOOD}  webhook_configs:\n  - {{{keys}}}\n");
    let http = |keys: &str| hook(&format!("url: 'http://127.0.0.1:9/', http_config: {{{keys}}}"));

    let dir = dir_with(GOOD);
    let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
    write("extra.yml", "");
    write("a.tmpl", "\n{{ s3cret }}");
    let extra = format!("--config.extra-file={}", dir.path().join("extra.yml").display());
    let server = Server::start(dir.path(), &[&extra, "--config.expand-env"]);

    for (file, text, says) in [
        (MAIN, http("basic_auth: {password:s3cret}"), "alertmanager.yml, line 6: unknown key"),
        (MAIN, hook("url:http://127.0.0.1:9/s3cret"), "alertmanager.yml, line 6: unknown key"),
        (MAIN, hook("url: *s3cret"), "alertmanager.yml, line 6: invalid YAML"),
        (MAIN, hook("url: $(s3cret)"), "alertmanager.yml, line 6: environment variable that is not set"),
        (MAIN, hook("max_alerts: s3cret"), "alertmanager.yml, line 6: value of the wrong type"),
        (MAIN, format!("{GOOD}  labels: {{s3cret: a, s3cret: b}}"), "alertmanager.yml, line 5: repeated key"),
        (MAIN, GOOD.replace("receiver: r", "receiver: s3cret"), "alertmanager.yml, line 1: undefined receiver"),
        (MAIN, http("tls_config: {ca_file: s3cret}"), "alertmanager.yml, line 6: unusable certificate"),
        (MAIN, format!("{GOOD}templates: [a.tmpl]"), "a.tmpl, line 2: invalid template"),
        ("extra.yml", http("tls_config: {ca_file: s3cret}").replace("route: {receiver: r}", ""), "extra.yml: unusable"),
        ("extra.yml", "\nreceivers: [{name:s3cret}]".to_owned(), "extra.yml, line 2: unknown key"),
    ] {
        write(MAIN, GOOD);
        write(file, &text);
        let (code, answer) = server.post("/-/reload", &json!({})).unwrap();
        let is_quoted = !says.ends_with("unknown key");
        assert_eq!((code, answer.contains("s3cret")), (500, is_quoted), "{text}: {answer}");

        let page = server.text("/status").replace("<wbr>", "");
        assert!(page.contains(says) && !page.contains("s3cret"), "{text}: {page}");
    }
}
