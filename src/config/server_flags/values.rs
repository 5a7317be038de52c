//! Reads the value of a flag as a text, a duration, a size or a count.

use std::time::Duration;

use chrono::TimeDelta;
use clap::ArgMatches;

use super::{
    CliError, ShownFlag,
    flags::{FLAGS, Flag, Kind},
    suggest,
};
use crate::go::{re2::Anchored, text::parse_flag_duration, url::Url};

/// The smallest size in bytes, apart from 0, that a size flag accepts. A smaller number probably lacks its unit.
const BYTES_MIN: u64 = 1 << 20;

/// Parses a size such as `64MB`, `64MiB`, `64Mi` or a plain number of bytes. All units are powers of 1024.
fn parse_bytes(text: &str) -> Option<u64> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let shift = match text.get(digits.len()..)? {
        "" | "B" => 0,
        "KB" | "KiB" | "Ki" => 10,
        "MB" | "MiB" | "Mi" => 20,
        "GB" | "GiB" | "Gi" => 30,
        "TB" | "TiB" | "Ti" => 40,
        _ => return None,
    };
    digits.parse::<u64>().ok()?.checked_mul(1 << shift)
}

/// Reads the values of parsed command-line flags as texts, durations, sizes or counts. A flag that was not given yields
/// its default.
pub(super) struct Values<'a>(pub &'a ArgMatches);

impl Values<'_> {
    fn flag(name: &str) -> &'static Flag {
        // The fallback is never used: a test checks that all names that are read are in the table.
        FLAGS.iter().find(|flag| flag.name == name).unwrap_or(&FLAGS[0])
    }

    pub fn text(&self, name: &str) -> String {
        self.0.get_one::<String>(name).cloned().unwrap_or_else(|| Self::flag(name).default.to_owned())
    }

    pub fn optional(&self, name: &str) -> Option<String> {
        let text = self.text(name);
        if text.is_empty() { None } else { Some(text) }
    }

    pub fn list(&self, name: &str) -> Vec<String> {
        if let Some(given) = self.0.get_many::<String>(name) {
            return given.cloned().collect();
        }

        let default = Self::flag(name).default;
        if default.is_empty() { Vec::new() } else { vec![default.to_owned()] }
    }

    pub fn shown(&self) -> Vec<ShownFlag> {
        FLAGS.iter().map(|flag| self.show(flag)).collect()
    }

    fn show(&self, flag: &Flag) -> ShownFlag {
        let mut value = match flag.kind {
            Kind::Bool(_) => self.bool(flag.name).to_string(),
            Kind::Repeated => self.list(flag.name).join(", "),
            _ => self.text(flag.name),
        };
        let default =
            if matches!(flag.kind, Kind::Bool(_)) && flag.default.is_empty() { "false" } else { flag.default };
        let is_default = value == default;

        let may_have_password = matches!(flag.name, "web.external-url" | "shadow.of") && value.contains('@');
        if may_have_password && let Ok(url) = Url::parse(&value) {
            value = url.masked();
        }

        ShownFlag { name: flag.name, is_default, value }
    }

    pub fn cluster_label(&self) -> Result<String, CliError> {
        let label = self.text("cluster.label");
        if label.len() > 255 {
            return Err(CliError::new("--cluster.label must not be longer than 255 bytes".to_owned()));
        }
        Ok(label)
    }

    pub fn bool(&self, name: &str) -> bool {
        match Self::flag(name) {
            Flag { kind: Kind::Bool(negation), default: "true", .. } => !self.0.get_flag(negation),
            _ => self.0.get_flag(name),
        }
    }

    /// Compiles the value of the flag `name` as an anchored regular expression. `None` if the value is empty.
    pub fn regex(&self, name: &str) -> Result<Option<Anchored>, CliError> {
        let regex = self.optional(name).map(|pattern| Anchored::new(&pattern)).transpose();
        regex.map_err(|error| CliError::new(format!("invalid value for --{name}: {error}")))
    }

    pub fn signed_duration(&self, name: &str) -> Result<TimeDelta, CliError> {
        let duration = parse_flag_duration(&self.text(name));
        duration.map_err(|error| CliError::new(error.to_string()).with_hint(suggest::duration(name)))
    }

    pub fn duration(&self, name: &str) -> Result<Duration, CliError> {
        let duration = self.signed_duration(name)?;
        // A negative duration means "none" for every flag, like zero.
        Ok(duration.to_std().unwrap_or_default())
    }

    /// Reads the flag `name` as a duration that must be above zero, as in Alertmanager since 0.34.
    pub fn positive(&self, name: &str) -> Result<Duration, CliError> {
        let duration = self.duration(name)?;
        if duration.is_zero() {
            return Err(CliError::new(format!("--{name} must be greater than 0")));
        }
        Ok(duration)
    }

    /// Reads the flag `name` as a number of bytes, with or without a unit. It must be 0 or at least [`BYTES_MIN`].
    pub fn bytes(&self, name: &str) -> Result<u64, CliError> {
        let text = self.text(name);
        let bytes = parse_bytes(&text)
            .ok_or_else(|| CliError::new(format!("--{name}: {text:?} is no size like 64MB or 1000000")))?;

        if bytes > 0 && bytes < BYTES_MIN {
            return Err(CliError::new(format!("--{name} must be 0 or at least {}MB", BYTES_MIN >> 20)));
        }
        Ok(bytes)
    }

    /// Reads the flag `name` as a number of bytes, or returns `None` if its value is empty.
    pub fn optional_bytes(&self, name: &str) -> Result<Option<u64>, CliError> {
        if self.text(name).is_empty() {
            return Ok(None);
        }
        self.bytes(name).map(Some)
    }

    /// Reads the flag `name` as a limit, where 0 means no limit. A negative number becomes 0, and a fraction is
    /// truncated, as in Alertmanager.
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "not negative, and a limit may saturate"
    )]
    pub fn limit(&self, name: &str) -> Result<usize, CliError> {
        Ok(self.number(name)?.max(0.0) as usize)
    }

    pub fn number(&self, name: &str) -> Result<f64, CliError> {
        let text = self.text(name);
        text.parse().map_err(|_| {
            let hint = format!("`--{name}` takes a number without a unit.");
            CliError::new(format!("strconv.ParseFloat: parsing \"{text}\": invalid syntax")).with_hint(hint)
        })
    }
}
