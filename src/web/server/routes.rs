//! Finds the handler of a path: the API, the web interface or one of the server's own pages.
//!
//! A path that differs from a known one only by a trailing slash, doubled slashes, dots or case is redirected. A known
//! path with a method that it does not handle is refused with the list of its methods (tests/alertmanager/server.md).

use std::borrow::Cow;

use http::Method;
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use crate::{
    go,
    web::{access::Need, api, ui::Endpoint},
};

/// A page that the server answers itself, outside the API and the web interface, such as `/metrics` or a health probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Page {
    Favicon,
    Metrics,
    Healthy,
    Ready,
    Reload,
    V1Gone,
}

/// The server's own pages: the path, the `handler` label of the request metrics, the page, and its methods. A `*` at
/// the end of a path stands for one segment.
pub(super) const PAGES: [(&str, &str, Page, &[Method]); 10] = [
    ("/favicon.ico", "/favicon.ico", Page::Favicon, &[Method::GET]),
    ("/metrics", "/metrics", Page::Metrics, &[Method::GET]),
    ("/-/healthy", "/-/healthy", Page::Healthy, &[Method::GET, Method::HEAD]),
    ("/-/ready", "/-/ready", Page::Ready, &[Method::GET, Method::HEAD]),
    ("/-/reload", "/-/reload", Page::Reload, &[Method::POST]),
    ("/api/v1/status", "/status", Page::V1Gone, &[Method::GET]),
    ("/api/v1/receivers", "/receivers", Page::V1Gone, &[Method::GET]),
    ("/api/v1/alerts", "/alerts", Page::V1Gone, &[Method::GET, Method::POST]),
    ("/api/v1/silences", "/silences", Page::V1Gone, &[Method::GET, Method::POST]),
    ("/api/v1/silence/*", "/silence/:sid", Page::V1Gone, &[Method::GET, Method::DELETE]),
];

