//! The Microsoft Teams integration for workflows: posts an adaptive card (tests/alertmanager/receivers.md).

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

/// The maximum size of a card's title and text together, after JSON escaping. A Teams workflow answers 202 at once, but
/// fails later if the request is too large: at 28 kB by its documentation, and at 24 kB in practice.
const TEXTS_BYTES_MAX: usize = 20_000;
const TITLE_RUNES_MAX: usize = 1000;
const CARD_TYPE: &str = "application/vnd.microsoft.card.adaptive";
const CARD_SCHEMA: &str = "http://adaptivecards.io/schemas/adaptive-card.json";
const CARD_VERSION: &str = "1.2";
/// The name of red in adaptive cards.
const RED: &str = "Attention";
const GREEN: &str = "Good";

structure! {
    /// One entry of `msteamsv2_configs`.
    MsTeamsV2Config "msteamsv2_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        webhook_url: Option<SecretUrl>;
        webhook_url_file: String;
        title: String = default_template!("msteamsv2.default.title");
        text: String = default_template!("msteamsv2.default.text");
    }
}

impl MsTeamsV2Config {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        exactly_one([
            ("webhook_url", self.webhook_url.is_some()),
            ("webhook_url_file", !self.webhook_url_file.is_empty()),
        ])
    }
}

impl Settings for MsTeamsV2Config {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        if let Some(own) = &mut self.http_config
            && own.proxy_url.is_none()
            && shared.http.proxy_url.is_some()
        {
            Arc::make_mut(own).proxy_url.clone_from(&shared.http.proxy_url);
        }
        Ok(())
    }

    fn remove_derived(&mut self) {
        if let Some(http) = self.http_config.as_mut().filter(|http| http.proxy_from_environment) {
            Arc::make_mut(http).proxy_url = None;
        }
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let sender = Sender::new("msteamsv2", self.http_config.as_deref(), context)?.escaping_markup();
        Ok(Box::new(MsTeamsV2 {
            sender,
            config: self.clone(),
            url: SecretUrl::source(self.webhook_url.as_ref(), &self.webhook_url_file),
        }))
    }

    fn deprecation(&self) -> Option<&'static str> {
        let url = self.webhook_url.as_ref()?.0.to_string();
        url.contains("logic.azure.com")
            .then_some("workflow URLs at logic.azure.com stopped on 30 November 2025: copy the workflow's new URL")
    }
}

/// The notifier for one workflow that posts to Teams.
struct MsTeamsV2 {
    sender: Sender,
    config: MsTeamsV2Config,
    url: SecretSource,
}

impl MsTeamsV2 {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        self.post(&mut render, notification).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &mut Render<'_>, notification: &Notification) -> Result<Receipt, NotifyError> {
        let url = render.url("webhook_url_file", &self.url).await?;
        self.sender.deliver(Request::post_json(url, self.message(render, notification)?), &[]).await
    }

    fn message(&self, render: &Render<'_>, notification: &Notification) -> Result<String, NotifyError> {
        let title = render.runes("title", &self.config.title, TITLE_RUNES_MAX)?;
        // Teams shows a title that begins with a line break as code.
        let title = title.trim_start_matches(['\r', '\n']);
        let max_length = Limit::JsonBytes(TEXTS_BYTES_MAX).remaining_after(title);
        let text = render.fitted("text", &self.config.text, max_length)?;

        Ok(json::body(1024, |out| {
            let mut root = json::object(out);
            root.text("type", "message");

            let mut attachments = root.array("attachments");
            let mut attachment = attachments.object();
            attachment.text("contentType", CARD_TYPE);
            attachment.null("contentUrl");
            push_card(attachment.object("content"), title, &text, notification.is_firing());
        }))
    }
}

fn push_card(mut card: json::Object<'_>, title: &str, text: &str, firing: bool) {
    card.text("$schema", CARD_SCHEMA);
    card.text("type", "AdaptiveCard");
    card.text("version", CARD_VERSION);

    let mut body = card.array("body");
    let mut block = body.object();
    block.text("type", "TextBlock");
    block.text("text", title);
    block.text("weight", "Bolder");
    block.text("size", "Medium");
    block.boolean("wrap", true);
    block.text("style", "heading");
    block.text("color", if firing { RED } else { GREEN });
    block.end();

    let mut block = body.object();
    block.text("type", "TextBlock");
    block.text("text", text);
    block.boolean("wrap", true);
    block.end();
    body.end();

    card.object("msteams").text("width", "full");
}

impl Notifier for MsTeamsV2 {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
