//! The Microsoft Teams integration of connectors: a message card (docs/alertmanager/receivers.md).

use super::{
    BuildContext, BuildError, http_status, json,
    room::Room,
    sender::{Render, Sender},
};
use crate::{
    http_client::Request,
    integrations::{Notification, Notifier, NotifyError, NotifyFuture, Receipt, configs::MsTeamsConfig},
};

/// Of the text, as it is written in the request. Connectors take 28 kB in all.
const TEXT_BYTES_MAX: usize = 20_000;
/// A connector answers 200 whatever Teams says, and tells of it in the text.
const FAILURES: [&str; 2] = ["returned HTTP error", "delivery failed"];
const RED: &str = "8C1A1A";
const GREEN: &str = "2DC72D";

/// One connector of a Teams channel.
pub struct MsTeams {
    sender: Sender,
    config: MsTeamsConfig,
}

impl MsTeams {
    /// # Errors
    /// An `http_config` that cannot be used.
    pub fn new(config: &MsTeamsConfig, context: &BuildContext) -> Result<Self, BuildError> {
        Ok(MsTeams { sender: Sender::new(&config.http, "msteams", context)?, config: config.clone() })
    }

    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        self.post(&mut render, notification).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &mut Render<'_>, notification: &Notification) -> Result<Receipt, NotifyError> {
        let url = render.url("webhook_url_file", &self.config.webhook_url).await?;
        let request = Request { body_wanted: true, ..Request::post_json(url, self.card(render, notification)?) };
        let response = self.sender.exchange(request).await?;
        http_status::check(&response, &[], self.sender.now())?;
        let said = String::from_utf8_lossy(&response.body);
        match FAILURES.iter().any(|words| said.to_lowercase().contains(&words.to_lowercase())) {
            true => Err(NotifyError { retry: said.contains("429"), ..http_status::refused(&format!("Teams: {said}")) }),
            false => Ok(Receipt::default()),
        }
    }

    fn card(&self, render: &Render<'_>, notification: &Notification) -> Result<String, NotifyError> {
        let config = &self.config;
        json::try_body(1024, |out| {
            let mut root = json::object(out);
            root.text("@context", "http://schema.org/extensions");
            root.text("type", "MessageCard");
            root.text("title", &render.text("title", &config.title)?);
            root.text("summary", &render.text("summary", &config.summary)?);
            root.text("text", &render.fitted("text", &config.text, Room::JsonBytes(TEXT_BYTES_MAX))?);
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
