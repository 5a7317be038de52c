//! The Slack integration: a message with one attachment, to an incoming webhook or as an app
//! (tests/alertmanager/receivers.md).
//!
//! Later notifications of a group edit its first message (`update_message`), reply in its thread
//! (`post_updates_to_thread`), or both. The notification log identifies that message by `threadTs` and `channelId`, as
//! in Alertmanager. If the message is deleted or too old, a new first message is posted; otherwise the group would stay
//! silent.

use std::{sync::Arc, time::Duration};

use http::header::CONTENT_TYPE;
use serde::Deserialize;

use crate::{
    go::{
        text::quote,
        yaml::{
            FaultKind,
            decode::{Decoder, Stop, Structure as _},
            structure::structure,
        },
    },
    integrations::{
        BuildContext, BuildError, Degradations, GlobalKeys, Notification, Notifier, NotifyError, NotifyFuture, Reason,
        Receipt, ReceiverData, ReceiverValue, Settings, Shared,
        common::{
            http_status,
            inherit::inherit_url,
            json::{self, Array, Object},
            limit::Limit,
            sender::{Render, Sender},
        },
        registry::default_template,
    },
    net::{
        http_client::{Request, Response},
        settings::{
            SecretSource, at_most_one,
            http::{Authorization, Http},
            inline_or_file, paths, required, required_as,
            values::{GoDuration, HttpUrl, SecretText, SecretUrl},
        },
    },
};

/// The URL of Slack's `chat.postMessage`. Only messages that were posted through it can be edited or replied to.
const POST_URL: &str = "https://slack.com/api/chat.postMessage";
const UPDATE_URL: &str = "https://slack.com/api/chat.update";
const TITLE_RUNES_MAX: usize = 1024;
/// The default of `mrkdwn_in`: the parts of the attachment in which Slack interprets markup.
const MARKED_UP: [&str; 3] = ["fallback", "pretext", "text"];
/// The key under which a group's notification log entry stores the timestamp of its first Slack message. Together with
/// the channel, the timestamp identifies the message for edits and replies.
const THREAD: &str = "threadTs";
const CHANNEL: &str = "channelId";
/// The error codes that mean that the group's first message can no longer be edited or replied to.
const MESSAGE_LOST: [&str; 6] = [
    "message_not_found",
    "thread_not_found",
    "cannot_reply_to_message",
    "cant_update_message",
    "edit_window_closed",
    "channel_not_found",
];

/// The error codes with which an incoming webhook refuses the channel that the message names.
const BAD_CHANNEL: [&str; 4] =
    ["channel_not_found", "user_not_found", "channel_is_archived", "posting_to_general_channel_denied"];

/// The maximum length of a message's texts, according to Slack's documentation.
const TEXT_RUNES_MAX: usize = 40_000;
/// The maximum length of the texts in a second request, after Slack has refused the first as too long.
const SHORT_RUNES_MAX: usize = 3_000;
/// The error codes after which the attempt is retried.
const TRANSIENT: [&str; 6] =
    ["ratelimited", "rate_limited", "internal_error", "fatal_error", "service_unavailable", "request_timeout"];
/// The error codes, besides [`TOO_LONG`], that the message's text may have caused.
const BAD_CONTENT: [&str; 2] = ["invalid_arguments", "no_text"];
/// The error codes that mean that the message is too long.
const TOO_LONG: [&str; 3] = ["msg_too_long", "invalid_attachments", "msg_blocks_too_long"];

structure! {
    /// One entry of `slack_configs`.
    SlackConfig "slack_configs" checked {
        send_resolved: bool = false, always;
        http_config: Option<Arc<Http>>;
        api_url: Option<SecretUrl>;
        api_url_file: String;
        app_token: SecretText;
        app_token_file: String;
        app_url: Option<HttpUrl>;
        channel: String;
        username: String = default_template!("slack.default.username");
        color: String = default_template!("slack.default.color");
        title: String = default_template!("slack.default.title");
        title_link: String = default_template!("slack.default.titlelink");
        pretext: String = default_template!("slack.default.pretext");
        text: String = default_template!("slack.default.text");
        message_text: String;
        fields: Vec<Option<SlackField>>;
        short_fields: bool, always;
        footer: String = default_template!("slack.default.footer");
        fallback: String = default_template!("slack.default.fallback");
        callback_id: String = default_template!("slack.default.callbackid");
        icon_emoji: String = default_template!("slack.default.iconemoji");
        icon_url: String = default_template!("slack.default.iconurl");
        image_url: String;
        thumb_url: String;
        link_names: bool, always;
        mrkdwn_in: Vec<String>;
        actions: Vec<Option<SlackAction>>;
        update_message: bool, always;
        post_updates_to_thread: bool;
        timeout: GoDuration, always;
    }
}