/// The result of routing a request: its handler, or the redirect or error that it gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Target<'p> {
    /// The API, with the rest of the path after `/api/v2`, still escaped.
    Api(&'p str),
    /// A page of the web interface.
    Ui(Endpoint<'p>),
    /// One of the server's own pages, with its label for metrics.
    Page(Page, &'static str),
    /// The request is to be redirected permanently to this cleaned path, whatever its method. Usually its own path has
    /// doubled slashes or dot segments.
    Moved(String),
    /// The request is to be redirected to this known path, which differs from its own only in case or a trailing slash.
    /// The redirect is permanent for GET and temporary for other methods.
    Near(String),
    /// A redirect from `/` to this route prefix.
    Prefix(String),
    /// The path is known, but the request's method is OPTIONS or one that the path does not handle. The response is to
    /// list these allowed methods.
    Methods(Vec<&'static str>),
    NotFound,
    /// The path does not start with a slash, or contains an invalid escape.
    Malformed,
}

/// The router for all paths below the route prefix.
#[derive(Clone, Debug)]
pub(super) struct Routes {
    /// The route prefix, with a leading slash and no trailing one. Empty if there is none.
    prefix: String,
}

impl Routes {
    /// Creates the router. `prefix` is the value of `--web.route-prefix`, with or without slashes at its ends.
    pub fn new(prefix: &str) -> Self {
        let trimmed = prefix.trim_matches('/');
        Routes { prefix: if trimmed.is_empty() { String::new() } else { format!("/{trimmed}") } }
    }

    /// Returns the server's own page with exactly this `path` and `method`, and its metric label.
    pub fn page(&self, method: &Method, path: &str) -> Option<(Page, &'static str)> {
        let (page, label, methods) = self.find(path)?;
        methods.contains(method).then_some((page, label))
    }

    /// Routes a request. `path` is still percent-encoded, as in the request line.
    pub fn target<'p>(&self, method: &Method, path: &'p str) -> Target<'p> {
        if !path.starts_with('/') || go::url::validate_escapes(path).is_err() {
            return Target::Malformed;
        }

        if let Some(rest) = path.strip_prefix(self.prefix.as_str()).and_then(|rest| rest.strip_prefix("/api/v2")) {
            if rest.is_empty() {
                return Target::Moved(format!("{}/api/v2/", self.prefix));
            }
            if rest.starts_with('/') && is_clean(rest) {
                return match Endpoint::of_form(rest) {
                    Some(form) if method == Method::OPTIONS => Target::Methods(names(form.methods())),
                    Some(form) => Target::Ui(form),
                    None => Target::Api(rest),
                };
            }
        }

        if let Some(endpoint) = path.strip_prefix(self.prefix.as_str()).and_then(Endpoint::of) {
            return if method == Method::OPTIONS {
                Target::Methods(names(endpoint.methods()))
            } else {
                Target::Ui(endpoint)
            };
        }

        self.own_target(method, path)
    }

    /// Routes a `path` that belongs to neither the API nor the web UI.
    fn own_target(&self, method: &Method, path: &str) -> Target<'static> {
        let decoded = percent_decode_str(path).decode_utf8_lossy();
        let clean = cleaned(&decoded);
        if *clean != *decoded {
            return Target::Moved(escaped(&clean));
        }

        if let Some((page, label, methods)) = self.find(&decoded)
            && methods.contains(method)
        {
            return Target::Page(page, label);
        }
        if !self.prefix.is_empty() && *decoded == *"/" {
            let methods: &'static [Method] = &[Method::GET, Method::HEAD];
            return if methods.contains(method) {
                Target::Prefix(self.prefix.clone())
            } else {
                Target::Methods(names(methods))
            };
        }

        if let Some(near) = self.near(method, &decoded) {
            return Target::Near(escaped(&near));
        }
        self.find(&decoded).map_or(Target::NotFound, |(.., methods)| Target::Methods(names(methods)))
    }

    /// Returns the permission that a request requires. A POST or other write that would only get an error or a redirect
    /// is treated as a post of alerts. So a Prometheus with a wrong URL gets the error or redirect that shows its
    /// mistake, rather than a 403.
    pub fn need(&self, method: &Method, path: &str) -> Need {
        let need = match self.target(method, path) {
            Target::Api(path) => api::need(method, path),
            Target::Ui(endpoint) => Some(endpoint.need(method)),
            Target::Page(Page::Reload, _) => Some(Need::Operate),
            Target::Page(Page::Metrics, _) => Some(Need::Scrape),
            _ => None,
        };
        need.unwrap_or(if method.is_safe() { Need::Read } else { Need::PostAlerts })
    }

    /// Returns the `handler` label of the request metrics, or `None` if `path` has no handler.
    pub fn label(&self, method: &Method, path: &str) -> Option<&'static str> {
        match self.target(method, path) {
            Target::Api(path) => Some(api::handler_label(path)),
            Target::Ui(endpoint) => Some(endpoint.label()),
            Target::Page(_, label) => Some(label),
            _ => None,
        }
    }

    fn find(&self, path: &str) -> Option<(Page, &'static str, &'static [Method])> {
        let path = path.strip_prefix(self.prefix.as_str())?;
        let hit = PAGES.iter().find(|(pattern, ..)| match pattern.strip_suffix('*') {
            Some(stem) => path.strip_prefix(stem).is_some_and(|rest| !rest.is_empty() && !rest.contains('/')),
            None => path == *pattern,
        });
        hit.map(|(_, label, page, methods)| (*page, *label, *methods))
    }

    /// Returns a known path that handles `method` and differs from `path` only in case or by a trailing slash.
    fn near(&self, method: &Method, path: &str) -> Option<String> {
        let has = |path: &str| self.find(path).is_some_and(|(.., methods)| methods.contains(method));
        let other = path.strip_suffix('/').map_or_else(|| format!("{path}/"), str::to_owned);
        if [Method::GET, Method::HEAD].contains(method) && self.is_ui(&other) {
            return Some(other);
        }

        [path, &other].into_iter().filter_map(|path| self.in_right_case(path)).find(|known| has(known))
    }

    /// Returns the path of the page in [`PAGES`] that equals `path` if case is ignored.
    fn in_right_case(&self, path: &str) -> Option<String> {
        PAGES.iter().find_map(|(pattern, ..)| {
            let stem = format!("{}{}", self.prefix, pattern.trim_end_matches('*'));
            let (head, tail) = path.split_at_checked(stem.len())?;

            let tail_fits = tail.is_empty() != pattern.ends_with('*');
            (head.eq_ignore_ascii_case(&stem) && tail_fits).then(|| stem + tail)
        })
    }

    fn is_ui(&self, path: &str) -> bool {
        path.strip_prefix(self.prefix.as_str()).and_then(Endpoint::of).is_some()
    }
}

/// Returns the names of `methods` and OPTIONS, sorted.
fn names(methods: &'static [Method]) -> Vec<&'static str> {
    let mut names: Vec<&str> = methods.iter().map(Method::as_str).chain(["OPTIONS"]).collect();
    names.sort_unstable();
    names
}

fn is_clean(path: &str) -> bool {
    !path.contains("//") && !path.split('/').any(|segment| segment == "." || segment == "..")
}

/// Removes doubled slashes from `path` and resolves its `.` and `..` segments. A trailing slash stays.
fn cleaned(path: &str) -> Cow<'_, str> {
    if path.starts_with('/') && is_clean(path) {
        return Cow::Borrowed(path);
    }

    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()),
            other => segments.push(other),
        }
    }

    let end = if path.ends_with('/') && !segments.is_empty() { "/" } else { "" };
    Cow::Owned(format!("/{}{end}", segments.join("/")))
}

