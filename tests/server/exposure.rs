//! Under default settings, alerts and secrets reach nobody who should not have them.

use std::{
    fs::{self, Permissions},
    io::{BufReader, Write as _},
    net::TcpListener,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::Duration,
};

use serde_json::json;

use crate::support::{
    Server, dir_with,
    hook::{Hook, read_request},
    wait_for,
};

fn webhook(url: &str) -> String {
    format!("route: {{receiver: r, group_wait: 0s}}\nreceivers: [{{name: r, webhook_configs: [{{url: '{url}'}}]}}]")
}

fn below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { [below(&path), vec![path]].concat() } else { vec![path] }).collect()
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

#[test]
fn others_cannot_read_new_files_or_old_ones_with_alerts_and_foreign_files_keep_their_modes() {
    let hook = Hook::start();
    let dir = dir_with(&webhook(&hook.url()));
    let data = dir.path().join("data");
    let flags = ["--cluster.listen-address=127.0.0.1:0"];
    let server = Server::start(dir.path(), &flags);
    server.post_alerts(&json!([{"labels": {"alertname": "Down"}}]));
    hook.wait("a notification", |received| received.first().map(drop));
    server.stop();

    let own = below(&data);
    assert!(own.len() >= 7 && own.iter().all(|path| mode(path) & 0o007 == 0), "{own:?}");

    let foreign = ["carillon.events.jsonl", "source/index.html", "../elsewhere"].map(|name| data.join(name));
    let folders = [data.clone(), data.join("source")];
    fs::create_dir(&folders[1]).unwrap();
    for path in &foreign {
        fs::write(path, "").unwrap();
    }
    for link in ["source/link", "firings"] {
        symlink(&foreign[2], data.join(link)).unwrap();
    }
    for path in own.iter().chain(&foreign).chain(&folders) {
        fs::set_permissions(path, Permissions::from_mode(0o775)).unwrap();
    }

    let _server = Server::start(dir.path(), &flags);
    for name in ["carillon.journal", "carillon.redb", "decisions"] {
        assert_eq!(mode(&data.join(name)), 0o770, "{name}");
    }
    for path in foreign.iter().chain(&folders) {
        assert_eq!(mode(path), 0o775, "{path:?}");
    }
}

/// Returns the recorded decisions of a server whose webhook at `path` answers 404 with `body`. `keys` are further keys
/// of the webhook.
fn decisions_after_refusal(path: &str, keys: &str, body: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let config = webhook(&format!("http://{}{path}", listener.local_addr().unwrap()));
    let dir = dir_with(&config.replace("{url:", &format!("{{{keys} url:")));
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        read_request(&mut BufReader::new(&stream)).unwrap();
        write!(stream, "HTTP/1.1 404 Not Found\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
    });

    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([{"labels": {"alertname": "Down"}}]));
    wait_for("the attempt is recorded", Duration::from_secs(30), || {
        Some(server.get("/api/v2/carillon/decisions?since=1h").to_string()).filter(|text| text.contains("code 404"))
    })
}

#[test]
fn a_short_token_that_the_receiver_quotes_is_hidden() {
    for (path, body, shown) in [
        ("/in/k7Qx?t=w9Zp", "Cannot POST /in/k7Qx, and w9Zp is unknown", "Cannot POST <redacted>, and <redacted> is"),
        ("/in/k7Qx2mZp9w?success=true", "token k7Qx2mZp9w, expired: true", "token <redacted>, expired: true"),
    ] {
        let decisions = decisions_after_refusal(path, "", body.to_owned());
        assert!(decisions.contains(shown), "{decisions}");
    }
}

#[test]
fn a_secret_header_with_an_accent_is_hidden_whether_the_receiver_reads_it_as_utf8_or_latin1() {
    let keys = "http_config: {http_headers: {Title: {values: [Störung]}, X-Key: {secrets: [zq7-größe]}}},";
    let latin1: String = "zq7-größe".bytes().map(char::from).collect();

    let decisions = decisions_after_refusal("/", keys, format!("Störung: neither zq7-größe nor {latin1}"));
    assert!(decisions.contains("Störung: neither <redacted> nor <redacted>"), "{decisions}");
}

#[test]
fn a_shadow_with_credentials_and_no_login_listens_only_on_loopback() {
    let config = "{route: {receiver: r}, receivers: [{name: r}]}";
    let (source_dir, dir) = (dir_with(config), dir_with(config));
    let source = Server::start(source_dir.path(), &[]);
    let open = format!("--shadow.of=http://{}", source.address);
    let protected = format!("--shadow.of=http://alice:secret@{}", source.address);
    let everywhere = "--web.listen-address=0.0.0.0:0";

    let web = dir.path().join("web.yml");
    let hash = "$2b$04$5sUQX0iP1RPwxF6DcGJhMeTkci0OlPMUAf.Z8gaYR/DsFzoXCbbAu";
    fs::write(&web, format!("basic_auth_users: {{alice: '{hash}'}}")).unwrap();
    let login = format!("--web.config.file={}", web.display());

    let log = Server::try_start(dir.path(), &[&protected, everywhere]).err().unwrap();
    assert!(log.contains("without a login; give it users in --web.config.file"), "{log}");

    for flags in [&[&*protected][..], &[&protected, everywhere, &login], &[&open, everywhere]] {
        Server::start(dir.path(), flags).stop();
    }
}

#[test]
fn the_guides_create_no_secret_that_others_can_read() {
    let mut checked = 0;
    for page in ["docs/cluster.md", "deploy/systemd/README.md"] {
        let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(page)).unwrap();
        for command in text.lines().filter(|line| line.starts_with("    ")).map(str::trim) {
            if command.starts_with("install ") && command.contains("alertmanager.yml") {
                assert!(command.contains("-m 640 -g alertmanager"), "{page}: {command}");
                checked += 1;
            }

            if command.contains("openssl rand") {
                let dir = tempfile::tempdir().unwrap();
                let script = format!("umask 022; openssl() {{ echo secret; }}; {command}");
                assert!(Command::new("sh").args(["-c", &script]).current_dir(&dir).status().unwrap().success());
                assert_eq!(mode(&dir.path().join("cluster-secret")), 0o640, "{page}: {command}");
                checked += 1;
            }
        }
    }
    assert_eq!(checked, 4);
}
