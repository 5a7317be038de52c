//! Cross-origin requests (CORS): any origin may read and post, none may delete (docs/alertmanager/api.md).

use http::{HeaderMap, HeaderValue, Method, StatusCode, header};

use super::answer::{self, Answer};

/// Headers that a preflight may request. Their order matters, because browsers send them sorted, in lower case.
const HEADERS: [&str; 3] = ["accept", "content-type", "x-requested-with"];
const ANY: HeaderValue = HeaderValue::from_static("*");
const PREFLIGHT_VARY: HeaderValue =
    HeaderValue::from_static("Origin, Access-Control-Request-Method, Access-Control-Request-Headers");

/// The response, if the request is a preflight.
pub(super) fn preflight(method: &Method, headers: &HeaderMap) -> Option<Answer> {
    let wanted = headers.get(header::ACCESS_CONTROL_REQUEST_METHOD).filter(|value| !value.is_empty())?;
    if method != Method::OPTIONS {
        return None;
    }
    let mut answer = answer::empty(StatusCode::NO_CONTENT);
    let out = answer.headers_mut();
    out.insert(header::VARY, PREFLIGHT_VARY);
    let requested = headers.get(header::ACCESS_CONTROL_REQUEST_HEADERS);
    let method_allowed = ["GET", "POST", "HEAD", "OPTIONS"].iter().any(|method| wanted == method);
    if has_origin(headers) && method_allowed && requested.is_none_or(are_allowed) {
        out.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, ANY);
        out.insert(header::ACCESS_CONTROL_ALLOW_METHODS, wanted.clone());
        if let Some(requested) = requested.filter(|requested| !requested.is_empty()) {
            out.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, requested.clone());
        }
    }
    Some(answer)
}

/// Adds the headers for all other requests.
pub(super) fn add_headers(answer: &mut Answer, method: &Method, has_origin: bool) {
    let out = answer.headers_mut();
    out.insert(header::VARY, HeaderValue::from_static("Origin"));
    if has_origin && [Method::GET, Method::POST, Method::HEAD, Method::OPTIONS].contains(method) {
        out.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, ANY);
    }
}

pub(super) fn has_origin(headers: &HeaderMap) -> bool {
    headers.get(header::ORIGIN).is_some_and(|origin| !origin.is_empty())
}

fn are_allowed(requested: &HeaderValue) -> bool {
    let Ok(text) = requested.to_str() else { return false };
    let mut allowed = HEADERS.iter();
    text.split(',').map(str::trim).filter(|name| !name.is_empty()).all(|name| allowed.any(|known| *known == name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allowed_methods(method: &str, requested: Option<&str>) -> Option<String> {
        let mut headers = HeaderMap::new();
        headers.insert(header::ORIGIN, HeaderValue::from_static("http://ui.example"));
        headers.insert(header::ACCESS_CONTROL_REQUEST_METHOD, HeaderValue::from_str(method).unwrap());
        if let Some(requested) = requested {
            headers.insert(header::ACCESS_CONTROL_REQUEST_HEADERS, HeaderValue::from_str(requested).unwrap());
        }
        let answer = preflight(&Method::OPTIONS, &headers).unwrap();
        assert_eq!(answer.status(), 204);
        answer.headers().get(header::ACCESS_CONTROL_ALLOW_METHODS).map(|value| value.to_str().unwrap().to_owned())
    }

    #[test]
    fn reading_and_posting_are_allowed_with_the_known_headers() {
        assert_eq!(allowed_methods("POST", Some("accept, content-type")), Some("POST".into()));
        assert_eq!(allowed_methods("GET", None), Some("GET".into()));
        assert_eq!(allowed_methods("POST", Some("")), Some("POST".into()));
    }

    #[test]
    fn deleting_and_other_headers_are_not() {
        for (method, requested) in [
            ("DELETE", None),
            ("get", None),
            ("POST", Some("authorization")),
            ("POST", Some("content-type,accept")),
            ("POST", Some("Content-Type")),
        ] {
            assert_eq!(allowed_methods(method, requested), None, "{method} {requested:?}");
        }
    }

    #[test]
    fn options_without_a_requested_method_is_not_a_preflight() {
        assert!(preflight(&Method::OPTIONS, &HeaderMap::new()).is_none());
    }
}
