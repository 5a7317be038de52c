//! The Mattermost integration: a message for an incoming webhook (tests/alertmanager/receivers.md).
//!
//! Without `attachments`, the text goes into one attachment that is built from the top-level keys. With `attachments`,
//! it is the message's top-level text.

use std::sync::Arc;

use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, GlobalKeys, Notification, Notifier, NotifyError, NotifyFuture, Receipt, Settings,
        Shared,
        common::{
            http_status,
            json::{self, Object},
            limit::Limit,
            sender::{Render, Sender},
        },
        registry::default_template,
    },
    net::{
        http_client::Request,
        settings::{SecretSource, at_most_one, http::Http, required, values::SecretUrl},
    },
};

const TEXT_RUNES_MAX: usize = 16383;
const PRIORITIES: [&str; 3] = ["urgent", "important", "standard"];

structure! {
    /// One entry of `mattermost_configs`.
    MattermostConfig "mattermost_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        webhook_url: Option<SecretUrl>;
        webhook_url_file: String;
        channel: String;
        username: String = default_template!("mattermost.default.username");
        text: String = default_template!("mattermost.default.text");
        fallback: String = default_template!("mattermost.default.fallback");
        color: String = default_template!("mattermost.default.color");
        pretext: String;
        author_name: String;
        author_link: String;
        author_icon: String;
        title: String = default_template!("mattermost.default.title");
        title_link: String = default_template!("mattermost.default.titlelink");
        fields: Vec<Option<MattermostField>>;
        thumb_url: String;
        footer: String;
        footer_icon: String;
        image_url: String;
        icon_url: String;
        icon_emoji: String;
        attachments: Vec<Option<MattermostAttachment>>;
        kind as "type": String;
        props: Option<MattermostProps>;
        priority: Option<MattermostPriority>;
    }
}

impl MattermostConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        at_most_one(&[
            ("webhook_url", self.webhook_url.is_some()),
            ("webhook_url_file", !self.webhook_url_file.is_empty()),
        ])
    }
}

structure! {
    MattermostAttachment "mattermost attachment" {
        fallback: String;
        color: String;
        pretext: String;
        text: String;
        author_name: String;
        author_link: String;
        author_icon: String;
        title: String;
        title_link: String;
        fields: Vec<Option<MattermostField>>;
        thumb_url: String;
        footer: String;
        footer_icon: String;
        image_url: String;
    }
}

structure! {
    MattermostField "mattermost field" checked {
        title: String;
        value: String;
        short: Option<bool>;
    }
}

impl MattermostField {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(!self.title.is_empty(), "missing title in Mattermost field configuration")?;
        required(!self.value.is_empty(), "missing value in Mattermost field configuration")
    }
}

structure! {
    MattermostProps "mattermost props" {
        card: Option<String>;
    }
}

structure! {
    MattermostPriority "mattermost priority" {
        priority: String;
        requested_ack: bool;
        persistent_notifications: bool;
    }
}

structure! {
    /// The keys of `global` that `mattermost_configs` inherit.
    MattermostGlobal "global" {
        mattermost_webhook_url: Option<SecretUrl>;
        mattermost_webhook_url_file: String;
    }
}

impl GlobalKeys for MattermostGlobal {
    const POSITION: u8 = 10;

    fn check(&self) -> Result<(), Stop> {
        at_most_one(&[
            ("mattermost_webhook_url", self.mattermost_webhook_url.is_some()),
            ("mattermost_webhook_url_file", !self.mattermost_webhook_url_file.is_empty()),
        ])
    }
}

impl Settings for MattermostConfig {
    type Global = MattermostGlobal;

    fn inherit(&mut self, global: &mut MattermostGlobal, shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        if self.webhook_url.is_none() && self.webhook_url_file.is_empty() {
            self.webhook_url.clone_from(&global.mattermost_webhook_url);
            self.webhook_url_file.clone_from(&global.mattermost_webhook_url_file);
        }

        required(
            self.webhook_url.is_some() || !self.webhook_url_file.is_empty(),
            "missing webhook_url or webhook_url_file on mattermost_config",
        )
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let mut attachments: Vec<_> = self.attachments.iter().flatten().cloned().collect();
        if attachments.is_empty() {
            attachments.push(default_attachment(self));
        }

        let sender = Sender::new("mattermost", self.http_config.as_deref(), context)?.escaping_markup();
        Ok(Box::new(Mattermost {
            sender,
            config: self.clone(),
            url: SecretUrl::source(self.webhook_url.as_ref(), &self.webhook_url_file),
            attachments,
        }))
    }
}

/// The notifier for one Mattermost webhook.
struct Mattermost {
    sender: Sender,
    config: MattermostConfig,
    url: SecretSource,
    attachments: Vec<MattermostAttachment>,
}

impl Mattermost {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        self.post(&mut render).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &mut Render<'_>) -> Result<Receipt, NotifyError> {
        let url = render.url("webhook_url_file", &self.url).await?;
        let channel = render.text("channel", &self.config.channel)?;
        let request = Request::post_json(url.clone(), self.message(render, &channel)?);
        let response = self.sender.exchange(request).await?;

