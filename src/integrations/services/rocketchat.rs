//! The Rocket.Chat integration: a message with one attachment, posted as a user (tests/alertmanager/receivers.md).

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};
use serde::Deserialize;

use crate::{
    go::yaml::{
        FaultKind,
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, GlobalKeys, Notification, Notifier, NotifyError, NotifyFuture, Receipt, Settings,
        Shared,
        common::{
            address, http_status,
            inherit::{inherit_secret, inherit_url},
            json::{self, Object},
            limit::Limit,
            sender::{Render, Sender, secret_at_build, secret_header},
        },
        registry::default_template,
    },
    net::{
        http_client::{Request, Response},
        settings::{
            http::Http,
            inline_or_file, required_as,
            values::{HttpUrl, SecretText},
        },
    },
};

const POST_PATH: &str = "/api/v1/chat.postMessage";
const AUTH_TOKEN: HeaderName = HeaderName::from_static("x-auth-token");
const USER_ID: HeaderName = HeaderName::from_static("x-user-id");
const TITLE_RUNES_MAX: usize = 1024;
/// The maximum length of a text. It is the default of the server's `Message_MaxAllowedSize`.
const TEXT_RUNES_MAX: usize = 5000;

structure! {
    /// One entry of `rocketchat_configs`.
    RocketChatConfig "rocketchat_configs" checked {
        send_resolved: bool = false, always;
        http_config: Option<Arc<Http>>;
        api_url: Option<HttpUrl>;
        token_id: SecretText;
        token_id_file: String;
        token: SecretText;
        token_file: String;
        channel: String;
        color: String = "{{ if eq .Status \"firing\" }}red{{ else }}green{{ end }}".to_owned();
        title: String = default_template!("rocketchat.default.title");
        title_link: String = default_template!("rocketchat.default.titlelink");
        text: String = default_template!("rocketchat.default.text");
        message_text: String;
        fields: Vec<Option<RocketChatField>>;
        short_fields: bool, always;
        emoji: String = default_template!("rocketchat.default.emoji");
        icon_url: String = default_template!("rocketchat.default.iconurl");
        image_url: String;
        thumb_url: String;
        link_names: bool, always;
        actions: Vec<Option<RocketChatAction>>;
    }
}

impl RocketChatConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        inline_or_file("token", &self.token, &self.token_file)?;
        inline_or_file("token_id", &self.token_id, &self.token_id_file)
    }
}

structure! {
    RocketChatField "rocketchat field" {
        short: Option<bool>, always;
        title: String, always;
        value: String, always;
    }
}

structure! {
    RocketChatAction "rocketchat action" {
        kind as "type": String, always;
        text: String, always;
        url: String, always;
        imageurl: String, always;
        iswebview: bool, always;
        webviewheightratio: String, always;
        msg: String, always;
        msginchatwindow: bool, always;
        msgprocessingtype: String, always;
    }
}

structure! {
    /// The keys of `global` that `rocketchat_configs` inherit.
    RocketChatGlobal "global" {
        rocketchat_api_url: Option<HttpUrl> = HttpUrl::known("https://open.rocket.chat/");
        rocketchat_token: SecretText;
        rocketchat_token_file: String;
        rocketchat_token_id: SecretText;
        rocketchat_token_id_file: String;
    }
}

impl GlobalKeys for RocketChatGlobal {
    const POSITION: u8 = 9;

    fn check(&self) -> Result<(), Stop> {
        inline_or_file("rocketchat_token", &self.rocketchat_token, &self.rocketchat_token_file)?;
        inline_or_file("rocketchat_token_id", &self.rocketchat_token_id, &self.rocketchat_token_id_file)
    }
}

impl Settings for RocketChatConfig {
    type Global = RocketChatGlobal;

    fn inherit(&mut self, global: &mut RocketChatGlobal, shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);

        let is_given = inherit_secret(
            (&mut self.token_id, &mut self.token_id_file),
            (&global.rocketchat_token_id, &global.rocketchat_token_id_file),
        );
        required_as(FaultKind::NoGlobal, is_given, "no global Rocketchat TokenID set either inline or in a file")?;

        let is_given = inherit_secret(
            (&mut self.token, &mut self.token_file),
            (&global.rocketchat_token, &global.rocketchat_token_file),
        );
        required_as(FaultKind::NoGlobal, is_given, "no global Rocketchat Token set either inline or in a file")?;

        inherit_url(&mut self.api_url, &global.rocketchat_api_url, "no global Rocketchat URL set")
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let token = secret_at_build("token_file", &self.token.source(&self.token_file), context)?;
        let token_id = secret_at_build("token_id_file", &self.token_id.source(&self.token_id_file), context)?;

