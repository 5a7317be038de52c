//! Builds each HTTP request of a redirect chain (a *hop*). Decides whether the method, the body and the credentials
//! carry over to the request that follows a redirect.

use std::sync::Arc;

use http::{
    HeaderMap, HeaderName, HeaderValue, Method, Uri, Version,
    header::{
        CONTENT_ENCODING, CONTENT_LANGUAGE, CONTENT_LENGTH, CONTENT_LOCATION, CONTENT_TYPE, HOST, PROXY_AUTHORIZATION,
    },
};

use super::{
    auth::is_sensitive,
    body::{Body, Outgoing},
    error::{ErrorKind, Failure},
    proxy::{ProxyKind, ProxyServer},
    target::Target,
};

/// One request of a redirect chain.
pub(super) struct Hop {
    pub target: Target,
    pub method: Method,
    pub headers: HeaderMap,
    pub body: Body,
    /// Whether credentials may be sent, because every hop so far went to the original host or one of its subdomains.
    pub trusted: bool,
}

impl Hop {
    /// Builds the request that follows a redirect to `target`, as Go's client does. Credentials are dropped if `target`
    /// is outside `origin`, the first request's host, and its subdomains. Unless `keeps_body` is set, the body is
    /// dropped and a POST becomes a GET.
    pub fn follow(self, target: Target, keeps_body: bool, origin: &str) -> Hop {
        let trusted = self.trusted && is_host_or_below(&target.host, origin);
        let mut headers = self.headers;
        if !trusted {
            let sensitive: Vec<HeaderName> = headers.keys().filter(|name| is_sensitive(name)).cloned().collect();
            for name in sensitive {
                headers.remove(name);
            }
        }

        if keeps_body {
            return Hop { target, headers, trusted, ..self };
        }

        for name in [CONTENT_TYPE, CONTENT_ENCODING, CONTENT_LANGUAGE, CONTENT_LOCATION] {
            headers.remove(name);
        }
        let method = if self.method == Method::HEAD { Method::HEAD } else { Method::GET };
        Hop { target, method, headers, body: Body::default(), trusted }
    }

    pub fn request(
        &self,
        mut headers: HeaderMap,
        http2: bool,
        via: Option<&Arc<ProxyServer>>,
    ) -> Result<http::Request<Outgoing>, Failure> {
        let target = &self.target;
        let unusable = |_| Failure::new(ErrorKind::Url, "invalid URL");
        let proxied = via.filter(|proxy| !target.https && proxy.kind != ProxyKind::Socks5);
        let uri = if http2 || proxied.is_some() {
            let scheme = if target.https { "https" } else { "http" };
            Uri::builder().scheme(scheme).authority(target.authority.as_str()).path_and_query(&*target.path_and_query)
        } else {
            Uri::builder().path_and_query(&*target.path_and_query)
        };

        if http2 {
            headers.remove(HOST);
        } else if !headers.contains_key(HOST) {
            let host = HeaderValue::from_bytes(target.authority.as_bytes());
            headers.insert(HOST, host.map_err(|_| Failure::new(ErrorKind::Url, "invalid URL host"))?);
        }
        if let Some(value) = proxied.and_then(|proxy| proxy.authorization.as_ref()) {
            headers.insert(PROXY_AUTHORIZATION, value.clone());
        }
        // hyper leaves out a length of 0, and some gateways then answer 411.
        if self.body.is_empty() && matches!(self.method, Method::POST | Method::PUT | Method::PATCH) {
            headers.insert(CONTENT_LENGTH, HeaderValue::from_static("0"));
        }

        let mut request = http::Request::new(self.body.pieces());
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = uri.build().map_err(unusable)?;
        *request.version_mut() = if http2 { Version::HTTP_2 } else { Version::HTTP_11 };
        *request.headers_mut() = headers;
        Ok(request)
    }
}

