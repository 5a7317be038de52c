//! Keeps other users of the machine out of the server's files, which have the alerts' labels and annotations.
//!
//! The group keeps its access, because a pod may get another user id at its next start. The storage path itself and
//! unknown files in it stay as they are, since it may also hold the event recorder's files, or somebody else's.

use std::{
    fs::{self, DirEntry, OpenOptions, Permissions},
    os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _},
    path::Path,
};

/// The permission bits of users who are neither the owner nor in the group.
pub(super) const OTHERS: u32 = 0o007;

/// The files and folders that a node or a shadow keeps in its storage path. The lease is not among them, because a
/// process of any user has to read it.
const OWN_NAMES: [&str; 11] = [
    "carillon.addresses",
    "carillon.journal",
    "carillon.node",
    "carillon.peers",
    "carillon.redb",
    "decisions",
    "firings",
    "nflog",
    "shadow",
    "silences",
    "source",
];
/// What follows the name of a file or folder in the names of its copies.
const COPY_SUFFIXES: [&str; 4] = [".damaged", ".new", ".of-user-", ".tmp"];

/// Returns the options with which each file of the storage path is created.
pub(super) fn private_file() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(0o666 & !OTHERS);
    options
}

/// Takes the access of others from the server's files in the storage path `path`, which Alertmanager, an earlier
/// release or a restore may have written. Errors are ignored: a volume may have no permissions, and a file another owner.
pub(super) fn restrict_own(path: &Path) {
    for entry in entries(path).filter(|entry| is_own(&entry.file_name().to_string_lossy())) {
        restrict(&entry);
    }
}

fn is_own(name: &str) -> bool {
    let mut rests = OWN_NAMES.iter().filter_map(|own| name.strip_prefix(own));
    rests.any(|rest| rest.is_empty() || COPY_SUFFIXES.iter().any(|suffix| rest.starts_with(suffix)))
}

fn restrict(entry: &DirEntry) {
    let path = entry.path();
    if let Ok(about) = path.metadata()
        && about.permissions().mode() & OTHERS != 0
    {
        let _ = fs::set_permissions(&path, Permissions::from_mode(about.permissions().mode() & !OTHERS));
    }

    // A link is not a folder here, so a loop of links is not followed.
    if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
        for inner in entries(&path) {
            restrict(&inner);
        }
    }
}

fn entries(folder: &Path) -> impl Iterator<Item = DirEntry> {
    fs::read_dir(folder).into_iter().flatten().flatten()
}
