//! The Telegram integration: a bot's message to a chat (tests/alertmanager/receivers.md).
//!
//! The JSON body says whether a message was accepted, whatever the status. As in Alertmanager, every failure is
//! retried.

use std::{sync::Arc, time::Duration};

use http::{HeaderValue, header::USER_AGENT};
use serde::Deserialize;

use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, FailureReason, Form, GlobalKeys, Notification, Notifier, NotifyError, NotifyFuture,
        Receipt, Settings, Shared,
        common::{
            http_status,
            inherit::{inherit_secret, inherit_url},
            json,
            limit::{Limit, with_links_within, without_markup},
            sender::{LIBRARY_USER_AGENT, Render, Sender},
            shorten::Syntax,
        },
        registry::default_template,
    },
    net::{
        http_client::{Request, Response, read_secret},
        settings::{
            SecretSource, at_most_one,
            http::Http,
            inline_or_file, required,
            values::{GoDuration, HttpUrl, SecretText},
        },
    },
};

const TEXT_RUNES_MAX: usize = 4096;
const HTML_LIMIT: Limit = Limit::StrictHtml { runes: TEXT_RUNES_MAX, bytes: 32_768 };
/// The maximum total size of the `<a>` tags in a message. Telegram refuses a message with about 9,500 bytes of
/// formatting data (<https://github.com/tdlib/telegram-bot-api/issues/165>). This limit is lower, to leave room for
/// other formatting such as bold text.
const LINK_BYTES_MAX: usize = 8500;

structure! {
    /// One entry of `telegram_configs`.
    TelegramConfig "telegram_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        api_url: Option<HttpUrl>;
        bot_token: SecretText;
        bot_token_file: String;
        chat_id: i64;
        chat_id_file: String;
        message_thread_id: i64;
        message: String = default_template!("telegram.default.message");
        disable_notifications: bool;
        parse_mode: String = "HTML".to_owned();
        timeout: GoDuration;
    }
}

impl TelegramConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        inline_or_file("bot_token", &self.bot_token, &self.bot_token_file)?;

        let id = self.chat_id != 0;
        let file = !self.chat_id_file.is_empty();
        required(id || file, "missing chat_id or chat_id_file on telegram_config")?;
        at_most_one(&[("chat_id", id), ("chat_id_file", file)])?;

        required(
            matches!(self.parse_mode.as_str(), "" | "Markdown" | "MarkdownV2" | "HTML"),
            "unknown parse_mode on telegram_config, must be Markdown, MarkdownV2, HTML or empty string",
        )
    }
}

structure! {
    /// The keys of `global` that `telegram_configs` inherit.
    TelegramGlobal "global" {
        telegram_api_url: Option<HttpUrl> = HttpUrl::known("https://api.telegram.org");
        telegram_bot_token: SecretText;
        telegram_bot_token_file: String;
    }
}

impl GlobalKeys for TelegramGlobal {
    const POSITION: u8 = 7;

    fn check(&self) -> Result<(), Stop> {
        inline_or_file("telegram_bot_token", &self.telegram_bot_token, &self.telegram_bot_token_file)
    }
}

impl Settings for TelegramConfig {
    type Global = TelegramGlobal;

    fn inherit(&mut self, global: &mut TelegramGlobal, shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        let is_given = inherit_secret(
            (&mut self.bot_token, &mut self.bot_token_file),
            (&global.telegram_bot_token, &global.telegram_bot_token_file),
        );
        required(is_given, "missing bot_token or bot_token_file on telegram_config")?;

        inherit_url(&mut self.api_url, &global.telegram_api_url, "no global Telegram URL set")
    }

    fn timeout(&self) -> Option<std::time::Duration> {
        self.timeout.positive()
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let sender = Sender::new("telegram", self.http_config.as_deref(), context)?
            .with_timeout(self.timeout())
            .escaping_markup()
            .with_plain_mode();
        Ok(Box::new(Telegram { sender, config: self.clone(), api_url: HttpUrl::text(self.api_url.as_ref()) }))
    }
}

/// The notifier for one Telegram chat.
struct Telegram {
    sender: Sender,
    config: TelegramConfig,
    api_url: String,
}

/// The response body of the bot API.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Reply {
    ok: bool,
    description: String,
    error_code: i64,
    parameters: Option<ReplyParameters>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ReplyParameters {
    /// The number of seconds that Telegram asks the bot to wait before its next request.
    retry_after: u32,
    /// The chat's new id, if the group has been upgraded to a supergroup.
    migrate_to_chat_id: Option<i64>,
}

/// The variable fields of a `sendMessage` request. If the chat has moved, `chat_id` is changed for a second request.
struct Message {
    chat_id: i64,
    parse_mode: String,
    text: String,
}

/// The error for a message that Telegram did not accept, and the chat's new id if it has moved.
struct Refusal {
    error: NotifyError,
    moved_to: Option<i64>,
}

