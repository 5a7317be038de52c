//! Finds configured integrations whose services their vendors have retired, or will retire.

use super::Config;

/// Finds the configured integrations whose service the vendor has retired or will retire. Returns each one's key path
/// in the configuration, with advice on what to do.
pub fn ending_services(config: &Config) -> Vec<(String, &'static str)> {
    let mut found = Vec::new();
    for (index, receiver) in config.receivers.iter().enumerate() {
        for integration in &receiver.integrations {
            if let Some(advice) = integration.settings.deprecation() {
                found.push((format!("receivers[{index}].{}_configs[{}]", integration.kind, integration.index), advice));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::config::{LoadOptions, parse};

    #[test]
    fn retired_services_are_reported_with_their_paths() {
        let text = "route: {receiver: r}\nreceivers:\n- name: r\n  \
                    msteams_configs: [{webhook_url: 'https://x.webhook.office.com/a'}, {webhook_url: 'http://mine/'}]\n  \
                    opsgenie_configs: [{api_key: k}, {api_key: k, api_url: 'https://api.atlassian.com/jsm/ops/integration/'}]\n  \
                    email_configs: [{to: a@b.c, from: a@b.c, smarthost: 'smtp.office365.com:587', auth_username: a, auth_password: p}]\n";
        let loaded = parse(text, Path::new("/"), &LoadOptions::default()).unwrap();

        let found = ending_services(&loaded.config);
        let mut paths: Vec<&str> = found.iter().map(|(path, _)| path.as_str()).collect();
        paths.sort_unstable();
        assert_eq!(
            paths,
            ["receivers[0].email_configs[0]", "receivers[0].msteams_configs[0]", "receivers[0].opsgenie_configs[0]"]
        );
    }
}
