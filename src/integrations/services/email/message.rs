//! Composes a mail: renders its headers and parts, and determines its envelope.
//!
//! The format is Alertmanager's (tests/alertmanager/receivers.md), down to the two spaces before `boundary`, since mail
//! filters may depend on it.

use std::{borrow::Cow, fmt::Write, sync::Arc};

use chrono::{DateTime, FixedOffset, Offset as _, Utc};
use sha2::{Digest, Sha256};

use super::{
    EmailConfig,
    address::{Address, AddressError, parse_list},
    encode::{address_value, push_header, push_quoted_printable, push_text_header, quoted_printable_length},
};
use crate::{
    base::{clock::Time, random::Random, time_zones},
    integrations::{
        Degradation, Form, Notification,
        common::{
            sender::{ALERTS_URL, FIELD_BYTES_MAX},
            shorten::{Shortener, Syntax},
            substitute::SubstituteText,
        },
    },
    template::{Data, Rendered, TemplateError, Templates, html_escaped},
};

/// The most characters of a list of addresses that an error quotes.
const QUOTED_CHARS_MAX: usize = 1000;

/// A composed mail with its envelope, ready to be sent.
#[derive(Debug)]
pub(super) struct Message {
    pub from: Address,
    pub to: Vec<Address>,
    /// The headers and the body, with `\r\n` line ends. The last line break is omitted, because the transfer adds it.
    pub text: String,
    /// The receiver's name, for log messages.
    pub receiver: Arc<str>,
}

/// The reason why a mail cannot be composed. A retry would not help.
#[derive(Debug, thiserror::Error)]
pub(super) enum MessageError {
    #[error("execute {what} template: {source}")]
    Template { what: String, source: TemplateError },
    #[error("parse '{what}' addresses: {source}, in {text:?}")]
    Address { what: &'static str, text: String, source: AddressError },
    #[error("must be exactly one 'from' address (got: {0})")]
    Senders(usize),
}

/// The inputs for composing a mail, besides its settings.
pub(super) struct Inputs<'a> {
    pub templates: &'a Templates,
    pub notification: &'a Notification,
    pub now: Time,
    pub random: &'a Random,
    pub hostname: &'a str,
}

/// Composes the mail, and shortens its text and HTML if it exceeds `bytes_max`.
pub(super) fn compose(config: &EmailConfig, inputs: &Inputs<'_>, bytes_max: usize) -> Result<Message, MessageError> {
    let part_bytes = bytes_max.max(FIELD_BYTES_MAX);
    let writer = Writer { config, inputs, data: inputs.notification.template_data(), part_bytes };

    let from = writer.addresses("from", &config.from)?;
    let to = writer.addresses("to", &config.to)?;
    let [from] = <[Address; 1]>::try_from(from).map_err(|list| MessageError::Senders(list.len()))?;

    let mut text = String::new();
    writer.headers(&mut text)?;
    let mut parts = writer.parts();
    writer.fit(&mut parts, bytes_max.saturating_sub(text.len() + FRAME_BYTES));
    push_parts(&mut text, &parts, &boundary(inputs.random));

    let receiver = Arc::clone(&inputs.notification.receiver);
    // The copy has no spare capacity. mimalloc would keep that in `shrink_to_fit`.
    Ok(Message { from, to, text: text.as_str().to_owned(), receiver })
}

struct Writer<'a> {
    config: &'a EmailConfig,
    inputs: &'a Inputs<'a>,
    data: Data,
    /// The output size at which rendering the mail's text or HTML stops.
    part_bytes: usize,
}

/// One MIME part of a mail: its plain text or its HTML.
struct Part {
    is_html: bool,
    body: Rendered,
}

/// The bytes of a mail's size limit that are reserved for MIME framing: the boundaries and headers of the text and HTML
/// parts, and the closing tags that [`end_document`] adds.
const FRAME_BYTES: usize = 560;
/// The headers that hold addresses. In these, only the display names may be encoded.
const ADDRESS_HEADERS: [&str; 6] = ["From", "To", "Cc", "Bcc", "Reply-To", "Sender"];

