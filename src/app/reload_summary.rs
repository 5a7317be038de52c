//! Says why a reload failed, for the Status page: the file, the line and the kind of error.
//!
//! Nothing is taken from the error's message or from the file, not even a key or a receiver's name. A typing error can
//! put a password in any of these places, and more people see the page than the log.

use std::path::Path;

use super::reload::{ApplyError, ReloadError};
use crate::{
    config::{
        self, ConfigError,
        places::{self, Place},
    },
    go::yaml::Fault,
};

const FAULTS_SHOWN_MAX: usize = 5;

/// Returns the summary of `error`, which a reload of the configuration file `main` and its `extra` file has met.
pub(super) fn of(error: &ReloadError, main: &Path, extra: Option<&Path>) -> String {
    match error {
        ReloadError::Config(error) => of_config(error, main),
        ReloadError::Apply(error) => of_apply(error, main, extra),
    }
}

fn of_config(error: &ConfigError, main: &Path) -> String {
    match error {
        ConfigError::Invalid { faults, .. } => of_faults(faults, main),
        ConfigError::Extra { path, faults, .. } => of_faults(faults, path),
        ConfigError::Read { path, source } => located(path, None, &format!("cannot be read: {source}")),
        ConfigError::NoText { path, .. } => located(path, None, "invalid encoding"),
    }
}

fn of_faults(faults: &[Fault], file: &Path) -> String {
    let places = places_in(file);
    let describe = |fault: &Fault| {
        let line = fault.line.or_else(|| places::line_of(&places, &fault.path));
        located(file, line, fault.kind.description())
    };

    let mut parts = Vec::from_iter(faults.iter().take(FAULTS_SHOWN_MAX).map(describe));
    parts.dedup();
    if faults.len() > FAULTS_SHOWN_MAX {
        parts.push(format!("and {} more", faults.len() - FAULTS_SHOWN_MAX));
    }
    parts.join("; ")
}

fn of_apply(error: &ApplyError, main: &Path, extra: Option<&Path>) -> String {
    let places = places_in(main);
    let at_key = |key: &str, kind: &str| located(main, places::line_of(&places, key), kind);

    match error {
        ApplyError::Templates(error) => match error.place() {
            Some((name, line)) => located(Path::new(name), line.try_into().ok(), "invalid template"),
            None => at_key("templates", "templates that cannot be read"),
        },
        ApplyError::Receiver { position, integration, index, .. } => {
            let key = format!("receivers[{position}].{integration}_configs[{index}]");
            let kind = format!("unusable certificate, key or other setting of {integration}");
            match extra {
                // The integration is in the extra file, or comes from a YAML alias.
                Some(extra) if places.iter().all(|place| !place.path.starts_with(&key)) => {
                    format!("{} or {}: {kind}", main.display(), extra.display())
                }
                _ => at_key(&key, &kind),
            }
        }
        ApplyError::Tracing(_) => at_key("tracing", "unusable certificate, key or other setting of tracing"),
    }
}

/// Reads the keys of `file` again, because many errors know their key but not its line. A pipe is not read, since that
/// could wait for ever.
fn places_in(file: &Path) -> Vec<Place> {
    if !file.is_file() {
        return Vec::new();
    }
    config::read(file).map(|text| places::places(&text)).unwrap_or_default()
}

fn located(file: &Path, line: Option<u32>, kind: &str) -> String {
    let line = line.map(|line| format!(", line {line}")).unwrap_or_default();
    format!("{}{line}: {kind}", file.display())
}
