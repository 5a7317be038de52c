//! Reads amtool's settings files, which give flags default values. Each file is a flat YAML map from flag names to
//! values.

use std::{collections::BTreeMap, env, ffi::OsString, io, path::PathBuf};

use crate::{
    base::files,
    go::yaml::{
        NodeId, Tree,
        decode::{Context, Decode, Decoder, Stop, View},
    },
};

/// The paths of the user's settings files, relative to the home directory.
const HOME: [&str; 2] = [".config/amtool/config.yml", ".config/prometheus/amtool.yml"];
const SYSTEM: [&str; 2] = ["/etc/amtool/config.yml", "/etc/prometheus/amtool.yml"];
/// The path of a settings file below a directory that an XDG variable names.
const XDG: &str = "amtool/config.yml";
/// The former key of the setting `require-comment`, and its current key.
const LEGACY: (&str, &str) = ("comment_required", "require-comment");
/// The flag, and the key, for the address of a server.
pub const URL: &str = "alertmanager.url";
/// The key for several addresses, which [`load`] returns with spaces between them. It takes precedence over [`URL`] in
/// the same file, which amtool still needs.
pub const URLS: &str = "alertmanager.urls";

/// A settings file cannot be read or parsed.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    #[error("could not load config file: {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("could not load config file: {}: {why}", path.display())]
    Wrong { path: PathBuf, why: String },
}

/// Returns the paths of the settings files: the user's, and then the system's. `variable` looks up an environment
/// variable.
pub fn paths(variable: impl Fn(&'static str) -> Option<OsString>) -> Vec<PathBuf> {
    // The XDG specification says to ignore a relative path, which would let the working directory choose the server.
    let below = |dir: PathBuf| dir.is_absolute().then(|| dir.join(XDG));

    let mut paths = Vec::from_iter(variable("XDG_CONFIG_HOME").map(PathBuf::from).and_then(below));
    if let Some(home) = variable("HOME").map(PathBuf::from) {
        paths.extend(HOME.map(|name| home.join(name)));
    }

    paths.extend(variable("XDG_CONFIG_DIRS").and_then(|dirs| env::split_paths(&dirs).next()).and_then(below));
    paths.extend(SYSTEM.map(PathBuf::from));
    paths
}

/// Reads the default values of flags from the files at `paths`. The first file that sets a flag wins, and missing files
/// are skipped.
///
/// # Errors
/// A file cannot be read or parsed.
pub fn load(paths: Vec<PathBuf>) -> Result<BTreeMap<String, String>, SettingsError> {
    let mut all: BTreeMap<String, String> = BTreeMap::new();
    for path in paths {
        let text = match files::read_config_text(&path) {
            Ok(text) => text,
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => continue,
            Err(source) => return Err(SettingsError::Read { path, source }),
        };

        let mut read = parse(&text).map_err(|why| SettingsError::Wrong { path, why })?;
        let is_blank = read.get(URLS).is_some_and(|urls| urls.is_empty());
        if is_blank || all.contains_key(URL) {
            read.remove(URLS);
        }
        for (name, value) in read {
            all.entry(name).or_insert(value);
        }
    }

    Ok(all)
}

/// The value of a setting.
#[derive(Default)]
struct Value {
    /// The text, or the items of a list with spaces between them.
    text: String,
    /// The line of the list, if it is one.
    list_line: Option<u32>,
}

impl Decode for Value {
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        self.list_line = decoder.enter(id, |_, view, line| Ok(matches!(view, View::List(_)).then_some(line)))?;
        if self.list_line.is_none() {
            return self.text.decode(decoder, id);
        }

        let mut items: Vec<String> = Vec::new();
        let is_decoded = items.decode(decoder, id)?;
        self.text = items.join(" ");
        Ok(is_decoded)
    }
}

/// Puts spaces in place of the commas between `addresses`. A comma within one, as in a password, stays.
fn with_spaces(addresses: &str) -> String {
    let spaced = addresses.replace(",http://", " http://").replace(",https://", " https://");
    let each = spaced.split_whitespace().map(|address| address.trim_matches(','));
    Vec::from_iter(each.filter(|address| !address.is_empty())).join(" ")
}