impl Writer<'_> {
    fn text(&self, what: &str, template: &str) -> Result<String, MessageError> {
        let text = self.inputs.templates.text(template, &self.data);
        text.map_err(|source| MessageError::Template { what: what.to_owned(), source })
    }

    /// Renders `template` for the mail's `field`. Returns the fallback text `substitute` instead if the template fails,
    /// or if a refused mail is being resent in a plainer form that replaces this field.
    fn text_or_substitute(&self, substitute: SubstituteText, field: &str, template: &str) -> Rendered {
        // Mail rules and ticket systems read the subject, so only the plainest form replaces it.
        let is_kept = substitute == SubstituteText::Subject && self.inputs.notification.form == Form::Plain;
        if !is_kept && let Some(plain) = substitute.in_form(self.inputs.notification) {
            return Rendered::whole(plain);
        }

        let text = self.inputs.templates.text_within(template, &self.data, self.part_bytes);
        text.unwrap_or_else(|error| Rendered::whole(self.substitute_for_error(substitute, field, &error)))
    }

    fn substitute_for_error(&self, substitute: SubstituteText, field: &str, error: &TemplateError) -> String {
        let notification = self.inputs.notification;
        substitute.note(notification, "email", field, error);
        substitute.text(notification, field, error)
    }

    fn addresses(&self, what: &'static str, template: &str) -> Result<Vec<Address>, MessageError> {
        let text = self.text(&format!("'{what}'"), template)?;
        // A template often ends with a line break.
        let text = text.trim();
        parse_list(text).map_err(|source| MessageError::Address {
            what,
            text: text.chars().take(QUOTED_CHARS_MAX).collect(),
            source,
        })
    }

    /// Appends the configured headers to `out`, followed by the default and generated ones.
    fn headers(&self, out: &mut String) -> Result<(), MessageError> {
        let headers = self.config.headers.iter().map(|(name, template)| (name.as_str(), template.as_str()));
        for (name, template) in headers.chain(self.config.default_headers()) {
            if ADDRESS_HEADERS.contains(&name) {
                self.address_header(out, name, template)?;
                continue;
            }

            let substitute = if name == "Subject" { SubstituteText::Subject } else { SubstituteText::Nothing };
            let value = self.text_or_substitute(substitute, &format!("{name:?} header"), template).text;
            push_text_header(out, name, &one_line(&value));
        }

        if !self.config.headers.contains_key("Message-Id") {
            push_header(out, "Message-Id", &self.message_id());
        }
        if let Some(root) = self.thread_root() {
            push_header(out, "References", &root);
            push_header(out, "In-Reply-To", &root);
        }
        push_header(out, "Date", &self.local_now().format("%a, %d %b %Y %H:%M:%S %z").to_string());
        Ok(())
    }

    /// Appends a header that holds addresses. If its template fails, the header is left out, since the envelope
    /// determines the recipients. The mandatory `From` gets the envelope's address instead.
    fn address_header(&self, out: &mut String, name: &str, template: &str) -> Result<(), MessageError> {
        let value = match self.inputs.templates.text(template, &self.data) {
            Ok(value) => value,
            Err(error) => {
                SubstituteText::Nothing.note(self.inputs.notification, "email", &format!("{name:?} header"), &error);
                match name {
                    "From" => self.text("'from'", &self.config.from)?,
                    _ => return Ok(()),
                }
            }
        };

        push_header(out, name, &address_value(&one_line(&value)));
        Ok(())
    }

    fn message_id(&self) -> String {
        let Inputs { now, random, hostname, .. } = self.inputs;
        format!("<{}.{}@{hostname}>", now.timestamp_nanos_opt().unwrap_or_default(), random.next_u64())
    }

    /// Returns the message id to which all mails of a group reply, or `None` if threading is off. No mail has that id,
    /// but clients still thread by it.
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

    /// Renders the parts of the mail, the plain text before the HTML.
    fn parts(&self) -> Vec<Part> {
        let mut parts = Vec::new();
        let is_plain = self.inputs.notification.form != Form::Configured;
        if is_plain || !self.config.text.is_empty() {
            parts.push(self.part(false));
        }

        if is_plain {
            SubstituteText::Alerts.note_cut(self.inputs.notification);
        } else if !self.config.html.is_empty() {
            parts.push(self.part(true));
        }
        parts
    }

    fn part(&self, is_html: bool) -> Part {
        if !is_html {
            return Part { is_html, body: self.text_or_substitute(SubstituteText::Alerts, "text", &self.config.text) };
        }

        let html = self.inputs.templates.html_within(&self.config.html, &self.data, self.part_bytes);
        let body = html.unwrap_or_else(|error| {
            let substitute = self.substitute_for_error(SubstituteText::Alerts, "html", &error);
            Rendered::whole(html_escaped(&substitute).replace('\n', "<br>\n"))
        });
        Part { is_html, body }
    }

    /// Shortens the mail's plain-text and HTML `parts` until they take at most `budget` bytes together, once encoded.
    /// Each part gets half of that size, plus whatever the other part leaves unused.
    fn fit(&self, parts: &mut [Part], budget: usize) {
        let sizes: Vec<usize> = parts.iter().map(|part| quoted_printable_length(&part.body.text)).collect();
        let total: usize = sizes.iter().sum();

        for (part, size) in parts.iter_mut().zip(sizes) {
            let share = budget - (total - size).min(budget / 2);
            if part.body.is_whole && size <= share {
                continue;
            }
            let Some(text) = self.shortened(part, size, share) else { continue };
            part.body = Rendered::whole(text);

            let notification = self.inputs.notification;
            notification.note_shortened();
            let degradation = "the mail was too large, and names fewer alerts".to_owned();
            if notification.degradations.note(Degradation::Shortened, degradation) {
                tracing::warn!(
                    receiver = &*notification.receiver,
                    integration = "email",
                    limit = budget,
                    alerts = notification.alerts.len(),
                    "the mail was too large for the server or for the memory: it names fewer alerts"
                );
            }
        }
    }

    /// Shortens one `part` of a mail, its plain text or its HTML, from `size` bytes to at most `budget` bytes. Both
    /// sizes are measured after quoted-printable encoding. Returns `None` if that is impossible.
    fn shortened(&self, part: &Part, size: usize, budget: usize) -> Option<String> {
        let Inputs { templates, notification, .. } = *self.inputs;
        if !notification.has_new_first() {
            let inputs = Inputs { notification: &notification.with_new_first(), ..*self.inputs };
            let writer = Writer { inputs: &inputs, data: self.data.with_new_first(), ..*self };
            let part = writer.part(part.is_html);
            return writer.shortened(&part, quoted_printable_length(&part.body.text), budget);
        }

        let source = if part.is_html { &self.config.html } else { &self.config.text };
        let render = |data: &Data, bytes| {
            if part.is_html {
                templates.html_within(source, data, bytes).ok()
            } else {
                templates.text_within(source, data, bytes).ok()
            }
        };

        let shortener = Shortener {
            notification,
            data: &self.data,
            render: &render,
            fits: &|text| quoted_printable_length(text) <= budget,
            bytes_max: budget.saturating_mul(part.body.text.len()) / size.max(1),
            syntax: if part.is_html { Syntax::Html } else { Syntax::Plain },
            alerts_url: &self.alerts_url(),
        };

        let is_custom = notification.form == Form::Configured && !templates.is_default(source);
        let mut text = if is_custom { shortener.shorten(&part.body)? } else { shortener.beginning(&part.body.text)? };
        if part.is_html {
            end_document(&mut text, &part.body.text);
        }
        Some(text)
    }

    /// Returns the URL of the web page that lists all alerts of the receiver.
    fn alerts_url(&self) -> String {
        self.inputs.templates.text(ALERTS_URL, &self.data).unwrap_or_default()
    }
}

