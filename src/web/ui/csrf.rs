//! Protection against cross-site request forgery.
//!
//! A change must pass two checks. It must come from this origin ([`is_same_origin`]), and the form's token must match
//! the browser's cookie. The token is not enough, because a page at another port or in a sibling domain can set that
//! cookie. It is masked differently on each page, so that compression does not leak it. The server keeps no state, so
//! every node accepts the forms of every other.

use hmac::{Hmac, KeyInit as _, Mac as _};
use http::{HeaderMap, header};
use sha2::Sha256;

use super::cookies::cookie;
use crate::base::random::Random;

/// The name of the CSRF cookie. It is `SameSite=Lax`, so that following a link from another site does not replace the
/// cookie and invalidate open forms.
pub const COOKIE: &str = "carillon_csrf";

/// The random secret in a browser's CSRF cookie.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Secret([u8; 16]);

impl Secret {
    #[must_use]
    pub fn new(random: &Random) -> Self {
        Secret(u128_of(random))
    }

    #[must_use]
    pub fn of(headers: &HeaderMap) -> Option<Self> {
        unhex(cookie(headers, COOKIE)?).map(Secret)
    }

    /// Returns the `Set-Cookie` value that stores this secret in the browser.
    #[must_use]
    pub fn cookie(&self, over_tls: bool) -> String {
        let secure = if over_tls { "; Secure" } else { "" };
        format!("{COOKIE}={}; Path=/; HttpOnly; SameSite=Lax{secure}", hex::encode(self.0))
    }

    /// Returns a token for the forms of one page: a random pad, followed by the secret masked with that pad.
    #[must_use]
    pub fn token(&self, random: &Random) -> String {
        let pad = u128_of(random);
        hex::encode(pad) + &hex::encode(xor(pad, self.0))
    }

    /// Returns a signature of `text`, by which any node can tell that `text` was given to this browser.
    #[must_use]
    pub fn sign(&self, text: &str) -> String {
        let mac = Hmac::<Sha256>::new_from_slice(&self.0);
        mac.map(|mac| hex::encode(mac.chain_update(text).finalize().into_bytes())).unwrap_or_default()
    }

    #[must_use]
    pub fn accepts(&self, token: &str) -> bool {
        let halves = token.split_at_checked(32);
        let read = halves.and_then(|(pad, masked)| Some(xor(unhex(pad)?, unhex(masked)?)));

        // Constant-time comparison.
        read.is_some_and(|read| read.iter().zip(self.0).fold(0, |differs, (a, b)| differs | (a ^ b)) == 0)
    }
}

fn u128_of(random: &Random) -> [u8; 16] {
    (u128::from(random.next_u64()) << 64 | u128::from(random.next_u64())).to_be_bytes()
}

fn xor(mut a: [u8; 16], b: [u8; 16]) -> [u8; 16] {
    for (a, b) in a.iter_mut().zip(b) {
        *a ^= b;
    }
    a
}

fn unhex(text: &str) -> Option<[u8; 16]> {
    hex::FromHex::from_hex(text).ok()
}

/// The header by which the UI's script marks its own requests. Another origin can set a header only after a CORS
/// preflight, which the UI never grants.
const SCRIPT_HEADER: &str = "x-carillon-form";

/// Returns the hosts by which the browser addresses this server, from `Host` and `X-Forwarded-Host`. A form cannot set
/// these headers.
pub fn request_hosts(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let values = ["host", "x-forwarded-host"].into_iter().flat_map(|name| headers.get_all(name));
    values.filter_map(|value| value.to_str().ok()).flat_map(|list| list.split(',')).map(str::trim)
}

/// Whether the page that made this request is known to be one of this server's. `origin` is that page's scheme, host
/// and port.
#[must_use]
pub fn is_own_page(origin: &str, headers: &HeaderMap, external_origin: &str) -> bool {
    // Browsers send this header only over HTTPS and to localhost.
    if let Some(site) = headers.get("sec-fetch-site") {
        return site == "same-origin";
    }

    let is_own_host = |(_, host)| request_hosts(headers).any(|own| own == host);
    origin == external_origin
        || origin.split_once("://").is_some_and(is_own_host)
        || headers.contains_key(SCRIPT_HEADER)
}

/// Whether the request passes the same-origin check. Returns false if it may come from another origin.
#[must_use]
pub fn is_same_origin(headers: &HeaderMap, external_origin: &str) -> bool {
    let origin = headers.get(header::ORIGIN);
    // Without either header, the client is an old browser or not a browser, and the token alone decides.
    (origin.is_none() && !headers.contains_key("sec-fetch-site"))
        || is_own_page(origin.and_then(|origin| origin.to_str().ok()).unwrap_or("null"), headers, external_origin)
}

#[cfg(test)]
mod tests {
    use http::{HeaderName, HeaderValue};

    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        pairs.iter().map(|(n, v)| (HeaderName::from_static(n), HeaderValue::from_static(v))).collect()
    }

    #[test]
    fn a_token_is_accepted_by_its_secret_alone_and_never_the_same_twice() {
        let random = Random::seeded(1);
        let mine = Secret::new(&random);
        let other = Secret::new(&random);
        let one = mine.token(&random);
        let two = mine.token(&random);

        assert!(mine.accepts(&one) && mine.accepts(&two) && one != two);
        assert!(!other.accepts(&one));
        for bad in ["", "x", &one[1..], &one.replace(&one[..1], "ü"), &format!("{one}0")] {
            assert!(!mine.accepts(bad), "{bad}");
        }
    }

    #[test]
    fn a_secret_is_read_back_from_its_cookie() {
        let secret = Secret::new(&Random::seeded(2));
        let cookie = secret.cookie(false);
        let value = HeaderValue::from_bytes(cookie.split(';').next().unwrap().as_bytes()).unwrap();
        assert_eq!(Secret::of(&HeaderMap::from_iter([(header::COOKIE, value)])), Some(secret));
        assert_eq!(Secret::of(&headers(&[("cookie", "carillon_csrf=zz")])), None);
    }

    #[test]
    fn either_header_reveals_another_origin() {
        let external = "https://am.example";
        for (pairs, want) in [
            (&[("sec-fetch-site", "same-origin")][..], true),
            (&[("sec-fetch-site", "cross-site"), ("origin", "http://h:1"), ("host", "h:1")], false),
            (&[("sec-fetch-site", "same-site")], false),
            (&[("sec-fetch-site", "none")], false),
            (&[("origin", "http://h:1"), ("host", "h:1")], true),
            (&[("origin", "https://am.example"), ("host", "10.0.0.1:9093")], true),
            (&[("origin", "https://evil.example"), ("host", "h:1")], false),
            (&[("origin", "null"), ("host", "h:1")], false),
            (&[("origin", "http://am"), ("host", "10.0.0.1:9093"), ("x-forwarded-host", "am, inner")], true),
            (&[("origin", "http://am:81"), ("host", "am"), ("x-forwarded-host", "am")], false),
            (&[("origin", "http://am"), ("host", "upstream")], false),
            (&[("origin", "http://am"), ("host", "upstream"), ("x-carillon-form", "1")], true),
            (&[("sec-fetch-site", "same-site"), ("x-carillon-form", "1")], false),
            (&[], true),
        ] {
            assert_eq!(is_same_origin(&headers(pairs), external), want, "{pairs:?}");
        }
    }
}
