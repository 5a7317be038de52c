//! Recognises alerts that Carillon makes itself, and that several parts of it treat apart.

use super::{Labels, matcher::Matchers};

/// The name of a drill's test alerts.
pub const DRILL_ALERT: &str = "CarillonDrill";
/// The name of the alert that is raised when a watched receiver cannot be notified.
pub const UNDELIVERED_ALERT: &str = "NotificationUndelivered";
/// The label that tells two of those apart.
pub const UNDELIVERED_ID: &str = "undelivered_id";

#[must_use]
pub fn is_drill_alert(labels: &Labels) -> bool {
    labels.get("alertname") == Some(DRILL_ALERT)
}

/// Whether Carillon has raised this alert for an undelivered one. A user's alert of the same name is an ordinary one.
#[must_use]
pub fn is_undelivered_alarm(labels: &Labels) -> bool {
    labels.get("alertname") == Some(UNDELIVERED_ALERT) && labels.get(UNDELIVERED_ID).is_some()
}

/// Whether the matchers ask for [`UNDELIVERED_ALERT`] by its name, alone or in a plain list.
#[must_use]
pub fn name_undelivered_alarm(matchers: &Matchers) -> bool {
    let mut lists = matchers.iter().filter(|matcher| matcher.name() == "alertname").filter_map(|one| one.literals());
    lists.any(|names| names.iter().any(|name| name == UNDELIVERED_ALERT))
}
