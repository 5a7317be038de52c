//! The VictorOps (Splunk On-Call) integration (tests/alertmanager/receivers.md).

use std::{collections::BTreeMap, sync::Arc};

use crate::{
    go::yaml::{
        FaultKind,
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, GlobalKeys, Notification, Notifier, NotifyError, NotifyFuture, Receipt, Settings,
        Shared,
        common::{
            address,
            inherit::{inherit_base, inherit_secret},
            json,
            limit::Limit,
            sender::{Render, Sender},
            text::key_hash,
        },
        registry::default_template,
    },
    net::{
        http_client::Request,
        settings::{
            http::Http,
            inline_or_file, required, required_as,
            values::{HttpUrl, SecretText},
        },
    },
};

const STATE_RUNES_MAX: usize = 20_480;
/// The message types that are valid for a firing group. Any other value is replaced by `CRITICAL`.
const FIRING: [&str; 3] = ["INFO", "WARNING", "CRITICAL"];
const RESOLVED: &str = "RECOVERY";

/// The fixed fields of a VictorOps message, which `custom_fields` may not use.
const RESERVED_KEYS: [&str; 7] = [
    "routing_key",
    "message_type",
    "state_message",
    "entity_display_name",
    "monitoring_tool",
    "entity_id",
    "entity_state",
];

structure! {
    /// One entry of `victorops_configs`.
    VictorOpsConfig "victorops_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        api_key: SecretText;
        api_key_file: String;
        api_url: Option<HttpUrl>;
        routing_key: String, always;
        message_type: String = "CRITICAL".to_owned(), always;
        state_message: String = default_template!("victorops.default.state_message"), always;
        entity_display_name: String = default_template!("victorops.default.entity_display_name"), always;
        monitoring_tool: String = default_template!("victorops.default.monitoring_tool"), always;
        custom_fields: BTreeMap<String, String>;
    }
}

impl VictorOpsConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(!self.routing_key.is_empty(), "missing Routing key in VictorOps config")?;
        inline_or_file("api_key", &self.api_key, &self.api_key_file)?;

        match RESERVED_KEYS.iter().find(|key| self.custom_fields.contains_key(**key)) {
            Some(key) => Err(Stop::because(format!(
                "victorOps config contains custom field {key} which cannot be used as it conflicts with the fixed/static fields"
            ))
            .at_key(format!("custom_fields.{key}"))),
            None => Ok(()),
        }
    }
}

structure! {
    /// The keys of `global` that `victorops_configs` inherit.
    VictorOpsGlobal "global" {
        victorops_api_url: Option<HttpUrl> =
            HttpUrl::known("https://alert.victorops.com/integrations/generic/20131114/alert/");
        victorops_api_key: SecretText;
        victorops_api_key_file: String;
    }
}

impl GlobalKeys for VictorOpsGlobal {
    const POSITION: u8 = 6;

    fn check(&self) -> Result<(), Stop> {
        inline_or_file("victorops_api_key", &self.victorops_api_key, &self.victorops_api_key_file)
    }
}

impl Settings for VictorOpsConfig {
    type Global = VictorOpsGlobal;

    fn inherit(&mut self, global: &mut VictorOpsGlobal, shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        inherit_base(&mut self.api_url, &mut global.victorops_api_url, "no global VictorOps URL set")?;

        let is_given = inherit_secret(
            (&mut self.api_key, &mut self.api_key_file),
            (&global.victorops_api_key, &global.victorops_api_key_file),
        );
        required_as(FaultKind::NoGlobal, is_given, "no global VictorOps API Key set")
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let sender = Sender::new("victorops", self.http_config.as_deref(), context)?
            .requiring(&["routing_key"])
            .with_subject("entity_display_name");
        Ok(Box::new(VictorOps { sender, config: self.clone(), api_url: HttpUrl::text(self.api_url.as_ref()) }))
    }
}

/// The notifier for one VictorOps account and routing key.
struct VictorOps {
    sender: Sender,
    config: VictorOpsConfig,
    api_url: String,
}

impl VictorOps {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        let request = self.request(&mut render, notification).await;
        let outcome = match request {
            Ok(request) => self.sender.deliver(request, &[]).await,
            Err(error) => Err(error),
        };
        outcome.map_err(|error| render.hide(error))
    }

    async fn request(&self, render: &mut Render<'_>, notification: &Notification) -> Result<Request, NotifyError> {
        let key = render.plain_secret("api_key", &self.config.api_key.source(&self.config.api_key_file)).await?;
        let route = render.text("routing_key", &self.config.routing_key)?;
        let url = address::append(&self.api_url, &format!("{key}/{route}"));
        Ok(Request::post_json(url, self.message(render, notification)?))
    }

    fn message(&self, render: &Render<'_>, notification: &Notification) -> Result<String, NotifyError> {
        let config = &self.config;
        let kind = match notification.status() {
            "firing" => {
                let kind = render.text("message_type", &config.message_type)?;
                if FIRING.contains(&kind.as_str()) { kind } else { "CRITICAL".to_owned() }
            }
            _ => RESOLVED.to_owned(),
        };

        let mut fields = BTreeMap::from([
            ("message_type", kind),
            ("entity_id", key_hash(&notification.group_key)),
            ("entity_display_name", render.text("entity_display_name", &config.entity_display_name)?),
            ("state_message", render.fitted("state_message", &config.state_message, Limit::Runes(STATE_RUNES_MAX))?),
            ("monitoring_tool", render.text("monitoring_tool", &config.monitoring_tool)?),
        ]);
        for (name, source) in &config.custom_fields {
            fields.insert(name, render.text("custom_fields", source)?);
        }

        Ok(json::body(1024, |out| {
            json::push_pairs(out, fields.iter().map(|(name, value)| (*name, value.as_str())));
        }))
    }
}

impl Notifier for VictorOps {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
