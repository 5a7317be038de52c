//! `carillonctl alert` on a real pseudo-terminal, which util-linux's `script` provides.

use std::{
    fs,
    os::unix::fs::symlink,
    path::Path,
    process::{Command, Stdio},
};

use crate::support::{Server, dir_with};

const SAMPLE: &str = include_str!("../samples/kube-prometheus-stack.json");

/// What a shell's line prints on a terminal of this width.
fn on_terminal(home: &Path, columns: usize, line: &str) -> String {
    let output = Command::new("script")
        .args(["--quiet", "--return", "--command", &format!("stty cols {columns} -onlcr; {line}"), "/dev/null"])
        .current_dir(home)
        .env_remove("XDG_CONFIG_HOME")
        .envs([("HOME", home.to_str().unwrap()), ("SHELL", "/bin/sh"), ("NO_COLOR", "1")])
        .stdin(Stdio::null())
        .output()
        .unwrap();

    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_person_gets_severity_and_labels_and_a_script_gets_amtools_table() {
    let dir = dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    let home = dir.path();
    let server = Server::start(home, &[]);
    server.post_alerts(&serde_json::from_str(SAMPLE).unwrap());

    for name in ["carillonctl", "amtool"] {
        symlink(env!("CARGO_BIN_EXE_carillonctl"), home.join(name)).unwrap();
    }
    let settings = home.join(".config/amtool/config.yml");
    let url = format!("alertmanager.url: http://{}\n", server.address);
    fs::create_dir_all(settings.parent().unwrap()).unwrap();
    fs::write(&settings, &url).unwrap();

    for columns in [80, 160] {
        let shown = on_terminal(home, columns, "./carillonctl alert");
        assert!(shown.lines().nth(1).unwrap().starts_with("critical "), "{shown}");
        assert!(shown.contains(" persistentvolumeclaim=data-postgres-1"), "{shown}");

        let widest = shown.lines().map(|line| line.chars().count()).max().unwrap();
        assert!((columns / 2 + 1..=columns).contains(&widest), "{shown}");
    }
    assert!(on_terminal(home, 160, "./carillonctl alert --date.format=year:2006").contains(" year:2"));

    let piped = on_terminal(home, 80, "./carillonctl alert | cat");
    assert!(piped.starts_with("Alertname ") && !piped.contains("critical"), "{piped}");
    for line in ["./carillonctl alert -o simple", "./carillonctl --output=simple alert", "./amtool alert"] {
        assert_eq!(on_terminal(home, 80, line), piped, "{line}");
    }

    fs::write(&settings, url + "output: simple\n").unwrap();
    assert_eq!(on_terminal(home, 80, "./carillonctl alert"), piped);
}
