//! What the server prints instead of starting: its help, and the errors of its command line.

use std::{
    ffi::OsStr,
    io,
    os::unix::{ffi::OsStrExt as _, process::CommandExt as _},
    process::Command,
};

fn server() -> Command {
    Command::new(env!("CARGO_BIN_EXE_carillon"))
}

/// Exit code, standard output and standard error.
fn outcome(command: &mut Command) -> (i32, String, String) {
    let output = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

#[test]
fn the_help_uses_the_name_that_was_called() {
    for (called, name) in [("carillon", "carillon"), ("/bin/alertmanager", "alertmanager"), ("", "carillon")] {
        let (code, help, _) = outcome(server().arg0(called).arg("--help"));
        assert!(code == 0 && help.starts_with(&format!("usage: {name} [<flags>]\n")), "{help}");
    }

    let (code, help, _) = outcome(server().args(["demo", "--help"]));
    assert!(code == 0 && help.starts_with("usage: carillon demo\n"), "{help}");
}

#[test]
fn a_reader_may_stop_before_the_end_of_the_help() {
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    assert_eq!(outcome(server().arg("--help").stdout(writer)), (0, String::new(), String::new()));
}

#[test]
fn an_error_that_nobody_reads_has_the_usual_exit_code() {
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    assert_eq!(outcome(server().arg("--no-such-flag").stderr(writer)).0, 1);
}

#[test]
fn a_hint_follows_alertmanagers_error() {
    let errors = "alertmanager: error: unknown long flag '--cluster.peers', try --help\n\
                  Hint: did you mean `--cluster.peer`?\n";
    assert_eq!(outcome(server().arg("--cluster.peers=a:1")), (1, String::new(), errors.to_owned()));
}

#[test]
fn an_argument_that_is_not_utf8_is_an_error() {
    let errors = "alertmanager: error: an argument is not valid UTF-8, try --help\n";
    assert_eq!(outcome(server().arg(OsStr::from_bytes(b"--\xff"))), (1, String::new(), errors.to_owned()));
}

#[test]
fn peers_beside_an_empty_listen_address_get_a_warning() {
    for (flags, warns) in [(&["--cluster.peer=127.0.0.1:1"][..], true), (&[], false)] {
        let dir = crate::support::dir_with("route: {receiver: r}\nreceivers: [{name: r}]");
        let server = crate::support::Server::start(dir.path(), flags);
        assert_eq!(server.log().contains("--cluster.peer has no effect"), warns);
    }
}
