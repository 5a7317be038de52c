//! The e-mail integration: one mail for each notification, over one connection to the configured server.
//!
//! [`message`] writes the mail, with the help of [`address`] and [`encode`]; [`smtp`] hands it over, with the
//! help of [`auth`] and [`wire`]. Templates and addresses come first, so that what can never work costs no
//! connection and is not tried again; whatever a server or the network says may be different next time.

mod address;
mod auth;
mod encode;
mod message;
mod replies;
mod smtp;
mod wire;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use super::{BuildContext, BuildError};
use crate::{
    clock::Clock,
    http_client,
    integrations::{
        FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Receipt, configs::EmailConfig,
    },
    random::Random,
    template::Templates,
};

/// Makes the integration ready.
///
/// Certificates are read at each notification, so that replaced ones are used; what is wrong with them now
/// is only said, as the reference accepts such a configuration.
///
/// # Errors
/// TLS or proxy settings of `auth_oauth2` that cannot be used.
pub fn build(config: &EmailConfig, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
    let encrypts = config.require_tls || smtp::implicit_tls(config);
    if encrypts && let Err(error) = http_client::client_config(&config.tls, &[]) {
        tracing::warn!(
            smarthost = format!("{}:{}", config.smarthost_host, config.smarthost_port),
            error = error.to_string(),
            "tls_config of an e-mail receiver cannot be used: its notifications will fail"
        );
    }
    let tokens =
        config.auth_oauth2.as_deref().map(|oauth2| http_client::TokenSource::new(oauth2, "email", &context.http));
    Ok(Box::new(Email {
        tokens: tokens.transpose()?,
        config: config.clone(),
        templates: context.templates.clone(),
        clock: context.clock.clone(),
        random: context.random.clone(),
        dialer: http_client::Dialer::new(context.clock.clone()),
        hostname: hostname(),
        rehearsal: context.http.rehearsal.clone(),
    }))
}

struct Email {
    config: EmailConfig,
    templates: Arc<Templates>,
    clock: Clock,
    random: Random,
    dialer: http_client::Dialer,
    /// For message ids.
    hostname: String,
    rehearsal: Option<http_client::Rehearsal>,
    /// With `auth_oauth2`.
    tokens: Option<http_client::TokenSource>,
}

/// How often a mail that the server finds too large is written anew, with fewer alerts.
const SHORTENED_MAX: usize = 4;

impl Email {
    /// `bytes_max`: what the server takes, if it has said so.
    fn compose(&self, notification: &Notification, bytes_max: Option<usize>) -> Result<message::Message, NotifyError> {
        let occasion = message::Occasion {
            templates: &self.templates,
            notification,
            now: self.clock.now(),
            random: &self.random,
            hostname: &self.hostname,
        };
        message::compose(&self.config, &occasion, bytes_max).map_err(|error| NotifyError {
            message: error.to_string(),
            retry: false,
            reason: FailureReason::Other,
            progress: Progress::NotSent,
            retry_after: None,
            counts_at_once: false,
        })
    }
}

impl Email {
    async fn deliver(&self, message: &message::Message, notification: &Notification) -> Result<(), smtp::Failure> {
        let post = smtp::Post { config: &self.config, dialer: &self.dialer, tokens: self.tokens.as_ref() };
        post.deliver(message, &notification.handed_over).await
    }

    /// What would be handed over, as an error: so do the clients of the other integrations.
    fn script(&self, message: &message::Message) -> NotifyError {
        let recipients: Vec<String> =
            message.to.iter().map(|to| format!("RCPT TO:<{}>\n", to.for_smtp(true))).collect();
        let server = format!("{}:{}", self.config.smarthost_host, self.config.smarthost_port);
        NotifyError {
            message: format!(
                "SMTP {server}\nMAIL FROM:<{}>\n{}\n{}",
                message.from.for_smtp(true),
                recipients.concat(),
                message.text.replace("\r\n", "\n")
            ),
            retry: false,
            reason: FailureReason::Other,
            progress: Progress::NotSent,
            retry_after: None,
            counts_at_once: false,
        }
    }
}

impl Notifier for Email {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(async move {
            let mut message = self.compose(notification, None)?;
            if let Some(rehearsal) = &self.rehearsal {
                rehearsal.note();
                return Err(self.script(&message));
            }
            for _ in 0..SHORTENED_MAX {
                let outcome = self.deliver(&message, notification).await;
                let Some(bytes_max) = outcome.as_ref().err().and_then(smtp::Failure::bytes_max) else {
                    outcome?;
                    return Ok(Receipt::default());
                };
                let shorter = self.compose(notification, Some(bytes_max))?;
                if shorter.text.len() >= message.text.len() {
                    outcome?;
                }
                message = shorter;
            }
            self.deliver(&message, notification).await?;
            Ok(Receipt::default())
        })
    }
}

/// The name of this machine, as far as it can stand in a message id.
fn hostname() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let name: String = name.chars().filter(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_')).collect();
    if name.is_empty() { "localhost.localdomain".to_owned() } else { name }
}
