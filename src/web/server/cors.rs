//! Requests from pages of other origins (CORS): only origins that match `--web.cors.origin` may use the API.
//!
//! Browsers send some POSTs without a preflight. These cannot change anything: the API requires `application/json`,
//! which needs a preflight; forms of the web interface require a token; receiver tests and reloads check `Origin`.
//! The API does not reject requests by `Origin`, because proxies such as karma's forward that header.

use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header};

use crate::{
    go::re2::Anchored,
    web::api::{Answer, Body},
};

/// Allows a web page from another origin to use the API. It holds the values for the response's CORS headers.
pub(super) struct Permission {
    origin: HeaderValue,
    /// Whether the page may use the browser's cookies and stored login.
    credentials: bool,
}

impl Permission {
    /// Returns the permission for the request's `Origin`, or `None` if that header is missing or does not match
    /// `allowed`.
    pub fn of(allowed: &Anchored, headers: &HeaderMap) -> Option<Self> {
        let origin = headers.get(header::ORIGIN)?;
        let matches = origin.to_str().is_ok_and(|origin| !origin.is_empty() && allowed.is_match(origin));
        // A pattern like `.*` must not lend the operator's login to every site. Any site can have the origin `null`.
        let credentials = allowed.literals().is_some() && origin != "null";
        matches.then(|| Permission { origin: origin.clone(), credentials })
    }
}

/// Returns the response to a CORS preflight, or `None` if `request` is not one. The caller has checked its origin.
pub(super) fn preflight<B>(request: &Request<B>) -> Option<Answer> {
    if request.method() != Method::OPTIONS || !request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD) {
        return None;
    }

    let mut answer = Answer::new(Body::empty());
    *answer.status_mut() = StatusCode::NO_CONTENT;
    let out = answer.headers_mut();
    // DELETE grants nothing new: a POST can end a silence too.
    out.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, HEAD, POST, DELETE"));
    out.insert(
        header::ACCESS_CONTROL_ALLOW_HEADERS,
        HeaderValue::from_static("accept, authorization, content-type, x-requested-with"),
    );
    Some(answer)
}

/// Adds the CORS headers to a response of the API: `Vary` always, and the others if there is a `permission`.
pub(super) fn add_headers(answer: &mut Answer, permission: Option<Permission>) {
    let out = answer.headers_mut();
    out.insert(header::VARY, HeaderValue::from_static("Origin"));

    let Some(Permission { origin, credentials }) = permission else { return };
    out.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    if credentials {
        out.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    }
}

/// Whether a browser sent this POST for a page of another origin.
pub(super) fn is_cross_origin(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let Some(origin) = text("origin") else { return false };
    match text("sec-fetch-site") {
        Some(site) => site != "same-origin",
        // Browsers send `Sec-Fetch-Site` only over HTTPS and to localhost, so compare the hosts instead.
        None => origin.split_once("://").is_none_or(|(_, host)| Some(host) != text("host")),
    }
}
