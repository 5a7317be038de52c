//! Implements `--config.auto-reload`: notices when the configuration file or its templates have changed.
//!
//! The files' contents are polled. Kubernetes updates a mounted file by replacing a symbolic link in its path, which a
//! file system watch on the file would miss.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;

use crate::{
    base::files,
    config::{ConfigError, Loaded},
    template::Templates,
};

/// How long changed files must stay unchanged before they are loaded. A half-written file can be a valid configuration.
const STEADY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Default, PartialEq)]
struct Checksums {
    file: u64,
    templates: u64,
}

/// The template patterns and the checksums of the files at the last load, whether that load succeeded or not.
#[derive(Clone, Default)]
struct Seen {
    globs: Arc<[PathBuf]>,
    checksums: Checksums,
}

pub(super) struct Watch {
    paths: Vec<PathBuf>,
    interval: Duration,
    seen: Mutex<Seen>,
}

impl Watch {
    pub fn new(path: PathBuf, extra_file: Option<PathBuf>, interval: Duration) -> Self {
        Watch { paths: [path].into_iter().chain(extra_file).collect(), interval, seen: Mutex::default() }
    }

    /// Calls `load` to read the configuration, and remembers the checksums of its file and templates, to detect later
    /// changes. Each checksum is taken before its files are used, so that a change in between is not missed.
    pub fn around(&self, load: impl FnOnce() -> Result<Loaded, ConfigError>) -> Result<Loaded, ConfigError> {
        let file = checksum(&self.paths);
        let loaded = load();

        let globs: Arc<[PathBuf]> = loaded.iter().flat_map(|loaded| &loaded.config.templates).cloned().collect();
        let checksums = Checksums { file, templates: checksum(Templates::files(&globs)) };
        *self.seen.lock() = Seen { globs, checksums };
        loaded
    }

    /// Waits until the files differ from those of the last load, or until `is_worth_a_retry` returns `true` although
    /// they are unchanged.
    pub async fn changed(&self, is_worth_a_retry: impl Fn() -> bool) {
        loop {
            tokio::time::sleep(self.interval).await;
            let seen = self.seen.lock().clone();
            let found = self.read(&seen).await;
            if found == seen.checksums {
                if is_worth_a_retry() {
                    return;
                }
                continue;
            }

            tokio::time::sleep(STEADY).await;
            if self.read(&seen).await == found {
                return;
            }
        }
    }

    /// Computes the files' current checksums. This runs on a blocking thread, since a disk can hang.
    async fn read(&self, seen: &Seen) -> Checksums {
        let paths = self.paths.clone();
        let globs = Arc::clone(&seen.globs);
        let read = move || Checksums { file: checksum(paths), templates: checksum(Templates::files(&globs)) };
        tokio::task::spawn_blocking(read).await.unwrap_or(seen.checksums)
    }
}

/// Hashes the names and contents of the files at `paths`. An unreadable file hashes differently from any readable one.
fn checksum(paths: impl IntoIterator<Item = impl AsRef<Path>>) -> u64 {
    let mut hasher = DefaultHasher::new();
    for path in paths {
        (path.as_ref(), files::read_config(&path).ok()).hash(&mut hasher);
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use tokio::time::{sleep, timeout};

    use super::*;
    use crate::config::{self, LoadOptions};

    const INTERVAL: Duration = Duration::from_secs(30);
    const CONFIG: &str = "route: {receiver: a}\nreceivers: [{name: a}]\ntemplates: ['*.tmpl']\n";

    fn watched() -> (tempfile::TempDir, Watch) {
        let dir = tempfile::tempdir().unwrap();
        let watch = Watch::new(dir.path().join("alertmanager.yml"), None, INTERVAL);
        fs::write(&watch.paths[0], CONFIG).unwrap();
        assert!(load(&watch));
        (dir, watch)
    }

    fn read(watch: &Watch) -> Result<Loaded, ConfigError> {
        config::load(&watch.paths[0], &LoadOptions::default())
    }

    fn load(watch: &Watch) -> bool {
        watch.around(|| read(watch)).is_ok()
    }

    async fn notices(watch: &Watch) -> bool {
        timeout(3 * INTERVAL, watch.changed(|| false)).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn the_same_content_is_no_change() {
        let (dir, watch) = watched();
        fs::write(&watch.paths[0], CONFIG).unwrap();
        fs::write(dir.path().join("notes.txt"), "no template").unwrap();
        assert!(!notices(&watch).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_template_that_comes_changes_or_goes_is_noticed_once() {
        let (dir, watch) = watched();
        let template = dir.path().join("a.tmpl");
        for text in [Some("one"), Some("two"), None] {
            text.map_or_else(|| fs::remove_file(&template), |text| fs::write(&template, text)).unwrap();
            assert!(notices(&watch).await, "{text:?}");
            assert!(load(&watch) && !notices(&watch).await, "{text:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_replaced_link_above_the_file_is_noticed() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name: &str| dir.path().join(name);
        for version in ["..1", "..2"] {
            fs::create_dir(at(version)).unwrap();
            fs::write(at(version).join("alertmanager.yml"), format!("{CONFIG}# {version}")).unwrap();
        }
        symlink("..1", at("..data")).unwrap();
        symlink("..data/alertmanager.yml", at("alertmanager.yml")).unwrap();

        let watch = Watch::new(at("alertmanager.yml"), None, INTERVAL);
        assert!(load(&watch) && !notices(&watch).await);

        symlink("..2", at("..new")).unwrap();
        fs::rename(at("..new"), at("..data")).unwrap();
        assert!(notices(&watch).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_that_is_invalid_or_missing_is_noticed_once_and_so_is_its_repair() {
        let (_dir, watch) = watched();
        for text in [Some("route: ["), None, Some(CONFIG)] {
            text.map_or_else(|| fs::remove_file(&watch.paths[0]), |text| fs::write(&watch.paths[0], text)).unwrap();
            assert!(notices(&watch).await, "{text:?}");
            assert_eq!(load(&watch), text == Some(CONFIG));
            assert!(!notices(&watch).await, "{text:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_that_is_still_being_written_waits_for_the_next_round() {
        let (_dir, watch) = watched();
        fs::write(&watch.paths[0], &CONFIG[..CONFIG.find("templates").unwrap()]).unwrap();
        let finish = async {
            sleep(INTERVAL + STEADY / 2).await;
            fs::write(&watch.paths[0], format!("{CONFIG}# whole")).unwrap();
        };

        let (first_round, ()) = tokio::join!(timeout(2 * INTERVAL, watch.changed(|| false)), finish);
        assert!(first_round.is_err());
        assert!(notices(&watch).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_during_a_load_is_not_missed() {
        let (_dir, watch) = watched();
        let overtaken = || {
            let loaded = read(&watch);
            fs::write(&watch.paths[0], format!("{CONFIG}# later")).unwrap();
            loaded
        };
        watch.around(overtaken).unwrap();
        assert!(notices(&watch).await);
    }
}
