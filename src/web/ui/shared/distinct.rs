//! Shows the labels that distinguish an alert from the other alerts of a list, as text or as HTML.

use super::naming::name_with;
use crate::{
    alert::{Labels, distinct::Distinguisher},
    web::ui::html::{Html, cut, join, label},
};

/// The maximum number of characters shown of a label's value. The names of Kubernetes objects and of hosts fit.
pub const VALUE_MAX: usize = 256;

/// Builds short, distinct display names for the alerts of a list of any length.
pub struct Names<'l>(Distinguisher<'l>);

impl<'l> Names<'l> {
    pub fn among(listed: &[&'l Labels]) -> Self {
        Names(Distinguisher::among(listed))
    }

    /// Returns the display name of `alert`: its `alertname`, the affected object, and any other distinguishing labels.
    pub fn of(&self, alert: &'l Labels) -> String {
        name_with(alert, &self.labels_of(alert))
    }

    /// See [`Distinguisher::labels_of`].
    pub fn labels_of(&self, alert: &'l Labels) -> Vec<(&'l str, &'l str)> {
        self.0.labels_of(alert)
    }

    /// Renders the labels that identify `alert` among the listed alerts.
    pub fn html(&self, alert: &'l Labels) -> Html {
        let pairs = self.0.labels_with_severity(alert);
        join(pairs.iter().map(|(name, value)| Html::of(label(name, &cut(value, VALUE_MAX)))), " ")
    }
}
