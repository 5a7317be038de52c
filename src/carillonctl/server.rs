//! The client for Alertmanager's API v2 that commands use.
//!
//! Every command has one time limit, `--timeout`, which starts when the [`Server`] is created. Errors name the request
//! and the answer; passwords in URLs are never shown.

use std::{collections::BTreeMap, fmt::Write as _, net::IpAddr, path::Path, time::Duration};

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, header};
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use tokio::time::Instant;
use url::{Url, form_urlencoded};

use super::{
    args::Globals,
    error::{CtlError, ServerError},
    model::{Alert, Item, Silence, Status, TestReport},
    output::json_text,
};
use crate::{
    app::BUILD,
    base::{clock::Clock, random::Random, text::prefix},
    config,
    net::{
        http_client::{Client, ClientOptions, DialMetrics, ProxyEnvironment, Request, Response},
        settings::HttpConfig,
    },
};

/// The maximum size of a response in bytes. It is larger than any useful list of alerts or silences.
const ANSWER_BYTES_MAX: usize = 1 << 30;
/// The maximum size in bytes of a response that is fetched only to give the user a hint, such as the label that was
/// probably meant.
const HINT_BYTES_MAX: usize = 2 << 20;
/// The total time limit for the requests that are made only to give the user a hint.
const HINT_TIME: Duration = Duration::from_secs(2);
/// The maximum number of bytes of an error response's body that are shown.
const SHOWN_BYTES_MAX: usize = 2000;

/// An operation of the API, with the path and the name that amtool's error messages use for it.
struct Operation {
    method: Method,
    path: &'static str,
    name: &'static str,
    /// The error statuses that amtool knows for this API operation, so that its messages can be reproduced: the HTTP
    /// code, amtool's name for it, and whether amtool prints the body.
    known: &'static [(u16, &'static str, bool)],
}

const BAD: (u16, &str, bool) = (400, "BadRequest", true);
const BROKEN: (u16, &str, bool) = (500, "InternalServerError", true);

const GET_STATUS: Operation = Operation { method: Method::GET, path: "/status", name: "getStatus", known: &[] };
const GET_ALERTS: Operation =
    Operation { method: Method::GET, path: "/alerts", name: "getAlerts", known: &[BAD, BROKEN] };
const POST_ALERTS: Operation =
    Operation { method: Method::POST, path: "/alerts", name: "postAlerts", known: &[BAD, BROKEN] };
const GET_SILENCES: Operation =
    Operation { method: Method::GET, path: "/silences", name: "getSilences", known: &[BAD, BROKEN] };
const POST_SILENCES: Operation = Operation {
    method: Method::POST,
    path: "/silences",
    name: "postSilences",
    known: &[BAD, (404, "NotFound", true), BROKEN],
};
const GET_SILENCE: Operation = Operation {
    method: Method::GET,
    path: "/silence/{silenceID}",
    name: "getSilence",
    known: &[(404, "NotFound", false), BROKEN],
};
const DELETE_SILENCE: Operation = Operation {
    method: Method::DELETE,
    path: "/silence/{silenceID}",
    name: "deleteSilence",
    known: &[(404, "NotFound", false), BROKEN],
};

const TEST_RECEIVER: Operation = Operation {
    method: Method::POST,
    path: "/carillon/receivers/{name}/test",
    name: "testReceiver",
    known: &[BAD, (403, "Forbidden", true), (404, "NotFound", true), BROKEN],
};

