//! Renders a field of a message, and shortens it to the length that the receiving service accepts.

use super::{ALERTS_URL, FIELD_BYTES_MAX, Render};
use crate::{
    integrations::{
        NotifyError,
        common::{
            limit::Limit,
            shorten::{Shortener, Syntax, is_document},
            text::truncate_runes,
        },
        footprint::Scratch,
    },
    template::Rendered,
};

impl Render<'_> {
    /// Renders `source`, the template of `field`, and shortens the result to `max_length`. The text is treated as
    /// Markdown in chat integrations, and as plain text in the others.
    ///
    /// # Errors
    /// Fails like [`Render::text`].
    pub fn fitted(&self, field: &str, source: &str, max_length: Limit) -> Result<String, NotifyError> {
        let syntax = if self.rules.escapes_markup { Syntax::Markdown } else { Syntax::Plain };
        self.fitted_as(syntax, field, source, max_length)
    }

    /// Like [`Render::fitted`], for a text in the given `syntax`. With [`Syntax::InlineHtml`], values are HTML-escaped.
    ///
    /// # Errors
    /// Fails like [`Render::text`].
    pub fn fitted_as(
        &self,
        syntax: Syntax,
        field: &str,
        source: &str,
        max_length: Limit,
    ) -> Result<String, NotifyError> {
        let is_html = syntax == Syntax::InlineHtml;
        let all = self.listing(field, source, is_html)?;
        if all.is_whole && max_length.allows(&all.text) {
            return Ok(all.text);
        }
        if self.needs_new_first(source, is_html, &all.text, max_length) {
            return self.with_new_first(|render| render.fitted_as(syntax, field, source, max_length));
        }
        if self.replaces_texts() {
            self.notification.note_shortened();
            return Ok(max_length.cut(&all.text));
        }

        let shortener = Shortener {
            notification: self.notification,
            data: &self.data_for(source, is_html),
            render: &|data, bytes| self.execute(source, is_html, data, bytes).ok(),
            fits: &|text| max_length.allows(text),
            bytes_max: max_length.bytes_max(),
            syntax,
            alerts_url: &self.alerts_url(),
        };
        let is_default = self.templates.is_default(source);
        if is_default && let Some((text, listed)) = shortener.first_alerts(&all.text) {
            self.note_fewer(field, max_length, listed);
            return Ok(text);
        }

        tracing::warn!(integration = self.integration, field, limit = max_length.limit(), "Truncated {field}");
        self.notification.note_shortened();

        let is_one_alert = self.notification.alerts.len() == 1;
        if is_one_alert && is_html {
            return Ok(max_length.cut(&all.text));
        }

        let shortened = if is_one_alert && !is_document(&all.text) {
            shortener.truncated(&all.text)
        } else if is_default {
            shortener.beginning(&all.text)
        } else {
            shortener.shorten_in_order(&all)
        };
        Ok(shortened.unwrap_or_else(|| max_length.cut(&all.text)))
    }

    /// Renders a message `field` that may list the alerts, from its template `source`. A built-in fallback text may
    /// take its place if the template fails, or if the service has refused the message. Alerts that this text omits are
    /// recorded in the notification.
    ///
    /// # Errors
    /// Fails like [`Render::text`].
    pub fn listing(&self, field: &str, source: &str, is_html: bool) -> Result<Rendered, NotifyError> {
        if self.substitute_for_form(field, source).is_none()
            && let Ok(all) = self.execute(source, is_html, &self.data_for(source, is_html), FIELD_BYTES_MAX)
        {
            return Ok(all);
        }

        self.substitute(field).note_cut(self.notification);
        self.rendered(field, source, is_html, FIELD_BYTES_MAX)
    }

    /// Decides whether to render the template `source` again with the new alerts first, so that they survive when its
    /// overlong output `text` is truncated.
    ///
    /// The answer is no for a template that shows only one alert, as with `index .Alerts 0`, because the text would
    /// then not match its title. There are two signs of such a template: it gives the same text for the first alert
    /// alone, or its text fits `max_length` after the reordering.
    fn needs_new_first(&self, source: &str, is_html: bool, text: &str, max_length: Limit) -> bool {
        if self.notification.has_new_first() {
            return false;
        }
        if self.replaces_texts() || self.templates.is_default(source) {
            return true;
        }

        let first = self.data_for(source, is_html).with_first_listed();
        let of_first = self.execute(source, is_html, &first, FIELD_BYTES_MAX);
        if of_first.is_ok_and(|rendered| rendered.is_whole && rendered.text == text) {
            return false;
        }

        !self.with_new_first(|render| {
            let rendered = render.execute(source, is_html, &render.data_for(source, is_html), max_length.bytes_max());
            rendered.is_ok_and(|all| all.is_whole && max_length.allows(&all.text))
        })
    }

    fn with_new_first<T>(&self, write: impl FnOnce(&Render<'_>) -> T) -> T {
        write(&Render {
            notification: &self.notification.with_new_first(),
            data: Scratch::of(self.data().with_new_first()),
            escaped_data: Scratch::default(),
            secrets: Vec::new(),
            ..*self
        })
    }

    fn note_fewer(&self, field: &str, max_length: Limit, listed: usize) {
        self.notification.note_listed(listed);

        let alerts = self.notification.alerts.len();
        let limit = max_length.limit();
        tracing::warn!(
            integration = self.integration,
            field,
            limit,
            alerts,
            listed,
            "Truncated {field} to fewer alerts"
        );
    }

    /// Returns the URL of the web page that lists all alerts of the receiver.
    fn alerts_url(&self) -> String {
        self.templates.text(ALERTS_URL, &self.data()).unwrap_or_default()
    }

    /// Renders `source`, the template of `field`, and truncates the result to `limit` code points.
    ///
    /// # Errors
    /// Fails like [`Render::text`].
    pub fn runes(&self, field: &str, source: &str, limit: usize) -> Result<String, NotifyError> {
        let text = self.text(field, source)?;

        // The built-in titles list no alerts.
        let may_lose_alerts = !Limit::Runes(limit).allows(&text) && !self.templates.is_default(source);
        if may_lose_alerts {
            if self.needs_new_first(source, false, &text, Limit::Runes(limit)) {
                return self.with_new_first(|render| render.runes(field, source, limit));
            }
            self.notification.note_shortened();
        }
        Ok(self.cut(field, &text, limit))
    }

    /// Truncates the already rendered `text` of `field` to `limit` code points, and logs a warning if it was longer.
    #[must_use]
    pub fn cut(&self, field: &str, text: &str, limit: usize) -> String {
        let (text, is_cut) = truncate_runes(text, limit);
        if is_cut {
            tracing::warn!(integration = self.integration, field, limit, "Truncated {field}");
        }
        text
    }
}