/// Trims the lines of `value`, and joins them with spaces. Multi-line templates leave line breaks and blanks around a
/// value.
fn one_line(value: &str) -> Cow<'_, str> {
    if !value.contains(['\r', '\n']) {
        return Cow::Borrowed(value);
    }

    let lines: Vec<&str> = value.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()).collect();
    Cow::Owned(lines.join(" "))
}

/// Makes the `shortened` HTML end with `</body>` and `</html>`, if the original `whole` has these tags. The remark that
/// shortening has appended is then inside the document.
fn end_document(shortened: &mut String, whole: &str) {
    for tag in ["</body>", "</html>"] {
        if let Some(at) = shortened.rfind(tag) {
            shortened.replace_range(at..at + tag.len(), "");
        }
        if whole.contains(tag) {
            shortened.push_str(tag);
        }
    }
}

/// Appends the MIME headers and the body, which is always multipart.
fn push_parts(out: &mut String, parts: &[Part], boundary: &str) {
    push_header(out, "Content-Type", &format!("multipart/alternative;  boundary={boundary}"));
    push_header(out, "MIME-Version", "1.0");
    out.push_str("\r\n");

    let mut opening = format!("--{boundary}\r\n");
    for part in parts {
        push_part(out, &opening, if part.is_html { "text/html" } else { "text/plain" }, &part.body.text);
        opening = format!("\r\n--{boundary}\r\n");
    }
    // Writing to a String does not fail.
    let _ = write!(out, "\r\n--{boundary}--");
}

fn push_part(out: &mut String, opening: &str, content_type: &str, body: &str) {
    out.push_str(opening);
    push_header(out, "Content-Transfer-Encoding", "quoted-printable");
    push_header(out, "Content-Type", &format!("{content_type}; charset=UTF-8"));
    out.push_str("\r\n");
    push_quoted_printable(out, body);
}

/// Returns a random MIME boundary of 60 hex digits, which no body contains by chance.
fn boundary(random: &Random) -> String {
    let words = [random.next_u64(), random.next_u64(), random.next_u64(), random.next_u64()];
    let mut digits: String = words.map(|word| hex::encode(word.to_be_bytes())).concat();
    digits.truncate(60);
    digits
}
