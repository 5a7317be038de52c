//! Dry runs: the client describes a request instead of sending it.
//!
//! The description is returned as an error, so that the integration redacts its secrets as in any other error. Of the
//! client's own credentials only the header names are shown.

use std::{
    collections::HashSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use http::HeaderName;

use super::{Request, auth::is_sensitive};

const HIDDEN: &str = "<secret>";
/// The maximum number of bytes of a request body that a dry run shows when it describes the request.
const BODY_BYTES_MAX: usize = 64 << 10;

/// A switch that makes HTTP clients describe their requests instead of sending them. Clones share the record of whether
/// a request was made.
#[derive(Clone, Default)]
pub struct DryRun {
    happened: Arc<AtomicBool>,
    is_offline: bool,
    dummies: Arc<HashSet<String>>,
}

/// Leaves out the dummies, because they may be real keys.
impl std::fmt::Debug for DryRun {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DryRun").field("is_offline", &self.is_offline).finish_non_exhaustive()
    }
}

impl DryRun {
    /// The text that replaces a secret from a file in an offline dry run, which reads no secret files. It is valid both
    /// as a URL and as a token.
    pub const STAND_IN: &str = "https://secret.invalid/from-a-file";

    /// Creates a dry run that reads no secret or certificate files and looks up no credentials. It is for a machine
    /// that may lack the real server's secrets.
    #[must_use]
    pub fn offline() -> Self {
        DryRun { is_offline: true, ..DryRun::default() }
    }

    /// Creates an offline dry run that also leaves out each certificate, key, server name and proxy whose text is one
    /// of `dummies`.
    #[must_use]
    pub fn offline_without(dummies: HashSet<String>) -> Self {
        DryRun { dummies: Arc::new(dummies), ..DryRun::offline() }
    }

    #[must_use]
    pub fn is_dummy(&self, text: &str) -> bool {
        self.dummies.contains(text)
    }

    #[must_use]
    pub fn is_offline(&self) -> bool {
        self.is_offline
    }

    /// Returns whether any request was made during this dry run, and so would have been sent in a real one.
    #[must_use]
    pub fn happened(&self) -> bool {
        self.happened.load(Ordering::Relaxed)
    }

    /// Records that a request would have been sent.
    pub fn note(&self) {
        self.happened.store(true, Ordering::Relaxed);
    }
}

/// Describes `request` as text, with sensitive header values hidden. `added` names the headers that the client would
/// add from its own settings.
pub(super) fn describe(request: &Request, added: &[HeaderName]) -> String {
    let mut text = format!("{} {}\n", request.method, request.url);
    for (name, value) in &request.headers {
        let hidden = is_sensitive(name) || value.is_sensitive();
        let value = if hidden { HIDDEN.into() } else { String::from_utf8_lossy(value.as_bytes()) };
        text += &format!("{name}: {value}\n");
    }
    for name in added {
        text += &format!("{name}: {HIDDEN}\n");
    }

    let body = Vec::from_iter(request.body.pieces().flatten().take(BODY_BYTES_MAX));
    if !body.is_empty() {
        text += &format!("\n{}", String::from_utf8_lossy(&body));
    }

    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::{
        http_client::{Client, ClientOptions, ErrorKind, tests::support},
        settings::{BasicAuth, HeaderValueSource, HttpConfig, Secret, SecretSource},
    };

    #[tokio::test]
    async fn nothing_is_sent_and_no_credential_shown() {
        let dry_run = DryRun::default();
        let options = ClientOptions { dry_run: Some(dry_run.clone()), ..support::options() };
        let password = Some(SecretSource::Inline(Secret("hush".into())));
        let config = HttpConfig {
            basic_auth: Some(BasicAuth { username: "u".into(), username_file: None, password }),
            headers: vec![("X-Key".into(), vec![HeaderValueSource::Secret(Secret("hush".into()))])],
            ..support::plain()
        };
        let client = Client::new(&config, "test", &options).unwrap();
        assert!(!dry_run.happened());

        let error = client.send(support::post("http://127.0.0.1:1/x".to_owned())).await.unwrap_err();
        assert_eq!((error.kind, error.sent, dry_run.happened()), (ErrorKind::DryRun, false, true));
        assert_eq!(
            error.message,
            "POST http://127.0.0.1:1/x\ncontent-type: application/json\nauthorization: <secret>\nx-key: <secret>\n\n{\"a\":1}"
        );
    }
}
