//! How an integration's settings take values from `global`.

use std::path::Path;

use crate::{
    go::yaml::{FaultKind, decode::Stop},
    net::settings::{
        http::Http,
        required_as,
        values::{HttpUrl, SecretText},
    },
};

/// What all integrations inherit from.
pub struct Shared<'a> {
    /// `global.http_config`, its paths resolved.
    pub http: &'a Http,
    /// The folder of the configuration file.
    pub dir: &'a Path,
}

impl Shared<'_> {
    /// Resolves the paths of the integration's own `http_config`, or gives it the global one as a whole.
    pub fn inherit_http(&self, own: &mut Option<Box<Http>>) {
        match own {
            Some(own) => own.join_paths(self.dir),
            None => *own = Some(Box::new(self.http.clone())),
        }
    }
}

/// Fails with the message `missing` if neither URL is given.
pub fn inherit_url(own: &mut Option<HttpUrl>, global: &Option<HttpUrl>, missing: &str) -> Result<(), Stop> {
    if own.is_none() {
        own.clone_from(global);
    }
    required_as(FaultKind::NoGlobal, own.is_some(), missing)
}

/// As [`inherit_url`], for addresses to which paths are appended; the global one gets its slash as well.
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

/// Takes the global text if the own one is empty.
pub fn inherit_text(own: &mut String, global: &String) {
    if own.is_empty() {
        own.clone_from(global);
    }
}

/// A secret as a pair of inline value and file. An own secret in either form excludes both global ones: otherwise
/// notifications could go to another account. Returns whether there is a secret now.
pub fn inherit_secret(own: (&mut SecretText, &mut String), global: (&SecretText, &String)) -> bool {
    let (secret, file) = own;
    let (global_secret, global_file) = global;
    if secret.is_empty() && file.is_empty() {
        secret.clone_from(global_secret);
        file.clone_from(global_file);
    }

    !secret.is_empty() || !file.is_empty()
}
