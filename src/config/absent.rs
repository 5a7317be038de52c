//! Finds unreadable files of secrets and certificates at load time, rather than at the first notification.

use std::{collections::HashSet, fs, io, path::Path};

use super::places::Place;

/// Unreadable files that are reported.
const REPORTED_MAX: usize = 20;

/// Each key that names such a file, and why it cannot be read. `dir` is the folder of the configuration.
pub fn absent_files<'p>(places: &'p [Place], dir: &Path) -> Vec<(&'p Place, io::Error)> {
    let mut readable = HashSet::new();
    let mut absent = Vec::new();
    for place in places.iter().filter(|place| names_file(place)) {
        if absent.len() == REPORTED_MAX {
            break;
        }
        if readable.contains(&place.value) {
            continue;
        }

        if let Err(error) = try_to_open(&place.value, dir) {
            absent.push((place, error));
        } else {
            readable.insert(&place.value);
        }
    }
    absent
}

fn names_file(place: &Place) -> bool {
    // Keys in these maps are chosen by users and are not settings.
    let own = ["payload", "details", "headers", "fields", "custom_fields", "metadata"];
    let is_setting = || !place.path.split(['.', '[']).any(|key| own.contains(&key));
    let has_path = || !place.value.is_empty() && !place.value.contains("$(");

    place.key.ends_with("_file") && has_path() && is_setting()
}

/// Some relative paths start from the folder of the configuration, others from where the server was started.
fn try_to_open(path: &str, dir: &Path) -> io::Result<()> {
    let open = |path: &Path| {
        // Opening a pipe would wait for its writer.
        if fs::metadata(path)?.is_file() { fs::File::open(path).map(drop) } else { Ok(()) }
    };
    open(&dir.join(path)).or_else(|error| open(Path::new(path)).map_err(|_| error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::places::places;

    #[test]
    fn a_missing_file_is_reported_unless_its_key_is_user_defined() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("there"), "x").unwrap();
        let text = "global:\n  smtp_auth_password_file: there\n  slack_api_url_file: ''\nreceivers:\n- name: r\n  \
                    pagerduty_configs:\n  - routing_key_file: /not/there\n    details: {core_file: nowhere}\n";

        let places = places(text);
        let absent = absent_files(&places, dir.path());
        let reported: Vec<_> = absent.iter().map(|(place, error)| (&*place.path, place.line, error.kind())).collect();
        assert_eq!(reported, [("receivers[0].pagerduty_configs[0].routing_key_file", 7, io::ErrorKind::NotFound)]);
    }
}
