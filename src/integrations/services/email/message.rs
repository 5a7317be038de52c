//! Writes the mail: headers and parts from templates, and the envelope that goes with them.
//!
//! The format is Alertmanager's (tests/alertmanager/receivers.md), down to the two spaces before `boundary`, since mail
//! filters may depend on it. Template and address errors are found here, before connecting.

use std::{borrow::Cow, cell::Cell, fmt::Write};

use chrono::{DateTime, FixedOffset, Offset as _, Utc};
use sha2::{Digest, Sha256};

use super::{
    EmailConfig,
    address::{Address, AddressError, parse_list},
    encode::{address_value, push_header, push_quoted_printable, push_text_header},
};
use crate::{
    base::{clock::Time, random::Random, time_zones},
    integrations::{
        Degradation, Faults, Form, Notification,
        common::{
            fallback::Fallback,
            limit::most_within,
            sender::{ALERTS_URL, FIELD_BYTES_MAX},
        },
    },
    template::{Data, Rendered, TemplateError, Templates, html_escaped},
};

/// A mail, ready to be handed over.
#[derive(Debug)]
pub(super) struct Message {
    pub from: Address,
    pub to: Vec<Address>,
    /// Headers and body, lines ending in `\r\n`, without the last line break: the transfer adds it.
    pub text: String,
    /// No part was cut off.
    pub is_whole: bool,
    /// Those of its notification.
    pub faults: Faults,
}

/// Why a mail cannot be written. Trying again would not help.
#[derive(Debug, thiserror::Error)]
pub(super) enum MessageError {
    #[error("execute {what} template: {source}")]
    Template { what: String, source: TemplateError },
    #[error("parse '{what}' addresses: {source}")]
    Address { what: &'static str, source: AddressError },
    #[error("must be exactly one 'from' address (got: {0})")]
    Senders(usize),
}

/// What a mail is made from, besides its settings.
pub(super) struct Inputs<'a> {
    pub templates: &'a Templates,
    pub notification: &'a Notification,
    pub now: Time,
    pub random: &'a Random,
    pub hostname: &'a str,
}

/// Writes the mail. If it exceeds `bytes_max`, its parts list as many alerts as fit. Without that limit, a large mail is only
/// begun: it is not worth its memory before the server has said what it takes.
pub(super) fn compose(
    config: &EmailConfig,
    inputs: &Inputs<'_>,
    bytes_max: Option<usize>,
) -> Result<Message, MessageError> {
    let alerts = inputs.notification.alerts.len();
    let (data, part_bytes) = (inputs.notification.template_data(), bytes_max.unwrap_or(0).max(FIELD_BYTES_MAX));
    let listing = |count| compose_of(config, inputs, &data, count, part_bytes);
    let Some(limit) = bytes_max else { return listing(alerts) };
    let sized = |count| {
        let message = listing(count).ok().filter(|message| message.is_whole)?;
        let size = message.text.len();
        Some((message, size))
    };
    let Some((message, listed)) = most_within(alerts, limit, sized) else { return listing(alerts) };
    if listed == alerts {
        return Ok(message);
    }
    message.faults.note(Degradation::Shortened, "the mail was too large, and names fewer alerts".to_owned());
    tracing::warn!(
        integration = "email",
        limit,
        alerts,
        listed,
        "the mail was too large for the server or for the memory: it names fewer alerts"
    );
    Ok(message)
}

fn compose_of(
    config: &EmailConfig,
    inputs: &Inputs<'_>,
    data: &Data,
    alerts: usize,
    part_bytes: usize,
) -> Result<Message, MessageError> {
    let left_out = inputs.notification.alerts.len() - alerts;
    let writer = Writer {
        config,
        inputs,
        data: data.clone(),
        shown: data.with_first(alerts),
        left_out,
        part_bytes,
        is_whole: Cell::new(true),
    };
    let from = writer.addresses("from", &config.from)?;
    let to = writer.addresses("to", &config.to)?;
    let [from] = <[Address; 1]>::try_from(from).map_err(|list| MessageError::Senders(list.len()))?;

    let mut text = String::new();
    writer.headers(&mut text)?;
    writer.parts(&mut text);
    Ok(Message { from, to, text, is_whole: writer.is_whole.get(), faults: inputs.notification.faults.clone() })
}

struct Writer<'a> {
    config: &'a EmailConfig,
    inputs: &'a Inputs<'a>,
    data: Data,
    /// For the parts: with fewer alerts where there is no room for all.
    shown: Data,
    left_out: usize,
    /// Rendering of a part stops here.
    part_bytes: usize,
    is_whole: Cell<bool>,
}

/// Headers that hold addresses: of these only the names may be encoded.
const ADDRESS_HEADERS: [&str; 6] = ["From", "To", "Cc", "Bcc", "Reply-To", "Sender"];

