//! Names the keys that differ in the integrations of two configurations. It never shows their values.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use crate::{
    config::{Loaded, places::places},
    go::yaml::emit,
};

/// For each receiver and integration, the value of each key.
pub type Values = BTreeMap<(String, String), BTreeMap<String, String>>;

/// For each receiver, the keys that differ in integrations that both configurations have.
pub fn changed([old, new]: &[Values; 2]) -> BTreeMap<&str, BTreeSet<String>> {
    let mut changed: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for (place @ (receiver, integration), old) in old {
        let Some(new) = new.get(place) else { continue };
        for key in old.keys().chain(new.keys()).filter(|key| old.get(*key) != new.get(*key)) {
            changed.entry(receiver).or_default().insert(format!("{integration}.{key}"));
        }
    }
    changed
}

/// The values of a file, secrets included. A path below the folder of one of `files` counts from there, since the old
/// file is often a copy elsewhere.
pub fn of_file(loaded: &Loaded, files: [&Path; 2]) -> Values {
    let mut values = Values::new();
    for receiver in &loaded.config.receivers {
        for integration in &receiver.integrations {
            let all = places(&emit::to_text(&integration.settings.unmasked())).into_iter();
            let set = all
                .filter(|place| !["", "null"].contains(&&*place.value))
                .map(|place| (place.path, relative(&place.value, files).to_owned()));

            let name = format!("{}_configs[{}]", integration.kind, integration.index);
            values.insert((receiver.name.to_string(), name), set.collect());
        }
    }
    values
}

/// The value without the deepest folder of `files` that it begins with.
fn relative<'v>(value: &'v str, files: [&Path; 2]) -> &'v str {
    let folders = files.iter().filter_map(|file| file.parent()?.to_str()).filter(|folder| !folder.is_empty());
    let rests = folders.filter_map(|folder| value.strip_prefix(folder)?.strip_prefix('/'));
    rests.min_by_key(|rest| rest.len()).unwrap_or(value)
}

/// The values as far as a server shows them: without secrets, and of a path only the file's name.
pub fn as_shown(loaded: &Loaded) -> Values {
    let mut values = Values::new();
    for place in places(&loaded.original) {
        let Some((index, rest)) = place.path.strip_prefix("receivers[").and_then(|rest| rest.split_once("].")) else {
            continue;
        };
        let receiver = index.parse().ok().and_then(|index: usize| loaded.config.receivers.get(index));
        let Some(receiver) = receiver else { continue };
        let Some((integration, key)) = rest.split_once('.') else { continue };

        let value = match place.value.rsplit_once('/') {
            Some((_, file_name)) if key.ends_with("_file") => file_name,
            _ => &place.value,
        };
        let keys = values.entry((receiver.name.to_string(), integration.to_owned())).or_default();
        keys.insert(key.to_owned(), value.to_owned());
    }
    values
}
