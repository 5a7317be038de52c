//! A parsed request: its query, its form and its user.

use sha2::{Digest as _, Sha256};

use super::{
    address::{Pairs, UrlBuilder},
    back::Back,
    csrf::Secret,
    times::LocalTime,
};
use crate::state::silence::User;

/// A request for a page, parsed into what the handlers need.
pub struct PageRequest {
    /// The URL of the start page as the browser addressed it, without a trailing slash.
    pub base_url: String,
    pub query: Pairs,
    /// The fields of a posted form. Empty for other methods.
    pub form: Pairs,
    pub time: LocalTime,
    /// The user and their rights. The login name, if any, is the author of new silences.
    pub user: User,
    /// The author of this browser's last silence.
    pub author: Option<String>,
    /// The page to return to after a change.
    pub back: Option<Back>,
    /// The relative path to the start page: `./`, `../`.
    pub root: &'static str,
    /// The CSRF token for the page's forms.
    pub token: String,
    pub secret: Secret,
    /// The host names, separated by spaces, that count as this server's own in the CSRF check of a form posted over
    /// plain HTTP.
    pub hosts: String,
    /// Whether the path ends in `/`. Behind a proxy, the browser's URL may still lack that slash.
    pub is_start_page: bool,
}

impl PageRequest {
    /// Starts building a link from the current page to `path`, such as `silences`. `path` is relative to the UI's start
    /// page.
    #[must_use]
    pub fn to(&self, path: &str) -> UrlBuilder {
        UrlBuilder::new(format!("{}{path}", self.root))
    }

    /// Returns the value of the form field `back`, which passes [`Self::back`] on to the next request.
    #[must_use]
    pub fn back_field(&self) -> String {
        self.back.as_ref().map(|back| back.url("").build()).unwrap_or_default()
    }

    /// Returns the URL of the page that the user came from, or else the URL of `path`.
    #[must_use]
    pub fn back_or(&self, path: &str) -> String {
        self.back.as_ref().map_or_else(|| self.to(path), |back| back.url(self.root)).build()
    }

    /// Returns a key that identifies the posted form. It is the same on every node if the form is sent again, and
    /// differs for another page, because each page has a token of its own.
    #[must_use]
    pub fn form_key(&self) -> String {
        self.form_key_without(&[])
    }

    /// Like [`PageRequest::form_key`], for a form whose fields `ignored` may change between two clicks.
    #[must_use]
    pub fn form_key_without(&self, ignored: &[&str]) -> String {
        let fields = self.form.iter().filter(|(name, _)| !ignored.contains(name));

        let mut hash = Sha256::new();
        for text in self.query.iter().chain(fields).flat_map(<[&str; 2]>::from) {
            hash.update(text);
            hash.update([0xff]);
        }
        hex::encode(hash.finalize())
    }

    #[must_use]
    pub fn may_write(&self) -> bool {
        !self.user.rights.are_none()
    }
}