impl Telegram {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        self.post(&mut render, notification.form).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &mut Render<'_>, form: Form) -> Result<Receipt, NotifyError> {
        // After a refusal, the plainer form still has the configured text, but no markup that Telegram could reject.
        let (text, parse_mode) = match (form, self.config.parse_mode.as_str()) {
            (Form::Configured, "HTML") => {
                (with_links_within(&self.text(render, "HTML")?, LINK_BYTES_MAX), "HTML".to_owned())
            }
            (Form::Configured, mode) => (self.text(render, mode)?, mode.to_owned()),
            (_, "HTML") => (without_markup(&self.text(render, "HTML")?), String::new()),
            _ => (self.text(render, "")?, String::new()),
        };

        let token = render
            .plain_secret("bot_token_file", &self.config.bot_token.source(&self.config.bot_token_file))
            .await
            .map_err(retryable)?;
        if let Some((_bot, key)) = token.split_once(':') {
            render.add_secrets([key.to_owned()]);
        }
        let url = format!("{}/bot{token}/sendMessage", self.api_url.trim_end_matches('/'));

        let mut message = Message { chat_id: self.chat().await?, parse_mode, text };
        let mut moved = false;
        loop {
            let mut request = Request { body_wanted: true, ..Request::post_json(url.clone(), self.body(&message)) };
            request.headers.insert(USER_AGENT, HeaderValue::from_static(LIBRARY_USER_AGENT));
            let response = self.sender.exchange(request).await.map_err(retryable)?;
            let Err(Refusal { error, moved_to }) = self.check_response(&response) else {
                return Ok(Receipt::default());
            };

            match moved_to {
                Some(chat_id) if !moved => {
                    tracing::warn!(integration = "telegram", chat_id, "the group has a new id: set chat_id to it");
                    message.chat_id = chat_id;
                    moved = true;
                }
                _ => return Err(error),
            }
        }
    }

    fn text(&self, render: &Render<'_>, parse_mode: &str) -> Result<String, NotifyError> {
        let syntax = match parse_mode {
            "HTML" => Syntax::InlineHtml,
            "Markdown" => Syntax::TelegramMarkdown,
            "MarkdownV2" => Syntax::TelegramMarkdownV2,
            _ => Syntax::Plain,
        };
        let max_length = if syntax == Syntax::InlineHtml { HTML_LIMIT } else { Limit::Runes(TEXT_RUNES_MAX) };
        render.fitted_as(syntax, "message", &self.config.message, max_length)
    }

    async fn chat(&self) -> Result<i64, NotifyError> {
        if self.config.chat_id_file.is_empty() || self.sender.is_offline() {
            return Ok(self.config.chat_id);
        }

        let file = SecretSource::File(self.config.chat_id_file.clone().into());
        let unusable =
            |why: &dyn std::fmt::Display| retryable(http_status::unsendable(format!("read chat_id_file: {why}")));
        let text = read_secret(&file).await.map_err(|error| unusable(&error))?;
        text.parse().map_err(|_| unusable(&"it does not hold a chat's number"))
    }

    /// Returns the JSON body for `message`. All values are strings, including numbers and booleans.
    fn body(&self, message: &Message) -> String {
        let config = &self.config;
        json::body(message.text.len() + 256, |out| {
            let mut root = json::object(out);
            root.text("chat_id", &message.chat_id.to_string());
            if config.disable_notifications {
                root.text("disable_notification", "true");
            }
            root.text("disable_web_page_preview", "true");
            if config.message_thread_id != 0 {
                root.text("message_thread_id", &config.message_thread_id.to_string());
            }
            root.text_unless_empty("parse_mode", &message.parse_mode);
            root.text("text", &message.text);
        })
    }

    fn check_response(&self, response: &Response) -> Result<(), Refusal> {
        let reply = match serde_json::from_slice::<Reply>(&response.body) {
            Ok(reply) if reply.ok => return Ok(()),
            Ok(reply) => reply,
            Err(syntax) => {
                let error = match http_status::check(response, &[], self.sender.now()) {
                    Err(status) => NotifyError { reason: FailureReason::Other, ..retryable(status) },
                    Ok(()) => http_status::unreadable(&format!("could not read the answer: {syntax}")),
                };
                return Err(Refusal { error, moved_to: None });
            }
        };

        let parameters = reply.parameters.unwrap_or_default();
        let wait = Duration::from_secs(parameters.retry_after.into());
        // A response with `retry_after` is Telegram's flood control, whatever its error code is.
        let code = if wait.is_zero() { u16::try_from(reply.error_code).unwrap_or_default() } else { 429 };

        let refused = http_status::refused(&match reply.description.as_str() {
            "" => http_status::unexpected_status(response, ""),
            description => format!("telegram: {description} ({})", reply.error_code),
        });
        let error = NotifyError {
            reason: FailureReason::from_status(code),
            retry_after: if wait.is_zero() { None } else { Some(wait) },
            may_be_content: code == 400 && !reply.description.contains("not found"),
            ..retryable(refused)
        };
        Err(Refusal { error, moved_to: parameters.migrate_to_chat_id })
    }
}

fn retryable(error: NotifyError) -> NotifyError {
    NotifyError { retry: true, ..error }
}

impl Notifier for Telegram {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
