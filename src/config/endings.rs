//! Services that have ended, or will: what their users have to change. Looked up in December 2026.

use super::Config;
use crate::{integrations::configs::Settings, settings::SecretSource};

/// For each integration that is concerned: its path in the file, and what to do.
pub fn ending_services(config: &Config) -> Vec<(String, &'static str)> {
    let mut found = Vec::new();
    for (place, receiver) in config.receivers.iter().enumerate() {
        for integration in &receiver.integrations {
            if let Some(advice) = advice(&integration.settings) {
                found.push((format!("receivers[{place}].{}_configs[{}]", integration.kind, integration.index), advice));
            }
        }
    }
    found
}

fn advice(settings: &Settings) -> Option<&'static str> {
    let is_at = |url: &SecretSource, hosts: &[&str]| match url {
        SecretSource::Inline(url) => hosts.iter().any(|host| url.0.contains(host)),
        SecretSource::File(_) => false,
    };
    match settings {
        Settings::MsTeams(teams) if is_at(&teams.webhook_url, &["webhook.office.com", "outlook.office.com"]) => Some(
            "Microsoft has retired the connectors of Office 365: make a workflow, and give its URL to msteamsv2_configs",
        ),
        Settings::MsTeamsV2(teams) if is_at(&teams.webhook_url, &["logic.azure.com"]) => {
            Some("workflow URLs at logic.azure.com stopped on 30 November 2025: copy the workflow's new URL")
        }
        Settings::OpsGenie(opsgenie) if opsgenie.api_url.contains("opsgenie.com") => Some(
            "OpsGenie ends in April 2027: with Jira Service Management set api_url to \
             https://api.atlassian.com/jsm/ops/integration/",
        ),
        Settings::Email(email)
            if email.smarthost_host.ends_with("office365.com")
                && email.auth_oauth2.is_none()
                && email.auth_password.is_some() =>
        {
            Some("Microsoft switches passwords off for SMTP from the end of December 2026: use auth_oauth2")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::config::{LoadOptions, parse};

    #[test]
    fn who_uses_a_service_that_ends_is_told_where_and_what_to_do() {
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
