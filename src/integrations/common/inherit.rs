//! Helpers with which an integration's settings inherit values from the `global` section.

use std::{path::Path, sync::Arc};

use crate::{
    go::yaml::{FaultKind, decode::Stop},
    net::settings::{
        http::Http,
        required_as,
        values::{HttpUrl, SecretText},
    },
};

/// What every kind of integration needs to complete its settings: the global `http_config`, and the folder against
/// which relative paths are resolved.
pub struct Shared<'a> {
    /// `global.http_config`, with its file paths already resolved.
    pub http: &'a Arc<Http>,
    /// The folder of the configuration file.
    pub dir: &'a Path,
}

impl Shared<'_> {
    /// Completes `own`, an integration's `http_config`. If it is set, its relative file paths are resolved. If not, it
    /// shares the global `http_config`. The two are never merged.
    pub fn inherit_http(&self, own: &mut Option<Arc<Http>>) {
        match own {
            Some(own) => Arc::make_mut(own).join_paths(self.dir),
            None => *own = Some(Arc::clone(self.http)),
        }
    }
}

/// If an integration's `own` URL is unset, copies the URL from the `global` section. Fails with the message `missing`
/// if both are unset.
pub fn inherit_url(own: &mut Option<HttpUrl>, global: &Option<HttpUrl>, missing: &str) -> Result<(), Stop> {
    if own.is_none() {
        own.clone_from(global);
    }
    required_as(FaultKind::NoGlobal, own.is_some(), missing)
}

/// Like [`inherit_url`], for a base URL to which paths are appended. Adds a trailing slash to `own`, and also to
/// `global` if that is inherited.
pub fn inherit_base(own: &mut Option<HttpUrl>, global: &mut Option<HttpUrl>, missing: &str) -> Result<(), Stop> {
    if own.is_none()
        && let Some(global) = global
    {
        global.0.end_with_slash();
    }

    inherit_url(own, global, missing)?;
    if let Some(own) = own {
        own.0.end_with_slash();
    }
    Ok(())
}

/// If an integration's `own` value is empty, copies the value from the `global` section.
pub fn inherit_text(own: &mut String, global: &String) {
    if own.is_empty() {
        own.clone_from(global);
    }
}

/// Copies a secret, such as an API key, from the `global` section into an integration's settings (`own`). Both are
/// pairs of an inline value and a file name. Nothing is copied if the integration sets either one, because the global
/// secret may belong to another account. Returns whether the integration now has a secret.
pub fn inherit_secret(own: (&mut SecretText, &mut String), global: (&SecretText, &String)) -> bool {
    let (secret, file) = own;
    let (global_secret, global_file) = global;
    if secret.is_empty() && file.is_empty() {
        secret.clone_from(global_secret);
        file.clone_from(global_file);
    }

    !secret.is_empty() || !file.is_empty()
}