fn parse(text: &str) -> Result<BTreeMap<String, String>, String> {
    let tree = Tree::parse(text).map_err(|error| error.to_string())?;
    let mut map = BTreeMap::new();
    let Some(root) = tree.root() else { return Ok(map) };

    let mut values: BTreeMap<String, Value> = BTreeMap::new();
    let mut decoder = Decoder::new(&tree, Context::default());
    values.decode(&mut decoder, root).map_err(|stop| stop.reason)?;
    if let Some(message) = decoder.message() {
        return Err(message);
    }

    for (name, Value { text, list_line }) in values {
        if let Some(line) = list_line
            && name != URLS
        {
            return Err(format!("line {line}: {name} takes one value, and only {URLS} takes a list"));
        }
        let text = if name == URLS { with_spaces(&text) } else { text };
        map.insert(name, text);
    }

    if let Some(value) = map.remove(LEGACY.0) {
        map.entry(LEGACY.1.to_owned()).or_insert(value);
    }
    Ok(map)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Loads a file with each of `texts`, after a file that is missing.
    fn loaded(texts: &[&str]) -> BTreeMap<String, String> {
        let folder = tempfile::tempdir().unwrap();
        let mut paths = vec![folder.path().join("missing")];
        for (index, text) in texts.iter().enumerate() {
            let path = folder.path().join(index.to_string());
            std::fs::write(&path, text).unwrap();
            paths.push(path);
        }
        load(paths).unwrap()
    }

    #[test]
    fn an_absolute_xdg_directory_comes_before_the_fixed_paths_of_its_kind() {
        let found = |user: &str, system: &str| {
            let variables = BTreeMap::from([("HOME", "/h"), ("XDG_CONFIG_HOME", user), ("XDG_CONFIG_DIRS", system)]);
            paths(|name| variables.get(name).map(OsString::from))
        };
        let of_home = ["/h/.config/amtool/config.yml", "/h/.config/prometheus/amtool.yml"];

        let all = [&["/u/amtool/config.yml"][..], &of_home, &["/s/amtool/config.yml"], &SYSTEM].concat();
        assert_eq!(found("/u", "/s:/t"), Vec::from_iter(all.iter().map(PathBuf::from)));

        let fixed = Vec::from_iter([of_home, SYSTEM].concat().iter().map(PathBuf::from));
        assert_eq!(found("", ""), fixed);
        assert_eq!(found("u", "s:/t"), fixed);
    }

    #[test]
    fn the_first_settings_file_wins_and_the_legacy_key_is_accepted() {
        let settings = loaded(&["output: json\ncomment_required: false\n", "output: simple\nauthor: me\n"]);
        let get = |name: &str| settings.get(name).map(String::as_str);
        assert_eq!((get("output"), get("author"), get("require-comment")), (Some("json"), Some("me"), Some("false")));
    }

    #[test]
    fn one_address_in_an_earlier_file_wins_over_several_in_a_later_one() {
        let urls = |first: &str| loaded(&[first, "alertmanager.urls: b c"]).remove(URLS);

        assert_eq!(urls("alertmanager.url: a"), None);
        assert_eq!(urls("alertmanager.urls: ' '").as_deref(), Some("b c"));
        assert_eq!(urls("{alertmanager.url: a, alertmanager.urls: a d}").as_deref(), Some("a d"));
    }

    #[test]
    fn several_addresses_may_be_a_list_or_have_commas_or_spaces() {
        for value in [
            "http://u:a,b@one https://two",
            "http://u:a,b@one,https://two",
            "http://u:a,b@one , https://two,",
            "['http://u:a,b@one', 'https://two']",
            "\r\n  - http://u:a,b@one\r\n  - https://two\r\n",
        ] {
            assert_eq!(parse(&format!("{URLS}: {value}")).unwrap()[URLS], "http://u:a,b@one https://two", "{value}");
        }
        assert_eq!(loaded(&["alertmanager.urls: []"]).get(URLS), None);
    }

    #[test]
    fn a_file_that_is_no_flat_map_is_an_error() {
        assert_eq!(parse("").unwrap().len(), 0);
        let error = parse("a: 1\nannotation: [a, b]\n").unwrap_err();
        assert_eq!(error, "line 2: annotation takes one value, and only alertmanager.urls takes a list");
        assert!(parse("a: {b: c}").unwrap_err().contains("line 1: cannot unmarshal !!map into string"));
        assert!(parse("a: [").unwrap_err().starts_with("yaml: line 1"));
    }
}
