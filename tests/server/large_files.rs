//! A configuration file of any kind is refused if it is too large, or has no end.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    process::{Command, Stdio},
};

use crate::support::{Server, dir_with};

const CONFIG: &str = "route: {receiver: r}\nreceivers: [{name: r}]\n";
const BYTES_MAX: u64 = 64 << 20;
const REFUSAL: &str = "larger than 64 MiB";

#[test]
fn the_server_names_the_file_and_the_limit() {
    let dir = dir_with(CONFIG);
    let large = dir.path().join("large");
    File::create(&large).unwrap().set_len(BYTES_MAX + 1).unwrap();

    for file in [large.to_str().unwrap(), "/dev/zero"] {
        for flag in
            ["--config.extra-file=", "--web.config.file=", "--cluster.tls-config=", "--cluster.secret-file=", "@"]
        {
            let args = ["--cluster.listen-address=127.0.0.1:0", "--config.auto-reload", &format!("{flag}{file}")];
            let log = Server::try_start(dir.path(), &args).err().unwrap();
            assert!(log.contains(&format!("{file}: {REFUSAL}")), "{flag}: {log}");
        }
    }
}

#[test]
fn a_reload_is_refused_and_the_next_one_works() {
    let dir = dir_with(&format!("{CONFIG}templates: ['*.tmpl']"));
    fs::write(dir.path().join("a.tmpl"), "").unwrap();
    let server = Server::start(dir.path(), &[]);
    let reload = || server.post("/-/reload", &serde_json::Value::Null).unwrap();

    for name in ["alertmanager.yml", "a.tmpl"] {
        let file = File::options().write(true).open(dir.path().join(name)).unwrap();
        let length = file.metadata().unwrap().len();

        file.set_len(BYTES_MAX + 1).unwrap();
        let (status, text) = reload();
        assert!(status == 500 && text.contains(&format!("{name}: {REFUSAL}")), "{text}");

        file.set_len(length).unwrap();
        assert_eq!(reload().0, 200);
    }
}

#[test]
fn carillonctl_stops_reading_a_pipe_at_the_limit() {
    for (line, refusal) in [
        ("check-config", REFUSAL),
        ("config routes show --config.file=/dev/stdin", REFUSAL),
        ("template render --template.glob=/dev/stdin --template.text=x", REFUSAL),
        ("test /dev/stdin", "may have 4 MiB"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_carillonctl"));
        command.args(line.split(' ')).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();

        let written =
            io::copy(&mut File::open("/dev/zero").unwrap().take(2 * BYTES_MAX), &mut child.stdin.take().unwrap());
        let output = child.wait_with_output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(written.is_err() && !output.status.success() && text.contains(refusal), "{line}: {text}");
    }
}
