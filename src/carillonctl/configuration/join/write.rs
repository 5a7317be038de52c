//! `--write`: replaces the content of a file, and not the file. A new file that is renamed over it would lose its mode
//! and owner, and a container that mounts only that file would go on seeing the old one.

use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _, Write as _},
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::Path,
};

use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};

use super::files::Files;
use crate::carillonctl::{configuration::origins::HEADING, error::CtlError};

/// Makes `new` the content of the file at `path`, which is created if there is none.
///
/// # Errors
/// The file is one of the `parts`, or cannot be written. It is then as before, unless the error says otherwise.
pub fn in_place(path: &Path, new: &[u8], parts: &Files) -> Result<(), CtlError> {
    let failure = |why: String| CtlError::Text(format!("cannot write {}: {why}", path.display()));

    let existing = fs::metadata(path).ok();
    if let Some(target) = &existing {
        let is_target = |part: fs::Metadata| (part.dev(), part.ino()) == (target.dev(), target.ino());
        if !target.is_file() {
            return Err(failure("it is not a regular file".to_owned()));
        }
        if parts.all().any(|part| fs::metadata(&part.path).is_ok_and(is_target)) {
            return Err(failure("it is one of the files that are joined".to_owned()));
        }
    }

    // Without a listener, a limit on the size of files would kill the process in the middle of the write.
    let _listener = signal(SignalKind::from_raw(Signal::XFSZ.as_raw()))?;
    let (mut file, old) = open(path).map_err(|error| failure(error.to_string()))?;
    if old == new {
        return Ok(());
    }
    if has_places(&old) {
        return Err(failure("it has a route with include, so it is a main file".to_owned()));
    }

    let Err(error) = overwrite(&mut file, new) else { return Ok(()) };
    let restored = if existing.is_some() {
        restore(&mut file, &old, new)
    } else {
        fs::canonicalize(path).and_then(fs::remove_file)
    };
    Err(failure(match restored {
        Ok(()) => format!("{error}. Nothing has changed"),
        Err(second) => format!("{error}. The file may be damaged, because undoing the write failed too: {second}"),
    }))
}

fn has_places(content: &[u8]) -> bool {
    let text = String::from_utf8_lossy(content);
    let mut items = text.lines().filter_map(|line| line.trim_start().strip_prefix("- "));
    !text.starts_with(HEADING) && items.any(|item| item.trim_start_matches([' ', '{']).starts_with("include:"))
}

/// Returns the file at `path` with its content.
fn open(path: &Path) -> io::Result<(File, Vec<u8>)> {
    let mut file = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
    let mut content = Vec::new();
    file.read_to_end(&mut content)?;
    file.rewind()?;
    Ok((file, content))
}

/// The file is cut only after the write, so that the old content keeps its room on a full disk.
fn overwrite(file: &mut File, new: &[u8]) -> io::Result<()> {
    file.write_all(new)?;
    file.set_len(new.len() as u64)?;
    file.sync_all()
}

/// Undoes a failed [`overwrite`]. It writes no further than that did, or it would fail for the same reason.
fn restore(file: &mut File, old: &[u8], new: &[u8]) -> io::Result<()> {
    let written = usize::try_from(file.stream_position()?).unwrap_or(usize::MAX);
    let changed = if written < new.len() { written.min(old.len()) } else { old.len() };

    file.set_len(old.len() as u64)?;
    file.write_all_at(&old[..changed], 0)?;
    file.sync_all()
}
