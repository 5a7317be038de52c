//! Renders a notification for a chat, and shortens it until it fits into a message.

use std::sync::Arc;

use xxhash_rust::xxh64::xxh64;

use super::{Options, service::Service};
use crate::{
    alert::Labels,
    integrations::{
        Form, Notification,
        common::{
            limit::largest,
            sender::{ALERTS_URL, FIELD_BYTES_MAX},
            shorten::{Shortener, Syntax},
            substitute::{self, SubstituteText},
            text::{key_hash, truncate_bytes},
        },
    },
    template::{Data, Markup, Rendered, TemplateError, Templates},
};

/// The maximum size of a chat message's title. With the longest title and list of mentions, even the smallest message
/// of any chat (2,048 bytes) still has space for text.
const TITLE_BYTES_MAX: usize = 300;
const MENTIONS_BYTES_MAX: usize = 1000;
/// The maximum number of alerts that a built-in text lists. No chat message is large enough for more.
const ALERTS_MAX: usize = 500;
const TEXT_BYTES_MAX: usize = 40_000;
/// The tags that mention somebody in Feishu, WeCom and Google Chat, each with a zero-width space that disables it.
const MENTION_TAGS: [(&str, &str); 3] = [("<at", "<\u{200b}at"), ("<@", "<\u{200b}@"), ("<users/", "<\u{200b}users/")];

/// One rendered notification. A chat message consists of one or more parts.
#[derive(Clone)]
pub(super) struct Part {
    /// The notification's idempotency key, by which a chat service recognises a retry. It is the same for all attempts
    /// on all nodes.
    pub id: String,
    /// A hash that identifies the alert group and the integration that this notification comes from. See [`origin`].
    pub origin: u64,
    pub is_firing: bool,
    /// The title, as one line of plain text. It may be empty.
    pub title: String,
    /// A one-line summary of the notification: its title or, if that is empty, the group's status and label values.
    pub subject: String,
    /// The notification's body text, in the chat service's markup.
    pub text: String,
    pub mentions: Mentions,
    /// Warnings for the log about mentions or text that had to be left out of the rendered notification.
    pub warnings: Vec<String>,
}

/// The people to @-mention in a chat message. Their ids contain no characters that could break out of a mention's tag.
#[derive(Clone, Default)]
pub(super) struct Mentions {
    pub all: bool,
    pub users: Vec<String>,
    pub mobiles: Vec<String>,
}

pub(super) struct Composer<'a> {
    service: &'a dyn Service,
    options: &'a Options,
    templates: &'a Templates,
    notification: &'a Notification,
    data: Data,
}

impl Part {
    pub fn without_mentions(&self) -> Arc<Part> {
        Arc::new(Part { mentions: Mentions::default(), ..self.clone() })
    }

    /// Returns the title, escaped for `markup` and enclosed in the delimiters `open` and `close`. Returns an empty
    /// string if there is no title.
    pub fn heading(&self, markup: Markup, open: &str, close: &str) -> String {
        if self.title.is_empty() { String::new() } else { format!("{open}{}{close}", markup.escape(&self.title)) }
    }
}

impl Mentions {
    pub fn is_empty(&self) -> bool {
        !self.all && self.users.is_empty() && self.mobiles.is_empty()
    }

    /// Collects everybody who is mentioned in any of `parts`, the notifications that share one chat message.
    pub fn of(parts: &[Arc<Part>]) -> Self {
        let union = |ids: fn(&Mentions) -> &Vec<String>| {
            let mut all: Vec<String> = parts.iter().flat_map(|part| ids(&part.mentions)).cloned().collect();
            all.sort();
            all.dedup();
            all
        };

        let all = parts.iter().any(|part| part.mentions.all);
        Mentions { all, users: union(|mentions| &mentions.users), mobiles: union(|mentions| &mentions.mobiles) }
    }

    /// Writes the mentions as text: formats each id with `tag`, and joins the results with spaces. `everybody` is the
    /// service's special id for "all members". It is added if all members are to be mentioned.
    pub fn tags(&self, everybody: Option<&str>, tag: impl Fn(&str) -> String) -> String {
        let ids = self.users.iter().chain(&self.mobiles).map(String::as_str);
        let everybody = if self.all { everybody } else { None };
        join(ids.chain(everybody).map(tag), " ")
    }
}

