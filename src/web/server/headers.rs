//! Adds the HTTP headers from the web configuration file to responses, and resolves conflicts with the headers that a
//! response already has.

use http::{
    HeaderMap, HeaderName, HeaderValue,
    header::{CONTENT_SECURITY_POLICY, X_FRAME_OPTIONS},
};

const FRAMES: &str = "frame-ancestors";

/// Adds the `configured` headers to a response, replacing those of the same name. A `Content-Security-Policy` is
/// appended instead, since browsers apply both. If `X-Frame-Options` or `frame-ancestors` is configured, the response's
/// own restrictions on being shown in a frame are removed.
pub(super) fn add_configured(headers: &mut HeaderMap, configured: &[(HeaderName, HeaderValue)]) {
    let is_about_frames = |(name, value): &(HeaderName, HeaderValue)| {
        name == X_FRAME_OPTIONS || String::from_utf8_lossy(value.as_bytes()).to_ascii_lowercase().contains(FRAMES)
    };
    if configured.iter().any(is_about_frames) {
        headers.remove(X_FRAME_OPTIONS);
        if let Some(policy) = headers.get(CONTENT_SECURITY_POLICY).and_then(without_frames) {
            headers.insert(CONTENT_SECURITY_POLICY, policy);
        }
    }

    for (name, value) in configured {
        if name == CONTENT_SECURITY_POLICY {
            headers.append(name, value.clone());
        } else {
            headers.insert(name, value.clone());
        }
    }
}

fn without_frames(policy: &HeaderValue) -> Option<HeaderValue> {
    let others: Vec<&str> = policy.to_str().ok()?.split(';').filter(|directive| !directive.contains(FRAMES)).collect();
    HeaderValue::from_bytes(others.join(";").as_bytes()).ok()
}
