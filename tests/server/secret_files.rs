//! A secret file that cannot be used shows before a page fails, and without a reload.

use std::{fs, path::Path, process::Command, time::Duration};

use crate::support::{Server, wait_for};

const GAUGE: &str = "alertmanager_config_unusable_files";
const CONFIG: &str = "route: {receiver: r}
receivers:
- name: r
  pagerduty_configs: [{url: 'http://pager.invalid/', routing_key_file: 'DIR/pager-key'}]
";

fn start_with_a_directory_as_key(dir: &Path) -> Server {
    fs::create_dir(dir.join("pager-key")).unwrap();
    fs::write(dir.join("alertmanager.yml"), CONFIG.replace("DIR", dir.to_str().unwrap())).unwrap();
    Server::start(dir, &[])
}

#[test]
#[ignore = "long tier"]
fn an_unusable_key_appears_and_clears_without_a_reload() {
    let dir = tempfile::tempdir().unwrap();
    let key = dir.path().join("pager-key");
    let server = start_with_a_directory_as_key(dir.path());
    let becomes = |count: f64| {
        wait_for("the gauge follows", Duration::from_secs(60), || (server.metric(GAUGE) == Some(count)).then_some(()));
    };

    fs::remove_dir(&key).unwrap();
    fs::write(&key, "hunter2").unwrap();
    becomes(0.0);
    assert!(server.get("/api/v2/status")["config"].get("unusableFiles").is_none());
    assert!(!server.text("/status").contains("cannot be used"));

    fs::write(&key, "\n").unwrap();
    becomes(1.0);
    assert!(server.text("/status").contains("is empty"));
    wait_for("the log says so", Duration::from_secs(10), || server.log().contains("is empty").then_some(()));
    assert!(server.log().contains("can be used again") && !server.log().contains("hunter2"));
}

#[test]
fn an_unusable_key_is_named_everywhere_from_the_start() {
    let dir = tempfile::tempdir().unwrap();
    let server = start_with_a_directory_as_key(dir.path());
    let ctl = |args: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_carillonctl"));
        let output = command
            .args(args)
            .current_dir(dir.path())
            .env_remove("XDG_CONFIG_HOME")
            .env("HOME", dir.path())
            .output()
            .unwrap();
        let text = [output.stdout, output.stderr].concat();
        (output.status.success(), String::from_utf8(text).unwrap())
    };

    let (is_valid, checked) = ctl(&["check-config", "--strict", "alertmanager.yml"]);
    assert!(is_valid && checked.contains("alertmanager.yml:4: receivers[0]"), "{checked}");
    let (_, doctor) = ctl(&["-o", "json", "cluster", "doctor", &format!("http://{}", server.address)]);
    let problems = serde_json::from_str::<serde_json::Value>(&doctor).unwrap()["problems"].to_string();

    for text in [checked, problems, server.log(), server.text("/status")] {
        assert!(text.contains("pager-key: is a directory"), "{text}");
    }
    assert_eq!(server.metric(GAUGE), Some(1.0));
}
