//! The Telegram integration: a bot's message to a chat (docs/alertmanager/receivers.md).
//!
//! Whether a message was taken is said in the answer's JSON, whatever its status. Every failure may be tried
//! again, even those that will not go away: so does Alertmanager.

use std::time::Duration;

use http::{HeaderValue, header::USER_AGENT};
use parking_lot::Mutex;
use serde::Deserialize;

use super::{
    BuildContext, BuildError, http_status, json,
    room::{Room, without_markup},
    sender::{LIBRARY_USER_AGENT, Render, Sender},
};
use crate::{
    http_client::{Request, Response, read_secret},
    integrations::{
        FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Receipt,
        configs::{TelegramChat, TelegramConfig},
    },
    settings::{Secret, SecretSource},
};

const TEXT_RUNES_MAX: usize = 4096;
/// What Telegram says of markup that it cannot read, of a `_` in a label for instance.
const BAD_MARKUP: &str = "can't parse entities";

/// One chat.
pub struct Telegram {
    sender: Sender,
    config: TelegramConfig,
    chat_id: SecretSource,
    /// The last text whose markup Telegram could not read.
    unreadable: Mutex<String>,
}

/// What the bot API says.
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
    /// Seconds.
    retry_after: u32,
    /// The group has become a larger one, under another id.
    migrate_to_chat_id: Option<i64>,
}

/// What is sent, and may have to be sent in another way.
struct Message {
    chat_id: i64,
    parse_mode: String,
    text: String,
}

/// Why it was not taken.
struct Refusal {
    error: NotifyError,
    moved_to: Option<i64>,
}

impl Telegram {
    /// # Errors
    /// An `http_config` that cannot be used.
    pub fn new(config: &TelegramConfig, context: &BuildContext) -> Result<Self, BuildError> {
        let chat_id = match &config.chat_id {
            TelegramChat::Id(id) => SecretSource::Inline(Secret(id.to_string().into())),
            TelegramChat::File(path) => SecretSource::File(path.clone()),
        };
        Ok(Telegram {
            sender: Sender::new(&config.http, "telegram", context)?,
            config: config.clone(),
            chat_id,
            unreadable: Mutex::default(),
        })
    }

    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        self.post(&mut render).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &mut Render<'_>) -> Result<Receipt, NotifyError> {
        let text = self.text(render)?;
        let token = render.plain_secret("bot_token_file", &self.config.bot_token).await.map_err(again)?;
        if let Some((_bot, key)) = token.split_once(':') {
            render.keep_all([key.to_owned()]);
        }
        let url = format!("{}/bot{token}/sendMessage", self.config.api_url.trim_end_matches('/'));
        let parse_mode = self.config.parse_mode.clone();
        let mut message = Message { chat_id: self.chat().await?, parse_mode, text };
        let mut moved = false;
        loop {
            let mut request = Request { body_wanted: true, ..Request::post_json(url.clone(), self.body(&message)) };
            request.headers.insert(USER_AGENT, HeaderValue::from_static(LIBRARY_USER_AGENT));
            let response = self.sender.exchange(request).await.map_err(again)?;
            let Err(Refusal { error, moved_to }) = self.judge(&response) else { return Ok(Receipt::default()) };
            match moved_to.filter(|_| !moved) {
                Some(chat_id) => {
                    tracing::warn!(integration = "telegram", chat_id, "the group has a new id: set chat_id to it");
                    (message.chat_id, moved) = (chat_id, true);
                }
                None if error.message.contains(BAD_MARKUP) && self.is_refused_again(&message) => {
                    tracing::warn!(integration = "telegram", err = %error, "Telegram cannot read the markup: plain text is sent");
                    if message.parse_mode == "HTML" {
                        message.text = without_markup(&message.text);
                    }
                    message.parse_mode.clear();
                }
                None => return Err(error),
            }
        }
    }

    /// Once may be an accident: the second time the markup is at fault.
    fn is_refused_again(&self, message: &Message) -> bool {
        let mut unreadable = self.unreadable.lock();
        let is_known = *unreadable == message.text;
        unreadable.clone_from(&message.text);
        is_known && !message.parse_mode.is_empty()
    }

    fn text(&self, render: &Render<'_>) -> Result<String, NotifyError> {
        match self.config.parse_mode.as_str() {
            "HTML" => render.fitted_html("message", &self.config.message, Room::Html(TEXT_RUNES_MAX)),
            _ => render.fitted("message", &self.config.message, Room::Runes(TEXT_RUNES_MAX)),
        }
    }

    async fn chat(&self) -> Result<i64, NotifyError> {
        let unusable =
            |why: &dyn std::fmt::Display| again(http_status::unsendable(format!("read chat_id_file: {why}")));
        let text = read_secret(&self.chat_id).await.map_err(|error| unusable(&error))?;
        text.parse().map_err(|_| unusable(&"it does not hold a chat's number"))
    }

    /// All values are texts.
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

    fn judge(&self, response: &Response) -> Result<(), Refusal> {
        let of = |error| Refusal { error, moved_to: None };
        let reply = match serde_json::from_slice::<Reply>(&response.body) {
            Ok(reply) if reply.ok => return Ok(()),
            Ok(reply) => reply,
            Err(error) => {
                let checked = http_status::check(response, &[], self.sender.now());
                let checked = checked.map_err(|error| NotifyError { reason: FailureReason::Other, ..again(error) });
                return checked
                    .and_then(|()| Err(http_status::unreadable(&format!("could not read the answer: {error}"))))
                    .map_err(of);
            }
        };
        let parameters = reply.parameters.unwrap_or_default();
        let told_to_wait = Duration::from_secs(parameters.retry_after.into());
        let refused = http_status::refused(&format!("telegram: {} ({})", reply.description, reply.error_code));
        let error = NotifyError {
            reason: FailureReason::Other,
            retry_after: Some(told_to_wait).filter(|wait| !wait.is_zero()),
            ..again(refused)
        };
        Err(Refusal { error, moved_to: parameters.migrate_to_chat_id })
    }
}

fn again(error: NotifyError) -> NotifyError {
    NotifyError { retry: true, ..error }
}

impl Notifier for Telegram {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
