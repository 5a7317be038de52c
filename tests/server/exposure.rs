//! Under default settings, alerts and secrets reach nobody who should not have them.

use std::{
    fs::{self, Permissions},
    io::{BufReader, Write as _},
    net::TcpListener,
    os::unix::fs::PermissionsExt as _,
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
fn others_cannot_read_new_or_old_files_of_the_storage_path() {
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

    let events = data.join("carillon.events.jsonl");
    fs::write(&events, "").unwrap();
    for path in own.iter().chain([&events, &data]) {
        fs::set_permissions(path, Permissions::from_mode(0o775)).unwrap();
    }

    let _server = Server::start(dir.path(), &flags);
    for path in &own {
        assert_eq!(mode(path) & 0o047, 0o040, "{path:?}");
    }
    assert_eq!((mode(&events), mode(&data)), (0o775, 0o775));
}

#[test]
fn a_short_token_that_the_receiver_quotes_is_hidden() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let dir = dir_with(&webhook(&format!("http://{}/in/k7Qx?t=w9Zp", listener.local_addr().unwrap())));
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        read_request(&mut BufReader::new(&stream)).unwrap();
        let body = "Cannot POST /in/k7Qx, and w9Zp is unknown";
        write!(stream, "HTTP/1.1 404 Not Found\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
    });

    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([{"labels": {"alertname": "Down"}}]));
    let decisions = wait_for("the attempt is recorded", Duration::from_secs(30), || {
        Some(server.get("/api/v2/carillon/decisions?since=1h").to_string()).filter(|text| text.contains("Cannot POST"))
    });
    assert!(decisions.contains("Cannot POST <redacted>, and <redacted> is unknown"), "{decisions}");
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