/// A query parameter: its name and its value.
pub type QueryParam = (&'static str, String);

/// The filter parameters of a request for alerts.
#[derive(Clone, Debug, Default)]
pub struct AlertFilter {
    pub active: bool,
    pub inhibited: bool,
    pub silenced: bool,
    pub unprocessed: bool,
    pub receiver: String,
    pub matchers: Vec<String>,
}

impl AlertFilter {
    /// Returns a filter for all alerts, including silenced and inhibited ones.
    pub fn all() -> Self {
        AlertFilter { active: true, inhibited: true, silenced: true, unprocessed: true, ..AlertFilter::default() }
    }
}

/// An HTTP client for one server. All its requests share one deadline.
#[derive(Clone)]
pub struct Server {
    /// The server's URL, without a trailing slash.
    base: String,
    /// `base` with the password masked, for messages.
    shown: String,
    client: Client,
    clock: Clock,
    deadline: Instant,
    answer_bytes_max: usize,
    verbose: bool,
    may_have_login: bool,
}

impl Server {
    /// Creates a client for `url`.
    ///
    /// # Errors
    /// The URL or the HTTP configuration is invalid.
    pub fn at(url: &str, globals: &Globals) -> Result<Self, CtlError> {
        Server::named(url, "", globals)
    }

    /// Creates a client that connects to `address` instead of the host in `url`. The server's certificate must still be
    /// valid for that host.
    ///
    /// # Errors
    /// See [`Server::at`].
    pub fn at_address(url: &str, address: IpAddr, globals: &Globals) -> Result<Self, CtlError> {
        let Ok(mut parsed) = Url::parse(url) else { return Server::at(url, globals) };
        let host = parsed.host_str().unwrap_or_default().to_owned();

        // This fails only for a URL without a host, which `named` then rejects.
        let _ = parsed.set_ip_host(address);
        Server::named(parsed.as_str(), host.trim_end_matches('.'), globals)
    }

    /// Creates a client for `url`. `server_name` is the name expected in the server's certificate, unless it is empty
    /// or `tls_config` sets one.
    fn named(url: &str, server_name: &str, globals: &Globals) -> Result<Self, CtlError> {
        let (base, shown) = base_of(url, globals.http_config_file.is_some())?;
        let clock = Clock::system();
        let client = client(globals.http_config_file.as_deref(), server_name, &clock)?;
        let deadline = clock.monotonic() + globals.timeout;
        let has_user = Url::parse(&base).is_ok_and(|url| !url.username().is_empty());
        Ok(Server {
            may_have_login: has_user || globals.http_config_file.is_some(),
            base,
            shown,
            client,
            clock,
            deadline,
            answer_bytes_max: ANSWER_BYTES_MAX,
            verbose: globals.verbose,
        })
    }

    /// Returns this client with tight limits on time and response size. It is for optional requests that only serve a
    /// hint to the user, and must not keep them waiting.
    pub fn for_hints(self) -> Self {
        Server { answer_bytes_max: HINT_BYTES_MAX, ..self.within(HINT_TIME) }
    }

    /// Returns a client whose requests also end after `limit` from now.
    pub fn within(&self, limit: Duration) -> Self {
        Server { deadline: self.deadline.min(self.clock.monotonic() + limit), ..self.clone() }
    }

    /// Sets the deadline that all requests of this client share to `limit` from now. Long-running commands call this
    /// before each batch of requests.
    pub fn reset_deadline(&mut self, limit: Duration) {
        self.deadline = self.clock.monotonic() + limit;
    }

    /// Returns the server's URL with the password masked, for messages.
    pub fn shown(&self) -> &str {
        &self.shown
    }

    /// Whether the URL has a user name, or `--http.config.file` is set.
    pub fn may_have_login(&self) -> bool {
        self.may_have_login
    }

    /// Fetches the server's status, which includes its version, cluster and configuration.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn status(&self) -> Result<Item<Status>, ServerError> {
        self.get(&GET_STATUS, GET_STATUS.path, &[]).await
    }

    /// Fetches the alerts that match `filter`.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn alerts(&self, filter: &AlertFilter) -> Result<Vec<Item<Alert>>, ServerError> {
        let mut query = vec![("active", filter.active.to_string())];
        query.extend(filter.matchers.iter().map(|matcher| ("filter", matcher.clone())));
        query.push(("inhibited", filter.inhibited.to_string()));
        if !filter.receiver.is_empty() {
            query.push(("receiver", filter.receiver.clone()));
        }
        query.push(("silenced", filter.silenced.to_string()));
        query.push(("unprocessed", filter.unprocessed.to_string()));

        self.list(&GET_ALERTS, &query).await
    }

    /// Posts `body`, a JSON array of alerts.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn post_alerts(&self, body: &serde_json::Value) -> Result<(), ServerError> {
        self.call(&POST_ALERTS, POST_ALERTS.path, &[], Some(body)).await.map(drop)
    }

    /// Fetches the silences that have all of `matchers`.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn silences(&self, matchers: &[String]) -> Result<Vec<Item<Silence>>, ServerError> {
        let query: Vec<QueryParam> = matchers.iter().map(|matcher| ("filter", matcher.clone())).collect();
        self.list(&GET_SILENCES, &query).await
    }

    /// Fetches the silence with this `id`.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn silence(&self, id: &str) -> Result<Item<Silence>, ServerError> {
        self.get(&GET_SILENCE, &path_of(id), &[]).await
    }

    /// Fetches `/metrics`, and returns the value of each series. A key is the metric's name followed by its labels, if
    /// any.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn metrics(&self) -> Result<BTreeMap<String, String>, ServerError> {
        let url = format!("{}/metrics", self.base);
        let shown = format!("{}/metrics", self.shown);
        let response = self.send(&Method::GET, url, &shown, None).await?;

        let text = String::from_utf8_lossy(&response.body);
        let series = text.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.rsplit_once(' '));
        Ok(series.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// Sends a GET for `path` below the server's URL, and returns the response whatever its status.
    ///
    /// # Errors
    /// No response arrives, or its body is incomplete.
    pub async fn fetch(&self, path: &str, query: &[QueryParam]) -> Result<Response, ServerError> {
        let pairs = form_urlencoded::Serializer::new(String::new()).extend_pairs(query).finish();
        let shown = format!("{}{path}", self.shown);

        let response = self.send(&Method::GET, format!("{}{path}?{pairs}", self.base), &shown, None).await?;
        if response.body_complete {
            Ok(response)
        } else {
            Err(ServerError::BrokeOff { method: Method::GET, url: shown })
        }
    }

    /// Fetches the body at `path`, an endpoint that only Carillon has. The error for a 404 says that the server may be
    /// an Alertmanager.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn fetch_text(&self, path: &str, query: &[QueryParam]) -> Result<String, ServerError> {
        let response = self.fetch(path, query).await?;
        let status = response.status;
        let text = String::from_utf8_lossy(&response.body);

        let what = match status {
            200 => return Ok(text.into_owned()),
            404 => "the server does not have this: it is an Alertmanager or an older Carillon, or has no such record"
                .to_owned(),
            _ => prefix(payload(&text).trim(), SHOWN_BYTES_MAX).to_owned(),
        };
        Err(ServerError::Refused { what, asked: format!("GET {}{path}", self.shown), status, body: String::new() })
    }

    /// Has the server send a test notification, and returns the result.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn test_receiver(&self, name: &str, body: &serde_json::Value) -> Result<Item<TestReport>, ServerError> {
        let path = format!("/carillon/receivers/{}/test", escaped(name));
        let answer = self.call(&TEST_RECEIVER, &path, &[], Some(body)).await?;

        let read = serde_json::from_slice::<Box<RawValue>>(&answer).and_then(Item::read);
        read.map_err(|why| self.unreadable(&TEST_RECEIVER, &path, &[], why))
    }

    /// Adds or changes a silence, and returns its id.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn post_silence(&self, body: &serde_json::Value) -> Result<String, ServerError> {
        #[derive(serde::Deserialize)]
        struct Posted {
            #[serde(rename = "silenceID")]
            id: String,
        }

        let answer = self.call(&POST_SILENCES, POST_SILENCES.path, &[], Some(body)).await?;
        let unreadable = |why| self.unreadable(&POST_SILENCES, POST_SILENCES.path, &[], why);
        serde_json::from_slice::<Posted>(&answer).map(|posted| posted.id).map_err(unreadable)
    }

    /// Expires the silence with this `id`.
    ///
    /// # Errors
    /// See [`ServerError`].
    pub async fn expire(&self, id: &str) -> Result<(), ServerError> {
        self.call(&DELETE_SILENCE, &path_of(id), &[], None).await.map(drop)
    }

    async fn list<T: DeserializeOwned>(
        &self,
        operation: &Operation,
        query: &[QueryParam],
    ) -> Result<Vec<Item<T>>, ServerError> {
        let answer = self.call(operation, operation.path, query, None).await?;
        let read = serde_json::from_slice::<Vec<Box<RawValue>>>(&answer)
            .and_then(|items| items.into_iter().map(Item::read).collect());
        read.map_err(|why| self.unreadable(operation, operation.path, query, why))
    }

    async fn get<T: DeserializeOwned>(
        &self,
        operation: &Operation,
        path: &str,
        query: &[QueryParam],
    ) -> Result<Item<T>, ServerError> {
        let answer = self.call(operation, path, query, None).await?;
        let read = serde_json::from_slice::<Box<RawValue>>(&answer).and_then(Item::read);
        read.map_err(|why| self.unreadable(operation, path, query, why))
    }

    fn unreadable(
        &self,
        operation: &Operation,
        path: &str,
        query: &[QueryParam],
        why: serde_json::Error,
    ) -> ServerError {
        ServerError::Unreadable { method: operation.method.clone(), url: self.url(path, query).1, why }
    }

    /// Returns the URL of `path` in API v2 twice: for the request, and with the password masked for messages.
    fn url(&self, path: &str, query: &[QueryParam]) -> (String, String) {
        let mut rest = format!("/api/v2{path}");
        if !query.is_empty() {
            let pairs = form_urlencoded::Serializer::new(String::new()).extend_pairs(query).finish();
            let _ = write!(rest, "?{pairs}");
        }
        (format!("{}{rest}", self.base), format!("{}{rest}", self.shown))
    }

    async fn call(
        &self,
        operation: &Operation,
        path: &str,
        query: &[QueryParam],
        body: Option<&serde_json::Value>,
    ) -> Result<Bytes, ServerError> {
        let (url, shown) = self.url(path, query);
        let response = self.send(&operation.method, url, &shown, body).await?;

        if response.status != 200 {
            return Err(refused(operation, &shown, &response));
        }
        if !response.body_complete {
            return Err(ServerError::BrokeOff { method: operation.method.clone(), url: shown });
        }
        Ok(response.body)
    }

    /// Sends one request. A response with any status is `Ok`.
    async fn send(
        &self,
        method: &Method,
        url: String,
        shown: &str,
        body: Option<&serde_json::Value>,
    ) -> Result<Response, ServerError> {
        let mut headers = HeaderMap::new();
        headers.insert(header::ACCEPT, HeaderValue::from_static("application/json"));
        if body.is_some() {
            headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        }
        let body = body.map(ToString::to_string);

        let left = self.deadline.saturating_duration_since(self.clock.monotonic());
        let request = Request {
            method: method.clone(),
            url,
            headers,
            body: body.unwrap_or_default().into(),
            timeout: Some(left),
            body_wanted: true,
        };
        let answer = self.client.fetch(request, self.answer_bytes_max).await;

        if self.verbose {
            let outcome =
                answer.as_ref().map_or_else(|error| error.message.clone(), |answer| answer.status.to_string());
            super::terminal::print_to_stderr(&format!("{method} {shown}: {outcome}"));
        }

        answer.map_err(|error| {
            let method = match *method {
                Method::POST => "Post",
                Method::DELETE => "Delete",
                _ => "Get",
            };
            ServerError::NoAnswer { method, url: shown.to_owned(), why: error.reason }
        })
    }

    /// Warns if the server's major or minor version differs from this program's. A failed request is ignored, because
    /// the command's own request will report the failure.
    pub async fn compare_versions(&self) {
        let Ok(status) = self.status().await else { return };
        let theirs = status.value.version.version;

        let of_release = |version: &str| {
            let mut parts = version.split('.');
            Some((parts.next()?.to_owned(), parts.next()?.to_owned()))
        };
        if of_release(&theirs) != of_release(BUILD.version) {
            super::terminal::print_to_stderr(&format!(
                "Warning: amtool version ({}) and alertmanager version ({theirs}) are different.",
                BUILD.version
            ));
        }
    }
}

