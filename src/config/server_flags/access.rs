//! The flags that say who a user is, and what they may silence (docs/access.md).

use std::{net::IpAddr, str::FromStr, sync::Arc};

use http::HeaderName;
use ipnet::IpNet;

use super::{CliError, Values};
use crate::alert::matcher::{Matcher, ParseMode, parse_matchers};

/// The settings that identify users and limit what they may silence. The default trusts no proxy and restricts nobody.
#[derive(Clone, Debug, Default)]
pub struct AccessOptions {
    pub proxy: Option<TrustedProxy>,
    pub rules: Vec<SilenceRule>,
}

/// The authenticating proxies that are trusted, and the headers in which they pass the user's name and groups.
#[derive(Clone, Debug)]
pub struct TrustedProxy {
    pub networks: Vec<IpNet>,
    pub user_header: HeaderName,
    pub groups_header: Option<HeaderName>,
}

/// One value of `--web.may-silence`: a user or group, and the alerts that they may silence.
#[derive(Clone, Debug)]
pub struct SilenceRule {
    /// The name of a user or of a group.
    pub name: String,
    /// The matchers for the alerts that may be silenced. An empty list allows all alerts.
    pub matchers: Arc<[Matcher]>,
}

impl FromStr for SilenceRule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.find('{').and_then(|at| text.split_at_checked(at));
        let Some((name, matchers)) = parts.filter(|(name, _)| !name.trim().is_empty()) else {
            return Err(
                "write a user or group and matchers in braces, as in db-oncall{team=\"db\"} or sre{}".to_owned()
            );
        };

        // The classic grammar would read a missing brace or quote as part of a value.
        let matchers = parse_matchers(ParseMode::Utf8, matchers).map_err(|error| error.to_string())?;
        // In a silence, `__label_names__` has a special meaning, and does not match the value of a label.
        if matchers.iter().any(|matcher| matcher.name().starts_with("__")) {
            return Err("label names that begin with __ are reserved".to_owned());
        }

        Ok(SilenceRule { name: name.trim().to_owned(), matchers: matchers.into() })
    }
}

impl AccessOptions {
    pub(super) fn from_matches(values: &Values<'_>) -> Result<Self, CliError> {
        let networks = each(values.list("web.trusted-proxy"), "web.trusted-proxy", network)?;
        let header = |flag| {
            let name = |text: &str| text.parse().map_err(|_| "it is no name of a header".to_owned());
            each(values.optional(flag), flag, name).map(|mut names: Vec<HeaderName>| names.pop())
        };
        let needs = |flag: &str, other: &str| Err(CliError::new(format!("--{flag} needs --{other}")));

        let proxy = match (header("web.user-header")?, header("web.groups-header")?, networks.is_empty()) {
            (Some(user_header), groups_header, false) => Some(TrustedProxy { networks, user_header, groups_header }),
            (Some(_), _, true) => return needs("web.user-header", "web.trusted-proxy"),
            (None, Some(_), _) => return needs("web.groups-header", "web.user-header"),
            (None, None, false) => return needs("web.trusted-proxy", "web.user-header"),
            (None, None, true) => None,
        };

        let rules = each(values.list("web.may-silence"), "web.may-silence", str::parse)?;
        if !rules.is_empty() && proxy.is_none() && values.optional("web.config.file").is_none() {
            return needs("web.may-silence", "web.user-header, or logins in --web.config.file");
        }

        Ok(AccessOptions { proxy, rules })
    }
}

fn each<T>(
    texts: impl IntoIterator<Item = String>,
    flag: &str,
    parse: impl Fn(&str) -> Result<T, String>,
) -> Result<Vec<T>, CliError> {
    let invalid = |text: &str, why: String| CliError::new(format!("invalid value for --{flag}: {text}: {why}"));
    texts.into_iter().map(|text| parse(text.trim()).map_err(|why| invalid(&text, why))).collect()
}

fn network(text: &str) -> Result<IpNet, String> {
    let network = text.parse().or_else(|_| text.parse::<IpAddr>().map(|address| address.to_canonical().into()));
    network.map_err(|_| "write an IP address, or a network such as 10.0.0.0/24".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::server_flags::{Command, parse};

    fn access(line: &str) -> Result<AccessOptions, String> {
        match parse(line.split_whitespace().map(str::to_owned), "") {
            Ok(Command::Run(options)) => Ok(options.web.access),
            other => Err(other.unwrap_err().to_string()),
        }
    }

    #[test]
    fn a_flag_that_could_have_no_effect_is_refused() {
        assert!(access("").unwrap().proxy.is_none());

        for (line, error) in [
            ("--web.user-header=U", "--web.user-header needs --web.trusted-proxy"),
            ("--web.trusted-proxy=::1", "--web.trusted-proxy needs --web.user-header"),
            ("--web.trusted-proxy=::1 --web.groups-header=G", "--web.groups-header needs --web.user-header"),
            ("--web.may-silence=sre{}", "--web.may-silence needs --web.user-header, or logins"),
            ("--web.trusted-proxy=localhost", "invalid value for --web.trusted-proxy: localhost: write an IP"),
            ("--web.user-header=a:b", "invalid value for --web.user-header: a:b"),
        ] {
            let found = access(line).unwrap_err();
            assert!(found.starts_with(error), "{line}: {found}");
        }

        let proxy = access("--web.trusted-proxy=10.0.0.0/8 --web.trusted-proxy=::1 --web.user-header=U").unwrap().proxy;
        assert_eq!(proxy.unwrap().networks.iter().map(IpNet::to_string).collect::<Vec<_>>(), ["10.0.0.0/8", "::1/128"]);
    }

    #[test]
    fn a_rule_is_a_name_and_matchers_in_braces() {
        let rule: SilenceRule = r#"org:db on call {team="db", env=~"a|b"}"#.parse().unwrap();
        assert_eq!((&*rule.name, rule.matchers.len()), ("org:db on call", 2));

        assert!("sre{}".parse::<SilenceRule>().unwrap().matchers.is_empty());
        for text in ["", "sre", "{}", "sre{", "sre{team=\"db\"", "sre{team}", "a{} b{}", "a{__label_names__=\"x\"}"] {
            assert!(text.parse::<SilenceRule>().is_err(), "{text}");
        }
    }
}
