//! The build script, run on small source trees: with and without git, and as unpacked from a package.

use std::{fs, process::Command};

use super::root;

#[test]
fn every_release_build_is_identified_and_debug_builds_watch_no_files() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, script) = (dir.path(), dir.path().join("script"));
    let mut rustc = Command::new("rustc");
    assert!(
        rustc.arg("--edition=2024").arg(root().join("build.rs")).arg("-o").arg(&script).status().unwrap().success()
    );
    let output = |mut command: Command, settings: &[(&str, &str)]| {
        command.current_dir(dir).env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        let output = command.envs(settings.iter().copied()).output().ok()?;
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    };
    let run = |settings: &[(&str, &str)]| {
        output(Command::new(&script), &[&[("PROFILE", "release"), ("CARGO_PKG_VERSION", "1.2.3")], settings].concat())
    };
    let build = || run(&[]).unwrap().split_once("VERSION=1.2.3+").unwrap().1.lines().next().unwrap().to_owned();
    let write = |name: &str, text: &str| fs::write(dir.join(name), text).unwrap();

    let debug = run(&[("PROFILE", "debug")]).unwrap();
    assert!(debug.contains("=1.2.3+debug\n") && debug.contains("DATE=unknown\n"));
    let given = run(&[("CARILLON_COMMIT", "0123456789abcdef"), ("SOURCE_DATE_EPOCH", "1709251199")]).unwrap();
    assert!(given.contains("=1.2.3+0123456789ab\n") && given.contains("DATE=20240229-23:59:59\n"), "{given}");
    assert_eq!((run(&[("CARILLON_COMMIT", "a b")]), run(&[("SOURCE_DATE_EPOCH", "today")])), (None, None));

    fs::create_dir(dir.join("src")).unwrap();
    write("src/lib.rs", "a");
    let first = build();
    write("src/lib.rs", "b");
    assert!(first.starts_with("src-") && build() != first);

    let git = |args: &str| {
        let mut command = Command::new("git");
        command.args(["-c", "user.name=t", "-c", "user.email=t@example.org"]).args(args.split(' '));
        output(command, &[])
    };
    if git("init").is_some() {
        let commit = git("add src").and(git("commit -m m")).and(git("rev-parse HEAD")).unwrap();
        assert_eq!(build(), commit[..12]);
        write("src/lib.rs", "a");
        assert_eq!(build(), format!("{}.{first}", &commit[..12]));
    } else {
        crate::support::skip("git is not installed");
    }

    write(".cargo_vcs_info.json", r#"{"git": {"sha1": "fedcba9876543210"}, "path_in_vcs": ""}"#);
    assert_eq!(build(), "fedcba987654");
    assert_eq!(run(&[("PROFILE", "debug")]).unwrap(), debug);
}
