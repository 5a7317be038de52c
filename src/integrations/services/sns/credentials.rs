//! Finds AWS credentials, in the order of the AWS SDK:
//!
//! 1. keys in `sigv4`;
//! 2. the profile named in `sigv4`;
//! 3. keys in the environment;
//! 4. a web identity in the environment (EKS);
//! 5. the profile of the environment, or `default`;
//! 6. the container's or the machine's own role.
//!
//! Then `sigv4.role_arn` is assumed. Temporary credentials are cached until shortly before they expire; others are
//! looked up each time, so that changed files take effect.

use std::{fmt, future::Future, pin::Pin, process::Stdio, time::Duration};

use rustix::process::{Pid, Signal, kill_process_group};
use serde::Deserialize;
use tokio::{io::AsyncReadExt, process::Command, sync::Mutex};

use super::{
    environment::Environment,
    profile::{Profile, Profiles},
    sts::Role,
};
use crate::{
    base::clock::{Time, delta},
    integrations::{FailureReason, NotifyError, Progress, common::sender::Sender, services::sns::SigV4},
};

/// Credentials are refreshed this long before they expire.
const EXPIRY_MARGIN: Duration = Duration::from_secs(60);
/// The maximum length of a chain of profiles that refer to each other through `source_profile`.
const PROFILES_MAX: usize = 8;
const PROCESS_OUTPUT_BYTES_MAX: u64 = 1 << 20;
const DEFAULT_PROFILE: &str = "default";

/// An AWS key pair, with a session token if the credentials are temporary.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Credentials {
    pub access_key: String,
    pub secret_key: String,
    /// The session token, or an empty string if there is none.
    pub session_token: String,
    /// The expiry time, or `None` if the credentials do not expire.
    pub expires: Option<Time>,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("expires", &self.expires).finish_non_exhaustive()
    }
}

/// Credentials in the JSON format of the metadata services and of `credential_process`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct CredentialsJson {
    access_key_id: String,
    secret_access_key: String,
    #[serde(default, alias = "SessionToken")]
    token: Option<String>,
    #[serde(default)]
    expiration: Option<String>,
}

impl Credentials {
    /// Returns credentials that do not expire, or `None` unless both keys are given.
    fn long_term(access_key: Option<&str>, secret_key: Option<&str>, session_token: Option<&str>) -> Option<Self> {
        Some(Credentials {
            access_key: access_key?.to_owned(),
            secret_key: secret_key?.to_owned(),
            session_token: session_token.unwrap_or_default().to_owned(),
            expires: None,
        })
    }

    /// Returns placeholder credentials for a dry run, in which no request is sent.
    pub(super) fn stand_in() -> Self {
        let key = || "stand-in".to_owned();
        Credentials { access_key: key(), secret_key: key(), session_token: String::new(), expires: None }
    }

    /// Parses credentials from `json`. Returns `None` if it is invalid.
    pub(super) fn read(json: &[u8]) -> Option<Self> {
        let written: CredentialsJson = serde_json::from_slice(json).ok()?;
        Some(Credentials {
            access_key: written.access_key_id,
            secret_key: written.secret_access_key,
            session_token: written.token.unwrap_or_default(),
            expires: match written.expiration {
                Some(text) => Some(text.parse().ok()?),
                None => None,
            },
        })
    }

    fn good_at(&self, now: Time) -> bool {
        self.expires.is_none_or(|end| now + delta(EXPIRY_MARGIN) < end)
    }
}

/// Returns the error for credentials that could not be obtained. Nothing was sent, and the attempt is retried.
pub(super) fn unavailable(message: &str) -> NotifyError {
    NotifyError {
        message: format!("failed to retrieve AWS credentials: {message}"),
        retry: true,
        reason: FailureReason::Other,
        progress: Progress::NotSent,
        retry_after: None,
        counts_at_once: false,
        may_be_content: false,
        is_template_error: false,
    }
}