impl SlackConfig {
    fn has_token(&self) -> bool {
        !self.app_token.is_empty() || !self.app_token_file.is_empty()
    }

    fn has_url(&self) -> bool {
        self.api_url.is_some() || !self.api_url_file.is_empty()
    }

    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        let url = self.api_url.is_some();
        let file = !self.api_url_file.is_empty();
        at_most_one(&[("api_url", url), ("api_url_file", file)])?;
        inline_or_file("app_token", &self.app_token, &self.app_token_file)?;
        at_most_one(&[("api_url/api_url_file", url || file), ("app_token/app_token_file", self.has_token())])?;

        let authorized = self.http_config.as_ref().is_some_and(|http| http.authorization.is_some());
        required(!(self.has_token() && authorized), "http authorization can't be set when using Slack App tokens")
            .map_err(|stop| stop.at_key("http_config.authorization"))
    }

    /// Sets this integration up to post as a Slack app: `app_token` becomes the bearer token of the `http_config`, and
    /// `app_url` the URL to which messages are sent.
    fn use_app_token(&mut self, shared: &Shared<'_>) -> Result<(), Stop> {
        let http = Arc::make_mut(self.http_config.get_or_insert_with(|| Arc::new(Http::initial())));
        required(http.authorization.is_none(), "http authorization can't be set when using Slack App tokens")?;

        let mut credentials_file = self.app_token_file.clone();
        paths::join(shared.dir, &mut credentials_file);
        http.authorization = Some(Authorization {
            kind: "Bearer".to_owned(),
            credentials: self.app_token.clone(),
            credentials_file,
            credentials_ref: String::new(),
        });

        self.api_url = self.app_url.as_ref().map(|url| SecretUrl(url.0.clone()));
        Ok(())
    }
}

structure! {
    SlackField "slack field" checked {
        title: String;
        value: String;
        short: Option<bool>;
    }
}

impl SlackField {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(!self.title.is_empty(), "missing title in Slack field configuration")?;
        required(!self.value.is_empty(), "missing value in Slack field configuration")
    }
}

structure! {
    SlackAction "slack action" checked {
        kind as "type": String;
        text: String;
        url: String;
        style: String;
        name: String;
        value: String;
        confirm: Option<SlackConfirmation>;
    }
}

impl SlackAction {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(!self.kind.is_empty(), "missing type in Slack action configuration")?;
        required(!self.text.is_empty(), "missing text in Slack action configuration")?;
        if self.url.is_empty() {
            return required(!self.name.is_empty(), "missing name or url in Slack action configuration");
        }

        // An action with a URL is a link, to which the fields of an interactive button do not apply.
        self.name.clear();
        self.value.clear();
        self.confirm = None;
        Ok(())
    }
}

structure! {
    SlackConfirmation "slack confirmation" checked {
        text: String;
        title: String;
        ok_text: String;
        dismiss_text: String;
    }
}

impl SlackConfirmation {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(!self.text.is_empty(), "missing text in Slack confirmation configuration")
    }
}

structure! {
    /// The keys of `global` that `slack_configs` inherit.
    SlackGlobal "global" {
        slack_api_url: Option<SecretUrl>;
        slack_api_url_file: String;
        slack_app_token: SecretText;
        slack_app_token_file: String;
        slack_app_url: Option<HttpUrl> = HttpUrl::known(POST_URL);
    }
}

impl GlobalKeys for SlackGlobal {
    const POSITION: u8 = 2;

