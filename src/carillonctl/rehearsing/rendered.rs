//! Renders the message that an integration would send, and decodes its JSON, form or MIME encoding so that people can
//! read it.

use std::{borrow::Cow, sync::Arc, time::Duration};

use mail_parser::{Message, MessageParser, PartKind};
use serde::Serialize;
use serde_json::Value;

use crate::{
    app::{BUILD, rehearsal::Sent},
    base::{clock::Clock, random::Random},
    config::Loaded,
    integrations::{Degradations, Notification, Notifier, Pacers, trial},
    net::http_client::DryRun,
    template::{TemplateError, Templates},
};

/// The time limit for rendering one integration's message without sending it, in case the integration blocks.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The line break and indent inside a value that has several lines.
const INDENTED_LINE: &str = "\n    ";

#[derive(Debug, Default, Serialize)]
pub struct Rendered {
    pub text: String,
    /// The HTML part of a mail. `None` for other integrations, and for a mail without HTML.
    pub html: Option<String>,
    /// The error of a template that was replaced by a substitute text. `None` if the message is as configured.
    pub fault: Option<String>,
    /// The request as it would be sent, before decoding.
    #[serde(skip)]
    raw: String,
}

/// Renders the messages of one configuration's integrations without sending them.
pub struct Renderer<'l> {
    loaded: &'l Loaded,
    templates: Templates,
}

impl<'l> Renderer<'l> {
    /// Creates a renderer for the messages of the configuration `loaded`, and reads its template files.
    ///
    /// # Errors
    /// A template file is invalid.
    pub fn of(loaded: &'l Loaded) -> Result<Self, TemplateError> {
        Ok(Renderer { loaded, templates: Templates::load(&loaded.config.templates)? })
    }

    /// Returns why the message for the simulated notification `sent` cannot be built as configured, or `None` if it
    /// can.
    pub async fn failure(&self, sent: &Sent) -> Option<String> {
        // A failure to create the integration is no fault of the message, and `check-config` reports it.
        let notifier = self.notifier(sent).ok()?;
        self.dry_run(notifier, sent).await.map_or_else(Some, |rendered| rendered.fault)
    }

    /// Renders the message for the simulated notification `sent`, by running its integration without sending anything.
    ///
    /// # Errors
    /// The integration would fail before it sends.
    pub async fn render(&self, sent: &Sent) -> Result<Rendered, String> {
        self.dry_run(self.notifier(sent)?, sent).await
    }

    fn notifier(&self, sent: &Sent) -> Result<(Box<dyn Notifier>, DryRun), String> {
        let clock = Clock::simulated(sent.notification.now);
        let random = Random::seeded(0);
        let templates = Arc::new(self.templates.clone().with_clock(clock.clone()));
        let dry_run = DryRun::offline();
        let agent = format!("Alertmanager/{}", BUILD.version);
        let pacers = Pacers::default();

        let built =
            trial::integration(&sent.integration, &templates, (&clock, &random), pacers, agent, Some(dry_run.clone()));
        Ok((built.map_err(|error| self.loaded.expansion.hide(&error))?, dry_run))
    }

    async fn dry_run(&self, (notifier, dry_run): (Box<dyn Notifier>, DryRun), sent: &Sent) -> Result<Rendered, String> {
        let hide = |text: &str| self.loaded.expansion.hide(text);
        let notification = Notification { degradations: Degradations::default(), ..sent.notification.clone() };
        let outcome = tokio::time::timeout(TIMEOUT, notifier.notify(&notification)).await;

        let raw = match outcome.map_err(|_| "it does not finish")? {
            Err(error) if dry_run.happened() => error.message,
            Err(error) => return Err(hide(&error.message)),
            Ok(_) => "nothing: there is no request for this".to_owned(),
        };

        let (text, html) = readable(&raw);
        let fault = notification.degradations.text().as_deref().map(hide);
        Ok(Rendered { text: hide(&text), html: html.as_deref().map(hide), fault, raw: hide(&raw) })
    }
}