fn path_of(id: &str) -> String {
    format!("/silence/{}", escaped(id))
}

fn escaped(part: &str) -> String {
    let escaped = percent_encoding::utf8_percent_encode(part, percent_encoding::NON_ALPHANUMERIC).to_string();
    escaped.replace("%2D", "-")
}

/// Validates the server URL `text`, and returns it twice: for requests, and with the password masked for messages.
fn base_of(text: &str, has_http_config: bool) -> Result<(String, String), CtlError> {
    // There may be a password before an @, even in an invalid URL.
    let shown = text.rsplit_once('@').map_or_else(|| text.to_owned(), |(_, host)| format!("***@{host}"));
    let wrong = |why| CtlError::Url { url: shown.clone(), why };

    let mut url = match Url::parse(text) {
        Ok(url) => url,
        Err(url::ParseError::RelativeUrlWithoutBase) => return Err(wrong("there is no http:// or https://")),
        Err(_) => return Err(wrong("it cannot be read")),
    };

    if !matches!(url.scheme(), "http" | "https") {
        return Err(wrong("it does not start with http:// or https://"));
    }
    if has_http_config && !url.username().is_empty() {
        return Err(CtlError::TwoCredentials);
    }

    url.set_query(None);
    url.set_fragment(None);
    let base = url.as_str().trim_end_matches('/').to_owned();

    if url.password().is_some() {
        // Fails only for URLs without a host.
        let _ = url.set_password(Some("***"));
    }
    Ok((base, url.as_str().trim_end_matches('/').to_owned()))
}

