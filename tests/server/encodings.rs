//! Files work as Windows saves them: with a byte order mark, or in UTF-16. Other encodings are refused.

use std::{fs, path::Path, process::Command, time::Duration};

use serde_json::json;

use crate::support::{Server, cluster::free_ports, dir_with, hook::Hook, wait_for};

const CONFIG: &str = "{route: {receiver: r}, receivers: [{name: r}]}";

fn marked(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").into_bytes()
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn windows_1252(text: &str) -> Vec<u8> {
    text.chars().map(|c| u8::try_from(c).unwrap()).collect()
}

/// Runs `carillonctl` in `dir`, which is also its home, with the file `input` there as standard input. Returns all its
/// output, and whether it succeeded.
fn ctl(dir: &Path, line: &str, input: &str) -> (String, bool) {
    let output = Command::new(env!("CARGO_BIN_EXE_carillonctl"))
        .args(line.split(' '))
        .current_dir(dir)
        .env_clear()
        .env("HOME", dir)
        .stdin(fs::File::open(dir.join(input)).unwrap())
        .output()
        .unwrap();
    (String::from_utf8([output.stdout, output.stderr].concat()).unwrap(), output.status.success())
}

#[test]
fn carillonctl_reads_each_file_as_windows_saves_it_or_refuses_it_with_the_line() {
    let config = "route: {receiver: r, routes: [{matchers: ['site=\"München\"'], receiver: m}]}\n\
                  receivers: [{name: r}, {name: m}]";
    let dir = dir_with(config);
    fs::create_dir_all(dir.path().join(".config/amtool")).unwrap();
    let server = Server::start(dir.path(), &[]);
    let at_server = |line: &str| format!("--alertmanager.url=http://{} {line}", server.address);

    let silences = r#"[{"createdBy": "a", "comment": "b", "startsAt": "2020-01-01T00:00:00Z",
        "endsAt": "2090-01-01T00:00:00Z", "matchers": [{"name": "site", "value": "München", "isRegex": false}]}]"#;
    let tests =
        "config_file: alertmanager.yml\ntests: [{alerts: [{labels: {site: München}, expected_receivers: [m]}]}]";
    for (name, text, line) in [
        ("file", silences, at_server("silence import file")),
        ("file", silences, at_server("silence import")),
        ("file", tests, "test file".to_owned()),
        ("file", "[\n{\"site\": \"München\"}]", "diff --alerts=file alertmanager.yml alertmanager.yml".to_owned()),
        (".config/amtool/config.yml", "comment_required: false\nauthor: Jürgen", at_server("silence add site=München")),
    ] {
        let text = text.replace('\n', "\r\n");
        for (bytes, is_read) in [(marked(&text), true), (utf16(&text), true), (windows_1252(&text), false)] {
            fs::write(dir.path().join(name), bytes).unwrap();
            let (output, passes) = ctl(dir.path(), &line, name);
            assert_eq!((passes, output.contains("not valid UTF-8 in line 2")), (is_read, !is_read), "{line}: {output}");
        }
    }

    let stored = server.get("/api/v2/silences");
    let sites: Vec<_> = stored.as_array().unwrap().iter().map(|silence| &silence["matchers"][0]["value"]).collect();
    assert_eq!(sites, ["München"; 6]);
}

#[test]
fn nodes_with_one_secret_join_however_its_file_was_saved() {
    let secret = "q8Zr1kXv0pLm3sTn7yBw\r\n";
    let files =
        [secret.into(), marked(secret), marked(&format!("# the secret of production\r\n{secret}")), utf16(secret)];
    let ports = free_ports(files.len());

    let start = |(bytes, port): (&Vec<u8>, &u16)| {
        let dir = dir_with(CONFIG);
        let file = dir.path().join("secret");
        fs::write(&file, bytes).unwrap();
        let flags = [
            format!("--cluster.secret-file={}", file.display()),
            format!("--cluster.listen-address=127.0.0.1:{port}"),
            format!("--cluster.peer=127.0.0.1:{}", ports[0]),
        ];
        (Server::start(dir.path(), &flags.each_ref().map(String::as_str)), dir)
    };
    let nodes: Vec<_> = files.iter().zip(&ports).map(start).collect();

    wait_for("all nodes are members", Duration::from_secs(30), || {
        (nodes[0].0.get("/api/v2/status")["cluster"]["peers"].as_array()?.len() == files.len()).then_some(())
    });
}

#[test]
fn a_template_is_read_in_utf16_and_with_an_invalid_byte() {
    let hook = Hook::start();
    let dir = dir_with(&format!(
        "templates: ['*.tmpl']\nroute: {{receiver: r, group_wait: 0s}}\nreceivers:\n- name: r\n  webhook_configs:\n  \
         - {{url: '{}', payload: {{text: '{{{{ template \"a\" }}}} {{{{ template \"b\" }}}}'}}}}",
        hook.url()
    ));
    fs::write(dir.path().join("a.tmpl"), utf16("{{ define \"a\" }}Größe{{ end }}\r\n")).unwrap();
    fs::write(dir.path().join("b.tmpl"), b"{{ define \"b\" }}B\xfcro{{ end }}").unwrap();

    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([{"labels": {"alertname": "Down"}}]));
    let text = hook.wait("a notification", |received| Some(received.first()?.json["text"].clone()));
    assert_eq!(text, "Größe B\u{fffd}ro");

    let (output, passes) = ctl(dir.path(), "check-config --strict alertmanager.yml", "alertmanager.yml");
    let note = "alertmanager.yml:1: templates[0]: b.tmpl is not valid UTF-8 in line 1";
    assert!(passes && output.contains(note) && !output.contains("a.tmpl"), "{output}");
}

/// The value is the first six bytes of the file's MD5, little-endian.
#[test]
fn the_hash_of_a_configuration_covers_its_byte_order_mark_as_in_alertmanager() {
    let dir = dir_with(&format!("\u{feff}{CONFIG}"));
    assert_eq!(Server::start(dir.path(), &[]).metric("alertmanager_config_hash"), Some(249_805_095_938_522.0));
}
