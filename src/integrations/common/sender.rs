//! Renders templates, sends a request and checks the response. An HTTP integration holds a [`Sender`] and gets a
//! [`Render`] from it for each notification.
//!
//! ```ignore
//! let mut render = self.sender.render(notification);
//! let outcome = self.send(&mut render, notification).await; // render.url(…), render.text(…), sender.deliver(…)
//! outcome.map_err(|error| render.hide(error))
//! ```
//!
//! Errors name the integration's field, never its value. Vendors may echo a request in their response, so
//! [`Render::hide`] redacts every secret that was read or that the HTTP client sent.

use std::{
    borrow::Cow,
    sync::{Arc, OnceLock},
    time::Duration,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use http::HeaderValue;
use parking_lot::Mutex;
use url::form_urlencoded;

use super::{
    address, choice,
    fallback::Fallback,
    http_status,
    limit::Limit,
    markup, payload,
    shorten::{Shortener, Syntax, is_document},
    text::truncate_runes,
};
use crate::{
    alert::Labels,
    base::clock::{Clock, Time, delta},
    go::{
        text::format_go_duration,
        yaml::{Payload, decode::Structure as _, emit::Doc},
    },
    integrations::{BuildContext, BuildError, Degradation, Form, Notification, NotifyError, Receipt},
    net::{
        http_client::{Client, DryRun, ErrorKind, Request, Response, read_secret, read_secret_now},
        settings::{HttpConfig, SecretSource, client::http_config, http::Http},
    },
    template::{Data, Rendered, TemplateError, Templates, check_builtin_syntax, html_escaped},
};

/// For integrations in which Alertmanager sends its HTTP library's `User-Agent`.
pub const LIBRARY_USER_AGENT: &str = concat!("Carillon/", env!("CARGO_PKG_VERSION"));
/// No service but a webhook takes a longer text, so rendering stops here.
pub const FIELD_BYTES_MAX: usize = 1 << 20;

/// So much of an invalid value is logged.
const VALUE_RUNES_MAX: usize = 60;
const HIDDEN: &str = "<redacted>";
/// Shorter texts are no secrets, and hiding them would garble messages.
const HIDDEN_BYTES_MIN: usize = 4;
/// Credentials kept for redaction. Tokens rotate, and running attempts may still use an older one.
const SENT_SECRETS_MAX: usize = 32;

/// One integration's HTTP client, templates and clock.
pub struct Sender {
    integration: &'static str,
    client: Client,
    clock: Clock,
    templates: Arc<Templates>,
    timeout: Option<Duration>,
    rules: Rules,
    dry_run: Option<DryRun>,
    /// Credentials that the HTTP client sent recently, including those from files and token servers.
    sent_secrets: Mutex<Vec<String>>,
}

/// How an integration's fields are rendered; set by methods of [`Sender`].
#[derive(Clone, Copy, Default)]
struct Rules {
    escapes_markup: bool,
    has_plain_mode: bool,
    required: &'static [&'static str],
    subject: Option<&'static str>,
}

impl Sender {
    /// # Errors
    /// An `http_config` that cannot be used.
    pub fn new(integration: &'static str, http: Option<&Http>, context: &BuildContext) -> Result<Self, BuildError> {
        Self::with_client(integration, &http_config(http.unwrap_or(&Http::initial())), context)
    }

    /// For an integration that changes its `http_config`.
    ///
    /// # Errors
    /// As [`Sender::new`].
    pub fn with_client(
        integration: &'static str,
        http: &HttpConfig,
        context: &BuildContext,
    ) -> Result<Self, BuildError> {
        Ok(Sender {
            integration,
            client: Client::new(http, integration, &context.http)?,
            clock: context.clock.clone(),
            templates: Arc::clone(&context.templates),
            timeout: None,
            rules: Rules::default(),
            dry_run: context.http.dry_run.clone(),
            sent_secrets: Mutex::default(),
        })
    }

    /// The integration's own `timeout`, for each request.
    #[must_use]
    pub fn with_timeout(self, timeout: Option<Duration>) -> Self {
        Sender { timeout, ..self }
    }

