//! Handles one request: checks rate, login, concurrency and time, and passes it to the API, the web interface or one of
//! the server's own pages. It knows nothing of sockets.

use std::{collections::HashMap, net::IpAddr, path::PathBuf, pin::pin, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header};
use hyper::body::Body as HttpBody;
use parking_lot::Mutex;
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

use super::{
    ReloadRequest, WebOptions,
    auth::{self, Passwords},
    cors::{self, Permission},
    headers,
    limits::{GetLimit, GetPermit, RateLimit},
    pages,
    routes::{Page, Routes, Target},
};
use crate::{
    base::{
        clock::{Clock, delta},
        metrics::Metrics,
    },
    config::server_flags::AccessOptions,
    go::{re2::Anchored, text::format_go_duration},
    net::web_file::{Settings, WebFile, WebFileError},
    state::silence::Rights,
    web::{
        access::{Need, Role, Visitor},
        api::{self, Answer, Api, Body},
        ui::{OverTls, Ui},
    },
};

const WARNING_INTERVAL: Duration = Duration::from_mins(1);

/// Answers requests. Shared by all connections.
pub(super) struct Service {
    api: Arc<Api>,
    ui: Arc<Ui>,
    clock: Clock,
    metrics: Arc<Metrics>,
    routes: Routes,
    cors_origin: Option<Anchored>,
    gets: GetLimit,
    timeout: Option<Duration>,
    guard: Option<Guard>,
    access: AccessOptions,
    reload: mpsc::Sender<ReloadRequest>,
    /// When each kind of warning was last logged, so that repeats can be suppressed. For a warning about a request to
    /// the removed API v1, the key is the route and whether the method was POST.
    warned_at: Mutex<HashMap<(&'static str, bool), Instant>>,
}

/// Enforces the web configuration file's logins and rate limit.
struct Guard {
    file: Arc<WebFile>,
    passwords: Passwords,
    rate: Option<RateLimit>,
    has_tls: bool,
}

/// A request extension with the remote IP address of the connection.
#[derive(Clone, Copy)]
struct RemoteAddress(IpAddr);

impl Service {
    pub fn new(
        options: &WebOptions,
        file: Option<OpenFile>,
        api: Arc<Api>,
        ui: Arc<Ui>,
        reload: mpsc::Sender<ReloadRequest>,
    ) -> Self {
        let clock = api.clock.clone();
        let metrics = Arc::clone(&api.metrics);
        let guard = file.map(|(file, settings)| Guard {
            file,
            passwords: Passwords::default(),
            rate: settings.rate.map(|(interval, burst)| RateLimit::new(interval, burst, clock.monotonic())),
            has_tls: settings.tls.is_some(),
        });

        Service {
            routes: Routes::new(&options.route_prefix),
            cors_origin: options.cors_origin.clone(),
            gets: GetLimit::new(options.get_concurrency, &metrics),
            timeout: options.timeout.filter(|timeout| !timeout.is_zero()),
            guard,
            access: options.access.clone(),
            api,
            ui,
            clock,
            metrics,
            reload,
            warned_at: Mutex::default(),
        }
    }

    /// Answers a simple request, such as a health probe, synchronously, which saves building a future. Returns `None`
    /// if the request needs the asynchronous path, as all do when a web configuration file or tracing is in use.
    pub fn answer_without_waiting<B>(&self, request: &Request<B>) -> Option<Answer> {
        if self.guard.is_some() || self.api.tracer.is_on() {
            return None;
        }

        let started = self.clock.monotonic();
        let method = request.method();
        let headers = request.headers();
        let (page, label) = self.routes.page(method, request.uri().path())?;
        match self.permit(method, Some(page)) {
            Ok(_permit) => self.page(page, label, method, headers, started),
            Err(text) => Some(pages::error(StatusCode::SERVICE_UNAVAILABLE, &text)),
        }
    }