impl Writer<'_> {
    fn text(&self, what: &str, template: &str) -> Result<String, MessageError> {
        let text = self.inputs.templates.text(template, &self.data);
        text.map_err(|source| MessageError::Template { what: what.to_owned(), source })
    }

    /// The text, or the fallback if its template fails.
    fn text_or(&self, fallback: Fallback, field: &str, template: &str, data: &Data) -> String {
        let text = fallback.in_form(self.inputs.notification).map_or_else(
            || self.inputs.templates.text_within(template, data, self.part_bytes).map(|text| self.taken(text)),
            Ok,
        );
        text.unwrap_or_else(|error| self.instead(fallback, field, &error))
    }

    fn taken(&self, rendered: Rendered) -> String {
        self.is_whole.set(self.is_whole.get() && rendered.is_whole);
        rendered.text
    }

    fn instead(&self, fallback: Fallback, field: &str, error: &TemplateError) -> String {
        let notification = self.inputs.notification;
        fallback.note(notification, "email", field, error);
        fallback.text(notification, field, error)
    }

    fn addresses(&self, what: &'static str, template: &str) -> Result<Vec<Address>, MessageError> {
        let text = self.text(&format!("'{what}'"), template)?;
        // A template often ends with a line break.
        parse_list(text.trim()).map_err(|source| MessageError::Address { what, source })
    }

    /// The configured headers, then the default ones.
    fn headers(&self, out: &mut String) -> Result<(), MessageError> {
        let configured = |name: &str| self.config.headers.contains_key(name);
        let headers = self.config.headers.iter().map(|(name, template)| (name.as_str(), template.as_str()));
        for (name, template) in headers.chain(self.config.default_headers()) {
            if ADDRESS_HEADERS.contains(&name) {
                let value = self.text(&format!("{name:?} header"), template)?;
                push_header(out, name, &address_value(&one_line(&value)));
                continue;
            }
            let fallback = if name == "Subject" { Fallback::Subject } else { Fallback::Nothing };
            let value = self.text_or(fallback, &format!("{name:?} header"), template, &self.data);
            push_text_header(out, name, &one_line(&value));
        }
        if !configured("Message-Id") {
            push_header(out, "Message-Id", &self.message_id());
        }
        if let Some(root) = self.thread_root() {
            push_header(out, "References", &root);
            push_header(out, "In-Reply-To", &root);
        }
        push_header(out, "Date", &self.local_now().format("%a, %d %b %Y %H:%M:%S %z").to_string());
        Ok(())
    }

    fn message_id(&self) -> String {
        let Inputs { now, random, hostname, .. } = self.inputs;
        format!("<{}.{}@{hostname}>", now.timestamp_nanos_opt().unwrap_or_default(), random.next_u64())
    }

    /// The message id that all mails of a group reply to. No such mail exists; clients still thread by it.
    fn thread_root(&self) -> Option<String> {
        if !self.config.threading.enabled {
            return None;
        }
        let day = match self.config.threading.thread_by_date.as_str() {
            "daily" => self.local_now().format("%Y-%m-%d").to_string(),
            _ => String::new(),
        };
        let digest = Sha256::digest(self.inputs.notification.group_key.as_bytes());
        let group = hex::encode(&digest[..8]);
        Some(format!("<alert-{group}-{day}@alertmanager>"))
    }

    fn local_now(&self) -> DateTime<FixedOffset> {
        let zone = FixedOffset::east_opt(time_zones::local_seconds(self.inputs.now));
        self.inputs.now.with_timezone(&zone.unwrap_or(Utc.fix()))
    }

    /// The rest of the headers and the body: always multipart, the text first.
    fn parts(&self, out: &mut String) {
        let boundary = boundary(self.inputs.random);
        let content_type = format!("multipart/alternative;  boundary={boundary}");
        push_header(out, "Content-Type", &content_type);
        push_header(out, "MIME-Version", "1.0");
        out.push_str("\r\n");

        let mut opening = format!("--{boundary}\r\n");
        let is_plain = self.inputs.notification.form != Form::Configured;
        if is_plain || !self.config.text.is_empty() {
            let mut body = self.text_or(Fallback::Alerts, "text", &self.config.text, &self.shown);
            if self.left_out > 0 {
                body = format!("{}\n… and {} more: {}", body.trim_end(), self.left_out, self.alerts_url());
            }
            push_part(out, &opening, "text/plain", &body);
            opening = format!("\r\n--{boundary}\r\n");
        }
        if !is_plain && !self.config.html.is_empty() {
            let html = self
                .inputs
                .templates
                .html_within(&self.config.html, &self.shown, self.part_bytes)
                .map(|html| self.taken(html));
            let mut body = html.unwrap_or_else(|error| {
                html_escaped(&self.instead(Fallback::Alerts, "html", &error)).replace('\n', "<br>\n")
            });
            if self.left_out > 0 {
                let at = html_escaped(&self.alerts_url());
                let more = format!("<p>… and {} more: <a href=\"{at}\">{at}</a></p>", self.left_out);
                body.insert_str(body.rfind("</body>").unwrap_or(body.len()), &more);
            }
            push_part(out, &opening, "text/html", &body);
        }
        // Writing to a String does not fail.
        let _ = write!(out, "\r\n--{boundary}--");
    }

    /// The page that has all alerts.
    fn alerts_url(&self) -> String {
        self.inputs.templates.text(ALERTS_URL, &self.data).unwrap_or_default()
    }
}

/// Templates of several lines leave line breaks and blanks around the value.
fn one_line(value: &str) -> Cow<'_, str> {
    match value.contains(['\r', '\n']) {
        true => Cow::Owned(
            value.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" "),
        ),
        false => Cow::Borrowed(value),
    }
}

fn push_part(out: &mut String, opening: &str, content_type: &str, body: &str) {
    out.push_str(opening);
    push_header(out, "Content-Transfer-Encoding", "quoted-printable");
    push_header(out, "Content-Type", &format!("{content_type}; charset=UTF-8"));
    out.push_str("\r\n");
    push_quoted_printable(out, body);
}

/// 60 hex digits: no body contains them by chance.
fn boundary(random: &Random) -> String {
    let words = [random.next_u64(), random.next_u64(), random.next_u64(), random.next_u64()];
    let mut digits: String = words.map(|word| hex::encode(word.to_be_bytes())).concat();
    digits.truncate(60);
    digits
}
