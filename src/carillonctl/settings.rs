//! Reads amtool's settings files, which give flags default values. Each file is a flat YAML map from flag names to
//! values.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use crate::{
    base::files,
    go::yaml::{
        Tree,
        decode::{Context, Decode as _, Decoder},
    },
};

/// The paths of the user's settings files, relative to the home directory.
const HOME: [&str; 2] = [".config/amtool/config.yml", ".config/prometheus/amtool.yml"];
const SYSTEM: [&str; 2] = ["/etc/amtool/config.yml", "/etc/prometheus/amtool.yml"];
/// The former key of the setting `require-comment`, and its current key.
const LEGACY: (&str, &str) = ("comment_required", "require-comment");
/// The flag, and the key, for the address of a server.
pub const URL: &str = "alertmanager.url";
/// The key for several addresses, which are one string with spaces, because amtool refuses a file with a list. It takes
/// precedence over [`URL`] in the same file, which amtool still needs.
pub const URLS: &str = "alertmanager.urls";

/// A settings file cannot be read or parsed.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    #[error("could not load config file: {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("could not load config file: {}: {why}", path.display())]
    Wrong { path: PathBuf, why: String },
}

/// Reads the default values of flags from the user's files below `home`, then from the system's files. The first file
/// that sets a flag wins, and missing files are skipped.
///
/// # Errors
/// A file cannot be read or parsed.
pub fn load(home: Option<&Path>) -> Result<BTreeMap<String, String>, SettingsError> {
    let of_user = HOME.iter().filter_map(|name| home.map(|home| home.join(name)));
    let of_system = SYSTEM.iter().map(PathBuf::from);

    let mut all: BTreeMap<String, String> = BTreeMap::new();
    for path in of_user.chain(of_system) {
        let text = match files::read_config_text(&path) {
            Ok(text) => text,
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => continue,
            Err(source) => return Err(SettingsError::Read { path, source }),
        };

        let mut read = parse(&text).map_err(|why| SettingsError::Wrong { path, why })?;
        let is_blank = read.get(URLS).is_some_and(|urls| urls.trim().is_empty());
        if is_blank || all.contains_key(URL) {
            read.remove(URLS);
        }
        for (name, value) in read {
            all.entry(name).or_insert(value);
        }
    }

    Ok(all)
}

fn parse(text: &str) -> Result<BTreeMap<String, String>, String> {
    let tree = Tree::parse(text).map_err(|error| error.to_string())?;
    let mut map = BTreeMap::new();
    let Some(root) = tree.root() else { return Ok(map) };

    let mut decoder = Decoder::new(&tree, Context::default());
    map.decode(&mut decoder, root).map_err(|stop| stop.reason)?;
    if !decoder.issues().is_empty() {
        return Err(format!("yaml: unmarshal errors:\n  {}", decoder.issues().join("\n  ")));
    }

    if let Some(value) = map.remove(LEGACY.0) {
        map.entry(LEGACY.1.to_owned()).or_insert(value);
    }
    Ok(map)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_settings_file_wins_and_the_legacy_key_is_accepted() {
        let home = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let path = home.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        write(HOME[0], "output: json\ncomment_required: false\n");
        write(HOME[1], "output: simple\nauthor: me\n");

        let settings = load(Some(home.path())).unwrap();
        let get = |name: &str| settings.get(name).map(String::as_str);
        assert_eq!((get("output"), get("author"), get("require-comment")), (Some("json"), Some("me"), Some("false")));
    }

    #[test]
    fn one_address_in_an_earlier_file_wins_over_several_in_a_later_one() {
        let urls = |first: &str| {
            let home = tempfile::tempdir().unwrap();
            for (name, text) in HOME.iter().zip([first, "alertmanager.urls: b c"]) {
                let path = home.path().join(name);
                std::fs::create_dir_all(path.parent().unwrap()).unwrap();
                std::fs::write(path, text).unwrap();
            }
            load(Some(home.path())).unwrap().remove(URLS)
        };

        assert_eq!(urls("alertmanager.url: a"), None);
        assert_eq!(urls("alertmanager.urls: ' '").as_deref(), Some("b c"));
        assert_eq!(urls("{alertmanager.url: a, alertmanager.urls: a d}").as_deref(), Some("a d"));
    }

    #[test]
    fn a_file_that_is_no_flat_map_is_an_error() {
        assert_eq!(parse("").unwrap().len(), 0);
        let error = parse("a: 1\nannotation: [a, b]\n").unwrap_err();
        assert!(error.contains("line 2: cannot unmarshal !!seq into string"), "{error}");
        assert!(parse("a: [").unwrap_err().starts_with("yaml: line 1"));
    }
}
