//! Authorization: identifies the user of a request, and decides whether that user may make it (docs/access.md). This
//! module does no I/O.
//!
//! Every route states the permission that it requires as a [`Need`]. [`crate::state::silence::Rights`] decides which
//! silences a user may change.

use std::net::IpAddr;

use http::HeaderMap;

use crate::{
    config::server_flags::{AccessOptions, TrustedProxy},
    state::silence::{Rights, User},
};

/// The maximum length of a user name from a proxy. It is limited because the name is logged and stored with each
/// silence.
const NAME_BYTES_MAX: usize = 320;

/// The headers that mark a request as forwarded by a proxy. `X-Forwarded-Proto` is not among them, because a service
/// mesh adds it to all requests, including those of Prometheus.
const FORWARDING_HEADERS: [&str; 5] =
    ["forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-user", "x-real-ip"];

/// Whether this node refused a post of alerts for lack of a login or of permission in the last 10 minutes. If so, the
/// web UI and `carillonctl cluster doctor` show a warning. Both arguments are Unix times in seconds, and a
/// `last_refusal` of 0 means never.
#[must_use]
pub fn turns_alerts_away(last_refusal: i64, now: i64) -> bool {
    last_refusal > 0 && now - last_refusal < 10 * 60
}

/// The permission that a request requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    Read,
    /// Reading `/metrics`, which Prometheus does with the login that posts its alerts.
    Scrape,
    Silence,
    PostAlerts,
    /// Reloading the configuration, or sending a test notification.
    Operate,
}

/// Which kinds of requests a client may make, such as only reading or only posting alerts. A user of basic
/// authentication gets the role from the web configuration file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Full,
    ReadOnly,
    SendOnly,
    /// The role of a request that a trusted proxy forwarded without naming a user, when a `--web.may-silence` rule is
    /// configured. Such a request may only read.
    Unnamed,
    /// The role of a request that a trusted proxy forwarded without a user name, when no `--web.may-silence` rule is
    /// configured. Such a client may be Prometheus or a configuration reloader, so it may do almost everything. It may
    /// not change silences, because they need an author.
    UnnamedSender,
}

/// The identity and role of the client that made a request. The default has no name and may do anything.
#[derive(Clone, Debug, Default)]
pub struct Visitor {
    /// The user's name and rights. `is_author` is set if a trusted proxy supplied the name.
    pub user: User,
    pub role: Role,
}

impl Visitor {
    /// Identifies the client of a request. `login` is the name that passed basic authentication, if any, and `from` is
    /// the remote address of the connection.
    ///
    /// # Errors
    /// A trusted proxy has sent a user header that names no single user.
    pub fn of(
        options: &AccessOptions,
        (login, role): (Option<String>, Role),
        from: Option<IpAddr>,
        headers: &HeaderMap,
    ) -> Result<Self, String> {
        let is_trusted =
            |proxy: &&TrustedProxy| from.is_some_and(|from| proxy.networks.iter().any(|net| net.contains(&from)));
        let proxy = options.proxy.as_ref().filter(is_trusted);
        let proxied = proxy.map(|proxy| user_name(proxy, headers)).transpose()?.flatten();

        let is_unnamed = proxied.is_none() && proxy.is_some_and(|proxy| is_forwarded(proxy, headers));
        let unnamed = if options.rules.is_empty() { Role::UnnamedSender } else { Role::Unnamed };
        let role = if is_unnamed && role == Role::Full { unnamed } else { role };

        let name = proxied.map(str::to_owned).or(login);
        // The groups header counts only if the proxy has also named the user.
        let naming_proxy = if proxied.is_some() { proxy } else { None };
        let groups = naming_proxy.into_iter().flat_map(|proxy| groups(proxy, headers));
        let names: Vec<&str> = groups.chain(name.as_deref()).collect();
        let rights = if role == Role::Full { Rights::of(&options.rules, &names) } else { Rights::NONE };

        Ok(Visitor { user: User { name, is_author: proxied.is_some(), rights }, role })
    }

    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.user.name.as_deref()
    }

    /// Checks whether this visitor has the permission `need`.
    ///
    /// # Errors
    /// The permission is missing. The error is a message for the client, which says what would be allowed.
    pub fn may(&self, need: Need) -> Result<(), String> {
        let User { name, is_author: is_proxied, rights } = &self.user;
        match (self.role, need) {
            (_, Need::Scrape)
            | (Role::SendOnly, Need::PostAlerts)
            | (Role::Full | Role::ReadOnly | Role::Unnamed, Need::Read) => Ok(()),
            (Role::UnnamedSender, Need::Silence) => {
                Err("The proxy has named no user in --web.user-header, so this request may not change silences."
                    .to_owned())
            }
            (Role::Unnamed, _) => {
                Err("The proxy has named no user in --web.user-header, so this request may only read.".to_owned())
            }
            (Role::SendOnly, _) => Err("This login may only post alerts and read /metrics.".to_owned()),
            (Role::ReadOnly, _) => Err("This login may read only.".to_owned()),
            (Role::Full, Need::Silence) if rights.are_none() => Err(self.user.refusal("").to_string()),
            // A posted alert can resolve or inhibit those of other teams.
            (Role::Full, Need::PostAlerts | Need::Operate) if *is_proxied && !matches!(rights, Rights::All) => {
                Err(format!(
                    "{} may not post alerts, reload or send tests. That takes a --web.may-silence with {{}}.",
                    name.as_deref().unwrap_or_default()
                ))
            }
            (Role::Full | Role::UnnamedSender, _) => Ok(()),
        }
    }
}

