//! Flattens the settings of integrations into keys and values, so that they can be compared. The values may be secrets,
//! and are never shown.

use std::{collections::BTreeMap, path::PathBuf};

use crate::{
    config::{Loaded, places::places},
    go::yaml::emit,
    integrations::IntegrationConfig,
};

/// The settings of one integration: the value of each key, by the key's path.
pub type Keys = BTreeMap<String, String>;

/// The settings of all integrations, by the receiver's name and the integration's [`path_of`].
pub type Values = BTreeMap<(String, String), Keys>;

/// Returns the path of `integration` within its receiver, such as `slack_configs[0]`.
pub fn path_of(integration: &IntegrationConfig) -> String {
    format!("{}_configs[{}]", integration.kind, integration.index)
}

/// Returns the keys whose values differ between an integration's `old` and `new` settings. A changed key that is set in
/// both is returned twice.
pub fn changed<'k>(old: &'k Keys, new: &'k Keys) -> impl Iterator<Item = &'k String> {
    old.keys().chain(new.keys()).filter(move |key| old.get(*key) != new.get(*key))
}

/// Returns the settings of all integrations in the configuration `loaded`, including secrets. A file path in the
/// settings is made relative if it is below the directory of one of `files`, the configuration files being compared.
/// The old file is often a copy in another directory, and its paths would otherwise all look changed.
pub fn of_file(loaded: &Loaded, files: &[PathBuf]) -> Values {
    let mut values = Values::new();
    for receiver in &loaded.config.receivers {
        for integration in &receiver.integrations {
            let all = places(&emit::to_text(&integration.settings.unmasked())).into_iter();
            let set = all
                .filter(|place| !["", "null"].contains(&&*place.value))
                .map(|place| (place.path, relative(&place.value, files).to_owned()));

            values.insert((receiver.name.to_string(), path_of(integration)), set.collect());
        }
    }
    values
}

/// Makes the path `value` relative to the directory of one of the configuration `files`, the deepest one that it is
/// below. A value that is below none of them is returned unchanged.
fn relative<'v>(value: &'v str, files: &[PathBuf]) -> &'v str {
    let folders = files.iter().filter_map(|file| file.parent()?.to_str()).filter(|folder| !folder.is_empty());
    let rests = folders.filter_map(|folder| value.strip_prefix(folder)?.strip_prefix('/'));
    rests.min_by_key(|rest| rest.len()).unwrap_or(value)
}

/// Returns the settings of all integrations as a server shows them: with secrets masked, and paths cut to the file's
/// name.
pub fn as_shown(loaded: &Loaded) -> Values {
    let mut values = Values::new();
    for place in places(&loaded.original) {
        let Some((index, rest)) = place.path.strip_prefix("receivers[").and_then(|rest| rest.split_once("].")) else {
            continue;
        };
        let receiver = index.parse().ok().and_then(|index: usize| loaded.config.receivers.get(index));
        let Some(receiver) = receiver else { continue };
        let Some((integration, key)) = rest.split_once('.') else { continue };

        let is_path = key.ends_with("_file") || key.contains(".files[");
        let value = match place.value.rsplit_once('/') {
            Some((_, file_name)) if is_path => file_name,
            _ => &place.value,
        };
        let keys = values.entry((receiver.name.to_string(), integration.to_owned())).or_default();
        keys.insert(key.to_owned(), value.to_owned());
    }
    values
}