/// Loads the HTTP client settings from `file`. Without a file, the proxy environment variables apply, as in amtool. A
/// file has to enable them with `proxy_from_environment`.
fn http_config(file: Option<&Path>) -> Result<HttpConfig, CtlError> {
    if let Some(file) = file {
        return Ok(config::load_http_config(file)?);
    }

    let mut http = config::default_http_config();
    http.proxy.from_environment = true;
    Ok(http)
}

fn client(file: Option<&Path>, server_name: &str, clock: &Clock) -> Result<Client, CtlError> {
    let mut http = http_config(file)?;
    if http.tls.server_name.is_empty() {
        server_name.clone_into(&mut http.tls.server_name);
    }

    let cannot = |why: &dyn std::fmt::Display| CtlError::Http(why.to_string());
    let options = ClientOptions {
        user_agent: concat!("carillonctl/", env!("CARGO_PKG_VERSION")).to_owned(),
        clock: clock.clone(),
        random: Random::system(),
        dials: DialMetrics::unregistered().map_err(|error| cannot(&error))?,
        proxy_environment: ProxyEnvironment::from_process(),
        idle_places: None,
        dry_run: None,
    };

    Client::new(&http, "carillonctl", &options).map_err(|error| match file {
        Some(file) => cannot(&format!("{}: {error}", file.display())),
        None => cannot(&error),
    })
}