fn is_forwarded(proxy: &TrustedProxy, headers: &HeaderMap) -> bool {
    let own = proxy.groups_header.iter().chain([&proxy.user_header]).map(http::HeaderName::as_str);
    own.chain(FORWARDING_HEADERS).any(|name| headers.contains_key(name))
}

fn user_name<'h>(proxy: &TrustedProxy, headers: &'h HeaderMap) -> Result<Option<&'h str>, String> {
    let header = &proxy.user_header;
    let mut values = headers.get_all(header).iter();
    let Some(value) = values.next() else { return Ok(None) };
    // A proxy may append its header to one that the client sent. The client must not get to choose the name.
    if values.next().is_some() {
        return Err(format!("The header {header} is repeated."));
    }

    match std::str::from_utf8(value.as_bytes()).map(str::trim) {
        Ok("") => Ok(None),
        Ok(name) if name.len() <= NAME_BYTES_MAX => Ok(Some(name)),
        _ => Err(format!("The header {header} must be UTF-8 of at most {NAME_BYTES_MAX} bytes.")),
    }
}

fn groups<'h>(proxy: &TrustedProxy, headers: &'h HeaderMap) -> impl Iterator<Item = &'h str> {
    let values = proxy.groups_header.iter().flat_map(|header| headers.get_all(header));
    let lists = values.filter_map(|value| std::str::from_utf8(value.as_bytes()).ok());
    lists.flat_map(split_groups)
}

/// Splits a proxy's comma-separated list of groups into names. Proxies do not quote the commas inside a name, so
/// heuristics keep a name such as `CN=dba,DC=org` whole. Otherwise a part of it could pass for another group.
fn split_groups(list: &str) -> Vec<&str> {
    let parts: Vec<&str> = list.split(',').collect();
    // A proxy that puts a space after its commas does so after each.
    let is_spaced =
        parts.iter().skip(1).all(|part| part.starts_with(' ')) && parts.iter().all(|part| !part.trim().contains(' '));
    let is_common_name = |part: &str| part.trim_start().get(..3).is_some_and(|start| start.eq_ignore_ascii_case("cn="));
    let has_directory_names = parts.iter().any(|part| is_common_name(part));

    let is_one_name = |left: &&str, right: &&str| {
        if left.ends_with('\\') {
            true
        } else if is_common_name(right) {
            is_common_name(left)
        } else if right.contains('=') {
            // This may continue a directory name, such as CN=dba,OU=Groups,DC=example.
            has_directory_names
        } else {
            right.starts_with(' ') && !is_spaced
        }
    };

    let mut names = Vec::new();
    let mut start = 0;
    for name in parts.chunk_by(is_one_name) {
        let next = start + name.iter().map(|part| part.len() + 1).sum::<usize>();
        names.extend(list.get(start..next - 1).map(str::trim));
        start = next;
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comma_inside_a_name_does_not_end_it() {
        for names in [
            &["all", "sre"][..],
            &["team=a", "team=b"],
            &["friends of ops, sre"],
            &["all", "ops, sre", "Domain Users"],
            &["all", "CN=dba,CN=Users,DC=org", r"cn=ops\,sre,ou=Groups,dc=org", "db"],
        ] {
            assert_eq!(split_groups(&names.join(",")), names);
        }

        assert_eq!(split_groups("all, sre"), ["all", "sre"]);
    }
}
