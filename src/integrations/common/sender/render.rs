//! Renders an integration's fields, with a fallback for a template that fails or a text that was refused.

use std::borrow::Cow;

use super::{FIELD_BYTES_MAX, Render};
use crate::{
    alert::{Alert, Labels},
    go::yaml::{Payload, emit::Doc},
    integrations::{
        Degradation, Form, Notification, NotifyError,
        common::{choice, fallback::Fallback, http_status, markup, payload, text::truncate_runes},
    },
    template::{Data, Rendered, TemplateError, html_escaped},
};

/// So much of an invalid value is logged.
const VALUE_RUNES_MAX: usize = 60;

impl Render<'_> {
    /// Renders `source`, the template of the key `field`. If it fails, returns a [`Fallback`].
    ///
    /// # Errors
    /// The template of a field in [`super::Sender::requiring`] fails. Not retried.
    pub fn text(&self, field: &str, source: &str) -> Result<String, NotifyError> {
        Ok(self.rendered(field, source, false, FIELD_BYTES_MAX)?.text)
    }

    pub(super) fn rendered(
        &self,
        field: &str,
        source: &str,
        is_html: bool,
        bytes: usize,
    ) -> Result<Rendered, NotifyError> {
        let text = match self.plainer(field, source) {
            Some(text) => text,
            None if !is_html && !source.contains("{{") => source.to_owned(),
            None => match self.execute(source, is_html, self.data_for(source, is_html), bytes) {
                Ok(rendered) => return Ok(rendered),
                Err(error) => self.instead(field, &error)?,
            },
        };

        Ok(Rendered::whole(if is_html { html_escaped(&text) } else { text }))
    }

    pub(super) fn execute(
        &self,
        source: &str,
        is_html: bool,
        data: &Data,
        bytes: usize,
    ) -> Result<Rendered, TemplateError> {
        let rendered = if is_html {
            self.templates.html_within(source, data, bytes)?
        } else {
            self.templates.text_within(source, data, bytes)?
        };

        if source.contains(".Alerts") || self.templates.has_own_list(source) {
            self.notification.faults.note_own_list();
        }
        Ok(rendered)
    }

    /// The most urgent of `values` that the text holds. They are given with the most urgent first.
    ///
    /// # Errors
    /// As those of [`Render::text`].
    pub fn choice(
        &self,
        field: &str,
        source: &str,
        values: &[&'static str],
    ) -> Result<Option<&'static str>, NotifyError> {
        let text = self.text(field, source)?;
        let value = choice::first_held(&text, values);
        if !text.trim().eq_ignore_ascii_case(value.unwrap_or_default()) {
            self.note_invalid(field, &text);
        }
        Ok(value)
    }

    /// Counts the delivery as degraded, because a field is not sent with the value that its template gave.
    pub fn note_invalid(&self, field: &str, value: &str) {
        // A sample alert lacks the labels that make the value valid.
        if self.is_offline {
            return;
        }

        let (value, _) = truncate_runes(value, VALUE_RUNES_MAX);
        self.note_fault(format!("{} does not take {value:?} as {field}", self.integration));
    }

    /// For a field in [`super::Sender::requiring`] that this message can do without: its error only degrades the delivery.
    pub fn optional<T>(&self, field: Result<T, NotifyError>) -> Option<T> {
        match field {
            Ok(value) => Some(value),
            Err(error) => {
                self.note_fault(error.message);
                None
            }
        }
    }

    fn note_fault(&self, fault: String) {
        if self.notification.faults.note(Degradation::Template, fault.clone()) {
            tracing::warn!(
                receiver = self.receiver(),
                integration = self.integration,
                err = fault,
                "Left out or replaced a field"
            );
        }
    }

    /// Counts the delivery as degraded: the incident is open or closed as it should be, but may have an older text.
    pub fn note_failed_update(&self, error: NotifyError) {
        let integration = self.integration;
        let error = self.hide(error);
        let fault = format!("{integration} did not take an update: {error}");
        if self.notification.faults.note(Degradation::Update, fault) {
            tracing::warn!(receiver = self.receiver(), integration, err = %error, "Delivered without an update");
        }
    }

    /// See [`Notification::note_shortened`].
    pub fn note_shortened(&self) {
        self.notification.note_shortened();
    }

    /// Whether the service has refused two forms, so that this one should have nothing that it does not need.
    #[must_use]
    pub fn is_last_form(&self) -> bool {
        self.notification.form == Form::Subject
    }

    /// A free-form value whose texts are templates.
    ///
    /// # Errors
    /// A template fails.
    pub fn payload(&self, field: &str, value: &Doc) -> Result<Payload, NotifyError> {
        payload::render(value, &mut |source: &str| Ok(self.rendered(field, source, false, usize::MAX)?.text))
    }

    /// As [`Render::payload`], for the whole body of a request.
    ///
    /// # Errors
    /// A template fails.
    pub fn body(&self, field: &str, value: &Doc) -> Result<Payload, NotifyError> {
        payload::render_body(value, &mut |source: &str| Ok(self.rendered(field, source, false, usize::MAX)?.text))
    }

    /// As [`Render::payload`]; `None` if one of its texts has more than [`FIELD_BYTES_MAX`].
    ///
    /// # Errors
    /// A template fails.
    pub fn bounded_payload(&self, field: &str, value: &Doc) -> Result<Option<Payload>, NotifyError> {
        let mut is_whole = true;
        let payload = payload::render(value, &mut |source: &str| {
            let rendered = self.rendered(field, source, false, FIELD_BYTES_MAX)?;
            is_whole &= rendered.is_whole;
            Ok::<_, NotifyError>(if is_whole { rendered.text } else { String::new() })
        })?;
        Ok(is_whole.then_some(payload))
    }

    /// The receiver's name.
    #[must_use]
    pub fn receiver(&self) -> &str {
        &self.notification.receiver
    }

    /// The labels that all alerts have in common.
    #[must_use]
    pub fn common_labels(&self) -> &Labels {
        &self.data().common_labels
    }

    /// Lets templates see one more alert. The common labels and annotations stay as they are.
    pub fn add_alert(&mut self, alert: &Alert, is_known: bool) {
        self.data = self.data().with_added(alert, is_known, self.notification.now).into();
        self.escaped_data.take();
    }

    pub(super) fn data(&self) -> &Data {
        self.data.get_or_init(|| self.notification.template_data())
    }

    /// Markup in labels is escaped only for default templates: users may rely on it in their own.
    pub(super) fn data_for(&self, source: &str, is_html: bool) -> &Data {
        if is_html || !self.rules.escapes_markup || !self.templates.is_default(source) {
            return self.data();
        }

        let escaped = || markup::escaped(self.notification).map(|notification| notification.template_data());
        self.escaped_data.get_or_init(escaped).as_ref().unwrap_or_else(|| self.data())
    }

    fn instead(&self, field: &str, error: &TemplateError) -> Result<String, NotifyError> {
        if self.rules.required.contains(&field) {
            return Err(self.failed(field, error.message()));
        }

        let fallback = self.fallback(field);
        fallback.note(self.notification, self.integration, field, error);
        Ok(fallback.text(&self.for_fallback(), field, error))
    }

    /// Whether the notification's form has fallback texts in place of the configured ones.
    #[must_use]
    pub fn replaces_texts(&self) -> bool {
        match self.notification.form {
            Form::Configured => false,
            Form::Plain => !self.rules.has_plain_mode,
            Form::Subject => true,
        }
    }

    pub(super) fn plainer(&self, field: &str, source: &str) -> Option<String> {
        let is_replaced = self.replaces_texts() && !source.is_empty() && !self.rules.required.contains(&field);
        if !is_replaced {
            return None;
        }

        self.fallback(field).in_form(&self.for_fallback())
    }

    pub(super) fn fallback(&self, field: &str) -> Fallback {
        if self.rules.subject == Some(field) { Fallback::Subject } else { Fallback::of(field) }
    }

    fn for_fallback(&self) -> Cow<'_, Notification> {
        if self.rules.escapes_markup
            && let Some(escaped) = markup::escaped(self.notification)
        {
            return Cow::Owned(escaped);
        }
        Cow::Borrowed(self.notification)
    }

    pub(super) fn failed(&self, field: &str, reason: &str) -> NotifyError {
        let message = format!("failed to template {} {field}: {reason}", self.integration);
        NotifyError { is_of_template: true, ..http_status::unsendable(message) }
    }
}
