//! The Webex integration: a message to a room, posted as a bot (tests/alertmanager/receivers.md). The bot's token is
//! the `authorization` of the `http_config`.

use std::sync::Arc;

use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, GlobalKeys, Notification, Notifier, NotifyError, NotifyFuture, Receipt, Settings,
        Shared,
        common::{
            address,
            inherit::inherit_url,
            json,
            limit::Limit,
            sender::{Render, Sender},
        },
        registry::default_template,
    },
    net::{
        http_client::Request,
        settings::{http::Http, required, values::HttpUrl},
    },
};

const MESSAGE_BYTES_MAX: usize = 7439;

structure! {
    /// One entry of `webex_configs`.
    WebexConfig "webex_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        api_url: Option<HttpUrl>;
        message: String = default_template!("webex.default.message");
        room_id: String;
    }
}

impl WebexConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(!self.room_id.is_empty(), "missing room_id on webex_config")?;
        let authorized = self.http_config.as_ref().is_some_and(|http| http.authorization.is_some());
        required(authorized, "missing webex_configs.http_config.authorization")
    }
}

structure! {
    /// The keys of `global` that `webex_configs` inherit.
    WebexGlobal "global" {
        webex_api_url: Option<HttpUrl> = HttpUrl::known("https://webexapis.com/v1/messages");
    }
}

impl GlobalKeys for WebexGlobal {
    const POSITION: u8 = 8;
}

impl Settings for WebexConfig {
    type Global = WebexGlobal;

    fn inherit(&mut self, global: &mut WebexGlobal, shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        inherit_url(&mut self.api_url, &global.webex_api_url, "no global Webex URL set")
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let sender =
            Sender::new("webex", self.http_config.as_deref(), context)?.escaping_markup().requiring(&["room_id"]);
        Ok(Box::new(Webex { sender, config: self.clone(), api_url: HttpUrl::text(self.api_url.as_ref()) }))
    }
}

/// The notifier for one Webex room.
struct Webex {
    sender: Sender,
    config: WebexConfig,
    api_url: String,
}

impl Webex {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        render.add_secrets(address::tokens(&self.api_url));
        self.post(&render).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &Render<'_>) -> Result<Receipt, NotifyError> {
        let message = render.fitted("message", &self.config.message, Limit::Bytes(MESSAGE_BYTES_MAX))?;
        let room = render.text("room_id", &self.config.room_id)?;

        let body = json::body(message.len() + 128, |out| {
            let mut root = json::object(out);
            root.text("markdown", &message);
            root.text_unless_empty("roomId", &room);
        });
        self.sender.deliver(Request::post_json(self.api_url.clone(), body), &[429]).await
    }
}

impl Notifier for Webex {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