        // If a templated channel is refused, the message goes to the webhook's default channel. A 400 may also be about
        // the text, so the plainer forms are tried first.
        let is_from_alerts = !channel.is_empty() && channel != self.config.channel;
        let may_be_channel = matches!(response.status, 403 | 404) || (response.status == 400 && render.is_last_form());
        if is_from_alerts && may_be_channel {
            let receipt = self.sender.deliver(Request::post_json(url, self.message(render, "")?), &[]).await?;
            render.note_invalid("channel", &channel);
            return Ok(receipt);
        }

        http_status::check(&response, &[], self.sender.now())?;
        Ok(Receipt::default())
    }

    fn message(&self, render: &Render<'_>, channel: &str) -> Result<String, NotifyError> {
        let config = &self.config;
        json::try_body(1024, |out| {
            let mut root = json::object(out);
            if config.attachments.iter().any(Option::is_some) {
                root.text_unless_empty("text", &render.fitted("text", &config.text, Limit::Runes(TEXT_RUNES_MAX))?);
            }
            root.text_unless_empty("channel", channel);
            root.text_unless_empty("username", &render.text("username", &config.username)?);
            root.text_unless_empty("icon_url", &render.text("icon_url", &config.icon_url)?);
            root.text_unless_empty("icon_emoji", &render.text("icon_emoji", &config.icon_emoji)?);

            let mut list = root.array("attachments");
            for attachment in &self.attachments {
                push_attachment(render, attachment, list.object())?;
            }
            list.end();

            root.text_unless_empty("type", &render.text("type", &config.kind)?);
            if let Some(props) = &config.props
                && let Some(source) = &props.card
            {
                let card = render.text("card", source)?;
                if !card.is_empty() {
                    root.object("props").text("card", &card);
                }
            }
            if let Some(priority) = &config.priority {
                push_priority(render, priority, &mut root)?;
            }
            Ok(())
        })
    }
}

/// Builds the default attachment from the top-level fields of `config`.
fn default_attachment(config: &MattermostConfig) -> MattermostAttachment {
    MattermostAttachment {
        fallback: config.fallback.clone(),
        color: config.color.clone(),
        pretext: config.pretext.clone(),
        text: config.text.clone(),
        author_name: config.author_name.clone(),
        author_link: config.author_link.clone(),
        author_icon: config.author_icon.clone(),
        title: config.title.clone(),
        title_link: config.title_link.clone(),
        fields: config.fields.clone(),
        thumb_url: config.thumb_url.clone(),
        footer: config.footer.clone(),
        footer_icon: config.footer_icon.clone(),
        image_url: config.image_url.clone(),
    }
}

fn push_attachment(
    render: &Render<'_>,
    attachment: &MattermostAttachment,
    mut out: Object<'_>,
) -> Result<(), NotifyError> {
    let push = |out: &mut Object<'_>, texts: &[(&str, &String)]| {
        for (name, source) in texts {
            out.text_unless_empty(name, &render.text(name, source)?);
        }
        Ok::<_, NotifyError>(())
    };

    push(
        &mut out,
        &[("fallback", &attachment.fallback), ("color", &attachment.color), ("pretext", &attachment.pretext)],
    )?;
    out.text_unless_empty("text", &render.fitted("text", &attachment.text, Limit::Runes(TEXT_RUNES_MAX))?);
    push(
        &mut out,
        &[
            ("author_name", &attachment.author_name),
            ("author_link", &attachment.author_link),
            ("author_icon", &attachment.author_icon),
            ("title", &attachment.title),
            ("title_link", &attachment.title_link),
        ],
    )?;

    push_fields(render, &attachment.fields, &mut out)?;
    push(
        &mut out,
        &[
            ("thumb_url", &attachment.thumb_url),
            ("footer", &attachment.footer),
            ("footer_icon", &attachment.footer_icon),
            ("image_url", &attachment.image_url),
        ],
    )
}

fn push_fields(
    render: &Render<'_>,
    fields: &[Option<MattermostField>],
    out: &mut Object<'_>,
) -> Result<(), NotifyError> {
    if fields.iter().all(Option::is_none) || render.is_last_form() {
        return Ok(());
    }

    let mut list = out.array("fields");
    for field in fields.iter().flatten() {
        let mut out = list.object();
        out.text_unless_empty("title", &render.text("field title", &field.title)?);
        out.text_unless_empty("value", &render.text("field value", &field.value)?);
        if let Some(short) = field.short {
            out.boolean("short", short);
        }
    }
    Ok(())
}

/// Writes the message's `priority`, without the options that Mattermost would refuse. Only urgent messages may be
/// persistent, and standard ones cannot request an acknowledgement.
fn push_priority(render: &Render<'_>, priority: &MattermostPriority, root: &mut Object<'_>) -> Result<(), NotifyError> {
    if render.is_last_form() || render.text("priority", &priority.priority)?.is_empty() {
        return Ok(());
    }

    let level = render.choice("priority", &priority.priority, &PRIORITIES)?.unwrap_or("standard");
    let mut out = root.object("priority");
    out.text("priority", level);
    if priority.requested_ack && level != "standard" {
        out.boolean("requested_ack", true);
    }
    if priority.persistent_notifications && level == "urgent" {
        out.boolean("persistent_notifications", true);
    }
    Ok(())
}

impl Notifier for Mattermost {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}
