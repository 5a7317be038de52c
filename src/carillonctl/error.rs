//! The errors of `carillonctl`. Their messages are shown to the user, and equal amtool's where amtool has the same
//! error.

use std::{io, path::PathBuf};

use chrono::{FixedOffset, Offset as _, SecondsFormat, Utc};

use super::settings::SettingsError;
use crate::{
    alert::matcher::MatcherError,
    base::{clock::Clock, encoding::NotText, time_zones::local_seconds},
    config::{ConfigError, server_flags::CliError},
    go::text::{DurationError, format_prometheus_duration, parse_flag_duration},
    template::TemplateError,
};

/// An invalid command line or settings file.
#[derive(Debug, thiserror::Error)]
pub enum LineError {
    #[error("{0}")]
    Wrong(String),
    #[error("{mistake}")]
    Mistyped { mistake: String, hint: String },
    #[error(transparent)]
    Settings(#[from] SettingsError),
}

impl LineError {
    #[must_use]
    pub fn with_hint(self, hint: &str) -> Self {
        LineError::Mistyped { mistake: self.to_string(), hint: hint.to_owned() }
    }
}

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub enum CtlError {
    #[error(transparent)]
    Line(#[from] LineError),
    #[error("error parsing the feature flag list: {0}")]
    Features(#[from] CliError),
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("failed to validate {0} file(s)")]
    Invalid(usize),
    #[error("{0} warning(s), and --strict is given")]
    Warnings(usize),
    #[error("no files given, and standard input is a terminal")]
    NothingToCheck,
    #[error("You have to specify one of --config.file or --alertmanager.url flags.")]
    NoConfig,
    #[error("required flag --alertmanager.url not provided")]
    NoUrl,
    #[error("--alertmanager.url: {url} is no URL of a server: {why}; write it as http://host:port")]
    Url { url: String, why: &'static str },
    #[error("--alertmanager.url has a user name, which cannot be combined with --http.config.file")]
    TwoCredentials,
    #[error("{0}")]
    Http(String),
    /// Each of several nodes has failed, with one of these errors.
    #[error("all {} nodes have failed:\n{}", .0.len(), .0.join("\n"))]
    AllNodes(Vec<String>),
    #[error(transparent)]
    Server(#[from] ServerError),
    #[error(transparent)]
    Matcher(#[from] MatcherError),
    #[error("Failed to parse labels: {0}")]
    RouteLabel(MatcherError),
    #[error("Labels must be specified as key=value pairs")]
    NotARouteLabel,
    #[error("labels must be specified as key=value pairs")]
    NotALabel,
    #[error("no matchers specified")]
    NoMatchers,
    #[error("no silence IDs specified")]
    NoIds,
    #[error("comment required by config")]
    NoComment,
    /// The `--duration` of a silence cannot be parsed.
    #[error("{why}")]
    Duration { text: String, why: DurationError },
    #[error("silence duration must be greater than 0")]
    NoDuration,
    #[error("silence cannot start after it ends")]
    StartsAfterEnd,
    #[error("{why}")]
    Time { flag: &'static str, why: String },
    #[error("couldn't unmarshal input data, is it JSON?: {0}")]
    NotJson(serde_json::Error),
    #[error("{}: neither a list of label sets nor one of alerts: {source}", path.display())]
    NotAlerts { path: PathBuf, source: serde_json::Error },
    #[error(transparent)]
    Rehearsal(#[from] crate::app::rehearsal::RehearsalError),
    #[error("{0}")]
    Text(String),
    #[error("{text}")]
    NoAlert { text: String, hint: Option<String> },
    #[error("{0} alert(s) go elsewhere")]
    GoElsewhere(usize),
    #[error("{0} alert(s) are notified later")]
    ComeLater(usize),
    #[error("{0} alert(s) have a change that --fail-on names")]
    FailOn(usize),
    #[error("{flag} must match the whole name of a receiver that has an integration; there are {known}")]
    NoSuchPager { flag: String, known: String },
    #[error("couldn't import {failed} out of {all} silences")]
    Import { failed: usize, all: usize },
    #[error(transparent)]
    Template(#[from] TemplateError),
    #[error("{}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("{}: {source}", path.display())]
    NoText { path: PathBuf, source: NotText },
    #[error("{}: {source}", path.display())]
    Data { path: PathBuf, source: serde_json::Error },
    #[error("cannot write: {0}")]
    Output(#[from] io::Error),
    /// The command has already printed its failure on standard output, so only the exit status is left to set.
    #[error("")]
    AlreadyPrinted,
}

impl CtlError {
    /// Returns advice on how to fix the error, if there is any. The advice is kept out of the error's message, because
    /// scripts may compare that message with amtool's.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        let text = match self {
            CtlError::Line(LineError::Mistyped { hint, .. }) => hint.as_str(),
            CtlError::Features(error) => error.hint()?,
            CtlError::NoAlert { hint, .. } => hint.as_deref()?,
            CtlError::Duration { text, .. } => return Some(duration_hint(text)),
            CtlError::Time { flag, .. } => return Some(time_hint(flag)),
            CtlError::NoDuration => DURATIONS,
            CtlError::NoComment => "give the reason with `-c TEXT`.",
            CtlError::NoIds => "`silence query` lists the ids.",
            CtlError::NoMatchers => "say what to silence, as in `silence add DiskFull instance=db-1`.",
            CtlError::NoUrl => {
                "to set it once, write `alertmanager.url: http://HOST:9093` into ~/.config/amtool/config.yml."
            }
            _ => return None,
        };
        Some(text.to_owned())
    }
}

const DURATIONS: &str = "`--duration` takes whole numbers with units, the largest first, such as 90m, 1h30m or 2d.";

/// Returns the hint for `text`, an invalid `--duration` of a silence. Spellings such as `1.5h` and `30m1h` are valid
/// for other flags but not here, so for them the hint shows how to write the same duration.
fn duration_hint(text: &str) -> String {
    let meant = parse_flag_duration(text).ok().and_then(|meant| meant.to_std().ok());
    match meant.filter(|meant| meant.as_secs() > 0) {
        Some(meant) => format!("{DURATIONS} Did you mean {}?", format_prometheus_duration(meant)),
        None => DURATIONS.to_owned(),
    }
}

/// Returns the hint for an invalid time in `flag`. Its example is the current local time, so that the user only has to
/// change the hour.
fn time_hint(flag: &str) -> String {
    let now = Clock::system().now();
    let zone = FixedOffset::east_opt(local_seconds(now)).unwrap_or(Utc.fix());
    let example = now.with_timezone(&zone).to_rfc3339_opts(SecondsFormat::Secs, true);
    format!("`--{flag}` takes a date, a time and a zone, such as {example} (now).")
}

/// Why a request to the server failed.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    #[error("{method} \"{url}\": {why}")]
    NoAnswer { method: &'static str, url: String, why: String },
    /// The server answered with an error status. The field `what` is amtool's error message for it, and the field
    /// `asked` describes the request.
    #[error("{what}\n{asked} answered {status}{body}")]
    Refused { what: String, asked: String, status: u16, body: String },
    #[error("{method} {url}: this is no answer of an Alertmanager: {why}")]
    Unreadable { method: http::Method, url: String, why: serde_json::Error },
    #[error("{method} {url}: the answer broke off")]
    BrokeOff { method: http::Method, url: String },
}
