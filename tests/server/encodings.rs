//! Files work as Windows saves them: with a byte order mark, or in UTF-16.

use std::{fs, time::Duration};

use serde_json::json;

use crate::support::{Server, cluster::free_ports, dir_with, hook::Hook, wait_for};

const CONFIG: &str = "{route: {receiver: r}, receivers: [{name: r}]}";

fn marked(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").into_bytes()
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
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
}

/// The value is the first six bytes of the file's MD5, little-endian.
#[test]
fn the_hash_of_a_configuration_covers_its_byte_order_mark_as_in_alertmanager() {
    let dir = dir_with(&format!("\u{feff}{CONFIG}"));
    assert_eq!(Server::start(dir.path(), &[]).metric("alertmanager_config_hash"), Some(249_805_095_938_522.0));
}
