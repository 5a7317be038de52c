//! Resolves relative paths in the settings against the folder of the configuration file.

use std::path::{Component, Path, PathBuf};

use super::http::{Http, OAuth2, Tls};

/// Resolves a relative `path` against `dir`, and removes `.`, `..` and doubled slashes from it. An empty or absolute
/// path is left unchanged.
pub fn join(dir: &Path, path: &mut String) {
    if path.is_empty() || Path::new(path).is_absolute() {
        return;
    }

    let mut clean = PathBuf::new();
    for component in dir.join(&*path).components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir => match clean.components().next_back() {
                Some(Component::Normal(_)) => drop(clean.pop()),
                Some(Component::RootDir) => {}
                _ => clean.push(".."),
            },
            other => clean.push(other),
        }
    }

    *path = clean.to_string_lossy().into_owned();
}

impl Tls {
    /// Resolves the relative certificate and key paths of a `tls_config` block against `dir`.
    pub fn join_paths(&mut self, dir: &Path) {
        for path in [&mut self.ca_file, &mut self.cert_file, &mut self.key_file] {
            join(dir, path);
        }
    }
}

impl OAuth2 {
    /// Resolves the relative paths of an `oauth2` block's secret file and TLS files against `dir`.
    pub fn join_paths(&mut self, dir: &Path) {
        // Alertmanager leaves `client_certificate_key_file` as it is.
        join(dir, &mut self.client_secret_file);
        self.tls_config.join_paths(dir);
    }
}

impl Http {
    /// Resolves the relative file paths of an `http_config` block, and of the blocks inside it, against `dir`.
    pub fn join_paths(&mut self, dir: &Path) {
        if let Some(basic) = &mut self.basic_auth {
            join(dir, &mut basic.username_file);
            join(dir, &mut basic.password_file);
        }
        if let Some(authorization) = &mut self.authorization {
            join(dir, &mut authorization.credentials_file);
        }
        if let Some(oauth2) = &mut self.oauth2 {
            oauth2.join_paths(dir);
        }

        self.tls_config.join_paths(dir);
        for header in self.http_headers.iter_mut().flat_map(|headers| headers.0.values_mut()) {
            for path in &mut header.files {
                join(dir, path);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_paths_start_at_the_folder_and_are_cleaned() {
        for (dir, path, joined) in [
            ("/etc/am", "t/*.tmpl", "/etc/am/t/*.tmpl"),
            ("/etc/am", "./b//../c", "/etc/am/c"),
            ("/etc", "../../x", "/x"),
            ("conf", "../../x", "../x"),
            ("", "x", "x"),
            ("/etc", "/abs/../x", "/abs/../x"),
            ("/etc", "", ""),
        ] {
            let mut text = path.to_owned();
            join(Path::new(dir), &mut text);
            assert_eq!(text, joined, "{dir} {path}");
        }
    }
}