impl<'a> Composer<'a> {
    pub fn new(
        service: &'a dyn Service,
        options: &'a Options,
        templates: &'a Templates,
        notification: &'a Notification,
    ) -> Self {
        let data = notification.template_data();
        Composer { service, options, templates, notification, data }
    }

    pub fn part(mut self) -> Arc<Part> {
        let title = one_line(&self.field("title", &self.options.keys.title));
        let origin = origin(self.options, self.notification);
        let mut part = Part {
            id: self.notification.id(&origin.to_string()),
            origin,
            is_firing: self.notification.is_firing(),
            subject: if title.is_empty() { one_line(&substitute::subject(self.notification)) } else { title.clone() },
            title,
            text: String::new(),
            mentions: Mentions::default(),
            warnings: Vec::new(),
        };

        if part.is_firing {
            part.mentions.users = self.mentioned("mention_users", &self.options.keys.mention_users, &mut part);
            part.mentions.mobiles = self.mentioned("mention_mobiles", &self.options.mention_mobiles, &mut part);
        }
        self.data.at_mobiles = (self.service.name() == "dingtalk").then(|| part.mentions.mobiles.as_slice().into());

        part.text = self.fitted_text(&mut part);
        // Chats refuse empty messages.
        if part.text.is_empty() {
            part.title.clone_from(&part.subject);
        }
        Arc::new(part)
    }

    /// Returns the valid ids of the users whom a chat message should @-mention. `sources` are the templates that
    /// produce them, from the configuration key `field`. The id `all` is not returned, but sets `part.mentions.all` if
    /// the service can mention everybody. A dropped id adds a warning to `part`.
    fn mentioned(&self, field: &str, sources: &[String], part: &mut Part) -> Vec<String> {
        let rendered = join(sources.iter().map(|source| self.field(field, source)), " ");
        let is_valid = |id: &str| id.chars().all(|c| c.is_ascii_alphanumeric() || "_-.@:+=/$".contains(c));

        let mut ids = Vec::new();
        let mut bytes = 0;
        let mut left_out = None;
        for id in rendered.split(|c: char| c == ',' || c.is_whitespace()).filter(|id| !id.is_empty()) {
            bytes += id.len() + 1;
            match id {
                "all" | "@all" if self.service.can_mention_all() => part.mentions.all = true,
                "all" | "@all" => left_out = Some("all needs message_type text"),
                _ if !is_valid(id) || !self.service.is_user_id(id) => left_out = Some("it is not a valid id"),
                _ if bytes > MENTIONS_BYTES_MAX => left_out = Some("the list is too long"),
                _ => ids.push(id.to_owned()),
            }
        }

        if let Some(why) = left_out {
            part.warnings.push(format!("Left out an entry of {field}: {why}"));
        }
        ids
    }

    fn fitted_text(&self, part: &mut Part) -> String {
        let frame = part.clone();
        let fits = |text: &str| self.service.fits(&[Arc::new(Part { text: text.to_owned(), ..frame.clone() })]);

        if let Some(text) = self.substitute_for_form(&fits, part) {
            return text;
        }

        if self.templates.is_default(&self.options.text) {
            self.default_text(&fits, part)
        } else {
            self.custom_text(&fits, part)
        }
    }

    /// Returns the built-in fallback text for a message that the chat has refused: a plain list of alerts, or a single
    /// line. The text is shortened until `fits` accepts it. Returns `None` if this attempt sends the configured text.
    fn substitute_for_form(&self, fits: &dyn Fn(&str) -> bool, part: &mut Part) -> Option<String> {
        let markup = self.service.markup();
        let text = markup.escape(&SubstituteText::Alerts.in_form(self.notification)?);
        SubstituteText::Alerts.note_cut(self.notification);
        if fits(&text) {
            return Some(text);
        }

        self.notification.note_shortened();
        let text = markup.escape(&SubstituteText::Alerts.in_form(&self.notification.with_new_first())?);
        Some(self.truncated(&text, 0, fits, part))
    }