impl Rendered {
    pub fn contains(&self, wanted: &str) -> bool {
        let indented = wanted.trim_end_matches('\n').replace('\n', INDENTED_LINE);
        [&self.text, &self.raw].into_iter().chain(&self.html).any(|text| text.contains(wanted))
            || self.text.contains(&indented)
    }
}

/// Decodes `raw`, the request that an integration would send, into readable text. Also returns the HTML part if the
/// request is a mail.
fn readable(raw: &str) -> (String, Option<String>) {
    let (head, body) = raw.split_once("\n\n").unwrap_or((raw, ""));
    let first = head.lines().next().unwrap_or_default();
    if first.starts_with("SMTP ")
        && let Some(mail) = MessageParser::new().parse(body)
    {
        return readable_mail(head, &mail);
    }

    let mut text = format!("{first}\n");
    if let Ok(value) = serde_json::from_str(body) {
        push_fields(&mut text, "", &value);
    } else if head.contains("x-www-form-urlencoded") {
        for (name, value) in url::form_urlencoded::parse(body.as_bytes()) {
            push_field(&mut text, &name, &value);
        }
    } else {
        text += body;
    }
    (text, None)
}

/// Returns the readable text of `mail`, and its HTML part. `head` has the SMTP commands, which name the recipients.
fn readable_mail(head: &str, mail: &Message<'_>) -> (String, Option<String>) {
    let first = head.lines().next().unwrap_or_default();
    let to = head.lines().filter_map(|line| line.strip_prefix("RCPT TO:")).collect::<Vec<_>>().join(", ");

    let text = mail.body_text(0).unwrap_or_default();
    let lines: Vec<&str> = text.lines().map(str::trim_end).filter(|line| !line.trim().is_empty()).collect();
    let text = format!("{first}\nTo: {to}\nSubject: {}\n\n{}\n", mail.subject().unwrap_or_default(), lines.join("\n"));

    let html = mail.html_body().find(|part| matches!(part.kind(), PartKind::Html)).and_then(|part| part.text());
    (text, html.map(Cow::into_owned))
}

/// Appends a `path: value` line to `out` for each non-empty leaf of the JSON `value`.
fn push_fields(out: &mut String, path: &str, value: &Value) {
    match value {
        Value::Object(fields) => {
            let dot = if path.is_empty() { "" } else { "." };
            for (name, value) in fields {
                push_fields(out, &format!("{path}{dot}{name}"), value);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                push_fields(out, &format!("{path}[{index}]"), item);
            }
        }
        Value::String(text) => push_field(out, path, text),
        Value::Null => {}
        other => push_field(out, path, &other.to_string()),
    }
}

fn push_field(out: &mut String, name: &str, text: &str) {
    match text.trim_end() {
        "" => {}
        text if text.contains('\n') => *out += &format!("{name}:\n    {}\n", text.replace('\n', INDENTED_LINE)),
        text => *out += &format!("{name}: {text}\n"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_form_and_mail_bodies_are_decoded_to_readable_text() {
        let json = "POST http://x/\na: b\n\n{\"a\":[{\"text\":\"1 \\u003c 2\\nok\"}],\"empty\":\"\",\"n\":1}";
        assert_eq!(readable(json).0, "POST http://x/\na[0].text:\n    1 < 2\n    ok\nn: 1\n");

        let form = "POST http://x/\ncontent-type: application/x-www-form-urlencoded\n\ntitle=B%C3%BCro+1";
        assert_eq!(readable(form).0, "POST http://x/\ntitle: Büro 1\n");

        let mail = "SMTP m:25\nRCPT TO:<a@b>\n\nSubject: =?utf-8?q?B=C3=BCro?=\nContent-Type: text/html\n\
                    Content-Transfer-Encoding: quoted-printable\n\n<p>lo=\nng</p>";
        assert_eq!(
            readable(mail),
            ("SMTP m:25\nTo: <a@b>\nSubject: Büro\n\nlong\n".into(), Some("<p>long</p>".into()))
        );

        let table = "SMTP m:25\n\nContent-Type: text/html\n\n<tr>a<br style=\"margin: 0\">b</tr>c";
        assert!(readable(table).0.ends_with("\n\na\nb\nc\n"), "{}", readable(table).0);
    }
}
