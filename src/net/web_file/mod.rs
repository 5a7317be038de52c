//! The web configuration file (`--web.config.file`, tests/alertmanager/server.md): TLS, passwords, headers and the rate
//! limit.
//!
//! Changes take effect without a restart: the file's metadata is checked for each request and each new TLS connection,
//! and the file is read again when it has changed. While the file is unreadable or invalid, all requests are refused
//! (500), because serving without the passwords it asks for would be unsafe. An empty file sets nothing.

mod server_section;
mod settings;
mod tls;

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;

pub(crate) use server_section::{ServerSection, ServerTls};
pub(crate) use settings::{Settings, TlsSettings};
pub(crate) use tls::Acceptor;

use crate::base::{encoding, files};

/// The web configuration file, or a file that it names, is unreadable or invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WebFileError {
    #[error("{path}: {why}")]
    Read { path: PathBuf, why: Arc<str> },
    #[error("{path}: {why}")]
    Yaml { path: PathBuf, why: Arc<str> },
    #[error("{0}")]
    Setting(Arc<str>),
}

impl WebFileError {
    fn read(path: &Path, error: &io::Error) -> Self {
        WebFileError::Read { path: path.to_owned(), why: error.to_string().into() }
    }

    fn setting(text: impl Into<Arc<str>>) -> Self {
        WebFileError::Setting(text.into())
    }
}

/// The metadata of a file that is compared to detect changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    device: u64,
    inode: u64,
    size: u64,
    modified: (i64, i64),
    changed: (i64, i64),
}

impl Stamp {
    fn of(path: &Path) -> Result<Self, WebFileError> {
        use std::os::unix::fs::MetadataExt as _;

        let data = fs::metadata(path).map_err(|error| WebFileError::read(path, &error))?;
        Ok(Stamp {
            device: data.dev(),
            inode: data.ino(),
            size: data.size(),
            modified: (data.mtime(), data.mtime_nsec()),
            changed: (data.ctime(), data.ctime_nsec()),
        })
    }
}

/// The web configuration file, with a cache of its settings.
#[derive(Debug)]
pub(crate) struct WebFile {
    path: PathBuf,
    /// The file's metadata at the last read, and the result of that read. The metadata is `None` after an I/O error, so
    /// that the read is retried even if the file does not change.
    last: Mutex<Option<(Option<Stamp>, ReadResult)>>,
}

type ReadResult = Result<Arc<Settings>, WebFileError>;

impl WebFile {
    pub fn new(path: PathBuf) -> Self {
        WebFile { path, last: Mutex::new(None) }
    }

    /// Returns the current settings, and reads the file again if it has changed. An unchanged file costs one `stat`.
    pub fn current(&self) -> ReadResult {
        let stamp = Stamp::of(&self.path);
        let mut last = self.last.lock();
        if let Some((Some(known), settings)) = &*last
            && stamp.as_ref().is_ok_and(|stamp| stamp == known)
        {
            return settings.clone();
        }

        let settings = stamp.clone().and_then(|_| self.read()).map(Arc::new);
        let error_before = last.as_ref().and_then(|(_, before)| before.as_ref().err());
        self.log_change(error_before, settings.as_ref().err());

        let is_unread = matches!(settings, Err(WebFileError::Read { .. }));
        let known = if is_unread { None } else { stamp.ok() };
        *last = Some((known, settings.clone()));
        settings
    }

    /// Logs that the web configuration file has become invalid, has a different error, or is valid again. `before` and
    /// `now` are its previous and current errors. Only the log can report this, because `/metrics` is refused too while
    /// the file is invalid.
    fn log_change(&self, before: Option<&WebFileError>, now: Option<&WebFileError>) {
        if before == now {
            return;
        }

        let file = self.path.display();
        match now {
            Some(error) => tracing::error!(%file, err = %error, "Loading web configuration file failed"),
            None => tracing::info!(%file, "The web configuration file is valid again"),
        }
    }

    fn read(&self) -> Result<Settings, WebFileError> {
        let bytes = files::read_config(&self.path).map_err(|error| match error.kind() {
            // This error lasts until the file changes, so it is reported as a kind that is cached.
            io::ErrorKind::FileTooLarge => WebFileError::setting(format!("{}: {error}", self.path.display())),
            _ => WebFileError::read(&self.path, &error),
        })?;

        let no_text = |error| WebFileError::setting(format!("{}: {error}", self.path.display()));
        let text = encoding::text_of(&bytes).map_err(no_text)?;
        Settings::parse(&text, &self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_of_the_file_take_effect_at_once() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("web.yml");
        fs::write(&path, "").unwrap();
        let file = WebFile::new(path.clone());
        let first = file.current().unwrap();
        assert!(Arc::ptr_eq(&first, &file.current().unwrap()));

        fs::write(&path, "http_server_config: {headers: {X-Frame-Options: deny}}").unwrap();
        assert_eq!(file.current().unwrap().headers.len(), 1);

        fs::write(&path, "nonsense: 1").unwrap();
        assert!(file.current().is_err());

        fs::remove_file(&path).unwrap();
        assert!(matches!(file.current(), Err(WebFileError::Read { .. })));
    }
}
