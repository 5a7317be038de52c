//! Renders templates, sends a request and checks the response. An HTTP integration holds a [`Sender`] and gets a
//! [`Render`] from it for each notification.
//!
//! ```ignore
//! let mut render = self.sender.render(notification);
//! let outcome = self.send(&mut render, notification).await; // render.url(…), render.text(…), sender.deliver(…)
//! outcome.map_err(|error| render.hide(error))
//! ```
//!
//! Errors name the integration's field, never its value. A vendor may echo the request in its response, so
//! [`Render::hide`] redacts every secret that was read or that the HTTP client sent.

mod escaped;
mod fit;
mod render;
mod secrets;

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;

pub use self::secrets::{secret_at_build, secret_header};
use super::http_status;
use crate::{
    base::clock::{Clock, Time, delta},
    go::{text::format_go_duration, yaml::decode::Structure as _},
    integrations::{
        BuildContext, BuildError, Notification, NotifyError, Receipt,
        footprint::{self, Scratch},
    },
    net::{
        http_client::{Client, DryRun, ErrorKind, Request, Response},
        settings::{HttpConfig, client::http_config, http::Http},
    },
    template::{Data, Templates},
};

/// The `User-Agent` for Jira, SNS and Telegram. For these, Alertmanager too does not send its usual
/// `Alertmanager/<version>`, but its client library's default.
pub const LIBRARY_USER_AGENT: &str = concat!("Carillon/", env!("CARGO_PKG_VERSION"));
/// The output size at which rendering the template of a message field stops. Only webhooks accept longer texts.
pub const FIELD_BYTES_MAX: usize = 1 << 20;
/// The template for the URL of the web page that lists all alerts of a receiver.
pub const ALERTS_URL: &str = r#"{{ template "__alertmanagerURL" . }}"#;

/// Sends the HTTP requests of one integration. It holds the integration's HTTP client, templates and clock.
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

/// Renders the templates of one integration for one notification, and collects the secrets to redact from errors.
pub struct Render<'a> {
    integration: &'static str,
    rules: Rules,
    templates: &'a Templates,
    notification: &'a Notification,
    /// The template data. It is built lazily, because some integrations render no template.
    data: Scratch<Data>,
    /// The template data with mentions and links in labels and annotations escaped, for the default templates. It is
    /// built lazily, and is `None` if there is nothing to escape.
    escaped_data: Scratch<Option<Arc<Data>>>,
    is_offline: bool,
    secrets: Vec<String>,
    sent_secrets: &'a Mutex<Vec<String>>,
}

/// How an integration's fields are rendered, such as whether markup is escaped and which templates must not fail. The
/// builder methods of [`Sender`] set these options.
#[derive(Clone, Copy, Default)]
struct Rules {
    escapes_markup: bool,
    has_plain_mode: bool,
    required: &'static [&'static str],
    subject: Option<&'static str>,
}

impl Sender {
    /// Creates a sender with the integration's `http_config`, or with the default one if `http` is `None`.
    ///
    /// # Errors
    /// The `http_config` cannot be used.
    pub fn new(integration: &'static str, http: Option<&Http>, context: &BuildContext) -> Result<Self, BuildError> {
        Self::with_client(integration, &http_config(http.unwrap_or(&Http::initial())), context)
    }

    /// Like [`Sender::new`], for an integration that builds or modifies the [`HttpConfig`] itself.
    ///
    /// # Errors
    /// `http` cannot be used.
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

    /// Sets the integration's configured `timeout`, which applies to each request.
    #[must_use]
    pub fn with_timeout(self, timeout: Option<Duration>) -> Self {
        Sender { timeout, ..self }
    }

    /// Makes the built-in templates escape mentions and links in labels and annotations. Chat integrations use this.
    #[must_use]
    pub fn escaping_markup(mut self) -> Self {
        self.rules.escapes_markup = true;
        self
    }

    /// Declares that the receiving service has an option to show a text without interpreting its markup. If it refuses
    /// a message, the plain-text resend (`Form::Plain`) then keeps the configured texts instead of using built-in ones.
    #[must_use]
    pub fn with_plain_mode(mut self) -> Self {
        self.rules.has_plain_mode = true;
        self
    }

    /// Sets the `fields` whose template errors fail the notification. If the template of any other field fails, a
    /// fallback text is sent in its place.
    #[must_use]
    pub fn requiring(mut self, fields: &'static [&'static str]) -> Self {
        self.rules.required = fields;
        self
    }

    /// Names the configuration key `field` that holds the message's subject. If its template fails, it is replaced by
    /// one line that names the alert group. This call is needed only for keys that `SubstituteText::of` does not
    /// recognise.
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

    /// Whether this is a dry run, in which requests are described instead of sent.
    #[must_use]
    pub fn is_dry_run(&self) -> bool {
        self.dry_run.is_some()
    }

    /// Whether this is a dry run that reads no secret files and looks up no credentials. See [`DryRun::offline`].
    #[must_use]
    pub fn is_offline(&self) -> bool {
        self.dry_run.as_ref().is_some_and(DryRun::is_offline)
    }

    /// Returns a renderer for the fields of `notification`.
    #[must_use]
    pub fn render<'a>(&'a self, notification: &'a Notification) -> Render<'a> {
        Render {
            integration: self.integration,
            rules: self.rules,
            templates: &self.templates,
            notification,
            data: Scratch::default(),
            escaped_data: Scratch::default(),
            is_offline: self.is_offline(),
            secrets: Vec::new(),
            sent_secrets: &self.sent_secrets,
        }
    }

    /// Sends the request and returns the response, whatever its status.
    ///
    /// # Errors
    /// The request got no response. It is retried unless the URL is invalid.
    pub async fn exchange(&self, request: Request) -> Result<Response, NotifyError> {
        footprint::sends();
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

    /// Sends the request, and checks the response's status with [`http_status::check`].
    ///
    /// # Errors
    /// The request got no response, or a status other than 2xx.
    pub async fn deliver(&self, request: Request, retry_codes: &[u16]) -> Result<Receipt, NotifyError> {
        let response = self.exchange(request).await?;
        http_status::check(&response, retry_codes, self.now())?;
        Ok(Receipt::default())
    }
}
