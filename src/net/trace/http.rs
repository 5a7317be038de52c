//! Spans of incoming and outgoing HTTP requests. Of outgoing URLs only host and port are recorded, since the paths of
//! webhooks contain tokens.

use http::{HeaderMap, Method, Request, header};

use super::{Level, Tracer, context::Context, span::Span, wire::Kind};
use crate::go::url::Parts;

impl Tracer {
    /// Opens the span for an incoming HTTP `request`. If the request carries a trace context, its sampling decision is
    /// followed. `route` returns the route pattern that matches the path, if any, for the span's name.
    #[must_use]
    pub fn incoming<B>(&self, request: &Request<B>, route: impl FnOnce() -> Option<&'static str>) -> Span {
        let Some(inner) = self.active() else { return Span::default() };
        let parent = Context::of(request.headers());
        let begins = parent.is_none();
        if begins && self.level() < Level::Roots as u8 {
            return Span::default();
        }

        let method = request.method();
        let route = route();
        let name = route.map_or_else(|| method.to_string(), |route| format!("{method} {route}"));

        let start = inner.clock.now();
        let span = match parent {
            Some(parent) => inner.child_of(&parent, true, name, Kind::Server, start),
            None => inner.root(name, Kind::Server, start),
        };
        if span.is_recording() {
            describe(&span, request, route);
        }
        span
    }
}

fn describe<B>(span: &Span, request: &Request<B>, route: Option<&'static str>) {
    span.set("http.request.method", request.method().as_str());
    span.set("url.path", request.uri().path());
    if let Some(route) = route {
        span.set("http.route", route);
    }

    let text = |name| request.headers().get(name).and_then(|value| value.to_str().ok());
    if let Some(host) = text(header::HOST) {
        set_server(span, host);
    }
    if let Some(agent) = text(header::USER_AGENT) {
        span.set("user_agent.original", agent);
    }
}

fn set_server(span: &Span, url: &str) {
    let (host, port) = host_and_port(url);
    span.set("server.address", host);
    if let Some(port) = port {
        span.set("server.port", port);
    }
}

/// Opens the span for an outgoing HTTP request, and adds its trace context to the request's `headers`.
#[must_use]
pub fn outgoing(method: &Method, url: &str, headers: &mut HeaderMap) -> Span {
    let parent = super::current();
    if parent.is_none() {
        return parent;
    }

    let name = format!("HTTP {method}");
    let span = parent.child(name, Kind::Client);
    span.inject(headers);

    if span.is_recording() {
        span.set("http.request.method", method.as_str());
        // A text without `://` is not recorded, because it may be a secret that was read from the wrong file.
        if url.contains("://") {
            set_server(&span, url);
        }
    }
    span
}

/// Returns the host and port of `url`, which may also be the value of a `Host` header.
fn host_and_port(url: &str) -> (&str, Option<u16>) {
    let parts = Parts::split(url);
    let host = if url.contains("://") { parts.host.unwrap_or_default() } else { url };
    let default_port = match parts.scheme {
        "http" => Some(80),
        "https" => Some(443),
        _ => None,
    };

    match host.rsplit_once(':') {
        Some((host, port)) if !port.contains(']') => (host, port.parse().ok().or(default_port)),
        _ => (host, default_port),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_host_and_port_are_recorded() {
        for (url, want) in [
            ("https://user:secret@hooks.example:8443/token?x=1", ("hooks.example", Some(8443))),
            ("https://hooks.example/token", ("hooks.example", Some(443))),
            ("http://[::1]:9/x", ("[::1]", Some(9))),
            ("http://[::1]/x", ("[::1]", Some(80))),
            ("am.example:9093", ("am.example", Some(9093))),
            ("am.example", ("am.example", None)),
        ] {
            assert_eq!(host_and_port(url), want, "{url}");
        }
    }
}
