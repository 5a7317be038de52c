//! Identifies the build: sets `CARILLON_VERSION` (`1.2.3+COMMIT`) and `CARILLON_BUILD_DATE` for the compiler.
//!
//! The environment variables `CARILLON_COMMIT` and `SOURCE_DATE_EPOCH` take precedence. Debug builds use nothing else,
//! so that a commit does not recompile them.

use std::{
    env,
    error::Error,
    fs, io,
    path::Path,
    process::Command,
    time::{SystemTime, UNIX_EPOCH},
};

/// What the programs are compiled from.
const SOURCES: [&str; 3] = ["Cargo.lock", "Cargo.toml", "src"];
const COMMIT_DIGITS: usize = 12;

fn main() -> Result<(), Box<dyn Error>> {
    let is_release = env::var("PROFILE")? == "release";
    if is_release {
        SOURCES.into_iter().for_each(watch);
    }
    let build = match setting("CARILLON_COMMIT") {
        Some(commit) => abbreviate(&commit).ok_or("CARILLON_COMMIT must be a hexadecimal commit id")?,
        None if is_release => identify_sources()?,
        None => "debug".to_owned(),
    };
    #[allow(clippy::disallowed_methods, reason = "this is not part of the program")]
    let date = match setting("SOURCE_DATE_EPOCH") {
        Some(seconds) => format_date(seconds.parse().map_err(|_| "SOURCE_DATE_EPOCH must be a Unix time in seconds")?),
        None if is_release => format_date(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs().try_into()?),
        None => "unknown".to_owned(),
    };
    println!("cargo::rustc-env=CARILLON_VERSION={}+{build}", env::var("CARGO_PKG_VERSION")?);
    println!("cargo::rustc-env=CARILLON_BUILD_DATE={date}");
    Ok(())
}

fn setting(name: &str) -> Option<String> {
    println!("cargo::rerun-if-env-changed={name}");
    env::var(name).ok().filter(|value| !value.is_empty())
}

fn watch(path: &str) {
    // A missing file would count as changed at every build.
    if Path::new(path).exists() {
        println!("cargo::rerun-if-changed={path}");
    }
}

struct Commit {
    id: String,
    is_modified: bool,
}

/// The commit, with a hash of the sources if they differ from it; only that hash if no commit is known.
fn identify_sources() -> io::Result<String> {
    let mut hash = 0xcbf2_9ce4_8422_2325;
    SOURCES.iter().try_for_each(|path| hash_files(Path::new(path), &mut hash))?;
    let sources = format!("src-{:08x}", (hash ^ (hash >> 32)) & 0xffff_ffff);
    Ok(match package_commit().or_else(git_commit) {
        Some(Commit { id, is_modified: false }) => id,
        Some(Commit { id, is_modified: true }) => format!("{id}.{sources}"),
        None => sources,
    })
}

/// From the file that `cargo package` adds.
fn package_commit() -> Option<Commit> {
    let info = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    let id = info.split_once("\"sha1\"")?.1.split('"').nth(1)?;
    Some(Commit { id: abbreviate(id)?, is_modified: info.contains("\"dirty\": true") })
}

fn git_commit() -> Option<Commit> {
    // A repository further up belongs to another project, such as a distribution's packaging.
    fs::metadata(".git").ok()?;
    let branch = git(&["rev-parse", "--symbolic-full-name", "HEAD"])?;
    for name in ["HEAD", "logs/HEAD", "reftable", &branch] {
        watch(&git(&["rev-parse", "--git-path", name])?);
    }
    let changes = git(&[&["status", "--porcelain", "--"][..], &SOURCES].concat())?;
    Some(Commit { id: abbreviate(&git(&["rev-parse", "HEAD"])?)?, is_modified: !changes.is_empty() })
}

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("--no-optional-locks").args(args).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn abbreviate(id: &str) -> Option<String> {
    id.bytes().all(|byte| byte.is_ascii_hexdigit()).then(|| id.chars().take(COMMIT_DIGITS).collect())
}

/// FNV-1a over names and contents. The standard library's hash may change between compilers.
fn hash_files(path: &Path, hash: &mut u64) -> io::Result<()> {
    if path.is_dir() {
        let mut paths = fs::read_dir(path)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
        paths.sort();
        paths.iter().try_for_each(|path| hash_files(path, hash))?;
    } else if path.is_file() {
        for byte in path.as_os_str().as_encoded_bytes().iter().chain(&fs::read(path)?) {
            *hash = (*hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
    Ok(())
}

/// A Unix time in UTC, as Alertmanager prints its build date: `20240229-23:59:59`.
fn format_date(seconds: u32) -> String {
    let (mut year, mut month, mut day) = (1970, 1, seconds / 86_400 + 1);
    loop {
        let days = match month {
            2 if year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) => 29,
            2 => 28,
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        };
        if day <= days {
            break;
        }
        (year, month, day) = (year + month / 12, month % 12 + 1, day - days);
    }
    format!("{year}{month:02}{day:02}-{:02}:{:02}:{:02}", seconds / 3600 % 24, seconds / 60 % 60, seconds % 60)
}
