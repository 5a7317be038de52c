use std::{fs, os::unix::fs::PermissionsExt as _, process::Command};

use tempfile::TempDir;

use crate::config::{LoadOptions, Loaded, load};

const HOOK: &str = "url: 'http://a/'";
const MAIL: &str = "to: a@b, from: a@b, smarthost: 'a:25'";

fn folder() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, content) in [("good", &b"hunter2"[..]), ("empty", b""), ("blank", b" \n"), ("binary", b"hunter2\xff")] {
        fs::write(dir.path().join(name), content).unwrap();
    }
    dir
}

/// Loads a configuration whose routed receiver `r` has the integrations `lists`, followed by `rest`. `DIR` in either
/// stands for `dir`.
fn loaded(dir: &TempDir, lists: &str, rest: &str, options: &LoadOptions) -> Loaded {
    let text = format!("route: {{receiver: r}}\nreceivers:\n- {{name: r, {lists}}}\n{rest}");
    let path = dir.path().join("am.yml");
    fs::write(&path, text.replace("DIR", dir.path().to_str().unwrap())).unwrap();
    load(&path, options).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn shown(dir: &TempDir, loaded: &Loaded) -> String {
    loaded.secret_files.unusable().join("\n").replace(dir.path().to_str().unwrap(), "DIR")
}

fn reported(dir: &TempDir, lists: &str, rest: &str) -> String {
    shown(dir, &loaded(dir, lists, rest, &LoadOptions::default()))
}

#[test]
fn only_a_file_of_a_routed_receiver_calls_for_checks() {
    let dir = folder();
    let any_in_use = |lists: &str, rest| loaded(&dir, lists, rest, &LoadOptions::default()).secret_files.any_in_use();
    let inline = format!("webhook_configs: [{{{HOOK}}}]");

    assert!(any_in_use("webhook_configs: [{url_file: DIR/good}]", ""));
    assert!(!any_in_use(&inline, ""));
    assert!(!any_in_use(&inline, "- {name: unrouted, webhook_configs: [{url_file: DIR/good}]}"));
}

#[test]
fn each_kind_of_unusable_file_loads_and_is_named() {
    let dir = folder();
    let locked = dir.path().join("locked");
    fs::write(&locked, "hunter2").unwrap();
    fs::set_permissions(&locked, fs::Permissions::from_mode(0o000)).unwrap();

    let mut cases = vec![
        ("DIR/absent", "No such file or directory (os error 2)"),
        ("DIR", "is a directory"),
        ("DIR/empty", "is empty"),
        ("DIR/blank", "is empty"),
        ("/dev/null", "is empty"),
        ("DIR/binary", "not valid UTF-8 in line 1"),
        // This key's relative paths start at the working directory.
        ("good", "No such file or directory (os error 2)"),
    ];
    // Root can read it.
    if fs::read(&locked).is_err() {
        cases.push(("DIR/locked", "permission denied"));
    }

    for (path, why) in cases {
        assert_eq!(
            reported(&dir, &format!("pagerduty_configs: [{{routing_key_file: '{path}'}}]"), ""),
            format!("{path}: {why} (named by receivers[0].pagerduty_configs[0].routing_key_file, receiver \"r\")")
        );
    }
}

#[test]
fn a_file_that_works_or_is_never_read_is_no_fault() {
    let dir = folder();
    let http = |block: &str| format!("webhook_configs: [{{{HOOK}, http_config: {{{block}}}}}]");
    let mail = |keys: &str| format!("email_configs: [{{{MAIL}, {keys}}}]");

    for (lists, rest) in [
        (http("basic_auth: {username_file: good, password_file: empty}"), ""),
        (http("basic_auth: {username_file: empty, password_file: good}"), ""),
        (http("oauth2: {client_id: a, token_url: 'http://a/', client_secret_file: empty}"), ""),
        (http("http_headers: {Key: {files: [empty]}}"), ""),
        (http("tls_config: {ca_file: binary}"), ""),
        ("dingtalk_configs: [{webhook_url: 'http://a/', secret_file: DIR/empty}]".to_owned(), ""),
        ("slack_configs: [{app_token_file: good, channel: c}]".to_owned(), ""),
        ("pagerduty_configs: [{routing_key_file: DIR/good, details: {core_file: absent}}]".to_owned(), ""),
        ("pagerduty_configs: [{service_key: k, routing_key_file: DIR/absent}]".to_owned(), ""),
        (mail("auth_username: u, auth_password_file: DIR/good, auth_secret_file: DIR/empty"), ""),
        (mail("headers: {a_file: absent}"), "global: {smtp_auth_password_file: DIR/absent}"),
        (http(""), "global: {slack_api_url_file: DIR/absent}"),
        (http(""), "- {name: unrouted, webhook_configs: [{url_file: DIR/absent}]}"),
    ] {
        assert_eq!(reported(&dir, &lists, rest), "", "{lists} {rest}");
    }
}

#[test]
fn files_are_found_wherever_they_are_named_and_reported_once() {
    let dir = folder();
    let http = |block: &str| format!("webhook_configs: [{{{HOOK}, http_config: {{{block}}}}}]");
    let slacks = "slack_configs: [{channel: a}, {channel: b}]".to_owned();

    for (lists, rest, said) in [
        (slacks, "global: {slack_api_url_file: DIR/empty}", "[0].api_url_file, receiver \"r\", and by 1 more)"),
        (http("bearer_token_file: empty"), "", "DIR/empty: is empty"),
        (http("basic_auth: {username: u, password_file: absent}"), "", "DIR/absent: No such file"),
        (http("http_headers: {Key: {files: [good, absent]}}"), "", "http_headers.Key.files[1]"),
        (format!("email_configs: [{{{MAIL}, auth_username: u, auth_password_file: DIR/empty}}]"), "", "is empty"),
        (http(""), "tracing: {endpoint: 'a:1', tls_config: {ca_file: DIR/empty}}", "tracing.tls_config.ca_file)"),
    ] {
        let text = reported(&dir, &lists, rest);
        assert!(text.contains(said) && text.lines().count() == 1, "{lists} {rest}: {text}");
    }

    let extra = dir.path().join("extra.yml");
    fs::write(&extra, "receivers: [{name: r, googlechat_configs: [{webhook_url_file: /no/such}]}]").unwrap();
    let options = LoadOptions { extra_file: Some(extra), ..LoadOptions::default() };
    let text = shown(&dir, &loaded(&dir, "", "", &options));
    assert!(text.contains("googlechat_configs[0].webhook_url_file in DIR/extra.yml"), "{text}");
}

#[test]
fn a_secret_in_place_of_a_path_is_not_shown() {
    let dir = folder();
    let options = LoadOptions { environment: Some(|_| Some("hunter2".to_owned())), ..LoadOptions::default() };
    let lists = "webhook_configs: [{url_file: 'DIR/$(KEY)'}, {url_file: 'https://hooks/t0ken'}]";

    let text = shown(&dir, &loaded(&dir, lists, "", &options));
    assert!(text.contains("DIR/$(KEY): No such file") && text.contains("a URL, not a path"), "{text}");
    assert!(!text.contains("hunter2") && !text.contains("t0ken"), "{text}");
}

#[test]
fn the_file_of_a_url_must_hold_one_that_can_be_sent_to() {
    let dir = folder();
    let is_usable = |lists: &str, content: &str| {
        fs::write(dir.path().join("url"), content).unwrap();
        let text = reported(&dir, lists, "global: {slack_api_url_file: DIR/url}");
        assert!(text.is_empty() || text.starts_with("DIR/url: holds no valid http or https URL (named"), "{text}");
        text.is_empty()
    };

    let webhook = "webhook_configs: [{url_file: DIR/url}]";
    for lists in [webhook, "slack_configs: [{channel: c}]", "discord_configs: [{webhook_url_file: DIR/url}]"] {
        for bad in ["aHR0cDovL2Ev", "\"http://a/\"", "<no value>", "http://", "http://a:b/", "http://a/\nhttp://b/"] {
            assert!(!is_usable(lists, bad), "{lists}: {bad}");
        }
        for good in [" http://a/\n", "HTTPS://u:p@[::1]:8/a b?%"] {
            assert!(is_usable(lists, good), "{lists}: {good}");
        }
        assert_eq!(is_usable(lists, "{{ .CommonLabels.url }}"), lists == webhook, "{lists}");
    }
}

#[test]
fn a_pipe_is_not_opened() {
    let dir = folder();
    assert!(Command::new("mkfifo").arg(dir.path().join("pipe")).status().unwrap().success());

    // The pipe has no writer, so opening it would hang.
    assert_eq!(reported(&dir, "webhook_configs: [{url_file: DIR/pipe}]", ""), "");
}

#[test]
fn a_mended_file_clears_unless_its_secret_was_loaded_empty() {
    let dir = folder();
    let lists = format!(
        "webhook_configs: [{{url_file: DIR/blank}}], incidentio_configs: [{{{HOOK}, alert_source_token_file: DIR/empty}}]"
    );
    let running = loaded(&dir, &lists, "", &LoadOptions::default());
    assert_eq!(running.secret_files.unusable().len(), 2);

    for name in ["blank", "empty"] {
        fs::write(dir.path().join(name), "http://a/").unwrap();
    }
    running.secret_files.check();
    let text = shown(&dir, &running);
    assert!(text.starts_with("DIR/empty: was empty at the last load") && text.lines().count() == 1, "{text}");
    assert_eq!(reported(&dir, &lists, ""), "");
}

#[test]
fn a_tool_also_looks_beside_the_configuration_and_at_unused_keys() {
    let dir = folder();
    fs::write(dir.path().join("url"), "http://a/").unwrap();
    let lists = "webhook_configs: [{url_file: url}, {url_file: '$(PATH)'}]";
    let loaded = loaded(&dir, lists, "global: {slack_api_url_file: DIR/empty}", &LoadOptions::default());

    let found = loaded.secret_files.unusable_from(dir.path());
    assert_eq!(Vec::from_iter(found.iter().map(|each| &*each.file.key)), ["global.slack_api_url_file"]);
}

#[test]
fn the_hash_of_a_destination_follows_its_file_and_no_password() {
    let dir = folder();
    let write = |name: &str, content: &str| fs::write(dir.path().join(name), content).unwrap();
    write("url", "http://a/{{ .Status }}");

    let lists =
        "webhook_configs: [{url_file: DIR/url, http_config: {basic_auth: {username: a, password_file: DIR/good}}}]";
    let files = loaded(&dir, lists, "", &LoadOptions::default()).secret_files;
    let hash = || files.destination_hash(["plain", "r"].into_iter());
    let first = hash().unwrap();
    assert_eq!(files.destination_hash(["plain"].into_iter()), None);

    for (name, content, is_same) in [
        ("good", "another password", Some(true)),
        ("url", "http://b/", Some(false)),
        ("url", "", None),
        ("url", "http://a/{{ .Status }}\r\n", Some(true)),
    ] {
        write(name, content);
        files.check();
        assert_eq!(hash().map(|hash| hash == first), is_same, "{content}");
    }
}
