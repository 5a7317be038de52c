//! Reads the profiles from AWS's shared `config` and `credentials` files.

use std::{collections::BTreeMap, fmt};

use super::environment::Environment;
use crate::net::http_client::read_any_text_file;

/// The settings of one AWS profile, merged from the shared `config` and `credentials` files. The latter takes
/// precedence, as in AWS's own tools.
#[derive(Clone, Default)]
pub(super) struct Profile(BTreeMap<String, String>);

impl fmt::Debug for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Profile(…)")
    }
}

impl Profile {
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }
}

/// The AWS profiles from the shared `config` and `credentials` files, by name.
#[derive(Debug, Default)]
pub(super) struct Profiles(BTreeMap<String, Profile>);

impl Profiles {
    /// Reads the profiles from AWS's shared `config` and `credentials` files. A missing or unreadable file is skipped,
    /// since most machines have none.
    pub async fn load(environment: &Environment) -> Self {
        let mut profiles = Profiles::default();
        if let Some(path) = environment.config_file()
            && let Ok(text) = read_any_text_file(&path).await
        {
            profiles.add(&text, config_section);
        }

        if let Some(path) = environment.credentials_file()
            && let Ok(text) = read_any_text_file(&path).await
        {
            profiles.add(&text, |section| Some(section));
        }
        profiles
    }

    pub fn get(&self, name: &str) -> Option<&Profile> {
        self.0.get(name)
    }

    /// Adds the profiles in `text`, which is read as leniently as AWS's SDK for Go reads it.
    fn add(&mut self, text: &str, profile_of: fn(&str) -> Option<&str>) {
        let mut current: Option<&mut Profile> = None;
        // A key without a value opens a block of indented settings, of which none matters here.
        let mut is_in_block = false;

        for line in text.lines() {
            let is_nested = is_in_block && line.starts_with([' ', '\t']);
            let line = line.trim();
            if line.starts_with(['#', ';']) {
                continue;
            }

            if let Some((section, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                current = profile_of(section.trim()).map(|name| self.0.entry(name.to_owned()).or_default());
                is_in_block = false;
            } else if !is_nested
                && let Some(profile) = &mut current
                && let Some((key, rest)) = line.split_once(['=', ':'])
            {
                let value = unquoted(without_comment(rest).trim());
                is_in_block = value.is_empty();
                profile.0.insert(key.trim().to_ascii_lowercase(), value.to_owned());
            }
        }
    }
}

/// Cuts off a comment, which begins with `#` or `;` after a blank.
fn without_comment(value: &str) -> &str {
    let starts = [" #", " ;", "\t#", "\t;"].into_iter().filter_map(|mark| value.find(mark));
    starts.min().and_then(|start| value.get(..start)).unwrap_or(value)
}

/// Removes the quotes around `value`, unless they belong to two words, as in a command with quoted arguments.
fn unquoted(value: &str) -> &str {
    let inside = |quote: char| value.strip_circumfix(quote, quote).filter(|inner| !inner.contains(quote));
    inside('"').or_else(|| inside('\'')).unwrap_or(value)
}

/// Returns the profile name for a `section` of the config file, which is `profile NAME` or `default`. `None` for any
/// other section.
fn config_section(section: &str) -> Option<&str> {
    match section.strip_prefix("profile").filter(|rest| rest.starts_with([' ', '\t'])) {
        Some(name) => Some(name.trim()),
        None => (section == "default").then_some(section),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_config_and_credentials_files_merge_into_one_profile() {
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("config");
        let credentials = dir.path().join("credentials");
        std::fs::write(
            &config,
            "[default]\nregion = eu-west-1\n# x = y\n[profile ops]\nregion=eu-west-2 # here\nrole_arn = arn:r\n\
             s3 =\n  max = 3\n[sso-session s]\nregion = no\n",
        )
        .unwrap();
        std::fs::write(&credentials, "[ops]\nAWS_ACCESS_KEY_ID = AK=1\nregion = eu-west-3\n").unwrap();

        let environment = Environment::of([
            ("AWS_CONFIG_FILE", config.to_str().unwrap()),
            ("AWS_SHARED_CREDENTIALS_FILE", credentials.to_str().unwrap()),
        ]);
        let profiles = Profiles::load(&environment).await;

        let ops = profiles.get("ops").unwrap();
        assert_eq!(ops.get("region"), Some("eu-west-3"));
        assert_eq!((ops.get("role_arn"), ops.get("aws_access_key_id")), (Some("arn:r"), Some("AK=1")));
        assert_eq!((ops.get("s3"), ops.get("max")), (None, None));
        assert_eq!(profiles.get("default").unwrap().get("region"), Some("eu-west-1"));
        assert!(profiles.get("sso-session s").is_none());
    }

    #[test]
    fn values_are_found_in_each_form_that_the_sdk_reads() {
        for (text, expected) in [
            ("[a]\n  other = 1\n  key = arn:v=\n", "arn:v="),
            ("\t[a] # note\r\n\tkey = v\t; note\r\n", "v"),
            ("[a]\nkey: arn:v=\n", "arn:v="),
            ("[a]\nkey = \"v w\" # note\n", "v w"),
            ("[a]\nkey='v#w'\n", "v#w"),
            ("[a]\nkey = \"/my tool\" \"v\"\n", "\"/my tool\" \"v\""),
            ("[a]\nkey = v\n  # key = comment\n", "v"),
            ("[a]\nkey = v\ns3 = # note\n  max = 3\n\n  key = nested\n", "v"),
            ("[a]\ns3 =\n  max = 3\nother = 1\n  key = v\n", "v"),
            ("[b]\ns3 =\n  [a]\n  key = v\n", "v"),
        ] {
            let mut profiles = Profiles::default();
            profiles.add(text, |section| Some(section));
            assert_eq!(profiles.get("a").unwrap().get("key"), Some(expected), "{text:?}");
        }
    }

    #[tokio::test]
    async fn a_comment_may_have_any_encoding() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, b"# J\xf6rg\n[default]\nkey = v\n").unwrap();

        for variable in ["AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"] {
            let profiles = Profiles::load(&Environment::of([(variable, file.path().to_str().unwrap())])).await;
            assert_eq!(profiles.get("default").unwrap().get("key"), Some("v"), "{variable}");
        }
    }

    #[tokio::test]
    async fn missing_files_are_no_profiles() {
        assert!(Profiles::load(&Environment::of([("HOME", "/no/such")])).await.get("default").is_none());
    }
}