/// Escapes a path for the header `Location`.
fn escaped(path: &str) -> String {
    const UNSAFE: &AsciiSet = &CONTROLS
        .add(b' ')
        .add(b'"')
        .add(b'#')
        .add(b'%')
        .add(b'<')
        .add(b'>')
        .add(b'?')
        .add(b'[')
        .add(b'\\')
        .add(b']')
        .add(b'^')
        .add(b'`')
        .add(b'{')
        .add(b'|')
        .add(b'}');
    utf8_percent_encode(path, UNSAFE).to_string()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn get(path: &str) -> Target<'_> {
        Routes::new("/").target(&Method::GET, path)
    }

    fn near(path: &str) -> Target<'static> {
        Target::Near(path.to_owned())
    }

    #[test]
    fn pages_and_the_api_are_found() {
        assert_eq!(get("/metrics"), Target::Page(Page::Metrics, "/metrics"));
        assert_eq!(get("/%6detrics"), Target::Page(Page::Metrics, "/metrics"));
        assert_eq!(get("/api/v1/silence/x"), Target::Page(Page::V1Gone, "/silence/:sid"));
        assert_eq!(get("/api/v2/alerts/"), Target::Api("/alerts/"));
        assert_eq!(get("/api/v2/"), Target::Api("/"));

        for path in [
            "/nosuch",
            "/Api/v2/alerts",
            "/api/v1/nosuch",
            "/api/v3",
            "/api/v1/silence",
            "/index.html",
            "/-/",
            "/assets/x",
        ] {
            assert_eq!(get(path), Target::NotFound, "{path}");
        }
    }

    #[test]
    fn paths_that_differ_by_case_or_trailing_slash_are_redirected() {
        for (path, to) in [
            ("/-/healthy/", "/-/healthy"),
            ("/Metrics", "/metrics"),
            ("/METRICS/", "/metrics"),
            ("/metrics%2f", "/metrics"),
            ("/API/v1/Silence/X", "/api/v1/silence/X"),
        ] {
            assert_eq!(get(path), near(to), "{path}");
        }

        assert_eq!(Routes::new("").target(&Method::POST, "/-/Reload"), near("/-/reload"));
        assert_eq!(Routes::new("").target(&Method::POST, "/metrics/"), Target::NotFound);
    }

    #[test]
    fn paths_are_cleaned() {
        for (path, to) in [
            ("//metrics", "/metrics"),
            ("/-/../metrics", "/metrics"),
            ("/..", "/"),
            ("/./", "/"),
            ("/api/v2//alerts", "/api/v2/alerts"),
            ("/api/v2", "/api/v2/"),
            ("//a b/", "/a%20b/"),
        ] {
            assert_eq!(get(path), Target::Moved(to.to_owned()), "{path}");
        }
    }

    #[test]
    fn other_methods_get_the_list_of_methods() {
        let methods = |method, path| Routes::new("/").target(method, path);
        assert_eq!(methods(&Method::HEAD, "/metrics"), Target::Methods(vec!["GET", "OPTIONS"]));
        assert_eq!(methods(&Method::OPTIONS, "/-/ready"), Target::Methods(vec!["GET", "HEAD", "OPTIONS"]));
        assert_eq!(methods(&Method::GET, "/-/reload"), Target::Methods(vec!["OPTIONS", "POST"]));
        assert_eq!(methods(&Method::HEAD, "/-/ready"), Target::Page(Page::Ready, "/-/ready"));
    }

    #[test]
    fn all_paths_are_below_the_prefix() {
        let routes = Routes::new("am/");
        let get = |path| routes.target(&Method::GET, path);
        assert_eq!(get("/am/api/v2/status"), Target::Api("/status"));
        assert_eq!(get("/am/metrics"), Target::Page(Page::Metrics, "/metrics"));
        assert_eq!(get("/"), Target::Prefix("/am".into()));
        assert_eq!(get("/am"), near("/am/"));
        assert_eq!(get("/AM/Metrics"), near("/am/metrics"));
        assert_eq!(get("/metrics"), Target::NotFound);
        assert_eq!(get("/api/v2/status"), Target::NotFound);
    }

    #[test]
    fn malformed_paths_are_refused() {
        for path in ["*", "", "/%zz", "/api/v2/alerts%"] {
            assert_eq!(get(path), Target::Malformed, "{path}");
        }
    }

    proptest! {
        #[test]
        fn no_path_panics(path in any::<String>(), near in "(/|%2[fF]|\\.|api|v2|v1|silence|-|METRICS|ü|%){0,9}") {
            for prefix in ["", "/ü", "/a/b"] {
                for method in [Method::GET, Method::POST] {
                    let _ = Routes::new(prefix).target(&method, &path);
                    let _ = Routes::new(prefix).target(&method, &near);
                }
            }
        }
    }
}
