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

/// With secrets. A path below the folder of one of `files` counts from there, since the old file is often a copy
/// elsewhere.
pub fn of_file(loaded: &Loaded, files: [&Path; 2]) -> Values {
    let relative = |value: String| {
        let below =
            files.iter().filter_map(|file| value.strip_prefix(file.parent()?.to_str().filter(|dir| !dir.is_empty())?));
        below.filter_map(|rest| rest.strip_prefix('/')).min_by_key(|rest| rest.len()).unwrap_or(&value).to_owned()
    };
    let mut values = Values::new();
    for receiver in &loaded.config.receivers {
        for integration in &receiver.integrations {
            let all = places(&emit::to_text(&integration.settings.unmasked())).into_iter();
            let set = all
                .filter(|place| !["", "null"].contains(&&*place.value))
                .map(|place| (place.path, relative(place.value)));
            values.insert(
                (receiver.name.to_string(), format!("{}_configs[{}]", integration.kind, integration.index)),
                set.collect(),
            );
        }
    }
    values
}

/// As far as a server shows them: without secrets, and of a path only the file's name.
pub fn as_shown(loaded: &Loaded) -> Values {
    let mut values = Values::new();
    for place in places(&loaded.original) {
        let Some((index, rest)) = place.path.strip_prefix("receivers[").and_then(|rest| rest.split_once("].")) else {
            continue;
        };
        let receiver = index.parse().ok().and_then(|index: usize| loaded.config.receivers.get(index));
        let (Some(receiver), Some((integration, key))) = (receiver, rest.split_once('.')) else { continue };
        let value = place.value.rsplit('/').next().filter(|_| key.ends_with("_file")).unwrap_or(&place.value);
        values
            .entry((receiver.name.to_string(), integration.to_owned()))
            .or_default()
            .insert(key.to_owned(), value.to_owned());
    }
    values
}
