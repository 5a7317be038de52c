//! Tests that need a program which is not installed say so, and fail in CI.

use std::{env, io::Write as _, path::PathBuf, thread};

/// One of `alertmanager`, `amtool`, `prometheus` and `promtool` in `CARILLON_PEER_DIR`. If it is missing, the test is
/// [skipped](skip). `CARILLON_WITHOUT_PEER` allows that in CI too, and allows no other skip.
pub fn peer(program: &str) -> Option<PathBuf> {
    let path = env::var_os("CARILLON_PEER_DIR").map(|dir| PathBuf::from(dir).join(program));
    if path.as_ref().is_some_and(|path| path.exists()) {
        return path;
    }

    let why = format!("set CARILLON_PEER_DIR to a folder that holds `{program}`");
    if env::var_os("CARILLON_WITHOUT_PEER").is_some_and(|value| !value.is_empty()) {
        announce(&why);
    } else {
        skip(&why);
    }
    None
}

/// Says that the test, or a part of it, cannot run here. With `CARILLON_NO_SKIPS`, as in CI, that is a failure.
pub fn skip(why: &str) {
    assert!(env::var_os("CARILLON_NO_SKIPS").is_none(), "skipped: {why}");
    announce(why);
}

fn announce(why: &str) {
    // The output of `eprintln!` is hidden when a test passes.
    let line = format!("test {} ... SKIPPED: {why}\n", thread::current().name().unwrap_or_default());
    std::io::stderr().write_all(line.as_bytes()).unwrap();
}
