//! Secrets, given inline or in a file.

use std::{fmt, path::PathBuf, sync::Arc};

/// A secret such as a password. `Debug` and the printed configuration show `<secret>` in its place.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secret(pub Arc<str>);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<secret>")
    }
}

/// Where a secret comes from: the configuration itself, or a separate file that is read at each use.
#[derive(Clone, Debug, PartialEq)]
pub enum SecretSource {
    Inline(Secret),
    File(PathBuf),
}