    /// Renders the default message template with as many alerts as fit into a chat message. The other alerts can safely
    /// be left out, because the default templates print no alert count that would then be wrong.
    fn default_text(&self, fits: &dyn Fn(&str) -> bool, part: &mut Part) -> String {
        let alerts = self.notification.alerts.len();
        let most = self.alerts_wanted().min(ALERTS_MAX);
        let text = |count| self.text_or_substitute(self.notification, &self.data.with_first(count)).text;
        let listing = |count| {
            let text = text(count) + &self.more(alerts - count);
            fits(&text).then_some(text)
        };

        if let Some(text) = listing(most) {
            self.notification.note_listed(most);
            return text;
        }
        if let Some((text, listed)) = largest(most.saturating_sub(1), listing) {
            part.warnings.push(format!("Truncated text to {listed} of {alerts} alerts"));
            self.notification.note_listed(listed);
            return text;
        }

        self.notification.note_listed(1);
        self.truncated(&text(1), alerts.saturating_sub(1), fits, part)
    }

    fn custom_text(&self, fits: &dyn Fn(&str) -> bool, part: &mut Part) -> String {
        let markup = self.service.markup();
        let wanted = self.alerts_wanted();
        self.notification.note_listed(wanted);

        let mut data = match markup {
            Markup::Matrix => self.data.with_first(wanted),
            _ => without_mentions(self.notification).template_data().with_first(wanted),
        };
        data.at_mobiles.clone_from(&self.data.at_mobiles);

        let mut all = self.text_or_substitute(self.notification, &data);
        let text = all.text.clone() + &self.more(self.notification.alerts.len() - wanted);
        if all.is_whole && fits(&text) {
            return text;
        }

        part.warnings.push("Truncated text".to_owned());
        self.notification.note_shortened();
        if !self.notification.has_new_first() {
            all = self.text_or_substitute(&self.notification.with_new_first(), &data.with_new_first());
        }

        let shortener = Shortener {
            notification: self.notification,
            data: &data,
            render: &|data, bytes| self.text(data, bytes).ok(),
            fits,
            bytes_max: TEXT_BYTES_MAX,
            syntax: Syntax::Chat(markup),
            alerts_url: &self.alerts_url(),
        };
        shortener.shorten(&all).unwrap_or_default()
    }

    /// Returns the number of alerts to list: all of them, or `max_alerts` if that is set and smaller.
    fn alerts_wanted(&self) -> usize {
        let alerts = self.notification.alerts.len();
        match usize::try_from(self.options.keys.max_alerts) {
            Ok(max) if max > 0 => alerts.min(max),
            _ => alerts,
        }
    }

    /// Returns the longest beginning of `text` that fits into a chat message, followed by a link to all alerts.
    /// `left_out` is the number of alerts that `text` already omits; the link then reads "… and N more".
    fn truncated(&self, text: &str, left_out: usize, fits: &dyn Fn(&str) -> bool, part: &mut Part) -> String {
        part.warnings.push("Truncated text".to_owned());
        let syntax = Syntax::Chat(self.service.markup());
        let footer = if left_out == 0 { syntax.note("Alerts", &self.alerts_url()) } else { self.more(left_out) };

        let beginning = |bytes| {
            let text = syntax.before(text, bytes) + &footer;
            fits(&text).then_some(text)
        };
        largest(text.len().min(TEXT_BYTES_MAX), beginning).map(|(text, _)| text).unwrap_or_default()
    }

    fn text_or_substitute(&self, notification: &Notification, data: &Data) -> Rendered {
        self.text(data, FIELD_BYTES_MAX).unwrap_or_else(|error| {
            SubstituteText::Alerts.note_cut(notification);
            Rendered::whole(self.service.markup().escape(&self.substitute(notification, "text", &error)))
        })
    }

    fn text(&self, data: &Data, bytes: usize) -> Result<Rendered, TemplateError> {
        let source = &self.options.text;
        let rendered = if self.service.markup() == Markup::Matrix && !self.templates.is_default(source) {
            self.templates.html_within(source, data, bytes)?
        } else {
            self.templates.text_within(source, data, bytes)?
        };
        Ok(Rendered { text: rendered.text.trim().to_owned(), ..rendered })
    }