    /// Stores the remote address `from` in `request` for [`Service::answer`]. It is needed only if a trusted proxy is
    /// configured.
    pub fn set_remote_address<B>(&self, request: &mut Request<B>, from: IpAddr) {
        if self.access.proxy.is_some() {
            request.extensions_mut().insert(RemoteAddress(from));
        }
    }

    pub async fn answer<B>(&self, request: Request<B>) -> Answer
    where
        B: HttpBody<Data = Bytes>,
    {
        // `OPTIONS *` is about the server as a whole. Go answers it before any login.
        if request.method() == Method::OPTIONS && request.uri().path() == "*" {
            return pages::empty_ok();
        }

        let is_head = request.method() == Method::HEAD;
        let span = self.api.tracer.incoming(&request, || self.routes.label(request.method(), request.uri().path()));
        let is_api = || matches!(self.routes.target(request.method(), request.uri().path()), Target::Api(_));
        let mut answer = match &self.cors_origin {
            Some(allowed) if is_api() => span.enter(Box::pin(self.with_cors(allowed, request))).await,
            _ => span.enter(self.admitted(request)).await,
        };

        if is_head {
            remove_body(&mut answer);
        }
        span.answered(answer.status());
        if span.is_recording() && answer.body().is_generated() {
            answer.body_mut().hold(span);
        }
        answer
    }

    /// Applies `--web.cors.origin`. This comes before the login, because browsers send preflights without one.
    async fn with_cors<B>(&self, allowed: &Anchored, request: Request<B>) -> Answer
    where
        B: HttpBody<Data = Bytes>,
    {
        let permission = Permission::of(allowed, request.headers());
        let preflight = if permission.is_some() { cors::preflight(&request) } else { None };
        let mut answer = match preflight {
            Some(answer) => answer,
            None => self.admitted(request).await,
        };
        cors::add_headers(&mut answer, permission);
        answer
    }

    /// Handles `request` after checking the rate limit, the login and the user's rights, as far as these are
    /// configured.
    async fn admitted<B>(&self, request: Request<B>) -> Answer
    where
        B: HttpBody<Data = Bytes>,
    {
        match &self.guard {
            Some(guard) => Box::pin(self.guarded(guard, request)).await,
            None if self.access.proxy.is_some() || self.api.shadow.is_some() => {
                Box::pin(self.authorized(request, (None, Role::Full))).await
            }
            None => self.limited(request).await,
        }
    }

    async fn guarded<B>(&self, guard: &Guard, mut request: Request<B>) -> Answer
    where
        B: HttpBody<Data = Bytes>,
    {
        if guard.rate.as_ref().is_some_and(|rate| !rate.admit(self.clock.monotonic())) {
            self.metrics.http_limit_reached_total.with_label_values(&["rate"]).inc();
            return pages::error(StatusCode::TOO_MANY_REQUESTS, "Too Many Requests");
        }
        let Ok(settings) = guard.file.current() else {
            return pages::error(StatusCode::INTERNAL_SERVER_ERROR, "Internal Server Error");
        };

        // Kubernetes sends no password, and would restart the program again and again.
        let page = self.routes.page(request.method(), request.uri().path());
        let is_open = !settings.probes_need_login && page.is_some_and(|(page, _)| is_probe(page));
        let needs_login = !settings.users.is_empty() && !is_open;
        let admitted = !needs_login || guard.passwords.admit(&settings.users, request.headers()).await;

        let login = if needs_login { auth::name(request.headers()) } else { None };
        let role = match &login {
            Some(name) if settings.read_only.contains(name) => Role::ReadOnly,
            Some(name) if settings.send_only.contains(name) => Role::SendOnly,
            _ => Role::Full,
        };

        if guard.has_tls {
            request.extensions_mut().insert(OverTls);
        }
        let mut answer = if admitted { self.authorized(request, (login, role)).await } else { unauthorized() };
        headers::add_configured(answer.headers_mut(), &settings.headers);
        answer
    }

