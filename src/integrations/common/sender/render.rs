//! Renders the templated fields of a message. If a template fails, or the service has refused its text, a built-in
//! fallback text takes its place.

use std::{borrow::Cow, sync::Arc};

use super::{FIELD_BYTES_MAX, Render};
use crate::{
    alert::Labels,
    go::yaml::{Payload, emit::Doc},
    integrations::{
        Degradation, Form, Notification, NotifyError,
        common::{choice, http_status, markup, payload, substitute::SubstituteText, text::truncate_runes},
    },
    template::{Data, Rendered, TemplateError, html_escaped},
};

/// The maximum number of code points of an invalid value that are logged.
const VALUE_RUNES_MAX: usize = 60;

impl Render<'_> {
    /// Renders `source`, the template of the configuration key `field`. If the template fails, returns a built-in
    /// fallback text for the field ([`SubstituteText`]).
    ///
    /// # Errors
    /// The template fails, and `field` is required ([`super::Sender::requiring`]). The error is not retried.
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
        let text = match self.substitute_for_form(field, source) {
            Some(text) => text,
            None if !is_html && !source.contains("{{") => source.to_owned(),
            None => match self.execute(source, is_html, &self.data_for(source, is_html), bytes) {
                Ok(rendered) => return Ok(rendered),
                Err(error) => self.substitute_for_error(field, &error)?,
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

        if source.contains(".Alerts") || self.templates.has_custom_list(source) {
            self.notification.degradations.note_custom_list();
        }
        Ok(rendered)
    }

    /// Renders a `field` that allows only certain `values`, such as a priority, from its template `source`. Returns the
    /// first of `values` that occurs in the output, or `None` if none does. `values` must be ordered from the most to
    /// the least urgent.
    ///
    /// # Errors
    /// Fails like [`Render::text`].
    pub fn choice(
        &self,
        field: &str,
        source: &str,
        values: &[&'static str],
    ) -> Result<Option<&'static str>, NotifyError> {
        let text = self.text(field, source)?;
        let value = choice::first_contained(&text, values);
        if !text.trim().eq_ignore_ascii_case(value.unwrap_or_default()) {
            self.note_invalid(field, &text);
        }
        Ok(value)
    }

    /// Logs, and records in the notification, that the `value` rendered for `field` is invalid and is not sent. The
    /// delivery then counts as degraded.
    pub fn note_invalid(&self, field: &str, value: &str) {
        // An offline dry run uses a sample alert, which lacks the labels that would make the value valid.
        if self.is_offline {
            return;
        }

        let (value, _) = truncate_runes(value, VALUE_RUNES_MAX);
        self.note_degradation(format!("{} does not take {value:?} as {field}", self.integration));
    }

    /// Turns the failure to render a message field into `None`, so that the message is sent without that field. The
    /// error is logged, and the delivery counts as degraded. Use it for a field that is normally required
    /// ([`super::Sender::requiring`]), but not in this message.
    pub fn optional<T>(&self, field: Result<T, NotifyError>) -> Option<T> {
        match field {
            Ok(value) => Some(value),
            Err(error) => {
                self.note_degradation(error.message);
                None
            }
        }
    }

    fn note_degradation(&self, degradation: String) {
        if self.notification.degradations.note(Degradation::Template, degradation.clone()) {
            tracing::warn!(
                receiver = self.receiver(),
                integration = self.integration,
                err = degradation,
                "Left out or replaced a field"
            );
        }
    }

    /// Logs, and records in the notification, that the service did not update the text of an existing incident. The
    /// delivery counts as degraded rather than failed, because opening or closing the incident is not affected.
    pub fn note_failed_update(&self, error: NotifyError) {
        let integration = self.integration;
        let error = self.hide(error);
        let degradation = format!("{integration} did not take an update: {error}");
        if self.notification.degradations.note(Degradation::Update, degradation) {
            tracing::warn!(receiver = self.receiver(), integration, err = %error, "Delivered without an update");
        }
    }

    /// Records that a text was truncated, so that the message may not show every alert. See
    /// [`Notification::note_shortened`].
    pub fn note_shortened(&self) {
        self.notification.note_shortened();
    }

    /// Whether this attempt sends only a one-line fallback message, because the service has refused both the configured
    /// text and a plain list of alerts (see [`Form`]). The caller should then omit every optional field.
    #[must_use]
    pub fn is_last_form(&self) -> bool {
        self.notification.form == Form::Subject
    }

    /// Renders `value`, a free-form YAML value whose strings are templates.
    ///
    /// # Errors
    /// Fails like [`Render::text`].
    pub fn payload(&self, field: &str, value: &Doc) -> Result<Payload, NotifyError> {
        payload::render(value, &mut |source: &str| Ok(self.rendered(field, source, false, usize::MAX)?.text))
    }

    /// Like [`Render::payload`], for the whole body of a request.
    ///
    /// # Errors
    /// Fails like [`Render::text`].
    pub fn body(&self, field: &str, value: &Doc) -> Result<Payload, NotifyError> {
        payload::render_body(value, &mut |source: &str| Ok(self.rendered(field, source, false, usize::MAX)?.text))
    }

    /// Like [`Render::payload`], but returns `None` if one of the strings renders to more than [`FIELD_BYTES_MAX`]
    /// bytes.
    ///
    /// # Errors
    /// Fails like [`Render::text`].
    pub fn bounded_payload(&self, field: &str, value: &Doc) -> Result<Option<Payload>, NotifyError> {
        let mut is_whole = true;
        let payload = payload::render(value, &mut |source: &str| {
            let rendered = self.rendered(field, source, false, FIELD_BYTES_MAX)?;
            is_whole &= rendered.is_whole;
            Ok::<_, NotifyError>(if is_whole { rendered.text } else { String::new() })
        })?;
        Ok(is_whole.then_some(payload))
    }

    /// Returns the name of the receiver that the notification is for.
    #[must_use]
    pub fn receiver(&self) -> &str {
        &self.notification.receiver
    }

    /// The labels that all alerts have in common.
    #[must_use]
    pub fn common_labels(&self) -> Labels {
        self.data().common_labels.clone()
    }

    pub(super) fn data(&self) -> Arc<Data> {
        self.data.get_or_init(|| self.notification.template_data())
    }

    /// Returns the data with which to render the template `source`. Mentions and links in labels are escaped only if
    /// no template of the user's takes part, because those may rely on them.
    pub(super) fn data_for(&self, source: &str, is_html: bool) -> Arc<Data> {
        if is_html || !self.rules.escapes_markup || !self.templates.is_wholly_default(source) {
            return self.data();
        }

        let escaped = || markup::escaped(self.notification).map(|notification| Arc::new(notification.template_data()));
        Option::clone(&self.escaped_data.get_or_init(escaped)).unwrap_or_else(|| self.data())
    }

    /// Returns the built-in fallback text for `field`, whose template has failed with `error`. Fails instead if the
    /// integration has declared the field as required.
    fn substitute_for_error(&self, field: &str, error: &TemplateError) -> Result<String, NotifyError> {
        if self.rules.required.contains(&field) {
            return Err(self.failed(field, error.message()));
        }

        let substitute = self.substitute(field);
        substitute.note(self.notification, self.integration, field, error);
        Ok(substitute.text(&self.notification_for_substitute(), field, error))
    }

    /// Whether this attempt sends built-in plain texts in place of the configured ones, because the service has refused
    /// those. See [`Form`].
    #[must_use]
    pub fn replaces_texts(&self) -> bool {
        match self.notification.form {
            Form::Configured => false,
            Form::Plain => !self.rules.has_plain_mode,
            Form::Subject => true,
        }
    }

    /// Returns the built-in text that replaces `field` when a refused message is resent in a plainer [`Form`]. Returns
    /// `None` if the field's template `source` is to be rendered as usual.
    pub(super) fn substitute_for_form(&self, field: &str, source: &str) -> Option<String> {
        let is_replaced = self.replaces_texts() && !source.is_empty() && !self.rules.required.contains(&field);
        if !is_replaced {
            return None;
        }

        self.substitute(field).in_form(&self.notification_for_substitute())
    }

    pub(super) fn substitute(&self, field: &str) -> SubstituteText {
        if self.rules.subject == Some(field) { SubstituteText::Subject } else { SubstituteText::of(field) }
    }

    fn notification_for_substitute(&self) -> Cow<'_, Notification> {
        if self.rules.escapes_markup
            && let Some(escaped) = markup::escaped(self.notification)
        {
            return Cow::Owned(escaped);
        }
        Cow::Borrowed(self.notification)
    }

    pub(super) fn failed(&self, field: &str, reason: &str) -> NotifyError {
        let message = format!("failed to template {} {field}: {reason}", self.integration);
        NotifyError { is_template_error: true, ..http_status::unsendable(message) }
    }
}
