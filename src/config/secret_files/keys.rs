//! Finds the configuration keys that name secret or certificate files. It works on the fully loaded configuration,
//! where each path is the one that will be opened: inherited, with its variables expanded, and for most keys resolved
//! against the configuration's folder.

use std::{collections::HashSet, path::Path};

use super::{
    SecretFile, SecretFiles,
    probe::{Content, Target},
};
use crate::{
    config::{
        environment::Expansion,
        references::each_route,
        schema::top::{File, Receiver},
    },
    go::{
        text::quote,
        yaml::{decode::Dump as _, emit::Doc},
    },
    net::settings::http::GRANT_JWT,
};

/// The configuration keys whose values are maps with user-chosen keys. Inside such a map, a key that ends in `_file`
/// does not name a file.
const USERS_MAPS: [&str; 9] = [
    "attributes",
    "claims",
    "custom_fields",
    "details",
    "endpoint_params",
    "fields",
    "metadata",
    "payload",
    "proxy_connect_header",
];

/// Collects the keys that name secret or certificate files, first from the main file and then from
/// `--config.extra-file`.
pub struct Finder<'e> {
    expansion: &'e Expansion,
    routed: HashSet<String>,
    found: Vec<SecretFile>,
}

/// The context of a block of settings that may name secret files: its receiver, the configuration file that it is in,
/// and whether it is in use. Reports about those secret files include this context.
#[derive(Clone, Copy, Default)]
struct Owner<'a> {
    receiver: Option<&'a str>,
    extra_file: Option<&'a Path>,
    is_used: bool,
}

/// A map of settings in the configuration, with its path.
#[derive(Clone, Copy)]
struct Block<'a> {
    path: &'a str,
    entries: &'a [(Doc, Doc)],
}

impl<'e> Finder<'e> {
    pub fn of_main_file(file: &File, expansion: &'e Expansion) -> Self {
        let mut routed = HashSet::new();
        each_route(file, |_, route| {
            routed.insert(route.receiver.clone());
        });
        let mut finder = Finder { expansion, routed, found: Vec::new() };

        finder.walk("global", &file.global.dump(), Owner::default());
        finder.add_receivers(&file.receivers, None);

        let used = Owner { is_used: true, ..Owner::default() };
        finder.walk("tracing", &file.tracing.dump(), used);
        finder.walk("event_recorder", &file.event_recorder.dump(), used);
        finder
    }

    pub fn add_receivers(&mut self, receivers: &[Receiver], extra_file: Option<&Path>) {
        for (index, receiver) in receivers.iter().enumerate() {
            let is_used = self.routed.contains(&receiver.name);
            let owner = Owner { receiver: Some(&receiver.name), extra_file, is_used };
            self.walk(&format!("receivers[{index}]"), &receiver.integrations.dump(), owner);
        }
    }

    pub fn finish(self) -> SecretFiles {
        SecretFiles { files: self.found, ..SecretFiles::default() }
    }

    fn walk(&mut self, path: &str, doc: &Doc, owner: Owner<'_>) {
        match doc {
            Doc::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.walk(&format!("{path}[{index}]"), item, owner);
                }
            }
            Doc::Map(entries) => self.walk_block(Block { path, entries }, owner),
            _ => {}
        }
    }

    fn walk_block(&mut self, block: Block<'_>, owner: Owner<'_>) {
        let path = block.path;
        for (key, value) in block.entries {
            let Doc::Text(key) = key else { continue };
            match (key.as_str(), value) {
                // Slack's token file is checked as the `credentials_file` that it is copied to, because that has the
                // resolved path.
                ("app_token_file", _) => {}
                ("headers" | "http_headers", Doc::Map(headers)) => {
                    self.add_headers(&format!("{path}.{key}"), headers, owner);
                }
                (key, Doc::Text(file)) if key.ends_with("_file") && !file.is_empty() => {
                    let mut found = self.file(format!("{path}.{key}"), file, owner);
                    found.target.content = content_of(key);
                    found.is_used &= block.reads(key);
                    if is_destination(key) {
                        found.destination_of = owner.receiver.map(str::to_owned);
                    }
                    found.may_be_empty = block.may_be_empty(key);
                    found.is_read_at_load = block.reads_at_load(key);
                    self.found.push(found);
                }
                (key, Doc::Map(_) | Doc::List(_)) if !USERS_MAPS.contains(&key) => {
                    self.walk(&format!("{path}.{key}"), value, owner);
                }
                _ => {}
            }
        }
    }

    /// Collects the files listed under `files` in the HTTP `headers` settings, so that they are checked too. Unlike
    /// most secret files, these may be empty.
    fn add_headers(&mut self, path: &str, headers: &[(Doc, Doc)], owner: Owner<'_>) {
        for header in headers {
            let (Doc::Text(name), Doc::Map(entries)) = header else { continue };
            let Some(Doc::List(files)) = (Block { path, entries }).get("files") else { continue };

            for (index, file) in files.iter().enumerate() {
                let Doc::Text(file) = file else { continue };
                let found = self.file(format!("{path}.{name}.files[{index}]"), file, owner);
                self.found.push(SecretFile { may_be_empty: true, ..found });
            }
        }
    }

    fn file(&self, key: String, path: &str, owner: Owner<'_>) -> SecretFile {
        // A URL in place of a path is probably the secret itself.
        let shown_path = if path.contains(":/") { "a URL, not a path".to_owned() } else { self.expansion.hide(path) };

        SecretFile {
            key,
            extra_file: owner.extra_file.map(Path::to_owned),
            shown_path,
            receiver: owner.receiver.map(|name| quote(&self.expansion.hide(name))),
            target: Target { path: path.into(), content: Content::Text },
            destination_of: None,
            is_used: owner.is_used,
            may_be_empty: false,
            is_read_at_load: false,
            was_loaded_empty: false,
        }
    }
}