    /// For chats: mentions and links in labels have no effect in the default templates.
    #[must_use]
    pub fn escaping_markup(mut self) -> Self {
        self.rules.escapes_markup = true;
        self
    }

    /// For a service that can be told to ignore markup: [`Form::Plain`] keeps the configured texts.
    #[must_use]
    pub fn with_plain_mode(mut self) -> Self {
        self.rules.has_plain_mode = true;
        self
    }

    /// Fields whose template error fails the notification. All others get a [`Fallback`].
    #[must_use]
    pub fn requiring(mut self, fields: &'static [&'static str]) -> Self {
        self.rules.required = fields;
        self
    }

    /// The field that holds the one-line subject, if [`Fallback::of`] cannot tell by its name.
    #[must_use]
    pub fn with_subject(mut self, field: &'static str) -> Self {
        self.rules.subject = Some(field);
        self
    }

    #[must_use]
    pub fn now(&self) -> Time {
        self.clock.now()
    }

    #[must_use]
    pub fn templates(&self) -> &Templates {
        &self.templates
    }

    /// Whether requests are only described.
    #[must_use]
    pub fn is_dry_run(&self) -> bool {
        self.dry_run.is_some()
    }

    /// See [`DryRun::offline`].
    #[must_use]
    pub fn is_offline(&self) -> bool {
        self.dry_run.as_ref().is_some_and(DryRun::is_offline)
    }

    /// As [`Render::hide`], for a request that carries several notifications.
    #[must_use]
    pub fn hide(&self, secrets: &[String], error: NotifyError) -> NotifyError {
        hide(secrets, &self.sent_secrets.lock(), error)
    }

    /// The texts of one notification.
    #[must_use]
    pub fn render<'a>(&'a self, notification: &'a Notification) -> Render<'a> {
        Render {
            integration: self.integration,
            rules: self.rules,
            templates: &self.templates,
            notification,
            data: OnceLock::new(),
            escaped_data: OnceLock::new(),
            is_offline: self.is_offline(),
            secrets: Vec::new(),
            sent_secrets: &self.sent_secrets,
        }
    }

    /// Sends the request and returns the response, whatever its status.
    ///
    /// # Errors
    /// There is no response. Retried unless the URL is invalid.
    pub async fn exchange(&self, request: Request) -> Result<Response, NotifyError> {
        let limit = request.timeout.or(self.timeout);
        let answer = self.client.send(Request { timeout: limit, ..request }).await;
        if let Ok(response) = &answer {
            self.remember_secrets(&response.sent_secrets);
        }

        answer.map_err(|error| {
            let timed_out = error.kind == ErrorKind::Timeout;
            let mut error = http_status::no_answer(error);
            if timed_out && let Some(limit) = limit {
                let limit = format_go_duration(delta(limit));
                error.message += &format!(": configured {} timeout reached ({limit})", self.integration);
            }
            error
        })
    }

    fn remember_secrets(&self, values: &[HeaderValue]) {
        if values.is_empty() {
            return;
        }

        let mut sent_secrets = self.sent_secrets.lock();
        for form in values.iter().flat_map(forms_of) {
            if !sent_secrets.contains(&form) {
                sent_secrets.push(form);
            }
        }

        let surplus = sent_secrets.len().saturating_sub(SENT_SECRETS_MAX);
        sent_secrets.drain(..surplus);
    }

    /// Sends, and applies the standard check.
    ///
    /// # Errors
    /// No response, or a status other than 2xx.
    pub async fn deliver(&self, request: Request, retry_codes: &[u16]) -> Result<Receipt, NotifyError> {
        let response = self.exchange(request).await?;
        http_status::check(&response, retry_codes, self.now())?;
        Ok(Receipt::default())
    }
}

fn hide(secrets: &[String], sent_secrets: &[String], error: NotifyError) -> NotifyError {
    let known = secrets.iter().chain(sent_secrets).map(String::as_str);
    let mut secrets: Vec<&str> = known.filter(|secret| secret.len() >= HIDDEN_BYTES_MIN).collect();
    // The longest first, since one may be part of another.
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));

    let mut message = error.message;
    for secret in secrets {
        let escaped: String = form_urlencoded::byte_serialize(secret.as_bytes()).collect();
        for form in [secret, &escaped] {
            if message.contains(form) {
                message = message.replace(form, HIDDEN);
            }
        }
    }

    NotifyError { message, ..error }
}

