//! Who a request comes from, and whether they may make it (docs/access.md). Pure.
//!
//! Every route states its [`Need`]. Which silences a user may change is decided by [`crate::state::silence::Rights`].

use std::net::IpAddr;

use http::HeaderMap;

use crate::{
    config::server_flags::{AccessOptions, TrustedProxy},
    state::silence::{Rights, User},
};

/// A name is stored with each silence, and logged.
const NAME_BYTES_MAX: usize = 320;

/// What a request asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    Read,
    Silence,
    PostAlerts,
    /// A reload, or a test notification.
    Operate,
}

/// What the web configuration file allows a login.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Full,
    ReadOnly,
    SendOnly,
}

/// The sender of a request. The default has no name and may do anything.
#[derive(Clone, Debug, Default)]
pub struct Visitor {
    /// Its `is_author` says that the name comes from a proxy.
    pub user: User,
    pub role: Role,
}

impl Visitor {
    /// `login` is the name whose password was right, and `from` the other end of the connection.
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
        let name = proxied.map(str::to_owned).or(login);
        let groups = proxy.filter(|_| proxied.is_some()).into_iter().flat_map(|proxy| groups(proxy, headers));
        let names: Vec<&str> = groups.chain(name.as_deref()).collect();
        let rights = if role == Role::Full { Rights::of(&options.rules, &names) } else { Rights::NONE };
        Ok(Visitor { user: User { name, is_author: proxied.is_some(), rights }, role })
    }

    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.user.name.as_deref()
    }

    /// # Errors
    /// The text says what would be allowed.
    pub fn may(&self, need: Need) -> Result<(), String> {
        let User { name, is_author: is_proxied, rights } = &self.user;
        match (self.role, need) {
            (Role::SendOnly, Need::PostAlerts) | (Role::Full | Role::ReadOnly, Need::Read) => Ok(()),
            (Role::SendOnly, _) => Err("This login may only post alerts.".to_owned()),
            (Role::ReadOnly, _) => Err("This login may read only.".to_owned()),
            (Role::Full, Need::Silence) if rights.are_none() => Err(self.user.refusal("").to_string()),
            // A posted alert can resolve or inhibit those of other teams.
            (Role::Full, Need::PostAlerts | Need::Operate) if *is_proxied && !matches!(rights, Rights::All) => {
                Err(format!(
                    "{} may not post alerts, reload or send tests. That takes a --web.may-silence with {{}}.",
                    name.as_deref().unwrap_or_default()
                ))
            }
            (Role::Full, _) => Ok(()),
        }
    }
}

fn user_name<'h>(proxy: &TrustedProxy, headers: &'h HeaderMap) -> Result<Option<&'h str>, String> {
    let header = &proxy.user_header;
    let mut values = headers.get_all(header).iter();
    let Some(value) = values.next() else { return Ok(None) };
    // A proxy that adds its header to the client's own must not let the client choose.
    if values.next().is_some() {
        return Err(format!("The header {header} is repeated."));
    }
    match std::str::from_utf8(value.as_bytes()).map(str::trim) {
        Ok(name) if name.len() <= NAME_BYTES_MAX => Ok(Some(name).filter(|name| !name.is_empty())),
        _ => Err(format!("The header {header} must be UTF-8 of at most {NAME_BYTES_MAX} bytes.")),
    }
}

fn groups<'h>(proxy: &TrustedProxy, headers: &'h HeaderMap) -> impl Iterator<Item = &'h str> {
    let values = proxy.groups_header.iter().flat_map(|header| headers.get_all(header));
    let lists = values.filter_map(|value| std::str::from_utf8(value.as_bytes()).ok());
    lists.flat_map(|list| list.split(',')).map(str::trim)
}
