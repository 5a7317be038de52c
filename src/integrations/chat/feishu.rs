//! The Feishu and Lark integration: posts notifications to a group chat through the webhook of a custom bot.

use std::{sync::Arc, time::Duration};

use serde_json::{Value, json};

use super::{
    ChatKeys, Options,
    compose::{Part, join, subject},
    robot::{self, Cause},
    service::{Destination, Sending, Service, post},
};
use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, Notifier, Settings, Shared, common::sender::Sender, registry::default_template,
    },
    net::settings::{
        exactly_one, inline_or_file,
        values::{SecretText, SecretUrl},
    },
    template::Markup,
};

/// The rate at which messages are sent. Feishu allows 100 a minute, and 5 a second.
const MESSAGES_PER_MINUTE: u32 = 90;
const RATE_LIMIT_PAUSE: Duration = Duration::from_secs(5);
/// The maximum size of a request body: Feishu's 20 kB, less the space for the signature.
const BODY_BYTES_MAX: usize = 19_900;

structure! {
    /// One entry of `feishu_configs`.
    FeishuConfig "feishu_configs" checked {
        send_resolved: bool = true, always;
        webhook_url: Option<SecretUrl>;
        webhook_url_file: String;
        secret: SecretText;
        secret_file: String;
        message_type: String = "card".to_owned();
        text: String = default_template!("feishu.default.text");
        ..chat: ChatKeys;
    }
}

impl FeishuConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        exactly_one([
            ("webhook_url", self.webhook_url.is_some()),
            ("webhook_url_file", !self.webhook_url_file.is_empty()),
        ])?;
        inline_or_file("secret", &self.secret, &self.secret_file)?;
        robot::check_type("feishu", &self.message_type, &["card", "text"], &mut self.text)
    }
}

impl Settings for FeishuConfig {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.chat.http_config);
        Ok(())
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let url = SecretUrl::source(self.webhook_url.as_ref(), &self.webhook_url_file);
        let options = Options {
            secret: self.secret.or_file(&self.secret_file).map(|source| ("secret_file", source)),
            message_type: self.message_type.clone(),
            ..Options::new(&self.chat, url, &self.text)
        };
        options.build(Feishu { is_text: self.message_type == "text" }, context)
    }

    fn deprecation(&self) -> Option<&'static str> {
        let is_old = self.webhook_url.as_ref()?.0.to_string().contains("/open-apis/bot/hook/");
        is_old.then_some("this URL is for Feishu's old bot protocol: add a new custom bot, whose URL has /bot/v2/hook/")
    }
}

struct Feishu {
    is_text: bool,
}

impl Feishu {
    fn body(&self, parts: &[Arc<Part>]) -> Value {
        if self.is_text { text(parts) } else { card(parts) }
    }
}

impl Service for Feishu {
    fn name(&self) -> &'static str {
        "feishu"
    }

    fn markup(&self) -> Markup {
        if self.is_text { Markup::Text } else { Markup::Feishu }
    }

    fn messages_per_minute(&self) -> u32 {
        MESSAGES_PER_MINUTE
    }

    fn fits(&self, parts: &[Arc<Part>]) -> bool {
        self.body(parts).to_string().len() <= BODY_BYTES_MAX
    }

    fn send<'a>(&'a self, sender: &'a Sender, to: &'a Destination, parts: &'a [Arc<Part>]) -> Sending<'a> {
        Box::pin(async move {
            let mut body = self.body(parts);
            let timestamp = sender.now().timestamp();
            let sign = (!to.secret.is_empty()).then(|| signature(timestamp, &to.secret));
            if let Some(sign) = &sign {
                body["timestamp"] = timestamp.to_string().into();
                body["sign"] = sign.as_str().into();
            }

            let sent = robot::send(sender, post(to.url.clone(), &body), cause).await;
            // The signature is redacted, because it is valid for any message for an hour.
            sent.map_err(|refusal| refusal.hiding(sender, sign.as_slice()))
        })
    }
}

fn text(parts: &[Arc<Part>]) -> Value {
    let section = |part: &Arc<Part>| {
        let mentions = part.mentions.tags(Some("all"), |id| format!("<at user_id=\"{id}\"></at>"));
        join([part.heading(Markup::Text, "", ""), part.text.clone(), mentions], "\n")
    };
    json!({"msg_type": "text", "content": {"text": join(parts.iter().map(section), "\n\n")}})
}

fn card(parts: &[Arc<Part>]) -> Value {
    let section = |part: &Arc<Part>| {
        let header_suffices = parts.len() == 1 && !part.text.is_empty();
        let heading = if header_suffices { String::new() } else { part.heading(Markup::Feishu, "**", "**") };
        let mentions = part.mentions.tags(Some("all"), |id| format!("<at id={id}></at>"));
        join([heading, part.text.clone(), mentions], "\n")
    };
    let content = join(parts.iter().map(section), "\n\n");

    let mut card = json!({"config": {"wide_screen_mode": true}, "elements": [{"tag": "markdown", "content": content}]});
    if parts.iter().any(|part| !part.title.is_empty()) {
        let colour = if parts.iter().any(|part| part.is_firing) { "red" } else { "green" };
        card["header"] = json!({"template": colour, "title": {"tag": "plain_text", "content": subject(parts)}});
    }

    json!({"msg_type": "interactive", "card": card})
}

/// Returns the signature that authenticates a request to a Feishu bot. The timestamp and `secret` together form the
/// HMAC key, and the signed data is the empty string. DingTalk signs differently.
fn signature(timestamp_seconds: i64, secret: &str) -> String {
    robot::sign(&format!("{timestamp_seconds}\n{secret}"), "")
}

fn cause(code: i64, message: &str) -> Cause {
    match code {
        11_232 | 11_233 | 11_247 | 99_991_400 => Cause::RateLimited(RATE_LIMIT_PAUSE),
        9_499 if message.contains("too many request") => Cause::RateLimited(RATE_LIMIT_PAUSE),
        19_001 => robot::WRONG_URL,
        19_021 => robot::WRONG_SIGNATURE,
        19_022 => robot::WRONG_IP,
        19_024 => robot::NO_KEYWORD,
        11_235 | 11_246 => Cause::MaybeMentions,
        _ => Cause::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_match_known_values() {
        assert_eq!(signature(1_599_360_473, "demo"), "l1N0gAcBjdwBvGm1xMjOF0XSyaLRpR7tuO5dHfhAYc8=");
        assert_eq!(signature(100, "demo"), "jquNHnVOwmDRfw+vqTIrY5dooJAgi5EcRtLsQE4wfXg=");
    }
}
