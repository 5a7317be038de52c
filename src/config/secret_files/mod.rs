//! The files of secrets and certificates that a configuration names, and which of them cannot be used. They are read
//! for each notification, so without this check a lost page would be the first sign.
//!
//! `keys` finds them in the configuration, and `probe` tries them. Nothing of their content leaves `probe`.

mod keys;
mod probe;
#[cfg(test)]
mod tests;

use std::{
    collections::{HashMap, HashSet},
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;

pub(super) use self::keys::Finder;
pub use self::probe::is_hanging;
use self::probe::{Fault, Target};

/// Unusable files that the log and the tools name one by one.
pub const LISTED_MAX: usize = 20;

/// One key that names a file.
#[derive(Clone, Debug)]
pub struct SecretFile {
    /// `receivers[0].pagerduty_configs[0].routing_key_file`, also if it is inherited from `global`.
    pub key: String,
    /// Set if the key is in `--config.extra-file`.
    pub extra_file: Option<PathBuf>,
    /// The path without the values of variables.
    pub shown_path: String,
    receiver: Option<String>,
    target: Target,
    /// False in `global`, in a receiver without a route, and where another key takes precedence.
    is_used: bool,
    may_be_empty: bool,
    is_read_at_load: bool,
    /// The integration keeps the empty secret until the next reload.
    was_loaded_empty: bool,
}

/// A file that cannot be used, with the first key that needs it.
#[derive(Debug)]
pub struct Unusable<'f> {
    pub file: &'f SecretFile,
    fault: Fault,
    other_keys: usize,
}

/// All such keys of a configuration, and the result of the last check.
#[derive(Debug, Default)]
pub struct SecretFiles {
    files: Vec<SecretFile>,
    unusable: Mutex<Arc<[String]>>,
}

impl SecretFiles {
    /// A line for each file in use that the last check found unusable. Touches no file.
    #[must_use]
    pub fn unusable(&self) -> Arc<[String]> {
        Arc::clone(&self.unusable.lock())
    }

    /// Checks the files in use again. Blocks, but not for long if a file hangs.
    pub fn check(&self) {
        let lines = lines(&self.unusable_in_use());
        *self.unusable.lock() = lines;
    }

    /// The same files after their first check, which notes the secrets that are loaded empty.
    pub(super) fn checked_at_load(&self) -> Self {
        let found = self.unusable_in_use();
        let empty: HashSet<&Target> =
            found.iter().filter(|each| each.fault == Fault::Empty).map(|each| &each.file.target).collect();

        let mut files = self.files.clone();
        for file in &mut files {
            file.was_loaded_empty = file.is_read_at_load && empty.contains(&file.target);
        }
        SecretFiles { files, unusable: Mutex::new(lines(&found)) }
    }

    fn unusable_in_use(&self) -> Vec<Unusable<'_>> {
        unusable(self.files.iter().filter(|file| file.is_used))
    }

    /// For a tool, which knows neither the server's working directory nor its variables: a relative path may also
    /// start at `dir`. Files that are not in use count too.
    #[must_use]
    pub fn unusable_from(&self, dir: &Path) -> Vec<Unusable<'_>> {
        let is_known = |file: &&SecretFile| !file.target.path.to_string_lossy().contains("$(");
        let is_usable_in_dir = |file: &SecretFile| {
            let target = Target { path: dir.join(&file.target.path), ..file.target };
            unusable([&SecretFile { target, ..file.clone() }].into_iter()).is_empty()
        };

        let mut found = unusable(self.files.iter().filter(is_known));
        found.retain(|each| each.file.target.path.is_absolute() || !is_usable_in_dir(each.file));
        found
    }
}

impl Unusable<'_> {
    /// The path, and what is wrong with it.
    #[must_use]
    pub fn what(&self) -> String {
        format!("{}: {}", self.file.shown_path, self.fault)
    }
}

impl fmt::Display for Unusable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file;
        write!(f, "{} (named by {}", self.what(), file.key)?;

        if let Some(path) = &file.extra_file {
            write!(f, " in {}", path.display())?;
        }
        if let Some(receiver) = &file.receiver {
            write!(f, ", receiver {receiver}")?;
        }
        if self.other_keys > 0 {
            write!(f, ", and by {} more", self.other_keys)?;
        }
        f.write_str(")")
    }
}

/// A warning for each of the first lines, and one that counts the rest.
#[must_use]
pub fn warnings(lines: &[String]) -> Vec<String> {
    let listed = lines.iter().take(LISTED_MAX).map(|line| format!("a secret file cannot be used: {line}"));
    let rest = lines.len().saturating_sub(LISTED_MAX);
    listed.chain((rest > 0).then(|| format!("{rest} more secret files cannot be used"))).collect()
}

fn lines(found: &[Unusable<'_>]) -> Arc<[String]> {
    found.iter().map(ToString::to_string).collect()
}

/// Each file is tried and reported once, however many keys name it.
fn unusable<'f>(files: impl Iterator<Item = &'f SecretFile>) -> Vec<Unusable<'f>> {
    let mut targets = Vec::new();
    let mut keys: HashMap<&Target, Vec<&SecretFile>> = HashMap::new();
    for file in files {
        let known = keys.entry(&file.target).or_default();
        if known.is_empty() {
            targets.push(file.target.clone());
        }
        known.push(file);
    }

    let mut faults = probe::faults(&targets);
    let judge = |target: &Target| {
        let mut affected = keys.remove(target)?;
        let fault = faults.remove(target).unwrap_or(Fault::LoadedEmpty);
        match fault {
            Fault::Empty => affected.retain(|file| !file.may_be_empty),
            // Only a webhook renders its URL, and what comes of that depends on the alerts.
            Fault::NoUrl { is_template: true } => affected.retain(|file| !file.key.contains(".webhook_configs[")),
            Fault::LoadedEmpty => affected.retain(|file| file.was_loaded_empty),
            _ => {}
        }

        let (file, others) = affected.split_first()?;
        Some(Unusable { file, fault, other_keys: others.len() })
    };
    targets.iter().filter_map(judge).collect()
}