/// Looks up the AWS credentials for one notification. It holds the settings, environment, profiles and HTTP clients
/// that the lookup may need.
pub(super) struct Provider<'a> {
    /// The HTTP client for requests to STS.
    pub sender: &'a Sender,
    /// The HTTP client that fetches credentials from AWS's container and EC2 metadata services. It uses no proxy and no
    /// configured headers.
    pub local: &'a Sender,
    pub settings: &'a SigV4,
    pub environment: &'a Environment,
    pub profiles: &'a Profiles,
    pub region: &'a str,
}

/// Caches temporary credentials until shortly before they expire.
#[derive(Default)]
pub(super) struct Cache(Mutex<Option<Credentials>>);

type CredentialsFuture<'f> = Pin<Box<dyn Future<Output = Result<Credentials, NotifyError>> + Send + 'f>>;

impl Cache {
    pub async fn get_or_fetch(&self, provider: &Provider<'_>) -> Result<Credentials, NotifyError> {
        let mut cache = self.0.lock().await;
        if let Some(credentials) = &*cache
            && credentials.good_at(provider.sender.now())
        {
            return Ok(credentials.clone());
        }

        let found = provider.find().await.map_err(|error| NotifyError { progress: Progress::NotSent, ..error })?;
        *cache = found.expires.is_some().then(|| found.clone());
        Ok(found)
    }

    /// Drops the cached credentials, after AWS has rejected them.
    pub async fn forget(&self) {
        *self.0.lock().await = None;
    }
}

impl Provider<'_> {
    async fn find(&self) -> Result<Credentials, NotifyError> {
        let base = self.base().await?;
        match self.settings.role_arn.as_str() {
            "" => Ok(base),
            arn => {
                let SigV4 { external_id, session_name, tags, .. } = self.settings;
                let role = Role { arn, external_id, session_name, tags: Some(tags) };
                self.assume_role(role, &base).await
            }
        }
    }

    async fn base(&self) -> Result<Credentials, NotifyError> {
        let SigV4 { access_key, secret_key, profile, .. } = self.settings;
        if !secret_key.is_empty() {
            return Ok(Credentials {
                access_key: access_key.clone(),
                secret_key: secret_key.0.0.as_ref().to_owned(),
                session_token: String::new(),
                expires: None,
            });
        }
        if !profile.is_empty() {
            return self.of_profile(profile, 0).await;
        }

        if let Some(keys) = self.of_environment() {
            return Ok(keys);
        }
        if let Some(token_file) = self.environment.get("AWS_WEB_IDENTITY_TOKEN_FILE") {
            let arn = self.environment.get("AWS_ROLE_ARN").ok_or_else(|| unavailable("AWS_ROLE_ARN is not set"))?;
            let session_name = self.environment.get("AWS_ROLE_SESSION_NAME").unwrap_or_default();
            return self
                .assume_role_with_token(Role { arn, external_id: "", session_name, tags: None }, token_file)
                .await;
        }

        match self.environment.get("AWS_PROFILE") {
            Some(name) => self.of_profile(name, 0).await,
            None if self.profiles.get(DEFAULT_PROFILE).is_some() => self.of_profile(DEFAULT_PROFILE, 0).await,
            None => self.of_metadata_service().await,
        }
    }

    fn of_environment(&self) -> Option<Credentials> {
        let get = |name| self.environment.get(name);
        let access = get("AWS_ACCESS_KEY_ID").or_else(|| get("AWS_ACCESS_KEY"));
        let secret = get("AWS_SECRET_ACCESS_KEY").or_else(|| get("AWS_SECRET_KEY"));
        Credentials::long_term(access, secret, get("AWS_SESSION_TOKEN"))
    }

    /// Fetches credentials from the container's metadata service if the environment names one, and otherwise from
    /// EC2's.
    async fn of_metadata_service(&self) -> Result<Credentials, NotifyError> {
        match self.container() {
            Some(container) => self.of_container(container?).await,
            None => self.of_instance().await,
        }
    }

    fn of_profile<'s>(&'s self, name: &'s str, depth: usize) -> CredentialsFuture<'s> {
        Box::pin(async move {
            if depth >= PROFILES_MAX {
                return Err(unavailable("profiles refer to one another in a circle"));
            }

            let profile = self.profiles.get(name);
            let profile = profile.ok_or_else(|| unavailable(&format!("there is no shared config profile {name:?}")))?;
            let role = Role {
                arn: profile.get("role_arn").unwrap_or_default(),
                external_id: profile.get("external_id").unwrap_or_default(),
                session_name: profile.get("role_session_name").unwrap_or_default(),
                tags: None,
            };

            if let Some(token_file) = profile.get("web_identity_token_file") {
                return self.assume_role_with_token(role, token_file).await;
            }
            let base = self.base_of_profile(name, profile, depth).await?;
            if role.arn.is_empty() { Ok(base) } else { self.assume_role(role, &base).await }
        })
    }

    async fn base_of_profile(&self, name: &str, profile: &Profile, depth: usize) -> Result<Credentials, NotifyError> {
        let get = |key| profile.get(key);
        if let Some(source) = get("source_profile").filter(|source| *source != name) {
            return self.of_profile(source, depth + 1).await;
        }

        let keys =
            Credentials::long_term(get("aws_access_key_id"), get("aws_secret_access_key"), get("aws_session_token"));
        if let Some(keys) = keys {
            return Ok(keys);
        }

        match get("credential_source") {
            None => {}
            Some("Environment") => {
                return self.of_environment().ok_or_else(|| unavailable("the environment holds no keys"));
            }
            Some("Ec2InstanceMetadata") => return self.of_instance().await,
            Some("EcsContainer") => return self.of_metadata_service().await,
            Some(other) => return Err(unavailable(&format!("unknown credential_source {other:?}"))),
        }

        if get("sso_session").is_some() || get("sso_start_url").is_some() {
            return Err(unavailable(&format!(
                "profile {name:?} uses SSO, which is for people: give it keys or a role"
            )));
        }
        match get("credential_process") {
            Some(command) => of_process(command).await,
            None => self.of_metadata_service().await,
        }
    }
}

