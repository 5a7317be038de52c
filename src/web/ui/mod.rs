//! The web UI, rendered on the server from compiled-in templates.
//!
//! [`Ui`] is the router. It parses a request and calls a handler with a `context::Context` and the parts that the
//! handler needs. Each page has a folder: `alerts`, `silences`, `editor`, `why`, `report`, `cluster`, `routes`,
//! `status`, `help`. All pages take their alerts from a `snapshot`. An alert is *suppressed* if it is silenced,
//! inhibited or muted by a time interval. An *acknowledgement* is a silence by which somebody says that they work on an
//! alert.
//!
//! No page imports another. Their common code is in lower layers: `changes` saves silences, `list` builds the rows of
//! alerts, and `shared` has filters and phrases. Those in turn use the request, the snapshot and the layout.
//!
//! The buttons that act without a confirmation page are in `acknowledge`, `reschedule`, `undo` and `send_test`. After a
//! change of silences the browser returns to the page that it came from (`back`), which confirms the change (`done`).
//!
//! Every page works without JavaScript. The script in `assets` adds live updates (`stream`, `live`), suggestions
//! (`suggest`) and keyboard shortcuts. Links are relative, so that they work below any prefix and behind proxies.
//! Sockets and authentication belong to `web::server`, which has already checked that the user may use the route.
//!
//! Labels, annotations and comments are untrusted. `html` and the templates escape them, and the
//! Content-Security-Policy allows only this server's own files. Changes must pass the checks of `csrf`.

mod address;
mod alerts;
mod back;
mod changes;
mod cluster;
mod context;
mod cookies;
mod csrf;
mod editor;
mod form_body;
mod help;
mod html;
mod layout;
mod link_end;
mod list;
mod node_names;
mod paths;
mod report;
mod request;
mod response;
mod routes;
mod severities;
mod shared;
mod silences;
mod snapshot;
mod status;
mod times;
mod why;

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header};
use hyper::body::Body as HttpBody;

pub use self::paths::Endpoint;
use self::{
    address::Pairs,
    alerts::{live, stream::Listeners, suggest},
    back::Back,
    changes::{done, reschedule, saving},
    context::Context,
    cookies::{AUTHOR_COOKIE, CHOSEN_ZONE_COOKIE, ZONE_COOKIE, cookie_text},
    csrf::{Secret, is_same_origin, request_hosts},
    editor::undo,
    form_body::FormReader,
    request::PageRequest,
    response::{SCRIPT, STYLE, asset, not_allowed, see_other},
    silences::{acknowledge, expire},
    snapshot::SnapshotCache,
    status::send_test::{self, RecentTests},
    times::LocalTime,
    why::why_search,
};
use crate::{
    base::random::Random,
    config::server_flags::ShownFlag,
    state::silence::User,
    web::{
        access::{Need, Visitor},
        api::{Answer, Api, Handles},
    },
};

/// A request extension that marks a request as received over TLS.
#[derive(Clone, Copy)]
pub struct OverTls;

/// The arguments of [`Ui::new`].
pub struct UiParts {
    pub api: Arc<Api>,
    pub random: Random,
    /// The value of `--web.external-url`.
    pub external_url: String,
    /// The server's flags for the Status page, in the order of `--help`.
    pub flags: Vec<ShownFlag>,
}

/// Routes requests to the pages.
pub struct Ui {
    api: Arc<Api>,
    random: Random,
    /// Scheme, host and port of the external URL.
    origin: String,
    /// The value of `--web.external-url`, or `None` if the flag was not given. Its default, the host name, is often not
    /// reachable for users.
    external_url: Option<String>,
    cache: SnapshotCache,
    listeners: Listeners,
    forms: FormReader,
    recent_tests: RecentTests,
    flags: Vec<ShownFlag>,
}

impl Ui {
    #[must_use]
    pub fn new(parts: UiParts) -> Arc<Self> {
        let origin = url::Url::parse(&parts.external_url).map(|url| url.origin().ascii_serialization());
        let cache = SnapshotCache::new(&parts.api);
        let listeners = Listeners::new(cache.clone(), parts.api.dispatcher.clone(), &parts.api.metrics);
        let is_default = parts.flags.iter().any(|flag| flag.name == "web.external-url" && flag.is_default);

        Arc::new(Ui {
            api: parts.api,
            random: parts.random,
            origin: origin.unwrap_or_default(),
            external_url: (!is_default).then(|| parts.external_url.trim_end_matches('/').to_owned()),
            cache,
            listeners,
            forms: FormReader::default(),
            recent_tests: RecentTests::default(),
            flags: parts.flags,
        })
    }

