//! Checks that the secret and certificate files which a configuration names can be used. They are read for each
//! notification, so without this check a lost notification would be the first sign of a problem.
//!
//! `keys` finds the files in the configuration, and `probe` tries to read them. Of their content, only hashes leave
//! `probe`.

mod keys;
mod probe;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use xxhash_rust::xxh64::xxh64;

pub(super) use self::keys::Finder;
pub use self::probe::is_hanging;
use self::probe::{ContentHashes, Fault, Target};

/// The maximum number of unusable secret files that the log and the command-line tools list one by one. The rest are
/// only counted.
pub const LISTED_MAX: usize = 20;

/// One configuration key that names a secret or certificate file.
#[derive(Clone, Debug)]
pub struct SecretFile {
    /// The key's path, such as `receivers[0].pagerduty_configs[0].routing_key_file`. It names the integration's key
    /// even if the value is inherited from `global`.
    pub key: String,
    /// The path of `--config.extra-file` if the key is in that file, and `None` if it is in the main file.
    pub extra_file: Option<PathBuf>,
    /// The file's path for messages, with the values of environment variables masked.
    pub shown_path: String,
    receiver: Option<String>,
    target: Target,
    /// The receiver's name, if the file says who is notified, as a URL or a pager's key does.
    destination_of: Option<String>,
    /// Whether the secret file is ever read through this key. It is `false` for a key in `global`, for a receiver that
    /// no route uses, and where another key takes precedence.
    is_used: bool,
    may_be_empty: bool,
    is_read_at_load: bool,
    /// Whether this secret file is read only when the configuration is loaded, and was empty at that time. The secret
    /// then stays empty until the next reload.
    was_loaded_empty: bool,
}

/// A secret or certificate file that cannot be used: what is wrong with it, and the first configuration key that needs
/// it.
#[derive(Debug)]
pub struct Unusable<'f> {
    pub file: &'f SecretFile,
    fault: Fault,
    other_keys: usize,
}

/// All keys of a configuration that name secret or certificate files, and the result of the last check of those files.
#[derive(Debug, Default)]
pub struct SecretFiles {
    files: Vec<SecretFile>,
    unusable: Mutex<Arc<[String]>>,
    destinations: Mutex<ReceiverHashes>,
}

/// For each receiver that has destination files, a hash of their content, or `None` if one of them cannot be read.
type ReceiverHashes = HashMap<String, Option<u64>>;

impl SecretFiles {
    /// Returns a message for each file in use that the last check found unusable. Does not access any file.
    #[must_use]
    pub fn unusable(&self) -> Arc<[String]> {
        Arc::clone(&self.unusable.lock())
    }

    /// Whether any secret or certificate file is in use, so that [`SecretFiles::check`] has something to do.
    #[must_use]
    pub fn any_in_use(&self) -> bool {
        self.files.iter().any(|file| file.is_used)
    }

    /// Checks again whether the secret and certificate files in use can be read, and stores the result. It blocks, but
    /// gives up on a file that hangs after a short timeout.
    pub fn check(&self) {
        let (found, destinations) = self.read_those_in_use();
        *self.unusable.lock() = lines(&found);
        *self.destinations.lock() = destinations;
    }

    /// Whether any file in use says who is notified.
    #[must_use]
    pub fn has_destinations(&self) -> bool {
        !self.destinations.lock().is_empty()
    }