/// A guard that kills a shell and its child processes when it is dropped, as at a timeout or a cancelled attempt.
struct ProcessGroup(Option<Pid>);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(leader) = self.0 {
            // This fails only if all processes have already exited.
            let _ = kill_process_group(leader, Signal::KILL);
        }
    }
}

/// Runs the `credential_process` `command`, and parses its output. If it hangs, the attempt's timeout kills it.
async fn of_process(command: &str) -> Result<Credentials, NotifyError> {
    let mut shell = Command::new("sh");
    shell.arg("-c").arg(command).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).process_group(0);
    let mut child = shell.spawn().map_err(|_| unavailable("credential_process could not be started"))?;
    let mut group = ProcessGroup(child.id().and_then(|id| Pid::from_raw(id.cast_signed())));

    let mut output = Vec::new();
    let run = async {
        if let Some(stdout) = child.stdout.take() {
            stdout.take(PROCESS_OUTPUT_BYTES_MAX).read_to_end(&mut output).await?;
        }
        child.wait().await
    };
    let status: std::io::Result<_> = run.await;
    let status = status.map_err(|error| unavailable(&format!("credential_process failed ({error})")))?;
    // Disarms the guard, because the id of a reaped process may be reused.
    group.0 = None;

    if !status.success() {
        return Err(unavailable(&format!("credential_process failed ({status})")));
    }
    Credentials::read(&output).ok_or_else(|| unavailable("credential_process printed no credentials"))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::fs::read_to_string;

    use super::*;

    async fn until(what: &str, is_true: impl Fn() -> bool) {
        for _ in 0..3_000 {
            if is_true() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("not within 30 s: {what}");
    }

    #[tokio::test]
    async fn a_process_that_hangs_is_killed_with_its_children() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pids");
        let command = format!("sleep 100 & echo $$ $! > '{}'; wait", path.display());
        let run = tokio::spawn(async move { of_process(&command).await });
        until("both run", || read_to_string(&path).is_ok_and(|pids| pids.ends_with('\n'))).await;

        // The deadline of a flush drops the attempt.
        run.abort();

        for pid in read_to_string(&path).unwrap().split_whitespace() {
            let runs = || read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z "));
            until("it has ended", || !runs()).await;
        }
    }
}
