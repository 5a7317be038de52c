//! The packaging scripts, as far as they run without root. `tests/packages/run` installs their results.

use std::{fs, net::TcpListener, os::unix::fs::PermissionsExt, path::Path, process::Command};

use super::{
    deploy, output, read,
    support::{Server, dir_with},
    tool,
};

pub const FILES: &[&str] = &[
    "packages/build",
    "packages/carillon.spec",
    "packages/debian/carillon-takeover",
    "packages/debian/carillon-takeover.8",
    "packages/debian/copyright",
    "packages/debian/postinst",
    "packages/debian/postrm",
    "packages/debian/prerm",
    "packages/image/wget",
    "packages/libraries",
    "packages/musl/cc",
    "packages/musl/find_object.c",
    "packages/notes",
    "packages/unlink",
    "packages/release",
];

fn binaries() -> &'static str {
    Path::new(env!("CARGO_BIN_EXE_carillon")).parent().unwrap().to_str().unwrap()
}

#[test]
fn the_scripts_are_executable_and_pass_shellcheck() {
    let starts = |file: &&&str, text| {
        read(file).lines().next().is_some_and(|line| line.starts_with("#!") && line.ends_with(text))
    };
    let files = [FILES, super::monitoring::FILES, super::operator::FILES].concat();
    let scripts: Vec<_> = files.iter().filter(|file| starts(file, "sh")).map(|file| deploy(file)).collect();
    assert_eq!(scripts.len(), 10);
    for script in &scripts {
        assert_ne!(fs::metadata(script).unwrap().permissions().mode() & 0o100, 0, "{script:?}");
    }
    let Some(mut shellcheck) = tool("shellcheck") else { return };
    shellcheck.arg("--severity=warning").args(scripts);
    output(shellcheck);
}

#[test]
#[ignore = "long tier"]
fn the_deb_has_the_unit_man_pages_and_completions() {
    let Some(mut unpack) = tool("dpkg-deb") else { return };
    let dir = tempfile::tempdir().unwrap();
    let mut build = Command::new(deploy("packages/build"));
    build.args(["deb", "--binaries", binaries(), "--out"]).arg(dir.path());
    let root = dir.path().join("root");
    unpack.arg("--raw-extract").arg(output(build).lines().next().unwrap()).arg(&root);
    output(unpack);

    let text = |path: &str| fs::read_to_string(root.join(path)).unwrap();
    assert!(text("DEBIAN/control").contains(concat!("\nVersion: ", env!("CARGO_PKG_VERSION"))));
    assert!(text("usr/lib/systemd/system/carillon.service").contains("\nExecStart=/usr/bin/carillon "));
    let mut notices = Command::new("zcat");
    notices.arg(root.join("usr/share/doc/carillon/NOTICES.gz"));
    let notices = output(notices);
    assert!(notices.contains("\nfoca 2.0.0  MPL-2.0") && notices.contains("Mozilla Public License Version 2.0"));
    for name in ["carillon", "carillonctl"] {
        assert!(root.join("usr/bin").join(name).is_file());
        assert!(root.join(format!("usr/share/man/man1/{name}.1.gz")).is_file());
        for completion in [
            format!("usr/share/bash-completion/completions/{name}"),
            format!("usr/share/zsh/vendor-completions/_{name}"),
            format!("usr/share/fish/vendor_completions.d/{name}.fish"),
        ] {
            assert!(text(&completion).contains(name), "{completion}");
        }
    }
}

#[test]
fn wrong_arguments_are_explained() {
    for (args, message) in [
        (&["msi"][..], "usage:"),
        (&["static", "--binaries"], "usage:"),
        (&["static", "--binaries", "/nonexistent"], "/nonexistent/carillon is missing"),
    ] {
        let result = Command::new(deploy("packages/build")).args(args).output().unwrap();
        assert_eq!(result.status.code(), Some(1), "{args:?}");
        assert!(String::from_utf8_lossy(&result.stderr).contains(message), "{result:?}");
    }
}

#[test]
fn the_images_wget_takes_a_timeout_in_every_notation() {
    if tool("busybox").is_none() {
        return;
    }
    let wget = |timeout: &str, address: &str| {
        let mut command = Command::new("busybox");
        command.arg("sh").arg(deploy("packages/image/wget")).args(timeout.split_whitespace());
        let result = command.args(["-Y", "off", "-O-", &format!("http://{address}/-/healthy")]).output().unwrap();
        (result.status.code(), String::from_utf8(result.stdout).unwrap())
    };
    let dir = dir_with(&read("../config/minimal.yml"));
    let server = Server::start(dir.path(), &[]);
    for timeout in ["", "-T 20", "-T20", "-qT 20", "--timeout 20", "--timeout=20"] {
        assert_eq!(wget(timeout, &server.address), (Some(0), "OK".to_owned()), "{timeout}");
    }
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    assert_eq!(wget("-T 1", &silent.local_addr().unwrap().to_string()), (Some(1), String::new()));
}

#[test]
fn the_unwinder_support_for_musl_compiles_without_warnings() {
    let Some(mut gcc) = tool("gcc") else { return };
    gcc.args(["-fsyntax-only", "-Wall", "-Werror"]).arg(deploy("packages/musl/find_object.c"));
    output(gcc);
}

#[test]
fn the_archive_has_the_programs_where_ansible_and_puppet_look_for_them() {
    // The archive has musl's licence, which Debian installs with this compiler.
    let musl = format!("{}-linux-musl-gcc", std::env::consts::ARCH);
    let (Some(_), Some(_)) = (tool(&musl), tool("python3")) else { return };
    let dir = tempfile::tempdir().unwrap();
    // A static build takes too long here, so scripts call the programs of this one.
    for name in ["carillon", "carillonctl"] {
        fs::write(dir.path().join(name), format!("#!/bin/sh\nexec '{}/{name}' \"$@\"\n", binaries())).unwrap();
        fs::set_permissions(dir.path().join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let mut build = Command::new(deploy("packages/build"));
    build.args(["static", "--binaries", ".", "--out", "."]).current_dir(dir.path());
    let printed = output(build);

    let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    let puppet = format!("alertmanager-0.35.1-carillon.{}.linux-{architecture}", env!("CARGO_PKG_VERSION"));
    for (strip, folder) in [("--strip-components=1", "."), ("--strip-components=0", &puppet)] {
        let root = tempfile::tempdir().unwrap();
        let mut unpack = Command::new("tar");
        unpack.args([strip, "-xf", printed.lines().next().unwrap()]).current_dir(root.path());
        output(unpack);
        for (name, program) in [("alertmanager", "carillon"), ("amtool", "carillonctl")] {
            let unpacked = fs::read(root.path().join(folder).join(name)).unwrap();
            assert_eq!(unpacked, fs::read(dir.path().join(program)).unwrap(), "{folder}/{name}");
        }
    }
}

#[test]
fn the_links_of_the_release_notes_lead_to_files_of_the_tag() {
    let Some(mut python) = tool("python3") else { return };
    python.arg(deploy("packages/notes")).args([env!("CARGO_PKG_VERSION"), "https://example.org/carillon"]);
    let notes = output(python);
    assert!(notes.contains("](") && !notes.contains("\n## "), "{notes}");
    for link in notes.split("](").skip(1) {
        let path = link.strip_prefix(concat!("https://example.org/carillon/blob/v", env!("CARGO_PKG_VERSION"), "/"));
        let file = path.and_then(|path| path.split([')', '#']).next());
        assert!(file.is_some_and(|file| deploy("..").join(file).is_file()), "{link}");
    }
}
