//! The Google Chat integration: posts notifications to a space (a chat room) through its incoming webhook.

use std::sync::Arc;

use http::{HeaderValue, header::CONTENT_TYPE};
use serde_json::{Value, json};

use super::{
    ChatKeys, Options,
    compose::{Part, join, message_id},
    service::{Destination, Sending, Service, json_of, post, unconfirmed},
};
use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, Notifier, Settings, Shared,
        common::{address, http_status, sender::Sender},
        registry::default_template,
    },
    net::settings::{exactly_one, values::SecretUrl},
    template::Markup,
};

/// The rate at which messages are sent. Google Chat allows one a second.
const MESSAGES_PER_MINUTE: u32 = 48;
/// The maximum size of a request body: Google's 32,000 bytes, less the space for the thread key.
const BODY_BYTES_MAX: usize = 31_900;

structure! {
    /// One entry of `googlechat_configs`.
    GoogleChatConfig "googlechat_configs" checked {
        send_resolved: bool = true, always;
        webhook_url: Option<SecretUrl>;
        webhook_url_file: String;
        text: String = default_template!("googlechat.default.text");
        thread: bool;
        ..chat: ChatKeys;
    }
}

impl GoogleChatConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        exactly_one([
            ("webhook_url", self.webhook_url.is_some()),
            ("webhook_url_file", !self.webhook_url_file.is_empty()),
        ])
    }
}

impl Settings for GoogleChatConfig {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.chat.http_config);
        Ok(())
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let url = SecretUrl::source(self.webhook_url.as_ref(), &self.webhook_url_file);
        Options { thread: self.thread, ..Options::new(&self.chat, url, &self.text) }.build(GoogleChat, context)
    }
}

struct GoogleChat;

impl Service for GoogleChat {
    fn name(&self) -> &'static str {
        "googlechat"
    }

    fn markup(&self) -> Markup {
        Markup::GoogleChat
    }

    fn messages_per_minute(&self) -> u32 {
        MESSAGES_PER_MINUTE
    }

    fn fits(&self, parts: &[Arc<Part>]) -> bool {
        body(parts).to_string().len() <= BODY_BYTES_MAX
    }

    /// Returns the key under which messages are rate-limited: the webhook URL without its query. All webhooks of one
    /// Google Chat space share a rate limit, and their URLs differ only in the query.
    fn address(&self, destination: &Destination) -> String {
        destination.url.split('?').next().unwrap_or_default().to_owned()
    }

    fn send<'a>(&'a self, sender: &'a Sender, to: &'a Destination, parts: &'a [Arc<Part>]) -> Sending<'a> {
        Box::pin(async move {
            let id = message_id(parts);
            let mut body = body(parts);
            let mut url = address::with_parameter(&to.url, "requestId", &id);

            let thread = to.uses_threads.then(|| to.thread.clone().unwrap_or(id));
            if let Some(key) = &thread {
                url = address::with_parameter(&url, "messageReplyOption", "REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD");
                body["thread"] = json!({"threadKey": key});
            }

            let mut request = post(url, &body);
            request.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json; charset=UTF-8"));
            let response = sender.exchange(request).await?;
            http_status::check(&response, &[429], sender.now())?;

            // The response repeats the text several times, and may be longer than what the client reads.
            let is_truncated = !response.body_complete && response.body.starts_with(b"{");
            if !is_truncated && !json_of(&response)["name"].is_string() {
                return Err(unconfirmed(&response, "message name").into());
            }
            Ok(thread)
        })
    }
}

fn body(parts: &[Arc<Part>]) -> Value {
    let section = |part: &Arc<Part>| {
        let mentions = part.mentions.tags(Some("all"), |id| format!("<users/{}>", id.trim_start_matches("users/")));
        join([part.heading(Markup::GoogleChat, "*", "*"), part.text.clone(), mentions], "\n")
    };
    json!({"text": join(parts.iter().map(section), "\n\n")})
}