/// Builds the error for a response with an error status: amtool's message, then a line with the request and the
/// response.
fn refused(operation: &Operation, url: &str, response: &Response) -> ServerError {
    let Operation { method, path, name, known } = operation;
    let status = response.status;
    let text = String::from_utf8_lossy(&response.body);
    let shown = |body: &str| {
        let body = body.trim();
        if body.is_empty() { String::new() } else { format!(": {}", prefix(body, SHOWN_BYTES_MAX)) }
    };

    let (what, body) = match known.iter().find(|(code, ..)| *code == status) {
        Some((_, meaning, true)) => {
            let payload = payload(&text);
            let shown = json_text(prefix(&payload, SHOWN_BYTES_MAX));
            (format!("[{method} {path}][{status}] {name}{meaning} {shown}"), String::new())
        }
        Some((_, meaning, false)) => (format!("[{method} {path}][{status}] {name}{meaning}"), shown(&text)),
        None => (format!("[{method} {path}] {name} (status {status}): {{}}"), shown(&text)),
    };

    ServerError::Refused { what, asked: format!("{method} {url}"), status, body }
}

/// Extracts the message from the body of an error response: a JSON string, the `message` of an object, or else all of
/// `text`.
fn payload(text: &str) -> String {
    match serde_json::from_str::<serde_json::Value>(text) {
        Ok(serde_json::Value::String(text)) => text,
        Ok(value) => value.get("message").and_then(serde_json::Value::as_str).unwrap_or(text).to_owned(),
        Err(_) => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_of_a_url_is_a_prefix_and_passwords_are_hidden() {
        let base = |text: &str| base_of(text, false).map_err(|error| error.to_string());
        assert_eq!(base("http://h:1/a/").unwrap(), ("http://h:1/a".to_owned(), "http://h:1/a".to_owned()));
        assert_eq!(base("http://u:p@h").unwrap(), ("http://u:p@h".to_owned(), "http://u:***@h".to_owned()));

        for wrong in ["localhost:9093", "127.0.0.1:9093", ":x", "ftp://h"] {
            assert!(base(wrong).unwrap_err().contains("http://"), "{wrong}");
        }
        assert!(matches!(base_of("http://u:p@h", true), Err(CtlError::TwoCredentials)));
    }

    #[test]
    fn errors_have_amtools_text_with_url_and_body() {
        let answer = |status, body: &'static str| Response {
            status,
            headers: HeaderMap::new(),
            body: Bytes::from_static(body.as_bytes()),
            body_complete: true,
            sent_secrets: Vec::new(),
            lost_at: None,
        };
        let text =
            |operation: &Operation, status, body| refused(operation, "http://h/x", &answer(status, body)).to_string();

        assert_eq!(
            text(&POST_ALERTS, 400, "\"at least <one>\"\n"),
            "[POST /alerts][400] postAlertsBadRequest \"at least \\u003cone\\u003e\"\nPOST http://h/x answered 400"
        );
        assert_eq!(
            text(&DELETE_SILENCE, 404, ""),
            "[DELETE /silence/{silenceID}][404] deleteSilenceNotFound\nDELETE http://h/x answered 404"
        );
        assert_eq!(
            text(&GET_ALERTS, 404, "404 page not found\n"),
            "[GET /alerts] getAlerts (status 404): {}\nGET http://h/x answered 404: 404 page not found"
        );
    }

    #[test]
    fn ids_are_escaped() {
        assert_eq!(path_of("a-b"), "/silence/a-b");
        assert_eq!(path_of("a/../b?"), "/silence/a%2F%2E%2E%2Fb%3F");
    }

    #[test]
    fn a_file_decides_whether_the_proxy_variables_count() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (text, expected) in [("follow_redirects: true", false), ("proxy_from_environment: true", true)] {
            std::fs::write(&file, text).unwrap();
            assert_eq!(http_config(Some(file.path())).unwrap().proxy.from_environment, expected);
        }
    }
}
