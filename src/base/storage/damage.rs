//! Reports of damaged files that were found at the start. Damage never prevents the start, because a node that is down
//! notifies nobody.

use parking_lot::Mutex;

/// The maximum number of damage reports per file. One file may have thousands of bad records.
const REPORTS_MAX: usize = 20;

/// A list of the damaged storage files found so far: each file's path, with a description of the data that was lost.
#[derive(Default)]
pub(super) struct Reports(Mutex<Vec<(String, String)>>);

impl Reports {
    pub fn add(&self, file: String, loss: String) {
        let mut reports = self.0.lock();
        if reports.iter().filter(|(known, _)| *known == file).count() >= REPORTS_MAX {
            return;
        }

        tracing::error!(
            component = "store",
            file,
            loss,
            "a file is damaged; the other files and the peers may have what it lost"
        );
        reports.push((file, loss));
    }

    pub fn all(&self) -> Vec<(String, String)> {
        self.0.lock().clone()
    }
}

/// Returns the name under which to keep the damaged file `name`: `NAME.damaged`, followed by a number if `exists` says
/// that this name is taken.
pub(super) fn damaged_file_name(name: &str, exists: impl Fn(&str) -> bool) -> String {
    let first = format!("{name}.damaged");
    if !exists(&first) {
        return first;
    }

    (2..u32::MAX).map(|number| format!("{first}.{number}")).find(|name| !exists(name)).unwrap_or(first)
}