/// Whether the file that `key` names says who is notified. Passwords, tokens and certificates do not, and each node may
/// have its own.
fn is_destination(key: &str) -> bool {
    key.ends_with("url_file")
        || matches!(key, "routing_key_file" | "service_key_file" | "api_key_file" | "user_key_file" | "chat_id_file")
}

fn content_of(key: &str) -> Content {
    match key {
        "ca_file" | "cert_file" | "key_file" | "client_certificate_key_file" => Content::Pem,
        _ if key.ends_with("url_file") => Content::Url,
        _ => Content::Text,
    }
}

impl<'a> Block<'a> {
    fn get(self, key: &str) -> Option<&'a Doc> {
        let is_key = |name: &Doc| matches!(name, Doc::Text(name) if name == key);
        self.entries.iter().find(|(name, _)| is_key(name)).map(|(_, value)| value)
    }

    fn has(self, key: &str) -> bool {
        self.get(key).is_some_and(|value| *value != Doc::Null && *value != Doc::from(""))
    }

    /// Whether the file that the setting `key` names is ever read. Other settings in the same block can make it unused,
    /// as `service_key` does for `routing_key_file`.
    fn reads(self, key: &str) -> bool {
        let is_jwt = || self.get("grant_type") == Some(&Doc::from(GRANT_JWT));
        match key {
            "auth_password_file" | "auth_secret_file" => self.has("auth_username") && !self.has("auth_oauth2"),
            "routing_key_file" => !self.has("service_key") && !self.has("service_key_file"),
            "client_certificate_key_file" => is_jwt(),
            "client_secret_file" => !is_jwt(),
            _ => true,
        }
    }

    fn may_be_empty(self, key: &str) -> bool {
        match key {
            // Some services take a token as the user name or password alone, a public OAuth client has no secret, and a
            // chat bot without a secret does not sign its requests.
            "username_file" | "password_file" | "client_secret_file" | "secret_file" => true,
            // Without a secret for CRAM-MD5, the login uses the password.
            "auth_secret_file" => self.has("auth_password") || self.has("auth_password_file"),
            "smtp_auth_secret_file" => self.has("smtp_auth_password") || self.has("smtp_auth_password_file"),
            _ => false,
        }
    }

    fn reads_at_load(self, key: &str) -> bool {
        match key {
            "alert_source_token_file" => true,
            "token_file" | "token_id_file" => self.path.contains(".rocketchat_configs["),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::go::yaml::decode::Blocks;

    /// The keys whose files only prove who sends, so that nodes with different ones still notify the same people.
    const CREDENTIALS: [&str; 21] = [
        "authorization.credentials_file",
        "basic_auth.password_file",
        "basic_auth.username_file",
        "dingtalk_configs.secret_file",
        "email_configs.auth_password_file",
        "email_configs.auth_secret_file",
        "feishu_configs.secret_file",
        "http_config.bearer_token_file",
        "incidentio_configs.alert_source_token_file",
        "matrix_configs.access_token_file",
        "oauth2.client_certificate_key_file",
        "oauth2.client_secret_file",
        "pushover_configs.token_file",
        "rocketchat_configs.token_file",
        "rocketchat_configs.token_id_file",
        "slack_configs.app_token_file",
        "telegram_configs.bot_token_file",
        "tls_config.ca_file",
        "tls_config.cert_file",
        "tls_config.key_file",
        "wechat_configs.api_secret_file",
    ];

    #[test]
    fn each_file_of_a_receiver_is_a_destination_or_listed_as_a_credential() {
        let mut blocks = Blocks::new();
        File::describe(&mut blocks);
        // Its keys count where a receiver inherits them.
        blocks.remove("global");

        let mut others = Vec::new();
        for (block, keys) in &blocks {
            let files = keys.iter().map(|(key, ..)| key).filter(|key| key.ends_with("_file"));
            others.extend(files.filter(|key| !is_destination(key)).map(|key| format!("{block}.{key}")));
        }
        others.sort();
        assert_eq!(others, CREDENTIALS, "if the file says who is notified, add its key to `is_destination`");
    }
}
