//! `OAuth2` tokens: client credentials (RFC 6749 4.4) and JWT bearer (RFC 7523), fetched when needed and kept until
//! shortly before they expire (tests/alertmanager/http-client.md).
//!
//! A token server wants the client's secret either in a Basic header or in the form. The header is tried first, and
//! what worked is remembered. Only one request at a time fetches a token, and the others wait for it.

mod jwt;

use std::{fmt, time::Duration};

use base64::{Engine, engine::general_purpose::STANDARD};
use http::{
    HeaderMap, HeaderValue, Method,
    header::{AUTHORIZATION, CONTENT_TYPE},
};
use tokio::{sync::Mutex, time::Instant};
use url::form_urlencoded;

use super::{
    Client, ClientOptions, Request, Response,
    auth::sensitive,
    error::{ErrorKind, Failure, HttpConfigError},
    secret::{read_secret, read_signing_key},
};
use crate::{
    go::url::query_escape,
    net::settings::{HttpConfig, OAuth2, OAuth2Jwt},
};

/// The time before its expiry at which a token is replaced.
const EXPIRY_MARGIN: Duration = Duration::from_secs(10);
/// The maximum number of bytes of a token server's response that an error quotes.
const ERROR_BYTES_MAX: usize = 300;

pub(crate) struct TokenSource {
    config: OAuth2,
    client: Client,
    options: ClientOptions,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    token: Option<Token>,
    /// Whether the token server wants the client secret in a Basic `Authorization` header rather than in the form body.
    /// `None` until a token request has succeeded.
    secret_in_header: Option<bool>,
}

struct Token {
    header: HeaderValue,
    /// The client secret or signing key with which the cached access token was fetched. The token is discarded when
    /// that secret changes.
    secret: String,
    valid_until: Option<Instant>,
}

impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenSource").finish_non_exhaustive()
    }
}

impl TokenSource {
    /// Creates a token source for `config`. `name` is the `dialer_name` label of its connection metrics.
    ///
    /// # Errors
    /// The TLS or proxy settings cannot be used.
    pub(crate) fn new(config: &OAuth2, name: &'static str, options: &ClientOptions) -> Result<Self, HttpConfigError> {
        let transport = HttpConfig {
            basic_auth: None,
            authorization: None,
            oauth2: None,
            tls: config.tls.clone(),
            follow_redirects: true,
            enable_http2: false,
            proxy: config.proxy.clone(),
            headers: Vec::new(),
            has_secret_ref: false,
        };
        let client = Client::new(&transport, name, options)?;
        Ok(TokenSource { config: config.clone(), client, options: options.clone(), state: Mutex::default() })
    }

    /// Returns the access token without its type, for protocols other than HTTP.
    ///
    /// # Errors
    /// The token request failed. The text contains no secret.
    pub(crate) async fn token(&self) -> Result<String, String> {
        let header = self.header().await.map_err(|failure| failure.text)?;
        let text = str::from_utf8(header.as_bytes()).unwrap_or_default();
        Ok(text.split_once(' ').map_or(text, |(_, token)| token).to_owned())
    }

    /// Returns the value of the `Authorization` header, such as `Bearer TOKEN`. Fetches a new access token unless the
    /// cached one is still valid.
    pub(super) async fn header(&self) -> Result<HeaderValue, Failure> {
        let secret = self.secret().await?;
        let mut state = self.state.lock().await;
        let now = self.options.clock.monotonic();
        if let Some(token) = &state.token
            && token.secret == secret
            && token.valid_until.is_none_or(|end| now < end)
        {
            return Ok(token.header.clone());
        }

        let token = match &self.config.jwt {
            Some(jwt) => self.fetch(self.jwt_form(jwt, &secret)?, &secret, false).await?,
            None => self.fetch_with_secret(&mut state, &secret).await?,
        };
        let header = token.header.clone();
        state.token = Some(token);
        Ok(header)
    }

    /// Discards the cached token.
    pub(crate) async fn forget(&self) {
        self.state.lock().await.token = None;
    }

    /// Reads the client's secret, or for the JWT grant the key that signs the assertions.
    async fn secret(&self) -> Result<String, Failure> {
        let (source, what) = match &self.config.jwt {
            Some(jwt) => (jwt.key.as_ref(), "oauth2 client certificate key"),
            None => (self.config.client_secret.as_ref(), "oauth2 client secret"),
        };
        let Some(source) = source else { return Ok(String::new()) };

        let unreadable = |error| Failure::new(ErrorKind::Secret, format!("unable to read {what}: {error}"));
        let read = if self.config.jwt.is_some() { read_signing_key(source).await } else { read_secret(source).await };
        read.map_err(unreadable)
    }

    async fn fetch_with_secret(&self, state: &mut State, secret: &str) -> Result<Token, Failure> {
        let in_header = state.secret_in_header.unwrap_or(true);
        let outcome = self.fetch(self.credentials_form(secret, in_header)?, secret, in_header).await;
        let (outcome, in_header) = match (outcome, state.secret_in_header) {
            (Err(failure), None) if failure.kind == ErrorKind::Token => {
                (self.fetch(self.credentials_form(secret, false)?, secret, false).await, false)
            }
            (outcome, _) => (outcome, in_header),
        };

        if outcome.is_ok() {
            state.secret_in_header = Some(in_header);
        }
        outcome
    }

