//! The Discord integration: a message with one embed, for a channel's webhook (tests/alertmanager/receivers.md).

use std::sync::Arc;

use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, Notification, Notifier, NotifyError, NotifyFuture, Receipt, Settings, Shared,
        common::{
            json,
            limit::Limit,
            sender::{Render, Sender},
        },
        registry::default_template,
    },
    net::{
        http_client::Request,
        settings::{SecretSource, exactly_one, http::Http, values::SecretUrl},
    },
};

const TITLE_RUNES_MAX: usize = 256;
const MESSAGE_RUNES_MAX: usize = 4096;
const CONTENT_RUNES_MAX: usize = 2000;
const RED: u32 = 0x99_2D_22;
const GREEN: u32 = 0x2E_CC_71;

structure! {
    /// One entry of `discord_configs`.
    DiscordConfig "discord_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        webhook_url: Option<SecretUrl>;
        webhook_url_file: String;
        content: String;
        title: String = default_template!("discord.default.title");
        message: String = default_template!("discord.default.message");
        username: String;
        avatar_url: String;
    }
}

impl DiscordConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        exactly_one([
            ("webhook_url", self.webhook_url.is_some()),
            ("webhook_url_file", !self.webhook_url_file.is_empty()),
        ])
    }
}

impl Settings for DiscordConfig {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        Ok(())
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let mut config = self.clone();
        // The message is as useful without an avatar.
        if !could_be_url(&config.avatar_url) {
            tracing::warn!(integration = "discord", avatar_url = config.avatar_url, "Ignoring invalid avatar_url");
            config.avatar_url.clear();
        }

        let sender = Sender::new("discord", self.http_config.as_deref(), context)?.escaping_markup();
        Ok(Box::new(Discord {
            sender,
            config,
            url: SecretUrl::source(self.webhook_url.as_ref(), &self.webhook_url_file),
        }))
    }
}

/// The notifier for one Discord channel.
struct Discord {
    sender: Sender,
    config: DiscordConfig,
    url: SecretSource,
}

impl Discord {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        self.post(&mut render, notification).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &mut Render<'_>, notification: &Notification) -> Result<Receipt, NotifyError> {
        let url = render.url("webhook_url_file", &self.url).await?;
        let request = Request::post_json(url, self.message(render, notification)?);
        self.sender.deliver(request, &[429]).await
    }

    fn message(&self, render: &Render<'_>, notification: &Notification) -> Result<String, NotifyError> {
        let config = &self.config;
        json::try_body(1024, |out| {
            let mut root = json::object(out);
            root.text("content", &render.runes("content", &config.content, CONTENT_RUNES_MAX)?);

            let mut embeds = root.array("embeds");
            let mut embed = embeds.object();
            embed.text("title", &render.runes("title", &config.title, TITLE_RUNES_MAX)?);
            embed.text("description", &render.fitted("message", &config.message, Limit::Runes(MESSAGE_RUNES_MAX))?);
            embed.integer("color", if notification.is_firing() { RED } else { GREEN });
            embed.end();
            embeds.end();

            if !render.is_last_form() {
                root.text_unless_empty("username", &config.username);
                root.text_unless_empty("avatar_url", &config.avatar_url);
            }
            Ok(())
        })
    }
}

/// Whether `text` could be a URL. Only control characters and invalid percent-encoding are rejected.
fn could_be_url(text: &str) -> bool {
    let encodes = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    !text.chars().any(|c| c.is_ascii_control()) && text.split('%').skip(1).all(encodes)
}

impl Notifier for Discord {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
