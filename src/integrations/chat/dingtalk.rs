//! The DingTalk integration: posts notifications to a group chat through the webhook of a custom robot.

use std::{sync::Arc, time::Duration};

use serde_json::{Value, json};

use super::{
    ChatKeys, Options,
    compose::{Mentions, Part, join, subject},
    robot::{self, Cause},
    service::{Destination, Sending, Service, post},
};
use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, Notifier, Settings, Shared,
        common::{address, sender::Sender},
        registry::default_template,
    },
    net::settings::{
        exactly_one, inline_or_file,
        values::{SecretText, SecretUrl},
    },
    template::Markup,
};

/// The rate at which messages are sent. More than 20 a minute get the robot blocked for [`BLOCK`].
const MESSAGES_PER_MINUTE: u32 = 18;
const BLOCK: Duration = Duration::from_secs(600);
const BODY_BYTES_MAX: usize = 20_000;

structure! {
    /// One entry of `dingtalk_configs`.
    DingTalkConfig "dingtalk_configs" checked {
        send_resolved: bool = true, always;
        webhook_url: Option<SecretUrl>;
        webhook_url_file: String;
        secret: SecretText;
        secret_file: String;
        message_type: String = "markdown".to_owned();
        text: String = default_template!("dingtalk.default.text");
        mention_mobiles: Vec<String>;
        ..chat: ChatKeys;
    }
}

impl DingTalkConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        exactly_one([
            ("webhook_url", self.webhook_url.is_some()),
            ("webhook_url_file", !self.webhook_url_file.is_empty()),
        ])?;
        inline_or_file("secret", &self.secret, &self.secret_file)?;
        robot::check_type("dingtalk", &self.message_type, &["markdown", "text"], &mut self.text)
    }
}

impl Settings for DingTalkConfig {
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
            mention_mobiles: self.mention_mobiles.clone(),
            ..Options::new(&self.chat, url, &self.text)
        };
        options.build(DingTalk { is_text: self.message_type == "text" }, context)
    }
}

struct DingTalk {
    is_text: bool,
}

impl DingTalk {
    fn body(&self, parts: &[Arc<Part>]) -> Value {
        let text = join(parts.iter().map(|part| self.section(part)), "\n\n");
        let Mentions { all, users, mobiles } = Mentions::of(parts);
        let at = json!({"atMobiles": mobiles, "atUserIds": users, "isAtAll": all});

        if self.is_text {
            json!({"msgtype": "text", "text": {"content": text}, "at": at})
        } else {
            json!({"msgtype": "markdown", "markdown": {"title": subject(parts), "text": text}, "at": at})
        }
    }

    fn section(&self, part: &Part) -> String {
        // A mention works only if the text has it too.
        let is_in_text = |tag: &String| part.text.split(|c: char| !c.is_ascii_graphic()).any(|word| word == tag);
        let mentions = part.mentions.tags(None, |id| {
            let tag = format!("@{id}");
            if is_in_text(&tag) { String::new() } else { tag }
        });
        if self.is_text {
            return join([part.heading(Markup::Text, "", ""), part.text.clone(), mentions], "\n");
        }

        let heading =
            if part.text.starts_with('#') { String::new() } else { part.heading(Markup::DingTalk, "#### ", "") };
        join([heading, part.text.clone(), mentions], "\n\n")
    }
}

impl Service for DingTalk {
    fn name(&self) -> &'static str {
        "dingtalk"
    }

    fn markup(&self) -> Markup {
        if self.is_text { Markup::Text } else { Markup::DingTalk }
    }

    fn messages_per_minute(&self) -> u32 {
        MESSAGES_PER_MINUTE
    }

    fn fits(&self, parts: &[Arc<Part>]) -> bool {
        self.body(parts).to_string().len() <= BODY_BYTES_MAX
    }

    fn send<'a>(&'a self, sender: &'a Sender, to: &'a Destination, parts: &'a [Arc<Part>]) -> Sending<'a> {
        Box::pin(async move {
            let mut url = to.url.clone();
            let timestamp = sender.now().timestamp_millis();
            let sign = (!to.secret.is_empty()).then(|| signature(timestamp, &to.secret));
            if let Some(sign) = &sign {
                url = address::with_parameter(&url, "timestamp", &timestamp.to_string());
                url = address::with_parameter(&url, "sign", sign);
            }

            let sent = robot::send(sender, post(url, &self.body(parts)), cause).await;
            // The signature is redacted, because it is valid for any message for an hour.
            sent.map_err(|refusal| refusal.hiding(sender, sign.as_slice()))
        })
    }
}

fn signature(timestamp_ms: i64, secret: &str) -> String {
    robot::sign(secret, &format!("{timestamp_ms}\n{secret}"))
}

fn cause(code: i64, message: &str) -> Cause {
    let says = |words: &[&str]| words.iter().any(|word| message.contains(word));
    match code {
        -1 => Cause::Busy,
        130_101 | 410_100 => Cause::RateLimited(BLOCK),
        660_026 => Cause::RateLimited(robot::MINUTE),
        310_000 if says(&["keyword", "关键词"]) => robot::NO_KEYWORD,
        310_000 if says(&["whitelist", "白名单"]) => robot::WRONG_IP,
        310_000 => robot::WRONG_SIGNATURE,
        300_005 | 400_013 | 400_101 | 400_102 | 400_106 => robot::WRONG_URL,
        _ => Cause::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_match_known_values() {
        assert_eq!(signature(1_577_262_236_757, "this is secret"), "hmPWwU+7lVdm3ZZz0r9tSfx0L4Q26jWOZr9+Gs6EZQM=");
        assert_eq!(
            address::with_parameter("http://h/", "sign", &signature(1_700_000_000_000, "SECabc123")),
            "http://h/?sign=N5P09a4%2Bp1AMJIJWnIvQd2Yxw9%2Bfu%2FoEBnPrjCcsLXk%3D"
        );
    }
}
