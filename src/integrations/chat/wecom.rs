//! The WeCom integration: posts notifications to a group chat through the webhook of a group robot. Sending as a WeCom
//! application is a separate integration, `wechat`.

use std::{sync::Arc, time::Duration};

use serde_json::json;

use super::{
    ChatKeys, Options,
    compose::{Mentions, Part, join},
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
    net::settings::{exactly_one, required, values::SecretUrl},
    template::Markup,
};

/// The rate at which messages are sent. WeCom allows 20 a minute.
const MESSAGES_PER_MINUTE: u32 = 18;
const MARKDOWN_BYTES_MAX: usize = 4096;
const TEXT_BYTES_MAX: usize = 2048;

structure! {
    /// One entry of `wecom_configs`.
    WeComConfig "wecom_configs" checked {
        send_resolved: bool = true, always;
        webhook_url: Option<SecretUrl>;
        webhook_url_file: String;
        message_type: String = "markdown".to_owned();
        text: String = default_template!("wecom.default.text");
        mention_mobiles: Vec<String>;
        ..chat: ChatKeys;
    }
}

impl WeComConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        exactly_one([
            ("webhook_url", self.webhook_url.is_some()),
            ("webhook_url_file", !self.webhook_url_file.is_empty()),
        ])?;
        robot::check_type("wecom", &self.message_type, &["markdown", "markdown_v2", "text"], &mut self.text)?;
        if self.message_type == "text" {
            return Ok(());
        }

        required(self.mention_mobiles.is_empty(), "mention_mobiles on wecom_config needs message_type text")
            .map_err(|stop| stop.at_key("mention_mobiles"))?;

        let users = &self.chat.mention_users;
        let has_all = users.iter().any(|id| id == "all" || id == "@all");
        required(!has_all, "all in mention_users on wecom_config needs message_type text")
            .map_err(|stop| stop.at_key("mention_users"))?;

        let can_mention = self.message_type == "markdown";
        required(can_mention || users.is_empty(), "mention_users on wecom_config needs message_type markdown or text")
            .map_err(|stop| stop.at_key("mention_users"))
    }
}

impl Settings for WeComConfig {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.chat.http_config);
        Ok(())
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let url = SecretUrl::source(self.webhook_url.as_ref(), &self.webhook_url_file);
        let options = Options {
            message_type: self.message_type.clone(),
            mention_mobiles: self.mention_mobiles.clone(),
            ..Options::new(&self.chat, url, &self.text)
        };

        let service = match self.message_type.as_str() {
            "text" => WeCom::Text,
            "markdown_v2" => WeCom::MarkdownV2,
            _ => WeCom::Markdown,
        };
        options.build(service, context)
    }
}

#[derive(PartialEq)]
enum WeCom {
    Markdown,
    /// The newer Markdown, which has lists and tables, but neither colours nor mentions.
    MarkdownV2,
    Text,
}

impl WeCom {
    fn content(&self, parts: &[Arc<Part>]) -> String {
        join(parts.iter().map(|part| self.section(part)), "\n\n")
    }

    fn section(&self, part: &Part) -> String {
        let heading = match self {
            WeCom::Text => return join([part.heading(Markup::Text, "", ""), part.text.clone()], "\n"),
            _ if part.text.starts_with('#') => String::new(),
            WeCom::MarkdownV2 => part.heading(Markup::WeCom, "#### ", ""),
            WeCom::Markdown => {
                let colour = if part.is_firing { "warning" } else { "info" };
                part.heading(Markup::WeCom, &format!("#### <font color=\"{colour}\">"), "</font>")
            }
        };

        let mentions = part.mentions.tags(None, |id| format!("<@{id}>"));
        join([heading, part.text.clone(), mentions], "\n")
    }
}

impl Service for WeCom {
    fn name(&self) -> &'static str {
        "wecom"
    }

    fn markup(&self) -> Markup {
        if *self == WeCom::Text { Markup::Text } else { Markup::WeCom }
    }

    fn messages_per_minute(&self) -> u32 {
        MESSAGES_PER_MINUTE
    }

    fn fits(&self, parts: &[Arc<Part>]) -> bool {
        let bytes_max = if *self == WeCom::Text { TEXT_BYTES_MAX } else { MARKDOWN_BYTES_MAX };
        self.content(parts).len() <= bytes_max
    }

    fn can_mention_all(&self) -> bool {
        *self == WeCom::Text
    }

    fn send<'a>(&'a self, sender: &'a Sender, to: &'a Destination, parts: &'a [Arc<Part>]) -> Sending<'a> {
        let mut message = json!({"content": self.content(parts)});
        if *self == WeCom::Text {
            let Mentions { all, mut users, mobiles } = Mentions::of(parts);
            if all {
                users.push("@all".to_owned());
            }
            message["mentioned_list"] = users.into();
            message["mentioned_mobile_list"] = mobiles.into();
        }

        let body = json!({"msgtype": to.message_type, &to.message_type: message});
        Box::pin(robot::send(sender, post(to.url.clone(), &body), cause))
    }
}

/// Returns how long to pause if WeCom's error `code` means too many calls per minute or too many concurrent calls.
/// Returns `None` for any other code.
pub(crate) fn rate_limit(code: i64) -> Option<Duration> {
    match code {
        45_009 => Some(Duration::from_secs(60)),
        45_033 => Some(Duration::from_secs(2)),
        _ => None,
    }
}

fn cause(code: i64, _: &str) -> Cause {
    match code {
        -1 => Cause::Busy,
        93_000 => robot::WRONG_URL,
        _ => rate_limit(code).map_or(Cause::Other, Cause::RateLimited),
    }
}