    /// Answers a request for `endpoint`.
    pub async fn handle<B>(&self, endpoint: Endpoint<'_>, http_request: Request<B>, visitor: Visitor) -> Answer
    where
        B: HttpBody<Data = Bytes>,
    {
        let (parts, body) = http_request.into_parts();
        if !endpoint.methods().contains(&parts.method) {
            return not_allowed(endpoint);
        }

        match endpoint {
            Endpoint::UiRoot => return see_other(endpoint.root()),
            Endpoint::Style => return asset(STYLE, "text/css; charset=utf-8"),
            Endpoint::Script => return asset(SCRIPT, "text/javascript; charset=utf-8"),
            Endpoint::Stream => return self.listeners.listen(),
            _ => {}
        }

        let root = match endpoint.form_path().map(|path| format!("api/v2{path}")) {
            Some(path) if parts.uri.path().ends_with(&path) => paths::root_above(path.matches('/').count()),
            // Serving such a post would bypass a proxy's rules for `/api/v2`.
            Some(_) if parts.method == Method::POST => {
                return response::plain(StatusCode::NOT_FOUND, "Nothing was changed. Forms post below /api/v2.");
            }
            _ => endpoint.root(),
        };

        let known = Secret::of(&parts.headers);
        let secret = known.unwrap_or_else(|| Secret::new(&self.random));
        let form = match self.forms.read(&parts.method, body).await {
            Ok(form) => form,
            Err(answer) => return *answer,
        };

        let query = Pairs::parse(parts.uri.query().unwrap_or_default().as_bytes());
        let zone = zone(&form, &query, &parts.headers);
        let request = PageRequest {
            base_url: base_url(&parts, root, &self.origin),
            back: Back::of(form.last("back").or_else(|| query.last("back")), &parts.headers, &self.origin),
            query,
            form,
            time: LocalTime::new(self.api.clock.now(), zone.as_deref()),
            user: User { is_author: true, ..visitor.user.clone() },
            author: cookie_text(&parts.headers, AUTHOR_COOKIE),
            root: if endpoint == Endpoint::Preview { root_of_editor(&parts) } else { root },
            token: secret.token(&self.random),
            secret,
            hosts: request_hosts(&parts.headers)
                .chain(self.origin.strip_prefix("http://"))
                .collect::<Vec<_>>()
                .join(" "),
            is_start_page: parts.uri.path().ends_with('/'),
        };

        let mut answer = if parts.method != Method::POST {
            self.route(endpoint, &request, &visitor, None).await
        } else {
            let token = request.form.text("token").unwrap_or_default();
            let trusted =
                is_same_origin(&parts.headers, &self.origin) && known.is_some_and(|secret| secret.accepts(token));
            let answer = self.route(endpoint, &request, &visitor, Some(trusted)).await;
            if trusted {
                self.cache.clear();
            }
            answer
        };

        if known.is_none()
            && let Ok(value) =
                HeaderValue::from_bytes(secret.cookie(parts.extensions.get::<OverTls>().is_some()).as_bytes())
        {
            answer.headers_mut().append(header::SET_COOKIE, value);
        }
        answer
    }

    /// Closes the event streams of open pages, which would otherwise delay the shutdown.
    pub fn close_streams(&self) {
        self.listeners.close();
    }

    /// Calls the handler of `endpoint` with the parts that it needs. `trusted` is `Some` for a POST, and says whether
    /// the form passed the CSRF check.
    async fn route(
        &self,
        endpoint: Endpoint<'_>,
        request: &PageRequest,
        visitor: &Visitor,
        trusted: Option<bool>,
    ) -> Answer {
        let Handles { alerts, silences, dispatcher, decisions, metrics, build, .. } = &**self.api;
        let snapshot = match endpoint {
            Endpoint::Suggest => self.cache.stale_snapshot().await.0,
            _ => self.cache.snapshot().await,
        };
        let loaded = self.api.config.load_full();
        let cx = &Context::new(&self.api, &loaded.config, request, &snapshot, done::confirmation);

        let ids = || request.form.all("id").chain(request.query.all("id")).collect::<Vec<_>>();
        let may_operate = visitor.may(Need::Operate).is_ok();
        let tester = if may_operate { self.api.receiver_tester(visitor.name().is_some()) } else { None };

        match (endpoint, trusted) {
            (Endpoint::Alerts, None) => {
                alerts::page(cx, dispatcher, self.api.last_received_at(), self.external_url.as_deref())
            }
            (Endpoint::Group, None) => alerts::group_rows(cx, dispatcher),
            (Endpoint::Live, None) => live::fragment(cx, dispatcher, self.api.last_received_at()),
            (Endpoint::Suggest, None) => suggest::fragment(cx),
            (Endpoint::Silences, None) => silences::list_page(cx, silences, decisions, dispatcher).await,
            (Endpoint::Silence(id), None) => silences::detail_page(cx, silences, decisions, dispatcher, id).await,
            (Endpoint::NewSilence, None) => editor::page(cx, silences, dispatcher, None),
            (Endpoint::NewSilence, Some(trusted)) => editor::save(cx, silences, dispatcher, None, trusted).await,
            (Endpoint::EditSilence(id), None) => editor::page(cx, silences, dispatcher, Some(id)),
            (Endpoint::EditSilence(id), Some(trusted)) => {
                editor::save(cx, silences, dispatcher, Some(id), trusted).await
            }
            (Endpoint::Preview, None) => editor::preview(cx, silences, dispatcher),
            (Endpoint::ExpireSilence(id), None) => expire::page(cx, silences, dispatcher, &[&decoded(id)], true),
            (Endpoint::ExpireSilence(id), Some(trusted)) => {
                expire::submit(cx, silences, dispatcher, &[&decoded(id)], true, trusted).await
            }
            (Endpoint::ExpireSilences, None) => expire::page(cx, silences, dispatcher, &ids(), false),
            (Endpoint::ExpireSilences, Some(trusted)) => {
                expire::submit(cx, silences, dispatcher, &ids(), false, trusted).await
            }
            (_, Some(false)) => saving::refused(cx, (StatusCode::FORBIDDEN, saving::stale_form())),
            (Endpoint::RestoreSilences, Some(true)) => undo::restore(cx, silences, dispatcher).await,
            (Endpoint::Acknowledge, _) if !snapshot.may_acknowledge => {
                cx.not_found("Acknowledgements are turned off on this server. Use a silence instead.")
            }
            (Endpoint::Acknowledge, None) => acknowledge::page(cx),
            (Endpoint::Acknowledge, Some(true)) => acknowledge::submit(cx, silences).await,
            (Endpoint::ExtendSilence(id), Some(true)) => reschedule::extend(cx, silences, &decoded(id)).await,
            (Endpoint::SkipSilence(id), Some(true)) => reschedule::skip(cx, silences, &decoded(id)).await,
            (Endpoint::SendTest, None) => send_test::page(cx, tester.is_some()),
            (Endpoint::SendTest, Some(true)) => send_test::submit(cx, &self.recent_tests, tester).await,
            (Endpoint::Why, None) => why_search::page(cx, alerts).await,
            (Endpoint::WhyAlert(id), None) => why::page(cx, alerts, decisions, dispatcher, id, tester.is_some()).await,
            (Endpoint::Report, None) => report::page(cx, silences).await,
            (Endpoint::Timeline, None) => report::timeline::page(cx, silences).await,
            (Endpoint::Cluster, None) => cluster::page(cx, dispatcher, &self.api.reachability_reports().await),
            (Endpoint::Routes, None) => routes::page(cx, dispatcher),
            (Endpoint::Status, None) => {
                let reload_error = self.api.reload_error.load_full().filter(|_| may_operate);
                let node = status::NodeInfo {
                    build: *build,
                    flags: &self.flags,
                    loaded: &loaded,
                    metrics,
                    alerts,
                    silences,
                    dispatcher,
                    test_log: &self.api.test_log,
                    reload_error: reload_error.as_deref().map(String::as_str),
                };
                status::page(cx, decisions, node, tester.is_some()).await
            }
            (Endpoint::Help, None) => help::page(cx),
            _ => not_allowed(endpoint),
        }
    }
}

/// Returns the value of [`PageRequest::base_url`]. `origin` supplies the scheme and host if the request lacks them.
fn base_url(parts: &http::request::Parts, root: &str, origin: &str) -> String {
    let (scheme, default_host) = origin.split_once("://").unwrap_or(("http", "localhost:9093"));
    let host = parts.headers.get(header::HOST).and_then(|host| host.to_str().ok());
    let host = host.or(parts.uri.authority().map(http::uri::Authority::as_str)).unwrap_or(default_host);

    let page = url::Url::parse(&format!("{}://{host}{}", parts.uri.scheme_str().unwrap_or(scheme), parts.uri.path()));
    let root = page.and_then(|page| page.join(root));
    root.map_or_else(|_| origin.to_owned(), |root| root.as_str().trim_end_matches('/').to_owned())
}

/// Returns the name of the request's time zone, from the parameter `tz` or else from the cookies. The parameter wins
/// because a form's times are in the zone in which it was rendered, even if the user has chosen another since.
fn zone(form: &Pairs, query: &Pairs, headers: &HeaderMap) -> Option<String> {
    let named = form.text("tz").or_else(|| query.text("tz")).map(str::to_owned);
    named.or_else(|| cookie_text(headers, CHOSEN_ZONE_COOKIE)).or_else(|| cookie_text(headers, ZONE_COOKIE))
}

/// Returns the relative path from the editor to the start page, for the links in the editor's preview. The editor
/// passes its depth in the parameter `up`.
fn root_of_editor(parts: &http::request::Parts) -> &'static str {
    let query = Pairs::parse(parts.uri.query().unwrap_or_default().as_bytes());
    paths::root_above(query.text("up").and_then(|depth| depth.parse().ok()).unwrap_or(1))
}

/// Percent-decodes a segment of a path.
fn decoded(segment: &str) -> std::borrow::Cow<'_, str> {
    percent_encoding::percent_decode_str(segment).decode_utf8_lossy()
}