    fn check(&self) -> Result<(), Stop> {
        at_most_one(&[
            ("slack_api_url", self.slack_api_url.is_some()),
            ("slack_api_url_file", !self.slack_api_url_file.is_empty()),
        ])?;
        inline_or_file("slack_app_token", &self.slack_app_token, &self.slack_app_token_file)?;

        let has_token = self.slack_app_token.or_file(&self.slack_app_token_file).is_some();
        let has_url = self.slack_api_url.is_some() || !self.slack_api_url_file.is_empty();
        // Both are allowed during a migration from one to the other, if the URLs are equal.
        let is_same_url = matches!(
            (&self.slack_api_url, &self.slack_app_url),
            (Some(api), Some(app)) if api.is_masked() || api.0 == app.0
        );
        required_as(
            FaultKind::Conflict,
            !has_token || !has_url || is_same_url,
            "at most one of slack_app_token/slack_app_token_file & slack_api_url/slack_api_url_file must be configured",
        )
    }
}

impl Settings for SlackConfig {
    type Global = SlackGlobal;

    fn inherit(&mut self, global: &mut SlackGlobal, shared: &Shared<'_>) -> Result<(), Stop> {
        inherit_url(&mut self.app_url, &global.slack_app_url, "no global Slack App URL set")?;
        let authorized = self.http_config.as_ref().is_some_and(|http| http.authorization.is_some());
        if !self.has_token() && !authorized && !self.has_url() {
            self.app_token.clone_from(&global.slack_app_token);
            self.app_token_file.clone_from(&global.slack_app_token_file);
        }

        shared.inherit_http(&mut self.http_config);
        if self.has_token() {
            self.use_app_token(shared)?;
        }

        if !self.has_url() {
            self.api_url.clone_from(&global.slack_api_url);
            self.api_url_file.clone_from(&global.slack_api_url_file);
        }
        required(self.has_url(), "no Slack API URL nor App token set either inline or in a file")?;

        let is_bot = self.api_url.as_ref().is_some_and(|url| url.is_masked() || url.0.to_string() == POST_URL);
        for (key, is_on) in
            [("update_message", self.update_message), ("post_updates_to_thread", self.post_updates_to_thread)]
        {
            required(
                is_bot || !is_on,
                &format!("{key} can only be used with bot tokens. api_url must be set to {POST_URL}"),
            )?;
        }
        Ok(())
    }

    fn remove_derived(&mut self) {
        if self.has_token()
            && let Some(http) = &mut self.http_config
        {
            Arc::make_mut(http).authorization = None;
            self.api_url = None;
        }
    }

    fn timeout(&self) -> Option<std::time::Duration> {
        self.timeout.positive()
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let sender = Sender::new("slack", self.http_config.as_deref(), context)?
            .with_timeout(self.timeout())
            .escaping_markup()
            .requiring(&["channel"]);
        Ok(Box::new(Slack {
            sender,
            config: self.clone(),
            url: SecretUrl::source(self.api_url.as_ref(), &self.api_url_file),
        }))
    }
}

/// The notifier for one entry of `slack_configs`.
struct Slack {
    sender: Sender,
    config: SlackConfig,
    url: SecretSource,
}

/// The timeout for marking a group's previous Slack message as resolved, after a new message was posted for new alerts.
/// It is short, because this node reports the new message as delivered to its peers only after that edit.
const PREVIOUS_EDIT_MAX: Duration = Duration::from_secs(3);
/// The pause before retrying the edit that marks a group's old Slack message as resolved. Slack accepts about one
/// message a second in a channel.
const PREVIOUS_EDIT_PAUSE: Duration = Duration::from_secs(1);

/// Identifies the first Slack message of a group, which later notifications edit or reply to.
#[derive(Clone, Copy)]
struct FirstMessage<'a> {
    thread: &'a str,
    channel: &'a str,
}

/// Whether a notification is posted as a new message, as an edit of the group's first message, or in its thread.
#[derive(Clone, Copy)]
enum Target<'a> {
    New,
    Edit(FirstMessage<'a>),
    Thread(FirstMessage<'a>),
}

/// The JSON body of Slack's response to posting or editing a message.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Reply {
    ok: bool,
    error: String,
    ts: String,
    channel: String,
}

/// The error for a message that Slack did not accept, classified by what can be done about it.
struct Refusal {
    error: NotifyError,
    /// Whether the group's first message can no longer be edited or replied to.
    is_first_lost: bool,
    is_too_long: bool,
    /// Whether Slack cannot post to the channel that the message names.
    is_bad_channel: bool,
}

