//! The flags for shadow mode, in which a node reads a running Alertmanager, sends nothing, and compares notifications.

use std::path::PathBuf;

use super::{CliError, Values};
use crate::go::url::Url;

#[derive(Clone, Debug)]
pub struct ShadowOptions {
    /// The URL of the Alertmanager whose alerts and silences this node mirrors (`--shadow.of`), without a trailing
    /// slash. It may contain a password.
    pub url: String,
    pub shown_url: String,
    pub http_config_file: Option<PathBuf>,
    /// The `--cluster.label` of the Alertmanager whose alerts and silences this node mirrors in shadow mode.
    pub label: String,
}

impl ShadowOptions {
    pub(super) fn from_matches(values: &Values<'_>) -> Result<Option<Self>, CliError> {
        let refuse = |text: &str| Err(CliError::new(text.to_owned()));
        let http_config_file = values.optional("shadow.http.config.file").map(PathBuf::from);

        // An empty value, as from an unset variable, must not start a node that notifies.
        let Some(text) = values.0.get_one::<String>("shadow.of").map(|text| text.trim_end_matches('/')) else {
            return if http_config_file.is_some() {
                refuse("--shadow.http.config.file needs --shadow.of")
            } else {
                Ok(None)
            };
        };
        let url = match Url::parse_http(text) {
            Ok(url) if !text.contains(['?', '#']) => url,
            _ => return refuse("--shadow.of must be a URL like http://alertmanager:9093"),
        };

        let given = values.shown().into_iter().filter(|flag| !flag.is_default && !flag.value.is_empty());
        let is_for_real = |name: &&str| {
            (name.starts_with("cluster.") && *name != "cluster.label") || *name == "web.enable-receiver-test"
        };
        if let Some(name) = given.map(|flag| flag.name).find(is_for_real) {
            return refuse(&format!(
                "--{name} does not go with --shadow.of: a shadow joins no cluster and sends nothing"
            ));
        }

        Ok(Some(ShadowOptions {
            url: text.to_owned(),
            shown_url: url.masked(),
            http_config_file,
            label: values.cluster_label()?,
        }))
    }
}