        let sender =
            Sender::new("rocketchat", self.http_config.as_deref(), context)?.escaping_markup().requiring(&["channel"]);
        Ok(Box::new(RocketChat {
            sender,
            config: self.clone(),
            url: address::join(&HttpUrl::text(self.api_url.as_ref()), POST_PATH),
            token: secret_header("token", &token)?,
            token_id: secret_header("token_id", &token_id)?,
            secrets: [token, token_id],
        }))
    }
}

/// The notifier for one entry of `rocketchat_configs`.
struct RocketChat {
    sender: Sender,
    config: RocketChatConfig,
    url: String,
    token: HeaderValue,
    token_id: HeaderValue,
    secrets: [String; 2],
}

/// The JSON body of Rocket.Chat's response.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Reply {
    success: bool,
    error: String,
}

impl RocketChat {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        render.add_secrets(address::tokens(&self.url));
        render.add_secrets(self.secrets.iter().cloned());
        self.post(&render).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &Render<'_>) -> Result<Receipt, NotifyError> {
        let mut request = Request::post_json(self.url.clone(), self.message(render)?);
        request.headers.extend(self.credentials());

        let response = self.sender.exchange(Request { body_wanted: true, ..request }).await?;
        http_status::check(&response, &[], self.sender.now())?;
        check_response(&response)?;
        Ok(Receipt::default())
    }

    fn credentials(&self) -> HeaderMap {
        HeaderMap::from_iter([(AUTH_TOKEN, self.token.clone()), (USER_ID, self.token_id.clone())])
    }

    fn message(&self, render: &Render<'_>) -> Result<String, NotifyError> {
        let config = &self.config;
        json::try_body(512, |out| {
            let mut root = json::object(out);
            root.text_unless_empty("channel", &render.text("channel", &config.channel)?);
            root.text_unless_empty(
                "text",
                &render.fitted("message_text", &config.message_text, Limit::Runes(TEXT_RUNES_MAX))?,
            );
            root.text_unless_empty("emoji", &render.text("emoji", &config.emoji)?);
            root.text_unless_empty("avatar", &render.text("icon_url", &config.icon_url)?);
            self.attachment(render, root.array("attachments").object())
        })
    }

    fn attachment(&self, render: &Render<'_>, mut out: Object<'_>) -> Result<(), NotifyError> {
        let config = &self.config;
        out.text_unless_empty("title", &render.runes("title", &config.title, TITLE_RUNES_MAX)?);
        out.text_unless_empty("title_link", &render.text("title_link", &config.title_link)?);
        out.text_unless_empty("text", &render.fitted("text", &config.text, Limit::Runes(TEXT_RUNES_MAX))?);
        for (name, source) in
            [("image_url", &config.image_url), ("thumb_url", &config.thumb_url), ("color", &config.color)]
        {
            out.text_unless_empty(name, &render.text(name, source)?);
        }

        if config.fields.iter().any(Option::is_some) && !render.is_last_form() {
            let mut fields = out.array("fields");
            for field in config.fields.iter().flatten() {
                let mut out = fields.object();
                out.boolean("short", field.short.unwrap_or(config.short_fields));
                out.text_unless_empty("title", &render.text("field title", &field.title)?);
                out.text_unless_empty("value", &render.text("field value", &field.value)?);
            }
        }

        if config.actions.iter().any(Option::is_some) && !render.is_last_form() {
            let mut actions = out.array("actions");
            for action in config.actions.iter().flatten() {
                push_action(render, action, actions.object())?;
            }
        }
        Ok(())
    }
}

/// Writes `action` as a button that opens no web view and posts nothing to the chat, whatever type is configured.
fn push_action(render: &Render<'_>, action: &RocketChatAction, mut out: Object<'_>) -> Result<(), NotifyError> {
    out.text("type", "button");
    out.text_unless_empty("text", &render.text("action text", &action.text)?);
    out.text_unless_empty("url", &render.text("action url", &action.url)?);
    out.boolean("is_webview", false);
    out.text_unless_empty("msg", &render.text("action msg", &action.msg)?);
    out.boolean("msg_in_chat_window", false);
    Ok(())
}

/// Checks the body of `response`, because Rocket.Chat also reports errors with status 200.
fn check_response(response: &Response) -> Result<(), NotifyError> {
    match serde_json::from_slice::<Reply>(&response.body) {
        Ok(reply) if reply.success => Ok(()),
        Ok(reply) => {
            let reason = http_status::reason_or_body(response, &reply.error);
            Err(http_status::refused_content(&format!("error response from Rocket.Chat: {reason}")))
        }
        Err(error) => {
            Err(http_status::unreadable_as_client_error(&format!("could not read the answer of Rocket.Chat: {error}")))
        }
    }
}

impl Notifier for RocketChat {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
