//! Reads secrets and certificates from files. Nothing is cached, so if a caller reads a secret at each use, a change
//! takes effect without a reload.

mod turns;

use std::path::{Path, PathBuf};

pub(super) use self::turns::in_turn;
use super::error::io_text;
use crate::{
    base::{encoding, files},
    net::settings::{SecretSource, TextSource},
};

/// The maximum size of a file with a secret, a key or a certificate bundle.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// A file that should hold a secret cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unable to read file {}: {reason}", path.display())]
pub struct SecretError {
    pub path: PathBuf,
    pub reason: String,
}

/// Returns the secret of `source`: the inline value, or the file's content without surrounding white space.
///
/// # Errors
/// The file cannot be read, is too large or is not UTF-8.
pub async fn read_secret(source: &SecretSource) -> Result<String, SecretError> {
    match source {
        SecretSource::Inline(secret) => Ok(secret.0.as_ref().to_owned()),
        SecretSource::File(path) => read_text_file(path).await.map(|text| text.trim().to_owned()),
    }
}

/// The blocking form of [`read_secret`], for use while integrations are built.
///
/// # Errors
/// The file cannot be read, is too large or is not UTF-8.
pub fn read_secret_now(source: &SecretSource) -> Result<String, SecretError> {
    match source {
        SecretSource::Inline(secret) => Ok(secret.0.as_ref().to_owned()),
        SecretSource::File(path) => read_blocking(path).map(|text| text.trim().to_owned()),
    }
}

/// Reads the file at `path` as text, without trimming it. The read runs on the blocking thread pool.
///
/// # Errors
/// The file cannot be read, is too large or is not UTF-8.
pub async fn read_text_file(path: &Path) -> Result<String, SecretError> {
    on_blocking_thread(path, read_blocking).await
}

/// Like [`read_text_file`], but for a file whose comments may have any encoding. Invalid bytes become U+FFFD.
///
/// # Errors
/// The file cannot be read, or is too large.
pub async fn read_any_text_file(path: &Path) -> Result<String, SecretError> {
    on_blocking_thread(path, read_pem_file).await
}

/// Like [`read_secret`], but for a private key, whose file is read as by [`read_pem_file`].
pub(super) async fn read_signing_key(source: &SecretSource) -> Result<String, SecretError> {
    match source {
        SecretSource::Inline(secret) => Ok(secret.0.as_ref().to_owned()),
        SecretSource::File(path) => read_any_text_file(path).await.map(|text| text.trim().to_owned()),
    }
}

async fn on_blocking_thread(
    path: &Path,
    read: fn(&Path) -> Result<String, SecretError>,
) -> Result<String, SecretError> {
    let owned = path.to_owned();
    let interrupted = |_| Err(SecretError { path: path.to_owned(), reason: "interrupted".to_owned() });
    in_turn(Some(path), move || read(&owned)).await.unwrap_or_else(interrupted)
}

/// The blocking form of [`read_text_file`].
pub(super) fn read_blocking(path: &Path) -> Result<String, SecretError> {
    encoding::text_of(&read_bytes(path)?)
        .map_err(|error| SecretError { path: path.to_owned(), reason: error.to_string() })
}

/// Reads the PEM file at `path`. It need not be UTF-8, because its comments may have any encoding.
///
/// # Errors
/// The file cannot be read, or is too large.
pub fn read_pem_file(path: &Path) -> Result<String, SecretError> {
    read_bytes(path).map(|bytes| encoding::any_text(&bytes))
}

fn read_bytes(path: &Path) -> Result<Vec<u8>, SecretError> {
    let fail = |reason: String| SecretError { path: path.to_owned(), reason };
    let opened = std::fs::File::open(path);
    let file = opened.map_err(|e| fail(format!("open {}: {}", path.display(), io_text(&e))))?;

    files::read_within(&file, FILE_BYTES_MAX)
        .map_err(|e| fail(format!("read {}: {}", path.display(), io_text(&e))))?
        .ok_or_else(|| fail(format!("larger than {FILE_BYTES_MAX} bytes")))
}

/// Reads the PEM text of `source`. Also returns its origin for error messages: `inline` or `file PATH`.
pub(super) fn read_pem(source: &TextSource) -> (Result<String, SecretError>, String) {
    match source {
        TextSource::Inline(text) => (Ok(text.clone()), "inline".to_owned()),
        TextSource::File(path) => (read_pem_file(path), format!("file {}", path.display())),
    }
}

/// Like [`read_pem`], but for a private key.
pub(super) fn read_key(source: &SecretSource) -> (Result<String, SecretError>, String) {
    match source {
        SecretSource::Inline(text) => (Ok(text.0.as_ref().to_owned()), "inline".to_owned()),
        SecretSource::File(path) => (read_pem_file(path), format!("file {}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_file_secret_loses_surrounding_white_space() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("token");
        std::fs::write(&path, " s3cret \n").unwrap();
        assert_eq!(read_secret(&SecretSource::File(path)).await.unwrap(), "s3cret");
    }

    #[tokio::test]
    async fn a_missing_file_is_named() {
        let error = read_secret(&SecretSource::File("/no/such".into())).await.unwrap_err();
        assert_eq!(error.to_string(), "unable to read file /no/such: open /no/such: no such file or directory");
    }
}
