//! Keeps a rendered field within its service's limit.

use super::{ALERTS_URL, FIELD_BYTES_MAX, Render};
use crate::integrations::{
    NotifyError,
    common::{
        limit::Limit,
        shorten::{Shortener, Syntax, is_document},
        text::truncate_runes,
    },
};

impl Render<'_> {
    /// The text, shortened if it does not fit. A chat's is taken for Markdown.
    ///
    /// # Errors
    /// As those of [`Render::text`].
    pub fn fitted(&self, field: &str, source: &str, room: Limit) -> Result<String, NotifyError> {
        let syntax = if self.rules.escapes_markup { Syntax::Markdown } else { Syntax::Plain };
        self.fitted_as(syntax, field, source, room)
    }

    /// As [`Render::fitted`], for another syntax. With [`Syntax::InlineHtml`] the values are escaped.
    ///
    /// # Errors
    /// As those of [`Render::text`].
    pub fn fitted_as(&self, syntax: Syntax, field: &str, source: &str, room: Limit) -> Result<String, NotifyError> {
        let is_html = syntax == Syntax::InlineHtml;
        let all = self.rendered(field, source, is_html, FIELD_BYTES_MAX)?;
        if all.is_whole && room.holds(&all.text) {
            return Ok(all.text);
        }
        if self.replaces_texts() {
            return Ok(room.cut(&all.text));
        }

        let shortener = Shortener {
            notification: self.notification,
            data: self.data_for(source, is_html),
            render: &|data, bytes| self.execute(source, is_html, data, bytes).ok(),
            fits: &|text| room.holds(text),
            bytes_max: room.bytes_max(),
            syntax,
            alerts_url: &self.alerts_url(),
        };
        let is_default = self.templates.is_default(source);
        if is_default && let Some((text, listed)) = shortener.first_alerts(&all.text) {
            self.note_fewer(field, room, listed);
            return Ok(text);
        }

        tracing::warn!(integration = self.integration, field, limit = room.limit(), "Truncated {field}");
        let is_one_alert = self.notification.alerts.len() == 1;
        if is_one_alert && is_html {
            return Ok(room.cut(&all.text));
        }

        let shortened = if is_one_alert && !is_document(&all.text) {
            shortener.truncated(&all.text)
        } else if is_default {
            shortener.beginning(&all.text)
        } else {
            shortener.shorten(&all)
        };
        Ok(shortened.unwrap_or_else(|| room.cut(&all.text)))
    }

    fn note_fewer(&self, field: &str, room: Limit, listed: usize) {
        let alerts = self.notification.alerts.len();
        let limit = room.limit();
        tracing::warn!(
            integration = self.integration,
            field,
            limit,
            alerts,
            listed,
            "Truncated {field} to fewer alerts"
        );
    }

    /// The URL of the page with all alerts.
    fn alerts_url(&self) -> String {
        self.templates.text(ALERTS_URL, self.data()).unwrap_or_default()
    }

    /// At most `limit` code points of the text.
    ///
    /// # Errors
    /// The template fails.
    pub fn runes(&self, field: &str, source: &str, limit: usize) -> Result<String, NotifyError> {
        Ok(self.cut(field, &self.text(field, source)?, limit))
    }

    /// At most `limit` code points of a text that is rendered already.
    #[must_use]
    pub fn cut(&self, field: &str, text: &str, limit: usize) -> String {
        let (text, is_cut) = truncate_runes(text, limit);
        if is_cut {
            tracing::warn!(integration = self.integration, field, limit, "Truncated {field}");
        }
        text
    }
}