impl Slack {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        let outcome = self.post_or_update(&mut render, notification).await;
        outcome.map_err(|refusal| render.hide(refusal.error))
    }

    async fn post_or_update(&self, render: &mut Render<'_>, notification: &Notification) -> Result<Receipt, Refusal> {
        let keeps_first = self.config.update_message || self.config.post_updates_to_thread;
        let continues = keeps_first && !notification.is_new_incident;
        if continues && let Some(first) = FirstMessage::of(&notification.receiver_data) {
            match self.update(render, first).await {
                Ok(()) => return Ok(Receipt::with_data(notification.receiver_data.clone())),
                Err(Refusal { error, is_first_lost: true, .. }) => {
                    tracing::warn!(integration = "slack", receiver = &*notification.receiver, err = %render.hide(error),
                        "The group's first message is gone, posting a new one");
                }
                Err(refusal) => return Err(refusal),
            }
        }

        let reply = self.post_or_shorten(render, Target::New).await?;
        if keeps_first && notification.is_new_incident {
            self.resolve_previous(notification).await;
        }
        if !keeps_first || reply.ts.is_empty() || reply.channel.is_empty() {
            return Ok(Receipt::default());
        }

        let mut receiver_data = notification.receiver_data.clone();
        receiver_data.insert(THREAD.to_owned(), ReceiverValue::Text(reply.ts));
        receiver_data.insert(CHANNEL.to_owned(), ReceiverValue::Text(reply.channel));
        Ok(Receipt::with_data(receiver_data))
    }

    /// Updates the group's previous Slack message or thread so that it no longer shows as firing, after new alerts got
    /// a message of their own. A failure is retried once and then only logged, because the new message has been
    /// delivered.
    async fn resolve_previous(&self, notification: &Notification) {
        let Some(first) = FirstMessage::of(&notification.receiver_data) else { return };
        let mut ends = Notification {
            reason: Reason::AllAlertsResolved,
            fingerprints: Vec::new(),
            known: Vec::new(),
            degradations: Degradations::default(),
            ..notification.clone()
        };
        ends.alerts.retain(|alert| alert.resolved_at(notification.now));
        if ends.alerts.is_empty() {
            return;
        }

        let mut render = self.sender.render(&ends);
        let twice = async {
            match self.update(&mut render, first).await {
                Err(refusal) if refusal.error.retry => tokio::time::sleep(PREVIOUS_EDIT_PAUSE).await,
                outcome => return outcome,
            }
            self.update(&mut render, first).await
        };
        let edit = tokio::time::timeout(PREVIOUS_EDIT_MAX, twice).await;
        let error = match edit {
            Ok(Ok(())) => return,
            Ok(Err(refusal)) => render.hide(refusal.error).message,
            Err(late) => late.to_string(),
        };
        tracing::warn!(
            integration = "slack",
            receiver = &*notification.receiver,
            err = error,
            "The previous incident's message was not updated"
        );
    }

    /// Edits the group's `first` message, replies in its thread, or both, as configured. The edit comes first, because
    /// a retry can repeat an edit unnoticed, but not a reply.
    async fn update(&self, render: &mut Render<'_>, first: FirstMessage<'_>) -> Result<(), Refusal> {
        if self.config.update_message {
            self.post_or_shorten(render, Target::Edit(first)).await?;
        }

        if self.config.post_updates_to_thread {
            match self.post_or_shorten(render, Target::Thread(first)).await {
                Err(refusal) if self.config.update_message => {
                    return Err(Refusal { error: refusal.error.not_caused_by_text(), ..refusal });
                }
                outcome => outcome?,
            };
        }
        Ok(())
    }

    async fn post_or_shorten(&self, render: &mut Render<'_>, target: Target<'_>) -> Result<Reply, Refusal> {
        match self.post(render, target, TEXT_RUNES_MAX).await {
            Err(Refusal { error, is_too_long: true, .. }) => {
                tracing::warn!(integration = "slack", receiver = render.receiver(), err = %render.hide(error),
                    "Message too long for Slack, sending a shorter one");
                self.post(render, target, SHORT_RUNES_MAX).await
            }
            outcome => outcome,
        }
    }

    async fn post(&self, render: &mut Render<'_>, target: Target<'_>, runes_max: usize) -> Result<Reply, Refusal> {
        let url = match target {
            Target::Edit(_) => UPDATE_URL.to_owned(),
            Target::New | Target::Thread(_) => render.url("api_url", &self.url).await?,
        };

        // An incoming webhook has a default channel, so it can do without the configured one.
        let is_webhook = matches!(target, Target::New) && !self.config.has_token() && !url.contains("chat.postMessage");
        let channel = match target {
            Target::Edit(first) | Target::Thread(first) => Ok(first.channel.to_owned()),
            Target::New => render.text("channel", &self.config.channel),
        };
        let channel = if is_webhook { render.optional(channel).unwrap_or_default() } else { channel? };

        let max_length = Limit::Runes(runes_max);
        let outcome = self.post_to(render, url.clone(), &channel, target, max_length).await;
        let is_from_alerts = !channel.is_empty() && channel != self.config.channel;
        if is_webhook && is_from_alerts && outcome.as_ref().is_err_and(|refusal| refusal.is_bad_channel) {
            render.note_invalid("channel", &channel);
            return self.post_to(render, url, "", target, max_length).await;
        }
        outcome
    }

    async fn post_to(
        &self,
        render: &Render<'_>,
        url: String,
        channel: &str,
        target: Target<'_>,
        max_length: Limit,
    ) -> Result<Reply, Refusal> {
        let body = self.message(render, channel, target, max_length)?;
        let request = Request { body_wanted: true, ..Request::post_json(url, body) };
        let response = self.sender.exchange(request).await?;
        self.check_response(&response).map_err(|refusal| refusal.in_channel(channel))
    }

    fn message(
        &self,
        render: &Render<'_>,
        channel: &str,
        target: Target<'_>,
        max_length: Limit,
    ) -> Result<String, NotifyError> {
        let config = &self.config;
        json::try_body(1024, |out| {
            let mut root = json::object(out);
            root.text_unless_empty("channel", channel);
            match target {
                Target::New => {}
                Target::Edit(first) => root.text("ts", first.thread),
                Target::Thread(first) => root.text("thread_ts", first.thread),
            }

            root.text_unless_empty("username", &render.text("username", &config.username)?);
            root.text_unless_empty("icon_emoji", &render.text("icon_emoji", &config.icon_emoji)?);
            root.text_unless_empty("icon_url", &render.text("icon_url", &config.icon_url)?);
            if config.link_names {
                root.boolean("link_names", true);
            }
            root.text_unless_empty("text", &render.fitted("message_text", &config.message_text, max_length)?);
            self.attachment(render, max_length, root.array("attachments").object())
        })
    }

    fn attachment(&self, render: &Render<'_>, max_length: Limit, mut out: Object<'_>) -> Result<(), NotifyError> {
        let config = &self.config;
        out.text_unless_empty("title", &render.runes("title", &config.title, TITLE_RUNES_MAX)?);
        out.text_unless_empty("title_link", &render.text("title_link", &config.title_link)?);
        out.text_unless_empty("pretext", &render.text("pretext", &config.pretext)?);
        out.text("text", &render.fitted("text", &config.text, max_length)?);
        out.text("fallback", &render.text("fallback", &config.fallback)?);
        out.text("callback_id", &render.text("callback_id", &config.callback_id)?);

        if config.fields.iter().any(Option::is_some) && !render.is_last_form() {
            let mut fields = out.array("fields");
            for field in config.fields.iter().flatten() {
                self.field(render, field, &mut fields)?;
            }
        }
        if config.actions.iter().any(Option::is_some) && !render.is_last_form() {
            let mut actions = out.array("actions");
            for action in config.actions.iter().flatten() {
                push_action(render, action, &mut actions)?;
            }
        }

        out.text_unless_empty("image_url", &render.text("image_url", &config.image_url)?);
        out.text_unless_empty("thumb_url", &render.text("thumb_url", &config.thumb_url)?);
        out.text("footer", &render.text("footer", &config.footer)?);
        out.text_unless_empty("color", &render.text("color", &config.color)?);

        let mut marked_up = out.array("mrkdwn_in");
        if config.mrkdwn_in.is_empty() {
            for part in MARKED_UP {
                marked_up.text(part);
            }
        }
        for part in &config.mrkdwn_in {
            marked_up.text(part);
        }
        Ok(())
    }

    fn field(&self, render: &Render<'_>, field: &SlackField, fields: &mut Array<'_>) -> Result<(), NotifyError> {
        let mut out = fields.object();
        out.text_unless_empty("title", &render.text("field title", &field.title)?);
        out.text_unless_empty("value", &render.text("field value", &field.value)?);
        out.boolean("short", field.short.unwrap_or(self.config.short_fields));
        Ok(())
    }

    /// Checks the status and the body of `response`, because Slack also reports errors with status 200.
    fn check_response(&self, response: &Response) -> Result<Reply, Refusal> {
        if let Err(error) = http_status::check(response, &[429], self.sender.now()) {
            return Err(Refusal::of(error, &String::from_utf8_lossy(&response.body)));
        }

        let content_type = response.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        if content_type.starts_with("application/json") { json_reply(response) } else { plain_reply(response) }
    }
}