    fn more(&self, count: usize) -> String {
        if count == 0 {
            return String::new();
        }
        Syntax::Chat(self.service.markup()).note(&format!("… and {count} more"), &self.alerts_url())
    }

    fn alerts_url(&self) -> String {
        let own = self.templates.text(ALERTS_URL, &self.data).ok().filter(|url| url.starts_with("http"));
        own.unwrap_or_else(|| self.notification.external_url.to_string())
    }

    fn field(&self, field: &str, source: &str) -> String {
        // The configured title contains the keyword that a robot may require, so only the plainest form replaces it.
        if self.notification.form == Form::Subject
            && let Some(replacement) = SubstituteText::of(field).in_form(self.notification)
        {
            return replacement;
        }

        match self.templates.text_within(source, &self.data, FIELD_BYTES_MAX) {
            Ok(rendered) => rendered.text,
            Err(error) => self.substitute(self.notification, field, &error),
        }
    }

    fn substitute(&self, notification: &Notification, field: &str, error: &TemplateError) -> String {
        let substitute = SubstituteText::of(field);
        substitute.note(notification, self.service.name(), field, error);
        substitute.text(notification, field, error)
    }
}

/// Returns a hash that identifies where a notification comes from: its alert group, its receiver, and the integration,
/// which is recognised by its `options`.
pub(super) fn origin(options: &Options, notification: &Notification) -> u64 {
    let Options { keys, text, message_type, mention_mobiles, room_id, .. } = options;
    let settings =
        [&keys.title, text, message_type, room_id].into_iter().chain(&keys.mention_users).chain(mention_mobiles);
    let texts = settings.map(String::as_str).chain([&*notification.receiver, &*notification.group_key]);
    texts.fold(keys.max_alerts, |seed, text| xxh64(text.as_bytes(), seed))
}

/// Returns the idempotency key of a chat message, by which the service recognises a retry. It is a hash of the keys of
/// `parts`, the notifications in the message.
pub(super) fn message_id(parts: &[Arc<Part>]) -> String {
    let mut id = key_hash(&join(parts.iter().map(|part| part.id.clone()), " "));
    id.truncate(32);
    id
}

/// Returns a one-line subject for a message that merges the notifications `parts`. It is the subject of one of them,
/// preferably a firing one, followed by `(+N)` if there are N others.
pub(super) fn subject(parts: &[Arc<Part>]) -> String {
    let first = parts.iter().min_by_key(|part| (!part.is_firing, &part.subject)).map_or("", |part| &part.subject);
    if parts.len() > 1 { format!("{first} (+{})", parts.len() - 1) } else { first.to_owned() }
}

/// Joins the texts that are not empty.
pub(super) fn join(texts: impl IntoIterator<Item = String>, separator: &str) -> String {
    texts.into_iter().filter(|text| !text.is_empty()).collect::<Vec<_>>().join(separator)
}

fn one_line(text: &str) -> String {
    truncate_bytes(&text.split_whitespace().collect::<Vec<_>>().join(" "), TITLE_BYTES_MAX).0
}

/// Returns a copy of `notification` in which the mention tags in labels and annotations are disabled. A user's template
/// may insert these values unescaped, which would let an alert ping people.
fn without_mentions(notification: &Notification) -> Notification {
    let disable =
        |text: &str| MENTION_TAGS.iter().fold(text.to_owned(), |text, (tag, disabled)| text.replace(tag, disabled));
    let disable_all = |labels: &mut Labels| {
        if labels.iter().any(|(name, value)| name.contains('<') || value.contains('<')) {
            *labels = Labels::from_pairs(labels.iter().map(|(name, value)| (disable(name), disable(value))));
        }
    };

    let mut copy = Notification { fingerprints: Vec::new(), ..notification.clone() };
    disable_all(&mut copy.group_labels);
    disable_all(&mut copy.route_labels);
    for alert in &mut copy.alerts {
        disable_all(&mut alert.labels);
        disable_all(&mut alert.annotations);
        alert.generator_url = disable(&alert.generator_url).into();
    }

    copy
}