/// The forms in which a header value may be echoed: whole, without the scheme, or only the password.
fn forms_of(value: &HeaderValue) -> impl Iterator<Item = String> {
    let whole = value.to_str().unwrap_or_default();
    let token = whole.split_once(' ').map(|(_, token)| token);
    let pair = token.and_then(|token| BASE64_STANDARD.decode(token).ok()).and_then(|pair| String::from_utf8(pair).ok());
    let password = pair.as_deref().and_then(|pair| pair.split_once(':')).map(|(_, password)| password.to_owned());
    [Some(whole.to_owned()), token.map(str::to_owned), password].into_iter().flatten()
}

/// A secret that is read once, when the integration is built. `field` is the key of the file.
///
/// # Errors
/// The file cannot be read.
pub fn secret_at_build(field: &str, source: &SecretSource, context: &BuildContext) -> Result<String, BuildError> {
    if context.http.dry_run.as_ref().is_some_and(DryRun::is_offline) {
        return Ok(DryRun::STAND_IN.to_owned());
    }
    read_secret_now(source).map_err(|error| BuildError::Settings(format!("failed to read {field}: {error}")))
}

/// A header value that logs never show.
///
/// # Errors
/// The text has characters that no header may have.
pub fn secret_header(field: &str, text: &str) -> Result<HeaderValue, BuildError> {
    let mut value = HeaderValue::from_str(text)
        .map_err(|_| BuildError::Settings(format!("{field} holds characters that no HTTP header may have")))?;
    value.set_sensitive(true);
    Ok(value)
}

/// The page that has all alerts of a receiver.
pub const ALERTS_URL: &str = r#"{{ template "__alertmanagerURL" . }}"#;

/// Renders the templates of one integration for one notification, and knows the secrets that were used.
pub struct Render<'a> {
    integration: &'static str,
    rules: Rules,
    templates: &'a Templates,
    notification: &'a Notification,
    /// Made when the first template is rendered: some integrations need none.
    data: OnceLock<Data>,
    /// For the default templates: with markup in labels escaped. `None`: the labels have no markup.
    escaped_data: OnceLock<Option<Data>>,
    is_offline: bool,
    secrets: Vec<String>,
    sent_secrets: &'a Mutex<Vec<String>>,
}

