//! Damage that a start has found. It never stops the start, because a node that is down notifies nobody.

use parking_lot::Mutex;

/// One file may have thousands of bad records.
const REPORTS_MAX: usize = 20;

/// The path of each damaged file, with what is lost.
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

/// A name for a damaged file under which it replaces no earlier one.
pub(super) fn aside(name: &str, exists: impl Fn(&str) -> bool) -> String {
    let first = format!("{name}.damaged");
    if !exists(&first) {
        return first;
    }

    (2..u32::MAX).map(|number| format!("{first}.{number}")).find(|name| !exists(name)).unwrap_or(first)
}
