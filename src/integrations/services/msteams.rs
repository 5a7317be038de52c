//! The Microsoft Teams integration for connectors: posts a message card (tests/alertmanager/receivers.md).

use std::sync::Arc;

use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, Notification, Notifier, NotifyError, NotifyFuture, Receipt, Settings, Shared,
        common::{
            http_status, json,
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

/// The maximum size of the text after JSON escaping. Connectors accept 28 kB for the whole request.
const TEXT_BYTES_MAX: usize = 20_000;
/// Phrases in a response body that indicate a failure. A Teams connector responds with 200 even if it could not deliver
/// the message.
const FAILURES: [&str; 2] = ["returned HTTP error", "delivery failed"];
const RED: &str = "8C1A1A";
const GREEN: &str = "2DC72D";

structure! {
    /// One entry of `msteams_configs`.
    MsTeamsConfig "msteams_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        webhook_url: Option<SecretUrl>;
        webhook_url_file: String;
        title: String = default_template!("msteams.default.title");
        summary: String = default_template!("msteams.default.summary");
        text: String = default_template!("msteams.default.text");
    }
}

impl MsTeamsConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        exactly_one([
            ("webhook_url", self.webhook_url.is_some()),
            ("webhook_url_file", !self.webhook_url_file.is_empty()),
        ])
    }
}

impl Settings for MsTeamsConfig {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        Ok(())
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let sender = Sender::new("msteams", self.http_config.as_deref(), context)?.escaping_markup();
        Ok(Box::new(MsTeams {
            sender,
            config: self.clone(),
            url: SecretUrl::source(self.webhook_url.as_ref(), &self.webhook_url_file),
        }))
    }

    fn deprecation(&self) -> Option<&'static str> {
        let url = self.webhook_url.as_ref()?.0.to_string();
        let is_connector = url.contains("webhook.office.com") || url.contains("outlook.office.com");
        is_connector.then_some(
            "Microsoft has retired the connectors of Office 365: \
             make a workflow, and give its URL to msteamsv2_configs",
        )
    }
}

/// The notifier for one connector of a Teams channel.
struct MsTeams {
    sender: Sender,
    config: MsTeamsConfig,
    url: SecretSource,
}

impl MsTeams {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        self.post(&mut render, notification).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &mut Render<'_>, notification: &Notification) -> Result<Receipt, NotifyError> {
        let url = render.url("webhook_url_file", &self.url).await?;
        let request = Request { body_wanted: true, ..Request::post_json(url, self.card(render, notification)?) };
        let response = self.sender.exchange(request).await?;
        http_status::check(&response, &[], self.sender.now())?;

        let body = String::from_utf8_lossy(&response.body);
        let has_failed = FAILURES.iter().any(|words| body.to_lowercase().contains(&words.to_lowercase()));
        if !has_failed {
            return Ok(Receipt::default());
        }

        let retry = body.contains("429");
        Err(NotifyError { retry, may_be_content: !retry, ..http_status::refused(&format!("Teams: {body}")) })
    }

    fn card(&self, render: &Render<'_>, notification: &Notification) -> Result<String, NotifyError> {
        let config = &self.config;
        json::try_body(1024, |out| {
            let mut root = json::object(out);
            root.text("@context", "http://schema.org/extensions");
            root.text("type", "MessageCard");
            root.text("title", &render.text("title", &config.title)?);
            root.text("summary", &render.text("summary", &config.summary)?);
            root.text("text", &render.fitted("text", &config.text, Limit::JsonBytes(TEXT_BYTES_MAX))?);
            root.text("themeColor", if notification.is_firing() { RED } else { GREEN });
            Ok(())
        })
    }
}

impl Notifier for MsTeams {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