/// Returns whether the request body must be sent again when following a redirect with `status` to the URL `next`.
/// `visited` are the URLs requested so far, in order.
///
/// It must after 307, 308 and 301, and after a 302 that changes only the server. A 301 or 302 back to a visited URL is
/// an exception, because a script that has accepted the notification may redirect to itself. So is one that
/// [`exposes_body`].
pub(super) fn keeps_body(status: u16, visited: &[Target], next: &Target) -> bool {
    let has_same_path = |target: &Target| target.path_and_query == next.path_and_query;
    let leads_back = visited.iter().any(|target| target.is_same_server(next) && has_same_path(target));

    match status {
        _ if exposes_body(status, visited, next) => false,
        301 => !leads_back,
        302 => !leads_back && visited.last().is_some_and(has_same_path),
        303 => false,
        _ => true,
    }
}

/// Whether a 301 or 302 to `next` would take a body that has travelled over HTTPS to another host over plain HTTP. The
/// body may have a key, as PagerDuty's does. After 307 and 308 the body is sent anyway, as in Go.
pub(super) fn exposes_body(status: u16, visited: &[Target], next: &Target) -> bool {
    let leaves_https = !next.https && visited.iter().any(|target| target.https);
    let changes_host = visited.last().is_some_and(|last| last.host != next.host);
    matches!(status, 301 | 302) && leaves_https && changes_host
}

/// Returns the absolute URL of a redirect, by resolving its `Location` header against `current_url`.
pub(super) fn resolve(current_url: &str, location: &HeaderValue) -> Result<String, Failure> {
    let text = std::str::from_utf8(location.as_bytes()).ok();
    let joined = text.and_then(|text| url::Url::parse(current_url).and_then(|base| base.join(text)).ok());
    joined.map(String::from).ok_or_else(|| Failure::new(ErrorKind::Redirect, "failed to parse Location header"))
}

/// Returns whether `host` is the one from which Google Apps Script serves a script's output. A webhook that is such a
/// script accepts the notification and then redirects there, so this redirect still counts as a delivery.
pub(super) fn is_script_output(host: &str) -> bool {
    is_host_or_below(host, "googleusercontent.com")
}

/// Whether the HTML `page` has a password field. If a redirect drops the request's body and ends on such a login page,
/// the notification counts as not delivered.
pub(super) fn asks_for_login(page: &[u8]) -> bool {
    let page = page.to_ascii_lowercase();
    let fields: [&[u8]; 3] = [b"type=\"password\"", b"type='password'", b"type=password"];
    fields.iter().any(|field| page.windows(field.len()).any(|part| part == *field))
}

fn is_host_or_below(host: &str, origin: &str) -> bool {
    host == origin || host.strip_suffix(origin).is_some_and(|rest| rest.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subdomain_is_trusted_a_lookalike_is_not() {
        assert!(is_host_or_below("a.example.org", "example.org"));
        assert!(is_host_or_below("example.org", "example.org"));
        assert!(!is_host_or_below("badexample.org", "example.org"));
        assert!(!is_host_or_below("example.org", "a.example.org"));
    }

    #[test]
    fn a_move_takes_no_body_from_https_to_another_host_over_http() {
        let keeps = |status, urls: &[&str]| {
            let mut visited: Vec<Target> = urls.iter().map(|url| Target::parse(url).unwrap()).collect();
            let next = visited.pop().unwrap();
            keeps_body(status, &visited, &next)
        };

        for status in [301, 302] {
            assert!(!keeps(status, &["https://a/x", "http://b/x"]));
            assert!(!keeps(status, &["https://a/x", "http://a/x", "http://b/x"]), "nor in two steps");
            assert!(keeps(status, &["https://a/x", "http://a/x"]));
            assert!(keeps(status, &["https://a/x", "https://b/x"]));
            assert!(keeps(status, &["https://a/x", "https://b/x", "http://b/x"]));
            assert!(keeps(status, &["http://a/x", "http://b/x"]));
        }
        assert!(keeps(307, &["https://a/x", "http://b/x"]) && keeps(308, &["https://a/x", "http://b/x"]));
    }

    #[test]
    fn a_location_is_resolved_against_the_current_url() {
        let resolve = |location: &'static str| resolve("http://h:8/a/b?x=1", &HeaderValue::from_static(location));
        assert_eq!(resolve("/c").unwrap(), "http://h:8/c");
        assert_eq!(resolve("c?y=2").unwrap(), "http://h:8/a/c?y=2");
        assert_eq!(resolve("//other/c").unwrap(), "http://other/c");
        assert_eq!(resolve("https://x:bad/").unwrap_err().text, "failed to parse Location header");
    }
}