impl Render<'_> {
    /// Renders `source`, the template of the key `field`. If it fails, returns a [`Fallback`].
    ///
    /// # Errors
    /// The template of a field in [`Sender::requiring`] fails. Not retried.
    pub fn text(&self, field: &str, source: &str) -> Result<String, NotifyError> {
        Ok(self.rendered(field, source, false, FIELD_BYTES_MAX)?.text)
    }

    fn rendered(&self, field: &str, source: &str, is_html: bool, bytes: usize) -> Result<Rendered, NotifyError> {
        let text = match self.plainer(field, source) {
            Some(text) => text,
            None if !is_html && !source.contains("{{") => source.to_owned(),
            None => match self.execute(source, is_html, self.data_for(source, is_html), bytes) {
                Ok(rendered) => return Ok(rendered),
                Err(error) => self.instead(field, &error)?,
            },
        };

        Ok(Rendered::whole(if is_html { html_escaped(&text) } else { text }))
    }

    fn execute(&self, source: &str, is_html: bool, data: &Data, bytes: usize) -> Result<Rendered, TemplateError> {
        if is_html {
            self.templates.html_within(source, data, bytes)
        } else {
            self.templates.text_within(source, data, bytes)
        }
    }

    /// The text, shortened if it does not fit. A chat's is taken for Markdown.
    ///
    /// # Errors
    /// As those of [`Render::text`].
    pub fn fitted(&self, field: &str, source: &str, room: Limit) -> Result<String, NotifyError> {
        let syntax = if self.rules.escapes_markup { Syntax::Markdown } else { Syntax::Plain };
        self.fitted_as(syntax, field, source, room)
    }

    /// As [`Render::fitted`], for another syntax. With [`Syntax::InlineHtml`] the values are escaped.
    ///
    /// # Errors
    /// As those of [`Render::text`].
    pub fn fitted_as(&self, syntax: Syntax, field: &str, source: &str, room: Limit) -> Result<String, NotifyError> {
        let is_html = syntax == Syntax::InlineHtml;
        let all = self.rendered(field, source, is_html, FIELD_BYTES_MAX)?;
        if all.is_whole && room.holds(&all.text) {
            return Ok(all.text);
        }
        if self.replaces_texts() {
            return Ok(room.cut(&all.text));
        }

        let shortener = Shortener {
            notification: self.notification,
            data: self.data_for(source, is_html),
            render: &|data, bytes| self.execute(source, is_html, data, bytes).ok(),
            fits: &|text| room.holds(text),
            bytes_max: room.bytes_max(),
            syntax,
            alerts_url: &self.alerts_url(),
        };
        let is_default = self.templates.is_default(source);
        if is_default && let Some((text, listed)) = shortener.first_alerts(&all.text) {
            self.note_fewer(field, room, listed);
            return Ok(text);
        }

        tracing::warn!(integration = self.integration, field, limit = room.limit(), "Truncated {field}");
        let is_one_alert = self.notification.alerts.len() == 1;
        if is_one_alert && is_html {
            return Ok(room.cut(&all.text));
        }

        let shortened = if is_one_alert && !is_document(&all.text) {
            shortener.truncated(&all.text)
        } else if is_default {
            shortener.beginning(&all.text)
        } else {
            shortener.shorten(&all)
        };
        Ok(shortened.unwrap_or_else(|| room.cut(&all.text)))
    }

    fn note_fewer(&self, field: &str, room: Limit, listed: usize) {
        let alerts = self.notification.alerts.len();
        let limit = room.limit();
        tracing::warn!(
            integration = self.integration,
            field,
            limit,
            alerts,
            listed,
            "Truncated {field} to fewer alerts"
        );
    }

    /// The URL of the page with all alerts.
    fn alerts_url(&self) -> String {
        self.templates.text(ALERTS_URL, self.data()).unwrap_or_default()
    }

    /// The most urgent of `values` that the text holds. They are given with the most urgent first.
    ///
    /// # Errors
    /// As those of [`Render::text`].
    pub fn choice(
        &self,
        field: &str,
        source: &str,
        values: &[&'static str],
    ) -> Result<Option<&'static str>, NotifyError> {
        let text = self.text(field, source)?;
        let value = choice::first_held(&text, values);
        if !text.trim().eq_ignore_ascii_case(value.unwrap_or_default()) {
            self.note_invalid(field, &text);
        }
        Ok(value)
    }

    /// Counts the delivery as degraded, because a field is not sent with the value that its template gave.
    pub fn note_invalid(&self, field: &str, value: &str) {
        // A sample alert lacks the labels that make the value valid.
        if self.is_offline {
            return;
        }

        let (value, _) = truncate_runes(value, VALUE_RUNES_MAX);
        self.note_fault(format!("{} does not take {value:?} as {field}", self.integration));
    }

    /// For a field in [`Sender::requiring`] that this message can do without: its error only degrades the delivery.
    pub fn optional<T>(&self, field: Result<T, NotifyError>) -> Option<T> {
        match field {
            Ok(value) => Some(value),
            Err(error) => {
                self.note_fault(error.message);
                None
            }
        }
    }

    fn note_fault(&self, fault: String) {
        if self.notification.faults.note(Degradation::Template, fault.clone()) {
            tracing::warn!(
                receiver = self.receiver(),
                integration = self.integration,
                err = fault,
                "Left out or replaced a field"
            );
        }
    }

    /// Counts the delivery as degraded: the incident is open or closed as it should be, but may have an older text.
    pub fn note_failed_update(&self, error: NotifyError) {
        let integration = self.integration;
        let error = self.hide(error);
        let fault = format!("{integration} did not take an update: {error}");
        if self.notification.faults.note(Degradation::Update, fault) {
            tracing::warn!(receiver = self.receiver(), integration, err = %error, "Delivered without an update");
        }
    }

    /// Whether the service has refused two forms, so that this one should have nothing that it does not need.
    #[must_use]
    pub fn is_last_form(&self) -> bool {
        self.notification.form == Form::Subject
    }

    /// At most `limit` code points of the text.
    ///
    /// # Errors
    /// The template fails.
    pub fn runes(&self, field: &str, source: &str, limit: usize) -> Result<String, NotifyError> {
        Ok(self.cut(field, &self.text(field, source)?, limit))
    }

    /// At most `limit` code points of a text that is rendered already.
    #[must_use]
    pub fn cut(&self, field: &str, text: &str, limit: usize) -> String {
        let (text, is_cut) = truncate_runes(text, limit);
        if is_cut {
            tracing::warn!(integration = self.integration, field, limit, "Truncated {field}");
        }
        text
    }

    /// A free-form value whose texts are templates.
    ///
    /// # Errors
    /// A template fails.
    pub fn payload(&self, field: &str, value: &Doc) -> Result<Payload, NotifyError> {
        payload::render(value, &mut |source: &str| Ok(self.rendered(field, source, false, usize::MAX)?.text))
    }

    /// As [`Render::payload`], for the whole body of a request.
    ///
    /// # Errors
    /// A template fails.
    pub fn body(&self, field: &str, value: &Doc) -> Result<Payload, NotifyError> {
        payload::render_body(value, &mut |source: &str| Ok(self.rendered(field, source, false, usize::MAX)?.text))
    }

    /// As [`Render::payload`]; `None` if one of its texts has more than [`FIELD_BYTES_MAX`].
    ///
    /// # Errors
    /// A template fails.
    pub fn bounded_payload(&self, field: &str, value: &Doc) -> Result<Option<Payload>, NotifyError> {
        let mut is_whole = true;
        let payload = payload::render(value, &mut |source: &str| {
            let rendered = self.rendered(field, source, false, FIELD_BYTES_MAX)?;
            is_whole &= rendered.is_whole;
            Ok::<_, NotifyError>(if is_whole { rendered.text } else { String::new() })
        })?;
        Ok(is_whole.then_some(payload))
    }

    /// The receiver's name.
    #[must_use]
    pub fn receiver(&self) -> &str {
        &self.notification.receiver
    }

    /// The labels that all alerts have in common.
    #[must_use]
    pub fn common_labels(&self) -> &Labels {
        &self.data().common_labels
    }

    /// A secret that is a template and may live in a file.
    ///
    /// # Errors
    /// The file cannot be read, or the template fails: final.
    pub async fn secret(&mut self, field: &str, source: &SecretSource) -> Result<String, NotifyError> {
        let template = self.read(field, source).await?;
        self.secret_text(field, template)
    }

    /// A secret that was read already, and is a template.
    ///
    /// # Errors
    /// The template fails: final.
    pub fn secret_text(&mut self, field: &str, template: String) -> Result<String, NotifyError> {
        self.add_secrets([template.clone()]);
        if !template.contains("{{") {
            return Ok(template);
        }

        let failed = |error| self.failed(field, &without_secret(&error, &template));
        let secret = self.templates.text(&template, self.data()).map_err(failed)?;
        self.add_secrets([secret.clone()]);
        Ok(secret)
    }

    /// A secret that is no template and may live in a file.
    ///
    /// # Errors
    /// The file cannot be read: final.
    pub async fn plain_secret(&mut self, field: &str, source: &SecretSource) -> Result<String, NotifyError> {
        let secret = self.read(field, source).await?;
        self.add_secrets([secret.clone()]);
        Ok(secret)
    }

    /// A URL that is no template, may live in a file, and may hold tokens.
    ///
    /// # Errors
    /// The file cannot be read: final. It is empty, as it may be while it is written: may be tried again.
    pub async fn url(&mut self, field: &str, source: &SecretSource) -> Result<String, NotifyError> {
        let url = self.plain_secret(field, source).await?;
        if url.is_empty() {
            return Err(NotifyError { retry: true, ..http_status::unsendable(format!("{field} is empty")) });
        }

        self.add_secrets(address::secrets(&url));
        Ok(url)
    }

    /// Hides these texts too.
    pub fn add_secrets(&mut self, secrets: impl IntoIterator<Item = String>) {
        self.secrets.extend(secrets);
    }

    /// The error without any secret that this notification used.
    #[must_use]
    pub fn hide(&self, error: NotifyError) -> NotifyError {
        hide(&self.secrets, &self.sent_secrets.lock(), error)
    }

    fn data(&self) -> &Data {
        self.data.get_or_init(|| self.notification.template_data())
    }

    /// Markup in labels is escaped only for default templates: users may rely on it in their own.
    fn data_for(&self, source: &str, is_html: bool) -> &Data {
        if is_html || !self.rules.escapes_markup || !self.templates.is_default(source) {
            return self.data();
        }

        let escaped = || markup::escaped(self.notification).map(|notification| notification.template_data());
        self.escaped_data.get_or_init(escaped).as_ref().unwrap_or_else(|| self.data())
    }

    fn instead(&self, field: &str, error: &TemplateError) -> Result<String, NotifyError> {
        if self.rules.required.contains(&field) {
            return Err(self.failed(field, error.message()));
        }

        let fallback = self.fallback(field);
        fallback.note(self.notification, self.integration, field, error);
        Ok(fallback.text(&self.for_fallback(), field, error))
    }

    /// Whether the notification's form has fallback texts in place of the configured ones.
    #[must_use]
    pub fn replaces_texts(&self) -> bool {
        match self.notification.form {
            Form::Configured => false,
            Form::Plain => !self.rules.has_plain_mode,
            Form::Subject => true,
        }
    }

    fn plainer(&self, field: &str, source: &str) -> Option<String> {
        let is_replaced = self.replaces_texts() && !source.is_empty() && !self.rules.required.contains(&field);
        if !is_replaced {
            return None;
        }

        self.fallback(field).in_form(&self.for_fallback())
    }

    fn fallback(&self, field: &str) -> Fallback {
        if self.rules.subject == Some(field) { Fallback::Subject } else { Fallback::of(field) }
    }

    fn for_fallback(&self) -> Cow<'_, Notification> {
        if self.rules.escapes_markup
            && let Some(escaped) = markup::escaped(self.notification)
        {
            return Cow::Owned(escaped);
        }
        Cow::Borrowed(self.notification)
    }

    async fn read(&self, field: &str, source: &SecretSource) -> Result<String, NotifyError> {
        if self.is_offline && matches!(source, SecretSource::File(_)) {
            return Ok(DryRun::STAND_IN.to_owned());
        }
        read_secret(source).await.map_err(|error| http_status::unsendable(format!("read {field}: {error}")))
    }

    fn failed(&self, field: &str, reason: &str) -> NotifyError {
        let message = format!("failed to template {} {field}: {reason}", self.integration);
        NotifyError { is_of_template: true, ..http_status::unsendable(message) }
    }
}