fn plain_reply(response: &Response) -> Result<Reply, Refusal> {
    if !response.body_complete {
        return Err(http_status::unreadable_as_client_error("could not read the answer").into());
    }

    let body = String::from_utf8_lossy(&response.body);
    if body == "ok" {
        return Ok(Reply::default());
    }

    let error = http_status::refused(&format!("error response from Slack: {body}"));
    Err(Refusal::of(error, &body))
}

fn json_reply(response: &Response) -> Result<Reply, Refusal> {
    let reply: Reply = serde_json::from_slice(&response.body).map_err(|error| {
        http_status::unreadable_as_client_error(&format!("could not unmarshal JSON response: {error}"))
    })?;
    if reply.ok {
        return Ok(reply);
    }

    let code = reply.error.as_str();
    let error = NotifyError {
        retry: TRANSIENT.contains(&code),
        may_be_content: BAD_CONTENT.contains(&code) || TOO_LONG.contains(&code),
        ..http_status::refused(&format!("error response from Slack: {}", http_status::reason_or_body(response, code)))
    };
    Err(Refusal { is_first_lost: MESSAGE_LOST.contains(&code), ..Refusal::of(error, code) })
}

impl Notifier for Slack {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}

impl<'a> FirstMessage<'a> {
    fn of(receiver_data: &'a ReceiverData) -> Option<Self> {
        let text = |key| match receiver_data.get(key) {
            Some(ReceiverValue::Text(text)) if !text.is_empty() => Some(text.as_str()),
            _ => None,
        };
        Some(FirstMessage { thread: text(THREAD)?, channel: text(CHANNEL)? })
    }
}

