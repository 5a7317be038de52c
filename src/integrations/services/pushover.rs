//! The Pushover integration: sends all fields in the query string of one request to a fixed URL
//! (tests/alertmanager/receivers.md).

use std::sync::Arc;

use http::{HeaderMap, HeaderValue, Method, header};
use url::form_urlencoded::Serializer;

use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Receipt, Settings,
        Shared,
        common::{
            http_status,
            limit::Limit,
            sender::{Render, Sender},
            shorten::Syntax,
        },
        registry::default_template,
    },
    net::{
        http_client::{Body, Request},
        settings::{
            at_most_one, exactly_one,
            http::Http,
            values::{PushoverDuration, SecretText},
        },
    },
};

const URL: &str = "https://api.pushover.net/1/messages.json";
const TITLE_RUNES_MAX: usize = 250;
const MESSAGE_RUNES_MAX: usize = 1024;
const URL_RUNES_MAX: usize = 512;
const URL_TITLE_RUNES_MAX: usize = 100;
const PRIORITIES: [&str; 5] = ["2", "1", "0", "-1", "-2"];
const URL_TOO_LONG: u16 = 414;
/// The text that replaces an empty message, which the API refuses.
const NO_MESSAGE: &str = "(no details)";

structure! {
    /// One entry of `pushover_configs`.
    PushoverConfig "pushover_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        user_key: SecretText;
        user_key_file: String;
        token: SecretText;
        token_file: String;
        title: String = default_template!("pushover.default.title");
        message: String = default_template!("pushover.default.message");
        url: String = default_template!("pushover.default.url");
        url_title: String;
        device: String;
        sound: String;
        priority: String = "{{ if eq .Status \"firing\" }}2{{ else }}0{{ end }}".to_owned();
        retry: PushoverDuration = PushoverDuration::seconds(60);
        expire: PushoverDuration = PushoverDuration::seconds(3600);
        ttl: PushoverDuration;
        html: bool;
        monospace: bool;
    }
}

impl PushoverConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        exactly_one([("user_key", !self.user_key.is_empty()), ("user_key_file", !self.user_key_file.is_empty())])?;
        exactly_one([("token", !self.token.is_empty()), ("token_file", !self.token_file.is_empty())])?;
        at_most_one(&[("monospace", self.monospace), ("html", self.html)])
    }
}

impl Settings for PushoverConfig {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        Ok(())
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let sender = Sender::new("pushover", self.http_config.as_deref(), context)?;
        Ok(Box::new(Pushover { sender, config: self.clone() }))
    }
}

/// The notifier for one Pushover user or group.
struct Pushover {
    sender: Sender,
    config: PushoverConfig,
}

impl Pushover {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        self.post(&mut render).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &mut Render<'_>) -> Result<Receipt, NotifyError> {
        let query = self.query(render).await?;
        let mut response = self.sender.exchange(self.request(&query)).await?;
        if response.status == URL_TOO_LONG {
            response = self.sender.exchange(self.form(query)).await?;
        }

        // 429 means that the monthly quota is used up.
        let outcome = http_status::check(&response, &[], self.sender.now());
        let is_final = |error: &NotifyError| error.reason == FailureReason::RateLimited;
        outcome.map_err(|error| NotifyError { retry: error.retry && !is_final(&error), ..error })?;
        Ok(Receipt::default())
    }

    /// Builds a request that carries the parameters `query` in a form body instead of the URL. It is used after the
    /// server has refused the URL as too long, as can happen with non-ASCII text.
    fn form(&self, query: String) -> Request {
        let form = HeaderValue::from_static("application/x-www-form-urlencoded");
        let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, form)]);
        Request { url: URL.to_owned(), headers, body: query.into(), ..self.request("") }
    }

    fn request(&self, query: &str) -> Request {
        let mut headers = HeaderMap::with_capacity(4);
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain"));

        Request {
            method: Method::POST,
            url: format!("{URL}?{query}"),
            headers,
            body: Body::default(),
            timeout: None,
            body_wanted: false,
        }
    }

    /// Renders the query string, with the parameters sorted by name.
    async fn query(&self, render: &mut Render<'_>) -> Result<String, NotifyError> {
        let config = &self.config;
        let user = render.secret("user_key", &config.user_key.source(&config.user_key_file)).await?;
        let token = render.secret("token", &config.token.source(&config.token_file)).await?;

        let mut query = Serializer::new(String::new());
        query.append_pair("device", &render.text("device", &config.device)?);
        query.append_pair("expire", &config.expire.0.whole_seconds().to_string());
        if config.html {
            query.append_pair("html", "1");
        }
        query.append_pair("message", &self.message(render)?);
        if config.monospace {
            query.append_pair("monospace", "1");
        }

        if let Some(priority) = render.choice("priority", &config.priority, &PRIORITIES)? {
            query.append_pair("priority", priority);
        }
        query.append_pair("retry", &config.retry.0.whole_seconds().to_string());
        query.append_pair("sound", &render.text("sound", &config.sound)?);
        query.append_pair("title", &render.runes("title", &config.title, TITLE_RUNES_MAX)?);
        query.append_pair("token", &token);

        let ttl = config.ttl.0.whole_seconds();
        if ttl > 0 {
            query.append_pair("ttl", &ttl.to_string());
        }
        query.append_pair("url", &render.runes("url", &config.url, URL_RUNES_MAX)?);
        query.append_pair("url_title", &render.runes("url_title", &config.url_title, URL_TITLE_RUNES_MAX)?);
        query.append_pair("user", &user);
        Ok(query.finish())
    }

    fn message(&self, render: &Render<'_>) -> Result<String, NotifyError> {
        let source = &self.config.message;
        let text = if self.config.html {
            html_message(render, source)?
        } else {
            render.fitted("message", source, Limit::Runes(MESSAGE_RUNES_MAX))?
        };

        match text.trim() {
            "" => Ok(NO_MESSAGE.to_owned()),
            trimmed => Ok(trimmed.to_owned()),
        }
    }
}

/// Renders the message as HTML. Pushover counts the addresses of links, so links give way before any text does.
fn html_message(render: &Render<'_>, source: &str) -> Result<String, NotifyError> {
    let max_length = Limit::Html(MESSAGE_RUNES_MAX);
    let all = render.listing("message", source, true)?;
    if all.is_whole && max_length.allows(&all.text) {
        return Ok(all.text);
    }

    if all.is_whole
        && let Some(text) = max_length.with_fewer_links(&all.text)
    {
        tracing::warn!(integration = "pushover", limit = MESSAGE_RUNES_MAX, "Left out links of message");
        return Ok(text);
    }
    render.fitted_as(Syntax::InlineHtml, "message", source, max_length)
}

impl Notifier for Pushover {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