    fn is_warning_due(&self, key: (&'static str, bool)) -> bool {
        let now = self.clock.monotonic();
        let mut warned = self.warned_at.lock();
        let is_due = warned.get(&key).is_none_or(|at| now >= *at + WARNING_INTERVAL);
        if is_due {
            warned.insert(key, now);
        }
        is_due
    }

    /// Identifies the user of `request`, and handles it only if that user has the required permission.
    async fn authorized<B>(&self, mut request: Request<B>, login: (Option<String>, Role)) -> Answer
    where
        B: HttpBody<Data = Bytes>,
    {
        let from = request.extensions().get::<RemoteAddress>().map(|remote| remote.0);
        let mut visitor = match Visitor::of(&self.access, login, from, request.headers()) {
            Ok(visitor) => visitor,
            Err(text) => return pages::error(StatusCode::BAD_REQUEST, &text),
        };

        let method = request.method();
        let path = request.uri().path();
        let need = self.routes.need(method, path);
        if self.api.shadow.is_some() {
            if matches!(need, Need::Read | Need::Scrape) {
                visitor.user.rights = Rights::NONE;
            } else if !matches!(self.routes.target(method, path), Target::Page(Page::Reload, _)) {
                return api::forbidden("This is a shadow, which only reads. Send this to its Alertmanager.");
            }
        }

        if let Err(text) = visitor.may(need) {
            return self.forbidden(method, path, need, visitor.role, &text);
        }

        request.extensions_mut().insert(visitor);
        self.limited(request).await
    }

    /// Builds the 403 response with the message `text`. Two kinds of refused requests are also logged, at a limited
    /// rate: posts of alerts, and requests that a trusted proxy forwarded without a user name.
    fn forbidden(&self, method: &Method, path: &str, need: Need, role: Role, text: &str) -> Answer {
        let is_unnamed = matches!(role, Role::Unnamed | Role::UnnamedSender);
        if need == Need::PostAlerts && path.trim_end_matches('/').ends_with("/alerts") {
            self.note_turned_away(text);
        } else if is_unnamed && self.is_warning_due(("unnamed", false)) {
            tracing::warn!(path, %method, "refused a change that a trusted proxy passed on without --web.user-header");
        }

        match self.routes.target(method, path) {
            // Clients of the API decode its errors as JSON.
            Target::Api(_) if is_unnamed || role == Role::Full => api::forbidden(text),
            _ => pages::error(StatusCode::FORBIDDEN, text),
        }
    }

    /// Records and logs a forbidden post of alerts. Its sender loses all its alerts, and otherwise only the sender's
    /// own log would say so.
    fn note_turned_away(&self, reason: &str) {
        self.metrics.alert_posts_forbidden_timestamp_seconds.set(self.clock.now().timestamp());
        if self.is_warning_due(("turned away", true)) {
            tracing::error!(
                reason,
                "alerts are being turned away: let their sender post directly, or with a login from send_only_users"
            );
        }
    }

    /// Handles `request` within the GET concurrency limit and the request timeout.
    async fn limited<B>(&self, request: Request<B>) -> Answer
    where
        B: HttpBody<Data = Bytes>,
    {
        let page = self.routes.page(request.method(), request.uri().path()).map(|(page, _)| page);
        let permit = match self.permit(request.method(), page) {
            Ok(permit) => permit,
            Err(text) => return pages::error(StatusCode::SERVICE_UNAVAILABLE, &text),
        };

        let routed = pin!(self.routed(request));
        let mut answer = match self.timeout {
            None => routed.await,
            Some(timeout) => tokio::time::timeout(timeout, routed).await.unwrap_or_else(|_| {
                let text = format!("Exceeded configured timeout of {}.\n", format_go_duration(delta(timeout)));
                pages::text(StatusCode::SERVICE_UNAVAILABLE, text)
            }),
        };

        if answer.body().is_generated() {
            answer.body_mut().hold(permit);
        }
        answer
    }

    /// Takes a concurrency permit for a GET request, or returns the error text for the client. Probes and other methods
    /// need no permit and get `None`.
    fn permit(&self, method: &Method, page: Option<Page>) -> Result<Option<GetPermit>, String> {
        if method == Method::GET && !page.is_some_and(is_probe) { self.gets.enter().map(Some) } else { Ok(None) }
    }

    async fn routed<B>(&self, request: Request<B>) -> Answer
    where
        B: HttpBody<Data = Bytes>,
    {
        let started = self.clock.monotonic();
        let method = request.method().clone();
        let uri = request.uri().clone();

        // The handlers' large futures are boxed, because the future of this function is moved several times before it
        // runs.
        match self.routes.target(&method, uri.path()) {
            Target::Api(path) => {
                let answer = Box::pin(self.api.handle(path, uri.path(), request)).await;
                self.observed(api::handler_label(path), &method, started, answer)
            }
            Target::Ui(endpoint) => {
                let visitor = request.extensions().get::<Visitor>().cloned().unwrap_or_default();
                let compress = pages::takes_gzip(request.headers());
                let label = endpoint.label();
                let answer = Box::pin(self.ui.handle(endpoint, request, visitor)).await;
                let answer = if compress { Box::pin(pages::compressed(answer)).await } else { answer };
                self.observed_with_size(label, &method, started, answer)
            }
            Target::Page(page, label) => match self.page(page, label, &method, request.headers(), started) {
                Some(answer) => answer,
                None => {
                    if let Some(user) = request.extensions().get::<Visitor>().and_then(Visitor::name) {
                        tracing::info!(user, "Reload requested");
                    }
                    let answer = Box::pin(self.reload()).await;
                    self.observed_with_size(label, &method, started, answer)
                }
            },
            Target::Moved(path) => pages::redirect(StatusCode::MOVED_PERMANENTLY, &method, &path, uri.query()),
            Target::Near(path) => {
                let status =
                    if method == Method::GET { StatusCode::MOVED_PERMANENTLY } else { StatusCode::TEMPORARY_REDIRECT };
                pages::redirect(status, &method, &path, uri.query())
            }
            Target::Prefix(path) => pages::redirect(StatusCode::FOUND, &method, &path, None),
            Target::Methods(allowed) => pages::methods(&method, &allowed),
            Target::NotFound => pages::not_found(),
            Target::Malformed => pages::text(StatusCode::BAD_REQUEST, "400 Bad Request"),
        }
    }

    /// Serves a page outside the API and the web UI, such as `/metrics` or a health probe. Returns `None` for a
    /// permitted `/-/reload`, which the caller must carry out asynchronously.
    fn page(
        &self,
        page: Page,
        label: &'static str,
        method: &Method,
        headers: &HeaderMap,
        started: Instant,
    ) -> Option<Answer> {
        let answer = match page {
            Page::Favicon => pages::favicon(),
            Page::Metrics => {
                self.metrics.promhttp_requests_in_flight.inc();
                let answer = pages::metrics(&self.metrics, headers);
                self.metrics.promhttp_requests_in_flight.dec();
                answer
            }
            Page::Healthy | Page::Ready if self.api.dispatcher.is_stalled() => pages::error(
                StatusCode::SERVICE_UNAVAILABLE,
                "Flushes have stopped: this node sends no notifications. Restart it.",
            ),
            Page::Healthy | Page::Ready => pages::ok(method),
            Page::V1Gone => {
                self.log_v1(method, label);
                pages::v1_gone()
            }
            Page::Reload if cors::is_cross_origin(headers) => {
                pages::error(StatusCode::FORBIDDEN, "Pages of other origins may not reload the configuration.")
            }
            Page::Reload => return None,
        };

        Some(self.observed_with_size(label, method, started, answer))
    }

    /// Logs a request to the removed API v1, at most once a minute for each route. A sender that posts there loses all
    /// its alerts, and often does not report it.
    fn log_v1(&self, method: &Method, label: &'static str) {
        if self.is_warning_due((label, method == Method::POST)) {
            tracing::warn!(path = format!("/api/v1{label}"), %method,
                "v1 API received a request on a removed endpoint: let the client use /api/v2");
        }
    }

    /// Asks for a reload and waits for its result.
    async fn reload(&self) -> Answer {
        let (request, result) = oneshot::channel();
        let result = match self.reload.send(request).await {
            Ok(()) => result.await.ok(),
            Err(_) => None,
        };

        match result {
            Some(Ok(())) => pages::empty_ok(),
            Some(Err(why)) => {
                pages::error(StatusCode::INTERNAL_SERVER_ERROR, &format!("failed to reload config: {why}"))
            }
            None => {
                pages::error(StatusCode::SERVICE_UNAVAILABLE, "failed to reload config: the server is shutting down")
            }
        }
    }

    /// Records the response size and the request duration in the metrics.
    fn observed_with_size(&self, label: &'static str, method: &Method, started: Instant, answer: Answer) -> Answer {
        let size = answer.body().known_len().unwrap_or_default();
        let sizes = self.metrics.http_response_size_bytes.with_label_values(&[label, method_label(method)]);
        sizes.observe(size as f64);
        self.observed(label, method, started, answer)
    }

    /// Arranges for the request's duration to be recorded in the metrics. For a body that is generated in chunks, the
    /// duration ends only when the last chunk has been sent.
    fn observed(&self, handler: &'static str, method: &Method, started: Instant, mut answer: Answer) -> Answer {
        let status = answer.status();
        let labels = [handler, method_label(method), status.as_str()];
        let duration = self.metrics.http_request_duration_seconds.with_label_values(&labels);

        let clock = self.clock.clone();
        let done = OnDrop(move || duration.observe(clock.monotonic().saturating_duration_since(started).as_secs_f64()));
        if answer.body().is_generated() {
            answer.body_mut().hold(done);
        }
        answer
    }
}

/// Returns whether `page` is a health or readiness probe. Probes need no concurrency permit, and by default no login.
fn is_probe(page: Page) -> bool {
    matches!(page, Page::Healthy | Page::Ready)
}

/// Calls a function when it is dropped.
struct OnDrop<F: Fn()>(F);

impl<F: Fn()> Drop for OnDrop<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}

/// Returns the value of the metric label `method`. Unknown methods share one value, so that clients cannot create
/// series.
pub(super) fn method_label(method: &Method) -> &'static str {
    match *method {
        Method::GET => "get",
        Method::POST => "post",
        Method::PUT => "put",
        Method::DELETE => "delete",
        Method::HEAD => "head",
        Method::OPTIONS => "options",
        Method::PATCH => "patch",
        Method::CONNECT => "connect",
        Method::TRACE => "trace",
        _ => "unknown",
    }
}

/// Removes the body from a response to HEAD, and keeps its `Content-Length`. Over HTTP/2 hyper would send the body,
/// which is a protocol error.
fn remove_body(answer: &mut Answer) {
    if let Some(length) = answer.body().known_len().filter(|length| *length > 0) {
        answer.headers_mut().insert(header::CONTENT_LENGTH, length.into());
    }
    *answer.body_mut() = Body::empty();
}

fn unauthorized() -> Answer {
    let mut answer = pages::error(StatusCode::UNAUTHORIZED, "Unauthorized");
    answer.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Basic"));
    answer
}

/// The opened web configuration file, and the settings that it had when the server started.
pub(super) type OpenFile = (Arc<WebFile>, Arc<Settings>);

/// Opens and checks the web configuration file.
pub(super) fn open_file(path: Option<&PathBuf>) -> Result<Option<OpenFile>, WebFileError> {
    let Some(path) = path else { return Ok(None) };
    let file = Arc::new(WebFile::new(path.clone()));
    let settings = file.current()?;
    Ok(Some((file, settings)))
}