impl Refusal {
    /// Wraps `error`, and notes whether Slack found the message too long or the channel unusable. `answer` is Slack's
    /// error code, or a response body that may contain one.
    fn of(error: NotifyError, answer: &str) -> Self {
        let names = |codes: &[&str]| codes.iter().any(|code| answer.contains(code));
        Refusal { error, is_first_lost: false, is_too_long: names(&TOO_LONG), is_bad_channel: names(&BAD_CHANNEL) }
    }

    fn in_channel(mut self, channel: &str) -> Self {
        self.error.message = format!("channel {}: {}", quote(channel), self.error.message);
        self
    }
}

impl From<NotifyError> for Refusal {
    fn from(error: NotifyError) -> Self {
        Refusal { error, is_first_lost: false, is_too_long: false, is_bad_channel: false }
    }
}

fn push_action(render: &Render<'_>, action: &SlackAction, actions: &mut Array<'_>) -> Result<(), NotifyError> {
    let mut out = actions.object();
    for (name, source) in [
        ("type", &action.kind),
        ("text", &action.text),
        ("url", &action.url),
        ("style", &action.style),
        ("name", &action.name),
        ("value", &action.value),
    ] {
        out.text_unless_empty(name, &render.text(name, source)?);
    }

    let Some(SlackConfirmation { text, title, ok_text, dismiss_text }) = &action.confirm else { return Ok(()) };
    let mut out = out.object("confirm");
    for (name, source) in [("text", text), ("title", title), ("ok_text", ok_text), ("dismiss_text", dismiss_text)] {
        out.text_unless_empty(name, &render.text(name, source)?);
    }
    Ok(())
}