/// Where and why the template of a secret fails. The whole error may quote the template or a value made from it, so
/// only known words are passed on.
fn without_secret(error: &TemplateError, template: &str) -> String {
    /// The name of a field or of a function follows these.
    const NAMING: [&str; 4] = [
        "can't evaluate field ",
        "nil pointer evaluating interface {}.",
        "error calling ",
        "wrong number of args for ",
    ];
    const PLAIN: [&str; 12] = [
        "out of range",
        "wrong type for value",
        "incompatible types for comparison",
        "invalid type for comparison",
        "invalid value",
        "expected string",
        "expected integer",
        "range can't iterate",
        "can't give argument to non-function",
        "has arguments",
        "not defined",
        "exceeded maximum template depth",
    ];

    let Some((place, rest)) = error.message().split_once(": executing ") else {
        return check_builtin_syntax(template).map_or_else(|error| error.to_string(), |()| HIDDEN.to_owned());
    };

    let named = NAMING.iter().find_map(|words| {
        let (_, after) = rest.split_once(&format!(">: {words}"))?;
        let name = after.split([' ', ':']).next()?;
        Some(format!("{words}{name}"))
    });
    let plain = PLAIN.into_iter().find(|words| rest.contains(words));

    let parts: Vec<&str> = [Some(place), named.as_deref(), plain].into_iter().flatten().collect();
    parts.join(": ")
}
