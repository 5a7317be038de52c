//! A parsed request: its query, its form and its user.

use super::{
    address::{Address, Pairs},
    back::Back,
    times::LocalTime,
};
use crate::state::silence::User;

/// A parsed request.
pub struct PageRequest {
    /// The URL of the start page as the browser addressed it, without a trailing slash.
    pub base_url: String,
    pub query: Pairs,
    /// The body of a form.
    pub form: Pairs,
    pub time: LocalTime,
    /// Its name, if any, is the author of new silences.
    pub user: User,
    /// The author of this browser's last silence.
    pub author: Option<String>,
    /// The page to return to after a change.
    pub back: Option<Back>,
    /// The relative path to the start page: `./`, `../`.
    pub root: &'static str,
    /// The CSRF token for the page's forms.
    pub token: String,
    /// The hosts whose plain HTTP forms the server recognizes as its own, separated by spaces.
    pub hosts: String,
    /// Asked for as `/`, which a proxy may have made of a path without a trailing slash.
    pub is_start_page: bool,
}

impl PageRequest {
    /// The relative URL of `path`.
    #[must_use]
    pub fn to(&self, path: &str) -> Address {
        Address::new(format!("{}{path}", self.root))
    }

    /// The value of the field `back`, which passes [`Self::back`] on to the next request.
    #[must_use]
    pub fn back_field(&self) -> String {
        self.back.as_ref().map(|back| back.address("").done()).unwrap_or_default()
    }

    /// The URL of the page that the user came from, or else of `path`.
    #[must_use]
    pub fn back_or(&self, path: &str) -> String {
        self.back.as_ref().map_or_else(|| self.to(path), |back| back.address(self.root)).done()
    }

    #[must_use]
    pub fn may_write(&self) -> bool {
        !self.user.rights.are_none()
    }
}