    fn credentials_form(&self, secret: &str, secret_in_header: bool) -> Result<String, Failure> {
        let grant_type = self.config.endpoint_params.get("grant_type").map_or("client_credentials", String::as_str);
        let mut fields = vec![("grant_type", grant_type.to_owned())];
        if !self.config.scopes.is_empty() {
            fields.push(("scope", self.config.scopes.join(" ")));
        }

        for (name, value) in &self.config.endpoint_params {
            match name.as_str() {
                "grant_type" => {}
                "scope" if !self.config.scopes.is_empty() => {
                    return Err(token_failure("oauth2: cannot overwrite parameter \"scope\""));
                }
                name => fields.push((name, value.clone())),
            }
        }

        if !secret_in_header {
            fields.push(("client_id", self.config.client_id.clone()));
            if !secret.is_empty() {
                fields.push(("client_secret", secret.to_owned()));
            }
        }

        fields.sort_by_key(|(name, _)| *name);
        let pairs = fields.iter().map(|(name, value)| format!("{}={}", query_escape(name), query_escape(value)));
        Ok(pairs.collect::<Vec<_>>().join("&"))
    }

    fn jwt_form(&self, jwt: &OAuth2Jwt, key: &str) -> Result<String, Failure> {
        let assertion = jwt::assertion(&self.config, jwt, key, &self.options.clock, &self.options.random);
        let assertion = assertion.map_err(|why| token_failure(format!("oauth2: cannot sign assertion: {why}")))?;

        Ok(form_urlencoded::Serializer::new(String::new())
            .append_pair("assertion", &assertion)
            .append_pair("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer")
            .finish())
    }

    /// Posts `form` to the token server and parses the token. An `error` field without a token counts as a refusal,
    /// because some servers refuse with status 200.
    async fn fetch(&self, form: String, secret: &str, secret_in_header: bool) -> Result<Token, Failure> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        if secret_in_header {
            headers.insert(AUTHORIZATION, self.basic_header(secret)?);
        }
        let request = Request {
            method: Method::POST,
            url: self.config.token_url.clone(),
            headers,
            body: form.into(),
            timeout: None,
            body_wanted: true,
        };

        // Boxed because the call is recursive.
        let sent = Box::pin(self.client.send(request)).await;
        let response =
            sent.map_err(|error| Failure::new(error.kind, format!("oauth2: cannot fetch token: {error}")))?;

        let answer = Answer::read(&response.body);
        let is_refusal = answer.get("access_token").is_empty() && !answer.get("error").is_empty();
        if is_refusal || !(200..300).contains(&response.status) {
            return Err(token_failure(refusal_text(&response, &answer, secret)));
        }

        parse_token(&answer, secret, self.options.clock.monotonic())
    }

    /// Returns the Basic header for the client id and `secret`. Both are form-encoded before they are joined (RFC 6749
    /// 2.3.1).
    fn basic_header(&self, secret: &str) -> Result<HeaderValue, Failure> {
        let pair = format!("{}:{}", query_escape(&self.config.client_id), query_escape(secret));
        sensitive(&format!("Basic {}", STANDARD.encode(pair)))
    }
}

fn token_failure(text: impl Into<String>) -> Failure {
    Failure::new(ErrorKind::Token, text)
}

/// The fields of a token server's answer: JSON, or the form encoding of some old servers.
struct Answer(Vec<(String, String)>);

impl Answer {
    fn read(body: &[u8]) -> Self {
        let text = |(name, value)| match value {
            serde_json::Value::String(text) => Some((name, text)),
            serde_json::Value::Number(number) => Some((name, number.to_string())),
            _ => None,
        };

        Answer(match serde_json::from_slice::<serde_json::Map<_, _>>(body) {
            Ok(fields) => fields.into_iter().filter_map(text).collect(),
            Err(_) => form_urlencoded::parse(body).into_owned().collect(),
        })
    }

    /// Returns the value of the field `name`, or an empty string if it is missing. As in Go, the case of the name does
    /// not matter.
    fn get(&self, name: &str) -> &str {
        self.0.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map_or("", |(_, value)| value)
    }
}

/// Returns the error message in a token server's `response`, with the client's `secret` redacted. `answer` has the
/// parsed fields of the response body.
fn refusal_text(response: &Response, answer: &Answer, secret: &str) -> String {
    let body = String::from_utf8_lossy(&response.body);
    let text = match (answer.get("error"), answer.get("error_description")) {
        ("", _) => {
            let cut = body.floor_char_boundary(ERROR_BYTES_MAX);
            format!("oauth2: cannot fetch token: status {}: {}", response.status, body.get(..cut).unwrap_or(""))
        }
        (error, "") => format!("oauth2: {error:?}"),
        (error, description) => format!("oauth2: {error:?} {description:?}"),
    };

    if secret.is_empty() { text } else { text.replace(secret, "<redacted>") }
}

fn parse_token(answer: &Answer, secret: &str, now: Instant) -> Result<Token, Failure> {
    let access_token = answer.get("access_token");
    let token_type = answer.get("token_type");
    let expires_in = answer.get("expires_in").parse::<f64>().ok();
    if access_token.is_empty() {
        return Err(token_failure("oauth2: server response missing access_token"));
    }

    let scheme = match token_type.to_ascii_lowercase().as_str() {
        "" | "bearer" => "Bearer",
        "mac" => "MAC",
        "basic" => "Basic",
        _ => token_type,
    };
    let lifetime = expires_in.filter(|s| *s > 0.0).and_then(|s| Duration::try_from_secs_f64(s).ok());

    Ok(Token {
        header: sensitive(&format!("{scheme} {access_token}"))?,
        secret: secret.to_owned(),
        // A lifetime that overflows the clock never expires.
        valid_until: lifetime.and_then(|lifetime| now.checked_add(lifetime.saturating_sub(EXPIRY_MARGIN))),
    })
}