    /// Returns a hash of what the destination files of `receivers` held at the last check. Returns `None` if they have
    /// no such file, or if one could not be read.
    #[must_use]
    pub fn destination_hash<'r>(&self, receivers: impl Iterator<Item = &'r str>) -> Option<u64> {
        let destinations = self.destinations.lock();
        receivers.filter_map(|receiver| destinations.get(receiver).copied()).reduce(combined)?
    }

    /// Returns, for each receiver whose destination files could be read at the last check, a hash of their content.
    #[must_use]
    pub fn destinations_by_receiver(&self) -> BTreeMap<String, u64> {
        self.destinations.lock().iter().filter_map(|(receiver, hash)| Some((receiver.clone(), (*hash)?))).collect()
    }

    /// Checks the secret and certificate files while the configuration is loaded, and returns a copy of `self` with the
    /// result. The copy also remembers which files were empty, because some integrations read theirs only at load time.
    pub(super) fn checked_at_load(&self) -> Self {
        let (found, destinations) = self.read_those_in_use();
        let empty: HashSet<&Target> =
            found.iter().filter(|each| each.fault == Fault::Empty).map(|each| &each.file.target).collect();

        let mut files = self.files.clone();
        for file in &mut files {
            file.was_loaded_empty = file.is_read_at_load && empty.contains(&file.target);
        }
        SecretFiles { files, unusable: Mutex::new(lines(&found)), destinations: Mutex::new(destinations) }
    }

    fn read_those_in_use(&self) -> (Vec<Unusable<'_>>, ReceiverHashes) {
        let in_use = self.files.iter().filter(|file| file.is_used);
        let (found, hashes) = read(in_use.clone());

        let mut destinations = ReceiverHashes::new();
        for file in in_use {
            let Some(receiver) = &file.destination_of else { continue };
            let hash = destinations.entry(receiver.clone()).or_insert(Some(0));
            *hash = combined(*hash, hashes.get(&file.target.path).copied());
        }
        (found, destinations)
    }

    /// Checks all secret and certificate files for a command-line tool, even unused ones, and returns the unusable
    /// ones. A tool knows neither the server's working directory nor its environment. So a relative path is also tried
    /// in `dir`, and paths with `$(NAME)` are skipped.
    #[must_use]
    pub fn unusable_from(&self, dir: &Path) -> Vec<Unusable<'_>> {
        let is_known = |file: &&SecretFile| !file.target.path.to_string_lossy().contains("$(");
        let is_usable_in_dir = |file: &SecretFile| {
            let target = Target { path: dir.join(&file.target.path), ..file.target };
            read([&SecretFile { target, ..file.clone() }].into_iter()).0.is_empty()
        };

        let (mut found, _) = read(self.files.iter().filter(is_known));
        found.retain(|each| each.file.target.path.is_absolute() || !is_usable_in_dir(each.file));
        found
    }
}

impl Unusable<'_> {
    /// Returns the file's path and what is wrong with the file.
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

/// Turns the messages about unusable files into warnings: one for each of the first [`LISTED_MAX`], and one that counts
/// the rest.
#[must_use]
pub fn warnings(lines: &[String]) -> Vec<String> {
    let listed = lines.iter().take(LISTED_MAX).map(|line| format!("a secret file cannot be used: {line}"));
    let rest = lines.len().saturating_sub(LISTED_MAX);
    listed.chain((rest > 0).then(|| format!("{rest} more secret files cannot be used"))).collect()
}

fn lines(found: &[Unusable<'_>]) -> Arc<[String]> {
    found.iter().map(ToString::to_string).collect()
}

fn combined(first: Option<u64>, second: Option<u64>) -> Option<u64> {
    Some(xxh64(&second?.to_le_bytes(), first?))
}

/// Tries to read `files`, and returns the unusable ones and the hashes of what was read. Each file is tried and reported
/// once, however many keys name it.
fn read<'f>(files: impl Iterator<Item = &'f SecretFile>) -> (Vec<Unusable<'f>>, ContentHashes) {
    let mut targets = Vec::new();
    let mut keys: HashMap<&Target, Vec<&SecretFile>> = HashMap::new();
    for file in files {
        let known = keys.entry(&file.target).or_default();
        if known.is_empty() {
            targets.push(file.target.clone());
        }
        known.push(file);
    }

    let (mut faults, hashes) = probe::read(&targets);
    let judge = |target: &Target| {
        let mut affected = keys.remove(target)?;
        let fault = faults.remove(target).unwrap_or(Fault::LoadedEmpty);
        match fault {
            Fault::Empty => affected.retain(|file| !file.may_be_empty),
            // Only a webhook's URL may be a template. It cannot be checked, because the result depends on the alerts.
            Fault::NoUrl { is_template: true } => affected.retain(|file| !file.key.contains(".webhook_configs[")),
            Fault::LoadedEmpty => affected.retain(|file| file.was_loaded_empty),
            _ => {}
        }

        let (file, others) = affected.split_first()?;
        Some(Unusable { file, fault, other_keys: others.len() })
    };
    (targets.iter().filter_map(judge).collect(), hashes)
}
